/* sasl_server.c - see sasl_server.h. */
#include "auth/sasl/sasl_server.h"

#include "auth/iam/iam.h"
#include "auth/reader_key.h"
#include "auth/sasl/oidc.h"
#include "base/strings.h"

#define PASSWORD_MAX 4096		/* bytes */
#define REQUEST_ID_BYTES 16

void sasl_server_init(struct sasl_server *s, const struct crypto *crypto, enum sasl_mechanism mechanism)
{
	*s = (struct sasl_server){ .mechanism = mechanism };
	buf_init(&s->name, AUTH_NAME_MAX);
	buf_init(&s->access_key, AUTH_NAME_MAX);
	buf_init(&s->role_session, ROLE_SESSION_TOKEN_MAX);
	buf_init(&s->groups, GROUPS_BYTES_MAX);
	buf_init(&s->password, PASSWORD_MAX);
	scram_init(&s->scram, crypto, mechanism == SASL_SCRAM_SHA_512 ? DIGEST_SHA512 : DIGEST_SHA256);
}

void sasl_server_release(struct sasl_server *s)
{
	if (s->password.len > 0)
		explicit_bzero(s->password.p, s->password.len);
	buf_release(&s->name);
	buf_release(&s->access_key);
	buf_release(&s->role_session);
	buf_release(&s->groups);
	buf_release(&s->password);
	scram_release(&s->scram);
}

static enum sasl_result conclude(struct sasl_server *s, enum identity_kind kind, const char *why)
{
	s->kind = kind;
	s->why = why;
	return why ? SASL_FAILURE : SASL_SUCCESS;
}

static enum sasl_result fail(struct sasl_server *s, const char *why)
{
	return conclude(s, IDENTITY_ANONYMOUS, why);
}

static const struct auth_user *find_user(const struct sasl_server *s, const struct sasl_context *x)
{
	return auth_find_user(x->authorizer->state, str_of_bytes(bytes_of_buf(&s->name)));
}

/* Copies the user's credential for the exchange's digest. The decoy is always made, so that timing tells nothing. */
static void take_credential(struct sasl_server *s, const struct sasl_context *x, const struct auth_user *user)
{
	const struct auth_state *state = x->authorizer->state;
	enum scram_mechanism m = s->scram.digest == DIGEST_SHA512 ? SCRAM_SHA_512 : SCRAM_SHA_256;

	s->credential = decoy_make(x->crypto, &state->decoys[m - 1], state->broker_key, s->scram.digest,
				   bytes_of_buf(&s->name), s->salt);
	s->known = user && user->credentials[m - 1].iterations > 0;
	if (!s->known)
		return;
	s->credential = user->credentials[m - 1];
	s->credential.salt.p = memcpy(s->salt, s->credential.salt.p, (size_t)s->credential.salt.len);
	s->user_created = user->origin.created;
}

/* ---- SCRAM ---- */

static bool is_reader(const struct sasl_server *s)
{
	return reader_is_user(str_of_bytes(bytes_of_buf(&s->name)));
}

static enum sasl_result step_scram(struct sasl_server *s, const struct sasl_context *x, struct str message,
				   struct buf *out)
{
	struct bytes broker_key = x->authorizer->state->broker_key;
	bool broker = s->mechanism == SASL_BROKER;

	if (s->challenged) {
		const char *why = scram_server_finish(&s->scram, &s->credential, message, out);

		if (!s->known)
			why = broker ? "this broker has no broker key yet" : "no such user for this mechanism";
		return conclude(s, !broker ? IDENTITY_STORED_USER : is_reader(s) ? IDENTITY_READER : IDENTITY_BROKER,
				why);
	}
	const char *why = scram_server_read_first(&s->scram, message, &s->name);
	const struct auth_user *user = why || broker ? NULL : find_user(s, x);

	if (why)
		return fail(s, why);
	take_credential(s, x, user);
	if (broker && broker_key.len > 0) {
		char reader_key[READER_KEY_BYTES];

		reader_key_format(x->crypto, broker_key, str_of_bytes(bytes_of_buf(&s->name)), reader_key);
		scram_derive_keys(x->crypto, DIGEST_SHA256, is_reader(s) ? (const uint8_t *)reader_key : broker_key.p,
				  &s->credential);
		s->known = true;
	}
	scram_server_write_first(&s->scram, &s->credential, out);
	s->challenged = true;
	return SASL_CONTINUE;
}

