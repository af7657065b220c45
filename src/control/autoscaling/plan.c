/* plan.c - see plan.h. */
#include "control/autoscaling/plan.h"

#define GIB (1024.0 * 1024 * 1024)
#define STEP_GIB 10
#define STEP_SHARE 10

static int64_t larger(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

static int64_t smaller(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* The smallest size that is more than this. */
static int64_t gib_above(double bytes)
{
	return (int64_t)(bytes / GIB) + 1;
}

struct growth_plan growth_plan(const struct growth_input *in)
{
	struct growth_plan plan = { .size_gib = in->size_gib };
	int64_t step_gib = larger(STEP_GIB, (in->size_gib + STEP_SHARE - 1) / STEP_SHARE);
	int64_t wanted_gib = larger(in->size_gib, in->min_gib);

	for (size_t i = 0; i < in->readings_n && in->target_percent > 0; i++) {
		const struct volume_reading *reading = &in->readings[i];
		double used = (double)reading->used_bytes;
		int64_t below_target_gib = gib_above(used * 100 / in->target_percent);

		if (below_target_gib <= in->size_gib)
			continue;
		if (!plan.fullest || reading->used_bytes > plan.fullest->used_bytes)
			plan.fullest = reading;
		wanted_gib = larger(wanted_gib, larger(in->size_gib + step_gib, below_target_gib));
		wanted_gib = larger(wanted_gib, gib_above(used + (double)reading->bytes_per_s * GROWTH_HORIZON_S));
	}
	if (wanted_gib == in->size_gib)
		return plan;
	if (in->size_gib >= in->max_gib)
		plan.obstacle = GROWTH_AT_MAXIMUM;
	else if (in->size_gib >= in->room_gib)
		plan.obstacle = GROWTH_NO_ROOM;
	else
		plan.size_gib = smaller(wanted_gib, smaller(in->max_gib, in->room_gib));
	return plan;
}
