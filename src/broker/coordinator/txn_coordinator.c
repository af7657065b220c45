/*
 * txn_coordinator.c - runs the pure transaction coordinator (txn/txn.h) on __transaction_state.
 *
 *     txn_submit -> queued -> [writing] -> [held until the high watermark covers its transaction] -> done
 *                     ^  |
 *                     parked: the previous transaction is still completing, or no producer id is at hand
 *
 * Kafka returns CONCURRENT_TRANSACTIONS while the markers of the previous transaction are being written, and the
 * client backs off. Parking the call instead lets it continue the moment that the markers are committed.
 */
#include <stdatomic.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/conf.h"
#include "broker/coordinator/groups.h"
#include "wire/kafka_error.h"

#define STALL_PERIOD_MS 3000
#define REFUSAL_LOG_INTERVAL_US UINT64_C(60000000)
#define REASONS_PER_SECOND 10
#define LOGGED_ID_BYTES 200

struct txn_runtime {
	struct txn_shard *state;
	struct txn_queue queued, parked, held;
	struct txn_call *writing;	/* whose write is pending; NULL for one of txn_tick() */
	bool unpark;			/* the parked calls may succeed now */
};

static uint64_t now_us(const struct gproc *p)
{
	return p->env->clock->mono_us(p->env->clock);
}

struct txn_shard *txn_state_of(const struct gshard *sh)
{
	must(sh->state == G_READY);
	return sh->txn->state;
}

/* ---- calls ---- */

static void finish(struct txn_call *call)
{
	for (int32_t i = 0; call->result.error && i < call->partitions_n; i++)
		call->partitions[i].error = call->result.error;
	call->done(call);
}

void txn_call_fail(struct txn_call *call, int16_t error)
{
	call->result = (struct txn_result){ .error = error, .producer = { -1, -1 } };
	finish(call);
}

void txn_queue_fail(struct txn_queue *queue, int16_t error)
{
	struct txn_queue failing = *queue;

	*queue = (struct txn_queue){ NULL, NULL };
	for (struct txn_call *call; (call = txn_queue_pop(&failing)) != NULL;)
		txn_call_fail(call, error);
}

static bool load_takes_long(const struct gshard *sh)
{
	return sh->state == G_LOADING && now_us(sh->p) - sh->load_us > COORDINATOR_LOAD_WAIT_US;
}

void txn_submit(struct gproc *p, struct txn_call *call)
{
	struct gshard *sh = coordinator_shard(&p->txn.coordinator, call->id);

	if (sh->state == G_ABSENT || load_takes_long(sh)) {
		txn_call_fail(call, coordinator_shard_error(sh));
		return;
	}
	call->started_us = now_us(p);
	txn_queue_push(&sh->txn->queued, call);
	coordinator_pump(sh);
}

void txn_submit_routed(struct gproc *p, struct txn_call *call)
{
	int32_t broker = coordinator_leader(&p->txn.coordinator, call->id);

	if (broker < 0)
		txn_call_fail(call, KAFKA_COORDINATOR_NOT_AVAILABLE);
	else if (broker == p->env->node_id)
		txn_submit(p, call);
	else
		txn_link_send(p, broker, call);
}

static struct txn_result decide(struct txn_shard *s, struct txn_call *call)
{
	switch (call->kind) {
	case TXN_CALL_INIT:
		return txn_init_producer(s, call->id, call->timeout_ms, call->producer);
	case TXN_CALL_ADD:
		return txn_add_partitions(s, call->id, call->producer, call->version, call->partitions,
					  call->partitions_n);
	case TXN_CALL_VERIFY:
		return txn_verify_partitions(s, call->id, call->producer, call->partitions, call->partitions_n);
	case TXN_CALL_END:
		return txn_end(s, call->id, call->producer, call->version, call->commit);
	case TXN_CALL_COMPLETE:
		txn_complete(s, call->id);
		break;
	case TXN_CALL_AWAIT_COMMIT:
	case TXN_CALL_MARKERS:
		break;
	}
	return (struct txn_result){ .producer = call->producer };
}

