/* health.c - moldau health. man/moldau-health.1 */
#include <stdarg.h>

#include "cluster_admin.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/mirror_gen.h"

#define PARTITIONS_NAMED_MAX 20		/* for each kind of problem */
#define FULL_BYTES (1 << 20)		/* as brokers judge it */
#define PROBLEM_TEXT_MAX 600

/* options: moldau-health.1 */
static const struct cli_option options[] = {
	CLI_COMMON
};

struct report {
	json_t *problems;
	uint32_t brokers_alive, offline, under_replicated, stalled;
	int32_t quorum_leader, voters, voters_alive;
};

__attribute__((format(printf, 2, 3)))
static void add_problem(struct report *r, const char *format, ...)
{
	char text[PROBLEM_TEXT_MAX];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	json_array_append_new(r->problems, str_to_json(str_of(text)));
}

static void check_quorum(struct kc *k, struct report *r)
{
	struct describe_quorum_request_partition_data partition = { 0 };
	struct describe_quorum_request_topic_data topic = { STR("__cluster_metadata"), &partition, 1 };
	struct describe_quorum_request q = { &topic, 1 };
	struct describe_quorum_response m;
	int err = kc_call(k, KC_ANY, KAFKA_DESCRIBE_QUORUM, 2, &q, &m);

	r->quorum_leader = -1;
	if (err != OK || m.topics_n != 1 || m.topics[0].partitions_n != 1) {
		add_problem(r, "the quorum cannot be described: %s",
			    err != OK ? err_text(err) : kafka_error_name(m.error_code));
		return;
	}
	const struct describe_quorum_response_partition_data *p = m.topics[0].partitions;

	r->quorum_leader = p->leader_id;
	r->voters = p->current_voters_n;
	if (p->leader_id < 0)
		add_problem(r, "the quorum has no leader, so nothing fails over; start a majority of its nodes");
	for (int32_t i = 0; i < p->current_voters_n; i++)
		if (p->current_voters[i].last_fetch_timestamp >= 0)
			r->voters_alive++;
		else if (p->leader_id >= 0)
			add_problem(r, "quorum node %d is down or unreachable", p->current_voters[i].replica_id);
}

static void explain_offline(struct report *r, const struct survey *s, const struct survey_partition *p)
{
	const struct meta_ids *awaited = p->elr.n ? &p->elr : p->last_known_elr.n ? &p->last_known_elr : &p->replicas;
	int32_t id = awaited->v[0];
	bool all_alive = true;

	for (int32_t i = 0; all_alive && i < awaited->n; i++) {
		const struct survey_broker *b = survey_find_broker(s, awaited->v[i]);

		all_alive = b && b->alive;
		id = awaited->v[i];
	}
	if (!all_alive)
		add_problem(r, "%.*s-%d is offline until broker %d is back", (int)p->topic.len, p->topic.p, p->index,
			    id);
	else if (p->elr.n == 0 && p->last_known_elr.n == 1)
		add_problem(r,
			    "%.*s-%d is offline: broker %d had its last copy in another log directory; restore that, "
			    "or run `moldau brokers accept-loss %d`", (int)p->topic.len, p->topic.p, p->index, id, id);
	else
		add_problem(r, "%.*s-%d has no leader; see the log of broker %d if it stays so", (int)p->topic.len,
			    p->topic.p, p->index, id);
}

static void check_partitions(const struct survey *s, struct report *r)
{
	for (const struct survey_partition *p = s->partitions; p < s->partitions + s->partitions_n; p++) {
		const struct survey_broker *leader = survey_find_broker(s, p->leader);

		if (!leader || !leader->alive) {
			if (++r->offline <= PARTITIONS_NAMED_MAX)
				explain_offline(r, s, p);
		} else if (p->isr.n < p->replicas.n) {
			r->under_replicated++;
		}
	}
	if (r->offline > PARTITIONS_NAMED_MAX)
		add_problem(r, "%u more partitions are offline", r->offline - PARTITIONS_NAMED_MAX);
	if (r->under_replicated > 0)
		add_problem(r, "%u partitions have a replica that is not in sync; see `moldau topics describe`",
			    r->under_replicated);
}

static void check_replicas_of(struct kc *k, int32_t broker, struct report *r)
{
	struct describe_log_dirs_request q = { .topics_n = 0 };
	struct describe_log_dirs_response m;

	if (kc_call(k, broker, KAFKA_DESCRIBE_LOG_DIRS, 4, &q, &m) != OK || m.results_n < 1)
		return;
	if (m.results->usable_bytes >= 0 && m.results->usable_bytes < FULL_BYTES)
		add_problem(r, "the disk of broker %d is full; add space, or delete data", broker);
	for (int32_t i = 0; i < m.results->stalled_replicas_n; i++) {
		const struct describe_log_dirs_response_stalled_replica *s = &m.results->stalled_replicas[i];

		if (++r->stalled <= PARTITIONS_NAMED_MAX)
			add_problem(r, "%.*s-%d on broker %d has made no progress for %d s: %.*s", (int)s->topic.len,
				    s->topic.p, s->partition, broker, s->seconds, (int)s->reason.len, s->reason.p);
	}
}

