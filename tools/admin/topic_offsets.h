/* topic_offsets.h - the start and end offsets of a topic's partitions, and `moldau topics delete-records`. */
#ifndef TOOLS_ADMIN_TOPIC_OFFSETS_H
#define TOOLS_ADMIN_TOPIC_OFFSETS_H

#include <jansson.h>

#include "tools/kclient.h"

/*
 * `topics` is an array of objects with `name` and `partitions`, and those have `partition` and `leader`. Sets each
 * partition's start_offset and end_offset, to null where the leader does not tell them.
 */
void topic_offsets_add(struct kc *k, const json_t *topics);
int topic_offsets_delete_records(struct kc *k, const struct cli *c);

#endif
