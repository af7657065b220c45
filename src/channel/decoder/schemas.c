/* schemas.c - see schemas.h. */
#include "channel/decoder/schemas.h"

#include <stdio.h>

#include "base/strings.h"
#include "base/utf8.h"
#include "base/vector.h"
#include "os/clock_os.h"

#define SUBJECT_KEPT_MS 1000
#define ABSENCE_KEPT_MS 10000
#define FAILURE_KEPT_MS 500		/* less than a channel waits before it asks again for a value */
#define TYPE_BYTES_MAX 1000
#define BYTES_MAX ((size_t)16 << 20)
#define COLUMNS_BYTES_MAX (2 << 20)
#define BYTES_PER_COLUMNS_BYTE 16	/* jansson's tree and the projection, for the text */

_Static_assert(SCHEMA_WHY_BYTES <= CHANNEL_WHY_BYTES, "the reasons of schema/ are passed on");

uint64_t schemas_now_ms(void)
{
	return clock_os()->mono_us(clock_os()) / 1000;
}

static void forget_layouts(struct known_schema *known)
{
	for (size_t i = 0; i < known->layouts_n; i++) {
		json_decref(known->layouts[i].fields);
		projection_free(known->layouts[i].projection);
		mem_free(known->layouts[i].defect);
		mem_free(known->layouts[i].type);
	}
	mem_free(known->layouts);
	known->layouts = NULL;
	known->layouts_n = 0;
}

static void forget_schema(struct known_schema *known)
{
	forget_layouts(known);
	schema_free(known->schema);
	*known = (struct known_schema){ 0 };
}

/* moldau-schema frees no schema, so it is replaced too. */
static void forget_all(struct schemas *schemas)
{
	while (schemas->named_n > 0)
		forget_schema(&schemas->named[--schemas->named_n]);
	forget_layouts(&schemas->given);
	schemas->last_found = NULL;
	schemas->bytes = 0;
	converter_release(&schemas->converter);
}

void schemas_limit_memory(struct schemas *schemas)
{
	if (schemas->bytes > BYTES_MAX && schemas->named_n + schemas->given.layouts_n > 1)
		forget_all(schemas);
}

void schemas_release(struct schemas *schemas)
{
	forget_all(schemas);
	forget_schema(&schemas->given);
	registry_free(schemas->registry);
	mem_free(schemas->subject);
	mem_free(schemas->message);
}

/* ---- the registry ---- */

static struct schema *make_schema(struct schemas *schemas, json_t *definition, int32_t id)
{
	schemas->bytes += json_dumpb(definition, NULL, 0, JSON_COMPACT);
	return schema_new(definition, id);
}

static int replace_given(struct schemas *schemas, const json_t *latest, char *why)
{
	int32_t id = (int32_t)json_integer_value(json_object_get(latest, "id"));

	denials_note_schema(&schemas->denials, (struct schema_id){ .number = id });
	if (schemas->given.schema && schemas->given.schema->id == id)
		return OK;
	json_t *definition = registry_resolve(schemas->registry, latest, why);

	if (!definition)
		return E_AGAIN;
	if (schemas->message)
		json_object_set_new(definition, "message", json_string(schemas->message));
	forget_schema(&schemas->given);
	schemas->given.schema = make_schema(schemas, definition, id);
	return OK;
}

int schemas_update_given(struct schemas *schemas, bool must_ask, char *why)
{
	uint64_t now_ms = schemas_now_ms();

	if (schemas->source == FROM_FILE)
		return OK;
	if (schemas->given.schema && !must_ask && now_ms < schemas->given_ms + SUBJECT_KEPT_MS)
		return OK;
	json_t *latest = registry_get_version(schemas->registry, schemas->subject, 0, why);

	if (!latest)
		return registry_has_failed_definitely(schemas->registry) ? E_NOENT : E_AGAIN;
	int error = replace_given(schemas, latest, why);

	json_decref(latest);
	if (error == OK)
		schemas->given_ms = now_ms;
	return error;
}

bool schemas_find_subject(struct schemas *schemas)
{
	char why[CHANNEL_WHY_BYTES];

	if (schemas->has_subject || schemas_now_ms() < schemas->subject_known_until_ms)
		return schemas->has_subject;
	int error = schemas_update_given(schemas, true, why);

	schemas->has_subject = error == OK;
	schemas->subject_known_until_ms = schemas_now_ms() + (error == E_NOENT ? ABSENCE_KEPT_MS : FAILURE_KEPT_MS);
	return schemas->has_subject;
}

static bool has_id(const struct known_schema *known, struct schema_id id)
{
	return known->id.number == id.number && uuid_eq(&known->id.guid, &id.guid);
}

