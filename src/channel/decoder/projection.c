/* projection.c - see projection.h. */
#include "channel/decoder/projection.h"

#include <float.h>
#include <math.h>
#include <stdio.h>

#include "base/be.h"
#include "base/mem.h"
#include "base/strings.h"
#include "base/utf8.h"
#include "channel/decoder/columns.h"
#include "lake/row.h"
#include "schema/decimal.h"
#include "schema/primitive.h"
#include "schema/protocol.h"

#define COUNT_BYTES 4
#define PATH_BYTES 200

struct step {				/* a value of the schema */
	struct column_type from, to;	/* `to` is COLUMN_UNKNOWN if it has no column; its name is not kept */
	bool is_required;
	bool is_copied;			/* with all its parts */
	bool may_demand;		/* it is on demand, and has no column */
	struct step *parts;
	size_t parts_n;
	int *sources;			/* of a struct: for each column, the index of its part, or -1 */
	size_t columns_n;
	struct bytes *values;		/* of a struct: where its parts are in the row at hand */
	const struct step *parent;
	const char *name;		/* NULL: it is no field */
};

struct projection {
	json_t *fields;
	struct step root;
};

/* NOLINTBEGIN(misc-no-recursion): at most ROW_DEPTH_MAX deep */

static int print_path(const struct step *step, char *ret)
{
	int len = step->parent ? print_path(step->parent, ret) : 0;

	if (step->name && len < PATH_BYTES)
		len += snprintf(ret + len, PATH_BYTES, "%s%.100s", len > 0 ? "." : "", step->name);
	return len;
}

static int refuse(const struct step *step, char *why, const char *reason)
{
	int len = print_path(step, why);

	(void)snprintf(why + len, CHANNEL_WHY_BYTES - (size_t)len, "%s%.280s", len > 0 ? ": " : "", reason);
	return E_BAD;
}

/* ---- planning ---- */

static bool is_exact_number(enum column_kind kind)
{
	return kind == COLUMN_INT || kind == COLUMN_LONG || kind == COLUMN_DECIMAL;
}

static bool is_real(enum column_kind kind)
{
	return kind == COLUMN_FLOAT || kind == COLUMN_DOUBLE;
}

static bool has_same_form(struct column_type from, struct column_type to)
{
	if (from.kind == COLUMN_STRING && to.kind == COLUMN_BINARY)
		return true;
	return from.kind == to.kind && from.bytes == to.bytes && from.scale == to.scale &&
	       from.precision <= to.precision;
}

