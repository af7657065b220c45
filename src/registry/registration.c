/* registration.c - looks a schema up in a subject, tests its compatibility, and registers it. */
#include <stdio.h>

#include "base/minmax.h"
#include "base/strings.h"
#include "registry/call_in.h"
#include "schema/subject_name.h"

/* ---- finding the same schema ---- */

/* By what is known so far of the proposal's text. */
static bool has_same_text(const struct registry_schema *schema, const struct proposal *proposal)
{
	bool is_same = !proposal->normalizes && schema->text_hash == proposal->given_hash;

	if (schema->text_hash == proposal->parsed_hash)
		is_same = true;
	return is_same && registry_differ_only_in_text(&schema->content, &proposal->given);
}

static bool has_element(const json_t *array, const json_t *element)
{
	for (size_t i = 0; i < json_array_size(array); i++)
		if (json_equal(json_array_get(array, i), element))
			return true;
	return false;
}

/* Normalizing in Confluent's registry sorts references, and Java's Avro records come with theirs inlined. */
static bool has_matching_references(const struct registry_content *stored, const struct registry_content *given)
{
	if (!given->references && strcmp(given->type, "AVRO") == 0)
		return true;
	for (size_t i = 0; i < json_array_size(given->references); i++)
		if (!has_element(stored->references, json_array_get(given->references, i)))
			return false;
	return json_array_size(stored->references) == json_array_size(given->references);
}

/* No record names a message of an import by its position. */
static bool compares_normalized(const struct registry_call *call, const struct proposal *proposal)
{
	return proposal->normalizes || subject_is_import(call->subject);
}

/* `fingerprint` is the proposal's, or 0. */
static bool is_respelled(const struct registry_call *call, const struct registry_schema *schema,
			 const struct proposal *proposal, uint64_t fingerprint)
{
	if (fingerprint == 0 || schema->fingerprints[compares_normalized(call, proposal)].hash != fingerprint)
		return false;
	return strcmp(schema->content.type, proposal->given.type) == 0 &&
	       has_matching_references(&schema->content, &proposal->given);
}

static const struct registry_version *scan_versions(const struct registry_call *call, const struct proposal *proposal,
						    bool with_deleted, uint64_t fingerprint)
{
	const struct registry_subject *subject = registry_find_subject(call->view.state, call->subject);

	for (int32_t i = subject ? subject->versions_n : 0; i-- > 0;) {
		const struct registry_version *version = subject->versions[i];

		if (version->is_deleted && !with_deleted)
			continue;
		if (has_same_text(version->schema, proposal) ||
		    is_respelled(call, version->schema, proposal, fingerprint))
			return version;
	}
	return NULL;
}

/*
 * *ret is NULL if the subject lacks the schema, and the proposal can be parsed then.
 *
 * Another registry may have stored the same schema in another spelling. An application that registers nothing would
 * stop after a migration, so the stored texts are parsed too before the search gives up. The call is run again after
 * each of them, and goes on where it was.
 */
static bool find_in_subject(struct registry_call *call, struct proposal *proposal, bool with_deleted,
			    const struct registry_version **ret)
{
	const struct registry_subject *subject = registry_find_subject(call->view.state, call->subject);
	struct registry_progress *progress = &call->progress;
	bool has_scanned = progress->parsed_n > 0, normalizes = compares_normalized(call, proposal);
	uint64_t fingerprint;

	*ret = NULL;
	if (!has_scanned && (*ret = scan_versions(call, proposal, with_deleted, 0)))
		return true;
	if (!proposal_hash_parsed(call, proposal))
		return false;
	if (progress->is_absent || !subject || subject->versions_n == 0)
		return true;
	if (!has_scanned && (*ret = scan_versions(call, proposal, with_deleted, 0)))
		return true;
	for (; progress->parsed_n < subject->versions_n; progress->parsed_n++)
		if (!definition_parse_stored(call, subject->versions[progress->parsed_n]->schema, normalizes))
			return false;
	if (!proposal_get_fingerprint(call, proposal, normalizes, &fingerprint))
		return false;
	*ret = scan_versions(call, proposal, with_deleted, fingerprint);
	progress->is_absent = !*ret;
	return true;
}

