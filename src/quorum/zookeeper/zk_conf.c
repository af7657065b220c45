/* zk_conf.c - see zk_conf.h. */
#include "quorum/zookeeper/zk_conf.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define ADMIN_PORT ":8080"

enum type { TEXT, NUMBER, FLAG, ADDRESS };

static const struct row {
	const char *name, *zoo, *help;	/* zoo: the name in zoo.cfg; NULL: none */
	enum type type;
	size_t at, cap;
} rows[] = {
#define TEXT_ROW(name, zoo, m, help) \
	{ name, zoo, help, TEXT, offsetof(struct zk_conf, m), sizeof(((struct zk_conf *)0)->m) }
#define ADDRESS_ROW(name, m, help) { name, NULL, help, ADDRESS, offsetof(struct zk_conf, m), ZK_CONF_TEXT }
#define NUMBER_ROW(name, zoo, m, help) { name, zoo, help, NUMBER, offsetof(struct zk_conf, m), 0 }
#define FLAG_ROW(name, zoo, m, help) { name, zoo, help, FLAG, offsetof(struct zk_conf, m), 0 }
	ADDRESS_ROW("zookeeper-listen", listen, "HOST[:PORT] for ZooKeeper clients (port 2181)"),
	ADDRESS_ROW("zookeeper-tls-listen", secure, "HOST[:PORT] for ZooKeeper clients over TLS"),
	TEXT_ROW("zookeeper-tls-certificate", NULL, cert, "PEM file of the TLS port's certificate chain"),
	TEXT_ROW("zookeeper-tls-key", NULL, key, "PEM file of its key"),
	TEXT_ROW("zookeeper-tls-key-password", "ssl.keyStore.password", key_password, "its password, if it has one"),
	TEXT_ROW(NULL, "ssl.keyStore.passwordPath", key_password_file, NULL),
	TEXT_ROW("zookeeper-tls-ca", NULL, ca, "PEM file of the CAs of client certificates"),
	TEXT_ROW("zookeeper-tls-client-auth", "ssl.clientAuth", client_auth, "none, want or need (need)"),
	ADDRESS_ROW("zookeeper-admin", admin, "HOST:PORT of the admin commands over HTTP"),
	NUMBER_ROW("zookeeper-tick-ms", "tickTime", tick_ms, "unit of session timeouts (2000)"),
	NUMBER_ROW("zookeeper-session-ms-min", "minSessionTimeout", session_ms_min,
		   "shortest session timeout (2 ticks)"),
	NUMBER_ROW("zookeeper-session-ms-max", "maxSessionTimeout", session_ms_max,
		   "longest session timeout (20 ticks)"),
	NUMBER_ROW("zookeeper-request-bytes-max", "jute.maxbuffer", frame_max, "longest request (1048575)"),
	NUMBER_ROW("zookeeper-connections-max", "maxClientCnxns", conns_per_host,
		   "connections per host, 0: no limit (60)"),
	NUMBER_ROW("zookeeper-outstanding-max", "globalOutstandingLimit", outstanding_max,
		   "maximum outstanding requests (1000)"),
	NUMBER_ROW("zookeeper-reap-ms", "znode.container.checkIntervalMs", reap_ms,
		   "interval of checks for empty containers and TTL nodes (60000)"),
	NUMBER_ROW("zookeeper-nodes-max", NULL, nodes_max, "znodes of all clients, 0: no limit (1000000)"),
	NUMBER_ROW("zookeeper-bytes-max", NULL, bytes_max,
		   "bytes of their paths, values and ACLs (counted 8 times), 0: no limit (1073741824)"),
	TEXT_ROW("zookeeper-words", "4lw.commands.whitelist", words,
		 "enabled four-letter words (srvr, isro)"),
	TEXT_ROW("zookeeper-super-digest", "DigestAuthenticationProvider.superDigest", super_digest,
		 "super:base64(sha1) of the superuser"),
	TEXT_ROW("zookeeper-super-user", "superUser", super_sasl, "SASL user who is the superuser"),
	TEXT_ROW("zookeeper-users", "java.security.auth.login.config", users_file,
		 "file of SASL users, one NAME=PASSWORD per line, or JAAS"),
	FLAG_ROW("zookeeper-extended-types", "extendedTypesEnabled", extended_types, "true: TTL nodes are allowed"),
	FLAG_ROW("zookeeper-enforce-quota", "enforceQuota", enforce_quota, "true: hard quotas are enforced"),
	FLAG_ROW("zookeeper-skip-acl", "skipACL", skip_acl, "true: ACLs are not checked"),
	FLAG_ROW("zookeeper-sasl-required", "sessionRequireClientSASLAuth", sasl_required, "true: only SASL users"),
	FLAG_ROW(NULL, "admin.enableServer", admin_enabled, NULL),
	FLAG_ROW(NULL, "reconfigEnabled", reconfig, NULL),
	FLAG_ROW(NULL, "quorumListenOnAllIPs", listen_all, NULL),
	TEXT_ROW(NULL, "dynamicConfigFile", dynamic_file, NULL),
	FLAG_ROW("zookeeper-read-only", "readonlymode.enabled", read_only,
		 "true: read-only clients are served without a quorum"),
};

