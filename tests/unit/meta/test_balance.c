/* test_balance.c - the planner by load over random clusters, and which skew the meter lets it see. */
#include <criterion/criterion.h>
#include <time.h>

#include "base/rng.h"
#include "controller/load_meter.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

/* Broker i is in zone i mod 3. */
static void open_cluster(struct survey *s, uint32_t brokers_n, uint32_t partitions_n)
{
	static const char *const zones[] = { "a", "b", "c" };

	survey_init_with_traffic(s);
	s->brokers = mem_alloc(brokers_n * sizeof *s->brokers);
	s->partitions = mem_alloc(partitions_n * sizeof *s->partitions);
	s->brokers_n = brokers_n;
	s->partitions_n = partitions_n;
	for (uint32_t i = 0; i < brokers_n; i++)
		s->brokers[i] = (struct survey_broker){ .id = i, .rack = str_of(zones[i % 3]), .alive = true,
							.total_bytes = -1, .free_bytes = -1, .measured_ms = 1 };
	for (uint32_t i = 0; i < partitions_n; i++)
		s->partitions[i] = (struct survey_partition){ .topic = STR("t"), .index = i };
}

static void place(struct survey *s, uint32_t index, struct meta_ids replicas)
{
	struct survey_partition *p = &s->partitions[index];

	for (int32_t i = 0; i < p->replicas.n; i++)
		s->brokers[p->replicas.v[i]].replicas--;
	p->replicas = p->isr = replicas;
	p->leader = replicas.v[0];
	for (int32_t i = 0; i < replicas.n; i++)
		s->brokers[replicas.v[i]].replicas++;
}

#define PLACE(s, index, ...) \
	place(s, index, (struct meta_ids){ { __VA_ARGS__ }, sizeof((int32_t[]){ __VA_ARGS__ }) / sizeof(int32_t) })

/* Low ids get most, and zone a leads all. */
static void place_skewed(struct survey *s, struct rng *rng, int32_t factor)
{
	for (uint32_t i = 0; i < s->partitions_n; i++) {
		struct meta_ids ids = { .n = 0 };

		for (; ids.n < factor; ids.n++)
			ids.v[ids.n] = rng_below(rng, 1 + rng_below(rng, s->brokers_n / 3)) * 3 + ids.n;
		place(s, i, ids);
		s->partitions[i].in_rate = MIB / 10 + rng_below(rng, MIB);
		s->partitions[i].out_rate = s->partitions[i].in_rate * rng_below(rng, 3);
		s->partitions[i].bytes = s->partitions[i].in_rate * (500 + rng_below(rng, 1000));
	}
}

struct outcome {
	uint32_t leaderships, copies;
	char reason[BALANCE_REASON_MAX];	/* of the first move */
	clock_t planning, longest_step;
};

static unsigned zones_of(const struct meta_ids *ids)
{
	unsigned zones = 0;

	for (int32_t i = 0; i < ids->n; i++)
		zones |= 1u << ids->v[i] % 3;
	return zones;
}

static struct outcome plan_and_move_within(struct survey *s, enum balance_scope scope)
{
	clock_t began = clock();
	struct balance *b = balance_new(s, scope, 0);
	struct outcome outcome = { .planning = clock() - began };
	uint32_t n;

	outcome.longest_step = outcome.planning;
	for (bool goes_on = true; goes_on;) {
		goes_on = balance_step(b);
		clock_t step = clock() - began - outcome.planning;

		outcome.planning += step;
		outcome.longest_step = step > outcome.longest_step ? step : outcome.longest_step;
	}
	const struct balance_move *moves = balance_moves(b, &n);

	for (uint32_t i = 0; i < n; i++) {
		if (__builtin_popcount(zones_of(&moves[i].target)) != moves[i].partition->replicas.n)
			cr_assert_fail("a partition has left a zone");
		*(moves[i].copies ? &outcome.copies : &outcome.leaderships) += 1;
		place(s, moves[i].partition->index, moves[i].target);
	}
	if (n > 0)
		balance_explain(&moves[0].reason, outcome.reason);
	balance_free(b);
	return outcome;
}

static struct outcome plan_and_move(struct survey *s)
{
	return plan_and_move_within(s, BALANCE_ALL_COPIES);
}

