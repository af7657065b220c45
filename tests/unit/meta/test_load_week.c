/* test_load_week.c - which days make the lasting load, and how a day is stored. */
#include <criterion/criterion.h>

#include "base/rng.h"
#include "base/strings.h"
#include "controller/load_week.h"

#define HOUR_MS INT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)

struct bed {				/* partition i is on broker i mod 2 */
	struct load_week week;
	struct survey s;
	int64_t now_ms;
};

static void open_bed(struct bed *b, uint32_t partitions_n)
{
	*b = (struct bed){ .week.day_ms = DAY_MS, .now_ms = 1000 * DAY_MS + 12345 };
	survey_init_with_traffic(&b->s);
	b->s.brokers = mem_alloc(2 * sizeof *b->s.brokers);
	b->s.brokers[1].id = 1;
	b->s.brokers_n = 2;
	b->s.partitions = mem_alloc(partitions_n * sizeof *b->s.partitions);
	b->s.partitions_n = partitions_n;
	for (uint32_t i = 0; i < partitions_n; i++)
		b->s.partitions[i] = (struct survey_partition){ .topic = STR("t"), .index = i,
								.replicas = { { i % 2 }, 1 } };
}

static void close_bed(struct bed *b)
{
	load_week_release(&b->week);
	survey_release(&b->s);
}

static void pass_ms(struct bed *b, int64_t ms)
{
	b->now_ms += ms;
	load_week_add(&b->week, &b->s, b->now_ms, ms);
}

/* The second partition has 1,000 bytes a second throughout. */
static void pass_hours(struct bed *b, int hours, uint64_t first_rate)
{
	b->s.partitions[0].in_rate = b->s.partitions[0].bytes = first_rate;
	b->s.partitions[1].in_rate = 1000;
	for (int i = 0; i < hours; i++)
		pass_ms(b, HOUR_MS);
}

static void assert_mean(struct bed *b, uint32_t days, double rate)
{
	pass_ms(b, 1);			/* a day ends when the next one begins */
	cr_assert_eq(load_week_count_days(&b->week), days, "%u days", load_week_count_days(&b->week));
	load_week_use_means(&b->week, &b->s);
	cr_assert_float_eq(b->s.partitions[0].in_rate, rate, 2, "%d", (int)b->s.partitions[0].in_rate);
	cr_assert_float_eq(b->s.partitions[0].mean_bytes, rate, 2);
}

/* The first day counts only until there is a second. */
static uint32_t count_days_after_change(uint32_t days)
{
	if (days == 1)
		return 1;
	return days <= 7 ? days - 1 : 7;
}

Test(load_week, a_nightly_batch_has_one_mean_from_the_first_day_on)
{
	struct bed b;

	open_bed(&b, 2);
	for (uint32_t day = 1; day <= 20; day++) {
		pass_hours(&b, 2, 12000);
		cr_assert(day > 1 || load_week_count_days(&b.week) == 0);
		pass_hours(&b, 22, 0);
		assert_mean(&b, count_days_after_change(day), 1000);
	}
	close_bed(&b);
}

Test(load_week, a_weekly_batch_has_one_mean_after_eight_days_whenever_it_begins)
{
	for (int hours = 0; hours < 7 * 24; hours += 7) {
		struct bed b;

		open_bed(&b, 2);
		for (int hour = 0; hour < 28 * 24; hour++) {
			pass_hours(&b, 1, (hour + hours) % (7 * 24) < 48 ? 7000 : 0);
			if (hour >= 8 * 24)
				assert_mean(&b, 7, 2000);
		}
		close_bed(&b);
	}
}

Test(load_week, an_hour_that_is_missed_in_a_batch_makes_no_day_unusual)
{
	struct bed b;

	open_bed(&b, 2);
	for (int day = 1; day <= 10; day++) {
		pass_hours(&b, 5, 4000);
		if (day < 10)
			pass_hours(&b, 1, 4000);
		else
			b.now_ms += HOUR_MS;
		pass_hours(&b, 18, 0);
	}
	assert_mean(&b, 7, (6 * 1000 + 5 * 4000 / 23.0) / 7);
	close_bed(&b);
}

Test(load_week, a_lasting_change_is_known_after_one_day)
{
	struct bed b;

	open_bed(&b, 2);
	pass_hours(&b, 10 * 24, 1000);
	for (uint32_t day = 1; day <= 10; day++) {
		pass_hours(&b, 24, 3000);
		assert_mean(&b, count_days_after_change(day), 3000);
	}
	close_bed(&b);
}

