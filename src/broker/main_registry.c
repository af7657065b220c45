/* main_registry.c - see main_registry.h. */
#include "broker/main_registry.h"

#include <errno.h>
#include <stdio.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/conf_registry.h"
#include "base/memory_budget.h"
#include "base/strings.h"
#include "broker/host.h"
#include "broker/main_security.h"
#include "broker/registry/registry.h"
#include "broker/security.h"
#include "broker/supervisor/super.h"
#include "os/crypto/hash_os.h"
#include "os/crypto/tls_os.h"
#include "os/disk/spill_os.h"
#include "os/http/http_server_os.h"
#include "os/work_os.h"
#include "schema/converter.h"
#include "schema/registry_http.h"

#define SETTING "schema.registry.listeners"
#define CERTIFICATE_NAMES_MAX 8192

struct lane {
	struct schema_lane port;	/* first member */
	struct converter converter;
};

struct overflow {
	struct registry_overflow port;	/* first member */
	struct role_env *env;
	struct spill *spill;
	bool has_failed;
};

struct registry_host {
	struct registry_ports ports;
	struct lane parser, checker;
	struct overflow overflow;
	struct role_env *env;
	struct loop_os *loop;
	struct listener_security tls_listener;	/* a copy of the Kafka listener's */
	struct net_tls *tls;
	struct principal_map *principals;	/* NULL: a certificate is no login */
};

/* ---- settings ---- */

static bool parse_listener(struct str url, struct registry_listener *ret)
{
	ret->tls = str_skip_prefix(&url, "https://");
	if (!ret->tls && !str_skip_prefix(&url, "http://"))
		return false;
	if (url.len > 0 && url.p[url.len - 1] == '/')
		url.len--;
	(void)snprintf(ret->address, sizeof ret->address, "%.*s", (int)url.len, url.p);
	return url.len < REGISTRY_ADDRESS_BYTES && address_split(url).port_number > 0;
}

int registry_listeners(const struct conf *conf, struct registry_listener *ret, char *err)
{
	struct str url;
	int n = 0;

	if (conf_registry_is_for_gateway(conf))
		return 0;
	for (int32_t at = 0; conf_list_next(str_of(conf_str(conf, SETTING)), &at, &url); n++) {
		if (n == HOST_REGISTRY_MAX) {
			(void)snprintf(err, CONF_ERR_BYTES, SETTING " has more than %d addresses", HOST_REGISTRY_MAX);
			return E_BAD;
		}
		if (!parse_listener(url, &ret[n])) {
			(void)snprintf(err, CONF_ERR_BYTES,
				       SETTING " must be http://HOST:PORT or https://HOST:PORT, not %.*s",
				       (int)url.len, url.p);
			return E_BAD;
		}
	}
	return n;
}

static bool has_listener(const struct conf *conf, bool tls)
{
	struct registry_listener listeners[HOST_REGISTRY_MAX];
	char unused[CONF_ERR_BYTES];

	for (int n = registry_listeners(conf, listeners, unused); n > 0; n--)
		if (listeners[n - 1].tls == tls)
			return true;
	return false;
}

/* On a listener with SASL, a certificate does not say who the user is. */
static bool logs_in_by_certificate(const struct listener_security *l)
{
	return l->tls && !l->sasl && l->tls_settings.client_auth != TLS_PEER_NOT_ASKED;
}

/* NULL: there is none. The brokers' own listener comes last, since clients may not trust its certificate. */
static const struct listener_security *choose_tls_listener(const struct conf *conf, const struct security_settings *s)
{
	const char *name = conf_str(conf, "schema.registry.tls.listener.name");
	const struct listener_security *best = NULL;
	int best_rank = 0;

	for (int i = 0; i < s->listeners_n; i++) {
		const struct listener_security *l = &s->listeners[i];
		int rank = 1 + logs_in_by_certificate(l) + 2 * (i != s->inter_broker);

		if (!l->tls || (name && name[0] && !str_is_nocase(l->name, name)) || rank <= best_rank)
			continue;
		best = l;
		best_rank = rank;
	}
	return best;
}

static bool has_sasl_over_tls(const struct security_settings *s)
{
	for (int i = 0; i < s->listeners_n; i++)
		if (s->listeners[i].sasl && s->listeners[i].tls)
			return true;
	return false;
}

