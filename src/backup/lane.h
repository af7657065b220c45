/* lane.h - what source.c and runs.c share: a cursor whose result the command waits for. Several run at once. */
#ifndef BACKUP_LANE_H
#define BACKUP_LANE_H

#include "backup/source.h"

#define LANES 32
#define ATTEMPTS 3			/* a cluster that runs replaces its objects, and a download may be wrong */
#define WAIT_MS 100
#define PENDING 1

struct lane {
	struct backup_cursor cursor;	/* first member */
	struct source_topic *topic;	/* NULL: it is free */
	int err, attempts;		/* err is PENDING during a call */
};

/* Points the cursor at the partition, or with NULL at the points. It leaves lane->topic alone. */
void lane_bind(const struct backup_source *s, struct lane *lane, const struct source_topic *topic, int32_t partition);
/* Returns the cursor for one call. */
struct backup_cursor *lane_arm(struct lane *lane);
/* Makes the lane's error the source's. Returns false. */
bool lane_fail(struct backup_source *s, const struct lane *lane);

/* For the survey: notes in the partition where its opened cursor has objects. */
void runs_note_objects(struct source_partition *p, const struct backup_cursor *c);

#endif
