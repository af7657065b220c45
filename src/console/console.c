/* console.c - see console.h. */
#include "console/console.h"

#include <stdio.h>

#include "auth/records.h"
#include "auth/sasl/oidc.h"
#include "base/mem.h"
#include "base/strings.h"
#include "console/access.h"
#include "console/assets.h"
#include "console/discovery.h"
#include "console/gateway.h"
#include "console/permissions.h"
#include "console/response.h"
#include "console/sampler.h"
#include "console/schemas.h"
#include "console/session.h"
#include "console/sign_in.h"
#include "console/signed_calls.h"
#include "control/security/people.h"
#include "control/store/records.h"
#include "json/record.h"
#include "json/wire_json.h"
#include "os/crypto/crypto_os.h"

#define ASSETS "/console/assets/"
#define MSK "/console/msk"
#define SAMPLES_ACTION "kafka:DescribeClusterV2"
#define SCRAM_ITERATIONS 8192

struct console {
	struct console_options options;
	struct api_server *api;
	struct sessions *sessions;
	struct sampler *sampler;
	struct gateway gateway;
};

struct console *console_open(const struct console_options *options, struct api_server *api)
{
	struct console *console = mem_alloc(sizeof *console);

	console->options = *options;
	console->api = api;
	console->sessions = sessions_open(&console->options);
	console->gateway.options = &console->options;
	console->gateway.remotes = remotes_open(&console->options);
	console->sampler = sampler_open(&console->options, console->gateway.remotes);
	console->gateway.decoders = decoders_open(&console->options, console->gateway.remotes);
	return console;
}

/* Whether the target is this path or lies below it. */
static bool is_under(const char *target, const char *path)
{
	return strncmp(target, path, strlen(path)) == 0 && strchr("/?", target[strlen(path)]);
}

static bool is_page(const struct http_request *request)
{
	static const char *const views[] = { "/", "/clusters", "/configurations", "/create", "/audit", SIGN_IN_PATH };
	struct str accepted = str_of(http_find_header(request, "Accept"));

	/* A signed GET of "/" is a call of an AWS query API. */
	if (strcmp(request->method, "GET") != 0 || http_find_header(request, "X-Amz-Date"))
		return false;
	for (size_t i = 0; i < sizeof views / sizeof views[0]; i++)
		if (is_under(request->target, views[i]))
			return true;
	/* A browser at a mistyped address gets the page, which says so. No client of the API asks for these types. */
	return str_has_prefix(accepted, STR("text/html,application/xhtml+xml")) &&
	       !is_under(request->target, "/console");
}

static bool is_loopback_host(const char *host)
{
	size_t len = host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":");

	return (len == strlen("localhost") && strncasecmp(host, "localhost", len) == 0) ||
	       strncmp(host, "[::1]", strlen("[::1]")) == 0 ||
	       (strncmp(host, "127.", strlen("127.")) == 0 && strspn(host, "0123456789.") == len);
}

/* A reverse proxy may end TLS and replace Host. The operator has then named the console's URL, for the provider. */
static bool is_through_proxy(const struct console *console, const char *host, const char *origin)
{
	const char *url = provider_get_console_url(people_find_provider(console->options.control, NULL));

	if (!url[0] || !host)
		return false;
	return origin ? strcmp(origin, url) == 0 : strcasecmp(host, oidc_issuer_name(url)) == 0;
}

/*
 * Returns NULL, or why the request is refused. For a listener on loopback without TLS, any other name in Host means
 * DNS rebinding. With TLS, the browser has checked the name against the certificate.
 */
static const char *check_origin(const struct console *console, const struct http_request *request)
{
	const char *host = http_find_header(request, "Host"), *origin = http_find_header(request, "Origin");
	const char *scheme = console->options.tls ? "https://" : "http://";

	if (is_through_proxy(console, host, origin) && (origin || strcmp(request->method, "GET") == 0))
		return NULL;
	if (!host || (!console->options.tls && !console->options.serves_any_host && !is_loopback_host(host)))
		return "Without TLS, the console is served only as localhost or a loopback address.";
	if (origin ? strncmp(origin, scheme, strlen(scheme)) != 0 || strcasecmp(origin + strlen(scheme), host) != 0 :
	    strcmp(request->method, "GET") != 0)
		return "The request does not come from the console's own page.";
	return NULL;
}

static const char *content_type(const char *name)
{
	const char *extension = strrchr(name, '.');

	return strcmp(extension, ".js") == 0 ? "text/javascript; charset=utf-8" :
	       strcmp(extension, ".css") == 0 ? "text/css; charset=utf-8" :
	       strcmp(extension, ".svg") == 0 ? "image/svg+xml" : "text/html; charset=utf-8";
}

static void send_asset(struct http_exchange *exchange, const char *name)
{
	for (const struct asset *asset = console_assets; asset->name; asset++)
		if (strcmp(asset->name, name) == 0) {
			response_send(exchange, 200, content_type(asset->name), asset->bytes, asset->len, NULL);
			return;
		}
	response_fail(exchange, 404, "There is no such file.");
}

