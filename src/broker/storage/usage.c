/*
 * usage.c - watches whether the disk is full, and enforces log.dirs.max.bytes: adds up the replicas' segments and the
 * cache of tiered data, and tells the workers when they exceed it.
 *
 * Compaction writes before it frees anything, so it could never relieve a disk that producers have filled. A disk with
 * compacted logs therefore counts as full while it still has room for a round.
 *
 * A pass takes a little of each tick. None is needed while the whole file system holds far less than the limit.
 */
#include <stdatomic.h>

#include "base/minmax.h"
#include "base/text.h"
#include "broker/storage/storage.h"
#include "broker/volume.h"

#define STEP_US 10000
#define FULL_BYTES (1U << 20)		/* less free than this: appends are refused or soon will be */
#define ROOM_BYTES (16U << 20)		/* a full disk has room again with so much free, */
#define ROOM_SHARE 16			/* or with this part of a small one, */
#define ROOM_US 2000000			/* and when no append has failed for so long */
#define ROUND_FILES_BYTES (16U << 20)	/* indexes and snapshots, and what is appended between two looks */
#define KEPT_SHARE 16			/* no larger part of a disk is kept for compaction */

static uint64_t find_kept_bytes(const struct storage *st, const struct disk_space *space)
{
	uint64_t round_bytes = compact_room_bytes(st);

	if (round_bytes == 0)
		return 0;
	/* A second of appends is kept too, or fast producers would use up the room before the next look. */
	return min(round_bytes + ROUND_FILES_BYTES + st->load.producer_bytes_per_s, space->total_bytes / KEPT_SHARE);
}

/* Failed appends count too, since a quota does not show in the free space. */
static bool is_disk_full(struct storage *st, const struct disk_space *space, uint64_t kept_bytes)
{
	uint64_t usable_bytes = space->free_bytes - min(space->free_bytes, kept_bytes);
	uint64_t now = st->env->clock->mono_us(st->env->clock);
	uint64_t room = min(space->total_bytes / ROOM_SHARE, ROOM_BYTES);
	struct part_counts counts;

	part_counts(st->env->table, &counts);
	if (counts.no_space != st->usage.no_space && st->usage.has_counts)
		st->usage.full_until_us = now + ROOM_US;
	st->usage.no_space = counts.no_space;
	st->usage.has_counts = true;
	return now < st->usage.full_until_us || usable_bytes < FULL_BYTES || (st->full && usable_bytes < room);
}

/* Says once that the disk is full, and once that it no longer is. */
static void publish_fullness(struct storage *st, const struct disk_space *space)
{
	struct role_env *env = st->env;
	uint64_t kept_bytes = find_kept_bytes(st, space);
	bool full = is_disk_full(st, space, kept_bytes);
	enum volume_fullness fullness = VOLUME_HAS_SPACE;

	if (full)
		fullness = kept_bytes > 0 ? VOLUME_KEEPS_ROOM : VOLUME_IS_FULL;
	atomic_store(bell_word(env->bells, BELL_DISK_FULL), fullness);
	if (full && !st->full)
		env->log(env, LOG_ERROR,
			 "the disk of the log directory is full: writes are refused, but reads continue",
			 env->log_dir, "Delete topics, shorten retention.ms or retention.bytes, or add space.");
	else if (!full && st->full)
		env->log(env, LOG_INFO, "the disk of the log directory has space again", env->log_dir, NULL);
	st->full = full;
}

/* For broker/volume.h. */
static void publish_space(struct role_env *env, struct disk_space space, uint64_t bytes, uint64_t limit)
{
	uint64_t allowed = limit > bytes ? limit - bytes : 0;

	if (limit > 0 && (allowed < space.free_bytes || space.total_bytes == 0))
		space = (struct disk_space){ .total_bytes = limit, .free_bytes = allowed };
	atomic_store(bell_word(env->bells, BELL_VOLUME_FREE_BYTES), space.free_bytes);
	atomic_store(bell_word(env->bells, BELL_VOLUME_BYTES), space.total_bytes);
}

static void publish_usage(struct storage *st, struct disk_space space, uint64_t bytes, uint64_t limit)
{
	struct role_env *env = st->env;
	bool over = limit > 0 && bytes > limit;
	char detail[96];
	struct text t = text_open(detail, sizeof detail);

	publish_space(env, space, bytes, limit);
	st->usage.slot = 0;
	st->usage.bytes = 0;
	if (atomic_exchange(bell_word(env->bells, BELL_OVER_LIMIT), over) == over)
		return;
	text_printf(&t, "bytes=%lld log.dirs.max.bytes=%lld", (long long)bytes, (long long)limit);
	if (over)
		env->log(env, LOG_WARN, "the volume is full: produce requests are refused", detail,
			 "Raise the limit, shorten the retention, or delete records.");
	else
		env->log(env, LOG_INFO, "the volume has room again", NULL, NULL);
}

static void measure(struct task *task, const struct housekeeper *h)
{
	struct usage *u = TASK_OWNER(task, struct usage);
	uint64_t until_us = h->clock->mono_us(h->clock) + STEP_US;
	uint64_t bytes;

	u->space = (struct disk_space){ 0 };
	u->has_space = h->disk->calls->space(h->disk, h->log_dir, &u->space) == OK;
	uint64_t used = u->space.total_bytes - u->space.free_bytes;

	u->is_complete = true;
	if (u->limit == 0 || (u->has_space && used < u->limit / 2)) {	/* the file system may compress */
		u->bytes = used;
		return;
	}
	for (; u->slot < part_slots_end(h->table); u->slot++) {
		if (h->clock->mono_us(h->clock) > until_us) {
			u->is_complete = false;
			return;
		}
		if (part_slot_state(h->table, u->slot) == PART_ONLINE &&
		    part_log_bytes(h->table, u->slot, &bytes) == OK)
			u->bytes += bytes;
	}
	u->bytes += atomic_load(bell_word(h->bells, BELL_TIER_CACHE_BYTES));
}

static void on_measured(struct task *task, struct storage *st)
{
	struct usage *u = TASK_OWNER(task, struct usage);

	if (u->has_space)
		publish_fullness(st, &u->space);
	if (!u->has_limit)
		u->bytes = 0;
	else if (u->is_complete)
		publish_usage(st, u->space, u->bytes, u->limit);
}

void usage_step(struct storage *st)
{
	struct usage *u = &st->usage;

	if (u->task.is_pending)
		return;
	u->has_limit = st->im != NULL;
	u->limit = st->im ? image_limits(st->im).log_bytes : 0;
	housekeeping_submit(st, &u->task, measure, on_measured);
}
