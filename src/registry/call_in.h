/* call_in.h - what the handlers of routes share. A function that returns false or NULL has set the call's outcome. */
#ifndef REGISTRY_CALL_IN_H
#define REGISTRY_CALL_IN_H

#include "auth/json.h"
#include "registry/call.h"

#define VERSION_LATEST (-1)

struct registry_route {
	const char *method;
	const char *path;		/* $ stands for a subject, and # for a version, an id or a GUID */
	void (*handle)(struct registry_call *call);
	enum registry_freshness freshness;
	const char *action;
};

/* ---- routes.c ---- */

/* Sets the route and what the path names. */
bool call_route(struct registry_call *call, const char *method, struct str path);

/* ---- call.c ---- */

/* Percent-decoded, in the call's arena. NULL, without an outcome: it is not UTF-8 without a 0. */
const char *call_decode(struct registry_call *call, struct str encoded);
/* These two set no outcome either. */
const char *call_parameter(struct registry_call *call, const char *name);
bool call_flag(struct registry_call *call, const char *name);
/* Takes over the value. */
void call_respond(struct registry_call *call, json_t *value);
/* For a response with REGISTRY_FORBIDDEN. It copies the name, and sets no outcome. */
void call_note_lack(struct registry_call *call, enum acl_operation operation, struct str topic);
bool call_authorize(struct registry_call *call, enum acl_operation operation, const char *subject);
/* The path's version, which may be VERSION_LATEST. */
bool call_read_version(struct registry_call *call, int32_t *ret);
struct registry_subject *call_find_subject(struct registry_call *call, bool with_deleted);
struct registry_version *call_find_version(struct registry_call *call, bool with_deleted);
/* Clients send null, false and empty values for what they do not use. */
bool call_has_value(json_t *value);
/* The first of the names, which end with NULL, whose member is not empty. It sets no outcome. */
const char *call_find_member(const json_t *object, const char *const *names);

struct call_result {
	bool is_done;
	const char *text;		/* the result, or the reason for the refusal */
	bool is_exhausted;		/* that reason is a lack of memory or time */
};

/* False, without an outcome: it has not been asked for. */
bool call_find_result(const struct registry_call *call, const char *key, struct call_result *ret);
/* Takes over the payload. Returns false. */
bool call_ask(struct registry_call *call, const char *key, enum schema_operation operation, json_t *payload);

/* ---- records.c: each adds records to the call's batch ---- */

void records_put_version(struct registry_call *call, int32_t number, int32_t id,
			 const struct registry_content *content, bool is_deleted);
void records_remove_version(struct registry_call *call, const struct registry_version *version);
void records_delete_subject(struct registry_call *call, int32_t last_version);
/* Of the call's subject, or the global one. It takes over the value; NULL removes the setting. */
void records_put_setting(struct registry_call *call, enum registry_setting_kind kind, json_t *value);
void records_put_ledger(struct registry_call *call);

/* ---- definitions.c: schemas as moldau-schema takes them ---- */

/* The schema in the request's body. */
struct proposal {
	struct registry_content given;
	uint64_t given_hash;		/* of that text, as a schema's text_hash */
	char key[24];			/* of its results: a hash of all that they depend on */
	bool normalizes;
	const char *parsed;		/* NULL until proposal_parse() */
	uint64_t parsed_hash;		/* 0 until that, or proposal_hash_parsed() */
	const char *defect;		/* why it can only be looked up or imported, or NULL */
};

