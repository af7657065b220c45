/* letters_reader.c - lists and reads the files of dead letters; see letters.h. */
#include <stdio.h>

#include "auth/encoding.h"
#include "auth/json.h"
#include "base/array.h"
#include "base/strings.h"
#include "base/varint.h"
#include "channel/channel_in.h"
#include "channel/letters.h"

#define FILES_MAX 1000000
#define FILE_BYTES_MAX (1u << 30)	/* a record of 256 MiB in base64 fits */
#define OFFSET_MAX (INT64_MAX / 2)

struct file_reader {
	void (*on_letter)(void *ctx, const struct letter *letter);
	void *ctx;
	bool is_damaged;
};

int letters_list_files(struct channel *ch, json_t *ret_urls)
{
	char location[OBJECT_URL_BYTES], prefix[2 * OBJECT_URL_BYTES];

	files_locate_letters(ch, location);
	(void)snprintf(prefix, sizeof prefix, "%s/%s/", location, ch->destination->progress_name);
	int err = ch->ports.buckets->calls->list(ch->ports.buckets, prefix, FILES_MAX, ret_urls, ch->why);

	if (err != OK || json_array_size(ret_urls) < FILES_MAX)
		return err;
	(void)snprintf(ch->why, sizeof ch->why, "%.400s contains a million or more dead-letter files", prefix);
	return E_LIMIT;
}

/* ---- a line ---- */

static bool decode_bytes(const json_t *text, struct arena *arena, struct bytes *ret)
{
	size_t cap = json_string_length(text) + 1;

	*ret = BYTES_NULL;
	if (!json_is_string(text))
		return json_is_null(text);
	uint8_t *room = arena_alloc(arena, cap);

	ret->p = room;
	ret->len = base64_decode(BASE64_STANDARD, (struct str){ json_string_value(text), (int32_t)cap - 1 }, room, cap);
	return ret->len >= 0;
}

static void put_sized(struct buf *out, struct bytes value)
{
	varint_put_zigzag(out, value.len);
	buf_put_str(out, str_of_bytes(value));
}

/* Encodes the headers as a record has them in a batch. */
static bool encode_headers(const json_t *headers, struct arena *arena, struct buf *out)
{
	for (size_t i = 0; i < json_array_size(headers); i++) {
		const json_t *header = json_array_get(headers, i), *text = json_object_get(header, "key");
		struct bytes key = { (const uint8_t *)json_string_value(text), (int32_t)json_string_length(text) };
		struct bytes value;

		if (!key.p && !decode_bytes(json_object_get(header, "key_base64"), arena, &key))
			return false;
		if (key.len < 0 || !decode_bytes(json_object_get(header, "value"), arena, &value))
			return false;
		put_sized(out, key);
		put_sized(out, value);
	}
	return json_is_array(headers) && !out->bad;
}

static bool read_place(json_t *j, struct letter *ret)
{
	json_int_t partition, offset;
	struct uuid id;

	if (json_unpack(j, "{ss sI sI}", "topic_id", &ret->topic_id, "partition", &partition, "offset", &offset) != 0)
		return false;
	if (partition < 0 || partition > INT32_MAX || offset < 0 || offset > OFFSET_MAX)
		return false;
	ret->partition = (int32_t)partition;
	ret->offset = offset;
	return uuid_parse(str_of(ret->topic_id), &id);
}

static void read_origin(json_t *j, struct letter *ret)
{
	json_int_t commit, receipts;
	const char *series;

	if (json_unpack(j, "{ss sI sI}", "series", &series, "commit", &commit, "receipts", &receipts) != 0)
		return;
	if (receipts < 0)
		return;
	ret->series = series;
	ret->commit = commit;
	ret->generation = json_integer_value(json_object_get(j, "generation"));
	ret->receipts = receipts;
}

static bool pass_record(const struct file_reader *reader, const json_t *j, struct letter *letter)
{
	const json_t *headers = json_object_get(j, "headers"), *timestamp = json_object_get(j, "timestamp");
	struct batch_record *record = &letter->record;
	struct arena arena;
	struct buf encoded;

	arena_init(&arena, 4096, SIZE_MAX / 2);
	buf_init(&encoded, FILE_BYTES_MAX);
	bool is_valid = json_is_integer(timestamp) && encode_headers(headers, &arena, &encoded) &&
			decode_bytes(json_object_get(j, "key"), &arena, &record->key) &&
			decode_bytes(json_object_get(j, "value"), &arena, &record->value);

	record->offset = letter->offset;
	record->timestamp = json_integer_value(timestamp);
	record->headers = (int32_t)json_array_size(headers);
	record->header_at = encoded.p;
	record->header_end = array_end(encoded.p, encoded.len);
	if (is_valid)
		reader->on_letter(reader->ctx, letter);
	buf_release(&encoded);
	arena_release(&arena);
	return is_valid;
}

static bool pass_letter(const struct file_reader *reader, json_t *j)
{
	struct str kind = json_member_str(j, "kind");
	struct letter letter = { .is_receipt = str_is(kind, LETTER_RECEIPT) };

	if (!letter.is_receipt && !str_is(kind, LETTER_RECORD))
		return kind.len > 0;
	if (!read_place(j, &letter))
		return false;
	read_origin(j, &letter);
	if (!letter.is_receipt)
		return pass_record(reader, j, &letter);
	reader->on_letter(reader->ctx, &letter);
	return true;
}

static void read_line(void *ctx, struct str line)
{
	struct file_reader *reader = ctx;
	/* The key of a header may have a zero byte. */
	json_t *j = line.len > 0 ? json_loadb(line.p, (size_t)line.len, JSON_ALLOW_NUL, NULL) : NULL;

	if (!reader->is_damaged && !pass_letter(reader, j))
		reader->is_damaged = true;
	json_decref(j);
}

/* ---- a file ---- */

bool letters_parse_file(struct bytes content, void (*on_letter)(void *ctx, const struct letter *letter), void *ctx)
{
	struct file_reader reader = { on_letter, ctx, false };
	struct str rest = str_of_bytes(content);

	if (rest.len > 0 && rest.p[0] != '{')
		return parquet_read_strings(content, read_line, &reader) && !reader.is_damaged;
	while (rest.len > 0)
		read_line(&reader, str_next_field(&rest, '\n'));
	return !reader.is_damaged;
}

int letters_read_file(struct channel *ch, const char *url, void (*on_letter)(void *ctx, const struct letter *letter),
		      void *ctx)
{
	struct buf content;

	buf_init(&content, FILE_BYTES_MAX);
	int err = ch->ports.buckets->calls->get(ch->ports.buckets, url, &content, NULL, ch->why);

	if (err == OK && !letters_parse_file(bytes_of_buf(&content), on_letter, ctx))
		err = E_BAD;
	buf_release(&content);
	return err;
}
