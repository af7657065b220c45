/* json_rows.c - JSON to rows. It checks types and required properties, and none of a schema's other conditions. */
#include "schema/helper/json_rows.h"

#include <ctype.h>
#include <float.h>
#include <stdio.h>
#include <stdlib.h>

#include "auth/encoding.h"
#include "base/iso_time.h"
#include "schema/decimal.h"
#include "schema/primitive.h"

#define DAY_S 86400
#define DATE_CHARS 10
#define MICROS_DIGITS 6
#define NANOS_DIGITS 9
#define TIME_TEXT_BYTES 64

static bool refuse_type(struct conversion *c, const struct shape *shape, const char *expected, const json_t *value)
{
	return shape_fail(c, shape, "expected %s, but it is %s", expected, format_describe_type(value));
}

/* ---- numbers ---- */

static bool write_double(struct conversion *c, const struct shape *shape, const char *text,
			 const struct decimal *number)
{
	double real;

	/* Any double keeps so few digits, which saves the slow check. */
	if (number->digits <= DBL_DIG && number->exponent > DBL_MIN_10_EXP && number->exponent < DBL_MAX_10_EXP)
		real = strtod(text, NULL);
	else if (!format_read_real(c, text, false, &real))
		return shape_fail(c, shape, "%s", c->why);
	return shape_put(c, &real, sizeof real);
}

static bool write_number(struct conversion *c, const struct shape *shape, const json_t *value)
{
	const char *text = exact_json_get_text(value);
	struct decimal number;
	__int128 unscaled = 0;

	if (!exact_json_get_decimal(value, &number))
		return refuse_type(c, shape, "a number", value);
	if (shape->kind == SHAPE_DOUBLE)
		return write_double(c, shape, text, &number);
	int64_t digits = number.digits > 0 ? number.exponent + shape->scale : 0;

	if (digits < number.digits)
		return shape_fail(c, shape, "%.100s has more than %d decimal places", text, shape->scale);
	if (digits > SHAPE_PRECISION_MAX)
		return shape_fail(c, shape, "%.100s is too large", text);
	for (int64_t i = 0; i < digits; i++)
		unscaled = unscaled * 10 + decimal_get_digit(&number, i);
	if (number.is_negative)
		unscaled = -unscaled;
	if (shape->kind == SHAPE_DECIMAL)
		return shape_put_decimal(c, shape, unscaled);
	if (shape->kind == SHAPE_INT && unscaled >= INT32_MIN && unscaled <= INT32_MAX)
		return shape_put(c, &(int32_t){ (int32_t)unscaled }, sizeof(int32_t));
	if (shape->kind == SHAPE_LONG && unscaled >= INT64_MIN && unscaled <= INT64_MAX)
		return shape_put(c, &(int64_t){ (int64_t)unscaled }, sizeof(int64_t));
	return shape_fail(c, shape, "%.100s is too large for %s", text, shape->kind == SHAPE_INT ? "an int" : "a long");
}

/* ---- strings ---- */

/* The seventh to ninth decimal places. False: a later one is not zero. */
static bool read_nanos(const char *text, int32_t *ret)
{
	const char *point = strchr(text, '.');
	size_t places = point ? strspn(point + 1, "0123456789") : 0;

	*ret = 0;
	for (size_t place = MICROS_DIGITS + 1; place <= NANOS_DIGITS; place++)
		*ret = *ret * 10 + (place <= places ? point[place] - '0' : 0);
	for (size_t place = NANOS_DIGITS + 1; place <= places; place++)
		if (point[place] != '0')
			return false;
	return true;
}

/* A time of day with an offset is converted to UTC. It is read on the second day, so that it stays positive. */
static bool write_time(struct conversion *c, const struct shape *shape, struct str text)
{
	char full[TIME_TEXT_BYTES];
	int len = snprintf(full, sizeof full, "%s%s", shape->kind == SHAPE_TIME ? "1970-01-02T" : "", text.p);
	int64_t micros;
	int32_t nanos;

	for (char *at = full; *at; at++)
		*at = (char)toupper((unsigned char)*at);
	if (len >= TIME_TEXT_BYTES || strlen(text.p) != (size_t)text.len || !read_nanos(full, &nanos) ||
	    !iso_time_parse(full, MICROS_DIGITS, &micros))
		return shape_fail(c, shape, "\"%.60s\" is not an RFC 3339 time with at most nanosecond precision",
				  text.p);
	return shape_put_time(c, shape, shape->kind == SHAPE_TIME ? micros % SHAPE_DAY_US : micros, nanos);
}

static bool write_date(struct conversion *c, const struct shape *shape, struct str text)
{
	int64_t seconds;

	if (text.len != DATE_CHARS || !iso_time_parse(text.p, 0, &seconds))
		return shape_fail(c, shape, "\"%.60s\" is not a date", text.p);
	return shape_put(c, &(int32_t){ (int32_t)(seconds / DAY_S) }, sizeof(int32_t));
}

static bool write_base64(struct conversion *c, const struct shape *shape, struct str text)
{
	size_t start = shape_begin_counted(c);
	uint8_t *room = buf_room(c->out, (size_t)text.len + 1);

	if (!room)
		return false;
	int32_t len = base64_decode(BASE64_STANDARD, text, room, (size_t)text.len + 1);

	if (len < 0)
		return shape_fail(c, shape, "it is not base64");
	c->out->len = start + (size_t)len;
	return shape_end_text(c, start);
}