#define ROWS (sizeof rows / sizeof rows[0])

/* Names of zoo.cfg that are taken and change nothing: the same is done here in another way, or always. */
static const char *const harmless[] = {
	"initLimit", "syncLimit", "autopurge.snapRetainCount", "autopurge.purgeInterval", "preAllocSize", "snapCount",
	"forceSync", "fsync.warningthresholdms", "standaloneEnabled", "localSessionsEnabled",
	"localSessionsUpgradingEnabled", "electionAlg", "version", "leaderServes", "cnxTimeout",
	"authProvider.1", "authProvider.sasl", "authProvider.x509", "requireClientAuthScheme", "serverCnxnFactory",
	"ssl.authProvider", "ssl.hostnameVerification", "ssl.clientHostnameVerification", "clientPortListenBacklog",
	"admin.commandURL", "snapshot.trust.empty",
	"log4j.configuration", "file.encoding", "java.awt.headless", "root.logger", "log.dir", "log.file",
	"jmx.log4j.disable", "peerType", "kerberos.removeHostFromPrincipal", "kerberos.removeRealmFromPrincipal",
	"ssl.trustStore.password", "ssl.trustStore.passwordPath", "maxCnxns", "commitLogCount", "snapSizeLimitInKb",
	"txnLogSizeLimitInKb", "syncEnabled", "tcpKeepAlive", "electionPortBindRetry", "connectToLearnerMasterLimit",
	"maxResponseCacheSize", "maxGetChildrenResponseCacheSize", "admin.idleTimeout", "snapshot.compression.method",
};

/* Features of ZooKeeper that are not here. A line that states ZooKeeper's default asks for none of them. */
static const struct {
	const char *name, *value;
} defaults[] = {
	{ "sslQuorum", "false" }, { "sslQuorumReloadCertFiles", "false" }, { "portUnification", "false" },
	{ "client.portUnification", "false" }, { "client.certReload", "false" }, { "admin.portUnification", "false" },
	{ "admin.forceHttps", "false" }, { "admin.needClientAuth", "false" }, { "quorum.auth.enableSasl", "false" },
	{ "quorum.auth.learnerRequireSasl", "false" }, { "quorum.auth.serverRequireSasl", "false" },
	{ "multiAddress.enabled", "false" }, { "audit.enable", "false" }, { "jvm.pause.monitor", "false" },
	{ "enforce.auth.enabled", "false" }, { "ssl.crl", "false" }, { "ssl.ocsp", "false" },
	{ "ssl.quorum.crl", "false" }, { "ssl.quorum.ocsp", "false" }, { "ssl.quorum.hostnameVerification", "true" },
	{ "digest.enabled", "true" }, { "observerMasterPort", "0" },
	{ "metricsProvider.className", "org.apache.zookeeper.metrics.impl.DefaultMetricsProvider" },
};

static void *member(struct zk_conf *c, const struct row *r)
{
	return (char *)c + r->at;
}

static bool number(const char *text, uint64_t *ret)
{
	char *end;

	errno = 0;
	*ret = strtoull(text, &end, 10);
	return isdigit((unsigned char)text[0]) && *end == 0 && errno == 0 && *ret <= INT64_MAX;
}

