/*
 * parquet_column.h - one column of an open file: its finished pages, and the values and levels of the next one.
 *
 * Values are collected in the PLAIN encoding. Bounds, the dictionary and compression are applied to a whole page, so a
 * column with few values has none of their memory. Pages are of version 1, with only the encodings PLAIN,
 * PLAIN_DICTIONARY and RLE: Spark's vectorized reader of Iceberg tables long refused all others.
 */
#ifndef LAKE_PARQUET_COLUMN_H
#define LAKE_PARQUET_COLUMN_H

#include "lake/parquet_bounds.h"

enum page_type { PAGE_DATA = 0, PAGE_DICTIONARY = 2 };	/* with Parquet's numbers, as are the next */
enum encoding { ENCODING_PLAIN = 0, ENCODING_PLAIN_DICTIONARY = 2, ENCODING_RLE = 3 };

struct page_buffer {
	uint8_t *p;
	uint32_t len, cap;
};

struct column {				/* starts zeroed, except for the field */
	const struct parquet_field *field;
	/* The open page. A level has a byte, and a column whose highest level is 0 stores none. */
	struct page_buffer plain, definitions, repetitions;
	uint32_t page_values, page_nulls;	/* the first includes the second */

	struct dictionary *dictionary;	/* NULL before the first page, and after the first plain one */
	struct page *first_page, *last_page;
	uint32_t dictionary_pages, plain_pages;	/* data pages by their encoding */
	int64_t values, nulls;		/* of the finished pages, as are the next */
	int64_t bytes, uncompressed_bytes, dictionary_bytes;	/* with their headers */
	struct bounds bounds;
	int64_t offset;			/* in the file, once it has been moved there */
};

struct parquet_writer {
	struct parquet_schema *schema;
	size_t memory;
	int64_t rows;
	uint32_t page_bytes;		/* the capacity of a page_buffer, unless one row needs more */
	uint32_t full_bytes, full_values;	/* a page that has as many is finished after the row */
	bool has_full_page;
	struct column columns[];
};

/* Makes room for `more` bytes. */
void page_buffer_grow(struct parquet_writer *writer, struct page_buffer *buffer, uint32_t more);

void column_finish_page(struct parquet_writer *writer, struct column *column);
/* Finishes the column, appends it to the file that began at out->p + start, and releases it. */
void column_move_to_file(struct parquet_writer *writer, struct column *column, struct buf *out, size_t start);
/* Frees its memory. Its counts and bounds stay. */
void column_release(struct column *column);

/* Appends the FileMetaData for columns that have been moved to the file. */
void parquet_put_footer(const struct parquet_writer *writer, struct buf *out);

#endif
