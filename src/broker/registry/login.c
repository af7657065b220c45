/*
 * login.c - who an HTTP client is: by a password, a bearer token or a certificate.
 *
 * The registry takes only the kinds of login that some Kafka listener takes, and checks them with the same code. HTTP
 * repeats the password with each request, and hashing it takes milliseconds. So a header is remembered as right or
 * wrong until users, ACLs or keys change.
 */
#include <stdatomic.h>
#include <stdio.h>

#include "auth/encoding.h"
#include "auth/sasl/sasl_server.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "base/text.h"
#include "broker/cluster_time.h"
#include "broker/counters.h"
#include "broker/registry/registry.h"
#include "broker/security.h"
#include "wire/kafka_error.h"

#define KNOWN_MAX 4096
#define PENDING_MAX 512
#define PENDING_AFTER_FAILURE_MAX 64	/* of one address */
#define MESSAGE_BYTES_MAX 20000		/* more than the headers of a request */
#define HASH_BYTES 32
#define SUSPICION_US 10000000		/* after a failed login, for its address */
#define WRONG_CREDENTIALS "Unauthorized: the credentials are not valid."

struct known_login {
	struct smap_node node;
	uint8_t hash[HASH_BYTES];
	char name[];
};

struct repetition {			/* of a header that is known to be wrong */
	struct registry_process *process;
	struct registry_reply reply;
	struct loop_timer delay;
};

struct login {
	struct work work;		/* first member */
	struct registry_process *process;
	struct sasl_server exchange;
	uint8_t hash[HASH_BYTES];
	bool has_password;		/* the hash is its header's */
	uint64_t generation;		/* of the users when it began */
	struct loop_timer delay;
	struct registry_input input;	/* a copy */
	struct registry_reply reply;
};

/* ---- what the cluster takes ---- */

/* The replication listener of a managed cluster has SASL for brokers alone, even if all clients are anonymous. */
static bool authenticates_clients(const struct listener_security *l)
{
	if (l->tls && l->tls_settings.client_auth != TLS_PEER_NOT_ASKED)
		return true;
	for (enum sasl_mechanism mechanism = 0; l->sasl && mechanism < SASL_MECHANISM_N; mechanism++)
		if (mechanism != SASL_BROKER && l->mechanisms[mechanism])
			return true;
	return false;
}

static bool has_authentication(const struct security_settings *s)
{
	for (int i = 0; i < s->listeners_n; i++)
		if (authenticates_clients(&s->listeners[i]))
			return true;
	return !security_settings_accept_anonymous(s);
}

static bool takes_stored_users(const struct security_settings *s)
{
	for (int i = 0; i < s->listeners_n; i++) {
		const struct listener_security *l = &s->listeners[i];

		if (l->sasl && (l->mechanisms[SASL_SCRAM_SHA_256] || l->mechanisms[SASL_SCRAM_SHA_512]))
			return true;
		if (l->sasl && l->mechanisms[SASL_PLAIN] && !l->has_plain_users)
			return true;
	}
	return false;
}

/*
 * An isolated broker does not learn that a password was replaced or an ACL deleted, so its Kafka listeners turn clients
 * away. A registry without logins and ACLs has no access that could have been revoked, and keeps serializers running.
 */
static bool may_have_missed_revocation(const struct registry_process *p)
{
	const struct security *security = p->env->security;

	if (atomic_load(bell_word(p->env->bells, BELL_ISOLATED)) == 0)
		return false;
	return has_authentication(&security->settings) || security->state->acls_n > 0;
}

/* The first listener for this kind of token, or -1. Only a JSON Web Token has dots. */
static int find_token_listener(const struct security_settings *s, struct str token)
{
	bool is_jwt = memchr(token.p, '.', (size_t)token.len) != NULL;

	for (int i = 0; i < s->listeners_n; i++) {
		const struct listener_security *l = &s->listeners[i];

		if (l->sasl && l->mechanisms[SASL_OAUTHBEARER] &&
		    (is_jwt ? l->jwks_url != NULL : l->mechanisms[SASL_AWS_MSK_IAM]))
			return i;
	}
	return -1;
}

/* ---- serving as somebody ---- */

static struct ip_address address_of(const struct registry_input *input)
{
	struct ip_address address = { 0 };

	(void)ip_address_parse(str_of(input->peer ? input->peer : ""), &address);
	return address;
}

/* who has all but its principal and its address. */
static void serve_as(struct registry_process *p, struct identity who, struct str name,
		     const struct registry_input *input, struct registry_reply reply)
{
	char principal[AUTH_NAME_MAX + 8];
	struct buf identity;

	(void)snprintf(principal, sizeof principal, "User:%.*s", TEXT_STR(name));
	who.principal = str_of(principal);
	who.address = address_of(input);
	who.super_user = authorizer_is_super_user(p->env->security->settings.super_users, who.principal);
	if (who.access_key.len <= 0)
		who.access_key = STR("");
	buf_init(&identity, MESSAGE_BYTES_MAX);
	security_encode_identity(&who, &identity);
	registry_serve(p, bytes_of_buf(&identity), input, reply);
	buf_release(&identity);
}

