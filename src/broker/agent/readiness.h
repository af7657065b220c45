/* readiness.h - the answer of /ready. */
#ifndef BROKER_AGENT_READINESS_H
#define BROKER_AGENT_READINESS_H

#include <stdbool.h>

struct role_env;

/*
 * Whether the quorum counts this broker as alive, and it is in the ISR of each of its partitions that has a leader,
 * apart from those that a reassignment is moving to it. One that is cut off counts as out of sync.
 */
bool readiness_is_in_sync(struct role_env *env);

#endif
