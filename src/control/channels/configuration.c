/* configuration.c - see configuration.h. */
#include "control/channels/configuration.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "auth/settings.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/properties.h"
#include "config.h"
#include "control/channels/defaults.h"
#include "control/channels/request.h"
#include "control/listeners.h"
#include "control/schemas/own_registry.h"
#include "control/security/certificates.h"
#include "control/security/credentials.h"
#include "control/store/digest.h"

#define FILE_BYTES_MAX (4u << 20)	/* more than a record can fill, with every character escaped */
#define ENUMERATION_BYTES 32
#define SETTING_NAME_BYTES 64

struct builder {
	const struct control *control;
	const json_t *record, *request;
	json_t *settings, *files;
	bool uses_registry;
};

/* These do nothing for a value that is "" or NULL. */
static void set_text(struct builder *b, const char *name, const char *value)
{
	if (value && value[0])
		json_object_set_new(b->settings, name, json_string(value));
}

static void set_new(struct builder *b, const char *name, json_t *value)
{
	if (value)
		json_object_set_new(b->settings, name, value);
}

static void set_file(struct builder *b, const char *name, const char *contents)
{
	if (contents && contents[0])
		json_object_set_new(b->files, name, json_string(contents));
}

static void set_boolean(struct builder *b, const char *name, const json_t *value)
{
	if (value)
		set_text(b, name, json_is_true(value) ? "true" : "false");
}

static void set_enumeration(struct builder *b, const char *name, const char *value)
{
	char lower[ENUMERATION_BYTES];

	snprintf(lower, sizeof lower, "%s", value);
	for (char *c = lower; *c; c++)
		*c = (char)ascii_lower(*c);
	set_text(b, name, lower);
}

/* ---- the topic ---- */

/* Sets PREFIXusername and PREFIXpassword, for a user that may read only this topic and this group. */
static bool add_user(struct builder *b, const struct cluster *cluster, const char *prefix, const char *topic,
		     const char *group)
{
	json_t *user = json_sprintf(READER_CHANNEL_PREFIX "%s:%s:%s", channel_get_id(b->record), topic, group);
	char key[READER_KEY_BYTES], password[2 * READER_KEY_BYTES], name[SETTING_NAME_BYTES];

	snprintf(name, sizeof name, "%susername", prefix);
	set_new(b, name, user);
	if (!credentials_format_reader_key(cluster, json_string_value(user), key))
		return false;
	record_hex(key, strlen(key), password);		/* a client's file has this mechanism's key in hexadecimal */
	snprintf(name, sizeof name, "%spassword", prefix);
	set_text(b, name, password);
	return true;
}

static bool add_users(struct builder *b, const struct cluster *cluster)
{
	const char *topic = channel_get_topic(b->record), *start_group = channel_request_get_start_group(b->request);
	const char *control_topic = channel_request_find_control_topic(b->request);
	const char *sink_group = record_text(channel_get_sink(b->record), "group");

	if (sink_group[0] && !add_user(b, cluster, "sink.sasl.", topic, sink_group))
		return false;
	if (start_group[0] && !add_user(b, cluster, "start.sasl.", topic, start_group))
		return false;
	if (control_topic && !add_user(b, cluster, "start.control.sasl.", control_topic, start_group))
		return false;
	return add_user(b, cluster, "sasl.", topic, json_string_value(json_object_get(b->settings, "group.id")));
}

/* The replication listener is open whatever the cluster's clients use, so no change of security shuts a channel out. */
static int add_login(struct builder *b, const struct cluster *cluster, char *why)
{
	bool encrypts = listeners_encrypt_replication(cluster_get_spec(cluster));

	if (!add_users(b, cluster)) {
		snprintf(why, CONTROL_WHY_BYTES, "the quorum of the cluster has not responded yet");
		return E_AGAIN;
	}
	set_text(b, "sasl.mechanism", sasl_mechanism_name(SASL_BROKER));
	set_text(b, "security.protocol", encrypts ? "SASL_SSL" : "SASL_PLAINTEXT");
	set_new(b, "bootstrap.servers", cluster_connect_string(cluster, NODE_BROKER, PORT_REPLICATION));
	if (encrypts) {
		char *trusted = certificates_issue(cluster->nodes, CERTIFICATE_CLUSTER_CA);

		set_text(b, "ssl.truststore.type", "PEM");
		set_text(b, "ssl.truststore.certificates", trusted);
		mem_free(trusted);
	}
	return OK;
}

