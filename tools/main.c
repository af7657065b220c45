/* main.c - the `moldau` command: one binary, one file a subcommand. man/moldau.1 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli.h"
#include "complete.h"
#include "config.h"
#include "kafka/dispatch.h"

static int cmd_version(int argc, char **argv)
{
	static const struct cli_option options[] = {
		{ "output", true, "FORMAT", "table (default) or json" },
		{ "help", false, NULL, "this text" },
		{ NULL, false, NULL, NULL },
	};
	struct cli c;

	if (!cli_parse(&c, "moldau version", "moldau version [--output json]", options, argc, argv))
		return CLI_USAGE;
	if (c.n_args > 0) {
		fprintf(stderr, "moldau version: unexpected argument \"%s\"\n", c.args[0]);
		return CLI_USAGE;
	}
	if (cli_json(&c))
		printf("{\"version\":\"%s\",\"kafka_protocol\":\"4.4\"}\n", PACKAGE_VERSION);
	else
		printf("moldau %s (protocol of Apache Kafka 4.4)\n", PACKAGE_VERSION);
	return CLI_OK;
}

enum group { DATA, ACCESS, OPERATION, CONTROL_PLANE, OTHER };

static const char *const group_titles[] = {
	"topics and records", "access and settings", "running a cluster", "the control plane", "other",
};

static const struct {
	enum group group;		/* the rows of one are adjacent */
	const char *name;
	int (*run)(int argc, char **argv);
	const char *help;
} commands[] = {
	{ DATA, "topics", cmd_topics, "list, create, describe, alter, delete, restore topics; add or move partitions" },
	{ DATA, "produce", cmd_produce, "send lines from standard input to a topic" },
	{ DATA, "consume", cmd_consume, "print the records of a topic" },
	{ DATA, "schemas", cmd_schemas, "list, show, register, check, delete schemas" },
	{ DATA, "groups", cmd_groups, "list, describe, delete consumer groups; reset offsets; resend dead letters" },
	{ DATA, "transactions", cmd_transactions, "list and describe transactions, find and abort hanging ones" },
	{ DATA, "perf", cmd_perf, "measure throughput and end-to-end latency" },
	{ ACCESS, "acls", cmd_acls, "list, add, remove ACLs" },
	{ ACCESS, "users", cmd_users, "create a user for an application; list, set, delete SCRAM users" },
	{ ACCESS, "quotas", cmd_quotas, "list, set, remove client quotas" },
	{ ACCESS, "configs", cmd_configs, "describe and change the settings of brokers and topics" },
	{ ACCESS, "apply", cmd_apply, "make topics, users, ACLs, quotas and schemas match a YAML file" },
	{ ACCESS, "export", cmd_export, "print topics, users, ACLs, quotas and schemas as a YAML file for apply" },
	{ OPERATION, "dev", cmd_dev, "run a local cluster (quorum and brokers) in the foreground" },
	{ OPERATION, "hosts", cmd_hosts, "set up a secured cluster on separate hosts; add and replace hosts" },
	{ OPERATION, "health", cmd_health, "say whether the cluster is healthy, and what is wrong" },
	{ OPERATION, "top", cmd_top, "show the busiest topics, partitions and clients, and hot keys" },
	{ OPERATION, "clients", cmd_clients, "list connected clients, and refused requests with the reason" },
	{ OPERATION, "debug", cmd_debug, "collect diagnostics into an archive for a bug report" },
	{ OPERATION, "brokers", cmd_brokers, "list, drain, unregister brokers" },
	{ OPERATION, "rebalance", cmd_rebalance, "spread replicas and leaders evenly over the brokers" },
	{ OPERATION, "upgrade", cmd_upgrade, "show which nodes are upgraded, and finalize an upgrade" },
	{ OPERATION, "mirror", cmd_mirror, "replicate another cluster with the same offsets, and fail over from it" },
	{ OPERATION, "tier", cmd_tier, "check or take over the tiered storage bucket; accept the loss of records" },
	{ OPERATION, "backup", cmd_backup, "show the backup's status and restore points; verify or delete the backup" },
	{ OPERATION, "restore", cmd_restore, "restore a cluster or a topic from a backup" },
	{ OPERATION, "quorum", cmd_quorum, "show and change the metadata quorum's members and znodes" },
	{ OPERATION, "log", cmd_log, "dump segment files, or repair a damaged partition" },
	{ CONTROL_PLANE, "clusters", cmd_clusters, "create, change, delete managed clusters; attach others" },
	{ CONTROL_PLANE, "channels", cmd_channels, "copy topics to Iceberg tables or to S3, each record once" },
	{ CONTROL_PLANE, "console", cmd_console, "serve a cluster's web console, or sign in to a running one" },
	{ CONTROL_PLANE, "access-keys", cmd_access_keys, "create, list, revoke the access keys of the control plane" },
	{ CONTROL_PLANE, "roles", cmd_roles, "create, list, delete roles for temporary credentials" },
	{ CONTROL_PLANE, "ca", cmd_ca, "show and replace the certificate authorities of the control plane" },
	{ OTHER, "profile", cmd_profile, "save a cluster's address, credentials and schema registry under a name" },
	{ OTHER, "relay", cmd_relay, "connect standard input and output to a broker, for use as a proxy command" },
	{ OTHER, "version", cmd_version, "print the version" },
};

