/* settings.c - see settings.h. */
#include "auth/settings.h"

#include "auth/authorizer.h"
#include "auth/initial_users.h"
#include "base/strings.h"
#include "base/text.h"

#define PREFIX_SETTING "sasl.oauthbearer.principal.prefix"
#define DAY_MS (INT64_C(24) * 3600 * 1000)

/* Where one listener's settings are looked up. */
struct scope {
	const struct conf *conf;
	struct str listener;
	const char *mechanism;		/* NULL: none */
	char *err;
};

const char *sasl_mechanism_name(enum sasl_mechanism m)
{
	static const char *const names[SASL_MECHANISM_N] = {
		"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "AWS_MSK_IAM", "MOLDAU-BROKER",
	};

	return names[m];
}

enum sasl_mechanism sasl_mechanism_find(struct str name)
{
	enum sasl_mechanism m = 0;

	while (m < SASL_MECHANISM_N && !str_is(name, sasl_mechanism_name(m)))
		m++;
	return m;
}

static int refuse(char *err, const char *before, struct str what, const char *after)
{
	struct text t = text_open(err, CONF_ERR_BYTES);

	text_add(&t, before);
	text_str(&t, what);
	text_add(&t, after);
	return E_BAD;
}

static const char *unless_empty(const char *value)
{
	return value && *value ? value : NULL;
}

static const char *look_up(const void *source, const char *name)
{
	const struct scope *s = source;
	const char *value = s->mechanism ? conf_listener_str(s->conf, s->listener, s->mechanism, name) : NULL;

	if (!value && s->listener.len > 0)
		value = conf_listener_str(s->conf, s->listener, NULL, name);
	return value ? value : conf_str(s->conf, name);
}

/* For settings that have a default. */
static int read_number(const struct scope *s, const char *name, int64_t min, int64_t max, int64_t *ret)
{
	if (conf_parse_int(str_of(look_up(s, name)), ret) && *ret >= min && *ret <= max)
		return OK;
	struct text t = text_open(s->err, CONF_ERR_BYTES);

	text_printf(&t, "%s must be a number from %lld to %lld", name, (long long)min, (long long)max);
	return E_BAD;
}

static int read_flag(const struct scope *s, const char *name, bool *ret)
{
	if (conf_parse_bool(str_of(look_up(s, name)), ret))
		return OK;
	return refuse(s->err, "", str_of(name), " must be true or false");
}

/* ---- TLS ---- */

static int check_store_type(const char *type, char *err)
{
	struct str s = str_of(type);

	if (s.len <= 0 || str_is_nocase(s, "PEM") || str_is_nocase(s, "PKCS12") || str_is_nocase(s, "JKS"))
		return OK;
	return refuse(err, "the store type ", s, " is not supported; use PEM, PKCS12 or JKS");
}

/* Older protocols may be listed, as in Java, but are never spoken. */
static int read_protocols(const char *list, struct tls_settings *ret, char *err)
{
	struct str one;

	ret->tls12 = ret->tls13 = !list;
	for (int32_t at = 0; conf_list_next(str_of(list), &at, &one);) {
		ret->tls12 |= str_is(one, "TLSv1.2");
		ret->tls13 |= str_is(one, "TLSv1.3");
		if (!str_is(one, "TLSv1") && !str_is(one, "TLSv1.1") && !str_is(one, "TLSv1.2") &&
		    !str_is(one, "TLSv1.3"))
			return refuse(err, "ssl.enabled.protocols names the unknown protocol ", one, "");
	}
	if (ret->tls12 || ret->tls13)
		return OK;
	return refuse(err, "ssl.enabled.protocols must include TLSv1.2 or TLSv1.3", STR(""), "");
}

int tls_settings_read(const char *(*get)(const void *source, const char *name), const void *source,
		      struct tls_settings *ret, char *err)
{
	struct str identification = str_of(get(source, "ssl.endpoint.identification.algorithm"));

