/* json_compat_keywords.c - see json_compat.h. This file has the keywords of numbers, strings, arrays and objects. */
#include <string.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "schema/decimal.h"
#include "schema/helper/json_compat.h"
#include "schema/helper/json_in.h"
#include "schema/helper/json_references.h"

/* NOLINTBEGIN(misc-no-recursion): at most COMPAT_DEPTH_MAX deep */

#define LOWER (-1)
#define UPPER 1

struct pair {
	const struct json_check *check;
	struct compat *k;
	json_t *reader;
	const struct facts *facts;
};

/* ---- bounds ---- */

static const struct limit {
	const char *keyword, *other_form, *code;
	unsigned types;
	int side;
} limits[] = {
	{ "minimum", "exclusiveMinimum", "MINIMUM_INCREASED", TYPE_INTEGER | TYPE_FRACTION, LOWER },
	{ "maximum", "exclusiveMaximum", "MAXIMUM_DECREASED", TYPE_INTEGER | TYPE_FRACTION, UPPER },
	{ "exclusiveMinimum", "minimum", "EXCLUSIVE_MINIMUM_INCREASED", TYPE_INTEGER | TYPE_FRACTION, LOWER },
	{ "exclusiveMaximum", "maximum", "EXCLUSIVE_MAXIMUM_DECREASED", TYPE_INTEGER | TYPE_FRACTION, UPPER },
	{ "minLength", NULL, "MIN_LENGTH_INCREASED", TYPE_STRING, LOWER },
	{ "maxLength", NULL, "MAX_LENGTH_DECREASED", TYPE_STRING, UPPER },
	{ "minItems", NULL, "MIN_ITEMS_INCREASED", TYPE_ARRAY, LOWER },
	{ "maxItems", NULL, "MAX_ITEMS_DECREASED", TYPE_ARRAY, UPPER },
	{ "minProperties", NULL, "MIN_PROPERTIES_INCREASED", TYPE_OBJECT, LOWER },
	{ "maxProperties", NULL, "MAX_PROPERTIES_DECREASED", TYPE_OBJECT, UPPER },
};

/* Draft 4 makes a bound exclusive with a boolean. */
static bool is_exclusive(const json_t *schema, const char *keyword)
{
	if (strcmp(keyword, "minimum") == 0)
		return json_is_true(json_object_get(schema, "exclusiveMinimum"));
	if (strcmp(keyword, "maximum") == 0)
		return json_is_true(json_object_get(schema, "exclusiveMaximum"));
	return str_has_prefix(str_of(keyword), STR("exclusive"));
}

static bool is_as_tight(const json_t *reader, const char *keyword, const json_t *writer, const char *written, int side)
{
	struct decimal wanted, given;

	if (!exact_json_get_decimal(json_object_get(reader, keyword), &wanted))
		return true;
	if (!exact_json_get_decimal(json_object_get(writer, written), &given))
		return false;
	int order = decimal_compare(&given, &wanted) * side;

	return order < 0 || (order == 0 && (is_exclusive(writer, written) || !is_exclusive(reader, keyword)));
}

static bool covers_limit(const struct pair *p, const struct limit *limit)
{
	const json_t *bound = json_object_get(p->reader, limit->keyword);
	struct decimal number;

	if (!(p->facts->types & limit->types) || !exact_json_get_decimal(bound, &number))
		return true;
	if (!limit->other_form && limit->side == LOWER && number.digits == 0)	/* no count is below 0 */
		return true;
	for (size_t i = 0; i < facts_count(p->facts); i++) {
		const json_t *fact = json_array_get(p->facts->schemas, i);

		if (is_as_tight(p->reader, limit->keyword, fact, limit->keyword, limit->side) ||
		    is_as_tight(p->reader, limit->keyword, fact, limit->other_form, limit->side))
			return true;
	}
	return compat_report(p->k, limit->code,
			     "the %s schema has \"%s\": %s, and the %s schema allows values beyond it",
			     p->k->reader, limit->keyword, exact_json_get_text(bound), p->k->writer);
}

