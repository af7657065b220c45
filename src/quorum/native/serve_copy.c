/*
 * serve_copy.c - a copy of the whole tree, for `moldau backup metadata`. It is made in one turn behind a read barrier,
 * and fetched in pieces. A node has one copy at a time, so that its memory is bounded.
 */
#include "quorum/native/serve_in.h"

#include "base/be.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "wire/quorum_copy.h"

#define PIECE_BYTES (1u << 20)

void serve_drop_copy(struct conn *c)
{
	if (c->s->copy_reader != c)
		return;
	buf_release(&c->s->copy);
	c->s->copy_reader = NULL;
}

static void make_copy(struct conn *c)
{
	struct serve *s = c->s;
	struct buf *b = &s->copy;

	if (s->copy_reader)
		serve_drop_copy(s->copy_reader);
	s->copy_reader = c;
	buf_init(b, QUORUM_COPY_BYTES_MAX);
	buf_put(b, QUORUM_COPY_MAGIC, QUORUM_COPY_AT_FORMAT);
	buf_be16(b, QUORUM_COPY_FORMAT);
	buf_put(b, s->conf.cluster_id, QUORUM_COPY_AT_TIME - QUORUM_COPY_AT_CLUSTER);
	buf_be64(b, (uint64_t)node_time_ms(s->node));
	buf_be64(b, 0);
	coord_save(node_coord(s->node), b);
	be64_put(b->p + QUORUM_COPY_AT_BYTES, b->len - QUORUM_COPY_HEAD_BYTES);
	buf_be32(b, crc32c(0, b->p, b->len));
}

void serve_copy(struct conn *c, uint32_t id, struct mp_reader *m)
{
	const struct buf *copy = &c->s->copy;
	int64_t offset = mp_int(m);
	struct buf b;

	if (mp_end(m) && offset == 0)
		make_copy(c);
	if (!mp_end(m) || c->s->copy_reader != c || offset < 0 || (uint64_t)offset >= copy->len) {
		serve_refuse(c, QF_COPY, id, mp_end(m) && c->s->copy_reader != c ? E_CONFLICT : E_BAD);
		return;
	}
	size_t left = copy->len - (size_t)offset;

	serve_answer(&b, QF_COPY, 5, id, OK);
	mp_put_int(&b, (int64_t)copy->len);
	mp_put_bin(&b, copy->p + offset, (uint32_t)min(left, PIECE_BYTES));
	if (left <= PIECE_BYTES)
		serve_drop_copy(c);
	serve_reply(c, &b);
}
