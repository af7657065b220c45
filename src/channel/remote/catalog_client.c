/* catalog_client.c - see catalog_client.h. */
#include "channel/remote/catalog_client.h"

#include <stdio.h>

#include "auth/date.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "channel/remote/catalog_response.h"
#include "os/clock_os.h"
#include "os/crypto/crypto_os.h"

#define TIMEOUT_FACTOR 2		/* a catalog makes several requests to the store for one of ours */
#define RESPONSE_BYTES_MAX (1u << 30)	/* a table whose owner forbids expiry has all its snapshots in one */
#define TOKEN_BYTES_MAX 65536
#define TOKEN_LIFE_S 3600		/* unless the response states it */
#define TOKEN_LIFE_S_MAX 86400
#define ICEBERG_SCOPE "catalog"		/* the default of Iceberg's clients */
#define POLARIS_SCOPE "PRINCIPAL_ROLE:ALL"	/* Polaris refuses that one; this means all of the principal's roles */
#define SECOND_US UINT64_C(1000000)
#define SHA256_BYTES 32
#define HINT_REACH "Check iceberg.catalog.url, and that the catalog can be reached."
#define HINT_PATH "Check iceberg.catalog.url and iceberg.warehouse."
#define HINT_TRUST "Set the server's CA in iceberg.ca.location."
#define HINT_OAUTH "Check iceberg.oauth.credential, iceberg.oauth.scope and iceberg.oauth.url."

/* ---- the settings ---- */

/* For mem_free(). NULL stays NULL. */
static char *copy_text(const char *text)
{
	return text ? mem_strdup(text, strlen(text)) : NULL;
}

/* Returns the buffer's text, for mem_free(). */
static char *finish_text(struct buf *text)
{
	size_t len;

	buf_u8(text, 0);
	return (char *)buf_steal(text, &len);
}

/* For mem_free(). */
static char *join(const char *first, const char *second)
{
	struct buf text;

	buf_init(&text, INT32_MAX);
	buf_put_str(&text, str_of(first));
	buf_put_str(&text, str_of(second));
	return finish_text(&text);
}

/* False: it would not be safe in a header. */
static bool set_token(struct catalog_client *client, const char *token)
{
	if (!store_is_credential(str_of(token)) || strlen(token) > TOKEN_BYTES_MAX)
		return false;
	mem_free(client->authorization);
	client->authorization = join("Authorization: Bearer ", token);
	return true;
}

static void add_form_field(struct buf *form, const char *name, struct str value)
{
	buf_put_str(form, str_of(name));
	percent_encode(form, value.p, (size_t)value.len, "");
}

/* Returns the form with this scope, for mem_free(). */
static char *add_scope(const struct buf *form, const char *scope)
{
	struct buf whole;

	buf_init(&whole, INT32_MAX);
	buf_put(&whole, form->p, form->len);
	add_form_field(&whole, "&scope=", str_of(scope));
	return finish_text(&whole);
}

/* A credential without a colon is the secret alone, as in Iceberg's own clients. */
static int read_oauth(struct catalog_client *client, const struct properties *settings, char *why)
{
	const char *credential = remote_setting(settings, "iceberg.oauth.credential");
	const char *url = remote_setting(settings, "iceberg.oauth.url");
	const char *scope = remote_setting(settings, "iceberg.oauth.scope");
	struct store_endpoint endpoint;
	char own_url[2 * STORE_URL_BYTES];
	struct buf form;

	if (!credential)
		return remote_fail(why, E_BAD, "iceberg.auth=oauth needs iceberg.oauth.credential");
	if (url && !store_url_parse(url, &endpoint))
		return remote_fail(why, E_BAD, "iceberg.oauth.url must be http[s]://HOST[:PORT]/PATH");
	snprintf(own_url, sizeof own_url, "%s://%s%s/v1/oauth/tokens", client->endpoint.tls ? "https" : "http",
		 client->endpoint.host, client->base_path);
	client->token_url = copy_text(url ? url : own_url);
	struct str secret = str_of(credential);

	buf_init(&form, INT32_MAX);
	add_form_field(&form, "grant_type=", STR("client_credentials"));
	if (strchr(credential, ':'))
		add_form_field(&form, "&client_id=", str_next_field(&secret, ':'));
	add_form_field(&form, "&client_secret=", secret);
	client->token_form = add_scope(&form, scope ? scope : ICEBERG_SCOPE);
	client->other_token_form = scope ? NULL : add_scope(&form, POLARIS_SCOPE);
	buf_release(&form);
	return OK;
}