/* "Not found" would be a guess if a version could not be parsed here, although a broker with more memory can. */
static void refuse_lookup(struct registry_call *call, const struct proposal *proposal, bool with_deleted)
{
	const struct registry_subject *subject = registry_find_subject(call->view.state, call->subject);

	for (int32_t i = 0; i < subject->versions_n; i++) {
		const struct registry_version *version = subject->versions[i];

		if (version->is_deleted && !with_deleted)
			continue;
		if (version->schema->fingerprints[compares_normalized(call, proposal)].is_too_hard) {
			registry_call_fail(call, REGISTRY_INVALID_SCHEMA,
					   "The schema cannot be compared with version %d, which needs more memory or "
					   "time than this broker allows.",
					   version->number);
			return;
		}
	}
	registry_call_fail(call, REGISTRY_NO_SCHEMA, "Schema not found");
}

static void look_up(struct registry_call *call, struct proposal *proposal)
{
	bool with_deleted = call_flag(call, "deleted");
	const struct registry_version *version;

	if (!find_in_subject(call, proposal, with_deleted, &version))
		return;
	if (!version) {
		refuse_lookup(call, proposal, with_deleted);
		return;
	}
	json_t *described = call_describe_version(call, version);

	if (described)
		call_respond(call, described);
}

void route_look_up_schema(struct registry_call *call)
{
	struct proposal proposal;

	if (!call_authorize(call, ACL_READ, call->subject) || !call_find_subject(call, call_flag(call, "deleted")))
		return;
	if (proposal_read(call, &proposal))
		look_up(call, &proposal);
	proposal_release(&proposal);
}

/* ---- compatibility ---- */

static bool check_version(struct registry_call *call, const struct proposal *proposal,
			  const struct registry_version *old, json_t *reasons)
{
	const struct compatibility_level *level = settings_level(call);

	if (level->is_backward && !proposal_check(call, proposal, old, true, reasons))
		return false;
	return !level->is_forward || proposal_check(call, proposal, old, false, reasons);
}

/* From the latest version back, until one is incompatible. */
static bool check_subject(struct registry_call *call, const struct proposal *proposal, json_t *reasons)
{
	const struct registry_subject *subject = registry_find_subject(call->view.state, call->subject);

	for (int32_t *n = &call->progress.checked_n; subject && *n < subject->versions_n; (*n)++) {
		const struct registry_version *old = subject->versions[subject->versions_n - 1 - *n];

		if (old->is_deleted)
			continue;
		if (!check_version(call, proposal, old, reasons))
			return false;
		if (json_array_size(reasons) > 0 || !settings_level(call)->is_transitive)
			break;
	}
	return true;
}

static bool check_named_version(struct registry_call *call, const struct proposal *proposal, json_t *reasons)
{
	const struct registry_subject *subject = registry_find_subject(call->view.state, call->subject);
	int32_t number;

	if (!call_read_version(call, &number))
		return false;
	if (number == VERSION_LATEST && !registry_find_latest(subject))
		return true;
	const struct registry_version *old =
		number == VERSION_LATEST ? registry_find_latest(subject) : registry_find_version(subject, number);

	if (!old || old->is_deleted)
		return registry_call_fail(call, REGISTRY_NO_VERSION, "Version %d not found.", number);
	return check_version(call, proposal, old, reasons);
}

void route_test_compatibility(struct registry_call *call)
{
	struct proposal proposal;

	if (!call_authorize(call, ACL_READ, call->subject))
		return;
	json_t *reasons = json_array();

	if (proposal_read(call, &proposal) && proposal_parse(call, &proposal) &&
	    proposal_require_validity(call, &proposal) &&
	    (call->selector ? check_named_version : check_subject)(call, &proposal, reasons))
		call_respond(call, json_pack("{sb sO*}", "is_compatible", json_array_size(reasons) == 0, "messages",
					     call_flag(call, "verbose") ? reasons : NULL));
	json_decref(reasons);
	proposal_release(&proposal);
}

