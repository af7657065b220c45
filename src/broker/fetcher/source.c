/* source.c - the requests to one leader: Fetch with its session [KIP-227], and reports of durable offsets. */
#include <stdatomic.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/vector.h"
#include "broker/fetcher/fetcher.h"
#include "broker/limit.h"
#include "broker/pacing.h"
#include "part/start.h"
#include "part/tiered_reads.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define BACKOFF_MIN_US 5000
#define BEHIND_US 5000			/* between looks at whether the disk has caught up */
#define WARN_AFTER_US 5000000		/* a leader that has died is replaced long before */
#define STORE_US 10000			/* of one response; all others wait meanwhile */
#define SHARE_MIN_BYTES (1U << 20)
#define SLACK_FACTOR 4			/* a response may be so many times as late as the last one was */

void slot_list_add(struct slot_list *list, uint32_t slot)
{
	vector_push(list->v, list->n, list->capacity, slot);
}

void source_touch(struct replica *r)
{
	if (!r->to_fetch)
		slot_list_add(&r->source->to_fetch, r->slot);
	if (!r->to_report)
		slot_list_add(&r->source->to_report, r->slot);
	r->to_fetch = r->to_report = true;
}

/* Without a session the leader serves partitions in this order, so each has its turn to be first. */
void source_touch_all(struct source *s)
{
	s->to_fetch.n = s->to_report.n = 0;
	for (uint32_t i = 0; i < s->slots.n; i++) {
		struct replica *r = &s->fetcher->replicas[s->slots.v[(i + s->rotation) % s->slots.n]];

		r->to_fetch = r->to_report = false;
		source_touch(r);
	}
}

void source_forget(struct replica *r)
{
	struct source *s = r->source;

	if (!s || !r->in_session)
		return;
	vector_push(s->forgotten, s->forgotten_n, s->forgotten_capacity,
		    (struct partition_id){ r->topic_id, r->partition });
}

static void keep_own_slots(const struct source *s, struct slot_list *list)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < list->n; i++)
		if (s->fetcher->replicas[list->v[i]].source == s)
			list->v[kept++] = list->v[i];
	list->n = kept;
}

void source_drop_lost(struct source *s)
{
	keep_own_slots(s, &s->to_fetch);
	keep_own_slots(s, &s->to_report);
}

void flow_note_response(struct flow *flow, uint64_t now)
{
	flow->slack_us = now > flow->due_us ? SLACK_FACTOR * (now - flow->due_us) : 0;
}

void source_begin_request(struct source *s, struct fetch_builder *b, uint32_t partitions)
{
	struct fetcher *f = s->fetcher;

	arena_reset(&f->arena);
	wire_init(&wire_fetch_request, &b->m);
	b->m.replica_state.replica_id = f->env->node_id;
	b->m.replica_state.replica_epoch = f->broker_epoch;
	b->m.topics = arena_array(&f->arena, partitions + 1, sizeof *b->m.topics);
	b->m.forgotten_topics_data = arena_array(&f->arena, partitions + 1, sizeof *b->m.forgotten_topics_data);
	b->partitions = arena_array(&f->arena, partitions + 1, sizeof *b->partitions);
	b->forgotten = arena_array(&f->arena, partitions + 1, sizeof *b->forgotten);
	must(b->m.topics && b->m.forgotten_topics_data && b->partitions && b->forgotten);
}

static struct fetch_request_fetch_partition *add_partition(struct fetch_builder *b, const struct replica *r,
							   int64_t offset)
{
	struct fetch_request_fetch_partition *p = b->partitions++;

	if (b->m.topics_n == 0 || !uuid_eq(&b->m.topics[b->m.topics_n - 1].topic_id, &r->topic_id))
		b->m.topics[b->m.topics_n++] = (struct fetch_request_fetch_topic){ .topic_id = r->topic_id,
										   .partitions = p };
	b->m.topics[b->m.topics_n - 1].partitions_n++;
	wire_init(&wire_fetch_request_fetch_partition, p);
	p->partition = r->partition;
	p->current_leader_epoch = r->leader_epoch;
	p->fetch_offset = offset;
	return p;
}