static int read_sigv4(struct catalog_client *client, const struct properties *settings, char *why)
{
	client->signing_name = copy_text(remote_setting(settings, "iceberg.signing.name"));
	if (!client->signing_name || !store_is_name(client->signing_name))
		return remote_fail(why, E_BAD, "iceberg.signing.name must name a service, such as s3tables or glue");
	if (!s3_credentials_are_set(&client->storage->settings))
		return remote_fail(why, E_BAD, "iceberg.signing.name needs credentials, such as "
					       "storage.aws.access.key.id and its secret");
	return OK;
}

static int choose_auth(const struct properties *settings, enum catalog_auth *ret, char *why)
{
	static const struct {
		const char *name, *setting;
	} kinds[] = {
		[CATALOG_AUTH_NONE] = { "none", NULL },
		[CATALOG_AUTH_TOKEN] = { "token", "iceberg.token" },
		[CATALOG_AUTH_OAUTH] = { "oauth", "iceberg.oauth.credential" },
		[CATALOG_AUTH_SIGV4] = { "sigv4", "iceberg.signing.name" },
	};
	const char *name = remote_setting(settings, "iceberg.auth");
	unsigned matches = 0;

	*ret = CATALOG_AUTH_NONE;
	for (enum catalog_auth kind = CATALOG_AUTH_NONE; kind <= CATALOG_AUTH_SIGV4; kind++) {
		bool is_implied = kinds[kind].setting && remote_setting(settings, kinds[kind].setting);

		if (name ? strcmp(name, kinds[kind].name) == 0 : is_implied) {
			*ret = kind;
			matches++;
		}
	}
	if (name && matches == 0)
		return remote_fail(why, E_BAD, "iceberg.auth must be none, token, oauth or sigv4");
	if (matches > 1)
		return remote_fail(why, E_BAD, "set only one of iceberg.token, iceberg.oauth.credential and "
					       "iceberg.signing.name, or choose one with iceberg.auth");
	return OK;
}

int catalog_client_open(struct catalog_client *client, const struct properties *settings, struct storage *storage,
			char *why)
{
	const char *url = remote_setting(settings, "iceberg.catalog.url");
	const char *path = url ? store_url_parse(url, &client->endpoint) : NULL;

	if (!path || strpbrk(path, "?#"))
		return remote_fail(why, E_BAD, "iceberg.catalog.url must be http[s]://HOST[:PORT][/PATH]");
	size_t len = strlen(path);

	client->storage = storage;
	client->base_path = mem_strdup(path, len > 0 && path[len - 1] == '/' ? len - 1 : len);
	client->ca_file = copy_text(remote_setting(settings, "iceberg.ca.location"));
	client->http.ca_file = client->ca_file;
	client->http.timeout_ms = TIMEOUT_FACTOR * storage->settings.timeout_ms;
	if (choose_auth(settings, &client->auth, why) != OK)
		return E_BAD;
	if (client->auth == CATALOG_AUTH_OAUTH)
		return read_oauth(client, settings, why);
	if (client->auth == CATALOG_AUTH_SIGV4)
		return read_sigv4(client, settings, why);
	if (client->auth == CATALOG_AUTH_TOKEN && !set_token(client, remote_setting(settings, "iceberg.token")))
		return remote_fail(why, E_BAD, "iceberg.token must be printable ASCII without spaces");
	return OK;
}

void catalog_client_release(struct catalog_client *client)
{
	http_client_close(&client->http);
	mem_free(client->base_path);
	mem_free(client->ca_file);
	mem_free(client->signing_name);
	mem_free(client->token_url);
	mem_free(client->token_form);
	mem_free(client->other_token_form);
	mem_free(client->authorization);
}

/* ---- an exchange ---- */

/* NULL: it is no JSON object. */
static json_t *parse_object(const struct buf *text)
{
	json_t *value = text->len > 0 ? json_loadb((const char *)text->p, text->len, 0, NULL) : NULL;

	if (json_is_object(value))
		return value;
	json_decref(value);
	return NULL;
}

/* After a failure, ret_refusal says why. */
static int run_exchange(struct catalog_client *client, struct exchange *x, json_t **ret,
			struct catalog_refusal *ret_refusal)
{
	struct buf content;

