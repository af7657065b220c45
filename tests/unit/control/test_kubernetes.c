/* test_kubernetes.c - the pure parts of the Kubernetes launcher: manifests, the status of pods, and watch events. */
#include <criterion/criterion.h>
#include <string.h>

#include "base/mem.h"
#include "control/advertised.h"
#include "control/kubernetes/cache.h"
#include "control/kubernetes/manifests.h"
#include "control/kubernetes/objects.h"
#include "control/kubernetes/pod_status.h"
#include "control/kubernetes/pod_template.h"
#include "control/kubernetes/stop_plan.h"
#include "control/kubernetes/templates.h"
#include "control/launcher/exit_reason.h"
#include "control/store/record.h"
#include "control/tiered_storage.h"

static struct kubernetes_options options = {
	.installation = "one", .image = "moldau:1", .zone_label = "zone", .request_resources = true,
	.public_service = "NodePort", .user_id = 10001,
};
static struct control control;
static json_t *owned;			/* what is released after each test */

static json_t *own(json_t *value)
{
	cr_assert_not_null(value);
	if (!owned)
		owned = json_array();
	json_array_append_new(owned, value);
	return value;
}

static void release_owned(void)
{
	json_decref(owned);
}

TestSuite(kubernetes, .fini = release_owned);

/* JSON with ' for ". */
static json_t *parse(const char *text)
{
	char *copy = mem_strdup(text, strlen(text));

	for (char *c = copy; (c = strchr(c, '\'')) != NULL;)
		*c = '"';
	json_t *value = own(json_loads(copy, 0, NULL));

	mem_free(copy);
	return value;
}

static struct node *make_broker(const char *cluster_name, const char *zone)
{
	json_t *record = parse("{'id': '1a2b3c4d-0000', 'kafkaClusterId': 'k', 'portOffset': 0, 'nodes': ["
		"{'kind': 'quorum', 'id': 1, 'address': 'q'},"
		"{'kind': 'broker', 'id': 60, 'address': 'b', 'volume': 2}],"
		"'spec': {'encryptionInfo': {'encryptionInTransit': {'clientBroker': 'TLS'}}, 'brokerNodeGroupInfo': {"
		"'instanceType': 'kafka.m5.2xlarge', 'storageInfo': {'ebsStorageInfo': {'volumeSize': 7}}}}}");

	json_object_set_new(record, "name", json_string(cluster_name));
	json_object_set_new(json_array_get(record_get(record, "nodes"), 1), "zone", json_string(zone));
	return cluster_load(&control, record)->nodes->next;
}

static json_t *pod_spec_of(const struct node *node)
{
	return record_get(own(manifest_stateful_set(&options, node)), "spec.template.spec");
}

static bool has_argument(const struct node *node, const char *text)
{
	json_t *arguments = record_get(json_array_get(record_get(pod_spec_of(node), "containers"), 0), "args");

	for (size_t i = 0; i < json_array_size(arguments); i++)
		if (strcmp(json_string_value(json_array_get(arguments, i)), text) == 0)
			return true;
	return false;
}

Test(kubernetes, any_cluster_name_gives_short_dns_labels)
{
	static const char *const cases[][2] = {
		{ "Demo_A", "demo-a-1a2b3c4d-broker-60" },
		{ "9__", "c9-1a2b3c4d-broker-60" },
		{ "abcdefghijklmnopqrstuvw-xyzabcdefghijklmnopqrstuvwxyz0123456789_",
		  "abcdefghijklmnopqrstuvw-1a2b3c4d-broker-60" },
	};
	char name[MANIFEST_NAME_BYTES];

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
		cr_assert_str_eq(manifest_name(make_broker(cases[i][0], "a"), "", name), cases[i][1]);
}

