/* guard_topology.c - the permissions for the topics of a streams group; see guard.h. */
#include "broker/worker/api/guard.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"

static bool may_describe(struct req *q, struct str topic)
{
	return guard_allows(q, ACL_DESCRIBE, ACL_TOPIC, topic);
}

static bool may_describe_all(struct req *q, const struct str *topics, int32_t n)
{
	for (int32_t i = 0; i < n; i++)
		if (!may_describe(q, topics[i]))
			return false;
	return true;
}

static bool may_send(struct req *q, const struct streams_group_heartbeat_request_subtopology *sub)
{
	for (int32_t i = 0; i < sub->repartition_source_topics_n; i++)
		if (!may_describe(q, sub->repartition_source_topics[i].name))
			return false;
	for (int32_t i = 0; i < sub->state_changelog_topics_n; i++)
		if (!may_describe(q, sub->state_changelog_topics[i].name))
			return false;
	return may_describe_all(q, sub->source_topics, sub->source_topics_n) &&
	       may_describe_all(q, sub->repartition_sink_topics, sub->repartition_sink_topics_n);
}

/* Otherwise the response would tell whether any topic exists, and how many partitions it has. */
int16_t guard_check_topology(struct req *q, const struct streams_group_heartbeat_request *request)
{
	for (int32_t i = 0; request->topology && i < request->topology->subtopologies_n; i++)
		if (!may_send(q, &request->topology->subtopologies[i]))
			return KAFKA_TOPIC_AUTHORIZATION_FAILED;
	return KAFKA_NONE;
}

static bool may_see(struct req *q, const struct streams_group_describe_response_subtopology *sub)
{
	for (int32_t i = 0; i < sub->repartition_source_topics_n; i++)
		if (!may_describe(q, sub->repartition_source_topics[i].name))
			return false;
	for (int32_t i = 0; i < sub->state_changelog_topics_n; i++)
		if (!may_describe(q, sub->state_changelog_topics[i].name))
			return false;
	return may_describe_all(q, sub->source_topics, sub->source_topics_n) &&
	       may_describe_all(q, sub->repartition_sink_topics, sub->repartition_sink_topics_n);
}

void guard_hide_topologies(struct req *q, struct streams_group_describe_response *response)
{
	for (int32_t i = 0; i < response->groups_n; i++) {
		struct streams_group_describe_response_described_group *g = &response->groups[i];
		struct str id = g->group_id;

		for (int32_t k = 0; g->topology && k < g->topology->subtopologies_n; k++) {
			if (may_see(q, &g->topology->subtopologies[k]))
				continue;
			wire_init(&wire_streams_group_describe_response_described_group, g);
			g->group_id = id;
			g->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
			g->error_message = STR("The group has topics that the client may not describe.");
		}
	}
}
