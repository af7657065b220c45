/* admin.c - a client that creates one topic, and then starts its producers and consumers. */
#include <stdio.h>

#include "client.h"

struct admin {
	struct client client;		/* first member */
	struct topic *topic;
};

static void send_create(struct client *c)
{
	static const char *const durabilities[] = { "replicated", "quorum", "all" };
	const struct topic *t = ((struct admin *)c)->topic;
	char min_isr[12], segment_ms[12], retention_ms[12];

	snprintf(min_isr, sizeof min_isr, "%d", t->min_isr);
	snprintf(segment_ms, sizeof segment_ms, "%d", t->segment_ms > 0 ? t->segment_ms : INT32_MAX);
	snprintf(retention_ms, sizeof retention_ms, "%d", t->retention_ms);
	struct create_topics_request_creatable_topic_config configs[] = {
		{ STR("durability"), str_of(durabilities[t->durability]) },
		{ STR("min.insync.replicas"), str_of(min_isr) },
		{ STR("segment.ms"), str_of(segment_ms) },
		{ STR("retention.ms"), str_of(retention_ms) },
	};
	struct create_topics_request_creatable_topic topic = {
		.name = str_of(t->name), .num_partitions = t->partitions,
		.replication_factor = (int16_t)t->replication_factor,
		.configs = configs, .configs_n = sizeof configs / sizeof configs[0],
	};

	client_send(c, KAFKA_CREATE_TOPICS,
		    &(struct create_topics_request){ .topics = &topic, .topics_n = 1, .timeout_ms = 2000 });
}

static void on_created(struct client *c, int16_t key, const void *response)
{
	struct topic *t = ((struct admin *)c)->topic;
	int16_t error = ((const struct create_topics_response *)response)->topics[0].error_code;

	(void)key;
	if (error == KAFKA_INVALID_REPLICATION_FACTOR) {	/* too few brokers are up */
		client_reconnect(c);
		return;
	}
	if (error != KAFKA_NONE && error != KAFKA_TOPIC_ALREADY_EXISTS) {
		client_retry(c, error);
		return;
	}
	trace(c->name, "the topic exists");
	t->created = true;
	if (t == &world.topics[0] && world.commits_offsets)
		group_start();
	for (uint32_t i = 0; i < world.n_partitions; i++)
		if (world.partitions[i].topic == t) {
			(t->transactional ? transactions_start : producers_start)(&world.partitions[i]);
			consumers_start(&world.partitions[i]);
		}
}

static void on_ready(struct client *c)
{
	if (!((struct admin *)c)->topic->created)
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
