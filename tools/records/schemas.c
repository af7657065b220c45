/* schemas.c - see schemas.h. */
#include "schemas.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/conf.h"
#include "base/mem.h"
#include "os/disk/file_os.h"

#define IMPORTS_MAX 200

const char *const part_names[PARTS] = { "key", "value" };

struct imports {
	const struct cli *c;
	const char *schema_path;
	json_t *references, *seen;
};

static json_t *read_file(const char *path)
{
	size_t len;
	char *text = file_read_text(path, &len);
	json_t *string = text ? json_stringn(text, len) : NULL;

	if (!string)
		cli_error(path, text ? "the file is not UTF-8" : strerror(errno), NULL);
	mem_free(text);
	return string;
}

/* In the directories of --proto-path, and then beside the schema. */
static bool find_import(const struct imports *imports, const char *name, char ret[PATH_MAX])
{
	const char *directory, *slash = strrchr(imports->schema_path, '/');

	for (int i = 0; (directory = cli_values(imports->c, "proto-path", i)) != NULL; i++)
		if (snprintf(ret, PATH_MAX, "%s/%s", directory, name) < PATH_MAX && access(ret, F_OK) == 0)
			return true;
	return snprintf(ret, PATH_MAX, "%.*s%s", slash ? (int)(slash + 1 - imports->schema_path) : 0,
			imports->schema_path, name) < PATH_MAX && access(ret, F_OK) == 0;
}

static const char *skip_comment(const char *at)
{
	const char *end = strncmp(at, "/*", 2) == 0 ? strstr(at + 2, "*/") : NULL;

	return end ? end + 2 : strncmp(at, "//", 2) == 0 ? strchrnul(at, '\n') : at;
}

/* The next quoted name that ends in ".proto", or NULL; only imports have such. *at moves past it. */
static json_t *take_import_name(const char **at)
{
	for (const char *p = *at; *p;) {
		const char *end = *p == '"' || *p == '\'' ? strchr(p + 1, *p) : NULL;

		if (end && end - p > (int)strlen(".proto") && strncmp(end - strlen(".proto"), ".proto", 6) == 0) {
			*at = end + 1;
			return json_stringn(p + 1, (size_t)(end - p - 1));
		}
		p = end ? end + 1 : skip_comment(p) > p ? skip_comment(p) : p + 1;
	}
	return NULL;
}

/* What is not found may be built in, or not be needed. NOLINTNEXTLINE(misc-no-recursion): IMPORTS_MAX deep */
static bool add_imports(struct imports *imports, const char *text)
{
	bool is_valid = true;
	char path[PATH_MAX];

	for (json_t *name; is_valid && (name = take_import_name(&text)) != NULL; json_decref(name)) {
		if (json_object_get(imports->seen, json_string_value(name)) ||
		    json_object_size(imports->seen) == IMPORTS_MAX ||
		    !find_import(imports, json_string_value(name), path))
			continue;
		json_object_set_new(imports->seen, json_string_value(name), json_true());
		json_t *other = read_file(path);

		is_valid = other && add_imports(imports, json_string_value(other));
		json_array_append_new(imports->references, json_pack("{s:O, s:o}", "name", name, "schema", other));
	}
	return is_valid;
}

static const char *find_file_type(const char *path)
{
	const char *extension = strrchr(path, '.');

	return !extension ? NULL : strcasecmp(extension, ".avsc") == 0 ? "AVRO" :
	       strcasecmp(extension, ".proto") == 0 ? "PROTOBUF" : strcasecmp(extension, ".json") == 0 ? "JSON" : NULL;
}

static struct schema *load_file(const struct cli *c, const char *path, const char *message)
{
	struct imports imports = { c, path, json_array(), json_object() };
	const char *type = find_file_type(path);
	json_t *text = read_file(path), *definition = NULL;

	if (text && (strcmp(type, "PROTOBUF") != 0 || add_imports(&imports, json_string_value(text))))
		definition = json_pack("{s:s, s:O, s:O, s:s*}", "type", type, "schema", text,
				       "references", imports.references, "message", message);
	json_decref(text);
	json_decref(imports.references);
	json_decref(imports.seen);
	return definition ? schema_new(definition, 0) : NULL;
}

/* "SUBJECT" or "SUBJECT:VERSION" */
static struct schema *load_subject(struct schemas *schemas, const char *text, const char *message)
{
	const char *colon = strrchr(text, ':');
	char why[SCHEMA_WHY_BYTES];
	int64_t version = 0;

	if (colon && strcmp(colon, ":latest") != 0 && !(conf_parse_int(str_of(colon + 1), &version) && version > 0))
		colon = NULL;
	char *subject = mem_strdup(text, colon ? (size_t)(colon - text) : strlen(text));
	struct schema *schema = serde_find_subject(&schemas->serde, subject, colon ? version : 0, message, why);