Test(kubernetes, a_broker_gets_its_zone_resources_claim_and_addresses)
{
	struct node *broker = make_broker("demo", "a");

	options.pod_spec = parse("{'nodeSelector': {'pool': 'fast'}}");
	json_t *spec = pod_spec_of(broker);

	cr_assert(json_equal(record_get(spec, "nodeSelector"), parse("{'zone': 'a', 'pool': 'fast'}")));
	cr_assert(json_equal(record_get(json_array_get(record_get(spec, "containers"), 0), "resources"),
			     parse("{'requests': {'cpu': '7', 'memory': '16Gi'},"
				   "'limits': {'cpu': '8', 'memory': '32Gi'}}")));
	cr_assert_str_eq(record_text(json_array_get(record_get(spec, "volumes"), 0), "persistentVolumeClaim.claimName"),
			 "demo-1a2b3c4d-broker-60-data-2");
	cr_assert_str_eq(record_text(own(manifest_claim(&options, broker, 2)), "spec.resources.requests.storage"),
			 "7Gi");
	cr_assert(has_argument(broker, "listeners=CLIENT_SECURE://:9094,REPLICATION://:9093"));
	cr_assert(has_argument(broker, "advertised.listeners=CLIENT_SECURE://b:9094,REPLICATION://b:9093"));
	cr_assert(has_argument(broker, "workers=4"));
}

Test(kubernetes, only_brokers_with_tiered_storage_get_its_settings_volume_and_account)
{
	struct node *broker = make_broker("demo", "a");

	control.tiered_storage = tiered_storage_embedded("/shared");
	options.tiered_volume = parse("{'secret': {'secretName': 's3'}}");
	options.tiered_account = "tiered";
	json_t *before = pod_spec_of(broker), *quorum = pod_spec_of(broker->cluster->nodes);

	cr_assert(!record_get(before, "serviceAccountName") && json_array_size(record_get(before, "volumes")) == 3);
	cr_assert_not(has_argument(broker, "remote.log.storage.system.enable=true"));
	json_object_set_new(broker->cluster->record, "tieredStorage", json_string("DATA-DIR/tier"));
	json_t *spec = pod_spec_of(broker), *container = json_array_get(record_get(spec, "containers"), 0);

	cr_assert(has_argument(broker, "remote.log.storage.system.enable=true"));
	cr_assert(has_argument(broker, "rsm.config.storage.root=/shared/tier"));
	cr_assert_str_eq(record_text(spec, "serviceAccountName"), "tiered");
	cr_assert(json_equal(json_array_get(record_get(spec, "volumes"), 3),
			     parse("{'name': 'tiered-storage', 'secret': {'secretName': 's3'}}")));
	cr_assert(json_equal(json_array_get(record_get(container, "volumeMounts"), 3),
			     parse("{'name': 'tiered-storage', 'mountPath': '/etc/moldau/tiered-storage'}")));
	cr_assert(json_equal(quorum, pod_spec_of(broker->cluster->nodes)));
}

Test(kubernetes, the_kubelet_expands_nothing_in_arguments)
{
	cr_assert(has_argument(make_broker("demo", "$(PATH)$$"), "broker.rack=$$(PATH)$$$$"));
}

Test(kubernetes, a_changed_template_or_replica_count_is_noticed)
{
	struct node *broker = make_broker("demo", "a");
	json_t *before = own(manifest_stateful_set(&options, broker)), *stopped = own(json_deep_copy(before));

	cr_assert(manifest_is_applied(own(manifest_stateful_set(&options, broker)), before));
	json_object_set_new(record_get(stopped, "spec"), "replicas", json_integer(0));
	cr_assert_not(manifest_is_applied(before, stopped));
	options.image = "moldau:2";
	cr_assert_not(manifest_is_applied(own(manifest_stateful_set(&options, broker)), before));
}

Test(kubernetes, the_user_can_be_left_to_the_platform)
{
	struct node *broker = make_broker("demo", "a");

	cr_assert_eq(record_int(pod_spec_of(broker), "securityContext.fsGroup"), 10001);
	options.user_id = 0;
	cr_assert(json_equal(record_get(pod_spec_of(broker), "securityContext"),
			     parse("{'runAsNonRoot': true, 'fsGroupChangePolicy': 'OnRootMismatch',"
				   "'seccompProfile': {'type': 'RuntimeDefault'}}")));
}

