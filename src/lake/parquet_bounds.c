/* parquet_bounds.c - see parquet_bounds.h. A reader skips files by their bounds, so a wrong one hides rows. */
#include "lake/parquet_bounds.h"

#include "base/be.h"
#include "base/minmax.h"
#include "base/utf8.h"

#define FLOAT_INFINITY UINT32_C(0x7f800000)
#define DOUBLE_INFINITY UINT64_C(0x7ff0000000000000)
#define NEGATIVE_ZERO (-1)		/* as order_float() and order_double() map it */

_Static_assert(BOUND_BYTES < COLUMN_BOUND_BYTES, "a bound fits");

/* ---- collecting ---- */

/* Each is its own inverse. They put -0 below +0, as Iceberg does. */
static int32_t order_float(int32_t bits)
{
	return bits < 0 ? bits ^ INT32_MAX : bits;
}

static int64_t order_double(int64_t bits)
{
	return bits < 0 ? bits ^ INT64_MAX : bits;
}

/* False: it is not a number. */
static inline bool read_number(enum physical_type type, const uint8_t *p, int64_t *ret)
{
	switch (type) {
	case PHYSICAL_INT32:
		*ret = (int32_t)le32_get(p);
		return true;
	case PHYSICAL_INT64:
		*ret = (int64_t)le64_get(p);
		return true;
	case PHYSICAL_FLOAT:
		*ret = order_float((int32_t)le32_get(p));
		return (le32_get(p) & INT32_MAX) <= FLOAT_INFINITY;
	case PHYSICAL_DOUBLE:
		*ret = order_double((int64_t)le64_get(p));
		return (le64_get(p) & INT64_MAX) <= DOUBLE_INFINITY;
	default:
		*ret = *p;
		return true;
	}
}

static void add_numbers(struct bounds *bounds, const struct parquet_field *field, struct bytes values)
{
	int64_t lowest = bounds->has_value ? bounds->lowest.number : INT64_MAX;
	int64_t highest = bounds->has_value ? bounds->highest.number : INT64_MIN;
	int64_t nans = 0, number;

	for (size_t at = 0; at < (size_t)values.len; at += field->plain_bytes) {
		if (!read_number(field->physical, values.p + at, &number)) {
			nans++;
			continue;
		}
		lowest = min(lowest, number);
		highest = max(highest, number);
	}
	bounds->nans += nans;
	bounds->has_value = lowest <= highest;
	bounds->lowest.number = lowest;
	bounds->highest.number = highest;
}

/* `sign` is the bit to flip in the first byte, so that numbers in two's complement sort as bytes do. */
static inline int compare_prefix(const uint8_t *p, uint8_t len, const struct extreme *extreme, uint8_t sign)
{
	if (len > 0 && extreme->len > 0 && p[0] != extreme->bytes[0])
		return (p[0] ^ sign) - (extreme->bytes[0] ^ sign);
	return str_cmp((struct str){ (const char *)p, len },
		       (struct str){ (const char *)extreme->bytes, extreme->len });
}

static void keep_prefix(struct extreme *extreme, const uint8_t *p, uint8_t len)
{
	extreme->len = len;
	memcpy(extreme->bytes, p, len);
}

static void add_byte_strings(struct bounds *bounds, const struct parquet_field *field, struct bytes values)
{
	uint32_t header = field->plain_bytes > 0 ? 0 : ROW_LENGTH_BYTES;
	uint8_t sign = field->type == FIELD_DECIMAL ? 0x80 : 0;

	for (size_t at = 0; at < (size_t)values.len;) {
		uint32_t bytes = field_measure_plain(field, values.p + at);
		uint8_t len = (uint8_t)min(bytes - header, BOUND_BYTES + 1u);
		const uint8_t *p = values.p + at + header;

		if (!bounds->has_value || compare_prefix(p, len, &bounds->lowest, sign) < 0)
			keep_prefix(&bounds->lowest, p, len);
		if (!bounds->has_value || compare_prefix(p, len, &bounds->highest, sign) > 0)
			keep_prefix(&bounds->highest, p, len);
		bounds->has_value = true;
		at += bytes;
	}
}

static bool is_number(const struct parquet_field *field)
{
	return field->physical != PHYSICAL_BYTE_ARRAY && field->physical != PHYSICAL_FIXED;
}

