/* avro_rows.c - Avro's binary encoding to rows. A shape's source is its type, and its detail the union with null. */
#include "schema/helper/avro_read.h"
#include "schema/helper/shape.h"

#define FIXED_BYTES_MAX 1024
#define MICROS_DIGITS 6

enum rule {
	READ_NOTHING,
	READ_BOOLEAN,
	READ_INT,
	READ_LONG,
	READ_MILLIS,
	READ_MICROS,
	READ_FOUR_BYTES,
	READ_EIGHT_BYTES,
	READ_STRING,
	READ_BYTES,
	READ_DECIMAL,
	READ_LONG_DECIMAL,
	READ_SYMBOL,
	READ_RECORD,
	READ_UNION,
	READ_ELEMENTS,
	READ_AS_JSON,
};

/* NOLINTBEGIN(misc-no-recursion): shape_nest() limits the depth */

/* ---- the columns ---- */

static struct shape *add_type(struct shaper *shaper, struct shape *parent, const char *name, const struct type *type);

static void set_rule(struct shape *shape, enum shape_kind kind, enum rule rule)
{
	shape->kind = kind;
	shape->rule = (int)rule;
}

/* Iceberg's format 2 has no nanoseconds, so they stay a number. */
static void describe_integer(struct shape *shape, const struct type *type)
{
	enum rule time_rule = type->digits == MICROS_DIGITS ? READ_MICROS : READ_MILLIS;

	if (type->logical == LOGICAL_DATE)
		set_rule(shape, SHAPE_DATE, READ_INT);
	else if (type->logical == LOGICAL_TIME)
		set_rule(shape, SHAPE_TIME, time_rule);
	else if (type->kind == AVRO_INT32)
		set_rule(shape, SHAPE_INT, READ_INT);
	else if (type->logical == LOGICAL_NONE || type->digits > MICROS_DIGITS)
		set_rule(shape, SHAPE_LONG, READ_LONG);
	else
		set_rule(shape, type->logical == LOGICAL_LOCAL ? SHAPE_TIMESTAMP : SHAPE_TIMESTAMPTZ, time_rule);
}

static void describe_binary(struct shape *shape, const struct type *type)
{
	if (type->logical == LOGICAL_DECIMAL && type->precision > SHAPE_PRECISION_MAX) {
		set_rule(shape, SHAPE_STRING, READ_LONG_DECIMAL);
		shape->scale = type->digits;
	} else if (type->logical == LOGICAL_DECIMAL) {
		set_rule(shape, SHAPE_DECIMAL, READ_DECIMAL);
		shape->precision = (int)type->precision;
		shape->scale = type->digits;
	} else if (type->kind == AVRO_FIXED && type->n > 0 && type->n <= FIXED_BYTES_MAX) {
		set_rule(shape, SHAPE_FIXED, READ_BYTES);
		shape->precision = (int)type->n;
	} else {
		set_rule(shape, SHAPE_BINARY, READ_BYTES);
	}
}

static const char *get_short_name(const struct type *type)
{
	const char *dot = strrchr(type->name, '.');

	return dot ? dot + 1 : type->name;
}

static const char *name_branch(const struct type *choice, size_t index)
{
	const char *name = get_short_name(choice->parts[index]);

	for (size_t i = 0; i < choice->n; i++)
		if (i != index && strcmp(get_short_name(choice->parts[i]), name) == 0)
			return choice->parts[index]->name;
	return name;
}

static bool describe_struct(struct shaper *shaper, struct shape *shape, const struct type *type)
{
	if (!shape_nest(shape, SHAPE_STRUCT, type))
		return true;
	shape->rule = type->kind == AVRO_RECORD ? READ_RECORD : READ_UNION;
	for (size_t i = 0; i < type->n; i++) {
		const char *name = type->kind == AVRO_RECORD ? type->names[i].p : name_branch(type, i);

		if (!add_type(shaper, shape, name, type->parts[i]))
			return false;
	}
	return true;
}

static bool describe_elements(struct shaper *shaper, struct shape *shape, const struct type *type)
{
	static const struct type key = { .kind = AVRO_STRING };

	if (!shape_nest(shape, type->kind == AVRO_MAP ? SHAPE_MAP : SHAPE_LIST, type))
		return true;
	shape->rule = READ_ELEMENTS;
	if (type->kind == AVRO_MAP && !add_type(shaper, shape, NULL, &key))
		return false;
	return add_type(shaper, shape, NULL, type->parts[0]) != NULL;
}

