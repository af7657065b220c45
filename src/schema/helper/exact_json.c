/* exact_json.c - see exact_json.h. */
#include "schema/helper/exact_json.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "schema/decimal.h"
#include "schema/helper/json_scan.h"
#include "schema/json_text.h"

static struct buf numbers = { .max = SIZE_MAX / 4 };	/* each ends with a 0 */

struct builder {
	bool rejects_duplicates;
	struct buf scratch;
};

static json_t *build_number(const struct json_node *node)
{
	json_t *place = json_integer((json_int_t)numbers.len);

	buf_put(&numbers, node->text, node->len);
	buf_u8(&numbers, '\0');
	return place;
}

static json_t *build_string(struct builder *b, const struct json_node *node)
{
	const struct json_chars text = json_node_read(node, &b->scratch);

	return json_stringn_nocheck(text.p, text.len);
}

/* NOLINTBEGIN(misc-no-recursion): at most JSON_SCAN_DEPTH_MAX deep */

static json_t *build(struct builder *b, const struct json_node *node);

static bool add_member(struct builder *b, json_t *object, const struct json_node *name)
{
	json_t *key = build_string(b, name);
	const char *text = json_string_value(key);
	bool is_refused = b->rejects_duplicates && json_object_get(object, text);
	bool is_added = !is_refused && json_object_set_new_nocheck(object, text, build(b, name + 1)) == 0;

	json_decref(key);
	return is_added;
}

static json_t *build_object(struct builder *b, const struct json_node *node)
{
	json_t *object = json_object();

	json_node_each_name(node, name)
		if (!add_member(b, object, name)) {
			json_decref(object);
			return NULL;
		}
	return object;
}

static json_t *build_array(struct builder *b, const struct json_node *node)
{
	json_t *array = json_array();

	json_node_each_element(node, element)
		if (json_array_append_new(array, build(b, element)) != 0) {
			json_decref(array);
			return NULL;
		}
	return array;
}

/* NULL: a name is repeated. */
static json_t *build(struct builder *b, const struct json_node *node)
{
	switch (node->text[0]) {
	case '{':
		return build_object(b, node);
	case '[':
		return build_array(b, node);
	case '"':
		return build_string(b, node);
	case 't':
		return json_true();
	case 'f':
		return json_false();
	case 'n':
		return json_null();
	default:
		return build_number(node);
	}
}

/* NOLINTEND(misc-no-recursion) */

void exact_json_explain(struct str text, size_t flags, json_error_t *error)
{
	text = text.len > 0 ? text : STR("");
	const char *nul = memchr(text.p, '\0', (size_t)text.len);

	flags |= JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL;
	if (!nul) {
		json_decref(json_loadb(text.p, (size_t)text.len, flags, error));
		return;
	}
	/* jansson overlooks one after a number. */
	*error = (json_error_t){ .line = 1, .position = (int)(nul - text.p), .text = "unexpected NUL byte" };
	for (const char *at = text.p; at < nul; at++) {
		error->line += *at == '\n';
		error->column = *at == '\n' ? 0 : error->column + 1;
	}
}

json_t *exact_json_parse(struct str text, size_t flags, json_error_t *error)
{
	struct builder b = { .rejects_duplicates = flags & JSON_REJECT_DUPLICATES };
	struct json_nodes nodes = { 0 };

	buf_init(&b.scratch, SIZE_MAX / 4);
	json_t *value = text.len > 0 && json_scan(text.p, (size_t)text.len, &nodes, NULL) ? build(&b, nodes.v) : NULL;

	buf_release(&b.scratch);
	mem_free(nodes.v);
	if (!value && error)
		exact_json_explain(text, flags, error);
	return value;
}

static void put_as_written(const char *text, struct buf *out)
{
	buf_put_str(out, str_of(text));
}

