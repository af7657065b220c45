/* strict.c - see strict.h. The rules are those of the Amazon MSK Developer Guide and API Reference. */
#include "control/api/aws/strict.h"

#include <stdio.h>
#include <string.h>

#include "base/conf.h"
#include "control/advertised.h"
#include "control/catalog.h"
#include "control/listeners.h"
#include "control/security/secrets.h"
#include "control/store/records.h"
#include "control/tiered_storage.h"
#include "os/log_os.h"

#define VOLUME "brokerNodeGroupInfo.storageInfo.ebsStorageInfo."
#define VPC_LOGIN "brokerNodeGroupInfo.connectivityInfo.vpcConnectivity.clientAuthentication."
#define FIRST_TIERED_VERSION "2.8.2.tiered"
#define ZOOKEEPER_BROKERS_MAX 30
#define THROUGHPUT_MIB_S_MIN 250
#define THROUGHPUT_VOLUME_GIB_MIN 10
#define SECRET_PREFIX "AmazonMSK_"

static bool is_refused(const struct control *control, const char *reason)
{
	if (!control->is_strict)
		log_os("control", LOG_OS_WARN, "Amazon MSK would refuse this call", reason,
		       "With --strict it is refused here too.");
	return control->is_strict;
}

bool strict_tolerate(struct call *call, const char *parameter, const char *reason)
{
	return !is_refused(call->control, reason) ||
	       call_fail(call, API_BAD_REQUEST, parameter, "%s Amazon MSK refuses this, and so does --strict.", reason);
}

/* ---- clusters ---- */

/* The names of the catalog have one digit in each place. */
static bool is_older(const json_t *spec, const char *version)
{
	return strcmp(spec_get_kafka_version(spec), version) < 0;
}

static bool is_kraft(const char *version)
{
	return strstr(version, ".kraft") != NULL;
}

static bool has_type(const json_t *spec, const char *prefix)
{
	return strncmp(spec_get_instance_type(spec), prefix, strlen(prefix)) == 0;
}

static size_t count_subnets(const json_t *spec)
{
	return json_array_size(spec_get_client_subnets(spec));
}

static bool is_on(const json_t *spec, const char *path)
{
	return json_is_true(record_get(spec, path));
}

static bool has_vpc_connectivity(const json_t *spec)
{
	return is_on(spec, VPC_LOGIN "sasl.scram.enabled") || is_on(spec, VPC_LOGIN "sasl.iam.enabled") ||
	       is_on(spec, VPC_LOGIN "tls.enabled");
}

static bool has_one_subnet(const json_t *spec)
{
	return count_subnets(spec) < 2;
}

static bool has_too_many_brokers(const json_t *spec)
{
	return !is_kraft(spec_get_kafka_version(spec)) &&
	       spec_get_number_of_broker_nodes(spec) > ZOOKEEPER_BROKERS_MAX;
}

static bool has_unencrypted_sasl(const json_t *spec)
{
	return !listeners_encrypt_replication(spec) && (json_is_true(spec_get_scram_enabled(spec)) ||
							json_is_true(spec_get_iam_enabled(spec)));
}

static bool has_invalid_express(const json_t *spec)
{
	return has_type(spec, "express.") &&
	       (count_subnets(spec) != 3 || is_older(spec, "3.6") ||
		(!is_older(spec, "3.7") && is_older(spec, "3.8")) ||
		(is_kraft(spec_get_kafka_version(spec)) && is_older(spec, "3.9")));
}

static bool has_invalid_tiering(const json_t *spec)
{
	return tiered_storage_is_in_spec(spec) &&
	       ((is_older(spec, "3.6") && strcmp(spec_get_kafka_version(spec), FIRST_TIERED_VERSION) != 0) ||
		has_type(spec, "kafka.t3."));
}

static bool has_invalid_throughput(const json_t *spec)
{
	int cpus = catalog_instance_cpus(spec_get_instance_type(spec));
	const json_t *rate = spec_get_volume_throughput(spec);

	return is_on(spec, VOLUME "provisionedThroughput.enabled") &&
	       (cpus < catalog_instance_cpus(has_type(spec, "kafka.m7g.") ? "kafka.m7g.2xlarge" : "kafka.m5.4xlarge") ||
		spec_get_volume_size(spec) < THROUGHPUT_VOLUME_GIB_MIN ||
		(rate && json_integer_value(rate) < THROUGHPUT_MIB_S_MIN));
}

static bool has_invalid_public_access(const json_t *spec)
{
	return listeners_ask_for_public_access(spec) && (is_older(spec, "2.6") || listeners_allow_without_acl(spec));
}

