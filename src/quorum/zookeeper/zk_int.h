/* zk_int.h - what the files of the ZooKeeper front share. See zk.h. */
#ifndef QUORUM_ZK_INT_H
#define QUORUM_ZK_INT_H

#include "base/buf.h"
#include "base/mem.h"
#include "quorum/zookeeper/zk_conf.h"
#include "wire/jute.h"

#define ZK_REPLY_MAX (64u << 20)	/* a list of children may be longer than jute.maxbuffer, as ZooKeeper's */
#define ZK_QUEUE_MAX 1024		/* requests of one connection that wait */
/* Requests that wait for their clients to read: of all connections, beyond which who has more than a few ends. */
#define ZK_ASLEEP_MAX 8192u
#define ZK_ASLEEP_MIN 16u
#define ZK_UNSENT_MAX (4u << 20)	/* bytes to one connection; beyond it is not read */
#define ZK_PENDING_BYTES_MAX (64u << 20)	/* Z5: requests in flight of all connections */
#define ZK_IDS_MAX 32			/* of a connection: its entries carry them, rights are held to them */
#define ZK_IDS_BYTES_MAX (16u << 10)
/* Bytes of watches of a connection, and of events and urgent answers to one that does not read: it ends with more than
 * its own bound, or with more than a small share when all together have too many. */
#define ZK_SHARE_MAX (64u << 20)
#define ZK_SHARE_MIN (4u << 20)
#define ZK_SHARES_MAX (256u << 20)
#define ZK_JUDGED_MAX (64u << 20)	/* bytes of rights that are judged in a turn for who watches; then they end */
#define ZK_TURN_US 10000u		/* of answering by this node alone; then the log and peers have theirs */
#define ZK_SESSION_BUCKETS 4096u
#define ZK_CONFIG_NODE "/zookeeper/config"
#define ZK_QUOTA_NODE "/zookeeper/quota"
#define ZK_VERSION "3.9.5-moldau"

enum zk_mode { ZK_GREETING, ZK_OPENING, ZK_OPEN, ZK_CLOSING };

enum zk_mute {				/* why a connection is not read */
	ZK_MUTE_OPENING = 1u << 0, ZK_MUTE_QUEUE = 1u << 1, ZK_MUTE_LIMIT = 1u << 2, ZK_MUTE_UNSENT = 1u << 3,
	ZK_MUTE_CLOSING = 1u << 4, ZK_MUTE_TURN = 1u << 5, ZK_MUTE_ROOM = 1u << 6,
	ZK_MUTE_HELD = 1u << 7,
};

enum zk_watch_mode { ZK_WATCH_ONCE = 1, ZK_WATCH_PERSISTENT = 2, ZK_WATCH_RECURSIVE = 4, ZK_WATCH_ANY = 7 };

struct zk_watch;

struct watch_path {
	struct watch_path *chain;	/* of the hash bucket */
	struct watch_path *next, **at;	/* of the table */
	struct zk_watch *first;
	uint64_t hash;
	uint32_t recursive;		/* watches of mode RECURSIVE on it */
	int32_t len;
	char path[];
};

struct watch_table {
	struct sip_key key;
	struct watch_path **bucket;
	struct watch_path *first, **tail;	/* in the order of their first watches */
	uint32_t bits, paths, recursive;
};

enum zk_req_state { ZK_REQ_LOCAL, ZK_REQ_HELD /* a write that is not in the log yet */, ZK_REQ_SENT, ZK_REQ_DONE };

/* A request that waits for its turn or for the log. */
struct zk_req {
	struct node_req node;		/* first member */
	struct zk_conn *c;
	struct zk_req *next;
	enum zk_req_state state;
	struct node_read read;		/* of sync */
	int32_t xid, type;
	int32_t fail;			/* LOCAL: answer with this code; 0: do it */
	uint64_t at_us;
	uint8_t *frame;			/* LOCAL, HELD: of the net port */
	uint32_t len, bytes, logged;	/* logged: of its entry */
	struct buf reply;		/* DONE */
	bool close_after;
	uint32_t nops;			/* of multi: their kinds */
	uint8_t *ops;
};