static bool write_string(struct conversion *c, const struct shape *shape, const json_t *value)
{
	const struct str text = { json_string_value(value), (int32_t)json_string_length(value) };
	uint8_t uuid[16];

	if (!text.p)
		return refuse_type(c, shape, "a string", value);
	switch (shape->kind) {
	case SHAPE_STRING:
		return shape_put_binary(c, text.p, (size_t)text.len);
	case SHAPE_BINARY:
		return write_base64(c, shape, text);
	case SHAPE_DATE:
		return write_date(c, shape, text);
	case SHAPE_UUID:
		if (!primitive_parse_uuid(text, uuid))
			return shape_fail(c, shape, "\"%.60s\" is not a UUID", text.p);
		return shape_put(c, uuid, sizeof uuid);
	default:
		return write_time(c, shape, text);
	}
}

/* ---- nested values ---- */

/* NOLINTBEGIN(misc-no-recursion): shape_nest() limits the depth */

static bool write_value(struct conversion *c, const struct shape *shape, json_t *value);

/* It removes the known properties from the value, which has been written. */
static void note_unknown_property(struct conversion *c, const struct shape *shape, json_t *value)
{
	const char *name;
	json_t *member;

	for (size_t i = 0; i < shape->parts_n; i++)
		json_object_del(value, shape->parts[i]->name);
	json_object_foreach(value, name, member)
		if (!json_is_null(member) && !c->unknown_field[0])
			shape_note_unknown_field(c, shape, name[0] ? name : "\"\"");
}

static bool write_struct(struct conversion *c, const struct shape *shape, json_t *value)
{
	const json_t *required = shape->detail;

	if (!json_is_object(value))
		return refuse_type(c, shape, "an object", value);
	for (size_t i = 0; i < json_array_size(required); i++) {
		const char *name = json_string_value(json_array_get(required, i));

		if (name && !json_object_get(value, name))
			return shape_fail(c, shape, "the property %.200s is missing", name);
	}
	bool is_valid = shape_begin_struct(c, shape);
	size_t known = 0;

	for (size_t i = 0; is_valid && i < shape->parts_n; i++) {
		json_t *member = json_object_get(value, shape->parts[i]->name);

		known += member != NULL;
		is_valid = write_value(c, shape->parts[i], member);
	}
	if (is_valid && known < json_object_size(value))
		note_unknown_property(c, shape, value);
	return is_valid;
}

static bool write_list(struct conversion *c, const struct shape *shape, const json_t *value)
{
	if (!json_is_array(value))
		return refuse_type(c, shape, "an array", value);
	size_t start = shape_begin_counted(c);

	for (size_t i = 0; i < json_array_size(value); i++)
		if (!write_value(c, shape->parts[0], json_array_get(value, i)))
			return false;
	return shape_end_list(c, start, json_array_size(value));
}

/* The parser has left each key only once. */
static bool write_map(struct conversion *c, const struct shape *shape, json_t *value)
{
	const char *key;
	json_t *member;

	if (!json_is_object(value))
		return refuse_type(c, shape, "an object", value);
	size_t start = shape_begin_counted(c);

	json_object_foreach(value, key, member)
		if (!shape_put_binary(c, key, strlen(key)) || !write_value(c, shape->parts[1], member))
			return false;
	return shape_end_list(c, start, json_object_size(value));
}

static bool write_text(struct conversion *c, const json_t *value)
{
	size_t start = shape_begin_counted(c);

	exact_json_append(value, c->out);
	return shape_end_text(c, start);
}

/* value is NULL for a property that is missing. */
static bool write_value(struct conversion *c, const struct shape *shape, json_t *value)
{
	if (json_is_null(value) && shape->rule == JSON_NOT_NULL)
		return shape_fail(c, shape, "the schema does not allow null");
	if (!value || json_is_null(value))
		return shape_put_null(c, shape);
	switch (shape->kind) {
	case SHAPE_NULL:
		return refuse_type(c, shape, "null", value);
	case SHAPE_BOOLEAN:
		if (!json_is_boolean(value))
			return refuse_type(c, shape, "a boolean", value);
		return shape_put(c, &(uint8_t){ json_is_true(value) }, 1);
	case SHAPE_INT:
	case SHAPE_LONG:
	case SHAPE_DOUBLE:
	case SHAPE_DECIMAL:
		return write_number(c, shape, value);
	case SHAPE_JSON:
		return write_text(c, value);
	case SHAPE_STRUCT:
		return write_struct(c, shape, value);
	case SHAPE_LIST:
		return write_list(c, shape, value);
	case SHAPE_MAP:
		return write_map(c, shape, value);
	default:
		return write_string(c, shape, value);
	}
}

/* NOLINTEND(misc-no-recursion) */

bool write_json_row(void *documents, const struct shape *root, struct conversion *c)
{
	json_t *value = format_parse_input(c);
	bool is_valid = value && write_value(c, root, value);

	(void)documents;
	json_decref(value);
	return is_valid;
}
