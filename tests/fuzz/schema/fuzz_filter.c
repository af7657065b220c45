/* fuzz_filter.c - a filter, a line break, and the key and value to which it is applied. */
#include "base/assert.h"
#include "base/strings.h"
#include "schema/filter.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static enum filter_verdict apply(struct filter *filter, struct bytes data)
{
	const struct batch_record record = { .key = data, .value = data };
	struct field fields[2];

	for (int i = 0; i < 2; i++) {
		field_init(&fields[i], i == 0);
		const struct envelope envelope = field_open_envelope(&fields[i], "t", record);

		field_set(&fields[i], &envelope);
	}
	enum filter_verdict verdict = filter_apply(filter, &record, &fields[0], &fields[1]);

	field_release(&fields[0]);
	field_release(&fields[1]);
	return verdict;
}

/* The negation of a filter has the opposite verdict, unless it is over a limit. */
static void check_negation(struct str text, struct bytes data, enum filter_verdict verdict)
{
	char why[SCHEMA_WHY_BYTES];
	struct buf negation;

	buf_init(&negation, 2 * FILTER_BYTES_MAX);
	buf_put_str(&negation, STR("not ("));
	buf_put_str(&negation, text);
	buf_put_str(&negation, STR(")"));
	struct filter *filter = filter_parse(str_of_bytes(bytes_of_buf(&negation)), why);

	must(filter ? apply(filter, data) + verdict == FILTER_ACCEPTED : strstr(why, "too ") || strstr(why, "bytes"));
	filter_free(filter);
	buf_release(&negation);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct str rest = { (const char *)p, (int32_t)n };
	const struct str text = n > 0 ? str_next_field(&rest, '\n') : STR("");
	char why[SCHEMA_WHY_BYTES] = "";
	struct filter *filter = filter_parse(text, why);

	must(filter || why[0]);
	if (filter)
		check_negation(text, bytes_of_str(rest), apply(filter, bytes_of_str(rest)));
	filter_free(filter);
	return 0;
}
