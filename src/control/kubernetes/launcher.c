/* launcher.c - see launcher.h. This file has what concerns whole clusters. */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/conf.h"
#include "base/mem.h"
#include "control/broker_client.h"
#include "control/kubernetes/kubeconfig.h"
#include "control/kubernetes/templates.h"
#include "control/store/records.h"
#include "os/log_os.h"

#define TIMEOUT_FACTOR 5		/* a pod may wait for a new machine, its image and its volume */
/* The kubelet reports an exit late, and has restarted the container by then. A needless new pod costs many seconds. */
#define FREEZE_GRACE_MS 10000
#define EXPANSION_INTERVAL_S 21600	/* EBS allows a volume about four modifications a day */
#define PUBLISH_INTERVAL_US 1000000
#define WARNING_INTERVAL_MS 60000

static int allocate_node(struct launcher *l, struct node *node, char *why)
{
	char name[MANIFEST_NAME_BYTES];

	why[0] = 0;
	node_put_address(node, json_sprintf("%s.%s.svc", manifest_name(node, "", name),
					    kubernetes_of(l)->objects.api.namespace));
	return OK;
}

static int allocate_cluster(struct launcher *l, struct cluster *cluster, char *why)
{
	for (struct node *node = cluster->nodes; node; node = node->next)
		allocate_node(l, node, why);
	cluster_put_port_offset(cluster, json_integer(0));
	cluster_put_launcher(cluster, json_string(l->identity));
	return OK;
}

static bool is_name_free(struct launcher *l, const struct control *control, const char *name, char *why)
{
	const char *claim;
	json_t *object;

	json_object_foreach(kubernetes_of(l)->objects.caches[KUBE_CLAIM].objects, claim, object) {
		const json_t *labels = record_get(object, "metadata.labels");

		if (kube_is_terminating(object) || !manifest_labels_name_cluster(labels, name) ||
		    cluster_find(control, cluster_record_get_id, record_text(labels, LABEL_CLUSTER_ID)))
			continue;
		snprintf(why, CONTROL_WHY_BYTES, "its data is in claim %.200s and others with the label "
			 LABEL_CLUSTER_ID "=%.64s", claim, record_text(labels, LABEL_CLUSTER_ID));
		return false;
	}
	return true;
}

static bool has_clusters(struct launcher *l, char *why)
{
	static const enum kube_kind kinds[] = { KUBE_STATEFUL_SET, KUBE_CLAIM };
	const char *name;
	json_t *object;

	for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
		json_object_foreach(kubernetes_of(l)->objects.caches[kinds[i]].objects, name, object) {
			if (kube_is_terminating(object) || !record_get(object, "metadata.labels." LABEL_CLUSTER_ID))
				continue;
			snprintf(why, CONTROL_WHY_BYTES, "found %s %.200s", kube_kinds[kinds[i]].name, name);
			return true;
		}
	}
	return false;
}

static int find_highest_broker(struct launcher *l, const struct cluster *cluster)
{
	int64_t highest = 0, id;
	const char *claim;
	json_t *object;

	json_object_foreach(kubernetes_of(l)->objects.caches[KUBE_CLAIM].objects, claim, object) {
		const json_t *labels = record_get(object, "metadata.labels");
		const char *node = record_text(labels, LABEL_NODE);

		if (strcmp(record_text(labels, LABEL_CLUSTER_ID), cluster->id) == 0 &&
		    strncmp(node, "broker-", strlen("broker-")) == 0 &&
		    conf_parse_int(str_of(node + strlen("broker-")), &id) && id > highest && id <= CLUSTER_BROKERS_MAX)
			highest = id;
	}
	return (int)highest;
}

