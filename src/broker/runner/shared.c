/*
 * shared.c - the partition table and the cluster images in shared memory. See shared.h.
 *
 *   <run_dir>/image-<generation>   one immutable image; BELL_IMAGE_GEN names the newest
 *   <run_dir>/table.id             identity of the table that the agent opened; valid once BELL_TABLE_GEN is set
 */
#include "broker/runner/shared.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "log/log.h"
#include "meta/image.h"

#define IMAGES_KEPT 4
#define IMAGE_MAP_TRIES 3		/* an image can be removed between reading its generation and mapping it */
#define PATH_BYTES 600
#define LEVEL_INFO 1
#define LEVEL_WARN 2

struct mapped_image {
	struct mapped_image *next;
	struct image *im;
	const void *mem;
	size_t bytes;
};

/* ---- images ---- */

static void image_path(const struct runner *r, uint64_t gen, char ret[PATH_BYTES])
{
	snprintf(ret, PATH_BYTES, "%s/image-%llu", r->env.run_dir, (unsigned long long)gen);
}

static int map_image(struct role_env *env, struct image **ret)
{
	struct runner *r = (struct runner *)env;
	char path[PATH_BYTES];

	for (int i = 0; i < IMAGE_MAP_TRIES; i++) {
		uint64_t gen = atomic_load(bell_word(env->bells, BELL_IMAGE_GEN));
		struct mapped_image m = { .next = r->images };

		image_path(r, gen, path);
		if (gen == 0 || r->shm->calls->map_ro(r->shm, path, &m.mem, &m.bytes) != OK)
			continue;
		int err = image_open(m.mem, m.bytes, &m.im);

		if (err != OK) {
			r->shm->calls->unmap(r->shm, m.mem, m.bytes);
			return err;
		}
		r->images = mem_alloc(sizeof m);
		*r->images = m;
		*ret = m.im;
		return OK;
	}
	return E_AGAIN;
}

static void unmap_image(struct role_env *env, struct image *im)
{
	struct runner *r = (struct runner *)env;

	for (struct mapped_image **at = &r->images; *at; at = &(*at)->next)
		if ((*at)->im == im) {
			struct mapped_image *m = *at;

			*at = m->next;
			image_close(im);
			r->shm->calls->unmap(r->shm, m->mem, m->bytes);
			mem_free(m);
			return;
		}
}

static int publish_image(struct role_env *env, const void *block, size_t bytes)
{
	struct runner *r = (struct runner *)env;
	uint64_t gen = atomic_load(bell_word(env->bells, BELL_IMAGE_GEN)) + 1;
	char path[PATH_BYTES];

	image_path(r, gen, path);
	int err = r->shm->calls->write(r->shm, path, block, bytes);

	if (err != OK)
		return err;
	atomic_store(bell_word(env->bells, BELL_IMAGE_GEN), gen);
	if (gen > IMAGES_KEPT) {
		image_path(r, gen - IMAGES_KEPT, path);
		(void)r->shm->calls->clear(r->shm, path);
	}
	for (int i = 0; i < env->workers; i++)
		bell_nudge(env->bells, (unsigned)i);
	for (int i = 0; i < env->groups; i++)
		bell_nudge(env->bells, PROC_GROUPS + (unsigned)i);
	bell_nudge(env->bells, PROC_STORAGE);
	bell_nudge(env->bells, PROC_FETCHER);
	return OK;
}

/* ---- the partition table ---- */

static int grow_table(void *ctx, uint64_t off, uint64_t len)
{
	struct runner *r = ctx;

	return r->shm->calls->grow(r->shm, r->table_handle, off, len);
}

static void mark_waiters(void *ctx, uint32_t slot, uint64_t mask)
{
	bell_mark_mask(((struct runner *)ctx)->env.bells, mask, slot);
}

static int attach_table(struct runner *r, const struct part_id *id, void *mem)
{
	int err = part_table_attach(mem, id, r->env.proc, r->env.disk, r->env.lock, r->env.log_dir, grow_table, r,
				    &r->env.table);

	if (err == OK)
		part_on_wake(r->env.table, mark_waiters, r);
	return err;
}

