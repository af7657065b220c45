/* disk_health.c - see disk_health.h. */
#include "broker/agent/disk_health.h"

static uint32_t extend(uint32_t streak, bool holds)
{
	return holds ? streak + (streak < UINT32_MAX) : 0;
}

static enum meta_disk judge(const struct disk_health *health)
{
	if (health->failed >= DISK_HEALTH_BAD_SAMPLES)
		return META_DISK_FAILING;
	if (health->stalled >= DISK_HEALTH_STALLED_SAMPLES)
		return META_DISK_STALLED;
	if (__builtin_popcount(health->slow) >= DISK_HEALTH_SLOW_SAMPLES)
		return META_DISK_SLOW;
	if (health->state >= META_DISK_SLOW)
		return health->good >= DISK_HEALTH_RECOVERY_SAMPLES ? META_DISK_OK : META_DISK_SLOW;
	if (health->state == META_DISK_BUSY)
		return health->good >= DISK_HEALTH_CALM_SAMPLES ? META_DISK_OK : META_DISK_BUSY;
	return health->good > 0 ? META_DISK_OK : META_DISK_BUSY;
}

/*
 * With only a part of its load, a slow disk looks well. It would join the ISRs, fall behind, and leave again. It
 * carries the whole load only if its copies together have gained on their leaders.
 */
static void demand_gain(struct disk_health *health, uint64_t copy_bytes)
{
	bool is_due = health->state >= META_DISK_SLOW && health->good >= DISK_HEALTH_RECOVERY_SAMPLES;

	if (is_due && copy_bytes > health->copy_bytes)
		health->good = DISK_HEALTH_IMPROVING_SAMPLES;
	if (health->good <= DISK_HEALTH_IMPROVING_SAMPLES)
		health->copy_bytes = copy_bytes;
}

void disk_health_add(struct disk_health *health, const struct disk_sample *sample, uint64_t slow_ms)
{
	const struct disk_probe_result *probe = &sample->probe;
	uint64_t waited_ms = probe->waited_us / 1000;
	/* A full disk works, and a lack of descriptors or memory is not the disk's fault. */
	bool failed = !probe->nearly_full &&
		      (probe->err == E_IO || probe->err == E_PERM || sample->failed_replicas > 0);
	/*
	 * Where the other disks are busy too, to move leaders or shrink the ISR would only add to the load. But one
	 * volume that has lost most of its rate must not set the pace of the whole cluster.
	 */
	bool is_excused = sample->is_saturated && !sample->are_others_well;
	bool slow = waited_ms >= slow_ms && !is_excused;
	bool loaded = sample->is_saturated || sample->appended_bytes_per_s >= DISK_HEALTH_LOADED_BYTES_PER_S;

	health->failed = extend(health->failed, failed);
	health->slow = (health->slow << 1 | slow) & ((1U << DISK_HEALTH_BAD_SAMPLES) - 1);
	health->stalled = extend(health->stalled, slow && !loaded);
	health->good = extend(health->good, !failed && 2 * waited_ms < slow_ms);
	demand_gain(health, sample->copy_bytes);
	health->state = judge(health);
}

void disk_health_add_lag(struct disk_health *health, const struct disk_lag *lag, uint64_t slow_ms)
{
	health->lagging = extend(health->lagging, lag->follower_sync_ms >= slow_ms && lag->are_all_others_well);
	if (2 * lag->sync_ms < slow_ms)
		return;
	/* A burst that it works off must not keep a disk outside the ISRs for good. */
	if (health->state >= META_DISK_SLOW && health->lagging < DISK_HEALTH_STANDING_POLLS)
		return;
	health->good = 0;
	/*
	 * A disk is reported as busy before it can become slow. If all volumes fall behind together, each broker thus
	 * learns that the others are not well either, and does not blame its own disk.
	 */
	if (health->state == META_DISK_OK)
		health->state = META_DISK_BUSY;
	if (health->state == META_DISK_BUSY && health->lagging >= DISK_HEALTH_LAGGING_POLLS)
		health->state = META_DISK_SLOW;
}
