/*
 * reassignments.c - MSK's topic reassignments, which move topics to the brokers of one instance type.
 *
 * All brokers of a cluster have the same type, so a reassignment to it finds each partition in place and is complete
 * at once. The cluster's record keeps the latest as `topicReassignments`, oldest first, as they are described.
 */
#include <stdio.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "control/api/routes.h"
#include "control/monitor.h"
#include "control/store/records.h"

#define PATTERNS_MAX 10			/* MSK's limit */
#define HISTORY_MAX 20
#define MATCH_STEPS_MAX 20000000u	/* of all patterns on all names, since healing waits meanwhile */

const struct shape start_reassignment_shape[] = {
	{ "clientToken", SHAPE_STRING, .min = 1, .max = 64 },
	{ "targetInstanceType", SHAPE_STRING, .required = true, .min = 1, .max = 256 },
	{ "topicsToInclude", SHAPE_STRINGS, .required = true, .min = 1, .max = PATTERNS_MAX },
	{ "topicsToExclude", SHAPE_STRINGS, .max = PATTERNS_MAX },
	{ 0 },
};

struct selection {
	const struct meta *meta;
	json_t *partitions;		/* of each selected topic, by its name */
	size_t patterns;
};

/* Adds the topics whose whole name matches, or removes them. Returns NULL, or what is wrong with the pattern. */
static const char *apply_pattern(struct selection *selection, const char *pattern, bool includes)
{
	PCRE2_SIZE offset;
	int result;
	pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED, PCRE2_ANCHORED | PCRE2_ENDANCHORED,
					 &result, &offset, NULL);

	if (!code)
		return "is not a valid regular expression";
	pcre2_match_data *match = pcre2_match_data_create(1, NULL);
	pcre2_match_context *limits = pcre2_match_context_create(NULL);
	bool finished = true;

	pcre2_set_match_limit(limits,
			      (uint32_t)(MATCH_STEPS_MAX / selection->patterns / (selection->meta->topics_n + 1)));
	for (uint32_t i = 0; finished && i < selection->meta->topics_n; i++) {
		const struct meta_topic *topic = selection->meta->topics[i];

		result = pcre2_match(code, (PCRE2_SPTR)topic->name, PCRE2_ZERO_TERMINATED, 0, 0, match, limits);
		if (result >= 0 && includes && topic->version >= 0)
			json_object_set_new(selection->partitions, topic->name, json_integer(topic->parts_n));
		else if (result >= 0)
			json_object_del(selection->partitions, topic->name);
		finished = result >= PCRE2_ERROR_NOMATCH;
	}
	pcre2_match_context_free(limits);
	pcre2_match_data_free(match);
	pcre2_code_free(code);
	return finished ? NULL : "takes too long to match";
}

static bool apply_patterns(struct call *call, struct selection *selection, const char *member, bool includes)
{
	const json_t *patterns = record_get(call->input, member);

	for (size_t i = 0; i < json_array_size(patterns); i++) {
		const char *pattern = json_string_value(json_array_get(patterns, i));
		const char *problem = apply_pattern(selection, pattern, includes);

		if (problem)
			return call_fail(call, API_BAD_REQUEST, member, "The pattern %s %s.", pattern, problem);
	}
	return true;
}

static json_t *find_reassignment(const struct cluster *cluster, record_key_fn *get_key, const char *value)
{
	json_t *reassignment;
	size_t i;

	json_array_foreach(cluster_get_topic_reassignments(cluster), i, reassignment)
		if (value[0] && strcmp(get_key(reassignment), value) == 0)
			return reassignment;
	return NULL;
}

static json_t *add_reassignment(struct call *call, json_t *selected)
{
	struct cluster *cluster = call->cluster;
	const char *resource = strstr(cluster->arn, ":cluster/"), *name;
	json_t *reassignment = json_deep_copy(call->input), *now = record_now(), *count;
	json_int_t topics = (json_int_t)json_object_size(selected), partitions = 0;
	char id[RECORD_UUID_BYTES];

	json_object_foreach(selected, name, count)
		partitions += json_integer_value(count);
	record_uuid(id);
	json_object_update_new(reassignment, json_pack(
		"{s:s, s:o, s:s, s:O, s:o, s:I, s:I, s:I, s:I}", "clusterArn", cluster->arn,
		"topicReassignmentOperationArn", json_sprintf("%.*s:topic-reassignment/%s/%s",
			(int)(resource - cluster->arn), cluster->arn, resource + strlen(":cluster/"), id),
		"status", "COMPLETE", "creationTime", now, "lastUpdateTime", now, "totalTopics", topics,
		"completedTopics", topics, "totalPartitions", partitions, "migratedPartitions", partitions));
	if (!cluster_get_topic_reassignments(cluster))
		cluster_put_topic_reassignments(cluster, json_array());
	json_t *history = cluster_get_topic_reassignments(cluster);

	if (json_array_size(history) == HISTORY_MAX)
		json_array_remove(history, 0);
	json_array_append_new(history, reassignment);
	cluster_save(cluster);
	return reassignment;
}

