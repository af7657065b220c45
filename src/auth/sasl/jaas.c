/* jaas.c - see jaas.h. */
#include "auth/sasl/jaas.h"

#include "base/mem.h"
#include "base/minmax.h"
#include "base/strings.h"

struct scanner {
	struct str text;
	int32_t at;
	char *out;			/* where the next token is copied to */
};

static bool is_space(char c)
{
	return (unsigned char)c <= ' ';
}

static void skip_space(struct scanner *s)
{
	while (s->at < s->text.len && is_space(s->text.p[s->at]))
		s->at++;
}

static bool take_char(struct scanner *s, char c)
{
	skip_space(s);
	if (s->at >= s->text.len || s->text.p[s->at] != c)
		return false;
	s->at++;
	return true;
}

static char unescape(char c)
{
	if (c == 'n')
		return '\n';
	if (c == 't')
		return '\t';
	if (c == 'r')
		return '\r';
	return c;
}

static bool copy_quoted(struct scanner *s, char quote)
{
	while (s->at < s->text.len) {
		char c = s->text.p[s->at++];

		if (c == quote)
			return true;
		if (c == '\\' && s->at < s->text.len)
			c = unescape(s->text.p[s->at++]);
		*s->out++ = c;
	}
	return false;
}

static bool copy_word(struct scanner *s)
{
	int32_t start = s->at;

	while (s->at < s->text.len && !is_space(s->text.p[s->at]) && !strchr("=;\"'", s->text.p[s->at]))
		*s->out++ = s->text.p[s->at++];
	return s->at > start;
}

/* A word or a quoted string; null: there is none. */
static struct str take_token(struct scanner *s)
{
	char *start = s->out;
	bool found = take_char(s, '"') ? copy_quoted(s, '"') : take_char(s, '\'') ? copy_quoted(s, '\'') : copy_word(s);

	if (!found)
		return STR_NULL;
	*s->out++ = 0;
	return (struct str){ start, (int32_t)(s->out - start - 1) };
}

const char *jaas_parse(struct str text, struct jaas *ret)
{
	size_t len = (size_t)max(text.len, 0);

	/* A token takes at least one character and gains a 0; an option takes at least three. */
	*ret = (struct jaas){ .memory = mem_alloc(2 * len + 1) };
	ret->options = mem_alloc((len / 3 + 1) * sizeof *ret->options);
	struct scanner s = { .text = text, .out = ret->memory };

	ret->module = take_token(&s);
	struct str flag = take_token(&s);

	if (ret->module.len <= 0 || !(str_is_nocase(flag, "required") || str_is_nocase(flag, "requisite") ||
				      str_is_nocase(flag, "sufficient") || str_is_nocase(flag, "optional")))
		return "it must start with a login module and the word required";
	while (!take_char(&s, ';')) {
		struct str name = take_token(&s);
		struct str value = name.len > 0 && take_char(&s, '=') ? take_token(&s) : STR_NULL;

		if (value.len < 0)
			return "options must be name=\"value\", and the last must be followed by a semicolon";
		ret->options[ret->n++] = (struct jaas_option){ name, value };
	}
	skip_space(&s);
	return s.at < text.len ? "it must name exactly one login module" : NULL;
}

struct str jaas_value(const struct jaas *j, const char *prefix, struct str name)
{
	for (uint32_t i = j->n; i-- > 0;) {	/* the last one counts */
		struct str rest = j->options[i].name;

		if (str_skip_prefix(&rest, prefix) && str_eq(rest, name))
			return j->options[i].value;
	}
	return STR_NULL;
}

void jaas_release(struct jaas *j)
{
	mem_free(j->memory);
	mem_free(j->options);
	*j = (struct jaas){ 0 };
}
