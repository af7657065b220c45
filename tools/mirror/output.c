/* output.c - the tables and the JSON of moldau mirror. */
#include <string.h>

#include "base/minmax.h"
#include "base/plural.h"
#include "json/wire_json.h"
#include "mirror.h"
#include "os/clock_os.h"
#include "tools/admin_command.h"
#include "tools/suggest.h"

/* Consumes a reference. A table without rows is left out. */
static void print_section(const struct cli *c, const char *title, json_t *rows, const char *const *keys)
{
	if (json_array_size(rows) == 0) {
		json_decref(rows);
		return;
	}
	if (title)
		printf("\n%s\n", title);
	admin_command_print(c, rows, keys);
}

void mirror_print_findings(const struct cli *c, const char *title, json_t *findings)
{
	print_section(c, title, findings, (const char *const[]){ "severity", "kind", "name", "message", NULL });
}

static json_t *get_rows(const json_t *object, const char *key)
{
	return json_incref(json_object_get(object, key));
}

void mirror_print_check(const struct cli *c, const json_t *response)
{
	print_section(c, NULL, get_rows(response, "totals"),
		      (const char *const[]){ "kind", "copied", "left_out", "not_carried_over", "unknown", NULL });
	print_section(c, "Items:", get_rows(response, "items"),
		      (const char *const[]){ "fate", "kind", "name", "message", NULL });
	mirror_print_findings(c, "Findings:", get_rows(response, "findings"));
}

static void print_warnings(const json_t *object)
{
	const json_t *warnings = json_object_get(object, "warnings");

	for (size_t i = 0; i < json_array_size(warnings); i++)
		cli_error("warning", json_string_value(json_array_get(warnings, i)), NULL);
}

static json_t *select_by_reason(const json_t *rows, bool has_reason)
{
	json_t *selected = json_array(), *row;
	size_t i;

	json_array_foreach(rows, i, row)
		if (json_is_string(json_object_get(row, "reason")) == has_reason)
			json_array_append(selected, row);
	return selected;
}

static void print_adopted(const struct cli *c, const json_t *topics)
{
	json_t *rows = json_array(), *row;
	bool has_own = false;
	size_t i;

	json_array_foreach(topics, i, row) {
		has_own |= json_integer_value(json_object_get(row, "own_offsets")) > 0;
		if (json_is_true(json_object_get(row, "is_adopted")))
			json_array_append(rows, row);
	}
	print_section(c, "Topics that already exist here (up to OWN_OFFSETS records exist only in this cluster):",
		      rows,
		      (const char *const[]){ "name", "own_offsets", NULL });
	if (!has_own)
		return;
	putchar('\n');
	suggest_line(stdout,
		     "Topics with records of their own stay read-only until you run "
		     "`moldau mirror set-aside %s --to DIRECTORY`.",
		     c->args[1]);
	suggest_line(stdout, "`moldau mirror delete %s` makes them writable again as they are.", c->args[1]);
}

void mirror_print_created(const struct cli *c, const struct create_mirror_response *response)
{
	json_t *result = wire_to_json(&wire_create_mirror_response, 0, response);
	const json_t *topics = json_object_get(result, "topics"), *groups = json_object_get(result, "groups");
	bool dry_run = cli_has(c, "dry-run");

	json_object_del(result, "throttle_time_ms");
	json_object_del(result, "error_code");
	json_object_del(result, "error_message");
	json_object_set_new(result, "name", json_string(c->args[1]));
	json_object_set_new(result, "dry_run", json_boolean(dry_run));
	if (cli_json(c)) {
		cli_print_json(result, JSON_INDENT(2));
		return;
	}
	if (dry_run)
		puts("The source accepts this client. Nothing was created.");
	else
		suggest_line(stdout, "Created the mirror %s. `moldau mirror describe %s` shows its lag.", c->args[1],
			     c->args[1]);
	print_section(c, "Topics to copy:", select_by_reason(topics, false),
		      (const char *const[]){ "name", "source_name", "partitions", NULL });
	print_adopted(c, topics);
	print_section(c, "Groups to copy:", select_by_reason(groups, false), (const char *const[]){ "name", NULL });
	print_section(c, "Topics that cannot be copied:", select_by_reason(topics, true),
		      (const char *const[]){ "source_name", "reason", NULL });
	print_section(c, "Groups that cannot be copied:", select_by_reason(groups, true),
		      (const char *const[]){ "name", "reason", NULL });
	if (json_array_size(topics) == 0)
		puts("No topic of the source is selected yet.");
	if (json_array_size(groups) == 0)
		puts("No group is selected yet. The source lists only the groups that the mirror may describe.");
	print_warnings(result);
	json_decref(result);
}

