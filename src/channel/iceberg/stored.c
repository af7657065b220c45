/*
 * stored.c - finds a channel's progress in its table, or the progress that another name has left there. See table.h.
 *
 * The last progress is a property of the table. Each snapshot of the channel has a summary that identifies its commit,
 * and the whole progress in the header of its manifest list. So the metadata does not grow with the partitions, and
 * after a rollback the earlier progress is there for as long as its snapshot is.
 */
#include <stdio.h>

#include "auth/json.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "channel/iceberg/metadata.h"
#include "channel/iceberg/table.h"

#define REPLACED_PREFIX "moldau.replaced."	/* and a delivery: the table was replaced after that one */
#define REPLACED_KEY_BYTES (sizeof REPLACED_PREFIX + PROGRESS_ID_BYTES)
#define COMMITS_DURING_COPY_MAX 1000

/* ---- the channel's own ---- */

static bool is_noted_as_replaced(const json_t *table, const struct progress *last, char ret_key[REPLACED_KEY_BYTES])
{
	(void)snprintf(ret_key, REPLACED_KEY_BYTES, REPLACED_PREFIX "%s", last->delivery);
	return json_object_get(json_object_get(table, "properties"), ret_key) != NULL;
}

static int set_property(struct channel *ch, const char *key, json_t *value)
{
	struct table *table = table_of(ch);
	json_t *metadata = NULL;

	(void)snprintf(table->uuid, sizeof table->uuid, "%s", json_member_str(table->metadata, "table-uuid").p);
	json_t *request = table_begin_request(ch, true);

	table_add_update(request, json_pack("{ss s{so}}", "action", "set-properties", "updates", key, value));
	int err = ch->ports.catalog->calls->commit(ch->ports.catalog, request, &metadata, ch->why);

	json_decref(request);
	json_decref(metadata);
	return err;
}

/* Once an engine has expired the first snapshot of the new history, nothing else shows that it is a new one. */
void table_note_replacement(struct channel *ch, const struct progress *last)
{
	char key[REPLACED_KEY_BYTES];

	/* After a failure the suspended channel comes here again. */
	if (!is_noted_as_replaced(table_of(ch)->metadata, last, key))
		(void)set_property(ch, key, json_string("true"));
}

/* E_RANGE: the list has no progress, because an engine has written it anew. */
static int read_from_list(struct channel *ch, const json_t *snapshot, bool wants_previous, struct progress *ret)
{
	const char *url = json_member_str(snapshot, "manifest-list").p;
	struct buf content, text;

	if (!url)
		return E_RANGE;
	buf_init(&content, MANIFEST_BYTES_MAX);
	buf_init(&text, PROGRESS_BYTES_MAX);
	int err = ch->ports.buckets->calls->get(ch->ports.buckets, url, &content, NULL, ch->why);

	if (err == OK && !manifest_list_read_note(bytes_of_buf(&content), &text))
		err = E_RANGE;
	if (err == OK && wants_previous && !progress_read_previous(str_of_bytes(bytes_of_buf(&text)), ret))
		err = E_RANGE;
	if (err == OK && !wants_previous && !progress_read(str_of_bytes(bytes_of_buf(&text)), ret, ch->why))
		err = E_BAD;
	buf_release(&content);
	buf_release(&text);
	return err;
}

/* Results as read_from_list(). */
static int read_from_snapshot(struct channel *ch, const json_t *snapshot, struct str summary,
			      const struct progress *last, struct progress *ret)
{
	if (!progress_read_summary(summary, ret, ch->why))
		return E_BAD;
	/* A summary of format 1 is the whole progress. */
	if (ret->positions_n > 0)
		return OK;
	if (strcmp(ret->delivery, last->delivery) == 0) {
		progress_copy(ret, last);
		return OK;
	}
	if (strcmp(ret->delivery, ch->base.delivery) == 0) {
		progress_copy(ret, &ch->base);
		return OK;
	}
	return read_from_list(ch, snapshot, false, ret);
}

