/*
 * conditional_batch.h - a produced batch that the leader appends only at one offset, and in one leader epoch.
 *
 * The schema registry sends these (REGISTRY-1). The condition is in the two fields of the header that the leader sets
 * anyway, and which the CRC does not cover. A broker that does not know of conditions refuses the batch, because its
 * base offset is not 0. It would ignore a tagged field, and append.
 */
#ifndef BROKER_CONDITIONAL_BATCH_H
#define BROKER_CONDITIONAL_BATCH_H

#include "base/be.h"
#include "wire/batch.h"
#include "wire/kafka_error.h"

#define CONDITIONAL_BATCH_REFUSED KAFKA_OFFSET_OUT_OF_RANGE	/* the log ends elsewhere */

struct batch_condition {
	int64_t offset;			/* -1: the batch has no condition */
	int32_t leader_epoch;
};

static inline void conditional_batch_set(uint8_t head[BATCH_HEAD], struct batch_condition condition)
{
	be64_put(head, (uint64_t)(condition.offset + 1));
	be32_put(head + BATCH_LEN_AT, (uint32_t)condition.leader_epoch);
}

/* Leaves an ordinary producer's batch. */
static inline struct batch_condition conditional_batch_take(uint8_t head[BATCH_HEAD])
{
	int64_t base_offset = (int64_t)be64_get(head);
	struct batch_condition condition = { -1, (int32_t)be32_get(head + BATCH_LEN_AT) };

	if (base_offset <= 0)
		return condition;
	condition.offset = base_offset - 1;
	conditional_batch_set(head, (struct batch_condition){ -1, -1 });
	return condition;
}

#endif
