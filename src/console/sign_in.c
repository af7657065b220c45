/* sign_in.c - see sign_in.h. */
#include "console/sign_in.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "auth/encoding.h"
#include "auth/json.h"
#include "auth/sasl/jwt.h"
#include "auth/sasl/oidc.h"
#include "base/mem.h"
#include "console/response.h"
#include "control/security/people.h"
#include "control/store/records.h"
#include "os/crypto/crypto_os.h"
#include "os/http/http_client_os.h"
#include "os/log_os.h"

#define IN_FLIGHT_MAX 64		/* bounds what a provider that hangs can hold */
#define TICKET_LIFETIME_MS 900000	/* the person may have to find a second factor */
#define TICKET_RANDOM_CHARS 32
#define TICKET_BYTES 64
#define SECRET_BYTES 32
#define DERIVED_BYTES (2 * SECRET_BYTES + 1)
#define FORM_BYTES_MAX 65536
#define DEFAULT_SCOPE "openid profile email"

struct sign_ins {
	const struct console_options *options;
	void (*on_finished)(void *ctx, const struct sign_in_result *result);
	void *ctx;
	struct transfer_pool *http;	/* NULL before the first request */
	uint8_t key[SECRET_BYTES];
	json_t *used_tickets;		/* as keys */
	int in_flight;
};

struct attempt {
	struct sign_ins *sign_ins;
	struct http_exchange *exchange;
	struct caller caller;
	json_t *input;			/* NULL: it begins a sign-in */
	json_t *provider, *discovery, *tokens;
	struct jwt id_token;
};

typedef void response_fn(void *attempt, const struct http_client_result *result);

/* ---- the end of an attempt ---- */

static void free_attempt(struct attempt *a)
{
	a->sign_ins->in_flight--;
	json_decref(a->input);
	json_decref(a->provider);
	json_decref(a->discovery);
	json_decref(a->tokens);
	json_decref(a->id_token.claims);
	mem_free(a);
}

static void conclude(struct attempt *a, json_t *person, const char *refusal)
{
	if (a->input)
		a->sign_ins->on_finished(a->sign_ins->ctx,
					 &(struct sign_in_result){ a->exchange, &a->caller, person, refusal });
	else
		response_fail(a->exchange, 503, "%s", refusal);
	free_attempt(a);
}

