/*
 * txn_markers.c - appends transaction markers to the partitions that this broker leads (WriteTxnMarkers).
 *
 * This runs in the coordinator process because a marker in __consumer_offsets also ends the pending offsets of its
 * producer, in the same step. A marker counts as written when the high watermark has passed it.
 */
#include "broker/coordinator/api_txn.h"
#include "broker/part_conf.h"
#include "wire/kafka_error.h"

/* Short, because other transactions' markers wait behind this one on the connection. The coordinator retries. */
#define MARKER_TIMEOUT_US UINT64_C(2000000)
#define PENDING (-2)			/* in place of an error code: no result yet */

struct marker_target {
	bool appended;
	uint32_t slot;
	int32_t leader_epoch;
	struct uuid topic_id;
	int32_t partition;
	struct part_ticket ticket;
};

struct marker_write {
	struct marker_write *next;
	struct txn_call *call;
	struct marker_target targets[];	/* one for each partition of the call */
};

static uint64_t now_us(const struct gproc *p)
{
	return p->env->clock->mono_us(p->env->clock);
}

static int16_t storage_error(const struct gproc *p, uint32_t slot, int err)
{
	if (err == E_FENCED || (err == E_NOENT && part_slot_state(p->env->table, slot) != PART_OFFLINE))
		return KAFKA_NOT_LEADER_OR_FOLLOWER;
	return KAFKA_KAFKA_STORAGE_ERROR;
}

static int16_t find_partition(const struct gproc *p, const struct txn_partition *tp, struct image_topic *ret_topic,
			      struct image_part *ret_part)
{
	if (!p->im || !image_topic_by_name(p->im, tp->topic, ret_topic) ||
	    !image_part(p->im, ret_topic, tp->partition, ret_part))
		return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
	if (mirror_is_read_only(ret_topic->mirror))
		return KAFKA_POLICY_VIOLATION;
	if (ret_part->leader != p->env->node_id || ret_part->slot == PART_SLOT_NONE)
		return KAFKA_NOT_LEADER_OR_FOLLOWER;
	/* Without this check, every retry would add a marker that cannot be committed. */
	if (ret_part->isr_n < image_min_isr(ret_topic, ret_part))
		return KAFKA_NOT_ENOUGH_REPLICAS;
	return KAFKA_NONE;
}

static int16_t append_to_log(struct gproc *p, const struct txn_call *call, const struct image_topic *topic,
			     struct marker_target *target)
{
	struct role_env *env = p->env;
	struct part_conf conf = part_conf_of(&topic->conf);
	struct part_appended appended = { .wake_mask = 0 };
	int64_t now_ms = cluster_now_ms(env);
	uint8_t bytes[BATCH_MARKER_BYTES];
	struct part_batch batch = {
		.head = bytes, .rest = bytes + BATCH_HEAD, .rest_len = BATCH_MARKER_BYTES - BATCH_HEAD, .records = 1,
		.max_timestamp = now_ms, .producer_id = call->producer.id, .producer_epoch = call->producer.epoch,
		.base_sequence = -1, .transactional = true, .control = true, .from_coordinator = true,
		.epoch_per_txn = call->version >= 2,
	};

	batch_marker(bytes, 0, target->leader_epoch, call->producer.id, call->producer.epoch,
		     call->commit ? BATCH_COMMIT : BATCH_ABORT, call->coordinator_epoch, now_ms);
	int err = part_append(env->table, target->slot, &target->topic_id, target->partition, target->leader_epoch,
			      &conf, &batch, 1, now_ms, &appended);

	bell_mark_mask(env->bells, appended.wake_mask, target->slot);
	if (err == E_AGAIN)
		return PENDING;
	if (err)
		return storage_error(p, target->slot, err);
	if (batch.err)
		return batch.kafka_error;
	target->appended = true;
	target->ticket = appended.ticket;
	return PENDING;
}

static int16_t append_to_offsets(struct gshard *sh, const struct txn_call *call, const struct image_topic *topic,
				 struct marker_target *target)
{
	if (sh->state == G_ABSENT)
		return KAFKA_NOT_LEADER_OR_FOLLOWER;
	if (sh->state == G_LOADING || sh->running || shard_writing(sh->s))
		return PENDING;
	int16_t error = append_to_log(sh->p, call, topic, target);

