/*
 * placeholder.c - finds the next place of a stranded node while its own pod still waits for its machine.
 *
 * Only the scheduler knows where there are room and a volume, and it binds a claim only for a pod. So a placeholder, a
 * pod with the node's needs that only sleeps, asks for the node's next claim (LOST-5 and LOST-6).
 *
 *   none --asked--> pending --runs on the claim--> reserved --create_volume()--> removed; the node's pod follows
 *     ^                |                              |
 *     `----------------+------- no longer asked ------'     the claim goes once the node is back on its own
 *
 * The placeholder of a node that runs beside a peer names the node's own claim, and does not mount it. So it gets a
 * machine exactly if a restart could take the node there.
 *
 * The placeholder of an unmounted node is pinned to the node's machine. It has the same image, Secrets and network as
 * the node's pod, and differs only in its claim. If it runs while that pod does not, the volume is at fault (LOST-7).
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>

#include "base/minmax.h"
#include "base/mutant.h"
#include "control/kubernetes/pod_status.h"
#include "control/store/record.h"

#define UNUSABLE_PLACE_MS 300000	/* for an image to be pulled, or a machine to reboot */
#define CONFIRMATION_MAX_MS UINT64_C(180000)	/* the kubelet repeats a failed mount after 122 s at the latest */
#define CONFIRMATION_SHARE 5		/* of replace-machine-after-s, if that is less */

static json_t *find_object(struct launcher *l, const struct node *node, enum kube_kind kind, const char *suffix)
{
	char name[MANIFEST_NAME_BYTES];

	return kube_find(&kubernetes_of(l)->objects, kind, manifest_name(node, suffix, name));
}

int kubernetes_remove_placeholder(struct kube_objects *objects, const char *name, char *why)
{
	char pod[MANIFEST_NAME_BYTES + 2];
	int err = kube_delete(objects, KUBE_STATEFUL_SET, name, KUBE_DEFAULT_GRACE, why);

	if (err != OK)
		return err;
	snprintf(pod, sizeof pod, "%s-0", name);
	return kube_delete(objects, KUBE_POD, pod, 0, why);
}

static int remove_placeholder(struct launcher *l, const struct node *node, char *why)
{
	char name[MANIFEST_NAME_BYTES];

	manifest_name(node, PLACEHOLDER_SUFFIX, name);
	return kubernetes_remove_placeholder(&kubernetes_of(l)->objects, name, why);
}

/* The scheduler keeps a pod away only from other pods. A peer without one will return to its machine. */
static json_t *build_placeholder(struct launcher *l, const struct node *node, int64_t volume, uint64_t peers)
{
	json_t *names = json_array(), *machines = json_array();

	for (const struct node *other = node->cluster->nodes; other; other = other->next) {
		if (other->kind != node->kind || !(peers >> other->id & 1) || mutant(MOVES_BESIDE_PEER))
			continue;
		json_array_append_new(names, json_string(other->name));
		if (!record_get(kubernetes_find_pod(l, other), "spec.nodeName") && node_json_machine(other))
			json_array_append(machines, node_json_machine(other));
	}
	json_t *set = manifest_placeholder(&kubernetes_of(l)->options, node, volume,
					   find_object(l, node, KUBE_STATEFUL_SET, ""), names, machines);

	json_decref(names);
	json_decref(machines);
	return set;
}

int kubernetes_run_placeholder(struct kube_objects *objects, json_t *manifest, bool must_run, char *why)
{
	const json_t *set = kube_find(objects, KUBE_STATEFUL_SET, record_text(manifest, "metadata.name"));
	char name[MANIFEST_NAME_BYTES + 2];

	snprintf(name, sizeof name, "%s-0", record_text(manifest, "metadata.name"));
	const json_t *pod = kube_find(objects, KUBE_POD, name);
	int err = kube_ensure(objects, KUBE_STATEFUL_SET, manifest, why);

	if (err != OK)
		return err;
	if (!pod)
		snprintf(why, CONTROL_WHY_BYTES, "StatefulSet %s has no pod yet; its events say why",
			 record_text(set, "metadata.name"));
	else if (kube_is_terminating(pod) || !manifest_is_made_from(pod, set))
		kube_delete(objects, KUBE_POD, record_text(pod, "metadata.name"), 0, why);
	else if (!record_get(pod, "spec.nodeName") || (must_run && !pod_latest_run(pod)[0]))
		pod_describe_wait(pod, why);
	else
		return OK;
	return E_AGAIN;
}

