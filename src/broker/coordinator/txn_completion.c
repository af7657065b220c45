/*
 * txn_completion.c - takes a prepared transaction to its Complete state.
 *
 *     wait until the Prepare record is committed (TXN-2)
 *         -> write markers, one call for each partition leader; repeat for the partitions that failed
 *         -> write the Complete record
 *
 * Every step is retried until it succeeds or this broker stops being the coordinator. The next coordinator finds the
 * Prepare record and starts over. A marker that is written twice is harmless.
 */
#include <stdio.h>

#include "base/assert.h"
#include "broker/coordinator/groups.h"
#include "wire/kafka_error.h"

#define STUCK_US UINT64_C(30000000)	/* a transaction that takes this long to complete is logged once */

enum completion_step { AWAIT_PREPARE, WRITE_MARKERS, WRITE_COMPLETE };

struct completion {
	struct gproc *p;
	struct completion *next;	/* in txn_process.completions */
	int32_t shard;
	uint64_t life;
	enum completion_step step;
	uint64_t started_us;		/* 0 once it was logged as stuck */
	struct arena arena;
	struct txn_call call;		/* to the coordinator, and the template of the marker calls */
	struct txn_partition *remaining;
	int32_t remaining_n;
	int32_t outstanding;		/* marker calls */
	uint64_t commit_number;		/* for the barrier; 0: it aborts, or has its markers */
};

static void run_step(struct completion *c);

static void retry_later(struct completion *c)
{
	c->next = c->p->txn.completions;
	c->p->txn.completions = c;
}

static void leave_barrier(struct completion *c)
{
	if (c->commit_number != 0)
		txn_barrier_remove_commit(c->p, c->commit_number);
	c->commit_number = 0;
}

static void free_completion(struct completion *c)
{
	leave_barrier(c);
	arena_release(&c->arena);
	mem_free(c);
}

/* ---- markers ---- */

/* A partition that refuses the epoch has seen a later one, so this marker was written before. */
static bool marker_is_written(int16_t error)
{
	/* A mirror topic refuses it: that has replaced the topic to which the transaction wrote. */
	return error == KAFKA_NONE || error == KAFKA_INVALID_PRODUCER_EPOCH || error == KAFKA_POLICY_VIOLATION;
}

static void log_if_stuck(struct completion *c)
{
	struct role_env *env = c->p->env;
	const struct txn_partition *first = &c->remaining[0];
	char detail[400];

	if (c->started_us == 0 || env->clock->mono_us(env->clock) - c->started_us < STUCK_US)
		return;
	c->started_us = 0;
	snprintf(detail, sizeof detail, "producer_id=%lld partitions=%d first=%.*s-%d error=%s",
		 (long long)c->call.producer.id, c->remaining_n, first->topic.len, first->topic.p, first->partition,
		 kafka_error_name(first->error));
	env->log(env, LOG_WARN, "transaction markers could not be written for 30 seconds", detail,
		 "They are retried until the partition has a leader and enough in-sync replicas.");
}

static void end_marker_call(struct completion *c)
{
	int32_t kept = 0;

	if (--c->outstanding > 0)
		return;
	for (int32_t i = 0; i < c->remaining_n; i++)
		if (!marker_is_written(c->remaining[i].error))
			c->remaining[kept++] = c->remaining[i];
	c->remaining_n = kept;
	if (kept > 0) {
		log_if_stuck(c);
		retry_later(c);
		return;
	}
	leave_barrier(c);
	c->step = WRITE_COMPLETE;
	run_step(c);
}

static void on_markers_written(struct txn_call *call)
{
	struct completion *c = call->owner;

	mem_free(call);
	end_marker_call(c);
}

/* -1: there is no leader, and the partition's error says whether it needs a marker at all. */
static int32_t find_leader(const struct gproc *p, struct txn_partition *tp)
{
	struct image_topic topic;
	struct image_part part;

	/* This image names us coordinator, so it is at least as new as the one that admitted the partition. */
	if (!image_topic_by_name(p->im, tp->topic, &topic) || !image_part(p->im, &topic, tp->partition, &part)) {
		tp->error = KAFKA_NONE;		/* deleted */
		return -1;
	}
	tp->error = KAFKA_LEADER_NOT_AVAILABLE;
	return part.leader;
}

