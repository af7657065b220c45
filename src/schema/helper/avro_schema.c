/* avro_schema.c - parses an Avro schema and those that it refers to. */
#include <string.h>

#include "base/mem.h"
#include "base/vector.h"
#include "schema/helper/avro_in.h"

/* NOLINTBEGIN(misc-no-recursion): at most FORMAT_DEPTH_MAX deep */

static const char *const kind_names[] = {
	[AVRO_STRING] = "string", [AVRO_BYTES] = "bytes", [AVRO_INT32] = "int", [AVRO_INT64] = "long",
	[AVRO_FLOAT] = "float", [AVRO_DOUBLE] = "double", [AVRO_BOOLEAN] = "boolean", [AVRO_NULL] = "null",
	[AVRO_RECORD] = "record", [AVRO_ENUM] = "enum", [AVRO_FIXED] = "fixed", [AVRO_MAP] = "map",
	[AVRO_ARRAY] = "array", [AVRO_UNION] = "union",
};

struct parser {
	struct conversion *c;
	json_t *indexes;		/* in `named`, by full name */
	struct type **named;
	size_t named_n;
};

static struct type *parse_type(struct parser *p, const json_t *schema, const char *enclosing);

static int find_kind(const char *name)
{
	for (int kind = 0; kind < AVRO_UNION; kind++)
		if (strcmp(kind_names[kind], name) == 0)
			return kind;
	return strcmp(name, "error") == 0 ? AVRO_RECORD : -1;
}

static struct type *new_type(enum avro_kind kind, size_t parts)
{
	struct type *type = mem_alloc(sizeof *type);

	*type = (struct type){ kind, kind_names[kind], parts, .parts = mem_alloc((parts + 1) * sizeof(struct type *)) };
	return type;
}

/* A new string. `enclosing` is the full name of the type whose namespace is the default. */
static json_t *qualify_name(const char *name, const char *space, const char *enclosing)
{
	const char *dot = strrchr(enclosing, '.');

	if (strchr(name, '.') || (space ? !space[0] : !dot))
		return json_string(name + (name[0] == '.'));
	return space ? json_sprintf("%s.%s", space, name) :
		       json_sprintf("%.*s.%s", (int)(dot - enclosing), enclosing, name);
}

static struct type *find_named(struct parser *p, const char *name, const char *enclosing)
{
	json_t *full = qualify_name(name, NULL, enclosing);
	const json_t *index = json_object_get(p->indexes, json_string_value(full));

	json_decref(full);
	if (index || (index = json_object_get(p->indexes, name)) != NULL)
		return p->named[json_integer_value(index)];
	format_fail(p->c, "the type %.200s is not defined", name);
	return NULL;
}

static bool define_name(struct parser *p, struct type *type, const json_t *schema, const char *enclosing)
{
	const char *name = json_string_value(json_object_get(schema, "name"));

	if (!name)
		return format_fail(p->c, "a type of the kind %s has no name", type->name);
	json_t *full = qualify_name(name, json_string_value(json_object_get(schema, "namespace")), enclosing);

	type->name = mem_strdup(json_string_value(full), json_string_length(full));
	json_decref(full);
	json_object_set_new(p->indexes, type->name, json_integer((json_int_t)p->named_n));
	vector_append(p->named, p->named_n, type);
	return true;
}

static struct type *parse_part(struct parser *p, const json_t *schema, const char *enclosing, const char *field)
{
	struct type *part = NULL;

	if (field)
		format_enter(p->c, field, strlen(field));
	if (++p->c->depth > 2 * FORMAT_DEPTH_MAX)
		format_fail(p->c, "its types are nested too deeply");
	else
		part = parse_type(p, schema, enclosing);
	p->c->depth--;
	if (field)
		format_leave(p->c);
	return part;
}

static bool parse_fields(struct parser *p, struct type *record)
{
	if (!json_is_array(record->list))
		return format_fail(p->c, "the record %.200s has no array of fields", record->name);
	for (size_t i = 0; i < record->n; i++) {
		if (record->names[i].len < 0)
			return format_fail(p->c, "a field of %.200s has no name", record->name);
		record->parts[i] = parse_part(p, json_object_get(json_array_get(record->list, i), "type"), record->name,
					      record->names[i].p);
		if (!record->parts[i])
			return false;
	}
	return true;
}

