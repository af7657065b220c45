/* test_lake.c - rows, bounds, memory, manifests and their lists. tests/channels has other programs read the files. */
#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/rng.h"
#include "base/strings.h"
#include "base/utf8.h"
#include "lake/avro.h"
#include "lake/avro_schema.h"
#include "lake/manifest.h"
#include "lake/row.h"

#define SEEDS 200
#define BYTES(literal) ((struct bytes){ (const uint8_t *)(literal), sizeof(literal) - 1 })
#define LIST_OF(type) "{'type': 'list', 'element-id': 2, 'element': " type "}"

static char why[PARQUET_WHY_BYTES];

/* Single quotes stand for double ones. */
static json_t *parse(const char *text)
{
	char *copy = mem_strdup(text, strlen(text));

	for (char *c = copy; (c = strchr(c, '\'')) != NULL;)
		*c = '"';
	json_t *value = json_loads(copy, JSON_DECODE_ANY, NULL);

	cr_assert_not_null(value, "%s", text);
	mem_free(copy);
	return value;
}

static struct parquet_schema *one_column(const char *type)
{
	json_t *columns = json_pack("[{si ss so}]", "id", 1, "name", "c", "type", parse(type));
	struct parquet_schema *schema = parquet_schema_new(columns, PARQUET_ZSTD, why);

	json_decref(columns);
	return schema;
}

static struct column_statistics finish(struct parquet_writer *writer)
{
	struct file_statistics statistics;
	struct buf out;

	buf_init(&out, INT32_MAX);
	parquet_writer_finish(writer, &out, &statistics);
	struct column_statistics first = statistics.columns[0];

	cr_assert(memcmp(out.p, "PAR1", 4) == 0 && memcmp(out.p + out.len - 4, "PAR1", 4) == 0);
	mem_free(statistics.columns);
	buf_release(&out);
	return first;
}

/* The values have `size` bytes each. */
static struct column_statistics measure(const char *type, const void *values, size_t size, size_t n)
{
	struct parquet_schema *schema = one_column(type);
	struct parquet_writer *writer = parquet_writer_new(schema);
	uint8_t row[17] = { ROW_PRESENT };

	for (size_t i = 0; i < n; i++) {
		memcpy(row + 1, (const uint8_t *)values + i * size, size);
		cr_assert(parquet_check_row(schema, (struct bytes){ row, 1 + size }, why), "%s", why);
		parquet_writer_add(writer, (struct bytes){ row, 1 + size });
	}
	parquet_writer_add(writer, BYTES("\0"));
	struct column_statistics statistics = finish(writer);

	parquet_schema_free(schema);
	return statistics;
}

static struct str bound_text(const struct column_bound *bound)
{
	return (struct str){ (const char *)bound->bytes, bound->len };
}

Test(parquet, a_type_that_cannot_be_written_is_named)
{
	const char *const types[] = { "'variant'", "'decimal(39, 0)'", "'decimal(5, 6)'", "'fixed[0]'", "'fixed[4'",
				      "7", "{'type': 'struct', 'fields': []}", "{'type': 'list', 'element': 'int'}" };

	for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
		cr_assert_null(one_column(types[i]), "%s", types[i]);
		cr_assert(strncmp(why, "column c", 8) == 0, "%s", why);
	}
}