/* Whether the table descends from the channel's last commit, although the snapshots between them have expired. */
static bool descends_from(const json_t *table, const json_t *oldest, const struct progress *last)
{
	char key[REPLACED_KEY_BYTES];

	if (is_noted_as_replaced(table, last, key))
		return false;
	/* It was rolled back to before the channel's first commit. */
	if (metadata_get_number(oldest, "sequence-number", 0) <= last->snapshot_sequence)
		return false;
	if (metadata_get_number(oldest, "parent-snapshot-id", NO_SNAPSHOT) != NO_SNAPSHOT)
		return true;
	/* Some catalogs forget an expired parent. But if the commit is still there, the table was replaced. */
	return metadata_find_snapshot(table, last->snapshot_id) == NULL;
}

/* The letters and receipts of the later commits are still in the bucket. */
static void note_rollback(const struct progress *last, struct progress *found)
{
	found->abandoned_letters = last->abandoned_letters + max(last->dead_letters - found->dead_letters, 0);
	bool has_same_counts = last->dead_letters == found->dead_letters && last->redelivered == found->redelivered;

	/* After an earlier rollback, the counts may be equal although the letters are not. */
	if (has_same_counts && !last->abandoned_commits)
		return;
	json_t *ranges = json_array();

	json_array_extend(ranges, found->abandoned_commits);
	json_array_append_new(ranges, json_pack("[II]", (json_int_t)found->number + 1, (json_int_t)last->number));
	json_decref(found->abandoned_commits);
	found->abandoned_commits = ranges;
}

/* The channel's first commit on top of the current snapshot or of an ancestor, which a rollback has abandoned. */
static const json_t *find_abandoned_commit(const json_t *table, const char *key, bool *ret_has_same_rows)
{
	const json_t *snapshots = json_object_get(table, "snapshots"), *found = NULL;
	json_t *history = metadata_list_history(table), *ancestors = metadata_index_snapshots(history);
	json_t *all = metadata_index_snapshots(snapshots);

	for (size_t i = 0; i < json_array_size(snapshots); i++) {
		const json_t *commit = json_array_get(snapshots, i), *parent = commit;

		if (metadata_get_progress(commit, key).len < 0)
			continue;
		/* The count ends a cycle. */
		for (size_t left = json_array_size(snapshots); parent && left > 0; left--) {
			int64_t id = metadata_get_number(parent, "parent-snapshot-id", NO_SNAPSHOT);

			if (metadata_index_get(ancestors, id)) {
				found = commit;
				break;
			}
			parent = metadata_index_get(all, id);
			if (metadata_get_progress(parent, key).len >= 0)
				break;
		}
	}
	int64_t rows = metadata_count_rows(json_array_get(history, 0));

	*ret_has_same_rows = found && rows >= 0 && metadata_count_rows(found) == rows;
	json_decref(all);
	json_decref(ancestors);
	json_decref(history);
	return found;
}

/* Sets a bound of struct stored, unless the snapshot has lost its progress. */
static int read_bound(struct channel *ch, const json_t *snapshot, const char *key, const struct progress *last,
		      struct progress *bound)
{
	struct progress found = { 0 };
	int err = read_from_snapshot(ch, snapshot, metadata_get_progress(snapshot, key), last, &found);

	if (err == OK && last->number > found.number)
		note_rollback(last, &found);
	if (err == OK)
		progress_copy(bound, &found);
	progress_release(&found);
	return err == E_RANGE || err == E_NOENT ? OK : err;
}

/* The table was rolled back to another engine's snapshot, before which it has none of the channel. */
static int find_after_rollback(struct channel *ch, const json_t *table, const char *key, const struct progress *last,
			       struct stored *ret)
{
	bool has_same_rows;
	const json_t *commit = find_abandoned_commit(table, key, &has_same_rows);
	int err = commit ? read_from_list(ch, commit, true, &ret->progress) : E_RANGE;

	if (err == OK) {
		note_rollback(last, &ret->progress);
		ret->abandoned_commit = commit;
	}
	if (err != E_RANGE)
		return err;
	memcpy(ret->lost_series, last->series, sizeof ret->lost_series);
	if (ret->rows == 0)
		return OK;
	progress_copy(&ret->most, last);
	err = commit ? read_bound(ch, commit, key, last, &ret->most) : OK;
	/* The abandoned commit may have added no row, like a channel's first. The table then has all its records. */
	if (err == OK && has_same_rows)
		err = read_bound(ch, commit, key, last, &ret->least);
	return err;
}

