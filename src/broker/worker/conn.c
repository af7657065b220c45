/* conn.c - see conn.h. */
#include "broker/latency.h"
#include "broker/worker/conn.h"

#include <stddef.h>

#include "base/assert.h"
#include "base/be.h"
#include "broker/limit.h"
#include "broker/worker/api/api.h"
#include "broker/worker/api/guard.h"
#include "broker/worker/traffic/reasons.h"
#include "broker/worker/worker.h"
#include "wire/cursor.h"
#include "wire/kafka_api.h"
#include "wire/wire.h"

#define ARENA_CHUNK 2048		/* a parked long poll keeps one chunk */
#define SPARE_REQS_MAX 256
#define QUEUED_MAX ((uint64_t)1 << 20)	/* answers not yet sent, above which no request is begun */
#define KEEP_MAX 4096u			/* a larger request that waits stays in its frame, which the port counts */
#define WAITS_US 1000000		/* who waits for less time is not closed where memory is short */
#define PIPE_REQS 64			/* requests of a connection in processing at once ... */
#define PIPE_BYTES ((uint64_t)8 << 20)	/* ... and their frames, above which none is begun */

/* ---- requests ------------------------------------------------------------------------------- */

/* A request that did not come from a client (auto-creation); has no connection. */
static struct req *req_new(struct worker *w)
{
	struct req *q = w->spare_reqs;

	if (q) {
		w->spare_reqs = q->next;
		w->spare_reqs_n--;
		struct arena arena = q->arena;
		*q = (struct req){ .arena = arena };
	} else {
		q = mem_alloc(sizeof *q);
		arena_init(&q->arena, ARENA_CHUNK, w->decoded_max);
	}
	q->w = w;
	q->arena.max = w->decoded_max;
	q->start_us = worker_now_us(w);
	return q;
}

static void frame_give(struct req *q)
{
	if (q->frame)
		q->w->env->net->calls->frame_free(q->w->env->net, q->frame);
	q->frame = NULL;
}

static void req_free(struct req *q)
{
	struct worker *w = q->w;

	wait_timer_stop(&w->waits, &q->timer);
	frame_give(q);
	arena_reset(&q->arena);
	w->parked_bytes -= q->parked_bytes;
	if (w->spare_reqs_n >= SPARE_REQS_MAX) {
		arena_release(&q->arena);
		mem_free(q);
		return;
	}
	q->next = w->spare_reqs;
	w->spare_reqs = q;
	w->spare_reqs_n++;
}

void req_drop_frame(struct req *q)
{
	q->client_id = STR("");
	q->body = NULL;
	q->body_len = 0;
	frame_give(q);
}

void req_replace_body(struct req *q, const uint8_t *body, uint32_t len)
{
	must(len <= q->body_len);
	memcpy(q->frame + (q->frame_len - q->body_len), body, len);
	q->conn->frame_bytes -= q->body_len - len;
	q->frame_len -= q->body_len - len;
	q->body_len = len;
}

int req_keep_small(struct req *q)
{
	if (q->frame_len > KEEP_MAX)
		return OK;
	uint8_t *copy = arena_alloc(&q->arena, q->body_len + 1);
	char *id = arena_alloc(&q->arena, (size_t)q->client_id.len + 1);

	if (!copy || !id)
		return E_LIMIT;
	memcpy(copy, q->body, q->body_len);
	memcpy(id, q->client_id.p, (size_t)q->client_id.len);
	q->client_id.p = id;
	q->body = copy;
	frame_give(q);
	return OK;
}

void *req_decode(struct req *q, const struct wire_type *type, size_t bytes)
{
	void *obj = arena_alloc(&q->arena, bytes);
	/* Bytes behind the message are no error, as in Kafka. */
	int err = obj ? wire_decode_some(type, q->version, q->body, q->body_len, &q->arena, obj, NULL) : E_LIMIT;

	if (err == OK) {
		q->arena.max = q->w->arena_max;
		return obj;
	}
	count_add(q->w, COUNT_BAD_FRAMES, 1);
	reasons_note_malformed(q);
	req_close(q);
	return NULL;
}

/* ---- the end of a request ------------------------------------------------------------------- */

static void conn_take(struct conn *c, uint8_t *frame, uint32_t len);

