/*
 * projection.h - turns rows with a schema's own columns into rows with a table's. Pure.
 *
 * It reorders, fills in null or a default, leaves out fields that have no column, and converts a value where the column
 * holds it exactly. Any other value goes to the field's second column. The terms are those of columns.h.
 */
#ifndef CHANNEL_DECODER_PROJECTION_H
#define CHANNEL_DECODER_PROJECTION_H

#include "channel/ports.h"

/* It keeps a reference to the fields. NULL: why (CHANNEL_WHY_BYTES) says which field fits no value of its column. */
struct projection *projection_new(json_t *fields, const json_t *columns, char *why);
/* projection may be NULL. */
void projection_free(struct projection *projection);

/* Whether rows stay as they are. */
bool projection_is_identity(const struct projection *projection);
/* Whether the schema has fields, and none of them has a column. */
bool projection_drops_all(const struct projection *projection);
/*
 * Appends the row. After a failure, the rest of `out` is of no use. OK; E_BAD: the row breaks a rule of the table;
 * E_CONFLICT: a field that is on demand has a value and no column; E_RANGE: no column holds a value exactly.
 */
int projection_apply(struct projection *projection, struct bytes row, struct buf *out, char *why);
/* The field for whose value projection_apply() has returned E_RANGE. */
const json_t *projection_get_misfit(const struct projection *projection);
/* After projection_apply() has succeeded: sets `unstored` and `bypassed`, which are valid as long as the projection. */
void projection_get_findings(const struct projection *projection, struct decoding *ret);

#endif
