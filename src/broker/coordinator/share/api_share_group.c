/* api_share_group.c - the requests that a share group's coordinator serves, as operations of group/share.h. */
#include "broker/coordinator/api_group.h"
#include "group/share.h"
#include "wire/kafka_error.h"

/* ---- requests about several groups ---- */

static void describe_groups(struct greq *q)
{
	struct share_group_describe_request *m = q->msg;
	int32_t n = api_distinct(q, m->group_ids, m->group_ids_n);
	struct share_group_describe_response response = { .groups_n = n };

	response.groups = api_room(q, n, sizeof *response.groups);
	for (int32_t i = 0; !q->full && i < n; i++) {
		struct share_group_describe_response_described_group *g = &response.groups[i];

		wire_init(&wire_share_group_describe_response_described_group, g);
		g->group_id = m->group_ids[i];
		struct gshard *sh = groups_shard(q->p, g->group_id, &g->error_code);

		if (!sh)
			continue;
		groups_barrier(q, sh);
		q->full |= shard_share_describe(sh->s, g->group_id, &q->arena, g) != OK;
		if (m->include_authorized_operations && !g->error_code)
			g->authorized_operations = GROUP_OPERATIONS;
	}
	api_answer(q, &response);
}

static void describe_offsets(struct greq *q)
{
	const struct describe_share_group_offsets_request *m = q->msg;
	struct describe_share_group_offsets_response *response = api_room(q, 1, sizeof *response);

	if (!response) {
		groups_close(q);
		return;
	}
	response->groups = api_room(q, m->groups_n, sizeof *response->groups);
	for (int32_t i = 0; !q->full && i < m->groups_n; i++) {
		share_offsets_group *g = &response->groups[response->groups_n++];

		*g = (share_offsets_group){ .group_id = m->groups[i].group_id, .error_message = STR_NULL };
		struct gshard *sh = groups_shard(q->p, g->group_id, &g->error_code);

		if (!sh)
			continue;
		groups_barrier(q, sh);
		q->full |= shard_share_describe_offsets(sh->s, &m->groups[i], &q->arena, g) != OK;
	}
	if (q->full)
		groups_close(q);
	else if (q->version >= 1)
		share_lag_respond(q, response);
	else
		api_answer(q, response);
}

/* ---- requests about one group ---- */

static void fail_read(struct greq *q, int16_t error)
{
	const struct read_share_group_state_request *m = q->msg;
	struct read_share_group_state_response r = { .results = api_room(q, m->topics_n, sizeof *r.results) };

	for (; !q->full && r.results_n < m->topics_n; r.results_n++) {
		const struct read_share_group_state_request_read_state_data *t = &m->topics[r.results_n];
		struct read_share_group_state_response_partition_result *v = api_room(q, t->partitions_n, sizeof *v);

		for (int32_t i = 0; v && i < t->partitions_n; i++)
			v[i] = (struct read_share_group_state_response_partition_result){
				.partition = t->partitions[i].partition, .error_code = error,
				.error_message = STR_NULL };
		r.results[r.results_n] =
			(struct read_share_group_state_response_read_state_result){ t->topic_id, v, t->partitions_n };
	}
	api_answer(q, &r);
}

static void fail_write(struct greq *q, int16_t error)
{
	const struct write_share_group_state_request *m = q->msg;
	struct write_share_group_state_response r = { .results = api_room(q, m->topics_n, sizeof *r.results) };

	for (; !q->full && r.results_n < m->topics_n; r.results_n++) {
		const struct write_share_group_state_request_write_state_data *t = &m->topics[r.results_n];
		struct write_share_group_state_response_partition_result *v = api_room(q, t->partitions_n, sizeof *v);

		for (int32_t i = 0; v && i < t->partitions_n; i++)
			v[i] = (struct write_share_group_state_response_partition_result){
				t->partitions[i].partition, error, STR_NULL };
		r.results[r.results_n] =
			(struct write_share_group_state_response_write_state_result){ t->topic_id, v, t->partitions_n };
	}
	api_answer(q, &r);
}

