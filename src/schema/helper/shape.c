/* shape.c - see shape.h. */
#include "schema/helper/shape.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/be.h"
#include "base/crc32c.h"
#include "base/utf8.h"
#include "base/vector.h"
#include "schema/helper/avro_in.h"
#include "schema/json_text.h"

#define NESTING_MAX (ROW_DEPTH_MAX - 3)
#define NODES_MAX ((size_t)3 * ROW_COLUMNS_MAX)
#define PLACES_MAX 300
#define COUNT_BYTES sizeof(uint32_t)
#define FILLER "{\"name\":\"_empty\",\"type\":\"boolean\"}"
#define NANOS_SUFFIX "__nanos"

static const struct {
	const char *name;
	size_t bytes;			/* 0: it varies */
} kinds[] = {
	[SHAPE_NULL] = { "string", 0 },
	[SHAPE_BOOLEAN] = { "boolean", 1 },
	[SHAPE_INT] = { "int", 4 },
	[SHAPE_LONG] = { "long", 8 },
	[SHAPE_FLOAT] = { "float", 4 },
	[SHAPE_DOUBLE] = { "double", 8 },
	[SHAPE_DATE] = { "date", 4 },
	[SHAPE_TIME] = { "time", 8 },
	[SHAPE_TIMESTAMP] = { "timestamp", 8 },
	[SHAPE_TIMESTAMPTZ] = { "timestamptz", 8 },
	[SHAPE_UUID] = { "uuid", 16 },
	[SHAPE_STRING] = { "string", 0 },
	[SHAPE_BINARY] = { "binary", 0 },
	[SHAPE_JSON] = { "string", 0 },
	[SHAPE_DECIMAL] = { NULL, 16 },
	[SHAPE_MAP] = { NULL, 0 },
};

/* NOLINTBEGIN(misc-no-recursion): at most NESTING_MAX deep */

/* ---- building ---- */

struct shape *shape_add(struct shaper *shaper, struct shape *parent, const char *name)
{
	if (++shaper->nodes > NODES_MAX) {
		format_fail(shaper->c, "it has more than %d columns", ROW_COLUMNS_MAX);
		return NULL;
	}
	struct shape *shape = mem_alloc(sizeof *shape);

	shape->parent = parent;
	shape->name = name ? mem_strdup(name, strlen(name)) : NULL;
	if (parent) {
		shape->depth = parent->depth + 1;
		vector_append(parent->parts, parent->parts_n, shape);
	}
	return shape;
}

bool shape_nest(struct shape *shape, enum shape_kind kind, const void *source)
{
	bool fits = shape->depth < NESTING_MAX;

	for (const struct shape *outer = shape->parent; outer; outer = outer->parent)
		fits &= outer->source != source;
	shape->source = source;
	shape->kind = fits ? kind : SHAPE_JSON;
	return fits;
}

static bool is_element(const struct shape *shape)
{
	return shape->parent && shape->parent->kind != SHAPE_STRUCT;
}

static bool has_column(const struct shape *shape)
{
	return shape->kind != SHAPE_NULL || is_element(shape);
}

/* The fields of such a struct are the row. */
static bool is_row(const struct shape *shape)
{
	return !shape->parent && shape->kind == SHAPE_STRUCT;
}

void shape_allow_nanos(struct shape *shape)
{
	shape->has_nanos = !is_element(shape);
}

/* Debezium's NanoTime and NanoTimestamp stay numbers, since Iceberg's times have microseconds. */
void shape_note_connect_name(struct shape *shape, const char *name)
{
	static const struct {
		const char *name, *time;
		bool is_text;
	} times[] = {
		{ "io.debezium.time.Date", "date", false },
		{ "io.debezium.time.Time", "time-millis", false },
		{ "io.debezium.time.MicroTime", "time-micros", false },
		{ "io.debezium.time.Timestamp", "timestamp-millis", false },
		{ "io.debezium.time.MicroTimestamp", "timestamp-micros", false },
		{ "io.debezium.time.ZonedTimestamp", "timestamptz-micros", true },
		{ "org.apache.kafka.connect.data.Date", "date", false },
		{ "org.apache.kafka.connect.data.Time", "time-millis", false },
		{ "org.apache.kafka.connect.data.Timestamp", "timestamptz-millis", false },
	};
	bool is_text = shape->kind == SHAPE_STRING;

	if (!name || !(is_text || shape->kind == SHAPE_INT || shape->kind == SHAPE_LONG))
		return;
	for (size_t i = 0; i < sizeof times / sizeof times[0]; i++)
		if (times[i].is_text == is_text && strcmp(times[i].name, name) == 0)
			shape->time = times[i].time;
}