/* The busiest broker's load in percent of the mean. */
static double busiest(const struct survey *s, enum balance_measure measure)
{
	double loads[60] = { 0 }, total = 0, highest = 0;

	for (const struct survey_partition *p = s->partitions; p < s->partitions + s->partitions_n; p++)
		for (int32_t i = 0; i < (measure == BALANCE_CLIENTS ? 1 : p->replicas.n); i++)
			loads[p->replicas.v[i]] += measure == BALANCE_BYTES ? p->bytes :
				p->in_rate + (measure == BALANCE_CLIENTS ? p->out_rate : 0);
	for (uint32_t i = 0; i < s->brokers_n; i++) {
		total += loads[i];
		highest = loads[i] > highest ? loads[i] : highest;
	}
	return 100 * highest * s->brokers_n / total;
}

static void assert_rests(struct survey *s)
{
	struct outcome again = plan_and_move(s);

	cr_assert_eq(again.leaderships + again.copies, 0, "%s", again.reason);
}

static void add_noise(struct survey *s, struct rng *rng)
{
	for (uint32_t i = 0; i < s->partitions_n; i++)
		s->partitions[i].in_rate = s->partitions[i].in_rate * (980 + rng_below(rng, 41)) / 1000;
}

Test(balance, a_skewed_cluster_gets_within_15_percent_and_rests)
{
	double worst = 0;

	for (uint64_t seed = 1; seed <= 400; seed++) {
		struct survey s;
		struct rng rng;

		rng_init(&rng, seed);
		uint32_t brokers = 3 * (1 + seed % 4);

		open_cluster(&s, brokers, brokers * (5 + rng_below(&rng, 20)));
		place_skewed(&s, &rng, 1 + rng_below(&rng, 3));
		plan_and_move(&s);
		for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++)
			worst = busiest(&s, m) > worst ? busiest(&s, m) : worst;
		cr_assert_leq(worst, 115, "seed %d: %f", (int)seed, worst);
		assert_rests(&s);
		survey_release(&s);
	}
	cr_log_info("the busiest broker of all seeds has %.1f %% of the mean", worst);
}

Test(balance, few_large_partitions_do_not_follow_the_noise)
{
	uint32_t restless = 0;

	for (uint64_t seed = 1; seed <= 300; seed++) {
		struct survey s;
		struct rng rng;

		rng_init(&rng, seed);
		uint32_t brokers = 3 * (1 + seed % 4);

		open_cluster(&s, brokers, 1 + rng_below(&rng, 2 * brokers));
		place_skewed(&s, &rng, 3);
		for (uint32_t i = 0; i < s.partitions_n; i++) {
			s.partitions[i].in_rate = MIB;
			s.partitions[i].out_rate = s.partitions[i].bytes = 0;
		}
		plan_and_move(&s);
		assert_rests(&s);
		add_noise(&s, &rng);
		struct outcome again = plan_and_move(&s);

		restless += again.leaderships + again.copies > 0;
		survey_release(&s);
	}
	cr_assert_eq(restless, 0, "%u", restless);
}

Test(balance, leaderships_move_where_they_are_enough)
{
	struct survey s;

	open_cluster(&s, 6, 12);
	for (uint32_t i = 0; i < 12; i++) {
		PLACE(&s, i, i % 2 * 3, i % 2 * 3 + 1, i % 2 * 3 + 2);
		s.partitions[i].in_rate = MIB;
	}
	struct outcome outcome = plan_and_move(&s);

	cr_assert(outcome.leaderships == 8 && outcome.copies == 0 && busiest(&s, BALANCE_CLIENTS) == 100);
	cr_assert_str_eq(outcome.reason, "broker 0 has 6144 KiB/s of client traffic, and its share is 2048 KiB/s");
	survey_release(&s);
}

Test(balance, a_leadership_goes_through_a_broker_that_has_its_share)
{
	struct survey s;

	open_cluster(&s, 3, 6);
	for (uint32_t i = 0; i < 6; i++) {
		PLACE(&s, i, i < 3 ? 0 : i < 5 ? 1 :
						 2,
		      i < 3 ? 1 : i < 5 ? 2 :
					  0);
		s.partitions[i].out_rate = MIB;
	}
	struct outcome outcome = plan_and_move(&s);

	cr_assert(outcome.leaderships == 2 && outcome.copies == 0 && busiest(&s, BALANCE_CLIENTS) == 100);
	survey_release(&s);
}

