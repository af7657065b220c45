/* command.c - see command.h. */
#include "command.h"

#include <string.h>

const struct cli_command *command_find(const struct command_group *groups, const char *name)
{
	for (const struct command_group *group = groups; group->title; group++)
		for (const struct cli_command *const *command = group->commands; *command; command++)
			if (strcmp((*command)->name, name) == 0)
				return *command;
	return NULL;
}

const struct cli_verb *command_find_verb(const struct cli_command *command, const char *name)
{
	for (int i = 0; i < command->verbs_n; i++)
		if (strcmp(command->verbs[i].name, name) == 0)
			return &command->verbs[i];
	return NULL;
}

static bool names_verb(const struct cli_option *option, const char *verb)
{
	for (const char *at = option->help;; at += strspn(at, ", ")) {
		size_t word = strcspn(at, ",: ");
		char after = at[word];

		if (after != ',' && after != ':')
			return false;
		if (word == strlen(verb) && memcmp(at, verb, word) == 0)
			return true;
		if (after == ':')
			return false;
		at += word;
	}
}

bool command_option_is_common(const struct cli_command *command, const struct cli_option *option)
{
	for (int i = 0; i < command->verbs_n; i++)
		if (names_verb(option, command->verbs[i].name))
			return false;
	return true;
}

bool command_option_applies(const struct cli_command *command, const struct cli_option *option, const char *verb)
{
	return names_verb(option, verb) || command_option_is_common(command, option);
}

/* Another verb's option would be ignored, and the user would believe that it had taken effect. */
static bool check_options(const struct cli_command *command, const struct cli *c, const char *verb)
{
	for (const struct cli_option *option = c->options; option->name; option++) {
		if (!cli_has(c, option->name) || command_option_applies(command, option, verb))
			continue;
		printable_line(stderr, "%s %s: --%s is only for %.*s", c->program, verb, option->name,
			       (int)strcspn(option->help, ":"), option->help);
		return false;
	}
	return true;
}

static bool check_arguments(const struct cli *c, const struct cli_verb *verb)
{
	int given = c->n_args - 1;

	if (given >= verb->least && given <= verb->most)
		return true;
	if (given > verb->most)
		printable_line(stderr, "%s %s: unexpected argument \"%s\"", c->program, verb->name,
			       c->args[verb->most + 1]);
	else
		printable_line(stderr, "%s %s: an argument is missing", c->program, verb->name);
	printable_line(stderr, "  usage: %s %s%s%s [OPTION]...", c->program, verb->name, *verb->args ? " " : "",
		       verb->args);
	return false;
}

static void reject_verb(const struct cli_command *command, const struct cli *c)
{
	struct cli_near near = cli_near(c->n_args > 0 ? c->args[0] : "");

	for (int i = 0; i < command->verbs_n; i++)
		cli_near_try(&near, command->verbs[i].name);
	if (c->n_args == 0)
		printable_line(stderr, "%s: choose one of these commands:", c->program);
	else if (near.name)
		printable_line(stderr, "%s: unknown command \"%s\"; did you mean \"%s\"?", c->program, near.word,
			       near.name);
	else
		printable_line(stderr, "%s: unknown command \"%s\"", c->program, near.word);
	for (const struct cli_verb *verb = command->verbs; verb < command->verbs + command->verbs_n; verb++)
		printable_line(stderr, "  %s %s%s%s", c->program, verb->name, *verb->args ? " " : "", verb->args);
}

bool command_choose_verb(const struct cli_command *command, struct cli *c)
{
	if (c->n_args == 0 && command->default_verb)
		c->args[c->n_args++] = command->default_verb;
	const struct cli_verb *verb = c->n_args > 0 ? command_find_verb(command, c->args[0]) : NULL;

	if (!verb) {
		reject_verb(command, c);
		return false;
	}
	c->verb = (int)(verb - command->verbs);
	return check_arguments(c, verb) && check_options(command, c, verb->name);
}
