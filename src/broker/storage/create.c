/*
 * create.c - creates new replicas in batches that share their syncs (part/create.h).
 *
 * A small batch syncs its files and directories in parallel. A large one syncs the file system once, which is far
 * cheaper than three syncs for each replica, but also waits for whatever else is dirty there.
 */
#include "part/create.h"

#include "broker/storage/storage.h"
#include "log/syncs.h"

#define SMALL_BATCH 16			/* replicas; appends wait for the same sync threads */
#define LARGE_BATCH 2048
#define STEP_REPLICAS 32		/* of one task that creates files */

struct new_replica {
	uint32_t slot;
	int err;
};

struct creator {
	struct task task;
	struct loop_timer timer;
	struct slot_queue waiting;
	bool is_busy;			/* from the timer's start to the end of a batch */
	struct new_replica batch[LARGE_BATCH];
	uint32_t created_n, batch_n;	/* the first created_n have their files */
	bool lacks_sync_all;
	struct log_syncs syncs;		/* of a small batch */
	struct disk_op sync_all;	/* of a large one */
	int err;			/* of either */
	int64_t now_ms;
};

static void continue_batch(struct storage *st);

static bool is_large(const struct storage *st, uint32_t replicas)
{
	uint32_t threshold = st->creator->lacks_sync_all ? 0 : st->env->disk->sync_all_from;

	return threshold != 0 && replicas * (PART_CREATED_FILES + 1) >= threshold;
}

/* ---- the end of a batch ---- */

static void publish_replicas(struct task *task, const struct housekeeper *h)
{
	struct creator *c = TASK_OWNER(task, struct creator);

	for (uint32_t i = 0; i < c->batch_n; i++) {
		if (c->err != OK)
			part_create_abort(h->table, c->batch[i].slot);
		c->batch[i].err = c->err != OK ? c->err : part_create_finish(h->table, c->batch[i].slot, c->now_ms);
	}
}

static void on_published(struct task *task, struct storage *st)
{
	struct creator *c = TASK_OWNER(task, struct creator);

	for (uint32_t i = 0; i < c->batch_n; i++) {
		if (c->batch[i].err == OK)
			storage_opened(st, c->batch[i].slot, OK);
		else
			recover_enqueue(st, c->batch[i].slot);
	}
	c->created_n = c->batch_n = 0;
	continue_batch(st);
}

static void finish_batch(struct storage *st, int err)
{
	struct creator *c = st->creator;

	c->err = err;
	c->now_ms = cluster_now_ms(st->env);
	housekeeping_submit(st, &c->task, publish_replicas, on_published);
}

/* ---- its syncs ---- */

static void on_all_synced(struct disk_op *op, int err)
{
	struct storage *st = op->buf;

	st->creator->lacks_sync_all |= err == E_VERSION;
	finish_batch(st, err);
}

static void on_each_synced(void *ctx)
{
	struct storage *st = ctx;
	struct creator *c = st->creator;
	int err = c->err != OK ? c->err : log_syncs_result(&c->syncs, 0, c->syncs.n);

	log_syncs_release(&c->syncs);
	finish_batch(st, err);
}

static int add_syncs(const struct housekeeper *h, uint32_t slot, struct log_syncs *syncs)
{
	struct log_path directory;
	struct log_path files[PART_CREATED_FILES];
	int err = OK;
	int file;

	if (part_slot_state(h->table, slot) != PART_OPENING)
		return OK;
	part_created_paths(h->table, slot, &directory, files);
	for (int i = 0; i < PART_CREATED_FILES && err == OK; i++) {
		err = h->disk->calls->open(h->disk, files[i].s, 0, &file);
		if (err == OK)
			err = log_sync_and_close(h->disk, syncs, file);
	}
	return err != OK ? err : log_sync_directory(h->disk, syncs, directory.s);
}

static void collect_syncs(struct task *task, const struct housekeeper *h)
{
	struct creator *c = TASK_OWNER(task, struct creator);

	c->err = log_sync_directory(h->disk, &c->syncs, h->log_dir);
	for (uint32_t i = 0; i < c->batch_n && c->err == OK; i++)
		c->err = add_syncs(h, c->batch[i].slot, &c->syncs);
}

static void on_collected(struct task *task, struct storage *st)
{
	log_syncs_submit(&TASK_OWNER(task, struct creator)->syncs, st->env->disk, on_each_synced, st);
}

static void sync_batch(struct storage *st)
{
	struct creator *c = st->creator;

	if (c->batch_n <= SMALL_BATCH && !is_large(st, c->batch_n)) {
		housekeeping_submit(st, &c->task, collect_syncs, on_collected);
		return;
	}
	c->sync_all = (struct disk_op){ .what = DISK_SYNC_ALL, .path = st->env->log_dir, .buf = st,
					.done = on_all_synced };
	st->env->disk->calls->submit(st->env->disk, &c->sync_all);
}

/* ---- its files ---- */

static void create_files(struct task *task, const struct housekeeper *h)
{
	struct creator *c = TASK_OWNER(task, struct creator);

	for (uint32_t i = c->created_n; i < c->batch_n; i++)
		c->batch[i].err = part_create_files(h->table, c->batch[i].slot);
}

static void on_files_created(struct task *task, struct storage *st)
{
	struct creator *c = TASK_OWNER(task, struct creator);

	for (uint32_t i = c->created_n; i < c->batch_n; i++) {
		if (c->batch[i].err == OK)
			c->batch[c->created_n++] = c->batch[i];
		else
			recover_enqueue(st, c->batch[i].slot);
	}
	c->batch_n = c->created_n;
	continue_batch(st);
}

static void continue_batch(struct storage *st)
{
	struct creator *c = st->creator;
	bool may_be_large = c->batch_n > SMALL_BATCH || is_large(st, c->batch_n + c->waiting.n);
	uint32_t limit = may_be_large ? LARGE_BATCH : SMALL_BATCH;

	while (c->waiting.n > 0 && c->batch_n < limit && c->batch_n < c->created_n + STEP_REPLICAS)
		c->batch[c->batch_n++].slot = slot_queue_pop(&c->waiting);
	c->is_busy = c->batch_n > 0;
	if (c->batch_n > c->created_n) {
		expiry_time_store_if_due(st);	/* no copy of this directory has records without a time */
		housekeeping_submit(st, &c->task, create_files, on_files_created);
	} else if (c->batch_n > 0) {
		sync_batch(st);
	}
}

static void begin_batch(struct loop_timer *timer)
{
	continue_batch(timer->user);
}

bool create_enqueue(struct storage *st, uint32_t slot)
{
	if (!st->is_serving || !part_slot_is_new(st->env->table, slot))
		return false;
	if (!st->creator) {
		st->creator = mem_alloc(sizeof *st->creator);
		st->creator->timer = (struct loop_timer){ .fire = begin_batch, .user = st };
	}
	slot_queue_push(&st->creator->waiting, slot);
	if (!st->creator->is_busy)
		st->env->loop->calls->timer_set(st->env->loop, &st->creator->timer, 0);
	st->creator->is_busy = true;
	return true;
}

bool create_idle(const struct storage *st)
{
	return !st->creator || !st->creator->is_busy;
}