static bool require_compatibility(struct registry_call *call, const struct proposal *proposal)
{
	json_t *reasons = json_array();
	bool is_checked = check_subject(call, proposal, reasons);
	struct buf details;

	buf_init(&details, SIZE_MAX / 2);
	for (size_t i = 0; i < json_array_size(reasons); i++) {
		buf_put_str(&details, i > 0 ? STR("; ") : STR(""));
		buf_put_str(&details, str_of(json_string_value(json_array_get(reasons, i))));
	}
	bool is_compatible = is_checked && json_array_size(reasons) == 0;

	if (is_checked && !is_compatible)
		registry_call_fail(call, REGISTRY_INCOMPATIBLE,
				   "Schema being registered is incompatible with an earlier schema for subject \"%s\", "
				   "details: [%.*s], compatibility: %s",
				   call->subject, (int)details.len,
				   (const char *)details.p, settings_level(call)->name);
	buf_release(&details);
	json_decref(reasons);
	return is_compatible;
}

/* ---- registering ---- */

struct placement {
	int32_t id;			/* -1: the registry chooses it */
	int32_t version;		/* 0: the same */
};

static bool read_number(struct registry_call *call, const char *name, int32_t none, int32_t *ret)
{
	const json_t *given = json_object_get(call->body, name);

	*ret = none;
	if (!given || json_is_null(given))
		return true;
	if (!json_is_integer(given) || json_integer_value(given) > INT32_MAX)
		return registry_call_fail(call, REGISTRY_INVALID_SCHEMA, "The %s must be an integer below 2^31.", name);
	*ret = (int32_t)max(json_integer_value(given), (json_int_t)none);
	return true;
}

/* Several clients send 0 for "no id". */
static bool read_placement(struct registry_call *call, struct placement *ret)
{
	if (!read_number(call, "id", -1, &ret->id) || !read_number(call, "version", 0, &ret->version))
		return false;
	if (ret->id == 0 && !settings_is_importing(call))
		ret->id = -1;
	return true;
}

static bool check_mode(struct registry_call *call, const struct placement *wanted)
{
	if (!settings_allow_change(call))
		return false;
	if (wanted->id < 0 && settings_is_importing(call))
		return registry_call_fail(call, REGISTRY_NOT_PERMITTED,
					  "Subject %s is not in read-write mode. In IMPORT mode, a schema needs an id.",
					  call->subject);
	if (wanted->id < 0)
		return true;
	if (!settings_is_importing(call))
		return registry_call_fail(call, REGISTRY_NOT_PERMITTED,
					  "Subject %s is not in import mode, so the request cannot choose the id.",
					  call->subject);
	/* All subjects share the ids, and one import could use them up. */
	return call_authorize(call, ACL_ALTER_CONFIGS, NULL);
}

bool call_check_state_has_room(struct registry_call *call)
{
	if (call->view.state->bytes < call->view.bytes_max)
		return true;
	return registry_call_fail(call, REGISTRY_NOT_PERMITTED,
				  "The registry has %d MiB of schemas, which is the limit with this broker's memory. "
				  "Delete some permanently, or give the brokers more memory.",
				  (int)(call->view.bytes_max >> 20));
}

static bool check_room(struct registry_call *call, const struct registry_subject *subject)
{
	if (!subject || subject->versions_n < REGISTRY_VERSIONS_MAX)
		return call_check_state_has_room(call);
	return registry_call_fail(call, REGISTRY_NOT_PERMITTED,
				  "Subject %s has %d versions, which is the limit. Delete some permanently.",
				  call->subject, REGISTRY_VERSIONS_MAX);
}

/* Confluent's registry copies both to each new version, and clients would stop encrypting a field without them. */
const char *registry_find_inheritance(const struct registry_subject *subject)
{
	static const char *const inherited[] = { "ruleSet", "metadata", NULL };
	const struct registry_version *latest = registry_find_latest(subject);

	return latest ? call_find_member(latest->schema->content.extras, inherited) : NULL;
}

