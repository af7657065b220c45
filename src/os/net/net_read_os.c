/*
 * net_read_os.c - bytes of a connection become frames. See net_os.h.
 *
 *   small frames  many with one call into the scratch buffer, and copied from there
 *   large frames  into their places, some with one call: often they are all of one size
 */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/be.h"
#include "base/mem.h"
#include "os/limit_os.h"
#include "os/net/net_in_os.h"
#include "os/crypto/tls_os.h"

#define DIRECT_BYTES (12u << 10)	/* after a frame of this size the next one is read in its place */
#define READ_TURN_BYTES (1u << 20)	/* of one connection, then the others have their turn */
#define READ_FRAME_BYTES 1024u		/* a frame takes as long as so many bytes more */
#define TURN_FRAMES 2048u		/* and of so many frames, however small */
#define GUESS_MAX ((1u << 21) - 64)	/* of a buffer for a frame whose length is not known yet */
#define AT_ONCE 8u			/* frames with one call ... */
#define AT_ONCE_BYTES (512u << 10)	/* ... and their bytes: what was read first is in the cache still */
#define NAGLE_BYTES (64u << 10)		/* a sender holds back less than one segment, which is at most this */

static void deliver(struct net_conn *c)
{
	uint8_t *f = c->frame;

	frames_complete(&c->net->frames, f, c->frame_len);
	guard_frame_done(c);
	c->frame = NULL;
	c->head_n = 0;
	c->last_len = c->frame_len;
	c->delivered++;
	c->net->delivered = true;
	c->ev->on_frame(c->user, c, f, c->frame_len);
}

/* The length word is there. */
static bool head_ok(struct net_conn *c)
{
	c->frame_len = be32_get(c->head);
	if (c->frame_len <= c->max_frame)
		return true;
	if (c->ev->on_odd_length && c->ev->on_odd_length(c->user, c, c->frame_len))
		return false;		/* what follows the word is of no use to anybody */
	net_die(c, c->frame_len > INT32_MAX ? E_BAD : E_LIMIT);
	return false;
}

/* Bytes of the frame that its buffer has room for now: at least one, but for an empty frame. */
static uint32_t frame_need(struct net_conn *c)
{
	c->frame = frames_grow(&c->net->frames, c->frame, c->frame_got, c->frame_len);
	uint64_t room = frames_room(c->frame);

	return (room < c->frame_len ? (uint32_t)room : c->frame_len) - c->frame_got;
}

/* Takes bytes into frames and delivers them; false: the connection is muted, not open any more or has had its turn,
 * and *p, *len are what is left. */
static bool feed(struct net_conn *c, const uint8_t **p, uint32_t *len)
{
	while (*len > 0) {
		if (c->state != OPEN)
			return false;
		if (c->muted)
			return false;
		if (c->delivered - c->turn_from >= TURN_FRAMES) {
			net_list(c);
			return false;
		}
		if (!c->frame) {
			uint32_t take = 4 - c->head_n < *len ? 4 - c->head_n : *len;

			memcpy(c->head + c->head_n, *p, take);
			c->head_n += take;
			*p += take;
			*len -= take;
			if (c->head_n < 4)
				return true;
			if (!head_ok(c))
				return false;
			c->frame = frames_new(&c->net->frames, c->frame_len);
			c->frame_got = 0;
		}
		uint32_t need = frame_need(c), take = need < *len ? need : *len;

		if (take > 0)
			memcpy(c->frame + c->frame_got, *p, take);
		c->frame_got += take;
		*p += take;
		*len -= take;
		if (c->frame_got == c->frame_len)
			deliver(c);
		else
			frames_count(&c->net->frames, c->frame, c->frame_got);
	}
	return true;
}

static void take_fds(struct net_conn *c, struct msghdr *m)
{
	if (m->msg_flags & MSG_CTRUNC)	/* the kernel closed a descriptor that this process has no room for */
		limit_os_report(LIMIT_OS_DESCRIPTORS);
	for (struct cmsghdr *h = CMSG_FIRSTHDR(m); h; h = CMSG_NXTHDR(m, h)) {
		if (h->cmsg_level != SOL_SOCKET || h->cmsg_type != SCM_RIGHTS)
			continue;
		size_t n = (h->cmsg_len - CMSG_LEN(0)) / sizeof(int);

		for (size_t i = 0; i < n; i++) {
			int fd;

			memcpy(&fd, CMSG_DATA(h) + i * sizeof fd, sizeof fd);
			if (c->n_fds < FDS_N)
				c->fds[c->n_fds++] = fd;
			else
				close(fd);
		}
	}
}

