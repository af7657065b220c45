/*
 * journal.c - runs the rounds of the journal (part/journal/journal.h): one at a time, for all partitions that were
 * appended to since the last one began.
 *
 * While the disk syncs quickly the process waits for it, which saves two thread switches a round. On a slower disk the
 * sync runs off the loop.
 *
 * A sync in place writes two blocks besides the records and takes longer, but the records are written once. So a busy
 * partition is synced in place as soon as its appends pile up between rounds, as they do when the disk is the limit.
 */
#include "part/journal/journal.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/limit.h"
#include "broker/storage/storage.h"

#define FILE_BYTES (64U << 20)
#define TAIL_BYTES (64U << 10)		/* a longer tail is synced in place rather than written twice */
#define BUSY_TAIL_BYTES (24U << 10)	/* the same of a busy partition: more than one batch of the default size */
#define ROTATE_TICKS 10			/* 5 s */
#define QUICK_SYNC_US 2000

struct journaler {
	struct task task;		/* writes a reset */
	struct log_syncs *reset_syncs;
	struct storage *st;
	struct slot_queue queue;
	struct sync_wait *waits;	/* of the round */
	uint32_t waits_n, waits_capacity;
	struct disk_op op;
	bool syncing;			/* off the loop */
	bool recycle_due, rotate_due;
	bool resetting;			/* a file; its task or its syncs are in flight */
	uint64_t full_log_us;		/* broker/limit.h */
	bool failing;			/* it was logged */
	uint64_t began_us, took_us;	/* of the last write and sync; 0: not known */
};

int journal_start(struct storage *st)
{
	struct role_env *env = st->env;
	struct part_journal_conf conf = { FILE_BYTES, TAIL_BYTES, rng_next(&env->rng) };
	struct part_journal_opened opened;
	char line[80];
	int err = part_journal_open(env->table, &conf, &opened);

	if (err != OK) {
		env->log(env, LOG_ERROR, "the journal of the log directory cannot be read", err_text(err),
			 err == E_VERSION ? "A newer release wrote it. Start that release and stop it cleanly." :
			 "Check the disk and the permissions of moldau-journal.* in log.dirs. Do not remove these "
			 "files: they hold acknowledged records.");
		return err;
	}
	st->journaler = mem_alloc(sizeof *st->journaler);
	st->journaler->st = st;
	(void)snprintf(line, sizeof line, "partitions=%u failed=%u", opened.replayed, opened.failed);
	if (opened.replayed + opened.failed > 0)
		env->log(env, opened.failed > 0 ? LOG_WARN : LOG_INFO, "the journal was replayed", line, NULL);
	if (opened.damaged)
		env->log(env, LOG_ERROR,
			 "a journal file is damaged; after a power loss, the last records may be missing",
			 env->log_dir, "Check the disk.");
	return OK;
}

void journal_enqueue(struct storage *st, uint32_t slot)
{
	struct journaler *j = st->journaler;
	struct slot *s = storage_slot(st, slot);

	if (s->queued)
		return;
	s->queued = true;
	slot_queue_push(&j->queue, slot);
}

static void sync_instead(void *ctx, uint32_t slot)
{
	sync_in_place(ctx, slot);
}

static void finish_round(struct journaler *j, int err)
{
	struct role_env *env = j->st->env;

	j->took_us = env->clock->mono_us(env->clock) - j->began_us;
	j->syncing = false;
	if (err != OK && !j->failing)
		env->log(env, LOG_WARN, "the journal cannot be written, so partitions are synced one by one",
			 err_text(err), NULL);
	j->failing = err != OK;
	part_journal_finish(env->table, err, sync_instead, j->st);
	for (uint32_t i = 0; i < j->waits_n && err == OK; i++)
		sync_observe_wait(j->st, j->waits[i]);
}

static void on_synced(struct disk_op *op, int err)
{
	finish_round(op->buf, err);
}

