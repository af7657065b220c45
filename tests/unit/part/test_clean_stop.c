/* test_clean_stop.c - what the start after a clean stop may take for durable. */
#include <criterion/criterion.h>

#include "tests/unit/partworld.h"

static void sync_and_stop_cleanly(struct world *w)
{
	struct part_sync job;
	uint64_t wake;

	cr_assert_eq(part_sync_begin(w->t, w->slot, &job), OK);
	cr_assert_eq(part_synced(w->t, w->slot, job.gen, job.end, &w->conf, &wake), OK);
	part_sync_end(w->t, &job);
	cr_assert_eq(part_checkpoint(w->t, true), OK);
}

/* Otherwise the start after the next power loss would tell the controller that nothing was lost. */
Test(clean_stop, the_clean_mark_is_removed_when_the_other_file_finds_no_room)
{
	struct world w = { 0 };
	bool clean;

	up(&w);
	put(&w, 5, 0, 1, 100, 200);
	sync_and_stop_cleanly(&w);
	w.disk->fail_in = 1;
	w.disk->fail_err = E_NOSPC;
	cr_assert_eq(part_checkpoint_load(w.t, &clean), OK);
	cr_assert(clean);
	cr_assert_eq(w.disk->fail_in, 0);
	cr_assert_eq(part_checkpoint_load(w.t, &clean), OK);
	cr_assert_not(clean);
	down(&w);
}

Test(clean_stop, the_first_sync_of_a_segment_that_was_empty_at_a_clean_stop_includes_its_directory)
{
	struct world w = { 0 };
	struct part_retention keep = { .retention_ms = 10, .retention_bytes = -1, .del = true };
	struct part_sync job;
	uint64_t bytes, wake;

	up(&w);
	put(&w, 5, 0, 1, 100, 200);
	cr_assert_eq(part_retain(w.t, w.slot, &w.conf, &keep, 100000, on_garbage, &(struct garbage){ w.disk, 0 },
				 &bytes, &wake), OK);
	sync_and_stop_cleanly(&w);
	restart(&w);
	cr_assert_eq(view(&w).segment_base, 1);
	cr_assert_eq(part_become_leader(w.t, w.slot, 6), OK);
	put(&w, 5, 1, 1, 101, 200);
	cr_assert_eq(part_sync_begin(w.t, w.slot, &job), OK);
	cr_assert(job.dir);
	part_sync_end(w.t, &job);
	down(&w);
}
