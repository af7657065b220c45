/* api_txn.c - InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn and WriteTxnMarkers as calls (txn_call.h). */
#include "broker/coordinator/api_txn.h"

#include "broker/coordinator/api_group.h"
#include "wire/kafka_error.h"
#include "wire/mirror_gen.h"

/* Other transactions wait behind a request from another broker, so it is not kept as long as a client's. */
#define BROKER_WAIT_US UINT64_C(100000)

typedef struct add_partitions_to_txn_request_add_partitions_to_txn_topic add_topic;
typedef struct add_partitions_to_txn_request_add_partitions_to_txn_transaction add_transaction;
typedef struct add_partitions_to_txn_response_add_partitions_to_txn_topic_result add_topic_result;
typedef struct write_txn_markers_request_writable_txn_marker marker_request;
typedef struct write_txn_markers_response_writable_txn_marker_result marker_result;

/* The calls of a request that names several transactions. */
struct call_set {
	struct greq *q;
	struct txn_call *v;
	int32_t outstanding;
	void (*reply)(struct greq *q, const struct txn_call *v);
};

/* Clients know PRODUCER_FENCED only from a certain version of each API on. */
static int16_t error_for_client(const struct greq *q, int16_t error, int16_t fenced_version)
{
	return error == KAFKA_PRODUCER_FENCED && q->version < fenced_version ? KAFKA_INVALID_PRODUCER_EPOCH : error;
}

/* Copies the call into the request's arena and submits it. */
static void submit_for_client(struct greq *q, const struct txn_call *call)
{
	struct txn_call *kept = api_room(q, 1, sizeof *kept);

	if (q->full) {
		groups_close(q);
		return;
	}
	*kept = *call;
	kept->owner = q;
	kept->wait_us = TXN_CLIENT_WAIT_US;
	if (kept->id.len <= 0)		/* on any broker, as in Kafka */
		txn_call_fail(kept, KAFKA_INVALID_REQUEST);
	else
		txn_submit(q->p, kept);
}

/* ---- InitProducerId, AddOffsetsToTxn, EndTxn ---- */

static void on_initialized(struct txn_call *call)
{
	struct greq *q = call->owner;
	struct init_producer_id_response response;

	wire_init(&wire_init_producer_id_response, &response);
	response.error_code = error_for_client(q, call->result.error, 4);
	response.producer_id = call->result.producer.id;
	response.producer_epoch = call->result.producer.epoch;
	api_answer(q, &response);
}

static void init_producer_id(struct greq *q)
{
	const struct init_producer_id_request *m = q->msg;

	submit_for_client(q, &(struct txn_call){
		.kind = TXN_CALL_INIT, .id = m->transactional_id, .producer = { m->producer_id, m->producer_epoch },
		.timeout_ms = m->transaction_timeout_ms, .done = on_initialized,
	});
}

static void on_offsets_added(struct txn_call *call)
{
	struct greq *q = call->owner;
	struct add_offsets_to_txn_response response = { .error_code = error_for_client(q, call->result.error, 2) };

	api_answer(q, &response);
}

static void add_offsets(struct greq *q)
{
	const struct add_offsets_to_txn_request *m = q->msg;
	struct txn_partition *partition = api_room(q, 1, sizeof *partition);

	if (partition)
		*partition = (struct txn_partition){
			.topic = str_of(q->p->groups.ops->topic),
			.partition = coordinator_shard(&q->p->groups, m->group_id)->partition,
		};
	submit_for_client(q, &(struct txn_call){
		.kind = TXN_CALL_ADD, .id = m->transactional_id, .producer = { m->producer_id, m->producer_epoch },
		.partitions = partition, .partitions_n = 1, .done = on_offsets_added,
	});
}

static void on_ended(struct txn_call *call)
{
	struct greq *q = call->owner;
	struct end_txn_response response = {
		.error_code = error_for_client(q, call->result.error, 2),
		.producer_id = call->result.producer.id, .producer_epoch = call->result.producer.epoch,
	};

	api_answer(q, &response);
}

static void end_transaction(struct greq *q)
{
	const struct end_txn_request *m = q->msg;

	submit_for_client(q, &(struct txn_call){
		.kind = TXN_CALL_END, .id = m->transactional_id, .producer = { m->producer_id, m->producer_epoch },
		.version = q->version >= 5 ? 2 : 0, .commit = m->committed, .done = on_ended,
	});
}

/* ---- requests with several transactions ---- */

static void end_call(struct call_set *set)
{
	if (--set->outstanding == 0)
		set->reply(set->q, set->v);
}

static void on_call_done(struct txn_call *call)
{
	end_call(call->owner);
}

/* The set counts one call more, which the caller ends when it has started the others. NULL: the arena is full. */
static struct call_set *new_call_set(struct greq *q, int32_t n, void (*reply)(struct greq *, const struct txn_call *))
{
	struct call_set *set = api_room(q, 1, sizeof *set);
	struct txn_call *v = api_room(q, n, sizeof *v);

