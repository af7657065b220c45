/* relay.c - see relay.h. */
#include "broker/worker/relay.h"

#include <stddef.h>
#include <string.h>

#include <stdio.h>

#include "base/assert.h"
#include "base/be.h"
#include "broker/worker/api/api.h"
#include "broker/forward.h"
#include "broker/security.h"
#include "broker/worker/share_session.h"
#include "broker/worker/txn_verify.h"
#include "broker/worker/worker.h"
#include "wire/client_software.h"
#include "wire/kafka_api.h"

#define BUCKETS 256
#define OWN_MAX 64			/* requests of our own that wait for the stream */
#define REPLY_FRAME_MAX ((uint32_t)256 << 20)
#define LARGE_BYTES 4096		/* smaller requests never wait for others */
#define RETRY_MIN_US 5000
#define RETRY_MAX_US 200000
#define ROOM_POLL_US 10000

struct call {				/* in the request's arena */
	struct relay *r;
	struct req *q;
	uint64_t id;
	bool sent, again;		/* again: its first receiver died with it */
	uint32_t large_bytes;		/* its part of the relay's */
	struct call *prev, *next;	/* all, oldest first */
	struct call *chain;
};

struct own {				/* a request of our own that waits for the stream */
	struct own *next;
	uint32_t len;
	uint8_t frame[];
};

struct relay {
	struct worker *w;
	char address[256];
	uint32_t max;
	struct net_conn *nc;		/* NULL: closed */
	bool up;
	uint64_t next_id;
	struct call *first, *last;
	struct call *bucket[BUCKETS];
	uint32_t pending;
	uint64_t large_bytes;		/* of the large requests that have been sent and are unfinished */
	bool is_holding;		/* further ones may be waiting for those */
	struct own *own, **own_end;
	uint32_t own_n;
	uint64_t retry_us;		/* pause before the next connect */
	struct wait_timer retry;
	struct wait_timer room_poll;	/* runs while the receiver has been told FORWARD_IS_FULL */
};

static void unlink_call(struct call *c)
{
	struct relay *r = c->r;
	struct call **at = &r->bucket[c->id % BUCKETS];

	while (*at != c)
		at = &(*at)->chain;
	*at = c->chain;
	if (c->prev)
		c->prev->next = c->next;
	else
		r->first = c->next;
	if (c->next)
		c->next->prev = c->prev;
	else
		r->last = c->prev;
	r->pending--;
	r->large_bytes -= c->large_bytes;
}

static struct call *find_call(struct relay *r, uint64_t id)
{
	struct call *c = r->bucket[id % BUCKETS];

	while (c && c->id != id)
		c = c->chain;
	return c;
}

/* ---- sending -------------------------------------------------------------------------------- */

static void send_frame(struct relay *r, uint64_t id, int listener, struct str peer,
		       const uint8_t *frame, uint32_t len)
{
	uint16_t peer_len = (uint16_t)peer.len;
	uint32_t n = 8 + 1 + 1 + 2 + peer_len + len;
	uint8_t *p = mem_resize(NULL, (size_t)n + 4);

	be32_put(p, n);
	be64_put(p + 4, id);
	p[12] = FORWARD_VERSION;
	p[13] = (uint8_t)listener;
	be16_put(p + 14, peer_len);
	memcpy(p + 16, peer.p, peer_len);
	memcpy(p + 16 + peer_len, frame, len);
	struct net_piece piece = { .kind = NET_MEM, .mem = p, .len = (uint64_t)n + 4,
				   .release = mem_free, .release_ctx = p };
	r->w->env->net->calls->send(r->nc, &piece, 1);
}

static int encode_listener(const struct req *q)
{
	bool is_commit = q->api->key == KAFKA_OFFSET_COMMIT || q->api->key == KAFKA_TXN_OFFSET_COMMIT;
	int byte = q->conn->listener;

	_Static_assert(CONF_LISTENERS_MAX <= FORWARD_ASKS_FOR_EPOCH, "no flag is part of a listener's number");
	if (!is_commit)
		return byte;
	if (q->conn->quirks & QUIRK_MEANS_EPOCH_ZERO)
		byte |= FORWARD_MEANS_EPOCH_ZERO;
	if (q->conn->quirks & QUIRK_ASKS_FOR_EPOCH)
		byte |= FORWARD_ASKS_FOR_EPOCH;
	return byte;
}

