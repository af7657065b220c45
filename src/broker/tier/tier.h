/*
 * tier.h - the tier process, inside. (Entry points are in role.h; docs/internals/tiered-storage.md has the design.)
 *
 * It is level-triggered: schedule.c compares each tiered replica with its catalog node, and starts the job that is
 * due. A replica has one job at a time, and beside it one that only verifies. A job changes the store first and then
 * commits, and it may fail or be killed anywhere: the next one starts from the catalog again.
 */
#ifndef BROKER_TIER_TIER_H
#define BROKER_TIER_TIER_H

#include <stdatomic.h>

#include "broker/counters.h"
#include "broker/cluster_time.h"
#include "broker/tier/loader.h"
#include "broker/tier/owner.h"
#include "client/quorum.h"
#include "meta/tiers.h"
#include "part/tier.h"

#define TIER_WAIT_MARKS 8
#define TIER_LOG_INTERVAL_US 10000000
#define TIER_UNREACHABLE_AFTER 3	/* failures in a row to verify the claim */

enum tier_lane {			/* jobs of one lane never wait for those of another */
		 TIER_LANE_CATALOG, /* needs no store */
		 TIER_LANE_UPLOAD,
		 TIER_LANE_UPKEEP, /* checks and expiries */
		 TIER_LANE_SWEEP,
		 TIER_LANE_RESTART,
		 TIER_LANE_REPAIR,
		 TIER_LANE_VERIFY, /* beside the replica's other job */
		 TIER_LANE_BACKUP,
		 TIER_LANE_BACKUP_UPKEEP, /* its rounds, sweeps and scrubs */
		 TIER_LANE_DOWNLOAD, /* of a restore */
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

enum tier_walk_state { TIER_WALK_RESTS, TIER_WALK_RUNS, TIER_WALK_ENDED };

struct tier_walk {			/* over the segments that the catalog has as unreadable */
	enum tier_walk_state state;	/* ENDED: the leader has still to commit what it found */
	struct meta_tier_unreadable of;	/* the node's when it began, like accepted_end */
	int64_t accepted_end, offset;
	struct meta_tier_unreadable found;
	bool has_placeholder;
	uint64_t began_us, due_us;
};

struct tier_heal {
	struct tier_entry segment;	/* to be replaced; end 0: none is */
	bool gives_up;			/* by a batch without records */
	uint32_t conflicts;
	uint64_t refused_random;	/* of one whose content this replica does not have */
};

struct tier_replica {			/* one for each slot of the table */
	struct uuid topic_id;		/* zero: the slot has no tiered replica */
	int32_t partition, leader_epoch;
	uint32_t slot;
	bool leads;
	bool listed;			/* by the image that is being read */
	struct tier_job *job, *verification;
	int32_t node_version;		/* of its last commit: nothing is decided before the catalog has that */
	bool checked;			/* in this leader epoch, the store had nothing newer than the catalog */
	bool confirmed;			/* in this leader epoch, the store had the catalog's manifest */
	uint32_t misses;		/* how often it has lacked it */
	uint64_t retry_us, backoff_us, sweep_us;
	uint64_t catalog_retry_us;	/* a commit alone does not wait for the store's backoff */
	uint64_t verify_retry_us, verify_backoff_us;
	uint32_t turn, verify_turn;	/* among the kinds of job */
	struct tier_suspect last_footer, manifest;
	bool had_segments, had_aside;	/* the node, at the last scan */
	bool wants_rebuild;
	uint64_t rebuild_us;		/* not before this time */
	uint64_t unnamed_hash, unnamed_us;	/* of the segments for which a sweep last asked for one; when */
	bool has_unknown_objects;	/* the topic is not tiered, and the store is ahead of the catalog */
	int64_t verified_end;		/* the segments that are due to leave the disk are in the store up to here */
	uint64_t verified_generation;
	bool verified_for_restart;
	int64_t suspect_offset;		/* at which a read has failed; -1: none */
	struct meta_tier_unreadable found;	/* to be added to the node's */
	struct meta_tier_unreadable differs;	/* the store has other records there than the disk */
	struct tier_walk walk;
	struct tier_heal heal;
	int32_t healing_version;	/* of the node in which a follower asked this leader to wait, */
	uint64_t healing_us;		/* and when it saw that */
	uint64_t disabled_us;		/* since when tiering is off, and the tier is not empty */
	int64_t empty_until;		/* compaction left no batch from the tier's end up to here */
	struct part_tail tail;		/* as it was measured for the next three, without the active segment */
	int64_t tail_from;
	uint64_t tail_segment, tail_generation;
	bool tail_is_whole;
	struct tier_wait_mark waits[TIER_WAIT_MARKS];
	uint32_t waits_n;
};

struct tier_replicas {
	struct tier_replica **by_slot;	/* NULL: the slot never had one */
	uint32_t slots;
	struct tier_replica **v;	/* those that the image has */
	uint32_t n, cursor;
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
	struct uuid own_id;		/* of the cluster */
	struct uuid cluster_id;		/* in the keys of objects: that, or after a restore the original's */
	struct tier_backups *backups;	/* NULL until the cluster has to do with backups */
	struct tier_loader *loader;
	struct tier_reads *reads;
	struct tier_owner owner;
	struct image *image;		/* NULL: none is published yet */
	uint64_t image_gen;
	struct image_limits limits;
	struct qclient *q;		/* NULL until the cluster uses tiering */
	struct meta *catalog, *loading;	/* with the settings of topics; NULL until a snapshot is complete */
	struct tier_replicas hosted;	/* of tiered topics */
	struct tier_deleted **deleted;
	uint32_t deleted_n;
	uint32_t running[TIER_LANES];
	uint32_t builders;		/* uploads that are making a footer */
	_Atomic uint64_t throttle;	/* broker/throttle.h */
	uint64_t sweep_interval_us, next_log_us, scanned_us;
	struct loop_timer tick, reopen;
	uint64_t untiered_us;		/* when all slots are next searched for records that no tier accounts for */
	bool found_untiered;		/* in the last search */
	bool draining;
};

static inline uint64_t tier_now_us(const struct tier *t)
{
	return t->env->clock->mono_us(t->env->clock);
}

static inline int64_t tier_time_ms(const struct tier *t)
{
	return cluster_now_ms(t->env);
}

static inline void tier_count(const struct tier *t, enum counter counter, uint64_t n)
{
	atomic_fetch_add_explicit(&bell_counters(t->env->bells, t->env->proc)[counter], n, memory_order_relaxed);
}

uint64_t tier_scan_interval_us(const struct tier *t);
void tier_refresh_image(struct tier *t);

/* The most segments that a manifest lists itself, and the bytes of a run. The simulator lowers both. */
extern uint32_t tier_manifest_segments, tier_run_bytes;

/* ---- catalog.c ---- */

void tier_catalog_open(struct tier *t);
/* Calls can be made, and the catalog is whole. */
bool tier_catalog_is_ready(const struct tier *t);
/* For a parent node, without which the next batch fails. */
void tier_create_ignoring_result(struct tier *t, struct str path, struct bytes value);

/* ---- schedule.c ---- */

/* Made zero on first use, with so many bytes: those of a struct that begins with the replica. */
struct tier_replica *tier_replica_at(struct tier_replicas *replicas, uint32_t slot, size_t bytes);
/* NULL: the slot never had one. */
struct tier_replica *tier_replica_find(const struct tier_replicas *replicas, uint32_t slot);
/* Finds the tiered replicas, after a new image or a new catalog. */
void tier_list_replicas(struct tier *t);
/* Starts the jobs that are due. */
void tier_schedule(struct tier *t);
void tier_schedule_soon(struct tier *t);
/* The store may be another one, or another cluster has changed it: what was learned about it counts no longer. */
void tier_forget_store(struct tier *t);

/* ---- purge.c ---- */

void tier_schedule_purges(struct tier *t);

#endif
