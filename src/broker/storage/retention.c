/*
 * retention.c - what the storage process takes off the disk: segments that are too old or too many,
 * their files one after the other; and whether the disk is full.
 */
#include <stdatomic.h>
#include <string.h>

#include "base/mem.h"
#include "broker/backup_waits.h"
#include "broker/storage/storage.h"
#include "part/recovery/damage.h"
#include "part/tier.h"

#define WORK_US 5000			/* in one turn */
#define PAUSE_US 1000
#define CROWDED_US 20000		/* until some files have gone */
#define TRIES 200			/* of a partition that others append to all the time */
#define FULL_BYTES (1u << 20)		/* less free than this: appends are refused or soon will be */
#define ROOM_BYTES (16u << 20)		/* a full disk has room again with so much free, */
#define ROOM_SHARE 16			/* or with this part of a small one, */
#define ROOM_US 2000000			/* and when no append has failed for so long */

static void unlink_next(struct storage *st);

static void unlinked(struct disk_op *op, int err)
{
	struct storage *st = op->buf;

	st->unlink_failed |= err != OK;	/* it is looked for again at the next run */
	mem_free(st->unlinking);
	st->unlinking = NULL;
	unlink_next(st);
}

static void unlink_next(struct storage *st)
{
	if (st->unlinking || st->n_garbage == 0)
		return;
	st->unlinking = st->garbage[--st->n_garbage];
	st->unlink_op = (struct disk_op){ .what = DISK_UNLINK, .path = st->unlinking, .buf = st, .done = unlinked };
	st->env->disk->calls->submit(st->env->disk, &st->unlink_op);
}

static void on_garbage(void *ctx, const char *path)
{
	struct storage *st = ctx;
	bool known = st->unlinking && strcmp(st->unlinking, path) == 0;

	for (int i = 0; i < st->n_garbage && !known; i++)
		known = strcmp(st->garbage[i], path) == 0;
	if (!known && st->n_garbage < GARBAGE_MAX)
		st->garbage[st->n_garbage++] = mem_strdup(path, strlen(path));
	else if (!known)
		st->crowded = true;
}

bool retention_slot(struct storage *st, uint32_t slot, bool by_age)
{
	struct part_table *t = st->env->table;
	struct cluster_time time = cluster_time(st->env);
	int64_t now = time.now_ms;
	struct image_topic topic;
	struct part_conf conf;
	uint64_t bytes, wake = 0;
	bool awaits_snapshot = false;

	if (part_slot_state(t, slot) != PART_ONLINE || !storage_conf(st, slot, &conf, &topic))
		return true;
	bool is_paused = (now - time.expiry_lag_ms < topic.conf.retention_paused_until_ms ||
			  topic_is_restoring(topic.mirror)) && backup_has_room_to_wait(st->env);
	struct part_retention keep = {
		/* WHY: records may be old when they come. Who reads them at once has until the next run for all. */
		.retention_ms = by_age && !is_paused ? topic.conf.retention_ms : -1,
		.retention_bytes = by_age || topic.conf.retention_bytes > 0 ? topic.conf.retention_bytes : -1,
		.del = (topic.conf.cleanup & CLEANUP_DELETE) != 0,
		.has_local = topic.conf.tiered && !topic.conf.copy_disabled,
		.local_ms = topic.conf.local_retention_ms, .local_bytes = topic.conf.local_retention_bytes,
		.expiry_lag_ms = time.expiry_lag_ms + backup_lag_ms(st->env), .rolls_for_local = by_age,
		.awaits_snapshot = &awaits_snapshot,
	};
	if (by_age)
		part_check_active_segment(t, slot);
	int err = part_roll_if_due(t, slot, &conf, now, &wake);

	bell_mark_mask(st->env->bells, wake, slot);
	wake = 0;
	err = part_retain(t, slot, &conf, &keep, now, on_garbage, st, &bytes, &wake);
	bell_mark_mask(st->env->bells, wake, slot);
	if (err != OK && err != E_AGAIN && err != E_NOENT)
		storage_say(st, slot, "retention failed", err, NULL);
	unlink_next(st);
	if (keep.has_local)		/* it verifies the segments that are due */
		bell_mark(st->env->bells, PROC_TIER, slot);
	if (awaits_snapshot && !st->full)	/* only a very short local retention is that early */
		st->checkpoint_due = st->unsettled = true;
	if (err == OK)
		storage_kept(st, slot, bytes);
	st->retained = err == OK ? bytes / conf.segment_bytes : 0;
	return err != E_AGAIN;
}

