/*
 * topics.c - MSK's calls for topics. They read the cluster's metadata. A change is checked against it by the broker's
 * own rules, and then made by an operation.
 */
#include <stdio.h>
#include <string.h>

#include "auth/encoding.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/search.h"
#include "control/api/aws/strict.h"
#include "control/api/permissions.h"
#include "control/api/routes.h"
#include "control/backups/backups.h"
#include "control/channels/channels.h"
#include "control/configuration.h"
#include "control/monitor.h"
#include "control/operations/update.h"
#include "control/store/record.h"
#include "control/tiered_storage.h"
#include "control/topic_requests.h"
#include "wire/kafka_error.h"

#define CONFIGS { "configs", SHAPE_STRING, .max = CONFIGURATION_TEXT_MAX / 3 * 4L }

const struct shape create_topic_shape[] = {
	{ "topicName", SHAPE_STRING, .required = true, .min = 1, .max = 249 },
	{ "partitionCount", SHAPE_INTEGER, .required = true, .min = 1, .max = INT32_MAX },
	{ "replicationFactor", SHAPE_INTEGER, .required = true, .min = 1, .max = INT16_MAX },
	CONFIGS,
	{ 0 },
};
const struct shape update_topic_shape[] = {
	{ "partitionCount", SHAPE_INTEGER, .min = 1, .max = INT32_MAX }, CONFIGS, { 0 },
};

static const struct meta *resolve_metadata(struct call *call)
{
	const struct meta *meta = call->cluster->monitor ? monitor_metadata(call->cluster) : NULL;

	if (!cluster_is_in_state(call->cluster, "ACTIVE"))
		call_fail(call, API_BAD_REQUEST, "clusterArn", "A cluster in state %s has no topics.",
			  cluster_get_state(call->cluster));
	else if (backups_is_closed(call->cluster))
		call_fail(call, API_BAD_REQUEST, "clusterArn", "The cluster is still being restored.");
	else if (!meta)
		call_fail(call, API_UNAVAILABLE, NULL, "The cluster's quorum is unavailable.");
	return call->status == 0 ? meta : NULL;
}

static const char *topic_in_path(const struct call *call)
{
	return json_string_value(json_array_get(call->target.segments, 4));
}

static const struct meta_topic *resolve_topic(struct call *call, const struct meta *meta)
{
	const struct meta_topic *topic = meta ? meta_topic(meta, str_of(topic_in_path(call))) : NULL;

	if (meta && !topic)
		call_fail(call, API_NOT_FOUND, "topicName", "The topic %.249s does not exist.", topic_in_path(call));
	return topic;
}

static const struct operation *find_running_change(const struct cluster *cluster, const char *topic)
{
	const struct operation *op = cluster->operations;

	while (op && !(op->running && operation_json_topic(op) &&
		       strcmp(operation_get_topic(op), topic) == 0))
		op = op->next;
	return op;
}

static const char *status_during(const struct operation *op)
{
	if (!op)
		return "ACTIVE";
	if (op->type == &operation_create_topic)
		return "CREATING";
	if (op->type == &operation_update_topic)
		return "UPDATING";
	return "DELETING";
}

static json_t *render_identity(const struct cluster *cluster, const char *topic)
{
	const char *resource = strstr(cluster->arn, ":cluster/");

	return json_pack("{s:o, s:s}", "topicArn", json_sprintf("%.*s:topic/%s/%s", (int)(resource - cluster->arn),
								cluster->arn, resource + strlen(":cluster/"), topic),
			 "topicName", topic);
}

static void respond_with_status(struct call *call, const char *topic, const struct operation *op)
{
	call_respond(call, render_identity(call->cluster, topic));
	json_object_set_new(call->output, "status", json_string(status_during(op)));
}

/* ---- reads ---- */

static json_t *render_counts(const struct meta_topic *t)
{
	return json_pack("{s:i, s:i}", "partitionCount", (int)t->parts_n,
			 "replicationFactor", (int)meta_replication_factor(&t->parts[0]));
}

