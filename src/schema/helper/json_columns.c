/*
 * json_columns.c - the columns of a JSON Schema.
 *
 * A schema is a set of conditions, not a type. So this finds which JSON types it allows, and gathers the keywords of
 * all schemas that apply to the value. What has no single type becomes JSON text.
 */
#include "base/minmax.h"
#include "schema/decimal.h"
#include "schema/helper/json_references.h"
#include "schema/helper/json_rows.h"

#define INDIRECTIONS_MAX 24		/* "$ref", "allOf" and the like, around one value */
#define STEPS_MAX 4096			/* of those, for one value */
#define APPLIED_MAX 128
#define FIRST_SCHEMA "moldau:first"	/* in one that merge_properties() has made */

enum {
	IS_NULL = 1 << 0,
	IS_BOOLEAN = 1 << 1,
	IS_INTEGER = 1 << 2,
	IS_FRACTION = 1 << 3,
	IS_STRING = 1 << 4,
	IS_ARRAY = 1 << 5,
	IS_OBJECT = 1 << 6,
	IS_ANY = (1 << 7) - 1,
};

struct survey {				/* of one value */
	json_t *documents;
	int steps;
	bool is_incomplete;
	struct {
		json_t *schema;
		bool is_certain;	/* otherwise it is one of several alternatives */
	} applied[APPLIED_MAX];
	size_t applied_n;
};

static const char *const choice_keywords[] = { "oneOf", "anyOf" };

/* NOLINTBEGIN(misc-no-recursion): INDIRECTIONS_MAX and shape_nest() limit the depth */

/* ---- which types ---- */

static unsigned parse_type_name(const json_t *name)
{
	static const struct {
		const char *name;
		unsigned types;
	} known[] = {
		{ "null", IS_NULL },
		{ "boolean", IS_BOOLEAN },
		{ "integer", IS_INTEGER },
		{ "number", IS_INTEGER | IS_FRACTION },
		{ "string", IS_STRING },
		{ "array", IS_ARRAY },
		{ "object", IS_OBJECT },
	};

	for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
		if (str_is(str_of(json_string_value(name)), known[i].name))
			return known[i].types;
	return IS_ANY;
}

static unsigned get_type_of_value(const json_t *value)
{
	struct decimal number;

	if (exact_json_get_decimal(value, &number))
		return decimal_is_whole(&number) ? IS_INTEGER : IS_INTEGER | IS_FRACTION;
	if (json_is_string(value))
		return IS_STRING;
	if (json_is_boolean(value))
		return IS_BOOLEAN;
	return json_is_null(value) ? IS_NULL : IS_ANY;
}

static unsigned unite_types(const json_t *array, unsigned (*get_types)(const json_t *))
{
	unsigned types = 0;

	for (size_t i = 0; i < json_array_size(array); i++)
		types |= get_types(json_array_get(array, i));
	return types;
}

static unsigned get_own_types(const json_t *schema)
{
	const json_t *type = json_object_get(schema, "type");

	if (type)
		return json_is_array(type) ? unite_types(type, parse_type_name) : parse_type_name(type);
	if (json_object_get(schema, "enum"))
		return unite_types(json_object_get(schema, "enum"), get_type_of_value);
	if (json_object_get(schema, "const"))
		return get_type_of_value(json_object_get(schema, "const"));
	if (json_object_get(schema, "properties"))
		return IS_OBJECT | IS_NULL;
	return json_object_get(schema, "items") ? IS_ARRAY | IS_NULL : IS_ANY;
}

static bool may_step(struct survey *s, int depth)
{
	if (depth > INDIRECTIONS_MAX || ++s->steps > STEPS_MAX)
		s->is_incomplete = true;
	return !s->is_incomplete;
}

static json_t *follow_reference(const struct survey *s, const json_t *schema)
{
	return json_is_string(json_object_get(schema, "$ref")) ? json_references_follow(s->documents, schema) : NULL;
}

