/* handlers.c - the calls for channels; see channel_routes.h. channels/driver.c carries them out. */
#include <string.h>

#include "channel/settings.h"
#include "control/api/channels/channel_routes.h"
#include "control/api/routes.h"
#include "control/backups/backups.h"
#include "control/channels/configuration.h"
#include "control/channels/defaults.h"
#include "control/channels/request.h"
#include "control/feature_level.h"
#include "control/monitor.h"
#include "control/operations/channels.h"
#include "control/schemas/registries.h"
#include "control/security/credentials.h"
#include "control/store/store.h"

#define CLUSTER_MARK ":cluster/"
#define FRESHNESS_S_DEFAULT 600		/* MSK's */
#define TOPIC_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"
#define TOPIC_CHARS_MAX 249
#define NO_DEV_BROKERS "This control plane was not started by `moldau dev` with brokers."

/* ---- responses ---- */

static json_t *render_identity(const struct managed_channel *channel)
{
	const struct operation *op = channel_operation_find(channel);

	return json_pack("{s:O, s:o*}", "channelArn", channel_json_arn(channel->record),
			 "clusterOperationArn", op ? format_operation_arn(op) : NULL);
}

/* NULL while the registry has yet to say whether it has a schema. */
static const char *name_values(const json_t *record)
{
	const json_t *request = channel_get_request(record);

	if (channel_configuration_has_schema(record))
		return "COLUMNS";
	if (strcmp(channel_request_get_columns(request), "AUTO") == 0 && !channel_get_found_subject(record))
		return NULL;
	return "RAW";
}

/* The member "moldau" is our extension, which AWS clients drop. */
static json_t *render_extension(const struct managed_channel *channel)
{
	const json_t *request = channel_get_request(channel->record);
	json_t *destination = channel_request_format_location(request);
	json_t *out = json_pack("{s:s, s:O, s:o, s:s*, s:O*}", "id", channel->id,
				"topic", channel_json_topic(channel->record),
				"destination", destination ? destination : channel_request_format_table(request),
				"values", name_values(channel->record), "status", channel->status);
	struct channel_problem problem;

	if (channel_json_redelivery(channel->record))
		json_object_set(out, "redelivery", channel_json_redelivery(channel->record));
	if (channels_find_problem(channel, &problem))
		json_object_set_new(out, "problem", json_pack("{s:s, s:s, s:s}", "code", problem.code,
							      "message", problem.message, "hint", problem.hint));
	return out;
}

static json_t *render_summary(const struct managed_channel *channel)
{
	const json_t *record = channel->record;
	json_t *out = render_identity(channel);

	json_object_update_new(out, json_pack(
		"{s:s, s:O, s:O, s:s, s:o}", "channelName", channel->name, "status", channel_json_state(record),
		"creationTime", channel_get_creation_time(record),
		"destinationType", channel_request_get_s3(channel_get_request(record)) ? "S3" : "ICEBERG",
		"moldau", render_extension(channel)));
	return out;
}

static json_t *render_description(const struct managed_channel *channel)
{
	json_t *request = channel_get_request(channel->record), *out = render_summary(channel);
	json_t *extension = record_get(out, "moldau");
	const json_t *problem = record_get(extension, "problem");

	/* The request's own member "moldau" has secrets, and `out` has one of that name already. */
	json_object_update_missing(out, request);
	json_object_update_new(extension, channel_request_show_extension(request));
	json_object_set(out, "tags", resource_get_tags(channel->record));
	if (problem)
		json_object_set_new(out, "stateInfo", json_pack("{s:O, s:O}", "code", record_get(problem, "code"),
								"message", record_get(problem, "message")));
	return out;
}

/* ---- what a call names ---- */

static struct managed_channel *resolve_channel(struct call *call)
{
	const char *arn = json_string_value(json_array_get(call->target.segments, CHANNEL_ARN_SEGMENT));
	struct managed_channel *channel = channels_find(call->control, channel_get_arn, arn);