void handle_list_topics(struct call *call)
{
	const struct meta *meta = resolve_metadata(call);
	const char *prefix = call_query(call, "topicNameFilter");

	if (!meta)
		return;
	json_t *items = json_object();
	const char *start = call_page_start(call);
	uint32_t first = lower_bound(i, meta->topics_n, strcmp(meta->topics[i]->name, start) <= 0);

	for (uint32_t i = first; i < meta->topics_n && !call_page_is_full(items); i++) {
		const struct meta_topic *t = meta->topics[i];
		int out_of_sync = 0;

		if (t->version < 0 || (prefix && strncmp(t->name, prefix, strlen(prefix)) != 0) ||
		    !permissions_allow_topic(call, "kafka-cluster:DescribeTopic", t->name))
			continue;
		json_t *item = render_identity(call->cluster, t->name);

		for (int32_t p = 0; p < t->parts_n; p++)
			out_of_sync += t->parts[p].replicas.n - t->parts[p].isr.n;
		json_object_update_new(item, render_counts(t));
		json_object_set_new(item, "outOfSyncReplicaCount", json_integer(out_of_sync));
		json_object_set_new(items, t->name, item);
	}
	call_respond_with_page(call, "topics", items);
}

/* The base64 of a JSON object with what the topic itself sets. */
static json_t *list_configs(const struct meta_conf *conf)
{
	json_t *object = json_object();

	for (size_t i = 0; conf && i < conf->kv_n; i++)
		json_object_set_new(object, conf->kv[2 * i], record_string(conf->kv[2 * i + 1]));
	return object;
}

static json_t *render_configs(const struct meta_conf *conf)
{
	json_t *object = list_configs(conf);
	struct buf encoded;
	size_t len = json_dumpb(object, NULL, 0, JSON_COMPACT | JSON_SORT_KEYS);
	char *text = mem_alloc(len);

	json_dumpb(object, text, len, JSON_COMPACT | JSON_SORT_KEYS);
	buf_init(&encoded, 2 * len + 4);
	base64_append(&encoded, BASE64_STANDARD, (struct bytes){ (const uint8_t *)text, (int32_t)len });
	json_t *string = json_stringn((const char *)encoded.p, encoded.len);

	buf_release(&encoded);
	mem_free(text);
	json_decref(object);
	return string;
}

void handle_describe_topic(struct call *call)
{
	const struct operation *change = find_running_change(call->cluster, topic_in_path(call));

	if (change && change->type == &operation_create_topic) {
		respond_with_status(call, topic_in_path(call), change);
		return;
	}
	const struct meta *meta = resolve_metadata(call);
	const struct meta_topic *t = resolve_topic(call, meta);

	if (!t)
		return;
	respond_with_status(call, t->name, change);
	json_object_update_new(call->output, render_counts(t));
	json_object_set_new(call->output, "configs", render_configs(meta_conf(meta, "topics", str_of(t->name))));
}

static json_t *render_ids(const struct meta_ids *ids)
{
	json_t *list = json_array();

	for (int32_t i = 0; i < ids->n; i++)
		json_array_append_new(list, json_integer(ids->v[i]));
	return list;
}

void handle_describe_topic_partitions(struct call *call)
{
	const struct meta_topic *t = resolve_topic(call, resolve_metadata(call));
	char key[16];

	if (!t)
		return;
	json_t *items = json_object();

	for (int32_t p = 0; p < t->parts_n && !call_page_is_full(items); p++) {
		snprintf(key, sizeof key, "%010d", p);
		if (strcmp(key, call_page_start(call)) <= 0)
			continue;
		json_object_set_new(items, key, json_pack("{s:i, s:i, s:o, s:o}", "partition", (int)p,
							  "leader", (int)t->parts[p].leader,
							  "replicas", render_ids(&t->parts[p].replicas),
							  "isr", render_ids(&t->parts[p].isr)));
	}
	call_respond_with_page(call, "partitions", items);
}

/* ---- changes ---- */