/* As Java reads it: with an optional sign and, in the system properties among these, in hexadecimal too. */
static bool row_number(const struct row *r, const char *text, uint64_t *ret)
{
	bool timeout = r->at == offsetof(struct zk_conf, session_ms_min) ||
		       r->at == offsetof(struct zk_conf, session_ms_max);
	bool property = r->at == offsetof(struct zk_conf, frame_max) || r->at == offsetof(struct zk_conf, reap_ms);
	size_t hex_digits = strncasecmp(text, "0x", 2) == 0 ? strspn(text + 2, "0123456789abcdefABCDEF") : 0;

	if (property && hex_digits > 0 && hex_digits <= 8 && text[2 + hex_digits] == 0) {
		*ret = strtoull(text, NULL, 16);
		return true;
	}
	return number(timeout && strcmp(text, "-1") == 0 ? "0" : text + (text[0] == '+'), ret);	/* -1: the default */
}

static int take(struct zk_conf *c, const struct row *r, const char *name, const char *value, char *why)
{
	uint64_t v;

	switch (r->type) {
	case NUMBER:
		if (!row_number(r, value, &v)) {
			snprintf(why, ZK_CONF_WHY, "%.100s must be a number, not \"%.200s\"", name, value);
			return E_BAD;
		}
		memcpy(member(c, r), &v, sizeof v);
		return 1;
	case FLAG:
		if (strcasecmp(value, "true") != 0 && strcasecmp(value, "false") != 0 && strcmp(value, "yes") != 0 &&
		    strcasecmp(value, "no") != 0) {
			snprintf(why, ZK_CONF_WHY, "%.100s must be true or false, not \"%.200s\"", name, value);
			return E_BAD;
		}
		/* ZooKeeper takes no other word than "yes" for this one. */
		*(bool *)member(c, r) = value[0] == 'y' ||
					(strcasecmp(value, "true") == 0 && strcmp(name, "skipACL") != 0);
		return 1;
	case TEXT: case ADDRESS:
		break;
	}
	const char *host_end = strrchr(value, ']');
	bool port = r->type != ADDRESS || strchr(host_end ? host_end : value, ':');
	bool admin = r->at == offsetof(struct zk_conf, admin);

	if (snprintf(member(c, r), r->cap, "%s%s", value, port ? "" : admin ? ADMIN_PORT : ":2181") >= (int)r->cap) {
		snprintf(why, ZK_CONF_WHY, "%.100s: the value is too long", name);
		return E_BAD;
	}
	return 1;
}

int zk_conf_set(struct zk_conf *c, const char *name, size_t n, const char *value, char *why)
{
	for (size_t i = 0; i < ROWS; i++) {
		size_t k = 0;

		const char *want = rows[i].name;

		while (want && k < n && (want[k] == name[k] || (want[k] == '-' && name[k] == '.')))
			k++;
		if (!want || k != n || want[k] != 0)
			continue;
		c->admin_enabled |= rows[i].at == offsetof(struct zk_conf, admin);
		return take(c, &rows[i], rows[i].name, value, why);
	}
	return 0;
}

/* Where ":PORT" begins; NULL: there is none, as behind "[::1]". */
static char *port_in(char *address)
{
	char *host_end = strrchr(address, ']');

	return strrchr(host_end ? host_end : address, ':');
}

/* A host and a port that zoo.cfg gives apart, in any order. */
static int put_port(char *address, const char *value, char *why)
{
	uint64_t v;

	if (!number(value, &v) || v > 65535) {
		snprintf(why, ZK_CONF_WHY, "not a port: \"%.200s\"", value);
		return E_BAD;
	}
	char *colon = port_in(address);

	if (colon)
		*colon = 0;
	size_t n = strlen(address);

	if (v == 0) {			/* as ZooKeeper: none */
		address[0] = 0;
		return OK;
	}
	snprintf(address + n, ZK_CONF_TEXT - n, ":%u", (unsigned)v);
	return OK;
}

static int put_host(char *address, const char *value, char *why)
{
	char *colon = port_in(address), port[16] = "";

	if (colon)
		snprintf(port, sizeof port, "%.14s", colon);
	if (strlen(value) + sizeof port > ZK_CONF_TEXT) {	/* the port may come later */
		snprintf(why, ZK_CONF_WHY, "the address is too long");
		return E_BAD;
	}
	snprintf(address, ZK_CONF_TEXT, value[0] != '[' && strchr(value, ':') ? "[%s]%s" : "%s%s", value, port);
	return OK;
}