static int add_source(struct builder *b, const struct cluster *cluster, char *why)
{
	const char *start = channel_request_get_start(b->request);

	set_text(b, "name", channel_get_name(b->record));
	set_text(b, "id", channel_get_id(b->record));
	set_text(b, "topic", channel_get_topic(b->record));
	set_new(b, "group.id", json_sprintf(CHANNEL_GROUP_PREFIX "%s", channel_get_name(b->record)));
	set_enumeration(b, "start", start[0] ? start : "LATEST");
	if (channel_request_json_start_group(b->request))
		set_text(b, "start", "group");
	set_text(b, "start.group", channel_request_get_start_group(b->request));
	set_text(b, "start.control.topic", channel_request_find_control_topic(b->request));
	set_text(b, "sink.ignored.groups", record_text(channel_get_sink(b->record), "ignored"));
	set_text(b, "redeliver.token", channel_get_redelivery(b->record));
	set_boolean(b, "redeliver.allow.duplicates", channel_get_redelivery_allows_duplicates(b->record));
	set_text(b, "resume.token", channel_get_resume_token(b->record));
	set_enumeration(b, "resume.from", channel_get_resume_from(b->record));
	set_text(b, "resume.offsets", channel_get_resume_offsets(b->record));
	set_boolean(b, "resume.allow.duplicates", channel_get_resume_allows_duplicates(b->record));
	set_boolean(b, "resume.allow.gaps", channel_get_resume_allows_gaps(b->record));
	if (cluster)
		return add_login(b, cluster, why);
	if (!b->control->channels.dev_brokers) {
		snprintf(why, CONTROL_WHY_BYTES, "Its brokers are those of `moldau dev`, which has not started this "
						 "control plane. Start it that way again, or delete the channel.");
		return E_BAD;
	}
	set_text(b, "bootstrap.servers", b->control->channels.dev_brokers);
	return OK;
}

/* ---- values ---- */

bool channel_configuration_has_schema(const json_t *record)
{
	return channel_request_has_schema(channel_get_request(record)) ||
	       json_is_true(channel_get_found_subject(record));
}

static int add_registry(struct builder *b, char *why)
{
	const json_t *registry = channels_find_registry(b->control, channel_get_cluster_arn(b->record));

	if (!registry) {
		snprintf(why, CONTROL_WHY_BYTES,
			 "The cluster has no schema registry any more. Set one with `moldau clusters set-registry`.");
		return E_BAD;
	}
	b->uses_registry = true;
	set_text(b, "value.schema.subject", channel_request_find_subject(b->request));
	if (own_registry_is_record(registry))
		return OK;
	const char *user = json_string_value(registry_get_username(registry));
	const char *password = json_string_value(registry_get_password(registry));

	set_text(b, "schema.registry.url", registry_get_url(registry));
	if (user)
		set_new(b, "basic.auth.user.info", json_sprintf("%s:%s", user, password ? password : ""));
	set_text(b, "bearer.auth.token", json_string_value(registry_get_token(registry)));
	set_file(b, "schema.registry.ssl.ca.location", json_string_value(registry_get_trusted_certificates(registry)));
	return OK;
}

static int add_converter(struct builder *b, char *why)
{
	const char *converter = channel_topic_get_converter(channel_request_topic(b->request));
	const json_t *schema = channel_request_get_schema(b->request);
	const json_t *evolution = record_get(channel_request_get_iceberg(b->request), "schemaEvolution");

	if (!channel_configuration_has_schema(b->record)) {
		set_enumeration(b, "value.converter", strcmp(converter, "BYTE_ARRAY") == 0 ? "BYTES" : converter);
		return OK;
	}
	set_text(b, "value.converter", "schema");
	set_text(b, "value.schema.message", record_text(schema, "message"));
	if (evolution)
		set_boolean(b, "schema.evolution",
			    json_boolean(json_is_true(record_get(evolution, "enableSchemaEvolution"))));
	if (!channel_request_json_schema_definition(b->request))
		return add_registry(b, why);
	set_file(b, "value.schema.file", channel_request_get_schema_definition(b->request));
	set_enumeration(b, "value.schema.type", record_text(schema, "type"));
	return OK;
}

