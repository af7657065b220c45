/*
 * shapes.c - the bodies of the calls for channels. They are MSK's, with the member `moldau`. What only AWS needs is
 * optional, and the freshness may be shorter.
 */
#include "control/api/channels/channel_routes.h"

/* clang-format off */
#define MEMBERS(...) .members = (const struct shape[]){ __VA_ARGS__, { 0 } }
#define OBJECT(name, ...) { name, SHAPE_OBJECT, MEMBERS(__VA_ARGS__) }
#define ONE_OBJECT(name, is_required, ...) \
	{ name, SHAPE_OBJECTS, .required = (is_required), .min = 1, .max = 1, MEMBERS(__VA_ARGS__) }
#define TEXT(name) { name, SHAPE_STRING, .max = 2048 }
#define REQUIRED(name, chars) { name, SHAPE_STRING, .required = true, .min = 1, .max = (chars) }
#define OPTIONAL(name, chars) { name, SHAPE_STRING, .min = 1, .max = (chars) }
#define CHOICE(name, list) { name, SHAPE_STRING, .values = (list) }
#define FLAG(name) { name, SHAPE_BOOLEAN, .required = false }
#define CERTIFICATES { "trustedCertificates", SHAPE_TEXT, .min = 1, .max = 32768 }
#define FRESHNESS(is_required) \
	{ "dataFreshnessInSeconds", SHAPE_INTEGER, .required = (is_required), .min = 1, .max = 900 }
#define DEAD_LETTERS \
	OBJECT("deadLetterQueueS3", REQUIRED("bucketArn", 2048), TEXT("errorOutputPrefix"), TEXT("expectedBucketOwner"))
/* clang-format on */

static const struct shape topic_shape[] = {
	REQUIRED("topicArn", 2048),
	{ "recordConverter", SHAPE_OBJECT, .required = true,
	  MEMBERS({ "valueConverter", SHAPE_STRING, .required = true,
		    .values = "BYTE_ARRAY|JSON|JSON_SCHEMA_GSR|STRING" }) },
	OBJECT("recordSchema", REQUIRED("gsrArn", 2048)),
	{ 0 },
};

static const struct shape s3_shape[] = {
	FRESHNESS(false),
	DEAD_LETTERS,
	TEXT("serviceExecutionRoleArn"),
	{ "storage", SHAPE_OBJECT, .required = true,
	  MEMBERS(REQUIRED("bucketArn", 2048), CHOICE("compressionType", "NONE|GZIP|ZSTD"),
		  CHOICE("storageClass", "STANDARD|INTELLIGENT_TIERING|GLACIER_IR"), TEXT("outputPrefix"),
		  TEXT("outputKeyTemplate"), TEXT("expectedBucketOwner")) },
	{ 0 },
};

static const struct shape partition_shape[] = {
	{ "partitionStrategy", SHAPE_STRING, .required = true, .values = "TIME_HOUR" },
	ONE_OBJECT("sourceList", false, REQUIRED("sourceName", 255)),
	{ 0 },
};

static const struct shape iceberg_shape[] = {
	FRESHNESS(false),
	DEAD_LETTERS,
	TEXT("serviceExecutionRoleArn"),
	{ "appendOnly", SHAPE_BOOLEAN, .feature = "Updating and deleting rows", .supported = "true" },
	OBJECT("catalog", TEXT("catalogArn"), TEXT("warehouseLocation")),
	CHOICE("compressionType", "ZSTD|SNAPPY"),
	ONE_OBJECT("destinationTableList", true, REQUIRED("destinationDatabaseName", 255),
		   REQUIRED("destinationTableName", 255), { "partitionSpec", SHAPE_OBJECT,
							    .members = partition_shape }),
	OBJECT("schemaEvolution", FLAG("enableSchemaEvolution")),
	OBJECT("tableCreation", { "enableTableCreation", SHAPE_BOOLEAN,
				  .feature = "A channel that does not create its table", .supported = "true" }),
	{ 0 },
};

static const struct shape storage_shape[] = {
	REQUIRED("endpointUrl", 300),
	OPTIONAL("region", 63),
	FLAG("pathStyle"),
	FLAG("vendedFallback"),
	OPTIONAL("accessKeyId", 255),
	OPTIONAL("secretAccessKey", 255),
	OPTIONAL("sessionToken", 8192),
	CERTIFICATES,
	{ 0 },
};

static const struct shape catalog_shape[] = {
	REQUIRED("url", 1000),
	OPTIONAL("warehouse", 1000),
	OPTIONAL("token", 8192),
	OPTIONAL("oauthCredential", 2048),
	OPTIONAL("oauthUrl", 1000),
	OPTIONAL("oauthScope", 1000),
	OPTIONAL("signingName", 63),
	FLAG("maintenance"),
	OPTIONAL("tableLocation", 800),
	CERTIFICATES,
	{ 0 },
};

static const struct shape extension_shape[] = {
	CHOICE("start", "EARLIEST|LATEST"),
	OPTIONAL("startGroup", 255),
	OPTIONAL("sinkControlTopic", 249),
	CHOICE("keys", "RAW|SCHEMA"),
	CHOICE("format", "RECORDS|PARQUET"),
	CHOICE("columns", "AUTO|SCHEMA"),
	OBJECT("schema", OPTIONAL("subject", 255), { "definition", SHAPE_TEXT, .min = 1, .max = 131072 },
	       CHOICE("type", "AVRO|PROTOBUF|JSON"), OPTIONAL("message", 255)),
	CHOICE("partition", "HOUR|DAY|NONE"),
	OPTIONAL("partitionColumn", 255),
	{ "memoryBytes", SHAPE_INTEGER, .min = 4 << 20, .max = 1 << 30 },
	{ "storage", SHAPE_OBJECT, .members = storage_shape },
	{ "catalog", SHAPE_OBJECT, .members = catalog_shape },
	{ 0 },
};

const struct shape create_channel_shape[] = {
	REQUIRED("channelName", 256),
	{ "topicConfigurationList", SHAPE_OBJECTS, .required = true, .min = 1, .max = 1, .members = topic_shape },
	{ "s3DestinationConfiguration", SHAPE_OBJECT, .members = s3_shape },
	{ "icebergDestinationConfiguration", SHAPE_OBJECT, .members = iceberg_shape },
	OBJECT("encryptionConfiguration", REQUIRED("kmsKeyArn", 2048)),
	OBJECT("loggingInfo", OBJECT("cloudWatchLogs", FLAG("enabled"), TEXT("logGroup")),
	       OBJECT("firehose", FLAG("enabled"), TEXT("deliveryStream")),
	       OBJECT("s3", FLAG("enabled"), TEXT("bucket"), TEXT("prefix"))),
	{ "tags", SHAPE_TAGS, .required = false },
	{ "moldau", SHAPE_OBJECT, .members = extension_shape },
	{ 0 },
};

const struct shape update_channel_shape[] = {
	OBJECT("s3DestinationUpdate", FRESHNESS(true)),
	OBJECT("icebergDestinationUpdate", FRESHNESS(true)),
	OBJECT("moldau", { "storage", SHAPE_OBJECT, .members = storage_shape },
	       { "catalog", SHAPE_OBJECT, .members = catalog_shape }),
	{ 0 },
};

const struct shape resume_channel_shape[] = {
	CHOICE("from", "EARLIEST|LATEST"),
	{ "fromMs", SHAPE_INTEGER, .max = INT64_C(253402300799999) },
	{ "offsets", SHAPE_TEXT, .min = 1, .max = 131072 },
	FLAG("allowDuplicates"),
	FLAG("allowGaps"),
	{ 0 },
};
