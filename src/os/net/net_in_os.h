/*
 * net_in_os.h - what net_os.c and its parts net_*_os.c share: connections and their memory.
 */
#ifndef OS_NET_IN_OS_H
#define OS_NET_IN_OS_H

#include <event2/event.h>
#include <event2/event_struct.h>
#include <sys/queue.h>

#include "base/buf.h"
#include "base/receive_budget.h"
#include "os/net/frames_os.h"
#include "os/net/listen_os.h"
#include "os/net/net_os.h"

#define SCRATCH_BYTES (128u << 10)
#define FDS_N 16

struct net_name;
struct tls_conn;
struct tls_os;

enum conn_state { NAMING, CONNECTING, SHAKING, REFUSING, OPEN, CLOSING, DEAD };	/* net_os.h */

struct net_conn {
	struct net_os *net;
	struct net_conn *next, *prev;	/* of net->conns */
	int fd;				/* -1: none yet */
	struct net_name *name;		/* the host that is dialled; NULL: it was given as one address */
	uint32_t address_id;		/* the address of that host that is being tried */
	uint32_t attempts;		/* addresses of it that were tried */
	struct tls_conn *tls;		/* NULL: plain */
	struct tls_os *dial_tls;	/* start_tls() on a connection that is being made ... */
	char *dial_address;		/* ... and the name that the certificate must have */
	bool paced;			/* its handshake takes turns with others */
	bool queued;			/* in net->handshakes */
	TAILQ_ENTRY(net_conn) handshake_link;
	enum conn_state state;
	bool unix_socket, dialled, muted, listed, draining;
	const struct net_events *ev;
	void *user;
	uint32_t max_frame;
	int close_err;
	struct event rev, wev;
	bool reading, writing;
	/* the frame being assembled */
	uint8_t head[4];
	uint32_t head_n;
	uint8_t *frame;
	uint32_t frame_len, frame_got;
	uint32_t last_len;		/* of the frame before */
	uint32_t delivered;		/* frames */
	uint32_t turn_from;		/* the same when it was last begun to be read */
	uint32_t last_turn;		/* frames that came then */
	/* bytes read while muted, or of more frames than it may deliver in one turn */
	uint8_t *ahead;
	uint32_t ahead_at, ahead_len;	/* the first that was not taken yet; bytes from there */
	/* what is to be sent */
	struct net_piece *out;
	uint32_t out_n, out_cap, out_first;
	uint64_t out_skip;		/* bytes of out[out_first] already sent */
	uint64_t out_bytes;
	uint64_t unread_mem;		/* of it what lies in memory, for a client */
	int fds[FDS_N];
	int n_fds;
	char peer[64];
	uint16_t peer_port;
	struct net_conn *turn_next;	/* of net->turn */
	/* net_guard_os.c */
	struct budget_frame claim;	/* of the frame being assembled */
	uint32_t read_max;		/* bytes of the next read into the scratch buffer */
	uint64_t in_bytes, in_mark;	/* received; when it was last looked at */
	uint64_t out_sent, out_mark;	/* the same of what was sent */
	uint32_t in_since, out_since;	/* ticks of the looks; 0: nothing is unfinished */
	uint32_t starved_since;		/* tick since which it is not read for want of memory; 0: it is read */
};

