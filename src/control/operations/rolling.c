/*
 * rolling.c - restarts the stale nodes of a cluster one at a time; see update.h.
 *
 * A node is stopped only while all others serve and are in sync. The operation then owns it (op->node), which keeps
 * healing away, until it serves again. A broker moves its leaderships when it is asked to stop.
 */
#include <stdio.h>
#include <string.h>

#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/operations/plan.h"
#include "control/operations/update.h"
#include "control/record.h"

#define STOP_TIMEOUT_MS 60000		/* then it is killed */
#define START_ERROR_MS 5000		/* for which the launcher may fail to start it */
#define START_TIMEOUT_MS 600000		/* for which it may be at work on that */
#define FAILED_STARTS_MAX 2

static bool is_listed_for_restart(const struct operation *op, const struct node *node)
{
	const json_t *names = record_get(op->record, "restarts");

	for (size_t i = 0; i < json_array_size(names); i++)
		if (strcmp(json_string_value(json_array_get(names, i)), node->name) == 0)
			return true;
	return false;
}

static void report(struct operation *op, const char *what, const struct node *node)
{
	size_t total = json_array_size(record_get(op->record, "restarts")), left = op->node != NULL;

	for (const struct node *other = op->cluster->nodes; other; other = other->next)
		left += other != op->node && node_has_flag(other, "stale");
	step_set_detail(op, "%s%zu of %zu restarted%s%s%s", record_get(op->record, "rollback") ? "rolling back: " : "",
			total - left, total, node ? "; " : "", node ? node->name : "", what);
}

static void own_node(struct operation *op, struct node *node)
{
	op->node = node;
	op->step_started_ms = control_now_ms();
	if (node) {
		node->failed_starts = 0;
		json_object_set_new(op->record, "node", json_string(node->name));
	} else {
		json_object_del(op->record, "node");
	}
	operation_save(op);
}

/* The nodes that were restarted become stale, and those that were not no longer are. */
static void begin_rollback(struct operation *op, const char *message)
{
	json_t *restarts = json_array();

	for (struct node *node = op->cluster->nodes; node; node = node->next) {
		bool stale = node == op->node || (is_listed_for_restart(op, node) && !node_has_flag(node, "stale"));

		node_set_flag(node, "stale", stale);
		if (stale)
			json_array_append_new(restarts, json_string(node->name));
	}
	json_object_set(op->cluster->record, "spec", record_get(op->record, "specBefore"));
	cluster_save(op->cluster);
	json_object_set_new(op->record, "restarts", restarts);
	json_object_set_new(op->record, "rollback", record_string(message));
	own_node(op, op->node);
}

static enum step_result give_up_node(struct operation *op, const char *what)
{
	struct launcher *launcher = op->cluster->control->launcher;
	char log[CONTROL_WHY_BYTES], message[3 * CONTROL_WHY_BYTES];

	launcher->calls->describe_log(launcher, op->node, log);
	snprintf(message, sizeof message, "%s did not come back: %s; see %s", op->node->name, what, log);
	if (record_get(op->record, "rollback") ||
	    json_equal(record_get(op->record, "specBefore"), record_get(op->cluster->record, "spec")))
		return step_fail(op, "NODE_FAILED", "%s", message);
	begin_rollback(op, message);
	return STEP_WAIT;
}

static enum step_result start_owned_node(struct operation *op)
{
	struct launcher *launcher = op->cluster->control->launcher;
	struct node *node = op->node;
	char why[CONTROL_WHY_BYTES];

	if (launcher->calls->volume_state(launcher, node) != VOLUME_FORMATTED) {
		own_node(op, NULL);	/* healing decides about its volume */
		return STEP_WAIT;
	}
	if (!node_has_flag(node, "stale") && node->process.failed && ++node->failed_starts >= FAILED_STARTS_MAX)
		return give_up_node(op, node->process.exit);
	int err = monitor_start_node(node, why);

	if (err != OK && step_elapsed_ms(op) > (err == E_AGAIN ? START_TIMEOUT_MS : START_ERROR_MS))
		return give_up_node(op, why);
	report(op, " is starting", node);
	return STEP_WAIT;
}

static enum step_result restart_owned_node(struct operation *op)
{
	struct node *node = op->node;

	if (!node->process.running)
		return start_owned_node(op);
	if (node_has_flag(node, "stale")) {
		monitor_stop_node(node, step_elapsed_ms(op) > STOP_TIMEOUT_MS);
		report(op, " is stopping", node);
		return STEP_WAIT;
	}
	if (node->frozen || node->unreachable)
		return give_up_node(op, "it does not respond");
	if (node->serving)
		own_node(op, NULL);
	return STEP_WAIT;
}

/* Reports the first node, other than `except`, that is not well. */
static bool are_others_ready(struct operation *op, const struct node *except)
{
	const struct meta *meta = monitor_metadata(op->cluster);

	for (const struct node *node = op->cluster->nodes; node; node = node->next) {
		const char *obstacle = NULL;

		if (operation_find_for_node(node))
			obstacle = " is being healed";
		else if (node == except)
			continue;
		else if (!node->serving || !meta)
			obstacle = " does not serve";
		else if (node->kind == NODE_BROKER && plan_summarize_replicas(meta, node->id).lagging > 0)
			obstacle = " is catching up";
		if (obstacle) {
			report(op, obstacle, node);
			return false;
		}
	}
	return true;
}

enum step_result update_restart_nodes(struct operation *op)
{
	struct node *next = op->cluster->nodes;

	if (op->node)
		return restart_owned_node(op);
	if (json_array_size(record_get(op->record, "restarts")) == 0) {
		step_set_detail(op, "no node needs a restart");
		return STEP_DONE;
	}
	while (next && !node_has_flag(next, "stale"))
		next = next->next;
	if (!are_others_ready(op, next))
		return STEP_WAIT;
	if (next) {
		own_node(op, next);
		return STEP_WAIT;
	}
	report(op, "", NULL);
	if (record_get(op->record, "rollback"))
		return step_fail(op, "ROLLED_BACK", "%s. The change was rolled back.",
				 record_text(op->record, "rollback"));
	return STEP_DONE;
}
