/*
 * roles.c - roles, and the OpenID Connect providers that they can trust. These calls are Moldau's own.
 *
 * The record of a provider is { arn, url, audiences, keySet, client, creationTime }. With keySet, STS accepts its
 * tokens. With client, people sign in to the console through it. No response contains the client's secret.
 */
#include <string.h>

#include "auth/sasl/jwt.h"
#include "auth/sasl/oidc.h"
#include "base/strings.h"
#include "control/api/credential_routes.h"
#include "control/security/keys.h"
#include "control/security/people.h"
#include "control/store/records.h"

#define ROLES_MAX 200			/* with the largest policies, they and the keys fit one batch of a quorum */
#define SESSION_S_DEFAULT 3600
#define SESSION_S_MAX 43200		/* as in AWS */
#define PROVIDERS_MAX 20
#define AUDIENCES_MAX 10
#define KEY_SET_BYTES_MAX 65536
#define PROVIDER_ID_CHARS 20

const struct shape create_role_shape[] = {
	{ "name", SHAPE_STRING, .required = true, .min = 1, .max = 64 },
	{ "policy", SHAPE_TEXT, .required = true, .max = POLICY_JSON_MAX },
	{ "trustPolicy", SHAPE_TEXT, .required = true, .max = POLICY_JSON_MAX },
	{ "maxSessionSeconds", SHAPE_INTEGER, .min = 1, .max = SESSION_S_MAX },
	{ "tags", SHAPE_TAGS, .required = false },
	{ 0 },
};

static const struct shape client_shape[] = {
	{ "id", SHAPE_STRING, .required = true, .min = 1, .max = 255 },
	{ "secret", SHAPE_STRING, .required = true, .min = 1, .max = 1024 },
	{ "consoleUrl", SHAPE_STRING, .required = true, .min = 1, .max = 255 },
	{ "groupsClaim", SHAPE_STRING, .min = 1, .max = 128 },
	{ "scope", SHAPE_STRING, .min = 1, .max = 512 },
	{ "trustedAudiences", SHAPE_STRINGS, .max = AUDIENCES_MAX },
	{ "trustedCertificates", SHAPE_TEXT, .min = 1, .max = 32768 },
	{ 0 },
};

const struct shape put_provider_shape[] = {
	{ "url", SHAPE_STRING, .required = true, .min = 1, .max = 255 },
	{ "audiences", SHAPE_STRINGS, .min = 1, .max = AUDIENCES_MAX },
	{ "keySet", SHAPE_TEXT, .max = KEY_SET_BYTES_MAX },
	{ "client", SHAPE_OBJECT, .members = client_shape },
	{ 0 },
};

static json_t *render_role(const struct control *control, const char *id)
{
	json_t *out = json_copy(keys_find_record(control, id));

	key_drop_secret(out);
	json_object_del(out, "format");
	json_object_set_new(out, "arn", keys_format_principal(control, id));
	return out;
}

void handle_create_role(struct call *call)
{
	const char *name = record_text(call->input, "name");
	struct control *control = call->control;

	if (keys_find_role(control, name)) {
		call_fail(call, API_CONFLICT, "name", "A role named %s already exists.", name);
	} else if (json_object_size(store_records(control->store, STORE_ROLES)) >= ROLES_MAX) {
		call_fail(call, API_BAD_REQUEST, NULL, "There can be at most %d roles. Delete one first.", ROLES_MAX);
	} else if (access_keys_check_name(call, name) &&
		   call_check_policy(call, "policy", record_text(call->input, "policy"), POLICY_OF_IDENTITY) &&
		   call_check_policy(call, "trustPolicy", record_text(call->input, "trustPolicy"),
				     POLICY_OF_RESOURCE)) {
		json_t *role = json_pack("{s:i}", "maxSessionSeconds", SESSION_S_DEFAULT);

		json_object_update(role, call->input);
		call_respond(call, render_role(control, keys_create(control, STORE_ROLES, role)));
	}
}

