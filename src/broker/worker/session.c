/* session.c - see session.h. */
#include "broker/worker/session.h"

#include "auth/sasl/sasl_server.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "base/text.h"
#include "broker/purpose.h"
#include "broker/security.h"
#include "broker/worker/throttle.h"
#include "broker/worker/traffic/reasons.h"
#include "broker/worker/worker.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define LOGIN_TIMEOUT_US (UINT64_C(30) * 1000000)
#define OVER_LIMIT_TIMEOUT_US (UINT64_C(5) * 1000000)
#define OVER_LIMIT_MAX 128		/* connections of a worker; a further one closes the oldest */
#define ANONYMOUS "ANONYMOUS"
#define ALT_NAMES_MAX 65536		/* bytes */
#define LIFETIME_MAX_MS (INT64_C(3650) * 24 * 3600 * 1000)	/* fits in microseconds, and in Java's nanoseconds */
#define LOG_LINES_PER_SECOND 10
#define TOKEN_MAX 16384			/* bytes of one of our own SASL messages */

/* Of one SaslAuthenticate request, in its arena. */
struct login_step {
	struct work work;		/* first member: the callbacks get &work */
	struct req *q;
	struct sasl_server *exchange;
};

static const struct listener_security *listener_of(const struct conn *c)
{
	return &c->w->env->security->settings.listeners[c->listener];
}

void session_log(struct conn *c, const char *message, const char *what, const char *hint)
{
	struct worker *w = c->w;
	uint64_t second = worker_now_us(w) / 1000000;
	char detail[700];
	struct text t = text_open(detail, sizeof detail);

	if (second != w->audit.second)
		w->audit = (struct audit_limit){ .second = second, .suppressed = w->audit.suppressed };
	if (++w->audit.lines > LOG_LINES_PER_SECOND) {
		w->audit.suppressed++;
		return;
	}
	text_add(&t, "listener=");
	text_str(&t, listener_of(c)->name);
	text_printf(&t, " host=%s suppressed=%u %s", w->env->net->calls->peer(c->nc), w->audit.suppressed, what);
	for (size_t i = 0; i < t.len; i++)
		if ((unsigned char)detail[i] < ' ' || detail[i] == 0x7f)
			detail[i] = '?';
	w->audit.suppressed = 0;
	w->env->log(w->env, LOG_WARN, message, detail, hint);
}

/* The principal is only what the client has claimed. */
static void audit_refused_login(struct conn *c, const char *type, struct str name)
{
	char principal[AUTH_NAME_MAX];
	struct text t = text_open(principal, sizeof principal);

	text_add(&t, type);
	text_str(&t, name);
	audit_event(c, (struct str){ principal, (int32_t)t.len }, "Login", STR("Cluster"),
		    kafka_error_name(KAFKA_SASL_AUTHENTICATION_FAILED));
}

/* ---- the identity ---- */

/* login: NULL without SASL. */
static void establish(struct conn *c, enum identity_kind kind, struct bytes name, const struct sasl_server *login)
{
	struct session *s = &c->session;
	struct str type = kind == IDENTITY_BROKER || kind == IDENTITY_READER ? STR("Broker:") : STR("User:");
	struct bytes key = login ? bytes_of_buf(&login->access_key) : (struct bytes){ NULL, 0 };
	struct bytes claims = login ? bytes_of_buf(&login->role_session) : (struct bytes){ NULL, 0 };
	struct str groups = login ? sasl_server_groups(login) : STR_NULL;
	int32_t principal_len = type.len + name.len;
	struct buf names;
	size_t len;

	buf_init(&names, INT32_MAX);
	buf_put_str(&names, type);
	buf_put_str(&names, str_of_bytes(name));
	buf_u8(&names, 0);		/* logs show the principal */
	buf_put_str(&names, str_of_bytes(key));
	buf_put_str(&names, str_of_bytes(claims));
	buf_put_str(&names, groups);
	mem_free(s->names);
	s->names = (char *)buf_steal(&names, &len);
	s->identity.kind = kind;
	s->identity.principal = (struct str){ s->names, principal_len };
	s->identity.access_key = (struct str){ s->names + principal_len + 1, key.len };
	s->identity.role_session = (struct bytes){ (uint8_t *)s->names + principal_len + 1 + key.len, claims.len };
	s->identity.groups = groups.len < 0 ? STR_NULL : (struct str){ s->names + len - groups.len, groups.len };
	s->identity.super_user = authorizer_is_super_user(c->w->env->security->settings.super_users,
							  s->identity.principal);
	s->phase = SESSION_ESTABLISHED;
	s->deadline_us = 0;
	c->w->env->net->calls->set_max_frame(c->nc, c->w->request_bytes_max);
}

