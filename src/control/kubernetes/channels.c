/*
 * channels.c - the processes of channels, for the Kubernetes launcher.
 *
 * Kubernetes starts and restarts the pod by itself, also while no control plane runs. The control plane deletes a pod
 * that is frozen or has old settings, and the StatefulSet makes the next from its current template.
 */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/channels/configuration.h"
#include "control/kubernetes/pod_status.h"
#include "control/kubernetes/pod_template.h"

#define KILL_GRACE_S 1
#define CONFIRMATION_MS 15000		/* after the grace period */

struct kubernetes_channel {
	char terminating_uid[KUBE_UID_BYTES];	/* the last pod that was seen terminating, since terminating_ms */
	uint64_t terminating_ms;
};

static json_t *find_object(struct launcher *l, const struct managed_channel *channel, enum kube_kind kind)
{
	char name[MANIFEST_NAME_BYTES];

	return kube_find(&kubernetes_of(l)->objects, kind,
			 manifest_channel_name(channel, kind == KUBE_POD ? "-0" : "", name));
}

static bool is_outdated(const json_t *pod, const json_t *set)
{
	return set && !json_equal(record_get(pod, "metadata.annotations." ANNOTATION_TEMPLATE),
				  record_get(set, "spec.template.metadata.annotations." ANNOTATION_TEMPLATE));
}

static void poll_channel(struct launcher *l, struct managed_channel *channel, struct channel_process *ret)
{
	*ret = (struct channel_process){ .run = "" };
	if (!channels_find_cluster(channel))
		return;
	const json_t *pod = find_object(l, channel, KUBE_POD);
	const char *run = pod_latest_run(pod), *ip = record_text(pod, "status.podIP");

	pod_describe_exit(pod, &ret->last);
	if (!pod || kube_is_terminating(pod))
		return;
	ret->is_outdated = is_outdated(pod, find_object(l, channel, KUBE_STATEFUL_SET));
	if (!pod_is_in_run(pod, run)) {
		ret->has_refused_settings = !ret->is_outdated && pod_last_exit_status(pod) == CHANNEL_EXIT_USAGE;
		return;
	}
	snprintf(ret->run, sizeof ret->run, "%s", run);
	if (ip[0])
		snprintf(ret->listener, sizeof ret->listener, strchr(ip, ':') ? "[%.64s]:%d" : "%.64s:%d", ip,
			 PORT_METRICS);
	ret->is_vouched_for = pod_has_condition(pod, "Ready");
}

static int prepare_channel(struct launcher *l, struct managed_channel *channel, json_t *configuration, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	char digest[CHANNEL_DIGEST_BYTES], listener[16];

	if (!channels_find_cluster(channel)) {
		snprintf(why, CONTROL_WHY_BYTES, "On Kubernetes, only managed clusters can have channels.");
		return E_BAD;
	}
	snprintf(listener, sizeof listener, ":%d", PORT_METRICS);
	json_t *files = channel_configuration_render(configuration, POD_CHANNEL_PATH, listener);
	int err = kube_ensure(&k->objects, KUBE_SECRET, manifest_channel_secret(&k->options, channel, files), why);

	json_decref(files);
	if (err != OK)
		return err;
	channel_configuration_digest(configuration, digest);
	json_t *served = cluster_get_revision(channels_find_cluster(channel));
	struct kubernetes_options options = k->options;

	if (served)			/* a template that is still being tried would stop all channels at once */
		options.templates = record_get(served, "template");
	return kube_ensure(&k->objects, KUBE_STATEFUL_SET, manifest_channel_set(&options, channel, digest), why);
}

/* A lost machine confirms nothing. Should its process still run, that does no harm (CHANNEL-2). */
static bool is_overdue(struct launcher *l, struct managed_channel *channel, const json_t *pod)
{
	const char *uid = record_text(pod, "metadata.uid");
	uint64_t grace_ms = 1000 * (uint64_t)record_int(pod, "metadata.deletionGracePeriodSeconds");

	if (!kube_is_terminating(pod) || kubernetes_of(l)->options.keeps_unconfirmed_pods)
		return false;
	if (!channel->launcher_data)
		channel->launcher_data = mem_alloc(sizeof(struct kubernetes_channel));
	struct kubernetes_channel *state = channel->launcher_data;

	if (strcmp(state->terminating_uid, uid) != 0) {
		snprintf(state->terminating_uid, sizeof state->terminating_uid, "%s", uid);
		state->terminating_ms = control_now_ms();
	}
	return control_now_ms() - state->terminating_ms >= grace_ms + CONFIRMATION_MS;
}

static int delete_pod(struct launcher *l, struct managed_channel *channel, bool force, char *why)
{
	const json_t *pod = find_object(l, channel, KUBE_POD);
	int grace_s = force ? KILL_GRACE_S : KUBE_DEFAULT_GRACE;

	if (!pod)
		return OK;
	if (is_overdue(l, channel, pod))
		grace_s = 0;
	return kube_delete(&kubernetes_of(l)->objects, KUBE_POD, record_text(pod, "metadata.name"), grace_s, why);
}

static int start_channel(struct launcher *l, struct managed_channel *channel, char *why)
{
	const json_t *pod = find_object(l, channel, KUBE_POD);
	char name[MANIFEST_NAME_BYTES];

	if (!pod) {
		snprintf(why, CONTROL_WHY_BYTES, "StatefulSet %s has no pod yet; its events say why",
			 manifest_channel_name(channel, "", name));
		return E_AGAIN;
	}
	if (kube_is_terminating(pod) || is_outdated(pod, find_object(l, channel, KUBE_STATEFUL_SET)))
		return delete_pod(l, channel, false, why);
	pod_describe_wait(pod, why);
	return E_AGAIN;
}

static void stop_channel(struct launcher *l, struct managed_channel *channel, bool force)
{
	char ignored[CONTROL_WHY_BYTES];

	(void)delete_pod(l, channel, force, ignored);
}

static int delete_objects(struct launcher *l, struct managed_channel *channel, bool force, char *why)
{
	struct kube_objects *objects = &kubernetes_of(l)->objects;
	char name[MANIFEST_NAME_BYTES];
	int err = kube_delete(objects, KUBE_STATEFUL_SET, manifest_channel_name(channel, "", name), KUBE_DEFAULT_GRACE,
			      why);

	if (err == OK)
		err = delete_pod(l, channel, force, why);
	if (err == OK)
		err = kube_delete(objects, KUBE_SECRET, name, KUBE_DEFAULT_GRACE, why);
	if (err != OK || kube_objects_are_settled(objects, name))
		return err;
	snprintf(why, CONTROL_WHY_BYTES, "waiting for the Kubernetes API server");
	return E_AGAIN;
}

static int destroy_channel(struct launcher *l, struct managed_channel *channel, bool force, char *why)
{
	int err = channels_find_cluster(channel) ? delete_objects(l, channel, force, why) : OK;

	if (err != OK)
		return err;
	mem_free(channel->launcher_data);
	channel->launcher_data = NULL;
	return OK;
}

static void describe_log(struct launcher *l, const struct managed_channel *channel, char *ret)
{
	snprintf(ret, CONTROL_WHY_BYTES, "kubectl logs -n %s -l " LABEL_CHANNEL_ID "=%s",
		 kubernetes_of(l)->objects.api.namespace, channel->id);
}

const struct channel_calls kubernetes_channel_calls = {
	.poll = poll_channel,
	.prepare = prepare_channel,
	.start = start_channel,
	.stop = stop_channel,
	.destroy = destroy_channel,
	.describe_log = describe_log,
};
