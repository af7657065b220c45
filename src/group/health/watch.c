/* watch.c - see watch.h. */
#include "group/health/watch.h"

#include "group/health/findings.h"
#include "group/health/positions.h"

void lag_watch_init(struct lag_watch *watch, int64_t window_ms, uint64_t seed)
{
	watch->window_ms = window_ms;
	watch->probes_n = watch->urgent_probes_n = 0;
	smap_init(&watch->logs, seed);
}

void lag_watch_release(struct lag_watch *watch)
{
	lag_watch_begin_pass(watch);
	lag_watch_end_pass(watch);
	smap_release(&watch->logs);
}

static struct str key_text(const struct log_key *key)
{
	return (struct str){ (const char *)key, sizeof *key };
}

struct log_ends *lag_watch_find(const struct lag_watch *watch, const struct log_key *key)
{
	struct smap_node *node = smap_find(&watch->logs, key_text(key));

	return node ? SMAP_OF(node, struct log_ends, by_key) : NULL;
}

void lag_watch_begin_pass(struct lag_watch *watch)
{
	while (watch->probes_n > 0)
		text_drop(&watch->probes[--watch->probes_n].group);
	watch->urgent_probes_n = 0;
	for (struct smap_node *node = NULL; (node = smap_each(&watch->logs, node)) != NULL;) {
		struct log_ends *ends = SMAP_OF(node, struct log_ends, by_key);

		ends->is_used = ends->wants_bounds = ends->wants_bytes = ends->wants_transaction = false;
	}
}

void lag_watch_end_pass(struct lag_watch *watch)
{
	for (struct smap_node *node = smap_each(&watch->logs, NULL), *next; node; node = next) {
		struct log_ends *ends = SMAP_OF(node, struct log_ends, by_key);

		next = smap_each(&watch->logs, node);
		if (ends->is_used)
			continue;
		smap_del(&watch->logs, node);
		log_ends_release(ends);
		mem_free(ends);
	}
}

static void add_log(struct lag_watch *watch, const struct log_key *key)
{
	if (watch->logs.n >= LAG_LOGS_MAX)
		return;
	struct log_ends *ends = mem_alloc(sizeof *ends);

	log_ends_init(ends, key);
	ends->is_used = true;
	smap_add(&watch->logs, &ends->by_key, key_text(&ends->key));
}

/* Those of groups that merely lag must not keep one that may be stuck waiting. */
static void add_probe(struct lag_watch *watch, const struct group *g, const struct position *position)
{
	const struct lag_progress *progress = position->offset->progress;
	bool is_urgent = progress->held_for_ms >= watch->window_ms / 4;

	if ((is_urgent ? watch->urgent_probes_n : watch->probes_n - watch->urgent_probes_n) == LAG_PROBES_MAX)
		return;
	watch->urgent_probes_n += is_urgent;
	watch->probes[watch->probes_n++] = (struct lag_probe){
		.group = text_keep(g->id),
		.key = position->key,
		.committed = progress->offset,
		.from = progress->next,
		.reads_committed = progress->next<position->ends->stable,
						  .is_skipping = progress->next>
					   progress->offset,
	};
}

static bool add_progress(struct group_port *port, struct position *position)
{
	if (port->progress_n >= (position->input.has_consumer ? LAG_PROGRESS_MAX : LAG_PROGRESS_MAX / 2))
		return false;
	port->progress_n++;
	position->offset->progress = mem_alloc(sizeof *position->offset->progress);
	lag_progress_init(position->offset->progress, &position->input);
	return true;
}

static void follow_behind(struct lag_watch *watch, struct positions *all, struct position *position)
{
	struct log_ends *ends = position->ends;

	positions_find_consumer(all, position);
	if (!position->offset->progress && !add_progress(all->g->s->port, position))
		return;
	struct lag_progress *progress = position->offset->progress;

	lag_progress_update(progress, &position->input);
	ends->wants_bytes |= ends->retention_bytes > 0 && watch->now_ms - progress->behind_ms >= watch->window_ms / 2;
	ends->wants_transaction |= position->input.has_consumer && progress->next == ends->stable;
	if (lag_wants_probe(progress, &position->input))
		add_probe(watch, all->g, position);
}

/* Returns whether the group is behind. */
static bool follow_position(struct lag_watch *watch, struct positions *all, struct position *position)
{
	struct log_ends *ends = position->ends;

	if (!ends) {
		add_log(watch, &position->key);
		return false;
	}
	ends->is_used = true;
	if (ends->is_known && lag_is_behind(&position->input))
		follow_behind(watch, all, position);
	else if (ends->is_known)
		offset_forget_progress(all->g, position->offset);
	ends->wants_bounds |= position->offset->progress != NULL;
	return position->offset->progress != NULL;
}

uint32_t shard_watch(struct shard *s, struct lag_watch *watch, void (*on_suspect)(void *ctx, struct str group),
		     void *ctx)
{
	uint32_t work = s->groups.n;

	for (struct smap_node *node = NULL; (node = smap_each(&s->groups, node)) != NULL;) {
		struct group *g = SMAP_OF(node, struct group, by_id);
		bool is_suspect = rebalances_judge(g, watch->now_ms, watch->window_ms).rounds > 0;
		struct position position;
		struct positions all;

		is_suspect |= group_obstacle(g, watch).len >= 0;
		positions_open(&all, g, watch);
		while (positions_next_topic(&all))
			for (; positions_next(&all, &position); work++)
				is_suspect |= follow_position(watch, &all, &position);
		positions_close(&all);
		if (is_suspect)
			on_suspect(ctx, g->id);
	}
	return work;
}

void shard_probed(struct shard *s, const struct lag_watch *watch, const struct lag_probe *probe,
		  const struct lag_probe_result *result)
{
	const struct group *g = group_find(s, probe->group);
	struct group_topic topic;

	if (!g || !s->port->topic_by_id(s->port, &probe->key.topic, &topic))
		return;
	struct smap_node *node = smap_find(&g->topics, topic.name);

	if (!node)
		return;
	struct goffset *o = omap_find(&SMAP_OF(node, struct gtopic, by_name)->offsets, probe->key.partition);

	if (o && o->progress && o->progress->offset == probe->committed)
		lag_progress_probed(o->progress, result, watch->now_ms);
}
