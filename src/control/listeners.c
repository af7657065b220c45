/* listeners.c - see listeners.h. */
#include "control/listeners.h"

#include <stdio.h>
#include <string.h>

#include "base/conf.h"
#include "base/strings.h"
#include "control/advertised.h"
#include "control/published.h"
#include "control/security/certificates.h"
#include "control/store/records.h"

#define AUTHORIZER "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

const struct listener_type listener_types[LISTENER_N] = {
	[LISTENER_PLAINTEXT] = { NODE_BROKER, PORT_KAFKA, "bootstrapBrokerString", "CLIENT", "PLAINTEXT" },
	[LISTENER_TLS] = { NODE_BROKER, PORT_KAFKA_TLS, "bootstrapBrokerStringTls", "CLIENT_SECURE", "SSL" },
	[LISTENER_SCRAM] = { NODE_BROKER, PORT_KAFKA_SCRAM, "bootstrapBrokerStringSaslScram", "CLIENT_SASL_SCRAM",
			     "SASL_SSL" },
	[LISTENER_IAM] = { NODE_BROKER, PORT_KAFKA_IAM, "bootstrapBrokerStringSaslIam", "CLIENT_IAM", "SASL_SSL" },
	[LISTENER_OAUTH] = { NODE_BROKER, PORT_KAFKA_OAUTH, "moldauBootstrapBrokerStringSaslOAuth", "CLIENT_OAUTH",
			     "SASL_SSL" },
	[LISTENER_PUBLIC_TLS] = { NODE_BROKER, PORT_PUBLIC_TLS, "bootstrapBrokerStringPublicTls", "PUBLIC_SECURE",
				  "SSL" },
	[LISTENER_PUBLIC_SCRAM] = { NODE_BROKER, PORT_PUBLIC_SCRAM, "bootstrapBrokerStringPublicSaslScram",
				    "PUBLIC_SASL_SCRAM", "SASL_SSL" },
	[LISTENER_PUBLIC_IAM] = { NODE_BROKER, PORT_PUBLIC_IAM, "bootstrapBrokerStringPublicSaslIam", "PUBLIC_IAM",
				  "SASL_SSL" },
	[LISTENER_PUBLIC_OAUTH] = { NODE_BROKER, PORT_PUBLIC_OAUTH, "moldauBootstrapBrokerStringPublicSaslOAuth",
				    "PUBLIC_OAUTH", "SASL_SSL" },
	[LISTENER_REPLICATION] = { NODE_BROKER, PORT_REPLICATION, NULL, "REPLICATION", "SASL_SSL" },
	[LISTENER_ZOOKEEPER] = { NODE_QUORUM, PORT_ZOOKEEPER, "zookeeperConnectString", NULL, NULL },
	[LISTENER_ZOOKEEPER_TLS] = { NODE_QUORUM, PORT_ZOOKEEPER_TLS, "zookeeperConnectStringTls", NULL, NULL },
	[LISTENER_REGISTRY] = { NODE_BROKER, PORT_REGISTRY, NULL, NULL, "http" },
	[LISTENER_REGISTRY_TLS] = { NODE_BROKER, PORT_REGISTRY_TLS, NULL, NULL, "https" },
};

static bool has_scram(const json_t *spec)
{
	return json_is_true(spec_get_scram_enabled(spec));
}

static bool has_iam(const json_t *spec)
{
	return json_is_true(spec_get_iam_enabled(spec));
}

bool listeners_accept_tokens(const json_t *spec)
{
	return json_is_true(record_get(spec_get_oauth(spec), "enabled"));
}

bool listeners_reserve_name(const json_t *spec, const char *user_name)
{
	return listeners_accept_tokens(spec) && str_has_prefix(str_of(user_name), STR(LISTENERS_TOKEN_PREFIX));
}

/* MSK's API had the list before it had `enabled`. */
bool listeners_accept_certificates(const json_t *spec)
{
	const json_t *enabled = spec_get_tls_enabled(spec);

	return enabled ? json_is_true(enabled) : json_array_size(spec_get_certificate_authority_arn_list(spec)) > 0;
}

static bool has_users_of_acls(const json_t *spec)
{
	return has_scram(spec) || listeners_accept_tokens(spec) || listeners_accept_certificates(spec);
}

bool listeners_authenticate(const json_t *spec)
{
	return has_iam(spec) || has_users_of_acls(spec);
}

