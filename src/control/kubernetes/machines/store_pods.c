/*
 * store_pods.c - reports a node of the chart's state store that is down, and replaces one whose volume is gone.
 *
 * Its StatefulSet names its claim, so it cannot take over a placeholder's volume, and its old claim must go first.
 *
 *   no machine --LOST-1--> placeholder --fits--> old claim deleted --> placeholder and pod deleted --> new claim
 *
 * A pod whose volume does not mount goes through the same steps, with a placeholder on its own machine (LOST-7).
 *
 * KUBE-6  A pod or a claim of the store is removed, or that is advised, only while the other two pods are ready on
 *         claims that stay. The leading replica's lease shows that those two have all of the state. A claim is deleted
 *         only while a placeholder shows that a machine has room and a volume, and never if its volume is
 *         known to be a network volume.
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "control/kubernetes/pod_status.h"
#include "control/operations/machines/lost_machine.h"
#include "control/store/record.h"
#include "os/log_os.h"

#define STORE_NODES 3
#define DOWN_MS 30000			/* longer than a restart takes */
#define CONFIRMATION_MS 60000		/* after a pod's grace period, as for the nodes of clusters */
#define STATIC_DELAY_MS 30000		/* for the other nodes of its machine to take their static volumes */
#define RESCHEDULE_MS 15000		/* for the placeholder to go, and the scheduler to notice that */
#define ANNOTATION_MACHINE "moldau/machine"	/* of a claim: where its node last was well */

struct store_node {
	uint64_t well_ms;		/* when it was last well, or not known to be down */
	uint64_t stranded_ms;		/* since when its pod has had a volume, but no machine or no mount; or 0 */
	uint64_t waited_ms;		/* when it last had to wait for its machine */
	uint64_t unbound_ms;		/* since when its pod has had neither a volume nor a machine, or 0 */
	bool is_rescheduled;		/* since its claim was last bound */
	struct machine_watch machine;	/* while it is stranded */
	struct machine_watch placement;	/* of the machine that has its pod, for the zone */
	char place_obstacle[CONTROL_WHY_BYTES];	/* why it has no other place yet, or "" */
};

struct store_watch {
	struct kube_objects objects;	/* only its StatefulSet, pods and claims are cached */
	char uid[KUBE_UID_BYTES];	/* of the pod that is terminating, since since_ms */
	uint64_t since_ms;
	bool is_logged;
	struct store_node nodes[STORE_NODES];
};

static struct store_watch *open_watch(struct kubernetes_launcher *k)
{
	static const enum kube_kind kinds[] = { KUBE_POD, KUBE_CLAIM, KUBE_STATEFUL_SET };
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

static const char *get_machine(const json_t *claim)
{
	return record_text(claim, "metadata.annotations." ANNOTATION_MACHINE);
}

/* The drain that evicts the node may end this process too, and the node's next pod does not name the machine. */
static void note_machine(struct kubernetes_launcher *k, int index)
{
	const char *machine = record_text(find_object(k, KUBE_POD, index), "spec.nodeName");
	const json_t *claim = find_object(k, KUBE_CLAIM, index);
	char why[CONTROL_WHY_BYTES];

	if (strcmp(get_machine(claim), machine) == 0)
		return;
	json_t *changed = json_deep_copy(claim);

	json_object_update_missing_new(record_get(changed, "metadata"), json_pack("{s:{}}", "annotations"));
	json_object_set_new(record_get(changed, "metadata.annotations"), ANNOTATION_MACHINE, json_string(machine));
	kube_replace(&k->store->objects, KUBE_CLAIM, changed, why);
}

static const json_t *find_stateful_set(const struct kubernetes_launcher *k)
{
	char name[MANIFEST_NAME_BYTES];

	snprintf(name, sizeof name, "%s-store", k->options.installation);
	return kube_find(&k->store->objects, KUBE_STATEFUL_SET, name);
}

static bool is_unmounted(const struct kubernetes_launcher *k, int index)
{
	const json_t *pod = find_object(k, KUBE_POD, index);
	const char *revision = record_text(pod, "metadata.labels.controller-revision-hash");

	if (!pod_awaits_mounts(pod) || mutant(WAITS_FOR_ERASED_VOLUME))
		return false;
	/* The placeholder has the newest template, and so proves nothing about a pod that has an earlier one. */
	return strcmp(revision, record_text(find_stateful_set(k), "status.updateRevision")) == 0;
}

static void observe_machine(struct kubernetes_launcher *k, int index)
{
	const json_t *pod = find_object(k, KUBE_POD, index), *claim = find_object(k, KUBE_CLAIM, index);
	const char *volume = record_text(claim, "spec.volumeName");
	struct store_node *node = &k->store->nodes[index];

	node->place_obstacle[0] = 0;
	if (!(pod_is_unschedulable(pod) || is_unmounted(k, index)) || !volume[0] || kube_is_terminating(claim)) {
		node->stranded_ms = 0;
		machine_watch_release(&node->machine);
		return;
	}
	if (node->stranded_ms == 0)
		node->stranded_ms = node->waited_ms = control_now_ms();
	machine_watch_update(&node->machine, &k->objects, get_machine(claim), volume);
}

/* Unknown until the node is stranded. */
static enum volume_kind classify_volume(const struct kubernetes_launcher *k, int index)
{
	const json_t *claim = find_object(k, KUBE_CLAIM, index);

