/*
 * api_produce.c - Produce: check each partition's batch, append, wait for the acknowledgement, answer.
 *
 *   api_produce -> check (errors at once) -> append_submit ... append_run -> on_appended
 *               -> big check off the loop -> on_big_checked -> append_submit
 *     acks 0, 1   all appended -> finish
 *     acks -1     all appended -> wait until the high watermark covers each -> finish | deadline: 7
 *
 * Every partition has its own result; one that is refused or late does not touch the others.
 */
#include <stddef.h>
#include <string.h>

#include "base/assert.h"
#include "base/be.h"
#include "broker/conditional_batch.h"
#include "broker/latency.h"
#include "broker/worker/api/api.h"
#include "broker/worker/append.h"
#include "broker/part_conf.h"
#include "broker/purpose.h"
#include "broker/volume.h"
#include "broker/worker/api/guard.h"
#include "broker/worker/api/produce_check.h"
#include "broker/worker/api/replication.h"
#include "broker/worker/traffic/reasons.h"
#include "broker/worker/worker.h"
#include "ipc/replica_traffic.h"
#include "ipc/topic_traffic.h"
#include "wire/client_software.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"
#include "wire/wire.h"

#define STALE_METADATA_MS 600000	/* twice the clients' default metadata.max.age.ms */
#define BIG_AT_ONCE 2			/* batches of a request with the other thread: those of others come between */

struct part_op {			/* one partition of one request */
	struct produce *op;
	struct part_op *next_big;
	struct bytes big;		/* the batch, while it waits for its check off the loop */
	struct append a;
	struct waiter wt;
	struct produce_checked checked;
	struct batch_position position;
	struct batch_condition condition;
	struct uuid known_topic;	/* zero if the topic does not exist */
	uint32_t known_slot;		/* PART_SLOT_NONE if this broker has no replica */
	uint32_t slot;
	uint32_t sent;			/* bytes */
	int32_t index;
	int16_t error;
	int64_t base_offset, append_time_ms, log_start;
	int32_t leader, leader_epoch;	/* answered with error 6 */
	bool log_append_time;
	bool commits_acks_1;		/* acks=1 waits as acks=all does */
	bool waiting;			/* for the high watermark */
};

struct produce {
	struct req *q;
	struct produce_request *m;
	struct part_op *parts;
	uint32_t n;
	uint32_t appending;		/* not in the log yet */
	uint32_t waiting;		/* not acknowledged yet */
	struct part_op *big, *last_big;	/* to be checked off the loop, in their order */
	uint32_t big_out;		/* being checked there */
	struct produce_big *spare[BIG_AT_ONCE];
	uint32_t spare_n;
	bool checking;			/* api_produce() is not through: do not finish */
};

/* ---- the answer ----------------------------------------------------------------------------- */

typedef struct produce_response_topic_produce_response topic_answer;
typedef struct produce_response_partition_produce_response part_answer;

static bool fill_part(struct produce *op, const struct part_op *p, part_answer *a)
{
	struct arena *arena = &op->q->arena;

	a->index = p->index;
	/* Old producers do not know the storage error, and would not retry it. */
	a->error_code = p->error == KAFKA_KAFKA_STORAGE_ERROR && op->q->version < 3 ? KAFKA_NOT_LEADER_OR_FOLLOWER :
										      p->error;
	a->base_offset = p->base_offset;
	a->log_append_time_ms = p->append_time_ms;
	a->log_start_offset = p->log_start;
	a->error_message = str_of(p->checked.message);
	a->current_leader.leader_id = op->q->version >= 10 ? p->leader : -1;
	a->current_leader.leader_epoch = op->q->version >= 10 ? p->leader_epoch : -1;
	if (p->checked.record_errors_n == 0)
		return true;
	a->record_errors = arena_array(arena, (size_t)p->checked.record_errors_n, sizeof *a->record_errors);
	if (!a->record_errors)
		return false;
	a->record_errors_n = p->checked.record_errors_n;
	for (int32_t i = 0; i < a->record_errors_n; i++) {
		a->record_errors[i].batch_index = p->checked.record_errors[i];
		a->record_errors[i].batch_index_error_message = str_of(p->checked.message);
	}
	return true;
}

