/* lost_machine.c - see lost_machine.h. */
#include "control/operations/machines/lost_machine.h"

#include <stdio.h>

#include "base/minmax.h"
#include "base/mutant.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/operations/plan.h"
#include "control/operations/readiness.h"
#include "control/operations/trial.h"
#include "control/operations/machines/placement.h"
#include "control/store/store.h"

static bool is_machine_missing(const struct node *node)
{
	if (node->process.is_unmounted)
		return true;
	return node->process.is_unplaced && !node->process.is_machine_deleted;
}

static bool is_machine_of_peer_missing(const struct node *node)
{
	for (const struct node *other = node->cluster->nodes; other; other = other->next) {
		if (other == node || other->kind != node->kind)
			continue;
		if (is_machine_missing(other) && !json_equal(node_json_machine(other), node_json_machine(node)))
			return true;
	}
	return false;
}

static bool are_many_missing(const struct control *control)
{
	json_t *all = json_object(), *missing = json_object();

	for (const struct cluster *cluster = control->clusters; cluster; cluster = cluster->next) {
		for (const struct node *node = cluster->nodes; node; node = node->next) {
			const char *machine = node_get_machine(node);

			if (machine[0])
				json_object_set_new(all, machine, json_true());
			if (is_machine_missing(node))
				json_object_set_new(missing, machine[0] ? machine : node_get_address(node),
						    json_true());
		}
	}
	bool are_many = plan_are_many_machines(json_object_size(missing), json_object_size(all));

	json_decref(all);
	json_decref(missing);
	return are_many;
}

static bool is_needed(const struct node *node)
{
	const struct meta *meta = monitor_metadata(node->cluster);

	if (!meta)
		return true;
	if (node->kind == NODE_QUORUM || mutant(MOVES_NEEDED_REPLICAS))
		return false;
	struct replica_summary replicas = plan_summarize_replicas(meta, node->id);

	/* A cluster's only broker has no peer to copy from, so a move would only take it away from its data. */
	if (cluster_count_brokers(node->cluster) == 1 || mutant(WAITS_FOR_SINGLE_REPLICA))
		return replicas.needed > 0;
	/* The mount may only be slow, as during a repair of the file system. An only replica would be left behind. */
	if (node->process.is_unmounted)
		return replicas.needed > 0;
	/* Two brokers whose machines are deleted would wait for each other until the last replica is deleted too. */
	if (node->process.is_machine_deleted)
		return replicas.not_elsewhere > replicas.offline_single;
	/*
	 * Partitions with a single replica do not hold the move up. While the broker waited for them, the cloud would
	 * go on replacing machines, and delete the other replicas of all topics.
	 */
	return replicas.needed > replicas.offline_single;
}

/* A switch or a power supply is the likely cause, and the machines will return with their data (LOST-3). */
static bool has_common_cause(const struct node *node)
{
	if (node->process.is_machine_deleted)
		return false;
	/* Each budget lets a drain take one node. Two drains that got one each would wait for each other for ever. */
	if (!is_machine_of_peer_missing(node) && !mutant(WAITS_FOR_OTHER_DRAIN))
		return false;
	return are_many_missing(node->cluster->control);
}

bool lost_machine_is_wait_over(const struct control *control, uint64_t since_ms, bool is_deleted)
{
	uint64_t wait_ms = control->lost_machine_ms * (mutant(WAITS_FOURFOLD) ? 4 : 1);

	if (wait_ms == 0)
		return false;
	/* The cloud that has deleted it is already draining the next one. */
	if (is_deleted && !mutant(WAITS_FOR_DELETED_MACHINE))
		return true;
	/* It may be rebooting, and a copy would take longer. */
	return control_now_ms() - since_ms >= wait_ms || mutant(MOVES_AT_ONCE);
}

bool lost_machine_may_replace(const struct node *node)
{
	const struct control *control = node->cluster->control;

	if (node->stranded_ms == 0)
		return false;
	if (!lost_machine_is_wait_over(control, node->stranded_ms, node->process.is_machine_deleted))
		return false;
	/* The copies that the metadata shows may be on a broker that has just gone too (LOST-2, HEAL-8). */
	if (is_needed(node) || readiness_find_in_doubt(node->cluster, monitor_metadata(node->cluster)).node)
		return false;
	return !has_common_cause(node) || mutant(MOVES_FROM_MANY_MACHINES);
}

bool lost_machine_reserve_place(struct node *node)
{
	struct launcher *launcher = node->cluster->control->launcher;
	uint64_t peers = placement_find_peers(node, monitor_metadata(node->cluster));

	if (mutant(MOVES_WITHOUT_PLACE))
		return true;
	return launcher->calls->reserve_place(launcher, node, peers, node->place_obstacle) == OK;
}

