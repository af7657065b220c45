/* printable.c - see printable.h. */
#include "printable.h"

#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/mem.h"

#define ESCAPE_CHARS 4
#define NOT_A_CHARACTER UINT32_MAX

static bool is_printable(uint32_t c)
{
	return c >= ' ' && !(c >= 0x7f && c <= 0x9f) && !(c >= 0x2028 && c <= 0x202e) &&
	       !(c >= 0x2066 && c <= 0x2069) && !(c >= 0xd800 && c <= 0xdfff) && c <= 0x10ffff;
}

/* By its first byte; 0: no character begins so. */
static size_t expected_length(unsigned char first)
{
	if (first < 0x80)
		return 1;
	if (first < 0xc0)
		return 0;
	if (first < 0xe0)
		return 2;
	if (first < 0xf0)
		return 3;
	if (first < 0xf8)
		return 4;
	return 0;
}

/* The character at the start of the data. Without one, *ret_len is 1. */
static uint32_t read_character(const unsigned char *p, size_t available, size_t *ret_len)
{
	static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 };
	size_t len = expected_length(*p);
	uint32_t c = len == 1 ? *p : *p & (0x7fu >> len);

	*ret_len = 1;
	if (len == 0 || len > available)
		return NOT_A_CHARACTER;
	for (size_t i = 1; i < len; i++) {
		if ((p[i] & 0xc0) != 0x80)
			return NOT_A_CHARACTER;
		c = c << 6 | (p[i] & 0x3fu);
	}
	if (c < least[len])
		return NOT_A_CHARACTER;
	*ret_len = len;
	return c;
}

/* The bytes of the printable character at p, or 0. A string's final 0 ends a character that is incomplete. */
static size_t measure_character(const unsigned char *p)
{
	size_t len;

	return is_printable(read_character(p, SIZE_MAX, &len)) ? len : 0;
}

static void append_escaped(struct buf *out, struct bytes data, bool is_json)
{
	char escape[16];

	for (size_t at = 0, len; (int64_t)at < data.len; at += len) {
		uint32_t c = read_character(data.p + at, (size_t)data.len - at, &len);

		if (is_printable(c) || c == '\n' || c == '\t')
			buf_put(out, data.p + at, len);
		else if (is_json)
			buf_put(out, escape, (size_t)snprintf(escape, sizeof escape, "\\u%04x", c & 0xffff));
		else
			for (size_t i = at; i < at + len; i++)
				buf_put(out, escape, (size_t)snprintf(escape, sizeof escape, "\\x%02x", data.p[i]));
	}
}

void printable_append(struct buf *out, struct bytes data)
{
	append_escaped(out, data, false);
}

void printable_append_json(struct buf *out, struct bytes json)
{
	append_escaped(out, json, true);
}

char *printable_copy(const char *text)
{
	char *copy = mem_alloc(ESCAPE_CHARS * strlen(text) + 1), *end = copy;

	for (const unsigned char *p = (const unsigned char *)text; *p;) {
		size_t len = measure_character(p);

		if (len == 0)
			end += snprintf(end, ESCAPE_CHARS + 1, "\\x%02x", *p++);
		while (len-- > 0)
			*end++ = (char)*p++;
	}
	return copy;
}

void printable_line(FILE *to, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	int len = vsnprintf(NULL, 0, format, args);

	va_end(args);
	size_t cap = len > 0 ? (size_t)len + 1 : 1;
	char *line = mem_alloc(cap);

	va_start(args, format);
	(void)vsnprintf(line, cap, format, args);
	va_end(args);
	char *safe = printable_copy(line);

	fprintf(to, "%s\n", safe);
	mem_free(safe);
	mem_free(line);
}
