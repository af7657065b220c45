/*
 * lost_machine.h - a node whose volume is on a machine that is gone gets a new one elsewhere.
 *
 * The launcher reports such a node as stranded. Healing replaces the volume under HEAL-1 and HEAL-2, and:
 *
 * LOST-1  The node has been stranded for control->lost_machine_ms without a break, as seen by this process. A machine
 *         that is known to be deleted is not waited for.
 * LOST-2  Each of its replicated partitions has min.insync.replicas, or else all its other replicas, in sync elsewhere.
 *         If the machine is deleted, a leader suffices. A cluster's only broker stays with its partitions.
 * LOST-3  No other node of its cluster and kind lacks another machine, or at most a fifth of the machines of all
 *         clusters are missing. Deleted ones do not count.
 * LOST-4  The old volume is deleted only when the node serves on the new one, and has all its replicas in sync. One
 *         that had the only replica of a partition is left to the operator.
 * LOST-5  The node keeps the old volume until the new one exists, on a machine with room for it.
 * LOST-6  That machine has no other quorum node, or for a broker no other replica of its partitions.
 * LOST-7  An unmounted node, whose machine may have come back with blank disks, counts as stranded too. But a missing
 *         Secret, a wrong image or a broken network keep a pod from starting just as well. So its new volume is on the
 *         same machine, and it keeps the old one until a pod that differs only in its volume has run there for a while.
 *         It also keeps a volume that has the only replica of a partition.
 *
 * The record of a node has `machine`, on which it last was, and `strandedVolume`, the number of that old volume. If
 * the new machine is lost too before LOST-4 holds, all volumes from that number on are old ones. Those up to
 * `keptVolume` are not deleted.
 */
#ifndef CONTROL_OPERATIONS_MACHINES_LOST_MACHINE_H
#define CONTROL_OPERATIONS_MACHINES_LOST_MACHINE_H

#include "control/cluster.h"

#define LOST_MACHINE_HINT "with nodes.readMachines=true, a deleted machine is not waited for"
#define LOST_MACHINE_UNMOUNTED "has a machine, but is still in ContainerCreating"
#define LOST_MACHINE_UNMOUNTED_PLAN "after %llu s it gets a new volume, if a placeholder starts on that machine"

/* LOST-1, for a pod that has had no machine since then. */
bool lost_machine_is_wait_over(const struct control *control, uint64_t since_ms, bool is_deleted);
/* In each pass, before the operations. */
void lost_machine_update(struct cluster *cluster);
/* LOST-1 to LOST-3. */
bool lost_machine_may_replace(const struct node *node);
/* For a node that may be replaced: looks for its next place, and says whether LOST-5 to LOST-7 hold. */
bool lost_machine_reserve_place(struct node *node);
/* For a node that has just left this volume. The caller saves the record. */
void lost_machine_note_move(struct node *node, int64_t volume);
/* What becomes of a stranded node, as a sentence; ret has CONTROL_WHY_BYTES. */
void lost_machine_describe(const struct node *node, char *ret);

#endif
