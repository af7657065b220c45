/*
 * growth.h - storage auto-scaling: begins the operation that grows a cluster's volumes, or says why they cannot grow.
 *
 * The operation runs beside updates, because a volume fills just when replicas move or a backup is restored. It changes
 * nothing but the size, also in the specs to which a running update goes on or returns. Only where volumes grow while
 * they are detached is it an update itself. Its record has `source`, `target` and `cause`.
 *
 * What keeps the volumes from growing is written to the cluster's quorum (META_AUTO_SCALING), so that brokers list it
 * with their other problems.
 */
#ifndef CONTROL_OPERATIONS_GROWTH_H
#define CONTROL_OPERATIONS_GROWTH_H

#include "control/operations/operation.h"

extern const struct operation_type operation_grow_volumes;

/* The reconciler calls this in each pass. */
void growth_update(struct cluster *cluster);
/* Whether auto-scaling has begun this operation. */
bool growth_is_cause(const struct operation *op);
/* The latest of those, or NULL. */
struct operation *growth_find_latest(const struct cluster *cluster);

/* A new object: the volumes of a spec, as the source or the target of an operation. */
json_t *growth_render_volumes(const json_t *spec);
/* The size in such an object; 0 if it has none. */
int64_t growth_read_size(const json_t *source_or_target);

#endif
