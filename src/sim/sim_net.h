/*
 * sim_net.h - the net, loop and clock ports of several simulated machines that one network joins.
 *
 * A connection is a stream as TCP gives it: in order or not at all. What a network does to it is delay (loss is
 * delay: it is sent again), an end (reset), and silence (a cut). Over the connections that follow one another
 * between two machines, frames are lost and overtake one another.
 *
 *   process killed   sim_host_down(h, false): its peers are told; what had arrived at them is still read
 *   power loss       sim_host_down(h, true): its peers hear nothing until they send to the machine that is back
 *   frozen           its events wait until it thaws, timers too; its kernel still takes connections
 *   cut              what goes from one machine to another waits; each direction for itself
 *
 * A host is one process. It is alone on its machine unless the world gives several hosts the same `machine`:
 * connections between those are Unix sockets, which are fast and never reset.
 *
 * Invariants: M1 frames of one connection arrive in their order. M2 nothing leaves a machine before the turn in
 * which it was sent has ended. M3 on_close comes once, never inside close() or abort(), and last.
 */
#ifndef SIM_SIM_NET_H
#define SIM_SIM_NET_H

#include "base/receive_budget.h"
#include "io/loop.h"
#include "io/net.h"
#include "sim/sim.h"
#include "sim/sim_disk.h"

#define SIM_HOSTS_MAX 64
#define SIM_MACHINES_MAX 16
#define SIM_HOOKS_MAX 8

struct sim_network;

struct sim_host {
	struct net net;				/* the ports of the process that runs there */
	struct loop loop;
	struct clock clock;
	struct sim_network *w;
	uint32_t number;			/* its address is "n<number>:1" */
	uint32_t machine;			/* below SIM_MACHINES_MAX; at first its own number */
	struct disk *disk;			/* reads the NET_FILE pieces that it sends */
	struct sim_host *holder;		/* keeps what dup_fd() duplicates; NULL: dup_fd() fails */
	bool stopped;				/* the process called stop() on its loop ... */
	int exit_status;			/* ... with this status */
	bool up, dark;				/* dark: no process, and no power */
	uint64_t dark_us, dark_since_us;	/* how long it was the last time; since when */
	uint64_t thaw_us;			/* frozen until then */
	int32_t drift_ppm;			/* of its clocks */
	int64_t skew_ms;			/* of its wall clock */
	uint64_t clock_us, clock_at_us;		/* mono_us() was clock_us at clock_at_us */
	struct receive_budget budget;		/* see sim_host_budget() */
	struct net_conn *conns;
	uint64_t closes;			/* connections that its processes have closed themselves */
	struct net_conn *sent;			/* what it sends in this turn waits for its end ... */
	bool sent_more;				/* ... and on others, too */
	struct sim_timer *timers;
	struct {
		int (*hook)(void *ctx);
		void *ctx;
	} hook[SIM_HOOKS_MAX];
	uint32_t nhooks;
};

enum sim_link {				/* from one machine to another, beside a cut */
	SIM_LINK_OK,
	SIM_LINK_FIREWALLED,		/* nothing arrives on connections that the sender has opened */
	SIM_LINK_DROPS_LARGE,		/* a connection stops at its first full packet */
	SIM_LINK_SLOW,			/* everything takes seconds */
};

struct sim_net_faults {
	uint32_t delay_us_min, delay_us_max;	/* of a frame on the way */
	uint32_t slow_ppm, slow_us_max;		/* a few take much longer */
	uint32_t reset_ppm;			/* chance per frame that its connection ends */
	uint32_t full_ppm;			/* chance that there is room for short answers only (answer_max()) */
	uint32_t connect_timeout_us;		/* of a connect() that gets no response; 0: it waits for ever */
	bool cut[SIM_MACHINES_MAX][SIM_MACHINES_MAX];	/* [from][to] */
	uint8_t link[SIM_MACHINES_MAX][SIM_MACHINES_MAX];	/* the same; enum sim_link */
	/* The same; bytes a second, 0: any. Each connection has one packet at a time in the link's queue. */
	uint32_t rate[SIM_MACHINES_MAX][SIM_MACHINES_MAX];
};

struct sim_net_counts {
	uint64_t frames, slow, held, resets, refused, lost_in_reset, connects, full, budget_waits;
};

struct sim_network {
	struct sim *sim;
	struct sim_host host[SIM_HOSTS_MAX];
	struct sim_net_faults faults;
	struct sim_net_counts counts;
	struct sim_fs_mem mem;			/* of the machine, not of a process */
	/* The world's: fn(arg) is an event of the process on h. It may be killed there (fn does not come back). */
	void (*run)(void *ctx, struct sim_host *h, void (*fn)(void *arg), void *arg);
	/* A connection came in, from machine number `from`; inside run(). */
	void (*accept)(void *ctx, struct sim_host *h, int fd, uint32_t from);
	/* The host that an address names at this moment; NULL: addresses are "n<number>:1". */
	struct sim_host *(*resolve)(void *ctx, struct sim_host *from, const char *address);
	void *ctx;
	uint64_t link_free_us[SIM_MACHINES_MAX][SIM_MACHINES_MAX];	/* when its queue is empty */
	int duplicates;				/* descriptors that dup_fd() has returned */
};

void sim_network_init(struct sim_network *w, struct sim *s, const struct sim_fs_mem *mem);
/* A process begins on it. */
void sim_host_up(struct sim_host *h);
/* The process is gone: its connections, timers and hooks with it. silent: the machine lost its power. */
void sim_host_down(struct sim_host *h, bool silent);
/* Its connections to other machines are read piece by piece, under a receive budget with this limit. Frames count only
 * until they are delivered. */
void sim_host_budget(struct sim_host *h, uint32_t limit);
void sim_host_freeze(struct sim_host *h, uint64_t us);
/* The end of a turn: hooks, then what was sent leaves. By run(), after fn(). */
void sim_host_turn(struct sim_host *h);
/* The two halves of a turn's end, for a world that does more in between. True: a hook wants another turn. */
bool sim_host_run_hooks(struct sim_host *h);
void sim_host_flush(struct sim_host *h);
/* The holder closes the descriptors that dup_fd() returned before `fd`. */
void sim_host_release_before(struct sim_host *holder, int fd);
/* One of its connections to other machines loses all packets from now on, in both directions. False: it has none. */
bool sim_host_drop_flow(struct sim_host *h);
/* It still has such a connection open, and one end has sent something on it. */
bool sim_host_waits_on_dropped_flow(const struct sim_host *h);
/* Its clocks run so much too fast from now on. */
void sim_host_drift(struct sim_host *h, int32_t ppm);
bool sim_host_frozen(const struct sim_host *h);

#endif
