/*
 * backup_waits.h - what the other processes of a broker do for the tier process's backup (docs/internals/backup.md).
 *
 *   BELL_BARRIER_ASKED     the round for which commits are to wait; 0: none. By the tier process
 *   BELL_BARRIER_DRAINED   the last round in which the commits from before that have got all their markers
 *   BELL_BARRIER_BROKEN    the last round in which a later commit has gone on; stored before it does
 *   BELL_BACKUP_STORED_MS  monotonic: what this broker led then is in the store; 0: it makes no backup
 *   BELL_BACKUP_HOLD_MS    monotonic: until then no compaction is to begin
 *   BELL_COMPACTIONS       how many have begun. Each is counted after it has chosen its segments
 */
#ifndef BROKER_BACKUP_WAITS_H
#define BROKER_BACKUP_WAITS_H

#include "base/conf.h"
#include "broker/volume.h"
#include "meta/backups.h"

#define BACKUP_BARRIER_US 45000		/* with a late timer, a commit still waits for less than 50 ms */

static inline bool backup_has_room_to_wait(struct role_env *env)
{
	struct disk_space space = volume_space(env);

	return space.free_bytes >= (uint64_t)backup_reserved_bytes((int64_t)(space.total_bytes & INT64_MAX));
}

/* Records and tombstones expire as if the time were so much earlier, so that none goes before it is in the store. */
static inline int64_t backup_lag_ms(struct role_env *env)
{
	int64_t stored_ms = (int64_t)atomic_load(bell_word(env->bells, BELL_BACKUP_STORED_MS));

	if (stored_ms == 0 || !backup_has_room_to_wait(env))
		return 0;
	int64_t lag_ms = (int64_t)(env->clock->mono_us(env->clock) / 1000) + 1 - stored_ms;
	int64_t most_ms = conf_int(env->conf, "backup.wait.max.ms");

	return lag_ms < most_ms ? lag_ms : most_ms;
}

static inline bool backup_holds_compaction(struct role_env *env)
{
	uint64_t until_ms = atomic_load(bell_word(env->bells, BELL_BACKUP_HOLD_MS));

	return until_ms != 0 && env->clock->mono_us(env->clock) / 1000 < until_ms && backup_has_room_to_wait(env);
}

#endif
