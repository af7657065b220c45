/* The pure transaction coordinator: Kafka's rules case by case, then random histories with failures. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/rng.h"
#include "txn/txn.h"
#include "wire/kafka_error.h"

#define ID STR("tx")
#define NO_PRODUCER ((struct txn_producer){ -1, -1 })
#define TIMEOUT_MS 1000
#define LOG_MAX 200000

static struct {
	struct txn_env env;
	struct txn_shard *s;
	int64_t now_ms, next_id;
	bool no_ids, fail_writes;
	struct { struct bytes key, value; } log[LOG_MAX];
	int log_n;
} t;

static int64_t take_id(struct txn_env *env)
{
	(void)env;
	return t.no_ids ? -1 : t.next_id++;
}

static struct bytes copy_of(struct bytes b)
{
	return b.len < 0 ? b : (struct bytes){ (const uint8_t *)mem_strdup((const char *)b.p, (size_t)b.len), b.len };
}

/* False: there was a write and it failed. */
static bool flush(void)
{
	uint32_t n = txn_write_records(t.s);

	for (uint32_t i = 0; i < n && !t.fail_writes; i++, t.log_n++) {
		struct bytes key, value;

		cr_assert_lt(t.log_n, LOG_MAX);
		txn_write_at(t.s, i, &key, &value);
		t.log[t.log_n].key = copy_of(key);
		t.log[t.log_n].value = copy_of(value);
	}
	if (n > 0)
		txn_written(t.s, !t.fail_writes, t.log_n);
	return n == 0 || !t.fail_writes;
}

static struct txn_result flushed(struct txn_result r)
{
	return flush() ? r : (struct txn_result){ .error = KAFKA_COORDINATOR_NOT_AVAILABLE };
}

static void fail_over(void)
{
	txn_shard_free(t.s);
	cr_assert_eq(t.env.memory_bytes, 0);
	t.s = txn_shard_new(&t.env, 1);
	for (int i = 0; i < t.log_n; i++)
		cr_assert_eq(txn_replay(t.s, t.log[i].key, t.log[i].value), OK);
	txn_set_time(t.s, t.now_ms, t.now_ms + 1000000);
	txn_loaded(t.s, t.log_n);
}

static void pass(int64_t ms)
{
	t.now_ms += ms;
	txn_set_time(t.s, t.now_ms, t.now_ms + 1000000);
	while (txn_next_deadline(t.s) <= t.now_ms) {
		txn_tick(t.s);
		flush();
	}
}

static void setup(void)
{
	memset(&t, 0, sizeof t);
	t.env = (struct txn_env){ .timeout_ms_max = 900000, .id_expiration_ms = 100000, .memory_bytes_max = 1 << 24,
				  .take_producer_id = take_id };
	t.next_id = 100;
	fail_over();
}

static void teardown(void)
{
	txn_shard_free(t.s);
	for (int i = 0; i < t.log_n; i++) {
		mem_free((void *)(uintptr_t)t.log[i].key.p);
		mem_free((void *)(uintptr_t)t.log[i].value.p);
	}
	cr_assert_eq(mem_live(), 0);
}

TestSuite(txn, .init = setup, .fini = teardown);

static struct txn_result init(struct txn_producer current)
{
	return flushed(txn_init_producer(t.s, ID, TIMEOUT_MS, current));
}

static int16_t add(struct txn_producer p, int16_t version, int32_t partition)
{
	struct txn_partition tp = { STR("topic"), partition, 0 };

	return flushed(txn_add_partitions(t.s, ID, p, version, &tp, 1)).error;
}

static int16_t verify(struct txn_producer p, int32_t partition)
{
	struct txn_partition tp = { STR("topic"), partition, 0 };
	struct txn_result r = txn_verify_partitions(t.s, ID, p, &tp, 1);

	cr_assert(!r.retry);
	return r.error ? r.error : tp.error;
}

static struct txn_result end(struct txn_producer p, int16_t version, bool commit)
{
	return flushed(txn_end(t.s, ID, p, version, commit));
}

static struct txn_info info(void)
{
	struct txn_info i;

	cr_assert(txn_describe(t.s, ID, &i));
	return i;
}

/* Returns what the markers would carry. */
static struct txn_info complete(void)
{
	struct txn_info prepared, none;