/*
 * Whether the call was refused for a reason that a newer coordinator could contradict. Such errors end a client's
 * transaction or the client itself. Only the refusal of an epoch that is already over stays true (TXN-3).
 */
static bool refusal_may_be_stale(const struct txn_shard *s, const struct txn_call *call)
{
	int16_t error = call->result.error;
	bool refused = error == KAFKA_INVALID_PRODUCER_ID_MAPPING || error == KAFKA_PRODUCER_FENCED ||
		       error == KAFKA_INVALID_TXN_STATE || error == KAFKA_TRANSACTION_ABORTABLE;
	struct txn_info info;

	for (int32_t i = 0; call->kind == TXN_CALL_VERIFY && i < call->partitions_n; i++)
		refused |= call->partitions[i].error == KAFKA_TRANSACTION_ABORTABLE;
	return refused && !(txn_describe(s, call->id, &info) && info.producer.id == call->producer.id &&
			    info.producer.epoch > call->producer.epoch);
}

static const char *name_call(const struct txn_call *call)
{
	if (call->kind == TXN_CALL_END)
		return call->commit ? "commit" : "abort";
	return call->kind == TXN_CALL_INIT ? "init" : "add";
}

static void log_reason(struct gshard *sh, const struct txn_call *call)
{
	struct txn_process *t = &sh->p->txn;
	struct txn_info info = { .state = TXN_DEAD, .producer = { -1, -1 } };
	uint64_t second = now_us(sh->p) / 1000000;
	char detail[LOGGED_ID_BYTES + 300];

	t->reasons_logged = second == t->reasons_second ? t->reasons_logged + 1 : 1;
	t->reasons_second = second;
	if (t->reasons_logged > REASONS_PER_SECOND)
		return;
	(void)txn_describe(sh->txn->state, call->id, &info);
	snprintf(detail, sizeof detail, "request=%s error=%s producer=%lld/%d state=%s current=%lld/%d id=%.*s: %s",
		 name_call(call), kafka_error_name(call->result.error), (long long)call->producer.id,
		 call->producer.epoch, txn_state_name(info.state), (long long)info.producer.id, info.producer.epoch,
		 call->id.len < LOGGED_ID_BYTES ? call->id.len : LOGGED_ID_BYTES, call->id.p, call->result.reason);
	sh->p->env->log(sh->p->env, LOG_INFO, "a transactional producer's request is refused", detail, NULL);
}

/* The call has its result, and its write, if any, is appended. */
static void settle(struct gshard *sh, struct txn_call *call)
{
	struct txn_info info;

	if (call->result.retry && now_us(sh->p) - call->started_us < call->wait_us) {
		txn_queue_push(&sh->txn->parked, call);
		return;
	}
	if (call->result.reason && call->kind != TXN_CALL_VERIFY)
		log_reason(sh, call);
	call->log_end = txn_describe(sh->txn->state, call->id, &info) ? info.log_end : sh->end;
	/* A Complete record that is lost only makes the next coordinator write the same markers again. */
	if (call->result.retry || call->kind == TXN_CALL_COMPLETE || coordinator_await_commit(sh, call->log_end))
		finish(call);
	else
		txn_queue_push(&sh->txn->held, call);
}

static bool release_first_held(struct gshard *sh)
{
	struct txn_queue *held = &sh->txn->held;

	if (!held->first)
		return false;
	if (coordinator_await_commit(sh, held->first->log_end))
		finish(txn_queue_pop(held));
	else if (now_us(sh->p) - held->first->started_us > sh->p->timeout_us)
		txn_call_fail(txn_queue_pop(held), KAFKA_COORDINATOR_NOT_AVAILABLE);
	else
		return false;
	return true;
}

/* ---- the state machine's operations ---- */

static void open_shard(struct gshard *sh)
{
	sh->txn = mem_alloc(sizeof *sh->txn);
	sh->txn->state = txn_shard_new(&sh->p->txn.env, rng_next(&sh->p->env->rng));
}