Test(kubernetes, a_kept_template_changes_in_nothing_but_its_claim)
{
	struct node *broker = make_broker("demo", "a");
	json_t *running = own(manifest_stateful_set(&options, broker)), *stopped = own(json_deep_copy(running));

	json_object_set_new(record_get(stopped, "spec"), "replicas", json_integer(0));
	options.image = "moldau:2";
	cr_assert(json_equal(own(manifest_kept_stateful_set(stopped, broker)), running));

	json_object_set_new(broker->record, "volume", json_integer(3));
	json_t *moved = own(manifest_kept_stateful_set(running, broker));
	json_t *template = record_get(moved, "spec.template");

	cr_assert_not(manifest_is_applied(moved, running));
	cr_assert_not(json_equal(record_get(template, "metadata"), record_get(running, "spec.template.metadata")));
	cr_assert(json_equal(record_get(template, "spec.containers"),
			     record_get(running, "spec.template.spec.containers")));
	cr_assert(json_equal(record_get(template, "spec.volumes"), record_get(pod_spec_of(broker), "volumes")));
	cr_assert(json_equal(own(manifest_kept_stateful_set(moved, broker)), moved));
}

Test(kubernetes, a_private_load_balancer_has_a_name_ranges_and_only_the_ports_of_clients)
{
	struct node *broker = make_broker("Demo", "a");

	options.private_access = (struct balancer_options){ "b-{broker_id}.{cluster}.example.com",
							    parse("{'dns': '{hostname}.'}"), parse("['10.0.0.0/8']") };
	json_t *service = own(manifest_service(&options, broker, SERVICE_PRIVATE));

	cr_assert_str_eq(record_text(service, "metadata.annotations.dns"), "b-60.demo-1a2b3c4d.example.com.");
	cr_assert(json_equal(record_get(service, "spec.loadBalancerSourceRanges"), parse("['10.0.0.0/8']")));
	cr_assert(json_equal(record_get(service, "spec.ports"),
			     parse("[{'name': 'tcp-9092', 'port': 9092}, {'name': 'tcp-9094', 'port': 9094},"
				   "{'name': 'tcp-9096', 'port': 9096}, {'name': 'tcp-9098', 'port': 9098}]")));
	json_object_set_new(broker->record, "privateHost", json_string("outer"));
	cr_assert(has_argument(broker, "advertised.listeners=CLIENT_SECURE://outer:9094,REPLICATION://b:9093"));
}

Test(kubernetes, custom_listeners_change_what_is_advertised_and_not_what_is_bound)
{
	struct node *broker = make_broker("demo", "a");

	json_object_set(record_get(broker->cluster->record, "spec"), "serverProperties",
			parse("{'" ADVERTISED_SETTING "': 'CLIENT_SECURE://b-{broker_id}.test:9000+{broker_id}'}"));
	cr_assert(has_argument(broker, "listeners=CLIENT_SECURE://:9094,REPLICATION://:9093"));
	cr_assert(has_argument(broker, "advertised.listeners=CLIENT_SECURE://b-60.test:9060,REPLICATION://b:9093"));
}

Test(kubernetes, the_schema_registry_listens_in_the_pod_and_has_ports_in_the_service)
{
	struct node *broker = make_broker("demo", "a");
	size_t ports_n = json_array_size(record_get(own(manifest_service(&options, broker, SERVICE_INTERNAL)),
						    "spec.ports"));

	json_object_set(record_get(broker->cluster->record, "spec"), "serverProperties",
			parse("{'" REGISTRY_SETTING "': 'true'}"));
	cr_assert(has_argument(broker, "listeners=CLIENT_SECURE://:9094,REPLICATION://:9093"));
	cr_assert(has_argument(broker, "schema.registry.listeners=https://:8481"));
	cr_assert(has_argument(broker, "schema.registry.tls.listener.name=CLIENT_SECURE"));
	cr_assert_not(has_argument(broker, REGISTRY_SETTING "=true"));
	json_t *ports = record_get(own(manifest_service(&options, broker, SERVICE_INTERNAL)), "spec.ports");

	cr_assert_eq(json_array_size(ports), ports_n + 2);
}

