/*
 * parquet.h - writes a Parquet file in memory, with field ids and statistics. No system calls.
 *
 * A writer keeps finished pages compressed, so its memory is about the size of its file plus one page a column.
 */
#ifndef LAKE_PARQUET_H
#define LAKE_PARQUET_H

#include <jansson.h>

#include "base/buf.h"
#include "base/str.h"

#define PARQUET_WHY_BYTES 256
#define COLUMN_BOUND_BYTES 64
#define PARQUET_ROW_VALUES_MAX (4 << 20)	/* of primitive columns in one row, nulls included */
#define PARQUET_READ_VALUES_MAX (1 << 20)

enum parquet_codec { PARQUET_UNCOMPRESSED, PARQUET_SNAPPY, PARQUET_GZIP, PARQUET_ZSTD };

struct column_bound {			/* in Iceberg's binary form of a single value; long ones are truncated */
	int32_t len;			/* -1: there is none */
	uint8_t bytes[COLUMN_BOUND_BYTES];
};

struct column_statistics {		/* of a primitive column, as an Iceberg manifest has them */
	int32_t id;
	int64_t bytes, values, nulls;
	int64_t nans;			/* -1: it is no float or double */
	struct column_bound lower, upper;
};

struct file_statistics {
	int64_t rows;
	struct column_statistics *columns;	/* mem_free() */
	size_t columns_n;
};

/* The columns in Parquet's terms, and the compressor. Its writers share it, so it must outlive them. */
struct parquet_schema;
struct parquet_writer;

/*
 * columns: see row.h. NULL: why (PARQUET_WHY_BYTES) names the column that cannot be written. An optional column of a
 * type that only Iceberg's format 3 has is left out of the file, so it must be null in every row.
 */
struct parquet_schema *parquet_schema_new(const json_t *columns, enum parquet_codec codec, char *why);
void parquet_schema_free(struct parquet_schema *schema);

/*
 * Whether the bytes are exactly one row of the schema, with a value in every required field, UTF-8 in every string,
 * every decimal within its precision, every time within a day, and every date and timestamp within the years 1 to 9999.
 * If not, why says so.
 */
bool parquet_check_row(const struct parquet_schema *schema, struct bytes row, char *why);
/* The value of the top-level column of this index, which has 8 bytes, in a checked row. False: it is null. */
bool parquet_get_int64(const struct parquet_schema *schema, struct bytes row, size_t column, int64_t *ret);

struct parquet_writer *parquet_writer_new(struct parquet_schema *schema);
/* The row has passed parquet_check_row(). */
void parquet_writer_add(struct parquet_writer *writer, struct bytes row);
/* The bytes that it has allocated. It is cheap enough to ask after each row. */
size_t parquet_writer_memory(const struct parquet_writer *writer);
/* Appends the file, which has at least one row, and frees the writer, piece by piece as `out` grows. */
void parquet_writer_finish(struct parquet_writer *writer, struct buf *out, struct file_statistics *ret);
/* Drops an unfinished file. writer may be NULL. */
void parquet_writer_free(struct parquet_writer *writer);

/*
 * Calls on_value() for each value of a file that such a writer has made with zstd, of one required string column.
 * False: the file is damaged or of another kind, which may show only after some calls.
 */
bool parquet_read_strings(struct bytes file, void (*on_value)(void *ctx, struct str value), void *ctx);

#endif
