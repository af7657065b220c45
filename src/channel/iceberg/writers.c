/*
 * writers.c - finds out who else has written to the table since the channel's last commit. See table.h.
 *
 * The number of rows cannot show that no connector has had a turn, since the owner may have deleted as many. So each
 * commit must be accounted for. The snapshot of one that has expired is still in the table's earlier metadata files.
 */
#include <stdio.h>

#include "auth/json.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "channel/iceberg/metadata.h"
#include "channel/iceberg/table.h"
#include "lake/compression.h"

#define ROWS_PREFIX "moldau.rows."		/* and a name: "DELIVERY:ROWS" of the table after its last commit */
#define METADATA_FILE_BYTES_MAX (256u << 20)

/* ---- numbers of rows ---- */

void writers_add_row_count(const struct channel *ch, const json_t *summary, json_t *properties)
{
	const char *rows = json_member_str(summary, "total-records").p;
	char key[PROGRESS_KEY_BYTES];

	(void)snprintf(key, sizeof key, ROWS_PREFIX "%s", ch->destination->progress_name);
	if (rows)
		json_object_set_new(properties, key, json_sprintf("%s:%s", ch->next.delivery, rows));
}

/* The table's rows after the progress's commit. Release 0.7.0 has left no count but that of the channel's own. */
static int64_t read_row_count(const json_t *table, const char *name, const struct progress *progress)
{
	char key[PROGRESS_KEY_BYTES];
	int64_t rows;

	(void)snprintf(key, sizeof key, ROWS_PREFIX "%s", name);
	struct str rest = json_member_str(json_object_get(table, "properties"), key);

	if (!str_skip_prefix(&rest, progress->delivery) || !str_skip_prefix(&rest, ":"))
		return progress->rows;
	return conf_parse_int(rest, &rows) ? rows : progress->rows;
}

/* A summary leaves out a count of 0. */
static int64_t read_summary_count(const json_t *snapshot, const char *name)
{
	struct str text = metadata_get_progress(snapshot, name);
	int64_t count;

	return text.len > 0 && conf_parse_int(text, &count) ? count : 0;
}

static bool is_compaction(const json_t *snapshot)
{
	return str_is(metadata_get_progress(snapshot, "operation"), "replace");
}

/* A compaction drops the rows that delete files have named. */
static bool keeps_all_rows(const json_t *snapshot)
{
	if (!is_compaction(snapshot))
		return false;
	return read_summary_count(snapshot, "added-records") == read_summary_count(snapshot, "deleted-records");
}

/* ---- the table's snapshots ---- */

static int64_t get_sequence(const json_t *snapshot)
{
	return max(metadata_get_number(snapshot, "sequence-number", 0), 0);
}

/* Some catalogs forget an expired parent, and then only the sequence numbers tell. */
static bool follows_commit(const json_t *snapshot, const struct progress *progress)
{
	if (metadata_get_number(snapshot, "parent-snapshot-id", NO_SNAPSHOT) == progress->snapshot_id)
		return true;
	return get_sequence(snapshot) <= progress->snapshot_sequence + 1;
}

/*
 * Whether a sink's commit may be among the expired snapshots. Such a commit adds rows, so it shows in the table's row
 * count, unless a second commit may have removed rows.
 */
static bool may_hide_turn(const json_t *table, const char *name, const json_t *oldest, const struct progress *progress)
{
	int64_t expired_commits = get_sequence(oldest) - progress->snapshot_sequence - 1;

	if (expired_commits > 1 || !keeps_all_rows(oldest))
		return true;
	return metadata_count_rows(oldest) != read_row_count(table, name, progress);
}

