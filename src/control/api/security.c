/* security.c - see security.h. */
#include "control/api/security.h"

#include <stdlib.h>
#include <string.h>

#include "auth/sasl/oidc.h"
#include "control/api/aws_only.h"
#include "control/api/routes.h"
#include "control/api/services/harms.h"
#include "control/security/certificates.h"
#include "control/launcher/launcher.h"
#include "control/listeners.h"
#include "control/monitor.h"
#include "control/operations/update.h"
#include "control/store/records.h"
#include "meta/level.h"

#define CLIENT_AUTHORITIES_MAX 10
#define CLIENT_BROKER "encryptionInfo.encryptionInTransit.clientBroker"

static const struct shape switch_shape[] = { { "enabled", SHAPE_BOOLEAN, .required = false }, { 0 } };

static const struct shape oauth_shape[] = {
	{ "enabled", SHAPE_BOOLEAN, .required = true },
	{ "issuer", SHAPE_STRING, .min = 1, .max = 255 },
	{ "audience", SHAPE_STRING, .min = 1, .max = 1024 },
	{ "subjectClaim", SHAPE_STRING, .min = 1, .max = 128 },
	{ "groupsClaim", SHAPE_STRING, .min = 1, .max = 128 },
	{ "trustedCertificates", SHAPE_TEXT, .min = 1, .max = 16384 },
	{ 0 },
};

static const struct shape sasl_shape[] = {
	{ "scram", SHAPE_OBJECT, .members = switch_shape },
	{ "iam", SHAPE_OBJECT, .members = switch_shape },
	{ "moldauOAuth", SHAPE_OBJECT, .members = oauth_shape },
	{ 0 },
};

static const struct shape tls_shape[] = {
	{ "enabled", SHAPE_BOOLEAN, .required = false },
	{ "certificateAuthorityArnList", SHAPE_STRINGS, .max = CLIENT_AUTHORITIES_MAX },
	{ 0 },
};

const struct shape authentication_shape[] = {
	{ "sasl", SHAPE_OBJECT, .members = sasl_shape },
	{ "tls", SHAPE_OBJECT, .members = tls_shape },
	{ "unauthenticated", SHAPE_OBJECT, .members = switch_shape },
	{ 0 },
};

static const struct shape in_transit_shape[] = {
	{ "clientBroker", SHAPE_STRING, .values = "TLS|TLS_PLAINTEXT|PLAINTEXT" },
	{ "inCluster", SHAPE_BOOLEAN, .required = false },
	{ 0 },
};

static const struct shape at_rest_shape[] = {
	{ "dataVolumeKMSKeyId", SHAPE_STRING, .required = true, .min = 1, .max = 2048 },
	{ 0 },
};

const struct shape encryption_shape[] = {
	{ "encryptionAtRest", SHAPE_OBJECT, .members = at_rest_shape },
	{ "encryptionInTransit", SHAPE_OBJECT, .members = in_transit_shape },
	{ 0 },
};

const struct shape update_security_shape[] = {
	{ "currentVersion", SHAPE_STRING, .required = true, .min = 1, .max = 128 },
	{ "clientAuthentication", SHAPE_OBJECT, .members = authentication_shape },
	{ "encryptionInfo", SHAPE_OBJECT, .members = encryption_shape },
	{ 0 },
};

void security_add_defaults(json_t *spec)
{
	spec_put_encryption_info(spec, json_pack("{s:{s:s, s:b}}", "encryptionInTransit",
						 "clientBroker", "TLS", "inCluster", 1));
}

static bool check_authorities(struct call *call, const json_t *spec)
{
	const json_t *arns = spec_get_certificate_authority_arn_list(spec);
	const char *hint = "`moldau clusters import-ca FILE` imports a CA and prints its ARN.";

	if (!listeners_accept_certificates(spec))
		return true;
	if (json_array_size(arns) == 0)
		return call_fail(call, API_BAD_REQUEST, "certificateAuthorityArnList",
				 "TLS authentication needs certificateAuthorityArnList. %s", hint);
	for (size_t i = 0; i < json_array_size(arns); i++) {
		const char *arn = json_string_value(json_array_get(arns, i));

		if (!call_check_not_denied(call, "acm-pca:GetCertificateAuthorityCertificate", arn))
			return false;
		if (!certificates_find_client_authority(call->control, arn) &&
		    !(spec_json_ignored_authority(spec) && aws_only_is_authority(arn)))
			return call_fail(call, API_BAD_REQUEST, "certificateAuthorityArnList",
					 "The certificate authority %s does not exist. %s", arn, hint);
	}
	return true;
}

/* Without both, the brokers would accept the tokens that the provider issues for any other service. */
static bool check_oauth(struct call *call, const json_t *spec)
{
	const json_t *oauth = spec_get_oauth(spec);
	const char *fault = oidc_check_issuer(record_text(oauth, "issuer"));
	const char *audience = record_text(oauth, "audience");

	if (!listeners_accept_tokens(spec))
		return true;
	if (!record_get(oauth, "issuer") || !audience[strspn(audience, ", ")])
		return call_fail(call, API_BAD_REQUEST, "moldauOAuth", "OAuth needs the tokens' issuer and audience.");
	if (fault)
		return call_fail(call, API_BAD_REQUEST, "issuer", "issuer %s", fault);
	/* A broker would replace ${env:NAME} and the like in its settings, and so show what only it may read. */
	char *settings = json_dumps(oauth, JSON_COMPACT);
	bool has_variable = strstr(settings, "${") != NULL;

	free(settings);
	return !has_variable || call_fail(call, API_BAD_REQUEST, "moldauOAuth", "OAuth settings cannot contain ${.");
}

