/* checks.c - what a request for a channel must satisfy beyond its shape; see channel_routes.h. */
#include <string.h>

#include "base/strings.h"
#include "channel/key_template.h"
#include "control/api/aws/strict.h"
#include "control/api/channels/channel_routes.h"
#include "control/channels/request.h"
#include "store/settings.h"
#include "wire/topic_name.h"

#define DIGITS "0123456789"
#define NAME_CHARS DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_-"
#define ACCOUNT_DIGITS 12
#define MSK_FRESHNESS_S_MIN 300
#define ANY_TEMPLATE "!{sequence-number}"

static bool consists_of(const char *text, const char *chars)
{
	return text[strspn(text, chars)] == 0;
}

/* ---- endpoints ---- */

/* A user name, a query or a fragment could hold a secret, and URLs are shown. */
static bool is_url(const char *url)
{
	struct store_endpoint endpoint;

	return store_url_parse(url, &endpoint) && !strpbrk(url, "?#");
}

static bool check_url(struct call *call, const json_t *object, const char *member)
{
	if (!json_object_get(object, member) || is_url(record_text(object, member)))
		return true;
	return call_fail(call, API_BAD_REQUEST, member,
			 "%s must be http[s]://HOST[:PORT][/PATH], without a user name or a query.", member);
}

/* These become parts of HTTP headers. The list ends with NULL. */
static bool check_words(struct call *call, const json_t *object, const char *const *members)
{
	for (; *members; members++)
		if (json_object_get(object, *members) && !store_is_credential(str_of(record_text(object, *members))))
			return call_fail(call, API_BAD_REQUEST, *members, "%s must be printable ASCII without spaces.",
					 *members);
	return true;
}

static bool check_certificates(struct call *call, const json_t *object)
{
	const char *text = record_text(object, "trustedCertificates");

	if (!text[0] || strstr(text, "-----BEGIN CERTIFICATE-----"))
		return true;
	return call_fail(call, API_BAD_REQUEST, "trustedCertificates", "trustedCertificates must be PEM.");
}

static bool check_storage(struct call *call, const json_t *storage)
{
	static const char *const words[] = { "accessKeyId", "secretAccessKey", "sessionToken", NULL };
	bool has_key = record_get(storage, "accessKeyId") != NULL;
	struct store_endpoint endpoint;

	if (!store_endpoint_parse(record_text(storage, "endpointUrl"), &endpoint))
		return call_fail(call, API_BAD_REQUEST, "endpointUrl",
				 "endpointUrl must be http[s]://HOST[:PORT], without the bucket.");
	if (!consists_of(record_text(storage, "region"), NAME_CHARS))
		return call_fail(call, API_BAD_REQUEST, "region", "region must be a name such as eu-central-1.");
	if (has_key != (record_get(storage, "secretAccessKey") != NULL))
		return call_fail(call, API_BAD_REQUEST, "accessKeyId",
				 "accessKeyId and secretAccessKey must be given together.");
	if (!has_key && record_get(storage, "sessionToken"))
		return call_fail(call, API_BAD_REQUEST, "sessionToken", "sessionToken needs accessKeyId.");
	return check_words(call, storage, words) && check_certificates(call, storage);
}

static bool check_catalog(struct call *call, const json_t *catalog)
{
	static const char *const words[] = { "token", "tableLocation", NULL };
	const json_t *oauth = record_get(catalog, "oauthCredential");

	if (!!record_get(catalog, "token") + !!oauth + !!record_get(catalog, "signingName") > 1)
		return call_fail(call, API_BAD_REQUEST, "catalog",
				 "Give the catalog only one of token, oauthCredential and signingName.");
	if (oauth && !strchr(json_string_value(oauth), ':'))
		return call_fail(call, API_BAD_REQUEST, "oauthCredential", "oauthCredential must be CLIENT-ID:SECRET.");
	if (!oauth && (record_get(catalog, "oauthUrl") || record_get(catalog, "oauthScope")))
		return call_fail(call, API_BAD_REQUEST, "oauthCredential",
				 "oauthUrl and oauthScope need oauthCredential.");
	if (!consists_of(record_text(catalog, "signingName"), NAME_CHARS))
		return call_fail(call, API_BAD_REQUEST, "signingName", "signingName must be a name such as s3tables.");
	if (record_get(catalog, "tableLocation") &&
	    !str_has_prefix(str_of(record_text(catalog, "tableLocation")), STR("s3://")))
		return call_fail(call, API_BAD_REQUEST, "tableLocation", "tableLocation must be s3://BUCKET/PREFIX.");
	if (!check_url(call, catalog, "url") || !check_url(call, catalog, "oauthUrl"))
		return false;
	return check_words(call, catalog, words) && check_certificates(call, catalog);
}

