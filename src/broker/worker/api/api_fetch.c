/*
 * api_fetch.c - Fetch: find the partitions, read them, wait when there is too little, answer.
 *
 *   api_fetch -> look (read every partition in order)
 *     enough, an error, no wait wanted -> finish -> [warm: the disk brings cold ranges] -> answer
 *     a cold batch header              -> warm it, look again
 *     else park: a waiter per partition, a deadline -> ready list -> look again at the turn hook
 *
 * A follower's Fetch also tells its log end, which is recorded once. With max_bytes = 0 it reads nothing and tells its
 * durable offset instead.
 *
 * Nothing of the data passes through this process: the answer holds file ranges (P6), and a range that is
 * not in the page cache is brought there off the loop before the answer leaves (P8).
 */
#include <stddef.h>

#include "base/assert.h"
#include "broker/latency.h"
#include "broker/worker/api/api.h"
#include "broker/worker/api/fetch.h"
#include "broker/worker/api/fetch_convert.h"
#include "broker/worker/api/fetch_session.h"
#include "broker/worker/api/guard.h"
#include "broker/worker/api/replication.h"
#include "broker/worker/throttle.h"
#include "broker/worker/worker.h"
#include "ipc/topic_traffic.h"
#include "wire/kafka_api.h"
#include "part/damage.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"
#include "wire/wire.h"

struct fetch_wait {
	struct fetch *f;
	uint32_t i;
	struct waiter wt;
};

struct fetch {
	struct req *q;
	struct fetch_request *m;
	struct fetch_session *s;	/* incremental, else NULL */
	bool make_session;		/* full request that wants one */
	bool by_id, committed;
	int32_t replica_id;		/* -1: a consumer */
	struct fetch_want **wants;
	struct fetch_got *got;
	bool *recorded;			/* a follower's progress, by partition; NULL: a consumer */
	struct fetch_wait *waits;
	uint32_t n;
	uint64_t min_bytes, max_bytes;
	uint64_t bytes;			/* found by the last look */
	uint64_t there;			/* of what was asked for, with what did not fit (trap 49) */
	uint64_t cold;			/* that the last look has the disk bring, to see more in the next one */
	bool at_once;			/* it met an error or a divergence */
	bool again;			/* it met a cold header */
	bool parked, expired, failed;
	uint32_t warming;		/* disk requests that are out */
	uint32_t tries;			/* looks that met a cold header */
	struct reply *reply;		/* ready but for what is warming */
	struct fetch *prev_ready, *next_ready;
	bool is_ready;
};

#define COLD_TRIES 32			/* memory is short when what was just read is gone again */
/* What a request may keep while it waits: much more than it takes for the partitions that it waits for. */
#define WAIT_BYTES ((size_t)64 << 10)
#define WAIT_EACH ((size_t)2048)

static void look(struct fetch *f);
static void let_go(struct fetch *f);

/* ---- ready list ----------------------------------------------------------------------------- */

static void ready_push(struct fetch *f)
{
	struct worker *w = f->q->w;

	if (f->is_ready)
		return;
	f->is_ready = true;
	f->prev_ready = NULL;
	f->next_ready = w->fetch_ready;
	if (f->next_ready)
		f->next_ready->prev_ready = f;
	w->fetch_ready = f;
}

static void ready_remove(struct fetch *f)
{
	if (!f->is_ready)
		return;
	f->is_ready = false;
	if (f->prev_ready)
		f->prev_ready->next_ready = f->next_ready;
	else
		f->q->w->fetch_ready = f->next_ready;
	if (f->next_ready)
		f->next_ready->prev_ready = f->prev_ready;
}

static void unpark(struct fetch *f)
{
	if (!f->parked)
		return;
	f->parked = false;
	for (uint32_t i = 0; i < f->n; i++)
		wait_remove(&f->q->w->waits, &f->waits[i].wt);
}

void fetch_run_ready(struct worker *w)
{
	while (w->fetch_ready) {
		struct fetch *f = w->fetch_ready;

		ready_remove(f);
		unpark(f);
		look(f);
	}
}

static void read_again(struct req *q)
{
	struct fetch *f = q->op;

	f->reply = NULL;
	f->waits = NULL;		/* park() sets the deadline again */
	look(f);
}

