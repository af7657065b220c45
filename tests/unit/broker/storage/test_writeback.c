/* test_writeback.c - the pace at which journaled appends are synced in place. */
#include "broker/storage/writeback.h"

#include <criterion/criterion.h>

#include "base/minmax.h"

#define MB UINT64_C(1000000)
#define PARTITIONS 200

static struct writeback w;
static uint64_t unsynced[PARTITIONS];
static int next;

/* Every partition gets its part of the bytes, as with keys. Returns the bytes that the look writes. */
static uint64_t append_and_look(uint64_t bytes)
{
	uint64_t written = 0;

	writeback_note_append(&w, bytes);
	writeback_begin_look(&w, PARTITIONS, 0, 0);
	for (int step = 0, first = next; step < PARTITIONS; step++) {
		int i = (first + step) % PARTITIONS;

		unsynced[i] += bytes / PARTITIONS;
		if (!writeback_admit(&w, unsynced[i], false))
			continue;
		written += unsynced[i];
		unsynced[i] = 0;
		next = i + 1;
	}
	return written;
}

Test(writeback, partitions_that_become_due_together_make_no_wave_and_no_backlog)
{
	uint64_t dirty = 0;

	for (int look = 0; look < 600; look++) {
		uint64_t written = append_and_look(MB);

		dirty += MB - written;
		cr_assert_lt(written, 3 * MB / 2, "look %d", look);
		cr_assert_lt(dirty, look < 200 ? 20 * MB : 12 * MB, "look %d", look);
	}
}

Test(writeback, a_burst_is_spread)
{
	uint64_t written = 0, most = 0;

	for (int look = 0; look < 30; look++) {
		uint64_t bytes = append_and_look(look == 0 ? 60 * MB : 0);

		written += bytes;
		most = max(most, bytes);
	}
	cr_assert_eq(written, 60 * MB);
	cr_assert_lt(most, 10 * MB);
}

/* Returns the looks until all replicas of the closed file are synced, while the other file fills at this pace. */
static uint32_t release(uint32_t replicas, uint32_t permille_a_look)
{
	uint32_t looks = 0;

	w = (struct writeback){ 0 };
	for (uint32_t left = replicas; left > 0;) {
		writeback_begin_look(&w, left, replicas, ++looks * permille_a_look);
		while (left > 0 && writeback_admit(&w, 100, true))
			left--;
	}
	return looks;
}

Test(writeback, the_closed_file_is_free_before_the_other_is_full)
{
	for (uint32_t replicas = 1; replicas < 100000; replicas *= 3) {
		cr_assert_leq(release(replicas, 0), replicas < 300 ? 40 : 200);
		for (uint32_t permille = 1; permille < 200; permille++)
			cr_assert_lt(release(replicas, permille) * permille, 900, "%u at %u", replicas, permille);
	}
}