static bool covers_multiple(const struct pair *p)
{
	const json_t *multiple = json_object_get(p->reader, "multipleOf");
	struct decimal step, written;

	if (!exact_json_get_decimal(multiple, &step))
		return true;
	bool can_divide = step.digits > 0 && step.digits <= DECIMAL_DIVISOR_DIGITS_MAX;

	if (can_divide && !(p->facts->types & TYPE_FRACTION) && decimal_parse(STR("1"), &written) &&
	    decimal_is_multiple(&written, &step))
		return true;
	for (size_t i = 0; i < facts_count(p->facts); i++)
		if (exact_json_get_decimal(facts_get(p->facts, i, "multipleOf"), &written) &&
		    (can_divide ? decimal_is_multiple(&written, &step) : decimal_compare(&written, &step) == 0))
			return true;
	return compat_report(p->k, "MULTIPLE_OF_CHANGED",
			     "the %s schema has \"multipleOf\": %s, and the %s schema allows other numbers",
			     p->k->reader,
			     exact_json_get_text(multiple), p->k->writer);
}

/* For a keyword that follows only from the same keyword with the same value. */
static bool covers_unchanged(const struct pair *p, const char *keyword, const char *code)
{
	json_t *wanted = json_object_get(p->reader, keyword);

	if (!wanted || json_is_false(wanted))
		return true;
	for (size_t i = 0; i < facts_count(p->facts); i++)
		if (json_equal(wanted, facts_get(p->facts, i, keyword)))
			return true;
	return compat_report(p->k, code, "the %s schema has a \"%s\" that the %s schema lacks", p->k->reader, keyword,
			     p->k->writer);
}

/* ---- arrays ---- */

static const json_t *get_tuple(const json_t *schema)
{
	const json_t *items = json_object_get(schema, "items");

	return json_is_array(items) ? items : json_object_get(schema, "prefixItems");
}

/* NULL: the schema says nothing about this element, apart from "unevaluatedItems". */
static json_t *get_item(const json_t *schema, size_t index)
{
	json_t *items = json_object_get(schema, "items");

	if (index < json_array_size(get_tuple(schema)))
		return json_array_get(get_tuple(schema), index);
	return json_is_array(items) ? json_object_get(schema, "additionalItems") : items;
}

/* Whether other schemas may evaluate elements, which are then exempt from "unevaluatedItems". */
static bool has_other_evaluators(json_t *schema)
{
	const char *keyword;
	json_t *value;

	json_object_foreach(schema, keyword, value)
		if (format_is_listed(keyword, "$ref $dynamicRef $recursiveRef allOf anyOf oneOf if contains"))
			return true;
	return false;
}

static bool covers_item(const struct pair *p, size_t index, bool is_rest)
{
	json_t *wanted = get_item(p->reader, index);
	struct facts facts = facts_new(TYPES_ALL);
	const char *code = is_rest ? "ADDITIONAL_ITEMS_REMOVED" : "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL";
	bool is_covered;
	int64_t most;

	wanted = wanted ? wanted : json_object_get(p->reader, "unevaluatedItems");
	for (size_t i = 0; wanted && i < facts_count(p->facts); i++) {
		json_t *fact = json_array_get(p->facts->schemas, i), *item = get_item(fact, index);

		if (!item && !has_other_evaluators(fact))
			item = json_object_get(fact, "unevaluatedItems");
		facts_add(p->check, &facts, item);
		if (exact_json_get_integer(json_object_get(fact, "maxItems"), &most) && most <= (int64_t)index)
			facts.types = 0;
	}
	format_enter(p->k->c, is_rest ? "*" : NULL, is_rest ? 1 : index);
	if (json_is_false(wanted) && facts.types != 0)
		is_covered = compat_report(p->k, code,
					   "the %s schema allows no element here, and the %s schema does", p->k->reader,
					   p->k->writer);
	else
		is_covered = json_compat_covers(p->check, wanted, &facts);
	format_leave(p->k->c);
	facts_release(&facts);
	return is_covered;
}

