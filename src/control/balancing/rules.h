/*
 * rules.h - what an operator allows the balancer. It is the member `balancingRules` of the cluster's record:
 *   excludedTopics   names, with * and ? as wildcards. Their partitions move only off brokers that are removed.
 *   copyHours        when copies for load may begin, in UTC: "22-6" or "1-5,13-14".
 */
#ifndef CONTROL_BALANCING_RULES_H
#define CONTROL_BALANCING_RULES_H

#include "base/str.h"
#include "control/cluster.h"

#define RULES_PATTERNS_MAX 50
#define RULES_ALL_HOURS "0-24"

/* A bit for each hour of the day; 0: the text is not valid. */
uint32_t rules_parse_hours(const char *text);
bool rules_is_pattern(const char *text);
/* Replaces those members that the object has. They are valid. */
void rules_update(struct cluster *cluster, json_t *members);
/* A new object with both members. */
json_t *rules_describe(const struct cluster *cluster);

bool rules_exclude_topic(const struct cluster *cluster, struct str topic);
bool rules_allow_copies_now(const struct cluster *cluster);

#endif
