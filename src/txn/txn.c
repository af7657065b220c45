/* txn.c - the decisions of the transaction coordinator; see txn.h. */
#include "txn/txn.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/search.h"
#include "txn/store.h"
#include "wire/kafka_error.h"

#define LAST_CLIENT_EPOCH (INT16_MAX - 1)	/* TXN-4 */
#define POSSIBLE_DELAY_MAX_MS 900000		/* the longest timeout by default; this clock may be years off */
#define TICK_RECORDS_MAX 1000			/* of one write; the remaining deadlines follow in the next */
#define TICK_BYTES_MAX 65536
#define TICK_RETRY_MS 1000			/* if that write fails */

#define REASON_UNKNOWN "the transactional id is unknown or has expired"
#define REASON_ID "the transactional id has another producer id"
#define REASON_EPOCH "the producer epoch is stale: the transaction timed out, or another producer has the " \
		     "transactional id"
#define REASON_NOT_OPEN "no transaction is open: no partition was added since the last one ended"

static struct txn_result failure(int16_t error)
{
	return (struct txn_result){ .error = error, .producer = { -1, -1 } };
}

static struct txn_result refusal(int16_t error, const char *reason)
{
	return (struct txn_result){ .error = error, .producer = { -1, -1 }, .reason = reason };
}

static struct txn_result temporary_failure(int16_t error)
{
	return (struct txn_result){ .error = error, .retry = true, .producer = { -1, -1 } };
}

static struct txn_result success(struct txn_producer producer)
{
	return (struct txn_result){ .producer = producer };
}

static bool is_prepared(const struct txn_metadata *m)
{
	return m->state == TXN_PREPARE_COMMIT || m->state == TXN_PREPARE_ABORT;
}

static bool same_producer(struct txn_producer a, struct txn_producer b)
{
	return a.id == b.id && a.epoch == b.epoch;
}

/* The transaction's partitions, in the scratch arena. */
static struct txn_partition *current_partitions(const struct txn *t, int32_t *ret_n)
{
	struct txn_partition *v = NULL;

	arena_reset(&t->shard->scratch);
	int err = txn_partitions(t->shard, t->id, &t->shard->scratch, &v, ret_n);

	must(err == OK);
	return v;
}

/* The metadata after the markers are written. */
static struct txn_metadata completed(struct txn_metadata m)
{
	must(is_prepared(&m));		/* TXN-2 */
	m.state = m.state == TXN_PREPARE_COMMIT ? TXN_COMPLETE_COMMIT : TXN_COMPLETE_ABORT;
	if (m.next_producer_id >= 0) {
		m.previous_producer_id = m.producer.id;
		m.producer = (struct txn_producer){ m.next_producer_id, 0 };
		m.next_producer_id = -1;
	}
	return m;
}

/* Writes a Prepare state. A transaction without partitions needs no markers and completes at once. */
static void write_prepared(const struct txn *t, const struct txn_metadata *m)
{
	int32_t n = 0;
	const struct txn_partition *v = t->m.state == TXN_ONGOING ? current_partitions(t, &n) : NULL;
	struct txn_metadata next = n > 0 ? *m : completed(*m);

	txn_write(t->shard, t->id, &next, v, n);
}

/* Aborts an open transaction without its producer. The higher epoch in the markers fences that producer. */
static void abort_and_fence(const struct txn *t, bool may_resume)
{
	struct txn_metadata m = t->m;

	m.state = TXN_PREPARE_ABORT;
	m.last_epoch = may_resume ? m.producer.epoch : -1;
	if (m.producer.epoch < INT16_MAX)
		m.producer.epoch++;
	write_prepared(t, &m);
}

/* ---- InitProducerId ---- */

static struct txn_result begin_epoch(struct txn_shard *s, struct str id, struct txn_metadata m, int32_t timeout_ms)
{
	m.state = TXN_EMPTY;
	m.timeout_ms = timeout_ms;
	m.start_ms = -1;
	m.next_producer_id = -1;
	txn_write(s, id, &m, NULL, 0);
	return success(m.producer);
}

