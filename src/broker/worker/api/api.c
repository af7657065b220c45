/* api.c - see api.h. */
#include "broker/worker/api/api.h"

#include <stdatomic.h>

#include "base/assert.h"
#include "broker/purpose.h"
#include "broker/worker/api/fetch_session.h"
#include "broker/worker/api/guard.h"
#include "broker/worker/floor.h"
#include "broker/worker/relay.h"
#include "broker/worker/share_session.h"
#include "broker/worker/throttle.h"
#include "broker/worker/worker.h"
#include "part/recovery/doubt.h"
#include "part/role.h"
#include "wire/health_gen.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

static void (*handler(int16_t key))(struct req *q)
{
	switch (key) {
	case API_KEY_PRODUCE: return api_produce;
	case API_KEY_FETCH: return api_fetch;
	case API_KEY_LIST_OFFSETS: return api_list_offsets;
	case API_KEY_METADATA: return api_metadata;
	case API_KEY_API_VERSIONS: return api_versions;
	case API_KEY_OFFSET_FOR_LEADER_EPOCH: return api_offset_for_leader_epoch;
	case API_KEY_DELETE_RECORDS: return api_delete_records;
	case API_KEY_DESCRIBE_LOG_DIRS: return api_describe_log_dirs;
	case API_KEY_DESCRIBE_CLUSTER: return api_describe_cluster;
	case API_KEY_DESCRIBE_PRODUCERS: return api_describe_producers;
	case KAFKA_ALTER_REPLICA_LOG_DIRS: return api_alter_replica_log_dirs;
	case API_KEY_DESCRIBE_TOPIC_PARTITIONS: return api_describe_topic_partitions;
	case KAFKA_DESCRIBE_TRAFFIC: return api_describe_traffic;
	case KAFKA_SASL_HANDSHAKE: return api_sasl_handshake;
	case KAFKA_SASL_AUTHENTICATE: return api_sasl_authenticate;
	case KAFKA_DESCRIBE_ACLS:
	case KAFKA_DESCRIBE_USER_SCRAM_CREDENTIALS:
	case KAFKA_DESCRIBE_CLIENT_QUOTAS: return api_describe_security;
	default: return NULL;
	}
}

static enum counter counter_of(int16_t key)
{
	switch (key) {
	case API_KEY_PRODUCE: return COUNT_REQ_PRODUCE;
	case API_KEY_FETCH: return COUNT_REQ_FETCH;
	case API_KEY_LIST_OFFSETS: return COUNT_REQ_LIST_OFFSETS;
	case API_KEY_METADATA: return COUNT_REQ_METADATA;
	case API_KEY_API_VERSIONS: return COUNT_REQ_API_VERSIONS;
	default: return COUNT_REQ_OTHER;
	}
}

bool api_serves(const struct kafka_api *api, int16_t version)
{
	if (version < api->min || version > api->max)
		return false;
	switch (api->served_by) {
	case API_WORKER: return handler(api->key) != NULL;
	case API_AGENT:
	case API_MIRROR:
	case API_TIER:
	case API_REGISTRY:
	case API_GROUPS: return true;
	case API_NONE: return false;
	}
	return false;
}

bool api_broker_is_isolated(struct worker *w)
{
	return atomic_load_explicit(bell_word(w->env->bells, BELL_ISOLATED), memory_order_relaxed) != 0;
}

/* False: the response says nothing about the cluster. Fetch and Produce decide for themselves. */
static bool may_be_stale(const struct kafka_api *api)
{
	switch (api->key) {
	case KAFKA_API_VERSIONS:
	case KAFKA_SASL_HANDSHAKE:
	case KAFKA_SASL_AUTHENTICATE:
	case KAFKA_FETCH:
	case KAFKA_PRODUCE:
	case KAFKA_DESCRIBE_PROBLEMS:
	case KAFKA_DESCRIBE_TRAFFIC:
	case KAFKA_DESCRIBE_QUORUM:
	case KAFKA_DESCRIBE_LOG_DIRS:
		return false;
	default:
		return true;
	}
}

/* Any client can choose the client id of a probe. */
static bool is_probe(const struct req *q)
{
	return str_is(q->client_id, purpose_client_id(PURPOSE_PROBE)) && session_is_broker(q);
}

static void route_to_registry(struct req *q)
{
	const struct call_registry_response refusal = { .error_code = KAFKA_UNSUPPORTED_VERSION };

	if (q->w->registry)
		relay_request(q->w->registry, q);
	else
		req_answer(q, &wire_call_registry_response, &refusal);
}