/* Endpoints of the leaders that error 6 names (v10+). */
static void fill_endpoints(struct produce *op, struct produce_response *a)
{
	struct worker *w = op->q->w;

	for (uint32_t i = 0; i < op->n && w->im; i++) {
		struct image_broker b;
		struct image_endpoint e;
		bool have = op->parts[i].leader < 0;

		for (int32_t k = 0; k < a->node_endpoints_n; k++)
			have |= a->node_endpoints[k].node_id == op->parts[i].leader;
		if (have || !image_broker_by_id(w->im, op->parts[i].leader, &b) ||
		    !api_endpoint(op->q, &b, &e))
			continue;
		if (!a->node_endpoints)
			a->node_endpoints = arena_array(&op->q->arena, op->n, sizeof *a->node_endpoints);
		if (!a->node_endpoints)
			return;
		a->node_endpoints[a->node_endpoints_n++] = (struct produce_response_node_endpoint){
			.node_id = b.id, .host = e.host, .port = e.port, .rack = b.rack,
		};
	}
}

static bool fill(struct produce *op, struct produce_response *a)
{
	struct arena *arena = &op->q->arena;
	const struct part_op *p = op->parts;

	wire_init(&wire_produce_response, a);
	a->throttle_time_ms = (int32_t)op->q->throttle_ms;
	a->responses_n = op->m->topic_data_n;
	a->responses = arena_array(arena, (size_t)a->responses_n + 1, sizeof *a->responses);
	if (!a->responses)
		return false;
	for (int32_t t = 0; t < a->responses_n; t++) {
		topic_answer *ta = &a->responses[t];

		ta->name = op->m->topic_data[t].name;
		ta->topic_id = op->m->topic_data[t].topic_id;
		ta->partition_responses_n = op->m->topic_data[t].partition_data_n;
		ta->partition_responses = arena_array(arena, (size_t)ta->partition_responses_n + 1,
						      sizeof *ta->partition_responses);
		if (!ta->partition_responses)
			return false;
		for (int32_t i = 0; i < ta->partition_responses_n; i++)
			if (!fill_part(op, p++, &ta->partition_responses[i]))
				return false;
	}
	if (op->q->version >= 10)
		fill_endpoints(op, a);
	return true;
}

/* Of its partitions' writes, the one that ended last divides the time. */
static void observe_stages(const struct produce *op, uint64_t now_us)
{
	const struct append *last = &op->parts[0].a;
	struct req *q = op->q;

	for (uint32_t i = 1; i < op->n; i++)
		if (op->parts[i].a.ended_us > last->ended_us)
			last = &op->parts[i].a;
	latency_observe(q->w->counters, LATENCY_QUEUE, last->began_us - q->received_us);
	latency_observe(q->w->counters, LATENCY_WRITE, last->ended_us - last->began_us);
	latency_observe(q->w->counters, LATENCY_COMMIT, now_us - last->ended_us);
	q->committed_us = now_us;
}

static void count_traffic(const struct part_op *p, uint64_t now_us)
{
	struct partition_outcome outcome = { .slot = p->known_slot, .topic_id = &p->known_topic, .error = p->error };

	if (p->error == KAFKA_NONE) {
		outcome.bytes = p->checked.bytes;
		outcome.records = p->a.batch.records;
	} else {
		reasons_note_batch(p->op->q, &p->known_topic, p->error, p->checked.message, p->sent);
	}
	traffic_count_write(p->op->q, &outcome, now_us);
}

static void count_outcomes(const struct produce *op, uint64_t now_us)
{
	struct req *q = op->q;
	uint64_t written_us = 0;

	for (uint32_t i = 0; i < op->n; i++) {
		const struct part_op *p = &op->parts[i];

		written_us = p->a.ended_us > written_us ? p->a.ended_us : written_us;
		tally_error(q->w->counters, TALLY_PRODUCE_ERRORS, p->error);
		count_traffic(p, now_us);
		if (uuid_is_zero(&p->known_topic))
			continue;
		traffic_add(q->w->env->bells, &p->known_topic, TRAFFIC_PRODUCES, 1);
		if (p->error != KAFKA_NONE)
			traffic_add(q->w->env->bells, &p->known_topic, TRAFFIC_PRODUCES_FAILED, 1);
	}
	req_observe_phases(q, LATENCY_PRODUCE, written_us, now_us);
}

