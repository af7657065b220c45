/* source.h - the Kafka client properties with which a replicator's target reaches its source. */
#ifndef CONTROL_REPLICATORS_SOURCE_H
#define CONTROL_REPLICATORS_SOURCE_H

#include "control/control.h"

/* The ARNs of the secrets that an element of kafkaClusters names, in a new array. */
json_t *replicator_list_secrets(const json_t *kafka_cluster);
/*
 * A new object of strings, from the current state of the cluster or of its secrets. NULL: why has the reason. Only a
 * managed cluster needs the replicator's id.
 */
json_t *replicator_build_properties(const struct control *control, const json_t *kafka_cluster, const char *id,
				    char *why);
/* The id that the source must report. */
const char *replicator_expected_cluster_id(const struct control *control, const json_t *kafka_cluster);

#endif