static bool map_certificate(struct conn *c, const char *subject, struct buf *name)
{
	struct buf alt_names;

	buf_init(&alt_names, ALT_NAMES_MAX);
	c->w->env->net->calls->alt_names(c->nc, &alt_names);
	bool ok = principal_map_apply(c->w->env->security->listeners[c->listener].principals, str_of(subject),
				      alt_names.bad ? STR("") : str_of_bytes(bytes_of_buf(&alt_names)), name);

	buf_release(&alt_names);
	return ok && !str_is(str_of_bytes(bytes_of_buf(name)), ANONYMOUS);
}

/* Returns NULL, or why the certificate is refused, which it has logged. */
static const char *name_certificate(struct conn *c, const char *subject, struct buf *name)
{
	if (!map_certificate(c, subject, name)) {
		session_log(c, "no rule of ssl.principal.mapping.rules gives a name for the certificate", subject,
			    subject[0] ? NULL : "It has no subject. Add a SAN: rule for its subjectAltName.");
		return "no rule gives a name for it";
	}
	const char *why =
		security_settings_check_user(&c->w->env->security->settings, str_of_bytes(bytes_of_buf(name)));

	if (why)
		session_log(c, "a certificate was refused for its name", subject, why);
	return why;
}

static bool establish_without_sasl(struct req *q)
{
	struct conn *c = q->conn;
	const char *subject = c->w->env->net->calls->subject(c->nc);
	struct buf name;

	buf_init(&name, AUTH_NAME_MAX);
	if (!subject)
		buf_put_str(&name, STR(ANONYMOUS));
	const char *why = subject ? name_certificate(c, subject, &name) : NULL;

	if (!why) {
		establish(c, subject ? IDENTITY_CERTIFICATE : IDENTITY_ANONYMOUS, bytes_of_buf(&name), NULL);
	} else {
		count_add(c->w, COUNT_LOGINS_FAILED, 1);
		audit_refused_login(c, "Certificate:", str_of(subject));
		reasons_note_login(q, str_of(subject), NULL, why);
	}
	buf_release(&name);
	return !why;
}

static void free_exchange(struct sasl_server *exchange)
{
	if (exchange)
		sasl_server_release(exchange);
	mem_free(exchange);
}

void session_release(struct session *s)
{
	free_exchange(s->exchange);
	mem_free(s->names);
}

static bool has_same_user(const struct auth_state *state, struct str name, int64_t created)
{
	const struct auth_user *user = auth_find_user(state, name);

	return user && user->origin.created == created;
}

static bool is_revoked(const struct conn *c)
{
	const struct security *security = c->w->env->security;
	const struct session *s = &c->session;
	const struct identity *who = &s->identity;
	struct str name = who->principal;

	/* A SCRAM user with the token's name may have been created since the login. */
	if (who->kind == IDENTITY_TOKEN)
		return str_skip_prefix(&name, "User:") &&
		       security_settings_check_token(&security->settings, listener_of(c), security->state, name);
	if (who->kind == IDENTITY_STORED_USER)
		return str_skip_prefix(&name, "User:") && !has_same_user(security->state, name, s->user_created);
	if (who->kind == IDENTITY_READER)
		return str_skip_prefix(&name, "Broker:") && !auth_has_reader(security->state, name);
	return who->kind == IDENTITY_ACCESS_KEY && !authorizer_allows_connect(&security->authorizer, who);
}

/*
 * An abort also drops a response that is queued but not sent. A user that deletes itself would then be told that this
 * has failed, so its connection is closed only after that response.
 */
