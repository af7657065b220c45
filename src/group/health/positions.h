/*
 * positions.h - walks through a group's committed offsets, each with its log and its consumer.
 *
 * Offsets of deleted topics are left out, and so are those that a mirror has copied from the group of another cluster.
 * Neither the group nor its offsets may change meanwhile.
 */
#ifndef GROUP_HEALTH_POSITIONS_H
#define GROUP_HEALTH_POSITIONS_H

#include "group/group.h"
#include "group/health/watch.h"
#include "group/partition_set.h"

struct position_owner {
	struct str client_id, client_host;
};

struct position {
	struct log_key key;
	struct goffset *offset;
	struct log_ends *ends;		/* may be NULL */
	struct lag_input input;
	const struct position_owner *owner;	/* NULL: none */
};

struct positions {
	struct group *g;
	const struct lag_watch *watch;
	struct gtopic *topic;		/* the current one */
	struct uuid topic_id;
	struct omap_at at;
	bool is_deserted;		/* as in struct lag_input; known with the owners */
	struct position_owner *owners;	/* NULL until one is looked for */
	struct partition_set owned;	/* the epoch of each is the index of its owner */
};

void positions_open(struct positions *all, struct group *g, const struct lag_watch *watch);
bool positions_next_topic(struct positions *all);
/* Of the current topic, in the order of partitions. */
bool positions_next(struct positions *all, struct position *ret);
/* Completes a position with its owner. The first call reads all assignments. */
void positions_find_consumer(struct positions *all, struct position *position);
void positions_close(struct positions *all);

#endif
