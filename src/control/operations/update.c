/* update.c - see update.h. */
#include "control/operations/update.h"

#include <limits.h>
#include <string.h>

#include "base/mutant.h"
#include "control/configuration.h"
#include "control/configuration_layer.h"
#include "control/feature_level.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/operations/revision.h"
#include "control/operations/security_record.h"
#include "control/operations/volumes.h"
#include "control/store/record.h"
#include "control/settings.h"

#define PREPARE_TIMEOUT_MS 600000
#define RESTORE_DELAY_MS 60000		/* after an update */

struct operation *update_find_running(const struct cluster *cluster)
{
	struct operation *op = cluster->operations;

	while (op && !(op->running && op->type->cluster_state && !op->type->urgent))
		op = op->next;
	return op;
}

struct node *update_find_stale_node(const struct cluster *cluster)
{
	struct node *node = cluster->nodes;

	while (node && !node_get_stale(node))
		node = node->next;
	return node;
}

void update_add_restart(struct operation *op, struct node *node)
{
	if (!update_lists_node(op, node))
		json_array_append_new(operation_get_restarts(op), json_string(node->name));
}

/* A new object: what only a restart would give the node under this spec. The volume's size needs none. */
static json_t *restart_settings(const struct node *node, json_t *spec)
{
	struct cluster trial_cluster = *node->cluster;
	struct node trial_node = *node;
	const char *name;
	json_t *value;
	void *next;

	/* Copies stand in for the node and its cluster. Other nodes give only their addresses, which no spec has. */
	trial_cluster.record = json_copy(node->cluster->record);
	trial_node.cluster = &trial_cluster;
	cluster_put_spec(&trial_cluster, json_incref(spec));
	json_t *settings = settings_for_node(&trial_node, INT_MAX);

	json_decref(trial_cluster.record);
	json_object_foreach_safe(settings, next, name, value)
		if (configuration_is_live(name))
			json_object_del(settings, name);
	json_object_del(settings, "log.dirs.max.bytes");
	return settings;
}

struct operation *update_begin(struct cluster *cluster, const struct operation_type *type, json_t *spec, json_t *source,
			       json_t *target)
{
	struct operation *op = operation_begin(cluster, type, NULL);
	json_t *current = cluster_get_spec(cluster);

	json_object_update_new(op->record, json_pack("{s:o, s:o, s:o, s:o, s:[]}", "source", source, "target", target,
						     "specBefore", json_deep_copy(current), "specAfter", spec,
						     "restarts"));
	for (struct node *node = cluster->nodes; node; node = node->next) {
		json_t *before = restart_settings(node, current), *after = restart_settings(node, spec);

		if (!json_equal(before, after))
			update_add_restart(op, node);
		json_decref(before);
		json_decref(after);
	}
	operation_put_changes_settings(op,
				       json_boolean(json_array_size(operation_get_restarts(op)) > 0));
	revision_begin_update(op);
	operation_save(op);
	return op;
}

bool update_may_begin_unasked(const struct cluster *cluster)
{
	if (!cluster_is_in_state(cluster, "ACTIVE") || feature_level_find_too_old(cluster))
		return false;
	return cluster->updated_ms == 0 || control_now_ms() - cluster->updated_ms >= RESTORE_DELAY_MS;
}

void update_restore_stale_nodes(struct cluster *cluster)
{
	if (!update_may_begin_unasked(cluster) || operation_find_active(cluster) ||
	    !update_can_restart_stale_node(cluster))
		return;
	struct operation *op = update_begin(cluster, &operation_restore_settings,
					    json_deep_copy(cluster_get_spec(cluster)), json_object(),
					    json_object());

	for (struct node *node = cluster->nodes; node; node = node->next)
		if (node_get_stale(node))
			update_add_restart(op, node);
}