/* NULL: the call has failed. */
static json_t *start_reassignment(struct call *call)
{
	const char *type = spec_get_instance_type(cluster_get_spec(call->cluster));
	json_t *reassignment = NULL;

	if (!updates_check_cluster(call))
		return NULL;
	struct selection selection = { monitor_metadata(call->cluster), json_object(),
				       json_array_size(record_get(call->input, "topicsToInclude")) +
				       json_array_size(record_get(call->input, "topicsToExclude")) };

	if (strcmp(type, record_text(call->input, "targetInstanceType")) != 0)
		call_fail(call, API_BAD_REQUEST, "targetInstanceType", "The cluster has only brokers of type %s. "
			  "UpdateBrokerType changes their type in place, and their topics stay on them.", type);
	else if (!selection.meta)
		call_fail(call, API_UNAVAILABLE, NULL, "The cluster's quorum is unavailable.");
	else if (apply_patterns(call, &selection, "topicsToInclude", true) &&
		 apply_patterns(call, &selection, "topicsToExclude", false))
		reassignment = add_reassignment(call, selection.partitions);
	json_decref(selection.partitions);
	return reassignment;
}

/* A new object with these members, which end with NULL. */
static json_t *select_members(const json_t *reassignment, const char *const *members)
{
	json_t *out = json_object();

	for (; *members; members++)
		json_object_set(out, *members, record_get(reassignment, *members));
	return out;
}

void handle_start_reassignment(struct call *call)
{
	static const char *const members[] = { "clusterArn", "status", "topicReassignmentOperationArn", NULL };
	json_t *earlier = find_reassignment(call->cluster, reassignment_get_client_token,
					    record_text(call->input, "clientToken"));
	json_t *reassignment = earlier ? earlier : start_reassignment(call);

	if (reassignment)
		call_respond(call, select_members(reassignment, members));
}

static json_t *resolve_reassignment(struct call *call)
{
	const char *arn = json_string_value(json_array_get(call->target.segments, 4));
	json_t *reassignment = find_reassignment(call->cluster, reassignment_get_arn, arn);

	if (!reassignment)
		call_fail(call, API_NOT_FOUND, "topicReassignmentOperationArn",
			  "The topic reassignment %.300s does not exist.", arn);
	return reassignment;
}

void handle_describe_reassignment(struct call *call)
{
	json_t *reassignment = resolve_reassignment(call);

	if (!reassignment)
		return;
	call_respond(call, json_copy(reassignment));
	json_object_del(call->output, "clientToken");
}

void handle_stop_reassignment(struct call *call)
{
	if (resolve_reassignment(call))
		call_fail(call, API_BAD_REQUEST, "topicReassignmentOperationArn",
			  "The topic reassignment is complete, so it cannot be stopped.");
}

void handle_list_reassignments(struct call *call)
{
	static const char *const members[] = { "topicReassignmentOperationArn", "status", "targetInstanceType",
					       "creationTime", "totalTopics", "completedTopics", NULL };
	const char *filter = call_query(call, "statusFilter");
	json_t *items = json_object(), *reassignment;
	char key[RECORD_UUID_BYTES + 32];
	size_t i;

	json_array_foreach(cluster_get_topic_reassignments(call->cluster), i, reassignment) {
		snprintf(key, sizeof key, "%s%s", reassignment_get_creation_time(reassignment),
			 strrchr(reassignment_get_arn(reassignment), '/'));
		if (!filter || strstr(filter, reassignment_get_status(reassignment)))
			json_object_set_new(items, key, select_members(reassignment, members));
	}
	call_respond_with_page(call, "reassignments", items);
}
