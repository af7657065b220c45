/* test_clean_stop.c - what the start after a clean stop may take for durable. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "part/recovery/checkpoint.h"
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

enum { MANY_REPLICAS = 90 };

static void append_to_many_replicas(struct world *w)
{
	w->lim = (struct part_limits){ .parts = MANY_REPLICAS, .producers = 64 };
	up(w);
	put(w, -1, -1, 1, 100, 10);
	for (int32_t p = 1; p < MANY_REPLICAS; p++) {
		struct part_key key = { .topic_id = topic, .partition = p, .topic = "t" };

		cr_assert_eq(part_slot_open(w->t, &key, &w->slot), OK);
		cr_assert_eq(part_slot_recover(w->t, w->slot, false, 1000), OK);
		cr_assert_eq(part_become_leader(w->t, w->slot, 5), OK);
		put(w, -1, -1, 1, 100, 10);
	}
}

static int count_epoch_files(struct world *w)
{
	char path[64];
	int n = 0;

	for (int p = 0; p < MANY_REPLICAS; p++) {
		(void)snprintf(path, sizeof path, "/d/t-%d/leader-epoch-checkpoint", p);
		n += md_find(w->disk, path) != NULL;
	}
	return n;
}

Test(clean_stop, it_writes_all_leader_epochs_at_once)
{
	struct world w = { 0 };

	append_to_many_replicas(&w);
	cr_assert_eq(part_checkpoint(w.t, true), OK);
	cr_assert_eq(count_epoch_files(&w), MANY_REPLICAS);
	down(&w);
}

Test(clean_stop, other_checkpoints_share_the_leader_epochs_of_many_replicas)
{
	struct world w = { 0 };

	append_to_many_replicas(&w);
	cr_assert_eq(part_checkpoint(w.t, false), OK);
	cr_assert(part_checkpoint_is_behind(w.t));
	cr_assert_lt(count_epoch_files(&w), MANY_REPLICAS);
	cr_assert_eq(part_checkpoint(w.t, false), OK);
	cr_assert_not(part_checkpoint_is_behind(w.t));
	cr_assert_eq(count_epoch_files(&w), MANY_REPLICAS);
	down(&w);
}
