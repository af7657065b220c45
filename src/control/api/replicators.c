/* replicators.c - MSK's five calls for replicators. replicators/driver.c carries them out. */
#include <string.h>

#include "client/kafka_cluster.h"
#include "control/api/permissions.h"
#include "control/api/routes.h"
#include "control/replicators/replicator.h"
#include "control/replicators/source.h"
#include "control/security/credentials.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "os/crypto/hash_os.h"

#define REPLICATORS_MAX 100
#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-"
#define SUFFIX_CHARS 8			/* of an alias and of a mirror's name */
#define DEFAULTS "{\"topicReplication\": {\"copyAccessControlListsForTopics\": true, " \
	"\"copyTopicConfigurations\": true, \"detectAndCopyNewTopics\": true, \"topicsToExclude\": [], " \
	"\"startingPosition\": {\"type\": \"LATEST\"}, " \
	"\"topicNameConfiguration\": {\"type\": \"PREFIXED_WITH_SOURCE_CLUSTER_ALIAS\"}}, " \
	"\"consumerGroupReplication\": {\"detectAndCopyNewConsumerGroups\": true, " \
	"\"synchroniseConsumerGroupOffsets\": true, \"consumerGroupsToExclude\": []}}"

/* ---- responses ---- */

/* Copies the members that exist, by pairs of names: the response's, then the record's. The list ends with NULL. */
static json_t *copy_members(json_t *to, const json_t *from, const char *const *names)
{
	for (; *names; names += 2)
		if (record_get(from, names[1]))
			json_object_set(to, names[0], record_get(from, names[1]));
	return to;
}

static json_t *render_state(const json_t *replicator)
{
	return copy_members(json_object(), replicator,
			    (const char *const[]){ "replicatorArn", "arn", "replicatorState", "state", NULL });
}

static json_t *render_common(const json_t *replicator)
{
	json_t *out = copy_members(render_state(replicator), replicator, (const char *const[]){
		"creationTime", "creationTime", "currentVersion", "currentVersion", "replicatorName", "name",
		"replicatorResourceArn", "arn", NULL });

	json_object_set_new(out, "isReplicatorReference", json_false());
	return out;
}

static json_t *render_aliases(const json_t *replicator)
{
	return json_pack("{s:O, s:O}", "sourceKafkaClusterAlias",
			 replicated_cluster_json_kafka_cluster_alias(replicator_get_source(replicator)),
			 "targetKafkaClusterAlias",
			 replicated_cluster_json_kafka_cluster_alias(replicator_get_target(replicator)));
}

static json_t *render_summary(const json_t *replicator)
{
	json_t *out = render_common(replicator), *clusters = json_array();

	for (size_t i = 0; i < 2; i++)
		json_array_append_new(clusters, copy_members(
			json_object(), json_array_get(replicator_get_kafka_clusters(replicator), i),
			(const char *const[]){ "amazonMskCluster", "amazonMskCluster", "apacheKafkaCluster",
					       "apacheKafkaCluster", "kafkaClusterAlias", "kafkaClusterAlias", NULL }));
	json_object_set_new(out, "kafkaClustersSummary", clusters);
	json_object_set_new(out, "replicationInfoSummaryList", json_pack("[o]", render_aliases(replicator)));
	return out;
}

static json_t *render_description(const json_t *replicator)
{
	json_t *out = copy_members(render_common(replicator), replicator, (const char *const[]){
		"kafkaClusters", "kafkaClusters", "replicatorDescription", "description", "stateInfo", "stateInfo",
		"serviceExecutionRoleArn", "serviceExecutionRoleArn", "tags", "tags", "logDelivery", "logDelivery",
		"moldauMirrorName", "mirror", NULL });
	json_t *replication = copy_members(render_aliases(replicator), replicator, (const char *const[]){
		"topicReplication", "replication.topicReplication",
		"consumerGroupReplication", "replication.consumerGroupReplication",
		"targetCompressionType", "replication.targetCompressionType", NULL });

	json_object_set_new(out, "replicationInfoList", json_pack("[o]", replication));
	return out;
}

/* ---- checks ---- */

