/*
 * groups.h - the groups process: what its files share. (Entry points are in role.h.)
 *
 * Is: sockets, the log and the clock around the pure coordinator (group/shard.h). A request comes as a
 * frame of a worker (forward.h), is decoded, waits for its coordinator partition, is run, and its
 * answer leaves when the high watermark covers everything that was appended before it.
 *
 * Invariants:
 *   P1 an answer that shows a state leaves only when the log holds that state durably (the high
 *      watermark is the gate); heartbeats show none and leave at once.
 *   P2 a partition whose leader epoch, slot or truncation generation changed is dropped whole: all its
 *      requests get NOT_COORDINATOR and its state is read from the log again.
 *   P3 records are replayed only after part_append() committed them (G1 of shard.h).
 */
#ifndef BROKER_GROUPS_H
#define BROKER_GROUPS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "broker/coordinator/runtime.h"
#include "broker/coordinator/share/share_leader.h"
#include "broker/coordinator/streams_topics.h"
#include "broker/coordinator/txn_call.h"
#include "broker/pool.h"
#include "broker/role.h"
#include "group/shard.h"
#include "meta/image.h"
#include "wire/kafka_api.h"

struct gproc;
struct greq;
struct offset_forward;

struct gpeer {				/* one worker's stream */
	struct gproc *p;
	struct net_conn *nc;
	struct greq *first;		/* requests that it waits for */
	bool has_share_sessions;	/* or had some */
	bool is_full;			/* its last notice was FORWARD_IS_FULL */
};

struct gcall {				/* one operation of a request: port callbacks find their way by it */
	struct group_call call;
	struct greq *q;
	int32_t idx;			/* of DeleteGroups: which group; else 0 */
};

struct gbarrier {
	int32_t partition;
	uint64_t life;			/* of the partition: a later one means it was dropped */
	int64_t end;
};

struct greq {
	struct gproc *p;
	struct gpeer *peer;		/* NULL: gone, the answer is dropped */
	struct greq *prev, *next;	/* of the peer */
	struct greq *queue;		/* next in a partition's queue or in its held answers */
	uint64_t id;
	const struct kafka_api *api;
	int16_t version;
	int32_t correlation;
	int listener;
	uint8_t commit_flags;		/* of FORWARD_COMMIT_FLAGS */
	struct bytes identity;		/* of the client, for security_allows(); in the arena */
	bool internal;			/* a worker's own request, not a client's */
	void (*on_response)(void *ctx, const void *response);	/* of a request of this process; else NULL */
	void *on_response_ctx;
	uint8_t *frame;			/* of the net port; what is decoded are views of it */
	struct arena arena;
	bool full;			/* the arena was: parts are missing, nothing is answered */
	void *msg;			/* the decoded request; NULL: the call is parked */
	struct str group;		/* of the request; empty: it names several or none */
	struct gcall call;
	int32_t turn;			/* DeleteGroups: the group that is next */
	void *op, *answer;		/* of the handler */
	struct gbarrier *bar;		/* what the answer waits for */
	int32_t bar_n, bar_cap;
	struct buf out;			/* the whole reply frame: GROUPS_HEAD bytes, then the answer */
	bool has_no_errors;		/* out is large, and is known to have no error code */
	uint64_t large;			/* what it counts in gproc.large */
	uint64_t held_us;		/* since when it waits for the high watermark or the topic; 0: it does not */
};

struct gproc {
	struct role_env *env;
	struct group_port port;
	struct shard_conf conf;
	struct image *im;
	uint64_t im_gen;
	uint64_t names_stamp;		/* that of im */
	uint64_t topics_version;	/* api_consumer.c: a hash of the topics of im; 0: not computed */
	struct coordinator groups;	/* on __consumer_offsets */
	struct txn_process txn;
	struct share_leader share;
	struct streams_settings streams_defaults;
	struct streams_topics streams_topics;
	struct changelog_watch *changelog_watch;
	struct group_health *health;
	struct refused_commits *refused_commits;
	uint64_t next_stale_warning_us;	/* of a commit that is refused as stale */
	struct codec *codec;
	struct tier_client *tier;
	uint64_t timeout_us;		/* offsets.commit.timeout.ms */
	uint64_t lease_margin_ms;
	struct loop_timer timer;
	struct net_conn *agent;
	bool agent_up;
	struct buf agent_backlog;	/* requests that wait for that connection */
	struct greq *find_first, *find_last;	/* FindCoordinator before the topic is there */
	struct offset_forward *forwards;	/* offset_forward.c */
	struct broker_pool pool;
	uint64_t large;			/* bytes of large answers that wait for the log or are being sent */
	uint64_t crowded, crowded_us;	/* joins refused for memory when it was last logged, and when that was */
	uint64_t offsets_refused, offsets_refused_us;	/* the same for offsets */
};

