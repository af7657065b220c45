/* channels_show.c - prints channels for people; see channels.h. */
#include <string.h>

#include "channels.h"
#include "control/channels/request.h"
#include "tools/backup/session.h"
#include "tools/suggest.h"

#define FIGURE_BYTES 32
#define CONDITION_CHARS "ABDENORTWabcdefghijklmnopqrstuvwxyz0123456789_(),<=> "

/* "-" while the channel's process has not reported. */
static const char *format_count(const json_t *channel, const char *name, char room[FIGURE_BYTES])
{
	const json_t *value = record_get(record_get(channel, "moldau.status"), name);

	if (!json_is_integer(value) || json_integer_value(value) < 0)
		return "-";
	snprintf(room, FIGURE_BYTES, "%lld", (long long)json_integer_value(value));
	return room;
}

static const char *format_freshness(const json_t *channel, char room[FIGURE_BYTES])
{
	const json_t *ms = record_get(channel, "moldau.status.freshness_ms");

	return json_is_integer(ms) ? backup_duration(json_integer_value(ms), room) : "-";
}

void channels_print_list(const json_t *channels)
{
	static const char *const heads[] = { "NAME", "STATE", "TOPIC", "DESTINATION", ">LAG", ">>FRESHNESS", ">ROWS",
					     ">DEAD-LETTERS", "PROBLEM" };
	char room[FIGURE_BYTES];
	bool has_problem = false;

	for (size_t i = 0; i < json_array_size(channels); i++)
		has_problem |= record_get(json_array_get(channels, i), "moldau.problem") != NULL;
	struct cli_table *table = cli_table_new(has_problem ? 9 : 8, heads);

	for (size_t i = 0; i < json_array_size(channels); i++) {
		const json_t *channel = json_array_get(channels, i);

		cli_table_cell(table, "%s", record_text(channel, "channelName"));
		cli_table_cell(table, "%s", record_text(channel, "status"));
		cli_table_cell(table, "%s", record_text(channel, "moldau.topic"));
		cli_table_cell(table, "%s", record_text(channel, "moldau.destination"));
		cli_table_cell(table, "%s", format_count(channel, "lag", room));
		cli_table_cell(table, "%s", format_freshness(channel, room));
		cli_table_cell(table, "%s", format_count(channel, "rows", room));
		cli_table_cell(table, "%s", format_count(channel, "dead_letters", room));
		if (has_problem)
			cli_table_cell(table, "%s", record_text(channel, "moldau.problem.message"));
	}
	cli_table_print(table, stdout);
}

static void print_line(const char *label, const char *text)
{
	if (text[0])
		printable_line(stdout, "%-13s %s", label, text);
}

static json_t *describe_values(const json_t *channel)
{
	const char *values = record_text(channel, "moldau.values"), *topic = record_text(channel, "moldau.topic");
	const char *converter = channel_topic_get_converter(channel_request_topic(channel));
	const char *subject = channel_request_find_subject(channel);

	if (!values[0])
		return json_string("not decided yet, since the schema registry has not responded");
	if (strcmp(values, "COLUMNS") == 0 && subject)
		return json_sprintf("columns, by the latest schema of the subject %s", subject);
	if (strcmp(values, "COLUMNS") == 0 && channel_request_get_schema(channel))
		return json_string("columns, by the schema that was given");
	if (strcmp(values, "COLUMNS") == 0)
		return json_string("columns, by the schemas in the cluster's registry");
	if (channel_request_json_columns(channel))
		return json_sprintf("raw, since no schema registry of the cluster had the subject %s-value", topic);
	if (strcmp(converter, "BYTE_ARRAY") == 0)
		return json_string("raw");
	return json_string(strcmp(converter, "JSON") == 0 ? "raw, and must be JSON" : "raw, and must be UTF-8");
}

static void print_hint(const json_t *problem)
{
	if (record_text(problem, "hint")[0])
		suggest_line(stdout, "%-13s %s", "", record_text(problem, "hint"));
}

static void print_problems(const json_t *channel)
{
	const json_t *first = record_get(channel, "moldau.problem");
	const json_t *all = record_get(channel, "moldau.status.problems");

	print_line("problem", record_text(first, "message"));
	print_hint(first);
	for (size_t i = 1; i < json_array_size(all); i++) {
		print_line("problem", record_text(json_array_get(all, i), "message"));
		print_hint(json_array_get(all, i));
	}
}

