/* test_follower_lag.c - what a leader knows of a follower: its lag, what it has synced, and its history. */
#include "part/history.h"
#include "part/role.h"
#include "part/compaction/purge.h"
#include "tests/unit/partworld.h"

#define FOLLOWER 2
#define HOUR_MS 3600000U

static struct part_follower_view follower_at(struct world *w, uint64_t now_ms)
{
	struct part_follower_view v[PART_FOLLOWERS_MAX];

	cr_assert_eq(part_get_followers(w->t, w->slot, now_ms, v), 1);
	return v[0];
}

Test(follower_lag, begins_with_the_first_record_after_an_idle_time)
{
	struct part_assignment leader = { .role = { PART_LEADER, 6, 1, PART_REPLICATED, false }, .min_isr = 1,
					  .followers_n = 1, .followers = { FOLLOWER }, .in_sync = 1 };
	struct part_progress progress = { .id = FOLLOWER, .leader_epoch = 6, .broker_epoch = 1 };
	struct world w = { 0 };
	unsigned flags;
	uint64_t wake;

	up(&w);
	cr_assert_eq(part_assign_role(w.t, w.slot, &leader, 1), OK);
	cr_assert_eq(part_record_progress(w.t, w.slot, &progress, 1, &flags, &wake), OK);
	cr_assert_eq(follower_at(&w, 1 + HOUR_MS).silent_ms, HOUR_MS);
	part_record_fetch(w.t, FOLLOWER, HOUR_MS);
	cr_assert_eq(follower_at(&w, 1 + HOUR_MS).silent_ms, 1);

	put(&w, -1, -1, 1, 1000, 10);
	cr_assert_eq(follower_at(&w, HOUR_MS + 10).lag_ms, 0);
	/* Its broker goes on fetching other partitions, but not this one. */
	part_record_fetch(w.t, FOLLOWER, HOUR_MS + 5010);
	cr_assert_eq(follower_at(&w, HOUR_MS + 5010).lag_ms, 5000);
	down(&w);
}

static void report_offset(struct world *w, int32_t follower, int64_t offset, bool durable)
{
	struct part_progress progress = { .id = follower, .leader_epoch = 6, .broker_epoch = 1, .offset = offset,
					  .durable = durable, .empty = offset == 0 };
	unsigned flags;
	uint64_t wake;

	cr_assert_eq(part_record_progress(w->t, w->slot, &progress, 1000, &flags, &wake), OK);
}

static void lead_two(struct world *w, uint32_t in_sync)
{
	struct part_assignment lead = { .role = { PART_LEADER, 6, 1, PART_QUORUM, false }, .min_isr = 2,
					.followers_n = 2, .followers = { 2, 3 }, .in_sync = in_sync };

	w->conf.durability = PART_QUORUM;
	cr_assert_eq(part_assign_role(w->t, w->slot, &lead, 1000), OK);
}

Test(min_isr, falls_only_when_every_member_has_synced_what_is_committed)
{
	struct world w = { 0 };

	up(&w);
	lead_two(&w, 3);
	for (int64_t end = 1; end <= 2; end++) {
		put(&w, -1, -1, 1, 1000, 20);
		sync_all(&w);
		report_offset(&w, 2, end, false);
		report_offset(&w, 3, end, false);
		report_offset(&w, 2, end, true);
		cr_assert_eq(view(&w).high_watermark, 1, "the second record waits for all");
		cr_assert_eq(part_await_durable_members(w.t, w.slot), E_AGAIN);
	}
	report_offset(&w, 3, 1, true);
	cr_assert_eq(part_await_durable_members(w.t, w.slot), OK);
	down(&w);
}

Test(min_isr, a_follower_that_is_joining_is_none_of_the_durable_copies)
{
	struct world w = { 0 };

	up(&w);
	lead_two(&w, 1);
	report_offset(&w, 3, 0, false);
	cr_assert_eq(part_begin_join(w.t, w.slot, 3), OK);
	put(&w, -1, -1, 1, 1000, 20);
	sync_all(&w);
	report_offset(&w, 2, 1, false);
	report_offset(&w, 3, 1, false);
	report_offset(&w, 3, 1, true);
	cr_assert_eq(view(&w).high_watermark, 0);
	report_offset(&w, 2, 1, true);
	cr_assert_eq(view(&w).high_watermark, 1);
	down(&w);
}

