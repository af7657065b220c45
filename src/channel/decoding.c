/* decoding.c - has the keys and values of records decoded, and the columns that they need added. See rows.h. */
#include <stdio.h>

#include "auth/json.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "base/utf8.h"
#include "channel/channel_in.h"
#include "channel/letters.h"

#define KEY_HEADER "__key_schema_id"
#define VALUE_HEADER "__value_schema_id"

struct group {
	struct channel *ch;
	int32_t partition;
	const struct batch_record *records;
	size_t done;			/* so many are rows or dead letters */
	size_t end;			/* the end of the records whose keys are decoded */
};

static struct bytes find_header(struct batch_record record, const char *name)
{
	struct bytes found = BYTES_NULL;
	struct batch_header header;

	while (record.headers > 0 && batch_header_next(&record, &header) == OK)
		if (str_is(header.key, name))
			found = header.value;
	return found;
}

/* It takes over the fields. Open files lack the new columns, and stay valid, since readers go by field ids. */
static int evolve_columns(struct channel *ch, const struct table_columns *wanted)
{
	int err = files_finish(ch);

	if (err == OK)
		err = ch->destination->calls->evolve(ch, wanted);
	json_decref(wanted->fields);
	return err;
}

/* ---- keys ---- */

/* A key that cannot be decoded makes no dead letter, since the row has its bytes. */
static int decode_keys(struct group *g, size_t n)
{
	struct channel *ch = g->ch;
	struct decoder *decoder = ch->ports.key_decoder;
	struct decoding *keys = ch->rows.key_decodings;
	struct table_columns wanted;
	size_t keys_n = 0, decoded = 0;

	for (size_t i = g->done; decoder && i < n; i++)
		if (g->records[i].key.len >= 0)
			keys[keys_n++] = (struct decoding){ .value = g->records[i].key,
							    .schema_header = find_header(g->records[i], KEY_HEADER) };
	int err = keys_n > 0 ? decoder->calls->decode(decoder, keys, keys_n, &decoded, &wanted, ch->why) : OK;

	g->end = g->done;
	if (err == E_CONFLICT) {
		rows_wrap_key_columns(ch, &wanted);
		return evolve_columns(ch, &wanted);
	}
	if (err != OK) {
		ch->rows.wait = ROWS_WAIT_FOR_REGISTRY;
		return OK;
	}
	for (size_t taken = 0; g->end < n; g->end++) {
		bool has_key = decoder && g->records[g->end].key.len >= 0;

		if (has_key && taken == decoded)
			break;
		ch->rows.keys[g->end] = has_key ? keys[taken++].row : BYTES_NULL;
	}
	return OK;
}

/* ---- the type of a value ---- */

static bool may_add_type_column(const struct channel *ch)
{
	return ch->rows.lacks_type_column && rows_may_evolve(ch);
}

/* The first type is part of the progress, since the second may come after a restart. */
static bool has_several_types(struct progress *progress, const struct decoding *values, size_t n)
{
	char type[sizeof progress->first_type];

	for (const struct decoding *d = values; d < values + n; d++) {
		if (d->row.len < 0 || !d->type || !d->type[0])
			continue;
		type[utf8_copy_valid(str_of(d->type), sizeof type - 1, type)] = 0;
		if (!progress->first_type[0])
			memcpy(progress->first_type, type, strlen(type) + 1);
		if (d->is_alternative || strcmp(type, progress->first_type) != 0)
			return true;
	}
	return false;
}

/*
 * Records that name their schemas although the topic has no subject are registered by their own names, as is done for
 * topics with several types. Their table gets the column at once, so that no row is without its type.
 */
static int add_type_column_if_no_subject(struct channel *ch, struct table_columns *wanted)
{
	struct table_columns first;

	if (ch->rows.value_columns_n > 0 || !may_add_type_column(ch))
		return OK;
	int err = ch->ports.decoder->calls->first_columns(ch->ports.decoder, &first, ch->why);

	if (err != OK)
		return err == E_AGAIN ? E_AGAIN : OK;
	if (json_array_size(first.fields) == 0)
		rows_add_type_column(wanted);
	json_decref(first.fields);
	return OK;
}

/* ---- values ---- */

void rows_make_unfit_token(const struct channel *ch, char *ret)
{
	(void)snprintf(ret, RESUME_TOKEN_BYTES, "unfit-%s", ch->base.series);
}

/* Nothing is wrong with such a record, so it becomes a dead letter only if an operator has said so (CHANNEL-6). */
static bool waits_for_column(const struct channel *ch, const struct decoding *value)
{
	const char *given = ch->settings->resume_token;
	char token[RESUME_TOKEN_BYTES];

	if (value->row.len >= 0 || !value->is_unfit || ch->rows.is_retrying)
		return false;
	rows_make_unfit_token(ch, token);
	return !given || strcmp(given, token) != 0;
}

