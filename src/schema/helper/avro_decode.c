/* avro_decode.c - Avro's binary encoding to JSON. */
#include <stdio.h>
#include <string.h>

#include "base/strings.h"
#include "schema/helper/avro_read.h"
#include "schema/json_text.h"

static void put(struct conversion *c, const char *text)
{
	buf_put_str(c->out, str_of(text));
}

/* With is_binary, each byte is the character of that number. */
static void put_string(struct conversion *c, struct bytes text, bool is_binary)
{
	int32_t copied = 0;
	char escape[8];

	buf_u8(c->out, '"');
	for (int32_t i = 0; i < text.len; i++) {
		uint8_t byte = text.p[i];

		if (byte >= ' ' && byte != '"' && byte != '\\' && byte != 0x7f && !(is_binary && byte > 0x7f))
			continue;
		buf_put(c->out, text.p + copied, (size_t)(i - copied));
		copied = i + 1;
		(void)snprintf(escape, sizeof escape, byte == '"' || byte == '\\' ? "\\%c" : "\\u%04x", byte);
		put(c, byte == '\n' && !is_binary ? "\\n" : escape);
	}
	if (copied < text.len)
		buf_put(c->out, text.p + copied, (size_t)(text.len - copied));
	buf_u8(c->out, '"');
}

static void put_name(struct conversion *c, struct str name)
{
	put_string(c, bytes_of_str(name), false);
}

static bool print_text(struct conversion *c, struct bytes *ret)
{
	if (!avro_take_sized_bytes(c, ret))
		return false;
	if (!json_text_is_utf8(str_of_bytes(*ret)))
		return format_fail(c, "a string is not UTF-8");
	put_string(c, *ret, false);
	return true;
}

static bool print_boolean(struct conversion *c)
{
	struct bytes byte;

	if (!avro_take_bytes(c, 1, &byte) || byte.len != 1)
		return false;
	if (byte.p[0] > 1)
		return format_fail(c, AVRO_MISMATCH "a boolean is %d", byte.p[0]);
	put(c, byte.p[0] ? "true" : "false");
	return true;
}

static bool print_integer(struct conversion *c, const struct type *type)
{
	char text[LOGICAL_TEXT_BYTES];
	int64_t number;

	if (!avro_take_long(c, &number))
		return false;
	if (type->kind == AVRO_INT32 && (number < INT32_MIN || number > INT32_MAX))
		return format_fail(c, AVRO_MISMATCH "%lld is too large for an int", (long long)number);
	if (logical_format_time(type, number, text))
		put_name(c, str_of(text));
	else
		json_text_put_integer(c->out, number);
	return true;
}

static bool print_real(struct conversion *c, bool is_float)
{
	struct bytes bytes;
	uint64_t bits = 0;
	double number;
	float small;

	if (!avro_take_bytes(c, is_float ? sizeof small : sizeof number, &bytes))
		return false;
	for (int32_t i = bytes.len; i-- > 0;)
		bits = bits << 8 | bytes.p[i];
	memcpy(&number, &bits, sizeof number);
	memcpy(&small, &(uint32_t){ (uint32_t)bits }, sizeof small);
	format_put_real(c, is_float ? small : number, is_float, ".0");
	return true;
}

static bool print_binary(struct conversion *c, const struct type *type)
{
	char text[LOGICAL_TEXT_BYTES];
	struct bytes bytes;

	if (!(type->kind == AVRO_FIXED ? avro_take_bytes(c, type->n, &bytes) : avro_take_sized_bytes(c, &bytes)))
		return false;
	if (type->logical != LOGICAL_DECIMAL)
		put_string(c, bytes, true);
	else if (logical_format_decimal(type, bytes.p, (size_t)bytes.len, text))
		put_name(c, str_of(text));
	else
		return format_fail(c, "a decimal has %d bytes", bytes.len);
	return true;
}

static bool print_symbol(struct conversion *c, const struct type *type)
{
	size_t index;

	if (!avro_take_index(c, type, &index))
		return false;
	put_name(c, type->names[index]);
	return true;
}

/* NOLINTBEGIN(misc-no-recursion): at most FORMAT_DEPTH_MAX deep */

/* Values such as null take no input, so it is the size of the output that ends a long array of them. */
static bool print_part(struct conversion *c, const struct type *type, struct str name, size_t index)
{
	if (c->depth >= FORMAT_DEPTH_MAX)
		return format_fail(c, "values are nested more than %d deep", FORMAT_DEPTH_MAX);
	if (name.len >= 0)
		buf_u8(c->out, ':');
	format_enter(c, name.p, name.len < 0 ? index : (size_t)name.len);
	bool is_valid = avro_print_value(c, type);

	format_leave(c);
	return is_valid && !c->out->bad;
}

static bool print_record(struct conversion *c, const struct type *type)
{
	buf_u8(c->out, '{');
	for (size_t i = 0; i < type->n; i++) {
		if (i > 0)
			buf_u8(c->out, ',');
		put_name(c, type->names[i]);
		if (!print_part(c, type->parts[i], type->names[i], 0))
			return false;
	}
	buf_u8(c->out, '}');
	return true;
}

static bool print_elements(struct conversion *c, const struct type *type)
{
	bool is_map = type->kind == AVRO_MAP;
	uint64_t left = 0;

	buf_u8(c->out, is_map ? '{' : '[');
	for (size_t i = 0;; i++, left--) {
		struct bytes key = BYTES_NULL;

		if (left == 0 && !avro_take_block_count(c, &left))
			return false;
		if (left == 0)
			break;
		if (i > 0)
			buf_u8(c->out, ',');
		if (is_map && !print_text(c, &key))
			return false;
		if (!print_part(c, type->parts[0], str_of_bytes(key), i))
			return false;
	}
	buf_u8(c->out, is_map ? '}' : ']');
	return true;
}

static bool print_union(struct conversion *c, const struct type *type)
{
	size_t index;

	if (!avro_take_index(c, type, &index))
		return false;
	const struct type *chosen = type->parts[index];

	if (is_optional(type) || chosen->kind == AVRO_NULL)
		return avro_print_value(c, chosen);
	buf_u8(c->out, '{');
	put_name(c, str_of(chosen->name));
	buf_u8(c->out, ':');
	bool is_valid = avro_print_value(c, chosen);

	buf_u8(c->out, '}');
	return is_valid;
}

bool avro_print_value(struct conversion *c, const struct type *type)
{
	struct bytes text;

	switch (type->kind) {
	case AVRO_BOOLEAN:
		return print_boolean(c);
	case AVRO_INT32:
	case AVRO_INT64:
		return print_integer(c, type);
	case AVRO_FLOAT:
	case AVRO_DOUBLE:
		return print_real(c, type->kind == AVRO_FLOAT);
	case AVRO_STRING:
		return print_text(c, &text);
	case AVRO_BYTES:
	case AVRO_FIXED:
		return print_binary(c, type);
	case AVRO_ENUM:
		return print_symbol(c, type);
	case AVRO_RECORD:
		return print_record(c, type);
	case AVRO_MAP:
	case AVRO_ARRAY:
		return print_elements(c, type);
	case AVRO_UNION:
		return print_union(c, type);
	default:
		put(c, "null");
		return true;
	}
}

/* NOLINTEND(misc-no-recursion) */

bool decode_avro(void *schema, struct conversion *c)
{
	if (!avro_print_value(c, schema))
		return false;
	return c->in_len == 0 || format_fail(c, AVRO_MISMATCH "bytes are left over");
}
