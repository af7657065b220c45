/*
 * txn.h - the transaction coordinator for one partition of __transaction_state.
 *
 * This module is pure: it has no clock, socket or log. An operation checks a request against the state, returns the
 * result and may leave a pending write, which is a list of records in Kafka's format. The caller appends them and
 * calls txn_written(). Only replaying a record changes a transaction, so a failed append has nothing to undo. The
 * result of an operation holds only if its write, if any, succeeded.
 *
 *                 add partitions             EndTxn, timeout, fencing                  all markers written
 *      Empty ------------------> Ongoing --------------------------> PrepareCommit ---------------------> Complete*
 *        ^                          ^                                 PrepareAbort                          |  |
 *        |                          +------------------------- add partitions ------------------------------+  |
 *        +---------------------------------------------------- InitProducerId ---------------------------------+
 *
 * Invariants:
 *   TXN-1 No operation, tick or replay runs while a write is pending.
 *   TXN-2 A Prepare state is left only for the matching Complete state, and only by txn_complete(). The caller
 *         writes markers only after the Prepare record is committed, so every later coordinator sends the same ones.
 *   TXN-3 The epoch of a producer id never decreases. Under transaction version 2 (KIP-890) it increases with every
 *         commit and abort, so a producer id and an epoch identify one transaction.
 *   TXN-4 No producer is given the epoch INT16_MAX, which is reserved for the markers that fence the one before it.
 */
#ifndef TXN_TXN_H
#define TXN_TXN_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "group/timers.h"

enum txn_state {			/* Kafka's numbers, as stored in the log */
	TXN_EMPTY,
	TXN_ONGOING,
	TXN_PREPARE_COMMIT,
	TXN_PREPARE_ABORT,
	TXN_COMPLETE_COMMIT,
	TXN_COMPLETE_ABORT,
	TXN_DEAD,			/* this and the next exist in Kafka's memory only */
	TXN_PREPARE_EPOCH_FENCE,
	TXN_STATE_N
};

/* Shared by all partitions of one process. */
struct txn_env {
	int32_t timeout_ms_max;		/* transaction.max.timeout.ms */
	int64_t id_expiration_ms;	/* transactional.id.expiration.ms */
	int64_t memory_bytes_max;	/* transactions.memory.bytes */
	int64_t memory_bytes;		/* used by transactional ids and their partition lists; kept by this module */
	int64_t list_bytes, evicting_bytes;	/* of that: lists, and ids that are about to go */
	struct timers idle[2];		/* ids without a transaction, by eviction time; [true]: reused ones */
	uint64_t refused_for_memory, evicted;
	uint32_t offset_commits[2];	/* open transactions with offsets, by the period of their last change */
	bool period;			/* the current one */
	bool writes_version_0;		/* as Kafka before 4.0 does, unless a record needs version 1 */
	/* Returns an unused producer id, or -1 if none is available at the moment. */
	int64_t (*take_producer_id)(struct txn_env *env);
};

struct txn_partition {
	struct str topic;
	int32_t partition;
	int16_t error;			/* Kafka's code, for operations that have one for each partition */
};

struct txn_producer {
	int64_t id;
	int16_t epoch;
};

struct txn_result {
	int16_t error;			/* Kafka's code */
	bool retry;			/* the error is temporary: the request may wait and run again */
	struct txn_producer producer;	/* what the client continues with */
	const char *reason;		/* of an error that may end the client; otherwise NULL */
};

struct txn_info {
	struct str id;			/* a view, valid until the next write */
	enum txn_state state;
	struct txn_producer producer;
	int32_t timeout_ms;
	int64_t start_ms;		/* wall clock; -1: no transaction was begun with this epoch */
	int16_t version;		/* transaction version of the client: 2 bumps the epoch for each transaction */
	int64_t log_end;		/* the state is committed once the high watermark reaches this offset */
};

struct txn_shard;

