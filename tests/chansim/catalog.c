/* catalog.c - a REST catalog with one table, and another engine that works on that table. See world.h. */
#include <stdio.h>

#include "auth/json.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/iceberg/metadata.h"
#include "lake/manifest.h"
#include "world.h"

#define PROGRESS_KEY "moldau.channel.orders"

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

static void set_current(int64_t id)
{
	json_object_set_new(world.table, "current-snapshot-id", json_integer(id));
	json_object_set_new(world.table, "refs",
			    json_pack("{s{sI ss}}", "main", "snapshot-id", (json_int_t)id, "type", "branch"));
}

static void add_snapshot(json_t *snapshot)
{
	struct str text = metadata_get_progress(snapshot, PROGRESS_KEY);
	char why[CHANNEL_WHY_BYTES];
	struct progress progress;

	json_array_append_new(json_object_get(world.table, "snapshots"), json_deep_copy(snapshot));
	json_object_set_new(world.table, "last-sequence-number", json_integer(get_number(snapshot, "sequence-number")));
	if (text.len < 0)
		return;
	trace("snapshot %s", text.p);
	must(progress_read(text, &progress, why));
	world.last_number = progress.number;
	memcpy(world.series, progress.series, sizeof world.series - 1);
	world.has_progress = true;
	world.awaits_commit = false;
	progress_release(&progress);
}

static void remove_snapshot(int64_t id)
{
	json_t *snapshots = json_object_get(world.table, "snapshots");

	if (id == get_number(world.table, "current-snapshot-id"))
		fail("READABLE", "the current snapshot has expired");
	for (size_t i = json_array_size(snapshots); i-- > 0;)
		if (get_number(json_array_get(snapshots, i), "snapshot-id") == id)
			json_array_remove(snapshots, i);
}

static void add_schema(const json_t *update)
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

static void apply_update(const json_t *update)
{
	struct str action = json_member_str(update, "action");
	const json_t *ids = json_object_get(update, "snapshot-ids");

	if (str_is(action, "add-snapshot"))
		add_snapshot(json_object_get(update, "snapshot"));
	else if (str_is(action, "set-snapshot-ref"))
		set_current(get_number(update, "snapshot-id"));
	else if (str_is(action, "set-properties"))
		json_object_update(json_object_get(world.table, "properties"), json_object_get(update, "updates"));
	else if (str_is(action, "add-schema"))
		add_schema(update);
	else
		must(str_is(action, "set-current-schema") || str_is(action, "remove-snapshots"));
	for (size_t i = 0; i < json_array_size(ids); i++)
		remove_snapshot(json_integer_value(json_array_get(ids, i)));
}

