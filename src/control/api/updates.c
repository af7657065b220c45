/* updates.c - the API calls that change a running cluster. Each validates, and begins an update. */
#include <string.h>

#include "base/conf.h"
#include "base/minmax.h"
#include "base/plural.h"
#include "control/api/aws/strict.h"
#include "control/api/aws_only.h"
#include "control/api/routes.h"
#include "control/api/security.h"
#include "control/api/serverless.h"
#include "control/api/services/harms.h"
#include "control/balancing/balancer.h"
#include "control/catalog.h"
#include "control/feature_level.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/operations/growth.h"
#include "control/operations/plan.h"
#include "control/operations/update.h"
#include "control/published.h"
#include "control/store/records.h"
#include "control/tiered_storage.h"

#define FILL_MAX 0.8			/* of a volume, after a change that leaves less room */
#define GIB (1024.0 * 1024 * 1024)

#define CURRENT_VERSION { "currentVersion", SHAPE_STRING, .required = true, .min = 1, .max = 128 }
#define VOLUME_SIZE { "volumeSizeGB", SHAPE_INTEGER, .min = 1, .max = 16384 }
#define THROUGHPUT { "provisionedThroughput", SHAPE_OBJECT, .members = throughput_shape }

const struct shape update_count_shape[] = {
	CURRENT_VERSION,
	{ "targetNumberOfBrokerNodes", SHAPE_INTEGER, .required = true, .min = 1, .max = CLUSTER_BROKERS_MAX },
	{ 0 },
};
const struct shape update_type_shape[] = {
	CURRENT_VERSION, { "targetInstanceType", SHAPE_STRING, .required = true, .min = 5, .max = 32 },
	{ "topicReassignment", SHAPE_STRING, .values = "AUTO|MANUAL", .feature = "Mixing types of broker",
	  .supported = "MANUAL" },
	{ 0 },
};
const struct shape update_cluster_configuration_shape[] = {
	CURRENT_VERSION, { "configurationInfo", SHAPE_OBJECT, .required = true, .members = configuration_info_shape },
	{ 0 },
};
const struct shape update_version_shape[] = {
	CURRENT_VERSION, { "targetKafkaVersion", SHAPE_STRING, .required = true, .min = 1, .max = 128 },
	{ "configurationInfo", SHAPE_OBJECT, .members = configuration_info_shape }, { 0 },
};
const struct shape update_monitoring_shape[] = {
	CURRENT_VERSION, { "enhancedMonitoring", SHAPE_STRING, .values = ENHANCED_MONITORING_VALUES },
	{ "openMonitoring", SHAPE_OBJECT, .members = monitoring_shape },
	{ "loggingInfo", SHAPE_OBJECT, .members = logging_shape }, { 0 },
};
const struct shape update_broker_storage_shape[] = {
	CURRENT_VERSION,
	{ "targetBrokerEBSVolumeInfo", SHAPE_OBJECTS, .required = true, .min = 1, .max = 1,
	  .members = (const struct shape[]){
		{ "kafkaBrokerNodeId", SHAPE_STRING, .required = true, .values = "All|ALL" }, VOLUME_SIZE, THROUGHPUT,
		{ 0 } } },
	{ 0 },
};
const struct shape update_storage_shape[] = {
	CURRENT_VERSION, VOLUME_SIZE, THROUGHPUT,
	{ "storageMode", SHAPE_STRING, .values = "LOCAL|TIERED" },
	{ 0 },
};
const struct shape update_connectivity_shape[] = {
	CURRENT_VERSION, { "connectivityInfo", SHAPE_OBJECT, .required = true, .members = connectivity_shape },
	{ "zookeeperAccess", SHAPE_OBJECT, .feature = "Changing the access to ZooKeeper" }, { 0 },
};
const struct shape update_rebalancing_shape[] = {
	CURRENT_VERSION, { "rebalancing", SHAPE_OBJECT, .required = true, .members = rebalancing_shape }, { 0 },
};
const struct shape reboot_shape[] = { { "brokerIds", SHAPE_STRINGS, .required = true, .min = 1, .max = 1 }, { 0 } };
const struct shape upgrade_shape[] = { CURRENT_VERSION, { "stopAll", SHAPE_BOOLEAN, .required = false }, { 0 } };
const struct shape cancel_shape[] = { { "clusterOperationArn", SHAPE_STRING, .min = 1, .max = 2048 }, { 0 } };

