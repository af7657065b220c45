/* pod_template.c - see pod_template.h. */
#include "control/kubernetes/pod_template.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "control/catalog.h"
#include "control/channels/configuration.h"
#include "control/channels/request.h"
#include "control/listeners.h"
#include "control/store/record.h"
#include "control/settings.h"
#include "control/tiered_storage.h"
#include "os/identity_os.h"

#define DATA_PATH POD_VOLUME_PATH "/data"	/* the top of a volume may hold lost+found */
#define RUN_PATH "/run/moldau"
#define TLS_PATH "/etc/moldau/tls"
#define TIERED_PATH "/etc/moldau/tiered-storage"
#define CHANNEL_DEFAULTS_PATH "/etc/moldau/channel-defaults"
#define REQUIRED "requiredDuringSchedulingIgnoredDuringExecution"
#define GRACE_S 60
#define CHANNEL_GRACE_S 15
#define CHANNEL_BASE_MIB 96		/* beside its open files: fetched batches, and the decoder */
#define CHANNEL_HEADROOM_MIB 1024
#define ARGUMENT_BYTES_MAX (1u << 20)

const char *const pod_certificate_files[CERTIFICATE_N] = { "cluster-ca.pem", "internal.pem", "server.pem" };

static json_t *build_any_address(enum node_port port)
{
	return json_sprintf(":%d", (int)port);
}

/* The node's address is that of its Service, which the pod does not have: it advertises one and listens on any. */
static void listen_on_any_address(const struct node *node, json_t *settings)
{
	const json_t *spec = cluster_get_spec(node->cluster);
	char listeners[LISTENER_N * 48] = "";
	size_t len = 0;

	if (node->kind == NODE_QUORUM) {
		json_object_set_new(settings, "listen", build_any_address(PORT_QUORUM));
		json_object_set_new(settings, "metrics", build_any_address(PORT_METRICS));
		json_object_set_new(settings, "peer-listen", build_any_address(PORT_QUORUM_PEER));
		if (listeners_is_open(spec, LISTENER_ZOOKEEPER))
			json_object_set_new(settings, "zookeeper-listen", build_any_address(PORT_ZOOKEEPER));
		if (listeners_is_open(spec, LISTENER_ZOOKEEPER_TLS))
			json_object_set_new(settings, "zookeeper-tls-listen", build_any_address(PORT_ZOOKEEPER_TLS));
		return;
	}
	for (enum listener_kind which = 0; which <= LISTENER_REPLICATION; which++)
		if (listeners_is_open(spec, which))
			len += (size_t)snprintf(listeners + len, sizeof listeners - len, "%s%s://:%d",
						len > 0 ? "," : "", listener_types[which].name,
						(int)listener_types[which].port);
	if (!json_object_get(settings, "advertised.listeners"))
		json_object_set(settings, "advertised.listeners", json_object_get(settings, "listeners"));
	json_object_set_new(settings, "listeners", json_string(listeners));
	if (listeners_have_registry(spec))
		json_object_set_new(settings, "schema.registry.listeners", listeners_format_registry(node, true));
	json_object_set_new(settings, "metrics.listeners", settings_has_open_monitoring(node->cluster) ?
			    json_sprintf(":%d,:%d", PORT_METRICS, PORT_OPEN_MONITORING) :
			    build_any_address(PORT_METRICS));
}

/* The kubelet would replace $(NAME) by a variable; it reads $$ as $. */
static void append_argument(json_t *arguments, const char *text)
{
	struct buf escaped;

	buf_init(&escaped, ARGUMENT_BYTES_MAX);
	for (; *text; text++)
		buf_put(&escaped, *text == '$' ? "$$" : text, *text == '$' ? 2 : 1);
	json_array_append_new(arguments, json_stringn(escaped.p ? (const char *)escaped.p : "", escaped.len));
	buf_release(&escaped);
}

static json_t *build_arguments(const struct kubernetes_options *options, const struct node *node)
{
	bool is_broker = node->kind == NODE_BROKER;
	json_t *settings = settings_for_node(node, options->request_resources ? INT_MAX : 1), *text;
	json_t *arguments = json_pack("[s]", is_broker ? "moldau-broker" : "moldau-quorum");

	listen_on_any_address(node, settings);
	json_object_set_new(settings, is_broker ? "log.dirs" : "data-dir", json_string(DATA_PATH));
	if (is_broker)
		json_object_set_new(settings, "run.dir", json_string(RUN_PATH "/broker"));
	for (enum node_certificate which = 0; which < CERTIFICATE_N; which++)
		for (const char *const *name = certificates_setting_names(node, which); *name; name++)
			json_object_set_new(settings, *name,
					    json_sprintf(TLS_PATH "/%s", pod_certificate_files[which]));
	json_t *plain = settings_to_arguments(node, settings);
	size_t i;

	json_array_foreach(plain, i, text)
		append_argument(arguments, json_string_value(text));
	json_decref(plain);
	json_decref(settings);
	return arguments;
}

