/* settings.c - see settings.h. */
#include "channel/settings.h"

#include <stdio.h>

#include "base/conf.h"
#include "base/strings.h"
#include "channel/key_template.h"
#include "channel/progress.h"
#include "channel/rows.h"
#include "channel/source.h"
#include "wire/topic_name.h"

#define RETENTION_SETTING "iceberg.snapshot.retention.seconds"
/* The next three hold unless that is set. */
#define SNAPSHOT_RETENTION_S (25 * 3600)	/* a job that runs daily finds the snapshot of its last run */
#define SNAPSHOTS_MAX 5000		/* about 3.5 MB of metadata */
#define REMOVAL_DELAY_S 3600		/* for an engine whose own expiry takes so long */
#define URGENT_METADATA_BYTES (16 << 20)	/* AWS Glue refuses a table from 20 MB on */

/* The first error stays, so the settings can be read one after the other and checked once. */
struct reader {
	const struct properties *properties;
	char *why;
};

static void refuse(struct reader *r, const char *name, const char *reason)
{
	if (!r->why[0])
		(void)snprintf(r->why, CHANNEL_WHY_BYTES, "%s: %s", name, reason);
}

static const char *get_text(const struct reader *r, const char *name, const char *fallback)
{
	return channel_get_setting(r->properties, name, fallback);
}

static int64_t get_number(struct reader *r, const char *name, int64_t fallback, int64_t least, int64_t most)
{
	const char *text = get_text(r, name, NULL);
	char reason[80];
	int64_t number;

	if (!text)
		return fallback;
	if (conf_parse_int(str_of(text), &number) && number >= least && number <= most)
		return number;
	(void)snprintf(reason, sizeof reason, "it must be a number from %lld to %lld", (long long)least,
		       (long long)most);
	refuse(r, name, reason);
	return fallback;
}

/* The value's position among the choices, which are separated by "|". */
static int get_choice(struct reader *r, const char *name, const char *choices, int fallback)
{
	const char *text = get_text(r, name, NULL);
	struct str rest = str_of(choices);
	char reason[120];

	if (!text)
		return fallback;
	for (int i = 0; rest.len >= 0; i++)
		if (str_is_nocase(str_next_field(&rest, '|'), text))
			return i;
	(void)snprintf(reason, sizeof reason, "it must be one of %s", choices);
	refuse(r, name, reason);
	return fallback;
}

static bool has_only(const char *text, const char *punctuation)
{
	for (const char *c = text; *c; c++) {
		char lower = ascii_lower(*c);

		if (!(lower >= 'a' && lower <= 'z') && !(*c >= '0' && *c <= '9') && !strchr(punctuation, *c))
			return false;
	}
	return true;
}

/* Names become parts of keys and of metrics' labels. */
bool channel_is_name(const char *text)
{
	return text[0] && strlen(text) <= CHANNEL_NAME_MAX && has_only(text, "-_");
}

static const char *get_name(struct reader *r, const char *name, const char *fallback)
{
	const char *text = get_text(r, name, fallback);

	if (!channel_is_name(text))
		refuse(r, name, "it must be 1 to 256 letters, digits, hyphens and underscores");
	return text;
}

static void get_location(struct reader *r, const char *name, const char *template, char ret[CHANNEL_LOCATION_BYTES])
{
	const char *text = get_text(r, name, NULL);
	struct str path = str_of(text);

	if (!text)
		return;
	bool is_url = str_skip_prefix(&path, "s3://");
	struct str bucket = str_next_field(&path, '/');

	if (!is_url || bucket.len < 1 || bucket.len > 63 || !has_only(text + strlen("s3://"), "/_-.+=")) {
		refuse(r, name, "it must be s3://BUCKET or s3://BUCKET/PREFIX, of letters, digits and /_-.+=");
		return;
	}
	const char *reason = key_template_check(path.len > 0 ? path.p : "", template);

	if (reason) {
		refuse(r, template ? "s3.location, s3.key.template" : name, reason);
		return;
	}
	size_t len = (size_t)snprintf(ret, CHANNEL_LOCATION_BYTES, "%s", text);

	if (ret[len - 1] == '/')
		ret[len - 1] = 0;
}

/* Refuses the settings of the other kind of channel, which their author must expect to have an effect. */
static void refuse_others(struct reader *r, const char *prefix, const char *reason)
{
	for (uint32_t i = 0; i < r->properties->n; i++) {
		const struct property *property = &r->properties->v[i];

		if (property->value[0] && str_has_prefix(str_of(property->name), str_of(prefix)))
			refuse(r, property->name, reason);
	}
}