/* Unless the request says otherwise, keys are decoded if values are, by the same registry. */
static int add_key_converter(struct builder *b, char *why)
{
	const char *keys = channel_request_get_keys(b->request);

	if (strcmp(keys, "SCHEMA") == 0) {
		set_text(b, "key.converter", "schema");
		return add_registry(b, why);
	}
	if (!keys[0] && b->uses_registry)
		set_text(b, "key.converter", "auto");
	return OK;
}

/* ---- the destination ---- */

static void add_objects(struct builder *b, const json_t *s3)
{
	const char *storage_class = record_text(s3, "storage.storageClass");

	set_new(b, "s3.location", channel_request_format_location(b->request));
	set_text(b, "s3.key.template", channel_destination_get_key_template(s3));
	set_text(b, "s3.expected.owner", record_text(s3, "storage.expectedBucketOwner"));
	set_enumeration(b, "s3.format", channel_request_get_format(b->request));
	set_enumeration(b, "compression", record_text(s3, "storage.compressionType"));
	if (strcmp(storage_class, "STANDARD") != 0)	/* the default, which some stores refuse by name */
		set_text(b, "s3.storage.class", storage_class);
}

static void add_table(struct builder *b, const json_t *iceberg)
{
	const json_t *partitions = record_get(channel_request_table(b->request), "partitionSpec");

	set_new(b, "iceberg.table", channel_request_format_table(b->request));
	set_text(b, "iceberg.warehouse", record_text(iceberg, "catalog.warehouseLocation"));
	set_enumeration(b, "compression", record_text(iceberg, "compressionType"));
	if (partitions) {
		set_text(b, "iceberg.partition", "hour");
		set_text(b, "iceberg.partition.column",
			 record_text(json_array_get(record_get(partitions, "sourceList"), 0), "sourceName"));
	} else {
		set_enumeration(b, "iceberg.partition", channel_request_get_partition(b->request));
		set_text(b, "iceberg.partition.column", channel_request_get_partition_column(b->request));
	}
}

static void add_own_storage(struct builder *b, const json_t *storage)
{
	const char *key = record_text(storage, "accessKeyId"), *secret = record_text(storage, "secretAccessKey");
	const char *token = record_text(storage, "sessionToken");

	set_text(b, DEFAULTS_ENDPOINT, record_text(storage, "endpointUrl"));
	set_text(b, "storage.s3.region", record_text(storage, "region"));
	set_boolean(b, "storage.s3.path.style.access.enabled", record_get(storage, "pathStyle"));
	if (channel_request_get_iceberg(b->request))
		set_boolean(b, "iceberg.vended.fallback", record_get(storage, "vendedFallback"));
	set_file(b, "storage.s3.ca.file", record_text(storage, "trustedCertificates"));
	if (!token[0]) {
		set_text(b, "storage.aws.access.key.id", key);
		set_text(b, "storage.aws.secret.access.key", secret);
		return;
	}
	json_object_set_new(b->files, "storage.aws.credentials.file",
			    json_sprintf("aws_access_key_id=%s\naws_secret_access_key=%s\naws_session_token=%s\n", key,
					 secret, token));
}

static void add_own_catalog(struct builder *b, const json_t *catalog)
{
	set_text(b, DEFAULTS_CATALOG, record_text(catalog, "url"));
	set_text(b, "iceberg.warehouse", record_text(catalog, "warehouse"));
	set_text(b, "iceberg.location", record_text(catalog, "tableLocation"));
	set_text(b, "iceberg.token", record_text(catalog, "token"));
	set_text(b, "iceberg.oauth.credential", record_text(catalog, "oauthCredential"));
	set_text(b, "iceberg.oauth.url", record_text(catalog, "oauthUrl"));
	set_text(b, "iceberg.oauth.scope", record_text(catalog, "oauthScope"));
	set_text(b, "iceberg.signing.name", record_text(catalog, "signingName"));
	set_boolean(b, "iceberg.maintenance", record_get(catalog, "maintenance"));
	set_file(b, "iceberg.ca.location", record_text(catalog, "trustedCertificates"));
}

