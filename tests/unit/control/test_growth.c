/* The size to which auto-scaling grows volumes. */
#include <criterion/criterion.h>

#include "base/rng.h"
#include "control/autoscaling/plan.h"

#define GIB (UINT64_C(1) << 30)
#define MIB (UINT64_C(1) << 20)

Test(growth, steps)
{
	static const struct {
		int64_t size, min, max, room;
		double percent;
		uint64_t used, rate;
		int64_t expected;
		enum growth_obstacle obstacle;
	} cases[] = {
		{ 100, 1, 500, 500, 50, 50 * GIB - 1, 900 * MIB, 100, GROWTH_UNHINDERED },
		{ 100, 1, 500, 500, 50, 50 * GIB, 0, 110, GROWTH_UNHINDERED },
		{ 1, 1, 500, 500, 80, GIB, 0, 11, GROWTH_UNHINDERED },
		{ 1000, 1, 5000, GROWTH_NO_LIMIT, 60, 600 * GIB, MIB, 1100, GROWTH_UNHINDERED },
		{ 100, 1, 500, 500, 50, 90 * GIB, 0, 181, GROWTH_UNHINDERED },
		{ 100, 1, 500, 500, 50, 50 * GIB, 512 * MIB, 351, GROWTH_UNHINDERED },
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
			{ .broker = 1, .bytes_per_s = GIB },	/* an empty one that catches up */
			{ .broker = 2, .used_bytes = cases[i].used, .bytes_per_s = cases[i].rate },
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
						  .bytes_per_s = rng_below(&rng, 500) * MIB };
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
