/* gateway.c - see gateway.h. */
#include "console/gateway.h"

#include <limits.h>
#include <stdio.h>

#include "auth/audit_changes.h"
#include "auth/audit_line.h"
#include "auth/entry_check.h"
#include "base/strings.h"
#include "control/security/audit.h"
#include "console/access.h"
#include "console/calculations.h"
#include "console/precheck.h"
#include "console/records.h"
#include "console/response.h"
#include "console/restores.h"
#include "console/signed_calls.h"
#include "console/source.h"
#include "console/summary.h"
#include "console/traffic.h"
#include "impact/settings.h"
#include "json/impact_json.h"
#include "json/record.h"
#include "json/wire_json.h"
#include "meta/group_config.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/health_gen.h"
#include "wire/mirror_gen.h"
#include "wire/topic_name.h"

#define CALLS_MAX 128
#define READ_TIMEOUT_MS 5000
#define WRITE_TIMEOUT_MS 20000		/* above the timeout_ms of the requests */
#define STORE_TIMEOUT_MS 30000		/* for a broker that reads the backup */
#define NEEDS_MAX 5
#define TRAFFIC_BROKERS_MAX 1000
#define TRAFFIC_CALLS_MAX 6		/* at a time, so that a large cluster does not use up CALLS_MAX */
#define RESPONSE_BYTES_MAX (64u << 20)
#define RESPONSE_VALUES_MAX 1000000	/* of an attached cluster: the loop renders them, and also heals clusters */
#define ARENA_CHUNK (16u << 10)
#define ARENA_MAX ((size_t)16 << 20)
#define CONFIG_RESOURCE_TOPIC 2
#define CONFIG_RESOURCE_BROKER 4
#define CONFIG_RESOURCE_GROUP 32
#define CHANGE_REPLICAS "ChangeReplicationFactor"
#define MARK_AS_RESENT "MarkAsResent"
#define NO_BROKER "No broker is serving this request right now."

struct call_type {
	const char *name;
	int16_t key, version;		/* a version that names topics, which policies do too */
	uint32_t timeout_ms;
	struct access_rule needs[NEEDS_MAX];	/* of the request */
	struct access_rule shows;	/* of the response */
	const char *fixed;		/* members of the request that the page cannot choose, as JSON */
	json_t *(*render)(const void *response, const json_t *call);	/* NULL: wire_to_json() */
	void (*filter)(const struct access *access, json_t *response);	/* for what one rule cannot say */
	int16_t version_min;		/* older ones have other members, which the rules do not cover */
	int rendered_depth;		/* levels of arrays whose elements render() makes JSON of; 0: all */
};

#define CLUSTER(action) { "kafka-cluster:" action, NULL, NULL }
#define TOPIC(action, path) { "kafka-cluster:" action, "topic", path }
#define GROUP(action, path) { "kafka-cluster:" action, "group", path }
#define DESCRIBE_TRANSACTIONAL_ID(path) "kafka-cluster:DescribeTransactionalId", "transactional-id", path
#define READS(name, key, version) name, KAFKA_##key, version, READ_TIMEOUT_MS
#define WRITES(name, key, version) name, KAFKA_##key, version, WRITE_TIMEOUT_MS
#define READS_STORE(name, key) name, KAFKA_##key, 0, STORE_TIMEOUT_MS
#define MAY_RESTORE \
	CLUSTER("AlterCluster"), CLUSTER("AlterClusterDynamicConfiguration"), TOPIC("CreateTopic", "name")
#define NO_AUTO_CREATE "{\"allow_auto_topic_creation\":false}"
#define TIMEOUT "{\"timeout_ms\":15000}"

/* The browser's clock may be wrong, so the page computes a transaction's age from now_ms. */
static json_t *render_transactions(const void *response, const json_t *call)
{
	json_t *output = wire_to_json(&wire_describe_transactions_response, 0, response);

	(void)call;
	json_object_set_new(output, "now_ms", json_integer(clock_os()->wall_ms(clock_os())));
	return output;
}

/* An ACL that can never match gets the reason as its member "problem". */
static json_t *render_checked_acls(const void *response, const json_t *call)
{
	const struct describe_acls_response *described = response;
	json_t *output = wire_to_json(&wire_describe_acls_response, 3, response);

	(void)call;
	for (int32_t i = 0; i < described->resources_n; i++) {
		json_t *acls = json_object_get(json_array_get(json_object_get(output, "resources"), (size_t)i), "acls");

		for (int32_t j = 0; j < described->resources[i].acls_n; j++) {
			const struct describe_acls_response_describe_acls_resource *r = &described->resources[i];
			const char *problem = entry_check_acl(&(struct acl){
				r->resource_type, r->pattern_type, r->acls[j].operation, r->acls[j].permission_type,
				.name = r->resource_name, .principal = r->acls[j].principal, .host = r->acls[j].host });

			if (problem)
				json_object_set_new(json_array_get(acls, (size_t)j), "problem", json_string(problem));
		}
	}
	return output;
}