/*
 * CREATE OR REPLACE begins a new history and keeps the properties. Its rows are usually a copy of the old ones, but
 * lack those that the channel has committed while the statement ran.
 */
static int find_after_replacement(struct channel *ch, const json_t *table, const char *key, const struct progress *last,
				  struct stored *ret)
{
	const json_t *snapshot = metadata_find_snapshot(table, last->snapshot_id);

	memcpy(ret->lost_series, last->series, sizeof ret->lost_series);
	if (ret->rows == 0)
		return OK;
	ret->was_replaced = true;
	ret->rows_before = snapshot ? metadata_count_rows(snapshot) : -1;
	progress_copy(&ret->most, last);
	for (int left = COMMITS_DURING_COPY_MAX; snapshot && ret->rows > 0 && left > 0; left--) {
		if (metadata_get_progress(snapshot, key).len >= 0 && metadata_count_rows(snapshot) == ret->rows)
			return read_bound(ch, snapshot, key, last, &ret->least);
		int64_t parent_id = metadata_get_number(snapshot, "parent-snapshot-id", NO_SNAPSHOT);

		snapshot = metadata_find_snapshot(table, parent_id);
	}
	return OK;
}

static int find_in_history(struct channel *ch, const json_t *table, const char *key, const struct progress *last,
			   struct stored *ret)
{
	const json_t *ancestor = metadata_find_ancestor_with(table, key);
	struct str summary = metadata_get_progress(ancestor, key);

	if (summary.len < 0 && last->number == 0)
		return OK;
	bool follows_last = summary.len < 0 && descends_from(table, ancestor, last);

	if (follows_last || (mutant(IGNORES_ROLLBACK) && last->number > 0)) {
		progress_copy(&ret->progress, last);
		return OK;
	}
	if (summary.len < 0 && metadata_get_number(ancestor, "sequence-number", 0) > last->snapshot_sequence)
		return find_after_replacement(ch, table, key, last, ret);
	if (summary.len < 0)
		return find_after_rollback(ch, table, key, last, ret);
	int err = read_from_snapshot(ch, ancestor, summary, last, &ret->progress);

	if (err == OK && last->number > ret->progress.number)
		note_rollback(last, &ret->progress);
	/* Someone may have removed the property. */
	ret->last_number = max(ret->last_number, ret->progress.number);
	if (err != E_RANGE)
		return err;
	memcpy(ret->lost_series, ret->progress.series, sizeof ret->lost_series);
	progress_release(&ret->progress);
	return OK;
}

/* ---- rows without a progress ---- */

/* A mirror may put a prefix and a dot before a topic's name. */
static bool may_be_copy_of(const char *topic, const char *original)
{
	size_t len = strlen(topic), original_len = strlen(original);

	if (original_len == 0 || len < original_len || strcmp(topic + len - original_len, original) != 0)
		return false;
	return len == original_len || topic[len - original_len - 1] == '.';
}

/* A copy that lacks the last delivered records, as after a failover, cannot be recognized by them. */
static bool has_progress_for_name(const json_t *table, const char *topic)
{
	json_t *names = metadata_list_channels(table);
	char key[PROGRESS_KEY_BYTES], why[CHANNEL_WHY_BYTES];
	bool is_found = false;

	for (size_t i = 0; !is_found && i < json_array_size(names); i++) {
		struct progress other;

		metadata_make_key(json_string_value(json_array_get(names, i)), key);
		if (progress_read(json_member_str(json_object_get(table, "properties"), key), &other, why))
			is_found = may_be_copy_of(topic, other.topic) || may_be_copy_of(other.topic, topic);
		progress_release(&other);
	}
	json_decref(names);
	return is_found;
}

/* Who has written the rows of expired snapshots cannot be told. */
static bool has_expired_snapshots(const json_t *table)
{
	json_t *history = metadata_list_history(table);
	const json_t *oldest = json_array_get(history, json_array_size(history) - 1);

	json_decref(history);
	if (metadata_get_number(oldest, "parent-snapshot-id", NO_SNAPSHOT) != NO_SNAPSHOT)
		return true;
	return metadata_get_number(oldest, "sequence-number", 0) > 1;
}

