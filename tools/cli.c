/* cli.c - options, tables and errors of the `moldau` command. See cli.h. */
#include "cli.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/iso_time.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/str.h"
#include "base/strings.h"
#include "suggest.h"

/* As kcat and rpk have them. A letter stands for the first of its options that the command has. */
static const struct {
	char letter;
	const char *name;
} short_options[] = {
	{ 'b', "bootstrap" }, { 'X', "property" }, { 'F', "command-config" }, { 't', "topic" },
	{ 'p', "partition" }, { 'p', "partitions" }, { 'n', "count" }, { 'c', "count" }, { 'c', "config" },
	{ 'o', "offset" }, { 'o', "output" }, { 'f', "format" }, { 'f', "input" }, { 'g', "group" }, { 'G', "group" },
	{ 'e', "exit-at-end" }, { 'k', "key" }, { 'K', "key-separator" }, { 'H', "header" }, { 'Z', "tombstones" },
	{ 'z', "compression" }, { 'r', "registry" }, { 'r', "replication-factor" },
};

#define SHORT_OPTIONS (sizeof short_options / sizeof short_options[0])

static const struct cli_option *find_short(const struct cli_option *options, char letter)
{
	for (size_t i = 0; i < SHORT_OPTIONS; i++)
		for (const struct cli_option *o = options; short_options[i].letter == letter && o->name; o++)
			if (strcmp(o->name, short_options[i].name) == 0)
				return o;
	return NULL;
}

char cli_find_letter(const struct cli_option *options, const struct cli_option *option)
{
	for (size_t i = 0; i < SHORT_OPTIONS; i++)
		if (find_short(options, short_options[i].letter) == option)
			return short_options[i].letter;
	return '\0';
}

/* An option's name; Kafka's tools have other ones for --bootstrap and --command-config. */
static const struct cli_option *find(const struct cli_option *options, const char *name, size_t len)
{
	if (str_is((struct str){ name, (int32_t)len }, "bootstrap-server"))
		len = strlen("bootstrap");
	if (str_is((struct str){ name, (int32_t)len }, "producer.config") ||
	    str_is((struct str){ name, (int32_t)len }, "consumer.config")) {
		name = "command-config";
		len = strlen(name);
	}
	for (const struct cli_option *o = options; o->name; o++)
		if (strlen(o->name) == len && memcmp(o->name, name, len) == 0)
			return o;
	return NULL;
}

const struct cli_option *cli_find_option(const struct cli_option *options, const char *word)
{
	if (word[0] != '-' || !word[1])
		return NULL;
	if (word[1] == '-')
		return find(options, word + 2, strlen(word + 2));
	return word[2] ? NULL : find_short(options, word[1]);
}

struct cli_near cli_near(const char *word)
{
	return (struct cli_near){ word, NULL, str_far(str_of(word)) };
}

void cli_near_try(struct cli_near *n, const char *name)
{
	int d = str_distance(str_of(n->word), str_of(name));

	if (d < n->best) {
		n->best = d;
		n->name = name;
	}
}

/* a has one dash or two; len: of its name. */
static void unknown_option(const struct cli *c, const char *a, size_t len)
{
	int dashes = 1 + (a[1] == '-');
	char word[64];

	snprintf(word, sizeof word, "%.*s", (int)len, a + dashes);
	struct cli_near near = cli_near(word);

	for (const struct cli_option *o = c->options; o->name; o++)
		cli_near_try(&near, o->name);
	for (const struct cli_option *o = c->options; o->name && !near.name && dashes == 1; o++)
		if (strncmp(o->name, word, strlen(word)) == 0)
			near.name = o->name;
	fprintf(stderr, "%s: unknown option %.*s", c->program, (int)len + dashes, a);
	if (near.name)
		fprintf(stderr, "; did you mean --%s?", near.name);
	fputc('\n', stderr);
}

/* The option that argv[0] begins, and the value that is attached to it or NULL. */
static const struct cli_option *match_option(const struct cli *c, char **argv, int argc, const char **ret_value)
{
	const char *a = argv[0], *eq = strchr(a, '=');
	size_t len = strcspn(a + 1, "=");

	if (a[1] != '-') {
		*ret_value = a[2] ? a + 2 + (a[2] == '=') : NULL;
		/* "-partitions" is a slip, and not -p with a value. */
		return len > 1 && find(c->options, a + 1, len) ? NULL : find_short(c->options, a[1]);
	}
	const struct cli_option *resource = cli_find_option(c->options, "--cluster-resource");

	*ret_value = eq ? eq + 1 : NULL;
	/* Kafka's ACL tool has a --cluster without a value. A word after it is the verb if none came before. */
	if (resource && strcmp(a, "--cluster") == 0 &&
	    (argc == 1 || argv[1][0] == '-' || (c->n_args == 0 && (argc == 2 || argv[2][0] == '-'))))
		return resource;
	return find(c->options, a + 2, len - 1);
}

