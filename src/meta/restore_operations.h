/*
 * restore_operations.h - the restores that the cluster carries out by itself (docs/internals/backup.md#operations).
 *
 *   META_OPERATIONS_PATH/<name>   [1, RestoreOperation]; the name is that of the topic that it creates, or "@cluster"
 *
 * Earlier releases ignore these nodes. The agents write the requests, and a tier process the progress.
 */
#ifndef META_RESTORE_OPERATIONS_H
#define META_RESTORE_OPERATIONS_H

#include "meta/backups.h"

#define META_OPERATIONS_PATH "/cluster/restores"
#define RESTORE_EPOCH_MARGIN 1000	/* a restored topic's leader epochs are at least so far above its backup's */
#define RESTORE_EPOCH_GAP (RESTORE_EPOCH_MARGIN / 2)	/* for topics whose epochs were not recorded */
#define RESTORE_FUTURE_HINT "A time without a zone is UTC. Add your zone, as in 10:30+01:00, or give an age " \
			    "such as 15m."
#define RESTORE_FORCE_HINT "--force goes on regardless: it fences the members and aborts the transactions."
#define RESTORE_MANAGED_REFUSAL \
	"A managed cluster restores only single topics of its own backup. To restore an entire backup, use " \
	"`moldau clusters restore`."

/* Stored, and passed in this order. The stages marked 0.6.0 occur only in a take-back that this release has begun. */
enum restore_stage {
	STAGE_PLANNING,
	STAGE_REMOVING, /* 0.6.0: the topic that has the name is deleted, and gets its last point */
	STAGE_RESTORING,
	STAGE_RELEASING, /* the result was compared with the request */
	STAGE_KEEPING, /* 0.6.0: the removed topic is restored under its other name */
	STAGE_RELEASING_KEPT, /* 0.6.0 */
	STAGE_DONE,
	STAGE_FAILED,
	STAGE_CANCELLED,
};

struct meta_operation {
	struct str path;
	struct bytes message;
	int32_t version;
	struct restore_operation op;	/* points into the message */
};

static inline bool restore_is_running(const struct restore_operation *op)
{
	return op->stage < STAGE_DONE;
}

/* "running", "retrying", "done", "failed" or "cancelled". */
const char *restore_state_name(const struct restore_operation *op);
/* The first leader epoch of a restored topic, which is far above both base_epoch and the clock's. */
int32_t meta_restored_epoch(int32_t base_epoch, int64_t now_ms);
/* *ret points into the message. */
bool restore_decode_operation(struct bytes message, struct restore_operation *ret);
/* name empty: that of the whole cluster. The result is in `room`. */
struct str meta_operation_path(struct str name, char room[META_PATH_MAX]);

/* Results are valid until the next meta_apply(). NULL: there is no such one. */
const struct meta_operation *meta_operation_at(const struct meta *m, uint32_t i);
const struct meta_operation *meta_operation_by_name(const struct meta *m, struct str name);
const struct meta_operation *meta_operation_by_id(const struct meta *m, const struct uuid *id);
/* BACKUP-15: the running one that is to create a topic of this name. */
const struct meta_operation *meta_operation_reserving(const struct meta *m, struct str name);
/* BACKUP-17: whether a running one is about to exchange this topic. */
bool meta_operation_is_closing(const struct meta *m, const struct meta_topic *t);
/* BACKUP-18: a running one that needs, or may yet choose, this topic of the backup. */
const struct meta_operation *meta_operation_reading(const struct meta *m, const struct backup_topic *topic);
/* BACKUP-18: the sequence from which on no point may expire; INT64_MAX: the operation holds none. */
int64_t restore_held_point(const struct restore_operation *op);
/* The lowest of those. */
int64_t meta_operations_oldest_point(const struct meta *m);

/* For state.c. */
bool meta_operations_cover(struct str path);
int meta_operations_apply(struct meta *m, const struct meta_change *c) MUST_CHECK;
void meta_operations_release(struct meta *m);

#endif