static void forget_partition(struct fetch_builder *b, struct partition_id id)
{
	struct fetch_request_forgotten_topic *v = b->m.forgotten_topics_data;
	int32_t *n = &b->m.forgotten_topics_data_n;

	if (*n == 0 || !uuid_eq(&v[*n - 1].topic_id, &id.topic_id))
		v[(*n)++] = (struct fetch_request_forgotten_topic){ .topic_id = id.topic_id,
								    .partitions = b->forgotten };
	v[*n - 1].partitions_n++;
	*b->forgotten++ = id.partition;
}

/* ---- records ---- */

static void back_off(struct source *s, int err)
{
	struct fetcher *f = s->fetcher;
	uint64_t now = fetcher_now_us(f);

	s->backoff_us = s->backoff_us < BACKOFF_MIN_US ? BACKOFF_MIN_US : s->backoff_us * 2;
	s->backoff_us = min(s->backoff_us, f->backoff_max_us);
	s->fetch_after_us = now + s->backoff_us;
	s->session_epoch = 0;
	if (s->failing_since_us == 0)
		s->failing_since_us = now;
	if (s->warned || now - s->failing_since_us < WARN_AFTER_US)
		return;
	s->warned = true;
	const struct kafka_failure *failure = kafka_client_failure(s->records);

	if (err == E_CLOSED && (failure->reason == E_PERM || failure->is_handshake_cut))
		return;		/* links.c names the reason */
	f->env->log(f->env, LOG_WARN, err == E_CLOSED ?
		    "a leader cannot be reached, so its partitions are not replicated here" :
		    "a leader refuses Fetch requests, so its partitions are not replicated here",
		    kafka_client_address(s->records), "Check that broker, its advertised.listeners and the network.");
}

/* Asks for no more than this machine stores in STORE_US. */
static void adjust_share(struct fetcher *f, uint64_t bytes, uint64_t took_us)
{
	if (bytes < SHARE_MIN_BYTES / 2)
		return;
	uint64_t most = (uint64_t)f->response_bytes, fits = bytes * STORE_US / (took_us + 1);

	fits = min(fits, most);
	f->share_bytes = f->share_bytes == 0 ? fits : (3 * f->share_bytes + fits) / 4;
	f->share_bytes = max(f->share_bytes, SHARE_MIN_BYTES);
}

void source_note_stored(struct source *s, uint64_t bytes, uint64_t began_us)
{
	s->carried_bulk |= bytes >= FETCHER_BULK_BYTES;
	adjust_share(s->fetcher, bytes, fetcher_now_us(s->fetcher) - began_us);
}

static void on_records(void *ctx, int err, const void *response)
{
	const struct fetch_response *m = response;
	struct source *s = ctx;
	struct fetcher *f = s->fetcher;
	uint64_t began_us = fetcher_now_us(f), bytes = 0;

	s->fetching = false;
	if (err != OK || m->error_code != KAFKA_NONE) {
		back_off(s, err);
		return;
	}
	s->backoff_us = s->failing_since_us = 0;
	s->warned = s->reconnected = false;
	s->responded = true;
	flow_note_response(&s->records_flow, began_us);
	s->session_id = m->session_id;
	s->session_epoch = m->session_id == 0 ? 0 : s->session_epoch == INT32_MAX ? 1 : s->session_epoch + 1;
	for (uint32_t i = 0; i < s->to_fetch.n; i++) {	/* a partition that the response leaves out is in order */
		struct replica *r = &f->replicas[s->to_fetch.v[i]];

		if (r->in_session && !r->verified)
			source_touch(r);
		r->verified = r->in_session;
	}
	for (int32_t t = 0; t < m->responses_n; t++)
		for (int32_t i = 0; i < m->responses[t].partitions_n; i++) {
			const struct fetch_response_partition_data *data = &m->responses[t].partitions[i];
			struct replica *r = fetcher_find_replica(s, &m->responses[t].topic_id, data->partition_index);

			if (r && r->in_session) {
				source_touch(r);
				if (replica_apply_response(f, r, data) == REPLICA_BEHIND && !r->in_sync)
					copy_begin(r);
				bytes += (uint64_t)max(data->records.len, 0);
			}
			bell_beat(f->env->bells, fetcher_now_us(f) / 1000);
		}
	source_note_stored(s, bytes, began_us);
}

