/* iam.c - see iam.h. */
#include "auth/iam/iam.h"

#include "auth/date.h"
#include "auth/encoding.h"
#include "auth/json.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/text.h"

#define ACTION "kafka-cluster:Connect"
#define MESSAGE_MAX 16384		/* bytes; session tokens take a few thousand */
#define CLOCK_SKEW_S 300
#define EXPIRES_MAX_S 43200		/* AWS's signers use 900 */
#define MALFORMED "the IAM login is malformed"

/* All before P_SIGNATURE are signed. */
enum parameter { P_ACTION, P_ALGORITHM, P_CREDENTIAL, P_DATE, P_EXPIRES, P_TOKEN, P_HEADERS, P_SIGNATURE, P_N };

static const char *const parameter_names[P_N] = {
	"Action", "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-Security-Token",
	"X-Amz-SignedHeaders", "X-Amz-Signature",
};

struct presigned {
	struct str host;
	struct str values[P_N];		/* decoded; null: absent */
};

static void set_parameter(struct presigned *p, struct str name, struct str value)
{
	for (int i = 0; i < P_N; i++)
		if (str_is_nocase(name, parameter_names[i]))
			p->values[i] = value;
}

/* Other parameters are skipped: the signers add User-Agent after they have signed. */
static bool parse_url(char *url, int32_t len, struct presigned *ret)
{
	struct str query = { url, len };

	if (!str_skip_prefix(&query, "https://"))
		return false;
	struct str location = str_next_field(&query, '?');

	ret->host = str_next_field(&location, '/');
	while (query.len > 0) {
		struct str value = str_next_field(&query, '&');
		struct str name = str_next_field(&value, '=');

		if (value.len >= 0)
			set_parameter(ret, name, percent_decode(value, url + (value.p - url)));
	}
	return location.len <= 0;
}

static bool parse_json(json_t *object, struct presigned *ret)
{
	for (void *it = json_object_iter(object); it; it = json_object_iter_next(object, it))
		set_parameter(ret, str_of(json_object_iter_key(it)),
			      str_of(json_string_value(json_object_iter_value(it))));
	ret->host = json_member_str(object, "host");
	return str_is(json_member_str(object, "version"), IAM_PROTOCOL_VERSION);
}

static bool compute_signature(const struct crypto *crypto, const struct presigned *p, const uint8_t *signing_key,
			      const struct aws_scope *scope, char *ret)
{
	const struct aws_field host = { STR("host"), p->host };
	struct aws_field query[P_SIGNATURE];
	struct aws_request request = {
		.method = "GET",
		.path = STR("/"),
		.query = query,
		.headers = &host,
		.headers_n = 1,
		.signed_headers = "host",
		.payload_hash = AWS_EMPTY_PAYLOAD,
	};

	for (int i = 0; i < P_SIGNATURE; i++)
		if (p->values[i].len >= 0)
			query[request.query_n++] = (struct aws_field){ str_of(parameter_names[i]), p->values[i] };
	return aws_signature_by_key(crypto, signing_key, scope, &request, ret);
}

static bool same_secret(struct str a, struct str b)
{
	return a.len <= 0 ? b.len <= 0 : a.len == b.len && secret_eq(a.p, b.p, (size_t)a.len);
}

static const struct access_key *find_key_or_role(const struct auth_state *state, struct str id, struct str token,
						 struct role_token *ret_token)
{
	const struct access_key *key = auth_find_access_key(state, id);

	if (key)
		return key->is_role ? NULL : key;
	if (!role_token_decode(token, ret_token) || !str_eq(ret_token->session.key_id, id))
		return NULL;
	key = auth_find_access_key(state, ret_token->session.role_id);
	return key && key->is_role ? key : NULL;
}

static bool find_signing_key(const struct crypto *crypto, const struct access_key *key, const struct role_token *token,
			     const struct aws_scope *scope, uint8_t *ret)
{
	int64_t day = date_parse_compact(scope->date) / DATE_DAY_S;

	if (key->is_role)
		return role_token_open_key(crypto, token, &key->signing, day, scope->region, ret);
	if (key->secret.len > 0) {
		aws_signing_key(crypto, key->secret, scope, ret);
		return true;
	}
	const uint8_t *derived = signing_keys_find(&key->signing, day, scope->region);

	if (derived)
		memcpy(ret, derived, AWS_SIGNING_KEY_BYTES);
	return derived != NULL;
}

