/* format.c - see format.h. */
#define ZLIB_CONST

#include "schema/helper/format.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <zlib.h>

#include "base/minmax.h"
#include "base/strings.h"
#include "base/text_file.h"
#include "base/utf8.h"
#include "base/vector.h"
#include "schema/decimal.h"
#include "schema/frame.h"
#include "schema/helper/registry_requests.h"
#include "schema/helper/shape.h"
#include "schema/helper/source_text.h"
#include "schema/json_text.h"

#define PATH_BYTES_MAX 200
#define INFLATE_PIECE_BYTES 4096

struct variant {
	uint32_t number;
	const struct shape *root;	/* NULL: it has no columns */
	char *defect;			/* why not */
};

static size_t print_path(struct conversion *c)
{
	size_t len = 0;

	for (size_t i = 0; i < c->path_n && i < FORMAT_PATH_STEPS && len < PATH_BYTES_MAX; i++) {
		const char *name = c->path[i].name;
		size_t size = c->path[i].len_or_index;

		if (name)
			len += (size_t)snprintf(c->why + len, PATH_BYTES_MAX, "%s%.*s", i > 0 ? "." : "",
						(int)size, name);
		else
			len += (size_t)snprintf(c->why + len, PATH_BYTES_MAX, "[%zu]", size);
	}
	return len < PATH_BYTES_MAX ? len : PATH_BYTES_MAX - 1;
}

__attribute__((format(printf, 2, 0))) static void set_reason(struct conversion *c, const char *message,
							     va_list arguments)
{
	size_t at = print_path(c);

	at += (size_t)snprintf(c->why + at, sizeof c->why - at, "%s", at > 0 ? ": " : "");
	(void)vsnprintf(c->why + at, sizeof c->why - at, message, arguments);
	c->why[source_text_reveal_names(c->why, strlen(c->why))] = '\0';
}

bool format_fail(struct conversion *c, const char *message, ...)
{
	va_list arguments;

	va_start(arguments, message);
	set_reason(c, message, arguments);
	va_end(arguments);
	return false;
}

bool format_flaw(struct conversion *c, const char *message, ...)
{
	va_list arguments;

	va_start(arguments, message);
	set_reason(c, message, arguments);
	va_end(arguments);
	if (c->collects_flaws)
		json_object_set_new_nocheck(c->flaws, c->why, json_true());
	return json_object_get(c->flaws, c->why) != NULL;
}

void format_note_unknown_field(struct conversion *c)
{
	size_t len = print_path(c);

	(void)snprintf(c->unknown_field, sizeof c->unknown_field, "%.*s", (int)len, c->why);
}

void format_enter(struct conversion *c, const char *name, size_t len_or_index)
{
	if (c->path_n < FORMAT_PATH_STEPS) {
		c->path[c->path_n].name = name;
		c->path[c->path_n].len_or_index = len_or_index;
	}
	c->path_n++;
	c->depth++;
}

void format_leave(struct conversion *c)
{
	c->path_n--;
	c->depth--;
}

json_t *format_parse_input(struct conversion *c)
{
	json_error_t error;
	json_t *value = exact_json_parse((struct str){ (const char *)c->in, (int32_t)c->in_len },
					 JSON_REJECT_DUPLICATES, &error);

	if (!value)
		format_fail(c, "it is not JSON: %s", error.text);
	return value;
}

bool format_scan_input(struct conversion *c, struct json_nodes *ret, struct buf *compact)
{
	json_error_t error;

	if (json_scan((const char *)c->in, c->in_len, ret, compact))
		return true;
	exact_json_explain((struct str){ (const char *)c->in, (int32_t)c->in_len }, 0, &error);
	return format_fail(c, "it is not JSON: %s", error.text);
}

