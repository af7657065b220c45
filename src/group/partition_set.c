/* partition_set.c - see partition_set.h. */
#include "group/partition_set.h"

#include <stdlib.h>

static int partition_order(const void *a, const void *b)
{
	const struct set_partition *x = a, *y = b;
	int order = memcmp(&x->topic, &y->topic, sizeof x->topic);

	return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

void partition_set_add(struct partition_set *set, struct set_partition partition)
{
	if (set->n == set->cap) {
		set->cap = set->cap ? set->cap * 2 : 4;
		set->v = mem_resize(set->v, (size_t)set->cap * sizeof *set->v);
	}
	set->v[set->n++] = partition;
}

void partition_set_sort(struct partition_set *set)
{
	int32_t kept = 0;

	if (set->n > 1)
		qsort(set->v, (size_t)set->n, sizeof *set->v, partition_order);
	for (int32_t i = 0; i < set->n; i++)
		if (kept == 0 || partition_order(&set->v[kept - 1], &set->v[i]) != 0)
			set->v[kept++] = set->v[i];
	set->n = kept;
}

void partition_set_release(struct partition_set *set)
{
	mem_free(set->v);
	*set = (struct partition_set){ 0 };
}

const struct set_partition *partition_set_find(const struct partition_set *set, const struct set_partition *wanted)
{
	return set->n > 0 ? bsearch(wanted, set->v, (size_t)set->n, sizeof *set->v, partition_order) : NULL;
}

int32_t partition_set_overlap(const struct partition_set *a, const struct partition_set *b)
{
	int32_t common = 0;

	for (int32_t i = 0, k = 0; i < a->n && k < b->n;) {
		int order = partition_order(&a->v[i], &b->v[k]);

		common += order == 0;
		i += order <= 0;
		k += order >= 0;
	}
	return common;
}

bool partition_set_equal(const struct partition_set *a, const struct partition_set *b)
{
	return a->n == b->n && partition_set_overlap(a, b) == a->n;
}

static bool begins_topic(const struct partition_set *set, int32_t i)
{
	return i == 0 || !uuid_eq(&set->v[i].topic, &set->v[i - 1].topic);
}

struct topic_run *partition_set_runs(const struct partition_set *set, struct arena *arena, int32_t *ret_n)
{
	int32_t n = 0;

	for (int32_t i = 0; i < set->n; i++)
		n += begins_topic(set, i);
	struct topic_run *runs = arena_array(arena, (size_t)n + 1, sizeof *runs);
	int32_t *partitions = arena_array(arena, (size_t)set->n + 1, sizeof *partitions);
	int32_t *epochs = arena_array(arena, (size_t)set->n + 1, sizeof *epochs);

	*ret_n = 0;
	if (!runs || !partitions || !epochs)
		return NULL;
	for (int32_t i = 0; i < set->n; i++) {
		if (begins_topic(set, i))
			runs[(*ret_n)++] = (struct topic_run){ set->v[i].topic, &partitions[i], &epochs[i], 0 };
		partitions[i] = set->v[i].partition;
		epochs[i] = set->v[i].epoch;
		runs[*ret_n - 1].n++;
	}
	return runs;
}
