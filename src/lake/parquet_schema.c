/* parquet_schema.c - maps Iceberg's types to Parquet's, as appendix A of Iceberg's specification does. */
#include "lake/parquet_schema.h"

#include <stdio.h>

#include "base/strings.h"
#include "base/text.h"
#include "base/utf8.h"
#include "base/vector.h"
#include "lake/row.h"

#define FIXED_BYTES_MAX (1 << 20)
#define PRECISION_MAX 38
#define PRECISION_INT32_MAX 9
#define PRECISION_INT64_MAX 18
#define PATH_BYTES 120
#define NOT_OF_FORMAT_2 "its type is not one of Iceberg's format 2"

static const struct {
	const char *name;
	enum field_type type;
	enum physical_type physical;
	uint32_t bytes;
} simple_types[] = {
	{ "boolean", FIELD_BOOLEAN, PHYSICAL_BOOLEAN, 1 },
	{ "int", FIELD_INT, PHYSICAL_INT32, 4 },
	{ "long", FIELD_LONG, PHYSICAL_INT64, 8 },
	{ "float", FIELD_FLOAT, PHYSICAL_FLOAT, 4 },
	{ "double", FIELD_DOUBLE, PHYSICAL_DOUBLE, 8 },
	{ "date", FIELD_DATE, PHYSICAL_INT32, 4 },
	{ "time", FIELD_TIME, PHYSICAL_INT64, 8 },
	{ "timestamp", FIELD_TIMESTAMP, PHYSICAL_INT64, 8 },
	{ "timestamptz", FIELD_TIMESTAMPTZ, PHYSICAL_INT64, 8 },
	{ "string", FIELD_STRING, PHYSICAL_BYTE_ARRAY, 0 },
	{ "binary", FIELD_BINARY, PHYSICAL_BYTE_ARRAY, 0 },
	{ "uuid", FIELD_UUID, PHYSICAL_FIXED, 16 },
};

struct declaration {
	const char *name;
	const json_t *id, *type;
	bool is_required;
};

static void add_path(const struct parquet_schema *schema, const struct parquet_field *field, struct text *path)
{
	if (field->parent > 0) {
		add_path(schema, &schema->fields[field->parent], path);
		text_add(path, ".");
	}
	text_add(path, field->name);
}

bool parquet_blame_field(const struct parquet_schema *schema, const struct parquet_field *field, const char *what,
			 char *why)
{
	char whole[PATH_BYTES], valid[PATH_BYTES];
	struct text path = text_open(whole, sizeof whole);

	add_path(schema, field, &path);
	int32_t len = utf8_copy_valid(str_of(whole), PATH_BYTES, valid);

	snprintf(why, PARQUET_WHY_BYTES, "column %.*s: %s", len, valid, what);
	return false;
}

/* ---- primitive types ---- */

/* With any spaces around it. -1: there is none, or it is above max. */
static int32_t take_number(struct str *text, int32_t max)
{
	int32_t value = -1;

	while (str_skip_prefix(text, " "))
		continue;
	for (; text->len > 0 && text->p[0] >= '0' && text->p[0] <= '9'; text->p++, text->len--) {
		value = (value < 0 ? 0 : 10 * value) + (text->p[0] - '0');
		if (value > max)
			return -1;
	}
	while (str_skip_prefix(text, " "))
		continue;
	return value;
}

/* The fewest bytes that hold so many digits and a sign. */
static uint32_t count_decimal_bytes(int32_t precision)
{
	unsigned __int128 largest = 1;
	uint32_t bytes = 1;

	while (precision-- > 0)
		largest *= 10;
	while ((largest - 1) >> (8 * bytes - 1) != 0)
		bytes++;
	return bytes;
}

