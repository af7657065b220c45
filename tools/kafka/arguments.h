/*
 * arguments.h - the command lines of Kafka's tools.
 *
 * They differ from those of cli_parse(): a long option may have one dash, letters have other meanings, and most options
 * have had several names. The result is a struct cli all the same, with each option under its name in Kafka 4.4.
 * Every function here ends the process after a message if the line is wrong.
 */
#ifndef TOOLS_KAFKA_ARGUMENTS_H
#define TOOLS_KAFKA_ARGUMENTS_H

#include "base/properties.h"
#include "tools/cli.h"

struct option_alias {
	const char *alias, *name;
};

struct tool_syntax {
	const char *name, *synopsis;
	/*
	 * Besides --bootstrap-server, --command-config, --help and --version. A value name that ends with "..." allows
	 * the option several times, and one in brackets makes the value optional.
	 */
	const struct cli_option *options;
	const struct option_alias *aliases;	/* ends with NULLs; may be NULL */
	const char *command;	/* the first word that is no option; NULL: such words are ignored, as in Kafka */
	int command_words;	/* that follow it */
};

void arguments_parse(struct cli *c, const struct tool_syntax *syntax, int argc, char **argv);
void arguments_refuse(const struct cli *c, const char *format, ...) __attribute__((noreturn, format(printf, 2, 3)));

/* A list is the names of options with spaces between them. */
int arguments_count(const struct cli *c, const char *list);
void arguments_require(const struct cli *c, const char *list);
/* If `option` is given, none of the list may be. */
void arguments_exclude(const struct cli *c, const char *option, const char *list);
/* If `option` is given, one of the list must be. */
void arguments_depend(const struct cli *c, const char *option, const char *list);

/* Adds the properties of the file that one option names, then the NAME=VALUE pairs of another, which may be NULL. */
void arguments_read_properties(const struct cli *c, const char *file_option, const char *pair_option,
			       struct properties *list);

#endif
