/*
 * guard_letters.c - authorizes dead letters that a client writes itself, as a copying tool does. See guard.h.
 *
 * `moldau groups resend` writes a letter's copy to the topic that the letter names, with the rights of whoever runs it.
 * So anyone who may write to a shared dead-letter topic could otherwise write to another team's topic.
 */
#include "base/strings.h"
#include "broker/worker/api/guard.h"
#include "broker/worker/worker.h"
#include "group/share_letter.h"
#include "meta/dead_letters.h"
#include "wire/codec.h"
#include "wire/kafka_error.h"

#define PLAIN_BYTES_MAX (4 << 20)	/* that are decompressed in the loop */
#define LARGE_PLAIN_BYTES_MAX (64 << 20)	/* as much as produce_check.c takes by default */

/* A letter that is forged before a group names its topic would be sent again all the same. */
static bool may_take_letters(struct req *q, const struct image_topic *topic)
{
	if (image_is_dead_letter_topic(q->w->im, topic))
		return true;
	return str_has_prefix(topic->name, image_dead_letters_prefix(q->w->im));
}

/* Large batches must still get through for a copying tool, and to a topic of another application's dead letters. */
static size_t find_plain_bytes_max(struct req *q, const struct image_topic *topic)
{
	if (!image_is_dead_letter_topic(q->w->im, topic))
		return LARGE_PLAIN_BYTES_MAX;
	if (guard_allows_listing(q, ACL_WRITE, ACL_TOPIC, STR("*")))
		return LARGE_PLAIN_BYTES_MAX;
	return PLAIN_BYTES_MAX;
}

static bool may_write_header(struct req *q, const struct batch_header *header)
{
	if (header->value.len < 0)
		return true;
	if (str_is(header->key, LETTER_HEADER_TOPIC))
		return guard_allows(q, ACL_WRITE, ACL_TOPIC, str_of_bytes(header->value));
	/* With --to, the copy goes to a topic that the letter does not name. */
	if (str_is(header->key, LETTER_HEADER_GROUP))
		return guard_allows(q, ACL_READ, ACL_GROUP, str_of_bytes(header->value));
	return true;
}

static int16_t check_records(struct req *q, const struct batch_head *head, const uint8_t *plain, size_t len)
{
	struct batch_records records;
	struct batch_record record;
	struct batch_header header;

	batch_records_init(&records, head, plain, len);
	while (batch_records_next(&records, &record) == OK)
		while (batch_header_next(&record, &header) == OK)
			if (!may_write_header(q, &header))
				return KAFKA_TOPIC_AUTHORIZATION_FAILED;
	return KAFKA_NONE;
}

int16_t guard_check_letters(struct req *q, const struct image_topic *topic, struct bytes records)
{
	const uint8_t *at = records.p, *batch, *plain;
	size_t left = records.len > 0 ? (size_t)records.len : 0, len;
	struct batch_head head;
	struct buf scratch;
	int16_t code;

	if (!guard_can_deny(q) || !may_take_letters(q, topic))
		return KAFKA_NONE;
	/* Records that are no batch have an old format without headers, or else batch_check() will refuse them. */
	if (batch_next(&at, &left, &head, &batch) != OK)
		return KAFKA_NONE;
	buf_init(&scratch, find_plain_bytes_max(q, topic));
	int err = batch_plain(batch, &head, codec_port(q->w->codec), &scratch, &plain, &len);

	if (err == OK)
		code = check_records(q, &head, plain, len);
	else
		code = err == E_LIMIT ? KAFKA_MESSAGE_TOO_LARGE : KAFKA_CORRUPT_MESSAGE;
	buf_release(&scratch);
	return code;
}
