/* api_share.c - ShareFetch and ShareAcknowledge: sessions, acknowledgements and responses; see share_leader.h. */
#include "base/array.h"
#include "broker/coordinator/api_group.h"
#include "broker/security.h"
#include "ipc/readers.h"
#include "wire/kafka_error.h"
#include "wire/reader_id.h"

#define OPEN_EPOCH 0
#define CLOSE_EPOCH (-1)
#define ACQUIRE_RECORD_LIMIT 1		/* ShareAcquireMode */
#define RESPONSE_BYTES_MAX (INT32_C(8) << 20)	/* or one batch */
#define FETCH_WAIT_MS_MAX 600000

typedef struct share_fetch_request_acknowledgement_batch ack_batch;
typedef struct share_fetch_request_fetch_partition requested_partition;

/* ---- responses ---- */

static void refuse(struct greq *q, int16_t error, const char *message)
{
	struct share_fetch_response fetch = { .error_code = error, .error_message = str_of(message) };
	struct share_acknowledge_response acknowledge = { .error_code = error, .error_message = str_of(message) };

	api_answer(q, q->api->key == KAFKA_SHARE_FETCH ? (void *)&fetch : (void *)&acknowledge);
}

/* [KIP-951] Names the leader of a partition that has moved, and adds its endpoint to the response. */
static void name_leader(struct greq *q, const struct share_id *id, struct share_fetch_response *response,
			struct share_fetch_response_leader_id_and_epoch *ret)
{
	const struct role_env *env = q->p->env;
	struct image_endpoint endpoint;
	struct image_broker broker;
	struct image_topic topic;
	struct image_part part;

	*ret = (struct share_fetch_response_leader_id_and_epoch){ -1, -1 };
	if (!image_topic_by_id(q->p->im, &id->topic, &topic) || !image_part(q->p->im, &topic, id->partition, &part) ||
	    !image_broker_by_id(q->p->im, part.leader, &broker) || q->listener >= env->n_listeners ||
	    !image_endpoint(q->p->im, &broker, str_of(env->listeners[q->listener].name), &endpoint))
		return;
	*ret = (struct share_fetch_response_leader_id_and_epoch){ part.leader, part.leader_epoch };
	for (int32_t i = 0; i < response->node_endpoints_n; i++)
		if (response->node_endpoints[i].node_id == broker.id)
			return;
	response->node_endpoints[response->node_endpoints_n++] =
		(struct share_fetch_response_node_endpoint){ broker.id, endpoint.host, endpoint.port, broker.rack };
}

static struct str message_of(int16_t error)
{
	if (error == KAFKA_INVALID_RECORD_STATE)
		return STR("The member does not hold the record. Its lock may have expired.");
	return error ? str_of(kafka_error_text(error)) : STR_NULL;
}

static void describe_item(const struct share_item *item, struct share_fetch_response *response,
			  struct share_fetch_response_partition_data *ret)
{
	*ret = (struct share_fetch_response_partition_data){
		.partition_index = item->partition->id.partition, .error_code = item->error, .error_message = STR_NULL,
		.acknowledge_error_code = item->ack_error, .acknowledge_error_message = message_of(item->ack_error),
		.records = { item->records ? item->records : (const uint8_t *)"", (int32_t)item->records_len },
		.acquired_records = item->acquired, .acquired_records_n = item->acquired_n,
	};
	if (item->error == KAFKA_NOT_LEADER_OR_FOLLOWER || item->ack_error == KAFKA_NOT_LEADER_OR_FOLLOWER)
		name_leader(item->call->q, &item->partition->id, response, &ret->current_leader);
}

struct listed_topic {
	struct smap_node by_id;
	struct share_fetch_response_share_fetchable_topic_response *response;
};

static bool is_listed(const struct share_item *item)
{
	return item->requested || item->error || item->records_len > 0;
}

