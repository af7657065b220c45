/*
 * usage.h - how much each broker of a cluster with a scalable target stores, and how much more it will.
 *
 * Brokers are asked with DescribeLogDirs, which all releases serve: every second, or less often if they have many
 * replicas. Nothing is stored.
 */
#ifndef CONTROL_AUTOSCALING_USAGE_H
#define CONTROL_AUTOSCALING_USAGE_H

#include "control/autoscaling/plan.h"
#include "control/cluster.h"

/* The reconciler calls this in each pass. */
void usage_update(struct cluster *cluster);
/* Before the node is freed. */
void usage_forget_node(struct node *node);
/* The readings of the brokers that serve and have responded. Returns their number. */
size_t usage_read(const struct cluster *cluster, struct volume_reading ret[CLUSTER_BROKERS_MAX]);
/*
 * The largest size at which all of the cluster's brokers can fill their volumes, where these share the launcher's file
 * system. What auto-scaling has promised to other clusters is set aside. GROWTH_NO_LIMIT for other launchers.
 */
int64_t usage_find_room_gib(const struct cluster *cluster);

#endif