static struct type *parse_named(struct parser *p, enum avro_kind kind, const json_t *schema, const char *enclosing)
{
	const json_t *list = json_object_get(schema, kind == AVRO_RECORD ? "fields" : "symbols");
	struct type *type = new_type(kind, json_array_size(list));
	int64_t size = -1;

	type->list = list;
	type->names = mem_alloc((type->n + 1) * sizeof *type->names);
	for (size_t i = 0; i < type->n; i++) {
		const json_t *entry = json_array_get(list, i);
		const json_t *name = kind == AVRO_RECORD ? json_object_get(entry, "name") : entry;

		type->names[i] = str_of(json_string_value(name));
	}
	if (!define_name(p, type, schema, enclosing))
		return NULL;
	if (kind == AVRO_RECORD)
		return parse_fields(p, type) ? type : NULL;
	(void)exact_json_get_integer(json_object_get(schema, "size"), &size);
	bool is_valid = kind == AVRO_ENUM ? type->n > 0 : size >= 0 && size <= SCHEMA_PAYLOAD_BYTES_MAX;

	for (size_t i = 0; kind == AVRO_ENUM && i < type->n; i++)
		is_valid &= json_is_string(json_array_get(list, i));
	if (!is_valid) {
		format_fail(p->c, "%.200s has no valid %s", type->name, kind == AVRO_ENUM ? "symbols" : "size");
		return NULL;
	}
	if (kind == AVRO_FIXED)
		type->n = (size_t)size;
	logical_annotate(type, schema);
	return type;
}

static struct type *parse_union(struct parser *p, const json_t *branches, const char *enclosing)
{
	struct type *type = new_type(AVRO_UNION, json_array_size(branches));

	for (size_t i = 0; i < type->n; i++) {
		if (json_is_array(json_array_get(branches, i)))
			format_fail(p->c, "a union holds another union");
		else
			type->parts[i] = parse_part(p, json_array_get(branches, i), enclosing, NULL);
		if (!type->parts[i])
			return NULL;
	}
	return type;
}

static struct type *parse_type(struct parser *p, const json_t *schema, const char *enclosing)
{
	const json_t *inner = json_is_object(schema) ? json_object_get(schema, "type") : schema;

	if (json_is_array(schema))
		return parse_union(p, schema, enclosing);
	if (json_is_object(inner) || json_is_array(inner))
		return parse_part(p, inner, enclosing, NULL);
	if (!json_is_string(inner)) {
		format_fail(p->c, "a type is missing");
		return NULL;
	}
	int kind = find_kind(json_string_value(inner));

	if (kind < 0 || (kind > AVRO_NULL && inner == schema))
		return find_named(p, json_string_value(inner), enclosing);
	if (kind == AVRO_RECORD || kind == AVRO_ENUM || kind == AVRO_FIXED)
		return parse_named(p, (enum avro_kind)kind, schema, enclosing);
	struct type *type = new_type((enum avro_kind)kind, kind > AVRO_NULL);

	logical_annotate(type, schema);
	if (type->n > 0)
		type->parts[0] = parse_part(p, json_object_get(schema, kind == AVRO_MAP ? "values" : "items"),
					    enclosing, NULL);
	return type->n == 0 || type->parts[0] ? type : NULL;
}

/* NOLINTEND(misc-no-recursion) */

static struct type *parse_text(struct parser *p, const json_t *holder)
{
	const json_t *schema = format_parse_schema(p->c, holder);

	return schema ? parse_type(p, schema, "") : NULL;
}

static void *load_avro(json_t *definition, struct conversion *c)
{
	const json_t *references = json_object_get(definition, "references");
	struct parser p = { c, .indexes = json_object() };
	bool is_valid = true;

	for (size_t i = 0; is_valid && i < json_array_size(references); i++)
		is_valid = parse_text(&p, json_array_get(references, i)) != NULL;
	struct type *root = is_valid ? parse_text(&p, definition) : NULL;

	json_decref(p.indexes);
	mem_free(p.named);
	return root;
}

const struct format avro_format = { "AVRO", load_avro, decode_avro, encode_avro,
				    take_avro_variant, describe_avro, write_avro_row };
