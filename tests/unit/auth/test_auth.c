/* test_auth.c - the library of src/auth: published vectors, and seeded comparisons with simple models. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "auth/admin/admin.h"
#include "auth/encoding.h"
#include "auth/iam/iam.h"
#include "auth/cache.h"
#include "auth/iam/policy.h"
#include "auth/principal_map.h"
#include "auth/sasl/sasl_server.h"
#include "base/rng.h"
#include "os/crypto/crypto_os.h"

#define ROOM ((size_t)1 << 20)
#define PICK(rng, list) ((list)[rng_next(rng) % (sizeof(list) / sizeof *(list))])

static struct str text_of(const struct buf *b)
{
	return (struct str){ (const char *)b->p, (int32_t)b->len };
}

static struct auth_state *load(const struct auth_cache *cache)
{
	struct buf snapshot;

	buf_init(&snapshot, ROOM);
	auth_cache_encode(cache, &snapshot);
	struct auth_state *state = auth_state_load(bytes_of_buf(&snapshot));

	buf_release(&snapshot);
	cr_assert_not_null(state);
	return state;
}

Test(auth, base64_round_trip)
{
	uint8_t data[40], back[40];
	struct rng rng;
	struct buf b;

	rng_init(&rng, 1);
	buf_init(&b, ROOM);
	base64_append(&b, BASE64_STANDARD, bytes_of_str(STR("fooba")));
	cr_assert(str_is(text_of(&b), "Zm9vYmE="));
	for (int round = 0; round < 1000; round++) {
		enum base64_alphabet alphabet = round % 2 ? BASE64_URL : BASE64_STANDARD;
		int32_t n = 1 + (int32_t)(rng_next(&rng) % sizeof data);

		for (int32_t i = 0; i < n; i++)
			data[i] = (uint8_t)rng_next(&rng);
		buf_reset(&b);
		base64_append(&b, alphabet, (struct bytes){ data, n });
		cr_assert_eq(base64_decode(alphabet, text_of(&b), back, (size_t)n), n);
		cr_assert_arr_eq(data, back, (size_t)n);
		cr_assert_eq(base64_decode(alphabet, text_of(&b), back, (size_t)n - 1), -1);
	}
	buf_release(&b);
}

/* The example of RFC 7677, section 3. */
Test(auth, scram_vector)
{
	const struct str nonce = STR("rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
	static const char *const finals[] = {
		"c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
		"p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
		"c=biws,r=rOprNGfwEbeRWgbNEkqO,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
		"c=eSws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
		"p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
	};
	uint8_t salt[16];

	cr_assert_eq(base64_decode(BASE64_STANDARD, STR("W22ZaJ0SNY7soEsUEjb6gQ=="), salt, sizeof salt), 16);
	struct scram_credential credential = scram_make_credential(crypto_os(), DIGEST_SHA256,
								   bytes_of_str(STR("pencil")),
								   (struct bytes){ salt, 16 }, 4096);

	for (size_t i = 0; i < sizeof finals / sizeof *finals; i++) {
		struct scram s;
		struct buf out;

		buf_init(&out, ROOM);
		scram_init(&s, crypto_os(), DIGEST_SHA256);
		cr_assert_null(scram_server_read_first(&s, STR("n,,n=user,r=rOprNGfwEbeRWgbNEkqO"), &out));
		buf_reset(&s.nonce);
		buf_put_str(&s.nonce, nonce);
		scram_server_write_first(&s, &credential, &out);
		buf_reset(&out);
		cr_assert_eq(scram_server_finish(&s, &credential, str_of(finals[i]), &out) == NULL, i == 0);
		cr_assert(i > 0 || str_is(text_of(&out), "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
		scram_release(&s);
		buf_release(&out);
	}
}

Test(auth, a_scram_client_bounds_the_iterations_that_a_broker_asks_for)
{
	static const int asked[] = { 4096, 16384, 16385, INT32_MAX, 4095, -1 };

	for (size_t i = 0; i < sizeof asked / sizeof *asked; i++) {
		char challenge[200];
		struct scram s;
		struct buf out;

		buf_init(&out, ROOM);
		scram_init(&s, crypto_os(), DIGEST_SHA256);
		s.iterations_max = SCRAM_ITERATIONS_MAX;
		scram_client_begin(&s, STR("user"), &out);
		snprintf(challenge, sizeof challenge, "r=%.*sx,s=c2FsdA==,i=%d", (int)s.nonce.len, s.nonce.p, asked[i]);
		const char *refusal = scram_client_prove(&s, bytes_of_str(STR("pencil")), false, str_of(challenge),
							 &out);

		cr_assert(i < 2 ? !refusal : refusal && strstr(refusal, "iterations"), "%d", asked[i]);
		scram_release(&s);
		buf_release(&out);
	}
}

/* A token of aws-msk-iam-sasl-signer-js 1.0.3 with made-up credentials, signed on 2026-11-22 at 10:30:52. */
Test(auth, iam_token_of_the_aws_signer)
{
	const struct str url = STR(
		"https://kafka.us-east-1.amazonaws.com/?Action=kafka-cluster%3AConnect&User-Agent=aws-msk-iam-sasl-"
		"signer-js%2F1.0.3&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=ASIDEXAMPLE000000002%2F20261122"
		"%2Fus-east-1%2Fkafka-cluster%2Faws4_request&X-Amz-Date=20261122T103052Z&X-Amz-Expires=900&X-Amz-"
		"Security-Token=DUMMY-TOKEN%2B%2F%3Dxyz&X-Amz-Signature=06444fd38203d086e9016e923e6bdfab92d8e32845d6376"
		"e4d83a9f2a5e3921d&X-Amz-SignedHeaders=host");
	struct access_key key = { STR("ASIDEXAMPLE000000002"), STR("dummy/second-secret"),
				  .session_token = STR("DUMMY-TOKEN+/=xyz") };
	const struct auth_state state = { .keys = (const struct access_key *[]){ &key }, .keys_n = 1 };
	const int64_t signed_ms = INT64_C(1795343452000);
	struct iam_login login;
	struct buf token;

	buf_init(&token, ROOM);
	base64_append(&token, BASE64_URL, bytes_of_str(url));
	for (int64_t s = -301; s <= 1201; s += 1) {
		const char *why = iam_verify(crypto_os(), &state, IAM_URL, text_of(&token), signed_ms + s * 1000,
					     &login);

		cr_assert_eq(why == NULL, s >= -300 && s <= 1200, "%lld: %s", (long long)s, why);
	}
	key.session_token = STR_NULL;
	cr_assert_not_null(iam_verify(crypto_os(), &state, IAM_URL, text_of(&token), signed_ms, &login));
	buf_release(&token);
}

static bool policy_allows(struct bytes policy, struct str action, struct str resource)
{
	return policy_decide(policy, &(struct policy_context){ 0 }, action, resource) == POLICY_ALLOWS;
}

Test(auth, policies)
{
	static const char *const refused[] = {
		"[]", "{}", "{\"Statement\":{\"Effect\":\"allow\",\"Action\":\"*\",\"Resource\":\"*\"}}",
		"{\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"*\",\"Resource\":\"*\",\"Condition\":[]}}",
		"{\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"*\",\"Resource\":\"arn:${aws:username}\"}}",
		"{\"Statement\":{\"Effect\":\"Deny\",\"Effect\":\"Allow\",\"Action\":\"*\",\"Resource\":\"*\"}}",
		"{\"Statement\":{\"Effect\":\"Allow\",\"Action\":[],\"Resource\":\"*\"}}",
		"{\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"*\",\"NotAction\":\"*\",\"Resource\":\"*\"}}",
	};
	const struct str json = STR("{\"Version\":\"2012-10-17\",\"Statement\":["
		"{\"Effect\":\"Allow\",\"Action\":[\"kafka-cluster:*topic\"],\"Resource\":\"arn:t/?/a*z\"},"
		"{\"Effect\":\"Deny\",\"NotAction\":\"kafka-cluster:Describe*\",\"NotResource\":[\"arn:t/1/*\"]}]}");
	struct buf compiled;
	char why[200];

	buf_init(&compiled, ROOM);
	cr_assert_eq(policy_compile(json, POLICY_OF_IDENTITY, &compiled, why, sizeof why), OK, "%s", why);
	struct bytes policy = bytes_of_buf(&compiled);

	cr_assert(policy_allows(policy, STR("kafka-cluster:CreateTopic"), STR("arn:t/1/azz")));
	cr_assert(policy_allows(policy, STR("kafka-cluster:DescribeTopic"), STR("arn:t/2/az")));
	cr_assert_not(policy_allows(policy, STR("kafka-cluster:CreateTopic"), STR("arn:t/2/az")));
	cr_assert_not(policy_allows(policy, STR("kafka-cluster:CreateTopic"), STR("arn:t/1/Az")));
	cr_assert_not(policy_allows(policy, STR("kafka-cluster:DescribeTopicDynamicConfiguration"), STR("arn:t/1/az")));
	for (policy.len--; policy.len > 0; policy.len--)
		cr_assert_not(policy_allows(policy, STR("kafka-cluster:CreateTopic"), STR("arn:t/1/azz")));
	for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
		cr_assert_eq(policy_compile(str_of(refused[i]), POLICY_OF_IDENTITY, &compiled, why, sizeof why), E_BAD,
			     "%s", refused[i]);
	buf_release(&compiled);
}

Test(auth, principal_mapping)
{
	static const char *const cases[][2] = {
		{ "CN=Duke,OU=ServiceUsers,O=Org,C=US", "duke" }, { "CN=duke,OU=SME,O=a/b", "DUKE@SME" },
		{ "cn=x,OU=ServiceUsers", NULL }, { "xCN=duke,OU=SME,O=a/b", NULL },
	};
	char why[200];
	struct principal_map *m = principal_map_compile(
		STR("RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L,\n RULE:CN=(.*?),OU=(.*?),O=a\\/b/$1@$2/U"), why,
		sizeof why);
	struct buf name;

	cr_assert_not_null(m, "%s", why);
	buf_init(&name, ROOM);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		buf_reset(&name);
		cr_assert_eq(principal_map_apply(m, str_of(cases[i][0]), STR(""), &name), cases[i][1] != NULL);
		cr_assert(!cases[i][1] || str_is(text_of(&name), cases[i][1]));
	}
	cr_assert_not(principal_map_apply(m, STR(""), STR("DNS:CN=a,OU=ServiceUsers\n"), &name));
	cr_assert_null(principal_map_compile(STR("DEFAULT RULE:a/b/"), why, sizeof why));
	cr_assert_null(principal_map_compile(STR("RULE:a/b"), why, sizeof why));
	principal_map_free(m);
	buf_release(&name);
}

Test(auth, jaas_values_survive_quoting)
{
	struct rng rng;

	rng_init(&rng, 2);
	for (int round = 0; round < 2000; round++) {
		char value[12] = "", text[100] = "a.Module  required x=1\n user_a = \"";
		size_t at = strlen(text);
		struct jaas j;

		for (size_t i = 0, n = rng_next(&rng) % sizeof value; i < n; i++) {
			value[i] = "a =;\"'\\"[rng_next(&rng) % 7];
			if (value[i] == '"' || value[i] == '\\')
				text[at++] = '\\';
			text[at++] = value[i];
		}
		memcpy(text + at, "\";", 3);
		cr_assert_null(jaas_parse(str_of(text), &j), "%s", text);
		cr_assert(str_is(jaas_value(&j, "user_", STR("a")), value));
		jaas_release(&j);
		cr_assert_not_null(jaas_parse((struct str){ text, (int32_t)(rng_next(&rng) % (at + 2)) }, &j));
		jaas_release(&j);
	}
}

/* ---- ACLs against a model ---- */

static const char *const names[] = { "a", "ab", "abc", "b", "*" };
static const char *const principals[] = { "User:x", "User:y", "User:*" };
static const char *const hosts[] = { "*", "10.0.0.1", "10.0.0.0/31", "10.0.0.2", "::ffff:a00:0/126" };
static const int8_t operations[] = { ACL_ALL, ACL_READ, ACL_WRITE, ACL_DESCRIBE, ACL_ALTER_CONFIGS,
				     ACL_DESCRIBE_CONFIGS };

/* For User:x at 10.0.0.1. */
static bool model_allows(const struct auth_state *s, int operation, const char *name, bool allow_if_no_acl)
{
	bool any = false, allowed = false;

	for (uint32_t i = 0; i < s->acls_n; i++) {
		const struct acl *a = s->acls[i];
		bool implied = a->permission == ACL_ALLOW &&
			       ((operation == ACL_DESCRIBE &&
				 (a->operation == ACL_READ || a->operation == ACL_WRITE)) ||
				(operation == ACL_DESCRIBE_CONFIGS && a->operation == ACL_ALTER_CONFIGS));

		if (a->resource != ACL_TOPIC || (a->pattern == ACL_LITERAL ?
						 !str_is(a->name, name) && !str_is(a->name, "*") :
						 strncmp(name, a->name.p, (size_t)a->name.len) != 0))
			continue;
		any = true;
		if (str_is(a->principal, "User:y") || str_is(a->host, "10.0.0.2") ||
		    (a->operation != ACL_ALL && a->operation != operation && !implied))
			continue;
		if (a->permission == ACL_DENY)
			return false;
		allowed = true;
	}
	return allowed || (!any && allow_if_no_acl);
}

/* They are the first of the shapes that the users have, in ascending order. */
static void check_decoy_shapes(const struct auth_state *state)
{
	const struct decoy_shapes *shapes = &state->decoys[0];
	bool is_used[DECOY_SHAPES_MAX] = { false };

	for (uint32_t u = 0; u < state->users_n; u++) {
		struct decoy_shape own = decoy_shape_of(&state->users[u]->credentials[0]);
		int at = 0;

		while (at < shapes->n && decoy_compare_shapes(&shapes->v[at], &own) < 0)
			at++;
		if (at == DECOY_SHAPES_MAX)
			continue;
		cr_assert(at < shapes->n && decoy_compare_shapes(&shapes->v[at], &own) == 0);
		is_used[at] = true;
	}
	for (int i = 0; i < shapes->n; i++)
		cr_assert(is_used[i]);
	cr_assert_eq(state->decoys[1].n, 0);
}

/* As a broker's process does. The changes must give the same state as a new snapshot. */
static struct auth_state *follow(struct auth_cache *cache, struct auth_state *state)
{
	struct auth_state *loaded = load(cache);

	if (!cache->has_snapshot) {
		auth_cache_begin_changes(cache);
		auth_state_free(state);
		return loaded;
	}
	cr_assert(auth_state_update(state, bytes_of_buf(&cache->changes)));
	auth_cache_count_publication(cache);
	cr_assert(state->acls_n == loaded->acls_n && state->users_n == loaded->users_n);
	cr_assert_eq(state->quotas_n, loaded->quotas_n);
	cr_assert_arr_eq(state->directory_versions, loaded->directory_versions, sizeof state->directory_versions);
	cr_assert_arr_eq(state->decoys, loaded->decoys, sizeof state->decoys);
	for (uint32_t i = 0; i < state->acls_n; i++)
		cr_assert_eq(auth_compare_acls(state->acls[i], loaded->acls[i]), 0);
	for (uint32_t i = 0; i < state->users_n; i++) {
		cr_assert(str_eq(state->users[i]->name, loaded->users[i]->name));
		cr_assert_eq(state->users[i]->credentials[0].iterations, loaded->users[i]->credentials[0].iterations);
	}
	check_decoy_shapes(state);
	auth_state_free(loaded);
	return state;
}

Test(auth_state, users_follow_their_changes_across_snapshots)
{
	struct auth_cache cache = { 0 };
	struct auth_state *state = NULL;
	struct rng rng;

	rng_init(&rng, 1);
	for (int step = 0; step < 2000; step++) {
		char name[] = { (char)('a' + rng_below(&rng, 20)), 0 }, path[AUTH_PATH_MAX];
		struct auth_user user = { .name = str_of(name) };
		bool is_deleted = rng_below(&rng, 3) == 0;
		struct buf value;

		user.credentials[0].iterations = SCRAM_ITERATIONS_MIN + (int32_t)rng_below(&rng, 30);
		user.credentials[0].salt = bytes_of_str(STR("salt"));
		buf_init(&value, ROOM);
		auth_encode_user(crypto_os(), &user, &value, path);
		cr_assert_eq(auth_cache_apply(&cache, (struct auth_origin){ .path = str_of(path) },
					      is_deleted ? BYTES_NULL : bytes_of_buf(&value)),
			     OK);
		buf_release(&value);
		if (rng_below(&rng, 3) == 0)
			continue;
		state = follow(&cache, state);
		cr_assert_eq(auth_find_user(state, user.name) == NULL, is_deleted);
	}
	auth_state_free(state);
	auth_cache_release(&cache);
}

static int publications_until_snapshot(int first_changes, int later_changes)
{
	struct auth_cache cache = { 0 };
	const struct auth_origin origin = { .path = STR("/acls/a") };
	int publications = 0;

	auth_cache_begin_changes(&cache);
	for (; cache.has_snapshot; publications++) {
		for (int i = 0; i < (publications == 0 ? first_changes : later_changes); i++)
			cr_assert_eq(auth_cache_apply(&cache, origin, BYTES_NULL), OK);
		auth_cache_count_publication(&cache);
	}
	auth_cache_release(&cache);
	return publications;
}

Test(auth_state, a_snapshot_is_due_when_many_changes_were_written)
{
	cr_expect_eq(publications_until_snapshot(1, 1), 512);
	cr_expect_eq(publications_until_snapshot(100, 100), 41);
	cr_expect_eq(publications_until_snapshot(4000, 1), 33);
}

Test(auth_state, acls_follow_many_changes_at_once)
{
	struct auth_cache cache = { 0 };
	struct auth_state *state = NULL;
	struct rng rng;

	rng_init(&rng, 1);
	for (int step = 0; step < 3 * AUTH_CHANGES_MAX; step++) {
		char name[] = { (char)('a' + rng_below(&rng, 26)), (char)('a' + rng_below(&rng, 2)), 0 };
		struct acl acl = { .resource = ACL_TOPIC, .pattern = ACL_LITERAL, .name = str_of(name),
				   .principal = STR("User:x"), .host = STR("*"), .operation = ACL_READ,
				   .permission = ACL_ALLOW };
		char path[AUTH_PATH_MAX];
		struct buf value;

		buf_init(&value, ROOM);
		auth_encode_acl(crypto_os(), &acl, &value, path);
		if (rng_below(&rng, 4) == 0)	/* another node with the same record */
			path[strlen(path) - 1] = '!';
		cr_assert_eq(auth_cache_apply(&cache, (struct auth_origin){ .path = str_of(path) },
					      rng_below(&rng, 2) ? BYTES_NULL : bytes_of_buf(&value)),
			     OK);
		buf_release(&value);
		if (rng_below(&rng, 25) == 0)
			state = follow(&cache, state);
	}
	cr_assert_gt(state->acls_n, 10);
	auth_state_free(state);
	auth_cache_release(&cache);
}

/* Runs a request, applies its batch as the quorum would, and returns the new state. */
static struct auth_state *commit(struct auth_cache *cache, struct auth_state *state, int16_t key, const void *request)
{
	union { struct create_acls_response created; struct delete_acls_response deleted; } response;
	struct arena arena;

	arena_init(&arena, 4096, ROOM);
	struct admin x = { state, crypto_os(), &arena, .acls = true };

	admin_decide(&x, key, request, &response);
	for (uint32_t i = 0; i < x.writes_n; i++) {
		const struct admin_write *w = &x.writes[i];
		uint32_t before = cache->n;

		cr_assert_eq(auth_cache_apply(cache, (struct auth_origin){ .path = w->path },
					      w->kind == ADMIN_DELETE ? BYTES_NULL : w->value),
			     OK);
		cr_assert_eq(cache->n, before + (w->kind == ADMIN_CREATE) - (w->kind == ADMIN_DELETE));
	}
	arena_release(&arena);
	return follow(cache, state);
}

static struct auth_state *change_at_random(struct rng *rng, struct auth_cache *cache, struct auth_state *state)
{
	struct create_acls_request_acl_creation c[2] = { {
		.resource_type = rng_next(rng) % 8 ? ACL_TOPIC : ACL_GROUP, .resource_name = str_of(PICK(rng, names)),
		.resource_pattern_type = rng_next(rng) % 2 ? ACL_LITERAL : ACL_PREFIXED,
		.principal = str_of(PICK(rng, principals)), .host = str_of(PICK(rng, hosts)),
		.operation = PICK(rng, operations), .permission_type = rng_next(rng) % 4 ? ACL_ALLOW : ACL_DENY,
	} };
	uint32_t before = state->acls_n;

	c[1] = c[0];
	if (rng_next(rng) % 10 >= before)
		return commit(cache, state, KAFKA_CREATE_ACLS, &(struct create_acls_request){ c, 2 });
	const struct acl *a = state->acls[rng_next(rng) % before];
	struct delete_acls_request_delete_acls_filter f = {
		.resource_type_filter = a->resource, .resource_name_filter = a->name, .pattern_type_filter = a->pattern,
		.principal_filter = a->principal, .host_filter = a->host, .operation = a->operation,
		.permission_type = a->permission,
	};

	state = commit(cache, state, KAFKA_DELETE_ACLS, &(struct delete_acls_request){ &f, 1 });
	cr_assert_eq(state->acls_n, before - 1, "an exact filter removes exactly one ACL");
	return state;
}

Test(auth, acls_agree_with_a_model)
{
	static const char *const topics[] = { "a", "ab", "abc", "abcd", "ax", "abx", "b", "bx", "c", "*", "*x" };
	struct identity who = { IDENTITY_STORED_USER, STR("User:x"), .super_user = false };
	struct auth_cache cache = { 0 };
	struct auth_state *state = load(&cache);
	unsigned allowed = 0, asked = 0;
	struct rng rng;

	rng_init(&rng, 3);
	cr_assert(ip_address_parse(STR("10.0.0.1"), &who.address));
	for (int round = 0; round < 5000; round++) {
		state = change_at_random(&rng, &cache, state);
		const struct authorizer a = { state, true, .allow_if_no_acl = round % 2 };
		bool some_write = false;

		for (size_t t = 0; t < sizeof topics / sizeof *topics; t++)
			for (size_t o = 1; o < sizeof operations; o++, asked++) {
				bool expected = model_allows(state, operations[o], topics[t], a.allow_if_no_acl);

				if (authorizer_allows(&a, &who, operations[o], ACL_TOPIC,
						      str_of(topics[t])) != expected)
					cr_assert_fail("round %d, topic %s, operation %d", round, topics[t],
						       operations[o]);
				allowed += expected;
				some_write |= expected && operations[o] == ACL_WRITE;
			}
		cr_assert_eq(authorizer_allows_some_write(&a, &who), some_write, "round %d", round);
	}
	cr_assert(allowed > asked / 10 && allowed < asked / 10 * 9);
	auth_state_free(state);
	auth_cache_release(&cache);
}

Test(auth, a_channel_may_only_read_and_describe_its_topic_and_its_group)
{
	const struct identity who = { IDENTITY_READER,
				      .principal = STR("Broker:channel-1a2b:orders:moldau-channel-a") };
	const char *const asked[] = { "orders", "orders2", "order", "moldau-channel-a", "moldau-channel-b", "*", "",
				      ACL_CLUSTER_NAME };
	const struct auth_state state = { 0 };

	for (int acls = 0; acls < 2; acls++) {
		const struct authorizer a = { &state, .acls = acls, .allow_if_no_acl = true };

		cr_assert_not(authorizer_allows_some_write(&a, &who));
		for (size_t i = 0; i < sizeof asked / sizeof *asked; i++)
			for (enum acl_resource resource = ACL_TOPIC; resource <= ACL_USER; resource++)
				for (enum acl_operation op = ACL_ALL; op <= ACL_TWO_PHASE_COMMIT; op++) {
					bool is_own = (resource == ACL_TOPIC && i == 0) ||
						      (resource == ACL_GROUP && i == 3);

					cr_assert_eq(authorizer_allows(&a, &who, op, resource, str_of(asked[i])),
						     is_own && (op == ACL_READ || op == ACL_DESCRIBE), "%s", asked[i]);
				}
	}
}