static bool parse_decimal(struct str text, struct parquet_field *field)
{
	int32_t precision = take_number(&text, PRECISION_MAX);

	if (precision < 1 || !str_skip_prefix(&text, ","))
		return false;
	int32_t scale = take_number(&text, precision);

	field->type = FIELD_DECIMAL;
	field->precision = (uint8_t)precision;
	field->scale = (uint8_t)scale;
	field->row_bytes = ROW_DECIMAL_BYTES;
	if (precision <= PRECISION_INT32_MAX) {
		field->physical = PHYSICAL_INT32;
		field->plain_bytes = 4;
	} else if (precision <= PRECISION_INT64_MAX) {
		field->physical = PHYSICAL_INT64;
		field->plain_bytes = 8;
	} else {
		field->physical = PHYSICAL_FIXED;
		field->plain_bytes = count_decimal_bytes(precision);
	}
	return scale >= 0 && str_is(text, ")");
}

static bool parse_fixed(struct str text, struct parquet_field *field)
{
	int32_t bytes = take_number(&text, FIXED_BYTES_MAX);

	field->type = FIELD_FIXED;
	field->physical = PHYSICAL_FIXED;
	field->row_bytes = field->plain_bytes = (uint32_t)bytes;
	return bytes > 0 && str_is(text, "]");
}

static bool parse_primitive(struct str text, struct parquet_field *field)
{
	if (str_skip_prefix(&text, "decimal("))
		return parse_decimal(text, field);
	if (str_skip_prefix(&text, "fixed["))
		return parse_fixed(text, field);
	for (size_t i = 0; i < sizeof simple_types / sizeof *simple_types; i++) {
		if (!str_is(text, simple_types[i].name))
			continue;
		field->type = simple_types[i].type;
		field->physical = simple_types[i].physical;
		field->row_bytes = field->plain_bytes = simple_types[i].bytes;
		return true;
	}
	return false;
}

/* ---- the tree ---- */

/* Whether nothing of the type can be written, because it is made of the types that format 3 has added. */
static bool needs_format_3(const json_t *type, unsigned depth)
{
	static const char *const added[] = { "unknown", "variant", "timestamp_ns", "timestamptz_ns", "geometry",
					     "geography" };
	static const char *const parts[] = { "element", "key", "value" };
	struct str name = str_of(json_string_value(type));
	const json_t *members = json_object_get(type, "fields");

	if (!type || depth > ROW_DEPTH_MAX)
		return false;
	for (size_t i = 0; name.len > 0 && i < sizeof added / sizeof *added; i++)
		if (str_has_prefix(name, str_of(added[i])))
			return true;
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		if (needs_format_3(json_object_get(type, parts[i]), depth + 1))
			return true;
	for (size_t i = 0; i < json_array_size(members); i++)
		if (!needs_format_3(json_object_get(json_array_get(members, i), "type"), depth + 1))
			return false;
	return json_array_size(members) > 0;
}

static bool add_field(struct parquet_schema *schema, uint32_t parent, const struct declaration *declaration,
		      unsigned depth, char *why);

static bool add_members(struct parquet_schema *schema, uint32_t at, const json_t *members, unsigned depth, char *why)
{
	if (json_array_size(members) == 0)
		return parquet_blame_field(schema, &schema->fields[at], "Parquet has no struct without fields", why);
	for (size_t i = 0; i < json_array_size(members); i++) {
		const json_t *member = json_array_get(members, i);
		const struct declaration declaration = {
			.name = json_string_value(json_object_get(member, "name")),
			.id = json_object_get(member, "id"),
			.type = json_object_get(member, "type"),
			.is_required = json_is_true(json_object_get(member, "required")),
		};

		if (!declaration.name)
			return parquet_blame_field(schema, &schema->fields[at], "a field has no name", why);
		if (!add_field(schema, at, &declaration, depth, why))
			return false;
	}
	if (schema->fields[at].children_n == 0)
		return parquet_blame_field(schema, &schema->fields[at + 1], NOT_OF_FORMAT_2, why);
	return true;
}