static void send_reply(struct fetch *f, struct reply *r)
{
	if (f->q->version >= FETCH_FIRST_BATCH_VERSION || r->files_n == 0)
		req_reply(f->q, r);
	else
		fetch_convert_and_reply(&(struct fetch_conversion){
			.q = f->q, .reply = r, .wants = f->wants, .got = f->got, .n = f->n, .max_bytes = f->max_bytes,
			.read_again = read_again });
}

/* ---- cold data ------------------------------------------------------------------------------ */

struct warm {
	struct disk_op op;
	struct fetch *f;
	uint32_t slot;
	int64_t offset;			/* of the fetch */
	struct part_range hold;		/* of a cold header; file -1: the reply holds its own */
};

static void on_warm(struct disk_op *op, int err)
{
	struct warm *wm = (struct warm *)((char *)op - offsetof(struct warm, op));
	struct fetch *f = wm->f;
	struct worker *w = f->q->w;

	if (wm->hold.file >= 0)
		part_range_release(w->env->table, &wm->hold);
	if (err != OK) {
		f->failed = true;
		part_report_unreadable(w->env->table, wm->slot, wm->offset);
	}
	if (--f->warming > 0)
		return;
	if (!f->reply && !f->q->conn) {
		let_go(f);
		req_no_answer(f->q);
		return;
	}
	if (!f->reply) {
		if (f->failed || ++f->tries == COLD_TRIES)
			f->expired = true;
		look(f);
		return;
	}
	if (f->failed) {		/* the client asks again and meets the failed directory */
		reply_drop(f->reply);
		req_close(f->q);
		return;
	}
	send_reply(f, f->reply);
}

/* False: no memory left for it. */
static bool warm_up(struct fetch *f, const struct fetch_want *want, const struct fetch_got *g, bool hold)
{
	const struct part_range *range = &g->range;
	struct warm *wm = arena_alloc(&f->q->arena, sizeof *wm);
	struct disk *disk = f->q->w->env->disk;

	if (!wm)
		return false;
	*wm = (struct warm){ .f = f, .slot = g->slot, .offset = want->offset, .hold = *range };
	if (!hold)
		wm->hold.file = -1;
	wm->op = (struct disk_op){ .what = DISK_WARM, .file = range->file, .off = range->off,
				   .len = (uint32_t)range->len, .done = on_warm };
	f->warming++;
	disk->calls->submit(disk, &wm->op);
	return true;
}

/* ---- one look at one partition --------------------------------------------------------------- */

static bool is_replica(const struct api_place *p, int32_t id)
{
	for (int32_t i = 0; i < p->part.replicas_n; i++)
		if (p->part.replicas[i] == id)
			return true;
	return false;
}

/* [KIP-392] A consumer that names its rack may read from a follower, as long as that is in sync. */
static bool may_read_follower(const struct fetch *f, const struct api_place *p)
{
	int32_t self = f->q->w->env->node_id;

	if (f->replica_id >= 0 || f->m->rack_id.len <= 0 || !p->known || p->part.slot == PART_SLOT_NONE ||
	    p->part.leader == self)
		return false;
	return image_in_sync(&p->part, self);
}

static void find(struct fetch *f, const struct fetch_want *want, struct api_place *place)
{
	api_find(f->q->w, want->topic, f->by_id ? &want->topic_id : NULL, want->partition,
		 want->leader_epoch, place);
	if (place->error == KAFKA_NOT_LEADER_OR_FOLLOWER && may_read_follower(f, place))
		place->error = KAFKA_NONE;
	if (f->by_id && uuid_is_zero(&want->topic_id))
		place->error = KAFKA_UNKNOWN_TOPIC_ID;
	guard_fetch(f->q, f->replica_id >= 0, f->by_id ? STR_NULL : want->topic, place);
	if (place->error == KAFKA_NONE && f->replica_id >= 0 && !is_replica(place, f->replica_id))
		place->error = want->leader_epoch >= 0 ? KAFKA_UNKNOWN_LEADER_EPOCH :
							 KAFKA_NOT_LEADER_OR_FOLLOWER; /* trap 57 */
}

static void set_error(struct fetch *f, struct fetch_got *g, int16_t error)
{
	g->error = error;
	g->high_watermark = g->last_stable = g->log_start = -1;
	f->at_once = true;
}

