/* date.c - see date.h. */
#include "auth/date.h"

#include <stdio.h>
#include <time.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/iso_time.h"

#define DATE_BYTES_MAX 64

/*
 * Stored policies may name a day that the month lacks, such as June 31, or a leap second. A policy that cannot be
 * read would lock its key out, so these count on into the next month or minute.
 */
static int64_t parse_with_overflow(char *text, int32_t len)
{
	enum { DAY_AT = 8, SECOND_AT = 17 };
	int64_t day, seconds, overflow = 0;

	if (len >= DAY_AT + 2 && conf_parse_int((struct str){ text + DAY_AT, 2 }, &day) && day > 28 && day <= 31) {
		memcpy(text + DAY_AT, "28", 2);
		overflow += (day - 28) * DATE_DAY_S;
	}
	if (len >= SECOND_AT + 2 && memcmp(text + SECOND_AT - 1, ":60", 3) == 0) {
		memcpy(text + SECOND_AT, "59", 2);
		overflow++;
	}
	if (!iso_time_parse(text, 0, &seconds))
		return -1;
	return seconds + overflow < 0 ? -1 : seconds + overflow;
}

int64_t date_parse_compact(struct str text)
{
	char extended[ISO_TIME_BYTES];
	const char *p = text.p;

	if (text.len != DATE_COMPACT_BYTES - 1 || p[8] != 'T' || p[15] != 'Z' || memchr(p, 0, (size_t)text.len))
		return -1;
	snprintf(extended, sizeof extended, "%.4s-%.2s-%.2sT%.2s:%.2s:%.2sZ", p, p + 4, p + 6, p + 9, p + 11, p + 13);
	return parse_with_overflow(extended, (int32_t)strlen(extended));
}

/* A fraction is ignored. In stored policies it may have any number of digits, even none, and may follow the minutes. */
static void find_fraction(struct str text, int32_t *ret_start, int32_t *ret_end)
{
	enum { AFTER_MINUTES = 16, AFTER_SECONDS = 19 };
	const char *point = memchr(text.p, '.', (size_t)text.len);
	int32_t at = point ? (int32_t)(point - text.p) : -1;

	*ret_start = *ret_end = text.len;
	if (at != AFTER_MINUTES && at != AFTER_SECONDS)
		return;
	*ret_start = at++;
	while (at < text.len && text.p[at] >= '0' && text.p[at] <= '9')
		at++;
	/* Only the zone may follow. */
	*ret_end = at == text.len || memchr("Z+-", text.p[at], 3) ? at : *ret_start;
}

int64_t date_parse(struct str text)
{
	char copy[DATE_BYTES_MAX];
	int32_t start, end;
	int64_t seconds;

	if (text.len <= 4)		/* a year alone must not pass for seconds */
		return -1;
	if (conf_parse_int(text, &seconds))
		return seconds < 0 ? -1 : seconds;
	find_fraction(text, &start, &end);
	int len = snprintf(copy, sizeof copy, "%.*s%.*s", (int)start, text.p, (int)(text.len - end), text.p + end);

	if (len != text.len - (end - start) || len >= DATE_BYTES_MAX)
		return -1;
	return parse_with_overflow(copy, len);
}

void date_format_compact(int64_t seconds, char ret[DATE_COMPACT_BYTES])
{
	time_t time = (time_t)seconds;
	struct tm utc;

	must(gmtime_r(&time, &utc));
	must(strftime(ret, DATE_COMPACT_BYTES, "%Y%m%dT%H%M%SZ", &utc) > 0);
}