static void disconnect_revoked(struct conn *c)
{
	if (c->session.is_altering_users)
		conn_drain(c);
	else
		conn_abort(c);
}

static void refresh_credentials(struct worker *w)
{
	if (!security_refresh(w->env))
		return;
	throttle_review(w);
	for (struct conn *c = w->conns; c; c = c->next) {
		if (c->closing || c->session.is_revoked || !is_revoked(c))
			continue;
		session_log(c, "a connection is closed because its credential was revoked", c->session.names, NULL);
		c->session.is_revoked = true;
		disconnect_revoked(c);
	}
}

/* The list of connections has the newest first. */
static void make_room_over_limit(struct worker *w)
{
	struct conn *oldest = NULL;
	int n = 0;

	for (struct conn *c = w->conns; c; c = c->next) {
		if (!c->session.over_limit || c->closing)
			continue;
		oldest = c;
		n++;
	}
	if (n > OVER_LIMIT_MAX)
		conn_abort(oldest);
}

bool session_open(struct conn *c)
{
	struct role_env *env = c->w->env;
	const struct net_calls *net = env->net->calls;

	if (!env->security) {
		c->session.phase = SESSION_ESTABLISHED;
		return true;
	}
	const struct listener_security *l = listener_of(c);
	struct net_tls *tls = env->security->listeners[c->listener].tls;

	refresh_credentials(c->w);
	(void)ip_address_parse(str_of(net->peer(c->nc)), &c->session.identity.address);
	if (!throttle_admits_connection(c)) {
		c->admit.verdict = admit_over_limit(c->w, c->listener);
		if (c->admit.verdict == ADMIT_REFUSED)
			return false;
	}
	if (l->tls && (!tls || net->start_tls(c->nc, tls, NULL) != OK))
		return false;
	if (l->sasl) {
		c->session.deadline_us = worker_now_us(c->w) + LOGIN_TIMEOUT_US;
		net->set_max_frame(c->nc, l->login_bytes_max);
	}
	if (c->admit.verdict == ADMIT_BROKERS_ONLY) {
		c->session.over_limit = true;
		c->session.deadline_us = worker_now_us(c->w) + OVER_LIMIT_TIMEOUT_US;
		net->set_max_frame(c->nc, TOKEN_MAX);
		make_room_over_limit(c->w);
	}
	return true;
}

bool session_is_logging_in(const struct session *s)
{
	return !s->logged_in && s->deadline_us != 0;
}

void session_check_all(struct worker *w)
{
	uint64_t now = worker_now_us(w);

	if (!w->env->security)
		return;
	refresh_credentials(w);
	if (!w->env->security->settings.secured || now < w->login_check_us)
		return;
	w->login_check_us = now + 1000000;
	for (struct conn *c = w->conns; c; c = c->next) {
		if (session_is_logging_in(&c->session) && now > c->session.deadline_us)
			conn_abort(c);
		else if (c->session.is_revoked)
			disconnect_revoked(c);
	}
}

bool session_permits(struct req *q)
{
	struct conn *c = q->conn;
	struct session *s = &c->session;
	struct security *security = q->w->env->security;
	int16_t key = q->api->key;

	if (!security)
		return true;
	refresh_credentials(q->w);
	/* Without the cluster's ACLs, allow.everyone.if.no.acl.found would let everybody in. */
	if (c->closing || s->is_revoked || (security->settings.secured && security->generation == 0))
		return false;
	s->is_altering_users = key == KAFKA_ALTER_USER_SCRAM_CREDENTIALS;
	if (s->over_limit && s->phase == SESSION_NEW)
		return key == KAFKA_API_VERSIONS || key == KAFKA_SASL_HANDSHAKE;
	if (s->phase == SESSION_NEW && !listener_of(c)->sasl && !establish_without_sasl(q))
		return false;
	if (s->phase == SESSION_EXCHANGE || s->phase == SESSION_BARE_EXCHANGE)
		return key == KAFKA_SASL_AUTHENTICATE;
	if (key == KAFKA_SASL_HANDSHAKE || key == KAFKA_SASL_AUTHENTICATE || key == KAFKA_API_VERSIONS)
		return true;
	if (s->phase == SESSION_ESTABLISHED && (s->deadline_us == 0 || q->start_us < s->deadline_us))
		return true;
	if (s->logged_in) {
		session_log(c, "a connection is closed because its session has expired", s->names, NULL);
		reasons_note_expired_session(q);
		return false;
	}
	count_add(q->w, COUNT_LOGINS_FAILED, 1);
	reasons_note_missing_login(q);
	session_log(c, "a request came before the SASL login", q->api->name,
		    "Set the client's security.protocol to this listener's protocol.");
	return false;
}

