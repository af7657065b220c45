/*
 * heal.c - see heal.h; the decisions are in plan.c.
 *
 * One operation is one attempt. If the node fails again before it is back, the operation fails, and the next one begins
 * with that failure as its cause and a longer delay.
 */
#include "control/operations/heal.h"

#include <stdio.h>

#include "control/monitor.h"
#include "control/operations/disks.h"
#include "control/operations/plan.h"
#include "control/record.h"
#include "os/log_os.h"

#define STABLE_MS 60000			/* a node that has served for this long starts a new count of failures */
#define LAST_COPY_WAIT_MS 30000		/* for followers to copy from a broker whose files are open but deleted */
#define OFFLINE_WAIT_MS 30000		/* for partitions without a leader to get one */
#define START_WAIT_MS 2000		/* the children of a killed supervisor hold its ports for a moment */

struct fault {
	const char *code;		/* NULL: the node is well */
	char message[CONTROL_WHY_BYTES + 128];
};

static struct fault diagnose_node(const struct node *node)
{
	struct launcher *launcher = node->cluster->control->launcher;
	struct fault fault = { 0 };
	char log[CONTROL_WHY_BYTES] = "";
	const char *what = "";

	if (!node->process.running) {
		fault.code = "PROCESS_EXITED";
		what = node->process.exit;
		if (node->process.failed)
			launcher->calls->describe_log(launcher, node, log);
	} else if (node->volume_lost) {
		fault.code = "VOLUME_LOST";
		what = "lost its volume";
	} else if (node->frozen) {
		fault.code = "UNRESPONSIVE";
		what = node->kind == NODE_BROKER ? "stopped sending heartbeats" : "stopped responding";
	} else if (node->unreachable) {
		fault.code = "UNREACHABLE";
		what = node->kind == NODE_BROKER ? "takes no connections" : "cannot reach the quorum's leader";
	}
	if (fault.code)
		snprintf(fault.message, sizeof fault.message, "%s %s%s%s", node->name, what, log[0] ? "; see " : "",
			 log);
	return fault;
}

static struct fault diagnose_disk(const struct node *node)
{
	const char *what = "";
	struct fault fault = { .code = disks_diagnose(node, &what) };

	snprintf(fault.message, sizeof fault.message, "%s %s", node->name, what);
	return fault;
}

static enum step_result report_cause(struct operation *op)
{
	step_set_detail(op, "%s", record_text(op->record, "cause.message"));
	return STEP_DONE;
}

/* The volume is used again only when the old process is gone. One that cannot be killed holds healing up here. */
static enum step_result fence_node(struct operation *op)
{
	struct node *node = op->node;
	const struct meta *meta = monitor_metadata(op->cluster);

	if (!node->process.running) {
		step_set_detail(op, "the old process is gone");
		return STEP_DONE;
	}
	if (node->kind == NODE_BROKER && node->volume_lost && node->serving && meta &&
	    step_elapsed_ms(op) < LAST_COPY_WAIT_MS && plan_summarize_replicas(meta, node->id).sole_in_sync > 0) {
		step_set_detail(op, "waiting for followers to copy what only this broker has");
		return STEP_WAIT;
	}
	monitor_stop_node(node, true);
	step_set_detail(op, "waiting for the killed process to exit");
	return STEP_WAIT;
}

static enum step_result back_off(struct operation *op)
{
	uint64_t delay_ms = plan_backoff_ms(op->node->failures);

	if (delay_ms > 0)
		step_set_detail(op, "%.1f s after %d failures in a row", (double)delay_ms / 1000, op->node->failures);
	return step_elapsed_ms(op) >= delay_ms ? STEP_DONE : STEP_WAIT;
}

static struct volume_facts gather_volume_facts(const struct operation *op)
{
	struct launcher *launcher = op->cluster->control->launcher;
	const struct meta *meta = monitor_metadata(op->cluster);
	struct node *node = op->node;
	struct volume_facts facts = {
		.state = launcher->calls->volume_state(launcher, node),
		.has_served = json_is_true(record_get(node->record, "volumeServed")),
		.failed_starts = node->failed_starts,
		.has_bad_disk = disks_is_cause(op),
		.has_majority = node->kind == NODE_BROKER ? meta != NULL : monitor_has_majority(op->cluster, node),
	};