int catalog_apply(const json_t *request)
{
	const json_t *requirements = json_object_get(request, "requirements");
	const json_t *updates = json_object_get(request, "updates");
	const json_t *snapshot = json_object_get(json_array_get(updates, 0), "snapshot");

	if (!world.table)
		return E_NOENT;
	for (size_t i = 0; i < json_array_size(requirements); i++)
		if (!holds(json_array_get(requirements, i)))
			return E_CONFLICT;
	/* Only some catalogs have this rule, so nothing may rely on it but what a rollback makes of a late commit. */
	if (snapshot && world.was_rolled_back &&
	    get_number(snapshot, "sequence-number") <= get_number(world.table, "last-sequence-number"))
		return E_BAD;
	for (size_t i = 0; i < json_array_size(updates); i++)
		apply_update(json_array_get(updates, i));
	if (snapshot)
		check_snapshot(snapshot, NULL, world.committed_files);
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
	world.last_number = 0;
	world.table = json_pack("{si so so si si s[o] si s[o] si s{} s[] si}", "format-version", 2, "table-uuid",
				json_sprintf("table-%u", world.tables_made), "location",
				json_sprintf("s3://lake/table-%u", world.tables_made), "last-sequence-number", 0,
				"last-column-id", 100, "schemas", json_deep_copy(json_object_get(request, "schema")),
				"current-schema-id", 0, "partition-specs",
				json_deep_copy(json_object_get(request, "partition-spec")), "default-spec-id", 0,
				"properties", "snapshots", "current-snapshot-id", NO_SNAPSHOT);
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

/* ---- another engine ---- */

static const json_t *get_current(void)
{
	return metadata_find_snapshot(world.table, get_number(world.table, "current-snapshot-id"));
}

static void store_file(char url[OBJECT_URL_BYTES], const char *kind, int64_t id, struct buf *content)
{
	(void)snprintf(url, OBJECT_URL_BYTES, "%s/%s-%lld", json_member_str(world.table, "location").p, kind,
		       (long long)id);
	bucket_store(url, bytes_of_buf(content));
	buf_reset(content);
}

/* Rewrites all rows into one file, or only commits the same manifests again. */
void engine_compact(void)
{
	const json_t *parent = get_current();
	char url[OBJECT_URL_BYTES], why[MANIFEST_WHY_BYTES];
	struct manifest_list list = { 0 };
	struct buf content;

	if (!parent)
		return;
	struct snapshot_identity identity = { (int64_t)(rng_next(&world.rng) >> 2) + 1,
					      get_number(world.table, "last-sequence-number") + 1,
					      get_number(parent, "snapshot-id") };
	const struct object *old = bucket_find(json_member_str(parent, "manifest-list").p);

	buf_init(&content, INT32_MAX);
	check_snapshot(parent, &content, NULL);
	if (content.len > 0 && one_in(2)) {
		struct data_file file =
			{ url, (int64_t)content.len, .statistics = { .rows = (int64_t)content.len / 8 } };
		struct manifest_file entry = { 0 };

		store_file(url, "other/data", identity.id, &content);
		manifest_write(&(struct manifest_layout){ metadata_get_schema(world.table),
							  metadata_get_spec(world.table) },
			       &file, 1, &content, &entry);
		store_file(url, "other/manifest", identity.id, &content);
		entry.path = mem_strdup(url, strlen(url));
		entry.sequence = entry.min_sequence = identity.sequence;
		entry.added_snapshot_id = identity.id;
		vector_push(list.v, list.n, list.capacity, entry);
	} else if (old) {
		must(manifest_list_read((struct bytes){ old->bytes, (int32_t)old->len }, &list, why));
	}
	buf_reset(&content);
	manifest_list_write(list.v, list.n, &identity, &content);
	store_file(url, "other/list", identity.id, &content);
	json_t *snapshot = json_pack("{sI sI sI sI ss s{ss}}", "snapshot-id", (json_int_t)identity.id,
				     "parent-snapshot-id", (json_int_t)identity.parent_id, "sequence-number",
				     (json_int_t)identity.sequence, "timestamp-ms",
				     (json_int_t)(START_WALL_MS + world.now_ms), "manifest-list", url, "summary",
				     "operation", "replace");

	add_snapshot(snapshot);
	set_current(identity.id);
	trace("another engine commits %zu manifests", list.n);
	json_decref(snapshot);
	manifest_list_release(&list);
	buf_release(&content);
}

void engine_expire(void)
{
	json_t *snapshots = json_object_get(world.table, "snapshots");
	json_t *current = json_deep_copy(get_current());

	/* With the snapshots of a rollback goes every trace of it, so its rows stay deleted, as the manual says. */
	if (current && !world.awaits_commit) {
		trace("another engine expires all snapshots but the current one");
		if (one_in(2))
			json_object_del(current, "parent-snapshot-id");
		json_array_clear(snapshots);
		json_array_append(snapshots, current);
		world.was_expired_by_others = true;
	}
	json_decref(current);
}

/* To an ancestor that the channel has made. One before all of those would be a table without its progress. */
void engine_roll_back(void)
{
	const json_t *snapshot = get_current(), *target = NULL;

	for (uint32_t steps = 1 + draw(5); snapshot && steps > 0; steps--) {
		snapshot = metadata_find_snapshot(world.table, get_number(snapshot, "parent-snapshot-id"));
		if (metadata_get_progress(snapshot, PROGRESS_KEY).len >= 0)
			target = snapshot;
	}
	if (!target)
		return;
	trace("rollback to %s", metadata_get_progress(target, PROGRESS_KEY).p);
	set_current(get_number(target, "snapshot-id"));
	world.was_rolled_back = world.awaits_commit = true;
}

void engine_add_column(void)
{
	json_t *schema = json_deep_copy(metadata_get_schema(world.table));
	int id = (int)get_number(world.table, "last-column-id") + 1;

	json_object_set_new(schema, "schema-id",
			    json_integer((json_int_t)json_array_size(json_object_get(world.table, "schemas"))));
	json_array_append_new(json_object_get(schema, "fields"),
			      json_pack("{si so sb ss}", "id", id, "name", json_sprintf("other%d", id),
					"required", false, "type", "long"));
	json_t *update = json_pack("{so si}", "schema", schema, "last-column-id", id);

	add_schema(update);
	json_decref(update);
}
