/* admission.c - who may create a channel, and whether it fits beside the others; see channel_routes.h. */
#include <string.h>

#include "control/api/channels/channel_routes.h"
#include "control/channels/channels.h"
#include "control/channels/defaults.h"
#include "control/channels/request.h"
#include "control/tiered_storage.h"

/* ---- permissions ---- */

/* Takes over the location, which may be NULL. */
static bool authorize_location(struct call *call, json_t *location)
{
	if (!location)
		return true;
	json_t *arn = json_sprintf("arn:aws:s3:::%s/*", json_string_value(location) + strlen("s3://"));
	bool is_allowed = call_authorize(call, "s3:PutObject", json_string_value(arn));

	json_decref(arn);
	json_decref(location);
	return is_allowed;
}

static bool authorize_table(struct call *call, const json_t *table)
{
	if (!table)
		return true;
	json_t *arn = json_sprintf("arn:aws:glue:%s:%s:table/%s/%s", call_region(call), call->control->account_id,
				   record_text(table, "destinationDatabaseName"),
				   record_text(table, "destinationTableName"));
	bool is_allowed = call_authorize(call, "glue:UpdateTable", json_string_value(arn));

	json_decref(arn);
	return is_allowed;
}

/* Otherwise any caller could write wherever the operator's credentials can. */
static bool authorize_defaults(struct call *call, const json_t *request)
{
	if (!authorize_location(call, channel_request_format_location(request)))
		return false;
	if (!authorize_location(call, channel_request_format_letters_location(request)))
		return false;
	return authorize_table(call, channel_request_table(request));
}

static bool authorize_resource(struct call *call, const char *action, const char *type, const char *name)
{
	json_t *arn = channel_format_arn(call, type, name);
	bool is_allowed = call_authorize(call, action, json_string_value(arn));

	json_decref(arn);
	return is_allowed;
}

/* The channel's status would otherwise tell the caller about another team's group and topic. */
static bool authorize_start(struct call *call, const json_t *request)
{
	const char *group = channel_request_get_start_group(request);
	const char *control_topic = channel_request_find_control_topic(request);

	if (group[0] && !authorize_resource(call, "kafka-cluster:DescribeGroup", "group", group))
		return false;
	return !control_topic || authorize_resource(call, "kafka-cluster:ReadData", "topic", control_topic);
}

/* serviceExecutionRoleArn is only stored, so the caller needs what the channel will use. */
static bool authorize_use(struct call *call, const json_t *record)
{
	const json_t *request = channel_get_request(record);
	const char *role = channel_destination_get_role_arn(channel_request_destination(request));

	if (!call_authorize(call, "kafka-cluster:Connect", channel_get_cluster_arn(record)))
		return false;
	if (!call_authorize(call, "kafka-cluster:ReadData", channel_topic_get_arn(channel_request_topic(request))))
		return false;
	if (!authorize_start(call, request))
		return false;
	if (role[0] && !call_check_not_denied(call, "iam:PassRole", role))
		return false;
	if (json_object_size(resource_get_tags(record)) > 0 &&
	    !call_check_not_denied(call, "kafka:TagResource", channel_get_arn(record)))
		return false;
	if (json_is_true(channel_get_uses_defaults(record)))
		return authorize_defaults(call, request);
	/* The process connects to the caller's addresses from inside the control plane's network. */
	return call_authorize(call, "moldau:SetChannelEndpoint", channel_get_arn(record));
}

bool channel_authorize_creation(struct call *call, const json_t *record)
{
	const struct call before = *call;

	if (!authorize_use(call, record))
		return false;
	*call = before;			/* the audit log names the operation, not the last check */
	return true;
}

/* ---- room ---- */

/* Takes over the location, which may be NULL. */
static bool check_outside_tiered_storage(struct call *call, json_t *location)
{
	bool overlaps = location && tiered_storage_overlaps(call->control->tiered_storage, json_string_value(location));

	json_decref(location);
	if (!overlaps)
		return true;
	return call_fail(call, API_BAD_REQUEST, "bucketArn",
			 "Tiered storage and backups use this bucket and prefix. Choose another bucket or prefix.");
}

static json_t *format_address(const struct control *control, const json_t *record, const char *own, const char *setting)
{
	bool uses_defaults = json_is_true(channel_get_uses_defaults(record));
	const char *url = uses_defaults ? channel_defaults_get(control, setting) : own;
	size_t len = strlen(url);

	return json_stringn_nocheck(url, len > 0 && url[len - 1] == '/' ? len - 1 : len);
}