/* Clients look topics up by id, so each must be there once. */
static void list_items(struct share_call *call, struct share_fetch_response *response)
{
	struct greq *q = call->q;
	struct listed_topic *listed = api_room(q, call->items_n, sizeof *listed);
	struct listed_topic **topic_of = api_room(q, call->items_n, sizeof(struct listed_topic *));
	struct smap topics;

	response->responses = api_room(q, call->items_n, sizeof *response->responses);
	response->node_endpoints = api_room(q, (int32_t)image_brokers(q->p->im), sizeof *response->node_endpoints);
	smap_init(&topics, q->p->share.groups.seed);
	for (int32_t i = 0; !q->full && i < call->items_n; i++) {
		const struct uuid *id = &call->items[i].partition->id.topic;
		struct str key = { (const char *)id, sizeof *id };

		if (!is_listed(&call->items[i]))
			continue;
		if (!smap_find(&topics, key)) {
			listed->response = &response->responses[response->responses_n++];
			listed->response->topic_id = *id;
			smap_add(&topics, &listed++->by_id, key);
		}
		topic_of[i] = SMAP_OF(smap_find(&topics, key), struct listed_topic, by_id);
		topic_of[i]->response->partitions_n++;
	}
	smap_release(&topics);
	for (int32_t i = 0; i < response->responses_n; i++) {
		struct share_fetch_response_share_fetchable_topic_response *t = &response->responses[i];

		t->partitions = api_room(q, t->partitions_n, sizeof *t->partitions);
		t->partitions_n = 0;
	}
	for (int32_t i = 0; !q->full && i < call->items_n; i++)
		if (topic_of[i])
			describe_item(&call->items[i], response,
				      &topic_of[i]->response->partitions[topic_of[i]->response->partitions_n++]);
}

static void encode_as_acknowledge(struct greq *q, const struct share_fetch_response *from)
{
	struct share_acknowledge_response r = {
		.error_message = STR_NULL, .acquisition_lock_timeout_ms = from->acquisition_lock_timeout_ms,
		.responses = api_room(q, from->responses_n, sizeof *r.responses),
		.node_endpoints = api_room(q, from->node_endpoints_n, sizeof *r.node_endpoints),
	};

	for (; !q->full && r.responses_n < from->responses_n; r.responses_n++) {
		struct share_acknowledge_response_share_acknowledge_topic_response *t = &r.responses[r.responses_n];
		const struct share_fetch_response_partition_data *data = from->responses[r.responses_n].partitions;

		t->topic_id = from->responses[r.responses_n].topic_id;
		t->partitions_n = from->responses[r.responses_n].partitions_n;
		t->partitions = api_room(q, t->partitions_n, sizeof *t->partitions);
		for (int32_t i = 0; t->partitions && i < t->partitions_n; i++)
			t->partitions[i] = (struct share_acknowledge_response_partition_data){
				data[i].partition_index, data[i].acknowledge_error_code,
				data[i].acknowledge_error_message,
				{ data[i].current_leader.leader_id, data[i].current_leader.leader_epoch },
			};
	}
	for (; !q->full && r.node_endpoints_n < from->node_endpoints_n; r.node_endpoints_n++) {
		const struct share_fetch_response_node_endpoint *e = &from->node_endpoints[r.node_endpoints_n];

		r.node_endpoints[r.node_endpoints_n] =
			(struct share_acknowledge_response_node_endpoint){ e->node_id, e->host, e->port, e->rack };
	}
	api_encode(q, &r);
}

void share_call_encode(struct share_call *call)
{
	struct share_fetch_response response = { .error_message = STR_NULL,
						 .acquisition_lock_timeout_ms = call->group->conf.lock_ms };

	/* A refusal of the coordinator does not end the wait, or clients would ask again without a pause. */
	for (struct share_item *item = call->items; item < array_end(call->items, call->items_n); item++)
		if (item->fetched && !item->error && item->records_len == 0)
			item->error = item->partition->state_error;
	list_items(call, &response);
	if (call->q->api->key == KAFKA_SHARE_FETCH)
		api_encode(call->q, &response);
	else
		encode_as_acknowledge(call->q, &response);
}

