/* test_settings.c - what a channel reads from people and from its destination: settings, key templates, progress. */
#include <criterion/criterion.h>

#include "base/mem.h"
#include "base/rng.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/iceberg/table.h"
#include "channel/key_template.h"

#define S3 "name=n\ntopic=t\ns3.location=s3://b/p/\n"
#define ICEBERG "name=n\ntopic=t\niceberg.catalog.url=http://c\n"

/* The reason of the refusal, or "". */
static const char *read_settings(const char *text, struct channel_settings *ret)
{
	static char why[CHANNEL_WHY_BYTES];
	struct properties properties = { 0 };

	cr_assert_eq(properties_parse(&properties, "file", text, strlen(text), why, sizeof why), OK);
	bool is_read = channel_settings_read(&properties, ret, why);

	cr_assert_eq(is_read, !why[0]);
	properties_release(&properties);
	return why;
}

Test(channel_settings, defaults_follow_the_destination)
{
	struct channel_settings s;

	cr_assert_str_empty(read_settings(S3, &s));
	cr_assert_str_eq(s.location, "s3://b/p");
	cr_assert(!s.is_parquet && s.compression == PARQUET_UNCOMPRESSED && s.start == SOURCE_EARLIEST);
	cr_assert_str_empty(read_settings(ICEBERG "freshness.seconds=1\n", &s));
	cr_assert(s.is_parquet && s.compression == PARQUET_ZSTD && s.partition == PARTITION_BY_DAY);
	cr_assert_eq(s.snapshot_retention_ms, 25 * 3600000);
}

Test(channel_settings, a_wrong_one_is_named)
{
	static const char *const cases[][2] = {
		{ "topic=t\ns3.location=s3://b\n", "name" },
		{ S3 "name=a/b\n", "name" },
		{ S3 "topic=a b\n", "topic" },
		{ "name=n\ntopic=t\n", "s3.location" },
		{ S3 "s3.location=b/p\n", "s3.location" },
		{ S3 "s3.location=s3:///p\n", "s3.location" },
		{ S3 "s3.location=s3://b/../p\n", "s3.location" },
		{ S3 "dead.letters.location=s3://b//p\n", "dead.letters.location" },
		{ S3 "freshness.seconds=0\n", "freshness.seconds" },
		{ S3 "freshness.seconds=5s\n", "freshness.seconds" },
		{ S3 "value.converter=schema\n", "value.converter" },
		{ S3 "compression=snappy\n", "compression" },
		{ S3 "iceberg.table=a.b\n", "iceberg.table" },
		{ S3 "s3.storage.class=A\\nB\n", "s3.storage.class" },
		{ ICEBERG "s3.location=s3://b\n", "s3.location" },
		{ ICEBERG "value.schema.file=f.avsc\n", "value.schema.file" },
		{ ICEBERG "resume.from=-5\n", "resume.from" },
		{ ICEBERG "resume.offsets=0:5,1\n", "resume.offsets" },
		{ ICEBERG "resume.offsets=0:-5\n", "resume.offsets" },
		{ ICEBERG "resume.offsets=0:5\nresume.from=latest\n", "resume.offsets" },
	};
	struct channel_settings s;

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const char *why = read_settings(cases[i][0], &s);

		cr_assert(str_has_prefix(str_of(why), str_of(cases[i][1])), "%s: %s", cases[i][0], why);
	}
}

Test(key_template, has_the_rules_of_msk)
{
	static const char *const refused[] = {
		"",
		"!{kafka-offset}",
		"a",
		"/!{sequence-number}",
		"!{sequence-number}/",
		"../!{sequence-number}",
		"a./!{sequence-number}",
		"a b!{sequence-number}",
		"!{other}!{sequence-number}",
		"!{sequence-number",
		"!{partition-id}!{kafka-offset}!{sequence-number}",
		"_moldau/!{sequence-number}",
	};

	for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
		cr_assert_not_null(key_template_check("", refused[i]), "%s", refused[i]);
	cr_assert_null(key_template_check("a/b=c/", NULL));
	cr_assert_null(key_template_check("", "!{partition-id}/!{kafka-offset}"));
}

