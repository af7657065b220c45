/*
 * update.h - operations that change a running cluster. One runs at a time, beside healing.
 *
 * The spec changes when the operation begins, so that a node that is healed meanwhile starts with the new settings. The
 * record of the operation also has:
 *   source, target   MSK's MutableClusterInfo
 *   specBefore       for a rollback, and to find the dynamic settings that change
 *   restarts         the names of the nodes to restart; those that still have to are `stale` in their own record
 */
#ifndef CONTROL_OPERATIONS_UPDATE_H
#define CONTROL_OPERATIONS_UPDATE_H

#include "control/operations/operation.h"

extern const struct operation_type operation_update_type, operation_update_version, operation_update_configuration,
	operation_update_monitoring, operation_update_broker_storage, operation_update_storage,
	operation_update_connectivity, operation_update_rebalancing, operation_upgrade_software, operation_reboot,
	operation_update_security;
/* scale.c */
extern const struct operation_type operation_add_brokers, operation_remove_brokers;
/* topics.c; the record has `topic` and `request`, the API call's input with its configs decoded. They are no
 * updates. */
extern const struct operation_type operation_create_topic, operation_update_topic, operation_delete_topic;

/* The update that is running, or NULL. */
struct operation *update_find_running(const struct cluster *cluster);
/* Makes `spec` the cluster's, and marks for a restart every node whose settings it changes. Takes over the JSON. */
struct operation *update_begin(struct cluster *cluster, const struct operation_type *type, json_t *spec, json_t *source,
			       json_t *target);
/* Right after update_begin(): restart this node too. */
void update_add_restart(struct operation *op, struct node *node);

/* For the types of updates: the steps, and what follows their end. */
enum step_result update_restart_nodes(struct operation *op);
enum step_result update_apply_settings(struct operation *op);
enum step_result update_rebalance(struct operation *op);
void update_end(struct operation *op, bool succeeded);

#endif
