/* rebalance.c - moldau rebalance. man/moldau-rebalance.1 */
#include <string.h>

#include "cluster_admin.h"
#include "tools/command.h"

#define MEASURE_DEFAULT_S 10
#define MEASURE_MAX_S 3600

/* options: moldau-rebalance.1 */
static const struct cli_option options[] = {
	{ "by", true, "count|load", "balance replica and leader counts (default), or traffic" },
	{ "measure", true, "SECONDS", "how long --by load measures the traffic (default 10)" },
	{ "dry-run", false, NULL, "print the plan and move nothing" },
	CLI_COMMON
};

static int run_rebalance_command(const struct cli *c)
{
	if (c->n_args > 0) {
		cli_error("moldau rebalance takes no arguments", NULL,
			  "To move all replicas off a broker, run `moldau brokers drain ID`.");
		return CLI_USAGE;
	}
	struct rebalance_options how = { .balance = true, .dry_run = cli_has(c, "dry-run") };
	const char *by = cli_value(c, "by", "count");

	if (strcmp(by, "load") == 0) {
		how.measure_ms = 1000 * (uint32_t)cli_number(c, "measure", MEASURE_DEFAULT_S, 1, MEASURE_MAX_S);
	} else if (strcmp(by, "count") != 0) {
		cli_error("--by must be count or load", by, NULL);
		return CLI_USAGE;
	} else if (cli_has(c, "measure")) {
		cli_error("--measure needs --by load", NULL, NULL);
		return CLI_USAGE;
	}
	struct kc *k = kc_open(c);

	if (!k)
		return CLI_UNREACHABLE;
	int status = cluster_rebalance(k, c, &how);

	kc_close(k);
	return status;
}

const struct cli_command cmd_rebalance = {
	.name = "rebalance",
	.summary = "spread replicas and leaders evenly over the brokers",
	.args = "",
	.options = options,
	.examples = "  moldau rebalance --by load --dry-run\n",
	.run = run_rebalance_command,
};