/*
 * A broker must fit on a machine of its instance type, beside a quorum node and what Kubernetes keeps for itself.
 * Its limits are that type's. Without any, a ResourceQuota would refuse it, and so would a LimitRange whose default
 * is below the request.
 */
static json_t *build_resources(const struct kubernetes_options *options, const struct node *node)
{
	const char *type = spec_get_instance_type(cluster_get_spec(node->cluster));

	if (!options->request_resources)
		return json_object();
	if (node->kind == NODE_QUORUM)
		return json_pack("{s:{s:s, s:s}, s:{s:s, s:s}}", "requests", "cpu", "250m", "memory", "256Mi",
				 "limits", "cpu", "2", "memory", "4Gi");
	int memory_gib = catalog_instance_memory_gib(type);

	return json_pack("{s:{s:o, s:o}, s:{s:o, s:o}}", "requests",
			 "cpu", json_sprintf("%d", catalog_instance_cpus(type) - 1),
			 "memory", json_sprintf("%dGi", memory_gib / 2),
			 "limits", "cpu", json_sprintf("%d", catalog_instance_cpus(type)),
			 "memory", json_sprintf("%dGi", memory_gib));
}

static json_t *build_probe(const struct node *node, int period_s, int failures)
{
	return json_pack("{s:{s:i}, s:i, s:i, s:i}", "tcpSocket", "port",
			 node->kind == NODE_BROKER ? PORT_REPLICATION : PORT_QUORUM, "periodSeconds", period_s,
			 "timeoutSeconds", period_s, "failureThreshold", failures);
}

/* The node itself says whether it is in sync, so that disruption budgets also hold while no control plane runs. */
static json_t *build_readiness_probe(void)
{
	return json_pack("{s:{s:s, s:i}, s:i, s:i, s:i}", "httpGet", "path", "/ready", "port", PORT_METRICS,
			 "periodSeconds", 3, "timeoutSeconds", 3, "failureThreshold", 1);
}

static json_t *build_mount(const char *name, const char *path)
{
	return json_pack("{s:s, s:s}", "name", name, "mountPath", path);
}

static json_t *build_environment(const struct node *node)
{
	json_t *variables = json_pack("[{s:s, s:s}]", "name", "MOLDAU_RELOAD_DIRECTORY", "value", TLS_PATH);

	if (node->kind == NODE_QUORUM)
		json_array_append_new(variables, json_pack("{s:s, s:s}", "name", IDENTITY_FOUNDED_VARIABLE,
							   "value", TLS_PATH "/" POD_FOUNDED_FILE));
	return variables;
}

static json_t *build_container_security(void)
{
	return json_pack("{s:b, s:b, s:{s:[s]}}", "allowPrivilegeEscalation", 0, "readOnlyRootFilesystem", 1,
			 "capabilities", "drop", "ALL");
}

/* The probes are patient: a node that recovers a large log must not be killed, and healing is faster anyway. */
static json_t *build_container(const struct kubernetes_options *options, const struct node *node)
{
	return json_pack("{s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:[o, o, o], s:s, s:o}",
			 "name", CONTAINER_NAME, "image", options->image, "args", build_arguments(options, node),
			 "env", build_environment(node),
			 "resources", build_resources(options, node), "startupProbe", build_probe(node, 2, 1800),
			 "readinessProbe", build_readiness_probe(), "livenessProbe", build_probe(node, 10, 6),
			 "volumeMounts", build_mount("data", POD_VOLUME_PATH), build_mount("run", RUN_PATH),
			 build_mount("tls", TLS_PATH), "terminationMessagePolicy", "FallbackToLogsOnError",
			 "securityContext", build_container_security());
}

