/* get_offsets.c - kafka-get-offsets. man/moldau-kafka-tools.1 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "base/vector.h"
#include "connection.h"
#include "dispatch.h"
#include "errors.h"
#include "tools/route.h"
#include "topic_pattern.h"
#include "wire/kafka_error.h"

/* options: moldau-kafka-tools.1 */
static const struct cli_option options[] = {
	{ "topic", true, "REGEX", "only the topics that match" },
	{ "partitions", true, "0,2", "only these partitions" },
	{ "topic-partitions", true, "REGEX:1-3,REGEX", "only these; a range does not include its end" },
	{ "time", true, "TIME", "latest (default), earliest, max-timestamp, ..., or milliseconds since 1970" },
	{ "exclude-internal-topics", false, NULL, "leave out internal topics" },
	{ NULL, false, NULL, NULL },
};

static const struct option_alias aliases[] = { { "broker-list", "bootstrap-server" }, { NULL, NULL } };

struct rule {
	struct topic_pattern *topics;	/* NULL: all */
	int64_t first, end;		/* partitions */
};

struct rules {
	struct rule *v;
	size_t n;
};

struct found_offset {
	char key[272];			/* TOPIC-PARTITION, by which Kafka's tool sorts */
	const char *topic;
	int32_t partition, leader;
};

static int64_t read_time(const struct cli *c)
{
	static const char *const names[] = {
		"latest",
		"earliest",
		"max-timestamp",
		"earliest-local",
		"latest-tiered",
		"earliest-pending-upload",
	};
	const char *text = cli_value(c, "time", "latest");
	int64_t n = sizeof names / sizeof *names, time;

	for (int64_t i = 0; i < n; i++)
		if (strcmp(text, names[i]) == 0)
			return -1 - i;
	if (!conf_parse_int(str_of(text), &time) || time < -n)
		arguments_refuse(c, "--time must be milliseconds since 1970, latest, earliest, max-timestamp, "
				    "earliest-local, latest-tiered or earliest-pending-upload, not \"%s\"",
				 text);
	return time;
}

static int64_t read_partition(const struct cli *c, struct str text, int64_t if_empty)
{
	int64_t partition = if_empty;

	if (text.len > 0 && (!conf_parse_int(text, &partition) || partition < 0 || partition > INT32_MAX))
		arguments_refuse(c, "a partition must be a number from 0, not \"%.*s\"", text.len, text.p);
	return partition;
}

static void add_rule(const struct cli *c, struct rules *rules, struct str topics, struct str range)
{
	struct rule rule = { topics.len > 0 ? topic_pattern_new_list(c, topics) : NULL, 0, INT64_MAX };

	if (range.len > 0) {
		rule.first = read_partition(c, str_next_field(&range, '-'), 0);
		rule.end = range.len < 0 ? rule.first + 1 : read_partition(c, range, INT64_MAX);
	}
	vector_append(rules->v, rules->n, rule);
}

static struct rules read_rules(const struct cli *c)
{
	struct str rest = str_of(cli_value(c, "topic-partitions", cli_value(c, "partitions", "")));
	struct rules rules = { 0 };

	while (rest.len >= 0) {
		struct str range = str_next_field(&rest, ','), topics = str_of(cli_value(c, "topic", NULL));

		if (cli_has(c, "topic-partitions"))
			topics = str_next_field(&range, ':');
		add_rule(c, &rules, topics, range);
		if (rest.len == 0)
			break;
	}
	return rules;
}

static bool is_wanted(const struct rules *rules, struct str topic, int32_t partition)
{
	for (size_t i = 0; i < rules->n; i++) {
		const struct rule *rule = &rules->v[i];

		if (partition >= rule->first && partition < rule->end && topic_pattern_matches(rule->topics, topic))
			return true;
	}
	return false;
}

static int compare_keys(const void *a, const void *b)
{
	return strcmp(((const struct found_offset *)a)->key, ((const struct found_offset *)b)->key);
}

/* A partition for which its leader's response has an error is asked for again, alone and with retries. */
static int print_offset(struct kc *k, const struct found_offset *found, const struct listed_offset *listed,
			int64_t time)
{
	struct kafka_route route = route_to_partition(found->topic, found->partition);
	int64_t offset = listed->offset;
	int16_t code = listed->code;
	int err = listed->err;

	route.skip_offline = true;
	if (err != OK || code != KAFKA_NONE)
		err = route_list_offset(k, &route, time, &code, &offset);
	if (err != OK)
		return kc_fail(k, "cannot look up an offset", err);
	if (code != KAFKA_NONE) {
		printable_line(stderr, "Skip getting offsets for topic-partition %s due to error: %s", found->key,
			       errors_describe_exception(code, STR_NULL));
		return CLI_FAILED;
	}
	if (offset >= 0)
		printable_line(stdout, "%s:%d:%" PRId64, found->topic, found->partition, offset);
	return CLI_OK;
}

static int print_offsets(struct kc *k, const struct rules *rules, const struct metadata_response *list, int64_t time)
{
	struct found_offset *v = NULL;
	size_t n = 0, capacity = 0;
	int status = CLI_OK;

	for (int32_t t = 0; t < list->topics_n; t++)
		for (int32_t p = 0; p < list->topics[t].partitions_n; p++) {
			struct found_offset found = { .topic = list->topics[t].name.p };

			found.partition = list->topics[t].partitions[p].partition_index;
			found.leader = list->topics[t].partitions[p].leader_id;
			(void)snprintf(found.key, sizeof found.key, "%s-%d", found.topic, found.partition);
			if (is_wanted(rules, list->topics[t].name, found.partition))
				vector_push(v, n, capacity, found);
		}
	if (n == 0) {
		(void)fputs("Error occurred: Could not match any topic-partitions with the specified filters\n",
			    stderr);
		return CLI_FAILED;
	}
	qsort(v, n, sizeof *v, compare_keys);
	struct listed_offset *listed = mem_alloc(n * sizeof *listed);

	for (size_t i = 0; i < n; i++)
		listed[i] = (struct listed_offset){ v[i].topic, v[i].partition, .leader = v[i].leader };
	route_list_offsets(k, listed, n, time, false);
	for (size_t i = 0; i < n && status != CLI_UNREACHABLE; i++) {
		int printed = print_offset(k, &v[i], &listed[i], time);

		status = max(status, printed);
	}
	mem_free(listed);
	mem_free(v);
	return status;
}

static int run(struct kc *k, const struct cli *c)
{
	struct rules rules = read_rules(c);
	struct metadata_response list;
	int status = topic_pattern_select(k, NULL, !cli_has(c, "exclude-internal-topics"), &list);

	if (status == CLI_OK)
		status = print_offsets(k, &rules, &list, read_time(c));
	for (size_t i = 0; i < rules.n; i++)
		topic_pattern_free(rules.v[i].topics);
	mem_free(rules.v);
	return status;
}

int kafka_get_offsets(int argc, char **argv)
{
	static const struct tool_syntax syntax = {
		.name = "kafka-get-offsets",
		.synopsis = "--bootstrap-server HOST:PORT [OPTION]...",
		.options = options,
		.aliases = aliases,
	};
	struct cli c;

	arguments_parse(&c, &syntax, argc, argv);
	arguments_exclude(&c, "topic-partitions", "topic partitions");
	(void)read_time(&c);
	return connection_run(&c, run);
}
