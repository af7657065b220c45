/* quorum_state.h - the state of a quorum client, for quorum.c and quorum_status.c. */
#ifndef CLIENT_QUORUM_STATE_H
#define CLIENT_QUORUM_STATE_H

#include "base/buf.h"
#include "client/quorum.h"
#include "wire/quorum_frame.h"

#define ADDRESSES_MAX 16
#define LEFT_MAX 8			/* servers in a row that took a HELLO and did not answer a LIVENESS */

struct call {
	struct call *next;
	enum qf_type type;
	uint32_t id;
	uint64_t sent_us;
	q_multi_done *multi;
	q_list_done *list;
	void *ctx;
	struct buf frame;		/* until it is sent */
};

struct qclient {
	struct net *net;
	struct net_tls *tls;
	struct loop *loop;
	struct clock *clock;
	struct q_events ev;
	void *user;
	char *address[ADDRESSES_MAX];
	int n_addresses, at;
	uint32_t timeout_ms;
	uint64_t silence_us;		/* of q_options */
	char cluster_id[64];
	char *name;
	int64_t session;
	uint8_t password[16];
	enum q_state state;
	struct net_conn *conn;
	struct net_conn *live, *live_next;	/* watched by the server; about to be */
	struct net_conn *left[LEFT_MAX];	/* were about to be, when the session moved on: Q5 */
	uint32_t n_left;
	uint32_t conns;			/* whose on_close has not run; on_failed() counts as one: Q4 */
	int why;			/* q_why() */
	bool open;			/* conn is connected */
	bool gone;			/* q_close() or q_detach() was called: Q4 */
	uint32_t next_id;
	struct call *sent, **sent_tail;		/* answers come in this order */
	struct call *held, **held_tail;		/* made while connecting */
	uint64_t heard_us;
	uint64_t trusted_us;		/* q_last_heard_us(): Q6 */
	uint64_t doubted_us;		/* not 0: no frame is trusted until a heartbeat sent since then succeeds */
	struct q_clocks clocks;
	uint64_t beat_due_us;
	uint64_t stalled_us;		/* since heard_us, in which this process did not run */
	uint32_t backoff_us;
	uint32_t unanswered_hellos;	/* each doubles the time that the next one has */
	uint32_t abandoned_handshakes;	/* of TCP or TLS, before there was a session */
	struct loop_timer beat, retry, failed, live_retry;
	char **prefix;
	struct str *prefixes;
	uint32_t n_prefixes;
	bool subscribed, in_snapshot;
	int64_t last;			/* Q2 */
	struct q_change *changes;
	uint32_t changes_cap;
};

#endif