/* Deletes the objects of one kind of the cluster, or of one node. */
static int delete_all_of_kind(struct kube_objects *objects, enum kube_kind kind, const struct cluster *cluster,
			      const struct node *node, char *why)
{
	const char *name;
	json_t *object;
	int result = OK;

	json_object_foreach(objects->caches[kind].objects, name, object) {
		const json_t *labels = record_get(object, "metadata.labels");

		if (result == E_IO || strcmp(record_text(labels, LABEL_CLUSTER_ID), cluster->id) != 0 ||
		    (node && strcmp(record_text(labels, LABEL_NODE), node->name) != 0))
			continue;
		if (kube_has_finalizer(object, FINALIZER_STOPPED))
			result = kube_set_finalizer(objects, kind, name, FINALIZER_STOPPED, false, why);
		else
			result = kube_delete(objects, kind, name, KUBE_DEFAULT_GRACE, why);
	}
	return result;
}

static int delete_objects(struct launcher *l, const struct cluster *cluster, const struct node *node, char *why)
{
	static const enum kube_kind order[] = { KUBE_STATEFUL_SET, KUBE_POD, KUBE_BUDGET, KUBE_SERVICE, KUBE_SECRET,
						KUBE_CLAIM };
	struct kube_objects *objects = &kubernetes_of(l)->objects;
	char prefix[MANIFEST_NAME_BYTES];
	int err = OK;

	for (size_t i = 0; i < sizeof order / sizeof order[0] && err == OK; i++)
		err = delete_all_of_kind(objects, order[i], cluster, node, why);
	if (err != OK || kube_objects_are_settled(objects, node ? manifest_name(node, "", prefix) :
								  manifest_prefix(cluster, prefix)))
		return err;
	snprintf(why, CONTROL_WHY_BYTES, "waiting for the Kubernetes API server");
	return E_AGAIN;
}

static int destroy_node(struct launcher *l, struct node *node, char *why)
{
	kubernetes_stop(l, node, true);
	return delete_objects(l, node->cluster, node, why);
}

static int destroy_cluster(struct launcher *l, struct cluster *cluster, char *why)
{
	for (struct node *node = cluster->nodes; node; node = node->next)
		kubernetes_stop(l, node, true);
	return delete_objects(l, cluster, NULL, why);
}

static void open_node(struct launcher *l, struct node *node)
{
	struct kubernetes_node *state = mem_alloc(sizeof *state);

	node->launcher_data = state;
	state->custom_digest = templates_digest(kubernetes_of(l)->options.templates, node);
	state->dry_run = mem_alloc(sizeof *state->dry_run);
	state->events = mem_alloc(sizeof *state->events);
	kubernetes_adopt_volume(l, node);
	kubernetes_adopt_move(l, node);
	kubernetes_adopt_pod(l, node);
	kubernetes_adopt_zone(l, node);
}

static void close_node(struct launcher *l, struct node *node)
{
	struct kubernetes_node *state = node->launcher_data;

	(void)l;
	kafka_client_free(state->client);
	json_decref(state->certificates);
	json_decref(state->custom_digest);
	inquiry_abandon(state->dry_run);
	inquiry_abandon(state->events);
	machine_watch_release(&state->machine);
	mem_free(state);
	node->launcher_data = NULL;
}

static void describe_log(struct launcher *l, const struct node *node, char *ret)
{
	char pod[MANIFEST_NAME_BYTES];

	snprintf(ret, CONTROL_WHY_BYTES, "kubectl logs -n %s %s", kubernetes_of(l)->objects.api.namespace,
		 manifest_name(node, "-0", pod));
}

static int prepare_node(struct launcher *l, struct node *node, char *why)
{
	int err = kubernetes_ensure_access(l, node, false, why);

	if (err != OK || kubernetes_volume_awaits_detachment(l, node))
		return err;
	return kubernetes_expand_volume(l, node, why);
}

static void warn_if_refused(struct kubernetes_launcher *k, int err, const char *why)
{
	if (err != E_IO || (k->warned_ms > 0 && control_now_ms() - k->warned_ms < WARNING_INTERVAL_MS))
		return;
	k->warned_ms = control_now_ms();
	log_os("control", LOG_OS_WARN, "cannot write a Kubernetes object; retrying", why, NULL);
}

