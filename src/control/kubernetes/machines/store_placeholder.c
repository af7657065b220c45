/*
 * store_placeholder.c - shows that some machine has room and a volume for a node of the chart's state store.
 *
 * The node cannot take over the placeholder's volume, so a placeholder that ran would use up a static one. It is then a
 * dry run: it requires a neighbour that does not exist, and so binds nothing. The scheduler checks that requirement
 * last, and names it only for a machine that has all else.
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>

#include "control/kubernetes/pod_status.h"
#include "control/kubernetes/pod_template.h"
#include "control/store/record.h"

static const char *format_name(const struct kubernetes_launcher *k, char ret[MANIFEST_NAME_BYTES])
{
	snprintf(ret, MANIFEST_NAME_BYTES, "%s-store" PLACEHOLDER_SUFFIX, k->options.installation);
	return ret;
}

static void remove_objects(struct kubernetes_launcher *k)
{
	char name[MANIFEST_NAME_BYTES], why[CONTROL_WHY_BYTES];

	if (kubernetes_remove_placeholder(&k->objects, format_name(k, name), why) == OK)
		kube_delete(&k->objects, KUBE_CLAIM, name, KUBE_DEFAULT_GRACE, why);
}

static int check_dry_run(struct kubernetes_launcher *k, const json_t *store, const json_t *avoided, char *why)
{
	char name[MANIFEST_NAME_BYTES], pod[MANIFEST_NAME_BYTES + 2];

	if (record_get(kube_find(&k->objects, KUBE_CLAIM, format_name(k, name)), "spec.volumeName")) {
		snprintf(why, CONTROL_WHY_BYTES, "its storage class does not bind with WaitForFirstConsumer");
		return E_AGAIN;
	}
	if (!pod_template_allows_dry_run(record_get(store, "spec.template.spec"))) {
		snprintf(why, CONTROL_WHY_BYTES,
			 "its pod template has an affinity that prevents the search for another machine");
		return E_AGAIN;
	}
	snprintf(pod, sizeof pod, "%s-0", name);
	if (pod_lacks_only_affinity(kube_find(&k->objects, KUBE_POD, pod)))
		return OK;
	kubernetes_run_placeholder(&k->objects, manifest_store_placeholder(&k->options, name, store, avoided, NULL),
				   true, why);
	return E_AGAIN;
}

static int run_placeholder(struct kubernetes_launcher *k, const json_t *store, const json_t *avoided,
			   const char *machine, char *why)
{
	char name[MANIFEST_NAME_BYTES];
	const json_t *claim = kube_find(&k->objects, KUBE_CLAIM, format_name(k, name));

	if (json_array_size(record_get(store, "spec.volumeClaimTemplates")) == 0) {
		snprintf(why, CONTROL_WHY_BYTES, "the state store's StatefulSet is missing; run `helm upgrade`");
		return E_AGAIN;
	}
	snprintf(why, CONTROL_WHY_BYTES, "the placeholder's claim is being prepared");
	if (avoided && claim && !kube_is_terminating(claim))
		return check_dry_run(k, store, avoided, why);
	if (kubernetes_is_place_unusable(&k->store_place_ms, claim) || kube_is_terminating(claim)) {
		remove_objects(k);
		return E_AGAIN;
	}
	if (!claim)
		return kube_ensure(&k->objects, KUBE_CLAIM, manifest_store_claim(&k->options, name, store), why);
	json_t *manifest = manifest_store_placeholder(&k->options, name, store, NULL, machine);

	return kubernetes_run_placeholder(&k->objects, manifest, true, why);
}

int kubernetes_find_store_place(struct kubernetes_launcher *k, const json_t *store, const json_t *avoided, char *why)
{
	return run_placeholder(k, store, avoided, NULL, why);
}

int kubernetes_test_store_machine(struct kubernetes_launcher *k, const struct control *control, const json_t *store,
				  const char *machine, char *why)
{
	int err = run_placeholder(k, store, NULL, machine, why);

	if (err == OK)
		k->store_place_ms = 0;
	return kubernetes_confirm_unmounted(control, &k->store_pinned_ms, err, why);
}

void kubernetes_release_store_place(struct kubernetes_launcher *k)
{
	k->store_place_ms = 0;
	k->store_pinned_ms = 0;
	remove_objects(k);
}
