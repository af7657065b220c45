/*
 * reader.c - follows _schemas as a consumer of its leader, and so sees only what is committed.
 *
 * A state that lags would call a schema unknown that another broker has just registered. So a request waits for a
 * *barrier*: the leader is asked for the log's end after the request has arrived, and the reader gets there. All
 * requests that arrive during one barrier share the next. A deposed leader would report too early an end, so
 * the quorum must also confirm, after the request has arrived, that there is no later leader epoch.
 */
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "broker/registry/registry.h"
#include "broker/schemas_epoch.h"
#include "wire/codec.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"
#include "wire/topic_name.h"

#define FETCH_VERSION 13		/* names the topic by its id */
#define LIST_OFFSETS_VERSION 6		/* a new leader refuses while its high watermark is behind */
#define FETCH_BYTES (1 << 20)
#define FETCH_WAIT_MS 5000
#define TIMEOUT_MS 10000
#define RETRY_US 50000
#define DAMAGE_RETRY_US 500000
#define PLAIN_BYTES_MAX ((size_t)64 << 20)
#define ABSENCE_MIN_MS INT64_C(60000)
#define LATEST (-1)
#define EARLIEST (-2)

__attribute__((format(printf, 2, 3))) static void note_failure(struct registry_process *p, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(p->reader.why, sizeof p->reader.why, format, arguments);
	va_end(arguments);
}

/* Returns when to try again. */
static uint64_t note_error(struct registry_process *p, int err, int16_t code)
{
	if (err != OK)
		note_failure(p, "broker %d, the leader of " TOPIC_SCHEMAS ", does not respond", p->place.leader);
	else
		note_failure(p, "broker %d, the leader of " TOPIC_SCHEMAS ", responds with %s", p->place.leader,
			     kafka_error_name(code));
	return registry_now_us(p) + RETRY_US;
}

static void drop_backlog(struct registry_backlog *backlog)
{
	buf_release(&backlog->fetched);
	buf_release(&backlog->decompressed);
	*backlog = (struct registry_backlog){ 0 };
}

void registry_reader_reset(struct registry_process *p)
{
	struct registry_reader *r = &p->reader;

	drop_backlog(&r->backlog);
	registry_state_free(r->state);
	r->state = registry_state_new(rng_next(&p->env->rng), p->env->registry->md5);
	r->state->overflow = p->env->registry->overflow;
	r->generation++;
	r->offset = -1;
	r->last_epoch = -1;
	r->is_loaded = r->is_validated = false;
	r->fetched_us = 0;
	r->end = -1;
	r->question = 0;
	r->awaits_quorum = false;
	note_failure(p, "it is still reading " TOPIC_SCHEMAS);
	(void)registry_reader_want_barrier(p);
}

static void start_again(struct registry_process *p, const char *why)
{
	p->env->log(p->env, LOG_WARN, "the schema registry reads " TOPIC_SCHEMAS " again", why, NULL);
	registry_reader_reset(p);
}

/* ---- offsets ---- */

static bool ask_for_offset(struct registry_process *p, enum broker_purpose purpose, int64_t timestamp,
			   kafka_response_fn *on_response)
{
	struct list_offsets_request_list_offsets_partition partition;
	struct list_offsets_request_list_offsets_topic topic = { .name = STR(TOPIC_SCHEMAS), .partitions = &partition,
								 .partitions_n = 1 };
	struct list_offsets_request request = { .replica_id = -1, .topics = &topic, .topics_n = 1 };

	wire_init(&wire_list_offsets_request_list_offsets_partition, &partition);
	partition.current_leader_epoch = p->place.leader_epoch;
	partition.timestamp = timestamp;
	return registry_send(p, purpose, &(struct kafka_request){ .key = KAFKA_LIST_OFFSETS, .message = &request,
								  .version = LIST_OFFSETS_VERSION,
								  .timeout_ms = TIMEOUT_MS }, on_response);
}

