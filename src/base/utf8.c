/* utf8.c - see utf8.h. */
#include "base/utf8.h"

#include "base/minmax.h"

/* The length of the UTF-8 character at p, or 0 if there is none. */
static int32_t measure_character(const uint8_t *p, int32_t left)
{
	int32_t len = p[0] < 0x80 ? 1 : p[0] < 0xc2 ? 0 :
				p[0] < 0xe0	    ? 2 :
				p[0] < 0xf0	    ? 3 :
				p[0] < 0xf5	    ? 4 :
						      0;
	uint8_t low = p[0] == 0xe0 ? 0xa0 : p[0] == 0xf0 ? 0x90 :
							   0x80;
	uint8_t high = p[0] == 0xed ? 0x9f : p[0] == 0xf4 ? 0x8f :
							    0xbf;

	for (int32_t i = 1; i < len; i++, low = 0x80, high = 0xbf)
		if (i >= left || p[i] < low || p[i] > high)
			return 0;
	return p[0] == 0 ? 0 : len;
}

int32_t utf8_copy_valid(struct str text, int32_t max, char *ret)
{
	int32_t len = min(text.len, max);

	for (int32_t at = 0; at < len;) {
		int32_t n = measure_character((const uint8_t *)text.p + at, len - at);

		memcpy(ret + at, n > 0 ? text.p + at : "?", n > 0 ? (size_t)n : 1);
		at += n > 0 ? n : 1;
	}
	return max(len, 0);
}
