/*
 * runner.h - what surrounds a role in its process: attaching the partition table, mapping and publishing cluster
 * images, starting the role, heartbeats and the dispatch of wakeups.
 *
 * It uses ports only, so moldau-broker (main_role.c) and the cluster simulator run the same code. The host process
 * supplies the ports, accepts connections and turns signals into calls.
 */
#ifndef BROKER_RUNNER_RUNNER_H
#define BROKER_RUNNER_RUNNER_H

#include "broker/role.h"
#include "io/shm.h"

struct role_calls {
	const char *name;
	unsigned first, last;				/* procs of ipc/bell.h */
	int (*start)(struct role_env *env);
	void (*wake)(struct role_env *env);
	void (*drain)(struct role_env *env);
	void (*reload)(struct role_env *env);		/* settings changed; NULL: they are read at each use */
	void (*peer)(struct role_env *env, int fd);	/* a connection to its Unix socket; NULL: it has none */
};

struct runner {
	/* Set by the host. Of env, the runner sets table, idx and all callbacks but log and hold. */
	struct role_env env;				/* first member: the callbacks get &env */
	const struct role_calls *calls;
	struct shm *shm;
	const char *table_path;
	struct part_limits limits;
	void (*on_started)(struct runner *r);		/* the role can take connections from now on */

	bool started;
	int table_handle;
	uint32_t generation;				/* which process of its role this is */
	uint64_t beat_us;
	struct mapped_image *images;
	struct loop_timer poll, beat;
};

/* The role of a proc of ipc/bell.h; NULL: it has none. */
const struct role_calls *runner_role(unsigned proc);
/* Among the processes of its role, which it must have. */
unsigned runner_index(unsigned proc);
/* Starts the agent at once, and any other role when the agent has opened the partition table. */
void runner_start(struct runner *r);
/* For the loop to call when bell_pending() is true. */
void runner_wake(struct runner *r);
/* TERM: the role finishes its work and stops the loop. */
void runner_drain(struct runner *r);

#endif