/* ---- acknowledgements ---- */

static bool batch_is_valid(const ack_batch *b, int64_t previous_last, int8_t type_max)
{
	if (b->first_offset <= previous_last || b->first_offset > b->last_offset || b->acknowledge_types_n < 1 ||
	    (b->acknowledge_types_n > 1 && b->last_offset - b->first_offset != b->acknowledge_types_n - 1))
		return false;
	for (int32_t i = 0; i < b->acknowledge_types_n; i++)
		if (b->acknowledge_types[i] < 0 || b->acknowledge_types[i] > type_max)
			return false;
	return true;
}

static int16_t check_acknowledgements(const struct share_item *item, const requested_partition *r, bool renews)
{
	const struct share_partition *sp = item->partition;
	const ack_batch *batches = r->acknowledgement_batches;
	int16_t error = item->allowed ? share_leadership_error(sp) : KAFKA_TOPIC_AUTHORIZATION_FAILED;

	for (int32_t i = 0; i < r->acknowledgement_batches_n; i++)
		if (!batch_is_valid(&batches[i], i > 0 ? batches[i - 1].last_offset : -1,
				    renews ? SHARE_ACK_RENEW : SHARE_ACK_REJECT))
			return KAFKA_INVALID_REQUEST;
	if (!error && (!sp->loaded || sp->window.start < 0))
		return KAFKA_INVALID_RECORD_STATE;
	for (int32_t i = 0; !error && i < r->acknowledgement_batches_n; i++) {
		error = share_window_check_ack(&sp->window, item->call->session->owner, batches[i].first_offset,
					       batches[i].last_offset);
		if (!error && sp->group->conf.renew_disabled &&
		    memchr(batches[i].acknowledge_types, SHARE_ACK_RENEW, (size_t)batches[i].acknowledge_types_n))
			error = KAFKA_INVALID_RECORD_STATE;
	}
	return error;
}

/* A renewal changes no durable state, so the coordinator could not tell a long job from a member that hangs. */
static void note_renewal(const struct share_partition *sp)
{
	const struct role_env *env = sp->group->p->env;
	struct reader_fetch renewal = { .topic = &sp->id.topic, .partition = sp->id.partition,
					.client = reader_id(sp->group->id, STR_NULL) };

	readers_note(bell_readers(env->bells, sp->slot), &renewal, env->clock->mono_us(env->clock) / 1000);
}

/* All of a partition's acknowledgements take effect, or none. */
static void acknowledge(struct share_item *item, const requested_partition *r, bool renews)
{
	struct share_partition *sp = item->partition;
	struct share_rules rules = share_partition_rules(sp);
	uint64_t version = sp->window.version;

	if (r->acknowledgement_batches_n <= 0 || item->ack_error ||
	    (item->ack_error = check_acknowledgements(item, r, renews)))
		return;
	for (int32_t i = 0; i < r->acknowledgement_batches_n; i++) {
		const ack_batch *b = &r->acknowledgement_batches[i];

		share_window_ack(&sp->window, &rules, b->first_offset, b->last_offset, b->acknowledge_types,
				 b->acknowledge_types_n);
	}
	if (renews)
		note_renewal(sp);
	if (renews && sp->window.version == version)
		return;
	item->ack_life = sp->life;
	item->ack_version = sp->window.version;
	share_partition_changed(sp);
}

/* ---- the items of a call ---- */

struct setup {
	struct share_call *call;
	const struct share_fetch_request *request;
	bool updates_session;		/* it is a ShareFetch that keeps the session open */
	struct uuid checked_topic;	/* the ACLs' last decision */
	bool checked, allowed;
};