static const struct call_type call_types[] = {
	{ READS("Metadata", METADATA, 9), .shows = TOPIC("DescribeTopic", "topics.name"), .fixed = NO_AUTO_CREATE },
	{ READS("TopicIds", METADATA, 10), .shows = TOPIC("DescribeTopic", "topics.name"), .fixed = NO_AUTO_CREATE,
	  .render = summary_render_ids, .rendered_depth = 1 },
	{ READS("DescribeCluster", DESCRIBE_CLUSTER, 0), .fixed = "{\"include_cluster_authorized_operations\":false}" },
	{ READS("DescribeAllBrokers", DESCRIBE_CLUSTER, 2), .version_min = 2,
	  .fixed = "{\"include_cluster_authorized_operations\":false,\"include_fenced_brokers\":true}" },
	{ READS("DescribeScramBrokers", DESCRIBE_CLUSTER, 2), .version_min = 2,
	  .fixed = "{\"include_cluster_authorized_operations\":false,\"include_fenced_brokers\":true}",
	  .filter = signed_calls_show_scram_addresses },
	{ READS("TopicSummary", METADATA, 9), .shows = TOPIC("DescribeTopic", "topics.name"), .fixed = NO_AUTO_CREATE,
	  .render = summary_render_topics, .rendered_depth = 1 },
	{ READS("DescribeLogDirs", DESCRIBE_LOG_DIRS, 4), .shows = TOPIC("DescribeTopic", "results.topics.name") },
	{ READS("DescribeTraffic", DESCRIBE_TRAFFIC, 0), .fixed = "{\"topic\":null}" },
	{ READS("TopicSizes", DESCRIBE_LOG_DIRS, 4), .shows = TOPIC("DescribeTopic", "topics.name"),
	  .render = summary_render_sizes, .rendered_depth = 2 },
	{ READS("ListPartitionReassignments", LIST_PARTITION_REASSIGNMENTS, 0),
	  .shows = TOPIC("DescribeTopic", "topics.name"), .fixed = "{\"timeout_ms\":2000}" },
	{ WRITES("AlterPartitionReassignments", ALTER_PARTITION_REASSIGNMENTS, 1), { CLUSTER("AlterCluster") },
	  .fixed = "{\"timeout_ms\":15000,\"allow_replication_factor_change\":false}", .version_min = 1 },
	{ READS("PlanReplicas", METADATA, 9), .shows = TOPIC("DescribeTopic", "topics.name"),
	  .fixed = "{\"allow_auto_topic_creation\":false,\"topics\":null}", .render = calculations_plan_replicas },
	{ WRITES(CHANGE_REPLICAS, ALTER_PARTITION_REASSIGNMENTS, 1), { CLUSTER("AlterCluster") }, .fixed = TIMEOUT },
	{ WRITES("ElectLeaders", ELECT_LEADERS, 2), { CLUSTER("AlterCluster") },
	  .fixed = "{\"timeout_ms\":15000,\"election_type\":0}" },
	{ READS("ListOffsets", LIST_OFFSETS, 7), { TOPIC("DescribeTopic", "topics.name") },
	  .fixed = "{\"replica_id\":-1}" },
	{ READS("Fetch", FETCH, 12), { TOPIC("ReadData", "topics.topic") }, .render = records_render_fetch,
	  .fixed = "{\"replica_id\":-1,\"max_wait_ms\":1000,\"min_bytes\":1,\"max_bytes\":4194304,"
		   "\"session_id\":0,\"session_epoch\":-1}" },
	{ WRITES("Produce", PRODUCE, 9), { TOPIC("WriteData", "topic_data.name") },
	  .fixed = "{\"transactional_id\":null,\"acks\":-1,\"timeout_ms\":15000}" },
	{ WRITES("CreateTopics", CREATE_TOPICS, 7), { TOPIC("CreateTopic", "topics.name") }, .fixed = TIMEOUT },
	{ WRITES("DeleteTopics", DELETE_TOPICS, 5),
	  { TOPIC("DescribeTopic", "topic_names"), TOPIC("DeleteTopic", "topic_names") },
	  .fixed = TIMEOUT },
	{ WRITES("DeleteRecords", DELETE_RECORDS, 2), { TOPIC("DeleteTopic", "topics.name") }, .fixed = TIMEOUT },
	{ READS("TakeRestorePoint", TAKE_RESTORE_POINT, 0), { TOPIC("DeleteTopic", "topic") }, .fixed = NULL },
	{ WRITES("CreatePartitions", CREATE_PARTITIONS, 3), { TOPIC("AlterTopic", "topics.name") }, .fixed = TIMEOUT },
	{ READS("DescribeConfigs", DESCRIBE_CONFIGS, 4),
	  { TOPIC("DescribeTopicDynamicConfiguration", "resources.resource_name") },
	  .fixed = NULL },
	{ READS("ListTopicConfigs", DESCRIBE_CONFIGS, 4), { TOPIC("DescribeTopic", "resources.resource_name") },
	  .shows = TOPIC("DescribeTopicDynamicConfiguration", "results.resource_name") },
	{ READS("DescribeBrokerConfigs", DESCRIBE_CONFIGS, 4), { CLUSTER("DescribeClusterDynamicConfiguration") },
	  .fixed = NULL },
	{ READS("DescribeAuthorizer", DESCRIBE_CONFIGS, 4), { CLUSTER("DescribeCluster") }, .fixed = NULL },
	{ READS("DescribeGroupConfigs", DESCRIBE_CONFIGS, 4),
	  { GROUP("DescribeGroupDynamicConfiguration", "resources.resource_name") },
	  .fixed = NULL },
	{ WRITES("IncrementalAlterConfigs", INCREMENTAL_ALTER_CONFIGS, 1),
	  { TOPIC("AlterTopicDynamicConfiguration", "resources.resource_name") },
	  .fixed = NULL },
	{ WRITES("SetGroupLimit", INCREMENTAL_ALTER_CONFIGS, 1),
	  { GROUP("AlterGroupDynamicConfiguration", "resources.resource_name") },
	  .fixed = NULL },
	{ READS("ListGroups", LIST_GROUPS, 5), .shows = GROUP("DescribeGroup", "groups.group_id") },
	{ READS("DescribeGroups", DESCRIBE_GROUPS, 5), { GROUP("DescribeGroup", "groups") }, .fixed = NULL },
	{ READS("ConsumerGroupDescribe", CONSUMER_GROUP_DESCRIBE, 0), { GROUP("DescribeGroup", "group_ids") },
	  .fixed = NULL },
	{ READS("ShareGroupDescribe", SHARE_GROUP_DESCRIBE, 1), { GROUP("DescribeGroup", "group_ids") },
	  .fixed = NULL },
	{ READS("StreamsGroupDescribe", STREAMS_GROUP_DESCRIBE, 0), { GROUP("DescribeGroup", "group_ids") },
	  .fixed = NULL },
	{ READS("DescribeShareGroupOffsets", DESCRIBE_SHARE_GROUP_OFFSETS, 1),
	  { GROUP("DescribeGroup", "groups.group_id") }, .shows = TOPIC("DescribeTopic", "groups.topics.topic_name") },
	{ READS("DescribeGroupHealth", DESCRIBE_GROUP_HEALTH, 0), { GROUP("DescribeGroup", "group_ids") },
	  .shows = TOPIC("DescribeTopic", "groups.topics.name"), .filter = access_filter_findings },
	{ READS("OffsetFetch", OFFSET_FETCH, 8), { GROUP("DescribeGroup", "groups.group_id") },
	  .shows = TOPIC("DescribeTopic", "groups.topics.name"), .version_min = 8 },
	{ READS("OffsetFetchOfOneGroup", OFFSET_FETCH, 7), { GROUP("DescribeGroup", "group_id") },
	  .shows = TOPIC("DescribeTopic", "topics.name") },	/* for Kafka before 3.0 */
	{ WRITES("OffsetCommit", OFFSET_COMMIT, 8),
	  { GROUP("AlterGroup", "group_id"), TOPIC("ReadData", "topics.name") },
	  .fixed = "{\"generation_id_or_member_epoch\":-1,\"member_id\":\"\"}" },
	{ READS("FindGroupCoordinator", FIND_COORDINATOR, 3), { GROUP("DescribeGroup", "key") },
	  .fixed = "{\"key_type\":0}" },
	/* Version 4 is the last in which a commit can ask not to expire. */
	{ WRITES(MARK_AS_RESENT, OFFSET_COMMIT, 4),
	  { GROUP("AlterGroup", "group_id"), TOPIC("ReadData", "topics.name") },
	  .fixed = "{\"generation_id_or_member_epoch\":-1,\"member_id\":\"\","
		   "\"retention_time_ms\":4611686018427387903}" },
	{ WRITES("DeleteGroups", DELETE_GROUPS, 2), { GROUP("DeleteGroup", "groups_names") }, .fixed = NULL },
	{ READS("ListTransactions", LIST_TRANSACTIONS, 0),
	  .shows = { DESCRIBE_TRANSACTIONAL_ID("transaction_states.transactional_id") } },
	{ READS("DescribeTransactions", DESCRIBE_TRANSACTIONS, 0),
	  { { DESCRIBE_TRANSACTIONAL_ID("transactional_ids") } },
	  .shows = TOPIC("DescribeTopic", "transaction_states.topics.topic"), .render = render_transactions },
	{ READS("DescribeClientQuotas", DESCRIBE_CLIENT_QUOTAS, 1), { CLUSTER("DescribeClusterDynamicConfiguration") },
	  .fixed = NULL },
	{ WRITES("AlterClientQuotas", ALTER_CLIENT_QUOTAS, 1), { CLUSTER("AlterClusterDynamicConfiguration") },
	  .fixed = NULL },
	{ READS("DescribeUserScramCredentials", DESCRIBE_USER_SCRAM_CREDENTIALS, 0), { CLUSTER("DescribeCluster") },
	  .fixed = NULL },
	{ WRITES("AlterUserScramCredentials", ALTER_USER_SCRAM_CREDENTIALS, 0), { CLUSTER("AlterCluster") },
	  .fixed = NULL },
	{ READS("DescribeAcls", DESCRIBE_ACLS, 3), { CLUSTER("DescribeCluster") }, .fixed = NULL },
	{ READS("CheckedAcls", DESCRIBE_ACLS, 3), { CLUSTER("DescribeCluster") }, .render = render_checked_acls },
	{ WRITES("CreateAcls", CREATE_ACLS, 3), { CLUSTER("AlterCluster") }, .fixed = NULL },
	{ WRITES("DeleteAcls", DELETE_ACLS, 3), { CLUSTER("AlterCluster") }, .fixed = NULL },
	{ READS("DescribeProblems", DESCRIBE_PROBLEMS, 0), { CLUSTER("DescribeCluster") },
	  .filter = access_filter_problems },
	{ READS("DescribeBackup", DESCRIBE_BACKUP, 0), { CLUSTER("DescribeCluster") },
	  .shows = TOPIC("DescribeTopic", "deleted_topics.name"), .fixed = "{\"is_current\":false}",
	  .render = restores_render_backup },
	{ READS("DescribeRestores", DESCRIBE_RESTORES, 0), { CLUSTER("DescribeCluster") },
	  .shows = TOPIC("DescribeTopic", "operations.name"), .render = restores_render_list },
	{ READS_STORE("ListRestorePoints", LIST_RESTORE_POINTS),
	  { CLUSTER("DescribeCluster"), TOPIC("DescribeTopic", "topic") }, .fixed = "{\"max_points\":200}" },
	{ READS_STORE("PlanRestore", PLAN_RESTORE), { CLUSTER("DescribeCluster"), TOPIC("DescribeTopic", "topic") },
	  .fixed = "{\"taken_back\":null}", .render = restores_render_plan },
	{ READS_STORE("PlanTakeBack", PLAN_RESTORE),
	  { CLUSTER("DescribeCluster"), TOPIC("DescribeTopic", "topic"), TOPIC("DeleteTopic", "taken_back") },
	  .render = restores_render_plan },
	{ WRITES("RestoreTopic", START_RESTORE, 0), { MAY_RESTORE, TOPIC("ReadData", "topic") },
	  .fixed = "{\"taken_back\":null}", .render = restores_render_start },
	{ WRITES("TakeTopicBack", START_RESTORE, 0),
	  { MAY_RESTORE, TOPIC("ReadData", "topic"), TOPIC("DeleteTopic", "taken_back") },
	  .render = restores_render_start },
	{ WRITES("CancelRestore", CANCEL_RESTORE, 0), { MAY_RESTORE }, .render = restores_render_cancel },
	{ READS("DescribeMirrors", DESCRIBE_MIRRORS, 0), { CLUSTER("DescribeCluster") }, .fixed = NULL },
	{ WRITES("CreateMirror", CREATE_MIRROR, 0), { CLUSTER("AlterMirror") }, .fixed = NULL },
	{ WRITES("PromoteMirror", PROMOTE_MIRROR, 0), { CLUSTER("AlterMirror") }, .fixed = NULL },
	{ WRITES("CheckMirror", CHECK_MIRROR, 0), { CLUSTER("AlterMirror") }, .fixed = NULL },
	{ WRITES("ControlMirror", CONTROL_MIRROR, 0), { CLUSTER("AlterMirror") }, .fixed = NULL },
	{ WRITES("DeleteMirror", DELETE_MIRROR, 0), { CLUSTER("AlterMirror") }, .fixed = NULL },
};

