/* trial.c - see trial.h. */
#include "control/operations/trial.h"

#include <stdio.h>
#include <string.h>

#include "base/mutant.h"
#include "control/feature_level.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/operations/revision.h"
#include "control/operations/security_record.h"
#include "control/operations/update.h"
#include "control/store/store.h"

/* op may be NULL. A launcher without revisions starts a node as before unless the settings change. */
#define BREAKS_MAX 5

static bool tries_change(const struct operation *op)
{
	if (!op || !operation_get_spec_before(op) || update_is_reverted(op) || op->type == &operation_restore_settings)
		return false;
	return update_changes_settings(op) || revision_is_used(op->cluster);
}

static struct node *find_tried_node(const struct operation *op)
{
	struct node *node = op->cluster->nodes;

	while (node && strcmp(node->name, operation_get_trial(op)) != 0)
		node = node->next;
	return node;
}

bool trial_has_changed_pod(const struct operation *op, const struct node *node)
{
	if (!tries_change(op) || node_get_stale(node) || !update_lists_node(op, node))
		return false;
	if (op->type == &operation_update_pod_template)
		return true;
	const char *before = json_string_value(json_object_get(operation_get_images_before(op), node->name));

	if (!before)
		return false;
	return !before[0] || node->process.has_other_image || strcmp(before, node_get_served_image(node)) != 0;
}

static bool has_stayed_ready(const struct operation *op)
{
	if (mutant(PROVES_IN_A_MOMENT))
		return true;
	return op->trial_ready_ms > 0 &&
	       control_now_ms() - op->trial_ready_ms >= op->cluster->control->trial_serving_ms;
}

static bool has_proven_change(const struct operation *op, const struct node *node)
{
	if (node_get_stale(node) || node->stop_requested || control_now_ms() < node->trusted_from_ms)
		return false;
	/* The change may be what lets the other quorum nodes start, and no node serves without a second one. */
	if (node->leaderless && !monitor_has_majority(node->cluster, node))
		return true;
	if (!node->serving)
		return false;
	/* A limit that kills a node some time after its start would otherwise reach all of them (TRIAL-4). */
	return !trial_has_changed_pod(op, node) || op->is_proven[node->kind] || has_stayed_ready(op);
}

struct node *trial_find_unproven(const struct operation *op)
{
	struct node *node = tries_change(op) && !op->is_trial_untouched ? find_tried_node(op) : NULL;

	return node && !has_proven_change(op, node) ? node : NULL;
}

bool trial_is_unproven(const struct node *node)
{
	return trial_find_unproven(update_find_running(node->cluster)) == node;
}

static void note_image_before(struct operation *op, struct node *node)
{
	node_mark_untried_image(node, true);
	if (!operation_get_images_before(op))
		operation_put_images_before(op, json_object());
	json_object_set_new(operation_get_images_before(op), node->name, json_string(node_get_served_image(node)));
}

bool trial_admit(struct operation *op, struct node *node)
{
	if (!tries_change(op) || find_tried_node(op) == node)
		return true;
	if (trial_find_unproven(op) && !mutant(TRIES_SECOND_NODE))	/* TRIAL-2 */
		return false;
	if (op->type == &operation_upgrade_software && revision_is_used(op->cluster))
		note_image_before(op, node);
	operation_put_trial(op, json_string(node->name));
	operation_save(op);
	op->revision = store_revision(op->cluster->control->store);
	op->is_trial_untouched = true;
	op->has_chosen_trial = true;
	op->trial_ms = op->trial_ready_ms = 0;
	op->trial_breaks = 0;
	return false;
}

enum step_result trial_observe(struct operation *op)
{
	const struct node *tried = find_tried_node(op);

	for (const struct node *node = op->cluster->nodes; node; node = node->next) {
		const struct node_process *process = &node->process;

		/* What has ended one container may end them all (TRIAL-5). */
		if (process->restart[0] && trial_has_changed_pod(op, node) && !mutant(IGNORES_RESTARTS))
			return update_fail_for_node(op, node, process->failed ? process->exit : process->restart);
	}
	if (!tried || !trial_has_changed_pod(op, tried) || !tried->serving || tried->process.is_unready) {
		op->trial_breaks += op->trial_ready_ms > 0;
		op->trial_ready_ms = 0;
		return STEP_DONE;
	}
	/* While the platform cannot be asked, a restart would go unseen. */
	if (op->trial_ready_ms == 0 || tried->process.stop_obstacle)
		op->trial_ready_ms = control_now_ms();
	if (op->has_chosen_trial && has_stayed_ready(op))
		op->is_proven[tried->kind] = true;
	return STEP_DONE;
}

