/* test_collections.c - base/minmax.h, base/search.h and base/vector.h. */
#include <criterion/criterion.h>
#include <math.h>

#include "base/minmax.h"
#include "base/search.h"
#include "base/vector.h"

struct pair {
	int key, value;
};

Test(minmax, no_argument_is_narrowed_or_loses_its_sign)
{
	uint32_t narrow = 7;
	int32_t negative = -1;

	cr_assert_eq(min(narrow, UINT64_C(1) << 32), 7);
	cr_assert_eq(max(narrow, UINT64_C(1) << 32), UINT64_C(1) << 32);
	cr_assert_eq(min(negative, INT64_MAX), -1);
	cr_assert_eq(max(UINT64_MAX, 1), UINT64_MAX);
	cr_assert_eq(max(0.5, 0), 0.5);
	cr_assert_eq(min(NAN, 1.0f), 1.0f);
	cr_assert_eq(sizeof min(narrow, narrow), sizeof narrow);
}

Test(minmax, each_argument_is_evaluated_once)
{
	int a = 1, b = 5, c = 3;

	cr_assert_eq(clamp(a++, b++, c++), 5, "the lower bound wins");
	cr_assert(a == 2 && b == 6 && c == 4);
	cr_assert_eq(clamp(-1, 0, 9), 0);
	cr_assert_eq(clamp(4, 0, 9), 4);
	cr_assert_eq(clamp(10, 0, 9), 9);
}

Test(search, it_agrees_with_a_scan_for_every_length_and_key)
{
	const int v[] = { 1, 3, 3, 3, 5, 7, 7, 9 };

	for (uint32_t n = 0; n <= sizeof v / sizeof *v; n++)
		for (int key = 0; key <= 10; key++) {
			uint32_t expected = 0;

			while (expected < n && v[expected] < key)
				expected++;
			uint32_t found = lower_bound(i, n, v[i] < key);

			cr_assert_eq(found, expected, "%d among %u", key, n);
		}
}

Test(search, extreme_counts_do_not_overflow)
{
	int32_t last = lower_bound(i, INT32_MAX, i < INT32_MAX - 1);
	int32_t in_null_array = lower_bound(i, -1, i >= 0);

	cr_assert_eq(last, INT32_MAX - 1);
	cr_assert_eq(in_null_array, 0);
}

Test(vector, an_element_may_be_made_from_the_vector_that_it_moves)
{
	struct pair *v = NULL;
	uint32_t n = 0, capacity = 0;

	vector_push(v, n, capacity, (struct pair){ 0, 0 });
	while (n < 1000)
		vector_push(v, n, capacity, (struct pair){ (int)n, v[n - 1].value + 2 });
	cr_assert(capacity >= n && capacity <= 2 * n + VECTOR_FIRST_CAPACITY);
	for (int i = 0; i < 1000; i++)
		cr_assert(v[i].key == i && v[i].value == 2 * i);
	mem_free(v);
}

Test(vector, insertion_keeps_the_order_of_the_others)
{
	const int expected[] = { 1, 2, 3, 4 };
	int *v = NULL;
	int32_t n = 0;

	vector_append(v, n, 3);
	vector_insert(v, n, 0, 1);
	vector_insert(v, n, 1, 2);
	vector_append(v, n, v[n - 1] + 1);
	cr_assert_eq(n, 4);
	cr_assert_arr_eq(v, expected, sizeof expected);
	mem_free(v);
}

Test(vector, extending_zeroes_only_the_new_elements)
{
	const int expected[] = { 7, 0, 0 };
	int *v = NULL;
	size_t n = 0;

	vector_append(v, n, 7);
	vector_append(v, n, 8);
	n--;
	vector_extend(v, n, 3);
	cr_assert_eq(n, 3);
	cr_assert_arr_eq(v, expected, sizeof expected);
	mem_free(v);
}
