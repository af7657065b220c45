/*
 * name_reuse.c - see backups.h. One name passes from topic to topic: it is taken back, deleted and created again, or
 * deleted and restored, and gets more partitions, while brokers fail. After each step a new consumer reads the topic to
 * its end, and then goes away. Every such consumer may come back after any later step.
 *
 * EPOCH-POSITION: OffsetForLeaderEpoch sends a returning consumer to or before the first record that it has not read.
 */
#include <stdio.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "meta/restore_operations.h"
#include "take_back.h"
#include "wire/batch.h"
#include "wire/kafka_error.h"

#define REUSED_TOPIC "reused"
#define STEPS_MAX 5
#define RECORDS_MAX 32			/* each is one bit of a set */
#define PARTITIONS_LIMIT 3
#define RETRY_US (50 * MS)

struct reader {
	int32_t epoch;			/* of the last batch that it has read */
	int64_t position;
	uint32_t records;		/* that it has read */
};

struct reading {
	struct reader end;		/* a consumer that has read it all */
	int64_t offsets[RECORDS_MAX];	/* the first of each record; a retry may have written it twice */
};

static struct {
	uint32_t records_n;
	struct reader readers[STEPS_MAX + 1];
	uint32_t readers_n;
	int64_t points_ms[STEPS_MAX + 1];
	uint32_t points_n;
	uint8_t requests;
} scene;

static const struct meta_topic *find_topic(void)
{
	return meta_topic(world.meta, STR(REUSED_TOPIC));
}

/* ---- records ---- */

static bool try_produce(struct bytes batch)
{
	struct produce_request_partition_produce_data data = { .index = 0, .records = batch };
	struct produce_request_topic_produce_data topic = { .name = STR(REUSED_TOPIC),
							    .partition_data = &data,
							    .partition_data_n = 1 };
	const struct produce_request request = {
		.transactional_id = STR_NULL, .acks = -1, .timeout_ms = 1000, .topic_data = &topic, .topic_data_n = 1
	};
	struct produce_response response;
	int32_t leader = find_topic()->parts[0].leader;

	if (leader < 0 || !backups_try_call(leader, KAFKA_PRODUCE, &request, &response))
		return false;
	return response.responses[0].partition_responses[0].error_code == KAFKA_NONE;
}

static void produce(void)
{
	const struct batch_stamp stamp = BATCH_STAMP;
	struct batch_builder builder;
	char value[USED_VALUE_BYTES];
	const struct bytes bytes = { (uint8_t *)value, sizeof value };
	const uint8_t *batch;
	size_t len;

	must(scene.records_n < RECORDS_MAX);
	users_make_value(scene.records_n++, value);
	batch_builder_init(&builder, LOG_BYTES_MAX);
	must(batch_builder_add(&builder, 1, BYTES_NULL, bytes, NULL, 0) == OK);
	must(batch_builder_finish(&builder, &stamp, NULL, &batch, &len) == OK);
	backups_await("no leader takes a record of", STR(REUSED_TOPIC));
	while (!try_produce((struct bytes){ batch, (int32_t)len }))
		backups_run_for(RETRY_US);
	batch_builder_release(&builder);
}

static void note_batch(struct reading *reading, const uint8_t *batch, const struct batch_head *head)
{
	char value[USED_VALUE_BYTES];

	reading->end.epoch = head->leader_epoch;
	reading->end.position = batch_last_offset(head) + 1;
	for (uint32_t i = 0; i < scene.records_n; i++) {
		users_make_value(i, value);
		if ((reading->end.records >> i & 1) || !memmem(batch, head->bytes, value, sizeof value))
			continue;
		reading->end.records |= 1U << i;
		reading->offsets[i] = head->base_offset;
	}
}

/* Up to the record that was produced last. */
static struct reading read_topic(void)
{
	struct reading reading = { .end.epoch = -1 };
	struct batch_head head;

	backups_await("no leader returns the last record of", STR(REUSED_TOPIC));
	while (!(reading.end.records >> (scene.records_n - 1) & 1)) {
		const struct fetch_response_partition_data *data = calls_try_fetch(REUSED_TOPIC, reading.end.position);

		if (!data || data->records.len <= 0) {
			backups_run_for(RETRY_US);
			continue;
		}
		const uint8_t *at = data->records.p, *batch;

		for (size_t left = (size_t)data->records.len; batch_next(&at, &left, &head, &batch) == OK;)
			note_batch(&reading, batch, &head);
	}
	return reading;
}

