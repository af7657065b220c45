/* The size to which auto-scaling grows volumes. */
#include <criterion/criterion.h>

#include "base/rng.h"
#include "base/strings.h"
#include "control/autoscaling/forecast.h"
#include "control/autoscaling/plan.h"

#define GIB (UINT64_C(1) << 30)
#define MIB (UINT64_C(1) << 20)

Test(growth, steps)
{
	static const struct {
		int64_t size, min, max, room;
		double percent;
		uint64_t used, forecast;
		int64_t expected;
		enum growth_obstacle obstacle;
	} cases[] = {
		{ 100, 1, 500, 500, 50, 50 * GIB - 1, 900 * GIB, 100, GROWTH_UNHINDERED },
		{ 100, 1, 500, 500, 50, 50 * GIB, 0, 110, GROWTH_UNHINDERED },
		{ 1, 1, 500, 500, 80, GIB, 0, 11, GROWTH_UNHINDERED },
		{ 1000, 1, 5000, GROWTH_NO_LIMIT, 60, 600 * GIB, GIB, 1100, GROWTH_UNHINDERED },
		{ 100, 1, 500, 500, 50, 90 * GIB, 0, 181, GROWTH_UNHINDERED },
		{ 100, 1, 500, 500, 50, 50 * GIB, 125 * GIB, 351, GROWTH_UNHINDERED },
		{ 100, 1, 105, 500, 50, 50 * GIB, 0, 105, GROWTH_UNHINDERED },
		{ 100, 1, 500, 103, 50, 50 * GIB, 0, 103, GROWTH_UNHINDERED },
		{ 100, 1, 100, 500, 50, 50 * GIB, 0, 100, GROWTH_AT_MAXIMUM },
		{ 100, 1, 20, 500, 50, 50 * GIB, 0, 100, GROWTH_AT_MAXIMUM },
		{ 100, 1, 20, 500, 50, GIB, 0, 100, GROWTH_UNHINDERED },
		{ 100, 1, 500, 30, 50, 50 * GIB, 0, 100, GROWTH_NO_ROOM },
		{ 100, 104, 500, 500, 0, 99 * GIB, 0, 104, GROWTH_UNHINDERED },
		{ 100, 1, 500, 500, 0, 99 * GIB, 0, 100, GROWTH_UNHINDERED },
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		const struct volume_reading readings[] = {
			{ .broker = 1 },
			{ .broker = 2, .used_bytes = cases[i].used, .forecast_bytes = cases[i].forecast },
		};
		struct growth_plan plan = growth_plan(&(struct growth_input){
			.size_gib = cases[i].size,
			.min_gib = cases[i].min,
			.max_gib = cases[i].max,
			.room_gib = cases[i].room,
			.target_percent = cases[i].percent,
			.readings = readings,
			.readings_n = 2,
		});

		cr_assert_eq(plan.size_gib, cases[i].expected, "case %zu: %lld", i, (long long)plan.size_gib);
		cr_assert_eq(plan.obstacle, cases[i].obstacle, "case %zu", i);
	}
}

Test(growth, the_same_data_causes_one_step)
{
	struct rng rng;

	rng_init(&rng, 1);
	for (int i = 0; i < 100000; i++) {
		struct volume_reading reading = { .used_bytes = rng_below(&rng, 4000000) * MIB,
						  .forecast_bytes = rng_below(&rng, 500) * GIB };
		struct growth_input in = {
			.size_gib = 1 + rng_below(&rng, 4000),
			.min_gib = 1,
			.max_gib = 1 + rng_below(&rng, 16384),
			.room_gib = rng_below(&rng, 30000),
			.target_percent = 10 + rng_below(&rng, 701) / 10.0,
			.readings = &reading,
			.readings_n = 1,
		};
		int64_t next_gib = growth_plan(&in).size_gib;

		cr_assert(next_gib == in.size_gib ||
			  (next_gib > in.size_gib && next_gib <= in.max_gib && next_gib <= in.room_gib));
		in.size_gib = next_gib;
		cr_assert_eq(growth_plan(&in).size_gib, next_gib);
	}
}

/* ---- the forecast, for six hours, of one replica on broker 1 ---- */

struct bed {
	struct meta *meta;
	struct forecast forecast;
	int64_t bytes;
	uint64_t now_ms;
};