static enum pacing read_pacing(const struct fetcher *f)
{
	return (enum pacing)atomic_load_explicit(bell_word(f->env->bells, BELL_BEHIND), memory_order_relaxed);
}

static void pause_replica(struct fetcher *f, struct replica *r, uint64_t now)
{
	static const struct limit pause = {
		COUNT_LIMIT_FOLLOWER_PAUSE, LOG_INFO, "replicas with heavy traffic are waiting for the disk", NULL
	};

	r->retry_us = now + BEHIND_US;
	limit_report(f->env, &pause, &f->pause_log_us, NULL);
}

static int64_t durable_offset(const struct part_view *v)
{
	return mutant(REPORTS_END_AS_DURABLE) ? v->end : v->durable;
}

/* Not while tiering is being turned off: the tier would have to stay for this replica. */
static bool may_skip_tiered_records(const struct fetcher *f, const struct replica *r)
{
	struct image_topic topic;

	return image_limits(f->image).starts_at_tier_end && image_topic_by_id(f->image, &r->topic_id, &topic) &&
	       topic.conf.tiered;
}

struct fetch_request_fetch_partition *source_add_position(struct fetch_builder *b, struct replica *r,
							  const struct part_view *v, const struct part_history *history)
{
	struct fetcher *f = r->source->fetcher;

	if (v->end == v->local_log_start && v->end < v->tier_end && v->tier_start < v->tier_end &&
	    may_skip_tiered_records(f, r))
		replica_ask_for_tier_end(f, r);	/* it copies meanwhile, in case the store is away */
	struct fetch_request_fetch_partition *p = add_partition(b, r, max(r->fetch_from, v->end));

	p->last_fetched_epoch = v->end > v->local_log_start ? v->last_epoch : -1;
	p->last_epoch_id = history->epoch_id;
	p->last_batch_digest = history->digest;
	p->log_start_offset = part_saved_start(f->env->table, r->slot);		/* START-3 */
	if (r->found_damage)
		p->damaged_offset = p->fetch_offset;
	r->found_damage = false;
	r->offset = v->end;
	r->log_start = p->log_start_offset;
	r->generation = v->generation;
	return p;
}

static void leave_out(const struct source *s, struct fetch_builder *b, struct replica *r)
{
	if (r->in_session && s->session_epoch != 0)
		forget_partition(b, (struct partition_id){ r->topic_id, r->partition });
	r->in_session = r->verified = false;
}

/* Adds the replica to the request if the leader's session does not have it as it is now. False: it is left out. */
static bool request_replica(struct source *s, struct fetch_builder *b, struct replica *r, uint64_t now)
{
	bool known = r->in_session && s->session_epoch != 0;
	struct part_history history = { .digest = PART_DIGEST_NONE };
	struct part_view v;

	if (r->throttled && throttle_open_at(fetcher_throttle(s->fetcher)) > r->retry_us)
		r->retry_us = throttle_open_at(fetcher_throttle(s->fetcher));
	if (r->retry_us <= now && pacing_holds(read_pacing(s->fetcher), &r->received, r->received_bytes, now))
		pause_replica(s->fetcher, r, now);
	bool is_ready = replica_is_ready(s->fetcher, r, &v);

	if (is_ready && (!known || !r->verified || r->generation != v.generation))
		is_ready = replica_read_history(s->fetcher, r, &v, &history);
	if (!is_ready) {
		leave_out(s, b, r);
		return false;
	}
	r->in_session = true;
	r->verified &= r->generation == v.generation;
	bool store_fails = part_store_fails(s->fetcher->env->table, r->slot, now);
	bool has_moved = r->offset != v.end || r->log_start != part_saved_start(s->fetcher->env->table, r->slot);

	if (known && r->verified && !has_moved && r->store_fails == store_fails && !r->found_damage)
		return true;
	struct fetch_request_fetch_partition *p = source_add_position(b, r, &v, &history);

	p->store_fails = r->store_fails = store_fails;
	p->partition_max_bytes = s->fetcher->partition_bytes;

	/* Records that the leader has not compared may be divergent, and must not count as durable copies (FETCH-2). */
	if (r->verified && r->conf.durability != PART_REPLICATED)
		p->durable_offset = durable_offset(&v);
	r->reported_durable = r->session_durable = p->durable_offset;
	return true;
}

