/* position.c - makes the agent's position in the metadata durable (log/position.h), so that the agent never waits for
 * the disk. */
#include "log/position.h"

#include "broker/storage/storage.h"

static void on_synced(struct disk_op *op, int err)
{
	struct storage *st = op->buf;
	struct position_copy *c = &st->position;
	struct disk *d = st->env->disk;

	if (op->what == DISK_SYNC)
		d->calls->close(d, op->file);
	if (err == OK && op->what == DISK_SYNC && !c->has_durable_name) {
		*op = (struct disk_op){ .what = DISK_SYNC_DIR, .path = st->env->log_dir, .buf = st, .done = on_synced };
		d->calls->submit(d, op);
		return;
	}
	c->syncing = false;
	c->has_durable_name |= err == OK;
	if (err == OK)
		position_copy_if_changed(st);
	else
		c->zxid = 0;		/* the next tick tries again */
}

static void copy_position(struct task *task, const struct housekeeper *h)
{
	struct position_copy *c = TASK_OWNER(task, struct position_copy);
	struct position p;

	c->err = position_read(h->disk, h->run_dir, POSITION_IN_RUN_DIR, &p);
	if (c->err == OK && ((p.era == c->era && p.zxid == c->zxid) || !uuid_eq(&p.directory, &c->directory_id)))
		c->err = E_EXIST;
	if (c->err == OK)
		c->err = position_write(h->disk, h->log_dir, POSITION_IN_LOG_DIR, &p, &c->op.file);
	if (c->err != OK)
		return;
	c->era = p.era;
	c->zxid = p.zxid;
}

static void on_copied(struct task *task, struct storage *st)
{
	struct position_copy *c = TASK_OWNER(task, struct position_copy);

	c->syncing = c->err == OK;
	if (c->syncing) {
		c->op = (struct disk_op){ .what = DISK_SYNC, .file = c->op.file, .buf = st, .done = on_synced };
		st->env->disk->calls->submit(st->env->disk, &c->op);
	} else if (c->is_due_again) {
		position_copy_if_changed(st);
	}
}

void position_copy_if_changed(struct storage *st)
{
	struct position_copy *c = &st->position;

	c->is_due_again = c->syncing;
	if (c->syncing)
		return;
	c->syncing = true;
	c->directory_id = st->directory_id;
	housekeeping_submit(st, &c->task, copy_position, on_copied);
}