	cr_assert(txn_take_prepared(t.s, &prepared));
	cr_assert(!txn_take_prepared(t.s, &none));
	txn_complete(t.s, prepared.id);
	flush();
	return prepared;
}

Test(txn, init_checks_its_arguments)
{
	cr_assert_eq(txn_init_producer(t.s, STR(""), 1, NO_PRODUCER).error, KAFKA_INVALID_REQUEST);
	cr_assert_eq(txn_init_producer(t.s, ID, 1, (struct txn_producer){ 5, -1 }).error, KAFKA_INVALID_REQUEST);
	cr_assert_eq(txn_init_producer(t.s, ID, 0, NO_PRODUCER).error, KAFKA_INVALID_TRANSACTION_TIMEOUT);
	cr_assert_eq(txn_init_producer(t.s, ID, 900001, NO_PRODUCER).error, KAFKA_INVALID_TRANSACTION_TIMEOUT);
	t.no_ids = true;
	cr_assert(init(NO_PRODUCER).retry);
	cr_assert_eq(t.log_n, 0);
	t.no_ids = false;
	cr_assert_eq(init((struct txn_producer){ 0, 0 }).producer.id, 100, "an unknown id accepts any producer");
}

Test(txn, record_is_in_kafkas_format)
{
	static const uint8_t key[] = { 0, 0, 0, 2, 't', 'x' };
	static const uint8_t value[] = {
		0, 1, 0, 0, 0, 0, 0, 0, 0, 100, 0, 0, 0, 0, 3, 0xe8, 1,	/* version, id, epoch, timeout, Ongoing */
		2, 6, 't', 'o', 'p', 'i', 'c', 2, 0, 0, 0, 7, 0,
		0, 0, 0, 0, 0, 0x0f, 0x42, 0x40, 0, 0, 0, 0, 0, 0x0f, 0x42, 0x40,	/* updated, started */
		1, 2, 2, 0, 2,								/* tag 2: client version */
	};

	cr_assert_eq(add(init(NO_PRODUCER).producer, 2, 7), 0);
	cr_assert_eq(t.log[1].key.len, sizeof key);
	cr_assert_arr_eq(t.log[1].key.p, key, sizeof key);
	cr_assert_eq(t.log[1].value.len, sizeof value);
	cr_assert_arr_eq(t.log[1].value.p, value, sizeof value);
}

Test(txn, version_1_commits_with_one_epoch)
{
	struct txn_producer p = init(NO_PRODUCER).producer;

	cr_assert_eq(end(p, 0, false).error, KAFKA_INVALID_TXN_STATE);
	cr_assert_eq(verify(p, 1), KAFKA_TRANSACTION_ABORTABLE);
	cr_assert_eq(add(p, 0, 1), 0);
	int records = t.log_n;

	cr_assert_eq(add(p, 0, 1), 0);
	cr_assert_eq(t.log_n, records + 1, "a deposed coordinator could take a later transaction for this one");
	cr_assert_eq(verify(p, 1), 0);
	cr_assert_eq(verify(p, 2), KAFKA_TRANSACTION_ABORTABLE);
	cr_assert_eq(end(p, 0, true).error, 0);
	cr_assert_eq(end(p, 0, true).error, KAFKA_CONCURRENT_TRANSACTIONS);
	cr_assert_eq(end(p, 0, false).error, KAFKA_INVALID_TXN_STATE);
	cr_assert_eq(add(p, 0, 2), KAFKA_CONCURRENT_TRANSACTIONS);
	cr_assert_eq(verify(p, 1), KAFKA_CONCURRENT_TRANSACTIONS);
	cr_assert_eq(complete().producer.epoch, p.epoch);
	records = t.log_n;
	cr_assert_eq(end(p, 0, true).error, 0);
	cr_assert_eq(t.log_n, records + 1, "only a write shows that this coordinator has not been deposed");
	cr_assert_eq(verify(p, 1), KAFKA_TRANSACTION_ABORTABLE);
	cr_assert_eq(add(p, 0, 2), 0);
	cr_assert_eq(verify(p, 1), KAFKA_TRANSACTION_ABORTABLE, "a new transaction starts without partitions");
	cr_assert_eq(add((struct txn_producer){ p.id + 1, 0 }, 0, 2), KAFKA_INVALID_PRODUCER_ID_MAPPING);
}