static void read_s3(struct reader *r, struct channel_settings *s)
{
	refuse_others(r, "iceberg.", "it has no effect without iceberg.catalog.url");
	s->key_template = get_text(r, "s3.key.template", KEY_TEMPLATE_DEFAULT);
	get_location(r, "s3.location", s->key_template, s->location);
	if (!s->location[0])
		refuse(r, "s3.location", "either this or iceberg.catalog.url is required");
	s->is_parquet = get_choice(r, "s3.format", "records|parquet", 0);
	s->storage_class = get_text(r, "s3.storage.class", NULL);
	if (s->storage_class && !has_only(s->storage_class, "_"))
		refuse(r, "s3.storage.class", "it must be a name such as STANDARD or INTELLIGENT_TIERING");
}

static void read_iceberg(struct reader *r, struct channel_settings *s)
{
	const char *dot = strrchr(get_text(r, "iceberg.table", ""), '.');

	s->table_name = dot ? dot + 1 : "";
	refuse_others(r, "s3.", "it is for an S3 channel, and cannot be used with iceberg.catalog.url");
	s->is_parquet = true;
	s->partition = (enum time_partition)get_choice(r, "iceberg.partition", "none|hour|day", PARTITION_BY_DAY);
	s->partition_column = get_text(r, "iceberg.partition.column", ROWS_TIMESTAMP_COLUMN);
	s->maintains_table = get_choice(r, "iceberg.maintenance", "false|true", true);
	s->snapshot_retention_ms = 1000 * get_number(r, RETENTION_SETTING, SNAPSHOT_RETENTION_S, 1, INT32_MAX);
	s->removal_delay_ms = 1000 * get_number(r, RETENTION_SETTING, REMOVAL_DELAY_S, 1, INT32_MAX);
	s->snapshots_max = get_text(r, RETENTION_SETTING, NULL) ? 0 : SNAPSHOTS_MAX;
	s->urgent_metadata_bytes = URGENT_METADATA_BYTES;
}

static void read_format(struct reader *r, struct channel_settings *s)
{
	int usual = s->is_parquet ? PARQUET_ZSTD : PARQUET_UNCOMPRESSED;

	s->converter = (enum value_converter)get_choice(r, "value.converter", "bytes|string|json|schema", 0);
	s->may_evolve = get_choice(r, "schema.evolution", "false|true", true);
	s->compression = (enum parquet_codec)get_choice(r, "compression", "none|snappy|gzip|zstd", usual);
	if (s->converter != CONVERTER_SCHEMA)
		refuse_others(r, "value.schema.", "it needs value.converter=schema");
	if (s->converter == CONVERTER_SCHEMA && !s->is_parquet)
		refuse(r, "value.converter", "a schema makes columns, so it needs s3.format=parquet or Iceberg");
	if (s->compression == PARQUET_SNAPPY && !s->is_parquet)
		refuse(r, "compression", "snappy is only for Parquet; use gzip or zstd");
}

static void read_keys(struct reader *r, struct channel_settings *s)
{
	s->key_converter = (enum key_converter)get_choice(r, "key.converter", "bytes|schema|auto", KEYS_AS_BYTES);
	if (s->key_converter != KEYS_BY_SCHEMA)
		refuse_others(r, "key.schema.", "it needs key.converter=schema");
	if (s->key_converter != KEYS_AS_BYTES && !s->is_parquet)
		refuse(r, "key.converter", "a schema makes columns, so it needs s3.format=parquet or Iceberg");
}

static void read_start(struct reader *r, struct channel_settings *s)
{
	static const int64_t starts[] = { SOURCE_EARLIEST, SOURCE_LATEST, START_AT_GROUP };

	s->start = starts[get_choice(r, "start", "earliest|latest|group", 0)];
	s->start_group = get_text(r, "start.group", NULL);
	s->control_topic = get_text(r, "start.control.topic", SINK_CONTROL_TOPIC);
	if (s->start != START_AT_GROUP)
		refuse_others(r, "start.", "it needs start=group");
	else if (!s->start_group || strlen(s->start_group) > INT16_MAX)
		refuse(r, "start.group", "start=group needs the name of a group");
	if (!topic_name_ok(str_of(s->control_topic)))
		refuse(r, "start.control.topic", "it must be the name of a topic");
}