/* For the objects that are otherwise written only when their contents change. */
static void update_metadata(struct kubernetes_launcher *k, const struct node *node, enum kube_kind kind,
			    const char *name)
{
	const json_t *cached = kube_find(&k->objects, kind, name);
	char why[CONTROL_WHY_BYTES];

	if (!cached || kube_is_terminating(cached))
		return;
	json_t *changed = json_copy((json_t *)cached);

	json_object_set_new(changed, "metadata", json_deep_copy(record_get(cached, "metadata")));
	templates_remove_metadata(changed);
	templates_add_metadata(k->options.templates, node->cluster, changed);
	if (json_equal(record_get(changed, "metadata"), record_get(cached, "metadata")))
		json_decref(changed);
	else
		warn_if_refused(k, kube_replace(&k->objects, kind, changed, why), why);
}

static void maintain_node(struct launcher *l, struct node *node)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	const struct kubernetes_node *state = node->launcher_data;
	const json_t *pod = kubernetes_find_pod(l, node);
	char why[CONTROL_WHY_BYTES], name[MANIFEST_NAME_BYTES];

	kubernetes_inquire(l, node);
	kubernetes_ask_about_machine(l, node);
	kubernetes_release_unused_place(l, node);
	if (state->stop != STOP_NONE)
		return;
	update_metadata(k, node, KUBE_SECRET, manifest_name(node, "", name));
	for (int64_t volume = 1; volume <= node_get_volume(node); volume++)
		update_metadata(k, node, KUBE_CLAIM, manifest_claim_name(node, volume, name));
	if (!pod)
		return;
	warn_if_refused(k, kubernetes_ensure_access(l, node, false, why), why);
	warn_if_refused(k, kubernetes_unprotect_mounted_volume(l, node, why), why);
	kubernetes_note_served_image(l, node);
	kubernetes_measure_volume(node);
	if (node->serving)
		kubernetes_adopt_zone(l, node);
}

static void maintain_cluster(struct launcher *l, struct cluster *cluster)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	char why[CONTROL_WHY_BYTES];

	kubernetes_ask_for_own_build(l);
	for (enum node_kind kind = NODE_QUORUM; kind <= NODE_BROKER; kind++)
		warn_if_refused(k, kubernetes_ensure_budget(l, cluster, kind, why), why);
	for (struct node *node = cluster->nodes; node; node = node->next)
		maintain_node(l, node);
}

static void publish_credentials(struct loop_timer *timer)
{
	struct kubernetes_launcher *k = timer->user;
	char why[CONTROL_WHY_BYTES];

	warn_if_refused(k, kube_ensure(&k->objects, KUBE_SECRET, json_incref(k->credentials), why), why);
	k->loop->calls->timer_set(k->loop, timer, PUBLISH_INTERVAL_US);
}

void kubernetes_launcher_publish(struct launcher *l, json_t *credentials)
{
	struct kubernetes_launcher *k = kubernetes_of(l);

	if (!k->credentials)
		k->publish_timer = (struct loop_timer){ .fire = publish_credentials, .user = k };
	json_decref(k->credentials);
	k->credentials = manifest_credentials(&k->options, credentials);
	json_decref(credentials);
	publish_credentials(&k->publish_timer);
}

static const char *format_afresh_name(const struct kubernetes_launcher *k, char ret[MANIFEST_NAME_BYTES])
{
	snprintf(ret, MANIFEST_NAME_BYTES, "%s-start-afresh-used", k->options.installation);
	return ret;
}

bool kubernetes_launcher_is_afresh_used(struct launcher *l)
{
	char name[MANIFEST_NAME_BYTES];

	return kube_find(&kubernetes_of(l)->objects, KUBE_SECRET, format_afresh_name(kubernetes_of(l), name)) != NULL;
}

static void write_afresh_mark(struct loop_timer *timer)
{
	struct kubernetes_launcher *k = timer->user;
	char name[MANIFEST_NAME_BYTES], why[CONTROL_WHY_BYTES];

	format_afresh_name(k, name);
	int err = k->is_afresh_used ? kube_ensure(&k->objects, KUBE_SECRET, manifest_mark(&k->options, name), why) :
				      kube_delete(&k->objects, KUBE_SECRET, name, KUBE_DEFAULT_GRACE, why);

	warn_if_refused(k, err, why);
	if (err != OK)
		k->loop->calls->timer_set(k->loop, timer, PUBLISH_INTERVAL_US);
}