Test(handover, appends_wait_until_they_are_resumed_or_the_role_changes)
{
	struct part_assignment follow = { .role = { PART_FOLLOWER, 7, 2, PART_QUORUM, false } };
	struct testbatch batch = { .pid = -1, .records = 1, .ts = 1000, .body = 20 };
	struct part_batch appended;
	struct world w = { 0 };
	int64_t end;

	up(&w);
	lead_two(&w, 3);
	cr_assert_eq(part_pause_appends(w.t, w.slot, &end), OK);
	cr_assert_eq(append(&w, &batch, 1, &appended), E_AGAIN);
	part_resume_appends(w.t, w.slot);
	cr_assert_eq(append(&w, &batch, 1, &appended), OK);
	cr_assert_eq(part_pause_appends(w.t, w.slot, &end), OK);
	cr_assert_eq(end, 1);
	cr_assert_eq(part_assign_role(w.t, w.slot, &follow, 1000), OK);
	cr_assert_eq(append(&w, &batch, 1, &appended), E_FENCED);
	down(&w);
}

/* The leader was filled from a compacted log: its first batch has ten offsets and one record. */
Test(purge, a_follower_below_the_purge_offset_starts_again_once)
{
	struct part_assignment follow = { .role = { .kind = PART_FOLLOWER, .leader_epoch = 5 } };
	uint8_t bytes[200];
	struct part_batch batch = testbatch_make(&(struct testbatch){ .pid = -1, .records = 10, .body = 20 }, bytes);
	struct world w = { 0 };

	up(&w);
	be32_put(bytes + 57, 1);
	be32_put(bytes + 17, crc32c(0, bytes + 21, 40 + 20));
	cr_assert_eq(part_assign_role(w.t, w.slot, &follow, 0), OK);
	cr_assert_eq(part_append_replicated(w.t, w.slot, &topic, 0, 5, &w.conf, &batch, 1, 1000, &w.out), OK);
	for (int checkpoints = 0; checkpoints < 2; checkpoints++) {
		restart(&w);
		cr_assert_eq(part_purge_offset(w.t, w.slot), 10);
		cr_assert_eq(part_checkpoint(w.t, true), OK);
	}
	lead_two(&w, 0);
	report_offset(&w, 2, 4, false);
	cr_assert(part_follower_missed_purge(w.t, w.slot, 2, 4));
	report_offset(&w, 2, 0, false);
	report_offset(&w, 2, 4, false);
	cr_assert(!part_follower_missed_purge(w.t, w.slot, 2, 4));
	report_offset(&w, 3, 10, false);
	cr_assert(!part_follower_missed_purge(w.t, w.slot, 3, 10));
	cr_assert_eq(part_purge_limit(w.t, w.slot, 2000, 1000), 4);
	cr_assert_eq(part_purge_limit(w.t, w.slot, 2001, 1000), INT64_MAX);
	down(&w);
}

static struct part_history history_without_id(struct world *w, uint32_t batches_max)
{
	struct part_history history = { 0 };
	struct part_range cold;
	struct part_view v;

	cr_assert_eq(part_view(w->t, w->slot, &topic, 0, &v), OK);
	cr_assert_eq(part_read_digest(w->t, w->slot, &v, v.end, batches_max, &history.digest, &cold), OK);
	return history;
}

Test(history, differs_although_both_logs_end_in_the_same_retried_batch)
{
	struct part_history whole[3], last[3];

	for (int i = 0; i < 3; i++) {
		struct world w = { 0 };

		up(&w);
		put(&w, -1, -1, 1, i == 2 ? 2000 : 1000, 10);
		put(&w, -1, -1, 1, 3000, 10);
		whole[i] = history_without_id(&w, PART_DIGEST_BATCHES);
		last[i] = history_without_id(&w, 1);
		down(&w);
	}
	cr_assert_eq(part_digest_batches(whole[0].digest), 2);
	cr_assert_eq(part_compare_histories(whole[0], whole[1]), PART_SAME_HISTORY);
	cr_assert_eq(part_compare_histories(whole[0], whole[2]), PART_OTHER_HISTORY);
	cr_assert_eq(part_compare_histories(whole[0], last[1]), PART_SAME_HISTORY, "one log starts later");
}