static bool may_convert(struct column_type from, struct column_type to)
{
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

static int plan_value(struct step *step, const json_t *type, const json_t *own, int depth, char *why);

static void add_parts(struct step *step, size_t n)
{
	step->parts = mem_alloc(n * sizeof *step->parts);
	step->parts_n = n;
	for (size_t i = 0; i < n; i++)
		step->parts[i].parent = step;
}

static int plan_missing_columns(struct step *step, const json_t *columns, char *why)
{
	char reason[CHANNEL_WHY_BYTES];

	for (size_t i = 0; i < step->columns_n; i++) {
		const json_t *column = json_array_get(columns, i);

		step->is_copied &= step->sources[i] == (int)i;
		if (step->sources[i] >= 0 || !json_is_true(json_object_get(column, "required")))
			continue;
		(void)snprintf(reason, sizeof reason, "the table requires the column %.200s, which the schema lacks",
			       columns_get_name(column));
		return refuse(step, why, reason);
	}
	return OK;
}

static int plan_struct(struct step *step, const json_t *fields, const json_t *columns, int depth, char *why)
{
	add_parts(step, json_array_size(fields));
	step->values = mem_alloc(step->parts_n * sizeof *step->values);
	step->columns_n = json_array_size(columns);
	step->sources = mem_alloc(step->columns_n * sizeof *step->sources);
	memset(step->sources, -1, step->columns_n * sizeof *step->sources);
	for (size_t i = 0; i < step->parts_n; i++) {
		const json_t *field = json_array_get(fields, i);
		struct step *part = &step->parts[i];
		int index = columns_find(columns, part->name = columns_get_name(field));
		const json_t *column = index >= 0 ? json_array_get(columns, (size_t)index) : NULL;

		if (column && step->sources[index] >= 0)
			return refuse(part, why, "two fields of the schema would go to one column");
		if (column)
			step->sources[index] = (int)i;
		part->is_required = json_is_true(json_object_get(column, "required"));
		part->may_demand = !column && json_is_true(json_object_get(field, SCHEMA_ON_DEMAND));
		if (plan_value(part, json_object_get(field, "type"), json_object_get(column, "type"), depth + 1, why))
			return E_BAD;
		step->is_copied &= part->is_copied && !part->is_required;
	}
	return plan_missing_columns(step, columns, why);
}

static int plan_element(struct step *part, const json_t *type, const json_t *own, const char *key, int depth,
			char *why)
{
	char required[32];

	(void)snprintf(required, sizeof required, "%s-required", key);
	part->is_required = json_is_true(json_object_get(own, required));
	return plan_value(part, json_object_get(type, key), json_object_get(own, key), depth + 1, why);
}

static int plan_elements(struct step *step, const json_t *type, const json_t *own, int depth, char *why)
{
	bool is_map = step->from.kind == COLUMN_MAP;

	add_parts(step, is_map ? 2 : 1);
	if (plan_element(&step->parts[0], type, own, is_map ? "key" : "element", depth, why) != OK)
		return E_BAD;
	if (is_map && plan_element(&step->parts[1], type, own, "value", depth, why) != OK)
		return E_BAD;
	/* Keys that differ only in case would become equal. */
	if (is_map && step->parts[0].to.kind == COLUMN_UUID)
		return refuse(step, why, "the keys of a map cannot be converted to uuid");
	for (size_t i = 0; i < step->parts_n; i++)
		step->is_copied &= step->parts[i].is_copied && !step->parts[i].is_required;
	return OK;
}

/* `own` is the type of the column, or NULL. */
static int plan_value(struct step *step, const json_t *type, const json_t *own, int depth, char *why)
{
	char reason[CHANNEL_WHY_BYTES];

	step->from = columns_parse_type(type);
	step->to = columns_parse_type(own);
	if (step->from.kind == COLUMN_UNKNOWN || depth > ROW_DEPTH_MAX)
		return refuse(step, why, "its type is unknown or nested too deeply");
	step->is_copied = has_same_form(step->from, step->to);
	if (own && !step->is_copied && !may_convert(step->from, step->to)) {
		(void)snprintf(reason, sizeof reason, "the schema has %.50s, but the column is %.50s", step->from.name,
			       step->to.name);
		return refuse(step, why, reason);
	}
	step->to.name = NULL;
	if (step->from.kind == COLUMN_STRUCT)
		return plan_struct(step, json_object_get(type, "fields"), json_object_get(own, "fields"), depth, why);
	if (step->from.kind == COLUMN_LIST || step->from.kind == COLUMN_MAP)
		return plan_elements(step, type, own, depth, why);
	return OK;
}

static void release_step(struct step *step)
{
	for (size_t i = 0; i < step->parts_n; i++)
		release_step(&step->parts[i]);
	mem_free(step->parts);
	mem_free(step->sources);
	mem_free(step->values);
}

struct projection *projection_new(json_t *fields, const json_t *columns, char *why)
{
	struct projection *projection = mem_alloc(sizeof *projection);

	projection->fields = json_incref(fields);
	projection->root.is_copied = true;
	if (plan_struct(&projection->root, fields, columns, 0, why) == OK)
		return projection;
	projection_free(projection);
	return NULL;
}

void projection_free(struct projection *projection)
{
	if (!projection)
		return;
	release_step(&projection->root);
	json_decref(projection->fields);
	mem_free(projection);
}

bool projection_is_identity(const struct projection *projection)
{
	return projection->root.is_copied;
}

bool projection_drops_all(const struct projection *projection)
{
	for (size_t i = 0; i < projection->root.parts_n; i++)
		if (projection->root.parts[i].to.kind != COLUMN_UNKNOWN)
			return false;
	return projection->root.parts_n > 0;
}

/* ---- measuring ---- */

static bool skip_bytes(struct bytes *rest, uint32_t len)
{
	if (len > (uint32_t)rest->len)
		return false;
	*rest = (struct bytes){ rest->p + len, rest->len - (int32_t)len };
	return true;
}

static bool take_count(struct bytes *rest, uint32_t *ret)
{
	if (rest->len < COUNT_BYTES)
		return false;
	memcpy(ret, rest->p, COUNT_BYTES);
	return skip_bytes(rest, COUNT_BYTES);
}

static bool skip_value(const struct step *step, struct bytes *rest)
{
	uint32_t count = 1;

	if (!skip_bytes(rest, 1))
		return false;
	if (rest->p[-1] == ROW_NULL)
		return true;
	if (step->from.bytes > 0)
		return skip_bytes(rest, step->from.bytes);
	if (step->from.kind != COLUMN_STRUCT && !take_count(rest, &count))
		return false;
	if (step->from.kind < COLUMN_STRUCT)
		return skip_bytes(rest, count);
	while (count-- > 0)
		for (size_t i = 0; i < step->parts_n; i++)
			if (!skip_value(&step->parts[i], rest))
				return false;
	return true;
}

static bool take_value(const struct step *step, struct bytes *rest, struct bytes *ret)
{
	*ret = *rest;
	bool is_whole = skip_value(step, rest);

	ret->len -= rest->len;
	return is_whole;
}

/* ---- converting values that have been measured ---- */

static __int128 read_exact(struct column_type type, const uint8_t *p)
{
	int32_t small;
	int64_t large;

	if (type.kind == COLUMN_DECIMAL)
		return (__int128)((unsigned __int128)be64_get(p) << 64 | be64_get(p + 8));
	if (type.kind == COLUMN_INT) {
		memcpy(&small, p, sizeof small);
		return small;
	}
	memcpy(&large, p, sizeof large);
	return large;
}

static bool put_exact(const struct step *step, const uint8_t *p, struct buf *out)
{
	__int128 number = read_exact(step->from, p);
	int more_places = step->to.scale - step->from.scale;

	/* Clang calls a function of its own runtime library for __builtin_mul_overflow() on this type. */
	if (more_places > 0) {
		const __int128 limit = decimal_power_of_ten(COLUMN_PRECISION_MAX - more_places);

		if (number >= limit || number <= -limit)
			return false;
		number *= decimal_power_of_ten(more_places);
	} else if (more_places < 0) {
		if (number % decimal_power_of_ten(-more_places) != 0)
			return false;
		number /= decimal_power_of_ten(-more_places);
	}
	if (step->to.kind != COLUMN_DECIMAL) {
		buf_put(out, &number, step->to.bytes);
		return step->to.kind == COLUMN_INT ? number == (int32_t)number : number == (int64_t)number;
	}
	const __int128 limit = decimal_power_of_ten(step->to.precision);

	buf_be64(out, (uint64_t)((unsigned __int128)number >> 64));
	buf_be64(out, (uint64_t)number);
	return number < limit && number > -limit;
}

static bool put_real(const struct step *step, const uint8_t *p, struct buf *out)
{
	double number;
	float small;

	if (step->from.kind == COLUMN_FLOAT) {
		memcpy(&small, p, sizeof small);
		number = small;
	} else if (step->from.kind == COLUMN_DOUBLE) {
		memcpy(&number, p, sizeof number);
	} else {
		number = (double)read_exact(step->from, p);
		if ((__int128)number != read_exact(step->from, p))
			return false;
	}
	if (step->to.kind == COLUMN_DOUBLE) {
		buf_put(out, &number, sizeof number);
		return true;
	}
	if (isfinite(number) && fabs(number) > FLT_MAX)
		return false;
	small = (float)number;
	buf_put(out, &small, sizeof small);
	return isnan(number) || small == number;
}

static bool put_bytes(const struct step *step, struct bytes value, struct buf *out)
{
	char text[PRIMITIVE_UUID_CHARS + 1];
	uint8_t uuid[16] = { 0 };

	if (step->from.bytes == 0)
		(void)skip_bytes(&value, COUNT_BYTES);
	if (step->to.kind == COLUMN_UUID) {
		bool is_valid = primitive_parse_uuid(str_of_bytes(value), uuid);

		buf_put(out, uuid, sizeof uuid);
		return is_valid;
	}
	if (step->from.kind == COLUMN_UUID) {
		primitive_format_uuid(value.p, text);
		value = bytes_of_str(str_of(text));
	}
	buf_put(out, &value.len, COUNT_BYTES);
	buf_put_str(out, str_of_bytes(value));
	return step->to.kind == COLUMN_BINARY || utf8_is_valid(str_of_bytes(value));
}

static int put_value(const struct step *step, struct bytes value, struct buf *out, char *why);

static int put_fields(const struct step *step, struct bytes rest, struct buf *out, char *why)
{
	for (size_t i = 0; i < step->parts_n; i++) {
		if (!take_value(&step->parts[i], &rest, &step->values[i]))
			return refuse(step, why, "the decoded row ends too early");
		if (step->parts[i].may_demand && step->values[i].p[0] != ROW_NULL) {
			(void)refuse(&step->parts[i], why, "a time is finer than a microsecond, and needs this column");
			return E_CONFLICT;
		}
	}
	if (rest.len > 0)
		return refuse(step, why, "the decoded row is too long");
	for (size_t i = 0; i < step->columns_n; i++) {
		int source = step->sources[i];

		if (source < 0) {
			buf_u8(out, ROW_NULL);
			continue;
		}
		int error = put_value(&step->parts[source], step->values[source], out, why);

		if (error != OK)
			return error;
	}
	return OK;
}

static int put_elements(const struct step *step, struct bytes rest, struct buf *out, char *why)
{
	uint32_t count = 0;
	struct bytes value;

	(void)take_count(&rest, &count);
	buf_put(out, &count, COUNT_BYTES);
	while (count-- > 0 && !out->bad) {
		for (size_t i = 0; i < step->parts_n; i++) {
			(void)take_value(&step->parts[i], &rest, &value);
			int error = put_value(&step->parts[i], value, out, why);

			if (error != OK)
				return error;
		}
	}
	return OK;
}

static int put_value(const struct step *step, struct bytes value, struct buf *out, char *why)
{
	bool is_null = value.p[0] == ROW_NULL, fits;

	if (is_null && step->is_required)
		return refuse(step, why, "it is null, but the table requires a value");
	if (is_null || step->is_copied) {
		buf_put(out, value.p, (size_t)value.len);
		return OK;
	}
	buf_u8(out, ROW_PRESENT);
	(void)skip_bytes(&value, 1);
	if (step->to.kind == COLUMN_STRUCT)
		return put_fields(step, value, out, why);
	if (step->to.kind > COLUMN_STRUCT)
		return put_elements(step, value, out, why);
	if (is_exact_number(step->to.kind))
		fits = put_exact(step, value.p, out);
	else if (is_real(step->to.kind))
		fits = put_real(step, value.p, out);
	else
		fits = put_bytes(step, value, out);
	return fits ? OK : refuse(step, why, "the type of its column cannot hold this value exactly");
}

/* NOLINTEND(misc-no-recursion) */

int projection_apply(const struct projection *projection, struct bytes row, struct buf *out, char *why)
{
	int error = put_fields(&projection->root, row, out, why);

	if (error == OK && out->bad)
		return refuse(&projection->root, why, "its row is too large");
	return error;
}
