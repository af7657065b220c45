/* source.c - see source.h. */
#include "control/replicators/source.h"

#include <stdio.h>
#include <string.h>

#include "auth/settings.h"
#include "base/mem.h"
#include "control/listeners.h"
#include "control/replicators/replicator.h"
#include "control/security/certificates.h"
#include "control/security/credentials.h"
#include "control/security/secrets.h"
#include "control/store/records.h"

static bool is_arn(const char *text)
{
	return strncmp(text, "arn:", 4) == 0;
}

json_t *replicator_list_secrets(const json_t *kafka_cluster)
{
	json_t *arns = json_array();

	json_array_append(arns, replicated_cluster_json_scram_secret_arn(kafka_cluster));
	json_array_append(arns, replicated_cluster_json_mtls_secret_arn(kafka_cluster));
	if (is_arn(replicated_cluster_get_root_ca_certificate(kafka_cluster)))
		json_array_append(arns, replicated_cluster_json_root_ca_certificate(kafka_cluster));
	return arns;
}

static void set_text(json_t *properties, const char *name, const char *value)
{
	json_object_set_new(properties, name, json_string(value));
}

/* A cluster of this control plane is read over its replication listener, which is open whatever its clients use. */
static json_t *build_for_managed(const struct cluster *cluster, const char *id, char *why)
{
	bool encrypts = listeners_encrypt_replication(cluster_get_spec(cluster));
	char user[sizeof READER_USER_PREFIX + RECORD_UUID_BYTES], key[READER_KEY_BYTES];

	snprintf(user, sizeof user, READER_USER_PREFIX "%s", id);
	if (!credentials_format_reader_key(cluster, user, key)) {
		snprintf(why, CONTROL_WHY_BYTES, "The quorum of the source cluster %s has not responded yet.",
			 cluster->name);
		return NULL;
	}
	json_t *properties = json_pack("{s:o, s:s, s:s, s:s, s:s}", "bootstrap.servers",
				       cluster_connect_string(cluster, NODE_BROKER, PORT_REPLICATION),
				       "security.protocol", encrypts ? "SASL_SSL" : "SASL_PLAINTEXT",
				       "sasl.mechanism", sasl_mechanism_name(SASL_BROKER),
				       "sasl.username", user, "sasl.password", key);

	if (encrypts) {
		char *trusted = certificates_issue(cluster->nodes, CERTIFICATE_CLUSTER_CA);

		set_text(properties, "ssl.truststore.certificates", trusted);
		mem_free(trusted);
	}
	return properties;
}

/* Sets a property to a member of the secret's JSON value. why NULL: the member is optional. */
static bool copy_from_secret(const struct control *control, const char *arn, const char *member, json_t *properties,
			     const char *name, char *why)
{
	const json_t *secret = secrets_find(control, arn);
	bool exists = secret && strcmp(secret_get_arn(secret), arn) == 0;
	json_t *value = exists ? json_loads(secret_get_value(secret), 0, NULL) : NULL;
	bool found = record_text(value, member)[0] != 0;

	if (found)
		set_text(properties, name, record_text(value, member));
	else if (why && exists)
		snprintf(why, CONTROL_WHY_BYTES, "The secret %.300s must be a JSON object with \"%s\".", arn, member);
	else if (why)
		snprintf(why, CONTROL_WHY_BYTES, "There is no secret with the ARN %.300s.", arn);
	json_decref(value);
	return found || !why;
}

static bool add_credentials(const struct control *control, const json_t *kafka_cluster, json_t *properties, char *why)
{
	const char *scram = replicated_cluster_get_scram_secret_arn(kafka_cluster);
	const char *mtls = replicated_cluster_get_mtls_secret_arn(kafka_cluster);
	const char *mechanism = replicated_cluster_get_scram_mechanism(kafka_cluster);

	if (mtls[0]) {
		if (!copy_from_secret(control, mtls, "certificate", properties, "ssl.keystore.certificate.chain", why))
			return false;
		if (!copy_from_secret(control, mtls, "privateKey", properties, "ssl.keystore.key", why))
			return false;
		return copy_from_secret(control, mtls, "privateKeyPassword", properties, "ssl.key.password", NULL);
	}
	if (!scram[0])
		return true;
	set_text(properties, "sasl.mechanism", strcmp(mechanism, "SHA256") == 0 ? "SCRAM-SHA-256" : "SCRAM-SHA-512");
	if (!copy_from_secret(control, scram, "username", properties, "sasl.username", why))
		return false;
	return copy_from_secret(control, scram, "password", properties, "sasl.password", why);
}

static json_t *build_for_outside(const struct control *control, const json_t *kafka_cluster, char *why)
{
	const char *root_ca = replicated_cluster_get_root_ca_certificate(kafka_cluster);
	bool tls = replicated_cluster_get_encryption_in_transit(kafka_cluster) ||
		   replicated_cluster_json_mtls_secret_arn(kafka_cluster);
	bool sasl = replicated_cluster_json_scram_secret_arn(kafka_cluster) != NULL;
	json_t *properties = json_pack("{s:O, s:s}", "bootstrap.servers",
				       replicated_cluster_json_bootstrap_brokers(kafka_cluster),
				       "security.protocol",
				       sasl ? (tls ? "SASL_SSL" : "SASL_PLAINTEXT") : (tls ? "SSL" : "PLAINTEXT"));

	if (root_ca[0] && !is_arn(root_ca))
		set_text(properties, "ssl.truststore.certificates", root_ca);
	bool ok = add_credentials(control, kafka_cluster, properties, why);

	if (ok && is_arn(root_ca))
		ok = copy_from_secret(control, root_ca, "certificate", properties, "ssl.truststore.certificates", why);
	if (ok)
		return properties;
	json_decref(properties);
	return NULL;
}

json_t *replicator_build_properties(const struct control *control, const json_t *kafka_cluster, const char *id,
				    char *why)
{
	const struct cluster *managed = replicator_find_managed(control, kafka_cluster);

	if (managed)
		return build_for_managed(managed, id, why);
	if (replicated_cluster_get_apache_kafka_cluster(kafka_cluster))
		return build_for_outside(control, kafka_cluster, why);
	snprintf(why, CONTROL_WHY_BYTES, "The source cluster was deleted. Delete the replicator to make the topics "
		 "writable.");
	return NULL;
}

const char *replicator_expected_cluster_id(const struct control *control, const json_t *kafka_cluster)
{
	const struct cluster *managed = replicator_find_managed(control, kafka_cluster);

	return managed ? cluster_get_kafka_cluster_id(managed) :
			 replicated_cluster_get_apache_cluster_id(kafka_cluster);
}