static void set_in_sync(struct bed *b, bool is_in_sync)
{
	meta_topic(b->meta, STR("t"))->parts[0].isr = (struct meta_ids){ { 2, 1 }, 1 + is_in_sync };
}

static void put(struct bed *b, const char *path, struct buf *value)
{
	struct meta_change change = { .path = str_of(path), .value = bytes_of_buf(value) };

	cr_assert_eq(meta_apply(b->meta, &change), OK);
	buf_reset(value);
}

static void open_bed(struct bed *b, const struct str *settings, uint32_t pairs)
{
	struct buf value;

	*b = (struct bed){ .meta = meta_open(), .forecast = { .broker = 1, .horizon_s = 6 * 3600 } };
	buf_init(&value, 4096);
	meta_put_topic(&value, &(struct uuid){ { 1 } }, 1);
	put(b, "/topics/t", &value);
	meta_put_conf(&value, settings, pairs);
	put(b, "/config/topics/t", &value);
	buf_release(&value);
	set_in_sync(b, true);
}

static void grow(struct bed *b, int seconds, int64_t bytes_per_s)
{
	for (int i = 0; i <= seconds; i++) {
		struct describe_log_dirs_response_describe_log_dirs_partition partition = {
			.partition_size = b->bytes,
		};
		struct describe_log_dirs_response_describe_log_dirs_topic topic = { .name = STR("t"),
										    .partitions = &partition,
										    .partitions_n = 1 };

		forecast_add(&b->forecast, b->meta, &(struct describe_log_dirs_response_describe_log_dirs_result){
			.topics = &topic, .topics_n = 1 }, b->now_ms);
		b->now_ms += i < seconds ? 1000 : 0;
		b->bytes += i < seconds ? bytes_per_s : 0;
	}
}

static double finish_in_gib(struct bed *b)
{
	forecast_release(&b->forecast);
	meta_free(b->meta);
	return (double)b->forecast.bytes / GIB;
}

static double forecast_gib(int seconds, int64_t bytes_per_s, const struct str *settings, uint32_t pairs)
{
	struct bed b;

	open_bed(&b, settings, pairs);
	grow(&b, seconds, bytes_per_s);
	return finish_in_gib(&b);
}

#define SETTINGS(...) \
	(const struct str[]){ __VA_ARGS__ }, sizeof((const struct str[]){ __VA_ARGS__ }) / sizeof(struct str) / 2

Test(forecast, a_lasting_rate_counts_in_full_and_a_burst_twelve_times)
{
	cr_assert_float_eq(forecast_gib(10000, MIB, NULL, 0), 6 * 3600 / 1024.0, 0.1);
	cr_assert_float_eq(forecast_gib(9, 60 * MIB, NULL, 0), 12 * 540 / 1024.0, 0.1);
}

Test(forecast, it_has_no_more_than_retention_keeps)
{
	const double minutes_15 = 900 / 1024.0, segment = 1, unbounded = 6 * 3600 / 1024.0;

	cr_assert_float_eq(forecast_gib(10000, MIB, SETTINGS(STR("retention.ms"), STR("600000"))),
			   minutes_15 + segment, 0.1);
	cr_assert_float_eq(forecast_gib(10240, MIB, SETTINGS(STR("retention.bytes"), STR("12884901888"))),
			   2 + segment, 0.1);
	cr_assert_float_eq(forecast_gib(10000, MIB, SETTINGS(STR("remote.storage.enable"), STR("true"),
							     STR("local.retention.ms"), STR("600000"))),
			   minutes_15 + segment, 0.1);
	cr_assert_float_eq(forecast_gib(10000, MIB, SETTINGS(STR("local.retention.ms"), STR("600000"))),
			   unbounded, 0.1);
	cr_assert_float_eq(forecast_gib(10000, MIB, SETTINGS(STR("cleanup.policy"), STR("compact"),
							     STR("retention.ms"), STR("600000"))), unbounded, 0.1);
}

Test(forecast, a_replica_that_is_being_copied_is_no_growth)
{
	struct bed b;

	open_bed(&b, NULL, 0);
	set_in_sync(&b, false);
	grow(&b, 600, 100 * MIB);
	set_in_sync(&b, true);
	grow(&b, 10, 0);
	cr_assert_eq(finish_in_gib(&b), 0);
}
