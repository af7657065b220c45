/* share_letter.c - see share_letter.h. */
#include "group/share_letter.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "base/text.h"

#define BATCH_BYTES_TARGET (UINT32_C(1) << 20)	/* or one letter */
#define PLAIN_BYTES_MIN ((size_t)32 << 20)	/* a batch may always decompress to this; the loop waits meanwhile */
#define OWN_HEADERS 8
#define COPIED_HEADERS_MAX 65536
#define RECORD_FRAME_BYTES 40		/* bounds of the lengths and deltas around a record's contents, */
#define HEADER_FRAME_BYTES 10		/* and around a header's */
#define NUMBER_BYTES 24

struct build {
	const struct letter_order *order;
	struct letter_batch *batch;
	bool full;
};

/* The value of LETTER_HEADER_OMITTED; NULL: the letter has no such header. */
static const char *omission_name(enum letter_copy copy)
{
	switch (copy) {
	case LETTER_REMOVED:
		return "removed";
	case LETTER_TOO_LARGE:
		return "too_large";
	case LETTER_DAMAGED:
		return "damaged";
	case LETTER_NOT_PERMITTED:
		return "not_permitted";
	case LETTER_NOT_WANTED:
	case LETTER_COPIED:
		break;
	}
	return NULL;
}

static size_t plain_bytes_max(const struct letter_order *order)
{
	return order->batch_bytes_max > PLAIN_BYTES_MIN ? order->batch_bytes_max : PLAIN_BYTES_MIN;
}

static bool wants_more(const struct build *b)
{
	return !b->full && b->batch->letters < b->order->failures_n;
}

static const struct share_failure *next_failure(const struct build *b)
{
	return &b->order->failures[b->batch->letters];
}

static struct batch_header text_header(const char *key, struct str value)
{
	return (struct batch_header){ str_of(key), bytes_of_str(value) };
}

static struct batch_header number_header(const char *key, int64_t value, char room[NUMBER_BYTES])
{
	struct text t = text_open(room, NUMBER_BYTES);

	text_i64(&t, value);
	return text_header(key, str_of(room));
}

static size_t length_of(struct bytes bytes)
{
	return bytes.len > 0 ? (size_t)bytes.len : 0;
}

/* The first letter is taken whatever its size: it may fit once it is compressed. */
static bool has_room(const struct build *b, const struct batch_record *record, const struct batch_header *headers,
		     int32_t n)
{
	size_t bytes = RECORD_FRAME_BYTES + length_of(record->key) + length_of(record->value);

	for (int32_t i = 0; i < n; i++)
		bytes += HEADER_FRAME_BYTES + (size_t)headers[i].key.len + length_of(headers[i].value);
	bytes += batch_builder_bytes(&b->batch->builder);
	if (b->batch->letters == 0)
		return true;
	if (b->order->codec > BATCH_PLAIN && bytes > b->order->decompressed_bytes_max)
		return false;
	return bytes <= BATCH_BYTES_TARGET && bytes <= b->order->batch_bytes_max;
}

/* Adds the letter of the next failure, or finds the batch full. */
static void add_letter(struct build *b, struct batch_record record, enum letter_copy copy)
{
	const struct share_failure *failure = next_failure(b);
	struct batch_header *headers = mem_alloc(((size_t)record.headers + OWN_HEADERS) * sizeof *headers), header;
	const char *omission = omission_name(copy);
	char partition[NUMBER_BYTES], offset[NUMBER_BYTES], deliveries[NUMBER_BYTES], topic_id[UUID_TEXT + 1];
	int32_t n = 0;

	uuid_text(&b->order->topic_id, topic_id);
	headers[n++] = text_header(LETTER_HEADER_TOPIC, b->order->topic);
	headers[n++] = number_header(LETTER_HEADER_PARTITION, b->order->partition, partition);
	headers[n++] = number_header(LETTER_HEADER_OFFSET, failure->offset, offset);
	headers[n++] = text_header(LETTER_HEADER_GROUP, b->order->group);
	headers[n++] = number_header(LETTER_HEADER_DELIVERIES, failure->deliveries, deliveries);
	headers[n++] = text_header(LETTER_HEADER_MESSAGE,
				   str_of(failure->rejected ? LETTER_MESSAGE_REJECTED : LETTER_MESSAGE_EXCEEDED));
	headers[n++] = text_header(LETTER_HEADER_TOPIC_ID, str_of(topic_id));
	if (omission)
		headers[n++] = text_header(LETTER_HEADER_OMITTED, str_of(omission));
	/* With headers of these names, a producer could make its record's letter name another record. */
	for (int32_t left = record.headers; left > 0 && batch_header_next(&record, &header) == OK; left--)
		if (!str_has_prefix(header.key, STR(LETTER_HEADER_PREFIX)))
			headers[n++] = header;
	int err = E_LIMIT;

	if (has_room(b, &record, headers, n))
		err = batch_builder_add(&b->batch->builder, b->order->timestamp, record.key, record.value, headers, n);
	b->full = err != OK;
	mem_free(headers);
	if (b->full)
		return;
	b->batch->letters++;
	if (omission) {
		b->batch->omitted++;
		b->batch->omission = copy;
		b->batch->omitted_offset = failure->offset;
	}
}