#define N (sizeof commands / sizeof commands[0])

static int usage(FILE *to)
{
	int width = 0;

	for (size_t i = 0; i < N; i++)
		width = (int)strlen(commands[i].name) > width ? (int)strlen(commands[i].name) : width;
	fputs("usage: moldau COMMAND [OPTION]...\n", to);
	for (size_t i = 0; i < N; i++) {
		if (i == 0 || commands[i].group != commands[i - 1].group)
			fprintf(to, "\n%s:\n", group_titles[commands[i].group]);
		fprintf(to, "  %-*s  %s\n", width, commands[i].name, commands[i].help);
	}
	fputs("\n\"moldau COMMAND --help\" lists a command's options. See also \"man moldau\".\n", to);
	return to == stdout ? CLI_OK : CLI_USAGE;
}

/* A descriptor that we were started without would be that of the first connection, which our output went to. */
static void fill_descriptors(void)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		if (fcntl(fd, F_GETFD) < 0)
			(void)!open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
}

/* At every exit: output that was cut off must not look like all of it. */
static void check_output(void)
{
	bool lost = ferror(stdout);

	errno = 0;
	if (fclose(stdout) == 0 && !lost)
		return;
	cli_error("not everything could be written to the standard output", errno ? strerror(errno) : NULL, NULL);
	_exit(CLI_FAILED);
}

/* The words of the line to be completed, of which the last is the current one. */
static int complete_line(int argc, char **argv)
{
	for (size_t i = 0; argc > 0 && i < N; i++)
		if (argc == 1 && strncmp(commands[i].name, argv[0], strlen(argv[0])) == 0)
			puts(commands[i].name);
		else if (strcmp(commands[i].name, argv[0]) == 0)
			complete_command(commands[i].run, argc - 1, argv + 1);
	return CLI_OK;
}

int main(int argc, char **argv)
{
	fill_descriptors();
	atexit(check_output);
	kafka_tool_dispatch(argc, argv);
	if (argc < 2)
		return usage(stderr);
	if (strcmp(argv[1], "__complete") == 0)
		return complete_line(argc - 2, argv + 2);
	if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0 || (strcmp(argv[1], "help") == 0 && argc == 2))
		return usage(stdout);
	if (strcmp(argv[1], "help") == 0) {	/* help COMMAND */
		static char option[] = "--help";

		argv[1] = argv[2];
		argv[2] = option;
		argc = 3;
	}
	if (strcmp(argv[1], "--version") == 0)
		argv[1] = "version";
	struct cli_near near = cli_near(argv[1]);
	for (size_t i = 0; i < N; i++) {
		if (strcmp(argv[1], commands[i].name) == 0)
			return commands[i].run(argc - 2, argv + 2);
		cli_near_try(&near, commands[i].name);
	}
	fprintf(stderr, "moldau: unknown command \"%s\"", argv[1]);
	if (near.name)
		fprintf(stderr, "; did you mean \"%s\"?", near.name);
	fputs(near.name ? " See moldau --help.\n" : ". See moldau --help.\n", stderr);
	return CLI_USAGE;
}
