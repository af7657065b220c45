/* sim_store.c - see sim_store.h. */
#include "sim/sim_store.h"

#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/search.h"

enum fate { FATE_NORMAL, FATE_ERROR, FATE_LOST_RESPONSE, FATE_LATE, FATE_SILENT };

struct request {
	struct loop_timer timer;
	struct sim_store_port *port;
	struct store_op *op;
	uint8_t *body;			/* of a get that is delivered in pieces */
	bool arrived, cancelled;
	int err;
};

struct late_change {
	struct sim_event event;		/* first member */
	struct sim_store *bucket;
	struct sim_object *object;
	bool is_delete;
};

/* ---- the bucket ---- */

void sim_store_init(struct sim_store *s, struct sim *sim, const struct sim_fs_mem *mem)
{
	*s = (struct sim_store){ .sim = sim, .mem = mem ? *mem : (struct sim_fs_mem){ mem_alloc, mem_resize } };
	s->faults = (struct sim_store_faults){ .delay_us_min = 500, .delay_us_max = 5000, .slow_us_max = 2000000,
					       .late_us_max = 10000000, .timeout_us = 3000000 };
}

void sim_store_release(struct sim_store *s)
{
	for (uint32_t i = 0; i < s->n; i++)
		mem_free(s->objects[i]);
	mem_free(s->objects);
	s->objects = NULL;
	s->n = s->cap = 0;
}

/* The index in s->objects of the first key that is not below this one. */
static uint32_t seek(const struct sim_store *s, const char *key)
{
	return lower_bound(i, s->n, strcmp(s->objects[i]->key, key) < 0);
}

struct sim_object *sim_store_find(const struct sim_store *s, const char *key)
{
	uint32_t i = seek(s, key);

	return i < s->n && strcmp(s->objects[i]->key, key) == 0 ? s->objects[i] : NULL;
}

static struct sim_object *new_object(struct sim_store *s, const char *key, uint64_t bytes)
{
	struct sim_object *o = s->mem.alloc(sizeof *o + bytes);

	must(strlen(key) < sizeof o->key);
	memcpy(o->key, key, strlen(key) + 1);
	o->p = (uint8_t *)(o + 1);
	o->bytes = bytes;
	return o;
}

void sim_store_remove(struct sim_store *s, const char *key)
{
	uint32_t i = seek(s, key);

	if (!sim_store_find(s, key))
		return;
	mem_free(s->objects[i]);
	memmove(&s->objects[i], &s->objects[i + 1], (--s->n - i) * sizeof(struct sim_object *));
}

static void insert(struct sim_store *s, struct sim_object *o)
{
	sim_store_remove(s, o->key);
	uint32_t i = seek(s, o->key);

	if (s->n == s->cap) {
		s->cap = s->cap ? 2 * s->cap : 64;
		s->objects = s->mem.resize(s->objects, s->cap * sizeof(struct sim_object *));
	}
	memmove(&s->objects[i + 1], &s->objects[i], (s->n++ - i) * sizeof(struct sim_object *));
	s->objects[i] = o;
}

void sim_store_write(struct sim_store *s, const char *key, const void *p, uint64_t bytes)
{
	struct sim_object *o = new_object(s, key, bytes);

	if (bytes > 0)
		memcpy(o->p, p, bytes);
	insert(s, o);
}

/* Takes the object over. Of a delete, it has only the key. */
static void apply_change(struct sim_store *s, struct sim_object *o, bool is_delete)
{
	const struct sim_object *old = sim_store_find(s, o->key);

	if (is_delete) {
		if (old && s->on_delete)
			s->on_delete(s->ctx, old);
		s->counts.deletes++;
		sim_store_remove(s, o->key);
		mem_free(o);
		return;
	}
	if (old && (old->bytes != o->bytes || memcmp(old->p, o->p, o->bytes) != 0))
		s->counts.overwrites++;
	o->is_unlisted = s->faults.unlisted && strstr(o->key, s->faults.unlisted) && (!old || old->is_unlisted);
	s->counts.puts++;
	s->counts.put_bytes += o->bytes;
	insert(s, o);
	if (s->on_put)
		s->on_put(s->ctx, o);
}

static void on_late_change(struct sim_event *e)
{
	struct late_change *c = (struct late_change *)e;

	c->bucket->late_pending--;
	apply_change(c->bucket, c->object, c->is_delete);
	mem_free(c);
}

/* ---- requests ---- */

static bool happens(struct sim_store *s, uint32_t ppm)
{
	return sim_chance_in(s->sim, SIM_STORE, ppm);
}

static uint64_t between(struct sim_store *s, uint64_t low, uint64_t high)
{
	return high > low ? low + rng_next(sim_stream(s->sim, SIM_STORE)) % (high - low + 1) : low;
}