	if (node->kind == NODE_BROKER && meta)
		facts.partitions_not_elsewhere = plan_summarize_replicas(meta, node->id).not_elsewhere;
	for (const struct operation *other = op->cluster->operations; other; other = other->next)
		facts.another_is_filling |= other != op && other->running &&
					    json_is_false(record_get(other->record, "storageReused"));
	return facts;
}

static enum step_result replace_volume(struct operation *op, enum volume_state state)
{
	struct launcher *launcher = op->cluster->control->launcher;
	const char *reason = disks_is_cause(op) ? "the old one is on a bad disk" :
			     state == VOLUME_FORMATTED ? "the node kept failing on the old one" :
			     state == VOLUME_UNUSABLE ? "the old one cannot be used" : "the old one is gone";
	char why[CONTROL_WHY_BYTES];
	int err = launcher->calls->create_volume(launcher, op->node, why);

	if (err != OK)
		return err == E_AGAIN ? STEP_WAIT : step_fail(op, "VOLUME_FAILED", "%s", why);
	op->node->failed_starts = 0;
	if (disks_is_cause(op))
		disks_note_replaced(op->node);
	json_object_del(op->node->record, "volumeServed");
	cluster_save(op->cluster);
	json_object_set_new(op->record, "storageReused", json_false());
	step_set_detail(op, "new volume, because %s%s%s", reason, why[0] ? "; " : "", why);
	return STEP_DONE;
}

static enum step_result attach_volume(struct operation *op)
{
	if (op->node->process.running)	/* started by a moldau-control that did not live to record it */
		return STEP_DONE;
	struct volume_facts facts = gather_volume_facts(op);

	switch (plan_volume(&facts)) {
	case PLAN_NEW_VOLUME:
		return replace_volume(op, facts.state);
	case PLAN_WAIT_FOR_MAJORITY:
		step_set_detail(op, "the volume is lost, and a new one needs a working majority of the quorum; "
				"restore the volumes of the quorum nodes");
		return STEP_WAIT;
	case PLAN_KEEP_VOLUME:
		break;
	}
	json_object_set_new(op->record, "storageReused", json_boolean(facts.state == VOLUME_FORMATTED));
	if (facts.failed_starts >= PLAN_FAILED_STARTS_MAX && facts.partitions_not_elsewhere > 0)
		step_set_detail(op, "old volume reused, because it may hold the last copy of %d partitions",
				facts.partitions_not_elsewhere);
	else
		step_set_detail(op, facts.state == VOLUME_FORMATTED ? "old volume reused" : "new volume");
	return STEP_DONE;
}

static enum step_result start_node(struct operation *op)
{
	char why[CONTROL_WHY_BYTES];
	int err = op->node->process.running ? OK : monitor_start_node(op->node, why);

	if (err == OK) {
		step_set_detail(op, "same id and address, %s", record_text(op->node->record, "address"));
		return STEP_DONE;
	}
	if (err != E_AGAIN && step_elapsed_ms(op) >= START_WAIT_MS)
		return step_fail(op, "START_FAILED", "%s: %s", op->node->name, why);
	step_set_detail(op, "%s", why);
	return STEP_WAIT;
}

static enum step_result wait_until_serving(struct operation *op)
{
	struct fault fault = diagnose_node(op->node);

	if (fault.code)
		return step_fail(op, fault.code, "%s", fault.message);
	return op->node->serving ? STEP_DONE : STEP_WAIT;
}

static enum step_result wait_until_in_sync(struct operation *op)
{
	const struct meta *meta = monitor_metadata(op->cluster);
	struct launcher *launcher = op->cluster->control->launcher;
	enum step_result result = wait_until_serving(op);
	char log[CONTROL_WHY_BYTES];