static int add_defaults(struct builder *b, char *why)
{
	const char *lack = channel_defaults_find_lack(b->control, b->request), *name;
	json_t *value;

	if (lack) {
		snprintf(why, CONTROL_WHY_BYTES, "%s", lack);
		return E_BAD;
	}
	json_object_foreach(b->control->channels.defaults, name, value)
		if (channel_request_get_iceberg(b->request) || !str_has_prefix(str_of(name), STR("iceberg.")))
			json_object_set(b->settings, name, value);
	return OK;
}

static int add_destination(struct builder *b, char *why)
{
	const json_t *destination = channel_request_destination(b->request);
	int err = OK;

	set_new(b, "freshness.seconds",
		json_sprintf("%lld", (long long)channel_destination_get_freshness_s(destination)));
	if (channel_request_json_memory_bytes(b->request))
		set_new(b, "memory.bytes",
			json_sprintf("%lld", (long long)channel_request_get_memory_bytes(b->request)));
	set_new(b, "dead.letters.location", channel_request_format_letters_location(b->request));
	set_text(b, "dead.letters.expected.owner", record_text(destination, "deadLetterQueueS3.expectedBucketOwner"));
	if (channel_request_get_s3(b->request))
		add_objects(b, destination);
	else
		add_table(b, destination);
	if (json_is_true(channel_get_uses_defaults(b->record))) {	/* either or, by CHANNEL-8 */
		err = add_defaults(b, why);
	} else {
		add_own_storage(b, channel_request_get_storage(b->request));
		add_own_catalog(b, channel_request_get_catalog(b->request));
	}
	if (channel_request_json_kms_key(b->request)) {
		set_text(b, "storage.s3.server.side.encryption", "aws:kms");
		set_text(b, "storage.s3.sse.kms.key.id", channel_request_get_kms_key(b->request));
	}
	return err;
}

int channel_configuration_build(const struct managed_channel *channel, json_t **ret, char *why)
{
	struct builder b = { channel->control, channel->record, channel_get_request(channel->record), json_object(),
			     json_object(), .uses_registry = false };
	json_t *configuration = json_pack("{s:o, s:o}", "settings", b.settings, "files", b.files);
	int err = add_destination(&b, why);

	if (err == OK)
		err = add_converter(&b, why);
	if (err == OK)
		err = add_key_converter(&b, why);
	if (err == OK)
		err = add_source(&b, channels_find_cluster(channel), why);
	if (err == OK)
		*ret = configuration;
	else
		json_decref(configuration);
	return err;
}

/* ---- files ---- */

json_t *channel_configuration_render(const json_t *configuration, const char *directory, const char *listener)
{
	json_t *files = json_copy(record_get(configuration, "files")), *value;
	const char *name;
	struct buf text;

	buf_init(&text, FILE_BYTES_MAX);
	json_object_foreach(record_get(configuration, "settings"), name, value)
		property_write(&text, name, json_string_value(value));
	json_object_foreach(files, name, value) {
		char path[CONTROL_WHY_BYTES];

		snprintf(path, sizeof path, "%s/%s", directory, name);
		property_write(&text, name, path);
	}
	property_write(&text, "status.listener", listener);
	must(!text.bad);
	json_object_set_new(files, CHANNEL_SETTINGS_FILE, json_stringn_nocheck((const char *)text.p, text.len));
	buf_release(&text);
	return files;
}

void channel_configuration_digest(const json_t *configuration, char ret[CHANNEL_DIGEST_BYTES])
{
	json_t *all = json_pack("[s, O]", PACKAGE_VERSION, configuration);

	record_digest(all, CHANNEL_DIGEST_BYTES / 2, ret);
	json_decref(all);
}
