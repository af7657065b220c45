/*
 * fuzz_auth.c - everything in src/auth that parses foreign bytes. The first byte selects the parser; SASL messages of
 * one exchange are separated by line feeds. No input of the corpus has a valid credential, so no login may succeed.
 */
#include "auth/audit_line.h"
#include "auth/date.h"
#include "auth/encoding.h"
#include "auth/cache.h"
#include "auth/initial_users.h"
#include "auth/principal_map.h"
#include "auth/iam/role_session.h"
#include "auth/json.h"
#include "auth/sasl/oidc.h"
#include "auth/sasl/sasl_client.h"
#include "auth/sasl/sasl_server.h"
#include "base/assert.h"
#include "os/crypto/crypto_os.h"

#define ROOM ((size_t)1 << 20)
#define NOW_MS INT64_C(1795343452000)	/* the corpus' IAM signatures are of this moment */

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* The real function would take all of the time. */
static void cheap_pbkdf2(enum digest d, struct bytes password, struct bytes salt, int32_t iterations, uint8_t *ret)
{
	(void)iterations;
	crypto_os()->hmac(d, password, salt, ret);
}

/* Takes a signature of one byte, so that the claims are parsed too. */
static bool lenient_verify(enum signature_scheme scheme, enum digest d, const struct public_key *key, struct bytes data,
			   struct bytes signature)
{
	return crypto_os()->verify(scheme, d, key, data, signature) || signature.len == 1;
}

static void fuzz_server(const struct crypto *crypto, enum sasl_mechanism mechanism, struct str input, struct buf *out)
{
	struct auth_user user = { STR("user"), .credentials = { { 4096, bytes_of_str(STR("salt")), { 1 }, { 2 } } } };
	struct access_key key = { STR("AKID"), STR("unguessed"), STR("arn"), STR_NULL, .policy = { NULL, 0 } };
	const struct auth_state state = { .users = (const struct auth_user *[]){ &user }, .users_n = 1,
					  .keys = (const struct access_key *[]){ &key }, .keys_n = 1 };
	const struct authorizer authorizer = { &state, .cluster_arn = STR("arn") };
	const struct listener_security listener = {
		.mechanisms[SASL_AWS_MSK_IAM] = true,
		.jwt = { STR("issuer"), STR("a,b"), "sub", 30 },
		.groups_claim = "groups",
		.principal_prefix = "",
	};
	struct jwks *keys = jwks_parse(STR("{\"keys\":[{\"kty\":\"EC\",\"x\":\"AQ\",\"y\":\"AQ\"},"
					   "{\"kty\":\"RSA\",\"kid\":\"k\",\"n\":\"AQ\",\"e\":\"AQAB\"}]}"));
	static const struct security_settings settings;
	const struct sasl_context context = { crypto, &authorizer, &listener, keys, NOW_MS, .settings = &settings };
	enum sasl_result result = SASL_CONTINUE;
	struct sasl_server s;

	sasl_server_init(&s, crypto, mechanism);
	while (result == SASL_CONTINUE && input.len >= 0)
		result = sasl_server_step(&s, &context, str_next_field(&input, '\n'), out);
	if (result == SASL_HASH_PASSWORD) {
		sasl_server_hash_password(&s);
		result = sasl_server_finish_password(&s);
	}
	must(result != SASL_SUCCESS || s.kind == IDENTITY_TOKEN);
	must(result != SASL_FAILURE || s.why);
	sasl_server_release(&s);
	jwks_free(keys);
}

static void fuzz_client(const struct crypto *crypto, struct str input, struct buf *out)
{
	const struct sasl_credential credential = { crypto, SASL_SCRAM_SHA_256, STR("user"), .secret = STR("secret") };
	struct sasl_client *c = sasl_client_begin(&credential, out);
	int err = E_AGAIN;

	while (err == E_AGAIN && input.len >= 0)
		err = sasl_client_step(c, bytes_of_str(str_next_field(&input, '\n')), out);
	must(err != OK);
	sasl_client_free(c);
}

static void evaluate_policy(struct bytes compiled)
{
	const struct ip_address source = { { 0 } };
	struct buf attributes;

	buf_init(&attributes, ROOM);
	policy_add_attribute(&attributes, "aws:", "username", STR("t"));
	policy_add_attribute(&attributes, "aws:", "PrincipalArn", STR("arn:aws:iam::1:user/t"));
	struct policy_context x = { { bytes_of_buf(&attributes) }, &source, .now_ms = NOW_MS };
	const struct str action = STR("kafka-cluster:ReadData"), topic = STR("arn:aws:kafka:r:a:topic/c/u/t");
	bool allowed = policy_decide(compiled, &x, action, topic) == POLICY_ALLOWS;

	/* Otherwise a cluster would lack the signing keys of a key that may connect to it. */
	x = (struct policy_context){ { bytes_of_buf(&attributes) }, .optimistic = true };
	must(!allowed || policy_decide(compiled, &x, action, topic) == POLICY_ALLOWS);
	must(!allowed || policy_names_action(compiled, action));
	buf_release(&attributes);
}