struct gateway_call {
	struct gateway *gateway;
	const struct call_type *type;
	struct http_exchange *exchange;
	json_t *input;
	struct arena arena;		/* of the request */
	const void *message;
	struct access access;		/* its strings are in `input` */
	struct buf changes;		/* for the audit trail */
	struct decoder_job job;		/* of a Fetch with a schema registry, a schema or a filter */
	struct buf fetched;		/* its response */
	json_t *decoded;
	struct traffic_report *traffic;	/* of DescribeTraffic, which goes to several brokers */
	size_t brokers_asked, brokers_pending;
	struct precheck *check;		/* while it reads what is in force */
};

struct broker_call {
	struct gateway_call *call;
	int64_t broker;
	struct kafka_client *client;	/* NULL for an attached cluster */
	void (*on_result)(struct gateway_call *call, int64_t broker, const struct kafka_result *result);
	const struct call_type *type;
	const void *message;
};

static bool is_from_page(const struct gateway_call *call)
{
	return strcmp(record_text(call->input, "via"), "console") == 0;
}

static const struct call_type *find_call_type(const char *name)
{
	for (size_t i = 0; i < sizeof call_types / sizeof call_types[0]; i++)
		if (strcmp(call_types[i].name, name) == 0)
			return &call_types[i];
	return NULL;
}