void handle_list_roles(struct call *call)
{
	json_t *items = json_object(), *role;
	const char *id;

	json_object_foreach(store_records(call->control->store, STORE_ROLES), id, role)
		json_object_set_new(items, key_get_name(role), render_role(call->control, id));
	call_respond_with_page(call, "roles", items);
}

static const char *resolve_role(struct call *call)
{
	const char *id = keys_find_role(call->control, call->resource);

	if (!id)
		call_fail(call, API_NOT_FOUND, "name", "The role %.100s does not exist.", call->resource);
	return id;
}

static void replace_policy(struct call *call, int (*put)(json_t *role, json_t *policy), enum policy_kind kind)
{
	const char *id = resolve_role(call);

	if (!id || !call_check_policy(call, "policy", record_text(call->input, "policy"), kind))
		return;
	json_t *role = keys_find_record(call->control, id), *policy = record_get(call->input, "policy");

	/* A new trust policy ends people's sessions (people.h), which a repeated command must not do. */
	if (kind != POLICY_OF_RESOURCE || !json_equal(policy, key_json_trust_policy(role)))
		put(role, json_incref(policy));
	keys_save(call->control, id);
	call_respond(call, render_role(call->control, id));
}

void handle_put_role_policy(struct call *call)
{
	replace_policy(call, key_put_policy, POLICY_OF_IDENTITY);
}

void handle_put_trust_policy(struct call *call)
{
	replace_policy(call, key_put_trust_policy, POLICY_OF_RESOURCE);
}

void handle_delete_role(struct call *call)
{
	const char *id = resolve_role(call);

	if (!id)
		return;
	call_respond(call, render_role(call->control, id));
	keys_revoke(call->control, id);
}

/* ---- providers ---- */

/* Copies the id of the provider with this URL, or makes a new one. Returns its record, or NULL. */
static json_t *find_provider(const struct control *control, const char *url, char ret_id[PROVIDER_ID_CHARS + 1])
{
	const char *id;
	json_t *provider;

	json_object_foreach(store_records(control->store, STORE_PROVIDERS), id, provider) {
		if (strcmp(provider_get_url(provider), url) != 0 || strlen(id) != PROVIDER_ID_CHARS)
			continue;
		memcpy(ret_id, id, PROVIDER_ID_CHARS + 1);
		return provider;
	}
	record_random_text(ret_id, PROVIDER_ID_CHARS);
	return NULL;
}

static json_t *render_provider(const struct control *control, const json_t *provider)
{
	json_t *client = json_copy(provider_get_client(provider));
	json_t *roles = client ? people_list_possible_roles(control, provider) : NULL;

	json_object_del(client, "secret");
	return json_pack("{s:O, s:O, s:O, s:o*, s:o*, s:O}", "arn", provider_json_arn(provider), "url",
			 provider_json_url(provider), "audiences", provider_get_audiences(provider), "client", client,
			 "signInRoles", roles, "creationTime", provider_get_creation_time(provider));
}

static bool check_key_set(struct call *call)
{
	struct jwks *keys = jwks_parse(str_of(provider_get_key_set(call->input)));

	if (!keys)
		return call_fail(call, API_BAD_REQUEST, "keySet",
				 "keySet must be a JSON Web Key Set with an RSA or EC signing key.");
	jwks_free(keys);
	return provider_get_audiences(call->input) ||
	       call_fail(call, API_BAD_REQUEST, "audiences", "keySet needs audiences.");
}

/* As a browser writes it in the header Origin, with which it is compared. */
static bool is_origin(const char *url)
{
	if (!oidc_is_secure_url(url) || strpbrk(oidc_issuer_name(url), "/?@ABCDEFGHIJKLMNOPQRSTUVWXYZ"))
		return false;
	return !str_has_suffix(str_of(url), str_has_prefix(str_of(url), STR("https:")) ? STR(":443") : STR(":80"));
}