static json_t *build_volumes(const struct node *node)
{
	char claim[MANIFEST_NAME_BYTES], secret[MANIFEST_NAME_BYTES];

	return json_pack("[{s:s, s:{s:s}}, {s:s, s:{s:s}}, {s:s, s:{s:s, s:i}}]",
			 "name", "data", "persistentVolumeClaim", "claimName",
			 manifest_claim_name(node, node_get_volume(node), claim),
			 "name", "run", "emptyDir", "medium", "Memory",
			 "name", "tls", "secret", "secretName", manifest_name(node, "", secret), "defaultMode", 0440);
}

static json_t *build_affinity(const struct node *node)
{
	return json_pack("{s:{s:[{s:i, s:{s:s, s:{s:{s:s, s:O}}}}]}}", "podAntiAffinity",
			 "preferredDuringSchedulingIgnoredDuringExecution", "weight", 100, "podAffinityTerm",
			 "topologyKey", LABEL_HOSTNAME, "labelSelector", "matchLabels",
			 LABEL_CLUSTER_ID, node->cluster->id, LABEL_ROLE, node_json_kind(node));
}

static json_t *build_pod_security(const struct kubernetes_options *options)
{
	json_t *security = json_pack("{s:b, s:s, s:{s:s}}", "runAsNonRoot", 1, "fsGroupChangePolicy", "OnRootMismatch",
				     "seccompProfile", "type", "RuntimeDefault");

	if (options->user_id != 0)
		json_object_update_new(security, json_pack("{s:i, s:i, s:i}", "runAsUser", options->user_id,
							   "runAsGroup", options->user_id,
							   "fsGroup", options->user_id));
	return security;
}

static void add_tiered_storage(const struct kubernetes_options *options, json_t *spec)
{
	if (options->tiered_account)
		json_object_set_new(spec, "serviceAccountName", json_string(options->tiered_account));
	if (json_object_size(options->tiered_volume) == 0)
		return;
	json_t *volume = json_deep_copy(options->tiered_volume);

	json_object_set_new(volume, "name", json_string("tiered-storage"));
	json_array_append_new(record_get(spec, "volumes"), volume);
	json_array_append_new(record_get(json_array_get(record_get(spec, "containers"), 0), "volumeMounts"),
			      build_mount("tiered-storage", TIERED_PATH));
}

json_t *pod_template_spec(const struct kubernetes_options *options, const struct node *node)
{
	json_t *spec = json_pack("{s:[o], s:o, s:o, s:i, s:b, s:b, s:o}",
				 "containers", build_container(options, node), "volumes", build_volumes(node),
				 "affinity", build_affinity(node), "terminationGracePeriodSeconds", GRACE_S,
				 "automountServiceAccountToken", 0, "enableServiceLinks", 0,
				 "securityContext", build_pod_security(options));
	json_t *overrides = json_deep_copy(options->pod_spec);

	if (options->zone_label)
		json_object_set_new(spec, "nodeSelector",
				    json_pack("{s:O}", options->zone_label, node_get_zone(node)));
	json_object_update_recursive(spec, overrides);
	json_decref(overrides);
	if (node->kind == NODE_BROKER && tiered_storage_is_used(node->cluster))
		add_tiered_storage(options, spec);
	return spec;
}

/* The member, which is first made like the empty one if it is not of that type. Takes over `empty`. */
static json_t *ensure_member(json_t *object, const char *name, json_t *empty)
{
	json_t *member = json_object_get(object, name);

	if (member && json_typeof(member) == json_typeof(empty)) {
		json_decref(empty);
		return member;
	}
	json_object_set_new(object, name, empty);
	return empty;
}

static json_t *ensure_affinity(json_t *spec, const char *kind)
{
	return ensure_member(ensure_member(spec, "affinity", json_object()), kind, json_object());
}

/*
 * Adds the requirement to every term of the node affinity, because a machine needs to match only one term. Takes
 * ownership of `requirement`.
 */
static void require_of_machine(json_t *spec, const char *list, json_t *requirement)
{
	json_t *required = ensure_member(ensure_affinity(spec, "nodeAffinity"), REQUIRED, json_object());
	json_t *terms = ensure_member(required, "nodeSelectorTerms", json_array());

	if (json_array_size(terms) == 0)
		json_array_append_new(terms, json_object());
	for (size_t i = 0; i < json_array_size(terms); i++)
		if (json_is_object(json_array_get(terms, i)))
			json_array_append(ensure_member(json_array_get(terms, i), list, json_array()), requirement);
	json_decref(requirement);
}

