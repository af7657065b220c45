/* metadata.c - see metadata.h. */
#include "channel/iceberg/metadata.h"

#include <stdio.h>

#include "auth/json.h"
#include "base/mutant.h"
#include "base/strings.h"

void metadata_make_key(const char *channel, char ret[PROGRESS_KEY_BYTES])
{
	(void)snprintf(ret, PROGRESS_KEY_BYTES, "moldau.channel.%s", channel);
}

int64_t metadata_get_number(const json_t *object, const char *name, int64_t fallback)
{
	const json_t *member = json_object_get(object, name);

	return json_is_integer(member) ? json_integer_value(member) : fallback;
}

/* From the end, where the newest are. */
static json_t *find_by_id(const json_t *list, const char *id_name, int64_t id)
{
	for (size_t i = json_array_size(list); i-- > 0;) {
		json_t *element = json_array_get(list, i);

		if (json_is_integer(json_object_get(element, id_name)) &&
		    metadata_get_number(element, id_name, 0) == id)
			return element;
	}
	return NULL;
}

json_t *metadata_find_snapshot(const json_t *table, int64_t id)
{
	return id == NO_SNAPSHOT ? NULL : find_by_id(json_object_get(table, "snapshots"), "snapshot-id", id);
}

json_t *metadata_get_schema(const json_t *table)
{
	return find_by_id(json_object_get(table, "schemas"), "schema-id",
			  metadata_get_number(table, "current-schema-id", 0));
}

json_t *metadata_get_spec(const json_t *table)
{
	return find_by_id(json_object_get(table, "partition-specs"), "spec-id",
			  metadata_get_number(table, "default-spec-id", 0));
}

int64_t metadata_get_current_id(const json_t *table)
{
	const json_t *branch = json_object_get(json_object_get(table, "refs"), "main");

	return metadata_get_number(branch, "snapshot-id",
				   metadata_get_number(table, "current-snapshot-id", NO_SNAPSHOT));
}

struct str metadata_get_progress(const json_t *snapshot, const char *key)
{
	return json_member_str(json_object_get(snapshot, "summary"), key);
}

static bool refuse(char *why, const char *reason)
{
	(void)snprintf(why, CHANNEL_WHY_BYTES, "%s", reason);
	return false;
}

static bool check_location(struct str location, char *why)
{
	bool is_s3 = str_skip_prefix(&location, "s3://") || str_skip_prefix(&location, "s3a://") ||
		     str_skip_prefix(&location, "s3n://");

	if (!is_s3)
		return refuse(why, "the table's location is not in S3");
	/* The names of the channel's files must fit behind it. */
	if (location.len < 1 || location.len > 800)
		return refuse(why, "the table's location is empty, or has more than 800 characters");
	return true;
}

static bool check_columns(const json_t *table, char *why)
{
	const json_t *fields = json_object_get(metadata_get_schema(table), "fields");
	int64_t last_id = metadata_get_number(table, "last-column-id", -1);

	if (!json_is_array(fields) || last_id < 0 || last_id > INT32_MAX / 2)
		return refuse(why, "the catalog has sent the table without a valid schema");
	for (size_t i = 0; i < json_array_size(fields); i++) {
		const json_t *field = json_array_get(fields, i);
		int64_t id = metadata_get_number(field, "id", -1);

		if (json_member_str(field, "name").len < 0 || id < 0 || id > last_id)
			return refuse(why, "the catalog has sent a column without a valid name or id");
	}
	return true;
}

bool metadata_check(const json_t *table, char *why)
{
	int64_t format = metadata_get_number(table, "format-version", 0);
	int64_t current = metadata_get_current_id(table);
	int64_t sequence = metadata_get_number(table, "last-sequence-number", 0);

	if (format != 2) {
		(void)snprintf(why, CHANNEL_WHY_BYTES,
			       "the table has format version %lld, and channels write version 2", (long long)format);
		return false;
	}
	if (json_member_str(table, "table-uuid").len <= 0 || sequence < 0 || sequence > INT64_MAX / 2)
		return refuse(why, "the catalog has sent the table without a valid UUID or sequence number");
	/* A commit without its parent's manifests would empty the table. */
	if (current != NO_SNAPSHOT && json_member_str(metadata_find_snapshot(table, current), "manifest-list").len <= 0)
		return refuse(why, "the table's current snapshot has no manifest list");
	return check_location(json_member_str(table, "location"), why) && check_columns(table, why);
}

