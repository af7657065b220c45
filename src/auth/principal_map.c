/* principal_map.c - see principal_map.h. */
#include "auth/principal_map.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "auth/records.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/strings.h"
#include "base/text.h"

struct principal_map {			/* one rule, and those after it */
	struct principal_map *next;
	pcre2_code *pattern;		/* NULL: DEFAULT */
	char *replacement;
	char letter_case;		/* 'L', 'U' or 0 */
	bool uses_alt_names;
};

void principal_map_free(struct principal_map *m)
{
	for (struct principal_map *next; m; m = next) {
		next = m->next;
		pcre2_code_free(m->pattern);
		mem_free(m->replacement);
		mem_free(m);
	}
}

/* Removes the text up to the next slash that no backslash escapes. Null: there is no such slash. */
static struct str take_until_slash(struct str *rest)
{
	for (int32_t i = 0; i < rest->len; i += rest->p[i] == '\\' ? 2 : 1) {
		if (rest->p[i] != '/')
			continue;
		struct str part = { rest->p, i };

		*rest = (struct str){ rest->p + i + 1, rest->len - i - 1 };
		return part;
	}
	return STR_NULL;
}

static bool parse_rule(struct str *rest, struct principal_map *rule, struct text *why)
{
	PCRE2_UCHAR message[120];
	PCRE2_SIZE offset;
	int code;

	if (str_skip_prefix(rest, "DEFAULT"))
		return true;
	rule->uses_alt_names = str_skip_prefix(rest, "SAN:");
	struct str pattern = rule->uses_alt_names || str_skip_prefix(rest, "RULE:") ? take_until_slash(rest) : STR_NULL;
	struct str replacement = pattern.len >= 0 ? take_until_slash(rest) : STR_NULL;

	if (replacement.len < 0) {
		text_add(why,
			 "a rule must be DEFAULT, or RULE: or SAN: and pattern/replacement/ with an optional L or U");
		return false;
	}
	rule->letter_case = (char)(str_skip_prefix(rest, "L") ? 'L' : str_skip_prefix(rest, "U") ? 'U' : 0);
	rule->replacement = mem_strdup(replacement.p, (size_t)replacement.len);
	rule->pattern = pcre2_compile((PCRE2_SPTR)pattern.p, (PCRE2_SIZE)pattern.len,
				      PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_UTF, &code, &offset, NULL);
	if (rule->pattern)
		return true;
	pcre2_get_error_message(code, message, sizeof message);
	text_printf(why, "%.*s: %s", TEXT_STR(pattern), (const char *)message);
	return false;
}

struct principal_map *principal_map_compile(struct str rules, char *why, size_t cap)
{
	struct text t = text_open(why, cap);
	struct principal_map *first = NULL, **end = &first;
	bool ok = true;

	for (rules = conf_trim(rules); ok && rules.len > 0; rules = conf_trim(rules)) {
		*end = mem_alloc(sizeof **end);
		ok = parse_rule(&rules, *end, &t);
		end = &(*end)->next;
		rules = conf_trim(rules);
		if (ok && rules.len > 0 && !str_skip_prefix(&rules, ",")) {
			text_add(&t, "rules must be separated by commas");
			ok = false;
		}
	}
	if (ok)
		return first ? first : mem_alloc(sizeof *first);
	principal_map_free(first);
	return NULL;
}

static char change_case(char c, char letter_case)
{
	if (letter_case == 'U' && c >= 'a' && c <= 'z')
		return (char)(c - ('a' - 'A'));
	if (letter_case == 'L')
		return ascii_lower(c);
	return c;
}

/* Returns 0 if the pattern does not match, and a negative number for an error. */
static int apply_rule(const struct principal_map *rule, struct str text, struct buf *name)
{
	PCRE2_UCHAR result[AUTH_NAME_MAX + 1];
	PCRE2_SIZE len = sizeof result;
	int matches = pcre2_substitute(rule->pattern, (PCRE2_SPTR)text.p, (PCRE2_SIZE)text.len, 0,
				       PCRE2_SUBSTITUTE_EXTENDED | PCRE2_SUBSTITUTE_UNSET_EMPTY, NULL, NULL,
				       (PCRE2_SPTR)rule->replacement, PCRE2_ZERO_TERMINATED, result, &len);

	for (size_t i = 0; matches > 0 && i < len; i++)
		buf_u8(name, (uint8_t)change_case((char)result[i], rule->letter_case));
	return matches > 0 && (len == 0 || name->bad) ? -1 : matches;
}

bool principal_map_apply(const struct principal_map *m, struct str subject, struct str alt_names, struct buf *name)
{
	for (; m && m->pattern; m = m->next) {
		int matches = m->uses_alt_names || subject.len == 0 ? 0 : apply_rule(m, subject, name);

		for (struct str rest = alt_names; m->uses_alt_names && matches == 0 && rest.len > 0;)
			matches = apply_rule(m, str_next_field(&rest, '\n'), name);
		if (matches != 0)
			return matches > 0;
	}
	if (m)
		buf_put_str(name, subject);
	return m && subject.len > 0 && !name->bad;
}
