/* manifest.c - manifests; see manifest.h. */
#include "lake/manifest.h"

#include <stdio.h>

#include "auth/json.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "lake/avro.h"
#include "lake/avro_schema.h"

/* This property of the header tells that a manifest has entry_schema. Another order of fields needs another number. */
#define LAYOUT_PROPERTY "moldau-layout"
#define LAYOUT "1"
#define LAYOUT_WITH_ROW_IDS "2"
#define ROW_ID_FIELD "," AVRO_OPTIONAL(142, "first_row_id", AVRO_LONG)
#define MERGED_BYTES_MAX (1u << 30)	/* decompressed; it is read block by block */
#define NUMBER_BYTES 24
#define CONTENT_DATA 0

enum status { STATUS_EXISTING = 0, STATUS_ADDED = 1 };
/* The maps from field ids in a data_file, in their order. The fields after them are always null. */
enum metric { METRIC_BYTES, METRIC_VALUES, METRIC_NULLS, METRIC_NANS, METRIC_LOWER, METRIC_UPPER, METRICS };
#define UNUSED_FIELDS 4

/* clang-format off */
static const char entry_schema[] = AVRO_RECORD("manifest_entry",
	AVRO_REQUIRED(0, "status", AVRO_INT) ","
	AVRO_OPTIONAL(1, "snapshot_id", AVRO_LONG) ","
	AVRO_OPTIONAL(3, "sequence_number", AVRO_LONG) ","
	AVRO_OPTIONAL(4, "file_sequence_number", AVRO_LONG) ","
	AVRO_REQUIRED(2, "data_file", AVRO_RECORD("r2",
		AVRO_REQUIRED(134, "content", AVRO_INT) ","
		AVRO_REQUIRED(100, "file_path", AVRO_STRING) ","
		AVRO_REQUIRED(101, "file_format", AVRO_STRING) ","
		AVRO_REQUIRED(102, "partition", AVRO_RECORD("r102", "%s")) ","
		AVRO_REQUIRED(103, "record_count", AVRO_LONG) ","
		AVRO_REQUIRED(104, "file_size_in_bytes", AVRO_LONG) ","
		AVRO_OPTIONAL(108, "column_sizes", AVRO_INT_MAP(117, 118, AVRO_LONG)) ","
		AVRO_OPTIONAL(109, "value_counts", AVRO_INT_MAP(119, 120, AVRO_LONG)) ","
		AVRO_OPTIONAL(110, "null_value_counts", AVRO_INT_MAP(121, 122, AVRO_LONG)) ","
		AVRO_OPTIONAL(137, "nan_value_counts", AVRO_INT_MAP(138, 139, AVRO_LONG)) ","
		AVRO_OPTIONAL(125, "lower_bounds", AVRO_INT_MAP(126, 127, AVRO_BYTES)) ","
		AVRO_OPTIONAL(128, "upper_bounds", AVRO_INT_MAP(129, 130, AVRO_BYTES)) ","
		AVRO_OPTIONAL(131, "key_metadata", AVRO_BYTES) ","
		AVRO_OPTIONAL(132, "split_offsets", AVRO_LIST(133, AVRO_LONG)) ","
		AVRO_OPTIONAL(135, "equality_ids", AVRO_LIST(136, AVRO_INT)) ","
		AVRO_OPTIONAL(140, "sort_order_id", AVRO_INT) "%s")));
/* clang-format on */

struct builder {
	struct avro_writer writer;
	size_t start;			/* of the manifest in the writer's output */
	bool is_partitioned, has_row_ids;
	bool has_null, has_value;	/* among the files' partitions */
	int32_t lowest, highest;
	struct manifest_file *summary;
};

struct entry {
	enum status status;
	int64_t snapshot_id, sequence, file_sequence;	/* only of an existing file */
	struct str path;
	bool has_partition;
	int32_t partition;
	int64_t rows;
	struct bytes data_file;		/* encoded, up to the first row's id */
	bool has_first_row_id;
	int64_t first_row_id;
};