/* NotIn alone allows a machine of no zone. */
void pod_template_require_other_zone(const struct kubernetes_options *options, const struct node *node, json_t *spec)
{
	json_t *zones = json_deep_copy(spec_get_client_subnets(cluster_get_spec(node->cluster)));
	const char *label = options->zone_label;

	json_object_del(json_object_get(spec, "nodeSelector"), label);
	require_of_machine(spec, "matchExpressions", json_pack("{s:s, s:s}", "key", label, "operator", "Exists"));
	require_of_machine(spec, "matchExpressions",
			   json_pack("{s:s, s:s, s:o}", "key", label, "operator", "NotIn", "values", zones));
}

/* ---- placeholders ---- */

static void avoid_peers(const struct node *node, const json_t *peers, json_t *spec)
{
	json_t *terms = ensure_member(ensure_affinity(spec, "podAntiAffinity"), REQUIRED, json_array());
	json_t *selector = json_pack("{s:{s:s}, s:[{s:s, s:s, s:O}]}", "matchLabels", LABEL_CLUSTER_ID,
				     node->cluster->id, "matchExpressions", "key", LABEL_NODE, "operator", "In",
				     "values", peers);

	json_array_append_new(terms, json_pack("{s:s, s:o}", "topologyKey", LABEL_HOSTNAME, "labelSelector", selector));
}

static void avoid_machines(const json_t *machines, json_t *spec)
{
	for (size_t i = 0; i < json_array_size(machines); i++)	/* a field takes only one value */
		require_of_machine(spec, "matchFields",
				   json_pack("{s:s, s:s, s:[O]}", "key", "metadata.name", "operator", "NotIn", "values",
					     json_array_get(machines, i)));
}

/* The probes stay, since policies may demand them. That of the start allows an hour, and the others wait for it. */
void pod_template_make_idle(json_t *spec)
{
	json_t *container = json_array_get(record_get(spec, "containers"), 0);

	json_object_set_new(container, "args", json_pack("[s, s]", "sleep", "86400"));
	json_object_set_new(spec, "terminationGracePeriodSeconds", json_integer(0));
}

static void unmount_data(const json_t *containers)
{
	for (size_t i = 0; i < json_array_size(containers); i++) {
		json_t *mounts = record_get(json_array_get(containers, i), "volumeMounts");

		for (size_t j = json_array_size(mounts); j-- > 0;)
			if (strcmp(record_text(json_array_get(mounts, j), "name"), "data") == 0)
				json_array_remove(mounts, j);
	}
}

/* The original pod already holds the room. These are the state store's defaults, and so pass the same policies. */
static void shrink_container(json_t *container)
{
	if (json_object_size(record_get(container, "resources")) == 0)
		return;
	json_object_set_new(container, "resources",
			    json_pack("{s:{s:s, s:s}, s:{s:s, s:s}}", "requests", "cpu", "100m", "memory", "128Mi",
				      "limits", "cpu", "1", "memory", "1Gi"));
}

void pod_template_pin_placeholder(const char *machine, json_t *spec)
{
	json_object_del(json_object_get(spec, "affinity"), "podAntiAffinity");
	json_object_del(spec, "topologySpreadConstraints");
	shrink_container(json_array_get(record_get(spec, "containers"), 0));
	require_of_machine(spec, "matchFields",
			   json_pack("{s:s, s:s, s:[s]}", "key", "metadata.name", "operator", "In", "values", machine));
}

void pod_template_make_placeholder(const struct node *node, int64_t volume, const json_t *peers, const json_t *machines,
				   json_t *spec)
{
	json_t *claim = record_get(json_array_get(record_get(spec, "volumes"), 0), "persistentVolumeClaim");
	char name[MANIFEST_NAME_BYTES];

	pod_template_make_idle(spec);
	json_object_set_new(claim, "claimName", json_string(manifest_claim_name(node, volume, name)));
	if (volume == node_get_volume(node)) {	/* a second mount could corrupt the running node's file system */
		unmount_data(record_get(spec, "containers"));
		unmount_data(record_get(spec, "initContainers"));
	}
	if (node->process.is_unmounted) {
		pod_template_pin_placeholder(node_get_machine(node), spec);
		return;
	}
	if (json_array_size(peers) > 0)
		avoid_peers(node, peers, spec);
	avoid_machines(machines, spec);
}