Test(txn, version_2_keeps_delayed_requests_out_of_the_next_transaction)
{
	struct txn_producer first = init(NO_PRODUCER).producer;

	cr_assert_eq(add(first, 2, 1), 0);
	struct txn_producer second = end(first, 2, false).producer;

	cr_assert_eq(second.epoch, first.epoch + 1);
	cr_assert_eq(end(first, 2, false).producer.epoch, second.epoch, "a retry gets the same response");
	cr_assert_eq(complete().producer.epoch, second.epoch);
	fail_over();
	cr_assert_eq(end(first, 2, false).producer.epoch, second.epoch);
	cr_assert_eq(add(second, 2, 2), 0);
	cr_assert_eq(end(first, 2, false).error, KAFKA_PRODUCER_FENCED);
	cr_assert_eq(end(first, 2, true).error, KAFKA_PRODUCER_FENCED);
	cr_assert_eq(add(first, 2, 1), KAFKA_PRODUCER_FENCED);
	cr_assert_eq(info().state, TXN_ONGOING);
}

Test(txn, version_2_aborts_but_does_not_commit_an_empty_transaction)
{
	struct txn_producer p = init(NO_PRODUCER).producer;

	cr_assert_eq(end(p, 2, true).error, KAFKA_TRANSACTION_ABORTABLE);
	cr_assert_eq(end(p, 2, false).producer.epoch, p.epoch + 1);
	cr_assert_eq(info().state, TXN_COMPLETE_ABORT);
}

Test(txn, the_next_coordinator_recognizes_a_repeated_init_but_no_fenced_producer)
{
	struct txn_producer old = init(NO_PRODUCER).producer, next = init(old).producer;

	fail_over();
	struct txn_result repeated = init(old);

	cr_assert_eq(repeated.error, 0);
	cr_assert_eq(repeated.producer.epoch, next.epoch);
	cr_assert_eq(init(NO_PRODUCER).producer.epoch, next.epoch + 1);
	fail_over();
	cr_assert_eq(init(next).error, KAFKA_PRODUCER_FENCED);
	cr_assert_not_null(init(old).reason);
}

Test(txn, a_new_producer_aborts_and_fences_the_old_one)
{
	struct txn_producer old = init(NO_PRODUCER).producer;

	cr_assert_eq(add(old, 0, 1), 0);
	struct txn_result r = init(NO_PRODUCER);

	cr_assert(r.retry && r.error == KAFKA_CONCURRENT_TRANSACTIONS);
	struct txn_info markers = complete();

	cr_assert(markers.state == TXN_PREPARE_ABORT && markers.producer.epoch == old.epoch + 1);
	cr_assert_eq(init(old).error, KAFKA_PRODUCER_FENCED);
	struct txn_producer new = init(NO_PRODUCER).producer;

	cr_assert_eq(add(new, 0, 1), 0);
	cr_assert_eq(end(old, 0, true).error, KAFKA_PRODUCER_FENCED);
	cr_assert_eq(init(old).error, KAFKA_PRODUCER_FENCED);
	cr_assert_eq(info().state, TXN_ONGOING, "the old producer cannot abort the new one's transaction");
}

Test(txn, a_producer_may_bump_its_own_epoch_and_repeat_that)
{
	struct txn_producer p = init(NO_PRODUCER).producer;

	cr_assert_eq(init(p).producer.epoch, 1);
	cr_assert_eq(init(p).producer.epoch, 1);
	p.epoch = 1;
	cr_assert_eq(add(p, 0, 1), 0);
	cr_assert(init(p).retry);
	complete();
	cr_assert_eq(init(p).producer.epoch, 2);
}

Test(txn, timeout_counts_from_the_start_across_a_failover)
{
	struct txn_producer p = init(NO_PRODUCER).producer;

	cr_assert_eq(add(p, 2, 1), 0);
	pass(600);
	cr_assert_eq(add(p, 2, 2), 0);
	fail_over();
	pass(399);
	cr_assert_eq(info().state, TXN_ONGOING);
	t.fail_writes = true;
	pass(1);
	t.fail_writes = false;
	pass(1000);
	cr_assert_eq(info().state, TXN_PREPARE_ABORT);
	cr_assert_eq(end(p, 2, true).error, KAFKA_PRODUCER_FENCED);
	fail_over();
	cr_assert_eq(complete().producer.epoch, p.epoch + 1, "the next coordinator writes the markers");
}

