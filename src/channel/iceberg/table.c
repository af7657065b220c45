/* table.c - loads, creates and changes a channel's table; see table.h. */
#include "channel/iceberg/table.h"

#include <stdio.h>

#include "auth/json.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "channel/iceberg/metadata.h"

#define FILES_MAX 400
#define FIRST_PARTITION_FIELD_ID 1000

static int refuse_table(struct channel *ch)
{
	return status_fail(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE);
}

int table_adopt(struct channel *ch, json_t *metadata)
{
	struct table *table = table_of(ch);

	if (!metadata_check(metadata, ch->why)) {
		json_decref(metadata);
		return refuse_table(ch);
	}
	metadata_find_locations(metadata, &table->destination);
	metadata_find_progress_name(metadata, ch->settings->name, table->destination.progress_name);
	/* A table of the same name may be a copy that has the files which the earlier one had given up. */
	if (!json_equal(json_object_get(table->metadata, "table-uuid"), json_object_get(metadata, "table-uuid")))
		table_forget_freed(table);
	json_decref(table->metadata);
	table->metadata = metadata;
	return OK;
}

static int load_table(struct channel *ch, bool adopts, struct stored *ret)
{
	struct table *table = table_of(ch);
	json_t *metadata = NULL;
	int err = ch->ports.catalog->calls->load(ch->ports.catalog, &metadata, ch->why);

	if (err != OK && err != E_NOENT)
		return status_fail_port(ch, CONCERN_LOAD, CHANNEL_CATALOG_UNAVAILABLE, err);
	if (err == E_NOENT) {
		status_clear(ch, CONCERN_LOAD);
		if (adopts) {
			json_decref(table->metadata);
			table->metadata = NULL;
		}
		return OK;
	}
	err = metadata_check(metadata, ch->why) ? table_find_progress(ch, metadata, ret) : E_BAD;
	if (err == OK || err == E_BAD)
		status_clear(ch, CONCERN_LOAD);
	if (err == OK && adopts)
		return table_adopt(ch, metadata);
	json_decref(metadata);
	if (err == E_BAD)
		return refuse_table(ch);
	return err == OK ? OK : status_fail_port(ch, CONCERN_LOAD, CHANNEL_STORE_UNAVAILABLE, err);
}

int table_refresh(struct channel *ch)
{
	struct stored stored = { 0 };
	int err = load_table(ch, true, &stored);

	stored_release(&stored);
	return err;
}

json_t *table_begin_request(const struct channel *ch, bool pins_snapshot)
{
	const struct table *table = table_of(ch);
	int64_t current = metadata_get_current_id(table->metadata);
	json_t *requirements = json_pack("[{ss ss}]", "type", "assert-table-uuid", "uuid", table->uuid);

	if (pins_snapshot && !mutant(COMMITS_UNCONDITIONALLY))
		json_array_append_new(requirements,
				      json_pack("{ss ss so}", "type", "assert-ref-snapshot-id", "ref", "main",
						"snapshot-id",
						current == NO_SNAPSHOT ? json_null() : json_integer(current)));
	return json_pack("{so s[]}", "requirements", requirements, "updates");
}

void table_add_update(json_t *request, json_t *update)
{
	json_array_append_new(json_object_get(request, "updates"), update);
}

void table_make_prefix(const struct channel *ch, enum table_file kind, char ret[TABLE_PREFIX_BYTES])
{
	const char *series = ch->next.series;

	(void)snprintf(ret, TABLE_PREFIX_BYTES, "%.8s-%.4s-%.4s-%04d-", series, series + 8, series + 12, (int)kind);
}

int table_read_list(struct channel *ch, const char *url, struct manifest_list *list)
{
	char why[MANIFEST_WHY_BYTES];
	struct buf content;

	buf_init(&content, MANIFEST_BYTES_MAX);
	int err = ch->ports.buckets->calls->get(ch->ports.buckets, url, &content, NULL, ch->why);

	if (err == OK && !manifest_list_read(bytes_of_buf(&content), list, why)) {
		(void)snprintf(ch->why, sizeof ch->why, "the manifest list %.300s cannot be read: %s", url, why);
		err = E_BAD;
	}
	buf_release(&content);
	return err;
}

/* ---- creating ---- */

/* NULL: the columns have no such timestamp. */
static json_t *make_spec(const struct channel_settings *settings, const json_t *columns)
{
	const char *transform = settings->partition == PARTITION_BY_HOUR ? "hour" : "day";

	if (settings->partition == PARTITION_BY_NONE)
		return json_pack("{si s[]}", "spec-id", 0, "fields");
	for (size_t i = 0; i < json_array_size(columns); i++) {
		json_t *column = json_array_get(columns, i);
		struct str type = json_member_str(column, "type");

		if (!str_is(json_member_str(column, "name"), settings->partition_column))
			continue;
		if (!str_is(type, "timestamptz") && !str_is(type, "timestamp"))
			return NULL;
		return json_pack("{si s[{sO si ss++ ss}]}", "spec-id", 0, "fields", "source-id",
				 json_object_get(column, "id"), "field-id", FIRST_PARTITION_FIELD_ID, "name",
				 settings->partition_column, "_", transform, "transform", transform);
	}
	return NULL;
}

