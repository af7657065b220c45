/*
 * rollback.c - how an update makes its spec the cluster's, and how it takes that back; see update.h.
 *
 * Healing may start a node with the cluster's spec and does not wait for the store. So the spec changes only once
 * the intention is durable: a crash can then repeat the change, but cannot forget it while nodes run with it.
 */
#include <string.h>

#include "base/mutant.h"
#include "control/configuration_layer.h"
#include "control/operations/security_record.h"
#include "control/operations/trial.h"
#include "control/operations/update.h"
#include "control/store/records.h"

#define CRASHES_MAX 3			/* of one node with the new settings, in healing's hands */

static bool has_name(const json_t *names, const struct node *node)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		if (strcmp(json_string_value(json_array_get(names, i)), node->name) == 0)
			return true;
	return false;
}

bool update_lists_node(const struct operation *op, const struct node *node)
{
	return has_name(operation_get_restarts(op), node);
}

bool update_found_stale(const struct operation *op, const struct node *node)
{
	return node_get_stale(node) && has_name(operation_get_stale_before(op), node);
}

bool update_changes_settings(const struct operation *op)
{
	return !json_is_false(operation_get_changes_settings(op));
}

bool update_is_reverted(const struct operation *op)
{
	return operation_is_rolling_back(op) && !operation_get_rollback_is_new(op);
}

bool update_is_trying_node(const struct node *node)
{
	const struct operation *op = update_find_running(node->cluster);

	return op && !update_is_reverted(op) && update_lists_node(op, node);
}

/* What a node did with other settings says nothing about these, or about its volume. */
static void forget_failures(struct node *node)
{
	node->failures = node->failed_starts = node->crashes = 0;
}

static void switch_spec(struct operation *op)
{
	json_t *stale_before = json_array();

	for (struct node *node = op->cluster->nodes; node; node = node->next) {
		if (node_get_stale(node))
			json_array_append_new(stale_before, json_string(node->name));
		if (!update_lists_node(op, node))
			continue;
		node_mark_stale(node, true);
		forget_failures(node);
	}
	cluster_put_spec(op->cluster, json_incref(operation_get_spec_after(op)));
	cluster_save(op->cluster);
	operation_put_stale_before(op, stale_before);
	operation_drop_spec_after(op);
	operation_save(op);
}

/* A previous moldau-control may have started any node and not lived to record it. */
static bool may_have_new_settings(const struct operation *op, const struct node *node)
{
	return update_changes_settings(op) && update_lists_node(op, node) &&
	       (!node_get_stale(node) || !node->process.running || node->stop_requested || op->is_resumed);
}

/* An image that has failed on one node may fail later on those that got it earlier. False: the node keeps its own. */
static bool take_image_back(const struct operation *op, struct node *node)
{
	json_t *before = json_object_get(operation_get_images_before(op), node->name);

	if (strcmp(operation_get_rollback_code(op), "NODE_FAILED") != 0 || json_string_length(before) == 0 ||
	    !trial_has_changed_pod(op, node))
		return false;
	node_put_served_image(node, json_copy(before));
	node_mark_untried_image(node, true);
	return true;
}

static void revert_spec(struct operation *op)
{
	bool is_undone = update_changes_settings(op) || operation_get_revision_after(op);
	const struct node *unproven = is_undone ? trial_find_unproven(op) : NULL;
	json_t *restarts = json_array();

	for (struct node *node = op->cluster->nodes; node; node = node->next) {
		bool stale = node == unproven || may_have_new_settings(op, node) || update_found_stale(op, node);

		stale |= take_image_back(op, node);
		if (update_lists_node(op, node))
			forget_failures(node);
		node_mark_stale(node, stale);
		if (stale)
			json_array_append_new(restarts, json_string(node->name));
	}
	cluster_put_spec(op->cluster, json_incref(operation_get_spec_before(op)));
	cluster_save(op->cluster);
	if (operation_is_at_step(op, "APPLY_SETTINGS"))
		configuration_layer_request_write(op->cluster);
	operation_put_restarts(op, restarts);
	operation_drop_rollback_is_new(op);
	operation_save(op);
}

enum step_result update_prepare(struct operation *op)
{
	/* Until the record is migrated, a broker would be started with a part of the new settings. */
	if (operation_get_spec_after(op) && !cluster_get_has_configuration_layer(op->cluster)) {
		step_set_detail(op, "waiting for a majority of the cluster's quorum");
		return STEP_WAIT;
	}
	if (operation_get_spec_after(op))
		switch_spec(op);
	if (operation_get_rollback_is_new(op))
		revert_spec(op);
	for (const struct node *node = op->cluster->nodes; node && !update_is_reverted(op); node = node->next)
		if (node->crashes >= CRASHES_MAX && update_lists_node(op, node))
			return update_fail_for_node(op, node, node->process.running ? "it keeps failing" :
										      node->process.exit);
	return trial_observe(op);
}

enum step_result update_undo(struct operation *op)
{
	const char *code = operation_get_rollback_code(op), *message = operation_get_rollback(op);
	bool restarts_nodes = update_changes_settings(op) ||
			      (operation_get_revision_after(op) && json_array_size(operation_get_restarts(op)) > 0);

	if (json_equal(operation_get_source(op), operation_get_target(op)) && !restarts_nodes)
		return step_fail(op, code, "%s", message);	/* a reboot or an upgrade has nothing to take back */
	enum step_result result = restarts_nodes ? update_restart_nodes(op) : STEP_DONE;

	if (result != STEP_DONE)
		return result;
	bool awaits_record = security_record_is_due(op->cluster) && !mutant(ROLLS_BACK_BEFORE_RECORD);	/* SECURE-3 */

	if (awaits_record || configuration_layer_is_due(op->cluster)) {
		step_set_detail(op, "rolling back: waiting for the cluster's quorum to accept the old settings");
		return STEP_WAIT;
	}
	bool keeps_code = strcmp(code, "CANCELLED") == 0 || strcmp(code, "PREPARATION_FAILED") == 0;

	return step_fail(op, keeps_code ? code : "ROLLED_BACK", "%s. The change was rolled back.", message);
}