/* ---- remembered passwords ---- */

static void forget_all(struct smap *headers)
{
	struct smap_node *next;

	for (struct smap_node *node = smap_each(headers, NULL); node; node = next) {
		next = smap_each(headers, node);
		smap_del(headers, node);
		mem_free(node);
	}
}

static void refresh_users(struct registry_process *p)
{
	(void)security_refresh(p->env);
	if (p->logins.generation != p->env->security->generation) {
		forget_all(&p->logins.known);
		forget_all(&p->logins.wrong);
	}
	p->logins.generation = p->env->security->generation;
}

static const struct known_login *find_known(const struct smap *headers, const uint8_t *hash)
{
	return (const struct known_login *)smap_find(headers, (struct str){ (const char *)hash, HASH_BYTES });
}

static void remember(struct login *l, struct smap *headers, struct str name)
{
	refresh_users(l->process);
	if (l->generation != l->process->logins.generation || find_known(headers, l->hash))
		return;
	if (headers->n >= KNOWN_MAX)
		forget_all(headers);
	struct known_login *known = mem_alloc(sizeof *known + (size_t)name.len + 1);

	memcpy(known->hash, l->hash, HASH_BYTES);
	memcpy(known->name, name.p, (size_t)name.len);
	smap_add(headers, &known->node, (struct str){ (const char *)known->hash, HASH_BYTES });
}

/* ---- refusals ---- */

static struct registry_login_source *find_source(struct registry_process *p, const char *peer)
{
	return &p->logins.sources[registry_hash(p->client_seed, str_of(peer)) / 2 % REGISTRY_CLIENT_SLOTS];
}

/* The name is only what the client has claimed. */
static void note_failed_login(struct registry_process *p, struct str name, const char *peer)
{
	char principal[AUTH_NAME_MAX + 8];

	(void)snprintf(principal, sizeof principal, "User:%.*s", TEXT_STR(name));
	registry_count(p, COUNT_LOGINS_FAILED);
	registry_note_refusal(p, (struct registry_refusal){ .kind = REGISTRY_REFUSED_LOGIN,
							    .principal = str_of(name.len > 0 ? principal : ""),
							    .address = str_of(peer) });
	registry_audit(p, &(struct registry_event){ str_of(principal), peer, "Login", NULL, NULL,
						    kafka_error_name(KAFKA_SASL_AUTHENTICATION_FAILED) });
}

/* The client has sent no credentials, or of a kind that this cluster does not take. */
static void ask_for_login(struct registry_process *p, const struct registry_input *input, struct registry_reply reply,
			  const char *message)
{
	registry_note_refusal(
		p, (struct registry_refusal){ .kind = REGISTRY_REFUSED_NO_LOGIN, .address = str_of(input->peer) });
	registry_refuse(p, reply, REGISTRY_UNAUTHORIZED, message);
}

static void delay_refusal(struct registry_process *p, struct loop_timer *timer)
{
	p->env->loop->calls->timer_set(p->env->loop, timer,
				       (uint64_t)p->env->security->settings.failed_login_delay_ms * 1000);
}

static void on_repetition_delayed(struct loop_timer *timer)
{
	struct repetition *repetition = timer->user;

	registry_refuse(repetition->process, repetition->reply, REGISTRY_UNAUTHORIZED, WRONG_CREDENTIALS);
	repetition->process->logins.delayed_n--;
	mem_free(repetition);
}

/* A fleet with an outdated password would otherwise take every place from the clients that have a right one. */
static void refuse_repetition(struct registry_process *p, const struct known_login *wrong, const char *peer,
			      struct registry_reply reply)
{
	note_failed_login(p, str_of(wrong->name), peer);
	if (p->logins.delayed_n >= KNOWN_MAX) {
		registry_refuse(p, reply, REGISTRY_UNAUTHORIZED, WRONG_CREDENTIALS);
		return;
	}
	struct repetition *repetition = mem_alloc(sizeof *repetition);

	*repetition = (struct repetition){ p, reply, { .fire = on_repetition_delayed, .user = repetition } };
	p->logins.delayed_n++;
	delay_refusal(p, &repetition->delay);
}

/* ---- one exchange ---- */