static bool describe_type(struct shaper *shaper, struct shape *shape, const struct type *type)
{
	shape->source = type;
	shape->rule = READ_AS_JSON;	/* where shape_nest() refuses */
	switch (type->kind) {
	case AVRO_NULL:
		set_rule(shape, SHAPE_NULL, READ_NOTHING);
		return true;
	case AVRO_BOOLEAN:
		set_rule(shape, SHAPE_BOOLEAN, READ_BOOLEAN);
		return true;
	case AVRO_INT32:
	case AVRO_INT64:
		describe_integer(shape, type);
		return true;
	case AVRO_FLOAT:
		set_rule(shape, SHAPE_FLOAT, READ_FOUR_BYTES);
		return true;
	case AVRO_DOUBLE:
		set_rule(shape, SHAPE_DOUBLE, READ_EIGHT_BYTES);
		return true;
	case AVRO_STRING:
		set_rule(shape, SHAPE_STRING, READ_STRING);
		return true;
	case AVRO_ENUM:
		set_rule(shape, SHAPE_STRING, READ_SYMBOL);
		return true;
	case AVRO_BYTES:
	case AVRO_FIXED:
		describe_binary(shape, type);
		return true;
	case AVRO_MAP:
	case AVRO_ARRAY:
		return describe_elements(shaper, shape, type);
	default:
		return describe_struct(shaper, shape, type);
	}
}

static struct shape *add_type(struct shaper *shaper, struct shape *parent, const char *name, const struct type *type)
{
	struct shape *shape = shape_add(shaper, parent, name);

	if (!shape)
		return NULL;
	if (type->kind == AVRO_UNION && type->n > 0 && is_optional(type)) {
		shape->detail = type;
		type = type->parts[type->n == 2 && type->parts[0]->kind == AVRO_NULL];
	}
	if (!describe_type(shaper, shape, type))
		return NULL;
	shape_note_connect_name(shape, type->connect_name);
	return shape;
}

static bool is_choice(const struct type *type)
{
	return type->kind == AVRO_UNION && !is_optional(type);
}

/* The index stays in the input, since the row has a column for each branch. */
bool take_avro_variant(void *schema, struct conversion *c, uint32_t *ret)
{
	const uint8_t *in = c->in;
	size_t in_len = c->in_len, branch = 0;

	if (is_choice(schema) && !avro_take_index(c, schema, &branch))
		return false;
	c->in = in;
	c->in_len = in_len;
	*ret = (uint32_t)branch;
	return true;
}

struct shape *describe_avro(void *schema, uint32_t variant, struct shaper *shaper)
{
	const struct type *type = schema;
	struct shape *root = add_type(shaper, NULL, NULL, type);

	if (!root)
		return NULL;
	root->is_alternative = is_choice(type) && variant < type->n;
	type = root->is_alternative ? type->parts[variant] : root->source;
	root->type_name = type->name;
	return root;
}

/* ---- the values ---- */

/* Puts the path before the reason of a failed read. */
static bool locate_failure(struct conversion *c, const struct shape *shape)
{
	return shape_fail(c, shape, "%s", c->why);
}

static inline bool take_long(struct conversion *c, const struct shape *shape, int64_t *ret)
{
	return avro_take_long(c, ret) || locate_failure(c, shape);
}

static bool take_index(struct conversion *c, const struct shape *shape, const struct type *type, size_t *ret)
{
	return avro_take_index(c, type, ret) || locate_failure(c, shape);
}

static bool take_bytes(struct conversion *c, const struct shape *shape, struct bytes *ret)
{
	const struct type *type = shape->source;

	if (type->kind == AVRO_FIXED)
		return avro_take_bytes(c, type->n, ret) || locate_failure(c, shape);
	return avro_take_sized_bytes(c, ret) || locate_failure(c, shape);
}

static inline bool copy_bytes(struct conversion *c, const struct shape *shape, size_t len)
{
	struct bytes bytes;

	if (!avro_take_bytes(c, len, &bytes))
		return locate_failure(c, shape);
	return shape_put(c, bytes.p, len);
}

static bool write_boolean(struct conversion *c, const struct shape *shape)
{
	if (c->in_len > 0 && c->in[0] > 1)
		return shape_fail(c, shape, AVRO_MISMATCH "a boolean is %d", c->in[0]);
	return copy_bytes(c, shape, 1);
}

static bool write_integer(struct conversion *c, const struct shape *shape)
{
	int64_t number;

	if (!take_long(c, shape, &number))
		return false;
	if (shape->rule == READ_LONG)
		return shape_put(c, &number, sizeof number);
	if (shape->rule == READ_INT && (number < INT32_MIN || number > INT32_MAX))
		return shape_fail(c, shape, AVRO_MISMATCH "%lld is too large for an int", (long long)number);
	if (shape->rule == READ_INT)
		return shape_put(c, &(int32_t){ (int32_t)number }, sizeof(int32_t));
	if (shape->rule == READ_MILLIS && __builtin_mul_overflow(number, 1000, &number))
		return shape_fail(c, shape, "a time is more than 292,000 years from 1970");
	return shape_put_time(c, shape, number, 0);
}

