/* json_scan.c - see json_scan.h. */
#include "schema/helper/json_scan.h"

#include "base/utf8.h"
#include "base/vector.h"
#include "schema/json_text.h"

struct scanner {
	const char *at, *end;
	struct json_nodes *nodes;
	struct buf *compact;
	const char *uncopied;		/* where the text begins that is still to be appended to `compact` */
};

static struct str get_rest(const struct scanner *s)
{
	return (struct str){ s->at, (int32_t)(s->end - s->at) };
}

/* A length of 0 is a failure. */
static bool advance(struct scanner *s, int32_t len)
{
	s->at += len;
	return len > 0;
}

static void skip_space(struct scanner *s)
{
	if (s->compact)
		buf_put(s->compact, s->uncopied, (size_t)(s->at - s->uncopied));
	while (s->at < s->end && json_text_is_space(*s->at))
		s->at++;
	s->uncopied = s->at;
}

/* Skips white space. 0 at the end. */
static inline char peek(struct scanner *s)
{
	if (s->at < s->end && json_text_is_space(*s->at))
		skip_space(s);
	return s->at < s->end ? *s->at : '\0';
}

static bool take_mark(struct scanner *s, char mark)
{
	return peek(s) == mark && advance(s, 1);
}

static bool take_word(struct scanner *s, struct str word)
{
	return str_has_prefix(get_rest(s), word) && advance(s, word.len);
}

static bool take_escape(struct scanner *s, bool is_name)
{
	if (s->end - s->at >= 2 && s->at[1] != '\0' && strchr("\"\\/bfnrt", s->at[1]))
		return advance(s, 2);
	uint32_t character;
	int32_t len = json_text_read_unicode_escape(get_rest(s), &character);

	if (len == 0 || (character >= 0xd800 && character < 0xe000) || (is_name && character == 0))
		return false;
	return advance(s, len);
}

static bool take_utf8(struct scanner *s)
{
	size_t len;

	return utf8_decode(s->at, (size_t)(s->end - s->at), &len) != UTF8_INVALID && advance(s, (int32_t)len);
}

/* Whether it stands for itself in a string, and is ASCII. Four comparisons would take a third of a scan's time. */
static bool is_plain(char c)
{
	static const bool plain[256] = { [' ' ... '!'] = true, ['#' ... '['] = true, [']' ... 0x7f] = true };

	return plain[(uint8_t)c];
}

static bool take_string(struct scanner *s, bool is_name)
{
	for (s->at++;;) {
		const char *at = s->at;

		while (at < s->end && is_plain(*at))
			at++;
		s->at = at;
		if (at == s->end || (uint8_t)*at < ' ')
			return false;
		if (*at == '"')
			return advance(s, 1);
		if (!(*at == '\\' ? take_escape(s, is_name) : take_utf8(s)))
			return false;
	}
}

/* NOLINTBEGIN(misc-no-recursion): at most JSON_SCAN_DEPTH_MAX deep */

static bool take_node(struct scanner *s, int depth, bool is_name);

static bool take_name(struct scanner *s, int depth)
{
	return peek(s) == '"' && take_node(s, depth, true) && take_mark(s, ':');
}

static bool take_parts(struct scanner *s, int depth, char closing)
{
	s->at++;
	if (take_mark(s, closing))
		return true;
	do {
		if ((closing == '}' && !take_name(s, depth)) || !take_node(s, depth, false))
			return false;
	} while (take_mark(s, ','));
	return take_mark(s, closing);
}

static bool take_text(struct scanner *s, int depth, bool is_name)
{
	switch (*s->at) {
	case '"':
		return take_string(s, is_name);
	case '{':
		return take_parts(s, depth + 1, '}');
	case '[':
		return take_parts(s, depth + 1, ']');
	case 't':
		return take_word(s, STR("true"));
	case 'f':
		return take_word(s, STR("false"));
	case 'n':
		return take_word(s, STR("null"));
	default:
		return advance(s, json_text_measure_number(get_rest(s)));
	}
}

static bool take_node(struct scanner *s, int depth, bool is_name)
{
	struct json_nodes *nodes = s->nodes;

	if (depth > JSON_SCAN_DEPTH_MAX || peek(s) == '\0')
		return false;
	if (!nodes)
		return take_text(s, depth, is_name);
	const char *text = s->at;
	size_t own = nodes->n;

	vector_push(nodes->v, nodes->n, nodes->capacity, (struct json_node){ 0 });
	bool is_valid = take_text(s, depth, is_name);

	nodes->v[own] = (struct json_node){ text, (uint32_t)(s->at - text), (uint32_t)(nodes->n - own) };
	return is_valid;
}

/* NOLINTEND(misc-no-recursion) */

bool json_scan(const char *text, size_t len, struct json_nodes *ret, struct buf *compact)
{
	if (len == 0 || len > INT32_MAX)
		return false;
	struct scanner s = { text, text + len, ret, compact, text };

	if (ret)
		ret->n = 0;
	if (!take_node(&s, 1, false))
		return false;
	skip_space(&s);
	return s.at == s.end;
}

struct json_chars json_node_read(const struct json_node *node, struct buf *scratch)
{
	struct str text = { node->text, (int32_t)node->len };

	if (text.p[0] == '"')
		text = json_text_unquote(text, scratch);
	return (struct json_chars){ text.p, (size_t)text.len };
}
