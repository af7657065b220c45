/* filter_parse.c - reads a filter; see filter.h. The recursion is bounded by FILTER_DEPTH_MAX. */
#include <stdio.h>

#include "schema/filter_in.h"
#include "schema/json_text.h"

#define INDEX_MAX 1000000000

struct parser {
	struct filter *filter;
	struct str rest;		/* of filter->text */
	int depth;
	char *why;
};

static void *fail(struct parser *p, const char *expected)
{
	int position = (int)(p->rest.p - p->filter->text) + 1;

	if (p->rest.len == 0)
		(void)snprintf(p->why, SCHEMA_WHY_BYTES, "at its end, %s", expected);
	else
		(void)snprintf(p->why, SCHEMA_WHY_BYTES, "at position %d, %s", position, expected);
	return NULL;
}

/* ---- tokens ---- */

static struct str take(struct parser *p, int32_t len)
{
	const struct str taken = { p->rest.p, len };

	p->rest = (struct str){ p->rest.p + len, p->rest.len - len };
	return taken;
}

static void skip_spaces(struct parser *p)
{
	while (p->rest.len > 0 && memchr(" \t\r\n", p->rest.p[0], 4))
		(void)take(p, 1);
}

static bool is_name_char(char c)
{
	return (ascii_lower(c) >= 'a' && ascii_lower(c) <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '-' ||
	       c == '$' || c == '@' || (uint8_t)c >= 0x80;
}

static int32_t measure_name(struct str text)
{
	int32_t len = 0;

	while (len < text.len && is_name_char(text.p[len]))
		len++;
	return len;
}

static bool take_symbol(struct parser *p, const char *symbol)
{
	skip_spaces(p);
	return str_skip_prefix(&p->rest, symbol);
}

static bool take_word(struct parser *p, const char *word)
{
	skip_spaces(p);
	const struct str name = { p->rest.p, measure_name(p->rest) };

	if (!str_is_nocase(name, word))
		return false;
	(void)take(p, name.len);
	return true;
}

static bool is_at_string(const struct parser *p)
{
	return p->rest.len > 0 && (p->rest.p[0] == '"' || p->rest.p[0] == '\'');
}

/* What the escapes stand for is shorter than they are, so it takes their place in the filter's copy of the text. */
static bool take_string(struct parser *p, struct str *ret)
{
	int32_t len = 1;

	while (len < p->rest.len && p->rest.p[len] != p->rest.p[0])
		len += p->rest.p[len] == '\\' ? 2 : 1;
	if (len >= p->rest.len)
		return fail(p, "the quotation mark is not closed");
	char *place = p->filter->text + (p->rest.p - p->filter->text);
	const struct str text = json_text_unquote(take(p, len + 1), &p->filter->scratch);

	memmove(place, text.p, (size_t)text.len);
	*ret = (struct str){ place, text.len };
	return true;
}

/* ---- comparisons ---- */

static bool parse_index(struct parser *p, int64_t *ret)
{
	int32_t len = 0;

	for (*ret = 0; len < p->rest.len && p->rest.p[len] >= '0' && p->rest.p[len] <= '9' && *ret < INDEX_MAX; len++)
		*ret = *ret * 10 + (p->rest.p[len] - '0');
	if (len == 0)
		return fail(p, "an index, * or a name in quotation marks must follow [");
	(void)take(p, len);
	return true;
}

static bool parse_brackets(struct parser *p, struct filter_step *ret)
{
	*ret = (struct filter_step){ STR_NULL, STEP_ANY };
	if (!take_symbol(p, "*") && !(is_at_string(p) ? take_string(p, &ret->name) : parse_index(p, &ret->index)))
		return false;
	return take_symbol(p, "]") || fail(p, "] is missing");
}

static bool parse_steps(struct parser *p, struct filter_comparison *c)
{
	while (p->rest.len > 0 && (p->rest.p[0] == '.' || p->rest.p[0] == '[')) {
		if (c->steps_n == FILTER_DEPTH_MAX)
			return fail(p, "the path has too many steps");
		struct filter_step *step = &c->steps[c->steps_n++];

		if (take(p, 1).p[0] == '[') {
			if (!parse_brackets(p, step))
				return false;
			continue;
		}
		step->name = take(p, measure_name(p->rest));
		if (step->name.len == 0)
			return fail(p, "a name must follow the dot; write unusual ones as [\"a name\"]");
	}
	if (c->root == ROOT_HEADERS && (c->steps_n == 0 || c->steps[0].name.len < 0))
		return fail(p, "the header's name must follow, as in headers.trace");
	return true;
}

/* kafbat's filters begin with "record.". */
static bool parse_path(struct parser *p, struct filter_comparison *c)
{
	(void)take_symbol(p, "record.");
	if (take_word(p, "value"))
		c->root = ROOT_VALUE;
	else if (take_word(p, "key"))
		c->root = ROOT_KEY;
	else if (take_word(p, "headers") || take_word(p, "header"))
		c->root = ROOT_HEADERS;
	else
		return fail(p, "a field must begin with value, key or headers, as in value.state");
	return parse_steps(p, c);
}

static enum filter_operator parse_operator(struct parser *p)
{
	static const struct {
		const char *symbol;
		enum filter_operator op;
	} operators[] = {
		/* the longer ones first */
		{ "==", IS_EQUAL },
		{ "!=", IS_UNEQUAL },
		{ "<=", IS_AT_MOST },
		{ ">=", IS_AT_LEAST },
		{ "=", IS_EQUAL },
		{ "<", IS_LESS },
		{ ">", IS_GREATER },
	};

	for (size_t i = 0; i < sizeof operators / sizeof *operators; i++)
		if (take_symbol(p, operators[i].symbol))
			return operators[i].op;
	return take_word(p, "contains") ? CONTAINS : IS_PRESENT;
}

static bool parse_literal(struct parser *p, struct filter_comparison *c)
{
	int32_t len = 0;

	skip_spaces(p);
	if (is_at_string(p))
		return take_string(p, &c->literal);
	while (len < p->rest.len && (is_name_char(p->rest.p[len]) || p->rest.p[len] == '.' || p->rest.p[len] == '+'))
		len++;
	c->literal = (struct str){ p->rest.p, len };
	c->is_number = decimal_parse(c->literal, &c->number);
	if (str_is(c->literal, "null")) {
		if (c->op != IS_EQUAL && c->op != IS_UNEQUAL)
			return fail(p, "null can only be compared with == and !=");
		c->literal = STR_NULL;
	} else if (!c->is_number && !str_is(c->literal, "true") && !str_is(c->literal, "false")) {
		return fail(p, "a number, true, false, null or text in quotation marks must follow");
	}
	(void)take(p, len);
	return true;
}

/* ---- expressions ---- */

static struct filter_node *add_node(struct parser *p, enum filter_kind kind, const struct filter_node *left,
				    const struct filter_node *right)
{
	if (p->filter->nodes_n == FILTER_PARTS_MAX)
		return fail(p, "the filter has too many parts");
	struct filter_node *node = &p->filter->nodes[p->filter->nodes_n++];

	*node = (struct filter_node){ .kind = kind, .left = left, .right = right };
	return node;
}

static const struct filter_node *parse_comparison(struct parser *p)
{
	struct filter_node *node = add_node(p, NODE_COMPARISON, NULL, NULL);

	if (!node || !parse_path(p, &node->comparison))
		return NULL;
	node->comparison.op = parse_operator(p);
	if (node->comparison.op != IS_PRESENT && !parse_literal(p, &node->comparison))
		return NULL;
	return node;
}

/* NOLINTBEGIN(misc-no-recursion) */

static const struct filter_node *parse_alternatives(struct parser *p);

static const struct filter_node *parse_factor(struct parser *p)
{
	bool is_negated = take_word(p, "not") || take_symbol(p, "!");

	if (!is_negated && !take_symbol(p, "("))
		return parse_comparison(p);
	if (p->depth == FILTER_DEPTH_MAX)
		return fail(p, "the filter is nested too deeply");
	p->depth++;
	const struct filter_node *inner = is_negated ? parse_factor(p) : parse_alternatives(p);

	p->depth--;
	if (!inner)
		return NULL;
	if (is_negated)
		return add_node(p, NODE_NOT, inner, NULL);
	return take_symbol(p, ")") ? inner : fail(p, ") is missing");
}

static const struct filter_node *parse_term(struct parser *p)
{
	const struct filter_node *left = parse_factor(p);

	while (left && (take_word(p, "and") || take_symbol(p, "&&"))) {
		const struct filter_node *right = parse_factor(p);

		left = right ? add_node(p, NODE_AND, left, right) : NULL;
	}
	return left;
}

static const struct filter_node *parse_alternatives(struct parser *p)
{
	const struct filter_node *left = parse_term(p);

	while (left && (take_word(p, "or") || take_symbol(p, "||"))) {
		const struct filter_node *right = parse_term(p);

		left = right ? add_node(p, NODE_OR, left, right) : NULL;
	}
	return left;
}

/* NOLINTEND(misc-no-recursion) */

struct filter *filter_parse(struct str text, char *why)
{
	if (text.len <= 0 || text.len > FILTER_BYTES_MAX) {
		(void)snprintf(why, SCHEMA_WHY_BYTES, "it must have from 1 to %d bytes", FILTER_BYTES_MAX);
		return NULL;
	}
	struct filter *filter = mem_alloc(sizeof *filter);
	struct parser p = { .filter = filter, .rest = { filter->text, text.len }, .why = why };

	memcpy(filter->text, text.p, (size_t)text.len);
	buf_init(&filter->scratch, INT32_MAX);
	buf_init(&filter->guessed, INT32_MAX);
	filter->top = parse_alternatives(&p);
	if (filter->top && p.rest.len > 0)
		filter->top = fail(&p, "a comparison such as ==, \"and\" or \"or\" must follow");
	if (filter->top)
		return filter;
	filter_free(filter);
	return NULL;
}

void filter_free(struct filter *filter)
{
	if (!filter)
		return;
	buf_release(&filter->scratch);
	buf_release(&filter->guessed);
	mem_free(filter);
}
