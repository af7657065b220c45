/* serve.c - see serve.h. on_frame() is the table of contents. */
#include "quorum/native/serve_in.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "quorum/node/subject.h"

#define ALONE_MS 1000u			/* without a leader for longer than an election takes */
#define WORKING_US 100000u		/* well below the silence after which a client leaves */
#define WORKING_US_MAX 10000000u
#define TIMEOUT_MS_MIN 100u
#define TIMEOUT_MS_MAX 600000u
#define TIMEOUT_MS_GUEST 30000u		/* V5: who leaves sessions behind has few of them */
#define REQUEST_MAX (16u << 20)		/* so that the push of what it changed stays under QF_FRAME_MAX */
#define SESSION_TEXT 160		/* in the log */

static void session_text(const struct coord_session *x, char *ret, size_t cap)
{
	char name[sizeof x->name];
	size_t i = 0;

	for (; x->name[i] && i + 1 < sizeof name; i++)	/* it came from outside */
		name[i] = x->name[i] < ' ' || x->name[i] > '~' || x->name[i] == '"' ? '?' : x->name[i];
	name[i] = 0;
	snprintf(ret, cap, "session=%llx name=\"%s\" timeout_ms=%u", (unsigned long long)x->id, name, x->timeout_ms);
}

/* ---- connections and sessions ---- */

static void conn_free(struct conn *c)
{
	if (!c->closed || c->inflight + c->reading > 0)
		return;
	if (c->prev)
		c->prev->next = c->next;
	else
		c->s->conns = c->next;
	if (c->next)
		c->next->prev = c->prev;
	serve_unsubscribe(c);
	serve_drop_copy(c);
	c->s->nconns--;
	mem_free(c);
}

static void touch(struct serve *s, struct coord_session *x)
{
	node_touch(s->node, &x->id, 1);
}

struct ending {				/* of a session whose holders are gone, as far as this node knows */
	struct node_req req;		/* first member */
	struct serve *s;
	char session[SESSION_TEXT];
};

/* It goes on when it is held through another node: then nothing is said. */
static void on_end(struct node_req *q, int err, int64_t zxid, const struct coord_result *r)
{
	struct ending *e = (struct ending *)q;

	(void)zxid;
	if (err == OK && r->err == OK)
		e->s->conf.on_log(e->s->conf.user, "session ended: its processes are gone", e->session);
	mem_free(e);
}

/* V2, V6: proposes the end. */
static void end_session(struct serve *s, struct coord_session *x, int64_t attached)
{
	struct ending *e;
	struct buf b;

	if (node_closing(s->node, x))
		return;
	e = mem_alloc(sizeof *e);
	e->req.done = on_end;
	e->s = s;
	session_text(x, e->session, sizeof e->session);
	buf_init(&b, 1024);
	coord_encode_close_if(&b, node_time_ms(s->node), x->id, mutant(OLD_HOLDER_ENDS) ? x->attached : attached);
	if (node_propose(s->node, b.p, (uint32_t)b.len, true, &e->req) == OK)
		node_set_closing(s->node, x->id, true);
	else
		mem_free(e);
	buf_release(&b);
}

static void on_applied(void *user, int64_t zxid, const struct coord_result *r)
{
	struct serve *s = user;

	feed_add(&s->feed, zxid, r->changes, r->nchanges);
	if (r->kind == COORD_CLOSE && r->err == E_CONFLICT)
		node_set_closing(s->node, r->session, false);
	for (struct conn *c = s->conns, *next; c; c = next) {
		next = c->next;
		if (r->nchanges > 0 && !c->behind)
			serve_pump(c);
		if (r->kind == COORD_CLOSE && r->err == OK && c->session == r->session && !c->closed && !c->live) {
			struct buf b;

			c->session = 0;
			if (c->inflight == 0) {		/* not its own request: that one is answered */
				serve_start(&b, QF_EXPIRED, 1);
				serve_push(c, &b);
				s->net->calls->close(c->net);
			}
		}
	}
}

static void on_lead(void *user, bool leads)
{
	struct serve *s = user;

	s->conf.on_log(s->conf.user, leads ? "serving as leader" : "not the leader any more", NULL);
}

