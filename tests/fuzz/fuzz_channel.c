/* fuzz_channel.c - one text as a channel's settings, as its stored progress, and as a table's metadata. */
#include "auth/json.h"
#include "base/assert.h"
#include "base/strings.h"
#include "channel/iceberg/metadata.h"
#include "channel/key_template.h"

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

	if (!progress_read(text, &progress, why))
		return;
	buf_init(&written, PROGRESS_BYTES_MAX);
	progress_write(&progress, &written);
	must(progress_read(str_of_bytes(bytes_of_buf(&written)), &again, why));
	must(again.number == progress.number && again.positions_n == progress.positions_n);
	progress_release(&progress);
	progress_release(&again);
	buf_release(&written);
}

static void read_metadata(struct str text)
{
	json_t *table = json_parse_object(text, NULL);
	char why[CHANNEL_WHY_BYTES];
	enum time_partition partition;
	struct stored stored = { 0 };
	int32_t column_id;

	if (table && metadata_check(table, why)) {
		(void)metadata_read_partitioning(table, &partition, &column_id, why);
		must(!metadata_find_progress(table, "k", &stored, why) || stored.last_number >= stored.progress.number);
	}
	progress_release(&stored.progress);
	json_decref(table);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct str text = { n > 0 ? (const char *)p : "", (int32_t)n };

	read_settings(text);
	read_progress(text);
	read_metadata(text);
	return 0;
}
