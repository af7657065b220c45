/* types.h - the types of fields and columns, and which values of the one the other holds. Pure. Terms: columns.h. */
#ifndef CHANNEL_DECODER_TYPES_H
#define CHANNEL_DECODER_TYPES_H

#include "channel/ports.h"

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
	/* The kind of time for which a number or a string stands (schema/protocol.h); otherwise COLUMN_UNKNOWN. */
	enum column_kind time_kind;
	int64_t time_unit_us;		/* the unit of a number that stands for a time other than a date */
};

enum column_fit { FITS_NEVER, FITS_SOMETIMES, FITS_ALWAYS };

struct column_type columns_parse_type(const json_t *type);
/* The type of a new column for such a field. */
struct column_type columns_choose_type(struct column_type field);
/* Whether Iceberg lets a column of the old type get this one. */
bool columns_is_wider(struct column_type type, struct column_type old);
/* Whether a value has the same bytes in both. The parts of nested types are not compared. */
bool columns_have_same_form(struct column_type from, struct column_type to);
/* Which values of a field's type a column's type holds exactly. The fields of structs are judged by themselves. */
enum column_fit columns_judge_fit(const json_t *type, const json_t *own);
/* Whether release 0.7.0 put all values of this type into a second column, although `own` can hold them. */
bool columns_were_kept_apart(const json_t *type, const json_t *own);

#endif