void shape_finish(struct shape *root)
{
	root->needs_filler = root->kind == SHAPE_STRUCT && !is_row(root);
	for (size_t i = 0; i < root->parts_n; i++) {
		shape_finish(root->parts[i]);
		if (has_column(root->parts[i]))
			root->needs_filler = false;
	}
}

/* ---- as JSON ---- */

static void append_type(const struct shape *shape, struct buf *out);

static void begin_field(const char *name, const char *suffix, struct buf *out)
{
	if (!out->bad && out->p[out->len - 1] != '[')
		buf_u8(out, ',');
	buf_put_str(out, STR("{\"name\":"));
	json_text_put_string(out, str_of(name));
	out->len--;			/* the suffix goes inside the quotation marks */
	buf_put_str(out, str_of(suffix));
	buf_put_str(out, STR("\",\"type\":"));
}

static void append_field(const struct shape *shape, const char *name, struct buf *out)
{
	if (!has_column(shape) || out->bad)
		return;
	begin_field(name, "", out);
	append_type(shape, out);
	buf_u8(out, '}');
	if (shape->has_nanos) {
		begin_field(name, NANOS_SUFFIX, out);
		buf_put_str(out, STR("\"int\",\"" SCHEMA_ON_DEMAND "\":true}"));
	}
}

static void append_fields(const struct shape *shape, struct buf *out)
{
	buf_u8(out, '[');
	if (shape->needs_filler)
		buf_put_str(out, STR(FILLER));
	for (size_t i = 0; i < shape->parts_n; i++)
		append_field(shape->parts[i], shape->parts[i]->name, out);
	buf_u8(out, ']');
}

static void append_primitive(const struct shape *shape, struct buf *out)
{
	char text[48];

	if (shape->kind == SHAPE_DECIMAL)
		(void)snprintf(text, sizeof text, "decimal(%d, %d)", shape->precision, shape->scale);
	else if (shape->kind == SHAPE_FIXED)
		(void)snprintf(text, sizeof text, "fixed[%d]", shape->precision);
	else if (shape->time)
		(void)snprintf(text, sizeof text, "%s" SCHEMA_AS_TIME "%s", kinds[shape->kind].name, shape->time);
	else
		(void)snprintf(text, sizeof text, "%s", kinds[shape->kind].name);
	json_text_put_string(out, str_of(text));
}

static void append_type(const struct shape *shape, struct buf *out)
{
	switch (shape->kind) {
	case SHAPE_STRUCT:
		buf_put_str(out, STR("{\"type\":\"struct\",\"fields\":"));
		append_fields(shape, out);
		break;
	case SHAPE_LIST:
		buf_put_str(out, STR("{\"type\":\"list\",\"element\":"));
		append_type(shape->parts[0], out);
		break;
	case SHAPE_MAP:
		buf_put_str(out, STR("{\"type\":\"map\",\"key\":"));
		append_type(shape->parts[0], out);
		buf_put_str(out, STR(",\"value\":"));
		append_type(shape->parts[1], out);
		break;
	default:
		append_primitive(shape, out);
		return;
	}
	buf_u8(out, '}');
}

void shape_append_columns(const struct shape *root, struct buf *out)
{
	if (is_row(root)) {
		append_fields(root, out);
		return;
	}
	buf_u8(out, '[');
	append_field(root, "value", out);
	buf_u8(out, ']');
}

/* ---- writing ---- */

