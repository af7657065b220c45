/* metadata.h - reads an Iceberg table's metadata, which comes from a catalog and may lack anything. Pure. */
#ifndef CHANNEL_ICEBERG_METADATA_H
#define CHANNEL_ICEBERG_METADATA_H

#include "channel/channel_in.h"

#define NO_SNAPSHOT (-1)
#define PROGRESS_KEY_BYTES (CHANNEL_NAME_MAX + 32)
#define METADATA_LETTERS_KEY "moldau.dead-letters"	/* in the summary of a snapshot of letters_tag.c */
#define METADATA_SINK_PREFIX "kafka.connect.offsets."	/* in the summary of a snapshot of Iceberg's sink */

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
/* The newest ancestor of the current snapshot whose summary has this key, or else the oldest ancestor. */
const json_t *metadata_find_ancestor_with(const json_t *table, const char *key);

/* The name under which a channel's progress is stored: its own, or that of the channel which it continues. */
void metadata_find_progress_name(const json_t *table, const char *channel, char ret[CHANNEL_NAME_MAX + 1]);
/* A new array of the names under which the table has a progress. */
json_t *metadata_list_channels(const json_t *table);
/* A new array of the current snapshot and its ancestors, newest first. */
json_t *metadata_list_history(const json_t *table);

/* An index is a new object whose keys are the ids of snapshots. */
json_t *metadata_index_snapshots(const json_t *snapshots);
void metadata_index_put(json_t *index, int64_t id, json_t *value);
json_t *metadata_index_get(const json_t *index, int64_t id);

/* Sets the destination's three locations, without final slashes. */
void metadata_find_locations(const json_t *table, struct destination *ret);
/* Whether the last part of the URL begins so. The owner may change the directories of new files at any time. */
bool metadata_is_named(const char *url, const char *prefix);
/* Whether the table's properties let manifests show the lowest and the highest value of this column. */
bool metadata_allows_bounds(const json_t *table, int32_t column_id);

/* Whether the table has format 3, in which each row has an id. */
bool metadata_has_row_ids(const json_t *table);
/* 0 without a snapshot; -1: its summary does not say. */
int64_t metadata_count_rows(const json_t *snapshot);
/* Whether the table's first schema lacks a column of this name, or is no longer known. */
bool metadata_was_made_without(const json_t *table, const char *name);
/* Whether the current snapshot was written when the table had a column of this name. */
bool metadata_has_rows_with_column(const json_t *table, const char *name);

/* These fail with a reason in why (CHANNEL_WHY_BYTES). */
/* Whether a channel can append to it. The functions below, and the others' results, rely on that. */
bool metadata_check(const json_t *table, char *why);
bool metadata_read_partitioning(const json_t *table, enum time_partition *ret, int32_t *ret_column_id, char *why);

#endif
