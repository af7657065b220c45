/*
 * engine.c - another engine that works on the channel's table. See world.h.
 *
 * Its expiry deletes files by the rules of Iceberg's Java library before 1.10. With only the main branch, that library
 * does not look at what the table still has: it deletes what an ancestor of the current snapshot has replaced, and what
 * any other expired snapshot has added.
 */
#include <stdio.h>

#include "auth/json.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/iceberg/metadata.h"
#include "lake/manifest.h"
#include "world.h"

static int64_t get_number(const json_t *object, const char *name)
{
	return metadata_get_number(object, name, NO_SNAPSHOT);
}

static json_t *get_snapshots(void)
{
	return json_object_get(world.table, "snapshots");
}

static const json_t *get_current(void)
{
	return metadata_find_snapshot(world.table, get_number(world.table, "current-snapshot-id"));
}

static struct manifest_list read_list(const json_t *snapshot)
{
	const char *url = json_member_str(snapshot, "manifest-list").p;
	const struct object *object = bucket_find(url);
	struct manifest_list list = { 0 };
	char why[MANIFEST_WHY_BYTES];

	if (object)
		must(manifest_list_read((struct bytes){ object->bytes, (int32_t)object->len }, &list, why));
	else
		fail("READABLE", "another engine needs %s, which does not exist", url);
	return list;
}

/* ---- commits ---- */

static void store_file(char url[OBJECT_URL_BYTES], const char *kind, int64_t id, struct buf *content)
{
	(void)snprintf(url, OBJECT_URL_BYTES, "%s/%s-%lld", json_member_str(world.table, "location").p, kind,
		       (long long)id);
	bucket_store(url, bytes_of_buf(content));
	buf_reset(content);
}

/* The rows, in one new file. */
static struct manifest_file write_rows(const struct snapshot_identity *identity, struct buf *rows)
{
	struct manifest_layout layout = { metadata_get_schema(world.table), metadata_get_spec(world.table),
					  identity->has_row_ids };
	char url[OBJECT_URL_BYTES];
	struct data_file file = { url, (int64_t)rows->len, .statistics = { .rows = (int64_t)rows->len / 8 } };
	struct manifest_file entry = { 0 };

	store_file(url, "other/data", identity->id, rows);
	manifest_write(&layout, &file, 1, rows, &entry);
	store_file(url, "other/manifest", identity->id, rows);
	entry.path = mem_strdup(url, strlen(url));
	entry.sequence = entry.min_sequence = identity->sequence;
	entry.added_snapshot_id = identity->id;
	return entry;
}

static void commit(enum engine_commit kind, struct buf *rows)
{
	const json_t *parent = get_current();
	struct snapshot_identity identity = {
		.id = (int64_t)(rng_next(&world.rng) >> 2) + 1,
		.sequence = get_number(world.table, "last-sequence-number") + 1,
		.parent_id = kind == ENGINE_REPLACES ? NO_SNAPSHOT : get_number(parent, "snapshot-id"),
		.has_row_ids = metadata_has_row_ids(world.table),
		.first_row_id = metadata_get_number(world.table, "next-row-id", 0),
	};
	struct manifest_list list = { 0 };
	char url[OBJECT_URL_BYTES];
	int64_t total = (int64_t)rows->len / 8 + (kind == ENGINE_APPENDS ? metadata_count_rows(parent) : 0);
	json_t *summary = json_pack("{ss so}", "operation", kind == ENGINE_APPENDS ? "append" : "replace",
				    "total-records", json_sprintf("%lld", (long long)total));

	if (kind == ENGINE_APPENDS)
		json_object_set_new(summary, METADATA_SINK_PREFIX SINK_CONTROL_TOPIC "." CONNECTOR_GROUP,
				    json_string("{\"0\":0}"));
	if (kind == ENGINE_KEEPS_FILES || kind == ENGINE_APPENDS)
		list = read_list(parent);
	if (kind != ENGINE_KEEPS_FILES)
		vector_push(list.v, list.n, list.capacity, write_rows(&identity, rows));
	if (kind == ENGINE_REWRITES) {
		json_t *replaced = json_object();

		check_snapshot(parent, NULL, replaced);
		metadata_index_put(world.replaced_files, identity.id, replaced);
		json_decref(replaced);
	}
	buf_reset(rows);
	int64_t added_rows = manifest_list_write(list.v, list.n, &identity, NULL, rows);

	store_file(url, "other/list", identity.id, rows);
	json_t *snapshot = json_pack("{sI sI sI ss so sI sI}", "snapshot-id", (json_int_t)identity.id,
				     "sequence-number", (json_int_t)identity.sequence, "timestamp-ms",
				     (json_int_t)(START_WALL_MS + world.now_ms), "manifest-list", url, "summary",
				     summary, "first-row-id", (json_int_t)identity.first_row_id,
				     "added-rows", (json_int_t)added_rows);

	if (identity.parent_id != NO_SNAPSHOT)
		json_object_set_new(snapshot, "parent-snapshot-id", json_integer(identity.parent_id));
	catalog_add_snapshot(snapshot);
	catalog_set_current(identity.id);
	trace("another engine commits %zu manifests%s", list.n, kind == ENGINE_REPLACES ? " as a new table" : "");
	json_decref(snapshot);
	manifest_list_release(&list);
}

