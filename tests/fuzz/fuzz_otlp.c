/* fuzz_otlp.c - the metrics that a client pushes. Every text of a point must lie within the input. */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "wire/otlp.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void check_text(const struct bytes *input, struct str text)
{
	const uint8_t *p = (const uint8_t *)text.p;

	must(text.len <= 0 || (p >= input->p && text.len <= input->p + input->len - p));
}

static void check_point(void *input, const struct otlp_point *point)
{
	must(point->attributes_n <= OTLP_ATTRIBUTES_MAX);
	check_text(input, point->metric);
	for (int i = 0; i < point->attributes_n; i++) {
		check_text(input, point->attributes[i].key);
		check_text(input, point->attributes[i].text);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct bytes input = { p, n < INT32_MAX ? (int32_t)n : 0 };
	int err = otlp_read_metrics(input, check_point, &input);

	must(err == OK || err == E_BAD);
	return 0;
}