static bool check_cluster_is_idle(struct call *call)
{
	const struct operation *running = update_find_running(call->cluster);
	const json_t *version = record_get(call->input, "currentVersion");

	if (!cluster_is_in_state(call->cluster, "ACTIVE"))
		return call_fail(call, API_BAD_REQUEST, "clusterArn", "A cluster in state %s cannot be updated.",
				 cluster_get_state(call->cluster));
	if (running)
		return call_fail(call, API_BAD_REQUEST, "clusterArn",
				 "The cluster is %s: wait until its operation %s has ended, or cancel the operation.",
				 running->type->cluster_state,
				 running->type->name);
	if (version && !json_equal(version, cluster_json_current_version(call->cluster)))
		return call_fail(call, API_BAD_REQUEST, "currentVersion",
				 "currentVersion is not the cluster's current version. DescribeCluster returns it.");
	return true;
}

bool updates_check_cluster(struct call *call)
{
	char why[CONTROL_WHY_BYTES];

	if (!check_cluster_is_idle(call))
		return false;
	if (feature_level_describe_too_old(call->cluster, why))
		return call_fail(call, API_BAD_REQUEST, "clusterArn", "Nothing was changed: %s.", why);
	return true;
}

bool updates_check_spec(struct call *call, const json_t *spec)
{
	if (!security_check_exposure(call, cluster_get_spec(call->cluster), spec))
		return false;
	if (!aws_only_check(call, cluster_get_spec(call->cluster), spec) || !strict_check_update(call, spec))
		return false;
	aws_only_log_warning(call->cluster->name, spec);
	return true;
}

bool updates_reserve_ports(struct call *call, const char *parameter, const json_t *spec, int brokers)
{
	const json_t *current = cluster_get_published(call->cluster);
	char why[CONTROL_WHY_BYTES];

	if (!current)
		return true;
	json_t *published = published_plan(call->control, current, spec, brokers, why);

	if (!published)
		return call_fail(call, API_BAD_REQUEST, parameter, "%s", why);
	published_apply(call->cluster, published);
	return true;
}

void updates_respond(struct call *call, const struct operation *op)
{
	call_respond(call, json_pack("{s:s, s:o}", "clusterArn", call->cluster->arn,
				     "clusterOperationArn", format_operation_arn(op)));
}

void handle_cancel_operation(struct call *call)
{
	struct operation *op = update_find_running(call->cluster);
	const json_t *wanted = record_get(call->input, "clusterOperationArn");
	json_t *arn = op ? format_operation_arn(op) : NULL;

	if (!op)
		call_fail(call, API_CONFLICT, "clusterArn", "No change of this cluster is under way.");
	else if (wanted && !json_equal(wanted, arn))
		call_fail(call, API_CONFLICT, "clusterOperationArn", "That operation is not the one in progress.");
	else if (!operation_cancel(op))
		call_fail(call, API_CONFLICT, "clusterArn", "The rollback of this change is about to begin.");
	else
		updates_respond(call, op);
	json_decref(arn);
}

static json_t *current_spec(const struct call *call)
{
	return cluster_get_spec(call->cluster);
}

/* Whether strict mode lets this member of the spec, or of its object at `path`, change. Takes over the value. */
static bool check_member(struct call *call, const char *path, const char *name, json_t *value)
{
	json_t *spec = json_deep_copy(current_spec(call));

	json_object_set_new(path ? record_get(spec, path) : spec, name, value);
	bool allowed = strict_check_update(call, spec);

	json_decref(spec);
	return allowed;
}