/* Moves the partitions that have the leader of v[0] to the front. Returns how many they are. */
static int32_t gather_by_leader(struct txn_partition *v, int32_t *leaders, int32_t n)
{
	int32_t same = 1;

	for (int32_t i = 1; i < n; i++) {
		if (leaders[i] != leaders[0])
			continue;
		struct txn_partition moved = v[same];

		v[same] = v[i];
		v[i] = moved;
		leaders[i] = leaders[same];
		leaders[same++] = leaders[0];
	}
	return same;
}

static void write_markers(struct completion *c)
{
	int32_t *leaders = mem_alloc(((size_t)c->remaining_n + 1) * sizeof *leaders);

	for (int32_t i = 0; i < c->remaining_n; i++)
		leaders[i] = find_leader(c->p, &c->remaining[i]);
	c->outstanding = 1;		/* for this loop, since calls may be done at once */
	for (int32_t at = 0, n; at < c->remaining_n; at += n) {
		n = gather_by_leader(&c->remaining[at], &leaders[at], c->remaining_n - at);
		if (leaders[at] < 0)
			continue;
		struct txn_call *call = mem_alloc(sizeof *call);

		*call = c->call;
		call->kind = TXN_CALL_MARKERS;
		call->partitions = &c->remaining[at];
		call->partitions_n = n;
		call->done = on_markers_written;
		c->outstanding++;
		if (leaders[at] == c->p->env->node_id)
			txn_markers_write(c->p, call);
		else
			txn_link_send(c->p, leaders[at], call);
	}
	mem_free(leaders);
	end_marker_call(c);
}

/* ---- steps ---- */

static void on_coordinator_done(struct txn_call *call)
{
	struct completion *c = call->owner;

	if (call->result.error) {
		retry_later(c);
	} else if (c->step == AWAIT_PREPARE) {
		c->step = WRITE_MARKERS;
		run_step(c);
	} else {
		free_completion(c);
	}
}

static void run_step(struct completion *c)
{
	const struct coordinator *coordinator = &c->p->txn.coordinator;

	if (c->shard >= coordinator->partitions || coordinator->shards[c->shard].life != c->life) {
		free_completion(c);
	} else if (c->step == WRITE_MARKERS && c->commit_number != 0 && txn_barrier_holds(c->p, c->commit_number)) {
		retry_later(c);
	} else if (c->step == WRITE_MARKERS) {
		write_markers(c);
	} else {
		c->call.kind = c->step == AWAIT_PREPARE ? TXN_CALL_AWAIT_COMMIT : TXN_CALL_COMPLETE;
		txn_submit(c->p, &c->call);
	}
}

void txn_completion_start(struct gshard *sh, const struct txn_info *prepared)
{
	struct clock *clock = sh->p->env->clock;

	if (coordinator_shard(sh->coordinator, prepared->id) != sh)
		return;			/* partitions were added to the topic, and no request reaches this id */
	struct completion *c = mem_alloc(sizeof *c);

	*c = (struct completion){
		.p = sh->p, .shard = sh->partition, .life = sh->life, .started_us = clock->mono_us(clock),
	};
	arena_init(&c->arena, 1024, SIZE_MAX / 2);	/* a record bounds its size */
	char *id = arena_alloc(&c->arena, (size_t)prepared->id.len + 1);
	int err = txn_partitions(txn_state_of(sh), prepared->id, &c->arena, &c->remaining, &c->remaining_n);

	must(id && err == OK);
	memcpy(id, prepared->id.p, (size_t)prepared->id.len);
	c->call = (struct txn_call){
		.id = { id, prepared->id.len }, .producer = prepared->producer, .version = prepared->version,
		.commit = prepared->state == TXN_PREPARE_COMMIT, .coordinator_epoch = sh->epoch, .owner = c,
		.done = on_coordinator_done,
	};
	c->commit_number = c->call.commit ? txn_barrier_add_commit(c->p) : 0;
	run_step(c);
}

void txn_completion_retry(struct gproc *p)
{
	struct completion *c = p->txn.completions;

	p->txn.completions = NULL;
	for (struct completion *next; c; c = next) {
		next = c->next;
		run_step(c);
	}
}
