/*
 * storage.c - the storage process: opens and recovers replicas, syncs what was appended, writes
 * checkpoints, removes deleted replicas. It serves nobody, so it may wait. What is too old: retention.c;
 * what later records made stale: compact.c.
 *
 * Group commit: at most one sync job a partition is in flight, many partitions at once (the disk
 * port's threads); the next job of a partition starts when its last one ended and takes everything
 * appended meanwhile. Where the topic's durability waits for no sync (PART_REPLICATED), workers only
 * note what they appended to, and it is synced when there is much of it or after some seconds.
 *
 * Slots that were appended to lately are active: their bytes not yet synced are counted, blocks are
 * reserved ahead of them. When too many bytes of the log directory are not synced, workers are told to
 * begin no Produce (BELL_BEHIND): else the kernel would make them wait in the middle of a write.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/mem.h"
#include "broker/part_conf.h"
#include "broker/storage/storage.h"
#include "log/log.h"
#include "part/damage.h"

#define TICK_US 500000
#define CHECKPOINT_TICKS 10		/* 5 s */
#define DIRECTORY_TICKS 6		/* 3 s; moldau-control notices a lost volume sooner, and records the cause */
#define LARGE_TABLE 1024		/* slots; above this, what has not changed is rarely checked */
#define RECHECK_CHECKPOINTS 24		/* 2 min */
#define ACTIVE_US 100000		/* between two looks at active slots */
#define REAP_US 1000			/* between two steps of removing replicas: others have their turn */
#define REST_US 400			/* between two looks at all segments, for each: some 20 times what it takes */
#define LAZY_LOOKS 50			/* what nobody waits for is synced 5 s after its first byte, or early */
#define BEHIND_SHARE 16			/* of the machine's memory may be written and not synced ... */
#define BEHIND_MIN ((uint64_t)64 << 20)	/* ... within these bounds */
#define BEHIND_MAX ((uint64_t)1 << 30)

struct job {				/* one partition's sync in flight */
	struct storage *st;
	uint32_t slot;
	struct part_sync sync;
	struct disk_op ops[PART_SYNC_FILES + 1];
	int pending, err;
	bool telling;			/* done, but the partition is locked: told when its holder rings */
};

struct slot {
	struct job *job;		/* NULL: no sync in flight */
	bool again;			/* appended while the job ran */
	bool watched;			/* part_wait_end() was called */
	bool warned;
	bool creating;			/* create.c has it */
	bool active;			/* in storage.active */
	uint8_t looks;			/* at it as an active one, since it had unsynced bytes */
	uint64_t stamp;			/* part_slot_stamp() at the last periodic check */
	uint64_t seg, pos;		/* end of the log when last looked at */
	uint64_t unsynced;		/* bytes up to there that no finished sync covers */
	uint64_t covered;		/* by the sync in flight */
	uint64_t checked_tick;		/* checkpoint interval + 1 in which its active segment was looked for */
	uint64_t kept_seg;		/* active segment when retention by size was applied last */
	uint64_t rest_until_us;		/* not before that again */
};

static struct slot *slot_of(struct storage *st, uint32_t slot)
{
	if (slot >= st->n_slots) {
		uint32_t n = st->n_slots ? st->n_slots : 64;

		while (n <= slot)
			n *= 2;
		st->slots = mem_resize(st->slots, sizeof(struct slot) * n);
		memset(st->slots + st->n_slots, 0, sizeof(struct slot) * (n - st->n_slots));
		st->n_slots = n;
	}
	return &st->slots[slot];
}

static void image_refresh(struct storage *st)
{
	struct role_env *env = st->env;
	uint64_t gen = atomic_load(bell_word(env->bells, BELL_IMAGE_GEN));
	struct image *im;

	if (gen == st->im_gen || env->image_map(env, &im) != OK)
		return;
	if (st->im)
		env->image_unmap(env, st->im);
	st->im = im;
	st->im_gen = gen;
}