static void finish(struct produce *op)
{
	struct req *q = op->q;
	struct produce_response a;
	bool failed = false;

	for (uint32_t i = 0; i < op->n; i++) {
		struct part_op *p = &op->parts[i];

		mem_free(p->checked.recoded);
		failed |= p->error != KAFKA_NONE;
		if (p->error != KAFKA_NONE)
			count_add(q->w, COUNT_PRODUCE_FAILED, 1);
	}
	uint64_t now_us = worker_now_us(q->w);

	q->errors.are_none = !failed;
	count_outcomes(op, now_us);
	count_add(q->w, COUNT_PRODUCE_TIME_US, now_us - q->start_us);
	if (op->m->acks == -1 && op->n > 0 && !failed)
		observe_stages(op, now_us);
	if (op->m->acks == 0) {		/* trap 12 */
		if (failed)
			req_close(q);
		else
			req_no_answer(q);
		return;
	}
	if (!q->conn)
		req_no_answer(q);
	else if (fill(op, &a))
		req_answer(q, &wire_produce_response, &a);
	else
		req_close(q);
}

/* All is in the log. What waits for replicas holds no frames: these are counted, and might keep out the very fetches of
 * the replicas. */
static void drop_records(struct produce *op)
{
	for (int32_t t = 0; t < op->m->topic_data_n; t++) {
		struct str *name = &op->m->topic_data[t].name;

		if (name->len <= 0)
			continue;
		char *copy = arena_alloc(&op->q->arena, (size_t)name->len);
		if (!copy)
			return;
		memcpy(copy, name->p, (size_t)name->len);
		name->p = copy;
	}
	req_drop_frame(op->q);
}

static void maybe_finish(struct produce *op)
{
	if (op->checking || op->appending > 0)
		return;
	if (op->waiting == 0)
		finish(op);
	else if (op->q->frame)
		drop_records(op);
}

/* ---- batches behind a refused one (refusals.h) ---------------------------------------------- */

static bool follows_refused(const struct part_op *p)
{
	return p->op->q->conn && refusals_precede(&p->op->q->conn->refusals, p->position);
}

/*
 * When a request to a former leader fails, librdkafka lets the next batch go to the new leader before it has queued the
 * failed one again. OUT_OF_ORDER_SEQUENCE_NUMBER would then end a producer older than 2.3
 * (confluentinc/librdkafka#4438), and make a newer one raise its epoch. It retries on the same connection, so a real
 * gap gets its error the second time.
 */
static bool may_have_overtaken(const struct part_op *p)
{
	const struct conn *c = p->op->q->conn;

	return c && (c->quirks & QUIRK_FAILS_ON_SEQUENCE_ERROR) && refusals_would_be_first(&c->refusals, p->position);
}

static void note_result(struct part_op *p)
{
	if (p->error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER && (follows_refused(p) || may_have_overtaken(p))) {
		p->error = KAFKA_NOT_ENOUGH_REPLICAS;	/* every client retries this one, without new metadata */
		p->checked.message = "an earlier batch of this producer has to be retried first";
	}
	/* The batches in between may be on a successor. */
	if (p->error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER && replication_may_be_deposed(p->op->q->w, p->slot))
		p->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
	if (p->op->q->conn)
		refusals_note_result(&p->op->q->conn->refusals, p->position, kafka_error_retriable(p->error));
}

/* ---- acks=-1 -------------------------------------------------------------------------------- */

static bool waits_for_commit(const struct part_op *p)
{
	return p->op->m->acks == -1 || (p->op->m->acks == 1 && p->commits_acks_1);
}

static void set_not_leader(struct part_op *p)
{
	struct api_place place;

	p->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
	api_find(p->op->q->w, STR(""), &p->a.topic_id, p->index, -1, &place);
	if (!place.known || place.part.leader == p->op->q->w->env->node_id)	/* no hint that leads back here */
		return;
	p->leader = place.part.leader;
	p->leader_epoch = place.part.leader_epoch;
}

/* Is the partition's result known now? */
static bool acknowledged(struct part_op *p)
{
	struct worker *w = p->op->q->w;
	struct part_view v;
	int err = part_view(w->env->table, p->slot, &p->a.topic_id, p->index, &v);

	if (err != OK) {
		p->error = api_part_error(w, p->slot, err);
		if (p->error == KAFKA_NOT_LEADER_OR_FOLLOWER)
			set_not_leader(p);
		return true;
	}
	if (v.generation != p->a.ret.ticket.generation) {
		set_not_leader(p);
		return true;
	}
	if (v.high_watermark >= p->a.ret.ticket.end_offset)	/* trap 42 */
		return true;
	if (v.leads && v.leader_epoch == p->a.epoch && !(p->waiting && replication_is_isolated(w, p->slot)))
		return false;
	set_not_leader(p);
	return true;
}

