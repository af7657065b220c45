/*
 * compact.c - the storage process compacts topics with cleanup.policy=compact: which log, when, and what its records
 * are (part/part.h, wire/compact.h). One log at a time; another thread reads and writes, so that syncs go on.
 * Internal topics are compacted like any other, and followers compact their own copies.
 */
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/conf.h"
#include "base/mem.h"
#include "broker/backup_waits.h"
#include "broker/part_conf.h"
#include "broker/purge_limit.h"
#include "broker/storage/storage.h"
#include "part/compaction/cleaner.h"
#include "part/compaction/purge.h"
#include "wire/codec.h"

#define LOOK_US 2000			/* in one turn, at partitions that may be due */
#define PAUSE_US 1000			/* between such turns, and where a partition is locked */
#define HELD_US 20000			/* while the backup needs the logs as they are */
#define MAP_MEMORY_SHARE 8		/* the key map takes no larger part of the memory; more rounds do the rest */
#define SILENT_LAGS 3			/* so many replica.lag.time.max.ms, and a silent follower is away */
#define FULL_US 300000000	/* WHY so long: what is tried takes room from appends meanwhile */

struct seen {				/* of a slot */
	struct uuid topic;
	uint64_t rests;			/* active segment + 1, when nothing can be done until there is another one, */
	uint32_t dirty_ppm;		/* or another min.cleanable.dirty.ratio than this */
	uint64_t full_until_us;		/* there was no room for it */
	bool bad;			/* the log cannot be compacted; it was logged */
};

struct candidate {			/* what a task has to do for the slot that is looked at */
	bool clears, rolls, begins, is_replicated;
	struct part_conf conf;
	struct part_compact_conf when;
	int64_t now_ms, delete_retention_ms;
	uint64_t active_segment;
	struct part_compaction *round;	/* out */
};

struct compactor {
	struct task task;		/* whatever uses the table */
	struct candidate candidate;
	int err;			/* of the last task */
	struct part_compaction *ending;	/* the round, once the loop has let go of it */
	struct part_compact_sums sums;
	struct storage *st;
	struct loop_timer timer, limit_timer;
	struct work work;
	uint32_t at;			/* slot */
	struct uuid uncompacted;	/* a topic that this turn has seen; its other slots are usually next */
	struct part_compaction *round;	/* NULL: none */
	uint64_t began_us;
	struct part_record_cleaner cleaner;
	bool progressed;		/* a round of this pass over the slots completed */
	struct codec *codec;
	struct seen *seen;
	uint32_t n;
};

static void again_in(struct compactor *c, uint64_t us)
{
	c->st->env->loop->calls->timer_set(c->st->env->loop, &c->timer, us);
}

static struct seen *seen_of(struct compactor *c, uint32_t slot)
{
	if (slot >= c->n) {
		c->seen = mem_resize(c->seen, (slot + 64) * sizeof *c->seen);
		memset(c->seen + c->n, 0, (slot + 64 - c->n) * sizeof *c->seen);
		c->n = slot + 64;
	}
	return &c->seen[slot];
}

/* ---- a round ---- */

static void work(struct compactor *c)
{
	c->st->env->work->submit(c->st->env->work, &c->work);
}

static void run(struct work *w)
{
	struct compactor *c = (struct compactor *)((char *)w - offsetof(struct compactor, work));

	part_compact_work(c->round, &c->cleaner.port);
}

static uint64_t backoff_us(const struct compactor *c)
{
	uint64_t ms = c->st->im ? image_limits(c->st->im).cleaner_backoff_ms
				: (uint64_t)conf_int(c->st->env->conf, "log.cleaner.backoff.ms");

	return (ms < UINT32_MAX ? ms : UINT32_MAX) * 1000;
}

/* PURGE-4 */
static void await_purge_limit(struct loop_timer *timer)
{
	struct compactor *c = timer->user;
	struct role_env *env = c->st->env;
	bool gives_up = c->st->draining || env->clock->mono_us(env->clock) - c->began_us > PURGE_LIMIT_WAIT_US;
	int64_t limit = 0;

	if (!purge_limit_take(env, &limit) && !gives_up) {
		env->loop->calls->timer_set(env->loop, timer, PAUSE_US);
		return;
	}
	part_compact_limit_purges(c->round, limit);
	work(c);
}

