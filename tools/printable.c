/* printable.c - see printable.h. */
#include "printable.h"

#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/mem.h"
#include "base/utf8.h"

#define ESCAPE_CHARS 4

static bool is_printable(uint32_t c)
{
	return c >= ' ' && !(c >= 0x7f && c <= 0x9f) && !(c >= 0x2028 && c <= 0x202e) &&
	       !(c >= 0x2066 && c <= 0x2069) && c != UTF8_INVALID;
}

/* The bytes of the printable character at p, or 0. A string's final 0 ends a character that is incomplete. */
static size_t measure_character(const unsigned char *p)
{
	size_t len;

	return is_printable(utf8_decode(p, SIZE_MAX, &len)) ? len : 0;
}

static void append_escaped(struct buf *out, struct bytes data, bool is_json)
{
	char escape[16];

	for (size_t at = 0, len; (int64_t)at < data.len; at += len) {
		uint32_t c = utf8_decode(data.p + at, (size_t)data.len - at, &len);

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

static void __attribute__((format(printf, 3, 0)))
print_safely(FILE *to, const char *end, const char *format, va_list args)
{
	va_list again;

	va_copy(again, args);
	int len = vsnprintf(NULL, 0, format, args);
	size_t cap = len > 0 ? (size_t)len + 1 : 1;
	char *line = mem_alloc(cap);

	(void)vsnprintf(line, cap, format, again);
	va_end(again);
	char *safe = printable_copy(line);

	fprintf(to, "%s%s", safe, end);
	mem_free(safe);
	mem_free(line);
}

void printable_line(FILE *to, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	print_safely(to, "\n", format, args);
	va_end(args);
}

void printable_print(FILE *to, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	print_safely(to, "", format, args);
	va_end(args);
}
