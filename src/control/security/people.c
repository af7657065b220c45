/* people.c - see people.h. The record of a key is { person, role, principal, attributes, expiresMs }. */
#include "control/security/people.h"

#include <stdio.h>

#include "auth/sasl/oidc.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "control/security/caller.h"
#include "control/security/keys.h"
#include "control/store/records.h"

#define NAME_BYTES 200
#define ATTRIBUTES_MAX ((size_t)4 << 20)
#define KEYS_KEPT 4096			/* then those that have ended are forgotten */

static int64_t wall_ms(void)
{
	return clock_os()->wall_ms(clock_os());
}

json_t *people_find_provider(const struct control *control, const char **ret_id)
{
	const char *id;
	json_t *provider;

	json_object_foreach(store_records(control->store, STORE_PROVIDERS), id, provider) {
		if (!provider_get_client(provider))
			continue;
		if (ret_id)
			*ret_id = id;
		return provider;
	}
	return NULL;
}

/* The name ends the session's ARN. With a slash in it, a person could choose what a pattern for ARNs matches. */
static json_t *format_name(json_t *claims)
{
	char name[NAME_BYTES];

	snprintf(name, sizeof name, "%s", oidc_display_name(claims));
	for (char *p = name; *p; p++)
		if ((unsigned char)*p < ' ' || *p == '/')
			*p = '_';
	return record_string(name);
}

static bool is_trusted(const struct caller *caller, const json_t *federated, const json_t *role, const json_t *arn,
		       struct bytes attributes)
{
	const struct caller_request request = { "sts:" WEB_IDENTITY_ACTION, json_string_value(arn), attributes };

	return caller_decide_as(caller, json_string_value(federated), &request, key_get_trust_policy(role)) ==
	       POLICY_ALLOWS;
}

/*
 * A role that trusts the provider whatever the claims are was written for STS, which accepts only certain audiences.
 * Here it would go to everybody whom the provider knows, and for Google that is the whole world. The session's name is
 * no claim, and many providers let people choose it.
 */
static bool needs_claims(const struct caller *caller, const json_t *federated, const json_t *role, const json_t *arn,
			 const char *name)
{
	struct buf attributes;

	buf_init(&attributes, ATTRIBUTES_MAX);
	policy_add_attribute(&attributes, "sts:", "RoleSessionName", str_of(name));
	bool trusts_anybody = is_trusted(caller, federated, role, arn, bytes_of_buf(&attributes));

	buf_release(&attributes);
	return !trusts_anybody;
}

static json_t *format_federated(const json_t *provider)
{
	return json_sprintf("Federated:%s", provider_get_arn(provider));
}

static json_t *list_roles(const struct control *control, const struct caller *caller, const json_t *provider,
			  const char *name, struct bytes attributes)
{
	json_t *federated = format_federated(provider), *roles = json_object(), *role;
	const char *id;

	json_object_foreach(store_records(control->store, STORE_ROLES), id, role) {
		json_t *arn = keys_format_principal(control, id);

		if (is_trusted(caller, federated, role, arn, attributes) &&
		    needs_claims(caller, federated, role, arn, name))
			json_object_set_new(roles, key_get_name(role),
					    json_pack("{s:s, s:O}", "id", id, "trustPolicy",
						      key_json_trust_policy(role)));
		json_decref(arn);
	}
	json_decref(federated);
	return roles;
}

/* Appends the condition keys that every sign-in has. */
static void add_sign_in_attributes(const json_t *provider, const char *name, struct buf *attributes)
{
	policy_add_attribute(attributes, oidc_issuer_name(provider_get_url(provider)), ":aud",
			     str_of(provider_get_client_id(provider)));
	policy_add_attribute(attributes, "sts:", "RoleSessionName", str_of(name));
}

json_t *people_list_possible_roles(const struct control *control, const json_t *provider)
{
	json_t *federated = format_federated(provider), *names = json_array(), *role;
	const struct caller anybody = { 0 };
	struct buf attributes;
	const char *id;

	buf_init(&attributes, ATTRIBUTES_MAX);
	add_sign_in_attributes(provider, "", &attributes);
	json_object_foreach(store_records(control->store, STORE_ROLES), id, role) {
		json_t *arn = keys_format_principal(control, id);
		const struct caller_request request = { "sts:" WEB_IDENTITY_ACTION, json_string_value(arn),
							bytes_of_buf(&attributes) };

		if (caller_could_be_allowed(json_string_value(federated), &request, key_get_trust_policy(role)) &&
		    needs_claims(&anybody, federated, role, arn, ""))
			json_array_append_new(names, json_string(key_get_name(role)));
		json_decref(arn);
	}
	buf_release(&attributes);
	json_decref(federated);
	return names;
}

