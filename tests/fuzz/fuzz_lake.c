/*
 * fuzz_lake.c - manifests, their lists, a catalog's responses, and rows.
 *
 * An input that begins with "[" is columns as JSON, a newline, and a row. Any other is tried as each of the rest.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "channel/remote/catalog_response.h"
#include "lake/manifest.h"
#include "store/s3_response.h"
#include "tests/fuzz/replay.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static char why[MANIFEST_WHY_BYTES];

static bool check_row(const json_t *columns, struct bytes row)
{
	struct parquet_schema *schema = parquet_schema_new(columns, PARQUET_SNAPPY, why);
	bool is_valid = schema && parquet_check_row(schema, row, why);

	if (is_valid) {
		struct parquet_writer *writer = parquet_writer_new(schema);
		struct file_statistics statistics;
		struct buf out;

		for (int i = 0; i < 9; i++)
			parquet_writer_add(writer, row);
		buf_init(&out, INT32_MAX);
		parquet_writer_finish(writer, &out, &statistics);
		must(statistics.rows == 9 && statistics.columns[0].values >= 9);
		mem_free(statistics.columns);
		buf_release(&out);
	}
	parquet_schema_free(schema);
	return is_valid;
}

/* What has been read can be written, and read again. */
static bool check_list(struct bytes content)
{
	struct manifest_list list = { .v = NULL }, again = { .v = NULL };
	bool is_valid = manifest_list_read(content, &list, why);
	struct buf out;

	buf_init(&out, INT32_MAX);
	if (is_valid) {
		manifest_list_write(list.v, list.n, &(struct snapshot_identity){ 1, 1, -1, list.n % 2, 7 }, "note",
				    &out);
		must(manifest_list_read(bytes_of_buf(&out), &again, why) && again.n == list.n);
	}
	manifest_list_release(&list);
	manifest_list_release(&again);
	buf_release(&out);
	return is_valid;
}

static void count_file(void *files, struct str path, int64_t rows)
{
	must(path.len >= 0 && rows >= 0);
	++*(int32_t *)files;
}

static bool check_manifest(struct bytes content)
{
	struct manifest_file entry = { .added_files = 0 }, merged;
	struct buf out;

	if (!manifest_list_files(content, count_file, &entry.added_files, why))
		return false;
	json_t *spec = json_pack("{s[{sssi}]}", "fields", "name", "day", "field-id", 1000);
	int32_t files = 0;

	buf_init(&out, INT32_MAX);
	if (manifest_merge(&(struct manifest_layout){ spec, spec, true }, &entry, &content, 1, &out, &merged, why)) {
		must(manifest_list_files(bytes_of_buf(&out), count_file, &files, why) && files == entry.added_files);
		manifest_file_release(&merged);
	}
	buf_release(&out);
	json_decref(spec);
	return true;
}

static bool check_response(struct str text)
{
	json_t *response = json_loadb(text.p, (size_t)text.len, 0, NULL);
	struct catalog_refusal refusal;
	struct vended vended;

	catalog_parse_refusal(404, response, &refusal);
	must(refusal.err == E_NOENT || refusal.err == E_IO);
	catalog_parse_vended(response, response, &vended);
	must(!strpbrk(vended.endpoint.host, "/@?#") && !strpbrk(vended.region, "/\r\n"));
	must(!strpbrk(vended.credentials.key_id, "\r\n") && !strpbrk(vended.credentials.session_token, "\r\n"));
	json_decref(response);
	return refusal.err == E_NOENT || vended.credentials.key_id[0];
}

static void check_key(void *ctx, struct str key)
{
	(void)ctx;
	must(key.len >= 0 && key.len <= S3_KEY_BYTES_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct str text = { n > 0 ? (const char *)p : "", (int32_t)n };
	char continuation[S3_CONTINUATION_BYTES];
	bool is_valid;

	if (n > 0 && p[0] == '[') {
		struct str line = str_next_field(&text, '\n');
		json_t *columns = json_loadb(line.p, (size_t)line.len, 0, NULL);

		is_valid = check_row(columns, bytes_of_str(text));
		json_decref(columns);
	} else {
		is_valid = check_list(bytes_of_str(text)) || check_manifest(bytes_of_str(text)) ||
			   check_response(text) || s3_parse_keys(text, check_key, NULL, continuation);
	}
	must(is_valid || !replay_is_of_corpus);
	return 0;
}