	/* With another generation the shard is about to be loaded again, and then it reads the marker. */
	if (target->appended && target->ticket.generation == sh->generation) {
		sh->end = target->ticket.end_offset;
		(*api_txn_marker_count(sh, call->producer.id))++;
		shard_end_transaction(sh->s, call->producer.id, call->commit);
	}
	return error;
}

static int16_t append_marker(struct gproc *p, const struct txn_call *call, const struct txn_partition *tp,
			     struct marker_target *target)
{
	struct image_topic topic;
	struct image_part part;
	int16_t error = find_partition(p, tp, &topic, &part);

	if (error)
		return error;
	if (str_is(tp->topic, p->txn.coordinator.ops->topic))
		return KAFKA_INVALID_TOPIC_EXCEPTION;
	*target = (struct marker_target){ .slot = part.slot, .leader_epoch = part.leader_epoch, .topic_id = topic.id,
		.partition = part.index };
	if (!str_is(tp->topic, p->groups.ops->topic))
		return append_to_log(p, call, &topic, target);
	if (tp->partition >= p->groups.partitions)
		return KAFKA_NOT_LEADER_OR_FOLLOWER;
	return append_to_offsets(&p->groups.shards[tp->partition], call, &topic, target);
}

static int16_t await_commit(struct gproc *p, const struct marker_target *target)
{
	struct part_view view;

	part_wait(p->env->table, target->slot);	/* groups_wake() withdraws it */
	int err = part_view(p->env->table, target->slot, &target->topic_id, target->partition, &view);

	if (err)
		return storage_error(p, target->slot, err);
	if (view.generation != target->ticket.generation)
		return KAFKA_NOT_LEADER_OR_FOLLOWER;
	if (view.high_watermark >= target->ticket.end_offset)
		return KAFKA_NONE;
	return view.leads && view.leader_epoch == target->leader_epoch ? PENDING : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

/* Ends the write if every partition has its result, and otherwise puts it on the list of those in progress. */
static void advance(struct gproc *p, struct marker_write *write)
{
	struct txn_call *call = write->call;
	bool expired = now_us(p) - call->started_us > MARKER_TIMEOUT_US, pending = false;

	for (int32_t i = 0; i < call->partitions_n; i++) {
		struct txn_partition *tp = &call->partitions[i];
		struct marker_target *target = &write->targets[i];

		if (tp->error == PENDING && !target->appended)
			tp->error = append_marker(p, call, tp, target);
		if (tp->error == PENDING && target->appended)
			tp->error = await_commit(p, target);
		if (tp->error == PENDING && expired)
			tp->error = KAFKA_REQUEST_TIMED_OUT;
		pending |= tp->error == PENDING;
	}
	if (pending) {
		write->next = p->txn.marker_writes;
		p->txn.marker_writes = write;
		return;
	}
	mem_free(write);
	call->result = (struct txn_result){ .producer = call->producer };
	call->done(call);
}

void txn_markers_write(struct gproc *p, struct txn_call *call)
{
	if (call->producer.id < 0 || call->producer.epoch < 0) {
		txn_call_fail(call, KAFKA_INVALID_REQUEST);
		return;
	}
	struct marker_write *write = mem_alloc(sizeof *write + (size_t)call->partitions_n * sizeof write->targets[0]);

	write->call = call;
	call->started_us = now_us(p);
	for (int32_t i = 0; i < call->partitions_n; i++)
		call->partitions[i].error = PENDING;
	advance(p, write);
}

void txn_markers_poll(struct gproc *p)
{
	struct marker_write *write = p->txn.marker_writes;

	p->txn.marker_writes = NULL;
	for (struct marker_write *next; write; write = next) {
		next = write->next;
		advance(p, write);
	}
}

void txn_markers_release(struct gproc *p)
{
	for (struct marker_write *write; (write = p->txn.marker_writes) != NULL;) {
		struct txn_call *call = write->call;

		p->txn.marker_writes = write->next;
		mem_free(write);
		txn_call_fail(call, KAFKA_NOT_LEADER_OR_FOLLOWER);
	}
}