/* Brokers of an earlier release know neither groups nor the prefix that keeps tokens apart from other users. */
static bool check_oauth_level(struct call *call, const json_t *before, const json_t *after)
{
	if (listeners_accept_tokens(before) || !listeners_accept_tokens(after))
		return true;
	const struct meta *meta = call->cluster->monitor ? monitor_metadata(call->cluster) : NULL;

	if (meta && meta_level(meta) >= META_LEVEL_DOUBT)
		return true;
	return call_fail(call, API_BAD_REQUEST, "moldauOAuth",
			 "OAuth needs all nodes to run this release, which they have not confirmed. Try again after "
			 "`moldau clusters upgrade %s`.",
			 call->cluster->name);
}

static bool check_public_access(struct call *call, const json_t *spec)
{
	if (!listeners_ask_for_public_access(spec))
		return true;
	if (listeners_are_public(spec) && !call->control->launcher->is_remote)
		return call_fail(call, API_BAD_REQUEST, "type", "Public access is supported only on Kubernetes. With "
				 "--aws-only-options store it is stored without effect.");
	if (listeners_accept_unauthenticated(spec) || !listeners_encrypt_replication(spec))
		return call_fail(call, API_BAD_REQUEST, "type", "Public access needs authentication, no "
				 "unauthenticated access, and inCluster encryption.");
	return true;
}

/* A cluster that an earlier release has made public and open can still be changed. */
bool security_check_exposure(struct call *call, const json_t *before, const json_t *after)
{
	if (!listeners_find_warning(after))
		return true;
	if (before && listeners_find_warning(before))
		return true;
	return call_fail(call, API_BAD_REQUEST, "publicAccess",
			 "Public access with SCRAM, OAuth or client certificates needs "
			 "allow.everyone.if.no.acl.found=false. Add ACLs for your clients, and set that in the "
			 "cluster's configuration.");
}

bool security_check_spec(struct call *call, const json_t *spec)
{
	const char *mode = spec_get_client_broker(spec);
	bool anonymous = listeners_accept_unauthenticated(spec), authenticates = listeners_authenticate(spec);

	if (!anonymous && !authenticates)
		return call_fail(call, API_BAD_REQUEST, "clientAuthentication",
				 "No client could connect. Enable sasl.scram, sasl.iam, tls or unauthenticated.");
	if (authenticates && strcmp(mode, "PLAINTEXT") == 0)
		return call_fail(call, API_BAD_REQUEST, "clientBroker",
				 "Authentication needs TLS. Set " CLIENT_BROKER " to TLS.");
	if (!anonymous && strcmp(mode, "TLS_PLAINTEXT") == 0)
		return call_fail(call, API_BAD_REQUEST, "clientBroker",
				 "Plaintext clients cannot authenticate. Set " CLIENT_BROKER " to TLS, or "
				 "clientAuthentication.unauthenticated.enabled to true.");
	return check_oauth(call, spec) && check_public_access(call, spec) && check_authorities(call, spec);
}

static json_t *select_members(const json_t *spec)
{
	return json_pack("{s:o*, s:o*}", "clientAuthentication",
			 json_deep_copy(spec_get_client_authentication(spec)),
			 "encryptionInfo", json_deep_copy(spec_get_encryption_info(spec)));
}

static bool check_change(struct call *call, const json_t *before, const json_t *after)
{
	if (listeners_encrypt_replication(before) != listeners_encrypt_replication(after))
		return call_fail(call, API_BAD_REQUEST, "inCluster",
				 "inCluster cannot be changed after the cluster is created.");
	if (!listeners_accept_unauthenticated(before) && listeners_accept_unauthenticated(after) &&
	    !record_get(call->input, "clientAuthentication.unauthenticated.enabled"))
		return call_fail(call, API_BAD_REQUEST, "clientAuthentication",
				 "This turns off the last authentication method. To open the cluster to everybody, "
				 "also set clientAuthentication.unauthenticated.enabled to true.");
	if (json_equal(before, after))
		return call_fail(call, API_BAD_REQUEST, NULL,
				 "The request does not include any updates to the security setting of the cluster.");
	return security_check_spec(call, after) && check_oauth_level(call, before, after) &&
	       updates_check_spec(call, after) &&
	       harms_check_update(call, after, HARMS_ALL_BROKERS) &&
	       updates_reserve_ports(call, "clientAuthentication", after, cluster_count_brokers(call->cluster));
}

/* What the request leaves out stays as it is. */
void handle_update_security(struct call *call)
{
	if (!updates_check_cluster(call))
		return;
	const json_t *before = cluster_get_spec(call->cluster);
	json_t *after = json_deep_copy(before), *changes = select_members(call->input);

	json_object_update_recursive(after, changes);
	json_decref(changes);
	if (!listeners_accept_tokens(after))
		json_object_del(record_get(spec_get_client_authentication(after), "sasl"), "moldauOAuth");
	aws_only_mark_spec(call->control, after);
	if (check_change(call, before, after))
		updates_respond(call, update_begin(call->cluster, &operation_update_security, json_incref(after),
						   select_members(before), select_members(after)));
	json_decref(after);
}