	return machine_watch_classify_volume(&k->store->nodes[index].machine, claim, get_machine(claim));
}

/*
 * A network volume outlives its machines, and serves again when its zone has one. Its replacement would be in another
 * zone, where the store already has a node, and would stay there after the outage (KUBE-6).
 */
static bool is_volume_replaceable(const struct kubernetes_launcher *k, int index)
{
	enum volume_kind kind = classify_volume(k, index);

	/*
	 * To wait for a local volume would stall a node pool's upgrade, until the cloud deletes the other machines too.
	 * To replace a network volume only costs a zone. So a volume of either kind is not waited for.
	 */
	if (kind == VOLUME_KIND_EITHER && !is_unmounted(k, index))
		return true;
	return kind == VOLUME_KIND_LOCAL || kind == VOLUME_KIND_DELETED || mutant(REPLACES_NETWORK_VOLUME);
}

static bool has_other_place(struct kubernetes_launcher *k, const struct control *control, int index)
{
	const char *machine = record_text(find_object(k, KUBE_POD, index), "spec.nodeName");
	char *obstacle = k->store->nodes[index].place_obstacle;
	json_t *avoided = NULL;

	if (is_unmounted(k, index))
		return kubernetes_test_store_machine(k, control, find_stateful_set(k), machine, obstacle) == OK;
	if (!claim_has_provisioner(find_object(k, KUBE_CLAIM, index)) && !mutant(USES_UP_STATIC_VOLUME)) {
		avoided = json_array();
		for (int peer = 0; peer < STORE_NODES; peer++)
			if (peer != index)
				json_array_append(avoided, record_get(find_object(k, KUBE_POD, peer), "spec.nodeName"));
	}
	int err = kubernetes_find_store_place(k, find_stateful_set(k), avoided, obstacle);

	json_decref(avoided);
	return err == OK;
}

/* Returns whether the node needs the placeholder. */
static bool replace_claim_if_due(struct kubernetes_launcher *k, const struct control *control, int index)
{
	const json_t *claim = find_object(k, KUBE_CLAIM, index);
	struct store_node *node = &k->store->nodes[index];
	struct kube_objects *objects = &k->store->objects;

	if (node->stranded_ms == 0 || mutant(LEAVES_STORE_TO_OPERATOR))
		return false;
	if (!is_volume_replaceable(k, index))
		return false;
	/* Only a placeholder that runs shows that the volume is at fault, and it would use up a static one. */
	if (is_unmounted(k, index) && !claim_has_provisioner(claim))
		return false;
	if (!lost_machine_is_wait_over(control, node->stranded_ms, machine_watch_is_deleted(&node->machine, claim))) {
		node->waited_ms = control_now_ms();
		return false;
	}
	/* A dry run reserves nothing, and would count on the volume that another placeholder is about to bind. */
	if (!claim_has_provisioner(claim) && control_now_ms() - node->waited_ms < STATIC_DELAY_MS)
		return false;
	if (!has_other_place(k, control, index) && !mutant(MOVES_STORE_WITHOUT_PLACE))
		return true;
	const char *name = record_text(claim, "metadata.name");

	if (!kube_is_being_written(objects, KUBE_CLAIM, name))
		log_os("control", LOG_OS_WARN, "replacing a stranded volume of the state store", name, NULL);
	kube_delete(objects, KUBE_CLAIM, name, KUBE_DEFAULT_GRACE, node->place_obstacle);
	return true;
}

/*
 * The StatefulSet makes the next claim with the next pod. A pod whose machine has returned at the last moment would
 * hold the deleted claim for ever.
 */
static void end_pod_without_claim(struct kubernetes_launcher *k, int index)
{
	const json_t *pod = find_object(k, KUBE_POD, index), *claim = find_object(k, KUBE_CLAIM, index);
	const char *name = record_text(pod, "metadata.name");
	char why[CONTROL_WHY_BYTES];

	if (!claim && pod_is_unschedulable(pod))
		kube_delete(&k->store->objects, KUBE_POD, name, KUBE_DEFAULT_GRACE, why);
	else if (kube_is_terminating(claim) && record_get(pod, "spec.nodeName"))
		kube_evict(&k->store->objects, name, why);
}

/*
 * The next pod may be refused while the placeholder is still there. The scheduler can miss that this has changed, and
 * tries again only after five minutes, a third of what EKS allows. It tries a new pod at once.
 */
static void reschedule_pod_once(struct kubernetes_launcher *k, int index)
{
	const json_t *pod = find_object(k, KUBE_POD, index);
	struct store_node *node = &k->store->nodes[index];
	char why[CONTROL_WHY_BYTES];

	if (record_get(find_object(k, KUBE_CLAIM, index), "spec.volumeName")) {
		node->unbound_ms = 0;
		node->is_rescheduled = false;
		return;
	}
	if (!pod_is_unschedulable(pod) || node->is_rescheduled || mutant(WAITS_FOR_SCHEDULER))
		return;
	if (node->unbound_ms == 0)
		node->unbound_ms = control_now_ms();
	if (control_now_ms() - node->unbound_ms < RESCHEDULE_MS)
		return;
	node->is_rescheduled = true;
	kube_delete(&k->store->objects, KUBE_POD, record_text(pod, "metadata.name"), KUBE_DEFAULT_GRACE, why);
}

static void describe_replacement(const struct kubernetes_launcher *k, const struct control *control, int index,
				 char *ret)
{
	const char *pod = record_text(find_object(k, KUBE_POD, index), "metadata.name");
	const char *obstacle = k->store->nodes[index].place_obstacle;
	const json_t *claim = find_object(k, KUBE_CLAIM, index);

	if (control->lost_machine_ms == 0)
		snprintf(ret, CONTROL_WHY_BYTES,
			 "pod %s has no machine; if its machine is permanently gone, run `kubectl -n %s delete pvc %s`",
			 pod,
			 k->objects.api.namespace, record_text(claim, "metadata.name"));
	else if (!is_volume_replaceable(k, index))
		snprintf(ret, CONTROL_WHY_BYTES,
			 "pod %s has no machine, and keeps its volume, which is not known to be local; add a machine "
			 "in its zone, or if the volume is gone for good, run `kubectl -n %s delete pvc %s`",
			 pod, k->objects.api.namespace, record_text(claim, "metadata.name"));
	else if (obstacle[0])
		snprintf(ret, CONTROL_WHY_BYTES,
			 "pod %.100s keeps its volume until another machine is available: %.350s", pod, obstacle);
	else
		snprintf(ret, CONTROL_WHY_BYTES, "pod %s has no machine, and gets a new volume after %llu s", pod,
			 (unsigned long long)(control->lost_machine_ms / 1000));
}

static void describe_unmounted(const struct kubernetes_launcher *k, const struct control *control, int index, char *ret)
{
	const char *pod = record_text(find_object(k, KUBE_POD, index), "metadata.name");
	const char *obstacle = k->store->nodes[index].place_obstacle;
	const json_t *claim = find_object(k, KUBE_CLAIM, index);
	size_t len = (size_t)snprintf(ret, CONTROL_WHY_BYTES, "pod %.100s " LOST_MACHINE_UNMOUNTED "; ", pod);

	if (control->lost_machine_ms == 0 || !is_volume_replaceable(k, index) || !claim_has_provisioner(claim))
		snprintf(ret + len, CONTROL_WHY_BYTES - len,
			 "if its events show that its volume is gone for good, run `kubectl -n %s delete pvc %s "
			 "--wait=false`, and delete the pod",
			 k->objects.api.namespace, record_text(claim, "metadata.name"));
	else if (obstacle[0])
		snprintf(ret + len, CONTROL_WHY_BYTES - len, "the volume is kept for now: %.300s", obstacle);
	else
		snprintf(ret + len, CONTROL_WHY_BYTES - len, LOST_MACHINE_UNMOUNTED_PLAN,
			 (unsigned long long)(control->lost_machine_ms / 1000));
}

static void describe_node(const struct kubernetes_launcher *k, const struct control *control, int index, char *ret)
{
	const json_t *pod = find_object(k, KUBE_POD, index), *claim = find_object(k, KUBE_CLAIM, index);
	bool may_be_replaced = k->store->nodes[index].stranded_ms > 0 && are_others_well(k, index);

	if (may_be_replaced && is_unmounted(k, index))
		describe_unmounted(k, control, index, ret);
	else if (may_be_replaced)
		describe_replacement(k, control, index, ret);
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
			snprintf(ret, CONTROL_WHY_BYTES, "%.128s runs %.100s and %.100s, a majority of the state store",
				 record_text(pod, "spec.nodeName"), record_text(pod, "metadata.name"),
				 record_text(other, "metadata.name"));
	}
}