static bool follows_from_contains(const struct pair *p, const json_t *fact)
{
	json_t *wanted = json_object_get(p->reader, "contains"), *given = json_object_get(fact, "contains");
	int64_t wanted_least = 1, given_least = 1;

	(void)exact_json_get_integer(json_object_get(p->reader, "minContains"), &wanted_least);
	(void)exact_json_get_integer(json_object_get(fact, "minContains"), &given_least);
	if (!given || given_least < wanted_least)
		return false;
	if (json_object_get(p->reader, "maxContains"))
		return is_as_tight(p->reader, "maxContains", fact, "maxContains", UPPER) &&
		       json_compat_is_same(p->check, wanted, given);
	p->k->attempts++;
	bool is_covered = json_compat_covers_schema(p->check, wanted, given);

	p->k->attempts--;
	return is_covered;
}

static bool covers_contains(const struct pair *p)
{
	if (!json_object_get(p->reader, "contains"))
		return true;
	for (size_t i = 0; i < facts_count(p->facts); i++)
		if (follows_from_contains(p, json_array_get(p->facts->schemas, i)))
			return true;
	return compat_report(p->k, "CONTAINS_NARROWED",
			     "\"contains\" demands more in the %s schema than in the %s schema",
			     p->k->reader, p->k->writer);
}

static bool covers_array(const struct pair *p)
{
	size_t longest = json_array_size(get_tuple(p->reader));
	bool is_compatible = covers_unchanged(p, "uniqueItems", "UNIQUE_ITEMS_ADDED");

	for (size_t i = 0; i < facts_count(p->facts); i++)
		longest = max(longest, json_array_size(get_tuple(json_array_get(p->facts->schemas, i))));
	for (size_t i = 0; i <= longest && compat_continues(p->k, is_compatible); i++)
		is_compatible &= covers_item(p, i, i == longest);
	return covers_contains(p) && is_compatible;
}

/* ---- the properties of objects ---- */

struct content_model {			/* what one schema says about the properties of an object */
	json_t *properties, *patterns;
	json_t *rest;			/* for the others; NULL: they may be anything */
	json_t *exempt;			/* names to which `rest` does not apply, if that is "unevaluatedProperties" */
};

struct evaluation {			/* a search for the properties that other schemas of the same object evaluate */
	struct compat *k;
	json_t *documents, *names;
	bool is_certain;		/* only in schemas that apply to every value */
	bool has_wildcard;		/* properties with other names may be evaluated too */
};

static void find_evaluated(struct evaluation *e, json_t *schema, bool is_top)
{
	const char *keyword, *name;
	json_t *value, *part;
	size_t i;

	if (!json_is_object(schema) || !compat_step(e->k))
		return;
	e->k->depth++;
	json_object_update(e->names, json_object_get(schema, "properties"));
	json_object_foreach(schema, keyword, value) {
		if (!is_top &&
		    format_is_listed(keyword, "patternProperties additionalProperties unevaluatedProperties"))
			e->has_wildcard = true;
		if (format_is_listed(keyword, "$dynamicRef $recursiveRef"))
			e->has_wildcard = true;
		if (strcmp(keyword, "$ref") == 0)
			find_evaluated(e, json_references_follow(e->documents, schema), false);
		if (format_is_listed(keyword, e->is_certain ? "allOf" : "allOf anyOf oneOf"))
			json_array_foreach(value, i, part)
				find_evaluated(e, part, false);
		if (!e->is_certain && format_is_listed(keyword, "if then else"))
			find_evaluated(e, value, false);
		if (!e->is_certain && strcmp(keyword, "dependentSchemas") == 0)
			json_object_foreach(value, name, part)
				find_evaluated(e, part, false);
	}
	e->k->depth--;
}