Test(kubernetes, templates_are_merged_for_all_clusters_then_for_a_role_and_then_for_one_cluster)
{
	struct node *broker = make_broker("demo", "a"), *other = make_broker("other", "a");
	char why[CONTROL_WHY_BYTES];

	cr_assert_null(templates_digest(parse("{'labels': {},"
					      "'clusters': {'other': {'labels': {'a': 'b'}}}}"),
					broker));
	options.templates = parse("{'podTemplate': {'spec': {'priorityClassName': 'all', 'containers': ["
		"{'name': 'agent', 'image': 'a', 'env': [{'name': 'A', 'value': '1'}]}]}},"
		"'brokerTemplate': {'spec': {'priorityClassName': 'brokers', 'containers': ["
		"{'name': 'moldau', 'resources': {'limits': {'cpu': null}}}]}},"
		"'clusters': {'demo': {'podTemplate': {'spec': {'priorityClassName': 'demo', 'containers': ["
		"{'name': 'agent', 'env': [{'name': 'A', 'value': '2'}, {'name': 'B'}]}]}}}}}");
	cr_assert(templates_check(options.templates, why), "%s", why);
	json_t *containers = record_get(pod_spec_of(broker), "containers");

	cr_assert(json_equal(record_get(json_array_get(containers, 0), "resources.limits"),
			     parse("{'memory': '32Gi'}")));
	cr_assert(json_equal(json_array_get(containers, 1),
			     parse("{'name': 'agent', 'image': 'a',"
				   "'env': [{'name': 'A', 'value': '2'}, {'name': 'B'}]}")));
	cr_assert(has_argument(broker, "workers=4"));
	cr_assert_str_eq(record_text(pod_spec_of(broker), "priorityClassName"), "demo");
	cr_assert_str_eq(record_text(pod_spec_of(other), "priorityClassName"), "brokers");
	cr_assert_str_eq(record_text(pod_spec_of(other->cluster->nodes), "priorityClassName"), "all");
	cr_assert_not(json_equal(own(templates_digest(options.templates, broker)),
				 own(templates_digest(options.templates, other))));
}

Test(kubernetes, the_template_of_an_earlier_release_is_found_in_one_node_and_fits_another)
{
	struct node *broker = make_broker("demo", "a"), *other = make_broker("demo", "b");

	json_object_set_new(other->record, "volume", json_integer(7));
	options.templates = parse("{'labels': {'team': 'a'}, 'brokerTemplate': {'spec': {'nodeSelector': {'pool': 'p'},"
				  "'containers': [{'name': 'agent'}], 'volumes': [{'name': 'scratch'}]}}}");
	json_t *served = pod_spec_of(other);
	json_t *template = record_get(own(manifest_stateful_set(&options, broker)), "spec.template");

	options.templates = own(json_pack("{s:o}", "brokerTemplate", templates_extract(template, "zone")));
	cr_assert(json_equal(pod_spec_of(other), served));
	cr_assert_str_eq(record_text(own(manifest_stateful_set(&options, other)), "spec.template.metadata.labels.team"),
			 "a");
}

Test(kubernetes, a_pod_is_stranded_only_if_its_volume_is_what_keeps_it_from_a_machine)
{
	static const struct {
		const char *message;
		bool is_stranded;
	} cases[] = {
		{ "1 node(s) didn't match PersistentVolume's node affinity, 1 node(s) had untolerated taint", true },
		{ "0/6 nodes are available: 1 node(s) had volume node affinity conflict, 5 Insufficient cpu.", true },
		{ "0/6 nodes are available: 1 node(s) had untolerated taint {node.kubernetes.io/unreachable: }.",
		  true },
		{ "0/6 nodes are available: 2 node(s) had untolerated taint {node.kubernetes.io/unreachable: }, 4 "
		  "node(s) didn't match Pod's node affinity/selector.",
		  false },
		{ "0/6 nodes are available: 6 Insufficient memory.", false },
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		json_t *pod = own(json_pack("{s:{}, s:{s:[{s:s, s:s, s:s}]}}", "spec", "status", "conditions", "type",
					    "PodScheduled", "status", "False", "message", cases[i].message));

		cr_assert_eq(pod_is_stranded(pod), cases[i].is_stranded, "%s", cases[i].message);
		json_object_set_new(record_get(pod, "spec"), "nodeName", json_string("back"));
		cr_assert_not(pod_is_stranded(pod));
	}
	cr_assert_not(pod_is_stranded(NULL));
}

