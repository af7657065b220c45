/* Batches of dead letters, from logs with gaps, large records and damage. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/rng.h"
#include "base/strings.h"
#include "group/share_letter.h"
#include "wire/codec.h"

#define OFFSETS 60
#define VALUE_MAX 6000

struct source {
	struct buf log;
	struct bytes values[OFFSETS];	/* null: the log has no such record */
	uint8_t room[OFFSETS][VALUE_MAX];
	struct codec *codec;
};

static struct source *source_new(void)
{
	struct source *s = mem_alloc(sizeof *s);

	buf_init(&s->log, 1 << 24);
	s->codec = codec_new(&CODEC_LIMITS);
	for (int i = 0; i < OFFSETS; i++)
		s->values[i] = BYTES_NULL;
	return s;
}

static void source_free(struct source *s)
{
	buf_release(&s->log);
	codec_free(s->codec);
	mem_free(s);
}

/* rng NULL: the values are zeros, which compress well. */
static void append(struct source *s, int first, int n, int32_t len, unsigned codec, struct rng *rng)
{
	const struct batch_header headers[] = { { STR("trace"), { (const uint8_t *)"t", 1 } },
						{ STR(LETTER_HEADER_TOPIC), { (const uint8_t *)"forged", 6 } } };
	struct batch_stamp stamp = BATCH_STAMP;
	struct batch_builder builder;
	const uint8_t *p;
	size_t bytes;

	batch_builder_init(&builder, 1 << 24);
	for (int offset = first; offset < first + n; offset++) {
		for (int32_t i = 0; rng && i < len; i++)
			s->room[offset][i] = (uint8_t)rng_next(rng);
		s->values[offset] = (struct bytes){ s->room[offset], len };
		cr_assert(!batch_builder_add(&builder, 5, bytes_of_str(STR("key")), s->values[offset], headers, 2));
	}
	stamp.base_offset = first;
	stamp.codec = codec;
	cr_assert_eq(batch_builder_finish(&builder, &stamp, codec_port(s->codec), &p, &bytes), OK);
	buf_put(&s->log, p, bytes);
	batch_builder_release(&builder);
}

static struct letter_order order_of(const struct source *s, const struct share_failure *failures, int32_t n)
{
	return (struct letter_order){
		.group = STR("g"),
		.topic = STR("jobs"),
		.topic_id = { { 1 } },
		.partition = 3,
		.failures = failures,
		.failures_n = n,
		.copy = LETTER_COPIED,
		.fetched = bytes_of_buf(&s->log),
		.timestamp = 1000,
		.batch_bytes_max = 3000,
		.decompressed_bytes_max = INT32_MAX,
		.codec = -1,
	};
}

static void format_headers(struct batch_record record, char *ret, size_t cap)
{
	struct batch_header header;
	size_t len = 0;

	while (batch_header_next(&record, &header) == OK) {
		(void)str_skip_prefix(&header.key, LETTER_HEADER_PREFIX);
		len += snprintf(ret + len, cap - len, "%.*s=%.*s;", header.key.len, header.key.p, header.value.len,
				(const char *)header.value.p);
	}
}

static void check_letter(const struct source *s, const struct share_failure *failure, struct batch_record record,
			 const char *omission)
{
	char found[400], expected[400];

	format_headers(record, found, sizeof found);
	snprintf(expected, sizeof expected,
		 "topic=jobs;partition=3;offset=%d;group=g;delivery.count=%d;message=%s;"
		 "topic.id=AQAAAAAAAAAAAAAAAAAAAA;%s%s;",
		 (int)failure->offset, failure->deliveries,
		 failure->rejected ? "Offset rejected by client." : "Offset delivery count exceeded the threshold.",
		 omission ? "copy.omitted=" : "trace=t", omission ? omission : "");
	cr_assert_str_eq(found, expected);
	cr_assert(str_eq(str_of_bytes(record.key), omission ? STR_NULL : STR("key")));
	cr_assert(str_eq(str_of_bytes(record.value), omission ? STR_NULL : str_of_bytes(s->values[failure->offset])));
}

