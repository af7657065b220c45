/* manifest_list.c - manifest lists; see manifest.h. */
#include <inttypes.h>
#include <stdio.h>

#include "base/minmax.h"
#include "base/strings.h"
#include "base/vector.h"
#include "lake/avro.h"
#include "lake/avro_schema.h"
#include "lake/manifest.h"

#define ENTRIES_MAX 250000
#define SCHEMA_BYTES_MAX 65536
#define NUMBER_BYTES 24
#define NOTE_PROPERTY "moldau-note"
#define CONTENT_DATA 0
#define ROWS_MAX (INT64_C(1) << 44)	/* of a manifest; the sum of ENTRIES_MAX cannot overflow */
#define WRONG_TYPE "a field has another type than Iceberg gives it"

enum field_id {
	ID_PATH = 500,
	ID_LENGTH = 501,
	ID_SPEC = 502,
	ID_ADDED_SNAPSHOT = 503,
	ID_ADDED_FILES = 504,
	ID_EXISTING_FILES = 505,
	ID_DELETED_FILES = 506,
	ID_PARTITIONS = 507,
	ID_CONTAINS_NULL = 509,
	ID_LOWER = 510,
	ID_UPPER = 511,
	ID_ADDED_ROWS = 512,
	ID_EXISTING_ROWS = 513,
	ID_DELETED_ROWS = 514,
	ID_SEQUENCE = 515,
	ID_MIN_SEQUENCE = 516,
	ID_CONTENT = 517,
	ID_CONTAINS_NAN = 518,
	ID_KEY_METADATA = 519,
	ID_FIRST_ROW = 520,
};

#define BIT(id) (1u << ((id) - ID_PATH))
/* Format 1 may lack the counts. Readers skip a manifest that is said to have no files, so they cannot be guessed. */
#define NEEDED_FIELDS (BIT(ID_PATH) | BIT(ID_LENGTH) | BIT(ID_SPEC) | BIT(ID_ADDED_SNAPSHOT) | BIT(ID_ADDED_FILES) | \
		       BIT(ID_EXISTING_FILES) | BIT(ID_DELETED_FILES) | BIT(ID_ADDED_ROWS) | BIT(ID_EXISTING_ROWS) | \
		       BIT(ID_DELETED_ROWS))

/* clang-format off */
#define FIELDS_OF_FORMAT_2 \
	AVRO_REQUIRED(500, "manifest_path", AVRO_STRING) "," \
	AVRO_REQUIRED(501, "manifest_length", AVRO_LONG) "," \
	AVRO_REQUIRED(502, "partition_spec_id", AVRO_INT) "," \
	AVRO_REQUIRED(517, "content", AVRO_INT) "," \
	AVRO_REQUIRED(515, "sequence_number", AVRO_LONG) "," \
	AVRO_REQUIRED(516, "min_sequence_number", AVRO_LONG) "," \
	AVRO_REQUIRED(503, "added_snapshot_id", AVRO_LONG) "," \
	AVRO_REQUIRED(504, "added_files_count", AVRO_INT) "," \
	AVRO_REQUIRED(505, "existing_files_count", AVRO_INT) "," \
	AVRO_REQUIRED(506, "deleted_files_count", AVRO_INT) "," \
	AVRO_REQUIRED(512, "added_rows_count", AVRO_LONG) "," \
	AVRO_REQUIRED(513, "existing_rows_count", AVRO_LONG) "," \
	AVRO_REQUIRED(514, "deleted_rows_count", AVRO_LONG) "," \
	AVRO_OPTIONAL(507, "partitions", AVRO_LIST(508, AVRO_RECORD("r508", \
		AVRO_REQUIRED(509, "contains_null", AVRO_BOOLEAN) "," \
		AVRO_OPTIONAL(518, "contains_nan", AVRO_BOOLEAN) "," \
		AVRO_OPTIONAL(510, "lower_bound", AVRO_BYTES) "," \
		AVRO_OPTIONAL(511, "upper_bound", AVRO_BYTES)))) "," \
	AVRO_OPTIONAL(519, "key_metadata", AVRO_BYTES)