static struct txn_result begin_producer_id(struct txn_shard *s, struct str id, struct txn_metadata m,
					   int32_t timeout_ms)
{
	m.previous_producer_id = m.producer.id;
	m.producer = (struct txn_producer){ s->env->take_producer_id(s->env), 0 };
	if (m.producer.id < 0)
		return temporary_failure(KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
	return begin_epoch(s, id, m, timeout_ms);
}

/* Whether the client missed the response that replaced the producer id and epoch that it presents. */
static bool repeats_init(const struct txn_metadata *m, struct txn_producer current)
{
	bool rotated = current.id == m->previous_producer_id && m->producer.epoch == 0;

	return m->last_epoch >= 0 && current.epoch == m->last_epoch && (current.id == m->producer.id || rotated);
}

struct txn_result txn_init_producer(struct txn_shard *s, struct str id, int32_t timeout_ms,
				    struct txn_producer current)
{
	must(s->write_n == 0);		/* TXN-1 */
	const struct txn *t = txn_find(s, id);
	bool resumes = current.id != -1;

	if (id.len <= 0 || resumes != (current.epoch != -1))
		return failure(KAFKA_INVALID_REQUEST);
	if (timeout_ms <= 0 || timeout_ms > s->env->timeout_ms_max)
		return failure(KAFKA_INVALID_TRANSACTION_TIMEOUT);
	if (!t && !txn_has_memory_for_id(s->env, id))
		return failure(KAFKA_COORDINATOR_NOT_AVAILABLE);
	if (!t)		/* whatever the client presents: its id may have expired */
		return begin_producer_id(s, id, (struct txn_metadata){ .producer = { -1, -1 }, .last_epoch = -1 },
					 timeout_ms);
	if (is_prepared(&t->m))
		return temporary_failure(KAFKA_CONCURRENT_TRANSACTIONS);
	bool repeats = resumes && repeats_init(&t->m, current);

	if (resumes && !repeats && !same_producer(current, t->m.producer))
		return refusal(KAFKA_PRODUCER_FENCED, REASON_EPOCH);
	if (t->m.state == TXN_ONGOING) {
		abort_and_fence(t, resumes);
		return temporary_failure(KAFKA_CONCURRENT_TRANSACTIONS);
	}
	struct txn_metadata m = t->m;

	m.last_epoch = current.epoch;
	if (repeats && m.producer.epoch <= LAST_CLIENT_EPOCH)
		return begin_epoch(s, id, m, timeout_ms);
	if (m.producer.epoch >= LAST_CLIENT_EPOCH)
		return begin_producer_id(s, id, m, timeout_ms);
	m.producer.epoch++;
	return begin_epoch(s, id, m, timeout_ms);
}

/* ---- AddPartitionsToTxn ---- */

static struct txn_result check_producer(const struct txn *t, struct txn_producer producer)
{
	if (!t)
		return refusal(KAFKA_INVALID_PRODUCER_ID_MAPPING, REASON_UNKNOWN);
	if (is_prepared(&t->m))		/* first, because the client may already use the next producer id */
		return temporary_failure(KAFKA_CONCURRENT_TRANSACTIONS);
	if (producer.id != t->m.producer.id)
		return refusal(KAFKA_INVALID_PRODUCER_ID_MAPPING, REASON_ID);
	if (producer.epoch != t->m.producer.epoch || producer.epoch > LAST_CLIENT_EPOCH)
		return refusal(KAFKA_PRODUCER_FENCED, REASON_EPOCH);
	return success(producer);
}

/* Sorts v and removes duplicates. Returns the new length. */
static int32_t sort_distinct(struct txn_partition *v, int32_t n)
{
	int32_t kept = 0;

	qsort(v, (size_t)n, sizeof *v, txn_partition_order);
	for (int32_t i = 0; i < n; i++)
		if (kept == 0 || txn_partition_order(&v[kept - 1], &v[i]) != 0)
			v[kept++] = v[i];
	return kept;
}

struct txn_result txn_add_partitions(struct txn_shard *s, struct str id, struct txn_producer producer, int16_t version,
				     const struct txn_partition *v, int32_t n)
{
	must(s->write_n == 0);		/* TXN-1 */
	const struct txn *t = txn_find(s, id);
	struct txn_result result = id.len > 0 ? check_producer(t, producer) : failure(KAFKA_INVALID_REQUEST);

	if (result.error)
		return result;
	struct txn_metadata m = t->m;
	int32_t old_n = 0;
	const struct txn_partition *old = current_partitions(t, &old_n);

	if (m.state != TXN_ONGOING)
		old_n = 0;
	struct txn_partition *all = arena_array(&s->scratch, (size_t)old_n + (size_t)n + 1, sizeof *all);

	if (!all)
		return failure(KAFKA_INVALID_REQUEST);
	for (int32_t i = 0; i < old_n + n; i++)
		all[i] = i < old_n ? old[i] : v[i - old_n];
	int32_t all_n = sort_distinct(all, old_n + n);
	int64_t bytes = txn_partition_bytes(all, all_n);

	/* Before version 2 this may begin a later transaction. A deposed coordinator cannot commit the write. */
	if (m.state == TXN_ONGOING && all_n == old_n && version >= 2)
		return result;
	if (bytes > TXN_PARTITION_BYTES_MAX)
		return failure(KAFKA_INVALID_REQUEST);
	if (all_n > old_n && !txn_has_memory_for_list(s->env, txn_partition_bytes(old, old_n), bytes))
		return failure(KAFKA_COORDINATOR_NOT_AVAILABLE);
	/*
	 * A start that is too early would have the next coordinator, which knows the right time, abort the transaction
	 * before its timeout. One that is too late gives it at most its whole timeout once more.
	 */
	if (m.state != TXN_ONGOING)
		m.start_ms = s->wall_ms + s->possible_delay_ms;
	m.state = TXN_ONGOING;
	m.version = version;
	m.last_epoch = -1;		/* the client has evidently received its epoch */
	txn_write(s, id, &m, all, all_n);
	return result;
}

static bool contains(const struct txn_partition *sorted, int32_t n, const struct txn_partition *wanted)
{
	int32_t at = lower_bound(i, n, txn_partition_order(&sorted[i], wanted) < 0);

	return at < n && txn_partition_order(&sorted[at], wanted) == 0;
}

struct txn_result txn_verify_partitions(struct txn_shard *s, struct str id, struct txn_producer producer,
					struct txn_partition *v, int32_t n)
{
	must(s->write_n == 0);		/* TXN-1 */
	const struct txn *t = txn_find(s, id);
	struct txn_result result = id.len > 0 ? check_producer(t, producer) : failure(KAFKA_INVALID_REQUEST);

	/* A write that arrives while its transaction ends is late. Waiting would let it into the next one. */
	result.retry = false;
	if (result.error)
		return result;
	int32_t open_n;
	const struct txn_partition *open = current_partitions(t, &open_n);

	for (int32_t i = 0; i < n; i++)
		v[i].error = t->m.state == TXN_ONGOING && contains(open, open_n, &v[i]) ? KAFKA_NONE
											: KAFKA_TRANSACTION_ABORTABLE;
	return result;
}

/* ---- EndTxn ---- */

static bool was_committed(const struct txn_metadata *m)
{
	return m->state == TXN_PREPARE_COMMIT || m->state == TXN_COMPLETE_COMMIT;
}

/* Before version 2 all transactions of a producer have one epoch, so a repeated request looks like a new one. */
static struct txn_result end_with_same_epoch(const struct txn *t, struct txn_producer producer, bool commit)
{
	struct txn_metadata m = t->m;

	if (producer.id != m.producer.id)
		return refusal(KAFKA_INVALID_PRODUCER_ID_MAPPING, REASON_ID);
	if (producer.epoch != m.producer.epoch)
		return refusal(KAFKA_PRODUCER_FENCED, REASON_EPOCH);
	if (m.state == TXN_EMPTY || (m.state != TXN_ONGOING && was_committed(&m) != commit))
		return refusal(KAFKA_INVALID_TXN_STATE, REASON_NOT_OPEN);
	if (is_prepared(&m))
		return temporary_failure(KAFKA_CONCURRENT_TRANSACTIONS);
	/* A deposed coordinator would confirm a later transaction that it does not know. It cannot commit a write. */
	if (m.state != TXN_ONGOING) {
		txn_write(t->shard, t->id, &m, NULL, 0);
		return success(producer);
	}
	m.state = commit ? TXN_PREPARE_COMMIT : TXN_PREPARE_ABORT;
	m.version = 0;
	write_prepared(t, &m);
	return success(producer);
}

/* Whether the last transaction that ended had this producer id and epoch. */
static bool ended_last(const struct txn_metadata *m, struct txn_producer producer)
{
	if (m->state == TXN_EMPTY || m->state == TXN_ONGOING)
		return false;
	if (producer.id == m->producer.id)
		return producer.epoch >= 0 && producer.epoch + 1 == m->producer.epoch;
	return producer.id == m->previous_producer_id && producer.epoch == LAST_CLIENT_EPOCH && m->producer.epoch == 0;
}

static struct txn_result repeat_end(const struct txn_metadata *m, bool commit)
{
	struct txn_producer next = is_prepared(m) ? completed(*m).producer : m->producer;

	if (!commit && was_committed(m))
		return refusal(KAFKA_INVALID_TXN_STATE, "the transaction that it aborts is committed");
	if ((commit && !was_committed(m)) || next.epoch > LAST_CLIENT_EPOCH)
		return refusal(KAFKA_PRODUCER_FENCED, "the transaction timed out, or a new producer aborted it");
	return success(next);
}

/* KIP-890. A client may abort when no transaction is open, because it cannot know whether a failed write began one. */
static struct txn_result end_with_next_epoch(const struct txn *t, struct txn_producer producer, bool commit)
{
	struct txn_env *env = t->shard->env;
	struct txn_metadata m = t->m;

	if (ended_last(&m, producer))
		return repeat_end(&m, commit);
	struct txn_result result = check_producer(t, producer);

	if (result.error)
		return result;
	/* Java's client can send a commit ahead of the transaction's first batch. It may abort, and try again. */
	if (commit && m.state != TXN_ONGOING)
		return refusal(KAFKA_TRANSACTION_ABORTABLE, REASON_NOT_OPEN);
	if (m.producer.epoch == LAST_CLIENT_EPOCH && (m.next_producer_id = env->take_producer_id(env)) < 0)
		return temporary_failure(KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
	if (m.state != TXN_ONGOING)
		m.start_ms = t->shard->wall_ms;
	m.state = commit ? TXN_PREPARE_COMMIT : TXN_PREPARE_ABORT;
	m.version = 2;
	m.last_epoch = m.producer.epoch++;
	write_prepared(t, &m);
	return success(completed(m).producer);
}

struct txn_result txn_end(struct txn_shard *s, struct str id, struct txn_producer producer, int16_t version,
			  bool commit)
{
	must(s->write_n == 0);		/* TXN-1 */
	const struct txn *t = txn_find(s, id);

	if (id.len <= 0)
		return failure(KAFKA_INVALID_REQUEST);
	if (!t)
		return refusal(KAFKA_INVALID_PRODUCER_ID_MAPPING, REASON_UNKNOWN);
	return version >= 2 ? end_with_next_epoch(t, producer, commit) : end_with_same_epoch(t, producer, commit);
}

void txn_complete(struct txn_shard *s, struct str id)
{
	must(s->write_n == 0);		/* TXN-1 */
	const struct txn *t = txn_find(s, id);

	must(t != NULL);
	struct txn_metadata m = completed(t->m);

	txn_write(s, id, &m, NULL, 0);
}

/* ---- time ---- */

void txn_set_expiry_lag(struct txn_shard *s, int64_t lag_ms)
{
	s->expiry_lag_ms = lag_ms;
}

void txn_set_possible_delay(struct txn_shard *s, int64_t delay_ms)
{
	s->possible_delay_ms = max(delay_ms, 0);
	if (s->possible_delay_ms > POSSIBLE_DELAY_MAX_MS)
		s->possible_delay_ms = POSSIBLE_DELAY_MAX_MS;
}

void txn_set_time(struct txn_shard *s, int64_t mono_ms, int64_t wall_ms)
{
	s->mono_ms = mono_ms;
	s->wall_ms = wall_ms;
}

int64_t txn_next_deadline(const struct txn_shard *s)
{
	return timers_next(&s->timers);
}

void txn_on_deadline(struct gtimer *timer)
{
	struct txn *t = SMAP_OF(timer, struct txn, timer);
	struct txn_shard *s = t->shard;

	timers_set(&s->timers, timer, s->mono_ms + TICK_RETRY_MS);
	if (t->m.state == TXN_ONGOING)
		abort_and_fence(t, t->m.version >= 2);
	else
		txn_write_tombstone(s, t->id);
}

void txn_tick(struct txn_shard *s)
{
	must(s->write_n == 0);		/* TXN-1 */
	while (s->write_n < TICK_RECORDS_MAX && s->write_bytes.len < TICK_BYTES_MAX) {
		struct gtimer *timer = timers_due(&s->timers, s->mono_ms);

		if (!timer)
			return;
		timer->fire(timer);
	}
}