/* In doubt, "unevaluatedProperties" applies to a property of the reader, and not to one of the writer. */
static struct content_model read_model(const struct pair *p, json_t *schema, bool is_reader)
{
	struct content_model model = { json_object_get(schema, "properties"),
				       json_object_get(schema, "patternProperties"),
				       json_object_get(schema, "additionalProperties"), NULL };

	if (model.rest || !json_object_get(schema, "unevaluatedProperties"))
		return model;
	struct evaluation e = { p->k, is_reader ? p->check->reader_documents : p->check->writer_documents,
				json_object(),
				.is_certain = is_reader };

	find_evaluated(&e, schema, true);
	model.exempt = e.names;
	if (is_reader || (!e.has_wildcard && !p->k->is_too_hard))
		model.rest = json_object_get(schema, "unevaluatedProperties");
	return model;
}

/* A new array of the schemas that apply to the property. In doubt, the reader gets more and the writer fewer. */
static json_t *list_rules(const struct content_model *model, const char *name, bool is_reader)
{
	json_t *rules = json_array(), *own = json_object_get(model->properties, name), *rule;
	bool is_matched = own != NULL, may_be_matched = false;
	const char *pattern;

	if (own)
		json_array_append(rules, own);
	json_object_foreach(model->patterns, pattern, rule) {
		enum verdict match = json_schema_match(pattern, name);

		is_matched |= match == VERDICT_YES;
		may_be_matched |= match == VERDICT_UNDECIDED;
		if (match == VERDICT_YES || (match == VERDICT_UNDECIDED && is_reader))
			json_array_append(rules, rule);
	}
	if (model->rest && !is_matched && (is_reader || !may_be_matched) && !json_object_get(model->exempt, name))
		json_array_append(rules, model->rest);
	return rules;
}

static bool report_property(const struct pair *p, bool is_undeclared)
{
	struct compat *k = p->k;

	if (is_undeclared)
		return compat_report(k, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
				     "only the %s schema restricts this property, and the %s schema allows any value "
				     "for "
				     "it, since it does not set \"additionalProperties\" to false",
				     k->reader, k->writer);
	return compat_report(k, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
			     "the %s schema has this property, and the %s schema does not allow it", k->writer,
			     k->reader);
}

/* models[0] is the reader's, and those of the facts follow. */
static bool covers_property(const struct pair *p, const struct content_model *models, const char *name)
{
	json_t *wanted = list_rules(&models[0], name, true);
	struct facts facts = facts_new(TYPES_ALL);
	bool is_compatible = true, is_undeclared = true;

	for (size_t i = 0; json_array_size(wanted) > 0 && i < facts_count(p->facts); i++) {
		json_t *given = list_rules(&models[i + 1], name, false);

		for (size_t j = 0; j < json_array_size(given); j++) {
			facts_add(p->check, &facts, json_array_get(given, j));
			is_undeclared &= json_array_get(given, j) == models[i + 1].rest &&
					 json_is_true(models[i + 1].rest);
		}
		json_decref(given);
	}
	format_enter(p->k->c, name, strlen(name));
	for (size_t i = 0; i < json_array_size(wanted); i++) {
		json_t *rule = json_array_get(wanted, i);
		int is_explained_here = is_undeclared || json_is_false(rule);

		p->k->attempts += is_explained_here;
		bool is_covered = json_compat_covers(p->check, rule, &facts);

		p->k->attempts -= is_explained_here;
		if (!is_covered)
			is_compatible = is_explained_here && report_property(p, is_undeclared);
	}
	format_leave(p->k->c);
	facts_release(&facts);
	json_decref(wanted);
	return is_compatible;
}

/* The length of the text with which every match of an anchored pattern begins. */
static size_t measure_literal(const char *pattern)
{
	size_t len = pattern[0] == '^' && !strchr(pattern, '|') ? strcspn(pattern + 1, "\\^$.?*+()[]{}") : 0;

	return len > 0 && pattern[len + 1] && strchr("?*{", pattern[len + 1]) ? 0 : len;
}