/* ---- SaslHandshake ---- */

static int16_t check_handshake(const struct req *q, enum sasl_mechanism m)
{
	const struct session *s = &q->conn->session;

	if (!q->w->env->security)
		return KAFKA_ILLEGAL_SASL_STATE;
	const struct listener_security *l = listener_of(q->conn);
	bool is_broker = m == SASL_BROKER && admit_takes_brokers(q->w, q->conn->listener);
	bool is_client = m < SASL_BROKER && l->mechanisms[m];

	if (!l->sasl && !is_broker)
		return KAFKA_ILLEGAL_SASL_STATE;
	if (!is_broker && !is_client)
		return KAFKA_UNSUPPORTED_SASL_MECHANISM;
	return s->logged_in && (m != s->mechanism || q->version == 0) ? KAFKA_ILLEGAL_SASL_STATE : KAFKA_NONE;
}

void api_sasl_handshake(struct req *q)
{
	struct sasl_handshake_request *m = req_decode(q, &wire_sasl_handshake_request, sizeof *m);
	struct str offered[SASL_MECHANISM_N];
	struct sasl_handshake_response r = { .mechanisms = offered };

	if (!m)
		return;
	struct conn *c = q->conn;
	enum sasl_mechanism mechanism = sasl_mechanism_find(m->mechanism);

	if (c->session.over_limit && mechanism != SASL_BROKER) {
		req_close(q);
		return;
	}
	r.error_code = check_handshake(q, mechanism);
	for (enum sasl_mechanism i = 0; r.error_code != KAFKA_ILLEGAL_SASL_STATE && i < SASL_BROKER; i++)
		if (listener_of(c)->mechanisms[i])
			offered[r.mechanisms_n++] = str_of(sasl_mechanism_name(i));
	if (r.error_code == KAFKA_NONE) {
		c->session.exchange = mem_alloc(sizeof *c->session.exchange);
		sasl_server_init(c->session.exchange, q->w->env->security->crypto, mechanism);
		c->session.phase = q->version == 0 ? SESSION_BARE_EXCHANGE : SESSION_EXCHANGE;
	} else if (r.error_code == KAFKA_UNSUPPORTED_SASL_MECHANISM) {
		char name[40];
		struct text t = text_open(name, sizeof name);

		text_str(&t, m->mechanism);
		count_add(q->w, COUNT_LOGINS_FAILED, 1);
		session_log(c, "a client asked for a SASL mechanism that is not enabled", name, NULL);
		reasons_note_mechanism(q, m->mechanism, offered, r.mechanisms_n);
		q->close = true;
	} else if (q->w->env->security && !listener_of(c)->sasl && !c->session.logged_in) {
		reasons_note_needless_login(q);
	}
	req_answer(q, &wire_sasl_handshake_response, &r);
}

/* ---- SaslAuthenticate ---- */

static void send_token(struct req *q, bool bare, struct bytes token, int64_t lifetime_ms)
{
	struct sasl_authenticate_response r = {
		.error_message = STR_NULL, .auth_bytes = token, .session_lifetime_ms = lifetime_ms,
	};

	if (!bare) {
		req_answer(q, &wire_sasl_authenticate_response, &r);
		return;
	}
	struct reply *reply = reply_new(q->w);

	buf_put_str(&reply->buf, str_of_bytes(token));
	req_reply(q, reply);
}

static void send_error(struct req *q, int16_t code, struct str message)
{
	struct sasl_authenticate_response r = { .error_code = code, .error_message = message };

	req_answer(q, &wire_sasl_authenticate_response, &r);
}