static bool may_read(struct setup *s, const struct uuid *id)
{
	struct greq *q = s->call->q;
	struct image_topic topic;

	if (!s->checked || !uuid_eq(id, &s->checked_topic))
		s->allowed = !image_topic_by_id(q->p->im, id, &topic) ||
			     security_allows(q->p->env, q->identity, ACL_READ, ACL_TOPIC, topic.name);
	s->checked = true;
	s->checked_topic = *id;
	return s->allowed;
}

static struct share_item *item_of(struct setup *s, struct share_partition *sp)
{
	if (!sp->marked) {
		sp->marked = &s->call->items[s->call->items_n++];
		*sp->marked = (struct share_item){ .call = s->call, .partition = sp,
						   .allowed = may_read(s, &sp->id.topic) };
	}
	return sp->marked;
}

static void add_requested(struct setup *s)
{
	for (int32_t i = 0; i < s->request->topics_n; i++)
		for (int32_t k = 0; k < s->request->topics[i].partitions_n; k++) {
			const requested_partition *r = &s->request->topics[i].partitions[k];
			struct share_id id = { s->request->topics[i].topic_id, r->partition_index };
			struct share_item *item = item_of(s, share_partition_get(s->call->group, &id));

			item->requested = true;
			if (s->updates_session && !item->fetched) {
				item->fetched = true;
				item->read_needed = ++item->partition->reads_wanted;
				item->partition->wants_state |= item->allowed && s->call->group->has_dead_letters;
			}
			acknowledge(item, r, s->request->is_renew_ack);
		}
}

static void remove_forgotten(struct setup *s)
{
	for (int32_t i = 0; i < s->request->forgotten_topics_data_n; i++) {
		const struct share_fetch_request_forgotten_topic *t = &s->request->forgotten_topics_data[i];

		for (int32_t k = 0; k < t->partitions_n; k++) {
			struct share_id id = { t->topic_id, t->partitions[k] };
			const struct share_partition *sp = share_partition_find(s->call->group, &id);

			if (sp && sp->marked)
				sp->marked->fetched = false;
		}
	}
}

static void store_session(const struct share_call *call)
{
	struct session_partition *v = mem_alloc(((size_t)call->items_n + 1) * sizeof *v);
	int32_t n = 0;

	for (const struct share_item *item = call->items; item < array_end(call->items, call->items_n); item++)
		if (item->fetched) {
			v[n++] = (struct session_partition){ item->partition, item->read_needed };
			item->partition->references++;
		}
	share_session_set_partitions(call->session, v, n);
}

static void add_items(struct setup *s)
{
	struct share_call *call = s->call;
	const struct share_session *session = call->session;

	for (int32_t i = 0; s->updates_session && i < session->partitions_n; i++) {
		struct share_item *item = item_of(s, session->partitions[i].partition);

		item->fetched = true;
		item->read_needed = session->partitions[i].read_needed;
	}
	add_requested(s);
	remove_forgotten(s);
	if (s->updates_session)
		store_session(call);
	for (struct share_item *item = call->items; item < array_end(call->items, call->items_n); item++) {
		item->partition->marked = NULL;
		item->fetched &= call->fetching;
		if (item->fetched && !item->allowed)
			item->error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
	}
}

/* ---- requests ---- */

static const char *invalid_request(const struct greq *q, const struct share_fetch_request *r)
{
	bool has_acknowledgements = false;

	for (int32_t i = 0; i < r->topics_n; i++)
		for (int32_t k = 0; k < r->topics[i].partitions_n; k++)
			has_acknowledgements |= r->topics[i].partitions[k].acknowledgement_batches_n > 0;
	if (r->group_id.len <= 0)
		return "GroupId can't be empty.";
	if (r->member_id.len <= 0)
		return "MemberId can't be empty.";
	if (q->api->key != KAFKA_SHARE_FETCH)
		return NULL;
	if (r->share_session_epoch == OPEN_EPOCH && has_acknowledgements)
		return "A request that opens a share session can't have acknowledgements.";
	if (r->is_renew_ack && (r->max_wait_ms != 0 || r->min_bytes != 0 || r->max_bytes != 0 || r->max_records != 0))
		return "MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0 in a request that renews locks.";
	return NULL;
}