bool pod_template_allows_dry_run(const json_t *spec)
{
	const json_t *terms = record_get(spec, "affinity.podAntiAffinity." REQUIRED);

	/* The scheduler would report an affinity of the operator's in the same words. */
	if (json_array_size(record_get(spec, "affinity.podAffinity." REQUIRED)) > 0)
		return false;
	/* It does not get as far as anti-affinity, and the names of machines stand in only for the chart's own term. */
	if (json_array_size(terms) == 1)
		return strcmp(record_text(json_array_get(terms, 0), "topologyKey"), LABEL_HOSTNAME) == 0;
	return json_array_size(terms) == 0;
}

void pod_template_make_dry_run(const json_t *machines, json_t *spec)
{
	json_t *terms = json_pack("[{s:s, s:{s:{s:s}}}]", "topologyKey", LABEL_HOSTNAME, "labelSelector", "matchLabels",
				  LABEL_ROLE, "none");

	json_object_set_new(ensure_affinity(spec, "podAffinity"), REQUIRED, terms);
	avoid_machines(machines, spec);
}

/* ---- channels ---- */

static json_t *build_channel_resources(const struct kubernetes_options *options, const struct managed_channel *channel)
{
	int64_t bytes = channel_request_get_memory_bytes(channel_get_request(channel->record));
	long long files_mib = (bytes > 0 ? bytes : CHANNEL_MEMORY_BYTES_DEFAULT) >> 20;

	if (!options->request_resources)
		return json_object();
	return json_pack("{s:{s:s, s:o}, s:{s:s, s:o}}",
			 "requests", "cpu", "100m", "memory", json_sprintf("%lldMi", CHANNEL_BASE_MIB + files_mib),
			 "limits", "cpu", "2", "memory", json_sprintf("%lldMi", CHANNEL_HEADROOM_MIB + 2 * files_mib));
}

/* Not /health: a restart does not help a channel whose bucket is down. */
static json_t *build_channel_probe(int period_s, int failures)
{
	return json_pack("{s:{s:s, s:i}, s:i, s:i, s:i}", "httpGet", "path", "/status", "port", PORT_METRICS,
			 "periodSeconds", period_s, "timeoutSeconds", period_s, "failureThreshold", failures);
}

static json_t *build_channel_container(const struct kubernetes_options *options, const struct managed_channel *channel)
{
	return json_pack("{s:s, s:s, s:[s, s], s:o, s:o, s:o, s:[o], s:s, s:o}",
			 "name", CONTAINER_NAME, "image", options->image,
			 "args", "moldau-channel", POD_CHANNEL_PATH "/" CHANNEL_SETTINGS_FILE,
			 "resources", build_channel_resources(options, channel),
			 "readinessProbe", build_channel_probe(3, 2), "livenessProbe", build_channel_probe(10, 6),
			 "volumeMounts", build_mount("settings", POD_CHANNEL_PATH),
			 "terminationMessagePolicy", "FallbackToLogsOnError",
			 "securityContext", build_container_security());
}

static json_t *build_secret_volume(const char *name, const char *secret)
{
	return json_pack("{s:s, s:{s:s, s:i}}", "name", name, "secret", "secretName", secret, "defaultMode", 0440);
}

static void add_channel_defaults(const struct kubernetes_options *options, json_t *spec)
{
	if (options->channel_account)
		json_object_set_new(spec, "serviceAccountName", json_string(options->channel_account));
	if (!options->channel_secret)
		return;
	json_array_append_new(record_get(spec, "volumes"),
			      build_secret_volume("channel-defaults", options->channel_secret));
	json_array_append_new(record_get(json_array_get(record_get(spec, "containers"), 0), "volumeMounts"),
			      build_mount("channel-defaults", CHANNEL_DEFAULTS_PATH));
}

json_t *pod_template_channel_spec(const struct kubernetes_options *options, const struct managed_channel *channel)
{
	char secret[MANIFEST_NAME_BYTES];
	json_t *spec = json_pack("{s:[o], s:[o], s:i, s:b, s:b, s:o}",
				 "containers", build_channel_container(options, channel),
				 "volumes", build_secret_volume("settings", manifest_channel_name(channel, "", secret)),
				 "terminationGracePeriodSeconds", CHANNEL_GRACE_S, "automountServiceAccountToken", 0,
				 "enableServiceLinks", 0, "securityContext", build_pod_security(options));
	json_t *overrides = json_deep_copy(options->pod_spec);

	json_object_update_recursive(spec, overrides);
	json_decref(overrides);
	/* A channel that writes to a caller's endpoint gets nothing of the operator's (CHANNEL-8). */
	if (json_is_true(channel_get_uses_defaults(channel->record)))
		add_channel_defaults(options, spec);
	return spec;
}