static void conn_free(struct conn *c)
{
	struct worker *w = c->w;

	wait_timer_stop(&w->waits, &c->mute_timer);
	if (c->stash)
		w->env->net->calls->frame_free(w->env->net, c->stash);
	if (c->prev)
		c->prev->next = c->next;
	else
		w->conns = c->next;
	if (c->next)
		c->next->prev = c->prev;
	w->conns_n--;
	traffic_end_connection(c);
	throttle_conn_gone(c);
	admit_give(w, &c->admit);
	session_release(&c->session);
	refusals_release(&c->refusals);
	atomic_store_explicit(&bell_load(w->env->bells, w->env->proc)->conns, w->conns_n,
			      memory_order_relaxed);
	count_add(w, COUNT_CONNECTIONS_CLOSED, 1);
	tally_add(w->counters, TALLY_CLOSED + c->listener, 1);
	mem_free(c->cold_reader);
	mem_free(c);
}

static void conn_close(struct conn *c)
{
	if (c->closing)
		return;
	c->closing = true;
	c->w->env->net->calls->close(c->nc);
}

void conn_abort(struct conn *c)
{
	c->closing = true;
	c->w->env->net->calls->abort(c->nc);
}

static void mute(struct conn *c)
{
	if (!c->muted)
		c->w->env->net->calls->mute(c->nc);
	c->muted = true;
}

/*
 * C8. A login waits too: a new cluster gets the users of initial.scram.users just before its first broker registers,
 * and clients do not try again after a refused login. A topic would be refused for its replication factor.
 */
static bool needs_live_broker(uint16_t key)
{
	return key == API_KEY_METADATA || key == KAFKA_SASL_HANDSHAKE || key == KAFKA_CREATE_TOPICS;
}

/* Whether the next request of the same API may begin beside it. Each would otherwise wait for a sync of its own. */
static bool allows_overlap(const struct req *q)
{
	return q->api->key == API_KEY_PRODUCE || q->is_forwarded_commit;
}

/* May this frame be begun now? (C1) */
static bool may_begin(const struct conn *c, const uint8_t *frame, uint32_t len)
{
	struct worker *w = c->w;
	bool produce = len >= 2 && be16_get(frame) == API_KEY_PRODUCE;

	if (!w->ready || c->mute_until_us || w->env->net->calls->queued_bytes(c->nc) > QUEUED_MAX)
		return false;
	if (c->checking > 0 || c->throttle.held)	/* C7 */
		return false;
	if (w->holds_metadata && len >= 2 && needs_live_broker(be16_get(frame)))
		return false;
	if (produce && w->behind != PACING_NONE && pacing_holds(w->behind, &c->produced, len, worker_now_us(w))) {
		count_add(w, COUNT_PRODUCE_PAUSES, 1);	/* C6 */
		return false;
	}
	if (!c->first)
		return true;
	if (len < 2 || be16_get(frame) != c->last->api->key || !allows_overlap(c->last))
		return false;
	if (c->last->throttle_ms > 0)
		return false;
	return !w->draining && !c->last->close && c->reqs < PIPE_REQS && c->frame_bytes < PIPE_BYTES;
}

/* Whether a worker that ends may close it. KafkaJS takes a login that is cut off for a wrong password, and gives up. */
static bool is_drained(const struct conn *c)
{
	if (c->first)
		return false;
	return !session_is_logging_in(&c->session) || worker_now_us(c->w) >= c->w->logins_until_us;
}

/* Whether the connection is not read before its current request is finished. */
static bool is_occupied(const struct conn *c)
{
	if (c->throttle.held)
		return true;
	/* The pause begins with the response. Until then, a producer could pipeline many times its quota. */
	if (c->first && c->last->throttle_ms > 0)
		return true;
	return c->first && !allows_overlap(c->last) && !c->last->on_next_request;
}

static void resume(struct conn *c)
{
	struct worker *w = c->w;

	if (c->closing)
		return;
	if (c->stash) {
		if (!may_begin(c, c->stash, c->stash_len))
			return;
		uint8_t *frame = c->stash;

		c->stash = NULL;
		conn_take(c, frame, c->stash_len);
		if (c->closing || c->stash)
			return;
	}
	if (!w->ready || c->mute_until_us || is_occupied(c))
		return;
	if (c->muted)
		w->env->net->calls->unmute(c->nc);
	c->muted = false;
}