/* The page repeats such a call if that is safe. */
static void fail_without_response(struct http_exchange *exchange, const char *why)
{
	response_send_json(exchange, 200, json_pack("{s:o, s:b}", "failure", record_string(why), "noResponse", 1),
			   NULL);
}

static void audit_call(const struct gateway_call *call, enum audit_kind kind, const char *resource,
		       const json_t *detail, const char *error)
{
	audit_record(call->gateway->options->control, &(struct audit_event){
		.kind = kind, .caller = &call->access.caller, .via = record_text(call->input, "via"),
		.action = call->type->name, .resource = resource, .cluster = call->access.cluster_arn, .detail = detail,
		.error = error });
}

/* The committed offset stays the same. The metadata lists the dead letters that were sent again, the newest last. */
static void add_newest_marks(struct text *detail, const struct offset_commit_request *commit)
{
	for (int32_t t = 0; t < commit->topics_n; t++)
		for (int32_t i = 0; i < commit->topics[t].partitions_n; i++) {
			struct str marks = commit->topics[t].partitions[i].committed_metadata, newest = STR("");

			(void)str_next_field(&marks, ':');
			while (marks.len > 0)
				newest = str_next_field(&marks, ',');
			text_printf(detail, ",letter=%d:", (int)commit->topics[t].partitions[i].partition_index);
			text_str(detail, newest);
		}
}