static void enter_path(struct conversion *c, const struct shape *shape)
{
	if (shape->parent)
		enter_path(c, shape->parent);
	if (shape->name)
		format_enter(c, shape->name, strlen(shape->name));
}

void shape_note_unknown_field(struct conversion *c, const struct shape *shape, const char *name)
{
	enter_path(c, shape);
	format_enter(c, name, strlen(name));
	format_note_unknown_field(c);
	while (c->path_n > 0)
		format_leave(c);
}

bool shape_fail(struct conversion *c, const struct shape *shape, const char *message, ...)
{
	char text[SCHEMA_WHY_BYTES];
	va_list arguments;

	va_start(arguments, message);
	(void)vsnprintf(text, sizeof text, message, arguments);
	va_end(arguments);
	enter_path(c, shape);
	format_fail(c, "%s", text);
	while (c->path_n > 0)
		format_leave(c);
	return false;
}

bool shape_put_null(struct conversion *c, const struct shape *shape)
{
	if (is_row(shape)) {
		for (size_t i = 0; i < shape->parts_n; i++)
			(void)shape_put_null(c, shape->parts[i]);
	} else if (has_column(shape)) {
		buf_u8(c->out, ROW_NULL);
		if (shape->has_nanos)
			buf_u8(c->out, ROW_NULL);
	}
	return !c->out->bad;
}

bool shape_put_binary(struct conversion *c, const void *bytes, size_t len)
{
	uint8_t *at = shape_reserve(c->out, COUNT_BYTES + len);

	if (!at)
		return false;
	memcpy(at, &(uint32_t){ (uint32_t)len }, COUNT_BYTES);
	if (len > 0)
		memcpy(at + COUNT_BYTES, bytes, len);
	return true;
}

bool shape_put_string(struct conversion *c, const struct shape *shape, const void *text, size_t len)
{
	if (!utf8_is_valid((struct str){ text, (int32_t)len }))
		return shape_fail(c, shape, "a string is not UTF-8");
	return shape_put_binary(c, text, len);
}

bool shape_put_decimal(struct conversion *c, const struct shape *shape, __int128 unscaled)
{
	const __int128 limit = decimal_power_of_ten(shape->precision);
	uint8_t bytes[16];

	if (unscaled >= limit || unscaled <= -limit)
		return shape_fail(c, shape, "a decimal has more than %d digits", shape->precision);
	be64_put(bytes, (uint64_t)((unsigned __int128)unscaled >> 64));
	be64_put(bytes + 8, (uint64_t)unscaled);
	return shape_put(c, bytes, sizeof bytes);
}

bool shape_put_decimal_text(struct conversion *c, const struct shape *shape, const void *unscaled, size_t len,
			    int32_t scale)
{
	bool needs_exponent = scale < 0 || scale > PLACES_MAX;
	const struct type type = { .digits = needs_exponent ? 0 : scale };
	char text[LOGICAL_TEXT_BYTES];

	if (!logical_format_decimal(&type, unscaled, len, text))
		return shape_fail(c, shape, "a decimal has %zu bytes", len);
	if (needs_exponent)
		(void)snprintf(text + strlen(text), sizeof text - strlen(text), "E%lld", -(long long)scale);
	return shape_put_binary(c, text, strlen(text));
}

bool shape_put_time(struct conversion *c, const struct shape *shape, int64_t micros, int32_t nanos)
{
	if (shape->kind == SHAPE_TIME && (micros < 0 || micros >= SHAPE_DAY_US))
		return shape_fail(c, shape, "a time is outside of the day");
	if (nanos != 0 && !shape->has_nanos)
		return shape_fail(c, shape, "a time in a list or a map is finer than a microsecond");
	if (!shape_put(c, &micros, sizeof micros))
		return false;
	if (nanos != 0)
		return shape_put(c, &nanos, sizeof nanos);
	if (shape->has_nanos)
		buf_u8(c->out, ROW_NULL);
	return !c->out->bad;
}

