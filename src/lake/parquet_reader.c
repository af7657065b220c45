/*
 * parquet_reader.c - reads back a file of one required string column, as this directory's writer makes it with zstd.
 *
 * Such a file is its pages, one after the other, so the footer is not parsed. Anything else is refused.
 */
#include <zlib.h>

#include "base/strings.h"
#include "base/vector.h"
#include "lake/parquet_column.h"
#include "lake/thrift.h"
#include "wire/cursor.h"

#define MAGIC "PAR1"
#define MAGIC_BYTES 4
#define TRAILER_BYTES 8			/* the footer's length, and the magic */
#define PAGE_BYTES_MAX (1u << 30)
#define GROUP 8				/* values are bit-packed in groups of this many */
#define INDEX_BITS_MAX 32
#define THRIFT_STOP 0
#define DATA_HEADER_ID 5
#define DICTIONARY_HEADER_ID 7
#define CRC_ID 4

struct page_header {
	int32_t type, plain_bytes, bytes, crc, values, encoding;
};

struct reader {
	void (*on_value)(void *ctx, struct str value);
	void *ctx;
	struct buf page, dictionary_page;
	struct str *dictionary;
	size_t dictionary_n, dictionary_capacity;
	size_t values_left;		/* a run of indexes takes no bytes for each value */
};

/* ---- the header of a page ---- */

/* The byte that begins a field says how far its id is above that of the last one. */
static bool take_field(struct cursor *in, unsigned id_step, enum thrift_type type)
{
	uint8_t byte;

	return cursor_u8(in, &byte) == OK && byte == (id_step << 4 | type);
}

static bool take_next_number(struct cursor *in, int32_t *ret)
{
	uint32_t zigzag;

	if (!take_field(in, 1, THRIFT_I32) || cursor_uvarint(in, &zigzag) != OK)
		return false;
	*ret = (int32_t)(zigzag >> 1) ^ -(int32_t)(zigzag & 1);
	return true;
}

static bool take_stop(struct cursor *in)
{
	uint8_t byte;

	return cursor_u8(in, &byte) == OK && byte == THRIFT_STOP;
}

static bool take_header(struct cursor *in, struct page_header *ret)
{
	int32_t *outer[] = { &ret->type, &ret->plain_bytes, &ret->bytes, &ret->crc };
	int32_t level_encoding;

	for (size_t i = 0; i < sizeof outer / sizeof *outer; i++)
		if (!take_next_number(in, outer[i]))
			return false;
	bool is_data = ret->type == PAGE_DATA;

	if (!take_field(in, (is_data ? DATA_HEADER_ID : DICTIONARY_HEADER_ID) - CRC_ID, THRIFT_STRUCT))
		return false;
	if (!take_next_number(in, &ret->values) || !take_next_number(in, &ret->encoding))
		return false;
	for (int i = 0; is_data && i < 2; i++)
		if (!take_next_number(in, &level_encoding))
			return false;
	for (int depth = 2; depth > 0; depth--)
		if (!take_stop(in))
			return false;
	return ret->bytes >= 0 && ret->values >= 0;
}

/* ---- values ---- */

static bool take_string(struct cursor *in, struct str *ret)
{
	const uint8_t *length = cursor_take(in, ROW_LENGTH_BYTES);

	if (!length)
		return false;
	ret->p = (const char *)cursor_take(in, le32_get(length));
	ret->len = (int32_t)le32_get(length);
	return ret->p != NULL;
}

static bool read_dictionary(struct reader *r, int32_t n)
{
	struct cursor in = cursor_of(r->dictionary_page.p, r->dictionary_page.len);
	struct str value;

	for (r->dictionary_n = 0; n > 0; n--) {
		if (!take_string(&in, &value))
			return false;
		vector_push(r->dictionary, r->dictionary_n, r->dictionary_capacity, value);
	}
	return true;
}

static bool read_plain(struct reader *r, struct cursor *in, int32_t n)
{
	struct str value;

	for (; n > 0; n--) {
		if (!take_string(in, &value))
			return false;
		r->on_value(r->ctx, value);
	}
	return true;
}

