/* json_compat.c - see json_compat.h. This file has types, listed values, references and combinations of schemas. */
#include "schema/helper/json_compat.h"

#include <string.h>

#include "base/strings.h"
#include "schema/decimal.h"
#include "schema/helper/json_in.h"
#include "schema/helper/json_references.h"

/* NOLINTBEGIN(misc-no-recursion): at most COMPAT_DEPTH_MAX deep */

#define ANNOTATIONS "$ref $comment $schema title description default examples deprecated readOnly writeOnly"

struct pair {
	const struct json_check *check;
	json_t *reader, *writer;
	const struct facts *facts;
};

/* In the order of their bits. */
static const char *const type_names[] = { "null", "boolean", "integer", "number", "string", "array", "object" };

static unsigned parse_type(const json_t *name)
{
	for (unsigned i = 0; json_is_string(name) && i < sizeof type_names / sizeof type_names[0]; i++)
		if (strcmp(json_string_value(name), type_names[i]) == 0)
			return 1u << i == TYPE_FRACTION ? TYPE_INTEGER | TYPE_FRACTION : 1u << i;
	return 0;
}

static unsigned get_declared_types(const json_t *schema)
{
	const json_t *type = json_object_get(schema, "type");
	unsigned types = type ? parse_type(type) : TYPES_ALL;

	for (size_t i = 0; i < json_array_size(type); i++)
		types |= parse_type(json_array_get(type, i));
	return types;
}

static unsigned get_type_of(const json_t *value)
{
	struct decimal number;

	if (exact_json_get_decimal(value, &number))
		return decimal_is_whole(&number) ? TYPE_INTEGER : TYPE_FRACTION;
	if (json_is_string(value))
		return TYPE_STRING;
	if (json_is_array(value))
		return TYPE_ARRAY;
	if (json_is_object(value))
		return TYPE_OBJECT;
	return json_is_boolean(value) ? TYPE_BOOLEAN : TYPE_NULL;
}

static const char *name_a_type(unsigned types)
{
	return type_names[types & TYPE_FRACTION ? __builtin_ctz(TYPE_FRACTION) : __builtin_ctz(types)];
}

/* Whether the schema means no more than what its "$ref" names. */
static bool is_only_reference(json_t *schema)
{
	const char *keyword;
	json_t *value;

	if (json_references_hides_keywords(schema))
		return true;
	json_object_foreach(schema, keyword, value)
		if (!format_is_listed(keyword, ANNOTATIONS) && !json_references_is_note(keyword))
			return false;
	return true;
}

/* ---- facts ---- */

struct facts facts_new(unsigned types)
{
	return (struct facts){ .schemas = json_array(), .types = types };
}

struct facts facts_copy(const struct facts *facts)
{
	return (struct facts){ json_copy(facts->schemas), facts->types, facts->position, facts->reference };
}

static bool facts_contain(const struct facts *facts, const json_t *schema)
{
	for (size_t i = 0; i < facts_count(facts); i++)
		if (json_array_get(facts->schemas, i) == schema)
			return true;
	return false;
}

void facts_add(const struct json_check *check, struct facts *facts, json_t *schema)
{
	const char *reference = json_string_value(json_object_get(schema, "$ref"));

	if (json_is_false(schema))
		facts->types = 0;
	if (!json_is_object(schema) || facts_contain(facts, schema) || !compat_step(check->k))
		return;
	check->k->depth++;
	if (!is_only_reference(schema)) {
		const json_t *all = json_object_get(schema, "allOf");

		json_array_append(facts->schemas, schema);
		facts->types &= get_declared_types(schema);
		for (size_t i = 0; i < json_array_size(all); i++)
			facts_add(check, facts, json_array_get(all, i));
	}
	if (reference) {
		facts->reference = facts->reference ? facts->reference : reference;
		facts_add(check, facts, json_references_follow(check->writer_documents, schema));
	}
	check->k->depth--;
}