Test(txn, a_transaction_times_out_while_expiry_waits)
{
	struct txn_producer p = init(NO_PRODUCER).producer;

	txn_set_expiry_lag(t.s, 900000);
	cr_assert_eq(add(p, 2, 1), 0);
	pass(600);
	cr_assert_eq(add(p, 2, 2), 0);
	pass(400);
	cr_assert_eq(info().state, TXN_PREPARE_ABORT);
}

Test(txn, nothing_is_old_while_the_time_is_unknown)
{
	struct txn_producer p = init(NO_PRODUCER).producer;
	const int64_t wrong_ms = t.now_ms + 1500000;

	cr_assert_eq(add(p, 2, 1), 0);
	txn_set_expiry_lag(t.s, wrong_ms);
	txn_set_time(t.s, t.now_ms, wrong_ms);
	cr_assert_eq(add(p, 2, 2), 0);
	cr_assert_gt(txn_next_deadline(t.s), t.now_ms);
}

Test(txn, a_step_of_the_time_aborts_no_transaction)
{
	struct txn_producer p = init(NO_PRODUCER).producer;

	cr_assert_eq(add(p, 2, 1), 0);
	txn_set_time(t.s, t.now_ms, t.now_ms + 60000);
	cr_assert_eq(add(p, 2, 2), 0);
	cr_assert_eq(txn_next_deadline(t.s), t.now_ms + 1000);
}

Test(txn, a_transaction_that_seems_hours_old_gets_its_timeout_from_the_next_coordinator)
{
	struct txn_producer p = init(NO_PRODUCER).producer;

	cr_assert_eq(add(p, 2, 1), 0);
	t.now_ms += 36000000;
	fail_over();
	pass(999);
	cr_assert_eq(info().state, TXN_ONGOING);
	pass(1);
	cr_assert_eq(info().state, TXN_PREPARE_ABORT);
}

Test(txn, a_transaction_that_began_while_the_time_was_behind_gets_its_timeout_from_the_next_coordinator)
{
	struct txn_producer p = init(NO_PRODUCER).producer;

	txn_set_possible_delay(t.s, 6000);
	cr_assert_eq(add(p, 2, 1), 0);
	t.now_ms += 6000;
	fail_over();
	pass(999);
	cr_assert_eq(info().state, TXN_ONGOING);
	pass(1);
	cr_assert_eq(info().state, TXN_PREPARE_ABORT);
}

Test(txn, an_id_that_seems_long_expired_gets_an_hour_from_the_next_coordinator)
{
	struct txn_info unused;

	t.env.id_expiration_ms = 7200000;
	init(NO_PRODUCER);
	t.now_ms += 36000000;
	fail_over();
	pass(3599999);
	cr_assert_eq(info().state, TXN_EMPTY);
	pass(1);
	cr_assert_not(txn_describe(t.s, ID, &unused));
}

Test(txn, an_open_transaction_is_a_stalled_commit_only_with_offsets)
{
	struct txn_partition offsets = { STR("__consumer_offsets"), 3, 0 };
	struct txn_producer p = init(NO_PRODUCER).producer;

	cr_assert_eq(add(p, 0, 1), 0);
	for (int period = 0; period < 3; period++)
		cr_assert(!txn_find_stalled_offset_commit(&t.env));
	cr_assert_eq(flushed(txn_add_partitions(t.s, ID, p, 0, &offsets, 1)).error, 0);
	for (int period = 0; period < 3; period++)
		cr_assert_eq(txn_find_stalled_offset_commit(&t.env), period > 0);
	fail_over();
	for (int period = 0; period < 3; period++)
		cr_assert_eq(txn_find_stalled_offset_commit(&t.env), period > 0);
	cr_assert_eq(end(p, 0, true).error, 0);
	for (int period = 0; period < 3; period++)
		cr_assert(!txn_find_stalled_offset_commit(&t.env));
}

Test(txn, only_idle_ids_expire)
{
	struct txn_info i;
	struct txn_producer p = init(NO_PRODUCER).producer;

	cr_assert_eq(add(p, 0, 1), 0);
	cr_assert_eq(end(p, 0, true).error, 0);
	pass(500000);
	complete();
	pass(99999);
	cr_assert(txn_describe(t.s, ID, &i));
	pass(1);
	fail_over();
	cr_assert(!txn_describe(t.s, ID, &i));
	cr_assert_eq(add(p, 0, 1), KAFKA_INVALID_PRODUCER_ID_MAPPING);
}