static uint32_t get_bits(const uint8_t *p, size_t first, unsigned bits)
{
	uint32_t value = 0;

	for (unsigned i = 0; i < bits; i++)
		value |= (uint32_t)(p[(first + i) / 8] >> (first + i) % 8 & 1) << i;
	return value;
}

/* One run of the hybrid encoding: groups of packed indexes, or one index that repeats. */
static bool read_run(struct reader *r, struct cursor *in, unsigned bits, int32_t *left)
{
	uint32_t header;

	if (cursor_uvarint(in, &header) != OK || header < 2)
		return false;
	bool is_packed = header & 1;
	size_t count = header >> 1;
	const uint8_t *p = cursor_take(in, is_packed ? count * bits : (bits + 7) / 8);

	if (!p)
		return false;
	if (is_packed)
		count *= GROUP;
	for (size_t i = 0; i < count && *left != 0; i++, --*left) {
		uint32_t index = get_bits(p, is_packed ? i * bits : 0, bits);

		if (index >= r->dictionary_n)
			return false;
		r->on_value(r->ctx, r->dictionary[index]);
	}
	return true;
}

static bool read_indexes(struct reader *r, struct cursor *in, int32_t n)
{
	uint8_t bits;

	if (cursor_u8(in, &bits) != OK || bits > INDEX_BITS_MAX)
		return false;
	while (n > 0)
		if (!read_run(r, in, bits, &n))
			return false;
	return true;
}

static bool read_page(struct reader *r, struct cursor *file)
{
	struct page_header header;

	if (!take_header(file, &header) || (size_t)header.values > r->values_left)
		return false;
	r->values_left -= (size_t)header.values;
	struct bytes packed = { cursor_take(file, (size_t)header.bytes), header.bytes };
	struct buf *plain = header.type == PAGE_DICTIONARY ? &r->dictionary_page : &r->page;

	if (!packed.p || crc32(0, packed.p, (uInt)packed.len) != (uint32_t)header.crc)
		return false;
	buf_reset(plain);
	if (!compression_expand_zstd(packed, plain) || plain->len != (size_t)header.plain_bytes)
		return false;
	if (header.type == PAGE_DICTIONARY)
		return read_dictionary(r, header.values);
	struct cursor in = cursor_of(plain->p, plain->len);

	if (header.encoding == ENCODING_PLAIN)
		return read_plain(r, &in, header.values);
	return header.encoding == ENCODING_PLAIN_DICTIONARY && read_indexes(r, &in, header.values);
}

static bool find_pages(struct bytes file, struct cursor *ret)
{
	if (file.len < MAGIC_BYTES + TRAILER_BYTES || memcmp(file.p, MAGIC, MAGIC_BYTES) != 0)
		return false;
	if (memcmp(file.p + file.len - MAGIC_BYTES, MAGIC, MAGIC_BYTES) != 0)
		return false;
	size_t inner_bytes = (size_t)file.len - MAGIC_BYTES - TRAILER_BYTES;
	uint32_t footer_bytes = le32_get(file.p + file.len - TRAILER_BYTES);

	if (footer_bytes > inner_bytes)
		return false;
	*ret = cursor_of(file.p + MAGIC_BYTES, inner_bytes - footer_bytes);
	return true;
}

bool parquet_read_strings(struct bytes file, void (*on_value)(void *ctx, struct str value), void *ctx)
{
	struct reader r = { on_value, ctx, .values_left = PARQUET_READ_VALUES_MAX };
	struct cursor pages;
	bool is_valid = find_pages(file, &pages);

	buf_init(&r.page, PAGE_BYTES_MAX);
	buf_init(&r.dictionary_page, PAGE_BYTES_MAX);
	while (is_valid && cursor_left(&pages) > 0)
		is_valid = read_page(&r, &pages);
	buf_release(&r.page);
	buf_release(&r.dictionary_page);
	mem_free(r.dictionary);
	return is_valid;
}