void bounds_add(struct bounds *bounds, const struct parquet_field *field, struct bytes values)
{
	/* Iceberg's Java library compares UUIDs as signed numbers, and other readers as bytes. No bounds suit both. */
	if (field->type == FIELD_UUID)
		return;
	if (is_number(field))
		add_numbers(bounds, field, values);
	else
		add_byte_strings(bounds, field, values);
}

/* ---- truncating ---- */

static bool is_whole(const struct parquet_field *field, const struct column_bound *bound)
{
	return field->type != FIELD_STRING || utf8_is_valid((struct str){ (const char *)bound->bytes, bound->len });
}

static void truncate_lower(const struct parquet_field *field, struct column_bound *bound)
{
	bound->len = BOUND_BYTES;
	while (!is_whole(field, bound))
		bound->len--;
}

/* The longest prefix whose last byte can be raised and leaves a valid value. There may be none. */
static void truncate_upper(const struct parquet_field *field, struct column_bound *bound)
{
	for (bound->len = BOUND_BYTES; bound->len > 0; bound->len--) {
		uint8_t *last = &bound->bytes[bound->len - 1];

		if (*last == UINT8_MAX)
			continue;
		++*last;
		if (is_whole(field, bound))
			return;
	}
	bound->len = -1;
}

/* ---- the two forms ---- */

static struct parquet_bound encode_plain(const struct parquet_field *field, const struct extreme *extreme,
					 bool is_upper)
{
	struct parquet_bound bound = { .value.len = extreme->len, .is_exact = extreme->len <= BOUND_BYTES };
	int64_t number = extreme->number;

	if (is_number(field)) {
		if (field->type == FIELD_FLOAT)
			number = order_float((int32_t)number);
		if (field->type == FIELD_DOUBLE)
			number = order_double(number);
		bound.value.len = (int32_t)field->plain_bytes;
		memcpy(bound.value.bytes, &number, field->plain_bytes);
		return bound;
	}
	memcpy(bound.value.bytes, extreme->bytes, extreme->len);
	if (!bound.is_exact && is_upper)
		truncate_upper(field, &bound.value);
	else if (!bound.is_exact)
		truncate_lower(field, &bound.value);
	return bound;
}

/* Iceberg wants a decimal in big-endian order, with as few bytes as possible. */
static struct column_bound encode_for_iceberg(const struct parquet_field *field, const struct extreme *extreme,
					      bool is_upper)
{
	struct column_bound bound = encode_plain(field, extreme, is_upper).value;

	if (field->type != FIELD_DECIMAL)
		return bound;
	if (is_number(field)) {
		bound.len = sizeof extreme->number;
		be64_put(bound.bytes, (uint64_t)extreme->number);
	}
	while (bound.len > 1 && bound.bytes[0] == (bound.bytes[1] & 0x80 ? 0xff : 0))
		memmove(bound.bytes, bound.bytes + 1, (size_t)--bound.len);
	return bound;
}

static bool is_floating(const struct parquet_field *field)
{
	return field->type == FIELD_FLOAT || field->type == FIELD_DOUBLE;
}

void bounds_for_iceberg(const struct bounds *bounds, const struct parquet_field *field, struct column_statistics *ret)
{
	ret->nans = is_floating(field) ? bounds->nans : -1;
	ret->lower.len = ret->upper.len = -1;
	/* No engine filters by the values within lists and maps. */
	if (!bounds->has_value || field->repetition > 0)
		return;
	ret->lower = encode_for_iceberg(field, &bounds->lowest, false);
	ret->upper = encode_for_iceberg(field, &bounds->highest, true);
}

bool bounds_for_parquet(const struct bounds *bounds, const struct parquet_field *field, struct parquet_bound *ret_lower,
			struct parquet_bound *ret_upper)
{
	struct extreme lowest = bounds->lowest, highest = bounds->highest;

	/* Engines that sort NaN above all numbers would skip its rows. */
	if (!bounds->has_value || bounds->nans > 0)
		return false;
	/* Readers expect a fixed value to have its whole length. */
	if (field->plain_bytes > BOUND_BYTES)
		return false;
	/* Parquet's order does not tell the zeros apart, so its bounds must include both. */
	if (is_floating(field) && lowest.number == 0)
		lowest.number = NEGATIVE_ZERO;
	if (is_floating(field) && highest.number == NEGATIVE_ZERO)
		highest.number = 0;
	*ret_lower = encode_plain(field, &lowest, false);
	*ret_upper = encode_plain(field, &highest, true);
	return ret_upper->value.len >= 0;
}