static bool has_invalid_vpc_connectivity(const json_t *spec)
{
	return has_vpc_connectivity(spec) &&
	       (is_older(spec, "2.7.1") || has_type(spec, "kafka.t3.") || !listeners_authenticate(spec));
}

static const struct {
	bool (*is_broken)(const json_t *spec);
	const char *parameter, *reason;
} rules[] = {
	{ has_one_subnet, "clientSubnets", "A cluster needs two or three subnets." },
	{ has_too_many_brokers, "numberOfBrokerNodes", "A cluster without KRaft may have at most 30 brokers." },
	{ has_unencrypted_sasl, "inCluster", "SASL needs inCluster encryption." },
	{ has_invalid_express, "instanceType",
	  "Express brokers need three subnets, and Kafka 3.6, or 3.8 or later; with KRaft, 3.9 or later." },
	{ has_invalid_tiering, "storageMode", "Tiered storage needs Kafka " FIRST_TIERED_VERSION ", or 3.6.0 or later, "
					      "and brokers larger than kafka.t3.small." },
	{ has_invalid_throughput, "provisionedThroughput", "Provisioned throughput needs at least kafka.m5.4xlarge or "
							   "kafka.m7g.2xlarge, volumes of 10 GiB, and 250 MiB/s." },
	{ has_invalid_public_access, "publicAccess", "Public access needs Kafka 2.6.0 or later, and with SCRAM or "
						     "client certificates allow.everyone.if.no.acl.found=false." },
	{ has_invalid_vpc_connectivity, "vpcConnectivity",
	  "VPC connectivity needs Kafka 2.7.1 or later, brokers larger than kafka.t3.small, and authentication." },
};

/* `before` is NULL for a new cluster. */
static bool check_rules(struct call *call, const json_t *before, const json_t *after)
{
	for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++)
		if (rules[i].is_broken(after) && !(before && rules[i].is_broken(before)) &&
		    !strict_tolerate(call, rules[i].parameter, rules[i].reason))
			return false;
	return true;
}

bool strict_check_new_cluster(struct call *call, const char *name, const json_t *spec)
{
	return (!strchr(name, '_') || strict_tolerate(call, "clusterName", "A cluster's name cannot contain '_'.")) &&
	       (!has_vpc_connectivity(spec) ||
		strict_tolerate(call, "vpcConnectivity.clientAuthentication",
				"VPC connectivity can be turned on only after the cluster is created.")) &&
	       (!listeners_ask_for_public_access(spec) ||
		strict_tolerate(call, "publicAccess",
				"Public access can be turned on only after the cluster is created.")) &&
	       check_rules(call, NULL, spec);
}

/* `to` is the later version. */
static const char *find_upgrade_problem(const char *from, const char *to)
{
	if (is_kraft(from) != is_kraft(to) && (strcmp(from, "3.9.x") != 0 || strcmp(to, "3.9.x.kraft") != 0))
		return "The only change between ZooKeeper and KRaft is from 3.9.x to 3.9.x.kraft.";
	if (strcmp(from, FIRST_TIERED_VERSION) == 0 && strcmp(to, "3.6") < 0)
		return "Only 3.6.0 and later versions follow " FIRST_TIERED_VERSION ".";
	return NULL;
}

bool strict_lists_upgrade(const struct control *control, const char *from, const char *to)
{
	return !control->is_strict || !find_upgrade_problem(from, to);
}

bool strict_check_update(struct call *call, const json_t *spec)
{
	const json_t *before = cluster_get_spec(call->cluster);
	const char *from = spec_get_kafka_version(before), *to = spec_get_kafka_version(spec);
	const char *problem = strcmp(from, to) != 0 ? find_upgrade_problem(from, to) : NULL;

	if (!problem && is_kraft(from) != is_kraft(to) && count_subnets(spec) != 3)
		problem = "The change to KRaft needs three subnets.";
	return (!problem || strict_tolerate(call, "targetKafkaVersion", problem)) &&
	       (spec_get_volume_size(spec) >= spec_get_volume_size(before) ||
		strict_tolerate(call, "volumeSizeGB", "A volume cannot shrink.")) &&
	       check_rules(call, before, spec);
}

/* ---- settings ---- */