static void audit_change(void *ctx, const struct audit_change *change)
{
	const struct gateway_call *call = ctx;
	char room[AUDIT_VALUE_MAX + 1];
	struct text text = text_open(room, sizeof room);

	text_str(&text, change->detail);
	if (strcmp(call->type->name, MARK_AS_RESENT) == 0)
		add_newest_marks(&text, call->message);
	json_t *detail = text.len > 0 ? wire_text_to_json((struct str){ room, (int32_t)text.len }) : NULL;
	char *resource = mem_strdup(change->resource.p, (size_t)change->resource.len);

	audit_call(call, audit_may_have_changed(change->result) ? AUDIT_CHANGE : AUDIT_ACCESS, resource, detail,
		   change->result);
	json_decref(detail);
	mem_free(resource);
}

static bool has_tombstone(const json_t *request)
{
	json_t *topic, *partition, *record;
	size_t t, p, r;

	json_array_foreach(json_object_get(request, "topic_data"), t, topic)
		json_array_foreach(json_object_get(topic, "partition_data"), p, partition)
			json_array_foreach(json_object_get(partition, "records"), r, record)
				if (!json_is_object(json_object_get(record, "value")))
					return true;
	return false;
}

/* Brokers audit no writes, so audit_changes.h has no rule for them. Keys and values stay out of the trail. */
static void audit_produce(const struct gateway_call *call, const struct produce_response *response)
{
	char room[AUDIT_VALUE_MAX + 1];
	struct text text = text_open(room, sizeof room);
	const char *result = response ? NULL : AUDIT_UNKNOWN;
	bool is_stored = false;

	text_add(&text, has_tombstone(json_object_get(call->input, "request")) ? "tombstone" : "");
	for (int32_t t = 0; response && t < response->responses_n; t++)
		for (int32_t i = 0; i < response->responses[t].partition_responses_n; i++) {
			const struct produce_response_partition_produce_response *partition =
				&response->responses[t].partition_responses[i];

			text_printf(&text, "%spartition=%d", text.len > 0 ? "," : "", (int)partition->index);
			is_stored |= partition->error_code == KAFKA_NONE;
			if (partition->error_code == KAFKA_NONE)
				text_printf(&text, ",offset=%lld", (long long)partition->base_offset);
			else
				result = kafka_error_name(partition->error_code);
		}
	json_t *detail = text.len > 0 ? json_string(room) : NULL;

	audit_call(call, AUDIT_ACCESS, call->access.checked, detail, result && is_stored ? AUDIT_PARTIAL : result);
	json_decref(detail);
}

/* Neither audit_describe_request() nor audit_match_response() changes the message. */
static struct reflect reflect_message(const struct wire_type *type, int16_t version, const void *message)
{
	return reflect_of(message ? type : NULL, version, (void *)(uintptr_t)message);
}

static void respond_with_failure(struct http_exchange *exchange, const struct kafka_result *result)
{
	char why[CONTROL_WHY_BYTES];

	if (result->err == OK) {
		fail_without_response(exchange, NO_BROKER);
	} else if (result->err == E_LIMIT) {
		response_fail(exchange, 200, "The broker at %s sent more than the console can show.", result->address);
	} else if (result->err == E_PERM) {
		response_fail(exchange, 200, "The broker at %s cannot be used: %s", result->address,
			      result->failure->refusal);
	} else if (result->err == E_VERSION) {
		snprintf(why, sizeof why, "The broker at %s is too old for this request.", result->address);
		response_send_json(exchange, 200,
				   json_pack("{s:o, s:b}", "failure", record_string(why), "unsupported", 1), NULL);
	} else {
		snprintf(why, sizeof why, result->err == E_NOENT ? "The host of the broker at %s is unknown." :
			 "The broker at %s did not respond.", result->address);
		fail_without_response(exchange, why);
	}
}

static void free_call(struct gateway_call *call)
{
	traffic_report_free(call->traffic);
	arena_release(&call->arena);
	json_decref(call->input);
	buf_release(&call->changes);
	buf_release(&call->fetched);
	mem_free(call);
}

static void decode_records(void *ctx, struct serde *serde)
{
	struct gateway_call *call = ctx;
	struct fetch_response response;

	if (wire_decode(&wire_fetch_response, call->type->version, call->fetched.p, call->fetched.len, &call->arena,
			&response) == OK)
		call->decoded = records_render_decoded(&response, call->input, serde);
}

static void on_decoded(void *ctx)
{
	struct gateway_call *call = ctx;

	if (call->decoded)
		response_send_json(call->exchange, 200, call->decoded, NULL);
	else
		response_fail(call->exchange, 200, "The broker sent more than the console can show.");
	free_call(call);
}

/* The response is valid only during the client's callback, so the thread gets it encoded. */
static void start_decoding(struct gateway_call *call, json_t *registry, const void *response)
{
	char why[SCHEMA_WHY_BYTES];

	buf_init(&call->fetched, 2 * (size_t)RESPONSE_BYTES_MAX);
	call->job = (struct decoder_job){ .run = decode_records, .on_done = on_decoded, .ctx = call };
	if (wire_encode(&wire_fetch_response, call->type->version, response, &call->fetched) != OK) {
		on_decoded(call);
	} else if (!decoders_submit(call->gateway->decoders, registry, &call->job, why)) {
		response_fail(call->exchange, 200, "%s", why);
		free_call(call);
	}
}

/* The cluster may have been deleted since the call began, and another may have its name. */
static bool find_source_again(const struct gateway_call *call, struct source *ret)
{
	return source_find(call->gateway->options, record_text(call->input, "cluster"), ret) &&
	       strcmp(ret->arn, call->access.cluster_arn) == 0;
}

