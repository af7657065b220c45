/* observations.c - see observations.h. */
#include "group/health/observations.h"

#include "group/group.h"

#define KEY_OF(value) ((struct str){ (const char *)&(value), sizeof(value) })

struct observed_topic *observed_topic_find(const struct group *g, const struct uuid *id)
{
	struct smap_node *node = g->observations ? smap_find(&g->observations->topics, KEY_OF(*id)) : NULL;

	return node ? SMAP_OF(node, struct observed_topic, by_id) : NULL;
}

struct observed_partition *observed_partition_find(const struct observed_topic *topic, int32_t index)
{
	struct smap_node *node = topic && topic->partitions.n > 0 ? smap_find(&topic->partitions, KEY_OF(index)) : NULL;

	return node ? SMAP_OF(node, struct observed_partition, by_index) : NULL;
}

struct observed_topic *observed_topic_add(struct group *g, const struct uuid *id, int32_t partitions, bool has_consumer)
{
	struct group_port *port = g->s->port;

	if (port->observed_topics_n >= (has_consumer ? OBSERVED_TOPICS_MAX : OBSERVED_TOPICS_MAX / 2))
		return NULL;
	if (!g->observations) {
		g->observations = mem_alloc(sizeof *g->observations);
		smap_init(&g->observations->topics, g->topics.seed);
	}
	struct observed_topic *topic = mem_alloc(sizeof *topic);

	topic->id = *id;
	topic->first_partitions = partitions;
	smap_init(&topic->partitions, g->topics.seed);
	smap_add(&g->observations->topics, &topic->by_id, KEY_OF(topic->id));
	port->observed_topics_n++;
	return topic;
}

struct observed_partition *observed_partition_add(struct group *g, struct observed_topic *topic, int32_t index,
						  bool has_consumer)
{
	struct group_port *port = g->s->port;

	if (port->progress_n >= (has_consumer ? LAG_PROGRESS_MAX : LAG_PROGRESS_MAX / 2))
		return NULL;
	struct observed_partition *partition = mem_alloc(sizeof *partition);

	partition->index = index;
	smap_add(&topic->partitions, &partition->by_index, KEY_OF(partition->index));
	port->progress_n++;
	return partition;
}

static void sweep_partitions(struct group_port *port, struct observed_topic *topic)
{
	for (struct smap_node *node = smap_each(&topic->partitions, NULL), *next; node; node = next) {
		struct observed_partition *partition = SMAP_OF(node, struct observed_partition, by_index);

		next = smap_each(&topic->partitions, node);
		if (partition->is_seen) {
			partition->is_seen = false;
			continue;
		}
		smap_del(&topic->partitions, node);
		mem_free(partition);
		port->progress_n--;
	}
}

void observations_sweep(struct group *g)
{
	if (!g->observations)
		return;
	struct smap *topics = &g->observations->topics;

	for (struct smap_node *node = smap_each(topics, NULL), *next; node; node = next) {
		struct observed_topic *topic = SMAP_OF(node, struct observed_topic, by_id);

		next = smap_each(topics, node);
		sweep_partitions(g->s->port, topic);
		if (topic->is_seen) {
			topic->is_seen = false;
			continue;
		}
		smap_del(topics, node);
		smap_release(&topic->partitions);
		mem_free(topic);
		g->s->port->observed_topics_n--;
	}
}

void observations_free(struct group *g)
{
	if (!g->observations)
		return;
	observations_sweep(g);		/* nothing is seen between passes */
	smap_release(&g->observations->topics);
	mem_free(g->observations);
	g->observations = NULL;
}
