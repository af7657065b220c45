/* json_references.c - see json_references.h. Loading notes beside each "$ref" what it needs of its surroundings. */
#include "schema/helper/json_references.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/strings.h"

#define ABSOLUTE_URI "moldau:uri"
#define HIDES_KEYWORDS "moldau:alone"
#define SCHEMAS_BY_NAME "properties patternProperties definitions $defs dependencies dependentSchemas"
#define DRAFT_7 "http://json-schema.org/draft-07/schema"

#define SCHEMA "{\"$ref\":\"#\"}"
#define SCHEMAS "{\"type\":\"array\",\"minItems\":1,\"items\":" SCHEMA "}"
#define NAMES "{\"type\":\"array\",\"uniqueItems\":true,\"items\":{\"type\":\"string\"}}"
#define TYPE "{\"enum\":[\"null\",\"boolean\",\"integer\",\"number\",\"string\",\"array\",\"object\"]}"

/* What draft 7 demands of a schema. A value that is itself a schema refers to this, and no registry has it. */
static const char draft_7[] =
	"{\"type\":[\"object\",\"boolean\"],\"patternProperties\":{"
	"\"^(not|if|then|else|contains|propertyNames|additional(Items|Properties))$\":" SCHEMA ","
	"\"^(all|any|one)Of$\":" SCHEMAS ","
	"\"^(definitions|properties|patternProperties)$\":{\"type\":\"object\",\"additionalProperties\":" SCHEMA "},"
	"\"^(min|max)(Length|Items|Properties)$\":{\"type\":\"integer\",\"minimum\":0},"
	"\"^(m|exclusiveM)(in|ax)imum$\":{\"type\":\"number\"},"
	"\"^([$](id|schema|ref|comment)|title|description|pattern|format|content(MediaType|Encoding))$\":"
	"{\"type\":\"string\"},"
	"\"^(readOnly|writeOnly|uniqueItems)$\":{\"type\":\"boolean\"},"
	"\"^(enum|examples)$\":{\"type\":\"array\"}},\"properties\":{"
	"\"multipleOf\":{\"type\":\"number\",\"exclusiveMinimum\":0},"
	"\"items\":{\"anyOf\":[" SCHEMA "," SCHEMAS "]},"
	"\"required\":" NAMES ","
	"\"dependencies\":{\"type\":\"object\",\"additionalProperties\":{\"anyOf\":[" SCHEMA "," NAMES "]}},"
	"\"type\":{\"anyOf\":[" TYPE ",{\"type\":\"array\",\"minItems\":1,\"uniqueItems\":true,\"items\":" TYPE "}]}}}";

struct scope {
	json_t *documents;
	const char *base;		/* without a fragment */
	const char *id_keyword;
	bool hides_keywords;
};

/* ---- URIs, by RFC 3986 ---- */

/* With its colon; 0: it has none. */
static size_t measure_scheme(const char *uri)
{
	size_t len = strcspn(uri, ":/?#");

	return uri[len] == ':' ? len + 1 : 0;
}

static size_t measure_origin(const char *uri)
{
	size_t len = measure_scheme(uri);

	return strncmp(uri + len, "//", 2) == 0 ? len + 2 + strcspn(uri + len + 2, "/?#") : len;
}

static size_t measure_directory(const char *uri, size_t origin, size_t len)
{
	while (len > origin && uri[len - 1] != '/')
		len--;
	return len;
}

/* A new string. */
static json_t *resolve_uri(const char *base, const char *uri)
{
	size_t origin = measure_origin(base), kept = measure_directory(base, origin, strcspn(base, "?"));

	if (measure_scheme(uri) > 0)
		return json_string(uri);
	if (uri[0] == '#' || !uri[0])
		return json_sprintf("%s%s", base, uri);
	if (uri[0] == '/')
		return json_sprintf("%.*s%s", (int)(uri[1] == '/' ? measure_scheme(base) : origin), base, uri);
	while (strncmp(uri, "./", 2) == 0 || strncmp(uri, "../", 3) == 0) {
		if (uri[1] == '.' && kept > origin + 1)
			kept = measure_directory(base, origin, kept - 1);
		uri = strchr(uri, '/') + 1;
	}
	return json_sprintf("%.*s%s%s", (int)kept, base, kept == origin && origin > 0 ? "/" : "", uri);
}

/* ---- loading ---- */

/* The first schema that claims a URI keeps it. */
static void add_name(json_t *documents, const char *uri, json_t *schema)
{
	size_t len = strlen(uri);

	if (len > 0 && uri[len - 1] == '#')
		len--;
	if (!json_object_getn(documents, uri, len))
		json_object_setn_nocheck(documents, uri, len, schema);
}

/* Returns the schema's own base, to be freed. */
static char *add_own_names(struct scope s, json_t *schema)
{
	const char *id = json_string_value(json_object_get(schema, s.id_keyword));
	const char *anchor = json_string_value(json_object_get(schema, "$anchor"));
	json_t *uri = resolve_uri(s.base, id ? id : "");
	const char *text = uri ? json_string_value(uri) : "";
	char *base = mem_strdup(text, strcspn(text, "#"));

	if (id)
		add_name(s.documents, text, schema);
	json_decref(uri);
	if (anchor && (uri = json_sprintf("%s#%s", base, anchor)) != NULL) {
		add_name(s.documents, json_string_value(uri), schema);
		json_decref(uri);
	}
	return base;
}