struct entry_fields {			/* those that the entries of a manifest have */
	bool has_partition, has_row_id;
};

/* ---- the header ---- */

/* For mem_free(). */
static char *format_json(const json_t *value)
{
	struct buf text;
	size_t len;

	buf_init(&text, INT32_MAX);
	json_put(&text, value, JSON_COMPACT);
	buf_u8(&text, 0);
	return (char *)buf_steal(&text, &len);
}

/* An Avro name has letters, digits and underscores. Readers find the field by its id. For mem_free(). */
static char *make_avro_name(const char *name)
{
	struct buf text;
	char escape[8];
	size_t len;

	buf_init(&text, INT32_MAX);
	if (!*name || (*name >= '0' && *name <= '9'))
		buf_u8(&text, '_');
	for (; *name; name++) {
		char lower = ascii_lower(*name);

		if ((lower >= 'a' && lower <= 'z') || (lower >= '0' && lower <= '9') || lower == '_')
			buf_u8(&text, (uint8_t)*name);
		else
			buf_put(&text, escape, (size_t)snprintf(escape, sizeof escape, "_x%02X", (uint8_t)*name));
	}
	buf_u8(&text, 0);
	return (char *)buf_steal(&text, &len);
}

/* For mem_free(). */
static char *format_partition_field(const json_t *field)
{
	const char *name = json_string_value(json_object_get(field, "name"));
	bool is_day = str_is(str_of(json_string_value(json_object_get(field, "transform"))), "day");

	if (!field)
		return mem_strdup("", 0);
	char *avro_name = make_avro_name(name ? name : "");
	json_t *type = is_day ? json_pack("{ssss}", "type", "int", "logicalType", "date") : json_string("int");
	json_t *declaration = json_pack("{ss s[so] sn sI}", "name", avro_name, "type", "null", type, "default",
					"field-id", json_integer_value(json_object_get(field, "field-id")));
	char *text = format_json(declaration);

	json_decref(declaration);
	mem_free(avro_name);
	return text;
}

static void begin_manifest(struct builder *b, const struct manifest_layout *layout, struct buf *out,
			   struct manifest_file *ret)
{
	const json_t *spec_fields = json_object_get(layout->spec, "fields");
	char *table_schema = format_json(layout->schema), *spec = format_json(spec_fields);
	char *partition = format_partition_field(json_array_get(spec_fields, 0));
	size_t schema_cap = sizeof entry_schema + strlen(partition) + sizeof ROW_ID_FIELD;
	char *schema = mem_alloc(schema_cap), schema_id[NUMBER_BYTES], spec_id[NUMBER_BYTES];
	const struct avro_property properties[] = {
		{ "schema", table_schema },
		{ "schema-id", schema_id },
		{ "partition-spec", spec },
		{ "partition-spec-id", spec_id },
		{ "format-version", layout->has_row_ids ? "3" : "2" },
		{ "content", "data" },
		{ LAYOUT_PROPERTY, layout->has_row_ids ? LAYOUT_WITH_ROW_IDS : LAYOUT },
	};

	must(json_is_array(spec_fields) && json_array_size(spec_fields) <= 1);
	*ret = (struct manifest_file){ .content = CONTENT_DATA };
	ret->spec_id = (int32_t)json_integer_value(json_object_get(layout->spec, "spec-id"));
	*b = (struct builder){ .start = out->len, .is_partitioned = json_array_size(spec_fields) > 0, .summary = ret };
	b->has_row_ids = layout->has_row_ids;
	snprintf(schema, schema_cap, entry_schema, partition, layout->has_row_ids ? ROW_ID_FIELD : "");
	snprintf(schema_id, sizeof schema_id, "%lld", json_integer_value(json_object_get(layout->schema, "schema-id")));
	snprintf(spec_id, sizeof spec_id, "%d", ret->spec_id);
	avro_begin_file(&b->writer, out, schema, properties, sizeof properties / sizeof *properties);
	mem_free(schema);
	mem_free(partition);
	mem_free(spec);
	mem_free(table_schema);
}