bool channel_check_endpoints(struct call *call, const json_t *extension)
{
	const json_t *storage = record_get(extension, "storage"), *catalog = record_get(extension, "catalog");

	if (storage && !check_storage(call, storage))
		return false;
	return !catalog || check_catalog(call, catalog);
}

/* ---- destinations ---- */

/* `place` has bucketArn and expectedBucketOwner. template NULL: the default one. */
static bool check_place(struct call *call, const json_t *place, const char *prefix_member, const char *template)
{
	const char *owner = record_text(place, "expectedBucketOwner"), *prefix = record_text(place, prefix_member);
	const char *problem = key_template_check(prefix, ANY_TEMPLATE);

	if (!channel_request_parse_bucket(record_text(place, "bucketArn")))
		return call_fail(call, API_BAD_REQUEST, "bucketArn", "bucketArn must be arn:aws:s3:::BUCKET.");
	if (owner[0] && (strlen(owner) != ACCOUNT_DIGITS || !consists_of(owner, DIGITS)))
		return call_fail(call, API_BAD_REQUEST, "expectedBucketOwner",
				 "expectedBucketOwner must have 12 digits.");
	if (problem)
		return call_fail(call, API_BAD_REQUEST, prefix_member, "%s is invalid: %s.", prefix_member, problem);
	problem = key_template_check(prefix, template);
	if (problem)
		return call_fail(call, API_BAD_REQUEST, "outputKeyTemplate", "outputKeyTemplate is invalid: %s.",
				 problem);
	return true;
}

static bool check_objects(struct call *call, const json_t *s3)
{
	const json_t *request = call->input;
	const char *template = channel_destination_get_key_template(s3);
	bool has_columns = channel_request_has_schema(request) || channel_request_json_columns(request) ||
			   channel_request_needs_registry(request);

	if (channel_request_get_catalog(request) || channel_request_json_partition(request) ||
	    channel_request_json_partition_column(request))
		return call_fail(call, API_BAD_REQUEST, "moldau",
				 "catalog, partition and partitionColumn are only for an Iceberg channel.");
	if (has_columns && strcmp(channel_request_get_format(request), "PARQUET") != 0)
		return call_fail(call, API_BAD_REQUEST, "recordSchema",
				 "A schema needs an Iceberg table, or moldau.format PARQUET.");
	return check_place(call, record_get(s3, "storage"), "outputPrefix", template[0] ? template : NULL);
}

static bool is_namespace(const char *name)
{
	if (!consists_of(name, NAME_CHARS ".") || strstr(name, ".."))
		return false;
	return name[0] != '.' && name[strlen(name) - 1] != '.';
}

static bool check_table(struct call *call)
{
	const json_t *request = call->input, *table = channel_request_table(request);
	bool has_own_partitions = channel_request_json_partition(request) ||
				  channel_request_json_partition_column(request);

	if (!is_namespace(record_text(table, "destinationDatabaseName")))
		return call_fail(call, API_BAD_REQUEST, "destinationDatabaseName",
				 "destinationDatabaseName may contain only letters, digits, '_' and '-', "
				 "and dots between its levels.");
	if (!consists_of(record_text(table, "destinationTableName"), NAME_CHARS))
		return call_fail(call, API_BAD_REQUEST, "destinationTableName",
				 "destinationTableName may contain only letters, digits, '_' and '-'.");
	if (channel_request_json_format(request))
		return call_fail(call, API_BAD_REQUEST, "format", "moldau.format is only for an S3 channel.");
	if (has_own_partitions && record_get(table, "partitionSpec"))
		return call_fail(call, API_BAD_REQUEST, "partitionSpec",
				 "Give either partitionSpec or moldau.partition.");
	/* The operator's catalog may vend credentials, which must not go to the caller's endpoint (CHANNEL-8). */
	if (channel_request_get_storage(request) && !channel_request_get_catalog(request))
		return call_fail(call, API_BAD_REQUEST, "catalog",
				 "With its own moldau.storage, an Iceberg channel also needs its own moldau.catalog.");
	return true;
}

/* ---- the start ---- */

static bool check_start(struct call *call)
{
	const json_t *request = call->input;

	if (channel_request_json_start_group(request) && channel_request_json_start(request))
		return call_fail(call, API_BAD_REQUEST, "startGroup", "Give either moldau.start or moldau.startGroup.");
	if (!channel_request_json_control_topic(request))
		return true;
	if (!channel_request_find_control_topic(request))
		return call_fail(call, API_BAD_REQUEST, "sinkControlTopic",
				 "sinkControlTopic is only for an Iceberg channel with a startGroup.");
	/* The name is part of a user's (auth/reader_key.h), so it must not have a colon. */
	if (!topic_name_ok(str_of(channel_request_get_control_topic(request))))
		return call_fail(call, API_BAD_REQUEST, "sinkControlTopic", "sinkControlTopic must be a topic's name.");
	return true;
}

