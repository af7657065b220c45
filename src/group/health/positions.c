/* positions.c - see positions.h. */
#include "group/health/positions.h"

#include "group/consumer_state.h"
#include "group/mirrored_offset.h"
#include "group/streams/state.h"

void positions_open(struct positions *all, struct group *g, const struct lag_watch *watch)
{
	*all = (struct positions){ .g = g, .watch = watch };
}

bool positions_next_topic(struct positions *all)
{
	struct group_port *port = all->g->s->port;
	struct smap_node *node = all->topic ? &all->topic->by_name : NULL;
	struct group_topic topic;

	while ((node = smap_each(&all->g->topics, node)) != NULL) {
		all->topic = SMAP_OF(node, struct gtopic, by_name);
		if (!port->topic_by_name(port, all->topic->name, &topic))
			continue;
		all->topic_id = topic.id;
		all->at = (struct omap_at){ 0 };
		return true;
	}
	return false;
}

static bool is_judged(const struct positions *all, const struct goffset *o)
{
	if (o->offset < 0 || o->leader_epoch == MIRRORED_OFFSET_EPOCH)
		return false;
	return uuid_is_zero(&o->topic_id) || uuid_eq(&o->topic_id, &all->topic_id);
}

bool positions_next(struct positions *all, struct position *ret)
{
	struct goffset *o;

	while ((o = omap_each(&all->topic->offsets, &all->at)) != NULL) {
		if (!is_judged(all, o))
			continue;
		*ret = (struct position){ .key = { all->topic_id, o->partition }, .offset = o };
		ret->ends = lag_watch_find(all->watch, &ret->key);
		ret->input = (struct lag_input){ .ends = ret->ends, .offset = o->offset,
						 .committed_ms = o->committed_ms, .now_ms = all->watch->now_ms,
						 .window_ms = all->watch->window_ms };
		return true;
	}
	return false;
}

static void add_owned(struct positions *all, const struct partition_set *set, int32_t owner)
{
	for (int32_t i = 0; i < set->n; i++)
		partition_set_add(&all->owned, (struct set_partition){ set->v[i].topic, set->v[i].partition, owner });
}

static void add_owned_tasks(struct positions *all, const struct task_set *set, int32_t owner)
{
	struct topology *t = all->g->streams->topology;

	if (!t)
		return;
	topology_resolve(t, all->g->s->port);
	for (int32_t i = 0; i < set->n && set->v[i].role == TASK_ACTIVE; i++) {
		const struct subtopology *sub = topology_find_subtopology(t, set->v[i].subtopology);

		for (int32_t k = 0; sub && k < sub->inputs.n; k++)
			partition_set_add(&all->owned,
					  (struct set_partition){ sub->inputs.v[k]->id, set->v[i].partition, owner });
	}
}

static void read_assignments(struct positions *all)
{
	const struct group *g = all->g;
	int32_t n = 0;

	all->owners = mem_alloc((group_member_count(g) + (size_t)1) * sizeof *all->owners);
	for (const struct consumer_member *m = NULL; g->consumer && (m = consumer_member_next(g, m)) != NULL; n++) {
		all->owners[n] = (struct position_owner){ m->metadata.client_id, m->metadata.client_host };
		add_owned(all, &m->current.assigned, n);
		add_owned(all, &m->current.revoking, n);
	}
	for (const struct streams_member *m = NULL; g->streams && (m = streams_member_next(g, m)) != NULL; n++) {
		all->owners[n] = (struct position_owner){ m->metadata.client_id, m->metadata.client_host };
		add_owned_tasks(all, &m->current.assigned, n);
		add_owned_tasks(all, &m->current.revoking, n);
	}
	/* During a rebalance the last assignment counts, so that a group which never ends one is found stuck. */
	for (const struct gmember *m = g->first; m && !g->consumer; m = m->next, n++) {
		all->owners[n] = (struct position_owner){ m->client_id, m->client_host };
		consumer_add_classic_assignment(m, n, &all->owned);
	}
	partition_set_sort(&all->owned);
}

/* Flink and others choose their partitions themselves, and commit without being members. */
static bool has_commits_from_outside(const struct positions *all, const struct goffset *o)
{
	return group_is_empty(all->g) && o->committed_ms >= all->g->state_ms &&
	       o->committed_ms > all->watch->wall_ms - all->watch->window_ms;
}

/* A job that has moved on to another topic still commits there. */
static bool is_deserted(const struct positions *all)
{
	int64_t recent_ms = all->watch->wall_ms - all->watch->window_ms / 2;

	if (!group_is_empty(all->g))
		return false;
	for (struct smap_node *node = NULL; (node = smap_each(&all->g->topics, node)) != NULL;) {
		const struct omap *offsets = &SMAP_OF(node, struct gtopic, by_name)->offsets;
		struct omap_at at = { 0 };

		for (const struct goffset *o; (o = omap_each(offsets, &at)) != NULL;)
			if (o->committed_ms > recent_ms)
				return false;
	}
	return true;
}

void positions_find_consumer(struct positions *all, struct position *position)
{
	const struct lag_progress *progress = position->offset->progress;

	if (!all->owners) {
		read_assignments(all);
		all->is_deserted = is_deserted(all);
	}
	const struct set_partition *owned =
		partition_set_find(&all->owned, &(struct set_partition){ all->topic_id, position->key.partition, 0 });

	position->owner = owned ? &all->owners[owned->epoch] : NULL;
	position->input.has_owner = owned != NULL;
	position->input.has_consumer = owned || has_commits_from_outside(all, position->offset);
	position->input.is_deserted = all->is_deserted;
	if (!all->is_deserted || !progress)
		return;
	position->input.has_failed = rebalances_end_in_failure(all->g, all->watch->window_ms);
	position->input.endings = rebalances_count_endings(all->g, progress->moved_ms);
}

void positions_close(struct positions *all)
{
	mem_free(all->owners);
	partition_set_release(&all->owned);
}
