/* policy_compile.c - from a policy's JSON to its compiled form; see policy.h. */
#include "auth/json.h"
#include "auth/iam/policy_condition.h"
#include "base/strings.h"
#include "base/text.h"

#define PRINCIPAL_BYTES 400
#define ORDERED(prefix, how) \
	{ prefix "Equals", how, CONDITION_EQUAL }, { prefix "NotEquals", how, CONDITION_EQUAL | CONDITION_NEGATED }, \
	{ prefix "LessThan", how, CONDITION_LESS }, \
	{ prefix "LessThanEquals", how, CONDITION_LESS | CONDITION_EQUAL }, \
	{ prefix "GreaterThan", how, CONDITION_GREATER }, \
	{ prefix "GreaterThanEquals", how, CONDITION_GREATER | CONDITION_EQUAL }
#define BOTH(name, negated_name, how) { name, how, 0 }, { negated_name, how, CONDITION_NEGATED }

static const struct condition_operator {
	const char *name;
	enum comparison how;
	int flags;
} operators[] = {
	BOTH("StringEquals", "StringNotEquals", COMPARE_STRING), BOTH("StringLike", "StringNotLike", COMPARE_LIKE),
	BOTH("StringEqualsIgnoreCase", "StringNotEqualsIgnoreCase", COMPARE_STRING_NOCASE),
	BOTH("ArnEquals", "ArnNotEquals", COMPARE_ARN), BOTH("ArnLike", "ArnNotLike", COMPARE_ARN),
	BOTH("IpAddress", "NotIpAddress", COMPARE_ADDRESS), { "Bool", COMPARE_BOOL, 0 }, { "Null", COMPARE_NULL, 0 },
	{ "BinaryEquals", COMPARE_STRING, 0 }, ORDERED("Numeric", COMPARE_NUMBER), ORDERED("Date", COMPARE_DATE),
};

struct compiler {
	enum policy_kind kind;
	bool expands_variables;		/* by the policy's Version */
	struct buf *out;
	struct text why;
};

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

static bool check_value(struct compiler *c, enum comparison how, const char *text)
{
	/* AWS would take it literally, and a Deny would silently not apply. */
	if (!c->expands_variables && strstr(text, "${"))
		return refuse(&c->why, "policy variables need the Version 2012-10-17: ", text, "");
	return policy_is_valid_value(how, str_of(text)) || refuse(&c->why, "the value ", text, " is malformed");
}

static bool check_pattern(struct compiler *c, const char *text, bool is_action)
{
	if (strcmp(text, "*") == 0)
		return true;
	if (is_action)
		return (strchr(text, ':') && !strchr(text, '$')) ||
		       refuse(&c->why, "not of the form service:Action: ", text, "");
	return strncmp(text, "arn:", 4) == 0 ? check_value(c, COMPARE_LIKE, text) :
					       refuse(&c->why, "not an ARN: ", text, "");
}

static bool compile_list(struct compiler *c, json_t *statement, const char *name, const char *negated_name)
{
	json_t *plain = json_object_get(statement, name), *negated = json_object_get(statement, negated_name);
	json_t *list = plain ? plain : negated;
	size_t n = json_list_size(list);
	bool is_action = name[0] == 'A';

	mp_put_bool(c->out, negated != NULL);
	if (!list && !is_action && c->kind == POLICY_OF_RESOURCE) {
		mp_put_array(c->out, 1);
		mp_put_str(c->out, STR("*"));
		return true;
	}
	if ((plain && negated) || n == 0)
		return refuse(&c->why, "a statement needs exactly one non-empty ", name, " element, plain or negated");
	mp_put_array(c->out, (uint32_t)n);
	for (size_t i = 0; i < n; i++) {
		const char *text = json_string_value(json_list_get(list, i));

		if (!text)
			return refuse(&c->why, "", name, " must be a string or a list of strings");
		if (!check_pattern(c, text, is_action))
			return false;
		mp_put_str(c->out, str_of(text));
	}
	return true;
}

