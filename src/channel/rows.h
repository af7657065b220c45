/* rows.h - turns records into the rows of Parquet files, or into the entries of plain objects. */
#ifndef CHANNEL_ROWS_H
#define CHANNEL_ROWS_H

#include "channel/ports.h"
#include "lake/parquet.h"
#include "wire/batch.h"

#define ROWS_PARTITION_COLUMN "kafka_partition"
#define ROWS_OFFSET_COLUMN "kafka_offset"
#define ROWS_TIMESTAMP_COLUMN "kafka_timestamp"
#define ROWS_GENERATION_COLUMN "kafka_generation"
#define ROWS_GROUP_MAX 512		/* records that are decoded together */

struct channel;

enum rows_wait { ROWS_NO_WAIT, ROWS_WAIT_FOR_REGISTRY, ROWS_WAIT_FOR_COLUMN };

struct rows {
	struct parquet_schema *schema;	/* the channel's own columns, and then the others in the table's order */
	json_t *columns;		/* the same */
	size_t value_columns_n;		/* those others */
	struct buf absent_values;	/* what those are in a row without a value */
	json_t *relaxed_columns;	/* those of them that refuse such a row, as optional ones */
	uint64_t version;		/* counts the calls of rows_set_columns() */
	/* These own columns are added when a record needs them. They follow the other own ones. */
	bool has_generation_column;
	bool has_type_column, lacks_type_column;	/* neither, if a column of values has its name */
	json_t *key_column;		/* borrowed from `columns`; may be NULL */
	int32_t last_id;		/* as in struct table_columns */
	ptrdiff_t time_column;		/* the index of the one that partitions the table; -1: none does */
	int64_t period_ms;		/* this and the next: what the key template of an S3 channel tells apart */
	bool splits_partitions;
	struct buf row;
	struct decoding *decodings, *key_decodings;	/* like the next, ROWS_GROUP_MAX of them */
	struct bytes *keys;		/* the decoded one of each record, or null */
	enum rows_wait wait;		/* after rows_add() */
	bool is_retrying;		/* the record is a dead letter already */
	int64_t letter_generation;	/* and was read in this one */
};

struct decoded {			/* each is null if the record has none, or none with a schema */
	struct bytes key, value;
	const char *type;
	const char *unstored, *bypassed;	/* as in struct decoding */
};

/* key_template is NULL for Iceberg. */
void rows_init(struct rows *rows, const char *key_template);
void rows_release(struct rows *rows);
/* Gives back the memory of a large row. */
void rows_shrink(struct rows *rows);

/* Other results than OK are those of channel_in.h. */

/* Adds a row, or else a dead letter. */
int rows_add_decoded(struct channel *ch, int32_t partition, const struct batch_record *record,
		     const struct decoded *decoded);
/* Adds a dead letter, unless the record has one. */
int rows_reject(struct channel *ch, int32_t partition, const struct batch_record *record, const char *reason);

/* ---- columns.c ---- */

/* The columns for a new destination: those of the values' schema, and the channel's own. ret->fields is new. */
int rows_make_columns(struct channel *ch, struct table_columns *ret);
/* Appends those of the channel's own columns that are missing, with new ids. Returns whether there were any. */
bool rows_add_own_columns(const struct channel *ch, struct table_columns *columns);
/* A new array of `columns`, in which `wanted` has replaced or added those that come from values. */
json_t *rows_merge_columns(const json_t *columns, const json_t *wanted);
/* Files get these columns from now on, among which are all of the channel's own. No file is open. */
int rows_set_columns(struct channel *ch, const struct table_columns *columns);
bool rows_may_evolve(const struct channel *ch);
void rows_add_type_column(struct table_columns *columns);
/* Replaces the columns that keys need by the one column that has them as its fields. */
void rows_wrap_key_columns(const struct channel *ch, struct table_columns *columns);

/* ---- decoding.c ---- */

/*
 * Adds a row or a dead letter for each of the first *ret_n records, of at most ROWS_GROUP_MAX. If it returns OK with
 * fewer, the next has to wait (CHANNEL-6): ch->rows.wait says for what, and ch->why describes it.
 */
int rows_add(struct channel *ch, int32_t partition, const struct batch_record *records, size_t n, size_t *ret_n);
/* Adds a row for the record of a dead letter if it can be converted now. It sets ch->rows.wait too. */
int rows_try_again(struct channel *ch, int32_t partition, const struct batch_record *record);
/* With this token, an operator lets records that no column holds become dead letters. ret has RESUME_TOKEN_BYTES. */
void rows_make_unfit_token(const struct channel *ch, char *ret);

#endif