/* The responses of all leaders fit into the half of the receive budget that large frames have. */
int32_t source_response_bytes_max(const struct source *s)
{
	const struct fetcher *f = s->fetcher;
	uint64_t share = f->env->receive_bytes / 2 / f->sources_n / (s->copier.queue_n > 0 ? 2 : 1);
	uint64_t bytes = (uint64_t)f->response_bytes;

	if (f->share_bytes > 0 && f->share_bytes < bytes)
		bytes = f->share_bytes;
	if (f->env->receive_bytes > 0 && share < bytes)
		bytes = share;
	return bytes > 0 ? (int32_t)bytes : 1;
}

/* FETCH-4. A full Fetch replaces the session anyway. */
static void forget_lost_partitions(struct source *s, struct fetch_builder *b)
{
	for (uint32_t i = 0; i < s->forgotten_n && s->session_epoch != 0; i++) {
		struct partition_id id = s->forgotten[i];
		struct replica *successor = fetcher_find_replica(s, &id.topic_id, id.partition);

		forget_partition(b, id);
		if (successor)
			successor->follows_forgotten = true;
	}
	s->forgotten_n = 0;
}

static void send_fetch(struct source *s, uint64_t now)
{
	struct fetcher *f = s->fetcher;
	uint64_t until = now + (uint64_t)f->wait_ms * 1000;
	uint32_t kept = 0, left_out = 0;
	bool unverified = false;
	struct fetch_builder b;

	if (s->session_epoch == 0)
		source_touch_all(s);
	source_begin_request(s, &b, s->to_fetch.n + s->forgotten_n);
	forget_lost_partitions(s, &b);
	for (uint32_t i = 0; i < s->to_fetch.n; i++) {
		struct replica *r = &f->replicas[s->to_fetch.v[i]];

		if (r->follows_forgotten) {
			r->follows_forgotten = false;
			until = now;
		} else if (r->is_copy) {
			leave_out(s, &b, r);
			left_out++;
		} else if (request_replica(s, &b, r, now)) {
			unverified |= !r->verified;
		} else {
			left_out++;
			until = min(until, r->retry_us);
		}
		r->to_fetch = !r->is_copy && (!r->verified || r->throttled);
		if (r->to_fetch)
			s->to_fetch.v[kept++] = r->slot;
	}
	s->to_fetch.n = kept;
	s->rotation += s->session_epoch == 0;
	if (left_out == s->slots.n) {
		s->session_epoch = 0;
		s->fetch_after_us = until;
		/* No response will come that could end an earlier failure. The copies show whether the link works. */
		if (kept == 0)
			s->failing_since_us = 0;
		return;
	}
	b.m.max_wait_ms = unverified || until <= now ? 0 : (int32_t)((until - now + 999) / 1000);
	b.m.min_bytes = 1;
	b.m.max_bytes = source_response_bytes_max(s);
	b.m.session_id = s->session_id;
	b.m.session_epoch = s->session_epoch;
	s->fetching = true;
	s->fetch_waits = b.m.max_wait_ms > 0;
	s->records_flow.due_us = now + (uint64_t)b.m.max_wait_ms * 1000;
	kafka_client_send(s->records, KAFKA_FETCH, FETCHER_VERSION, &b.m, f->timeout_ms + (uint32_t)b.m.max_wait_ms,
			  on_records, s);
}

