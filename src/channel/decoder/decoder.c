/*
 * decoder.c - see decoder.h.
 *
 * A call waits for the registry only for its first value. It sends that value to moldau-schema together with all that
 * follow and whose schemas are loaded. The rows come back with their schemas' own columns. Where those are not the
 * table's, a projection rearranges them.
 */
#include "channel/decoder/decoder.h"

#include <stdio.h>

#include "auth/json.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "base/utf8.h"
#include "channel/decoder/columns.h"
#include "channel/decoder/schemas.h"
#include "schema/primitive.h"

#define VALUES_MAX 2048			/* of one call */
#define RESULT_BYTES_ENOUGH (1 << 20)	/* a call ends after the value that reaches this */
#define RESULT_BYTES_MAX (SCHEMA_PAYLOAD_BYTES_MAX + 2 * RESULT_BYTES_ENOUGH)
#define BUFFER_BYTES_KEPT (4 << 20)

struct pending {			/* a value of the call */
	struct known_schema *known;	/* NULL: it has none, which is its reason */
	struct schema_id id;
	bool is_named;			/* `known` is that id's schema, and not the file's or the subject's */
	enum { AS_DECODED, AS_PROJECTED, AS_REASON } result;
	size_t start;			/* of the last two, in `results` */
};

struct schema_decoder {
	struct decoder port;
	struct schemas schemas;
	struct table_columns table;
	uint64_t table_version;
	bool may_evolve;
	size_t alone_n;			/* so many values are sent one by one, since their batch has failed */

	struct pending pending[VALUES_MAX];
	struct buf joined;		/* a header's indexes and the data */
	struct buf responses, results;
};

struct call {
	struct schema_decoder *d;
	struct decoding *values;
	size_t n;
	uint64_t now_ms;
	struct table_columns *ret_wanted;
	char *why;
};

/* ---- columns ---- */

static int first_columns(struct decoder *decoder, struct table_columns *ret, char *why)
{
	struct schemas *schemas = &((struct schema_decoder *)decoder)->schemas;
	int error = schemas_update_given(schemas, true, why);
	struct table_columns table = { 0 };

	if (error == E_NOENT) {
		*ret = (struct table_columns){ .fields = json_array() };
		return OK;
	}
	if (error != OK)
		return error;
	const struct layout *layout = schemas_get_layout(schemas, &schemas->given, 0, why);

	if (!layout)
		return schemas->given.schema->defect ? E_BAD : E_AGAIN;
	if (!layout->fields) {
		(void)snprintf(why, CHANNEL_WHY_BYTES, "%s", layout->defect);
		return E_BAD;
	}
	table.fields = json_array();
	if (columns_evolve(&table, layout->fields, false, why) != OK) {
		json_decref(table.fields);
		return E_BAD;
	}
	*ret = table;
	return OK;
}

static void set_columns(struct decoder *decoder, const struct table_columns *columns, bool may_evolve)
{
	struct schema_decoder *d = (struct schema_decoder *)decoder;

	d->table.last_id = columns->last_id;
	if (d->may_evolve == may_evolve && json_equal(d->table.fields, columns->fields))
		return;
	json_decref(d->table.fields);
	d->table.fields = json_deep_copy(columns->fields);
	d->may_evolve = may_evolve;
	d->table_version++;
}

/*
 * OK: the table needs no change; E_CONFLICT; E_BAD. A schema that would not fit even then must not change the table.
 * `lack` is what projection_apply() has returned for a row, or else OK.
 */
