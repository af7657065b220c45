/* catalog.c - the catalog of channel/ports.h, by Iceberg's REST API. */
#include <stdio.h>

#include "auth/json.h"
#include "base/mem.h"
#include "base/strings.h"
#include "channel/remote/catalog_client.h"
#include "channel/remote/catalog_response.h"
#include "channel/remote/remote.h"

#define TABLE_NAME_BYTES_MAX 512
#define SETTING_BYTES_MAX 1024
#define NAMESPACE_SEPARATOR "%1F"
#define HINT_LOCATION "Give the namespace a location, or the table one with --table-location (iceberg.location)."

struct remote_catalog {
	struct catalog port;		/* first member */
	struct catalog_client client;
	char warehouse[SETTING_BYTES_MAX + 1], prefix[SETTING_BYTES_MAX + 1];	/* each may be empty */
	char location[SETTING_BYTES_MAX + 1];	/* of a new table; empty: the catalog chooses */
	json_t *namespace, *name;	/* an array of its levels, and a string */
	json_t *config;			/* NULL: it has yet to be fetched, and the paths are not set */
	char namespaces_path[CATALOG_PATH_BYTES], namespace_path[CATALOG_PATH_BYTES];
	char tables_path[CATALOG_PATH_BYTES], table_path[CATALOG_PATH_BYTES];
};

/* ---- the catalog's configuration ---- */

/* The catalog has encoded what must be encoded. This only keeps the text within its part of the path. */
static void add_encoded_text(struct text *path, const char *text)
{
	char encoded[3];

	for (; *text; text++)
		text_put(path, encoded, percent_encode_byte(*text, "/%:", encoded));
}

/* A catalog may move its API to another path. Another server would get our credentials, so it is not followed. */
static void add_base_path(const struct remote_catalog *c, struct text *path)
{
	const char *url = catalog_config_property(c->config, "uri"), *base = NULL;
	struct store_endpoint endpoint;

	if (url)
		base = store_url_parse(url, &endpoint);
	if (!base || endpoint.tls != c->client.endpoint.tls || strcmp(endpoint.host, c->client.endpoint.host) != 0)
		base = c->client.base_path;
	add_encoded_text(path, base);
	if (path->len == 0 || path->p[path->len - 1] != '/')
		text_add(path, "/");
}

/* As in Iceberg's own clients, a setting counts more than the catalog's default, and less than its override. */
static const char *choose_prefix(const struct remote_catalog *c)
{
	const char *stated = catalog_config_property(c->config, "prefix");
	bool is_override = json_object_get(json_object_get(c->config, "overrides"), "prefix") != NULL;

	return stated && (is_override || !c->prefix[0]) ? stated : c->prefix;
}

/* False: they are too long. */
static bool build_paths(struct remote_catalog *c)
{
	const char *separator = catalog_config_property(c->config, "namespace-separator");
	struct text path = text_open(c->table_path, sizeof c->table_path);

	add_base_path(c, &path);
	text_add(&path, "v1/");
	add_encoded_text(&path, choose_prefix(c));
	text_add(&path, path.p[path.len - 1] == '/' ? "namespaces" : "/namespaces");
	memcpy(c->namespaces_path, path.p, path.len + 1);
	text_add(&path, "/");
	for (size_t i = 0; i < json_array_size(c->namespace); i++) {
		if (i > 0)
			add_encoded_text(&path, separator && *separator ? separator : NAMESPACE_SEPARATOR);
		s3_add_encoded(&path, str_of(json_string_value(json_array_get(c->namespace, i))));
	}
	memcpy(c->namespace_path, path.p, path.len + 1);
	text_add(&path, "/tables");
	memcpy(c->tables_path, path.p, path.len + 1);
	text_add(&path, "/");
	s3_add_encoded(&path, str_of(json_string_value(c->name)));
	return path.len + 1 < path.cap;
}

static void forget_config(struct remote_catalog *c)
{
	json_decref(c->config);
	c->config = NULL;
}

static int fetch_config(struct remote_catalog *c, char *why)
{
	char path[CATALOG_PATH_BYTES];
	struct catalog_request request = { .verb = "read the catalog's configuration", .path = path,
					   .parameter = { STR("warehouse"), str_of(c->warehouse) } };

	if (c->config)
		return OK;
	snprintf(path, sizeof path, "%s/v1/config", c->client.base_path);
	int err = catalog_client_send(&c->client, &request, &c->config, why);

	/* Other results would be taken to be about the table. */
	if (err != OK)
		return err == E_PERM ? E_PERM : E_IO;
	if (c->config && build_paths(c))
		return OK;
	forget_config(c);
	return remote_fail(why, E_IO, "the response to %.200s is not the configuration of a REST catalog. Check "
			   "iceberg.catalog.url.", path);
}

