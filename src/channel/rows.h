/* rows.h - turns records into the rows of Parquet files, or into the entries of plain objects. */
#ifndef CHANNEL_ROWS_H
#define CHANNEL_ROWS_H

#include "channel/ports.h"
#include "lake/parquet.h"
#include "wire/batch.h"

#define ROWS_TIMESTAMP_COLUMN "kafka_timestamp"
#define ROWS_GROUP_MAX 512		/* records that are decoded together */

struct channel;

struct rows {
	struct parquet_schema *schema;	/* the channel's own columns, and then the others in the table's order */
	json_t *columns;		/* the same */
	size_t value_columns_n;		/* those others */
	int32_t last_id;		/* as in struct table_columns */
	ptrdiff_t time_column;		/* the index of the one that partitions the table; -1: none does */
	int64_t period_ms;		/* this and the next: what the key template of an S3 channel tells apart */
	bool splits_partitions;
	struct buf row;
	struct decoding *decodings;	/* ROWS_GROUP_MAX */
};

/* key_template is NULL for Iceberg. */
void rows_init(struct rows *rows, const char *key_template);
void rows_release(struct rows *rows);

/* Other results than OK are those of channel_in.h. */

/* The columns for a new destination: those of the values' schema, and the channel's own. ret->fields is new. */
int rows_make_columns(struct channel *ch, struct table_columns *ret);
/* Appends those of the channel's own columns that are missing, with new ids. Returns whether there were any. */
bool rows_add_own_columns(const struct channel *ch, struct table_columns *columns);
/* A new array of `columns`, in which `wanted` has replaced or added those that come from values. */
json_t *rows_merge_columns(const json_t *columns, const json_t *wanted);
/* Files get these columns from now on, among which are all of the channel's own. No file is open. */
int rows_set_columns(struct channel *ch, const struct table_columns *columns);

/*
 * Adds a row or a dead letter for each of the first *ret_n records, of at most ROWS_GROUP_MAX. If it returns OK with
 * fewer, the next has to wait for the registry (CHANNEL-6).
 */
int rows_add(struct channel *ch, int32_t partition, const struct batch_record *records, size_t n, size_t *ret_n);

#endif