/* The tree is another one: who follows it starts over, here or at another node. */
static void on_reset(void *user)
{
	struct serve *s = user;

	feed_release(&s->feed);
	feed_init(&s->feed, coord_zxid(node_coord(s->node)));
	for (struct conn *c = s->conns; c; c = c->next)
		if (!c->closed)
			s->net->calls->abort(c->net);
}

void serve_answered(struct conn *c)
{
	if (c->closed) {
		conn_free(c);
		return;
	}
	if (c->inflight + c->reading > 0)
		return;
	if (!serve_full(c))
		c->s->net->calls->unmute(c->net);
	if (c->parked) {
		uint8_t *frame = c->parked;

		c->parked = NULL;
		serve_take(c, frame, c->parked_len);
	}
}

/* Its session knows nothing of c any more: what a session knows is to be there. */
static void let_go(struct conn *c)
{
	struct coord_session *x = coord_session(node_coord(c->s->node), c->session);

	if (x && x->soft.conn == c)
		x->soft.conn = NULL;
	if (x && x->soft.live == c)
		x->soft.live = NULL;
	c->session = 0;
	c->live = false;
}

static void bind(struct conn *c, struct coord_session *x)
{
	struct conn *old = x->soft.conn;

	if (old && old != c) {			/* the session has moved here */
		let_go(old);
		c->s->net->calls->abort(old->net);
	}
	if (c->session != x->id)
		let_go(c);
	x->soft.conn = c;
	x->soft.seen = coord_zxid(node_coord(c->s->node));
	c->session = x->id;
	touch(c->s, x);
}

static void answer_hello(struct conn *c, uint32_t id, const struct coord_session *x)
{
	struct buf b;

	serve_answer(&b, QF_HELLO, 10, id, OK);
	mp_put_int(&b, QF_PROTOCOL);
	mp_put_str(&b, str_of(c->s->conf.cluster_id));
	mp_put_int(&b, x->id);
	mp_put_bin(&b, x->password, sizeof x->password);
	mp_put_int(&b, x->timeout_ms);
	mp_put_int(&b, coord_zxid(node_coord(c->s->node)));
	node_put_clock_vote(c->s->node, &b);
	serve_reply(c, &b);
}

/* c holds its session from now on. */
static void hold(struct conn *c, uint32_t id, struct coord_session *x)
{
	if (c->session != x->id)
		let_go(c);
	x->soft.live = c;
	c->live = true;
	c->attached = x->attached;
	c->session = x->id;
	serve_refuse(c, QF_LIVENESS, id, OK);
}

/* V6: it holds its session, which a later attachment may have taken away already. WHY no end when c was closed
 * meanwhile: who was not told may be trying elsewhere; if not, its deadline comes. */
static void on_attached(struct conn *c, uint32_t id, int64_t zxid, const struct coord_result *r)
{
	struct coord_session *x = coord_session(node_coord(c->s->node), r->session);

	/* It was held elsewhere since its client was here: either the client is there, and this was long under way, or
	 * two attempts of it crossed, and it tries again. */
	if (x && r->err == E_CONFLICT) {
		x->soft.seen = coord_zxid(node_coord(c->s->node));
		serve_refuse(c, QF_LIVENESS, id, E_AGAIN);
		return;
	}
	if (r->err || !x || x->attached != zxid)
		serve_refuse(c, QF_LIVENESS, id, E_NOENT);
	else if (!c->closed)
		hold(c, id, x);
}

static void on_written(struct node_req *q, int err, int64_t zxid, const struct coord_result *r)
{
	struct req *x = (struct req *)q;
	struct conn *c = x->c;

	x->known = true;
	if (err) {
		serve_put_refusal(c, &x->reply, QF_MULTI, x->id, err);
	} else {
		serve_answer(&x->reply, QF_MULTI, 5, x->id, r->err);
		mp_put_int(&x->reply, zxid);
		mp_put_array(&x->reply, r->nops);
		for (uint32_t i = 0; i < r->nops; i++) {
			mp_put_array(&x->reply, 3);
			mp_put_int(&x->reply, r->ops[i].err);
			mp_put_str(&x->reply, r->ops[i].path.p ? r->ops[i].path : STR_NULL);
			mp_put_int(&x->reply, r->ops[i].version);
		}
	}
	serve_answer_writes(c);
	c->inflight--;
	serve_answered(c);
}