/* The request's path is one of the catalog's, which are set here. */
static int send_request(struct remote_catalog *c, struct catalog_request *request, json_t **ret, char *why)
{
	int err = fetch_config(c, why);

	*ret = NULL;
	if (err != OK)
		return err;
	err = catalog_client_send(&c->client, request, ret, why);
	/* A warehouse that has been created again may have another prefix. */
	if (request->status == 404 && err != E_NOENT)
		forget_config(c);
	return err;
}

/* ---- the table ---- */

/* Takes the result. NULL: it has no metadata. */
static json_t *take_metadata(json_t *result)
{
	json_t *metadata = json_object_get(result, "metadata");

	metadata = json_object_size(metadata) > 0 ? json_incref(metadata) : NULL;
	json_decref(result);
	return metadata;
}

static int load_table(struct catalog *catalog, json_t **ret, char *why)
{
	struct remote_catalog *c = (struct remote_catalog *)catalog;
	struct catalog_request request = { .verb = "load the table", .path = c->table_path };
	struct vended vended;
	json_t *result;
	int err = send_request(c, &request, &result, why);

	*ret = NULL;
	if (err != OK)
		return err == E_CONFLICT ? E_IO : err;
	catalog_parse_vended(c->config, result, &vended);
	*ret = take_metadata(result);
	if (!*ret)
		return remote_fail(why, E_IO, "the catalog's response has no metadata of the table");
	storage_set_vended(c->client.storage, &vended);
	return OK;
}

/* The change has been made, so no failure may say that it has not. */
static int load_after_change(struct remote_catalog *c, json_t **ret, char *why)
{
	return load_table(&c->port, ret, why) == OK ? OK : E_IO;
}

static int renew_vended(void *catalog, char *why)
{
	json_t *metadata;
	int err = load_table(catalog, &metadata, why);

	json_decref(metadata);
	return err;
}

/* Parents first, for the catalogs that want them. Only the namespace itself must succeed, or exist already. */
static int create_namespace(struct remote_catalog *c, char *why)
{
	json_t *levels = json_array(), *body = json_pack("{sOs{}}", "namespace", levels, "properties"), *response;
	struct catalog_request request = { .verb = "create the namespace", .path = c->namespaces_path, .body = body };
	int err = OK;

	for (size_t i = 0; i < json_array_size(c->namespace); i++) {
		json_array_append(levels, json_array_get(c->namespace, i));
		err = send_request(c, &request, &response, why);
		json_decref(response);
	}
	json_decref(levels);
	json_decref(body);
	return err == E_CONFLICT ? OK : err;
}

/*
 * A principal may be allowed to create tables in a namespace that it may not look at. *ret_location is a new string,
 * the table's place in the namespace's location, or NULL if that is not known.
 */
static int ensure_namespace(struct remote_catalog *c, json_t **ret_location, char *why)
{
	struct catalog_request request = { .verb = "load the namespace", .path = c->namespace_path };
	json_t *response;
	int err = send_request(c, &request, &response, why);
	struct str location = json_member_str(json_object_get(response, "properties"), "location");

	if (location.len > 0 && location.p[location.len - 1] == '/')
		location.len--;
	*ret_location = NULL;
	if (location.len > 0)
		*ret_location = json_sprintf("%.*s/%s", (int)location.len, location.p, json_string_value(c->name));
	json_decref(response);
	if (err == E_NOENT)
		return create_namespace(c, why);
	return err == E_IO ? E_IO : OK;
}

static int send_creation(struct remote_catalog *c, const json_t *body, char *why)
{
	struct catalog_request request = { .verb = "create the table", .path = c->tables_path, .body = body };
	json_t *result;
	int err = send_request(c, &request, &result, why);

	json_decref(result);
	return err;
}

static int create_table(struct catalog *catalog, const json_t *table, json_t **ret, char *why)
{
	struct remote_catalog *c = (struct remote_catalog *)catalog;
	json_t *body = json_deep_copy(table), *in_namespace;
	int err = ensure_namespace(c, &in_namespace, why);

	*ret = NULL;
	json_object_set(body, "name", c->name);
	json_object_set_new(body, "stage-create", json_false());	/* S3 Tables requires the member */
	if (c->location[0])
		json_object_set_new(body, "location", json_string(c->location));
	if (err == OK)
		err = send_creation(c, body, why);
	/* AWS Glue chooses no location. Other catalogs refuse any but their own, so the first request has none. */
	if (err == E_BAD && !c->location[0] && in_namespace) {
		json_object_set(body, "location", in_namespace);
		err = send_creation(c, body, why);
	} else if (err == E_BAD && !c->location[0] && strcasestr(why, "location")) {
		(void)snprintf(why + strlen(why), CHANNEL_WHY_BYTES - strlen(why), ". " HINT_LOCATION);
	}
	json_decref(in_namespace);
	json_decref(body);
	/* Not all catalogs vend credentials in their response to the creation. */
	return err == OK ? load_after_change(c, ret, why) : err;
}