static int add_next(struct group *g, const struct decoding *value)
{
	const struct batch_record *record = &g->records[g->done];
	struct decoded decoded = { .key = g->ch->rows.keys[g->done], .value = BYTES_NULL };

	if (value && waits_for_column(g->ch, value)) {
		(void)snprintf(g->ch->why, sizeof g->ch->why, "offset %lld of partition %d waits: %.500s",
			       (long long)record->offset, g->partition, value->reason);
		g->ch->rows.wait = ROWS_WAIT_FOR_COLUMN;
		return OK;
	}
	g->done++;
	if (value && value->row.len < 0)
		return rows_reject(g->ch, g->partition, record, value->reason);
	if (value) {
		decoded.value = value->row;
		decoded.type = value->type;
		decoded.unstored = value->unstored;
		decoded.bypassed = value->bypassed;
	}
	return rows_add_decoded(g->ch, g->partition, record, &decoded);
}

static int evolve_for_values(struct channel *ch, struct table_columns *wanted)
{
	if (add_type_column_if_no_subject(ch, wanted) == OK)
		return evolve_columns(ch, wanted);
	json_decref(wanted->fields);
	ch->rows.wait = ROWS_WAIT_FOR_REGISTRY;
	return OK;
}

/* Decodes some of the next values, and adds those records and the tombstones between them. */
static int add_values(struct group *g)
{
	struct channel *ch = g->ch;
	struct decoder *decoder = ch->ports.decoder;
	struct decoding *values = ch->rows.decodings;
	struct table_columns wanted;
	size_t values_n = 0, decoded;

	for (size_t i = g->done; i < g->end; i++)
		if (g->records[i].value.len >= 0)
			values[values_n++] =
				(struct decoding){ .value = g->records[i].value,
						   .schema_header = find_header(g->records[i], VALUE_HEADER) };
	int err = decoder->calls->decode(decoder, values, values_n, &decoded, &wanted, ch->why);

	if (err == E_CONFLICT)
		return evolve_for_values(ch, &wanted);
	if (err != OK && mutant(GIVES_UP_ON_REGISTRY))
		return letters_add_record(ch, g->partition, &g->records[g->done++], ch->why);
	if (err != OK) {
		ch->rows.wait = ROWS_WAIT_FOR_REGISTRY;
		return OK;
	}
	must(decoded > 0 && decoded <= values_n);
	if (may_add_type_column(ch) && has_several_types(&ch->next, values, decoded)) {
		wanted = (struct table_columns){ json_array(), ch->rows.last_id };
		rows_add_type_column(&wanted);
		return evolve_columns(ch, &wanted);
	}
	for (const struct decoding *d = values; err == OK && d < values + decoded && ch->rows.wait == ROWS_NO_WAIT;)
		err = add_next(g, g->records[g->done].value.len >= 0 ? d++ : NULL);
	return err;
}

/* It ends when the columns change, since the keys were decoded for the old ones. */
static int add_records(struct group *g)
{
	struct rows *rows = &g->ch->rows;
	bool has_schema = g->ch->settings->converter == CONVERTER_SCHEMA;
	uint64_t version = rows->version;
	int err = OK;

	while (err == OK && g->done < g->end && rows->wait == ROWS_NO_WAIT && rows->version == version)
		err = has_schema && g->records[g->done].value.len >= 0 ? add_values(g) : add_next(g, NULL);
	return err;
}

/* As a dead letter, a tombstone would leave its key in every view of the latest rows. */
static bool must_relax_columns(const struct group *g, size_t n)
{
	const struct channel *ch = g->ch;

	if (json_array_size(ch->rows.relaxed_columns) == 0)
		return false;
	if (!ch->settings->may_evolve || ch->destination->has_identifiers)
		return false;
	for (size_t i = g->done; i < n; i++)
		if (g->records[i].value.len < 0)
			return true;
	return false;
}

int rows_add(struct channel *ch, int32_t partition, const struct batch_record *records, size_t n, size_t *ret_n)
{
	struct group g = { ch, partition, records, .done = 0 };
	int err = OK;

	must(n <= ROWS_GROUP_MAX);
	ch->rows.wait = ROWS_NO_WAIT;
	while (err == OK && g.done < n && ch->rows.wait == ROWS_NO_WAIT) {
		if (must_relax_columns(&g, n)) {
			struct table_columns wanted = { json_incref(ch->rows.relaxed_columns), ch->rows.last_id };

			err = evolve_columns(ch, &wanted);
			continue;
		}
		err = decode_keys(&g, n);
		if (err == OK)
			err = add_records(&g);
	}
	rows_shrink(&ch->rows);
	*ret_n = g.done;
	return err;
}

int rows_try_again(struct channel *ch, int32_t partition, const struct batch_record *record)
{
	size_t done;

	ch->rows.is_retrying = true;
	int err = rows_add(ch, partition, record, 1, &done);

	ch->rows.is_retrying = false;
	return err;
}