/* Returns Kafka's error code. */
static int16_t find_session(struct greq *q, const struct share_fetch_request *r, struct share_session **ret)
{
	struct share_session *session = *ret = share_session_find(q->p, r->group_id, r->member_id);

	if (r->share_session_epoch != OPEN_EPOCH) {
		if (!session)
			return KAFKA_SHARE_SESSION_NOT_FOUND;
		return r->share_session_epoch == CLOSE_EPOCH || r->share_session_epoch == session->epoch
			? KAFKA_NONE : KAFKA_INVALID_SHARE_SESSION_EPOCH;
	}
	if (q->api->key != KAFKA_SHARE_FETCH)
		return KAFKA_INVALID_SHARE_SESSION_EPOCH;
	if (!session && !(session = *ret = share_session_open(q->p, r->group_id, r->member_id)))
		return KAFKA_SHARE_SESSION_LIMIT_REACHED;
	share_session_set_partitions(session, NULL, 0);	/* its locks stay */
	session->peer = q->peer;
	session->began_stamp = image_limits(q->p->im).last_exchange_ms;
	q->peer->has_share_sessions = true;
	return KAFKA_NONE;
}

static void mark_session(const struct share_session *session, bool in_session)
{
	for (int32_t i = 0; i < session->partitions_n; i++)
		session->partitions[i].partition->in_session = in_session;
}

/* Counts the partitions of the request. Returns whether there is memory for those that are new. */
static bool count_partitions(const struct greq *q, const struct share_session *session,
			     const struct share_fetch_request *r, int32_t *ret_n)
{
	int64_t new_partitions = 0, new_entries = 0;

	*ret_n = 0;
	mark_session(session, true);
	for (int32_t i = 0; i < r->topics_n; i++)
		for (int32_t k = 0; k < r->topics[i].partitions_n; k++, ++*ret_n) {
			struct share_id id = { r->topics[i].topic_id, r->topics[i].partitions[k].partition_index };
			const struct share_partition *sp = share_partition_find(session->group, &id);

			new_partitions += !sp;
			new_entries += q->api->key == KAFKA_SHARE_FETCH && !(sp && sp->in_session);
		}
	mark_session(session, false);
	return share_has_memory(q->p, r->share_session_epoch != OPEN_EPOCH, new_partitions, new_entries);
}

static void begin_call(struct greq *q, const struct share_fetch_request *r, struct share_session *session, int32_t n)
{
	struct share_call *call = api_room(q, 1, sizeof *call);
	struct share_item *items = api_room(q, n + session->partitions_n, sizeof *items);
	bool updates_session = q->api->key == KAFKA_SHARE_FETCH && r->share_session_epoch != CLOSE_EPOCH;
	uint64_t now = q->p->env->clock->mono_us(q->p->env->clock);
	int32_t wait_ms =
		r->max_wait_ms < 0 ? 0 : r->max_wait_ms < FETCH_WAIT_MS_MAX ? r->max_wait_ms : FETCH_WAIT_MS_MAX;

	if (q->full) {
		groups_close(q);
		return;
	}
	if (session->call) {
		session->call->session = NULL;
		share_call_wake(session->call);
	}
	*call = (struct share_call){
		.q = q, .group = session->group, .session = session, .items = items, .started_us = now,
		.fetching = updates_session && r->max_records > 0 && r->max_bytes > 0,
		.exact = r->share_acquire_mode == ACQUIRE_RECORD_LIMIT, .records_left = r->max_records,
		.bytes_left = r->max_bytes < RESPONSE_BYTES_MAX ? r->max_bytes : RESPONSE_BYTES_MAX,
		.fetch_until_us = now + (uint64_t)wait_ms * 1000,
	};
	if (!call->exact && r->batch_size > 0)
		call->batch_size = r->batch_size;
	session->call = call;
	session->epoch = r->share_session_epoch == INT32_MAX ? 1 : r->share_session_epoch + 1;
	add_items(&(struct setup){ .call = call, .request = r, .updates_session = updates_session });
	call->fetching &= session->partitions_n > 0;
	if (call->fetching)
		call->first_item = (int32_t)(session->fetches++ % (uint32_t)call->items_n);
	share_call_start(call);
	if (r->share_session_epoch == CLOSE_EPOCH)
		share_session_close(session);
}