Test(load_week, the_day_in_which_the_load_changed_leaves_the_mean)
{
	struct bed b;

	open_bed(&b, 2);
	pass_hours(&b, 10 * 24 + 1, 1000);
	pass_hours(&b, 23 + 24, 1500);
	assert_mean(&b, 1, 1500);
	cr_assert(load_week_is_renewed(&b.week));
	close_bed(&b);
}

Test(load_week, one_odd_day_is_a_seventh_of_the_week_from_the_next_day_on)
{
	struct bed b;

	open_bed(&b, 2);
	pass_hours(&b, 10 * 24, 1000);
	pass_hours(&b, 24, 8000);
	pass_hours(&b, 24, 1000);
	assert_mean(&b, 7, 2000);
	close_bed(&b);
}

Test(load_week, a_day_with_a_gap_does_not_count_and_old_days_expire)
{
	struct bed b;

	open_bed(&b, 2);
	pass_hours(&b, 8 * 24, 1000);
	b.now_ms += 3 * HOUR_MS;
	pass_hours(&b, 21, 9000);
	assert_mean(&b, 7, 1000);
	b.now_ms += 20 * DAY_MS;
	pass_hours(&b, 23, 1000);
	cr_assert_eq(load_week_count_days(&b.week), 0);
	pass_hours(&b, 1, 1000);
	assert_mean(&b, 1, 1000);
	close_bed(&b);
}

Test(load_week, a_clock_that_goes_back_loses_no_day)
{
	struct bed b;

	open_bed(&b, 2);
	pass_hours(&b, 60, 1000);
	b.now_ms -= 400 * DAY_MS;
	pass_hours(&b, 12, 1000);
	assert_mean(&b, 2, 1000);
	close_bed(&b);
}

static bool reload_today(struct bed *b, struct rng *damage)
{
	struct load_day today = { .number = b->week.today.number, .measured_ms = b->week.today.measured_ms };
	struct buf data;

	buf_init(&data, LOAD_DAY_BYTES_MAX);
	load_day_encode(&b->week.today, &data);
	if (damage)
		data.p[rng_below(damage, data.len)] = rng_below(damage, 256);
	if (damage && rng_below(damage, 4) == 0)
		data.len = rng_below(damage, data.len);
	bool is_valid = load_day_decode(bytes_of_buf(&data), &today);

	load_week_release(&b->week);
	b->week.today = today;
	buf_release(&data);
	return is_valid;
}

Test(load_week, a_stored_day_keeps_the_heaviest_partitions_and_the_mean_of_the_others)
{
	struct bed b;

	open_bed(&b, 100000);
	for (uint32_t i = 0; i < 100000; i++)
		b.s.partitions[i].in_rate = i % 10 == 0 ? 50000 + i : 100;
	pass_ms(&b, DAY_MS / 2);
	cr_assert(reload_today(&b, NULL));
	pass_ms(&b, DAY_MS / 2 + 1);
	load_week_use_means(&b.week, &b.s);
	for (uint32_t i = 0; i < 100000; i++)
		if (llabs((int64_t)b.s.partitions[i].in_rate - (i % 10 == 0 ? 50000 + i : 100)) > 1)
			cr_assert_fail("partition %u has %d", i, (int)b.s.partitions[i].in_rate);
	close_bed(&b);
}

Test(load_week, a_damaged_day_is_refused_or_has_usable_numbers)
{
	uint32_t refused = 0;
	struct rng rng;

	rng_init(&rng, 1);
	for (int i = 0; i < 3000; i++) {
		struct bed b;

		open_bed(&b, 8);
		pass_hours(&b, 1, rng_below(&rng, 1000000));
		refused += !reload_today(&b, &rng);
		pass_ms(&b, 2 * DAY_MS);
		load_week_use_means(&b.week, &b.s);
		for (uint32_t k = 0; k < 8; k++)
			cr_assert_leq(b.s.partitions[k].in_rate, UINT64_C(1) << 60);
		close_bed(&b);
	}
	cr_assert_gt(refused, 500);
}

Test(load_week, profiles_differ_by_a_shift_or_a_growth_and_not_by_noise)
{
	const double before[] = { 100, 100, 0, 100, 100, 0 };

	cr_assert_not(load_profiles_differ(before, (const double[]){ 120, 105, 0, 110, 95, 0 }, 2));
	cr_assert(load_profiles_differ(before, (const double[]){ 100, 110, 0, 100, 90, 0 }, 2));
	cr_assert(load_profiles_differ(before, (const double[]){ 130, 130, 0, 130, 130, 0 }, 2));
	cr_assert(load_profiles_differ(before, (const double[]){ 100, 100, 1, 100, 100, 1 }, 2));
}
