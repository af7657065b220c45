/* sender.c - see sender.h. */
#include "sender.h"

#include <malloc.h>
#include <string.h>

#include "base/vector.h"
#include "compression.h"
#include "os/clock_os.h"
#include "os/cpu_os.h"
#include "tools/kclient_async.h"
#include "tools/route.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define ID_TRIES 50			/* 5 s */
#define PRODUCE_VERSION 9
#define QUEUE_BATCHES 5			/* of so many, a broker recognizes a repetition */
#define KNOWN_US 1000000		/* far less than any producer.id.expiration.ms */
#define ROUND_BYTES (16 << 20)		/* before compression */
#define REQUEST_BYTES (1 << 20)		/* a request takes no further batch beyond this */

struct queued_batch {
	struct bytes data;		/* owned */
	int32_t records;
	struct line_range lines;
	bool is_delivered;
	bool may_be_stored;		/* it was sent, and no response has ruled that out */
};

struct batch_list {
	struct queued_batch v[QUEUE_BATCHES];
	int32_t n;
};

struct send_queue {
	struct batch_list sent, waiting;	/* in the round that is under way, and for the next one */
	int32_t sequence;		/* of the next record */
	uint64_t known_until_us;	/* the leader has a batch of this producer, and has not expired it */
};

struct round_request {
	struct sender *s;
	int32_t leader, place;		/* it has the batch at this place of each queue */
	size_t bytes;
	struct produce_request message;
	struct produce_request_topic_produce_data topic;
	int32_t capacity;
};

struct round {
	struct round_request *requests;
	uint32_t n, capacity;
	struct kc_parallel_call *calls;
};

/* ---- one batch ---- */

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

/* A timeout, a leader change or too few replicas can also be reported after the append. */
static bool is_final_refusal(int16_t code)
{
	return code != KAFKA_NONE && code != KAFKA_UNKNOWN_SERVER_ERROR && !kafka_error_retriable(code);
}

/* With acks=0 no error tells of a new leader, so the leaders are looked up every second. */
static void refresh_leaders(struct sender *s, struct kafka_route *route)
{
	int16_t code;

	if (time(NULL) != s->refreshed && route_refresh(s->k, route, &code) == OK)
		s->refreshed = time(NULL);
}

static int report_refusal(struct line_range lines, int16_t code, struct str message)
{
	char what[128];

	if (lines.first == lines.last)
		snprintf(what, sizeof what, "the record on line %llu was refused", (unsigned long long)lines.first);
	else
		snprintf(what, sizeof what, "a batch of records from lines %llu to %llu was refused",
			 (unsigned long long)lines.first, (unsigned long long)lines.last);
	return kc_refused(what, code, message);
}

/* Again and again while the broker or the partition's leader is away. */
static int send_batch(struct sender *s, int32_t part, struct queued_batch *batch)
{
	struct kafka_route route = route_to_partition(s->topic, part);
	struct produce_request q;
	struct produce_response r = { 0 };
	struct produce_request_topic_produce_data t;
	struct produce_request_partition_produce_data d;
	const struct produce_response_partition_produce_response *a = NULL;
	int16_t code;

	wire_init(&wire_produce_request, &q);
	memset(&t, 0, sizeof t);
	memset(&d, 0, sizeof d);
	q.transactional_id = STR_NULL;
	q.acks = s->acks;
	q.timeout_ms = kc_patience_ms(s->k);
	q.topic_data = &t;
	q.topic_data_n = 1;
	t.name = str_of(s->topic);
	t.partition_data = &d;
	t.partition_data_n = 1;
	d.index = part;
	d.records = batch->data;
	if (s->acks == 0)
		refresh_leaders(s, &route);
	int err = kc_route(s->k, &route, s->id < 0 && s->acks == -1 ? KC_RETRY_LOOKUP : KC_RETRY, KAFKA_PRODUCE,
			   PRODUCE_VERSION, &q, s->acks == 0 ? NULL : &r, &code);

	if (err == OK && r.responses_n == 1 && r.responses[0].partition_responses_n == 1) {
		a = r.responses[0].partition_responses;
		code = a->error_code;
	}
	batch->may_be_stored |= err != OK || !is_final_refusal(code);
	if (err != OK || (!a && code == 0 && s->acks != 0))
		return kc_fail(s->k, "cannot produce", err != OK ? err : E_BAD);
	if (code != 0 && code != KAFKA_DUPLICATE_SEQUENCE_NUMBER)
		return report_refusal(batch->lines, code, a ? a->error_message : STR_NULL);
	return CLI_OK;
}

/* ---- a round ---- */

