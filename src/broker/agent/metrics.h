/* metrics.h - the counters of all processes of the broker as Prometheus text. */
#ifndef BROKER_METRICS_H
#define BROKER_METRICS_H

#include "base/buf.h"
#include "broker/counters.h"
#include "broker/role.h"

/* Only reads shared memory; any process may call it. */
void metrics_text(struct role_env *env, struct buf *page);

struct replication_gauges {		/* of the partitions that this broker leads, but for the last two */
	uint64_t leaders, under_replicated, under_min_isr, at_min_isr, reassigning, max_lag, offline, not_preferred;
};

struct replication_gauges metrics_count_partitions(struct role_env *env, const struct image *im);

#endif