static int16_t find_error(int err, const struct list_offsets_response *response)
{
	if (err != OK || response->topics_n != 1 || response->topics[0].partitions_n != 1)
		return KAFKA_UNKNOWN_SERVER_ERROR;
	return response->topics[0].partitions[0].error_code;
}

/* -1: there is none, and *ret_retry_us is set. */
static int64_t take_offset(struct registry_process *p, int err, const struct list_offsets_response *response,
			   uint64_t *ret_retry_us)
{
	registry_schedule(p);
	int16_t code = find_error(err, response);

	if (code == KAFKA_NONE)
		return response->topics[0].partitions[0].offset;
	*ret_retry_us = note_error(p, err, code);
	return -1;
}

static void on_start(void *ctx, int err, const void *response)
{
	struct registry_process *p = ctx;

	p->reader.is_fetching = false;
	p->reader.offset = take_offset(p, err, response, &p->reader.retry_us);
}

static void on_end(void *ctx, int err, const void *message)
{
	const struct list_offsets_response *response = message;
	struct registry_process *p = ctx;

	p->reader.is_asking = false;
	p->reader.end = take_offset(p, err, response, &p->reader.ask_us);
	p->reader.is_leader_new = find_error(err, response) == KAFKA_OFFSET_NOT_AVAILABLE;
	if (p->reader.is_leader_new)
		note_failure(p, "broker %d, the leader of " TOPIC_SCHEMAS ", is still waiting for its followers",
			     p->place.leader);
}

/* ---- records ---- */

static void apply_record(struct registry_process *p, const struct batch_record *record)
{
	struct registry_reader *r = &p->reader;
	const struct registry_ledger *ledger = &r->state->ledger;

	registry_state_apply(r->state, record->offset, record->key, record->value);
	r->offset = record->offset + 1;
	r->seen_next_id = max(r->seen_next_id, ledger->next_id);
	if (ledger->offset == record->offset)
		registry_writer_note_ledger(p, ledger->token);
}

/* The next Fetch starts at that offset, and carries the report. */
static void note_damage(void *ctx, int64_t offset)
{
	struct registry_process *p = ctx;

	note_failure(p, "the batch at offset %lld of " TOPIC_SCHEMAS " is damaged", (long long)offset);
	p->reader.has_found_damage = true;
	p->reader.retry_us = registry_now_us(p) + DAMAGE_RETRY_US;
}

static void open_backlog(struct registry_process *p, const struct fetch_response_partition_data *data)
{
	struct registry_backlog *backlog = &p->reader.backlog;

	must(!backlog->is_pending);
	backlog->is_pending = true;
	backlog->high_watermark = data->high_watermark;
	buf_init(&backlog->decompressed, PLAIN_BYTES_MAX);
	buf_init(&backlog->fetched, INT32_MAX);
	if (data->records.len > 0)
		buf_put(&backlog->fetched, data->records.p, (size_t)data->records.len);
	backlog->batches = batch_cursor_of_bytes(bytes_of_buf(&backlog->fetched), p->reader.offset,
						 (struct damage_report){ note_damage, p });
}

static void close_backlog(struct registry_reader *r)
{
	r->is_loaded |= r->is_leader_new && r->offset >= r->backlog.high_watermark;
	drop_backlog(&r->backlog);
}

/* A batch that cannot be read is never skipped, because its ids would be given out again. */
static void stop_at_batch(struct registry_process *p)
{
	struct registry_reader *r = &p->reader;

	note_failure(p, "the batch at offset %lld of " TOPIC_SCHEMAS " is malformed or too large",
		     (long long)r->offset);
	r->retry_us = registry_now_us(p) + (uint64_t)TIMEOUT_MS * 1000;
	close_backlog(r);
}

static void end_batch(struct registry_reader *r)
{
	r->backlog.is_in_batch = false;
	r->offset = max(r->offset, r->backlog.batches.next_offset);
	r->last_epoch = r->backlog.batches.head.leader_epoch;
}