static void on_done(struct node_req *q, int err, int64_t zxid, const struct coord_result *r)
{
	struct req *x = (struct req *)q;
	struct conn *c = x->c;
	char text[SESSION_TEXT];
	struct buf b;

	if (err) {
		c->hello &= x->type != QF_HELLO;
		if (x->type == QF_CLOSE)
			node_set_closing(c->s->node, c->session, false);
		serve_refuse(c, x->type, x->id, err);
	} else if (x->type == QF_HELLO) {
		struct coord_session *n = coord_session(node_coord(c->s->node), r->session);

		if (n)
			touch(c->s, n);
		if (n && !c->closed) {
			n->soft.opened_here = true;
			bind(c, n);
			answer_hello(c, x->id, n);
			session_text(n, text, sizeof text);
			c->s->conf.on_log(c->s->conf.user, "session opened", text);
		}
	} else if (x->type == QF_LIVENESS) {
		on_attached(c, x->id, zxid, r);
	} else {
		serve_answer(&b, QF_CLOSE, 3, x->id, OK);
		serve_reply(c, &b);
		if (!c->closed)
			c->s->net->calls->close(c->net);
	}
	mem_free(x);
	c->inflight--;
	serve_answered(c);
}

/* ---- requests ---- */

static void propose(struct conn *c, enum qf_type t, uint32_t id, bool frees, struct buf *b)
{
	struct req *x = mem_alloc(sizeof *x);

	x->node.done = t == QF_MULTI ? on_written : on_done;
	x->c = c;
	x->id = id;
	x->type = t;
	int err = b->bad ? E_LIMIT : node_propose(c->s->node, b->p, (uint32_t)b->len, frees, &x->node);

	if (err) {
		mem_free(x);
		serve_refuse(c, t, id, err);
	} else {
		c->inflight++;
		if (t == QF_MULTI)
			serve_expect(c, x);
	}
	buf_release(b);
}

static void do_hello(struct conn *c, uint32_t id, struct mp_reader *m)
{
	struct serve *s = c->s;
	int64_t protocol = mp_int(m);
	struct str cluster = mp_str(m), name = mp_str(m);
	int64_t session = mp_int(m);
	struct bytes password = mp_bin(m);
	int64_t timeout = mp_int(m);
	uint8_t secret[16];
	struct buf b;

	if (!mp_end(m) || password.len != 16 || c->hello) {
		s->net->calls->abort(c->net);
		return;
	}
	int err = protocol != QF_PROTOCOL ? E_VERSION
		: !s->conf.cluster_id[0] ? E_AGAIN	/* an empty node has yet to learn which cluster it is of */
		: cluster.len >= 0 && !str_is(cluster, s->conf.cluster_id) ? E_FOREIGN
		: !node_ready(s->node) || node_is_blocked(s->node) || s->draining ? E_AGAIN : OK;

	if (err) {
		serve_refuse(c, QF_HELLO, id, err);
		return;
	}
	c->hello = true;
	if (session != 0) {
		struct coord_session *x = coord_session(node_coord(s->node), session);

		if (!x || x->client || !secret_eq(x->password, password.p, 16)) {
			serve_refuse(c, QF_HELLO, id, E_NOENT);
			return;
		}
		/* WHY not that it is over: an end that this node has proposed may hold no longer (V6). */
		if (node_closing(s->node, x)) {
			c->hello = false;
			serve_refuse(c, QF_HELLO, id, mutant(CLOSING_IS_OVER) ? E_NOENT : E_AGAIN);
			return;
		}
		bind(c, x);
		answer_hello(c, id, x);
		return;
	}
	if (timeout < TIMEOUT_MS_MIN)
		timeout = TIMEOUT_MS_MIN;
	if (timeout > (c->system ? TIMEOUT_MS_MAX : TIMEOUT_MS_GUEST))
		timeout = c->system ? TIMEOUT_MS_MAX : TIMEOUT_MS_GUEST;
	s->conf.random(secret, sizeof secret);
	buf_init(&b, 4096);
	coord_encode_open(&b, node_time_ms(s->node), secret, (uint32_t)timeout,
			  name.len > 63 ? (struct str){ name.p, 63 } : name);
	propose(c, QF_HELLO, id, true, &b);
}