static bool check_inheritance(struct registry_call *call, const struct registry_subject *subject)
{
	const struct registry_version *latest = registry_find_latest(subject);
	const char *member = registry_find_inheritance(subject);

	if (!member)
		return settings_are_supported(call);
	return registry_call_fail(call, REGISTRY_INVALID_RULES,
				  "Version %d of subject %s has a %s, which this registry cannot pass on to a new "
				  "version. Delete that version first, or use another subject.",
				  latest->number,
				  call->subject, member);
}

static bool check_targets_are_live(struct registry_call *call, const struct proposal *proposal)
{
	for (size_t i = 0; i < json_array_size(proposal->given.references); i++) {
		const json_t *reference = json_array_get(proposal->given.references, i);

		if (definition_find_target(call->view.state, reference)->is_deleted)
			return registry_call_fail(call, REGISTRY_INVALID_SCHEMA,
						  "Invalid schema: its reference '%s' names a deleted version.",
						  json_member_str(reference, "name").p);
	}
	return true;
}

static bool choose_version(struct registry_call *call, const struct registry_subject *subject, struct placement *p)
{
	int32_t last = subject && subject->versions_n > 0 ? subject->versions[subject->versions_n - 1]->number : 0;

	if (p->version == 0 && last == INT32_MAX)
		return registry_call_fail(call, REGISTRY_NOT_PERMITTED, "Subject %s has no version number left.",
					  call->subject);
	if (p->version == 0)
		p->version = last + 1;
	if (p->id < 0 && p->version - 1 != last)
		return registry_call_fail(call, REGISTRY_INVALID_SCHEMA,
					  "Version is not one more than previous version");
	const struct registry_version *taken = registry_find_version(subject, p->version);

	/* References name versions, so replacing one would change the schemas that refer to it. */
	if (taken && taken->schema->id != p->id)
		return registry_call_fail(call, REGISTRY_NOT_PERMITTED, "Version %d of subject %s has another id.",
					  p->version, call->subject);
	return true;
}

static bool check_is_same(struct registry_call *call, struct registry_schema *schema, struct proposal *proposal)
{
	bool normalizes = compares_normalized(call, proposal);
	uint64_t fingerprint;

	if (has_same_text(schema, proposal))
		return true;
	if (!definition_parse_stored(call, schema, normalizes) ||
	    !proposal_get_fingerprint(call, proposal, normalizes, &fingerprint))
		return false;
	return is_respelled(call, schema, proposal, fingerprint) ||
	       registry_call_fail(call, REGISTRY_NOT_PERMITTED, "Overwrite new schema with id %d is not permitted.",
				  schema->id);
}

/* *content is the proposal's, and becomes the stored one if the id exists. */
static bool choose_id(struct registry_call *call, struct proposal *proposal, struct registry_content *content,
		      struct placement *p)
{
	struct registry_state *state = call->view.state;
	struct registry_schema *schema = p->id < 0 ? registry_find_content(state, content) :
						     registry_find_schema(state, p->id);

	if (schema && !check_is_same(call, schema, proposal))
		return false;
	if (schema) {
		p->id = schema->id;
		*content = schema->content;
	}
	if (p->id < 0 && call->next_id > INT32_MAX)
		return registry_call_fail(call, REGISTRY_STORE_ERROR, "The registry has no id left below 2^31.");
	if (p->id < 0)
		p->id = (int32_t)call->next_id;
	call->next_id = max(call->next_id, (int64_t)p->id + 1);
	return true;
}

/* Confluent's registry knows one version for each id in a subject, and would forget the new one with the old. */
static void remove_deleted_duplicates(struct registry_call *call, const struct registry_subject *subject,
				      const struct placement *p)
{
	for (int32_t i = 0; subject && i < subject->versions_n && subject->versions[i]->number < p->version; i++) {
		const struct registry_version *old = subject->versions[i];

		if (old->is_deleted && old->schema->id == p->id && !registry_find_referrer(old, true))
			records_remove_version(call, old);
	}
}