static void put_by_value(const char *text, struct buf *out)
{
	struct decimal number;
	char exponent[24];

	if (!decimal_parse(str_of(text), &number)) {
		put_as_written(text, out);
		return;
	}
	if (number.digits == 0) {
		buf_u8(out, '0');
		return;
	}
	put_as_written(number.is_negative ? "-0." : "0.", out);
	for (int64_t i = 0; i < number.digits; i++)
		buf_u8(out, (uint8_t)('0' + decimal_get_digit(&number, i)));
	buf_put(out, exponent, (size_t)snprintf(exponent, sizeof exponent, "e%lld", (long long)number.exponent));
}

static void append(const json_t *value, size_t flags, void (*put_number)(const char *, struct buf *), struct buf *out)
{
	char *text = json_dumps(value, flags | JSON_COMPACT | JSON_ENCODE_ANY);

	for (struct str rest = str_of(text), token; (token = json_text_take_token(&rest)).len > 0;) {
		if (json_text_is_number(token))
			put_number((const char *)numbers.p + strtoull(token.p, NULL, 10), out);
		else
			buf_put_str(out, token);
	}
	free(text);
}

void exact_json_append(const json_t *value, struct buf *out)
{
	append(value, 0, put_as_written, out);
}

void exact_json_append_canonical(const json_t *value, struct buf *out)
{
	append(value, JSON_SORT_KEYS, put_by_value, out);
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* NOLINTNEXTLINE(misc-no-recursion): jansson limits the depth */
json_t *exact_json_sort(json_t *value, bool is_deep)
{
	json_t *sorted = json_copy(value), *part;
	const char **names = mem_alloc((json_object_size(value) + 1) * sizeof *names), *name;
	size_t n = 0;

	for (size_t i = 0; is_deep && i < json_array_size(value); i++)
		json_array_set_new(sorted, i, exact_json_sort(json_array_get(value, i), true));
	json_object_foreach(value, name, part)
		names[n++] = name;
	qsort((void *)names, n, sizeof *names, compare_names);
	json_object_clear(sorted);
	for (size_t i = 0; i < n; i++) {
		part = json_object_get(value, names[i]);
		json_object_set_new(sorted, names[i], is_deep ? exact_json_sort(part, true) : json_incref(part));
	}
	mem_free((void *)names);
	return sorted;
}

size_t exact_json_mark(void)
{
	return numbers.len;
}

void exact_json_release(size_t mark)
{
	numbers.len = mark;
}

const char *exact_json_get_text(const json_t *value)
{
	return json_is_integer(value) ? (const char *)numbers.p + json_integer_value(value) : NULL;
}

bool exact_json_get_decimal(const json_t *value, struct decimal *ret)
{
	return json_is_integer(value) && decimal_parse(str_of(exact_json_get_text(value)), ret);
}

bool exact_json_get_integer(const json_t *value, int64_t *ret)
{
	const char *text = exact_json_get_text(value);
	char *end;

	if (!text)
		return false;
	errno = 0;
	long long number = strtoll(text, &end, 10);

	if (errno != 0 || *end)
		return false;
	*ret = number;
	return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): jansson limits the depth */
bool exact_json_equal(json_t *a, json_t *b)
{
	struct decimal x, y;
	const char *name;
	json_t *part;
	size_t i;

	if (exact_json_get_decimal(a, &x) && exact_json_get_decimal(b, &y))
		return decimal_compare(&x, &y) == 0;
	if (!a || !b || json_typeof(a) != json_typeof(b) || (!json_is_array(a) && !json_is_object(a)))
		return json_equal(a, b);
	if (json_array_size(a) != json_array_size(b) || json_object_size(a) != json_object_size(b))
		return false;
	json_array_foreach(a, i, part)
		if (!exact_json_equal(part, json_array_get(b, i)))
			return false;
	json_object_foreach(a, name, part)
		if (!exact_json_equal(part, json_object_get(b, name)))
			return false;
	return true;
}