/* Creates a table of the next generation, which is recorded in the log directory first. */
static int create_table(struct runner *r, struct part_id *id)
{
	struct log_dir_meta meta;
	void *mem = NULL;
	int err = log_dir_meta_read(r->env.disk, r->env.log_dir, &meta);

	if (err != OK)
		return err;
	err = r->shm->calls->clear(r->shm, r->table_path);
	if (err != OK)
		return err;
	meta.table_generation++;
	id->generation = meta.table_generation;
	err = log_dir_meta_write(r->env.disk, r->env.log_dir, &meta);
	if (err == OK)
		err = r->shm->calls->map(r->shm, r->table_path, part_table_bytes(&r->limits), true, &mem,
					 &r->table_handle);
	if (err == OK)
		err = part_table_format(mem, &r->limits, id, r->env.lock, grow_table, r);
	return err == OK ? attach_table(r, id, mem) : err;
}

/* Maps and attaches an existing table. E_RANGE: its size is not what the settings ask for. */
static int attach_existing_table(struct runner *r, const struct part_id *id)
{
	struct part_limits has;
	const void *header;
	void *mem = NULL;
	size_t bytes;
	int err = r->shm->calls->map_ro(r->shm, r->table_path, &header, &bytes);

	if (err != OK)
		return err;
	err = part_table_limits(header, bytes, &has);
	if (err == OK && (has.parts != r->limits.parts || has.producers != r->limits.producers))
		err = E_RANGE;
	r->shm->calls->unmap(r->shm, header, bytes);
	if (err == OK)
		err = r->shm->calls->map(r->shm, r->table_path, part_table_bytes(&has), false, &mem, &r->table_handle);
	return err == OK ? attach_table(r, id, mem) : err;
}

static void table_id_path(const struct runner *r, char ret[PATH_BYTES])
{
	snprintf(ret, PATH_BYTES, "%s/table.id", r->env.run_dir);
}

static int open_table(struct role_env *env, const struct part_id *id, bool create)
{
	struct runner *r = (struct runner *)env;
	struct part_id want = *id;
	char id_path[PATH_BYTES];
	int err = attach_existing_table(r, &want);

	if (err != OK && atomic_load(bell_word(env->bells, BELL_TABLE_GEN)) != 0) {
		env->reset(env, err_text(err));	/* the other processes still use a table that this one cannot read */
		return E_DAMAGED;
	}
	if (err != OK && !create)
		return E_AGAIN;
	if (err != OK) {
		if (err == E_RANGE || err == E_VERSION)
			env->log(env, LEVEL_INFO, "the partition table is made anew", err == E_RANGE ?
				 "partitions.max or producers.max changed" : "it was another release's", NULL);
		else if (err != E_NOENT)
			env->log(env, LEVEL_WARN, "the partition table cannot be trusted and is made anew",
				 err_text(err), NULL);
		err = create_table(r, &want);
	}
	/* An earlier agent may have written the identity already, and the file system may be full by now. */
	table_id_path(r, id_path);
	if (err == OK && atomic_load(bell_word(env->bells, BELL_TABLE_GEN)) != want.generation)
		err = r->shm->calls->write(r->shm, id_path, &want, sizeof want);
	if (err == OK)
		atomic_store(bell_word(env->bells, BELL_TABLE_GEN), want.generation);
	return err;
}

int shared_follow_table(struct runner *r)
{
	char path[PATH_BYTES];
	struct part_id id;
	const void *mem;
	size_t bytes;

	table_id_path(r, path);
	int err = r->shm->calls->map_ro(r->shm, path, &mem, &bytes);

	if (err != OK)
		return err;
	if (bytes == sizeof id)
		memcpy(&id, mem, sizeof id);
	r->shm->calls->unmap(r->shm, mem, bytes);
	return bytes == sizeof id ? attach_existing_table(r, &id) : E_BAD;
}

void shared_init(struct runner *r)
{
	r->table_handle = -1;
	r->env.image_map = map_image;
	r->env.image_unmap = unmap_image;
	r->env.image_publish = publish_image;
	r->env.table_open = open_table;
}