Test(key_template, is_expanded_in_utc)
{
	const struct key_values values = { "id", "orders", 3, 42, 7, INT64_C(1795343451000) };
	char key[300];
	struct text text = text_open(key, sizeof key);

	key_template_expand(KEY_TEMPLATE_DEFAULT, &values, &text);
	cr_assert_str_eq(key, "id/orders/year=2026/month=11/day=22/hour=10/orders+3+00000000000000000042");
	text = text_open(key, sizeof key);
	key_template_expand("!{YY}.!{mm}-!{sequence-number}", &values, &text);
	cr_assert_str_eq(key, "26.30-00000000000000000007");
	cr_assert_eq(key_template_period_ms(KEY_TEMPLATE_DEFAULT), 3600000);
}

static struct progress draw_progress(struct rng *rng)
{
	struct progress p = { "0123456789abcdef", "fedcba9876543210", .number = 1 + rng_below(rng, 1000) };

	p.rows = (int64_t)(rng_next(rng) >> 2);
	p.topic_id.b[3] = (uint8_t)rng_next(rng);
	for (uint32_t n = 1 + rng_below(rng, 50); n > 0; n--) {
		struct position position = position_at((int64_t)(rng_next(rng) >> (2 + n)), -1);

		if (position.last >= 0 && n % 2)
			position.checksum = (uint32_t)rng_next(rng);
		vector_append(p.positions, p.positions_n, position);
	}
	if (rng_below(rng, 2))
		p.unpublished = json_pack("[[ss]]", "s3://b/from", "s3://b/to");
	if (rng_below(rng, 2)) {
		p.generation = p.number;
		p.undone_rows = json_pack("[{si}]", "to", 1);
		p.unstored = (struct finding){ 1, "a.b" };
	}
	return p;
}

Test(progress, reads_back_and_refuses_every_truncation)
{
	char why[CHANNEL_WHY_BYTES];
	struct rng rng;

	rng_init(&rng, 1);
	for (int i = 0; i < 200; i++) {
		struct progress written = draw_progress(&rng), read;
		struct buf text, again;

		buf_init(&text, PROGRESS_BYTES_MAX);
		buf_init(&again, PROGRESS_BYTES_MAX);
		progress_write(&written, &text);
		cr_assert(!progress_read((struct str){ (char *)text.p, rng_below(&rng, text.len) }, &read, why));
		cr_assert(progress_read(str_of_bytes(bytes_of_buf(&text)), &read, why), "%s", why);
		cr_assert(read.rows == written.rows && read.positions[0].next == written.positions[0].next);
		progress_write(&read, &again);
		cr_assert(again.len == text.len && memcmp(again.p, text.p, text.len) == 0);
		progress_release(&written);
		progress_release(&read);
		buf_release(&text);
		buf_release(&again);
	}
}

/* Tables and buckets keep this text, so every later release must read it. */
#define FORMAT_1(number) \
	"{\"format\":1,\"series\":\"94a3fe91decac133\",\"delivery\":\"d0a2b6e09a1bc36f\"," \
	"\"topic_id\":\"pyeomg8gCU0AAAAAAAAAAA\",\"offsets\":[[10,8,4132338423,1]],\"number\":" #number "," \
	"\"snapshot_id\":" #number ",\"snapshot_sequence\":" #number "}"

Test(progress, format_1_is_read_and_a_later_one_is_not)
{
	char why[CHANNEL_WHY_BYTES];
	struct progress p;

	cr_assert(progress_read(STR(FORMAT_1(5)), &p, why));
	cr_assert(p.number == 5 && p.positions_n == 1 && p.positions[0].next == 10 && p.positions[0].last == 8);
	cr_assert(p.positions[0].checksum == 4132338423 && p.positions[0].epoch == 1);
	progress_release(&p);
	cr_assert(!progress_read(STR("{\"format\":4}"), &p, why));
	cr_assert_not_null(strstr(why, "later release"));
}