static const char *const msk_settings[] = {
	"allow.everyone.if.no.acl.found", "auto.create.topics.enable", "compression.type", "connections.max.idle.ms",
	ADVERTISED_SETTING, "default.replication.factor", "delete.topic.enable", "group.initial.rebalance.delay.ms",
	"group.max.session.timeout.ms", "group.min.session.timeout.ms", "leader.imbalance.per.broker.percentage",
	"log.cleaner.delete.retention.ms", "log.cleaner.min.cleanable.ratio", "log.cleanup.policy",
	"log.flush.interval.messages", "log.flush.interval.ms", "log.message.timestamp.after.max.ms",
	"log.message.timestamp.before.max.ms", "log.message.timestamp.difference.max.ms", "log.message.timestamp.type",
	"log.retention.bytes", "log.retention.hours", "log.retention.minutes", "log.retention.ms", "log.roll.ms",
	"log.segment.bytes", "max.incremental.fetch.session.cache.slots", "message.max.bytes", "min.insync.replicas",
	"num.io.threads", "num.network.threads", "num.partitions", "num.recovery.threads.per.data.dir",
	"num.replica.fetchers", "offsets.retention.minutes", "offsets.topic.replication.factor",
	"replica.fetch.max.bytes", "replica.fetch.response.max.bytes", "replica.lag.time.max.ms",
	"replica.selector.class", "replica.socket.receive.buffer.bytes", "socket.receive.buffer.bytes",
	"socket.request.max.bytes", "socket.send.buffer.bytes", "transaction.max.timeout.ms",
	"transaction.state.log.min.isr", "transaction.state.log.replication.factor", "transactional.id.expiration.ms",
	"unclean.leader.election.enable", "zookeeper.connection.timeout.ms", "zookeeper.session.timeout.ms", NULL,
};

/* A table ends with a row without a name. A negative value means no limit, and passes where there is no maximum. */
struct range {
	const char *name;
	int64_t min, max;		/* max 0: none */
};

static const struct range broker_ranges[] = {
	{ "replica.lag.time.max.ms", 10000, 30000 }, { "zookeeper.connection.timeout.ms", 6000, 18000 },
	{ "zookeeper.session.timeout.ms", 6000, 18000 }, { 0 },
};

static const struct range tiered_topic_ranges[] = {
	{ "retention.ms", 3 * 86400000LL, 0 }, { "segment.bytes", 48 << 20, 0 }, { "segment.ms", 600000, 0 }, { 0 },
};

static bool check_ranges(struct call *call, const char *parameter, const json_t *settings, const struct range *range)
{
	char reason[CONTROL_WHY_BYTES];
	int64_t n;

	for (; range->name; range++) {
		const char *text = json_string_value(json_object_get(settings, range->name));

		if (!text || !conf_parse_int(str_of(text), &n) ||
		    (range->max ? n >= range->min && n <= range->max : n >= range->min || n < 0))
			continue;
		if (range->max)
			snprintf(reason, sizeof reason, "%s must be from %lld to %lld.", range->name,
				 (long long)range->min, (long long)range->max);
		else
			snprintf(reason, sizeof reason, "%s of a tiered topic must be at least %lld.", range->name,
				 (long long)range->min);
		if (!strict_tolerate(call, parameter, reason))
			return false;
	}
	return true;
}

bool strict_check_properties(struct call *call, json_t *properties)
{
	char reason[CONTROL_WHY_BYTES];
	const char *name;
	json_t *value;

	json_object_foreach(properties, name, value) {
		const char *const *known = msk_settings;

		while (*known && strcmp(*known, name) != 0)
			known++;
		snprintf(reason, sizeof reason, "A configuration cannot set %.200s.", name);
		if (!*known && !strict_tolerate(call, "serverProperties", reason))
			return false;
	}
	return check_ranges(call, "serverProperties", properties, broker_ranges);
}

bool strict_check_topic(struct call *call, const json_t *configs)
{
	const char *text = json_string_value(json_object_get(configs, "remote.storage.enable"));
	bool is_tiered = false;

	return !text || !conf_parse_bool(str_of(text), &is_tiered) || !is_tiered ||
	       check_ranges(call, "configs", configs, tiered_topic_ranges);
}

const char *strict_refuse_secret(const struct control *control, const json_t *secret)
{
	const char *key = secret_get_kms_key_id(secret), *alias = strstr(key, "alias/");
	const char *reason = NULL;

	if (strncmp(secret_get_name(secret), SECRET_PREFIX, strlen(SECRET_PREFIX)) != 0)
		reason = "Amazon MSK needs the name of a secret to begin with " SECRET_PREFIX ".";
	else if (!key[0] || (alias && strcmp(alias, "alias/aws/secretsmanager") == 0))
		reason = "Amazon MSK needs a secret to have a KmsKeyId other than the default key.";
	return reason && is_refused(control, reason) ? reason : NULL;
}
