/* update.c - see update.h. */
#include "control/operations/update.h"

#include <limits.h>
#include <string.h>

#include "control/configuration.h"
#include "control/launcher/launcher.h"
#include "control/operations/broker_steps.h"
#include "control/record.h"
#include "control/settings.h"

#define PREPARE_TIMEOUT_MS 600000

struct operation *update_find_running(const struct cluster *cluster)
{
	struct operation *op = cluster->operations;

	while (op && !(op->running && op->type->cluster_state && !op->type->urgent))
		op = op->next;
	return op;
}

void update_add_restart(struct operation *op, struct node *node)
{
	if (node_has_flag(node, "stale"))
		return;
	node_set_flag(node, "stale", true);
	json_array_append_new(record_get(op->record, "restarts"), json_string(node->name));
}

/* The size of the volume is left out, because it is changed without a restart. */
static json_t *restart_settings(const struct node *node)
{
	json_t *settings = settings_for_node(node, INT_MAX);

	json_object_del(settings, "log.dirs.max.bytes");
	return settings;
}

struct operation *update_begin(struct cluster *cluster, const struct operation_type *type, json_t *spec, json_t *source,
			       json_t *target)
{
	struct operation *op = operation_begin(cluster, type, NULL);
	json_t *before = json_object();

	json_object_update_new(op->record, json_pack("{s:o, s:o, s:O, s:[]}", "source", source, "target", target,
						     "specBefore", record_get(cluster->record, "spec"), "restarts"));
	for (const struct node *node = cluster->nodes; node; node = node->next)
		json_object_set_new(before, node->name, restart_settings(node));
	json_object_set_new(cluster->record, "spec", spec);
	for (struct node *node = cluster->nodes; node; node = node->next) {
		json_t *after = restart_settings(node);

		if (!json_equal(after, json_object_get(before, node->name)))
			update_add_restart(op, node);
		json_decref(after);
	}
	json_decref(before);
	cluster_save(cluster);
	operation_save(op);
	return op;
}

enum step_result update_apply_settings(struct operation *op)
{
	const json_t *spec = record_get(op->cluster->record, "spec");
	json_t *before = json_copy(record_get(op->record, "specBefore"));

	if (!before) {			/* a creation */
		before = json_copy((json_t *)spec);
		json_object_del(before, "serverProperties");
	}
	json_t *changes = configuration_dynamic_changes(before, spec);
	enum step_result result = step_alter_configs(op, NULL, changes);

	if (result == STEP_DONE)
		step_set_detail(op, "%zu setting%s changed without a restart", json_object_size(changes),
				json_object_size(changes) == 1 ? "" : "s");
	json_decref(changes);
	json_decref(before);
	return result;
}

enum step_result update_rebalance(struct operation *op)
{
	if (strcmp(record_text(op->cluster->record, "spec.rebalancing.status"), "PAUSED") != 0)
		return step_rebalance(op, &(struct rebalance_options){ .balance = true });
	step_set_detail(op, "rebalancing is paused");
	return STEP_DONE;
}

void update_end(struct operation *op, bool succeeded)
{
	for (struct node *node = op->cluster->nodes; node; node = node->next)
		node_set_flag(node, "stale", false);
	op->node = NULL;
	json_object_del(op->record, "node");
	json_object_del(op->record, "specBefore");
	operation_save(op);
	if (succeeded)
		cluster_advance_version(op->cluster);
}

/* A change that the launcher cannot make is taken back. No node has been restarted for it yet. */
static enum step_result prepare_brokers(struct operation *op)
{
	struct launcher *launcher = op->cluster->control->launcher;
	enum step_result result = STEP_DONE;
	char why[CONTROL_WHY_BYTES];

	step_set_detail(op, "the volumes and addresses are ready");
	for (struct node *node = op->cluster->nodes; node && launcher->calls->prepare_node; node = node->next) {
		int err = node->kind == NODE_BROKER ? launcher->calls->prepare_node(launcher, node, why) : OK;

		if (err == OK)
			continue;
		step_set_detail(op, "%s: %s", node->name, why);
		result = STEP_WAIT;
		if (err != E_AGAIN || step_elapsed_ms(op) > PREPARE_TIMEOUT_MS) {
			json_object_set(op->cluster->record, "spec", record_get(op->record, "specBefore"));
			cluster_save(op->cluster);
			return step_fail(op, "PREPARATION_FAILED", "%s: %s", node->name, why);
		}
	}
	return result;
}

static const struct step restart_steps[] = { { "RESTART_NODES", update_restart_nodes, 0 }, { 0 } };
static const struct step live_steps[] = {
	{ "PREPARE_BROKERS", prepare_brokers, 0 }, { "APPLY_SETTINGS", update_apply_settings, 0 }, { 0 },
};
static const struct step connectivity_steps[] = {
	{ "PREPARE_BROKERS", prepare_brokers, 0 }, { "RESTART_NODES", update_restart_nodes, 0 }, { 0 },
};
/* The restarts come first, so that their rollback has no dynamic setting to undo. */
static const struct step settings_steps[] = {
	{ "RESTART_NODES", update_restart_nodes, 0 }, { "APPLY_SETTINGS", update_apply_settings, 0 }, { 0 },
};
static const struct step rebalance_steps[] = { { "REBALANCE", update_rebalance, 0 }, { 0 } };

#define UPDATE(type_name, table) \
	{ .name = (type_name), .state_prefix = "UPDATE", .cluster_state = "UPDATING", .steps = (table), \
	  .on_end = update_end }

const struct operation_type operation_update_type = UPDATE("UPDATE_BROKER_TYPE", restart_steps);
const struct operation_type operation_update_version = UPDATE("UPDATE_CLUSTER_KAFKA_VERSION", settings_steps);
const struct operation_type operation_update_configuration = UPDATE("UPDATE_CLUSTER_CONFIGURATION", settings_steps);
const struct operation_type operation_update_monitoring = UPDATE("UPDATE_MONITORING", restart_steps);
const struct operation_type operation_update_broker_storage = UPDATE("INCREASE_BROKER_STORAGE", live_steps);
const struct operation_type operation_update_storage = UPDATE("UPDATE_STORAGE", live_steps);
const struct operation_type operation_update_connectivity = UPDATE("UPDATE_CONNECTIVITY", connectivity_steps);
const struct operation_type operation_update_rebalancing = UPDATE("UPDATE_REBALANCING", rebalance_steps);
const struct operation_type operation_update_security = UPDATE("UPDATE_SECURITY", restart_steps);
const struct operation_type operation_upgrade_software = UPDATE("UPGRADE_SOFTWARE", restart_steps);
const struct operation_type operation_reboot = {
	.name = "REBOOT_NODE", .state_prefix = "REBOOT", .cluster_state = "REBOOTING_BROKER", .steps = restart_steps,
	.on_end = update_end,
};
