/* stale_client.c - see stale_client.h. */
#include "broker/worker/stale_client.h"

#include <stdio.h>

#include "base/crc32c.h"
#include "base/strings.h"
#include "broker/problems.h"
#include "broker/worker/traffic/ledger.h"
#include "broker/worker/worker.h"
#include "wire/client_software.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/reflect.h"

#define CACHED_ID_MS 1200000		/* librdkafka's cache forgets a topic after 15 minutes */
#define RECOVERY_US 5000000		/* in which a client gets new metadata */
#define WARNING_MS 60000

bool stale_client_predates_exchange(const struct req *q, const struct image_topic *topic)
{
	return q->conn && topic->origin.exchanged_ms > q->conn->stale.began_stamp;
}

/* ---- commits, which are OffsetCommit and TxnOffsetCommit ---- */

static bool has_leader_epoch(struct reflect topic)
{
	struct reflect_array partitions = reflect_array(topic, "partitions");

	for (int32_t i = 0; i < partitions.n; i++) {
		struct reflect partition = reflect_at(partitions, i);

		if (reflect_has(partition, "committed_leader_epoch") &&
		    reflect_number(partition, "committed_leader_epoch") >= 0)
			return true;
	}
	return false;
}

/* An administrator's offsets are what somebody wants, and not how far a consumer has come. They always count. */
static bool is_from_consumer(const struct req *q, struct reflect topic)
{
	const struct stale_client *client = &q->conn->stale;

	if (client->was_member || client->has_positions)
		return true;
	return q->api->key == KAFKA_TXN_OFFSET_COMMIT || has_leader_epoch(topic);
}

static bool find_topic(const struct image *im, struct reflect topic, struct image_topic *ret)
{
	if (reflect_has(topic, "topic_id"))
		return image_topic_by_id(im, reflect_uuid(topic, "topic_id"), ret);
	return image_topic_by_name(im, reflect_str(topic, "name"), ret);
}

/*
 * Whether the epoch proves that a position is from the kept topic. Restored records have the restored topic's leader
 * epochs, so this can be told only while the kept topic's epochs are all below those.
 */
static bool is_epoch_of_kept_topic(const struct image *im, const struct image_topic *restored, int32_t partition,
				   int64_t epoch)
{
	struct image_topic kept;
	struct image_part part;

	if (!image_topic_by_id(im, &restored->origin.kept_id, &kept) || !image_part(im, &kept, partition, &part))
		return false;
	return epoch <= part.leader_epoch && part.leader_epoch < restored->origin.first_epoch;
}

static bool has_position_in_kept_topic(const struct req *q, const struct image_topic *restored,
				       struct reflect committed)
{
	struct reflect_array partitions = reflect_array(committed, "partitions");
	int64_t lowest_epoch = (q->conn->quirks & QUIRK_MEANS_EPOCH_ZERO) ? 0 : 1;

	for (int32_t i = 0; i < partitions.n; i++) {
		struct reflect partition = reflect_at(partitions, i);

		if (!reflect_has(partition, "committed_leader_epoch"))
			return false;
		int64_t epoch = reflect_number(partition, "committed_leader_epoch");
		int32_t index = (int32_t)reflect_number(partition, "partition_index");

		if (epoch >= lowest_epoch && is_epoch_of_kept_topic(q->w->im, restored, index, epoch))
			return true;
	}
	return false;
}

/* Returns Kafka's error code for one topic of a commit that names no member. */
static int16_t check_positions(const struct req *q, struct reflect committed)
{
	const struct stale_client *client = &q->conn->stale;
	struct image_topic topic;

	if (!find_topic(q->w->im, committed, &topic))
		return KAFKA_NONE;
	/* The commit could reach its coordinator after the exchange. Clients retry this error. */
	if (topic.is_closing)
		return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
	if (!origin_is_take_back(&topic.origin) || !is_from_consumer(q, committed))
		return KAFKA_NONE;
	/* The positions are those of the kept topic, so the group would skip records of the restored one. */
	if (topic.origin.restored_ms > client->positions_stamp)
		return KAFKA_UNKNOWN_MEMBER_ID;
	/* A member that the take-back has removed still has its old positions, even on a new connection. */
	if (client->was_member && !client->has_positions)
		return KAFKA_UNKNOWN_MEMBER_ID;
	/* Outside a group, only the leader epoch of a position shows that it is outdated. */
	if (has_position_in_kept_topic(q, &topic, committed))
		return KAFKA_UNKNOWN_MEMBER_ID;
	return KAFKA_NONE;
}

/* False: the arena is full. */
static bool add_refused_topic(struct req *q, struct reflect response, struct reflect committed, int16_t error)
{
	struct reflect_array partitions = reflect_array(committed, "partitions");
	struct reflect topic = reflect_append(response, "topics", &q->arena);
	const char *key = reflect_has(committed, "topic_id") ? "topic_id" : "name";

	if (!topic.type)
		return false;
	reflect_copy(topic, key, committed, key);
	for (int32_t i = 0; i < partitions.n; i++) {
		struct reflect partition = reflect_append(topic, "partitions", &q->arena);

		if (!partition.type)
			return false;
		reflect_copy(partition, "partition_index", reflect_at(partitions, i), "partition_index");
		reflect_set_number(partition, "error_code", error);
	}
	return true;
}

static void refuse_commit(struct req *q, struct reflect_array topics, int16_t error)
{
	const struct wire_type *type = q->api->response;
	void *response = arena_alloc(&q->arena, type->size);
	bool fits = response != NULL;

	if (fits)
		wire_init(type, response);
	for (int32_t i = 0; fits && i < topics.n; i++)
		fits = add_refused_topic(q, reflect_of(type, q->version, response), reflect_at(topics, i), error);
	if (fits)
		req_answer(q, type, response);
	else
		req_close(q);
}

