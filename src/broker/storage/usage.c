/*
 * usage.c - enforces log.dirs.max.bytes: adds up the replicas' segments and the cache of tiered data, and tells the
 * workers when they exceed it.
 *
 * A pass takes a little of each tick. None is needed while the whole file system holds far less than the limit.
 */
#include <stdatomic.h>

#include "base/text.h"
#include "broker/storage/storage.h"

#define STEP_US 10000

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
	st->usage_slot = 0;
	st->usage_bytes = 0;
	if (atomic_exchange(bell_word(env->bells, BELL_OVER_LIMIT), over) == over)
		return;
	text_add(&t, "bytes=");
	text_i64(&t, (int64_t)bytes);
	text_add(&t, " log.dirs.max.bytes=");
	text_i64(&t, (int64_t)limit);
	if (over)
		env->log(env, LOG_WARN, "the volume is full: produce requests are refused", detail,
			 "Raise the limit, shorten the retention, or delete records.");
	else
		env->log(env, LOG_INFO, "the volume has room again", NULL, NULL);
}

void usage_step(struct storage *st)
{
	struct role_env *env = st->env;
	uint64_t limit = image_limits(st->im).log_bytes, until_us = env->clock->mono_us(env->clock) + STEP_US, bytes;
	struct disk_space space = { 0 };
	bool is_measured = env->disk->calls->space(env->disk, env->log_dir, &space) == OK;

	if (limit == 0 || (is_measured && space.total_bytes - space.free_bytes < limit / 2)) {	/* it may compress */
		publish_usage(st, space, space.total_bytes - space.free_bytes, limit);
		return;
	}
	for (; st->usage_slot < part_slots_end(env->table); st->usage_slot++) {
		if (env->clock->mono_us(env->clock) > until_us)
			return;
		if (part_slot_state(env->table, st->usage_slot) == PART_ONLINE &&
		    part_log_bytes(env->table, st->usage_slot, &bytes) == OK)
			st->usage_bytes += bytes;
	}
	publish_usage(st, space, st->usage_bytes + atomic_load(bell_word(env->bells, BELL_TIER_CACHE_BYTES)), limit);
}
