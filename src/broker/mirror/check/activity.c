/*
 * activity.c - finds the producers that still write to the source. See inventory.h.
 *
 * The source's ends are read before and after a pause. A producer that writes seldom is not caught by that, and only
 * the age of the topic's last record tells of it.
 */
#include "base/minmax.h"
#include "broker/mirror/check/inventory.h"
#include "wire/kafka_error.h"

#define RECENT_MS (15 * 60 * 1000)
#define MAX_TIMESTAMP (-3)		/* for ListOffsets */
#define MAX_TIMESTAMP_VERSION 7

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
	if (!t->message[0] && t->check.watch_us > 0)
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

void activity_watch(struct task *t)
{
	if (check_covers_any(t) && t->check.watch_us > 0)
		task_pause(t, t->check.watch_us);
}

static void warn_of_recent_record(struct task *t, const struct task_topic *topic)
{
	long long age_s = max((mirror_wall_ms(t->process) - topic->recent_record_ms) / 1000, 0);
	bool is_in_minutes = age_s >= 120;

	finding_add(t, SEVERITY_WARNING, FINDING_RECENT_RECORD, topic->name,
		    "The topic was written to at the source %lld %s ago. Make sure that all its producers have "
		    "stopped, including those that rarely write.",
		    is_in_minutes ? age_s / 60 : age_s, is_in_minutes ? "minutes" : "s");
}

void activity_judge_topic(struct task *t, const struct task_topic *topic)
{
	int32_t moving = 0;

	for (int32_t i = 0; i < topic->source_partitions_n; i++)
		moving += topic->source_partitions[i].earlier_end >= 0 &&
			  topic->source_partitions[i].end > topic->source_partitions[i].earlier_end;
	if (moving > 0)
		finding_add(t, SEVERITY_LOSS, FINDING_PRODUCER, topic->name,
			    "Producers still write to %d of its partitions at the source. Stop them, or exclude the "
			    "topic with `moldau mirror alter`.",
			    moving);
	else if (topic->recent_record_ms > 0)
		warn_of_recent_record(t, topic);
}
