/* parquet_footer.c - the metadata of a file with one row group. Fields have the numbers of parquet.thrift. */
#include "config.h"

#include "base/strings.h"
#include "lake/parquet_column.h"
#include "lake/thrift.h"

#define FORMAT_VERSION 1
#define NONE (-1)

enum repetition { REQUIRED, OPTIONAL, REPEATED };
enum converted_type {
	CONVERTED_UTF8 = 0, CONVERTED_MAP = 1, CONVERTED_LIST = 3, CONVERTED_DECIMAL = 5, CONVERTED_DATE = 6,
	CONVERTED_TIME_MICROS = 8, CONVERTED_TIMESTAMP_MICROS = 10,
};
enum logical_type {
	LOGICAL_STRING = 1, LOGICAL_MAP = 2, LOGICAL_LIST = 3, LOGICAL_DECIMAL = 5, LOGICAL_DATE = 6, LOGICAL_TIME = 7,
	LOGICAL_TIMESTAMP = 8, LOGICAL_UUID = 14,
};

struct annotation {
	int32_t converted;		/* for readers that know no logical types */
	int32_t logical;
};

static struct annotation annotation_of(enum field_type type)
{
	switch (type) {
	case FIELD_STRING:
		return (struct annotation){ CONVERTED_UTF8, LOGICAL_STRING };
	case FIELD_MAP:
		return (struct annotation){ CONVERTED_MAP, LOGICAL_MAP };
	case FIELD_LIST:
		return (struct annotation){ CONVERTED_LIST, LOGICAL_LIST };
	case FIELD_DECIMAL:
		return (struct annotation){ CONVERTED_DECIMAL, LOGICAL_DECIMAL };
	case FIELD_DATE:
		return (struct annotation){ CONVERTED_DATE, LOGICAL_DATE };
	case FIELD_TIME:
		return (struct annotation){ CONVERTED_TIME_MICROS, LOGICAL_TIME };
	case FIELD_TIMESTAMP:
	case FIELD_TIMESTAMPTZ:
		return (struct annotation){ CONVERTED_TIMESTAMP_MICROS, LOGICAL_TIMESTAMP };
	case FIELD_UUID:
		return (struct annotation){ NONE, LOGICAL_UUID };
	default:
		return (struct annotation){ NONE, NONE };
	}
}

static void put_text(struct thrift *t, uint8_t id, const char *text)
{
	thrift_binary(t, id, bytes_of_str(str_of(text)));
}

/* A union whose chosen member is a structure without fields. */
static void put_choice(struct thrift *t, uint8_t id, uint8_t member)
{
	thrift_begin(t, id);
	thrift_begin(t, member);
	thrift_end(t);
	thrift_end(t);
}

/* ---- the schema ---- */

/* A list or a map has a repeated group between itself and its children. NULL: the field is neither. */
static const char *repeated_group_of(const struct parquet_field *field)
{
	if (field->type == FIELD_LIST)
		return "list";
	return field->type == FIELD_MAP ? "key_value" : NULL;
}

static void put_logical_type(struct thrift *t, const struct parquet_field *field, int32_t logical)
{
	thrift_begin(t, 10);
	thrift_begin(t, (uint8_t)logical);
	if (logical == LOGICAL_DECIMAL) {
		thrift_i32(t, 1, field->scale);
		thrift_i32(t, 2, field->precision);
	}
	if (logical == LOGICAL_TIME || logical == LOGICAL_TIMESTAMP) {
		thrift_bool(t, 1, field->type == FIELD_TIMESTAMPTZ);	/* isAdjustedToUTC */
		put_choice(t, 2, 2);					/* unit: MICROS */
	}
	thrift_end(t);
	thrift_end(t);
}