static inline struct gproc *groups_process_of(struct group_port *port)
{
	return (struct gproc *)(void *)((char *)port - offsetof(struct gproc, port));
}

/* ---- groups.c ------------------------------------------------------------------------------ */

/* The answer waits for what this partition has appended so far. */
void groups_barrier(struct greq *q, struct gshard *sh);
#define GROUPS_HEAD 13			/* length, id, status (forward.h) */

/* May an answer of about so many bytes be made? False: large ones wait already; the client was told to ask again. */
bool groups_room(struct greq *q, uint64_t bytes);
/* q->out is complete: leaves when its barriers have passed. The request ends. */
void groups_answer(struct greq *q);
/* A request of this process to itself. The caller sets msg and begins it. on_response() runs once, possibly inside an
 * operation of a shard; its response is NULL if there is none. */
struct greq *groups_local_request(struct gproc *p, int16_t key, int16_t version,
				  void (*on_response)(void *ctx, const void *response), void *ctx);
/* Ends the request; the worker closes the client's connection. */
void groups_close(struct greq *q);
/* True: the topic is being made since a moment: q waits for it (api_group_begin() comes again then). */
bool groups_wait_topic(struct gproc *p, struct greq *q);

/* Sends those of the shard's held responses that are committed, or that have waited too long. */
void groups_release_held(struct gshard *sh);

/* Whether another broker may have taken over this one's partitions without its knowledge. */
bool groups_lease_in_doubt(struct gproc *p);

/* Everything is given back (tests); requests that wait are dropped. */
void groups_free(struct role_env *env);

/* ---- groups_topic.c ------------------------------------------------------------------------ */

/* Asks the agent to create a coordinator's topic; at most once a second. */
void groups_create_topic(struct coordinator *c);
/* Writes the audit line of a topic that this process has asked for. Only the broker's log gets it. */
void groups_audit_creation(struct gproc *p, struct str principal, struct str address, struct str topic,
			   const char *result);
/* Asks the agent for a client's topics; streams_topics_on_response() may follow. False: it cannot be reached. */
bool groups_request_topics(struct gproc *p, uint32_t serial, struct create_topics_request_creatable_topic *topics,
			   int32_t n);
/* Asks the agent for a producer id; txn_process_add_producer_id() follows. False: not connected yet. */
bool groups_request_producer_id(struct gproc *p);

/* ---- group_coordinator.c ------------------------------------------------------------------- */

/* The cluster image has changed, and topics may have got other names. */
void groups_follow_renames(struct gproc *p);

#define GROUPS_TOPICS_US UINT64_C(3000000)	/* until a check for deleted topics, and between two */

void group_coordinator_init(struct gproc *p);
/* True: the partition is being read since a moment: q waits for it (api_group_run() comes then). */
bool groups_wait_load(struct gproc *p, struct str group, struct greq *q);
/* The partition of a group when it is served here and loaded; else NULL with Kafka's code. */
struct gshard *groups_shard(struct gproc *p, struct str group, int16_t *ret_error);
/* Runs q (api_group_run) on its partition, now or after a stuck write. */
void groups_run(struct gshard *sh, struct greq *q);

/* ---- offset_forward.c ---------------------------------------------------------------------- */

/* True: this OffsetFetch is for another broker's group, and gets its response later. */
bool offset_forward_begin(struct greq *q);
/* Those that wait get what this broker knows. */
void offset_forward_stop(struct gproc *p);

/* ---- api_group.c --------------------------------------------------------------------------- */

/* A decoded request: answers it, or gives it to groups_run(). */
void api_group_begin(struct greq *q);
/* Its turn on the partition has come. */
void api_group_run(struct greq *q, struct gshard *sh);
void api_group_reply(struct group_port *port, struct group_call *c, const void *response);
void api_group_fail(struct group_port *port, struct group_call *c, int16_t error);
void api_group_parked(struct group_port *port, struct group_call *c);

#endif