Test(parquet, values_that_would_stop_a_reader_are_refused)
{
	const struct {
		const char *type;
		struct bytes row;
		const char *reason;
	} cases[] = {
		{ "'string'", BYTES("\1\2\0\0\0\xc3("), "UTF-8" },
		{ "'string'", BYTES("\1\xff\xff\xff\xff"), "ends" },
		{ "'boolean'", BYTES("\1\2"), "neither 0 nor 1" },
		{ "'time'", BYTES("\1\xff\xff\xff\xff\xff\xff\xff\xff"), "within a day" },
		{ "'decimal(2,1)'", BYTES("\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x64"), "more digits" },
		{ "'int'", BYTES("\2"), "neither null nor present" },
		{ "'int'", BYTES("\0\0"), "after its last column" },
		{ LIST_OF("'int'"), BYTES("\1\xff\xff\xff\xff\0"), "c.element: the row ends" },
		{ "{'type': 'map', 'key-id': 2, 'key': 'int', 'value-id': 3, 'value': 'int'}", BYTES("\1\1\0\0\0\0\0"),
		  "c.key: it is required" },
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct parquet_schema *schema = one_column(cases[i].type);

		cr_assert_not(parquet_check_row(schema, cases[i].row, why), "case %zu", i);
		cr_assert_not_null(strstr(why, cases[i].reason), "%s", why);
		parquet_schema_free(schema);
	}
}

Test(parquet, a_row_has_a_limited_number_of_values)
{
	struct parquet_schema *schema = one_column(LIST_OF("'int'"));
	uint8_t *row = mem_alloc(PARQUET_ROW_VALUES_MAX + 6);

	row[0] = ROW_PRESENT;
	for (uint32_t count = PARQUET_ROW_VALUES_MAX; count <= PARQUET_ROW_VALUES_MAX + 1; count++) {
		memcpy(row + 1, &count, sizeof count);
		cr_assert_eq(parquet_check_row(schema, (struct bytes){ row, 5 + count }, why),
			     count == PARQUET_ROW_VALUES_MAX);
	}
	mem_free(row);
	parquet_schema_free(schema);
}

Test(parquet, dates_and_timestamps_are_within_the_years_1_to_9999)
{
	static const struct {
		const char *type;
		int32_t bytes;
		int64_t first, last;
	} cases[] = {
		{ "'date'", 4, -719162, 2932896 },
		{ "'timestamp'", 8, INT64_C(-62135596800000000), INT64_C(253402300799999999) },
		{ "'timestamptz'", 8, INT64_C(-62135596800000000), INT64_C(253402300799999999) },
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const int64_t values[] = { cases[i].first, cases[i].last, cases[i].first - 1, cases[i].last + 1 };
		struct parquet_schema *schema = one_column(cases[i].type);
		uint8_t row[9] = { ROW_PRESENT };

		for (size_t k = 0; k < 4; k++) {
			memcpy(row + 1, &values[k], sizeof *values);
			cr_expect_eq(parquet_check_row(schema, (struct bytes){ row, 1 + cases[i].bytes }, why), k < 2);
		}
		parquet_schema_free(schema);
	}
}

Test(parquet, a_number_is_found_after_nested_columns)
{
	json_t *columns = parse("[{'id': 1, 'name': 'a', 'type': " LIST_OF("'string'") "},"
				" {'id': 3, 'name': 'b', 'type': 'long'},"
				" {'id': 4, 'name': 'c', 'type': 'timestamptz'}]");
	struct parquet_schema *schema = parquet_schema_new(columns, PARQUET_ZSTD, why);
	struct bytes row = BYTES("\1\2\0\0\0\0\1\1\0\0\0x\0\1\7\0\0\0\0\0\0\0");
	int64_t value;

	cr_assert(parquet_check_row(schema, row, why), "%s", why);
	cr_assert_not(parquet_get_int64(schema, row, 1, &value));
	cr_assert(parquet_get_int64(schema, row, 2, &value) && value == 7);
	parquet_schema_free(schema);
	json_decref(columns);
}

Test(parquet, bounds_leave_out_nan_and_tell_the_zeros_apart)
{
	const double values[] = { NAN, 0.0, -0.0, NAN, NAN, 0.0, 0.0, 0.0, 0.0, 0.0 };
	struct column_statistics c = measure("'double'", values, sizeof *values, 10);

	cr_assert(c.values == 11 && c.nulls == 1 && c.nans == 3);
	cr_assert(str_eq(bound_text(&c.lower), STR("\0\0\0\0\0\0\0\x80")));
	cr_assert(str_eq(bound_text(&c.upper), STR("\0\0\0\0\0\0\0\0")));
	c = measure("'double'", values, sizeof *values, 1);
	cr_assert(c.nans == 1 && c.lower.len == -1 && c.upper.len == -1);
}