static void route(struct req *q)
{
	struct worker *w = q->w;

	switch (q->api->served_by) {
	case API_WORKER:
		handler(q->api->key)(q);
		break;
	case API_AGENT:
		relay_request(relay_names_transaction(q) ? w->groups : w->agent, q);
		break;
	case API_GROUPS:
		if (q->api->key == KAFKA_SHARE_FETCH)
			share_session_begin_fetch(q);
		relay_request(w->groups, q);
		break;
	case API_MIRROR:
		relay_request(w->mirror, q);
		break;
	case API_TIER:
		relay_request(w->backup, q);
		break;
	case API_REGISTRY:
		route_to_registry(q);
		break;
	case API_NONE:
		req_close(q);
		break;
	}
}

void api_serve(struct req *q)
{
	struct worker *w = q->w;
	struct throttle_timer timer = throttle_begin(q);

	audit_begin(q);
	if (guard_request(q) && !api_refuse_if_disabled(q) && !stale_client_intercept(q)) {
		audit_streams_heartbeat(q);
		route(q);
	}
	throttle_end(w, timer);
}

void api_dispatch(struct req *q)
{
	struct worker *w = q->w;

	count_add(w, counter_of(q->api->key), 1);
	if (q->api->key < TALLY_API_KEYS)
		tally_add(w->counters, TALLY_REQUESTS + q->api->key, 1);
	if (!session_permits(q) || (api_broker_is_isolated(w) && may_be_stale(q->api) && !is_probe(q))) {
		req_close(q);
		return;
	}
	traffic_begin_request(q);
	if (!throttle_hold(q))
		api_serve(q);
}

void api_conn_gone(struct conn *c)
{
	fetch_sessions_conn_gone(c->w->sessions, c);
	share_session_conn_gone(c);
	stale_client_conn_gone(c);
}

int16_t api_part_error(struct worker *w, uint32_t slot, int err)
{
	switch (err) {
	case OK:
		return KAFKA_NONE;
	case E_NOENT:
		return part_slot_state(w->env->table, slot) == PART_OFFLINE ?
		       KAFKA_KAFKA_STORAGE_ERROR : KAFKA_NOT_LEADER_OR_FOLLOWER;
	case E_FENCED:
		return KAFKA_NOT_LEADER_OR_FOLLOWER;
	case E_RANGE:
		return KAFKA_OFFSET_OUT_OF_RANGE;
	default:
		return KAFKA_KAFKA_STORAGE_ERROR;
	}
}

static bool in(const int32_t *v, int32_t n, int32_t id)
{
	for (int32_t i = 0; i < n; i++)
		if (v[i] == id)
			return true;
	return false;
}

/* The image names this broker as the leader, but the agent could not tell the replica yet. */
static bool awaits_role(struct worker *w, const struct image_part *p)
{
	struct part_table *table = w->env->table;

	if (part_get_role(table, p->slot).kind != PART_FOLLOWER && !part_doubt_awaits_role(table, p->slot))
		return false;
	return part_slot_state(table, p->slot) != PART_OFFLINE;
}

void api_find(struct worker *w, struct str name, const struct uuid *id, int32_t partition,
	      int32_t epoch, struct api_place *ret)
{
	bool by_id = id && !uuid_is_zero(id);

	*ret = (struct api_place){ .error = by_id ? KAFKA_UNKNOWN_TOPIC_ID :
					    KAFKA_UNKNOWN_TOPIC_OR_PARTITION };
	if (!w->im)
		return;
	if (by_id ? !image_topic_by_id(w->im, id, &ret->topic) :
		    !image_topic_by_name(w->im, name, &ret->topic))
		return;
	api_find_partition(w, partition, epoch, ret);
}

void api_find_partition(struct worker *w, int32_t partition, int32_t epoch, struct api_place *place)
{
	place->known = image_part(w->im, &place->topic, partition, &place->part);
	if (!place->known) {
		place->error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
		return;
	}
	int32_t self = w->env->node_id;
	if (!in(place->part.replicas, place->part.replicas_n, self))
		place->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
	else if (epoch != -1 && epoch < place->part.leader_epoch)
		place->error = KAFKA_FENCED_LEADER_EPOCH;
	else if (epoch != -1 && epoch > place->part.leader_epoch)
		place->error = KAFKA_UNKNOWN_LEADER_EPOCH;
	else if (place->part.leader != self || place->part.slot == PART_SLOT_NONE || awaits_role(w, &place->part))
		place->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
	else
		place->error = KAFKA_NONE;
	if (place->error == KAFKA_NONE && place->part.offset_floor > 0)
		floor_try(w, &place->topic, &place->part);
}

bool api_endpoint(struct req *q, const struct image_broker *b, struct image_endpoint *ret)
{
	struct role_env *env = q->w->env;

	return q->conn && image_endpoint(q->w->im, b, str_of(env->listeners[q->conn->listener].name), ret);
}