	if (channel && channels_belongs_to(channel, call->resource))
		return channel;
	if (strncmp(arn, "arn:", strlen("arn:")) != 0)
		call_fail(call, API_BAD_REQUEST, "channelArn",
			  "channelArn must be an ARN, as ListChannels returns it.");
	else
		call_fail(call, API_NOT_FOUND, "channelArn", "The channel %.500s does not exist.", arn);
	return NULL;
}

json_t *channel_format_arn(const struct call *call, const char *type, const char *name)
{
	const char *mark = strstr(call->resource, CLUSTER_MARK);

	return json_sprintf("%.*s:%s/%s/%s", (int)(mark - call->resource), call->resource, type,
			    mark + strlen(CLUSTER_MARK), name);
}

/* The name is part of the channel's user (auth/reader_key.h), so it must not have a colon. */
static const char *parse_topic(struct call *call)
{
	const char *arn = channel_topic_get_arn(channel_request_topic(call->input)), *slash = strrchr(arn, '/');
	const char *topic = slash ? slash + 1 : "";
	json_t *expected = channel_format_arn(call, "topic", topic);
	bool is_own = strcmp(json_string_value(expected), arn) == 0;
	size_t len = strspn(topic, TOPIC_CHARS);

	json_decref(expected);
	if (is_own && len > 0 && len <= TOPIC_CHARS_MAX && topic[len] == 0)
		return topic;
	call_fail(call, API_BAD_REQUEST, "topicArn", "topicArn must be the ARN of a topic of this cluster, as "
						     "ListTopics returns it.");
	return NULL;
}

/* Of the brokers of `moldau dev` nothing is known here. Their channel's process reports a missing topic. */
static bool check_source(struct call *call, const char *topic)
{
	const struct cluster *cluster = call->cluster;

	if (meta_topic_internal(str_of(topic)))
		return call_fail(call, API_BAD_REQUEST, "topicArn", "%s is an internal topic.", topic);
	if (!cluster && !call->control->channels.dev_brokers)
		return call_fail(call, API_BAD_REQUEST, "clusterArn", NO_DEV_BROKERS);
	if (!cluster)
		return true;
	if (!cluster_is_in_state(cluster, "ACTIVE"))
		return call_fail(call, API_BAD_REQUEST, "clusterArn",
				 "A channel cannot be created while the cluster is in state %s.",
				 cluster_get_state(cluster));
	if (backups_is_closed(cluster))
		return call_fail(call, API_BAD_REQUEST, "clusterArn", "The cluster's restore has not ended.");
	const struct meta *meta = cluster->monitor ? monitor_metadata(cluster) : NULL;

	if (!meta)
		return call_fail(call, API_UNAVAILABLE, NULL, "The cluster's quorum is unavailable.");
	char why[CONTROL_WHY_BYTES];

	if (feature_level_describe_too_old(cluster, why))
		return call_fail(call, API_BAD_REQUEST, "clusterArn", "The cluster must be upgraded first: %s.", why);
	if (!meta_topic(meta, str_of(topic)))
		return call_fail(call, API_NOT_FOUND, "topicArn", "The topic %s does not exist.", topic);
	return true;
}

/* ---- creation ---- */

static json_t *copy_request(const json_t *input)
{
	json_t *request = json_deep_copy(input), *destination = channel_request_destination(request);
	json_t *iceberg = channel_request_get_iceberg(request);

	json_object_del(request, "channelName");
	json_object_del(request, "tags");
	if (!channel_destination_json_freshness_s(destination))
		channel_destination_put_freshness_s(destination, json_integer(FRESHNESS_S_DEFAULT));
	if (iceberg && !record_get(iceberg, "compressionType"))
		json_object_set_new(iceberg, "compressionType", json_string("ZSTD"));
	return request;
}

/* As in MSK it ends with the id, so that a policy for MSK matches, and a later channel of this name is another one. */
static json_t *format_channel_arn(const struct call *call, const char *name, const char *id)
{
	json_t *prefix = channel_format_arn(call, "channel", name);
	json_t *arn = json_sprintf("%s/%s", json_string_value(prefix), id);

	json_decref(prefix);
	return arn;
}