/* Records are users' text. The `moldau` command completes suggestions by its own options. */
static json_t *complete_suggestions(const struct gateway_call *call, json_t *output)
{
	struct source source;

	if (call->type->key == KAFKA_FETCH || !is_from_page(call) || !find_source_again(call, &source))
		return output;
	return source_complete_suggestions(&source, output);
}

static void on_result(struct gateway_call *call, int64_t broker, const struct kafka_result *result)
{
	const struct call_type *type = call->type;
	const struct wire_type *response_type = kafka_api(type->key)->response;
	bool decodes = result->response && type->key == KAFKA_FETCH &&
		       !json_is_true(record_get(call->input, "options.raw"));
	json_t *registry =
		decodes ? decoders_find_registry(call->gateway->decoders, record_text(call->input, "cluster")) : NULL;

	(void)broker;
	if (registry || (result->response && type->key == KAFKA_FETCH && records_may_take_long(call->input))) {
		start_decoding(call, registry, result->response);
		return;
	}
	if (type->key == KAFKA_PRODUCE)
		audit_produce(call, result->response);
	audit_match_response(type->key, bytes_of_buf(&call->changes),
			     reflect_message(response_type, type->version, result->response), audit_change, call);
	if (result->response) {
		json_t *output = type->render ? type->render(result->response, call->input) :
				 wire_to_json(response_type, type->version, result->response);

		access_filter(&call->access, &type->shows, output);
		access_filter_members(&call->access, output);
		if (type->filter)
			type->filter(&call->access, output);
		response_send_json(call->exchange, 200, complete_suggestions(call, output), NULL);
	} else {
		respond_with_failure(call->exchange, result);
	}
	free_call(call);
}

static void on_remote_result(void *ctx, const struct kafka_result *result)
{
	struct broker_call *sent = ctx;
	const struct call_type *type = sent->type;
	const struct kafka_result too_large = { .err = E_LIMIT, .address = result->address };
	int depth = type->rendered_depth > 0 ? type->rendered_depth : INT_MAX;

	if (result->response &&
	    wire_count_values(kafka_api(type->key)->response, result->response, depth) > RESPONSE_VALUES_MAX)
		result = &too_large;
	sent->on_result(sent->call, sent->broker, result);
	mem_free(sent);
}

static void on_response(void *ctx, int err, const void *response)
{
	struct broker_call *sent = ctx;
	const struct kafka_result result = {
		.err = err, .response = response, .address = kafka_client_address(sent->client)
	};

	sent->call->gateway->calls--;
	sent->on_result(sent->call, sent->broker, &result);
	kafka_client_free(sent->client);
	mem_free(sent);
}

/* Returns false if on_result() will not be called. An attached cluster then gives a reason in why. */
static bool send_to_broker(const struct source *source, struct broker_call wanted, char *why)
{
	struct gateway *gateway = wanted.call->gateway;
	const struct call_type *type = wanted.type;
	struct broker_call *sent = mem_alloc(sizeof *sent);
	const struct remote_request request = {
		.broker = wanted.broker,
		.writes = type->timeout_ms == WRITE_TIMEOUT_MS,
		.request = { type->key, type->version, wanted.message, .timeout_ms = type->timeout_ms },
		.version_min = type->version_min,
		.on_done = on_remote_result,
		.ctx = sent,
	};

	*sent = wanted;
	if (source->attached && remotes_call(gateway->remotes, source->attached, &request, why))
		return true;
	if (!source->attached && gateway->calls < CALLS_MAX)
		sent->client = source_connect(source, wanted.broker, RESPONSE_BYTES_MAX);
	if (!sent->client) {
		mem_free(sent);
		return false;
	}
	gateway->calls++;
	kafka_client_submit(sent->client, &request.request, on_response, sent);
	return true;
}

static void ask_for_traffic(struct gateway_call *call);

static void on_traffic(struct gateway_call *call, int64_t broker, const struct kafka_result *result)
{
	call->brokers_pending--;
	traffic_report_add(call->traffic, broker, result);
	ask_for_traffic(call);
}

/* Asks the next brokers. After the last response, it sends the sum and frees the call. */
static void ask_for_traffic(struct gateway_call *call)
{
	const json_t *brokers = record_get(call->input, "options.brokers");
	char why[CONTROL_WHY_BYTES];
	struct source source;
	bool exists = find_source_again(call, &source);

	while (call->brokers_pending < TRAFFIC_CALLS_MAX && call->brokers_asked < json_array_size(brokers)) {
		int64_t broker = json_integer_value(json_array_get(brokers, call->brokers_asked++));
		const struct broker_call wanted = { call, broker, NULL, on_traffic, call->type, call->message };

		if (exists && send_to_broker(&source, wanted, why))
			call->brokers_pending++;
		else
			traffic_report_add(call->traffic, broker, &(struct kafka_result){ .err = E_CLOSED });
	}
	if (call->brokers_pending > 0)
		return;
	json_t *output = traffic_report_render(call->traffic, call->message, RESPONSE_VALUES_MAX);

	if (output)
		response_send_json(call->exchange, 200, complete_suggestions(call, output), NULL);
	else
		response_fail(call->exchange, 200, "The brokers sent more than the console can show.");
	free_call(call);
}

/* The page must not choose it, or the permission for one kind of resource would do for another. */
static int resource_type_of(const struct call_type *type)
{
	if (!type->needs[0].kind)
		return CONFIG_RESOURCE_BROKER;
	if (strcmp(type->needs[0].kind, "group") == 0)
		return CONFIG_RESOURCE_GROUP;
	return CONFIG_RESOURCE_TOPIC;
}