static void check_replicas(struct kc *k, const struct survey *s, struct report *r)
{
	for (uint32_t i = 0; i < s->brokers_n; i++)
		if (s->brokers[i].alive)
			check_replicas_of(k, s->brokers[i].id, r);
	if (r->stalled > PARTITIONS_NAMED_MAX)
		add_problem(r, "at least %u more replicas make no progress", r->stalled - PARTITIONS_NAMED_MAX);
}

/* Apache Kafka and earlier releases lack the request. */
static void check_mirrors(struct kc *k, struct report *r)
{
	struct describe_mirrors_request q = { .names_n = -1 };
	struct describe_mirrors_response m;

	if (kc_call(k, KC_ANY, KAFKA_DESCRIBE_MIRRORS, 0, &q, &m) != OK)
		return;
	for (int32_t i = 0; i < m.mirrors_n; i++) {
		struct str name = m.mirrors[i].name;

		if (str_is(m.mirrors[i].state, "failing"))
			add_problem(r, "mirror %.*s is failing; see `moldau mirror describe %.*s`", (int)name.len,
				    name.p, (int)name.len, name.p);
	}
}

static void print_report(const struct cli *c, const struct survey *s, const struct report *r)
{
	const char *state = r->offline > 0 ? "offline partitions" : json_array_size(r->problems) ? "degraded" :
		"healthy";

	if (cli_json(c)) {
		cli_print_json(json_pack("{sb so s{si si} s{so si si} s{si si si} sO}",
			"healthy", json_array_size(r->problems) == 0, "cluster_id", str_to_json(s->cluster_id),
			"brokers", "total", (int)s->brokers_n, "alive", (int)r->brokers_alive,
			"quorum", "leader", r->quorum_leader < 0 ? json_null() : json_integer(r->quorum_leader),
			"voters", (int)r->voters, "alive", (int)r->voters_alive,
			"partitions", "total", (int)s->partitions_n, "offline", (int)r->offline,
			"under_replicated", (int)r->under_replicated, "problems", r->problems), JSON_INDENT(2));
		return;
	}
	printf("cluster     %s\n", state);
	printf("brokers     %u of %u alive\n", r->brokers_alive, s->brokers_n);
	if (r->quorum_leader < 0)
		printf("quorum      no leader\n");
	else
		printf("quorum      %d of %d alive, led by node %d\n", r->voters_alive, r->voters, r->quorum_leader);
	printf("partitions  %u, %u offline, %u under-replicated\n", s->partitions_n, r->offline, r->under_replicated);
	if (json_array_size(r->problems) > 0)
		putchar('\n');
	for (size_t i = 0; i < json_array_size(r->problems); i++)
		printable_line(stdout, "- %s", json_string_value(json_array_get(r->problems, i)));
}

static int check_health(struct kc *k, const struct cli *c, const struct survey *s)
{
	struct report r = { .problems = json_array() };

	for (uint32_t i = 0; i < s->brokers_n; i++)
		if (s->brokers[i].alive)
			r.brokers_alive++;
		else
			add_problem(&r, s->brokers[i].replicas ? "broker %d is down" :
				    "broker %d is down and has no replicas; see `moldau brokers unregister`",
				    s->brokers[i].id);
	check_quorum(k, &r);
	check_partitions(s, &r);
	check_replicas(k, s, &r);
	check_mirrors(k, &r);
	print_report(c, s, &r);
	int status = json_array_size(r.problems) == 0 ? CLI_OK : CLI_FAILED;

	json_decref(r.problems);
	return status;
}

int cmd_health(int argc, char **argv)
{
	struct survey survey;
	struct cli c;

	if (!cli_parse(&c, "moldau health", "moldau health [OPTION]...\n\n  moldau health --output json", options, argc,
		       argv))
		return CLI_USAGE;
	if (c.n_args > 0) {
		cli_error("moldau health takes no arguments", NULL, "Name the cluster with --bootstrap.");
		return CLI_USAGE;
	}
	struct kc *k = kc_open(&c);

	if (!k)
		return CLI_UNREACHABLE;
	int status = cluster_survey(k, false, &survey);

	if (status == CLI_OK)
		status = check_health(k, &c, &survey);
	survey_release(&survey);
	kc_close(k);
	return status;
}
