/*
 * columns.h - which column of a table a field of a schema goes to, and how the table grows for a new schema. Pure.
 *
 * `fields` are a schema's columns (schema/protocol.h), and `columns` a table's (lake/row.h). The fields come from a
 * confined process, so anything may be missing in them.
 */
#ifndef CHANNEL_DECODER_COLUMNS_H
#define CHANNEL_DECODER_COLUMNS_H

#include "channel/decoder/types.h"

#define COLUMNS_OWN_MAX 16		/* of ROW_COLUMNS_MAX, for the channel's own columns */

/* Of a field or a column; "" if it has none. */
const char *columns_get_name(const json_t *field);
/* The index of the column for the field of this name, or -1. `fields` are those of its struct, or NULL. */
int columns_find(const json_t *columns, const json_t *fields, const char *name);
/* Whether a person would take them for one name, as order_id and orderId. */
bool columns_look_alike(const char *a, const char *b);
/*
 * The index of the column beside `column` that takes the values of this type which that one does not hold, or -1.
 * `fit` says how the type fits `column`.
 */
int columns_find_second(const json_t *columns, const json_t *column, const json_t *type, enum column_fit fit);

/*
 * Adds a column for each field that has none, and widens those that are too narrow. A field whose column holds none of
 * its values gets a second column. It only ever adds, so that schemas in any order lead to a fixed point. Fields that
 * are on demand count only `with_all`. OK; E_BAD: the table is then of no use.
 */
int columns_evolve(struct table_columns *table, const json_t *fields, bool with_all, char *why);
/* As columns_evolve(), and the field `misfit`, at any depth, gets a second column for values that its first lacks. */
int columns_evolve_for_misfit(struct table_columns *table, const json_t *fields, const json_t *misfit, char *why);

#endif