/* With two providers, one of them could have a code sent to it that the other has issued (RFC 9700, 4.4). */
static bool check_client(struct call *call)
{
	const json_t *present = people_find_provider(call->control, NULL);

	if (!is_origin(provider_get_console_url(call->input)))
		return call_fail(call, API_BAD_REQUEST, "consoleUrl",
				 "The console's URL must be https://HOST or https://HOST:PORT, in lower case, without "
				 "a path and without the default port. Only a loopback address may have http://.");
	if (present && strcmp(provider_get_url(present), provider_get_url(call->input)) != 0)
		return call_fail(call, API_CONFLICT, "client",
				 "People already sign in with %s. The console has one provider; delete that first.",
				 provider_get_url(present));
	return true;
}

static bool check_provider(struct call *call)
{
	const char *fault = oidc_check_issuer(provider_get_url(call->input));
	bool has_client = provider_get_client(call->input) != NULL;

	if (fault)
		return call_fail(call, API_BAD_REQUEST, "url", "url %s", fault);
	if ((!has_client || provider_json_key_set(call->input)) && !check_key_set(call))
		return false;
	return !has_client || check_client(call);
}

/*
 * A new record. What the request leaves out stays as it is: a new secret must not put the default back for the claim
 * that decides who gets in.
 */
static json_t *merge_provider(const json_t *present, json_t *input)
{
	json_t *provider = present ? json_deep_copy(present) : json_pack("{s:[]}", "audiences");

	if (provider_get_client(input) && !provider_get_client(provider))
		provider_put_client(provider, json_pack("{s:s}", "groupsClaim", "groups"));
	json_object_update_recursive(provider, input);
	return provider;
}

/* For a provider that exists, this is how its keys and its client's secret are rotated. */
void handle_put_provider(struct call *call)
{
	const char *url = provider_get_url(call->input);
	struct control *control = call->control;
	char id[PROVIDER_ID_CHARS + 1];
	json_t *present = find_provider(control, url, id);

	if (!check_provider(call))
		return;
	if (!present && json_object_size(store_records(control->store, STORE_PROVIDERS)) >= PROVIDERS_MAX) {
		call_fail(call, API_BAD_REQUEST, NULL, "There can be at most %d providers. Remove one first.",
			  PROVIDERS_MAX);
		return;
	}
	json_t *provider = merge_provider(present, call->input);

	if (provider_get_client(provider) &&
	    oidc_lists(provider_get_audiences(provider), provider_get_client_id(provider))) {
		call_fail(call, API_BAD_REQUEST, "audiences",
			  "The console's client id cannot be an audience for STS, whose sessions outlast the token.");
		json_decref(provider);
		return;
	}
	json_t *arn = json_sprintf("arn:aws:iam::%s:oidc-provider/%s", control->account_id, oidc_issuer_name(url));

	json_object_update_new(provider, json_pack("{s:o, s:o}", "arn", arn, "creationTime", record_now()));
	store_put(control->store, STORE_PROVIDERS, id, provider);
	call_note_resource(call, json_string_value(arn));
	call_respond(call, render_provider(control, provider));
	json_decref(provider);
}

void handle_list_providers(struct call *call)
{
	json_t *items = json_object(), *provider;
	const char *id;

	json_object_foreach(store_records(call->control->store, STORE_PROVIDERS), id, provider)
		json_object_set_new(items, id, render_provider(call->control, provider));
	call_respond_with_page(call, "identityProviders", items);
}

void handle_delete_provider(struct call *call)
{
	char id[PROVIDER_ID_CHARS + 1];
	const json_t *provider = find_provider(call->control, call->resource, id);

	if (!provider) {
		call_fail(call, API_NOT_FOUND, "url", "The provider %.300s does not exist.", call->resource);
		return;
	}
	call_respond(call, render_provider(call->control, provider));
	store_delete(call->control->store, STORE_PROVIDERS, id);
}
