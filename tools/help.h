/* help.h - prints --help from the tables of command.h. */
#ifndef TOOLS_HELP_H
#define TOOLS_HELP_H

#include "command.h"

/* All commands, each with its verbs. */
void help_print_overview(const struct command_group *groups, FILE *to);
/* To the standard output: the help of this verb, or of the entire command if it has no such verb. */
void help_print_command(const struct cli_command *command, const char *verb_name);

#endif
