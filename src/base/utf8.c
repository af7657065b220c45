/* utf8.c - see utf8.h. */
#include "base/utf8.h"

#include "base/minmax.h"

/* By its first byte; 0: no character begins so. */
static int32_t expected_length(uint8_t first)
{
	if (first < 0x80)
		return 1;
	if (first < 0xc2)
		return 0;
	if (first < 0xe0)
		return 2;
	if (first < 0xf0)
		return 3;
	if (first < 0xf5)
		return 4;
	return 0;
}

/* These bounds exclude overlong forms, surrogates, and what is above U+10FFFF. */
static uint8_t lowest_second_byte(uint8_t first)
{
	if (first == 0xe0)
		return 0xa0;
	if (first == 0xf0)
		return 0x90;
	return 0x80;
}

static uint8_t highest_second_byte(uint8_t first)
{
	if (first == 0xed)
		return 0x9f;
	if (first == 0xf4)
		return 0x8f;
	return 0xbf;
}

/* The length of the UTF-8 character at p, or 0 if there is none. */
static int32_t measure_character(const uint8_t *p, int32_t left)
{
	int32_t len = expected_length(p[0]);
	uint8_t low = lowest_second_byte(p[0]), high = highest_second_byte(p[0]);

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

bool utf8_is_valid(struct str text)
{
	const uint8_t *p = (const uint8_t *)text.p;
	int32_t at = 0;

	for (uint64_t word; text.len - at >= (int32_t)sizeof word; at += (int32_t)sizeof word) {
		memcpy(&word, p + at, sizeof word);
		if (word & UINT64_C(0x8080808080808080))
			break;
	}
	while (at < text.len) {
		int32_t n = p[at] < 0x80 ? 1 : measure_character(p + at, text.len - at);

		if (n == 0)
			return false;
		at += n;
	}
	return true;
}