json_t *facts_get(const struct facts *facts, size_t index, const char *keyword)
{
	return json_object_get(json_array_get(facts->schemas, index), keyword);
}

void facts_release(struct facts *facts)
{
	json_decref(facts->schemas);
}

/* The types that a part of the reader may allow. */
static unsigned find_reader_types(const struct json_check *check, json_t *reader)
{
	const struct json_check swapped = { check->k, .writer_documents = check->reader_documents };
	struct facts facts = facts_new(TYPES_ALL);

	facts_add(&swapped, &facts, reader);
	facts_release(&facts);
	return facts.types;
}

/* ---- schemas that have not changed ---- */

static bool compare_members(void *argument)
{
	const struct pair *p = argument;
	const char *name;
	json_t *value;

	json_object_foreach(p->reader, name, value)
		if (!json_compat_is_same(p->check, value, json_object_get(p->writer, name)))
			return false;
	if (!json_is_string(json_object_get(p->reader, "$ref")))
		return true;
	return json_compat_is_same(p->check, json_references_follow(p->check->reader_documents, p->reader),
				   json_references_follow(p->check->writer_documents, p->writer));
}

bool json_compat_is_same(const struct json_check *check, json_t *reader, json_t *writer)
{
	const json_t *key[] = { reader, writer };

	if (json_array_size(reader) != json_array_size(writer) || json_object_size(reader) != json_object_size(writer))
		return false;
	for (size_t i = 0; i < json_array_size(reader); i++)
		if (!json_compat_is_same(check, json_array_get(reader, i), json_array_get(writer, i)))
			return false;
	if (json_object_size(reader) == 0)
		return json_array_size(reader) > 0 || reader == writer || exact_json_equal(reader, writer);
	check->k->attempts++;
	bool is_same = compat_compare_once(check->k, (const void *)key, sizeof key, compare_members,
					   &(struct pair){ check, reader, writer, NULL });

	check->k->attempts--;
	return is_same;
}

/* The index of a fact whose keyword is the same as the reader's, or the count of the facts. */
static size_t find_same_keyword(const struct pair *p, const char *keyword)
{
	size_t i = 0;

	while (i < facts_count(p->facts) &&
	       !json_compat_is_same(p->check, json_object_get(p->reader, keyword), facts_get(p->facts, i, keyword)))
		i++;
	return i;
}

/* ---- a writer that lists its values ---- */

/* A new array, or NULL if the facts allow more values than a list has. */
static json_t *list_values(const struct facts *facts)
{
	for (size_t i = 0; i < facts_count(facts); i++) {
		if (facts_get(facts, i, "const"))
			return json_pack("[O]", facts_get(facts, i, "const"));
		if (json_is_array(facts_get(facts, i, "enum")))
			return json_incref(facts_get(facts, i, "enum"));
	}
	return facts->types & ~(unsigned)(TYPE_NULL | TYPE_BOOLEAN) ? NULL : json_pack("[n, b, b]", true, false);
}

static bool may_be_written(const struct pair *p, json_t *value)
{
	for (size_t i = 0; i < facts_count(p->facts); i++)
		if (json_schema_validate(p->check->writer_documents, json_array_get(p->facts->schemas, i), value) ==
		    VERDICT_NO)
			return false;
	return true;
}

static struct str print_value(const json_t *value, struct buf *scratch)
{
	buf_reset(scratch);
	exact_json_append(value, scratch);
	return str_of_bytes(bytes_of_buf(scratch));
}