static int propose_columns(const struct call *call, const struct layout *layout, int lack)
{
	const struct table_columns *table = &call->d->table;
	struct table_columns wanted = { json_deep_copy(table->fields), table->last_id };
	int error;

	if (lack == E_RANGE)
		error = columns_evolve_for_misfit(&wanted, layout->fields, projection_get_misfit(layout->projection),
						  call->why);
	else
		error = columns_evolve(&wanted, layout->fields, lack == E_CONFLICT, call->why);
	if (error == OK && !json_equal(wanted.fields, table->fields)) {
		struct projection *trial = projection_new(layout->fields, wanted.fields, call->why);

		error = trial ? E_CONFLICT : E_BAD;
		projection_free(trial);
	}
	if (error != E_CONFLICT) {
		json_decref(wanted.fields);
		return error;
	}
	(void)snprintf(call->why, CHANNEL_WHY_BYTES, "a schema needs more or wider columns");
	*call->ret_wanted = wanted;
	return E_CONFLICT;
}

/* Gives the layout a projection or a defect for the present columns. OK, or E_CONFLICT. */
static int fit_layout(const struct call *call, struct layout *layout)
{
	const struct schema_decoder *d = call->d;
	char defect[CHANNEL_WHY_BYTES];

	if (!layout->fields || layout->table_version == d->table_version)
		return OK;
	int error = d->may_evolve ? propose_columns(call, layout, OK) : OK;

	if (error == E_CONFLICT)
		return error;
	projection_free(layout->projection);
	mem_free(layout->defect);
	layout->projection = error == OK ? projection_new(layout->fields, d->table.fields, call->why) : NULL;
	layout->defect = NULL;
	layout->table_version = d->table_version;
	/* The record would be counted as delivered, with nothing of its value. */
	if (layout->projection && !d->may_evolve && projection_drops_all(layout->projection)) {
		projection_free(layout->projection);
		layout->projection = NULL;
		(void)snprintf(call->why, CHANNEL_WHY_BYTES, "none of its fields has a column, and evolution is off");
	}
	if (!layout->projection) {
		(void)snprintf(defect, sizeof defect, "its schema does not fit the table: %.550s", call->why);
		layout->defect = mem_strdup(defect, strlen(defect));
	}
	return OK;
}

/* ---- results ---- */

/* Reasons quote records, and may have been truncated within a character. */
static void give_reason(const struct call *call, size_t index, struct str reason)
{
	struct schema_decoder *d = call->d;
	char text[CHANNEL_WHY_BYTES];
	int32_t len = utf8_copy_valid(reason, sizeof text, text);

	call->values[index].is_unfit = false;
	d->pending[index].result = AS_REASON;
	d->pending[index].start = d->results.len;
	buf_put(&d->results, text, (size_t)len);
	buf_u8(&d->results, '\0');
}

static void explain_missing_schema(struct schema_id id, char *why)
{
	char guid[PRIMITIVE_UUID_CHARS + 1];

	primitive_format_uuid(id.guid.b, guid);
	if (schema_id_is_zero(id))
		(void)snprintf(why, CHANNEL_WHY_BYTES, "it has no schema id, either before its data or in a header");
	else if (id.number != 0)
		(void)snprintf(why, CHANNEL_WHY_BYTES, "the registry lacks schema %d, or one of its references",
			       id.number);
	else
		(void)snprintf(why, CHANNEL_WHY_BYTES, "the registry lacks schema %s, or one of its references", guid);
}

/* OK: the value has a row or a reason; E_CONFLICT. */
static int project_row(const struct call *call, size_t index, const struct layout *layout, struct bytes row)
{
	struct schema_decoder *d = call->d;
	struct pending *pending = &d->pending[index];

	pending->result = AS_DECODED;
	call->values[index].row = row;
	call->values[index].type = layout->type;
	call->values[index].is_alternative = layout->is_alternative;
	call->values[index].unstored = call->values[index].bypassed = NULL;
	if (projection_is_identity(layout->projection))
		return OK;
	pending->result = AS_PROJECTED;
	pending->start = d->results.len;
	int error = projection_apply(layout->projection, row, &d->results, call->why);

	call->values[index].row.len = (int32_t)(d->results.len - pending->start);
	if (error == OK) {
		projection_get_findings(layout->projection, &call->values[index]);
		return OK;
	}
	d->results.len = pending->start;
	d->results.bad = false;
	if (error != E_BAD && d->may_evolve && propose_columns(call, layout, error) == E_CONFLICT)
		return E_CONFLICT;
	give_reason(call, index, str_of(call->why));
	call->values[index].is_unfit = error != E_BAD;
	return OK;
}