static void on_throttle_over(struct wait_timer *t)
{
	struct conn *c = (struct conn *)((char *)t - offsetof(struct conn, mute_timer));

	c->mute_until_us = 0;
	resume(c);
}

/* Trap 10: the answer has gone at once, the connection is read again when the time is over. */
static void throttle(struct conn *c, uint32_t ms)
{
	c->mute_until_us = worker_now_us(c->w) + (uint64_t)ms * 1000;
	mute(c);
	wait_timer_set(&c->w->waits, &c->mute_timer, c->mute_until_us);
}

/* The answer has gone or there is none. */
static void first_end(struct conn *c)
{
	struct req *q = c->first;
	uint32_t throttle_ms = q->throttle_ms;
	uint32_t pause_ms = throttle_ms > 0 ? throttle_ms : q->pause_ms;
	bool close = q->close;

	if (throttle_ms > 0)
		c->throttled_by = q->throttled_by;
	c->throttle.has_produced |= q->api->key == API_KEY_PRODUCE;
	c->first = q->next;
	if (!c->first)
		c->last = NULL;
	c->reqs--;
	c->used_us = worker_now_us(c->w);
	traffic_end_request(q, c->used_us);
	if (q->committed_us != 0)
		latency_observe(c->w->counters, LATENCY_RESPONSE, c->used_us - q->committed_us);
	if (q->reply && !c->closing)
		reply_send(q->reply, c->nc);
	else
		reply_drop(q->reply);
	q->reply = NULL;
	req_free(q);
	if (c->closing)
		return;
	if (close)
		conn_close(c);
	else if (pause_ms > 0)
		throttle(c, pause_ms);
}

/* Fetch is measured by its handler, which knows consumers from followers. */
static void observe_latency(const struct req *q)
{
	int16_t key = q->api->key;

	if (key != KAFKA_FETCH)
		latency_observe(q->w->counters, key == KAFKA_PRODUCE ? LATENCY_PRODUCE :
				key == KAFKA_LIST_OFFSETS ? LATENCY_LIST_OFFSETS :
				key == KAFKA_METADATA ? LATENCY_METADATA :
				key == KAFKA_OFFSET_COMMIT ? LATENCY_OFFSET_COMMIT : LATENCY_OTHER,
				worker_now_us(q->w) - q->start_us);
}

void req_observe_phases(const struct req *q, enum latency_class class, uint64_t worked_us, uint64_t now_us)
{
	if (worked_us == 0 || worked_us < q->start_us || worked_us > now_us)
		worked_us = now_us;
	const uint64_t times_us[] = {
		[LATENCY_QUEUED] = q->start_us - q->received_us,
		[LATENCY_LOCAL] = worked_us - q->start_us,
		[LATENCY_REMOTE] = now_us - worked_us,
		[LATENCY_THROTTLED] = (uint64_t)q->throttle_ms * 1000,
	};

	for (int phase = 0; phase <= LATENCY_THROTTLED; phase++)
		latency_observe(q->w->counters, (enum latency_class)LATENCY_PHASE(class, phase), times_us[phase]);
}

/* The handler is through with it. */
static void req_done(struct req *q, struct reply *r, bool close)
{
	struct conn *c = q->conn;

	if (q->audit)
		audit_finish(q, r);
	if (!c) {
		reply_drop(r);
		req_free(q);
		return;
	}
	must(!q->done);			/* C3 */
	if (q->api)
		observe_latency(q);
	q->done = true;
	q->close |= close;
	q->reply = r;
	c->frame_bytes -= q->frame_len;
	if (c->first != q) {		/* C5 */
		wait_timer_stop(&c->w->waits, &q->timer);
		frame_give(q);
		arena_reset(&q->arena);
		return;
	}
	while (c->first && c->first->done)
		first_end(c);
	if (c->w->draining && is_drained(c))
		conn_close(c);
	else
		resume(c);
}

void req_no_answer(struct req *q)
{
	req_done(q, NULL, false);
}

/*
 * Without its response, a producer would repeat its write. A share consumer's records would use up their delivery
 * attempts, and be archived although nobody has seen them.
 */
bool req_is_reply_kept(const struct req *q)
{
	return q->api->key == API_KEY_PRODUCE || q->api->key == KAFKA_SHARE_FETCH;
}

