/*
 * auto_scaling.c - the part of AWS Application Auto Scaling's API that is about the storage of MSK's brokers.
 *
 * The operation's name is in the header X-Amz-Target. As in AWS, whoever sets up auto-scaling must be allowed to grow
 * the volumes by hand.
 */
#include <stdio.h>
#include <string.h>

#include "base/strings.h"
#include "control/api/auto_scaling_routes.h"
#include "control/api/serverless.h"
#include "control/autoscaling/target.h"
#include "control/operations/growth.h"

#define TARGET_PREFIX "AnyScaleFrontendService."
#define ACTION_PREFIX "application-autoscaling:"
#define GROW_ACTION "kafka:UpdateBrokerStorage"
#define ID_CHARS_MAX 1600
#define PAGE_MAX 50

#define NAMESPACE \
	{ \
		"ServiceNamespace", SHAPE_STRING, .required = true, .values = "kafka" \
	}
#define RESOURCE(is_required) \
	{ \
		"ResourceId", SHAPE_STRING, .required = (is_required), .min = 1, .max = ID_CHARS_MAX \
	}
#define SCALABLE(is_required) \
	{ \
		"ScalableDimension", SHAPE_STRING, .required = (is_required), .values = SCALING_DIMENSION \
	}
#define TARGET NAMESPACE, RESOURCE(true), SCALABLE(true)
#define NAMES(name) \
	{ \
		name, SHAPE_STRINGS, .max = PAGE_MAX, .element_chars_max = ID_CHARS_MAX \
	}
#define LISTING \
	NAMESPACE, SCALABLE(false), { "MaxResults", SHAPE_INTEGER, .min = 1, .max = PAGE_MAX }, \
	{ \
		"NextToken", SHAPE_STRING, .max = 4096 \
	}
#define POLICY_NAME \
	{ \
		"PolicyName", SHAPE_STRING, .required = true, .min = 1, .max = 256 \
	}
#define TARGET_ARN \
	{ \
		"ResourceARN", SHAPE_STRING, .required = true, .min = 1, .max = 1011 \
	}
#define SWITCH(name) \
	{ \
		name, SHAPE_BOOLEAN, .required = false \
	}
#define PERCENT(name, is_required) \
	{ \
		name, SHAPE_NUMBER, .required = (is_required), .min = SCALING_PERCENT_MIN, .max = SCALING_PERCENT_MAX \
	}

static const struct shape suspended_shape[] = {
	SWITCH("DynamicScalingInSuspended"),
	SWITCH("DynamicScalingOutSuspended"),
	SWITCH("ScheduledScalingSuspended"),
	{ 0 },
};

static const struct shape register_shape[] = {
	TARGET,
	{ "MinCapacity", SHAPE_INTEGER, .min = 1, .max = SCALING_GIB_MAX },
	{ "MaxCapacity", SHAPE_INTEGER, .min = 1, .max = SCALING_GIB_MAX },
	{ "RoleARN", SHAPE_STRING, .min = 1, .max = ID_CHARS_MAX },
	{ "SuspendedState", SHAPE_OBJECT, .members = suspended_shape },
	{ "Tags", SHAPE_TAGS, .required = false },
	{ 0 },
};

static const struct shape metric_shape[] = {
	{ "PredefinedMetricType", SHAPE_STRING, .required = true, .values = SCALING_METRIC },
	{ 0 },
};

static const struct shape tracking_shape[] = {
	PERCENT("TargetValue", true),
	{ "PredefinedMetricSpecification", SHAPE_OBJECT, .required = true, .members = metric_shape },
	{ "CustomizedMetricSpecification", SHAPE_OBJECT, .feature = "A customized metric" },
	{ "ScaleOutCooldown", SHAPE_INTEGER, .max = INT32_MAX },
	{ "ScaleInCooldown", SHAPE_INTEGER, .max = INT32_MAX },
	SWITCH("DisableScaleIn"),
	{ 0 },
};

static const struct shape put_policy_shape[] = {
	TARGET,
	POLICY_NAME,
	{ "PolicyType", SHAPE_STRING, .values = "TargetTrackingScaling" },
	{ "TargetTrackingScalingPolicyConfiguration", SHAPE_OBJECT, .required = true, .members = tracking_shape },
	{ "StepScalingPolicyConfiguration", SHAPE_OBJECT, .feature = "Step scaling" },
	{ "PredictiveScalingPolicyConfiguration", SHAPE_OBJECT, .feature = "Predictive scaling" },
	{ 0 },
};

