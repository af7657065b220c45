/* fuzz_schema.c - what moldau-schema parses: records and JSON in each format, rows, schemas, times and numbers. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/iso_time.h"
#include "base/mem.h"
#include "channel/decoder/columns.h"
#include "channel/decoder/projection.h"
#include "schema/decimal.h"
#include "schema/helper/format.h"
#include "schema/json_text.h"
#include "schema/primitive.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int __lsan_is_turned_off(void);		/* NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static const struct {
	const char *type, *text;
} schemas[] = {
	{ "AVRO", "{\"type\":\"record\",\"name\":\"R\",\"fields\":["
		  "{\"name\":\"d\","
		  "\"type\":{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":300,\"scale\":2}},"
		  "{\"name\":\"t\",\"type\":{\"type\":\"long\",\"logicalType\":\"timestamp-micros\"}},"
		  "{\"name\":\"u\",\"type\":[\"null\",\"string\",\"float\",{\"type\":\"array\",\"items\":\"R\"}]}]}" },
	{ "PROTOBUF", "syntax = \"proto3\"; import 'google/protobuf/any.proto'; "
		      "import 'google/protobuf/struct.proto'; import 'google/protobuf/timestamp.proto'; "
		      "import 'google/protobuf/duration.proto'; import 'google/protobuf/field_mask.proto'; "
		      "message M { string s = 1; repeated sint64 n = 2; M m = 3; bytes b = 4; "
		      "google.protobuf.Any a = 5; float f = 6; map<int32, M> p = 7; "
		      "oneof o { google.protobuf.Value v = 8; google.protobuf.Timestamp t = 9; "
		      "google.protobuf.Duration d = 10; google.protobuf.FieldMask k = 11; } }" },
	{ "JSON", "{\"properties\":{\"d\":{\"pattern\":\"^-?[0-9.]+$\"},\"u\":{\"$ref\":\"#\"}},\"maxItems\":3}" },
};

#define SCHEMAS (sizeof schemas / sizeof schemas[0])

/* Schemas are never freed: the process that has them is replaced instead. */
int __lsan_is_turned_off(void)		/* NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
{
	return 1;
}

static bool run(struct loaded_schema *slot, int operation, const void *in, size_t len, struct buf *out)
{
	struct conversion c = { in, len, .out = out };

	buf_reset(out);
	bool is_done = format_run(slot, operation, &c);

	must(is_done || c.why[0]);
	return is_done;
}

static bool load(struct loaded_schema *slot, const char *type, const char *text, size_t len, struct buf *out)
{
	json_t *definition = json_pack("{s:s, s:s%}", "type", type, "schema", text, len);
	char *request = json_dumps(definition, JSON_COMPACT);
	bool is_loaded = request && run(slot, SCHEMA_LOAD, request, strlen(request), out);

	free(request);
	json_decref(definition);
	return is_loaded;
}

/* What is decoded is one line of JSON. Encoded again, it decodes to the same. */
static void decode_twice(struct loaded_schema *slot, const void *data, size_t len, struct buf out[3])
{
	if (!run(slot, SCHEMA_DECODE_FRAMED, data, len, &out[0]))
		return;
	json_error_t error;
	json_t *parsed = json_loadb((const char *)out[0].p, out[0].len,
				    JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &error);

	must(parsed || json_error_code(&error) == json_error_null_byte_in_key ||
	     json_error_code(&error) == json_error_numeric_overflow);
	must(json_text_is_one_value(str_of_bytes(bytes_of_buf(&out[0]))));
	json_decref(parsed);
	if (!run(slot, SCHEMA_ENCODE_FRAMED, out[0].p, out[0].len, &out[1]))
		return;
	must(run(slot, SCHEMA_DECODE_FRAMED, out[1].p, out[1].len, &out[2]));
	must(out[0].len == out[2].len && memcmp(out[0].p, out[2].p, out[0].len) == 0);
}

/* Every row fits a table that has grown for its schema, also one that had other columns before. */
static void make_row(struct loaded_schema *slot, int operation, struct bytes data, struct buf out[3])
{
	char why[CHANNEL_WHY_BYTES];

	if (!run(slot, operation, data.p, (size_t)data.len, &out[0]))
		return;
	must(run(slot, SCHEMA_COLUMNS, out[0].p, SCHEMA_VARIANT_BYTES, &out[1]));
	size_t row_at = SCHEMA_VARIANT_BYTES + strlen((const char *)out[0].p + SCHEMA_VARIANT_BYTES) + 1;
	const struct bytes row = { out[0].p + row_at, (int32_t)(out[0].len - row_at) };
	json_t *fields = json_loadb((const char *)out[1].p, out[1].len, 0, NULL);
	struct table_columns table = { json_pack("[{s:i, s:s, s:s}]", "id", 1, "name", "old", "type", "int"), 1 };

	must(json_is_array(fields));
	struct projection *projection = columns_evolve(&table, fields, true, why) == OK ?
						projection_new(fields, table.fields, why) :
						NULL;

	if (projection) {
		buf_reset(&out[2]);
		must(projection_apply(projection, row, &out[2], why) == OK || out[2].bad || strstr(why, "old"));
		buf_reset(&out[2]);
		(void)projection_apply(projection, data, &out[2], why);	/* as from a process that was taken over */
	}
	projection_free(projection);
	json_decref(table.fields);
	json_decref(fields);
}

