/*
 * command.h - describes a subcommand of `moldau`, such as `moldau topics`, and its verbs, such as `create`.
 *
 * Argument checks, help, shell completion and suggested commands all read these tables, so they cannot disagree.
 */
#ifndef TOOLS_COMMAND_H
#define TOOLS_COMMAND_H

#include "cli.h"

struct cli_verb {
	const char *name;
	int least, most;		/* arguments after the verb */
	const char *args;		/* for the usage line: "PATH VALUE"; "" for none */
	const char *summary;
};

struct cli_command {
	const char *name, *summary;
	const char *args;		/* for the usage line of a command without verbs */
	const struct cli_verb *verbs;
	int verbs_n;
	const char *default_verb;	/* NULL: a verb is required */
	const struct cli_option *options;
	const char *examples;		/* indented lines; a verb's help shows those that use the verb */
	int (*run)(const struct cli *c);	/* returns the exit status */
};

/* A section of `moldau --help`. Both the list of sections and each list of commands end with NULL. */
struct command_group {
	const char *title;
	const struct cli_command *const *commands;
};

/* These return NULL for an unknown name. */
const struct cli_command *command_find(const struct command_group *groups, const char *name);
const struct cli_verb *command_find_verb(const struct cli_command *command, const char *name);

/* An option whose help begins with verbs, as in "create, alter: ...", is only for those verbs. */
bool command_option_is_common(const struct cli_command *command, const struct cli_option *option);
bool command_option_applies(const struct cli_command *command, const struct cli_option *option, const char *verb);

/* Sets c->verb, after checking the verb's arguments and options. False: an error was printed. */
bool command_choose_verb(const struct cli_command *command, struct cli *c);

extern const struct cli_command cmd_topics, cmd_produce, cmd_consume, cmd_schemas, cmd_groups, cmd_transactions,
	cmd_perf, cmd_acls, cmd_users, cmd_quotas, cmd_configs, cmd_apply, cmd_export, cmd_dev, cmd_hosts, cmd_health,
	cmd_top, cmd_clients, cmd_debug, cmd_brokers, cmd_rebalance, cmd_upgrade, cmd_mirror, cmd_tier, cmd_backup,
	cmd_restore, cmd_quorum, cmd_log, cmd_clusters, cmd_channels, cmd_console, cmd_access_keys, cmd_roles, cmd_ca,
	cmd_profile, cmd_relay;

#endif