static bool intercept_commit(struct req *q)
{
	const struct wire_type *type = q->api->request;
	void *request = arena_alloc(&q->arena, type->size);

	if (!request || wire_decode_some(type, q->version, q->body, q->body_len, &q->arena, request, NULL) != OK)
		return false;
	struct reflect commit = reflect_of(type, q->version, request);
	struct reflect_array topics = reflect_array(commit, "topics");

	/*
	 * A member's commit is left to the coordinator, which refuses it if the take-back has removed the member. The
	 * connection is marked, because aiokafka then commits again without a member id.
	 */
	if (reflect_has(commit, "member_id") && reflect_str(commit, "member_id").len > 0) {
		q->conn->stale.was_member = true;
		return false;
	}
	for (int32_t i = 0; i < topics.n; i++) {
		int16_t error = check_positions(q, reflect_at(topics, i));

		if (error != KAFKA_NONE) {
			refuse_commit(q, topics, error);
			return true;
		}
	}
	return false;
}

bool stale_client_intercept(struct req *q)
{
	struct stale_client *client = &q->conn->stale;
	const struct image_limits *limits = &q->w->limits;

	if (!q->w->im)
		return false;
	if (!client->has_begun) {
		client->has_begun = true;
		client->began_stamp = client->positions_stamp = limits->last_exchange_ms;
	}
	switch (q->api->key) {
	case KAFKA_HEARTBEAT:
		client->was_member = true;
		return false;
	case KAFKA_OFFSET_FETCH:
		client->positions_stamp = limits->last_exchange_ms;
		client->has_positions = client->has_positions || stuck_client_names_partitions(q);
		return false;
	case KAFKA_OFFSET_COMMIT:
	case KAFKA_TXN_OFFSET_COMMIT:
		/* A cluster that has never had a restore decodes no commit twice. */
		return limits->names_stamp != 0 && !q->conn->traffic.is_internal && intercept_commit(q);
	default:
		return false;
	}
}

/* ---- librdkafka's cache ---- */

static bool may_have_new_id(const struct req *q, const struct image_topic *topic)
{
	int64_t changed_ms = topic->origin.exchanged_ms > 0 ? topic->origin.exchanged_ms : topic->origin.restored_ms;

	if (topic_is_restoring(topic->mirror))
		return true;
	return changed_ms > 0 && cluster_now_ms(q->w->env) - changed_ms < CACHED_ID_MS;
}

/* An entry without an id replaces the cached one safely, and is replaced safely by the next response. */
bool stale_client_hide_id(const struct req *q, const struct image_topic *topic)
{
	if (!topic->is_closing && !may_have_new_id(q, topic))
		return false;
	if (!q->conn || !(q->conn->quirks & QUIRK_CRASHES_ON_NEW_TOPIC_ID))
		return false;
	/* This broker may lag behind one that has given the client the new id already. */
	if (topic->is_closing)
		return true;
	struct stale_client *client = &q->conn->stale;
	uint32_t sum = crc32c(crc32c(0, &topic->id, sizeof topic->id), topic->name.p, (size_t)topic->name.len) | 1;

	for (int i = 0; i < STALE_CLIENT_HIDDEN_IDS; i++)
		if (client->hidden_ids[i] == sum)
			return false;
	client->hidden_ids[client->hidden_ids_n++ % STALE_CLIENT_HIDDEN_IDS] = sum;
	return true;
}

/* ---- health ---- */

/* A number for the client, so that two clients of one topic are reported as two problems. */
static int32_t number_of(const struct conn *c)
{
	return c->traffic.client ? (int32_t)(c->traffic.client->key >> 33) : 0;
}

void stale_client_note_refusal(const struct req *q, const struct uuid *topic_id)
{
	struct conn *c = q->conn;
	char detail[PROBLEM_DETAIL_BYTES];
	struct image_topic topic;

	if (!q->w->im || !image_topic_by_id(q->w->im, topic_id, &topic) || topic.origin.exchanged_ms == 0)
		return;
	if (!uuid_eq(&c->stale.refused_topic, topic_id)) {
		c->stale.refused_topic = *topic_id;
		c->stale.refused_since_us = worker_now_us(q->w);
	}
	/* franz-go sends no second request, and does not recover. */
	if (worker_now_us(q->w) < c->stale.refused_since_us + RECOVERY_US && !(c->quirks & QUIRK_KEEPS_OLD_TOPIC_ID))
		return;
	struct str id = c->traffic.client ? ledger_name_str(&c->traffic.client->who.client_id) : STR("unknown");

	snprintf(detail, sizeof detail, "%.*s at %s (%s)", id.len < 150 ? (int)id.len : 150, id.p,
		 q->w->env->net->calls->peer(c->nc), c->software[0] ? c->software : "unknown software");
	hold_problem(q->w->env,
		     &(struct problem){ PROBLEM_CLIENT_ON_KEPT_TOPIC, topic.name, number_of(c), detail, WARNING_MS });
}

void stale_client_conn_gone(struct conn *c)
{
	struct image_topic topic;

	if (c->stale.refused_since_us > 0 && c->w->im && image_topic_by_id(c->w->im, &c->stale.refused_topic, &topic))
		withdraw_problem(c->w->env, PROBLEM_CLIENT_ON_KEPT_TOPIC, topic.name, number_of(c));
}