static void do_liveness(struct conn *c, uint32_t id, struct mp_reader *m)
{
	int64_t session = mp_int(m);
	struct bytes password = mp_bin(m);
	struct coord_session *x = coord_session(node_coord(c->s->node), session);
	struct buf b;

	if (!mp_end(m) || password.len != 16 || !x || x->client || !secret_eq(x->password, password.p, 16)) {
		serve_refuse(c, QF_LIVENESS, id, E_NOENT);
	} else if (x->soft.opened_here && x->attached == 0) {
		hold(c, id, x);
	} else {			/* V6: it may be held at another node */
		buf_init(&b, 256);
		coord_encode_attach_if(&b, node_time_ms(c->s->node), session, password.p,
				       x->soft.seen > 0 && !mutant(LATE_ATTACH) ? x->soft.seen : -1);
		propose(c, QF_LIVENESS, id, true, &b);
	}
}

static void do_multi(struct conn *c, uint32_t id, struct mp_reader *m)
{
	const uint8_t *ops = m->p + m->at;
	struct buf b;
	bool deletes;
	uint32_t n;

	if (coord_check_ops(m, &n, &deletes) != OK || !mp_end(m)) {
		serve_refuse(c, QF_MULTI, id, E_BAD);
		return;
	}
	buf_init(&b, RLOG_ENTRY_MAX);
	uint32_t len = (uint32_t)(m->p + m->at - ops);

	coord_encode_multi(&b, node_time_ms(c->s->node), c->session, ops, len);
	propose(c, QF_MULTI, id, deletes || serve_may_use_reserve(c, ops, len), &b);
}

static void do_get(struct conn *c, uint32_t id, struct mp_reader *m)
{
	struct str path = mp_str(m);
	bool children = mp_bool(m);
	struct coord *t = node_coord(c->s->node);
	const struct znode *z;
	struct buf b;

	if (!mp_end(m) || !coord_path_ok(path)) {
		serve_refuse(c, QF_GET, id, E_BAD);
		return;
	}
	z = coord_find(t, path);
	if (!z) {
		serve_refuse(c, QF_GET, id, !c->system && coord_hides(t, path) ? E_PERM : E_NOENT);
		return;
	}
	if (!serve_shows(c, z) || serve_guests_full(c)) {
		serve_refuse(c, QF_GET, id, serve_shows(c, z) ? E_LIMIT : E_PERM);
		return;
	}
	uint32_t n = 1;

	for (const struct znode *k = children ? z->first : NULL; k; k = k->next)
		n += serve_shows(c, k);
	serve_answer(&b, QF_GET, 5, id, OK);
	mp_put_int(&b, coord_zxid(t));
	mp_put_array(&b, n);
	mp_put_array(&b, 6);
	serve_put_znode(&b, z);
	for (const struct znode *k = children ? z->first : NULL; k; k = k->next) {
		if (!serve_shows(c, k))
			continue;
		mp_put_array(&b, 6);
		serve_put_znode(&b, k);
	}
	if (b.bad) {
		buf_release(&b);
		serve_refuse(c, QF_GET, id, E_LIMIT);
		return;
	}
	serve_reply(c, &b);
}

static void do_close(struct conn *c, uint32_t id)
{
	struct coord_session *x = coord_session(node_coord(c->s->node), c->session);
	struct buf b;

	if (!x || node_closing(c->s->node, x)) {
		serve_refuse(c, QF_CLOSE, id, OK);
		return;
	}
	node_set_closing(c->s->node, x->id, true);
	buf_init(&b, 1024);
	coord_encode_close(&b, node_time_ms(c->s->node), x->id);
	propose(c, QF_CLOSE, id, true, &b);
}