/* The input is a schema, and after a 0 a value of it. */
static void make_row_of_own_schema(const char *type, const uint8_t *p, size_t n, struct buf out[3])
{
	const uint8_t *end = n > 0 ? memchr(p, 0, n) : NULL;
	struct loaded_schema given;

	if (end && load(&given, type, (const char *)p, (size_t)(end - p), out))
		make_row(&given, SCHEMA_ROW_ANY, (struct bytes){ end + 1, (int32_t)(p + n - end - 1) }, out);
}

static void parse_time(const uint8_t *p, size_t n)
{
	char *text = mem_strdup((const char *)p, n), formatted[ISO_TIME_BYTES];
	int64_t count = 0, again;

	if (!iso_time_parse(text, 6, &count))
		memcpy(&count, p, n < 7 ? n : 7);
	if (iso_time_format(count, 6, formatted))
		must(iso_time_parse(formatted, 6, &again) && again == count);
	mem_free(text);
}

/* A number that is printed is taken again, and gives the same bytes unless it is not a number. */
static void convert_primitives(struct bytes data, struct buf out[2])
{
	char why[SCHEMA_WHY_BYTES];

	for (enum primitive type = PRIMITIVE_LONG; type < PRIMITIVE_UUID; type++) {
		buf_reset(&out[0]);
		buf_reset(&out[1]);
		(void)primitive_encode(type, str_of_bytes(data), &out[0], why);
		buf_reset(&out[0]);
		if (!primitive_decode(type, data, &out[0], why) || out[0].p[0] == 'N')
			continue;
		must(primitive_encode(type, str_of_bytes(bytes_of_buf(&out[0])), &out[1], why));
		must(str_eq(str_of_bytes(data), str_of_bytes(bytes_of_buf(&out[1]))));
	}
}

static void scan_text(struct str text, struct buf *out)
{
	struct decimal number;

	(void)json_text_get_member(text, 1);
	(void)json_text_unescape(text, out);
	for (struct str token; (token = json_text_take_token(&text)).len > 0;)
		if (json_text_is_number(token))
			must(decimal_parse(token, &number) && decimal_compare(&number, &number) == 0);
}

/* Unless a number is too large for jansson, both take the same texts, and find the same values in them. */
static void compare_with_jansson(struct str text, size_t flags, struct buf *out)
{
	const size_t reading = JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, mark = exact_json_mark();
	json_error_t error;

	if (text.len == 0 || memchr(text.p, 0, (size_t)text.len))
		return;
	json_t *theirs = json_loadb(text.p, (size_t)text.len, flags | reading, &error);
	json_t *ours = exact_json_parse(text, flags, NULL);

	must(!theirs == !ours || (!theirs && json_error_code(&error) == json_error_numeric_overflow));
	must(flags != 0 || json_scan(text.p, (size_t)text.len, NULL, NULL) == (ours != NULL));
	if (theirs) {
		buf_reset(out);
		exact_json_append(ours, out);
		json_t *again = json_loadb((const char *)out->p, out->len, reading, NULL);

		must(json_equal(theirs, again));
		json_decref(again);
	}
	json_decref(theirs);
	json_decref(ours);
	exact_json_release(mark);
}

static void compare_compactions(struct str text, struct buf *scanned, struct buf *unchecked)
{
	buf_reset(scanned);
	buf_reset(unchecked);
	if (!json_scan(text.p, (size_t)text.len, NULL, scanned))
		return;
	json_text_compact(text, unchecked);
	must(scanned->len == unchecked->len && memcmp(scanned->p, unchecked->p, scanned->len) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static struct loaded_schema fixed[SCHEMAS];
	struct loaded_schema given;
	struct buf out[4];

	for (int i = 0; i < 4; i++)
		buf_init(&out[i], SCHEMA_PAYLOAD_BYTES_MAX);
	for (size_t i = 0; i < SCHEMAS; i++) {
		must(fixed[i].format ||
		     load(&fixed[i], schemas[i].type, schemas[i].text, strlen(schemas[i].text), out));
		decode_twice(&fixed[i], p, n, out);
		(void)run(&fixed[i], SCHEMA_DECODE_ANY, p, n, out);
		(void)run(&fixed[i], SCHEMA_ENCODE_GIVEN, p, n, out);
		make_row(&fixed[i], SCHEMA_ROW_FRAMED, (struct bytes){ p, (int32_t)n }, out);
		make_row_of_own_schema(schemas[i].type, p, n, out);
		if (run(&fixed[i], SCHEMA_ENCODE_FRAMED, p, n, &out[3]))
			decode_twice(&fixed[i], out[3].p, out[3].len, out);
		if (load(&given, schemas[i].type, (const char *)p, n, out) && given.format == &json_schema_format)
			(void)run(&given, SCHEMA_ENCODE, p, n, out);
	}
	parse_time(p, n);
	convert_primitives((struct bytes){ p, (int32_t)n }, out);
	scan_text((struct str){ (const char *)p, (int32_t)n }, out);
	compare_with_jansson((struct str){ (const char *)p, (int32_t)n }, 0, out);
	compare_with_jansson((struct str){ (const char *)p, (int32_t)n }, JSON_REJECT_DUPLICATES, out);
	compare_compactions((struct str){ (const char *)p, (int32_t)n }, &out[0], &out[1]);
	for (int i = 0; i < 4; i++)
		buf_release(&out[i]);
	return 0;
}
