/* policy.c - evaluation of compiled policies; see policy.h. */
#include "auth/policy.h"

#include "auth/encoding.h"
#include "wire/mp.h"

/* Backtracks to the last * only, so it takes at most pattern.len * text.len steps. */
static bool match_wildcards(struct str pattern, struct str text, bool ignore_case)
{
	int32_t p = 0, t = 0, star = -1, resume = 0;

	while (t < text.len) {
		if (p < pattern.len && pattern.p[p] == '*') {
			star = p++;
			resume = t;
		} else if (p < pattern.len && (pattern.p[p] == '?' || pattern.p[p] == text.p[t] ||
					       (ignore_case && ascii_lower(pattern.p[p]) == ascii_lower(text.p[t])))) {
			p++;
			t++;
		} else if (star >= 0) {
			p = star + 1;
			t = ++resume;
		} else {
			return false;
		}
	}
	while (p < pattern.len && pattern.p[p] == '*')
		p++;
	return p == pattern.len;
}

/* Reads a negation flag and a list of patterns. */
static bool match_list(struct mp_reader *r, struct str text, bool ignore_case)
{
	bool negated = mp_bool(r), found = false;

	for (uint32_t n = mp_array(r); n > 0; n--) {
		struct str pattern = mp_str(r);

		found = found || match_wildcards(pattern, text, ignore_case);
	}
	return found != negated;
}

static bool evaluate(struct bytes compiled, struct str action, struct str resource, bool any_resource)
{
	struct mp_reader r = mp_open(compiled);
	bool allowed = false;

	for (uint32_t n = mp_array(&r); n > 0; n--) {
		if (mp_array(&r) != 5)
			return false;
		bool allow = mp_bool(&r);
		bool action_matches = match_list(&r, action, true);
		bool resource_matches = match_list(&r, action_matches ? resource : STR(""), false);

		if (!action_matches || !(any_resource ? allow : resource_matches))
			continue;
		if (!allow)
			return false;
		allowed = true;
	}
	return allowed && mp_end(&r);
}

bool policy_allows(struct bytes compiled, struct str action, struct str resource)
{
	return evaluate(compiled, action, resource, false);
}

bool policy_names_action(struct bytes compiled, struct str action)
{
	return evaluate(compiled, action, STR(""), true);
}
