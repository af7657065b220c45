/* admin.c - a client that creates one topic, and then starts its producers and consumers. */
#include <stdio.h>

#include "client.h"
#include "tiers.h"

struct admin {
	struct client client;		/* first member */
	struct topic *topic;
	bool done;
};

const char *durability_name(enum part_durability durability)
{
	static const char *const names[] = { "replicated", "quorum", "all" };

	return names[durability];
}

static void send_create(struct client *c)
{
	const struct topic *t = ((struct admin *)c)->topic;
	char min_isr[12], segment_ms[12], retention_ms[12], delete_retention_ms[12];

	snprintf(min_isr, sizeof min_isr, "%d", t->min_isr);
	snprintf(segment_ms, sizeof segment_ms, "%d", t->segment_ms > 0 ? t->segment_ms : INT32_MAX);
	snprintf(retention_ms, sizeof retention_ms, "%d", t->retention_ms);
	snprintf(delete_retention_ms, sizeof delete_retention_ms, "%d", t->delete_retention_ms);
	struct create_topics_request_creatable_topic_config configs[] = {
		{ STR("durability"), str_of(durability_name(t->durability)) },
		{ STR("min.insync.replicas"), str_of(min_isr) },
		{ STR("segment.ms"), str_of(segment_ms) },
		{ STR("retention.ms"), str_of(retention_ms) },
		{ STR("cleanup.policy"), str_of(!t->compacted ? "delete" : t->deletes ? "compact,delete" : "compact") },
		{ STR("delete.retention.ms"), str_of(delete_retention_ms) },
		{ STR("min.cleanable.dirty.ratio"), STR("0.01") },
		{ STR("leader.replication.throttled.replicas"), STR("*") },
		{ STR("follower.replication.throttled.replicas"), STR("*") },
		{ STR_NULL, STR_NULL }, { STR_NULL, STR_NULL },	/* TIER_CONFIGS_MAX */
	};
	int32_t own = (int32_t)(sizeof configs / sizeof configs[0]) - TIER_CONFIGS_MAX;
	struct create_topics_request_creatable_topic topic = {
		.name = str_of(t->name), .num_partitions = t->partitions,
		.replication_factor = (int16_t)t->replication_factor,
		.configs = configs, .configs_n = own + tiers_topic_configs(t, configs + own),
	};

	client_send(c, KAFKA_CREATE_TOPICS,
		    &(struct create_topics_request){ .topics = &topic, .topics_n = 1, .timeout_ms = 2000 });
}

static void on_created(struct client *c, int16_t key, const void *response)
{
	struct topic *t = ((struct admin *)c)->topic;
	int16_t error = ((const struct create_topics_response *)response)->topics[0].error_code;

	(void)key;
	bool exists = error == KAFKA_NONE || error == KAFKA_TOPIC_ALREADY_EXISTS;

	/* Too few brokers are up, or this one has not seen the deletion of the topic yet. */
	if (error == KAFKA_INVALID_REPLICATION_FACTOR || (exists && uuid_is_zero(&t->id))) {
		client_reconnect(c);
		return;
	}
	if (!exists) {
		client_retry(c, error);
		return;
	}
	trace(c->name, "the topic exists");
	t->created = ((struct admin *)c)->done = true;
	if (t == &world.topics[0] && world.commits_offsets)
		group_start();
	for (uint32_t i = 0; i < world.n_partitions; i++)
		if (world.partitions[i].topic == t)
			partition_start_clients(&world.partitions[i]);
}

static void on_ready(struct client *c)
{
	if (!((struct admin *)c)->done)
		send_create(c);
}

void admin_start(struct topic *t, uint64_t delay_us)
{
	static const struct client_calls calls = { .on_ready = on_ready, .on_response = on_created };
	struct admin *a = mem_alloc(sizeof *a);

	a->topic = t;
	a->client.calls = &calls;
	snprintf(a->client.name, sizeof a->client.name, "%s.admin", t->name);
	client_start(&a->client, delay_us);
}