static void serve(struct greq *q, const struct share_fetch_request *r)
{
	if (!q->p->im) {
		groups_close(q);
		return;
	}
	struct share_session *session = NULL;
	const char *invalid = invalid_request(q, r);
	int16_t error = invalid ? KAFKA_INVALID_REQUEST : find_session(q, r, &session);
	int32_t n = 0;

	if (!error && !count_partitions(q, session, r, &n)) {
		share_session_close(session);
		error = r->share_session_epoch == OPEN_EPOCH ? KAFKA_SHARE_SESSION_LIMIT_REACHED
							     : KAFKA_SHARE_SESSION_NOT_FOUND;
	}
	if (error)
		refuse(q, error, invalid);
	else
		begin_call(q, r, session, n);
}

void api_share_fetch(struct greq *q)
{
	serve(q, q->msg);
}

/* A worker's own request says that the connection of a session has closed. The member may have a new one by now. */
static void close_disconnected(struct greq *q, const struct share_acknowledge_request *m)
{
	struct share_session *session = m->group_id.len > 0 && m->member_id.len > 0
		? share_session_find(q->p, m->group_id, m->member_id) : NULL;

	if (session && session->peer == q->peer)
		share_session_close(session);
	groups_close(q);
}

static void copy_partition(struct greq *q, const struct share_acknowledge_request_acknowledge_partition *from,
			   requested_partition *ret)
{
	ret->partition_index = from->partition_index;
	ret->acknowledgement_batches_n = from->acknowledgement_batches_n;
	ret->acknowledgement_batches = api_room(q, from->acknowledgement_batches_n, sizeof(ack_batch));
	for (int32_t i = 0; !q->full && i < from->acknowledgement_batches_n; i++) {
		const struct share_acknowledge_request_acknowledgement_batch *b = &from->acknowledgement_batches[i];

		ret->acknowledgement_batches[i] =
			(ack_batch){ b->first_offset, b->last_offset, b->acknowledge_types, b->acknowledge_types_n };
	}
}

/* It is served as a ShareFetch that fetches nothing. */
void api_share_acknowledge(struct greq *q)
{
	const struct share_acknowledge_request *m = q->msg;
	struct share_fetch_request r = {
		.group_id = m->group_id, .member_id = m->member_id, .share_session_epoch = m->share_session_epoch,
		.is_renew_ack = m->is_renew_ack, .topics = api_room(q, m->topics_n, sizeof *r.topics),
	};

	if (q->internal) {
		close_disconnected(q, m);
		return;
	}
	for (; !q->full && r.topics_n < m->topics_n; r.topics_n++) {
		struct share_fetch_request_fetch_topic *t = &r.topics[r.topics_n];

		t->topic_id = m->topics[r.topics_n].topic_id;
		t->partitions_n = m->topics[r.topics_n].partitions_n;
		t->partitions = api_room(q, t->partitions_n, sizeof *t->partitions);
		for (int32_t i = 0; !q->full && i < t->partitions_n; i++)
			copy_partition(q, &m->topics[r.topics_n].partitions[i], &t->partitions[i]);
	}
	if (q->full)
		groups_close(q);
	else
		serve(q, &r);
}
