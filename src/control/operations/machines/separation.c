/* separation.c - see separation.h. */
#include "control/operations/machines/separation.h"

#include "base/minmax.h"
#include "base/mutant.h"
#include "control/monitor.h"
#include "control/operations/machines/placement.h"
#include "control/operations/operation.h"
#include "control/operations/plan.h"
#include "control/operations/readiness.h"

#define CHOICE_INTERVAL_MS 2000
#define SEARCH_MS 300000		/* for one node; another may be in a zone that has room */
#define FIRST_PAUSE_MS INT64_C(900000)
#define PAUSE_STEPS_MAX INT64_C(8)
#define FORGET_MS (24 * INT64_C(3600000))

static bool shares_machine(const struct node *node, const struct meta *meta)
{
	char unused[CONTROL_WHY_BYTES];

	return placement_describe_shared_machine(node, meta, unused);
}

/* APART-2 */
static bool is_pausing(const struct node *node)
{
	int64_t steps = clamp(node_get_separations(node) - 1, INT64_C(0), PAUSE_STEPS_MAX);

	if (mutant(SEPARATES_IN_CIRCLES))
		return false;
	return control_is_within(node->cluster->control, node_get_separated_ms(node), FIRST_PAUSE_MS << 2 * steps);
}

static void forget_old_restarts(struct node *node, const struct meta *meta)
{
	if (node_get_separations(node) == 0 || shares_machine(node, meta))
		return;
	if (control_is_within(node->cluster->control, node_get_separated_ms(node), FORGET_MS))
		return;
	node_drop_separations(node);
	node_drop_separated_ms(node);
	cluster_save(node->cluster);
}

static bool is_candidate(const struct node *node, const struct meta *meta)
{
	/* A local volume cannot follow its node, and a deleted claim would be removed when its pod ends. */
	if (node->process.has_local_volume || node->volume_terminating)
		return false;
	if (is_pausing(node) || !shares_machine(node, meta))
		return false;
	/* Nobody has asked for this restart, so it must stop no partition (APART-1). */
	return node->kind == NODE_QUORUM || plan_summarize_replicas(meta, node->id).needed == 0;
}

/* A placeholder could take the room or the quota that such a node needs to start. */
static bool is_any_node_down(const struct control *control)
{
	for (const struct cluster *cluster = control->clusters; cluster; cluster = cluster->next)
		for (const struct node *node = cluster->nodes; node; node = node->next)
			if (!node->process.running && !cluster_is_in_state(cluster, "FAILED"))
				return true;
	return false;
}

/* The candidate whose last search is the longest ago, or NULL. */
static struct node *choose_node(struct cluster *cluster, const struct meta *meta)
{
	struct node *chosen = NULL;

	for (struct node *node = cluster->nodes; node; node = node->next) {
		forget_old_restarts(node, meta);
		if (chosen && node->room_missed_ms >= chosen->room_missed_ms)
			continue;
		if (is_candidate(node, meta))
			chosen = node;
	}
	if (!chosen || is_any_node_down(cluster->control) || readiness_find_unready(cluster, NULL).node)
		return NULL;
	return chosen;
}

static struct node *find_searching_node(const struct cluster *cluster)
{
	return cluster_find_node(cluster, cluster->separation.kind, cluster->separation.id);
}

static void renew_choice(struct cluster *cluster, const struct meta *meta)
{
	struct separation *search = &cluster->separation;
	struct node *previous = find_searching_node(cluster);

	if (previous && control_now_ms() - search->began_ms >= SEARCH_MS)
		previous->room_missed_ms = control_now_ms();
	const struct node *node = choose_node(cluster, meta);

	if (node != previous)
		*search = (struct separation){ .began_ms = control_now_ms() };
	search->chosen_ms = control_now_ms();
	if (!node)
		return;
	search->kind = node->kind;
	search->id = node->id;
	search->peers = placement_find_peers(node, meta);
}

void separation_update(struct cluster *cluster)
{
	struct launcher *launcher = cluster->control->launcher;
	const struct meta *meta = monitor_metadata(cluster);
	struct separation *search = &cluster->separation;

	if (!launcher->calls->has_room_apart)
		return;
	if (!meta || !cluster_is_in_state(cluster, "ACTIVE") || operation_find_active(cluster)) {
		*search = (struct separation){ .chosen_ms = control_now_ms() };
		return;
	}
	if (control_now_ms() - search->chosen_ms >= CHOICE_INTERVAL_MS)
		renew_choice(cluster, meta);
	struct node *node = find_searching_node(cluster);

	search->has_room = node && launcher->calls->has_room_apart(launcher, node, search->peers);
}

bool separation_may_restart(const struct node *node)
{
	const struct meta *meta = monitor_metadata(node->cluster);

	if (!node->cluster->separation.has_room || find_searching_node(node->cluster) != node || !meta)
		return false;
	if (!node->serving || node->process.is_evicted)
		return false;
	return is_candidate(node, meta) && !readiness_find_other_unready(node->cluster, node).node;
}

void separation_note_restart(struct node *node)
{
	node_put_separations(node, json_integer(node_get_separations(node) + 1));
	node_put_separated_ms(node, json_integer(control_steady_ms(node->cluster->control)));
	cluster_save(node->cluster);
}