/* Takes the result of an operation that makes a row. OK, E_CONFLICT or E_AGAIN. */
static int take_row(const struct call *call, size_t index, struct bytes result)
{
	struct schema_decoder *d = call->d;
	const uint8_t *text_end = NULL;

	if (result.len > SCHEMA_VARIANT_BYTES)
		text_end = memchr(result.p + SCHEMA_VARIANT_BYTES, 0, (size_t)result.len - SCHEMA_VARIANT_BYTES);
	if (!text_end) {
		(void)snprintf(call->why, CHANNEL_WHY_BYTES, "the response of moldau-schema is not valid");
		return E_AGAIN;
	}
	struct layout *layout = schemas_get_layout(&d->schemas, d->pending[index].known, be32_get(result.p), call->why);
	int error = layout ? fit_layout(call, layout) : E_AGAIN;

	if (error != OK)
		return error;
	if (!layout->projection) {
		give_reason(call, index, str_of(layout->defect));
		call->values[index].is_unfit = layout->fields != NULL;
		return OK;
	}
	const char *unknown_field = (const char *)result.p + SCHEMA_VARIANT_BYTES;
	const struct bytes row = { text_end + 1, result.len - (int32_t)(text_end + 1 - result.p) };

	error = project_row(call, index, layout, row);
	if (unknown_field[0] && !call->values[index].unstored)
		call->values[index].unstored = unknown_field;
	return error;
}

/* `results` has stopped growing, and so moving. */
static void point_to_results(const struct call *call, size_t n)
{
	const struct schema_decoder *d = call->d;

	for (size_t i = 0; i < n; i++) {
		const struct pending *pending = &d->pending[i];
		struct decoding *value = &call->values[i];

		value->reason = NULL;
		if (pending->result == AS_PROJECTED && value->row.len > 0)
			value->row.p = d->results.p + pending->start;
		if (pending->result == AS_REASON) {
			value->row = BYTES_NULL;
			value->reason = (const char *)d->results.p + pending->start;
		}
	}
}

/* ---- requests ---- */

static struct envelope open_envelope(const struct decoding *value)
{
	return serde_open_envelope("", false, value->value, value->schema_header);
}

/* Avro has no names or tags in its data, so another version of the schema would put its values into other fields. */
static bool needs_exact_schema(const struct schemas *schemas)
{
	return str_is(json_member_str(schemas->given.schema->definition, "type"), "AVRO");
}

/* Avro without a frame may begin like one, and a subject is also for such records. */
static bool may_lack_frame(const struct schemas *schemas, const struct envelope *envelope)
{
	if (schemas->source != FROM_SUBJECT || envelope->header_rest.len >= 0 || envelope->id.number == 0)
		return false;
	return needs_exact_schema(schemas);
}

/* Whether the value is first decoded by the schema that it names. */
static bool trusts_name(struct schema_decoder *d, const struct envelope *envelope)
{
	struct schemas *schemas = &d->schemas;

	if (schemas->source == FROM_FILE || schema_id_is_zero(envelope->id))
		return false;
	if (schemas->needs_subject && json_array_size(d->table.fields) == 0)
		return schemas_find_subject(schemas);
	if (!may_lack_frame(schemas, envelope))
		return true;
	/* Earlier versions have lower ids. Most of what only looks like a frame thus costs no request. */
	return envelope->id.number <= schemas->given.schema->id || schemas_find(schemas, envelope->id);
}

