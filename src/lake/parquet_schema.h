/* parquet_schema.h - a table's columns as a tree in Parquet's terms. Only for src/lake. */
#ifndef LAKE_PARQUET_SCHEMA_H
#define LAKE_PARQUET_SCHEMA_H

#include "lake/compression.h"

#define ROW_LENGTH_BYTES 4		/* of a string's length, and of a list's count */
#define ROW_DECIMAL_BYTES 16

enum field_type {
	FIELD_BOOLEAN,
	FIELD_INT,
	FIELD_LONG,
	FIELD_FLOAT,
	FIELD_DOUBLE,
	FIELD_DATE,
	FIELD_TIME,
	FIELD_TIMESTAMP,
	FIELD_TIMESTAMPTZ,
	FIELD_STRING,
	FIELD_BINARY,
	FIELD_UUID,
	FIELD_FIXED,
	FIELD_DECIMAL,
	FIELD_STRUCT,
	FIELD_LIST,
	FIELD_MAP,
	FIELD_OMITTED,			/* it is null in every row, and the file does not have it */
};

enum physical_type {			/* with Parquet's numbers */
	PHYSICAL_BOOLEAN = 0, PHYSICAL_INT32 = 1, PHYSICAL_INT64 = 2, PHYSICAL_FLOAT = 4, PHYSICAL_DOUBLE = 5,
	PHYSICAL_BYTE_ARRAY = 6, PHYSICAL_FIXED = 7,
};

/* The fields are in one array. Each is followed by its descendants, so its next sibling is at field + field->span. */
struct parquet_field {
	enum field_type type;
	enum physical_type physical;	/* of a primitive field */
	uint32_t row_bytes;		/* of a primitive value in a row; 0: it has a length */
	uint32_t plain_bytes;		/* likewise in a page */
	uint32_t span, children_n;	/* the children that the file has */
	uint32_t first_column, columns_n;	/* the primitive fields within the span */
	uint8_t definition;		/* the level of a value that is not null */
	uint8_t repetition;		/* the number of lists and maps around it */
	uint8_t precision, scale;
	bool is_required;
	int32_t id;
	uint32_t parent;		/* its index */
	char *name;
};

struct parquet_schema {
	struct parquet_field *fields;	/* the first is the root, a struct */
	size_t fields_n, fields_capacity;
	uint32_t columns_n;
	struct compressor compressor;
	struct buf page, compressed;	/* scratch space of the writers, as are the next */
	uint32_t *indexes;
	size_t indexes_capacity;
};

static inline bool field_is_primitive(const struct parquet_field *field)
{
	return field->type < FIELD_STRUCT;
}

static inline uint32_t le32_get(const uint8_t *p)
{
	uint32_t value;

	memcpy(&value, p, sizeof value);
	return value;
}

static inline uint64_t le64_get(const uint8_t *p)
{
	uint64_t value;

	memcpy(&value, p, sizeof value);
	return value;
}

/* Of the value at p in Parquet's PLAIN encoding, including its length. */
static inline uint32_t field_measure_plain(const struct parquet_field *field, const uint8_t *p)
{
	return field->plain_bytes > 0 ? field->plain_bytes : ROW_LENGTH_BYTES + le32_get(p);
}

/* Writes "column a.b: what" to why (PARQUET_WHY_BYTES), and returns false. */
bool parquet_blame_field(const struct parquet_schema *schema, const struct parquet_field *field, const char *what,
			 char *why);

#endif