/* The reader's own "enum" is also kept as a set of texts, since the validator would search the list for each value. */
static bool covers_values(const struct pair *p, const json_t *values)
{
	json_t *listed = json_object(), *without_list = json_copy(p->reader), *value;
	struct compat *k = p->check->k;
	bool is_compatible = true;
	struct buf scratch;
	size_t i;

	buf_init(&scratch, SCHEMA_PAYLOAD_BYTES_MAX);
	json_array_foreach(json_object_get(p->reader, "enum"), i, value) {
		const struct str text = print_value(value, &scratch);

		json_object_setn_new(listed, text.p, (size_t)text.len, json_true());
	}
	json_object_del(without_list, "enum");
	for (i = 0; i < json_array_size(values) && compat_continues(k, is_compatible); i++) {
		value = json_array_get(values, i);
		const struct str text = print_value(value, &scratch);
		json_t *reader = json_object_getn(listed, text.p, (size_t)text.len) ? without_list : p->reader;

		if (!(get_type_of(value) & p->facts->types) ||
		    json_schema_validate(p->check->reader_documents, reader, value) == VERDICT_YES)
			continue;
		if (may_be_written(p, value))
			is_compatible = compat_report(k, json_is_null(value) ? "TYPE_NARROWED" : "ENUM_ARRAY_NARROWED",
						      "the %s schema does not allow the %s schema's value %.*s",
						      k->reader, k->writer, (int)text.len, text.p);
	}
	buf_release(&scratch);
	json_decref(listed);
	json_decref(without_list);
	return is_compatible;
}

/* ---- combinations in the reader ---- */

static bool try_cover(const struct json_check *check, json_t *reader, const struct facts *facts)
{
	check->k->attempts++;
	bool is_covered = json_compat_covers(check, reader, facts);

	check->k->attempts--;
	return is_covered;
}

/* The branch that was meant for these values: the one with the same "$ref", or the only one of their type. */
static json_t *find_closest(const struct json_check *check, const json_t *branches, const struct facts *facts)
{
	json_t *closest = NULL, *branch;
	size_t i, candidates = 0;

	json_array_foreach(branches, i, branch) {
		if (facts->reference &&
		    str_is(str_of(json_string_value(json_object_get(branch, "$ref"))), facts->reference))
			return branch;
		if (find_reader_types(check, branch) & facts->types) {
			closest = branch;
			candidates++;
		}
	}
	return candidates == 1 ? closest : NULL;
}

/* The search starts at the position of the writer's branch, so that a large union usually takes linear time. */
static bool find_branch(const struct pair *p, const char *keyword, const struct facts *facts)
{
	const json_t *branches = json_object_get(p->reader, keyword);
	size_t n = json_array_size(branches);
	struct compat *k = p->check->k;

	for (size_t i = 0; i < n && !k->is_too_hard; i++) {
		size_t distance = i % 2 == 0 ? n - i / 2 : i / 2 + 1;	/* 0, 1, -1, 2, ... modulo n */

		if (try_cover(p->check, json_array_get(branches, (facts->position + distance) % n), facts))
			return true;
	}
	if (k->attempts > 0)
		return false;
	json_t *closest = find_closest(p->check, branches, facts);

	if (!closest)
		return compat_report(k, "SUM_TYPE_NARROWED",
				     "no branch of \"%s\" in the %s schema allows every value of the %s schema's %s",
				     	keyword,
				     k->reader, k->writer, facts->reference ? facts->reference :
				     	name_a_type(facts->types));
	(void)json_compat_covers(p->check, closest, facts);
	return false;
}

/* Each type of value may have a branch of its own. */
static bool covers_by_branches(const struct pair *p, const char *keyword)
{
	bool is_compatible = true;

	if (!json_is_array(json_object_get(p->reader, keyword)))
		return true;
	for (unsigned type = 1; type < TYPES_ALL && compat_continues(p->check->k, is_compatible); type *= 2) {
		struct facts narrowed = *p->facts;

		narrowed.types &= type;
		if (narrowed.types != 0)
			is_compatible &= find_branch(p, keyword, &narrowed);
	}
	return is_compatible;
}

static bool require_same_keyword(const struct pair *p, const char *keyword)
{
	struct compat *k = p->check->k;

	return !json_object_get(p->reader, keyword) || find_same_keyword(p, keyword) < facts_count(p->facts) ||
	       compat_report(k, "COMBINED_TYPE_CHANGED", "the %s schema has a \"%s\" that the %s schema lacks",
			     k->reader,
			     keyword, k->writer);
}