json_t *people_admit(const struct control *control, const struct caller *caller, json_t *claims, int64_t expires_ms)
{
	const char *provider_id = NULL;
	const json_t *provider = people_find_provider(control, &provider_id);
	const char *client_id = provider_get_client_id(provider);
	json_t *name = format_name(claims);
	struct buf attributes;

	buf_init(&attributes, ATTRIBUTES_MAX);
	oidc_add_attributes(provider_get_url(provider), claims, &attributes);
	add_sign_in_attributes(provider, json_string_value(name), &attributes);
	/* The value that did not fit could be the one that a Deny names. */
	json_t *roles = attributes.bad ? json_object() :
			list_roles(control, caller, provider, json_string_value(name), bytes_of_buf(&attributes));

	buf_release(&attributes);
	return json_pack("{s:o, s:O, s:I, s:I, s:s, s:s, s:o}", "name", name, "subject", json_object_get(claims, "sub"),
			 "admittedMs", (json_int_t)wall_ms(),
			 "expiresMs", (json_int_t)expires_ms, "provider", provider_id, "clientId", client_id, "roles",
			 roles);
}

bool people_is_admitted(const struct control *control, const json_t *person)
{
	const json_t *provider =
		json_object_get(store_records(control->store, STORE_PROVIDERS), record_text(person, "provider"));

	if (!provider || wall_ms() >= record_int(person, "expiresMs"))
		return false;
	return strcmp(provider_get_client_id(provider), record_text(person, "clientId")) == 0;
}

/* granted: an entry of the person's roles, or NULL. Returns the role's record if PEOPLE-1 holds. */
static const json_t *find_role(const struct control *control, const json_t *person, const json_t *granted)
{
	const json_t *role = json_object_get(store_records(control->store, STORE_ROLES), record_text(granted, "id"));

	if (!role || !people_is_admitted(control, person))
		return NULL;
	/* With a comparison of the texts, reverting a change would revive the sessions that it has ended. */
	return key_json_trust_policy(role) == record_get(granted, "trustPolicy") ? role : NULL;
}

static void forget_ended_keys(struct control *control)
{
	const char *key;
	json_t *record;
	void *next;

	json_object_foreach_safe(control->people, next, key, record)
		if (record_int(record, "expiresMs") <= wall_ms())
			json_object_del(control->people, key);
}

static json_t *format_attributes(const json_t *person, const char *role_id)
{
	json_t *user_id = json_sprintf("%s:%s", role_id, record_text(person, "subject"));
	char issued[24];
	struct buf attributes;

	snprintf(issued, sizeof issued, "%lld", (long long)(wall_ms() / 1000));
	buf_init(&attributes, ATTRIBUTES_MAX);
	policy_add_attribute(&attributes, "aws:", "userid", str_of(json_string_value(user_id)));
	policy_add_attribute(&attributes, "aws:", "TokenIssueTime", str_of(issued));
	json_t *encoded = json_stringn_nocheck((const char *)attributes.p, attributes.len);

	buf_release(&attributes);
	json_decref(user_id);
	return encoded;
}

bool people_begin_key(struct control *control, const json_t *person, const char *role_name,
		      char ret_key[PEOPLE_KEY_CHARS + 1])
{
	json_t *granted = json_object_get(record_get(person, "roles"), role_name);
	const json_t *role = find_role(control, person, granted);
	size_t prefix_len = strlen(ROLE_SESSION_KEY_PREFIX);

	if (!role)
		return false;
	/* It counts from the sign-in, or choosing the role again would extend it. */
	int64_t expires_ms = min(record_int(person, "expiresMs"),
				 record_int(person, "admittedMs") + key_get_max_session_seconds(role) * 1000);

	if (expires_ms <= wall_ms())
		return false;
	json_t *principal = json_sprintf("arn:aws:sts::%s:assumed-role/%s/%s", control->account_id, role_name,
					 record_text(person, "name"));

	if (!control->people)
		control->people = json_object();
	if (json_object_size(control->people) >= KEYS_KEPT)
		forget_ended_keys(control);
	memcpy(ret_key, ROLE_SESSION_KEY_PREFIX, prefix_len);
	record_random_text(ret_key + prefix_len, PEOPLE_KEY_CHARS - prefix_len);
	json_object_set_new(control->people, ret_key,
			    json_pack("{s:O, s:O, s:o, s:o, s:I}", "person", person, "role", granted,
				      "principal", principal,
				      "attributes", format_attributes(person, record_text(granted, "id")),
				      "expiresMs", (json_int_t)expires_ms));
	return true;
}

void people_end_key(struct control *control, const char *key)
{
	json_object_set_new(json_object_get(control->people, key), "expiresMs", json_integer(0));
}

bool people_find_session(const struct control *control, const char *key, struct role_session *ret)
{
	const json_t *record = json_object_get(control->people, key), *attributes = record_get(record, "attributes");

	if (!record || wall_ms() >= record_int(record, "expiresMs"))
		return false;
	if (!find_role(control, record_get(record, "person"), record_get(record, "role")))
		return false;
	*ret = (struct role_session){
		.role_id = str_of(record_text(record, "role.id")),
		.principal = str_of(record_text(record, "principal")),
		.attributes = { (const uint8_t *)json_string_value(attributes),
				(int32_t)json_string_length(attributes) },
		.policy = BYTES_NULL,
	};
	return true;
}

const char *people_find_principal(const struct control *control, const char *key)
{
	return json_string_value(record_get(json_object_get(control->people, key), "principal"));
}