json_t *format_parse_text(struct conversion *c, const char *text, size_t len)
{
	struct str rest = { text, (int32_t)len };
	json_error_t error;

	(void)str_skip_prefix(&rest, TEXT_FILE_UTF8_MARK);
	json_t *value = exact_json_parse(rest, 0, &error);

	if (!value)
		format_fail(c, "it is not JSON: line %d: %s", error.line, error.text);
	return value;
}

json_t *format_parse_schema(struct conversion *c, const json_t *holder)
{
	const json_t *text = json_object_get(holder, "schema");

	return format_parse_text(c, json_string_value(text), json_string_length(text));
}

bool format_is_listed(const char *name, const char *list)
{
	for (struct str rest = str_of(list); rest.len >= 0;)
		if (str_is(str_next_field(&rest, ' '), name))
			return true;
	return false;
}

const char *format_describe_type(const json_t *value)
{
	if (json_is_number(value))
		return strpbrk(exact_json_get_text(value), ".eE") ? "a floating-point number" : "an integer";
	if (json_is_object(value))
		return "an object";
	if (json_is_array(value))
		return "an array";
	if (json_is_string(value))
		return "a string";
	if (json_is_boolean(value))
		return "a boolean";
	return "null";
}

bool format_read_real(struct conversion *c, const char *text, bool is_float, double *ret)
{
	const char *type = is_float ? "float" : "double";
	char nearest[DECIMAL_REAL_BYTES];

	if (decimal_to_real(text, is_float, ret))
		return true;
	if (!isfinite(*ret))
		return format_fail(c, "%.100s is too large for a %s", text, type);
	decimal_format_real(*ret, is_float, nearest);
	return format_fail(c, "a %s cannot hold %.100s; the nearest is %s", type, text, nearest);
}

bool format_is_number(struct json_chars text)
{
	struct decimal number;

	return decimal_parse((struct str){ text.p, (int32_t)text.len }, &number);
}

bool format_read_integer(struct conversion *c, struct json_chars text, uint64_t most_negative, uint64_t most,
			 uint64_t *ret)
{
	int shown = (int)min(text.len, (size_t)100);
	bool is_plain = true;
	unsigned __int128 magnitude = 0;
	struct decimal number;

	must(decimal_parse((struct str){ text.p, (int32_t)text.len }, &number));
	for (size_t i = 1; i < text.len; i++)
		is_plain &= text.p[i] >= '0' && text.p[i] <= '9';
	/* With a point or an exponent it has probably been a double, which has rounded it. */
	if (!is_plain && (!decimal_is_whole(&number) || number.exponent > DBL_DIG))
		return format_fail(c, "%.*s must be written as an integer", shown, text.p);
	for (int64_t i = 0; i < number.exponent && magnitude <= UINT64_MAX; i++)
		magnitude = magnitude * 10 + decimal_get_digit(&number, i);
	if (magnitude > (number.is_negative ? most_negative : most))
		return format_fail(c, "%.*s is not between %s%" PRIu64 " and %" PRIu64, shown, text.p,
				   most_negative > 0 ? "-" : "", most_negative, most);
	*ret = number.is_negative ? -(uint64_t)magnitude : (uint64_t)magnitude;
	return true;
}

bool format_put_string(struct conversion *c, const char *text, size_t len)
{
	if (!utf8_is_valid((struct str){ text, (int32_t)len }))
		return format_fail(c, "a string is not UTF-8");
	json_text_put_string(c->out, (struct str){ text, (int32_t)len });
	return true;
}

void format_put_real(struct conversion *c, double number, bool is_float, const char *after_whole)
{
	char text[DECIMAL_REAL_BYTES];

	if (isnan(number)) {
		buf_put_str(c->out, STR("\"NaN\""));
	} else if (isinf(number)) {
		buf_put_str(c->out, number > 0 ? STR("\"Infinity\"") : STR("\"-Infinity\""));
	} else {
		decimal_format_real(number, is_float, text);
		buf_put_str(c->out, str_of(text));
		buf_put_str(c->out, str_of(strpbrk(text, ".e") ? "" : after_whole));
	}
}

