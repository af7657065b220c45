/* kafka_rule.c - see kafka_rule.h. */
#include "meta/kafka_rule.h"

#include <string.h>

#include "base/minmax.h"
#include "wire/kafka_release.h"

#define RETENTION_SHARES 7		/* so the default retention of a week allows the whole day */

const struct kafka_rule kafka_rules[KAFKA_RULES_N] = {
	/*
	 * Some applications stamp their records with the local time, and a day covers every zone. Kafka 3 has no limit
	 * at all, but then one record from a clock that is years ahead stops its partition's retention (KIP-1030).
	 */
	[KAFKA_RULE_FUTURE_TIMESTAMPS] = {
		.ended_in = 40,
		.setting = "log.message.timestamp.after.max.ms",
		.def = "86400000",
		.change = "A record that is stamped more than an hour ahead is refused, unless you set "
			  "message.timestamp.after.max.ms.",
	},
	/* Not log.segment.bytes: with a small one in its file, a broker would not start after a change of version. */
	[KAFKA_RULE_SMALL_SEGMENTS] = {
		.ended_in = 40,
		.setting = "segment.bytes",
		.valid = "14..",
		.change = "segment.bytes cannot be set below 1 MiB. Topics that have less keep their value.",
	},
	/* As with ZooKeeper. KafkaJS repeats its request after LEADER_NOT_AVAILABLE, and throws at an unknown topic. */
	[KAFKA_RULE_NEW_TOPIC_LACKS_LEADER] = {
		.ended_in = 40,
		.change = "A topic that is created on first use is reported as unknown at first, so KafkaJS throws.",
	},
};

bool kafka_rule_holds(enum kafka_rule_id id, int release)
{
	return release >= KAFKA_RELEASE_OLDEST && release < kafka_rules[id].ended_in;
}

struct conf_def kafka_rule_adapt_setting(const struct conf *conf, const struct conf_def *setting)
{
	struct conf_def adapted = *setting;

	for (enum kafka_rule_id id = 0; id < KAFKA_RULES_N; id++) {
		const struct kafka_rule *rule = &kafka_rules[id];

		if (!rule->setting || strcmp(rule->setting, setting->name) != 0)
			continue;
		if (!kafka_rule_holds(id, kafka_release_parse(str_of(conf_str(conf, "kafka.version")))))
			continue;
		if (rule->def)
			adapted.def = rule->def;
		if (rule->valid)
			adapted.valid = rule->valid;
	}
	return adapted;
}

bool kafka_rule_once_allowed(struct str name, struct str value)
{
	const struct conf_def *setting = conf_topic_def(name);
	char why[CONF_ERR_BYTES];

	if (!setting || value.len < 0)
		return false;
	for (const struct kafka_rule *rule = kafka_rules; rule < kafka_rules + KAFKA_RULES_N; rule++) {
		if (!rule->valid || !str_is(name, rule->setting))
			continue;
		struct conf_def adapted = *setting;

		adapted.valid = rule->valid;
		return conf_check_value(&adapted, value, why) == OK;
	}
	return false;
}

/* Retention stops at a record from the future. With a day of that, a topic that keeps an hour would fill the disk. */
int64_t kafka_rule_limit_future_ms(int64_t presented_ms, int64_t newest_ms, int64_t retention_ms)
{
	if (retention_ms < 0)
		return presented_ms;
	return clamp(retention_ms / RETENTION_SHARES, newest_ms, presented_ms);
}
