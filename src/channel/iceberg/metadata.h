/* metadata.h - reads an Iceberg table's metadata, which comes from a catalog and may lack anything. Pure. */
#ifndef CHANNEL_ICEBERG_METADATA_H
#define CHANNEL_ICEBERG_METADATA_H

#include "channel/channel_in.h"

#define NO_SNAPSHOT (-1)
#define PROGRESS_KEY_BYTES (CHANNEL_NAME_MAX + 32)

/* The name under which a channel's progress is in summaries and in the table's properties. */
void metadata_make_key(const char *channel, char ret[PROGRESS_KEY_BYTES]);
int64_t metadata_get_number(const json_t *object, const char *name, int64_t fallback);

/* Results are borrowed, and NULL if there is none. */
json_t *metadata_find_snapshot(const json_t *table, int64_t id);
json_t *metadata_get_schema(const json_t *table);
json_t *metadata_get_spec(const json_t *table);
/* The snapshot of the main branch, or NO_SNAPSHOT. */
int64_t metadata_get_current_id(const json_t *table);
/* The channel's progress in a snapshot's summary; null if another has made the snapshot. */
struct str metadata_get_progress(const json_t *snapshot, const char *key);

/* These fail with a reason in why (CHANNEL_WHY_BYTES). */
/* Whether a channel can append to it. The functions below, and the others' results, rely on that. */
bool metadata_check(const json_t *table, char *why);
bool metadata_read_partitioning(const json_t *table, enum time_partition *ret, int32_t *ret_column_id, char *why);
/* *ret starts zeroed. */
bool metadata_find_progress(const json_t *table, const char *key, struct stored *ret, char *why);

#endif