struct zk_conn {
	struct zk *z;
	struct zk_conn *next, *prev;
	struct zk_conn *hash_next;	/* of the session's bucket */
	struct net *port;
	const struct net_calls *calls;	/* of port */
	struct net_conn *net;
	enum zk_mode mode;
	bool closed, aborted;		/* aborted: on_close() is on its way, nothing is done for it any more */
	bool read_only_known, read_only;
	unsigned muted;
	int64_t session, attached;	/* attached: which attachment of the session this is, see coord_session */
	bool heard;			/* in z->heard */
	bool secure;			/* over TLS */
	bool local;			/* a read-only session of this node alone */
	uint64_t born_us;
	struct zk_req *first, **tail;
	struct zk_req *held;		/* the last one, when it is HELD */
	uint32_t nqueue, nsent, nwrites;	/* waiting; of them in the log or behind a barrier; writes in the log */
	uint32_t asleep;		/* nqueue, while all of it waits for the client to read; else 0 */
	uint32_t weight;		/* of the reads that wait: zk_request.c */
	struct buf ids;			/* jute vector of Id: the first is the latest */
	struct zk_watch *watches;
	uint32_t nwatches;
	uint64_t watch_bytes;		/* of all watches */
	uint64_t event_bytes;		/* of events and urgent answers since it had read everything */
	struct zk_line *line;		/* in which it waits; NULL: in none */
	struct zk_conn *line_next;
	bool slow;			/* its last request took long */
	uint64_t too_short;		/* in z->starved: an answer of so many bytes did not do */
	uint64_t mark;			/* of the last event that it heard of: Z3 */
	struct sasl *sasl;
	bool sasl_done;
	/* for the words */
	uint64_t received, sent, lat_min, lat_max, lat_sum, lat_n, lat_last, last_us;
	int64_t last_zxid;
	int32_t last_xid, last_op;
};

struct zk_line {			/* connections whose first request waits, in the order in which they came */
	struct zk_conn *first, **tail;
	enum zk_mute why;
};

struct zk_summary {			/* of times in ms */
	uint64_t n, sum, min, max;
	uint32_t by_bits[40];		/* how many had so many bits */
};

struct zk_expiry {
	int64_t wall_ms, session;
};

struct zk {
	struct node *node;
	struct loop *loop;
	struct clock *clock;
	struct zk_config conf;
	struct zk_conn *conns;
	struct zk_conn *by_session[ZK_SESSION_BUCKETS];
	struct loop_timer scan, reap;
	uint64_t pending_bytes, event_mark;
	uint32_t asleep;		/* of all connections */
	uint64_t watch_bytes, event_bytes;	/* of all connections */
	struct zk_stats st;
	struct zk_summary reads, updates;
	uint64_t started_us, ready_us;	/* ready: when it was known last that there is a quorum */
	uint64_t led_us;		/* when it began to lead last */
	bool draining;
	struct watch_table *data, *child;
	int64_t *heard;			/* sessions of this turn: one keep-alive each */
	uint32_t nheard, heard_cap;
	uint64_t log_bytes;		/* of entries in the log that are not applied yet */
	uint64_t turn_us;		/* spent in this turn on answers of this node alone and on entries */
	uint64_t judged_bytes;		/* of lists of rights in this turn, for events */
	struct zk_line late, heavy;	/* for the next turn; heavy: of those who take long, so that others are first */
	struct zk_line starved;		/* until others have read their answers */
	struct loop_timer room;
	uint64_t full_told_us;		/* when a refused connection was logged last */
	uint64_t behind_told_us;	/* and a client that has seen more than this node */
	uint64_t space_told_us;		/* and a refused write */
};

/* zk_conn.c */
void zk_mute(struct zk_conn *c, enum zk_mute why);
void zk_unmute(struct zk_conn *c, enum zk_mute why);
void zk_send(struct zk_conn *c, struct buf *b);		/* b is consumed */
void zk_close(struct zk_conn *c);			/* after what was sent */
void zk_abort(struct zk_conn *c);			/* at once; c is there until its on_close() */
void zk_conn_gone(struct zk_conn *c);			/* closed, and nothing of it is in the log any more */
bool zk_id_add(struct zk_conn *c, struct str scheme, struct str id);	/* false: it has too many */
struct bytes zk_ids(const struct zk_conn *c);
int64_t zk_zxid(const struct zk *z);