/* Trap 53. True: the answer of this partition is its divergence (or an error). */
static bool diverges(struct fetch *f, const struct fetch_want *want, struct fetch_got *g)
{
	struct part_epoch_end end;

	if (want->last_epoch < 0)
		return false;
	int err = part_epoch_end(f->q->w->env->table, g->slot, want->last_epoch, &end);
	if (err != OK) {
		set_error(f, g, api_part_error(f->q->w, g->slot, err));
		return true;
	}
	if (end.epoch < 0 || end.end_offset < 0) {
		set_error(f, g, KAFKA_OFFSET_OUT_OF_RANGE);
		return true;
	}
	if (end.epoch >= want->last_epoch && end.end_offset >= want->offset)
		return false;
	g->diverging_epoch = end.epoch;
	g->diverging_end = end.end_offset;
	f->at_once = true;
	return true;
}

/* Whole batches seldom fill what the client has room for: where more is there, it counts as filled. */
static uint64_t counts(const struct fetch_want *want, const struct fetch_got *g)
{
	return g->range.next_offset < g->limit && want->max_bytes > g->range.len ? want->max_bytes : g->range.len;
}

/* What a read_committed consumer must skip in the range. */
static int find_aborted(struct fetch *f, const struct fetch_want *want, struct fetch_got *g, const struct part_view *v)
{
	struct part_table *table = f->q->w->env->table;
	struct part_aborted *found = NULL;
	int err = E_LIMIT;

	for (uint32_t max = 0; err == E_LIMIT; max = max ? max * 8 : 16) {
		if (max > 0 && !(found = arena_array(&f->q->arena, max, sizeof *found)))
			break;
		err = part_aborted(table, g->slot, v, want->offset, g->range.next_offset, found, max, &g->aborted_n);
	}
	g->aborted = found;
	return err;
}

static void read_range(struct fetch *f, const struct fetch_want *want, struct fetch_got *g,
		       const struct part_view *v)
{
	uint64_t left = f->max_bytes > f->bytes ? f->max_bytes - f->bytes : 0;
	/* Trap 47. Before version 3, consumers do not rotate their partitions to give each a turn at being first. */
	bool first = f->bytes == 0 || (f->q->version < 3 && left > 0);
	uint32_t room = left < want->max_bytes ? (uint32_t)left : want->max_bytes;

	if (want->offset >= g->limit || (!first && room == 0))
		return;
	int err = part_read(f->q->w->env->table, g->slot, v, want->offset, g->limit, room, first, &g->range);
	if (err == E_AGAIN) {
		/* WHY not all: of a thousand partitions it is a GB, and what others want from the disk waits for it. */
		if (f->again && f->cold >= f->max_bytes) {
			part_range_release(f->q->w->env->table, &g->range);
		} else if (warm_up(f, want, g, true)) {
			f->again = true;
			f->cold += g->range.len;
		} else {		/* the client asks again, with an arena of its own */
			part_range_release(f->q->w->env->table, &g->range);
			f->at_once = true;
		}
		g->range.len = 0;
		return;
	}
	if (err == OK && f->committed && f->replica_id < 0 && g->range.len > 0 &&
	    (err = find_aborted(f, want, g, v)) != OK)
		part_range_release(f->q->w->env->table, &g->range);
	if (err != OK) {
		g->range.len = 0;
		set_error(f, g, api_part_error(f->q->w, g->slot, err));
		return;
	}
	f->bytes += g->range.len;
	g->there = counts(want, g);
	f->there += g->there;
}

static int64_t limit_of(const struct fetch *f, const struct part_view *v)
{
	return f->replica_id >= 0 ? v->end : f->committed ? v->last_stable : v->high_watermark;
}

/* After a busy lock the worker is woken for the slot, and a parked request comes here again. False: an error is set. */
static bool record_progress(struct fetch *f, uint32_t i)
{
	struct fetch_want *want = f->wants[i];
	struct fetch_got *g = &f->got[i];
	struct worker *w = f->q->w;
	struct part_progress progress = {
		.id = f->replica_id, .leader_epoch = want->leader_epoch,
		.broker_epoch = f->m->replica_state.replica_epoch,
		.offset = want->offset, .durable = f->m->max_bytes == 0, .log_start = want->log_start,
	};
	bool first;

	if (f->recorded[i] || want->leader_epoch < 0 || part_get_role(w->env->table, g->slot).kind == PART_SOLE) {
		f->recorded[i] = true;
		return true;
	}
	int err = replication_record_progress(w, g->slot, &progress, &first);

	f->recorded[i] = err == OK;
	if (first)
		want->told_high_watermark = -1;		/* the response names it, and the follower reports again */
	if (err == OK || (err == E_AGAIN && !progress.durable))
		return true;
	set_error(f, g, err == E_AGAIN ? KAFKA_REPLICA_NOT_AVAILABLE : KAFKA_NOT_LEADER_OR_FOLLOWER);
	return false;
}

