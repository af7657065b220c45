/*
 * tier.h - the tier process, inside. (Entry points are in role.h; docs/internals/tiered-storage.md has the design.)
 *
 * It is level-triggered: schedule.c compares each tiered replica with its catalog node, and starts the job that is
 * due. A partition has one job at a time. A job changes the store first and then commits, and it may fail or be killed
 * anywhere: the next one starts from the catalog again.
 */
#ifndef BROKER_TIER_TIER_H
#define BROKER_TIER_TIER_H

#include <stdatomic.h>

#include "broker/counters.h"
#include "broker/role.h"
#include "broker/tier/loader.h"
#include "client/quorum.h"
#include "meta/tiers.h"
#include "part/tier.h"

#define TIER_WAIT_MARKS 8

enum tier_lane {			/* jobs of one lane never wait for those of another */
	TIER_LANE_CATALOG,		/* needs no store */
	TIER_LANE_UPLOAD,
	TIER_LANE_UPKEEP,		/* checks and expiries */
	TIER_LANE_SWEEP,
	TIER_LANE_RESTART,
	TIER_LANE_REPAIR,
	TIER_LANES
};

struct tier_job;

struct tier_wait_mark {			/* the closed segments below `end` have waited since then */
	int64_t end, since_ms;
};

struct tier_suspect {			/* an object that loads have found missing or damaged */
	uint64_t random;		/* of its name */
	uint32_t failures;		/* in a row */
};

struct tier_replica {			/* one for each slot of the table */
	struct uuid topic_id;		/* zero: the slot has no tiered replica */
	int32_t partition, leader_epoch;
	uint32_t slot;
	bool leads;
	bool listed;			/* by the image that is being read */
	struct tier_job *job;
	int32_t node_version;		/* of its last commit: nothing is decided before the catalog has that */
	bool checked;			/* in this leader epoch, the store had nothing newer than the catalog */
	bool confirmed;			/* in this leader epoch, the store had the catalog's manifest */
	uint32_t misses;		/* how often it has lacked it */
	uint64_t retry_us, backoff_us, sweep_us;
	uint64_t catalog_retry_us;	/* a commit alone does not wait for the store's backoff */
	uint32_t turn;			/* among the kinds of job */
	struct tier_suspect last_footer, manifest;
	int64_t repair_start;		/* a repair found a lost segment: the next waits for this start, */
	uint64_t repair_us;		/* or for this time */
	int64_t empty_until;		/* compaction left no batch from the tier's end up to here */
	struct part_tail tail;		/* as it was measured for the next three, without the active segment */
	int64_t tail_from;
	uint64_t tail_segment, tail_generation;
	bool tail_is_whole;
	struct tier_wait_mark waits[TIER_WAIT_MARKS];
	uint32_t waits_n;
};

struct tier_deleted {			/* a topic that has left the image, and that the catalog still has */
	struct uuid topic_id;
	struct tier_job *job;
	bool begun;			/* by this process */
	uint64_t due_us, backoff_us;
	uint64_t empty_since_us;	/* its prefix, as far as this process knows */
};

struct tier {
	struct role_env *env;
	struct uuid cluster_id;
	struct tier_loader *loader;
	struct tier_reads *reads;
	struct image *image;		/* NULL: none is published yet */
	uint64_t image_gen;
	struct image_limits limits;
	struct qclient *q;		/* NULL until the cluster uses tiering */
	struct meta *catalog, *loading;	/* with the settings of topics; NULL until a snapshot is complete */
	struct tier_replica **by_slot;	/* NULL: the slot never had a tiered replica */
	uint32_t slots;
	uint32_t *hosted;		/* slots */
	uint32_t hosted_n, cursor;
	struct tier_deleted **deleted;
	uint32_t deleted_n;
	uint32_t running[TIER_LANES];
	uint32_t builders;		/* uploads that are making a footer */
	_Atomic uint64_t throttle;	/* broker/throttle.h */
	uint64_t sweep_interval_us, next_log_us, scanned_us;
	struct loop_timer tick, reopen;
	bool draining;
};

static inline uint64_t tier_now_us(const struct tier *t)
{
	return t->env->clock->mono_us(t->env->clock);
}

static inline int64_t tier_wall_ms(const struct tier *t)
{
	return t->env->clock->wall_ms(t->env->clock);
}

static inline void tier_count(const struct tier *t, enum counter counter, uint64_t n)
{
	atomic_fetch_add_explicit(&bell_counters(t->env->bells, t->env->proc)[counter], n, memory_order_relaxed);
}

/* The most segments that a manifest lists itself, and the bytes of a run. The simulator lowers both. */
extern uint32_t tier_manifest_segments, tier_run_bytes;

/* ---- catalog.c ---- */

void tier_catalog_open(struct tier *t);
/* Calls can be made, and the catalog is whole. */
bool tier_catalog_is_ready(const struct tier *t);

/* ---- schedule.c ---- */

/* Finds the tiered replicas, after a new image or a new catalog. */
void tier_list_replicas(struct tier *t);
/* Starts the jobs that are due. */
void tier_schedule(struct tier *t);
void tier_schedule_soon(struct tier *t);

/* ---- purge.c ---- */

void tier_schedule_purges(struct tier *t);

#endif