/* Begins an update that sets the members of `target`, which it takes over, in the spec or its object at `path`. */
static struct operation *begin_with_members(struct call *call, const struct operation_type *type, const char *path,
					    json_t *target)
{
	json_t *spec = json_deep_copy(current_spec(call)), *object = path ? record_get(spec, path) : spec;
	json_t *source = json_object(), *value;
	const char *name;

	json_object_foreach(target, name, value) {
		json_object_set(source, name, json_object_get(object, name));
		json_object_set_new(object, name, json_deep_copy(value));
	}
	struct operation *op = update_begin(call->cluster, type, spec, source, target);

	updates_respond(call, op);
	return op;
}

/* A new object: the input without currentVersion. */
static json_t *requested_members(const struct call *call)
{
	json_t *members = json_copy(call->input);

	json_object_del(members, "currentVersion");
	return members;
}

static void restart_all(struct operation *op, bool quorum_too)
{
	for (struct node *node = op->cluster->nodes; node; node = node->next)
		if (node->kind == NODE_BROKER || quorum_too)
			update_add_restart(op, node);
}

/* ---- count ---- */

/* Sets the bytes on all brokers' volumes together, and on the fullest. */
static void measure_volumes(const struct cluster *cluster, double *ret_total, double *ret_largest)
{
	struct launcher *launcher = cluster->control->launcher;

	*ret_total = *ret_largest = 0;
	for (struct node *node = cluster->nodes; node; node = node->next) {
		double bytes = node->kind == NODE_BROKER ? (double)launcher->calls->volume_used_bytes(launcher, node) :
			0;

		*ret_total += bytes;
		*ret_largest = max(*ret_largest, bytes);
	}
}

static bool check_fewer_brokers(struct call *call, int64_t brokers)
{
	const struct meta *meta = monitor_metadata(call->cluster);
	double volume_gib = (double)spec_get_volume_size(current_spec(call)), total, largest;
	char offline[PLAN_NAMES_BYTES];

	if (!meta)
		return call_fail(call, API_UNAVAILABLE, NULL, "The cluster's quorum is unavailable.");
	for (uint32_t t = 0; t < meta->topics_n; t++)
		for (int32_t p = 0; p < meta->topics[t]->parts_n; p++)
			if (meta_replication_factor(&meta->topics[t]->parts[p]) > brokers)
				return call_fail(call, API_BAD_REQUEST, "targetNumberOfBrokerNodes",
						 "Topic %s has a replication factor of %d, so it needs that many "
						 "brokers.",
						 meta->topics[t]->name,
						 meta_replication_factor(&meta->topics[t]->parts[p]));
	if (plan_name_offline(meta, (int32_t)brokers, offline) > 0)
		return call_fail(call, API_BAD_REQUEST, "targetNumberOfBrokerNodes",
				 "Partitions without a leader cannot be moved off the brokers to be removed: %s. Bring "
				 "their data back, elect an unclean leader, or delete their topics.",
				 offline);
	measure_volumes(call->cluster, &total, &largest);
	if (total / GIB > FILL_MAX * volume_gib * (double)brokers)
		return call_fail(call, API_BAD_REQUEST, "targetNumberOfBrokerNodes",
				 "The cluster's %.1f GiB would fill %d volumes to more than %.0f %%. Grow them first.",
				 total / GIB, (int)brokers, FILL_MAX * 100);
	return true;
}

void handle_update_broker_count(struct call *call)
{
	int64_t target = record_int(call->input, "targetNumberOfBrokerNodes");
	int64_t now = cluster_count_brokers(call->cluster);

	if (!updates_check_cluster(call) ||
	    !create_check_broker_count(call, "targetNumberOfBrokerNodes", current_spec(call), target) ||
	    (target < now && !check_fewer_brokers(call, target)))
		return;
	if (target == now) {
		call_fail(call, API_BAD_REQUEST, "targetNumberOfBrokerNodes", "The cluster has %d broker%s already.",
			  (int)now, plural_ending(now));
		return;
	}
	if (!check_member(call, NULL, "numberOfBrokerNodes", json_integer(target)) ||
	    !updates_reserve_ports(call, "targetNumberOfBrokerNodes", current_spec(call), (int)target))
		return;
	struct operation *op = begin_with_members(call, target > now ? &operation_add_brokers :
						  &operation_remove_brokers,
						  NULL, json_pack("{s:I}", "numberOfBrokerNodes", (json_int_t)target));
	const char *key = target > now ? "createdBrokerIds" : "deletedBrokerIds";
	json_t *ids = json_array();

	for (int64_t id = min(target, now) + 1; id <= max(target, now); id++)
		json_array_append_new(ids, json_real((double)id));
	change_put_broker_count_update_info(operation_get_target(op),
					    json_pack("{s:o}", key, ids));
}

