/* aws_only.c - see aws_only.h. */
#include "control/api/aws_only.h"

#include <string.h>

#include "base/text.h"
#include "control/launcher/launcher.h"
#include "control/listeners.h"
#include "control/security/certificates.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "os/log_os.h"

#define NAMES_BYTES 1000		/* of all names below */
#define CONNECTIVITY "brokerNodeGroupInfo.connectivityInfo."
#define VPC CONNECTIVITY "vpcConnectivity.clientAuthentication."
#define NETWORK_TYPE CONNECTIVITY "networkType"
#define PUBLIC_ACCESS CONNECTIVITY "publicAccess.type"
#define AT_REST "encryptionInfo.encryptionAtRest"
#define AUTHORITIES "clientAuthentication.tls.certificateAuthorityArnList"

/* A member is on if it is there and not false; but see is_on(). */
static const char *const paths[] = {
	AT_REST,
	"loggingInfo.brokerLogs.cloudWatchLogs.enabled",
	"loggingInfo.brokerLogs.firehose.enabled",
	"loggingInfo.brokerLogs.s3.enabled",
	"loggingInfo.authorizerLogs.cloudWatchLogs.enabled",
	"loggingInfo.authorizerLogs.firehose.enabled",
	"loggingInfo.authorizerLogs.s3.enabled",
	"openMonitoring.prometheus.nodeExporter.enabledInBroker",
	"brokerNodeGroupInfo.storageInfo.ebsStorageInfo.provisionedThroughput.enabled",
	VPC "sasl.scram.enabled",
	VPC "sasl.iam.enabled",
	VPC "tls.enabled",
	NETWORK_TYPE,
	PUBLIC_ACCESS,
	AUTHORITIES,
};

static bool is_on(const json_t *spec, const char *path)
{
	if (strcmp(path, AT_REST) == 0 && spec_json_encrypted_class(spec))
		return false;
	if (strcmp(path, NETWORK_TYPE) == 0)
		return strcmp(record_text(spec, path), "DUAL") == 0;
	if (strcmp(path, PUBLIC_ACCESS) == 0)
		return spec_get_ignored_public_access(spec) != NULL;
	if (strcmp(path, AUTHORITIES) == 0)
		return spec_json_ignored_authority(spec) != NULL;
	return record_get(spec, path) && !json_is_false(record_get(spec, path));
}

/* Names the members that are on in `after` and not in `before`. Returns the first, or NULL. */
static const char *name_turned_on(const json_t *before, const json_t *after, char ret[NAMES_BYTES])
{
	struct text names = text_open(ret, NAMES_BYTES);
	const char *first = NULL;

	for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
		if (!is_on(after, paths[i]) || is_on(before, paths[i]))
			continue;
		text_add(&names, first ? ", " : "");
		text_add(&names, paths[i]);
		first = first ? first : paths[i];
	}
	return first;
}

bool aws_only_is_authority(const char *arn)
{
	return strncmp(arn, "arn:", strlen("arn:")) == 0 && strstr(arn, ":acm-pca:");
}

static bool names_unknown_authority(const struct control *control, const json_t *spec)
{
	const json_t *arns = listeners_accept_certificates(spec) ? spec_get_certificate_authority_arn_list(spec) : NULL;

	for (size_t i = 0; i < json_array_size(arns); i++)
		if (!certificates_find_client_authority(control, json_string_value(json_array_get(arns, i))))
			return true;
	return false;
}

void aws_only_mark_spec(const struct control *control, json_t *spec)
{
	json_t *marks = json_object(), *authority = spec_json_ignored_authority(spec);

	if (listeners_ask_for_public_access(spec) && !control->launcher->is_remote &&
	    (control->stores_aws_only_options || is_on(spec, PUBLIC_ACCESS)))
		ignored_put_public_access(marks, json_true());
	if (names_unknown_authority(control, spec) && (control->stores_aws_only_options || authority))
		ignored_put_authority(marks,
				      authority ? json_incref(authority) : certificates_create_keyless_authority());
	spec_drop_without_effect(spec);
	if (json_object_size(marks) > 0)
		spec_put_without_effect(spec, json_incref(marks));
	json_decref(marks);
}

void aws_only_choose_encrypted_class(const struct control *control, json_t *spec)
{
	json_t *name = json_object_get(control->launcher->key_classes, spec_get_volume_key(spec));

	spec_drop_encrypted_class(spec);
	if (name)
		spec_put_encrypted_class(spec, json_incref(name));
}

/* A row: what must be on, the member that is added, and that whose addresses it gets. */
void aws_only_add_connect_strings(const json_t *spec, json_t *response)
{
	static const char *const members[][3] = {
		{ PUBLIC_ACCESS, "bootstrapBrokerStringPublicTls", "bootstrapBrokerStringTls" },
		{ PUBLIC_ACCESS, "bootstrapBrokerStringPublicSaslScram", "bootstrapBrokerStringSaslScram" },
		{ PUBLIC_ACCESS, "bootstrapBrokerStringPublicSaslIam", "bootstrapBrokerStringSaslIam" },
		{ VPC "tls.enabled", "bootstrapBrokerStringVpcConnectivityTls", "bootstrapBrokerStringTls" },
		{ VPC "sasl.scram.enabled", "bootstrapBrokerStringVpcConnectivitySaslScram",
		  "bootstrapBrokerStringSaslScram" },
		{ VPC "sasl.iam.enabled", "bootstrapBrokerStringVpcConnectivitySaslIam",
		  "bootstrapBrokerStringSaslIam" },
	};

	for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
		if (is_on(spec, members[i][0]))
			json_object_set(response, members[i][1], record_get(response, members[i][2]));
}

bool aws_only_check(struct call *call, const json_t *before, const json_t *after)
{
	char names[NAMES_BYTES];
	const char *first = name_turned_on(before, after, names);

	if (!first || call->control->stores_aws_only_options)
		return true;
	if (strcmp(first, AT_REST) == 0 && call->control->launcher->key_classes)
		return call_fail(call, API_BAD_REQUEST, "encryptionAtRest",
				 "No storage class is named for the key %.200s. Add one to the chart's "
				 "encryptedStorageClasses (--kubernetes-key-classes), or leave encryptionAtRest out.",
				 spec_get_volume_key(after));
	return call_fail(call, API_BAD_REQUEST, strrchr(first, '.') + 1,
			 "These options work only in AWS and are not supported: %s. Leave them out, or start the "
			 "control plane with --aws-only-options store to store them without effect.",
			 names);
}

json_t *aws_only_format_warning(const json_t *spec)
{
	char names[NAMES_BYTES];

	return name_turned_on(NULL, spec, names) ?
	       json_sprintf("These options work only in AWS. They are stored, and have no effect: %s.", names) : NULL;
}

void aws_only_log_warning(const char *cluster_name, const json_t *spec)
{
	char names[NAMES_BYTES];

	if (!name_turned_on(NULL, spec, names))
		return;
	json_t *detail = json_sprintf("cluster=%s: %s", cluster_name, names);

	log_os("control", LOG_OS_WARN, "options that work only in AWS are stored, and have no effect",
	       json_string_value(detail), NULL);
	json_decref(detail);
}
