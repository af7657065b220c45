/*
 * lease.h - lets one command at a time work on a cluster, by an ephemeral node in its quorum.
 *
 * The commands block on SSH and on the init system, so a child process keeps the session alive. That child gives the
 * lease up as soon as the command has ended, for whatever reason. The lease of a lost machine ends with its session.
 */
#ifndef TOOLS_HOSTS_LEASE_H
#define TOOLS_HOSTS_LEASE_H

#include "quorum_link.h"

#define LEASE_RESTART "/hosts-restart"	/* a host has it from before its restart until it is in sync */
#define LEASE_ROLLOUT "/hosts-rollout"	/* `apply` and `rotate` have it while they go from host to host */

/*
 * Waits for the lease, and ends the program after --timeout. Others who wait are shown `holder`. Returns false if the
 * quorum does not respond: the caller may be its repair, and goes on. A process has one lease at most.
 */
bool lease_take(const struct cli *c, const struct quorum_access *access, const char *path, const char *holder);
/* Does nothing if this process has none. */
void lease_release(void);

#endif
