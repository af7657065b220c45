/*
 * super.h - policy of the supervisor: what to do when a child dies, hangs, or all must stop. Pure.
 *
 * States of a child: idle (to be started at start_at) -> running -> (dead) idle ... ; stopping when
 * the broker drains: then it is not started again. Restarts back off from 0 to 1 s while a child
 * keeps dying within 5 s of its start.
 *
 *   serving --super_term(), or a child says that starting again will not help--> draining --> end
 *   serving --super_leave()--> leaving --leadership is handed over, or a timeout--> draining
 *   serving --super_reset()--> resetting (all are killed) --all are dead: WIPE--> serving
 *   serving --super_roll()--> one child after the other is stopped and started again --> serving
 *
 * Invariants: U1 at most one process a child. U2 each death of a child that was not asked to stop
 * counts one restart of its role. U3 after TERM a child gets KILL at last. U4 while one child is
 * being replaced by a roll, no other is. U5 a process that waits for the next death (a spare) is started
 * only while every child serves: it takes no time from one that starts.
 */
#ifndef BROKER_SUPER_H
#define BROKER_SUPER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/problem.h"
#include "broker/role.h"
#include "broker/tallies.h"

#define SUPER_CHILDREN_MAX 64

/* The supervisor is no child of itself; it has a row of its own among the restarts. */
enum super_role {
	SUPER_AGENT, SUPER_STORAGE, SUPER_GROUPS, SUPER_WORKER, SUPER_SELF, SUPER_FETCHER,
	SUPER_TIER, SUPER_MIRROR, SUPER_REGISTRY,
	SUPER_ROLES,
};

/* How often a role was started again. The shared words are all in use, and earlier releases depend on their order. */
static inline _Atomic uint64_t *super_restarts(struct bells *bells, int role)
{
	if (role == SUPER_REGISTRY)
		return &bell_counters(bells, PROC_REGISTRY)[TALLY_REGISTRY_RESTARTS];
	return bell_word(bells, (enum bell_word)(BELL_RESTARTS_ROLE + role));
}

/* How a process of the broker ends; moldau-broker(8), exit status. */
enum super_status {
	SUPER_DONE = 0,			/* asked to stop */
	SUPER_FAILED = 1,		/* a child is started again; the broker could not start */
	SUPER_USAGE = 2,		/* command line or settings */
	SUPER_UNFIT = 3,		/* data of another broker, cluster or newer release: the broker ends */
	SUPER_OTHER_LAYOUT = 5,		/* a checker's: this release cannot take over while the broker runs */
	SUPER_DENIED = 4,		/* a child's: rights or room are missing; who never served ends with FAILED */
	SUPER_LOST = ROLE_EXIT_DIRECTORY_LOST,	/* a child's: run.dir or log.dirs is gone; ends with FAILED */
};

enum super_fx_kind {
	SUPER_SPAWN,			/* the spare becomes this child, or a new process if there is none */
	SUPER_SPARE,			/* a process starts that waits to become a child */
	SUPER_TERM, SUPER_KILL, SUPER_RING_ALL,
	SUPER_WAITS,			/* a disk does not answer this child; told once */
	SUPER_WIPE,			/* no child lives: the partition table is thrown away */
	SUPER_ROLLED,			/* the last child of a roll serves */
	SUPER_DRAIN,			/* leaving is over: the host calls super_term() */
	SUPER_EXIT,
};

struct super_fx {
	enum super_fx_kind kind;
	int child;
};

struct super_child {
	enum super_role role;
	int idx;			/* worker or fetcher number */
	unsigned proc;			/* of ipc/bell.h */
	bool running, killed;
	bool old;			/* to be replaced by the roll under way */
	bool waits;			/* for a disk, and it was told */
	uint64_t started_ms, start_at_ms, backoff_ms, term_at_ms, waited_ms;
	uint64_t cpu_wait_from_ms;	/* the first cpu_wait_ms of its present silence; 0: none */
	struct problem_recurrence deaths;
	uint32_t keeps_dying_ms;	/* not 0: its last death is a problem, to be listed for so long */
};

struct super_seen {			/* of a child, as its shared page says */
	uint64_t beat_ms;		/* last heartbeat; 0: none */
	bool ready;			/* this process of it serves */
	bool waits;			/* for a disk: WHY it is not killed: that ends it when the disk answers again */
	uint64_t cpu_wait_ms;		/* its total wait for a CPU; 0 unless it has been silent for a while */
};

struct super {
	struct super_child child[SUPER_CHILDREN_MAX];
	int n;
	uint64_t hang_ms;		/* a heartbeat older than this means stuck */
	uint64_t tick_ms;		/* of the last tick */
	uint64_t awake_ms;		/* silence before this is the machine's fault, not a child's */
	bool draining, resetting;
	uint64_t leave_until_ms;	/* not 0: in controlled shutdown, at most until then */
	bool overloaded;		/* set by the host before each tick: its own stalls show that (base/stalls.h) */
	bool handover;			/* set by the host before each tick: BELL_HANDOVER */
	bool served;			/* every child did, once */
	int drain_stage;		/* workers and groups first, then storage, then agent */
	int rolling;			/* child that is being replaced, or -1 */
	bool spare;			/* one waits */
	uint64_t spare_at_ms;		/* not before */
	int status;			/* what the broker ends with */
	uint64_t restarts[SUPER_ROLES], hangs, resets;
	struct super_fx fx[SUPER_CHILDREN_MAX + 4];
	int n_fx;
};

void super_init(struct super *s, int workers, uint64_t hang_ms);
/* After super_init(), for a broker that has an object store. */
void super_add_tier(struct super *s);
/* The same for the mirror process, which only simulated brokers may lack. */
void super_add_mirror(struct super *s);
/* The same for a broker that serves the schema registry. */
void super_add_registry(struct super *s);
/* After all others, so that those keep their numbers in a handover. count includes the one of super_init(). */
void super_add_fetchers(struct super *s, unsigned count);
const char *super_role_name(enum super_role r);
/* Each returns with what is to be done in s->fx[0 .. n_fx). */
void super_tick(struct super *s, uint64_t now_ms, const struct super_seen *seen);	/* by child */
/* status: as it exited, or < 0: the signal that killed it. */
void super_exited(struct super *s, int child, uint64_t now_ms, int status);
/* Controlled shutdown: everything serves on while the agent hands leadership over. */
void super_leave(struct super *s, uint64_t now_ms);
static inline bool super_is_stopping(const struct super *s)
{
	return s->draining || s->leave_until_ms != 0;
}
void super_term(struct super *s, uint64_t now_ms);
/* The spare ended before it became a child, or must not become one any more. */
void super_spare_lost(struct super *s, uint64_t now_ms);
/* The partition table cannot be trusted any more: nobody may use it, then it is made anew. */
void super_reset(struct super *s, uint64_t now_ms);
/* Every child is replaced, one at a time, the next when the last one serves. */
void super_roll(struct super *s);
/* The child runs already as a process of the supervisor before us (upgrade). */
void super_adopt(struct super *s, int child, uint64_t now_ms);

#endif
