/* json_text.c - see json_text.h. */
#include "schema/json_text.h"

#include <jansson.h>

#include "base/minmax.h"

#define UNICODE_ESCAPE_CHARS 6

static int get_nesting(char c)
{
	return (c == '{' || c == '[') - (c == '}' || c == ']');
}

static bool is_punctuation(char c)
{
	return c == ':' || c == ',' || get_nesting(c) != 0;
}

/* With its quotation marks; more than the text has if it does not end. */
static int32_t measure_string(struct str text)
{
	int32_t len = 1;

	while (len < text.len && text.p[len] != '"')
		len += text.p[len] == '\\' ? 2 : 1;
	return len + 1;
}

static int32_t measure_token(struct str text)
{
	int32_t len = text.p[0] == '"' ? measure_string(text) : 1;

	if (text.p[0] == '"' || is_punctuation(text.p[0]))
		return min(len, text.len);
	while (len < text.len && text.p[len] != '"' && !is_punctuation(text.p[len]) &&
	       !json_text_is_space(text.p[len]))
		len++;
	return len;
}

struct str json_text_take_token(struct str *rest)
{
	while (rest->len > 0 && json_text_is_space(rest->p[0]))
		*rest = (struct str){ rest->p + 1, rest->len - 1 };
	if (rest->len <= 0)
		return STR("");
	const struct str token = { rest->p, measure_token(*rest) };

	*rest = (struct str){ rest->p + token.len, rest->len - token.len };
	return token;
}

static bool skip_digits(struct str *text)
{
	int32_t before = text->len;

	while (text->len > 0 && text->p[0] >= '0' && text->p[0] <= '9')
		*text = (struct str){ text->p + 1, text->len - 1 };
	return text->len < before;
}

/* Cheaper than str_skip_prefix(), which matters for a record of many numbers. */
static bool skip_either(struct str *text, char a, char b)
{
	if (text->len <= 0 || (text->p[0] != a && text->p[0] != b))
		return false;
	*text = (struct str){ text->p + 1, text->len - 1 };
	return true;
}

int32_t json_text_measure_number(struct str text)
{
	struct str rest = text;

	(void)skip_either(&rest, '-', '-');
	if (!skip_either(&rest, '0', '0') && !skip_digits(&rest))
		return 0;
	if (skip_either(&rest, '.', '.') && !skip_digits(&rest))
		return 0;
	if (!skip_either(&rest, 'e', 'E'))
		return text.len - rest.len;
	(void)skip_either(&rest, '+', '-');
	return skip_digits(&rest) ? text.len - rest.len : 0;
}

bool json_text_is_number(struct str token)
{
	return token.len > 0 && json_text_measure_number(token) == token.len;
}

struct str json_text_take_value(struct str *rest)
{
	const struct str first = json_text_take_token(rest);
	int depth = 0;

	for (struct str token = first; token.len > 0; token = json_text_take_token(rest)) {
		depth += get_nesting(token.p[0]);
		if (depth <= 0)
			return (struct str){ first.p, (int32_t)(rest->p - first.p) };
	}
	return STR("");
}

struct str json_text_get_member(struct str object, size_t position)
{
	struct str value = STR("");

	for (size_t i = 0; i <= position; i++) {
		for (int before = 0; before < 3; before++)	/* "{" or ",", the name, and ":" */
			(void)json_text_take_token(&object);
		value = json_text_take_value(&object);
	}
	return value;
}

bool json_text_is_one_value(struct str text)
{
	const struct str value = json_text_take_value(&text);

	if (value.len == 0 || text.len > 0 || memchr(value.p, '\n', (size_t)value.len))
		return false;
	if (value.p[0] == '"')
		return measure_string(value) == value.len;
	return !is_punctuation(value.p[0]) || get_nesting(value.p[0]) > 0;
}

bool json_text_is_utf8(struct str text)
{
	int32_t ascii = 0;

	while (ascii < text.len && (uint8_t)text.p[ascii] < 0x80)
		ascii++;
	if (ascii >= text.len)
		return true;
	json_t *checked = json_stringn(text.p + ascii, (size_t)(text.len - ascii));
	bool is_valid = checked != NULL;

	json_decref(checked);
	return is_valid;
}

void json_text_put_integer(struct buf *out, int64_t number)
{
	uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
	char text[24], *end = text + sizeof text, *start = end;

	do
		*--start = (char)('0' + rest % 10);
	while ((rest /= 10) > 0);
	if (number < 0)
		*--start = '-';
	buf_put(out, start, (size_t)(end - start));
}