/* NULL: the zone is not known. Newer releases of Kubernetes copy a machine's zone to the labels of its pods. */
static const char *look_up_zone(struct kubernetes_launcher *k, int index)
{
	const json_t *pod = find_object(k, KUBE_POD, index);
	const char *label = k->options.zone_label, *machine = record_text(pod, "spec.nodeName");
	const char *zone = json_string_value(json_object_get(record_get(pod, "metadata.labels"), label));
	struct machine_watch *watch = &k->store->nodes[index].placement;

	if (zone)
		return zone;
	/* A machine does not change its zone, so one response is enough. */
	if (strcmp(watch->machine.name, machine) != 0 || !machine_watch_find_label(watch, label))
		machine_watch_update(watch, &k->objects, machine, "");
	return machine_watch_find_label(watch, label);
}

static void describe_shared_zone(struct kubernetes_launcher *k, char *ret)
{
	const char *zones[STORE_NODES];

	ret[0] = 0;
	if (!k->options.zone_label)
		return;
	for (int index = 0; index < STORE_NODES; index++)
		zones[index] = look_up_zone(k, index);
	for (int index = 0; index < STORE_NODES; index++) {
		int other = (index + 1) % STORE_NODES;

		if (zones[index] && zones[other] && strcmp(zones[index], zones[other]) == 0)
			snprintf(ret, CONTROL_WHY_BYTES, "%.128s runs %.100s and %.100s, a majority of the state store",
				 zones[index], record_text(find_object(k, KUBE_POD, index), "metadata.name"),
				 record_text(find_object(k, KUBE_POD, other), "metadata.name"));
	}
}