static uint64_t pick_delay(struct sim_store *s)
{
	const struct sim_store_faults *f = &s->faults;

	return between(s, f->delay_us_min, happens(s, f->slow_ppm) ? f->slow_us_max : f->delay_us_max);
}

static int fail(struct store_op *op, int err, const char *message)
{
	memcpy(op->message, message, strlen(message) + 1);
	return err;
}

static int read_body(struct request *r, struct sim_object *o)
{
	const struct store_put *put = &r->op->put;
	struct disk *disk = r->port->disk;
	size_t got = 0;
	int err = put->file_len ? disk->calls->pread(disk, put->file, o->p, put->file_len, put->file_off, &got) : OK;

	if (err != OK || got != put->file_len)
		return fail(r->op, E_IO, "the local file cannot be read");
	if (put->memory_len > 0)
		memcpy(o->p + got, put->memory, put->memory_len);
	if (put->has_crc && crc32c(0, o->p, o->bytes) != put->crc)
		return fail(r->op, E_IO, "the body does not have its checksum");
	return OK;
}

static int change(struct request *r, bool late)
{
	struct sim_store *s = r->port->bucket;
	bool is_delete = r->op->action == STORE_DELETE;
	struct sim_object *o = new_object(s, r->op->key, is_delete ? 0 : r->op->put.file_len + r->op->put.memory_len);
	int err = is_delete ? OK : read_body(r, o);

	if (err != OK) {
		mem_free(o);
	} else if (late) {
		struct late_change *c = s->mem.alloc(sizeof *c);

		*c = (struct late_change){ { .run = on_late_change }, s, o, is_delete };
		s->late_pending++;
		s->counts.late++;
		sim_at(s->sim, &c->event, between(s, 0, s->faults.late_us_max));
	} else {
		apply_change(s, o, is_delete);
	}
	return err;
}

static int get(struct request *r)
{
	struct sim_store *s = r->port->bucket;
	struct store_op *op = r->op;
	const struct sim_object *o = sim_store_find(s, op->key);
	struct store_get *g = &op->get;
	bool whole = op->action == STORE_GET_WHOLE;

	if (!o)
		return fail(op, E_NOENT, "there is no such object");
	if (whole && o->bytes > g->len)
		return fail(op, E_LIMIT, "the object is larger than expected");
	if (!whole && (g->off > o->bytes || g->len > o->bytes - g->off))
		return fail(op, E_RANGE, "the object is shorter than expected");
	g->ret_len = whole ? o->bytes : g->len;
	r->body = g->on_data ? mem_alloc(g->len) : NULL;
	uint8_t *to = g->on_data ? r->body : g->buf;

	memcpy(to, o->p + (whole ? 0 : g->off), g->ret_len);
	s->counts.gets++;
	s->counts.get_bytes += g->ret_len;
	if (g->ret_len > 0 && happens(s, s->faults.wrong_bytes_ppm)) {
		uint64_t bit = between(s, 0, 8 * g->ret_len - 1);

		to[bit / 8] ^= (uint8_t)(1u << bit % 8);
		s->counts.wrong_bytes++;
	}
	return OK;
}

static bool has_prefix(const struct sim_store *s, uint32_t i, const char *prefix)
{
	return i < s->n && strncmp(s->objects[i]->key, prefix, strlen(prefix)) == 0;
}

static int list(struct sim_store *s, struct store_op *op)
{
	struct store_list *l = &op->list;
	bool continues = l->after && strcmp(l->after, op->key) >= 0;
	uint32_t i = seek(s, continues ? l->after : op->key) + (continues && sim_store_find(s, l->after));
	uint64_t cap = happens(s, s->faults.short_list_ppm) ? between(s, 1, min(l->cap, 3)) : l->cap;

	for (l->ret_n = 0; l->ret_n < cap && has_prefix(s, i, op->key); i++) {
		if (s->faults.unlisted && s->objects[i]->is_unlisted)
			continue;
		memcpy(l->entries[l->ret_n].key, s->objects[i]->key, STORE_KEY_BYTES);
		l->entries[l->ret_n++].bytes = s->objects[i]->bytes;
	}
	l->ret_more = has_prefix(s, i, op->key);
	s->counts.lists++;
	return OK;
}

static bool is_change(const struct store_op *op)
{
	return op->action == STORE_PUT || op->action == STORE_DELETE;
}

static enum fate pick_fate(struct sim_store *s, const struct store_op *op)
{
	const struct sim_store_faults *f = &s->faults;