static struct login *open_login(struct registry_process *p, enum sasl_mechanism mechanism,
				const struct registry_input *input, struct registry_reply reply)
{
	struct login *l = mem_alloc(sizeof *l);
	const char *peer = input->peer ? input->peer : "";

	l->process = p;
	l->generation = p->logins.generation;
	l->reply = reply;
	l->input = (struct registry_input){
		mem_strdup(input->method, strlen(input->method)),
		mem_strdup(input->target, strlen(input->target)),
		{ mem_strdup(input->body.p, (size_t)input->body.len), input->body.len },
		mem_strdup(peer, strlen(peer)),
	};
	sasl_server_init(&l->exchange, p->env->security->crypto, mechanism);
	p->logins.pending_n++;
	find_source(p, peer)->pending_n++;
	p->held_bytes += (uint64_t)input->body.len;
	return l;
}

static void close_login(struct login *l)
{
	const void *copies[] = { l->input.method, l->input.target, l->input.body.p, l->input.peer };

	l->process->logins.pending_n--;
	find_source(l->process, l->input.peer)->pending_n--;
	l->process->held_bytes -= (uint64_t)l->input.body.len;
	for (size_t i = 0; i < sizeof copies / sizeof *copies; i++)
		mem_free((void *)(uintptr_t)copies[i]);
	sasl_server_release(&l->exchange);
	mem_free(l);
}

static void on_delayed(struct loop_timer *timer)
{
	struct login *l = timer->user;

	registry_refuse(l->process, l->reply, REGISTRY_UNAUTHORIZED, WRONG_CREDENTIALS);
	close_login(l);
}

static void refuse_login(struct login *l)
{
	struct str name = l->exchange.name.len > 0 ? str_of_bytes(bytes_of_buf(&l->exchange.name)) : STR("");
	struct registry_process *p = l->process;

	if (l->exchange.needs_newer_keys)
		atomic_fetch_add(bell_word(p->env->bells, BELL_UNKNOWN_TOKEN_KEYS), 1);
	if (l->has_password)
		remember(l, &p->logins.wrong, name);
	find_source(p, l->input.peer)->failed_us = registry_now_us(p);
	note_failed_login(p, name, l->input.peer);
	l->delay = (struct loop_timer){ .fire = on_delayed, .user = l };
	delay_refusal(p, &l->delay);
}

/* As in the worker, with one more rule: here a name with a 0 would pass for a shorter one. */
static bool may_have_name(const struct registry_process *p, enum identity_kind kind, struct str name)
{
	if (name.len <= 0 || memchr(name.p, 0, (size_t)name.len) || str_is(name, "ANONYMOUS"))
		return false;
	if (kind != IDENTITY_STORED_USER && kind != IDENTITY_CERTIFICATE)
		return true;
	return !security_settings_check_user(&p->env->security->settings, name);
}

static void conclude(struct login *l, enum sasl_result result)
{
	const struct sasl_server *s = &l->exchange;
	struct str name = str_of_bytes(bytes_of_buf(&s->name));

	if (result != SASL_SUCCESS || !may_have_name(l->process, s->kind, name)) {
		refuse_login(l);
		return;
	}
	if (s->kind == IDENTITY_STORED_USER)
		remember(l, &l->process->logins.known, name);
	const struct identity who = { .kind = s->kind, .access_key = str_of_bytes(bytes_of_buf(&s->access_key)),
				      .role_session = bytes_of_buf(&s->role_session), .groups = sasl_server_groups(s) };

	serve_as(l->process, who, name, &l->input, l->reply);
	close_login(l);
}

static void hash_password(struct work *work)
{
	sasl_server_hash_password(&((struct login *)work)->exchange);
}

static void on_hashed(struct work *work)
{
	struct login *l = (struct login *)work;

	conclude(l, sasl_server_finish_password(&l->exchange));
}

/* It releases the message. listener: its index; -1 for a stored user. */
static void step(struct login *l, int listener, struct buf *message)
{
	static const struct listener_security stored_users_only;
	struct role_env *env = l->process->env;
	const struct security *security = env->security;
	const struct sasl_context context = {
		.crypto = security->crypto,
		.authorizer = &security->authorizer,
		.listener = listener >= 0 ? &security->settings.listeners[listener] : &stored_users_only,
		.jwks = listener >= 0 ? security->listeners[listener].jwks : NULL,
		.now_ms = cluster_now_ms(env),
		.address = address_of(&l->input),
		.settings = &security->settings,
	};
	struct buf unused;

	buf_init(&unused, MESSAGE_BYTES_MAX);
	enum sasl_result result =
		sasl_server_step(&l->exchange, &context, str_of_bytes(bytes_of_buf(message)), &unused);

	explicit_bzero(message->p, message->len);
	buf_release(message);
	buf_release(&unused);
	if (result != SASL_HASH_PASSWORD) {
		conclude(l, result);
		return;
	}
	l->work = (struct work){ .run = hash_password, .done = on_hashed };
	env->registry->passwords->submit(env->registry->passwords, &l->work);
}

/* ---- the header ---- */

/*
 * A flood can arrive before the first of its passwords is known to be wrong. So no address gets more places than it
 * leaves free for others, and one that has just failed gets only a few.
 */