/* Chooses the settings' schema for a value that names no schema, or one that the registry lacks. */
static void choose_given_schema(const struct call *call, size_t index, const struct envelope *envelope)
{
	struct schemas *schemas = &call->d->schemas;
	struct pending *pending = &call->d->pending[index];
	bool has_header = envelope->header_rest.len >= 0;

	pending->is_named = false;
	pending->known = &schemas->given;
	if (schemas->source == FROM_RECORDS)
		pending->known = NULL;
	else if (schemas->source == FROM_SUBJECT && has_header && needs_exact_schema(schemas))
		pending->known = NULL;
}

/* Notes the value's schema, or that it has none. Returns false if the registry must be asked. */
static bool find_schema(const struct call *call, size_t index, const struct envelope *envelope)
{
	struct schemas *schemas = &call->d->schemas;
	struct pending *pending = &call->d->pending[index];

	pending->id = envelope->id;
	if (trusts_name(call->d, envelope)) {
		pending->is_named = true;
		pending->known = schemas_find(schemas, envelope->id);
		if (pending->known)
			return true;
		if (!denials_is_final(&schemas->denials, envelope->id, call->now_ms))
			return false;
	}
	choose_given_schema(call, index, envelope);
	return true;
}

static void note_unknown_ids(const struct call *call)
{
	struct schemas *schemas = &call->d->schemas;

	for (size_t i = 1; i < call->n; i++) {
		const struct schema_id id = open_envelope(&call->values[i]).id;

		/* The wait for the first value would begin anew at each call. */
		if (denials_share_place(id, call->d->pending[0].id))
			continue;
		if (!schema_id_is_zero(id) && !schemas_find(schemas, id))
			denials_note_record(&schemas->denials, id, call->now_ms);
	}
}

/* Asks the registry for the schema that the first value names. OK, E_AGAIN, or E_BAD: it has none for certain. */
static int fetch_named_schema(const struct call *call)
{
	struct pending *first = &call->d->pending[0];
	int error = schemas_fetch(&call->d->schemas, first->id, &first->known, call->why);

	if (error == E_NOENT) {
		note_unknown_ids(call);
		explain_missing_schema(first->id, call->why);
	}
	return error == OK || error == E_BAD ? error : E_AGAIN;
}

static int fetch_first_schema(const struct call *call)
{
	struct schemas *schemas = &call->d->schemas;
	const struct envelope envelope = open_envelope(&call->values[0]);

	if (schemas->source != FROM_RECORDS && schemas_update_given(schemas, false, call->why) != OK)
		return E_AGAIN;
	if (find_schema(call, 0, &envelope))
		return OK;
	int error = fetch_named_schema(call);

	if (error == E_BAD)
		choose_given_schema(call, 0, &envelope);
	return error == E_AGAIN ? E_AGAIN : OK;
}

/* *ret_in is valid until the next call. */
static enum schema_operation choose_operation(struct schema_decoder *d, size_t index, const struct envelope *envelope,
					      struct bytes *ret_in)
{
	*ret_in = envelope->whole;
	if (envelope->header_rest.len > 0) {
		buf_reset(&d->joined);
		buf_put_str(&d->joined, str_of_bytes(envelope->header_rest));
		buf_put_str(&d->joined, str_of_bytes(envelope->whole));
		*ret_in = bytes_of_buf(&d->joined);
		return SCHEMA_ROW_FRAMED;
	}
	/* If that is a frame, the data after it is of another schema. */
	if (!d->pending[index].is_named)
		return may_lack_frame(&d->schemas, envelope) ? SCHEMA_ROW : SCHEMA_ROW_ANY;
	if (envelope->header_rest.len < 0)
		*ret_in = (struct bytes){ ret_in->p + CONFLUENT_FRAME_BYTES, ret_in->len - CONFLUENT_FRAME_BYTES };
	return SCHEMA_ROW_FRAMED;
}