void engine_commit(enum engine_commit kind)
{
	struct buf rows;

	if (!get_current())
		return;
	buf_init(&rows, INT32_MAX);
	check_snapshot(get_current(), &rows, NULL);
	if (rows.len == 0)
		kind = ENGINE_KEEPS_FILES;
	world.was_replaced |= kind == ENGINE_REPLACES;
	commit(kind, &rows);
	buf_release(&rows);
}

void engine_append_for_sink(struct buf *rows)
{
	commit(ENGINE_APPENDS, rows);
}

void engine_roll_back(uint32_t steps)
{
	const json_t *snapshot = get_current(), *target = NULL;

	for (; snapshot && steps > 0; steps--) {
		snapshot = metadata_find_snapshot(world.table, get_number(snapshot, "parent-snapshot-id"));
		if (snapshot)
			target = snapshot;
	}
	if (!target)
		return;
	trace("rollback to sequence %lld", (long long)get_number(target, "sequence-number"));
	catalog_set_current(get_number(target, "snapshot-id"));
	world.was_rolled_back = world.awaits_commit = true;
}

void engine_add_column(void)
{
	json_t *schema = json_deep_copy(metadata_get_schema(world.table));
	int id = (int)get_number(world.table, "last-column-id") + 1;
	const char *type = metadata_has_row_ids(world.table) ? "variant" : "long";

	json_object_set_new(schema, "schema-id",
			    json_integer((json_int_t)json_array_size(json_object_get(world.table, "schemas"))));
	json_array_append_new(json_object_get(schema, "fields"),
			      json_pack("{si so sb ss}", "id", id, "name", json_sprintf("other%d", id),
					"required", false, "type", type));
	json_t *update = json_pack("{so si}", "schema", schema, "last-column-id", id);

	catalog_add_schema(update);
	json_decref(update);
}

void engine_upgrade_format(void)
{
	if (metadata_has_row_ids(world.table))
		return;
	trace("the table gets format 3");
	json_object_update_new(world.table, json_pack("{si si}", "format-version", 3, "next-row-id", 0));
}

/* ---- expiry ---- */

static json_t *list_files(const json_t *snapshots)
{
	json_t *urls = json_object();

	for (size_t i = 0; i < json_array_size(snapshots); i++)
		check_snapshot(json_array_get(snapshots, i), NULL, urls);
	return urls;
}

static void note_file(void *urls, struct str path, int64_t rows)
{
	char url[OBJECT_URL_BYTES];

	(void)rows;
	(void)snprintf(url, sizeof url, "%.*s", (int)path.len, path.p);
	json_object_set_new(urls, url, json_true());
}

static void note_added_files(const struct manifest_file *manifest, json_t *doomed)
{
	const struct object *object = bucket_find(manifest->path);
	char why[MANIFEST_WHY_BYTES];

	if (object && manifest->added_files > 0)
		must(manifest_list_files((struct bytes){ object->bytes, (int32_t)object->len }, note_file, doomed,
					 why));
}

/* `used` has the files of the snapshots that stay. Only its lists and manifests are looked at. */
static void clean_incrementally(const struct cleanup *cleanup, const json_t *used, json_t *doomed)
{
	json_t *expired = metadata_index_snapshots(cleanup->expired), *value;
	const char *url;

	for (size_t i = 0; i < json_array_size(cleanup->expired); i++) {
		const json_t *snapshot = json_array_get(cleanup->expired, i);
		int64_t id = get_number(snapshot, "snapshot-id");
		struct manifest_list list = read_list(snapshot);

		for (const struct manifest_file *m = list.v; m < array_end(list.v, list.n); m++) {
			if (json_object_get(used, m->path))
				continue;
			json_object_set_new(doomed, m->path, json_true());
			if (!metadata_index_get(cleanup->ancestors, m->added_snapshot_id) &&
			    metadata_index_get(expired, m->added_snapshot_id))
				note_added_files(m, doomed);
		}
		if (metadata_index_get(cleanup->ancestors, id))
			json_object_foreach(metadata_index_get(world.replaced_files, id), url, value)
				if (!strstr(url, "/metadata/") && !strstr(url, "/list-") && !strstr(url, "/manifest-"))
					json_object_set(doomed, url, value);
		json_object_set_new(doomed, json_member_str(snapshot, "manifest-list").p, json_true());
		manifest_list_release(&list);
	}
	json_decref(expired);
}

void engine_forget_cleanup(void)
{
	json_decref(world.cleanup.expired);
	json_decref(world.cleanup.kept);
	json_decref(world.cleanup.ancestors);
	world.cleanup = (struct cleanup){ 0 };
}