/* Rows of a channel that has left no progress, as in a copy of its table, or rows of Iceberg's sink connector. */
static bool may_have_records(const json_t *table, const char *topic, const struct stored *stored)
{
	if (stored->rows == 0 || stored->lost_series[0])
		return false;
	if (stored->others.sink_group[0] || has_progress_for_name(table, topic))
		return true;
	if (stored->channels_n > 0)
		return false;
	return has_expired_snapshots(table) || metadata_has_rows_with_column(table, ROWS_OFFSET_COLUMN);
}

int table_find_progress(struct channel *ch, const json_t *metadata, struct stored *ret)
{
	char name[CHANNEL_NAME_MAX + 1], key[PROGRESS_KEY_BYTES];
	struct progress last = { 0 };

	metadata_find_progress_name(metadata, ch->settings->name, name);
	metadata_make_key(name, key);
	struct str property = json_member_str(json_object_get(metadata, "properties"), key);

	if (property.len >= 0 && !mutant(HAS_NO_PROPERTY) && !progress_read(property, &last, ch->why))
		return E_BAD;
	json_t *channels = metadata_list_channels(metadata);

	ret->channels_n = json_array_size(channels);
	json_decref(channels);
	ret->last_number = last.number;
	ret->rows = metadata_count_rows(metadata_find_snapshot(metadata, metadata_get_current_id(metadata)));
	int err = find_in_history(ch, metadata, key, &last, ret);

	progress_release(&last);
	writers_find(ch, metadata, name, ret);
	if (ret->progress.number == 0 && ret->rows != 0 && (ret->channels_n == 0 || ret->lost_series[0]))
		ret->has_channel_rows = metadata_has_rows_with_column(metadata, ROWS_OFFSET_COLUMN);
	if (err == OK && ret->progress.number == 0 && may_have_records(metadata, ch->settings->topic, ret))
		(void)snprintf(ret->doubt_token, sizeof ret->doubt_token, "%.50s",
			       json_member_str(metadata, "table-uuid").p);
	if (err != OK)
		stored_release(ret);
	return err;
}

/* ---- that of another name ---- */

/* Finds the channel that has committed this topic's records last. ret is "" if there is none. */
static int find_predecessor(struct channel *ch, bool only_by_id, char ret[CHANNEL_NAME_MAX + 1])
{
	json_t *metadata = json_incref(table_of(ch)->metadata), *names = metadata_list_channels(metadata);
	int64_t newest = -1;
	int err = OK;

	ret[0] = 0;
	for (size_t i = 0; err == OK && i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));
		char key[PROGRESS_KEY_BYTES];
		struct progress other;
		bool is_same = false;

		/* A link would replace the channel's own property. */
		if (strcmp(name, ch->destination->progress_name) == 0)
			continue;
		metadata_make_key(name, key);
		/* What cannot be read may be about this topic, so the channel must not start beside it. */
		if (!progress_read(json_member_str(json_object_get(metadata, "properties"), key), &other, ch->why))
			err = status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE,
					    "the table's property %s is damaged, or from a later release", key);
		else if (other.snapshot_sequence > newest && only_by_id)
			is_same = uuid_eq(&other.topic_id, &ch->topic.id);
		else if (other.snapshot_sequence > newest)
			err = history_is_same_topic(ch, &other, &is_same);
		if (is_same) {
			newest = other.snapshot_sequence;
			memcpy(ret, name, strlen(name) + 1);
		}
		progress_release(&other);
	}
	json_decref(names);
	json_decref(metadata);
	return err;
}

/*
 * The channel does not copy the other's progress, but links to it. Both then commit under one name, as two processes of
 * one channel do, so no record is doubled even if the other one still runs.
 */
int table_inherit(struct channel *ch, bool only_by_id)
{
	struct table *table = table_of(ch);
	char name[CHANNEL_NAME_MAX + 1], key[PROGRESS_KEY_BYTES];

	if (!table->metadata || mutant(IGNORES_OTHER_NAMES))
		return OK;
	int err = find_predecessor(ch, only_by_id, name);

	if (err != OK || !name[0])
		return err;
	metadata_make_key(ch->destination->progress_name, key);
	err = set_property(ch, key, progress_format_link(name));
	if (err != OK)
		return status_fail_port(ch, CONCERN_COMMIT, CHANNEL_CATALOG_UNAVAILABLE, err);
	ch->ports.host->log(ch->ports.host, "the channel continues where another has stopped", name, NULL);
	return E_CONFLICT;
}
