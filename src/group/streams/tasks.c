/* tasks.c - see tasks.h. */
#include "group/streams/tasks.h"

#include <stdlib.h>

#include "base/search.h"
#include "base/vector.h"

static int task_order(const void *first, const void *second)
{
	const struct streams_task *a = first, *b = second;

	if (a->role != b->role)
		return (a->role > b->role) - (a->role < b->role);
	int order = str_cmp(a->subtopology, b->subtopology);

	if (order != 0)
		return order;
	return (a->partition > b->partition) - (a->partition < b->partition);
}

void task_set_add(struct task_set *set, struct streams_task task)
{
	vector_push(set->v, set->n, set->cap, task);
}

void task_set_add_run(struct task_set *set, enum task_role role, struct task_run run, int32_t default_epoch)
{
	for (int32_t i = 0; i < run.n; i++) {
		struct streams_task task = { role, run.subtopology, run.partitions[i], default_epoch };

		if (run.epochs)
			task.epoch = run.epochs[i];
		task_set_add(set, task);
	}
}

void task_set_sort(struct task_set *set)
{
	int32_t kept = 0;

	if (set->n > 1)
		qsort(set->v, (size_t)set->n, sizeof *set->v, task_order);
	for (int32_t i = 0; i < set->n; i++)
		if (kept == 0 || task_order(&set->v[kept - 1], &set->v[i]) != 0)
			set->v[kept++] = set->v[i];
	set->n = kept;
}

void task_set_release(struct task_set *set)
{
	mem_free(set->v);
	*set = (struct task_set){ 0 };
}

const struct streams_task *task_set_find(const struct task_set *set, enum task_role role,
					 const struct streams_task *task)
{
	const struct streams_task wanted = { role, task->subtopology, task->partition, 0 };
	int32_t at = lower_bound(i, set->n, task_order(&set->v[i], &wanted) < 0);

	if (at == set->n || task_order(&set->v[at], &wanted) != 0)
		return NULL;
	return &set->v[at];
}

bool task_sets_equal(const struct task_set *a, const struct task_set *b)
{
	if (a->n != b->n)
		return false;
	for (int32_t i = 0; i < a->n; i++)
		if (task_order(&a->v[i], &b->v[i]) != 0)
			return false;
	return true;
}

struct task_run *task_set_runs(const struct task_set *set, enum task_role role, struct arena *arena, int32_t *ret_n)
{
	int32_t first = lower_bound(i, set->n, set->v[i].role < role);
	int32_t tasks = lower_bound(i, set->n, set->v[i].role <= role) - first;
	struct task_run *runs = arena_array(arena, (size_t)tasks + 1, sizeof *runs);
	int32_t *partitions = arena_array(arena, (size_t)tasks + 1, sizeof *partitions);
	int32_t *epochs = arena_array(arena, (size_t)tasks + 1, sizeof *epochs);
	int32_t n = 0;

	*ret_n = 0;
	if (!runs || !partitions || !epochs)
		return NULL;
	for (int32_t i = 0; i < tasks; i++) {
		const struct streams_task *task = &set->v[first + i];

		if (n == 0 || !str_eq(runs[n - 1].subtopology, task->subtopology))
			runs[n++] = (struct task_run){ task->subtopology, partitions + i, epochs + i, 0 };
		partitions[i] = task->partition;
		epochs[i] = task->epoch;
		runs[n - 1].n++;
	}
	*ret_n = n;
	return runs;
}
