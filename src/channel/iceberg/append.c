/* append.c - commits a delivery as a snapshot of the table; see table.h. */
#include <stdio.h>
#include <stdlib.h>

#include "auth/json.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/iceberg/metadata.h"
#include "channel/iceberg/table.h"
#include "channel/objects.h"

/* A reader opens every manifest of a snapshot, and each commit adds one. */
#define MERGED_AT_ONCE 16
#define MERGED_BELOW_BYTES (1 << 20)

struct append {
	struct manifest_file added;	/* path NULL: the delivery has no files */
	/* The list that was uploaded last. It serves again while the table stays as it is. */
	struct snapshot_identity snapshot;
	char list_url[OBJECT_URL_BYTES];
};

static char *make_url(struct channel *ch, enum table_file kind)
{
	char prefix[OBJECT_URL_BYTES], url[2 * OBJECT_URL_BYTES];

	table_make_prefix(ch, kind, prefix);
	int len = snprintf(url, sizeof url, "%s" TABLE_NUMBER_FORMAT "-m%0*llu%u.%s", prefix,
			   (long long)ch->next.number, TABLE_DELIVERY_DIGITS, strtoull(ch->next.delivery, NULL, 16),
			   table_of(ch)->names_used++, kind == TABLE_DATA ? "parquet" : "avro");

	return mem_strdup(url, (size_t)len);
}

int table_add_file(struct channel *ch, const struct finished_file *file)
{
	struct table *table = table_of(ch);
	struct data_file entry = { make_url(ch, TABLE_DATA), file->content.len, .statistics = file->statistics };

	if (file->key.period != FILE_NO_PERIOD) {
		entry.has_partition = true;
		entry.partition = (int32_t)file->key.period;
	}
	vector_push(table->files, table->files_n, table->files_capacity, entry);
	return objects_put(ch, entry.path, file->content);
}

void table_end_delivery(struct channel *ch)
{
	struct table *table = table_of(ch);

	for (size_t i = 0; i < table->files_n; i++) {
		mem_free(table->files[i].path);
		mem_free(table->files[i].statistics.columns);
	}
	table->files_n = 0;
	table->names_used = 0;
}

/* ---- manifests ---- */

static int put_manifest(struct channel *ch, struct buf *content, struct manifest_file *entry)
{
	must(!content->bad);
	entry->path = make_url(ch, TABLE_MANIFEST);
	int err = objects_put(ch, entry->path, bytes_of_buf(content));

	buf_release(content);
	return err;
}

static int write_added_manifest(struct channel *ch, struct manifest_file *ret)
{
	const struct table *table = table_of(ch);
	struct buf content;

	buf_init(&content, INT32_MAX);
	manifest_write(&(struct manifest_layout){ table->schema, table->spec }, table->files, table->files_n, &content,
		       ret);
	return put_manifest(ch, &content, ret);
}

/* Another engine's manifests have other shapes and deleted entries, and are that engine's to merge. */
static bool may_merge(const struct channel *ch, const struct manifest_file *entry, const char *prefix)
{
	if (!str_has_prefix(str_of(entry->path), str_of(prefix)) || entry->bytes >= MERGED_BELOW_BYTES)
		return false;
	return entry->spec_id == metadata_get_number(table_of(ch)->spec, "spec-id", 0);
}

static bool read_and_merge(struct channel *ch, const struct manifest_file *entries, struct buf *out,
			   struct manifest_file *ret)
{
	const struct table *table = table_of(ch);
	struct buckets *buckets = ch->ports.buckets;
	struct buf buffers[MERGED_AT_ONCE];
	struct bytes contents[MERGED_AT_ONCE];
	bool is_done = true;

	for (size_t i = 0; i < MERGED_AT_ONCE; i++) {
		buf_init(&buffers[i], MERGED_BELOW_BYTES);
		is_done = is_done && buckets->calls->get(buckets, entries[i].path, &buffers[i], NULL, ch->why) == OK;
		contents[i] = bytes_of_buf(&buffers[i]);
	}
	is_done = is_done && manifest_merge(&(struct manifest_layout){ table->schema, table->spec }, entries, contents,
					    MERGED_AT_ONCE - (size_t)mutant(MERGE_DROPS_MANIFEST), out, ret, ch->why);
	for (size_t i = 0; i < MERGED_AT_ONCE; i++)
		buf_release(&buffers[i]);
	return is_done;
}

