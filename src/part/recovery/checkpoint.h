/*
 * checkpoint.h - part_checkpoint(t, false) in two halves, between which the device is waited for off the loop.
 *
 * Anything may happen in between. Until the end, nothing relies on the new files. What would make them wrong (a
 * recovery or removal of a replica that they name, or another checkpoint) cancels them, which leaves the same state as
 * a write that has failed.
 */
#ifndef PART_RECOVERY_CHECKPOINT_H
#define PART_RECOVERY_CHECKPOINT_H

#include "log/syncs.h"
#include "part/part.h"

/* The last checkpoint found every replica online and synced. */
bool part_checkpoint_is_clean(const struct part_table *t);
/* Writes the files. Run the syncs, and then call part_checkpoint_end(). One at a time. */
struct log_syncs *part_checkpoint_begin(struct part_table *t);
/* E_AGAIN: it was cancelled. */
int part_checkpoint_end(struct part_table *t) MUST_CHECK;
/* The last checkpoint has left the leader epochs of some replicas to the next one. */
bool part_checkpoint_is_behind(struct part_table *t);

#endif