/* It reads the files of the expired snapshots, and those of the others as they were at its commit. */
void engine_clean_up_if_due(void)
{
	const struct cleanup *cleanup = &world.cleanup;
	const char *url;
	json_t *value;

	if (!cleanup->expired || world.now_ms < cleanup->due_ms)
		return;
	json_t *used = list_files(cleanup->kept), *doomed = list_files(cleanup->expired);

	json_object_foreach(used, url, value)
		json_object_del(doomed, url);
	if (cleanup->is_incremental) {
		json_object_clear(doomed);
		clean_incrementally(cleanup, used, doomed);
	}
	trace("another engine deletes %zu files", json_object_size(doomed));
	json_object_foreach(doomed, url, value)
		bucket_remove(url);
	json_decref(used);
	json_decref(doomed);
	engine_forget_cleanup();
}

static bool is_referenced(int64_t id)
{
	const char *name;
	json_t *ref;

	json_object_foreach(json_object_get(world.table, "refs"), name, ref)
		if (get_number(ref, "snapshot-id") == id)
			return true;
	return false;
}

void engine_log_metadata(void)
{
	if (!json_object_get(world.table, "metadata-log"))
		json_object_set_new(world.table, "metadata-log", json_array());
	json_t *log = json_object_get(world.table, "metadata-log");
	json_t *version = json_pack("{sO}", "snapshots", get_snapshots());
	json_t *url = json_sprintf("s3://catalog/%zu.metadata.json", json_array_size(log));
	struct buf content;

	buf_init(&content, INT32_MAX);
	json_put(&content, version, JSON_COMPACT);
	bucket_store(json_string_value(url), bytes_of_buf(&content));
	json_array_append_new(log, json_pack("{so}", "metadata-file", url));
	buf_release(&content);
	json_decref(version);
}

static void expire(bool (*is_chosen)(const json_t *snapshot, const json_t *ancestors, int64_t sequence),
		   int64_t sequence)
{
	json_t *history = metadata_list_history(world.table), *snapshots = get_snapshots();
	struct cleanup cleanup = {
		.expired = json_array(),
		.ancestors = metadata_index_snapshots(history),
		.is_incremental = json_object_size(json_object_get(world.table, "refs")) == 1,
		/* The channel's delay is for an engine that is done by then. */
		.due_ms = world.now_ms + draw((uint32_t)world.settings.removal_delay_ms / 2),
	};

	engine_log_metadata();
	for (size_t i = json_array_size(snapshots); i-- > 0;) {
		json_t *snapshot = json_array_get(snapshots, i);

		if (is_referenced(get_number(snapshot, "snapshot-id")) ||
		    !is_chosen(snapshot, cleanup.ancestors, sequence))
			continue;
		json_array_append(cleanup.expired, snapshot);
		json_array_remove(snapshots, i);
	}
	cleanup.kept = json_deep_copy(snapshots);
	trace("another engine expires %zu snapshots, and keeps %zu", json_array_size(cleanup.expired),
	      json_array_size(snapshots));
	world.cleanup = cleanup;
	json_decref(history);
}

static bool is_older(const json_t *snapshot, const json_t *ancestors, int64_t sequence)
{
	(void)ancestors;
	return get_number(snapshot, "sequence-number") < sequence;
}

static bool is_abandoned(const json_t *snapshot, const json_t *ancestors, int64_t sequence)
{
	(void)sequence;
	return !metadata_index_get(ancestors, get_number(snapshot, "snapshot-id"));
}

void engine_expire(void)
{
	size_t n = json_array_size(get_snapshots());

	/* With the snapshots of a rollback goes every trace of it, so its rows stay deleted, as the manual says. */
	if (!get_current() || world.awaits_commit || world.cleanup.expired)
		return;
	const json_t *first_kept = one_in(2) ? get_current() : json_array_get(get_snapshots(), draw((uint32_t)n));

	expire(is_older, get_number(first_kept, "sequence-number"));
	json_t *history = metadata_list_history(world.table);

	/* Some catalogs forget an expired parent. */
	if (one_in(2) && json_array_size(world.cleanup.expired) > 0)
		json_object_del(json_array_get(history, json_array_size(history) - 1), "parent-snapshot-id");
	json_decref(history);
}

void engine_expire_abandoned(void)
{
	expire(is_abandoned, 0);
	world.cleanup.is_incremental = false;	/* as for every expiry by ids */
}

/* Removes orphans in the table's whole location, as Trino does. Nothing is being written, so it needs no least age. */
void engine_remove_orphans(void)
{
	const char *location = json_member_str(world.table, "location").p;
	json_t *used = list_files(get_snapshots());

	for (size_t i = world.objects_n; location && i-- > 0;) {
		const char *url = world.objects[i].url;

		if (str_has_prefix(str_of(url), str_of(location)) && !json_object_get(used, url))
			bucket_remove(url);
	}
	json_decref(used);
}