__attribute__((format(printf, 2, 3))) static void refuse(struct attempt *a, const char *format, ...)
{
	char message[2 * CONTROL_WHY_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(message, sizeof message, format, args);
	va_end(args);
	conclude(a, NULL, message);
}

/* ---- tickets: ISSUED.RANDOM ---- */

/* A ticket that this process has not issued for this client gives values that nobody else can compute. */
static void derive(const struct attempt *a, const char *purpose, const char *ticket, char ret[DERIVED_BYTES])
{
	json_t *message = json_sprintf("%s %s %s %s", purpose, provider_get_url(a->provider),
				       provider_get_client_id(a->provider), ticket);
	uint8_t mac[DIGEST_BYTES_MAX];

	crypto_os()->hmac(DIGEST_SHA256, (struct bytes){ a->sign_ins->key, SECRET_BYTES },
			  bytes_of_str(str_of(json_string_value(message))), mac);
	record_hex(mac, SECRET_BYTES, ret);
	json_decref(message);
}

static bool has_expired(const char *ticket)
{
	return control_now_ms() - strtoull(ticket, NULL, 10) > TICKET_LIFETIME_MS;
}

/* Returns NULL, or why the provider's response is refused. */
static const char *check_ticket(const struct attempt *a)
{
	const char *ticket = record_text(a->input, "ticket"), *state = record_text(a->input, "state");
	char expected[DERIVED_BYTES];

	derive(a, "state", ticket, expected);
	if (strlen(state) != strlen(expected) || !secret_eq(state, expected, strlen(expected)))
		return "This sign-in was not begun in this browser, or the control plane has restarted. Try again.";
	if (has_expired(ticket))
		return "This sign-in has taken too long. Try again.";
	if (json_object_get(a->sign_ins->used_tickets, ticket))
		return "This sign-in has been used. Try again.";
	return NULL;
}

static void use_ticket(struct sign_ins *sign_ins, const char *used)
{
	const char *ticket;
	json_t *unused;
	void *next;

	json_object_foreach_safe(sign_ins->used_tickets, next, ticket, unused)
		if (has_expired(ticket))
			json_object_del(sign_ins->used_tickets, ticket);
	json_object_set_new(sign_ins->used_tickets, used, json_true());
}

/* ---- requests to the provider ---- */

/* authorization may be NULL. With a form, it is a POST. */
static void send_request(struct attempt *a, const char *url, const char *authorization, const struct buf *form,
			 response_fn *on_done)
{
	struct http_header headers[3] = { { "Accept", "application/json" } };
	struct http_request request = { form ? "POST" : "GET", "", headers, .headers_n = 1 };
	struct http_endpoint endpoint;

	if (!http_url_parse(url, &endpoint)) {
		refuse(a, "The identity provider's discovery document lacks an endpoint, or has a malformed one.");
		return;
	}
	if (authorization)
		headers[request.headers_n++] = (struct http_header){ "Authorization", authorization };
	if (form) {
		headers[request.headers_n++] =
			(struct http_header){ "Content-Type", "application/x-www-form-urlencoded" };
		request.body = (const char *)form->p;
		request.body_len = form->len;
	}
	if (!a->sign_ins->http)
		a->sign_ins->http = http_client_pool_new(a->sign_ins->options->loop);
	const struct http_client_options options = {
		.base_url = url,
		.request = &request,
		.tls = { .ca_pem = json_string_value(provider_json_trusted_certificates(a->provider)),
			 .strict_host = endpoint.host },
		.timeout_s = OIDC_TIMEOUT_S,
		.body_bytes_max = OIDC_RESPONSE_BYTES_MAX,
		.on_done = on_done,
		.ctx = a,
	};

	http_client_start(a->sign_ins->http, &options);
}

static struct str body_of(const struct http_client_result *result)
{
	return (struct str){ result->body, (int32_t)result->body_len };
}

/* Ends the attempt unless the request has succeeded. */
static bool check_response(struct attempt *a, const char *what, const struct http_client_result *result)
{
	char why[CONTROL_WHY_BYTES];

	if (result->status == 200)
		return true;
	json_t *response = json_parse_object(body_of(result), NULL);

	oidc_describe_refusal(result->status, response, why, sizeof why);
	json_decref(response);
	if (result->status < 0)
		snprintf(why, sizeof why, "%s", result->why);
	log_os("control", LOG_OS_WARN, "a request to the identity provider has failed", why, NULL);
	refuse(a,
	       "The request to the identity provider for %s has failed: %s. Try again, or sign in with an access key.",
	       what, why);
	return false;
}

static void put_redirect_uri(const struct attempt *a, struct buf *form)
{
	json_t *uri = json_sprintf("%s" SIGN_IN_PATH, provider_get_console_url(a->provider));

	oidc_put_parameter(form, "redirect_uri", str_of(json_string_value(uri)));
	json_decref(uri);
}

/* ---- beginning ---- */

/* Okta and Dex send groups only for the scope `groups`, and Entra ID and Google refuse that scope. */
static const char *choose_scope(const struct attempt *a)
{
	if (provider_json_scope(a->provider))
		return provider_get_scope(a->provider);
	return oidc_lists(record_get(a->discovery, "scopes_supported"), "groups") ? DEFAULT_SCOPE " groups" :
										    DEFAULT_SCOPE;
}

static void put_challenge(const struct attempt *a, const char *ticket, struct buf *query)
{
	uint8_t hash[DIGEST_BYTES_MAX];
	char verifier[DERIVED_BYTES];

	derive(a, "verifier", ticket, verifier);
	crypto_os()->hash(DIGEST_SHA256, bytes_of_str(str_of(verifier)), hash);
	buf_put_str(query, STR("&code_challenge_method=S256&code_challenge="));
	base64_append(query, BASE64_URL, (struct bytes){ hash, digest_bytes(DIGEST_SHA256) });
}

static void respond_with_url(struct attempt *a)
{
	const char *endpoint = record_text(a->discovery, "authorization_endpoint");
	char ticket[TICKET_BYTES], derived[DERIVED_BYTES];
	struct buf query;

	if (!endpoint[0]) {
		refuse(a, "The identity provider has no authorization endpoint, so people cannot sign in with it.");
		return;
	}
	record_random_text(ticket + snprintf(ticket, sizeof ticket, "%llu.", (unsigned long long)control_now_ms()),
			   TICKET_RANDOM_CHARS);
	buf_init(&query, FORM_BYTES_MAX);
	oidc_put_parameter(&query, "response_type", STR("code"));
	oidc_put_parameter(&query, "client_id", str_of(provider_get_client_id(a->provider)));
	oidc_put_parameter(&query, "scope", str_of(choose_scope(a)));
	put_redirect_uri(a, &query);
	derive(a, "state", ticket, derived);
	oidc_put_parameter(&query, "state", str_of(derived));
	derive(a, "nonce", ticket, derived);
	oidc_put_parameter(&query, "nonce", str_of(derived));
	put_challenge(a, ticket, &query);
	json_t *url = json_sprintf("%s%c%.*s", endpoint, strchr(endpoint, '?') ? '&' : '?', (int)query.len,
				   (const char *)query.p);

	response_send_json(a->exchange, 200, json_pack("{s:o, s:s}", "url", url, "ticket", ticket), NULL);
	buf_release(&query);
	free_attempt(a);
}

/* ---- finishing ---- */

static const char *explain_missing_role(const struct attempt *a)
{
	json_t *claims = a->id_token.claims;

	if (oidc_find_claim(claims, provider_get_groups_claim(a->provider)))
		return "Ask an administrator to give one of your groups a role.";
	if (json_object_get(claims, "_claim_names") || json_object_get(claims, "hasgroups"))
		return "You are in too many groups for the provider to send them. An administrator can make it send "
		       "only the groups that are assigned to this application.";
	return "The provider has not sent your groups. An administrator can add that claim to its tokens.";
}

/* The ticket is checked again, since another request may have used it meanwhile. */
static void admit_person(struct attempt *a)
{
	const struct control *control = a->sign_ins->options->control;
	const char *refusal = check_ticket(a);
	char message[CONTROL_WHY_BYTES];

	if (people_find_provider(control, NULL) != a->provider)
		refusal = "The identity provider's settings have just changed. Try again.";
	if (refusal) {
		conclude(a, NULL, refusal);
		return;
	}
	json_t *person = people_admit(control, &a->caller, a->id_token.claims, a->id_token.expires_ms);

	use_ticket(a->sign_ins, record_text(a->input, "ticket"));
	snprintf(message, sizeof message, "No role matches %s. %s", record_text(person, "name"),
		 explain_missing_role(a));
	conclude(a, person, json_object_size(record_get(person, "roles")) > 0 ? NULL : message);
	json_decref(person);
}

/* Without this response, the further claims stay unknown, which gives no role that they would deny. */
static void on_user_info(void *ctx, const struct http_client_result *result)
{
	struct attempt *a = ctx;
	json_t *info = result->status == 200 ? json_parse_object(body_of(result), NULL) : NULL;

	/* OpenID Connect Core 5.3.2. An address and its verification must also come from the same place. */
	if (str_eq(json_member_str(info, "sub"), a->id_token.subject)) {
		if (json_object_get(a->id_token.claims, "email") &&
		    !json_equal(json_object_get(a->id_token.claims, "email"), json_object_get(info, "email")))
			json_object_del(info, "email_verified");
		if (!json_object_get(a->id_token.claims, "email"))
			json_object_del(a->id_token.claims, "email_verified");
		json_object_update_missing(a->id_token.claims, info);
	} else {
		log_os("control", LOG_OS_WARN, "the identity provider has not sent a person's user info", result->why,
		       NULL);
	}
	json_decref(info);
	admit_person(a);
}

static const char *verify_id_token(struct attempt *a, struct str key_set)
{
	const char *client_id = provider_get_client_id(a->provider);
	const struct jwt_rules rules = { str_of(provider_get_url(a->provider)), str_of(client_id), "sub",
					 TOKEN_CLOCK_SKEW_S };
	int64_t now_ms = clock_os()->wall_ms(clock_os());
	struct jwks *keys = jwks_parse(key_set);
	char nonce[DERIVED_BYTES];

	if (!keys)
		return "the provider has no RSA or EC signing key";
	const char *why =
		jwt_validate(crypto_os(), keys, &rules, str_of(record_text(a->tokens, "id_token")), now_ms,
			     &a->id_token);

	jwks_free(keys);
	if (why)
		return why;
	/* The session would have ended before it began. */
	if (a->id_token.expires_ms <= now_ms)
		return "the token has expired";
	derive(a, "nonce", record_text(a->input, "ticket"), nonce);
	return oidc_check_id_token(a->id_token.claims, client_id, record_get(a->provider, "client.trustedAudiences"),
				   nonce);
}

/* In this flow, Core 5.4 puts the claims of scopes into the user info. Okta does that with the groups too. */
static bool needs_user_info(const struct attempt *a)
{
	json_t *claims = a->id_token.claims;

	if (!oidc_find_claim(claims, provider_get_groups_claim(a->provider)))
		return true;
	return !json_object_get(claims, "email") && !json_object_get(claims, "preferred_username");
}

static void on_keys(void *ctx, const struct http_client_result *result)
{
	struct attempt *a = ctx;

	if (!check_response(a, "its keys", result))
		return;
	const char *why = verify_id_token(a, body_of(result)), *url = record_text(a->discovery, "userinfo_endpoint");

	if (why) {
		refuse(a, "The identity provider's ID token is refused: %s.", why);
		return;
	}
	if (!url[0] || !needs_user_info(a)) {
		admit_person(a);
		return;
	}
	json_t *bearer = json_sprintf("Bearer %s", record_text(a->tokens, "access_token"));

	send_request(a, url, json_string_value(bearer), NULL, on_user_info);
	json_decref(bearer);
}

static void on_tokens(void *ctx, const struct http_client_result *result)
{
	struct attempt *a = ctx;

	if (!check_response(a, "a token", result))
		return;
	a->tokens = json_parse_object(body_of(result), NULL);
	if (record_get(a->tokens, "id_token"))
		send_request(a, record_text(a->discovery, "jwks_uri"), NULL, NULL, on_keys);
	else
		refuse(a, "The identity provider has sent no ID token. The scope must include openid.");
}

/* RFC 9207 */
static bool is_from_issuer(const struct attempt *a)
{
	if (record_get(a->input, "iss"))
		return strcmp(record_text(a->input, "iss"), provider_get_url(a->provider)) == 0;
	return !json_is_true(record_get(a->discovery, "authorization_response_iss_parameter_supported"));
}

static void redeem_code(struct attempt *a)
{
	json_t *methods = record_get(a->discovery, "token_endpoint_auth_methods_supported");
	bool is_in_form = oidc_lists(methods, "client_secret_post") && !oidc_lists(methods, "client_secret_basic");
	struct str id = str_of(provider_get_client_id(a->provider));
	struct str secret = str_of(provider_get_client_secret(a->provider));
	char verifier[DERIVED_BYTES];
	struct buf form, login;

	buf_init(&form, INT32_MAX);
	buf_init(&login, FORM_BYTES_MAX);
	derive(a, "verifier", record_text(a->input, "ticket"), verifier);
	oidc_put_parameter(&form, "grant_type", STR("authorization_code"));
	oidc_put_parameter(&form, "code", str_of(record_text(a->input, "code")));
	oidc_put_parameter(&form, "code_verifier", str_of(verifier));
	put_redirect_uri(a, &form);
	if (is_in_form) {
		oidc_put_parameter(&form, "client_id", id);
		oidc_put_parameter(&form, "client_secret", secret);
	} else {
		oidc_put_basic_login(&login, id, secret, true);
	}
	send_request(a, record_text(a->discovery, "token_endpoint"), (const char *)login.p, &form, on_tokens);
	buf_release(&form);
	buf_release(&login);
}

/* Anybody can send a link with an error's text, so an error too must have the right state and issuer. */
static void take_response(struct attempt *a)
{
	if (!is_from_issuer(a))
		refuse(a, "The response to this sign-in comes from another issuer.");
	else if (record_get(a->input, "error"))
		refuse(a, "The identity provider has refused the sign-in: %s", record_text(a->input, "error"));
	else
		redeem_code(a);
}

/* ---- both ---- */

static void on_discovery(void *ctx, const struct http_client_result *result)
{
	struct attempt *a = ctx;
	char why[CONTROL_WHY_BYTES];

	if (!check_response(a, "its configuration", result))
		return;
	a->discovery = oidc_parse_discovery(body_of(result), provider_get_url(a->provider), why, sizeof why);
	if (!a->discovery)
		refuse(a, "The identity provider cannot be used: %s.", why);
	else if (a->input)
		take_response(a);
	else
		respond_with_url(a);
}

static void start_attempt(struct attempt wanted)
{
	struct attempt *a = mem_alloc(sizeof *a);
	char url[OIDC_URL_BYTES];

	*a = wanted;
	a->provider = json_incref(people_find_provider(a->sign_ins->options->control, NULL));
	if (++a->sign_ins->in_flight > IN_FLIGHT_MAX) {
		refuse(a, "Too many sign-ins are waiting for the identity provider. Try again.");
	} else if (!a->provider) {
		refuse(a, "No identity provider is set up. Sign in with an access key.");
	} else if (a->input && check_ticket(a)) {
		conclude(a, NULL, check_ticket(a));
	} else {
		oidc_format_discovery_url(provider_get_url(a->provider), url);
		send_request(a, url, NULL, NULL, on_discovery);
	}
}

void sign_ins_begin(struct sign_ins *sign_ins, struct http_exchange *exchange)
{
	start_attempt((struct attempt){ .sign_ins = sign_ins, .exchange = exchange });
}

void sign_ins_finish(struct sign_ins *sign_ins, json_t *input, const struct caller *caller,
		     struct http_exchange *exchange)
{
	start_attempt((struct attempt){ sign_ins, exchange, *caller, .input = json_incref(input) });
}

struct sign_ins *sign_ins_open(const struct console_options *options,
			       void (*on_finished)(void *ctx, const struct sign_in_result *result), void *ctx)
{
	struct sign_ins *sign_ins = mem_alloc(sizeof *sign_ins);

	*sign_ins = (struct sign_ins){ options, on_finished, ctx, .used_tickets = json_object() };
	crypto_os()->random(sign_ins->key, sizeof sign_ins->key);
	return sign_ins;
}