bool listeners_accept_unauthenticated(const json_t *spec)
{
	const json_t *enabled = spec_get_unauthenticated_enabled(spec);

	return enabled ? json_is_true(enabled) : !listeners_authenticate(spec);
}

bool listeners_ask_for_public_access(const json_t *spec)
{
	return strcmp(spec_get_public_access_type(spec),
		      "SERVICE_PROVIDED_EIPS") == 0;
}

bool listeners_are_public(const json_t *spec)
{
	return listeners_ask_for_public_access(spec) && !spec_get_ignored_public_access(spec);
}

/*
 * The default belongs to the cluster and not to its configuration, which each update replaces as a whole. Without
 * authentication there is nobody to whom an ACL could grant anything.
 */
static bool denies_by_default(const json_t *spec)
{
	return json_is_true(spec_get_deny_by_default(spec)) && listeners_authenticate(spec);
}

bool listeners_allow_everyone(const json_t *spec)
{
	const json_t *value = json_object_get(spec_get_server_properties(spec), OPEN_SETTING);
	bool allows_everyone = !denies_by_default(spec);

	if (value)
		(void)conf_parse_bool(str_of(json_string_value(value)), &allows_everyone);
	return allows_everyone;
}

bool listeners_keep_closed(const json_t *before, json_t *after)
{
	json_t *value = json_object_get(before, OPEN_SETTING);
	bool was_open = true;

	if (!value || json_object_get(after, OPEN_SETTING))
		return false;
	if (!conf_parse_bool(str_of(json_string_value(value)), &was_open) || was_open)
		return false;
	json_object_set(after, OPEN_SETTING, value);
	return true;
}

bool listeners_allow_without_acl(const json_t *spec)
{
	return listeners_allow_everyone(spec) && has_users_of_acls(spec);
}

/* Earlier releases accepted this combination. */
const char *listeners_find_warning(const json_t *spec)
{
	if (!listeners_are_public(spec) || !listeners_allow_without_acl(spec))
		return NULL;
	return "Public access is on while allow.everyone.if.no.acl.found is true: every SCRAM user and client "
	       "certificate can use any resource that has no ACL. Add ACLs, then set the setting to false in the "
	       "configuration.";
}

bool listeners_restrict_metrics(const json_t *spec)
{
	return spec_get_restricts_metrics(spec) && listeners_authenticate(spec);
}

bool listeners_encrypt_replication(const json_t *spec)
{
	return !json_is_false(spec_get_in_cluster(spec));
}

bool listeners_have_registry(const json_t *spec)
{
	const json_t *value = json_object_get(spec_get_server_properties(spec), REGISTRY_SETTING);
	bool is_enabled = false;

	return value && conf_parse_bool(str_of(json_string_value(value)), &is_enabled) && is_enabled;
}

/*
 * ZooKeeper clients could read topic names and ACLs, so a cluster with any authentication has no port for them. The
 * registry's clients send their passwords as they are, so such a cluster serves them only with TLS.
 */
bool listeners_is_open(const json_t *spec, enum listener_kind which)
{
	const char *mode = spec_get_client_broker(spec);
	bool plaintext = strstr(mode, "PLAINTEXT") != NULL, tls = strcmp(mode, "PLAINTEXT") != 0;
	bool anonymous = listeners_accept_unauthenticated(spec);
	bool is_public = tls && !anonymous && listeners_are_public(spec);
	const bool open[LISTENER_N] = {
		[LISTENER_PLAINTEXT] = plaintext && anonymous,
		[LISTENER_TLS] = tls && (anonymous || listeners_accept_certificates(spec)),
		[LISTENER_SCRAM] = tls && has_scram(spec),
		[LISTENER_IAM] = tls && has_iam(spec),
		[LISTENER_OAUTH] = tls && listeners_accept_tokens(spec),
		[LISTENER_PUBLIC_TLS] = is_public && listeners_accept_certificates(spec),
		[LISTENER_PUBLIC_SCRAM] = is_public && has_scram(spec),
		[LISTENER_PUBLIC_IAM] = is_public && has_iam(spec),
		[LISTENER_PUBLIC_OAUTH] = is_public && listeners_accept_tokens(spec),
		[LISTENER_REPLICATION] = true,
		[LISTENER_ZOOKEEPER] = plaintext && anonymous && !listeners_authenticate(spec),
		[LISTENER_ZOOKEEPER_TLS] = tls && anonymous && !listeners_authenticate(spec),
		[LISTENER_REGISTRY] = listeners_have_registry(spec) && plaintext && !listeners_authenticate(spec),
		[LISTENER_REGISTRY_TLS] = listeners_have_registry(spec) && tls,
	};

	return open[which];
}

