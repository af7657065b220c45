/* guard_rules.c - the permissions of Kafka 4.4's APIs; see guard_rules.h. */
#include "broker/worker/api/guard_rules.h"

#include <stddef.h>

#include "wire/kafka_gen.h"
#include "wire/health_gen.h"
#include "wire/mirror_gen.h"

#define NEEDS(op, type, ...) { .operation = ACL_##op, .resource = ACL_##type, .name = __VA_ARGS__ }
#define CLUSTER(op) NEEDS(op, CLUSTER, NULL)
/* Level 0. */
#define REQUEST(...) { .checks = { __VA_ARGS__ } }
#define ANY_REQUEST { .in = NULL }
/* A level whose entries are checked, and one that is only mirrored. */
#define EACH(in_, out_, key_in_, key_out_, ...) \
	{ .in = (in_), .out = (out_), .key_in = (key_in_), .key_out = (key_out_), .checks = { __VA_ARGS__ } }
#define MIRROR(in_, out_, key_in_, key_out_) { .in = (in_), .out = (out_), .key_in = (key_in_), .key_out = (key_out_) }
#define PARTITIONS MIRROR("partitions", "partitions", NULL, NULL)
#define TOPICS(op) EACH("topics", "topics", NULL, NULL, NEEDS(op, TOPIC, "name"))
#define CONFIG_RESOURCES(op, out) \
	EACH("resources", out, NULL, NULL, NEEDS(op, TOPIC, "resource_name", .selector = GUARD_BY_CONFIG_TYPE))
/* Unlike in Kafka, a cluster without ACLs does not override those of a topic. */
#define DELETION(name) NEEDS(DELETE, TOPIC, name, .or_cluster = ACL_DELETE, .explicit_cluster = true), \
		       NEEDS(DESCRIBE, TOPIC, name, .or_cluster = ACL_DELETE, .explicit_cluster = true)
/*
 * Whoever can set a password can log in as that user. A managed cluster is open by default as in MSK, where no Kafka
 * client can change users. So that takes an explicit ACL, and so does each request that can create such an ACL. The
 * first one comes from an access key.
 */
#define USER_ADMIN(...) NEEDS(ALTER, CLUSTER, NULL, .explicit_if_managed = true, __VA_ARGS__)
#define TRANSACTION NEEDS(WRITE, TRANSACTIONAL_ID, "transactional_id")
#define GROUP(op) NEEDS(op, GROUP, "group_id")

