/* brokers.c - moldau brokers list | drain | unregister | accept-loss. man/moldau-brokers.1 */
#include "base/array.h"
#include "base/conf.h"
#include "cluster_admin.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define BROKERS_MAX 63			/* cli.h: words of a line */
#define ELECTION_UNCLEAN 1

/* options: moldau-brokers.1 */
static const struct cli_option options[] = {
	{ "dry-run", false, NULL, "drain, accept-loss: print what would be done and change nothing" },
	CLI_COMMON
};

struct command {
	struct kc *client;
	const struct cli *cli;
	struct survey survey;
	int32_t ids[BROKERS_MAX];	/* the arguments */
	uint32_t ids_n;
};

static json_t *size_to_json(int64_t bytes)
{
	return bytes < 0 ? json_null() : json_integer(bytes);
}

static json_t *broker_to_json(const struct survey_broker *b)
{
	return json_pack("{si so so so sb si si so so}", "id", (int)b->id, "host", str_to_json(b->host),
			 "port", b->host.len < 0 ? json_null() : json_integer(b->port), "rack", str_to_json(b->rack),
			 "alive", b->alive, "replicas", (int)b->replicas, "leaders", (int)b->leaders,
			 "bytes", size_to_json(b->bytes), "free_bytes", size_to_json(b->free_bytes));
}

static int list_brokers(struct command *x)
{
	const struct survey_broker *end = array_end(x->survey.brokers, x->survey.brokers_n);
	char size[SIZE_TEXT_MAX];

	if (cli_json(x->cli)) {
		json_t *all = json_array();

		for (const struct survey_broker *b = x->survey.brokers; b < end; b++)
			json_array_append_new(all, broker_to_json(b));
		cli_print_json(all, JSON_INDENT(2));
		return CLI_OK;
	}
	struct cli_table *t = cli_table_new(8, (const char *const[]){ "ID", "ADDRESS", "ZONE", "STATE", "REPLICAS",
								      "LEADERS", ">SIZE", ">FREE" });
	for (const struct survey_broker *b = x->survey.brokers; b < end; b++) {
		cli_table_cell(t, "%d", b->id);
		cli_table_cell(t, b->host.len < 0 ? "-" : "%.*s:%u", (int)b->host.len, b->host.p, b->port);
		cli_table_cell(t, b->rack.len < 0 ? "-" : "%.*s", (int)b->rack.len, b->rack.p);
		cli_table_cell(t, "%s", b->alive ? "alive" : "down");
		cli_table_cell(t, "%u", b->replicas);
		cli_table_cell(t, "%u", b->leaders);
		cli_table_cell(t, "%s", format_size(size, b->bytes));
		cli_table_cell(t, "%s", format_size(size, b->free_bytes));
	}
	cli_table_print(t, stdout);
	return CLI_OK;
}

static int drain_brokers(struct command *x)
{
	struct rebalance_options how = { .dry_run = cli_has(x->cli, "dry-run"), .drained = x->ids,
					 .drained_n = x->ids_n };

	return cluster_rebalance(x->client, x->cli, &how);
}

static int unregister_broker(struct command *x)
{
	struct unregister_broker_request q = { .broker_id = x->ids[0] };
	struct unregister_broker_response r;
	int err = kc_call(x->client, KC_ANY, KAFKA_UNREGISTER_BROKER, 0, &q, &r);

	if (err != OK)
		return kc_fail(x->client, "cannot unregister the broker", err);
	if (r.error_code != KAFKA_NONE)
		return kc_refused("cannot unregister the broker", r.error_code, r.error_message);
	if (cli_json(x->cli))
		cli_print_json(json_pack("{si}", "unregistered", (int)x->ids[0]), JSON_INDENT(2));
	else
		printf("unregistered broker %d\n", x->ids[0]);
	return CLI_OK;
}

static bool had_last_copy(const struct survey_partition *p, int32_t broker)
{
	return p->leader < 0 && p->elr.n == 0 && p->last_known_elr.n == 1 && p->last_known_elr.v[0] == broker;
}