/* The caller releases it in any case. */
bool proposal_read(struct registry_call *call, struct proposal *ret);
void proposal_release(struct proposal *proposal);
bool proposal_parse(struct registry_call *call, struct proposal *proposal);
/* This and proposal_get_fingerprint() parse only what the state's digests lack. */
bool proposal_hash_parsed(struct registry_call *call, struct proposal *proposal);
/* Refuses a flaw (schema/protocol.h), unless a setting allows it or the subject's latest version has it too. */
bool proposal_require_validity(struct registry_call *call, const struct proposal *proposal);
bool proposal_get_fingerprint(struct registry_call *call, struct proposal *proposal, bool normalizes, uint64_t *ret);
/* The version that a reference names, or NULL. It sets no outcome. */
struct registry_version *definition_find_target(const struct registry_state *state, const json_t *reference);
/* Sets one of the schema's fingerprints. */
bool definition_parse_stored(struct registry_call *call, struct registry_schema *schema, bool normalizes);
/* A new JSON string, in the format that the query names. */
json_t *definition_format(struct registry_call *call, const struct registry_schema *schema);
/* Appends the reasons why the reader cannot read what the other schema has written. */
bool proposal_check(struct registry_call *call, const struct proposal *proposal, const struct registry_version *old,
		    bool is_reader, json_t *reasons);

/* ---- settings.c ---- */

struct compatibility_level {
	const char *name;
	bool is_backward, is_forward, is_transitive;
};

enum validation { VALIDATE_NOTHING, VALIDATE_BY_DEFAULT, VALIDATE_STRICTLY };	/* validateNewSchemas */

/* Of a subject, or the global one. NULL, without an outcome: it is not set. */
const struct registry_setting *settings_find(const struct registry_call *call, const char *subject,
					     enum registry_setting_kind kind);
/* Those in force for the call's subject. */
const struct compatibility_level *settings_level(const struct registry_call *call);
bool settings_normalize(const struct registry_call *call);
enum validation settings_validation(const struct registry_call *call);
bool settings_is_importing(const struct registry_call *call);
bool settings_allow_change(struct registry_call *call);
/* Refuses a new version to which another registry would apply a setting that this one does not have. */
bool settings_are_supported(struct registry_call *call);
/* The name of such a setting in a stored configuration, or NULL. It sets no outcome. */
const char *settings_find_unsupported(const json_t *config);
/* Checks the settings of a request, and copies them to a configuration in the form in which it is stored. */
bool settings_update_config(struct registry_call *call, json_t *given, json_t *config);
const char *settings_parse_mode(struct registry_call *call, struct str name);
void route_get_config(struct registry_call *call);
void route_put_config(struct registry_call *call);
void route_delete_config(struct registry_call *call);
void route_get_mode(struct registry_call *call);
void route_put_mode(struct registry_call *call);
void route_delete_mode(struct registry_call *call);

/* ---- reads.c ---- */

/* Adds the members that describe a schema. It takes over the text. */
void call_describe_content(json_t *object, const struct registry_content *content, json_t *text);
/* Adds nothing for a zero one. */
void call_describe_guid(json_t *object, const struct uuid *guid);
/* A new object with the subject, the version, the id and the schema. */
json_t *call_describe_version(struct registry_call *call, const struct registry_version *version);
void route_list_subjects(struct registry_call *call);
void route_list_versions(struct registry_call *call);
void route_list_schemas(struct registry_call *call);
void route_list_referrers(struct registry_call *call);
void route_get_version(struct registry_call *call);
void route_get_version_text(struct registry_call *call);
void route_get_schema(struct registry_call *call);
void route_get_schema_by_guid(struct registry_call *call);
void route_get_schema_text(struct registry_call *call);
void route_list_subjects_of_schema(struct registry_call *call);
void route_list_versions_of_schema(struct registry_call *call);

/* ---- registration.c ---- */

bool call_check_state_has_room(struct registry_call *call);
/* What another registry would copy from the latest version to the next, or NULL. subject may be NULL. */
const char *registry_find_inheritance(const struct registry_subject *subject);
void route_register_schema(struct registry_call *call);
void route_look_up_schema(struct registry_call *call);
void route_test_compatibility(struct registry_call *call);

/* ---- deletion.c ---- */

/* A schema that refers to the version, or NULL. with_deleted: also one whose versions are all soft-deleted. */
const struct registry_schema *registry_find_referrer(const struct registry_version *version, bool with_deleted);
bool registry_schema_is_live(const struct registry_schema *schema);
void route_delete_subject(struct registry_call *call);
void route_delete_version(struct registry_call *call);

/* ---- takeover.c ---- */

void route_get_takeover(struct registry_call *call);
void route_take_over(struct registry_call *call);

#endif
