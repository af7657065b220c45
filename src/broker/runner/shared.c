/*
 * shared.c - the partition table and the cluster images in shared memory. See shared.h.
 *
 *   <run_dir>/image-<generation>   one immutable image, full or a delta; BELL_IMAGE_GEN names the newest
 *   <run_dir>/table.id             identity of the table that the agent opened; valid once BELL_TABLE_GEN is set
 */
#include "broker/runner/shared.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/conf.h"
#include "base/mem.h"
#include "ipc/fetchers.h"
#include "log/log.h"
#include "meta/image.h"
#include "part/recovery/damage.h"

#define IMAGES_KEPT 4
#define IMAGE_MAP_TRIES 3		/* an image can be removed between reading its generation and mapping it */
#define PATH_BYTES 600

struct mapped_image {
	struct mapped_image *next;
	struct image *im, *base;	/* base NULL: it is a full image */
	uint64_t gen;
	uint32_t users;			/* who mapped it, and deltas */
	const void *mem;
	size_t bytes;
};

/* ---- images ---- */

static void image_path(const struct runner *r, uint64_t gen, char ret[PATH_BYTES])
{
	snprintf(ret, PATH_BYTES, "%s/image-%llu", r->env.run_dir, (unsigned long long)gen);
}

static void unmap_image(struct role_env *env, struct image *im)
{
	struct runner *r = (struct runner *)env;

	for (struct mapped_image **at = &r->images; *at;) {
		struct mapped_image *m = *at;

		if (m->im != im) {
			at = &m->next;
			continue;
		}
		if (--m->users > 0)
			return;
		*at = m->next;
		image_close(im);
		r->shm->calls->unmap(r->shm, m->mem, m->bytes);
		im = m->base;		/* mapped earlier, so further down the list */
		mem_free(m);
	}
}

/* Takes over the mapping and the reference to its base. */
static int open_mapping(struct runner *r, struct mapped_image m, struct image **ret)
{
	int err = image_open_delta(m.mem, m.bytes, m.base, &m.im);

	if (err != OK) {
		r->shm->calls->unmap(r->shm, m.mem, m.bytes);
		unmap_image(&r->env, m.base);
		return err;
	}
	m.users = 1;
	m.next = r->images;
	r->images = mem_alloc(sizeof m);
	*r->images = m;
	*ret = m.im;
	return OK;
}

static bool map_file(struct runner *r, uint64_t gen, struct mapped_image *ret)
{
	char path[PATH_BYTES];

	image_path(r, gen, path);
	*ret = (struct mapped_image){ .gen = gen };
	return gen != 0 && r->shm->calls->map_ro(r->shm, path, &ret->mem, &ret->bytes) == OK;
}

/* A process maps and checks a base once, for all its deltas. */
static int map_base(struct runner *r, uint64_t gen, struct image **ret)
{
	struct mapped_image fresh;

	for (struct mapped_image *m = r->images; m; m = m->next)
		if (m->gen == gen) {
			m->users++;
			*ret = m->im;
			return OK;
		}
	return map_file(r, gen, &fresh) ? open_mapping(r, fresh, ret) : E_AGAIN;
}

static int map_image(struct role_env *env, struct image **ret)
{
	struct runner *r = (struct runner *)env;
	int err = E_AGAIN;

	for (int i = 0; i < IMAGE_MAP_TRIES && err == E_AGAIN; i++) {
		struct mapped_image m;

		if (!map_file(r, atomic_load(bell_word(env->bells, BELL_IMAGE_GEN)), &m))
			continue;
		uint64_t base_gen = image_base_gen(m.mem, m.bytes);

		err = base_gen != 0 ? map_base(r, base_gen, &m.base) : OK;
		if (err == OK)
			return open_mapping(r, m, ret);
		r->shm->calls->unmap(r->shm, m.mem, m.bytes);
	}
	return err;
}

static void remove_image(struct runner *r, uint64_t gen)
{
	char path[PATH_BYTES];

	image_path(r, gen, path);
	(void)r->shm->calls->clear(r->shm, path);
}

/* The previous image, which another agent may have published, tells which base is no longer needed. */
static void remove_old_images(struct runner *r, uint64_t gen, uint64_t base_gen)
{
	struct mapped_image previous;

	if (gen > IMAGES_KEPT && gen - IMAGES_KEPT != base_gen)
		remove_image(r, gen - IMAGES_KEPT);
	if (base_gen != 0 || !map_file(r, gen - 1, &previous))
		return;
	uint64_t old_base_gen = image_base_gen(previous.mem, previous.bytes);

	r->shm->calls->unmap(r->shm, previous.mem, previous.bytes);
	if (old_base_gen != 0 && old_base_gen + IMAGES_KEPT < gen)
		remove_image(r, old_base_gen);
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
	remove_old_images(r, gen, image_base_gen(block, bytes));
	for (int i = 0; i < env->workers; i++)
		bell_nudge(env->bells, (unsigned)i);
	bell_nudge(env->bells, PROC_GROUPS);
	bell_nudge(env->bells, PROC_STORAGE);
	fetchers_nudge(env->bells);
	bell_nudge(env->bells, PROC_TIER);
	bell_nudge(env->bells, PROC_REGISTRY);
	if (atomic_exchange(bell_word(env->bells, BELL_MIRRORS), image_has_mirrors(block)) || image_has_mirrors(block))
		bell_nudge(env->bells, PROC_MIRROR);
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

	if (err == OK && !conf_is_set(r->env.conf, "producers.max"))
		part_limit_new_producers(r->env.table, (uint32_t)memory_bound(r->env.budget, MEMORY_PRODUCERS));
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
	memmove(meta.table_marks + 1, meta.table_marks, sizeof meta.table_marks - sizeof *meta.table_marks);
	meta.table_marks[0] = (uint32_t)rng_next(&r->env.rng) | 1;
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

/* A disk that failed under the broker before this one may have been repaired, and has then lost what was not synced. */
static int detach_if_disk_failed(struct runner *r)
{
	struct part_table *table = r->env.table;

	for (uint32_t slot = 0, end = part_slots_end(table); slot < end; slot++)
		if (part_slot_state(table, slot) == PART_OFFLINE && part_damage_state(table, slot) == PART_INTACT) {
			part_table_free(table);
			r->env.table = NULL;
			return E_IO;
		}
	return OK;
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

	if (err == OK && atomic_load(bell_word(env->bells, BELL_TABLE_GEN)) == 0)
		err = detach_if_disk_failed(r);
	if (err != OK && atomic_load(bell_word(env->bells, BELL_TABLE_GEN)) != 0) {
		env->reset(env, err_text(err));	/* the other processes still use a table that this one cannot read */
		return E_DAMAGED;
	}
	if (err != OK && !create)
		return E_AGAIN;
	if (err != OK) {
		if (err == E_RANGE || err == E_VERSION)
			env->log(env, LOG_INFO, "the partition table is rebuilt", err == E_RANGE ?
				 "partitions.max or producers.max changed" : "another release wrote it", NULL);
		else if (err == E_IO)
			env->log(env, LOG_INFO, "the partition table is rebuilt",
				 "replicas were offline after errors of the disk", NULL);
		else if (err != E_NOENT)
			env->log(env, LOG_WARN, "the partition table cannot be trusted and is rebuilt",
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
