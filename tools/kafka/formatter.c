/* formatter.c - see formatter.h. */
#include "formatter.h"

#include <inttypes.h>

#include "arguments.h"
#include "base/be.h"
#include "base/strings.h"
#include "java_text.h"
#include "property_values.h"
#include "tools/records/schemas.h"

#define DESERIALIZER_PACKAGE "org.apache.kafka.common.serialization."
#define LINE_BYTES_MAX ((size_t)INT32_MAX)

/* In the order in which they are printed. */
enum column { TIMESTAMP, PARTITION, OFFSET, DELIVERY, EPOCH, HEADERS, KEY, VALUE, COLUMNS };

static const char *const column_properties[COLUMNS] = {
	"print.timestamp",
	"print.partition",
	"print.offset",
	"print.delivery",
	"print.epoch",
	"print.headers",
	"print.key",
	"print.value",
};

static const struct {
	const char *name;
	enum primitive type;
} deserializers[] = {
	{ "StringDeserializer", PRIMITIVE_NONE },
	{ "UUIDDeserializer", PRIMITIVE_NONE },
	{ "LongDeserializer", PRIMITIVE_LONG },
	{ "IntegerDeserializer", PRIMITIVE_INT },
	{ "ShortDeserializer", PRIMITIVE_SHORT },
	{ "DoubleDeserializer", PRIMITIVE_DOUBLE },
	{ "FloatDeserializer", PRIMITIVE_FLOAT },
};

struct formatter {
	bool prints[COLUMNS];
	enum primitive types[COLUMNS];
	struct str key_separator, line_separator, headers_separator, null_literal;
	struct buf line;
	char why[SCHEMA_WHY_BYTES];
};

static enum primitive find_deserializer(const struct cli *c, const char *name)
{
	struct str short_name = str_of(name);

	if (!name || !*name)
		return PRIMITIVE_NONE;
	(void)str_skip_prefix(&short_name, DESERIALIZER_PACKAGE);
	for (size_t i = 0; i < sizeof deserializers / sizeof *deserializers; i++)
		if (str_is(short_name, deserializers[i].name))
			return deserializers[i].type;
	arguments_refuse(c, "the deserializer %s is not supported: only Kafka's for strings, UUIDs and numbers are. "
			    "\"moldau consume --registry URL\" decodes Avro, Protobuf and JSON Schema.",
			 name);
}

struct formatter *formatter_new(const struct cli *c, const struct properties *properties)
{
	struct formatter *f = mem_alloc(sizeof *f);
	const char *of_keys =
		property_text(properties, "key.deserializer", cli_value(c, "key-deserializer", NULL));
	const char *of_values =
		property_text(properties, "value.deserializer", cli_value(c, "value-deserializer", NULL));

	for (enum column column = 0; column < COLUMNS; column++)
		f->prints[column] = property_flag(properties, column_properties[column], column == VALUE);
	f->types[KEY] = find_deserializer(c, of_keys);
	f->types[VALUE] = find_deserializer(c, of_values);
	f->types[HEADERS] = find_deserializer(c, property_text(properties, "headers.deserializer", NULL));
	f->key_separator = str_of(property_text(properties, "key.separator", "\t"));
	f->line_separator = str_of(property_text(properties, "line.separator", "\n"));
	f->headers_separator = str_of(property_text(properties, "headers.separator", ","));
	f->null_literal = str_of(property_text(properties, "null.literal", "null"));
	buf_init(&f->line, LINE_BYTES_MAX);
	return f;
}

void formatter_free(struct formatter *formatter)
{
	buf_release(&formatter->line);
	mem_free(formatter);
}

static void add_real(struct formatter *f, struct bytes data)
{
	char text[JAVA_REAL_BYTES];
	double number;
	float small;

	if (data.len == sizeof small) {
		memcpy(&small, &(uint32_t){ be32_get(data.p) }, sizeof small);
		number = small;
	} else {
		memcpy(&number, &(uint64_t){ be64_get(data.p) }, sizeof number);
	}
	buf_put_str(&f->line, str_of(java_format_real(number, data.len == sizeof small, text)));
}

static bool add_data(struct formatter *f, enum column column, struct bytes data)
{
	bool is_double = f->types[column] == PRIMITIVE_DOUBLE && data.len == sizeof(double);
	bool is_float = f->types[column] == PRIMITIVE_FLOAT && data.len == sizeof(float);

	if (is_double || is_float) {
		add_real(f, data);
		return true;
	}
	if (data.len >= 0 && f->types[column] != PRIMITIVE_NONE)
		return primitive_decode(f->types[column], data, &f->line, f->why);
	buf_put_str(&f->line, data.len < 0 ? f->null_literal : str_of_bytes(data));
	return true;
}

static bool add_headers(struct formatter *f, struct batch_record record)
{
	struct batch_header header;

	if (record.headers == 0)
		buf_put_str(&f->line, STR("NO_HEADERS"));
	for (int i = 0; batch_header_next(&record, &header) == OK; i++) {
		if (i > 0)
			buf_put_str(&f->line, f->headers_separator);
		buf_put_str(&f->line, header.key);
		buf_put_str(&f->line, STR(":"));
		if (!add_data(f, HEADERS, header.value))
			return false;
	}
	return true;
}

static bool add_number(struct formatter *f, const char *label, int64_t number)
{
	char text[64];

	(void)snprintf(text, sizeof text, "%s:%" PRId64, label, number);
	buf_put_str(&f->line, str_of(text));
	return true;
}

static bool add_column(struct formatter *f, enum column column, const struct fetched_record *fetched)
{
	bool has_append_time = fetched->head.attributes & BATCH_LOG_APPEND_TIME;

	switch (column) {
	case TIMESTAMP:
		return add_number(f, has_append_time ? "LogAppendTime" : "CreateTime", fetched->record.timestamp);
	case PARTITION:
		return add_number(f, "Partition", fetched->partition);
	case OFFSET:
		return add_number(f, "Offset", fetched->record.offset);
	case DELIVERY:
		buf_put_str(&f->line, STR("Delivery:NOT_PRESENT"));
		return true;
	case EPOCH:
		buf_put_str(&f->line, STR("Epoch:NOT_PRESENT"));	/* Kafka's tool never shows it */
		return true;
	case HEADERS:
		return add_headers(f, fetched->record);
	case KEY:
		return add_data(f, KEY, fetched->record.key);
	default:
		return add_data(f, VALUE, fetched->record.value);
	}
}

bool formatter_print(struct formatter *formatter, const struct fetched_record *fetched)
{
	bool has_columns = false;

	buf_reset(&formatter->line);
	for (enum column column = 0; column < COLUMNS; column++) {
		if (!formatter->prints[column])
			continue;
		if (has_columns)
			buf_put_str(&formatter->line, formatter->key_separator);
		has_columns = true;
		if (add_column(formatter, column, fetched))
			continue;
		printable_line(stderr, "Error processing the record at offset %" PRId64 " of %s-%d: %s",
			       fetched->record.offset, fetched->topic, fetched->partition, formatter->why);
		return false;
	}
	if (has_columns)
		buf_put_str(&formatter->line, formatter->line_separator);
	if (formatter->line.len > 0)
		(void)fwrite(formatter->line.p, 1, formatter->line.len, stdout);
	return true;
}