Test(txn, exhausted_epochs_move_to_a_new_producer_id)
{
	struct txn_producer p = init(NO_PRODUCER).producer;

	while (p.epoch < INT16_MAX - 1)
		p = end(p, 2, false).producer;
	cr_assert_eq(add(p, 2, 1), 0);
	struct txn_producer next = end(p, 2, true).producer;

	cr_assert(next.id == p.id + 1 && next.epoch == 0);
	cr_assert_eq(add(next, 2, 1), KAFKA_CONCURRENT_TRANSACTIONS);
	fail_over();
	cr_assert_eq(end(p, 2, true).producer.id, next.id);
	struct txn_producer marker = complete().producer;

	cr_assert(marker.id == p.id && marker.epoch == INT16_MAX);
	cr_assert_eq(end(p, 2, true).producer.id, next.id);
	for (p = next; p.epoch < INT16_MAX - 1;)
		p = init(NO_PRODUCER).producer;
	next = init(p).producer;
	cr_assert(next.id == p.id + 1 && next.epoch == 0);
	cr_assert_eq(init(p).producer.id, next.id);
}

static struct str numbered(int number)
{
	static char id[16];

	return (struct str){ id, snprintf(id, sizeof id, "job-%06d", number) };
}

static bool exists(int number)
{
	struct txn_info unused;

	return txn_describe(t.s, numbered(number), &unused);
}

/* One transaction under an id of its own. False: the id was refused. */
static bool run_once(int number)
{
	struct txn_partition tp = { STR("topic"), 0, 0 };
	struct txn_result r = flushed(txn_init_producer(t.s, numbered(number), TIMEOUT_MS, NO_PRODUCER));

	if (r.error)
		return false;
	cr_assert_eq(flushed(txn_add_partitions(t.s, numbered(number), r.producer, 2, &tp, 1)).error, 0);
	cr_assert_eq(flushed(txn_end(t.s, numbered(number), r.producer, 2, true)).error, 0);
	complete();
	return true;
}

static void pass_and_evict(int64_t ms)
{
	pass(ms);
	txn_evict_idle(&t.env, t.now_ms);
	pass(0);
}

Test(txn, ids_that_pile_up_do_not_stop_a_running_producer)
{
	struct txn_producer p = init(NO_PRODUCER).producer;
	int taken = 0;

	t.env.memory_bytes_max = 65536;
	while (run_once(taken))
		taken++;
	cr_assert(taken > 200 && t.env.refused_for_memory == 1);
	t.env.memory_bytes_max = t.env.memory_bytes / 2;	/* as after taking over from another broker */
	int32_t partitions = 0;

	while (add(p, 2, partitions) == 0)
		partitions++;
	cr_assert(partitions > 2000 && t.env.list_bytes <= t.env.memory_bytes_max / 4 + 16, "%d", partitions);
	t.env.memory_bytes_max = 1;
	p = end(p, 2, true).producer;
	complete();
	cr_assert_eq(add(p, 2, 1), 0, "a small transaction always fits");
}

Test(txn, the_idlest_finished_ids_give_way_and_a_reused_one_goes_last)
{
	const int64_t hour_ms = 3600000;

	t.env.memory_bytes_max = 65536;
	t.env.id_expiration_ms = 7 * 24 * hour_ms;
	struct txn_producer p = init(NO_PRODUCER).producer;

	for (int i = 0; i < 2; i++) {		/* in version 1, whose epoch stays */
		cr_assert(add(p, 0, 1) == 0 && end(p, 0, true).error == 0);
		complete();
	}
	for (int i = 0; i < 3000; i++) {
		cr_assert(run_once(i), "%d", i);
		pass_and_evict(60000);
		if (i == 1500)
			fail_over();
	}
	int oldest = 0;

	while (!exists(oldest))
		oldest++;
	cr_assert(oldest > 2000 && oldest < 2800 && t.env.evicted == (uint64_t)oldest && t.env.evicting_bytes == 0);
	for (int i = oldest; i < 3000; i++)
		cr_assert(exists(i));
	cr_assert_eq(info().producer.id, p.id, "idle for two days, and still there");
	t.env.memory_bytes_max = 1;
	pass_and_evict(hour_ms);
	cr_assert_eq(t.env.memory_bytes, 0);
}