static bool find_operator(const char *text, struct condition_operator *ret)
{
	struct str name = str_of(text);
	int flags = str_skip_prefix(&name, "ForAllValues:") ? CONDITION_FOR_ALL :
		    str_skip_prefix(&name, "ForAnyValue:") ? CONDITION_FOR_ANY : 0;

	for (size_t i = 0; i < sizeof operators / sizeof *operators; i++) {
		struct str suffix = name;

		if (!str_skip_prefix(&suffix, operators[i].name) || (suffix.len > 0 && !str_is(suffix, "IfExists")))
			continue;
		*ret = operators[i];
		ret->flags |= flags | (suffix.len > 0 ? CONDITION_IF_EXISTS : 0);
		return true;
	}
	return false;
}

static void begin_condition(struct buf *out, enum comparison how, int flags, const char *key, size_t values)
{
	mp_put_array(out, 4);
	mp_put_int(out, how);
	mp_put_int(out, flags);
	mp_put_str(out, str_of(key));
	mp_put_array(out, (uint32_t)values);
}

static bool compile_condition(struct compiler *c, const struct condition_operator *op, const char *key, json_t *values)
{
	if (!key[0] || json_list_size(values) == 0)
		return refuse(&c->why, "the condition on \"", key, "\" needs a key and a value");
	begin_condition(c->out, op->how, op->flags, key, json_list_size(values));
	for (size_t i = 0; i < json_list_size(values); i++) {
		const json_t *value = json_list_get(values, i);
		char scalar[24];
		struct text t = text_open(scalar, sizeof scalar);

		if (json_is_integer(value))
			text_i64(&t, json_integer_value(value));
		else if (json_is_boolean(value))
			text_add(&t, json_is_true(value) ? "true" : "false");
		else if (!json_is_string(value))
			return refuse(&c->why, "the values of ", key, " must be strings, integers or Booleans");
		const char *text = json_is_string(value) ? json_string_value(value) : scalar;

		if (!check_value(c, op->how, text))
			return false;
		mp_put_str(c->out, str_of(text));
	}
	return true;
}

static bool compile_principals_of_type(struct compiler *c, const char *type, json_t *names)
{
	if (strcmp(type, "AWS") != 0 && strcmp(type, "Federated") != 0 && strcmp(type, "Service") != 0)
		return refuse(&c->why, "a Principal must be AWS, Federated or Service, not ", type, "");
	for (size_t i = 0; i < json_list_size(names); i++) {
		const char *name = json_string_value(json_list_get(names, i));
		char value[PRINCIPAL_BYTES];
		struct text t = text_open(value, sizeof value);

		if (!name || strlen(name) > PRINCIPAL_BYTES - 16 ||
		    (strpbrk(name, "*?$") && (strcmp(name, "*") != 0 || type[0] != 'A')))
			return refuse(&c->why, "the Principal ", name ? name : type, " is not a plain name");
		text_printf(&t, "%s:%s", type, name);
		mp_put_str(c->out, str_of(value));
	}
	return true;
}

/* It becomes a condition on POLICY_PRINCIPAL_KEY. */
static bool compile_principal(struct compiler *c, json_t *principal)
{
	size_t n = 0;

	if (str_is(str_of(json_string_value(principal)), "*")) {
		begin_condition(c->out, COMPARE_LIKE, 0, POLICY_PRINCIPAL_KEY, 1);
		return compile_principals_of_type(c, "AWS", principal);
	}
	for (void *it = json_object_iter(principal); it; it = json_object_iter_next(principal, it))
		n += json_list_size(json_object_iter_value(it));
	if (n == 0)
		return refuse(&c->why, "a statement of this policy needs a Principal", "", "");
	begin_condition(c->out, COMPARE_LIKE, 0, POLICY_PRINCIPAL_KEY, n);
	for (void *it = json_object_iter(principal); it; it = json_object_iter_next(principal, it))
		if (!compile_principals_of_type(c, json_object_iter_key(it), json_object_iter_value(it)))
			return false;
	return true;
}

