/* definitions.c - the questions to moldau-schema (schema/protocol.h), with all that a schema refers to. */
#include <inttypes.h>
#include <stdio.h>

#include "base/sip.h"
#include "base/strings.h"
#include "registry/call_in.h"

#define KEY_BYTES 48

/* ---- references ---- */

struct resolver {
	const struct registry_state *state;
	json_t *names;			/* that have been seen */
	json_t *resolved;		/* as in a definition; NULL: the texts are not needed */
	struct sip hash;		/* of those names and texts */
	size_t bytes;
	const json_t *missing;		/* the reference that names no version */
};

struct registry_version *definition_find_target(const struct registry_state *state, const json_t *reference)
{
	return registry_find_version(registry_find_subject(state, json_member_str(reference, "subject").p),
				     (int32_t)json_integer_value(json_object_get(reference, "version")));
}

/* The limit on their number also limits the depth, and ends a cycle that an import has made. */
static bool resolve(struct resolver *r, const json_t *references)
{
	for (size_t i = 0; i < json_array_size(references); i++) {
		const json_t *reference = json_array_get(references, i);
		const char *name = json_member_str(reference, "name").p;
		const struct registry_version *target = definition_find_target(r->state, reference);

		if (!target || !name) {
			r->missing = reference;
			return false;
		}
		if (json_object_get(r->names, name))
			continue;
		const struct registry_schema *schema = target->schema;

		json_object_set_new(r->names, name, json_true());
		r->bytes += (size_t)schema->content.text.len;
		if (json_object_size(r->names) > SCHEMA_REFERENCES_MAX || r->bytes > SCHEMA_TOTAL_BYTES_MAX)
			return false;
		if (!resolve(r, schema->content.references))
			return false;
		sip_more(&r->hash, name, strlen(name));
		sip_more(&r->hash, &schema->text_hash, sizeof schema->text_hash);
		if (r->resolved)
			json_array_append_new(r->resolved,
					      json_pack("{ss ss}", "name", name, "schema", schema->content.text.p));
	}
	return true;
}

/* resolved may be NULL. *ret_hash has taken in what it gets. */
static bool resolve_content(struct registry_call *call, const struct registry_content *content, json_t *resolved,
			    struct sip *ret_hash)
{
	struct resolver r = { .state = call->view.state, .names = json_object(), .resolved = resolved,
			      .hash = sip_begin(&(struct sip_key){ call->view.state->seed, 0 }),
			      .bytes = (size_t)content->text.len };
	bool is_resolved = resolve(&r, content->references);

	json_decref(r.names);
	*ret_hash = r.hash;
	if (is_resolved)
		return true;
	if (!r.missing)
		return registry_call_fail(call, REGISTRY_TOO_LARGE,
					  "A schema can have at most %d direct and indirect references, and at most %d "
					  "MiB including them.",
					  SCHEMA_REFERENCES_MAX, SCHEMA_TOTAL_BYTES_MAX >> 20);
	return registry_call_fail(call, REGISTRY_INVALID_SCHEMA,
				  "Invalid schema: the indirect reference '%s' names a version that is gone.",
				  json_member_str(r.missing, "name").p);
}

static json_t *make_definition(struct registry_call *call, const struct registry_content *content, const char *text)
{
	json_t *references = json_array();
	struct sip unused;

	if (resolve_content(call, content, references, &unused))
		return json_pack("{ss ss so}", "type", content->type, "schema", text, "references", references);
	json_decref(references);
	return NULL;
}

/* Whoever may read a schema may read its references, so a reference must not open what its author cannot read. */
static bool check_reference(struct registry_call *call, json_t *reference)
{
	const char *name = json_member_str(reference, "subject").p;
	const struct registry_subject *subject = registry_find_subject(call->view.state, name);
	int32_t number = (int32_t)json_integer_value(json_object_get(reference, "version"));
	const struct registry_version *target =
		number == VERSION_LATEST ? registry_find_latest(subject) : registry_find_version(subject, number);
	bool is_readable = registry_allows(&call->caller, ACL_READ, name) ||
			   (target && registry_allows_as_reference(&call->caller, call->view.state, target));

	if (!is_readable)
		return call_authorize(call, ACL_READ, name);
	if (!target)
		return registry_call_fail(call, REGISTRY_INVALID_SCHEMA,
					  "Invalid schema: its reference '%s' names version %d of the subject '%s', "
					  "which does not exist. Register that first.",
					  json_member_str(reference, "name").p, number, name);
	json_object_set_new(reference, "version", json_integer(target->number));
	return true;
}

