/* decimal.c - see decimal.h. */
#include "schema/decimal.h"

#include <fenv.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "base/strings.h"

#define EXPONENT_MAX INT64_C(100000000000000000)
#define REAL_DIGITS_MAX 770		/* no double has more */
#define USEFUL_ZEROS_MAX 128		/* no divisor has more factors of 2 or 5 */

static struct str take_digits(struct str *text)
{
	struct str digits = { text->p, 0 };

	while (digits.len < text->len && text->p[digits.len] >= '0' && text->p[digits.len] <= '9')
		digits.len++;
	if (digits.len > 0)
		*text = (struct str){ text->p + digits.len, text->len - digits.len };
	return digits;
}

static bool parse_exponent(struct str text, int64_t *ret)
{
	*ret = 0;
	if (!str_skip_prefix(&text, "e") && !str_skip_prefix(&text, "E"))
		return text.len == 0;
	bool is_negative = !str_skip_prefix(&text, "+") && str_skip_prefix(&text, "-");
	const struct str digits = take_digits(&text);

	for (int32_t i = 0; i < digits.len && *ret < EXPONENT_MAX; i++)
		*ret = *ret * 10 + (digits.p[i] - '0');
	*ret = is_negative ? -*ret : *ret;
	return digits.len > 0 && text.len == 0;
}

bool decimal_parse(struct str text, struct decimal *ret)
{
	*ret = (struct decimal){ .is_negative = str_skip_prefix(&text, "-") };
	const struct str whole = take_digits(&text);
	bool has_point = str_skip_prefix(&text, ".");

	if (whole.len == 0 || (has_point && take_digits(&text).len == 0) || !parse_exponent(text, &ret->exponent))
		return false;
	const char *point = whole.p + whole.len, *first = whole.p, *end = text.p;

	while (first < end && (*first == '0' || *first == '.'))
		first++;
	while (end > first && (end[-1] == '0' || end[-1] == '.'))
		end--;
	ret->first = first;
	ret->point = first < point && point < end ? point : NULL;
	ret->digits = end - first - (ret->point != NULL);
	ret->exponent = ret->digits == 0 ? 0 : ret->exponent + (point - first) + (first > point);
	return true;
}

unsigned decimal_get_digit(const struct decimal *number, int64_t position)
{
	if (position < 0 || position >= number->digits)
		return 0;
	const char *at = number->first + position;

	return (unsigned)(at[number->point && at >= number->point] - '0');
}

static int get_sign(const struct decimal *number)
{
	return number->digits == 0 ? 0 : number->is_negative ? -1 :
							       1;
}

int decimal_compare(const struct decimal *a, const struct decimal *b)
{
	int sign = get_sign(a);

	if (sign != get_sign(b))
		return sign - get_sign(b);
	if (a->exponent != b->exponent)
		return a->exponent > b->exponent ? sign : -sign;
	for (int64_t i = 0; i < a->digits || i < b->digits; i++)
		if (decimal_get_digit(a, i) != decimal_get_digit(b, i))
			return decimal_get_digit(a, i) > decimal_get_digit(b, i) ? sign : -sign;
	return 0;
}

bool decimal_is_whole(const struct decimal *number)
{
	return number->exponent >= number->digits;
}

/* Both are taken as integers, in units of the divisor's last digit. */
bool decimal_is_multiple(const struct decimal *number, const struct decimal *divisor)
{
	int64_t zeros = (number->exponent - number->digits) - (divisor->exponent - divisor->digits);
	unsigned __int128 modulus = 0, rest = 0;

	for (int64_t i = 0; i < divisor->digits; i++)
		modulus = modulus * 10 + decimal_get_digit(divisor, i);
	if (zeros < 0 || modulus == 0)
		return number->digits == 0;
	for (int64_t i = 0; i < number->digits + min(zeros, USEFUL_ZEROS_MAX); i++)
		rest = (rest * 10 + decimal_get_digit(number, i)) % modulus;
	return rest == 0;
}

__int128 decimal_power_of_ten(int exponent)
{
	static const int64_t powers[] = { 1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000, 1000000000 };
	__int128 power = powers[exponent % 9];

	for (; exponent >= 9; exponent -= 9)
		power *= powers[9];
	return power;
}

static bool rounds_to(double value, int direction, const struct decimal *typed)
{
	char text[REAL_DIGITS_MAX + DECIMAL_REAL_BYTES];
	struct decimal rounded;

	(void)fesetround(direction);
	(void)snprintf(text, sizeof text, "%.*e", (int)typed->digits - 1, value);
	(void)fesetround(FE_TONEAREST);
	return decimal_parse(str_of(text), &rounded) && decimal_compare(&rounded, typed) == 0;
}

/* The shortest text of a value, as Java and Python print it, is not always the nearest of its length. */
bool decimal_to_real(const char *text, bool is_float, double *ret)
{
	struct decimal typed;

	*ret = is_float ? strtof(text, NULL) : strtod(text, NULL);
	if (!decimal_parse(str_of(text), &typed) || typed.digits > REAL_DIGITS_MAX || !isfinite(*ret))
		return false;
	/* With so few digits, every number in the normal range survives the conversion. */
	if (typed.digits <= (is_float ? FLT_DIG : DBL_DIG) && fabs(*ret) >= (is_float ? FLT_MIN : DBL_MIN))
		return true;
	return typed.digits == 0 || rounds_to(*ret, FE_DOWNWARD, &typed) || rounds_to(*ret, FE_UPWARD, &typed);
}

void decimal_format_real(double value, bool is_float, char ret[DECIMAL_REAL_BYTES])
{
	for (int digits = is_float ? 6 : 15; digits <= 17; digits++) {
		(void)snprintf(ret, DECIMAL_REAL_BYTES, "%.*g", digits, value);
		if (is_float ? strtof(ret, NULL) == (float)value : strtod(ret, NULL) == value)
			return;
	}
}
