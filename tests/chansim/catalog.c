/* catalog.c - a REST catalog with one table. See world.h. */
#include <stdio.h>

#include "auth/json.h"
#include "base/assert.h"
#include "base/strings.h"
#include "channel/iceberg/metadata.h"
#include "world.h"

static int64_t get_number(const json_t *object, const char *name)
{
	return metadata_get_number(object, name, NO_SNAPSHOT);
}

static bool holds(const json_t *requirement)
{
	struct str type = json_member_str(requirement, "type");

	if (str_is(type, "assert-table-uuid"))
		return str_eq(json_member_str(requirement, "uuid"), json_member_str(world.table, "table-uuid"));
	if (str_is(type, "assert-ref-snapshot-id"))
		return get_number(requirement, "snapshot-id") == get_number(world.table, "current-snapshot-id");
	if (str_is(type, "assert-current-schema-id"))
		return get_number(requirement, "current-schema-id") == get_number(world.table, "current-schema-id");
	must(str_is(type, "assert-last-assigned-field-id"));
	return get_number(requirement, "last-assigned-field-id") == get_number(world.table, "last-column-id");
}

static void set_ref(const char *name, const char *type, int64_t id)
{
	json_object_set_new(json_object_get(world.table, "refs"), name,
			    json_pack("{sI ss}", "snapshot-id", (json_int_t)id, "type", type));
	if (strcmp(name, "main") == 0)
		json_object_set_new(world.table, "current-snapshot-id", json_integer(id));
}

void catalog_set_current(int64_t id)
{
	set_ref("main", "branch", id);
}

struct str catalog_find_progress(const json_t *snapshot)
{
	struct str text = metadata_get_progress(snapshot, "moldau.channel.orders");

	return text.len >= 0 ? text : metadata_get_progress(snapshot, "moldau.channel.renamed");
}

bool catalog_read_progress(struct progress *ret)
{
	const json_t *properties = json_object_get(world.table, "properties");
	char why[CHANNEL_WHY_BYTES];

	return progress_read(json_member_str(properties, "moldau.channel.orders"), ret, why) ||
	       progress_read(json_member_str(properties, "moldau.channel.renamed"), ret, why);
}

void catalog_add_snapshot(json_t *snapshot)
{
	int64_t next_row_id = get_number(snapshot, "first-row-id") + get_number(snapshot, "added-rows");

	json_array_append_new(json_object_get(world.table, "snapshots"), json_deep_copy(snapshot));
	json_object_set_new(world.table, "last-sequence-number", json_integer(get_number(snapshot, "sequence-number")));
	if (metadata_has_row_ids(world.table))
		json_object_set_new(world.table, "next-row-id", json_integer(next_row_id));
	if (catalog_find_progress(snapshot).len < 0)
		return;
	world.has_progress = true;
	world.awaits_commit = false;
	check_snapshot(snapshot, NULL, world.committed_files);
}

static void check_policy(const json_t *snapshot)
{
	json_t *history = metadata_list_history(world.table);
	int64_t age_ms = START_WALL_MS + world.now_ms - get_number(snapshot, "timestamp-ms");

	if ((int64_t)json_array_size(history) <= world.kept_n && !world.was_replaced)
		fail("POLICY", "the channel leaves fewer than %lld snapshots", (long long)world.kept_n);
	if (age_ms < world.kept_ms && !world.had_wrong_clock)
		fail("POLICY", "the channel expires a snapshot after %lld ms", (long long)age_ms);
	json_decref(history);
}

static void remove_snapshot(int64_t id)
{
	json_t *snapshots = json_object_get(world.table, "snapshots"), *ref;
	const char *name;

	json_object_foreach(json_object_get(world.table, "refs"), name, ref)
		if (get_number(ref, "snapshot-id") == id)
			fail("READABLE", "the snapshot of %s has expired", name);
	for (size_t i = json_array_size(snapshots); i-- > 0;) {
		const json_t *snapshot = json_array_get(snapshots, i);

		if (get_number(snapshot, "snapshot-id") != id)
			continue;
		world.expired_ms = world.now_ms;
		trace("the channel expires the snapshot of sequence %lld",
		      (long long)get_number(snapshot, "sequence-number"));
		if (catalog_find_progress(snapshot).len >= 0)
			check_policy(snapshot);
		else if (metadata_get_progress(snapshot, METADATA_LETTERS_KEY).len < 0)
			world.has_expired_others = true;
		json_array_remove(snapshots, i);
	}
}

void catalog_add_schema(const json_t *update)
{
	const json_t *before = json_object_get(metadata_get_schema(world.table), "fields");
	json_t *schema = json_deep_copy(json_object_get(update, "schema"));
	const json_t *fields = json_object_get(schema, "fields");

	for (size_t i = 0; i < json_array_size(fields) || i < json_array_size(before); i++) {
		const json_t *field = json_array_get(fields, i);
		bool is_new = i >= json_array_size(before);

		if (is_new ? get_number(field, "id") <= get_number(world.table, "last-column-id") :
			     !json_equal(field, json_array_get(before, i)))
			fail("COLUMNS", "a new schema drops a column, or uses a field id again");
	}
	json_array_append_new(json_object_get(world.table, "schemas"), schema);
	json_object_set_new(world.table, "last-column-id", json_integer(get_number(update, "last-column-id")));
	json_object_set(world.table, "current-schema-id", json_object_get(schema, "schema-id"));
}

static void set_properties(json_t *properties)
{
	const char *name;
	json_t *value;

	json_object_foreach(properties, name, value)
		trace("%s = %s", name, json_string_value(value));
	json_object_update(json_object_get(world.table, "properties"), properties);
}

