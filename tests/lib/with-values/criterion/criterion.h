/*
 * criterion.h - Criterion, with comparisons that print their operands when they fail.
 *
 * Criterion's cr_assert_eq() and its relatives print only the expression, which does not explain a failure that will
 * not happen again. This directory precedes Criterion's own in the include path.
 */
#ifndef TESTS_CRITERION_WITH_VALUES_H
#define TESTS_CRITERION_WITH_VALUES_H

#pragma GCC system_header
#include_next <criterion/criterion.h>
#include <stdio.h>

/*
 * Criterion starts a process for each test, and initializes libgit2 in it, only to show differences. Debian's libgit2
 * then parses all of the system's CA certificates, which takes longer than most tests do. Moldau does not use Mbed TLS.
 */
int mbedtls_x509_crt_parse_file(void *chain, const char *path);
__attribute__((weak)) int mbedtls_x509_crt_parse_file(void *chain, const char *path)
{
	return 0;
}

/* A long double holds every 64-bit integer exactly. */
static inline void print_numbers(const char *file, int line, long double left, long double right)
{
	fprintf(stderr, "%s:%d: the values are %.21Lg and %.21Lg\n", file, line, left, right);
}

static inline void print_pointers(const char *file, int line, const volatile void *left, const volatile void *right)
{
	fprintf(stderr, "%s:%d: the values are %p and %p\n", file, line, (const void *)left, (const void *)right);
}

#define IS_POINTER_(value) (__builtin_classify_type(value) == __builtin_classify_type((void *)0))

/* The conditional operator converts its operands as a comparison does. Each operand is evaluated once. */
#undef cr_assert_op_
#define cr_assert_op_(Fail, Op, Actual, Expected, ...) \
	do { \
		__typeof__(1 ? (Actual) : (Expected)) left_ = (Actual), right_ = (Expected); \
		if (!(left_ Op right_)) \
			__builtin_choose_expr(IS_POINTER_(left_), print_pointers, print_numbers)(__FILE__, __LINE__, \
												 left_, right_); \
		CR_EXPAND(cr_assert_impl(Fail, left_ Op right_, dummy, CRITERION_ASSERT_MSG_EXPR_FALSE, \
					 (CR_STR((Actual)Op(Expected))), __VA_ARGS__)); \
	} while (0)

#endif