/* The ISR shrank below the minimum after the append (trap 41). */
static bool too_few_replicas(const struct api_place *place)
{
	return place->part.isr_n < image_min_isr(&place->topic, &place->part);
}

static void stop_waiting(struct part_op *p)
{
	struct produce *op = p->op;

	wait_remove(&op->q->w->waits, &p->wt);
	p->waiting = false;
	op->waiting--;
}

static void on_wake(struct waiter *wt)
{
	struct part_op *p = (struct part_op *)((char *)wt - offsetof(struct part_op, wt));
	struct api_place place;

	if (!acknowledged(p)) {
		api_find(p->op->q->w, STR(""), &p->a.topic_id, p->index, -1, &place);
		if (place.known && !too_few_replicas(&place))
			return;
		if (place.known)
			p->error = KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
		else
			set_not_leader(p);
	}
	if (p->error != KAFKA_NONE)	/* the log may lose the batch again */
		note_result(p);
	stop_waiting(p);
	maybe_finish(p->op);
}

static void on_deadline(struct wait_timer *t)
{
	struct req *q = (struct req *)((char *)t - offsetof(struct req, timer));
	struct produce *op = q->op;

	for (uint32_t i = 0; i < op->n; i++) {
		struct part_op *p = &op->parts[i];

		if (!p->waiting)
			continue;
		stop_waiting(p);
		if (acknowledged(p))
			continue;
		p->error = KAFKA_REQUEST_TIMED_OUT;
		count_add(q->w, COUNT_PRODUCE_TIMEOUTS, 1);
	}
	maybe_finish(op);
}

static void wait_for_ack(struct part_op *p)
{
	struct produce *op = p->op;
	struct req *q = op->q;

	if (acknowledged(p))
		return;
	p->waiting = true;
	op->waiting++;
	p->wt.wake = on_wake;
	wait_add(&q->w->waits, &p->wt, p->slot);
	if (acknowledged(p)) {		/* between the look and the bit */
		stop_waiting(p);
		return;
	}
	if (q->timer.at != 0)
		return;
	uint64_t ms = op->m->timeout_ms > 0 ? (uint64_t)op->m->timeout_ms : 0;
	q->timer.fire = on_deadline;
	wait_timer_set(&q->w->waits, &q->timer, q->start_us + ms * 1000);
}

/* ---- appended ------------------------------------------------------------------------------- */

static void take_result(struct part_op *p)
{
	struct worker *w = p->op->q->w;
	const struct part_batch *b = &p->a.batch;

	if (p->a.err != OK) {
		p->error = api_part_error(w, p->slot, p->a.err);
		if (p->a.err == E_NOSPC)
			p->checked.message = "the disk of the partition's log directory is full";
		if (p->error == KAFKA_NOT_LEADER_OR_FOLLOWER)
			set_not_leader(p);
		return;
	}
	p->log_start = p->a.ret.log_start;
	if (b->err != OK) {
		p->error = b->kafka_error;
		if (p->a.refusal)
			p->checked.message = p->a.refusal;
		if (p->error == KAFKA_NOT_LEADER_OR_FOLLOWER)
			set_not_leader(p);
		if (p->error == KAFKA_RECORD_LIST_TOO_LARGE)
			p->log_start = -1;
		return;
	}
	p->base_offset = b->base_offset;
	if (b->duplicate)
		p->append_time_ms = b->append_time_ms;
	else if (p->log_append_time)
		p->append_time_ms = b->max_timestamp;
	if (b->duplicate)
		return;
	count_add(w, COUNT_MESSAGES_IN, b->records);
	count_add(w, COUNT_BYTES_IN, p->checked.bytes);
	traffic_add(w->env->bells, &p->a.topic_id, TRAFFIC_RECORDS_IN, b->records);
	traffic_add(w->env->bells, &p->a.topic_id, TRAFFIC_BYTES_IN, p->checked.bytes);
	replica_traffic_add_in(w->env->bells, p->a.slot, p->checked.bytes);
}

