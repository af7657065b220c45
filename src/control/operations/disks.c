/* disks.c - see disks.h; the decision is in plan.c. */
#include "control/operations/disks.h"

#include <stdio.h>
#include <string.h>

#include "control/monitor.h"
#include "control/operations/plan.h"
#include "control/operations/readiness.h"
#include "control/store/record.h"

#define CODE_SLOW "DISK_SLOW"
#define CODE_FAILING "DISK_FAILING"
/* A new volume may be on the same disk as the old one, which is kept: replacing it again and again would fill that. */
#define REPLACEMENT_INTERVAL_MS (24 * INT64_C(3600000))

static enum meta_disk disk_of(const struct meta *meta, const struct node *node)
{
	const struct meta_broker *broker = node->kind == NODE_BROKER ? meta_broker(meta, node->id) : NULL;

	return broker && node->serving ? broker->disk : META_DISK_OK;
}

static enum disk_plan plan_for_node(const struct meta *meta, const struct node *node)
{
	int64_t replaced_ms = json_integer_value(node_get_disk_replaced_ms(node));

	return plan_disk(meta, node->id,
			 control_is_within(node->cluster->control, replaced_ms, REPLACEMENT_INTERVAL_MS));
}

const char *disks_diagnose(const struct node *node, const char **ret_what)
{
	const struct meta *meta = monitor_metadata(node->cluster);
	enum meta_disk disk = meta ? disk_of(meta, node) : META_DISK_OK;

	/* The broker still works, so this can wait until nothing else is going on. */
	if (disk < META_DISK_STALLED || operation_find_active(node->cluster) || !disks_may_replace(node))
		return NULL;
	*ret_what = disk == META_DISK_FAILING ? "has a failing disk" : "has a very slow disk";
	return disk == META_DISK_FAILING ? CODE_FAILING : CODE_SLOW;
}

bool disks_may_replace(const struct node *node)
{
	const struct meta *meta = monitor_metadata(node->cluster);

	if (!meta || readiness_find_in_doubt(node->cluster, meta).node)
		return false;
	return plan_for_node(meta, node) == PLAN_DISK_REPLACE;
}

static bool is_disk_code(const char *code)
{
	return strcmp(code, CODE_SLOW) == 0 || strcmp(code, CODE_FAILING) == 0;
}

bool disks_is_cause(const struct operation *op)
{
	return is_disk_code(operation_get_cause_code(op));
}

void disks_note_replaced(struct node *node)
{
	node_put_disk_replaced_ms(node, json_integer(control_steady_ms(node->cluster->control)));
}

static const char *explain_plan(enum disk_plan plan)
{
	switch (plan) {
	case PLAN_DISK_SHARED:
		return "; other brokers' disks are no better, so a new volume would not help";
	case PLAN_DISK_NEEDED:
		return "; it is kept, because partitions have no other copy or too few in sync";
	case PLAN_DISK_REPLACED_BEFORE:
		return "; it is kept, because a new volume within the last day has not helped";
	case PLAN_DISK_WAIT:
	case PLAN_DISK_REPLACE:
		break;
	}
	return "";
}

const char *disks_describe(const struct cluster *cluster, const struct meta *meta, char *ret_message)
{
	const struct node *worst = NULL;
	char others[64] = "";
	int bad = 0;

	for (const struct node *node = cluster->nodes; node; node = node->next) {
		bad += disk_of(meta, node) >= META_DISK_SLOW;
		if (disk_of(meta, node) > (worst ? disk_of(meta, worst) : META_DISK_BUSY))
			worst = node;
	}
	if (!worst)
		return NULL;
	bool failing = disk_of(meta, worst) == META_DISK_FAILING;

	if (bad > 1)
		snprintf(others, sizeof others, " (%d of %d brokers have a bad disk)", bad,
			 cluster_count_brokers(cluster));
	snprintf(ret_message, CONTROL_WHY_BYTES, "%s has a %s disk%s%s", worst->name, failing ? "failing" : "slow",
		 others, explain_plan(plan_for_node(meta, worst)));
	return failing ? CODE_FAILING : CODE_SLOW;
}