/* ---- schemas ---- */

static bool check_schema(struct call *call)
{
	const json_t *request = call->input, *topic = channel_request_topic(request);
	const json_t *schema = channel_request_get_schema(request), *arn = channel_topic_json_schema_arn(topic);
	bool has_definition = channel_request_json_schema_definition(request) != NULL;
	bool has_subject = channel_request_json_schema_subject(request) != NULL;

	if (arn && !channel_request_parse_schema(json_string_value(arn)))
		return call_fail(call, API_BAD_REQUEST, "gsrArn",
				 "gsrArn must be arn:aws:glue:REGION:ACCOUNT:schema/REGISTRY/NAME.");
	if (arn && schema)
		return call_fail(call, API_BAD_REQUEST, "recordSchema", "Give either recordSchema or moldau.schema.");
	if (schema && has_definition == has_subject)
		return call_fail(call, API_BAD_REQUEST, "schema",
				 "moldau.schema needs either a subject or a definition.");
	if (has_definition != (record_get(schema, "type") != NULL))
		return call_fail(call, API_BAD_REQUEST, "type",
				 "The definition and the type of a schema must be given together.");
	/* The channel's process looks for an import beside the schema's file, so this could name any file. */
	if (strcmp(record_text(schema, "type"), "PROTOBUF") == 0 &&
	    strstr(channel_request_get_schema_definition(request), "../"))
		return call_fail(call, API_BAD_REQUEST, "definition",
				 "A Protobuf definition must not contain \"../\", since it cannot import other files.");
	if (strcmp(channel_request_get_columns(request), "AUTO") == 0 && channel_request_has_schema(request))
		return call_fail(call, API_BAD_REQUEST, "columns", "With a schema, moldau.columns cannot be AUTO.");
	return true;
}

/* ---- MSK ---- */

static bool check_logging(struct call *call)
{
	const char *name;
	json_t *destination;

	json_object_foreach(record_get(call->input, "loggingInfo"), name, destination) {
		if (!json_is_true(record_get(destination, "enabled")) || call->control->stores_aws_only_options)
			continue;
		return call_fail(call, API_BAD_REQUEST, "loggingInfo",
				 "What works only in AWS is not supported: loggingInfo.%s. Leave that out, or start "
				 "the control plane with --aws-only-options store to have it stored without effect.",
				 name);
	}
	return true;
}

/* A request with the member `moldau` is not meant for MSK. */
static bool check_fits_msk(struct call *call, const json_t *destination)
{
	const json_t *freshness = channel_destination_json_freshness_s(destination);

	if (channel_request_get_extension(call->input))
		return true;
	if (freshness && json_integer_value(freshness) < MSK_FRESHNESS_S_MIN)
		return strict_tolerate(call, "dataFreshnessInSeconds", "The freshness is below 300 seconds.");
	if (!channel_destination_json_role_arn(destination) ||
	    !channel_destination_json_letters_bucket_arn(destination))
		return strict_tolerate(call, "deadLetterQueueS3",
				       "The channel has no role, or no bucket for dead letters.");
	if (json_is_true(record_get(destination, "schemaEvolution.enableSchemaEvolution")))
		return strict_tolerate(call, "enableSchemaEvolution", "The table's schema may evolve.");
	if (call->cluster && !strstr(spec_get_instance_type(cluster_get_spec(call->cluster)), "express."))
		return strict_tolerate(call, "clusterArn", "The channel's cluster has no Express brokers.");
	return true;
}

bool channel_check_request(struct call *call)
{
	const json_t *request = call->input, *s3 = channel_request_get_s3(request);
	const json_t *destination = channel_request_destination(request);
	const json_t *letters = record_get(destination, "deadLetterQueueS3");

	if (!consists_of(record_text(request, "channelName"), NAME_CHARS))
		return call_fail(call, API_BAD_REQUEST, "channelName",
				 "channelName may contain only letters, digits, '_' and '-'.");
	if (!s3 == !channel_request_get_iceberg(request))
		return call_fail(call, API_BAD_REQUEST, "s3DestinationConfiguration",
				 "Give either s3DestinationConfiguration or icebergDestinationConfiguration.");
	if (!check_words(call, record_get(request, "encryptionConfiguration"),
			 (const char *const[]){ "kmsKeyArn", NULL }))
		return false;
	if (!check_start(call))
		return false;
	if (!check_schema(call) || !channel_check_endpoints(call, channel_request_get_extension(request)))
		return false;
	if (s3 ? !check_objects(call, s3) : !check_table(call))
		return false;
	if (letters && !check_place(call, letters, "errorOutputPrefix", ANY_TEMPLATE))
		return false;
	return check_logging(call) && check_fits_msk(call, destination);
}
