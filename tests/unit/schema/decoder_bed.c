/* decoder_bed.c - see decoder_bed.h. */
#include "decoder_bed.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/be.h"
#include "base/mem.h"
#include "channel/decoder/columns.h"
#include "lake/row.h"

struct bed bed;

static char *swap_quotes(char *text, char from, char to)
{
	for (char *at = text; (at = strchr(at, from)) != NULL;)
		*at = to;
	return text;
}

static char *copy_with_quotes(const char *text)
{
	return swap_quotes(mem_strdup(text, strlen(text)), '\'', '"');
}

/* ---- the registry ---- */

static void respond(int fd, const char *request)
{
	const char *by_id = strstr(request, "/schemas/ids/"), *body = NULL;
	long id = by_id ? strtol(by_id + strlen("/schemas/ids/"), NULL, 10) : 0;
	int status = 200;
	char header[200];

	if (strstr(request, "/subjects/t-value/versions/latest"))
		id = bed.latest;
	if (id > 0 && id < BED_SCHEMAS)
		body = bed.schemas[id];
	if (strstr(request, "/subjects "))
		body = "[]";
	if (!body) {
		status = 404;
		body = strstr(request, "/guids/") ? "{\"error_code\":404,\"message\":\"Not Found\"}" :
						    "{\"error_code\":40403,\"message\":\"Schema not found\"}";
	}
	if (bed.status != 0) {
		status = bed.status;
		body = bed.body;
	}
	int len = snprintf(header, sizeof header, "HTTP/1.1 %d X\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n",
			   status, strlen(body));

	bed.requests++;
	(void)send(fd, header, (size_t)len, MSG_NOSIGNAL | MSG_MORE);
	(void)send(fd, body, strlen(body), MSG_NOSIGNAL);
}

static void *serve(void *unused)
{
	for (int fd; (fd = accept4(bed.listener, NULL, NULL, SOCK_CLOEXEC)) >= 0; close(fd)) {
		char request[4096] = "";
		ssize_t n = 1;

		for (size_t len = 0; n > 0 && !strstr(request, "\r\n\r\n"); len += (size_t)n)
			n = read(fd, request + len, sizeof request - 1 - len);
		respond(fd, request);
	}
	return unused;
}