static void on_reset(void *ctx)
{
	struct journaler *j = ctx;

	j->resetting = false;
	part_journal_end_reset(j->st->env->table);
}

static void write_reset(struct task *task, const struct housekeeper *h)
{
	struct journaler *j = TASK_OWNER(task, struct journaler);

	(void)h;
	j->reset_syncs = part_journal_write_reset(j->st->env->table);
}

static void on_reset_written(struct task *task, struct storage *st)
{
	struct journaler *j = TASK_OWNER(task, struct journaler);

	log_syncs_submit(j->reset_syncs, st->env->disk, on_reset, j);
}

static void recycle_files(struct journaler *j)
{
	j->resetting = part_journal_begin_reset(j->st->env->table, j->rotate_due);
	j->recycle_due = j->rotate_due = false;
	if (j->resetting)
		housekeeping_submit(j->st, &j->task, write_reset, on_reset_written);
}

static void take_wait(struct journaler *j, struct slot *s)
{
	if (j->waits_n == j->waits_capacity) {
		j->waits_capacity = j->waits_capacity * 2 + 64;
		j->waits = mem_resize(j->waits, j->waits_capacity * sizeof *j->waits);
	}
	j->waits[j->waits_n++] = s->wait;
	s->wait.since_us = 0;
}

static void fill_round(struct journaler *j)
{
	static const struct limit full = {
		COUNT_LIMIT_JOURNAL, LOG_WARN, "the journal has no room, so partitions are synced one by one",
		"If this goes on, spread the load over more brokers, or give log.dirs a faster disk."
	};
	struct storage *st = j->st;

	j->waits_n = 0;
	for (uint32_t left = j->queue.n; left > 0; left--) {	/* a sync in place may queue its slot again */
		uint32_t slot = slot_queue_peek(&j->queue);
		const struct slot *s = storage_slot(st, slot);
		uint32_t tail_bytes = s->is_busy ? BUSY_TAIL_BYTES : TAIL_BYTES;
		int err = s->is_owned ? E_AGAIN : part_journal_add(st->env->table, slot, tail_bytes);

		if (err == E_SHORT)
			break;
		(void)slot_queue_pop(&j->queue);
		storage_slot(st, slot)->queued = false;
		if (err == OK)
			take_wait(j, storage_slot(st, slot));
		if (err == E_NOSPC)
			limit_report(st->env, &full, &j->full_log_us, NULL);
		if (err != OK && err != E_AGAIN)
			sync_in_place(st, slot);
	}
}

bool journal_run_round(struct storage *st)
{
	struct journaler *j = st->journaler;
	struct role_env *env = st->env;
	int file;
	int err;

	if (j->syncing)
		return false;
	if (j->recycle_due && !j->resetting && !st->draining)
		recycle_files(j);
	if (j->queue.n == 0)
		return false;
	fill_round(j);
	j->began_us = env->clock->mono_us(env->clock);
	if (!part_journal_write(env->table, &file, &err))
		return j->queue.n > 0;
	if (err != OK || (j->took_us > 0 && j->took_us < QUICK_SYNC_US)) {
		finish_round(j, err != OK ? err : env->disk->calls->sync(env->disk, file));
		return j->queue.n > 0;
	}
	j->syncing = true;
	j->op = (struct disk_op){ .what = DISK_SYNC, .lane = DISK_LANE_JOURNAL, .file = file, .buf = j,
				  .done = on_synced };
	env->disk->calls->submit(env->disk, &j->op);
	return false;
}

void journal_tick(struct storage *st)
{
	st->journaler->recycle_due = true;
	st->journaler->rotate_due |= st->ticks % ROTATE_TICKS == 0;
}

bool journal_idle(const struct storage *st)
{
	return !st->journaler->syncing && !st->journaler->resetting && st->journaler->queue.n == 0;
}

void journal_stop(struct storage *st)
{
	part_journal_recycle(st->env->table, false);
	part_journal_recycle(st->env->table, true);
}