static void apply_update(const json_t *update)
{
	struct str action = json_member_str(update, "action");
	const json_t *ids = json_object_get(update, "snapshot-ids");

	if (str_is(action, "add-snapshot"))
		catalog_add_snapshot(json_object_get(update, "snapshot"));
	else if (str_is(action, "set-snapshot-ref"))
		set_ref(json_member_str(update, "ref-name").p, json_member_str(update, "type").p,
			get_number(update, "snapshot-id"));
	else if (str_is(action, "set-properties"))
		set_properties(json_object_get(update, "updates"));
	else if (str_is(action, "add-schema"))
		catalog_add_schema(update);
	else
		must(str_is(action, "set-current-schema") || str_is(action, "remove-snapshots"));
	/* Catalogs of Iceberg 1.8 and earlier take no more than one. */
	must(json_array_size(ids) <= 1);
	if (ids)
		remove_snapshot(json_integer_value(json_array_get(ids, 0)));
}

static bool expires_compaction(const json_t *updates)
{
	for (size_t i = 0; i < json_array_size(updates); i++) {
		const json_t *id = json_array_get(json_object_get(json_array_get(updates, i), "snapshot-ids"), 0);
		const json_t *snapshot = id ? metadata_find_snapshot(world.table, json_integer_value(id)) : NULL;

		if (str_is(metadata_get_progress(snapshot, "operation"), "replace"))
			return true;
	}
	return false;
}

static bool is_acceptable(const json_t *update)
{
	const json_t *snapshot = json_object_get(update, "snapshot");

	if (str_is(json_member_str(update, "type"), "tag"))
		return !world.refuses_tags || is_calm();
	if (!snapshot)
		return true;
	if (metadata_has_row_ids(world.table) &&
	    get_number(snapshot, "first-row-id") < get_number(world.table, "next-row-id"))
		return false;
	/* Only some catalogs have this rule, so nothing may rely on it but what a rollback makes of a late commit. */
	return !world.was_rolled_back ||
	       get_number(snapshot, "sequence-number") > get_number(world.table, "last-sequence-number");
}

int catalog_apply(const json_t *request)
{
	const json_t *requirements = json_object_get(request, "requirements");
	const json_t *updates = json_object_get(request, "updates");

	if (!world.table)
		return E_NOENT;
	for (size_t i = 0; i < json_array_size(requirements); i++)
		if (!holds(json_array_get(requirements, i)))
			return E_CONFLICT;
	for (size_t i = 0; i < json_array_size(updates); i++)
		if (!is_acceptable(json_array_get(updates, i)))
			return E_BAD;
	if (expires_compaction(updates))
		engine_log_metadata();
	for (size_t i = 0; i < json_array_size(updates); i++)
		apply_update(json_array_get(updates, i));
	return OK;
}

/* ---- the port ---- */

static int respond(struct process *p, enum fate fate, int err, json_t **ret)
{
	json_t *metadata = err == OK && fate == FATE_SERVED ? json_deep_copy(world.table) : NULL;

	err = request_end(p, fate, err);
	if (err == OK)
		*ret = metadata;
	else
		json_decref(metadata);
	return err;
}

static int load_table(struct catalog *catalog, json_t **ret, char *why)
{
	struct process *p = process_of(catalog, catalog);
	enum fate fate = request_begin(p, SERVICE_CATALOG, why);

	return respond(p, fate, world.table ? OK : E_NOENT, ret);
}

static int create_table(struct catalog *catalog, const json_t *request, json_t **ret, char *why)
{
	struct process *p = process_of(catalog, catalog);
	enum fate fate = request_begin(p, SERVICE_CATALOG, why);

	if (world.table || fate == FATE_REFUSED)
		return respond(p, fate, E_CONFLICT, ret);
	world.tables_made++;
	world.table = json_pack("{si so so si si s[o] si s[o] si s{} s[] si}", "format-version", 2, "table-uuid",
				json_sprintf("table-%u", world.tables_made), "location",
				json_sprintf("s3://lake/table-%u", world.tables_made), "last-sequence-number", 0,
				"last-column-id", 100, "schemas", json_deep_copy(json_object_get(request, "schema")),
				"current-schema-id", 0, "partition-specs",
				json_deep_copy(json_object_get(request, "partition-spec")), "default-spec-id", 0,
				"properties", "snapshots", "current-snapshot-id", NO_SNAPSHOT);
	json_object_set_new(world.table, "refs", json_object());
	if (world.kept_n > 0)
		json_object_set_new(world.table, "properties",
				    json_pack("{so so}", "history.expire.min-snapshots-to-keep",
					      json_sprintf("%lld", (long long)world.kept_n),
					      "history.expire.max-snapshot-age-ms",
					      json_sprintf("%lld", (long long)world.kept_ms)));
	trace("the table is created");
	return respond(p, fate, OK, ret);
}

static int commit_table(struct catalog *catalog, const json_t *request, json_t **ret, char *why)
{
	struct process *p = process_of(catalog, catalog);
	enum fate fate = request_begin(p, SERVICE_CATALOG, why);

	if (fate == FATE_LATE)
		bucket_add_late((struct late_request){ .kind = LATE_COMMIT, .request = json_deep_copy(request) });
	if (fate == FATE_LATE || fate == FATE_REFUSED)
		return respond(p, fate, E_IO, ret);
	return respond(p, fate, catalog_apply(request), ret);
}

const struct catalog_calls catalog_calls = { .load = load_table, .create = create_table, .commit = commit_table };
