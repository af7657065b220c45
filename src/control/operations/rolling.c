/*
 * rolling.c - restarts the stale nodes of a cluster one at a time; see update.h.
 *
 * A node is stopped only while all others serve and are in sync. The operation then owns it (op->node), which keeps
 * healing away, until it serves again. A broker moves its leaderships when it is asked to stop.
 */
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/operations/readiness.h"
#include "control/operations/trial.h"
#include "control/operations/update.h"
#include "control/store/record.h"

#define START_ERROR_MS 5000		/* for which the launcher may fail to start a node */
#define START_TIMEOUT_MS UINT64_C(600000)	/* for which it may be at work on that, unless it is a trial */
#define FAILED_STARTS_MAX 2
/* Between two brokers. A client that has lost all its connections before it needed a new one takes the cluster for
 * gone, and librdkafka can then hang in a transaction. This lets the first broker lead again before the third stops. */
#define RECONNECT_MS 3000

static void report(struct operation *op, const char *what, const struct node *node)
{
	int total = 0, left = 0;

	for (const struct node *other = op->cluster->nodes; other; other = other->next) {
		bool is_left = other == op->node || node_get_stale(other);

		if (op->type == &operation_update_pod_template && !operation_is_rolling_back(op))
			is_left |= other->process.is_outdated;
		left += is_left;
		if (is_left || update_lists_node(op, other))
			total++;
	}
	step_set_detail(op, "%s%d of %d restarted%s%s%s%s", operation_is_rolling_back(op) ? "rolling back: " : "",
			total - left, total, node ? "; " : "", node ? node->name : "", node ? " " : "", what);
}

enum step_result update_fail_for_node(struct operation *op, const struct node *node, const char *what)
{
	struct launcher *launcher = op->cluster->control->launcher;
	char log[CONTROL_WHY_BYTES];

	launcher->calls->describe_log(launcher, node, log);
	return step_fail(op, "NODE_FAILED", "%s did not come back: %s; see %s", node->name, what, log);
}

static enum step_result start_owned_node(struct operation *op)
{
	struct launcher *launcher = op->cluster->control->launcher;
	struct node *node = op->node;
	char why[CONTROL_WHY_BYTES];

	if (launcher->calls->volume_state(launcher, node) != VOLUME_FORMATTED) {
		operation_own_node(op, NULL);	/* healing decides about its volume */
		return STEP_WAIT;
	}
	if (node->stop_requested)	/* however long that took, the start has all its time */
		step_restart_clock(op);
	if (monitor_take_failed_exit(node) && !node_get_stale(node) &&
	    ++node->failed_starts >= FAILED_STARTS_MAX)
		return update_fail_for_node(op, node, node->process.exit);
	int err = trial_start_node(node, why);
	bool is_overdue = step_elapsed_ms(op) > START_TIMEOUT_MS && !trial_is_unproven(node);

	if (err != OK && (err == E_AGAIN ? is_overdue : step_elapsed_ms(op) > START_ERROR_MS))
		return update_fail_for_node(op, node, why);
	report(op, "is starting", node);
	return STEP_WAIT;
}

static enum step_result restart_owned_node(struct operation *op)
{
	struct node *node = op->node;

	if (!node->process.running)
		return start_owned_node(op);
	if (node->stop_requested) {
		monitor_shut_down_node(node);
		report(op, "is stopping", node);
		return STEP_WAIT;
	}
	/* If it is stale, the decision to stop it was made on facts from before a restart or a rollback. */
	if (node->serving || node_get_stale(node) || node->volume_lost)
		operation_own_node(op, NULL);
	else if (node->frozen || node->unreachable)
		return update_fail_for_node(op, node, "it does not respond");
	else
		report(op, "is starting", node);
	return STEP_WAIT;
}

/* A stale node that holds up the others goes first: its settings may be the cause. */
static struct node *choose_next_node(const struct cluster *cluster)
{
	struct unready_node unready = readiness_find_unready(cluster, NULL);

	return unready.node && node_get_stale(unready.node) ? unready.node : update_find_stale_node(cluster);
}

static struct node *choose_next_for_update(const struct operation *op)
{
	struct node *unproven = trial_find_unproven(op);

	if (unproven && node_get_stale(unproven))
		return unproven;
	/* An earlier change may be what keeps this node down. Tried elsewhere, a bad one would cost a second node. */
	for (struct node *node = op->cluster->nodes; node; node = node->next)
		if (update_found_stale(op, node) && !node->serving)
			return node;
	return choose_next_node(op->cluster);
}

static struct unready_node find_obstacle(const struct cluster *cluster, struct node *next)
{
	struct launcher *launcher = cluster->control->launcher;

	if (next && launcher->calls->volume_state(launcher, next) == VOLUME_TERMINATING)
		return (struct unready_node){ .node = next, .what = "would lose its volume, which is being deleted" };
	if (next && !next->process.running)
		return (struct unready_node){ .node = next, .what = "is being healed" };
	return readiness_find_unready(cluster, next);
}

bool update_can_restart_stale_node(const struct cluster *cluster)
{
	return update_find_stale_node(cluster) && !find_obstacle(cluster, choose_next_node(cluster)).node;
}

static bool is_due_to_launcher(struct unready_node obstacle)
{
	const struct node_process *process = &obstacle.node->process;

	return process->stop_obstacle || process->is_evicted || process->is_unready;
}

static bool waits_for_clients(const struct operation *op, const struct node *next)
{
	const struct meta *meta = monitor_metadata(op->cluster);

	if (next->kind != NODE_BROKER || !meta || meta->topics_n == 0 || step_elapsed_ms(op) >= RECONNECT_MS)
		return false;
	for (const struct node *node = op->cluster->nodes; node; node = node->next)
		if (node->kind == NODE_BROKER && update_lists_node(op, node) && !node_get_stale(node))
			return true;
	return false;
}

static enum step_result restart_next_node(struct operation *op)
{
	struct node *next = choose_next_for_update(op);
	bool is_admitted = !next || trial_admit(op, next);

	if (!next && json_array_size(operation_get_restarts(op)) == 0) {
		step_set_detail(op, "no node needs a restart");
		return STEP_DONE;
	}
	struct unready_node obstacle = find_obstacle(op->cluster, next);
	struct node *unproven = trial_find_unproven(op);

	if (!obstacle.node && unproven && unproven != next)
		obstacle = (struct unready_node){ .node = unproven,
						  .what = "must run successfully for a trial period (change-trial-s)" };
	/* A rollback is complete when no node has the wrong settings, whatever else is wrong with them. */
	if (!next && (!obstacle.node || operation_is_rolling_back(op))) {
		report(op, "", NULL);
		return STEP_DONE;
	}
	if (obstacle.node) {
		report(op, obstacle.what, obstacle.node);
		op->is_held_up = obstacle.node == unproven || is_due_to_launcher(obstacle);
		if (obstacle.lagging > 0)
			step_note_progress(op, -obstacle.lagging);
		return STEP_WAIT;
	}
	if (!is_admitted) {
		report(op, "is next", next);
		return STEP_WAIT;
	}
	if (waits_for_clients(op, next)) {
		report(op, "waits for clients to reconnect", next);
		return STEP_WAIT;
	}
	operation_own_node(op, next);
	next->failed_starts = 0;
	monitor_shut_down_node(next);
	report(op, "is stopping", next);
	return STEP_WAIT;
}

enum step_result update_restart_nodes(struct operation *op)
{
	enum step_result result = op->node ? restart_owned_node(op) : restart_next_node(op);

	return result == STEP_WAIT ? trial_check_deadline(op) : result;
}
