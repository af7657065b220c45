/*
 * last_offsets.c - remembers where the source's groups were when a topic was promoted. See inventory.h.
 *
 * After the move a group is further here than at the source. So is one that was rewound at the source, whose consumers
 * then skip what they were meant to read again. Only the source's offset at the promotion tells the two apart.
 *
 * The topic's record gets a checksum for each such offset. One at the end of its partition needs none, since it cannot
 * be the result of a rewind. An offset that was not stored, as after a forced promotion, is not known to be unchanged.
 */
#include <stdlib.h>

#include "base/be.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/search.h"
#include "broker/mirror/check/inventory.h"

#define OFFSETS_MAX 20000		/* of a topic */
#define OFFSETS_PER_UPDATE 20000	/* after so many, the next topic goes into another request */
#define TOPICS_PER_UPDATE 1000

/* It is stored, so it must stay the same in every release. */
static int32_t checksum_offset(const struct task_group *group, int32_t partition, int64_t offset)
{
	uint8_t numbers[12];

	be32_put(numbers, (uint32_t)partition);
	be64_put(numbers + 4, (uint64_t)offset);
	return (int32_t)crc32c(crc32c(0, numbers, sizeof numbers), group->name, strlen(group->name));
}

static bool is_about_to_stop(const struct task *t, const struct task_topic *topic)
{
	return t->offsets.is_final && topic->state == MIRROR_TOPIC_PROMOTING && topic->wait.len < 0;
}

static void grow(struct task *t, struct task_topic *topic)
{
	topic->last_offsets_capacity = max(2 * topic->last_offsets_capacity, 4);
	int32_t *larger = task_alloc(t, (size_t)topic->last_offsets_capacity, sizeof *larger);

	if (topic->last_offsets_n > 0)
		memcpy(larger, topic->last_offsets, (size_t)topic->last_offsets_n * sizeof *larger);
	topic->last_offsets = larger;
}

void last_offsets_add(struct task *t, struct task_topic *topic, const struct task_group *group, int32_t partition,
		      int64_t offset)
{
	if (!is_about_to_stop(t, topic) || partition >= topic->source_partitions_n)
		return;
	if (offset >= topic->source_partitions[partition].end || topic->last_offsets_n == OFFSETS_MAX)
		return;
	if (topic->last_offsets_n == topic->last_offsets_capacity)
		grow(t, topic);
	topic->last_offsets[topic->last_offsets_n++] = checksum_offset(group, partition, offset);
}

/* The offsets must be sorted. */
static bool are_stored(const struct task_topic *topic)
{
	size_t bytes = (size_t)topic->last_offsets_n * sizeof(int32_t);

	if (topic->last_offsets_n != topic->record.last_offsets_n)
		return false;
	return bytes == 0 || memcmp(topic->last_offsets, topic->record.last_offsets, bytes) == 0;
}

static void add_topic(struct update_mirror_request *update, struct task_topic *topic)
{
	if (topic->last_offsets_n > 1)
		qsort(topic->last_offsets, (size_t)topic->last_offsets_n, sizeof(int32_t), acls_compare_checksums);
	if (are_stored(topic))
		return;
	struct update_mirror_request_topic *wanted = update_add_topic(update, topic);

	wanted->has_last_offsets = true;
	wanted->last_offsets = topic->last_offsets;
	wanted->last_offsets_n = topic->last_offsets_n;
}

void last_offsets_store(struct task *t)
{
	if (!t->offsets.is_final)
		return;
	struct update_mirror_request *update = update_new(t, TOPICS_PER_UPDATE);
	int32_t offsets = 0;

	while (t->cursor < t->topics_n && update->topics_n < TOPICS_PER_UPDATE && offsets < OFFSETS_PER_UPDATE) {
		struct task_topic *topic = t->topics[t->cursor++];

		if (is_about_to_stop(t, topic))
			add_topic(update, topic);
		offsets += topic->last_offsets_n;
	}
	t->repeats = t->cursor < t->topics_n;
	if (update->topics_n > 0)
		update_send(t, update, NULL, NULL);
}

bool last_offsets_may_be_rewound(const struct task_topic *topic, const struct task_group *group, int32_t partition,
				 int64_t offset)
{
	const struct source_partition *source = &topic->source_partitions[partition];
	const struct mirror_topic_record *record = &topic->record;
	int32_t checksum = checksum_offset(group, partition, offset);
	int32_t at = lower_bound(i, record->last_offsets_n, record->last_offsets[i] < checksum);

	/* The first is the end at the promotion, if a forgotten producer has written to the source since. */
	if (source->copied_end >= 0 && offset >= source->copied_end)
		return false;
	if (source->end >= 0 && offset >= source->end)
		return false;
	return at == record->last_offsets_n || record->last_offsets[at] != checksum;
}
