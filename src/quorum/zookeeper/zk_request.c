/*
 * zk_request.c - the queue of a connection: what waits for the log, and what waits behind it (Z1).
 *
 * Answers may wait for a turn with more time, for the client to read, or for others to read; but a read must not see a
 * write that was asked for behind it. So a write stays out of the log (HELD) while there is a read before it that may
 * take long; and with a write in the log, the reads before it are answered at once when their turn has come (urgent()).
 */
#include <stddef.h>
#include <string.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/mutant.h"
#include "quorum/zookeeper/zk_int.h"
#include "wire/zk_gen.h"

#define HEADER 8
#define FRAME_BYTES 4096u		/* of a request that waits, at least */
#define VALUES_MAX 32u			/* that urgent answers of one connection may have: well below ZK_SHARE_MAX */
#define SLOW_US 2000u			/* of one request: what the connection asks next comes after what others ask */
#define SLOW_BYTES 32768u		/* of a write that will take as long */
#define HEAVY_BYTES (4u << 20)		/* of entries in the log that are not applied: then heavy ones wait */
#define TELL_US 60000000u		/* between two lines of the log about a full disk */
#define ROOM_US 50000u			/* how often those who wait for others to read look again */

/* Request.isValid of 3.9.5; check is for multi only. */
static bool known(int32_t type)
{
	switch ((enum zk_op)type) {
	case ZK_OP_CREATE: case ZK_OP_DELETE: case ZK_OP_EXISTS: case ZK_OP_GET_DATA: case ZK_OP_SET_DATA:
	case ZK_OP_GET_ACL: case ZK_OP_SET_ACL: case ZK_OP_GET_CHILDREN: case ZK_OP_SYNC: case ZK_OP_PING:
	case ZK_OP_GET_CHILDREN2: case ZK_OP_MULTI: case ZK_OP_CREATE2: case ZK_OP_RECONFIG:
	case ZK_OP_CHECK_WATCHES: case ZK_OP_REMOVE_WATCHES: case ZK_OP_CREATE_CONTAINER: case ZK_OP_CREATE_TTL:
	case ZK_OP_MULTI_READ: case ZK_OP_SET_WATCHES: case ZK_OP_GET_EPHEMERALS: case ZK_OP_GET_ALL_CHILDREN:
	case ZK_OP_SET_WATCHES2: case ZK_OP_ADD_WATCH: case ZK_OP_WHO_AM_I: case ZK_OP_CLOSE_SESSION:
		return true;
	case ZK_OP_CHECK: case ZK_OP_AUTH: case ZK_OP_SASL:
		break;
	}
	return false;
}

/* As many values as the answer may be long. More than VALUES_MAX: there is no bound, or it waits for other nodes. */
static uint32_t weight(int32_t type)
{
	switch (type) {
	case ZK_OP_GET_CHILDREN: case ZK_OP_GET_CHILDREN2: case ZK_OP_GET_EPHEMERALS: case ZK_OP_MULTI_READ:
	case ZK_OP_SET_WATCHES: case ZK_OP_SET_WATCHES2: case ZK_OP_SYNC:
		return VALUES_MAX + 1;
	case ZK_OP_GET_DATA:
		return 1;
	default:
		return 0;
	}
}

/* What is in front is before a write that may be applied at any moment. */
static bool urgent(const struct zk_conn *c)
{
	return c->nwrites > 0;
}

static void done(struct zk_conn *c, int32_t xid, int32_t op, uint64_t at_us)
{
	struct zk_stats *st = &c->z->st;
	uint64_t now = c->z->clock->mono_us(c->z->clock), us = now - at_us, ms = us / 1000;

	zk_summary_add(zk_is_write(op) ? &c->z->updates : &c->z->reads, ms);
	st->latency_us_min = st->latency_n == 0 || us < st->latency_us_min ? us : st->latency_us_min;
	st->latency_us_max = us > st->latency_us_max ? us : st->latency_us_max;
	st->latency_us_sum += us;
	st->latency_n++;
	c->lat_min = c->lat_n == 0 || ms < c->lat_min ? ms : c->lat_min;
	c->lat_max = ms > c->lat_max ? ms : c->lat_max;
	c->lat_sum += ms;
	c->lat_n++;
	c->lat_last = ms;
	c->last_us = now;
	c->last_xid = xid;
	c->last_op = op;
	c->last_zxid = zk_zxid(c->z);
}

