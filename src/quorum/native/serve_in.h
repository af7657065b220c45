/* serve_in.h - what serve.c (requests, sessions) and serve_*.c share. */
#ifndef QUORUM_SERVE_IN_H
#define QUORUM_SERVE_IN_H

#include "quorum/native/feed.h"
#include "quorum/native/serve.h"
#include "wire/quorum_frame.h"

#define PREFIXES_MAX 32
#define UNREAD_MAX (4u << 20)		/* bytes of answers to a connection; beyond it no more are made */
#define ANSWER_BYTES 512u		/* that a frame takes until it is read, beside its own */
#define GUESTS_MAX (256u << 20)		/* bytes that wait for all who may only read (V5) together */

struct conn {
	struct conn *next, *prev;
	struct serve *s;
	struct net_conn *net;
	int64_t session;		/* 0: none yet */
	bool live;			/* a liveness connection ... */
	int64_t attached;		/* ... since this attachment of its session */
	bool hello;			/* HELLO came; its answer may be under way */
	bool closed;			/* on_close ran; the rest goes with the last answer */
	bool known, system;		/* by its certificate: V5 */
	uint32_t inflight;		/* in the log: writes, and what opens, moves and ends its session */
	struct req *writes, **writes_tail;	/* whose answers have not left, in their order */
	uint32_t nwrites;
	uint32_t reading;		/* requests of serve_reads.c; never both */
	struct held *ready, **ready_tail;	/* of those, the ones that are behind their barrier, in their order */
	bool late;			/* in s->late */
	struct conn *late_next;
	uint64_t answered_bytes, sent_bytes;	/* since it had read everything: answers alone, and with pushes */
	uint8_t *parked;		/* the frame that waits for them: V1 */
	uint32_t parked_len;
	uint64_t parked_us;
	bool subscribed, behind;
	uint32_t nprefixes;
	struct str prefix[PREFIXES_MAX];
	uint64_t seq;			/* of the feed: the next entry to push */
	int64_t cursor;			/* zxid: pushed up to it */
};

struct req {				/* in the log, or a write that was refused while others are */
	struct node_req node;		/* first member */
	struct conn *c;
	struct req *next;		/* of c->writes */
	uint32_t id;
	enum qf_type type;
	bool known;			/* a write's answer is, and is here: */
	struct buf reply;
};

struct serve {
	struct node *node;
	struct net *net;
	struct loop *loop;
	struct clock *clock;
	struct serve_config conf;
	struct conn *conns;
	uint32_t nconns;
	uint64_t guest_bytes;		/* sent_bytes of all who may only read */
	struct feed feed;
	struct conn *late, **late_tail;	/* those whose next request waits for a turn with more time */
	uint64_t turn_us;		/* spent on such requests in this turn */
	bool draining;
	bool watching;			/* `watch` is set */
	struct loop_timer watch;
	struct conn *copy_reader;	/* who is fetching `copy`; NULL: there is none */
	struct buf copy;
	uint64_t space_told_us;		/* when a write that was refused for want of disk was logged last */
};

/* serve.c */
/* A write or a read of c (inflight, reading) is answered: what waited for it goes on. c may be freed. */
void serve_answered(struct conn *c);
/* Does what the frame asks for; the frame stays the caller's. */
void serve_request(struct conn *c, uint8_t *frame, uint32_t len);

/* serve_send.c */
void serve_start(struct buf *b, enum qf_type t, uint32_t fields);
void serve_answer(struct buf *b, enum qf_type t, uint32_t fields, uint32_t id, int err);
/* The frame goes out; b is released. reply: it answers a request, and counts against UNREAD_MAX. */
void serve_push(struct conn *c, struct buf *b);
void serve_reply(struct conn *c, struct buf *b);
/* An answer without content; a write's leaves behind those of the writes before it. */
void serve_refuse(struct conn *c, enum qf_type t, uint32_t id, int err);
void serve_put_refusal(struct conn *c, struct buf *b, enum qf_type t, uint32_t id, int err);
void serve_expect(struct conn *c, struct req *x);	/* the answer of a write */
void serve_answer_writes(struct conn *c);		/* those that are known and have none before them */
/* It is to read first: nothing is made that would wait. */
bool serve_full(struct conn *c);
/* V5: who may only read has too much to read, all together; then each of them gets no more before it has read. */
bool serve_guests_full(const struct conn *c);
void serve_all_read(struct conn *c);			/* nothing that was sent to it waits here any more */

/* serve_reads.c */
void serve_reads_start(struct serve *s);
/* The next request of c: now, or behind a barrier, or when there is time. The frame is taken. */
void serve_take(struct conn *c, uint8_t *frame, uint32_t len);
/* c has read: what waited for that is answered. c may be freed. */
void serve_reads_go(struct conn *c);
void serve_reads_drop(struct conn *c);			/* it is closed */
uint64_t serve_reads_bytes(struct conn *c);		/* of what waits for it to read */

/* serve_admin.c */
void serve_status(struct conn *c, uint32_t id, bool with_problems);
void serve_admin(struct conn *c, uint32_t id, struct mp_reader *m);
/* The batch goes on when the disk is nearly full, as sessions do: it makes only small nodes that end with the session,
 * or is needed for partitions to serve and for space to be freed. */
bool serve_may_use_reserve(const struct conn *c, const uint8_t *ops, uint32_t len);

/* serve_copy.c */
void serve_copy(struct conn *c, uint32_t id, struct mp_reader *m);
void serve_drop_copy(struct conn *c);

/* serve_feed.c */
void serve_put_znode(struct buf *b, const struct znode *z);
/* V5: c may see it. */
bool serve_shows(const struct conn *c, const struct znode *z);
void serve_subscribe(struct conn *c, uint32_t id, struct mp_reader *m);
void serve_unsubscribe(struct conn *c);
/* Pushes what the subscriber has not seen, as far as its queue has room. */
void serve_pump(struct conn *c);

#endif