	if (f->down)
		return happens(s, 300000) ? FATE_SILENT : FATE_ERROR;
	if (op->action == STORE_PUT && f->refuses_put && f->refuses_put(op->key))
		return FATE_ERROR;
	if (happens(s, f->error_ppm))
		return FATE_ERROR;
	if (happens(s, f->silent_ppm))
		return FATE_SILENT;
	if (is_change(op) && happens(s, f->lost_response_ppm))
		return FATE_LOST_RESPONSE;
	return is_change(op) && happens(s, f->late_ppm) ? FATE_LATE : FATE_NORMAL;
}

static int serve(struct request *r, enum fate fate)
{
	struct sim_store *s = r->port->bucket;
	struct store_op *op = r->op;

	switch (fate) {
	case FATE_NORMAL:
		return is_change(op) ? change(r, false) : op->action == STORE_LIST ? list(s, op) : get(r);
	case FATE_SILENT:
		s->counts.silent++;
		if (is_change(op) && !s->faults.down && happens(s, 500000))
			(void)change(r, false);
		return fail(op, E_TIMEOUT, "the store does not respond");
	case FATE_LOST_RESPONSE:
	case FATE_LATE:
		s->counts.lost_responses += fate == FATE_LOST_RESPONSE;
		(void)change(r, fate == FATE_LATE);
		return fail(op, E_IO, "the connection was reset");
	case FATE_ERROR:
		break;
	}
	s->counts.errors++;
	return fail(op, E_IO, "503 SlowDown");
}

static int deliver_pieces(struct request *r)
{
	struct sim_store *s = r->port->bucket;
	struct store_op *op = r->op;

	for (size_t at = 0, n; at < op->get.len; at += n) {
		n = between(s, 1, op->get.len - at);
		if (r->cancelled)
			return fail(op, E_CLOSED, "the request was cancelled");
		if (at > 0 && happens(s, s->faults.error_ppm / 8))
			return fail(op, E_IO, "the connection was reset");
		if (!op->get.on_data(op, r->body + at, n))
			return fail(op, E_CLOSED, "the request was cancelled");
	}
	return OK;
}

static void on_timer(struct loop_timer *t)
{
	struct request *r = t->user;
	struct loop *loop = r->port->loop;
	struct sim_store *s = r->port->bucket;
	struct store_op *op = r->op;
	int err = r->err;

	if (!r->arrived) {
		r->arrived = true;
		r->err = serve(r, pick_fate(s, op));
		sim_mix(s->sim, (uint64_t)(op->action * 100 - (unsigned)r->err));
		loop->calls->timer_set(loop, t, r->err == E_TIMEOUT ? s->faults.timeout_us : pick_delay(s));
		return;
	}
	if (err == OK && r->body)
		err = deliver_pieces(r);
	loop->calls->timer_stop(loop, t);
	mem_free(r->body);
	mem_free(r);
	op->impl = NULL;
	op->done(op, err);
}

static void submit(struct store *store, struct store_op *op)
{
	struct sim_store_port *p = (struct sim_store_port *)store;
	struct request *r = mem_alloc(sizeof *r);
	uint64_t us = pick_delay(p->bucket);

	must(!op->impl && (op->action == STORE_LIST ? store_is_prefix(op->key) : store_is_key(op->key)));
	must(op->action != STORE_LIST || (op->list.cap >= 1 && op->list.cap <= STORE_LIST_MAX));
	if (op->action == STORE_PUT && op->put.bytes_per_s > 0)
		us += (op->put.file_len + op->put.memory_len) * 1000000 / op->put.bytes_per_s;
	*r = (struct request){ .timer = { .fire = on_timer, .user = r }, .port = p, .op = op };
	op->impl = r;
	op->hint = NULL;
	op->message[0] = 0;
	p->loop->calls->timer_set(p->loop, &r->timer, us);
}

static void cancel(struct store *store, struct store_op *op)
{
	struct sim_store_port *p = (struct sim_store_port *)store;
	struct request *r = op->impl;

	if (!r)
		return;
	p->bucket->counts.cancels++;
	if (!r->arrived && is_change(op) && happens(p->bucket, p->bucket->faults.late_ppm ? 500000 : 0))
		(void)change(r, true);
	if (!r->arrived || happens(p->bucket, 800000))
		r->err = fail(op, E_CLOSED, "the request was cancelled");
	r->arrived = r->cancelled = true;
	p->loop->calls->timer_set(p->loop, &r->timer, 0);
}

struct store *sim_store_port_init(struct sim_store_port *p, struct sim_store *bucket, struct loop *loop,
				  struct disk *disk)
{
	static const struct store_calls calls = { submit, cancel };

	*p = (struct sim_store_port){ { .calls = &calls }, bucket, loop, disk };
	return &p->store;
}