static bool read_references(struct registry_call *call, struct proposal *proposal)
{
	const json_t *given = json_object_get(call->body, "references");

	if (!given || json_is_null(given) || (json_is_array(given) && json_array_size(given) == 0))
		return true;
	proposal->given.references = registry_copy_references(given);
	if (!proposal->given.references)
		return registry_call_fail(call, REGISTRY_INVALID_SCHEMA,
					  "Invalid schema: references must be a list of objects with name, subject and "
					  "version.");
	for (size_t i = 0; i < json_array_size(proposal->given.references); i++)
		if (!check_reference(call, json_array_get(proposal->given.references, i)))
			return false;
	return true;
}

/* ---- the schema of a request ---- */

static bool read_type(struct registry_call *call, const char **ret)
{
	const json_t *given = json_object_get(call->body, "schemaType");
	struct str type = json_member_str(call->body, "schemaType");

	*ret = type.len > 0 ? type.p : "AVRO";
	if (!given || json_is_null(given) || type.len == 0)
		return true;
	if (str_is(type, "AVRO") || str_is(type, "PROTOBUF") || str_is(type, "JSON"))
		return true;
	return registry_call_fail(call, REGISTRY_INVALID_SCHEMA, "Invalid schema type: use AVRO, PROTOBUF or JSON.");
}

bool proposal_read(struct registry_call *call, struct proposal *ret)
{
	static const char *const unsupported[] = { "ruleSet", "metadata", "schemaTagsToAdd", "schemaTagsToRemove",
						   NULL };
	const char *member = call_find_member(call->body, unsupported);
	struct sip hash;

	*ret = (struct proposal){ .given.text = json_member_str(call->body, "schema"),
				  .normalizes = call_flag(call, "normalize") || settings_normalize(call) };
	if (member)
		return registry_call_fail(call, REGISTRY_INVALID_RULES,
					  "This registry does not support rule sets, metadata or tags. Remove %s.",
					  member);
	if (ret->given.text.len <= 0)
		return registry_call_fail(call, REGISTRY_INVALID_SCHEMA,
					  "Empty schema: send its text as the JSON string \"schema\".");
	if (ret->given.text.len > SCHEMA_TEXT_BYTES_MAX)
		return registry_call_fail(call, REGISTRY_TOO_LARGE, "The schema is larger than %d MiB.",
					  SCHEMA_TEXT_BYTES_MAX >> 20);
	if (!read_type(call, &ret->given.type) || !read_references(call, ret))
		return false;
	if (!resolve_content(call, &ret->given, NULL, &hash))
		return false;
	ret->given_hash = registry_hash(call->view.state->seed, ret->given.text);
	sip_more(&hash, ret->given.type, strlen(ret->given.type));
	sip_more(&hash, &ret->given_hash, sizeof ret->given_hash);
	(void)snprintf(ret->key, sizeof ret->key, "%d%d%" PRIx64, ret->normalizes, (int)settings_validation(call),
		       sip_end(hash));
	return true;
}

void proposal_release(struct proposal *proposal)
{
	json_decref(proposal->given.references);
}

enum parse_option { NORMALIZE = 1, LENIENT = 2, SERIALIZE = 4, STRICT = 8, COMPARE = 16 };

static json_t *make_question(struct registry_call *call, const struct registry_content *content, const char *text,
			     unsigned options)
{
	json_t *definition = make_definition(call, content, text);

	if (definition)
		json_object_update_new(definition,
				       json_pack("{sb sb sb sb sb}", "normalize", options & NORMALIZE, "lenient",
						 options & LENIENT, "serialize", options & SERIALIZE, "strict",
						 options & STRICT, "compare", options & COMPARE));
	return definition;
}

static bool ask_to_parse(struct registry_call *call, const char *key, const struct registry_content *content,
			 unsigned options)
{
	json_t *question = make_question(call, content, content->text.p, options);

	return question && call_ask(call, key, SCHEMA_PARSE, question);
}

static unsigned choose_options(const struct registry_call *call, const struct proposal *proposal)
{
	return (proposal->normalizes ? NORMALIZE : 0U) | (settings_validation(call) == VALIDATE_STRICTLY ? STRICT : 0U);
}

