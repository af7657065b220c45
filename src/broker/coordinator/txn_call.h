/*
 * txn_call.h - the asynchronous steps of a transaction inside the coordinator process.
 *
 * A call is one operation on one transaction. Kafka requests (api_txn.c), the verification of transactional offset
 * commits (api_txn_offsets.c) and the completion of prepared transactions (txn_completion.c) all make calls. A call is
 * served by this broker's coordinator (txn_coordinator.c), by this broker's partitions (txn_markers.c), or by another
 * broker (txn_link.c).
 *
 * The caller owns the call and all that it points to, and keeps them until done() runs. done() runs exactly once,
 * possibly before the function that started the call returns.
 */
#ifndef BROKER_COORDINATOR_TXN_CALL_H
#define BROKER_COORDINATOR_TXN_CALL_H

#include "broker/coordinator/runtime.h"
#include "txn/txn.h"

#define TXN_PRODUCER_IDS 8		/* fetched from the agent ahead of need */

enum txn_call_kind {
	TXN_CALL_INIT,
	TXN_CALL_ADD,
	TXN_CALL_VERIFY,
	TXN_CALL_END,
	TXN_CALL_AWAIT_COMMIT,		/* until the transaction's present state is committed */
	TXN_CALL_COMPLETE,
	TXN_CALL_MARKERS,
};

struct txn_call {
	enum txn_call_kind kind;
	struct str id;			/* the transactional id; unused by MARKERS */
	struct txn_producer producer;
	int16_t version;		/* transaction version: ADD, END, MARKERS */
	bool commit;			/* END, MARKERS */
	int32_t timeout_ms;		/* INIT */
	int32_t coordinator_epoch;	/* MARKERS. Out for ADD and VERIFY; -1: an earlier release has responded */
	struct txn_partition *partitions;	/* ADD, VERIFY, MARKERS: each gets its own error code */
	int32_t partitions_n;
	uint64_t wait_us;		/* how long a temporary error is retried instead of being returned */
	void *owner;
	void (*done)(struct txn_call *call);

	struct txn_result result;	/* out; an error here is also set on every partition */

	/* Private to whoever serves the call: */
	struct txn_call *next;
	uint64_t started_us;
	int64_t log_end;
};

struct txn_queue {			/* zero: empty */
	struct txn_call *first, *last;
};

struct txn_barrier {			/* txn_barrier.c */
	uint64_t round;			/* 0: none has begun */
	uint64_t shards;		/* their stamp when it began */
	uint64_t commits, last_early;	/* commits are numbered from 1: the newest, and the last before the barrier */
	uint32_t open, early;		/* how many lack markers: of all, and of those before the barrier */
	bool has_waiters;
	struct loop_timer timer;
};

/* The transaction coordinator's part of the process. */
struct txn_process {
	struct coordinator coordinator;	/* on __transaction_state */
	struct txn_env env;
	int64_t producer_ids[TXN_PRODUCER_IDS];
	int producer_ids_n, producer_ids_requested;
	uint64_t refusals_logged, refusals_logged_us;
	uint64_t evictions_logged, evictions_logged_us;
	uint64_t stalls_due_ms;
	uint64_t reasons_second;	/* in which so many refused calls were logged: */
	uint32_t reasons_logged;
	struct marker_write *marker_writes;	/* txn_markers.c: in progress */
	struct completion *completions;		/* txn_completion.c: waiting for their next attempt */
	struct txn_barrier barrier;
	struct txn_link *links;			/* txn_link.c: one for each broker and API */
};

static inline void txn_queue_push(struct txn_queue *queue, struct txn_call *call)
{
	call->next = NULL;
	*(queue->last ? &queue->last->next : &queue->first) = call;
	queue->last = call;
}

static inline struct txn_call *txn_queue_pop(struct txn_queue *queue)
{
	struct txn_call *call = queue->first;

	if (call && !(queue->first = call->next))
		queue->last = NULL;
	return call;
}

/* ---- txn_coordinator.c ---- */

void txn_process_init(struct gproc *p);
/* Drops the shards and fails all calls in progress. */
void txn_process_stop(struct gproc *p);
/* Retries what has failed and expires what has waited too long. Ten times a second. */
void txn_process_tick(struct gproc *p);
/* The agent delivered a producer id; -1: it could not. */
void txn_process_add_producer_id(struct gproc *p, int64_t id);

/* Ends a call with one error for it and for all its partitions. */
void txn_call_fail(struct txn_call *call, int16_t error);
/* Empties the queue and fails the calls that were in it. */
void txn_queue_fail(struct txn_queue *queue, int16_t error);
/* Runs a call on this broker's coordinator. It is done when the state that it saw or wrote is committed. */
void txn_submit(struct gproc *p, struct txn_call *call);
/* Runs an ADD or VERIFY call on whichever broker coordinates its id. */
void txn_submit_routed(struct gproc *p, struct txn_call *call);
/* The state of a shard that is ready. */
struct txn_shard *txn_state_of(const struct gshard *sh);

/* ---- txn_markers.c ---- */

/* Appends the markers of a call to partitions that this broker leads, and waits until they are committed. */
void txn_markers_write(struct gproc *p, struct txn_call *call);
/* Continues the marker writes in progress; after every wakeup. */
void txn_markers_poll(struct gproc *p);
void txn_markers_release(struct gproc *p);

/* ---- txn_completion.c ---- */

/* Has the markers of a prepared transaction written, for as long as the shard lives, and then completes it. */
void txn_completion_start(struct gshard *sh, const struct txn_info *prepared);
void txn_completion_retry(struct gproc *p);

/* ---- txn_barrier.c ---- */

/* Returns the commit's number. It is removed when it has all its markers, or when its shard has gone. */
uint64_t txn_barrier_add_commit(struct gproc *p);
void txn_barrier_remove_commit(struct gproc *p, uint64_t number);
/* Before markers are written. True: txn_completion_retry() is called when it is worth asking again. */
bool txn_barrier_holds(struct gproc *p, uint64_t number);
/* After every wakeup, and outside of any shard's operation. */
void txn_barrier_poll(struct gproc *p);
void txn_barrier_release(struct gproc *p);

/* ---- txn_link.c ---- */

/* Sends an ADD, VERIFY or MARKERS call to another broker. NETWORK_EXCEPTION: its outcome is unknown. */
void txn_link_send(struct gproc *p, int32_t broker, struct txn_call *call);
void txn_link_tick(struct gproc *p);
void txn_link_release(struct gproc *p);

#endif
