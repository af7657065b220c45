/* time_format.c - see time_format.h. */
#include "time_format.h"

#include <ctype.h>
#include <stdio.h>
#include <time.h>

#include "base/minmax.h"
#include "base/strings.h"

#define DIRECTIVES "aAbBcCdDeFgGhHIjklmMnpPrRsStTuUVwWxXyYzZ%"
#define DIRECTIVE_CHARS_MAX 4		/* as in "%-Od" */

static int get_milliseconds(int64_t ms)
{
	return (int)((ms % 1000 + 1000) % 1000);
}

/* strftime() takes %s in the local zone. */
static void put_directive(const char *directive, int64_t ms, struct buf *out)
{
	time_t seconds = ms / 1000 - (ms % 1000 < 0);
	struct tm t = { 0 };
	char text[64] = "";

	(void)gmtime_r(&seconds, &t);
	t.tm_zone = "UTC";
	if (directive[strlen(directive) - 1] == 's') {
		(void)snprintf(text, sizeof text, "%lld", (long long)seconds);
	} else {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
		(void)strftime(text, sizeof text, directive, &t);
#pragma GCC diagnostic pop
	}
	buf_put_str(out, str_of(text));
}

bool time_format_as_strftime(struct str layout, int64_t ms, struct buf *out)
{
	for (int32_t at = 0, len; at < layout.len; at += len) {
		char directive[DIRECTIVE_CHARS_MAX + 1] = "";

		len = 1;
		if (layout.p[at] != '%') {
			buf_u8(out, (uint8_t)layout.p[at]);
			continue;
		}
		while (len < DIRECTIVE_CHARS_MAX - 1 && at + len < layout.len && strchr("-_0^EO", layout.p[at + len]))
			len++;
		if (at + len == layout.len || !strchr(DIRECTIVES, layout.p[at + len]))
			return false;
		memcpy(directive, layout.p + at, (size_t)++len);
		put_directive(directive, ms, out);
	}
	return true;
}

/* ".000" has a fixed width, and ".999" leaves out final zeros. Returns false if the layout does not begin with one. */
static bool put_fraction(struct str *layout, int64_t ms, struct buf *out)
{
	char text[16];
	int32_t len = 1;

	if (layout->len < 2 || !strchr(".,", layout->p[0]) || !strchr("09", layout->p[1]))
		return false;
	while (len < layout->len && layout->p[len] == layout->p[1])
		len++;
	if (len < layout->len && isdigit((unsigned char)layout->p[len]))
		return false;
	int shown = snprintf(text, sizeof text, "%c%03d000000", layout->p[0], get_milliseconds(ms));

	shown = min(shown, len);
	while (layout->p[1] == '9' && shown > 1 && text[shown - 1] == '0')
		shown--;
	buf_put(out, text, shown > 1 ? (size_t)shown : 0);
	*layout = (struct str){ layout->p + len, layout->len - len };
	return true;
}

/* Returns false if the layout does not begin with an element. "Jan" and "Mon" are none within a word. */
static bool put_element(struct str *layout, int64_t ms, struct buf *out)
{
	static const char *const elements[][2] = {
		{ "January", "%B" },
		{ "Jan", "%b" },
		{ "Monday", "%A" },
		{ "Mon", "%a" },
		{ "MST", "UTC" },
		{ "_2006", "_%Y" },
		{ "2006", "%Y" },
		{ "002", "%j" },
		{ "__2", "%_j" },
		{ "_2", "%e" },
		{ "01", "%m" },
		{ "02", "%d" },
		{ "03", "%I" },
		{ "04", "%M" },
		{ "05", "%S" },
		{ "06", "%y" },
		{ "15", "%H" },
		{ "1", "%-m" },
		{ "2", "%-d" },
		{ "3", "%-I" },
		{ "4", "%-M" },
		{ "5", "%-S" },
		{ "PM", "%p" },
		{ "pm", "%P" },
		{ "-07:00:00", "+00:00:00" },
		{ "-070000", "+000000" },
		{ "-07:00", "+00:00" },
		{ "-0700", "+0000" },
		{ "-07", "+00" },
		{ "Z07:00:00", "Z" },
		{ "Z070000", "Z" },
		{ "Z07:00", "Z" },
		{ "Z0700", "Z" },
		{ "Z07", "Z" },
	};

	for (size_t i = 0; i < sizeof elements / sizeof *elements; i++) {
		bool is_short_name = strcmp(elements[i][0], "Jan") == 0 || strcmp(elements[i][0], "Mon") == 0;
		struct str rest = *layout;

		if (!str_skip_prefix(&rest, elements[i][0]) ||
		    (is_short_name && rest.len > 0 && islower((unsigned char)rest.p[0])))
			continue;
		*layout = rest;
		return time_format_as_strftime(str_of(elements[i][1]), ms, out);
	}
	return false;
}

bool time_format_as_go(struct str layout, int64_t ms, struct buf *out)
{
	while (layout.len > 0) {
		if (put_fraction(&layout, ms, out) || put_element(&layout, ms, out))
			continue;
		buf_u8(out, (uint8_t)layout.p[0]);
		layout = (struct str){ layout.p + 1, layout.len - 1 };
	}
	return true;
}