/* The client learns no more than Kafka's clients do: not whether the name exists. */
static void on_failure_delay_over(struct wait_timer *t)
{
	struct req *q = (struct req *)((char *)t - offsetof(struct req, timer));

	if (!q->conn || q->conn->session.phase == SESSION_BARE_EXCHANGE) {
		req_close(q);
		return;
	}
	q->close = true;
	send_error(q, KAFKA_SASL_AUTHENTICATION_FAILED,
		   STR("Authentication failed: invalid credentials. The broker's log has the reason."));
}

static void refuse_login(struct req *q, const struct sasl_server *exchange, const char *why)
{
	char what[400];
	struct text t = text_open(what, sizeof what);

	text_printf(&t, "mechanism=%s reason=(%s) user=", sasl_mechanism_name(exchange->mechanism), why);
	text_str(&t, str_of_bytes(bytes_of_buf(&exchange->name)));
	if (exchange->needs_newer_keys)
		atomic_fetch_add(bell_word(q->w->env->bells, BELL_UNKNOWN_TOKEN_KEYS), 1);
	count_add(q->w, COUNT_LOGINS_FAILED, 1);
	session_log(q->conn, "a login was refused", what, NULL);
	audit_refused_login(q->conn, "User:", str_of_bytes(bytes_of_buf(&exchange->name)));
	reasons_note_login(q, str_of_bytes(bytes_of_buf(&exchange->name)), sasl_mechanism_name(exchange->mechanism),
			   why);
	q->timer.fire = on_failure_delay_over;
	wait_timer_set(&q->w->waits, &q->timer,
		       worker_now_us(q->w) + (uint64_t)q->w->env->security->settings.failed_login_delay_ms * 1000);
}

/* 0: it has no end. */
static int64_t session_lifetime_ms(struct req *q, const struct sasl_server *exchange)
{
	int64_t limit = listener_of(q->conn)->reauth_ms[exchange->mechanism];
	int64_t left = exchange->expires_ms - worker_time_ms(q->w);

	if (exchange->expires_ms != 0 && (limit == 0 || left < limit))
		limit = left > 0 ? left : 1;
	return min(limit, LIFETIME_MAX_MS);
}

static const char *check_new_identity(const struct conn *c, const struct sasl_server *exchange)
{
	struct str name = str_of_bytes(bytes_of_buf(&exchange->name)), before = c->session.identity.principal;

	(void)str_next_field(&before, ':');
	/* AWS's SDKs give each session of a role a new name. */
	bool same_role = exchange->role_session.len > 0 &&
			 str_eq(c->session.identity.access_key, str_of_bytes(bytes_of_buf(&exchange->access_key)));

	if (c->session.logged_in && !str_eq(before, name) && !same_role)
		return "re-authentication must not change the principal";
	if (str_is(name, ANONYMOUS))
		return "the name is reserved for clients that do not log in";
	/* The credential was copied at the start of the exchange. */
	if (exchange->kind == IDENTITY_STORED_USER &&
	    !has_same_user(c->w->env->security->state, name, exchange->user_created))
		return "the user was deleted";
	if (exchange->kind == IDENTITY_READER && !auth_has_reader(c->w->env->security->state, name))
		return "the replicator or channel does not exist";
	if (exchange->kind == IDENTITY_STORED_USER || exchange->kind == IDENTITY_STATIC_USER)
		return security_settings_check_user(&c->w->env->security->settings, name);
	return NULL;
}

/* Takes over the exchange. */
static void finish_login(struct req *q, struct sasl_server *exchange, enum sasl_result result, struct bytes token)
{
	struct conn *c = q->conn;
	bool bare = c->session.phase == SESSION_BARE_EXCHANGE;
	const char *why = result == SASL_SUCCESS ? check_new_identity(c, exchange) : exchange->why;

	if (result != SASL_SUCCESS || why) {
		refuse_login(q, exchange, why);
		free_exchange(exchange);
		return;
	}
	int64_t lifetime_ms = session_lifetime_ms(q, exchange);

	establish(c, exchange->kind, bytes_of_buf(&exchange->name), exchange);
	c->session.logged_in = true;
	c->session.over_limit = false;
	c->session.user_created = exchange->user_created;
	c->session.mechanism = exchange->mechanism;
	if (lifetime_ms > 0)
		c->session.deadline_us = worker_now_us(q->w) + (uint64_t)lifetime_ms * 1000;
	count_add(q->w, COUNT_LOGINS, 1);
	if (c->software[0] && !bare)	/* Java's client names its software only after the login */
		traffic_identify(q);
	free_exchange(exchange);
	send_token(q, bare, token, lifetime_ms);
}

