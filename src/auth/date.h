/* date.h - dates as AWS's signatures and policies write them. */
#ifndef AUTH_DATE_H
#define AUTH_DATE_H

#include <stdint.h>

#include "base/str.h"

#define DATE_DAY_S 86400

/* Each returns seconds since 1970, or -1 if the text is malformed. */
/* "20261122T103051Z" */
int64_t date_parse_compact(struct str text);
/* "2026-11-22", "2026-11-22T10:30Z", "2026-11-22T10:30:51.5+01:00", or those seconds themselves. */
int64_t date_parse(struct str text);

#define DATE_COMPACT_BYTES 17

/* The inverse of date_parse_compact(), for the years 1970 to 9999. */
void date_format_compact(int64_t seconds, char ret[DATE_COMPACT_BYTES]);

#endif
