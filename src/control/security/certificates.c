/* certificates.c - see certificates.h. */
#include "control/security/certificates.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "control/published.h"
#include "control/security/ca_rotation.h"
#include "control/launcher/launcher.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "os/crypto/cert_os.h"
#include "os/log_os.h"

#define SERVER_AUTHORITY_ID "server"
#define RETRY_MS 60000
#define CLOCK_SKEW_MS 240000		/* a certificate is valid from five minutes before it was issued */
/* The defaults of the quorum's peer-subjects and client-subjects. */
#define UNIT_QUORUM "moldau-quorum"
#define UNIT_SYSTEM "moldau-system"

static json_t *take_text(char *pem)
{
	must(pem != NULL);
	json_t *string = json_string(pem);

	mem_free(pem);
	return string;
}

json_t *certificates_server_record(const struct control *control)
{
	return json_object_get(store_records(control->store, STORE_AUTHORITIES), SERVER_AUTHORITY_ID);
}

void certificates_save_server_record(struct control *control)
{
	store_put(control->store, STORE_AUTHORITIES, SERVER_AUTHORITY_ID, certificates_server_record(control));
}

static const char *server_identity(const struct control *control)
{
	return authority_get_identity(certificates_server_record(control));
}

json_t *certificates_create_server_authority(void)
{
	char name[] = "Moldau CA 12345678";

	record_random_text(strrchr(name, ' ') + 1, 8);	/* a trust store may hold several installations' */
	return take_text(cert_os_create_authority(name));
}

void certificates_ensure_server_authority(struct control *control)
{
	if (server_identity(control)[0])
		return;
	json_t *record = json_pack("{s:o}", "identity", certificates_create_server_authority());

	store_put(control->store, STORE_AUTHORITIES, SERVER_AUTHORITY_ID, record);
	json_decref(record);
}

/* For mem_free(): the root of the signing identity, and that of the next or previous CA if it is another one. */
static char *list_trusted(const json_t *record, const char *identity)
{
	const json_t *next = authority_get_rotation_next(record);
	const json_t *other = next ? next : authority_get_rotation_previous(record);
	char *own = cert_os_extract_root(identity);
	char *second = other ? cert_os_extract_root(json_string_value(other)) : NULL;

	must(own != NULL);
	json_t *both = json_sprintf("%s%s", own, second && strcmp(own, second) != 0 ? second : "");
	char *text = mem_strdup(json_string_value(both), json_string_length(both));

	json_decref(both);
	mem_free(own);
	mem_free(second);
	return text;
}

json_t *certificates_server_authority(const struct control *control)
{
	return take_text(list_trusted(certificates_server_record(control), server_identity(control)));
}

json_t *certificates_create_cluster_authority(const char *cluster_id)
{
	char name[64];

	snprintf(name, sizeof name, "cluster %s", cluster_id);
	return take_text(cert_os_create_authority(name));
}

json_t *certificates_create_keyless_authority(void)
{
	char *identity = cert_os_create_authority("no clients");

	must(identity != NULL);
	json_t *certificate = take_text(cert_os_extract_authority(identity));

	mem_free(identity);
	return certificate;
}

char *certificates_issue(const struct node *node, enum node_certificate which)
{
	const struct control *control = node->cluster->control;
	const char *authority = cluster_get_authority(node->cluster);
	const char *hosts[4] = { node_get_address(node) };
	struct cert_wish wanted = { .name = node->name, .unit = node->kind == NODE_QUORUM ? UNIT_QUORUM : UNIT_SYSTEM,
				  .hosts = hosts, .nhosts = 1 };

	if (which == CERTIFICATE_SERVER) {
		authority = server_identity(control);
		wanted.unit = node->cluster->name;
		if (node_json_public_host(node))
			hosts[wanted.nhosts++] = node_get_public_host(node);
		if (node_json_private_host(node))
			hosts[wanted.nhosts++] = node_get_private_host(node);
		if (published_host(node))
			hosts[wanted.nhosts++] = published_host(node);
	}
	char *pem = which == CERTIFICATE_CLUSTER_CA ? list_trusted(node->cluster->record, authority) :
						      cert_os_sign(authority, &wanted, control->certificate_lifetime_s);

	must(pem != NULL);
	return pem;
}