static void answer_code(struct zk_conn *c, int32_t xid, int64_t zxid, int32_t code)
{
	struct buf b;

	jute_begin_reply(&b, 64, xid, zxid, code);
	zk_send(c, &b);
}

void zk_requests_stop(struct zk_conn *c)
{
	struct zk_line *l = c->line;

	if (!l)
		return;
	struct zk_conn **at = &l->first;

	while (*at != c)
		at = &(*at)->line_next;
	*at = c->line_next;
	if (!*at)
		l->tail = at;
	c->line = NULL;
}

/* It waits at the end of l, and is not read. */
static void line_join(struct zk_line *l, struct zk_conn *c)
{
	zk_mute(c, l->why);
	if (c->line == l)
		return;
	zk_requests_stop(c);
	c->line = l;
	c->line_next = NULL;
	*l->tail = c;
	l->tail = &c->line_next;
}

/* The next turn goes on with it, after those who take less of it. */
static void make_late(struct zk_conn *c)
{
	struct zk *z = c->z;

	line_join(c->slow || (c->held && c->held->len > SLOW_BYTES) ? &z->heavy : &z->late, c);
}

static void took(struct zk_conn *c, uint64_t since_us)
{
	uint64_t us = c->z->clock->mono_us(c->z->clock) - since_us;

	c->slow = us > SLOW_US;
	c->z->turn_us += us;
}

static void starve(struct zk_conn *c, uint64_t max)
{
	struct zk *z = c->z;

	if (!z->starved.first)
		z->loop->calls->timer_set(z->loop, &z->room, ROOM_US);
	c->too_short = max;
	line_join(&z->starved, c);
}

/* false: there is no room for the answer; c waits. */
static bool local(struct zk_conn *c, int32_t xid, int32_t type, int32_t fail, const uint8_t *body, uint32_t len,
		  uint64_t at_us)
{
	struct zk *z = c->z;
	uint64_t from = z->clock->mono_us(z->clock), max = urgent(c) ? UINT64_MAX : c->calls->answer_max(c->net);
	bool made = true;

	if (fail)
		answer_code(c, xid, zk_zxid(z), fail);
	else
		made = zk_read(c, xid, type, body, len, max);
	if (made)
		done(c, xid, type, at_us);
	else
		starve(c, max);
	took(c, from);
	return made;
}

/* Who reads has made room, or who does not read is gone: they are answered in the turn's end. */
static void on_room(struct loop_timer *t)
{
	struct zk *z = t->user;

	for (struct zk_conn *c = z->starved.first, *next; c; c = next) {
		next = c->line_next;
		if (c->calls->answer_max(c->net) > c->too_short)
			make_late(c);
	}
	if (z->starved.first)
		z->loop->calls->timer_set(z->loop, t, ROOM_US);
}

void zk_requests_start(struct zk *z)
{
	z->late = (struct zk_line){ .tail = &z->late.first, .why = ZK_MUTE_TURN };
	z->heavy = (struct zk_line){ .tail = &z->heavy.first, .why = ZK_MUTE_TURN };
	z->starved = (struct zk_line){ .tail = &z->starved.first, .why = ZK_MUTE_ROOM };
	z->room = (struct loop_timer){ .fire = on_room, .user = z };
}

static void req_free(struct zk_req *r)
{
	struct zk *z = r->c->z;

	r->c->calls->frame_free(r->c->port, r->frame);
	z->pending_bytes -= r->bytes;
	z->st.outstanding--;
	r->c->nqueue--;
	r->c->weight -= weight(r->type);
	buf_release(&r->reply);
	mem_free(r->ops);
	mem_free(r);
}

/* Requests in the log keep theirs until they are done. */
void zk_requests_drop(struct zk_conn *c)
{
	while (c->first) {
		struct zk_req *r = c->first;

		must(r->state != ZK_REQ_SENT);
		c->first = r->next;
		req_free(r);
	}
	c->tail = &c->first;
	c->held = NULL;
	c->z->asleep -= c->asleep;
	c->asleep = 0;
}