/* The protocol has -1 for what is not known. */
static void replace_unknown(json_t *object)
{
	static const char *const keys[] = { "lag", "source_end", "local_end", "copied_ms", "forced_lag" };

	for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
		if (json_integer_value(json_object_get(object, keys[i])) < 0)
			json_object_set_new(object, keys[i], json_null());
	json_int_t lag_ms = json_integer_value(json_object_get(object, "lag_ms"));

	if (json_object_del(object, "lag_ms") == 0)
		json_object_set_new(object, "lag_seconds", lag_ms < 0 ? json_null() : json_integer(lag_ms / 1000));
}

static void replace_unknown_in(const json_t *object, const char *key)
{
	const json_t *rows = json_object_get(object, key);

	for (size_t i = 0; i < json_array_size(rows); i++)
		replace_unknown(json_array_get(rows, i));
}

static json_t *render_mirror(const struct describe_mirrors_response_mirror *mirror)
{
	json_t *out = wire_to_json(&wire_describe_mirrors_response_mirror, 0, mirror);
	const json_t *topics = json_object_get(out, "topics");

	if (mirror->inventory_ms == 0) {
		json_object_set_new(out, "inventory_ms", json_null());
		json_object_set_new(out, "unsettled", json_null());
	}
	if (mirror->promotion.len <= 0)
		json_object_set_new(out, "promotion", json_null());
	replace_unknown(out);
	replace_unknown_in(out, "topics");
	replace_unknown_in(out, "groups");
	for (size_t i = 0; i < json_array_size(topics); i++)
		replace_unknown_in(json_array_get(topics, i), "partitions");
	return out;
}

void mirror_print_list(const struct cli *c, const struct describe_mirrors_response *response)
{
	json_t *rows = json_array();

	for (int32_t i = 0; i < response->mirrors_n; i++) {
		const struct describe_mirrors_response_mirror *mirror = &response->mirrors[i];
		json_t *row = json_pack("{s:i, s:I, s:i}", "topics", mirror->topics_n, "lag", (json_int_t)mirror->lag,
					"failed_partitions", mirror->failed_partitions);

		replace_unknown(row);
		admin_command_set(row, "name", mirror->name);
		admin_command_set(row, "state", mirror->state);
		admin_command_set(row, "bootstrap_servers", mirror->bootstrap_servers);
		admin_command_set(row, "last_error", mirror->last_error);
		json_array_append_new(rows, row);
	}
	admin_command_print(c, rows, (const char *const[]){ "name", "state", "topics", "lag", "failed_partitions",
							    "bootstrap_servers", NULL });
}

/* Those with a reason; with --partitions, all. */
static json_t *collect_partitions(const struct cli *c, const json_t *topics)
{
	json_t *rows = json_array(), *topic, *partition;
	size_t t, p;

	json_array_foreach(topics, t, topic) {
		json_array_foreach(json_object_get(topic, "partitions"), p, partition) {
			if (!cli_has(c, "partitions") && !json_is_string(json_object_get(partition, "reason")))
				continue;
			json_object_set(partition, "topic", json_object_get(topic, "name"));
			json_object_set(partition, "partition", json_object_get(partition, "partition_index"));
			json_array_append(rows, partition);
		}
	}
	return rows;
}

