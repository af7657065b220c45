/* test_rare.c - a partition where rare things come together: a roll and no descriptors, old records and a retry ... */
#include <criterion/criterion.h>

#include "base/rng.h"
#include "part/role.h"
#include "tests/unit/partworld.h"

static int descriptors;

static int few_open(struct disk *d, const char *path, unsigned flags, int *ret)
{
	int err = descriptors > 0 ? md_open(d, path, flags, ret) : E_LIMIT;

	descriptors -= err == OK;
	return err;
}

static int few_list(struct disk *d, const char *path, void (*on_name)(void *ctx, const char *name), void *ctx)
{
	return descriptors > 0 ? md_list(d, path, on_name, ctx) : E_LIMIT;
}

/* The next segment was begun with the last ones, and there is none left to take it back. */
Test(rare, a_roll_that_lacks_descriptors_breaks_nothing)
{
	for (int have = 0; have < 4; have++) {
		struct world w = { .conf = { 0 } };
		struct part_batch b;

		up(&w);
		w.conf.segment_bytes = 300;
		put(&w, 7, 0, 1, 1000, 200);
		part_wait_end(w.t, w.slot);

		struct disk_calls calls = *w.disk->port.calls;
		calls.open = few_open;
		calls.list = few_list;
		w.disk->port.calls = &calls;
		descriptors = have;
		(void)!append(&w, &(struct testbatch){ 7, 0, 1, 1, 1000, 200, false, 0 }, 1, &b);
		descriptors = 1000;
		cr_assert_neq(part_slot_state(w.t, w.slot), PART_OFFLINE, "with %d", have);
		if (part_slot_state(w.t, w.slot) == PART_OPENING) {
			cr_assert_neq(w.out.wake_mask, 0, "the storage process must hear of it");
			cr_assert_eq(part_slot_recover(w.t, w.slot, false, 1000), OK);
		}
		for (int i = 1; i < 5; i++) {
			cr_assert_eq(append(&w, &(struct testbatch){ 7, 0, i, 1, 1000, 200, false, 0 }, 1, &b), OK);
			cr_assert_eq(b.base_offset, i);
		}
		for (int64_t at = 0; at < 5; at++) {
			struct part_view v = view(&w);
			struct part_range r;

			cr_assert_eq(part_read(w.t, w.slot, &v, at, v.end, 1, true, &r), OK);
			cr_assert_eq(r.first_offset, at, "with %d: %d", have, (int)r.first_offset);
			part_range_release(w.t, &r);
		}
		down(&w);
	}
}

static void retain(struct world *w, int64_t now)
{
	struct part_retention keep = { .retention_ms = -1, .retention_bytes = -1, .del = true };
	struct garbage g = { w->disk, 0 };
	uint64_t bytes, wake;

	cr_assert_eq(part_retain(w->t, w->slot, &w->conf, &keep, now, on_garbage, &g, &bytes, &wake), OK);
}

/* Who recovers it knows of the log's start by the last checkpoint, which may be older than what was deleted since. */
Test(rare, deleted_records_stay_deleted_when_a_running_replica_is_recovered)
{
	struct world w = { .conf = { 0 } };
	uint64_t wake;

	up(&w);
	for (int i = 0; i < 3; i++)
		put(&w, 7, i, 1, 1000, 200);
	cr_assert_eq(part_checkpoint(w.t, false), OK);
	cr_assert_eq(part_set_log_start(w.t, w.slot, 2, &wake), OK);
	w.conf.segment_bytes = 300;

	struct disk_calls calls = *w.disk->port.calls;
	struct part_batch b;

	calls.open = few_open;
	calls.list = few_list;
	w.disk->port.calls = &calls;
	descriptors = 1;
	(void)!append(&w, &(struct testbatch){ 7, 0, 3, 1, 1000, 200, false, 0 }, 1, &b);
	descriptors = 1000;
	cr_assert_eq(part_slot_state(w.t, w.slot), PART_OPENING);
	cr_assert_eq(part_slot_recover(w.t, w.slot, false, 1000), OK);
	cr_assert_eq(view(&w).end, 3);
	cr_expect_eq(view(&w).log_start, 2);
	cr_expect_eq(view(&w).local_log_start, 2);
	down(&w);
}

