/*
 * pods.c - the processes of the Kubernetes launcher.
 *
 * Kubernetes restarts containers and replaces pods by itself, also while no control plane runs. A node's process is one
 * run of its container. When that ends, the node counts as stopped until it is started, which adopts the next run if
 * its pod has the current template or is ready. A stopped node's StatefulSet has no replica.
 *
 * KUBE-2  A pod is removed without its kubelet's confirmation only when that is overdue and the cluster no longer
 *         counts on the node: a broker's registration, and with it its lease, has ended; a quorum node does not
 *         respond. The replacement has the same ReadWriteOnce claim, so it starts only after the volume has left the
 *         old machine.
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mutant.h"
#include "control/kubernetes/pod_status.h"
#include "control/operations/operation.h"
#include "control/store/record.h"
#include "os/log_os.h"

#define KILL_GRACE_S 1			/* 0 would not wait for the kubelet */
/* After the grace period. By then Kubernetes has noticed a lost machine (50 s), and puts the replacement elsewhere. */
#define CONFIRMATION_MS 60000

json_t *kubernetes_find_pod(struct launcher *l, const struct node *node)
{
	char name[MANIFEST_NAME_BYTES];

	return kube_find(&kubernetes_of(l)->objects, KUBE_POD, manifest_name(node, "-0", name));
}

static bool is_own_pod(const struct kubernetes_node *state, const json_t *pod)
{
	return pod && strcmp(state->pod_uid, record_text(pod, "metadata.uid")) == 0;
}

static void adopt_run(struct kubernetes_node *state, const json_t *pod)
{
	snprintf(state->pod_uid, sizeof state->pod_uid, "%s", record_text(pod, "metadata.uid"));
	snprintf(state->run, sizeof state->run, "%s", pod_latest_run(pod));
	state->process = (struct node_process){ .running = true };
}

void kubernetes_adopt_pod(struct launcher *l, struct node *node)
{
	struct kubernetes_node *state = node->launcher_data;
	const json_t *pod = kubernetes_find_pod(l, node);

	state->process = (struct node_process){ .exit = "is not running" };
	if (pod_latest_run(pod)[0])
		adopt_run(state, pod);
}

/* KUBE-2. Changes why only if the pod is left to the operator. */
static void fence_if_overdue(struct launcher *l, struct node *node, const json_t *pod, char *why)
{
	struct kube_objects *objects = &kubernetes_of(l)->objects;
	struct kubernetes_node *state = node->launcher_data;
	const char *uid = record_text(pod, "metadata.uid"), *name = record_text(pod, "metadata.name");
	uint64_t grace_ms = 1000 * (uint64_t)record_int(pod, "metadata.deletionGracePeriodSeconds");
	char ignored[CONTROL_WHY_BYTES];

	/* During an outage of the API server, no kubelet can confirm anything. */
	if (strcmp(state->terminating_uid, uid) != 0 || objects->caches[KUBE_POD].error[0]) {
		snprintf(state->terminating_uid, sizeof state->terminating_uid, "%s", uid);
		state->terminating_ms = control_now_ms();
		state->fenced = false;
	}
	bool is_overdue = control_now_ms() - state->terminating_ms >= grace_ms + CONFIRMATION_MS;

	if (node->serving || (!is_overdue && !mutant(REMOVES_POD_AT_ONCE)))
		return;
	if (kubernetes_of(l)->options.keeps_unconfirmed_pods) {
		snprintf(why, CONTROL_WHY_BYTES, "the kubelet of %.200s does not confirm that pod %.100s has stopped; "
						 "once that machine is off, taint it with "
						 "node.kubernetes.io/out-of-service",
			 record_text(pod, "spec.nodeName"), name);
		return;
	}
	if (!state->fenced)
		log_os("control", LOG_OS_WARN, "removing a pod whose kubelet does not respond", name, NULL);
	state->fenced = true;
	kube_delete(objects, KUBE_POD, name, 0, ignored);
}

static bool ends_pod_first(const struct kubernetes_node *state, const json_t *pod)
{
	return state->is_stop_planned && pod_latest_run(pod)[0] && !kube_is_terminating(pod);
}

