/* columns.c - the columns that a channel adds to each row, and how they join those of the values. See rows.h. */
#include "auth/json.h"
#include "base/assert.h"
#include "base/strings.h"
#include "channel/channel_in.h"
#include "schema/column_default.h"

#define HEADER_IDS 3			/* the list's element, and its two fields */
#define TYPE_COLUMN "kafka_value_type"
#define KEY_COLUMN "kafka_key_fields"

/* In the order in which rows.c writes them. Iceberg reserves names such as _partition for itself. */
enum own_column { OWN_PARTITION, OWN_OFFSET, OWN_TIMESTAMP, OWN_KEY, OWN_HEADERS, OWN_TOMBSTONE, OWN_VALUE };

static const char *const own_names[] = {
	ROWS_PARTITION_COLUMN,
	ROWS_OFFSET_COLUMN,
	ROWS_TIMESTAMP_COLUMN,
	"kafka_key",
	"kafka_headers",
	"kafka_tombstone",
	"kafka_value",
};

static size_t count_own_columns(const struct channel *ch)
{
	return ch->settings->converter == CONVERTER_SCHEMA ? OWN_VALUE : OWN_VALUE + 1;
}

static json_t *make_field(int32_t id, const char *name, json_t *type)
{
	return json_pack("{si ss sb so}", "id", id, "name", name, "required", false, "type", type);
}

/* Nested fields get the ids from first_id on. */
static json_t *make_own_type(const struct channel *ch, enum own_column column, int32_t first_id)
{
	static const char *const primitives[] = { "int", "long", "timestamptz", "binary", NULL, "boolean" };

	if (column == OWN_VALUE)
		return json_string(ch->settings->converter == CONVERTER_BYTES ? "binary" : "string");
	if (column != OWN_HEADERS)
		return json_string(primitives[column]);
	return json_pack("{ss si sb s{ss s[oo]}}", "type", "list", "element-id", first_id, "element-required", false,
			 "element", "type", "struct", "fields", make_field(first_id + 1, "key", json_string("string")),
			 make_field(first_id + 2, "value", json_string("binary")));
}

static json_t *find_field(const json_t *fields, const char *name)
{
	json_t *renamed = NULL, *other_case = NULL;

	for (size_t i = 0; i < json_array_size(fields); i++) {
		json_t *field = json_array_get(fields, i);

		if (str_is(json_member_str(field, "name"), name))
			return field;
		if (json_object_get(json_object_get(field, COLUMN_FORMER_NAMES), name))
			renamed = field;
		if (str_is_nocase(json_member_str(field, "name"), name))
			other_case = field;
	}
	return other_case ? other_case : renamed;
}

bool rows_add_own_columns(const struct channel *ch, struct table_columns *columns)
{
	size_t before = json_array_size(columns->fields);

	for (enum own_column column = 0; column < count_own_columns(ch); column++) {
		if (find_field(columns->fields, own_names[column]))
			continue;
		int32_t id = ++columns->last_id;

		json_array_append_new(columns->fields,
				      make_field(id, own_names[column], make_own_type(ch, column, id + 1)));
		if (column == OWN_HEADERS)
			columns->last_id += HEADER_IDS;
	}
	/* Offsets alone no longer tell the rows apart, nor their order. */
	bool repeats_offsets = ch->next.undone_rows || (ch->next.first_generation > 0 && ch->next.generation > 0);

	if (repeats_offsets && ch->settings->is_iceberg && !find_field(columns->fields, ROWS_GENERATION_COLUMN))
		json_array_append_new(columns->fields,
				      make_field(++columns->last_id, ROWS_GENERATION_COLUMN, json_string("long")));
	return json_array_size(columns->fields) > before;
}

int rows_make_columns(struct channel *ch, struct table_columns *ret)
{
	struct decoder *decoder = ch->ports.decoder;

	if (ch->settings->converter == CONVERTER_SCHEMA) {
		int err = decoder->calls->first_columns(decoder, ret, ch->why);

		if (err == E_BAD)
			return status_fail(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE);
		if (err != OK)
			return status_fail(ch, CONCERN_REGISTRY, CHANNEL_REGISTRY_UNAVAILABLE);
		status_clear(ch, CONCERN_REGISTRY);
	} else {
		*ret = (struct table_columns){ json_array(), 0 };
	}
	(void)rows_add_own_columns(ch, ret);
	return OK;
}