static void on_prepare(struct append *a)
{
	a->batch.follows_refused |= follows_refused((struct part_op *)((char *)a - offsetof(struct part_op, a)));
}

static void on_appended(struct append *a)
{
	struct part_op *p = (struct part_op *)((char *)a - offsetof(struct part_op, a));
	struct produce *op = p->op;

	take_result(p);
	note_result(p);
	mem_free(p->checked.recoded);
	p->checked.recoded = NULL;
	op->appending--;
	if (p->error == KAFKA_NONE && waits_for_commit(p))
		wait_for_ack(p);
	maybe_finish(op);
}

/* ---- the request ---------------------------------------------------------------------------- */

static bool is_volume_full(const struct worker *w)
{
	return w->limits.log_bytes > 0 && atomic_load(bell_word(w->env->bells, BELL_OVER_LIMIT)) != 0;
}

static bool internal_refused(const struct req *q, const struct image_topic *t)
{
	return t->internal && !str_is(q->client_id, "__admin_client");	/* trap 26 */
}

/* The batch was checked: into the log, or the error. */
static void begin_append(struct part_op *p, const struct api_place *place)
{
	struct worker *w = p->op->q->w;
	struct part_view v;

	p->error = p->checked.error;
	p->slot = place->part.slot;
	if (p->error != KAFKA_NONE) {
		if (!p->checked.early && part_view(w->env->table, p->slot, &place->topic.id, p->index, &v) == OK)
			p->log_start = v.log_start;	/* trap 43 */
		count_add(w, COUNT_BYTES_REJECTED, p->sent);
		traffic_add(w->env->bells, &place->topic.id, TRAFFIC_BYTES_REJECTED, p->sent);
		note_result(p);
		return;
	}
	p->log_append_time = place->topic.conf.timestamp_type == 1;
	p->a.slot = p->slot;
	p->a.batch.is_conditional = p->condition.offset >= 0;
	p->a.batch.expected_offset = p->condition.offset;
	p->a.epoch = p->a.batch.is_conditional ? p->condition.leader_epoch : place->part.leader_epoch;
	p->a.topic_id = place->topic.id;
	p->a.offset_floor = place->part.offset_floor;
	p->a.prepare = on_prepare;
	p->a.done = on_appended;
	p->a.conf = part_conf_of(&place->topic.conf);
	p->a.transactional_id = p->op->m->transactional_id;
	p->a.partition = p->index;
	p->a.produce_version = p->op->q->version;
	p->a.batch.follows_refused = follows_refused(p);	/* the connection may close before the append */
	/* librdkafka does not, and would end with a fatal error in a topic that was created again. */
	p->a.batch.may_overtake = p->op->q->conn && !(p->op->q->conn->quirks & QUIRK_FAILS_ON_SEQUENCE_ERROR);
	p->a.batch.epoch_per_txn = p->op->q->version >= 12;
	p->a.batch.needs_open_txn = p->a.batch.transactional;
	p->op->appending++;
	append_submit(w, &p->a);
}

/* BACKUP-17, FLOOR-2. Clients retry both errors. */
static int16_t check_exchange(const struct part_op *p, const struct uuid *id, const struct image_topic *topic)
{
	/* With acks=0 a refused record would be lost. It stays in the kept topic, and nobody learns its offset here. */
	if (topic->is_sealed && p->op->m->acks != 0)
		return KAFKA_LEADER_NOT_AVAILABLE;
	if (topic->is_closing && p->op->m->transactional_id.len >= 0)
		return KAFKA_LEADER_NOT_AVAILABLE;
	if (topic->origin.exchanged_ms == 0 || !id || uuid_is_zero(id))
		return KAFKA_NONE;
	/* A producer that names topics by id means the former name, until it has asked for the metadata again. */
	if (stale_client_predates_exchange(p->op->q, topic))
		return KAFKA_UNKNOWN_TOPIC_ID;
	int64_t age_ms = cluster_now_ms(p->op->q->w->env) - topic->origin.exchanged_ms;

	return age_ms > -STALE_METADATA_MS && age_ms < STALE_METADATA_MS ? KAFKA_UNKNOWN_TOPIC_ID : KAFKA_NONE;
}