static void hash_password(struct work *work)
{
	sasl_server_hash_password(((struct login_step *)work)->exchange);
}

static void on_password_hashed(struct work *work)
{
	struct login_step *step = (struct login_step *)work;

	if (step->q->conn) {
		finish_login(step->q, step->exchange, sasl_server_finish_password(step->exchange),
			     (struct bytes){ NULL, 0 });
		return;
	}
	free_exchange(step->exchange);
	req_no_answer(step->q);
}

static void take_token(struct req *q, struct login_step *step, struct bytes token)
{
	struct conn *c = q->conn;
	struct security *security = q->w->env->security;
	const struct sasl_context context = { .crypto = security->crypto, .authorizer = &security->authorizer,
					      .listener = listener_of(c), .jwks = security->listeners[c->listener].jwks,
					      .now_ms = worker_time_ms(q->w), .address = c->session.identity.address,
					      .settings = &security->settings };
	struct sasl_server *exchange = c->session.exchange;
	struct buf out;

	buf_init(&out, TOKEN_MAX);
	enum sasl_result result = sasl_server_step(exchange, &context, str_of_bytes(token), &out);

	if (result != SASL_CONTINUE)
		c->session.exchange = NULL;
	if (result == SASL_CONTINUE) {
		send_token(q, c->session.phase == SESSION_BARE_EXCHANGE, bytes_of_buf(&out), 0);
	} else if (result == SASL_HASH_PASSWORD) {
		*step = (struct login_step){ { .run = hash_password, .done = on_password_hashed }, q, exchange };
		q->w->env->work->submit(q->w->env->work, &step->work);
	} else {
		finish_login(q, exchange, result, bytes_of_buf(&out));
	}
	buf_release(&out);
}

void api_sasl_authenticate(struct req *q)
{
	struct session *s = &q->conn->session;
	struct login_step *step = arena_alloc(&q->arena, sizeof *step);
	struct bytes token = { q->body, (int32_t)q->body_len };

	if (!step) {
		req_close(q);
		return;
	}
	if (s->phase != SESSION_BARE_EXCHANGE) {
		struct sasl_authenticate_request *m = req_decode(q, &wire_sasl_authenticate_request, sizeof *m);

		if (!m)
			return;
		token = m->auth_bytes;
	}
	if (s->exchange) {
		take_token(q, step, token);
		return;
	}
	q->close = s->phase != SESSION_ESTABLISHED;
	send_error(q, KAFKA_ILLEGAL_SASL_STATE, STR("SaslAuthenticate must follow a successful SaslHandshake."));
}

bool session_is_broker(const struct req *q)
{
	if (q->conn->session.identity.kind == IDENTITY_BROKER)
		return true;
	if (q->w->env->security && q->w->env->security->settings.secured)
		return false;
	switch (q->api->key) {
	case KAFKA_FETCH:
		return str_is(q->client_id, purpose_client_id(PURPOSE_REPLICATION));
	case KAFKA_METADATA:
		return str_is(q->client_id, purpose_client_id(PURPOSE_REPLICATION)) ||
		       str_is(q->client_id, purpose_client_id(PURPOSE_PROBE));
	case KAFKA_WRITE_TXN_MARKERS:
	case KAFKA_ADD_PARTITIONS_TO_TXN:
		return str_is(q->client_id, purpose_client_id(PURPOSE_TXN_MARKERS));
	case KAFKA_READ_SHARE_GROUP_STATE:
	case KAFKA_WRITE_SHARE_GROUP_STATE:
		return str_is(q->client_id, purpose_client_id(PURPOSE_SHARE_STATE));
	default:
		return false;
	}
}