void retention_follow_tier(struct storage *st, uint32_t slot)
{
	uint64_t stamp = part_tier_stamp(st->env->table, slot);

	if (stamp == 0)
		return;
	struct slot *s = storage_slot(st, slot);
	uint64_t now = st->env->clock->mono_us(st->env->clock);

	stamp = stamp << 1 | st->full;
	if (stamp == s->kept_tier || !st->im || st->draining)
		return;
	if (now < s->rest_until_us) {
		st->unsettled = true;	/* the next tick looks again */
		return;
	}
	st->crowded = false;
	if (retention_slot(st, slot, false) && !st->crowded)
		s->kept_tier = stamp;
	else
		st->unsettled = true;
	s->rest_until_us = now + st->retained * RETENTION_REST_US;
}

void retention_all(struct storage *st)
{
	if (st->retaining)
		return;
	st->retaining = true;
	st->retain_at = 0;
	st->env->loop->calls->timer_set(st->env->loop, &st->retain, 0);
}

/* Some files of each segment are opened: syncs, for which producers wait, have their turn between. */
void retention_next(struct loop_timer *timer)
{
	struct storage *st = timer->user;
	struct clock *clock = st->env->clock;
	uint64_t until = clock->mono_us(clock) + WORK_US;
	uint32_t end = part_slots_end(st->env->table);

	while (st->retain_at < end && clock->mono_us(clock) < until && !(st->crowded && st->n_garbage > 0)) {
		st->crowded = false;
		if (!retention_slot(st, st->retain_at, true) && ++st->retain_tries < TRIES)
			break;
		st->retain_tries = 0;
		/* WHY the same again: small segments may go faster than so many files a run. */
		st->retain_at += !st->crowded || st->unlink_failed;
		st->unlink_failed = false;
	}
	st->retaining = st->retain_at < end;
	if (st->retaining)
		st->env->loop->calls->timer_set(st->env->loop, timer, st->crowded ? CROWDED_US : PAUSE_US);
}

/* Failed appends count too, since a quota does not show in the free space. */
static bool is_disk_full(struct storage *st, const struct disk_space *space)
{
	uint64_t now = st->env->clock->mono_us(st->env->clock);
	uint64_t room = space->total_bytes / ROOM_SHARE < ROOM_BYTES ? space->total_bytes / ROOM_SHARE : ROOM_BYTES;
	struct part_counts counts;

	part_counts(st->env->table, &counts);
	if (counts.no_space != st->no_space && st->ticks > 0)
		st->full_until_us = now + ROOM_US;
	st->no_space = counts.no_space;
	return now < st->full_until_us || space->free_bytes < FULL_BYTES || (st->full && space->free_bytes < room);
}

void retention_watch(struct storage *st)
{
	struct role_env *env = st->env;
	struct disk_space space;

	if (env->disk->calls->space(env->disk, env->log_dir, &space) != OK)
		return;
	bool full = is_disk_full(st, &space);

	atomic_store(bell_word(env->bells, BELL_DISK_FULL), full);
	if (full && !st->full)
		env->log(env, 3, "the disk of the log directory is full: appends are refused, reads go on",
			 env->log_dir, "Delete topics, shorten retention.ms or retention.bytes, or add space.");
	else if (!full && st->full)
		env->log(env, 1, "the disk of the log directory has space again", env->log_dir, NULL);
	st->full = full;
}
