/* rebalancing.c - the load of a cluster's brokers, the moves that have evened it out, and the rules for those. */
#include "control/api/permissions.h"
#include "control/api/routes.h"
#include "control/balancing/balancer.h"
#include "control/balancing/rules.h"

const struct shape rebalancing_rules_shape[] = {
	{ "excludedTopics", SHAPE_STRINGS, .max = RULES_PATTERNS_MAX, .element_chars_max = 249 },
	{ "copyHours", SHAPE_STRING, .min = 1, .max = 128 },
	{ 0 },
};

void handle_describe_rebalancing(struct call *call)
{
	json_t *out = balancer_describe(call->cluster), *moves = record_get(out, "moves");

	for (size_t i = json_array_size(moves); i-- > 0;)
		if (!permissions_allow_topic(call, "kafka-cluster:DescribeTopic",
					     record_text(json_array_get(moves, i), "topic")))
			json_array_remove(moves, i);
	call_respond(call, out);
}

static bool check_rules(struct call *call)
{
	const json_t *patterns = record_get(call->input, "excludedTopics");

	for (size_t i = 0; i < json_array_size(patterns); i++)
		if (!rules_is_pattern(json_string_value(json_array_get(patterns, i))))
			return call_fail(call, API_BAD_REQUEST, "excludedTopics",
					 "%s is not the name of a topic. Use * and ? as wildcards, as in logs-*.",
					 json_string_value(json_array_get(patterns, i)));
	if (record_get(call->input, "copyHours") && rules_parse_hours(record_text(call->input, "copyHours")) == 0)
		return call_fail(call, API_BAD_REQUEST, "copyHours",
				 "The hours must be ranges in UTC, such as 22-6 or 1-5,13-14. For any time, use %s.",
				 RULES_ALL_HOURS);
	return true;
}

void handle_update_rebalancing_rules(struct call *call)
{
	if (!check_rules(call))
		return;
	rules_update(call->cluster, call->input);
	balancer_note_rules(call->cluster);
	call_respond(call, rules_describe(call->cluster));
}