struct known_schema *schemas_find(struct schemas *schemas, struct schema_id id)
{
	if (schemas->last_found && has_id(schemas->last_found, id))
		return schemas->last_found;
	for (size_t i = 0; i < schemas->named_n; i++)
		if (has_id(&schemas->named[i], id))
			return schemas->last_found = &schemas->named[i];
	return NULL;
}

int schemas_fetch(struct schemas *schemas, struct schema_id id, struct known_schema **ret, char *why)
{
	uint64_t asked_ms = schemas_now_ms();
	json_t *found = registry_get_schema(schemas->registry, id, schemas->subject, why);
	json_t *definition = found ? registry_resolve(schemas->registry, found, why) : NULL;

	json_decref(found);
	if (!definition && !registry_has_failed_definitely(schemas->registry)) {
		denials_note_failure(&schemas->denials);
		return E_AGAIN;
	}
	if (!definition)
		return denials_note_denial(&schemas->denials, id, asked_ms) ? E_BAD : E_NOENT;
	denials_note_schema(&schemas->denials, id);
	if (schemas->named_n == SCHEMA_SLOTS)
		forget_all(schemas);
	*ret = &schemas->named[schemas->named_n++];
	**ret = (struct known_schema){ id, .schema = make_schema(schemas, definition, id.number) };
	return OK;
}

/* ---- moldau-schema ---- */

/* A program without Protobuf, or a schema that the operator has chosen, is no fault of a record. */
static bool is_setup_wrong(const struct schemas *schemas, const struct known_schema *known)
{
	const char *defect = known->schema->defect;
	bool is_chosen = schemas->source != FROM_RECORDS && known == &schemas->given;

	return defect && (is_chosen || strcmp(defect, SCHEMA_NO_PROTOBUF) == 0);
}

int schemas_run(struct schemas *schemas, struct known_schema *known, enum schema_operation operation, struct bytes in,
		struct buf *out, char *why)
{
	struct converter *converter = &schemas->converter;

	if (converter_run(converter, known->schema, operation, in, out, why))
		return OK;
	bool has_crashed = converter->process.pid == 0 && !converter->is_at_fault && !known->schema->defect;

	/* Someone may have sent the signal, so it must happen again. */
	if (has_crashed && converter_run(converter, known->schema, operation, in, out, why))
		return OK;
	return converter->is_at_fault || is_setup_wrong(schemas, known) ? E_AGAIN : E_BAD;
}

static json_t *parse_columns(const struct buf *text, char *why)
{
	json_t *fields = NULL;

	if (text->len > 0 && text->len <= COLUMNS_BYTES_MAX)
		fields = json_loadb((const char *)text->p, text->len, 0, NULL);
	if (json_is_array(fields))
		return fields;
	json_decref(fields);
	(void)snprintf(why, CHANNEL_WHY_BYTES, "the schema cannot be used: its names are too long");
	return NULL;
}

static int read_type(struct schemas *schemas, struct known_schema *known, struct bytes variant, struct layout *layout,
		     char *why)
{
	char name[TYPE_BYTES_MAX];
	struct buf text;

	buf_init(&text, SCHEMA_PAYLOAD_BYTES_MAX);
	int error = schemas_run(schemas, known, SCHEMA_TYPE, variant, &text, why);

	if (error == OK && text.len > 0) {
		struct str given = { (const char *)text.p + 1, (int32_t)text.len - 1 };

		layout->is_alternative = text.p[0];
		layout->type = mem_strdup(name, (size_t)utf8_copy_valid(given, sizeof name, name));
	}
	buf_release(&text);
	return error;
}

struct layout *schemas_get_layout(struct schemas *schemas, struct known_schema *known, uint32_t variant, char *why)
{
	struct layout layout = { .variant = variant };
	uint8_t request[SCHEMA_VARIANT_BYTES];
	struct buf text;

	for (size_t i = 0; i < known->layouts_n; i++)
		if (known->layouts[i].variant == variant)
			return &known->layouts[i];
	be32_put(request, variant);
	buf_init(&text, SCHEMA_PAYLOAD_BYTES_MAX);
	int error = schemas_run(schemas, known, SCHEMA_COLUMNS, (struct bytes){ request, sizeof request }, &text, why);

	layout.fields = error == OK ? parse_columns(&text, why) : NULL;
	schemas->bytes += sizeof layout + CHANNEL_WHY_BYTES + (layout.fields ? text.len * BYTES_PER_COLUMNS_BYTE : 0);
	buf_release(&text);
	if (layout.fields)
		error = read_type(schemas, known, (struct bytes){ request, sizeof request }, &layout, why);
	if (error == E_AGAIN) {
		json_decref(layout.fields);
		return NULL;
	}
	layout.defect = layout.fields ? NULL : mem_strdup(why, strlen(why));
	vector_append(known->layouts, known->layouts_n, layout);
	return &known->layouts[known->layouts_n - 1];
}