static void begin(struct compactor *c, struct part_compaction *round)
{
	struct role_env *env = c->st->env;
	uint64_t map_bytes = image_limits(c->st->im).cleaner_map_bytes;
	uint64_t map_share = env->memory_bytes / MAP_MEMORY_SHARE;
	struct cluster_time time = cluster_time(env);
	struct compact_rules rules = {
		.memory_max = map_share > 0 && map_share < map_bytes ? map_share : map_bytes,
		.plain_max = BATCH_PLAIN_MAX,
		.now_ms = time.now_ms,
		.expiry_lag_ms = time.expiry_lag_ms + backup_lag_ms(env),
		.step = time.step,
		.delete_retention_ms = c->candidate.delete_retention_ms,
	};

	for (int i = 0; i < 2; i++)
		rules.secret[i] = (struct sip_key){ rng_next(&env->rng), rng_next(&env->rng) };
	c->codec = codec_new(&CODEC_LIMITS);
	rules.port = codec_port(c->codec);
	part_record_cleaner_init(&c->cleaner, &rules);
	c->round = round;
	atomic_fetch_add(bell_word(env->bells, BELL_COMPACTIONS), 1);
	c->began_us = env->clock->mono_us(env->clock);
	if (c->st->draining)
		part_compact_stop(round);
	if (!c->candidate.is_replicated) {
		work(c);
		return;
	}
	/* By the time, so that it differs from the last question of a process before this one too. */
	purge_limit_ask(env, (uint32_t)(c->began_us / 100) | 1, c->at, part_compact_clean_offset(round));
	await_purge_limit(&c->limit_timer);
}

static void say_done(struct compactor *c, const struct part_compact_sums *sums)
{
	struct role_env *env = c->st->env;
	struct part_key key;
	char line[400];

	part_slot_key(env->table, c->at, &key);
	snprintf(line, sizeof line, "%s-%d: up to offset %lld, %llu bytes, now %llu, ms=%llu", key.topic, key.partition,
		 (long long)sums->end, (unsigned long long)sums->before, (unsigned long long)sums->after,
		 (unsigned long long)(env->clock->mono_us(env->clock) - c->began_us) / 1000);
	env->log(env, 1, "a log was compacted", line, NULL);
}

static void release_round(struct task *task, const struct housekeeper *h)
{
	struct compactor *c = TASK_OWNER(task, struct compactor);

	(void)h;
	part_compact_end(c->ending, &c->sums);
}

static void on_released(struct task *task, struct storage *st)
{
	struct compactor *c = TASK_OWNER(task, struct compactor);
	int err = c->err;

	compact_release(&c->cleaner.keys);
	codec_free(c->codec);
	if (err == OK) {
		say_done(c, &c->sums);
		c->progressed = true;
		seen_of(c, c->at)->full_until_us = 0;
		retention_request(st, c->at, RETENTION_AFTER_COMPACTION, 0);
	} else if (err == E_NOSPC) {
		if (seen_of(c, c->at)->full_until_us == 0)
			storage_say(st, c->at, "there is no room to compact a log", err,
				    "Make room on the disk of log.dirs: it is tried again every five minutes.");
		seen_of(c, c->at)->full_until_us = st->env->clock->mono_us(st->env->clock) + FULL_US;
	} else if (err == E_IO || err == E_BAD || err == E_LIMIT) {
		storage_say(st, c->at, "a log cannot be compacted", err, err == E_LIMIT ?
			    "Raise log.cleaner.dedupe.buffer.size, or the limit of open files." :
			    "It grows until the broker is restarted or its oldest records are deleted.");
		seen_of(c, c->at)->bad = err != E_LIMIT;
		seen_of(c, c->at)->full_until_us = st->env->clock->mono_us(st->env->clock) + FULL_US;
		st->unsettled = true;
	}
	c->at++;
	again_in(c, PAUSE_US);
}

static void put_in_place(struct task *task, const struct housekeeper *h)
{
	struct compactor *c = TASK_OWNER(task, struct compactor);
	uint64_t wake;

	c->err = part_compact_next(h->table, c->round, &wake);
	housekeeping_wake(h, c->at, wake);
}

static void on_put_in_place(struct task *task, struct storage *st)
{
	struct compactor *c = TASK_OWNER(task, struct compactor);

	if (c->err == E_AGAIN && !st->draining) {
		again_in(c, PAUSE_US);
	} else if (c->err == OK && !part_compact_over(c->round)) {
		work(c);
	} else {
		c->ending = c->round;
		c->round = NULL;
		housekeeping_submit(st, task, release_round, on_released);
	}
}

static void go_on(struct compactor *c)
{
	housekeeping_submit(c->st, &c->task, put_in_place, on_put_in_place);
}

static void done(struct work *w)
{
	struct compactor *c = (struct compactor *)((char *)w - offsetof(struct compactor, work));

	go_on(c);
}

/* ---- which log ---- */

static int64_t purge_limit(struct role_env *env, uint32_t slot)
{
	uint64_t lag_ms = (uint64_t)conf_int(env->conf, "replica.lag.time.max.ms");

	return part_purge_limit(env->table, slot, env->clock->mono_us(env->clock) / 1000,
				(lag_ms < UINT32_MAX ? lag_ms : UINT32_MAX) * SILENT_LAGS);
}

static void try_candidate(struct task *task, const struct housekeeper *h)
{
	struct compactor *c = TASK_OWNER(task, struct compactor);
	struct candidate *k = &c->candidate;
	uint64_t wake = 0;

	c->err = OK;
	if (k->clears)
		part_compact_clear(h->table, c->at);
	if (k->rolls)
		c->err = part_roll_if_due(h->table, c->at, &k->conf, k->now_ms, &wake);
	housekeeping_wake(h, c->at, wake);
	if (c->err == OK && k->begins)
		c->err = part_compact_begin(h->table, c->at, &k->conf, &k->when, k->now_ms, &k->round);
}

