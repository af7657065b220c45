/*
 * store_volumes.c - a node of the chart's state store whose machine is gone gets a new volume.
 *
 * Its StatefulSet names its claim, so the old claim has to go before a new one can be made.
 *
 * KUBE-6  A pod or a claim of the store is deleted only while the other two pods are ready on claims that stay, and
 *         only by the leading replica. Its lease shows that those two are a majority with all of the state.
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/kubernetes/pod_status.h"
#include "control/operations/lost_machine.h"
#include "control/store/record.h"
#include "os/log_os.h"

#define STORE_NODES 3
#define CONFIRMATION_MS 60000		/* after a pod's grace period, as for the nodes of clusters */

struct store_watch {
	struct kube_objects objects;	/* only its pods and claims are cached */
	char uid[KUBE_UID_BYTES];	/* of the pod that is terminating or stranded, since since_ms */
	uint64_t since_ms;
	bool is_logged;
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

/* The index of the only node that is not well, or -1 (KUBE-6). */
static int find_missing_node(const struct kubernetes_launcher *k)
{
	const struct kube_cache *caches = k->store->objects.caches;
	int missing = -1, well = 0;

	if (caches[KUBE_POD].error[0] || caches[KUBE_CLAIM].error[0])
		return -1;
	for (int index = 0; index < STORE_NODES; index++) {
		if (is_well(k, index))
			well++;
		else
			missing = index;
	}
	return well == STORE_NODES - 1 ? missing : -1;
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

static void delete_object(struct store_watch *watch, enum kube_kind kind, const json_t *object, int grace_s)
{
	const char *name = record_text(object, "metadata.name");
	char why[CONTROL_WHY_BYTES];

	if (!watch->is_logged)
		log_os("control", LOG_OS_WARN, "a machine of the state store is gone; deleting", name, NULL);
	watch->is_logged = true;
	kube_delete(&watch->objects, kind, name, grace_s, why);
}

void kubernetes_maintain_store(struct launcher *l, const struct control *control)
{
	struct kubernetes_launcher *k = kubernetes_of(l);

	if (!k->options.has_chart_store || control->lost_machine_ms == 0)
		return;
	if (!k->store)
		k->store = open_watch(k);
	int index = find_missing_node(k);
	const json_t *pod = find_object(k, KUBE_POD, index), *claim = find_object(k, KUBE_CLAIM, index);

	if (kube_is_terminating(pod) && !k->options.keeps_unconfirmed_pods) {
		uint64_t grace_ms = 1000 * (uint64_t)record_int(pod, "metadata.deletionGracePeriodSeconds");

		if (measure_wait_ms(k->store, pod) >= grace_ms + CONFIRMATION_MS)
			delete_object(k->store, KUBE_POD, pod, 0);
	} else if (pod_is_stranded(pod) && record_get(claim, "spec.volumeName")) {
		/* The StatefulSet's controller makes a new claim for a pending pod. */
		if (measure_wait_ms(k->store, pod) >= control->lost_machine_ms && !lost_machine_are_many(control))
			delete_object(k->store, KUBE_CLAIM, claim, KUBE_DEFAULT_GRACE);
	} else {
		k->store->uid[0] = 0;
	}
}
