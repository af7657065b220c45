/*
 * lost_machine.h - a node whose volume is on a machine that is gone gets a new one elsewhere.
 *
 * The launcher reports such a node as stranded. Healing replaces the volume under HEAL-1 and HEAL-2, and:
 *
 * LOST-1  The node has been stranded for control->lost_machine_ms without a break, as seen by this process.
 * LOST-2  Each of its partitions has min.insync.replicas, or else all its other replicas, in sync elsewhere.
 * LOST-3  At most one machine, or a fifth of those of all clusters, is missing.
 * LOST-4  The old volume is deleted only when the node serves on the new one, and has all its replicas in sync.
 *
 * The record of a node has `machine`, on which it last served, and `strandedVolume`, the number of that old volume.
 */
#ifndef CONTROL_OPERATIONS_LOST_MACHINE_H
#define CONTROL_OPERATIONS_LOST_MACHINE_H

#include "control/cluster.h"

/* In each pass, before the operations. */
void lost_machine_update(struct cluster *cluster);
/* LOST-1 to LOST-3. */
bool lost_machine_may_replace(const struct node *node);
/* Whether LOST-3 forbids any replacement. */
bool lost_machine_are_many(const struct control *control);
/* What becomes of a stranded node, as a sentence; ret has CONTROL_WHY_BYTES. */
void lost_machine_describe(const struct node *node, char *ret);

#endif
