/* oidc.c - see oidc.h. */
#include "auth/sasl/oidc.h"

#include <stdlib.h>

#include "auth/address.h"
#include "auth/encoding.h"
#include "auth/iam/policy.h"
#include "auth/json.h"
#include "base/mem.h"
#include "base/text.h"

#define ISSUER_CHARS_MAX 255
#define CLAIM_PATH_BYTES 200		/* with the issuer, it fits a condition key */
#define ERROR_CODE_CHARS_MAX 40

/* ---- discovery ---- */

static bool is_loopback(struct str authority)
{
	struct ip_address address;

	if (!str_skip_prefix(&authority, "[::1]:")) {
		struct str host = str_next_field(&authority, ':');
		bool is_address = str_has_prefix(host, STR("127.")) && ip_address_parse(host, &address);

		if (!is_address && !str_is(host, "localhost"))
			return false;
	}
	/* Anything but a port could make the host a user name, as in localhost:x@example.com. */
	for (int32_t i = 0; i < authority.len; i++)
		if (authority.p[i] < '0' || authority.p[i] > '9')
			return false;
	return true;
}

bool oidc_is_secure_url(const char *url)
{
	struct str rest = str_of(url);

	for (int32_t i = 0; i < rest.len; i++)
		if ((unsigned char)url[i] <= ' ' || url[i] == '#')
			return false;
	if (rest.len >= OIDC_URL_BYTES)
		return false;
	if (str_skip_prefix(&rest, "https://"))
		return str_next_field(&rest, '/').len > 0;
	return str_skip_prefix(&rest, "http://") && is_loopback(str_next_field(&rest, '/'));
}

const char *oidc_check_issuer(const char *url)
{
	if (!oidc_is_secure_url(url) || strpbrk(url, "*?$") || strlen(url) > ISSUER_CHARS_MAX)
		return "must be the issuer of the tokens, which begins with https://";
	if (strstr(url, "/.well-known/"))
		return "must be the issuer of the tokens, without /.well-known/ and what follows it";
	return NULL;
}

void oidc_format_discovery_url(const char *issuer, char ret[OIDC_URL_BYTES])
{
	struct text t = text_open(ret, OIDC_URL_BYTES);

	text_add(&t, issuer);
	text_add(&t, str_has_suffix(str_of(issuer), STR("/")) ? "" : "/");
	text_add(&t, ".well-known/openid-configuration");
}

/* Discovery 3. Only a provider that is itself on loopback may send the client's secret there without TLS. */
static bool is_secure_endpoint(const char *url, const char *issuer)
{
	if (!oidc_is_secure_url(url))
		return false;
	return str_has_prefix(str_of(url), STR("https://")) || str_has_prefix(str_of(issuer), STR("http://"));
}

static bool check_discovery(const json_t *document, const char *issuer, struct text *why)
{
	static const char *const endpoints[] = { "jwks_uri", "authorization_endpoint", "token_endpoint",
						 "userinfo_endpoint" };
	struct str named = json_member_str(document, "issuer");

	if (named.len < 0 || !json_object_get(document, "jwks_uri")) {
		text_add(why, "the response is no OpenID Connect discovery document");
		return false;
	}
	/* Discovery 4.3. Tokens would have that issuer too, and all be refused. */
	if (!str_is(named, issuer)) {
		text_printf(why, "the provider calls itself %.255s, and the issuer must have that spelling", named.p);
		return false;
	}
	for (size_t i = 0; i < sizeof endpoints / sizeof *endpoints; i++) {
		const json_t *url = json_object_get(document, endpoints[i]);

		if (url && !is_secure_endpoint(json_string_value(url), issuer)) {
			text_printf(why, "the provider's %s is no https URL", endpoints[i]);
			return false;
		}
	}
	return true;
}

json_t *oidc_parse_discovery(struct str text, const char *issuer, char *why, size_t cap)
{
	json_t *document = json_parse_object(text, NULL);
	struct text t = text_open(why, cap);

	if (check_discovery(document, issuer, &t))
		return document;
	json_decref(document);
	return NULL;
}

bool oidc_lists(json_t *list, const char *value)
{
	for (size_t i = 0; i < json_list_size(list); i++)
		if (str_is(str_of(json_string_value(json_list_get(list, i))), value))
			return true;
	return false;
}

/* ---- the token endpoint ---- */

void oidc_put_parameter(struct buf *form, const char *name, struct str value)
{
	if (form->len > 0)
		buf_u8(form, '&');
	buf_put_str(form, str_of(name));
	buf_u8(form, '=');
	percent_encode(form, value.p, (size_t)value.len, "");
}

static void put_credential(struct buf *out, struct str text, bool is_percent_encoded)
{
	if (is_percent_encoded)
		percent_encode(out, text.p, (size_t)text.len, "");
	else
		buf_put_str(out, text);
}

void oidc_put_basic_login(struct buf *header, struct str client_id, struct str secret, bool is_percent_encoded)
{
	struct buf pair;

	buf_init(&pair, INT32_MAX);
	put_credential(&pair, client_id, is_percent_encoded);
	buf_u8(&pair, ':');
	put_credential(&pair, secret, is_percent_encoded);
	buf_put_str(header, STR("Basic "));
	base64_append(header, BASE64_STANDARD, bytes_of_buf(&pair));
	buf_u8(header, 0);
	buf_release(&pair);
}

void oidc_describe_refusal(int status, const json_t *response, char *ret, size_t cap)
{
	struct str code = json_member_str(response, "error");
	struct text t = text_open(ret, cap);

	text_printf(&t, "HTTP status %d", status);
	if (code.len > 0 && code.len <= ERROR_CODE_CHARS_MAX && !code.p[strspn(code.p, "abcdefghijklmnopqrstuvwxyz_")])
		text_printf(&t, ", %s", code.p);
}