/* Leader, rights and minimum of replicas, now. */
static bool find_place(struct part_op *p, struct str name, const struct uuid *id, struct api_place *place)
{
	struct req *q = p->op->q;

	api_find(q->w, name, id, p->index, -1, place);
	if (place->known) {
		p->known_topic = place->topic.id;
		p->known_slot = place->part.slot;
	}
	if (place->known && internal_refused(q, &place->topic))
		place->error = KAFKA_INVALID_TOPIC_EXCEPTION;
	if (place->error == KAFKA_NOT_LEADER_OR_FOLLOWER && place->known) {
		p->leader = place->part.leader;
		p->leader_epoch = place->part.leader_epoch;
	}
	if (place->error == KAFKA_NONE && topic_is_restoring(place->topic.mirror))
		place->error = KAFKA_LEADER_NOT_AVAILABLE;
	if (place->error == KAFKA_NONE)
		place->error = check_exchange(p, id, &place->topic);
	if (place->error == KAFKA_NONE && mirror_is_read_only(place->topic.mirror)) {
		place->error = KAFKA_POLICY_VIOLATION;
		p->checked.message = MIRROR_READ_ONLY_MESSAGE;
	}
	p->error = place->error;
	if (p->error == KAFKA_NONE && place->part.replicas_n > 1 && replication_is_isolated(q->w, place->part.slot))
		p->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
	/* In Kafka, a single replica's record is readable once it is acknowledged, and clients' tests rely on that. */
	p->commits_acks_1 = p->error == KAFKA_NONE &&
			    (place->topic.conf.sync_each_append || place->part.replicas_n == 1);
	if (p->error == KAFKA_NONE && waits_for_commit(p) && too_few_replicas(place))
		p->error = KAFKA_NOT_ENOUGH_REPLICAS;	/* trap 41 */
	if (p->error == KAFKA_NONE && !place->topic.internal && is_volume_full(q->w)) {
		p->error = KAFKA_POLICY_VIOLATION;
		p->checked.message = "the broker's volume is full (log.dirs.max.bytes): grow it, or delete records";
	}
	if (p->error == KAFKA_NONE && !place->topic.internal && volume_keeps_room(q->w->env))
		p->error = KAFKA_KAFKA_STORAGE_ERROR;
	if (p->error != KAFKA_NONE)
		note_result(p);
	return p->error == KAFKA_NONE;
}

static void on_big_checked(struct produce_big *b);

/* Off the loop things take a while: the partition is looked up again. */
static bool find_again(struct part_op *p, struct api_place *place)
{
	return find_place(p, STR(""), &p->a.topic_id, place);
}

static void check_next(struct produce *op)
{
	struct req *q = op->q;
	struct api_place place;

	while (op->big && op->big_out < BIG_AT_ONCE) {
		struct part_op *p = op->big;
		struct produce_big *b = op->spare_n > 0 ? op->spare[--op->spare_n] : arena_alloc(&q->arena, sizeof *b);

		op->big = p->next_big;
		if (b && find_again(p, &place)) {
			b->done = on_big_checked;
			op->big_out++;
			produce_check_big(b, q, &place.topic, p->big, p->a.head, &p->a.batch, &p->checked);
			continue;
		}
		if (b)
			op->spare[op->spare_n++] = b;
		else
			p->error = KAFKA_MESSAGE_TOO_LARGE;
		op->appending--;
		if (q->conn)
			q->conn->checking--;
	}
}

static void on_big_checked(struct produce_big *b)
{
	struct part_op *p = (struct part_op *)((char *)b->head - offsetof(struct part_op, a) -
					       offsetof(struct append, head));
	struct produce *op = p->op;
	struct conn *c = op->q->conn;
	struct api_place place;

	op->spare[op->spare_n++] = b;
	op->appending--;
	op->big_out--;
	if (find_again(p, &place))
		begin_append(p, &place);
	if (c)
		c->checking--;
	check_next(op);
	maybe_finish(op);
	if (c)
		conn_resume(c);
}

static void begin_big(struct part_op *p, const struct image_topic *t, struct bytes records)
{
	struct produce *op = p->op;

	p->a.topic_id = t->id;
	p->big = records;
	if (op->big)
		op->last_big->next_big = p;
	else
		op->big = p;
	op->last_big = p;
	op->appending++;
	if (op->q->conn)
		op->q->conn->checking++;
	check_next(op);
}

