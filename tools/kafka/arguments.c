/* arguments.c - see arguments.h. */
#include "arguments.h"

#include <stdarg.h>
#include <stdlib.h>

#include "base/conf.h"
#include "base/strings.h"
#include "base/text.h"
#include "os/disk/file_os.h"

#define KAFKA_VERSION "4.4.0"

/* options: moldau-kafka-tools.1 */
static const struct cli_option common_options[] = {
	{ "bootstrap-server", true, "HOST:PORT", "the brokers to connect to, separated by commas" },
	{ "command-config", true, "FILE", "client properties, such as those for TLS and SASL" },
	{ "version", false, NULL, "print the version of Kafka whose tool this one matches" },
	{ "help", false, NULL, "this text" },
	{ NULL, false, NULL, NULL },
};

static const struct option_alias common_aliases[] = { { "h", "help" }, { NULL, NULL } };

/* Options that reach the metadata past the brokers. */
static const char *const direct_options[] = {
	"zookeeper",
	"zookeeper_connect",
	"z",
	"zk-tls-config-file",
	"authorizer",
	"authorizer-properties",
	"bootstrap-controller",
	"C",
};

void arguments_refuse(const struct cli *c, const char *format, ...)
{
	char message[1024];
	va_list args;

	va_start(args, format);
	(void)vsnprintf(message, sizeof message, format, args);
	va_end(args);
	printable_line(stderr, "%s: %s", c->program, message);
	(void)fprintf(stderr, "See %s --help.\n", c->program);
	exit(CLI_USAGE);
}

static void print_options(const struct cli_option *options)
{
	for (const struct cli_option *o = options; o->name; o++) {
		char left[64];

		(void)snprintf(left, sizeof left, "--%s %s", o->name, o->has_value ? o->value_name : "");
		printf("  %-38s %s\n", left, o->help);
	}
}

static void print_help(const struct tool_syntax *syntax)
{
	printf("usage: %s %s\n\noptions:\n", syntax->name, syntax->synopsis);
	print_options(syntax->options);
	print_options(common_options);
	puts("\nThis is Moldau's version of Kafka's tool. \"man moldau-kafka-tools\" lists the differences.");
}

static struct str resolve_alias(const struct option_alias *aliases, struct str name)
{
	for (const struct option_alias *a = aliases; a && a->alias; a++)
		if (str_is(name, a->alias))
			return str_of(a->name);
	return name;
}

static const struct cli_option *find_option(const struct cli_option *options, struct str name)
{
	for (const struct cli_option *o = options; o->name; o++)
		if (str_is(name, o->name))
			return o;
	return NULL;
}

static void __attribute__((noreturn)) refuse_option(const struct cli *c, const char *word, struct str name)
{
	int len = (int)(name.p + name.len - word);

	for (size_t i = 0; i < sizeof direct_options / sizeof *direct_options; i++)
		if (str_is(name, direct_options[i]))
			arguments_refuse(c, "%.*s is not supported, because this tool connects only to brokers. Use "
					    "--bootstrap-server HOST:PORT instead, such as kafka:9092.",
					 len, word);
	arguments_refuse(c, "%.*s is not a recognized option", len, word);
}

static bool is_option(const char *word)
{
	return word[0] == '-' && word[1] != '\0';
}

static void add_value(struct cli *c, const struct cli_option *option, const char *value)
{
	bool may_repeat = !option->has_value || strstr(option->value_name, "...");

	if (!may_repeat && strcmp(cli_value(c, option->name, value), value) != 0)
		arguments_refuse(c, "--%s can be given only once", option->name);
	if (c->n_set == sizeof c->set / sizeof *c->set)
		arguments_refuse(c, "there are more than %d options; divide them among several commands", c->n_set);
	c->set[c->n_set].name = option->name;
	c->set[c->n_set++].value = value;
}

/* Returns how many words it has taken. `next` is NULL after the last word. */
static int take_option(struct cli *c, const struct tool_syntax *syntax, const char *word, const char *next)
{
	struct str attached = str_of(word + (word[1] == '-' ? 2 : 1));
	struct str typed = str_next_field(&attached, '=');
	struct str name = resolve_alias(common_aliases, resolve_alias(syntax->aliases, typed));
	const struct cli_option *option = find_option(syntax->options, name);

	if (!option)
		option = find_option(common_options, name);
	if (!option)
		refuse_option(c, word, typed);
	if (!option->has_value && attached.len >= 0)
		arguments_refuse(c, "--%s takes no value", option->name);
	bool is_optional = !option->has_value || option->value_name[0] == '[';
	bool takes_next = option->has_value && attached.len < 0 && next && !(is_optional && is_option(next));

	if (!is_optional && attached.len < 0 && !takes_next)
		arguments_refuse(c, "--%s requires a value (%s)", option->name, option->value_name);
	if (takes_next)
		add_value(c, option, next);
	else
		add_value(c, option, attached.len > 0 ? attached.p : "");
	return takes_next ? 2 : 1;
}

