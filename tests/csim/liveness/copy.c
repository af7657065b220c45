/* copy.c - a follower returns to a partition whose producer is faster than the least budget. See trial.h. */
#include "trial.h"

#define RECORD_BYTES 1500		/* about 30 KB a second; the least budget is 8 KiB, the slowest volume 100 KB */
#define DOWNTIME_US (2 * SECONDS)
#define COPY_US (18 * SECONDS)		/* until then, smaller copies may go first */
#define STEP_US (6 * SECONDS)
#define STEP_GAIN 16			/* records: half of the least budget */

static struct {
	uint64_t returned_us;		/* 0: no follower has been killed yet */
	uint64_t judged_us;
	const struct broker *follower;
	int64_t lag;			/* at that time */
	bool has_ended;
} copy;

void copy_trial_start(void)
{
	trace("trial", "a follower has to catch up with a producer");
	burst_start(UINT32_MAX, RECORD_BYTES);
}

static void kill_follower(const struct meta_part *part)
{
	int32_t id = part->replicas.v[part->replicas.v[2] == part->leader ? 1 : 2];

	broker_kill(&world.brokers[id - 1], 0, DOWNTIME_US);
	copy.returned_us = world.sim.now_us + DOWNTIME_US;
	copy.judged_us = copy.returned_us;
	copy.follower = &world.brokers[id - 1];
}

static void demand_gain(const struct meta_part *part)
{
	if (!part || part->leader < 0 || world.sim.now_us < copy.judged_us + STEP_US)
		return;
	int64_t lag = burst_log_end(&world.brokers[part->leader - 1]) - burst_log_end(copy.follower);

	trace("trial", "the follower lacks %lld records", (long long)lag);
	if (world.sim.now_us >= copy.returned_us + COPY_US && lag > copy.lag - STEP_GAIN)
		violation("COPY-ENDS", "a follower lacks %lld records, and lacked %lld", (long long)lag,
			  (long long)copy.lag);
	copy.lag = lag;
	copy.judged_us = world.progress_us = world.sim.now_us;
}

const char *copy_trial_unfinished(void)
{
	const struct meta_part *part = burst_partition();
	bool is_in_sync = part && part->isr.n == part->replicas.n;

	if (copy.has_ended)
		return burst_end() ? NULL : "the topic of the copy is not deleted";
	if (copy.returned_us == 0 && is_in_sync)
		kill_follower(part);
	if (copy.returned_us == 0 || world.sim.now_us < copy.returned_us)
		return "the follower's absence";
	copy.has_ended = is_in_sync;
	/* A slow disk stays outside the ISRs on purpose. The limit of the phase still holds for it. */
	if (!is_in_sync && !world.had_slow_disk)
		demand_gain(part);
	return "a copy";
}