/* ---- the summary for the list ---- */

static void note_partition(struct builder *b, bool has_partition, int32_t partition)
{
	if (!has_partition) {
		b->has_null = true;
		return;
	}
	b->lowest = b->has_value ? min(b->lowest, partition) : partition;
	b->highest = b->has_value ? max(b->highest, partition) : partition;
	b->has_value = true;
}

static void put_partition_bound(struct buf *out, bool is_present, int32_t value)
{
	avro_put_long(out, is_present ? AVRO_PRESENT : AVRO_ABSENT);
	if (is_present)
		avro_put_bytes(out, (struct bytes){ (const uint8_t *)&value, sizeof value });
}

/* Its `rest` is the fields partitions and key_metadata of the schema in manifest_list.c. */
static void end_manifest(struct builder *b)
{
	struct buf *rest = &b->summary->rest;

	avro_end_file(&b->writer);
	b->summary->bytes = (int64_t)(b->writer.out->len - b->start);
	buf_init(rest, MANIFEST_BYTES_MAX);
	avro_put_long(rest, AVRO_PRESENT);
	if (b->is_partitioned) {
		avro_put_long(rest, 1);
		buf_u8(rest, b->has_null);
		avro_put_long(rest, AVRO_PRESENT);
		buf_u8(rest, false);	/* contains_nan */
		put_partition_bound(rest, b->has_value, b->lowest);
		put_partition_bound(rest, b->has_value, b->highest);
	}
	avro_put_long(rest, AVRO_END);
	avro_put_long(rest, AVRO_ABSENT);
}

/* ---- added files ---- */

static const struct column_bound *bound_of(const struct column_statistics *column, enum metric metric)
{
	return metric == METRIC_LOWER ? &column->lower : &column->upper;
}

/* A count, or the length of a bound. -1: the column has none. */
static int64_t measure(const struct column_statistics *column, enum metric metric)
{
	switch (metric) {
	case METRIC_BYTES:
		return column->bytes;
	case METRIC_VALUES:
		return column->values;
	case METRIC_NULLS:
		return column->nulls;
	case METRIC_NANS:
		return column->nans;
	default:
		return bound_of(column, metric)->len;
	}
}

static void put_metric(struct buf *out, const struct file_statistics *statistics, enum metric metric)
{
	int64_t n = 0;

	for (size_t i = 0; i < statistics->columns_n; i++)
		n += measure(&statistics->columns[i], metric) >= 0;
	avro_put_long(out, AVRO_PRESENT);
	if (n > 0)
		avro_put_long(out, n);
	for (size_t i = 0; i < statistics->columns_n; i++) {
		const struct column_statistics *column = &statistics->columns[i];
		int64_t value = measure(column, metric);

		if (value < 0)
			continue;
		avro_put_long(out, column->id);
		avro_put_long(out, value);
		if (metric >= METRIC_LOWER)
			buf_put(out, bound_of(column, metric)->bytes, (size_t)value);
	}
	avro_put_long(out, AVRO_END);
}

static void put_optional_long(struct buf *out, bool is_present, int64_t value)
{
	avro_put_long(out, is_present ? AVRO_PRESENT : AVRO_ABSENT);
	if (is_present)
		avro_put_long(out, value);
}

static void put_status(struct buf *out, const struct entry *entry)
{
	bool is_existing = entry->status == STATUS_EXISTING;

	avro_put_long(out, entry->status);
	put_optional_long(out, is_existing, entry->snapshot_id);
	put_optional_long(out, is_existing, entry->sequence);
	put_optional_long(out, is_existing, entry->file_sequence);
}

