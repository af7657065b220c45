/*
 * health.h - runs the rounds of group/health/watch.h, and tells what they and the rebalances show: to `moldau health`,
 * to the log, to the counters, and in DescribeGroupHealth.
 */
#ifndef BROKER_COORDINATOR_HEALTH_HEALTH_H
#define BROKER_COORDINATOR_HEALTH_HEALTH_H

#include "broker/coordinator/groups.h"
#include "group/health/watch.h"

/* After group_coordinator_init(). */
void group_health_init(struct gproc *p);
/* Several times a second. */
void group_health_tick(struct gproc *p);
/* After the shards were dropped. */
void group_health_free(struct gproc *p);
/* With its clocks set. */
struct lag_watch *group_health_watch(struct gproc *p);

/* api_health.c */
void api_describe_group_health(struct greq *q);

#endif