/* Replaces small manifests of the channel by one. A failure leaves them as they are, and delays no record. */
static int merge_manifests(struct channel *ch, const struct snapshot_identity *snapshot, struct manifest_list *list)
{
	struct manifest_file entries[MERGED_AT_ONCE], merged = { 0 };
	size_t places[MERGED_AT_ONCE], n = 0;
	char prefix[OBJECT_URL_BYTES];
	struct buf content;

	table_make_prefix(ch, TABLE_MANIFEST, prefix);
	for (size_t i = 0; i < list->n && n < MERGED_AT_ONCE; i++) {
		if (may_merge(ch, &list->v[i], prefix)) {
			entries[n] = list->v[i];
			places[n++] = i;
		}
	}
	if (n < MERGED_AT_ONCE)
		return OK;
	buf_init(&content, INT32_MAX);
	if (!read_and_merge(ch, entries, &content, &merged)) {
		buf_release(&content);
		(void)status_fail(ch, CONCERN_MAINTENANCE, CHANNEL_MAINTENANCE_FAILING);
		return OK;
	}
	merged.sequence = snapshot->sequence;
	merged.added_snapshot_id = snapshot->id;
	int err = put_manifest(ch, &content, &merged);

	while (n-- > 0) {
		manifest_file_release(&list->v[places[n]]);
		memmove(&list->v[places[n]], &list->v[places[n] + 1], (--list->n - places[n]) * sizeof *list->v);
	}
	vector_push(list->v, list->n, list->capacity, merged);
	return err;
}

/* ---- the snapshot ---- */

static int put_list(struct channel *ch, struct append *append, const struct manifest_list *inherited)
{
	struct manifest_file *entries = mem_alloc((inherited->n + 1) * sizeof *entries);
	char *url = make_url(ch, TABLE_LIST);
	struct buf content;
	size_t n = 0;

	if (append->added.path) {
		append->added.sequence = append->added.min_sequence = append->snapshot.sequence;
		append->added.added_snapshot_id = append->snapshot.id;
		entries[n++] = append->added;
	}
	for (size_t i = 0; i < inherited->n; i++)
		entries[n++] = inherited->v[i];
	buf_init(&content, INT32_MAX);
	manifest_list_write(entries, n, &append->snapshot, &content);
	must(!content.bad);
	int err = objects_put(ch, url, bytes_of_buf(&content));

	(void)snprintf(append->list_url, sizeof append->list_url, "%s", url);
	buf_release(&content);
	mem_free(url);
	mem_free(entries);
	return err;
}

/* E_AGAIN: the parent's list cannot be read, perhaps because the parent has expired since it was seen. */
static int write_list(struct channel *ch, struct append *append)
{
	const json_t *metadata = table_of(ch)->metadata;
	int64_t parent_id = metadata_get_current_id(metadata);
	int64_t sequence = metadata_get_number(metadata, "last-sequence-number", 0) + 1;
	const char *parent_list = json_member_str(metadata_find_snapshot(metadata, parent_id), "manifest-list").p;
	struct manifest_list inherited = { 0 };
	uint64_t chance;

	/* A catalog that refuses for hours must not make the channel fill the bucket with lists. */
	if (append->list_url[0] && append->snapshot.sequence == sequence && append->snapshot.parent_id == parent_id)
		return OK;
	if (append->list_url[0] && mutant(KEEPS_STALE_LIST)) {
		append->snapshot.sequence = sequence;
		append->snapshot.parent_id = parent_id;
		return OK;
	}
	int err = parent_list ? table_read_list(ch, parent_list, &inherited) : OK;

	if (err == OK) {
		ch->ports.host->random(ch->ports.host, &chance, sizeof chance);
		append->snapshot = (struct snapshot_identity){ (int64_t)(chance >> 2) + 1, sequence, parent_id };
		err = merge_manifests(ch, &append->snapshot, &inherited);
	} else {
		err = status_fail_port(ch, CONCERN_COMMIT, CHANNEL_STORE_UNAVAILABLE, err);
	}
	if (err == OK)
		err = put_list(ch, append, &inherited);
	manifest_list_release(&inherited);
	return err;
}

static void set_count(json_t *summary, const char *name, int64_t value)
{
	json_object_set_new(summary, name, json_sprintf("%lld", (long long)value));
}

/* Engines plan by the totals, so one that is not known is left out rather than guessed. */
static void set_total(json_t *summary, const json_t *parent, const char *name, int64_t added)
{
	struct str before = json_member_str(json_object_get(parent, "summary"), name);
	int64_t total = 0;

	if (parent && (before.len <= 0 || !conf_parse_int(before, &total)))
		return;
	if (!__builtin_add_overflow(total, added, &total))
		set_count(summary, name, total);
}

static json_t *make_summary(const struct table *table, const json_t *parent)
{
	json_t *summary = json_pack("{ss}", "operation", "append");
	int64_t rows = 0, bytes = 0;

	for (size_t i = 0; i < table->files_n; i++) {
		rows += table->files[i].statistics.rows;
		bytes += table->files[i].bytes;
	}
	set_count(summary, "added-data-files", (int64_t)table->files_n);
	set_count(summary, "added-records", rows);
	set_count(summary, "added-files-size", bytes);
	set_total(summary, parent, "total-data-files", (int64_t)table->files_n);
	set_total(summary, parent, "total-records", rows);
	set_total(summary, parent, "total-files-size", bytes);
	set_total(summary, parent, "total-delete-files", 0);
	set_total(summary, parent, "total-position-deletes", 0);
	set_total(summary, parent, "total-equality-deletes", 0);
	return summary;
}