static void set_text(json_t *settings, const char *name, const char *value)
{
	json_object_set_new(settings, name, json_string(value));
}

/* Takes over the item. */
static void append_item(json_t *settings, const char *name, const char *separator, json_t *item)
{
	const char *before = json_string_value(json_object_get(settings, name));

	json_object_set_new(settings, name, json_sprintf("%s%s%s", before ? before : "", before ? separator : "",
							 json_string_value(item)));
	json_decref(item);
}

static void add_client_authorities(const struct cluster *cluster, const json_t *spec, json_t *settings)
{
	const json_t *arns = spec_get_certificate_authority_arn_list(spec);

	set_text(settings, "listener.name.client_secure.ssl.client.auth",
		 listeners_accept_unauthenticated(spec) ? "requested" : "required");
	for (size_t i = 0; i < json_array_size(arns); i++) {
		const char *arn = json_string_value(json_array_get(arns, i));
		const json_t *authority = certificates_find_client_authority(cluster->control, arn);

		append_item(settings, "listener.name.client_secure.ssl.truststore.certificates", "",
			    json_string(authority ? authority_get_certificate(authority) :
						    spec_get_ignored_authority(spec)));
	}
}

/* The prefix keeps a token from getting the ACLs of a SCRAM user or a certificate with the same name. */
static void add_token_settings(const json_t *oauth, json_t *settings)
{
	static const struct {
		const char *member, *setting;
	} copied[] = {
		{ "issuer", "sasl.oauthbearer.expected.issuer" },
		{ "audience", "sasl.oauthbearer.expected.audience" },
		{ "subjectClaim", "sasl.oauthbearer.sub.claim.name" },
		{ "groupsClaim", "sasl.oauthbearer.groups.claim.name" },
		{ "trustedCertificates", "sasl.oauthbearer.jwks.endpoint.ca.certificates" },
	};

	set_text(settings, "listener.name.client_oauth.sasl.enabled.mechanisms", "OAUTHBEARER");
	set_text(settings, "sasl.oauthbearer.principal.prefix", LISTENERS_TOKEN_PREFIX);
	for (size_t i = 0; i < sizeof copied / sizeof copied[0]; i++)
		if (record_get(oauth, copied[i].member))
			set_text(settings, copied[i].setting, record_text(oauth, copied[i].member));
}

/* A public listener is secured like its private counterpart. */
static void add_public_settings(json_t *settings)
{
	const char *const client = "listener.name.client_";
	json_t *copies = json_object(), *value;
	char public_name[128];
	const char *name;

	json_object_foreach(settings, name, value) {
		if (strncmp(name, client, strlen(client)) != 0)
			continue;
		snprintf(public_name, sizeof public_name, "listener.name.public_%s", name + strlen(client));
		json_object_set(copies, public_name, value);
	}
	json_object_update_new(settings, copies);
}

json_t *listeners_format_registry(const struct node *node, bool is_in_pod)
{
	char address[CLUSTER_ADDRESS_BYTES];
	json_t *holder = json_object();

	for (enum listener_kind which = LISTENER_REGISTRY; which <= LISTENER_REGISTRY_TLS; which++) {
		const struct listener_type *type = &listener_types[which];

		if (!listeners_is_open(cluster_get_spec(node->cluster), which))
			continue;
		if (is_in_pod)
			snprintf(address, sizeof address, ":%d", (int)type->port);
		else
			node_listen_address(node, type->port, address);
		append_item(holder, "list", ",", json_sprintf("%s://%s", type->protocol, address));
	}
	json_t *list = json_incref(json_object_get(holder, "list"));

	json_decref(holder);
	return list;
}

json_t *listeners_format_registry_urls(const struct cluster *cluster)
{
	const json_t *spec = cluster_get_spec(cluster);
	bool has_http = listeners_is_open(spec, LISTENER_REGISTRY);
	enum listener_kind which = has_http ? LISTENER_REGISTRY : LISTENER_REGISTRY_TLS;

	if (!listeners_is_open(spec, which))
		return NULL;
	json_t *addresses = cluster_connect_string(cluster, NODE_BROKER, listener_types[which].port);
	json_t *rest = advertised_substitute(json_string_value(addresses), ",",
					     has_http ? ",http://" : ",https://");
	json_t *urls = json_sprintf("%s://%s", listener_types[which].protocol, json_string_value(rest));

	json_decref(addresses);
	json_decref(rest);
	return urls;
}