/* A follower has to learn this without waiting for records. */
static bool follower_has_news(const struct fetch *f, uint32_t i, const struct part_view *v)
{
	const struct fetch_want *want = f->wants[i];

	return f->s && (want->told_log_start != v->log_start || want->told_high_watermark < 0 ||
			(want->told_high_watermark != v->high_watermark &&
			 part_has_follower_reads(f->q->w->env->table, f->got[i].slot)));
}

static void serve_follower(struct fetch *f, uint32_t i, const struct part_view *v, bool throttled)
{
	const struct fetch_want *want = f->wants[i];
	struct fetch_got *g = &f->got[i];

	if (want->offset > v->end || (want->offset < v->log_start && f->m->max_bytes != 0)) {
		set_error(f, g, KAFKA_OFFSET_OUT_OF_RANGE);
		g->log_start = v->log_start;		/* where the follower starts again */
	} else if (record_progress(f, i) && f->m->max_bytes != 0) {
		f->at_once |= follower_has_news(f, i, v);
		if (throttled && !replication_may_send(f->q->w))
			return;
		read_range(f, want, g, v);
		if (throttled)
			replication_count_sent(f->q->w, g->range.len);
	}
}

static void serve_consumer(struct fetch *f, uint32_t i, const struct part_view *v)
{
	const struct fetch_want *want = f->wants[i];
	struct fetch_got *g = &f->got[i];

	if (want->offset < v->log_start || want->offset > v->end) {	/* trap 51; only the leader can tell */
		set_error(f, g, v->leads ? KAFKA_OFFSET_OUT_OF_RANGE : KAFKA_NOT_LEADER_OR_FOLLOWER);
		return;
	}
	g->read_replica = replication_read_replica(f->q, g->slot, f->m->rack_id, want->offset);
	g->redirected = g->read_replica >= 0;
	f->at_once |= g->redirected;
	if (!g->redirected)
		read_range(f, want, g, v);
}

/* Clients retry a storage error silently. That is right while another replica can take over, and endless otherwise. */
static void expose_damage(struct fetch *f, struct fetch_got *g, const struct api_place *place)
{
	if (g->error == KAFKA_KAFKA_STORAGE_ERROR && place->part.isr_n <= 1 &&
	    part_damage_state(f->q->w->env->table, g->slot) == PART_DAMAGE_CONFIRMED)
		g->error = KAFKA_CORRUPT_MESSAGE;
}

static void look_at(struct fetch *f, uint32_t i)
{
	const struct fetch_want *want = f->wants[i];
	struct fetch_got *g = &f->got[i];
	struct worker *w = f->q->w;
	struct api_place place;
	struct part_view v;

	*g = (struct fetch_got){ .slot = PART_SLOT_NONE, .diverging_end = -1, .leader = -1, .leader_epoch = -1 };
	find(f, want, &place);
	if (place.error != KAFKA_NONE) {
		set_error(f, g, place.error);
		if (place.known && (place.error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
				    place.error == KAFKA_FENCED_LEADER_EPOCH)) {
			g->leader = place.part.leader;
			g->leader_epoch = place.part.leader_epoch;
		}
		return;
	}
	g->slot = place.part.slot;
	g->topic_id = place.topic.id;
	int err = part_view(w->env->table, g->slot, &place.topic.id, &v);
	if (err != OK) {
		set_error(f, g, api_part_error(w, g->slot, err));
		expose_damage(f, g, &place);
		return;
	}
	g->high_watermark = v.high_watermark;
	g->last_stable = v.last_stable;
	g->log_start = v.log_start;
	g->limit = limit_of(f, &v);
	if (!v.leads && place.part.leader == w->env->node_id)
		set_error(f, g, KAFKA_NOT_LEADER_OR_FOLLOWER);
	else if (v.leads && diverges(f, want, g))
		return;
	else if (f->replica_id >= 0)
		serve_follower(f, i, &v, replication_is_throttled(&place, f->replica_id));
	else
		serve_consumer(f, i, &v);
	expose_damage(f, g, &place);
}

