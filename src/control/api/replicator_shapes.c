/* replicator_shapes.c - the bodies of CreateReplicator and UpdateReplicationInfo. */
#include "control/api/routes.h"

#define ARN(name, is_required) { name, SHAPE_STRING, .required = (is_required), .min = 1, .max = 2048 }
#define FLAG(name, is_required) { name, SHAPE_BOOLEAN, .required = (is_required) }
#define PATTERNS(name, is_required, least) \
	{ name, SHAPE_STRINGS, .required = (is_required), .min = (least), .max = 100, .element_chars_max = 256 }
#define OBJECT(name, is_required, ...) \
	{ name, SHAPE_OBJECT, .required = (is_required), .members = (const struct shape[]){ __VA_ARGS__, { 0 } } }
#define CHOICE(name, is_required, choices) { name, SHAPE_STRING, .required = (is_required), .values = (choices) }
#define TEXT(name) { name, SHAPE_STRING, .max = 1024 }

#define CLUSTER_REFERENCES \
	ARN("sourceKafkaClusterArn", false), ARN("sourceKafkaClusterId", false), \
	ARN("targetKafkaClusterArn", false), ARN("targetKafkaClusterId", false)
#define TOPIC_MEMBERS(are_required) \
	FLAG("copyAccessControlListsForTopics", are_required), FLAG("copyTopicConfigurations", are_required), \
	FLAG("detectAndCopyNewTopics", are_required), PATTERNS("topicsToExclude", false, 0), \
	PATTERNS("topicsToReplicate", true, 1)
#define GROUP_MEMBERS(are_required) \
	FLAG("detectAndCopyNewConsumerGroups", are_required), FLAG("synchroniseConsumerGroupOffsets", are_required), \
	PATTERNS("consumerGroupsToExclude", false, 0), PATTERNS("consumerGroupsToReplicate", true, 0)
#define LOG_SWITCH \
	{ "enabled", SHAPE_BOOLEAN, .required = true, .feature = "Log delivery", .supported = "false" }

static const struct shape log_delivery_shape[] = {
	OBJECT("replicatorLogDelivery", false,
	       OBJECT("cloudWatchLogs", false, LOG_SWITCH, TEXT("logGroup")),
	       OBJECT("firehose", false, LOG_SWITCH, TEXT("deliveryStream")),
	       OBJECT("s3", false, LOG_SWITCH, TEXT("bucket"), TEXT("prefix"))),
	{ 0 },
};

static const struct shape kafka_cluster_shape[] = {
	OBJECT("amazonMskCluster", false, ARN("mskClusterArn", true)),
	OBJECT("apacheKafkaCluster", false,
	       { "apacheKafkaClusterId", SHAPE_STRING, .required = true, .min = 1, .max = 128 },
	       { "bootstrapBrokerString", SHAPE_STRING, .required = true, .min = 1, .max = 4096 }),
	OBJECT("vpcConfig", false,
	       { "securityGroupIds", SHAPE_STRINGS, .max = 16 },
	       { "subnetIds", SHAPE_STRINGS, .required = true, .max = 16 }),
	OBJECT("clientAuthentication", false,
	       OBJECT("saslScram", false, CHOICE("mechanism", true, "SHA256|SHA512"), ARN("secretArn", true)),
	       OBJECT("mTLS", false, ARN("secretArn", true)),
	       { "saslOAuthBearer", SHAPE_OBJECT, .feature = "OAuth authentication to the source" }),
	OBJECT("encryptionInTransit", false, CHOICE("encryptionType", true, "TLS"),
	       { "rootCaCertificate", SHAPE_TEXT, .min = 1, .max = 32768 }),
	{ 0 },
};

static const struct shape replication_info_shape[] = {
	CLUSTER_REFERENCES,
	CHOICE("targetCompressionType", true, "NONE|GZIP|SNAPPY|LZ4|ZSTD"),
	OBJECT("topicReplication", true, TOPIC_MEMBERS(false),
	       OBJECT("startingPosition", false, CHOICE("type", false, "LATEST|EARLIEST")),
	       OBJECT("topicNameConfiguration", false,
		      CHOICE("type", false, "PREFIXED_WITH_SOURCE_CLUSTER_ALIAS|IDENTICAL"))),
	OBJECT("consumerGroupReplication", true, GROUP_MEMBERS(false),
	       { "consumerGroupOffsetSyncMode", SHAPE_STRING, .values = "LEGACY|ENHANCED",
		 .feature = "Replication in two directions", .supported = "LEGACY" }),
	{ 0 },
};

const struct shape create_replicator_shape[] = {
	{ "replicatorName", SHAPE_STRING, .required = true, .min = 1, .max = 128 },
	{ "kafkaClusters", SHAPE_OBJECTS, .required = true, .min = 2, .max = 2, .members = kafka_cluster_shape },
	{ "replicationInfoList", SHAPE_OBJECTS, .required = true, .min = 1, .max = 1,
	  .members = replication_info_shape },
	{ "logDelivery", SHAPE_OBJECT, .members = log_delivery_shape },
	{ "tags", SHAPE_TAGS, .required = false },
	ARN("serviceExecutionRoleArn", true),
	TEXT("description"),
	{ 0 },
};

const struct shape update_replication_shape[] = {
	{ "currentVersion", SHAPE_STRING, .required = true, .min = 1, .max = 128 },
	{ "logDelivery", SHAPE_OBJECT, .members = log_delivery_shape },
	CLUSTER_REFERENCES,
	OBJECT("topicReplication", false, TOPIC_MEMBERS(true)),
	OBJECT("consumerGroupReplication", false, GROUP_MEMBERS(true)),
	{ 0 },
};
