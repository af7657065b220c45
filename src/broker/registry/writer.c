/*
 * writer.c - forwards one batch at a time to the leader of _schemas, and creates that topic for the first.
 *
 * REGISTRY-1: a batch is appended only at the offset up to which the log had been read when it was decided. Two
 * brokers would otherwise give one id to two schemas. The leader checks that under the partition's lock
 * (broker/conditional_batch.h), so a batch may be sent any number of times, and is appended at most once.
 *
 * Only the log says whether it was: the reader finds either the batch's token, or another batch in its place.
 */
#include <stdio.h>

#include "base/assert.h"
#include "base/strings.h"
#include "broker/conditional_batch.h"
#include "broker/registry/registry.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"
#include "wire/topic_name.h"

#define PRODUCE_VERSION 13		/* names the topic by its id */
#define CREATE_TOPICS_VERSION 7
#define TIMEOUT_MS 10000
#define RETRY_US 100000
#define STREAK_MAX 64
#define YIELD_US 10000

bool registry_writer_is_free(const struct registry_process *p)
{
	return !p->writer.request && registry_now_us(p) >= p->writer.yields_until_us;
}

void registry_writer_begin(struct registry_process *p, struct registry_request *request, struct registry_call *call)
{
	struct registry_writer *w = &p->writer;
	const uint8_t *batch;
	size_t len;

	must(!w->request);
	must(batch_builder_finish(&call->records, &BATCH_STAMP, NULL, &batch, &len) == OK);
	buf_reset(&w->batch);
	buf_put(&w->batch, batch, len);
	must(!w->batch.bad);
	w->request = request;
	w->token = call->token;
	w->offset = p->reader.offset;
	w->generation = p->reader.generation;
	w->was_sent = w->is_committed = false;
	w->send_us = 0;
	w->refusal = KAFKA_NONE;
	(void)snprintf(w->why, sizeof w->why, TOPIC_SCHEMAS " has no leader");
}

void registry_writer_release(struct registry_process *p)
{
	p->writer.request = NULL;
}

/* The broker that is nearest to the leader would win every race for as long as it has something to write. */
void registry_writer_note_ledger(struct registry_process *p, int64_t token)
{
	struct registry_writer *w = &p->writer;

	if (!w->request || token != w->token) {
		w->streak = 0;
		return;
	}
	w->is_committed = true;
	if (++w->streak % STREAK_MAX == 0 && image_brokers(p->image) > 1)
		w->yields_until_us = registry_now_us(p) + YIELD_US;
}

static void take_response(struct registry_process *p, int err, int16_t code, struct str message)
{
	struct registry_writer *w = &p->writer;

	w->is_sending = false;
	registry_schedule(p);
	if (!w->was_sent)		/* it is the response to an earlier batch */
		return;
	w->send_us = registry_now_us(p) + RETRY_US;
	if (err != OK) {
		(void)snprintf(w->why, sizeof w->why, "the leader of " TOPIC_SCHEMAS " does not respond");
		return;
	}
	if (code == KAFKA_NONE || code == CONDITIONAL_BATCH_REFUSED || code == KAFKA_TOPIC_ALREADY_EXISTS) {
		(void)snprintf(w->why, sizeof w->why, TOPIC_SCHEMAS " has records that are not committed yet");
		return;
	}
	if (message.len <= 0)
		message = str_of(kafka_error_text(code));
	(void)snprintf(w->why, sizeof w->why, "%s (%.*s)", kafka_error_name(code), (int)message.len, message.p);
	if (!kafka_error_retriable(code))
		w->refusal = code;
}

static void on_produced(void *ctx, int err, const void *message)
{
	const struct produce_response *response = message;

	if (err != OK || response->responses_n != 1 || response->responses[0].partition_responses_n != 1) {
		take_response(ctx, E_CLOSED, KAFKA_NONE, STR_NULL);
		return;
	}
	const struct produce_response_partition_produce_response *result = response->responses[0].partition_responses;

	take_response(ctx, OK, result->error_code, result->error_message);
}

static bool produce(struct registry_process *p)
{
	struct produce_request_partition_produce_data partition = { .records = bytes_of_buf(&p->writer.batch) };
	struct produce_request_topic_produce_data topic = { .name = STR(""), .topic_id = p->place.topic_id,
							    .partition_data = &partition, .partition_data_n = 1 };
	struct produce_request request = { .transactional_id = STR_NULL, .acks = -1, .timeout_ms = TIMEOUT_MS / 2,
					   .topic_data = &topic, .topic_data_n = 1 };

	conditional_batch_set(p->writer.batch.p, (struct batch_condition){ p->writer.offset, p->place.leader_epoch });
	return registry_send(p, PURPOSE_SCHEMA_WRITES,
			     &(struct kafka_request){ .key = KAFKA_PRODUCE, .version = PRODUCE_VERSION,
						      .message = &request, .timeout_ms = TIMEOUT_MS }, on_produced);
}

static void on_created(void *ctx, int err, const void *message)
{
	const struct create_topics_response *response = message;

	if (err != OK || response->topics_n != 1)
		take_response(ctx, E_CLOSED, KAFKA_NONE, STR_NULL);
	else
		take_response(ctx, OK, response->topics[0].error_code, response->topics[0].error_message);
}

/* Not before it is needed, since a mirror or a restore cannot bring a topic that exists. */
static bool create_topic(struct registry_process *p)
{
	char batch_bytes[16];

	(void)snprintf(batch_bytes, sizeof batch_bytes, "%u", REGISTRY_BATCH_BYTES_MAX);
	struct create_topics_request_creatable_topic_config settings[] = {
		{ STR("cleanup.policy"), STR("compact") },
		{ STR("durability"), STR("quorum") },
		{ STR("max.message.bytes"), str_of(batch_bytes) },
		{ STR("unclean.leader.election.enable"), STR("false") },
	};
	struct create_topics_request_creatable_topic topic = {
		.name = STR(TOPIC_SCHEMAS),
		.num_partitions = 1,
		.replication_factor = -1,
		.configs = settings,
		.configs_n = sizeof settings / sizeof *settings,
	};
	struct create_topics_request request = { .topics = &topic, .topics_n = 1, .timeout_ms = TIMEOUT_MS / 2 };

	return broker_pool_send(&p->pool, p->image, (struct pool_route){ p->env->node_id, PURPOSE_SCHEMA_WRITES },
				&(struct kafka_request){ .key = KAFKA_CREATE_TOPICS, .version = CREATE_TOPICS_VERSION,
							 .message = &request, .timeout_ms = TIMEOUT_MS },
				on_created, p);
}

enum writer_result registry_writer_advance(struct registry_process *p)
{
	struct registry_writer *w = &p->writer;

	if (w->is_committed)
		return WRITER_COMMITTED;
	if (w->generation != p->reader.generation || w->offset != p->reader.offset)
		return WRITER_OVERTAKEN;
	if (w->refusal != KAFKA_NONE)
		return WRITER_REFUSED;
	if (w->is_sending || registry_now_us(p) < w->send_us)
		return WRITER_BUSY;
	/* After an unclean election, another log could end at the same offset. */
	if (p->place.exists && !p->reader.is_validated)
		return WRITER_BUSY;
	w->is_sending = p->place.exists ? produce(p) : create_topic(p);
	w->was_sent |= w->is_sending;
	return WRITER_BUSY;
}