static void put_schema_element(struct thrift *t, const struct parquet_field *field)
{
	struct annotation annotation = annotation_of(field->type);

	thrift_begin(t, THRIFT_ELEMENT);
	if (field_is_primitive(field))
		thrift_i32(t, 1, (int32_t)field->physical);
	if (field->physical == PHYSICAL_FIXED)
		thrift_i32(t, 2, (int32_t)field->plain_bytes);
	thrift_i32(t, 3, field->is_required ? REQUIRED : OPTIONAL);
	put_text(t, 4, field->name);
	if (!field_is_primitive(field))
		thrift_i32(t, 5, repeated_group_of(field) ? 1 : (int32_t)field->children_n);
	if (annotation.converted != NONE)
		thrift_i32(t, 6, annotation.converted);
	if (field->type == FIELD_DECIMAL) {
		thrift_i32(t, 7, field->scale);
		thrift_i32(t, 8, field->precision);
	}
	thrift_i32(t, 9, field->id);
	if (annotation.logical != NONE)
		put_logical_type(t, field, annotation.logical);
	thrift_end(t);
}

/* The root has no repetition. */
static void put_group(struct thrift *t, int32_t repetition, const char *name, uint32_t children_n)
{
	thrift_begin(t, THRIFT_ELEMENT);
	if (repetition != NONE)
		thrift_i32(t, 3, repetition);
	put_text(t, 4, name);
	thrift_i32(t, 5, (int32_t)children_n);
	thrift_end(t);
}

static void put_schema(struct thrift *t, const struct parquet_schema *schema)
{
	size_t n = schema->fields_n;

	for (size_t i = 0; i < schema->fields_n; i++) {
		n += repeated_group_of(&schema->fields[i]) != NULL;
		n -= schema->fields[i].type == FIELD_OMITTED;
	}
	thrift_list(t, 2, THRIFT_STRUCT, n);
	put_group(t, NONE, schema->fields[0].name, schema->fields[0].children_n);
	for (size_t i = 1; i < schema->fields_n; i++) {
		const struct parquet_field *field = &schema->fields[i];

		if (field->type == FIELD_OMITTED)
			continue;
		put_schema_element(t, field);
		if (repeated_group_of(field))
			put_group(t, REPEATED, repeated_group_of(field), field->children_n);
	}
}

/* ---- the columns ---- */

/* names_after: how many names the field's descendants add to the path. */
static void put_path(struct thrift *t, const struct parquet_schema *schema, const struct parquet_field *field,
		     size_t names_after)
{
	const char *group = repeated_group_of(field);

	if (field == schema->fields) {
		thrift_list(t, 3, THRIFT_BINARY, names_after);
		return;
	}
	put_path(t, schema, &schema->fields[field->parent], names_after + (group ? 2 : 1));
	put_text(t, THRIFT_ELEMENT, field->name);
	if (group)
		put_text(t, THRIFT_ELEMENT, group);
}

static void put_encodings(struct thrift *t, const struct column *column)
{
	thrift_list(t, 2, THRIFT_I32, 1u + (column->plain_pages > 0) + (column->dictionary_pages > 0));
	if (column->plain_pages > 0)
		thrift_i32(t, THRIFT_ELEMENT, ENCODING_PLAIN);
	if (column->dictionary_pages > 0)
		thrift_i32(t, THRIFT_ELEMENT, ENCODING_PLAIN_DICTIONARY);
	thrift_i32(t, THRIFT_ELEMENT, ENCODING_RLE);
}

static void put_statistics(struct thrift *t, const struct column *column)
{
	struct parquet_bound lower, upper;

	thrift_begin(t, 12);
	thrift_i64(t, 3, column->nulls);
	if (bounds_for_parquet(&column->bounds, column->field, &lower, &upper)) {
		thrift_binary(t, 5, (struct bytes){ upper.value.bytes, upper.value.len });
		thrift_binary(t, 6, (struct bytes){ lower.value.bytes, lower.value.len });
		thrift_bool(t, 7, upper.is_exact);
		thrift_bool(t, 8, lower.is_exact);
	}
	thrift_end(t);
}