/* ---- the answer ----------------------------------------------------------------------------- */

/* Trap 54: does the client learn something new from this partition? */
static bool is_news(struct fetch_want *want, const struct fetch_got *g)
{
	bool news = g->range.len > 0 || g->error != KAFKA_NONE || g->diverging_end >= 0 || g->redirected ||
		    want->told_high_watermark != g->high_watermark ||
		    want->told_log_start != g->log_start;

	want->told_high_watermark = g->error != KAFKA_NONE ? -1 : g->high_watermark;
	want->told_log_start = g->log_start;
	return news;
}

static void session_answer(struct fetch *f, struct fetch_answer *a)
{
	struct worker *w = f->q->w;
	uint32_t evicted = 0;

	if (f->s) {
		a->session_id = f->s->id;
		for (uint32_t i = 0; i < f->n; i++) {
			f->got[i].left_out = !is_news(f->wants[i], &f->got[i]);
			if (f->got[i].range.len > 0)
				fetch_session_to_tail(f->s, f->wants[i]);
		}
		return;
	}
	if (!f->make_session || !f->q->conn)
		return;
	a->session_id = fetch_session_make(w->sessions, f->q->conn, f->by_id, f->wants, f->got, f->n,
					   worker_now_us(w), &evicted);
	count_add(w, COUNT_FETCH_SESSIONS, a->session_id != 0);
	count_add(w, COUNT_FETCH_SESSIONS_EVICTED, evicted);
}

static void let_go(struct fetch *f)
{
	unpark(f);
	ready_remove(f);
	if (f->s)
		fetch_session_put(f->q->w->sessions, f->s);
	f->s = NULL;
}

static void drop_ranges(struct fetch *f)
{
	for (uint32_t i = 0; i < f->n; i++) {
		if (f->got[i].range.len > 0)
			part_range_release(f->q->w->env->table, &f->got[i].range);
		f->got[i].range.len = 0;
	}
}

static void finish(struct fetch *f)
{
	struct req *q = f->q;
	struct worker *w = q->w;
	struct fetch_endpoints e = { 0 };

	throttle_fetch(q, f->bytes);
	struct fetch_answer a = {
		.version = q->version, .throttle_ms = q->throttle_ms, .committed = f->committed,
		.wants = f->wants, .got = f->got, .n = f->n,
	};

	q->on_gone = NULL;
	wait_timer_stop(&w->waits, &q->timer);
	if (!q->conn) {
		drop_ranges(f);
		let_go(f);
		if (f->warming == 0)	/* else on_warm() ends it */
			req_no_answer(q);
		return;
	}
	session_answer(f, &a);
	for (uint32_t i = 0; i < f->n; i++) {
		if (f->got[i].error != KAFKA_NONE)
			count_add(w, COUNT_FETCH_FAILED, 1);
		if (q->version < 16)
			f->got[i].leader = -1;
		else if (f->got[i].leader >= 0 && f->replica_id < 0)	/* brokers know each other (trap 60) */
			fetch_add_endpoint(q, f->got[i].leader, f->n, &e);
		if (f->got[i].range.len > 0 && f->replica_id < 0)
			traffic_add(w->env->bells, &f->got[i].topic_id, TRAFFIC_BYTES_OUT, f->got[i].range.len);
		if (f->got[i].range.len > 0 && !f->got[i].range.warm)
			warm_up(f, f->wants[i], &f->got[i], false);
	}
	a.endpoints = e.at;
	a.endpoint_ids = e.ids;
	a.endpoint_racks = e.racks;
	a.endpoints_n = e.n;
	struct reply *r = req_reply_begin(q);
	fetch_encode(&a, r);
	let_go(f);
	uint64_t elapsed_us = worker_now_us(w) - q->start_us;

	count_add(w, f->replica_id < 0 ? COUNT_BYTES_OUT : COUNT_REPLICATION_BYTES_OUT, f->bytes);
	count_add(w, COUNT_FETCH_TIME_US, elapsed_us);
	latency_observe(w->counters, f->replica_id < 0 ? LATENCY_FETCH_CONSUMER : LATENCY_FETCH_FOLLOWER, elapsed_us);
	if (f->warming > 0) {
		count_add(w, COUNT_FETCH_COLD, 1);
		f->reply = r;
		return;
	}
	send_reply(f, r);
}