Test(balance, a_partition_that_is_too_hot_stays_and_its_neighbours_leave)
{
	struct survey s;

	open_cluster(&s, 3, 9);
	for (uint32_t i = 0; i < 9; i++) {
		PLACE(&s, i, i % 3);
		s.partitions[i].in_rate = i == 0 ? 20 * MIB : MIB;
	}
	cr_assert_eq(plan_and_move(&s).copies, 2);
	cr_assert(s.partitions[0].leader == 0 && s.brokers[0].replicas == 1);
	assert_rests(&s);
	survey_release(&s);
}

/* Only the third partition can move. That evens out the traffic, and skews the logs by its size. */
static uint32_t count_copies_for_traffic(uint64_t bytes)
{
	const uint64_t rates[] = { 10 * MIB, 6 * MIB, 4 * MIB }, sizes[] = { 10 * GIB - bytes, 10 * GIB, bytes };
	struct survey s;

	open_cluster(&s, 2, 3);
	for (uint32_t i = 0; i < 3; i++) {
		PLACE(&s, i, i % 2);
		s.partitions[i].in_rate = rates[i];
		s.partitions[i].bytes = sizes[i];
		s.partitions[i].isr.n = i == 2;
	}
	uint32_t copies = plan_and_move(&s).copies;

	survey_release(&s);
	return copies;
}

Test(balance, one_skew_is_not_traded_for_another_that_is_nearly_as_bad)
{
	cr_assert_eq(count_copies_for_traffic(3 * GIB), 1);
	cr_assert_eq(count_copies_for_traffic(52 * GIB / 10), 0);
}

static void set_volumes(struct survey *s, int64_t total, int64_t foreign_on_first)
{
	for (uint32_t i = 0; i < s->brokers_n; i++) {
		s->brokers[i].total_bytes = total;
		s->brokers[i].free_bytes = total - s->brokers[i].replicas * GIB - (i == 0 ? foreign_on_first : 0);
	}
}

/* Three quarters of the partitions, with 1 KiB/s each, are on the first of two brokers. */
static uint32_t count_copies(enum balance_scope scope, uint64_t days_of_logs, bool is_excluded)
{
	struct survey s;

	open_cluster(&s, 2, 400);
	for (uint32_t i = 0; i < 400; i++) {
		PLACE(&s, i, i < 300 ? 0 : 1);
		s.partitions[i].in_rate = 1024;
		s.partitions[i].mean_bytes = s.partitions[i].bytes = days_of_logs * 86400 * 1024;
		s.partitions[i].is_excluded = is_excluded;
	}
	set_volumes(&s, 1000000 * GIB, 0);	/* on which such logs do not count */
	uint32_t copies = plan_and_move_within(&s, scope).copies;

	survey_release(&s);
	return copies;
}

Test(balance, a_copy_needs_a_lasting_load_a_gain_above_its_bytes_and_a_topic_that_is_not_excluded)
{
	cr_assert_geq(count_copies(BALANCE_PAYING_COPIES, 29, false), 90);
	cr_assert_eq(count_copies(BALANCE_PAYING_COPIES, 31, false), 0);
	cr_assert_geq(count_copies(BALANCE_ALL_COPIES, 31, false), 90);
	cr_assert_eq(count_copies(BALANCE_NO_COPIES, 1, false), 0);
	cr_assert_eq(count_copies(BALANCE_PAYING_COPIES, 1, true), 0);
}

Test(balance, a_filling_disk_sheds_within_its_zone_and_only_to_where_there_is_room)
{
	struct survey s;

	open_cluster(&s, 6, 100);
	for (uint32_t i = 0; i < 100; i++) {
		PLACE(&s, i, i % 2 * 3, i % 2 * 3 + 1, i % 2 * 3 + 2);
		s.partitions[i].bytes = GIB;
	}
	set_volumes(&s, 64 * GIB, 8 * GIB);
	assert_rests(&s);
	set_volumes(&s, 100 * GIB, 35 * GIB);
	struct outcome outcome = plan_and_move_within(&s, BALANCE_NO_COPIES);

	cr_assert_str_eq(outcome.reason, "the disk of broker 0 is 85 % full");
	cr_assert(s.brokers[0].replicas == 35 && s.brokers[3].replicas == 65);
	set_volumes(&s, 100 * GIB, 35 * GIB);
	plan_and_move(&s);
	cr_assert_leq(s.brokers[0].replicas, 40, "evening out fills the disk again");
	set_volumes(&s, 100 * GIB, 35 * GIB);
	assert_rests(&s);
	survey_release(&s);
}

