/* topic_sizes.h - the bytes of a topic's partitions on their leaders' disks and in the tier. */
#ifndef TOOLS_ADMIN_TOPIC_SIZES_H
#define TOOLS_ADMIN_TOPIC_SIZES_H

#include <jansson.h>

#include "tools/kclient.h"

/*
 * `topics` is an array of objects with `name` and `partitions`. Those are in order, and have `leader`, `replicas` and
 * `isr`. Each broker that `cluster` lists gets at most one request.
 *
 * This sets each partition's local_bytes, tier_bytes and local_log_start. Each is null if the leader does not tell it,
 * as for a user who may not describe the cluster.
 */
void topic_sizes_add(struct kc *k, const json_t *topics, const struct metadata_response *cluster);
/* A partition whose replicas are catching up gets `copies`: objects with broker, bytes_left and seconds_left. */
void topic_sizes_add_copies(struct kc *k, const json_t *topics, const struct metadata_response *cluster);
/* Sets each topic's name in the object to the bytes of all its replicas on running brokers. Returns an exit code. */
int topic_sizes_sum_disks(struct kc *k, json_t *bytes_by_topic);

#endif
