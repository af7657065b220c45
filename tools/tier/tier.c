/* tier.c - moldau tier, and its check of a store. man/moldau-tier.1 */
#include <jansson.h>
#include <string.h>

#include "decisions.h"
#include "store/check.h"
#include "store_options.h"
#include "tools/command.h"
#include "wire/mirror_gen.h"

/* options: moldau-tier.1 */
static const struct cli_option options[] = {
	{ "config", true, "FILE", "check: a broker's settings file, or moldau-control's --tiered-storage file" },
	{ "set", true, "NAME=VALUE", "check: override a setting in the --config file; may be given several times" },
	{ "force", false, NULL, "take-over: proceed even if another copy of this cluster may still be running" },
	{ "partition", true, "N", "accept-loss, discard: only this partition" },
	{ "dry-run", false, NULL, "accept-loss, discard: print which records would be lost, and change nothing" },
	CLI_COMMON
};

enum verb { VERB_CHECK, VERB_TAKE_OVER, VERB_ACCEPT_LOSS, VERB_DISCARD };

static bool has_failed(const struct store_check *check, unsigned step)
{
	return check->failed && step + 1 == check->steps_n;
}

static void print_json(const struct store_check *check, bool takes_damage)
{
	json_t *steps = json_array();
	json_t *result = json_pack("{s:b, s:o, s:s*}", "ok", !check->failed, "steps", steps, "hint", check->hint);

	for (unsigned i = 0; i < check->steps_n; i++)
		json_array_append_new(steps, json_pack("{s:s, s:b, s:I}", "name", check->steps[i].name, "ok",
						       !has_failed(check, i), "ms", (json_int_t)check->steps[i].ms));
	cli_json_bytes(result, "store", (const uint8_t *)check->store, (int32_t)strlen(check->store));
	json_object_set_new(result, "ignores_checksums", check->failed ? json_null() : json_boolean(takes_damage));
	if (check->failed)
		cli_json_bytes(result, "error", (const uint8_t *)check->message, (int32_t)strlen(check->message));
	cli_print_json(result, JSON_INDENT(2));
}

static void print_table(const struct store_check *check)
{
	struct cli_table *table = cli_table_new(3, (const char *const[]){ "STEP", "RESULT", ">MS" });

	for (unsigned i = 0; i < check->steps_n; i++) {
		cli_table_cell(table, "%s", check->steps[i].name);
		cli_table_cell(table, "%s", has_failed(check, i) ? "failed" : "ok");
		cli_table_cell(table, "%llu", (unsigned long long)check->steps[i].ms);
	}
	printable_line(stdout, "%s", check->store);
	cli_table_print(table, stdout);
	fflush(stdout);
	if (check->failed)
		cli_error("the object store check failed", check->message, check->hint);
}

static int check_store(const struct cli *c)
{
	struct store_settings settings;
	struct store_check check;
	bool as_json = cli_json(c);
	uint32_t timeout_ms = (uint32_t)cli_number(c, "timeout", 10, 1, 3600) * 1000;

	if (!store_options_read(c, &settings))
		return CLI_USAGE;
	store_check_run(&settings, timeout_ms, &check);
	bool takes_damage = !check.failed && store_check_takes_damage(&settings, timeout_ms);

	if (as_json)
		print_json(&check, takes_damage);
	else
		print_table(&check);
	if (takes_damage)
		printable_line(stderr,
			       "warning: the object store accepted an object with a wrong checksum, so an upload "
			       "that is damaged in transit is noticed only when it is read");
	return check.failed ? CLI_FAILED : CLI_OK;
}

static const struct cli_verb verbs[] = {
	[VERB_CHECK] = { "check", 0, 0, "", "check that the bucket allows writes, reads, listings and deletes" },
	[VERB_TAKE_OVER] = { "take-over", 0, 0, "", "make this cluster the owner of the bucket's data" },
	[VERB_ACCEPT_LOSS] = { "accept-loss", 1, 1, "TOPIC",
			       "give up a topic's unreadable tiered records, so that consumers can continue" },
	[VERB_DISCARD] = { "discard", 1, 1, "TOPIC",
			   "delete a topic's tiered records that were set aside after a restore" },
};

static int run_tier_command(const struct cli *c)
{
	int status = CLI_FAILED;

	if (c->verb == VERB_TAKE_OVER && cli_has(c, "dry-run")) {
		cli_error("take-over has no dry run", NULL, "`moldau health` says whether it is needed.");
		return CLI_USAGE;
	}
	if (c->verb == VERB_CHECK)
		return check_store(c);
	struct kc *k = kc_open_with_own_id(c);

	if (!k)
		return CLI_UNREACHABLE;
	if (kc_version(k, KAFKA_TAKE_OVER_STORE, 0) < 0)
		cli_error("this broker does not support the request", "It is Apache Kafka, or another product.", NULL);
	else if (c->verb == VERB_TAKE_OVER)
		status = tier_take_over(k, c);
	else
		status = tier_discard_records(k, c, c->verb == VERB_DISCARD);
	kc_close(k);
	return status;
}

const struct cli_command cmd_tier = {
	.name = "tier",
	.summary = "check and repair tiered storage",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples = "  moldau tier check --config /etc/moldau/broker.conf\n"
		    "  moldau tier take-over\n"
		    "  moldau tier accept-loss orders --dry-run\n"
		    "  moldau tier discard orders --partition 0 --dry-run\n",
	.run = run_tier_command,
};