static const struct shape deregister_shape[] = { TARGET, { 0 } };
static const struct shape delete_policy_shape[] = { TARGET, POLICY_NAME, { 0 } };
static const struct shape targets_shape[] = { LISTING, NAMES("ResourceIds"), { 0 } };
static const struct shape policies_shape[] = { LISTING, RESOURCE(false), NAMES("PolicyNames"), { 0 } };
static const struct shape activities_shape[] = {
	LISTING,
	RESOURCE(false),
	SWITCH("IncludeNotScaledActivities"),
	{ 0 },
};
static const struct shape schedules_shape[] = { LISTING, RESOURCE(false), NAMES("ScheduledActionNames"), { 0 } };
static const struct shape list_tags_shape[] = { TARGET_ARN, { 0 } };
static const struct shape add_tags_shape[] = { TARGET_ARN, { "Tags", SHAPE_TAGS, .required = true }, { 0 } };
static const struct shape remove_tags_shape[] = {
	TARGET_ARN,
	{ "TagKeys", SHAPE_STRINGS, .required = true, .max = SHAPE_TAGS_MAX },
	{ 0 },
};

const struct shape put_auto_scaling_shape[] = {
	{ "maxVolumeSizeGB", SHAPE_INTEGER, .required = true, .min = 1, .max = SCALING_GIB_MAX },
	PERCENT("targetPercent", false),
	{ 0 },
};

/* That of a serverless cluster is the control plane's own affair. */
static json_t *get_visible_target(const struct cluster *cluster)
{
	return cluster && !cluster_is_serverless(cluster) ? cluster_get_auto_scaling(cluster) : NULL;
}

static json_t *get_target(const struct call *call)
{
	return get_visible_target(call->cluster);
}

static void save_and_respond(struct call *call, json_t *output)
{
	scaling_save(call->cluster);
	call_respond(call, output);
}

/* ---- changes ---- */

static bool check_new_target(struct call *call)
{
	if (!call->cluster || cluster_is_in_state(call->cluster, "DELETING"))
		return call_fail(call, API_INVALID_SCALING, NULL,
				 "The cluster %.300s does not exist. ResourceId must be its ARN.",
				 record_text(call->input, "ResourceId"));
	if (cluster_is_serverless(call->cluster))
		return call_fail(call, API_INVALID_SCALING, NULL, "A serverless cluster has no volumes to scale.");
	if (!record_get(call->input, "MinCapacity") || !record_get(call->input, "MaxCapacity"))
		return call_fail(call, API_INVALID_SCALING, NULL, "A new target needs MinCapacity and MaxCapacity.");
	return true;
}

static int64_t choose_capacity(const struct call *call, const char *name, int64_t present)
{
	return record_get(call->input, name) ? record_int(call->input, name) : present;
}

/* RoleARN is ignored, as in AWS, which always uses its service-linked role for MSK. */
static void register_target(struct call *call)
{
	json_t *target = get_target(call), *tags = record_get(call->input, "Tags");
	int64_t min_gib = choose_capacity(call, "MinCapacity", scaling_get_min_gib(target));
	int64_t max_gib = choose_capacity(call, "MaxCapacity", scaling_get_max_gib(target));

	if (!target && !check_new_target(call))
		return;
	if (min_gib > max_gib) {
		call_fail(call, API_INVALID_SCALING, NULL, "MaxCapacity cannot be less than MinCapacity.");
		return;
	}
	if (target && json_object_size(tags) > 0 && !json_equal(tags, resource_get_tags(target))) {
		call_fail(call, API_INVALID_SCALING, NULL,
			  "The target exists already. Change its tags with TagResource.");
		return;
	}
	target = scaling_ensure_target(call->cluster);
	scaling_put_min_gib(target, json_integer(min_gib));
	scaling_put_max_gib(target, json_integer(max_gib));
	json_object_update(scaling_get_suspended(target), record_get(call->input, "SuspendedState"));
	json_object_update(resource_get_tags(target), tags);
	save_and_respond(call, json_pack("{s:O}", "ScalableTargetARN", scaling_json_arn(target)));
}

static void deregister_target(struct call *call)
{
	cluster_drop_auto_scaling(call->cluster);
	save_and_respond(call, json_object());
}