static json_t *resolve_replicator(struct call *call)
{
	json_t *replicator = replicator_find(call->control, replicator_get_arn, call->resource);

	if (!replicator)
		call_fail(call, API_NOT_FOUND, "replicatorArn", "The replicator %.300s does not exist.",
			  call->resource);
	return replicator;
}

static bool check_version(struct call *call, const json_t *replicator, const char *version)
{
	return !version || strcmp(version, replicator_get_current_version(replicator)) == 0 ||
	       call_fail(call, API_BAD_REQUEST, "currentVersion",
			 "currentVersion is not the replicator's current version. DescribeReplicator returns it.");
}

static bool is_name_taken(const struct call *call, const char *name)
{
	const char *id;
	json_t *record;

	json_object_foreach(store_records(call->control->store, STORE_REPLICATORS), id, record)
		if (strcmp(replicator_get_name(record), name) == 0 &&
		    call_shares_names_with(call, replicator_get_arn(record)))
			return true;
	return false;
}

static bool check_name(struct call *call, const char *name)
{
	if (name[strspn(name, NAME_CHARS)] != 0 || name[0] == '-')
		return call_fail(call, API_BAD_REQUEST, "replicatorName",
				 "replicatorName must begin with a letter or digit and may also contain '-'.");
	if (is_name_taken(call, name))
		return call_fail(call, API_CONFLICT, "replicatorName", "A replicator named %s already exists.", name);
	return json_object_size(store_records(call->control->store, STORE_REPLICATORS)) < REPLICATORS_MAX ||
	       call_fail(call, API_BAD_REQUEST, "replicatorName",
			 "There can be at most %d replicators. Delete one first.",
			 REPLICATORS_MAX);
}

/* Whether `info` names this element of kafkaClusters, by its members ROLEKafkaClusterArn or ROLEKafkaClusterId. */
static bool is_named_as(const json_t *info, bool as_source, const json_t *kafka_cluster)
{
	return json_equal(record_get(info, as_source ? "sourceKafkaClusterArn" : "targetKafkaClusterArn"),
			  replicated_cluster_json_msk_cluster_arn(kafka_cluster)) ||
	       json_equal(record_get(info, as_source ? "sourceKafkaClusterId" : "targetKafkaClusterId"),
			  replicated_cluster_json_apache_cluster_id(kafka_cluster));
}

static bool check_cluster(struct call *call, const json_t *kafka_cluster, bool is_target)
{
	const struct cluster *managed = replicator_find_managed(call->control, kafka_cluster);
	const json_t *outside = replicated_cluster_get_apache_kafka_cluster(kafka_cluster);
	const json_t *login = replicated_cluster_get_client_authentication(kafka_cluster);
	struct str invalid;

	if (!outside == !replicated_cluster_get_amazon_msk_cluster(kafka_cluster))
		return call_fail(call, API_BAD_REQUEST, "kafkaClusters",
				 "Each of kafkaClusters must have either amazonMskCluster or apacheKafkaCluster.");
	if (outside && is_target)
		return call_fail(call, API_BAD_REQUEST, "kafkaClusters", "The target must be an amazonMskCluster.");
	if (outside && json_object_size(login) > 1)
		return call_fail(call, API_BAD_REQUEST, "clientAuthentication", "Choose either saslScram or mTLS.");
	if (outside)
		return kafka_bootstrap_check(str_of(replicated_cluster_get_bootstrap_brokers(kafka_cluster)),
					     &invalid) ||
		       call_fail(call, API_BAD_REQUEST, "bootstrapBrokerString",
				 "bootstrapBrokerString must be HOST:PORT, or several separated by commas.");
	if (!managed)
		return call_fail(call, API_NOT_FOUND, "mskClusterArn", "The cluster %.300s does not exist. Name a "
				 "cluster of another installation or of AWS as an apacheKafkaCluster.",
				 replicated_cluster_get_msk_cluster_arn(kafka_cluster));
	if (is_target && !call_sees(call, managed->arn))
		return call_fail(call, API_BAD_REQUEST, "mskClusterArn",
				 "A replicator must be in its target's region.");
	if (login || replicated_cluster_get_encryption_in_transit(kafka_cluster))
		return call_fail(call, API_BAD_REQUEST, "kafkaClusters",
				 "clientAuthentication and encryptionInTransit are only for an apacheKafkaCluster.");
	return cluster_is_in_state(managed, "ACTIVE") ||
	       call_fail(call, API_BAD_REQUEST, "mskClusterArn", "The cluster %s is not active.", managed->name);
}

