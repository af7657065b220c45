/*
 * sender.h - sends the record batches of one topic for `moldau produce`.
 *
 * One request for each batch would wait for one sync each. So batches are queued, and go out in a round: each leader
 * gets the batches of all its partitions in one request, and several such requests at once. A round repeats nothing.
 * What it has not delivered is then sent batch by batch, in order and with retries. The next round is queued while
 * the brokers work on this one, but does not start before this one is delivered whole. A round's batches
 * are compressed together, just before it starts.
 */
#ifndef TOOLS_RECORDS_SENDER_H
#define TOOLS_RECORDS_SENDER_H

#include <time.h>

#include "tools/kclient.h"
#include "wire/batch.h"

/* The input lines of a batch's first and last record. Lines between them may have gone to other partitions. */
struct line_range {
	uint64_t first, last;
};

struct sender {
	/* Set by the caller. */
	struct kc *k;
	const char *topic;
	int16_t acks;
	unsigned codec;

	uint64_t sent, batches;		/* records and batches that were acknowledged */
	uint64_t unknown;		/* after a failure: further records that may have been stored */

	/* private */
	unsigned cpus;			/* that compress */
	int64_t id;			/* with acks=all: the broker drops what it has already; -1: it does not */
	int16_t epoch;
	time_t refreshed;		/* when the leaders were looked up */
	struct send_queue *queues;	/* by partition */
	struct round *round;		/* that is under way; NULL: none */
	int32_t parts;
	size_t queued_bytes;
};

/* These return the exit status, and have printed any error. sender_close() must follow in any case. */
int sender_open(struct sender *s, int32_t parts);
/* Empties the builder into the partition's queue, and starts a round if there is no more room. */
int sender_add(struct sender *s, int32_t part, struct batch_builder *builder, struct line_range lines);
/* Keeps a round moving. Call it between two pieces of input. */
void sender_poll(struct sender *s);
/* Returns when all that was added is delivered. */
int sender_flush(struct sender *s);
void sender_close(struct sender *s);

#endif