/* Behind what was read ahead before. */
static void stash(struct net_conn *c, const uint8_t *p, uint32_t len)
{
	if (len == 0)
		return;
	c->ahead = mem_resize(c->ahead, c->ahead_at + c->ahead_len + len);
	memcpy(c->ahead + c->ahead_at + c->ahead_len, p, len);
	c->ahead_len += len;
	c->net->ahead_bytes += len;
}

/* One system call; bytes, or 0: nothing there, or the connection is dead. */
static uint32_t receive(struct net_conn *c, struct iovec *v, int k)
{
	char control[CMSG_SPACE(sizeof(int) * FDS_N)];
	struct msghdr m = { .msg_iov = v, .msg_iovlen = (size_t)k };

	if (c->tls) {
		int64_t n = tls_read(c->tls, v, k);

		if (n < 0) {
			net_tls_refused(c);
			net_die(c, (int)n);
		}
		c->in_bytes += n > 0 ? (uint64_t)n : 0;
		return n > 0 ? (uint32_t)n : 0;
	}
	if (c->unix_socket) {
		m.msg_control = control;
		m.msg_controllen = sizeof control;
	}
	ssize_t got = recvmsg(c->fd, &m, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	if (got < 0 && (errno == EAGAIN || errno == EINTR))
		return 0;
	if (got <= 0) {
		net_die(c, got == 0 ? E_CLOSED : E_IO);
		return 0;
	}
	if (c->unix_socket)
		take_fds(c, &m);
	c->in_bytes += (uint64_t)got;
	return (uint32_t)got;
}

static void feed_or_stash(struct net_conn *c, const uint8_t *p, uint32_t len)
{
	if ((c->ahead_len > 0 || !feed(c, &p, &len)) && c->state == OPEN)
		stash(c, p, len);
}

/* WHY in place: it may be muted again after each frame, and all that is left must not be copied each time. */
void net_read_ahead(struct net_conn *c)
{
	const uint8_t *p = c->ahead + c->ahead_at;
	uint32_t left = c->ahead_len;

	c->turn_from = c->delivered;
	if (!feed(c, &p, &left) && c->state != OPEN)
		left = 0;
	c->net->ahead_bytes -= c->ahead_len - left;
	guard_account(c);
	c->ahead_at += c->ahead_len - left;
	c->ahead_len = left;
	if (left > 0 && c->ahead_at < left)
		return;
	if (left > 0)
		memcpy(c->ahead, p, left);
	c->ahead = left > 0 ? mem_resize(c->ahead, left) : (mem_free(c->ahead), NULL);
	c->ahead_at = 0;
}

/* What is there into the scratch buffer, and from there into frames. Returns the bytes read. */
static uint32_t read_scratch(struct net_conn *c, bool *ret_more)
{
	uint32_t max = guard_read_max(c), before = c->delivered;
	struct iovec v = { c->net->scratch, max };
	uint32_t got = receive(c, &v, 1);

	*ret_more = got == max;
	if (got > 0)
		feed_or_stash(c, c->net->scratch, got);
	guard_read_done(c, got, c->delivered - before, c->ahead_len > 0);
	return got;
}

/* A frame that is larger than buffers that are kept goes into fresh pages: slower, so less of it a turn. */
static uint32_t turn_bytes(const struct net_conn *c)
{
	return c->frame && c->frame_len > GUESS_MAX ? READ_TURN_BYTES / 4 : READ_TURN_BYTES;
}

/* Length of the frame that has begun, or else of the one before: the next one may be as large. */
static uint32_t large(const struct net_conn *c)
{
	return c->frame ? c->frame_len : c->last_len;
}

/* How many frames of this size to make room for behind `rest` bytes: one more than came the last time. None where
 * memory is short: then nobody gets a large buffer before he has said that he needs it. */
static uint32_t expected(const struct net_conn *c, uint32_t each, uint32_t rest)
{
	uint32_t most = rest < AT_ONCE_BYTES ? (AT_ONCE_BYTES - rest) / each : 0, n = c->last_turn + 1;

	if (guard_short(c->net))
		return rest == 0;
	n = n < most ? n : most;
	return n > AT_ONCE ? AT_ONCE : n > 0 ? n : 1;
}

/* What was received where a frame was expected: so many bytes of its length word, and of its body into `frame`,
 * which is taken. Bytes of something else are fed as they come. */
static void take_expected(struct net_conn *c, const uint8_t *word, uint32_t words, uint8_t *frame, uint32_t body,
			  uint32_t expected)
{
	bool first = c->state == OPEN && !c->muted && c->ahead_len == 0;

	if (first && c->head_n + words == 4) {
		uint8_t head[4];

		memcpy(head, c->head, c->head_n);
		memcpy(head + c->head_n, word, words);
		uint32_t len = be32_get(head);
		bool fits = len <= frames_room(frame) || expected == GUESS_MAX;		/* it can grow */

		/* A small frame may have to wait, and then it must not keep a large buffer. */
		if (fits && len <= c->max_frame && len >= body && len >= expected / 4) {
			c->head_n = 4;
			c->frame = frame;
			c->frame_len = len;
			c->frame_got = body;
			if (body == len)
				deliver(c);
			return;
		}
	}
	feed_or_stash(c, word, words);
	feed_or_stash(c, frame, body);
	net_frame_free(c->net, frame);
}

/* The rest of the frame, if one has begun: returns how much of it there is room for, at most a turn's share. */
static uint32_t rest_room(struct net_conn *c)
{
	uint32_t room = c->frame ? frame_need(c) : 0, turn = turn_bytes(c);

	return room < turn ? room : turn;
}

static void take_rest(struct net_conn *c, uint32_t bytes)
{
	c->frame_got += bytes;
	if (c->frame_got == c->frame_len)
		deliver(c);
	else
		frames_count(&c->net->frames, c->frame, c->frame_got);
}

/* The rest of a large frame into its place, and behind it frames that are expected to be as large: words and bodies
 * into places of their own. */
static uint32_t read_large(struct net_conn *c, bool *ret_more)
{
	struct frames *f = &c->net->frames;
	uint32_t rest = rest_room(c), size = large(c), each = size < GUESS_MAX ? size : GUESS_MAX;
	uint32_t n = rest > 0 && c->frame_got + rest < c->frame_len ? 0 : expected(c, each, rest), seen = 0;
	uint8_t word[AT_ONCE][4], *frame[AT_ONCE];
	struct iovec v[1 + 2 * AT_ONCE] = { { rest > 0 ? c->frame + c->frame_got : NULL, rest } };
	uint32_t room = rest;

	for (uint32_t i = 0; i < n; i++) {
		frame[i] = frames_new(f, each);
		v[2 * i + 1] = (struct iovec){ word[i], i == 0 && !c->frame ? 4 - c->head_n : 4 };
		v[2 * i + 2] = (struct iovec){ frame[i], each };
		room += (uint32_t)v[2 * i + 1].iov_len + each;
	}
	uint32_t got = receive(c, rest > 0 ? v : v + 1, 2 * (int)n + (rest > 0)), left = got;

	if (rest > 0 && got > 0)
		take_rest(c, got < rest ? got : rest);
	left -= got < rest ? got : rest;
	for (; seen < n && left > 0; seen++) {
		uint32_t words = (uint32_t)v[2 * seen + 1].iov_len, body;

		words = words < left ? words : left;
		left -= words;
		body = each < left ? each : left;
		left -= body;
		frames_count(f, frame[seen], body);
		take_expected(c, word[seen], words, frame[seen], body, each);
	}
	for (uint32_t i = n; i-- > seen;)	/* the one that was used last comes first again */
		net_frame_free(c->net, frame[i]);
	*ret_more = got == room;
	return got;
}

/*
 * A sender with Nagle's algorithm keeps the rest of a frame until its beginning is acknowledged, and the kernel delays
 * that by 40 ms in the hope of a response. librdkafka 2.0, for one, writes a request over TLS in pieces.
 */
static void ask_for_rest(const struct net_conn *c)
{
	int on = 1;

	if (c->state == OPEN && !c->unix_socket && c->frame && c->frame_len - c->frame_got < NAGLE_BYTES)
		(void)setsockopt(c->fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
}

void net_read(struct net_conn *c)
{
	uint32_t total = 0;
	bool more = true;

	c->turn_from = c->delivered;
	while (more && total + (c->delivered - c->turn_from) * READ_FRAME_BYTES < turn_bytes(c) && c->state == OPEN &&
	       !c->muted && c->ahead_len == 0 && guard_may_read(c)) {
		bool direct = large(c) >= DIRECT_BYTES && (c->frame || !guard_short(c->net));

		total += direct ? read_large(c, &more) : read_scratch(c, &more);
	}
	if (total > 0 && !more)
		ask_for_rest(c);
	guard_account(c);
	c->last_turn = c->delivered - c->turn_from;
	if (c->tls && c->state == OPEN && c->starved_since == 0 && tls_pending(c->tls))
		net_list(c);		/* the socket will not say so */
}