static void send_call(struct call *c)
{
	struct req *q = c->q;
	struct net *net = q->w->env->net;
	struct str peer = str_of(net->calls->peer(q->conn->nc));
	struct buf identified;
	char client[160];

	buf_init(&identified, FORWARD_HEAD_MAX - 16);
	if (q->api->key == KAFKA_GET_TELEMETRY_SUBSCRIPTIONS || q->api->key == KAFKA_PUSH_TELEMETRY) {
		snprintf(client, sizeof client, "%s %u %s", peer.p, net->calls->peer_port(q->conn->nc),
			 q->conn->software);
		peer = str_of(client);
	} else if (q->w->env->security && q->w->env->security->settings.secured) {
		buf_put(&identified, peer.p, (size_t)peer.len + 1);
		security_encode_identity(&q->conn->session.identity, &identified);
		must(!identified.bad);	/* two names fit, with a role's session or with GROUPS_BYTES_MAX */
		peer = (struct str){ (const char *)identified.p, (int32_t)identified.len };
	}
	c->sent = true;
	q->is_forwarded_commit = q->api->key == KAFKA_OFFSET_COMMIT;
	send_frame(c->r, c->id, encode_listener(q), peer, q->frame, q->frame_len);
	buf_release(&identified);
}

/* The receiver keeps these until other clients act, so those clients' requests must not wait for them. */
static bool may_be_parked(const struct req *q)
{
	return q->api->key == KAFKA_JOIN_GROUP || q->api->key == KAFKA_SYNC_GROUP || q->api->key == KAFKA_SHARE_FETCH;
}

/*
 * A forwarded request is copied and decoded, which takes several times its size. So large ones wait here, in the
 * receive budget, while the receiver has enough of them. One that is sent again has had its turn, and must not be
 * overtaken by later commits of its connection.
 */
static void send_or_hold(struct call *c)
{
	struct relay *r = c->r;
	uint32_t bytes = c->q->frame_len;

	if (bytes > LARGE_BYTES && !c->again && !may_be_parked(c->q)) {
		bool fits = r->large_bytes + bytes <= memory_bound(r->w->env->budget, MEMORY_FORWARDED);

		if (r->is_holding || (!fits && r->large_bytes > 0)) {
			r->is_holding = true;
			return;
		}
		c->large_bytes = bytes;
		r->large_bytes += bytes;
	}
	send_call(c);
}

static void send_unsent(struct relay *r)
{
	r->is_holding = false;
	for (struct call *c = r->first; c; c = c->next) {
		if (c->sent)
			continue;
		wait_timer_stop(&r->w->waits, &c->q->timer);
		send_or_hold(c);
	}
}

static void send_held(struct relay *r)
{
	if (r->up && r->is_holding)
		send_unsent(r);
}

/* ---- memory for responses ------------------------------------------------------------------- */

static bool is_full(const struct relay *r)
{
	return r->w->env->net->calls->answer_max(r->nc) <= NET_ANSWER_ALWAYS;
}

static void send_notice(struct relay *r, enum forward_notice notice)
{
	uint8_t *p = mem_alloc(5);

	be32_put(p, 1);
	p[4] = (uint8_t)notice;
	struct net_piece piece = { .kind = NET_MEM, .mem = p, .len = 5, .release = mem_free, .release_ctx = p };

	r->w->env->net->calls->send(r->nc, &piece, 1);
}

static void on_room_poll(struct wait_timer *t)
{
	struct relay *r = (struct relay *)((char *)t - offsetof(struct relay, room_poll));

	if (is_full(r))
		wait_timer_set(&r->w->waits, t, worker_now_us(r->w) + ROOM_POLL_US);
	else
		send_notice(r, FORWARD_HAS_ROOM);
}

/* Share consumers get every response that was made (req_is_reply_kept()), so no more must be made for now. */
static void pause_share_fetches_if_full(struct relay *r)
{
	if (!r->up || r->room_poll.at != 0 || !is_full(r))
		return;
	send_notice(r, FORWARD_IS_FULL);
	wait_timer_set(&r->w->waits, &r->room_poll, worker_now_us(r->w) + ROOM_POLL_US);
}

/* ---- failing -------------------------------------------------------------------------------- */

static void fail(struct call *c)
{
	struct req *q = c->q;

	unlink_call(c);
	q->on_gone = NULL;
	wait_timer_stop(&q->w->waits, &q->timer);
	count_add(q->w, COUNT_RELAY_LOST, 1);
	if (!relay_error(q))
		req_close(q);
}

static void on_waited(struct wait_timer *t)
{
	struct req *q = (struct req *)((char *)t - offsetof(struct req, timer));

	fail(q->op);
}