/*
 * Ending a pod at the wrong moment lets a deleted claim go with its data (KUBE-4), or takes a second node down beside a
 * drain (KUBE-5).
 */
static bool may_stop_now(struct launcher *l, struct node *node, bool *ret_is_withdrawn)
{
	struct kube_objects *objects = &kubernetes_of(l)->objects;
	struct kubernetes_node *state = node->launcher_data;
	char name[MANIFEST_NAME_BYTES];
	const json_t *set = kube_find(objects, KUBE_STATEFUL_SET, manifest_name(node, "", name));
	const json_t *pod = kubernetes_find_pod(l, node);

	switch (plan_stop(&(struct stop_facts){
		.is_under_way = record_int(set, "spec.replicas") == 0,
		.keeps_data = cluster_is_in_state(node->cluster, "ACTIVE"),
		.is_terminating = kubernetes_volume_state(l, node) == VOLUME_TERMINATING,
		.was_terminating = state->stops_terminating,
		.age_ms = control_now_ms() - state->stop_ms,
		.ends_pod_first = ends_pod_first(state, pod),
		.was_refused = state->is_stop_refused })) {
	case STOP_PLAN_PROTECT_FIRST:
		return mutant(STOPS_WITHOUT_FINALIZER) || kubernetes_protect_volume(l, node, node->obstacle) == OK;
	case STOP_PLAN_WITHDRAW:
		if (ends_pod_first(state, pod))		/* no other request has been sent, also during an outage */
			*ret_is_withdrawn = !kube_is_being_written(objects, KUBE_POD,
								   record_text(pod, "metadata.name"));
		else
			*ret_is_withdrawn = kube_objects_are_settled(objects, name);
		return false;
	case STOP_PLAN_GO:
		break;
	}
	return true;
}

static void continue_stop(struct launcher *l, struct node *node)
{
	struct kube_objects *objects = &kubernetes_of(l)->objects;
	const struct kubernetes_node *state = node->launcher_data;
	const json_t *pod = kubernetes_find_pod(l, node);
	char name[MANIFEST_NAME_BYTES];

	if (ends_pod_first(state, pod)) {
		if (kubernetes_end_pod(l, pod, node->obstacle) == E_IO)
			kubernetes_note_refused_stop(node, node->obstacle);
		return;
	}
	if (kube_set_number(objects, KUBE_STATEFUL_SET, manifest_name(node, "", name), "replicas", 0,
			    node->obstacle) != OK || !pod)
		return;
	kube_delete(objects, KUBE_POD, record_text(pod, "metadata.name"),
		    state->stop == STOP_FORCED ? KILL_GRACE_S : KUBE_DEFAULT_GRACE, node->obstacle);
	if (kube_is_terminating(pod))
		fence_if_overdue(l, node, pod, node->obstacle);
}

void kubernetes_stop(struct launcher *l, struct node *node, bool force)
{
	struct kubernetes_node *state = node->launcher_data;

	if (state->stop == STOP_NONE) {
		state->stop_ms = control_now_ms();
		state->stops_terminating = kubernetes_volume_state(l, node) == VOLUME_TERMINATING;
		state->is_stop_refused = false;
		state->is_stop_planned = true;
	}
	state->is_stop_planned &= plan_needs_budget(node) && !lifecycle_is_stopping_all(node->cluster);
	state->stop = force || state->stop == STOP_FORCED ? STOP_FORCED : STOP_CONTROLLED;
}

void kubernetes_poll(struct launcher *l, struct node *node, struct node_process *ret)
{
	struct kubernetes_node *state = node->launcher_data;
	const json_t *pod = kubernetes_find_pod(l, node);

	if (state->process.running && !(is_own_pod(state, pod) && pod_is_in_run(pod, state->run)))
		pod_describe_exit(is_own_pod(state, pod) ? pod : NULL, &state->process);
	kubernetes_observe_pod(l, node, pod);
	*ret = state->process;
	if (state->stop != STOP_NONE && may_stop_now(l, node, &ret->is_stop_withdrawn))
		continue_stop(l, node);
	if (ret->is_stop_withdrawn)
		state->stop = STOP_NONE;
}