	if (result != STEP_DONE || !meta)
		return result == STEP_FAILED ? STEP_FAILED : STEP_WAIT;
	struct replica_summary replicas = plan_summarize_replicas(meta, op->node->id);

	step_set_detail(op, "%d of %d replicas in sync", replicas.total - replicas.lagging - replicas.offline,
			replicas.total);
	if (replicas.lagging + replicas.offline == 0)
		return STEP_DONE;
	if (replicas.lagging > 0 || step_elapsed_ms(op) <= OFFLINE_WAIT_MS)
		return STEP_WAIT;
	launcher->calls->describe_log(launcher, op->node, log);
	return step_fail(op, "PARTITIONS_OFFLINE", "%s is back, but %d of its partitions have no leader; see %s",
			 op->node->name, replicas.offline, log);
}

const struct operation_type operation_heal_broker = {
	.name = "HEAL_BROKER", .state_prefix = "UPDATE", .cluster_state = "HEALING", .urgent = true,
	.steps = (const struct step[]){
		{ "DETECT", report_cause, 0 },
		{ "FENCE", fence_node, 0 },
		{ "BACK_OFF", back_off, 0 },
		{ "ATTACH_VOLUME", attach_volume, 0 },
		{ "START", start_node, 0 },
		{ "REGISTER", wait_until_serving, 0 },
		{ "CATCH_UP", wait_until_in_sync, 0 },
		{ 0 },
	},
};

const struct operation_type operation_heal_quorum_node = {
	.name = "HEAL_QUORUM_NODE", .state_prefix = "UPDATE", .cluster_state = "HEALING", .urgent = true,
	.steps = (const struct step[]){
		{ "DETECT", report_cause, 0 },
		{ "FENCE", fence_node, 0 },
		{ "BACK_OFF", back_off, 0 },
		{ "ATTACH_VOLUME", attach_volume, 0 },
		{ "START", start_node, 0 },
		{ "REJOIN", wait_until_serving, 0 },
		{ 0 },
	},
};

static void begin_healing(struct node *node, const struct fault *fault)
{
	const struct operation_type *type = node->kind == NODE_BROKER ? &operation_heal_broker :
									&operation_heal_quorum_node;
	char detail[sizeof fault->message + 96];

	if (node->has_served && control_now_ms() - node->started_ms >= STABLE_MS)
		node->failures = 0;
	node->failures++;
	node->failed_starts = node->has_served ? 0 : node->failed_starts + node->process.failed;
	struct operation *op = operation_begin(node->cluster, type, node);

	json_object_set_new(op->record, "cause",
			    json_pack("{s:s, s:o}", "code", fault->code, "message", record_string(fault->message)));
	snprintf(detail, sizeof detail, "cluster=%s: %s", node->cluster->name, fault->message);
	log_os("control", LOG_OS_WARN, "healing a node", detail, NULL);
}

/*
 * If several remote nodes cannot be reached, the fault may be in this process's network or DNS, and killing them would
 * stop a cluster that serves. A frozen broker is different: the cluster's own quorum has found that.
 */
static bool is_fault_in_doubt(const struct node *node)
{
	if (!node->cluster->control->launcher->is_remote || !node->process.running || node->volume_lost)
		return false;
	if (node->kind == NODE_QUORUM)
		return !monitor_has_majority(node->cluster, node);
	for (const struct node *other = node->cluster->nodes; other && !node->frozen; other = other->next)
		if (other != node && (other->unreachable || operation_find_for_node(other)))
			return true;
	return false;
}

void heal_faulty_nodes(struct cluster *cluster)
{
	if (!cluster_is_in_state(cluster, "ACTIVE"))
		return;
	for (struct node *node = cluster->nodes; node; node = node->next) {
		struct fault fault = diagnose_node(node);

		if (!fault.code)
			fault = diagnose_disk(node);
		if (fault.code && !operation_find_for_node(node) && !node_has_flag(node, "transient") &&
		    !is_fault_in_doubt(node))
			begin_healing(node, &fault);
	}
	disks_report(cluster);
}