bool storage_conf(struct storage *st, uint32_t slot, struct part_conf *ret, struct image_topic *ret_topic)
{
	struct part_key key;

	part_slot_key(st->env->table, slot, &key);
	if (!st->im || !image_topic_by_id(st->im, &key.topic_id, ret_topic))
		return false;
	*ret = part_conf_of(&ret_topic->conf);
	return true;
}

void storage_say(struct storage *st, uint32_t slot, const char *what, int err, const char *hint)
{
	struct part_key key;
	char line[400];

	part_slot_key(st->env->table, slot, &key);
	snprintf(line, sizeof line, "%s-%d: %s", key.topic, key.partition, err_text(err));
	st->env->log(st->env, 3, what, line, hint);
}

/* ---- syncs ---- */

static void look_at(struct storage *st, uint32_t slot);
static void sync_start(struct storage *st, uint32_t slot);
static void look_later(struct storage *st);

static void set_behind(struct storage *st, bool behind)
{
	if (behind == st->behind)
		return;
	st->behind = behind;
	atomic_store(bell_word(st->env->bells, BELL_BEHIND), behind);
	for (int i = 0; i < st->env->workers && !behind; i++)
		bell_nudge(st->env->bells, (unsigned)i);
}

/* Counts what was appended since the last look, and makes the slot active. */
static void account(struct storage *st, uint32_t slot)
{
	struct slot *s = slot_of(st, slot);
	struct part_key key;
	struct part_view v;

	part_slot_key(st->env->table, slot, &key);
	if (part_view(st->env->table, slot, &key.topic_id, &v) != OK)
		return;
	uint64_t from = v.segment_base == s->seg && v.segment_bytes >= s->pos ? s->pos : 0;
	uint64_t more = v.synced < v.end ? v.segment_bytes - from : 0;
	if (more == 0 && s->unsynced == 0 && v.synced < v.end)
		more = 1;		/* a roll came right behind what was appended: it has to be looked at again */
	s->seg = v.segment_base;
	s->pos = v.segment_bytes;
	s->unsynced += more;
	st->unsynced += more;
	if (st->unsynced > st->unsynced_max)
		set_behind(st, true);
	if (s->active || (more == 0 && s->unsynced == 0))
		return;
	if (st->active_n == st->active_cap) {
		st->active_cap = st->active_cap ? st->active_cap * 2 : 64;
		st->active = mem_resize(st->active, st->active_cap * sizeof *st->active);
	}
	s->active = true;
	s->looks = 0;
	st->active[st->active_n++] = slot;
	look_later(st);
}

static void less_unsynced(struct storage *st, struct slot *s, uint64_t bytes)
{
	must(bytes <= s->unsynced && bytes <= st->unsynced);
	s->unsynced -= bytes;
	st->unsynced -= bytes;
	if (st->unsynced < st->unsynced_max / 2)
		set_behind(st, false);
}

static void synced(struct storage *st, struct slot *s, uint64_t bytes)
{
	less_unsynced(st, s, bytes);
	s->looks = 0;
}

void storage_kept(struct storage *st, uint32_t slot, uint64_t bytes)
{
	struct slot *s = slot_of(st, slot);
	uint64_t most = bytes > 0 ? bytes : 1;		/* an empty log still has a folder and producers to sync */
	uint64_t gone = s->unsynced > most ? s->unsynced - most : 0;

	s->covered -= gone < s->covered ? gone : s->covered;	/* the oldest */
	less_unsynced(st, s, gone);
}

/* After a sync that failed. */
static void say_offline(struct storage *st, uint32_t slot, int err)
{
	storage_say(st, slot, "a log could not be synced; the replica is offline", err,
		    "Replace the disk, then restart the broker.");
}