/* Records may be as old as they like, or have no time: their producer is not idle for that. */
Test(rare, producers_of_old_records_are_remembered)
{
	static const int64_t ts[] = { -1, 5 };
	struct world w = { .conf = { 0 } };
	struct part_batch b;

	up(&w);
	w.conf.max_producer_age_ms = 500;
	for (int i = 0; i < 2; i++)
		put(&w, i, 0, 1, ts[i], 10);		/* at 1000 */
	for (int restarts = 0; restarts < 2; restarts++) {
		retain(&w, 1400);
		for (int i = 0; i < 2; i++) {
			cr_assert_eq(append(&w, &(struct testbatch){ i, 0, 0, 1, ts[i], 10, false, 0 }, 1, &b), OK);
			cr_assert(b.duplicate, "%d after %d", i, restarts);
		}
		restart(&w);
	}
	retain(&w, 1600);
	cr_assert_eq(append(&w, &(struct testbatch){ 1, 0, 0, 1, 5, 10, false, 0 }, 1, &b), OK);
	cr_assert_not(b.duplicate);
	down(&w);
}

static int preads;

static int count_pread(struct disk *d, int file, void *buf, size_t len, uint64_t off, size_t *ret_len)
{
	preads++;
	return md_pread(d, file, buf, len, off, ret_len);
}

static size_t written_bytes;

static int count_pwritev(struct disk *d, int file, const struct disk_piece *v, int n, uint64_t off)
{
	for (int i = 0; i < n; i++)
		written_bytes += v[i].len;
	return md_pwritev(d, file, v, n, off);
}

/* After a failover, producers wait for this. */
Test(rare, a_truncation_searches_by_the_index_and_writes_only_unsynced_records_again)
{
	enum { SYNCED = 400, UNSYNCED = 10, BYTES = 20000 };
	const struct part_assignment follow = {
		.role = { .kind = PART_FOLLOWER, .leader_epoch = 9, .durability = PART_QUORUM },
	};
	struct world w = { .conf = { 0 } };

	up(&w);
	w.conf.segment_bytes = 2 * SYNCED * BYTES;
	for (int i = 0; i < SYNCED; i++)
		put(&w, -1, -1, 1, 1000, BYTES);
	sync_all(&w);
	for (int i = 0; i < UNSYNCED + 1; i++)
		put(&w, -1, -1, 1, 1000, BYTES);
	cr_assert_eq(part_assign_role(w.t, w.slot, &follow, 0), OK);
	struct disk_calls calls = *w.disk->port.calls;

	calls.pread = count_pread;
	calls.pwritev = count_pwritev;
	w.disk->port.calls = &calls;
	cr_assert_eq(part_follow_truncate(w.t, w.slot, 9, SYNCED + UNSYNCED, false), OK);
	cr_expect_lt(preads, 20, "%d", preads);
	cr_assert_eq(part_slot_recover(w.t, w.slot, false, 1000), OK);
	cr_expect_eq(view(&w).end, SYNCED + UNSYNCED);
	cr_expect_eq(written_bytes / BYTES, UNSYNCED, "%zu", written_bytes);
	down(&w);
}

/* DeleteRecords leaves a GB in front of it: who looks through that keeps all others waiting. */
Test(rare, a_search_by_time_begins_at_its_offset)
{
	enum { ALL = 400 };
	struct world w = { .conf = { 0 } };
	struct part_range r;

	up(&w);
	for (int i = 0; i < ALL; i++)
		put(&w, -1, -1, 1, 1000, 2000);
	put(&w, -1, -1, 1, 2000, 2000);
	struct part_view v = view(&w);
	struct disk_calls calls = *w.disk->port.calls;
	calls.pread = count_pread;
	w.disk->port.calls = &calls;
	for (int closed = 0; closed < 2; closed++) {
		preads = 0;
		cr_assert_eq(part_find_time(w.t, w.slot, &v, 0, ALL - 1, v.end, &r), OK);
		cr_assert_eq(r.first_offset, ALL - 1);
		part_range_release(w.t, &r);
		cr_assert_lt(preads, 10, "%d", preads);
		cr_assert_eq(part_find_time(w.t, w.slot, &v, 1001, 3, v.end, &r), OK);
		cr_assert_eq(r.first_offset, ALL);
		part_range_release(w.t, &r);
		w.conf.segment_bytes = 5000;
		put(&w, -1, -1, 1, 3000, 2000);
	}
	down(&w);
}