Test(txn, an_id_that_is_in_use_is_not_evicted)
{
	t.env.id_expiration_ms = INT32_MAX;
	struct txn_producer p = init(NO_PRODUCER).producer;

	t.env.memory_bytes_max = 1;
	pass_and_evict(59000);
	pass(1000);
	txn_evict_idle(&t.env, t.now_ms);
	cr_assert(t.env.evicted == 1 && add(p, 2, 1) == 0, "it is used before its tombstone is written");
	pass_and_evict(TIMEOUT_MS - 1);
	cr_assert(info().state == TXN_ONGOING && t.env.evicting_bytes == 0);
}

Test(txn, damaged_records_are_refused_without_a_crash)
{
	struct rng rng;
	int refused = 0;

	cr_assert_eq(add(init(NO_PRODUCER).producer, 2, 7), 0);
	rng_init(&rng, 1);
	for (int round = 0; round < 20000; round++) {
		struct txn_shard *s = txn_shard_new(&t.env, 1);
		struct bytes value = t.log[1].value;
		uint8_t damaged[64];

		memcpy(damaged, value.p, (size_t)value.len);
		damaged[rng_below(&rng, (uint32_t)value.len)] = (uint8_t)rng_next(&rng);
		damaged[rng_below(&rng, (uint32_t)value.len)] = (uint8_t)rng_next(&rng);
		refused += txn_replay(s, t.log[1].key, (struct bytes){ damaged, value.len - round % 2 }) != OK;
		txn_loaded(s, 1);
		txn_set_time(s, INT32_MAX, INT32_MAX);
		txn_tick(s);
		txn_shard_free(s);
	}
	cr_assert_gt(refused, 10000);
}

/* Delayed requests of any earlier epoch, failed writes, failovers and timeouts. An epoch is one transaction, whose
 * outcome never changes and agrees with every successful EndTxn. */
static void run_random_history(uint64_t seed)
{
	enum { UNKNOWN, COMMITTED, ABORTED } outcome[1024] = { UNKNOWN };
	struct txn_producer p = init(NO_PRODUCER).producer;
	struct txn_info prepared;
	struct rng rng;

	rng_init(&rng, seed);
	for (int i = 0; i < 400; i++) {
		uint32_t action = rng_below(&rng, 10), delay = rng_below(&rng, 3) == 0 ? rng_below(&rng, 3) : 0;
		struct txn_producer sender = { p.id, (int16_t)(p.epoch >= (int)delay ? p.epoch - (int)delay : 0) };
		struct txn_info before = info();
		bool commit = rng_below(&rng, 2);

		t.fail_writes = action != 6 && rng_below(&rng, 10) == 0;
		if (action < 3 && add(sender, 2, (int32_t)rng_below(&rng, 4)) == 0) {
			cr_assert_eq(outcome[sender.epoch], UNKNOWN, "seed %d: it has ended", (int)seed);
		} else if (action >= 3 && action < 6 && end(sender, 2, commit).error == 0) {
			cr_assert_neq(outcome[sender.epoch], commit ? ABORTED : COMMITTED, "seed %d", (int)seed);
			outcome[sender.epoch] = commit ? COMMITTED : ABORTED;
		} else if (action == 6 && txn_take_prepared(t.s, &prepared)) {
			commit = prepared.state == TXN_PREPARE_COMMIT;
			cr_assert(commit == (outcome[prepared.producer.epoch - 1] == COMMITTED), "seed %d", (int)seed);
			outcome[prepared.producer.epoch - 1] = commit ? COMMITTED : ABORTED;
			txn_complete(t.s, ID);
			flush();
		} else if (action == 7) {
			fail_over();
			cr_assert(info().state == before.state && info().producer.epoch == before.producer.epoch);
		} else if (action == 8) {
			pass(rng_below(&rng, TIMEOUT_MS));
		} else if (action == 9 && rng_below(&rng, 3) == 0) {
			init(commit ? sender : NO_PRODUCER);
		}
		cr_assert_geq(info().producer.epoch, before.producer.epoch);
		p = info().producer;
	}
}

Test(txn, random_histories)
{
	for (uint64_t seed = 0; seed < 300; seed++) {
		t.env.id_expiration_ms = INT32_MAX;
		run_random_history(seed);
		teardown();
		setup();
	}
}