	*ret = (struct tls_settings){
		.keystore = unless_empty(get(source, "ssl.keystore.location")),
		.keystore_password = get(source, "ssl.keystore.password"),
		.key_password = get(source, "ssl.key.password"),
		.key_pem = unless_empty(get(source, "ssl.keystore.key")),
		.chain_pem = unless_empty(get(source, "ssl.keystore.certificate.chain")),
		.truststore = unless_empty(get(source, "ssl.truststore.location")),
		.truststore_password = get(source, "ssl.truststore.password"),
		.trusted_pem = unless_empty(get(source, "ssl.truststore.certificates")),
		.cipher_suites = unless_empty(get(source, "ssl.cipher.suites")),
		.verify_host = identification.len != 0,
	};
	if (identification.len > 0 && !str_is_nocase(identification, "https"))
		return refuse(err, "ssl.endpoint.identification.algorithm must be https or empty, not ", identification,
			      "");
	if (!ret->key_pem != !ret->chain_pem || (ret->key_pem && ret->keystore))
		return refuse(err, "set either ssl.keystore.location, or both ssl.keystore.key and "
				   "ssl.keystore.certificate.chain", STR(""), "");
	if (ret->truststore && ret->trusted_pem)
		return refuse(err, "set either ssl.truststore.location or ssl.truststore.certificates", STR(""), "");
	if (check_store_type(get(source, "ssl.keystore.type"), err) != OK ||
	    check_store_type(get(source, "ssl.truststore.type"), err) != OK)
		return E_BAD;
	return read_protocols(unless_empty(get(source, "ssl.enabled.protocols")), ret, err);
}

static int read_tls(const struct scope *s, struct listener_security *l)
{
	struct tls_settings *tls = &l->tls_settings;
	/* On a SASL_SSL listener, Kafka asks for a certificate only if that listener's own setting says so. */
	struct str auth = str_of(l->sasl ? conf_listener_str(s->conf, s->listener, NULL, "ssl.client.auth") :
					   look_up(s, "ssl.client.auth"));

	if (tls_settings_read(look_up, s, tls, s->err) != OK)
		return E_BAD;
	if (!tls->keystore && !tls->key_pem)
		return refuse(s->err, "TLS needs a certificate: set ssl.keystore.location", STR(""), "");
	if (str_is_nocase(auth, "required"))
		tls->client_auth = TLS_PEER_REQUIRED;
	else if (str_is_nocase(auth, "requested"))
		tls->client_auth = TLS_PEER_REQUESTED;
	else if (auth.len >= 0 && !str_is_nocase(auth, "none"))
		return refuse(s->err, "ssl.client.auth must be required, requested or none, not ", auth, "");
	/* With the system's CAs, anybody who owns a domain could log in. */
	if (tls->client_auth != TLS_PEER_NOT_ASKED && !tls->truststore && !tls->trusted_pem)
		return refuse(s->err, "ssl.client.auth needs the clients' CA: set ssl.truststore.location", STR(""),
			      "");
	l->mapping_rules = look_up(s, "ssl.principal.mapping.rules");
	return OK;
}

/* ---- SASL ---- */

static int read_plain(const struct scope *s, struct listener_security *l)
{
	const char *text = unless_empty(look_up(s, "sasl.jaas.config"));
	const char *why = text ? jaas_parse(str_of(text), &l->plain_users) : NULL;

	if (why)
		return refuse(s->err, "sasl.jaas.config is invalid: ", str_of(why), "");
	if (text && !str_is(l->plain_users.module, "org.apache.kafka.common.security.plain.PlainLoginModule"))
		return refuse(s->err, "sasl.jaas.config for PLAIN names the login module ", l->plain_users.module,
			      "; only Kafka's PlainLoginModule is supported");
	for (uint32_t i = 0; i < l->plain_users.n; i++) {
		struct str name = l->plain_users.options[i].name;

		l->has_plain_users |= str_skip_prefix(&name, "user_");
	}
	return OK;
}

static int read_expected_claim(const struct scope *s, const char *name, const char *waiver, struct str *ret)
{
	bool waived;

	*ret = str_of(unless_empty(look_up(s, name)));
	if (read_flag(s, waiver, &waived) != OK)
		return E_BAD;
	return ret->len > 0 || waived ? OK : refuse(s->err, "OAUTHBEARER needs ", str_of(name), "");
}