/* A name with the JVM's prefix means the same. */
static const char *plain(const char *name)
{
	return strncmp(name, "zookeeper.", 10) == 0 ? name + 10 : name;
}

static bool port_number(const char *text, size_t n, uint16_t *ret)
{
	char digits[8] = "";
	uint64_t v;

	if (n == 0 || n >= sizeof digits)
		return false;
	memcpy(digits, text, n);
	if (!number(digits, &v) || v == 0 || v > 65535)
		return false;
	*ret = (uint16_t)v;
	return true;
}

int zk_conf_server(uint32_t id, const char *spec, struct zk_conf_server *ret)
{
	size_t all = strcspn(spec, ";");
	const char *end = spec + all, *p = spec, *host_end;

	*ret = (struct zk_conf_server){ .id = id };
	if (*p == '[') {
		host_end = memchr(p, ']', all);
		if (!host_end)
			return E_BAD;
		p++;
	} else {
		host_end = memchr(p, ':', all);
	}
	if (!host_end || host_end == p || (size_t)(host_end - p) >= sizeof ret->host)
		return E_BAD;
	memcpy(ret->host, p, (size_t)(host_end - p));
	p = host_end + (*host_end == ']');
	uint16_t *ports[2] = { &ret->peer_port, &ret->election_port };

	for (int i = 0; i < 2; i++) {
		if (p >= end || *p++ != ':')
			return E_BAD;
		size_t n = strcspn(p, ":;");

		if (!port_number(p, n, ports[i]))
			return E_BAD;
		p += n;
	}
	if (p < end) {
		size_t n = (size_t)(end - p - 1);

		ret->observer = n == 8 && strncasecmp(p + 1, "observer", 8) == 0;
		if (!ret->observer && !(n == 11 && strncasecmp(p + 1, "participant", 11) == 0))
			return E_BAD;
	}
	if (*end == ';') {
		const char *colon = strrchr(end + 1, ':'), *port = colon ? colon + 1 : end + 1;
		uint16_t client_port;

		if (!port_number(port, strlen(port), &client_port) || strlen(end + 1) >= sizeof ret->client)
			return E_BAD;
		memcpy(ret->client, end + 1, strlen(end + 1) + 1);
	}
	return OK;
}

static int add_server(struct zk_conf *c, const char *id_text, const char *spec, char *why)
{
	struct zk_conf_server s;
	uint64_t id;
	uint32_t at = 0;

	if (!number(id_text, &id) || id > INT32_MAX || zk_conf_server((uint32_t)id, spec, &s) != OK) {
		snprintf(why, ZK_CONF_WHY, "server.%.20s must be HOST:PORT:PORT[:ROLE][;PORT], not \"%.200s\"", id_text,
			 spec);
		return E_BAD;
	}
	while (at < c->nservers && c->servers[at].id < s.id)
		at++;
	if (c->nservers == ZK_CONF_SERVERS || (at < c->nservers && c->servers[at].id == s.id)) {
		snprintf(why, ZK_CONF_WHY, "server.%.20s: it is listed twice, or there are more than %d", id_text,
			 ZK_CONF_SERVERS);
		return E_BAD;
	}
	memmove(&c->servers[at + 1], &c->servers[at], (c->nservers - at) * sizeof s);
	c->servers[at] = s;
	c->nservers++;
	return OK;
}

static int zoo_ports(struct zk_conf *c, const char *name, const char *value, char *why)
{
	if (strcmp(name, "clientPort") == 0)
		return put_port(c->listen, value, why);
	if (strcmp(name, "clientPortAddress") == 0)
		return put_host(c->listen, value, why);
	if (strcmp(name, "secureClientPort") == 0)
		return put_port(c->secure, value, why);
	if (strcmp(name, "secureClientPortAddress") == 0)
		return put_host(c->secure, value, why);
	if (strcmp(name, "admin.serverPort") == 0)
		return put_port(c->admin, value, why);
	if (strcmp(name, "admin.serverAddress") == 0)
		return put_host(c->admin, value, why);
	return 1;
}

static bool changes_nothing(const char *name, const char *value)
{
	for (size_t i = 0; i < sizeof harmless / sizeof harmless[0]; i++)
		if (strcmp(harmless[i], name) == 0)
			return true;
	for (size_t i = 0; i < sizeof defaults / sizeof defaults[0]; i++)
		if (strcmp(defaults[i].name, name) == 0)
			return strcasecmp(defaults[i].value, value) == 0;
	return false;
}

