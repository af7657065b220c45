/* source_text.c - see source_text.h. */
#include "schema/helper/source_text.h"

#include <string.h>

#include "base/minmax.h"

/* 0: the text does not begin with a complete comment. */
static size_t measure_comment(const char *text, size_t len)
{
	if (len < 2 || text[0] != '/')
		return 0;
	if (text[1] == '/') {
		size_t end = 2;

		while (end < len && text[end] != '\n' && text[end] != '\r')
			end++;
		return end;
	}
	const char *end = text[1] == '*' ? memmem(text + 2, len - 2, "*/", 2) : NULL;

	return end ? (size_t)(end + 2 - text) : 0;
}

/* Of a string or an unterminated comment, or else 1. */
static size_t measure_item(const char *text, size_t len)
{
	size_t end = 1;

	if (len >= 2 && text[0] == '/' && text[1] == '*')
		return len;
	if (text[0] != '"' && text[0] != '\'')
		return 1;
	while (end < len && text[end] != text[0])
		end += text[end] == '\\' ? 2 : 1;
	return min(end + 1, len);
}

size_t source_text_measure_nesting(const char *text, size_t len)
{
	size_t depth = 0, deepest = 0;

	for (size_t at = 0; at < len;) {
		size_t comment = measure_comment(text + at, len - at);

		if (text[at] == '{' || text[at] == '[')
			depth++;
		else if ((text[at] == '}' || text[at] == ']') && depth > 0)
			depth--;
		deepest = max(deepest, depth);
		at += comment > 0 ? comment : measure_item(text + at, len - at);
	}
	return deepest;
}

void source_text_blank_comments(char *text, size_t len)
{
	for (size_t at = 0; at < len;) {
		size_t end = at + measure_comment(text + at, len - at);

		if (end == at)
			at += measure_item(text + at, len - at);
		for (; at < end; at++)
			if (text[at] != '\n')
				text[at] = ' ';
	}
}
