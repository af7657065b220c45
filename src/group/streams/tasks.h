/* tasks.h - sorted sets of a Streams application's tasks. A task is one partition of a subtopology. */
#ifndef GROUP_STREAMS_TASKS_H
#define GROUP_STREAMS_TASKS_H

#include "base/mem.h"
#include "base/str.h"

enum task_role {
	TASK_ACTIVE,			/* processes records */
	TASK_STANDBY,			/* keeps a copy of the state */
	TASK_ROLES			/* The protocol also has warm-up tasks, which Kafka 4.4 never assigns either. */
};

struct streams_task {
	enum task_role role;
	struct str subtopology;		/* a view */
	int32_t partition;
	int32_t epoch;			/* the member epoch at which it became active; not part of its identity */
};

struct task_set {			/* zero: empty. Owns its array, in order of role, subtopology, partition. */
	struct streams_task *v;
	int32_t n, cap;
};

/* The tasks of one subtopology in one role, as messages and records list them. */
struct task_run {
	struct str subtopology;
	int32_t *partitions, *epochs;
	int32_t n;
};

/* Appends. Unless that happens in ascending order, task_set_sort() must follow. */
void task_set_add(struct task_set *set, struct streams_task task);
/* The same for several partitions. epochs may be NULL, and they all get default_epoch then. */
void task_set_add_run(struct task_set *set, enum task_role role, struct task_run run, int32_t default_epoch);
/* Sorts and removes duplicates. */
void task_set_sort(struct task_set *set);
void task_set_release(struct task_set *set);

/* Looks for the subtopology and partition of `task` in this role. */
const struct streams_task *task_set_find(const struct task_set *set, enum task_role role,
					 const struct streams_task *task);
bool task_sets_equal(const struct task_set *a, const struct task_set *b);
/* The tasks of one role by subtopology, in the arena. NULL: the arena is full. */
struct task_run *task_set_runs(const struct task_set *set, enum task_role role, struct arena *arena, int32_t *ret_n);

#endif