static const char list_schema_2[] = AVRO_RECORD("manifest_file", FIELDS_OF_FORMAT_2);
static const char list_schema_3[] = AVRO_RECORD("manifest_file", FIELDS_OF_FORMAT_2 ","
	AVRO_OPTIONAL(520, "first_row_id", AVRO_LONG));
/* clang-format on */

/* ---- writing ---- */

static void put_entry(struct buf *out, const struct manifest_file *entry)
{
	const int64_t numbers[] = {
		entry->bytes, entry->spec_id, entry->content, entry->sequence, entry->min_sequence,
		entry->added_snapshot_id, entry->added_files, entry->existing_files, entry->deleted_files,
		entry->added_rows, entry->existing_rows, entry->deleted_rows,
	};

	must(entry->path && entry->rest.len > 0);
	avro_put_bytes(out, bytes_of_str(str_of(entry->path)));
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
		avro_put_long(out, numbers[i]);
	buf_put(out, entry->rest.p, entry->rest.len);
}

/* A manifest keeps the ids that it has. New ones would give its rows other ids in each snapshot. */
static void put_first_row_id(struct buf *out, const struct manifest_file *entry, int64_t *next_row_id)
{
	if (entry->content != CONTENT_DATA) {
		avro_put_long(out, AVRO_ABSENT);
		return;
	}
	avro_put_long(out, AVRO_PRESENT);
	if (entry->has_first_row_id) {
		avro_put_long(out, entry->first_row_id);
		return;
	}
	avro_put_long(out, *next_row_id);
	*next_row_id += clamp(entry->added_rows, 0, ROWS_MAX / 2) + clamp(entry->existing_rows, 0, ROWS_MAX / 2);
}

int64_t manifest_list_write(const struct manifest_file *entries, size_t n, const struct snapshot_identity *snapshot,
			    const char *note, struct buf *out)
{
	char id[NUMBER_BYTES], sequence[NUMBER_BYTES], first_row_id[NUMBER_BYTES], parent[NUMBER_BYTES] = "null";
	struct avro_property properties[6] = {
		{ "format-version", snapshot->has_row_ids ? "3" : "2" },
		{ "snapshot-id", id },
		{ "sequence-number", sequence },
		{ "parent-snapshot-id", parent },
	};
	size_t properties_n = 4;
	int64_t next_row_id = snapshot->first_row_id;
	struct avro_writer writer;

	snprintf(id, sizeof id, "%" PRId64, snapshot->id);
	snprintf(sequence, sizeof sequence, "%" PRId64, snapshot->sequence);
	snprintf(first_row_id, sizeof first_row_id, "%" PRId64, snapshot->first_row_id);
	if (snapshot->parent_id != -1)
		snprintf(parent, sizeof parent, "%" PRId64, snapshot->parent_id);
	if (snapshot->has_row_ids)
		properties[properties_n++] = (struct avro_property){ "first-row-id", first_row_id };
	if (note)
		properties[properties_n++] = (struct avro_property){ NOTE_PROPERTY, note };
	avro_begin_file(&writer, out, snapshot->has_row_ids ? list_schema_3 : list_schema_2, properties, properties_n);
	for (size_t i = 0; i < n; i++) {
		put_entry(&writer.block, &entries[i]);
		if (snapshot->has_row_ids)
			put_first_row_id(&writer.block, &entries[i], &next_row_id);
		avro_end_record(&writer);
	}
	avro_end_file(&writer);
	return next_row_id - snapshot->first_row_id;
}

/* ---- reading, by the file's own schema ---- */

struct field {
	json_int_t id;
	const json_t *type;		/* of this value, and so no union */
};

/* Moves to the record's next field that is not null. *at starts as 0. */
static bool next_field(struct avro_reader *reader, const json_t *record, size_t *at, struct field *ret)
{
	const json_t *fields = json_object_get(record, "fields");

	if (!avro_is(record, "record"))
		avro_fail(reader, WRONG_TYPE);
	while (*at < json_array_size(fields) && !reader->error) {
		const json_t *field = json_array_get(fields, (*at)++);

		ret->id = json_integer_value(json_object_get(field, "field-id"));
		ret->type = avro_get_branch(reader, json_object_get(field, "type"));
		if (!avro_is(ret->type, "null"))
			return !reader->error;
	}
	return false;
}