Test(balance, a_broker_that_is_down_keeps_its_partitions_and_gets_none)
{
	struct survey s;

	open_cluster(&s, 3, 12);
	for (uint32_t i = 0; i < 12; i++) {
		PLACE(&s, i, i == 0 ? 2 : 0);
		s.partitions[i].in_rate = MIB;
	}
	s.brokers[2].alive = false;
	cr_assert_eq(plan_and_move(&s).copies, 5);
	cr_assert(s.partitions[0].leader == 2 && s.brokers[2].replicas == 1);
	survey_release(&s);
}

Test(balance, sixty_brokers_with_100000_partitions_even_out_in_one_plan)
{
	struct survey s;
	struct rng rng;

	rng_init(&rng, 1);
	open_cluster(&s, 60, 100000);
	place_skewed(&s, &rng, 3);
	struct outcome outcome = plan_and_move(&s);

	cr_log_info("%u leaderships and %u copies in %.3f s; the longest step took %.3f s", outcome.leaderships,
		    outcome.copies, (double)outcome.planning / CLOCKS_PER_SEC,
		    (double)outcome.longest_step / CLOCKS_PER_SEC);
	for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++)
		cr_assert_leq(busiest(&s, m), 112, "%s %f", balance_measure_name(m), busiest(&s, m));
	survey_release(&s);
}

/* ---- the meter ---- */

struct feed {
	struct load_meter meter;
	uint64_t counters[3];
	int64_t now_ms;
};

/* Ten seconds pass, in which each partition of the first broker, and of the two others, is sent so many MiB. */
static void add_window(struct feed *f, uint64_t first, uint64_t others)
{
	struct survey s;

	open_cluster(&s, 3, 30);
	f->now_ms += 10000;
	for (uint32_t i = 0; i < 3; i++) {
		f->counters[i] += (i == 0 ? first : others) * MIB;
		s.brokers[i].measured_ms = f->now_ms;
	}
	for (uint32_t i = 0; i < 30; i++) {
		PLACE(&s, i, i % 3);
		s.partitions[i].bytes_in = f->counters[i % 3];
	}
	load_meter_add(&f->meter, &s);
	load_meter_end_window(&f->meter);
}

Test(load_meter, only_a_skew_in_every_window_has_lasted_and_a_burst_is_not_planned_for)
{
	struct feed f = { .now_ms = 1 };

	add_window(&f, 0, 0);
	add_window(&f, 100, 10);
	add_window(&f, 100, 10);
	cr_assert(load_meter_skewed(&f.meter, 1) != 0 && load_meter_skewed(&f.meter, LOAD_WINDOWS) == 0);
	add_window(&f, 10, 10);
	add_window(&f, 20, 10);
	add_window(&f, 20, 10);
	cr_assert_eq(load_meter_skewed(&f.meter, LOAD_WINDOWS), 0);
	add_window(&f, 500, 10);
	cr_assert_eq(load_meter_skewed(&f.meter, LOAD_WINDOWS), 1u << BALANCE_CLIENTS | 1u << BALANCE_WRITES);
	load_meter_use_medians(&f.meter);
	cr_assert_eq(f.meter.survey.partitions[0].in_rate, 2 * MIB);
	load_meter_release(&f.meter);
}

Test(load_meter, counters_that_begin_again_are_no_traffic)
{
	struct feed f = { .now_ms = 1 };

	add_window(&f, 1000, 1000);
	add_window(&f, 10, 10);
	f.counters[0] = 0;
	add_window(&f, 1, 10);
	cr_assert(f.meter.survey.partitions[0].in_rate == MIB && load_meter_skewed(&f.meter, 1) == 0);
	load_meter_release(&f.meter);
}