/* env must outlive the shard. The seed keys its hash table. */
struct txn_shard *txn_shard_new(struct txn_env *env, uint64_t seed);
void txn_shard_free(struct txn_shard *s);

/* ---- loading and time ---- */

/* Applies one record of the log. E_VERSION: written by a newer release; E_BAD: malformed, nothing changed. */
int txn_replay(struct txn_shard *s, struct bytes key, struct bytes value) MUST_CHECK;
/* The log was read up to log_end. Starts the timeouts and queues the prepared transactions. */
void txn_loaded(struct txn_shard *s, int64_t log_end);
/* Sets the time for txn_loaded() and all the calls below. */
void txn_set_time(struct txn_shard *s, int64_t mono_ms, int64_t wall_ms);
/* Ages are judged as if the time were so much earlier. */
void txn_set_expiry_lag(struct txn_shard *s, int64_t lag_ms);
/* While the time is in doubt: how far this host's own clock is ahead of it. Otherwise 0. */
void txn_set_possible_delay(struct txn_shard *s, int64_t delay_ms);
/* The monotonic time of the next timeout or expiration, or INT64_MAX. */
int64_t txn_next_deadline(const struct txn_shard *s);
/* Aborts transactions that timed out and removes expired ids. May leave a write. */
void txn_tick(struct txn_shard *s);
/* Near the memory limit, makes the idlest ids of all shards expire now. Their shards' txn_tick() removes them. */
void txn_evict_idle(struct txn_env *env, int64_t mono_ms);
/* To be called periodically. True: an open transaction with a group's offsets has not changed for a whole period. */
bool txn_find_stalled_offset_commit(struct txn_env *env);

/* ---- the pending write ---- */

/* The number of its records; 0: there is none. */
uint32_t txn_write_records(const struct txn_shard *s);
/* Views that are valid until txn_written(). A null value is a tombstone. */
void txn_write_at(const struct txn_shard *s, uint32_t idx, struct bytes *ret_key, struct bytes *ret_value);
/* Ends the write. If it was appended, log_end is the offset after its last record. */
void txn_written(struct txn_shard *s, bool appended, int64_t log_end);

/* ---- operations ---- */

/* InitProducerId. current: what the client used so far (KIP-360), or id -1. An open transaction is aborted first. */
struct txn_result txn_init_producer(struct txn_shard *s, struct str id, int32_t timeout_ms,
				    struct txn_producer current);
/* Adds partitions to the producer's transaction, and begins one if there is none. */
struct txn_result txn_add_partitions(struct txn_shard *s, struct str id, struct txn_producer producer, int16_t version,
				     const struct txn_partition *v, int32_t n);
/* Without an overall error, sets TRANSACTION_ABORTABLE on each partition that is not in the open transaction. */
struct txn_result txn_verify_partitions(struct txn_shard *s, struct str id, struct txn_producer producer,
					struct txn_partition *v, int32_t n);
/* EndTxn. The outcome is final when the write is committed, before any marker is written. */
struct txn_result txn_end(struct txn_shard *s, struct str id, struct txn_producer producer, int16_t version,
			  bool commit);

/* Returns each transaction that entered a Prepare state once. The caller writes its markers. */
bool txn_take_prepared(struct txn_shard *s, struct txn_info *ret);
/* All markers of this prepared transaction are committed. Leaves a write; if that fails, call again later. */
void txn_complete(struct txn_shard *s, struct str id);

/* ---- queries ---- */

bool txn_describe(const struct txn_shard *s, struct str id, struct txn_info *ret);
/* The partitions of a transaction, sorted. Array and names are in the arena. E_LIMIT: the arena is full. */
int txn_partitions(const struct txn_shard *s, struct str id, struct arena *arena, struct txn_partition **ret,
		   int32_t *ret_n) MUST_CHECK;
void txn_each(const struct txn_shard *s, void *ctx, void (*on_transaction)(void *ctx, const struct txn_info *info));
/* "Ongoing", "PrepareCommit", ... */
const char *txn_state_name(enum txn_state state);

#endif
