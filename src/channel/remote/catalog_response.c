/* catalog_response.c - see catalog_response.h. */
#include "channel/remote/catalog_response.h"

#include <stdio.h>

#include "base/strings.h"

static const char *get_text(const json_t *object, const char *name)
{
	return json_string_value(json_object_get(object, name));
}

/* ---- refusals ---- */

static bool mentions_any(const char *text, const char *const *words)
{
	for (; text && *words; words++)
		if (strcasestr(text, *words))
			return true;
	return false;
}

/*
 * A channel creates a missing table, or suspends itself. So a 404 of a proxy, or for a wrong path or warehouse, must
 * not pass for one. Not all catalogs use the specification's types: some say only in the message what is missing.
 */
static bool is_about_table(const char *type, const char *message)
{
	static const char *const subjects[] = { "table", "tabular", "namespace", "database", NULL };
	static const char *const others[] = { "warehouse", "bucket", "/", NULL };
	static const char *const absences[] = { "not exist", "not found", NULL };

	if (!type || mentions_any(type, others))
		return false;
	if (mentions_any(type, subjects))
		return true;
	return mentions_any(message, subjects) && mentions_any(message, absences) && !mentions_any(message, others);
}

static int classify(int status, const char *type, const char *message)
{
	switch (status) {
	case 401:
	case 403:
	case 419:			/* the token has expired */
		return E_PERM;
	case 404:
		return is_about_table(type, message) ? E_NOENT : E_IO;
	case 409:
		return E_CONFLICT;
	case 400:
	case 406:
	case 413:
	case 422:
		return E_BAD;
	default:
		return E_IO;
	}
}

void catalog_parse_refusal(int status, const json_t *body, struct catalog_refusal *ret)
{
	const json_t *error = json_object_get(body, "error");
	const char *type = get_text(error, "type"), *message = get_text(error, "message");

	ret->err = classify(status, type, message);
	/* OAuth's errors and those of AWS's gateways have other forms. */
	if (!type)
		type = json_string_value(error);
	if (!message)
		message = get_text(body, "message");
	snprintf(ret->text, sizeof ret->text, "%03d%s%.60s%s%.280s", status % 1000, type ? " " : "", type ? type : "",
		 message ? ": " : "", message ? message : "");
}

/* ---- properties ---- */

const char *catalog_config_property(const json_t *config, const char *name)
{
	const char *value = get_text(json_object_get(config, "overrides"), name);

	return value ? value : get_text(json_object_get(config, "defaults"), name);
}

/* The properties of the entry with the longest prefix of the table's location; NULL: there is none. */
static const json_t *find_storage_credentials(const json_t *result)
{
	struct str location = str_of(get_text(json_object_get(result, "metadata"), "location"));
	const json_t *entries = json_object_get(result, "storage-credentials"), *best = NULL;
	int32_t best_len = -1;

	for (size_t i = 0; i < json_array_size(entries) && location.len > 0; i++) {
		struct str prefix = str_of(get_text(json_array_get(entries, i), "prefix"));

		if (prefix.len > 0 && prefix.p[prefix.len - 1] == '/')
			prefix.len--;
		if (prefix.len <= best_len || !str_has_prefix(location, prefix))
			continue;
		best = json_object_get(json_array_get(entries, i), "config");
		best_len = prefix.len;
	}
	return best;
}

static bool copy_credential(const json_t *properties, const char *name, char *ret, size_t cap)
{
	const char *text = get_text(properties, name);

	return store_is_credential(str_of(text)) && (size_t)snprintf(ret, cap, "%s", text) < cap;
}

/* A key, its secret and its token come from one place. */
static bool parse_credentials(const json_t *properties, struct s3_credentials *ret)
{
	const char *token = get_text(properties, "s3.session-token");
	const char *expiry = get_text(properties, "s3.session-token-expires-at-ms");
	struct s3_credentials found = { .expires_s = 0 };
	int64_t expires_ms;

	if (!copy_credential(properties, "s3.access-key-id", found.key_id, sizeof found.key_id))
		return false;
	if (!copy_credential(properties, "s3.secret-access-key", found.secret, sizeof found.secret))
		return false;
	if (token && *token &&
	    !copy_credential(properties, "s3.session-token", found.session_token, sizeof found.session_token))
		return false;
	if (expiry && conf_parse_int(str_of(expiry), &expires_ms))
		found.expires_s = expires_ms / 1000;
	*ret = found;
	return true;
}

/* Replaces what these properties have. */
static void add_properties(const json_t *properties, struct vended *vended)
{
	const char *url = get_text(properties, "s3.endpoint"), *style = get_text(properties, "s3.path-style-access");
	const char *region = get_text(properties, "s3.region");
	struct store_endpoint endpoint;
	bool is_path_style;

	(void)parse_credentials(properties, &vended->credentials);
	if (url && store_endpoint_parse(url, &endpoint))
		vended->endpoint = endpoint;
	if (style && conf_parse_bool(str_of(style), &is_path_style))
		vended->addressing = is_path_style ? STORE_ADDRESSING_PATH : STORE_ADDRESSING_AUTOMATIC;
	if (!region)
		region = get_text(properties, "client.region");
	if (region && store_is_name(region))
		snprintf(vended->region, sizeof vended->region, "%s", region);
}

void catalog_parse_vended(const json_t *config, const json_t *result, struct vended *ret)
{
	memset(ret, 0, sizeof *ret);
	add_properties(json_object_get(config, "defaults"), ret);
	add_properties(json_object_get(config, "overrides"), ret);
	add_properties(json_object_get(result, "config"), ret);
	add_properties(find_storage_credentials(result), ret);
}
