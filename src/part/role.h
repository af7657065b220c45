/*
 * role.h - replication state of a replica in the shared table: its role, the ISR and the progress of followers.
 *
 * The agent assigns roles. On a leader, workers record the progress of followers, which moves the high watermark. On a
 * follower, the fetcher appends and truncates. docs/internals/replication.md has the protocol and its invariants.
 *
 * Every call that takes the partition's lock returns E_AGAIN when the lock is busy (the caller is woken when it is
 * free) and E_NOENT when the replica is not ONLINE. Processes to wake are reported through part_on_wake(), unless the
 * call has an output for them.
 */
#ifndef PART_ROLE_H
#define PART_ROLE_H

#include <stdbool.h>
#include <stdint.h>

#include "part/part.h"

#define PART_FOLLOWERS_MAX 15

enum part_role_kind {
	PART_SOLE,			/* the only replica of its partition */
	PART_LEADER,
	PART_FOLLOWER,			/* also while the partition has no leader */
};

struct part_role {
	enum part_role_kind kind;
	int32_t leader_epoch;		/* -1: no role was assigned yet */
	int32_t partition_epoch;
	enum part_durability durability;
	bool suspect;			/* output only: a recovery lost records; see part_clear_suspect() */
};

struct part_assignment {
	struct part_role role;
	/* The rest is for PART_LEADER. */
	uint32_t epoch_id;		/* history.h; counts only if the leader epoch is new */
	int32_t min_isr;
	int32_t followers_n;
	int32_t followers[PART_FOLLOWERS_MAX];	/* node ids */
	uint32_t in_sync;		/* bit i: followers[i] is in the ISR */
};

/* E_FENCED: the replica has a newer role. E_DAMAGED: it is suspect. now_ms: monotonic, as everywhere in this file. */
int part_assign_role(struct part_table *t, uint32_t slot, const struct part_assignment *a, uint64_t now_ms) MUST_CHECK;
/* Without the lock. */
struct part_role part_get_role(struct part_table *t, uint32_t slot);
/* A suspect replica has no role until the agent has removed it from the ISR and the ELR and called this. */
void part_clear_suspect(struct part_table *t, uint32_t slot);

/* ---- leader ---- */

struct part_progress {			/* what one Fetch of a follower reports for one partition */
	int32_t id, leader_epoch;
	int64_t broker_epoch;
	int64_t offset;			/* the follower's log matches the leader's below it */
	bool durable;			/* and is durable below it; otherwise offset is the follower's log end */
	bool empty;			/* its log has no batch */
	bool store_fails;		/* it cannot read tiered records; not with `durable` */
	int64_t log_start;
};

enum part_progress_flag {
	PART_PROGRESS_FIRST = 1u << 0,	/* nothing was known of this follower in this leader epoch */
	PART_PROGRESS_JOINS = 1u << 1,	/* it is outside the ISR and has caught up: the agent should look */
};

/* E_FENCED: not the leader in that epoch, or a former incarnation of the follower. The outputs are always set. */
int part_record_progress(struct part_table *t, uint32_t slot, const struct part_progress *p, uint64_t now_ms,
			 unsigned *ret_flags, uint64_t *ret_wake) MUST_CHECK;

/* A Fetch of this broker has come. It counts for all partitions in whose ISR the broker is. */
void part_record_fetch(struct part_table *t, int32_t id, uint64_t now_ms);

struct part_follower_view {
	int32_t id;
	uint32_t broker_epoch;		/* low half */
	int64_t end, log_start;		/* -1: not known */
	uint32_t silent_ms;		/* since its last Fetch, or since the epoch began */
	uint32_t lag_ms;		/* since it last had all that the leader had; 0: it has now */
	/* How long it last took to reach what had been the log end. 0: it has all; UINT32_MAX: it never has. */
	uint32_t catch_up_ms;
	bool in_sync, store_fails;
	bool joining;			/* it gates the high watermark, although the ISR does not have it yet */
	bool caught_up;			/* it may begin to join; if joining: it may be added to the ISR */
};

/* Without the lock. Returns the number of followers; 0 unless this replica leads. now_ms 0: times do not matter. */
uint32_t part_get_followers(struct part_table *t, uint32_t slot, uint64_t now_ms,
			    struct part_follower_view ret[PART_FOLLOWERS_MAX]);
/* Lets a caught-up follower gate the high watermark until the partition epoch changes. E_RANGE: it is not caught up. */
int part_begin_join(struct part_table *t, uint32_t slot, int32_t id) MUST_CHECK;
/* From now until the partition epoch changes, the high watermark waits for the syncs of all members. OK: they have
 * synced all that is committed; E_AGAIN: not yet. */
int part_await_durable_members(struct part_table *t, uint32_t slot) MUST_CHECK;
/* Appends return E_AGAIN from now until the partition epoch changes or they are resumed. *ret_end: of the log. */
int part_pause_appends(struct part_table *t, uint32_t slot, int64_t *ret_end) MUST_CHECK;
/* Without the lock. */
void part_resume_appends(struct part_table *t, uint32_t slot);
/* A consumer was sent to a follower in this leader epoch, so followers need each new high watermark promptly. */
void part_set_follower_reads(struct part_table *t, uint32_t slot);
bool part_has_follower_reads(struct part_table *t, uint32_t slot);

/*
 * Appends batches of another cluster without sequence checks. They get this leader's epoch. Each must begin at the log
 * end, or the call fails with E_RANGE. Otherwise as part_append(); now_ms is the wall clock.
 */
int part_append_mirrored(struct part_table *t, uint32_t slot, const struct uuid *topic_id, int32_t partition,
			 int32_t leader_epoch, const struct part_conf *conf, struct part_batch *v, int n,
			 int64_t now_ms, struct part_appended *ret) MUST_CHECK;

/*
 * As part_follow_truncate(), for the leader of a topic that a mirror has adopted. Nothing may be appended in this
 * leader epoch. E_RANGE: the records may be in the store of tiered storage.
 */
int part_truncate_adopted(struct part_table *t, uint32_t slot, int32_t leader_epoch, int64_t offset) MUST_CHECK;

/* ---- follower: E_FENCED unless the replica follows in leader_epoch ---- */

/*
 * Appends batches of the leader unchanged, without sequence checks. Each must begin at the log end and must not lower
 * the leader epoch, or the call fails with E_RANGE. Otherwise as part_append(); now_ms is the wall clock.
 */
int part_append_replicated(struct part_table *t, uint32_t slot, const struct uuid *topic_id, int32_t partition,
			   int32_t leader_epoch, const struct part_conf *conf, struct part_batch *v, int n,
			   int64_t now_ms, struct part_appended *ret) MUST_CHECK;
/* Adopts the leader's high watermark and log start offset, as far as this log reaches. */
int part_follow_offsets(struct part_table *t, uint32_t slot, int32_t leader_epoch, int64_t high_watermark,
			int64_t log_start) MUST_CHECK;
/*
 * Publishes a truncation to `offset`, or with `reset` (implied below the log start) an empty log that begins there.
 * One into the compacted part of the log leaves an empty log at offset 0, to be copied again.
 * The slot is OPENING afterwards: the caller wakes the storage process, whose recovery makes the change durable.
 */
int part_follow_truncate(struct part_table *t, uint32_t slot, int32_t leader_epoch, int64_t offset,
			 bool reset) MUST_CHECK;

#endif