static int read_oauth(const struct scope *s, struct listener_security *l)
{
	l->jwks_url = unless_empty(look_up(s, "sasl.oauthbearer.jwks.endpoint.url"));
	if (!l->jwks_url && l->mechanisms[SASL_AWS_MSK_IAM])
		return OK;
	l->discovers_jwks = !l->jwks_url;
	if (l->discovers_jwks)
		l->jwks_url = look_up(s, "sasl.oauthbearer.expected.issuer");
	struct str url = str_of(l->jwks_url);

	if (l->discovers_jwks && !str_has_prefix(url, STR("https://")) && !str_has_prefix(url, STR("http://")))
		return refuse(s->err, "OAUTHBEARER needs sasl.oauthbearer.jwks.endpoint.url, or the issuer's URL in "
				      "sasl.oauthbearer.expected.issuer; unsigned tokens are not supported",
			      STR(""), "");
	if (!str_skip_prefix(&url, "file:/") && !str_skip_prefix(&url, "https://") && !str_skip_prefix(&url, "http://"))
		return refuse(s->err, "sasl.oauthbearer.jwks.endpoint.url must start with https://, http:// or file:/",
			      STR(""), "");
	l->jwks_ca_pem = unless_empty(look_up(s, "sasl.oauthbearer.jwks.endpoint.ca.certificates"));
	l->jwt.subject_claim = look_up(s, "sasl.oauthbearer.sub.claim.name");
	l->groups_claim = look_up(s, "sasl.oauthbearer.groups.claim.name");
	l->principal_prefix = look_up(s, PREFIX_SETTING);
	if (read_expected_claim(s, "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.allow.unverified.issuer",
				&l->jwt.issuer) != OK ||
	    read_expected_claim(s, "sasl.oauthbearer.expected.audience", "sasl.oauthbearer.allow.unverified.audience",
				&l->jwt.audiences) != OK ||
	    read_number(s, "sasl.oauthbearer.jwks.endpoint.refresh.ms", 1000, 365 * DAY_MS, &l->jwks_refresh_ms) != OK)
		return E_BAD;
	return read_number(s, "sasl.oauthbearer.clock.skew.seconds", 0, DAY_MS / 1000, &l->jwt.skew_s);
}

static int read_mechanisms(const struct scope *s, struct listener_security *l)
{
	/* An empty list of its own opens a listener for brokers before it becomes the inter-broker listener. */
	const char *own = conf_listener_str(s->conf, s->listener, NULL, "sasl.enabled.mechanisms");
	bool any = l->mechanisms[SASL_BROKER] || (own && !*own);
	struct str one;

	for (int32_t at = 0; conf_list_next(str_of(look_up(s, "sasl.enabled.mechanisms")), &at, &one);) {
		enum sasl_mechanism m = sasl_mechanism_find(one);

		if (m >= SASL_BROKER)
			return refuse(s->err, "the SASL mechanism ", one, " is not supported; use one of PLAIN, "
				      "SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER and AWS_MSK_IAM");
		l->mechanisms[m] = any = true;
	}
	return any ? OK : refuse(s->err, "SASL needs sasl.enabled.mechanisms", STR(""), "");
}

static int read_sasl(struct scope s, struct listener_security *l)
{
	int64_t bytes;

	if (read_mechanisms(&s, l) != OK ||
	    read_number(&s, "sasl.server.max.receive.size", 1024, 1 << 24, &bytes) != OK)
		return E_BAD;
	l->login_bytes_max = (uint32_t)bytes;
	for (enum sasl_mechanism m = 0; m < SASL_BROKER; m++) {
		s.mechanism = sasl_mechanism_name(m);
		/* AWS's signers use OAUTHBEARER. Unless it is listed too, it takes their tokens only. */
		bool implied = m == SASL_OAUTHBEARER && !l->mechanisms[m] && l->mechanisms[SASL_AWS_MSK_IAM];

		l->mechanisms[m] |= implied;
		if (!l->mechanisms[m])
			continue;
		if (read_number(&s, "connections.max.reauth.ms", 0, INT64_MAX, &l->reauth_ms[m]) != OK ||
		    (m == SASL_PLAIN && read_plain(&s, l) != OK) ||
		    (m == SASL_OAUTHBEARER && !implied && read_oauth(&s, l) != OK))
			return E_BAD;
	}
	return OK;
}

/* ---- the names of tokens ---- */

static bool accepts_certificates(const struct listener_security *l)
{
	return l->tls && !l->sasl && l->tls_settings.client_auth != TLS_PEER_NOT_ASKED;
}

static bool accepts_stored_users(const struct listener_security *l)
{
	if (l->mechanisms[SASL_SCRAM_SHA_256] || l->mechanisms[SASL_SCRAM_SHA_512])
		return true;
	return l->mechanisms[SASL_PLAIN] && !l->has_plain_users;
}

