/* kafka_leaders.c - the leaders of partitions, as Metadata last reported them. See kafka_cluster.h. */
#include "client/kafka_cluster_in.h"

#include "base/search.h"
#include "base/vector.h"

struct topic_leaders {
	char *name;
	int32_t name_len;
	int32_t *nodes;			/* by partition */
	int32_t partitions_n;
};

static int compare_name(const struct topic_leaders *topic, struct str name)
{
	if (topic->name_len != name.len)
		return topic->name_len < name.len ? -1 : 1;
	return name.len > 0 ? memcmp(topic->name, name.p, (size_t)name.len) : 0;
}

/* *ret_at: where the topic is, or belongs. */
static bool find_topic(const struct kafka_leaders *leaders, struct str name, size_t *ret_at)
{
	size_t at = lower_bound(i, leaders->n, compare_name(&leaders->topics[i], name) < 0);

	*ret_at = at;
	return at < leaders->n && compare_name(&leaders->topics[at], name) == 0;
}

static void insert_topic(struct kafka_leaders *leaders, size_t at, struct str name)
{
	vector_make_room(leaders->topics, leaders->n, leaders->capacity);
	memmove(&leaders->topics[at + 1], &leaders->topics[at], (leaders->n++ - at) * sizeof *leaders->topics);
	leaders->topics[at] = (struct topic_leaders){ mem_strdup(name.p, (size_t)name.len), name.len, NULL, 0 };
}

static void remove_topic(struct kafka_leaders *leaders, size_t at)
{
	mem_free(leaders->topics[at].name);
	mem_free(leaders->topics[at].nodes);
	memmove(&leaders->topics[at], &leaders->topics[at + 1], (--leaders->n - at) * sizeof *leaders->topics);
}

static void set_nodes(struct topic_leaders *topic, const struct metadata_response_metadata_response_topic *from)
{
	topic->partitions_n = from->partitions_n;
	vector_resize(topic->nodes, from->partitions_n);
	for (int32_t i = 0; i < from->partitions_n; i++)
		topic->nodes[i] = KAFKA_NO_NODE;
	for (int32_t i = 0; i < from->partitions_n; i++) {
		int32_t index = from->partitions[i].partition_index;

		if (index >= 0 && index < from->partitions_n && from->partitions[i].leader_id >= 0)
			topic->nodes[index] = from->partitions[i].leader_id;
	}
}

void kafka_leaders_update(struct kafka_leaders *leaders, const struct metadata_response *metadata)
{
	for (int32_t i = 0; i < metadata->topics_n; i++) {
		const struct metadata_response_metadata_response_topic *topic = &metadata->topics[i];
		bool exists = topic->name.len > 0 && topic->error_code == 0 && topic->partitions_n > 0;
		size_t at;
		bool is_known = find_topic(leaders, topic->name, &at);

		if (exists && !is_known)
			insert_topic(leaders, at, topic->name);
		if (exists)
			set_nodes(&leaders->topics[at], topic);
		else if (is_known)
			remove_topic(leaders, at);
	}
}

void kafka_leaders_release(struct kafka_leaders *leaders)
{
	while (leaders->n > 0)
		remove_topic(leaders, leaders->n - 1);
	mem_free(leaders->topics);
}

int32_t kafka_cluster_leader(const struct kafka_cluster *cluster, struct str topic, int32_t partition)
{
	size_t at;

	if (!find_topic(&cluster->leaders, topic, &at) || partition < 0 ||
	    partition >= cluster->leaders.topics[at].partitions_n)
		return KAFKA_NO_NODE;
	return cluster->leaders.topics[at].nodes[partition];
}
