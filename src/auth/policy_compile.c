/* policy_compile.c - from a policy's JSON to its compiled form; see policy.h. */
#include "auth/encoding.h"
#include "auth/json.h"
#include "auth/policy.h"
#include "base/text.h"
#include "wire/mp.h"

static bool refuse(struct text *why, const char *before, const char *name, const char *after)
{
	text_add(why, before);
	text_add(why, name);
	text_add(why, after);
	return false;
}

/* known ends with NULL. */
static bool check_keys(json_t *object, const char *const *known, struct text *why)
{
	for (void *it = json_object_iter(object); it; it = json_object_iter_next(object, it)) {
		const char *key = json_object_iter_key(it);
		size_t i = 0;

		while (known[i] && strcmp(known[i], key) != 0)
			i++;
		if (!known[i])
			return refuse(why, "the policy element ", key, " is not supported");
	}
	return true;
}

static bool is_valid_pattern(const char *text, bool is_action)
{
	if (strcmp(text, "*") == 0)
		return true;
	return is_action ? strchr(text, ':') != NULL : strncmp(text, "arn:", 4) == 0;
}

static bool compile_list(json_t *statement, const char *name, const char *negated_name, struct buf *b,
			 struct text *why)
{
	json_t *plain = json_object_get(statement, name), *negated = json_object_get(statement, negated_name);
	json_t *list = plain ? plain : negated;
	size_t n = json_list_size(list);

	if ((plain && negated) || n == 0)
		return refuse(why, "a statement needs exactly one non-empty ", name, " element, plain or negated");
	mp_put_bool(b, negated != NULL);
	mp_put_array(b, (uint32_t)n);
	for (size_t i = 0; i < n; i++) {
		const char *text = json_string_value(json_list_get(list, i));

		if (!text)
			return refuse(why, "", name, " must be a string or a list of strings");
		if (strstr(text, "${"))
			return refuse(why, "policy variables are not supported: ", text, "");
		if (!is_valid_pattern(text, name[0] == 'A'))
			return refuse(why, name[0] == 'A' ? "not of the form service:Action: " : "not an ARN: ", text,
				      "");
		mp_put_str(b, str_of(text));
	}
	return true;
}

static bool compile_statement(json_t *statement, struct buf *b, struct text *why)
{
	static const char *const known[] = { "Sid", "Effect", "Action", "NotAction", "Resource", "NotResource", NULL };
	struct str effect = json_member_str(statement, "Effect");

	if (!str_is(effect, "Allow") && !str_is(effect, "Deny"))
		return refuse(why, "a statement needs an Effect of Allow or Deny", "", "");
	mp_put_array(b, 5);
	mp_put_bool(b, str_is(effect, "Allow"));
	return check_keys(statement, known, why) && compile_list(statement, "Action", "NotAction", b, why) &&
	       compile_list(statement, "Resource", "NotResource", b, why);
}

static bool compile_document(json_t *document, struct buf *b, struct text *why)
{
	static const char *const known[] = { "Version", "Id", "Statement", NULL };
	json_t *statements = json_object_get(document, "Statement");
	struct str version = json_member_str(document, "Version");
	size_t n = json_list_size(statements);

	if (!check_keys(document, known, why))
		return false;
	if (json_object_get(document, "Version") && !str_is(version, "2012-10-17") && !str_is(version, "2008-10-17"))
		return refuse(why, "the policy's Version must be 2012-10-17", "", "");
	if (n == 0)
		return refuse(why, "the policy has no Statement", "", "");
	mp_put_array(b, (uint32_t)n);
	for (size_t i = 0; i < n; i++)
		if (!compile_statement(json_list_get(statements, i), b, why))
			return false;
	return !b->bad || refuse(why, "the policy is too large", "", "");
}

int policy_compile(struct str json, struct buf *compiled, char *why, size_t cap)
{
	struct text t = text_open(why, cap);
	json_error_t error = { 0 };

	if (json.len > POLICY_JSON_MAX) {
		text_add(&t, "the policy is longer than ");
		text_i64(&t, POLICY_JSON_MAX);
		text_add(&t, " bytes");
		return E_BAD;
	}
	json_t *document = json_parse_object(json, &error);
	bool ok = document ? compile_document(document, compiled, &t) :
			     refuse(&t, "the policy is not a JSON object", error.text[0] ? ": " : "", error.text);

	json_decref(document);
	return ok ? OK : E_BAD;
}