static bool compile_conditions(struct compiler *c, json_t *statement)
{
	json_t *block = json_object_get(statement, "Condition");
	size_t n = c->kind == POLICY_OF_RESOURCE;
	struct condition_operator op;

	if (block && !json_is_object(block))
		return refuse(&c->why, "Condition must be an object", "", "");
	for (void *it = json_object_iter(block); it; it = json_object_iter_next(block, it))
		n += json_object_size(json_object_iter_value(it));
	mp_put_array(c->out, (uint32_t)n);
	for (void *it = json_object_iter(block); it; it = json_object_iter_next(block, it)) {
		json_t *keys = json_object_iter_value(it);

		if (!find_operator(json_object_iter_key(it), &op) || json_object_size(keys) == 0)
			return refuse(&c->why, "the Condition operator ", json_object_iter_key(it),
				      " is unknown or has no keys");
		for (void *key = json_object_iter(keys); key; key = json_object_iter_next(keys, key))
			if (!compile_condition(c, &op, json_object_iter_key(key), json_object_iter_value(key)))
				return false;
	}
	return c->kind != POLICY_OF_RESOURCE || compile_principal(c, json_object_get(statement, "Principal"));
}

static bool has_variables(json_t *list)
{
	for (size_t i = 0; i < json_list_size(list); i++) {
		const char *text = json_string_value(json_list_get(list, i));

		if (text && strstr(text, "${"))
			return true;
	}
	return false;
}

static bool compile_statement(struct compiler *c, json_t *statement)
{
	static const char *const known[] = {
		"Principal", "Sid", "Effect", "Action", "NotAction", "Resource", "NotResource", "Condition", NULL,
	};
	struct str effect = json_member_str(statement, "Effect");
	bool is_plain = c->kind == POLICY_OF_IDENTITY && !json_object_get(statement, "Condition") &&
			!has_variables(json_object_get(statement, "Resource")) &&
			!has_variables(json_object_get(statement, "NotResource"));

	if (!str_is(effect, "Allow") && !str_is(effect, "Deny"))
		return refuse(&c->why, "a statement needs an Effect of Allow or Deny", "", "");
	mp_put_array(c->out, is_plain ? 5 : 6);
	mp_put_bool(c->out, str_is(effect, "Allow"));
	return check_keys(statement, c->kind == POLICY_OF_RESOURCE ? known : known + 1, &c->why) &&
	       compile_list(c, statement, "Action", "NotAction") &&
	       compile_list(c, statement, "Resource", "NotResource") && (is_plain || compile_conditions(c, statement));
}

static bool compile_document(struct compiler *c, json_t *document)
{
	static const char *const known[] = { "Version", "Id", "Statement", NULL };
	json_t *statements = json_object_get(document, "Statement");
	struct str version = json_member_str(document, "Version");
	size_t n = json_list_size(statements);

	c->expands_variables = str_is(version, "2012-10-17");
	if (!check_keys(document, known, &c->why))
		return false;
	if (json_object_get(document, "Version") && !c->expands_variables && !str_is(version, "2008-10-17"))
		return refuse(&c->why, "the policy's Version must be 2012-10-17", "", "");
	if (n == 0)
		return refuse(&c->why, "the policy has no Statement", "", "");
	mp_put_array(c->out, (uint32_t)n);
	for (size_t i = 0; i < n; i++)
		if (!compile_statement(c, json_list_get(statements, i)))
			return false;
	return !c->out->bad || refuse(&c->why, "the policy is too large", "", "");
}

int policy_compile(struct str json, enum policy_kind kind, struct buf *compiled, char *why, size_t cap)
{
	struct compiler c = { .kind = kind, .out = compiled, .why = text_open(why, cap) };
	json_error_t error = { 0 };

	if (json.len > POLICY_JSON_MAX) {
		text_printf(&c.why, "the policy is longer than %d bytes", POLICY_JSON_MAX);
		return E_BAD;
	}
	json_t *document = json_parse_object(json, &error);
	bool ok = document ? compile_document(&c, document) :
			     refuse(&c.why, "the policy is not a JSON object", error.text[0] ? ": " : "", error.text);

	json_decref(document);
	return ok ? OK : E_BAD;
}