const struct format *format_find(struct conversion *c, const json_t *definition)
{
	static const struct format *const formats[] = { &avro_format, &protobuf_format, &json_schema_format };
	const char *type = json_string_value(json_object_get(definition, "type"));

	for (size_t i = 0; type && i < sizeof formats / sizeof formats[0]; i++)
		if (strcmp(formats[i]->name, type) == 0)
			return formats[i];
	format_fail(c, "its type %.50s is not AVRO, PROTOBUF or JSON", type ? type : "");
	return NULL;
}

static bool load_definition(struct loaded_schema *slot, struct conversion *c)
{
	json_t *definition = json_loadb((const char *)c->in, c->in_len, JSON_ALLOW_NUL, NULL);
	const struct format *format = format_find(c, definition);

	*slot = (struct loaded_schema){ .schema = format ? format->load(definition, c) : NULL };
	slot->format = slot->schema ? format : NULL;
	json_decref(definition);
	return slot->format != NULL;
}

/* ---- rows ---- */

/* A failure is kept too: it would cost time and memory again for each record. */
static const struct shape *find_shape(struct loaded_schema *slot, uint32_t number, struct conversion *c)
{
	size_t i = 0;

	while (i < slot->variants_n && slot->variants[i].number != number)
		i++;
	if (i == slot->variants_n) {
		struct shape *root = slot->format->describe(slot->schema, number, &(struct shaper){ .c = c });

		if (root)
			shape_finish(root);
		vector_append(slot->variants, slot->variants_n,
			      (struct variant){ number, root, root ? NULL : mem_strdup(c->why, strlen(c->why)) });
	}
	if (!slot->variants[i].root)
		format_fail(c, "the schema cannot be used: %s", slot->variants[i].defect);
	return slot->variants[i].root;
}

static bool describe_variant(struct loaded_schema *slot, int operation, struct conversion *c)
{
	if (c->in_len != SCHEMA_VARIANT_BYTES)
		return format_fail(c, "the request names no variant");
	const struct shape *root = find_shape(slot, be32_get(c->in), c);

	if (!root)
		return false;
	if (operation == SCHEMA_COLUMNS) {
		shape_append_columns(root, c->out);
		return true;
	}
	buf_u8(c->out, root->is_alternative);
	buf_put_str(c->out, str_of(root->type_name));
	return true;
}

static void insert_text(struct buf *out, size_t at, const char *text)
{
	size_t len = strlen(text), moved = out->len - at;

	if (len == 0 || !buf_room(out, len))
		return;
	memmove(out->p + at + len, out->p + at, moved);
	memcpy(out->p + at, text, len);
}

static bool write_row(struct loaded_schema *slot, struct conversion *c)
{
	uint32_t variant = 0;

	if (slot->format->take_variant && !slot->format->take_variant(slot->schema, c, &variant))
		return false;
	const struct shape *root = find_shape(slot, variant, c);

	buf_be32(c->out, variant);
	size_t text_at = c->out->len;

	buf_u8(c->out, 0);
	c->unknown_field[0] = 0;
	if (!root || !slot->format->write_row(slot->schema, root, c))
		return false;
	insert_text(c->out, text_at, c->unknown_field);
	return true;
}

/* ---- frames ---- */

static bool decode_data(struct loaded_schema *slot, struct conversion *c, struct bytes data, enum framing framing)
{
	size_t start = c->out->len;

	c->in = data.p;
	c->in_len = (size_t)data.len;
	c->framing = framing;
	if (c->wants_row ? write_row(slot, c) : slot->format->decode(slot->schema, c))
		return true;
	c->out->len = start;
	return false;
}