int registry_preflight(const struct conf *conf, void (*on_warning)(void *ctx, const char *msg), char *err)
{
	struct security_settings *settings = mem_alloc(sizeof *settings);
	int rc = security_settings_read(conf, settings, err);

	if (rc == OK && has_listener(conf, true) && !choose_tls_listener(conf, settings)) {
		(void)snprintf(err, CONF_ERR_BYTES,
			       SETTING " has https, which needs the certificate of an SSL or SASL_SSL listener. "
				       "Add one to listeners, or correct schema.registry.tls.listener.name.");
		rc = E_BAD;
	}
	if (rc == OK && has_listener(conf, false) && has_sasl_over_tls(settings))
		on_warning(NULL, "the schema registry accepts passwords without TLS; use https in " SETTING);
	security_settings_release(settings);
	mem_free(settings);
	return rc;
}

/* ---- moldau-schema ---- */

static enum schema_answer ask(struct schema_lane *port, enum schema_operation operation, struct bytes payload,
			      struct buf *out)
{
	struct converter *converter = &((struct lane *)port)->converter;
	char why[SCHEMA_WHY_BYTES];

	if (converter_ask(converter, operation, payload, out, why))
		return SCHEMA_ANSWERED;
	buf_reset(out);
	buf_put_str(out, str_of(why));
	if (converter->is_at_fault)
		return SCHEMA_UNAVAILABLE;
	return converter->is_exhausted ? SCHEMA_EXHAUSTED : SCHEMA_REFUSED;
}

struct registry_host *registry_host_new(void)
{
	struct registry_host *host = mem_alloc(sizeof *host);

	host->parser.port.ask = host->checker.port.ask = ask;
	if (converter_start_launcher(&host->parser.converter) && converter_start_launcher(&host->checker.converter))
		return host;
	mem_free(host);
	return NULL;
}

/* A confined process cannot start another launcher, but the supervisor starts the role again. */
static void on_launcher_gone(void *ctx, int fd)
{
	struct role_env *env = ((struct registry_host *)ctx)->env;

	(void)fd;
	env->log(env, LOG_ERROR, "the process that starts moldau-schema has ended", NULL, NULL);
	env->loop->calls->stop(env->loop, SUPER_FAILED);
}

/* ---- schemas beyond the memory bound ---- */

static const char *put_text(struct registry_overflow *port, struct str text)
{
	struct overflow *overflow = (struct overflow *)port;
	const char *copy = spill_os_put(overflow->spill, text.p, (size_t)text.len);

	if (!copy && !overflow->has_failed)
		overflow->env->log(overflow->env, LOG_WARN,
				   "schemas that exceed the memory bound cannot be written to the log directory",
				   strerror(errno),
				   "They stay in memory. Free disk space, or give the broker more memory.");
	overflow->has_failed |= !copy;
	return copy;
}

static void drop_text(struct registry_overflow *port, const char *copy)
{
	spill_os_drop(((struct overflow *)port)->spill, copy);
}

/* ---- HTTP ---- */

static void send_response(void *exchange, int status, struct buf *body)
{
	static const struct http_header challenge[] = { { "Content-Type", REGISTRY_MEDIA_TYPE },
							{ "WWW-Authenticate", "Basic realm=\"schema registry\"" } };

	if (status == REGISTRY_UNAUTHORIZED)
		http_respond(exchange,
			     &(struct http_response){ status, challenge, 2, (const char *)body->p, body->len });
	else
		http_respond_with_buffer(exchange, status, REGISTRY_MEDIA_TYPE, body);
}

static struct str text_of(const struct buf *b)
{
	return b->bad || b->len == 0 ? STR("") : str_of_bytes(bytes_of_buf(b));
}

/* Appends nothing unless the client has shown a certificate that a rule gives a name. */
static void map_certificate(const struct registry_host *host, struct http_exchange *exchange, struct buf *name)
{
	struct buf subject, alt_names;

	buf_init(&subject, CERTIFICATE_NAMES_MAX);
	buf_init(&alt_names, CERTIFICATE_NAMES_MAX);
	bool is_named = http_exchange_certificate(exchange, &subject, &alt_names) && !subject.bad &&
			principal_map_apply(host->principals, text_of(&subject), text_of(&alt_names), name);

	if (!is_named)
		buf_reset(name);
	buf_release(&subject);
	buf_release(&alt_names);
}

static void on_request(void *ctx, const struct http_request *request, struct http_exchange *exchange)
{
	const struct registry_input input = { request->method, request->target,
					      { request->body, (int32_t)request->body_len }, request->peer };
	const struct registry_reply reply = { send_response, exchange };
	const char *authorization = http_find_header(request, "Authorization");
	struct registry_host *host = ctx;
	struct buf name;

	if (!registry_http_accepts_body(request)) {
		registry_refuse(host->env->role, reply, REGISTRY_WRONG_MEDIA_TYPE, REGISTRY_MEDIA_TYPE_MESSAGE);
		return;
	}
	buf_init(&name, AUTH_NAME_MAX);
	if (request->tls && host->principals && !authorization)
		map_certificate(host, exchange, &name);
	registry_log_in(host->env->role, str_of(authorization), str_of_bytes(bytes_of_buf(&name)), &input, reply);
	buf_release(&name);
}