/* ---- waiting -------------------------------------------------------------------------------- */

static bool changed(struct fetch *f, uint32_t i)
{
	const struct fetch_got *g = &f->got[i];
	struct api_place place;
	struct part_view v;

	find(f, f->wants[i], &place);
	if (place.error != KAFKA_NONE || place.part.slot != g->slot ||
	    part_view(f->q->w->env->table, g->slot, &g->topic_id, &v) != OK)
		return true;
	if (f->replica_id >= 0 && (!f->recorded[i] || follower_has_news(f, i, &v)))
		return true;
	return limit_of(f, &v) > g->limit || v.log_start > f->wants[i]->offset || v.end < f->wants[i]->offset;
}

/*
 * Something changed: is it worth a look at all partitions? WHY: who waits for much in a thousand of them would cost
 * that look for each record that anybody produces. So new data is counted in its own partition first.
 */
static bool enough(struct fetch *f, uint32_t i)
{
	struct part_table *table = f->q->w->env->table;
	const struct fetch_want *want = f->wants[i];
	struct fetch_got *g = &f->got[i];
	struct part_view v;

	if (f->n == 1 || f->min_bytes <= 1 || part_view(table, g->slot, &g->topic_id, &v) != OK ||
	    limit_of(f, &v) <= g->limit)
		return true;
	g->limit = limit_of(f, &v);
	int err = part_read(table, g->slot, &v, want->offset, g->limit, want->max_bytes, f->there == g->there,
			    &g->range);
	uint64_t there = err == OK ? counts(want, g) : 0;

	if (err == OK || err == E_AGAIN)
		part_range_release(table, &g->range);
	g->range.len = 0;
	f->there += there - g->there;
	g->there = there;
	return err != OK || f->there >= f->min_bytes;
}

static void on_wake(struct waiter *wt)
{
	struct fetch_wait *fw = (struct fetch_wait *)((char *)wt - offsetof(struct fetch_wait, wt));

	if (!fw->f->is_ready && changed(fw->f, fw->i) && enough(fw->f, fw->i))
		ready_push(fw->f);
}

static void on_deadline(struct wait_timer *t)
{
	struct req *q = (struct req *)((char *)t - offsetof(struct req, timer));
	struct fetch *f = q->op;

	f->expired = true;
	if (f->parked)
		ready_push(f);
}

static void on_gone(struct req *q)
{
	let_go(q->op);
	req_no_answer(q);
}

static void park(struct fetch *f)
{
	struct req *q = f->q;
	struct worker *w = q->w;

	drop_ranges(f);
	if (!f->waits) {
		bool kept = q->arena.total <= WAIT_BYTES + WAIT_EACH * f->n;

		/* One that unfolds to more, by topics without partitions or one many times, does not wait. */
		f->waits = kept ? arena_array(&q->arena, f->n, sizeof *f->waits) : NULL;
		if (!f->waits) {
			f->expired = true;
			look(f);
			return;
		}
		count_add(w, COUNT_FETCH_PARKED, 1);
		q->timer.fire = on_deadline;
		wait_timer_set(&w->waits, &q->timer, q->start_us + (uint64_t)f->m->max_wait_ms * 1000);
	}
	f->parked = true;
	q->on_gone = on_gone;
	for (uint32_t i = 0; i < f->n; i++) {
		f->waits[i] = (struct fetch_wait){ .f = f, .i = i, .wt = { .wake = on_wake,
									   .log_end = f->replica_id >= 0 } };
		wait_add(&w->waits, &f->waits[i].wt, f->got[i].slot);
		if ((!f->recorded || f->recorded[i]) && changed(f, i))	/* between the look and the bit (W2) */
			ready_push(f);
	}
}

static void look(struct fetch *f)
{
	f->bytes = f->there = f->cold = 0;
	f->at_once = f->again = false;
	for (uint32_t i = 0; i < f->n; i++)
		look_at(f, i);
	if (f->again && !f->expired) {
		drop_ranges(f);
		f->q->on_gone = NULL;	/* on_warm() looks again, whoever is there then */
		return;
	}
	if (f->expired || f->at_once || f->n == 0 || f->m->max_wait_ms <= 0 || f->there >= f->min_bytes)
		finish(f);
	else
		park(f);
}

/* ---- the request ---------------------------------------------------------------------------- */

