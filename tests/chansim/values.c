/*
 * values.c - the simulator's decoder, and files that the checks can read. See world.h.
 *
 * Version V of the schema has the columns c0 to cV. The real Parquet writer takes every row, but nothing here reads
 * Parquet, so the linker wraps it, and a finished file is the ids of its records, each
 * with its row's generation in the upper four bytes.
 */
#include <stdio.h>

#include "auth/json.h"
#include "base/be.h"
#include "base/strings.h"
#include "base/vector.h"
#include "lake/row.h"
#include "world.h"

/* Behind the partition, the offset, the timestamp, and the key's length. */
#define ROW_KEY_AT (5 + 9 + 9 + 5)
#define LETTER_AT 5			/* a file of dead letters stays lines of JSON */

static struct written {
	const struct parquet_writer *writer;
	struct buf ids;
} * written;
static size_t written_n;

/* NOLINTBEGIN(bugprone-reserved-identifier, cert-dcl37-c, cert-dcl51-cpp): the linker's names */
__typeof__(parquet_writer_add) __real_parquet_writer_add, __wrap_parquet_writer_add;
__typeof__(parquet_writer_finish) __real_parquet_writer_finish, __wrap_parquet_writer_finish;
__typeof__(parquet_writer_free) __real_parquet_writer_free, __wrap_parquet_writer_free;

static struct written *find_written(const struct parquet_writer *writer)
{
	for (size_t i = 0; i < written_n; i++)
		if (written[i].writer == writer)
			return &written[i];
	vector_append(written, written_n, (struct written){ .writer = writer });
	buf_init(&written[written_n - 1].ids, INT32_MAX);
	return &written[written_n - 1];
}

static void forget_written(struct written *file)
{
	buf_release(&file->ids);
	*file = written[--written_n];
}

/* It follows the key, the headers, the flag of a tombstone and a raw value. All other columns are null. */
static uint32_t read_generation(struct bytes row)
{
	int32_t at = ROW_KEY_AT + 8 + 5 + 2;
	uint32_t generation = 0;

	if (world.settings.converter != CONVERTER_SCHEMA)
		at += row.p[at] == ROW_NULL ? 1 : 5 + VALUE_BYTES;
	if (at < row.len && row.p[at] == ROW_PRESENT)
		memcpy(&generation, row.p + at + 1, sizeof generation);
	return generation;
}

void __wrap_parquet_writer_add(struct parquet_writer *writer, struct bytes row)
{
	struct buf *ids = &find_written(writer)->ids;

	if (row.p[LETTER_AT] == '{') {
		buf_put(ids, row.p + LETTER_AT, (size_t)row.len - LETTER_AT);
		buf_u8(ids, '\n');
	} else {
		buf_be32(ids, read_generation(row));
		buf_put(ids, row.p + ROW_KEY_AT + 4, 4);
	}
	__real_parquet_writer_add(writer, row);
}

void __wrap_parquet_writer_finish(struct parquet_writer *writer, struct buf *out, struct file_statistics *ret)
{
	struct written *file = find_written(writer);

	__real_parquet_writer_finish(writer, out, ret);
	buf_reset(out);
	buf_put(out, file->ids.p, file->ids.len);
	forget_written(file);
}

void __wrap_parquet_writer_free(struct parquet_writer *writer)
{
	forget_written(find_written(writer));
	__real_parquet_writer_free(writer);
}
/* NOLINTEND(bugprone-reserved-identifier, cert-dcl37-c, cert-dcl51-cpp) */

static bool has_column(const json_t *fields, int version)
{
	char name[16];

	(void)snprintf(name, sizeof name, "c%d", version);
	for (size_t i = 0; i < json_array_size(fields); i++)
		if (str_is(json_member_str(json_array_get(fields, i), "name"), name))
			return true;
	return false;
}

static void add_columns(struct table_columns *columns, int version)
{
	for (int v = 0; v <= version; v++)
		if (!has_column(columns->fields, v))
			json_array_append_new(columns->fields,
					      json_pack("{si so sb ss}", "id", ++columns->last_id, "name",
							json_sprintf("c%d", v), "required", false, "type", "long"));
}

static int ask_registry(struct process *p, char *why)
{
	return request_end(p, request_begin(p, SERVICE_REGISTRY, why), OK) == OK ? OK : E_AGAIN;
}

static int get_first_columns(struct decoder *decoder, struct table_columns *ret, char *why)
{
	if (ask_registry(process_of(decoder, decoder), why) != OK)
		return E_AGAIN;
	*ret = (struct table_columns){ json_array(), 0 };
	add_columns(ret, world.schema_version - (int)draw(2));
	return OK;
}

static void set_columns(struct decoder *decoder, const struct table_columns *columns, bool may_evolve)
{
	struct process *p = process_of(decoder, decoder);

	(void)may_evolve;
	json_decref(p->columns.fields);
	p->columns = (struct table_columns){ json_deep_copy(columns->fields), columns->last_id };
}

static int decode_values(struct decoder *decoder, struct decoding *values, size_t n, size_t *ret_n,
			 struct table_columns *ret_wanted, char *why)
{
	struct process *p = process_of(decoder, decoder);

	*ret_n = 0;
	if (one_in(3) && ask_registry(p, why) != OK)
		return E_AGAIN;
	if (!has_column(p->columns.fields, values[0].value.p[8])) {
		*ret_wanted = (struct table_columns){ json_deep_copy(p->columns.fields), p->columns.last_id };
		add_columns(ret_wanted, values[0].value.p[8]);
		return E_CONFLICT;
	}
	buf_reset(&p->rows);
	for (size_t i = 0; i < json_array_size(p->columns.fields); i++)
		buf_u8(&p->rows, ROW_NULL);
	for (size_t most = one_in(4) ? 1 + draw((uint32_t)n) : n; *ret_n < most; ++*ret_n) {
		struct decoding *d = &values[*ret_n];

		if (!has_column(p->columns.fields, d->value.p[8]))
			break;
		d->row = d->value.p[9] && !is_curable(be64_get(d->value.p)) ? BYTES_NULL : bytes_of_buf(&p->rows);
		d->reason = "it is poison";
	}
	return OK;
}

const struct decoder_calls decoder_calls = {
	.first_columns = get_first_columns,
	.set_columns = set_columns,
	.decode = decode_values,
};