Test(kubernetes, a_template_cannot_take_over_what_the_launcher_relies_on)
{
	static const char *const cases[][2] = {
		{ "[]", "JSON objects" },
		{ "{'labels': {'moldau/node': 'x'}}", "Moldau's own" },
		{ "{'labels': {'a': 1}}", "strings" },
		{ "{'podTemplate': {'metadata': {'annotations': null}}}", "must be objects" },
		{ "{'podTemplate': {'metadata': {'name': 'x'}}}", "only labels" },
		{ "{'podTemplate': {'tolerations': []}}", "metadata and spec" },
		{ "{'brokerTemplate': {'spec': {'containers': null}}}", "must be lists" },
		{ "{'brokerTemplate': {'spec': {'containers': [{'name': 'a', 'env': [{}]}]}}}", "needs a name" },
		{ "{'quorumTemplate': {'spec': {'containers': [{'name': 'moldau', 'args': null}]}}}", "args" },
		{ "{'clusters': {'a': {'podTemplate': {'spec': {'volumes': [{'name': 'data'}]}}}}}", "of cluster a" },
		{ "{'storageClass': 'a'}", "no such field" },
	};
	char why[CONTROL_WHY_BYTES];

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
		cr_assert(!templates_check(parse(cases[i][0]), why) && strstr(why, cases[i][1]), "%s", cases[i][0]);
}

Test(kubernetes, a_label_that_the_operator_removes_leaves_the_object_and_those_of_others_stay)
{
	struct node *broker = make_broker("demo", "a");

	options.templates = parse("{'labels': {'team': 'a', 'old': 'b'}, 'annotations': {'owner': 'c'}}");
	json_t *service = own(manifest_service(&options, broker, SERVICE_INTERNAL));

	cr_assert_str_eq(record_text(service, "metadata.annotations.owner"), "c");
	json_object_set_new(record_get(service, "metadata.labels"), "foreign", json_string("d"));
	options.templates = parse("{'labels': {'team': 'a'}, 'clusters': {'demo': {'labels': {'team': 'e'}}}}");
	json_t *merged = own(kube_merge_manifest(service, own(manifest_service(&options, broker, SERVICE_INTERNAL))));

	cr_assert(!record_get(merged, "metadata.labels.old") && !record_get(merged, "metadata.annotations.owner"));
	cr_assert_str_eq(record_text(merged, "metadata.labels.team"), "e");
	cr_assert_str_eq(record_text(merged, "metadata.labels.foreign"), "d");
}

Test(kubernetes, an_encrypted_cluster_never_gets_a_volume_of_another_class)
{
	struct node *broker = make_broker("demo", "a");

	options.storage_class = "all";
	options.templates = parse("{'clusters': {'demo': {'storageClass': 'own'}}}");
	cr_assert_str_eq(record_text(own(manifest_claim(&options, broker, 1)), "spec.storageClassName"), "own");
	templates_merge(record_get(broker->cluster->record, "spec"), parse("{'encryptedClass': 'first',"
		"'encryptionInfo': {'encryptionAtRest': {'dataVolumeKMSKeyId': 'key'}}}"));
	cr_assert_str_eq(record_text(own(manifest_claim(&options, broker, 1)), "spec.storageClassName"), "first");
	options.key_classes = parse("{'key': 'second'}");
	cr_assert_str_eq(record_text(own(manifest_claim(&options, broker, 1)), "spec.storageClassName"), "second");
}

Test(kubernetes, a_planned_stop_that_is_refused_or_late_is_withdrawn)
{
	struct stop_facts facts = { .keeps_data = true, .ends_pod_first = true };

	cr_assert_eq(plan_stop(&facts), STOP_PLAN_PROTECT_FIRST);
	facts.was_refused = true;
	cr_assert_eq(plan_stop(&facts), STOP_PLAN_WITHDRAW);
	facts = (struct stop_facts){ .keeps_data = true, .ends_pod_first = true, .age_ms = PLANNED_STOP_MS };
	cr_assert_eq(plan_stop(&facts), STOP_PLAN_WITHDRAW);
	facts.ends_pod_first = false;
	cr_assert_eq(plan_stop(&facts), STOP_PLAN_PROTECT_FIRST);
}

