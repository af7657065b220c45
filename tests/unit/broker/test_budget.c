/* test_budget.c - the budget for background work, against a volume on which waits grow as its room shrinks. */
#include <criterion/criterion.h>

#include "broker/storage/budget_rate.h"
#include "io/budget.h"

#define MB 1000000
#define PERIODS_PER_S (1000000 / BUDGET_PERIOD_US)

static struct budget_rate rate = { .request_bytes = 32 << 10 };

static uint64_t wait_us(uint64_t bytes_per_s)
{
	if (bytes_per_s >= 99 * MB)	/* producers have only so many requests in flight */
		return bytes_per_s / 50;
	return UINT64_C(20000) * 100 * MB / (100 * MB - bytes_per_s);
}

/* Returns the mean rate of the background work, which takes all that it may of what it wants. */
static uint64_t run(int seconds, uint64_t producers, uint64_t wanted)
{
	uint64_t bytes = 0;

	for (int i = 0; i < seconds * PERIODS_PER_S; i++) {
		uint64_t used = rate.bytes_per_s == 0 ? wanted : min(rate.bytes_per_s, wanted);
		struct budget_period period = { BUDGET_PERIOD_US, used / PERIODS_PER_S, producers / PERIODS_PER_S,
						{ producers > 0 ? wait_us(producers + used) : 0 }, false };

		budget_rate_end_period(&rate, &period);
		bytes += period.background_bytes;
	}
	return bytes / seconds;
}

static void assert_fair_share(uint64_t producers)
{
	run(30, producers, 100 * MB);
	uint64_t used = run(30, producers, 100 * MB);

	cr_assert_leq(wait_us(producers + used), 5 * wait_us(producers) / 2, "%lu", used);
	cr_assert_geq(used, (100 * MB - producers) / 3, "%lu", used);
}

Test(budget, work_gets_what_is_left_and_does_not_creep_up)
{
	run(10, 50 * MB, 0);
	run(3600, 50 * MB, 100 * MB);
	assert_fair_share(50 * MB);
}

Test(budget, a_broker_that_copies_from_its_start_finds_the_undisturbed_wait)
{
	run(10, 0, 100 * MB);
	assert_fair_share(50 * MB);
}

Test(budget, it_follows_the_producers_up_and_down)
{
	assert_fair_share(20 * MB);
	assert_fair_share(70 * MB);
	run(20, 100 * MB, 100 * MB);
	assert_fair_share(20 * MB);
}

Test(budget, work_goes_on_beside_producers_that_fill_the_volume)
{
	run(10, 10 * MB, 0);
	cr_assert_geq(run(10, 100 * MB, 100 * MB), 10 * MB);
}

Test(budget, there_is_no_limit_without_producers_and_no_burst_with_them)
{
	run(60, 40 * MB, 0);
	cr_assert(rate.bytes_per_s > 0 && rate.bytes_per_s <= 10 * MB);
	run(2, 0, 0);
	cr_assert_eq(rate.bytes_per_s, 0);
	cr_assert_eq(budget_rate_piece_bytes(&rate), 0);
}

Test(budget, those_who_pay_take_turns_and_save_nothing_up)
{
	struct budget b = { .bytes_per_s = MB, .piece_bytes = 50000 };
	uint64_t now_us = 100000000, first_us = budget_pay(&b, 100000, now_us);

	cr_assert_geq(first_us, 100000 - BUDGET_PIECE_US);
	cr_assert_eq(budget_pay(&b, 100000, now_us), first_us + 100000);
	cr_assert_eq(budget_pay(&b, 100 * MB, now_us), BUDGET_DEBT_US_MAX);
	cr_assert_eq(budget_piece(&b, MB), 50000);
	cr_assert_eq(budget_pay(&(struct budget){ 0 }, 100 * MB, now_us), 0);
}

Test(budget, uploads_get_the_producers_rate_and_the_budget)
{
	struct budget b = { .bytes_per_s = MB, .producer_bytes_per_s = 9 * MB };
	uint64_t last_us = 0;

	for (int i = 0; i < 100; i++)
		last_us = max(last_us, budget_pay_to_keep_up(&b, 100000, 100000000));
	cr_assert(last_us > 900000 && last_us <= 1000000, "%lu", last_us);
}

Test(budget, quick_commits_do_not_hide_syncs_that_take_a_second)
{
	run(10, 8 * MB, 0);
	run(10, 8 * MB, 100 * MB);
	for (int i = 0; i < 3 * PERIODS_PER_S; i++) {
		struct budget_period period = { .us = BUDGET_PERIOD_US, .producer_bytes = 2 * MB, .is_owed = true };

		period.mean_wait_us[BUDGET_COMMIT] = 20000;
		period.mean_wait_us[BUDGET_DISK_SYNC] = i % PERIODS_PER_S == 0 ? 1000000 : 0;
		budget_rate_end_period(&rate, &period);
	}
	cr_assert_leq(rate.bytes_per_s, MB);
}

