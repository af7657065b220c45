/*
 * serve_reads.c - requests that have to wait: for a barrier (V3), for their client to read, and for time. They leave
 * room in each turn for the log and the peers, and connections take turns: one is not answered before all others that
 * wait were.
 */
#include "quorum/native/serve_in.h"

#include "base/mem.h"

#define READS_MAX 256			/* of one connection: their frames lie in memory that all connections share */
#define READ_MAX (64u << 10)		/* bytes of one behind a barrier: paths and names are shorter */
#define FRAME_BYTES 4096u		/* that a short one takes while it waits */
#define TURN_US 10000u

struct held {				/* a frame */
	struct node_read read;		/* first member */
	struct held *next;		/* of c->ready */
	struct conn *c;
	uint8_t *frame;
	uint32_t len;
	int err;			/* of the barrier */
};

static void held_free(struct held *h)
{
	h->c->s->net->calls->frame_free(h->c->s->net, h->frame);
	h->c->reading--;
	mem_free(h);
}

static void make_late(struct conn *c)
{
	struct serve *s = c->s;

	if (c->late)
		return;
	c->late = true;
	c->late_next = NULL;
	*s->late_tail = c;
	s->late_tail = &c->late_next;
}

static void late_no_more(struct conn *c)
{
	struct serve *s = c->s;
	struct conn **at = &s->late;

	if (!c->late)
		return;
	while (*at != c)
		at = &(*at)->late_next;
	*at = c->late_next;
	if (!*at)
		s->late_tail = at;
	c->late = false;
}

/* err: of the barrier. */
static void answer(struct conn *c, uint8_t *frame, uint32_t len, int err)
{
	struct mp_reader m = mp_of(frame, len);
	struct clock *clock = c->s->clock;
	uint64_t from = clock->mono_us(clock);

	mp_array(&m);
	int64_t type = mp_int(&m), id = mp_int(&m);

	if (err)
		serve_refuse(c, (enum qf_type)type, (uint32_t)id, err);
	else
		serve_request(c, frame, len);
	c->s->turn_us += clock->mono_us(clock) - from;
}

void serve_reads_go(struct conn *c)
{
	while (c->ready && !serve_full(c)) {
		struct held *h = c->ready;

		if (c->s->turn_us > TURN_US) {
			make_late(c);
			return;
		}
		c->ready = h->next;
		answer(c, h->frame, h->len, h->err);
		held_free(h);
	}
	serve_answered(c);
}

void serve_reads_drop(struct conn *c)
{
	late_no_more(c);
	while (c->ready) {
		struct held *h = c->ready;

		c->ready = h->next;
		held_free(h);
	}
}

uint64_t serve_reads_bytes(struct conn *c)
{
	uint64_t bytes = 0;

	for (const struct held *h = c->ready && serve_full(c) ? c->ready : NULL; h; h = h->next)
		bytes += h->len > FRAME_BYTES ? h->len : FRAME_BYTES;
	return bytes;
}

static int on_turn(void *ctx)
{
	struct serve *s = ctx;

	s->turn_us = 0;
	while (s->late && s->turn_us <= TURN_US) {
		struct conn *c = s->late;

		late_no_more(c);
		serve_reads_go(c);
	}
	return s->late != NULL;
}

void serve_reads_start(struct serve *s)
{
	s->late_tail = &s->late;
	s->loop->calls->turn_hook(s->loop, on_turn, s);
}

static void make_ready(struct held *h)
{
	struct conn *c = h->c;

	h->next = NULL;
	*(c->ready ? c->ready_tail : &c->ready) = h;
	c->ready_tail = &h->next;
	if (c->ready == h)
		serve_reads_go(c);
}

static void on_barrier(struct node_read *r, int err)
{
	struct held *h = (struct held *)r;
	struct conn *c = h->c;

	h->err = err;
	if (!c->closed) {
		make_ready(h);
		return;
	}
	held_free(h);
	serve_answered(c);
}

/* What must not be answered from a state that is behind: reads, and "there is no such session". */
static bool wants_barrier(const uint8_t *frame, uint32_t len, int64_t *ret_type)
{
	struct mp_reader m = mp_of(frame, len);

	mp_array(&m);
	int64_t type = mp_int(&m), id = mp_int(&m);

	*ret_type = mp_ok(&m) ? type : 0;
	if (type == QF_HELLO) {
		mp_int(&m);
		mp_str(&m);
		mp_str(&m);
		if (mp_int(&m) == 0)
			return false;
	}
	return mp_ok(&m) && id >= 0 && id <= INT32_MAX &&
	       (type == QF_GET || type == QF_HELLO || type == QF_LIVENESS || (type == QF_COPY && mp_int(&m) == 0));
}

void serve_take(struct conn *c, uint8_t *frame, uint32_t len)
{
	struct net *net = c->s->net;
	int64_t type;
	bool barrier = wants_barrier(frame, len, &type);

	/* WHY SUBSCRIBE is none: its snapshot waits for c to read what it has got. */
	if (!barrier && type != QF_SUBSCRIBE && c->s->turn_us <= TURN_US) {
		answer(c, frame, len, OK);
		net->calls->frame_free(net, frame);
		return;
	}
	if (barrier && len > READ_MAX) {
		net->calls->frame_free(net, frame);
		net->calls->abort(c->net);
		return;
	}
	struct held *h = mem_alloc(sizeof *h);

	*h = (struct held){ .read.done = on_barrier, .c = c, .frame = frame, .len = len };
	if (++c->reading >= READS_MAX)
		net->calls->mute(c->net);
	if (barrier)
		node_read(c->s->node, &h->read);
	else
		make_ready(h);
}
