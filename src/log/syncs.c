/* syncs.c - see syncs.h. */
#include "log/syncs.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/vector.h"
#include "log/log.h"

struct log_sync {
	struct disk_op op;		/* first member */
	struct log_path directory;
	int err;
};

static struct log_sync *add_sync(struct log_syncs *s, enum disk_what what, int file)
{
	vector_make_room(s->v, s->n, s->capacity);
	s->v[s->n] = (struct log_sync){ .op = { .what = what, .file = file }, .err = E_AGAIN };
	return &s->v[s->n++];
}

int log_sync_and_close(struct disk *d, struct log_syncs *later, int file)
{
	if (later) {
		(void)add_sync(later, DISK_SYNC, file);
		return OK;
	}
	int err = d->calls->sync(d, file);

	d->calls->close(d, file);
	return err;
}

int log_sync_directory(struct disk *d, struct log_syncs *later, const char *path)
{
	if (!later)
		return d->calls->sync_dir(d, path);
	log_path_init(&add_sync(later, DISK_SYNC_DIR, -1)->directory, path);
	return OK;
}

static void on_synced(struct disk_op *op, int err)
{
	struct log_syncs *s = op->buf;

	((struct log_sync *)op)->err = err;
	if (op->what == DISK_SYNC)
		s->disk->calls->close(s->disk, op->file);
	if (--s->pending == 0)
		s->done(s->ctx);
}

void log_syncs_submit(struct log_syncs *s, struct disk *d, void (*done)(void *ctx), void *ctx)
{
	s->disk = d;
	s->done = done;
	s->ctx = ctx;
	s->pending = s->n;
	if (s->n == 0) {
		done(ctx);
		return;
	}
	for (struct log_sync *sync = s->v; sync < array_end(s->v, s->n); sync++) {
		sync->op.path = sync->directory.s;
		sync->op.buf = s;
		sync->op.done = on_synced;
		d->calls->submit(d, &sync->op);
	}
}

void log_syncs_run(struct log_syncs *s, struct disk *d)
{
	for (uint32_t i = 0; i < s->n; i++) {
		struct log_sync *sync = &s->v[i];

		sync->err = sync->op.what == DISK_SYNC ? log_sync_and_close(d, NULL, sync->op.file) :
							 log_sync_directory(d, NULL, sync->directory.s);
	}
}

int log_syncs_result(const struct log_syncs *s, uint32_t from, uint32_t to)
{
	int err = OK;

	for (uint32_t i = from; i < to; i++)
		if (err == OK || s->v[i].err == E_IO)
			err = s->v[i].err;
	return err;
}

void log_syncs_release(struct log_syncs *s)
{
	mem_free(s->v);
	*s = (struct log_syncs){ .v = NULL };
}