static unsigned get_types(struct survey *s, const json_t *schema, int depth)
{
	if (!json_is_object(schema) || !may_step(s, depth))
		return json_is_false(schema) ? 0 : IS_ANY;
	const json_t *all = json_object_get(schema, "allOf");
	unsigned types = get_types(s, follow_reference(s, schema), depth + 1);

	if (json_references_hides_keywords(schema))
		return types;
	types &= get_own_types(schema);
	for (size_t i = 0; i < json_array_size(all); i++)
		types &= get_types(s, json_array_get(all, i), depth + 1);
	for (size_t k = 0; k < 2; k++) {
		const json_t *choices = json_object_get(schema, choice_keywords[k]);
		unsigned allowed = json_array_size(choices) > 0 ? 0 : IS_ANY;

		for (size_t i = 0; i < json_array_size(choices); i++)
			allowed |= get_types(s, json_array_get(choices, i), depth + 1);
		types &= allowed;
	}
	return types;
}

/* ---- which keywords ---- */

/* The only alternative that allows more than null, or NULL. */
static json_t *find_only_choice(struct survey *s, const json_t *choices)
{
	json_t *only = NULL;

	for (size_t i = 0; i < json_array_size(choices); i++) {
		if ((get_types(s, json_array_get(choices, i), 0) & ~(unsigned)IS_NULL) == 0)
			continue;
		if (only)
			return NULL;
		only = json_array_get(choices, i);
	}
	return only;
}

static void gather(struct survey *s, json_t *schema, bool is_certain, int depth)
{
	if (!json_is_object(schema) || !may_step(s, depth))
		return;
	const json_t *all = json_object_get(schema, "allOf");

	/* The properties of a schema that was not found would be dropped. */
	if (json_is_string(json_object_get(schema, "$ref")) && !follow_reference(s, schema))
		s->is_incomplete = true;
	gather(s, follow_reference(s, schema), is_certain, depth + 1);
	if (json_references_hides_keywords(schema))
		return;
	if (s->applied_n == APPLIED_MAX) {
		s->is_incomplete = true;
		return;
	}
	s->applied[s->applied_n].schema = schema;
	s->applied[s->applied_n++].is_certain = is_certain;
	for (size_t i = 0; i < json_array_size(all); i++)
		gather(s, json_array_get(all, i), is_certain, depth + 1);
	for (size_t k = 0; k < 2; k++) {
		const json_t *choices = json_object_get(schema, choice_keywords[k]);
		json_t *only = find_only_choice(s, choices);

		gather(s, only, is_certain, depth + 1);
		for (size_t i = 0; !only && i < json_array_size(choices); i++)
			gather(s, json_array_get(choices, i), false, depth + 1);
	}
	gather(s, json_object_get(schema, "then"), false, depth + 1);
	gather(s, json_object_get(schema, "else"), false, depth + 1);
}

static json_t *find_keyword(const struct survey *s, const char *keyword)
{
	for (size_t i = 0; i < s->applied_n; i++)
		if (s->applied[i].is_certain && json_object_get(s->applied[i].schema, keyword))
			return json_object_get(s->applied[i].schema, keyword);
	return NULL;
}

static bool has_text(const struct survey *s, const char *keyword, const char *text)
{
	return str_is(str_of(json_string_value(find_keyword(s, keyword))), text);
}

/* The schema to which this one only points, so that a type is recognized inside itself. */
static const json_t *find_identity(struct survey *s, const json_t *schema)
{
	for (int i = 0; i < INDIRECTIONS_MAX; i++) {
		const json_t *all = json_object_get(schema, "allOf"), *next = follow_reference(s, schema);

		if (json_object_get(schema, "properties") && !json_references_hides_keywords(schema))
			break;
		if (!next)
			next = json_object_get(schema, FIRST_SCHEMA);
		if (!next && json_array_size(all) == 1)
			next = json_array_get(all, 0);
		for (size_t k = 0; !next && k < 2; k++)
			next = find_only_choice(s, json_object_get(schema, choice_keywords[k]));
		if (!json_is_object(next))
			break;
		schema = next;
	}
	return schema;
}

/* ---- the columns ---- */

static struct shape *add_schema(struct shaper *shaper, json_t *documents, struct shape *parent, const char *name,
				json_t *schema);