Test(parquet, bounds_of_decimals_have_the_fewest_bytes)
{
	const char *const types[] = { "'decimal(9, 2)'", "'decimal(18, 2)'", "'decimal(19, 2)'", "'decimal(38, 2)'" };
	uint8_t values[3][16] = { { [15] = 5 }, { [15] = 128 } };

	memset(values[2], 0xff, sizeof values[2]);
	values[2][15] = 0x7f;
	for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
		struct column_statistics c = measure(types[i], values, sizeof *values, 3);

		cr_assert(str_eq(bound_text(&c.lower), STR("\xff\x7f")), "%s", types[i]);
		cr_assert(str_eq(bound_text(&c.upper), STR("\0\x80")), "%s", types[i]);
		cr_assert_eq(c.nans, -1);
	}
}

/* The characters are those after which the next has another length, or does not exist. */
static void put_random_string(struct rng *rng, uint32_t variety, struct buf *row)
{
	static const char *const characters[] = { "\xf4\x8f\xbf\xbf", "\x7f", "\xed\x9f\xbf", "\xdf\xbf",
						  "\xc3\xa9", "a" };
	uint32_t len = 0;

	buf_u8(row, ROW_PRESENT);
	buf_put(row, &len, sizeof len);
	for (uint32_t n = rng_below(rng, 40); n > 0; n--)
		buf_put_str(row, str_of(characters[rng_below(rng, variety)]));
	len = row->len - 5;
	memcpy(row->p + 1, &len, sizeof len);
}

Test(parquet, truncated_bounds_are_utf8_and_enclose_all_strings)
{
	struct parquet_schema *schema = one_column("'string'");
	unsigned without_upper = 0;

	for (unsigned seed = 0; seed < SEEDS; seed++) {
		struct parquet_writer *writer = parquet_writer_new(schema);
		struct buf rows[3];
		struct rng rng;

		rng_init(&rng, seed);
		for (size_t i = 0; i < 3; i++) {
			buf_init(&rows[i], 1000);
			put_random_string(&rng, 1 + seed % 6, &rows[i]);
			for (unsigned copies = seed / 6 % 2 ? 20 : 1; copies > 0; copies--)
				parquet_writer_add(writer, bytes_of_buf(&rows[i]));
		}
		struct column_statistics c = finish(writer);

		cr_assert(c.lower.len >= 0 && utf8_is_valid(bound_text(&c.lower)));
		cr_assert(utf8_is_valid(bound_text(&c.upper)));
		without_upper += c.upper.len < 0;
		for (size_t i = 0; i < 3; i++) {
			struct str value = { (const char *)rows[i].p + 5, rows[i].len - 5 };

			cr_assert(str_cmp(bound_text(&c.lower), value) <= 0, "seed %u", seed);
			cr_assert(c.upper.len < 0 || str_cmp(bound_text(&c.upper), value) >= 0, "seed %u", seed);
			buf_release(&rows[i]);
		}
	}
	cr_assert(without_upper > 0 && without_upper < SEEDS);
	parquet_schema_free(schema);
}

Test(parquet, a_writer_keeps_only_compressed_pages_and_frees_them)
{
	uint64_t live = mem_live();
	struct parquet_schema *schema = one_column("'long'");
	struct parquet_writer *writer = parquet_writer_new(schema);
	uint8_t row[9] = { ROW_PRESENT };

	parquet_writer_add(writer, (struct bytes){ row, sizeof row });
	cr_assert_lt(parquet_writer_memory(writer), 512);
	for (int64_t i = 0; i < 1000000; i++) {
		int64_t value = i < 100000 ? i % 7 : i;

		memcpy(row + 1, &value, sizeof value);
		parquet_writer_add(writer, (struct bytes){ row, sizeof row });
	}
	cr_assert(parquet_writer_memory(writer) > 500000 && parquet_writer_memory(writer) < 3000000);
	parquet_writer_free(writer);
	parquet_schema_free(schema);
	cr_assert_eq(mem_live(), live);
}