	if (!set || !v)
		return NULL;
	*set = (struct call_set){ .q = q, .v = v, .outstanding = n + 1, .reply = reply };
	for (int32_t i = 0; i < n; i++)
		v[i] = (struct txn_call){ .owner = set, .done = on_call_done };
	return set;
}

/* Appends one topic's partitions to the call. *cap is the capacity of its array. */
static void append_partitions(struct greq *q, struct txn_call *call, int32_t *cap, struct str topic,
			      const int32_t *partitions, int32_t n)
{
	for (int32_t i = 0; i < n && !q->full; i++) {
		call->partitions = api_grown(q, call->partitions, call->partitions_n, cap, sizeof *call->partitions);
		if (call->partitions)
			call->partitions[call->partitions_n++] = (struct txn_partition){ topic, partitions[i], 0 };
	}
}

/* ---- AddPartitionsToTxn ---- */

/* Before version 4 a request has one transaction, in fields of its own. */
static add_transaction transaction_at(const struct greq *q, int32_t idx)
{
	const struct add_partitions_to_txn_request *m = q->msg;

	if (q->version >= 4)
		return m->transactions[idx];
	return (add_transaction){
		.transactional_id = m->v3_and_below_transactional_id, .producer_id = m->v3_and_below_producer_id,
		.producer_epoch = m->v3_and_below_producer_epoch, .topics = m->v3_and_below_topics,
		.topics_n = m->v3_and_below_topics_n,
	};
}

static int32_t transaction_count(const struct greq *q)
{
	return q->version >= 4 ? ((const struct add_partitions_to_txn_request *)q->msg)->transactions_n : 1;
}

static add_topic_result *topic_results(struct greq *q, const add_transaction *t, const struct txn_partition *result)
{
	add_topic_result *v = api_room(q, t->topics_n, sizeof *v);

	for (int32_t i = 0; v && i < t->topics_n; i++) {
		v[i].name = t->topics[i].name;
		v[i].results_by_partition = api_room(q, t->topics[i].partitions_n, sizeof *v[i].results_by_partition);
		v[i].results_by_partition_n = t->topics[i].partitions_n;
		for (int32_t k = 0; !q->full && k < t->topics[i].partitions_n; k++, result++) {
			v[i].results_by_partition[k].partition_index = result->partition;
			v[i].results_by_partition[k].partition_error_code = error_for_client(q, result->error, 2);
		}
	}
	return v;
}

static void reply_add_partitions(struct greq *q, const struct txn_call *calls)
{
	const struct add_partitions_to_txn_request *m = q->msg;
	struct add_partitions_to_txn_response response;

	wire_init(&wire_add_partitions_to_txn_response, &response);
	response.results_by_transaction_n = q->version >= 4 ? transaction_count(q) : 0;
	response.results_by_transaction = api_room(q, transaction_count(q), sizeof *response.results_by_transaction);
	for (int32_t i = 0; !q->full && i < transaction_count(q); i++) {
		add_transaction t = transaction_at(q, i);
		add_topic_result *topics = topic_results(q, &t, calls[i].partitions);

		if (q->version >= 4) {
			response.results_by_transaction[i].transactional_id = t.transactional_id;
			response.results_by_transaction[i].topic_results = topics;
			response.results_by_transaction[i].topic_results_n = t.topics_n;
			response.results_by_transaction[i].coordinator_epoch =
				m->with_coordinator_epoch ? calls[i].coordinator_epoch : -1;
		} else {
			response.results_by_topic_v3_and_below = topics;
			response.results_by_topic_v3_and_below_n = t.topics_n;
		}
	}
	api_answer(q, &response);
}

static int16_t partition_error(const struct greq *q, const struct txn_partition *tp)
{
	struct image_topic topic;

	if (!q->p->im || !image_topic_by_name(q->p->im, tp->topic, &topic) || tp->partition < 0 ||
	    tp->partition >= topic.partitions)
		return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
	if (topic.internal && (q->version < 4 || !str_is(tp->topic, q->p->groups.ops->topic)))
		return KAFKA_TOPIC_AUTHORIZATION_FAILED;
	if (topic_is_restoring(topic.mirror) || topic.is_closing)
		return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;	/* which clients retry */
	return mirror_is_read_only(topic.mirror) ? KAFKA_POLICY_VIOLATION : KAFKA_NONE;
}

/* One partition that cannot be added fails them all. */
static bool check_partitions(const struct greq *q, struct txn_call *call)
{
	bool valid = true;

	for (int32_t i = 0; i < call->partitions_n; i++) {
		call->partitions[i].error = partition_error(q, &call->partitions[i]);
		valid &= call->partitions[i].error == KAFKA_NONE;
	}
	for (int32_t i = 0; !valid && i < call->partitions_n; i++)
		if (call->partitions[i].error == KAFKA_NONE)
			call->partitions[i].error = KAFKA_OPERATION_NOT_ATTEMPTED;
	return valid;
}

