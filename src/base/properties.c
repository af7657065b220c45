/* properties.c - see properties.h. */
#include "base/properties.h"

#include <string.h>

#include "base/be.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "base/text.h"
#include "base/text_file.h"
#include "base/utf8.h"
#include "base/vector.h"

/* ---- encodings ---- */

/* Copies one character as UTF-8 and returns the bytes that it took. A byte that is not UTF-8 counts as Latin-1. */
static size_t copy_character(struct buf *out, const uint8_t *p, size_t len)
{
	uint32_t c = utf8_decode(p, len, &len);

	text_file_put_code_point(out, c == UTF8_INVALID ? p[0] : c);
	return len;
}

/* Ends the buffer with a 0 and gives its memory to the caller. */
static char *finish_string(struct buf *b, size_t *ret_len)
{
	buf_u8(b, 0);
	char *s = (char *)buf_steal(b, ret_len);

	--*ret_len;
	return s;
}

/* ---- escapes ---- */

/* Reads "\uXXXX" at the start of p. */
static bool read_unicode_escape(const uint8_t *p, size_t len, uint32_t *ret)
{
	uint8_t unit[2];

	if (len < 6 || p[0] != '\\' || p[1] != 'u' || !hex_decode((struct str){ (const char *)p + 2, 4 }, unit))
		return false;
	*ret = be16_get(unit);
	return true;
}

/* Returns a new string. *malformed is set if a \u escape is bad. */
static char *unescape(const uint8_t *p, size_t len, bool keep_bytes, size_t *ret_len, bool *malformed)
{
	static const char letters[] = "tnrf", controls[] = "\t\n\r\f";
	struct buf out;
	uint32_t unit, low;

	buf_init(&out, 2 * len + 1);
	for (size_t i = 0; i < len;) {
		if (read_unicode_escape(p + i, len - i, &unit)) {
			i += 6;
			bool has_next = read_unicode_escape(p + i, len - i, &low);
			uint32_t pair = has_next ? text_file_join_surrogates(unit, low) : 0;

			text_file_put_code_point(&out, pair ? pair : unit);
			i += pair ? 6 : 0;
			continue;
		}
		if (p[i] == '\\' && i + 1 < len) {
			const char *letter = memchr(letters, p[++i], sizeof letters - 1);

			*malformed |= p[i] == 'u';
			if (letter) {
				buf_u8(&out, (uint8_t)controls[letter - letters]);
				i++;
				continue;
			}
		}
		if (keep_bytes)
			buf_u8(&out, p[i++]);
		else
			i += copy_character(&out, p + i, len - i);
	}
	return finish_string(&out, ret_len);
}

static void write_escaped(struct buf *b, const char *s, bool is_name)
{
	for (const char *p = s; *p; p++) {
		bool line_end = *p == '\n' || *p == '\r';
		bool special = (is_name || p == s) && strchr(" \t\f=:#!", *p);

		if (line_end || special || *p == '\\')
			buf_u8(b, '\\');
		buf_u8(b, (uint8_t)(!line_end ? *p : *p == '\n' ? 'n' : 'r'));
	}
}

void property_write(struct buf *b, const char *name, const char *value)
{
	write_escaped(b, name, true);
	buf_u8(b, '=');
	write_escaped(b, value, false);
	buf_u8(b, '\n');
}

/* ---- lines ---- */

struct reader {
	const char *file, *p, *end;
	uint32_t line;		/* the number of the line at p */
	struct buf logical;	/* one entry, without line breaks and the indentation of continuation lines */
	struct buf literal;	/* the same with that indentation */
	struct str first;	/* the entry's first line */
	uint32_t first_line;
};

static bool is_blank(int c)
{
	return c == ' ' || c == '\t' || c == '\f';
}

/* Takes the next physical line, and returns it without its indentation and line break. */
static struct str next_line(struct reader *r)
{
	while (r->p < r->end && is_blank(*r->p))
		r->p++;
	const char *start = r->p;

	while (r->p < r->end && *r->p != '\n' && *r->p != '\r')
		r->p++;
	struct str line = { start, (int32_t)(r->p - start) };

	if (r->p < r->end)
		r->p += r->end - r->p >= 2 && memcmp(r->p, "\r\n", 2) == 0 ? 2 : 1;
	r->line++;
	return line;
}

/* Joins the lines of the next entry. False at the end of the text. */
static bool next_entry(struct reader *r)
{
	buf_reset(&r->logical);
	buf_reset(&r->literal);
	while (r->p < r->end) {
		const char *indented = r->p;
		struct str line = next_line(r);
		bool first = r->logical.len == 0;
		int32_t backslashes = 0;

		if (first && (line.len == 0 || line.p[0] == '#' || line.p[0] == '!'))
			continue;
		while (backslashes < line.len && line.p[line.len - 1 - backslashes] == '\\')
			backslashes++;
		size_t len = (size_t)(line.len - backslashes % 2);

		if (first) {
			r->first_line = r->line - 1;
			r->first = line;
			indented = line.p;
		}
		buf_put(&r->logical, line.p, len);
		buf_put(&r->literal, indented, (size_t)(line.p - indented) + len);
		if (backslashes % 2 == 0)
			break;
	}
	return r->logical.len > 0;
}

