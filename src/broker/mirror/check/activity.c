/*
 * activity.c - steps that find producers at the source which write too seldom to be caught at it. See task.h.
 *
 * Before a promotion, only the age of a topic's last record tells of them. After it, the source's end does: the copied
 * records end where the leader epoch of the promotion begins.
 */
#include "broker/mirror/task.h"
#include "wire/kafka_error.h"

#define RECENT_MS (15 * 60 * 1000)
#define WATCH_MS (24 * 3600 * 1000)
#define MAX_TIMESTAMP (-3)		/* for ListOffsets */
#define MAX_TIMESTAMP_VERSION 7
#define EPOCH_END_VERSION 4

/* ---- before ---- */

static void on_times(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct list_offsets_response *response = result->response;

	(void)ctx;
	for (int32_t i = 0; response && i < response->topics_n; i++) {
		struct task_topic *topic = topics_find(t, response->topics[i].name);

		for (int32_t k = 0; topic && k < response->topics[i].partitions_n; k++) {
			const struct list_offsets_response_list_offsets_partition_response *p =
				&response->topics[i].partitions[k];

			if (p->error_code == KAFKA_NONE && p->offset >= 0 && p->timestamp > topic->recent_record_ms)
				topic->recent_record_ms = p->timestamp;
		}
	}
}

void activity_find_recent(struct task *t)
{
	int64_t since_ms = mirror_wall_ms(t->process) - RECENT_MS;

	for (int32_t i = 0; i < t->topics_n; i++)
		t->topics[i]->needs_ends = check_covers(t, t->topics[i]);
	if (!t->message[0])
		survey_list_offsets(t, since_ms > 0 ? since_ms : 0, (struct task_request){ .on_result = on_times });
}

/* A source before Kafka 3.0 cannot tell, and the first of its recent records stands for the last. */
void activity_find_last(struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		t->topics[i]->needs_ends = t->topics[i]->recent_record_ms > 0;
	survey_list_offsets(t, MAX_TIMESTAMP, (struct task_request){ .version = MAX_TIMESTAMP_VERSION,
		.version_min = MAX_TIMESTAMP_VERSION, .on_result = on_times });
}

struct str activity_describe_recent(struct task *t, const struct task_topic *topic)
{
	long long age_s = (mirror_wall_ms(t->process) - topic->recent_record_ms) / 1000;

	return task_text(t, "The topic was written to at the source %lld %s ago. Make sure that all its producers have "
			    "stopped, including those that rarely write.",
			 age_s < 0 ? 0 : age_s < 120 ? age_s :
						       age_s / 60,
			 age_s < 120 ? "s" : "minutes");
}

/* ---- after ---- */

bool activity_is_watched(const struct mirror_process *p, const struct definition *d)
{
	return d->stored.promotion_ms != 0 && !d->stored.promotion_is_forced &&
	       mirror_wall_ms(p) - d->stored.promotion_ms < WATCH_MS;
}

/* A source with the promotion's leader epoch has become a copy of this cluster, and grows for that reason. */
static bool is_compared(const struct task *t, const struct task_topic *topic)
{
	bool is_wanted = t->check.is_running ? t->check.finds_left_behind && topic->is_chosen :
					       activity_is_watched(t->process, t->definition);

	return is_wanted && topic->state == MIRROR_TOPIC_PROMOTED && topic->source_partitions_n > 0 &&
	       topic->source_epoch < topic->record.promoted_epoch &&
	       selection_has(&t->definition->topics, topic->source_name);
}

void activity_read_ends(struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		t->topics[i]->needs_ends = is_compared(t, t->topics[i]);
	survey_read_ends(t);
}

static void on_copied_ends(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct offset_for_leader_epoch_response *response = result->response;

	(void)ctx;
	for (int32_t i = 0; response && i < response->topics_n; i++) {
		struct task_topic *topic = topics_find_local(t, response->topics[i].topic);

		for (int32_t k = 0; topic && k < response->topics[i].partitions_n; k++) {
			const struct offset_for_leader_epoch_response_epoch_end_offset *p =
				&response->topics[i].partitions[k];

			if (p->error_code == KAFKA_NONE && p->end_offset >= 0 && p->partition >= 0 &&
			    p->partition < topic->source_partitions_n &&
			    topic->source_partitions[p->partition].end > p->end_offset)
				topic->left_behind += topic->source_partitions[p->partition].end - p->end_offset;
		}
	}
}

static int32_t count_compared_partitions(const struct task *t, const struct task_topic *topic, int32_t broker)
{
	int32_t n = 0;

	for (int32_t i = 0; i < topic->partitions && i < topic->source_partitions_n; i++)
		n += topic->leaders[i] == broker && topic->source_partitions[i].end > 0;
	return n > 0 && is_compared(t, topic) ? n : 0;
}

static void request_copied_ends(struct task *t, int32_t broker)
{
	struct offset_for_leader_epoch_request *request = task_alloc(t, 1, sizeof *request);
	size_t topics = 0;

	for (int32_t i = 0; i < t->topics_n; i++)
		topics += count_compared_partitions(t, t->topics[i], broker) > 0;
	request->replica_id = -1;
	request->topics = task_alloc(t, topics, sizeof *request->topics);
	for (int32_t i = 0; i < t->topics_n; i++) {
		const struct task_topic *topic = t->topics[i];
		int32_t n = count_compared_partitions(t, topic, broker);

		if (n == 0)
			continue;
		struct offset_for_leader_epoch_request_offset_for_leader_topic *asked =
			&request->topics[request->topics_n++];

		asked->topic = topic->name;
		asked->partitions = task_alloc(t, (size_t)n, sizeof *asked->partitions);
		for (int32_t k = 0; asked->partitions_n < n; k++)
			if (topic->leaders[k] == broker && topic->source_partitions[k].end > 0)
				asked->partitions[asked->partitions_n++] =
					(struct offset_for_leader_epoch_request_offset_for_leader_partition){
						.partition = k, .current_leader_epoch = -1,
						.leader_epoch = topic->record.promoted_epoch - 1 };
	}
	if (topics > 0)
		task_call_local(t, (struct task_request){ .node = broker, .key = KAFKA_OFFSET_FOR_LEADER_EPOCH,
			.version = EPOCH_END_VERSION, .message = request, .retry_ms = 1, .on_result = on_copied_ends });
}

void activity_compare_ends(struct task *t)
{
	struct image_broker broker;
	bool covers_any = false;

	for (int32_t i = 0; i < t->topics_n; i++)
		covers_any |= is_compared(t, t->topics[i]);
	for (uint32_t i = 0; covers_any && i < image_brokers(t->process->image); i++) {
		image_broker_at(t->process->image, i, &broker);
		request_copied_ends(t, broker.id);
		mirror_beat(t->process);
	}
}

struct str activity_describe_left_behind(struct task *t, const struct task_topic *topic)
{
	return task_text(t, "The source has up to %lld records of %.*s beyond those that were copied before its "
			    "promotion. Stop its producers there, and copy those records by other means.",
			 (long long)topic->left_behind, topic->name.len, topic->name.p);
}

void activity_warn(struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		if (t->topics[i]->left_behind > 0) {
			task_warn(t, activity_describe_left_behind(t, t->topics[i]));
			t->check.topics_left_behind++;
		}
}
