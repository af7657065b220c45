/* serve_send.c - answers and pushes: what waits for its reader is counted, and answers leave in their order. */
#include "quorum/native/serve_in.h"

#include "base/be.h"
#include "base/mem.h"

#define INFLIGHT_MAX 4096		/* writes of one connection */
#define TELL_US 60000000u		/* between two lines of the log about a full disk */

static void release_mem(void *p)
{
	mem_free(p);
}

void serve_start(struct buf *b, enum qf_type t, uint32_t fields)
{
	buf_init(b, QF_FRAME_MAX);
	buf_be32(b, 0);
	mp_put_array(b, fields);
	mp_put_int(b, t);
}

void serve_answer(struct buf *b, enum qf_type t, uint32_t fields, uint32_t id, int err)
{
	serve_start(b, t, fields);
	mp_put_int(b, id);
	mp_put_int(b, err);
}

void serve_push(struct conn *c, struct buf *b)
{
	size_t len;

	if (b->bad || c->closed) {
		buf_release(b);
		if (!c->closed)
			c->s->net->calls->abort(c->net);
		return;
	}
	be32_put(b->p, (uint32_t)(b->len - 4));
	uint8_t *p = buf_steal(b, &len);
	struct net_piece piece = { .kind = NET_MEM, .mem = p, .len = len, .release = release_mem,
				   .release_ctx = p };

	c->sent_bytes += len + ANSWER_BYTES;
	if (!c->system)
		c->s->guest_bytes += len + ANSWER_BYTES;
	c->s->net->calls->send(c->net, &piece, 1);
}

bool serve_guests_full(const struct conn *c)
{
	return !c->system && c->s->guest_bytes > GUESTS_MAX;
}

/* It is to read first. WHY not by what is queued: a subscriber's beats are answered while it takes a snapshot. */
bool serve_full(struct conn *c)
{
	return (c->answered_bytes > UNREAD_MAX || serve_guests_full(c)) && c->s->net->calls->queued_bytes(c->net) > 0;
}

void serve_reply(struct conn *c, struct buf *b)
{
	c->answered_bytes += b->len + ANSWER_BYTES;
	serve_push(c, b);
	if (!c->closed && serve_full(c))
		c->s->net->calls->mute(c->net);
}

/* Nothing that was sent to it waits here any more. */
void serve_all_read(struct conn *c)
{
	if (!c->system)
		c->s->guest_bytes -= c->sent_bytes;
	c->sent_bytes = c->answered_bytes = 0;
}

static void tell_full(struct serve *s)
{
	uint64_t now = s->clock->mono_us(s->clock);

	if (s->space_told_us != 0 && now - s->space_told_us < TELL_US)
		return;
	s->space_told_us = now;
	s->conf.on_log(s->conf.user, "writes are refused: the leader's disk is nearly full", NULL);
}

/* V1: the answers of writes leave in their order. One may be refused while those before it are in the log. */
void serve_answer_writes(struct conn *c)
{
	while (c->writes && c->writes->known) {
		struct req *x = c->writes;

		c->writes = x->next;
		if (!c->writes)
			c->writes_tail = &c->writes;
		c->nwrites--;
		serve_reply(c, &x->reply);
		mem_free(x);
	}
}

void serve_expect(struct conn *c, struct req *x)
{
	*c->writes_tail = x;
	c->writes_tail = &x->next;
	if (++c->nwrites >= INFLIGHT_MAX)
		c->s->net->calls->mute(c->net);
}

void serve_put_refusal(struct conn *c, struct buf *b, enum qf_type t, uint32_t id, int err)
{
	if (err == E_NOSPC)
		tell_full(c->s);
	serve_answer(b, t, t == QF_MULTI || t == QF_GET ? 5 : t == QF_ADMIN ? 4 : 3, id, err);
	if (t == QF_ADMIN)
		mp_put_str(b, STR("client-subjects of the node does not name this certificate"));
	if (t == QF_MULTI || t == QF_GET) {
		mp_put_int(b, 0);
		mp_put_array(b, 0);
	}
}

void serve_refuse(struct conn *c, enum qf_type t, uint32_t id, int err)
{
	struct buf b;

	serve_put_refusal(c, &b, t, id, err);
	if (t != QF_MULTI || !c->writes) {
		serve_reply(c, &b);
		return;
	}
	struct req *x = mem_alloc(sizeof *x);

	*x = (struct req){ .reply = b, .known = true };
	serve_expect(c, x);
}
