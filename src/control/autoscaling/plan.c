/* plan.c - see plan.h. */
#include "control/autoscaling/plan.h"

#include "base/minmax.h"

#define GIB (1024.0 * 1024 * 1024)
#define STEP_GIB 10
#define STEP_SHARE 10
#define RETENTION_CHECK_S 300		/* the default of log.retention.check.interval.ms */
#define FORECAST_MAX 1e16

/* The smallest size that is more than this. */
static int64_t gib_above(double bytes)
{
	return (int64_t)(bytes / GIB) + 1;
}

struct growth_plan growth_plan(const struct growth_input *in)
{
	struct growth_plan plan = { .size_gib = in->size_gib };
	int64_t step_gib = max(STEP_GIB, (in->size_gib + STEP_SHARE - 1) / STEP_SHARE);
	int64_t wanted_gib = max(in->size_gib, in->min_gib), needed_gib = in->size_gib + step_gib;

	for (size_t i = 0; i < in->readings_n && in->target_percent > 0; i++) {
		const struct volume_reading *reading = &in->readings[i];
		double used = (double)reading->used_bytes, expected = used + (double)reading->forecast_bytes;

		needed_gib = max(needed_gib, gib_above(expected * 100 / in->target_percent));
		if (gib_above(used * 100 / in->target_percent) <= in->size_gib)
			continue;
		if (!plan.fullest || reading->used_bytes > plan.fullest->used_bytes)
			plan.fullest = reading;
	}
	if (plan.fullest)
		wanted_gib = max(wanted_gib, needed_gib);
	if (wanted_gib == in->size_gib)
		return plan;
	if (in->size_gib >= in->max_gib)
		plan.obstacle = GROWTH_AT_MAXIMUM;
	else if (in->size_gib >= in->room_gib)
		plan.obstacle = GROWTH_NO_ROOM;
	else
		plan.size_gib = min(wanted_gib, min(in->max_gib, in->room_gib));
	return plan;
}

/* Retention removes only whole segments, so each replica may keep one more than it says. */
uint64_t growth_forecast(const struct topic_growth *topic, uint32_t horizon_s)
{
	double bytes = min(topic->bytes_per_s * horizon_s, FORECAST_MAX);
	double segments = (double)topic->replicas * (double)topic->segment_bytes;
	double retained = (double)topic->replicas * (double)topic->retention_bytes;

	if (topic->retention_ms >= 0)
		bytes = min(bytes,
			    topic->bytes_per_s * ((double)topic->retention_ms / 1000 + RETENTION_CHECK_S) + segments);
	if (topic->retention_bytes >= 0)
		bytes = min(bytes, retained + segments - (double)topic->bytes);
	return (uint64_t)max(bytes, 0);
}

double growth_average_rate(double bytes_per_s, double change_bytes, uint64_t elapsed_ms)
{
	return (bytes_per_s * GROWTH_AVERAGE_S + change_bytes) / (GROWTH_AVERAGE_S + (double)elapsed_ms / 1000);
}
