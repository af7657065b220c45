/* readiness.c - see readiness.h. */
#include "control/operations/readiness.h"

#include "control/feature_level.h"
#include "control/monitor.h"
#include "control/operations/operation.h"
#include "control/operations/plan.h"

#define TOO_OLD "runs a release that is too old for a rolling restart"

static struct unready_node judge_node(struct node *node, const struct meta *meta)
{
	const struct meta_broker *broker = meta && node->kind == NODE_BROKER ? meta_broker(meta, node->id) : NULL;

	if (node->is_too_old)
		return (struct unready_node){ .node = node, .what = TOO_OLD };
	if (operation_find_for_node(node))
		return (struct unready_node){ .node = node, .what = "is being healed" };
	if (!node->serving || !meta || node->unreachable)
		return (struct unready_node){ .node = node, .what = "is unavailable" };
	if (control_now_ms() < node->trusted_from_ms)
		return (struct unready_node){ .node = node, .what = "has just started" };
	if (node->process.is_evicted && !node->stop_requested)
		return (struct unready_node){ .node = node, .what = "is being evicted" };
	if (node->stop_requested || (broker && broker->stopping))
		return (struct unready_node){ .node = node, .what = "is stopping" };
	int lagging = broker ? plan_summarize_replicas(meta, node->id).lagging : 0;

	if (lagging == 0 && node->process.is_unready)
		return (struct unready_node){ .node = node, .what = "has a pod that is not ready" };
	return (struct unready_node){ lagging > 0 ? node : NULL, "is catching up", lagging };
}

struct unready_node readiness_find_other_unready(const struct cluster *cluster, const struct node *except)
{
	const struct meta *meta = monitor_metadata(cluster);
	struct unready_node unready = { 0 };

	for (struct node *node = cluster->nodes; node && !unready.node; node = node->next)
		if (node != except)
			unready = judge_node(node, meta);
		else if (node->process.stop_obstacle)
			unready = (struct unready_node){ .node = node, .what = node->process.stop_obstacle };
	return unready;
}

struct unready_node readiness_find_unready(const struct cluster *cluster, const struct node *except)
{
	const struct operation *op = except ? operation_find_for_node(except) : NULL;

	return op ? judge_node(op->node, NULL) : readiness_find_other_unready(cluster, except);
}

struct unready_node readiness_find_in_doubt(const struct cluster *cluster, const struct meta *meta)
{
	struct node *too_old = feature_level_find_too_old(cluster);

	if (too_old)
		return (struct unready_node){ .node = too_old, .what = TOO_OLD };
	for (struct node *node = cluster->nodes; node; node = node->next) {
		const char *what = plan_doubt_metadata(meta, node, control_now_ms());

		if (what)
			return (struct unready_node){ .node = node, .what = what };
	}
	return (struct unready_node){ 0 };
}