/* WHY without those asleep: a client that stopped reading would have all others ask one thing at a time. */
static bool crowded(const struct zk *z)
{
	return z->st.outstanding > (uint64_t)z->conf.outstanding_max + z->asleep ||
		z->pending_bytes > ZK_PENDING_BYTES_MAX;
}

bool zk_requests_asleep(const struct zk_conn *c, uint64_t *ret_bytes)
{
	for (const struct zk_req *r = c->asleep > 0 ? c->first : NULL; r; r = r->next)
		*ret_bytes += r->frame ? FRAME_BYTES + r->len : 0;
	return c->asleep > 0;
}

static void count_asleep(struct zk_conn *c)
{
	struct zk *z = c->z;
	uint32_t n = (c->muted & ZK_MUTE_UNSENT) && c->nsent == 0 ? c->nqueue : 0;

	z->asleep += n - c->asleep;
	c->asleep = n;
	if (z->asleep > ZK_ASLEEP_MAX && n > ZK_ASLEEP_MIN)
		zk_abort(c);
}

static bool can_answer(const struct zk_conn *c)
{
	/* WHY not an aborted one: what ended it may have left a request in front without an answer. */
	if (!c->first || c->first->state == ZK_REQ_SENT || c->first->state == ZK_REQ_HELD || c->closed || c->aborted)
		return false;
	return urgent(c) || !(c->muted & (ZK_MUTE_UNSENT | ZK_MUTE_ROOM));
}

/* The write that waits may go into the log: nothing waits before it but other writes, and light reads behind them. */
static bool can_log(const struct zk_conn *c)
{
	return c->held && (c->first == c->held || c->first->state == ZK_REQ_SENT) && c->weight <= VALUES_MAX &&
		c->mode == ZK_OPEN && !c->closed && !c->aborted;
}

/* Answers leave from the head on, until one is still in the log, or the client is to read what it has got. */
static void run_queue(struct zk_conn *c)
{
	struct zk *z = c->z;

	while (can_answer(c)) {
		struct zk_req *r = c->first;
		uint64_t sent = z->st.bytes_out;
		bool now = urgent(c), close = r->close_after;

		if (!now && z->turn_us > ZK_TURN_US) {
			make_late(c);
			break;
		}
		if (r->state == ZK_REQ_LOCAL) {
			if (!local(c, r->xid, r->type, r->fail, r->frame ? r->frame + HEADER : NULL, r->len, r->at_us))
				break;
		} else if (!now && r->reply.len > c->calls->answer_max(c->net)) {
			starve(c, r->reply.len - 1);
			break;
		} else {
			struct buf b = r->reply;

			buf_init(&r->reply, 0);
			done(c, r->xid, r->type, r->at_us);
			zk_send(c, &b);
		}
		c->first = r->next;
		if (!c->first)
			c->tail = &c->first;
		req_free(r);
		if (close)
			zk_close(c);
		else if (now)
			zk_unread(c, z->st.bytes_out - sent);
	}
	if (can_log(c) && !c->line)
		make_late(c);
	count_asleep(c);
	if (c->nqueue < ZK_QUEUE_MAX / 2)
		zk_unmute(c, ZK_MUTE_QUEUE);
	if (c->nqueue == 0 || !crowded(z))
		zk_unmute(c, ZK_MUTE_LIMIT);
}

void zk_requests_go(struct zk_conn *c)
{
	if (!c->line)
		run_queue(c);
}

/* WHY: a client hears nothing but "system error". */
static void refused(struct zk *z)
{
	uint64_t now = z->clock->mono_us(z->clock);

	if (z->space_told_us != 0 && now - z->space_told_us < TELL_US)
		return;
	z->space_told_us = now;
	z->conf.on_log(z->conf.user, "writes are refused: the leader's disk is nearly full", NULL);
}

