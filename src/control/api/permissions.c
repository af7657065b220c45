/* permissions.c - see permissions.h. An operation without a row here needs kafka:NAME on the ARN in its path. */
#include "control/api/permissions.h"

#include <stdio.h>
#include <string.h>

#include "control/api/channels/channel_routes.h"
#include "control/attached.h"
#include "control/backups/kept.h"
#include "control/schemas/registries.h"
#include "control/security/keys.h"
#include "control/security/deleted_secrets.h"
#include "control/store/records.h"

#define CLUSTER_MARK ":cluster/"
#define TOPIC_SEGMENT 4			/* of /v1/clusters/ARN/topics/NAME */

/* The control plane reaches brokers with an identity that may do everything, so these need what a Kafka client does. */
static const struct topic_rule {
	const char *operation, *actions[2];
} topic_rules[] = {
	{ "ListTopics", { NULL } },	/* its handler leaves out topics without DescribeTopic */
	{ "CreateTopic", { "kafka-cluster:CreateTopic" } },
	{ "DeleteTopic", { "kafka-cluster:DescribeTopic", "kafka-cluster:DeleteTopic" } },
	{ "DescribeTopic", { "kafka-cluster:DescribeTopic", "kafka-cluster:DescribeTopicDynamicConfiguration" } },
	{ "DescribeTopicPartitions", { "kafka-cluster:DescribeTopic" } },
	{ "UpdateTopic", { "kafka-cluster:AlterTopic", "kafka-cluster:AlterTopicDynamicConfiguration" } },
};

static json_t *format_topic_arn(const char *cluster_arn, const char *topic)
{
	const char *mark = strstr(cluster_arn, CLUSTER_MARK);

	if (!mark)
		return json_string(cluster_arn);
	return json_sprintf("%.*s:topic/%s/%s", (int)(mark - cluster_arn), cluster_arn, mark + strlen(CLUSTER_MARK),
			    topic);
}

bool permissions_allow_topic(const struct call *call, const char *action, const char *topic)
{
	json_t *arn = format_topic_arn(call->resource, topic);
	bool allowed = caller_may(call->control, &call->caller,
				  &(struct caller_request){ action, .resource = json_string_value(arn) });

	json_decref(arn);
	return allowed;
}

bool permissions_check_all_topics(struct call *call, const char *action, const char *cluster_arn)
{
	json_t *arn = format_topic_arn(cluster_arn, "*");
	bool allowed = call_authorize(call, action, json_string_value(arn));

	json_decref(arn);
	return allowed;
}

static bool check_topic_rule(struct call *call, const struct topic_rule *rule)
{
	const char *in_path = json_string_value(json_array_get(call->target.segments, TOPIC_SEGMENT));
	json_t *arn = format_topic_arn(call->resource, in_path ? in_path : record_text(call->input, "topicName"));
	bool allowed = call_authorize(call, "kafka-cluster:Connect", call->resource);
	char own_action[CALL_ACTION_BYTES];

	for (size_t i = 0; allowed && i < 2 && rule->actions[i]; i++)
		allowed = call_authorize(call, rule->actions[i], json_string_value(arn));
	snprintf(own_action, sizeof own_action, "kafka:%s", rule->operation);
	allowed = allowed && call_check_not_denied(call, own_action,
						   rule->actions[0] ? json_string_value(arn) : call->resource);
	json_decref(arn);
	return allowed;
}