static const char *parameter_of(int16_t code)
{
	if (code == KAFKA_INVALID_CONFIG)
		return "configs";
	if (code == KAFKA_INVALID_PARTITIONS)
		return "partitionCount";
	if (code == KAFKA_INVALID_REPLICATION_FACTOR)
		return "replicationFactor";
	return "topicName";
}

static bool check_change(struct call *call, const struct meta *meta, const char *topic, bool create)
{
	char why[CONTROL_WHY_BYTES];
	json_t *configs = configuration_decode(record_text(call->input, "configs"), why);

	if (!configs)
		return call_fail(call, API_BAD_REQUEST, "configs", "configs is invalid: %s", why);
	json_object_set_new(call->input, "configs", configs);
	json_t *settings = json_object();

	json_object_set_new(settings, "kafka.version",
			    json_sprintf("%.3s", spec_get_kafka_version(cluster_get_spec(call->cluster))));
	tiered_storage_add_settings(call->cluster, settings);
	struct topic_verdict verdict = check_topic_change(meta, settings, topic, call->input, create);

	json_decref(settings);
	if (verdict.code != KAFKA_NONE)
		return call_fail(call, verdict.code == KAFKA_TOPIC_ALREADY_EXISTS ? API_TOPIC_EXISTS : API_BAD_REQUEST,
				 parameter_of(verdict.code), "%s", verdict.message);
	json_t *all = list_configs(create ? NULL : meta_conf(meta, "topics", str_of(topic)));

	json_object_update(all, configs);
	bool allowed = json_object_size(configs) == 0 || strict_check_topic(call, all);

	json_decref(all);
	return allowed;
}

/* Takes over the request. */
static void begin_change(struct call *call, const struct operation_type *type, const char *topic, json_t *request)
{
	if (find_running_change(call->cluster, topic)) {
		json_decref(request);
		call_fail(call, API_CONFLICT, "topicName", "Another change of topic %s is under way.", topic);
		return;
	}
	struct operation *op = operation_begin(call->cluster, type, NULL);

	json_object_update_new(op->record, json_pack("{s:s, s:o}", "topic", topic, "request", request));
	respond_with_status(call, topic, op);
}

void handle_create_topic(struct call *call)
{
	const struct meta *meta = resolve_metadata(call);
	const char *topic = record_text(call->input, "topicName");

	if (meta && check_change(call, meta, topic, true))
		begin_change(call, &operation_create_topic, topic, json_incref(call->input));
}

void handle_update_topic(struct call *call)
{
	const struct meta *meta = resolve_metadata(call);
	const struct meta_topic *t = resolve_topic(call, meta);

	if (t && check_change(call, meta, t->name, false))
		begin_change(call, &operation_update_topic, t->name, json_incref(call->input));
}

static bool allows_deletion(const struct cluster *cluster)
{
	const json_t *value = json_object_get(spec_get_server_properties(cluster_get_spec(cluster)),
					      "delete.topic.enable");
	bool allows = true;

	if (value)
		(void)conf_parse_bool(str_of(json_string_value(value)), &allows);
	return allows;
}

void handle_delete_topic(struct call *call)
{
	const struct meta_topic *t = resolve_topic(call, resolve_metadata(call));
	char id[UUID_TEXT + 1];

	if (!t)
		return;
	uuid_text(&t->id, id);
	if (meta_topic_internal(str_of(t->name)))
		call_fail(call, API_BAD_REQUEST, "topicName", "%s is an internal topic.", t->name);
	else if (channels_count(call->control, call->cluster->arn, t->name) > 0)
		call_fail(call, API_BAD_REQUEST, "topicName",
			  "The topic %s is used by a channel. Delete the channel first.", t->name);
	else if (!allows_deletion(call->cluster))
		call_fail(call, API_BAD_REQUEST, "topicName",
			  "Topic deletion is disabled: the cluster's configuration has delete.topic.enable=false.");
	else
		begin_change(call, &operation_delete_topic, t->name, json_pack("{s:s}", "topicId", id));
}