static void print_member(const json_t *mirror, const char *label, const char *key)
{
	const json_t *value = json_object_get(mirror, key);
	bool is_list = json_is_array(value);

	for (size_t i = 0; i < (is_list ? json_array_size(value) : json_is_string(value)); i++)
		printable_line(stdout, "%-17s%s", i == 0 ? label : "",
			       json_string_value(is_list ? json_array_get(value, i) : value));
}

static void print_forced(const struct describe_mirrors_response_mirror *mirror)
{
	if (mirror->forced_lag < 0)
		printf("%-17sforced, with an unknown lag\n", "");
	else
		printf("%-17sforced; the last known lag was %lld record%s\n", "", (long long)mirror->forced_lag,
		       plural_ending(mirror->forced_lag));
}

static void print_inventory(const struct describe_mirrors_response_mirror *mirror)
{
	long long age_s = max((clock_os()->wall_ms(clock_os()) - mirror->inventory_ms) / 1000, 0);
	char state[MIRROR_REASON_BYTES] = "every item is equal, excluded or accepted";

	if (mirror->unsettled > 0)
		mirror_describe_unsettled(mirror->unsettled, state);
	if (mirror->inventory_ms == 0)
		printf("%-17sunknown\n", "Inventory");
	else
		printf("%-17s%s, as of %lld s ago\n", "Inventory", state, age_s);
}

void mirror_print_description(const struct cli *c, const struct describe_mirrors_response_mirror *mirror)
{
	static const char *const members[][2] = {
		{ "Mirror", "name" }, { "State", "state" }, { "Error", "last_error" },
		{ "Source", "bootstrap_servers" }, { "Source cluster", "source_cluster_id" },
		{ "Protocol", "security_protocol" }, { "Mechanism", "sasl_mechanism" },
		{ "Topics", "include_topics" }, { "  except", "exclude_topics" },
		{ "Groups", "include_groups" }, { "  except", "exclude_groups" }, { "Promotion", "promotion" },
	};
	json_t *out = render_mirror(mirror);

	if (cli_json(c)) {
		cli_print_json(out, JSON_INDENT(2));
		return;
	}
	for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
		print_member(out, members[i][0], members[i][1]);
	if (mirror->promotion_forced)
		print_forced(mirror);
	if (mirror->copy_access)
		printf("%-17sall ACLs and the quotas are copied\n", "Access");
	if (mirror->throttle > 0)
		printf("%-17s%lld bytes per second\n", "Throttle", (long long)mirror->throttle);
	print_inventory(mirror);
	if (mirror->lag < 0)
		printf("%-17sunknown\n", "Lag");
	else
		printf("%-17s%lld record%s\n", "Lag", (long long)mirror->lag, plural_ending(mirror->lag));
	if (mirror->lag_ms >= 0)
		printf("%-17s%lld seconds\n", "Behind by", (long long)mirror->lag_ms / 1000);
	else
		printf("%-17sunknown\n", "Behind by");
	print_section(c, "Topics:", get_rows(out, "topics"),
		      (const char *const[]){ "name", "state", "partition_count", "lag", "lag_seconds", "reason",
					     NULL });
	print_section(c, "Partitions:", collect_partitions(c, json_object_get(out, "topics")), (const char *const[]){
		"topic", "partition", "state", "source_end", "local_end", "lag", "reason", NULL });
	print_section(c, "Topics that are not copied:", get_rows(out, "conflicts"),
		      (const char *const[]){ "source_name", "reason", NULL });
	print_section(c, "Groups:", get_rows(out, "groups"),
		      (const char *const[]){ "name", "state", "partitions", "reason", NULL });
	mirror_print_findings(c, "Differences from the source:", get_rows(out, "differences"));
	mirror_print_findings(c, "Found when the promotion began:", get_rows(out, "findings"));
	print_warnings(out);
	json_decref(out);
}
