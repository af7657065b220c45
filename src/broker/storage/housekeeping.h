/*
 * housekeeping.h - the thread of the storage process that runs whatever may wait for the file system, so that the loop
 * goes on acknowledging appends.
 *
 * The loop decides, and copies what a task needs into it. run() gets that task and the thread's own handles, and
 * touches nothing else of the process. done() follows on the loop.
 *
 *   HOUSEKEEPING-1  Tasks run and finish in the order of their submission, and only tasks make a slot FREE or ONLINE.
 *                   So a task that was submitted for an ONLINE slot never meets another ONLINE replica there.
 *   HOUSEKEEPING-2  While a task creates, recovers or removes a replica, the loop starts nothing else for its slot.
 *   HOUSEKEEPING-3  While tasks are pending, only their progress counts as the heartbeat of the process.
 */
#ifndef BROKER_STORAGE_HOUSEKEEPING_H
#define BROKER_STORAGE_HOUSEKEEPING_H

#include <stddef.h>

#include "broker/role.h"

struct storage;

struct housekeeper {			/* all that the thread may use */
	struct part_table *table;
	struct bells *bells;
	struct disk *disk;
	struct clock *clock;
	const char *log_dir, *run_dir;
};

struct task;
typedef void task_run_fn(struct task *task, const struct housekeeper *h);
typedef void task_done_fn(struct task *task, struct storage *st);

struct task {				/* embedded by the caller; all zero at first */
	struct work work;
	struct storage *st;
	task_run_fn *run;
	task_done_fn *done;
	bool is_pending;		/* from its submission until done() is called */
};

/* The structure whose member `task` this is. */
#define TASK_OWNER(pointer, type) ((type *)(void *)((char *)(pointer)-offsetof(type, task)))

void housekeeping_init(struct storage *st);
/* Until storage.is_serving is set, both functions are called at once. */
void housekeeping_submit(struct storage *st, struct task *task, task_run_fn *run, task_done_fn *done);
/* On the thread: wakes these processes for a slot. */
void housekeeping_wake(const struct housekeeper *h, uint32_t slot, uint64_t mask);
/* On the loop. HOUSEKEEPING-3 */
void housekeeping_beat(struct storage *st);

#endif
