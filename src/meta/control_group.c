/* control_group.c - describes and validates the dynamic settings of consumer groups (group_config.h). */
#include "meta/control.h"
#include "meta/group_config.h"
#include "wire/kafka_error.h"

#define SOURCE_GROUP 8			/* DescribeConfigs: DYNAMIC_GROUP_CONFIG */

enum { SESSION, HEARTBEAT, SETTINGS };
_Static_assert(SETTINGS == CONTROL_GROUP_SETTINGS, "callers make room for all of them");

static const struct {
	const char *name, *broker_default, *broker_min, *broker_max;
} settings[SETTINGS] = {
	[SESSION] = { GROUP_CONFIG_SESSION, "group.consumer.session.timeout.ms",
		      "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms" },
	[HEARTBEAT] = { GROUP_CONFIG_HEARTBEAT, "group.consumer.heartbeat.interval.ms",
			"group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms" },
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

const char *control_group_setting(struct control *x, struct str key, int idx, struct conf_def *ret_def,
				  struct meta_value *ret_chain, int *ret_n)
{
	if (idx >= SETTINGS)
		return NULL;
	const char *own = meta_conf_get(x->m, "groups", key, settings[idx].name);

	*ret_def = *conf_def(str_of(settings[idx].broker_default));
	*ret_n = own != NULL;
	ret_chain[0] = (struct meta_value){ settings[idx].name, own, (enum meta_source)SOURCE_GROUP, 1 };
	*ret_n += meta_broker_chain(x->m, x->conf, x->node, conf_def(str_of(ret_def->name)), ret_chain + *ret_n);
	ret_def->name = settings[idx].name;
	ret_def->mode = CONF_CLUSTER_WIDE;
	return ret_chain[0].value;
}

int16_t control_check_group(struct control *x, const struct str *kv, uint32_t pairs, struct str *ret_msg)
{
	int64_t values[SETTINGS];

	for (int k = 0; k < SETTINGS; k++)
		values[k] = conf_int(x->conf, settings[k].broker_default);
	for (const struct str *pair = kv; pair < kv + 2 * (size_t)pairs; pair += 2) {
		int k = 0;

		while (k < SETTINGS && !str_is(pair[0], settings[k].name))
			k++;
		if (k == SETTINGS) {
			*ret_msg = control_text(x, "Unknown group config name: ", pair[0], "");
			return KAFKA_INVALID_CONFIG;
		}
		int64_t min = conf_int(x->conf, settings[k].broker_min);
		int64_t max = conf_int(x->conf, settings[k].broker_max);

		if (!conf_parse_int(conf_trim(pair[1]), &values[k]) || values[k] < min || values[k] > max) {
			*ret_msg = control_text(x, "", pair[0],
						control_num(x, " must be a number from ", min, " to ", max, ".").p);
			return KAFKA_INVALID_CONFIG;
		}
	}
	if (pairs == 0 || values[SESSION] > values[HEARTBEAT])
		return KAFKA_NONE;
	*ret_msg = STR(GROUP_CONFIG_SESSION " must be greater than " GROUP_CONFIG_HEARTBEAT ".");
	return KAFKA_INVALID_CONFIG;
}
