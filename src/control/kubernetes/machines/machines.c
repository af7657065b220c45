/*
 * machines.c - what has become of the machine of a node whose pod cannot be scheduled or does not start.
 *
 * Its Node and its PersistentVolume state that. An installation that may not read them has only the scheduler's
 * message, which does not tell a deleted machine from one that reboots.
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "control/kubernetes/pod_status.h"
#include "control/store/record.h"

#define ASK_INTERVAL_MS 5000
#define RARE_INTERVAL_MS 300000		/* for a refusal and a volume, which seldom change */

/* JSON's null stands for an object that does not exist, and false for one that may not be read. */
static void on_object(void *ctx, int status, json_t *body, const char *error)
{
	struct kube_inquiry *inquiry = ctx;

	(void)error;
	if (!inquiry_end(inquiry) || (status != 200 && status != 403 && status != 404))
		return;
	json_decref(inquiry->object);
	inquiry->object = status == 200 ? json_incref(body) : json_false();
	if (status == 404)
		inquiry->object = json_null();
	bool is_lasting = status == 403 || strcmp(record_text(body, "kind"), kube_kinds[KUBE_VOLUME].name) == 0;

	inquiry->due_ms = control_now_ms() + (is_lasting ? RARE_INTERVAL_MS : ASK_INTERVAL_MS);
}

static void forget_object(struct followed_object *followed)
{
	if (followed->inquiry)
		inquiry_abandon(followed->inquiry);
	*followed = (struct followed_object){ 0 };
}

static void follow_object(struct followed_object *followed, struct kube_objects *objects, enum kube_kind kind,
			  const char *name)
{
	char suffix[sizeof followed->name + 1];

	/* A late response about another machine must not pass for the deletion of this one. */
	if (strcmp(followed->name, name) != 0)
		forget_object(followed);
	if (!name[0])
		return;
	if (!followed->inquiry) {
		followed->inquiry = mem_alloc(sizeof *followed->inquiry);
		snprintf(followed->name, sizeof followed->name, "%s", name);
	}
	if (!inquiry_is_due(objects, followed->inquiry))
		return;
	snprintf(suffix, sizeof suffix, "/%s", name);
	inquiry_send(objects, followed->inquiry, (struct kube_request){ "GET", kind, suffix, .on_done = on_object });
}

/* NULL: there is no response yet. */
static const json_t *get_object(const struct followed_object *followed)
{
	return followed->inquiry ? followed->inquiry->object : NULL;
}

void machine_watch_update(struct machine_watch *watch, struct kube_objects *objects, const char *machine,
			  const char *volume)
{
	/* The permission may have been granted since the last refusal, and now it matters. */
	if (machine[0] && !watch->machine.name[0] && watch->volume.inquiry)
		watch->volume.inquiry->due_ms = 0;
	follow_object(&watch->machine, objects, KUBE_MACHINE, machine);
	follow_object(&watch->volume, objects, KUBE_VOLUME, volume);
}

void machine_watch_release(struct machine_watch *watch)
{
	forget_object(&watch->machine);
	forget_object(&watch->volume);
}

static bool is_away(const json_t *machine)
{
	const json_t *taint;
	size_t i;

	if (!json_is_object(machine))
		return json_is_null(machine);
	json_array_foreach(record_get(machine, "spec.taints"), i, taint)
		if (strcmp(record_text(taint, "key"), "node.kubernetes.io/out-of-service") == 0)
			return true;
	return json_is_true(record_get(machine, "spec.unschedulable")) || !pod_has_condition(machine, "Ready");
}

static const json_t *get_requirements(const json_t *volume)
{
	const json_t *terms = record_get(volume, "spec.nodeAffinity.required.nodeSelectorTerms");

	return record_get(json_array_get(terms, 0), "matchExpressions");
}

/* Drivers of local volumes have labels of their own for a machine's name, and a host name may lack the domain. */
static bool names_machine(const json_t *volume, const char *machine)
{
	const json_t *requirement;
	size_t i;

	json_array_foreach(get_requirements(volume), i, requirement) {
		const char *value = json_string_value(json_array_get(record_get(requirement, "values"), 0));

		if (!value || strncmp(value, machine, strlen(value)) != 0)
			continue;
		if (machine[strlen(value)] == 0 || machine[strlen(value)] == '.')
			return true;
	}
	return false;
}

static bool is_local(const json_t *volume, const char *machine)
{
	const json_t *requirement;
	size_t i;

	json_array_foreach(get_requirements(volume), i, requirement)
		if (strcmp(record_text(requirement, "key"), LABEL_HOSTNAME) == 0)
			return true;
	return names_machine(volume, machine);
}

bool machine_watch_is_deleted(const struct machine_watch *watch, const json_t *claim)
{
	if (!json_is_null(get_object(&watch->machine)))
		return false;
	/* The node may have moved since, or a restored record may name a machine that it has long left. */
	if (strcmp(watch->volume.name, record_text(claim, "spec.volumeName")) != 0)
		return false;
	return names_machine(get_object(&watch->volume), watch->machine.name);
}