/* ---- PLAIN [RFC 4616] ---- */

/* Compares hashes, so that the time does not depend on either length. */
static enum sasl_result check_static_user(struct sasl_server *s, const struct sasl_context *x, struct str user)
{
	struct str expected = jaas_value(&x->listener->plain_users, "user_", user);
	uint8_t given[DIGEST_BYTES_MAX], wanted[DIGEST_BYTES_MAX];

	x->crypto->hash(DIGEST_SHA256, bytes_of_buf(&s->password), given);
	x->crypto->hash(DIGEST_SHA256, bytes_of_str(expected.len < 0 ? STR("") : expected), wanted);
	bool same = secret_eq(given, wanted, (size_t)digest_bytes(DIGEST_SHA256));

	return conclude(s, IDENTITY_STATIC_USER, expected.len < 0 ? "no such user" : same ? NULL : "wrong password");
}

static enum sasl_result step_plain(struct sasl_server *s, const struct sasl_context *x, struct str message)
{
	struct str authzid = str_next_field(&message, 0), name = str_next_field(&message, 0);
	struct str password = str_next_field(&message, 0);

	buf_put_str(&s->name, name);
	buf_put_str(&s->password, password);
	if (name.len <= 0 || password.len <= 0 || message.len >= 0 || s->name.bad || s->password.bad)
		return fail(s, "the PLAIN message is malformed");
	if (authzid.len > 0 && !str_eq(authzid, name))
		return fail(s, "the authorization id differs from the user name");
	if (x->listener->has_plain_users)
		return check_static_user(s, x, name);
	const struct auth_user *user = find_user(s, x);
	bool sha512 = !user || user->credentials[SCRAM_SHA_512 - 1].iterations > 0;

	s->scram.digest = sha512 ? DIGEST_SHA512 : DIGEST_SHA256;
	take_credential(s, x, user);
	return SASL_HASH_PASSWORD;
}

void sasl_server_hash_password(struct sasl_server *s)
{
	struct scram_credential given = scram_make_credential(s->scram.crypto, s->scram.digest,
							      bytes_of_buf(&s->password), s->credential.salt,
							      s->credential.iterations);

	s->password_matches = secret_eq(given.stored_key, s->credential.stored_key,
					(size_t)digest_bytes(s->scram.digest));
}

enum sasl_result sasl_server_finish_password(struct sasl_server *s)
{
	return conclude(s, IDENTITY_STORED_USER, !s->known ? "no such user" : s->password_matches ? NULL :
			"wrong password");
}

/* ---- IAM ---- */

static enum sasl_result check_iam(struct sasl_server *s, const struct sasl_context *x, enum iam_form form,
				  struct str message)
{
	struct iam_login login;
	const char *why = iam_verify(x->crypto, x->authorizer->state, form, message, x->now_ms, &login);

	if (why) {
		buf_put_str(&s->name, str_of(login.key_id));
		return fail(s, why);
	}
	const struct role_session *session = login.key->is_role ? &login.token.session : NULL;
	const struct identity who = {
		.kind = IDENTITY_ACCESS_KEY, .access_key = login.key->id, .address = x->address,
		.role_session = session ? session->claims : BYTES_NULL,
	};

	buf_put_str(&s->name, session ? session->principal : login.key->principal);
	buf_put_str(&s->access_key, who.access_key);
	buf_put_str(&s->role_session, str_of_bytes(who.role_session));
	s->expires_ms = session ? session->expires_ms : login.key->expires_ms;
	return conclude(s, IDENTITY_ACCESS_KEY, authorizer_allows_connect(x->authorizer, &who) ? NULL :
			"the key's policy does not allow kafka-cluster:Connect");
}

/* AWS's client rejects a response with any other member. */
static enum sasl_result step_iam(struct sasl_server *s, const struct sasl_context *x, struct str message,
				 struct buf *out)
{
	uint8_t id[REQUEST_ID_BYTES];
	char hex[2 * REQUEST_ID_BYTES + 1];

