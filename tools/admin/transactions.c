/* transactions.c - moldau transactions list | describe | terminate. See man/moldau-transactions.1. */
#include "base/array.h"
#include "base/minmax.h"
#include "base/vector.h"
#include "tools/command.h"
#include "tools/route.h"
#include "transactions.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define IDS_MAX 63			/* cli.h: words of a command line */

typedef struct describe_transactions_response_transaction_state described_transaction;

/* options: moldau-transactions.1 */
static const struct cli_option options[] = {
	{ "state", true, "STATE", "list: only ids in this state, such as Ongoing" },
	{ "partition", true, "N", "producers, hanging, abort: only this partition of the topic" },
	{ "older-than", true, "SECONDS", "hanging: only transactions without a write for this long (default 900)" },
	{ "start-offset", true, "N", "abort: the first offset of the transaction, as shown by \"hanging\"" },
	CLI_COMMON
};

void transactions_print(const struct cli *c, struct cli_table *table, json_t *array)
{
	if (cli_json(c)) {
		cli_print_json(array, JSON_INDENT(2));
		cli_table_free(table);
	} else {
		json_decref(array);
		cli_table_print(table, stdout);
	}
}

int64_t transactions_age_seconds(int64_t since_ms)
{
	int64_t age = (int64_t)time(NULL) - since_ms / 1000;

	return max(age, 0);
}

static json_t *object_with_id(const char *id)
{
	json_t *object = json_object();

	cli_json_bytes(object, "transactional_id", (const uint8_t *)id, (int32_t)strlen(id));
	return object;
}

/* ---- list ---- */

static char *copy_text(struct str text)
{
	return mem_strdup(text.len > 0 ? text.p : "", (size_t)max(text.len, 0));
}

struct listing {
	struct transaction_list *list;
	const char *state;
};

static void reset_listing(void *user)
{
	struct listing *listing = user;

	transactions_list_release(listing->list);
	*listing->list = (struct transaction_list){ 0 };
}

static int add_to_listing(void *user, int32_t broker, const void *message)
{
	const struct list_transactions_response *response = message;
	struct listing *listing = user;
	struct transaction_list *list = listing->list;

	if (response->unknown_state_filters_n > 0) {
		cli_error("there is no such transaction state", listing->state,
			  "Use Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort.");
		return CLI_USAGE;
	}
	vector_resize(list->v, list->n + (size_t)response->transaction_states_n + 1);
	for (int32_t i = 0; i < response->transaction_states_n; i++)
		list->v[list->n++] = (struct listed_transaction){
			.id = copy_text(response->transaction_states[i].transactional_id),
			.state = copy_text(response->transaction_states[i].transaction_state),
			.producer_id = response->transaction_states[i].producer_id, .coordinator = broker,
		};
	return CLI_OK;
}

static int by_id(const void *a, const void *b)
{
	return strcmp(((const struct listed_transaction *)a)->id, ((const struct listed_transaction *)b)->id);
}

int transactions_list_all(struct kc *k, const char *state, struct transaction_list *ret)
{
	struct str filter = str_of(state);
	struct list_transactions_request request;
	struct list_transactions_response response;
	struct listing listing = { ret, state };

	wire_init(&wire_list_transactions_request, &request);
	request.state_filters = &filter;
	request.state_filters_n = state != NULL;
	int status = route_call_all(k, &(struct route_broadcast){ .subject = "transactions",
								  .key = KAFKA_LIST_TRANSACTIONS,
								  .request = &request,
								  .response = &response,
								  .take = add_to_listing,
								  .reset = reset_listing,
								  .user = &listing });

	if (ret->n > 1)
		qsort(ret->v, ret->n, sizeof *ret->v, by_id);
	return status;
}

void transactions_list_release(struct transaction_list *list)
{
	for (size_t i = 0; i < list->n; i++) {
		mem_free(list->v[i].id);
		mem_free(list->v[i].state);
	}
	mem_free(list->v);
}

