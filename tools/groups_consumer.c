/* groups_consumer.c - describes groups of the consumer protocol (KIP-848) for `moldau groups`. */
#include "groups.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

static void add_assigned(const struct consumer_group_describe_response_member *m, struct progress **v, uint32_t *n)
{
	for (int32_t i = 0; i < m->assignment.topic_partitions_n; i++) {
		const struct consumer_group_describe_response_topic_partitions *t = &m->assignment.topic_partitions[i];

		for (int32_t p = 0; p < t->partitions_n; p++) {
			struct progress *progress = groups_progress(v, n, t->topic_name, t->partitions[p]);

			mem_free(progress->member);
			progress->member = mem_strdup(m->member_id.p, (size_t)m->member_id.len);
		}
	}
}

int groups_describe_consumer(struct kc *k, struct route *group,
			     struct describe_groups_response_described_group *ret, struct progress **v, uint32_t *n)
{
	struct str id = str_of(group->key);
	struct consumer_group_describe_request request = { .group_ids = &id, .group_ids_n = 1 };
	struct consumer_group_describe_response response;
	int16_t code;

	if (kc_version(k, KAFKA_CONSUMER_GROUP_DESCRIBE, 0) < 0)
		return kc_refused(group->key, KAFKA_GROUP_ID_NOT_FOUND, STR_NULL);
	int err = route_call(k, group, KAFKA_CONSUMER_GROUP_DESCRIBE, 0, &request, &response, &code);

	if (code)
		return kc_refused(group->key, code, STR_NULL);
	if (err != OK || response.groups_n != 1)
		return kc_fail(k, "cannot describe the group", err != OK ? err : E_BAD);
	const struct consumer_group_describe_response_described_group *g = response.groups;

	*ret = (struct describe_groups_response_described_group){
		.group_state = g->group_state, .members_n = g->members_n,
		.members = arena_array(kc_arena(k), (size_t)g->members_n + 1, sizeof *ret->members),
	};
	if (!ret->members)
		return kc_fail(k, "cannot describe the group", E_LIMIT);
	for (int32_t i = 0; i < g->members_n; i++) {
		ret->members[i].member_id = g->members[i].member_id;
		ret->members[i].client_host = g->members[i].client_host;
		add_assigned(&g->members[i], v, n);
	}
	return CLI_OK;
}