static bool write_decimal(struct conversion *c, const struct shape *shape, struct bytes bytes)
{
	if (bytes.len == 0)
		return shape_fail(c, shape, "a decimal has 0 bytes");
	__int128 number = bytes.p[0] < 0x80 ? bytes.p[0] : bytes.p[0] - 256;

	for (int32_t i = 1; i < bytes.len; i++) {
		if (number >> 119 != 0 && number >> 119 != -1)
			return shape_fail(c, shape, "a decimal has more than %d digits", shape->precision);
		number = number * 256 + bytes.p[i];
	}
	return shape_put_decimal(c, shape, number);
}

static bool write_bytes(struct conversion *c, const struct shape *shape)
{
	struct bytes bytes;

	if (!take_bytes(c, shape, &bytes))
		return false;
	if (shape->rule == READ_STRING)
		return shape_put_string(c, shape, bytes.p, (size_t)bytes.len);
	if (shape->rule == READ_DECIMAL)
		return write_decimal(c, shape, bytes);
	if (shape->rule == READ_LONG_DECIMAL)
		return shape_put_decimal_text(c, shape, bytes.p, (size_t)bytes.len, shape->scale);
	if (shape->kind == SHAPE_FIXED)
		return shape_put(c, bytes.p, (size_t)bytes.len);
	return shape_put_binary(c, bytes.p, (size_t)bytes.len);
}

static bool write_symbol(struct conversion *c, const struct shape *shape)
{
	const struct type *type = shape->source;
	size_t index;

	if (!take_index(c, shape, type, &index))
		return false;
	return shape_put_binary(c, type->names[index].p, (size_t)type->names[index].len);
}

static bool write_json(struct conversion *c, const struct shape *shape)
{
	size_t start = shape_begin_counted(c);

	if (!avro_print_value(c, shape->source))
		return locate_failure(c, shape);
	return shape_end_text(c, start);
}

static bool write_value(struct conversion *c, const struct shape *shape);

static bool write_record(struct conversion *c, const struct shape *shape)
{
	if (!shape_begin_struct(c, shape))
		return false;
	for (size_t i = 0; i < shape->parts_n; i++)
		if (!write_value(c, shape->parts[i]))
			return false;
	return true;
}

static bool write_union(struct conversion *c, const struct shape *shape)
{
	size_t chosen;

	if (!take_index(c, shape, shape->source, &chosen))
		return false;
	if (shape->parts[chosen]->kind == SHAPE_NULL)
		return shape_put_null(c, shape);
	bool is_valid = shape_begin_struct(c, shape);

	for (size_t i = 0; is_valid && i < shape->parts_n; i++)
		is_valid = i == chosen ? write_value(c, shape->parts[i]) : shape_put_null(c, shape->parts[i]);
	return is_valid;
}

/* Values such as null take no input, so it is the size of the output that ends a long array of them. */
static bool write_elements(struct conversion *c, const struct shape *shape)
{
	size_t start = shape_begin_counted(c), count = 0;

	for (uint64_t left = 0;; count++, left--) {
		if (left == 0 && !avro_take_block_count(c, &left))
			return locate_failure(c, shape);
		if (left == 0)
			break;
		for (size_t i = 0; i < shape->parts_n; i++)
			if (!write_value(c, shape->parts[i]))
				return false;
	}
	return shape->kind == SHAPE_MAP ? shape_end_map(c, shape, start, count) : shape_end_list(c, start, count);
}

static bool write_value(struct conversion *c, const struct shape *shape)
{
	const struct type *optional = shape->detail;
	size_t branch = 0;

	if (optional && !take_index(c, shape, optional, &branch))
		return false;
	if (optional && optional->parts[branch]->kind == AVRO_NULL)
		return shape_put_null(c, shape);
	switch ((enum rule)shape->rule) {
	case READ_BOOLEAN:
		return write_boolean(c, shape);
	case READ_INT:
	case READ_LONG:
	case READ_MILLIS:
	case READ_MICROS:
		return write_integer(c, shape);
	case READ_FOUR_BYTES:
		return copy_bytes(c, shape, sizeof(float));
	case READ_EIGHT_BYTES:
		return copy_bytes(c, shape, sizeof(double));
	case READ_STRING:
	case READ_BYTES:
	case READ_DECIMAL:
	case READ_LONG_DECIMAL:
		return write_bytes(c, shape);
	case READ_SYMBOL:
		return write_symbol(c, shape);
	case READ_RECORD:
		return write_record(c, shape);
	case READ_UNION:
		return write_union(c, shape);
	case READ_ELEMENTS:
		return write_elements(c, shape);
	case READ_AS_JSON:
		return write_json(c, shape);
	default:
		return shape_put_null(c, shape);
	}
}

/* NOLINTEND(misc-no-recursion) */

bool write_avro_row(void *schema, const struct shape *root, struct conversion *c)
{
	(void)schema;
	if (!write_value(c, root))
		return false;
	return c->in_len == 0 || format_fail(c, AVRO_MISMATCH "bytes are left over");
}
