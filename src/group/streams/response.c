/* response.c - what a member is told in the response to its heartbeat; see state.h. */
#include <stdlib.h>

#include "base/search.h"
#include "group/health/wording.h"
#include "group/streams/state.h"

#define DETAIL_BYTES (2 * TOPOLOGY_MESSAGE_BYTES)

typedef struct streams_group_heartbeat_response heartbeat_response;
typedef struct streams_group_heartbeat_response_task_ids task_ids;
typedef struct streams_group_heartbeat_response_topic_partition topic_partitions;
typedef struct streams_group_heartbeat_response_endpoint_to_partitions endpoint_partitions;

struct builder {
	struct streams_member *m;
	struct group_call *c;
	heartbeat_response *response;
	bool is_full;			/* the arena was, and the response is not to be used */
};

static void *allocate(struct builder *b, int64_t n, size_t size)
{
	void *v = arena_array(b->c->arena, (size_t)n + 1, size);

	b->is_full |= !v;
	return v;
}

/* ---- tasks ---- */

static task_ids *list_tasks(struct builder *b, enum task_role role, int32_t *ret_n)
{
	const struct task_run *runs = task_set_runs(&b->m->current.assigned, role, b->c->arena, ret_n);
	task_ids *v = allocate(b, *ret_n, sizeof *v);

	b->is_full |= !runs;
	for (int32_t i = 0; !b->is_full && i < *ret_n; i++)
		v[i] = (task_ids){ runs[i].subtopology, runs[i].partitions, runs[i].n };
	return v;
}

/* ---- statuses ---- */

static struct text open_detail(struct builder *b)
{
	char *room = allocate(b, DETAIL_BYTES, 1);

	return text_open(room, room ? DETAIL_BYTES : 0);
}

static void add_status(struct builder *b, enum streams_status code, struct str detail)
{
	heartbeat_response *response = b->response;

	if (response->status)
		response->status[response->status_n++] =
			(struct streams_group_heartbeat_response_status){ (int8_t)code, detail };
}

static struct str text_of(const struct text *text)
{
	return (struct str){ text->p, (int32_t)text->len };
}

static struct create_topics_request_creatable_topic creatable(struct builder *b, const struct topology_topic *topic)
{
	const stored_topic_info *info = topology_internal_info(topic);
	struct create_topics_request_creatable_topic t = {
		.name = topic->name,
		.num_partitions = topic->wanted,
		.replication_factor = info->replication_factor,
		.configs = allocate(b, info->topic_configs_n, sizeof *t.configs),
		.configs_n = info->topic_configs_n,
	};

	if (t.replication_factor == 0)
		t.replication_factor = -1;	/* both mean the cluster's default */
	for (int32_t i = 0; t.configs && i < t.configs_n; i++) {
		t.configs[i].name = info->topic_configs[i].key;
		t.configs[i].value = info->topic_configs[i].value;
	}
	return t;
}

static void request_missing_topics(struct builder *b, const struct topology *t, struct text *detail)
{
	struct create_topics_request_creatable_topic *v = allocate(b, t->topics_n, sizeof *v);
	struct group_port *port = b->m->g->s->port;
	int32_t n = 0;

	for (int32_t i = 0; v && i < t->topics_n; i++)
		if (topology_internal_info(&t->topics[i]) && t->topics[i].existing == 0)
			v[n++] = creatable(b, &t->topics[i]);
	if (!b->is_full)
		port->create_topics(port, b->c, b->m->g->id, v, n, detail);
}

static void add_topology_status(struct builder *b)
{
	struct streams_group *sg = b->m->g->streams;
	const struct topology *t = sg->topology;

	text_drop(&sg->obstacle);
	if (t->status == STREAMS_READY) {
		sg->not_ready_ms = -1;
		return;
	}
	struct text detail = open_detail(b);

	text_add(&detail, t->detail);
	if (t->status == STREAMS_MISSING_INTERNAL_TOPICS)
		request_missing_topics(b, t, &detail);
	add_status(b, t->status, text_of(&detail));
	sg->obstacle = text_keep(text_of(&detail));
	if (sg->not_ready_ms < 0)
		sg->not_ready_ms = b->m->g->s->mono;
}

static void add_shutdown_status(struct builder *b, struct str member)
{
	struct text detail = open_detail(b);

	text_add(&detail, "Member ");
	wording_name(&detail, member);
	text_add(&detail, " had a fatal error, and has asked the entire application to shut down.");
	add_status(b, STREAMS_SHUTDOWN_APPLICATION, text_of(&detail));
}

static void add_tags_status(struct builder *b, struct str rack_tags)
{
	for (struct str key; streams_next_tag(&rack_tags, &key);) {
		if (streams_member_tag(b->m, key).len >= 0)
			continue;
		struct text detail = open_detail(b);

		text_add(&detail, "The group spreads its standby tasks by a client tag that this instance lacks. Set ");
		text_add(&detail, "client.tag.");
		wording_name(&detail, key);
		text_add(&detail, " in the application's settings.");
		add_status(b, STREAMS_MISSING_CLIENT_TAGS, text_of(&detail));
		return;
	}
}

static void add_statuses(struct builder *b)
{
	const struct group *g = b->m->g;
	const struct streams_group *sg = g->streams;

	b->response->status = allocate(b, STREAMS_STATUSES, sizeof *b->response->status);
	if (b->m->metadata.topology_epoch < sg->topology->stored.epoch)
		add_status(b, STREAMS_STALE_TOPOLOGY, STR("The member's topology epoch is behind the group's."));
	if (g->s->mono < sg->delay_until_ms)
		add_status(b, STREAMS_ASSIGNMENT_DELAYED,
			   STR("The first assignment waits for more members: streams.initial.rebalance.delay.ms."));
	add_topology_status(b);
	if (sg->shutdown_member.len >= 0)
		add_shutdown_status(b, sg->shutdown_member);
	if (b->c->version >= 1)		/* an earlier client fails on a status that it does not know */
		add_tags_status(b, sg->basis.rack_tags);
}