static void put_policy(struct call *call)
{
	const char *name = record_text(call->input, "PolicyName");
	const json_t *old = scaling_get_policy(get_target(call));

	if (old && !scaling_policy_get_is_default(old) && strcmp(scaling_policy_get_name(old), name) != 0) {
		call_fail(call, API_INVALID_SCALING, NULL, "A target can have only one policy for " SCALING_METRIC
			  ". Change or delete its policy %s.", scaling_policy_get_name(old));
		return;
	}
	scaling_set_policy(call->cluster, name,
			   json_incref(record_get(call->input, "TargetTrackingScalingPolicyConfiguration")));
	save_and_respond(call, json_pack("{s:O, s:[]}", "PolicyARN",
					 scaling_policy_json_arn(scaling_get_policy(get_target(call))), "Alarms"));
}

static void delete_policy(struct call *call)
{
	const char *name = record_text(call->input, "PolicyName");

	if (strcmp(scaling_policy_get_name(scaling_get_policy(get_target(call))), name) != 0) {
		call_fail(call, API_OBJECT_NOT_FOUND, NULL, "The target has no policy %s.", name);
		return;
	}
	scaling_drop_policy(get_target(call));
	save_and_respond(call, json_object());
}

static void list_tags(struct call *call)
{
	call_respond(call, json_pack("{s:O}", "Tags", resource_get_tags(get_target(call))));
}

static void change_tags(struct call *call)
{
	json_t *tags = json_copy(resource_get_tags(get_target(call))), *keys = record_get(call->input, "TagKeys");

	json_object_update(tags, record_get(call->input, "Tags"));
	for (size_t i = 0; i < json_array_size(keys); i++)
		json_object_del(tags, json_string_value(json_array_get(keys, i)));
	if (json_object_size(tags) > SHAPE_TAGS_MAX) {
		call_fail(call, API_TOO_MANY_TAGS, NULL, "A target may have at most %d tags.", SHAPE_TAGS_MAX);
		json_decref(tags);
		return;
	}
	resource_put_tags(get_target(call), tags);
	save_and_respond(call, json_object());
}

/* ---- listings ---- */

/* An empty filter lets everything pass. */
static bool passes_filter(const json_t *names, const char *name)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		if (strcmp(json_string_value(json_array_get(names, i)), name) == 0)
			return true;
	return json_array_size(names) == 0;
}

static json_t *render_date(int64_t ms)
{
	return json_real((double)ms / 1000);
}

/* Takes over the item, and names its target in it. */
static void add_item(json_t *items, const char *key, const struct cluster *cluster, json_t *item)
{
	json_object_update_new(item, json_pack("{s:s, s:s, s:s}", "ServiceNamespace", "kafka", "ResourceId",
					       cluster->arn, "ScalableDimension", SCALING_DIMENSION));
	json_object_set_new(items, key, item);
}

static void add_target(const struct call *call, const struct cluster *cluster, json_t *items)
{
	const json_t *target = get_visible_target(cluster);

	if (target && passes_filter(record_get(call->input, "ResourceIds"), cluster->arn))
		add_item(items, cluster->arn, cluster,
			 json_pack("{s:O, s:O, s:O, s:O, s:O, s:o}", "ScalableTargetARN", scaling_json_arn(target),
				   "MinCapacity", scaling_json_min_gib(target),
				   "MaxCapacity", scaling_json_max_gib(target),
				   "RoleARN", scaling_json_role_arn(target),
				   "SuspendedState", scaling_get_suspended(target),
				   "CreationTime", render_date(scaling_get_creation_ms(target))));
}

static void add_policy(const struct call *call, const struct cluster *cluster, json_t *items)
{
	const json_t *policy = scaling_get_policy(get_visible_target(cluster));

	if (policy && passes_filter(record_get(call->input, "PolicyNames"), scaling_policy_get_name(policy)))
		add_item(items, cluster->arn, cluster,
			 json_pack("{s:O, s:O, s:s, s:O, s:[], s:o}", "PolicyARN", scaling_policy_json_arn(policy),
				   "PolicyName", scaling_policy_json_name(policy),
				   "PolicyType", "TargetTrackingScaling",
				   "TargetTrackingScalingPolicyConfiguration", scaling_policy_get_configuration(policy),
				   "Alarms", "CreationTime", render_date(scaling_policy_get_creation_ms(policy))));
}