/* Keywords that are not known may hold schemas too. NOLINTNEXTLINE(misc-no-recursion): jansson limits the depth */
static void index_schema(struct scope s, json_t *schema, bool is_root)
{
	const char *reference = json_string_value(json_object_get(schema, "$ref")), *keyword, *name;
	json_t *value, *member;
	size_t i;

	json_array_foreach(schema, i, value)
		index_schema(s, value, false);
	if (!json_is_object(schema))
		return;
	char *base = reference && s.hides_keywords && !is_root ? NULL : add_own_names(s, schema);

	s.base = base ? base : s.base;
	json_object_foreach(schema, keyword, value) {
		if (format_is_listed(keyword, SCHEMAS_BY_NAME)) {
			json_object_foreach(value, name, member)
				index_schema(s, member, false);
		} else if (!format_is_listed(keyword, "enum const default examples")) {
			index_schema(s, value, false);
		}
	}
	if (reference) {
		json_object_set_new(schema, ABSOLUTE_URI, resolve_uri(s.base, reference));
		json_object_set_new(schema, HIDES_KEYWORDS, json_boolean(s.hides_keywords));
	}
	mem_free(base);
}

/* Takes over the document. Without "$schema" it is of draft 7, as for Confluent's registry. */
static bool add_document(json_t *documents, const char *name, json_t *document)
{
	const char *draft = json_string_value(json_object_get(document, "$schema"));

	if (!document)
		return false;
	add_name(documents, name, document);
	index_schema((struct scope){ .documents = documents, .base = name,
				     .id_keyword = draft && strstr(draft, "draft-04") ? "id" : "$id",
				     .hides_keywords = !draft || !strstr(draft, "/draft/") }, document, true);
	json_decref(document);
	return true;
}

json_t *json_references_load(json_t *definition, struct conversion *c)
{
	const json_t *references = json_object_get(definition, "references");
	json_t *documents = json_object();
	bool is_valid = add_document(documents, "", format_parse_schema(c, definition));

	for (size_t i = 0; is_valid && i < json_array_size(references); i++) {
		const json_t *reference = json_array_get(references, i);
		const char *name = json_string_value(json_object_get(reference, "name"));

		is_valid = !name || add_document(documents, name, format_parse_schema(c, reference));
	}
	if (is_valid && add_document(documents, DRAFT_7, exact_json_parse(STR(draft_7), 0, NULL)))
		return documents;
	json_decref(documents);
	return NULL;
}

/* ---- following ---- */

/* RFC 6901, as the fragment of a URI. */
static json_t *follow_pointer(json_t *node, const char *fragment)
{
	char *copy = mem_strdup(fragment, strlen(fragment));
	struct str rest = percent_decode(str_of(copy), copy);

	if (rest.len < 0)
		rest = str_of(memcpy(copy, fragment, strlen(fragment)));
	if (str_next_field(&rest, '/').len > 0)
		node = NULL;
	while (node && rest.len >= 0) {
		const struct str step = str_next_field(&rest, '/');
		char *name = mem_alloc((size_t)step.len + 1);

		for (int32_t at = 0, len = 0; at < step.len; at++) {
			bool is_escape = step.p[at] == '~' && at + 1 < step.len;

			at += is_escape;
			name[len++] = (char)(!is_escape ? step.p[at] : step.p[at] == '1' ? '/' :
											   '~');
		}
		node = json_is_array(node) ? json_array_get(node, strtoul(name, NULL, 10)) :
					     json_object_get(node, name);
		mem_free(name);
	}
	mem_free(copy);
	return node;
}

/* A registry's references have the name that "$ref" has, or one that ends with it. */
static json_t *find_by_name(json_t *documents, const char *uri)
{
	size_t len = strcspn(uri, "#");
	json_t *document = json_object_getn(documents, uri, len);
	const char *name;

	if (document)
		return document;
	json_object_foreach(documents, name, document) {
		size_t own = strlen(name);

		if (own > len && memcmp(name + own - len, uri, len) == 0 && name[own - len - 1] == '/')
			return document;
	}
	return NULL;
}

json_t *json_references_follow(json_t *documents, const json_t *schema)
{
	const char *uri = json_string_value(json_object_get(schema, ABSOLUTE_URI));
	const char *written = json_string_value(json_object_get(schema, "$ref"));
	json_t *named = json_object_get(documents, uri);

	if (named || !uri || !written)
		return named;
	size_t len = strcspn(uri, "#");
	json_t *document = json_object_getn(documents, uri, len);

	return follow_pointer(document ? document : find_by_name(documents, written), uri + len + (uri[len] == '#'));
}

bool json_references_hides_keywords(const json_t *schema)
{
	return json_is_true(json_object_get(schema, HIDES_KEYWORDS));
}

bool json_references_is_note(const char *keyword)
{
	return strcmp(keyword, ABSOLUTE_URI) == 0 || strcmp(keyword, HIDES_KEYWORDS) == 0;
}