void lost_machine_note_move(struct node *node, int64_t volume)
{
	if (node_get_stranded_volume(node) == 0)
		node_put_stranded_volume(node, json_integer(volume));
	if (node->kind == NODE_QUORUM)
		return;
	struct replica_summary replicas = plan_summarize_replicas(monitor_metadata(node->cluster), node->id);

	/* An unclean election restarts such a partition empty, and the node would then pass for filled (LOST-4). */
	if (replicas.offline_single > replicas.left_behind)
		node_put_kept_volume(node, json_integer(volume));
}

static size_t describe_situation(const struct node *node, char *ret)
{
	if (node->process.is_unmounted)
		return (size_t)snprintf(ret, CONTROL_WHY_BYTES, "%s " LOST_MACHINE_UNMOUNTED "; ", node->name);
	return (size_t)snprintf(ret, CONTROL_WHY_BYTES, "the machine with the volume of %s is %s; ", node->name,
				node->process.is_machine_deleted ? "deleted" : "unavailable");
}

void lost_machine_describe(const struct node *node, char *ret)
{
	const struct control *control = node->cluster->control;
	size_t len = describe_situation(node, ret);
	const char *reason = NULL;

	if (control->lost_machine_ms == 0)
		reason = "replace-machine-after-s is 0";
	else if (has_common_cause(node))
		reason = node->process.is_unmounted ? "several machines are affected" : "several machines are missing";
	else if (is_needed(node))
		reason = "its partitions have too few in-sync replicas elsewhere";
	if (reason)
		snprintf(ret + len, CONTROL_WHY_BYTES - len, "the volume is kept, because %s", reason);
	else if (node->process.is_unmounted && node->place_obstacle[0])
		snprintf(ret + len, CONTROL_WHY_BYTES - len, "the volume is kept for now: %.350s",
			 node->place_obstacle);
	else if (node->process.is_unmounted)
		snprintf(ret + len, CONTROL_WHY_BYTES - len, LOST_MACHINE_UNMOUNTED_PLAN,
			 (unsigned long long)(control->lost_machine_ms / 1000));
	else if (node->place_obstacle[0])
		snprintf(ret + len, CONTROL_WHY_BYTES - len,
			 "the volume is kept until another machine is available: %.350s", node->place_obstacle);
	else if (node->process.is_machine_deleted)
		snprintf(ret + len, CONTROL_WHY_BYTES - len, "it is next to get a new volume");
	else
		snprintf(ret + len, CONTROL_WHY_BYTES - len, "it gets a new volume once it has waited for %llu s%s",
			 (unsigned long long)(control->lost_machine_ms / 1000),
			 node->process.are_machines_hidden ? "; " LOST_MACHINE_HINT : "");
}

/* LOST-4 */
static bool is_filled(const struct node *node)
{
	const struct meta *meta = monitor_metadata(node->cluster);

	if (!meta || !node_get_volume_served(node) || readiness_find_unready(node->cluster, NULL).node)
		return false;
	return node->kind == NODE_QUORUM || plan_summarize_replicas(meta, node->id).offline == 0;
}

static void delete_old_volume(struct node *node)
{
	struct launcher *launcher = node->cluster->control->launcher;
	int64_t old = node_get_stranded_volume(node);
	char why[CONTROL_WHY_BYTES];

	if (old == 0 || (!is_filled(node) && !mutant(DELETES_BEFORE_FILLED)))
		return;
	/* The machine may have returned at the last moment, and the node with it to its old volume. */
	for (old = max(old, node_get_kept_volume(node) + 1); old < node_get_volume(node); old++)
		if (launcher->calls->delete_volume(launcher, node, old, why) != OK)
			return;
	node_drop_stranded_volume(node);
	cluster_save(node->cluster);
}

static void observe_only_copies(struct node *node)
{
	const struct meta *meta = monitor_metadata(node->cluster);

	if (node->kind == NODE_QUORUM || node_get_stranded_volume(node) == 0 || mutant(DRAINS_NEXT_ONLY_COPY))
		node->has_left_only_copy = false;
	else if (meta)
		node->has_left_only_copy = plan_summarize_replicas(meta, node->id).offline_single > 0;
}

void lost_machine_update(struct cluster *cluster)
{
	for (struct node *node = cluster->nodes; node; node = node->next) {
		bool lacks_volume = node->process.is_stranded || node->process.is_unmounted;

		/* A change that is being tried may be what keeps the pod from its machine. */
		if (!lacks_volume || trial_is_unproven(node))
			node->stranded_ms = 0;
		else if (node->stranded_ms == 0)
			node->stranded_ms = control_now_ms();
		if (node->stranded_ms == 0)
			node->place_obstacle[0] = 0;
		delete_old_volume(node);
		observe_only_copies(node);
	}
}