/* ---- manifests ---- */

struct tally {
	int64_t files, rows;
};

static void count_file(void *ctx, struct str path, int64_t rows)
{
	struct tally *tally = ctx;

	cr_assert(str_is(path, "s3://lake/data/f.parquet"));
	tally->files++;
	tally->rows += rows;
}

static void write_random_manifest(struct rng *rng, const struct manifest_layout *layout, struct buf *out,
				  struct manifest_file *ret)
{
	struct column_statistics column = { .id = 1, .nans = -1, .lower = { 1, "a" }, .upper.len = -1 };
	struct data_file files[4];
	size_t n = 1 + rng_below(rng, 4);

	for (size_t i = 0; i < n; i++)
		files[i] = (struct data_file){ .path = "s3://lake/data/f.parquet", .has_partition = rng_below(rng, 4),
					       .partition = (int32_t)rng_next(rng),
					       .statistics = { 1 + rng_below(rng, 1000), &column, 1 } };
	buf_init(out, INT32_MAX);
	manifest_write(layout, files, n, out, ret);
	ret->path = mem_strdup("m", 1);
	ret->sequence = ret->min_sequence = 2 + rng_below(rng, 100);
	ret->added_snapshot_id = rng_next(rng) >> 1;
}

/* A list that is read and written again does not change. */
static void check_list(const struct manifest_file *entries, size_t n)
{
	const struct snapshot_identity snapshot = { 1, 2, -1, false, 0 };
	struct manifest_list list = { .v = NULL };
	struct buf first, second;

	buf_init(&first, INT32_MAX);
	buf_init(&second, INT32_MAX);
	manifest_list_write(entries, n, &snapshot, NULL, &first);
	cr_assert(manifest_list_read(bytes_of_buf(&first), &list, why), "%s", why);
	manifest_list_write(list.v, list.n, &snapshot, NULL, &second);
	cr_assert(list.n == n && first.len == second.len && memcmp(first.p, second.p, first.len) == 0);
	cr_assert_eq(list.v[n - 1].added_snapshot_id, entries[n - 1].added_snapshot_id);
	manifest_list_release(&list);
	cr_assert_not(manifest_list_read((struct bytes){ first.p, first.len - 1 }, &list, why));
	manifest_list_release(&list);
	buf_release(&first);
	buf_release(&second);
}

static void check_merge(unsigned seed, const struct manifest_layout *layout)
{
	struct manifest_file entries[3], refused;
	struct tally tally = { 0, 0 };
	struct buf files[3];
	struct rng rng;

	rng_init(&rng, seed);
	write_random_manifest(&rng, layout, &files[0], &entries[0]);
	write_random_manifest(&rng, layout, &files[1], &entries[1]);
	const struct bytes contents[] = { bytes_of_buf(&files[0]), bytes_of_buf(&files[1]) };

	buf_init(&files[2], INT32_MAX);
	cr_assert(manifest_merge(layout, entries, contents, 2, &files[2], &entries[2], why), "%s", why);
	cr_assert(manifest_list_files(bytes_of_buf(&files[2]), count_file, &tally, why), "%s", why);
	cr_assert_eq(tally.rows, entries[0].added_rows + entries[1].added_rows);
	cr_assert(entries[2].existing_rows == tally.rows && entries[2].existing_files == tally.files);
	cr_assert_eq(entries[2].min_sequence, min(entries[0].sequence, entries[1].sequence));
	cr_assert_eq(entries[2].bytes, (int64_t)files[2].len);
	entries[2].path = mem_strdup("merged", 6);
	check_list(entries, 3);
	entries[1].added_files++;
	cr_assert_not(manifest_merge(layout, entries, contents, 2, &files[2], &refused, why));
	for (size_t i = 0; i < 3; i++) {
		manifest_file_release(&entries[i]);
		buf_release(&files[i]);
	}
}