static int not_used(struct zk_conf *c, const char *name, const char *value, char *why)
{
	static const char hint[] = " (for Prometheus, give --metrics HOST:PORT)";
	size_t at = strlen(c->ignored);
	bool is_default = changes_nothing(name, value);

	if (is_default || strncmp(name, "metricsProvider.", strlen("metricsProvider.")) == 0) {
		const char *advice = is_default || strstr(c->ignored, hint) ? "" : hint;

		snprintf(c->ignored + at, sizeof c->ignored - at, "%s%s%s", at > 0 ? ", " : "", name, advice);
		return OK;
	}
	bool tls = strcmp(name, "sslQuorum") == 0 || strncmp(name, "ssl.quorum.", 11) == 0;

	snprintf(why, ZK_CONF_WHY, "%.100s is not supported: remove the line, %s", name,
		 tls ? "and give --tls-certificate, --tls-key and --tls-ca" : "or see moldau-quorum.conf(5)");
	return E_BAD;
}

static int put_store_type(struct zk_conf *c, const char *name, const char *value, char *why)
{
	if (value[0] && strcasecmp(value, "PEM") != 0) {
		snprintf(why, ZK_CONF_WHY, "%s: only PEM files can be read here, not %.200s", name, value);
		return E_BAD;
	}
	*(name[4] == 't' ? &c->trust_store_pem : &c->key_store_pem) = value[0] != 0;
	return OK;
}

static int put_store_location(struct zk_conf *c, const char *name, const char *value, char *why)
{
	bool trust = name[4] == 't';
	size_t n = strlen(value);

	if (!(trust ? c->trust_store_pem : c->key_store_pem) && (n < 4 || strcasecmp(value + n - 4, ".pem") != 0)) {
		snprintf(why, ZK_CONF_WHY, "%s: only PEM files can be read here, not \"%.200s\"", name, value);
		return E_BAD;
	}
	snprintf(trust ? c->ca : c->cert, ZK_CONF_TEXT, "%s", value);
	if (!trust)
		snprintf(c->key, sizeof c->key, "%s", value);
	return OK;
}

bool zk_conf_is_path(const char *name)
{
	static const char *const paths[] = { "dataDir", "dataLogDir", "dynamicConfigFile", "ssl.keyStore.location",
					     "ssl.trustStore.location", "java.security.auth.login.config" };

	for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
		if (strcmp(plain(name), paths[i]) == 0)
			return true;
	return false;
}

int zk_conf_zoo(struct zk_conf *c, const char *name, const char *value, char *why)
{
	name = plain(name);
	c->from_zoo = true;
	int err = zoo_ports(c, name, value, why);

	if (err <= 0)
		return err;
	if (strncmp(name, "server.", 7) == 0)
		return add_server(c, name + 7, value, why);
	if (strcmp(name, "dataDir") == 0 || strcmp(name, "dataLogDir") == 0) {
		if (strlen(value) >= sizeof c->data_dir) {
			snprintf(why, ZK_CONF_WHY, "%s: the value is too long", name);
			return E_BAD;
		}
		snprintf(strcmp(name, "dataDir") == 0 ? c->data_dir : c->data_log_dir, sizeof c->data_dir, "%s", value);
		return OK;
	}
	if (strcmp(name, "ssl.keyStore.location") == 0 || strcmp(name, "ssl.trustStore.location") == 0)
		return put_store_location(c, name, value, why);
	if (strcmp(name, "ssl.keyStore.type") == 0 || strcmp(name, "ssl.trustStore.type") == 0)
		return put_store_type(c, name, value, why);
	if (strcmp(name, "ssl.clientAuth") == 0)
		value = strcasecmp(value, "none") == 0 ? "none" : strcasecmp(value, "want") == 0 ? "want" :
			strcasecmp(value, "need") == 0 || value[0] == 0 ? "need" : value;
	for (size_t i = 0; i < ROWS; i++)
		if (rows[i].zoo && strcmp(rows[i].zoo, name) == 0)
			return take(c, &rows[i], name, value, why) < 0 ? E_BAD : OK;
	return not_used(c, name, value, why);
}

