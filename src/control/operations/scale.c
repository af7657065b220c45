/*
 * scale.c - the operations that add and remove brokers; see update.h.
 *
 * Broker ids are always 1 to N, dealt to the zones in turn, so the highest ids are the highest of each zone. Healing
 * leaves a node alone while it is `transient`: before it first serves, and from its last stop on.
 */
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/operations/broker_steps.h"
#include "control/operations/plan.h"
#include "control/operations/update.h"
#include "control/record.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define START_TIMEOUT_S 120
#define STOP_TIMEOUT_MS 60000		/* then a broker is killed */

static int target_count(const struct operation *op)
{
	return (int)record_int(op->record, "target.numberOfBrokerNodes");
}

static bool is_surplus(const struct operation *op, const struct node *node)
{
	return node->kind == NODE_BROKER && node->id > target_count(op);
}

/* ---- adding ---- */

static enum step_result allocate_brokers(struct operation *op)
{
	struct launcher *launcher = op->cluster->control->launcher;
	char why[CONTROL_WHY_BYTES];

	while (cluster_count_brokers(op->cluster) < target_count(op)) {
		struct node *node = cluster_add_broker(op->cluster);
		int err = launcher->calls->allocate_node(launcher, node, why);

		if (err != OK) {
			cluster_remove_node(node);
			return err == E_AGAIN ? STEP_WAIT : step_fail(op, "ALLOCATION_FAILED", "%s", why);
		}
		node_set_flag(node, "transient", true);
		monitor_add_node(node);
	}
	return STEP_DONE;
}

static enum step_result start_new_brokers(struct operation *op)
{
	int starting = 0;

	for (struct node *node = op->cluster->nodes; node; node = node->next) {
		if (node->serving)
			node_set_flag(node, "transient", false);
		if (node_has_flag(node, "transient") && lifecycle_ensure_node_runs(op, node) == STEP_FAILED)
			return STEP_FAILED;
		starting += node_has_flag(node, "transient");
	}
	step_set_detail(op, "%d of %d brokers serve", target_count(op) - starting, target_count(op));
	return starting == 0 ? STEP_DONE : STEP_WAIT;
}

/* After a failure the brokers that are there stay, and are healed. */
static void end_scaling(struct operation *op, bool succeeded)
{
	for (struct node *node = op->cluster->nodes; node; node = node->next)
		node_set_flag(node, "transient", false);
	json_object_set_new(record_get(op->cluster->record, "spec"), "numberOfBrokerNodes",
			    json_integer(cluster_count_brokers(op->cluster)));
	cluster_save(op->cluster);
	update_end(op, succeeded);
}

const struct operation_type operation_add_brokers = {
	.name = "INCREASE_BROKER_COUNT", .state_prefix = "UPDATE", .cluster_state = "UPDATING", .on_end = end_scaling,
	.steps = (const struct step[]){
		{ "ALLOCATE", allocate_brokers, START_TIMEOUT_S },
		{ "START_BROKERS", start_new_brokers, START_TIMEOUT_S },
		{ "REBALANCE", update_rebalance, 0 },
		{ 0 },
	},
};

/* ---- removing ---- */

static enum step_result drain_brokers(struct operation *op)
{
	int32_t ids[CLUSTER_BROKERS_MAX];
	struct rebalance_options options = { .drained = ids };

	for (struct node *node = op->cluster->nodes; node; node = node->next)
		if (is_surplus(op, node))
			ids[options.drained_n++] = node->id;
	return step_rebalance(op, &options);
}

/* A topic that was created since the drain may have replicas there; healing then starts what was stopped. */
static bool drain_again_if_needed(struct operation *op, const struct meta *meta)
{
	bool needed = false;

	for (const struct node *node = op->cluster->nodes; node; node = node->next)
		needed |= is_surplus(op, node) && plan_summarize_replicas(meta, node->id).total > 0;
	for (struct node *node = op->cluster->nodes; node && needed; node = node->next)
		node_set_flag(node, "transient", false);
	if (needed)
		operation_start_over(op);
	return needed;
}

static enum step_result stop_brokers(struct operation *op)
{
	const struct meta *meta = monitor_metadata(op->cluster);
	enum step_result result = STEP_DONE;

	if (!meta || drain_again_if_needed(op, meta))
		return STEP_WAIT;
	for (struct node *node = op->cluster->nodes; node; node = node->next) {
		const struct meta_broker *broker = meta_broker(meta, node->id);

		if (!is_surplus(op, node))
			continue;
		if (operation_find_for_node(node))
			operation_abort(operation_find_for_node(node), "the broker is being removed");
		node_set_flag(node, "transient", true);
		monitor_stop_node(node, step_elapsed_ms(op) > STOP_TIMEOUT_MS);
		if (node->process.running || (broker && broker->registered)) {
			step_set_detail(op, "waiting for %s to stop", node->name);
			result = STEP_WAIT;
		}
	}
	if (result == STEP_DONE)
		step_set_detail(op, "the drained brokers have stopped");
	return result;
}

/* Whether it worked is read from the metadata. */
static int16_t ignore_error(const void *response, struct str *ret_message)
{
	(void)response;
	(void)ret_message;
	return KAFKA_NONE;
}

/* An unregistered broker gets no replicas, so the same metadata shows for good that its volume is not needed. */
static enum step_result remove_brokers(struct operation *op)
{
	struct launcher *launcher = op->cluster->control->launcher;
	const struct meta *meta = monitor_metadata(op->cluster);
	struct node *node = cluster_find_node(op->cluster, NODE_BROKER, cluster_count_brokers(op->cluster));
	char why[CONTROL_WHY_BYTES];

	if (!is_surplus(op, node))
		return STEP_DONE;
	if (!meta || drain_again_if_needed(op, meta))
		return STEP_WAIT;
	const struct meta_broker *broker = meta_broker(meta, node->id);

	if (node->process.running || (broker && broker->registered)) {	/* started by a resume */
		operation_start_over(op);
		return STEP_WAIT;
	}
	if (broker && broker->state.present) {
		step_call_broker(op, KAFKA_UNREGISTER_BROKER, 0, &(struct unregister_broker_request){ node->id },
				 ignore_error);
		return STEP_WAIT;
	}
	operation_release_state(op);
	int err = launcher->calls->destroy_node(launcher, node, why);

	if (err == E_AGAIN)
		step_set_detail(op, "%s", why);
	if (err != OK)
		return err == E_AGAIN ? STEP_WAIT : step_fail(op, "DELETE_FAILED", "%s", why);
	step_set_detail(op, "%s is deleted", node->name);
	operation_forget_node(node);
	monitor_remove_node(node);
	cluster_remove_node(node);
	return STEP_WAIT;
}

const struct operation_type operation_remove_brokers = {
	.name = "DECREASE_BROKER_COUNT", .state_prefix = "UPDATE", .cluster_state = "UPDATING", .on_end = end_scaling,
	.steps = (const struct step[]){
		{ "MOVE_PARTITIONS", drain_brokers, 0 },
		{ "STOP_BROKERS", stop_brokers, 0 },
		{ "REMOVE_BROKERS", remove_brokers, 0 },
		{ 0 },
	},
};
