/*
 * letter_headers.c - what the headers of a dead letter say; see letters.h. The console's letters.js has the same table.
 *
 * A record that has failed twice may have two sets of headers. The last one counts.
 */
#include "base/be.h"
#include "base/conf.h"
#include "base/strings.h"
#include "base/text.h"
#include "group/share_letter.h"
#include "letters.h"

#define CONNECT_GROUP_PREFIX "connect-"

enum meaning {
	GROUP,
	CONNECTOR,			/* whose consumer group is named after it */
	TOPIC,
	TOPIC_ID,
	PARTITION,
	OFFSET,
	BINARY_PARTITION,		/* big-endian */
	BINARY_OFFSET,
	DELIVERIES,
	OMITTED,
	MESSAGE,
	EXCEPTION,
	CAUSE,				/* says more than EXCEPTION, which is mostly Spring's own wrapper */
};

struct known_header {
	const char *name;
	enum meaning meaning;
};

static const struct known_header share_headers[] = {
	{ LETTER_HEADER_GROUP, GROUP },
	{ LETTER_HEADER_TOPIC, TOPIC },
	{ LETTER_HEADER_TOPIC_ID, TOPIC_ID },
	{ LETTER_HEADER_PARTITION, PARTITION },
	{ LETTER_HEADER_OFFSET, OFFSET },
	{ LETTER_HEADER_DELIVERIES, DELIVERIES },
	{ LETTER_HEADER_OMITTED, OMITTED },
	{ LETTER_HEADER_MESSAGE, MESSAGE },
	{ 0 },
};

/* DeadLetterPublishingRecoverer writes "kafka_dlt-", and @RetryableTopic leaves that out except for the group. */
static const struct known_header spring_headers[] = {
	{ "kafka_dlt-original-consumer-group", GROUP },
	{ "kafka_dlt-original-topic", TOPIC },
	{ "kafka_original-topic", TOPIC },
	{ "kafka_dlt-original-partition", BINARY_PARTITION },
	{ "kafka_original-partition", BINARY_PARTITION },
	{ "kafka_dlt-original-offset", BINARY_OFFSET },
	{ "kafka_original-offset", BINARY_OFFSET },
	{ "kafka_dlt-exception-fqcn", EXCEPTION },
	{ "kafka_exception-fqcn", EXCEPTION },
	{ "kafka_dlt-key-exception-fqcn", EXCEPTION },
	{ "kafka_dlt-exception-cause-fqcn", CAUSE },
	{ "kafka_exception-cause-fqcn", CAUSE },
	{ 0 },
};

static const struct known_header connect_headers[] = {
	{ "__connect.errors.connector.name", CONNECTOR },
	{ "__connect.errors.topic", TOPIC },
	{ "__connect.errors.partition", PARTITION },
	{ "__connect.errors.offset", OFFSET },
	{ "__connect.errors.exception.class.name", EXCEPTION },
	{ 0 },
};

struct letter_writer {
	const struct known_header *headers;	/* the first one names the group */
	const char *prefixes[6];		/* of all headers that it adds; ends with NULL */
};

static const struct letter_writer writers[] = {
	{ share_headers, { LETTER_HEADER_PREFIX } },
	{ spring_headers,
	  { "kafka_dlt-", "kafka_original-", "kafka_exception-", "kafka_key-exception-", "retry_topic-" } },
	{ connect_headers, { "__connect.errors." } },
};

void letter_copy_text(struct str text, char *ret, size_t cap)
{
	bool fits = text.len > 0 && (size_t)text.len < cap && !memchr(text.p, 0, (size_t)text.len);

	ret[0] = 0;
	if (fits)
		(void)snprintf(ret, cap, "%.*s", text.len, text.p);
}

static int64_t parse_number(struct str text, int64_t max)
{
	int64_t number;

	return text.len > 0 && conf_parse_int(text, &number) && number >= 0 && number <= max ? number : -1;
}

static int64_t parse_binary_number(struct str value, int32_t bytes, int64_t max)
{
	if (value.len != bytes)
		return -1;
	uint64_t number = bytes == sizeof(uint32_t) ? be32_get(value.p) : be64_get(value.p);

	return number <= (uint64_t)max ? (int64_t)number : -1;
}

