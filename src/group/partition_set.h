/* partition_set.h - sorted sets of partitions, named by topic id: what a member of a consumer group owns. */
#ifndef GROUP_PARTITION_SET_H
#define GROUP_PARTITION_SET_H

#include "base/mem.h"
#include "base/str.h"

struct set_partition {
	struct uuid topic;
	int32_t partition;
	int32_t epoch;			/* the member epoch at which it was assigned; not part of its identity */
};

struct partition_set {			/* zero: empty. Owns its array. */
	struct set_partition *v;
	int32_t n, cap;
};

/* The partitions of one topic of a set, as messages and records list them. */
struct topic_run {
	struct uuid topic;
	int32_t *partitions, *epochs;
	int32_t n;
};

/* Appends. Unless that happens in ascending order, partition_set_sort() must follow. */
void partition_set_add(struct partition_set *set, struct set_partition partition);
/* Sorts and removes duplicates. */
void partition_set_sort(struct partition_set *set);
void partition_set_release(struct partition_set *set);

const struct set_partition *partition_set_find(const struct partition_set *set, const struct set_partition *wanted);
/* How many partitions the sets have in common. */
int32_t partition_set_overlap(const struct partition_set *a, const struct partition_set *b);
bool partition_set_equal(const struct partition_set *a, const struct partition_set *b);
/* The set by topics, in the arena. NULL: the arena is full. */
struct topic_run *partition_set_runs(const struct partition_set *set, struct arena *arena, int32_t *ret_n);

#endif
