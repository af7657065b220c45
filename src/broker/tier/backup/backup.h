/*
 * backup.h - the tier process's part in backups and restores (docs/internals/backup.md).
 *
 * It uses the tier's jobs, its objects and its ownership of the store.
 */
#ifndef BROKER_TIER_BACKUP_BACKUP_H
#define BROKER_TIER_BACKUP_BACKUP_H

#include "backup/cursor.h"
#include "backup/quality.h"
#include "broker/tier/steps/await.h"
#include "meta/backups.h"

enum backup_role {			/* of a partition */
	BACKUP_RECORDS,
	BACKUP_OFFSETS,			/* of __consumer_offsets */
	BACKUP_TRANSACTIONS,		/* of __transaction_state: only its leader is reported */
	BACKUP_RESTORING,
};

struct backup_cut {			/* a partition as a round has found it */
	int64_t round;			/* 0: there was none in this leader epoch */
	int64_t time_ms, mono_ms;
	struct part_view view;		/* with the log's end as its high watermark */
	struct meta_tier node;
	int64_t plain_end;
	uint64_t compactions;		/* BELL_COMPACTIONS before that */
	bool is_moved;			/* the log had lost that state, so this is a later one */
	bool is_short;			/* it is an earlier one, since the high watermark did not get so far */
};

struct backup_floor {			/* the lowest sequences of the tier's objects that a point may need */
	uint64_t segments, manifests;
	uint64_t node;			/* of the catalog's node: no point has an earlier one */
};

struct backup_lock_state {		/* of some objects, under Object Lock */
	int64_t until_ms;		/* when the first of their locks ends; 0: not known */
	int64_t period_s;		/* the bucket's default at the check that found until_ms */
	uint64_t due_us;		/* of the next check */
	bool has_failed;		/* the last one */
};

struct backup_bucket_locks {
	struct tier_runner runner;
	struct store_lock rule;		/* the bucket's default, as far as it is known */
	uint64_t rule_us;		/* when that is read again */
	struct backup_lock_state point;	/* on the manager: of the newest one */
};

struct backup_partition {		/* one that this broker leads */
	struct tier_replica replica;	/* first member */
	struct tier_runner transfer;	/* its upload or download */
	struct tier_runner upkeep;	/* its sweeps, scrubs and locks */
	enum backup_role role;
	int64_t noted_round, noted_start, noted_end, drained_round;
	bool was_passed_over;		/* by the last round, because its start had moved */
	struct backup_cut cut;
	int64_t stored_round;		/* below the cut's: an upload is due */
	int64_t progress_ms;		/* monotonic, of that upload */
	bool is_slow;			/* it has missed a round, or stores all of the log */
	bool is_useless;		/* its topic is deleted, and its log ends before its tier does */
	struct pacer_backlog backlog;	/* of its uploads */

	/* The last index that this leader has stored: */
	struct backup_object index;	/* zero: there is none */
	struct bytes index_body;	/* owned; empty if it is large */
	uint64_t planned_sequence;	/* also if its put has failed */
	bool is_dirty;			/* another one is needed, whatever the log says */
	bool was_excluded;
	int64_t start, end, first_loss_ms, damaged_ms;
	uint64_t generation, tier_manifest;
	struct backup_entries_entry entry;	/* of the last one that had all of a cut */
	int64_t entry_round;		/* in which that was current */

	/* sweep.c and scrub.c: */
	uint64_t sweep_us;		/* not before this time */
	struct backup_object anchor;	/* the oldest index that is still needed */
	uint64_t swept_below;		/* the next sweep can find nothing until the horizon is above this */
	struct backup_floor floor;
	int64_t scrubbed_offset;
	struct tier_name bad_piece;
	struct backup_lock_state lock;	/* locks.c */
};

struct backup_member {			/* this broker in the newest round */
	int64_t round;
	enum backup_phase phase;
	uint64_t phase_us, progress_us, reported_us;
	int64_t began_ms, cut_mono_ms;
	uint64_t compactions;
	bool has_barrier, is_drained;
	struct broker_facts facts;
	struct buf entries;		/* of struct backup_entries_entry, once it has stored them */
	int32_t chunks_created;		/* by this process */
};

struct backup_point_scrub {		/* how far its two walks are; a sequence is 0 if its walk has ended */
	struct tier_runner runner;
	uint64_t restart_us;
	uint64_t read_from;		/* the points from this sequence on have been read */
	uint64_t successor;		/* so has what they name from this one on, and of the point before it: */
	int32_t entry;
	int64_t offset;
};

struct backup_manager {			/* this broker as the one that makes the points */
	struct tier_runner runner;	/* of the rounds */
	uint64_t began_us, took_us;	/* of the last round */
	bool has_failed, is_eager, was_complete;
	bool owes_last_point;		/* to a deleted topic */
	bool owes_access;		/* a user or an ACL has changed since the last round began */
	int64_t held_since_ms;		/* monotonic: the first round that held the offsets back, */
	int64_t held_after;		/* after the complete round with this number */
	int64_t leader_absent_ms;	/* monotonic: since when a deleted topic waits for its leader; 0: none does */
	int64_t own_number;		/* of the last round; 0: what follows is not known */
	uint64_t next_listing_us;
	struct backup_listing snapshots;
	struct tier_name previous;	/* the newest point, with its bytes */
	struct buf previous_body;
	uint64_t digest;		/* of that, if this process has made it */
	struct tier_name confirmation;	/* the last one that this process has stored, unless a point came after it */
	struct backup_point_scrub scrub;
	int64_t damaged_sequence;	/* for the round's node */
};