char *certificates_issue_for_control(const struct cluster *cluster)
{
	const struct cert_wish wanted = { .name = "moldau-control", .unit = UNIT_SYSTEM };
	char *pem = cert_os_sign(cluster_get_authority(cluster), &wanted,
				 cluster->control->certificate_lifetime_s);

	must(pem != NULL);
	return pem;
}

const char *const *certificates_setting_names(const struct node *node, enum node_certificate which)
{
	static const char *const names[][CERTIFICATE_N][4] = {
		[NODE_QUORUM] = {
			[CERTIFICATE_CLUSTER_CA] = { "tls-ca" },
			[CERTIFICATE_INTERNAL] = { "tls-certificate", "tls-key" },
			[CERTIFICATE_SERVER] = { "zookeeper-tls-certificate", "zookeeper-tls-key" },
		},
		[NODE_BROKER] = {
			[CERTIFICATE_CLUSTER_CA] = { "quorum.tls.ca",
						     "listener.name.replication.ssl.truststore.location" },
			[CERTIFICATE_INTERNAL] = { "quorum.tls.certificate", "quorum.tls.key",
						   "listener.name.replication.ssl.keystore.location" },
			[CERTIFICATE_SERVER] = { "ssl.keystore.location" },
		},
	};

	return names[node->kind][which];
}

int64_t certificates_next_renewal_ms(const struct control *control)
{
	return clock_os()->wall_ms(clock_os()) + control->certificate_lifetime_s * 1000 / 3;
}

bool certificates_is_renewal_due(const struct control *control, int64_t renewal_ms)
{
	return clock_os()->wall_ms(clock_os()) >= renewal_ms ||
	       renewal_ms > certificates_next_renewal_ms(control) + CLOCK_SKEW_MS;
}

int64_t certificates_generation(const struct cluster *cluster)
{
	return authority_get_rotation_generation(certificates_server_record(cluster->control)) +
	       cluster_get_rotation_generation(cluster);
}

bool certificates_are_due(const struct node *node)
{
	return node_get_certificate_generation(node) != certificates_generation(node->cluster) ||
	       certificates_is_renewal_due(node->cluster->control, node_get_certificate_renewal_ms(node));
}

void certificates_note_issued(struct node *node)
{
	node_put_certificate_generation(node,
					json_integer(certificates_generation(node->cluster)));
	node_put_certificate_renewal_ms(node,
					json_integer(certificates_next_renewal_ms(node->cluster->control)));
	cluster_save(node->cluster);
}

/* A node that does not serve may not handle signals yet. If its certificates have expired, it is healed. */
void certificates_renew(struct cluster *cluster)
{
	struct launcher *launcher = cluster->control->launcher;
	char why[CONTROL_WHY_BYTES];

	ca_rotation_advance(cluster);
	for (struct node *node = cluster->nodes; node; node = node->next) {
		if (!node->serving || !certificates_are_due(node) || control_now_ms() < node->renewal_retry_ms)
			continue;
		int err = launcher->calls->renew_certificates(launcher, node, why);

		if (err == OK || err == E_AGAIN)
			continue;
		node->renewal_retry_ms = control_now_ms() + RETRY_MS;
		log_os("control", LOG_OS_ERROR, "cannot renew the certificates of a node", why,
		       "Remove the cause; the renewal is tried again every minute.");
	}
}

json_t *certificates_find_client_authority(const struct control *control, const char *arn)
{
	const char *slash = strrchr(arn, '/');
	json_t *record = slash ? json_object_get(store_records(control->store, STORE_AUTHORITIES), slash + 1) : NULL;

	return record && strcmp(authority_get_arn(record), arn) == 0 ? record : NULL;
}