/* Returns where the value starts. */
static size_t split_entry(const struct buf *entry, size_t *ret_name_len)
{
	const uint8_t *p = entry->p;
	size_t i = 0;
	bool separated = false;

	while (i < entry->len && p[i] != '=' && p[i] != ':' && !is_blank(p[i]))
		i += p[i] == '\\' && i + 1 < entry->len ? 2 : 1;
	*ret_name_len = i;
	for (; i < entry->len && (is_blank(p[i]) || (!separated && (p[i] == '=' || p[i] == ':'))); i++)
		separated |= !is_blank(p[i]);
	return i;
}

/* ---- the list ---- */

static void release_entry(struct property *p)
{
	mem_free(p->name);
	mem_free(p->value);
	mem_free(p->literal);
	mem_free(p->literal_line);
}

/* The list takes over the entry's strings. */
static void add_entry(struct properties *list, const struct property *p)
{
	struct property *earlier = properties_find(list, p->name);

	if (earlier) {
		release_entry(earlier);
		list->n--;
		memmove(earlier, earlier + 1, (size_t)(list->v + list->n - earlier) * sizeof *earlier);
	}
	vector_append(list->v, list->n, *p);
}

/* False: the entry holds a NUL character. */
static bool parse_entry(const struct reader *r, struct properties *list)
{
	size_t name_end, name_len, value_len, unused;
	size_t value_at = split_entry(&r->logical, &name_end), literal_at = split_entry(&r->literal, &unused);
	struct property p = { .file = r->file, .line = r->first_line };
	bool bad_name = false;

	p.name = unescape(r->logical.p, name_end, list->keep_bytes, &name_len, &bad_name);
	p.value = unescape(r->logical.p + value_at, r->logical.len - value_at, list->keep_bytes, &value_len,
			   &p.malformed);
	p.literal = mem_strdup((const char *)r->literal.p + literal_at, r->literal.len - literal_at);
	size_t line_at = min(literal_at, (size_t)r->first.len);

	p.literal_line = mem_strdup(r->first.p + line_at, (size_t)r->first.len - line_at);
	if (strlen(p.name) != name_len || strlen(p.value) != value_len) {
		release_entry(&p);
		return false;
	}
	if (p.malformed)
		property_replace(&p, p.literal, strlen(p.literal));
	add_entry(list, &p);
	return true;
}

int properties_parse(struct properties *list, const char *file, const char *text, size_t len, char *err, size_t cap)
{
	char *decoded = text_file_decode(text, len, &len);
	struct reader r = { .file = file, .p = decoded, .end = decoded + len, .line = 1 };
	int rc = OK;

	buf_init(&r.logical, len + 1);
	buf_init(&r.literal, len + 1);
	for (uint32_t entries = 0; rc == OK && next_entry(&r); entries++) {
		const struct property place = { .file = file, .line = r.first_line };

		if (entries == PROPERTIES_MAX) {
			property_message(&place, "the file has more than 10000 settings", err, cap);
			rc = E_LIMIT;
		} else if (!parse_entry(&r, list)) {
			property_message(&place, "the line has a NUL character; save the file as UTF-8", err, cap);
			rc = E_BAD;
		}
	}
	buf_release(&r.logical);
	buf_release(&r.literal);
	mem_free(decoded);
	return rc;
}

void properties_set(struct properties *list, const char *name, size_t name_len, const char *value)
{
	size_t len = strlen(value);
	struct property p = { .name = mem_strdup(name, name_len), .value = mem_strdup(value, len),
			      .literal = mem_strdup(value, len), .literal_line = mem_strdup(value, len) };

	add_entry(list, &p);
}

struct property *properties_find(const struct properties *list, const char *name)
{
	for (uint32_t i = 0; i < list->n; i++)
		if (strcmp(list->v[i].name, name) == 0)
			return &list->v[i];
	return NULL;
}

void properties_trim(struct properties *list)
{
	for (uint32_t i = 0; i < list->n; i++) {
		char *value = list->v[i].value;

		for (size_t len = strlen(value); len > 0 && (unsigned char)value[len - 1] <= ' ';)
			value[--len] = 0;
	}
}

void properties_release(struct properties *list)
{
	for (uint32_t i = 0; i < list->n; i++)
		release_entry(&list->v[i]);
	mem_free(list->v);
	*list = (struct properties){ 0 };
}

const char *property_suspicion(const struct property *p)
{
	if (p->malformed)
		return "a \\u escape needs four hexadecimal digits, so the value is taken as it is written";
	for (const char *c = p->literal; p->file && *c; c++)
		if (is_blank(c[0]) && c[1] == '#')
			return "\"#\" and what follows it are part of the value; a comment needs a line of its own";
	if (p->file && p->value[0] == '"' && strchr(p->value + 1, '"') == p->value + strlen(p->value) - 1)
		return "the quotation marks are part of the value";
	return NULL;
}

void property_replace(struct property *p, const char *value, size_t len)
{
	char *copy = mem_strdup(value, len);

	mem_free(p->value);
	p->value = copy;
}

void property_message(const struct property *p, const char *what, char *ret, size_t cap)
{
	struct text t = text_open(ret, cap);

	if (p->file)
		text_printf(&t, "%s:%u: ", p->file, p->line);
	text_add(&t, what);
}
