/*
 * volumes.c - the claims of the Kubernetes launcher.
 *
 * A node's claims are numbered. Healing makes the next one and leaves the old one until the node is deleted, or,
 * if its machine is gone, until the next one is filled.
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/conf.h"
#include "base/minmax.h"
#include "control/kubernetes/pod_status.h"
#include "control/store/record.h"

#define GIB 1073741824.0

json_t *kubernetes_find_claim(struct launcher *l, const struct node *node, int64_t volume)
{
	char name[MANIFEST_NAME_BYTES];

	return kube_find(&kubernetes_of(l)->objects, KUBE_CLAIM, manifest_claim_name(node, volume, name));
}

void kubernetes_use_volume(struct node *node, int64_t volume)
{
	node_put_volume(node, json_integer(volume));
	node_drop_volume_served(node);
	cluster_save(node->cluster);
}

int64_t kubernetes_mounted_volume(const struct node *node, const json_t *pod_spec)
{
	const json_t *volumes = record_get(pod_spec, "volumes");
	char name[MANIFEST_NAME_BYTES];

	for (size_t i = 0; i < json_array_size(volumes); i++) {
		const char *claim = record_text(json_array_get(volumes, i), "persistentVolumeClaim.claimName");
		const char *dash = strrchr(claim, '-');
		int64_t volume;

		if (dash && conf_parse_int(str_of(dash + 1), &volume) &&
		    strcmp(manifest_claim_name(node, volume, name), claim) == 0)
			return volume;
	}
	return 0;
}

/*
 * A previous moldau-control may have died anywhere in the exchange of a volume, so the record can be ahead of the pod
 * or behind it. A claim that was made and never mounted is empty, and waits for the next exchange.
 */
void kubernetes_adopt_volume(struct launcher *l, struct node *node)
{
	char name[MANIFEST_NAME_BYTES];
	const json_t *set = kube_find(&kubernetes_of(l)->objects, KUBE_STATEFUL_SET, manifest_name(node, "", name));
	const json_t *pod = kubernetes_find_pod(l, node);
	int64_t recorded = node_get_volume(node);
	int64_t mounted = kube_is_terminating(pod) ? 0 : kubernetes_mounted_volume(node, record_get(pod, "spec"));
	int64_t planned = kubernetes_mounted_volume(node, record_get(set, "spec.template.spec"));
	int64_t volume = mounted > 0 ? mounted : max(planned, recorded);
	bool is_adopted = recorded == 0 && node_get_volume_served(node);	/* operations/catch_up.h */

	if (volume != recorded)
		kubernetes_use_volume(node, volume);
	if (is_adopted)
		node_mark_volume_served(node, true);
}

/* Kubernetes keeps a deleted claim for as long as a pod has it, and restarts that pod's container on it. */
bool kubernetes_pod_holds_volume(struct launcher *l, const struct node *node)
{
	const json_t *pod = kubernetes_find_pod(l, node);

	return pod && !kube_is_terminating(pod) && pod_latest_run(pod)[0] &&
	       kubernetes_mounted_volume(node, record_get(pod, "spec")) == node_get_volume(node);
}

/* The contents of a volume cannot be seen from here. It is formatted if a node has served on it. */
enum volume_state kubernetes_volume_state(struct launcher *l, struct node *node)
{
	const json_t *claim = kubernetes_find_claim(l, node, node_get_volume(node));

	if (!claim)
		return VOLUME_MISSING;
	if (kube_is_terminating(claim))
		return kubernetes_pod_holds_volume(l, node)	    ? VOLUME_TERMINATING :
		       kube_has_finalizer(claim, FINALIZER_STOPPED) ? VOLUME_RETAINED :
								      VOLUME_MISSING;
	if (strcmp(record_text(claim, "status.phase"), "Lost") == 0)
		return VOLUME_UNUSABLE;
	return node->serving || node_get_volume_served(node) ? VOLUME_FORMATTED : VOLUME_BLANK;
}

static int set_protection(struct launcher *l, const struct node *node, bool value, char *why)
{
	char name[MANIFEST_NAME_BYTES];

	return kube_set_finalizer(&kubernetes_of(l)->objects, KUBE_CLAIM,
				  manifest_claim_name(node, node_get_volume(node), name),
				  FINALIZER_STOPPED, value, why);
}

int kubernetes_protect_volume(struct launcher *l, const struct node *node, char *why)
{
	return cluster_is_in_state(node->cluster, "ACTIVE") ? set_protection(l, node, true, why) : OK;
}

