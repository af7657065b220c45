/*
 * laketool.c - a channel's buckets, catalog and Parquet writer for tests.
 *
 *   laketool SETTINGS   reads one call a line as JSON, and prints each result as JSON
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "channel/remote/remote.h"
#include "lake/parquet.h"
#include "os/disk/file_os.h"

static struct buckets *buckets;
static struct catalog *catalog;
static char why[CHANNEL_WHY_BYTES];

static const char *get_text(const json_t *call, const char *name)
{
	return json_string_value(json_object_get(call, name));
}

static int call_buckets(const char *name, const json_t *call, json_t *result)
{
	const struct object_options options = { get_text(call, "if_tag"), get_text(call, "storage_class"),
						get_text(call, "content_type") };
	const char *url = get_text(call, "url");
	char tag[OBJECT_TAG_BYTES] = "";
	json_t *urls = json_array();
	struct buf content;
	int err;

	buf_init(&content, 8 << 20);
	if (strcmp(name, "get") == 0)
		err = buckets->calls->get(buckets, url, &content, tag, why);
	else if (strcmp(name, "put") == 0)
		err = buckets->calls->put(buckets, url, bytes_of_str(str_of(get_text(call, "content"))), &options,
					  tag, why);
	else if (strcmp(name, "copy") == 0)
		err = buckets->calls->copy(buckets, get_text(call, "source"), url, &options, why);
	else if (strcmp(name, "remove") == 0)
		err = buckets->calls->remove(buckets, url, why);
	else
		err = buckets->calls->list(buckets, url, 1000, urls, why);
	json_object_set_new(result, "content", json_stringn(content.p ? (char *)content.p : "", content.len));
	json_object_set_new(result, "tag", json_string(tag));
	json_object_set_new(result, "urls", urls);
	buf_release(&content);
	return err;
}

static int call_catalog(const char *name, const json_t *call, json_t *result)
{
	json_t *metadata = NULL;
	int err;

	if (strcmp(name, "load") == 0)
		err = catalog->calls->load(catalog, &metadata, why);
	else if (strcmp(name, "create") == 0)
		err = catalog->calls->create(catalog, json_object_get(call, "request"), &metadata, why);
	else
		err = catalog->calls->commit(catalog, json_object_get(call, "request"), &metadata, why);
	json_object_set_new(result, "metadata", metadata ? metadata : json_null());
	return err;
}

static json_t *format_bound(const struct column_bound *bound)
{
	char hex[2 * COLUMN_BOUND_BYTES + 1];

	if (bound->len < 0)
		return json_null();
	hex_encode((struct bytes){ bound->bytes, bound->len }, hex);
	return json_string(hex);
}

static void save_parquet(struct parquet_writer *writer, const char *path, json_t *result)
{
	FILE *file = fopen(path, "w");
	json_t *columns = json_array();
	struct file_statistics statistics;
	struct buf out;

	buf_init(&out, INT32_MAX);
	parquet_writer_finish(writer, &out, &statistics);
	must(file && fwrite(out.p, 1, out.len, file) == out.len && fclose(file) == 0);
	for (size_t i = 0; i < statistics.columns_n; i++) {
		const struct column_statistics *c = &statistics.columns[i];

		json_array_append_new(columns, json_pack("{si sI sI sI so so}", "id", c->id, "values",
							 (json_int_t)c->values, "nulls", (json_int_t)c->nulls, "nans",
							 (json_int_t)c->nans, "lower", format_bound(&c->lower), "upper",
							 format_bound(&c->upper)));
	}
	json_object_set_new(result, "columns", columns);
	mem_free(statistics.columns);
	buf_release(&out);
}

/* The file `rows` has each row after its length, in 4 bytes. */
static int write_parquet(const json_t *call, json_t *result)
{
	enum parquet_codec codec = (enum parquet_codec)json_integer_value(json_object_get(call, "codec"));
	struct parquet_schema *schema = parquet_schema_new(json_object_get(call, "columns"), codec, why);
	FILE *rows = fopen(get_text(call, "rows"), "r");
	struct buf row;

	must(schema && rows);
	struct parquet_writer *writer = parquet_writer_new(schema);

	buf_init(&row, INT32_MAX);
	for (uint32_t len; fread(&len, sizeof len, 1, rows) == 1; buf_reset(&row)) {
		must(fread(buf_room(&row, len), 1, len, rows) == len);
		must(parquet_check_row(schema, bytes_of_buf(&row), why));
		parquet_writer_add(writer, bytes_of_buf(&row));
	}
	save_parquet(writer, get_text(call, "path"), result);
	parquet_schema_free(schema);
	buf_release(&row);
	fclose(rows);
	return OK;
}

static void print_result(int err, json_t *result)
{
	json_object_set_new(result, "err", json_string(err == OK ? "OK" : err_name(err)));
	json_object_set_new(result, "why", json_string(err == OK ? "" : why));
	json_dumpf(result, stdout, JSON_COMPACT);
	putchar('\n');
	fflush(stdout);
	json_decref(result);
}

static void serve(void)
{
	for (json_t *call; (call = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL)) != NULL; json_decref(call)) {
		const char *name = get_text(call, "call");
		json_t *result = json_object();

		if (strcmp(name, "parquet") == 0)
			print_result(write_parquet(call, result), result);
		else if (get_text(call, "url"))
			print_result(call_buckets(name, call, result), result);
		else
			print_result(call_catalog(name, call, result), result);
	}
}

static int open_ports(const char *path)
{
	struct properties settings = { .v = NULL };
	size_t len;
	char *text = file_read_text(path, &len);

	must(text && properties_parse(&settings, path, text, len, why, sizeof why) == OK);
	bool wants_catalog = properties_find(&settings, "iceberg.catalog.url") != NULL;

	buckets = buckets_open(&settings, why);
	if (buckets && wants_catalog)
		catalog = catalog_open(&settings, buckets, why);
	properties_release(&settings);
	mem_free(text);
	return buckets && (catalog || !wants_catalog) ? OK : E_BAD;
}

int main(int argc, char **argv)
{
	must(argc == 2);
	int err = open_ports(argv[1]);

	print_result(err, json_object());
	if (err == OK)
		serve();
	catalog_free(catalog);
	buckets_free(buckets);
	return 0;
}
