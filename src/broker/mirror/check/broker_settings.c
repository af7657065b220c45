/*
 * broker_settings.c - decides whether applications would notice that a setting of the source's brokers is another one
 * here. See inventory.h.
 *
 * The lists name what cannot matter. So a setting that a later release of Kafka adds is reported, not overlooked.
 */
#include "base/conf.h"
#include "base/strings.h"
#include "broker/mirror/check/inventory.h"

#define COUNT(list) (sizeof(list) / sizeof *(list))

/* These describe the source's hosts, its replication and its tuning. The target has its own, by design. */
static const char *const operational_prefixes[] = {
	"add.partitions.to.txn.",
	"advertised.",
	"alter.log.dirs.",
	"auto.include.jmx.",
	"auto.leader.",
	"background.",
	"broker.",
	"config.providers",
	"controlled.",
	"controller.",
	"control.plane.",
	"cordoned.",
	"cruise.control.",
	"early.start.",
	"follower.",
	"group.coordinator.",
	"initial.",
	"inter.broker.",
	"internal.",
	"kafka.metrics.",
	"kraft.",
	"leader.",
	"listener",
	"log.cleaner.backoff.",
	"log.cleaner.dedupe.",
	"log.cleaner.io.",
	"log.dir",
	"log.flush.",
	"log.index.",
	"log.initial.",
	"log.local.",
	"log.message.format.",
	"log.preallocate",
	"log.remote.",
	"log.retention.check.",
	"log.roll.",
	"log.segment.",
	"metadata.",
	"metric",
	"mirror.",
	"node.",
	"num.io.",
	"num.network.",
	"num.recovery.",
	"num.replica.",
	"offsets.commit.",
	"offsets.load.",
	"offsets.retention.check.",
	"offsets.topic.",
	"password.",
	"process.",
	"prometheus.",
	"queued.",
	"remote.",
	"replica.",
	"replication.",
	"request.",
	"reserved.",
	"rlmm.",
	"rsm.",
	"sasl.",
	"schema.registry.listeners",
	"security.",
	"server.",
	"share.coordinator.",
	"socket.",
	"ssl.",
	"transaction.abort.",
	"transaction.remove.",
	"transaction.state.",
	"unstable.",
	"zookeeper.",
	/* Moldau's own: */
	"backup.",
	"clock.",
	"cluster.",
	"disk.",
	"groups.",
	"join.new.quorum.",
	"kafka.version",
	"log.cleanup.paused",
	"log.level",
	"log.output",
	"log.scrub.",
	"memory.",
	"partitions.",
	"pid.",
	"producers.",
	"quorum.",
	"run.",
	"sandbox",
	"schema.registry.tls.",
	"spare.",
	"table.",
	"workers",
};

static const char *const operational_suffixes[] = {
	".threads",
	".memory.bytes",
	".cache.slots",
	".purge.interval.requests",
	".assignors",
	".assignment.interval.ms",
	".assignor.offload.enable",
	".warning.ms",
};

/* The same, and names whose values differ between releases without a difference in effect. */
static const char *const operational_names[] = {
	"authorizer.class.name",
	"group.consumer.migration.policy",
	"group.initial.rebalance.delay.ms",
	"host.name",
	"port",
	"producer.id.expiration.check.interval.ms",
	"super.users",
	"unclean.leader.election.interval.ms",
};

/* Despite their prefixes: they decide which principal a client is, and so what its ACLs allow. */
static const char *const principal_names[] = { "ssl.principal.mapping.rules", "sasl.oauthbearer.sub.claim.name" };

/* With a higher value here, all that worked at the source still works. */
static const char *const upper_limits[] = {
	"connections.max.idle.ms",
	"default.replication.factor",
	"fetch.max.bytes",
	"group.max.session.timeout.ms",
	"group.max.size",
	"group.consumer.max.size",
	"group.share.max.size",
	"group.share.partition.max.record.locks",
	"group.streams.max.size",
	"max.connections",
	"max.connections.per.ip",
	"message.max.bytes",
	"min.insync.replicas",
	"offset.metadata.max.bytes",
	"offsets.retention.minutes",
	"producer.id.expiration.ms",
	"transaction.max.timeout.ms",
	"transactional.id.expiration.ms",
	"log.message.timestamp.after.max.ms",
	"log.message.timestamp.before.max.ms",
};

/* In order of precedence. */
static const struct {
	const char *name;
	int64_t ms;
} retention_units[] = {
	{ "log.retention.ms", 1 },
	{ "log.retention.minutes", 60000 },
	{ "log.retention.hours", 3600000 },
};

