/*
 * stop_plan.h - whether a node's pod may be ended now, and how.
 *
 * Kubernetes keeps a deleted claim only while a pod has it, and takes no new finalizer on it.
 *
 * KUBE-4  The control plane ends a pod only while its claim has the finalizer FINALIZER_STOPPED, which stays until a
 *         pod has the claim again or healing gives the claim up; or else at once after a decision that knew of the
 *         claim's deletion. Any other stop is withdrawn, and is decided anew.
 * KUBE-5  A planned stop ends a pod that is ready only by an eviction, and only then takes the StatefulSet's replica
 *         away. So the one disruption budget decides between it and a drain, however late the caches are. The budget
 *         does not count a pod that is not ready, and such a pod is deleted. A planned stop that is refused, or that
 *         has not begun in time, is withdrawn: it must not turn into a kill for being overdue.
 * KUBE-7  A budget allows no drain while another node of its cluster waits for a machine or is filled after a move,
 *         or a node of the state store is down, unless that node waits with a network volume. The drain that has caused
 *         this may finish, and a planned stop may pass. That of the brokers also waits for the partitions that a move
 *         has left offline.
 */
#ifndef CONTROL_KUBERNETES_STOP_PLAN_H
#define CONTROL_KUBERNETES_STOP_PLAN_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "control/cluster.h"

#define FINALIZER_STOPPED "moldau/stopped-node"
#define STOP_DECISION_MS 2000
#define PLANNED_STOP_MS 10000
#define FIRST_CONTACT_MS 3000
#define STOP_RETRY_MAX_MS UINT64_C(60000)

struct stop_facts {
	bool is_under_way;		/* the StatefulSet has no replica, or there is none */
	bool keeps_data;		/* the cluster is neither being created nor deleted */
	bool is_terminating;		/* VOLUME_TERMINATING */
	bool was_terminating;		/* when the stop was decided */
	uint64_t age_ms;		/* of that decision */
	bool ends_pod_first;		/* the stop is planned, and its pod has run and is not terminating yet */
	bool was_refused;		/* the end of that pod */
};

enum stop_plan { STOP_PLAN_GO, STOP_PLAN_PROTECT_FIRST, STOP_PLAN_WITHDRAW };

static inline enum stop_plan plan_stop(const struct stop_facts *facts)
{
	if (facts->is_under_way || !facts->keeps_data)
		return STOP_PLAN_GO;
	if (facts->ends_pod_first && (facts->was_refused || facts->age_ms >= PLANNED_STOP_MS))
		return STOP_PLAN_WITHDRAW;
	if (!facts->is_terminating)
		return STOP_PLAN_PROTECT_FIRST;
	return facts->was_terminating && facts->age_ms < STOP_DECISION_MS ? STOP_PLAN_GO : STOP_PLAN_WITHDRAW;
}

/* Whether the budget counts the node's pod as available although the node does not serve. */
static inline bool plan_is_counted_in_vain(const struct node *node)
{
	const struct node_process *process = &node->process;

	if (!process->running || process->is_unready || process->is_evicted)
		return false;
	return !node->serving && !process->awaits_eviction;	/* no node serves once it is asked to stop */
}

/* A control plane that has just started knows of no node that serves. */
static inline bool plan_knows_node(const struct node *node)
{
	return node->has_served || control_now_ms() - node->started_ms > FIRST_CONTACT_MS;
}

/* Whether a stop is planned, forced or not. Nobody misses a node that is faulty, or that is being removed. */
static inline bool plan_needs_budget(const struct node *node)
{
	if (!cluster_is_in_state(node->cluster, "ACTIVE") || node_get_transient(node))
		return false;
	if (node->frozen || node->unreachable || node->volume_lost)
		return false;
	return !(plan_is_counted_in_vain(node) && plan_knows_node(node));
}

enum budget_plan { BUDGET_OPEN, BUDGET_KEEP, BUDGET_CLOSE };

/*
 * The pods of a lost machine stay ready until Kubernetes notices the loss, after 50 s. A budget that counted such a pod
 * would let a drain take a second node meanwhile. So would the pod of a broker that has fallen out of sync, until
 * its next probe.
 */
static inline enum budget_plan plan_budget(const struct cluster *cluster, enum node_kind kind)
{
	bool has_unknown_node = false, has_serving_node = false;

	for (const struct node *node = cluster->nodes; node; node = node->next) {
		if (node->kind != kind)
			continue;
		if (node->is_out_of_sync && node->serving && !node->process.is_unready)
			return BUDGET_CLOSE;
		has_serving_node |= node->serving;
		if (!plan_is_counted_in_vain(node))
			continue;
		if (plan_knows_node(node))
			return BUDGET_CLOSE;
		has_unknown_node = true;
	}
	if (!has_unknown_node)
		return BUDGET_OPEN;
	/* Once its peers have responded, a node that is silent may be on a machine that was lost just before. */
	return has_serving_node ? BUDGET_CLOSE : BUDGET_KEEP;
}

/* Whether a drain of this machine has yet to evict a pod of that budget. */
static inline bool plan_has_pod_on(const struct cluster *cluster, enum node_kind kind, const char *machine)
{
	for (const struct node *node = cluster->nodes; node && machine[0]; node = node->next)
		if (node->kind == kind && node->process.running && strcmp(node_get_machine(node), machine) == 0)
			return true;
	return false;
}

/* Whether its cluster's budget of that kind must wait for this node (KUBE-7). */
static inline bool plan_holds_budget(const struct node *node, enum node_kind kind)
{
	/* The budget counts its pod. But once that is ready, the cloud would go on to the next only copy. */
	if (node->kind == kind)
		return node->has_left_only_copy;
	/* Its pod has a machine, so no drain of that machine is waiting to finish. */
	if (node->process.is_unmounted)
		return true;
	if (node->stranded_ms > 0)
		return !plan_has_pod_on(node->cluster, kind, node_get_machine(node));
	if (node_get_stranded_volume(node) == 0)
		return false;
	return !node->serving || node->process.is_unready;
}

/* For how long no stop is planned after so many refusals in a row. */
static inline uint64_t plan_stop_retry_ms(int refusals)
{
	return refusals > 5 ? STOP_RETRY_MAX_MS : UINT64_C(1000) << refusals;
}

#endif