static void respond_with_id(struct registry_call *call, int32_t id, struct uuid guid)
{
	json_t *response = json_pack("{si}", "id", id);

	call_describe_guid(response, &guid);
	call_respond(call, response);
}

/* What an import is spared. */
static bool check_new_version(struct registry_call *call, const struct registry_subject *subject,
			      const struct proposal *proposal)
{
	if (!proposal_require_validity(call, proposal) || !check_inheritance(call, subject))
		return false;
	return check_targets_are_live(call, proposal) && require_compatibility(call, proposal);
}

static void add_version(struct registry_call *call, struct proposal *proposal, struct placement p)
{
	const struct registry_subject *subject = registry_find_subject(call->view.state, call->subject);
	bool is_import = p.id >= 0;

	if (!check_mode(call, &p) || !check_room(call, subject) || !proposal_parse(call, proposal))
		return;
	if (!is_import && !check_new_version(call, subject, proposal))
		return;
	struct registry_content content = proposal->given;

	content.text = str_of(proposal->parsed);
	if (!choose_version(call, subject, &p) || !choose_id(call, proposal, &content, &p))
		return;
	remove_deleted_duplicates(call, subject, &p);
	records_put_version(call, p.version, p.id, &content, false);
	(void)snprintf(call->detail, sizeof call->detail, "version=%d,id=%d", p.version, p.id);
	respond_with_id(call, p.id, registry_guid_of(call->view.state, &content));
}

static bool is_placed_as_wanted(const struct registry_version *version, const struct placement *wanted)
{
	if (wanted->id >= 0 && wanted->id != version->schema->id)
		return false;
	return wanted->version == 0 || wanted->version == version->number;
}

/* Everybody may read an import, and with it all that it refers to. */
static bool refers_only_to_shared(const struct proposal *proposal)
{
	for (size_t i = 0; i < json_array_size(proposal->given.references); i++) {
		struct str subject = json_member_str(json_array_get(proposal->given.references, i), "subject");

		if (!subject.p || !subject_is_shared(subject.p))
			return false;
	}
	return true;
}

static bool authorize_new_version(struct registry_call *call, const struct proposal *proposal)
{
	const struct registry_subject *subject = registry_find_subject(call->view.state, call->subject);

	if (strcmp(proposal->given.type, "PROTOBUF") != 0 || !subject_is_import(call->subject))
		return call_authorize(call, ACL_WRITE, call->subject);
	if (refers_only_to_shared(proposal) &&
	    registry_allows_own_import(&call->caller, call->view.state, subject, call->subject))
		return true;
	if (call_authorize(call, ACL_WRITE, call->subject))
		return true;
	return registry_call_fail(call, REGISTRY_FORBIDDEN,
				  "Access denied. A producer may add an import, or change one that only its own topics "
				  "use, if it refers only to shared subjects. Otherwise the user needs %s on the topic "
				  "'%.*s', and no Deny.",
				  acl_operation_name((int)call->lacked_operation), call->lacked_topic.len,
				  call->lacked_topic.p);
}

void route_register_schema(struct registry_call *call)
{
	const struct registry_version *found;
	struct placement wanted;
	struct proposal proposal;

	/* Serializers register what they use each time they start. If it exists, that is only a lookup. */
	if (!registry_allows(&call->caller, ACL_READ, call->subject) && !call_authorize(call, ACL_WRITE, call->subject))
		return;
	if (!read_placement(call, &wanted))
		return;
	if (proposal_read(call, &proposal) && find_in_subject(call, &proposal, false, &found)) {
		if (found && is_placed_as_wanted(found, &wanted))
			respond_with_id(call, found->schema->id, found->schema->guid);
		else if (authorize_new_version(call, &proposal))
			add_version(call, &proposal, wanted);
	}
	proposal_release(&proposal);
}