Test(kubernetes, the_budget_is_closed_while_it_counts_a_broker_that_is_out_of_sync)
{
	struct node *broker = make_broker("demo", "a");

	broker->process.running = broker->serving = true;
	cr_assert_eq(plan_budget(broker->cluster, NODE_BROKER), BUDGET_OPEN);
	broker->is_out_of_sync = true;
	cr_assert_eq(plan_budget(broker->cluster, NODE_BROKER), BUDGET_CLOSE);
	broker->process.is_unready = true;
	cr_assert_eq(plan_budget(broker->cluster, NODE_BROKER), BUDGET_OPEN);
}

Test(kubernetes, a_placeholder_never_mounts_the_volume_that_its_node_uses)
{
	struct node *broker = make_broker("demo", "a");
	json_t *set = own(manifest_stateful_set(&options, broker));

	for (int volume = 2; volume <= 3; volume++) {
		json_t *placeholder = own(manifest_placeholder(&options, broker, volume, set, NULL, NULL));
		json_t *container = json_array_get(record_get(placeholder, "spec.template.spec.containers"), 0);
		json_t *mount = json_array_get(record_get(container, "volumeMounts"), 0);

		cr_assert_str_eq(record_text(mount, "name"), volume == 2 ? "run" : "data");
	}
}

Test(kubernetes, the_placeholder_of_an_unmounted_node_fits_beside_it_on_its_machine)
{
	struct node *broker = make_broker("demo", "a");
	json_t *set = own(manifest_stateful_set(&options, broker));

	node_put_machine(broker, json_string("reimaged"));
	broker->process.is_unmounted = true;
	json_t *placeholder = own(manifest_placeholder(&options, broker, 3, set, parse("['broker-2']"), parse("[]")));
	json_t *spec = record_get(placeholder, "spec.template.spec");

	cr_assert(json_equal(record_get(spec, "affinity"), parse(
		"{'nodeAffinity': {'requiredDuringSchedulingIgnoredDuringExecution': {'nodeSelectorTerms': ["
		"{'matchFields': [{'key': 'metadata.name', 'operator': 'In', 'values': ['reimaged']}]}]}}}")));
	cr_assert_str_eq(record_text(json_array_get(record_get(spec, "containers"), 0), "resources.requests.cpu"),
			 "100m");
}

#define WAITING(reason) "[{'name': 'moldau', 'state': {'waiting': {'reason': '" reason "'}}}]"
#define SANDBOX(status) "'conditions': [{'type': 'PodReadyToStartContainers', 'status': '" status "'}]"

Test(kubernetes, a_pod_awaits_its_mounts_until_the_kubelet_gets_to_its_containers)
{
	static const struct {
		const char *status;
		bool awaits_mounts;
	} cases[] = {
		{ "{}", true },
		{ "{'containerStatuses': " WAITING("ContainerCreating") "}", true },
		{ "{'containerStatuses': " WAITING("ImagePullBackOff") "}", false },
		{ "{'containerStatuses': " WAITING("CreateContainerConfigError") "}", false },
		{ "{'containerStatuses': " WAITING("PodInitializing") ", 'initContainerStatuses': "
		  WAITING("PodInitializing") "}", true },
		{ "{'containerStatuses': " WAITING("PodInitializing") ", 'initContainerStatuses': "
		  "[{'state': {'running': {}}}]}", false },
		{ "{" SANDBOX("True") ", 'containerStatuses': " WAITING("ContainerCreating") "}", false },
		{ "{" SANDBOX("False") ", 'containerStatuses': [{'name': 'moldau', 'state': {'terminated': {}}}]}",
		  true },
		{ "{" SANDBOX("False") ", 'containerStatuses': [{'name': 'moldau', 'state': {'running': {}}}]}",
		  false },
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		json_t *pod = parse("{'spec': {'nodeName': 'a'}}");

		json_object_set(pod, "status", parse(cases[i].status));
		cr_assert_eq(pod_awaits_mounts(pod), cases[i].awaits_mounts, "%s", cases[i].status);
		json_object_del(pod, "spec");
		cr_assert_not(pod_awaits_mounts(pod));
	}
}