bool metadata_read_partitioning(const json_t *table, enum time_partition *ret, int32_t *ret_column_id, char *why)
{
	const json_t *fields = json_object_get(metadata_get_spec(table), "fields");
	const json_t *field = json_array_get(fields, 0);
	struct str transform = json_member_str(field, "transform");
	const json_t *column = find_by_id(json_object_get(metadata_get_schema(table), "fields"), "id",
					  metadata_get_number(field, "source-id", -1));
	struct str type = json_member_str(column, "type");

	*ret = PARTITION_BY_NONE;
	*ret_column_id = 0;
	if (!json_is_array(fields))
		return refuse(why, "the catalog has sent the table without its partition spec");
	if (json_array_size(fields) == 0)
		return true;
	bool is_by_time = str_is(transform, "hour") || str_is(transform, "day");
	bool is_timestamp = str_is(type, "timestamptz") || str_is(type, "timestamp");

	if (json_array_size(fields) > 1 || !is_by_time || !is_timestamp)
		return refuse(why, "a channel's table may be partitioned only by the hour or the day of one timestamp "
				   "at the top level");
	if (json_member_str(field, "name").len <= 0 || metadata_get_number(field, "field-id", -1) < 0)
		return refuse(why, "the catalog has sent a partition field without a name or an id");
	*ret = str_is(transform, "hour") ? PARTITION_BY_HOUR : PARTITION_BY_DAY;
	*ret_column_id = (int32_t)metadata_get_number(column, "id", 0);
	return true;
}

/* The newest ancestor of the current snapshot that has the channel's progress, or else the oldest ancestor. */
static const json_t *follow_ancestors(const json_t *table, const char *key)
{
	const json_t *snapshot = metadata_find_snapshot(table, metadata_get_current_id(table));

	/* The count ends a cycle. */
	for (size_t left = json_array_size(json_object_get(table, "snapshots")); snapshot && left > 0; left--) {
		const json_t *parent =
			metadata_find_snapshot(table, metadata_get_number(snapshot, "parent-snapshot-id", NO_SNAPSHOT));

		if (metadata_get_progress(snapshot, key).len >= 0 || !parent)
			break;
		snapshot = parent;
	}
	return snapshot;
}

/* Whether the table descends from the channel's last commit, although the snapshots between them have expired. */
static bool descends_from(const json_t *table, const json_t *oldest, const struct progress *last)
{
	/* It was rolled back to before the channel's first commit. */
	if (metadata_get_number(oldest, "sequence-number", 0) <= last->snapshot_sequence)
		return false;
	if (metadata_get_number(oldest, "parent-snapshot-id", NO_SNAPSHOT) != NO_SNAPSHOT)
		return true;
	/* Some catalogs forget an expired parent. But if the commit is still there, the table was replaced. */
	return metadata_find_snapshot(table, last->snapshot_id) == NULL;
}

bool metadata_find_progress(const json_t *table, const char *key, struct stored *ret, char *why)
{
	struct str property = json_member_str(json_object_get(table, "properties"), key);
	const json_t *ancestor = follow_ancestors(table, key);
	struct str summary = metadata_get_progress(ancestor, key);
	struct progress last = { 0 };

	if (mutant(HAS_NO_PROPERTY))
		property = STR_NULL;
	if (property.len >= 0 && !progress_read(property, &last, why))
		return false;
	ret->last_number = last.number;
	if (summary.len >= 0 && !(mutant(IGNORES_ROLLBACK) && last.number > 0)) {
		progress_release(&last);
		if (!progress_read(summary, &ret->progress, why))
			return false;
		if (ret->progress.number > ret->last_number)	/* someone has removed the property */
			ret->last_number = ret->progress.number;
	} else if (last.number > 0 && (descends_from(table, ancestor, &last) || mutant(IGNORES_ROLLBACK))) {
		ret->progress = last;
	} else {
		memcpy(ret->lost_series, last.series, sizeof ret->lost_series);
		progress_release(&last);
	}
	return true;
}
