/* properties_edit.c - see properties_edit.h. */
#include "base/properties_edit.h"

#include <string.h>

#include "base/mem.h"
#include "base/properties.h"
#include "base/str.h"

#define TEXT_BYTES_MAX (SIZE_MAX / 2)

struct merge {
	struct properties base, wanted, edited;
	char *text;
	void (*on_conflict)(void *ctx, const char *name);
	void *ctx;
};

static bool parse(const char *text, struct properties *ret)
{
	char why[200];

	*ret = (struct properties){ .keep_bytes = true };
	return properties_parse(ret, "", text, strlen(text), why, sizeof why) == OK;
}

static const char *find_line_end(const char *line)
{
	while (*line && *line != '\n' && *line != '\r')
		line++;
	return line;
}

static const char *find_next_line(const char *line)
{
	const char *end = find_line_end(line);

	if (end[0] == '\r' && end[1] == '\n')
		return end + 2;
	if (end[0])
		return end + 1;
	return end;
}

/* An odd number of backslashes at its end joins a line with the next. */
static bool is_continued(const char *line)
{
	bool is_odd = false;

	for (const char *end = find_line_end(line); end > line && end[-1] == '\\'; end--)
		is_odd = !is_odd;
	return is_odd;
}

static void put_entry(struct buf *out, const char *name, const char *value)
{
	if (value)
		property_write(out, name, value);
}

static void put_replacing(struct buf *out, const char *text, const struct property *entry, const char *value)
{
	const char *start = text;

	for (uint32_t line = 1; line < entry->line; line++)
		start = find_next_line(start);
	const char *last = start;

	while (is_continued(last))
		last = find_next_line(last);
	const char *rest = find_next_line(last);

	buf_put(out, text, (size_t)(start - text));
	put_entry(out, entry->name, value);
	buf_put(out, rest, strlen(rest));
}

static void put_appending(struct buf *out, const char *text, const char *name, const char *value)
{
	const char *last = text;
	size_t len = strlen(text);

	while (*find_next_line(last))
		last = find_next_line(last);
	buf_put(out, text, len);
	if (!value)
		return;
	if (len > 0 && text[len - 1] != '\n')
		buf_u8(out, '\n');
	/* Without an empty line, a backslash at the end of the file would make the new entry part of the last value. */
	if (is_continued(last))
		buf_u8(out, '\n');
	put_entry(out, name, value);
}

/* Changes the last entry of that name, which is the one that counts. */
static char *set_last(const char *text, const char *name, const char *value, bool *ret_existed)
{
	struct properties list;
	char *result = NULL;

	*ret_existed = false;
	if (parse(text, &list)) {
		const struct property *entry = properties_find(&list, name);
		struct buf out;
		size_t len;

		buf_init(&out, TEXT_BYTES_MAX);
		if (entry)
			put_replacing(&out, text, entry, value);
		else
			put_appending(&out, text, name, value);
		buf_u8(&out, 0);
		result = (char *)buf_steal(&out, &len);
		*ret_existed = entry != NULL;
	}
	properties_release(&list);
	return result;
}

char *properties_edit_set(const char *text, const char *name, const char *value)
{
	bool existed;
	char *result = set_last(text, name, value, &existed);

	/* Removing only the last entry would bring an earlier one of the same name into effect. */
	while (!value && existed) {
		char *before = result;

		result = set_last(before, name, NULL, &existed);
		mem_free(before);
	}
	return result;
}

/* NULL: there is no such entry. */
static const char *get_value(const struct properties *list, const char *name)
{
	const struct property *entry = properties_find(list, name);

	return entry ? entry->value : NULL;
}

static void merge_entry(struct merge *m, const char *name)
{
	struct str base = str_of(get_value(&m->base, name));
	struct str wanted = str_of(get_value(&m->wanted, name));
	struct str edited = str_of(get_value(&m->edited, name));

	if (!m->text || str_eq(wanted, base) || str_eq(wanted, edited))
		return;
	if (!str_eq(edited, base))
		m->on_conflict(m->ctx, name);
	char *before = m->text;

	m->text = properties_edit_set(before, name, wanted.p);
	mem_free(before);
}

char *properties_edit_merge(const char *base, const char *wanted, const char *edited,
			    void (*on_conflict)(void *ctx, const char *name), void *ctx)
{
	struct merge m = { .on_conflict = on_conflict, .ctx = ctx };

	if (parse(base, &m.base) && parse(wanted, &m.wanted) && parse(edited, &m.edited)) {
		/* A text that nobody has edited is replaced whole, so that it also gets the new comments. */
		bool is_edited = strcmp(edited, base) != 0;
		const char *start = is_edited ? edited : wanted;

		m.text = mem_strdup(start, strlen(start));
		for (uint32_t i = 0; is_edited && i < m.wanted.n; i++)
			merge_entry(&m, m.wanted.v[i].name);
		for (uint32_t i = 0; is_edited && i < m.base.n; i++)
			if (!properties_find(&m.wanted, m.base.v[i].name))
				merge_entry(&m, m.base.v[i].name);
	}
	properties_release(&m.base);
	properties_release(&m.wanted);
	properties_release(&m.edited);
	return m.text;
}