/* ---- restarts ---- */

void handle_update_broker_type(struct call *call)
{
	const char *type = record_text(call->input, "targetInstanceType");

	if (!updates_check_cluster(call))
		return;
	if (catalog_instance_cpus(type) == 0)
		call_fail(call, API_BAD_REQUEST, "targetInstanceType",
			  "There is no instance type %s. Use one of MSK's, such as kafka.m5.large.", type);
	else if (strcmp(type, spec_get_instance_type(current_spec(call))) == 0)
		call_fail(call, API_BAD_REQUEST, "targetInstanceType", "The brokers are of type %s already.", type);
	else if (check_member(call, "brokerNodeGroupInfo", "instanceType", json_string(type)) &&
		 harms_check_update(call, current_spec(call), HARMS_ALL_BROKERS))
		begin_with_members(call, &operation_update_type, "brokerNodeGroupInfo",
				   json_pack("{s:s}", "instanceType", type));
}

void handle_reboot_broker(struct call *call)
{
	const char *text = json_string_value(json_array_get(record_get(call->input, "brokerIds"), 0));
	int64_t id;

	if (!updates_check_cluster(call))
		return;
	if (!conf_parse_int(str_of(text), &id) || id < 1 || id > cluster_count_brokers(call->cluster))
		call_fail(call, API_BAD_REQUEST, "brokerIds", "Broker ids must be from 1 to %d.",
			  cluster_count_brokers(call->cluster));
	else if (harms_check_update(call, current_spec(call), (int)id))
		update_add_restart(begin_with_members(call, &operation_reboot, NULL, json_object()),
				   cluster_find_node(call->cluster, NODE_BROKER, (int)id));
}

void handle_upgrade_software(struct call *call)
{
	if (json_is_true(record_get(call->input, "stopAll"))) {
		if (check_cluster_is_idle(call))
			updates_respond(call, operation_begin(call->cluster, &operation_upgrade_offline, NULL));
		return;
	}
	if (updates_check_cluster(call) && harms_check_update(call, current_spec(call), HARMS_ALL_BROKERS))
		restart_all(begin_with_members(call, &operation_upgrade_software, NULL, json_object()), true);
}

static bool check_tiered_storage(struct call *call, const char *parameter, const json_t *spec)
{
	char why[CONTROL_WHY_BYTES];

	if (tiered_storage_is_in_spec(current_spec(call)) && !tiered_storage_is_in_spec(spec))
		return call_fail(call, API_BAD_REQUEST, parameter, "A TIERED cluster cannot become LOCAL. Turn tiering "
				 "off for each topic instead.");
	return tiered_storage_allows(call->control, spec, why) ||
	       call_fail(call, API_BAD_REQUEST, parameter, "%s", why);
}

/* The input's configurationInfo, if any, and the version, unless it is NULL. NULL: the call has failed. */
static struct operation *begin_with_configuration(struct call *call, const struct operation_type *type,
						  json_t *version)
{
	json_t *old = current_spec(call), *spec = json_deep_copy(old), *info = record_get(call->input,
											  "configurationInfo");

	spec_put_kafka_version(spec, json_incref(version ? version : spec_json_kafka_version(old)));
	if ((info && !(configurations_resolve(call, info, spec) &&
		       check_tiered_storage(call, "configurationInfo", spec))) ||
	    !security_check_exposure(call, old, spec) || !strict_check_update(call, spec) ||
	    !harms_check_update(call, spec, version ? HARMS_ALL_BROKERS : HARMS_NO_RESTART) ||
	    !updates_reserve_ports(call, "configurationInfo", spec, cluster_count_brokers(call->cluster))) {
		json_decref(spec);
		return NULL;
	}
	json_t *source = json_pack("{s:O*, s:O*}", "kafkaVersion", version ? spec_json_kafka_version(old) : NULL,
				   "configurationInfo", info ? spec_get_configuration_info(old) : NULL);
	struct operation *op = update_begin(call->cluster, type, spec, source,
					    json_pack("{s:O*, s:O*}", "kafkaVersion", version, "configurationInfo",
						      info));

	updates_respond(call, op);
	return op;
}