static bool has_pod_that_blocks_drain(const struct kubernetes_launcher *k)
{
	for (int index = 0; index < STORE_NODES; index++)
		if (pod_blocks_drain(find_object(k, KUBE_POD, index)))
			return true;
	return false;
}

/* A store that is not the chart's has no pods here. */
static bool is_known(const struct store_watch *watch)
{
	const struct kube_cache *caches = watch->objects.caches;

	if (caches[KUBE_POD].error[0] || caches[KUBE_CLAIM].error[0])
		return false;
	return json_object_size(caches[KUBE_POD].objects) > 0 && caches[KUBE_CLAIM].objects;
}

enum budget_plan kubernetes_plan_budget_for_store(struct launcher *l, const struct cluster *cluster,
						  enum node_kind kind)
{
	const struct kubernetes_launcher *k = kubernetes_of(l);

	if (!k->options.has_chart_store)
		return BUDGET_OPEN;
	/* Until the caches are filled, a new control plane must not open a budget that its predecessor closed. */
	if (!k->store || !k->store->objects.caches[KUBE_POD].objects || !k->store->objects.caches[KUBE_CLAIM].objects)
		return BUDGET_KEEP;
	if (json_object_size(k->store->objects.caches[KUBE_POD].objects) == 0)
		return BUDGET_OPEN;
	for (int index = 0; index < STORE_NODES; index++) {
		const char *machine = get_machine(find_object(k, KUBE_CLAIM, index));

		/*
		 * A zone can be without machines for days, and no drain could finish meanwhile. So a node that waits
		 * with a network volume holds no budget. Its data is safe, and the store has a budget of its own.
		 */
		if (classify_volume(k, index) == VOLUME_KIND_NETWORK)
			continue;
		if (!is_well(k, index) && !plan_has_pod_on(cluster, kind, machine))
			return BUDGET_CLOSE;
	}
	return BUDGET_OPEN;
}