static const char *find_warehouse(const struct control *control, const json_t *record)
{
	const json_t *request = channel_get_request(record);
	const char *chosen = record_text(channel_request_get_catalog(request), "warehouse");

	if (json_is_true(channel_get_uses_defaults(record)))
		chosen = channel_defaults_get(control, "iceberg.warehouse");
	return chosen[0] ? chosen : record_text(channel_request_get_iceberg(request), "catalog.warehouseLocation");
}

/* A new array that is equal for two channels if they have the same destination. */
static json_t *identify_destination(const struct control *control, const json_t *record)
{
	const json_t *request = channel_get_request(record);

	if (channel_request_get_s3(request))
		return json_pack("[o, o]", channel_request_format_location(request),
				 format_address(control, record, channel_request_get_endpoint_url(request),
						DEFAULTS_ENDPOINT));
	return json_pack("[o, o, o]", channel_request_format_table(request),
			 format_address(control, record, channel_request_get_catalog_url(request), DEFAULTS_CATALOG),
			 record_string(find_warehouse(control, record)));
}

/* Also among the channels of other clusters, which may even have the same name, and would share their progress. */
static bool is_destination_taken(const struct control *control, const json_t *record)
{
	json_t *wanted = identify_destination(control, record);
	bool is_taken = false;

	for (const struct managed_channel *other = control->channels.all; other && !is_taken; other = other->next) {
		json_t *used = identify_destination(control, other->record);

		is_taken = json_equal(used, wanted);
		json_decref(used);
	}
	json_decref(wanted);
	return is_taken;
}

static bool is_name_taken(const struct control *control, const json_t *record)
{
	for (const struct managed_channel *other = control->channels.all; other; other = other->next)
		if (channels_belongs_to(other, channel_get_cluster_arn(record)) &&
		    strcmp(other->name, channel_get_name(record)) == 0)
			return true;
	return false;
}

static bool check_limits(struct call *call, const json_t *record)
{
	const char *cluster_arn = channel_get_cluster_arn(record);

	if (is_name_taken(call->control, record))
		return call_fail(call, API_CONFLICT, "channelName", "A channel named %s already exists.",
				 channel_get_name(record));
	if (channels_count(call->control, cluster_arn, NULL) >= CHANNELS_OF_CLUSTER_MAX)
		return call_fail(call, API_BAD_REQUEST, "clusterArn",
				 "A cluster may have %d channels. Delete one first.",
				 CHANNELS_OF_CLUSTER_MAX);
	if (channels_count(call->control, cluster_arn, channel_get_topic(record)) >= CHANNELS_OF_TOPIC_MAX)
		return call_fail(call, API_BAD_REQUEST, "topicArn", "A topic may have %d channels. Delete one first.",
				 CHANNELS_OF_TOPIC_MAX);
	if (!is_destination_taken(call->control, record))
		return true;
	if (channel_request_get_s3(channel_get_request(record)))
		return call_fail(call, API_CONFLICT, "outputPrefix",
				 "Another channel writes to this bucket and prefix.");
	return call_fail(call, API_CONFLICT, "destinationTableName", "Another channel writes to this table.");
}

bool channel_check_room(struct call *call, const json_t *record)
{
	const json_t *request = channel_get_request(record);
	const char *lack = channel_defaults_find_lack(call->control, request);

	if (lack && json_is_true(channel_get_uses_defaults(record)))
		return call_fail(call, API_BAD_REQUEST, NULL, "%s", lack);
	if (channel_request_needs_registry(request) &&
	    !channels_find_registry(call->control, channel_get_cluster_arn(record)))
		return call_fail(call, API_BAD_REQUEST, "recordSchema",
				 "The cluster has no schema registry. Set one with `moldau clusters set-registry`; the "
				 "schema's name in gsrArn is its subject there. Or send the schema as moldau.schema.");
	if (!check_outside_tiered_storage(call, channel_request_format_location(request)))
		return false;
	if (!check_outside_tiered_storage(call, channel_request_format_letters_location(request)))
		return false;
	json_t *table_location = record_get(channel_request_get_catalog(request), "tableLocation");

	if (!check_outside_tiered_storage(call, json_incref(table_location)))
		return false;
	return check_limits(call, record);
}
