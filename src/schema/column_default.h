/* column_default.h - the write-default that a column of an Iceberg table of format 3 may have. Pure. */
#ifndef SCHEMA_COLUMN_DEFAULT_H
#define SCHEMA_COLUMN_DEFAULT_H

#include <jansson.h>
#include <stdbool.h>

#include "base/buf.h"

/* Appends the value (lake/row.h) that a row has which says nothing of the column. False: that value is null. */
bool column_default_put(const json_t *column, struct buf *out);

#endif
