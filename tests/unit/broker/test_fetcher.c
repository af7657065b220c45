/* test_fetcher.c - what a follower does with a Fetch response that reports a divergence. */
#include "broker/fetcher/fetcher.h"
#include "tests/unit/partworld.h"

#define LEADER_EPOCH 9

static struct world w;
static struct fetcher f;
static int32_t last_committed_epoch = 7;

static uint64_t stopped_clock(struct clock *c)
{
	(void)c;
	return 1;
}

static void ignore_log(struct role_env *env, int level, const char *msg, const char *detail, const char *hint)
{
	(void)env, (void)level, (void)msg, (void)detail, (void)hint;
}

/* A follower with offsets 0-9 of epoch 5, 10-19 of epoch 6 and 20-29 of epoch 7. */
static void create_follower(void)
{
	struct part_assignment follow = { .role = { .kind = PART_FOLLOWER, .leader_epoch = LEADER_EPOCH } };
	struct testbatch batch = { .pid = -1, .records = 10, .ts = 1000, .body = 20 };
	struct part_batch appended;

	up(&w);
	for (int32_t epoch = 5; epoch <= 7; epoch++) {
		struct part_assignment with_silent_follower = { .role = { .kind = PART_LEADER, .leader_epoch = epoch },
								.min_isr = 2,
								.followers_n = 1,
								.followers = { 2 },
								.in_sync = 1 };

		if (epoch <= last_committed_epoch)
			cr_assert_eq(part_become_leader(w.t, w.slot, epoch), OK);
		else
			cr_assert_eq(part_assign_role(w.t, w.slot, &with_silent_follower, 0), OK);
		cr_assert_eq(append(&w, &batch, 1, &appended), OK);
	}
	cr_assert_eq(part_assign_role(w.t, w.slot, &follow, 0), OK);
}

/*
 * The follower's log after the leader has said that `epoch` ends at `end`, and that its log starts at `log_start`. The
 * election was unclean, so that it may truncate committed records too.
 */
static struct part_view diverge(int32_t epoch, int64_t end, int64_t log_start)
{
	static struct clock clock = { .mono_us = stopped_clock };
	static struct role_env env = { .clock = &clock, .log = ignore_log };
	struct fetch_response_partition_data data = {
		.diverging_epoch = { epoch, end }, .log_start_offset = log_start,
	};
	struct source source = { .fetcher = &f, .id = 2 };
	struct part_view v;

	create_follower();
	void *pages = mem_alloc(bell_bytes(16));

	bell_format(pages, bell_bytes(16), 16);
	env.bells = bell_attach(pages, bell_bytes(16), PROC_FETCHER, NULL);
	env.table = w.t;
	f.env = &env;
	cr_assert_eq(part_view(w.t, w.slot, &topic, 0, &v), OK);
	struct replica r = { .source = &source, .slot = w.slot, .topic_id = topic, .leader_epoch = LEADER_EPOCH,
			     .offset = v.end, .generation = v.generation, .unclean_election = true };

	replica_apply_response(&f, &r, &data);
	cr_assert_eq(part_slot_recover(w.t, w.slot, false, 1000), OK);
	cr_assert_eq(part_view(w.t, w.slot, &topic, 0, &v), OK);
	mem_free(env.bells);
	mem_free(pages);
	down(&w);
	return v;
}

Test(fetcher, truncates_where_the_epoch_ends_on_the_leader)
{
	struct part_view v = diverge(7, 20, 0);

	cr_assert_eq(v.log_start, 0);
	cr_assert_eq(v.end, 20);
}

Test(fetcher, truncates_where_the_epoch_ends_in_its_own_log)
{
	cr_assert_eq(diverge(5, 25, 0).end, 10);
}

/* A follower learns the high watermark late, so records above its own may have been acknowledged. */
Test(fetcher, keeps_common_records_above_its_high_watermark)
{
	last_committed_epoch = 5;
	struct part_view v = diverge(6, 20, 0);

	cr_assert_eq(v.high_watermark, 10);
	cr_assert_eq(v.end, 20);
}

/* The leader lost epochs 6 and 7 in a power loss, after retention had deleted their records. */
Test(fetcher, never_ends_below_the_log_start_of_the_leader)
{
	struct part_view v = diverge(5, 20, 20);

	cr_assert_eq(v.log_start, 20);
	cr_assert_eq(v.end, 20);
}
