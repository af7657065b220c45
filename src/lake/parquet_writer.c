/* parquet_writer.c - splits rows into columns with their definition and repetition levels, and assembles the file. */
#include "base/assert.h"
#include "base/be.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "lake/parquet_column.h"
#include "lake/row.h"

#define MAGIC "PAR1"
#define PAGE_BYTES_MAX (256u << 10)
#define PAGE_BYTES_MIN (8u << 10)
#define OPEN_PAGES_BYTES (8u << 20)	/* of all columns together, so that those of a wide table are smaller */
#define PAGE_VALUES_MAX (32u << 10)

/* ---- rows ---- */

static inline uint8_t *make_room(struct parquet_writer *writer, struct page_buffer *buffer, uint32_t len)
{
	if (buffer->cap - buffer->len < len)
		page_buffer_grow(writer, buffer, len);
	buffer->len += len;
	return buffer->p + buffer->len - len;
}

static inline bool has_full_page(const struct parquet_writer *writer, const struct column *column)
{
	return column->page_values >= writer->full_values || column->plain.len >= writer->full_bytes;
}

static inline void add_levels(struct parquet_writer *writer, struct column *column, uint8_t repetition,
			      uint8_t definition)
{
	if (column->field->definition > 0)
		*make_room(writer, &column->definitions, 1) = definition;
	if (column->field->repetition > 0)
		*make_room(writer, &column->repetitions, 1) = repetition;
	column->page_values++;
	if (has_full_page(writer, column))
		writer->has_full_page = true;
}

/* For a null, or an empty list or map. */
static void add_nulls(struct parquet_writer *writer, const struct parquet_field *field, uint8_t repetition,
		      uint8_t definition)
{
	for (uint32_t i = field->first_column; i < field->first_column + field->columns_n; i++) {
		writer->columns[i].page_nulls++;
		add_levels(writer, &writer->columns[i], repetition, definition);
	}
}

/* The decimal's precision has been checked, so the bytes that are dropped hold only its sign. */
static void narrow_decimal(const struct parquet_field *field, const uint8_t *decimal, uint8_t *ret)
{
	uint64_t low = be64_get(decimal + ROW_DECIMAL_BYTES - sizeof low);

	if (field->physical == PHYSICAL_FIXED)
		memcpy(ret, decimal + ROW_DECIMAL_BYTES - field->plain_bytes, field->plain_bytes);
	else
		memcpy(ret, &low, field->plain_bytes);
}

/* This and the next functions return the end of what they have read. */
static inline const uint8_t *add_primitive(struct parquet_writer *writer, const struct parquet_field *field,
					   const uint8_t *p, uint8_t repetition)
{
	struct column *column = &writer->columns[field->first_column];
	uint32_t len = field_measure_plain(field, p);
	uint8_t *room = make_room(writer, &column->plain, len);

	add_levels(writer, column, repetition, field->definition);
	if (field->type == FIELD_DECIMAL) {
		narrow_decimal(field, p, room);
		return p + ROW_DECIMAL_BYTES;
	}
	/* With a constant length, the copy is one instruction. */
	if (len == sizeof(uint64_t))
		memcpy(room, p, sizeof(uint64_t));
	else if (len == sizeof(uint32_t))
		memcpy(room, p, sizeof(uint32_t));
	else
		memcpy(room, p, len);
	return p + len;
}

static const uint8_t *add_elements(struct parquet_writer *writer, const struct parquet_field *field, const uint8_t *p,
				   uint8_t repetition);

static const uint8_t *add_children(struct parquet_writer *writer, const struct parquet_field *field, const uint8_t *p,
				   uint8_t repetition)
{
	for (const struct parquet_field *child = field + 1; child < field + field->span; child += child->span) {
		if (*p++ == ROW_NULL)
			add_nulls(writer, child, repetition, (uint8_t)(child->definition - 1));
		else if (field_is_primitive(child))
			p = add_primitive(writer, child, p, repetition);
		else if (child->type == FIELD_STRUCT)
			p = add_children(writer, child, p, repetition);
		else
			p = add_elements(writer, child, p, repetition);
	}
	return p;
}

