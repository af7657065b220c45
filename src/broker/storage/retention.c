/*
 * retention.c - what the storage process takes off the disk: segments that are too old or too many,
 * and their files one after the other.
 */
#include <stdatomic.h>
#include <string.h>

#include "base/mem.h"
#include "broker/backup_waits.h"
#include "broker/problems.h"
#include "broker/storage/storage.h"
#include "log/log.h"
#include "part/recovery/damage.h"
#include "part/tier.h"

#define PASS_PENDING_MAX 8		/* tasks of a pass over all slots */
#define PAUSE_US 1000
#define CROWDED_US 20000		/* until some files have gone */
#define OVERDUE_PASS_US 5000000		/* between passes, while records are refused and expiry lags */
#define OVERDUE_HOLD_MS 12000		/* more than two of those */
#define TRIES 200			/* of a partition that others append to all the time */

struct retention_task {
	struct task task;
	struct retention_task *next;	/* in storage.oldest_retention */
	struct image_conf settings;	/* of the topic at the submission, */
	_Atomic bool is_outdated;	/* which have changed since */
	uint32_t slot;
	enum retention_reason reason;
	uint64_t mark;			/* for kept_seg or kept_tier */
	struct part_conf conf;
	struct part_retention keep;
	int64_t now_ms;
	int err;
	uint64_t bytes;			/* that are left */
	bool awaits_snapshot, keeps_overdue;
	struct buf garbage;		/* paths, each 0-terminated */
	uint32_t garbage_n;
};

static void unlink_next(struct storage *st);