static int commit_table(struct catalog *catalog, const json_t *change, json_t **ret, char *why)
{
	struct remote_catalog *c = (struct remote_catalog *)catalog;
	json_t *body = json_deep_copy(change), *result;
	struct catalog_request request = { .verb = "commit to the table", .path = c->table_path, .body = body };

	json_object_set_new(body, "identifier", json_pack("{sOsO}", "namespace", c->namespace, "name", c->name));
	int err = send_request(c, &request, &result, why);

	json_decref(body);
	*ret = take_metadata(result);
	return err == OK && !*ret ? load_after_change(c, ret, why) : err;
}

/* ---- the settings ---- */

static bool parse_table_name(struct remote_catalog *c, const char *text)
{
	struct str rest = str_of(text);

	c->namespace = json_array();
	if (rest.len <= 0 || rest.len > TABLE_NAME_BYTES_MAX)
		return false;
	while (rest.len >= 0) {
		struct str part = str_next_field(&rest, '.');

		if (c->name)
			json_array_append_new(c->namespace, c->name);
		c->name = part.len > 0 ? json_stringn(part.p, (size_t)part.len) : NULL;
		if (!c->name)
			return false;
	}
	return json_array_size(c->namespace) > 0;
}

static int read_settings(struct remote_catalog *c, const struct properties *settings, struct storage *storage,
			 char *why)
{
	const char *warehouse = remote_setting(settings, "iceberg.warehouse");
	const char *prefix = remote_setting(settings, "iceberg.prefix");
	const char *location = remote_setting(settings, "iceberg.location");
	struct object_name name;

	if (location && (strlen(location) > SETTING_BYTES_MAX || !object_name_parse(location, &name) || !name.key[0]))
		return remote_fail(why, E_BAD, "iceberg.location must be s3://BUCKET/PREFIX");
	snprintf(c->location, sizeof c->location, "%s", location ? location : "");
	if (!parse_table_name(c, remote_setting(settings, "iceberg.table")))
		return remote_fail(why, E_BAD, "iceberg.table must be NAMESPACE.TABLE, of at most 512 bytes");
	if (str_of(warehouse).len > SETTING_BYTES_MAX || str_of(prefix).len > SETTING_BYTES_MAX)
		return remote_fail(why, E_BAD, "iceberg.warehouse and iceberg.prefix must have at most 1,024 bytes");
	snprintf(c->warehouse, sizeof c->warehouse, "%s", warehouse ? warehouse : "");
	snprintf(c->prefix, sizeof c->prefix, "%s", prefix ? prefix : "");
	return catalog_client_open(&c->client, settings, storage, why);
}

struct catalog *catalog_open(const struct properties *settings, struct buckets *buckets, char *why)
{
	static const struct catalog_calls calls = {
		.load = load_table, .create = create_table, .commit = commit_table
	};
	struct remote_catalog *c = mem_alloc(sizeof *c);
	struct storage *storage = storage_of_buckets(buckets);

	c->port.calls = &calls;
	if (read_settings(c, settings, storage, why) != OK) {
		catalog_free(&c->port);
		return NULL;
	}
	storage->renew = renew_vended;
	storage->renew_ctx = c;
	return &c->port;
}

void catalog_free(struct catalog *catalog)
{
	struct remote_catalog *c = (struct remote_catalog *)catalog;

	if (!c)
		return;
	if (c->client.storage && c->client.storage->renew_ctx == c)
		c->client.storage->renew = NULL;
	catalog_client_release(&c->client);
	json_decref(c->namespace);
	json_decref(c->name);
	json_decref(c->config);
	mem_free(c);
}

bool remote_knows_setting(const char *name)
{
	static const char *const names[] = {
		"iceberg.catalog.url",
		"iceberg.warehouse",
		"iceberg.ca.location",
		"iceberg.table",
		"iceberg.auth",
		"iceberg.token",
		"iceberg.oauth.credential",
		"iceberg.oauth.url",
		"iceberg.oauth.scope",
		"iceberg.signing.name",
		"iceberg.prefix",
		"iceberg.location",
	};

	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return storage_knows_setting(name);
}