static int elect_uncleanly(struct kc *k, const struct survey_partition *p)
{
	int32_t index = p->index;
	struct elect_leaders_request_topic_partitions topic = { p->topic, &index, 1 };
	struct elect_leaders_request q = { ELECTION_UNCLEAN, &topic, 1, kc_patience_ms(k) };
	struct elect_leaders_response r;
	int err = kc_call(k, KC_ANY, KAFKA_ELECT_LEADERS, 2, &q, &r);

	if (err == OK && r.error_code != KAFKA_NONE)
		return kc_refused("cannot elect a leader", r.error_code, STR_NULL);
	if (err != OK || r.replica_election_results_n != 1 || r.replica_election_results[0].partition_result_n != 1)
		return kc_fail(k, "cannot elect a leader", err != OK ? err : E_BAD);
	const struct elect_leaders_response_partition_result *result = r.replica_election_results[0].partition_result;

	if (result->error_code != KAFKA_NONE && result->error_code != KAFKA_ELECTION_NOT_NEEDED)
		return kc_refused("cannot elect a leader", result->error_code, result->error_message);
	return CLI_OK;
}

static int accept_loss(struct command *x)
{
	bool dry_run = cli_has(x->cli, "dry-run");
	json_t *given_up = json_array();
	int status = CLI_OK;

	for (uint32_t i = 0; i < x->survey.partitions_n; i++) {
		const struct survey_partition *p = &x->survey.partitions[i];

		if (!had_last_copy(p, x->ids[0]))
			continue;
		if (!dry_run && (status = elect_uncleanly(x->client, p)) != CLI_OK)
			break;
		json_array_append_new(given_up, json_pack("{so si}", "topic", str_to_json(p->topic),
							  "partition", (int)p->index));
		if (!cli_json(x->cli))
			printf("%.*s-%d %s online without the lost records\n", (int)p->topic.len, p->topic.p, p->index,
			       dry_run ? "would go" : "is");
	}
	if (!cli_json(x->cli) && status == CLI_OK && json_array_size(given_up) == 0)
		printf("no partition is offline because broker %d lost its last copy\n", x->ids[0]);
	if (cli_json(x->cli))
		cli_print_json(json_pack("{sb sO}", "dry_run", dry_run, "partitions", given_up), JSON_INDENT(2));
	json_decref(given_up);
	return status;
}

static bool parse_ids(struct command *x)
{
	for (int i = 1; i < x->cli->n_args; i++) {
		int64_t id;

		if (!conf_parse_int(str_of(x->cli->args[i]), &id) || id < 0 || id > INT32_MAX) {
			cli_error("not a broker id", x->cli->args[i], "See `moldau brokers list`.");
			return false;
		}
		x->ids[x->ids_n++] = (int32_t)id;
	}
	return true;
}

static int check_ids(const struct command *x)
{
	for (uint32_t i = 0; i < x->ids_n; i++)
		if (!survey_find_broker(&x->survey, x->ids[i])) {
			cli_error("the cluster has no such broker", x->cli->args[i + 1], "See `moldau brokers list`.");
			return CLI_FAILED;
		}
	return CLI_OK;
}

int cmd_brokers(int argc, char **argv)
{
	static const struct cli_verb verbs[] = {
		{ "list", 0, 0, "" }, { "drain", 1, BROKERS_MAX, "ID..." }, { "unregister", 1, 1, "ID" },
		{ "accept-loss", 1, 1, "ID" },
	};
	static int (*const run[])(struct command *x) = { list_brokers, drain_brokers, unregister_broker, accept_loss };
	struct cli c;
	struct command x = { .cli = &c };

	if (!cli_parse(&c, "moldau brokers",
		       "moldau brokers list|drain|unregister|accept-loss [ID]... [OPTION]...\n\n"
		       "  moldau brokers\n"
		       "  moldau brokers drain 4 5 6 --dry-run",
		       options, argc, argv))
		return CLI_USAGE;
	if (c.n_args == 0)
		c.args[c.n_args++] = "list";
	int verb = cli_verb(&c, verbs, sizeof verbs / sizeof verbs[0]);

	if (verb < 0 || !parse_ids(&x))
		return CLI_USAGE;
	x.client = kc_open(&c);
	if (!x.client)
		return CLI_UNREACHABLE;
	int status = cluster_survey(x.client, run[verb] == list_brokers, &x.survey);

	if (status == CLI_OK)
		status = check_ids(&x);
	if (status == CLI_OK)
		status = run[verb](&x);
	survey_release(&x.survey);
	kc_close(x.client);
	return status;
}