static json_t *make_properties(const struct channel_settings *settings)
{
	json_t *properties = json_pack("{ss}", "format-version", "2");

	/* Each commit makes the catalog write a metadata file, which nobody else would delete. */
	if (settings->maintains_table)
		json_object_set_new(properties, "write.metadata.delete-after-commit.enabled", json_string("true"));
	return properties;
}

static int create_table(struct channel *ch)
{
	struct table_columns columns;
	json_t *metadata = NULL;

	if (table_of(ch)->metadata)
		return OK;
	int err = rows_make_columns(ch, &columns);

	if (err != OK)
		return err;
	json_t *spec = make_spec(ch->settings, columns.fields);

	if (!spec) {
		json_decref(columns.fields);
		return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE,
				     "the table is to be partitioned by %s, and the records' schema has no timestamp "
				     "of that name at its top level",
				     ch->settings->partition_column);
	}
	json_t *request = json_pack("{s{ss si so} so so}", "schema", "type", "struct", "schema-id", 0, "fields",
				    columns.fields, "partition-spec", spec, "properties",
				    make_properties(ch->settings));

	err = ch->ports.catalog->calls->create(ch->ports.catalog, request, &metadata, ch->why);
	json_decref(request);
	/* Also a conflict is reported: it lasts if the name is that of a view. */
	if (err != OK)
		return status_fail_port(ch, CONCERN_COMMIT, CHANNEL_CATALOG_UNAVAILABLE, err);
	ch->ports.host->log(ch->ports.host, "the table is created", json_member_str(metadata, "location").p, NULL);
	return table_adopt(ch, metadata);
}

/* ---- columns ---- */

static struct table_columns get_columns(const struct table *table)
{
	return (struct table_columns){ json_object_get(metadata_get_schema(table->metadata), "fields"),
				       (int32_t)metadata_get_number(table->metadata, "last-column-id", 0) };
}

static json_t *make_schema_request(const struct channel *ch, const struct table_columns *columns)
{
	const struct table *table = table_of(ch);
	const json_t *schemas = json_object_get(table->metadata, "schemas");
	json_t *request = table_begin_request(ch, false);
	json_t *schema = json_copy(metadata_get_schema(table->metadata));
	int64_t id = 0;

	/* Two writers would otherwise give one field id to different columns. */
	json_array_append_new(json_object_get(request, "requirements"),
			      json_pack("{ss sO}", "type", "assert-current-schema-id", "current-schema-id",
					json_object_get(schema, "schema-id")));
	json_array_append_new(json_object_get(request, "requirements"),
			      json_pack("{ss si}", "type", "assert-last-assigned-field-id", "last-assigned-field-id",
					get_columns(table).last_id));
	for (size_t i = 0; i < json_array_size(schemas); i++) {
		int64_t used = metadata_get_number(json_array_get(schemas, i), "schema-id", 0);

		if (used >= id && used < INT32_MAX)
			id = used + 1;
	}
	json_object_set_new(schema, "schema-id", json_integer(id));
	json_object_set_new(schema, "fields", names_strip_columns(columns->fields));
	table_add_update(request, json_pack("{ss so si}", "action", "add-schema", "schema", schema, "last-column-id",
					    columns->last_id));
	table_add_update(request, json_pack("{ss si}", "action", "set-current-schema", "schema-id", -1));
	return request;
}

/* OK also if the table now has other columns than these, by someone else's change. The caller looks again. */
static int change_columns(struct channel *ch, const struct table_columns *columns)
{
	struct table *table = table_of(ch);
	json_t *request = make_schema_request(ch, columns);
	json_t *before = json_incref(get_columns(table).fields);
	int32_t last_id = get_columns(table).last_id;
	int err = E_AGAIN;

	for (unsigned failures = 0; err == E_AGAIN; failures++) {
		struct stored stored = { 0 };
		json_t *metadata = NULL;
		int result = ch->ports.catalog->calls->commit(ch->ports.catalog, request, &metadata, ch->why);

		json_decref(metadata);
		if (result != OK)
			(void)status_fail_port(ch, CONCERN_COMMIT, CHANNEL_CATALOG_UNAVAILABLE, result);
		err = load_table(ch, true, &stored);
		if (err == OK && (!table->metadata || !delivery_is_current(ch, &stored)))
			err = E_CONFLICT;
		stored_release(&stored);
		if (err == OK && json_equal(get_columns(table).fields, before) && get_columns(table).last_id == last_id)
			err = E_AGAIN;
		/* A catalog that accepts the change and does not make it must not be asked in a tight loop. */
		if (err == E_AGAIN && result == OK)
			(void)status_refuse(ch, CONCERN_COMMIT, CHANNEL_CATALOG_UNAVAILABLE,
					    "the catalog has not applied a change of the schema");
		if (err == E_AGAIN && channel_back_off(ch, failures) != OK)
			err = E_CLOSED;
	}
	if (err == OK)
		status_clear(ch, CONCERN_COMMIT);
	json_decref(before);
	json_decref(request);
	return err;
}