static const uint8_t *add_elements(struct parquet_writer *writer, const struct parquet_field *field, const uint8_t *p,
				   uint8_t repetition)
{
	uint32_t count = le32_get(p);

	p += ROW_LENGTH_BYTES;
	if (count == 0)
		add_nulls(writer, field, repetition, field->definition);
	for (uint32_t i = 0; i < count; i++) {
		p = add_children(writer, field, p, repetition);
		repetition = (uint8_t)(field->repetition + 1);
	}
	return p;
}

void parquet_writer_add(struct parquet_writer *writer, struct bytes row)
{
	const uint8_t *end = add_children(writer, writer->schema->fields, row.p, 0);

	must(end == row.p + row.len);
	writer->rows++;
	if (!writer->has_full_page)
		return;
	writer->has_full_page = false;
	for (uint32_t i = 0; i < writer->schema->columns_n; i++)
		if (has_full_page(writer, &writer->columns[i]))
			column_finish_page(writer, &writer->columns[i]);
}

/* ---- the file ---- */

/* The rest of a buffer takes the row that passes this mark, so that the buffer seldom doubles. */
static uint32_t nearly_all(uint32_t capacity)
{
	return capacity - capacity / 16;
}

struct parquet_writer *parquet_writer_new(struct parquet_schema *schema)
{
	size_t bytes = sizeof(struct parquet_writer) + schema->columns_n * sizeof(struct column);
	struct parquet_writer *writer = mem_alloc(bytes);

	writer->schema = schema;
	writer->memory = bytes;
	writer->page_bytes = PAGE_BYTES_MAX;
	while (writer->page_bytes > PAGE_BYTES_MIN && writer->page_bytes * schema->columns_n > OPEN_PAGES_BYTES)
		writer->page_bytes /= 2;
	writer->full_bytes = nearly_all(writer->page_bytes);
	writer->full_values = nearly_all(min(writer->page_bytes / 2, PAGE_VALUES_MAX));
	for (size_t i = 0; i < schema->fields_n; i++)
		if (field_is_primitive(&schema->fields[i]))
			writer->columns[schema->fields[i].first_column].field = &schema->fields[i];
	return writer;
}

size_t parquet_writer_memory(const struct parquet_writer *writer)
{
	return writer->memory;
}

static void collect_statistics(const struct parquet_writer *writer, struct file_statistics *ret)
{
	ret->rows = writer->rows;
	ret->columns_n = writer->schema->columns_n;
	ret->columns = mem_alloc(ret->columns_n * sizeof *ret->columns);
	for (size_t i = 0; i < ret->columns_n; i++) {
		const struct column *column = &writer->columns[i];

		ret->columns[i] = (struct column_statistics){
			.id = column->field->id,
			.bytes = column->bytes,
			.values = column->values,
			.nulls = column->nulls,
		};
		bounds_for_iceberg(&column->bounds, column->field, &ret->columns[i]);
	}
}

void parquet_writer_finish(struct parquet_writer *writer, struct buf *out, struct file_statistics *ret)
{
	size_t start = out->len;

	must(writer->rows > 0);
	buf_put(out, MAGIC, strlen(MAGIC));
	for (uint32_t i = 0; i < writer->schema->columns_n; i++)
		column_move_to_file(writer, &writer->columns[i], out, start);
	size_t footer_start = out->len;

	parquet_put_footer(writer, out);
	uint32_t footer_len = (uint32_t)(out->len - footer_start);

	buf_put(out, &footer_len, sizeof footer_len);
	buf_put(out, MAGIC, strlen(MAGIC));
	collect_statistics(writer, ret);
	mem_free(writer);
}

void parquet_writer_free(struct parquet_writer *writer)
{
	if (!writer)
		return;
	for (uint32_t i = 0; i < writer->schema->columns_n; i++)
		column_release(&writer->columns[i]);
	mem_free(writer);
}