/* ---- endpoints, by which an instance finds the one that can answer an interactive query ---- */

/*
 * The client only compares this with what it had. A counter would start again at each new coordinator, and could meet
 * the old value of a client, which would then keep sending queries to the wrong instance.
 */
static int32_t endpoints_epoch(const struct streams_group *sg)
{
	if (sg->endpoints_hash == 0)
		return 0;
	return (int32_t)((sg->endpoints_hash + (uint64_t)sg->topology->hash) % INT32_MAX) + 1;
}

static topic_partitions *list_partitions(struct builder *b, const struct task_set *tasks, enum task_role role,
					 int32_t *ret_n)
{
	const struct topology *t = b->m->g->streams->topology;
	int32_t runs_n, inputs = 0;
	const struct task_run *runs = task_set_runs(tasks, role, b->c->arena, &runs_n);

	b->is_full |= !runs;
	if (!runs)
		return NULL;
	for (int32_t i = 0; i < runs_n; i++) {
		const struct subtopology *sub = topology_find_subtopology(t, runs[i].subtopology);

		if (sub)
			inputs += sub->inputs.n;
	}
	topic_partitions *v = allocate(b, inputs, sizeof *v);

	for (int32_t i = 0; v && i < runs_n; i++) {
		const struct subtopology *sub = topology_find_subtopology(t, runs[i].subtopology);

		for (int32_t k = 0; sub && k < sub->inputs.n; k++) {
			const struct topology_topic *input = sub->inputs.v[k];
			/* A narrower input has no partition for the last tasks. */
			int32_t n = lower_bound(at, runs[i].n, runs[i].partitions[at] < input->existing);

			if (n > 0)
				v[(*ret_n)++] = (topic_partitions){ input->name, runs[i].partitions, n };
		}
	}
	return v;
}

static int endpoint_order(const void *first, const void *second)
{
	const struct streams_member *a = *(const struct streams_member *const *)first;
	const struct streams_member *b = *(const struct streams_member *const *)second;
	int order = str_cmp(a->metadata.user_endpoint->host, b->metadata.user_endpoint->host);

	if (order != 0)
		return order;
	return a->metadata.user_endpoint->port - b->metadata.user_endpoint->port;
}

/* The threads of an instance share its endpoint, and get one entry together. */
static endpoint_partitions describe_endpoint(struct builder *b, const struct streams_member **members, int32_t n)
{
	const struct streams_group_member_metadata_value_endpoint *endpoint = members[0]->metadata.user_endpoint;
	endpoint_partitions entry = { .user_endpoint = { endpoint->host, endpoint->port } };
	struct task_set tasks = { 0 };

	for (int32_t i = 0; i < n; i++)
		for (int32_t k = 0; k < members[i]->current.assigned.n; k++)
			task_set_add(&tasks, members[i]->current.assigned.v[k]);
	task_set_sort(&tasks);
	entry.active_partitions = list_partitions(b, &tasks, TASK_ACTIVE, &entry.active_partitions_n);
	entry.standby_partitions = list_partitions(b, &tasks, TASK_STANDBY, &entry.standby_partitions_n);
	task_set_release(&tasks);
	return entry;
}

static void add_endpoints(struct builder *b)
{
	const struct group *g = b->m->g;
	const struct streams_member **members = allocate(b, g->streams->members.n, sizeof(struct streams_member *));
	endpoint_partitions *entries = allocate(b, g->streams->members.n, sizeof *entries);
	int32_t n = 0, entries_n = 0;

	if (b->is_full)
		return;
	for (const struct streams_member *m = NULL; (m = streams_member_next(g, m)) != NULL;)
		if (m->metadata.user_endpoint)
			members[n++] = m;
	qsort(members, (size_t)n, sizeof(struct streams_member *), endpoint_order);
	for (int32_t first = 0, end = 0; first < n; first = end) {
		while (end < n && endpoint_order(&members[first], &members[end]) == 0)
			end++;
		entries[entries_n++] = describe_endpoint(b, &members[first], end - first);
	}
	b->response->partitions_by_user_endpoint = entries;
	b->response->partitions_by_user_endpoint_n = entries_n;
}

bool streams_fill_response(struct streams_member *m, struct group_call *c, struct streams_heartbeat_op *op,
			   bool with_tasks)
{
	struct group_port *port = m->g->s->port;
	struct streams_settings settings = port->streams_settings(port, m->g->id);
	heartbeat_response *response = &op->response;
	struct builder b = { m, c, response, false };

	response->member_id = op->request->member_id;
	response->member_epoch = m->current.epoch;
	response->heartbeat_interval_ms = settings.heartbeat_ms;
	response->task_offset_interval_ms = settings.task_offset_interval_ms;
	response->acceptable_recovery_lag = settings.acceptable_lag;
	if (with_tasks) {
		response->active_tasks = list_tasks(&b, TASK_ACTIVE, &response->active_tasks_n);
		response->standby_tasks = list_tasks(&b, TASK_STANDBY, &response->standby_tasks_n);
		response->warmup_tasks_n = 0;
	}
	add_statuses(&b);
	response->endpoint_information_epoch = endpoints_epoch(m->g->streams);
	if (response->endpoint_information_epoch != op->request->endpoint_information_epoch)
		add_endpoints(&b);
	return !b.is_full;
}
