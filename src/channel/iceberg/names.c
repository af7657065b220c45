/*
 * names.c - follows a table's columns by their field ids when its owner renames them. See table.h.
 *
 * The former names come from the table's earlier schemas, and from its name mapping, which Iceberg's sink also reads.
 * An engine may remove earlier schemas, so the progress keeps them too, as an object: { FIELD ID: { NAME: true } }.
 */
#include "auth/json.h"
#include "channel/iceberg/metadata.h"
#include "channel/iceberg/table.h"

struct naming {
	json_t *present;		/* an index of the current schema's columns */
	json_t *former;
};

/* Works on a type, a column, an entry of the name mapping, or an array of those. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as jansson parses */
static void visit_columns(json_t *node, void (*on_column)(struct naming *, json_t *), struct naming *naming)
{
	static const char *const inner[] = { "type", "fields", "element", "key", "value" };

	for (size_t i = 0; i < json_array_size(node); i++) {
		on_column(naming, json_array_get(node, i));
		visit_columns(json_array_get(node, i), on_column, naming);
	}
	for (size_t i = 0; json_is_object(node) && i < sizeof inner / sizeof *inner; i++)
		visit_columns(json_object_get(node, inner[i]), on_column, naming);
}

static int64_t get_id(const json_t *column)
{
	return metadata_get_number(column, "id", -1);
}

static void note_present(struct naming *naming, json_t *column)
{
	metadata_index_put(naming->present, get_id(column), column);
}

static void add_name(struct naming *naming, int64_t id, const json_t *name)
{
	const json_t *column = metadata_index_get(naming->present, id);

	if (!column || !json_is_string(name) || json_equal(json_object_get(column, "name"), name))
		return;
	json_t *names = json_object();

	json_object_update(names, metadata_index_get(naming->former, id));
	json_object_set_new(names, json_string_value(name), json_true());
	metadata_index_put(naming->former, id, names);
	json_decref(names);
}

static void note_earlier(struct naming *naming, json_t *column)
{
	add_name(naming, get_id(column), json_object_get(column, "name"));
}

static void note_mapped(struct naming *naming, json_t *entry)
{
	const json_t *names = json_object_get(entry, "names");

	for (size_t i = 0; i < json_array_size(names); i++)
		add_name(naming, metadata_get_number(entry, "field-id", -1), json_array_get(names, i));
}

static void attach_names(struct naming *naming, json_t *column)
{
	json_t *names = metadata_index_get(naming->former, get_id(column));

	if (names)
		json_object_set(column, COLUMN_FORMER_NAMES, names);
}

static void detach_names(struct naming *naming, json_t *column)
{
	(void)naming;
	json_object_del(column, COLUMN_FORMER_NAMES);
}

json_t *names_list_columns(const json_t *table, struct progress *progress)
{
	struct str text = json_member_str(json_object_get(table, "properties"), "schema.name-mapping.default");
	json_t *mapping = text.len > 0 ? json_loadb(text.p, (size_t)text.len, 0, NULL) : NULL;
	json_t *columns = json_deep_copy(json_object_get(metadata_get_schema(table), "fields"));
	struct naming naming = { json_object(), json_object() };

	json_object_update(naming.former, progress->former_names);
	visit_columns(columns, note_present, &naming);
	visit_columns(json_object_get(table, "schemas"), note_earlier, &naming);
	visit_columns(mapping, note_mapped, &naming);
	visit_columns(columns, attach_names, &naming);
	if (json_object_size(naming.former) > 0) {
		json_decref(progress->former_names);
		progress->former_names = json_incref(naming.former);
	}
	json_decref(naming.present);
	json_decref(naming.former);
	json_decref(mapping);
	return columns;
}

json_t *names_strip_columns(const json_t *columns)
{
	json_t *copy = json_deep_copy(columns);

	visit_columns(copy, detach_names, NULL);
	return copy;
}
