/* metadata.c - see metadata.h. */
#include "channel/iceberg/metadata.h"

#include <stdio.h>

#include "auth/json.h"
#include "base/conf.h"
#include "base/strings.h"

#define KEY_PREFIX "moldau.channel."
#define ID_BYTES 24
#define DATA_PATH "write.data.path"
#define METADATA_PATH "write.metadata.path"
#define METRICS_PREFIX "write.metadata.metrics.column."

void metadata_make_key(const char *channel, char ret[PROGRESS_KEY_BYTES])
{
	(void)snprintf(ret, PROGRESS_KEY_BYTES, KEY_PREFIX "%s", channel);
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

bool metadata_has_row_ids(const json_t *table)
{
	return metadata_get_number(table, "format-version", 0) >= 3;
}

int64_t metadata_count_rows(const json_t *snapshot)
{
	struct str text = json_member_str(json_object_get(snapshot, "summary"), "total-records");
	int64_t rows = 0;

	if (snapshot && (text.len <= 0 || !conf_parse_int(text, &rows)))
		return -1;
	return rows;
}

static bool has_column(const json_t *table, int64_t schema_id, const char *name)
{
	const json_t *fields = json_object_get(find_by_id(json_object_get(table, "schemas"), "schema-id", schema_id),
					       "fields");

	for (size_t i = 0; i < json_array_size(fields); i++)
		if (str_is(json_member_str(json_array_get(fields, i), "name"), name))
			return true;
	return false;
}

bool metadata_was_made_without(const json_t *table, const char *name)
{
	return !has_column(table, 0, name);
}

bool metadata_has_rows_with_column(const json_t *table, const char *name)
{
	const json_t *current = metadata_find_snapshot(table, metadata_get_current_id(table));

	return has_column(table, metadata_get_number(current, "schema-id", -1), name);
}

/* ---- the properties for writers ---- */

static struct str get_property(const json_t *table, const char *name)
{
	return json_member_str(json_object_get(table, "properties"), name);
}

static void format_location(struct str location, const char *suffix, char ret[CHANNEL_LOCATION_BYTES])
{
	if (location.len > 0 && location.p[location.len - 1] == '/')
		location.len--;
	(void)snprintf(ret, CHANNEL_LOCATION_BYTES, "%.*s%s", (int)location.len, location.p, suffix);
}

static void find_directory(const json_t *table, const char *property, const char *usual,
			   char ret[CHANNEL_LOCATION_BYTES])
{
	if (get_property(table, property).len > 0)
		format_location(get_property(table, property), "", ret);
	else
		format_location(json_member_str(table, "location"), usual, ret);
}

void metadata_find_locations(const json_t *table, struct destination *ret)
{
	format_location(json_member_str(table, "location"), "", ret->location);
	find_directory(table, DATA_PATH, "/data", ret->data_location);
	find_directory(table, METADATA_PATH, "/metadata", ret->metadata_location);
}

bool metadata_is_named(const char *url, const char *prefix)
{
	const char *slash = url ? strrchr(url, '/') : NULL;

	return slash && str_has_prefix(str_of(slash + 1), str_of(prefix));
}

/* The id of the column that a path such as address.city names, or -1. */
static int64_t find_column_id(const json_t *table, struct str path)
{
	const json_t *type = metadata_get_schema(table), *found = NULL;

	while (path.len >= 0) {
		const json_t *fields = json_object_get(type, "fields");
		struct str name = str_next_field(&path, '.');

		found = NULL;
		for (size_t i = 0; !found && i < json_array_size(fields); i++)
			if (str_eq(json_member_str(json_array_get(fields, i), "name"), name))
				found = json_array_get(fields, i);
		type = json_object_get(found, "type");
	}
	return metadata_get_number(found, "id", -1);
}

bool metadata_allows_bounds(const json_t *table, int32_t column_id)
{
	struct str mode = get_property(table, "write.metadata.metrics.default");
	const char *key;
	json_t *value;

	json_object_foreach(json_object_get(table, "properties"), key, value) {
		struct str path = str_of(key);

		if (str_skip_prefix(&path, METRICS_PREFIX) && find_column_id(table, path) == column_id)
			mode = str_of(json_string_value(value));
	}
	return !str_is_nocase(mode, "none") && !str_is_nocase(mode, "counts");
}

/* ---- channels ---- */

void metadata_find_progress_name(const json_t *table, const char *channel, char ret[CHANNEL_NAME_MAX + 1])
{
	const json_t *properties = json_object_get(table, "properties");
	char key[PROGRESS_KEY_BYTES], linked[CHANNEL_NAME_MAX + 1];

	(void)snprintf(ret, CHANNEL_NAME_MAX + 1, "%s", channel);
	/* Someone may have made a cycle by hand. */
	for (size_t left = json_object_size(properties); left > 0; left--) {
		metadata_make_key(ret, key);
		if (!progress_read_link(json_member_str(properties, key), linked))
			return;
		memcpy(ret, linked, strlen(linked) + 1);
	}
}

json_t *metadata_list_channels(const json_t *table)
{
	json_t *names = json_array(), *value;
	char continued[CHANNEL_NAME_MAX + 1];
	const char *key;

	json_object_foreach(json_object_get(table, "properties"), key, value) {
		struct str name = str_of(key);

		if (!str_skip_prefix(&name, KEY_PREFIX) || !channel_is_name(name.p) || !json_is_string(value))
			continue;
		if (!progress_read_link(str_of(json_string_value(value)), continued))
			json_array_append_new(names, json_string(name.p));
	}
	return names;
}

/* ---- the history ---- */

void metadata_index_put(json_t *index, int64_t id, json_t *value)
{
	char key[ID_BYTES];

	(void)snprintf(key, sizeof key, "%lld", (long long)id);
	if (id != NO_SNAPSHOT)
		json_object_set(index, key, value);
}

json_t *metadata_index_get(const json_t *index, int64_t id)
{
	char key[ID_BYTES];

	(void)snprintf(key, sizeof key, "%lld", (long long)id);
	return json_object_get(index, key);
}

json_t *metadata_index_snapshots(const json_t *snapshots)
{
	json_t *index = json_object();

	for (size_t i = 0; i < json_array_size(snapshots); i++) {
		json_t *snapshot = json_array_get(snapshots, i);

		metadata_index_put(index, metadata_get_number(snapshot, "snapshot-id", NO_SNAPSHOT), snapshot);
	}
	return index;
}

json_t *metadata_list_history(const json_t *table)
{
	json_t *index = metadata_index_snapshots(json_object_get(table, "snapshots")), *history = json_array();
	json_t *snapshot = metadata_index_get(index, metadata_get_current_id(table));

	/* The count ends a cycle. */
	while (snapshot && json_array_size(history) < json_object_size(index)) {
		json_array_append(history, snapshot);
		snapshot = metadata_index_get(index, metadata_get_number(snapshot, "parent-snapshot-id", NO_SNAPSHOT));
	}
	json_decref(index);
	return history;
}

const json_t *metadata_find_ancestor_with(const json_t *table, const char *key)
{
	const json_t *snapshot = metadata_find_snapshot(table, metadata_get_current_id(table));

	/* At nearly every commit the current snapshot has the key, which needs no index. */
	if (metadata_get_progress(snapshot, key).len >= 0)
		return snapshot;
	json_t *history = metadata_list_history(table);

	for (size_t i = 1; i < json_array_size(history) && metadata_get_progress(snapshot, key).len < 0; i++)
		snapshot = json_array_get(history, i);
	json_decref(history);
	return snapshot;
}

/* ---- checks ---- */

static bool refuse(char *why, const char *reason)
{
	(void)snprintf(why, CHANNEL_WHY_BYTES, "%s", reason);
	return false;
}

static bool check_location(struct str location, const char *name, char *why)
{
	bool is_s3 = str_skip_prefix(&location, "s3://") || str_skip_prefix(&location, "s3a://") ||
		     str_skip_prefix(&location, "s3n://");

	/* The names of the channel's files must fit behind it. */
	if (is_s3 && location.len >= 1 && location.len <= 800)
		return true;
	(void)snprintf(why, CHANNEL_WHY_BYTES, "the table's %s is %s", name,
		       is_s3 ? "empty, or has more than 800 characters" : "not in S3");
	return false;
}

static bool check_directory(const json_t *table, const char *property, char *why)
{
	return get_property(table, property).len <= 0 || check_location(get_property(table, property), property, why);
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

	if (format != 2 && format != 3) {
		(void)snprintf(why, CHANNEL_WHY_BYTES,
			       "the table has format version %lld, and channels write versions 2 and 3",
			       (long long)format);
		return false;
	}
	if (json_member_str(table, "table-uuid").len <= 0 || sequence < 0 || sequence > INT64_MAX / 2)
		return refuse(why, "the catalog has sent the table without a valid UUID or sequence number");
	int64_t next_row_id = metadata_get_number(table, "next-row-id", -1);

	if (format == 3 && (next_row_id < 0 || next_row_id > INT64_MAX / 4))
		return refuse(why, "the catalog has sent a table of format 3 without a valid next-row-id");
	/* The channel's files would be the only ones that anyone with the bucket's key can read. */
	if (json_object_get(json_object_get(table, "properties"), "encryption.key-id"))
		return refuse(why, "the table is encrypted by Iceberg, and channels do not encrypt their files");
	/* A commit without its parent's manifests would empty the table. */
	if (current != NO_SNAPSHOT && json_member_str(metadata_find_snapshot(table, current), "manifest-list").len <= 0)
		return refuse(why, "the table's current snapshot has no manifest list");
	if (!check_directory(table, DATA_PATH, why) || !check_directory(table, METADATA_PATH, why))
		return false;
	return check_location(json_member_str(table, "location"), "location", why) && check_columns(table, why);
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
