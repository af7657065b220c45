/* rows.c - records into rows and entries; see rows.h. columns.c and decoding.c have the rest of that header. */
#include "channel/rows.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "channel/channel_in.h"
#include "channel/key_template.h"
#include "channel/letters.h"
#include "lake/row.h"
#include "schema/json_text.h"

#define ROW_BYTES_MAX (256u << 20)
#define ROW_BYTES_KEPT (1u << 20)	/* of the buffer, after a large row */
#define HOUR_US (INT64_C(3600) * 1000000)

void rows_init(struct rows *rows, const char *key_template)
{
	*rows = (struct rows){
		.time_column = -1,
		.decodings = mem_alloc(ROWS_GROUP_MAX * sizeof *rows->decodings),
		.key_decodings = mem_alloc(ROWS_GROUP_MAX * sizeof *rows->key_decodings),
		.keys = mem_alloc(ROWS_GROUP_MAX * sizeof *rows->keys),
	};
	buf_init(&rows->absent_values, ROW_BYTES_MAX);
	buf_init(&rows->row, ROW_BYTES_MAX);
	if (key_template) {
		rows->period_ms = key_template_period_ms(key_template);
		rows->splits_partitions = key_template_has_partition(key_template);
	}
}

void rows_release(struct rows *rows)
{
	parquet_schema_free(rows->schema);
	json_decref(rows->columns);
	json_decref(rows->relaxed_columns);
	buf_release(&rows->row);
	buf_release(&rows->absent_values);
	mem_free(rows->decodings);
	mem_free(rows->key_decodings);
	mem_free(rows->keys);
}

void rows_shrink(struct rows *rows)
{
	if (rows->row.cap > ROW_BYTES_KEPT) {
		buf_release(&rows->row);
		buf_init(&rows->row, ROW_BYTES_MAX);
	}
}

/* Kafka's -1 is no time, and readers fail on the whole table for one time beyond the year 9999. */
static bool has_time(const struct batch_record *record)
{
	return record->timestamp >= 0 && record->timestamp <= KEY_TIME_MS_MAX;
}

/* ---- plain objects ---- */

static bool is_json(struct bytes value, char *why)
{
	json_error_t error;
	json_t *j = json_loadb((const char *)value.p, (size_t)value.len,
			       JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, &error);

	if (!j) {
		(void)snprintf(why, CHANNEL_WHY_BYTES, "the value is not JSON: %s", error.text);
		return false;
	}
	json_decref(j);
	return true;
}

static bool check_value(enum value_converter converter, struct bytes value, char *why)
{
	if (value.len < 0)
		return true;
	if (converter == CONVERTER_JSON)
		return is_json(value, why);
	if (converter == CONVERTER_STRING && !json_text_is_utf8(str_of_bytes(value))) {
		(void)snprintf(why, CHANNEL_WHY_BYTES, "the value is not UTF-8");
		return false;
	}
	return true;
}

static void put_entry(struct buf *out, enum value_converter converter, struct bytes value)
{
	if (converter == CONVERTER_BYTES) {
		buf_be32(out, (uint32_t)value.len);
		buf_put_str(out, str_of_bytes(value));
		return;
	}
	if (converter == CONVERTER_STRING)
		buf_put_str(out, str_of_bytes(value));
	else if (value.len < 0)
		buf_put_str(out, STR("null"));
	else
		json_text_compact(str_of_bytes(value), out);
	buf_u8(out, '\n');
}

/* ---- rows ---- */

static void put_fixed(struct buf *row, const void *value, size_t bytes)
{
	uint8_t *room = buf_room(row, 1 + bytes);

	if (room) {
		room[0] = ROW_PRESENT;
		memcpy(room + 1, value, bytes);
	}
}

static void put_bytes(struct buf *row, struct bytes value)
{
	if (value.len < 0) {
		buf_u8(row, ROW_NULL);
		return;
	}
	put_fixed(row, &value.len, sizeof value.len);
	buf_put_str(row, str_of_bytes(value));
}

static bool put_headers(struct buf *row, struct batch_record record, char *why)
{
	struct batch_header header;

	put_fixed(row, &record.headers, sizeof record.headers);
	while (batch_header_next(&record, &header) == OK) {
		if (!json_text_is_utf8(header.key)) {
			(void)snprintf(why, CHANNEL_WHY_BYTES, "the key of a header is not UTF-8");
			return false;
		}
		buf_u8(row, ROW_PRESENT);
		put_bytes(row, bytes_of_str(header.key));
		put_bytes(row, header.value);
	}
	return true;
}

static void put_decoded(struct rows *rows, const struct decoded *decoded)
{
	bool has_type = decoded->type && decoded->type[0];

	if (rows->has_type_column)
		put_bytes(&rows->row, has_type ? bytes_of_str(str_of(decoded->type)) : BYTES_NULL);
	if (rows->key_column) {
		buf_u8(&rows->row, decoded->key.len >= 0 ? ROW_PRESENT : ROW_NULL);
		buf_put_str(&rows->row, str_of_bytes(decoded->key));
	}
	if (decoded->value.len >= 0)
		buf_put_str(&rows->row, str_of_bytes(decoded->value));
	else
		buf_put_str(&rows->row, str_of_bytes(bytes_of_buf(&rows->absent_values)));
}

