/* append.c - commits a delivery as a snapshot of the table; see table.h. */
#include <stdio.h>

#include "auth/json.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/iceberg/metadata.h"
#include "channel/iceberg/table.h"
#include "channel/objects.h"

struct append {
	struct new_snapshot snapshot;	/* its list serves again while the table stays as it is */
	struct letters_tag tag;
	bool omits_tag;			/* in the next attempt */
};

int table_add_file(struct channel *ch, const struct finished_file *file)
{
	struct table *table = table_of(ch);
	char *url = table_make_url(ch, TABLE_DATA);
	struct data_file entry = { url, file->content.len, .statistics = file->statistics };

	if (file->key.period != FILE_NO_PERIOD) {
		entry.has_partition = true;
		entry.partition = (int32_t)file->key.period;
	}
	/* The owner may keep a column's values out of the manifests, where a deletion of rows would leave them. */
	for (size_t i = 0; i < entry.statistics.columns_n; i++) {
		struct column_statistics *column = &entry.statistics.columns[i];

		if (!metadata_allows_bounds(table->metadata, column->id))
			column->lower.len = column->upper.len = -1;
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

/* ---- the request ---- */

/* A new string. */
static json_t *format_progress(struct channel *ch, const struct snapshot_identity *snapshot, bool with_previous)
{
	struct buf text;

	(void)snprintf(ch->next.topic, sizeof ch->next.topic, "%s", ch->settings->topic);
	ch->next.snapshot_id = snapshot->id;
	ch->next.snapshot_sequence = snapshot->sequence;
	buf_init(&text, PROGRESS_BYTES_MAX);
	if (with_previous)
		progress_write_with_previous(&ch->next, &ch->base, &text);
	else
		progress_write(&ch->next, &text);
	must(!text.bad);
	json_t *progress = json_stringn((const char *)text.p, text.len);

	buf_release(&text);
	return progress;
}

/* Results as snapshot_put_list(). */
static int put_lists(struct channel *ch, struct append *append)
{
	const json_t *metadata = table_of(ch)->metadata;
	int64_t parent_id = metadata_get_current_id(metadata);
	int64_t sequence = metadata_get_number(metadata, "last-sequence-number", 0) + 1;
	int err = letters_tag_put_list(ch, &append->tag, sequence);

	if (err != OK)
		return err;
	struct snapshot_identity identity = snapshot_draw_identity(ch, sequence + append->tag.is_wanted, parent_id);

	/* A catalog that refuses for hours must not make the channel fill the bucket with lists. */
	if (snapshot_has_list_for(&append->snapshot, &identity))
		return OK;
	if (append->snapshot.list_url[0] && mutant(KEEPS_STALE_LIST)) {
		append->snapshot.identity = identity;
		return OK;
	}
	/* The table may be rolled back to another engine's snapshot after all earlier ones have expired. */
	bool follows_other = ch->base.number > 0 && parent_id != ch->base.snapshot_id;
	json_t *progress = format_progress(ch, &identity, follows_other);

	err = snapshot_put_list(ch, &append->snapshot, &identity, metadata_find_snapshot(metadata, parent_id),
				json_string_value(progress));
	json_decref(progress);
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

static json_t *make_request(struct channel *ch, const struct append *append)
{
	const struct table *table = table_of(ch);
	const struct snapshot_identity *identity = &append->snapshot.identity;
	const json_t *parent = metadata_find_snapshot(table->metadata, identity->parent_id);
	json_t *request = table_begin_request(ch, true), *summary = make_summary(table, parent);
	/* Catalogs refuse a snapshot that is older than its parent, as it would be by a clock that is behind. */
	int64_t time_ms = max(channel_wall_ms(ch), metadata_get_number(parent, "timestamp-ms", 0));
	char key[PROGRESS_KEY_BYTES];

	metadata_make_key(ch->destination->progress_name, key);
	json_object_set_new(summary, key, progress_format_summary(&ch->next));
	json_t *properties = json_pack("{so}", key, format_progress(ch, identity, false));

	writers_add_row_count(ch, summary, properties);
	/* Setting the branch replaces it whole, with the retention that its owner has given it. */
	json_t *main_branch = json_object_get(json_object_get(table->metadata, "refs"), "main");
	json_t *move = json_pack("{ss ss ss sI}", "action", "set-snapshot-ref", "ref-name", "main", "type", "branch",
				 "snapshot-id", (json_int_t)identity->id);

	if (json_is_object(main_branch))
		json_object_update_missing(move, main_branch);
	/* A millisecond earlier, so that a reader which looks for a time among all snapshots finds the rows. */
	if (append->tag.is_wanted && !append->omits_tag)
		letters_tag_add_updates(ch, &append->tag, time_ms - 1, request);
	table_add_update(request, snapshot_format_update(ch, &append->snapshot, time_ms, summary));
	table_add_update(request, move);
	table_add_update(request, json_pack("{ss so}", "action", "set-properties", "updates", properties));
	return request;
}

/* ---- the commit ---- */

/* Results are those of delivery_find_outcome(), for the metadata that was seen last. */
static int find_outcome(struct channel *ch)
{
	const struct table *table = table_of(ch);
	struct stored stored = { 0 };

	if (!table->metadata || !str_is(json_member_str(table->metadata, "table-uuid"), table->uuid))
		return E_CONFLICT;
	if (table_find_progress(ch, table->metadata, &stored) != OK)
		return E_CONFLICT;
	int err = delivery_find_outcome(ch, &stored);

	/* An earlier attempt may be the one that was stored. */
	if (err == OK)
		progress_copy(&ch->next, &stored.progress);
	stored_release(&stored);
	return err;
}

/* One attempt. OK: the catalog has responded with newer metadata. */
static int send_commit(struct channel *ch, struct append *append)
{
	json_t *metadata = NULL;
	int err = put_lists(ch, append);

	/*
	 * The request replaces the main branch whole, and no requirement can say that its retention is unchanged. So
	 * that is read at the last moment. The lists are written again only if someone has committed meanwhile.
	 */
	if (err == OK)
		err = table_refresh(ch);
	if (err != OK || find_outcome(ch) != E_AGAIN)
		return err;
	err = put_lists(ch, append);
	if (err != OK)
		return err;
	json_t *request = make_request(ch, append);

	err = ch->ports.catalog->calls->commit(ch->ports.catalog, request, &metadata, ch->why);
	json_decref(request);
	/* A catalog without tags must not stop the rows. Any other refusal is of both forms of the request. */
	if (err == E_BAD)
		append->omits_tag = !append->omits_tag;
	if (err != OK)
		return status_fail_port(ch, CONCERN_COMMIT, CHANNEL_CATALOG_UNAVAILABLE, err);
	err = table_adopt(ch, metadata);
	if (err == OK && find_outcome(ch) == E_AGAIN)
		return status_refuse(ch, CONCERN_COMMIT, CHANNEL_CATALOG_UNAVAILABLE,
				     "the catalog accepted a commit, but the table does not show it");
	return err;
}

int table_commit(struct channel *ch)
{
	struct append append = { 0 };
	int err = snapshot_put_manifest(ch, &append.snapshot, table_of(ch)->files, table_of(ch)->files_n);

	if (err == OK)
		err = letters_tag_begin(ch, &append.tag);
	/*
	 * The request pins the snapshot of the metadata that was seen last, and the progress in that metadata is
	 * checked first. Together they make the commit conditional on the progress, and let it pass others' commits.
	 */
	for (unsigned failures = 0; err == OK && (err = find_outcome(ch)) == E_AGAIN; failures++) {
		err = failures > 1 ? channel_back_off(ch, failures - 2) : OK;
		if (err == OK)
			err = send_commit(ch, &append);
		if (err != E_AGAIN)
			continue;
		/* If this fails too, the next attempt has the old condition, which is safe. */
		(void)table_refresh(ch);
		err = OK;
	}
	if (err == OK)
		letters_tag_note_commit(ch, &append.tag);
	snapshot_release(&append.snapshot);
	snapshot_release(&append.tag.snapshot);
	return err;
}