static json_t *create_record(const struct call *call, const char *topic)
{
	const char *name = record_text(call->input, "channelName");
	json_t *tags = record_get(call->input, "tags");
	char id[RECORD_UUID_BYTES];

	record_uuid(id);
	json_t *record = json_pack("{s:s, s:s, s:o, s:s, s:s, s:o, s:s, s:o, s:o, s:b}", "id", id, "name", name,
				   "arn", format_channel_arn(call, name, id), "clusterArn", call->resource,
				   "topic", topic, "creationTime", record_now(), "state", "CREATING",
				   "tags", tags ? json_copy(tags) : json_object(), "request", copy_request(call->input),
				   "usesDefaults", channel_defaults_apply_to(call->control, call->input));

	return record;
}

static void begin_channel(struct call *call, json_t *record)
{
	struct managed_channel *channel = channels_add(call->control, record);

	channels_note_change(channel);
	credentials_note_change(call->control);
	channel_operation_begin(channel, &operation_create_channel);
	call_note_resource(call, channel_get_arn(record));
	call->audited_detail = render_extension(channel);
	json_object_update_new(call->audited_detail, channel_request_show_extension(channel_get_request(record)));
	call_respond(call, render_identity(channel));
}

void handle_create_channel(struct call *call)
{
	const char *topic = channel_check_request(call) ? parse_topic(call) : NULL;

	if (!topic)
		return;
	json_t *record = create_record(call, topic);

	/* The permissions come first, so that a refusal does not tell whether the topic exists. */
	if (channel_authorize_creation(call, record) && check_source(call, topic) && channel_check_room(call, record))
		begin_channel(call, record);
	json_decref(record);
}

/* ---- the other calls ---- */

void handle_describe_channel(struct call *call)
{
	const struct managed_channel *channel = resolve_channel(call);

	if (channel)
		call_respond(call, render_description(channel));
}

void handle_describe_dev_cluster(struct call *call)
{
	json_t *arn = registries_format_cluster_arn(call->control, DEV_CLUSTER_NAME);

	if (channels_is_dev_cluster(call->control, json_string_value(arn)))
		call_respond(call, json_pack("{s:O}", "clusterArn", arn));
	else
		call_fail(call, API_NOT_FOUND, NULL, NO_DEV_BROKERS);
	json_decref(arn);
}

void handle_list_channels(struct call *call)
{
	const char *topic = call_query(call, "topicNameFilter");
	json_t *items = json_object();

	for (const struct managed_channel *channel = call->control->channels.all; channel; channel = channel->next) {
		if (!channels_belongs_to(channel, call->resource))
			continue;
		if (!topic || strcmp(channel_get_topic(channel->record), topic) == 0)
			json_object_set_new(items, channel->name, render_summary(channel));
	}
	call_respond_with_page(call, "channels", items);
}

/* Whoever may only update a channel must not send its records, or the stored credentials, to another place. */
static bool check_same_place(struct call *call, const json_t *record)
{
	static const char *const places[][3] = {
		{ "moldau.storage", "endpointUrl", "region" },
		{ "moldau.catalog", "url", "warehouse" },
	};

	for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
		const json_t *given = record_get(call->input, places[i][0]);
		const json_t *stored = record_get(channel_get_request(record), places[i][0]);

		if (!given)
			continue;
		if (!stored || json_is_true(channel_get_uses_defaults(record)))
			return call_fail(call, API_BAD_REQUEST, "moldau",
					 "The channel has no %s of its own to replace.",
					 places[i][0]);
		for (size_t k = 1; k < 3; k++)
			if (strcmp(record_text(given, places[i][k]), record_text(stored, places[i][k])) != 0)
				return call_fail(call, API_BAD_REQUEST, places[i][k],
						 "%s.%s cannot change. Create another channel for another destination.",
						 places[i][0], places[i][k]);
	}
	return true;
}