struct net_os {
	struct net net;			/* first member: the port */
	struct loop_os *loop;
	struct tls_os *tls;
	const char *tls_role;		/* in the log */
	struct buf tls_spare;		/* for tls_write_pieces() */
	uint32_t refused, refused_tick, refused_lines;	/* not logged; when the last one was; logged in that tick */
	TAILQ_HEAD(, net_conn) handshakes;	/* paced ones that can go on, oldest first */
	struct receive_budget budget;
	struct frames frames;
	struct net_conn *conns;
	struct net_name *names;		/* that were connected to */
	struct net_conn *turn;		/* to look at when the turn ends: sends, unmutes, deaths */
	uint64_t ahead_bytes;		/* read ahead, all connections */
	uint64_t queued_mem;		/* memory waiting to be sent, all connections */
	uint64_t unread_mem;		/* of it to clients */
	uint64_t unread_max;		/* what that may be; 0: no limit */
	const char *proxy_command;	/* proxy_os_use(); NULL: connections are direct */
	int (*start_proxy)(const char *command, const char *address);
	bool waits_for_peers;		/* net_os_wait_for_peers() */
	bool starved;			/* some socket is not read for want of memory */
	uint64_t granted_bytes;		/* received for granted frames since the last sweep */
	uint32_t moved_tick;		/* when granted frames last made enough progress */
	_Atomic uint64_t *waits;	/* counts the times that a connection has to wait for memory; may be NULL */
	uint32_t warn_tick;		/* from then on such a wait is logged again */
	struct loop_timer sweep;
	uint32_t tick;			/* of the sweep: seconds, from 1 */
	uint32_t read_ticks, write_ticks;	/* patience */
	bool delivered;			/* a frame, since the turn's end began */
	uint8_t scratch[SCRATCH_BYTES];
};

/* net_os.c: on_close() comes in the next turn. */
void net_die(struct net_conn *c, int err);
void net_want_read(struct net_conn *c, bool on);
void net_list(struct net_conn *c);		/* it is looked at when the turn ends */

void net_want_write(struct net_conn *c, bool on);
void net_frame_free(struct net_os *n, uint8_t *frame);
/* From now on it has this descriptor. */
void net_attach(struct net_conn *c, int fd);

/* ---- net_read_os.c ---- */

/* What is there, as far as it has its turn, into frames that are delivered. */
void net_read(struct net_conn *c);
/* What was read ahead. */
void net_read_ahead(struct net_conn *c);

/* ---- net_name_os.c ---- */

/* An address as sockets know it. E_AGAIN: it is a host, *ret_name, to be dialled by net_dial_name(). */
int net_name_find(struct net_os *n, const char *address, struct net_name **ret_name, struct resolved *ret) MUST_CHECK;
/* True while the host is being looked up: net_named() then comes for each connection that waits for it. */
bool net_name_pending(const struct net_name *name);
/* Begins to connect to the next address of c->name that accepts an attempt. An error: none is left. */
int net_dial_name(struct net_conn *c) MUST_CHECK;
/* The address that c was trying failed or was too slow. Later connections try the other addresses first. */
void net_name_demote(struct net_conn *c);

/* ---- net_open_os.c ---- */

/* Begins to connect, instead of any earlier attempt. last: there is no other address to try after this one. */
int net_dial(struct net_conn *c, const char *address, const struct resolved *to, bool last) MUST_CHECK;
/* The lookup that it waited for is over. */
void net_named(struct net_conn *c);

/* Something happened to a connection that is connecting, shaking hands or refusing. */
void net_opening(struct net_conn *c);
/* The port's start_tls(). */
int net_start_tls(struct net_conn *c, struct net_tls *tls, const char *address);
/* At the end of a turn: continues queued handshakes for a short while. True: some are left. */
bool net_run_handshakes(struct net_os *n);
/* Fills c->peer from the socket. */
void net_name_peer(struct net_conn *c);
/* TLS failed: whoever runs this program is told why. */
void net_tls_refused(struct net_conn *c);

/* ---- net_guard_os.c ---- */

void guard_init(struct net_os *n, uint64_t frame_limit);
/* Its frame is complete. */
void guard_frame_done(struct net_conn *c);
/* Bytes of its frame have come, or it was muted. */
void guard_account(struct net_conn *c);
/* May more bytes be taken from this connection? No: it is read again when there is memory. */
bool guard_may_read(struct net_conn *c);
/* So much memory is in use that nothing may be received on suspicion. */
bool guard_short(const struct net_os *n);
/* Memory was given back; ctx: the struct net_os. */
void guard_freed(void *ctx);
/* How much of a connection whose next frame's length is not known may be read at once, after `got` of that
 * many came with so many frames, and after some of them had to be kept because the connection is muted. */
uint32_t guard_read_max(const struct net_conn *c);
uint64_t guard_answer_max(const struct net_os *n);
void guard_read_done(struct net_conn *c, uint32_t got, uint32_t frames, bool kept);

#endif