static int add_user(struct zk_conf *c, const char *name, size_t n, const char *password, size_t m, char *why)
{
	size_t at = strlen(c->users);

	if (at + n + m + 3 > sizeof c->users) {
		snprintf(why, ZK_CONF_WHY, "too many SASL users");
		return E_LIMIT;
	}
	memcpy(c->users + at, name, n);
	c->users[at + n] = '=';
	memcpy(c->users + at + n + 1, password, m);
	memcpy(c->users + at + n + 1 + m, "\n", 2);
	return OK;
}

/* Behind blanks and Java's comments: a user that was commented out is none. */
static const char *jaas_next(const char *p)
{
	const char *before;

	do {
		before = p;
		p += strspn(p, " \t\r\n");
		if (p[0] == '/' && p[1] == '/')
			p += strcspn(p, "\n");
		if (p[0] == '/' && p[1] == '*') {
			const char *end = strstr(p + 2, "*/");

			p = end ? end + 2 : p + strlen(p);
		}
	} while (p != before);
	return p;
}

/* The text between quotes into ret; returns what is behind it, NULL: it does not end, or is too long. */
static const char *jaas_quoted(const char *p, char *ret, size_t cap)
{
	size_t n = 0;

	for (p++; *p != '"'; p++) {
		p += p[0] == '\\';
		if (*p == 0 || n + 1 == cap)
			return NULL;
		ret[n++] = *p;
	}
	ret[n] = 0;
	return p + 1;
}

/* The entries user_NAME="PASSWORD" of the section Server; others are for ZooKeeper's servers among themselves. */
static int jaas(struct zk_conf *c, const char *p, char *why)
{
	struct str word = STR_NULL;
	char text[ZK_CONF_TEXT];
	bool server = false;
	int err = OK;

	while (err == OK && *(p = jaas_next(p))) {
		size_t n = strcspn(p, " \t\r\n{}=;\"");

		if (*p == '"') {
			p = jaas_quoted(p, text, sizeof text);
			if (!p) {
				snprintf(why, ZK_CONF_WHY, "a quoted string is unterminated, or is too long");
				return E_BAD;
			}
			if (server && word.len > 5 && memcmp(word.p, "user_", 5) == 0)
				err = add_user(c, word.p + 5, (size_t)word.len - 5, text, strlen(text), why);
			word = STR_NULL;
		} else if (n > 0) {
			word = (struct str){ p, (int32_t)n };
			p += n;
		} else {
			server = *p == '{' ? str_is(word, "Server") : *p == '}' ? false : server;
			p++;
		}
	}
	return err;
}

/* Plain lines have no section of this name. */
static bool is_jaas(const char *text)
{
	for (const char *p = strstr(text, "Server"); p; p = strstr(p + 1, "Server"))
		if (*jaas_next(p + 6) == '{')
			return true;
	return false;
}

int zk_conf_users(struct zk_conf *c, const char *text, size_t len, char *why)
{
	int err = OK;

	(void)len;
	if (is_jaas(text))
		return jaas(c, text, why);
	for (const char *p = text; *p && err == OK;) {
		const char *end = p + strcspn(p, "\r\n"), *eq = memchr(p, '=', (size_t)(end - p));

		if (*p != '#' && end > p && !eq) {
			snprintf(why, ZK_CONF_WHY, "a line of the SASL users is not NAME=PASSWORD");
			return E_BAD;
		}
		if (*p != '#' && eq)
			err = add_user(c, p, (size_t)(eq - p), eq + 1, (size_t)(end - eq - 1), why);
		p = *end ? end + 1 : end;
	}
	return err;
}

void zk_conf_init(struct zk_conf *c)
{
	*c = (struct zk_conf){
		.tick_ms = 2000, .frame_max = 0xfffff, .conns_per_host = 60, .outstanding_max = 1000, .reap_ms = 60000,
		.nodes_max = 1000000, .bytes_max = 1u << 30, .client_auth = "need", .words = "srvr, isro",
		.admin_enabled = true,
	};
}