static void put_data_file(struct buf *out, const struct data_file *file, bool is_partitioned)
{
	avro_put_long(out, CONTENT_DATA);
	avro_put_bytes(out, bytes_of_str(str_of(file->path)));
	avro_put_bytes(out, bytes_of_str(STR("PARQUET")));
	if (is_partitioned)
		put_optional_long(out, file->has_partition, file->partition);
	avro_put_long(out, file->statistics.rows);
	avro_put_long(out, file->bytes);
	for (enum metric metric = METRIC_BYTES; metric < METRICS; metric++)
		put_metric(out, &file->statistics, metric);
	for (int i = 0; i < UNUSED_FIELDS; i++)
		avro_put_long(out, AVRO_ABSENT);
}

void manifest_write(const struct manifest_layout *layout, const struct data_file *files, size_t n, struct buf *out,
		    struct manifest_file *ret)
{
	struct builder b;

	begin_manifest(&b, layout, out, ret);
	for (size_t i = 0; i < n; i++) {
		put_status(&b.writer.block, &(struct entry){ .status = STATUS_ADDED });
		put_data_file(&b.writer.block, &files[i], b.is_partitioned);
		if (b.has_row_ids)
			avro_put_long(&b.writer.block, AVRO_ABSENT);
		avro_end_record(&b.writer);
		note_partition(&b, files[i].has_partition, files[i].partition);
		ret->added_files++;
		ret->added_rows += files[i].statistics.rows;
	}
	end_manifest(&b);
}

/* ---- reading ---- */

static struct entry_fields open_manifest(struct avro_reader *reader, struct bytes content)
{
	avro_open(reader, content, MERGED_BYTES_MAX);
	struct str layout = avro_property(reader, LAYOUT_PROPERTY);

	if (!str_is(layout, LAYOUT) && !str_is(layout, LAYOUT_WITH_ROW_IDS))
		avro_fail(reader, "another program or a later release has written it");
	return (struct entry_fields){ .has_partition = !str_is(avro_property(reader, "partition-spec"), "[]"),
				      .has_row_id = str_is(layout, LAYOUT_WITH_ROW_IDS) };
}

static void expect(struct avro_reader *reader, int64_t value)
{
	if (avro_get_long(reader) != value)
		avro_fail(reader, "an entry is damaged");
}

static int64_t read_inherited(struct avro_reader *reader, enum status status)
{
	expect(reader, status == STATUS_EXISTING ? AVRO_PRESENT : AVRO_ABSENT);
	return status == STATUS_EXISTING ? avro_get_long(reader) : 0;
}

static void skip_metric(struct avro_reader *reader, enum metric metric)
{
	expect(reader, AVRO_PRESENT);
	for (int64_t left = 0; avro_next_element(reader, &left);) {
		(void)avro_get_long(reader);
		if (metric >= METRIC_LOWER)
			(void)avro_get_bytes(reader);
		else
			(void)avro_get_long(reader);
	}
}

static void read_data_file(struct avro_reader *reader, bool is_partitioned, struct entry *ret)
{
	expect(reader, CONTENT_DATA);
	ret->path = str_of_bytes(avro_get_bytes(reader));
	(void)avro_get_bytes(reader);	/* file_format */
	ret->has_partition = is_partitioned && avro_get_long(reader) == AVRO_PRESENT;
	ret->partition = ret->has_partition ? (int32_t)avro_get_long(reader) : 0;
	ret->rows = avro_get_long(reader);
	if (ret->rows < 0 || ret->rows > UINT32_MAX)
		avro_fail(reader, "an entry is damaged");
	(void)avro_get_long(reader);	/* file_size_in_bytes */
	for (enum metric metric = METRIC_BYTES; metric < METRICS; metric++)
		skip_metric(reader, metric);
	for (int i = 0; i < UNUSED_FIELDS; i++)
		expect(reader, AVRO_ABSENT);
}

