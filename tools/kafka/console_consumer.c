/* console_consumer.c - kafka-console-consumer. man/moldau-kafka-tools.1 */
#include <inttypes.h>
#include <jansson.h>
#include <signal.h>

#include "base/conf.h"
#include "base/strings.h"
#include "connection.h"
#include "dispatch.h"
#include "errors.h"
#include "formatter.h"
#include "tools/records/consume.h"
#include "topic_pattern.h"
#include "wire/kafka_error.h"

/* options: moldau-kafka-tools.1 */
static const struct cli_option options[] = {
	{ "topic", true, "TOPIC", "the topic, which is created if the broker allows that" },
	{ "include", true, "REGEX", "all topics that match, also those that are created later" },
	{ "group", true, "GROUP", "share the partitions in this consumer group, and commit offsets" },
	{ "partition", true, "N", "read only this partition" },
	{ "offset", true, "OFFSET", "where to start in that partition: a number, earliest or latest (default)" },
	{ "from-beginning", false, NULL, "start at the oldest record, unless the group has an offset" },
	{ "max-messages", true, "N", "exit after this many records" },
	{ "timeout-ms", true, "MS", "exit when no record has come for this long" },
	{ "isolation-level", true, "LEVEL", "read_uncommitted (default) or read_committed" },
	{ "formatter-property", true, "NAME=VALUE...", "what is printed, such as print.key=true" },
	{ "formatter-config", true, "FILE", "the same from a file" },
	{ "formatter", true, "CLASS", "only Kafka's DefaultMessageFormatter and NoOpMessageFormatter" },
	{ "key-deserializer", true, "CLASS", "one of Kafka's for strings, UUIDs and numbers" },
	{ "value-deserializer", true, "CLASS", "the same for values" },
	{ "skip-message-on-error", false, NULL, "go on after a record that the deserializer refuses" },
	{ "command-property", true, "NAME=VALUE...", "a client property" },
	{ NULL, false, NULL, NULL },
};

static const struct option_alias aliases[] = {
	{ "whitelist", "include" },
	{ "consumer.config", "command-config" },
	{ "consumer-property", "command-property" },
	{ "property", "formatter-property" },
	{ NULL, NULL },
};

struct console {
	const struct cli *c;
	struct formatter *formatter;	/* NULL: nothing is printed */
	struct topic_pattern *pattern;	/* of --include */
	bool creates_topic, reads_internal;
	json_t *subscribed;		/* an object with the names of the topics */
	bool has_said_waiting;
	int64_t processed;
};

static bool on_record(void *ctx, const struct fetched_record *fetched)
{
	struct console *console = ctx;

	console->processed++;
	if (!console->formatter || formatter_print(console->formatter, fetched))
		return true;
	return cli_has(console->c, "skip-message-on-error");
}

static bool subscribe(struct console *console, struct consumer *consumer, const char *topic)
{
	if (json_object_get(console->subscribed, topic))
		return true;
	json_object_set_new(console->subscribed, topic, json_true());
	return consume_add_topic(consumer, topic, cli_value(console->c, "partition", NULL));
}

static int find_matching_topics(struct console *console, struct kc *k, struct consumer *consumer)
{
	struct metadata_response list;
	int status = topic_pattern_select(k, console->pattern, console->reads_internal, &list);

	for (int32_t i = 0; status == CLI_OK && i < list.topics_n; i++)
		if (!subscribe(console, consumer, list.topics[i].name.p))
			status = CLI_FAILED;
	return status;
}

/* Like Kafka's consumer, this one waits for a topic that does not exist yet. */
static int find_named_topic(struct console *console, struct kc *k, struct consumer *consumer)
{
	const char *topic = cli_value(console->c, "topic", "");
	int16_t code;

	if (json_object_size(console->subscribed) > 0)
		return CLI_OK;
	int err = route_probe_topic(k, topic, console->creates_topic, &code);

	if (err != OK)
		return kc_fail(k, "cannot find the topic", err);
	if (code == KAFKA_NONE)
		return subscribe(console, consumer, topic) ? CLI_OK : CLI_FAILED;
	if (!kafka_error_retriable(code))
		return errors_report(code, STR_NULL);
	if (!console->has_said_waiting)
		printable_line(stderr, "The topic %s does not exist yet; waiting for it.", topic);
	console->has_said_waiting = true;
	return CLI_OK;
}

static int find_topics(void *ctx, struct kc *k, struct consumer *consumer)
{
	struct console *console = ctx;

	return console->pattern ? find_matching_topics(console, k, consumer) : find_named_topic(console, k, consumer);
}

/* ---- options ---- */

static bool take_flag(struct client_config *config, const char *name)
{
	return !str_is_nocase(connection_take(config, name), "false");
}

static char *read_group(const struct cli *c, struct client_config *config)
{
	struct str of_option = str_of(cli_value(c, "group", NULL)), of_property = connection_take(config, "group.id");
	struct str group = of_option.len >= 0 ? of_option : of_property;

	if (of_property.len >= 0 && !str_eq(group, of_property))
		arguments_refuse(c, "--group and the property group.id name different groups");
	if (group.len >= 0 && cli_has(c, "partition"))
		arguments_refuse(c, "--partition cannot be used with a group");
	return group.len >= 0 ? mem_strdup(group.p, (size_t)group.len) : NULL;
}