void kubernetes_launcher_set_afresh_used(struct launcher *l, bool value)
{
	struct kubernetes_launcher *k = kubernetes_of(l);

	k->is_afresh_used = value;
	k->afresh_timer.fire = write_afresh_mark;
	k->afresh_timer.user = k;
	write_afresh_mark(&k->afresh_timer);
}

static int save_state(struct launcher *l, const char *text, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);

	if (strlen(text) <= MANIFEST_STATE_BYTES_MAX)
		return kube_ensure(&k->objects, KUBE_SECRET, manifest_state(&k->options, text), why);
	snprintf(why, CONTROL_WHY_BYTES, "it is too large for a Secret, and needs a bucket");
	return E_LIMIT;
}

const char *kubernetes_launcher_namespace(const struct launcher *l)
{
	return ((const struct kubernetes_launcher *)l)->objects.api.namespace;
}

bool kubernetes_launcher_is_ready(const struct launcher *l)
{
	return kube_objects_are_listed(&((const struct kubernetes_launcher *)l)->objects);
}

struct launcher *kubernetes_launcher_open(struct loop_os *loop, const struct kubernetes_options *options, char *why)
{
	static const struct launcher_calls calls = {
		.allocate = allocate_cluster,
		.destroy = destroy_cluster,
		.allocate_node = allocate_node,
		.destroy_node = destroy_node,
		.open_node = open_node,
		.close_node = close_node,
		.start = kubernetes_start,
		.stop = kubernetes_stop,
		.poll = kubernetes_poll,
		.renew_certificates = kubernetes_renew_certificates,
		.describe_log = describe_log,
		.volume_state = kubernetes_volume_state,
		.create_volume = kubernetes_create_volume,
		.volume_used_bytes = kubernetes_volume_used_bytes,
		.prepare_node = prepare_node,
		.volume_gib = kubernetes_volume_gib,
		.expand_volume = kubernetes_expand_volume,
		.maintain = maintain_cluster,
		.is_name_free = is_name_free,
		.has_clusters = has_clusters,
		.save_state = save_state,
		.find_highest_broker = find_highest_broker,
		.find_refusal = kubernetes_find_refusal,
		.build_revision = kubernetes_build_revision,
		.find_revision = kubernetes_find_revision,
		.delete_volume = kubernetes_delete_volume,
		.reserve_place = kubernetes_reserve_place,
		.has_room_apart = kubernetes_has_room_apart,
		.maintain_store = kubernetes_maintain_store,
	};
	json_t *access = kubeconfig_load(options->kubeconfig, why);

	if (!access)
		return NULL;
	struct kubernetes_launcher *k = mem_alloc(sizeof *k);
	const char *namespace = options->namespace ? options->namespace : record_text(access, "namespace");

	k->launcher = (struct launcher){ .calls = &calls, .channel_calls = &kubernetes_channel_calls,
					 .identity = k->identity, .is_remote = true,
					 .expands_offline = options->expands_offline,
					 .key_classes = options->key_classes,
					 .timeout_factor = TIMEOUT_FACTOR, .freeze_grace_ms = FREEZE_GRACE_MS };
	k->launcher.has_zones = options->zone_label != NULL;
	k->launcher.expansion_interval_s = EXPANSION_INTERVAL_S;
	k->launcher.values_digest = k->values_digest;
	kubernetes_digest_values(options, k->values_digest);
	k->options = *options;
	k->loop = loop_os_port(loop);
	k->objects.api = (struct kube_api){ .http = http_client_pool_new(loop), .access = access,
					    .namespace = namespace[0] ? namespace : "default" };
	snprintf(k->identity, sizeof k->identity, "kubernetes %s/%s", k->objects.api.namespace, options->installation);
	kube_objects_start(&k->objects, k->loop, options->installation);
	return &k->launcher;
}