static bool is_beyond_long(const json_t *bound)
{
	struct decimal number, lowest, highest;

	(void)decimal_parse(STR("-9223372036854775808"), &lowest);
	(void)decimal_parse(STR("9223372036854775807"), &highest);
	if (!exact_json_get_decimal(bound, &number))
		return false;
	return decimal_compare(&number, &lowest) < 0 || decimal_compare(&number, &highest) > 0;
}

static void describe_integer(const struct survey *s, struct shape *shape)
{
	const json_t *minimum = find_keyword(s, "minimum"), *maximum = find_keyword(s, "maximum");
	int64_t least = INT64_MIN, most = INT64_MAX;

	(void)exact_json_get_integer(minimum, &least);
	(void)exact_json_get_integer(maximum, &most);
	shape->kind = least >= INT32_MIN && most <= INT32_MAX ? SHAPE_INT : SHAPE_LONG;
	if (is_beyond_long(minimum) || is_beyond_long(maximum)) {
		shape->kind = SHAPE_DECIMAL;
		shape->precision = SHAPE_PRECISION_MAX;
	}
}

static void describe_number(const struct survey *s, struct shape *shape)
{
	struct decimal step;

	if (!exact_json_get_decimal(find_keyword(s, "multipleOf"), &step) || step.digits == 0) {
		shape->kind = SHAPE_DOUBLE;
	} else if (step.digits - step.exponent <= SHAPE_PRECISION_MAX) {
		shape->kind = SHAPE_DECIMAL;
		shape->precision = SHAPE_PRECISION_MAX;
		shape->scale = (int)max(step.digits - step.exponent, 0);
	}
}

static void describe_string(const struct survey *s, struct shape *shape)
{
	if (has_text(s, "format", "date-time"))
		shape->kind = SHAPE_TIMESTAMPTZ;
	else if (has_text(s, "format", "time"))
		shape->kind = SHAPE_TIME;
	else if (has_text(s, "format", "date"))
		shape->kind = SHAPE_DATE;
	else if (has_text(s, "format", "uuid"))
		shape->kind = SHAPE_UUID;
	else if (has_text(s, "contentEncoding", "base64"))
		shape->kind = SHAPE_BINARY;
	else
		shape->kind = SHAPE_STRING;
	if (shape->kind == SHAPE_TIMESTAMPTZ || shape->kind == SHAPE_TIME)
		shape_allow_nanos(shape);
}

/* The items of a tuple have no common type. */
static bool describe_array(struct shaper *shaper, const struct survey *s, struct shape *shape, const json_t *identity)
{
	json_t *items = find_keyword(s, "prefixItems") ? NULL : find_keyword(s, "items");

	if (!shape_nest(shape, SHAPE_LIST, identity))
		return true;
	return add_schema(shaper, s->documents, shape, NULL, items) != NULL;
}

/* Adds a schema to the "allOf" or the "anyOf" of a property. */
static void add_condition(json_t *properties, const char *name, const char *keyword, json_t *schema)
{
	if (!json_object_get(properties, name))
		json_object_set_new(properties, name, json_pack("{s:O}", FIRST_SCHEMA, schema));
	json_t *property = json_object_get(properties, name);

	if (!json_object_get(property, keyword))
		json_object_set_new(property, keyword, json_array());
	json_t *conditions = json_object_get(property, keyword);

	if (!exact_json_equal(json_array_get(conditions, 0), schema))
		json_array_append(conditions, schema);
}

/* A new object with one schema for each property. Alternatives count only where no schema is certain to apply. */
static json_t *merge_properties(const struct survey *s, json_t *ret_required)
{
	json_t *properties = json_object(), *schema;
	const char *name;

	for (size_t i = 0; i < s->applied_n; i++) {
		json_t *owner = s->applied[i].schema;

		json_object_foreach(json_object_get(owner, "properties"), name, schema)
			add_condition(properties, name, s->applied[i].is_certain ? "allOf" : "anyOf", schema);
		if (s->applied[i].is_certain)
			(void)json_array_extend(ret_required, json_object_get(owner, "required"));
	}
	json_object_foreach(properties, name, schema)
		if (json_object_get(schema, "allOf"))
			(void)json_object_del(schema, "anyOf");
	return properties;
}

