/*
 * parquet_check.c - checks a row against its schema. It also refuses values that a reader would refuse, because one
 * such value makes a whole table unreadable.
 */
#include <stdio.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/utf8.h"
#include "lake/parquet_schema.h"
#include "lake/row.h"
#include "wire/cursor.h"

#define ROW_BYTES_MAX (1 << 30)		/* a page's size has 31 bits */
#define DAY_US INT64_C(86400000000)
#define ENDS_EARLY "the row ends within its value"

struct check {
	struct cursor in;
	const struct parquet_schema *schema;
	size_t values;			/* a null counts once for each primitive column within it */
	char *why;
};

static bool refuse(struct check *c, const struct parquet_field *field, const char *what)
{
	return parquet_blame_field(c->schema, field, what, c->why);
}

static unsigned __int128 power_of_ten(unsigned exponent)
{
	unsigned __int128 result = 1, factor = 10;

	for (; exponent > 0; exponent >>= 1, factor *= factor)
		if (exponent & 1)
			result *= factor;
	return result;
}

static bool fits_precision(const uint8_t *decimal, unsigned precision)
{
	unsigned __int128 value = (unsigned __int128)be64_get(decimal) << 64 | be64_get(decimal + 8);

	if (decimal[0] & 0x80)
		value = -value;
	return value < power_of_ten(precision);
}

static inline bool is_distant_time(const struct parquet_field *field, const uint8_t *p)
{
	if (field->type == FIELD_DATE)
		return (int32_t)le32_get(p) < ROW_FIRST_DAY || (int32_t)le32_get(p) > ROW_LAST_DAY;
	if (field->type != FIELD_TIMESTAMP && field->type != FIELD_TIMESTAMPTZ)
		return false;
	int64_t time_us = (int64_t)le64_get(p);

	return time_us < ROW_FIRST_DAY * DAY_US || time_us >= (ROW_LAST_DAY + 1) * DAY_US;
}

static inline bool check_primitive(struct check *c, const struct parquet_field *field)
{
	size_t len = field->row_bytes;

	if (len == 0) {
		if (cursor_left(&c->in) < ROW_LENGTH_BYTES)
			return refuse(c, field, ENDS_EARLY);
		len = le32_get(cursor_take(&c->in, ROW_LENGTH_BYTES));
	}
	const uint8_t *p = cursor_take(&c->in, len);

	c->values++;
	if (!p)
		return refuse(c, field, ENDS_EARLY);
	if (field->type == FIELD_STRING && !utf8_is_valid((struct str){ (const char *)p, (int32_t)len }))
		return refuse(c, field, "the string is not UTF-8");
	if (field->type == FIELD_BOOLEAN && *p > 1)
		return refuse(c, field, "the boolean is neither 0 nor 1");
	if (field->type == FIELD_TIME && le64_get(p) >= DAY_US)
		return refuse(c, field, "the time is not within a day");
	if (is_distant_time(field, p))
		return refuse(c, field, "the time is not within the years 1 to 9999");
	if (field->type == FIELD_DECIMAL && !fits_precision(p, field->precision))
		return refuse(c, field, "the decimal has more digits than the column");
	return true;
}

static bool check_nested(struct check *c, const struct parquet_field *field);

static inline bool check_value(struct check *c, const struct parquet_field *field)
{
	uint8_t marker;

	if (cursor_u8(&c->in, &marker) != OK)
		return refuse(c, field, ENDS_EARLY);
	if (marker == ROW_PRESENT)
		return field_is_primitive(field) ? check_primitive(c, field) : check_nested(c, field);
	if (marker != ROW_NULL)
		return refuse(c, field, "the value is marked as neither null nor present");
	if (field->is_required)
		return refuse(c, field, "it is required, and the value is null");
	c->values += field->columns_n;
	return true;
}

static bool check_children(struct check *c, const struct parquet_field *field)
{
	for (const struct parquet_field *child = field + 1; child < field + field->span; child += child->span)
		if (!check_value(c, child))
			return false;
	return true;
}

static bool check_nested(struct check *c, const struct parquet_field *field)
{
	if (field->type == FIELD_OMITTED)
		return refuse(c, field, "its type is not one of Iceberg's format 2");
	if (field->type == FIELD_STRUCT)
		return check_children(c, field);
	const uint8_t *p = cursor_take(&c->in, ROW_LENGTH_BYTES);

	if (!p)
		return refuse(c, field, ENDS_EARLY);
	uint32_t count = le32_get(p);

	if (count == 0)
		c->values += field->columns_n;
	for (uint32_t i = 0; i < count; i++) {
		if (!check_children(c, field))
			return false;
		/* A long list of null structs would otherwise take thousands of times its bytes in levels. */
		if (c->values > PARQUET_ROW_VALUES_MAX)
			return refuse(c, field, "the row has too many values");
	}
	return true;
}

bool parquet_check_row(const struct parquet_schema *schema, struct bytes row, char *why)
{
	if (row.len <= 0 || row.len > ROW_BYTES_MAX) {
		snprintf(why, PARQUET_WHY_BYTES, "the row is empty, or larger than 1 GiB");
		return false;
	}
	struct check c = { .in = cursor_of(row.p, (size_t)row.len), .schema = schema, .why = why };

	if (!check_children(&c, schema->fields))
		return false;
	if (cursor_left(&c.in) == 0)
		return true;
	snprintf(why, PARQUET_WHY_BYTES, "the row has bytes after its last column");
	return false;
}

/* Returns the end of a value that has been checked. */
static const uint8_t *skip_value(const struct parquet_field *field, const uint8_t *p)
{
	uint32_t count = 1;

	if (*p++ == ROW_NULL)
		return p;
	if (field_is_primitive(field))
		return p + (field->row_bytes > 0 ? field->row_bytes : ROW_LENGTH_BYTES + le32_get(p));
	if (field->type != FIELD_STRUCT) {
		count = le32_get(p);
		p += ROW_LENGTH_BYTES;
	}
	for (uint32_t i = 0; i < count; i++)
		for (const struct parquet_field *child = field + 1; child < field + field->span; child += child->span)
			p = skip_value(child, p);
	return p;
}

bool parquet_get_int64(const struct parquet_schema *schema, struct bytes row, size_t column, int64_t *ret)
{
	const struct parquet_field *field = &schema->fields[1];
	const uint8_t *p = row.p;

	for (size_t i = 0; i < column; i++, field += field->span)
		p = skip_value(field, p);
	must(field < schema->fields + schema->fields_n && field->row_bytes == sizeof *ret);
	if (*p == ROW_NULL)
		return false;
	*ret = (int64_t)le64_get(p + 1);
	return true;
}
