/*
 * settings.h - the security settings of a broker, read from Kafka's names and checked.
 *
 * A setting is looked up as listener.name.LISTENER.MECHANISM.NAME, then listener.name.LISTENER.NAME, then NAME. It is
 * checked only where it is used: a broker with PLAINTEXT listeners starts whatever its ssl.* and sasl.* lines say.
 * Strings point into the struct conf.
 */
#ifndef AUTH_SETTINGS_H
#define AUTH_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/sasl/jaas.h"
#include "auth/sasl/jwt.h"
#include "auth/state.h"
#include "base/conf.h"
#include "io/tls.h"

enum sasl_mechanism {
	SASL_PLAIN, SASL_SCRAM_SHA_256, SASL_SCRAM_SHA_512, SASL_OAUTHBEARER, SASL_AWS_MSK_IAM,
	SASL_BROKER,			/* SCRAM-SHA-256 with the cluster's broker key; never advertised */
	SASL_MECHANISM_N,
};

struct listener_security {
	struct str name;
	bool tls, sasl;
	struct tls_settings tls_settings;
	const char *mapping_rules;
	bool mechanisms[SASL_MECHANISM_N];
	int64_t reauth_ms[SASL_MECHANISM_N];	/* 0: a session ends only when its credential does */
	uint32_t login_bytes_max;		/* of a request before the login */
	struct jaas plain_users;		/* the options user_NAME="password" */
	bool has_plain_users;			/* else PLAIN checks the stored SCRAM credentials */
	const char *jwks_url;			/* NULL: OAUTHBEARER takes IAM tokens only */
	bool discovers_jwks;			/* jwks_url is the issuer's, whose discovery document has the address */
	const char *jwks_ca_pem;		/* NULL: the system's CAs */
	int64_t jwks_refresh_ms;
	struct jwt_rules jwt;
	const char *groups_claim;
	const char *principal_prefix;		/* goes before a token's subject; NULL: not set */
};

struct security_settings {
	bool secured;			/* some listener has TLS or SASL, or ACLs are enforced */
	bool acls, allow_if_no_acl;
	struct str super_users, cluster_arn;
	int64_t failed_login_delay_ms;
	int inter_broker;		/* index of that listener */
	int listeners_n;
	struct listener_security listeners[CONF_LISTENERS_MAX];
};

const char *sasl_mechanism_name(enum sasl_mechanism m);
/* SASL_MECHANISM_N: no such mechanism. */
enum sasl_mechanism sasl_mechanism_find(struct str name);

/* OK, or E_BAD with err[CONF_ERR_BYTES]. The caller releases *ret in either case. */
int security_settings_read(const struct conf *conf, struct security_settings *ret, char *err) MUST_CHECK;
void security_settings_release(struct security_settings *s);
/* Whether some listener requires neither SASL nor a client certificate. */
bool security_settings_accept_anonymous(const struct security_settings *s);

/*
 * Tokens, passwords and certificates all become User:NAME, so one could get the ACLs of another. Names with a
 * listener's principal_prefix therefore belong to its tokens alone. Without a prefix, a token cannot have a name that
 * another login may have. An empty prefix declares that equal names are one user.
 *
 * Both return NULL, or why the name is refused. The first is for passwords and certificates. A token's name includes
 * its prefix.
 */
const char *security_settings_check_user(const struct security_settings *s, struct str name);
const char *security_settings_check_token(const struct security_settings *s, const struct listener_security *listener,
					  const struct auth_state *state, struct str name);

/* The ssl.* settings but ssl.client.auth, from any source; `get` returns NULL for a name that is not set. */
int tls_settings_read(const char *(*get)(const void *source, const char *name), const void *source,
		      struct tls_settings *ret, char *err) MUST_CHECK;

#endif