static void wait_for_stream(struct req *q)
{
	q->timer.fire = on_waited;
	wait_timer_set(&q->w->waits, &q->timer, worker_now_us(q->w) + RELAY_WAIT_MS * 1000);
}

static void on_gone(struct req *q)
{
	struct call *c = q->op;
	struct relay *r = c->r;

	unlink_call(c);
	req_no_answer(q);
	/* Not at once: further requests of the closed connection may still be among the calls. */
	if (r->is_holding)
		wait_timer_set(&r->w->waits, &r->retry, worker_now_us(r->w));
}

/* ---- the stream ----------------------------------------------------------------------------- */

static void open_stream(struct relay *r);

static void on_retry(struct wait_timer *t)
{
	struct relay *r = (struct relay *)((char *)t - offsetof(struct relay, retry));

	if (!r->nc && (r->pending > 0 || r->own))
		open_stream(r);
	send_held(r);
}

static void try_later(struct relay *r)
{
	r->retry_us = r->retry_us == 0 ? RETRY_MIN_US : r->retry_us * 2;
	if (r->retry_us > RETRY_MAX_US)
		r->retry_us = RETRY_MAX_US;
	wait_timer_set(&r->w->waits, &r->retry, worker_now_us(r->w) + r->retry_us);
}

static void on_connect(void *user, struct net_conn *nc, int err)
{
	struct relay *r = user;

	(void)nc;
	if (err != OK)
		return;			/* on_close follows */
	r->up = true;
	r->retry_us = 0;
	for (struct own *o = r->own, *next; o; o = next) {
		next = o->next;
		send_frame(r, ++r->next_id, 0, STR(""), o->frame, o->len);
		mem_free(o);
	}
	r->own = NULL;
	r->own_end = &r->own;
	r->own_n = 0;
	send_unsent(r);
}

/*
 * The coordinator process died with the request in its hands: may it be asked again? What it had
 * not written died with it, and these give the same result when they were written; so a client
 * does not notice a death. Once only, lest a request that kills goes round.
 */
static bool ask_again(struct call *c)
{
	switch (c->q->api->key) {
	case KAFKA_OFFSET_COMMIT:
	case KAFKA_OFFSET_FETCH:
	case KAFKA_FIND_COORDINATOR:
	case KAFKA_JOIN_GROUP:
	case KAFKA_HEARTBEAT:
	case KAFKA_SYNC_GROUP:
		break;
	default:
		return false;
	}
	if (c->again)
		return false;
	/* A later commit of the connection has been confirmed, and this one would set its offsets back. */
	for (const struct req *later = c->q->next; later; later = later->next)
		if (later->done)
			return false;
	c->again = true;
	c->sent = false;
	wait_for_stream(c->q);
	return true;
}

static void on_close(void *user, struct net_conn *nc, int err)
{
	struct relay *r = user;

	(void)nc;
	(void)err;
	bool was_up = r->up;

	r->nc = NULL;
	r->up = false;
	wait_timer_stop(&r->w->waits, &r->room_poll);
	if (was_up && r == r->w->groups)
		txn_verify_on_response(r->w, NULL, 0);
	for (struct call *c = r->first, *next; c; c = next) {
		next = c->next;
		if (!c->sent && c->q->timer.at == 0)	/* it was held */
			wait_for_stream(c->q);
		else if (c->sent && !ask_again(c))
			fail(c);
	}
	if (r->pending > 0 || (r->own && r == r->w->groups))
		try_later(r);
}

/* A short request may have a long answer, and the client need not read it: where much waits for its readers, the client
 * is told to ask again. */
static void answer(struct call *c, const uint8_t *p, uint32_t len, bool has_no_errors)
{
	struct req *q = c->q;

	if (!req_is_reply_kept(q) && len > q->w->env->net->calls->answer_max(q->conn->nc)) {
		fail(c);
		return;
	}
	unlink_call(c);
	q->on_gone = NULL;
	struct reply *reply = reply_new(q->w);
	buf_put(&reply->buf, p, len);
	if (q->api->key == KAFKA_SHARE_FETCH) {
		share_session_charge(q, reply);
		pause_share_fetches_if_full(c->r);
	}
	if (reply->buf.bad) {
		reply_drop(reply);
		req_close(q);
		return;
	}
	q->errors.are_none = has_no_errors;
	req_reply(q, reply);
}

