/*
 * json_schema.c - records that are JSON already. Encoding checks them against the schema.
 *
 * Debian has no validator for C. This one has the keywords that docs/applications/schemas.md lists, and ignores the
 * others.
 */
#define PCRE2_CODE_UNIT_WIDTH 8

#include <pcre2.h>
#include <stdio.h>
#include <string.h>

#include "schema/decimal.h"
#include "schema/helper/json_in.h"
#include "schema/helper/json_references.h"
#include "schema/helper/json_rows.h"
#include "schema/json_text.h"

/* NOLINTBEGIN(misc-no-recursion): at most 2 * FORMAT_DEPTH_MAX deep */

struct scope {
	struct conversion *c;
	json_t *documents;		/* of json_references.h */
	bool *is_undecided;		/* the schema could not be applied, which "not" must not turn into success */
};

static bool validate(struct scope s, json_t *schema, json_t *value);

static bool give_up(struct scope s, const char *what, const char *text)
{
	*s.is_undecided = true;
	return format_fail(s.c, "the schema's %s %.200s cannot be followed", what, text);
}

static const char *name_of_type(const json_t *value)
{
	if (json_is_object(value))
		return "object";
	if (json_is_array(value))
		return "array";
	if (json_is_string(value))
		return "string";
	if (json_is_number(value))
		return "number";
	if (json_is_boolean(value))
		return "boolean";
	return "null";
}

static bool has_type(const json_t *value, const char *name)
{
	struct decimal number;
	bool is_whole = exact_json_get_decimal(value, &number) && decimal_is_whole(&number);
	const char *own = name_of_type(value);

	return name && (strcmp(name, own) == 0 || (is_whole && strcmp(name, "integer") == 0));
}

static bool validate_kind(struct scope s, const json_t *schema, json_t *value)
{
	const json_t *type = json_object_get(schema, "type"), *choices = json_object_get(schema, "enum");
	json_t *constant = json_object_get(schema, "const");
	bool fits = !type || has_type(value, json_string_value(type)), is_listed = !choices;

	for (size_t i = 0; i < json_array_size(type); i++)
		fits |= has_type(value, json_string_value(json_array_get(type, i)));
	if (!fits)
		return format_fail(s.c, "expected %.50s, but it is %s",
				   json_is_string(type) ? json_string_value(type) : "another type",
				   format_describe_type(value));
	for (size_t i = 0; i < json_array_size(choices); i++)
		is_listed |= exact_json_equal(json_array_get(choices, i), value);
	return (is_listed && (!constant || exact_json_equal(constant, value))) ||
	       format_fail(s.c, "it is none of the values that the schema lists");
}

/* `beyond` is -1 for a lower bound, and 1 for an upper one. */
static bool check_bound(struct scope s, const json_t *schema, const char *keyword, const struct decimal *number,
			int beyond, bool is_exclusive)
{
	const json_t *limit = json_object_get(schema, keyword);
	struct decimal bound;

	if (!exact_json_get_decimal(limit, &bound))
		return true;
	int order = decimal_compare(number, &bound) * beyond;

	return order < 0 || (order == 0 && !is_exclusive) ||
	       format_fail(s.c, "it violates %s %.100s", keyword, exact_json_get_text(limit));
}

static bool check_count(struct scope s, const json_t *schema, const char *least, const char *most, size_t count)
{
	struct decimal number;
	char text[24];

	(void)snprintf(text, sizeof text, "%zu", count);
	return decimal_parse(str_of(text), &number) && check_bound(s, schema, least, &number, -1, false) &&
	       check_bound(s, schema, most, &number, 1, false);
}

/* Draft 4 makes a bound exclusive with a boolean. */
static bool validate_number(struct scope s, const json_t *schema, const struct decimal *number)
{
	const json_t *multiple = json_object_get(schema, "multipleOf");
	bool excludes_minimum = json_is_true(json_object_get(schema, "exclusiveMinimum"));
	bool excludes_maximum = json_is_true(json_object_get(schema, "exclusiveMaximum"));
	struct decimal step;

	if (exact_json_get_decimal(multiple, &step) && step.digits > 0) {
		if (step.digits > DECIMAL_DIVISOR_DIGITS_MAX)
			return give_up(s, "multipleOf", exact_json_get_text(multiple));
		if (!decimal_is_multiple(number, &step))
			return format_fail(s.c, "it is not a multiple of %.100s", exact_json_get_text(multiple));
	}
	return check_bound(s, schema, "minimum", number, -1, excludes_minimum) &&
	       check_bound(s, schema, "maximum", number, 1, excludes_maximum) &&
	       check_bound(s, schema, "exclusiveMinimum", number, -1, true) &&
	       check_bound(s, schema, "exclusiveMaximum", number, 1, true);
}

static pcre2_code *compile_pattern(const char *pattern, int *ret_error)
{
	PCRE2_SIZE at;

	return pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED,
			     PCRE2_UTF | PCRE2_ALT_BSUX | PCRE2_DOLLAR_ENDONLY, ret_error, &at, NULL);
}

