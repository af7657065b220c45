/* spec_fields.c - see spec_fields.h. */
#include "tools/apply/spec_fields.h"

#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "base/text.h"

#define LIST_BYTES 400

static void list_words(const char *const *words, char ret[LIST_BYTES])
{
	struct text t = text_open(ret, LIST_BYTES);

	for (int i = 0; words[i]; i++) {
		if (i > 0)
			text_add(&t, words[i + 1] ? ", " : " or ");
		text_add(&t, words[i]);
	}
}

bool field_is_mapping(struct reader *r, const struct tree_item *item, const char *what)
{
	if (item->value->kind == TREE_MAPPING || item->value->kind == TREE_NULL)
		return true;
	reader_fail(r, item->line, "%s must be a mapping: lines of \"key: value\", with a space after the colon%s",
		    what, item->value->kind == TREE_SEQUENCE ? " and no dash in front" : "");
	return false;
}

bool field_is_list(struct reader *r, const struct tree_item *item, const char *what)
{
	if (item->value->kind == TREE_SEQUENCE || item->value->kind == TREE_NULL)
		return true;
	reader_fail(r, item->line, "%s must be a list, with a dash in front of each entry", what);
	return false;
}

void field_refuse_key(struct reader *r, const struct tree_item *field, const char *what, const char *const *keys)
{
	const char *nearest = NULL;
	int best = str_far(field->key);
	int before_separator = 0;
	char all[LIST_BYTES];

	while (before_separator < field->key.len && !strchr(":=", field->key.p[before_separator]))
		before_separator++;
	/* In braces, "password:secret" is one key, and its end must not reach the log of a CI job. */
	if (before_separator < field->key.len) {
		reader_fail(r, field->line, "the key \"%.*s\" needs a colon and a space after it",
			    min(before_separator, 100), field->key.p);
		return;
	}
	for (int i = 0; keys[i]; i++) {
		int distance = str_is_nocase(field->key, keys[i]) ? 0 : str_distance(field->key, str_of(keys[i]));

		if (distance < best) {
			best = distance;
			nearest = keys[i];
		}
	}
	list_words(keys, all);
	if (nearest)
		reader_fail(r, field->line, "unknown key \"%.100s\" in %s; did you mean \"%s\"?", field->key.p, what,
			    nearest);
	else
		reader_fail(r, field->line, "unknown key \"%.100s\" in %s; check its indentation, or use %s",
			    field->key.p, what, all);
}

bool field_has_only(struct reader *r, const struct tree_item *item, const char *what, const char *const *keys)
{
	bool are_known = true;

	if (!field_is_mapping(r, item, what))
		return false;
	for (int32_t i = 0; i < item->value->items_n; i++) {
		int key = 0;

		while (keys[key] && !str_is(item->value->items[i].key, keys[key]))
			key++;
		if (keys[key])
			continue;
		field_refuse_key(r, &item->value->items[i], what, keys);
		are_known = false;
	}
	return are_known;
}

const struct tree_item *field_find(const struct tree_item *mapping, const char *key)
{
	return pool_find_named(mapping->value->items, mapping->value->items_n, str_of(key));
}

struct str field_text(struct reader *r, const struct tree_item *field)
{
	if (!field)
		return STR_NULL;
	if (field->value->kind == TREE_SCALAR)
		return field->value->text;
	reader_fail(r, field->line, "%.100s needs a single value", field->key.p);
	return STR_NULL;
}

bool field_flag(struct reader *r, const struct tree_item *field)
{
	struct str text = field_text(r, field);
	bool flag = false;

	if (text.len >= 0 && !conf_parse_bool(text, &flag))
		reader_fail(r, field->line, "%s must be true or false", field->key.p);
	return flag;
}

int32_t field_count(struct reader *r, const struct tree_item *field, int32_t max)
{
	struct str text = field_text(r, field);
	int64_t count;

	if (text.len < 0)
		return 0;
	if (conf_parse_int(text, &count) && count >= 1 && count <= max)
		return (int32_t)count;
	reader_fail(r, field->line, "%s must be an integer from 1 to %d", field->key.p, max);
	return 0;
}

const char *field_choice(struct reader *r, const struct tree_item *field, const char *const *choices)
{
	struct str text = field_text(r, field);
	char all[LIST_BYTES];

	if (text.len < 0)
		return NULL;
	for (int i = 0; choices[i]; i++)
		if (str_is_nocase(text, choices[i]))
			return choices[i];
	list_words(choices, all);
	reader_fail(r, field->line, "%s must be %s", field->key.p, all);
	return NULL;
}

int32_t field_names(struct reader *r, const struct tree_item *field, const struct tree_item **ret)
{
	if (!field || field->value->kind == TREE_NULL)
		return 0;
	const struct tree *value = field->value;
	bool is_valid = value->kind == TREE_SEQUENCE;

	*ret = value->kind == TREE_SCALAR ? field : value->items;
	/* Without brackets, "a, b" is one name. So are lines whose dashes lack the space: "-a -b". */
	if (value->kind == TREE_SCALAR && !strchr(value->text.p, ',') && !strchr(value->text.p, ' '))
		return 1;
	for (int32_t i = 0; i < value->items_n; i++)
		is_valid &= value->items[i].value->kind == TREE_SCALAR;
	if (is_valid)
		return value->items_n;
	reader_fail(r, field->line, "%.100s must be a list of names, as [a, b]", field->key.p);
	return 0;
}

struct spec_entry field_entry(struct reader *r, const struct tree_item *item)
{
	const struct spec_entry entry = { item->key,
					  { r->file, item->line },
					  field_flag(r, field_find(item, "absent")) };

	if (entry.is_absent && item->value->items_n > 1)
		reader_fail(r, item->line, "\"%.300s\" is declared absent, so it can have no other keys", item->key.p);
	return entry;
}
