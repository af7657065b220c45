/*
 * promoted.c - compares a promoted topic with the source, which a forgotten producer may still write to. inventory.h
 *
 * The copied records end where the leader epoch of the promotion begins. A partition is equal only if the source's log
 * ends exactly there.
 */
#include "base/plural.h"
#include "broker/mirror/check/inventory.h"
#include "wire/kafka_error.h"

#define WATCH_MS (24 * 3600 * 1000)
#define EPOCH_END_VERSION 4
#define RETRY_MS 3000			/* the leaders may not have taken the promotion's epoch yet */
#define ADVICE "Stop its producers there, and copy those records by other means."

bool promoted_is_watched(const struct mirror_process *p, const struct definition *d)
{
	return d->stored.promotion_ms != 0 && !d->stored.promotion_is_forced &&
	       mirror_wall_ms(p) - d->stored.promotion_ms < WATCH_MS;
}

/* ---- where the copied records end ---- */

static void on_copied_ends(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct offset_for_leader_epoch_response *response = result->response;

	(void)ctx;
	for (int32_t i = 0; response && i < response->topics_n; i++) {
		struct task_topic *topic = topics_find_local(t, response->topics[i].topic);

		for (int32_t k = 0; topic && k < response->topics[i].partitions_n; k++) {
			const struct offset_for_leader_epoch_response_epoch_end_offset *p =
				&response->topics[i].partitions[k];

			if (p->error_code == KAFKA_NONE && p->partition >= 0 &&
			    p->partition < topic->source_partitions_n)
				topic->source_partitions[p->partition].copied_end = p->end_offset;
		}
	}
}

static int32_t count_compared_partitions(const struct task_topic *topic, int32_t broker)
{
	int32_t n = 0;

	if (!topic->is_chosen || topic->state != MIRROR_TOPIC_PROMOTED || topic->record.promoted_epoch <= 0)
		return 0;
	for (int32_t i = 0; i < topic->partitions && i < topic->source_partitions_n; i++)
		n += topic->leaders[i] == broker;
	return n;
}

static void request_copied_ends(struct task *t, int32_t broker)
{
	struct offset_for_leader_epoch_request *request = task_alloc(t, 1, sizeof *request);
	size_t topics = 0;

	for (int32_t i = 0; i < t->topics_n; i++)
		topics += count_compared_partitions(t->topics[i], broker) > 0;
	request->replica_id = -1;
	request->topics = task_alloc(t, topics, sizeof *request->topics);
	for (int32_t i = 0; i < t->topics_n; i++) {
		const struct task_topic *topic = t->topics[i];
		int32_t n = count_compared_partitions(topic, broker);

		if (n == 0)
			continue;
		struct offset_for_leader_epoch_request_offset_for_leader_topic *asked =
			&request->topics[request->topics_n++];

		asked->topic = topic->name;
		asked->partitions = task_alloc(t, (size_t)n, sizeof *asked->partitions);
		for (int32_t k = 0; asked->partitions_n < n; k++)
			if (topic->leaders[k] == broker)
				asked->partitions[asked->partitions_n++] =
					(struct offset_for_leader_epoch_request_offset_for_leader_partition){
						.partition = k, .current_leader_epoch = -1,
						.leader_epoch = topic->record.promoted_epoch - 1 };
	}
	if (topics > 0)
		task_call_local(t, (struct task_request){
			.node = broker, .key = KAFKA_OFFSET_FOR_LEADER_EPOCH, .version = EPOCH_END_VERSION,
			.message = request, .retry_ms = RETRY_MS, .on_result = on_copied_ends });
}

void promoted_read_copied_ends(struct task *t)
{
	struct image_broker broker;

	for (uint32_t i = 0; i < image_brokers(t->process->image); i++) {
		image_broker_at(t->process->image, i, &broker);
		request_copied_ends(t, broker.id);
		mirror_beat(t->process);
	}
}

/* ---- the verdict ---- */

static void judge_partition(struct task *t, const struct task_topic *topic, int32_t index)
{
	long long end = topic->source_partitions[index].end, copied = topic->source_partitions[index].copied_end;

	if (end < 0)
		inventory_add_partition(t, topic, ITEM_UNKNOWN, "The source did not return the end of partition %d.",
					index);
	else if (index >= topic->partitions && end > 0)
		inventory_add_partition(t, topic, ITEM_DIFFERENT,
					"The source has added partition %d since the promotion, with up to %lld "
					"records. " ADVICE,
					index, end);
	else if (end == 0 || end == copied)
		inventory_add_partition(t, topic, ITEM_EQUAL, "Partition %d", index);
	else if (copied < 0)
		inventory_add_partition(t, topic, ITEM_UNKNOWN,
					"It is not known where the copied records of partition %d end.", index);
	else if (end > copied)
		inventory_add_partition(t, topic, ITEM_DIFFERENT,
					"The source has up to %lld record%s in partition %d beyond those that were "
					"copied before the promotion. " ADVICE,
					end - copied, plural_ending(end - copied), index);
	else
		inventory_add_partition(t, topic, ITEM_UNKNOWN,
					"Partition %d ends at %lld at the source, but this cluster's own records begin "
					"at %lld. The source has lost records, or those after the promotion have "
					"expired here.",
					index, end, copied);
}

void promoted_judge_topic(struct task *t, const struct task_topic *topic)
{
	if (topic->presence == SOURCE_HAS_ANOTHER) {
		inventory_add_partition(t, topic, ITEM_DIFFERENT,
					"The topic was created again at the source, and its new records are not "
					"copied. " ADVICE);
		return;
	}

	/* After a failback the source grows because it copies this cluster, which is no loss. */
	if (topic->record.promoted_epoch > 0 && topic->source_epoch >= topic->record.promoted_epoch) {
		inventory_add_partition(t, topic, ITEM_UNKNOWN,
					"The source has the leader epoch of the promotion, as after a failback, so its "
					"records cannot be told from copies. If so, delete this mirror.");
		return;
	}
	for (int32_t i = 0; i < topic->source_partitions_n; i++)
		judge_partition(t, topic, i);
}
