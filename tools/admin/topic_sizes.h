/* topic_sizes.h - the bytes of a topic's partitions on their leaders' disks and in the tier. */
#ifndef TOOLS_ADMIN_TOPIC_SIZES_H
#define TOOLS_ADMIN_TOPIC_SIZES_H

#include <jansson.h>

#include "tools/kclient.h"

/*
 * For an array of objects with `partition` and `leader`: sets local_bytes, tier_bytes and local_log_start. Each is null
 * if the leader does not tell it, as for a user who may not describe the cluster.
 */
void topic_sizes_add(struct kc *k, const char *topic, json_t *partitions);
/*
 * For such objects with `replicas` and `isr`: one whose replicas are catching up gets `copies`, an array of objects
 * with broker, bytes_left and seconds_left. brokers: the ids of those that run. The object `silent` remembers which of
 * them did not respond, so that no further topic waits for them.
 */
void topic_sizes_add_copies(struct kc *k, const char *topic, json_t *partitions, const json_t *brokers, json_t *silent);
/* Sets each topic's name in the object to the bytes of all its replicas on running brokers. Returns an exit code. */
int topic_sizes_sum_disks(struct kc *k, json_t *bytes_by_topic);

#endif
