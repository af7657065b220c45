/* text_file.c - see text_file.h. */
#include "base/text_file.h"

#include <stdint.h>
#include <string.h>

#include "base/mem.h"

#define REPLACEMENT_CHARACTER 0xfffd
#define UTF16_UNIT_BYTES 2

size_t text_file_measure_mark(const char *text, size_t len)
{
	size_t mark = strlen(TEXT_FILE_UTF8_MARK);

	return len >= mark && memcmp(text, TEXT_FILE_UTF8_MARK, mark) == 0 ? mark : 0;
}

void text_file_put_code_point(struct buf *b, uint32_t c)
{
	static const uint8_t lead[] = { 0, 0xc0, 0xe0, 0xf0 };

	if (c >= 0xd800 && c <= 0xdfff)
		c = REPLACEMENT_CHARACTER;
	int more = (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

	buf_u8(b, (uint8_t)(lead[more] | c >> (6 * more)));
	while (more-- > 0)
		buf_u8(b, (uint8_t)(0x80 | ((c >> (6 * more)) & 0x3f)));
}

uint32_t text_file_join_surrogates(uint32_t high, uint32_t low)
{
	bool pair = (high & 0xfc00) == 0xd800 && (low & 0xfc00) == 0xdc00;

	return pair ? 0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff) : 0;
}

static uint32_t read_unit(const uint8_t *p, bool is_big_endian)
{
	return (uint32_t)(is_big_endian ? p[0] << 8 | p[1] : p[1] << 8 | p[0]);
}

/* iconv() would load a module of the C library for this, which the statically linked bundle does not have. */
static char *decode_utf16(const uint8_t *text, size_t len, size_t *ret_len)
{
	bool is_big_endian = text[0] == 0xfe;
	struct buf out;

	buf_init(&out, 2 * len);	/* a unit becomes at most three bytes */
	for (size_t at = UTF16_UNIT_BYTES; at + UTF16_UNIT_BYTES <= len;) {
		uint32_t unit = read_unit(text + at, is_big_endian);

		at += UTF16_UNIT_BYTES;
		uint32_t next = at + UTF16_UNIT_BYTES <= len ? read_unit(text + at, is_big_endian) : 0;
		uint32_t pair = text_file_join_surrogates(unit, next);

		text_file_put_code_point(&out, pair ? pair : unit);
		if (pair)
			at += UTF16_UNIT_BYTES;
	}
	buf_u8(&out, 0);
	char *decoded = (char *)buf_steal(&out, ret_len);

	--*ret_len;
	return decoded;
}

char *text_file_decode(const char *text, size_t len, size_t *ret_len)
{
	if (len >= UTF16_UNIT_BYTES && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0))
		return decode_utf16((const uint8_t *)text, len, ret_len);
	size_t mark = text_file_measure_mark(text, len);

	*ret_len = len - mark;
	return mem_strdup(text + mark, len - mark);
}