/* It must show the certificate for clients, and not that of the replication listener. */
static void add_registry_settings(const struct node *node, const json_t *spec, json_t *settings)
{
	if (!listeners_have_registry(spec))
		return;
	json_object_set_new(settings, "schema.registry.listeners", listeners_format_registry(node, false));
	for (enum listener_kind which = LISTENER_TLS; which <= LISTENER_OAUTH; which++)
		if (listeners_is_open(spec, which)) {
			set_text(settings, "schema.registry.tls.listener.name", listener_types[which].name);
			return;
		}
}

static void add_broker_settings(const struct node *node, const json_t *spec, json_t *settings)
{
	char address[CLUSTER_ADDRESS_BYTES];

	for (enum listener_kind which = 0; which <= LISTENER_REPLICATION; which++) {
		const struct listener_type *type = &listener_types[which];
		bool unencrypted = which == LISTENER_REPLICATION && !listeners_encrypt_replication(spec);

		if (!listeners_is_open(spec, which))
			continue;
		append_item(settings, "listeners", ",",
			    json_sprintf("%s://%s", type->name, node_listen_address(node, type->port, address)));
		if (advertised_is_custom(spec) || published_host(node))
			append_item(settings, "advertised.listeners", ",",
				    json_sprintf("%s://%s", type->name, advertised_address(node, which, address)));
		append_item(settings, "listener.security.protocol.map", ",",
			    json_sprintf("%s:%s", type->name, unencrypted ? "SASL_PLAINTEXT" : type->protocol));
	}
	set_text(settings, "inter.broker.listener.name", listener_types[LISTENER_REPLICATION].name);
	/* As in MSK, ACLs always work. The cluster's configuration may override the next two defaults. */
	set_text(settings, "authorizer.class.name", AUTHORIZER);
	set_text(settings, OPEN_SETTING, denies_by_default(spec) ? "false" : "true");
	if (listeners_restrict_metrics(spec))
		set_text(settings, "metrics.restricted", "true");
	/* Also without IAM: a broker that has an ARN lets nobody change users without an explicit ACL. */
	set_text(settings, "sasl.iam.cluster.arn", node->cluster->arn);
	if (listeners_accept_certificates(spec))
		add_client_authorities(node->cluster, spec, settings);
	if (has_scram(spec))
		set_text(settings, "listener.name.client_sasl_scram.sasl.enabled.mechanisms", "SCRAM-SHA-512");
	if (has_iam(spec))
		set_text(settings, "listener.name.client_iam.sasl.enabled.mechanisms", "AWS_MSK_IAM");
	if (listeners_accept_tokens(spec))
		add_token_settings(spec_get_oauth(spec), settings);
	if (listeners_are_public(spec))
		add_public_settings(settings);
	add_registry_settings(node, spec, settings);
}

void listeners_add_settings(const struct node *node, json_t *settings)
{
	const json_t *spec = cluster_get_spec(node->cluster);
	char address[CLUSTER_ADDRESS_BYTES];

	if (node->kind == NODE_BROKER) {
		add_broker_settings(node, spec, settings);
		return;
	}
	if (listeners_is_open(spec, LISTENER_ZOOKEEPER))
		set_text(settings, "zookeeper-listen", node_address(node, PORT_ZOOKEEPER, address));
	if (listeners_is_open(spec, LISTENER_ZOOKEEPER_TLS)) {
		set_text(settings, "zookeeper-tls-listen", node_address(node, PORT_ZOOKEEPER_TLS, address));
		set_text(settings, "zookeeper-tls-client-auth", "none");
	}
}

void listeners_add_connect_strings(const struct cluster *cluster, enum node_kind kind, json_t *response)
{
	for (enum listener_kind which = 0; which < LISTENER_N; which++) {
		const struct listener_type *type = &listener_types[which];

		if (type->kind == kind && type->member && listeners_is_open(cluster_get_spec(cluster), which))
			json_object_set_new(response, type->member, cluster_connect_string(cluster, kind, type->port));
	}
}