/*
 * A short request can have a long response, which the client need not read. Once such responses have used up their
 * memory, further long ones are dropped with their connections, and the clients ask again.
 */
static bool has_room_for(const struct req *q, const struct reply *r)
{
	if (r->buf.len <= NET_ANSWER_ALWAYS || req_is_reply_kept(q))
		return true;
	return q->w->env->net->calls->answer_max(q->conn->nc) > NET_ANSWER_ALWAYS;
}

void req_reply(struct req *q, struct reply *r)
{
	static const struct limit unread = {
		COUNT_LIMIT_UNSENT_RESPONSES, 1, "connections are closed: unread responses fill their memory", NULL
	};

	if (r && q->conn && !has_room_for(q, r)) {
		limit_report(q->w->env, &unread, &q->w->unsent_log_us, q->w->env->net->calls->peer(q->conn->nc));
		reply_drop(r);
		req_close(q);
		return;
	}
	if (q->guard && q->conn)
		r = guard_response(q, r);
	if (r && q->conn) {
		errors_note_response(q, r);
		stuck_client_note_response(q, r);
	}
	req_done(q, r, r == NULL);
}

void req_close(struct req *q)
{
	req_done(q, NULL, true);
}

struct reply *req_reply_begin(struct req *q)
{
	struct reply *r = reply_new(q->w);

	buf_be32(&r->buf, (uint32_t)q->correlation);
	if (q->flexible && q->api->key != API_KEY_API_VERSIONS)	/* trap 2 */
		buf_u8(&r->buf, 0);
	return r;
}

struct reply *req_encode_reply(struct req *q, const struct wire_type *type, const void *obj)
{
	struct reply *r = req_reply_begin(q);

	if (wire_encode(type, q->version, obj, &r->buf) != OK || r->buf.bad) {
		q->w->env->log(q->w->env, 3, "a response could not be encoded", q->api->name,
			       "the connection is closed; this is a bug");
		reply_drop(r);
		return NULL;
	}
	return r;
}

void req_answer(struct req *q, const struct wire_type *type, const void *obj)
{
	struct reply *r = req_encode_reply(q, type, obj);

	if (r)
		req_reply(q, r);
	else
		req_close(q);
}

/* ---- frames --------------------------------------------------------------------------------- */

struct header {
	int16_t key, version;
	int32_t correlation;
	struct str client_id;
	uint32_t bytes;			/* of the header */
};

/* Header v1: api key, version, correlation id, client id (classic nullable string, trap 3). */
static int header_read(const uint8_t *p, uint32_t len, struct header *ret)
{
	if (len < 10)
		return E_SHORT;
	ret->key = (int16_t)be16_get(p);
	ret->version = (int16_t)be16_get(p + 2);
	ret->correlation = (int32_t)be32_get(p + 4);
	int16_t n = (int16_t)be16_get(p + 8);
	if (n < -1)
		return E_BAD;
	if (n > 0 && (uint32_t)n > len - 10)
		return E_SHORT;
	ret->client_id = (struct str){ (const char *)p + 10, n < 0 ? 0 : n };
	ret->bytes = 10 + (uint32_t)ret->client_id.len;
	return OK;
}

/* Header v2 has a tag buffer behind it; what it holds is skipped (trap 17). */
static int header_tags(const uint8_t *p, uint32_t len, struct header *h)
{
	struct cursor in = { p + h->bytes, p + len };
	uint32_t n = 0, tag, bytes;
	int err = cursor_uvarint(&in, &n);

	for (uint32_t i = 0; err == OK && i < n; i++) {
		err = cursor_uvarint(&in, &tag);
		if (err == OK)
			err = cursor_uvarint(&in, &bytes);
		if (err == OK && bytes > cursor_left(&in))
			err = E_SHORT;
		if (err == OK)
			in.p += bytes;
	}
	h->bytes = (uint32_t)(in.p - p);
	return err;
}

static void refuse(struct conn *c, uint8_t *frame)
{
	count_add(c->w, COUNT_BAD_FRAMES, 1);
	c->w->env->net->calls->frame_free(c->w->env->net, frame);
	conn_close(c);
}

