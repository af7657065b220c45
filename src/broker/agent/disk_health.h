/*
 * disk_health.h - judges a broker's own disk from samples that are taken at intervals of twice disk.slow.ms. Pure.
 *
 * It counts samples and not time, so a pause of the whole machine is one slow sample at most. What follows from a state
 * depends on the other brokers: see the controller, and plan.h of the control plane.
 */
#ifndef BROKER_AGENT_DISK_HEALTH_H
#define BROKER_AGENT_DISK_HEALTH_H

#include "io/disk_probe.h"
#include "meta/state.h"

#define DISK_HEALTH_BAD_SAMPLES 5	/* in a row make a disk failing; of so many, */
#define DISK_HEALTH_SLOW_SAMPLES 3	/* these make it slow */
#define DISK_HEALTH_STALLED_SAMPLES 30
#define DISK_HEALTH_IMPROVING_SAMPLES 2	/* good ones in a row show that a slow disk is recovering; */
#define DISK_HEALTH_CALM_SAMPLES 5	/* these end the state busy, and */
#define DISK_HEALTH_RECOVERY_SAMPLES 15	/* end a worse state; leaders do not move back and forth with every pause */
#define DISK_HEALTH_LAGGING_POLLS 3	/* in a row make a disk slow that alone does not keep up */
#define DISK_HEALTH_STANDING_POLLS 10	/* in a row keep a slow disk from recovering */
#define DISK_HEALTH_LOADED_BYTES_PER_S (UINT64_C(8) << 20)	/* a slow disk that takes this much is overloaded */

struct disk_sample {
	struct disk_probe_result probe;
	uint64_t appended_bytes_per_s;
	uint32_t failed_replicas;	/* offline after an I/O error */
	bool is_saturated;		/* storage/saturation.h: its syncs queue, but much gets through */
	bool are_others_well;		/* the disks of most other brokers */
	uint64_t copy_bytes;		/* that its copies have left together */
};

struct disk_lag {			/* taken four times as often; see ipc/volume_load.h */
	uint64_t sync_ms, follower_sync_ms;
	bool are_all_others_well;
};

struct disk_health {			/* zero: no samples yet */
	enum meta_disk state;
	uint32_t stalled, failed, good;	/* samples in a row */
	uint32_t slow;			/* a bit for each of the last samples */
	uint64_t copy_bytes;		/* when the present run of good samples began */
	uint32_t lagging;		/* polls in a row */
};

/* Disks that were slow together recover at different times. The last ones do not give way to the first. */
static inline bool disk_health_is_recovering(const struct disk_health *health)
{
	return health->state >= META_DISK_SLOW && health->good >= DISK_HEALTH_IMPROVING_SAMPLES;
}

void disk_health_add(struct disk_health *health, const struct disk_sample *sample, uint64_t slow_ms);
/* The probe's one block may pass quickly through a volume that has lost most of its rate, while records wait. */
void disk_health_add_lag(struct disk_health *health, const struct disk_lag *lag, uint64_t slow_ms);

#endif
