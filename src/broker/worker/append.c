/* append.c - see append.h. */
#include "broker/worker/append.h"

#include "broker/latency.h"
#include "broker/worker/floor.h"
#include "broker/worker/txn_verify.h"
#include "broker/worker/worker.h"

#define WRITE_MAX ((uint64_t)1 << 20)	/* of one write (P1) */

void append_submit(struct worker *w, struct append *a)
{
	if (a->batch.transactional && txn_verify_hold(w, a))
		return;
	struct wait_slot *ws = wait_slot(&w->waits, a->slot);

	a->next = NULL;
	*ws->tail = a;
	ws->tail = &a->next;
	wait_dirty(&w->waits, ws);
}

/* The first appends of the queue that may share one commit. */
static int gather(struct worker *w, struct wait_slot *ws)
{
	const struct append *first = ws->head;
	uint64_t bytes = 0;
	int n = 0;

	for (struct append *a = ws->head; a && n < PART_BATCHES_MAX; a = a->next) {
		bytes += BATCH_HEAD + a->batch.rest_len;
		if (n > 0 && (bytes > WRITE_MAX || a->epoch != first->epoch || a->partition != first->partition ||
			      !uuid_eq(&a->topic_id, &first->topic_id)))
			break;
		if (a->prepare)
			a->prepare(a);
		w->append_v[n++] = a->batch;
	}
	return n;
}

/* Takes the first n appends out of the queue, which may end the entry. */
static struct append *detach(struct worker *w, struct wait_slot *ws, int n)
{
	struct append *first = ws->head, *last = first;

	for (int i = 1; i < n; i++)
		last = last->next;
	ws->head = last->next;
	if (!ws->head)
		ws->tail = &ws->head;
	last->next = NULL;
	wait_slot_settle(&w->waits, ws);
	return first;
}

/* Whoever waits for the slot. Where nobody waits for the sync, the storage process is not woken for it. */
static void wake(struct worker *w, const struct part_conf *conf, uint64_t mask, uint32_t slot, uint64_t now_us)
{
	uint64_t storage = UINT64_C(1) << PROC_STORAGE;

	if (conf->durability == PART_REPLICATED && (mask & storage)) {
		bell_note(w->env->bells, slot);
		mask &= ~storage;
	}
	if (mask & storage)
		latency_note_sync_request(w->env->bells, now_us);
	worker_wake_mask(w, mask, slot);
}

static int append_gathered(struct worker *w, const struct append *first, int n, struct part_appended *ret)
{
	uint64_t wake_mask;
	int err = floor_reach(w, first, &wake_mask);

	if (err == OK)
		err = part_append(w->env->table, first->slot, &first->topic_id, first->partition, first->epoch,
				  &first->conf, w->append_v, n, worker_time_ms(w), ret);
	ret->wake_mask |= wake_mask;
	return err;
}

/* Our own answers go before the others are woken (P9). */
static void run_slot(struct worker *w, uint32_t slot)
{
	struct wait_slot *ws;

	while ((ws = wait_slot_find(&w->waits, slot)) && ws->head) {
		const struct append *first = ws->head;
		struct part_appended ret = { 0 };
		struct part_conf conf = first->conf;
		int n = gather(w, ws);
		uint64_t began_us = worker_now_us(w);
		int err = append_gathered(w, first, n, &ret);
		uint64_t ended_us = worker_now_us(w);

		if (err == E_AGAIN) {
			count_add(w, COUNT_APPEND_PARKED, 1);
			w->waits.appends_parked = true;
			wake(w, &conf, ret.wake_mask, slot, ended_us);
			return;
		}
		struct append *next = detach(w, ws, n);
		for (int i = 0; i < n; i++) {
			struct append *a = next;

			next = a->next;
			a->batch = w->append_v[i];
			a->err = err;
			a->ret = ret;
			a->began_us = began_us;
			a->ended_us = ended_us;
			if (err == OK && a->batch.err == E_CONFLICT)
				txn_verify_begin(w, a);
			else
				a->done(a);
		}
		wake(w, &conf, ret.wake_mask, slot, ended_us);
	}
}

void append_run(struct worker *w)
{
	struct wait_slot *ws;

	while ((ws = wait_take_dirty(&w->waits))) {
		uint32_t slot = ws->slot;

		wait_slot_settle(&w->waits, ws);
		run_slot(w, slot);
	}
	txn_verify_flush(w);
}

void append_retry(struct worker *w)
{
	if (!w->waits.appends_parked)
		return;
	w->waits.appends_parked = false;
	for (uint32_t i = 0; i < w->waits.hash_cap; i++)
		for (struct wait_slot *ws = w->waits.hash[i]; ws; ws = ws->chain)
			if (ws->head)
				wait_dirty(&w->waits, ws);
}