bool json_schema_is_pattern(const char *pattern)
{
	int error = 0;

	pcre2_code_free(compile_pattern(pattern, &error));
	return error != PCRE2_ERROR_END_BACKSLASH && error != PCRE2_ERROR_MISSING_SQUARE_BRACKET &&
	       error != PCRE2_ERROR_MISSING_CLOSING_PARENTHESIS && error != PCRE2_ERROR_UNMATCHED_CLOSING_PARENTHESIS;
}

static bool matches(struct scope s, const char *pattern, const char *text, size_t len)
{
	int error;
	pcre2_code *code = compile_pattern(pattern, &error);
	pcre2_match_data *data = pcre2_match_data_create(1, NULL);
	int found = code && data ? pcre2_match(code, (PCRE2_SPTR)text, len, 0, 0, data, NULL) : PCRE2_ERROR_NULL;

	pcre2_match_data_free(data);
	pcre2_code_free(code);
	return found >= 0 || (found != PCRE2_ERROR_NOMATCH && give_up(s, "pattern", pattern));
}

static bool validate_string(struct scope s, const json_t *schema, const json_t *value)
{
	const char *text = json_string_value(value), *pattern = json_string_value(json_object_get(schema, "pattern"));
	size_t characters = 0;

	for (size_t i = 0; i < json_string_length(value); i++)
		characters += (text[i] & 0xc0) != 0x80;
	if (pattern && !matches(s, pattern, text, json_string_length(value)))
		return !*s.is_undecided && format_fail(s.c, "it does not match the pattern %.200s", pattern);
	return check_count(s, schema, "minLength", "maxLength", characters);
}

static bool validate_part(struct scope s, json_t *schema, json_t *value, const char *name, size_t index)
{
	format_enter(s.c, name, name ? strlen(name) : index);
	bool is_valid = validate(s, schema, value);

	format_leave(s.c);
	return is_valid;
}

static bool validate_array(struct scope s, const json_t *schema, json_t *value)
{
	json_t *items = json_object_get(schema, "items"), *wanted = json_object_get(schema, "contains"), *element;
	const json_t *first = json_is_array(items) ? items : json_object_get(schema, "prefixItems");
	json_t *rest = json_is_array(items) ? json_object_get(schema, "additionalItems") : items;
	bool is_set = json_is_true(json_object_get(schema, "uniqueItems"));
	size_t i, contained = 0;

	json_array_foreach(value, i, element) {
		if (wanted && validate(s, wanted, element))
			contained++;
		if (!validate_part(s, i < json_array_size(first) ? json_array_get(first, i) : rest, element, NULL, i))
			return false;
		for (size_t before = 0; is_set && before < i; before++)
			if (exact_json_equal(json_array_get(value, before), element))
				return format_fail(s.c, "its elements %zu and %zu are equal", before, i);
	}
	if (wanted && contained == 0 && !json_object_get(schema, "minContains"))
		return format_fail(s.c, "it lacks the element that \"contains\" asks for");
	return (!wanted || check_count(s, schema, "minContains", "maxContains", contained)) &&
	       check_count(s, schema, "minItems", "maxItems", json_array_size(value));
}

static bool check_required(struct scope s, const json_t *names, const json_t *value)
{
	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));

		if (name && !json_object_get(value, name))
			return format_fail(s.c, "the property %.200s is missing", name);
	}
	return true;
}

static bool validate_property(struct scope s, const json_t *schema, json_t *object, const char *name)
{
	static const char *const dependent[] = { "dependencies", "dependentRequired", "dependentSchemas" };
	json_t *own = json_object_get(json_object_get(schema, "properties"), name), *other, *key = json_string(name);
	json_t *member = json_object_get(object, name);
	bool is_known = own != NULL;
	bool is_valid = validate_part(s, json_object_get(schema, "propertyNames"), key, name, 0) &&
			validate_part(s, own, member, name, 0);
	const char *pattern;

	json_decref(key);
	json_object_foreach(json_object_get(schema, "patternProperties"), pattern, other)
		if (is_valid && matches(s, pattern, name, strlen(name))) {
			is_known = true;
			is_valid = validate_part(s, other, member, name, 0);
		}
	for (size_t i = 0; is_valid && i < sizeof dependent / sizeof dependent[0]; i++) {
		other = json_object_get(json_object_get(schema, dependent[i]), name);
		is_valid = json_is_array(other) ? check_required(s, other, object) : validate(s, other, object);
	}
	return is_valid &&
	       (is_known || validate_part(s, json_object_get(schema, "additionalProperties"), member, name, 0));
}

static bool validate_object(struct scope s, const json_t *schema, json_t *value)
{
	for (void *it = json_object_iter(value); it; it = json_object_iter_next(value, it))
		if (!validate_property(s, schema, value, json_object_iter_key(it)))
			return false;
	return check_required(s, json_object_get(schema, "required"), value) &&
	       check_count(s, schema, "minProperties", "maxProperties", json_object_size(value));
}

static size_t count_valid(struct scope s, const json_t *schemas, json_t *value)
{
	size_t valid = 0;

	for (size_t i = 0; i < json_array_size(schemas); i++)
		valid += validate(s, json_array_get(schemas, i), value);
	return valid;
}