static void add_activities(const struct call *call, const struct cluster *cluster, json_t *items)
{
	char key[128];

	(void)call;
	for (const struct operation *op = cluster->operations; op; op = op->next) {
		if (!growth_is_cause(op))
			continue;
		int64_t start_ms = record_parse_time(json_string_value(operation_get_start_time(op)));
		const char *end = json_string_value(operation_get_end_time(op));
		const char *status = operation_get_error(op) ? "Failed" : "Successful";

		snprintf(key, sizeof key, "%019lld.%s", (long long)(INT64_MAX - start_ms), operation_get_id(op));
		add_item(items, key, cluster,
			 json_pack("{s:O, s:o, s:O, s:o, s:o*, s:s, s:O*}", "ActivityId", operation_json_id(op),
				   "Description",
				   json_sprintf("Setting the volume size to %lld GiB.",
						(long long)growth_read_size(operation_get_target(op))),
				   "Cause", operation_json_cause_message(op), "StartTime", render_date(start_ms),
				   "EndTime", end ? render_date(record_parse_time(end)) : NULL,
				   "StatusCode", op->running ? "InProgress" : status,
				   "StatusMessage", operation_json_error_message(op)));
	}
}

typedef void item_adder(const struct call *call, const struct cluster *cluster, json_t *items);

static void respond_with_page(struct call *call, const char *member, item_adder *add_items)
{
	const char *wanted = record_text(call->input, "ResourceId");
	int64_t limit = record_get(call->input, "MaxResults") ? record_int(call->input, "MaxResults") : PAGE_MAX;
	json_t *items = json_object();

	for (const struct cluster *cluster = call->control->clusters; cluster && add_items; cluster = cluster->next)
		if (call_sees(call, cluster->arn) && (!wanted[0] || strcmp(wanted, cluster->arn) == 0))
			add_items(call, cluster, items);
	json_t *page = call_build_page(member, items, "NextToken", record_text(call->input, "NextToken"),
				       (size_t)limit);

	if (page)
		call_respond(call, page);
	else
		call_fail(call, API_INVALID_NEXT_TOKEN, NULL, "NextToken is not from a previous response.");
	json_decref(items);
}

static void describe_targets(struct call *call)
{
	respond_with_page(call, "ScalableTargets", add_target);
}

static void describe_policies(struct call *call)
{
	respond_with_page(call, "ScalingPolicies", add_policy);
}

static void describe_activities(struct call *call)
{
	respond_with_page(call, "ScalingActivities", add_activities);
}

static void describe_schedules(struct call *call)
{
	respond_with_page(call, "ScheduledActions", NULL);
}

/* ---- dispatch ---- */

enum scaling_access { LISTS, READS_TAGS, CHANGES_TAGS, SETS_UP, TAKES_DOWN };

static const struct scaling_operation {
	const char *name;
	void (*handle)(struct call *call);
	const struct shape *input;
	enum scaling_access access;
} operations[] = {
	{ "RegisterScalableTarget", register_target, register_shape, SETS_UP },
	{ "DeregisterScalableTarget", deregister_target, deregister_shape, TAKES_DOWN },
	{ "PutScalingPolicy", put_policy, put_policy_shape, SETS_UP },
	{ "DeleteScalingPolicy", delete_policy, delete_policy_shape, TAKES_DOWN },
	{ "DescribeScalableTargets", describe_targets, targets_shape, LISTS },
	{ "DescribeScalingPolicies", describe_policies, policies_shape, LISTS },
	{ "DescribeScalingActivities", describe_activities, activities_shape, LISTS },
	{ "DescribeScheduledActions", describe_schedules, schedules_shape, LISTS },
	{ "ListTagsForResource", list_tags, list_tags_shape, READS_TAGS },
	{ "TagResource", change_tags, add_tags_shape, CHANGES_TAGS },
	{ "UntagResource", change_tags, remove_tags_shape, CHANGES_TAGS },
};

static const struct scaling_operation *find_operation(const struct http_request *request)
{
	struct str name = str_of(http_find_header(request, "X-Amz-Target"));

	if (strcmp(request->method, "POST") != 0 || name.len <= 0 || !str_skip_prefix(&name, TARGET_PREFIX))
		return NULL;
	for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++)
		if (str_is(name, operations[i].name))
			return &operations[i];
	return NULL;
}

bool auto_scaling_is_mutation(const struct http_request *request)
{
	const struct scaling_operation *operation = find_operation(request);

	return operation && operation->access != LISTS && operation->access != READS_TAGS;
}

