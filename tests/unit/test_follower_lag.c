/* test_follower_lag.c - what a leader knows of a follower that reports nothing for an idle partition. */
#include "part/role.h"
#include "partworld.h"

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