void writers_find(const struct channel *ch, const json_t *table, const char *name, struct stored *ret)
{
	struct other_writers *others = &ret->others;
	const json_t *snapshot = metadata_find_snapshot(table, metadata_get_current_id(table));
	char key[PROGRESS_KEY_BYTES];

	metadata_make_key(name, key);
	if (metadata_get_progress(snapshot, key).len >= 0)
		return;
	json_t *history = metadata_list_history(table), *ignored = json_object();

	json_object_update(ignored, ch->other_sinks);
	json_object_update(ignored, ret->progress.other_sinks);
	for (size_t i = 0; i < json_array_size(history); i++) {
		snapshot = json_array_get(history, i);
		if (metadata_get_progress(snapshot, key).len >= 0)
			break;
		if (!others->sink_group[0])
			sink_note_commit(snapshot, ignored, others);
		/* The oldest snapshot stands for those that have expired. */
		if (!is_compaction(snapshot) || i + 1 == json_array_size(history))
			others->added_ms = max(others->added_ms, metadata_get_number(snapshot, "timestamp-ms", 0));
		others->may_have_added |= !is_compaction(snapshot);
	}
	bool has_other_topics = ret->channels_n > 1 || json_object_size(ignored) > 0;

	json_decref(history);
	json_decref(ignored);
	if (metadata_get_progress(snapshot, key).len >= 0 || ret->progress.number == 0)
		return;
	if (follows_commit(snapshot, &ret->progress))
		return;
	/* The channel has delivered on top of those commits before. A commit that passes a turn adds no row. */
	if (read_summary_count(ret->abandoned_commit, "added-records") > 0)
		return;
	others->may_have_added = true;
	/* The commits for other topics expire all the time, and would suspend a quiet topic's channel at each start. */
	if (!has_other_topics)
		others->has_unknown_commits = may_hide_turn(table, name, snapshot, &ret->progress);
}

/* ---- expired snapshots ---- */

enum verdict { VERDICT_OPEN, VERDICT_NO_SINK, VERDICT_UNKNOWN_ROWS };

/* *ret is NULL if the file is gone, damaged, or out of the channel's reach. */
static int read_metadata_file(struct channel *ch, const char *url, json_t **ret)
{
	struct buf content, plain;

	*ret = NULL;
	if (!url || !str_has_prefix(str_of(url), STR("s3")))
		return OK;
	buf_init(&content, METADATA_FILE_BYTES_MAX);
	buf_init(&plain, METADATA_FILE_BYTES_MAX);
	int err = ch->ports.buckets->calls->get(ch->ports.buckets, url, &content, NULL, ch->why);

	if (err == OK) {
		bool is_compressed = compression_expand_gzip(bytes_of_buf(&content), &plain);

		*ret = json_parse_object(str_of_bytes(bytes_of_buf(is_compressed ? &plain : &content)), NULL);
	}
	buf_release(&content);
	buf_release(&plain);
	return err == E_IO ? status_fail(ch, CONCERN_START, CHANNEL_STORE_UNAVAILABLE) : OK;
}

/* Moves *id back along the ancestors that this version of the metadata has. */
static enum verdict follow_ancestors(const json_t *version, const struct progress *progress, int64_t *id)
{
	const json_t *snapshot = metadata_find_snapshot(version, *id);
	struct other_writers found = { 0 };

	while (snapshot) {
		int64_t parent_id = metadata_get_number(snapshot, "parent-snapshot-id", NO_SNAPSHOT);
		const json_t *parent = metadata_find_snapshot(version, parent_id);

		sink_note_commit(snapshot, NULL, &found);
		if (found.sink_group[0])
			return VERDICT_UNKNOWN_ROWS;
		if (follows_commit(snapshot, progress))
			return VERDICT_NO_SINK;
		/* Damaged metadata may have a cycle. */
		if (get_sequence(parent) >= get_sequence(snapshot))
			return VERDICT_UNKNOWN_ROWS;
		if (parent_id != NO_SNAPSHOT)
			*id = parent_id;
		snapshot = parent;
	}
	return VERDICT_OPEN;
}

int writers_check_expired(struct channel *ch)
{
	struct table *table = table_of(ch);
	const json_t *log = json_object_get(table->metadata, "metadata-log");
	int64_t current_id = metadata_get_current_id(table->metadata), id = current_id;

	/* A suspended channel comes here every few seconds, and must not read a hundred files each time. */
	if (table->doubted_snapshot_id == current_id)
		return OK;
	enum verdict verdict = follow_ancestors(table->metadata, &ch->base, &id);

	for (size_t i = json_array_size(log); verdict == VERDICT_OPEN && i-- > 0;) {
		const char *url = json_member_str(json_array_get(log, i), "metadata-file").p;
		json_t *version = NULL;
		int err = channel_is_stopping(ch) ? E_CLOSED : read_metadata_file(ch, url, &version);

		if (err != OK)
			return err;
		verdict = follow_ancestors(version, &ch->base, &id);
		json_decref(version);
		status_report_if_due(ch);
	}
	status_clear(ch, CONCERN_START);
	if (verdict == VERDICT_NO_SINK)
		ch->others.has_unknown_commits = false;
	else
		table->doubted_snapshot_id = current_id;
	return OK;
}
