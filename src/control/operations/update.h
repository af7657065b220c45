/*
 * update.h - operations that change a running cluster. One runs at a time, beside healing.
 *
 * The spec changes before the first step, and nodes get it one at a time (trial.h). An update that fails or is
 * cancelled is rolled back. If a node has failed, the cluster's record then has `undoneChange` { message, ms }.
 * The record of the operation also has:
 *   source, target    MSK's MutableClusterInfo
 *   specAfter         until it has become the cluster's
 *   specBefore        for a rollback
 *   restarts          the names of the nodes to restart; those that still have to are `stale` in their own record
 *   changesSettings   whether one of those restarts is for other settings
 *   settingsRequested whether the live settings are the new ones, or about to be
 *   staleBefore       the names of the nodes that an unfinished rollback had left stale
 */
#ifndef CONTROL_OPERATIONS_UPDATE_H
#define CONTROL_OPERATIONS_UPDATE_H

#include "control/operations/operation.h"

extern const struct operation_type operation_update_type, operation_update_version, operation_update_configuration,
	operation_update_monitoring, operation_update_broker_storage, operation_update_storage,
	operation_update_connectivity, operation_upgrade_software, operation_reboot, operation_update_security,
	operation_restore_settings, operation_update_backup, operation_update_pod_template;
/* scale.c */
extern const struct operation_type operation_add_brokers, operation_remove_brokers, operation_update_rebalancing;
/* topics.c; the record has `topic` and `request`, the API call's input with its configs decoded. They are no
 * updates. */
extern const struct operation_type operation_create_topic, operation_update_topic, operation_delete_topic;

/* The update that is running, or NULL. */
struct operation *update_find_running(const struct cluster *cluster);
/* Begins to make `spec` the cluster's, with a restart of every node that needs one for it. Takes over the JSON. */
struct operation *update_begin(struct cluster *cluster, const struct operation_type *type, json_t *spec, json_t *source,
			       json_t *target);
/* Right after update_begin(): restart this node too. */
void update_add_restart(struct operation *op, struct node *node);
/* Begins operation_restore_settings if a rollback has left stale nodes, and they can be restarted now. */
void update_restore_stale_nodes(struct cluster *cluster);
/* False for a while after an update, which leaves the operator time to begin another. */
bool update_may_begin_unasked(const struct cluster *cluster);
/* The first, or NULL. */
struct node *update_find_stale_node(const struct cluster *cluster);
/* Whether the node may be failing because of what the running update gives it. */
bool update_is_trying_node(const struct node *node);

/* For the types of updates: the steps, and what comes before and after them. */
enum step_result update_prepare(struct operation *op);
enum step_result update_restart_nodes(struct operation *op);
enum step_result update_apply_settings(struct operation *op);
enum step_result update_undo(struct operation *op);
void update_end(struct operation *op, bool succeeded);

/* For their files. */
bool update_lists_node(const struct operation *op, const struct node *node);
/* Whether an earlier update had left the node stale when this one began. */
bool update_found_stale(const struct operation *op, const struct node *node);
bool update_changes_settings(const struct operation *op);
/* Whether a rollback has given the cluster its old spec again. */
bool update_is_reverted(const struct operation *op);
bool update_can_restart_stale_node(const struct cluster *cluster);
enum step_result update_fail_for_node(struct operation *op, const struct node *node, const char *what);

#endif