struct download_piece {			/* of a restore */
	struct tier_replica replica;
	int64_t end;			/* of the log after the append */
	uint64_t bytes, replicas, began_us;
};

struct download_pace {			/* download_pace.c */
	struct pacer pacer;
	struct download_piece piece;	/* the last one */
	bool is_committing;
	uint64_t open_us;		/* the next piece may be appended from this time on */
	struct loop_timer timer;
};

struct tier_backups {
	struct tier_replicas led;	/* each is a backup_partition */
	bool is_listed;
	struct loop_timer soon;
	struct backup_member member;
	struct backup_manager manager;
	struct backup_bucket_locks locks;
	struct download_pace download_pace;
	uint64_t scrub_us;
	uint32_t scrubbed;		/* counts the partitions that have had their turn */
};

extern const struct tier_job_type backup_upload_job, backup_download_job, backup_round_job, backup_sweep_job,
	backup_scrub_job, backup_point_scrub_job, backup_lock_job, backup_bucket_lock_job;

/* Monotonic, and never 0. */
static inline int64_t backup_mono_ms(const struct tier *t)
{
	return (int64_t)(tier_now_us(t) / 1000) + 1;
}

static inline struct backup_partition *backup_led(const struct tier *t, uint32_t i)
{
	return (struct backup_partition *)t->backups->led.v[i];
}

static inline struct backup_partition *backup_partition_of(const struct tier_job *job)
{
	return (struct backup_partition *)job->replica;
}

static inline bool backup_has_expired(const struct tier *t, int64_t since_ms)
{
	return cluster_expiry_ms(t->env) - since_ms > t->limits.backup_retention_ms;
}

static inline int64_t backup_interval_ms(const struct tier *t)
{
	return meta_backup_interval_ms(t->catalog, t->limits.backup_interval_ms);
}

/* ---- schedule.c ---- */

/* Whether the cluster has a backup in the store, or is to make one. */
bool backup_uses_store(const struct tier *t);
/* After a new image or catalog. */
void backup_list_partitions_soon(struct tier *t);
/* Brings backups->led up to date. */
void backup_list_partitions(struct tier *t);
/* The partition's topic, also a deleted one whose logs wait. Of that, only a few settings are known. */
bool backup_find_topic(const struct tier *t, const struct backup_partition *p, struct image_topic *ret);
void backup_schedule(struct tier *t);
/* A round may be able to go on. */
void backup_wake(struct tier *t);
/* For each change of a node in the quorum, before backup_wake(). */
void backup_note_change(struct tier *t, struct str path);
void backup_forget_store(struct tier *t);
/* BACKUP-7, before the claim is committed. */
void backup_note_take_over(struct tier *t, uint64_t claim);
/* Creates or replaces a node, and does not wait for the result. */
void backup_set_node(struct tier *t, struct str path, const struct wire_type *type, const void *message);

/* ---- reading.c ---- */

/* Points the cursor at the job's partition in this cluster's backup. Its calls resume the job with job->next. */
void backup_bind_cursor(struct tier_job *job, struct backup_cursor *cursor);
/* The cursor's calls for straight code. All but the first return any error. */
void backup_await_listing(struct backup_cursor *cursor);
int backup_await_listed_object(struct backup_cursor *cursor, struct tier_name name);
int backup_await_object(struct backup_cursor *cursor, const struct backup_object *object);
int backup_await_open(struct backup_cursor *cursor);

/* ---- cut.c ---- */

/* Takes this broker's next steps in the newest round. */
void backup_follow_round(struct tier *t);
void backup_leave_round(struct tier *t);
/* True: the groups process has drained its commits, and the round has still to hear of that. */
bool backup_is_newly_drained(const struct tier *t);
/* The store has the partition's cut. */
void backup_note_stored(struct tier *t, struct backup_partition *p, const struct backup_cut *cut);
/* Tells the storage process what waits for the store. */
void backup_announce_waits(struct tier *t);
struct str backup_entries_path(int32_t broker_id, int32_t chunk, char room[META_PATH_MAX]);

/* ---- sweep.c ---- */

/* BACKUP-5: the tier may delete only in its sweep, and only what the next two leave. */
bool backup_protects_tier(const struct tier *t);
bool backup_needs_tier_object(const struct tier *t, uint32_t slot, const struct tier_key *key);
/* For one that was set aside, with all others below the sequence `aside_to`. */
bool backup_needs_aside_object(const struct tier *t, uint32_t slot, const struct tier_key *key, uint64_t aside_to);
bool backup_sweep_is_due(const struct tier *t, const struct backup_partition *p);

/* ---- locks.c ---- */

bool backup_bucket_lock_is_due(const struct tier *t);
bool backup_lock_is_due(const struct tier *t, const struct backup_partition *p);
/* Until when Object Lock protects all that this broker adds to a point; 0: that is not known. */
int64_t backup_locked_until_ms(const struct tier *t);
void backup_report_locks(const struct tier *t);

/* ---- scrub_points.c ---- */

/* On the manager: the point with this sequence is missing or damaged. That counts unless it has expired. */
void backup_note_damage(struct tier *t, int64_t sequence, const char *what);

/* ---- download_pace.c ---- */

/* How long a restore has to wait before it asks again; 0: it may append a piece now. */
uint64_t backup_download_wait_us(const struct tier *t);
uint64_t backup_download_piece_bytes(struct tier *t);
void backup_download_note_append(struct tier *t, struct download_piece piece);

#endif