/* The writer must exclude at least what the reader excludes, so the two change places. */
static bool covers_by_exclusion(const struct pair *p)
{
	const struct json_check swapped = { p->check->k, p->check->writer_documents, p->check->reader_documents, true };
	json_t *excluded = json_object_get(p->reader, "not");
	struct compat *k = p->check->k;

	if (!excluded)
		return true;
	struct facts facts = facts_new(p->facts->types);

	facts_add(&swapped, &facts, excluded);
	bool is_covered = try_cover(&swapped, json_false(), &facts);

	for (size_t i = 0; !is_covered && i < facts_count(p->facts); i++)
		is_covered = facts_get(p->facts, i, "not") &&
			     try_cover(&swapped, facts_get(p->facts, i, "not"), &facts);
	facts_release(&facts);
	return is_covered || compat_report(k, "NOT_TYPE_EXTENDED",
					   "\"not\" in the %s schema excludes values that the %s schema may allow",
					   k->reader, k->writer);
}

/* `outcome` is "then" or "else". Where the writer has the same condition, its own outcome is a further fact. */
static bool covers_outcome(const struct pair *p, const char *outcome)
{
	if (!json_object_get(p->reader, "if") || !json_object_get(p->reader, outcome))
		return true;
	struct facts facts = facts_copy(p->facts);

	for (size_t i = 0; i < facts_count(p->facts); i++)
		if (json_compat_is_same(p->check, json_object_get(p->reader, "if"), facts_get(p->facts, i, "if")))
			facts_add(p->check, &facts, facts_get(p->facts, i, outcome));
	bool is_covered = json_compat_covers(p->check, json_object_get(p->reader, outcome), &facts);

	facts_release(&facts);
	return is_covered;
}

static bool covers_combinations(const struct pair *p)
{
	const json_t *all = json_object_get(p->reader, "allOf");
	bool is_compatible = true;

	for (size_t i = 0; i < json_array_size(all) && compat_continues(p->check->k, is_compatible); i++)
		is_compatible &= json_compat_covers(p->check, json_array_get(all, i), p->facts);
	is_compatible &= covers_by_branches(p, "anyOf");
	is_compatible &= p->check->is_exact ? require_same_keyword(p, "oneOf") : covers_by_branches(p, "oneOf");
	is_compatible &= covers_by_exclusion(p);
	is_compatible &= covers_outcome(p, "then");
	is_compatible &= covers_outcome(p, "else");
	is_compatible &= require_same_keyword(p, "$dynamicRef");
	is_compatible &= require_same_keyword(p, "$recursiveRef");
	return is_compatible;
}

/* ---- the whole check ---- */

static bool covers_type(const struct pair *p)
{
	unsigned allowed = get_declared_types(p->reader), lost = p->facts->types & ~allowed;
	struct compat *k = p->check->k;

	if (lost && p->facts->types == TYPES_ALL)
		return compat_report(k, "TYPE_NARROWED", "the %s schema restricts the type, and the %s schema does not",
				     k->reader, k->writer);
	if (lost)
		return compat_report(k, allowed & p->facts->types ? "TYPE_NARROWED" : "TYPE_CHANGED",
				     "the %s schema does not allow the %s schema's type %s", k->reader, k->writer,
				     name_a_type(lost));
	if (json_object_get(p->reader, "enum") || json_object_get(p->reader, "const"))
		return compat_report(k, "ENUM_ARRAY_NARROWED",
				     "the %s schema lists the allowed values, and the %s schema does not", k->reader,
				     k->writer);
	return true;
}

/* The branches of an "anyOf" or a "oneOf" among the facts that is not decided yet, or NULL. */
static json_t *find_open_cases(const struct facts *facts)
{
	for (size_t i = 0; i < 2 * facts_count(facts); i++) {
		json_t *branches = facts_get(facts, i / 2, i % 2 == 0 ? "anyOf" : "oneOf");

		if (json_is_array(branches) && !facts_contain(facts, branches))
			return branches;
	}
	return NULL;
}

