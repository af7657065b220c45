/*
 * replicator.h - MSK's replicators. Each stands for one mirror in the brokers of its target cluster.
 *
 * The record:
 *   id, name, arn, creationTime, currentVersion, tags, description, serviceExecutionRoleArn, logDelivery
 *   state, stateInfo   CREATING, RUNNING, UPDATING, DELETING or FAILED
 *   kafkaClusters      the two of CreateReplicator, each with its kafkaClusterAlias
 *   source, target     their indexes
 *   replication        the element of replicationInfoList, with defaults filled in
 *   replicationBefore  while UPDATING: what is restored if the brokers refuse
 *   refusedUpdate      their reason, until the next update
 *   mirror             its name in the target
 *   appliedSource      a hash of the source's client properties, as the brokers have them
 */
#ifndef CONTROL_REPLICATOR_H
#define CONTROL_REPLICATOR_H

#include "control/cluster.h"

/* The record with this value for that member, or NULL. */
json_t *replicator_find(const struct control *control, record_key_fn *get_key, const char *value);
void replicator_save(struct control *control, json_t *replicator);
bool replicator_is_in_state(const json_t *replicator, const char *state);
/* Whether it will never copy again. Its key for a managed source is revoked then. */
bool replicator_has_ended(const json_t *replicator);
/* Saves the record if that is a change. code and message become stateInfo; they are NULL for none. */
void replicator_set_state(struct control *control, json_t *replicator, const char *state, const char *code,
			  const char *message);
/* These return an element of kafkaClusters. */
json_t *replicator_get_source(const json_t *replicator);
json_t *replicator_get_target(const json_t *replicator);
/* NULL: the element names an outside cluster, or one that does not exist any more. */
struct cluster *replicator_find_managed(const struct control *control, const json_t *kafka_cluster);

#endif