/*
 * A batch may follow one whose fate is unknown only if the leader would refuse it out of order. For that it must know
 * the producer: it takes any sequence number from a new one, and forgets one that is idle.
 */
static int32_t count_sendable(const struct sender *s, const struct send_queue *queue, uint64_t now)
{
	/* With acks=0 nothing is waited for. With acks=all and no id, nothing may be sent twice. */
	if (s->acks == 0 || (s->acks == -1 && s->id < 0))
		return 0;
	return s->id >= 0 && now < queue->known_until_us ? queue->sent.n : queue->sent.n > 0;
}

static struct round_request *find_request(struct sender *s, struct round *round, int32_t leader, int32_t place)
{
	for (uint32_t i = round->n; i-- > 0 && round->requests[i].place == place;)
		if (round->requests[i].leader == leader && round->requests[i].bytes < REQUEST_BYTES)
			return &round->requests[i];
	vector_push(round->requests, round->n, round->capacity,
		    (struct round_request){ .s = s, .leader = leader, .place = place });
	return &round->requests[round->n - 1];
}

static void plan_round(struct sender *s, struct round *round)
{
	uint64_t now = now_us();

	for (int32_t place = 0; place < QUEUE_BATCHES; place++)
		for (int32_t part = 0; part < s->parts; part++) {
			bool is_sent = place < count_sendable(s, &s->queues[part], now);
			int32_t leader = is_sent ? kc_leader(s->k, s->topic, part) : KC_ANY;

			if (leader == KC_ANY)
				continue;
			struct round_request *r = find_request(s, round, leader, place);
			struct bytes data = s->queues[part].sent.v[place].data;

			vector_push(r->topic.partition_data, r->topic.partition_data_n, r->capacity,
				    (struct produce_request_partition_produce_data){ .index = part, .records = data });
			r->bytes += (size_t)data.len;
			s->queues[part].sent.v[place].may_be_stored = true;
		}
}

static void on_round_response(void *ctx, const void *message)
{
	const struct produce_response *response = message;
	const struct round_request *r = ctx;

	for (int32_t i = 0; response->responses_n == 1 && i < response->responses[0].partition_responses_n; i++) {
		const struct produce_response_partition_produce_response *a =
			&response->responses[0].partition_responses[i];

		if (a->index < 0 || a->index >= r->s->parts)
			continue;
		struct queued_batch *batch = &r->s->queues[a->index].sent.v[r->place];

		batch->is_delivered = a->error_code == KAFKA_NONE;
		batch->may_be_stored = !is_final_refusal(a->error_code);
	}
}

static void start_round(struct sender *s)
{
	struct round *round = mem_alloc(sizeof *round);

	for (struct send_queue *queue = s->queues; queue < s->queues + s->parts; queue++) {
		queue->sent = queue->waiting;
		queue->waiting.n = 0;
	}
	s->queued_bytes = 0;
	plan_round(s, round);
	round->calls = mem_alloc((round->n + 1) * sizeof *round->calls);
	for (uint32_t i = 0; i < round->n; i++) {
		struct round_request *r = &round->requests[i];

		r->topic.name = str_of(s->topic);
		r->message = (struct produce_request){ .transactional_id = STR_NULL, .acks = s->acks,
						       .timeout_ms = kc_patience_ms(s->k), .topic_data = &r->topic,
						       .topic_data_n = 1 };
		round->calls[i] = (struct kc_parallel_call){ r->leader, &r->message, on_round_response, r };
	}
	s->round = round;
	kc_start_parallel(s->k, KAFKA_PRODUCE, PRODUCE_VERSION, round->calls, round->n);
}

static void free_round(struct round *round)
{
	while (round->n > 0)
		mem_free(round->requests[--round->n].topic.partition_data);
	mem_free(round->requests);
	mem_free(round->calls);
	mem_free(round);
}

/* ---- the queues ---- */

/* After a failure, `status`, it only counts what the round has delivered. */
static int empty_list(struct sender *s, int32_t part, struct batch_list *list, int status)
{
	for (struct queued_batch *batch = list->v; batch < list->v + list->n; batch++) {
		if (!batch->is_delivered && status == CLI_OK) {
			status = send_batch(s, part, batch);
			batch->is_delivered = status == CLI_OK;
			arena_reset(kc_arena(s->k));
		}
		if (batch->is_delivered) {
			s->sent += (uint64_t)batch->records;
			s->batches++;
			s->queues[part].known_until_us = now_us() + KNOWN_US;
		} else if (batch->may_be_stored) {
			s->unknown += (uint64_t)batch->records;
		}
		mem_free((void *)(uintptr_t)batch->data.p);
	}
	list->n = 0;
	return status;
}