/* A volume of 500 MB a second, whose waits follow a pattern whatever the work does. Returns the work's megabytes. */
static uint64_t run_on_free_volume(int seconds, uint64_t wanted, const uint64_t *pattern_ms, int periods)
{
	uint64_t bytes = 0;

	for (int i = 0; i < seconds * PERIODS_PER_S; i++) {
		uint64_t used = rate.bytes_per_s == 0 ? wanted : min(rate.bytes_per_s, wanted);
		struct budget_period period = { BUDGET_PERIOD_US, used / PERIODS_PER_S, 3 * MB / PERIODS_PER_S,
						{ 1000 * pattern_ms[i % periods] }, used < wanted };

		budget_rate_end_period(&rate, &period);
		bytes += period.background_bytes;
	}
	return bytes / MB;
}

Test(budget, work_does_not_yield_to_waits_that_end_within_a_second)
{
	static const uint64_t patterns_ms[][4] = {
		{ 50, 3, 3, 3 },
		{ 150, 80, 3, 3 },
		{ 50, 3, 50, 3 },
		{ 100, 0, 0, 0 },
		{ 400, 0, 0, 0 },
		{ 30, 30, 30, 30 },
	};

	for (size_t i = 0; i < sizeof patterns_ms / sizeof *patterns_ms; i++) {
		rate = (struct budget_rate){ .request_bytes = 32 << 10 };
		run_on_free_volume(10, 0, patterns_ms[i], 4);
		run_on_free_volume(8, 500 * MB, patterns_ms[i], 4);
		cr_expect_eq(run_on_free_volume(600, 500 * MB, patterns_ms[i], 4), 600 * 500, "pattern %zu", i);
	}
}

Test(budget, queues_that_work_has_not_caused_do_not_wear_its_rate_down)
{
	static const uint64_t patterns_ms[][16] = {
		{ 90, 90, 90, 90, 90, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3 },
		{ 30, 30, 30, 30, 3, 3, 3, 3, 30, 30, 30, 30, 3, 3, 3, 3 },
		{ 30, 30, 30, 30, 30, 30, 30, 8, 8, 8, 8, 8, 8, 8, 8, 8 },
	};

	for (size_t i = 0; i < sizeof patterns_ms / sizeof *patterns_ms; i++) {
		rate = (struct budget_rate){ .request_bytes = 32 << 10 };
		run_on_free_volume(12, 0, patterns_ms[i], 16);
		cr_expect_geq(run_on_free_volume(600, 500 * MB, patterns_ms[i], 16) / 600, 250, "pattern %zu", i);
	}
}

Test(budget, a_queue_with_another_cause_leaves_no_ceiling_beside_bursts)
{
	static const uint64_t bursts_ms[] = { 30, 30, 3, 3 }, quick_ms = 3, queue_ms = 200;

	run_on_free_volume(5, 0, &quick_ms, 1);
	run_on_free_volume(2, 500 * MB, bursts_ms, 4);
	run_on_free_volume(1, 500 * MB, &queue_ms, 1);
	cr_assert_neq(rate.ceiling_bytes_per_s, 0);
	run_on_free_volume(8, 500 * MB, bursts_ms, 4);
	cr_assert_geq(rate.bytes_per_s, 500 * MB);
}

Test(budget, the_waits_of_an_overload_are_forgotten_beside_bursts)
{
	static const uint64_t bursts_ms[] = { 100, 3, 3, 3 }, overload_ms = 300;

	run_on_free_volume(10, 0, &overload_ms, 1);
	run_on_free_volume(10, 500 * MB, &overload_ms, 1);
	run_on_free_volume(5, 500 * MB, bursts_ms, 4);
	run_on_free_volume(2, 500 * MB, &overload_ms, 1);
	cr_assert_leq(rate.bytes_per_s, 250 * MB);
}

Test(budget, work_starts_from_what_was_lately_harmless_only_beside_a_trickle)
{
	static const uint64_t quick_ms = 3;

	run_on_free_volume(10, 500 * MB, &quick_ms, 1);
	run_on_free_volume(5, 0, &quick_ms, 1);
	run(30, 50 * MB, 0);
	cr_assert_leq(rate.bytes_per_s, 13 * MB);
	run(30, 10000, 0);
	cr_assert_geq(rate.bytes_per_s, 150 * MB);
	run(3600, 10000, 0);
	cr_assert_leq(rate.bytes_per_s, 2 * MB);
}

Test(budget, a_stated_rate_is_an_upper_bound_that_still_lets_work_end)
{
	rate.stated_bytes_per_s = 20 * MB;
	run(5, 0, 100 * MB);
	cr_assert_eq(run(5, 0, 100 * MB), 15 * MB);
	run(20, 5 * MB, 100 * MB);
	cr_assert_eq(run(5, 5 * MB, 100 * MB) / MB, 10);
	run(20, 40 * MB, 100 * MB);
	cr_assert_geq(run(5, 40 * MB, 100 * MB), 4 * MB);
}