	buf_init(&content, RESPONSE_BYTES_MAX);
	x->content = &content;
	ret_refusal->err = exchange_run(&client->http, x) == OK ? OK : E_IO;
	x->content = NULL;
	if (ret_refusal->err != OK) {
		snprintf(ret_refusal->text, sizeof ret_refusal->text, "%s", x->transfer.error);
	} else if (x->transfer.status / 100 == 2) {
		*ret = parse_object(x->transfer.status == 200 ? &content : &x->refusal);
	} else {
		json_t *body = parse_object(&x->refusal);

		catalog_parse_refusal(x->transfer.status, body, ret_refusal);
		json_decref(body);
	}
	exchange_release(x);
	buf_release(&content);
	return ret_refusal->err;
}

/* ---- OAuth ---- */

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

/* A token is renewed halfway through its life. */
static int fetch_token(struct catalog_client *client, bool *ret_is_scope_refused, char *why)
{
	const char *const headers[] = { "Content-Type: application/x-www-form-urlencoded", NULL };
	struct exchange x = { .method = "POST", .url = client->token_url, .headers = headers,
			      .body = bytes_of_str(str_of(client->token_form)) };
	struct catalog_refusal refusal;
	json_t *response = NULL;
	int err = run_exchange(client, &x, &response, &refusal);

	*ret_is_scope_refused = err != OK && strstr(refusal.text, "invalid_scope");
	if (err != OK)
		return remote_fail(why, err == E_PERM || err == E_BAD ? E_PERM : E_IO, "no token from %.150s: %s. %s",
				   client->token_url, refusal.text, x.is_untrusted ? HINT_TRUST : HINT_OAUTH);
	json_int_t life_s = json_integer_value(json_object_get(response, "expires_in"));
	bool has_token = set_token(client, json_string_value(json_object_get(response, "access_token")));

	json_decref(response);
	if (!has_token)
		return remote_fail(why, E_IO, "no token in the response of %.150s. " HINT_OAUTH, client->token_url);
	life_s = life_s > 0 ? min(life_s, TOKEN_LIFE_S_MAX) : TOKEN_LIFE_S;
	client->renew_at_us = now_us() + (uint64_t)life_s * (SECOND_US / 2);
	return OK;
}

/* While the token endpoint is down, the old token is tried: the catalog knows best whether it has expired. */
static int renew_token(struct catalog_client *client, char *why)
{
	if (client->auth != CATALOG_AUTH_OAUTH || (client->authorization && now_us() < client->renew_at_us))
		return OK;
	bool is_scope_refused = false;
	int err = fetch_token(client, &is_scope_refused, why);

	if (is_scope_refused && client->other_token_form) {
		char *refused = client->token_form;

		client->token_form = client->other_token_form;
		client->other_token_form = refused;
		err = fetch_token(client, &is_scope_refused, why);
	}
	return client->authorization ? OK : err;
}

/* ---- requests ---- */

struct attempt {
	struct catalog_request *request;
	struct bytes body;
	struct s3_credentials credentials;
	struct s3_request signed_request;	/* also has the URL of an unsigned one */
	const char *headers[EXCHANGE_HEADERS_MAX];
};

static void build_url(const struct catalog_client *client, struct attempt *a)
{
	struct text url = text_open(a->signed_request.url, sizeof a->signed_request.url);
	const struct aws_field *parameter = &a->request->parameter;

	text_add(&url, client->endpoint.tls ? "https://" : "http://");
	text_add(&url, client->endpoint.host);
	text_add(&url, a->request->path);
	if (parameter->value.len <= 0)
		return;
	text_add(&url, "?");
	text_str(&url, parameter->name);
	text_add(&url, "=");
	s3_add_encoded(&url, parameter->value);
}

static void sign(const struct catalog_client *client, struct attempt *a)
{
	char date[DATE_COMPACT_BYTES], payload[2 * SHA256_BYTES + 1];
	const char *encoded = a->request->path;
	uint8_t digest[DIGEST_BYTES_MAX];
	struct buf path;

	date_format_compact(clock_os()->wall_ms(clock_os()) / 1000, date);
	crypto_os()->hash(DIGEST_SHA256, a->body.len > 0 ? a->body : bytes_of_str(STR("")), digest);
	hex_encode((struct bytes){ digest, SHA256_BYTES }, payload);
	/* All services but S3 sign a path that is encoded a second time. */
	buf_init(&path, INT32_MAX);
	percent_encode(&path, encoded, strlen(encoded), strcmp(client->signing_name, "s3") == 0 ? "/%" : "/");
	const struct aws_scope scope = { str_of(date), str_of(client->storage->settings.region),
					 str_of(client->signing_name) };
	const struct aws_field headers[] = {
		{ STR("host"), str_of(client->endpoint.host) },
		{ STR("x-amz-content-sha256"), str_of(payload) },
		{ STR("x-amz-date"), str_of(date) },
		{ STR("x-amz-security-token"), s3_session_token(&a->credentials) },
	};
	const struct aws_request to_sign = {
		.method = a->request->body ? "POST" : "GET",
		.path = str_of_bytes(bytes_of_buf(&path)),
		.query = &a->request->parameter,
		.query_n = a->request->parameter.value.len > 0,
		.headers = headers,
		.headers_n = sizeof headers / sizeof *headers,
		.payload_hash = payload,
	};

	s3_request_sign(crypto_os(), &a->credentials, &scope, &to_sign, &a->signed_request);
	buf_release(&path);
}

