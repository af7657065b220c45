/* readiness.h - whether a cluster can do without one of its working nodes for a while. */
#ifndef CONTROL_OPERATIONS_READINESS_H
#define CONTROL_OPERATIONS_READINESS_H

#include "control/cluster.h"
#include "meta/state.h"

struct unready_node {
	struct node *node;		/* NULL: all are ready */
	const char *what;		/* continues a sentence that begins with its name */
	int lagging;			/* its replicas that are not in sync, if that is the reason */
};

/*
 * The first node that an operation is at work on, or, apart from `except`, that does not serve or is not in sync.
 * That is `except` itself if its launcher cannot stop it now. except may be NULL.
 */
struct unready_node readiness_find_unready(const struct cluster *cluster, const struct node *except);
/* The same, but an operation may be at work on `except`. */
struct unready_node readiness_find_other_unready(const struct cluster *cluster, const struct node *except);
/*
 * The first broker that the metadata shows as working, although it is leaving or has just been restarted. This passes
 * by itself. It is the least that must be ruled out before acting on the ISRs of a cluster that is not whole (HEAL-8).
 */
struct unready_node readiness_find_in_doubt(const struct cluster *cluster, const struct meta *meta);

#endif
