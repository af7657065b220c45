/*
 * create.c - creates new replicas in batches, whose syncs run off the loop (part/create.h).
 *
 * A small batch syncs its files and directories in parallel. A large one syncs the file system once, which is far
 * cheaper than three syncs for each replica, but also waits for whatever else is dirty there.
 */
#include "part/create.h"

#include "base/mem.h"
#include "broker/storage/storage.h"

#define SMALL_BATCH 16			/* replicas; appends wait for the same sync threads */
#define LARGE_BATCH 2048
#define STEP_US 2000			/* of creating files in one turn */

struct creator {
	struct storage *st;
	struct loop_timer timer;
	uint32_t *queue;		/* slots; the first batch_n have their files */
	uint32_t queue_n, queue_cap, batch_n;
	bool large, large_unsupported;
	int pending, err;		/* of the batch's syncs */
	struct disk_op ops[SMALL_BATCH * (PART_CREATED_FILES + 1) + 1];
	struct log_path directories[SMALL_BATCH];
};

static void step_soon(struct creator *c)
{
	c->st->env->loop->calls->timer_set(c->st->env->loop, &c->timer, 0);
}

static void finish_batch(struct creator *c)
{
	struct role_env *env = c->st->env;
	int64_t now_ms = cluster_now_ms(env);

	for (uint32_t i = 0; i < c->batch_n; i++) {
		uint32_t slot = c->queue[i];

		if (c->err != OK)
			part_create_abort(env->table, slot);
		storage_created(c->st, slot, c->err == OK && part_create_finish(env->table, slot, now_ms) == OK);
	}
	c->queue_n -= c->batch_n;
	memmove(c->queue, c->queue + c->batch_n, c->queue_n * sizeof *c->queue);
	c->batch_n = 0;
	c->err = OK;
	if (c->queue_n > 0)
		step_soon(c);
}

static void on_synced(struct disk_op *op, int err)
{
	struct creator *c = op->buf;
	struct disk *disk = c->st->env->disk;

	if (op->what == DISK_SYNC)
		disk->calls->close(disk, op->file);
	c->large_unsupported |= op->what == DISK_SYNC_ALL && err == E_VERSION;
	if (err != OK)
		c->err = err;
	if (--c->pending == 0)
		finish_batch(c);
}

static void submit_sync(struct creator *c, enum disk_what what, int file, const char *path)
{
	struct disk *disk = c->st->env->disk;
	struct disk_op *op = &c->ops[c->pending++];

	*op = (struct disk_op){ .what = what, .file = file, .path = path, .buf = c, .done = on_synced };
	disk->calls->submit(disk, op);
}

static void sync_batch(struct creator *c)
{
	struct role_env *env = c->st->env;

	for (uint32_t i = 0; i < c->batch_n && !c->large; i++) {
		struct log_path files[PART_CREATED_FILES];
		int file;

		if (part_slot_state(env->table, c->queue[i]) != PART_OPENING)
			continue;
		part_created_paths(env->table, c->queue[i], &c->directories[i], files);
		for (int k = 0; k < PART_CREATED_FILES && c->err == OK; k++) {
			c->err = env->disk->calls->open(env->disk, files[k].s, 0, &file);
			if (c->err == OK)
				submit_sync(c, DISK_SYNC, file, NULL);
		}
		submit_sync(c, DISK_SYNC_DIR, -1, c->directories[i].s);
	}
	submit_sync(c, c->large ? DISK_SYNC_ALL : DISK_SYNC_DIR, -1, env->log_dir);
}

static void create_files(struct loop_timer *timer)
{
	struct creator *c = timer->user;
	struct role_env *env = c->st->env;
	uint64_t until_us = env->clock->mono_us(env->clock) + STEP_US;
	uint32_t threshold = c->large_unsupported ? 0 : env->disk->sync_all_from;

	expiry_time_store_if_due(c->st);	/* no copy of this directory has records without a time */
	c->large = c->batch_n > SMALL_BATCH || (threshold != 0 && c->queue_n * (PART_CREATED_FILES + 1) >= threshold);
	while (c->batch_n < c->queue_n && c->batch_n < (c->large ? LARGE_BATCH : SMALL_BATCH)) {
		uint32_t slot = c->queue[c->batch_n];

		if (env->clock->mono_us(env->clock) > until_us) {
			step_soon(c);
			return;
		}
		if (part_create_files(env->table, slot) == OK) {
			c->batch_n++;
			continue;
		}
		c->queue[c->batch_n] = c->queue[--c->queue_n];
		storage_created(c->st, slot, false);
	}
	if (c->batch_n > 0)
		sync_batch(c);
}

void create_start(struct storage *st)
{
	st->creator = mem_alloc(sizeof *st->creator);
	st->creator->st = st;
	st->creator->timer = (struct loop_timer){ .fire = create_files, .user = st->creator };
}

bool create_enqueue(struct storage *st, uint32_t slot)
{
	struct creator *c = st->creator;

	if (!c || !part_slot_is_new(st->env->table, slot))
		return false;
	if (c->queue_n == c->queue_cap) {
		c->queue_cap = c->queue_cap * 2 + 64;
		c->queue = mem_resize(c->queue, c->queue_cap * sizeof *c->queue);
	}
	c->queue[c->queue_n++] = slot;
	if (c->queue_n == 1)
		step_soon(c);
	return true;
}

bool create_idle(const struct storage *st)
{
	return st->creator->queue_n == 0;
}
