/* cluster_admin.c - see cluster_admin.h. */
#include "cluster_admin.h"

#include <time.h>
#include <unistd.h>

#include "base/array.h"
#include "base/plural.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define IDS_TEXT_MAX (META_REPLICAS_MAX * 12)

static json_t *ids_to_json(const struct meta_ids *ids)
{
	json_t *list = json_array();

	for (int32_t i = 0; i < ids->n; i++)
		json_array_append_new(list, json_integer(ids->v[i]));
	return list;
}

/* *ret_response: NULL if the call failed and that can be tolerated; valid until the next call. */
static int make_call(struct kc *k, const struct survey_call *call, const void **ret_response)
{
	const struct kafka_api *api = kafka_api(call->key);

	*ret_response = NULL;
	if (kc_version(k, call->key, call->version) != call->version)
		return kc_fail(k, api->name, E_VERSION);
	sleep(call->delay_ms / 1000);
	usleep(call->delay_ms % 1000 * 1000);
	arena_reset(kc_arena(k));
	void *response = arena_alloc(kc_arena(k), api->response->size);
	int err = kc_call(k, call->broker ? call->broker->id : KC_ANY, call->key, call->version, call->request,
			  response);

	if (err == OK)
		*ret_response = response;
	return call->broker || kc_again(k, err, KAFKA_NONE) || err == OK ? CLI_OK : kc_fail(k, api->name, err);
}

int cluster_survey(struct kc *k, bool with_sizes, struct survey *ret)
{
	struct survey_call call;
	const void *response;

	survey_init(ret, with_sizes);
	while (survey_next(ret, &call)) {
		int status = make_call(k, &call, &response);

		if (status != CLI_OK)
			return status;
		if (!survey_take(ret, response)) {
			cli_error(ret->error, NULL, NULL);
			return CLI_FAILED;
		}
	}
	return CLI_OK;
}

static const char *format_ids(char text[IDS_TEXT_MAX], const struct meta_ids *ids)
{
	int at = 0;

	text[0] = 0;
	for (int32_t i = 0; i < ids->n; i++)
		at += snprintf(text + at, (size_t)(IDS_TEXT_MAX - at), "%s%d", i ? "," : "", ids->v[i]);
	return text;
}

static void print_plan_table(const struct rebalance_progress *p)
{
	static const char *const heads[] = { "TOPIC", "PARTITION", "FROM", "TO", ">COPY", "REASON" };
	struct cli_table *t = cli_table_new(p->loads ? 6 : 5, heads);
	char ids[IDS_TEXT_MAX], size[SIZE_TEXT_MAX], reason[BALANCE_REASON_MAX];

	for (const struct rebalance_move *m = p->moves; m < array_end(p->moves, p->moves_n); m++) {
		cli_table_cell(t, "%.*s", (int)m->partition->topic.len, m->partition->topic.p);
		cli_table_cell(t, "%d", m->partition->index);
		cli_table_cell(t, "%s", format_ids(ids, &m->partition->replicas));
		cli_table_cell(t, "%s", format_ids(ids, &m->target));
		cli_table_cell(t, "%s", format_size(size, (int64_t)m->bytes));
		if (m->reason)
			cli_table_cell(t, "%s", balance_explain(m->reason, reason));
	}
	cli_table_print(t, stdout);
}

static void print_loads(const struct rebalance_progress *p)
{
	static const char *const heads[] = {
		"BROKER",
		">CLIENTS/S",
		">AFTER",
		">WRITES/S",
		">AFTER",
		">LOGS",
		">AFTER",
	};
	struct cli_table *t = cli_table_new(1 + 2 * BALANCE_MEASURES, heads);
	char size[SIZE_TEXT_MAX];

	for (uint32_t i = 0; i < p->survey->brokers_n; i++) {
		cli_table_cell(t, "%d", p->survey->brokers[i].id);
		for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++) {
			cli_table_cell(t, "%s", format_size(size, (int64_t)p->loads[i].before[m]));
			cli_table_cell(t, "%s", format_size(size, (int64_t)p->loads[i].after[m]));
		}
	}
	cli_table_print(t, stdout);
	putchar('\n');
}

static json_t *load_to_json(const uint64_t *load)
{
	return json_pack("{sI sI sI}", "client_bytes_per_second", (json_int_t)load[BALANCE_CLIENTS],
			 "written_bytes_per_second", (json_int_t)load[BALANCE_WRITES],
			 "log_bytes", (json_int_t)load[BALANCE_BYTES]);
}

