/* groups_consumer.c - describes consumer, share and streams groups for `moldau groups`. */
#include "groups.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

/* A partition that several members share lists them all, separated by commas. */
static void add_member(struct progress *progress, struct str member)
{
	size_t at = progress->member ? strlen(progress->member) + 1 : 0;

	progress->member = mem_resize(progress->member, at + (size_t)member.len + 1);
	if (at > 0)
		progress->member[at - 1] = ',';
	memcpy(progress->member + at, member.p, (size_t)member.len);
	progress->member[at + (size_t)member.len] = '\0';
}

static void add_assigned(const struct consumer_group_describe_response_member *m, struct progress **v, uint32_t *n)
{
	for (int32_t i = 0; i < m->assignment.topic_partitions_n; i++) {
		const struct consumer_group_describe_response_topic_partitions *t = &m->assignment.topic_partitions[i];

		for (int32_t p = 0; p < t->partitions_n; p++)
			add_member(groups_progress(v, n, t->topic_name, t->partitions[p]), m->member_id);
	}
}

static void add_shared(const struct share_group_describe_response_member *m, struct progress **v, uint32_t *n)
{
	for (int32_t i = 0; i < m->assignment.topic_partitions_n; i++) {
		const struct share_group_describe_response_topic_partitions *t = &m->assignment.topic_partitions[i];

		for (int32_t p = 0; p < t->partitions_n; p++)
			add_member(groups_progress(v, n, t->topic_name, t->partitions[p]), m->member_id);
	}
}

/* ---- streams groups ---- */

static void add_task(const struct streams_group_describe_response_subtopology *sub, int32_t partition,
		     struct str member, struct progress **v, uint32_t *n)
{
	for (int32_t i = 0; i < sub->source_topics_n; i++)
		add_member(groups_progress(v, n, sub->source_topics[i], partition), member);
	for (int32_t i = 0; i < sub->repartition_source_topics_n; i++)
		add_member(groups_progress(v, n, sub->repartition_source_topics[i].name, partition), member);
}

static void add_active_tasks(const struct streams_group_describe_response_topology *topology,
			     const struct streams_group_describe_response_member *m, struct progress **v, uint32_t *n)
{
	for (int32_t i = 0; topology && i < m->assignment.active_tasks_n; i++) {
		const struct streams_group_describe_response_task_ids *tasks = &m->assignment.active_tasks[i];

		for (int32_t k = 0; k < topology->subtopologies_n; k++) {
			if (!str_eq(topology->subtopologies[k].subtopology_id, tasks->subtopology_id))
				continue;
			for (int32_t p = 0; p < tasks->partitions_n; p++)
				add_task(&topology->subtopologies[k], tasks->partitions[p], m->member_id, v, n);
		}
	}
}

/* As Kafka Streams names them: 0_3 is partition 3 of subtopology 0. */
static json_t *name_tasks(const struct streams_group_describe_response_task_ids *tasks, int32_t n)
{
	json_t *names = json_array();

	for (int32_t i = 0; i < n; i++)
		for (int32_t p = 0; p < tasks[i].partitions_n; p++)
			json_array_append_new(names, json_sprintf("%.*s_%d", tasks[i].subtopology_id.len,
								  tasks[i].subtopology_id.p, tasks[i].partitions[p]));
	return names;
}

static json_t *describe_tasks(const struct streams_group_describe_response_member *m)
{
	return json_pack("{s:s#, s:s#, s:o, s:o}", "member", m->member_id.p, (int)m->member_id.len,
			 "process", m->process_id.p, (int)m->process_id.len,
			 "active", name_tasks(m->assignment.active_tasks, m->assignment.active_tasks_n),
			 "standby", name_tasks(m->assignment.standby_tasks, m->assignment.standby_tasks_n));
}

