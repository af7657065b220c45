/*
 * volumes.h - volumes that do not all grow together: one has no pod, or its driver or a quota holds it back.
 *
 * The brokers get the new size as their limit once one volume has it. That is safe for the others, whose file systems
 * are their limit. Those are asked for again until they have grown, and are a problem meanwhile.
 */
#ifndef CONTROL_OPERATIONS_VOLUMES_H
#define CONTROL_OPERATIONS_VOLUMES_H

#include "control/operations/operation.h"

/* A step: asks for the size in the spec. It fails only if no volume gets it. */
enum step_result volumes_expand(struct operation *op);
/* The size that the largest of the brokers' volumes really has; 0: not known. */
int64_t volumes_find_largest_gib(const struct cluster *cluster);
/* The reconciler calls this in each pass. */
void volumes_update(struct cluster *cluster);

#endif