/* NULL: its volume was there before it. */
static const char *find_provisioner(const json_t *claim)
{
	const json_t *annotations = record_get(claim, "metadata.annotations");

	return json_string_value(json_object_get(annotations, "volume.kubernetes.io/storage-provisioner"));
}

bool claim_has_provisioner(const json_t *claim)
{
	return find_provisioner(claim) != NULL;
}

static bool has_any_word(const char *name, const char *const *words)
{
	for (; *words; words++)
		if (strstr(name, *words))
			return true;
	return false;
}

enum volume_kind claim_guess_volume_kind(const json_t *claim)
{
	static const char *const network_drivers[] = { "ebs.csi", "aws-ebs", "pd.csi", "gce-pd", "disk.csi", NULL };
	static const char *const signs[] = { "local", "hostpath", "lvm", "zfs.csi", "directpv",
					     "nvme", "ephemeral", "rawfile", NULL };
	const char *provisioner = find_provisioner(claim), *class = record_text(claim, "spec.storageClassName");

	if (!provisioner)
		return VOLUME_KIND_LOCAL;
	/* Their classes have names such as gp3-local-zone and locally-redundant. */
	if (has_any_word(provisioner, network_drivers))
		return VOLUME_KIND_NETWORK;
	if (has_any_word(provisioner, signs) || has_any_word(class, signs))
		return VOLUME_KIND_LOCAL;
	return VOLUME_KIND_EITHER;
}

enum volume_kind machine_watch_classify_volume(const struct machine_watch *watch, const json_t *claim,
					       const char *machine)
{
	const json_t *volume = get_object(&watch->volume);

	if (!volume)
		return VOLUME_KIND_UNKNOWN;
	if (json_is_null(volume))
		return VOLUME_KIND_DELETED;
	if (json_is_false(volume))
		return claim_guess_volume_kind(claim);
	return is_local(volume, machine) ? VOLUME_KIND_LOCAL : VOLUME_KIND_NETWORK;
}

const char *machine_watch_find_label(const struct machine_watch *watch, const char *label)
{
	return json_string_value(json_object_get(record_get(get_object(&watch->machine), "metadata.labels"), label));
}

/* ---- the nodes of clusters ---- */

static const char *find_volume_name(struct launcher *l, const struct node *node)
{
	return record_text(kubernetes_find_claim(l, node, node_get_volume(node)), "spec.volumeName");
}

void kubernetes_ask_about_machine(struct launcher *l, struct node *node)
{
	struct kubernetes_node *state = node->launcher_data;
	const json_t *claim = kubernetes_find_claim(l, node, node_get_volume(node));
	const char *machine = node_get_machine(node);

	machine_watch_update(&state->machine, &kubernetes_of(l)->objects, node->process.is_unplaced ? machine : "",
			     record_text(claim, "spec.volumeName"));
	enum volume_kind kind = machine_watch_classify_volume(&state->machine, claim, machine);

	if (kind != VOLUME_KIND_UNKNOWN)
		state->has_local_volume = kind == VOLUME_KIND_LOCAL;
}

static void note_machine(struct node *node, const json_t *pod)
{
	json_t *machine = record_get(pod, "spec.nodeName");

	if (!machine || json_equal(machine, node_json_machine(node)))
		return;
	node_put_machine(node, json_copy(machine));
	cluster_save(node->cluster);
}

static bool names_bound_volume(struct launcher *l, const struct node *node, const json_t *pod)
{
	return kubernetes_mounted_volume(node, record_get(pod, "spec")) == node_get_volume(node) &&
	       find_volume_name(l, node)[0];
}

static bool is_unmounted(struct launcher *l, const struct node *node, const json_t *pod)
{
	const struct kubernetes_node *state = node->launcher_data;

	if (state->process.running || !state->has_local_volume || kubernetes_of(l)->objects.caches[KUBE_POD].error[0])
		return false;
	return pod_awaits_mounts(pod) && names_bound_volume(l, node, pod) && !mutant(WAITS_FOR_ERASED_VOLUME);
}

void kubernetes_observe_machine(struct launcher *l, struct node *node, const json_t *pod)
{
	struct kubernetes_node *state = node->launcher_data;
	struct node_process *process = &state->process;
	const json_t *machine = get_object(&state->machine.machine), *volume = get_object(&state->machine.volume);

	note_machine(node, pod);
	process->is_unplaced = pod_is_unschedulable(pod) && names_bound_volume(l, node, pod);
	/* It stays stranded while its pod waits: the scheduler's message changes once a placeholder has the room. */
	if (!process->is_unplaced)
		state->is_stranded = false;
	else if ((is_away(machine) && is_local(volume, node_get_machine(node))) || pod_is_stranded(pod))
		state->is_stranded = true;
	process->is_stranded = state->is_stranded && !kubernetes_of(l)->objects.caches[KUBE_POD].error[0];
	process->is_machine_deleted =
		process->is_stranded &&
		machine_watch_is_deleted(&state->machine, kubernetes_find_claim(l, node, node_get_volume(node)));
	process->has_local_volume = state->has_local_volume;
	process->is_unmounted = is_unmounted(l, node, pod);
	process->are_machines_hidden = json_is_false(volume);
}