static int describe_streams(struct kc *k, struct kafka_route *group, struct described_group *ret, struct progress **v,
			    uint32_t *n)
{
	struct str id = str_of(group->key);
	struct streams_group_describe_request request = { .group_ids = &id, .group_ids_n = 1 };
	struct streams_group_describe_response response;
	int16_t code;

	if (kc_version(k, KAFKA_STREAMS_GROUP_DESCRIBE, 0) < 0)
		return kc_refused(group->key, KAFKA_GROUP_ID_NOT_FOUND, STR_NULL);
	int err = route_call(k, group, KAFKA_STREAMS_GROUP_DESCRIBE, 0, &request, &response, &code);

	/* Kafka lists the request, and refuses it, while its feature is off. */
	if (code == KAFKA_UNSUPPORTED_VERSION)
		code = KAFKA_GROUP_ID_NOT_FOUND;
	if (code)
		return kc_refused(group->key, code, STR_NULL);
	if (err != OK || response.groups_n != 1)
		return kc_fail(k, "cannot describe the group", err != OK ? err : E_BAD);
	const struct streams_group_describe_response_described_group *g = response.groups;

	ret->classic = (struct describe_groups_response_described_group){
		.group_state = g->group_state,
		.members_n = g->members_n,
		.members = arena_array(kc_arena(k), (size_t)g->members_n + 1, sizeof *ret->classic.members),
	};
	if (!ret->classic.members)
		return kc_fail(k, "cannot describe the group", E_LIMIT);
	ret->tasks = json_array();
	for (int32_t i = 0; i < g->members_n; i++) {
		ret->classic.members[i].member_id = g->members[i].member_id;
		ret->classic.members[i].client_host = g->members[i].client_host;
		add_active_tasks(g->topology, &g->members[i], v, n);
		json_array_append_new(ret->tasks, describe_tasks(&g->members[i]));
	}
	return CLI_OK;
}

static void tasks_cell(struct cli_table *table, const json_t *names)
{
	struct buf list;

	buf_init(&list, SIZE_MAX);
	for (size_t i = 0; i < json_array_size(names); i++) {
		if (i > 0)
			buf_u8(&list, ',');
		buf_put(&list, json_string_value(json_array_get(names, i)),
			json_string_length(json_array_get(names, i)));
	}
	if (list.len == 0)
		buf_u8(&list, '-');
	cli_table_cell(table, "%.*s", (int)list.len, (const char *)list.p);
	buf_release(&list);
}

void groups_print_tasks(const json_t *group)
{
	const json_t *tasks = json_object_get(group, "tasks");

	if (json_array_size(tasks) == 0)
		return;
	struct cli_table *table = cli_table_new(
		5, (const char *const[]){ "GROUP", "PROCESS", "MEMBER", "ACTIVE-TASKS", "STANDBY-TASKS" });

	for (size_t i = 0; i < json_array_size(tasks); i++) {
		const json_t *member = json_array_get(tasks, i);

		cli_table_cell(table, "%s", json_string_value(json_object_get(group, "group")));
		cli_table_cell(table, "%s", json_string_value(json_object_get(member, "process")));
		cli_table_cell(table, "%s", json_string_value(json_object_get(member, "member")));
		tasks_cell(table, json_object_get(member, "active"));
		tasks_cell(table, json_object_get(member, "standby"));
	}
	putchar('\n');
	cli_table_print(table, stdout);
}

/* ---- share groups and consumer groups ---- */

static int describe_share(struct kc *k, struct kafka_route *group, struct described_group *described,
			  struct progress **v, uint32_t *n)
{
	struct str id = str_of(group->key);
	struct share_group_describe_request request = { .group_ids = &id, .group_ids_n = 1 };
	struct share_group_describe_response response;
	struct describe_groups_response_described_group *ret = &described->classic;
	int16_t code;

	if (kc_version(k, KAFKA_SHARE_GROUP_DESCRIBE, 1) < 0)
		return kc_refused(group->key, KAFKA_GROUP_ID_NOT_FOUND, STR_NULL);
	int err = route_call(k, group, KAFKA_SHARE_GROUP_DESCRIBE, 1, &request, &response, &code);