static bool authorize_on_target(struct call *call, const char *operation, const char *cluster_arn)
{
	json_t *arn = scaling_format_arn(call->control, cluster_arn);
	char action[CALL_ACTION_BYTES];

	snprintf(action, sizeof action, ACTION_PREFIX "%s", operation);
	bool allowed = call_authorize(call, action, json_string_value(arn));

	if (allowed && json_object_size(record_get(call->input, "Tags")) > 0)
		allowed = call_check_not_denied(call, ACTION_PREFIX "TagResource", json_string_value(arn));
	json_decref(arn);
	return allowed;
}

static bool authorize(struct call *call, const struct scaling_operation *operation)
{
	const char *cluster_arn = record_text(call->input, "ResourceId");
	char action[CALL_ACTION_BYTES];

	if (operation->access == SETS_UP && !call_authorize(call, GROW_ACTION, cluster_arn))
		return false;
	if (operation->access == SETS_UP)
		return authorize_on_target(call, operation->name, cluster_arn);
	if (operation->access == TAKES_DOWN)
		return authorize_on_target(call, operation->name, cluster_arn) &&
		       call_check_not_denied(call, GROW_ACTION, cluster_arn);
	snprintf(action, sizeof action, ACTION_PREFIX "%s", operation->name);
	return call_authorize(call, action, operation->access == LISTS ? "*" : record_text(call->input, "ResourceARN"));
}

void auto_scaling_dispatch(struct call *call, const struct http_request *request)
{
	const struct scaling_operation *operation = find_operation(request);
	struct shape_error error;

	if (!operation) {
		call_fail(call, API_UNKNOWN_OPERATION, NULL, "This call is not supported. For Application Auto "
							     "Scaling, this installation supports the calls for the "
							     "targets, policies, activities and tags of "
			  SCALING_DIMENSION ".");
		return;
	}
	call->input = shape_parse(operation->input, request->body, request->body_len, &error);
	if (!call->input) {
		call_fail(call, API_INVALID_SCALING, NULL, "%s", error.message);
		return;
	}
	const char *target_arn = record_text(call->input, "ResourceARN"), *id = record_text(call->input, "ResourceId");
	struct cluster *cluster = target_arn[0] ? scaling_find_cluster(call->control, target_arn) :
						  cluster_find(call->control, cluster_record_get_arn, id);

	if (cluster && call_sees(call, cluster->arn)) {
		call->cluster = cluster;
		call->resource = cluster->arn;
	}
	if (!authorize(call, operation))
		return;
	if (get_target(call) || operation->access == LISTS || operation->handle == register_target)
		operation->handle(call);
	else if (target_arn[0])
		call_fail(call, API_SECRET_NOT_FOUND, NULL, "The scalable target %.300s does not exist.", target_arn);
	else
		call_fail(call, API_OBJECT_NOT_FOUND, NULL, "No scalable target is registered for %.300s.", id);
}

/* ---- Moldau's own calls ---- */

void handle_put_auto_scaling(struct call *call)
{
	json_t *percent = record_get(call->input, "targetPercent");
	int64_t max_gib = record_int(call->input, "maxVolumeSizeGB");
	int64_t size_gib = spec_get_volume_size(cluster_get_spec(call->cluster));

	if (!authorize_on_target(call, "RegisterScalableTarget", call->cluster->arn) ||
	    !authorize_on_target(call, "PutScalingPolicy", call->cluster->arn))
		return;
	if (max_gib < size_gib) {
		call_fail(call, API_BAD_REQUEST, "maxVolumeSizeGB", "The maximum cannot be less than the %lld GiB that "
								    "the volumes have.",
			  (long long)size_gib);
		return;
	}
	json_t *target = scaling_ensure_target(call->cluster), *policy = scaling_get_policy(target);

	scaling_put_max_gib(target, json_integer(max_gib));
	if (scaling_get_min_gib(target) > max_gib)
		scaling_put_min_gib(target, json_integer(max_gib));
	scaling_suspended_put_growth(scaling_get_suspended(target), json_false());
	if (!policy)
		scaling_set_own_policy(call->cluster);
	scaling_policy_drop_is_default(scaling_get_policy(target));
	if (percent)
		scaling_configuration_put_target_value(scaling_policy_get_configuration(scaling_get_policy(target)),
						       json_incref(percent));
	save_and_respond(call, scaling_describe(call->cluster));
}

void handle_delete_auto_scaling(struct call *call)
{
	if (authorize_on_target(call, "DeregisterScalableTarget", call->cluster->arn))
		deregister_target(call);
}
