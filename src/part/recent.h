/* recent.h - copies a few of the newest batches with one read, where the table's hints tell their positions. */
#ifndef PART_RECENT_H
#define PART_RECENT_H

#include "part/part.h"

struct part_copy {
	uint8_t *to;
	uint32_t room;
	bool may_wait;			/* for the disk */
	uint32_t position, bytes;	/* out: of the batches in the view's active segment */
};

/*
 * Copies exactly the batches from `offset` up to `limit`, which is at most the view's end. False: that cannot be done
 * this way, for whatever reason; part_read() can do it, or tells what is wrong.
 */
bool part_copy_recent(struct part_table *t, uint32_t slot, const struct part_view *view, int64_t offset, int64_t limit,
		      struct part_copy *copy);

#endif