static bool read_entry(struct avro_reader *reader, struct entry_fields fields, struct entry *ret)
{
	if (!avro_next_record(reader))
		return false;
	int64_t status = avro_get_long(reader);

	if (status != STATUS_ADDED && status != STATUS_EXISTING)
		avro_fail(reader, "an entry is damaged");
	ret->status = status == STATUS_ADDED ? STATUS_ADDED : STATUS_EXISTING;
	ret->snapshot_id = read_inherited(reader, ret->status);
	ret->sequence = read_inherited(reader, ret->status);
	ret->file_sequence = read_inherited(reader, ret->status);
	ret->data_file.p = reader->in.p;
	size_t left = cursor_left(&reader->in);

	read_data_file(reader, fields.has_partition, ret);
	ret->data_file.len = (int32_t)(left - cursor_left(&reader->in));
	ret->has_first_row_id = fields.has_row_id && avro_get_long(reader) == AVRO_PRESENT;
	ret->first_row_id = ret->has_first_row_id ? avro_get_long(reader) : 0;
	return !reader->error;
}

static bool close_manifest(struct avro_reader *reader, char *why)
{
	avro_close(reader);
	if (reader->error)
		snprintf(why, MANIFEST_WHY_BYTES, "the manifest cannot be read: %s", reader->error);
	return !reader->error;
}

bool manifest_list_files(struct bytes content, void (*on_file)(void *ctx, struct str path, int64_t rows), void *ctx,
			 char *why)
{
	struct avro_reader reader;
	struct entry_fields fields = open_manifest(&reader, content);

	for (struct entry entry; read_entry(&reader, fields, &entry);)
		on_file(ctx, entry.path, entry.rows);
	return close_manifest(&reader, why);
}

/* ---- merging ---- */

static void add_existing(struct builder *b, const struct manifest_file *source, struct entry *entry)
{
	struct manifest_file *summary = b->summary;

	if (entry->status == STATUS_ADDED) {
		entry->status = STATUS_EXISTING;
		entry->snapshot_id = source->added_snapshot_id;
		entry->sequence = entry->file_sequence = source->sequence;
	}
	put_status(&b->writer.block, entry);
	buf_put(&b->writer.block, entry->data_file.p, (size_t)entry->data_file.len);
	if (b->has_row_ids)
		put_optional_long(&b->writer.block, entry->has_first_row_id, entry->first_row_id);
	avro_end_record(&b->writer);
	note_partition(b, entry->has_partition, entry->partition);
	if (summary->existing_files == 0 || entry->sequence < summary->min_sequence)
		summary->min_sequence = entry->sequence;
	summary->existing_files++;
	summary->existing_rows += entry->rows;
}

static bool add_manifest(struct builder *b, const struct manifest_file *source, struct bytes content, char *why)
{
	struct avro_reader reader;
	struct entry_fields fields = open_manifest(&reader, content);
	uint64_t next_row_id = (uint64_t)source->first_row_id;
	int64_t files = 0;

	if (fields.has_partition != b->is_partitioned || source->spec_id != b->summary->spec_id)
		avro_fail(&reader, "it has another partition spec");
	for (struct entry entry; read_entry(&reader, fields, &entry); files++) {
		/* The file would otherwise inherit from the merged manifest, and its rows would get other ids. */
		if (!entry.has_first_row_id && source->has_first_row_id) {
			entry.has_first_row_id = true;
			entry.first_row_id = (int64_t)next_row_id;
			next_row_id += (uint64_t)entry.rows;
		}
		add_existing(b, source, &entry);
	}
	/* A file that was truncated after a block looks whole, and merging it would drop rows from the table. */
	if (files != (int64_t)source->added_files + source->existing_files)
		avro_fail(&reader, "its file count differs from the manifest list");
	return close_manifest(&reader, why);
}

bool manifest_merge(const struct manifest_layout *layout, const struct manifest_file *entries,
		    const struct bytes *contents, size_t n, struct buf *out, struct manifest_file *ret, char *why)
{
	struct builder b;
	bool is_whole = true;

	begin_manifest(&b, layout, out, ret);
	for (size_t i = 0; i < n && is_whole; i++)
		is_whole = add_manifest(&b, &entries[i], contents[i], why);
	end_manifest(&b);
	if (!is_whole)
		manifest_file_release(ret);
	return is_whole;
}
