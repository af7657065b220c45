/*
 * runner.h - what the schedulers of the tier and of backups share: a list of replicas, a limit for each kind of job,
 * and the pause after a failure.
 */
#ifndef BROKER_TIER_RUNNER_H
#define BROKER_TIER_RUNNER_H

#include "base/str.h"

#define TIER_BACKOFF_MIN_US 100000
#define TIER_BACKOFF_MAX_US 10000000

struct tier;
struct tier_job;

typedef void tier_step(struct tier_job *job);

enum tier_lane {			/* jobs of one lane never wait for those of another */
	TIER_LANE_CATALOG,		/* needs no store */
	TIER_LANE_UPLOAD,
	TIER_LANE_UPKEEP,		/* checks and expiries */
	TIER_LANE_SWEEP,
	TIER_LANE_RESTART,
	TIER_LANE_REPAIR,
	TIER_LANE_VERIFY,		/* beside the replica's other job */
	TIER_LANE_BACKUP,
	TIER_LANE_BACKUP_UPKEEP,	/* its rounds, sweeps and scrubs */
	TIER_LANE_BACKUP_LOCKS,
	TIER_LANE_DOWNLOAD,		/* of a restore */
	TIER_LANES
};

struct tier_runner {			/* runs one job at a time */
	struct tier_job *job;
	uint64_t retry_us, backoff_us;
	tier_step *after_failure;	/* may be NULL; also after a delete that a job has given up */
};

struct tier_replica {			/* the first member of what a scheduler keeps for one slot of the table */
	struct uuid topic_id;		/* zero: the slot has no such replica */
	int32_t partition, leader_epoch;
	uint32_t slot;
	bool leads;
	bool listed;			/* by the image that is being read */
};

struct tier_replicas {
	struct tier_replica **by_slot;	/* NULL: the slot never had one */
	uint32_t slots;
	struct tier_replica **v;	/* those that the image has */
	uint32_t n, cursor;
};

bool tier_lane_has_room(const struct tier *t, enum tier_lane lane);

static inline bool tier_runner_is_ready(const struct tier_runner *runner, uint64_t now_us)
{
	return !runner->job && now_us >= runner->retry_us;
}

static inline void tier_runner_forget_failures(struct tier_runner *runner)
{
	runner->retry_us = runner->backoff_us = 0;
}

/* Cancels its job, which touches neither the runner nor the replica again. */
void tier_runner_abandon(struct tier_runner *runner);
/* For tier_job_end(). */
void tier_runner_settle(struct tier_runner *runner, int err);

/* Made zero on first use, with so many bytes: those of a struct that begins with the replica. */
struct tier_replica *tier_replica_at(struct tier_replicas *replicas, uint32_t slot, size_t bytes);
/* NULL: the slot never had one. */
struct tier_replica *tier_replica_find(const struct tier_replicas *replicas, uint32_t slot);
/* The same replica in the same role and leader epoch. */
bool tier_replica_eq(const struct tier_replica *a, const struct tier_replica *b);
/* To list the replicas again, set n to 0, add each that is not `listed` yet, and end the list. */
void tier_replicas_add(struct tier_replicas *replicas, struct tier_replica *r);
/* Calls drop() for each replica that has gone, and then makes its topic id zero. */
void tier_replicas_end(struct tier_replicas *replicas, void (*drop)(struct tier_replica *r));

#endif