/* A table that was made before the topic's first schema gets that one's columns in any case. */
bool rows_may_evolve(const struct channel *ch)
{
	return ch->settings->may_evolve || ch->rows.value_columns_n == 0;
}

void rows_add_type_column(struct table_columns *columns)
{
	json_array_append_new(columns->fields, make_field(++columns->last_id, TYPE_COLUMN, json_string("string")));
}

void rows_wrap_key_columns(const struct channel *ch, struct table_columns *columns)
{
	json_t *type = json_pack("{ss so}", "type", "struct", "fields", columns->fields);
	json_t *column = json_copy(ch->rows.key_column);

	if (column)
		json_object_set_new(column, "type", type);
	else
		column = make_field(++columns->last_id, KEY_COLUMN, type);
	columns->fields = json_pack("[o]", column);
}

static ptrdiff_t find_index(const json_t *fields, json_int_t id)
{
	for (size_t i = 0; i < json_array_size(fields); i++)
		if (json_integer_value(json_object_get(json_array_get(fields, i), "id")) == id)
			return (ptrdiff_t)i;
	return -1;
}

json_t *rows_merge_columns(const json_t *columns, const json_t *wanted)
{
	json_t *merged = json_deep_copy(columns);

	for (size_t i = 0; i < json_array_size(wanted); i++) {
		json_t *field = json_array_get(wanted, i);
		ptrdiff_t at = find_index(merged, json_integer_value(json_object_get(field, "id")));

		if (at >= 0)
			json_array_set(merged, (size_t)at, field);
		else
			json_array_append(merged, field);
	}
	return merged;
}

static bool is_header_type(const json_t *type)
{
	const json_t *fields = json_object_get(json_object_get(type, "element"), "fields");

	return json_array_size(fields) == 2 && str_is(json_member_str(json_array_get(fields, 0), "type"), "string") &&
	       str_is(json_member_str(json_array_get(fields, 1), "type"), "binary");
}

/* A row has no types, so the bytes of an offset would be taken for whatever the table's column says. */
static bool has_own_type(const struct channel *ch, enum own_column column, const json_t *field)
{
	json_t *type = json_object_get(field, "type");

	if (column == OWN_HEADERS)
		return is_header_type(type);
	/* Athena has no other kind of timestamp. */
	if (column == OWN_TIMESTAMP && str_is(json_member_str(field, "type"), "timestamp"))
		return true;
	json_t *own = make_own_type(ch, column, 0);
	bool is_same = json_equal(own, type);

	json_decref(own);
	return is_same;
}

static int check_own_columns(struct channel *ch, const json_t *fields)
{
	for (enum own_column column = 0; column < count_own_columns(ch); column++)
		if (!has_own_type(ch, column, find_field(fields, own_names[column])))
			return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE,
					     "the column %s is not of the type that the channel writes",
					     own_names[column]);
	return OK;
}

/* Every record would otherwise become a dead letter, with its good rows. */
static int check_value_columns(struct channel *ch, const json_t *fields)
{
	for (size_t i = 0; ch->settings->converter != CONVERTER_SCHEMA && i < json_array_size(fields); i++) {
		const json_t *field = json_array_get(fields, i);

		if (json_object_get(field, "write-default"))
			continue;
		if (json_is_true(json_object_get(field, "required")))
			return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE,
					     "the column %s is required, and a channel without a schema has no value "
					     "for it",
					     json_string_value(json_object_get(field, "name")));
	}
	return OK;
}

static void find_time_column(struct channel *ch)
{
	struct rows *rows = &ch->rows;

	rows->time_column = -1;
	if (ch->destination->partition == PARTITION_BY_NONE)
		return;
	rows->time_column = find_index(rows->columns, ch->destination->partition_column_id);
	must(rows->time_column >= 0);
}

/* NULL: the table has no such column, or one of values has the name. */
static json_t *find_own_field(const json_t *fields, const char *name, const char *kind)
{
	json_t *field = find_field(fields, name);
	const json_t *type = json_object_get(field, "type");

	if (json_is_object(type))
		type = json_object_get(type, "type");
	return str_is(str_of(json_string_value(type)), kind) ? field : NULL;
}