static bool are_disjoint(const char *a, const char *b)
{
	size_t len = min(measure_literal(a), measure_literal(b));

	return len > 0 && memcmp(a + 1, b + 1, len) != 0;
}

/* For the properties that no schema names and that match the reader's `pattern`, or with NULL none of its patterns. */
static bool follows_from_model(const struct pair *p, const struct content_model *reader, const char *pattern,
			       const struct content_model *writer)
{
	json_t *wanted = pattern ? json_object_get(reader->patterns, pattern) : reader->rest, *given;
	const char *other;

	if (pattern && json_object_get(writer->patterns, pattern))
		return json_compat_covers_schema(p->check, wanted, json_object_get(writer->patterns, pattern));
	json_object_foreach(writer->patterns, other, given) {
		bool may_overlap = pattern ? !are_disjoint(pattern, other) : !json_object_get(reader->patterns, other);

		if (may_overlap && !json_compat_covers_schema(p->check, wanted, given))
			return false;
	}
	return json_compat_covers_schema(p->check, wanted, writer->rest);
}

static bool covers_unnamed(const struct pair *p, const struct content_model *models, const char *pattern)
{
	const struct content_model open = { 0 }, *closest = &open;
	struct compat *k = p->k;

	k->attempts++;
	bool is_covered = follows_from_model(p, &models[0], pattern, &open);

	for (size_t i = 1; !is_covered && i <= facts_count(p->facts); i++) {
		is_covered = follows_from_model(p, &models[0], pattern, &models[i]);
		if (json_is_object(models[i].rest) || json_object_size(models[i].patterns) > 0)
			closest = &models[i];
	}
	k->attempts--;
	if (is_covered || k->attempts > 0)
		return is_covered;
	if (!pattern && json_is_false(models[0].rest))
		return compat_report(k, "ADDITIONAL_PROPERTIES_REMOVED",
				     "the %s schema allows additional properties, and the %s schema does not",
				     k->writer,
				     k->reader);
	format_enter(k->c, pattern ? pattern : "*", pattern ? strlen(pattern) : 1);
	(void)follows_from_model(p, &models[0], pattern, closest);
	format_leave(k->c);
	return false;
}

static bool covers_properties(const struct pair *p)
{
	size_t n = facts_count(p->facts) + 1;
	struct content_model *models = mem_alloc(n * sizeof *models);
	json_t *names = json_object(), *value;
	bool is_compatible = true;
	const char *name;

	for (size_t i = 0; i < n; i++) {
		models[i] = read_model(p, i == 0 ? p->reader : json_array_get(p->facts->schemas, i - 1), i == 0);
		/* The writer's names matter only to a reader that has rules for more than its own. */
		if (i > 0 && !models[0].rest && !models[0].patterns)
			continue;
		json_object_update(names, models[i].properties);
		json_object_update(names, models[i].exempt);
	}
	json_object_foreach(names, name, value)
		if (compat_continues(p->k, is_compatible))
			is_compatible &= compat_step(p->k) && covers_property(p, models, name);
	json_object_foreach(models[0].patterns, name, value)
		is_compatible &= covers_unnamed(p, models, name);
	is_compatible &= covers_unnamed(p, models, NULL);
	for (size_t i = 0; i < n; i++)
		json_decref(models[i].exempt);
	mem_free(models);
	json_decref(names);
	return is_compatible;
}

/* ---- the other keywords of objects ---- */

static bool has_default(const struct pair *p, const char *name)
{
	json_t *property = json_object_get(json_object_get(p->reader, "properties"), name);

	return json_object_get(property, "default") ||
	       json_object_get(json_references_follow(p->check->reader_documents, property), "default");
}

static void add_names(json_t *set, const json_t *names)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		json_object_set_new(set, json_string_value(json_array_get(names, i)), json_true());
}

