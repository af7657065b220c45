/* request.c - see request.h. */
#include "control/channels/request.h"

#include <string.h>

#include "channel/settings.h"

#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"
#define BUCKET_CHARS_MAX 63

json_t *channel_request_destination(const json_t *request)
{
	json_t *s3 = channel_request_get_s3(request);

	return s3 ? s3 : channel_request_get_iceberg(request);
}

json_t *channel_request_topic(const json_t *request)
{
	return json_array_get(channel_request_get_topics(request), 0);
}

json_t *channel_request_table(const json_t *request)
{
	return json_array_get(channel_destination_get_tables(channel_request_get_iceberg(request)), 0);
}

const char *channel_request_parse_bucket(const char *arn)
{
	const char *mark = strstr(arn, ":s3:::");

	if (strncmp(arn, "arn:", strlen("arn:")) != 0 || !mark)
		return NULL;
	const char *name = mark + strlen(":s3:::");
	size_t len = strspn(name, NAME_CHARS);

	if (len == 0 || len > BUCKET_CHARS_MAX || name[len] != 0 || name[0] == '.')
		return NULL;
	return name;
}

/* arn:aws:glue:REGION:ACCOUNT:schema/REGISTRY/NAME */
const char *channel_request_parse_schema(const char *arn)
{
	const char *mark = strstr(arn, ":schema/");

	if (strncmp(arn, "arn:", strlen("arn:")) != 0 || !mark)
		return NULL;
	const char *slash = strchr(mark + strlen(":schema/"), '/');

	return slash && slash[1] ? slash + 1 : NULL;
}

static json_t *format_location(const char *bucket_arn, const char *prefix)
{
	const char *bucket = channel_request_parse_bucket(bucket_arn);
	int len = (int)strlen(prefix);

	if (!bucket)
		return NULL;
	if (len > 0 && prefix[len - 1] == '/')
		len--;
	return json_sprintf("s3://%s%s%.*s", bucket, len > 0 ? "/" : "", len, prefix);
}

json_t *channel_request_format_location(const json_t *request)
{
	const json_t *s3 = channel_request_get_s3(request);

	return format_location(channel_destination_get_bucket_arn(s3), channel_destination_get_prefix(s3));
}

json_t *channel_request_format_letters_location(const json_t *request)
{
	const json_t *destination = channel_request_destination(request);

	return format_location(channel_destination_get_letters_bucket_arn(destination),
			       channel_destination_get_letters_prefix(destination));
}

json_t *channel_request_format_table(const json_t *request)
{
	const json_t *table = channel_request_table(request);

	if (!table)
		return NULL;
	return json_sprintf("%s.%s", record_text(table, "destinationDatabaseName"),
			    record_text(table, "destinationTableName"));
}

const char *channel_request_find_subject(const json_t *request)
{
	if (channel_request_json_schema_subject(request))
		return channel_request_get_schema_subject(request);
	return channel_request_parse_schema(channel_topic_get_schema_arn(channel_request_topic(request)));
}

bool channel_request_has_schema(const json_t *request)
{
	if (channel_request_get_schema(request) || channel_request_find_subject(request))
		return true;
	if (strcmp(channel_topic_get_converter(channel_request_topic(request)), "JSON_SCHEMA_GSR") == 0)
		return true;
	return strcmp(channel_request_get_columns(request), "SCHEMA") == 0;
}

bool channel_request_needs_registry(const json_t *request)
{
	if (strcmp(channel_request_get_keys(request), "SCHEMA") == 0)
		return true;
	return channel_request_has_schema(request) && !channel_request_json_schema_definition(request);
}

const char *channel_request_find_control_topic(const json_t *request)
{
	if (!channel_request_json_start_group(request) || !channel_request_get_iceberg(request))
		return NULL;
	if (channel_request_json_control_topic(request))
		return channel_request_get_control_topic(request);
	return SINK_CONTROL_TOPIC;
}

/* Only what is named here leaves the store, so a member that is added later stays hidden. */
static json_t *copy_members(const json_t *from, const char *const *names)
{
	json_t *to = from ? json_object() : NULL;

	for (; to && *names; names++)
		if (json_object_get(from, *names))
			json_object_set(to, *names, json_object_get(from, *names));
	return to;
}

json_t *channel_request_show_extension(const json_t *request)
{
	static const char *const own[] = { "start", "format", "columns", "partition", "partitionColumn", "memoryBytes",
					   "keys", "startGroup", "sinkControlTopic", NULL };
	static const char *const schema[] = { "subject", "type", "message", NULL };
	static const char *const storage[] = { "endpointUrl", "region", "pathStyle", "accessKeyId", NULL };
	static const char *const catalog[] = { "url", "warehouse", "oauthUrl", "oauthScope", "signingName",
					       "maintenance", "tableLocation", NULL };
	json_t *shown = json_pack("{s:o*, s:o*, s:o*}",
				  "schema", copy_members(channel_request_get_schema(request), schema),
				  "storage", copy_members(channel_request_get_storage(request), storage),
				  "catalog", copy_members(channel_request_get_catalog(request), catalog));

	json_object_update_new(shown, copy_members(channel_request_get_extension(request), own));
	return shown;
}