/* C1: it may be begun. */
static void conn_take(struct conn *c, uint8_t *frame, uint32_t len)
{
	struct worker *w = c->w;
	struct header h = { .key = KAFKA_SASL_AUTHENTICATE, .client_id = STR("") };

	if (c->session.phase != SESSION_BARE_EXCHANGE && header_read(frame, len, &h) != OK) {
		refuse(c, frame);
		return;
	}
	const struct kafka_api *api = kafka_api(h.key);
	bool known = api && api_serves(api, h.version);
	bool versions = api && api->key == API_KEY_API_VERSIONS;

	if (!known && !versions) {	/* trap 6 */
		reasons_note_version(c, h.client_id, api ? api->name : NULL, h.version);
		refuse(c, frame);
		return;
	}
	bool flexible = h.version >= api->flexible;
	if (known && flexible && header_tags(frame, len, &h) != OK) {
		refuse(c, frame);
		return;
	}
	struct req *q = req_new(w);
	q->conn = c;
	q->api = api;
	q->version = h.version;
	q->flexible = known && flexible;
	q->correlation = h.correlation;
	q->client_id = h.client_id;
	q->frame = frame;
	q->frame_len = len;
	q->body = frame + h.bytes;
	q->body_len = len - h.bytes;
	must(!c->first || (c->last->api == api && allows_overlap(c->last)));	/* C1 */
	if (c->first)
		c->last->next = q;
	else
		c->first = q;
	c->last = q;
	c->reqs++;
	c->frame_bytes += len;
	c->used_us = q->start_us;
	q->received_us = c->stash_us != 0 ? c->stash_us : q->start_us;
	c->stash_us = 0;
	if (api->key == API_KEY_PRODUCE)
		pacing_count(&c->produced, len, q->start_us);
	if (known)
		api_dispatch(q);
	else
		api_versions_too_new(q);
	if (is_occupied(c) && !c->closing)
		mute(c);
}

static void report_stash(struct conn *c)
{
	static const struct limit unsent = {
		COUNT_LIMIT_UNSENT_RESPONSES, 1, "a connection waits until it has read its responses", NULL
	};
	static const struct limit window = {
		COUNT_LIMIT_PRODUCE_WINDOW, 1,
		"a connection's next Produce request waits for the responses to earlier ones", NULL
	};
	struct role_env *env = c->w->env;

	if (env->net->calls->queued_bytes(c->nc) > QUEUED_MAX)
		limit_report(env, &unsent, &c->w->unsent_log_us, env->net->calls->peer(c->nc));
	else if ((c->reqs >= PIPE_REQS || c->frame_bytes >= PIPE_BYTES) && !c->last->is_forwarded_commit)
		limit_report(env, &window, &c->w->window_log_us, env->net->calls->peer(c->nc));
}

static void on_frame(void *user, struct net_conn *nc, uint8_t *frame, uint32_t len)
{
	struct conn *c = user;
	struct worker *w = c->w;

	(void)nc;
	worker_image(w);
	if (c->closing) {
		w->env->net->calls->frame_free(w->env->net, frame);
		return;
	}
	if (!may_begin(c, frame, len)) {
		must(!c->stash);	/* the port delivers nothing while it is muted */
		c->stash = frame;
		c->stash_len = len;
		c->stash_us = worker_now_us(w);
		report_stash(c);
		mute(c);
		if (c->first && c->first->on_next_request)
			c->first->on_next_request(c->first);
		return;
	}
	conn_take(c, frame, len);
}

static void on_drained(void *user, struct net_conn *nc)
{
	struct conn *c = user;

	(void)nc;
	c->used_us = worker_now_us(c->w);	/* the client has just read all of a long answer */
	if (c->stash)
		resume(c);
}

/* A request that only waits is not worth waiting for any more; one that is worked on is answered. */
static void on_gone(void *user, struct net_conn *nc)
{
	struct conn *c = user;

	if (c->first && !c->first->done && c->first->on_gone && !c->first->outlives_hangup)
		c->w->env->net->calls->abort(nc);
}

/* For a request that is not worked on, for a quota, or for the client to read its responses. */
static bool is_only_waiting(const struct conn *c)
{
	if (c->first)
		return !c->first->done && c->first->on_gone;
	return c->mute_until_us != 0 || c->w->env->net->calls->queued_bytes(c->nc) > 0;
}