/* Kubernetes restarts a node by itself, from the old template. */
static bool must_be_replaced(struct launcher *l, struct node *node, const json_t *pod, const json_t *set)
{
	if (manifest_is_made_from(pod, set))
		return false;
	if (kubernetes_volume_state(l, node) == VOLUME_TERMINATING)	/* that would go with the pod */
		return false;
	/* KUBE-5: the cluster may count on one that is ready, so only a planned restart replaces that. */
	return !pod_has_condition(pod, "Ready") || !kubernetes_pod_holds_volume(l, node);
}

static int adopt_next_run(struct launcher *l, struct node *node, char *why)
{
	struct kube_objects *objects = &kubernetes_of(l)->objects;
	struct kubernetes_node *state = node->launcher_data;
	char name[MANIFEST_NAME_BYTES];
	const json_t *set = kube_find(objects, KUBE_STATEFUL_SET, manifest_name(node, "", name));
	const json_t *pod = kubernetes_find_pod(l, node);
	const char *outage = objects->caches[KUBE_POD].error;

	if (outage[0]) {
		snprintf(why, CONTROL_WHY_BYTES, "%s", outage);
	} else if (!pod && kubernetes_pod_refusal(node)[0]) {
		snprintf(why, CONTROL_WHY_BYTES, "Kubernetes refuses its pod: %.480s", kubernetes_pod_refusal(node));
	} else if (!pod || record_int(set, "status.observedGeneration") < record_int(set, "metadata.generation")) {
		snprintf(why, CONTROL_WHY_BYTES, "StatefulSet %s has no pod yet; its events say why", name);
	} else if (kube_is_terminating(pod) || must_be_replaced(l, node, pod, set)) {
		int err = kube_is_terminating(pod) ? OK : kubernetes_protect_volume(l, node, why);

		if (err == OK)
			err = kube_delete(objects, KUBE_POD, record_text(pod, "metadata.name"), KUBE_DEFAULT_GRACE,
					  why);
		if (kube_is_terminating(pod))
			fence_if_overdue(l, node, pod, why);
		return err;
	} else if (pod_latest_run(pod)[0] && strcmp(pod_latest_run(pod), state->run) != 0) {
		adopt_run(state, pod);
		state->process.has_old_settings = !manifest_is_made_from(pod, set);
		return OK;
	} else {
		pod_describe_wait(pod, why);
	}
	return E_AGAIN;
}

int kubernetes_start(struct launcher *l, struct node *node, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	struct kubernetes_node *state = node->launcher_data;
	char name[MANIFEST_NAME_BYTES];

	if (state->process.running)
		return OK;
	const json_t *set = kube_find(&k->objects, KUBE_STATEFUL_SET, manifest_name(node, "", name));

	if (state->stop != STOP_NONE && record_int(set, "spec.replicas") > 0) {	/* it is meant for the next run too */
		snprintf(why, CONTROL_WHY_BYTES, "waiting for its pod to be stopped");
		return E_AGAIN;
	}
	state->stop = STOP_NONE;
	state->process = (struct node_process){ .exit = "is not running" };
	if (set && record_int(set, "spec.replicas") == 0 && node->start.takes_change &&
	    kubernetes_volume_awaits_detachment(l, node)) {
		snprintf(why, CONTROL_WHY_BYTES, "its volume is being expanded");
		return E_AGAIN;
	}
	kubernetes_settle_move(l, node);
	/* A node that starts as before has these objects, and new labels that are refused must not keep it down. */
	int err = !set || node->start.takes_change ? kubernetes_ensure_access(l, node, true, why) : OK;

	if (err == OK)
		err = kubernetes_vacate_place(l, node, why);
	if (err == OK && !set)		/* a budget that counts fewer nodes would allow a second eviction */
		err = kubernetes_ensure_budget(l, node->cluster, node->kind, why);
	if (err == OK)
		err = kubernetes_give_up_other_zone_if_due(l, node, why);
	if (err == OK)
		err = kube_ensure(&k->objects, KUBE_STATEFUL_SET, kubernetes_build_stateful_set(l, set, node), why);
	return err == OK ? adopt_next_run(l, node, why) : err;
}
