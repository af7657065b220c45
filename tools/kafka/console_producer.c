/* console_producer.c - kafka-console-producer. man/moldau-kafka-tools.1 */
#include <unistd.h>

#include "base/strings.h"
#include "connection.h"
#include "dispatch.h"
#include "errors.h"
#include "line_reader.h"
#include "tools/records/produce.h"
#include "tools/route.h"
#include "wire/codec.h"
#include "wire/kafka_error.h"

#define BATCH_RECORDS 1000
#define TUNING "no effect: it tunes the Java client"

/* options: moldau-kafka-tools.1 */
static const struct cli_option options[] = {
	{ "topic", true, "TOPIC", "the topic, which is created if the broker allows that" },
	{ "reader-property", true, "NAME=VALUE...", "how lines are read, such as parse.key=true and key.separator=:" },
	{ "reader-config", true, "FILE", "the same from a file" },
	{ "command-property", true, "NAME=VALUE...", "a client property" },
	{ "compression-codec", true, "[CODEC]", "none, gzip (if no codec is named), snappy, lz4 or zstd" },
	{ "request-required-acks", true, "ACKS", "all or -1 (default), 1 or 0" },
	{ "sync", false, NULL, "send the records one at a time" },
	{ "max-block-ms", true, "MS", "how long to wait for a broker and the topic (default 60000)" },
	{ "line-reader", true, "CLASS", "only Kafka's LineMessageReader" },
	{ "batch-size", true, "BYTES", TUNING },
	{ "max-memory-bytes", true, "BYTES", TUNING },
	{ "max-partition-memory-bytes", true, "BYTES", TUNING },
	{ "message-send-max-retries", true, "N", TUNING },
	{ "metadata-expiry-ms", true, "MS", TUNING },
	{ "request-timeout-ms", true, "MS", TUNING },
	{ "retry-backoff-ms", true, "MS", TUNING },
	{ "socket-buffer-size", true, "BYTES", TUNING },
	{ "timeout", true, "MS", TUNING },
	{ NULL, false, NULL, NULL },
};

static const struct option_alias aliases[] = {
	{ "broker-list", "bootstrap-server" },
	{ "producer.config", "command-config" },
	{ "producer-property", "command-property" },
	{ "property", "reader-property" },
	{ NULL, NULL },
};

static const char *parse_line(void *reader, struct str line, struct input_record *ret)
{
	return line_reader_parse(reader, line, ret);
}

/* An option wins over the client property. */
static struct str choose(const struct cli *c, const char *option, struct client_config *config, const char *property)
{
	struct str value = connection_take(config, property);

	return cli_has(c, option) ? str_of(cli_value(c, option, "")) : value;
}

static int16_t read_acks(const struct cli *c, struct client_config *config)
{
	struct str acks = choose(c, "request-required-acks", config, "acks");

	if (acks.len < 0 || str_is_nocase(acks, "all") || str_is(acks, "-1"))
		return -1;
	if (!str_is(acks, "0") && !str_is(acks, "1"))
		arguments_refuse(c, "acks must be all, -1, 1 or 0, not \"%.*s\"", acks.len, acks.p);
	return str_is(acks, "1");
}

static unsigned read_codec(const struct cli *c, struct client_config *config)
{
	struct str name = choose(c, "compression-codec", config, "compression.type");

	if (name.len < 0 || str_is(name, "none"))
		return BATCH_PLAIN;
	int codec = name.len == 0 ? BATCH_GZIP : codec_by_name(name);

	if (codec < 0)
		arguments_refuse(c, "the codec \"%.*s\" must be none, gzip, snappy, lz4 or zstd", name.len, name.p);
	return (unsigned)codec;
}

static void check_reader_class(const struct cli *c)
{
	const char *name = cli_value(c, "line-reader", NULL);

	if (name && !strstr(name, "LineMessageReader"))
		arguments_refuse(c, "--line-reader %s is not supported, because this tool loads no Java classes", name);
}

static int wait_for_topic(struct kc *k, const char *topic, int64_t wait_ms)
{
	int16_t code;
	int err = route_await_topic(k, topic, wait_ms, &code);

	if (err != OK)
		return kc_fail(k, "cannot find the topic", err);
	if (code == KAFKA_NONE)
		return CLI_OK;
	if (code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
		return errors_report(code, STR_NULL);
	printable_line(stderr, "Topic %s not present in metadata after %lld ms. Create it with kafka-topics.", topic,
		       (long long)wait_ms);
	return CLI_FAILED;
}

static int connect_and_send(const struct cli *c, struct line_reader *reader)
{
	struct client_config config;

	connection_read(c, &config);
	const struct produce_plan plan = {
		.topic = cli_value(c, "topic", ""),
		.acks = read_acks(c, &config),
		.codec = read_codec(c, &config),
		.batch_records = cli_has(c, "sync") ? 1 : BATCH_RECORDS,
		.prompt = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) ? ">" : NULL,
		.parse = parse_line,
		.ctx = reader,
	};
	int64_t wait_ms = connection_take_ms(c, &config, "max.block.ms", CONNECTION_TIMEOUT_MS);

	wait_ms = cli_number(c, "max-block-ms", wait_ms, 0, INT64_MAX);
	struct kc *k = connection_open(c, &config, "console-producer", wait_ms);

	if (!k)
		return CLI_UNREACHABLE;
	int status = wait_for_topic(k, plan.topic, wait_ms);

	if (status == CLI_OK)
		status = produce_lines(k, &plan);
	kc_close(k);
	return status;
}

int kafka_console_producer(int argc, char **argv)
{
	static const struct tool_syntax syntax = {
		.name = "kafka-console-producer",
		.synopsis = "--bootstrap-server HOST:PORT --topic TOPIC [OPTION]...",
		.options = options,
		.aliases = aliases,
	};
	struct properties properties = { 0 };
	struct line_reader reader;
	struct cli c;

	arguments_parse(&c, &syntax, argc, argv);
	arguments_require(&c, "topic");
	check_reader_class(&c);
	arguments_read_properties(&c, "reader-config", "reader-property", &properties);
	const char *why = line_reader_init(&reader, &properties);

	if (why)
		arguments_refuse(&c, "%s", why);
	int status = connect_and_send(&c, &reader);

	line_reader_release(&reader);
	properties_release(&properties);
	return status;
}