static void begin_next_batch(struct registry_process *p)
{
	struct registry_reader *r = &p->reader;
	struct registry_backlog *b = &r->backlog;

	if (!batch_cursor_next(&b->batches))
		close_backlog(r);
	else if (b->batches.head.records == 0 || !batch_cursor_is_visible(&b->batches))
		end_batch(r);
	else if (batch_cursor_records(&b->batches, codec_port(r->codec), &b->decompressed, &b->records) != OK)
		stop_at_batch(p);
	else
		b->is_in_batch = true;
}

static void apply_next_record(struct registry_process *p)
{
	struct batch_record record;
	int err = batch_records_next(&p->reader.backlog.records, &record);

	if (err == E_NOENT)
		end_batch(&p->reader);
	else if (err != OK)
		stop_at_batch(p);
	else if (record.offset >= p->reader.offset)
		apply_record(p, &record);
}

/*
 * With compression, one Fetch can return hundreds of megabytes of schemas, and one batch a million records. Applying
 * them at once would take so long that the supervisor kills the process, and each of its successors. Requests wait for
 * the end of a batch, so a turn that begins inside one does not begin another.
 */
void registry_reader_apply(struct registry_process *p)
{
	const struct registry_backlog *backlog = &p->reader.backlog;
	uint64_t until_us = registry_now_us(p) + REGISTRY_TURN_US;
	bool began_in_batch = backlog->is_in_batch;

	while (backlog->is_pending && registry_now_us(p) < until_us) {
		if (backlog->is_in_batch)
			apply_next_record(p);
		else if (began_in_batch)
			return;
		else
			begin_next_batch(p);
	}
}

/* Compaction keeps a tombstone only for delete.retention.ms. */
static bool may_have_missed_tombstones(const struct registry_process *p)
{
	uint64_t absent_ms = (registry_now_us(p) - p->reader.fetched_us) / 1000;

	return p->reader.fetched_us != 0 && absent_ms > (uint64_t)max(p->place.tombstone_ms, ABSENCE_MIN_MS);
}

static void take_partition(struct registry_process *p, const struct fetch_response_partition_data *data)
{
	struct registry_reader *r = &p->reader;

	if (data->error_code == KAFKA_OFFSET_OUT_OF_RANGE || data->diverging_epoch.end_offset >= 0) {
		start_again(p, "the log was truncated");
		r->retry_us = registry_now_us(p) + RETRY_US;
	} else if (data->error_code != KAFKA_NONE) {
		r->retry_us = note_error(p, OK, data->error_code);
	} else if (may_have_missed_tombstones(p)) {
		start_again(p, "it could not be read for longer than its delete.retention.ms");
	} else {
		r->is_validated = true;
		r->fetched_us = registry_now_us(p);
		note_failure(p, "it is still reading " TOPIC_SCHEMAS);
		open_backlog(p, data);
	}
}

static void on_fetched(void *ctx, int err, const void *message)
{
	const struct fetch_response *response = message;
	struct registry_process *p = ctx;

	p->reader.is_fetching = false;
	registry_schedule(p);
	if (err == OK && response->responses_n == 1 && response->responses[0].partitions_n == 1)
		take_partition(p, &response->responses[0].partitions[0]);
	else
		p->reader.retry_us = note_error(p, err, err == OK ? response->error_code : KAFKA_NONE);
}

static bool fetch(struct registry_process *p)
{
	struct fetch_request_fetch_partition partition;
	struct fetch_request_fetch_topic topic = { .topic = STR(""), .topic_id = p->place.topic_id,
						   .partitions = &partition, .partitions_n = 1 };
	struct fetch_request request;

	wire_init(&wire_fetch_request_fetch_partition, &partition);
	partition.current_leader_epoch = p->place.leader_epoch;
	partition.fetch_offset = p->reader.offset;
	partition.last_fetched_epoch = p->reader.last_epoch;
	partition.partition_max_bytes = FETCH_BYTES;
	if (p->reader.has_found_damage)
		partition.damaged_offset = p->reader.offset;
	p->reader.has_found_damage = false;
	wire_init(&wire_fetch_request, &request);
	request.max_wait_ms = p->reader.is_validated ? FETCH_WAIT_MS : 0;
	request.min_bytes = 1;
	request.max_bytes = FETCH_BYTES;
	request.topics = &topic;
	request.topics_n = 1;
	return registry_send(p, PURPOSE_SCHEMA_READS,
			     &(struct kafka_request){ .key = KAFKA_FETCH, .version = FETCH_VERSION, .message = &request,
						      .timeout_ms = FETCH_WAIT_MS + TIMEOUT_MS }, on_fetched);
}

