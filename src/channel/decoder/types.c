/* types.c - see types.h. */
#include "channel/decoder/types.h"

#include "base/minmax.h"
#include "base/strings.h"
#include "lake/row.h"
#include "schema/protocol.h"

#define FIXED_BYTES_MAX (1 << 30)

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
			return (struct column_type){ COLUMN_DECIMAL, 16, precision, scale, .name = name };
	}
	return (struct column_type){ .name = name };
}

static struct column_type find_kind(enum column_kind kind)
{
	size_t i = 0;

	while (known[i].kind != kind)
		i++;
	return known[i];
}

/* Parses a type's name such as "long as timestamp-millis". */
static struct column_type parse_time(const char *name)
{
	static const struct {
		const char *name;
		enum column_kind kind;
		int64_t unit_us;
	} times[] = {
		{ "date", COLUMN_DATE, 0 },
		{ "time-millis", COLUMN_TIME, 1000 },
		{ "time-micros", COLUMN_TIME, 1 },
		{ "timestamp-millis", COLUMN_TIMESTAMP, 1000 },
		{ "timestamp-micros", COLUMN_TIMESTAMP, 1 },
		{ "timestamptz-millis", COLUMN_TIMESTAMPTZ, 1000 },
		{ "timestamptz-micros", COLUMN_TIMESTAMPTZ, 1 },
	};
	static const enum column_kind carriers[] = { COLUMN_INT, COLUMN_LONG, COLUMN_STRING };

	for (size_t i = 0; i < sizeof carriers / sizeof carriers[0]; i++) {
		struct column_type type = find_kind(carriers[i]);
		struct str rest = str_of(name);

		if (!str_skip_prefix(&rest, type.name) || !str_skip_prefix(&rest, SCHEMA_AS_TIME))
			continue;
		for (size_t k = 0; k < sizeof times / sizeof times[0]; k++) {
			type.time_kind = times[k].kind;
			type.time_unit_us = times[k].unit_us;
			if (str_is(rest, times[k].name))
				return type;
		}
	}
	return (struct column_type){ .name = name };
}

struct column_type columns_parse_type(const json_t *type)
{
	const char *name = json_string_value(json_is_object(type) ? json_object_get(type, "type") : type);

	for (size_t i = 0; name && i < sizeof known / sizeof known[0]; i++)
		if (strcmp(known[i].name, name) == 0 && json_is_object(type) == (known[i].kind >= COLUMN_STRUCT))
			return known[i];
	if (!name || json_is_object(type))
		return (struct column_type){ .name = "unknown" };
	return strstr(name, SCHEMA_AS_TIME) ? parse_time(name) : parse_parameters(name);
}

struct column_type columns_choose_type(struct column_type field)
{
	return field.time_kind == COLUMN_UNKNOWN ? field : find_kind(field.time_kind);
}

bool columns_is_wider(struct column_type type, struct column_type old)
{
	if (old.kind == COLUMN_INT)
		return type.kind == COLUMN_LONG;
	if (old.kind == COLUMN_FLOAT)
		return type.kind == COLUMN_DOUBLE;
	if (old.kind != COLUMN_DECIMAL || type.kind != COLUMN_DECIMAL)
		return false;
	return type.scale == old.scale && type.precision > old.precision;
}

static bool is_exact_number(enum column_kind kind)
{
	return kind == COLUMN_INT || kind == COLUMN_LONG || kind == COLUMN_DECIMAL;
}

static bool is_real(enum column_kind kind)
{
	return kind == COLUMN_FLOAT || kind == COLUMN_DOUBLE;
}

/* A column without a zone has the time in UTC, as Iceberg's sink writes it. */
static bool are_timestamps(enum column_kind a, enum column_kind b)
{
	return (a == COLUMN_TIMESTAMP || a == COLUMN_TIMESTAMPTZ) && (b == COLUMN_TIMESTAMP || b == COLUMN_TIMESTAMPTZ);
}

bool columns_have_same_form(struct column_type from, struct column_type to)
{
	if (from.kind == COLUMN_STRING && to.kind == COLUMN_BINARY)
		return true;
	if (are_timestamps(from.kind, to.kind))
		return true;
	return from.kind == to.kind && from.bytes == to.bytes && from.scale == to.scale &&
	       from.precision <= to.precision;
}

static bool may_convert(struct column_type from, struct column_type to)
{
	if (from.time_kind != COLUMN_UNKNOWN && from.time_kind == to.kind)
		return true;
	if (are_timestamps(from.time_kind, to.kind))
		return true;
	if (from.kind == COLUMN_DOUBLE && to.kind == COLUMN_DECIMAL)
		return true;
	if (is_exact_number(from.kind) && is_exact_number(to.kind))
		return true;
	if (is_real(to.kind))
		return is_real(from.kind) || from.kind == COLUMN_INT || from.kind == COLUMN_LONG;
	if (to.kind == COLUMN_STRING)
		return from.kind == COLUMN_BINARY || from.kind == COLUMN_UUID;
	if (to.kind == COLUMN_BINARY)
		return from.kind == COLUMN_FIXED;
	return to.kind == COLUMN_UUID && from.kind == COLUMN_STRING;
}

/* NOLINTBEGIN(misc-no-recursion): at most ROW_DEPTH_MAX deep */

static enum column_fit judge_fit(const json_t *type, const json_t *own, int depth);

static enum column_fit judge_part(const json_t *type, const json_t *own, const char *key, int depth)
{
	return judge_fit(json_object_get(type, key), json_object_get(own, key), depth + 1);
}

static enum column_fit judge_fit(const json_t *type, const json_t *own, int depth)
{
	struct column_type from = columns_parse_type(type), to = columns_parse_type(own);

	if (from.kind == COLUMN_UNKNOWN || depth > ROW_DEPTH_MAX)
		return FITS_NEVER;
	if (!columns_have_same_form(from, to))
		return may_convert(from, to) ? FITS_SOMETIMES : FITS_NEVER;
	if (from.kind == COLUMN_LIST)
		return judge_part(type, own, "element", depth);
	if (from.kind != COLUMN_MAP)
		return FITS_ALWAYS;
	/* Keys that differ only in case would become equal. */
	if (columns_parse_type(json_object_get(own, "key")).kind == COLUMN_UUID)
		return FITS_NEVER;
	enum column_fit keys = judge_part(type, own, "key", depth), values = judge_part(type, own, "value", depth);

	return min(keys, values);
}

/* NOLINTEND(misc-no-recursion) */

enum column_fit columns_judge_fit(const json_t *type, const json_t *own)
{
	return judge_fit(type, own, 0);
}

bool columns_were_kept_apart(const json_t *type, const json_t *own)
{
	for (int depth = 0; depth <= ROW_DEPTH_MAX; depth++) {
		enum column_kind from = columns_choose_type(columns_parse_type(type)).kind;
		enum column_kind to = columns_parse_type(own).kind;

		if (from != to)
			return are_timestamps(from, to) || (from == COLUMN_DOUBLE && to == COLUMN_DECIMAL);
		if (from != COLUMN_LIST && from != COLUMN_MAP)
			return false;
		const char *key = from == COLUMN_LIST ? "element" : "value";

		type = json_object_get(type, key);
		own = json_object_get(own, key);
	}
	return false;
}