Test(manifest, merging_keeps_every_file_and_lists_keep_every_manifest)
{
	json_t *schema = parse("{'type': 'struct', 'schema-id': 0, 'fields': []}");
	json_t *specs = parse("[{'spec-id': 0, 'fields': []}, {'spec-id': 1, 'fields': [{'name': '1 day',"
			      " 'transform': 'day', 'source-id': 1, 'field-id': 1000}]}]");

	for (unsigned seed = 0; seed < SEEDS; seed++)
		check_merge(seed, &(struct manifest_layout){ schema, json_array_get(specs, seed % 2), seed % 3 == 0 });
	json_decref(schema);
	json_decref(specs);
}

Test(manifest, a_list_of_format_3_gives_row_ids_once_and_keeps_its_note)
{
	struct manifest_file entries[] = {
		{ "new", .added_rows = 10 },
		{ "old", .added_rows = 5, .has_first_row_id = true, .first_row_id = 40 },
		{ "deletes", .content = 1, .added_rows = 7 },
		{ "upgraded", .existing_rows = 3 },
	};
	struct manifest_list list = { .v = NULL };
	struct buf out, note;

	for (size_t i = 0; i < 4; i++)
		entries[i].rest = (struct buf){ .p = (uint8_t *)"\0", .len = 2 };
	buf_init(&out, INT32_MAX);
	buf_init(&note, INT32_MAX);
	cr_assert_eq(manifest_list_write(entries, 4, &(struct snapshot_identity){ 1, 2, -1, true, 100 }, "x", &out),
		     13);
	cr_assert(manifest_list_read(bytes_of_buf(&out), &list, why), "%s", why);
	cr_assert(list.v[0].first_row_id == 100 && list.v[1].first_row_id == 40 && list.v[3].first_row_id == 110);
	cr_assert_not(list.v[2].has_first_row_id);
	cr_assert(manifest_list_read_note(bytes_of_buf(&out), &note) && note.len == 1 && note.p[0] == 'x');
	manifest_list_release(&list);
	buf_release(&out);
	buf_release(&note);
}

static void append_string(void *out, struct str value)
{
	buf_put(out, &value.len, sizeof value.len);
	buf_put_str(out, value);
}

/* Few different values make pages of a dictionary, and many make plain ones. */
static void write_random_strings(struct rng *rng, struct parquet_schema *schema, struct buf *expected, struct buf *file)
{
	struct parquet_writer *writer = parquet_writer_new(schema);
	uint32_t different = 1u << rng_below(rng, 20), value = 0;
	struct file_statistics statistics;
	char text[64];
	struct buf row;

	buf_init(&row, INT32_MAX);
	for (uint32_t left = 1 + rng_below(rng, 1u << rng_below(rng, 16)); left > 0; left--) {
		if (rng_below(rng, 4) == 0)
			value = rng_below(rng, different);
		struct str string = { text, snprintf(text, sizeof text, "%0*u", (int)(value % 60), value) };

		buf_reset(&row);
		buf_u8(&row, ROW_PRESENT);
		append_string(&row, string);
		append_string(expected, string);
		parquet_writer_add(writer, bytes_of_buf(&row));
	}
	parquet_writer_finish(writer, file, &statistics);
	mem_free(statistics.columns);
	buf_release(&row);
}