static bool allows_dry_run(const char *kind, const char *terms)
{
	return pod_template_allows_dry_run(own(json_pack("{s:{s:{s:O}}}", "affinity", kind,
							 "requiredDuringSchedulingIgnoredDuringExecution",
							 parse(terms))));
}

Test(kubernetes, a_dry_run_is_not_trusted_beside_an_affinity_of_the_operator)
{
	cr_assert(allows_dry_run("podAntiAffinity", "[]"));
	cr_assert(allows_dry_run("podAntiAffinity", "[{'topologyKey': 'kubernetes.io/hostname'}]"));
	cr_assert_not(allows_dry_run("podAntiAffinity", "[{'topologyKey': 'kubernetes.io/hostname'}, {}]"));
	cr_assert_not(allows_dry_run("podAntiAffinity", "[{'topologyKey': 'zone'}]"));
	cr_assert_not(allows_dry_run("podAffinity", "[{'topologyKey': 'kubernetes.io/hostname'}]"));
}

Test(kubernetes, quantities_have_binary_and_decimal_units)
{
	cr_assert_eq(manifest_parse_quantity("1Ti"), manifest_parse_quantity("1024Gi"));
	cr_assert_eq(manifest_parse_quantity("1073741824"), manifest_parse_quantity("1Gi"));
	cr_assert_eq(manifest_parse_quantity("5k"), 5000);
	cr_assert_eq(manifest_parse_quantity("2G"), 2e9);
	cr_assert_eq(manifest_parse_quantity(""), 0);
	cr_assert_eq(manifest_parse_quantity("3x"), 0);
}

static json_t *pod_with_container(const char *status)
{
	json_t *container = parse(status);

	json_object_set_new(container, "name", json_string(CONTAINER_NAME));
	return own(json_pack("{s:{s:s}, s:{s:[{s:s, s:{s:{}}}, O]}}", "metadata", "name", "p", "status",
			     "containerStatuses", "name", "sidecar", "state", "running", container));
}

Test(kubernetes, runs_are_known_even_if_they_were_never_seen_running)
{
	json_t *pulling = pod_with_container("{'state': {'waiting': {'reason': 'ErrImagePull', 'message': 'denied'}}}");
	json_t *looping = pod_with_container("{'restartCount': 2, 'state': {'waiting': {'reason': 'CrashLoopBackOff'}},"
					     "'containerID': 'd', 'lastState': {'terminated': {'exitCode': 1,"
					     "'reason': 'Error', 'containerID': 'c'}}}");
	json_t *restarted = pod_with_container("{'restartCount': 0, 'containerID': 'b', 'state': {'running': {}},"
					       "'lastState': {'terminated': {'exitCode': 137, 'reason': 'Error'}}}");
	struct node_process process;
	char text[CONTROL_WHY_BYTES];

	cr_assert(!pod_latest_run(NULL)[0] && !pod_latest_run(pulling)[0] && strcmp(pod_latest_run(looping), "c") == 0);
	cr_assert(!pod_is_in_run(looping, "c") && !pod_is_in_run(restarted, "a") && pod_is_in_run(restarted, "b"));
	pod_describe_wait(pulling, text);
	cr_assert_str_eq(text, "pod p is in ErrImagePull: denied");
	pod_describe_exit(looping, &process);
	cr_assert(process.failed && strcmp(process.exit, "exited with status 1") == 0);
	exit_reason_append(&process, "T info role=a msg=\"x\"\nT error role=b msg=\"no \\\"x\\\"\" hint=\"Do.\"\n"
				     "T error role=a msg=\"b ended\" detail=\"d\"\n");
	cr_assert_str_eq(process.exit, "exited with status 1: no \"x\". Do");
	exit_reason_append(&process, "first\n\nmust: \x1b\nT info role=a msg=\"x");
	cr_assert_str_eq(process.exit, "exited with status 1: no \"x\". Do: must: ?");
	pod_describe_exit(restarted, &process);
	cr_assert(!process.failed && strcmp(process.exit, "exited on signal 9") == 0);
}

