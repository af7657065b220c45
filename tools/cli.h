/*
 * cli.h - what the subcommands of `moldau` share: options, errors, tables, JSON, exit codes.
 *
 * Exit codes: 0 done; 1 the cluster said no, or part of the work failed; 2 wrong usage;
 * 3 the cluster could not be reached. (man/moldau.1)
 */
#ifndef TOOLS_CLI_H
#define TOOLS_CLI_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "printable.h"

#define CLI_STILL_WAITING_S 30		/* a command that waits without progress says so this often */

enum cli_exit { CLI_OK = 0, CLI_FAILED = 1, CLI_USAGE = 2, CLI_UNREACHABLE = 3 };

struct cli_option {
	const char *name;		/* long name without dashes */
	bool has_value;
	const char *value_name;		/* for --help */
	const char *help;		/* "VERB, VERB: ...": for these only */
};

/* The parsed line of a subcommand: values by option name, then what is left. */
struct cli {
	const char *program;		/* "moldau topics" */
	const struct cli_option *options;	/* ends with name NULL */
	struct { const char *name, *value; } set[64];
	int n_set;
	const char *args[64];
	int n_args;
	int verb;			/* the index of args[0] in the command's verbs, if it has any */
};

/* Adds a subcommand's words to c, whose program and options are set. False: an error was printed. */
bool cli_parse(struct cli *c, int argc, char **argv);
/* Value of an option, or fallback. Repeated options: cli_values(). */
const char *cli_value(const struct cli *c, const char *name, const char *fallback);
bool cli_has(const struct cli *c, const char *name);
/* The i-th value given for a repeated option, or NULL. */
const char *cli_values(const struct cli *c, const char *name, int i);
/* For an option that names what a command works on: two values are refused, since only the last would count. */
void cli_require_single(const struct cli *c, const char *name);
/* A number in [min, max]; prints an error and exits CLI_USAGE when it is not one. */
int64_t cli_number(const struct cli *c, const char *name, int64_t fallback, int64_t min, int64_t max);
bool cli_json(const struct cli *c);	/* --output json */
/* Milliseconds since 1970 from ISO 8601, from that number, from "now", or from "15m" ago. Exits like cli_number(). */
int64_t cli_time(const struct cli *c, const char *name, int64_t fallback);
/* An environment variable; NULL if it is not set or empty. */
const char *cli_variable(const char *name);

/* The option that a word such as "--count" or "-n" is, or NULL. */
const struct cli_option *cli_find_option(const struct cli_option *options, const char *word);
/* The option's short form, or '\0'. */
char cli_find_letter(const struct cli_option *options, const struct cli_option *option);

/* The name nearest to a word that is none, among those tried; NULL: none is near. */
struct cli_near {
	const char *word, *name;
	int best;
};
struct cli_near cli_near(const char *word);
void cli_near_try(struct cli_near *n, const char *name);

/* Three lines at most: what happened, the details, what to do next (the last two may be NULL).
 * Like the cells of tables, the first two may hold users' text, which is made printable.
 * A command in backticks gets the options with which the user chose the cluster (suggest.h). */
void cli_error(const char *what, const char *detail, const char *hint);
/* Asks on the standard error, and reads a line of the standard input. True if that line begins with y or Y. */
bool cli_confirm(const char *question);

/* An aligned table: columns are as wide as their widest cell; numbers to the right. A head ">LAG" says that this
 * is a column of numbers, even when "-" is all that it has. With ">>IN/S" they may have fractions and units. */
struct cli_table;
struct json_t;
struct cli_table *cli_table_new(int columns, const char *const *heads);
void cli_table_cell(struct cli_table *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void cli_table_print(struct cli_table *t, FILE *to);	/* frees it */
void cli_table_free(struct cli_table *t);
int cli_table_rows(const struct cli_table *t);		/* without the heads */

/* To stdout, and freed; flags are jansson's. */
void cli_print_json(struct json_t *j, size_t flags);
/* o.NAME: null for len < 0, the text, or o.NAME_hex when it is not UTF-8. */
void cli_json_bytes(struct json_t *o, const char *name, const uint8_t *p, int32_t len);

/* The options every subcommand that talks to a cluster has. */
#define CLI_COMMON \
	{ "bootstrap", true, "HOST:PORT", "comma-separated brokers (default 127.0.0.1:9092, or $MOLDAU_BOOTSTRAP)" }, \
	{ "cluster", true, "NAME", "connect to this managed cluster (default $MOLDAU_CLUSTER)" }, \
	{ "profile", true, "NAME", "connect with this saved profile (default $MOLDAU_PROFILE)" }, \
	{ "property", true, "NAME=VALUE", "a client property; may be given several times" }, \
	{ "command-config", true, "FILE", "client properties for TLS and SASL (default $MOLDAU_COMMAND_CONFIG)" }, \
	{ "output", true, "FORMAT", "table (default) or json" }, \
	{ "timeout", true, "SECONDS", "how long to wait for the cluster (default 30)" }, \
	{ "help", false, NULL, "this text" }, \
	{ NULL, false, NULL, NULL }

#endif