Test(parquet, a_column_of_strings_is_read_back_and_damage_never_changes_it)
{
	json_t *columns = parse("[{'id': 1, 'name': 'letter', 'required': true, 'type': 'string'}]");
	struct parquet_schema *schema = parquet_schema_new(columns, PARQUET_ZSTD, why);

	for (unsigned seed = 0; seed < 60; seed++) {
		struct buf expected, file, read;
		struct rng rng;

		rng_init(&rng, seed);
		buf_init(&expected, INT32_MAX);
		buf_init(&file, INT32_MAX);
		buf_init(&read, INT32_MAX);
		write_random_strings(&rng, schema, &expected, &file);
		cr_assert(parquet_read_strings(bytes_of_buf(&file), append_string, &read), "seed %u", seed);
		cr_assert(read.len == expected.len && memcmp(read.p, expected.p, read.len) == 0, "seed %u", seed);
		cr_assert_not(parquet_read_strings((struct bytes){ file.p, file.len - 1 }, append_string, &read));
		buf_reset(&read);
		file.p[rng_below(&rng, file.len)] ^= 0x10;
		(void)parquet_read_strings(bytes_of_buf(&file), append_string, &read);
		cr_assert(read.len == 0 || memcmp(read.p, expected.p, min(read.len, expected.len)) == 0, "seed %u",
			  seed);
		buf_release(&expected);
		buf_release(&file);
		buf_release(&read);
	}
	parquet_schema_free(schema);
	json_decref(columns);
}

static bool read_foreign_list(const char *schema, struct bytes record, struct manifest_list *list)
{
	struct avro_writer writer;
	struct buf file;

	buf_init(&file, INT32_MAX);
	avro_begin_file(&writer, &file, schema, NULL, 0);
	buf_put(&writer.block, record.p, record.len);
	avro_end_record(&writer);
	avro_end_file(&writer);
	bool is_read = manifest_list_read(bytes_of_buf(&file), list, why);

	buf_release(&file);
	return is_read;
}

Test(manifest, a_list_is_read_by_its_field_ids)
{
	/* clang-format off */
	static const char schema[] = AVRO_RECORD("other",
		AVRO_OPTIONAL(512, "a", AVRO_LONG) "," AVRO_OPTIONAL(999, "b", AVRO_INT_MAP(1, 2, AVRO_STRING)) ","
		AVRO_REQUIRED(500, "c", AVRO_STRING) "," AVRO_REQUIRED(501, "d", AVRO_INT) ","
		AVRO_REQUIRED(502, "e", AVRO_INT) "," AVRO_REQUIRED(503, "f", AVRO_INT) ","
		AVRO_REQUIRED(504, "g", AVRO_INT) "," AVRO_REQUIRED(505, "h", AVRO_INT) ","
		AVRO_REQUIRED(506, "i", AVRO_INT) "," AVRO_REQUIRED(513, "j", AVRO_INT) ","
		AVRO_REQUIRED(514, "k", AVRO_INT));
	/* clang-format on */
	struct manifest_list list = { .v = NULL };

	cr_assert(read_foreign_list(schema, BYTES("\2\x12" "\2\1\6\2\2x\0" "\2p" "\2\4\6\x08\x0a\x0c\x0e\x10"), &list),
		  "%s", why);
	cr_assert_str_eq(list.v[0].path, "p");
	cr_assert(list.v[0].added_rows == 9 && list.v[0].spec_id == 2 && list.v[0].deleted_rows == 8);
	cr_assert_eq(list.v[0].sequence, 0);
	cr_assert_not(read_foreign_list(schema, BYTES("\0\0\2p\2\4\6\x08\x0a\x0c\x0e\x10"), &list));
	cr_assert_not_null(strstr(why, "lacks a field"), "%s", why);
	manifest_list_release(&list);
}

Test(manifest, endless_values_without_bytes_are_refused)
{
	struct manifest_list list = { .v = NULL };

	cr_assert_not(read_foreign_list(AVRO_RECORD("r", AVRO_REQUIRED(1, "a", AVRO_LIST(2, "\"null\""))),
					BYTES("\xfe\xff\xff\xff\xff\xff\xff\xff\x7f\0"), &list));
	cr_assert_not_null(strstr(why, "too many values"), "%s", why);
}
