/* fetchers.h - which of a broker's fetcher processes copies which replica. */
#ifndef IPC_FETCHERS_H
#define IPC_FETCHERS_H

#include <stdatomic.h>

#include "ipc/bell.h"

#define WORKERS_PER_FETCHER 3

/* configured: num.replica.fetchers, where 0 leaves the choice to the broker. */
static inline unsigned fetchers_choose(int64_t configured, int64_t workers)
{
	int64_t n = configured > 0 ? configured : (workers + WORKERS_PER_FETCHER - 1) / WORKERS_PER_FETCHER;

	return n < 1 ? 1 : n < PROC_FETCHERS_MAX ? (unsigned)n :
						   PROC_FETCHERS_MAX;
}

/* It stays the same until the broker stops, so two processes never copy the same replica. */
static inline unsigned fetchers_count(struct bells *b)
{
	uint64_t n = atomic_load_explicit(bell_word(b, BELL_FETCHERS), memory_order_relaxed);

	return n >= 1 && n <= PROC_FETCHERS_MAX ? (unsigned)n : 1;
}

static inline unsigned fetcher_proc(unsigned index)
{
	return index == 0 ? PROC_FETCHER : PROC_SECOND_FETCHER + index - 1;
}

/* Not slot % count: with three fetchers and three replicas, one would get just the slots that this broker leads. */
static inline unsigned fetcher_of_slot(uint32_t slot, unsigned count)
{
	return (slot + slot / count) % count;
}

static inline void fetchers_nudge(struct bells *b)
{
	for (unsigned i = 0; i < fetchers_count(b); i++)
		bell_nudge(b, fetcher_proc(i));
}

#endif