static void on_done(struct node_req *q, int err, int64_t zxid, const struct coord_result *res)
{
	struct zk_req *r = (struct zk_req *)q;
	struct zk_conn *c = r->c;

	c->nsent--;
	c->nwrites--;
	c->z->log_bytes -= r->logged;
	r->state = ZK_REQ_DONE;
	if (c->closed) {
		if (c->nsent == 0)
			zk_conn_gone(c);
		return;
	}
	if (err == E_NOSPC) {			/* refused, and so not done */
		r->state = ZK_REQ_LOCAL;
		r->fail = ZK_SYSTEM_ERROR;
		refused(c->z);
		run_queue(c);
		return;
	}
	/* Nobody can say whether it happened, or the session is elsewhere now: the client has to ask. */
	if (err || res->code == ZK_SESSION_MOVED) {
		zk_abort(c);
		return;
	}
	zk_write_reply(r, zxid, res);
	run_queue(c);
}

/* sync: everything that was acknowledged to anybody before it came is applied here now (stronger than ZooKeeper's). */
static void on_synced(struct node_read *q, int err)
{
	struct zk_req *r = (struct zk_req *)(void *)((char *)q - offsetof(struct zk_req, read));
	struct zk_conn *c = r->c;

	c->nsent--;
	r->state = ZK_REQ_LOCAL;
	if (c->closed) {
		if (c->nsent == 0)
			zk_conn_gone(c);
	} else if (err) {
		zk_abort(c);
	} else {
		run_queue(c);
	}
}

static struct zk_req *enqueue(struct zk_conn *c, int32_t xid, int32_t type, uint32_t bytes)
{
	struct zk_req *r = mem_alloc(sizeof *r);
	struct zk *z = c->z;

	r->node.done = on_done;
	r->c = c;
	r->xid = xid;
	r->type = type;
	r->bytes = bytes;
	r->at_us = z->clock->mono_us(z->clock);
	*c->tail = r;
	c->tail = &r->next;
	z->pending_bytes += bytes;
	z->st.outstanding++;
	c->weight += weight(type);
	if (++c->nqueue >= ZK_QUEUE_MAX)
		zk_mute(c, ZK_MUTE_QUEUE);
	if (crowded(z)) {			/* Z5 */
		z->st.throttled++;
		zk_mute(c, ZK_MUTE_LIMIT);
	}
	return r;
}

/* Into the log; r may be answered and gone then. */
static void propose(struct zk_req *r, const uint8_t *body, uint32_t len)
{
	struct zk_conn *c = r->c;
	struct zk *z = c->z;
	int32_t type = r->type;
	bool frees = type == ZK_OP_CLOSE_SESSION || type == ZK_OP_DELETE;
	uint64_t from = z->clock->mono_us(z->clock);
	struct buf b;

	buf_init(&b, RLOG_ENTRY_MAX);
	if (type == ZK_OP_CLOSE_SESSION) {
		coord_encode_close(&b, node_time_ms(z->node), c->session);
	} else if (!zk_write_entry(c, r, type, body, len, &b)) {
		r->fail = ZK_SYSTEM_ERROR;
	}
	r->state = ZK_REQ_SENT;
	c->nsent++;
	c->nwrites++;
	int err = r->fail ? E_BAD : b.bad ? E_LIMIT : node_propose(z->node, b.p, (uint32_t)b.len, frees, &r->node);

	r->logged = (uint32_t)b.len;
	buf_release(&b);
	took(c, from);
	if (err == OK) {
		z->log_bytes += r->logged;
		if (type == ZK_OP_CLOSE_SESSION)
			node_set_closing(z->node, c->session, true);
		return;
	}
	c->nsent--;
	c->nwrites--;
	r->state = ZK_REQ_LOCAL;
	if (!r->fail)
		r->fail = ZK_SYSTEM_ERROR;
	if (err == E_NOSPC)
		refused(z);
	if (err == E_AGAIN)			/* no leader: another node may have one */
		zk_abort(c);
	else
		run_queue(c);
}

static void propose_held(struct zk_conn *c)
{
	struct zk_req *r = c->held;
	uint8_t *frame = r->frame;

	c->held = NULL;
	r->frame = NULL;
	zk_unmute(c, ZK_MUTE_HELD);
	propose(r, frame + HEADER, r->len);
	c->calls->frame_free(c->port, frame);
}