static void ignore_response(void *ctx, int err, const void *response)
{
	(void)ctx, (void)err, (void)response;
}

/* Any request would do. */
void source_interrupt_fetch(struct source *s)
{
	static const struct api_versions_request request;
	struct fetcher *f = s->fetcher;

	s->fetch_after_us = 0;
	if (!s->fetching || !s->fetch_waits)
		return;
	s->fetch_waits = false;
	kafka_client_send(s->records, KAFKA_API_VERSIONS, 0, &request, f->timeout_ms + (uint32_t)f->wait_ms,
			  ignore_response, NULL);
}

void source_reconnect_records(struct source *s)
{
	if (s->fetching)
		kafka_client_cancel(s->records);
	s->fetching = false;
	s->session_epoch = 0;
	s->fetch_after_us = 0;
}

/* ---- durable offsets ---- */

static void on_reported(void *ctx, int err, const void *response)
{
	const struct fetch_response *m = response;
	struct source *s = ctx;

	s->reporting = false;
	if (err != OK || m->error_code != KAFKA_NONE) {
		for (uint32_t i = 0; i < s->slots.n; i++)
			s->fetcher->replicas[s->slots.v[i]].reported_durable = -1;
		source_touch_all(s);
		s->report_after_us = fetcher_now_us(s->fetcher) + BACKOFF_MIN_US + s->backoff_us;
		return;
	}
	flow_note_response(&s->reports_flow, fetcher_now_us(s->fetcher));
	for (int32_t t = 0; t < m->responses_n; t++)
		for (int32_t i = 0; i < m->responses[t].partitions_n; i++) {
			const struct fetch_response_partition_data *data = &m->responses[t].partitions[i];
			struct replica *r = data->error_code == KAFKA_NONE ? NULL :
					    fetcher_find_replica(s, &m->responses[t].topic_id, data->partition_index);

			if (r)
				r->reported_durable = -1;
			if (r && data->error_code == KAFKA_REPLICA_NOT_AVAILABLE)	/* its lock was busy */
				source_touch(r);
		}
}

static void send_report(struct source *s)
{
	struct fetcher *f = s->fetcher;
	struct fetch_builder b;

	source_begin_request(s, &b, s->to_report.n);
	for (uint32_t i = 0; i < s->to_report.n; i++) {
		struct replica *r = &f->replicas[s->to_report.v[i]];
		struct part_view v;

		r->to_report = false;
		if (!r->verified || r->conf.durability == PART_REPLICATED || !replica_is_ready(f, r, &v) ||
		    v.generation != r->generation || v.durable <= r->reported_durable)
			continue;
		r->reported_durable = durable_offset(&v);
		(void)add_partition(&b, r, r->reported_durable);
	}
	s->to_report.n = 0;
	if (b.m.topics_n == 0)
		return;
	b.m.max_bytes = 0;
	s->reporting = true;
	s->reports_flow.due_us = fetcher_now_us(f);
	kafka_client_send(s->reports, KAFKA_FETCH, FETCHER_VERSION, &b.m, f->timeout_ms, on_reported, s);
}

void source_reconnect_reports(struct source *s)
{
	kafka_client_cancel(s->reports);
	if (s->reporting)
		on_reported(s, E_CLOSED, NULL);
}

void source_send_requests(struct source *s)
{
	struct fetcher *f = s->fetcher;
	uint64_t now = fetcher_now_us(f);

	if (!s->records || s->slots.n == 0)
		return;
	bool behind = read_pacing(f) == PACING_ALL;

	if (!s->fetching && !behind && now >= s->fetch_after_us)
		send_fetch(s, now);
	if (!s->fetching)
		fetcher_wake_at(f, behind ? now + BEHIND_US : s->fetch_after_us);
	copy_send_if_due(s, now);
	if (s->reporting || s->to_report.n == 0)
		return;
	if (now >= s->report_after_us)
		send_report(s);
	else
		fetcher_wake_at(f, s->report_after_us);
}
