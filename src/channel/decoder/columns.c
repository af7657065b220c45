/* columns.c - see columns.h. */
#include "channel/decoder/columns.h"

#include <stdio.h>

#include "base/crc32c.h"
#include "base/strings.h"
#include "lake/row.h"
#include "schema/protocol.h"

#define FIXED_BYTES_MAX (1 << 30)

struct evolution {
	struct table_columns *table;
	bool with_all;
	char *why;
};

/* ---- types ---- */

static int take_number(struct str *text)
{
	int64_t number = -1;

	while (str_skip_prefix(text, " "))
		continue;
	for (; text->len > 0 && text->p[0] >= '0' && text->p[0] <= '9'; text->p++, text->len--) {
		number = (number < 0 ? 0 : number * 10) + (text->p[0] - '0');
		if (number > FIXED_BYTES_MAX)
			return -1;
	}
	while (str_skip_prefix(text, " "))
		continue;
	return (int)number;
}

static struct column_type parse_parameters(const char *name)
{
	struct str text = str_of(name);

	if (str_skip_prefix(&text, "fixed[")) {
		int bytes = take_number(&text);

		if (bytes > 0 && str_is(text, "]"))
			return (struct column_type){ COLUMN_FIXED, (uint32_t)bytes, .name = name };
	} else if (str_skip_prefix(&text, "decimal(")) {
		int precision = take_number(&text), scale = str_skip_prefix(&text, ",") ? take_number(&text) : -1;

		if (scale >= 0 && scale <= precision && precision <= COLUMN_PRECISION_MAX && str_is(text, ")"))
			return (struct column_type){ COLUMN_DECIMAL, 16, precision, scale, name };
	}
	return (struct column_type){ .name = name };
}

struct column_type columns_parse_type(const json_t *type)
{
	static const struct column_type known[] = {
		{ COLUMN_BOOLEAN, 1, .name = "boolean" },
		{ COLUMN_INT, 4, .name = "int" },
		{ COLUMN_LONG, 8, .name = "long" },
		{ COLUMN_FLOAT, 4, .name = "float" },
		{ COLUMN_DOUBLE, 8, .name = "double" },
		{ COLUMN_DATE, 4, .name = "date" },
		{ COLUMN_TIME, 8, .name = "time" },
		{ COLUMN_TIMESTAMP, 8, .name = "timestamp" },
		{ COLUMN_TIMESTAMPTZ, 8, .name = "timestamptz" },
		{ COLUMN_UUID, 16, .name = "uuid" },
		{ COLUMN_STRING, 0, .name = "string" },
		{ COLUMN_BINARY, 0, .name = "binary" },
		{ COLUMN_STRUCT, 0, .name = "struct" },
		{ COLUMN_LIST, 0, .name = "list" },
		{ COLUMN_MAP, 0, .name = "map" },
	};
	const char *name = json_string_value(json_is_object(type) ? json_object_get(type, "type") : type);

	for (size_t i = 0; name && i < sizeof known / sizeof known[0]; i++)
		if (strcmp(known[i].name, name) == 0 && json_is_object(type) == (known[i].kind >= COLUMN_STRUCT))
			return known[i];
	return parse_parameters(name && !json_is_object(type) ? name : "unknown");
}

static bool is_wider(struct column_type type, struct column_type old)
{
	if (old.kind == COLUMN_INT)
		return type.kind == COLUMN_LONG;
	if (old.kind == COLUMN_FLOAT)
		return type.kind == COLUMN_DOUBLE;
	if (old.kind != COLUMN_DECIMAL || type.kind != COLUMN_DECIMAL)
		return false;
	return type.scale == old.scale && type.precision > old.precision;
}

/* ---- names ---- */

const char *columns_get_name(const json_t *field)
{
	const char *name = json_string_value(json_object_get(field, "name"));

	return name ? name : "";
}