static int64_t get_long(struct avro_reader *reader, const json_t *type)
{
	if (!avro_is(type, "int") && !avro_is(type, "long"))
		avro_fail(reader, WRONG_TYPE);
	return avro_get_long(reader);
}

static int32_t get_int(struct avro_reader *reader, const json_t *type)
{
	int64_t value = get_long(reader, type);

	if (value < INT32_MIN || value > INT32_MAX)
		avro_fail(reader, WRONG_TYPE);
	return (int32_t)value;
}

static bool get_boolean(struct avro_reader *reader, const json_t *type)
{
	if (!avro_is(type, "boolean"))
		avro_fail(reader, WRONG_TYPE);
	return avro_get_boolean(reader);
}

static struct bytes get_bytes(struct avro_reader *reader, const json_t *type)
{
	if (!avro_is(type, "bytes") && !avro_is(type, "string"))
		avro_fail(reader, WRONG_TYPE);
	return avro_get_bytes(reader);
}

static void put_optional_bytes(struct buf *out, struct bytes value)
{
	avro_put_long(out, value.len < 0 ? AVRO_ABSENT : AVRO_PRESENT);
	if (value.len >= 0)
		avro_put_bytes(out, value);
}

static void copy_summary(struct avro_reader *reader, const json_t *record, struct buf *out)
{
	struct bytes lower = BYTES_NULL, upper = BYTES_NULL;
	bool contains_null = true, contains_nan = false, knows_nan = false;
	struct field field;

	for (size_t at = 0; next_field(reader, record, &at, &field);) {
		knows_nan |= field.id == ID_CONTAINS_NAN;
		if (field.id == ID_CONTAINS_NULL)
			contains_null = get_boolean(reader, field.type);
		else if (field.id == ID_CONTAINS_NAN)
			contains_nan = get_boolean(reader, field.type);
		else if (field.id == ID_LOWER)
			lower = get_bytes(reader, field.type);
		else if (field.id == ID_UPPER)
			upper = get_bytes(reader, field.type);
		else
			avro_skip(reader, field.type);
	}
	buf_u8(out, contains_null);
	avro_put_long(out, knows_nan ? AVRO_PRESENT : AVRO_ABSENT);
	if (knows_nan)
		buf_u8(out, contains_nan);
	put_optional_bytes(out, lower);
	put_optional_bytes(out, upper);
}

/* Each summary becomes a block of its own, so that their number need not be known first. */
static void copy_summaries(struct avro_reader *reader, const json_t *array, struct buf *out)
{
	if (!avro_is(array, "array"))
		avro_fail(reader, WRONG_TYPE);
	avro_put_long(out, AVRO_PRESENT);
	for (int64_t left = 0; avro_next_element(reader, &left);) {
		avro_put_long(out, 1);
		copy_summary(reader, avro_get_branch(reader, json_object_get(array, "items")), out);
	}
	avro_put_long(out, AVRO_END);
}

static void read_path(struct avro_reader *reader, const json_t *type, struct manifest_file *entry)
{
	struct str path = str_of_bytes(get_bytes(reader, type));

	entry->path = mem_strdup(path.p, (size_t)path.len);
	if (path.len == 0 || strlen(entry->path) != (size_t)path.len)
		avro_fail(reader, "a manifest has no valid path");
}

