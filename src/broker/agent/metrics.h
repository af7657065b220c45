/* metrics.h - the counters of all processes of the broker as Prometheus text. */
#ifndef BROKER_METRICS_H
#define BROKER_METRICS_H

#include "base/buf.h"
#include "broker/counters.h"
#include "broker/role.h"

/* Called after the total of each counter, to add series of the same name. */
typedef void metrics_detail_fn(void *ctx, enum counter counter, const char *name, struct buf *page);

/* Only reads shared memory; any process may call it. */
void metrics_text(struct role_env *env, struct buf *page, metrics_detail_fn *add_detail, void *ctx);

#endif