void api_share_fail(struct greq *q, int16_t error)
{
	struct str message = error == KAFKA_NON_EMPTY_GROUP ? STR("The group has members. Stop them first.")
		: error == KAFKA_GROUP_ID_NOT_FOUND ? STR("There is no such share group.") : STR_NULL;

	switch (q->api->key) {
	case KAFKA_SHARE_GROUP_HEARTBEAT:
		api_answer(q, &(struct share_group_heartbeat_response){
			.error_code = error, .error_message = message, .member_id = STR_NULL });
		return;
	case KAFKA_ALTER_SHARE_GROUP_OFFSETS:
		api_answer(q, &(struct alter_share_group_offsets_response){ .error_code = error,
									    .error_message = message });
		return;
	case KAFKA_DELETE_SHARE_GROUP_OFFSETS:
		api_answer(q, &(struct delete_share_group_offsets_response){ .error_code = error,
									     .error_message = message });
		return;
	case KAFKA_READ_SHARE_GROUP_STATE:
		fail_read(q, error);
		return;
	case KAFKA_WRITE_SHARE_GROUP_STATE:
		fail_write(q, error);
		return;
	default:
		groups_close(q);
	}
}

void api_share_run(struct greq *q, struct shard *s)
{
	switch (q->api->key) {
	case KAFKA_SHARE_GROUP_HEARTBEAT:
		shard_share_heartbeat(s, &q->call.call, q->msg);
		return;
	case KAFKA_ALTER_SHARE_GROUP_OFFSETS:
		shard_share_alter_offsets(s, &q->call.call, q->msg);
		return;
	case KAFKA_DELETE_SHARE_GROUP_OFFSETS:
		shard_share_delete_offsets(s, &q->call.call, q->msg);
		return;
	case KAFKA_READ_SHARE_GROUP_STATE:
		shard_share_read_state(s, &q->call.call, q->msg);
		return;
	case KAFKA_WRITE_SHARE_GROUP_STATE:
		shard_share_write_state(s, &q->call.call, q->msg);
		return;
	default:
		groups_close(q);
	}
}

static void queue_for_group(struct greq *q, struct str group)
{
	int16_t error;
	struct gshard *sh = groups_shard(q->p, group, &error);

	q->group = group;
	if (sh)
		groups_run(sh, q);
	else if (!groups_wait_load(q->p, group, q))
		api_share_fail(q, error);
}

bool api_share_begin(struct greq *q)
{
	switch (q->api->key) {
	case KAFKA_SHARE_FETCH:
		api_share_fetch(q);
		return true;
	case KAFKA_SHARE_ACKNOWLEDGE:
		api_share_acknowledge(q);
		return true;
	case KAFKA_SHARE_GROUP_DESCRIBE:
		describe_groups(q);
		return true;
	case KAFKA_DESCRIBE_SHARE_GROUP_OFFSETS:
		describe_offsets(q);
		return true;
	case KAFKA_SHARE_GROUP_HEARTBEAT:
		queue_for_group(q, ((const struct share_group_heartbeat_request *)q->msg)->group_id);
		return true;
	case KAFKA_ALTER_SHARE_GROUP_OFFSETS:
		queue_for_group(q, ((const struct alter_share_group_offsets_request *)q->msg)->group_id);
		return true;
	case KAFKA_DELETE_SHARE_GROUP_OFFSETS:
		queue_for_group(q, ((const struct delete_share_group_offsets_request *)q->msg)->group_id);
		return true;
	case KAFKA_READ_SHARE_GROUP_STATE:
		queue_for_group(q, ((const struct read_share_group_state_request *)q->msg)->group_id);
		return true;
	case KAFKA_WRITE_SHARE_GROUP_STATE:
		queue_for_group(q, ((const struct write_share_group_state_request *)q->msg)->group_id);
		return true;
	default:
		return false;
	}
}