/* The disk is through with it. */
static void sync_finish(struct job *j)
{
	struct storage *st = j->st;
	struct slot *s = slot_of(st, j->slot);
	struct image_topic topic;
	struct part_conf conf = { .durability = PART_QUORUM };
	bool later = j->err == E_LIMIT;	/* no descriptor for the folder, or no memory: all of it again (L8) */
	uint64_t wake = 0;

	if (later) {
		if (!s->warned)
			storage_say(st, j->slot, "a log could not be synced yet", j->err, NULL);
		s->warned = true;
	} else if (j->err != OK) {
		say_offline(st, j->slot, j->err);
		part_offline(st->env->table, j->slot, &wake);
	} else {
		storage_conf(st, j->slot, &conf, &topic);
		int err = part_synced(st->env->table, j->slot, j->sync.gen, j->sync.end, &conf, &wake);

		/* Other errors: truncated or deleted meanwhile, nothing to tell anybody. */
		j->telling = err == E_AGAIN;
	}
	bell_mark_mask(st->env->bells, wake, j->slot);
	if (j->telling)
		return;
	bool more = j->err == OK && j->sync.n_files == PART_SYNC_FILES;	/* it covered the oldest segments only */

	part_sync_end(st->env->table, &j->sync);
	s->job = NULL;
	uint32_t slot = j->slot;
	mem_free(j);
	if (later)			/* look_at_active() begins the next one */
		return;
	synced(st, s, s->covered);
	if (more) {			/* nobody has to append for the others to be synced */
		s->again = false;
		sync_start(st, slot);
	} else if (s->again || st->draining) {
		s->again = false;
		look_at(st, slot);
	}
}

static void op_done(struct disk_op *op, int err)
{
	struct job *j = op->buf;		/* free for us: SYNC reads nothing */

	if (err != OK && (err != E_LIMIT || j->err == OK))	/* a failed disk is the worse news */
		j->err = err;
	if (--j->pending == 0)
		sync_finish(j);
}

static void sync_start(struct storage *st, uint32_t slot)
{
	struct slot *s = slot_of(st, slot);
	struct disk *disk = st->env->disk;

	if (s->job) {
		s->again = true;
		if (s->job->telling)
			sync_finish(s->job);
		return;
	}
	account(st, slot);
	struct job *j = mem_alloc(sizeof *j);
	j->st = st;
	j->slot = slot;
	int err = part_sync_begin(st->env->table, slot, &j->sync);
	if (err == E_IO && part_slot_state(st->env->table, slot) == PART_OFFLINE)
		say_offline(st, slot, err);
	if (err != OK || !j->sync.due) {
		part_sync_end(st->env->table, &j->sync);
		mem_free(j);
		if (err != E_AGAIN && err != E_LIMIT)	/* files changed, or none can be opened: at the next look */
			synced(st, s, s->unsynced);
		return;
	}
	s->job = j;
	s->covered = s->unsynced;
	j->pending = j->sync.n_files + j->sync.dir;
	for (int i = 0; i < j->sync.n_files; i++) {
		j->ops[i] = (struct disk_op){ .what = DISK_SYNC, .file = j->sync.file[i], .buf = j, .done = op_done };
		disk->calls->submit(disk, &j->ops[i]);
	}
	if (j->sync.dir) {
		struct disk_op *op = &j->ops[PART_SYNC_FILES];

		*op = (struct disk_op){ .what = DISK_SYNC_DIR, .path = j->sync.dir_path, .buf = j, .done = op_done };
		disk->calls->submit(disk, op);
	}
	if (j->pending == 0)	/* synced by a process that died before it told */
		sync_finish(j);
}

/* ---- life of replicas ---- */

/* Nobody waits for this partition's syncs. */
static bool is_lazy(struct storage *st, uint32_t slot)
{
	struct image_topic topic;
	struct part_conf conf;

	return !st->draining && storage_conf(st, slot, &conf, &topic) && conf.durability == PART_REPLICATED;
}

static void alive(void *ctx)
{
	struct role_env *env = ctx;

	bell_beat(env->bells, env->clock->mono_us(env->clock) / 1000);
}

static void reap_soon(struct storage *st)
{
	if (st->reaping)
		return;
	st->reaping = true;
	st->env->loop->calls->timer_set(st->env->loop, &st->reap, REAP_US);
}