static bool inflate_all(struct conversion *c, struct bytes compressed, struct buf *ret)
{
	z_stream stream = { .next_in = compressed.p, .avail_in = (unsigned)compressed.len };
	int result = inflateInit(&stream);

	while (result == Z_OK && (stream.next_out = buf_room(ret, INFLATE_PIECE_BYTES)) != NULL) {
		stream.avail_out = INFLATE_PIECE_BYTES;
		result = inflate(&stream, Z_NO_FLUSH);
		ret->len -= stream.avail_out;
	}
	(void)inflateEnd(&stream);
	if (ret->bad)
		return format_fail(c, "it is larger than %u MiB when decompressed", SCHEMA_PAYLOAD_BYTES_MAX >> 20);
	return (result == Z_STREAM_END && stream.avail_in == 0) || format_fail(c, "its compressed data is damaged");
}

static bool decode_glue(struct loaded_schema *slot, struct conversion *c, struct bytes record)
{
	const struct bytes data = { record.p + GLUE_FRAME_BYTES, record.len - GLUE_FRAME_BYTES };
	struct buf plain;

	if (record.p[1] != GLUE_ZLIB)
		return decode_data(slot, c, data, FRAMING_GLUE);
	buf_init(&plain, SCHEMA_PAYLOAD_BYTES_MAX);
	bool is_done = inflate_all(c, data, &plain) && decode_data(slot, c, bytes_of_buf(&plain), FRAMING_GLUE);

	buf_release(&plain);
	return is_done;
}

/* Avro without a frame may begin like one, so that is tried first. */
static bool decode_any(struct loaded_schema *slot, struct conversion *c, struct bytes record)
{
	if (decode_data(slot, c, record, FRAMING_NONE))
		return true;
	if (frame_is_glue(record))
		return decode_glue(slot, c, record);
	if (frame_read_id(record) == 0)
		return false;
	const struct bytes data = { record.p + CONFLUENT_FRAME_BYTES, record.len - CONFLUENT_FRAME_BYTES };

	return decode_data(slot, c, data, FRAMING_CONFLUENT);
}

static enum framing framing_to_encode(int operation)
{
	if (operation == SCHEMA_ENCODE_FRAMED)
		return FRAMING_CONFLUENT;
	if (operation == SCHEMA_ENCODE_GLUE)
		return FRAMING_GLUE;
	if (operation == SCHEMA_ENCODE_GIVEN)
		return FRAMING_GIVEN;
	return FRAMING_NONE;
}

static bool convert(struct loaded_schema *slot, int operation, struct conversion *c)
{
	const struct bytes in = { c->in, (int32_t)c->in_len };

	c->wants_row = schema_operation_makes_row(operation);
	if (operation == SCHEMA_COLUMNS || operation == SCHEMA_TYPE)
		return describe_variant(slot, operation, c);
	if (operation == SCHEMA_MESSAGES)
		return !slot->format->name_messages || slot->format->name_messages(slot->schema, c);
	if (operation == SCHEMA_ROW)
		return decode_data(slot, c, in, FRAMING_NONE);
	if (operation == SCHEMA_ROW_FRAMED)
		return decode_data(slot, c, in, FRAMING_CONFLUENT);
	if (operation == SCHEMA_DECODE_ANY || operation == SCHEMA_ROW_ANY)
		return decode_any(slot, c, in);
	if (operation == SCHEMA_DECODE || operation == SCHEMA_DECODE_FRAMED)
		return decode_data(slot, c, in, operation == SCHEMA_DECODE ? FRAMING_NONE : FRAMING_CONFLUENT);
	c->framing = framing_to_encode(operation);
	return slot->format->encode(slot->schema, c);
}

bool format_run(struct loaded_schema *slot, int operation, struct conversion *c)
{
	size_t mark = exact_json_mark();

	if (operation == SCHEMA_LOAD)
		return load_definition(slot, c);
	if (operation == SCHEMA_PARSE || operation == SCHEMA_CHECK)
		return registry_requests_run(operation, c);
	if (!slot->format)
		return format_fail(c, "no schema is loaded");
	bool is_done = convert(slot, operation, c);

	exact_json_release(mark);
	return c->out->bad ? format_fail(c, "the result is larger than %zu MiB", c->out->max >> 20) : is_done;
}
