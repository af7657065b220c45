/* group.h - the channel's consumer group: its offsets, the note "ID/SERIES[/GENERATION]", and restores' marks. */
#ifndef CHANNEL_GROUP_H
#define CHANNEL_GROUP_H

#include "channel/channel_in.h"

struct group_view {			/* empty if the channel may not use its group */
	bool is_readable;
	bool has_own_id;		/* this very channel has left the note. One of the same name has another id. */
	char series[PROGRESS_ID_BYTES];	/* "": there is no note */
	int64_t generation;
	struct group_offset *offsets;	/* for each of the topic's partitions */
	uint32_t marks;			/* their checksum; 0: there is none */
};

/* These make one attempt, and return the source's error with ch->why. The view is to be released in any case. */
int group_read(struct channel *ch, struct group_view *ret);
/* Commits the offsets of ch->base, which removes the marks. */
int group_commit(struct channel *ch);

void group_release(struct group_view *view);

#endif
