/*
 * machines.c - what has become of the machine of a node whose pod cannot be scheduled.
 *
 * Its Node and its PersistentVolume state that. An installation that may not read them goes by why the last pod has
 * ended, which the flag `evicted` of the node's record keeps, and by the scheduler's message.
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mutant.h"
#include "control/kubernetes/pod_status.h"
#include "control/store/record.h"

#define ASK_INTERVAL_MS 5000
#define REFUSED_INTERVAL_MS 300000

enum machine_state {
	MACHINE_UNKNOWN,
	MACHINE_WORKS,
	MACHINE_CORDONED,
	MACHINE_DEAD,
};

/* JSON's null stands for an object that does not exist. */
static void on_object(void *ctx, int status, json_t *body, const char *error)
{
	struct kube_inquiry *inquiry = ctx;

	(void)error;
	if (!inquiry_end(inquiry) || (status != 200 && status != 403 && status != 404))
		return;
	json_decref(inquiry->object);
	inquiry->object = status == 200 ? json_incref(body) : NULL;
	if (status == 404)
		inquiry->object = json_null();
	inquiry->due_ms = control_now_ms() + (status == 403 ? REFUSED_INTERVAL_MS : ASK_INTERVAL_MS);
}

/* Forgets the object if the name is empty. */
static void follow_object(struct launcher *l, struct kube_inquiry *inquiry, enum kube_kind kind, const char *name)
{
	struct kube_objects *objects = &kubernetes_of(l)->objects;
	char suffix[256];

	if (!name[0]) {
		json_decref(inquiry->object);
		inquiry->object = NULL;
	} else if (inquiry_is_due(objects, inquiry)) {
		snprintf(suffix, sizeof suffix, "/%s", name);
		inquiry_send(objects, inquiry, (struct kube_request){ "GET", kind, suffix, .on_done = on_object });
	}
}

static const char *find_volume_name(struct launcher *l, const struct node *node)
{
	return record_text(kubernetes_find_claim(l, node, node_get_volume(node)), "spec.volumeName");
}

void kubernetes_ask_about_machine(struct launcher *l, struct node *node)
{
	struct kubernetes_node *state = node->launcher_data;
	bool is_unplaced = node->process.is_unplaced;

	follow_object(l, state->machine, KUBE_MACHINE, is_unplaced ? node_get_machine(node) : "");
	follow_object(l, state->volume, KUBE_VOLUME, is_unplaced ? find_volume_name(l, node) : "");
}

/* A machine that is switched off for a repair stays cordoned, so that counts before its readiness. */
static enum machine_state judge_machine(const json_t *machine)
{
	const json_t *taint;
	size_t i;

	if (!machine)
		return MACHINE_UNKNOWN;
	json_array_foreach(record_get(machine, "spec.taints"), i, taint)
		if (strcmp(record_text(taint, "key"), "node.kubernetes.io/out-of-service") == 0)
			return MACHINE_DEAD;
	if (json_is_true(record_get(machine, "spec.unschedulable")) && !mutant(IGNORES_CORDON))
		return MACHINE_CORDONED;
	return pod_has_condition(machine, "Ready") ? MACHINE_WORKS : MACHINE_DEAD;
}

/* Drivers of local volumes have labels of their own for a machine's name. */
static bool is_local(const json_t *volume, const char *machine)
{
	const json_t *terms = record_get(volume, "spec.nodeAffinity.required.nodeSelectorTerms"), *expression;
	size_t i;

	json_array_foreach(record_get(json_array_get(terms, 0), "matchExpressions"), i, expression) {
		const char *value = json_string_value(json_array_get(record_get(expression, "values"), 0));

		if (strcmp(record_text(expression, "key"), LABEL_HOSTNAME) == 0)
			return true;
		if (value && strcmp(value, machine) == 0)
			return true;
	}
	return false;
}

static void note_machine(struct node *node, const json_t *pod)
{
	json_t *machine = record_get(pod, "spec.nodeName");

	if (!machine)
		return;
	node_mark_evicted(node, kube_is_terminating(pod) && pod_is_evicted(pod));
	if (json_equal(machine, node_json_machine(node)))
		return;
	node_put_machine(node, json_copy(machine));
	cluster_save(node->cluster);
}

static bool is_unplaced(struct launcher *l, const struct node *node, const json_t *pod)
{
	if (!pod_is_unschedulable(pod))
		return false;
	return kubernetes_mounted_volume(node, record_get(pod, "spec")) == node_get_volume(node) &&
	       find_volume_name(l, node)[0];
}

void kubernetes_observe_machine(struct launcher *l, struct node *node, const json_t *pod)
{
	struct kubernetes_node *state = node->launcher_data;
	struct node_process *process = &state->process;
	enum machine_state machine = judge_machine(state->machine->object);
	bool is_away = machine == MACHINE_CORDONED || machine == MACHINE_DEAD;

	note_machine(node, pod);
	process->is_unplaced = is_unplaced(l, node, pod);
	/* It stays stranded while its pod waits: the scheduler's message changes once a placeholder has the room. */
	if (!process->is_unplaced)
		state->is_stranded = false;
	else if ((is_away && is_local(state->volume->object, node_get_machine(node))) || pod_is_stranded(pod))
		state->is_stranded = true;
	process->is_stranded = state->is_stranded && !kubernetes_of(l)->objects.caches[KUBE_POD].error[0];
	if (machine == MACHINE_UNKNOWN)
		process->is_in_maintenance = node_get_evicted(node) && pod_has_met_cordon(pod);
	else
		process->is_in_maintenance = machine == MACHINE_CORDONED;
}
