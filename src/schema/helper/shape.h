/*
 * shape.h - the columns of a schema, as a tree by which its values are written as rows (lake/row.h).
 *
 * Each format builds the tree once for a schema, and notes in each node what it needs to read that value. A schema's
 * rows have its own columns; the parent process fits them to its table. Shapes are never freed. It is for C++ too.
 */
#ifndef SCHEMA_HELPER_SHAPE_H
#define SCHEMA_HELPER_SHAPE_H

#include <string.h>

#include "lake/row.h"
#include "schema/helper/format.h"

#define SHAPE_PRECISION_MAX 38
#define SHAPE_DAY_US INT64_C(86400000000)

enum shape_kind {
	SHAPE_NULL,			/* it is always null: a field has no column, an element is a string */
	SHAPE_BOOLEAN,
	SHAPE_INT,
	SHAPE_LONG,
	SHAPE_FLOAT,
	SHAPE_DOUBLE,
	SHAPE_DATE,
	SHAPE_TIME,
	SHAPE_TIMESTAMP,
	SHAPE_TIMESTAMPTZ,
	SHAPE_UUID,
	SHAPE_STRING,
	SHAPE_BINARY,
	SHAPE_JSON,			/* a string with the value as JSON */
	SHAPE_DECIMAL,
	SHAPE_FIXED,
	SHAPE_STRUCT,
	SHAPE_LIST,			/* one part */
	SHAPE_MAP,			/* two parts */
};

struct shape {
	enum shape_kind kind;
	int rule;			/* the format's: how the value is read */
	const void *source, *detail;	/* the format's; `source` is the type, by which recursion is noticed */
	struct shape **parts;
	size_t parts_n;
	int precision, scale;		/* of a decimal; the precision of a fixed is its size */
	bool has_nanos;			/* a time that a second column follows, for what is finer than a microsecond */
	bool needs_filler;		/* a struct without columns, which Parquet cannot store */
	const char *time;		/* what a number or a string stands for (protocol.h); may be NULL */
	const char *type_name;		/* of the whole value; may be NULL */
	bool is_alternative;		/* that is one of several types of the schema */

	const struct shape *parent;	/* NULL: it is the whole value */
	const char *name;		/* NULL: it is no field of a struct */
	int depth;
};

struct shaper {
	struct conversion *c;
	size_t nodes;
};

/* ---- building ---- */

/* Adds a SHAPE_NULL to its parent, if it has one, and copies the name. NULL: the schema has too many columns. */
struct shape *shape_add(struct shaper *shaper, struct shape *parent, const char *name);
/* Sets the kind and the source, or makes it SHAPE_JSON and returns false if that type is too deep or inside itself. */
bool shape_nest(struct shape *shape, enum shape_kind kind, const void *source);
/* For a time whose values may be finer than a microsecond. */
void shape_allow_nanos(struct shape *shape);
/* For a number or a string that has this name in a schema of Kafka Connect. The name may be NULL. */
void shape_note_connect_name(struct shape *shape, const char *name);
/* Completes the tree. */
void shape_finish(struct shape *root);
/* The result of SCHEMA_COLUMNS (protocol.h). */
void shape_append_columns(const struct shape *root, struct buf *out);

/* ---- writing a row to c->out ---- */

/* The value of this struct has a field that the schema lacks. */
void shape_note_unknown_field(struct conversion *c, const struct shape *shape, const char *name);
/* As format_fail(), with the path of the shape. */
bool shape_fail(struct conversion *c, const struct shape *shape, const char *message, ...)
	__attribute__((format(printf, 3, 4)));

/* Appends ROW_PRESENT and room for a value. NULL: the limit is met. */
static inline uint8_t *shape_reserve(struct buf *out, size_t len)
{
	uint8_t *at;

	if (out->cap - out->len > len && out->len + len < out->max) {
		at = out->p + out->len;
		out->len += 1 + len;
	} else if ((at = buf_room(out, 1 + len)) == NULL) {
		return NULL;
	}
	*at = ROW_PRESENT;
	return at + 1;
}

/* A value of a fixed size. Like all that follow, it returns false if the value is not valid or the limit is met. */
static inline bool shape_put(struct conversion *c, const void *value, size_t len)
{
	uint8_t *at = shape_reserve(c->out, len);

	if (at)
		memcpy(at, value, len);
	return at != NULL;
}

bool shape_put_null(struct conversion *c, const struct shape *shape);
bool shape_put_binary(struct conversion *c, const void *bytes, size_t len);
bool shape_put_string(struct conversion *c, const struct shape *shape, const void *text, size_t len);
bool shape_put_decimal(struct conversion *c, const struct shape *shape, __int128 unscaled);
/* A decimal as a string. Its unscaled value is big-endian and in two's complement. */
bool shape_put_decimal_text(struct conversion *c, const struct shape *shape, const void *unscaled, size_t len,
			    int32_t scale);
/* A time or a timestamp, and from 0 to 999 nanoseconds more. */
bool shape_put_time(struct conversion *c, const struct shape *shape, int64_t micros, int32_t nanos);
/* Its fields follow. */
bool shape_begin_struct(struct conversion *c, const struct shape *shape);

/* A list, a map or a text, whose count or length is known at its end. The first returns the `start` of the others. */
size_t shape_begin_counted(struct conversion *c);
bool shape_end_list(struct conversion *c, size_t start, size_t count);
bool shape_end_text(struct conversion *c, size_t start);
/* Keeps the last of the entries that have one key, since readers refuse a whole file for such a map. */
bool shape_end_map(struct conversion *c, const struct shape *shape, size_t start, size_t count);

#endif