/* As in CN=billing. The padding of base64 does not count. */
static bool is_distinguished_name(struct str name)
{
	(void)str_next_field(&name, '=');
	return name.len > 0 && name.p[0] != '=';
}

static bool has_password_named(const struct listener_security *l, const struct auth_state *state, struct str name)
{
	if (accepts_stored_users(l) && auth_find_user(state, name))
		return true;
	return l->has_plain_users && jaas_value(&l->plain_users, "user_", name).len >= 0;
}

static bool has_login_named(const struct listener_security *l, const struct security_settings *all,
			    const struct auth_state *state, struct str name)
{
	char principal[sizeof "User:" + AUTH_NAME_MAX];
	struct text t = text_open(principal, sizeof principal);

	if (has_password_named(l, state, name))
		return true;
	if (accepts_certificates(l) && is_distinguished_name(name))
		return true;
	/* On a broker that accepts only tokens, a super user can only be a token. */
	if (!accepts_stored_users(l) && !l->has_plain_users && !accepts_certificates(l))
		return false;
	text_add(&t, "User:");
	text_str(&t, name);
	return authorizer_is_super_user(all->super_users, str_of(principal));
}

/* If the name begins with the prefixes of several listeners, it belongs to the longest. */
static bool has_longer_prefix(const struct security_settings *s, struct str name, const char *own)
{
	for (int i = 0; i < s->listeners_n; i++) {
		const char *prefix = s->listeners[i].principal_prefix;

		if (prefix && strlen(prefix) > strlen(own) && str_has_prefix(name, str_of(prefix)))
			return true;
	}
	return false;
}

const char *security_settings_check_user(const struct security_settings *s, struct str name)
{
	if (has_longer_prefix(s, name, ""))
		return "the name begins with " PREFIX_SETTING ", which is reserved for OAuth tokens; choose another";
	return NULL;
}

const char *security_settings_check_token(const struct security_settings *s, const struct listener_security *listener,
					  const struct auth_state *state, struct str name)
{
	const char *prefix = listener->principal_prefix;

	if (has_longer_prefix(s, name, prefix ? prefix : ""))
		return "the token's name begins with the " PREFIX_SETTING " of another listener";
	for (int i = 0; i < s->listeners_n; i++) {
		if (!prefix && has_login_named(&s->listeners[i], s, state, name))
			return "the token's subject is the name of another user; set " PREFIX_SETTING;
		/* That user is older than the prefix, or was restored. It cannot log in, but the ACLs are its own. */
		if (unless_empty(prefix) && has_password_named(&s->listeners[i], state, name))
			return "a SCRAM or PLAIN user has the token's name; delete that user and its ACLs";
	}
	return NULL;
}

/* Mapping rules can give a certificate any name, so no check of a subject could tell. */
static int check_mapped_names(const struct security_settings *s, char *err)
{
	bool maps_names = false, needs_check = false;

	for (int i = 0; i < s->listeners_n; i++) {
		const struct listener_security *l = &s->listeners[i];
		struct str rules = conf_trim(str_of(l->mapping_rules ? l->mapping_rules : ""));

		maps_names |= accepts_certificates(l) && rules.len > 0 && !str_is(rules, "DEFAULT");
		needs_check |= l->jwks_url && !l->principal_prefix;
	}
	if (!maps_names || !needs_check)
		return OK;
	return refuse(err, "with ssl.principal.mapping.rules, a token could get the ACLs of a certificate; set "
			   PREFIX_SETTING " to oauth: to keep them apart, or to nothing if equal names are one user",
		      STR(""), "");
}

/* ---- the broker ---- */

static bool is_cluster_arn(struct str arn)
{
	bool valid = str_is(str_next_field(&arn, ':'), "arn") && str_next_field(&arn, ':').len > 0 &&
		     str_is(str_next_field(&arn, ':'), "kafka") && str_next_field(&arn, ':').len > 0 &&
		     str_next_field(&arn, ':').len > 0 && str_skip_prefix(&arn, "cluster/");

	return valid && str_next_field(&arn, '/').len > 0 && arn.len > 0;
}

static int read_listener(const struct conf *conf, const struct conf_listener *from, struct security_settings *all,
			 struct listener_security *l, char *err)
{
	char why[CONF_ERR_BYTES];
	struct scope s = { conf, from->name, NULL, why };
	int rc = OK;