	if (!schema)
		cli_error(text, why, NULL);
	mem_free(subject);
	return schema;
}

static int load_schema(struct schemas *schemas, const struct cli *c, enum record_part part, bool encodes)
{
	const char *name = cli_value(c, part == PART_KEY ? "key-schema" : "value-schema", NULL);
	const char *message = cli_value(c, part == PART_KEY ? "key-message" : "value-message", NULL);
	bool takes_subject = encodes && schemas->serde.registry;
	char why[SCHEMA_WHY_BYTES];

	if (!name && message)
		cli_error("a message is named without its schema", message, "Give --key-schema or --value-schema too.");
	if (!name)
		return message ? CLI_USAGE : CLI_OK;
	bool is_file = find_file_type(name) && (!takes_subject || access(name, F_OK) == 0);

	if (!is_file && !takes_subject) {
		cli_error("the schema is not a file that ends in .avsc, .proto or .json", name,
			  encodes ? "A subject needs a registry: give --registry URL." :
				    "With a registry, each record names its own schema: give only --registry URL.");
		return CLI_USAGE;
	}
	schemas->of[part] = is_file ? load_file(c, name, message) : load_subject(schemas, name, message);
	if (schemas->of[part] && converter_load(&schemas->serde.converter, schemas->of[part], why))
		return CLI_OK;
	if (schemas->of[part])
		cli_error(name, why, NULL);
	return is_file ? CLI_USAGE : CLI_FAILED;
}

static bool open_registry(struct schemas *schemas, const struct client_config *config)
{
	const char *login = client_config_get(config, REGISTRY_USER_INFO), *ca = client_config_get(config, REGISTRY_CA);
	size_t user_len = login ? strcspn(login, ":") : 0;
	char *user = login ? mem_strdup(login, user_len) : NULL, why[SCHEMA_WHY_BYTES];
	json_t *ca_pem = ca ? read_file(ca) : NULL;
	const struct registry_settings settings = { .url = client_config_get(config, REGISTRY_URL), .user = user,
						    .password = login && login[user_len] ? login + user_len + 1 : NULL,
						    .token = client_config_get(config, REGISTRY_TOKEN),
						    .ca_pem = json_string_value(ca_pem) };

	if ((!ca || ca_pem) && !(schemas->serde.registry = registry_open(&settings, why)))
		cli_error(why, NULL, "A user and a password go into -X " REGISTRY_USER_INFO "=USER:PASSWORD.");
	json_decref(ca_pem);
	mem_free(user);
	return schemas->serde.registry != NULL;
}

static bool read_type(const struct cli *c, enum record_part part, enum primitive *ret)
{
	const char *name = cli_value(c, part == PART_KEY ? "key-type" : "value-type", NULL);

	*ret = primitive_by_name(name);
	if (name && *ret == PRIMITIVE_NONE)
		cli_error("a type is " PRIMITIVE_NAMES, name, NULL);
	else if (name && cli_has(c, part == PART_KEY ? "key-schema" : "value-schema"))
		cli_error("a key or value has a type or a schema, not both", NULL, NULL);
	else
		return true;
	return false;
}

static bool check_raw(const struct cli *c)
{
	static const char *const excluded[] = { "key-type", "value-type", "key-schema", "value-schema" };

	for (size_t i = 0; i < sizeof excluded / sizeof *excluded; i++)
		if (cli_has(c, excluded[i])) {
			cli_error("--raw goes with no schema and no type", NULL, NULL);
			return false;
		}
	return true;
}

int schemas_open(struct schemas *schemas, const struct cli *c, const struct client_config *config, bool encodes)
{
	if (cli_has(c, "raw"))
		return !encodes || check_raw(c) ? CLI_OK : CLI_USAGE;
	if (!read_type(c, PART_KEY, &schemas->types[PART_KEY]) ||
	    !read_type(c, PART_VALUE, &schemas->types[PART_VALUE]))
		return CLI_USAGE;
	if (client_config_get(config, REGISTRY_URL) && !open_registry(schemas, config))
		return CLI_USAGE;
	int status = load_schema(schemas, c, PART_KEY, encodes);

	return status == CLI_OK ? load_schema(schemas, c, PART_VALUE, encodes) : status;
}

void schemas_init_field(struct schemas *schemas, enum record_part part, struct field *ret)
{
	field_init(ret, part == PART_KEY);
	ret->serde = &schemas->serde;
	ret->schema = schemas->of[part];
	ret->type = schemas->types[part];
}

void schemas_release(struct schemas *schemas)
{
	schema_free(schemas->of[PART_KEY]);
	schema_free(schemas->of[PART_VALUE]);
	serde_release(&schemas->serde);
}