/* As in MSK, a dynamic value that overrides the configuration does not fail the operation. */
static void report_effect(struct operation *op)
{
	const struct meta *meta = monitor_metadata(op->cluster);
	json_t *overridden = meta ? configuration_layer_list_overridden(op->cluster, meta, NULL) : NULL;

	if (json_array_size(overridden) > 0)
		step_set_detail(op, "%s", record_text(json_array_get(overridden, 0), "message"));
	else
		step_set_detail(op, "the settings that need no restart are in force");
	json_decref(overridden);
}

enum step_result update_apply_settings(struct operation *op)
{
	if (!operation_get_settings_requested(op)) {
		if (!step_need_metadata(op))	/* see catch_up.h */
			return STEP_WAIT;
		operation_put_settings_requested(op, json_true());
		operation_save(op);
		configuration_layer_request_write(op->cluster);
	}
	if (configuration_layer_is_due(op->cluster)) {
		step_set_detail(op, "waiting for the cluster's quorum to accept the settings");
		return STEP_WAIT;
	}
	report_effect(op);
	return STEP_DONE;
}

static void note_undone_change(const struct operation *op, bool succeeded)
{
	struct cluster *cluster = op->cluster;

	if (succeeded && op->type != &operation_restore_settings)
		cluster_drop_undone_change(cluster);
	/* A template is reported for as long as the values have it. */
	if (strcmp(operation_get_rollback_code(op), "NODE_FAILED") == 0 && op->type != &operation_update_pod_template &&
	    (update_changes_settings(op) || operation_get_revision_after(op)))
		cluster_put_undone_change(cluster, json_pack("{s:o, s:I}", "message",
			json_sprintf("%s: %s", op->type->name, operation_get_rollback(op)),
			"ms", (json_int_t)control_steady_ms(cluster->control)));
	cluster_save(cluster);
}

/* Nodes that are still stale stay so; see update_restore_stale_nodes(). */
void update_end(struct operation *op, bool succeeded)
{
	note_undone_change(op, succeeded);
	revision_end_update(op, succeeded);
	op->node = NULL;
	operation_drop_node(op);
	operation_drop_spec_before(op);
	operation_save(op);
	op->cluster->updated_ms = control_now_ms();
	if (succeeded)
		cluster_advance_version(op->cluster);
}

static enum step_result prepare_brokers(struct operation *op)
{
	struct launcher *launcher = op->cluster->control->launcher;
	enum step_result result = STEP_DONE;
	char why[CONTROL_WHY_BYTES];
	bool has_grown = volumes_find_largest_gib(op->cluster) >= spec_get_volume_size(cluster_get_spec(op->cluster));

	step_set_detail(op, "the volumes and addresses are ready");
	for (struct node *node = op->cluster->nodes; node && launcher->calls->prepare_node; node = node->next) {
		int err = node->kind == NODE_BROKER ? launcher->calls->prepare_node(launcher, node, why) : OK;

		/* A volume grows only while it is mounted, and a broker that is down must not hold the others up. */
		if (err == OK || (err == E_AGAIN && !node->serving && has_grown))
			continue;
		step_set_detail(op, "%s: %s", node->name, why);
		result = STEP_WAIT;
		if (err != E_AGAIN || step_elapsed_ms(op) > PREPARE_TIMEOUT_MS)
			return step_fail(op, "PREPARATION_FAILED", "%s: %s", node->name, why);
	}
	return result;
}

/* Brokers whose volumes grow only while they are stopped. */
static enum step_result restart_if_listed(struct operation *op)
{
	if (json_array_size(operation_get_restarts(op)) > 0)
		return update_restart_nodes(op);
	step_set_detail(op, "no node needs a restart");
	return STEP_DONE;
}

static void release_names(void *names)
{
	json_decref(names);
}

/*
 * The control plane of an earlier release may have begun the upgrade, and restarted nodes with its own programs. Each
 * of those restarts once more, and only once, since the installed programs may still be the earlier ones.
 */
static enum step_result upgrade_nodes(struct operation *op)
{
	if (!op->state) {
		op->state = json_object();
		op->release_state = release_names;
	}
	json_t *restarted_here = op->state;

