/*
 * store_pods.c - reports a node of the chart's state store that is down, and removes its pod from a lost machine.
 *
 * Its StatefulSet names its claim, so the old claim would have to go before a new place is known. That is left to the
 * operator.
 *
 * KUBE-6  A pod of the store is removed, or the deletion of its claim advised, only while the other two pods are
 *         ready on claims that stay. The leading replica's lease shows that those two have all of the state.
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "control/kubernetes/pod_status.h"
#include "control/store/record.h"
#include "os/log_os.h"

#define STORE_NODES 3
#define DOWN_MS 30000			/* longer than a restart takes */
#define CONFIRMATION_MS 60000		/* after a pod's grace period, as for the nodes of clusters */

struct store_watch {
	struct kube_objects objects;	/* only its pods and claims are cached */
	char uid[KUBE_UID_BYTES];	/* of the pod that is terminating, since since_ms */
	uint64_t since_ms;
	bool is_logged;
	uint64_t well_ms[STORE_NODES];	/* when each node was last well, or not known to be down */
};

static struct store_watch *open_watch(struct kubernetes_launcher *k)
{
	static const enum kube_kind kinds[] = { KUBE_POD, KUBE_CLAIM };
	struct store_watch *watch = mem_alloc(sizeof *watch);
	struct kube_objects *objects = &watch->objects;

	objects->api = k->objects.api;
	snprintf(objects->selector, sizeof objects->selector,
		 "app.kubernetes.io/name%%3Dmoldau,app.kubernetes.io/component%%3Dstore,"
		 "app.kubernetes.io/instance%%3D%s",
		 k->options.installation);
	for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
		kube_cache_start(&objects->caches[kinds[i]], &objects->api, k->loop, kinds[i], objects->selector);
	return watch;
}

static json_t *find_object(const struct kubernetes_launcher *k, enum kube_kind kind, int index)
{
	char name[MANIFEST_NAME_BYTES];

	snprintf(name, sizeof name, "%s%s-store-%d", kind == KUBE_CLAIM ? "data-" : "", k->options.installation, index);
	return kube_find(&k->store->objects, kind, name);
}

static bool is_well(const struct kubernetes_launcher *k, int index)
{
	const json_t *pod = find_object(k, KUBE_POD, index), *claim = find_object(k, KUBE_CLAIM, index);

	return pod_has_condition(pod, "Ready") && !kube_is_terminating(pod) && claim && !kube_is_terminating(claim);
}

/* KUBE-6 */
static bool are_others_well(const struct kubernetes_launcher *k, int index)
{
	if (mutant(IGNORES_OTHER_STORE_NODES))
		return true;
	return is_well(k, (index + 1) % STORE_NODES) && is_well(k, (index + 2) % STORE_NODES);
}

static uint64_t measure_wait_ms(struct store_watch *watch, const json_t *pod)
{
	if (strcmp(watch->uid, record_text(pod, "metadata.uid")) != 0) {
		snprintf(watch->uid, sizeof watch->uid, "%s", record_text(pod, "metadata.uid"));
		watch->since_ms = control_now_ms();
		watch->is_logged = false;
	}
	return control_now_ms() - watch->since_ms;
}

/* A volume that is not local can then follow the next pod to another machine. */
static void remove_pod_if_overdue(struct store_watch *watch, const json_t *pod)
{
	uint64_t grace_ms = 1000 * (uint64_t)record_int(pod, "metadata.deletionGracePeriodSeconds");
	const char *name = record_text(pod, "metadata.name");
	char why[CONTROL_WHY_BYTES];

	if (!kube_is_terminating(pod) || measure_wait_ms(watch, pod) < grace_ms + CONFIRMATION_MS)
		return;
	if (!watch->is_logged)
		log_os("control", LOG_OS_WARN, "removing a pod whose kubelet does not respond", name, NULL);
	watch->is_logged = true;
	kube_delete(&watch->objects, KUBE_POD, name, 0, why);
}

static void describe_node(const struct kubernetes_launcher *k, int index, char *ret)
{
	const json_t *pod = find_object(k, KUBE_POD, index), *claim = find_object(k, KUBE_CLAIM, index);

	if (pod_is_unschedulable(pod) && record_get(claim, "spec.volumeName") && are_others_well(k, index))
		snprintf(ret, CONTROL_WHY_BYTES,
			 "pod %s has no machine; if its own is gone for good, run `kubectl -n %s delete pvc %s`",
			 record_text(pod, "metadata.name"), k->objects.api.namespace,
			 record_text(claim, "metadata.name"));
	else if (pod_is_unschedulable(pod))
		pod_describe_wait(pod, ret);
	else
		snprintf(ret, CONTROL_WHY_BYTES, "pod %s-store-%d %s", k->options.installation, index,
			 kube_is_terminating(claim) ? "has a claim that is being deleted" : "is not ready");
}

/* Only the chart's store.spread=false, or an affinity of the operator's, lets two nodes share a machine. */
static void describe_shared_machine(const struct kubernetes_launcher *k, char *ret)
{
	ret[0] = 0;
	for (int index = 0; index < STORE_NODES; index++) {
		const json_t *pod = find_object(k, KUBE_POD, index);
		const json_t *other = find_object(k, KUBE_POD, (index + 1) % STORE_NODES);

		if (json_equal(record_get(pod, "spec.nodeName"), record_get(other, "spec.nodeName")))
			snprintf(ret, CONTROL_WHY_BYTES, "%.128s has %.100s and %.100s, a majority of the state store",
				 record_text(pod, "spec.nodeName"), record_text(pod, "metadata.name"),
				 record_text(other, "metadata.name"));
	}
}

/* A store that is not the chart's has no pods here. */
static bool is_known(const struct store_watch *watch)
{
	const struct kube_cache *caches = watch->objects.caches;

	if (caches[KUBE_POD].error[0] || caches[KUBE_CLAIM].error[0])
		return false;
	return json_object_size(caches[KUBE_POD].objects) > 0 && caches[KUBE_CLAIM].objects;
}

void kubernetes_maintain_store(struct launcher *l, struct control *control)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	bool may_remove = control->lost_machine_ms > 0 && !k->options.keeps_unconfirmed_pods;

	if (!k->options.has_chart_store)
		return;
	if (!k->store)
		k->store = open_watch(k);
	if (!is_known(k->store))	/* no kubelet can confirm anything meanwhile */
		k->store->uid[0] = 0;
	describe_shared_machine(k, control->store_machine);
	control->store_failure[0] = 0;
	for (int index = 0; index < STORE_NODES; index++) {
		if (!is_known(k->store) || is_well(k, index)) {
			k->store->well_ms[index] = control_now_ms();
			continue;
		}
		if (may_remove && are_others_well(k, index))
			remove_pod_if_overdue(k->store, find_object(k, KUBE_POD, index));
		if (control_now_ms() - k->store->well_ms[index] >= DOWN_MS)
			describe_node(k, index, control->store_failure);
	}
}
