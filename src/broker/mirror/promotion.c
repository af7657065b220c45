/*
 * promotion.c - steps that decide when a topic may stop being copied, unless that is forced. See task.h.
 *
 * The local high watermarks are read first, then the source's ends, then its leaders and groups. So if the ends equal
 * the watermarks, nothing that the source had acknowledged by then is missing. An open transaction is waited for: its
 * producer may have been told of its commit already, or may yet commit it.
 */
#include "broker/mirror/copier.h"
#include "broker/mirror/task.h"
#include "wire/kafka_error.h"

static bool is_promoting(const struct task_topic *topic)
{
	return topic->state == MIRROR_TOPIC_PROMOTING;
}

void promotion_read_ends(struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		t->topics[i]->needs_ends = is_promoting(t->topics[i]);
	survey_read_ends(t);
}

/* ---- the decision ---- */

static bool has_failed(const struct task_topic *topic)
{
	for (int32_t i = 0; i < topic->partitions; i++)
		if (topic->statuses[i] && topic->statuses[i]->state == COPY_FAILED)
			return true;
	return false;
}

/* Null: nothing. */
static struct str find_partition_wait(struct task *t, const struct task_topic *topic, int32_t index)
{
	const partition_status *status = topic->statuses[index];
	int64_t end = index < topic->source_partitions_n ? topic->source_partitions[index].end : -1;

	if (!status)
		return task_text(t, "The leader of partition %d in this cluster does not respond.", index);
	if (status->reason.len > 0)
		return task_text(t, "Partition %d: %.*s", index, status->reason.len, status->reason.p);
	if (end < 0)
		return task_text(t, "The source did not return the end offset of partition %d.", index);
	if (status->state != COPY_MIRRORING || status->open_producers_n < 0 || status->high_watermark != end)
		return STR("The topic's lag is not zero yet. Have all producers stopped writing to the source?");
	if (status->open_producers_n > 0)
		return task_text(t, "Partition %d has an open transaction of producer %lld.", index,
				 (long long)status->open_producers[0]);
	return STR_NULL;
}

static struct str find_wait(struct task *t, const struct task_topic *topic)
{
	struct str wait = STR_NULL;

	for (int32_t i = 0; i < topic->partitions && wait.len < 0; i++)
		if (!has_failed(topic) || (topic->statuses[i] && topic->statuses[i]->state == COPY_FAILED))
			wait = find_partition_wait(t, topic, i);
	if (wait.len < 0 && topic->source_partitions_n > topic->partitions)
		return STR("The topic has fewer partitions here than at the source.");
	return wait;
}

static void hold_ready_topics(struct task *t, struct str why)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		if (is_promoting(t->topics[i]) && t->topics[i]->wait.len < 0)
			t->topics[i]->wait = why;
	t->offsets.is_final = false;
}

/* A whole mirror stops at once, for the sake of transactions that span topics. Only failed topics stay behind. */
void promotion_judge(struct task *t)
{
	bool is_whole = t->definition->stored.state == MIRROR_PROMOTING, others_wait = false;

	t->offsets.is_final = is_whole;
	for (int32_t i = 0; i < t->topics_n; i++) {
		struct task_topic *topic = t->topics[i];

		others_wait |= topic_is_new(topic) || topic->is_delayed;
		if (!is_promoting(topic))
			continue;
		topic->wait = find_wait(t, topic);
		t->offsets.is_final |= topic->wait.len < 0;
		others_wait |= topic->wait.len >= 0 && !has_failed(topic);
	}
	if (is_whole && others_wait)
		hold_ready_topics(t, STR("The topic is waiting for the mirror's other topics."));
}

static void on_leaders(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct metadata_response *metadata = result->response;
	bool is_confirmed = metadata != NULL;

	(void)ctx;
	for (int32_t i = 0; metadata && i < metadata->topics_n; i++) {
		const struct task_topic *topic = topics_find(t, metadata->topics[i].name);

		for (int32_t k = 0; topic && k < metadata->topics[i].partitions_n; k++) {
			int32_t index = metadata->topics[i].partitions[k].partition_index;
			int32_t epoch = metadata->topics[i].partitions[k].leader_epoch;

			if (index >= 0 && index < topic->source_partitions_n)
				is_confirmed &= epoch <= topic->source_partitions[index].leader_epoch;
		}
	}
	if (!is_confirmed)
		hold_ready_topics(t, STR("Not all of the source's brokers have confirmed the leaders of the topic's "
					 "partitions."));
}

/* A deposed leader that has not noticed tells an end that is too low. Its successor knows a higher epoch. */
void promotion_confirm_leaders(struct task *t)
{
	struct metadata_request *request = task_alloc(t, 1, sizeof *request);

	request->topics = task_alloc(t, (size_t)t->topics_n, sizeof *request->topics);
	for (int32_t i = 0; i < t->topics_n && t->offsets.is_final; i++)
		if (is_promoting(t->topics[i]) && t->topics[i]->wait.len < 0)
			request->topics[request->topics_n++].name = t->topics[i]->source_name;
	for (int32_t i = 0; i < t->survey.brokers_n && request->topics_n > 0; i++)
		task_call_source(t, (struct task_request){
			.node = t->survey.brokers[i], .key = KAFKA_METADATA, .version = SOURCE_METADATA_VERSION,
			.version_min = SOURCE_METADATA_VERSION_MIN, .message = request, .on_result = on_leaders });
}

void promotion_judge_offsets(struct task *t)
{
	if (t->offsets.is_final && (t->offsets.lacks_groups || t->offsets.has_failed))
		hold_ready_topics(t, STR("The offsets of some groups have not been copied yet."));
	if (t->offsets.is_final && t->offsets.refusal.len > 0)
		hold_ready_topics(t, t->offsets.refusal);
}

void promotion_stop_topics(struct task *t)
{
	struct mirror_definition next = t->definition->stored;
	bool stops_all = next.state == MIRROR_PROMOTING;

	if (!t->offsets.is_final)
		return;
	struct update_mirror_request *update = update_new(t, t->topics_n);

	for (int32_t i = 0; i < t->topics_n; i++) {
		stops_all &= t->topics[i]->wait.len < 0;
		if (is_promoting(t->topics[i]) && t->topics[i]->wait.len < 0)
			update_add_topic(update, t->topics[i])->state = MIRROR_TOPIC_STOPPING;
	}
	next.state = MIRROR_FORCED;
	next.promotion_is_forced = false;	/* a single topic may have been, meanwhile */
	if (stops_all)
		update_definition(t, &next);
	else if (update->topics_n > 0)
		update_send(t, update, NULL, NULL);
}

bool promotion_end(struct task *t, enum promotion_end why)
{
	struct mirror_definition next = t->definition->stored;
	bool waits = next.state == MIRROR_PROMOTING;

	for (int32_t i = 0; i < t->topics_n; i++)
		waits |= is_promoting(t->topics[i]);
	if (!waits)
		return false;
	next.state = MIRROR_ACTIVE;
	next.promotion_end = (int8_t)why;
	struct update_mirror_request *update = update_new_definition(t, &next);

	if (update) {
		update->ends_promotion = true;
		update_send_definition(t, update);
	}
	return true;
}
