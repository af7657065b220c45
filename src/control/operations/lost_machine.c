/* lost_machine.c - see lost_machine.h. */
#include "control/operations/lost_machine.h"

#include <stdio.h>

#include "base/mutant.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/operations/plan.h"
#include "control/operations/readiness.h"
#include "control/operations/trial.h"
#include "control/operations/placement.h"

#define MAINTENANCE_FACTOR 4

static bool are_many_missing(const struct control *control)
{
	json_t *all = json_object(), *missing = json_object();

	for (const struct cluster *cluster = control->clusters; cluster; cluster = cluster->next) {
		for (const struct node *node = cluster->nodes; node; node = node->next) {
			const char *machine = node_get_machine(node);

			if (machine[0])
				json_object_set_new(all, machine, json_true());
			if (node->process.is_unplaced)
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
	return node->kind == NODE_BROKER && plan_summarize_replicas(meta, node->id).needed > 0 &&
	       !mutant(MOVES_NEEDED_REPLICAS);
}

static uint64_t get_patience_ms(const struct node *node)
{
	if (mutant(MOVES_AT_ONCE))
		return 0;
	return node->cluster->control->lost_machine_ms * (node->process.is_in_maintenance ? MAINTENANCE_FACTOR : 1);
}

bool lost_machine_may_replace(const struct node *node)
{
	const struct control *control = node->cluster->control;

	if (control->lost_machine_ms == 0 || node->stranded_ms == 0)
		return false;
	if (control_now_ms() - node->stranded_ms < get_patience_ms(node))	/* it may be rebooting (LOST-1) */
		return false;
	/* The copies that the metadata shows may be on a broker that has just gone too (LOST-2, HEAL-8). */
	if (is_needed(node) || readiness_find_in_doubt(node->cluster, monitor_metadata(node->cluster)).node)
		return false;
	/* A switch or a power supply is the likely cause, and the machines will return with their data (LOST-3). */
	return !are_many_missing(control) || mutant(MOVES_FROM_MANY_MACHINES);
}

bool lost_machine_reserve_place(struct node *node)
{
	struct launcher *launcher = node->cluster->control->launcher;
	uint64_t peers = placement_find_peers(node, monitor_metadata(node->cluster));

	if (mutant(MOVES_WITHOUT_PLACE))
		return true;
	return launcher->calls->reserve_place(launcher, node, peers, node->place_obstacle) == OK;
}

void lost_machine_describe(const struct node *node, char *ret)
{
	const struct control *control = node->cluster->control;
	size_t len = (size_t)snprintf(ret, CONTROL_WHY_BYTES, "the machine with the volume of %s is %s; ",
				      node->name, node->process.is_in_maintenance ? "in maintenance" : "gone");
	const char *reason = NULL;

	if (control->lost_machine_ms == 0)
		reason = "replace-machine-after-s is 0";
	else if (are_many_missing(control))
		reason = "several machines are missing";
	else if (is_needed(node))
		reason = "its data has too few copies in sync elsewhere";
	if (reason)
		snprintf(ret + len, CONTROL_WHY_BYTES - len, "the volume is kept, because %s", reason);
	else if (node->place_obstacle[0])
		snprintf(ret + len, CONTROL_WHY_BYTES - len, "the volume is kept until there is another place: %.350s",
			 node->place_obstacle);
	else
		snprintf(ret + len, CONTROL_WHY_BYTES - len, "it gets a new volume once it has waited for %llu s",
			 (unsigned long long)(get_patience_ms(node) / 1000));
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
	for (; old < node_get_volume(node); old++)
		if (launcher->calls->delete_volume(launcher, node, old, why) != OK)
			return;
	node_drop_stranded_volume(node);
	cluster_save(node->cluster);
}

void lost_machine_update(struct cluster *cluster)
{
	for (struct node *node = cluster->nodes; node; node = node->next) {
		/* A change that is being tried may be what keeps the pod from its machine. */
		if (!node->process.is_stranded || trial_is_unproven(node))
			node->stranded_ms = 0;
		else if (node->stranded_ms == 0)
			node->stranded_ms = control_now_ms();
		if (node->stranded_ms == 0)
			node->place_obstacle[0] = 0;
		delete_old_volume(node);
	}
}