	l->name = from->name;
	l->tls = str_is(from->protocol, "SSL") || str_is(from->protocol, "SASL_SSL");
	l->sasl = str_is(from->protocol, "SASL_PLAINTEXT") || str_is(from->protocol, "SASL_SSL");
	all->secured |= l->tls || l->sasl;
	if (!l->tls && !l->sasl && !str_is(from->protocol, "PLAINTEXT"))
		rc = refuse(why, "the protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, not ",
			    from->protocol, "");
	if (rc == OK && l->tls)
		rc = read_tls(&s, l);
	if (rc == OK && l->sasl)
		rc = read_sasl(s, l);
	if (rc == OK && l->mechanisms[SASL_AWS_MSK_IAM] && !is_cluster_arn(all->cluster_arn))
		rc = refuse(why,
			    "AWS_MSK_IAM needs sasl.iam.cluster.arn=arn:aws:kafka:REGION:ACCOUNT:cluster/NAME/UUID",
			    STR(""), "");
	if (rc == OK)
		return OK;
	struct text t = text_open(err, CONF_ERR_BYTES);

	text_printf(&t, "listener %.*s: %s", TEXT_STR(from->name), why);
	return rc;
}

static int read_authorizer(const struct scope *s, struct security_settings *ret)
{
	struct str class = str_of(unless_empty(look_up(s, "authorizer.class.name")));

	if (class.len < 0)
		return OK;
	if (!str_is(class, "org.apache.kafka.metadata.authorizer.StandardAuthorizer") &&
	    !str_is(class, "kafka.security.authorizer.AclAuthorizer") &&
	    !str_is(class, "kafka.security.auth.SimpleAclAuthorizer"))
		return refuse(s->err, "authorizer.class.name names the Java class ", class, ", which cannot be loaded; "
			      "for Kafka's ACLs, set it to org.apache.kafka.metadata.authorizer.StandardAuthorizer");
	ret->secured = ret->acls = true;
	ret->super_users = str_of(look_up(s, "super.users"));
	return read_flag(s, "allow.everyone.if.no.acl.found", &ret->allow_if_no_acl);
}

static int check_initial_users(const struct conf *conf, char *err)
{
	struct initial_users users;
	const char *why = initial_users_parse(str_of(conf_str(conf, "initial.scram.users")), &users);

	if (why)
		return refuse(err, "initial.scram.users is invalid: ", str_of(why), "");
	return OK;
}

int security_settings_read(const struct conf *conf, struct security_settings *ret, char *err)
{
	struct conf_listener listeners[CONF_LISTENERS_MAX];
	struct scope s = { conf, STR_NULL, NULL, err };
	int n = conf_listeners(conf, listeners, err);
	bool sasl = false;

	*ret = (struct security_settings){ .super_users = STR_NULL };
	if (n < 0 || read_authorizer(&s, ret) != OK || check_initial_users(conf, err) != OK)
		return E_BAD;
	ret->cluster_arn = str_of(look_up(&s, "sasl.iam.cluster.arn"));
	ret->listeners_n = n;
	ret->inter_broker = conf_inter_broker_listener(conf, listeners, n);
	ret->listeners[ret->inter_broker].mechanisms[SASL_BROKER] = true;
	for (int i = 0; i < n; i++) {
		if (read_listener(conf, &listeners[i], ret, &ret->listeners[i], err) != OK)
			return E_BAD;
		sasl |= ret->listeners[i].sasl;
	}
	if (!sasl)
		return OK;
	if (check_mapped_names(ret, err) != OK)
		return E_BAD;
	return read_number(&s, "connection.failed.authentication.delay.ms", 0, 60000, &ret->failed_login_delay_ms);
}

void security_settings_release(struct security_settings *s)
{
	for (int i = 0; i < s->listeners_n; i++)
		jaas_release(&s->listeners[i].plain_users);
}

bool security_settings_accept_anonymous(const struct security_settings *s)
{
	for (int i = 0; i < s->listeners_n; i++) {
		const struct listener_security *listener = &s->listeners[i];

		if (listener->sasl)
			continue;
		if (!listener->tls || listener->tls_settings.client_auth != TLS_PEER_REQUIRED)
			return true;
	}
	return false;
}