static bool validate_combinations(struct scope s, const json_t *schema, json_t *value)
{
	const json_t *all = json_object_get(schema, "allOf"), *any = json_object_get(schema, "anyOf");
	const json_t *one = json_object_get(schema, "oneOf");
	json_t *excluded = json_object_get(schema, "not"), *condition = json_object_get(schema, "if");

	for (size_t i = 0; i < json_array_size(all); i++)
		if (!validate(s, json_array_get(all, i), value))
			return false;
	if (any && count_valid(s, any, value) == 0)
		return !*s.is_undecided && format_fail(s.c, "it matches no alternative of \"anyOf\"");
	if (one && count_valid(s, one, value) != 1)
		return !*s.is_undecided && format_fail(s.c, "it does not match exactly one alternative of \"oneOf\"");
	if (excluded && validate(s, excluded, value))
		return format_fail(s.c, "it matches what \"not\" excludes");
	return !condition ||
	       validate(s, json_object_get(schema, validate(s, condition, value) ? "then" : "else"), value);
}

static bool validate_reference(struct scope s, const json_t *schema, json_t *value)
{
	const char *uri = json_string_value(json_object_get(schema, "$ref"));
	json_t *target = uri ? json_references_follow(s.documents, schema) : NULL;

	return !uri || (target ? validate(s, target, value) : give_up(s, "reference", uri));
}

static bool validate_keywords(struct scope s, const json_t *schema, json_t *value)
{
	struct decimal number;

	return validate_kind(s, schema, value) &&
	       (!exact_json_get_decimal(value, &number) || validate_number(s, schema, &number)) &&
	       (!json_is_string(value) || validate_string(s, schema, value)) &&
	       (!json_is_array(value) || validate_array(s, schema, value)) &&
	       (!json_is_object(value) || validate_object(s, schema, value)) && validate_combinations(s, schema, value);
}

/* A schema that is NULL allows everything. */
static bool validate(struct scope s, json_t *schema, json_t *value)
{
	if (*s.is_undecided)
		return false;
	if (!json_is_object(schema))
		return !json_is_false(schema) || format_fail(s.c, "the schema does not allow it");
	if (s.c->depth > 2 * FORMAT_DEPTH_MAX)
		return give_up(s, "nesting", "at this depth");
	s.c->depth++;
	bool is_valid = validate_reference(s, schema, value) &&
			(json_references_hides_keywords(schema) || validate_keywords(s, schema, value));

	s.c->depth--;
	return is_valid && !*s.is_undecided;
}

/* NOLINTEND(misc-no-recursion) */

enum verdict json_schema_validate(json_t *documents, json_t *schema, json_t *value)
{
	struct conversion unused = { 0 };
	bool is_undecided = false;

	if (validate((struct scope){ &unused, documents, &is_undecided }, schema, value))
		return VERDICT_YES;
	return is_undecided ? VERDICT_UNDECIDED : VERDICT_NO;
}

enum verdict json_schema_match(const char *pattern, const char *text)
{
	struct conversion unused = { 0 };
	bool is_undecided = false;

	if (matches((struct scope){ &unused, NULL, &is_undecided }, pattern, text, strlen(text)))
		return VERDICT_YES;
	return is_undecided ? VERDICT_UNDECIDED : VERDICT_NO;
}

static struct str get_input(const struct conversion *c)
{
	return (struct str){ (const char *)c->in, (int32_t)c->in_len };
}

/* In both directions, numbers and escapes stay as they are written. */
static bool decode_json(void *documents, struct conversion *c)
{
	(void)documents;
	return format_scan_input(c, NULL, c->out);
}

static bool encode_json(void *documents, struct conversion *c)
{
	json_t *value = format_parse_input(c);
	bool is_undecided = false;
	bool is_valid = value && validate((struct scope){ c, documents, &is_undecided }, json_object_get(documents, ""),
					  value);

	if (is_valid)
		json_text_compact(get_input(c), c->out);
	json_decref(value);
	return is_valid;
}

/* 1 and the index of the first branch of the schema's own oneOf that the value fits, or else 0. */
static bool take_json_variant(void *documents, struct conversion *c, uint32_t *ret)
{
	const json_t *branches = json_object_get(json_object_get(documents, ""), "oneOf");
	bool is_undecided = false;

	*ret = 0;
	if (json_array_size(branches) < 2)
		return true;
	json_t *value = format_parse_input(c);

	if (!value)
		return false;
	for (uint32_t i = 0; *ret == 0 && i < json_array_size(branches); i++)
		if (validate((struct scope){ c, documents, &is_undecided }, json_array_get(branches, i), value))
			*ret = i + 1;
	json_decref(value);
	return true;
}

static void *load_json(json_t *definition, struct conversion *c)
{
	return json_references_load(definition, c);
}

const struct format json_schema_format = { "JSON", load_json, decode_json, encode_json,
					   take_json_variant, describe_json, write_json_row, store_json, compare_json,
					   NULL };