static void on_frame(void *user, struct net_conn *nc, uint8_t *frame, uint32_t len)
{
	struct relay *r = user;
	struct net *net = r->w->env->net;

	if (len < 9) {
		net->calls->frame_free(net, frame);
		net->calls->abort(nc);
		return;
	}
	struct call *c = find_call(r, be64_get(frame));
	if (c && c->sent) {
		switch (frame[8]) {
		case FORWARD_ANSWER:
		case FORWARD_ANSWER_WITHOUT_ERRORS:
			answer(c, frame + 9, len - 9, frame[8] == FORWARD_ANSWER_WITHOUT_ERRORS);
			break;
		case FORWARD_CLOSE: {
			struct req *q = c->q;

			unlink_call(c);
			q->on_gone = NULL;
			req_close(q);
			break;
		}
		default:		/* FORWARD_LATER, or what a newer peer may say */
			fail(c);
			break;
		}
	} else if (!c && frame[8] == FORWARD_ANSWER && r == r->w->groups) {
		txn_verify_on_response(r->w, frame + 9, len - 9);
	}
	net->calls->frame_free(net, frame);
	send_held(r);
}

static void open_stream(struct relay *r)
{
	static const struct net_events events = {
		.on_frame = on_frame, .on_close = on_close, .on_connect = on_connect,
	};
	struct net *net = r->w->env->net;

	if (net->calls->connect(net, r->address, &events, r, REPLY_FRAME_MAX, &r->nc) != OK) {
		r->nc = NULL;
		try_later(r);
	}
}

/* ---- what others call ----------------------------------------------------------------------- */

void relay_request(struct relay *r, struct req *q)
{
	struct call *c = q->frame_len <= r->max ? arena_alloc(&q->arena, sizeof *c) : NULL;

	if (!c) {
		req_close(q);
		return;
	}
	*c = (struct call){ .r = r, .q = q, .id = ++r->next_id, .prev = r->last };
	if (r->last)
		r->last->next = c;
	else
		r->first = c;
	r->last = c;
	c->chain = r->bucket[c->id % BUCKETS];
	r->bucket[c->id % BUCKETS] = c;
	r->pending++;
	q->op = c;
	q->on_gone = on_gone;
	count_add(r->w, COUNT_RELAYED, 1);
	if (r->up) {
		send_or_hold(c);
		return;
	}
	wait_for_stream(q);
	if (!r->nc && r->retry.at == 0)
		open_stream(r);
}

bool relay_own(struct relay *r, const uint8_t *frame, uint32_t len)
{
	if (r->up) {
		send_frame(r, ++r->next_id, 0, STR(""), frame, len);
		return true;
	}
	if (r->own_n == OWN_MAX)
		return false;
	struct own *o = mem_resize(NULL, sizeof *o + len);

	o->next = NULL;
	o->len = len;
	memcpy(o->frame, frame, len);
	*r->own_end = o;
	r->own_end = &o->next;
	r->own_n++;
	if (!r->nc && r->retry.at == 0)
		open_stream(r);
	return true;
}

struct relay *relay_new(struct worker *w, const char *name, uint32_t max)
{
	struct relay *r = mem_alloc(sizeof *r);
	struct str parts[] = { STR("unix:"), str_of(w->env->run_dir), STR("/"), str_of(name), STR(".sock") };
	size_t at = 0;

	r->w = w;
	r->max = max;
	r->own_end = &r->own;
	r->retry.fire = on_retry;
	r->room_poll.fire = on_room_poll;
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
		must(at + (size_t)parts[i].len < sizeof r->address);
		memcpy(r->address + at, parts[i].p, (size_t)parts[i].len);
		at += (size_t)parts[i].len;
	}
	return r;
}

void relay_free(struct relay *r)
{
	if (!r)
		return;
	wait_timer_stop(&r->w->waits, &r->retry);
	for (struct own *o = r->own, *next; o; o = next) {
		next = o->next;
		mem_free(o);
	}
	must(r->pending == 0 && !r->nc);
	mem_free(r);
}

struct str relay_first_string(const struct req *q)
{
	const uint8_t *p = q->body, *end = p + q->body_len;
	uint32_t n = 0;

	if (!q->flexible) {
		if (q->body_len < 2)
			return STR_NULL;
		n = be16_get(p);
		p += 2;
	} else {
		for (unsigned shift = 0; p < end && shift < 28; shift += 7) {
			n |= (uint32_t)(*p & 0x7f) << shift;
			if (!(*p++ & 0x80))
				break;
		}
		if (n-- == 0)
			return STR_NULL;
	}
	if (n > (size_t)(end - p))
		return STR_NULL;
	return (struct str){ (const char *)p, (int32_t)n };
}

bool relay_names_transaction(const struct req *q)
{
	return q->api->key == KAFKA_INIT_PRODUCER_ID && relay_first_string(q).len >= 0;
}
