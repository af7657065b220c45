/* checkpoint.c - periodic checkpoints, whose syncs run off the loop: the journal's rounds go on meanwhile. */
#include "broker/storage/storage.h"
#include "part/recovery/checkpoint.h"

static void report_result(struct storage *st, int err)
{
	st->checkpoint_due |= err == E_AGAIN;
	if (err == OK || err == E_AGAIN)
		return;
	st->quiet_checkpoints = 0;
	st->env->log(st->env, LOG_ERROR, "checkpoint failed", err_text(err), NULL);
}

static void on_synced(void *ctx)
{
	struct storage *st = ctx;

	st->checkpointing = false;
	report_result(st, part_checkpoint_end(st->env->table));
}

void checkpoint_if_due(struct storage *st)
{
	if (!st->checkpoint_due || st->checkpointing || st->draining)
		return;
	st->checkpoint_due = false;
	st->checkpointing = true;
	log_syncs_submit(part_checkpoint_begin(st->env->table), st->env->disk, on_synced, st);
}