	for (struct node *node = op->cluster->nodes; node && op->is_resumed; node = node->next) {
		if (json_object_get(restarted_here, node->name) || !update_lists_node(op, node))
			continue;
		if (revision_is_node_behind(node))
			node_mark_stale(node, true);
		if (node_get_stale(node))
			json_object_set_new(restarted_here, node->name, json_true());
	}
	return update_restart_nodes(op);
}

/* SECURE-3. Every update that can change a security setting has this step. */
static enum step_result restart_and_record(struct operation *op)
{
	enum step_result result = update_restart_nodes(op);

	if (result != STEP_DONE)
		return result;
	if (!security_record_is_due(op->cluster) || mutant(COMPLETES_BEFORE_RECORD))
		return STEP_DONE;
	step_set_detail(op, "waiting for the cluster's quorum to store the security settings");
	return STEP_WAIT;
}

#define PREPARE \
	{ \
		"PREPARE_BROKERS", prepare_brokers, STEP_LONG_TIMEOUT_S \
	}
#define RESTART \
	{ \
		"RESTART_NODES", restart_and_record, STEP_LONG_TIMEOUT_S \
	}
#define APPLY { "APPLY_SETTINGS", update_apply_settings, STEP_TIMEOUT_S }

static const struct step restart_steps[] = { RESTART, { 0 } };
static const struct step upgrade_steps[] = { { "RESTART_NODES", upgrade_nodes, STEP_LONG_TIMEOUT_S }, { 0 } };
static const struct step template_steps[] = {
	{ "RESTART_NODES", revision_restart_outdated_nodes, STEP_LONG_TIMEOUT_S },
	{ 0 },
};
static const struct step live_steps[] = {
	PREPARE, { "RESTART_NODES", restart_if_listed, STEP_LONG_TIMEOUT_S }, APPLY, { 0 },
};
static const struct step connectivity_steps[] = { PREPARE, RESTART, { 0 } };
/* The live settings come last, so that a configuration with which brokers do not start never deletes a record. */
static const struct step settings_steps[] = { RESTART, APPLY, { 0 } };

#define UPDATE(type_name, table) \
	{ .name = (type_name), .state_prefix = "UPDATE", .cluster_state = "UPDATING", .steps = (table), \
	  .prepare = update_prepare, .undo = update_undo, .on_end = update_end }

const struct operation_type operation_update_type = UPDATE("UPDATE_BROKER_TYPE", restart_steps);
const struct operation_type operation_update_version = UPDATE("UPDATE_CLUSTER_KAFKA_VERSION", settings_steps);
const struct operation_type operation_update_configuration = UPDATE("UPDATE_CLUSTER_CONFIGURATION", settings_steps);
const struct operation_type operation_update_backup = UPDATE("UPDATE_BACKUP", settings_steps);
const struct operation_type operation_update_monitoring = UPDATE("UPDATE_MONITORING", restart_steps);
const struct operation_type operation_update_broker_storage = UPDATE("INCREASE_BROKER_STORAGE", live_steps);
const struct operation_type operation_update_storage = UPDATE("UPDATE_STORAGE", live_steps);
const struct operation_type operation_update_connectivity = UPDATE("UPDATE_CONNECTIVITY", connectivity_steps);
const struct operation_type operation_update_security = UPDATE("UPDATE_SECURITY", restart_steps);
const struct operation_type operation_upgrade_software = UPDATE("UPGRADE_SOFTWARE", upgrade_steps);
const struct operation_type operation_restore_settings = UPDATE("RESTORE_SETTINGS", restart_steps);
const struct operation_type operation_update_pod_template = UPDATE("UPDATE_POD_TEMPLATE", template_steps);
const struct operation_type operation_reboot = {
	.name = "REBOOT_NODE", .state_prefix = "REBOOT", .cluster_state = "REBOOTING_BROKER", .steps = restart_steps,
	.prepare = update_prepare, .undo = update_undo, .on_end = update_end,
};