/* A new string. It follows from the name alone, so the field finds its column whichever schema came first. */
static json_t *make_second_name(const char *name)
{
	char suffix[8];
	struct buf text;

	buf_init(&text, SIZE_MAX / 4);
	for (const char *at = name; *at; at++)
		buf_u8(&text, (uint8_t)(*at == '.' ? '_' : *at));
	(void)snprintf(suffix, sizeof suffix, "_%04x", crc32c(0, name, strlen(name)) & 0xffff);
	buf_put_str(&text, str_of(suffix));
	json_t *second = json_stringn_nocheck((const char *)text.p, text.len);

	buf_release(&text);
	return second;
}

static int find_exactly(const json_t *columns, const char *name)
{
	for (size_t i = 0; i < json_array_size(columns); i++)
		if (strcmp(columns_get_name(json_array_get(columns, i)), name) == 0)
			return (int)i;
	return -1;
}

int columns_find(const json_t *columns, const char *name)
{
	int index = find_exactly(columns, name);

	if (index >= 0)
		return index;
	json_t *second = make_second_name(name);

	index = find_exactly(columns, json_string_value(second));
	json_decref(second);
	return index;
}

/* SQL engines ignore case. Iceberg joins nested names with dots, and refuses a table where that is ambiguous. */
static bool do_names_collide(const char *a, const char *b)
{
	while (*a && ascii_lower(*a) == ascii_lower(*b)) {
		a++;
		b++;
	}
	if (!*a)
		return !*b || *b == '.';
	return !*b && *a == '.';
}

/* A partition field has such a name, and Iceberg refuses a table in which a column has it too. */
static bool may_name_partition(const json_t *fields, const char *name)
{
	for (size_t i = 0; i < json_array_size(fields); i++) {
		const json_t *field = json_array_get(fields, i);
		struct str rest = str_of(name);

		if (!str_skip_prefix(&rest, columns_get_name(field)))
			continue;
		enum column_kind kind = columns_parse_type(json_object_get(field, "type")).kind;
		bool is_timestamp = kind == COLUMN_TIMESTAMP || kind == COLUMN_TIMESTAMPTZ;

		if (is_timestamp && (str_is(rest, "_day") || str_is(rest, "_hour")))
			return true;
	}
	return false;
}

static bool is_taken(const json_t *columns, const char *name, bool is_top)
{
	static const char *const own[] = { "kafka_partition", "kafka_offset", "kafka_timestamp", "kafka_key",
					   "kafka_headers", "kafka_value", "kafka_tombstone",
					   "kafka_timestamp_day", "kafka_timestamp_hour" };

	for (size_t i = 0; is_top && i < sizeof own / sizeof own[0]; i++)
		if (do_names_collide(own[i], name))
			return true;
	for (size_t i = 0; i < json_array_size(columns); i++)
		if (do_names_collide(columns_get_name(json_array_get(columns, i)), name))
			return true;
	return !*name;
}

/* A new string, or NULL. */
static json_t *choose_name(const json_t *columns, const json_t *fields, const char *name, bool is_top)
{
	bool is_reserved = is_top && (may_name_partition(columns, name) || may_name_partition(fields, name));

	if (!is_reserved && !is_taken(columns, name, is_top))
		return json_string(name);
	json_t *second = make_second_name(name);

	if (!is_taken(columns, json_string_value(second), is_top))
		return second;
	json_decref(second);
	return NULL;
}

/* ---- evolution ---- */

/* NOLINTBEGIN(misc-no-recursion): at most ROW_DEPTH_MAX deep, or as deep as jansson parses */

static int evolve_type(struct evolution *e, json_t *holder, const char *key, const json_t *type, int depth);

static int refuse(struct evolution *e, const char *reason, const char *name)
{
	(void)snprintf(e->why, CHANNEL_WHY_BYTES, "%s%.200s", reason, name);
	return E_BAD;
}