static int reap(struct storage *st, uint32_t slot)
{
	struct slot *s = slot_of(st, slot);
	int err = part_slot_reap(st->env->table, slot);

	if (err != OK && err != E_AGAIN && !s->warned) {
		s->warned = true;
		storage_say(st, slot, "a deleted replica could not be removed", err, NULL);
	}
	s->watched = false;
	s->warned &= err != OK;		/* the next replica of this slot has errors of its own */
	synced(st, s, s->unsynced);
	s->seg = s->pos = s->kept_seg = s->rest_until_us = 0;
	return err;
}

/* One step of one replica, from the first slot to the last. What fails is tried again after the next tick. */
static void reap_next(struct loop_timer *timer)
{
	struct storage *st = timer->user;
	struct part_table *t = st->env->table;
	uint32_t end = part_slots_end(t);

	st->reaping = false;
	while (st->reap_at < end && (part_slot_state(t, st->reap_at) != PART_DELETING ||
				     slot_of(st, st->reap_at)->job || slot_of(st, st->reap_at)->creating))
		st->reap_at++;
	if (st->reap_at < end) {
		st->reap_at += reap(st, st->reap_at) != E_AGAIN;
	} else {
		st->reap_at = 0;
		if (!st->sweeping)
			return;
		int err = part_sweep(t);

		st->sweeping = err == E_AGAIN;
		if (err != OK && err != E_AGAIN)
			st->env->log(st->env, 3, "what is left of deleted replicas could not be removed", err_text(err),
				     NULL);
	}
	reap_soon(st);
}

static void recover(struct storage *st, uint32_t slot)
{
	struct role_env *env = st->env;
	struct slot *s = slot_of(st, slot);
	struct part_counts before, after;
	struct part_key key;
	struct part_view v;
	char line[400];

	part_counts(env->table, &before);
	int err = part_slot_recover(env->table, slot, st->clean_start, env->clock->wall_ms(env->clock));

	if (part_damage_state(env->table, slot) == PART_DAMAGE_FOUND) {
		damage_look(st, slot);
	} else if (err != OK && err != E_AGAIN && !s->warned) {
		s->warned = true;
		storage_say(st, slot, "a replica could not be opened", err,
			    err == E_IO || err == E_PERM ? "Its files are kept. Check the disk and the permissions of "
			    "log.dirs, then restart the broker." : NULL);
	}
	part_counts(env->table, &after);
	part_slot_key(env->table, slot, &key);
	if (after.torn_tails == before.torn_tails || part_view(env->table, slot, &key.topic_id, &v) != OK)
		return;
	snprintf(line, sizeof line, "%s-%d: end_offset=%lld", key.topic, key.partition, (long long)v.end);
	env->log(env, 2, "an incomplete write after the last durable checkpoint was truncated", line, NULL);
}

static void announce_opened(struct role_env *env, uint32_t slot)
{
	bell_nudge(env->bells, PROC_AGENT);
	for (int i = 0; i < env->workers; i++)
		bell_mark(env->bells, (unsigned)i, slot);
	for (int i = 0; i < env->groups; i++)
		bell_mark(env->bells, PROC_GROUPS + (unsigned)i, slot);
}

void storage_created(struct storage *st, uint32_t slot, bool online)
{
	slot_of(st, slot)->creating = false;
	if (!online && part_slot_state(st->env->table, slot) == PART_OPENING) {
		alive(st->env);
		recover(st, slot);
	}
	announce_opened(st->env, slot);
	if (part_slot_state(st->env->table, slot) == PART_OPENING)
		st->unsettled = true;
	else
		look_at(st, slot);
}

