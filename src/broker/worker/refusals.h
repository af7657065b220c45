/*
 * refusals.h - the batches of idempotent producers that a connection was told to retry.
 *
 * A producer keeps up to five batches in flight. If one is refused for a passing reason, those behind it must not be
 * judged as if it had never been sent:
 *   - OUT_OF_ORDER_SEQUENCE_NUMBER makes librdkafka raise its epoch and resend everything unacknowledged, including
 *     batches that are stored already;
 *   - a partition that does not know the producer would accept them, and so reorder or lose the refused batch.
 * They get a retriable error instead. Only rising sequence numbers count as in flight behind a refused batch, so a
 * client that gave it up gets the real result with its next retry.
 */
#ifndef BROKER_REFUSALS_H
#define BROKER_REFUSALS_H

#include "base/str.h"

#define REFUSALS_MAX 4096		/* for a connection; all are forgotten when one more comes */

struct batch_position {
	uint64_t stream;		/* hash of the partition, the producer id and its epoch */
	int32_t sequence;		/* -1: not an idempotent producer's batch */
};

struct refusals {			/* zero is empty */
	struct batch_position *last;	/* the last refused batch of each stream, sorted by stream */
	uint32_t n, capacity;
};

/* topic is its name or id, as the request has it. records need not be valid. */
struct batch_position refusals_position_of(struct bytes topic, int32_t partition, struct bytes records);
/* Was the batch sent behind one that has to be retried? */
bool refusals_precede(const struct refusals *r, struct batch_position at);
/* Would this be the first refusal of the batch's producer in its partition, and is there room to remember it? */
bool refusals_would_be_first(const struct refusals *r, struct batch_position at);
void refusals_note_result(struct refusals *r, struct batch_position at, bool retriable);
void refusals_release(struct refusals *r);

#endif