/* Whether anybody on the internet could own the name. Containers reach their host by a name under .internal. */
static bool is_public_name(struct str host)
{
	struct ip_address unused;
	struct str label = STR("");

	if (host.len <= 0 || !memchr(host.p, '.', (size_t)host.len) || ip_address_parse(host, &unused))
		return false;
	while (host.len > 0)
		label = str_next_field(&host, '.');
	return !str_is_nocase(label, "internal") && !str_is_nocase(label, "localhost");
}

/* A web page can make its own name resolve to loopback (DNS rebinding). The browser then lets it send anything. */
static void on_loopback_request(void *ctx, const struct http_request *request, struct http_exchange *exchange)
{
	const char *name = http_find_header(request, "Host");
	struct registry_host *host = ctx;

	if (name && is_public_name(address_split(str_of(name)).host))
		registry_refuse(host->env->role, (struct registry_reply){ send_response, exchange }, REGISTRY_FORBIDDEN,
				"On loopback without TLS, the registry is not served under a public name. Use "
				"localhost in the URL, or in the Host header of your proxy.");
	else
		on_request(ctx, request, exchange);
}

static bool open_tls(struct registry_host *host)
{
	struct listener_security *l = &host->tls_listener;
	char why[CONF_ERR_BYTES];

	*l = *choose_tls_listener(host->env->conf, &host->env->security->settings);
	if (logs_in_by_certificate(l)) {
		l->tls_settings.client_auth = TLS_PEER_REQUESTED;	/* the same port takes passwords */
		host->principals = principal_map_compile(str_of(l->mapping_rules), why, sizeof why);
	}
	security_watch_server_tls(host->env, l, &host->tls);
	return host->tls != NULL;
}

bool registry_host_open(struct registry_host *host, struct role_env *env, struct loop_os *loop)
{
	host->env = env;
	host->loop = loop;
	host->parser.converter.heap_mib = (uint32_t)(memory_bound(env->budget, MEMORY_SCHEMA_PARSER) >> 20);
	host->checker.converter.heap_mib = host->parser.converter.heap_mib;
	http_server_limit_memory(memory_bound(env->budget, MEMORY_REGISTRY_REQUESTS));
	host->parser.port.work = work_os_new_urgent(loop);
	host->checker.port.work = work_os_new_urgent(loop);
	host->overflow = (struct overflow){ .port = { memory_bound(env->budget, MEMORY_SCHEMAS), put_text, drop_text },
					    .env = env,
					    .spill = spill_os_new(env->log_dir) };
	host->ports = (struct registry_ports){ &host->parser.port, &host->checker.port, work_os_new(loop),
					       hash_os_try_md5, &host->overflow.port };
	env->registry = &host->ports;
	loop_os_watch(loop, host->parser.converter.process.launcher.life_fd, on_launcher_gone, host);
	loop_os_watch(loop, host->checker.converter.process.launcher.life_fd, on_launcher_gone, host);
	return !has_listener(env->conf, true) || open_tls(host);
}

/* A confined process cannot resolve names. */
static bool is_plain_loopback(const struct registry_listener *listener)
{
	struct str host = address_split(str_of(listener->address)).host;

	if (listener->tls)
		return false;
	return str_is(host, "localhost") || str_is(host, "::1") || str_has_prefix(host, STR("127."));
}

void registry_host_listen(struct registry_host *host)
{
	struct registry_listener listeners[HOST_REGISTRY_MAX];
	char unused[CONF_ERR_BYTES];
	int n = registry_listeners(host->env->conf, listeners, unused);
	uint32_t connections = (uint32_t)memory_bound(host->env->budget, MEMORY_REGISTRY_CONNECTIONS);

	for (int i = 0; i < n; i++) {
		struct tls_os *tls = listeners[i].tls ? (struct tls_os *)host->tls : NULL;
		http_handler *handler = is_plain_loopback(&listeners[i]) ? on_loopback_request : on_request;
		const struct http_limits limits = { REGISTRY_BODY_BYTES_MAX, connections / (uint32_t)n };

		must(http_server_start_with_limits(host->loop, FD_REGISTRY + i, tls, limits, handler, host) == OK);
	}
}