/* ---- the invariant ---- */

static void check_reader(const struct reader *reader, const struct reading *present)
{
	int64_t end;

	backups_await("no leader validates a position in", STR(REUSED_TOPIC));
	while (!calls_try_find_epoch_end(REUSED_TOPIC, reader->epoch, &end))
		backups_run_for(RETRY_US);
	/* Without an answer a consumer applies auto.offset.reset, which skips to the end by default. */
	if (end < 0)
		violation("EPOCH-POSITION", "leader epoch %d has no end", reader->epoch);
	int64_t resumed = min(reader->position, end);

	count(checked_positions);
	for (uint32_t i = 0; i < scene.records_n; i++) {
		bool is_unread = (present->end.records >> i & 1) && !(reader->records >> i & 1);

		if (is_unread && present->offsets[i] < resumed)
			violation("EPOCH-POSITION", "a consumer of epoch %d resumes at %lld, and misses record %u",
				  reader->epoch, (long long)resumed, i);
	}
}

static void use_topic(void)
{
	for (uint32_t n = 1 + random_below(3); n > 0; n--)
		produce();
	const struct reading present = read_topic();

	for (uint32_t i = 0; i < scene.readers_n; i++)
		check_reader(&scene.readers[i], &present);
	scene.readers[scene.readers_n++] = present.end;
	/* Without a point, the backup may never learn of this topic. */
	if (scene.points_n == 0 || one_in(2))
		scene.points_ms[scene.points_n++] = calls_await_point();
}

/* ---- the operator ---- */

static void add_partition(void)
{
	struct create_partitions_request_create_partitions_topic grown = { STR(REUSED_TOPIC), find_topic()->parts_n + 1,
									   NULL, -1 };
	const struct create_partitions_request request = { &grown, 1, 1000, false };
	struct create_partitions_response response;

	backups_await("the cluster adds no partition to", STR(REUSED_TOPIC));
	for (; find_topic()->parts_n < grown.count; backups_run_for(RETRY_US))
		backups_call(NULL, KAFKA_CREATE_PARTITIONS, &request, &response);
}

/* It takes the topic back if it exists. */
static void restore(void)
{
	const struct start_restore_request request = {
		.id = { .b = { 0xfe, ++scene.requests } },
		.topic = STR(REUSED_TOPIC),
		.name = STR(REUSED_TOPIC),
		.taken_back = STR(REUSED_TOPIC),
		.at_ms = scene.points_ms[random_below(scene.points_n)],
		.is_forced = true,
	};
	struct start_restore_response response;
	const struct meta_operation *node;

	trace("operator", "restores %s to %lld", REUSED_TOPIC, (long long)request.at_ms);
	backups_await("the cluster does not take the request for", STR(REUSED_TOPIC));
	for (; !meta_operation_by_id(world.meta, &request.id); backups_run_for(RETRY_US))
		backups_call(NULL, KAFKA_START_RESTORE, &request, &response);
	if (one_in(3))
		take_back_cause_fault();
	while (restore_is_running(&(node = meta_operation_by_id(world.meta, &request.id))->op)) {
		backups_await("the restore runs:", node->op.error.len > 0 ? node->op.error : node->op.progress);
		backups_run_for(RETRY_US);
	}
	trace("operator", "the restore is %s: %.*s", restore_state_name(&node->op), max(node->op.error.len, 0),
	      node->op.error.len > 0 ? node->op.error.p : "");
}

static void pass_name_on(void)
{
	bool deletes = one_in(2);

	if (deletes)
		calls_delete_topic(REUSED_TOPIC);
	if (!deletes || one_in(2))
		restore();
	if (!find_topic())
		(void)calls_create_topic(REUSED_TOPIC);
}

void backups_reuse_name(void)
{
	(void)calls_create_topic(REUSED_TOPIC);
	use_topic();
	for (uint32_t n = 1 + random_below(STEPS_MAX); n > 0; n--) {
		if (one_in(4))
			take_back_cause_fault();
		if (one_in(3) && find_topic()->parts_n < PARTITIONS_LIMIT)
			add_partition();
		pass_name_on();
		use_topic();
	}
}