static bool admit_login(struct registry_process *p, const struct registry_input *input, struct registry_reply reply)
{
	const struct registry_login_source *source = find_source(p, input->peer);
	bool has_failed = source->failed_us != 0 && registry_now_us(p) - source->failed_us < SUSPICION_US;
	uint32_t places = PENDING_MAX - p->logins.pending_n;

	if (has_failed)
		places = min(places, (uint32_t)PENDING_AFTER_FAILURE_MAX);
	if (source->pending_n < places)
		return registry_requests_admit(p, input, reply);
	registry_refuse(p, reply, REGISTRY_BUSY, "The registry is busy with other logins. Try again.");
	return false;
}

static void check_password(struct registry_process *p, struct str encoded, const struct registry_input *input,
			   struct registry_reply reply)
{
	uint8_t hash[HASH_BYTES], decoded[MESSAGE_BYTES_MAX / 2];
	struct buf message;

	if (!takes_stored_users(&p->env->security->settings)) {
		ask_for_login(p, input, reply, "Unauthorized: this cluster has no SCRAM listener.");
		return;
	}
	p->env->security->crypto->hash(DIGEST_SHA256, bytes_of_str(encoded), hash);
	const struct known_login *known = find_known(&p->logins.known, hash);
	const struct known_login *wrong = find_known(&p->logins.wrong, hash);

	if (known) {
		serve_as(p, (struct identity){ .kind = IDENTITY_STORED_USER }, str_of(known->name), input, reply);
		return;
	}
	if (wrong) {
		refuse_repetition(p, wrong, input->peer, reply);
		return;
	}
	if (!admit_login(p, input, reply))
		return;
	struct login *l = open_login(p, SASL_PLAIN, input, reply);
	int32_t len = base64_decode(BASE64_STANDARD, encoded, decoded, sizeof decoded);
	struct str password = { (const char *)decoded, len };
	/* Without a colon, the name would include the password, and a failed login's name is logged. */
	struct str name = len > 0 && memchr(decoded, ':', (size_t)len) ? str_next_field(&password, ':') : STR("");

	memcpy(l->hash, hash, sizeof hash);
	l->has_password = true;
	buf_init(&message, MESSAGE_BYTES_MAX);
	buf_u8(&message, 0);
	buf_put_str(&message, name);
	buf_u8(&message, 0);
	buf_put_str(&message, password);
	explicit_bzero(decoded, sizeof decoded);
	step(l, -1, &message);
}

static void check_token(struct registry_process *p, struct str token, const struct registry_input *input,
			struct registry_reply reply)
{
	int listener = find_token_listener(&p->env->security->settings, token);
	struct buf message;

	if (listener < 0) {
		ask_for_login(p, input, reply, "Unauthorized: this cluster has no listener for such a token.");
		return;
	}
	if (!admit_login(p, input, reply))
		return;
	buf_init(&message, MESSAGE_BYTES_MAX);
	buf_put_str(&message, STR("n,,\1auth=Bearer "));
	buf_put_str(&message, token);
	buf_put_str(&message, STR("\1\1"));
	step(open_login(p, SASL_OAUTHBEARER, input, reply), listener, &message);
}

void registry_log_in(struct registry_process *p, struct str authorization, struct str certified_name,
		     const struct registry_input *input, struct registry_reply reply)
{
	const struct security *security = p->env->security;
	struct str scheme = str_next_field(&authorization, ' ');
	struct str credentials = authorization.len > 0 ? conf_trim(authorization) : STR("");

	refresh_users(p);
	/* Clients do not repeat a request that got 401 or 403. */
	if (security->settings.secured && security->generation == 0)
		registry_refuse(p, reply, REGISTRY_STORE_ERROR, "The broker has not loaded its users yet. Try again.");
	else if (may_have_missed_revocation(p))
		registry_refuse(p, reply, REGISTRY_UNAVAILABLE,
				"This broker is cut off from its cluster, and cannot check access. Try another one.");
	else if (!has_authentication(&security->settings))
		serve_as(p, (struct identity){ .kind = IDENTITY_ANONYMOUS }, STR("ANONYMOUS"), input, reply);
	else if (str_is_nocase(scheme, "Basic") && credentials.len > 0)
		check_password(p, credentials, input, reply);
	else if (str_is_nocase(scheme, "Bearer") && credentials.len > 0)
		check_token(p, credentials, input, reply);
	else if (may_have_name(p, IDENTITY_CERTIFICATE, certified_name))
		serve_as(p, (struct identity){ .kind = IDENTITY_CERTIFICATE }, certified_name, input, reply);
	else
		ask_for_login(p, input, reply,
			      "Unauthorized: log in with the name and password of a SCRAM user "
			      "(basic.auth.user.info), or with a client certificate.");
}