/* A condition that is cut short would delete other rows, so it is not printed as a line of limited length. */
static void print_undone_rows(const json_t *channel)
{
	const char *condition = record_text(channel, "moldau.status.undone_rows");

	if (!condition[0] || condition[strspn(condition, CONDITION_CHARS)])
		return;
	printable_line(stdout, "%-13s DELETE FROM %s", "undone rows", record_text(channel, "moldau.destination"));
	printf("%-13s WHERE %s;\n", "", condition);
}

void channels_print_description(const json_t *channel)
{
	bool is_table = channel_request_get_iceberg(channel) != NULL;
	int64_t retention_ms = record_int(channel, "moldau.status.snapshot_retention_ms");
	json_t *values = describe_values(channel);
	char room[FIGURE_BYTES];

	print_line("name", record_text(channel, "channelName"));
	print_line("state", record_text(channel, "status"));
	print_problems(channel);
	print_line("topic", record_text(channel, "moldau.topic"));
	print_line(is_table ? "table" : "objects", record_text(channel, "moldau.destination"));
	print_line("catalog", channel_request_get_catalog_url(channel));
	if (is_table)
		print_line("location", record_text(channel, "moldau.status.destination"));
	print_line("values", json_string_value(values));
	print_line("lag", format_count(channel, "lag", room));
	printable_line(stdout, "%-13s %s (limit %lld s)", "freshness", format_freshness(channel, room),
		       (long long)channel_destination_get_freshness_s(channel_request_destination(channel)));
	print_line("rows", format_count(channel, "rows", room));
	print_line("dead letters", format_count(channel, "dead_letters", room));
	if (record_int(channel, "moldau.status.redelivered") > 0)
		print_line("redelivered", format_count(channel, "redelivered", room));
	if (record_int(channel, "moldau.status.missed_offsets") > 0)
		print_line("missed", format_count(channel, "missed_offsets", room));
	print_undone_rows(channel);
	if (retention_ms > 0)
		printable_line(stdout, "%-13s stay for at least %s", "snapshots", backup_duration(retention_ms, room));
	print_line("arn", record_text(channel, "channelArn"));
	json_decref(values);
}

static void add_offsets_cell(struct cli_table *table, long long first, long long end)
{
	if (first < end)
		cli_table_cell(table, "%lld to %lld", first, end - 1);
	else
		cli_table_cell(table, "-");
}

void channels_print_plan(const json_t *plan, FILE *out)
{
	static const char *const heads[] = { ">PARTITION", "DELIVERED", "NOT-KNOWN", "TO-ADD", "UNDONE" };
	const json_t *partitions = record_get(plan, "partitions");
	struct cli_table *table = cli_table_new(5, heads);

	for (size_t i = 0; i < json_array_size(partitions); i++) {
		const json_t *range = json_array_get(partitions, i);
		int64_t low = record_int(range, "low"), high = record_int(range, "high");

		cli_table_cell(table, "%lld", (long long)record_int(range, "partition"));
		add_offsets_cell(table, record_int(range, "start"), low);
		add_offsets_cell(table, low, high);
		add_offsets_cell(table, high, record_int(range, "end"));
		add_offsets_cell(table, low, low + record_int(range, "undone"));
	}
	printable_line(out, "%s", record_text(plan, "basis"));
	cli_table_print(table, out);
	fprintf(out, "Total records: %lld delivered, %lld not known, %lld to add, %lld undone.\n\n",
		(long long)record_int(plan, "present"), (long long)record_int(plan, "unknown"),
		(long long)record_int(plan, "added"), (long long)record_int(plan, "undone"));
	fflush(out);
}

void channels_print_choices(const json_t *plan)
{
	if (record_int(plan, "unknown") == 0)
		return;
	fputs("The channel cannot determine where to continue. Choose one of these:\n"
	      "  --allow-duplicates     delivers the records whose delivery is unknown, and skips none\n"
	      "  --allow-gaps           skips them, and duplicates none\n"
	      "  --offsets 0:120,1:97   continues at these offsets, which you know to be the first new ones\n"
	      "  --from TIME            the same by record timestamp, if timestamps increase with the offsets\n",
	      stderr);
}