void handle_update_cluster_configuration(struct call *call)
{
	if (updates_check_cluster(call))
		begin_with_configuration(call, &operation_update_configuration, NULL);
}

/* A new array of the versions that follow this one. */
static json_t *list_later_versions(const char *version)
{
	json_t *later = json_array();
	bool passed = false;

	for (const char *const *v = catalog_versions; *v; v++) {
		if (passed)
			json_array_append_new(later, json_string(*v));
		passed |= strcmp(*v, version) == 0;
	}
	return later;
}

static json_t *list_compatible_versions(const struct control *control, const char *version)
{
	json_t *later = list_later_versions(version);

	for (size_t i = json_array_size(later); i-- > 0;)
		if (!strict_lists_upgrade(control, version, json_string_value(json_array_get(later, i))))
			json_array_remove(later, i);
	return later;
}

void handle_update_kafka_version(struct call *call)
{
	json_t *version = record_get(call->input, "targetKafkaVersion");
	json_t *later = list_later_versions(spec_get_kafka_version(current_spec(call)));
	bool compatible = false;

	for (size_t i = 0; i < json_array_size(later); i++)
		compatible |= json_equal(json_array_get(later, i), version) != 0;
	json_decref(later);
	if (!updates_check_cluster(call))
		return;
	if (!compatible) {
		call_fail(call, API_BAD_REQUEST, "targetKafkaVersion",
			  "targetKafkaVersion must be a later version. GetCompatibleKafkaVersions lists them.");
		return;
	}
	struct operation *op = begin_with_configuration(call, &operation_update_version, version);

	if (op)
		restart_all(op, false);
}

void handle_get_compatible_versions(struct call *call)
{
	const char *arn = call_query(call, "clusterArn");
	const struct cluster *cluster = arn ? cluster_find(call->control, cluster_record_get_arn, arn) : NULL;

	if (arn && (!cluster || !call_sees(call, arn))) {
		call_fail(call, API_NOT_FOUND, "clusterArn", "The cluster %.300s does not exist.", arn);
		return;
	}
	if (cluster && !serverless_check_operation(call, cluster, "GetCompatibleKafkaVersions"))
		return;
	json_t *list = json_array();

	for (const char *const *v = catalog_versions; *v; v++)
		if (!cluster || strcmp(*v, spec_get_kafka_version(cluster_get_spec(cluster))) == 0)
			json_array_append_new(list, json_pack("{s:s, s:o}", "sourceVersion", *v, "targetVersions",
							      list_compatible_versions(call->control, *v)));
	call_respond(call, json_pack("{s:o}", "compatibleKafkaVersions", list));
}

void handle_update_monitoring(struct call *call)
{
	json_t *spec = json_copy(current_spec(call));

	json_object_update_new(spec, requested_members(call));
	bool changes_port = json_is_true(spec_get_jmx_exporter_enabled_in_broker(spec)) !=
			    json_is_true(spec_get_jmx_exporter_enabled_in_broker(current_spec(call)));

	if (updates_check_cluster(call) && updates_check_spec(call, spec) &&
	    harms_check_update(call, spec, changes_port ? HARMS_ALL_BROKERS : HARMS_NO_RESTART))
		begin_with_members(call, &operation_update_monitoring, NULL, requested_members(call));
	json_decref(spec);
}