static void read_field(struct avro_reader *reader, const struct field *field, struct manifest_file *entry)
{
	switch (field->id) {
	case ID_PATH:
		read_path(reader, field->type, entry);
		break;
	case ID_LENGTH:
		entry->bytes = get_long(reader, field->type);
		break;
	case ID_SPEC:
		entry->spec_id = get_int(reader, field->type);
		break;
	case ID_CONTENT:
		entry->content = get_int(reader, field->type);
		break;
	case ID_SEQUENCE:
		entry->sequence = get_long(reader, field->type);
		break;
	case ID_MIN_SEQUENCE:
		entry->min_sequence = get_long(reader, field->type);
		break;
	case ID_ADDED_SNAPSHOT:
		entry->added_snapshot_id = get_long(reader, field->type);
		break;
	case ID_ADDED_FILES:
		entry->added_files = get_int(reader, field->type);
		break;
	case ID_EXISTING_FILES:
		entry->existing_files = get_int(reader, field->type);
		break;
	case ID_DELETED_FILES:
		entry->deleted_files = get_int(reader, field->type);
		break;
	case ID_ADDED_ROWS:
		entry->added_rows = get_long(reader, field->type);
		break;
	case ID_EXISTING_ROWS:
		entry->existing_rows = get_long(reader, field->type);
		break;
	case ID_DELETED_ROWS:
		entry->deleted_rows = get_long(reader, field->type);
		break;
	case ID_FIRST_ROW:
		entry->first_row_id = get_long(reader, field->type);
		entry->has_first_row_id = true;
		break;
	case ID_PARTITIONS:
		copy_summaries(reader, field->type, &entry->rest);
		break;
	default:
		avro_skip(reader, field->type);
	}
}

static void read_entry(struct avro_reader *reader, const json_t *record, struct manifest_file *ret)
{
	struct bytes key_metadata = BYTES_NULL;
	struct field field;
	uint32_t seen = 0;

	*ret = (struct manifest_file){ .path = NULL };
	buf_init(&ret->rest, MANIFEST_BYTES_MAX);
	for (size_t at = 0; next_field(reader, record, &at, &field);) {
		uint32_t bit = field.id >= ID_PATH && field.id <= ID_FIRST_ROW ? BIT(field.id) : 0;

		if (seen & bit)
			avro_fail(reader, "its schema has a field id twice");
		else if (field.id == ID_KEY_METADATA)
			key_metadata = get_bytes(reader, field.type);
		else
			read_field(reader, &field, ret);
		seen |= bit;
	}
	if (!(seen & BIT(ID_PARTITIONS)))
		avro_put_long(&ret->rest, AVRO_ABSENT);
	put_optional_bytes(&ret->rest, key_metadata);
	if ((seen & NEEDED_FIELDS) != NEEDED_FIELDS)
		avro_fail(reader, "a manifest lacks a field that format 2 requires; rewrite the table's manifests");
	if (ret->rest.bad)
		avro_fail(reader, "it is too large");
}

bool manifest_list_read(struct bytes content, struct manifest_list *list, char *why)
{
	struct avro_reader reader;
	struct manifest_file entry;
	json_t *schema = NULL;

	avro_open(&reader, content, MANIFEST_BYTES_MAX);
	struct str text = avro_property(&reader, "avro.schema");

	if (text.len > 0 && text.len <= SCHEMA_BYTES_MAX)
		schema = json_loadb(text.p, (size_t)text.len, 0, NULL);
	if (!schema)
		avro_fail(&reader, "it has no valid schema");
	while (avro_next_record(&reader)) {
		read_entry(&reader, schema, &entry);
		if (list->n >= ENTRIES_MAX)
			avro_fail(&reader, "it has too many manifests; rewrite the table's manifests");
		if (reader.error)
			manifest_file_release(&entry);
		else
			vector_push(list->v, list->n, list->capacity, entry);
	}
	json_decref(schema);
	avro_close(&reader);
	if (reader.error)
		snprintf(why, MANIFEST_WHY_BYTES, "the manifest list cannot be read: %s", reader.error);
	return !reader.error;
}

bool manifest_list_read_note(struct bytes content, struct buf *out)
{
	struct avro_reader reader;

	avro_open(&reader, content, MANIFEST_BYTES_MAX);
	struct str note = avro_property(&reader, NOTE_PROPERTY);

	buf_put_str(out, note);
	avro_close(&reader);
	return note.len > 0;
}

void manifest_file_release(struct manifest_file *file)
{
	mem_free(file->path);
	file->path = NULL;
	buf_release(&file->rest);
}

void manifest_list_release(struct manifest_list *list)
{
	for (size_t i = 0; i < list->n; i++)
		manifest_file_release(&list->v[i]);
	mem_free(list->v);
	*list = (struct manifest_list){ .v = NULL };
}