static int list(struct kc *k, const struct cli *c)
{
	static const char *const heads[] = { "TRANSACTIONAL-ID", "STATE", ">PRODUCER-ID", ">COORDINATOR" };
	struct transaction_list all = { 0 };
	int status = transactions_list_all(k, cli_value(c, "state", NULL), &all);

	if (status == CLI_OK) {
		struct cli_table *table = cli_table_new(4, heads);
		json_t *array = json_array();

		for (const struct listed_transaction *t = all.v; t < array_end(all.v, all.n); t++) {
			json_t *object = object_with_id(t->id);

			cli_table_cell(table, "%s", t->id);
			cli_table_cell(table, "%s", t->state);
			cli_table_cell(table, "%lld", (long long)t->producer_id);
			cli_table_cell(table, "%d", t->coordinator);
			json_object_update_new(object, json_pack("{ss sI si}", "state", t->state, "producer_id",
								 (json_int_t)t->producer_id, "coordinator",
								 (int)t->coordinator));
			json_array_append_new(array, object);
		}
		transactions_print(c, table, array);
	}
	transactions_list_release(&all);
	return status;
}

/* ---- describe ---- */

int transactions_describe(struct kc *k, const char *id, int32_t *ret_coordinator, const described_transaction **ret)
{
	static const described_transaction unknown = { .error_code = KAFKA_TRANSACTIONAL_ID_NOT_FOUND };
	struct str wanted = str_of(id);
	struct describe_transactions_request request = { .transactional_ids = &wanted, .transactional_ids_n = 1 };
	struct describe_transactions_response response;
	struct kafka_route route = route_to_transaction(id);
	int16_t code;
	int err = route_call(k, &route, KAFKA_DESCRIBE_TRANSACTIONS, 0, &request, &response, &code);

	if (err == OK && code == 0 && response.transaction_states_n != 1)
		err = E_BAD;
	*ret_coordinator = route.node;
	*ret = err == OK && response.transaction_states_n == 1 ? response.transaction_states : &unknown;
	if (err != OK)
		return kc_fail(k, "cannot describe the transaction", err);
	return code && code != KAFKA_TRANSACTIONAL_ID_NOT_FOUND ? kc_refused(id, code, STR_NULL) : CLI_OK;
}

/* The same, but an unknown id is an error. */
static int describe_known(struct kc *k, const char *id, int32_t *ret_coordinator, const described_transaction **ret)
{
	int status = transactions_describe(k, id, ret_coordinator, ret);

	return status == CLI_OK && (*ret)->error_code ? kc_refused(id, (*ret)->error_code, STR_NULL) : status;
}

static json_t *partitions_of(const described_transaction *t, struct buf *ret_text)
{
	json_t *array = json_array();

	for (int32_t i = 0; i < t->topics_n; i++)
		for (int32_t p = 0; p < t->topics[i].partitions_n; p++) {
			struct str topic = t->topics[i].topic;
			char number[16];
			int len = snprintf(number, sizeof number, "-%d", t->topics[i].partitions[p]);

			buf_put(ret_text, ",", ret_text->len > 0);
			buf_put(ret_text, topic.p, (size_t)topic.len);
			buf_put(ret_text, number, (size_t)len);
			json_array_append_new(array, json_pack("{ss# si}", "topic", topic.p, (int)topic.len,
							       "partition", (int)t->topics[i].partitions[p]));
		}
	if (ret_text->len == 0)
		buf_put(ret_text, "-", 1);
	return array;
}

static void show_transaction(const char *id, int32_t coordinator, const described_transaction *t,
			     struct cli_table *table, json_t *array)
{
	json_t *object = object_with_id(id);
	struct buf text;

	buf_init(&text, INT32_MAX);
	json_object_update_new(object, json_pack("{ss# sI si si si sI so}",
		"state", t->transaction_state.p, (int)t->transaction_state.len,
		"producer_id", (json_int_t)t->producer_id, "producer_epoch", (int)t->producer_epoch,
		"coordinator", (int)coordinator, "timeout_ms", (int)t->transaction_timeout_ms,
		"start_time_ms", (json_int_t)t->transaction_start_time_ms,
		"partitions", partitions_of(t, &text)));
	json_array_append_new(array, object);
	cli_table_cell(table, "%s", id);
	cli_table_cell(table, "%.*s", (int)t->transaction_state.len, t->transaction_state.p);
	cli_table_cell(table, "%lld", (long long)t->producer_id);
	cli_table_cell(table, "%d", t->producer_epoch);
	cli_table_cell(table, "%d", coordinator);
	cli_table_cell(table, "%d", t->transaction_timeout_ms);
	if (t->topics_n > 0)
		cli_table_cell(table, "%lld", (long long)transactions_age_seconds(t->transaction_start_time_ms));
	else
		cli_table_cell(table, "-");
	cli_table_cell(table, "%.*s", (int)text.len, (const char *)text.p);
	buf_release(&text);
}