int zk_conf_check(struct zk_conf *c, char *why)
{
	if (!c->admin_enabled)
		c->admin[0] = 0;
	if (c->admin[0] && !port_in(c->admin))		/* admin.serverAddress alone */
		memcpy(c->admin + strlen(c->admin), ADMIN_PORT, sizeof ADMIN_PORT);
	if (c->session_ms_min == 0)
		c->session_ms_min = 2 * c->tick_ms;
	if (c->session_ms_max == 0)
		c->session_ms_max = 20 * c->tick_ms;
	if (c->tick_ms == 0 || c->tick_ms > 3600000)
		snprintf(why, ZK_CONF_WHY, "the tick must be between 1 ms and an hour");
	else if (c->session_ms_min > c->session_ms_max || c->session_ms_max > INT32_MAX)
		snprintf(why, ZK_CONF_WHY,
			 "the shortest session timeout is above the longest, or that is above 2147483647 ms");
	else if (c->reap_ms == 0 || c->reap_ms > INT32_MAX)
		snprintf(why, ZK_CONF_WHY, "zookeeper-reap-ms must be between 1 and 2147483647");
	else if (c->conns_per_host > INT32_MAX || c->outstanding_max > INT32_MAX)
		snprintf(why, ZK_CONF_WHY, "zookeeper-%s-max must not be above 2147483647",
			 c->conns_per_host > INT32_MAX ? "connections" : "outstanding");
	else if (c->frame_max < 1024 || c->frame_max > 16u << 20)
		snprintf(why, ZK_CONF_WHY, "a request limit of %llu bytes is invalid: it must be from 1024 to 16777216",
			 (unsigned long long)c->frame_max);
	else if (c->secure[0] && (!c->cert[0] || !c->key[0]))
		snprintf(why, ZK_CONF_WHY, "the TLS port needs zookeeper-tls-certificate and zookeeper-tls-key");
	else if (c->secure[0] && strcmp(c->client_auth, "none") != 0 && !c->ca[0])
		snprintf(why, ZK_CONF_WHY, "the TLS port needs zookeeper-tls-ca, or zookeeper-tls-client-auth none");
	else if (strcmp(c->client_auth, "none") != 0 && strcmp(c->client_auth, "want") != 0 &&
		 strcmp(c->client_auth, "need") != 0)
		snprintf(why, ZK_CONF_WHY, "zookeeper-tls-client-auth must be none, want or need");
	else if (c->super_digest[0] && strncmp(c->super_digest, "super:", 6) != 0)
		snprintf(why, ZK_CONF_WHY, "zookeeper-super-digest must be super:BASE64");
	else
		return OK;
	return E_BAD;
}

static uint16_t port_of(const char *address)
{
	const char *colon = strrchr(address, ':');

	return colon ? (uint16_t)strtoul(colon + 1, NULL, 10) : 0;
}

void zk_conf_fill(const struct zk_conf *c, struct zk_config *ret)
{
	unsigned flags = COORD_COUNT_ALL | (c->no_brokers ? 0u : COORD_RESERVE);

	flags |= (c->enforce_quota ? COORD_ENFORCE_QUOTA : 0u) | (c->skip_acl ? COORD_SKIP_ACL : 0u);
	*ret = (struct zk_config){
		.tick_ms = (uint32_t)c->tick_ms, .session_ms_min = (uint32_t)c->session_ms_min,
		.session_ms_max = (uint32_t)c->session_ms_max, .frame_max = (uint32_t)c->frame_max,
		.conns_per_host = (uint32_t)c->conns_per_host, .outstanding_max = (uint32_t)c->outstanding_max,
		.reap_ms = (uint32_t)c->reap_ms,
		.rules = { .flags = flags, .nodes_max = c->nodes_max, .bytes_max = c->bytes_max },
		.extended_types = c->extended_types, .reconfig = c->reconfig, .sasl_required = c->sasl_required,
		.read_only = c->read_only, .servers = c->servers, .nservers = c->nservers,
		.words = c->words, .super_digest = c->super_digest[0] ? c->super_digest : NULL,
		.super_sasl = c->super_sasl[0] ? c->super_sasl : NULL, .users = c->users[0] ? c->users : NULL,
		.port = port_of(c->listen), .secure_port = port_of(c->secure),
		.x509 = c->secure[0] && strcmp(c->client_auth, "none") != 0,
	};
}

void zk_conf_help(void (*on_row)(void *ctx, const char *name, const char *help), void *ctx)
{
	for (size_t i = 0; i < ROWS; i++)
		if (rows[i].name)
			on_row(ctx, rows[i].name, rows[i].help);
}