/* Another setting, such as a dead-letter topic, would be checked against the console's own permissions. */
static void name_group_limit(json_t *resource)
{
	json_t *configs = json_object_get(resource, "configs");

	for (size_t i = 0; i < json_array_size(configs); i++)
		json_object_set_new(json_array_get(configs, i), "name", json_string(GROUP_CONFIG_DELAY));
}

static void set_fixed_members(const struct call_type *type, json_t *request)
{
	json_t *resources = json_object_get(request, "resources");

	if (type->fixed)
		json_object_update_new(request, json_loads(type->fixed, 0, NULL));
	for (size_t i = 0; i < json_array_size(resources); i++)
		json_object_set_new(json_array_get(resources, i), "resource_type",
				    json_integer(resource_type_of(type)));
	for (size_t i = 0; strcmp(type->name, "DescribeAuthorizer") == 0 && i < json_array_size(resources); i++)
		json_object_set_new(json_array_get(resources, i), "configuration_keys",
				    json_pack("[s, s]", OPEN_SETTING, "super.users"));
	if (type->key != KAFKA_INCREMENTAL_ALTER_CONFIGS || resource_type_of(type) != CONFIG_RESOURCE_GROUP)
		return;
	for (size_t i = 0; i < json_array_size(resources); i++)
		name_group_limit(json_array_get(resources, i));
}

/* A take-back moves the present records to that name, where others may be allowed to read them. */
static bool chooses_kept_name(const struct gateway_call *call, const json_t *request)
{
	return call->type->key == KAFKA_START_RESTORE && json_string_length(json_object_get(request, "kept_name")) > 0;
}

static bool is_allowed(struct gateway_call *call, json_t *request, char *why)
{
	static const struct access_rule connect = CLUSTER("Connect"), keep = TOPIC("CreateTopic", "kept_name");
	bool is_audited_with_result = audit_covers(call->type->key) || call->type->key == KAFKA_PRODUCE;
	bool allowed = access_check(&call->access, &connect, request, why);

	for (int i = 0; i < NEEDS_MAX && allowed; i++)
		allowed = access_check(&call->access, &call->type->needs[i], request, why);
	if (allowed && chooses_kept_name(call, request))
		allowed = access_check(&call->access, &keep, request, why);
	if (!allowed)
		audit_call(call, AUDIT_ACCESS, call->access.checked, NULL, "AccessDeniedException");
	else if (!is_audited_with_result)
		audit_call(call, call->type->timeout_ms == READ_TIMEOUT_MS ? AUDIT_HARMLESS_READ : AUDIT_ACCESS,
			   call->access.checked, NULL, NULL);
	return allowed;
}

/* All groups would lose their offsets, and no restore of one topic brings those back. */
static bool deletes_internal_topic(int16_t key, const void *message)
{
	const struct delete_topics_request *topics = message;
	const struct delete_records_request *records = message;

	for (int32_t i = 0; key == KAFKA_DELETE_TOPICS && i < topics->topic_names_n; i++)
		if (topic_is_internal(topics->topic_names[i]))
			return true;
	for (int32_t i = 0; key == KAFKA_DELETE_RECORDS && i < records->topics_n; i++)
		if (topic_is_internal(records->topics[i].name))
			return true;
	return false;
}

/* A schema registry reads each record of its topic as a change. */
static bool writes_reserved_topic(int16_t key, const void *message)
{
	const struct produce_request *request = message;

	for (int32_t i = 0; key == KAFKA_PRODUCE && i < request->topic_data_n; i++)
		if (summary_is_reserved(request->topic_data[i].name))
			return true;
	return false;
}

/* Returns false after responding. Otherwise the call frees itself. */
static bool send_message(struct gateway_call *call, const struct source *source)
{
	const json_t *chosen = json_object_get(call->input, "broker");
	int64_t broker = json_is_integer(chosen) ? json_integer_value(chosen) : SOURCE_ANY_BROKER;
	const struct broker_call wanted = { call, broker, NULL, on_result, call->type, call->message };
	char why[CONTROL_WHY_BYTES];

	if (send_to_broker(source, wanted, why))
		return true;
	if (source->attached)
		response_fail(call->exchange, 503, "%s", why);
	else
		fail_without_response(call->exchange, NO_BROKER);
	return false;
}

/* Likewise. */
static bool start_traffic(struct gateway_call *call)
{
	const json_t *brokers = record_get(call->input, "options.brokers");

	if (!json_is_array(brokers) || json_array_size(brokers) > TRAFFIC_BROKERS_MAX) {
		response_fail(call->exchange, 400, "options.brokers must list at most %d ids.", TRAFFIC_BROKERS_MAX);
		return false;
	}
	call->traffic = traffic_report_new(&call->access);
	ask_for_traffic(call);
	return true;
}

/* Likewise. */
static bool send_if_accepted(struct gateway_call *call, const struct source *source)
{
	json_t *harms = precheck_end(call->check);

	call->check = NULL;
	if (impact_json_is_accepted(harms, json_string_value(json_object_get(call->input, "moldauImpact")))) {
		json_decref(harms);
		return send_message(call, source);
	}
	response_send_json(call->exchange, 200,
			   json_pack("{s:s, s:o}", "failure", "This change needs your confirmation.", "moldauImpact",
				     harms),
			   NULL);
	return false;
}