static void take_word(struct cli *c, const struct tool_syntax *syntax, const char *word)
{
	if (!syntax->command)
		printable_line(stderr, "%s: ignoring \"%s\", which belongs to no option", c->program, word);
	else if (c->n_args == sizeof c->args / sizeof *c->args)
		arguments_refuse(c, "there are too many arguments");
	else
		c->args[c->n_args++] = word;
}

static void check_command(const struct cli *c, const struct tool_syntax *syntax)
{
	if (c->n_args > 0 && strcmp(c->args[0], syntax->command) != 0)
		arguments_refuse(c, "the command \"%s\" is not supported; the only one is \"%s\"", c->args[0],
				 syntax->command);
	if (c->n_args != 1 + syntax->command_words)
		arguments_refuse(c, "usage: %s %s", syntax->name, syntax->synopsis);
}

void arguments_parse(struct cli *c, const struct tool_syntax *syntax, int argc, char **argv)
{
	bool has_options_ended = false;

	*c = (struct cli){ .program = syntax->name, .options = syntax->options };
	for (int i = 0; i < argc;) {
		if (has_options_ended || !is_option(argv[i])) {
			take_word(c, syntax, argv[i++]);
		} else if (strcmp(argv[i], "--") == 0) {
			has_options_ended = true;
			i++;
		} else {
			i += take_option(c, syntax, argv[i], i + 1 < argc ? argv[i + 1] : NULL);
		}
	}
	if (cli_has(c, "help")) {
		print_help(syntax);
		exit(CLI_OK);
	}
	if (cli_has(c, "version")) {
		puts(KAFKA_VERSION);
		exit(CLI_OK);
	}
	if (syntax->command)
		check_command(c, syntax);
	if (arguments_count(c, "bootstrap-controller") == 0)
		arguments_require(c, "bootstrap-server");
}

/* ---- combinations of options ---- */

static bool is_given(const struct cli *c, struct str name)
{
	for (int i = 0; i < c->n_set; i++)
		if (str_is(name, c->set[i].name))
			return true;
	return false;
}

int arguments_count(const struct cli *c, const char *list)
{
	int n = 0;

	for (struct str rest = str_of(list); rest.len >= 0;)
		n += is_given(c, str_next_field(&rest, ' '));
	return n;
}

void arguments_require(const struct cli *c, const char *list)
{
	for (struct str rest = str_of(list); rest.len >= 0;) {
		struct str name = str_next_field(&rest, ' ');

		if (!is_given(c, name))
			arguments_refuse(c, "--%.*s must be specified", name.len, name.p);
	}
}

void arguments_exclude(const struct cli *c, const char *option, const char *list)
{
	for (struct str rest = str_of(list); rest.len >= 0 && cli_has(c, option);) {
		struct str name = str_next_field(&rest, ' ');

		if (is_given(c, name))
			arguments_refuse(c, "--%s cannot be used with --%.*s", option, name.len, name.p);
	}
}

void arguments_depend(const struct cli *c, const char *option, const char *list)
{
	char names[256];
	struct text text = text_open(names, sizeof names);

	if (!cli_has(c, option) || arguments_count(c, list) > 0)
		return;
	for (struct str rest = str_of(list); rest.len >= 0;) {
		text_add(&text, text.len > 0 ? " or --" : "--");
		text_str(&text, str_next_field(&rest, ' '));
	}
	arguments_refuse(c, "--%s can be used only with %s", option, names);
}

/* ---- properties ---- */

void arguments_read_properties(const struct cli *c, const char *file_option, const char *pair_option,
			       struct properties *list)
{
	const char *path = cli_value(c, file_option, NULL), *pair;
	char why[CONF_ERR_BYTES];

	if (path && file_read_properties(list, path, why, sizeof why) != OK)
		arguments_refuse(c, "the --%s file cannot be used: %s", file_option, why);
	for (int i = 0; pair_option && (pair = cli_values(c, pair_option, i)) != NULL; i++) {
		size_t len = strcspn(pair, "=");

		properties_set(list, pair, len, pair[len] ? pair + len + 1 : "");
	}
}