	if (check_iam(s, x, IAM_JSON, message) != SASL_SUCCESS)
		return SASL_FAILURE;
	x->crypto->random(id, sizeof id);
	hex_encode((struct bytes){ id, sizeof id }, hex);
	buf_put_str(out, STR("{\"version\":\"" IAM_PROTOCOL_VERSION "\",\"request-id\":\""));
	buf_put_str(out, str_of(hex));
	buf_put_str(out, STR("\"}"));
	return SASL_SUCCESS;
}

/* ---- OAUTHBEARER [RFC 7628] ---- */

/* n,[a=AUTHZID],^Aauth=Bearer TOKEN^A[KEY=VALUE^A ...]^A; extensions are ignored. Null: malformed. */
static struct str find_bearer_token(struct str message, struct str *ret_authzid)
{
	struct str header = str_next_field(&message, 1);
	struct str binding = str_next_field(&header, ',');

	*ret_authzid = str_next_field(&header, ',');
	if ((!str_is(binding, "n") && !str_is(binding, "y")) || header.len != 0 ||
	    (ret_authzid->len > 0 && !str_skip_prefix(ret_authzid, "a=")))
		return STR_NULL;
	while (message.len > 0) {
		struct str value = str_next_field(&message, 1);

		if (str_skip_prefix(&value, "auth="))
			return str_is_nocase(str_next_field(&value, ' '), "bearer") ? conf_trim(value) : STR_NULL;
	}
	return STR_NULL;
}

static const char *take_claims(struct sasl_server *s, const struct sasl_context *x, const struct jwt *jwt,
			       struct str authzid)
{
	const struct listener_security *l = x->listener;

	buf_put_str(&s->name, str_of(l->principal_prefix));
	buf_put_str(&s->name, jwt->subject);
	s->expires_ms = jwt->expires_ms + l->jwt.skew_s * 1000;
	s->has_groups = oidc_read_groups(jwt->claims, l->groups_claim, &s->groups);
	if (s->name.bad)
		return "the token's subject is too long";
	if (s->groups.bad)
		return "the names of the token's groups are longer than 32 KiB together";
	if (authzid.len > 0 && !str_eq(authzid, jwt->subject))
		return "the authorization id differs from the token's subject";
	return security_settings_check_token(x->settings, l, x->authorizer->state,
					     str_of_bytes(bytes_of_buf(&s->name)));
}

struct str sasl_server_groups(const struct sasl_server *s)
{
	if (!s->has_groups)
		return STR_NULL;
	return s->groups.len > 0 ? str_of_bytes(bytes_of_buf(&s->groups)) : STR("");
}

static enum sasl_result step_oauthbearer(struct sasl_server *s, const struct sasl_context *x, struct str message)
{
	struct str authzid, token = find_bearer_token(message, &authzid);

	if (token.len <= 0)
		return fail(s, "the OAUTHBEARER message is malformed");
	if (x->listener->mechanisms[SASL_AWS_MSK_IAM] && !memchr(token.p, '.', (size_t)token.len))
		return check_iam(s, x, IAM_URL, token);
	if (!x->jwks)
		return fail(s, "the listener has no JSON Web Key Set");
	struct jwt jwt;
	const char *why = jwt_validate(x->crypto, x->jwks, &x->listener->jwt, token, x->now_ms, &jwt);

	s->needs_newer_keys = why == jwt_unknown_key;
	if (!why)
		why = take_claims(s, x, &jwt, authzid);
	json_decref(jwt.claims);
	return conclude(s, IDENTITY_TOKEN, why);
}

enum sasl_result sasl_server_step(struct sasl_server *s, const struct sasl_context *x, struct str message,
				  struct buf *out)
{
	switch (s->mechanism) {
	case SASL_PLAIN:
		return step_plain(s, x, message);
	case SASL_SCRAM_SHA_256:
	case SASL_SCRAM_SHA_512:
	case SASL_BROKER:
		return step_scram(s, x, message, out);
	case SASL_OAUTHBEARER:
		return step_oauthbearer(s, x, message);
	case SASL_AWS_MSK_IAM:
		return step_iam(s, x, message, out);
	case SASL_MECHANISM_N:
		break;
	}
	return fail(s, "unknown mechanism");
}
