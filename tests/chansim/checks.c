/* checks.c - reads the destination as its users would, and compares it with the topic. See world.h. */
#include <stdio.h>

#include "auth/encoding.h"
#include "auth/json.h"
#include "base/be.h"
#include "base/vector.h"
#include "channel/iceberg/metadata.h"
#include "lake/manifest.h"
#include "world.h"

#define IDLE_RELOAD_MS 30000		/* an idle channel maintains its table only when it loads it */

struct range {				/* that a letter of the kind gap names */
	int32_t partition;
	int64_t first, end;
};

struct ranges {
	struct range *v;
	size_t n;
};

struct walk {
	struct buf *ids;
	json_t *urls;
};

static struct bytes read_file(const struct walk *walk, const char *url)
{
	const struct object *object = bucket_find(url);

	if (walk->urls)
		json_object_set_new_nocheck(walk->urls, url, json_true());
	if (object)
		return (struct bytes){ object->bytes, (int32_t)object->len };
	fail("READABLE", "a snapshot has %s, which does not exist", url);
	return BYTES_NULL;
}

static void read_data_file(void *ctx, struct str path, int64_t rows)
{
	const struct walk *walk = ctx;
	char url[OBJECT_URL_BYTES];

	(void)snprintf(url, sizeof url, "%.*s", (int)path.len, path.p);
	/* The tag has a dead letter from its commit on, which is before the letter is published. */
	if (rows == 0) {
		if (walk->urls)
			json_object_set_new(walk->urls, url, json_true());
		return;
	}
	struct bytes ids = read_file(walk, url);

	if (ids.len >= 0 && ids.len != 8 * rows)
		fail("READABLE", "%s has another number of rows than its manifest says", url);
	if (walk->ids)
		buf_put_str(walk->ids, str_of_bytes(ids));
}

void check_snapshot(const json_t *snapshot, struct buf *ids, json_t *urls)
{
	struct walk walk = { ids, urls };
	struct bytes content = read_file(&walk, json_member_str(snapshot, "manifest-list").p);
	struct manifest_list list = { 0 };
	char why[MANIFEST_WHY_BYTES];

	if (content.len >= 0 && !manifest_list_read(content, &list, why))
		fail("READABLE", "%s", why);
	for (size_t i = 0; i < list.n; i++) {
		content = read_file(&walk, list.v[i].path);
		/* A manifest is parsed when its rows are wanted, or else once, when it is new. */
		if (content.len < 0 || (!ids && urls == world.committed_files &&
					list.v[i].added_snapshot_id != metadata_get_number(snapshot, "snapshot-id", 0)))
			continue;
		if (!manifest_list_files(content, read_data_file, &walk, why))
			fail("READABLE", "%s", why);
	}
	if (list.n > 60)
		fail("TIDY", "a snapshot has %zu manifests", list.n);
	manifest_list_release(&list);
}

static struct record *find_record(const uint8_t *id)
{
	must(be32_get(id + 4) < world.records_n);
	return &world.records[be32_get(id + 4)];
}

static void count_rows(const uint8_t *p, size_t len, size_t at, size_t step)
{
	for (; at < len; at += step)
		find_record(p + at)->rows++;
}

static void count_letters(const struct object *object, struct ranges *ranges)
{
	for (struct str rest = { (const char *)object->bytes, (int32_t)object->len }; rest.len > 0;) {
		json_t *letter = json_parse_object(str_next_field(&rest, '\n'), NULL);
		struct str kind = json_member_str(letter, "kind");
		int32_t partition = (int32_t)metadata_get_number(letter, "partition", -1);
		int64_t offset = metadata_get_number(letter, "offset", -1);
		uint8_t id[16];

		if (str_is(kind, "gap"))
			vector_append(ranges->v, ranges->n,
				      (struct range){ partition, offset,
						      metadata_get_number(letter, "last_offset", -1) + 1 });
		else if (str_is(kind, "restart"))
			must(world.history != HISTORY_KEPT);
		else if (str_is(kind, "redelivered"))
			must(world.cure_ms > 0);
		else if (base64_decode(BASE64_STANDARD, json_member_str(letter, "key"), id, sizeof id) == 8)
			find_record(id)->letters++;
		else
			fail("LETTERS", "%s has a line that is no dead letter", object->url);
		json_decref(letter);
	}
}

static bool is_named_as_undone(const json_t *restore, const struct record *record, uint32_t generation)
{
	const json_t *offsets = json_object_get(restore, "offsets");

	if (generation < metadata_get_number(restore, "from", 0) || generation > metadata_get_number(restore, "to", 0))
		return false;
	for (size_t i = 0; i < json_array_size(offsets); i++) {
		json_int_t partition, first, last;

		must(json_unpack(json_array_get(offsets, i), "[III]", &partition, &first, &last) == 0);
		if (partition == record->partition && record->offset >= first && (last < 0 || record->offset <= last))
			return true;
	}
	return false;
}

/* Counts the rows that are left if the owner deletes those that the channel calls undone. */
static void count_kept_rows(const struct buf *ids)
{
	struct progress progress;

	(void)catalog_read_progress(&progress);
	for (size_t at = 0; at < ids->len; at += 8) {
		struct record *record = find_record(ids->p + at);
		bool is_deleted = false;

		for (size_t i = 0; i < json_array_size(progress.undone_rows); i++)
			is_deleted |= is_named_as_undone(json_array_get(progress.undone_rows, i), record,
							 be32_get(ids->p + at));
		record->kept_rows += !is_deleted;
	}
	progress_release(&progress);
}

