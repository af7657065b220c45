/* reap.c - has the housekeeping thread remove deleted replicas, and directories whose slot was lost, step by step. */
#include <stdatomic.h>

#include "broker/storage/storage.h"

#define DELETING_MAX 2			/* large files at once; then the next step waits, */
#define DELETING_US 10000		/* for this long at a time */
#define STEP_US 1000			/* between two steps */

struct reap_task {
	struct task task;
	uint32_t slot;			/* PART_SLOT_NONE: a step of the sweep */
	bool is_of_pass;
	int err;
};

static void reap_soon(struct storage *st)
{
	if (st->reaper.is_running)
		return;
	st->reaper.is_running = true;
	st->env->loop->calls->timer_set(st->env->loop, &st->reaper.timer, STEP_US);
}

static void remove_files(struct task *task, const struct housekeeper *h)
{
	struct reap_task *r = TASK_OWNER(task, struct reap_task);

	r->err = r->slot == PART_SLOT_NONE ? part_sweep(h->table) : part_slot_reap(h->table, r->slot);
}

static void finish_replica_step(struct storage *st, uint32_t slot, int err)
{
	struct slot *s = storage_slot(st, slot);

	if (err != OK && err != E_AGAIN && !s->warned) {
		s->warned = true;
		storage_say(st, slot, "a deleted replica could not be removed", err, NULL);
	}
	s->is_owned = s->watched = false;
	s->warned &= err != OK;		/* the next replica of this slot has errors of its own */
	sync_forget(st, slot);
	s->seg = s->pos = s->kept_seg = s->kept_tier = s->rest_until_us = 0;
	if (err == OK)			/* the agent may have given the slot to another replica already */
		storage_look(st, slot);
}

static void on_removed(struct task *task, struct storage *st)
{
	struct reap_task *r = TASK_OWNER(task, struct reap_task);

	if (r->slot != PART_SLOT_NONE)
		finish_replica_step(st, r->slot, r->err);
	else if (r->err == E_AGAIN)
		st->reaper.is_sweep_due = true;
	else if (r->err != OK)
		st->env->log(st->env, LOG_ERROR, "leftover files of deleted replicas could not be removed",
			     err_text(r->err), NULL);
	if (r->is_of_pass) {
		if (r->slot != PART_SLOT_NONE && r->err != E_AGAIN)
			st->reaper.at++;
		st->reaper.is_running = false;
	}
	mem_free(r);
	reap_soon(st);
}

static void submit_step(struct storage *st, uint32_t slot, bool is_of_pass)
{
	struct reap_task *r = mem_alloc(sizeof *r);

	*r = (struct reap_task){ .slot = slot, .is_of_pass = is_of_pass };
	if (slot != PART_SLOT_NONE) {
		struct slot *s = storage_slot(st, slot);

		must(!s->is_owned && !s->job);
		s->is_owned = true;
	}
	housekeeping_submit(st, &r->task, remove_files, on_removed);
}

static bool can_reap(struct storage *st, uint32_t slot)
{
	return part_slot_state(st->env->table, slot) == PART_DELETING && !storage_slot(st, slot)->job &&
	       !storage_slot(st, slot)->is_owned;
}

/* One step of one replica, from the first slot to the last. What fails is tried again after the next tick. */
static void continue_pass(struct loop_timer *timer)
{
	struct storage *st = timer->user;
	struct reaper *r = &st->reaper;
	uint32_t end = part_slots_end(st->env->table);

	if (st->draining)
		return;
	if (atomic_load(&st->env->disk->deleting) >= DELETING_MAX) {
		st->env->loop->calls->timer_set(st->env->loop, timer, DELETING_US);
		return;
	}
	while (r->at < end && !can_reap(st, r->at))
		r->at++;
	if (r->at < end) {
		submit_step(st, r->at, true);
		return;
	}
	r->at = 0;
	r->is_running = r->is_sweep_due;
	r->is_sweep_due = false;
	if (r->is_running)
		submit_step(st, PART_SLOT_NONE, true);
}

void reap_replica(struct storage *st, uint32_t slot)
{
	if (storage_slot(st, slot)->watched && can_reap(st, slot))
		submit_step(st, slot, false);	/* the first step at once: its directory gets another name */
	reap_soon(st);
}

void reap_sweep(struct storage *st)
{
	st->reaper.is_sweep_due = true;
	reap_soon(st);
}

void reap_init(struct storage *st)
{
	st->reaper.timer = (struct loop_timer){ .fire = continue_pass, .user = st };
}
