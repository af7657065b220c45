/* columns.c - see columns.h. */
#include "channel/decoder/columns.h"

#include <stdio.h>

#include "base/crc32c.h"
#include "base/strings.h"
#include "lake/row.h"
#include "schema/protocol.h"

#define NAME_SEPARATORS "_-. "
#define SECOND_MARK "__"		/* between the name of a column and the type of its second */

struct evolution {
	struct table_columns *table;
	bool with_all;
	const json_t *misfit;		/* may be NULL */
	bool keeps_raw_times;		/* in the columns that are added now */
	char *why;
};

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

enum likeness { LIKE_NOTHING, LIKE_FORMER_NAME, LIKE_PRESENT_NAME };

/* Engines ignore case, and Trino and Athena store every name in lower case. */
static enum likeness compare_names(const json_t *column, const char *name)
{
	const char *former;
	json_t *value;

	if (str_is_nocase(str_of(name), columns_get_name(column)))
		return LIKE_PRESENT_NAME;
	json_object_foreach(json_object_get(column, COLUMN_FORMER_NAMES), former, value)
		if (str_is_nocase(str_of(name), former))
			return LIKE_FORMER_NAME;
	return LIKE_NOTHING;
}

/*
 * Returns the column whose name matches `name` with exactly this likeness. Returns -1 if there is none, if there are
 * several, or if another field matches that column at least as well.
 */
static int find_alike(const json_t *columns, const json_t *fields, const char *name, enum likeness likeness)
{
	int found = -1;

	for (size_t i = 0; i < json_array_size(columns); i++) {
		if (compare_names(json_array_get(columns, i), name) != likeness)
			continue;
		if (found >= 0)
			return -1;
		found = (int)i;
	}
	for (size_t i = 0; found >= 0 && i < json_array_size(fields); i++) {
		const char *other = columns_get_name(json_array_get(fields, i));
		const json_t *column = json_array_get(columns, (size_t)found);

		if (strcmp(other, name) != 0 && compare_names(column, other) >= likeness)
			return -1;
	}
	return found;
}

int columns_find(const json_t *columns, const json_t *fields, const char *name)
{
	int index = find_exactly(columns, name);

	if (index >= 0)
		return index;
	json_t *second = make_second_name(name);

	/* A field that has got a column with a suffix keeps it, since queries may use that one by now. */
	index = find_alike(columns, NULL, json_string_value(second), LIKE_PRESENT_NAME);
	if (index < 0)
		index = find_alike(columns, fields, name, LIKE_PRESENT_NAME);
	if (index < 0)
		index = find_alike(columns, fields, json_string_value(second), LIKE_FORMER_NAME);
	if (index < 0)
		index = find_alike(columns, fields, name, LIKE_FORMER_NAME);
	json_decref(second);
	return index;
}

bool columns_look_alike(const char *a, const char *b)
{
	for (;; a++, b++) {
		a += strspn(a, NAME_SEPARATORS);
		b += strspn(b, NAME_SEPARATORS);
		if (ascii_lower(*a) != ascii_lower(*b))
			return false;
		if (!*a)
			return true;
	}
}

/* Appends a name such as list_decimal_12_4. A time that its column does not hold stays a number or a string. */
static void put_type_name(const json_t *type, bool keeps_raw_times, struct buf *out)
{
	for (int depth = 0; type && depth <= ROW_DEPTH_MAX; depth++) {
		struct column_type parsed = columns_parse_type(type);
		const char *key = columns_parse_type(json_object_get(type, "key")).name;

		if (depth > 0)
			buf_u8(out, '_');
		for (const char *at = (keeps_raw_times ? parsed : columns_choose_type(parsed)).name; *at; at++)
			if (!strchr(" )]", *at))
				buf_u8(out, (uint8_t)(strchr("(,[", *at) ? '_' : *at));
		if (parsed.kind == COLUMN_MAP) {
			buf_u8(out, '_');
			buf_put(out, key, strcspn(key, "(["));
		}
		type = json_object_get(type, parsed.kind == COLUMN_MAP ? "value" : "element");
	}
}

/* A new string. */
static json_t *name_second_column(const json_t *column, const json_t *type, enum column_fit fit)
{
	struct buf text;

	buf_init(&text, SIZE_MAX / 4);
	buf_put_str(&text, str_of(columns_get_name(column)));
	buf_put_str(&text, STR(SECOND_MARK));
	put_type_name(type, fit != FITS_NEVER, &text);
	json_t *name = json_stringn_nocheck((const char *)text.p, text.len);

	buf_release(&text);
	return name;
}

int columns_find_second(const json_t *columns, const json_t *column, const json_t *type, enum column_fit fit)
{
	json_t *name = name_second_column(column, type, fit);
	int index = columns_find(columns, NULL, json_string_value(name));

	json_decref(name);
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
		enum column_kind kind = columns_choose_type(columns_parse_type(json_object_get(field, "type"))).kind;
		bool is_timestamp = kind == COLUMN_TIMESTAMP || kind == COLUMN_TIMESTAMPTZ;

		if (is_timestamp && (str_is(rest, "_day") || str_is(rest, "_hour")))
			return true;
	}
	return false;
}