static bool is_listed(const json_t *names, const char *name)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		if (str_is(str_of(json_string_value(json_array_get(names, i))), name))
			return true;
	return false;
}

/* Producers often write null for a property that may be missing, so that is taken too. */
static bool add_properties(struct shaper *shaper, const struct survey *s, struct shape *shape, json_t *properties)
{
	const char *name;
	json_t *schema;

	json_object_foreach(properties, name, schema) {
		struct shape *field = add_schema(shaper, s->documents, shape, name, schema);

		if (!field)
			return false;
		if (!is_listed(shape->detail, name))
			field->rule = JSON_MAY_BE_NULL;
	}
	return true;
}

static bool add_entries(struct shaper *shaper, const struct survey *s, struct shape *shape, json_t *values)
{
	struct shape *key = shape_add(shaper, shape, NULL);

	if (!key)
		return false;
	key->kind = SHAPE_STRING;
	return add_schema(shaper, s->documents, shape, NULL, values) != NULL;
}

static bool describe_object(struct shaper *shaper, const struct survey *s, struct shape *shape, const json_t *identity)
{
	json_t *required = json_array(), *properties = merge_properties(s, required);
	json_t *others = find_keyword(s, "patternProperties") ? NULL : find_keyword(s, "additionalProperties");
	bool is_valid = true;

	shape->detail = required;
	if (json_object_size(properties) > 0 || json_is_false(others))
		is_valid = !shape_nest(shape, SHAPE_STRUCT, identity) || add_properties(shaper, s, shape, properties);
	else if (others)
		is_valid = !shape_nest(shape, SHAPE_MAP, identity) || add_entries(shaper, s, shape, others);
	json_decref(properties);
	return is_valid;
}

static bool describe_value(struct shaper *shaper, struct survey *s, struct shape *shape, json_t *schema)
{
	unsigned types = get_types(s, schema, 0);
	const json_t *identity = find_identity(s, schema);

	gather(s, schema, true, 0);
	shape->kind = SHAPE_JSON;
	if (s->is_incomplete)
		return true;
	shape->rule = types & IS_NULL ? JSON_MAY_BE_NULL : JSON_NOT_NULL;
	switch (types & ~(unsigned)IS_NULL) {
	case 0:
		shape->kind = SHAPE_NULL;
		return true;
	case IS_BOOLEAN:
		shape->kind = SHAPE_BOOLEAN;
		return true;
	case IS_INTEGER:
		describe_integer(s, shape);
		shape_note_connect_name(shape, json_string_value(find_keyword(s, "title")));
		return true;
	case IS_INTEGER | IS_FRACTION:
		describe_number(s, shape);
		return true;
	case IS_STRING:
		describe_string(s, shape);
		shape_note_connect_name(shape, json_string_value(find_keyword(s, "title")));
		return true;
	case IS_ARRAY:
		return describe_array(shaper, s, shape, identity);
	case IS_OBJECT:
		return describe_object(shaper, s, shape, identity);
	default:
		return true;
	}
}

static struct shape *add_schema(struct shaper *shaper, json_t *documents, struct shape *parent, const char *name,
				json_t *schema)
{
	struct shape *shape = shape_add(shaper, parent, name);
	struct survey survey = { .documents = documents };

	return shape && describe_value(shaper, &survey, shape, schema) ? shape : NULL;
}

/* NOLINTEND(misc-no-recursion) */

static const char *name_type(json_t *documents, const json_t *schema)
{
	const char *reference = json_string_value(json_object_get(schema, "$ref"));
	const json_t *title = json_object_get(schema, "title");

	if (!title && reference)
		title = json_object_get(json_references_follow(documents, schema), "title");
	return json_is_string(title) ? json_string_value(title) : reference;
}

struct shape *describe_json(void *documents, uint32_t variant, struct shaper *shaper)
{
	json_t *schema = json_object_get(documents, "");
	const json_t *branch = variant > 0 ? json_array_get(json_object_get(schema, "oneOf"), variant - 1) : NULL;
	struct shape *root = add_schema(shaper, documents, NULL, NULL, schema);

	if (root) {
		root->is_alternative = branch != NULL;
		root->type_name = name_type(documents, branch ? branch : schema);
	}
	return root;
}