static void unlinked(struct disk_op *op, int err)
{
	struct storage *st = op->buf;

	st->unlink_failed |= err != OK && err != E_NOENT;	/* it is looked for again at the next run */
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

/* False: there is no room for it. */
static bool add_garbage(struct storage *st, const char *path)
{
	bool known = st->unlinking && strcmp(st->unlinking, path) == 0;

	for (int i = 0; i < st->n_garbage && !known; i++)
		known = strcmp(st->garbage[i], path) == 0;
	if (!known && st->n_garbage == GARBAGE_MAX)
		return false;
	if (!known)
		st->garbage[st->n_garbage++] = mem_strdup(path, strlen(path));
	return true;
}

/* ---- on the housekeeping thread ---- */

static void on_garbage(void *ctx, const char *path)
{
	struct retention_task *r = ctx;

	if (r->garbage_n++ < GARBAGE_MAX)
		buf_put(&r->garbage, path, strlen(path) + 1);
}

static void retain(struct task *task, const struct housekeeper *h)
{
	struct retention_task *r = TASK_OWNER(task, struct retention_task);
	uint64_t wake = 0;

	if (atomic_load(&r->is_outdated)) {
		r->err = E_AGAIN;
		return;
	}
	if (r->reason == RETENTION_BY_AGE)
		part_check_active_segment(h->table, r->slot);
	r->err = part_roll_if_due(h->table, r->slot, &r->conf, r->now_ms, &wake);
	housekeeping_wake(h, r->slot, wake);
	r->err = part_retain(h->table, r->slot, &r->conf, &r->keep, r->now_ms, on_garbage, r, &r->bytes, &wake);
	housekeeping_wake(h, r->slot, wake);
}

/* ---- on the loop ---- */

static void continue_pass(struct storage *st);

static void pause_pass(struct storage *st, uint64_t us)
{
	st->retention.is_paused = true;
	st->env->loop->calls->timer_set(st->env->loop, &st->retention.timer, us);
}

/* WHY the same slot again when it is crowded: small segments may go faster than so many files a run. */
static void finish_pass_step(struct storage *st, uint32_t slot, bool was_locked, bool crowded)
{
	struct slot *s = storage_slot(st, slot);

	st->retention.pending--;
	s->is_retention_due = was_locked ? ++s->retention_tries < TRIES : crowded && !st->unlink_failed;
	st->unlink_failed = false;
	if (s->is_retention_due) {
		st->retention.at = slot < st->retention.at ? slot : st->retention.at;
		pause_pass(st, crowded ? CROWDED_US : PAUSE_US);
	}
	continue_pass(st);
}

/* How far expiry lags, if the broker refuses records for lack of space; otherwise 0. */
static int64_t lag_while_full_ms(const struct storage *st)
{
	if (!st->full && !atomic_load(bell_word(st->env->bells, BELL_OVER_LIMIT)))
		return 0;
	return cluster_time(st->env).expiry_lag_ms;
}

static void report_overdue_records(struct storage *st)
{
	int64_t lag_ms = lag_while_full_ms(st);
	char text[CLOCKS_TEXT_BYTES];

	if (lag_ms > 0)
		hold_problem(st->env, &(struct problem){ PROBLEM_FULL_OF_OVERDUE, STR_NULL, st->env->node_id,
							 clocks_describe(-lag_ms, text), OVERDUE_HOLD_MS });
}

static void on_retained(struct task *task, struct storage *st)
{
	struct retention_task *r = TASK_OWNER(task, struct retention_task);
	struct slot *s = storage_slot(st, r->slot);
	uint64_t segments = r->err == OK ? r->bytes / r->conf.segment_bytes : 0;
	bool crowded = r->garbage_n > GARBAGE_MAX;

	must(st->oldest_retention == r);	/* HOUSEKEEPING-1 */
	st->oldest_retention = r->next;
	s->retaining &= (uint8_t)~r->reason;
	if (r->err != OK && r->err != E_AGAIN && r->err != E_NOENT)
		storage_say(st, r->slot, "retention failed", r->err, NULL);
	for (size_t at = 0; at < r->garbage.len; at += strlen((char *)r->garbage.p + at) + 1)
		crowded |= !add_garbage(st, (char *)r->garbage.p + at);
	unlink_next(st);
	if (r->keep.has_local)		/* it verifies the segments that are due */
		bell_mark(st->env->bells, PROC_TIER, r->slot);
	if (r->awaits_snapshot && !st->full)	/* only a very short local retention is that early */
		st->checkpoint_due = st->unsettled = true;
	if (r->keeps_overdue)
		report_overdue_records(st);
	if (r->err == OK)
		storage_kept(st, r->slot, r->bytes);
	if (r->reason == RETENTION_BY_SIZE || r->reason == RETENTION_BY_TIER)
		s->rest_until_us = st->env->clock->mono_us(st->env->clock) + segments * RETENTION_REST_US;
	if (r->reason == RETENTION_BY_SIZE && r->err != E_AGAIN)
		s->kept_seg = r->mark;
	if (r->reason == RETENTION_BY_TIER && r->err != E_AGAIN && !crowded)
		s->kept_tier = r->mark;
	else if (r->reason == RETENTION_BY_TIER)
		st->unsettled = true;
	if (r->reason == RETENTION_BY_AGE)
		finish_pass_step(st, r->slot, r->err == E_AGAIN, crowded);
	buf_release(&r->garbage);
	mem_free(r);
}

void retention_request(struct storage *st, uint32_t slot, enum retention_reason reason, uint64_t mark)
{
	struct slot *s = storage_slot(st, slot);
	struct image_topic topic;
	struct part_conf conf;

	if ((s->retaining & reason) || st->draining || s->is_owned ||
	    part_slot_state(st->env->table, slot) != PART_ONLINE || !storage_conf(st, slot, &conf, &topic))
		return;
	struct cluster_time time = cluster_time(st->env);
	struct retention_task *r = mem_alloc(sizeof *r);
	bool by_age = reason == RETENTION_BY_AGE;
	bool is_paused = (time.now_ms - time.expiry_lag_ms < topic.conf.retention_paused_until_ms ||
			  topic_is_restoring(topic.mirror)) && backup_has_room_to_wait(st->env);

	*r = (struct retention_task){ .slot = slot, .reason = reason, .mark = mark, .conf = conf,
				      .settings = topic.conf, .now_ms = time.now_ms };
	r->keep = (struct part_retention){
		/* WHY: records may be old when they come. Who reads them at once has until the next run for all. */
		.retention_ms = by_age && !is_paused ? topic.conf.retention_ms : -1,
		.retention_bytes = by_age || topic.conf.retention_bytes > 0 ? topic.conf.retention_bytes : -1,
		.del = (topic.conf.cleanup & CLEANUP_DELETE) != 0,
		.has_local = topic.conf.tiered && !topic.conf.copy_disabled,
		.local_ms = topic.conf.local_retention_ms, .local_bytes = topic.conf.local_retention_bytes,
		.expiry_lag_ms = time.expiry_lag_ms + backup_lag_ms(st->env), .rolls_for_local = by_age,
		.step = time.step, .keeps_overdue = &r->keeps_overdue, .awaits_snapshot = &r->awaits_snapshot,
	};
	buf_init(&r->garbage, GARBAGE_MAX * sizeof(struct log_path));
	s->retaining |= (uint8_t)reason;
	st->retention.pending += by_age;
	if (st->oldest_retention)
		st->newest_retention->next = r;
	else
		st->oldest_retention = r;
	st->newest_retention = r;
	housekeeping_submit(st, &r->task, retain, on_retained);
}

void retention_cancel_outdated(struct storage *st)
{
	struct image_topic topic;
	struct part_conf conf;

	for (struct retention_task *r = st->oldest_retention; r; r = r->next)
		if (!storage_conf(st, r->slot, &conf, &topic) ||
		    memcmp(&topic.conf, &r->settings, sizeof topic.conf) != 0)
			atomic_store(&r->is_outdated, true);
}

void retention_follow_tier(struct storage *st, uint32_t slot)
{
	uint64_t stamp = part_tier_stamp(st->env->table, slot);

	if (stamp == 0)
		return;
	struct slot *s = storage_slot(st, slot);

	stamp = stamp << 1 | st->full;
	if (stamp == s->kept_tier || !st->im || st->draining)
		return;
	if (st->env->clock->mono_us(st->env->clock) < s->rest_until_us || (s->retaining & RETENTION_BY_TIER))
		st->unsettled = true;	/* the next tick looks again */
	else
		retention_request(st, slot, RETENTION_BY_TIER, stamp);
}

static void continue_pass(struct storage *st)
{
	struct retention_pass *pass = &st->retention;

	for (; !pass->is_paused && pass->at < pass->end && pass->pending < PASS_PENDING_MAX; pass->at++) {
		struct slot *s = storage_slot(st, pass->at);

		if (!s->is_retention_due)
			continue;
		s->is_retention_due = false;
		retention_request(st, pass->at, RETENTION_BY_AGE, 0);
	}
}

static void resume_pass(struct loop_timer *timer)
{
	struct storage *st = timer->user;

	st->retention.is_paused = false;
	if (st->n_garbage > GARBAGE_MAX / 2)
		pause_pass(st, CROWDED_US);
	continue_pass(st);
}

void retention_all(struct storage *st)
{
	struct retention_pass *pass = &st->retention;

	if (pass->at < pass->end || pass->pending > 0)
		return;
	pass->timer.fire = resume_pass;
	pass->timer.user = st;
	pass->at = 0;
	pass->end = part_slots_end(st->env->table);
	for (uint32_t slot = 0; slot < pass->end; slot++) {
		storage_slot(st, slot)->is_retention_due = true;
		storage_slot(st, slot)->retention_tries = 0;
	}
	continue_pass(st);
}

/* One more pass follows the end of the lag, so that the space is free at once and not at the next regular one. */
void retention_all_if_full_and_lagging(struct storage *st)
{
	uint64_t now_us = st->env->clock->mono_us(st->env->clock);
	struct retention_pass *pass = &st->retention;
	bool is_lagging = lag_while_full_ms(st) > 0;

	if (now_us < pass->lagging_due_us || (!is_lagging && pass->lagging_due_us == 0))
		return;
	pass->lagging_due_us = is_lagging ? now_us + OVERDUE_PASS_US : 0;
	retention_all(st);
}
