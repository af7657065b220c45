/*
 * minmax.h - the smaller and the larger of two numbers.
 *
 * Each argument is evaluated once. The result has the type of a + b, so nothing is narrowed, and -Wconversion reports
 * a signed variable that meets an unsigned one. If a floating-point argument is not a number, the result is b.
 */
#ifndef BASE_MINMAX_H
#define BASE_MINMAX_H

#define MINMAX_DEFINE(name, type) \
	static inline type min_##name(type a, type b) \
	{ \
		return a < b ? a : b; \
	} \
	static inline type max_##name(type a, type b) \
	{ \
		return a > b ? a : b; \
	}

MINMAX_DEFINE(int, int)
MINMAX_DEFINE(uint, unsigned)
MINMAX_DEFINE(long, long)
MINMAX_DEFINE(ulong, unsigned long)
MINMAX_DEFINE(llong, long long)
MINMAX_DEFINE(ullong, unsigned long long)
MINMAX_DEFINE(float, float)
MINMAX_DEFINE(double, double)

/* clang-format off */
#define MINMAX_SELECT(which, value) _Generic((value), \
	int: which##_int, unsigned: which##_uint, \
	long: which##_long, unsigned long: which##_ulong, \
	long long: which##_llong, unsigned long long: which##_ullong, \
	float: which##_float, double: which##_double)
/* clang-format on */

#define min(a, b) MINMAX_SELECT(min, (a) + (b))(a, b)
#define max(a, b) MINMAX_SELECT(max, (a) + (b))(a, b)
/* The value, or the bound that it exceeds. If low is above high, the result is low. */
#define clamp(value, low, high) max(min(value, high), low)

#endif
