/* letters.c - see letters.h. */
#include "channel/letters.h"

#include <stdio.h>

#include "auth/encoding.h"
#include "base/utf8.h"
#include "channel/channel_in.h"
#include "schema/json_text.h"

static void put_name(struct buf *line, const char *name)
{
	buf_u8(line, ',');
	json_text_put_string(line, str_of(name));
	buf_u8(line, ':');
}

static void put_number(struct buf *line, const char *name, int64_t value)
{
	put_name(line, name);
	json_text_put_integer(line, value);
}

static void put_text(struct buf *line, const char *name, const char *text)
{
	char valid[CHANNEL_WHY_BYTES];

	put_name(line, name);
	json_text_put_string(line, (struct str){ valid, utf8_copy_valid(str_of(text), sizeof valid, valid) });
}

static void put_base64(struct buf *line, struct bytes value)
{
	if (value.len < 0) {
		buf_put_str(line, STR("null"));
		return;
	}
	buf_u8(line, '"');
	base64_append(line, BASE64_STANDARD, value);
	buf_u8(line, '"');
}

static void begin_line(const struct channel *ch, struct buf *line, const char *kind, const char *topic_id)
{
	buf_init(line, INT32_MAX);
	buf_put_str(line, STR("{\"kind\":"));
	json_text_put_string(line, str_of(kind));
	put_text(line, "topic", ch->settings->topic);
	put_text(line, "topic_id", topic_id);
}

static void begin_letter(const struct channel *ch, struct buf *line, const char *kind, int32_t partition)
{
	char topic_id[UUID_TEXT + 1];

	uuid_text(&ch->next.topic_id, topic_id);
	begin_line(ch, line, kind, topic_id);
	put_number(line, "partition", partition);
}

static int end_letter(struct channel *ch, struct buf *line, const char *reason)
{
	put_text(line, "reason", reason);
	buf_u8(line, '}');
	delivery_note_change(ch);
	int err = files_add_letter(ch, bytes_of_buf(line));

	buf_release(line);
	return err;
}

/* A letter's origin lets a redelivery judge the letter by itself. */
static void put_origin(const struct channel *ch, struct buf *line)
{
	put_text(line, "series", progress_get_letters_series(&ch->next));
	put_number(line, "commit", ch->next.number);
	put_number(line, "generation", ch->next.generation);
	put_number(line, "receipts", ch->next.redelivered);
}

static void put_headers(struct buf *line, struct batch_record record)
{
	struct batch_header header;

	put_name(line, "headers");
	buf_u8(line, '[');
	for (int i = 0; batch_header_next(&record, &header) == OK; i++) {
		if (i > 0)
			buf_u8(line, ',');
		if (json_text_is_utf8(header.key)) {
			buf_put_str(line, STR("{\"key\":"));
			json_text_put_string(line, header.key);
		} else {
			buf_put_str(line, STR("{\"key_base64\":"));
			put_base64(line, bytes_of_str(header.key));
		}
		put_name(line, "value");
		put_base64(line, header.value);
		buf_u8(line, '}');
	}
	buf_u8(line, ']');
}

int letters_add_record(struct channel *ch, int32_t partition, const struct batch_record *record, const char *reason)
{
	struct buf line;

	begin_letter(ch, &line, LETTER_RECORD, partition);
	put_number(&line, "offset", record->offset);
	put_number(&line, "timestamp", record->timestamp);
	put_name(&line, "key");
	put_base64(&line, record->key);
	put_name(&line, "value");
	put_base64(&line, record->value);
	put_headers(&line, *record);
	put_origin(ch, &line);
	ch->next.dead_letters++;
	ch->next.last_letter_ms = channel_wall_ms(ch);
	return end_letter(ch, &line, reason);
}

int letters_add_gap(struct channel *ch, int32_t partition, int64_t first, int64_t end, const char *reason)
{
	struct progress *next = &ch->next;
	struct buf line;

	(void)snprintf(next->last_gap, sizeof next->last_gap, "the offsets %lld to %lld of partition %d %s",
		       (long long)first, (long long)end - 1, partition, reason);
	next->last_gap_ms = channel_wall_ms(ch);
	next->missed_offsets += end - first;
	ch->ports.host->log(ch->ports.host, "offsets_missed", next->last_gap, "A dead letter names them.");
	begin_letter(ch, &line, "gap", partition);
	put_number(&line, "offset", first);
	put_number(&line, "last_offset", end - 1);
	return end_letter(ch, &line, next->last_gap);
}

int letters_add_restart(struct channel *ch, int32_t partition, int64_t old_offset, int64_t new_offset)
{
	struct buf line;

	begin_letter(ch, &line, "restart", partition);
	put_number(&line, "old_offset", old_offset);
	put_number(&line, "offset", new_offset);
	return end_letter(ch, &line, "an operator has resumed the channel after its topic was replaced or truncated");
}

int letters_add_receipt(struct channel *ch, const struct letter *letter)
{
	struct buf line;

	begin_line(ch, &line, LETTER_RECEIPT, letter->topic_id);
	put_number(&line, "partition", letter->partition);
	put_number(&line, "offset", letter->offset);
	put_origin(ch, &line);
	ch->next.redelivered++;
	return end_letter(ch, &line, "the record has been delivered after all");
}