static int finish_round(struct sender *s, int status)
{
	if (!s->round)
		return status;
	kc_await_parallel(s->k);
	free_round(s->round);
	s->round = NULL;
	for (int32_t part = 0; part < s->parts; part++)
		status = empty_list(s, part, &s->queues[part].sent, status);
	return status;
}

static void poll_round(void *sender)
{
	sender_poll(sender);
}

static int compress_waiting(struct sender *s)
{
	const struct compression compression = { s->codec, s->cpus, poll_round, s };
	struct bytes **batches = NULL;
	uint32_t n = 0, capacity = 0;

	if (s->codec == BATCH_PLAIN)
		return CLI_OK;
	for (struct send_queue *queue = s->queues; queue < s->queues + s->parts; queue++)
		for (int32_t i = 0; i < queue->waiting.n; i++)
			vector_push(batches, n, capacity, &queue->waiting.v[i].data);
	int err = compression_run(&compression, batches, n);

	mem_free(batches);
	return err == OK ? CLI_OK : kc_fail(s->k, "cannot compress a batch", err);
}

static int start_next_round(struct sender *s)
{
	int status = finish_round(s, compress_waiting(s));

	if (status == CLI_OK && s->queued_bytes > 0)
		start_round(s);
	return status;
}

void sender_poll(struct sender *s)
{
	kc_poll_parallel(s->k);
}

int sender_flush(struct sender *s)
{
	return finish_round(s, start_next_round(s));
}

int sender_add(struct sender *s, int32_t part, struct batch_builder *builder, struct line_range lines)
{
	struct send_queue *queue = &s->queues[part];
	struct batch_stamp stamp = BATCH_STAMP;
	int32_t records = builder->records;
	const uint8_t *data;
	size_t len;

	if (s->id >= 0) {
		stamp.producer_id = s->id;
		stamp.producer_epoch = s->epoch;
		stamp.base_sequence = queue->sequence;
	}
	int err = batch_builder_finish(builder, &stamp, NULL, &data, &len);

	if (err != OK)
		return kc_fail(s->k, "cannot build a batch", err);
	data = (const uint8_t *)mem_strdup((const char *)data, len);
	queue->waiting.v[queue->waiting.n++] = (struct queued_batch){
		.data = { data, (int32_t)len },
		.records = records,
		.lines = lines,
	};
	queue->sequence = (int32_t)(((uint32_t)queue->sequence + (uint32_t)records) & INT32_MAX);
	s->queued_bytes += len;
	return queue->waiting.n == QUEUE_BATCHES || s->queued_bytes >= ROUND_BYTES ? start_next_round(s) : CLI_OK;
}

/* A number for this producer: what is sent again is then not there twice (KIP-98). A broker that was just started has
 * none yet, and gets none while the quorum is away; it takes records without one, but then nothing is sent again. */
static int introduce(struct sender *s)
{
	struct init_producer_id_request q;
	struct init_producer_id_response r;
	int err, tries = 0;

	if (s->acks != -1 || kc_version(s->k, KAFKA_INIT_PRODUCER_ID, 4) < 0)
		return CLI_OK;
	wire_init(&wire_init_producer_id_request, &q);
	q.transactional_id = STR_NULL;
	do {
		err = kc_call(s->k, KC_ANY, KAFKA_INIT_PRODUCER_ID, 4, &q, &r);
	} while (kc_again(s->k, err, err == OK && ++tries < ID_TRIES ? r.error_code : 0));
	if (err != OK)
		return kc_fail(s->k, "cannot get a producer id", err);
	if (r.error_code != 0)
		return CLI_OK;
	s->id = r.producer_id;
	s->epoch = r.producer_epoch;
	return CLI_OK;
}

int sender_open(struct sender *s, int32_t parts)
{
	/* Otherwise the heap shrinks and grows again in each round, which costs zstd a fifth more. */
	(void)mallopt(M_TRIM_THRESHOLD, ROUND_BYTES);
	s->cpus = s->codec == BATCH_PLAIN ? 1 : cpu_available();
	s->id = -1;
	s->refreshed = time(NULL);
	s->parts = parts;
	s->queues = mem_alloc((size_t)parts * sizeof *s->queues);
	return introduce(s);
}

void sender_close(struct sender *s)
{
	(void)finish_round(s, CLI_FAILED);
	for (int32_t part = 0; part < s->parts; part++)
		(void)empty_list(s, part, &s->queues[part].waiting, CLI_FAILED);
	mem_free(s->queues);
}