static void take_message(struct letter *letter, struct str value)
{
	if (str_is(value, LETTER_MESSAGE_REJECTED))
		letter_copy_text(STR("rejected"), letter->reason, sizeof letter->reason);
	if (str_is(value, LETTER_MESSAGE_EXCEEDED))
		letter_copy_text(STR("delivery_limit"), letter->reason, sizeof letter->reason);
}

static void take_value(struct letter *letter, enum meaning meaning, struct str value)
{
	if (meaning == TOPIC)
		letter_copy_text(value, letter->topic, sizeof letter->topic);
	else if (meaning == TOPIC_ID)
		letter_copy_text(value, letter->topic_id, sizeof letter->topic_id);
	else if (meaning == PARTITION)
		letter->source_partition = parse_number(value, INT32_MAX);
	else if (meaning == OFFSET)
		letter->source_offset = parse_number(value, INT64_MAX - 1);
	else if (meaning == BINARY_PARTITION)
		letter->source_partition = parse_binary_number(value, sizeof(int32_t), INT32_MAX);
	else if (meaning == BINARY_OFFSET)
		letter->source_offset = parse_binary_number(value, sizeof(int64_t), INT64_MAX - 1);
	else if (meaning == DELIVERIES)
		letter->deliveries = parse_number(value, INT32_MAX);
	else if (meaning == OMITTED)
		letter_copy_text(value, letter->omitted, sizeof letter->omitted);
	else if (meaning == MESSAGE)
		take_message(letter, value);
	else if (meaning == CAUSE || (meaning == EXCEPTION && !letter->reason[0]))
		letter_copy_text(value, letter->reason, sizeof letter->reason);
}

static bool names_group(enum meaning meaning, struct str value, const char *group)
{
	if (meaning == GROUP)
		return str_is(value, group);
	return str_has_prefix(str_of(group), STR(CONNECT_GROUP_PREFIX)) &&
	       str_is(value, group + strlen(CONNECT_GROUP_PREFIX));
}

/* The writer of the last header that names a group: a record may already have been another writer's letter. */
static enum letter_owner find_writer(struct batch_record record, const char *group, const struct letter_writer **ret)
{
	enum letter_owner owner = LETTER_OF_NOBODY;
	struct batch_header header;

	while (batch_header_next(&record, &header) == OK)
		for (size_t i = 0; i < sizeof writers / sizeof *writers; i++) {
			const struct known_header *first = writers[i].headers;

			if (!str_is(header.key, first->name))
				continue;
			bool is_own = names_group(first->meaning, str_of_bytes(header.value), group);

			owner = is_own ? LETTER_OF_GROUP : LETTER_OF_OTHER_GROUP;
			*ret = &writers[i];
		}
	return owner;
}

bool letter_is_added_header(const struct letter *letter, struct str name)
{
	for (const char *const *prefix = letter->writer->prefixes; *prefix; prefix++)
		if (str_has_prefix(name, str_of(*prefix)))
			return true;
	return false;
}

enum letter_owner letter_read_headers(struct batch_record record, const char *group, struct letter *letter)
{
	enum letter_owner owner = find_writer(record, group, &letter->writer);
	struct batch_header header;

	if (owner != LETTER_OF_GROUP)
		return owner;
	letter->is_of_share_group = letter->writer->headers == share_headers;
	letter->source_partition = letter->source_offset = letter->deliveries = -1;
	/* Applications always write a copy, even if its key and value are null. */
	letter->has_copy = !letter->is_of_share_group || record.key.len >= 0 || record.value.len >= 0;
	while (batch_header_next(&record, &header) == OK) {
		letter->has_copy |= !letter_is_added_header(letter, header.key);
		for (const struct known_header *known = letter->writer->headers; known->name; known++)
			if (str_is(header.key, known->name))
				take_value(letter, known->meaning, str_of_bytes(header.value));
	}
	if (!letter->reason[0])
		letter_copy_text(STR("unknown"), letter->reason, sizeof letter->reason);
	return owner;
}

void letter_format_source(const struct letter *letter, char ret[LETTERS_SOURCE_BYTES])
{
	struct text text = text_open(ret, LETTERS_SOURCE_BYTES);

	text_add(&text, letter->topic[0] ? letter->topic : "-");
	if (letter->source_partition >= 0)
		text_printf(&text, "-%lld", (long long)letter->source_partition);
	if (letter->source_offset >= 0)
		text_printf(&text, "@%lld", (long long)letter->source_offset);
}