/* Appends the channel's own columns to `own`, in the order of a row, and all others to `values`. */
static void sort_columns(struct channel *ch, const json_t *fields, json_t *own, json_t *values)
{
	struct rows *rows = &ch->rows;
	json_t *type_column = find_own_field(fields, TYPE_COLUMN, "string");
	json_t *generation_column = find_own_field(fields, ROWS_GENERATION_COLUMN, "long");

	rows->has_generation_column = generation_column != NULL;
	rows->has_type_column = type_column != NULL;
	rows->lacks_type_column = !find_field(fields, TYPE_COLUMN);
	rows->key_column = find_own_field(fields, KEY_COLUMN, "struct");
	for (enum own_column column = 0; column < count_own_columns(ch); column++)
		json_array_append(own, find_field(fields, own_names[column]));
	if (generation_column)
		json_array_append(own, generation_column);
	if (type_column)
		json_array_append(own, type_column);
	if (rows->key_column)
		json_array_append(own, rows->key_column);
	for (size_t i = 0; i < json_array_size(fields); i++) {
		json_t *field = json_array_get(fields, i);

		if (find_index(own, json_integer_value(json_object_get(field, "id"))) < 0)
			json_array_append(values, field);
	}
	rows->value_columns_n = json_array_size(values);
}

static void bind_keys(struct channel *ch, const struct table_columns *columns)
{
	const json_t *column = ch->rows.key_column;
	const json_t *type = json_object_get(column, "type");
	json_t *fields = column ? json_incref(json_object_get(type, "fields")) : json_array();
	/* Who has asked for the keys gets their first columns in any case. */
	bool may_evolve = ch->settings->may_evolve || (!column && ch->settings->key_converter == KEYS_BY_SCHEMA);

	/* The catalog would refuse a second column of that name for ever. */
	if (!column && find_field(columns->fields, KEY_COLUMN))
		may_evolve = false;
	ch->ports.key_decoder->calls->set_columns(ch->ports.key_decoder,
						  &(struct table_columns){ fields, columns->last_id }, may_evolve);
	json_decref(fields);
}

static void bind_decoders(struct channel *ch, const struct table_columns *columns, json_t *values)
{
	buf_reset(&ch->rows.absent_values);
	json_decref(ch->rows.relaxed_columns);
	ch->rows.relaxed_columns = json_array();
	for (size_t i = 0; i < json_array_size(values); i++) {
		json_t *column = json_array_get(values, i);
		bool has_default = column_default_put(column, &ch->rows.absent_values);

		if (has_default || !json_is_true(json_object_get(column, "required")))
			continue;
		column = json_copy(column);
		json_object_set_new(column, "required", json_false());
		json_array_append_new(ch->rows.relaxed_columns, column);
	}
	if (ch->settings->converter == CONVERTER_SCHEMA)
		ch->ports.decoder->calls->set_columns(ch->ports.decoder,
						      &(struct table_columns){ values, columns->last_id },
						      rows_may_evolve(ch));
	if (ch->ports.key_decoder)
		bind_keys(ch, columns);
}

int rows_set_columns(struct channel *ch, const struct table_columns *columns)
{
	struct rows *rows = &ch->rows;
	int err = check_own_columns(ch, columns->fields);

	must(ch->files.open_n == 0);
	if (err != OK)
		return err;
	json_t *all = json_array(), *values = json_array();

	sort_columns(ch, columns->fields, all, values);
	json_array_extend(all, values);
	if (!rows->schema || !json_equal(all, rows->columns) || columns->last_id != rows->last_id) {
		parquet_schema_free(rows->schema);
		rows->schema = parquet_schema_new(all, ch->settings->compression, ch->why);
		if (rows->schema)
			bind_decoders(ch, columns, values);
	}
	if (rows->schema)
		err = check_value_columns(ch, values);
	json_decref(values);
	json_decref(rows->columns);
	rows->columns = all;
	rows->last_id = columns->last_id;
	rows->version++;
	if (!rows->schema)
		return status_fail(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_UNUSABLE);
	find_time_column(ch);
	return err;
}