static bool is_taken(const json_t *columns, const char *name, bool is_top)
{
	static const char *const own[] = {
		"kafka_partition",
		"kafka_offset",
		"kafka_timestamp",
		"kafka_key",
		"kafka_headers",
		"kafka_value",
		"kafka_tombstone",
		"kafka_timestamp_day",
		"kafka_timestamp_hour",
		"kafka_value_type",
		"kafka_key_fields",
		"kafka_generation",
		/* Spark and Trino refuse to read, or to delete from, a table that has one of their metadata columns. */
		"_file",
		"_pos",
		"_deleted",
		"_spec_id",
		"_partition",
		"_change_type",
		"_change_ordinal",
		"_commit_snapshot_id",
		"_row_id",
		"_last_updated_sequence_number",
		"$path",
		"$partition",
		"$file_modified_time",
		"$row_id",
		"$last_updated_sequence_number",
	};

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

/* Finds the column of this name, or adds it without a type. */
static int ensure_column(struct evolution *e, json_t *columns, const json_t *fields, const char *name, int depth,
			 json_t **ret)
{
	int index = columns_find(columns, fields, name);

	if (index >= 0) {
		*ret = json_array_get(columns, (size_t)index);
		return OK;
	}
	json_t *chosen = choose_name(columns, fields, name, depth == 0);

	if (!chosen)
		return refuse(e, "both possible column names for this field are already in use: ", name);
	*ret = json_pack("{s:i, s:o, s:b}", "id", ++e->table->last_id, "name", chosen, "required", false);
	json_array_append_new(columns, *ret);
	return OK;
}

static int evolve_second_column(struct evolution *e, json_t *columns, const json_t *fields, const json_t *first,
				const json_t *type, int depth)
{
	enum column_fit fit = columns_judge_fit(type, json_object_get(first, "type"));
	json_t *name = name_second_column(first, type, fit), *second;
	bool kept_raw_times = e->keeps_raw_times;
	int error = ensure_column(e, columns, fields, json_string_value(name), depth, &second);

	json_decref(name);
	e->keeps_raw_times = fit != FITS_NEVER;
	if (error == OK)
		error = evolve_type(e, second, "type", type, depth + 1);
	e->keeps_raw_times = kept_raw_times;
	return error;
}

static int evolve_field(struct evolution *e, json_t *columns, const json_t *fields, const json_t *field, int depth)
{
	const json_t *type = json_object_get(field, "type");
	json_t *column;
	int error = ensure_column(e, columns, fields, columns_get_name(field), depth, &column);

	if (error != OK)
		return error;
	const json_t *own = json_object_get(column, "type");

	if (own && columns_judge_fit(type, own) == FITS_NEVER)
		return evolve_second_column(e, columns, fields, column, type, depth);
	error = evolve_type(e, column, "type", type, depth + 1);
	if (error != OK || columns_judge_fit(type, json_object_get(column, "type")) == FITS_ALWAYS)
		return error;
	/* A second column that exists grows with the first. */
	if (field == e->misfit || columns_find_second(columns, column, type, FITS_SOMETIMES) >= 0)
		return evolve_second_column(e, columns, fields, column, type, depth);
	return OK;
}

static int evolve_fields(struct evolution *e, json_t *columns, const json_t *fields, int depth)
{
	for (size_t i = 0; i < json_array_size(fields); i++) {
		const json_t *field = json_array_get(fields, i);
		bool is_needed = e->with_all || !json_is_true(json_object_get(field, SCHEMA_ON_DEMAND));

		if (!is_needed && columns_find(columns, fields, columns_get_name(field)) < 0)
			continue;
		int error = evolve_field(e, columns, fields, field, depth);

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
	if (!json_object_get(holder, key))
		json_object_set_new(holder, key,
				    make_type(e, e->keeps_raw_times ? wanted : columns_choose_type(wanted)));
	else if (columns_is_wider(wanted, columns_parse_type(json_object_get(holder, key))))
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

static int evolve_table(struct evolution *e, const json_t *fields)
{
	int32_t last_id = e->table->last_id;
	int error = evolve_fields(e, e->table->fields, fields, 0);

	if (error != OK)
		return error;
	return e->table->last_id > last_id && has_too_many(e->table->fields, e->why) ? E_BAD : OK;
}

int columns_evolve(struct table_columns *table, const json_t *fields, bool with_all, char *why)
{
	return evolve_table(&(struct evolution){ table, .with_all = with_all, .why = why }, fields);
}

int columns_evolve_for_misfit(struct table_columns *table, const json_t *fields, const json_t *misfit, char *why)
{
	return evolve_table(&(struct evolution){ table, .misfit = misfit, .why = why }, fields);
}