void bed_start(void)
{
	const struct sockaddr_in address = { AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

	bed.listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	cr_assert(bind(bed.listener, (const struct sockaddr *)&address, sizeof address) == 0);
	cr_assert(listen(bed.listener, 16) == 0 && pthread_create(&bed.thread, NULL, serve, NULL) == 0);
	buf_init(&bed.text, INT32_MAX);
	buf_init(&bed.record, INT32_MAX);
	bed_open("");
}

void bed_stop(void)
{
	decoder_free(bed.decoder);
	(void)shutdown(bed.listener, SHUT_RDWR);
	(void)pthread_join(bed.thread, NULL);
	close(bed.listener);
	for (int i = 0; i < BED_SCHEMAS; i++)
		free(bed.schemas[i]);
	json_decref(bed.table.fields);
	buf_release(&bed.text);
	buf_release(&bed.record);
}

int bed_register(const char *type, const char *schema)
{
	char *text = copy_with_quotes(schema);
	int id = bed.latest + 1;
	json_t *response = json_pack("{s:i, s:s, s:s}", "id", id, "schemaType", type, "schema", text);

	cr_assert(id < BED_SCHEMAS);
	bed.schemas[id] = json_dumps(response, JSON_COMPACT);
	bed.latest = id;
	json_decref(response);
	mem_free(text);
	return id;
}

/* ---- the decoder ---- */

void bed_open(const char *settings)
{
	struct sockaddr_in address = { 0 };
	struct properties list = { 0 };
	char text[1000];

	cr_assert(getsockname(bed.listener, (struct sockaddr *)&address, &(socklen_t){ sizeof address }) == 0);
	(void)snprintf(text, sizeof text, "topic=t\nschema.registry.url=http://127.0.0.1:%d\n%s",
		       ntohs(address.sin_port), settings);
	cr_assert(properties_parse(&list, "test", text, strlen(text), bed.why, sizeof bed.why) == OK);
	decoder_free(bed.decoder);
	bed.decoder = decoder_open(&list, NULL, bed.why);
	properties_release(&list);
	cr_assert(bed.decoder, "%s", bed.why);
	bed_set_table("[]", true);
}

void bed_set_table(const char *columns, bool may_evolve)
{
	char *text = copy_with_quotes(columns);

	json_decref(bed.table.fields);
	bed.table = (struct table_columns){ json_loads(text, 0, NULL), 100 };
	mem_free(text);
	cr_assert(bed.table.fields);
	bed.may_evolve = may_evolve;
	bed.evolutions = 0;
	bed.decoder->calls->set_columns(bed.decoder, &bed.table, may_evolve);
}

struct bytes bed_frame(int id, struct bytes data)
{
	buf_reset(&bed.record);
	buf_u8(&bed.record, 0);
	buf_be32(&bed.record, (uint32_t)id);
	buf_put_str(&bed.record, str_of_bytes(data));
	return bytes_of_buf(&bed.record);
}

struct bytes bed_frame_text(int id, const char *text)
{
	char *copy = copy_with_quotes(text);
	const struct bytes record = bed_frame(id, bytes_of_str(str_of(copy)));

	mem_free(copy);
	return record;
}

int bed_decode_some(struct decoding *values, size_t n, size_t *ret_n)
{
	struct table_columns wanted;

	for (int round = 0;; round++) {
		int error = bed.decoder->calls->decode(bed.decoder, values, n, ret_n, &wanted, bed.why);

		cr_assert((error == OK) == (*ret_n > 0) && *ret_n <= n);
		if (error != E_CONFLICT)
			return error;
		cr_assert(bed.may_evolve && round < 2 && wanted.last_id >= bed.table.last_id);
		json_decref(bed.table.fields);
		bed.table = wanted;
		bed.evolutions++;
		bed.decoder->calls->set_columns(bed.decoder, &bed.table, true);
	}
}

void bed_put_long(struct buf *out, int64_t number)
{
	uint64_t zigzag = (uint64_t)number << 1 ^ (uint64_t)(number >> 63);

	for (; zigzag >= 0x80; zigzag >>= 7)
		buf_u8(out, (uint8_t)(zigzag | 0x80));
	buf_u8(out, (uint8_t)zigzag);
}

/* ---- rows and columns as text ---- */

/* NOLINTBEGIN(misc-no-recursion): as deep as the columns */

static const uint8_t *take_bytes(struct bytes *rest, uint32_t len)
{
	if (len > (uint32_t)rest->len)
		cr_assert_fail("the row ends too early");
	*rest = (struct bytes){ rest->p + len, rest->len - (int32_t)len };
	return rest->p - len;
}

#define take(rest, type) (*(type *)memcpy(&(type){ 0 }, take_bytes(rest, sizeof(type)), sizeof(type)))

static json_t *parse_value(const json_t *type, struct bytes *rest);

static json_t *parse_fields(const json_t *fields, struct bytes *rest)
{
	json_t *object = json_object(), *field;
	size_t i;

	json_array_foreach(fields, i, field) {
		json_t *value = parse_value(json_object_get(field, "type"), rest);

		if (!json_is_null(value))
			json_object_set_new(object, columns_get_name(field), value);
	}
	return object;
}

static json_t *parse_hexadecimal(struct bytes *rest, uint32_t len)
{
	char *text = mem_alloc(2 * (size_t)len + 1);

	hex_encode((struct bytes){ take_bytes(rest, len), (int32_t)len }, text);
	json_t *value = json_sprintf("0x%s", text);

	mem_free(text);
	return value;
}

/* The unscaled value. One beyond 64 bits is hexadecimal. */
static json_t *parse_decimal(struct bytes *rest)
{
	struct bytes copy = *rest;
	const uint8_t *p = take_bytes(rest, 16);
	int64_t low = (int64_t)be64_get(p + 8);

	return (int64_t)be64_get(p) == low >> 63 ? json_integer(low) : parse_hexadecimal(&copy, 16);
}

/* A map is an array of keys and values in turn. */
static json_t *parse_elements(const json_t *type, struct bytes *rest)
{
	const json_t *key = json_object_get(type, "key");
	json_t *array = json_array();

	for (uint32_t left = take(rest, uint32_t); left > 0; left--) {
		if (key)
			json_array_append_new(array, parse_value(key, rest));
		json_array_append_new(array, parse_value(json_object_get(type, key ? "value" : "element"), rest));
	}
	return array;
}

static json_t *parse_value(const json_t *type, struct bytes *rest)
{
	const struct column_type parsed = columns_parse_type(type);
	uint32_t len;

	if (take(rest, uint8_t) == ROW_NULL)
		return json_null();
	switch (parsed.kind) {
	case COLUMN_BOOLEAN:
		return json_boolean(take(rest, uint8_t));
	case COLUMN_INT:
	case COLUMN_DATE:
		return json_integer(take(rest, int32_t));
	case COLUMN_FLOAT:
		return json_real(take(rest, float));
	case COLUMN_DOUBLE:
		return json_real(take(rest, double));
	case COLUMN_DECIMAL:
		return parse_decimal(rest);
	case COLUMN_UUID:
	case COLUMN_FIXED:
		return parse_hexadecimal(rest, parsed.bytes);
	case COLUMN_BINARY:
		return parse_hexadecimal(rest, take(rest, uint32_t));
	case COLUMN_STRING:
		len = take(rest, uint32_t);
		return json_stringn((const char *)take_bytes(rest, len), len);
	case COLUMN_STRUCT:
		return parse_fields(json_object_get(type, "fields"), rest);
	case COLUMN_LIST:
	case COLUMN_MAP:
		return parse_elements(type, rest);
	default:
		return json_integer(take(rest, int64_t));
	}
}

json_t *bed_parse_row(struct bytes row)
{
	json_t *object = parse_fields(bed.table.fields, &row);

	cr_assert(row.len == 0, "the row is too long");
	return object;
}

static void put(const char *text)
{
	buf_put_str(&bed.text, str_of(text));
}

static const char *finish_text(void)
{
	buf_u8(&bed.text, '\0');
	bed.text.len = 0;
	return swap_quotes((char *)bed.text.p, '"', '\'');
}

const char *bed_print(const struct decoding *value)
{
	if (value->row.len < 0) {
		put("! ");
		put(value->reason);
		return finish_text();
	}
	json_t *row = bed_parse_row(value->row);
	char *text = json_dumps(row, JSON_COMPACT);

	put(text);
	free(text);
	json_decref(row);
	return finish_text();
}

const char *bed_decode(struct bytes value)
{
	struct decoding one = { .value = value, .schema_header = BYTES_NULL };
	size_t n;

	if (bed_decode_some(&one, 1, &n) == OK)
		return bed_print(&one);
	put("? ");
	put(bed.why);
	return finish_text();
}

static void put_fields(const json_t *fields);

static void put_type(const json_t *type)
{
	if (json_object_get(type, "fields")) {
		put("{");
		put_fields(json_object_get(type, "fields"));
		put("}");
	} else if (json_object_get(type, "element")) {
		put("[");
		put_type(json_object_get(type, "element"));
		put("]");
	} else if (json_object_get(type, "key")) {
		put("<");
		put_type(json_object_get(type, "key"));
		put(",");
		put_type(json_object_get(type, "value"));
		put(">");
	} else {
		put(json_string_value(type));
	}
}

static void put_fields(const json_t *fields)
{
	for (size_t i = 0; i < json_array_size(fields); i++) {
		put(i > 0 ? " " : "");
		put(columns_get_name(json_array_get(fields, i)));
		put(":");
		put_type(json_object_get(json_array_get(fields, i), "type"));
	}
}

/* NOLINTEND(misc-no-recursion) */

const char *bed_print_columns(void)
{
	put_fields(bed.table.fields);
	return finish_text();
}