/* NULL unless the plan is by load. */
static json_t *loads_to_json(const struct rebalance_progress *p)
{
	json_t *brokers = p->loads ? json_array() : NULL;

	for (uint32_t i = 0; brokers && i < p->survey->brokers_n; i++)
		json_array_append_new(brokers, json_pack("{si sb so so}", "id", (int)p->survey->brokers[i].id,
			"reports_traffic", p->survey->brokers[i].measured_ms > 0,
			"before", load_to_json(p->loads[i].before), "after", load_to_json(p->loads[i].after)));
	return brokers;
}

static void warn_of_gaps(const struct rebalance_progress *p)
{
	for (uint32_t i = 0; i < p->survey->brokers_n; i++) {
		const struct survey_broker *broker = &p->survey->brokers[i];

		if (broker->role == BROKER_SPARE)
			continue;
		if (!broker->alive)
			fprintf(stderr, "warning: broker %d is down, so its partitions will not be moved\n",
				broker->id);
		else if (broker->measured_ms <= 0)
			fprintf(stderr, "warning: broker %d reports no traffic, so the plan is based on size alone\n",
				broker->id);
	}
}

static const char *explain_empty_plan(const struct rebalance_progress *p)
{
	for (uint32_t i = 0; p->loads && i < p->survey->brokers_n; i++)
		if (p->loads[i].is_filling)
			return "nothing to move: a disk is filling, but no other broker can take its replicas";
	for (uint32_t i = 0; p->loads && i < p->survey->brokers_n; i++)
		if (p->loads[i].skewed)
			return "nothing to move: the load is uneven, but no move would help";
	return "nothing to move";
}

static void print_result(const struct cli *c, const struct rebalance_progress *p, bool dry_run)
{
	char size[SIZE_TEXT_MAX], reason[BALANCE_REASON_MAX];

	if (p->loads)
		warn_of_gaps(p);
	if (p->loads && !cli_json(c))
		print_loads(p);
	if (cli_json(c)) {
		json_t *moves = json_array();

		for (const struct rebalance_move *m = p->moves; m < array_end(p->moves, p->moves_n); m++)
			json_array_append_new(moves, json_pack("{so si so so sI ss*}",
				"topic", str_to_json(m->partition->topic), "partition", (int)m->partition->index,
				"from", ids_to_json(&m->partition->replicas), "to", ids_to_json(&m->target),
				"bytes", (json_int_t)m->bytes,
				"reason", m->reason ? balance_explain(m->reason, reason) : NULL));
		cli_print_json(json_pack("{sb sI so so*}", "dry_run", dry_run, "bytes", (json_int_t)p->bytes, "moves",
					 moves, "brokers", loads_to_json(p)),
			       JSON_INDENT(2));
	} else if (p->moves_n == 0) {
		puts(explain_empty_plan(p));
	} else {
		if (dry_run)
			print_plan_table(p);
		printf("%s %u partition%s, copying %s\n", dry_run ? "would reassign" : "reassigned", p->moves_n,
		       plural_ending(p->moves_n), format_size(size, (int64_t)p->bytes));
	}
}

static void print_progress(const struct rebalance_progress *p)
{
	char done[SIZE_TEXT_MAX], all[SIZE_TEXT_MAX];

	if (p->obstacle[0])
		fprintf(stderr, "%s\n", p->obstacle);
	else if (p->awaited > 0)
		fprintf(stderr, "waiting for %u reassignments that are under way\n", p->awaited);
	else if (p->moves_n > 0)
		fprintf(stderr, "%u of %u partitions, %s of %s\n", p->moves_done, p->moves_n,
			format_size(done, (int64_t)p->bytes_done), format_size(all, (int64_t)p->bytes));
}

int cluster_rebalance(struct kc *k, const struct cli *c, const struct rebalance_options *options)
{
	struct rebalance *r = rebalance_new(options);
	time_t shown = time(NULL);
	struct survey_call call;
	const void *response;
	int status = CLI_OK;

	if (options->measure_ms > 0)
		fprintf(stderr, "measuring the traffic for %u s\n", options->measure_ms / 1000);
	while (rebalance_next(r, &call) && (status = make_call(k, &call, &response)) == CLI_OK) {
		rebalance_take(r, response);
		if (time(NULL) - shown >= 2) {
			shown = time(NULL);
			print_progress(rebalance_progress(r));
		}
	}
	if (status == CLI_OK && rebalance_error(r)) {
		cli_error(rebalance_error(r), NULL, "See `moldau brokers list` and `moldau health`.");
		status = CLI_FAILED;
	} else if (status == CLI_OK) {
		print_result(c, rebalance_progress(r), options->dry_run);
	} else if (rebalance_progress(r)->moves_n > 0) {
		fputs("Reassignments that have started will continue. Run the command again to start the rest.\n",
		      stderr);
	}
	rebalance_free(r);
	return status;
}
