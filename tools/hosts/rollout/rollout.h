/*
 * rollout.h - changes one host by SSH, checks it from outside, and takes the change back if the host got worse.
 *
 *   check -> install and restart, provisionally -> check -+-> commit
 *                                                         +-> rollback
 *
 * The second check demands what has passed in the first, so that a cluster with a fault can still be repaired. A host
 * that an interrupted command has left in the middle is committed or rolled back first.
 */
#ifndef TOOLS_HOSTS_ROLLOUT_ROLLOUT_H
#define TOOLS_HOSTS_ROLLOUT_ROLLOUT_H

#include "tools/hosts/administrator.h"
#include "tools/hosts/survey.h"

enum rollout_check {
	CHECK_LOGIN = 1 << 0,
	CHECK_RECORD = 1 << 1,
	CHECK_BUCKET = 1 << 2,
	CHECK_HEALTH = 1 << 3,
};

struct rollout_change {
	bool installs;			/* the host's archive, with the restarts that its settings need */
	bool restarts;			/* all its daemons */
	bool needs_login;		/* the login must work afterwards, even if it did not before */
	bool skips_health;		/* see struct next_step */
	const char *options;		/* for `install`, each after a space */
};

/* Takes LEASE_ROLLOUT for this command. Returns as lease_take() does. */
bool rollout_take_lease(const struct directory *d);
/*
 * Returns false after it has said why. *passed gets the checks that the changed host has passed. Those that it has
 * from an earlier call are demanded again, without being tried before the change.
 */
bool rollout_change_host(const struct directory *d, const struct inventory_host *host,
			 const struct rollout_change *change, unsigned *passed);
/* Waits a while for these checks to pass. Health must have no error. Returns false after it has said why. */
bool rollout_check_host(const struct directory *d, const struct inventory_host *host, unsigned checks);

#endif