static void put_page_count(struct thrift *t, enum page_type type, enum encoding encoding, uint32_t count)
{
	thrift_begin(t, THRIFT_ELEMENT);
	thrift_i32(t, 1, (int32_t)type);
	thrift_i32(t, 2, (int32_t)encoding);
	thrift_i32(t, 3, (int32_t)count);
	thrift_end(t);
}

/* By these, a reader knows whether the dictionary has all values, so that it can filter by it. */
static void put_page_counts(struct thrift *t, const struct column *column)
{
	thrift_list(t, 13, THRIFT_STRUCT, 2u * (column->dictionary_pages > 0) + (column->plain_pages > 0));
	if (column->dictionary_pages > 0) {
		put_page_count(t, PAGE_DICTIONARY, ENCODING_PLAIN_DICTIONARY, 1);
		put_page_count(t, PAGE_DATA, ENCODING_PLAIN_DICTIONARY, column->dictionary_pages);
	}
	if (column->plain_pages > 0)
		put_page_count(t, PAGE_DATA, ENCODING_PLAIN, column->plain_pages);
}

static void put_column_chunk(struct thrift *t, const struct parquet_schema *schema, const struct column *column)
{
	static const int32_t codecs[] = {
		[PARQUET_UNCOMPRESSED] = 0, [PARQUET_SNAPPY] = 1, [PARQUET_GZIP] = 2, [PARQUET_ZSTD] = 6
	};

	thrift_begin(t, THRIFT_ELEMENT);
	thrift_i64(t, 2, 0);		/* file_offset, which is deprecated */
	thrift_begin(t, 3);		/* ColumnMetaData */
	thrift_i32(t, 1, (int32_t)column->field->physical);
	put_encodings(t, column);
	put_path(t, schema, column->field, 0);
	thrift_i32(t, 4, codecs[schema->compressor.codec]);
	thrift_i64(t, 5, column->values);
	thrift_i64(t, 6, column->uncompressed_bytes);
	thrift_i64(t, 7, column->bytes);
	thrift_i64(t, 9, column->offset + column->dictionary_bytes);	/* data_page_offset */
	if (column->dictionary_pages > 0)
		thrift_i64(t, 11, column->offset);			/* dictionary_page_offset */
	put_statistics(t, column);
	put_page_counts(t, column);
	thrift_end(t);
	thrift_end(t);
}

static void put_row_group(struct thrift *t, const struct parquet_writer *writer)
{
	int64_t bytes = 0, uncompressed_bytes = 0;

	thrift_begin(t, THRIFT_ELEMENT);
	thrift_list(t, 1, THRIFT_STRUCT, writer->schema->columns_n);
	for (uint32_t i = 0; i < writer->schema->columns_n; i++) {
		put_column_chunk(t, writer->schema, &writer->columns[i]);
		bytes += writer->columns[i].bytes;
		uncompressed_bytes += writer->columns[i].uncompressed_bytes;
	}
	thrift_i64(t, 2, uncompressed_bytes);
	thrift_i64(t, 3, writer->rows);
	thrift_i64(t, 5, writer->columns[0].offset);
	thrift_i64(t, 6, bytes);
	thrift_end(t);
}

void parquet_put_footer(const struct parquet_writer *writer, struct buf *out)
{
	struct thrift t = { .out = out };

	thrift_i32(&t, 1, FORMAT_VERSION);
	put_schema(&t, writer->schema);
	thrift_i64(&t, 3, writer->rows);
	thrift_list(&t, 4, THRIFT_STRUCT, 1);
	put_row_group(&t, writer);
	/* Java's reader ignores the bounds of strings unless it can parse this. */
	put_text(&t, 6, "moldau version " PACKAGE_VERSION " (build moldau)");
	thrift_list(&t, 7, THRIFT_STRUCT, writer->schema->columns_n);
	for (uint32_t i = 0; i < writer->schema->columns_n; i++)
		put_choice(&t, THRIFT_ELEMENT, 1);	/* ColumnOrder: TYPE_ORDER */
	thrift_end(&t);
}
