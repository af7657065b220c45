/*
 * restore.h - the steps by which a cluster recovers from metadata that is older than its replicas. Pure; each adds to
 * a conditional batch. meta/restore.h has the nodes, and docs/internals/restore.md the protocol.
 *
 *   begun --the controller resets all partitions--> open --each awaited broker has declared its replicas--> complete
 *
 *   RESTORE-1  no partition gets a leader before the restore is complete and all of its replicas have reported;
 *   RESTORE-2  the log that is elected has every record that any report calls committed.
 */
#ifndef CONTROLLER_RESTORE_H
#define CONTROLLER_RESTORE_H

#include "meta/admin/admin.h"

/* The controller's first batch in a term; the cache has brokers. zxid: the tree's. After --force-new-quorum it also
 * begins a restore. */
void restore_begin_era(struct control *x, int64_t id, int64_t generation, int64_t zxid);
/* broker: one that has seen newer metadata, or -1. */
void restore_begin(struct control *x, int32_t broker);
/* With the last partitions that are reset: all brokers that the metadata cache knows are awaited. */
void restore_open(struct control *x);
/* x->node has declared its replicas. It has seen leader_epoch and the brokers, which are awaited too. */
void restore_finish_declaring(struct control *x, int32_t leader_epoch, const int32_t *brokers, uint32_t brokers_n);
/* The restore no longer waits for the broker. */
void restore_give_up(struct control *x, int32_t broker);
/* Makes x->node a replica of the partition. False: it is one, or cannot be. */
bool restore_declare_replica(struct control *x, const struct meta_topic *t, int32_t index);
/* Gives the topic the partitions that it gained after the copy; `partitions` is their new total. */
void restore_grow_topic(struct control *x, const struct meta_topic *t, int32_t partitions);
/* Sets META_CLEANUP_PAUSED for the cluster. */
void restore_pause_cleanup(struct control *x);

#endif