static void close_shard(struct gshard *sh, int16_t error)
{
	struct txn_runtime *r = sh->txn;

	sh->txn = NULL;
	if (r->writing)
		txn_call_fail(r->writing, error);
	txn_queue_fail(&r->held, error);
	txn_queue_fail(&r->parked, error);
	txn_queue_fail(&r->queued, error);
	txn_shard_free(r->state);
	mem_free(r);
}

static int replay(struct gshard *sh, const struct batch_head *batch, const struct batch_record *record)
{
	(void)batch;
	return txn_replay(sh->txn->state, record->key, record->value);
}

static void loaded(struct gshard *sh)
{
	txn_loaded(sh->txn->state, sh->end);
}

static void set_time(struct gshard *sh, int64_t mono_ms, struct cluster_time time)
{
	txn_set_expiry_lag(sh->txn->state, time.expiry_lag_ms);
	txn_set_possible_delay(sh->txn->state, time.is_doubtful ? time.host_error_ms : 0);
	txn_set_time(sh->txn->state, mono_ms, time.now_ms);
}

static struct coordinator_write pending_write(const struct gshard *sh)
{
	return (struct coordinator_write){ .records = txn_write_records(sh->txn->state), .producer_id = -1 };
}

static struct coordinator_record write_at(const struct gshard *sh, uint32_t idx)
{
	struct coordinator_record r = { .header.key = STR_NULL };

	txn_write_at(sh->txn->state, idx, &r.key, &r.value);
	return r;
}

static void written(struct gshard *sh, int16_t error)
{
	struct txn_runtime *r = sh->txn;
	struct txn_call *call = r->writing;

	r->writing = NULL;
	txn_written(r->state, error == KAFKA_NONE, sh->end);
	if (!call)
		return;
	r->unpark |= call->kind == TXN_CALL_COMPLETE;
	if (error)
		txn_call_fail(call, error);
	else
		settle(sh, call);
}

static bool step(struct gshard *sh)
{
	struct txn_runtime *r = sh->txn;
	struct txn_info prepared;
	struct txn_call *call;

	while (r->unpark && (call = txn_queue_pop(&r->parked)) != NULL)
		txn_queue_push(&r->queued, call);
	r->unpark = false;
	if (txn_take_prepared(r->state, &prepared)) {
		txn_completion_start(sh, &prepared);
	} else if (release_first_held(sh)) {
		return true;
	} else if ((call = txn_queue_pop(&r->queued)) != NULL) {
		call->result = decide(r->state, call);
		call->coordinator_epoch = sh->epoch;
		if (txn_write_records(r->state) > 0)
			r->writing = call;
		else if (refusal_may_be_stale(r->state, call) && groups_lease_in_doubt(sh->p))
			txn_call_fail(call, KAFKA_COORDINATOR_NOT_AVAILABLE);
		else
			settle(sh, call);
	} else if (txn_next_deadline(r->state) <= (int64_t)(now_us(sh->p) / 1000)) {
		txn_tick(r->state);
	} else {
		return false;
	}
	return true;
}

