/* help.c - see help.h. */
#include "help.h"

#include <ctype.h>
#include <string.h>

#define NAME_COLUMNS 12
#define VERB_INDENT (NAME_COLUMNS + 6)
#define VERB_LIST_COLUMNS 100

static void print_verb_names(const struct cli_command *command, FILE *to)
{
	int column = 0;

	for (int i = 0; i < command->verbs_n; i++) {
		const char *name = command->verbs[i].name;
		bool is_last = i == command->verbs_n - 1;

		if (column == 0)
			column = fprintf(to, "%*s", VERB_INDENT - 1, "");
		column += fprintf(to, " %s%s", name, is_last ? "" : ",");
		if (is_last || column + (int)strlen(command->verbs[i + 1].name) + 2 > VERB_LIST_COLUMNS) {
			(void)fputc('\n', to);
			column = 0;
		}
	}
}

void help_print_overview(const struct command_group *groups, FILE *to)
{
	(void)fputs("usage: moldau COMMAND [SUBCOMMAND] [ARGUMENT]... [OPTION]...\n", to);
	for (const struct command_group *group = groups; group->title; group++) {
		(void)fprintf(to, "\n%s:\n", group->title);
		for (const struct cli_command *const *command = group->commands; *command; command++) {
			(void)fprintf(to, "  %-*s  %s%s\n", NAME_COLUMNS, (*command)->name, (*command)->summary,
				      (*command)->verbs_n > 0 ? ":" : "");
			print_verb_names(*command, to);
		}
	}
	(void)fputs("\nFor options and examples, run \"moldau COMMAND [SUBCOMMAND] --help\". "
		    "See also \"man moldau\".\n",
		    to);
}

static void print_summary(const char *summary)
{
	printf("\n%c%s.\n", toupper((unsigned char)summary[0]), summary + 1);
}

/* With the verb "", these are the options that all verbs share. */
static void print_options(const struct cli_command *command, const char *verb)
{
	for (const struct cli_option *option = command->options; option->name; option++) {
		char left[64], letter = cli_find_letter(command->options, option);
		const char *text = option->help;

		if (!command_option_applies(command, option, verb))
			continue;
		if (!command_option_is_common(command, option))
			text += strcspn(text, ":") + strlen(": ");
		(void)snprintf(left, sizeof left, "--%s %s", option->name, option->has_value ? option->value_name : "");
		printf("  %-28s %c%c  %s\n", left, letter ? '-' : ' ', letter ? letter : ' ', text);
	}
}

/* An example ends at a line break that no backslash precedes. */
static size_t measure_example(const char *text)
{
	size_t len = strcspn(text, "\n");

	while (len > 0 && text[len - 1] == '\\')
		len += 1 + strcspn(text + len + 1, "\n");
	return len;
}

static void print_verb_examples(const struct cli_command *command, const struct cli_verb *verb)
{
	const char *title = "\nexamples:\n";
	char call[96];
	size_t call_len = (size_t)snprintf(call, sizeof call, "moldau %s %s", command->name, verb->name);

	for (const char *example = command->examples; *example; example += measure_example(example) + 1) {
		size_t len = measure_example(example);
		const char *found = memmem(example, len, call, call_len);

		if (!found || !isspace((unsigned char)found[call_len]))
			continue;
		printf("%s%.*s\n", title, (int)len, example);
		title = "";
	}
}

static void print_verb(const struct cli_command *command, const struct cli_verb *verb)
{
	printf("usage: moldau %s %s%s%s [OPTION]...\n", command->name, verb->name, *verb->args ? " " : "", verb->args);
	print_summary(verb->summary);
	puts("\noptions:");
	print_options(command, verb->name);
	print_verb_examples(command, verb);
}

static void print_verbs(const struct cli_command *command)
{
	int width = 0;

	for (int i = 0; i < command->verbs_n; i++)
		if ((int)strlen(command->verbs[i].name) > width)
			width = (int)strlen(command->verbs[i].name);
	puts("\nsubcommands:");
	for (int i = 0; i < command->verbs_n; i++) {
		const struct cli_verb *verb = &command->verbs[i];
		bool is_default = command->default_verb && strcmp(command->default_verb, verb->name) == 0;

		printf("  %-*s  %s%s\n", width, verb->name, verb->summary, is_default ? " (the default)" : "");
	}
}

void help_print_command(const struct cli_command *command, const char *verb_name)
{
	const struct cli_verb *verb = command_find_verb(command, verb_name);
	bool has_verbs = command->verbs_n > 0;
	const char *args = has_verbs ? "SUBCOMMAND [ARGUMENT]..." : command->args;

	if (verb) {
		print_verb(command, verb);
		return;
	}
	printf("usage: moldau %s%s%s [OPTION]...\n", command->name, *args ? " " : "", args);
	print_summary(command->summary);
	if (has_verbs)
		print_verbs(command);
	puts(has_verbs ? "\noptions of all subcommands:" : "\noptions:");
	print_options(command, "");
	if (command->examples)
		printf("\nexamples:\n%s", command->examples);
	if (has_verbs)
		printf("\nFor a subcommand's own options, run \"moldau %s SUBCOMMAND --help\".\n", command->name);
}
