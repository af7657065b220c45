/* readers.c - see readers.h. */
#include "ipc/readers.h"

#define BUSY_MS 120000u			/* a set whose entries were all used so recently is too small */

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)
#define STORE(field, value) atomic_store_explicit(&(field), value, memory_order_relaxed)

/* Topic ids are random, so a few of their bytes tell the partitions of one set apart. Never 0. */
static uint32_t partition_key(const struct uuid *topic, int32_t partition)
{
	uint32_t bytes;

	memcpy(&bytes, topic->b + sizeof topic->b - sizeof bytes, sizeof bytes);
	return (bytes + (uint32_t)partition) | UINT32_C(1) << 31;
}

static uint32_t idle_ms(const struct reader_entry *entry, uint64_t now_ms)
{
	uint32_t ms = (uint32_t)now_ms - LOAD(entry->seen_ms);

	return ms > UINT32_MAX - BUSY_MS ? 0 : ms;	/* another worker has read the clock later */
}

/* A consumer that is restarted goes back on a new connection. NULL: none of its others has read on from the offset. */
static const struct reader_entry *find_earlier_connection(const struct reader_entry *set, uint64_t key, int64_t offset)
{
	const struct reader_entry *found = NULL;

	for (const struct reader_entry *entry = set; entry < set + READERS_IN_SET; entry++) {
		if (LOAD(entry->key) != key || LOAD(entry->rewound_to) != offset)
			continue;
		if (LOAD(entry->position) <= (uint64_t)offset << 1)
			continue;
		if (!found || LOAD(entry->rewinds) > LOAD(found->rewinds))
			found = entry;
	}
	return found;
}

static struct reader_entry *find_entry(struct reader_entry *set, uint64_t key, uint16_t port, int64_t offset,
				       uint64_t now_ms)
{
	struct reader_entry *taken = set;

	for (struct reader_entry *entry = set; entry < set + READERS_IN_SET; entry++) {
		if (LOAD(entry->key) == key && LOAD(entry->port) == port)
			return entry;
		if (LOAD(entry->key) == 0) {
			taken = entry;
			break;
		}
		if (idle_ms(entry, now_ms) > idle_ms(taken, now_ms))
			taken = entry;
	}
	const struct reader_entry *earlier = find_earlier_connection(set, key, offset);

	STORE(taken->rewinds, earlier ? (uint16_t)(LOAD(earlier->rewinds) + 1) : 0);
	STORE(taken->rewound_to, offset);
	STORE(taken->position, 0);
	STORE(taken->port, port);
	STORE(taken->key, key);
	return taken;
}

void readers_note(struct reader_entry *set, const struct reader_fetch *fetch, uint64_t now_ms)
{
	uint64_t key = (uint64_t)partition_key(fetch->topic, fetch->partition) << 32 | (uint32_t)fetch->client;
	struct reader_entry *entry = find_entry(set, key, fetch->port, fetch->offset, now_ms);
	uint64_t position = (uint64_t)fetch->offset << 1;

	/* It asks for an earlier offset, or for the same one although it has got records from there. */
	if (position < LOAD(entry->position)) {
		uint16_t before = LOAD(entry->rewound_to) == fetch->offset ? LOAD(entry->rewinds) : 0;

		STORE(entry->rewinds, (uint16_t)(before + 1));
		STORE(entry->rewound_to, fetch->offset);
	}
	STORE(entry->position, position | fetch->has_records);
	STORE(entry->seen_ms, (uint32_t)now_ms);
}

int32_t readers_list(const struct reader_entry *set, const struct uuid *topic, int32_t partition, uint64_t now_ms,
		     struct reader_seen ret[READERS_IN_SET])
{
	bool has_room = false;
	int32_t n = 0;

	for (const struct reader_entry *entry = set; entry < set + READERS_IN_SET; entry++) {
		uint64_t key = LOAD(entry->key);

		has_room |= key == 0 || idle_ms(entry, now_ms) > BUSY_MS;
		if (key >> 32 != partition_key(topic, partition))
			continue;
		ret[n++] = (struct reader_seen){
			.client = (int32_t)(uint32_t)key,
			.rewinds = LOAD(entry->rewinds),
			.offset = (int64_t)(LOAD(entry->position) >> 1),
			.rewound_to = LOAD(entry->rewound_to),
			.idle_ms = idle_ms(entry, now_ms),
		};
	}
	return has_room ? n : -1;
}