static void poll_shard(struct gshard *sh)
{
	sh->txn->unpark = true;
	if (load_takes_long(sh))
		txn_queue_fail(&sh->txn->queued, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
}

static const struct coordinator_ops ops = {
	.topic = "__transaction_state", .partitions_setting = "transaction.state.log.num.partitions",
	.open = open_shard, .close = close_shard, .replay = replay, .loaded = loaded, .set_time = set_time,
	.pending_write = pending_write, .write_at = write_at, .written = written, .step = step, .poll = poll_shard,
};

/* ---- the process ---- */

static int64_t take_producer_id(struct txn_env *env)
{
	struct gproc *p = (struct gproc *)(void *)((char *)env - offsetof(struct gproc, txn.env));
	struct txn_process *t = &p->txn;
	int64_t id = t->producer_ids_n > 0 ? t->producer_ids[--t->producer_ids_n] : -1;

	while (t->producer_ids_n + t->producer_ids_requested < TXN_PRODUCER_IDS && groups_request_producer_id(p))
		t->producer_ids_requested++;
	return id;
}

void txn_process_add_producer_id(struct gproc *p, int64_t id)
{
	struct txn_process *t = &p->txn;

	if (t->producer_ids_requested == 0)
		return;
	t->producer_ids_requested--;
	if (id < 0)
		return;			/* parked calls ask again at the next tick */
	t->producer_ids[t->producer_ids_n++] = id;
	if (t->producer_ids_n == 1)
		coordinator_poll(&t->coordinator, true, 0);
}

static void log_refusals(struct gproc *p)
{
	struct txn_process *t = &p->txn;
	char detail[100];

	if (t->env.refused_for_memory == t->refusals_logged ||
	    (t->refusals_logged_us > 0 && now_us(p) - t->refusals_logged_us < REFUSAL_LOG_INTERVAL_US))
		return;
	snprintf(detail, sizeof detail, "refused=%llu used_bytes=%lld",
		 (unsigned long long)(t->env.refused_for_memory - t->refusals_logged), (long long)t->env.memory_bytes);
	p->env->log(p->env, LOG_WARN, "transactional ids use all of transactions.memory.bytes: requests are refused",
		    detail,
		    "Raise transactions.memory.bytes, or lower transactional.id.expiration.ms if clients use each id "
		    "only once.");
	t->refusals_logged = t->env.refused_for_memory;
	t->refusals_logged_us = now_us(p);
}

static void log_evictions(struct gproc *p)
{
	struct txn_process *t = &p->txn;
	char detail[40];

	if (t->env.evicted == t->evictions_logged ||
	    (t->evictions_logged_us > 0 && now_us(p) - t->evictions_logged_us < REFUSAL_LOG_INTERVAL_US))
		return;
	snprintf(detail, sizeof detail, "expired=%llu", (unsigned long long)(t->env.evicted - t->evictions_logged));
	p->env->log(p->env, LOG_WARN,
		    "transactions.memory.bytes is nearly used up: the longest idle transactional ids expire early",
		    detail, "This is harmless if clients use each id only once. Otherwise raise the limit.");
	t->evictions_logged = t->env.evicted;
	t->evictions_logged_us = now_us(p);
}

/* For worker/stuck_client.h. */
static void announce_stalled_offset_commits(struct gproc *p)
{
	uint64_t now_ms = now_us(p) / 1000;

	if (now_ms < p->txn.stalls_due_ms)
		return;
	p->txn.stalls_due_ms = now_ms + STALL_PERIOD_MS;
	if (txn_find_stalled_offset_commit(&p->txn.env))
		atomic_store(bell_word(p->env->bells, BELL_STALLED_OFFSETS_MS), now_ms + STALL_PERIOD_MS);
}

void txn_process_tick(struct gproc *p)
{
	announce_stalled_offset_commits(p);
	txn_evict_idle(&p->txn.env, (int64_t)(now_us(p) / 1000));
	coordinator_poll(&p->txn.coordinator, true, 0);
	txn_link_tick(p);
	txn_completion_retry(p);
	txn_markers_poll(p);
	txn_barrier_poll(p);
	log_refusals(p);
	log_evictions(p);
}

void txn_process_init(struct gproc *p)
{
	struct conf *c = p->env->conf;

	p->txn.env = (struct txn_env){
		.timeout_ms_max = (int32_t)conf_int(c, "transaction.max.timeout.ms"),
		.id_expiration_ms = conf_int(c, "transactional.id.expiration.ms"),
		.memory_bytes_max = conf_int(c, "transactions.memory.bytes"),
		.take_producer_id = take_producer_id,
	};
	coordinator_init(&p->txn.coordinator, p, &ops);
	p->txn.env.writes_version_0 = p->txn.coordinator.kafka_release < 40;
}

void txn_process_stop(struct gproc *p)
{
	coordinator_drop_all(&p->txn.coordinator);
	txn_link_release(p);
	txn_markers_release(p);
	txn_barrier_release(p);
	txn_completion_retry(p);	/* frees them, since their shards are gone */
}