static int evolve_fields(struct evolution *e, json_t *columns, const json_t *fields, int depth)
{
	for (size_t i = 0; i < json_array_size(fields); i++) {
		const json_t *field = json_array_get(fields, i);
		const char *name = columns_get_name(field);
		int index = columns_find(columns, name);

		if (index < 0 && !e->with_all && json_is_true(json_object_get(field, SCHEMA_ON_DEMAND)))
			continue;
		if (index < 0) {
			json_t *chosen = choose_name(columns, fields, name, depth == 0);

			if (!chosen)
				return refuse(e, "other columns have both names that this field could get: ", name);
			index = (int)json_array_size(columns);
			json_array_append_new(columns, json_pack("{s:i, s:o, s:b}", "id", ++e->table->last_id,
								 "name", chosen, "required", false));
		}
		int error = evolve_type(e, json_array_get(columns, (size_t)index), "type",
					json_object_get(field, "type"), depth + 1);

		if (error != OK)
			return error;
	}
	return OK;
}

/* A new value. A nested type is empty, and evolves like one that exists. */
static json_t *make_type(struct evolution *e, struct column_type type)
{
	int32_t id = e->table->last_id;

	switch (type.kind) {
	case COLUMN_STRUCT:
		return json_pack("{s:s, s:[]}", "type", "struct", "fields");
	case COLUMN_LIST:
		e->table->last_id += 1;
		return json_pack("{s:s, s:i, s:b}", "type", "list", "element-id", id + 1, "element-required", false);
	case COLUMN_MAP:
		e->table->last_id += 2;
		return json_pack("{s:s, s:i, s:i, s:b}", "type", "map", "key-id", id + 1, "value-id", id + 2,
				 "value-required", false);
	default:
		return json_string(type.name);
	}
}

/* Makes the holder's member of this key fit for the type. */
static int evolve_type(struct evolution *e, json_t *holder, const char *key, const json_t *type, int depth)
{
	const struct column_type wanted = columns_parse_type(type);

	if (wanted.kind == COLUMN_UNKNOWN || depth > ROW_DEPTH_MAX)
		return refuse(e, "a type is unknown or nested too deeply: ", wanted.name);
	if (!json_object_get(holder, key) || is_wider(wanted, columns_parse_type(json_object_get(holder, key))))
		json_object_set_new(holder, key, make_type(e, wanted));
	json_t *own = json_object_get(holder, key);

	if (columns_parse_type(own).kind != wanted.kind)
		return OK;
	if (wanted.kind == COLUMN_STRUCT)
		return evolve_fields(e, json_object_get(own, "fields"), json_object_get(type, "fields"), depth);
	if (wanted.kind == COLUMN_LIST)
		return evolve_type(e, own, "element", json_object_get(type, "element"), depth + 1);
	if (wanted.kind != COLUMN_MAP)
		return OK;
	/* Iceberg lets no key be changed. */
	int error = json_object_get(own, "key") ? OK :
						  evolve_type(e, own, "key", json_object_get(type, "key"), depth + 1);

	return error != OK ? error : evolve_type(e, own, "value", json_object_get(type, "value"), depth + 1);
}

/* Of a type, a field, or an array of fields. */
static size_t count_primitives(const json_t *node)
{
	static const char *const inner[] = { "fields", "element", "key", "value" };
	size_t count = json_is_string(node);

	for (size_t i = 0; i < json_array_size(node); i++)
		count += count_primitives(json_object_get(json_array_get(node, i), "type"));
	for (size_t i = 0; json_is_object(node) && i < sizeof inner / sizeof inner[0]; i++)
		count += count_primitives(json_object_get(node, inner[i]));
	return count;
}

/* NOLINTEND(misc-no-recursion) */

static bool has_too_many(const json_t *columns, char *why)
{
	if (count_primitives(columns) <= ROW_COLUMNS_MAX - COLUMNS_OWN_MAX)
		return false;
	(void)snprintf(why, CHANNEL_WHY_BYTES, "the table would have more than %d columns from values",
		       ROW_COLUMNS_MAX - COLUMNS_OWN_MAX);
	return true;
}

int columns_evolve(struct table_columns *table, const json_t *fields, bool with_all, char *why)
{
	struct evolution e = { table, with_all, why };
	int32_t last_id = table->last_id;
	int error = evolve_fields(&e, table->fields, fields, 0);

	if (error != OK)
		return error;
	return table->last_id > last_id && has_too_many(table->fields, why) ? E_BAD : OK;
}
