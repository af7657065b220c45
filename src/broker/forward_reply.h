/* forward_reply.h - replies to a forwarded request (forward.h) of one of Moldau's own APIs, in version 0. */
#ifndef BROKER_FORWARD_REPLY_H
#define BROKER_FORWARD_REPLY_H

#include "base/be.h"
#include "base/buf.h"
#include "base/mem.h"
#include "broker/forward.h"
#include "io/net.h"
#include "wire/wire.h"

#define FORWARD_REPLY_HEAD_BYTES 13	/* length, id, status */
#define FORWARD_REPLY_BYTES_MAX ((size_t)100 << 20)

/* If the response is NULL or cannot be encoded, the worker closes the client's connection. */
static inline void forward_reply(struct net *net, struct net_conn *worker, uint64_t id, int32_t correlation,
				 const struct wire_type *type, const void *response)
{
	struct buf b;
	size_t len;

	buf_init(&b, FORWARD_REPLY_BYTES_MAX);
	buf_be32(&b, 0);
	buf_be64(&b, id);
	buf_u8(&b, FORWARD_ANSWER);
	buf_be32(&b, (uint32_t)correlation);
	buf_u8(&b, 0);			/* the header's tags */
	if (!response || wire_encode(type, 0, response, &b) != OK) {
		b.bad = false;
		b.len = FORWARD_REPLY_HEAD_BYTES;
		b.p[FORWARD_REPLY_HEAD_BYTES - 1] = FORWARD_CLOSE;
	}
	be32_put(b.p, (uint32_t)b.len - 4);
	uint8_t *frame = buf_steal(&b, &len);
	struct net_piece piece = {
		.kind = NET_MEM, .mem = frame, .len = len, .release = mem_free, .release_ctx = frame
	};

	net->calls->send(worker, &piece, 1);
}

#endif
