/*
 * refusal.h - what the platform refuses to do for a cluster, such as a pod that exceeds a quota, as a problem.
 *
 * The control plane lists it itself, and writes it to the cluster's quorum (META_LAUNCHER) for `moldau health`.
 */
#ifndef CONTROL_REFUSAL_H
#define CONTROL_REFUSAL_H

#include "control/cluster.h"

/* Sets cluster->refusal. Call it once a second: a write that fails is repeated at the next call. */
void refusal_update(struct cluster *cluster);

#endif
