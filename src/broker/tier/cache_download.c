/* cache_download.c - see cache_download.h. */
#include "broker/tier/cache_download.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/vector.h"

#define BLOCK_BYTES (16U << 10)		/* a block ends with the batch that reaches it */
#define BLOCKS_STEP 64
#define WRITE_BYTES_MAX ((size_t)1 << 20)	/* of the disk port */

static void partial_path(const struct tier_download *d, struct log_path *ret)
{
	tier_file_locate(ret, d->env, d->file);
	log_path_add(ret, ".part");
}

static void set_fault(struct tier_download *d, enum tier_download_fault fault, int err)
{
	if (d->fault == TIER_FAULT_NONE && err != OK) {
		d->fault = fault;
		d->err = err;
	}
}

static void add_batch(struct tier_download *d, const struct log_head *h)
{
	struct tier_file *f = d->file;

	if (f->blocks_n == 0 || d->batch_position - f->blocks[f->blocks_n - 1].position >= BLOCK_BYTES) {
		if (f->blocks_n % BLOCKS_STEP == 0)
			vector_resize(f->blocks, f->blocks_n + BLOCKS_STEP);
		f->blocks[f->blocks_n++] = (struct tier_block){ .max_timestamp = -1, .position = d->batch_position };
	}
	struct tier_block *block = &f->blocks[f->blocks_n - 1];

	block->end = h->last_offset + 1;
	if (h->max_timestamp > block->max_timestamp)
		block->max_timestamp = h->max_timestamp;
	d->batch_position += h->bytes;
}

static int split_batches(struct tier_download *d, const uint8_t *p, size_t len)
{
	int err;

	while ((err = tier_splitter_next(&d->splitter, &p, &len)) == OK)
		add_batch(d, &d->splitter.head);
	return err == E_SHORT ? OK : err;
}

/* Off the loop, which reads only `received` until on_done(). */
static bool on_data(struct store_op *op, const void *data, size_t len)
{
	struct tier_download *d = op->user;
	struct disk *disk = d->env->disk;

	for (const uint8_t *p = data; len > 0 && d->fault == TIER_FAULT_NONE;) {
		struct disk_piece piece = { p, min(len, WRITE_BYTES_MAX) };

		d->crc = crc32c(d->crc, p, piece.len);
		set_fault(d, TIER_FAULT_BYTES, split_batches(d, p, piece.len));
		set_fault(d, TIER_FAULT_DISK, disk->calls->pwritev(disk, d->handle, &piece, 1, d->received));
		d->received += (uint32_t)piece.len;
		p += piece.len;
		len -= piece.len;
	}
	return d->fault == TIER_FAULT_NONE;
}

static int check_run(const struct tier_download *d)
{
	if (d->received != d->run.bytes || d->crc != d->run.crc)
		return E_CRC;
	return d->batch_position == d->run.bytes && d->splitter.head.last_offset + 1 == d->run.end ? OK : E_BAD;
}

static void on_done(struct store_op *op, int err)
{
	struct tier_download *d = op->user;
	struct disk *disk = d->env->disk;
	struct log_path partial;
	struct log_path path;

	disk->calls->close(disk, d->handle);
	set_fault(d, TIER_FAULT_STORE, err);
	set_fault(d, TIER_FAULT_BYTES, check_run(d));
	partial_path(d, &partial);
	tier_file_locate(&path, d->env, d->file);
	if (d->fault == TIER_FAULT_NONE)
		set_fault(d, TIER_FAULT_DISK, disk->calls->rename(disk, partial.s, path.s));
	if (d->fault != TIER_FAULT_NONE)
		(void)disk->calls->unlink(disk, partial.s);
	d->done(d);
}

static int create_file(struct tier_download *d)
{
	struct disk *disk = d->env->disk;
	struct log_path directory;
	struct log_path path;

	partial_path(d, &path);
	int err = disk->calls->open(disk, path.s, DISK_CREATE | DISK_TRUNC, &d->handle);

	if (err != E_NOENT || d->file->in_memory)
		return err;
	tier_file_path(&directory, d->env->log_dir, NULL);
	err = disk->calls->mkdir(disk, directory.s);
	return err != OK ? err : disk->calls->open(disk, path.s, DISK_CREATE | DISK_TRUNC, &d->handle);
}

bool tier_download_start(struct tier_download *d)
{
	set_fault(d, TIER_FAULT_DISK, create_file(d));
	if (d->fault != TIER_FAULT_NONE)
		return false;
	/* Writing into reserved blocks is cheaper. If there is no room, the first write tells. */
	(void)d->env->disk->calls->reserve(d->env->disk, d->handle, 0, d->run.bytes);
	d->splitter.skips_crc = true;
	d->op = (struct store_op){ .action = STORE_GET, .key = d->key, .done = on_done, .user = d,
				   .get = { .off = d->run.position, .len = d->run.bytes, .on_data = on_data } };
	d->env->store->calls->submit(d->env->store, &d->op);
	return true;
}
