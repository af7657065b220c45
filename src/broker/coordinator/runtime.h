/*
 * runtime.h - runs a pure state machine on each partition of an internal topic that this broker leads.
 *
 * The runtime follows leadership in the cluster image, loads a partition's log into a shard (load.c), appends the
 * records that the state machine asks for, and tells it the outcome. The group coordinator (group_coordinator.c) and
 * the transaction coordinator (txn_coordinator.c) supply the operations.
 */
#ifndef BROKER_COORDINATOR_RUNTIME_H
#define BROKER_COORDINATOR_RUNTIME_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/str.h"
#include "broker/cluster_time.h"
#include "wire/batch.h"

struct gload;
struct gproc;
struct gshard;

#define COORDINATOR_LOAD_WAIT_US UINT64_C(1000000)	/* then requests get COORDINATOR_LOAD_IN_PROGRESS */

struct coordinator_write {
	uint32_t records;
	int64_t producer_id;		/* the records belong to this producer's transaction; -1: to none */
	int16_t producer_epoch;
};

struct coordinator_record {
	struct bytes key, value;
	struct batch_header header;	/* a null key: none */
};

struct coordinator_ops {
	const char *topic;
	const char *partitions_setting;	/* the partition count of the topic before it exists */
	/* Creates the empty state of a shard. */
	void (*open)(struct gshard *sh);
	/* Frees the state. Everything that waits for the shard gets Kafka's error code. */
	void (*close)(struct gshard *sh, int16_t error);
	/* While loading: one record of a batch. E_BAD skips the record; other errors stop the load. */
	int (*replay)(struct gshard *sh, const struct batch_head *batch, const struct batch_record *record);
	/* While loading: a transaction marker. May be NULL. */
	void (*replay_marker)(struct gshard *sh, int64_t producer_id, bool commit);
	void (*loaded)(struct gshard *sh);
	/* Called before loaded(), written() and step(). */
	void (*set_time)(struct gshard *sh, int64_t mono_ms, struct cluster_time time);
	/* The write that the last operation left; no records: none. */
	struct coordinator_write (*pending_write)(const struct gshard *sh);
	/* Views that are valid until the next call. */
	struct coordinator_record (*write_at)(const struct gshard *sh, uint32_t idx);
	/* The write was appended (error 0) or refused (Kafka's error code). */
	void (*written)(struct gshard *sh, int16_t error);
	/* Runs one due timer or queued request. Never called while a write is pending. False: nothing to do. */
	bool (*step)(struct gshard *sh);
	/* The partition may have changed, or time has passed. Also called while the shard loads. */
	void (*poll)(struct gshard *sh);
	/* The monotonic millisecond at which step() has a timer to run, or INT64_MAX. NULL: polls are enough. */
	int64_t (*next_deadline)(const struct gshard *sh);
};

struct coordinator {
	struct gproc *p;
	const struct coordinator_ops *ops;
	unsigned compression;		/* enum batch_codec */
	int kafka_release;		/* whose formats it writes (kafka.version), as in wire/kafka_release.h */
	struct buf converted;		/* the record that is being converted to or from those formats */
	uint64_t too_large_us;		/* when a record that is too large was last logged; 0: never */
	int32_t partitions;		/* of the topic; before it exists, the number that it will have */
	struct gshard *shards;
	uint64_t create_us;		/* when the creation of the topic was last requested */
	bool create_wanted;		/* that request waits for the connection to the agent */
	uint64_t lives;			/* source of gshard.life */
};

enum gstate { G_ABSENT, G_LOADING, G_READY };

struct gshard {				/* one partition of a coordinator's topic */
	struct gproc *p;
	struct coordinator *coordinator;
	int32_t partition;
	enum gstate state;
	uint64_t life;			/* changes each time the state is dropped */
	int32_t epoch;			/* leader epoch */
	uint32_t slot;
	struct uuid topic;
	struct gload *load;
	uint64_t load_us;		/* when the load began */
	uint64_t generation;		/* truncation generation of the log */
	int64_t end;			/* of the last append: what responses wait for */
	bool running;			/* inside an operation: no other may begin */

	/* The group coordinator's: */
	struct shard *s;
	struct greq *wait_first, *wait_last;	/* requests that have not run yet */
	struct greq *held_first, *held_last;	/* responses that wait for the high watermark */
	int32_t barrier_idx;		/* where groups_barrier() last put it, in some request's list */
	uint64_t topics_us;		/* next check for deleted topics; 0: none is due */
	uint64_t renames_us;		/* not 0: when offsets next follow their topics' names; nothing is served */
	uint32_t marker_counts[64];	/* api_txn_offsets.c */
	int32_t verifier_epoch;		/* of the coordinator that verified the pending write; -1: unknown */

	/* The transaction coordinator's: */
	struct txn_runtime *txn;
};

void coordinator_init(struct coordinator *c, struct gproc *p, const struct coordinator_ops *ops);
/* Drops every shard, as when leadership is lost. */
void coordinator_drop_all(struct coordinator *c);
void coordinator_release(struct coordinator *c);
/* The cluster image changed: loads the partitions that this broker now leads and drops the others. */
void coordinator_follow_image(struct coordinator *c);
/* Polls and runs the shard in a slot of the partition table, or all shards. Returns whether there was one. */
bool coordinator_poll(struct coordinator *c, bool all, uint32_t slot);
int64_t coordinator_next_deadline(const struct coordinator *c);

/* The shard of a group id or transactional id, in whatever state. */
struct gshard *coordinator_shard(const struct coordinator *c, struct str key);
/* Kafka's error code for a request to the shard; 0 if it is ready. */
int16_t coordinator_shard_error(const struct gshard *sh);
/* The broker that coordinates a key according to the cluster image; -1: none. */
int32_t coordinator_leader(const struct coordinator *c, struct str key);

/* Does everything that the shard can do now: its write, its timers, its queued requests. */
void coordinator_pump(struct gshard *sh);
/* Whether the high watermark has reached `end`. If not, this process is woken when it moves. */
bool coordinator_await_commit(struct gshard *sh, int64_t end);
/* Drops the shard's state; its log is loaded again soon. */
void coordinator_reload(struct gshard *sh);

/* load.c: reads the partition's log off the loop, and then calls coordinator_loaded(). */
void load_start(struct gshard *sh);
void load_stop(struct gshard *sh);
/* Continues after a pause (the slot was not ready). */
void load_poll(struct gshard *sh);
void coordinator_loaded(struct gshard *sh);

#endif