/* Returns whether the node needs the placeholder. */
static bool heal_node(struct kubernetes_launcher *k, const struct control *control, int index)
{
	if (control->lost_machine_ms == 0 || !are_others_well(k, index))
		return false;
	if (!k->options.keeps_unconfirmed_pods)
		remove_pod_if_overdue(k->store, find_object(k, KUBE_POD, index));
	end_pod_without_claim(k, index);
	reschedule_pod_once(k, index);
	return replace_claim_if_due(k, control, index);
}

/* No kubelet can confirm anything during an outage, and a pod may come, run and go unseen. */
static void restart_clocks(struct store_watch *watch)
{
	watch->uid[0] = 0;
	for (int index = 0; index < STORE_NODES; index++) {
		watch->nodes[index].well_ms = control_now_ms();
		watch->nodes[index].stranded_ms = 0;
	}
}

void kubernetes_maintain_store(struct launcher *l, struct control *control)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	bool needs_placeholder = false;

	if (!k->options.has_chart_store)
		return;
	if (!k->store)
		k->store = open_watch(k);
	describe_shared_machine(k, control->store_machine);
	describe_shared_zone(k, control->store_zone);
	control->store_blocks_drain = has_pod_that_blocks_drain(k);
	control->store_failure[0] = 0;
	if (!is_known(k->store)) {
		restart_clocks(k->store);
		return;
	}
	for (int index = 0; index < STORE_NODES; index++) {
		observe_machine(k, index);
		if (is_well(k, index)) {
			k->store->nodes[index].well_ms = control_now_ms();
			note_machine(k, index);
			continue;
		}
		needs_placeholder |= heal_node(k, control, index);
		if (control_now_ms() - k->store->nodes[index].well_ms >= DOWN_MS)
			describe_node(k, control, index, control->store_failure);
	}
	if (!needs_placeholder)
		kubernetes_release_store_place(k);
}