/* The frame is this request's own, so the batch can be changed in place. */
static struct batch_condition take_condition(const struct req *q, struct bytes records)
{
	if (records.len < BATCH_HEAD || !str_is(q->client_id, purpose_client_id(PURPOSE_SCHEMA_WRITES)))
		return (struct batch_condition){ .offset = -1 };
	return conditional_batch_take((uint8_t *)(uintptr_t)records.p);
}

static void begin_part(struct part_op *p, const struct produce_request_topic_produce_data *t,
		       struct bytes records)
{
	struct req *q = p->op->q;
	struct api_place place;
	struct bytes topic = q->version >= 13 ? (struct bytes){ (const uint8_t *)&t->topic_id, sizeof t->topic_id } :
						(struct bytes){ (const uint8_t *)t->name.p, t->name.len };

	count_add(q->w, COUNT_PRODUCE_REQUESTS, 1);
	p->condition = take_condition(q, records);
	p->position = refusals_position_of(topic, p->index, records);
	p->sent = records.len > 0 ? (uint32_t)records.len : 0;
	if (q->version >= 13 && uuid_is_zero(&t->topic_id)) {
		p->error = KAFKA_UNKNOWN_TOPIC_ID;
		return;
	}
	if (!find_place(p, t->name, q->version >= 13 ? &t->topic_id : NULL, &place))
		return;
	p->error = guard_check_letters(q, &place.topic, records);
	if (p->error != KAFKA_NONE)
		return;
	if (!produce_check(q, &place.topic, records, p->a.head, &p->a.batch, &p->checked))
		begin_big(p, &place.topic, records);
	else
		begin_append(p, &place);
}

/* Transactional data without a transactional id: nobody can be allowed it (trap 45). */
static bool nameless_transaction(const struct produce_request *m)
{
	for (int32_t t = 0; m->transactional_id.len < 0 && t < m->topic_data_n; t++)
		for (int32_t i = 0; i < m->topic_data[t].partition_data_n; i++) {
			struct bytes b = m->topic_data[t].partition_data[i].records;

			if (b.len >= BATCH_HEAD && b.p[BATCH_MAGIC_AT] == 2 &&
			    (be16_get(b.p + BATCH_ATTRIBUTES_AT) & BATCH_TRANSACTIONAL))
				return true;
		}
	return false;
}

static struct produce *make(struct req *q, struct produce_request *m)
{
	struct produce *op = arena_alloc(&q->arena, sizeof *op);
	size_t n = 0;

	for (int32_t t = 0; t < m->topic_data_n; t++)
		n += m->topic_data[t].partition_data_n > 0 ? (size_t)m->topic_data[t].partition_data_n : 0;
	if (!op)
		return NULL;
	*op = (struct produce){ .q = q, .m = m, .n = (uint32_t)n };
	op->parts = arena_array(&q->arena, n + 1, sizeof *op->parts);
	if (!op->parts)
		return NULL;
	struct part_op *p = op->parts;
	for (int32_t t = 0; t < m->topic_data_n; t++)
		for (int32_t i = 0; i < m->topic_data[t].partition_data_n; i++, p++)
			*p = (struct part_op){
				.op = op, .index = m->topic_data[t].partition_data[i].index,
				.base_offset = -1, .append_time_ms = -1, .log_start = -1,
				.leader = -1, .leader_epoch = -1, .known_slot = PART_SLOT_NONE,
			};
	return op;
}

void api_produce(struct req *q)
{
	struct produce_request *m = req_decode(q, &wire_produce_request, sizeof *m);

	if (!m)
		return;
	struct produce *op = make(q, m);
	if (!op) {
		req_close(q);
		return;
	}
	q->op = op;
	op->checking = true;
	bool nameless = nameless_transaction(m);
	struct part_op *p = op->parts;
	for (int32_t t = 0; t < m->topic_data_n; t++)
		for (int32_t i = 0; i < m->topic_data[t].partition_data_n; i++, p++) {
			if (nameless)
				p->error = KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
			else if (m->acks < -1 || m->acks > 1)
				p->error = KAFKA_INVALID_REQUIRED_ACKS;	/* trap 41 */
			else
				begin_part(p, &m->topic_data[t],
					   m->topic_data[t].partition_data[i].records);
		}
	op->checking = false;
	maybe_finish(op);
}
