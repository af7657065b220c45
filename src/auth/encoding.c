/* encoding.c - see encoding.h. */
#include "auth/encoding.h"

#include <string.h>

#include "base/minmax.h"

static const char *base64_digits(enum base64_alphabet alphabet)
{
	return alphabet == BASE64_URL ? "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_" :
					"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
}

void base64_append(struct buf *b, enum base64_alphabet alphabet, struct bytes data)
{
	const char *digits = base64_digits(alphabet);

	for (int32_t at = 0; at < data.len; at += 3) {
		int32_t n = min(data.len - at, 3);
		uint32_t group = 0;

		for (int32_t i = 0; i < 3; i++)
			group = group << 8 | (i < n ? data.p[at + i] : 0U);
		for (int32_t i = 0; i < 4; i++)
			if (i <= n)
				buf_u8(b, (uint8_t)digits[group >> (18 - 6 * i) & 63]);
			else if (alphabet == BASE64_STANDARD)
				buf_u8(b, '=');
	}
}

int32_t base64_decode(enum base64_alphabet alphabet, struct str text, uint8_t *ret, size_t cap)
{
	const char *digits = base64_digits(alphabet);
	uint32_t pending = 0, bits = 0;
	size_t n = 0;

	for (int i = 0; i < 2 && text.len > 0 && text.p[text.len - 1] == '='; i++)
		text.len--;
	if (text.len < 0 || text.len % 4 == 1)
		return -1;
	for (int32_t i = 0; i < text.len; i++) {
		const char *digit = memchr(digits, text.p[i], 64);

		if (!digit)
			return -1;
		pending = (pending << 6 | (uint32_t)(digit - digits)) & 0xffff;
		bits += 6;
		if (bits < 8)
			continue;
		if (n == cap)
			return -1;
		bits -= 8;
		ret[n++] = (uint8_t)(pending >> bits);
	}
	return (int32_t)n;
}