/* The frame is taken. */
static void write_request(struct zk_conn *c, int32_t xid, int32_t type, uint8_t *frame, uint32_t len)
{
	struct zk_req *r = enqueue(c, xid, type, len);

	r->state = ZK_REQ_HELD;
	r->frame = frame;
	r->len = len;
	c->held = r;
	if ((can_log(c) && c->z->turn_us <= ZK_TURN_US) || mutant(WRITE_EARLY)) {
		propose_held(c);
		return;
	}
	zk_mute(c, ZK_MUTE_HELD);
	if (can_log(c))
		make_late(c);
}

/* Its turn has come. True: something was proposed. */
static bool go_on(struct zk_conn *c)
{
	bool logs = can_log(c);

	zk_requests_stop(c);
	zk_unmute(c, ZK_MUTE_ROOM);
	if (logs)
		propose_held(c);
	run_queue(c);
	if (c->line != &c->z->late && c->line != &c->z->heavy)
		zk_unmute(c, ZK_MUTE_TURN);
	return logs;
}

bool zk_requests_late(struct zk *z)
{
	bool logs = false;

	z->turn_us = z->judged_bytes = 0;
	while (z->late.first && z->turn_us <= ZK_TURN_US)
		logs |= go_on(z->late.first);
	bool room = z->log_bytes < HEAVY_BYTES;

	if (z->heavy.first && room) {		/* one, however long the others took */
		z->turn_us = 0;
		logs |= go_on(z->heavy.first);
	}
	/* WHY logs: the node's part of this turn is over. */
	return logs || z->late.first || (z->heavy.first && room);
}

/* Answered at once, as ZooKeeper's are; when the turn is over the next one waits. */
static void identify(struct zk_conn *c, int32_t xid, int32_t type, const uint8_t *body, uint32_t len)
{
	struct zk *z = c->z;
	uint64_t from = z->clock->mono_us(z->clock);

	if (type == ZK_OP_AUTH)
		zk_auth(c, xid, body, len);
	else
		zk_sasl(c, xid, body, len);
	took(c, from);
	if (z->turn_us > ZK_TURN_US && !c->line && !c->aborted)
		make_late(c);
}

void zk_request(struct zk_conn *c, uint8_t *frame, uint32_t len)
{
	struct zk *z = c->z;
	bool kept = false;

	if (len < HEADER || z->draining) {
		zk_abort(c);
		c->calls->frame_free(c->port, frame);
		return;
	}
	int32_t xid = (int32_t)be32_get(frame), type = (int32_t)be32_get(frame + 4);
	const uint8_t *body = frame + HEADER;

	len -= HEADER;
	if (type == ZK_OP_AUTH || type == ZK_OP_SASL) {
		identify(c, xid, type, body, len);
	} else if (z->conf.sasl_required && !c->sasl_done && type != ZK_OP_PING && type != ZK_OP_CLOSE_SESSION) {
		answer_code(c, xid, 0, ZK_SASL_REQUIRED);
		zk_close(c);
	} else if (c->local && known(type) && (zk_is_write(type) || type == ZK_OP_SYNC)) {
		bool ends = type == ZK_OP_CLOSE_SESSION;

		answer_code(c, xid, zk_zxid(z), ends ? ZK_OK : ZK_NOT_READ_ONLY);
		if (ends)
			zk_close(c);
	} else if (!known(type)) {
		answer_code(c, xid, -1, ZK_UNIMPLEMENTED);
		zk_close(c);
	} else if (zk_is_write(type)) {
		write_request(c, xid, type, frame, len);
		kept = true;
	} else if ((c->first && !mutant(READ_OVERTAKES)) || type == ZK_OP_SYNC || z->turn_us > ZK_TURN_US ||
		   !local(c, xid, type, 0, body, len, z->clock->mono_us(z->clock))) {
		struct zk_req *r = enqueue(c, xid, type, len);

		r->frame = frame;
		r->len = len;
		kept = true;
		if (type == ZK_OP_SYNC) {
			r->state = ZK_REQ_SENT;
			r->read.done = on_synced;
			c->nsent++;
			if (mutant(SYNC_LOCAL))
				on_synced(&r->read, OK);
			else
				node_read(z->node, &r->read);
		} else if (c->first == r && !c->line) {
			make_late(c);
		}
	}
	if (!kept)
		c->calls->frame_free(c->port, frame);
}