static bool put_row(struct channel *ch, int32_t partition, const struct batch_record *record,
		    const struct decoded *decoded, char *why)
{
	struct buf *row = &ch->rows.row;
	uint8_t is_tombstone = record->value.len < 0;
	int64_t generation = ch->rows.is_retrying ? ch->rows.letter_generation : ch->next.generation;

	put_fixed(row, &partition, sizeof partition);
	put_fixed(row, &record->offset, sizeof record->offset);
	if (has_time(record))
		put_fixed(row, &(int64_t){ record->timestamp * 1000 }, sizeof(int64_t));
	else
		buf_u8(row, ROW_NULL);
	put_bytes(row, record->key);
	if (!put_headers(row, *record, why))
		return false;
	put_fixed(row, &is_tombstone, 1);
	if (ch->settings->converter != CONVERTER_SCHEMA)
		put_bytes(row, record->value);
	if (ch->rows.has_generation_column)
		put_fixed(row, &generation, sizeof generation);
	put_decoded(&ch->rows, decoded);
	return row->bad || parquet_check_row(ch->rows.schema, bytes_of_buf(row), why);
}

/* The table's partition of the row. */
static int64_t find_table_period(const struct channel *ch)
{
	const struct rows *rows = &ch->rows;
	int64_t length_us = ch->destination->partition == PARTITION_BY_HOUR ? HOUR_US : 24 * HOUR_US;
	int64_t time_us;

	if (rows->time_column < 0)
		return FILE_NO_PERIOD;
	if (!parquet_get_int64(rows->schema, bytes_of_buf(&rows->row), (size_t)rows->time_column, &time_us))
		return FILE_NO_PERIOD;
	/* Times before 1970 round down too, or a query for their day would skip the file. */
	return time_us / length_us - (time_us % length_us < 0);
}

/* Fills ch->rows.row. False: why says what is wrong with the record. */
static bool convert_record(struct channel *ch, const struct record_place *place, const struct batch_record *record,
			   const struct decoded *decoded, struct file_key *ret_key, char *why)
{
	const struct channel_settings *settings = ch->settings;

	if (!check_value(settings->converter, record->value, why))
		return false;
	if (!settings->is_parquet)
		put_entry(&ch->rows.row, settings->converter, record->value);
	else if (!put_row(ch, place->partition, record, decoded, why))
		return false;
	if (ch->rows.row.bad) {
		(void)snprintf(why, CHANNEL_WHY_BYTES, "the row would exceed %u MiB", ROW_BYTES_MAX >> 20);
		return false;
	}
	ret_key->partition = -1;
	if (settings->is_iceberg) {
		ret_key->period = find_table_period(ch);
		return true;
	}
	ret_key->period = place->time_ms / ch->rows.period_ms;
	if (ch->rows.splits_partitions)
		ret_key->partition = place->partition;
	return true;
}

int rows_reject(struct channel *ch, int32_t partition, const struct batch_record *record, const char *reason)
{
	return ch->rows.is_retrying ? OK : letters_add_record(ch, partition, record, reason);
}

static void note_finding(const struct channel *ch, struct finding *finding, const char *path)
{
	finding->time_ms = channel_wall_ms(ch);
	finding->text[utf8_copy_valid(str_of(path), sizeof finding->text - 1, finding->text)] = 0;
}

/*
 * A bypassed column is reported only in a table that the user has made, whose queries know only the user's columns. In
 * a table that the channel has made, second columns are expected.
 */
static void note_findings(struct channel *ch, const struct decoded *decoded)
{
	const struct rows *rows = &ch->rows;

	if (decoded->unstored)
		note_finding(ch, &ch->next.unstored, decoded->unstored);
	if (!ch->destination->has_owners_columns)
		return;
	if (decoded->bypassed)
		note_finding(ch, &ch->next.bypassed, decoded->bypassed);
	if (ch->settings->converter == CONVERTER_SCHEMA || rows->value_columns_n == 0)
		return;
	const json_t *first = json_array_get(rows->columns, json_array_size(rows->columns) - rows->value_columns_n);

	note_finding(ch, &ch->next.bypassed, json_string_value(json_object_get(first, "name")));
}

int rows_add_decoded(struct channel *ch, int32_t partition, const struct batch_record *record,
		     const struct decoded *decoded)
{
	struct record_place place = { partition, record->offset, has_time(record) ? record->timestamp : 0 };
	char why[CHANNEL_WHY_BYTES];
	struct file_key key;

	buf_reset(&ch->rows.row);
	if (!convert_record(ch, &place, record, decoded, &key, why))
		return rows_reject(ch, partition, record, why);
	ch->next.rows++;
	note_findings(ch, decoded);
	return files_add(ch, key, &place, bytes_of_buf(&ch->rows.row));
}
