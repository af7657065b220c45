/* expiry_time.c - keeps log/expiry_time.h current, so that the agent never waits for the disk. */
#include "log/expiry_time.h"

#include "broker/cluster_time.h"
#include "broker/storage/storage.h"

#define INTERVAL_MS 60000
#define DOUBT_MAX_MS 300000		/* half of a large step */

static void on_synced(struct disk_op *op, int err)
{
	struct storage *st = op->buf;
	struct expiry_time_copy *c = &st->expiry_time;
	struct disk *d = st->env->disk;

	if (op->what == DISK_SYNC)
		d->calls->close(d, op->file);
	if (err == OK && op->what == DISK_SYNC && !c->has_durable_name) {
		*op = (struct disk_op){ .what = DISK_SYNC_DIR, .lane = DISK_LANE_BACKGROUND, .path = st->env->log_dir,
					.buf = st, .done = on_synced };
		d->calls->submit(d, op);
		return;
	}
	c->syncing = false;
	c->has_durable_name |= err == OK;
}

static void write_time(struct task *task, const struct housekeeper *h)
{
	struct expiry_time_copy *c = TASK_OWNER(task, struct expiry_time_copy);

	c->err = expiry_time_write(h->disk, h->log_dir, c->stored_ms, &c->op.file);
}

/* After a failure the file stays older, which only makes expiry wait after the next start. */
static void on_written(struct task *task, struct storage *st)
{
	struct expiry_time_copy *c = TASK_OWNER(task, struct expiry_time_copy);

	c->syncing = c->err == OK;
	if (!c->syncing)
		return;
	c->op = (struct disk_op){ .what = DISK_SYNC, .lane = DISK_LANE_BACKGROUND, .file = c->op.file, .buf = st,
				  .done = on_synced };
	st->env->disk->calls->submit(st->env->disk, &c->op);
}

void expiry_time_store_if_due(struct storage *st)
{
	struct expiry_time_copy *c = &st->expiry_time;
	struct role_env *env = st->env;
	struct cluster_time time = cluster_time(env);
	int64_t ms = time.now_ms - time.expiry_lag_ms;

	/* Expiry may go by a clock that is far behind then. The next start must not take that for a right time. */
	if (time.is_doubtful && time.expiry_lag_ms > DOUBT_MAX_MS)
		return;
	if (c->syncing || ms <= 0 || atomic_load(bell_word(env->bells, BELL_TIME_OFFSET)) == 0 ||
	    (ms < c->stored_ms + INTERVAL_MS && ms > c->stored_ms - INTERVAL_MS))
		return;
	c->stored_ms = ms;
	c->syncing = true;
	housekeeping_submit(st, &c->task, write_time, on_written);
}
