/* health.c - periodic checks of the partition table and the log directory. */
#include <stdio.h>

#include "base/conf.h"
#include "broker/storage/storage.h"
#include "log/log.h"

#define WATCH_US 60000000u		/* damage and repairs are counted over this time */
#define DAMAGED_MAX 16u			/* records that fail their checks in it: memory is being overwritten */

/* Some damage is repaired record by record; when there is too much of it, nothing in the table is believed. */
void health_check_table(struct storage *st)
{
	struct role_env *env = st->env;
	uint64_t now = env->clock->mono_us(env->clock);
	struct part_counts c;
	char line[200];

	if (part_table_check(env->table) != OK) {
		env->reset(env, "its header was overwritten");
		return;
	}
	part_counts(env->table, &c);
	if (now - st->watched_us > WATCH_US) {
		st->watched = c;
		st->watched_us = now;
		return;
	}
	uint64_t repairs = c.lock_repairs - st->watched.lock_repairs, damaged = c.rebuilt - st->watched.rebuilt;
	uint64_t lost = c.lost_locks - st->watched.lost_locks;

	if (repairs <= (uint64_t)conf_int(env->conf, "table.repairs.max") && damaged <= DAMAGED_MAX && lost == 0)
		return;
	snprintf(line, sizeof line, "within a minute repairs=%llu damaged_records=%llu lost_locks=%llu",
		 (unsigned long long)repairs, (unsigned long long)damaged, (unsigned long long)lost);
	env->reset(env, line);
}

void health_report_evictions(struct storage *st)
{
	struct role_env *env = st->env;
	uint64_t now = env->clock->mono_us(env->clock);
	struct part_counts c;
	char line[120];

	part_counts(env->table, &c);
	uint64_t evicted = c.producers_evicted - st->evictions.producers_evicted;
	uint64_t refused = c.unverified - st->evictions.unverified;

	if (evicted + refused == 0 || (st->evictions_us != 0 && now - st->evictions_us < WATCH_US))
		return;
	snprintf(line, sizeof line, "evicted=%llu refused_batches=%llu", (unsigned long long)evicted,
		 (unsigned long long)refused);
	env->log(env, LOG_WARN, "producer states are evicted; a batch that may be a retry of one is refused", line,
		 "Raise producers.max, lower producer.id.expiration.ms, or let applications reuse their producers.");
	st->evictions = c;
	st->evictions_us = now;
}

static void read_directory_id(struct task *task, const struct housekeeper *h)
{
	struct directory_check *c = TASK_OWNER(task, struct directory_check);
	struct log_dir_meta meta;

	c->err = log_dir_meta_read(h->disk, h->log_dir, &meta);
	if (c->err == OK)
		c->found = meta.dir_id;
}

/* Writes to the open files of a deleted directory still succeed, so this broker would stay in sync and count as a
 * durable copy. It stops instead, and its next start deals with the empty directory. A single miss is tolerated. */
static void on_directory_id(struct task *task, struct storage *st)
{
	struct directory_check *c = TASK_OWNER(task, struct directory_check);
	struct role_env *env = st->env;

	if (c->err == OK && uuid_is_zero(&st->directory_id))
		st->directory_id = c->found;
	bool missing = c->err == OK ? !uuid_eq(&c->found, &st->directory_id) :
				      c->err == E_NOENT && !uuid_is_zero(&st->directory_id);

	if (missing && c->was_missing) {
		env->log(env, LOG_ERROR, "the log directory was removed or replaced: the broker stops", env->log_dir,
			 "Restore the directory, or start on an empty one, which other replicas then refill.");
		env->loop->calls->stop(env->loop, ROLE_EXIT_DIRECTORY_LOST);
	}
	c->was_missing = missing;
}

void health_check_directory(struct storage *st)
{
	if (!st->directory_check.task.is_pending)
		housekeeping_submit(st, &st->directory_check.task, read_directory_id, on_directory_id);
}
