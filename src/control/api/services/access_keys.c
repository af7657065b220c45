/* access_keys.c - creates, lists, changes and revokes access keys. These calls are Moldau's own. */
#include <string.h>

#include "auth/iam/policy.h"
#include "control/api/credential_routes.h"
#include "control/security/keys.h"
#include "control/store/records.h"

#define KEYS_MAX 500			/* with the largest policies, they still fit one batch of a quorum */
#define LIFETIME_S_MAX (INT64_C(3650) * 86400)

const struct shape create_access_key_shape[] = {
	{ "name", SHAPE_STRING, .required = true, .min = 1, .max = 64 },
	{ "policy", SHAPE_TEXT, .required = true, .max = POLICY_JSON_MAX },
	{ "lifetimeSeconds", SHAPE_INTEGER, .min = 1, .max = LIFETIME_S_MAX },
	{ "tags", SHAPE_TAGS, .required = false },
	{ 0 },
};

const struct shape put_policy_shape[] = { { "policy", SHAPE_TEXT, .required = true, .max = POLICY_JSON_MAX }, { 0 } };

static json_t *render_key(const struct control *control, const char *id)
{
	const json_t *key = json_object_get(store_records(control->store, STORE_KEYS), id);
	int64_t expires_ms = key_get_expires_ms(key);

	return json_pack("{s:s, s:o, s:O, s:o*, s:s, s:O*, s:O*}", "accessKeyId", id,
			 "arn", keys_format_principal(control, id), "creationTime", key_get_creation_time(key),
			 "expirationTime", expires_ms ? record_time(expires_ms) : NULL,
			 "status", keys_find_secret(control->store, id) ? "ACTIVE" : "EXPIRED",
			 "policy", key_json_policy(key), "tags", key_get_tags(key));
}

bool access_keys_check_name(struct call *call, const char *name)
{
	return name[strspn(name, IAM_NAME_CHARS)] == 0 ||
	       call_fail(call, API_BAD_REQUEST, "name", "name may contain letters, digits and +=,.@_-");
}

/* Expired keys stay listed until their place is needed. False: all are in use. */
static bool make_room_for_key(struct control *control)
{
	json_t *keys = store_records(control->store, STORE_KEYS), *key;
	const char *id;

	if (json_object_size(keys) < KEYS_MAX)
		return true;
	json_object_foreach(keys, id, key)
		if (!keys_find_secret(control->store, id)) {
			keys_revoke(control, id);
			return true;
		}
	return false;
}

void handle_create_access_key(struct call *call)
{
	const char *name = record_text(call->input, "name"), *policy = record_text(call->input, "policy");
	int64_t lifetime_s = record_int(call->input, "lifetimeSeconds");
	struct control *control = call->control;

	if (!access_keys_check_name(call, name) || !call_check_policy(call, "policy", policy, POLICY_OF_IDENTITY))
		return;
	if (!make_room_for_key(control)) {
		call_fail(call, API_BAD_REQUEST, NULL, "There can be at most %d access keys. Revoke one first.",
			  KEYS_MAX);
	} else {
		int64_t expires_ms = lifetime_s ? clock_os()->wall_ms(clock_os()) + lifetime_s * 1000 : 0;
		const char *id = keys_create(control, STORE_KEYS, json_pack(
			"{s:s, s:s, s:I, s:O*}", "name", name, "policy", policy, "expiresMs", (json_int_t)expires_ms,
			"tags", record_get(call->input, "tags")));
		json_t *out = render_key(control, id);

		json_object_set_new(out, "secretAccessKey", json_string(keys_find_secret(control->store, id)));
		call_note_resource(call, id);
		call_respond(call, out);
	}
}

void handle_list_access_keys(struct call *call)
{
	json_t *items = json_object(), *key;
	const char *id;

	json_object_foreach(store_records(call->control->store, STORE_KEYS), id, key)
		json_object_set_new(items, id, render_key(call->control, id));
	call_respond_with_page(call, "accessKeys", items);
}

static json_t *resolve_key(struct call *call)
{
	json_t *key = json_object_get(store_records(call->control->store, STORE_KEYS), call->resource);

	if (!key)
		call_fail(call, API_NOT_FOUND, "accessKeyId", "The access key %.100s does not exist.", call->resource);
	return key;
}

void handle_put_key_policy(struct call *call)
{
	json_t *key = resolve_key(call);

	if (key && key_get_root(key)) {
		call_fail(call, API_BAD_REQUEST, "accessKeyId", "The root key has no policy. Create another key.");
	} else if (key && call_check_policy(call, "policy", record_text(call->input, "policy"), POLICY_OF_IDENTITY)) {
		key_put_policy(key, json_incref(record_get(call->input, "policy")));
		keys_save(call->control, call->resource);
		call_respond(call, render_key(call->control, call->resource));
	}
}

void handle_delete_access_key(struct call *call)
{
	if (!resolve_key(call))
		return;
	json_t *out = render_key(call->control, call->resource);

	json_object_set_new(out, "status", json_string("REVOKED"));
	keys_revoke(call->control, call->resource);
	call_respond(call, out);
}
