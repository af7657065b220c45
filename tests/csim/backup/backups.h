/*
 * backups.h - seeds with a backup. They end with the loss of all machines and a restore from the store.
 *
 *   backups.c   which seeds, what the store loses, and when the disaster comes
 *   points.c    compares each restore point with the history
 *   restore.c   the operator who runs the restore, and reads the new cluster
 */
#ifndef CSIM_BACKUPS_H
#define CSIM_BACKUPS_H

#include "../tiers.h"
#include "backup/restore.h"

#define BACKUPS_FIRST_SEED 1000000
#define BACKUPS_ID ((struct uuid){ { [15] = 1 } })

struct backups {
	bool is_used;
	bool is_due;			/* the disaster */
	bool has_struck;
	bool has_goal;			/* the faults are over, and the backup is to catch up */
	bool has_caught_up;		/* before the disaster */
	uint32_t retention_ms;
};

extern struct backups backups;

/* ---- backups.c ---- */

const char *backups_settings(void);
void backups_on_phase(void);
/* For the recovery phase, which it never lets end: when the backup has caught up, the disaster is due. */
const char *backups_unfinished(void);

/* ---- points.c ---- */

void backups_follow_quorum(void);
void backups_note_put(const struct sim_object *object);
void backups_note_delete(const struct sim_object *object);
/* Its topic has gone, and still has its id. */
void backups_note_deletion(const struct partition *p);
/* COMMITTER_GROUP sends this offset for the first time. */
void backups_note_commit(int64_t offset);
/* Of all points that were ever stored, in their order. */
uint32_t points_count(void);
struct tier_name points_name(uint32_t i);
/* Its own object, unless the store has lost it or it has expired. */
bool points_is_stored(struct tier_name name);
/* NULL if the status shows a complete point from after the goal, and the newest one names nothing that is lost. */
const char *points_unfinished(void);
/* Of COMMITTER_GROUP; -1: it has none. */
int64_t points_find_offset(const struct backup_restore *plan);
void points_check_offsets(const struct backup_restore *plan);

/* ---- restore.c ---- */

/* Between two events. It returns when the new cluster has been checked. */
void backups_lose_all_and_restore(void);
/* After the disaster, only the operator who restores gets a connection. */
bool backups_keep_away(const struct client *c);

#endif