/* ---- claims ---- */

static bool has_untrusted_audience(json_t *audiences, const char *client_id, json_t *trusted)
{
	for (size_t i = 0; i < json_list_size(audiences); i++) {
		const char *audience = json_string_value(json_list_get(audiences, i));

		if (!audience || (strcmp(audience, client_id) != 0 && !oidc_lists(trusted, audience)))
			return true;
	}
	return false;
}

const char *oidc_check_id_token(json_t *claims, const char *client_id, json_t *trusted_audiences, const char *nonce)
{
	struct str party = json_member_str(claims, "azp");

	if (!str_is(json_member_str(claims, "nonce"), nonce))
		return "the token's nonce is not that of this sign-in";
	if (party.len >= 0 && !str_is(party, client_id))
		return "the token was issued to another client";
	if (has_untrusted_audience(json_object_get(claims, "aud"), client_id, trusted_audiences))
		return "the token has further audiences, which an administrator can accept with --trusted-audience";
	if (!json_is_number(json_object_get(claims, "iat")))
		return "the token has no valid iat claim";
	return NULL;
}

/* Core 5.6.2: the claim's value is at another source, so what stands beside that reference may be incomplete. */
static json_t *get_normal_claim(json_t *claims, struct str name)
{
	if (json_object_getn(json_object_get(claims, "_claim_names"), name.p, (size_t)name.len))
		return NULL;
	return json_object_getn(claims, name.p, (size_t)name.len);
}

json_t *oidc_find_claim(json_t *claims, const char *name)
{
	/* Some providers name their claims by URLs, which contain dots. */
	if (json_object_get(claims, name))
		return get_normal_claim(claims, str_of(name));
	for (struct str rest = str_of(name); claims && rest.len >= 0;)
		claims = get_normal_claim(claims, str_next_field(&rest, '.'));
	return claims;
}

static int compare_names(const void *a, const void *b)
{
	return str_cmp(*(const struct str *)a, *(const struct str *)b);
}

bool oidc_read_groups(json_t *claims, const char *name, struct buf *groups)
{
	json_t *list = oidc_find_claim(claims, name);
	size_t n = json_list_size(list);
	struct str *names = mem_alloc((n + 1) * sizeof *names);
	bool are_known = list != NULL;

	for (size_t i = 0; i < n; i++) {
		names[i] = str_of(json_string_value(json_list_get(list, i)));
		are_known &= names[i].len >= 0;
	}
	qsort(names, n, sizeof *names, compare_names);
	for (size_t i = 0; are_known && i < n; i++)
		buf_put(groups, names[i].p, (size_t)names[i].len + 1);
	mem_free(names);
	return are_known;
}

const char *oidc_issuer_name(const char *issuer)
{
	struct str name = str_of(issuer);

	if (!str_skip_prefix(&name, "https://"))
		(void)str_skip_prefix(&name, "http://");
	return name.p;
}

/* Many providers let people enter any address. */
static bool has_verified_email(const json_t *claims)
{
	const json_t *verified = json_object_get(claims, "email_verified");

	return json_is_true(verified) || str_is(str_of(json_string_value(verified)), "true");
}

static void add_scalar(struct buf *attributes, const char *issuer, const char *path, const json_t *value)
{
	char number[24];
	struct text t = text_open(number, sizeof number);

	if (json_is_string(value)) {
		policy_add_attribute(attributes, issuer, path, str_of(json_string_value(value)));
	} else if (json_is_boolean(value)) {
		policy_add_attribute(attributes, issuer, path, str_of(json_is_true(value) ? "true" : "false"));
	} else if (json_is_integer(value)) {
		text_i64(&t, json_integer_value(value));
		policy_add_attribute(attributes, issuer, path, str_of(number));
	}
}

/* Condition keys ignore case, and claims do not. An attribute Groups that people can edit must not pass for groups. */
static bool has_twin(json_t *object, const char *name)
{
	const char *other;
	json_t *unused;

	json_object_foreach(object, other, unused)
		if (strcmp(other, name) != 0 && str_is_nocase(str_of(other), name))
			return true;
	return false;
}

/* NOLINTNEXTLINE(misc-no-recursion): each level makes the path longer */
static void add_claim(struct buf *attributes, const char *issuer, const char *parent, const char *name, json_t *value)
{
	char path[CLAIM_PATH_BYTES];
	json_t *member;

	if (snprintf(path, sizeof path, "%s%s%s", parent, parent[0] ? "." : ":", name) >= (int)sizeof path)
		return;
	json_object_foreach(value, name, member)
		if (!has_twin(value, name))
			add_claim(attributes, issuer, path, name, member);
	for (size_t i = 0; i < json_list_size(value); i++)
		add_scalar(attributes, issuer, path, json_list_get(value, i));
}

void oidc_add_attributes(const char *issuer, json_t *claims, struct buf *attributes)
{
	const char *name;
	json_t *value;

	json_object_foreach(claims, name, value) {
		if (str_is_nocase(str_of(name), "aud") || has_twin(claims, name) || !oidc_find_claim(claims, name))
			continue;
		if (str_is_nocase(str_of(name), "email") && !has_verified_email(claims))
			continue;
		add_claim(attributes, oidc_issuer_name(issuer), "", name, value);
	}
}

const char *oidc_display_name(json_t *claims)
{
	struct str email = json_member_str(claims, "email"), user = json_member_str(claims, "preferred_username");

	if (email.len > 0 && has_verified_email(claims))
		return email.p;
	return user.len > 0 ? user.p : json_member_str(claims, "sub").p;
}
