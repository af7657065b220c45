/*
 * columns.h - which column of a table a field of a schema goes to, and how the table grows for a new schema. Pure.
 *
 * `fields` are a schema's columns (schema/protocol.h), and `columns` a table's (lake/row.h). The fields come from a
 * confined process, so anything may be missing in them.
 */
#ifndef CHANNEL_DECODER_COLUMNS_H
#define CHANNEL_DECODER_COLUMNS_H

#include "channel/ports.h"

#define COLUMNS_OWN_MAX 16		/* of ROW_COLUMNS_MAX, for the channel's own columns */
#define COLUMN_PRECISION_MAX 38

enum column_kind {
	COLUMN_UNKNOWN,
	COLUMN_BOOLEAN,
	COLUMN_INT,
	COLUMN_LONG,
	COLUMN_FLOAT,
	COLUMN_DOUBLE,
	COLUMN_DATE,
	COLUMN_TIME,
	COLUMN_TIMESTAMP,
	COLUMN_TIMESTAMPTZ,
	COLUMN_UUID,
	COLUMN_STRING,
	COLUMN_BINARY,
	COLUMN_DECIMAL,
	COLUMN_FIXED,
	COLUMN_STRUCT,
	COLUMN_LIST,
	COLUMN_MAP,
};

struct column_type {
	enum column_kind kind;
	uint32_t bytes;			/* in a row; 0: it varies */
	int precision, scale;		/* of a decimal */
	const char *name;		/* borrowed */
};

struct column_type columns_parse_type(const json_t *type);
/* Of a field or a column; "" if it has none. */
const char *columns_get_name(const json_t *field);
/* The index of the column for the field of this name, or -1. */
int columns_find(const json_t *columns, const char *name);

/*
 * Adds a column for each field that has none, and widens those that are too narrow. Where types differ otherwise, it
 * changes nothing; projection.h finds that. It only ever adds, so that schemas in any order lead to a fixed point.
 * Fields that are on demand count only `with_all`. OK; E_BAD: the table is then of no use.
 */
int columns_evolve(struct table_columns *table, const json_t *fields, bool with_all, char *why);

#endif