/* For the failures up to and including `last`. */
static void add_without_copy(struct build *b, int64_t last, enum letter_copy why)
{
	while (wants_more(b) && next_failure(b)->offset <= last)
		add_letter(b, (struct batch_record){ .key = BYTES_NULL, .value = BYTES_NULL }, why);
}

/* Returns why the failures that are left of this batch have no copy. */
static enum letter_copy copy_records(struct build *b, const struct batch_head *h, const uint8_t *plain, size_t len)
{
	struct batch_records records;
	struct batch_record record;
	int err = OK;

	batch_records_init(&records, h, plain, len);
	while (wants_more(b) && (err = batch_records_next(&records, &record)) == OK) {
		add_without_copy(b, record.offset - 1, LETTER_REMOVED);
		if (!wants_more(b) || next_failure(b)->offset != record.offset)
			continue;
		if (record.headers > COPIED_HEADERS_MAX)
			add_without_copy(b, record.offset, LETTER_TOO_LARGE);
		else
			add_letter(b, record, LETTER_COPIED);
	}
	return err == E_BAD ? LETTER_DAMAGED : LETTER_REMOVED;
}

static void copy_batch(struct build *b, const uint8_t *batch, const struct batch_head *h, struct batch_port *port)
{
	struct buf scratch;
	const uint8_t *plain;
	size_t len;

	/* A copy would give damaged bytes a valid checksum. */
	if (!batch_crc_ok(batch, h)) {
		add_without_copy(b, batch_last_offset(h), LETTER_DAMAGED);
		return;
	}
	buf_init(&scratch, plain_bytes_max(b->order));
	int err = batch_plain(batch, h, port, &scratch, &plain, &len);
	enum letter_copy why = err == E_LIMIT ? LETTER_TOO_LARGE : LETTER_DAMAGED;

	if (err == OK)
		why = copy_records(b, h, plain, len);
	add_without_copy(b, batch_last_offset(h), why);
	buf_release(&scratch);
}

static void add_copies(struct build *b, struct batch_port *port)
{
	const uint8_t *p = b->order->fetched.p, *batch;
	size_t left = length_of(b->order->fetched);
	struct batch_head h;

	while (wants_more(b) && batch_next(&p, &left, &h, &batch) == OK) {
		add_without_copy(b, h.base_offset - 1, LETTER_REMOVED);
		if (wants_more(b) && next_failure(b)->offset <= batch_last_offset(&h))
			copy_batch(b, batch, &h, port);
	}
}

/* OK; E_NOENT: `fetched` has nothing for it; E_LIMIT: the topic would refuse it. */
static int try_build(const struct letter_order *order, struct batch_port *port, struct letter_batch *batch)
{
	struct build b = { .order = order, .batch = batch };
	struct batch_stamp stamp = BATCH_STAMP;
	const uint8_t *p;
	size_t len;

	batch_builder_reset(&batch->builder);
	batch->letters = batch->omitted = 0;
	if (order->copy == LETTER_COPIED)
		add_copies(&b, port);
	else
		add_without_copy(&b, INT64_MAX, order->copy);
	if (batch->letters == 0)
		return b.full ? E_LIMIT : E_NOENT;
	bool too_large_plain = batch_builder_bytes(&batch->builder) - BATCH_HEAD > order->decompressed_bytes_max;

	if (order->codec > BATCH_PLAIN) {
		stamp.codec = (unsigned)order->codec;
		stamp.level = order->level;
	}
	if (batch_builder_finish(&batch->builder, &stamp, port, &p, &len) != OK)
		return E_LIMIT;
	batch->bytes = (struct bytes){ p, (int32_t)len };
	return len > order->batch_bytes_max || (stamp.codec != BATCH_PLAIN && too_large_plain) ? E_LIMIT : OK;
}

bool letter_batch_build(const struct letter_order *order, struct batch_port *port, struct letter_batch *ret)
{
	struct letter_order smaller = *order;
	size_t bytes_max = plain_bytes_max(order) + BATCH_BYTES_TARGET;

	must(order->failures_n > 0);
	*ret = (struct letter_batch){ .omission = LETTER_NOT_WANTED };
	batch_builder_init(&ret->builder, bytes_max < INT32_MAX ? bytes_max : INT32_MAX);
	int err = try_build(order, port, ret);

	/* Compressing can make a batch larger. */
	smaller.failures_n = 1;
	if (err == E_LIMIT && ret->letters > 1)
		err = try_build(&smaller, port, ret);
	/* The record may have fitted its own topic only because it was compressed. */
	if (err == E_LIMIT && order->codec < 0 && order->copy == LETTER_COPIED) {
		smaller.codec = BATCH_ZSTD;
		smaller.level = INT32_MIN;
		err = try_build(&smaller, port, ret);
	}
	if (err != E_LIMIT)
		return err == OK;
	smaller.codec = order->codec;
	smaller.level = order->level;
	if (order->copy == LETTER_COPIED)
		smaller.copy = LETTER_TOO_LARGE;
	(void)try_build(&smaller, port, ret);
	return true;
}

void letter_batch_release(struct letter_batch *batch)
{
	batch_builder_release(&batch->builder);
}