void json_text_put_string(struct buf *out, struct str text)
{
	static const char characters[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt", digits[] = "0123456789ABCDEF";
	int32_t copied = 0;

	buf_u8(out, '"');
	for (int32_t i = 0; i < text.len; i++) {
		uint8_t byte = (uint8_t)text.p[i];

		if (byte >= ' ' && byte != '"' && byte != '\\')
			continue;
		const char *known = memchr(characters, byte, sizeof characters - 1);

		buf_put(out, text.p + copied, (size_t)(i - copied));
		copied = i + 1;
		if (known)
			buf_put(out, (const char[]){ '\\', letters[known - characters] }, 2);
		else
			buf_put(out, (const char[]){ '\\', 'u', '0', '0', digits[byte >> 4], digits[byte & 15] }, 6);
	}
	if (copied < text.len)
		buf_put(out, text.p + copied, (size_t)(text.len - copied));
	buf_u8(out, '"');
}

void json_text_compact(struct str text, struct buf *out)
{
	for (int32_t at = 0; at < text.len; at++) {
		int32_t start = at;

		while (at < text.len && !json_text_is_space(text.p[at]))
			at += text.p[at] == '"' ? measure_string((struct str){ text.p + at, text.len - at }) : 1;
		buf_put_str(out, (struct str){ text.p + start, min(at, text.len) - start });
	}
}

/* The UTF-16 unit of the escape at this place, or -1. */
static int32_t read_unit(struct str text, int32_t at)
{
	int32_t unit = 0;

	if (text.len - at < UNICODE_ESCAPE_CHARS || text.p[at] != '\\' || text.p[at + 1] != 'u')
		return -1;
	for (int i = 2; i < UNICODE_ESCAPE_CHARS; i++) {
		if (hex_digit_value(text.p[at + i]) < 0)
			return -1;
		unit = unit * 16 + hex_digit_value(text.p[at + i]);
	}
	return unit;
}

static void put_utf8(struct buf *out, uint32_t character)
{
	static const uint8_t leads[] = { 0, 0xc0, 0xe0, 0xf0 };
	int following = (character >= 0x80) + (character >= 0x800) + (character >= 0x10000);

	buf_u8(out, (uint8_t)(leads[following] | character >> (6 * following)));
	while (following-- > 0)
		buf_u8(out, (uint8_t)(0x80 | (character >> (6 * following) & 0x3f)));
}

int32_t json_text_read_unicode_escape(struct str text, uint32_t *ret_character)
{
	int32_t unit = read_unit(text, 0), low = unit < 0 ? -1 : read_unit(text, UNICODE_ESCAPE_CHARS);

	if (unit >= 0xd800 && unit < 0xdc00 && low >= 0xdc00 && low < 0xe000) {
		*ret_character = (uint32_t)(0x10000 + (unit - 0xd800) * 0x400 + (low - 0xdc00));
		return 2 * UNICODE_ESCAPE_CHARS;
	}
	*ret_character = (uint32_t)unit;
	return unit >= 0 ? UNICODE_ESCAPE_CHARS : 0;
}

/* Returns the length of the escape. */
static int32_t put_escaped(struct buf *out, struct str text, int32_t at)
{
	uint32_t character;
	int32_t len = json_text_read_unicode_escape((struct str){ text.p + at, text.len - at }, &character);

	if (len > 0) {
		put_utf8(out, character);
		return len;
	}
	if (text.p[at + 1] != '/')
		buf_u8(out, '\\');
	buf_u8(out, (uint8_t)text.p[at + 1]);
	return 2;
}

bool json_text_unescape(struct str text, struct buf *out)
{
	if (text.len <= 0 || !memchr(text.p, '\\', (size_t)text.len))
		return false;
	buf_reset(out);
	for (int32_t at = 0; at < text.len;)
		if (text.p[at] == '\\' && at + 1 < text.len)
			at += put_escaped(out, text, at);
		else
			buf_u8(out, (uint8_t)text.p[at++]);
	return !out->bad && out->len < (size_t)text.len;
}

struct str json_text_unquote(struct str token, struct buf *scratch)
{
	static const char letters[] = "bfnrt", characters[] = "\b\f\n\r\t";
	const struct str text = { token.p + 1, token.len - 2 };

	if (!memchr(text.p, '\\', (size_t)text.len))
		return text;
	buf_reset(scratch);
	for (int32_t at = 0; at < text.len;) {
		if (text.p[at] != '\\' || at + 1 == text.len) {
			buf_u8(scratch, (uint8_t)text.p[at++]);
		} else if (text.p[at + 1] == 'u') {
			at += put_escaped(scratch, text, at);
		} else {
			const char *known = memchr(letters, text.p[at + 1], sizeof letters - 1);

			buf_u8(scratch, (uint8_t)(known ? characters[known - letters] : text.p[at + 1]));
			at += 2;
		}
	}
	return str_of_bytes(bytes_of_buf(scratch));
}
