/* group.c - describes and validates the dynamic settings of groups (group_config.h). */
#include "base/strings.h"
#include "meta/admin/admin.h"
#include "meta/dead_letters.h"
#include "meta/group_config.h"
#include "meta/streams_config.h"
#include "wire/kafka_error.h"

#define SOURCE_GROUP 8			/* DescribeConfigs: DYNAMIC_GROUP_CONFIG */

enum { SESSION, HEARTBEAT, SHARE_SESSION, SHARE_HEARTBEAT, LOCK, DELIVERY_LIMIT, RECORD_LOCKS, NUMBERS };
enum { RESET, ISOLATION, RENEW, LETTER_TOPIC, LETTER_COPY, DELAY, CHOICES };
#define SETTINGS (NUMBERS + CHOICES)
_Static_assert(SETTINGS + CONTROL_STREAMS_SETTINGS == CONTROL_GROUP_SETTINGS, "callers make room for all of them");

/* Those whose default and bounds are settings of the broker. */
static const struct {
	const char *name, *broker_default, *broker_min, *broker_max;
} settings[NUMBERS] = {
	[SESSION] = { GROUP_CONFIG_SESSION, "group.consumer.session.timeout.ms",
		      "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms" },
	[HEARTBEAT] = { GROUP_CONFIG_HEARTBEAT, "group.consumer.heartbeat.interval.ms",
			"group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms" },
	[SHARE_SESSION] = { GROUP_CONFIG_SHARE_SESSION, "group.share.session.timeout.ms",
			    "group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms" },
	[SHARE_HEARTBEAT] = { GROUP_CONFIG_SHARE_HEARTBEAT, "group.share.heartbeat.interval.ms",
			      "group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms" },
	[LOCK] = { GROUP_CONFIG_LOCK, "group.share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms",
		   "group.share.max.record.lock.duration.ms" },
	[DELIVERY_LIMIT] = { GROUP_CONFIG_DELIVERY_LIMIT, "group.share.delivery.count.limit",
			     "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit" },
	[RECORD_LOCKS] = { GROUP_CONFIG_RECORD_LOCKS, "group.share.partition.max.record.locks",
			   "group.share.min.partition.max.record.locks", "group.share.max.partition.max.record.locks" },
};

static const struct conf_def choices[CHOICES] = {
	[RESET] = { .name = GROUP_CONFIG_RESET, .def = "latest", .valid = "", .type = CONF_STRING,
		    .doc = "Where a share group starts in a partition: earliest, latest or by_duration:PnDTnHnMn.nS." },
	[ISOLATION] = { .name = GROUP_CONFIG_ISOLATION, .def = "read_uncommitted", .type = CONF_STRING,
			.valid = "read_committed|read_uncommitted",
			.doc = "With read_committed, a share group gets only the records of committed transactions." },
	[RENEW] = { .name = GROUP_CONFIG_RENEW, .def = "true", .valid = "", .type = CONF_BOOLEAN,
		    .doc = "Whether the members of a share group may renew their locks." },
	[LETTER_TOPIC] = { .name = DEAD_LETTERS_TOPIC, .def = "", .valid = "", .type = CONF_STRING,
			   .doc = "The topic that receives a dead-letter record for each record that a share "
			   "group gives up on." },
	[LETTER_COPY] = { .name = DEAD_LETTERS_COPY, .def = "false", .valid = "", .type = CONF_BOOLEAN,
			  .doc = "Whether a dead-letter record contains the original record's key, value and "
			  "headers." },
	[DELAY] = { .name = GROUP_CONFIG_DELAY, .def = "0", .valid = "", .type = CONF_LONG,
		    .doc = "How long a record may wait for the group before moldau health warns. "
			   "0: the default rules apply. -1: no limit." },
};

int16_t control_group_key(struct control *x, struct str group, struct str *ret_key, struct str *ret_msg)
{
	*ret_key = group_config_key(group, control_alloc(x, GROUP_CONFIG_KEY_MAX, 1));
	if (ret_key->len > 0)
		return KAFKA_NONE;
	*ret_msg = group.len <= 0 ? STR("Group name must not be empty")
				  : STR("The group id is too long to have settings.");
	return KAFKA_INVALID_REQUEST;
}

static const char *describe_choice(struct control *x, struct str key, const struct conf_def *choice,
				   struct conf_def *ret_def, struct meta_value *ret_chain, int *ret_n)
{
	const char *own = meta_conf_get(x->m, "groups", key, choice->name);

	*ret_def = *choice;
	ret_def->mode = CONF_CLUSTER_WIDE;
	*ret_n = own != NULL;
	ret_chain[0] = (struct meta_value){ choice->name, own, (enum meta_source)SOURCE_GROUP, 1 };
	ret_chain[(*ret_n)++] = (struct meta_value){ choice->name, choice->def, META_DEFAULT, 1 };
	return ret_chain[0].value;
}