static const struct guard_rule rules[] = {
	{ KAFKA_API_VERSIONS, .flags = GUARD_OPEN },
	{ KAFKA_SASL_HANDSHAKE, .flags = GUARD_OPEN },
	{ KAFKA_SASL_AUTHENTICATE, .flags = GUARD_OPEN },
	{ KAFKA_DESCRIBE_CLUSTER, .flags = GUARD_OPEN },
	{ KAFKA_GET_TELEMETRY_SUBSCRIPTIONS, .flags = GUARD_OPEN },
	{ KAFKA_PUSH_TELEMETRY, .flags = GUARD_OPEN },

	/* Records. */
	{ KAFKA_PRODUCE, .unset = { "base_offset" }, .levels = {
		REQUEST(NEEDS(WRITE, TRANSACTIONAL_ID, "transactional_id", .selector = GUARD_IF_NOT_NULL)),
		EACH("topic_data", "responses", NULL, NULL, NEEDS(WRITE, TOPIC, "name")),
		MIRROR("partition_data", "partition_responses", NULL, NULL) } },
	{ KAFKA_FETCH, .flags = GUARD_BY_HANDLER },
	{ KAFKA_LIST_OFFSETS, .levels = { ANY_REQUEST, TOPICS(DESCRIBE), PARTITIONS } },
	{ KAFKA_OFFSET_FOR_LEADER_EPOCH, .unset = { "leader_epoch" }, .levels = {
		ANY_REQUEST, EACH("topics", "topics", NULL, NULL, NEEDS(DESCRIBE, TOPIC, "topic")), PARTITIONS } },
	{ KAFKA_DELETE_RECORDS, .unset = { "low_watermark" }, .levels = { ANY_REQUEST, TOPICS(DELETE), PARTITIONS } },
	{ KAFKA_DESCRIBE_PRODUCERS, .levels = {
		ANY_REQUEST, TOPICS(READ), MIRROR("partition_indexes", "partitions", NULL, "partition_index") } },

	/* Topics and settings. */
	{ KAFKA_METADATA, .flags = GUARD_BY_HANDLER },
	{ KAFKA_DESCRIBE_TOPIC_PARTITIONS, .flags = GUARD_BY_HANDLER },
	{ KAFKA_CREATE_TOPICS, .flags = GUARD_HIDE_CONFIGS, .levels = {
		ANY_REQUEST,
		EACH("topics", "topics", NULL, NULL, NEEDS(CREATE, TOPIC, "name", .or_cluster = ACL_CREATE)) },
	  .unset = { "num_partitions", "replication_factor" } },
	{ KAFKA_DELETE_TOPICS, .levels = {
		ANY_REQUEST, EACH("topic_names", "responses", NULL, "name", DELETION(NULL)) } },
	{ KAFKA_DELETE_TOPICS, .since = 6, .levels = {
		ANY_REQUEST, EACH("topics", "responses", NULL, NULL, DELETION("name")) } },
	{ KAFKA_CREATE_PARTITIONS, .levels = {
		ANY_REQUEST, EACH("topics", "results", NULL, NULL, NEEDS(ALTER, TOPIC, "name")) } },
	{ KAFKA_DESCRIBE_CONFIGS, .levels = { ANY_REQUEST, CONFIG_RESOURCES(DESCRIBE_CONFIGS, "results") } },
	{ KAFKA_ALTER_CONFIGS, .levels = { ANY_REQUEST, CONFIG_RESOURCES(ALTER_CONFIGS, "responses") } },
	{ KAFKA_INCREMENTAL_ALTER_CONFIGS, .levels = { ANY_REQUEST, CONFIG_RESOURCES(ALTER_CONFIGS, "responses") } },
	{ KAFKA_LIST_CONFIG_RESOURCES, .levels = { REQUEST(CLUSTER(DESCRIBE_CONFIGS)) } },

	/* Groups. */
	{ KAFKA_FIND_COORDINATOR, .unset = { "node_id", "port" }, .levels = {
		REQUEST(NEEDS(DESCRIBE, GROUP, "key", .selector = GUARD_BY_KEY_TYPE)) } },
	{ KAFKA_FIND_COORDINATOR, .since = 4, .unset = { "node_id", "port" }, .levels = {
		ANY_REQUEST, EACH("coordinator_keys", "coordinators", NULL, "key",
				  NEEDS(DESCRIBE, GROUP, NULL, .selector = GUARD_BY_KEY_TYPE)) } },
	{ KAFKA_JOIN_GROUP, .levels = { REQUEST(GROUP(READ)) } },
	{ KAFKA_SYNC_GROUP, .levels = { REQUEST(GROUP(READ)) } },
	{ KAFKA_HEARTBEAT, .levels = { REQUEST(GROUP(READ)) } },
	{ KAFKA_LEAVE_GROUP, .levels = { REQUEST(GROUP(READ)) } },
	{ KAFKA_CONSUMER_GROUP_HEARTBEAT, .flags = GUARD_ATOMIC, .levels = {
		REQUEST(GROUP(READ)),
		EACH("subscribed_topic_names", NULL, NULL, NULL, NEEDS(DESCRIBE, TOPIC, NULL)) } },
	{ KAFKA_OFFSET_COMMIT, .levels = { REQUEST(GROUP(READ)), TOPICS(READ), PARTITIONS } },
	{ KAFKA_OFFSET_DELETE, .levels = { REQUEST(GROUP(DELETE)), TOPICS(READ), PARTITIONS } },
	{ KAFKA_OFFSET_FETCH, .unset = { "committed_offset" }, .levels = {
		REQUEST(GROUP(DESCRIBE)), TOPICS(DESCRIBE),
		MIRROR("partition_indexes", "partitions", NULL, "partition_index") },
	  .listing = { NULL, "topics", NEEDS(DESCRIBE, TOPIC, "name") } },
	{ KAFKA_OFFSET_FETCH, .since = 8, .unset = { "committed_offset" }, .levels = {
		ANY_REQUEST, EACH("groups", "groups", "group_id", "group_id", GROUP(DESCRIBE)), TOPICS(DESCRIBE),
		MIRROR("partition_indexes", "partitions", NULL, "partition_index") },
	  .listing = { "groups", "topics", NEEDS(DESCRIBE, TOPIC, "name") } },
	{ KAFKA_LIST_GROUPS,
	  .listing = { NULL, "groups", NEEDS(DESCRIBE, GROUP, "group_id", .or_cluster = ACL_DESCRIBE) } },
	{ KAFKA_DESCRIBE_GROUPS, .levels = {
		ANY_REQUEST, EACH("groups", "groups", NULL, "group_id", NEEDS(DESCRIBE, GROUP, NULL)) },
	  .listing = { NULL, "groups", GROUP(DESCRIBE) } },
	{ KAFKA_CONSUMER_GROUP_DESCRIBE, .flags = GUARD_HIDE_ASSIGNED, .levels = {
		ANY_REQUEST, EACH("group_ids", "groups", NULL, "group_id", NEEDS(DESCRIBE, GROUP, NULL)) },
	  .listing = { NULL, "groups", GROUP(DESCRIBE) } },
	/* The groups process checks the topics and transactional ids of the response. */
	{ KAFKA_DESCRIBE_GROUP_HEALTH, .levels = {
		ANY_REQUEST, EACH("group_ids", "groups", NULL, "group_id", NEEDS(DESCRIBE, GROUP, NULL)) } },
	{ KAFKA_DELETE_GROUPS, .levels = {
		ANY_REQUEST, EACH("groups_names", "results", NULL, "group_id", NEEDS(DELETE, GROUP, NULL)) } },

	/* Streams groups. guard_topology.c checks their topics, and the groups process who may create missing ones. */
	{ KAFKA_STREAMS_GROUP_HEARTBEAT, .levels = { REQUEST(GROUP(READ)) } },
	{ KAFKA_STREAMS_GROUP_DESCRIBE, .levels = {
		ANY_REQUEST, EACH("group_ids", "groups", NULL, "group_id", NEEDS(DESCRIBE, GROUP, NULL)) },
	  .listing = { NULL, "groups", GROUP(DESCRIBE) } },

	/* Share groups. A session outlives the request that named its topics, so the groups process checks those. */
	{ KAFKA_SHARE_FETCH, .levels = { REQUEST(GROUP(READ)) } },
	{ KAFKA_SHARE_ACKNOWLEDGE, .levels = { REQUEST(GROUP(READ)) } },
	{ KAFKA_SHARE_GROUP_HEARTBEAT, .flags = GUARD_ATOMIC, .levels = {
		REQUEST(GROUP(READ)),
		EACH("subscribed_topic_names", NULL, NULL, NULL, NEEDS(DESCRIBE, TOPIC, NULL)) } },
	{ KAFKA_SHARE_GROUP_DESCRIBE, .flags = GUARD_HIDE_ASSIGNED, .levels = {
		ANY_REQUEST, EACH("group_ids", "groups", NULL, "group_id", NEEDS(DESCRIBE, GROUP, NULL)) },
	  .listing = { NULL, "groups", GROUP(DESCRIBE) } },
	{ KAFKA_DESCRIBE_SHARE_GROUP_OFFSETS, .unset = { "start_offset" }, .levels = {
		ANY_REQUEST, EACH("groups", "groups", "group_id", "group_id", GROUP(DESCRIBE)),
		EACH("topics", "topics", NULL, NULL, NEEDS(DESCRIBE, TOPIC, "topic_name")),
		MIRROR("partitions", "partitions", NULL, "partition_index") },
	  .listing = { "groups", "topics", NEEDS(DESCRIBE, TOPIC, "topic_name") } },
	{ KAFKA_ALTER_SHARE_GROUP_OFFSETS, .levels = {
		REQUEST(GROUP(READ)), EACH("topics", "responses", NULL, NULL, NEEDS(READ, TOPIC, "topic_name")),
		PARTITIONS } },
	{ KAFKA_DELETE_SHARE_GROUP_OFFSETS, .levels = {
		REQUEST(GROUP(DELETE)), EACH("topics", "responses", NULL, NULL, NEEDS(READ, TOPIC, "topic_name")) } },
	{ KAFKA_READ_SHARE_GROUP_STATE, .levels = {
		REQUEST(CLUSTER(CLUSTER_ACTION)), MIRROR("topics", "results", NULL, NULL), PARTITIONS } },
	{ KAFKA_WRITE_SHARE_GROUP_STATE, .levels = {
		REQUEST(CLUSTER(CLUSTER_ACTION)), MIRROR("topics", "results", NULL, NULL), PARTITIONS } },

	/* Transactions. */
	{ KAFKA_INIT_PRODUCER_ID, .unset = { "producer_epoch" }, .levels = {
		REQUEST(NEEDS(WRITE, TRANSACTIONAL_ID, "transactional_id", .selector = GUARD_IDEMPOTENT_IF_NULL)) } },
	{ KAFKA_ADD_PARTITIONS_TO_TXN, .flags = GUARD_ATOMIC, .levels = {
		REQUEST(NEEDS(WRITE, TRANSACTIONAL_ID, "v3_and_below_transactional_id")),
		EACH("v3_and_below_topics", "results_by_topic_v3_and_below", NULL, NULL, NEEDS(WRITE, TOPIC, "name")),
		MIRROR("partitions", "results_by_partition", NULL, "partition_index") } },
	{ KAFKA_ADD_PARTITIONS_TO_TXN, .since = 4, .levels = { REQUEST(CLUSTER(CLUSTER_ACTION)) } },
	{ KAFKA_ADD_OFFSETS_TO_TXN, .levels = { REQUEST(TRANSACTION, GROUP(READ)) } },
	{ KAFKA_END_TXN, .levels = { REQUEST(TRANSACTION) } },
	{ KAFKA_TXN_OFFSET_COMMIT, .levels = { REQUEST(TRANSACTION, GROUP(READ)), TOPICS(READ), PARTITIONS } },
	/* Administrators abort hanging transactions with it. */
	{ KAFKA_WRITE_TXN_MARKERS, .levels = {
		REQUEST(NEEDS(ALTER, CLUSTER, NULL, .explicit_cluster = true)),
		MIRROR("markers", "markers", NULL, NULL), MIRROR("topics", "topics", NULL, NULL),
		MIRROR("partition_indexes", "partitions", NULL, "partition_index") } },
	{ KAFKA_DESCRIBE_TRANSACTIONS, .levels = {
		ANY_REQUEST, EACH("transactional_ids", "transaction_states", NULL, "transactional_id",
				  NEEDS(DESCRIBE, TRANSACTIONAL_ID, NULL)) },
	  .listing = { "transaction_states", "topics", NEEDS(DESCRIBE, TOPIC, "topic") } },
	{ KAFKA_LIST_TRANSACTIONS,
	  .listing = { NULL, "transaction_states", NEEDS(DESCRIBE, TRANSACTIONAL_ID, "transactional_id") } },

	/* The cluster. */
	{ KAFKA_ELECT_LEADERS, .flags = GUARD_MIRROR_ALL, .levels = {
		REQUEST(CLUSTER(ALTER)), MIRROR("topic_partitions", "replica_election_results", NULL, NULL),
		MIRROR("partitions", "partition_result", NULL, "partition_id") } },
	{ KAFKA_ALTER_PARTITION_REASSIGNMENTS, .flags = GUARD_MIRROR_ALL, .levels = {
		REQUEST(CLUSTER(ALTER)), MIRROR("topics", "responses", NULL, NULL), PARTITIONS } },
	{ KAFKA_LIST_PARTITION_REASSIGNMENTS, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_DESCRIBE_LOG_DIRS, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_ALTER_REPLICA_LOG_DIRS, .flags = GUARD_BY_HANDLER },
	{ KAFKA_DESCRIBE_QUORUM, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_DESCRIBE_UPGRADE, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_DESCRIBE_STORE_OWNER, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_TAKE_OVER_STORE, .levels = { REQUEST(CLUSTER(ALTER)) } },
	{ KAFKA_DISCARD_TIERED_RECORDS, .levels = { REQUEST(NEEDS(DELETE, TOPIC, "topic")) } },
	{ KAFKA_DESCRIBE_BACKUP, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_DELETE_BACKUP, .levels = { REQUEST(CLUSTER(ALTER), NEEDS(DELETE, TOPIC, "topic")) } },
	{ KAFKA_RESTORE_BACKUP, .levels = {
		REQUEST(CLUSTER(ALTER), NEEDS(ALTER_CONFIGS, CLUSTER, NULL, .selector = GUARD_UNLESS_FLOORS)) } },
	/* The brokers carry it out with their own permissions, so it needs all that it may do to a topic. */
	{ KAFKA_START_RESTORE, .levels = {
		REQUEST(CLUSTER(ALTER), CLUSTER(ALTER_CONFIGS), NEEDS(READ, TOPIC, "topic"),
			NEEDS(CREATE, TOPIC, "name", .or_cluster = ACL_CREATE),
			NEEDS(DELETE, TOPIC, "taken_back", .selector = GUARD_IF_NOT_NULL),
			NEEDS(CREATE, TOPIC, "kept_name", .or_cluster = ACL_CREATE,
			      .selector = GUARD_IF_NOT_EMPTY)) } },
	{ KAFKA_CANCEL_RESTORE, .levels = {
		REQUEST(CLUSTER(ALTER), CLUSTER(ALTER_CONFIGS),
			NEEDS(CREATE, TOPIC, "name", .or_cluster = ACL_CREATE)) } },
	{ KAFKA_TAKE_RESTORE_POINT, .levels = { REQUEST(NEEDS(DELETE, TOPIC, "topic")) } },
	{ KAFKA_DESCRIBE_RESTORES, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_PLAN_RESTORE, .levels = {
		REQUEST(CLUSTER(DESCRIBE), NEEDS(DESCRIBE, TOPIC, "topic"),
			NEEDS(DELETE, TOPIC, "taken_back", .selector = GUARD_IF_NOT_NULL)) } },
	{ KAFKA_DESCRIBE_TOPIC_USERS, .levels = { REQUEST(CLUSTER(CLUSTER_ACTION)) } },
	{ KAFKA_LIST_RESTORE_POINTS, .levels = {
		REQUEST(CLUSTER(DESCRIBE), NEEDS(DESCRIBE, TOPIC, "topic", .selector = GUARD_IF_NOT_NULL)) } },
	{ KAFKA_FINALIZE_UPGRADE, .levels = { REQUEST(CLUSTER(ALTER)) } },
	{ KAFKA_DESCRIBE_PROBLEMS, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_DESCRIBE_TRAFFIC, .flags = GUARD_BY_HANDLER },
	{ KAFKA_CALL_REGISTRY, .flags = GUARD_BY_HANDLER },
	{ KAFKA_UPDATE_FEATURES, .levels = { REQUEST(CLUSTER(ALTER)) } },
	{ KAFKA_UNREGISTER_BROKER, .levels = { REQUEST(CLUSTER(ALTER)) } },

	/* Security. */
	{ KAFKA_DESCRIBE_ACLS, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_CREATE_ACLS, .levels = {
		REQUEST(CLUSTER(ALTER), USER_ADMIN(.selector = GUARD_IF_GRANTS_ALTER)),
		MIRROR("creations", "results", NULL, NULL) } },
	{ KAFKA_DELETE_ACLS, .levels = { REQUEST(CLUSTER(ALTER)), MIRROR("filters", "filter_results", NULL, NULL) } },
	{ KAFKA_DESCRIBE_USER_SCRAM_CREDENTIALS, .flags = GUARD_MIRROR_ALL, .levels = {
		REQUEST(CLUSTER(DESCRIBE)), MIRROR("users", "results", "name", "user") } },
	{ KAFKA_ALTER_USER_SCRAM_CREDENTIALS, .levels = {
		REQUEST(USER_ADMIN()),
		{ .in = "deletions", .also_in = "upsertions", .out = "results", .key_in = "name",
		  .key_out = "user" } } },
	{ KAFKA_DESCRIBE_CLIENT_QUOTAS, .levels = { REQUEST(CLUSTER(DESCRIBE_CONFIGS)) } },
	{ KAFKA_ALTER_CLIENT_QUOTAS, .flags = GUARD_MIRROR_ALL, .levels = {
		REQUEST(CLUSTER(ALTER_CONFIGS)), MIRROR("entries", "entries", NULL, NULL),
		MIRROR("entity", "entity", NULL, NULL) } },

	/* Mirrors. Kafka gives Write on the cluster no meaning, so nobody has it for another purpose. */
	{ KAFKA_CREATE_MIRROR, .levels = { REQUEST(CLUSTER(WRITE)) } },
	{ KAFKA_ALTER_MIRROR, .levels = { REQUEST(CLUSTER(WRITE)) } },
	{ KAFKA_PROMOTE_MIRROR, .levels = { REQUEST(CLUSTER(WRITE)) } },
	{ KAFKA_DELETE_MIRROR, .levels = { REQUEST(CLUSTER(WRITE)) } },
	{ KAFKA_CHECK_MIRROR, .levels = { REQUEST(CLUSTER(WRITE)) } },
	{ KAFKA_CONTROL_MIRROR, .levels = { REQUEST(CLUSTER(WRITE)) } },
	{ KAFKA_VERIFY_MIRROR, .levels = { REQUEST(CLUSTER(WRITE)) } },
	{ KAFKA_SET_MIRROR_ACCESS, .levels = { REQUEST(USER_ADMIN()) } },
	{ KAFKA_DESCRIBE_MIRRORS, .levels = { REQUEST(CLUSTER(DESCRIBE)) } },
	{ KAFKA_MIRROR_STATUS, .levels = { REQUEST(CLUSTER(CLUSTER_ACTION)) } },
	{ KAFKA_UPDATE_MIRROR, .levels = { REQUEST(CLUSTER(CLUSTER_ACTION)) } },
};

const struct guard_rule *guard_find_rule(int16_t key, int16_t version)
{
	const struct guard_rule *found = NULL;

	for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
		if (rules[i].key == key && rules[i].since <= version)
			found = &rules[i];
		else if (found)		/* the rows of one API stand together */
			break;
	}
	return found;
}
