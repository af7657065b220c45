/*
 * kafka_api.c - the rows of kafka_api.h, by key.
 *
 * LIVE takes the versions from the schema (proto/kafka), whose ranges are those of Kafka 4.4;
 * FROM_0 adds the versions that Kafka 4 dropped, for old clients, and RANGE names its own.
 */
#include "wire/kafka_api.h"

#include "wire/health_gen.h"
#include "wire/mirror_gen.h"

#define RANGE(num, NAME, text, type, lo, hi, by, quota_class) \
	[num] = { num, text, lo, hi, KAFKA_##NAME##_FLEXIBLE, API_##by, \
		  QUOTA_##quota_class, &wire_##type##_request, &wire_##type##_response },
#define LIVE(num, NAME, text, type, by, quota_class) \
	RANGE(num, NAME, text, type, KAFKA_##NAME##_MIN, KAFKA_##NAME##_MAX, by, quota_class)
#define FROM_0(num, NAME, text, type, by, quota_class) \
	RANGE(num, NAME, text, type, 0, KAFKA_##NAME##_MAX, by, quota_class)
#define RESERVED(num, text) \
	[num] = { num, text, 0, -1, INT16_MAX, API_NONE, QUOTA_NONE, NULL, NULL },

const struct kafka_api kafka_apis[] = {
	FROM_0(0, PRODUCE, "Produce", produce, WORKER, PRODUCE)
	FROM_0(1, FETCH, "Fetch", fetch, WORKER, FETCH)
	FROM_0(2, LIST_OFFSETS, "ListOffsets", list_offsets, WORKER, REQUEST)
	LIVE(3, METADATA, "Metadata", metadata, WORKER, REQUEST)
	RESERVED(4, "LeaderAndIsr")
	RESERVED(5, "StopReplica")
	RESERVED(6, "UpdateMetadata")
	RESERVED(7, "ControlledShutdown")
	/* Version 0 of these two meant offsets in ZooKeeper. The commit times of version 1 are not kept. */
	RANGE(8, OFFSET_COMMIT, "OffsetCommit", offset_commit, 1, 10, GROUPS, REQUEST)
	LIVE(9, OFFSET_FETCH, "OffsetFetch", offset_fetch, GROUPS, REQUEST)
	LIVE(10, FIND_COORDINATOR, "FindCoordinator", find_coordinator, GROUPS, REQUEST)
	LIVE(11, JOIN_GROUP, "JoinGroup", join_group, GROUPS, REQUEST)
	LIVE(12, HEARTBEAT, "Heartbeat", heartbeat, GROUPS, REQUEST)
	LIVE(13, LEAVE_GROUP, "LeaveGroup", leave_group, GROUPS, REQUEST)
	LIVE(14, SYNC_GROUP, "SyncGroup", sync_group, GROUPS, REQUEST)
	LIVE(15, DESCRIBE_GROUPS, "DescribeGroups", describe_groups, GROUPS, REQUEST)
	LIVE(16, LIST_GROUPS, "ListGroups", list_groups, GROUPS, REQUEST)
	LIVE(17, SASL_HANDSHAKE, "SaslHandshake", sasl_handshake, WORKER, NONE)
	LIVE(18, API_VERSIONS, "ApiVersions", api_versions, WORKER, NONE)
	FROM_0(19, CREATE_TOPICS, "CreateTopics", create_topics, AGENT, CONTROLLER)
	FROM_0(20, DELETE_TOPICS, "DeleteTopics", delete_topics, AGENT, CONTROLLER)
	LIVE(21, DELETE_RECORDS, "DeleteRecords", delete_records, WORKER, REQUEST)
	/* Version 6 (two-phase commit) is not stable in 4.4. */
	RANGE(22, INIT_PRODUCER_ID, "InitProducerId", init_producer_id, 0, 5, AGENT, REQUEST)
	FROM_0(23, OFFSET_FOR_LEADER_EPOCH, "OffsetForLeaderEpoch", offset_for_leader_epoch, WORKER, REQUEST)
	LIVE(24, ADD_PARTITIONS_TO_TXN, "AddPartitionsToTxn", add_partitions_to_txn, GROUPS, REQUEST)
	LIVE(25, ADD_OFFSETS_TO_TXN, "AddOffsetsToTxn", add_offsets_to_txn, GROUPS, REQUEST)
	LIVE(26, END_TXN, "EndTxn", end_txn, GROUPS, REQUEST)
	LIVE(27, WRITE_TXN_MARKERS, "WriteTxnMarkers", write_txn_markers, GROUPS, NONE)
	LIVE(28, TXN_OFFSET_COMMIT, "TxnOffsetCommit", txn_offset_commit, GROUPS, REQUEST)
	FROM_0(29, DESCRIBE_ACLS, "DescribeAcls", describe_acls, WORKER, REQUEST)
	FROM_0(30, CREATE_ACLS, "CreateAcls", create_acls, AGENT, REQUEST)
	FROM_0(31, DELETE_ACLS, "DeleteAcls", delete_acls, AGENT, REQUEST)
	FROM_0(32, DESCRIBE_CONFIGS, "DescribeConfigs", describe_configs, AGENT, REQUEST)
	LIVE(33, ALTER_CONFIGS, "AlterConfigs", alter_configs, AGENT, REQUEST)
	FROM_0(34, ALTER_REPLICA_LOG_DIRS, "AlterReplicaLogDirs", alter_replica_log_dirs, WORKER, REQUEST)
	FROM_0(35, DESCRIBE_LOG_DIRS, "DescribeLogDirs", describe_log_dirs, WORKER, REQUEST)
	LIVE(36, SASL_AUTHENTICATE, "SaslAuthenticate", sasl_authenticate, WORKER, NONE)
	LIVE(37, CREATE_PARTITIONS, "CreatePartitions", create_partitions, AGENT, CONTROLLER)
	LIVE(38, CREATE_DELEGATION_TOKEN, "CreateDelegationToken", create_delegation_token, NONE, REQUEST)
	LIVE(39, RENEW_DELEGATION_TOKEN, "RenewDelegationToken", renew_delegation_token, NONE, REQUEST)
	LIVE(40, EXPIRE_DELEGATION_TOKEN, "ExpireDelegationToken", expire_delegation_token, NONE, REQUEST)
	LIVE(41, DESCRIBE_DELEGATION_TOKEN, "DescribeDelegationToken", describe_delegation_token, NONE, REQUEST)
	LIVE(42, DELETE_GROUPS, "DeleteGroups", delete_groups, GROUPS, REQUEST)
	LIVE(43, ELECT_LEADERS, "ElectLeaders", elect_leaders, AGENT, REQUEST)
	LIVE(44, INCREMENTAL_ALTER_CONFIGS, "IncrementalAlterConfigs", incremental_alter_configs, AGENT, REQUEST)
	LIVE(45, ALTER_PARTITION_REASSIGNMENTS, "AlterPartitionReassignments", alter_partition_reassignments,
	     AGENT, REQUEST)
	LIVE(46, LIST_PARTITION_REASSIGNMENTS, "ListPartitionReassignments", list_partition_reassignments,
	     AGENT, REQUEST)
	LIVE(47, OFFSET_DELETE, "OffsetDelete", offset_delete, GROUPS, REQUEST)
	LIVE(48, DESCRIBE_CLIENT_QUOTAS, "DescribeClientQuotas", describe_client_quotas, WORKER, REQUEST)
	LIVE(49, ALTER_CLIENT_QUOTAS, "AlterClientQuotas", alter_client_quotas, AGENT, REQUEST)
	LIVE(50, DESCRIBE_USER_SCRAM_CREDENTIALS, "DescribeUserScramCredentials", describe_user_scram_credentials,
	     WORKER, REQUEST)
	LIVE(51, ALTER_USER_SCRAM_CREDENTIALS, "AlterUserScramCredentials", alter_user_scram_credentials, AGENT,
	     REQUEST)
	LIVE(52, VOTE, "Vote", vote, NONE, NONE)
	LIVE(53, BEGIN_QUORUM_EPOCH, "BeginQuorumEpoch", begin_quorum_epoch, NONE, NONE)
	LIVE(54, END_QUORUM_EPOCH, "EndQuorumEpoch", end_quorum_epoch, NONE, NONE)
	LIVE(55, DESCRIBE_QUORUM, "DescribeQuorum", describe_quorum, AGENT, REQUEST)
	LIVE(56, ALTER_PARTITION, "AlterPartition", alter_partition, NONE, NONE)
	LIVE(57, UPDATE_FEATURES, "UpdateFeatures", update_features, AGENT, REQUEST)
	LIVE(58, ENVELOPE, "Envelope", envelope, NONE, NONE)
	LIVE(59, FETCH_SNAPSHOT, "FetchSnapshot", fetch_snapshot, NONE, NONE)
	LIVE(60, DESCRIBE_CLUSTER, "DescribeCluster", describe_cluster, WORKER, REQUEST)
	LIVE(61, DESCRIBE_PRODUCERS, "DescribeProducers", describe_producers, WORKER, REQUEST)
	LIVE(62, BROKER_REGISTRATION, "BrokerRegistration", broker_registration, NONE, NONE)
	LIVE(63, BROKER_HEARTBEAT, "BrokerHeartbeat", broker_heartbeat, NONE, NONE)
	LIVE(64, UNREGISTER_BROKER, "UnregisterBroker", unregister_broker, AGENT, REQUEST)
	LIVE(65, DESCRIBE_TRANSACTIONS, "DescribeTransactions", describe_transactions, GROUPS, REQUEST)
	LIVE(66, LIST_TRANSACTIONS, "ListTransactions", list_transactions, GROUPS, REQUEST)
	LIVE(67, ALLOCATE_PRODUCER_IDS, "AllocateProducerIds", allocate_producer_ids, NONE, NONE)
	LIVE(68, CONSUMER_GROUP_HEARTBEAT, "ConsumerGroupHeartbeat", consumer_group_heartbeat, GROUPS, REQUEST)
	LIVE(69, CONSUMER_GROUP_DESCRIBE, "ConsumerGroupDescribe", consumer_group_describe, GROUPS, REQUEST)
	LIVE(70, CONTROLLER_REGISTRATION, "ControllerRegistration", controller_registration, NONE, NONE)
	LIVE(71, GET_TELEMETRY_SUBSCRIPTIONS, "GetTelemetrySubscriptions", get_telemetry_subscriptions, AGENT, REQUEST)
	LIVE(72, PUSH_TELEMETRY, "PushTelemetry", push_telemetry, AGENT, REQUEST)
	LIVE(73, ASSIGN_REPLICAS_TO_DIRS, "AssignReplicasToDirs", assign_replicas_to_dirs, NONE, NONE)
	LIVE(74, LIST_CONFIG_RESOURCES, "ListConfigResources", list_config_resources, AGENT, REQUEST)
	LIVE(75, DESCRIBE_TOPIC_PARTITIONS, "DescribeTopicPartitions", describe_topic_partitions, WORKER, REQUEST)
	LIVE(76, SHARE_GROUP_HEARTBEAT, "ShareGroupHeartbeat", share_group_heartbeat, GROUPS, REQUEST)
	LIVE(77, SHARE_GROUP_DESCRIBE, "ShareGroupDescribe", share_group_describe, GROUPS, REQUEST)
	LIVE(78, SHARE_FETCH, "ShareFetch", share_fetch, GROUPS, FETCH)
	LIVE(79, SHARE_ACKNOWLEDGE, "ShareAcknowledge", share_acknowledge, GROUPS, REQUEST)
	LIVE(80, ADD_RAFT_VOTER, "AddRaftVoter", add_raft_voter, NONE, REQUEST)
	LIVE(81, REMOVE_RAFT_VOTER, "RemoveRaftVoter", remove_raft_voter, NONE, REQUEST)
	LIVE(82, UPDATE_RAFT_VOTER, "UpdateRaftVoter", update_raft_voter, NONE, NONE)
	LIVE(83, INITIALIZE_SHARE_GROUP_STATE, "InitializeShareGroupState", initialize_share_group_state, NONE, NONE)
	LIVE(84, READ_SHARE_GROUP_STATE, "ReadShareGroupState", read_share_group_state, GROUPS, NONE)
	LIVE(85, WRITE_SHARE_GROUP_STATE, "WriteShareGroupState", write_share_group_state, GROUPS, NONE)
	LIVE(86, DELETE_SHARE_GROUP_STATE, "DeleteShareGroupState", delete_share_group_state, NONE, NONE)
	LIVE(87, READ_SHARE_GROUP_STATE_SUMMARY, "ReadShareGroupStateSummary", read_share_group_state_summary,
	     NONE, NONE)
	LIVE(88, STREAMS_GROUP_HEARTBEAT, "StreamsGroupHeartbeat", streams_group_heartbeat, GROUPS, REQUEST)
	LIVE(89, STREAMS_GROUP_DESCRIBE, "StreamsGroupDescribe", streams_group_describe, GROUPS, REQUEST)
	LIVE(90, DESCRIBE_SHARE_GROUP_OFFSETS, "DescribeShareGroupOffsets", describe_share_group_offsets, GROUPS,
	     REQUEST)
	LIVE(91, ALTER_SHARE_GROUP_OFFSETS, "AlterShareGroupOffsets", alter_share_group_offsets, GROUPS, REQUEST)
	LIVE(92, DELETE_SHARE_GROUP_OFFSETS, "DeleteShareGroupOffsets", delete_share_group_offsets, GROUPS, REQUEST)
	LIVE(93, STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, "StreamsGroupTopologyDescriptionUpdate",
	     streams_group_topology_description_update, NONE, REQUEST)
	LIVE(94, UNREGISTER_CONTROLLER, "UnregisterController", unregister_controller, NONE, REQUEST)
};
const uint32_t kafka_apis_n = sizeof kafka_apis / sizeof *kafka_apis;

#define OWN(NAME, text, type, by) \
	[KAFKA_##NAME - KAFKA_OWN_KEY_FIRST] = { KAFKA_##NAME, text, KAFKA_##NAME##_MIN, KAFKA_##NAME##_MAX, \
		KAFKA_##NAME##_FLEXIBLE, API_##by, QUOTA_REQUEST, &wire_##type##_request, &wire_##type##_response },

const struct kafka_api kafka_own_apis[] = {
	OWN(CREATE_MIRROR, "CreateMirror", create_mirror, MIRROR)
	OWN(ALTER_MIRROR, "AlterMirror", alter_mirror, MIRROR)
	OWN(DESCRIBE_MIRRORS, "DescribeMirrors", describe_mirrors, MIRROR)
	OWN(PROMOTE_MIRROR, "PromoteMirror", promote_mirror, MIRROR)
	OWN(DELETE_MIRROR, "DeleteMirror", delete_mirror, MIRROR)
	OWN(MIRROR_STATUS, "MirrorStatus", mirror_status, MIRROR)
	OWN(UPDATE_MIRROR, "UpdateMirror", update_mirror, AGENT)
	OWN(DESCRIBE_UPGRADE, "DescribeUpgrade", describe_upgrade, AGENT)
	OWN(FINALIZE_UPGRADE, "FinalizeUpgrade", finalize_upgrade, AGENT)
	OWN(DESCRIBE_STORE_OWNER, "DescribeStoreOwner", describe_store_owner, AGENT)
	OWN(TAKE_OVER_STORE, "TakeOverStore", take_over_store, AGENT)
	OWN(DISCARD_TIERED_RECORDS, "DiscardTieredRecords", discard_tiered_records, AGENT)
	OWN(CHECK_MIRROR, "CheckMirror", check_mirror, MIRROR)
	OWN(CONTROL_MIRROR, "ControlMirror", control_mirror, MIRROR)
	OWN(VERIFY_MIRROR, "VerifyMirror", verify_mirror, MIRROR)
	OWN(SET_MIRROR_ACCESS, "SetMirrorAccess", set_mirror_access, MIRROR)
	OWN(DESCRIBE_BACKUP, "DescribeBackup", describe_backup, AGENT)
	OWN(DELETE_BACKUP, "DeleteBackup", delete_backup, AGENT)
	OWN(RESTORE_BACKUP, "RestoreBackup", restore_backup, AGENT)
	OWN(DESCRIBE_PROBLEMS, "DescribeProblems", describe_problems, AGENT)
	OWN(DESCRIBE_TRAFFIC, "DescribeTraffic", describe_traffic, WORKER)
	OWN(DESCRIBE_GROUP_HEALTH, "DescribeGroupHealth", describe_group_health, GROUPS)
	OWN(START_RESTORE, "StartRestore", start_restore, AGENT)
	OWN(CANCEL_RESTORE, "CancelRestore", cancel_restore, AGENT)
	OWN(DESCRIBE_RESTORES, "DescribeRestores", describe_restores, AGENT)
	OWN(PLAN_RESTORE, "PlanRestore", plan_restore, TIER)
	OWN(LIST_RESTORE_POINTS, "ListRestorePoints", list_restore_points, TIER)
	OWN(DESCRIBE_TOPIC_USERS, "DescribeTopicUsers", describe_topic_users, GROUPS)
	OWN(TAKE_RESTORE_POINT, "TakeRestorePoint", take_restore_point, AGENT)
	OWN(CALL_REGISTRY, "CallRegistry", call_registry, REGISTRY)
};
const uint32_t kafka_own_apis_n = sizeof kafka_own_apis / sizeof *kafka_own_apis;
_Static_assert(sizeof kafka_own_apis / sizeof *kafka_own_apis <= KAFKA_OWN_KEYS_MAX, "clients would miss some");

const struct kafka_api *kafka_api(int16_t key)
{
	if (key >= KAFKA_OWN_KEY_FIRST && (uint32_t)(key - KAFKA_OWN_KEY_FIRST) < kafka_own_apis_n)
		return &kafka_own_apis[key - KAFKA_OWN_KEY_FIRST];
	return key >= 0 && (uint32_t)key < kafka_apis_n ? &kafka_apis[key] : NULL;
}

bool kafka_api_serves(const struct kafka_api *api, int16_t version)
{
	return api->served_by != API_NONE && api->min <= version && version <= api->max;
}

int kafka_request_header_version(const struct kafka_api *api, int16_t version)
{
	return version >= api->flexible ? 2 : 1;
}

int kafka_response_header_version(const struct kafka_api *api, int16_t version)
{
	return version >= api->flexible && api->key != KAFKA_API_VERSIONS ? 1 : 0;
}