/* As in AWS, what is about to be created has "*" for its id, and a listing has "*" for its ARN. */
static json_t *format_resource(const struct call *call, const char *operation)
{
	const struct control *control = call->control;
	bool is_cluster = strncmp(operation, "CreateCluster", strlen("CreateCluster")) == 0;

	if (is_cluster || strcmp(operation, "CreateConfiguration") == 0)
		return json_sprintf("arn:aws:kafka:%s:%s:%s/%s/*", call_region(call), control->account_id,
				    is_cluster ? "cluster" : "configuration",
				    record_text(call->input, is_cluster ? "clusterName" : "name"));
	if (strcmp(operation, "CreateReplicator") == 0)
		return json_sprintf("arn:aws:kafka:%s:%s:replicator/%s/*", call_region(call), control->account_id,
				    record_text(call->input, "replicatorName"));
	if (strcmp(operation, "DescribeChannel") == 0 || strcmp(operation, "UpdateChannel") == 0 ||
	    strcmp(operation, "DeleteChannel") == 0)
		return json_incref(json_array_get(call->target.segments, CHANNEL_ARN_SEGMENT));
	if (strcmp(operation, "CreateVpcConnection") == 0)
		return json_sprintf("arn:aws:kafka:%s:%s:vpc-connection/*", call_region(call), control->account_id);
	if (strcmp(operation, "moldau:AttachCluster") == 0 || strcmp(operation, "moldau:DetachCluster") == 0)
		return attached_format_arn(control,
					   call->resource[0] ? call->resource : record_text(call->input, "name"));
	if (strcmp(operation, "moldau:DescribeBackup") == 0 || strcmp(operation, "moldau:RestoreBackup") == 0 ||
	    strcmp(operation, "moldau:DeleteBackup") == 0)
		return kept_format_resource(control, call->resource);
	if (strstr(operation, "SchemaRegistry")) {
		json_t *arn = registries_format_cluster_arn(control, call->resource);

		return arn ? arn : attached_format_arn(control, call->resource);
	}
	if (strncmp(operation, "iam:", 4) == 0 && strstr(operation, "Role") && strcmp(operation, "iam:ListRoles") != 0)
		return json_sprintf("arn:aws:iam::%s:role/%s", control->account_id,
				    call->resource[0] ? call->resource : record_text(call->input, "name"));
	return json_string(call->resource[0] ? call->resource : "*");
}

/* The further actions and resources of AWS's tables. */
static bool check_dependencies(struct call *call, const char *action, const char *resource)
{
	const json_t *configuration = record_get(call->input, "configurationInfo.arn");
	bool creates_tagged = strncmp(action, "kafka:CreateCluster", strlen("kafka:CreateCluster")) == 0 ||
			      strcmp(action, "kafka:CreateReplicator") == 0;

	if (!configuration)
		configuration = record_get(call->input, "provisioned.configurationInfo.arn");
	if (configuration && !call_check_not_denied(call, action, json_string_value(configuration)))
		return false;
	return !creates_tagged || json_object_size(record_get(call->input, "tags")) == 0 ||
	       call_check_not_denied(call, "kafka:TagResource", resource);
}

/* The root key can always undo a resource policy that locks everybody out. */
static const char *find_secret_policy(const struct call *call, const char *arn)
{
	bool is_root = json_is_true(key_get_root(keys_find_record(call->control, call->caller.access_key)));
	const json_t *secret = is_root ? NULL : secrets_find_for_access(call->control, arn);

	return json_string_value(secret_json_resource_policy(secret));
}

bool permissions_check_secret(struct call *call, const char *action, const char *arn)
{
	return call_authorize_with(call, action, arn, find_secret_policy(call, arn));
}

bool permissions_check_scram_secrets(struct call *call, const json_t *arns)
{
	for (size_t i = 0; i < json_array_size(arns); i++) {
		const char *arn = json_string_value(json_array_get(arns, i));

		if (!call_check_not_denied_with(call, "secretsmanager:GetSecretValue", arn,
						find_secret_policy(call, arn)))
			return false;
	}
	return true;
}

bool permissions_check(struct call *call, const char *operation)
{
	char action[CALL_ACTION_BYTES];

	for (size_t i = 0; i < sizeof topic_rules / sizeof topic_rules[0]; i++)
		if (strcmp(topic_rules[i].operation, operation) == 0)
			return check_topic_rule(call, &topic_rules[i]);
	snprintf(action, sizeof action, "%s%s", strchr(operation, ':') ? "" : "kafka:", operation);
	json_t *resource = format_resource(call, operation);
	bool allowed = (strcmp(operation, "iam:CreateRole") != 0 ||
			call_authorize(call, "iam:PutRolePolicy", json_string_value(resource))) &&
		       call_authorize(call, action, json_string_value(resource)) &&
		       check_dependencies(call, action, json_string_value(resource));

	json_decref(resource);
	return allowed;
}