static void do_beat(struct conn *c, uint32_t id)
{
	struct buf b;

	/* Cut off, or removed: no leader hears of this beat, and the session would end unnoticed. */
	if ((node_alone_ms(c->s->node) > ALONE_MS && !mutant(ALONE_BEATS)) || node_is_blocked(c->s->node)) {
		c->s->net->calls->abort(c->net);
		return;
	}
	serve_answer(&b, QF_BEAT, 5, id, OK);
	mp_put_int(&b, c->subscribed && !c->behind ? c->cursor : 0);
	node_put_clock_vote(c->s->node, &b);
	serve_reply(c, &b);
}

/* V5 */
static bool may(struct conn *c, enum qf_type t)
{
	struct serve *s = c->s;
	char detail[300];

	if (!c->known) {
		const char *subject = s->conf.subjects ? s->net->calls->subject(c->net) : NULL;

		c->known = true;
		c->system = !s->conf.subjects || subject_on_list(subject, s->conf.subjects);
		snprintf(detail, sizeof detail, "from=%s subject=\"%s\"", s->net->calls->peer(c->net),
			 subject ? subject : "-");
		if (!c->system)
			s->conf.on_log(s->conf.user, "a client may only read: client-subjects does not name it",
				       detail);
	}
	return c->system || (t != QF_MULTI && t != QF_ADMIN && t != QF_COPY);
}

void serve_request(struct conn *c, uint8_t *frame, uint32_t len)
{
	struct serve *s = c->s;
	struct mp_reader m = mp_of(frame, len);
	uint32_t fields = mp_array(&m);
	int64_t type = mp_int(&m), id = mp_int(&m);

	if (!mp_ok(&m) || fields < 2 || id < 0 || id > INT32_MAX || type < QF_HELLO || type > QF_COPY) {
		s->net->calls->abort(c->net);
		return;
	}
	enum qf_type t = (enum qf_type)type;
	struct coord_session *x = coord_session(node_coord(s->node), c->session);

	if (!may(c, t)) {
		serve_refuse(c, t, (uint32_t)id, E_PERM);
		return;
	}
	if (x && !c->live)
		touch(s, x);
	if (t != QF_HELLO && t < QF_LIVENESS && !x) {
		serve_refuse(c, t, (uint32_t)id, E_CLOSED);
		return;
	}
	switch (t) {
	case QF_HELLO:
		do_hello(c, (uint32_t)id, &m);
		break;
	case QF_BEAT:
		do_beat(c, (uint32_t)id);
		break;
	case QF_MULTI:
		do_multi(c, (uint32_t)id, &m);
		break;
	case QF_GET:
		do_get(c, (uint32_t)id, &m);
		break;
	case QF_SUBSCRIBE:
		serve_subscribe(c, (uint32_t)id, &m);
		break;
	case QF_CLOSE:
		do_close(c, (uint32_t)id);
		break;
	case QF_LIVENESS:
		do_liveness(c, (uint32_t)id, &m);
		break;
	case QF_STATUS:
		serve_status(c, (uint32_t)id, fields > 2);
		break;
	case QF_ADMIN:
		serve_admin(c, (uint32_t)id, &m);
		break;
	case QF_COPY:
		serve_copy(c, (uint32_t)id, &m);
		break;
	case QF_CHANGES:
	case QF_SNAP_BEGIN:
	case QF_SNAP_END:
	case QF_EXPIRED:
	case QF_WORKING:
		break;
	}
}

static void watch_parked(struct serve *s)
{
	if (!s->watching)
		s->loop->calls->timer_set(s->loop, &s->watch, WORKING_US);
	s->watching = true;
}

/* Heartbeats wait behind slow writes. Neither side may take that for the other's death, unless nothing moves at all. */
static void on_watch(struct loop_timer *t)
{
	struct serve *s = t->user;
	uint64_t now = s->clock->mono_us(s->clock);

	s->watching = false;
	for (struct conn *c = s->conns; c; c = c->next) {
		struct coord_session *x = c->parked ? coord_session(node_coord(s->node), c->session) : NULL;
		struct buf b;

		if (!x || c->closed || !c->subscribed || now - c->parked_us > WORKING_US_MAX)
			continue;
		watch_parked(s);
		if (now - c->parked_us < WORKING_US / 2 || !node_ready(s->node) || node_is_blocked(s->node))
			continue;
		touch(s, x);
		serve_start(&b, QF_WORKING, 1);
		serve_push(c, &b);
	}
}