static json_t *format_progress(struct channel *ch, const struct snapshot_identity *snapshot)
{
	struct buf text;

	ch->next.snapshot_id = snapshot->id;
	ch->next.snapshot_sequence = snapshot->sequence;
	buf_init(&text, PROGRESS_BYTES_MAX);
	progress_write(&ch->next, &text);
	must(!text.bad);
	json_t *progress = json_stringn((const char *)text.p, text.len);

	buf_release(&text);
	return progress;
}

static json_t *make_request(struct channel *ch, const struct append *append)
{
	const struct table *table = table_of(ch);
	const struct snapshot_identity *identity = &append->snapshot;
	const json_t *parent = metadata_find_snapshot(table->metadata, identity->parent_id);
	json_t *request = table_begin_request(ch, true), *summary = make_summary(table, parent);
	json_t *progress = format_progress(ch, identity);
	/* Catalogs refuse a snapshot that is older than its parent, as it would be by a clock that is behind. */
	int64_t time_ms = max(channel_wall_ms(ch), metadata_get_number(parent, "timestamp-ms", 0));
	char key[PROGRESS_KEY_BYTES];

	metadata_make_key(ch->settings->name, key);
	json_object_set(summary, key, progress);
	json_t *snapshot = json_pack("{sI sI sI ss so sO}", "snapshot-id", (json_int_t)identity->id, "sequence-number",
				     (json_int_t)identity->sequence, "timestamp-ms", (json_int_t)time_ms,
				     "manifest-list", append->list_url, "summary", summary, "schema-id",
				     json_object_get(metadata_get_schema(table->metadata), "schema-id"));
	/* Setting the branch replaces it whole, with the retention that its owner has given it. */
	json_t *main_branch = json_object_get(json_object_get(table->metadata, "refs"), "main");
	json_t *move = json_pack("{ss ss ss sI}", "action", "set-snapshot-ref", "ref-name", "main", "type", "branch",
				 "snapshot-id", (json_int_t)identity->id);

	if (json_is_object(main_branch))
		json_object_update_missing(move, main_branch);
	if (parent)
		json_object_set_new(snapshot, "parent-snapshot-id", json_integer(identity->parent_id));
	table_add_update(request, json_pack("{ss so}", "action", "add-snapshot", "snapshot", snapshot));
	table_add_update(request, move);
	table_add_update(request, json_pack("{ss s{so}}", "action", "set-properties", "updates", key, progress));
	return request;
}

/* Results are those of delivery_find_outcome(), for the metadata that was seen last. */
static int find_outcome(struct channel *ch)
{
	const struct table *table = table_of(ch);
	struct stored stored = { 0 };
	char key[PROGRESS_KEY_BYTES];

	if (!table->metadata || !str_is(json_member_str(table->metadata, "table-uuid"), table->uuid))
		return E_CONFLICT;
	metadata_make_key(ch->settings->name, key);
	if (!metadata_find_progress(table->metadata, key, &stored, ch->why))
		return E_CONFLICT;
	int err = delivery_find_outcome(ch, &stored);

	/* An earlier attempt may be the one that was stored. */
	if (err == OK)
		progress_copy(&ch->next, &stored.progress);
	progress_release(&stored.progress);
	return err;
}

/* One attempt against the metadata that was seen last. OK: the catalog has responded with newer metadata. */
static int send_commit(struct channel *ch, struct append *append)
{
	json_t *metadata = NULL;
	int err = write_list(ch, append);

	if (err != OK)
		return err;
	json_t *request = make_request(ch, append);

	err = ch->ports.catalog->calls->commit(ch->ports.catalog, request, &metadata, ch->why);
	json_decref(request);
	if (err != OK)
		return status_fail_port(ch, CONCERN_COMMIT, CHANNEL_CATALOG_UNAVAILABLE, err);
	err = table_adopt(ch, metadata);
	if (err == OK && find_outcome(ch) == E_AGAIN)
		return status_refuse(ch, CONCERN_COMMIT, CHANNEL_CATALOG_UNAVAILABLE,
				     "the catalog has accepted a commit, and the table does not show it");
	return err;
}

int table_commit(struct channel *ch)
{
	struct append append = { 0 };
	int err = table_of(ch)->files_n > 0 ? write_added_manifest(ch, &append.added) : OK;

	/*
	 * The request pins the snapshot of the metadata that was seen last, and the progress in that metadata is
	 * checked first. Together they make the commit conditional on the progress, and let it pass others' commits.
	 */
	for (unsigned failures = 0; err == OK && (err = find_outcome(ch)) == E_AGAIN; failures++) {
		struct stored stored = { 0 };

		err = failures > 1 ? channel_back_off(ch, failures - 2) : OK;
		if (err == OK)
			err = send_commit(ch, &append);
		if (err != E_AGAIN)
			continue;
		/* If this fails too, the next attempt has the old condition, which is safe. */
		(void)ch->destination->calls->load(ch, true, &stored);
		progress_release(&stored.progress);
		err = OK;
	}
	manifest_file_release(&append.added);
	return err;
}
