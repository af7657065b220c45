/* java_text.c - see java_text.h. */
#include "java_text.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "base/strings.h"

#define DOUBLE_DECIMALS_MAX 16		/* in scientific notation, enough for every double */
#define DURATION_MAX_MS 1e15

static bool reads_back(const char *text, double number, bool is_float)
{
	double read = is_float ? strtof(text, NULL) : strtod(text, NULL);

	return !islessgreater(read, number);
}

const char *java_format_real(double number, bool is_float, char ret[JAVA_REAL_BYTES])
{
	char shortest[32];
	int decimals = 0;

	if (!isfinite(number)) {
		const char *infinity = number < 0 ? "-Infinity" : "Infinity";

		(void)snprintf(ret, JAVA_REAL_BYTES, "%s", isnan(number) ? "NaN" : infinity);
		return ret;
	}
	do
		(void)snprintf(shortest, sizeof shortest, "%.*e", ++decimals, number);
	while (decimals < DOUBLE_DECIMALS_MAX && !reads_back(shortest, number, is_float));
	const char *e = strchr(shortest, 'e');
	int exponent = (int)strtol(e + 1, NULL, 10);

	if (exponent < -3 || exponent >= 7) {
		(void)snprintf(ret, JAVA_REAL_BYTES, "%.*sE%d", (int)(e - shortest), shortest, exponent);
		return ret;
	}
	if (e[-1] == '0')
		decimals--;
	(void)snprintf(ret, JAVA_REAL_BYTES, "%.*f", clamp(decimals - exponent, 1, 20), strtod(shortest, NULL));
	return ret;
}

/* Adds a part such as "30M" if the text goes on with one that has this unit. */
static void take_part(const char **at, char unit, double unit_ms, double *sum_ms)
{
	size_t len = strspn(*at, "0123456789");

	if (len > 0 && unit == 's' && (*at)[len] == '.')
		len += 1 + strspn(*at + len + 1, "0123456789");
	if (len == 0 || ascii_lower((*at)[len]) != unit)
		return;
	*sum_ms += strtod(*at, NULL) * unit_ms;
	*at += len + 1;
}

bool java_parse_duration(const char *text, int64_t *ret_ms)
{
	if (ascii_lower(text[0]) != 'p' || !text[1])
		return false;
	const char *at = text + 1;
	double sum_ms = 0;

	take_part(&at, 'd', 86400000, &sum_ms);
	if (ascii_lower(at[0]) == 't' && at[1]) {
		at++;
		take_part(&at, 'h', 3600000, &sum_ms);
		take_part(&at, 'm', 60000, &sum_ms);
		take_part(&at, 's', 1000, &sum_ms);
	}
	if (*at || sum_ms > DURATION_MAX_MS)
		return false;
	*ret_ms = (int64_t)(sum_ms + 0.5);
	return true;
}
