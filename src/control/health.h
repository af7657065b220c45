/*
 * health.h - the problems of a managed cluster, as its brokers list them for `moldau health`.
 *
 * Each serving broker is asked every few seconds. The list is not stored, and starts anew when an operation ends.
 */
#ifndef CONTROL_HEALTH_H
#define CONTROL_HEALTH_H

#include "control/cluster.h"
#include "control/security/caller.h"
#include "wire/problem_list.h"

/* The reconciler calls this in each pass. */
void health_update(struct cluster *cluster, bool has_operation);
/* Before the node is freed. */
void health_forget_node(struct node *node);
/* The caller releases *ret. */
void health_list(const struct cluster *cluster, struct problem_list *ret);
/* A problem may name a group and its lag, or a client. Not every key may know them. */
bool health_may_show(const struct control *control, const struct caller *caller, const char *cluster_arn,
		     const char *subject, const char *name);
/* A new array, as `details` of `moldau health`. */
json_t *health_to_json(const struct problem_list *list);

#endif