static uint64_t hash_result(const struct registry_call *call, const struct call_result *result)
{
	return result->is_done ? registry_hash(call->view.state->seed, str_of(result->text)) : 0;
}

/* 0: there is none. */
static uint64_t recall_digest(struct registry_call *call, const char *key)
{
	struct registry_state *state = call->view.state;

	return registry_digests_find(&state->digests, registry_hash(state->seed, str_of(key)));
}

/* Returns it. A failure has none, so it is not remembered. */
static uint64_t keep_digest(struct registry_call *call, const char *key, const struct call_result *result)
{
	struct registry_state *state = call->view.state;
	uint64_t digest = hash_result(call, result);

	if (digest != 0)
		registry_digests_put(&state->digests, registry_hash(state->seed, str_of(key)), digest);
	return digest;
}

static bool take_parsed(struct registry_call *call, struct proposal *proposal, const struct call_result *result)
{
	proposal->parsed = result->text;
	proposal->parsed_hash = keep_digest(call, proposal->key, result);
	return true;
}

/* Other registries have stored schemas that are not valid, and their applications must still find them. */
bool proposal_parse(struct registry_call *call, struct proposal *proposal)
{
	unsigned options = choose_options(call, proposal);
	struct call_result strict, lenient;
	char key[KEY_BYTES];

	if (proposal->parsed)
		return true;
	if (!call_find_result(call, proposal->key, &strict))
		return ask_to_parse(call, proposal->key, &proposal->given, options);
	if (strict.is_done)
		return take_parsed(call, proposal, &strict);
	proposal->defect = strict.text;
	(void)snprintf(key, sizeof key, "%s lenient", proposal->key);
	if (!call_find_result(call, key, &lenient))
		return ask_to_parse(call, key, &proposal->given, options | LENIENT);
	if (!lenient.is_done)
		return registry_call_fail(call, REGISTRY_INVALID_SCHEMA, "Invalid schema: %s", proposal->defect);
	return take_parsed(call, proposal, &lenient);
}

bool proposal_hash_parsed(struct registry_call *call, struct proposal *proposal)
{
	if (proposal->parsed_hash == 0)
		proposal->parsed_hash = recall_digest(call, proposal->key);
	return proposal->parsed_hash != 0 || proposal_parse(call, proposal);
}

static bool ask_for_new_flaws(struct registry_call *call, const char *key, const struct proposal *proposal,
			      const struct registry_schema *latest)
{
	json_t *question =
		make_question(call, &proposal->given, proposal->given.text.p, choose_options(call, proposal));
	json_t *previous = question ? make_definition(call, &latest->content, latest->content.text.p) : NULL;

	if (!previous) {
		json_decref(question);
		return false;
	}
	json_object_set_new(question, "previous", previous);
	return call_ask(call, key, SCHEMA_PARSE, question);
}

/* A connector would otherwise stop at the first new column of a table whose schema another registry has accepted. */
bool proposal_require_validity(struct registry_call *call, const struct proposal *proposal)
{
	const struct registry_version *latest =
		registry_find_latest(registry_find_subject(call->view.state, call->subject));
	struct call_result result = { .text = proposal->defect };
	char key[KEY_BYTES];

	if (!proposal->defect || settings_validation(call) == VALIDATE_NOTHING)
		return true;
	if (latest) {
		(void)snprintf(key, sizeof key, "%s after %d", proposal->key, latest->schema->id);
		if (!call_find_result(call, key, &result))
			return ask_for_new_flaws(call, key, proposal, latest->schema);
	}
	return result.is_done ||
	       registry_call_fail(call, REGISTRY_INVALID_SCHEMA,
				  "Invalid schema: %s. To accept it anyway, set validateNewSchemas to false in the "
				  "subject's configuration.",
				  result.text);
}

bool proposal_get_fingerprint(struct registry_call *call, struct proposal *proposal, bool normalizes, uint64_t *ret)
{
	struct call_result result;
	char key[KEY_BYTES];

	(void)snprintf(key, sizeof key, "%s compare %d", proposal->key, normalizes);
	*ret = recall_digest(call, key);
	if (*ret != 0)
		return true;
	if (!proposal_parse(call, proposal))
		return false;
	if (call_find_result(call, key, &result)) {
		*ret = keep_digest(call, key, &result);
		return !result.is_exhausted ||
		       registry_call_fail(call, REGISTRY_INVALID_SCHEMA,
					  "The schema cannot be compared with the subject's versions: %s", result.text);
	}
	json_t *question = make_question(call, &proposal->given, proposal->parsed,
					 LENIENT | COMPARE | (normalizes ? NORMALIZE : 0U));

	if (question)
		call_ask(call, key, SCHEMA_PARSE, question);
	return false;
}