static void look_at(struct storage *st, uint32_t slot)
{
	struct role_env *env = st->env;
	struct slot *s = slot_of(st, slot);

	s->creating = s->creating || create_enqueue(st, slot);
	if (s->creating)
		return;
	if (s->job && s->job->telling) {	/* whatever became of the replica: the job has to end */
		sync_finish(s->job);
		s = slot_of(st, slot);
	}
	if (part_slot_state(env->table, slot) == PART_ONLINE || part_slot_state(env->table, slot) == PART_OFFLINE)
		damage_look(st, slot);
	switch (part_slot_state(env->table, slot)) {
	case PART_OPENING:
		st->unsettled = true;
		alive(env);		/* thousands may be opened in one turn, each with files to make */
		recover(st, slot);
		announce_opened(env, slot);
		if (part_slot_state(env->table, slot) != PART_ONLINE)
			return;
		__attribute__((fallthrough));
	case PART_ONLINE:
		if (!s->watched) {
			s->watched = true;
			part_wait_end(env->table, slot);
		}
		if (is_lazy(st, slot) && !(s->job && s->job->telling))
			account(st, slot);
		else
			sync_start(st, slot);
		return;
	case PART_DELETING:
		st->unsettled = true;
		if (s->watched && !s->job)
			(void)reap(st, slot);	/* the first step at once: its folder gets another name */
		reap_soon(st);
		return;
	case PART_FREE:
	case PART_OFFLINE:
		return;
	}
}

static void look_at_all(struct storage *st)
{
	st->unsettled = false;
	for (uint32_t i = 0; i < part_slots_end(st->env->table); i++) {
		look_at(st, i);
		if (i % 64 == 0)
			alive(st->env);
	}
}

/* In case a wakeup was lost. Of a large table, the slots that have changed and a rotating share of the others. */
static void check_changed_slots(struct storage *st)
{
	uint32_t end = part_slots_end(st->env->table);
	uint64_t share = st->ticks / CHECKPOINT_TICKS % RECHECK_CHECKPOINTS;

	st->unsettled = false;
	for (uint32_t i = 0; i < end; i++) {
		uint64_t stamp = part_slot_stamp(st->env->table, i);
		struct slot *s = slot_of(st, i);

		if (stamp != s->stamp)
			st->quiet_checkpoints = 0;
		else if (stamp != 0 && !s->job && end > LARGE_TABLE && i % RECHECK_CHECKPOINTS != share)
			continue;
		s->stamp = stamp;
		look_at(st, i);
		alive(st->env);
	}
}

/* Twice after a change, so that both files are current. */
static bool is_checkpoint_due(struct storage *st)
{
	return st->quiet_checkpoints++ % RECHECK_CHECKPOINTS < 2 || part_slots_end(st->env->table) <= LARGE_TABLE;
}

/* ---- active slots ---- */

/* Retention by size, when there is another segment. All are looked at for that: where there are thousands it comes
 * later, or others would wait for it most of the time. False: it is still due. */
static bool keep_size(struct storage *st, uint32_t slot)
{
	struct slot *s = slot_of(st, slot);
	uint64_t now = st->env->clock->mono_us(st->env->clock);

	if (s->kept_seg == s->seg)
		return true;
	if (now < s->rest_until_us || !retention_slot(st, slot, false))
		return false;
	s->kept_seg = s->seg;
	s->rest_until_us = now + st->retained * REST_US;
	return true;
}

/* False: nothing to do for it any more. */
static bool look_at_active(struct storage *st, uint32_t slot)
{
	struct slot *s = slot_of(st, slot);
	struct image_topic topic;
	struct part_conf conf;
	uint64_t pos = s->pos, seg = s->seg;

	if (s->checked_tick != st->ticks / CHECKPOINT_TICKS + 1) {
		s->checked_tick = st->ticks / CHECKPOINT_TICKS + 1;
		part_check_active_segment(st->env->table, slot);
	}
	if (part_slot_state(st->env->table, slot) != PART_ONLINE || !storage_conf(st, slot, &conf, &topic)) {
		if (!s->job)
			synced(st, s, s->unsynced);
		return s->job != NULL;
	}
	account(st, slot);
	int err = part_reserve(st->env->table, slot, &conf);
	if (err != OK && err != E_AGAIN && err != E_NOENT && !s->warned) {
		s->warned = true;
		storage_say(st, slot, "blocks could not be reserved", err, NULL);
	}
	bool kept = topic.conf.retention_bytes < 0 || keep_size(st, slot);
	bool due = conf.durability != PART_REPLICATED || ++s->looks >= LAZY_LOOKS ||
		   st->unsynced > st->unsynced_max / 2;
	if (s->job ? s->job->telling : s->unsynced > 0 && due)
		sync_start(st, slot);
	return !kept || s->unsynced > 0 || s->job || pos != s->pos || seg != s->seg;
}