static void answer_error(struct fetch *f, int16_t error)
{
	struct fetch_answer a = { .version = f->q->version, .throttle_ms = f->q->throttle_ms, .error = error };
	struct reply *r = req_reply_begin(f->q);

	fetch_encode(&a, r);
	req_reply(f->q, r);
}

static bool wants_of_request(struct fetch *f)
{
	const struct fetch_request *m = f->m;
	struct arena *arena = &f->q->arena;
	size_t n = 0;

	for (int32_t t = 0; t < m->topics_n; t++)
		n += m->topics[t].partitions_n > 0 ? (size_t)m->topics[t].partitions_n : 0;
	struct fetch_want *v = arena_array(arena, n + 1, sizeof *v);
	f->wants = arena_array(arena, n + 1, sizeof(struct fetch_want *));
	if (!v || !f->wants)
		return false;
	for (int32_t t = 0; t < m->topics_n; t++)
		for (int32_t i = 0; i < m->topics[t].partitions_n; i++) {
			fetch_want_of(&m->topics[t], &m->topics[t].partitions[i], &v[f->n]);
			f->wants[f->n] = &v[f->n];
			f->n++;
		}
	return fetch_wants_once(f->q->w->sessions, arena, f->by_id, f->wants, &f->n);
}

static bool wants_of_session(struct fetch *f)
{
	f->wants = arena_array(&f->q->arena, f->s->n + 1, sizeof(struct fetch_want *));
	if (!f->wants)
		return false;
	for (struct fetch_want *w = f->s->first; w; w = w->next)
		f->wants[f->n++] = w;
	return true;
}

/* The four kinds of request of KIP-227. Returns Kafka's code; -2: no memory. */
static int16_t find_wants(struct fetch *f)
{
	const struct fetch_request *m = f->m;
	struct worker *w = f->q->w;

	if (m->session_epoch > 0) {
		int16_t error = fetch_session_take(w->sessions, m, f->by_id, worker_now_us(w), &f->s);

		if (error != KAFKA_NONE || !f->s)
			return error;
		return wants_of_session(f) ? KAFKA_NONE : -2;
	}
	if (m->session_id != 0)
		fetch_session_close(w->sessions, m->session_id);
	f->make_session = f->q->version >= 7 && m->session_epoch == 0;
	return wants_of_request(f) ? KAFKA_NONE : -2;
}

void api_fetch(struct req *q)
{
	struct worker *w = q->w;

	if (req_keep_small(q) != OK) {
		req_close(q);
		return;
	}
	struct fetch_request *m = req_decode(q, &wire_fetch_request, sizeof *m);
	if (!m)
		return;
	struct fetch *f = arena_alloc(&q->arena, sizeof *f);
	if (!f) {
		req_close(q);
		return;
	}
	*f = (struct fetch){
		.q = q, .m = m, .by_id = q->version >= 13, .committed = m->isolation_level == 1,
		.replica_id = q->version >= 15 ? m->replica_state.replica_id : m->replica_id,
		.max_bytes = m->max_bytes > 0 ? (uint64_t)m->max_bytes : 0,
	};
	if (f->replica_id < 0 && api_broker_is_isolated(w)) {
		req_close(q);
		return;
	}
	q->op = f;
	f->max_bytes = throttle_fetch_limit(q, f->max_bytes < w->conf.fetch_max_bytes ? f->max_bytes :
								     w->conf.fetch_max_bytes);
	if (q->version < FETCH_FIRST_BATCH_VERSION && f->max_bytes > FETCH_CONVERT_MAX_BYTES)
		f->max_bytes = FETCH_CONVERT_MAX_BYTES;
	f->min_bytes = m->min_bytes > 0 ? (uint64_t)m->min_bytes : 0;
	if (f->min_bytes > f->max_bytes)
		f->min_bytes = f->max_bytes;
	int16_t error = find_wants(f);
	if (error > 0) {
		answer_error(f, error);
		return;
	}
	f->got = error == KAFKA_NONE ? arena_array(&q->arena, f->n + 1, sizeof *f->got) : NULL;
	if (f->got && f->replica_id >= 0)
		f->recorded = arena_array(&q->arena, f->n + 1, sizeof *f->recorded);
	if (!f->got || (f->replica_id >= 0 && !f->recorded)) {
		let_go(f);
		req_close(q);
		return;
	}
	count_add(w, COUNT_FETCH_REQUESTS, f->n);
	look(f);
}