/* The body is { cluster, since }, with `topic` or `group` for the samples of one. */
static void send_samples(const struct console *console, const char *key, const struct http_request *request,
			 struct http_exchange *exchange)
{
	json_t *input = json_loadb(request->body, request->body_len, 0, NULL);
	bool is_topic = json_is_string(json_object_get(input, "topic"));
	const char *kind = is_topic ? "topic" : "group", *name = json_string_value(json_object_get(input, kind));
	const struct access_rule rule = { is_topic ? "kafka-cluster:DescribeTopic" : "kafka-cluster:DescribeGroup",
					  kind, kind };
	struct source source;
	struct access access = { console->options.control, caller_of_request(request, key), .cluster_arn = source.arn };
	int64_t since_ms = record_int(input, "since");
	char why[CONTROL_WHY_BYTES];

	if (!source_find(&console->options, record_text(input, "cluster"), &source))
		response_fail(exchange, 200, "The cluster %.100s does not exist.", record_text(input, "cluster"));
	else if (name && !access_check(&access, &rule, input, why))
		response_fail(exchange, 403, "%s", why);
	else if (name)
		response_send_json(exchange, 200,
				   sampler_render_one(console->sampler, &source, since_ms, is_topic, name),
				   NULL);
	else if (!access_allows(&access, SAMPLES_ACTION))
		response_fail(exchange, 403, "The policy of %s does not allow " SAMPLES_ACTION " on %s.",
			      caller_describe(access.control, &access.caller), source.arn);
	else
		response_send_json(exchange, 200, sampler_render(console->sampler, &source, since_ms), NULL);
	json_decref(input);
}

/* The body is { password, mechanism }. The response has the other members of an upsertion, but for the name. */
static void send_salted_password(const struct http_request *request, struct http_exchange *exchange)
{
	json_t *input = json_loadb(request->body, request->body_len, 0, NULL);
	bool is_sha_256 = json_integer_value(json_object_get(input, "mechanism")) == SCRAM_SHA_256;
	enum digest digest = is_sha_256 ? DIGEST_SHA256 : DIGEST_SHA512;
	uint8_t salt[32], salted[DIGEST_BYTES_MAX];

	crypto_os()->random(salt, sizeof salt);
	crypto_os()->pbkdf2(digest, bytes_of_str(str_of(record_text(input, "password"))),
			    (struct bytes){ salt, sizeof salt }, SCRAM_ITERATIONS, salted);
	response_send_json(exchange, 200, json_pack(
		"{s:i, s:o, s:o}", "iterations", SCRAM_ITERATIONS,
		"salt", wire_hex_to_json((struct bytes){ salt, sizeof salt }),
		"salted_password", wire_hex_to_json((struct bytes){ salted, digest_bytes(digest) })), NULL);
	json_decref(input);
}

static void handle_signed_in(struct console *console, const struct http_request *request,
			     struct http_exchange *exchange)
{
	const char *key = sessions_find_key(console->sessions, request);
	struct http_request inner = *request;

	if (!key) {
		response_fail(exchange, 401, "Your session has ended. Sign in again.");
	} else if (is_under(request->target, MSK)) {
		inner.target += strlen(MSK);
		api_server_handle_session(console->api, key, &inner, exchange);
	} else if (strcmp(request->target, "/console/kafka") == 0) {
		gateway_handle(&console->gateway, key, request, exchange);
	} else if (strcmp(request->target, "/console/schemas") == 0) {
		schemas_handle(&console->gateway, key, request, exchange);
	} else if (strcmp(request->target, "/console/permissions") == 0) {
		permissions_handle(&console->options, key, request, exchange);
	} else if (strcmp(request->target, "/console/salt") == 0) {
		send_salted_password(request, exchange);
	} else if (strcmp(request->target, "/console/samples") == 0) {
		send_samples(console, key, request, exchange);
	} else {
		response_fail(exchange, 404, "The console has no such call.");
	}
}

static void handle_signed_call(struct console *console, const struct http_request *request,
			       struct http_exchange *exchange)
{
	json_t *key = api_server_authenticate_key(console->api, request, exchange);

	if (key)
		signed_calls_handle(&console->gateway, json_string_value(key), request, exchange);
	json_decref(key);
}

void console_handle(void *ctx, const struct http_request *request, struct http_exchange *exchange)
{
	struct console *console = ctx;
	const char *refusal = check_origin(console, request);

	if (is_under(request->target, "/prometheus/targets"))
		discovery_handle(console->options.control, request, exchange);
	else if (strcmp(request->target, SIGNED_CALLS_PATH) == 0 && strcmp(request->method, "POST") == 0)
		handle_signed_call(console, request, exchange);
	else if (!is_page(request) && !is_under(request->target, "/console"))
		api_server_handle(console->api, request, exchange);
	else if (refusal)
		response_fail(exchange, 403, "%s", refusal);
	else if (is_page(request))
		send_asset(exchange, "index.html");
	else if (strncmp(request->target, ASSETS, strlen(ASSETS)) == 0)
		send_asset(exchange, request->target + strlen(ASSETS));
	else if (strcmp(request->target, "/console/session") == 0)
		sessions_handle(console->sessions, request, exchange);
	else if (strcmp(request->target, "/console/sign-in") == 0 && strcmp(request->method, "POST") == 0)
		sign_ins_begin(sessions_get_sign_ins(console->sessions), exchange);
	else
		handle_signed_in(console, request, exchange);
}