/*
 * Whether it is the change's fault that a serving node is not ready. A node that is catching up does not count, since
 * that may take hours with any change.
 */
static bool is_kept_unready(const struct operation *op, const struct node *node)
{
	if (node->process.has_unready_sidecar)
		return true;
	if (node->is_out_of_sync || node->process.stop_obstacle)
		return false;
	return node->process.is_unready && trial_has_changed_pod(op, node);
}

enum step_result trial_check_deadline(struct operation *op)
{
	const struct node *node = trial_find_unproven(op);
	uint64_t timeout_ms = op->cluster->control->trial_timeout_ms;
	char what[CONTROL_WHY_BYTES + 64];

	/* A pod that is ready for a minute at a time would neither prove the change nor meet the deadline. */
	if (node && op->trial_breaks > BREAKS_MAX)
		return update_fail_for_node(op, node, "its pod does not stay ready");
	if (!node || (node->serving && !is_kept_unready(op, node))) {
		op->trial_ms = 0;
		return STEP_WAIT;
	}
	if (op->trial_ms == 0)
		op->trial_ms = control_now_ms();
	if (control_now_ms() - op->trial_ms <= timeout_ms || mutant(TRIES_FOR_EVER))
		return STEP_WAIT;
	if (node->serving)
		return update_fail_for_node(op, node, "it serves, but a sidecar, probe or gate keeps its pod unready");
	snprintf(what, sizeof what, "it has not served for %llu s%s%s", (unsigned long long)(timeout_ms / 1000),
		 node->obstacle[0] ? ": " : "", node->obstacle);
	return update_fail_for_node(op, node, what);
}

/* The launcher takes a node's settings from the cluster's spec, so the earlier one stands in for it meanwhile. */
static int start_as_before(const struct operation *op, struct node *node, char *why)
{
	json_t *spec = json_incref(cluster_get_spec(node->cluster));

	node->start.takes_change = false;
	cluster_put_spec(node->cluster, json_incref(operation_get_spec_before(op)));
	int err = monitor_start_node(node, why);

	cluster_put_spec(node->cluster, spec);
	return err;
}

static bool may_start(const struct node *node, char *why)
{
	if (lifecycle_is_stopping_all(node->cluster)) {
		snprintf(why, CONTROL_WHY_BYTES, "all nodes are being stopped for an upgrade");
		return false;
	}
	/* A launcher without revisions can start only the programs that are installed now. */
	if (!revision_is_used(node->cluster) && !mutant(STARTS_BESIDE_TOO_OLD) &&
	    !feature_level_allows_new_node(node->cluster, why))
		return false;
	if (node->kind != NODE_BROKER || security_record_allows_brokers(node->cluster))
		return true;
	snprintf(why, CONTROL_WHY_BYTES, "waiting for the quorum, which stores the cluster's security settings");
	return false;
}

int trial_start_node(struct node *node, char *why)
{
	struct operation *op = update_find_running(node->cluster);

	if (!may_start(node, why)) {
		snprintf(node->obstacle, sizeof node->obstacle, "%s", why);
		return E_AGAIN;
	}
	revision_prepare_start(node);
	if (!tries_change(op) || operation_get_spec_after(op) || !update_lists_node(op, node))
		return monitor_start_node(node, why);
	bool is_tried = find_tried_node(op) == node || mutant(HEALS_WITH_CHANGE);

	/* After a crash, a trial that was not stored would be made again on a second node (TRIAL-1). */
	if (node_get_stale(node) && !(is_tried && store_is_durable(node->cluster->control->store, op->revision)))
		return start_as_before(op, node, why);
	if (is_tried)
		op->is_trial_untouched = false;
	if (operation_get_revision_after(op)) {
		node->start.revision = operation_get_revision_after(op);
		node->start.tries_image = op->type == &operation_upgrade_software;
	}
	return monitor_start_node(node, why);
}