static bool add_nested(struct parquet_schema *schema, uint32_t at, const json_t *type, unsigned depth, char *why)
{
	struct str kind = str_of(json_string_value(json_object_get(type, "type")));
	struct parquet_field *field = &schema->fields[at];

	if (depth > ROW_DEPTH_MAX)
		return parquet_blame_field(schema, field, "its type is nested too deeply", why);
	if (str_is(kind, "struct")) {
		field->type = FIELD_STRUCT;
		return add_members(schema, at, json_object_get(type, "fields"), depth, why);
	}
	if (str_is(kind, "list")) {
		const struct declaration element = { "element", json_object_get(type, "element-id"),
						     json_object_get(type, "element"),
						     json_is_true(json_object_get(type, "element-required")) };

		field->type = FIELD_LIST;
		return add_field(schema, at, &element, depth, why);
	}
	if (!str_is(kind, "map"))
		return parquet_blame_field(schema, field, NOT_OF_FORMAT_2, why);
	const struct declaration key = { "key", json_object_get(type, "key-id"), json_object_get(type, "key"), true };
	const struct declaration value = { "value", json_object_get(type, "value-id"), json_object_get(type, "value"),
					   json_is_true(json_object_get(type, "value-required")) };

	field->type = FIELD_MAP;
	return add_field(schema, at, &key, depth, why) && add_field(schema, at, &value, depth, why);
}

static bool add_primitive(struct parquet_schema *schema, struct parquet_field *field, const char *type, char *why)
{
	if (!parse_primitive(str_of(type), field))
		return parquet_blame_field(schema, field, NOT_OF_FORMAT_2, why);
	if (++schema->columns_n > ROW_COLUMNS_MAX)
		return parquet_blame_field(schema, field, "the table has too many columns", why);
	return true;
}

static void close_field(struct parquet_schema *schema, uint32_t at)
{
	struct parquet_field *field = &schema->fields[at];

	field->span = (uint32_t)schema->fields_n - at;
	field->columns_n = schema->columns_n - field->first_column;
}

static bool add_field(struct parquet_schema *schema, uint32_t parent, const struct declaration *declaration,
		      unsigned depth, char *why)
{
	struct parquet_field *outer = &schema->fields[parent];
	bool repeats = outer->type != FIELD_STRUCT;
	json_int_t id = json_integer_value(declaration->id);
	uint32_t at = (uint32_t)schema->fields_n;
	bool is_omitted = !repeats && !declaration->is_required && needs_format_3(declaration->type, depth);

	outer->children_n += !is_omitted;
	vector_push(schema->fields, schema->fields_n, schema->fields_capacity, (struct parquet_field){
		.first_column = schema->columns_n,
		.definition = (uint8_t)(outer->definition + repeats + !declaration->is_required),
		.repetition = (uint8_t)(outer->repetition + repeats),
		.is_required = declaration->is_required,
		.id = (int32_t)id,
		.parent = parent,
		.name = mem_strdup(declaration->name, strlen(declaration->name)),
	});
	if (!json_is_integer(declaration->id) || id < 0 || id > INT32_MAX)
		return parquet_blame_field(schema, &schema->fields[at], "it has no valid id", why);
	if (is_omitted) {
		schema->fields[at].type = FIELD_OMITTED;
		close_field(schema, at);
		return true;
	}
	const char *primitive = json_string_value(declaration->type);
	bool is_valid = primitive ? add_primitive(schema, &schema->fields[at], primitive, why) :
				    add_nested(schema, at, declaration->type, depth + 1, why);

	close_field(schema, at);
	return is_valid;
}

struct parquet_schema *parquet_schema_new(const json_t *columns, enum parquet_codec codec, char *why)
{
	struct parquet_schema *schema = mem_alloc(sizeof *schema);

	schema->compressor.codec = codec;
	buf_init(&schema->page, INT32_MAX);
	buf_init(&schema->compressed, INT32_MAX);
	vector_push(schema->fields, schema->fields_n, schema->fields_capacity,
		    (struct parquet_field){ .type = FIELD_STRUCT, .name = mem_strdup("table", strlen("table")) });
	if (!add_members(schema, 0, columns, 0, why)) {
		parquet_schema_free(schema);
		return NULL;
	}
	close_field(schema, 0);
	return schema;
}

void parquet_schema_free(struct parquet_schema *schema)
{
	if (!schema)
		return;
	for (size_t i = 0; i < schema->fields_n; i++)
		mem_free(schema->fields[i].name);
	mem_free(schema->fields);
	compressor_release(&schema->compressor);
	buf_release(&schema->page);
	buf_release(&schema->compressed);
	mem_free(schema->indexes);
	mem_free(schema);
}
