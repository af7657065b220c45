/* test_properties_edit.c - edits of a properties file: examples, and random texts whose other entries must stay. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/properties.h"
#include "base/properties_edit.h"
#include "base/rng.h"
#include "base/str.h"
#include "base/text.h"

#define PICK(rng, list) ((list)[rng_below(rng, sizeof(list) / sizeof *(list))])

static const char *const names[] = { "a", "b", "c" };

static void expect_text(char *got, const char *want)
{
	cr_assert_not_null(got);
	cr_expect_str_eq(got, want);
	mem_free(got);
}

Test(properties_edit, an_entry_changes_where_it_stands)
{
	expect_text(properties_edit_set("# one\na=1\n# two\nb=2\n", "a", "3"), "# one\na=3\n# two\nb=2\n");
	expect_text(properties_edit_set("a = 1,\\\r\n  2\r\nb=2\r\n", "a", "3"), "a=3\nb=2\r\n");
	expect_text(properties_edit_set("a=1", "b", "2"), "a=1\nb=2\n");
	expect_text(properties_edit_set("a=1\\", "b", "2"), "a=1\\\n\nb=2\n");
	expect_text(properties_edit_set("a=1\nb=2\na=3\n", "a", NULL), "b=2\n");
	expect_text(properties_edit_set("#a=1\n", "a", NULL), "#a=1\n");
	cr_expect_null(properties_edit_set("a=\\u0000\n", "b", "2"));
}

static void note_conflict(void *ctx, const char *name)
{
	text_add(ctx, name);
}

Test(properties_edit, a_merge_keeps_edits_and_names_conflicts)
{
	char conflicts[16];
	struct text noted = text_open(conflicts, sizeof conflicts);

	expect_text(properties_edit_merge("a=1\n", "# new\na=2\n", "a=1\n", note_conflict, &noted), "# new\na=2\n");
	expect_text(properties_edit_merge("a=1\nb=1\nc=1\n", "a=2\nb=1\nd=1\n", "# mine\na=1\nb=5\nc=1\ne=1\n",
					  note_conflict, &noted),
		    "# mine\na=2\nb=5\ne=1\nd=1\n");
	expect_text(properties_edit_merge("a=1\n", "a=2\n", "a = 2\n", note_conflict, &noted), "a = 2\n");
	cr_expect_str_eq(conflicts, "");
	expect_text(properties_edit_merge("a=1\nb=1\n", "a=2\n", "a=3\nb=3\n", note_conflict, &noted), "a=2\n");
	cr_expect_str_eq(conflicts, "ab");
}

static void make_text(struct rng *rng, char *ret, size_t cap)
{
	static const char *const pieces[] = { "a", "b", "c", "a=", "b=", "c:", "=", " ", "1", "2", "\\", "\\", "#", "!",
					      "\n", "\n", "\n", "\r", "\r\n", "\xe9" };
	struct text text = text_open(ret, cap);

	for (uint32_t n = rng_below(rng, 24); n > 0; n--)
		text_add(&text, PICK(rng, pieces));
}

static struct properties parse(const char *text)
{
	struct properties list = { .keep_bytes = true };
	char why[200];

	cr_assert_eq(properties_parse(&list, "text", text, strlen(text), why, sizeof why), OK);
	return list;
}

static struct str value_of(const struct properties *list, const char *name)
{
	const struct property *entry = properties_find(list, name);

	return str_of(entry ? entry->value : NULL);
}

Test(properties_edit, no_other_entry_changes)
{
	static const char *const values[] = { NULL, "", "x", " x", "x\\", "x\ny", "#" };

	for (uint64_t seed = 0; seed < 20000; seed++) {
		char text[100];
		struct rng rng;

		rng_init(&rng, seed);
		make_text(&rng, text, sizeof text);
		const char *name = PICK(&rng, names);
		const char *value = PICK(&rng, values);
		char *result = properties_edit_set(text, name, value);
		struct properties before = parse(text), after = parse(result);
		bool is_right = str_eq(value_of(&after, name), str_of(value));

		is_right &= after.n - (value != NULL) == before.n - (properties_find(&before, name) != NULL);
		for (uint32_t i = 0; i < before.n; i++)
			if (strcmp(before.v[i].name, name) != 0)
				is_right &= str_is(value_of(&after, before.v[i].name), before.v[i].value);
		if (!is_right)
			cr_assert_fail("seed %d: <%s> became <%s>", (int)seed, text, result);
		properties_release(&before);
		properties_release(&after);
		mem_free(result);
	}
}

Test(properties_edit, a_merge_has_the_wanted_changes_and_otherwise_the_edits)
{
	for (uint64_t seed = 0; seed < 5000; seed++) {
		char texts[3][100], conflicts[400];
		struct text noted = text_open(conflicts, sizeof conflicts);
		struct rng rng;

		rng_init(&rng, seed);
		for (int i = 0; i < 3; i++)
			make_text(&rng, texts[i], sizeof texts[i]);
		char *result = properties_edit_merge(texts[0], texts[1], texts[2], note_conflict, &noted);
		struct properties lists[] = { parse(texts[0]), parse(texts[1]), parse(texts[2]), parse(result) };

		for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
			struct str wanted = value_of(&lists[1], names[i]), expected = wanted;

			if (str_eq(wanted, value_of(&lists[0], names[i])))
				expected = value_of(&lists[2], names[i]);
			if (!str_eq(value_of(&lists[3], names[i]), expected))
				cr_assert_fail("seed %d: %s in <%s>", (int)seed, names[i], result);
		}
		for (int i = 0; i < 4; i++)
			properties_release(&lists[i]);
		mem_free(result);
	}
}
