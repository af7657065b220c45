/*
 * round.h - the job of the broker that makes the points.
 *
 *   round.c     announces the round, waits for the brokers, and publishes the outcome
 *   metadata.c  reads the quorum, and keeps the topics' nodes
 *   point.c     puts the point together, stores it, and deletes those that have expired
 */
#ifndef BROKER_TIER_BACKUP_ROUND_H
#define BROKER_TIER_BACKUP_ROUND_H

#include "broker/tier/backup/backup.h"

struct round_broker {
	int32_t id, version;		/* of its report when that last changed, at heard_us */
	uint64_t heard_us;
	struct backup_report report;
};

struct round_wait {			/* the wait for the brokers, and the reading of their reports */
	struct round_broker *brokers;
	uint32_t brokers_n, brokers_read;
	int32_t chunks_read;
	enum backup_phase phase;	/* that they are to reach */
	uint64_t began_us;
	bool has_dropped;
};

struct round_metadata {
	uint32_t reads;
	int64_t read_ms;
	struct meta *state;		/* the topics and their settings */
	struct buf created, changed;	/* of struct uuid: topics whose nodes are younger than noted_zxid */
	struct backup_nodes nodes, users;
	struct buf ops, expired;	/* of struct q_op; of struct backup_topic */
	uint32_t sent;
	tier_step *after_ops, *next;
};

struct round_point {
	struct backup_entries entries;	/* its array is owned */
	uint32_t candidates;		/* for the previous point, which were damaged */
	bool is_complete, is_exact, may_skip;
	char subject[META_BACKUP_SUBJECT_BYTES];
	uint64_t digest;
	struct tier_name name;
	uint32_t expired_snapshots;
	tier_step *next;
};

struct round {
	struct tier_job job;
	struct backup_cursor cursor;
	struct arena arena;
	bool stores;			/* backups are on */
	bool makes_point;		/* and the feature level has points */
	int64_t began_ms, began_mono_ms;

	struct backup_round node;	/* as this job writes it */
	int32_t node_version;
	int64_t noted_zxid;		/* by then all brokers had noted their offsets */
	struct backup_entries reported;	/* its array is owned */
	struct backup_snapshot previous, snapshot;
	struct backup_entries previous_entries;

	struct round_wait wait;
	struct round_metadata metadata;
	struct round_point point;
};

/* ---- metadata.c ---- */

/* Copies into the arena. Without room, the next batch of changes fails the job. */
struct bytes round_keep(struct round *r, const void *p, size_t len);
struct bytes round_keep_message(struct round *r, const struct wire_type *type, const void *message);
/* Fills r->metadata and the snapshot's topics, and gives each topic its node. */
void round_read_metadata(struct tier_job *job, tier_step *next);
/* The last step: hands the topics that have expired to the tier's purge. */
void round_expire_topics(struct tier_job *job);

/* ---- point.c ---- */

/* Fills r->previous and r->previous_entries. */
void round_load_previous(struct tier_job *job, tier_step *next);
/* From r->reported and the metadata; below feature level 5, a plain snapshot. It updates r->node. */
void round_store_point(struct tier_job *job, tier_step *next);
/* Updates the oldest and the damaged point of r->node. True: there are points to delete. */
bool round_choose_expired_points(struct round *r);
/* Deletes those, and updates the horizon of r->node. */
void round_expire_points(struct tier_job *job, tier_step *next);
/* Whether that would find something to do, or does not know. */
bool round_has_expired_points(const struct tier *t);

#endif