/* Returns how many of the first values are in the converter's batch, or have no schema. */
static size_t fill_batch(const struct call *call)
{
	struct schema_decoder *d = call->d;

	for (size_t i = 0; i < call->n; i++) {
		const struct envelope envelope = open_envelope(&call->values[i]);
		struct bytes in;

		if (i > 0 && !find_schema(call, i, &envelope))
			return i;
		if (!d->pending[i].known)
			continue;
		enum schema_operation operation = choose_operation(d, i, &envelope, &in);

		if (!converter_add_to_batch(&d->schemas.converter, d->pending[i].known->schema, operation, in))
			return i;
	}
	return call->n;
}

/* Returns how many values have a result. If none has, *ret_error is OK only if the batch has failed. */
static size_t decode_batch(const struct call *call, size_t n, int *ret_error)
{
	struct schema_decoder *d = call->d;
	size_t i = 0;

	converter_run_batch(&d->schemas.converter, &d->responses);
	struct bytes responses = bytes_of_buf(&d->responses), result;

	*ret_error = OK;
	for (bool is_done; i < n && d->results.len < RESULT_BYTES_ENOUGH; i++) {
		if (!d->pending[i].known) {
			explain_missing_schema(d->pending[i].id, call->why);
			give_reason(call, i, str_of(call->why));
			continue;
		}
		if (!converter_take_response(&responses, &result, &is_done))
			break;
		if (!is_done)
			give_reason(call, i, str_of_bytes(result));
		else if ((*ret_error = take_row(call, i, result)) != OK)
			break;
	}
	if (i > 0 && *ret_error == E_CONFLICT) {
		json_decref(call->ret_wanted->fields);
		call->ret_wanted->fields = NULL;
	}
	return i;
}

static int decode_first_alone(const struct call *call)
{
	struct schema_decoder *d = call->d;
	const struct envelope envelope = open_envelope(&call->values[0]);
	struct bytes in;

	buf_reset(&d->responses);
	enum schema_operation operation = choose_operation(d, 0, &envelope, &in);
	int error = schemas_run(&d->schemas, d->pending[0].known, operation, in, &d->responses, call->why);

	if (error == OK)
		return take_row(call, 0, bytes_of_buf(&d->responses));
	if (error == E_AGAIN)
		return error;
	give_reason(call, 0, str_of(call->why));
	return OK;
}

static int decode_some(const struct call *call, size_t *ret_n)
{
	struct schema_decoder *d = call->d;
	struct known_schema *first = d->pending[0].known;
	int error = OK;

	buf_reset(&d->results);
	if (first && !converter_load(&d->schemas.converter, first->schema, call->why) &&
	    d->schemas.converter.is_at_fault)
		return E_AGAIN;
	size_t batched = first && d->alone_n > 0 ? 0 : fill_batch(call);

	*ret_n = batched > 0 ? decode_batch(call, batched, &error) : 0;
	if (*ret_n > 0)
		return OK;
	if (error != OK)
		return error;
	d->alone_n = max(d->alone_n, batched);
	error = decode_first_alone(call);
	if (error != OK)
		return error;
	d->alone_n -= d->alone_n > 0;
	*ret_n = 1;
	return OK;
}

static bool has_reason(const struct schema_decoder *d, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (d->pending[i].result == AS_REASON)
			return true;
	return false;
}

/* The values may have a version that was registered since the subject was read. */
static int decode_again_if_outdated(const struct call *call, size_t *ret_n)
{
	struct schemas *schemas = &call->d->schemas;

	if (schemas->source != FROM_SUBJECT || !has_reason(call->d, *ret_n))
		return OK;
	int32_t id = schemas->given.schema->id;

	if (schemas_update_given(schemas, true, call->why) != OK)
		return E_AGAIN;
	return schemas->given.schema->id == id ? OK : decode_some(call, ret_n);
}