static bool is_one_of(struct str name, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (str_is(name, names[i]))
			return true;
	return false;
}

static bool has_suffix(struct str name, struct str suffix)
{
	return name.len >= suffix.len && str_eq((struct str){ name.p + name.len - suffix.len, suffix.len }, suffix);
}

static bool is_operational(struct str name)
{
	if (is_one_of(name, principal_names, COUNT(principal_names)))
		return false;
	for (size_t i = 0; i < COUNT(operational_prefixes); i++)
		if (str_has_prefix(name, str_of(operational_prefixes[i])))
			return true;
	for (size_t i = 0; i < COUNT(operational_suffixes); i++)
		if (has_suffix(name, str_of(operational_suffixes[i])))
			return true;
	return is_one_of(name, operational_names, COUNT(operational_names));
}

const described_setting *described_setting_find(const described_resource *resource, struct str name)
{
	for (int32_t i = 0; i < resource->configs_n; i++)
		if (str_eq(resource->configs[i].name, name) && resource->configs[i].value.len >= 0)
			return &resource->configs[i];
	return NULL;
}

bool setting_values_equal(struct str a, struct str b)
{
	int64_t whole_a, whole_b;
	double real_a, real_b;
	bool flag_a, flag_b;

	a = conf_trim(a);
	b = conf_trim(b);
	if (conf_parse_int(a, &whole_a) && conf_parse_int(b, &whole_b))
		return whole_a == whole_b;
	if (conf_parse_double(a, &real_a) && conf_parse_double(b, &real_b))
		return real_a == real_b;
	if (conf_parse_bool(a, &flag_a) && conf_parse_bool(b, &flag_b))
		return flag_a == flag_b;
	return str_eq(a, b);
}

/* The setting that decides the retention, and its value; -1 is for ever. NULL: the broker shows none. */
static const described_setting *find_retention(const described_resource *broker, double *ret_ms)
{
	for (size_t i = 0; i < COUNT(retention_units); i++) {
		const described_setting *setting = described_setting_find(broker, str_of(retention_units[i].name));
		int64_t value;

		if (!setting || !conf_parse_int(conf_trim(setting->value), &value))
			continue;
		*ret_ms = value < 0 ? -1 : (double)value * (double)retention_units[i].ms;
		return setting;
	}
	return NULL;
}

static bool is_retention(struct str name)
{
	for (size_t i = 0; i < COUNT(retention_units); i++)
		if (str_is(name, retention_units[i].name))
			return true;
	return false;
}

/* 168 hours there and 604800000 ms here are no difference. */
static enum setting_verdict judge_retention(const described_resource *source, const described_resource *here,
					    const described_setting *setting)
{
	double source_ms = 0, here_ms = 0;

	if (find_retention(source, &source_ms) != setting)
		return SETTING_IRRELEVANT;
	return find_retention(here, &here_ms) && here_ms == source_ms ? SETTING_SAME : SETTING_DIFFERS;
}

static bool is_more_generous(const described_setting *ours, const described_setting *theirs)
{
	int64_t our_value, their_value;

	if (!conf_parse_int(conf_trim(ours->value), &our_value))
		return false;
	if (!conf_parse_int(conf_trim(theirs->value), &their_value))
		return false;
	if (str_is(ours->name, "group.min.session.timeout.ms"))
		return our_value < their_value;
	return is_one_of(ours->name, upper_limits, COUNT(upper_limits)) && our_value > their_value;
}

enum setting_verdict broker_setting_judge(const described_resource *source, const described_resource *here,
					  const described_setting *setting)
{
	bool is_set = setting->config_source != META_DEFAULT;
	char why[CONF_ERR_BYTES];

	if (setting->value.len < 0 || is_operational(setting->name))
		return SETTING_IRRELEVANT;
	if (is_retention(setting->name))
		return judge_retention(source, here, setting);
	const described_setting *ours = described_setting_find(here, setting->name);

	if (ours && (setting_values_equal(ours->value, setting->value) || is_more_generous(ours, setting)))
		return SETTING_SAME;
	if (ours)
		return SETTING_DIFFERS;
	/* Nobody has chosen the default of a setting that Moldau lacks. */
	if (!is_set)
		return SETTING_IRRELEVANT;
	return conf_classify(setting->name, setting->value, why) == CONF_CLASS_WORKS ? SETTING_DIFFERS :
										       SETTING_UNSUPPORTED;
}