static int set_headers(struct catalog_client *client, struct attempt *a, char *why)
{
	int err = renew_token(client, why);
	size_t n = 0;

	if (client->auth == CATALOG_AUTH_SIGV4)
		err = storage_get_own_credentials(client->storage, &a->credentials, why);
	if (err != OK)
		return err;
	if (client->auth == CATALOG_AUTH_SIGV4) {
		sign(client, a);
		for (; a->signed_request.headers[n]; n++)
			a->headers[n] = a->signed_request.headers[n];
	}
	if (client->authorization)
		a->headers[n++] = client->authorization;
	if (a->request->body)
		a->headers[n++] = "Content-Type: application/json";
	/* A catalog that may not vend credentials refuses a request that asks for them. */
	if (storage_wants_vended(client->storage))
		a->headers[n++] = "X-Iceberg-Access-Delegation: vended-credentials";
	a->headers[n++] = "Accept: application/json";
	a->headers[n] = NULL;
	return OK;
}

static const char *choose_hint(const struct catalog_client *client, const struct exchange *x, int err)
{
	static const char *const login_hints[] = {
		[CATALOG_AUTH_NONE] = "Set iceberg.token, iceberg.oauth.credential or iceberg.signing.name.",
		[CATALOG_AUTH_TOKEN] = "Check iceberg.token and its permissions.",
		[CATALOG_AUTH_OAUTH] = "Check the permissions of iceberg.oauth.credential, and iceberg.oauth.scope.",
		[CATALOG_AUTH_SIGV4] = "Check iceberg.signing.name, storage.s3.region and the key's permissions.",
	};

	if (x->is_untrusted)
		return HINT_TRUST;
	if (x->transfer.status == 0)
		return HINT_REACH;
	if (err == E_PERM)
		return login_hints[client->auth];
	return err == E_IO && x->transfer.status >= 300 && x->transfer.status <= 405 ? HINT_PATH : NULL;
}

static int run_attempt(struct catalog_client *client, struct attempt *a, json_t **ret, char *why)
{
	struct exchange x = { .method = a->request->body ? "POST" : "GET", .url = a->signed_request.url,
			      .headers = a->headers, .body = a->body, .is_conditional = a->request->body != NULL };
	struct catalog_refusal refusal;
	int err = set_headers(client, a, why);

	a->request->status = 0;
	if (err != OK)
		return err;
	build_url(client, a);
	err = run_exchange(client, &x, ret, &refusal);
	a->request->status = x.transfer.status;
	if (err == OK)
		return OK;
	if (err == E_PERM && client->auth == CATALOG_AUTH_SIGV4)
		storage_note_refusal(client->storage, &a->credentials);
	const char *hint = choose_hint(client, &x, err);

	return remote_fail(why, err, "cannot %s at %.80s: %s%s%s", a->request->verb, client->endpoint.host,
			   refusal.text, hint ? ". " : "", hint ? hint : "");
}

int catalog_client_send(struct catalog_client *client, struct catalog_request *request, json_t **ret, char *why)
{
	struct attempt a = { .request = request, .body = BYTES_NULL };
	size_t len = request->body ? json_dumpb(request->body, NULL, 0, JSON_COMPACT) : 0;
	char *text = mem_alloc(len + 1);

	*ret = NULL;
	if (request->body)
		a.body = (struct bytes){ (uint8_t *)text, (int32_t)json_dumpb(request->body, text, len, JSON_COMPACT) };
	int err = run_attempt(client, &a, ret, why);

	/* A catalog that has restarted may have forgotten its tokens. It has changed nothing, so this is safe. */
	if (client->auth == CATALOG_AUTH_OAUTH && (request->status == 401 || request->status == 419)) {
		mem_free(client->authorization);
		client->authorization = NULL;
		err = run_attempt(client, &a, ret, why);
	}
	mem_free(text);
	return err;
}
