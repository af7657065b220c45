/* suggest.c - see suggest.h. */
#include "suggest.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "base/text.h"

#define OPENING "`moldau "

static const char *const cluster_options[] = {
	"--profile",
	"--cluster",
	"--bootstrap",
	"--command-config",
	"--quorum",
	"--endpoint-url",
	"--ca-bundle",
	NULL,
};

static struct {
	const struct command_group *groups;
	const struct cli_command *command;
	const struct cli *line;
} running;

void suggest_init(const struct command_group *groups, const struct cli_command *command, const struct cli *c)
{
	running.groups = groups;
	running.command = command;
	running.line = c;
}

bool suggest_names_running(const char *text)
{
	const struct cli_command *command = running.command;
	char words[128];

	if (!command)
		return false;
	if (command->verbs_n > 0)
		snprintf(words, sizeof words, OPENING "%s %s`", command->name, command->verbs[running.line->verb].name);
	else
		snprintf(words, sizeof words, OPENING "%s`", command->name);
	return strstr(text, words) != NULL;
}

char *suggest_quote(const char *word)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:,/";
	size_t len = strlen(word), bytes = 4 * len + 3;

	if (len > 0 && strspn(word, plain) == len)
		return mem_strdup(word, len);
	struct text quoted = text_open(mem_alloc(bytes), bytes);

	text_add(&quoted, "'");
	for (const char *at = word; *at; at++)
		if (*at == '\'')
			text_add(&quoted, "'\\''");
		else
			text_put(&quoted, at, 1);
	text_add(&quoted, "'");
	return quoted.p;
}

/* The same name can mean something else: `moldau dev --quorum N` is a count, and `hosts init --profile` a new name. */
static bool have_same_meaning(const struct cli_command *suggested, const char *word)
{
	const struct cli_option *given = cli_find_option(running.command->options, word);
	const struct cli_option *wanted = cli_find_option(suggested->options, word);

	if (!given || !wanted || !command_option_is_common(suggested, wanted))
		return false;
	return strcmp(given->value_name, wanted->value_name) == 0;
}

static void print_option(FILE *to, const char *word, const char *value)
{
	char *quoted = suggest_quote(value);

	printable_print(to, " %s %s", word, quoted);
	mem_free(quoted);
}

static void print_cluster_properties(FILE *to)
{
	const char *property;

	for (int i = 0; (property = cli_values(running.line, "property", i)) != NULL; i++)
		if (str_has_prefix(str_of(property), STR("bootstrap.servers=")) ||
		    str_has_prefix(str_of(property), STR("moldau.cluster=")))
			print_option(to, "--property", property);
}

static void print_options(FILE *to, const char *command_name)
{
	const struct cli_command *suggested = running.groups ? command_find(running.groups, command_name) : NULL;

	for (const char *const *word = cluster_options; suggested && *word; word++) {
		const char *value = cli_value(running.line, *word + strlen("--"), NULL);

		if (value && have_same_meaning(suggested, *word))
			print_option(to, *word, value);
	}
	if (suggested && have_same_meaning(suggested, "--property"))
		print_cluster_properties(to);
}

static bool chooses_cluster(const char *suggestion, size_t len)
{
	for (const char *const *word = cluster_options; *word; word++) {
		const char *found = memmem(suggestion, len, *word, strlen(*word));

		/* --cluster-resource is another option. */
		if (found && found[strlen(*word)] != '-')
			return true;
	}
	return false;
}

static void print_with_options(FILE *to, const char *text)
{
	const char *opening, *closing;

	while ((opening = strstr(text, OPENING)) && (closing = strchr(opening + 1, '`'))) {
		const char *words = opening + strlen(OPENING);
		char *command_name = mem_strdup(words, strcspn(words, " `"));

		(void)fwrite(text, 1, (size_t)(closing - text), to);
		if (!chooses_cluster(words, (size_t)(closing - words)))
			print_options(to, command_name);
		(void)fputc('`', to);
		mem_free(command_name);
		text = closing + 1;
	}
	(void)fputs(text, to);
}

static char *capture(void (*print)(FILE *to, const char *text), const char *text)
{
	char *printed;
	size_t len;
	FILE *to = open_memstream(&printed, &len);

	must(to != NULL);
	print(to, text);
	must(fclose(to) == 0);
	char *copy = mem_strdup(printed, len);

	free(printed);
	return copy;
}

char *suggest_options(const char *command_name)
{
	return capture(print_options, command_name);
}

char *suggest_copy(const char *text)
{
	return capture(print_with_options, text);
}

void suggest_line(FILE *to, const char *format, ...)
{
	va_list arguments;
	char *text;

	va_start(arguments, format);
	must(vasprintf(&text, format, arguments) >= 0);
	va_end(arguments);
	char *line = suggest_copy(text);

	printable_line(to, "%s", line);
	mem_free(line);
	free(text);
}