/* A call about VPC connectivity leaves public access as it is, and the other way round. */
void handle_update_connectivity(struct call *call)
{
	json_t *spec = json_deep_copy(current_spec(call)), *group = spec_get_broker_node_group_info(spec);

	if (!node_group_get_connectivity_info(group))
		node_group_put_connectivity_info(group, json_object());
	json_t *connectivity = node_group_get_connectivity_info(group);

	json_object_update(connectivity, record_get(call->input, "connectivityInfo"));
	aws_only_mark_spec(call->control, spec);
	if (updates_check_cluster(call) && security_check_spec(call, spec) && updates_check_spec(call, spec) &&
	    harms_check_update(call, spec, HARMS_ALL_BROKERS))
		updates_respond(call, update_begin(
					      call->cluster, &operation_update_connectivity, json_incref(spec),
					      json_pack("{s:O*}", "connectivityInfo",
							spec_get_connectivity_info(current_spec(call))),
					      json_pack("{s:o}", "connectivityInfo", json_deep_copy(connectivity))));
	json_decref(spec);
}

void handle_update_rebalancing(struct call *call)
{
	if (!updates_check_cluster(call))
		return;
	begin_with_members(call, &operation_update_rebalancing, NULL, requested_members(call));
	balancer_note_request(call->cluster, call->input);
}

/* ---- storage ---- */

static void begin_tiering(struct operation *op)
{
	spec_put_storage_mode(operation_get_source(op), json_string("LOCAL"));
	spec_put_storage_mode(operation_get_target(op), json_string("TIERED"));
	tiered_storage_assign(op->cluster);
	restart_all(op, false);
}

static void resize_volumes(struct call *call, const struct operation_type *type, const json_t *request)
{
	int64_t old = spec_get_volume_size(current_spec(call));
	int64_t gib = record_get(request, "volumeSizeGB") ? record_int(request, "volumeSizeGB") : old;
	const struct operation *growth = growth_find_latest(call->cluster);
	double total, largest = 0;

	if (!updates_check_cluster(call))
		return;
	if (growth && growth->running) {
		call_fail(call, API_BAD_REQUEST, "clusterArn",
			  "Auto-scaling is growing the volumes: wait until it is done.");
		return;
	}
	if (gib < old && call->control->launcher->is_remote) {
		call_fail(call, API_BAD_REQUEST, "volumeSizeGB", "A volume on Kubernetes cannot shrink.");
		return;
	}
	if (gib < old)
		measure_volumes(call->cluster, &total, &largest);
	if (largest / GIB > FILL_MAX * (double)gib) {
		call_fail(call, API_BAD_REQUEST, "volumeSizeGB",
			  "A broker stores %.1f GiB, which is more than %.0f %% of volumeSizeGB.", largest / GIB,
			  FILL_MAX * 100);
		return;
	}
	json_t *spec = json_deep_copy(current_spec(call));

	ebs_storage_put_volume_size(spec_get_ebs_storage_info(spec), json_integer(gib));
	if (record_get(request, "provisionedThroughput"))
		ebs_storage_put_provisioned_throughput(spec_get_ebs_storage_info(spec),
						       json_incref(record_get(request, "provisionedThroughput")));
	if (record_get(request, "storageMode"))
		spec_put_storage_mode(spec, json_incref(record_get(request, "storageMode")));
	bool becomes_tiered = tiered_storage_is_in_spec(spec) && !tiered_storage_is_in_spec(current_spec(call));
	bool grows_offline = gib > old && call->control->launcher->expands_offline;

	if (!check_tiered_storage(call, "storageMode", spec) || !updates_check_spec(call, spec) ||
	    !harms_check_update(call, spec, becomes_tiered || grows_offline ? HARMS_ALL_BROKERS : HARMS_NO_RESTART)) {
		json_decref(spec);
		return;
	}
	struct operation *op = update_begin(call->cluster, type, spec, growth_render_volumes(current_spec(call)),
					    growth_render_volumes(spec));

	if (becomes_tiered)
		begin_tiering(op);
	if (grows_offline)
		restart_all(op, false);
	updates_respond(call, op);
}

void handle_update_broker_storage(struct call *call)
{
	resize_volumes(call, &operation_update_broker_storage,
		       json_array_get(record_get(call->input, "targetBrokerEBSVolumeInfo"), 0));
}

void handle_update_storage(struct call *call)
{
	resize_volumes(call, &operation_update_storage, call->input);
}
