/* test_oidc.c - the URLs of identity providers, the groups of tokens, and the names that tokens may have. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "auth/authorizer.h"
#include "auth/sasl/oidc.h"
#include "auth/settings.h"
#include "base/rng.h"
#include "base/strings.h"

Test(oidc, only_loopback_addresses_may_lack_tls)
{
	static const struct {
		const char *url;
		bool is_secure;
	} cases[] = {
		{ "https://login.example.com/a?b=c", true },
		{ "http://127.0.0.1:8080/realms/a", true },
		{ "http://localhost", true },
		{ "http://[::1]:80/", true },
		{ "http://login.example.com", false },
		{ "http://127.0.0.1.example.com", false },
		{ "http://localhost:1@example.com", false },
		{ "https://", false },
		{ "https://a/ b", false },
		{ "https://a/#b", false },
		{ "javascript:alert(1)", false },
		{ NULL, false },
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		cr_expect_eq(oidc_is_secure_url(cases[i].url), cases[i].is_secure, "case %zu", i);
}

static bool may_read(struct str groups, const char *group, enum acl_permission permission)
{
	char principal[32];

	snprintf(principal, sizeof principal, "Group:%s", group);
	struct acl acls[] = {
		{ ACL_TOPIC, ACL_LITERAL, ACL_READ, (int8_t)permission, STR("t"), str_of(principal), .host = STR("*") },
		{ ACL_TOPIC, ACL_LITERAL, ACL_READ, ACL_ALLOW, STR("t"), STR("User:a"), .host = STR("*") },
	};
	const struct acl *sorted[] = { &acls[0], &acls[1] };
	const struct auth_state state = { .acls = sorted, .acls_n = permission == ACL_DENY ? 2 : 1 };
	const struct identity who = { IDENTITY_TOKEN, STR("User:a"), .groups = groups };

	cr_assert(network_parse(STR("*"), &acls[0].network) && network_parse(STR("*"), &acls[1].network));
	return authorizer_allows(&(struct authorizer){ &state, .acls = true }, &who, ACL_READ, ACL_TOPIC, STR("t"));
}

/* Short names of few letters are often prefixes of each other, equal, or empty. */
static void make_name(struct rng *rng, char ret[5])
{
	size_t len = rng_next(rng) % 5;

	for (size_t i = 0; i < len; i++)
		ret[i] = "ab "[rng_next(rng) % 3];
	ret[len] = 0;
}

Test(oidc, an_acl_applies_exactly_to_the_groups_in_the_claim)
{
	struct rng rng;
	char name[5];

	rng_init(&rng, 1);
	for (int round = 0; round < 3000; round++) {
		json_t *list = json_array(), *claims = json_pack("{s:{s:o}}", "realm", "roles", list);
		struct buf groups;

		for (uint64_t n = rng_next(&rng) % 40; n > 0; n--) {
			make_name(&rng, name);
			json_array_append_new(list, json_string(name));
		}
		buf_init(&groups, GROUPS_BYTES_MAX);
		cr_assert(oidc_read_groups(claims, "realm.roles", &groups));
		make_name(&rng, name);
		struct str read = str_of_bytes(bytes_of_buf(&groups));

		cr_assert_eq(may_read(read, name, ACL_ALLOW), oidc_lists(list, name), "round %d", round);
		cr_assert_neq(may_read(read, name, ACL_DENY), oidc_lists(list, name), "round %d", round);
		cr_assert_not(oidc_read_groups(claims, "realm.groups", &groups));
		buf_release(&groups);
		json_decref(claims);
	}
	cr_assert_not(may_read(STR_NULL, "a", ACL_ALLOW));
	cr_assert_not(may_read(STR_NULL, "a", ACL_DENY));
}

Test(oidc, mapped_names_of_certificates_need_a_decision_about_the_prefix)
{
	static const char *const lines[][2] = {
		{ "listeners", "SSL://:1,SASL_SSL://:2" },
		{ "ssl.keystore.location", "a" },
		{ "ssl.truststore.location", "b" },
		{ "ssl.client.auth", "required" },
		{ "sasl.enabled.mechanisms", "OAUTHBEARER" },
		{ "sasl.oauthbearer.expected.audience", "kafka" },
		{ "sasl.oauthbearer.expected.issuer", "https://login.example.com" },
		{ "ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/" },
		{ "sasl.oauthbearer.principal.prefix", "" },
	};
	const size_t first_complete = 6, with_rules = 7;
	static struct security_settings settings;
	struct conf *conf = conf_open();
	char why[CONF_ERR_BYTES];

	for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
		cr_assert_geq(conf_set(conf, str_of(lines[i][0]), str_of(lines[i][1]), why), 0, "%s", why);
		if (i < first_complete)
			continue;
		cr_assert_eq(security_settings_read(conf, &settings, why), i == with_rules ? E_BAD : OK,
			     "%zu: %s", i, why);
		security_settings_release(&settings);
	}
	conf_free(conf);
}

Test(oidc, a_name_belongs_to_the_listener_with_its_longest_prefix)
{
	static const struct security_settings settings = {
		.listeners_n = 4,
		.listeners = { { .principal_prefix = NULL }, { .principal_prefix = "" }, { .principal_prefix = "a:" },
			       { .principal_prefix = "a:b:" } },
	};
	static const struct {
		int listener;
		const char *name;
		bool is_accepted;
	} cases[] = {
		{ 0, "x", true },
		{ 0, "a:x", false },
		{ 1, "a", true },
		{ 1, "a:x", false },
		{ 2, "a:x", true },
		{ 2, "a:a:x", true },
		{ 2, "a:b:x", false },
		{ 3, "a:b:x", true },
	};
	const struct auth_state state = { 0 };

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct listener_security *listener = &settings.listeners[cases[i].listener];
		struct str name = str_of(cases[i].name);

		cr_expect_eq(!security_settings_check_token(&settings, listener, &state, name), cases[i].is_accepted,
			     "case %zu", i);
		cr_expect_eq(!security_settings_check_user(&settings, name), !str_has_prefix(name, STR("a:")),
			     "case %zu", i);
	}
}