/* The scheduler considers no other machine once it has selected one for a claim, even if that provides no volume. */
static bool is_tied_to_machine(const json_t *claim)
{
	if (record_get(claim, "spec.volumeName"))
		return true;
	return json_object_get(record_get(claim, "metadata.annotations"), "volume.kubernetes.io/selected-node") != NULL;
}

/* The machine of the new volume may have failed too, have been drained, or have got a peer. */
bool kubernetes_is_place_unusable(uint64_t *since_ms, const json_t *claim)
{
	if (!is_tied_to_machine(claim)) {
		*since_ms = 0;
		return false;
	}
	if (*since_ms == 0)
		*since_ms = control_now_ms();
	return control_now_ms() - *since_ms > UNUSABLE_PLACE_MS;
}

/* When a missing Secret or the network comes back, the placeholder may start before the node's pod does. */
int kubernetes_confirm_unmounted(const struct control *control, uint64_t *since_ms, int result, char *why)
{
	uint64_t wait_ms = min(control->lost_machine_ms / CONFIRMATION_SHARE, CONFIRMATION_MAX_MS);

	if (result != OK) {
		*since_ms = 0;
		return result;
	}
	if (*since_ms == 0)
		*since_ms = control_now_ms();
	if (control_now_ms() - *since_ms >= wait_ms || mutant(TRUSTS_FIRST_START))
		return OK;
	snprintf(why, CONTROL_WHY_BYTES, "a placeholder runs on a new volume there, and the pod has %llu s to start",
		 (unsigned long long)(wait_ms / 1000));
	return E_AGAIN;
}

/* Until the StatefulSet names the current claim, Kubernetes may still start the node on its next one. */
static bool is_planned_on_current_claim(struct launcher *l, const struct node *node)
{
	const json_t *set = find_object(l, node, KUBE_STATEFUL_SET, "");

	return set && kubernetes_mounted_volume(node, record_get(set, "spec.template.spec")) == node_get_volume(node);
}

int kubernetes_reserve_place(struct launcher *l, struct node *node, uint64_t peers, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	struct kubernetes_node *state = node->launcher_data;
	int64_t next = node_get_volume(node) + 1;
	const json_t *claim = kubernetes_find_claim(l, node, next);
	const json_t *placeholder = find_object(l, node, KUBE_POD, PLACEHOLDER_SUFFIX "-0");

	snprintf(why, CONTROL_WHY_BYTES, "its next claim is being prepared");
	if (!is_planned_on_current_claim(l, node))
		return E_AGAIN;
	state->wants_place = true;
	/* The cause may stop all pods for hours, and each further claim would use up a static volume. */
	if (node->process.is_unmounted && record_get(placeholder, "spec.nodeName"))
		state->unusable_place_ms = 0;
	if (kubernetes_is_place_unusable(&state->unusable_place_ms, claim) || kube_is_terminating(claim)) {
		if (remove_placeholder(l, node, why) == OK)
			kubernetes_delete_volume(l, node, next, why);
		return E_AGAIN;
	}
	if (!claim)
		return kube_ensure(&k->objects, KUBE_CLAIM,
				   manifest_reserve_claim(manifest_claim(&k->options, node, next)), why);
	if (!manifest_is_reserved_claim(claim))		/* an interrupted healing has left it */
		return kube_replace(&k->objects, KUBE_CLAIM, manifest_reserve_claim(json_deep_copy(claim)), why);
	int err = kubernetes_run_placeholder(&k->objects, build_placeholder(l, node, next, peers), true, why);

	if (node->process.is_unmounted)
		err = kubernetes_confirm_unmounted(node->cluster->control, &state->pinned_ms, err, why);
	if (err != OK)
		return err;
	state->unusable_place_ms = 0;
	return record_get(claim, "spec.volumeName") ? OK : E_AGAIN;
}