static void read_start(const struct cli *c, struct client_config *config, struct consume_plan *plan)
{
	struct str reset = connection_take(config, "auto.offset.reset"), offset = str_of(cli_value(c, "offset", NULL));

	if (reset.len >= 0 && !str_is(reset, "earliest") && !str_is(reset, "latest"))
		arguments_refuse(c, "auto.offset.reset=%.*s must be earliest or latest", reset.len, reset.p);
	if (str_is(reset, "latest") && cli_has(c, "from-beginning"))
		arguments_refuse(c, "--from-beginning cannot be used with auto.offset.reset=latest");
	plan->resets_to_earliest = cli_has(c, "from-beginning") || str_is(reset, "earliest");
	plan->start = plan->resets_to_earliest ? ROUTE_EARLIEST : ROUTE_LATEST;
	if (!cli_has(c, "partition") || cli_has(c, "from-beginning"))
		return;
	if (offset.len < 0 || str_is_nocase(offset, "latest"))
		plan->start = ROUTE_LATEST;
	else if (str_is_nocase(offset, "earliest"))
		plan->start = ROUTE_EARLIEST;
	else if (!conf_parse_int(offset, &plan->start) || plan->start < 0)
		arguments_refuse(c, "--offset must be earliest, latest or a number from 0, not \"%s\"", offset.p);
}

static bool reads_only_committed(const struct cli *c, const struct client_config *config)
{
	const char *level = cli_value(c, "isolation-level", client_config_get(config, "isolation.level"));
	struct str trimmed = level ? conf_trim(str_of(level)) : STR("read_uncommitted");

	if (!str_is(trimmed, "read_committed") && !str_is(trimmed, "read_uncommitted"))
		arguments_refuse(c, "the isolation level \"%s\" must be read_committed or read_uncommitted", level);
	return str_is(trimmed, "read_committed");
}

static struct formatter *open_formatter(const struct cli *c, struct properties *properties)
{
	const char *name = cli_value(c, "formatter", "DefaultMessageFormatter");

	arguments_read_properties(c, "formatter-config", "formatter-property", properties);
	if (strstr(name, "NoOpMessageFormatter"))
		return NULL;
	if (!strstr(name, "DefaultMessageFormatter"))
		arguments_refuse(c, "--formatter %s is not supported, because this tool loads no Java classes", name);
	return formatter_new(c, properties);
}

static int connect_and_read(const struct cli *c, struct console *console, int *ret_signal)
{
	struct client_config config;

	connection_read(c, &config);
	char *group = read_group(c, &config);
	struct consume_plan plan = {
		.group = group,
		.commits = take_flag(&config, "enable.auto.commit"),
		.only_committed = reads_only_committed(c, &config),
		.count = cli_number(c, "max-messages", -1, -1, INT32_MAX),
		.idle_ms = cli_number(c, "timeout-ms", -1, INT64_MIN, INT64_MAX),
		.find_topics = find_topics,
		.on_record = on_record,
		.ctx = console,
	};

	read_start(c, &config, &plan);
	console->creates_topic = take_flag(&config, "allow.auto.create.topics");
	console->reads_internal = !take_flag(&config, "exclude.internal.topics");
	struct kc *k = connection_open(c, &config, "console-consumer", plan.idle_ms < 0 ? INT64_MAX : plan.idle_ms);
	struct consume_end end = { 0 };
	int status = k ? consume_records(k, &plan, &end) : CLI_UNREACHABLE;

	if (end.was_idle)
		(void)fprintf(stderr, "No record came for %" PRId64 " ms (TimeoutException).\n", plan.idle_ms);
	*ret_signal = end.signal;
	if (k)
		kc_close(k);
	mem_free(group);
	return status;
}

int kafka_console_consumer(int argc, char **argv)
{
	static const struct tool_syntax syntax = {
		.name = "kafka-console-consumer",
		.synopsis = "--bootstrap-server HOST:PORT --topic TOPIC|--include REGEX [OPTION]...",
		.options = options,
		.aliases = aliases,
	};
	struct properties properties = { 0 };
	struct cli c;
	int signal;

	arguments_parse(&c, &syntax, argc, argv);
	if (arguments_count(&c, "topic include") != 1)
		arguments_refuse(&c, "give exactly one of --topic and --include");
	arguments_depend(&c, "partition", "topic");
	arguments_depend(&c, "offset", "partition");
	arguments_exclude(&c, "offset", "from-beginning");
	(void)cli_number(&c, "partition", 0, 0, INT32_MAX);
	struct console console = { &c, open_formatter(&c, &properties), .subscribed = json_object() };

	if (cli_has(&c, "include"))
		console.pattern = topic_pattern_new(&c, cli_value(&c, "include", ""));
	int status = connect_and_read(&c, &console, &signal);

	(void)fprintf(stderr, "Processed a total of %" PRId64 " messages\n", console.processed);
	if (console.formatter)
		formatter_free(console.formatter);
	topic_pattern_free(console.pattern);
	json_decref(console.subscribed);
	properties_release(&properties);
	return status == CLI_OK && signal ? 128 + signal : status;	/* as the JVM exits */
}