bool shape_begin_struct(struct conversion *c, const struct shape *shape)
{
	if (is_row(shape))
		return true;
	if (!shape_reserve(c->out, 0))
		return false;
	return !shape->needs_filler || shape_put(c, &(uint8_t){ true }, 1);
}

size_t shape_begin_counted(struct conversion *c)
{
	(void)shape_reserve(c->out, COUNT_BYTES);
	return c->out->len;
}

bool shape_end_list(struct conversion *c, size_t start, size_t count)
{
	if (c->out->bad)
		return false;
	memcpy(c->out->p + start - COUNT_BYTES, &(uint32_t){ (uint32_t)count }, COUNT_BYTES);
	return true;
}

bool shape_end_text(struct conversion *c, size_t start)
{
	return shape_end_list(c, start, c->out->len - start);
}

/* ---- keys of maps ---- */

/* The end of a value that was written here. */
static uint8_t *skip_value(const struct shape *shape, uint8_t *at)
{
	uint32_t count;

	if (*at++ == ROW_NULL)
		return at;
	if (shape->kind == SHAPE_FIXED)
		return at + shape->precision;
	if (kinds[shape->kind].bytes > 0)
		return at + kinds[shape->kind].bytes;
	if (shape->kind == SHAPE_STRUCT) {
		for (size_t i = 0; i < shape->parts_n; i++) {
			if (has_column(shape->parts[i]))
				at = skip_value(shape->parts[i], at);
			if (shape->parts[i]->has_nanos)
				at += *at == ROW_NULL ? 1 : 1 + sizeof(int32_t);
		}
		return shape->needs_filler ? at + 2 : at;
	}
	memcpy(&count, at, COUNT_BYTES);
	at += COUNT_BYTES;
	if (shape->parts_n == 0)
		return at + count;
	while (count-- > 0)
		for (size_t i = 0; i < shape->parts_n; i++)
			at = skip_value(shape->parts[i], at);
	return at;
}

/* NOLINTEND(misc-no-recursion) */

struct key_table {			/* open addressing; it holds where each key has its last entry */
	const uint8_t *end;		/* of the map */
	const uint8_t **entries;
	size_t size, capacity;
};

static const uint8_t **find_key(const struct key_table *table, const uint8_t *key, size_t len)
{
	size_t place = crc32c(0, key, len) % table->size;

	for (const uint8_t *other; (other = table->entries[place]) != NULL; place = (place + 1) % table->size)
		if ((size_t)(table->end - other) >= len && memcmp(other, key, len) == 0)
			break;
	return &table->entries[place];
}

/* Returns the number of different keys. */
static size_t index_keys(struct key_table *table, const struct shape *map, uint8_t *at, size_t count)
{
	size_t different = 0;

	table->size = 2 * count + 1;
	if (table->size > table->capacity)
		vector_resize(table->entries, table->capacity = table->size);
	memset((void *)table->entries, 0, table->size * sizeof *table->entries);
	while (count-- > 0) {
		uint8_t *value = skip_value(map->parts[0], at);
		const uint8_t **place = find_key(table, at, (size_t)(value - at));

		different += *place == NULL;
		*place = at;
		at = skip_value(map->parts[1], value);
	}
	return different;
}

bool shape_end_map(struct conversion *c, const struct shape *shape, size_t start, size_t count)
{
	static struct key_table table;
	struct buf kept;

	if (count < 2 || c->out->bad)
		return shape_end_list(c, start, count);
	table.end = c->out->p + c->out->len;
	size_t different = index_keys(&table, shape, c->out->p + start, count);

	if (different == count)
		return shape_end_list(c, start, count);
	buf_init(&kept, c->out->max);
	for (uint8_t *at = c->out->p + start, *next; at < table.end; at = next) {
		uint8_t *value = skip_value(shape->parts[0], at);

		next = skip_value(shape->parts[1], value);
		if (*find_key(&table, at, (size_t)(value - at)) == at)
			buf_put(&kept, at, (size_t)(next - at));
	}
	c->out->len = start;
	buf_put(c->out, kept.p, kept.len);
	buf_release(&kept);
	return shape_end_list(c, start, different);
}
