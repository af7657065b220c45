/* decimal.h - numbers as they are written, of any length, and what can be said of them without rounding. */
#ifndef SCHEMA_DECIMAL_H
#define SCHEMA_DECIMAL_H

#include "base/str.h"

#define DECIMAL_REAL_BYTES 48
#define DECIMAL_DIVISOR_DIGITS_MAX 36

struct decimal {			/* 0.DIGITS * 10^exponent; it points into its text */
	bool is_negative;
	const char *first, *point;	/* the first digit that is not 0; the point, if that follows it */
	int64_t digits;			/* from there to the last that is not 0; 0: the number is zero */
	int64_t exponent;
};

/* As in JSON, but leading zeros are allowed. */
bool decimal_parse(struct str text, struct decimal *ret);
/* Counted from `first`; 0 beyond both ends. */
unsigned decimal_get_digit(const struct decimal *number, int64_t position);
/* As strcmp(). */
int decimal_compare(const struct decimal *a, const struct decimal *b);
bool decimal_is_whole(const struct decimal *number);
/* The divisor is not zero, and has at most DECIMAL_DIVISOR_DIGITS_MAX digits. */
bool decimal_is_multiple(const struct decimal *number, const struct decimal *divisor);

/* For an exponent from 0 to 38. */
__int128 decimal_power_of_ten(int exponent);

/*
 * The nearest float or double to the number in the text. Returns false if that differs from it by a unit of the last
 * digit, or more. So a float keeps 0.1 and 0.10000000149011612, but neither 16777217 nor 1e-50.
 */
bool decimal_to_real(const char *text, bool is_float, double *ret);
/* A short text that reads back as this double, or as this float. */
void decimal_format_real(double value, bool is_float, char ret[DECIMAL_REAL_BYTES]);

#endif