bool kubernetes_has_room_apart(struct launcher *l, struct node *node, uint64_t peers)
{
	struct kubernetes_node *state = node->launcher_data;
	char why[CONTROL_WHY_BYTES];

	if (!is_planned_on_current_claim(l, node))
		return false;
	state->wants_room = true;
	if (state->has_found_room)	/* the node's pod would not fit beside its placeholder */
		return remove_placeholder(l, node, why) == OK;
	json_t *placeholder = build_placeholder(l, node, node_get_volume(node), peers);

	state->has_found_room = kubernetes_run_placeholder(&kubernetes_of(l)->objects, placeholder, false, why) == OK;
	return false;
}

int kubernetes_vacate_place(struct launcher *l, struct node *node, char *why)
{
	const json_t *pod = find_object(l, node, KUBE_POD, PLACEHOLDER_SUFFIX "-0");

	if (!pod || kubernetes_mounted_volume(node, record_get(pod, "spec")) != node_get_volume(node))
		return OK;
	return remove_placeholder(l, node, why);
}

static bool is_later_claim_unused(struct launcher *l, const struct node *node, int64_t volume)
{
	const json_t *claim = kubernetes_find_claim(l, node, volume);

	if (!claim || !kubernetes_pod_holds_volume(l, node) || !is_planned_on_current_claim(l, node))
		return false;
	if (manifest_is_reserved_claim(claim))
		return !mutant(KEEPS_UNUSED_CLAIM);
	/*
	 * A claim that is not reserved may have data once it is bound. While the node is down, healing may also be
	 * about to use it.
	 */
	return node->serving && !record_get(claim, "spec.volumeName");
}

/*
 * A node may have been given several claims in a row before it returned to its own. The last one goes first, and the
 * one before it only when that is gone, since a gap would hide the claims after it.
 */
static void delete_last_unused_claim(struct launcher *l, const struct node *node, char *why)
{
	int64_t last = node_get_volume(node) + 1;

	while (kubernetes_find_claim(l, node, last + 1) && !mutant(SEES_ONE_CLAIM_AHEAD))
		last++;
	while (last > node_get_volume(node) && !is_later_claim_unused(l, node, last))
		last--;
	if (last > node_get_volume(node))
		kubernetes_delete_volume(l, node, last, why);
}

/*
 * The machine has returned just as the StatefulSet was given the next claim. Left so, it would start its next pod on
 * that empty volume.
 */
static void take_back_move(struct launcher *l, const struct node *node, char *why)
{
	const json_t *set = find_object(l, node, KUBE_STATEFUL_SET, "");

	if (!node->process.running || record_int(set, "spec.replicas") == 0)
		return;
	if (!is_planned_on_current_claim(l, node) && kubernetes_pod_holds_volume(l, node))
		kube_ensure(&kubernetes_of(l)->objects, KUBE_STATEFUL_SET, manifest_kept_stateful_set(set, node), why);
}

void kubernetes_release_unused_place(struct launcher *l, struct node *node)
{
	struct kubernetes_node *state = node->launcher_data;
	bool wants_room = state->wants_room;
	char why[CONTROL_WHY_BYTES];

	state->has_found_room &= wants_room;
	state->wants_room = false;
	if (state->wants_place) {
		state->wants_place = false;
		return;
	}
	state->unusable_place_ms = 0;
	state->pinned_ms = 0;
	take_back_move(l, node, why);
	if (!wants_room && remove_placeholder(l, node, why) != OK)
		return;
	delete_last_unused_claim(l, node, why);
}