const char *control_group_setting(struct control *x, struct str key, int idx, struct conf_def *ret_def,
				  struct meta_value *ret_chain, int *ret_n)
{
	if (idx >= SETTINGS)
		return control_streams_setting(x, key, idx - SETTINGS, ret_def, ret_chain, ret_n);
	if (idx >= NUMBERS)
		return describe_choice(x, key, &choices[idx - NUMBERS], ret_def, ret_chain, ret_n);
	const char *own = meta_conf_get(x->m, "groups", key, settings[idx].name);

	*ret_def = *conf_def(str_of(settings[idx].broker_default));
	*ret_n = own != NULL;
	ret_chain[0] = (struct meta_value){ settings[idx].name, own, (enum meta_source)SOURCE_GROUP, 1 };
	*ret_n += meta_broker_chain(x->m, x->conf, x->node, conf_def(str_of(ret_def->name)), ret_chain + *ret_n);
	ret_def->name = settings[idx].name;
	ret_def->mode = CONF_CLUSTER_WIDE;
	return ret_chain[0].value;
}

/* This and check_pair() return why the pair is invalid; null: it is valid. */
static struct str check_choice(struct control *x, struct str name, struct str value)
{
	enum image_reset reset;
	int64_t ms;
	bool enabled;

	value = conf_trim(value);
	if (str_is(name, GROUP_CONFIG_RESET))
		return group_config_parse_reset(value, &reset, &ms) ? STR_NULL
			: STR(GROUP_CONFIG_RESET " must be earliest, latest or by_duration:PnDTnHnMn.nS.");
	if (str_is(name, GROUP_CONFIG_ISOLATION))
		return str_is(value, "read_committed") || str_is(value, "read_uncommitted") ? STR_NULL
			: STR(GROUP_CONFIG_ISOLATION " must be read_committed or read_uncommitted.");
	if (str_is(name, GROUP_CONFIG_RENEW) || str_is(name, DEAD_LETTERS_COPY))
		return conf_parse_bool(value, &enabled) ? STR_NULL :
							  control_text(x, "", name, " must be true or false.");
	if (str_is(name, GROUP_CONFIG_DELAY))
		return group_config_parse_delay(value, &ms) ? STR_NULL
			: STR(GROUP_CONFIG_DELAY " must be 1000 or more milliseconds, 0 for the default rules, or -1.");
	if (str_is(name, DEAD_LETTERS_TOPIC))
		return control_check_dead_letter_topic(x, value);
	return control_text(x, "Unknown group config name: ", name, "");
}

static struct str check_pair(struct control *x, struct str name, struct str value, int64_t values[NUMBERS])
{
	int k = 0;

	if (str_has_prefix(name, STR(STREAMS_CONFIG_PREFIX)))
		return STR_NULL;	/* control_check_streams() has seen it */
	while (k < NUMBERS && !str_is(name, settings[k].name))
		k++;
	if (k == NUMBERS)
		return check_choice(x, name, value);
	int64_t min = conf_int(x->conf, settings[k].broker_min);
	int64_t max = conf_int(x->conf, settings[k].broker_max);

	if (conf_parse_int(conf_trim(value), &values[k]) && values[k] >= min && values[k] <= max)
		return STR_NULL;
	return control_text(x, "", name, control_num(x, " must be a number from ", min, " to ", max, ".").p);
}

int16_t control_check_group(struct control *x, const struct str *kv, uint32_t pairs, struct str *ret_msg)
{
	struct str why = control_check_streams(x, kv, pairs);
	int64_t values[NUMBERS];

	for (int k = 0; k < NUMBERS; k++)
		values[k] = conf_int(x->conf, settings[k].broker_default);
	for (const struct str *pair = kv; why.len < 0 && pair < kv + 2 * (size_t)pairs; pair += 2)
		why = check_pair(x, pair[0], pair[1], values);
	if (why.len < 0 && pairs > 0 && values[SESSION] <= values[HEARTBEAT])
		why = STR(GROUP_CONFIG_SESSION " must be greater than " GROUP_CONFIG_HEARTBEAT ".");
	if (why.len < 0 && pairs > 0 && values[SHARE_SESSION] <= values[SHARE_HEARTBEAT])
		why = STR(GROUP_CONFIG_SHARE_SESSION " must be greater than " GROUP_CONFIG_SHARE_HEARTBEAT ".");
	if (why.len < 0)
		return KAFKA_NONE;
	*ret_msg = why;
	return KAFKA_INVALID_CONFIG;
}
