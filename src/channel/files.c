/* files.c - see files.h. */
#include "channel/files.h"

#include <stdio.h>

#include "auth/date.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/channel_in.h"
#include "channel/key_template.h"
#include "channel/objects.h"
#include "lake/row.h"
#include "wire/codec.h"

#define FILE_BYTES_MAX ((size_t)INT32_MAX)	/* memory.bytes and one batch stay below it */
#define LETTERS_BYTES (4u << 20)		/* after which they are uploaded */

struct open_file {
	struct file_key key;
	struct record_place first;
	struct parquet_writer *writer;
	struct buf records;		/* without a writer */
	size_t memory;
};

void files_init(struct files *files)
{
	*files = (struct files){ .codec = codec_new(&CODEC_LIMITS) };
	buf_init(&files->letters, FILE_BYTES_MAX);
}

void files_drop(struct files *files)
{
	for (size_t i = 0; i < files->open_n; i++) {
		parquet_writer_free(files->open[i].writer);
		buf_release(&files->open[i].records);
	}
	mem_free(files->open);
	buf_release(&files->letters);
	*files = (struct files){ .codec = files->codec };
	buf_init(&files->letters, FILE_BYTES_MAX);
}

void files_release(struct files *files)
{
	files_drop(files);
	codec_free(files->codec);
}

static void compress_records(struct channel *ch, const struct buf *records, struct buf *out)
{
	struct batch_port *port = codec_port(ch->files.codec);
	unsigned codec = ch->settings->compression == PARQUET_GZIP ? BATCH_GZIP : BATCH_ZSTD;
	int err = port->pack(port, codec, INT32_MIN, records->p, records->len, out);

	must(err == OK);
}

static int finish_file(struct channel *ch, size_t at)
{
	struct files *files = &ch->files;
	struct open_file file = files->open[at];
	struct finished_file finished = { .key = file.key, .first = file.first };
	struct buf content;

	memmove(&files->open[at], &files->open[at + 1], (--files->open_n - at) * sizeof *files->open);
	files->memory -= file.memory;
	buf_init(&content, FILE_BYTES_MAX);
	if (file.writer) {
		parquet_writer_finish(file.writer, &content, &finished.statistics);
	} else if (ch->settings->compression == PARQUET_UNCOMPRESSED) {
		content = file.records;
	} else {
		compress_records(ch, &file.records, &content);
		buf_release(&file.records);
	}
	must(!content.bad);
	finished.content = bytes_of_buf(&content);
	files->finished_n++;
	files->data_bytes += (int64_t)content.len;
	int err = ch->destination->calls->add_file(ch, &finished);

	buf_release(&content);
	return err;
}

static size_t find_largest(const struct files *files)
{
	size_t largest = 0;

	for (size_t i = 1; i < files->open_n; i++)
		if (files->open[i].memory > files->open[largest].memory)
			largest = i;
	return largest;
}

static int compare_keys(struct file_key a, struct file_key b)
{
	if (a.partition != b.partition)
		return a.partition < b.partition ? -1 : 1;
	return (a.period > b.period) - (a.period < b.period);
}

static struct open_file *find_or_open(struct channel *ch, struct file_key key, const struct record_place *place)
{
	struct files *files = &ch->files;

	if (files->last_used < files->open_n && compare_keys(files->open[files->last_used].key, key) == 0)
		return &files->open[files->last_used];
	size_t at = lower_bound(i, files->open_n, compare_keys(files->open[i].key, key) < 0);

	files->last_used = at;
	if (at < files->open_n && compare_keys(files->open[at].key, key) == 0)
		return &files->open[at];
	vector_make_room(files->open, files->open_n, files->open_capacity);
	memmove(&files->open[at + 1], &files->open[at], (files->open_n++ - at) * sizeof *files->open);
	files->open[at] = (struct open_file){ .key = key, .first = *place };
	buf_init(&files->open[at].records, FILE_BYTES_MAX);
	if (ch->settings->is_parquet)
		files->open[at].writer = parquet_writer_new(ch->rows.schema);
	return &files->open[at];
}