Test(progress, a_summary_and_a_link_are_no_whole_progress)
{
	char why[CHANNEL_WHY_BYTES], name[CHANNEL_NAME_MAX + 1];
	struct progress whole, read;

	cr_assert(progress_read(STR(FORMAT_1(5)), &whole, why));
	json_t *summary = progress_format_summary(&whole), *link = progress_format_link("orders");
	struct str text = str_of(json_string_value(summary));

	cr_assert(progress_read_summary(text, &read, why) && read.number == 5 && read.positions_n == 0);
	cr_assert(!progress_read(text, &read, why) && !progress_read_link(text, name));
	cr_assert(progress_read_link(str_of(json_string_value(link)), name) && strcmp(name, "orders") == 0);
	cr_assert(!progress_read_link(STR("{\"format\":2,\"continues\":\"../other\"}"), name));
	progress_release(&whole);
	json_decref(summary);
	json_decref(link);
}

#define KEY "moldau.channel.k"

static json_t *make_snapshot(int id, int parent, const char *progress)
{
	json_t *snapshot =
		json_pack("{si si s{ss*}}", "snapshot-id", id, "sequence-number", id, "summary", KEY, progress);

	if (parent > 0)
		json_object_set_new(snapshot, "parent-snapshot-id", json_integer(parent));
	return snapshot;
}

/* The number of the progress that is found, if the channel's last commit was 5; 0: it is reported as lost. */
static int64_t find_number(int current, json_t *first, json_t *second)
{
	json_t *table = json_pack("{si s{ss} s[oo*]}", "current-snapshot-id", current, "properties", KEY, FORMAT_1(5),
				  "snapshots", first, second);
	struct stored stored = { 0 };
	struct channel ch = { .settings = &(struct channel_settings){ .name = "k" } };

	cr_assert(table_find_progress(&ch, table, &stored) == OK);
	int64_t number = stored.progress.number;

	cr_assert(stored.last_number == 5 && (number == 0) == (stored.lost_series[0] != 0));
	stored_release(&stored);
	json_decref(table);
	return number;
}

Test(progress, is_found_only_where_the_table_descends_from_it)
{
	/* Compacted; then also expired; rolled back. */
	cr_assert_eq(find_number(6, make_snapshot(5, 4, FORMAT_1(5)), make_snapshot(6, 5, NULL)), 5);
	cr_assert_eq(find_number(6, make_snapshot(6, 5, NULL), NULL), 5);
	cr_assert_eq(find_number(4, make_snapshot(4, 3, FORMAT_1(4)), make_snapshot(5, 4, FORMAT_1(5))), 4);
	/* Rolled back to before the channel; replaced; a cycle. */
	cr_assert_eq(find_number(1, make_snapshot(1, 0, NULL), make_snapshot(5, 4, FORMAT_1(5))), 0);
	cr_assert_eq(find_number(6, make_snapshot(5, 4, FORMAT_1(5)), make_snapshot(6, 0, NULL)), 0);
	cr_assert_eq(find_number(1, make_snapshot(1, 2, NULL), make_snapshot(2, 1, NULL)), 0);
}

Test(restore_mark, keeps_the_note_and_the_lowest_end_of_all_restores)
{
	char rooms[2][RESTORE_MARK_METADATA_BYTES];
	struct rng rng;

	rng_init(&rng, 1);
	for (int i = 0; i < 200; i++) {
		const char *note = i % 2 ? "id/0123456789abcdef/7" : "";
		struct str metadata = str_of(note);
		int64_t lowest = INT64_MAX, end = -1;

		cr_assert_eq(restore_mark_take(&metadata).end, -1);
		for (uint32_t n = 1 + rng_below(&rng, 4); n > 0; n--) {
			end = (int64_t)(rng_next(&rng) >> (6 + rng_below(&rng, 58)));
			lowest = end < lowest ? end : lowest;
			metadata = restore_mark_add(metadata, end, rooms[n % 2]);
		}
		struct restore_mark mark = restore_mark_take(&metadata);

		cr_assert(mark.shared == lowest && mark.end == end && str_is(metadata, note));
	}
}