static const char *verify_presigned(const struct crypto *crypto, const struct auth_state *state,
				    const struct presigned *p, int64_t now_ms, struct iam_login *ret)
{
	struct str scope = p->values[P_CREDENTIAL];
	struct str id = str_next_field(&scope, '/'), day = str_next_field(&scope, '/');
	struct str region = str_next_field(&scope, '/');
	int64_t signed_s = date_parse_compact(p->values[P_DATE]), now_s = now_ms / 1000, expires_s;
	struct text t = text_open(ret->key_id, sizeof ret->key_id);
	const struct aws_scope signed_for = { p->values[P_DATE], region, STR(IAM_SERVICE) };
	uint8_t signing_key[AWS_SIGNING_KEY_BYTES];
	char expected[AWS_SIGNATURE_BYTES];

	if (id.len <= 0 || signed_s < 0 || p->host.len <= 0 || !str_eq(day, (struct str){ p->values[P_DATE].p, 8 }) ||
	    !str_is(p->values[P_ALGORITHM], AWS_ALGORITHM) || !str_is(p->values[P_HEADERS], "host") ||
	    !conf_parse_int(p->values[P_EXPIRES], &expires_s) || expires_s < 1 || expires_s > EXPIRES_MAX_S)
		return MALFORMED;
	text_str(&t, id);
	if (!str_is(scope, IAM_SERVICE "/aws4_request") || !str_is(p->values[P_ACTION], ACTION))
		return "the signature is not for " ACTION;
	if (now_s < signed_s - CLOCK_SKEW_S || now_s > signed_s + expires_s + CLOCK_SKEW_S)
		return "the signature has expired or is not valid yet";
	const struct access_key *key = find_key_or_role(state, id, p->values[P_TOKEN], &ret->token);

	if (!key)
		return "the access key or role is unknown, or its policy does not allow " ACTION;
	if (!find_signing_key(crypto, key, &ret->token, &signed_for, signing_key))
		return "the signature is not for the cluster's region, or the control plane has been "
		       "unreachable for a week";
	if (!compute_signature(crypto, p, signing_key, &signed_for, expected) ||
	    !same_secret(str_of(expected), p->values[P_SIGNATURE]) ||
	    (!key->is_role && !same_secret(key->session_token, p->values[P_TOKEN])))
		return "wrong signature or session token";
	int64_t expires_ms = key->is_role ? ret->token.session.expires_ms : key->expires_ms;

	if (expires_ms != 0 && now_ms >= expires_ms)
		return "the access key has expired";
	ret->key = key;
	return NULL;
}

const char *iam_verify(const struct crypto *crypto, const struct auth_state *state, enum iam_form form,
		       struct str message, int64_t now_ms, struct iam_login *ret)
{
	struct presigned p = { .host = STR_NULL };
	json_t *object = NULL;
	char *url = NULL;
	bool parsed;

	*ret = (struct iam_login){ 0 };
	if (message.len <= 0 || message.len > MESSAGE_MAX)
		return MALFORMED;
	for (int i = 0; i < P_N; i++)
		p.values[i] = STR_NULL;
	if (form == IAM_JSON) {
		object = json_parse_object(message, NULL);
		parsed = parse_json(object, &p);
	} else {
		url = mem_alloc((size_t)message.len);
		parsed = parse_url(url, base64_decode(BASE64_URL, message, (uint8_t *)url, (size_t)message.len), &p);
	}
	const char *why = parsed ? verify_presigned(crypto, state, &p, now_ms, ret) : MALFORMED;

	json_decref(object);
	mem_free(url);
	return why;
}

static void set_member(json_t *object, const char *name, struct str value)
{
	char lower[32] = "";

	for (size_t i = 0; name[i]; i++)
		lower[i] = ascii_lower(name[i]);
	if (value.len >= 0)
		json_object_set_new(object, lower, json_stringn(value.p, (size_t)value.len));
}

void iam_sign(const struct crypto *crypto, const struct access_key *key, struct str host, struct str region,
	      struct str date, struct buf *out)
{
	char credential[AUTH_NAME_MAX], signature[AWS_SIGNATURE_BYTES];
	struct text t = text_open(credential, sizeof credential);
	const struct aws_scope scope = { date, region, STR(IAM_SERVICE) };
	uint8_t signing_key[AWS_SIGNING_KEY_BYTES];
	json_t *object = json_object();

	text_str(&t, key->id);
	text_add(&t, "/");
	text_put(&t, date.p, 8);
	text_add(&t, "/");
	text_str(&t, region);
	text_add(&t, "/" IAM_SERVICE "/aws4_request");
	struct presigned p = { host, { STR(ACTION), STR(AWS_ALGORITHM), str_of(credential), date, STR("900"),
				       key->session_token, STR("host"), STR_NULL } };

	aws_signing_key(crypto, key->secret, &scope, signing_key);
	compute_signature(crypto, &p, signing_key, &scope, signature);
	p.values[P_SIGNATURE] = str_of(signature);
	set_member(object, "version", STR(IAM_PROTOCOL_VERSION));
	set_member(object, "host", host);
	set_member(object, "user-agent", STR("moldau"));
	for (int i = 0; i < P_N; i++)
		set_member(object, parameter_names[i], p.values[i]);
	json_put(out, object, JSON_COMPACT);
	json_decref(object);
}
