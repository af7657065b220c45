/* fuzz_channel.c - one text as a channel's settings, its stored progress, a table's metadata, and dead letters. */
#include "auth/json.h"
#include "base/assert.h"
#include "base/strings.h"
#include "channel/iceberg/expiry.h"
#include "channel/iceberg/table.h"
#include "channel/key_template.h"
#include "channel/letters.h"
#include "schema/column_default.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void read_settings(struct str text)
{
	const struct key_values values = { "id", "topic", 1, 2, 3, KEY_TIME_MS_MAX };
	char why[CHANNEL_WHY_BYTES], key[OBJECT_URL_BYTES];
	struct text expanded = text_open(key, sizeof key);
	struct properties properties = { 0 };
	struct channel_settings settings;

	if (properties_parse(&properties, "file", text.p, (size_t)text.len, why, sizeof why) == OK &&
	    channel_settings_read(&properties, &settings, why) && !settings.is_iceberg) {
		key_template_expand(settings.key_template, &values, &expanded);
		must(key[0] != '/' && !strstr(key, "..") && !strchr(key, '!'));
	}
	properties_release(&properties);
}

static void read_progress(struct str text)
{
	char why[CHANNEL_WHY_BYTES];
	struct progress progress, again;
	struct buf written;

	if (progress_read_previous(text, &progress))
		progress_release(&progress);
	if (!progress_read(text, &progress, why))
		return;
	json_decref(undone_format_condition(&progress));
	buf_init(&written, PROGRESS_BYTES_MAX);
	progress_write(&progress, &written);
	must(progress_read(str_of_bytes(bytes_of_buf(&written)), &again, why));
	must(again.number == progress.number && again.positions_n == progress.positions_n);
	progress_release(&progress);
	progress_release(&again);
	buf_release(&written);
}

static int refuse_get(struct buckets *buckets, const char *url, struct buf *ret, char *ret_tag, char *why)
{
	(void)buckets;
	(void)url;
	(void)ret;
	must(!ret_tag);
	why[0] = 0;
	return E_IO;
}

static void read_snapshots(const json_t *table)
{
	static const struct buckets_calls calls = { .get = refuse_get };
	const struct expiry_rules rules = { "", INT64_C(1800000000000), 1000, 1000, 100, 3, true };
	struct channel ch = { .settings = &(struct channel_settings){ .name = "k", .topic = "t" },
			      .ports.buckets = &(struct buckets){ &calls } };
	size_t snapshots_n = json_array_size(json_object_get(table, "snapshots"));
	json_t *run = expiry_find_run(table, &rules), *letters = expiry_find_old_letters(table, &rules);
	struct stored stored = { 0 };

	must(table_find_progress(&ch, table, &stored) != OK || stored.last_number >= stored.progress.number);
	must(json_array_size(run) <= snapshots_n && expiry_count_detached(table) <= snapshots_n);
	stored_release(&stored);
	json_decref(run);
	json_decref(letters);
	json_decref(expiry_find_abandoned(table, &rules));
}

static void read_metadata(struct str text)
{
	json_t *table = json_parse_object(text, NULL);
	const json_t *fields = json_object_get(metadata_get_schema(table), "fields");
	char why[CHANNEL_WHY_BYTES];
	enum time_partition partition;
	struct buf defaults;
	int32_t column_id;

	buf_init(&defaults, INT32_MAX);
	for (size_t i = 0; i < json_array_size(fields); i++)
		(void)column_default_put(json_array_get(fields, i), &defaults);
	buf_release(&defaults);
	if (table && metadata_check(table, why)) {
		(void)metadata_read_partitioning(table, &partition, &column_id, why);
		struct progress progress = { 0 };

		json_decref(names_list_columns(table, &progress));
		progress_release(&progress);
		(void)metadata_allows_bounds(table, 1);
		read_snapshots(table);
	}
	json_decref(table);
}

static void check_letter(void *ctx, const struct letter *letter)
{
	struct batch_record record = letter->record;
	struct batch_header header;

	(void)ctx;
	must(letter->partition >= 0 && letter->offset >= 0);
	while (record.headers > 0)
		must(batch_header_next(&record, &header) == OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct str text = { n > 0 ? (const char *)p : "", (int32_t)n };

	read_settings(text);
	read_progress(text);
	read_metadata(text);
	(void)letters_parse_file(bytes_of_str(text), check_letter, NULL);
	struct restore_mark mark = restore_mark_take(&text);

	must(mark.shared <= mark.end);
	return 0;
}