/* The first value has failed with or without its frame, and is decoded the other way. */
static int decode_first_otherwise(const struct call *call)
{
	struct schema_decoder *d = call->d;
	struct pending *first = &d->pending[0];
	bool was_named = first->is_named;
	char reason[CHANNEL_WHY_BYTES];
	int error = OK;

	(void)snprintf(reason, sizeof reason, "%s", (const char *)d->results.p + first->start);
	first->is_named = !was_named;
	first->known = was_named ? &d->schemas.given : schemas_find(&d->schemas, first->id);
	if (!first->known)
		error = denials_is_final(&d->schemas.denials, first->id, call->now_ms) ? E_BAD
										       : fetch_named_schema(call);
	if (error == E_BAD) {
		explain_missing_schema(first->id, reason);
		give_reason(call, 0, str_of(reason));
		return OK;
	}
	if (error == OK)
		error = decode_first_alone(call);
	/* A value's producer needs to know why the schema that the value names does not fit. */
	if (error == OK && was_named && first->result == AS_REASON && !call->values[0].is_unfit)
		give_reason(call, 0, str_of(reason));
	return error;
}

/* A value that may or may not have a frame has a reason only if it has failed both ways. It is then decoded alone. */
static int decode_again_if_ambiguous(const struct call *call, size_t *ret_n)
{
	for (size_t i = 0; i < *ret_n; i++) {
		if (call->d->pending[i].result != AS_REASON || call->values[i].is_unfit)
			continue;
		const struct envelope envelope = open_envelope(&call->values[i]);

		if (!may_lack_frame(&call->d->schemas, &envelope))
			continue;
		*ret_n = max(i, (size_t)1);
		return i == 0 ? decode_first_otherwise(call) : OK;
	}
	return OK;
}

static void shrink_buffer(struct buf *buffer)
{
	if (buffer->cap > BUFFER_BYTES_KEPT)
		buf_release(buffer);
}

static int decode(struct decoder *decoder, struct decoding *values, size_t n, size_t *ret_n,
		  struct table_columns *ret_wanted, char *why)
{
	struct schema_decoder *d = (struct schema_decoder *)decoder;
	const struct call call = { d, values, min(n, (size_t)VALUES_MAX), schemas_now_ms(), ret_wanted, why };
	size_t done = 0;

	must(n > 0 && d->table.fields);
	shrink_buffer(&d->joined);
	shrink_buffer(&d->responses);
	shrink_buffer(&d->results);
	schemas_limit_memory(&d->schemas);
	int error = fetch_first_schema(&call);

	if (error == OK)
		error = decode_some(&call, &done);
	if (error == OK)
		error = decode_again_if_outdated(&call, &done);
	if (error == OK)
		error = decode_again_if_ambiguous(&call, &done);
	*ret_n = error == OK ? done : 0;
	point_to_results(&call, *ret_n);
	return error;
}

static struct decoder *open_decoder(const struct properties *settings, struct registry_tunnel *own_registry,
				    bool is_key, bool needs_subject, char *why)
{
	static const struct decoder_calls calls = { first_columns, set_columns, decode };
	struct schema_decoder *d = mem_alloc(sizeof *d);

	d->port.calls = &calls;
	buf_init(&d->joined, INT32_MAX);
	buf_init(&d->responses, SCHEMA_PAYLOAD_BYTES_MAX);
	buf_init(&d->results, RESULT_BYTES_MAX);
	d->schemas.needs_subject = needs_subject;
	if (schemas_configure(&d->schemas, settings, own_registry, is_key, why))
		return &d->port;
	decoder_free(&d->port);
	return NULL;
}

struct decoder *decoder_open(const struct properties *settings, struct registry_tunnel *own_registry, char *why)
{
	return open_decoder(settings, own_registry, false, false, why);
}

struct decoder *decoder_open_keys(const struct properties *settings, struct registry_tunnel *own_registry,
				  bool needs_subject, char *why)
{
	return open_decoder(settings, own_registry, true, needs_subject, why);
}

void decoder_free(struct decoder *decoder)
{
	struct schema_decoder *d = (struct schema_decoder *)decoder;

	if (!d)
		return;
	schemas_release(&d->schemas);
	json_decref(d->table.fields);
	buf_release(&d->joined);
	buf_release(&d->responses);
	buf_release(&d->results);
	mem_free(d);
}