static int describe(struct kc *k, const struct cli *c)
{
	static const char *const heads[] = { "TRANSACTIONAL-ID", "STATE", ">PRODUCER-ID", ">EPOCH", ">COORDINATOR",
					     ">TIMEOUT-MS", ">OPEN-SECONDS", "PARTITIONS" };
	struct cli_table *table = cli_table_new(8, heads);
	json_t *array = json_array();
	int status = CLI_OK;

	for (int i = 1; i < c->n_args && status != CLI_UNREACHABLE; i++) {
		const described_transaction *t;
		int32_t coordinator;
		int one = describe_known(k, c->args[i], &coordinator, &t);

		if (one == CLI_OK)
			show_transaction(c->args[i], coordinator, t, table, array);
		else
			status = one;
	}
	if (cli_table_rows(table) > 0) {
		transactions_print(c, table, array);
	} else {
		cli_table_free(table);
		json_decref(array);
	}
	return status;
}

/* ---- terminate ---- */

/* Becomes the id's next producer, which aborts its open transaction and fences the present producer. */
static int terminate(struct kc *k, const struct cli *c)
{
	const char *id = c->args[1];
	const described_transaction *t;
	struct init_producer_id_request request;
	struct init_producer_id_response response = { 0 };
	int32_t coordinator;
	int16_t code;
	int status = describe_known(k, id, &coordinator, &t);

	if (status != CLI_OK)
		return status;
	wire_init(&wire_init_producer_id_request, &request);
	request.transactional_id = str_of(id);
	request.transaction_timeout_ms = t->transaction_timeout_ms;
	struct kafka_route route = route_to_transaction(id);
	int err = route_call(k, &route, KAFKA_INIT_PRODUCER_ID, 4, &request, &response, &code);

	if (err != OK)
		return kc_fail(k, "cannot terminate the transaction", err);
	if (code)
		return kc_refused(id, code, STR_NULL);
	if (cli_json(c)) {
		json_t *object = object_with_id(id);

		json_object_set_new(object, "producer_epoch", json_integer(response.producer_epoch));
		cli_print_json(object, JSON_COMPACT);
	} else {
		printable_line(stdout, "fenced the producer of %s; it has no open transaction now", id);
	}
	return CLI_OK;
}

static const struct cli_verb verbs[] = {
	{ "list", 0, 0, "", "list transactional IDs and their states" },
	{ "describe", 1, IDS_MAX, "ID...", "show a transaction's state and partitions" },
	{ "terminate", 1, 1, "ID", "abort a producer's open transaction, and fence the producer" },
	{ "producers", 1, 1, "TOPIC", "list the active producers of a topic" },
	{ "hanging", 0, 1, "[TOPIC]", "find transactions that block read_committed consumers" },
	{ "abort", 1, 1, "TOPIC --partition N --start-offset N", "abort a hanging transaction in one partition" },
};

static int run_transactions_command(const struct cli *c)
{
	static int (*const run[])(struct kc *k, const struct cli *c) = {
		list, describe, terminate, transactions_producers, transactions_hanging, transactions_abort,
	};

	if (run[c->verb] == transactions_abort && !(cli_has(c, "partition") && cli_has(c, "start-offset"))) {
		cli_error("abort needs --partition and --start-offset", NULL,
			  "`moldau transactions hanging` shows both.");
		return CLI_USAGE;
	}
	struct kc *k = kc_open(c);

	if (!k)
		return CLI_UNREACHABLE;
	int status = run[c->verb](k, c);

	kc_close(k);
	return status;
}

const struct cli_command cmd_transactions = {
	.name = "transactions",
	.summary = "inspect transactions, and abort hanging ones",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples = "  moldau transactions list --state Ongoing\n"
		    "  moldau transactions hanging\n"
		    "  moldau transactions abort orders --partition 3 --start-offset 1200\n",
	.run = run_transactions_command,
};