/* The table may be someone else's, or someone may have dropped one of them. */
static int ensure_own_columns(struct channel *ch)
{
	for (;;) {
		struct table_columns columns = get_columns(table_of(ch));

		columns.fields = names_list_columns(table_of(ch)->metadata, &ch->next);
		bool has_added = rows_add_own_columns(ch, &columns);
		int err = has_added ? change_columns(ch, &columns) : OK;

		json_decref(columns.fields);
		if (err != OK || !has_added)
			return err;
	}
}

/*
 * Whether the column of generations was dropped and added again. The earlier rows are null in the new column, and would
 * be taken for rows of the oldest generation.
 */
static bool has_dropped_generations(const json_t *metadata)
{
	const json_t *schemas = json_object_get(metadata, "schemas"), *id = NULL;

	for (size_t i = 0; i < json_array_size(schemas); i++) {
		const json_t *fields = json_object_get(json_array_get(schemas, i), "fields");

		for (size_t k = 0; k < json_array_size(fields); k++) {
			const json_t *field = json_array_get(fields, k);

			if (!str_is(json_member_str(field, "name"), ROWS_GENERATION_COLUMN))
				continue;
			if (id && !json_equal(id, json_object_get(field, "id")))
				return true;
			id = json_object_get(field, "id");
		}
	}
	return false;
}

static int bind_table(struct channel *ch)
{
	struct table *table = table_of(ch);
	struct destination *destination = ch->destination;

	(void)snprintf(table->uuid, sizeof table->uuid, "%s", json_member_str(table->metadata, "table-uuid").p);
	int err = ensure_own_columns(ch);

	if (err != OK)
		return err;
	if (ch->next.generation > 0 && has_dropped_generations(table->metadata)) {
		undone_give_up(&ch->base);
		undone_give_up(&ch->next);
	}
	/* The finished files have the partition values of the old spec, and all files share one manifest. */
	if (table->files_n > 0 && !json_equal(table->spec, metadata_get_spec(table->metadata)))
		return E_CONFLICT;
	if (!metadata_read_partitioning(table->metadata, &destination->partition, &destination->partition_column_id,
					ch->why))
		return refuse_table(ch);
	json_decref(table->schema);
	json_decref(table->spec);
	table->schema = json_incref(metadata_get_schema(table->metadata));
	table->spec = json_incref(metadata_get_spec(table->metadata));
	destination->has_owners_columns = metadata_was_made_without(table->metadata, ROWS_OFFSET_COLUMN);
	destination->has_identifiers = json_array_size(json_object_get(table->schema, "identifier-field-ids")) > 0;
	struct table_columns columns = { names_list_columns(table->metadata, &ch->next), get_columns(table).last_id };

	err = rows_set_columns(ch, &columns);
	json_decref(columns.fields);
	return err;
}

static int evolve_table(struct channel *ch, const struct table_columns *wanted)
{
	struct table *table = table_of(ch);
	struct table_columns present = get_columns(table);

	/* The new ids follow those of the bound schema, and would collide with any that were given out since. */
	if (present.last_id != ch->rows.last_id || !json_equal(table->schema, metadata_get_schema(table->metadata)))
		return bind_table(ch);
	struct table_columns columns = { rows_merge_columns(present.fields, wanted->fields), wanted->last_id };
	int err = change_columns(ch, &columns);

	json_decref(columns.fields);
	if (err != OK)
		return err;
	ch->ports.host->log(ch->ports.host, "the table has new or wider columns", NULL, NULL);
	return bind_table(ch);
}

static void free_table(struct destination *destination)
{
	struct table *table = (struct table *)destination;

	json_decref(table->metadata);
	json_decref(table->schema);
	json_decref(table->spec);
	table_forget_freed(table);
	mem_free(table->freed);
	mem_free(table->files);
	mem_free(table);
}

struct destination *iceberg_destination_new(void)
{
	static const struct destination_calls calls = {
		.load = load_table,
		.inherit = table_inherit,
		.note_replacement = table_note_replacement,
		.prepare = create_table,
		.check_takeover = table_check_sink,
		.check_expired = writers_check_expired,
		.bind = bind_table,
		.evolve = evolve_table,
		.add_file = table_add_file,
		.commit = table_commit,
		.end_delivery = table_end_delivery,
		.maintain = table_maintain,
		.free = free_table,
	};
	struct table *table = mem_alloc(sizeof *table);

	table->destination = (struct destination){ .calls = &calls, .files_max = FILES_MAX };
	return &table->destination;
}
