/* store.h - the transactions of one partition and their records; shared by the files of this directory. */
#ifndef TXN_STORE_H
#define TXN_STORE_H

#include "base/buf.h"
#include "group/smap.h"
#include "group/timers.h"
#include "txn/txn.h"

/* The fields of a TransactionLog value, except for its partitions. */
struct txn_metadata {
	enum txn_state state;
	struct txn_producer producer;
	int64_t previous_producer_id;	/* before the epochs of that id ran out; -1: none */
	int64_t next_producer_id;	/* in a Prepare state that used the last epoch; -1: none */
	/* The epoch with which a client may repeat its InitProducerId; -1: none. */
	int16_t last_epoch;
	int16_t version;
	int32_t timeout_ms;
	int64_t start_ms, updated_ms;
};

struct txn {
	struct smap_node by_id;
	struct txn_shard *shard;
	struct str id;			/* owned */
	struct txn_metadata m;
	struct bytes value;		/* owned: the last record while it has partitions, otherwise null */
	int64_t log_end;
	struct gtimer timer;		/* Ongoing: the timeout; Empty and Complete: expiration of the id */
	int64_t deadline_ms;		/* Ongoing: the timeout, monotonic; 0: not yet known */
	struct txn *next_prepared;
	bool reused;			/* it is known to have had a second transaction or producer */
	bool queued_as_reused, evicting;
	bool commits_offsets, period;	/* it is counted in txn_env.offset_commits[period] */
	struct gtimer evictable;	/* in txn_env.idle */
};

struct txn_record {
	uint32_t key_at, value_at, end;	/* in txn_shard.write_bytes; a tombstone has value_at == end */
	int64_t previous_producer_id;	/* version 0 does not store it */
};

struct txn_shard {
	struct txn_env *env;
	int64_t mono_ms, wall_ms, expiry_lag_ms, possible_delay_ms;
	bool loaded;
	struct smap transactions;
	struct timers timers;
	struct txn *prepared, **prepared_end;	/* not yet returned by txn_take_prepared(), oldest first */
	struct arena scratch;		/* for one operation or one replayed record */
	struct buf write_bytes;
	struct txn_record *write;
	uint32_t write_n, write_cap;
};

/* Below the default max.message.bytes, so that the Prepare record fits wherever the Ongoing record did. */
#define TXN_PARTITION_BYTES_MAX 900000

struct txn *txn_find(const struct txn_shard *s, struct str id);
/* Orders struct txn_partition by topic and partition, for qsort(). */
int txn_partition_order(const void *a, const void *b);
/* The encoded size of a sorted list, at most. */
int64_t txn_partition_bytes(const struct txn_partition *v, int32_t n);

/* Adds a record to the pending write. v must be sorted. */
void txn_write(struct txn_shard *s, struct str id, const struct txn_metadata *m, const struct txn_partition *v,
	       int32_t n);
void txn_write_tombstone(struct txn_shard *s, struct str id);

/* memory.c: the memory that an id without partitions takes. */
int64_t txn_id_bytes(struct str id);
/* These two count a refusal. */
bool txn_has_memory_for_id(struct txn_env *env, struct str id);
bool txn_has_memory_for_list(struct txn_env *env, int64_t old_bytes, int64_t new_bytes);
/* An id may be evicted only between these calls. The second may be repeated. */
void txn_idle_begin(struct txn *t);
void txn_idle_end(struct txn *t);

/* txn.c: the timer of a transaction fired. */
void txn_on_deadline(struct gtimer *timer);

#endif