/* The frames that such a connection holds: of its request, and of the next one. */
static bool on_short(void *user, struct net_conn *nc, uint64_t *ret_bytes)
{
	struct conn *c = user;

	(void)nc;
	if (!is_only_waiting(c))
		return false;
	*ret_bytes = (c->first && c->first->frame ? c->first->frame_len : 0) + (c->stash ? c->stash_len : 0);
	return worker_now_us(c->w) - c->used_us >= WAITS_US;
}

static bool on_odd_length(void *user, struct net_conn *nc, uint32_t length)
{
	(void)nc;
	reasons_note_frame_length(user, length);
	return false;
}

static void on_close(void *user, struct net_conn *nc, int err)
{
	struct conn *c = user;
	const struct net_calls *net = c->w->env->net->calls;

	(void)err;
	if (c->refused) {
		mem_free(c);
		return;
	}
	if (net->tls_error && net->tls_error(nc))
		reasons_note_tls(c, net->tls_error(nc));
	c->closing = true;
	c->nc = NULL;
	while (c->first) {
		struct req *q = c->first;

		c->first = q->next;
		q->conn = NULL;		/* C2 */
		if (q->done) {
			reply_drop(q->reply);
			req_free(q);
		} else if (q->on_gone) {
			q->on_gone(q);
		}
	}
	api_conn_gone(c);
	conn_free(c);
}

void conn_adopt(struct worker *w, int fd, int listener)
{
	static const struct net_events events = {
		.on_frame = on_frame, .on_drained = on_drained, .on_close = on_close, .on_gone = on_gone,
		.on_short = on_short, .on_odd_length = on_odd_length,
	};
	struct conn *c = mem_alloc(sizeof *c);

	c->w = w;
	c->listener = listener;
	c->mute_timer.fire = on_throttle_over;
	if (w->env->net->calls->adopt(w->env->net, fd, &events, c, w->request_bytes_max, &c->nc) != OK) {
		mem_free(c);
		return;
	}
	if (!admit_take(w, listener, w->env->net->calls->peer(c->nc), &c->admit)) {
		c->closing = c->refused = true;
		w->env->net->calls->abort(c->nc);
		return;
	}
	c->used_us = worker_now_us(w);
	c->next = w->conns;
	if (c->next)
		c->next->prev = c;
	w->conns = c;
	w->conns_n++;
	atomic_store_explicit(&bell_load(w->env->bells, w->env->proc)->conns, w->conns_n,
			      memory_order_relaxed);
	count_add(w, COUNT_CONNECTIONS, 1);
	tally_add(w->counters, TALLY_ACCEPTED + listener, 1);
	if (!session_open(c))
		conn_abort(c);
}

void conn_resume(struct conn *c)
{
	resume(c);
}

void conn_resume_all(struct worker *w)
{
	for (struct conn *c = w->conns; c; c = c->next)
		resume(c);
}

void conn_drain(struct conn *c)
{
	if (is_drained(c))
		conn_close(c);
}

static bool idle_time_is_over(const struct conn *c, uint64_t now_us)
{
	uint64_t idle_us = now_us - c->used_us, limit_us = c->w->conf.idle_us;

	return (limit_us > 0 && idle_us > limit_us) ||
	       (idle_us > STUCK_CLIENT_IDLE_US && stuck_client_is_suspected(c, now_us));
}

void conn_close_idle(struct worker *w)
{
	uint64_t now_us = worker_now_us(w);

	for (struct conn *c = w->conns; c; c = c->next)
		if (!c->first && !c->stash && !c->mute_until_us && idle_time_is_over(c, now_us) &&
		    !w->env->net->calls->busy(c->nc))
			conn_close(c);
}

void conn_count_queued(struct worker *w)
{
	uint64_t requests = 0, responses = 0, throttled[QUOTA_KEY_N] = { 0 };

	for (const struct conn *c = w->conns; c; c = c->next) {
		requests += c->stash != NULL;
		throttled[c->throttled_by] += c->mute_until_us != 0 || c->throttle.held;
		for (const struct req *q = c->first; q; q = q->next)
			responses += q->done;
	}
	tally_set(w->counters, TALLY_QUEUED_REQUESTS, requests);
	tally_set(w->counters, TALLY_QUEUED_RESPONSES, responses);
	for (int key = 0; key < QUOTA_KEY_N; key++)
		tally_set(w->counters, TALLY_THROTTLED + key, throttled[key]);
}
