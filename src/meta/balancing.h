/*
 * balancing.h - which reassignments the control plane has begun in order to balance the load, and their throttle.
 *
 *   /config/brokers/balancing  [1, ["rate", bytes a second, "<topic>/<partition>", "<target replicas>" ...]]
 *
 * It is written in the batch that begins them. A reassignment that somebody has given another target is no longer one
 * of them.
 *
 *   /config/brokers/rebalancing  [1, ["cluster", its name, "excluded", patterns of topics with commas between]]
 *
 * This node says that rebalancing is on. It stays while the control plane is down, which would undo a move later.
 */
#ifndef META_BALANCING_H
#define META_BALANCING_H

#include "meta/state.h"

#define META_BALANCING "balancing"
#define META_BALANCING_RATE "rate"
#define META_REBALANCING "rebalancing"
#define META_REBALANCING_CLUSTER "cluster"
#define META_REBALANCING_EXCLUDED "excluded"

struct meta_balancing_entry {
	char key[META_PATH_MAX], target[META_REPLICAS_MAX * 12];
};

void meta_balancing_format(struct meta_balancing_entry *ret, struct str topic, int32_t index,
			   const struct meta_ids *target);
/* At which a broker copies all its new replicas together, in bytes a second; 0: there is no such node. */
uint64_t meta_balancing_rate(const struct meta *m);
/* Whether the partition is being reassigned as the node says. */
bool meta_balancing_owns(const struct meta *m, const struct meta_topic *t, int32_t index);

#endif
