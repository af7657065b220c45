/* describe.c - StreamsGroupDescribe; see streams.h. */
#include "group/streams/state.h"
#include "wire/kafka_error.h"

typedef struct streams_group_describe_response_described_group described_group;
typedef struct streams_group_describe_response_member described_member;
typedef struct streams_group_describe_response_subtopology described_subtopology;
typedef struct streams_group_describe_response_topic_info described_topic;
typedef struct streams_group_describe_response_task_ids described_tasks;
typedef struct streams_group_describe_response_task_offset described_offset;
typedef struct streams_group_describe_response_key_value described_pair;

struct describer {
	const struct topology *topology;
	struct arena *arena;
	bool is_full;			/* the arena was, and the result is not to be used */
};

static void *allocate(struct describer *d, int64_t n, size_t size)
{
	void *v = arena_array(d->arena, (size_t)n + 1, size);

	d->is_full |= !v;
	return v;
}

/* ---- the topology ---- */

static described_topic *describe_topics(struct describer *d, const stored_topic_info *infos, int32_t n)
{
	described_topic *v = allocate(d, n, sizeof *v);

	for (int32_t i = 0; v && i < n; i++) {
		const stored_topic_info *info = &infos[i];
		described_pair *configs = allocate(d, info->topic_configs_n, sizeof *configs);

		v[i] = (described_topic){ info->name, info->partitions, info->replication_factor, configs,
					  info->topic_configs_n };
		if (d->topology->status == STREAMS_READY)
			v[i].partitions = topology_find_topic(d->topology, info->name)->existing;
		for (int32_t k = 0; configs && k < info->topic_configs_n; k++)
			configs[k] = (described_pair){ info->topic_configs[k].key, info->topic_configs[k].value };
	}
	return v;
}

static struct streams_group_describe_response_topology *describe_topology(struct describer *d)
{
	const stored_topology *stored = &d->topology->stored;
	struct streams_group_describe_response_topology *topology = allocate(d, 0, sizeof *topology);
	described_subtopology *v = allocate(d, stored->subtopologies_n, sizeof *v);

	if (d->is_full)
		return NULL;
	for (int32_t i = 0; i < stored->subtopologies_n; i++) {
		const stored_subtopology *sub = &stored->subtopologies[i];

		v[i] = (described_subtopology){
			.subtopology_id = sub->subtopology_id,
			.source_topics = sub->source_topics,
			.source_topics_n = sub->source_topics_n,
			.repartition_sink_topics = sub->repartition_sink_topics,
			.repartition_sink_topics_n = sub->repartition_sink_topics_n,
			.state_changelog_topics_n = sub->state_changelog_topics_n,
			.repartition_source_topics_n = sub->repartition_source_topics_n,
		};
		v[i].state_changelog_topics =
			describe_topics(d, sub->state_changelog_topics, sub->state_changelog_topics_n);
		v[i].repartition_source_topics =
			describe_topics(d, sub->repartition_source_topics, sub->repartition_source_topics_n);
	}
	*topology = (struct streams_group_describe_response_topology){ stored->epoch, v, stored->subtopologies_n };
	return topology;
}

/* ---- members ---- */

static described_tasks *describe_tasks(struct describer *d, const struct task_set *set, enum task_role role,
				       int32_t *ret_n)
{
	const struct task_run *runs = task_set_runs(set, role, d->arena, ret_n);
	described_tasks *v = allocate(d, *ret_n, sizeof *v);

	d->is_full |= !runs;
	for (int32_t i = 0; !d->is_full && i < *ret_n; i++)
		v[i] = (described_tasks){ runs[i].subtopology, runs[i].partitions, runs[i].n };
	return v;
}

static struct streams_group_describe_response_assignment describe_assignment(struct describer *d,
									     const struct task_set *set)
{
	struct streams_group_describe_response_assignment a = { 0 };

	a.active_tasks = describe_tasks(d, set, TASK_ACTIVE, &a.active_tasks_n);
	a.standby_tasks = describe_tasks(d, set, TASK_STANDBY, &a.standby_tasks_n);
	return a;
}

static described_offset *describe_offsets(struct describer *d, const struct task_offsets *offsets)
{
	described_offset *v = allocate(d, offsets->n, sizeof *v);

	for (int32_t i = 0; v && d->topology && i < offsets->n; i++) {
		const struct task_offset *o = &offsets->v[i];

		v[i] = (described_offset){ d->topology->stored.subtopologies[o->subtopology].subtopology_id,
					   o->partition, o->offset };
	}
	return v;
}

static described_member describe_member(struct describer *d, const struct streams_member *m)
{
	const streams_metadata *v = &m->metadata;
	described_member member = {
		.member_id = m->id,
		.member_epoch = m->current.epoch,
		.instance_id = v->instance_id,
		.rack_id = v->rack_id,
		.client_id = v->client_id,
		.client_host = v->client_host,
		.topology_epoch = v->topology_epoch,
		.process_id = v->process_id,
		.client_tags_n = v->client_tags_n,
		.task_offsets_n = m->offsets.n,
		.task_end_offsets_n = m->end_offsets.n,
	};

	member.client_tags = allocate(d, v->client_tags_n, sizeof *member.client_tags);
	for (int32_t i = 0; member.client_tags && i < v->client_tags_n; i++)
		member.client_tags[i] = (described_pair){ v->client_tags[i].key, v->client_tags[i].value };
	if (v->user_endpoint)
		member.user_endpoint = allocate(d, 0, sizeof *member.user_endpoint);
	if (member.user_endpoint) {
		member.user_endpoint->host = v->user_endpoint->host;
		member.user_endpoint->port = v->user_endpoint->port;
	}
	member.task_offsets = describe_offsets(d, &m->offsets);
	member.task_end_offsets = describe_offsets(d, &m->end_offsets);
	member.assignment = describe_assignment(d, &m->current.assigned);
	member.target_assignment = describe_assignment(d, &m->target);
	return member;
}

int shard_streams_describe(struct shard *s, struct str group, struct arena *arena, described_group *ret)
{
	const struct group *g = group_find(s, group);

	wire_init(&wire_streams_group_describe_response_described_group, ret);
	ret->group_id = group;
	if (group.len <= 0) {
		ret->error_code = KAFKA_INVALID_GROUP_ID;
		return OK;
	}
	if (!g || !g->streams) {
		ret->error_code = KAFKA_GROUP_ID_NOT_FOUND;
		ret->error_message = g ? STR("The group is not a streams group.") : STR("The group does not exist.");
		return OK;
	}
	struct streams_group *sg = g->streams;
	struct describer d = { sg->topology, arena, false };

	ret->group_state = str_of(streams_state_name(g));
	ret->group_epoch = sg->epoch;
	ret->assignment_epoch = sg->assignment_epoch;
	ret->assignor_name = STR("sticky");
	if (sg->topology) {
		topology_resolve(sg->topology, s->port);
		ret->topology = describe_topology(&d);
	}
	ret->members = allocate(&d, sg->members.n, sizeof *ret->members);
	for (const struct streams_member *m = NULL; !d.is_full && (m = streams_member_next(g, m)) != NULL;)
		ret->members[ret->members_n++] = describe_member(&d, m);
	return d.is_full ? E_LIMIT : OK;
}
