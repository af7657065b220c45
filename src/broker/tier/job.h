/*
 * job.h - one piece of work on a partition's or a topic's objects, as a chain of steps.
 *
 * Each call below that takes a step is the last thing that its caller does. The step runs when the call has succeeded,
 * perhaps at once; otherwise, or after a cancellation, the job ends.
 */
#ifndef BROKER_TIER_JOB_H
#define BROKER_TIER_JOB_H

#include "broker/tier/tier.h"
#include "io/store.h"
#include "tier/footer.h"

#define TIER_LIST_PAGE 500
#define TIER_DELETES_AT_ONCE 4
#define TIER_LOST_AFTER 5		/* failures of a suspect: then it is the object that is bad, not the download */
#define TIER_ANY_ERROR 1		/* for job->tolerated */

typedef void tier_step(struct tier_job *job);

struct tier_job_type {
	const char *failure;		/* for the log */
	enum tier_lane lane;
	enum counter errors;
	size_t bytes;			/* of the struct that begins with the job */
	tier_step *begin;
	tier_step *release;		/* may be NULL */
};

struct tier_delete {
	struct store_op op;
	char key[TIER_KEY_MAX];
};

enum tier_finding {
	TIER_READABLE,			/* and it could not be compared */
	TIER_SAME,			/* as the local log */
	TIER_DIFFERENT,
	TIER_UNREADABLE,		/* missing, damaged or archived */
};

struct tier_examination {		/* of one segment, by tier_job_examine() */
	struct tier_entry entry;
	enum tier_finding finding;
	int64_t local_end, suspect_offset;
	tier_step *next;
	struct tier_footer footer;
	int32_t last_epoch;		/* by the footer, which is released at the end; -1: not known */
	const struct tier_run *run;
	struct log_head local;
	bool has_local;
	uint32_t warm_attempts;
};

struct tier_job {
	const struct tier_job_type *type;
	struct tier *t;
	struct tier_replica *replica;	/* NULL once the slot has another replica or leader epoch, and in a purge */
	struct tier_deleted *deleted;	/* in a purge */
	struct uuid topic_id;
	int32_t partition, leader_epoch;
	bool in_sync;
	bool in_backup;			/* its puts, listings and deletes are of the backup's objects */
	char topic[META_NAME_MAX + 1];
	struct image_conf conf;
	struct part_view view;		/* when the job began */
	struct meta_tier node;		/* the same */
	struct meta_tier proposal;	/* for tier_job_commit(); at first a copy of the node */
	int32_t settings_version;	/* the commit also checks the topic's settings; -1: it does not */
	int64_t upload_end;		/* of an upload */
	uint64_t upload_rate, charged_bytes;	/* the limit has counted so many already */
	tier_step *next;
	bool cancelled;
	struct tier_suspect *suspect;	/* of the replica: it learns how the load of this object ends */
	uint64_t suspect_random;
	int tolerated, err;		/* one error with which the next step runs all the same; what it was */
	const char *reason, *hint;	/* of a failure that is not the store's */
	struct store_op op;
	char key[TIER_KEY_MAX], after[STORE_KEY_BYTES];
	struct buf body;
	struct tier_load current, other;	/* the node's manifest; any further object */
	struct tier_manifest manifest;	/* the next one */
	const struct tier_entry *segment;	/* found by tier_job_find_segment(), in one of the two loads */
	int64_t wanted_offset;
	struct tier_examination examination;
	struct part_range range;	/* of the local log */
	bool has_range;
	struct disk_op warm;
	uint64_t asked_us;		/* for the lease on the store */
	struct store_entry *page;
	struct tier_key *doomed;	/* for tier_job_delete() */
	uint32_t doomed_n, doomed_capacity, deleting;
	struct tier_delete deletes[TIER_DELETES_AT_ONCE];
	uint32_t commit_attempts, load_attempts;
	bool had_lease;
	tier_step *after_commit, *after_lease, *after_load, *after_put, *after_deletes;
	bool ignores_failed_deletes;
	struct loop_timer timer;
};

extern const struct tier_job_type tier_upload_job, tier_check_job, tier_expiry_job, tier_sweep_job, tier_restart_job,
				  tier_confirm_job, tier_rebuild_job, tier_heal_job;

/* ---- job.c ---- */

bool tier_lane_has_room(const struct tier *t, enum tier_lane lane);
/* The caller fills the job in, and then calls its type's begin(). */
struct tier_job *tier_job_new(struct tier *t, const struct tier_job_type *type);
void tier_job_end(struct tier_job *job, int err);
/* Ends it with these constants in the log. */
void tier_job_fail(struct tier_job *job, int err, const char *reason, const char *hint);
void tier_job_done(struct tier_job *job);
/* It ends soon, not within this call. */
void tier_job_cancel(struct tier_job *job);
/* For calls of its own: continues with job->next, as described above. */
void tier_job_resume(struct tier_job *job, int err);
void tier_job_sleep(struct tier_job *job, uint64_t us, tier_step *next);
/* The detail is the partition and <label><value>. */
void tier_job_log(const struct tier_job *job, int level, const char *message, const char *label, int64_t value,
		  const char *hint);