int files_add(struct channel *ch, struct file_key key, const struct record_place *place, struct bytes content)
{
	struct files *files = &ch->files;
	struct open_file *file = find_or_open(ch, key, place);
	int err = OK;

	files->memory -= file->memory;
	if (file->writer) {
		parquet_writer_add(file->writer, content);
		file->memory = parquet_writer_memory(file->writer);
	} else {
		buf_put(&file->records, content.p, (size_t)content.len);
		file->memory = file->records.len;
	}
	files->memory += file->memory;
	while (err == OK && files->memory > ch->settings->memory_bytes)
		err = finish_file(ch, find_largest(files));
	return err;
}

/* A table's bucket may take nothing but the kinds of file that tables have, as that of SeaweedFS does. */
static bool has_letters_in_table(const struct channel *ch)
{
	return ch->settings->is_iceberg && !ch->settings->dead_letters[0];
}

const char *files_get_letter_extension(const struct channel *ch)
{
	return has_letters_in_table(ch) ? ".parquet" : ".jsonl";
}

void files_locate_letters(const struct channel *ch, char ret[OBJECT_URL_BYTES])
{
	if (ch->settings->dead_letters[0])
		(void)snprintf(ret, OBJECT_URL_BYTES, "%s", ch->settings->dead_letters);
	else if (has_letters_in_table(ch))
		(void)snprintf(ret, OBJECT_URL_BYTES, "%s/data/_dead_letters", ch->destination->location);
	else
		(void)snprintf(ret, OBJECT_URL_BYTES, "%s/_dead_letters", ch->destination->location);
}

/* No table has it. A query of the letters' tag would otherwise show a letter as the value of a column. */
#define LETTER_FIELD_ID 2147483000

/* Replaces the lines by a Parquet file that has them in its only column. */
static void wrap_letters(struct buf *letters)
{
	json_t *columns = json_pack("[{si ss sb ss}]", "id", LETTER_FIELD_ID, "name", "letter", "required", true,
				    "type", "string");
	char why[PARQUET_WHY_BYTES];
	struct parquet_schema *schema = parquet_schema_new(columns, PARQUET_ZSTD, why);
	struct parquet_writer *writer = parquet_writer_new(schema);
	struct file_statistics statistics;
	struct buf row;

	buf_init(&row, FILE_BYTES_MAX);
	for (struct str rest = str_of_bytes(bytes_of_buf(letters)); rest.len > 0;) {
		struct str line = str_next_field(&rest, '\n');

		buf_reset(&row);
		buf_u8(&row, ROW_PRESENT);
		buf_put(&row, &line.len, sizeof line.len);
		buf_put_str(&row, line);
		parquet_writer_add(writer, bytes_of_buf(&row));
	}
	buf_reset(letters);
	parquet_writer_finish(writer, letters, &statistics);
	mem_free(statistics.columns);
	buf_release(&row);
	parquet_schema_free(schema);
	json_decref(columns);
}

static int finish_letters(struct channel *ch)
{
	struct files *files = &ch->files;
	char location[OBJECT_URL_BYTES], url[2 * OBJECT_URL_BYTES], date[DATE_COMPACT_BYTES];

	if (files->letters.len == 0)
		return OK;
	must(!files->letters.bad);
	files_locate_letters(ch, location);
	date_format_compact(min(channel_wall_ms(ch), KEY_TIME_MS_MAX) / 1000, date);
	(void)snprintf(url, sizeof url, "%s/%s/%s-%s-%lld%s", location, ch->destination->progress_name, date,
		       ch->next.delivery, (long long)files->letter_objects++, files_get_letter_extension(ch));
	if (has_letters_in_table(ch))
		wrap_letters(&files->letters);
	files->finished_n++;
	int err = objects_stage(ch, location, url, bytes_of_buf(&files->letters));

	buf_release(&files->letters);
	buf_init(&files->letters, FILE_BYTES_MAX);
	return err;
}

int files_add_letter(struct channel *ch, struct bytes line)
{
	buf_put(&ch->files.letters, line.p, (size_t)line.len);
	buf_u8(&ch->files.letters, '\n');
	return ch->files.letters.len >= LETTERS_BYTES ? finish_letters(ch) : OK;
}

int files_finish(struct channel *ch)
{
	int err = finish_letters(ch);

	while (err == OK && ch->files.open_n > 0)
		err = finish_file(ch, 0);
	return err;
}

bool files_are_too_many(const struct channel *ch)
{
	return ch->files.finished_n + ch->files.open_n >= ch->destination->files_max;
}