static void next(struct loop_timer *timer);

static void on_candidate_tried(struct task *task, struct storage *st)
{
	struct compactor *c = TASK_OWNER(task, struct compactor);
	const struct candidate *k = &c->candidate;

	(void)st;
	if (c->err == OK && k->round) {
		begin(c, k->round);
		return;
	}
	if (c->err == OK && k->begins && !k->rolls)
		seen_of(c, c->at)->rests = k->active_segment + 1;
	c->at++;
	next(&c->timer);
}

static void look_at(struct compactor *c, uint32_t slot)
{
	struct role_env *env = c->st->env;
	struct image_topic topic;
	struct part_conf conf;
	struct image_part part;
	struct part_key key;
	struct part_view v;

	if (part_slot_state(env->table, slot) != PART_ONLINE || storage_slot(c->st, slot)->is_owned)
		return;
	part_slot_key(env->table, slot, &key);
	if (uuid_eq(&key.topic_id, &c->uncompacted) || !storage_conf(c->st, slot, &conf, &topic))
		return;
	if (!(topic.conf.cleanup & CLEANUP_COMPACT)) {
		c->uncompacted = key.topic_id;
		return;
	}
	/* While a tier is being turned off, it would bring back values whose tombstones were purged. */
	if (part_view(env->table, slot, &key.topic_id, key.partition, &v) != OK || v.tier_start < v.tier_end)
		return;
	struct seen *s = seen_of(c, slot);
	struct cluster_time time = cluster_time(env);
	struct part_compact_conf when = {
		.min_dirty_ppm = topic.conf.min_dirty_ppm, .min_lag_ms = topic.conf.min_compaction_lag_ms,
		.max_lag_ms = topic.conf.max_compaction_lag_ms, .purge_limit = purge_limit(env, slot),
		.expiry_lag_ms = time.expiry_lag_ms, .step = time.step };

	bool is_new = !uuid_eq(&s->topic, &key.topic_id);

	if (is_new)
		*s = (struct seen){ .topic = key.topic_id };
	bool rests = s->bad || v.segment_base == 0 || env->clock->mono_us(env->clock) < s->full_until_us ||
		     (s->rests == v.segment_base + 1 && s->dirty_ppm == topic.conf.min_dirty_ppm);

	c->candidate = (struct candidate){
		.clears = is_new, .begins = !rests,
		.is_replicated = !image_part(c->st->im, &topic, key.partition, &part) || part.replicas_n > 1,
		.rolls = when.max_lag_ms < INT64_MAX,	/* the active segment must not outlive the lag */
		.conf = conf, .when = when, .now_ms = time.now_ms,
		.delete_retention_ms = topic.conf.delete_retention_ms, .active_segment = v.segment_base };
	if (!rests) {
		s->rests = 0;
		s->dirty_ppm = topic.conf.min_dirty_ppm;
	}
	if (c->candidate.clears || c->candidate.rolls || c->candidate.begins)
		housekeeping_submit(c->st, &c->task, try_candidate, on_candidate_tried);
}

static void next(struct loop_timer *timer)
{
	struct compactor *c = timer->user;
	struct role_env *env = c->st->env;
	uint64_t until = env->clock->mono_us(env->clock) + LOOK_US;

	if (c->round) {			/* its partition was locked */
		go_on(c);
		return;
	}
	if (c->st->draining)
		return;
	if (backup_holds_compaction(env)) {
		again_in(c, HELD_US);
		return;
	}
	c->uncompacted = (struct uuid){ { 0 } };
	for (; c->at < part_slots_end(env->table) && env->clock->mono_us(env->clock) < until; c->at++) {
		look_at(c, c->at);
		if (c->task.is_pending)
			return;
	}
	bool all = c->at >= part_slots_end(env->table);

	c->at = all ? 0 : c->at;
	/* A round that filled its key map leaves more to do, so only a pass without work is followed by the backoff. */
	bool rest = all && !c->progressed;

	c->progressed &= !all;
	again_in(c, rest ? backoff_us(c) + PAUSE_US : PAUSE_US);
}

void compact_start(struct storage *st)
{
	struct compactor *c = mem_alloc(sizeof *c);

	c->st = st;
	c->timer = (struct loop_timer){ .fire = next, .user = c };
	c->limit_timer = (struct loop_timer){ .fire = await_purge_limit, .user = c };
	c->work = (struct work){ .run = run, .done = done };
	st->compactor = c;
	again_in(c, PAUSE_US);
}

void compact_drain(struct storage *st)
{
	if (st->compactor->round)
		part_compact_stop(st->compactor->round);
}

bool compact_idle(const struct storage *st)
{
	return st->compactor->round == NULL;
}