static json_t *build_pod_with_image(const char *image_id)
{
	return json_pack("{s:{s:[{s:s, s:s}]}}", "status", "containerStatuses", "name", CONTAINER_NAME, "imageID",
			 image_id);
}

Test(kubernetes, a_reused_tag_is_told_apart_by_its_digest)
{
	static const struct {
		const char *image_id;
		bool is_other;
	} cases[] = {
		{ "registry.test/moldau@sha256:aa", false },
		{ "docker-pullable://mirror.test/moldau@sha256:aa", false },
		{ "sha256:aa", false },
		{ "", false },
		{ "registry.test/moldau@sha256:bb", true },
	};
	json_t *own = build_pod_with_image("registry.test/moldau@sha256:aa");

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		json_t *pod = build_pod_with_image(cases[i].image_id);

		cr_assert_eq(pod_runs_other_build(pod, own), cases[i].is_other, "%s", cases[i].image_id);
		cr_assert(!pod_runs_other_build(pod, NULL));
		json_decref(pod);
	}
	json_decref(own);
}

Test(kubernetes, a_sidecar_that_ends_or_is_not_ready_is_seen_and_an_init_container_is_not)
{
	json_t *pod = parse("{'metadata': {}, 'spec': {'initContainers': [{'name': 'proxy'}]}, 'status': {"
			    "'containerStatuses': [{'name': 'moldau'}], 'initContainerStatuses': [{'name': 'proxy',"
			    "'lastState': {'terminated': {'reason': 'OOMKilled', 'exitCode': 137}}}]}}");
	struct node_process process;

	pod_inspect_containers(pod, &process);
	cr_assert(!process.restart[0] && !process.has_unready_sidecar);
	templates_merge(pod, parse("{'spec': {'initContainers': [{'name': 'proxy', 'restartPolicy': 'Always'}]}}"));
	pod_inspect_containers(pod, &process);
	cr_assert(process.has_unready_sidecar);
	cr_assert_str_eq(process.restart, "its container proxy ended with OOMKilled, status 137");
	templates_merge(pod, parse("{'metadata': {'deletionTimestamp': 'now'}}"));
	pod_inspect_containers(pod, &process);
	cr_assert_str_empty(process.restart);
}

/* Failed starts make healing give up a volume, so they must be the daemon's own. */
Test(kubernetes, a_container_that_the_runtime_could_not_start_is_no_failure_of_the_node)
{
	struct node_process process;

	pod_describe_exit(pod_with_container("{'state': {'terminated': {'exitCode': 128, 'reason': 'StartError'}}}"),
			  &process);
	cr_assert_not(process.failed);
	pod_describe_exit(pod_with_container("{'state': {'terminated': {'exitCode': 255, 'reason': 'Unknown'}}}"),
			  &process);
	cr_assert_not(process.failed);
}

Test(kubernetes, after_a_lost_event_the_cache_waits_for_a_list)
{
	struct kube_cache cache = { .objects = own(json_object()), .version = "1" };
	json_t *added = parse("{'type': 'ADDED', 'object': {'metadata': {'name': 'a', 'resourceVersion': '2'}}}");

	kube_cache_apply_event(&cache, added);
	cr_assert(json_object_get(cache.objects, "a") && strcmp(cache.version, "2") == 0);
	kube_cache_apply_event(&cache, parse("{'type': 'BOOKMARK', 'object': {'metadata': {'resourceVersion': '3'}}}"));
	cr_assert(json_object_size(cache.objects) == 1 && strcmp(cache.version, "3") == 0);
	kube_cache_apply_event(&cache, parse("{'type': 'DELETED', 'object': {'metadata': {'name': 'a', "
					     "'resourceVersion': '4'}}}"));
	cr_assert(json_object_size(cache.objects) == 0 && strcmp(cache.version, "4") == 0);
	kube_cache_apply_event(&cache, NULL);
	kube_cache_apply_event(&cache, added);
	cr_assert(json_object_size(cache.objects) == 0 && cache.version[0] == 0);
}
