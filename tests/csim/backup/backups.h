/*
 * backups.h - seeds with a backup. They end with the loss of all machines and a restore from the store.
 *
 *   backups.c   which seeds, when the disaster comes, and what the backup must have by then
 *   restore.c   the operator who runs the restore, and reads the new cluster
 */
#ifndef CSIM_BACKUPS_H
#define CSIM_BACKUPS_H

#include "../tiers.h"

#define BACKUPS_FIRST_SEED 1000000

struct backups {
	bool is_used;
	bool is_due;			/* the disaster */
	bool has_struck;
	bool has_caught_up;		/* before it: then the backup has what is wanted */
	struct {
		struct uuid topic_id;
		uint64_t sequence;
		int64_t end, wanted;
		bool is_abandoned;	/* the index has records that the operator has given up */
	} stored[PARTITIONS_MAX];
	int64_t wanted_offset;		/* of COMMITTER_GROUP */
};

extern struct backups backups;

/* ---- backups.c ---- */

const char *backups_settings(void);
void backups_on_phase(void);
void backups_note_put(const struct sim_object *object);
/* The operator has given up the history from this offset on. */
void backups_note_loss(const struct partition *p, int64_t offset);
/* For the recovery phase, which it never lets end: when the backup has caught up, the disaster is due. */
const char *backups_unfinished(void);

/* ---- restore.c ---- */

/* Between two events. It returns when the new cluster has been checked. */
void backups_lose_all_and_restore(void);
/* After the disaster, only the operator who restores gets a connection. */
bool backups_keep_away(const struct client *c);

#endif