static bool check_new_credentials(struct call *call, const json_t *record)
{
	const json_t *extension = channel_request_get_extension(call->input);
	const struct call before = *call;

	if (json_object_size(extension) == 0)
		return true;
	if (!call_authorize(call, "moldau:SetChannelEndpoint", channel_get_arn(record)))
		return false;
	*call = before;			/* the audit log names the operation, not the last check */
	return channel_check_endpoints(call, extension) && check_same_place(call, record);
}

/* All secrets are replaced at once, so that a stored one cannot be pointed at a new token endpoint. */
static void replace_credentials(json_t *stored, json_t *given)
{
	const char *name;
	json_t *place;

	json_object_foreach(given, name, place) {
		json_t *certificates = record_get(json_object_get(stored, name), "trustedCertificates");
		json_t *replacement = json_copy(place);

		if (certificates && !record_get(place, "trustedCertificates"))
			json_object_set(replacement, "trustedCertificates", certificates);
		json_object_set_new(stored, name, replacement);
	}
}

/* One that is still being created stays so, and gets the change all the same. */
static void begin_update(struct call *call, struct managed_channel *channel)
{
	if (!channels_is_in_state(channel, "CREATING")) {
		channels_set_state(channel, "UPDATING");
		channel_operation_begin(channel, &operation_update_channel);
	}
	channels_note_change(channel);
	call_respond(call, render_identity(channel));
}

void handle_update_channel(struct call *call)
{
	struct managed_channel *channel = resolve_channel(call);

	if (!channel)
		return;
	json_t *request = channel_get_request(channel->record), *extension = channel_request_get_extension(call->input);
	const char *member = channel_request_get_s3(request) ? "s3DestinationUpdate" : "icebergDestinationUpdate";
	json_t *update = record_get(call->input, member);
	size_t known = (size_t) !!update + (size_t) !!extension;

	if (json_object_size(call->input) != known || (!update && json_object_size(extension) == 0)) {
		call_fail(call, API_BAD_REQUEST, member, "To update this channel, send %s.", member);
		return;
	}
	if (channels_has_ended(channel)) {
		call_fail(call, API_BAD_REQUEST, "channelArn", "A channel in state %s cannot be updated.",
			  channel_get_state(channel->record));
		return;
	}
	if (!check_new_credentials(call, channel->record))
		return;
	json_object_update(channel_request_destination(request), update);
	replace_credentials(channel_request_get_extension(request), extension);
	begin_update(call, channel);
}

void handle_suspend_channel(struct call *call)
{
	struct managed_channel *channel = resolve_channel(call);

	if (!channel)
		return;
	if (channels_has_ended(channel) || channels_is_in_state(channel, "CREATING")) {
		call_fail(call, API_BAD_REQUEST, "channelArn", "A channel in state %s cannot be suspended.",
			  channel_get_state(channel->record));
		return;
	}
	if (channels_is_suspended_by_operator(channel)) {
		call_respond(call, render_identity(channel));
		return;
	}
	channel_put_suspension_time(channel->record, record_now());
	call->audited_detail = json_pack("{s:b}", "suspend", true);
	begin_update(call, channel);
}

/* It goes on after its last commit. Another position would skip or repeat records. */
static void end_suspension(struct call *call, struct managed_channel *channel)
{
	if (json_object_size(call->input) > 0) {
		call_fail(call, API_BAD_REQUEST, "from",
			  "An operator has suspended the channel, so it continues where it stopped. Do not give a "
			  "position.");
		return;
	}
	channel_drop_suspension_time(channel->record);
	call->audited_detail = json_pack("{s:b}", "suspend", false);
	begin_update(call, channel);
}

/* The channel's process decides. This only spares it a restart, and gives the caller the refusal at once. */
static bool is_undecided(const json_t *status, const json_t *input)
{
	if (record_int(status, "resume_plan.unknown") == 0)
		return false;
	if (json_is_true(record_get(input, "allowDuplicates")) || json_is_true(record_get(input, "allowGaps")))
		return false;
	if (record_get(input, "fromMs") || record_get(input, "offsets"))
		return false;
	return strcmp(record_text(input, "from"), "LATEST") != 0;
}