/* V1: nothing overtakes. Writes go behind writes, reads behind reads; all else waits. */
static void on_frame(void *user, struct net_conn *nc, uint8_t *frame, uint32_t len)
{
	struct conn *c = user;
	struct mp_reader m = mp_of(frame, len);

	(void)nc;
	mp_array(&m);
	int64_t type = mp_int(&m);

	if (!c->parked && ((c->inflight > 0 && type != QF_MULTI) || (c->reading > 0 && type != QF_GET))) {
		c->parked = frame;
		c->parked_len = len;
		c->parked_us = c->s->clock->mono_us(c->s->clock);
		c->s->net->calls->mute(c->net);
		watch_parked(c->s);
		return;
	}
	must(!c->parked);
	serve_take(c, frame, len);
}

static void on_close(void *user, struct net_conn *nc, int err)
{
	struct conn *c = user;
	struct serve *s = c->s;
	struct coord_session *x = coord_session(node_coord(s->node), c->session);

	(void)nc;
	(void)err;
	c->closed = true;
	s->net->calls->frame_free(s->net, c->parked);
	c->parked = NULL;
	serve_reads_drop(c);
	serve_all_read(c);
	if (x && x->soft.conn == c)
		x->soft.conn = NULL;
	if (x && x->soft.live == c) {
		x->soft.live = NULL;
		if (!s->draining)
			end_session(s, x, c->attached);
	}
	conn_free(c);
}

static void on_drained(void *user, struct net_conn *nc)
{
	struct conn *c = user;

	(void)nc;
	serve_all_read(c);
	serve_pump(c);
	serve_reads_go(c);
}

static bool on_odd_length(void *user, struct net_conn *nc, uint32_t length)
{
	struct conn *c = user;
	char detail[80];

	if (length >> 16 == NET_TLS_LENGTH && !c->known) {
		snprintf(detail, sizeof detail, "from=%s", c->s->net->calls->peer(nc));
		c->s->conf.on_log(c->s->conf.user, "a client uses TLS, but this node has no certificate", detail);
	}
	return false;
}

/* What waits for its client to read gives way; what waits for the log or a barrier is over soon. */
static bool on_short(void *user, struct net_conn *nc, uint64_t *ret_bytes)
{
	(void)nc;
	*ret_bytes = serve_reads_bytes(user);
	return *ret_bytes > 0;
}

static const struct net_events events = {
	.on_frame = on_frame, .on_close = on_close, .on_drained = on_drained, .on_odd_length = on_odd_length,
	.on_short = on_short,
};

void serve_accept(struct serve *s, int fd)
{
	struct conn *c = mem_alloc(sizeof *c);

	c->s = s;
	c->writes_tail = &c->writes;
	if (s->net->calls->adopt(s->net, fd, &events, c, REQUEST_MAX, &c->net) != OK) {
		mem_free(c);
		return;
	}
	c->next = s->conns;
	if (s->conns)
		s->conns->prev = c;
	s->conns = c;
	s->nconns++;
}

struct serve *serve_new(struct node *node, struct net *net, struct loop *loop, struct clock *clock,
			const struct serve_config *conf)
{
	struct serve *s = mem_alloc(sizeof *s);

	s->node = node;
	s->net = net;
	s->loop = loop;
	s->clock = clock;
	s->conf = *conf;
	s->watch = (struct loop_timer){ .fire = on_watch, .user = s };
	feed_init(&s->feed, coord_zxid(node_coord(node)));
	serve_reads_start(s);
	node_listen(node, &(struct node_listener){ on_lead, on_applied, on_reset, s });
	return s;
}

void serve_drain(struct serve *s)
{
	s->draining = true;
}

uint32_t serve_connections(const struct serve *s)
{
	return s->nconns;
}