static bool check_secrets(struct call *call, const json_t *source)
{
	char why[CONTROL_WHY_BYTES];

	if (!replicated_cluster_get_apache_kafka_cluster(source))
		return true;
	json_t *properties = replicator_build_properties(call->control, source, NULL, why);
	bool valid = properties != NULL;

	json_decref(properties);
	return valid || call_fail(call, API_BAD_REQUEST, "secretArn", "%s", why);
}

/* serviceExecutionRoleArn is only stored, so the caller needs what the replicator will use. */
static bool authorize_clusters(struct call *call, const json_t *source, const json_t *target)
{
	const char *source_arn = replicated_cluster_get_msk_cluster_arn(source);
	const char *target_arn = replicated_cluster_get_msk_cluster_arn(target);
	json_t *secrets = replicator_list_secrets(source);
	const struct call before = *call;
	bool allowed = (!target_arn[0] || call_authorize(call, "kafka-cluster:AlterMirror", target_arn)) &&
		       (!source_arn[0] || (call_authorize(call, "kafka-cluster:AlterCluster", source_arn) &&
					   permissions_check_all_topics(call, "kafka-cluster:ReadData", source_arn)));

	for (size_t i = 0; allowed && i < json_array_size(secrets); i++)
		allowed = permissions_check_secret(call, "secretsmanager:GetSecretValue",
						   json_string_value(json_array_get(secrets, i)));
	json_decref(secrets);
	if (allowed)
		allowed = call_check_not_denied(call, "iam:PassRole",
						record_text(call->input, "serviceExecutionRoleArn"));
	if (allowed)
		*call = before;		/* the audit log names the operation, not the last check */
	return allowed;
}

/* ---- handlers ---- */

/* It is part of the names of prefixed topics, so it depends on the cluster alone. */
static void set_alias(const struct control *control, json_t *kafka_cluster)
{
	const struct cluster *managed = replicator_find_managed(control, kafka_cluster);
	const char *id = replicator_expected_cluster_id(control, kafka_cluster);
	uint8_t hash[HASH_BYTES_MAX];
	char suffix[SUFFIX_CHARS + 1];

	hash_os(HASH_SHA256, id, strlen(id), hash);
	record_hex(hash, SUFFIX_CHARS / 2, suffix);
	replicated_cluster_put_kafka_cluster_alias(kafka_cluster,
						   json_sprintf("%s-%s", managed ? managed->name : "kafka", suffix));
}

static json_t *create_record(const struct call *call, int source)
{
	const char *name = record_text(call->input, "replicatorName");
	json_t *replication = json_loads(DEFAULTS, 0, NULL);
	char id[RECORD_UUID_BYTES];

	record_uuid(id);
	json_object_update_recursive(replication, json_array_get(record_get(call->input, "replicationInfoList"), 0));
	json_t *record = json_pack("{s:s, s:s, s:o, s:o, s:o, s:s, s:i, s:i, s:o, s:o, s:{}}", "id", id, "name", name,
				   "arn", json_sprintf("arn:aws:kafka:%s:%s:replicator/%s/%s-1", call_region(call),
						       call->control->account_id, name, id),
				   "creationTime", record_now(), "currentVersion", record_new_version(),
				   "state", "CREATING", "source", source, "target", 1 - source,
				   "replication", replication,
				   "mirror", json_sprintf("%.50s-%.*s", name, SUFFIX_CHARS, id), "tags");

	return copy_members(record, call->input, (const char *const[]){
		"kafkaClusters", "kafkaClusters", "description", "description", "tags", "tags",
		"serviceExecutionRoleArn", "serviceExecutionRoleArn", "logDelivery", "logDelivery", NULL });
}

