/*
 * listeners.h - which ports a cluster opens, and how each is secured, by the encryptionInfo and clientAuthentication
 * of its spec. A listener that was not asked for is not open.
 */
#ifndef CONTROL_LISTENERS_H
#define CONTROL_LISTENERS_H

#include "control/cluster.h"
#include "impact/settings.h"

#define REGISTRY_SETTING "schema.registry.enable"	/* of a configuration; brokers get its listeners instead */

enum listener_kind {
	LISTENER_PLAINTEXT, LISTENER_TLS, LISTENER_SCRAM, LISTENER_IAM,
	LISTENER_OAUTH,
	LISTENER_PUBLIC_TLS, LISTENER_PUBLIC_SCRAM, LISTENER_PUBLIC_IAM,
	LISTENER_PUBLIC_OAUTH,
	LISTENER_REPLICATION,		/* for brokers and the control plane, which know the cluster's broker key */
	LISTENER_ZOOKEEPER, LISTENER_ZOOKEEPER_TLS,
	LISTENER_REGISTRY,
	LISTENER_REGISTRY_TLS, /* the schema registry's REST API */
	LISTENER_N,
};

struct listener_type {
	enum node_kind kind;
	enum node_port port;
	const char *member;		/* of its connect string in MSK's responses; NULL: none */
	const char *name, *protocol;	/* in a broker's settings; the registry's have only a URL's scheme */
};

extern const struct listener_type listener_types[LISTENER_N];

bool listeners_is_open(const json_t *spec, enum listener_kind which);
bool listeners_have_registry(const json_t *spec);
/* Whether clients may log in with the tokens of an identity provider. MSK has no such listener. */
bool listeners_accept_tokens(const json_t *spec);
#define LISTENERS_TOKEN_PREFIX "oauth:"
/* Whether brokers would refuse a SCRAM user of this name, because it is that of a token. */
bool listeners_reserve_name(const json_t *spec, const char *user_name);
/* Whether the listeners that authenticate are also open to clients outside. */
bool listeners_are_public(const json_t *spec);
/* Whether the spec has public access, with or without effect. */
bool listeners_ask_for_public_access(const json_t *spec);
/* The brokers' allow.everyone.if.no.acl.found. */
bool listeners_allow_everyone(const json_t *spec);
/*
 * Takes the settings of the present configuration and of the next. One that merely lacks the line would reopen a closed
 * cluster, so the line is carried over, and only an explicit `true` opens the cluster. Returns whether it was added.
 */
bool listeners_keep_closed(const json_t *before, json_t *after);
/* Whether SCRAM users, tokens or client certificates may use whatever has no ACL. */
bool listeners_allow_without_acl(const json_t *spec);
/* The default of the brokers' metrics.restricted. */
bool listeners_restrict_metrics(const json_t *spec);
bool listeners_encrypt_replication(const json_t *spec);
/* Whether clients may log in with a certificate. */
bool listeners_accept_certificates(const json_t *spec);
/* Whether any way to log in is turned on. */
bool listeners_authenticate(const json_t *spec);
/* Whether clients need no credential: if the spec says so, or says nothing and turns on no way to log in. */
bool listeners_accept_unauthenticated(const json_t *spec);

/* What is dangerous about the spec, and what to do; NULL: nothing is. */
const char *listeners_find_warning(const json_t *spec);

/* Adds the settings of the node's listeners, but for the paths of certificates. */
void listeners_add_settings(const struct node *node, json_t *settings);
/* Adds the connect strings of the open listeners of this kind of node to a response. */
void listeners_add_connect_strings(const struct cluster *cluster, enum node_kind kind, json_t *response);
/* A new string: schema.registry.listeners for a broker, or NULL. With is_in_pod, it listens on all addresses. */
json_t *listeners_format_registry(const struct node *node, bool is_in_pod);
/* A new string: the URLs at which clients reach the cluster's own schema registry, with commas; or NULL. */
json_t *listeners_format_registry_urls(const struct cluster *cluster);

#endif