/* Returns how many words it has taken; 0 after an error message. */
static int take_option(struct cli *c, char **argv, int argc)
{
	const char *attached;
	const struct cli_option *o = match_option(c, argv, argc, &attached);

	if (strcmp(argv[0], "-h") == 0)
		o = cli_find_option(c->options, "--help");
	if (!o) {
		unknown_option(c, argv[0], strcspn(argv[0] + 1, "=") - (argv[0][1] == '-'));
		fprintf(stderr, "See %s --help.\n", c->program);
		return 0;
	}
	if (o->has_value && !attached && argc == 1) {
		fprintf(stderr, "%s: option --%s needs a value (%s)\n", c->program, o->name, o->value_name);
		return 0;
	}
	if (!o->has_value && attached) {
		fprintf(stderr, "%s: option --%s takes no value\n", c->program, o->name);
		return 0;
	}
	if (c->n_set == 64) {
		cli_error("too many options", NULL, NULL);
		return 0;
	}
	c->set[c->n_set].name = o->name;
	c->set[c->n_set++].value = attached ? attached : o->has_value ? argv[1] : "";
	return o->has_value && !attached ? 2 : 1;
}

bool cli_parse(struct cli *c, int argc, char **argv)
{
	bool only_args = false;

	for (int i = 0, taken; i < argc && !cli_has(c, "help"); i += taken) {
		char *a = argv[i];

		taken = 1;
		if (!only_args && strcmp(a, "--") == 0) {
			only_args = true;
		} else if (!only_args && a[0] == '-' && (a[1] == '-' || isalpha((unsigned char)a[1]))) {
			/* "-5" is a value, "-p" would be the name of a topic: such names stand behind "--". */
			taken = take_option(c, argv + i, argc - i);
		} else if (c->n_args < 64) {
			c->args[c->n_args++] = a;
		} else {
			cli_error("too many arguments", NULL, NULL);
			taken = 0;
		}
		if (taken == 0)
			return false;
	}
	const char *out = cli_value(c, "output", "table");
	if (strcmp(out, "table") != 0 && strcmp(out, "json") != 0) {
		fprintf(stderr, "%s: --output must be table or json, not \"%s\"\n", c->program, out);
		return false;
	}
	return true;
}

const char *cli_value(const struct cli *c, const char *name, const char *fallback)
{
	for (int i = c->n_set - 1; i >= 0; i--)
		if (strcmp(c->set[i].name, name) == 0)
			return c->set[i].value;
	return fallback;
}

void cli_require_single(const struct cli *c, const char *name)
{
	for (int i = 0; i < c->n_set; i++)
		if (strcmp(c->set[i].name, name) == 0 && strcmp(c->set[i].value, cli_value(c, name, "")) != 0) {
			fprintf(stderr, "%s: option --%s can be given only once\n", c->program, name);
			exit(CLI_USAGE);
		}
}

bool cli_has(const struct cli *c, const char *name)
{
	return cli_value(c, name, NULL) != NULL;
}

const char *cli_values(const struct cli *c, const char *name, int i)
{
	for (int k = 0; k < c->n_set; k++)
		if (strcmp(c->set[k].name, name) == 0 && i-- == 0)
			return c->set[k].value;
	return NULL;
}

int64_t cli_number(const struct cli *c, const char *name, int64_t fallback, int64_t min, int64_t max)
{
	const char *v = cli_value(c, name, NULL);
	char *end;

	if (!v)
		return fallback;
	errno = 0;
	long long n = strtoll(v, &end, 10);
	if (errno != 0 || *v == 0 || *end != 0 || n < min || n > max) {
		fprintf(stderr, "%s: --%s must be a number from %lld to %lld, not \"%s\"\n", c->program,
			name, (long long)min, (long long)max, v);
		exit(CLI_USAGE);
	}
	return n;
}

static bool parse_time(const char *text, int64_t *ret)
{
	static const char units[] = "smhd";
	static const int64_t unit_ms[] = { 1000, 60000, 3600000, 86400000 };
	const char *number = text + (text[0] == '-');
	size_t digits = strspn(number, "0123456789");
	bool has_unit = digits > 0 && digits < 8 && strlen(number) == digits + 1;
	const char *unit = has_unit ? strchr(units, number[digits]) : NULL;
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	*ret = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
	if (unit)
		*ret -= strtoll(number, NULL, 10) * unit_ms[unit - units];
	/* A shorter number is more likely seconds, or a date without its dashes. */
	else if (number == text && !text[digits] && ((digits > 11 && digits < 16) || strcmp(text, "0") == 0))
		*ret = strtoll(text, NULL, 10);
	else if (strcmp(text, "now") != 0 && !iso_time_parse(text, 3, ret))
		return false;
	return *ret >= 0;
}