/* The input is the token before its encoding. */
static void fuzz_session_token(const struct crypto *crypto, struct str input, struct buf *out)
{
	static const uint8_t role_key[AWS_SIGNING_KEY_BYTES];
	static struct role_token token;
	uint8_t key[AWS_SIGNING_KEY_BYTES];

	base64_append(out, BASE64_URL, bytes_of_str(input));
	if (!role_token_decode(str_of_bytes(bytes_of_buf(out)), &token))
		return;
	const struct signing_keys role = { 100, STR(ROLE_KEY_REGION), { role_key, sizeof role_key } };

	(void)role_token_open_key(crypto, &token, &role, 100, STR("r"), key);
	(void)role_session_decide(&token.session, token.session.policy, (struct policy_context){ .now_ms = NOW_MS },
				  STR("kafka-cluster:Connect"), STR("arn"));
}

static void fuzz_node(struct str input, struct buf *out)
{
	struct auth_cache cache = { 0 };
	struct str path = str_next_field(&input, '\n');

	auth_state_free(auth_state_load(bytes_of_str(input)));
	int err = auth_cache_apply(&cache, (struct auth_origin){ .path = path }, bytes_of_str(input));

	auth_cache_encode(&cache, out);
	struct auth_state *state = auth_state_load(bytes_of_buf(out));

	must(state && (err == OK || state->acls_n + state->users_n + state->quotas_n + state->keys_n == 0));
	if (input.len > 0)
		evaluate_policy(bytes_of_str(input));
	auth_cache_begin_changes(&cache);
	must(auth_cache_apply(&cache, (struct auth_origin){ .path = path }, BYTES_NULL) == OK);
	must(auth_state_update(state, bytes_of_buf(&cache.changes)));
	must(!cache.has_snapshot || state->acls_n + state->users_n + state->quotas_n + state->keys_n == 0);
	auth_state_free(state);
	auth_cache_release(&cache);
}

static void fuzz_settings(struct str input, struct buf *out)
{
	char why[200];
	struct principal_map *rules = principal_map_compile(input, why, sizeof why);
	char value[AUDIT_VALUE_MAX + 1];
	struct network network;
	struct str name;
	struct jaas jaas;

	(void)principal_map_apply(rules, STR("CN=a,OU=b"), STR("URI:a\nDNS:b\n"), out);
	principal_map_free(rules);
	(void)jaas_parse(input, &jaas);
	jaas_release(&jaas);
	(void)initial_users_parse(input, &(struct initial_users){ .n = 0 });
	jwks_free(jwks_parse(input));
	(void)network_parse(input, &network);
	must(date_parse(input) >= -1 && date_parse_compact(input) >= -1);
	while (audit_line_next(&input, &name, value))
		must(strlen(value) <= AUDIT_VALUE_MAX);
}

/* The input is a provider's response: a discovery document, or the claims of a token. */
static void fuzz_provider(struct str input, struct buf *out)
{
	char why[200];
	json_t *discovery = oidc_parse_discovery(input, "https://a", why, sizeof why);
	json_t *claims = json_parse_object(input, NULL);

	must(!discovery || oidc_is_secure_url(json_member_str(discovery, "jwks_uri").p));
	oidc_describe_refusal(400, claims, why, sizeof why);
	(void)oidc_check_id_token(claims, "a", json_object_get(claims, "trusted"), "n");
	(void)oidc_display_name(claims);
	if (oidc_read_groups(claims, "realm.roles", out))
		must(out->len == 0 || out->p[out->len - 1] == 0);
	oidc_add_attributes("https://a", claims, out);
	json_decref(discovery);
	json_decref(claims);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct crypto crypto = *crypto_os();
	char why[200];
	struct buf out;

	if (n == 0 || n > ROOM / 2)
		return 0;
	struct str input = { (const char *)p + 1, (int32_t)n - 1 };

	crypto.pbkdf2 = cheap_pbkdf2;
	crypto.verify = lenient_verify;
	buf_init(&out, ROOM);
	if (p[0] >= '0' && p[0] < '0' + SASL_MECHANISM_N)
		fuzz_server(&crypto, (enum sasl_mechanism)(p[0] - '0'), input, &out);
	else if (p[0] == 'c')
		fuzz_client(&crypto, input, &out);
	else if (p[0] == 'n')
		fuzz_node(input, &out);
	else if (p[0] == 'o')
		fuzz_provider(input, &out);
	else if (p[0] == 't')
		fuzz_session_token(&crypto, input, &out);
	else if (p[0] != 'p' && p[0] != 'r')
		fuzz_settings(input, &out);
	else if (policy_compile(input, p[0] == 'p' ? POLICY_OF_IDENTITY : POLICY_OF_RESOURCE, &out, why,
				sizeof why) == OK)
		evaluate_policy(bytes_of_buf(&out));
	buf_release(&out);
	return 0;
}