static const char *get_redelivery_token(struct reader *r)
{
	const char *token = get_text(r, "redeliver.token", NULL);

	if (token && (!channel_is_name(token) || strlen(token) >= PROGRESS_TOKEN_BYTES))
		refuse(r, "redeliver.token", "it must be 1 to 64 letters, digits, hyphens and underscores");
	return token;
}

bool channel_parse_offsets(struct str text, int64_t *offsets, size_t n)
{
	while (text.len >= 0) {
		struct str rest = str_next_field(&text, ',');
		int64_t partition, offset;

		if (!conf_parse_int(conf_trim(str_next_field(&rest, ':')), &partition) || partition < 0)
			return false;
		if (rest.len <= 0 || !conf_parse_int(conf_trim(rest), &offset) || offset < 0)
			return false;
		if (offsets && (uint64_t)partition >= n)
			return false;
		if (offsets)
			offsets[partition] = offset;
	}
	return true;
}

static int64_t get_resume_position(struct reader *r)
{
	struct str text = conf_trim(str_of(get_text(r, "resume.from", "")));
	int64_t time_ms;

	if (str_is(text, "latest"))
		return SOURCE_LATEST;
	if (str_is(text, "earliest"))
		return SOURCE_EARLIEST;
	if (conf_parse_int(text, &time_ms) && time_ms >= 0)
		return time_ms;
	if (text.len > 0)
		refuse(r, "resume.from", "it must be earliest, latest, or a time in milliseconds since 1970");
	return RESUME_BY_FACTS;
}

static void read_resumption(struct reader *r, struct channel_settings *s)
{
	s->resume_token = get_text(r, "resume.token", NULL);
	s->resume_from = get_resume_position(r);
	s->resume_offsets = get_text(r, "resume.offsets", NULL);
	s->allows_duplicates = get_choice(r, "resume.allow.duplicates", "false|true", false);
	s->allows_gaps = get_choice(r, "resume.allow.gaps", "false|true", false);
	if (!s->resume_offsets)
		return;
	if (s->resume_from != RESUME_BY_FACTS)
		refuse(r, "resume.offsets", "it cannot be used with resume.from");
	if (!channel_parse_offsets(str_of(s->resume_offsets), NULL, 0))
		refuse(r, "resume.offsets", "it must be PARTITION:OFFSET, or a comma-separated list of them");
	s->resume_from = RESUME_AT_OFFSETS;
}

bool channel_settings_read(const struct properties *properties, struct channel_settings *ret, char *why)
{
	struct reader r = { properties, why };

	why[0] = 0;
	*ret = (struct channel_settings){ .name = get_name(&r, "name", ""), .topic = get_text(&r, "topic", "") };
	ret->id = get_name(&r, "id", ret->name);
	if (!topic_name_ok(str_of(ret->topic)))
		refuse(&r, "topic", "it must be the name of a topic");
	read_start(&r, ret);
	ret->freshness_ms = 1000 * get_number(&r, "freshness.seconds", 60, 1, 900);
	ret->memory_bytes = (size_t)get_number(&r, "memory.bytes", 32 << 20, 1 << 20, 1 << 30);
	ret->is_iceberg = get_text(&r, "iceberg.catalog.url", NULL) != NULL;
	if (ret->is_iceberg)
		read_iceberg(&r, ret);
	else
		read_s3(&r, ret);
	read_format(&r, ret);
	read_keys(&r, ret);
	get_location(&r, "dead.letters.location", NULL, ret->dead_letters);
	read_resumption(&r, ret);
	ret->redelivery_allows_duplicates = get_choice(&r, "redeliver.allow.duplicates", "false|true", false);
	ret->ignored_sinks = get_text(&r, "sink.ignored.groups", NULL);
	ret->redelivery_token = get_redelivery_token(&r);
	return !why[0];
}

bool channel_knows_setting(const char *name)
{
	static const char *const names[] = {
		"name",
		"id",
		"topic",
		"start",
		"start.group",
		"start.control.topic",
		"freshness.seconds",
		"memory.bytes",
		"value.converter",
		"key.converter",
		"schema.evolution",
		"compression",
		"s3.location",
		"s3.key.template",
		"s3.format",
		"s3.storage.class",
		"iceberg.catalog.url",
		"iceberg.partition",
		"iceberg.partition.column",
		"iceberg.maintenance",
		RETENTION_SETTING,
		"dead.letters.location",
		"resume.token",
		"resume.from",
		"resume.offsets",
		"resume.allow.duplicates",
		"resume.allow.gaps",
		"redeliver.token",
		"redeliver.allow.duplicates",
		"sink.ignored.groups",
	};

	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return false;
}
