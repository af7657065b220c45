/* pool_upgrade.c - see pool_upgrade.h. */
#include "control/operations/machines/pool_upgrade.h"

#include <stdio.h>

#include "base/minmax.h"
#include "control/launcher/launcher.h"
#include "control/operations/machines/lost_machine.h"

#define COPY_MB_PER_S 100		/* assumed, since the warning must come before the first copy */
#define EKS_TIMEOUT_MS UINT64_C(900000)

/* The brokers of a machine are filled one after another (HEAL-1). */
static uint64_t sum_bytes_of_machine(const struct node *broker)
{
	struct launcher *launcher = broker->cluster->control->launcher;
	uint64_t bytes = 0;

	for (struct node *node = broker->cluster->nodes; node; node = node->next)
		if (node->kind == NODE_BROKER && json_equal(node_json_machine(node), node_json_machine(broker)))
			bytes += launcher->calls->volume_used_bytes(launcher, node);
	return bytes;
}

/* The text names the limit and not the size, so that it is not written again as the broker grows. */
static bool describe_long_copy(const struct node *broker, char *ret)
{
	const struct control *control = broker->cluster->control;
	uint64_t wait_ms = broker->process.are_machines_hidden ? control->lost_machine_ms : 0;

	if (wait_ms >= control->drain_timeout_ms)
		return false;
	unsigned long long copy_s = (control->drain_timeout_ms - wait_ms) / 1000, limit_mb = copy_s * COPY_MB_PER_S;

	if (sum_bytes_of_machine(broker) <= limit_mb * 1000000)
		return false;
	snprintf(ret, CONTROL_WHY_BYTES,
		 "the machine of %s stores more than the %llu GB that can be copied at %d MB/s in %llu s%s",
		 broker->name, limit_mb / 1000, COPY_MB_PER_S, copy_s, wait_ms > 0 ? "; " LOST_MACHINE_HINT : "");
	return true;
}

static bool describe_long_wait(const struct node *broker, char *ret)
{
	const struct control *control = broker->cluster->control;
	uint64_t timeout_ms = min(control->drain_timeout_ms, EKS_TIMEOUT_MS);

	if (!broker->process.are_machines_hidden || control->lost_machine_ms < timeout_ms)
		return false;
	snprintf(ret, CONTROL_WHY_BYTES,
		 "a node waits %llu s for its machine, and a cloud may wait only %llu s for the next drain; %s",
		 (unsigned long long)(control->lost_machine_ms / 1000), (unsigned long long)(timeout_ms / 1000),
		 LOST_MACHINE_HINT);
	return true;
}

static bool describe_single_replica(const struct cluster *cluster, const struct meta *meta, char *ret)
{
	for (uint32_t t = 0; t < meta->topics_n; t++) {
		for (int32_t p = 0; p < meta->topics[t]->parts_n; p++) {
			const struct meta_ids *replicas = &meta->topics[t]->parts[p].replicas;

			if (replicas->n != 1)
				continue;
			const struct node *broker = cluster_find_node(cluster, NODE_BROKER, replicas->v[0]);

			if (!broker || !broker->process.has_local_volume)
				continue;
			snprintf(ret, CONTROL_WHY_BYTES,
				 "the machine of %s would be deleted with the only replica of %.250s-%d", broker->name,
				 meta->topics[t]->name, p);
			return true;
		}
	}
	return false;
}

/*
 * Machines that Karpenter has created together expire together. It does not evict a pod that has the annotation, and
 * when the machines' grace period ends, it deletes all such pods at once, regardless of their disruption budgets.
 */
static bool describe_blocked_drain(const struct cluster *cluster, char *ret)
{
	const struct node *node = cluster->nodes;

	while (node && !node->process.blocks_drain)
		node = node->next;
	if (!node && !cluster->control->store_blocks_drain)
		return false;
	snprintf(ret, CONTROL_WHY_BYTES,
		 "%s has the annotation karpenter.sh/do-not-disrupt, and Karpenter may delete all such pods at once "
		 "when their machines expire; remove the annotation from the chart's values",
		 node ? node->name : "the state store");
	return true;
}

bool pool_upgrade_describe_risk(const struct cluster *cluster, const struct meta *meta, char *ret)
{
	const struct node *local = NULL;

	if (describe_blocked_drain(cluster, ret))
		return true;
	if (cluster->control->drain_timeout_ms == 0)
		return false;
	if (describe_single_replica(cluster, meta, ret))
		return true;
	for (const struct node *node = cluster->nodes; node; node = node->next) {
		if (node->kind != NODE_BROKER || !node->process.has_local_volume)
			continue;
		if (describe_long_copy(node, ret))
			return true;
		local = node;
	}
	if (!local)
		return false;
	if (cluster->control->lost_machine_ms > 0)
		return describe_long_wait(local, ret);
	snprintf(ret, CONTROL_WHY_BYTES, "replace-machine-after-s is 0, so no lost volume is replaced");
	return true;
}
