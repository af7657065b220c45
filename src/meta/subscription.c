/* subscription.c - see subscription.h. */
#include "meta/subscription.h"

#include "meta/group_config.h"
#include "wire/kafka_error.h"

#define VALUE_MAX_BYTES 4096		/* every request for telemetry goes through all subscriptions */

#define SETTING(name_, type_, default_, valid_, doc_) \
	{ .name = (name_), .def = (default_), .valid = (valid_), .synonyms = "", .doc = (doc_), .type = CONF_##type_, \
	  .mode = CONF_CLUSTER_WIDE }

const struct conf_def subscription_settings[SUBSCRIPTION_SETTINGS_N] = {
	[SUBSCRIPTION_METRICS] = SETTING("metrics", LIST, "", "", "Prefixes of the metrics' names, or * for all."),
	[SUBSCRIPTION_INTERVAL] = SETTING("interval.ms", INT, "300000", "100..3600000", "Time between two pushes."),
	[SUBSCRIPTION_MATCH] = SETTING("match", LIST, "", "", "Selectors, attribute=expression, that must all match."),
};

bool subscription_exists(const struct meta_conf *conf)
{
	return conf && conf->kv_n > 0 && strncmp(conf->key, SUBSCRIPTION_KIND "/", sizeof SUBSCRIPTION_KIND) == 0;
}

uint32_t subscription_count(const struct meta *m)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < m->confs_n; i++)
		count += subscription_exists(m->confs[i]);
	return count;
}

struct str subscription_get(const struct meta_conf *conf, enum subscription_setting setting)
{
	for (size_t i = 0; i < conf->kv_n; i++)
		if (strcmp(conf->kv[2 * i], subscription_settings[setting].name) == 0)
			return conf_trim(str_of(conf->kv[2 * i + 1]));
	return str_of(subscription_settings[setting].def);
}

bool subscription_parse_selector(struct str selector, enum client_attribute *ret_attribute, struct str *ret_expression)
{
	static const char *const names[CLIENT_ATTRIBUTES_N] = {
		"client_source_address", "client_source_port", "client_software_name", "client_software_version",
		"client_id", "client_instance_id",
	};
	int32_t at = 0;

	while (at < selector.len && selector.p[at] != '=')
		at++;
	for (enum client_attribute attribute = 0; at < selector.len && attribute < CLIENT_ATTRIBUTES_N; attribute++) {
		if (str_is(conf_trim((struct str){ selector.p, at }), names[attribute])) {
			*ret_attribute = attribute;
			*ret_expression = conf_trim((struct str){ selector.p + at + 1, selector.len - at - 1 });
			return true;
		}
	}
	return false;
}

int16_t subscription_key(struct control *x, struct str name, struct str *ret_key, struct str *ret_msg)
{
	*ret_key = group_config_key(name, control_alloc(x, GROUP_CONFIG_KEY_MAX, 1));
	if (ret_key->len > 0)
		return KAFKA_NONE;
	*ret_msg = name.len <= 0 ? STR("Client metrics subscription name must not be empty")
				 : STR("The name of the subscription is too long.");
	return KAFKA_INVALID_REQUEST;
}

static int16_t check_selectors(struct control *x, struct str list, struct str *ret_msg)
{
	enum client_attribute attribute;
	struct str selector, expression;

	for (int32_t at = 0; conf_list_next(list, &at, &selector);) {
		if (subscription_parse_selector(selector, &attribute, &expression) &&
		    (!x->is_pattern || x->is_pattern(expression)))
			continue;
		*ret_msg = control_text(x, "Illegal client matching pattern: ", selector, "");
		return KAFKA_INVALID_CONFIG;
	}
	return KAFKA_NONE;
}

static int16_t check_setting(struct control *x, struct str name, struct str value, struct str *ret_msg)
{
	char why[CONF_ERR_BYTES];
	int setting = 0;

	while (setting < SUBSCRIPTION_SETTINGS_N && !str_is(name, subscription_settings[setting].name))
		setting++;
	if (setting == SUBSCRIPTION_SETTINGS_N) {
		*ret_msg = control_text(x, "Unknown client metrics configuration: ", name, "");
		return KAFKA_INVALID_REQUEST;
	}
	if (value.len > VALUE_MAX_BYTES) {
		*ret_msg = control_text(x, "The value of ", name,
					control_num(x, " is longer than ", VALUE_MAX_BYTES, " bytes.", 0, "").p);
		return KAFKA_INVALID_CONFIG;
	}
	if (conf_check_value(&subscription_settings[setting], value, why) != OK) {
		int64_t number;

		*ret_msg = control_text(x, "", str_of(why), "");
		return conf_parse_int(conf_trim(value), &number) ? KAFKA_INVALID_REQUEST : KAFKA_INVALID_CONFIG;
	}
	if (setting == SUBSCRIPTION_MATCH)
		return check_selectors(x, value, ret_msg);
	return KAFKA_NONE;
}

int16_t subscription_check(struct control *x, struct str key, const struct str *kv, uint32_t pairs,
			   struct str *ret_msg)
{
	int16_t error = KAFKA_NONE;

	for (size_t i = 0; error == KAFKA_NONE && i < pairs; i++)
		error = check_setting(x, kv[2 * i], kv[2 * i + 1], ret_msg);
	if (error != KAFKA_NONE || pairs == 0 || subscription_exists(meta_conf(x->m, SUBSCRIPTION_KIND, key)))
		return error;
	if (subscription_count(x->m) + x->new_subscriptions++ < SUBSCRIPTIONS_MAX)
		return KAFKA_NONE;
	*ret_msg = control_num(x, "A cluster can have at most ", SUBSCRIPTIONS_MAX, " subscriptions.", 0, "");
	return KAFKA_POLICY_VIOLATION;
}