static bool ask_to_check(struct registry_call *call, const char *key, const struct proposal *proposal,
			 const struct registry_schema *old, bool is_reader)
{
	json_t *proposed = make_definition(call, &proposal->given, proposal->parsed);
	json_t *stored = proposed ? make_definition(call, &old->content, old->content.text.p) : NULL;

	if (stored)
		return call_ask(call, key, SCHEMA_CHECK,
				json_pack("{so so ss}", "new", proposed, "old", stored, "reader",
					  is_reader ? "new" : "old"));
	json_decref(proposed);
	return false;
}

bool proposal_check(struct registry_call *call, const struct proposal *proposal, const struct registry_version *old,
		    bool is_reader, json_t *reasons)
{
	struct call_result result;
	char key[KEY_BYTES];

	(void)snprintf(key, sizeof key, "%s %d %d", proposal->key, old->schema->id, is_reader);
	if (!call_find_result(call, key, &result))
		return ask_to_check(call, key, proposal, old->schema, is_reader);
	json_t *found = result.is_done ? json_loads(result.text, 0, NULL) : NULL;
	bool is_list = json_is_array(found);

	for (size_t i = 0; i < json_array_size(found); i++) {
		const char *reason = json_string_value(json_array_get(found, i));

		json_array_append_new(reasons, json_sprintf("%s compatibility with version %d: %s",
							    is_reader ? "Backward" : "Forward", old->number,
							    reason ? reason : "?"));
	}
	json_decref(found);
	if (is_list)
		return true;
	return registry_call_fail(call, REGISTRY_INVALID_SCHEMA, "The schema cannot be compared with version %d: %s",
				  old->number, result.text);
}

/* ---- stored schemas ---- */

/* An import, or another registry, may have left a schema whose references are gone. */
static bool is_resolvable(const struct registry_call *call, const struct registry_schema *schema)
{
	struct resolver r = { .state = call->view.state, .names = json_object() };

	r.bytes = (size_t)schema->content.text.len;
	bool is_resolved = resolve(&r, schema->content.references);

	json_decref(r.names);
	return is_resolved;
}

bool definition_parse_stored(struct registry_call *call, struct registry_schema *schema, bool normalizes)
{
	struct registry_fingerprint *fingerprint = &schema->fingerprints[normalizes];
	struct call_result result;
	char key[KEY_BYTES];

	if (fingerprint->is_known || !is_resolvable(call, schema))
		return true;
	(void)snprintf(key, sizeof key, "stored %d %d", schema->id, normalizes);
	if (!call_find_result(call, key, &result))
		return ask_to_parse(call, key, &schema->content, LENIENT | COMPARE | (normalizes ? NORMALIZE : 0U));
	*fingerprint = (struct registry_fingerprint){ true, hash_result(call, &result), result.is_exhausted };
	json_object_del(call->results, key);
	return true;
}

json_t *definition_format(struct registry_call *call, const struct registry_schema *schema)
{
	const char *format = call_parameter(call, "format");
	struct call_result result;
	char key[KEY_BYTES];

	/* Clients would get a schema that they cannot parse by itself. */
	if (str_is_nocase(str_of(format), "resolved") && schema->content.references) {
		registry_call_fail(call, REGISTRY_NOT_PERMITTED, "This registry does not support format=resolved.");
		return NULL;
	}
	if (!str_is_nocase(str_of(format), "serialized") || strcmp(schema->content.type, "PROTOBUF") != 0)
		return json_stringn_nocheck(schema->content.text.p, (size_t)schema->content.text.len);
	(void)snprintf(key, sizeof key, "serialized %d", schema->id);
	if (!call_find_result(call, key, &result))
		ask_to_parse(call, key, &schema->content, LENIENT | SERIALIZE);
	else if (!result.is_done)
		registry_call_fail(call, REGISTRY_INVALID_SCHEMA, "Schema %d cannot be serialized: %s", schema->id,
				   result.text);
	return result.is_done ? json_string(result.text) : NULL;
}