static bool covers_cases(const struct pair *p, json_t *branches)
{
	bool is_compatible = true;

	for (size_t i = 0; i < json_array_size(branches) && compat_continues(p->check->k, is_compatible); i++) {
		struct facts facts = facts_copy(p->facts);

		facts.position = i;
		facts.reference = NULL;
		json_array_append(facts.schemas, branches);
		facts_add(p->check, &facts, json_array_get(branches, i));
		is_compatible &= json_compat_covers(p->check, p->reader, &facts);
		facts_release(&facts);
	}
	return is_compatible;
}

static bool compare_pair(void *argument)
{
	const struct pair *p = argument;
	struct compat *k = p->check->k;

	for (size_t i = 0; i < facts_count(p->facts); i++)
		if (json_compat_is_same(p->check, p->reader, json_array_get(p->facts->schemas, i)))
			return true;
	if (json_is_string(json_object_get(p->reader, "$ref"))) {
		json_t *target = json_references_follow(p->check->reader_documents, p->reader);

		if (!target)
			return compat_report(k, "UNRESOLVED_REFERENCE", "the %s schema's $ref %s names no schema",
					     k->reader, json_string_value(json_object_get(p->reader, "$ref")));
		if (!json_compat_covers(p->check, target, p->facts))
			return false;
		if (is_only_reference(p->reader))
			return true;
	}
	json_t *values = list_values(p->facts), *branches = find_open_cases(p->facts);

	if (values) {
		bool is_covered = covers_values(p, values);

		json_decref(values);
		return is_covered;
	}
	if (branches)
		return covers_cases(p, branches);
	if (json_is_false(p->reader))
		return compat_report(k, "TYPE_NARROWED", "the %s schema allows no value here", k->reader);
	if (!covers_type(p))
		return false;
	bool is_compatible = json_compat_covers_keywords(p->check, p->reader, p->facts);

	return compat_continues(k, is_compatible) && covers_combinations(p) && is_compatible;
}

bool json_compat_covers(const struct json_check *check, json_t *reader, const struct facts *facts)
{
	struct buf key;

	if (facts->types == 0 || (json_object_size(reader) == 0 && !json_is_false(reader)))
		return true;
	check->k->steps += facts_count(facts);	/* The reader is compared with each. */
	buf_init(&key, SCHEMA_PAYLOAD_BYTES_MAX);
	buf_u8(&key, (uint8_t)facts->types);
	buf_u8(&key, check->is_exact);
	buf_be64(&key, (uintptr_t)reader);
	for (size_t i = 0; i < facts_count(facts); i++)
		buf_be64(&key, (uintptr_t)json_array_get(facts->schemas, i));
	bool is_covered = compat_compare_once(check->k, key.p, key.len, compare_pair,
					      &(struct pair){ check, reader, NULL, facts });

	buf_release(&key);
	return is_covered;
}

bool json_compat_covers_schema(const struct json_check *check, json_t *reader, json_t *writer)
{
	struct facts facts = facts_new(TYPES_ALL);

	facts_add(check, &facts, writer);
	bool is_covered = json_compat_covers(check, reader, &facts);

	facts_release(&facts);
	return is_covered;
}

/* NOLINTEND(misc-no-recursion) */

bool compare_json(json_t *reader, json_t *writer, struct compat *k, bool *ret)
{
	struct json_check check = { k, .reader_documents = json_references_load(reader, k->c) };

	check.writer_documents = check.reader_documents ? json_references_load(writer, k->c) : NULL;
	bool is_valid = check.writer_documents != NULL;

	*ret = is_valid && json_compat_covers_schema(&check, json_object_get(check.reader_documents, ""),
						     json_object_get(check.writer_documents, ""));
	json_decref(check.reader_documents);
	json_decref(check.writer_documents);
	return is_valid;
}