static void add_partitions(struct greq *q)
{
	int32_t n = transaction_count(q);
	struct call_set *set = new_call_set(q, n, reply_add_partitions);

	for (int32_t i = 0; set && i < n; i++) {
		add_transaction t = transaction_at(q, i);
		struct txn_call *call = &set->v[i];
		int32_t cap = 0;

		call->kind = t.verify_only ? TXN_CALL_VERIFY : TXN_CALL_ADD;
		call->id = t.transactional_id;
		call->producer = (struct txn_producer){ t.producer_id, t.producer_epoch };
		call->version = q->version >= 4 ? 2 : 0;
		call->wait_us = q->version >= 4 && !q->internal ? BROKER_WAIT_US : TXN_CLIENT_WAIT_US;
		for (int32_t k = 0; k < t.topics_n; k++)
			append_partitions(q, call, &cap, t.topics[k].name, t.topics[k].partitions,
					  t.topics[k].partitions_n);
	}
	if (!set || q->full) {
		groups_close(q);
		return;
	}
	for (int32_t i = 0; i < n; i++) {
		if (!check_partitions(q, &set->v[i]))
			end_call(set);
		else if (q->internal)	/* workers cannot reach other brokers themselves */
			txn_submit_routed(q->p, &set->v[i]);
		else
			txn_submit(q->p, &set->v[i]);
	}
	end_call(set);
}

/* ---- WriteTxnMarkers ---- */

static void fill_marker_result(struct greq *q, const marker_request *marker, const struct txn_partition *result,
			       marker_result *ret)
{
	ret->producer_id = marker->producer_id;
	ret->topics = api_room(q, marker->topics_n, sizeof *ret->topics);
	ret->topics_n = marker->topics_n;
	for (int32_t i = 0; !q->full && i < marker->topics_n; i++) {
		int32_t n = marker->topics[i].partition_indexes_n;

		ret->topics[i].name = marker->topics[i].name;
		ret->topics[i].partitions = api_room(q, n, sizeof *ret->topics[i].partitions);
		ret->topics[i].partitions_n = n;
		for (int32_t k = 0; !q->full && k < n; k++, result++) {
			ret->topics[i].partitions[k].partition_index = result->partition;
			ret->topics[i].partitions[k].error_code = result->error;
		}
	}
}

static void reply_write_markers(struct greq *q, const struct txn_call *calls)
{
	const struct write_txn_markers_request *m = q->msg;
	struct write_txn_markers_response response = { .markers_n = m->markers_n };

	response.markers = api_room(q, m->markers_n, sizeof *response.markers);
	for (int32_t i = 0; !q->full && i < m->markers_n; i++)
		fill_marker_result(q, &m->markers[i], calls[i].partitions, &response.markers[i]);
	api_answer(q, &response);
}

static void write_markers(struct greq *q)
{
	const struct write_txn_markers_request *m = q->msg;
	int32_t n = m->markers_n;
	struct call_set *set = new_call_set(q, n, reply_write_markers);

	for (int32_t i = 0; set && i < n; i++) {
		const marker_request *marker = &m->markers[i];
		struct txn_call *call = &set->v[i];
		int32_t cap = 0;

		call->kind = TXN_CALL_MARKERS;
		call->producer = (struct txn_producer){ marker->producer_id, marker->producer_epoch };
		call->version = (int16_t)(marker->transaction_version >= 2 ? 2 : 0);
		call->commit = marker->transaction_result;
		call->coordinator_epoch = marker->coordinator_epoch;
		for (int32_t k = 0; k < marker->topics_n; k++)
			append_partitions(q, call, &cap, marker->topics[k].name, marker->topics[k].partition_indexes,
					  marker->topics[k].partition_indexes_n);
	}
	if (!set || q->full) {
		groups_close(q);
		return;
	}
	for (int32_t i = 0; i < n; i++)
		txn_markers_write(q->p, &set->v[i]);
	end_call(set);
}

bool api_txn_begin(struct greq *q)
{
	switch (q->api->key) {
	case KAFKA_INIT_PRODUCER_ID:
		init_producer_id(q);
		return true;
	case KAFKA_ADD_PARTITIONS_TO_TXN:
		add_partitions(q);
		return true;
	case KAFKA_ADD_OFFSETS_TO_TXN:
		add_offsets(q);
		return true;
	case KAFKA_END_TXN:
		end_transaction(q);
		return true;
	case KAFKA_DESCRIBE_TOPIC_USERS:
		api_describe_topic_users(q);
		return true;
	case KAFKA_WRITE_TXN_MARKERS:
		write_markers(q);
		return true;
	case KAFKA_TXN_OFFSET_COMMIT:
		api_txn_commit_begin(q);
		return true;
	case KAFKA_DESCRIBE_TRANSACTIONS:
		api_describe_transactions(q);
		return true;
	case KAFKA_LIST_TRANSACTIONS:
		api_list_transactions(q);
		return true;
	default:
		return false;
	}
}
