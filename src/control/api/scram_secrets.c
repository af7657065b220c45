/* scram_secrets.c - BatchAssociateScramSecret, BatchDisassociateScramSecret and ListScramSecrets. */
#include "control/api/aws/strict.h"
#include "control/api/credential_routes.h"
#include "control/api/permissions.h"
#include "control/listeners.h"
#include "control/region.h"
#include "control/security/credentials.h"
#include "control/store/record.h"
#include "control/store/records.h"
#include "control/security/secrets.h"

#define BATCH_MAX 10			/* both are MSK's limits */
#define CLUSTER_USERS_MAX 1000
#define ARN_CHARS_MAX 640		/* with the longest name */
#define ARNS_BYTES_MAX (192u << 10)	/* the cluster's record has each ARN twice */

const struct shape scram_secrets_shape[] = {
	{ "secretArnList", SHAPE_STRINGS, .required = true, .min = 1, .max = BATCH_MAX,
	  .element_chars_max = ARN_CHARS_MAX },
	{ 0 },
};

/* Each returns NULL, or a new UnprocessedScramSecret. */
typedef json_t *change_fn(struct cluster *cluster, json_t *arn);

static json_t *refuse_secret(json_t *arn, const char *code, const char *message)
{
	return json_pack("{s:O, s:s, s:s}", "secretArn", arn, "errorCode", code, "errorMessage", message);
}

static const json_t *find_by_full_arn(const struct control *control, const json_t *arn)
{
	const json_t *secret = secrets_find(control, json_string_value(arn));

	return secret && json_equal(secret_json_arn(secret), arn) ? secret : NULL;
}

static json_t *associate_secret(struct cluster *cluster, json_t *arn)
{
	const json_t *secret = find_by_full_arn(cluster->control, arn);
	char region[REGION_BYTES];

	if (!secret)
		return refuse_secret(arn, "InvalidSecretArn", "There is no secret with this ARN.");
	if (secrets_find_association(cluster, json_string_value(arn)) >= 0)
		return NULL;
	if (cluster->control->separates_regions &&
	    !region_has_arn(region_of_arn(cluster->arn, region), json_string_value(arn)))
		return refuse_secret(arn, "InvalidSecretArn", "The secret is not in the cluster's region.");
	if (!secret_get_user(secret))
		return refuse_secret(arn, "InvalidSecretValue", "The secret's value must be " SECRETS_USER_FORM ".");
	if (listeners_reserve_name(cluster_get_spec(cluster), secret_get_user_name(secret)))
		return refuse_secret(arn, "InvalidSecretValue",
				     "Usernames that begin with " LISTENERS_TOKEN_PREFIX " are reserved for tokens.");
	if (secrets_find_by_user(cluster, secret_get_user_name(secret)))
		return refuse_secret(arn, "DuplicateUsername", "Another secret of the cluster has this username.");
	if (json_array_size(cluster_get_scram_secrets(cluster)) >= CLUSTER_USERS_MAX)
		return refuse_secret(arn, "LimitExceeded", "A cluster may have at most 1000 secrets.");
	if (json_dumpb(cluster_get_scram_secrets(cluster), NULL, 0, JSON_COMPACT) > ARNS_BYTES_MAX)
		return refuse_secret(arn, "LimitExceeded", "The ARNs of a cluster's secrets must not exceed 192 KiB.");
	const char *reason = strict_refuse_secret(cluster->control, secret);

	if (reason)
		return refuse_secret(arn, "InvalidSecretArn", reason);
	secrets_associate(cluster, json_string_value(arn));
	return NULL;
}

static json_t *disassociate_secret(struct cluster *cluster, json_t *arn)
{
	if (!secrets_disassociate(cluster, json_string_value(arn)))
		return refuse_secret(arn, "InvalidSecretArn", "The secret is not associated with the cluster.");
	return NULL;
}

static void change_secrets(struct call *call, change_fn *change)
{
	const json_t *arns = record_get(call->input, "secretArnList");
	struct cluster *cluster = call->cluster;
	json_t *unprocessed = json_array();

	for (size_t i = 0; i < json_array_size(arns); i++) {
		json_t *refusal = change(cluster, json_array_get(arns, i));

		if (refusal)
			json_array_append_new(unprocessed, refusal);
	}
	cluster_save(cluster);
	call->audited_detail = json_pack("{s:O, s:O}", "secrets", arns, "unprocessed", unprocessed);
	credentials_note_change(call->control);
	call_respond(call, json_pack("{s:s, s:o}", "clusterArn", cluster->arn, "unprocessedScramSecrets", unprocessed));
}

static bool names_secret_without_value(const struct call *call)
{
	const json_t *arns = record_get(call->input, "secretArnList");

	for (size_t i = 0; i < json_array_size(arns); i++) {
		const json_t *secret = find_by_full_arn(call->control, json_array_get(arns, i));

		if (secret && !secret_json_value(secret))
			return true;
	}
	return false;
}

/*
 * A Terraform definition may not order a secret's association after its first value. In AWS the value comes first
 * all the same, because the cluster takes so long to create. Here the two calls race.
 */
void handle_associate_secrets(struct call *call)
{
	if (!permissions_check_scram_secrets(call, record_get(call->input, "secretArnList")))
		return;
	if (call->may_postpone && names_secret_without_value(call))
		call->is_postponed = true;
	else
		change_secrets(call, associate_secret);
}

void handle_disassociate_secrets(struct call *call)
{
	change_secrets(call, disassociate_secret);
}

/* Our extension: the user of each secret of the page, for those who may list the cluster's users anyway. */
static void add_user_names(struct call *call)
{
	const struct caller_request request = { "kafka-cluster:DescribeCluster", .resource = call->cluster->arn };
	const json_t *arns = record_get(call->output, "secretArnList");

	if (json_array_size(arns) == 0 || !caller_may(call->control, &call->caller, &request))
		return;
	json_t *users = json_object();

	for (size_t i = 0; i < json_array_size(arns); i++) {
		const char *arn = json_string_value(json_array_get(arns, i));

		json_object_set_new(users, arn, json_string(secret_get_user_name(secrets_find(call->control, arn))));
	}
	json_object_set_new(call->output, "moldau", json_pack("{s:o}", "users", users));
}

void handle_list_scram_secrets(struct call *call)
{
	const json_t *arns = cluster_get_scram_secrets(call->cluster);
	json_t *items = json_object();

	for (size_t i = 0; i < json_array_size(arns); i++)
		json_object_set(items, json_string_value(json_array_get(arns, i)), json_array_get(arns, i));
	call_respond_with_page(call, "secretArnList", items);
	add_user_names(call);
}