static void store_answer(struct call *call, struct managed_channel *channel, const char *token)
{
	json_t *answer = json_object(), *from_ms = record_get(call->input, "fromMs");

	json_object_update(answer, call->input);
	if (from_ms)
		json_object_set_new(answer, "from", json_sprintf("%lld", (long long)json_integer_value(from_ms)));
	json_object_del(answer, "fromMs");
	json_object_set_new(answer, "token", json_string(token));
	channel_put_resume(channel->record, answer);
	call->audited_detail = json_pack("{s:O}", "resume", call->input);
	begin_update(call, channel);
}

void handle_resume_channel(struct call *call)
{
	struct managed_channel *channel = resolve_channel(call);

	if (!channel)
		return;
	const char *token = record_text(channel->status, "resume_token");
	json_t *from = record_get(call->input, "from"), *from_ms = record_get(call->input, "fromMs");
	const char *offsets = record_text(call->input, "offsets");

	if (offsets[0] && (from || from_ms || !channel_parse_offsets(str_of(offsets), NULL, 0))) {
		call_fail(call, API_BAD_REQUEST, "offsets", "Give offsets such as 0:120,1:97, without from or fromMs.");
	} else if (from && from_ms) {
		call_fail(call, API_BAD_REQUEST, "fromMs", "Give either from or fromMs.");
	} else if (!channels_is_in_state(channel, "SUSPENDED")) {
		call_fail(call, API_BAD_REQUEST, "channelArn",
			  "The channel is %s. Only a suspended channel can be resumed.",
			  channel_get_state(channel->record));
	} else if (channels_is_suspended_by_operator(channel)) {
		end_suspension(call, channel);
	} else if (strcmp(record_text(channel->status, "state"), "SUSPENDED") != 0) {
		call_fail(call, API_UNAVAILABLE, NULL, "The channel's process has not reported yet. Try again.");
	} else if (!token[0]) {
		call_fail(call, API_BAD_REQUEST, "channelArn", "The channel cannot be resumed before the cause in its "
							       "stateInfo is removed.");
	} else if (is_undecided(channel->status, call->input)) {
		call_fail(call, API_BAD_REQUEST, "from",
			  "The channel cannot tell whether its destination already contains %lld records. Allow "
			  "duplicates, allow gaps, or give the offsets or the time at which the new records begin.",
			  (long long)record_int(channel->status, "resume_plan.unknown"));
	} else {
		store_answer(call, channel, token);
	}
}

void handle_redeliver_channel(struct call *call)
{
	struct managed_channel *channel = resolve_channel(call);
	char token[RECORD_UUID_BYTES];

	if (!channel)
		return;
	if (!channels_is_in_state(channel, "ACTIVE")) {
		call_fail(call, API_BAD_REQUEST, "channelArn",
			  "The channel is %s. Only an active channel can deliver its dead letters.",
			  channel_get_state(channel->record));
		return;
	}
	bool allows_duplicates = str_is(str_of(call_query(call, "allowDuplicates")), "true");

	channel_drop_redelivery_allows_duplicates(channel->record);
	if (allows_duplicates)
		channel_put_redelivery_allows_duplicates(channel->record, json_true());
	record_uuid(token);
	channel_put_redelivery(channel->record, json_string(token));
	call->audited_detail = json_pack("{s:s, s:b}", "redelivery", token, "allowDuplicates", allows_duplicates);
	begin_update(call, channel);
}

void handle_delete_channel(struct call *call)
{
	struct managed_channel *channel = resolve_channel(call);

	if (!channel)
		return;
	if (!channels_is_in_state(channel, "DELETING")) {
		channels_set_state(channel, "DELETING");
		channel_operation_begin(channel, &operation_delete_channel);
	}
	call_respond(call, render_identity(channel));
}