/* ---- barriers ---- */

uint64_t registry_reader_want_barrier(struct registry_process *p)
{
	struct registry_reader *r = &p->reader;

	r->wanted = r->begun + 1;
	if (r->waits_since_us == 0)
		r->waits_since_us = registry_now_us(p);
	return r->wanted;
}

/* Nobody can replace the broker with the only replica, so a single broker keeps serving without its quorum. */
static void begin_barrier(struct registry_process *p)
{
	p->reader.begun = p->reader.wanted;
	p->reader.question = p->place.is_only_here ? 0 : schemas_epoch_ask(p->env);
}

/* Whether the image has the leader that the log had when the barrier began, or a later one. */
static bool is_leader_confirmed(struct registry_process *p)
{
	int32_t epoch;

	if (p->reader.question == 0)
		return true;
	return schemas_epoch_take(p->env, p->reader.question, &epoch) && p->place.leader_epoch >= epoch;
}

/* The reader has reached the end that the image's leader has reported. */
static void try_to_pass_barrier(struct registry_process *p)
{
	struct registry_reader *r = &p->reader;

	r->awaits_quorum = !is_leader_confirmed(p);
	if (r->awaits_quorum) {
		note_failure(p, "the quorum has not confirmed which broker leads " TOPIC_SCHEMAS);
		return;
	}
	r->passed = r->begun;
	r->end = -1;
	r->question = 0;
	r->is_loaded = true;
	r->waits_since_us = r->wanted > r->passed ? registry_now_us(p) : 0;
}

/* Another broker may have created the topic, and stored a schema in it. */
static void advance_barrier_without_topic(struct registry_process *p)
{
	struct registry_reader *r = &p->reader;

	if (r->question != 0)
		try_to_pass_barrier(p);
	if (r->question == 0 && r->wanted > r->passed)
		begin_barrier(p);
}

static void advance_barrier(struct registry_process *p)
{
	struct registry_reader *r = &p->reader;

	/* An earlier leader's end may have been lost by an unclean election. */
	if (!r->is_validated)
		r->end = -1;
	r->awaits_quorum = false;
	if (r->end >= 0 && r->offset >= r->end) {
		r->is_loaded = true;
		try_to_pass_barrier(p);
	}
	if (r->wanted == r->passed || r->is_asking || r->end >= 0 || !r->is_validated || registry_now_us(p) < r->ask_us)
		return;
	begin_barrier(p);
	r->is_asking = ask_for_offset(p, PURPOSE_SCHEMA_BARRIERS, LATEST, on_end);
}

void registry_reader_advance(struct registry_process *p)
{
	struct registry_reader *r = &p->reader;

	if (!p->image) {
		note_failure(p, "the broker has not heard from its quorum yet");
		return;
	}
	if (!p->place.exists) {
		advance_barrier_without_topic(p);
		return;
	}
	if (p->place.is_restoring) {
		note_failure(p, TOPIC_SCHEMAS " is being restored");
		return;
	}
	if (!r->is_fetching && !r->backlog.is_pending && registry_now_us(p) >= r->retry_us) {
		r->is_fetching = r->offset < 0 ? ask_for_offset(p, PURPOSE_SCHEMA_READS, EARLIEST, on_start) : fetch(p);
		if (!r->is_fetching)
			note_failure(p, TOPIC_SCHEMAS " has no leader");
	}
	advance_barrier(p);
}