static void count_destination(struct ranges *ranges)
{
	const char *location = world.settings.is_iceberg ? json_member_str(world.table, "location").p : S3_LOCATION;
	const json_t *current = metadata_find_snapshot(world.table, metadata_get_current_id(world.table));
	struct buf ids;

	for (size_t i = 0; location && i < world.objects_n; i++) {
		const struct object *object = &world.objects[i];

		if (!str_has_prefix(str_of(object->url), str_of(location)) || strstr(object->url, "/_moldau/"))
			continue;
		if (strstr(object->url, "/_dead_letters/"))
			count_letters(object, ranges);
		else if (!world.settings.is_iceberg && world.settings.is_parquet)
			count_rows(object->bytes, object->len, 0, 8);
		else if (!world.settings.is_iceberg)
			count_rows(object->bytes, object->len, 4, 4 + VALUE_BYTES);
	}
	buf_init(&ids, INT32_MAX);
	if (current)
		check_snapshot(current, &ids, NULL);
	count_rows(ids.p, ids.len, 0, 8);
	count_kept_rows(&ids);
	buf_release(&ids);
}

static bool is_named(const struct ranges *ranges, const struct record *record)
{
	for (size_t i = 0; i < ranges->n; i++) {
		const struct range *r = &ranges->v[i];

		if (r->partition != record->partition || record->offset < r->first || record->offset >= r->end)
			continue;
		if (record->has_expired)
			return true;
	}
	return false;
}

/* A channel refuses where it cannot tell which letters are rows, and knows a letter only by its place. */
static bool must_redeliver(void)
{
	return !world.was_rolled_back && world.history == HISTORY_KEPT && !world.may_double;
}

static void check_undone(const struct record *r)
{
	if (r->rows > 0 && r->kept_rows == 0 && !r->is_gone && !world.may_skip)
		fail("UNDONE", "offset %lld of partition %d would be deleted", (long long)r->offset, r->partition);
	if (r->kept_rows > 0 && r->is_undone && world.knows_ends)
		fail("UNDONE", "offset %lld of partition %d would stay", (long long)r->offset, r->partition);
}

static void check_record(size_t id, const struct ranges *ranges, bool is_final)
{
	const struct record *r = &world.records[id];
	int32_t partition = r->partition;
	long long offset = r->offset;

	/* A rollback takes rows back, and cannot take back letters. */
	if (!world.may_double && (r->rows > 1 || (r->letters > 1 && !world.was_rolled_back)))
		fail("ONCE", "offset %lld of partition %d has %d rows and %d letters", offset, partition, r->rows,
		     r->letters);
	if (r->rows + r->letters > 0 && !r->is_committed)
		fail("COMMITTED", "offset %lld of partition %d is not committed", offset, partition);
	if (r->is_poison ? r->rows > 0 && !is_curable(id) : r->letters > 0)
		fail("LETTERS", "offset %lld of partition %d is in the wrong place", offset, partition);
	if (is_final && r->letters > 0 && r->rows == 0 && is_curable(id) && must_redeliver())
		fail("ALL", "offset %lld of partition %d is still a dead letter", offset, partition);
	if (is_final && world.settings.is_iceberg)
		check_undone(r);
	if (!is_final || !r->is_committed || r->is_gone || r->is_before_start || r->rows + r->letters > 0)
		return;
	if (!world.may_skip && !is_named(ranges, r))
		fail("ALL", "offset %lld of partition %d is missing, and no letter says so", offset, partition);
}

void check_records(bool is_final)
{
	const json_t *snapshots = json_object_get(world.table, "snapshots");
	struct ranges ranges = { 0 };

	for (size_t id = 0; id < world.records_n; id++)
		world.records[id].rows = world.records[id].kept_rows = world.records[id].letters = 0;
	count_destination(&ranges);
	for (size_t id = 0; id < world.records_n && !world.broken; id++)
		check_record(id, &ranges, is_final);
	/* Queries may still read the earlier snapshots. */
	for (size_t i = 0; i < json_array_size(snapshots); i++)
		check_snapshot(json_array_get(snapshots, i), NULL, NULL);
	mem_free(ranges.v);
}

static bool is_orphan(const struct object *object, const json_t *referenced)
{
	int64_t after_calm_ms = object->stored_ms - world.calm_ms;

	if (strstr(object->url, "/_moldau/staged/"))
		return after_calm_ms <= 0 && !world.was_replaced;
	/* What a killed process or a loser leaves is for an engine to remove. These lists had a process to the end. */
	if (world.processes_n > 1 || world.settings.resume_token || after_calm_ms < 100000 || after_calm_ms > 120000)
		return false;
	/* An expiry that passes another engine's snapshot removes no file. */
	if (world.has_expired_others)
		return false;
	/* What it has just freed waits for the delay, and then for the next round of maintenance. */
	int64_t round_ms = 11 * world.settings.freshness_ms + IDLE_RELOAD_MS;

	if (world.now_ms - world.expired_ms <= world.settings.removal_delay_ms + round_ms)
		return false;
	return strstr(object->url, "-0002-") && !json_object_get(referenced, object->url);
}

void check_orphans(void)
{
	const char *location = world.settings.is_iceberg ? json_member_str(world.table, "location").p : S3_LOCATION;
	const json_t *snapshots = json_object_get(world.table, "snapshots");
	json_t *referenced = json_object();

	for (size_t i = 0; i < json_array_size(snapshots); i++)
		check_snapshot(json_array_get(snapshots, i), NULL, referenced);
	for (size_t i = 0; i < world.objects_n; i++) {
		const struct object *object = &world.objects[i];

		if (str_has_prefix(str_of(object->url), str_of(location)) && is_orphan(object, referenced))
			fail("TIDY", "%s is left over", object->url);
	}
	json_decref(referenced);
}