	if (code == KAFKA_GROUP_ID_NOT_FOUND || code == KAFKA_UNSUPPORTED_VERSION)
		return describe_streams(k, group, described, v, n);
	if (code)
		return kc_refused(group->key, code, STR_NULL);
	if (err != OK || response.groups_n != 1)
		return kc_fail(k, "cannot describe the group", err != OK ? err : E_BAD);
	const struct share_group_describe_response_described_group *g = response.groups;

	*ret = (struct describe_groups_response_described_group){
		.group_state = g->group_state, .protocol_type = STR("share"), .members_n = g->members_n,
		.members = arena_array(kc_arena(k), (size_t)g->members_n + 1, sizeof *ret->members),
	};
	if (!ret->members)
		return kc_fail(k, "cannot describe the group", E_LIMIT);
	for (int32_t i = 0; i < g->members_n; i++) {
		ret->members[i].member_id = g->members[i].member_id;
		ret->members[i].client_host = g->members[i].client_host;
		add_shared(&g->members[i], v, n);
	}
	return CLI_OK;
}

int groups_share_offsets(struct kc *k, struct kafka_route *group, struct progress **v, uint32_t *n)
{
	struct describe_share_group_offsets_request_describe_share_group_offsets_request_group all = {
		.group_id = str_of(group->key), .topics_n = -1,
	};
	struct describe_share_group_offsets_request request = { .groups = &all, .groups_n = 1 };
	struct describe_share_group_offsets_response response;
	int16_t code;
	int err = route_call(k, group, KAFKA_DESCRIBE_SHARE_GROUP_OFFSETS, 1, &request, &response, &code);

	if (code)
		return kc_refused("cannot look up the start offsets", code, STR_NULL);
	if (err != OK || response.groups_n != 1)
		return kc_fail(k, "cannot look up the start offsets", err != OK ? err : E_BAD);
	for (int32_t i = 0; i < response.groups->topics_n; i++) {
		const struct describe_share_group_offsets_response_describe_share_group_offsets_response_topic *t =
			&response.groups->topics[i];

		for (int32_t p = 0; p < t->partitions_n; p++) {
			struct progress *progress = groups_progress(v, n, t->topic_name,
								    t->partitions[p].partition_index);

			progress->offset = t->partitions[p].start_offset;
			progress->lag = t->partitions[p].lag;
		}
	}
	return CLI_OK;
}

int groups_request_consumer(struct kc *k, struct kafka_route *group, int16_t *ret_code,
			    const struct consumer_group_describe_response_described_group **ret)
{
	struct str id = str_of(group->key);
	struct consumer_group_describe_request request = { .group_ids = &id, .group_ids_n = 1 };
	struct consumer_group_describe_response response;
	int err = route_call(k, group, KAFKA_CONSUMER_GROUP_DESCRIBE, 1, &request, &response, ret_code);

	*ret = response.groups;
	return err == OK && *ret_code == 0 && response.groups_n != 1 ? E_BAD : err;
}

int groups_describe_consumer(struct kc *k, struct kafka_route *group, struct described_group *described,
			     struct progress **v, uint32_t *n)
{
	struct describe_groups_response_described_group *ret = &described->classic;
	const struct consumer_group_describe_response_described_group *g;
	int16_t code;

	if (kc_version(k, KAFKA_CONSUMER_GROUP_DESCRIBE, 0) < 0)
		return kc_refused(group->key, KAFKA_GROUP_ID_NOT_FOUND, STR_NULL);
	int err = groups_request_consumer(k, group, &code, &g);

	if (code == KAFKA_GROUP_ID_NOT_FOUND)
		return describe_share(k, group, described, v, n);
	if (code)
		return kc_refused(group->key, code, STR_NULL);
	if (err != OK)
		return kc_fail(k, "cannot describe the group", err);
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
