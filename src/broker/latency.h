/* latency.h - histograms of the time that requests and their stages take, in each process' shared counters. */
#ifndef BROKER_LATENCY_H
#define BROKER_LATENCY_H

#include <stdatomic.h>

#include "broker/tallies.h"

enum latency_class {
	LATENCY_PRODUCE,
	LATENCY_FETCH_CONSUMER,
	LATENCY_FETCH_FOLLOWER,
	LATENCY_LIST_OFFSETS,
	LATENCY_METADATA,
	LATENCY_OFFSET_COMMIT,
	LATENCY_OTHER,
	LATENCY_REQUESTS_N,		/* those run from the frame to the response; stages of acks=all follow */
	LATENCY_QUEUE = LATENCY_REQUESTS_N,	/* from the frame to the write */
	LATENCY_WRITE,
	LATENCY_COMMIT,			/* from then until the high watermark has passed it: the next three */
	LATENCY_LEADER_SYNC,		/* from a write until it is durable */
	LATENCY_FOLLOWER_FETCH,		/* from a write until it is sent to a follower */
	LATENCY_FOLLOWER_SYNC,
	LATENCY_RESPONSE,		/* behind earlier requests of its connection */
	LATENCY_STAGES_END,		/* LATENCY_PHASE() follows */
	LATENCY_CLASSES_N = LATENCY_STAGES_END + 12
};

/* Kafka's division of a Produce or a Fetch: before it is begun, until its work is done, and waiting after that. */
enum latency_phase {
	LATENCY_QUEUED,
	LATENCY_LOCAL,
	LATENCY_REMOTE,
	LATENCY_THROTTLED,		/* the pause that a quota imposes after the response */
};

#define LATENCY_PHASE(class, phase) (LATENCY_STAGES_END + 4 * (int)(class) + (int)(phase))

/* A histogram is a count for each bound, a count of slower requests, and the sum of all times. None is cumulative. */
#define LATENCY_BOUNDS 15
#define LATENCY_SUM (LATENCY_BOUNDS + 1)
#define LATENCY_WORDS (LATENCY_BOUNDS + 2)
#define LATENCY_FIRST_WORD 512

_Static_assert(COUNTERS_N <= LATENCY_FIRST_WORD, "the histograms come after the counters");
_Static_assert(LATENCY_FIRST_WORD + LATENCY_CLASSES_N * LATENCY_WORDS <= TALLY_FIRST, "the histograms fit");

static inline uint32_t latency_bound_us(int bucket)
{
	static const uint32_t bounds[LATENCY_BOUNDS] = { 100, 250, 500, 1000, 2500, 5000, 10000, 25000, 50000, 100000,
							 250000, 500000, 1000000, 2500000, 10000000 };

	return bounds[bucket];
}

static inline _Atomic uint64_t *latency_histogram(_Atomic uint64_t *counters, enum latency_class class)
{
	return counters + LATENCY_FIRST_WORD + (size_t)class * LATENCY_WORDS;
}

/* Only the owner writes its counters, so no read-modify-write instruction is needed. */
static inline void latency_observe(_Atomic uint64_t *counters, enum latency_class class, uint64_t us)
{
	_Atomic uint64_t *words = latency_histogram(counters, class);
	int bucket = 0;

	while (bucket < LATENCY_BOUNDS && us > latency_bound_us(bucket))
		bucket++;
	atomic_store_explicit(&words[bucket], atomic_load_explicit(&words[bucket], memory_order_relaxed) + 1,
			      memory_order_relaxed);
	atomic_store_explicit(&words[LATENCY_SUM], atomic_load_explicit(&words[LATENCY_SUM], memory_order_relaxed) + us,
			      memory_order_relaxed);
}

/* Before the storage process is woken for an append. It takes the word, which has the time of the oldest. */
static inline void latency_note_sync_request(struct bells *bells, uint64_t now_us)
{
	_Atomic uint64_t *asked_us = bell_word(bells, BELL_SYNC_ASKED_US);

	if (atomic_load_explicit(asked_us, memory_order_relaxed) == 0)
		atomic_store_explicit(asked_us, now_us, memory_order_relaxed);
}

#endif
