/*
 * topic_traffic.h - traffic counters by topic, in the broker's shared pages.
 *
 * A hash table without locks. Workers claim a free cell for a topic by compare-and-swap and add to it. The agent frees
 * the cells of deleted topics when it renders /metrics. A topic may own several cells, which readers add up. A topic
 * that finds no free cell is counted only in the broker's totals.
 */
#ifndef IPC_TOPIC_TRAFFIC_H
#define IPC_TOPIC_TRAFFIC_H

#include <stdatomic.h>

#include "base/str.h"
#include "ipc/bell.h"

#define TRAFFIC_CELLS_MAX 16384u
#define TRAFFIC_PROBES 32u

enum traffic_kind {
	TRAFFIC_RECORDS_IN,
	TRAFFIC_BYTES_IN,
	TRAFFIC_BYTES_OUT,
	TRAFFIC_REPLICATION_IN,
	TRAFFIC_REPLICATION_OUT,
	TRAFFIC_PRODUCES,		/* requests count once for each of their partitions */
	TRAFFIC_FETCHES,
	TRAFFIC_PRODUCES_FAILED,
	TRAFFIC_FETCHES_FAILED,
	TRAFFIC_BYTES_REJECTED,
	TRAFFIC_KINDS_N
};

struct traffic_cell {
	_Atomic uint64_t key;		/* 0: free */
	_Atomic uint64_t counts[TRAFFIC_KINDS_N];
};

struct traffic_table {
	struct traffic_cell *cells;
	uint32_t n;			/* a power of two, at least TRAFFIC_PROBES */
};

struct traffic_table bell_traffic(struct bells *b);

/* Topic ids are random, so 63 of their bits tell them apart. */
static inline uint64_t traffic_key(const struct uuid *topic_id)
{
	uint64_t halves[2];

	memcpy(halves, topic_id->b, sizeof halves);
	return (halves[0] ^ halves[1]) | UINT64_C(1) << 63;
}

static inline uint32_t traffic_index(struct traffic_table table, uint64_t key, uint32_t probe)
{
	return ((uint32_t)key + probe) & (table.n - 1);
}

static inline void traffic_add(struct bells *b, const struct uuid *topic_id, enum traffic_kind kind, uint64_t n)
{
	struct traffic_table table = bell_traffic(b);
	uint64_t key = traffic_key(topic_id);

	for (uint32_t probe = 0; probe < TRAFFIC_PROBES; probe++) {
		struct traffic_cell *cell = &table.cells[traffic_index(table, key, probe)];
		uint64_t owner = atomic_load_explicit(&cell->key, memory_order_acquire);

		if (owner == 0 && atomic_compare_exchange_strong(&cell->key, &owner, key))
			owner = key;
		if (owner == key) {
			atomic_fetch_add_explicit(&cell->counts[kind], n, memory_order_relaxed);
			return;
		}
	}
}

#endif
