/* hot_key.c - see hot_key.h. */
#include "hot_key.h"

#include "auth/records.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "os/clock_os.h"
#include "schema/json_text.h"
#include "tools/records/reader.h"
#include "wire/kafka_error.h"

#define SAMPLE_RECORDS 100
#define SAMPLE_RECORDS_MIN 5
#define SAMPLE_FETCH_BYTES (256 << 10)
#define SAMPLE_FETCHES 5
#define SAMPLE_LIFE_US 30000000
#define METADATA_VERSION 9

struct sampled_key {
	int32_t len;			/* -1: null */
	uint32_t checksum;
	char start[HOT_KEY_BYTES];
};

struct sample {
	struct sampled_key keys[SAMPLE_RECORDS];
	int n;
};

/* A denied Fetch would itself be a refusal, and a line of the audit trail. */
static bool may_read(struct kc *k, const char *topic)
{
	struct metadata_request_metadata_request_topic wanted = { .name = str_of(topic) };
	struct metadata_request request = {
		.topics = &wanted, .topics_n = 1, .include_topic_authorized_operations = true,
	};
	struct metadata_response response;

	if (kc_call(k, KC_ANY, KAFKA_METADATA, METADATA_VERSION, &request, &response) != OK || response.topics_n != 1)
		return false;
	return response.topics[0].error_code == KAFKA_NONE &&
	       (response.topics[0].topic_authorized_operations & 1 << ACL_READ) != 0;
}

static int32_t start_len(const struct sampled_key *key)
{
	return min(key->len, HOT_KEY_BYTES);
}

static bool on_record(void *ctx, const struct fetched_record *fetched)
{
	struct sample *sample = ctx;
	struct sampled_key *key = &sample->keys[sample->n++];

	key->len = fetched->record.key.len;
	if (key->len > 0) {
		key->checksum = crc32c(0, fetched->record.key.p, (size_t)key->len);
		memcpy(key->start, fetched->record.key.p, (size_t)start_len(key));
	}
	return sample->n < SAMPLE_RECORDS;
}

static void read_sample(struct kc *k, const char *topic, int32_t partition, struct sample *ret)
{
	struct cursor cursor = cursor_at(topic, partition, 0);
	struct reader reader;
	int16_t code;

	cursor.route.skip_offline = true;
	if (route_list_offset(k, &cursor.route, ROUTE_EARLIEST, &code, &cursor.next) != OK || code != KAFKA_NONE)
		return;
	if (route_list_offset(k, &cursor.route, ROUTE_LATEST, &code, &cursor.stop) != OK || code != KAFKA_NONE)
		return;
	if (cursor.stop - SAMPLE_RECORDS > cursor.next)
		cursor.next = cursor.stop - SAMPLE_RECORDS;
	reader_init(&reader, k);
	reader.fetch_bytes = SAMPLE_FETCH_BYTES;
	reader.on_record = on_record;
	reader.ctx = ret;
	for (int i = 0; i < SAMPLE_FETCHES && ret->n < SAMPLE_RECORDS && !cursor_is_at_end(&cursor); i++)
		if (reader_fetch(&reader, &cursor, 0, &code) != OK || code != KAFKA_NONE)
			break;
	reader_release(&reader);
}

static int count_key(const struct sample *sample, const struct sampled_key *key)
{
	int n = 0;

	for (int i = 0; i < sample->n; i++)
		if (sample->keys[i].len == key->len && sample->keys[i].checksum == key->checksum)
			n++;
	return n;
}

static bool is_text(struct str s)
{
	for (int32_t i = 0; i < s.len; i++)
		if ((uint8_t)s.p[i] < ' ')
			return false;
	return json_text_is_utf8(s);
}

static void describe_key(const struct sampled_key *key, struct hot_key *ret)
{
	const struct str start = { key->start, start_len(key) };
	const char *more = key->len > start.len ? "..." : "";
	char hex[2 * HOT_KEY_BYTES + 1];

	memcpy(ret->start, key->start, sizeof ret->start);
	ret->start_len = start.len;
	hex_encode(bytes_of_str(start), hex);
	if (is_text(start))
		snprintf(ret->text, sizeof ret->text, "\"%.*s%s\"", start.len, start.p, more);
	else
		snprintf(ret->text, sizeof ret->text, "0x%s%s", hex, more);
}

static void examine(struct kc *k, const char *topic, int32_t partition, struct hot_key *ret)
{
	struct sample *sample = mem_alloc(sizeof *sample);

	*ret = (struct hot_key){ 0 };
	if (may_read(k, topic))
		read_sample(k, topic, partition, sample);
	for (int i = 0; sample->n >= SAMPLE_RECORDS_MIN && i < sample->n && ret->percent == 0; i++) {
		int n = count_key(sample, &sample->keys[i]);

		if (sample->keys[i].len >= 0 && 2 * n >= sample->n) {
			ret->percent = 100 * n / sample->n;
			describe_key(&sample->keys[i], ret);
		}
	}
	mem_free(sample);
}

const struct hot_key *hot_key_find(struct hot_key_cache *cache, struct kc *k, const char *topic, int32_t partition)
{
	uint64_t now_us = clock_os()->mono_us(clock_os());
	struct hot_key_entry *oldest = cache->entries;

	for (struct hot_key_entry *entry = cache->entries; entry < cache->entries + HOT_KEYS_MAX; entry++) {
		if (entry->until_us > now_us && entry->partition == partition && strcmp(entry->topic, topic) == 0)
			return &entry->key;
		if (entry->until_us < oldest->until_us)
			oldest = entry;
	}
	*oldest = (struct hot_key_entry){ .partition = partition, .until_us = now_us + SAMPLE_LIFE_US };
	snprintf(oldest->topic, sizeof oldest->topic, "%s", topic);
	examine(k, topic, partition, &oldest->key);
	return &oldest->key;
}