/* With a `trigger`, the names are required only of an object that has this property. */
static bool covers_required(const struct pair *p, const json_t *names, const char *trigger)
{
	json_t *present = json_object();
	bool is_compatible = true;

	for (size_t i = 0; json_array_size(names) > 0 && i < facts_count(p->facts); i++) {
		add_names(present, facts_get(p->facts, i, "required"));
		add_names(present, json_object_get(facts_get(p->facts, i, "dependencies"), trigger));
		add_names(present, json_object_get(facts_get(p->facts, i, "dependentRequired"), trigger));
	}
	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));

		if (!name || json_object_get(present, name) ||
		    (!trigger && !p->check->is_exact && has_default(p, name)))
			continue;
		format_enter(p->k->c, name, strlen(name));
		if (trigger)
			compat_report(p->k, "DEPENDENCY_ARRAY_EXTENDED",
				      "the %s schema requires this property together with %s, and the %s schema does "
				      "not",
				      p->k->reader, trigger, p->k->writer);
		else
			compat_report(p->k, "REQUIRED_ATTRIBUTE_ADDED",
				      "the %s schema requires this property without a default, and the %s schema does "
				      "not "
				      "require it",
				      p->k->reader, p->k->writer);
		format_leave(p->k->c);
		is_compatible = false;
	}
	json_decref(present);
	return is_compatible;
}

static bool covers_dependency(const struct pair *p, const char *trigger, json_t *wanted)
{
	if (json_is_array(wanted))
		return covers_required(p, wanted, trigger);
	struct facts facts = facts_copy(p->facts);

	facts.types = TYPE_OBJECT;
	for (size_t i = 0; i < facts_count(p->facts); i++) {
		facts_add(p->check, &facts, json_object_get(facts_get(p->facts, i, "dependencies"), trigger));
		facts_add(p->check, &facts, json_object_get(facts_get(p->facts, i, "dependentSchemas"), trigger));
	}
	bool is_covered = json_compat_covers(p->check, wanted, &facts);

	facts_release(&facts);
	return is_covered;
}

static bool covers_object(const struct pair *p)
{
	static const char *const dependent[] = { "dependencies", "dependentRequired", "dependentSchemas" };
	bool is_compatible = covers_required(p, json_object_get(p->reader, "required"), NULL);
	struct facts names = facts_new(TYPE_STRING);
	const char *trigger;
	json_t *wanted;

	is_compatible &= compat_continues(p->k, is_compatible) && covers_properties(p);
	for (size_t i = 0; i < sizeof dependent / sizeof dependent[0]; i++)
		json_object_foreach(json_object_get(p->reader, dependent[i]), trigger, wanted)
			is_compatible &= covers_dependency(p, trigger, wanted);
	for (size_t i = 0; i < facts_count(p->facts); i++)
		facts_add(p->check, &names, facts_get(p->facts, i, "propertyNames"));
	format_enter(p->k->c, "propertyNames", strlen("propertyNames"));
	is_compatible &= json_compat_covers(p->check, json_object_get(p->reader, "propertyNames"), &names);
	format_leave(p->k->c);
	facts_release(&names);
	return is_compatible;
}

bool json_compat_covers_keywords(const struct json_check *check, json_t *reader, const struct facts *facts)
{
	const struct pair p = { check, check->k, reader, facts };
	bool is_compatible = true;

	for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++)
		is_compatible &= covers_limit(&p, &limits[i]);
	if (facts->types & (TYPE_INTEGER | TYPE_FRACTION))
		is_compatible &= covers_multiple(&p);
	if (facts->types & TYPE_STRING)
		is_compatible &= covers_unchanged(&p, "pattern", "PATTERN_CHANGED");
	if (facts->types & TYPE_ARRAY)
		is_compatible &= covers_array(&p);
	if (facts->types & TYPE_OBJECT)
		is_compatible &= covers_object(&p);
	return is_compatible;
}

/* NOLINTEND(misc-no-recursion) */