int kubernetes_unprotect_mounted_volume(struct launcher *l, const struct node *node, char *why)
{
	return node->process.running && kubernetes_pod_holds_volume(l, node) ? set_protection(l, node, false, why) : OK;
}

int kubernetes_create_volume(struct launcher *l, struct node *node, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	struct kubernetes_node *state = node->launcher_data;
	int64_t volume = node_get_volume(node);
	const json_t *old = kubernetes_find_claim(l, node, volume), *next = kubernetes_find_claim(l, node, volume + 1);

	if (!next || (manifest_is_reserved_claim(next) && kube_is_terminating(next)))
		return kube_ensure(&k->objects, KUBE_CLAIM, manifest_claim(&k->options, node, volume + 1), why);
	int err = set_protection(l, node, false, why);

	if (err != OK)
		return err;
	why[0] = 0;
	if (old && !kube_is_terminating(old))
		snprintf(why, CONTROL_WHY_BYTES, "the old one is kept in claim %s", record_text(old, "metadata.name"));
	state->has_just_moved = manifest_is_reserved_claim(next);
	if (node->process.is_unmounted)
		snprintf(state->unmounted_uid, sizeof state->unmounted_uid, "%s",
			 record_text(kubernetes_find_pod(l, node), "metadata.uid"));
	if (!state->has_just_moved)	/* a reserved claim has its zone */
		kubernetes_try_other_zone(l, node);
	kubernetes_use_volume(node, volume + 1);
	return OK;
}

int kubernetes_exchange_unused_claim(struct launcher *l, struct node *node, char *why)
{
	const json_t *old = kubernetes_find_claim(l, node, node_get_volume(node));
	int err = kubernetes_create_volume(l, node, why);

	if (err == OK && old && !record_get(old, "spec.volumeName"))
		kube_delete(&kubernetes_of(l)->objects, KUBE_CLAIM, record_text(old, "metadata.name"),
			    KUBE_DEFAULT_GRACE, why);
	return err;
}

int kubernetes_delete_volume(struct launcher *l, const struct node *node, int64_t volume, char *why)
{
	struct kube_objects *objects = &kubernetes_of(l)->objects;
	char name[MANIFEST_NAME_BYTES];
	int err = kube_set_finalizer(objects, KUBE_CLAIM, manifest_claim_name(node, volume, name), FINALIZER_STOPPED,
				     false, why);

	return err == OK ? kube_delete(objects, KUBE_CLAIM, name, KUBE_DEFAULT_GRACE, why) : err;
}

int64_t kubernetes_volume_gib(struct launcher *l, const struct node *node)
{
	const json_t *claim = kubernetes_find_claim(l, node, node_get_volume(node));

	if (!claim || kube_is_terminating(claim))
		return 0;
	return (int64_t)(manifest_parse_quantity(record_text(claim, "status.capacity.storage")) / GIB);
}

static void describe_expansion(const json_t *claim, char *ret)
{
	const json_t *conditions = record_get(claim, "status.conditions");
	const char *name = record_text(claim, "metadata.name");

	snprintf(ret, CONTROL_WHY_BYTES, "claim %s is being expanded%s", name,
		 pod_has_condition(claim, "FileSystemResizePending") ?
			 ", which can finish only while a pod mounts it" :
			 "");
	for (size_t i = 0; i < json_array_size(conditions); i++)
		if (strstr(record_text(json_array_get(conditions, i), "type"), "ResizeError"))
			snprintf(ret, CONTROL_WHY_BYTES, "claim %s cannot be expanded: %s", name,
				 record_text(json_array_get(conditions, i), "message"));
}

int kubernetes_expand_volume(struct launcher *l, struct node *node, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	int64_t volume = node_get_volume(node);
	const json_t *claim = kubernetes_find_claim(l, node, volume);
	double bytes = (double)manifest_volume_gib(node) * GIB;

	if (!claim || kube_is_terminating(claim))	/* healing makes one of the right size */
		return OK;
	if (manifest_parse_quantity(record_text(claim, "spec.resources.requests.storage")) < bytes) {
		json_t *manifest = manifest_claim(&k->options, node, volume);

		json_object_del(record_get(manifest, "spec"), "storageClassName");	/* it may have changed */
		return kube_ensure(&k->objects, KUBE_CLAIM, manifest, why);
	}
	if (manifest_parse_quantity(record_text(claim, "status.capacity.storage")) >= bytes)
		return OK;
	describe_expansion(claim, why);
	return E_AGAIN;
}