void handle_create_replicator(struct call *call)
{
	const json_t *info = json_array_get(record_get(call->input, "replicationInfoList"), 0);
	const json_t *clusters = record_get(call->input, "kafkaClusters");
	int index = is_named_as(info, true, json_array_get(clusters, 0)) ? 0 : 1;
	json_t *source = json_array_get(clusters, (size_t)index);
	json_t *target = json_array_get(clusters, (size_t)(1 - index));

	if (!authorize_clusters(call, source, target) || !check_name(call, record_text(call->input, "replicatorName")))
		return;
	if (!is_named_as(info, true, source) || !is_named_as(info, false, target) || is_named_as(info, false, source)) {
		call_fail(call, API_BAD_REQUEST, "replicationInfoList",
			  "replicationInfoList must name one of kafkaClusters as source and the other as target.");
		return;
	}
	if (!check_cluster(call, source, false) || !check_cluster(call, target, true) || !check_secrets(call, source))
		return;
	set_alias(call->control, source);
	set_alias(call->control, target);
	if (json_equal(replicated_cluster_json_kafka_cluster_alias(source),
		       replicated_cluster_json_kafka_cluster_alias(target))) {
		call_fail(call, API_BAD_REQUEST, "kafkaClusters", "The source and the target are the same cluster.");
		return;
	}
	json_t *record = create_record(call, index);

	replicator_save(call->control, record);
	credentials_note_change(call->control);
	call_note_resource(call, replicator_get_arn(record));
	call_respond(call, copy_members(render_state(record), record,
					(const char *const[]){ "replicatorName", "name", NULL }));
	json_decref(record);
}

void handle_describe_replicator(struct call *call)
{
	const json_t *replicator = resolve_replicator(call);

	if (replicator)
		call_respond(call, render_description(replicator));
}

void handle_list_replicators(struct call *call)
{
	const char *filter = call_query(call, "replicatorNameFilter"), *id;
	json_t *items = json_object(), *record;

	json_object_foreach(store_records(call->control->store, STORE_REPLICATORS), id, record)
		if (!filter || strncmp(replicator_get_name(record), filter, strlen(filter)) == 0)
			call_add_item(call, items, replicator_get_name(record), replicator_get_arn(record),
				      render_summary(record));
	call_respond_with_page(call, "replicators", items);
}

static void update_section(json_t *replication, const json_t *input, const char *section, const char *excluded)
{
	if (!record_get(input, section))
		return;
	json_object_set_new(record_get(replication, section), excluded, json_array());
	json_object_update(record_get(replication, section), record_get(input, section));
}

void handle_update_replication(struct call *call)
{
	json_t *replicator = resolve_replicator(call);

	if (!replicator ||
	    !authorize_clusters(call, replicator_get_source(replicator), replicator_get_target(replicator)) ||
	    !check_version(call, replicator, record_text(call->input, "currentVersion")))
		return;
	if (!is_named_as(call->input, true, replicator_get_source(replicator)) ||
	    !is_named_as(call->input, false, replicator_get_target(replicator))) {
		call_fail(call, API_BAD_REQUEST, "sourceKafkaClusterArn",
			  "The source and the target must be those of the replicator.");
		return;
	}
	if (!replicator_is_in_state(replicator, "RUNNING")) {
		call_fail(call, API_BAD_REQUEST, "replicatorArn",
			  "The replicator is %s. Only a running one can be updated.", replicator_get_state(replicator));
		return;
	}
	json_t *replication = replicator_get_replication(replicator);

	replicator_put_replication_before(replicator, json_deep_copy(replication));
	update_section(replication, call->input, "topicReplication", "topicsToExclude");
	update_section(replication, call->input, "consumerGroupReplication", "consumerGroupsToExclude");
	copy_members(replicator, call->input, (const char *const[]){ "logDelivery", "logDelivery", NULL });
	replicator_put_current_version(replicator, record_new_version());
	replicator_set_state(call->control, replicator, "UPDATING", NULL, NULL);
	call_respond(call, render_state(replicator));
}

void handle_delete_replicator(struct call *call)
{
	json_t *replicator = resolve_replicator(call);

	if (!replicator || !check_version(call, replicator, call_query(call, "currentVersion")))
		return;
	replicator_set_state(call->control, replicator, "DELETING", NULL, NULL);
	call_respond(call, render_state(replicator));
}
