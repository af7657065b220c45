/*
 * kafka_rule.h - where Kafka 4 refuses what earlier releases accepted. A broker follows the release that it presents
 * (kafka.version), so an application that has run on that release runs here.
 *
 * An earlier rule only ever accepts more, so no cluster began to refuse or delete anything when it was added.
 */
#ifndef META_KAFKA_RULE_H
#define META_KAFKA_RULE_H

#include <stdbool.h>

#include "base/conf.h"

enum kafka_rule_id {
	KAFKA_RULE_FUTURE_TIMESTAMPS,
	KAFKA_RULE_SMALL_SEGMENTS,
	KAFKA_RULE_NEW_TOPIC_LACKS_LEADER,
	KAFKA_RULES_N,
};

struct kafka_rule {
	int ended_in;			/* the first release without it, as in wire/kafka_release.h */
	const char *setting;		/* may be NULL */
	const char *def, *valid;	/* replace those of the setting, unless they are NULL */
	const char *change;		/* what applications notice when it ends */
};

extern const struct kafka_rule kafka_rules[KAFKA_RULES_N];

bool kafka_rule_holds(enum kafka_rule_id id, int release);
/* The setting's definition in the release that this broker presents. */
struct conf_def kafka_rule_adapt_setting(const struct conf *conf, const struct conf_def *setting);
/* Whether one of the rules allows this value of a topic's setting, whatever release is presented now. */
bool kafka_rule_once_allowed(struct str name, struct str value);
/* The default limit on future timestamps of a topic, given those of the release that is presented and of Kafka 4. */
int64_t kafka_rule_limit_future_ms(int64_t presented_ms, int64_t newest_ms, int64_t retention_ms);

#endif
