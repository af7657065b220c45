/* settings.c - the settings of the decoder: schemas_configure() and decoder_knows_setting(). */
#include <errno.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/strings.h"
#include "base/utf8.h"
#include "channel/decoder/decoder.h"
#include "channel/decoder/schemas.h"
#include "os/disk/file_os.h"
#include "schema/schema_file.h"

#define URL "schema.registry.url"
#define CA "schema.registry.ssl.ca.location"
#define USER_INFO "basic.auth.user.info"
#define TOKEN "bearer.auth.token"

struct names {
	const char *subject, *file, *type, *message;
	const char *subject_suffix;
};

static const struct names of_values = { "value.schema.subject", "value.schema.file", "value.schema.type",
					"value.schema.message", "-value" };
static const struct names of_keys = { "key.schema.subject", "key.schema.file", "key.schema.type", "key.schema.message",
				      "-key" };

bool decoder_knows_setting(const char *name)
{
	const char *const names[] = {
		URL,
		CA,
		USER_INFO,
		TOKEN,
		of_values.subject,
		of_values.file,
		of_values.type,
		of_values.message,
		of_keys.subject,
		of_keys.file,
		of_keys.type,
		of_keys.message,
	};

	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
		if (strcmp(names[i], name) == 0)
			return true;
	return false;
}

/* An empty value is none. */
static const char *get_setting(const struct properties *settings, const char *name)
{
	const struct property *setting = properties_find(settings, name);

	return setting && setting->value[0] ? setting->value : NULL;
}

static bool refuse(char *why, const char *name, const char *reason)
{
	(void)snprintf(why, CHANNEL_WHY_BYTES, "%s: %.500s", name, reason);
	return false;
}

static bool refuse_for_other(char *why, const char *name, const char *reason, const char *other)
{
	(void)snprintf(why, CHANNEL_WHY_BYTES, "%s: %s %s", name, reason, other);
	return false;
}

static bool refuse_file(char *why, const char *name, const char *path, const char *reason)
{
	(void)snprintf(why, CHANNEL_WHY_BYTES, "%s: %.400s: %.100s", name, path, reason);
	return false;
}

static bool open_registry(struct schemas *schemas, const struct properties *settings, char *why)
{
	const char *login = get_setting(settings, USER_INFO), *ca = get_setting(settings, CA);
	size_t user_len = login ? strcspn(login, ":") : 0, ca_len;
	char *ca_pem = ca ? file_read_text(ca, &ca_len) : NULL, reason[SCHEMA_WHY_BYTES];

	if (ca && !ca_pem)
		return refuse_file(why, CA, ca, strerror(errno));
	char *user = login ? mem_strdup(login, user_len) : NULL;
	const struct registry_settings registry = { .url = get_setting(settings, URL), .user = user,
						    .password = login && login[user_len] ? login + user_len + 1 : NULL,
						    .token = get_setting(settings, TOKEN), .ca_pem = ca_pem };

	schemas->registry = registry_open(&registry, reason);
	mem_free(user);
	mem_free(ca_pem);
	return schemas->registry || refuse(why, URL, reason);
}

static const char *parse_type(const char *name)
{
	static const char *const types[] = { "AVRO", "PROTOBUF", "JSON" };

	for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
		if (str_is_nocase(str_of(name), types[i]))
			return types[i];
	return NULL;
}

static bool read_file(struct schemas *schemas, const struct properties *settings, const struct names *names, char *why)
{
	const char *type = get_setting(settings, names->type);
	struct schema_file file = { .path = get_setting(settings, names->file), .message = schemas->message };

	file.type = type ? parse_type(type) : schema_file_find_type(file.path);
	if (!file.type && type)
		return refuse(why, names->type, "it must be avro, protobuf or json");
	if (!file.type)
		return refuse(why, names->type, "it is needed, since the file does not end in .avsc, .proto or .json");
	if (file.message && strcmp(file.type, "PROTOBUF") != 0)
		return refuse(why, names->message, "only a Protobuf schema has messages");
	json_t *definition = schema_file_read(&file);

	if (!definition)
		return refuse_file(why, names->file, file.failed_path, file.failure);
	schemas->source = FROM_FILE;
	schemas->given.schema = schema_new(definition, 0);
	return true;
}

static bool choose_subject(struct schemas *schemas, const struct properties *settings, const struct names *names,
			   char *why)
{
	const char *subject = get_setting(settings, names->subject), *topic = get_setting(settings, "topic");

	if (subject) {
		schemas->source = FROM_SUBJECT;
		schemas->subject = mem_strdup(subject, strlen(subject));
		return true;
	}
	if (schemas->message)
		return refuse_for_other(why, names->message, "it needs a subject, or", names->file);
	if (!topic)
		return refuse(why, "topic", "it is required");
	size_t bytes = strlen(topic) + strlen(names->subject_suffix) + 1;

	schemas->subject = mem_alloc(bytes);
	(void)snprintf(schemas->subject, bytes, "%s%s", topic, names->subject_suffix);
	return true;
}

bool schemas_configure(struct schemas *schemas, const struct properties *settings,
		       struct registry_tunnel *own_registry, bool is_key, char *why)
{
	const struct names *names = is_key ? &of_keys : &of_values;
	const char *message = get_setting(settings, names->message), *file = get_setting(settings, names->file);

	if (message && !utf8_is_valid(str_of(message)))
		return refuse(why, names->message, "it is not UTF-8");
	schemas->message = message ? mem_strdup(message, strlen(message)) : NULL;
	if (file && get_setting(settings, names->subject))
		return refuse_for_other(why, names->file, "give either this or", names->subject);
	if (file)
		return read_file(schemas, settings, names, why);
	if (get_setting(settings, names->type))
		return refuse_for_other(why, names->type, "it needs", names->file);
	if (get_setting(settings, URL))
		return choose_subject(schemas, settings, names, why) && open_registry(schemas, settings, why);
	/* Credentials mean another registry, whose ids name other schemas than those of the cluster's own. */
	bool means_another = get_setting(settings, USER_INFO) || get_setting(settings, TOKEN) ||
			     get_setting(settings, CA);

	if (!own_registry || means_another)
		return refuse_for_other(why, URL, "a schema needs either this or", names->file);
	schemas->registry = registry_open_own(own_registry);
	return choose_subject(schemas, settings, names, why);
}
