/* latency.h - histograms of the time from a request's frame to its response, in each worker's shared counters. */
#ifndef BROKER_LATENCY_H
#define BROKER_LATENCY_H

#include <stdatomic.h>

#include "broker/counters.h"

enum latency_class {
	LATENCY_PRODUCE, LATENCY_FETCH_CONSUMER, LATENCY_FETCH_FOLLOWER, LATENCY_LIST_OFFSETS, LATENCY_METADATA,
	LATENCY_OFFSET_COMMIT, LATENCY_OTHER, LATENCY_CLASSES_N
};

/* A histogram is a count for each bound, a count of slower requests, and the sum of all times. None is cumulative. */
#define LATENCY_BOUNDS 15
#define LATENCY_SUM (LATENCY_BOUNDS + 1)
#define LATENCY_WORDS (LATENCY_BOUNDS + 2)
#define LATENCY_FIRST_WORD 512

_Static_assert(COUNTERS_N <= LATENCY_FIRST_WORD, "the histograms come after the counters");
_Static_assert(LATENCY_FIRST_WORD + LATENCY_CLASSES_N * LATENCY_WORDS <= BELL_COUNTERS, "the histograms fit");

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

#endif