int64_t cli_time(const struct cli *c, const char *name, int64_t fallback)
{
	const char *text = cli_value(c, name, NULL);
	char what[96];

	if (!text || parse_time(text, &fallback))
		return fallback;
	snprintf(what, sizeof what, "--%s must be a time after 1970", name);
	cli_error(what, text,
		  "Use 2026-12-23T10:30:00 (UTC), 2026-12-23T10:30+01:00, 15m (ago), now, or milliseconds since 1970.");
	exit(CLI_USAGE);
}

const char *cli_variable(const char *name)
{
	const char *value = getenv(name);

	return value && *value ? value : NULL;
}

bool cli_json(const struct cli *c)
{
	return strcmp(cli_value(c, "output", "table"), "json") == 0;
}

void cli_error(const char *what, const char *detail, const char *hint)
{
	suggest_line(stderr, "moldau: %s", what);
	if (detail)
		suggest_line(stderr, "  %s", detail);
	if (!hint)
		return;
	char *text = suggest_copy(hint);

	fprintf(stderr, "  %s\n", text);
	mem_free(text);
}

bool cli_confirm(const char *question)
{
	char line[16] = "";

	fflush(stdout);
	fprintf(stderr, "%s [y/N] ", question);
	return fgets(line, sizeof line, stdin) && (line[0] == 'y' || line[0] == 'Y');
}

struct cli_column {
	size_t width;
	bool is_always_right;
	bool has_words;
	bool is_known;			/* "-" may be a missing number or a missing word */
};

struct cli_table {
	int columns, cells;
	struct buf text;		/* the cells, each with a final 0 */
	struct cli_column column[];
};

struct cli_table *cli_table_new(int columns, const char *const *heads)
{
	struct cli_table *t = mem_alloc(sizeof *t + (size_t)columns * sizeof *t->column);

	t->columns = columns;
	buf_init(&t->text, SIZE_MAX / 4);
	for (int i = 0; i < columns; i++) {
		size_t marks = strspn(heads[i], ">");

		t->column[i] = (struct cli_column){ .is_always_right = marks > 1, .is_known = marks > 0 };
		cli_table_cell(t, "%s", heads[i] + marks);
	}
	return t;
}

static bool is_number(const char *s)
{
	return *s != 0 && s[strspn(s, "-0123456789")] == 0;
}

void cli_table_cell(struct cli_table *t, const char *fmt, ...)
{
	struct cli_column *column = &t->column[t->cells % t->columns];
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	int n = vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	char *cell = printable_copy(n < 0 ? "" : text);
	size_t len = strlen(cell);

	column->width = max(column->width, len);
	if (t->cells >= t->columns) {
		column->has_words = column->has_words || !is_number(cell);
		column->is_known = column->is_known || strcmp(cell, "-") != 0;
	}
	t->cells++;
	buf_put(&t->text, cell, len + 1);
	mem_free(cell);
}

static void append_cell(struct buf *line, const struct cli_column *column, struct str cell, bool is_last)
{
	bool is_right = column->is_always_right || (column->is_known && !column->has_words);
	size_t len = (size_t)cell.len, width = is_last && !is_right ? len : column->width;
	const struct str end = is_last ? STR("\n") : STR("  ");
	uint8_t *room = buf_room(line, width + (size_t)end.len);

	memset(room, ' ', width);
	memcpy(room + (is_right ? width - len : 0), cell.p, len);
	memcpy(room + width, end.p, (size_t)end.len);
}

void cli_table_print(struct cli_table *t, FILE *to)
{
	const char *next = (const char *)t->text.p;
	struct buf line;

	buf_init(&line, SIZE_MAX / 4);
	for (int first = 0; first < t->cells; first += t->columns) {
		buf_reset(&line);
		for (int i = 0; i < min(t->columns, t->cells - first); i++) {
			const struct str cell = str_of(next);

			append_cell(&line, &t->column[i], cell, i == t->columns - 1);
			next += cell.len + 1;
		}
		fwrite(line.p, 1, line.len, to);
	}
	buf_release(&line);
	cli_table_free(t);
}

void cli_table_free(struct cli_table *t)
{
	buf_release(&t->text);
	mem_free(t);
}

int cli_table_rows(const struct cli_table *t)
{
	return t->cells / t->columns - 1;
}

void cli_print_json(json_t *j, size_t flags)
{
	char *s = json_dumps(j, flags);

	puts(s);
	free(s);
	json_decref(j);
}

void cli_json_bytes(json_t *o, const char *name, const uint8_t *p, int32_t len)
{
	json_t *text = len < 0 ? json_null() : json_stringn(p ? (const char *)p : "", (size_t)len);
	char key[64];

	if (text) {
		json_object_set_new(o, name, text);
		return;
	}
	char *hex = mem_alloc(2 * (size_t)len + 1);

	hex_encode((struct bytes){ p, len }, hex);
	snprintf(key, sizeof key, "%s_hex", name);
	json_object_set_new(o, key, json_string(hex));
	mem_free(hex);
}