static void look(struct loop_timer *timer)
{
	struct storage *st = timer->user;
	uint32_t n = 0, slot;

	st->looking = false;
	part_files_trim(st->env->table);
	while ((slot = bell_take_noted(st->env->bells)) != UINT32_MAX)
		look_at(st, slot);
	for (uint32_t i = 0; i < st->active_n; i++) {
		slot = st->active[i];
		if (look_at_active(st, slot))
			st->active[n++] = slot;
		else
			slot_of(st, slot)->active = false;
	}
	st->active_n = n;
	look_later(st);
}

/* Noted slots are looked for all the time: notes ring nobody. */
static void look_later(struct storage *st)
{
	if (st->looking)
		return;
	st->looking = true;
	st->env->loop->calls->timer_set(st->env->loop, &st->look, ACTIVE_US);
}

/* ---- what comes by the clock ---- */

static void tick(struct loop_timer *timer)
{
	struct storage *st = timer->user;
	struct role_env *env = st->env;

	bell_beat(env->bells, env->clock->mono_us(env->clock) / 1000);
	image_refresh(st);
	if (st->ticks % DIRECTORY_TICKS == 0)
		health_check_directory(st);
	if (st->unsettled || st->ticks % CHECKPOINT_TICKS == CHECKPOINT_TICKS - 1)
		check_changed_slots(st);
	part_files_trim(env->table);
	health_check_table(st);
	retention_watch(st);
	health_report_evictions(st);
	if (st->im && !st->unsettled)	/* the replicas of the start are open */
		scrub_if_due(st);
	if (st->im)
		usage_step(st);
	if (++st->ticks % CHECKPOINT_TICKS == 0 && is_checkpoint_due(st)) {
		int err = part_checkpoint(env->table, false);

		if (err != OK) {
			st->quiet_checkpoints = 0;
			env->log(env, 3, "checkpoint failed", err_text(err), NULL);
		}
	}
	if (st->ticks % st->retention_ticks == 0)
		retention_all(st);
	env->loop->calls->timer_set(env->loop, timer, TICK_US);
}

static bool idle(struct storage *st)
{
	for (uint32_t i = 0; i < st->n_slots; i++)
		if (st->slots[i].job)
			return false;
	return !st->unlinking && compact_idle(st) && scrub_idle(st) && create_idle(st);
}

static bool topic_exists(void *ctx, const struct uuid *topic_id)
{
	struct storage *st = ctx;
	struct image_topic topic;

	return !st->im || image_topic_by_id(st->im, topic_id, &topic);
}

/* The checkpoint was written all the same; of a full disk retention_watch() tells. */
static void not_written(void *ctx, uint32_t slot, int err)
{
	struct storage *st = ctx;
	struct slot *s = slot_of(st, slot);

	if (part_slot_state(st->env->table, slot) == PART_OFFLINE) {
		say_offline(st, slot, err);
	} else if (err != E_NOSPC && !s->warned) {
		s->warned = true;
		storage_say(st, slot, "the producers of a replica could not be written", err,
			    "A restart reads more of its log until they can.");
	}
}

static int turn(void *ctx)
{
	struct storage *st = ctx;
	struct role_env *env = st->env;

	bell_beat(env->bells, env->clock->mono_us(env->clock) / 1000);
	if (!st->draining || !idle(st))
		return 0;
	/* Clean only if nobody appends behind our back: when the whole broker stops, not this process alone. */
	bool last = atomic_load(bell_word(env->bells, BELL_DRAINING)) != 0;
	int err = part_checkpoint(env->table, last);

	if (err == OK && last)
		atomic_store(bell_word(env->bells, BELL_CLEAN), 1);
	env->loop->calls->stop(env->loop, err == OK ? 0 : 1);
	return 0;
}