/* omissions: what each failure's letter must say; NULL: it is a copy. Returns the number of batches. */
static int check_all(struct source *s, struct letter_order order, const char *const *omissions)
{
	struct batch_rules rules = { .batch_bytes_max = order.batch_bytes_max, .plain_bytes_max = 1 << 26,
				     .record_bytes_max = order.decompressed_bytes_max, .now_ms = 1000 };
	struct batch_port *port = codec_port(s->codec);
	int batches = 0, letters = 0, wanted = order.failures_n;

	for (; order.failures_n > 0; batches++) {
		struct letter_batch batch;
		struct batch_checked checked;
		struct batch_records records;
		struct batch_record record;
		struct buf scratch;
		const uint8_t *plain;
		size_t len;

		buf_init(&scratch, 1 << 24);
		cr_assert(letter_batch_build(&order, codec_port(s->codec), &batch));
		cr_assert_eq(batch_check(batch.bytes.p, batch.bytes.len, &rules, port, &checked), BATCH_OK);
		cr_assert(checked.head.records == batch.letters && batch.letters > 0);
		cr_assert(order.codec < 0 || batch_codec(&checked.head) == (unsigned)order.codec);
		cr_assert_eq(batch_plain(batch.bytes.p, &checked.head, port, &scratch, &plain, &len), OK);
		batch_records_init(&records, &checked.head, plain, len);
		for (; letters < wanted && batch_records_next(&records, &record) == OK; order.failures_n--)
			check_letter(s, order.failures++, record, omissions[letters++]);
		letter_batch_release(&batch);
		buf_release(&scratch);
	}
	return batches;
}

Test(share_letter, every_failure_gets_one_letter_that_its_topic_accepts)
{
	for (uint64_t seed = 1; seed <= 300; seed++) {
		struct source *s = source_new();
		struct share_failure failures[OFFSETS];
		const char *omissions[OFFSETS] = { NULL };
		struct rng rng;
		int32_t n = 0;

		rng_init(&rng, seed);
		for (int offset = 0, records; offset < OFFSETS - 1; offset += records + rng_below(&rng, 2)) {
			records = 1 + rng_below(&rng, OFFSETS - 1 - offset < 5 ? 1 : 5);
			append(s, offset, records, rng_below(&rng, 8) ? rng_below(&rng, 1500) : 4000,
			       rng_below(&rng, BATCH_CODEC_N), &rng);
		}
		append(s, OFFSETS - 1, 1, 1, BATCH_PLAIN, &rng);
		for (int offset = 0; offset < OFFSETS; offset += 1 + rng_below(&rng, 3), n++) {
			failures[n] = (struct share_failure){ offset, 1 + rng_below(&rng, 9), rng_below(&rng, 2) };
			omissions[n] = s->values[offset].len == 4000 ? "too_large" : NULL;
			if (s->values[offset].len < 0)
				omissions[n] = "removed";
		}
		struct letter_order order = order_of(s, failures, n);

		order.codec = (int)rng_below(&rng, BATCH_CODEC_N + 1) - 1;
		order.level = INT32_MIN;
		cr_assert_lt(check_all(s, order, omissions), n, "letters share batches");
		source_free(s);
	}
}

Test(share_letter, a_record_that_fits_only_compressed_is_copied_if_the_topic_allows_that)
{
	struct source *s = source_new();

	append(s, 0, 1, VALUE_MAX, BATCH_GZIP, NULL);
	struct letter_order order = order_of(s, &(struct share_failure){ 0, 1, true }, 1);

	check_all(s, order, (const char *[OFFSETS]){ NULL });
	order.decompressed_bytes_max = 5000;
	check_all(s, order, (const char *[OFFSETS]){ "too_large" });
	order.decompressed_bytes_max = INT32_MAX;
	order.codec = BATCH_PLAIN;
	check_all(s, order, (const char *[OFFSETS]){ "too_large" });
	source_free(s);
}

Test(share_letter, damage_is_not_copied_and_an_incomplete_batch_is_waited_for)
{
	struct share_failure failures[] = { { 0, 5, false }, { 1, 5, false } };
	struct source *s = source_new();
	struct letter_batch batch;

	append(s, 0, 1, 100, BATCH_PLAIN, NULL);
	size_t first_bytes = s->log.len;

	append(s, 1, 1, 100, BATCH_PLAIN, NULL);
	s->log.p[first_bytes - 50] ^= 1;
	check_all(s, order_of(s, failures, 2), (const char *[OFFSETS]){ "damaged", NULL });
	s->log.len--;
	struct letter_order order = order_of(s, failures + 1, 1);

	cr_assert_not(letter_batch_build(&order, codec_port(s->codec), &batch));
	letter_batch_release(&batch);
	source_free(s);
}