static void on_read(struct gateway_call *call, int64_t broker, const struct kafka_result *result);

/* Likewise. */
static bool continue_check(struct gateway_call *call, const struct source *source)
{
	char why[CONTROL_WHY_BYTES];

	for (struct precheck_read read; (read = precheck_next(call->check)).call; precheck_take(call->check, NULL)) {
		const struct broker_call wanted = { call, read.broker, NULL, on_read, find_call_type(read.call),
						    read.message };

		if (send_to_broker(source, wanted, why))
			return true;
	}
	return send_if_accepted(call, source);
}

static void on_read(struct gateway_call *call, int64_t broker, const struct kafka_result *result)
{
	struct source source;

	(void)broker;
	precheck_take(call->check, result->response);
	if (!find_source_again(call, &source)) {
		json_decref(precheck_end(call->check));
		response_fail(call->exchange, 200, "The cluster does not exist any more.");
		free_call(call);
	} else if (!continue_check(call, &source)) {
		free_call(call);
	}
}

/* Likewise. */
static bool send_call(struct gateway_call *call, const struct source *source)
{
	const struct call_type *type = call->type;
	json_t *request = json_object_get(call->input, "request");
	char why[CONTROL_WHY_BYTES];
	const char *field;

	set_fixed_members(type, request);
	void *message = wire_from_json(kafka_api(type->key)->request, type->version, request, &call->arena, &field);

	if (!message) {
		response_fail(call->exchange, 400, "The value of %.100s is not valid.", field);
		return false;
	}
	if (!is_allowed(call, request, why)) {
		response_fail(call->exchange, 403, "%s", why);
		return false;
	}
	const char *useless = entry_check_request(type->key, message);

	if (useless) {
		response_fail(call->exchange, 400, "This would never match, so nothing was changed: %s.", useless);
		return false;
	}
	if (deletes_internal_topic(type->key, message)) {
		response_fail(call->exchange, 400,
			      "The cluster keeps its own state in this internal topic, so nothing was deleted.");
		return false;
	}
	if (writes_reserved_topic(type->key, message)) {
		response_fail(call->exchange, 400,
			      "The cluster keeps its own state in this internal topic, so nothing was written.");
		return false;
	}
	/* Rebalancing moves replicas, but keeps their number. */
	bool only_resizes = strcmp(type->name, CHANGE_REPLICAS) == 0;
	json_t *undone = only_resizes ? NULL : precheck_find_owner(source, type->key, message);

	if (undone) {
		response_send_json(call->exchange, 400, json_pack("{s:o}", "failure", undone), NULL);
		return false;
	}
	audit_describe_request(type->key, reflect_message(kafka_api(type->key)->request, type->version, message),
			       &call->changes);
	call->message = message;
	/* The `moldau` command makes its own check, with its own options. */
	call->check = is_from_page(call) ? precheck_begin(source, type->key, message) : NULL;
	if (call->check)
		return continue_check(call, source);
	return type->key == KAFKA_DESCRIBE_TRAFFIC ? start_traffic(call) : send_message(call, source);
}

static void start_call(struct gateway *gateway, const struct call_type *type, const struct source *source,
		       json_t *input, const struct http_request *request, struct http_exchange *exchange)
{
	struct gateway_call *call = mem_alloc(sizeof *call);

	json_object_set_new(input, "arn", json_string(source->arn));
	*call = (struct gateway_call){ gateway, type, exchange, json_incref(input), .access = {
		gateway->options->control, caller_of_request(request, record_text(input, "key")),
		.cluster_arn = record_text(input, "arn") } };
	arena_init(&call->arena, ARENA_CHUNK, ARENA_MAX);
	buf_init(&call->changes, AUDIT_CHANGES_BYTES_MAX);
	if (!send_call(call, source))
		free_call(call);
}

void gateway_start(struct gateway *gateway, const char *key, const char *via, json_t *input,
		   const struct http_request *request, struct http_exchange *exchange)
{
	const struct call_type *type = find_call_type(record_text(input, "call"));
	struct source source;

	json_object_set_new(input, "key", json_string(key));
	json_object_set_new(input, "via", json_string(via));
	if (!type)
		response_fail(exchange, 400, "The body must be a JSON object whose member \"call\" names a call.");
	else if (!source_find(gateway->options, record_text(input, "cluster"), &source))
		response_fail(exchange, 200, "The cluster %.100s does not exist.", record_text(input, "cluster"));
	else if (!source.attached && gateway->calls >= CALLS_MAX)
		response_fail(exchange, 503, "The console is waiting for too many brokers. Try again.");
	else
		start_call(gateway, type, &source, input, request, exchange);
}

void gateway_handle(struct gateway *gateway, const char *key, const struct http_request *request,
		    struct http_exchange *exchange)
{
	json_t *input = json_loadb(request->body, request->body_len, 0, NULL);
	calculation_fn *calculate = calculations_find(record_text(input, "call"));
	struct source source;

	if (!calculate)
		gateway_start(gateway, key, "console", input, request, exchange);
	else if (!source_find(gateway->options, record_text(input, "cluster"), &source))
		response_fail(exchange, 200, "The cluster %.100s does not exist.", record_text(input, "cluster"));
	else
		response_send_json(exchange, 200, calculate(json_object_get(input, "request")), NULL);
	json_decref(input);
}
