/*
 * inquiry_transactions.c - names the transaction at a log's last stable offset; see inquiry.h.
 *
 * The leader knows its producer id. Which broker coordinates that is not known, so all are asked for the transactional
 * id, and the one that has it for the time at which it began.
 */
#include "broker/coordinator/health/health.h"
#include "broker/coordinator/health/inquiry.h"

#define TRANSACTIONS_MAX 64		/* in a round */

/* A hanging transaction is older than the one that its coordinator knows of, if that knows of any. */
static void on_described(struct inquiry *inquiry, const struct inquiry_call *call, const void *response)
{
	const struct describe_transactions_response *described = response;
	struct log_transaction *transaction = &((struct log_ends *)call->ctx)->transaction;
	const struct lag_watch *watch = group_health_watch(inquiry->p);

	if (described->transaction_states_n != 1 || described->transaction_states->error_code != 0)
		return;
	const struct describe_transactions_response_transaction_state *state = described->transaction_states;
	int64_t began_ms = watch->now_ms - (watch->wall_ms - state->transaction_start_time_ms);

	if (!str_is(state->transaction_state, "Ongoing") || state->transaction_start_time_ms < 0 ||
	    began_ms > transaction->began_ms)
		return;
	transaction->began_ms = began_ms;
	transaction->is_timed = true;
}

static void on_listed(struct inquiry *inquiry, const struct inquiry_call *call, const void *response)
{
	const struct list_transactions_response *listed = response;
	struct log_ends *ends = call->ctx;

	if (listed->transaction_states_n < 1 || ends->transaction.id)
		return;
	struct str id = listed->transaction_states->transactional_id;
	struct describe_transactions_request request = { .transactional_ids = &id, .transactional_ids_n = 1 };

	ends->transaction.id = mem_strdup(id.p, (size_t)id.len);
	ends->transaction.id_len = id.len;
	inquiry_send(inquiry, &(struct inquiry_call){ call->broker, KAFKA_DESCRIBE_TRANSACTIONS, 0, &request,
						      on_described, ends });
}

static void ask_coordinators(struct inquiry *inquiry, struct log_ends *ends)
{
	struct list_transactions_request request;
	struct image_broker broker;

	wire_init(&wire_list_transactions_request, &request);
	request.producer_id_filters = &ends->transaction.producer_id;
	request.producer_id_filters_n = 1;
	for (uint32_t i = 0; i < image_brokers(inquiry->p->im); i++) {
		image_broker_at(inquiry->p->im, i, &broker);
		inquiry_send(inquiry, &(struct inquiry_call){ broker.id, KAFKA_LIST_TRANSACTIONS, 0, &request,
							      on_listed, ends });
	}
}

static void on_producers(struct inquiry *inquiry, const struct inquiry_call *call, const void *response)
{
	const struct describe_producers_response *described = response;
	struct log_ends *ends = call->ctx;

	if (described->topics_n != 1 || described->topics->partitions_n != 1)
		return;
	const struct describe_producers_response_partition_response *partition = described->topics->partitions;

	for (int32_t i = 0; i < partition->active_producers_n; i++) {
		int64_t first = partition->active_producers[i].current_txn_start_offset;

		if (first < 0 || first > ends->stable)	/* it may have begun below the start of the log */
			continue;
		ends->transaction.producer_id = partition->active_producers[i].producer_id;
		ask_coordinators(inquiry, ends);
		return;
	}
}

static bool needs_name(const struct lag_watch *watch, const struct log_ends *ends)
{
	if (!ends->wants_transaction || ends->stable >= ends->end || ends->transaction.id)
		return false;
	return watch->now_ms - ends->transaction.began_ms >= lag_grace_ms(watch->window_ms);
}

void inquiry_ask_transactions(struct inquiry *inquiry)
{
	struct smap_node *node = NULL;

	for (int asked = 0; asked < TRANSACTIONS_MAX && (node = smap_each(&inquiry->watch->logs, node)) != NULL;) {
		struct log_ends *ends = SMAP_OF(node, struct log_ends, by_key);
		struct image_topic topic;

		if (!needs_name(inquiry->watch, ends))
			continue;
		int32_t leader = inquiry_find_leader(inquiry, &ends->key, &topic);

		if (leader < 0)
			continue;
		struct describe_producers_request_topic_request wanted = { topic.name, &ends->key.partition, 1 };
		struct describe_producers_request request = { .topics = &wanted, .topics_n = 1 };

		asked++;
		inquiry_send(inquiry, &(struct inquiry_call){ leader, KAFKA_DESCRIBE_PRODUCERS, 0, &request,
							      on_producers, ends });
	}
}