/* Nobody could read it, nor what is behind it, and a recovery would cut the log there. */
Test(rare, a_batch_that_no_reader_takes_is_refused)
{
	static uint8_t bytes[1 << 20];
	struct world w = { .conf = { 0 } };

	up(&w);
	w.conf.segment_bytes = INT32_MAX;
	w.disk->fail_in = 1;			/* it is not written here */
	w.disk->fail_err = E_NOSPC;
	struct part_batch b = testbatch_make(&(struct testbatch){ -1, 0, -1, 1, 1000, 10, false, 0 }, bytes);
	b.rest_len = LOG_BATCH_MAX;
	cr_assert_eq(part_append(w.t, w.slot, &topic, 0, -1, &w.conf, &b, 1, 1000, &w.out), OK);
	cr_assert_eq(b.kafka_error, 18);
	down(&w);
}

/* A folder gives its files in any order. */
Test(rare, segments_are_put_in_order)
{
	uint64_t v[200];
	struct rng rng;

	rng_init(&rng, 1);
	for (uint32_t n = 0; n < 200; n++) {
		uint64_t sum = 0;

		for (uint32_t i = 0; i < n; i++)
			sum += v[i] = rng_below(&rng, 300);
		log_sort_bases(v, n);
		for (uint32_t i = 0; i < n; i++) {
			sum -= v[i];
			cr_assert(i == 0 || v[i - 1] <= v[i], "%u of %u", i, n);
		}
		cr_assert_eq(sum, 0);
	}
}

static uint32_t open_partition(struct world *w, int32_t partition)
{
	struct part_key key = { .topic_id = { { 5 } }, .partition = partition, .topic = "many" };
	uint32_t slot;

	cr_assert_eq(part_slot_open(w->t, &key, &slot), OK);
	return slot;
}

/* A process with an old image still names the slot that a moved replica had. */
Test(rare, another_partition_of_the_topic_in_a_slot_is_neither_read_nor_appended_to)
{
	struct part_key other = { .topic_id = topic, .partition = 1, .topic = "t" };
	struct world w = { .lim = { .parts = 1, .producers = 64 } };
	struct part_producer_seen seen;
	struct part_view view;
	uint8_t room[1000];
	uint32_t slot, n;
	uint64_t wake;

	up(&w);
	part_slot_delete(w.t, w.slot);
	while (part_slot_reap(w.t, w.slot) == E_AGAIN)
		continue;
	cr_assert_eq(part_slot_open(w.t, &other, &slot), OK);
	cr_assert_eq(slot, w.slot);
	cr_assert_eq(part_slot_recover(w.t, slot, false, 1000), OK);
	struct part_batch b = testbatch_make(&(struct testbatch){ -1, 0, -1, 1, 1000, 200, false, 0 }, room);

	cr_assert_eq(part_append(w.t, slot, &topic, 0, -1, &w.conf, &b, 1, 1000, &w.out), E_NOENT);
	cr_assert_eq(part_view(w.t, slot, &topic, 0, &view), E_NOENT);
	cr_assert_eq(part_producers(w.t, slot, &topic, 0, &seen, 1, &n, &wake), E_NOENT);
	cr_assert_eq(part_view(w.t, slot, &topic, 1, &view), OK);
	cr_assert_eq(view.end, 0);
	down(&w);
}

Test(rare, slots_of_a_large_deletion_are_not_searched_at_each_opening_but_are_used_again)
{
	enum { SLOTS = 2048 };
	struct world w = { .lim = { .parts = 2 * SLOTS, .producers = 64 } };
	int32_t partition = 0;

	up(&w);
	while (partition < SLOTS)
		(void)open_partition(&w, partition++);
	for (uint32_t slot = 1; slot <= SLOTS; slot++)
		part_slot_delete(w.t, slot);
	cr_assert_eq(open_partition(&w, partition++), SLOTS + 1);
	for (uint32_t slot = 1; slot <= SLOTS; slot++)
		cr_assert_eq(part_slot_reap(w.t, slot), OK);
	cr_assert_eq(open_partition(&w, partition++), SLOTS + 2);
	for (int i = 0; i < SLOTS; i++)
		(void)open_partition(&w, partition++);
	cr_assert_lt(part_slots_end(w.t), SLOTS + 16);
	down(&w);
}