/* TIER-9: before the store is changed or believed. The job ends unless this cluster owns it. */
void tier_job_as_owner(struct tier_job *job, tier_step *next);
/* As part_read(), into job->range, which replaces the one before. */
int tier_job_read_range(struct tier_job *job, int64_t offset, int64_t limit, uint32_t max_bytes) MUST_CHECK;
void tier_job_release_range(struct tier_job *job);
/* Brings bytes of that range's file into the page cache. */
void tier_job_warm(struct tier_job *job, uint64_t position, uint64_t bytes, tier_step *next);

/* A new name for the proposal's sequence. */
struct tier_name tier_job_new_name(struct tier_job *job);
struct tier_name tier_manifest_name(const struct meta_tier *node);
/* Without its times. */
struct tier_entry tier_last_segment(const struct meta_tier *node);
void tier_job_put(struct tier_job *job, enum tier_kind kind, struct tier_name name, struct store_put body,
		  tier_step *next);
/* Bytes of a segment, into job->body.p. */
void tier_job_get(struct tier_job *job, struct tier_name name, uint64_t position, size_t bytes, tier_step *next);
/* Fails with E_NOENT unless the node's manifest exists. */
void tier_job_probe_manifest(struct tier_job *job, tier_step *next);
/* Lists the keys after job->after into job->page; the page's last key becomes job->after. */
void tier_job_list(struct tier_job *job, tier_step *next);
void tier_job_load_manifest(struct tier_job *job, struct tier_load *load, struct tier_name name, uint32_t bytes,
			    tier_step *next);
/* The node's manifest, into job->current. One that was only borrowed ends the job, and leads to a rebuild. */
void tier_job_load_own_manifest(struct tier_job *job, tier_step *next);
/* True: it is such a one, and the job has ended. */
bool tier_job_rejects_manifest(struct tier_job *job, const struct tier_manifest *m);
/* After that: sets job->segment. job->other then has the older manifest that lists it, or nothing. */
void tier_job_find_segment(struct tier_job *job, int64_t offset, tier_step *next);
/* Into job->manifest, from the store even if the loader has it. */
void tier_job_download_manifest(struct tier_job *job, struct tier_name name, uint32_t bytes, tier_step *next);
/* Into job->other. */
void tier_job_load_footer(struct tier_job *job, const struct tier_entry *segment, tier_step *next);
/* The same for the newest segment. If that footer is lost for good, the step runs without one. */
void tier_job_load_last_footer(struct tier_job *job, const struct tier_entry *last, tier_step *next);
/*
 * First in the step after a load that tolerates any error. True: the step must return, because `again` will run or the
 * job has ended. False: job->err is OK, or the object is missing or damaged for good.
 */
bool tier_job_repeats_load(struct tier_job *job, tier_step *again);
void tier_job_doom(struct tier_job *job, const struct tier_key *key);
/* Deletes what was doomed. */
void tier_job_delete(struct tier_job *job, tier_step *next);
/* The same as the last step of a job that has succeeded whatever comes of it. A sweep tries again. */
void tier_job_delete_or_leave(struct tier_job *job);

/* ---- compare.c ---- */

/*
 * Sets job->examination. The segment is compared with the local log if it ends at or before local_end. If it holds
 * suspect_offset, that run is downloaded too.
 */
void tier_job_examine(struct tier_job *job, const struct tier_entry *segment, int64_t local_end, int64_t suspect_offset,
		      tier_step *next);

/* ---- commit.c ---- */

/* By which the retention of a segment, or of an older manifest's segments, goes. */
int64_t tier_entry_timestamp(const struct tier_entry *entry);
/* Makes job->proposal name this stored manifest. first: its oldest segment; NULL: not known. */
void tier_job_propose_manifest(struct tier_job *job, const struct tier_manifest *m, const struct tier_entry *first);
/* Stores job->manifest under a new name, with the topic's settings. */
void tier_job_put_manifest(struct tier_job *job, tier_step *next);
/* Ends the job unless, by a read of the quorum, this broker still leads in the job's epoch. */
void tier_job_confirm_leadership(struct tier_job *job, tier_step *next);
/* TIER-3: replaces job->node by job->proposal, if the node is unchanged and a leader still leads in the job's epoch. */
void tier_job_commit(struct tier_job *job, tier_step *next);

#endif
