/* role_session.c - see role_session.h. */
#include "auth/iam/role_session.h"

#include "auth/encoding.h"
#include "base/minmax.h"
#include "wire/mp.h"

#define FORMAT 1
#define CLAIMS_FIELDS 8

void role_session_encode(const struct role_session *session, struct buf *claims)
{
	mp_put_array(claims, CLAIMS_FIELDS);
	mp_put_int(claims, FORMAT);
	mp_put_str(claims, session->role_id);
	mp_put_str(claims, session->key_id);
	mp_put_str(claims, session->principal);
	mp_put_int(claims, session->issue_day);
	mp_put_int(claims, session->expires_ms);
	mp_put_bytes(claims, session->attributes);
	mp_put_bytes(claims, session->policy);
}

bool role_session_decode(struct bytes claims, struct role_session *ret)
{
	struct mp_reader r = mp_open(claims);

	if (claims.len > ROLE_SESSION_CLAIMS_MAX || mp_array(&r) != CLAIMS_FIELDS || mp_int(&r) != FORMAT)
		return false;
	ret->claims = claims;
	ret->role_id = mp_str(&r);
	ret->key_id = mp_str(&r);
	ret->principal = mp_str(&r);
	ret->issue_day = mp_int(&r);
	ret->expires_ms = mp_int(&r);
	ret->attributes = mp_bin(&r);
	ret->policy = mp_bin(&r);
	return mp_end(&r) && ret->role_id.len > 0 && ret->key_id.len > 0 && ret->principal.len > 0 &&
	       ret->principal.len <= AUTH_NAME_MAX && ret->issue_day > 0 && ret->expires_ms > 0;
}

void role_session_derive_secret(const struct crypto *crypto, struct str role_secret, struct bytes claims,
				char ret[ROLE_SESSION_SECRET_BYTES])
{
	uint8_t mac[DIGEST_BYTES_MAX];

	crypto->hmac(DIGEST_SHA256, bytes_of_str(role_secret), claims, mac);
	hex_encode((struct bytes){ mac, ROLE_SESSION_SECRET_BYTES / 2 }, ret);
}

enum policy_decision role_session_decide(const struct role_session *session, struct bytes role_policy,
					 struct policy_context x, struct str action, struct str resource)
{
	x.attributes[1] = session->attributes;
	enum policy_decision of_role = policy_decide(role_policy, &x, action, resource);

	return session->policy.len < 0 ? of_role :
	       policy_intersect(of_role, policy_decide(session->policy, &x, action, resource));
}

/* Seals a signing key, or opens a sealed one. */
static void apply_mask(const struct crypto *crypto, const uint8_t *role_key, struct bytes claims, int64_t day,
		       struct str region, uint8_t *key)
{
	uint8_t mask[DIGEST_BYTES_MAX];
	struct buf label;

	buf_init(&label, INT32_MAX);
	mp_put_bytes(&label, claims);
	mp_put_int(&label, day);
	mp_put_str(&label, region);
	crypto->hmac(DIGEST_SHA256, (struct bytes){ role_key, AWS_SIGNING_KEY_BYTES }, bytes_of_buf(&label), mask);
	buf_release(&label);
	for (int i = 0; i < AWS_SIGNING_KEY_BYTES; i++)
		key[i] ^= mask[i];
}

void role_token_encode(const struct crypto *crypto, const uint8_t *role_key, struct bytes claims,
		       const struct signing_keys *keys, struct buf *token)
{
	struct buf plain;

	buf_init(&plain, ROLE_SESSION_TOKEN_MAX);
	mp_put_array(&plain, 3);
	mp_put_bytes(&plain, claims);
	mp_put_str(&plain, keys->regions);
	mp_put_bytes(&plain, keys->keys);
	token->bad |= plain.bad;
	size_t at = plain.len - (size_t)keys->keys.len;

	for (int64_t day = keys->first_day; !plain.bad && at < plain.len; day++)
		for (struct str rest = keys->regions; rest.len > 0; at += AWS_SIGNING_KEY_BYTES)
			apply_mask(crypto, role_key, claims, day, str_next_field(&rest, ','), plain.p + at);
	base64_append(token, BASE64_URL, bytes_of_buf(&plain));
	buf_release(&plain);
}

bool role_token_decode(struct str token, struct role_token *ret)
{
	int32_t len = token.len > 0 ? base64_decode(BASE64_URL, token, ret->room, sizeof ret->room) : -1;
	struct mp_reader r = mp_of(ret->room, (size_t)max(len, 0));

	if (mp_array(&r) != 3 || !role_session_decode(mp_bin(&r), &ret->session))
		return false;
	ret->sealed.first_day = ret->session.issue_day - 1;
	ret->sealed.regions = mp_str(&r);
	ret->sealed.keys = mp_bin(&r);
	return mp_end(&r);
}

bool role_token_open_key(const struct crypto *crypto, const struct role_token *token, const struct signing_keys *role,
			 int64_t day, struct str region, uint8_t ret[AWS_SIGNING_KEY_BYTES])
{
	const uint8_t *role_key = signing_keys_find(role, token->session.issue_day, STR(ROLE_KEY_REGION));
	const uint8_t *sealed = signing_keys_find(&token->sealed, day, region);

	if (!role_key || !sealed)
		return false;
	memcpy(ret, sealed, AWS_SIGNING_KEY_BYTES);
	apply_mask(crypto, role_key, token->session.claims, day, region, ret);
	return true;
}