void storage_wake(struct role_env *env)
{
	struct storage *st = env->role;
	uint64_t gen = st->im_gen;
	bool all = false;

	image_refresh(st);
	if (gen != st->im_gen) {	/* durability may be another one, which concerns slots with unsynced records */
		for (uint32_t slot; (slot = bell_take_noted(env->bells)) != UINT32_MAX;)
			look_at(st, slot);
		for (uint32_t i = 0; i < st->active_n; i++)
			look_at(st, st->active[i]);
	}
	for (uint32_t slot; (slot = bell_take(env->bells, &all)) != UINT32_MAX;)
		look_at(st, slot);
	if (all)
		look_at_all(st);
}

void storage_drain(struct role_env *env)
{
	struct storage *st = env->role;

	st->draining = true;
	compact_drain(st);
	look_at_all(st);
}

/* How much of the logs had to be read to start; 0 where the partition table was still good. */
static void report(struct storage *st, uint64_t since_us, const struct part_counts *before)
{
	struct role_env *env = st->env;
	struct part_counts now;
	uint32_t online = 0;
	char line[200];

	part_counts(env->table, &now);
	for (uint32_t i = 0; i < part_slots_end(env->table); i++)
		online += part_slot_state(env->table, i) == PART_ONLINE;
	snprintf(line, sizeof line, "partitions=%u recovered=%llu scanned_segments=%llu scanned_bytes=%llu ms=%llu",
		 online, (unsigned long long)(now.recovered - before->recovered),
		 (unsigned long long)(now.scanned_files - before->scanned_files),
		 (unsigned long long)(now.scanned_bytes - before->scanned_bytes),
		 (unsigned long long)(env->clock->mono_us(env->clock) - since_us) / 1000);
	env->log(env, 1, "logs are open", line, NULL);
}

int storage_start(struct role_env *env)
{
	struct storage *st = mem_alloc(sizeof *st);
	uint64_t since_us = env->clock->mono_us(env->clock);
	struct part_counts before;

	st->env = env;
	env->role = st;
	part_on_progress(env->table, alive, env);
	part_on_checkpoint(env->table, topic_exists, not_written, st);
	part_counts(env->table, &before);
	st->look.fire = look;
	st->look.user = st;
	st->reap.fire = reap_next;
	st->reap.user = st;
	st->retain.fire = retention_next;
	st->retain.user = st;
	st->unsynced_max = env->memory_bytes / BEHIND_SHARE;
	st->unsynced_max = st->unsynced_max < BEHIND_MIN ? BEHIND_MIN :
			   st->unsynced_max > BEHIND_MAX ? BEHIND_MAX : st->unsynced_max;
	atomic_store(bell_word(env->bells, BELL_BEHIND), 0);
	int err = part_checkpoint_load(env->table, &st->clean_start);
	if (err != OK && err != E_NOENT) {
		env->log(env, 3, "the checkpoint of the log directory cannot be used", err_text(err),
			 err == E_IO || err == E_PERM ? "Check the disk and the permissions of moldau-checkpoint.* in "
			 "log.dirs. If a file cannot be read any more, remove it." : NULL);
		if (err != E_NOSPC)	/* it was read; only the clean mark could not be removed */
			return err;
	}
	for (uint32_t i = 0; i < part_slots_end(env->table); i++)
		if (part_slot_state(env->table, i) == PART_ONLINE) {
			err = part_slot_check(env->table, i);
			if (err != OK)
				storage_say(st, i, "a record of the partition table is recovered from its files", err,
					    NULL);
		}
	image_refresh(st);
	look_at_all(st);
	report(st, since_us, &before);
	st->retention_ticks = (uint64_t)conf_int(env->conf, "log.retention.check.interval.ms") * 1000 / TICK_US;
	if (st->retention_ticks == 0)
		st->retention_ticks = 1;
	st->tick.fire = tick;
	st->tick.user = st;
	look_later(st);
	st->sweeping = true;
	reap_soon(st);
	compact_start(st);
	create_start(st);
	part_counts(env->table, &st->watched);
	st->watched_us = env->clock->mono_us(env->clock);
	health_check_directory(st);
	env->loop->calls->timer_set(env->loop, &st->tick, TICK_US);
	env->loop->calls->turn_hook(env->loop, turn, st);
	env->ready(env);
	return OK;
}