/* zk_request.c */
void zk_requests_start(struct zk *z);
void zk_requests_stop(struct zk_conn *c);		/* it is closed: nothing of it waits for its turn */
void zk_request(struct zk_conn *c, uint8_t *frame, uint32_t len);
void zk_requests_drop(struct zk_conn *c);
void zk_requests_go(struct zk_conn *c);			/* answers that waited for it to read */
bool zk_requests_asleep(const struct zk_conn *c, uint64_t *ret_bytes);	/* all of them wait for it to read */
/* Begins a turn with what the last one had no time for; true: there is more. */
bool zk_requests_late(struct zk *z);

/* zk_write.c: *ret_code != 0: answer with it, nothing is to be logged. */
bool zk_is_write(int32_t type);
bool zk_write_entry(struct zk_conn *c, struct zk_req *r, int32_t type, const uint8_t *body, uint32_t len,
		    struct buf *entry);
void zk_write_reply(struct zk_req *r, int64_t zxid, const struct coord_result *res);

/* zk_read.c */
/* false: the answer would be longer than `max`, and was not made. */
bool zk_read(struct zk_conn *c, int32_t xid, int32_t type, const uint8_t *body, uint32_t len,
	     uint64_t max);
void zk_put_stat(struct buf *b, const struct coord_stat *s);

/* zk_watch.c */
struct watch_table *zk_watch_new(struct sip_key key);
void zk_watch_add(struct zk_conn *c, struct watch_table *t, struct str path, unsigned mode);
bool zk_watch_remove(struct zk_conn *c, struct watch_table *t, struct str path, unsigned modes);
bool zk_watch_has(struct zk_conn *c, struct watch_table *t, struct str path, unsigned modes);
void zk_watch_drop(struct zk_conn *c);
void zk_watch_fire(struct zk *z, int64_t zxid, const struct coord_change *v, uint32_t n);
void zk_event(struct zk_conn *c, int64_t zxid, enum zk_event type, struct str path);
void zk_unread(struct zk_conn *c, uint64_t bytes);	/* were sent whether it reads or not */
void zk_events_read(struct zk_conn *c);			/* nothing of what was sent to it waits here any more */
/* Each path with its sessions, or each session with its paths, until on() says false: for words and admin pages. */
uint32_t zk_watch_paths(const struct zk *z, uint32_t *ret_conns);
void zk_watch_each(const struct zk *z, bool (*on)(void *ctx, struct str path, const struct zk_conn *c, bool first),
		   void *ctx);
void zk_watch_of(const struct zk_conn *c, bool (*on)(void *ctx, struct str path), void *ctx);

/* zk_auth.c */
void zk_auth(struct zk_conn *c, int32_t xid, const uint8_t *body, uint32_t len);
void zk_sasl(struct zk_conn *c, int32_t xid, const uint8_t *body, uint32_t len);
void zk_sasl_free(struct zk_conn *c);
bool zk_scheme_known(const struct zk *z, struct str scheme);
bool zk_scheme_valid(const struct zk *z, struct str scheme, struct str id);
bool zk_scheme_authenticates(struct str scheme);

/* zk_reconfig.c: the new text up to "version=", or why not. */
struct zk_reconfig_request;
enum coord_code zk_reconfig(struct zk *z, const struct zk_reconfig_request *q, struct buf *ret);
void zk_reconfig_lead(struct zk *z);			/* this node leads: the text is written if there is none */

/* zk_reap.c */
void zk_reap_start(struct zk *z);

/* zk_word.c */
bool zk_word(struct zk_conn *c, uint32_t word);
/* leader, follower, observer, standalone, read-only; NULL: there is no quorum. */
const char *zk_server_state(const struct zk *z);
/* When the sessions of clients end if they are silent, the soonest first; for mem_free(). One that this node has not
 * heard of since its start has its whole timeout, as if the node began to lead now (sessions.h E2). */
struct zk_expiry *zk_expiries(const struct zk *z, uint32_t *ret_n);
void zk_reset_conns(struct zk *z);
void zk_reset_stats(struct zk *z);
uint64_t zk_znodes(const struct zk *z);			/* as ZooKeeper counts: the root has two names */
__attribute__((format(printf, 2, 3))) void zk_print(struct buf *b, const char *format, ...);

/* zk_mntr.c */
void zk_mntr(const struct zk *z, void (*on)(void *ctx, const char *name, const char *value), void *ctx);
void zk_summary_add(struct zk_summary *s, uint64_t ms);

#endif
