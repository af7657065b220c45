/*
 * replica_traffic.h - the bytes that clients write to and read from each replica, in the broker's shared pages.
 *
 * The counters belong to a slot of the partition table and are never reset, so only their growth has a meaning. On a
 * broker with more than REPLICA_TRAFFIC_CELLS_MAX replicas, several share a cell.
 */
#ifndef IPC_REPLICA_TRAFFIC_H
#define IPC_REPLICA_TRAFFIC_H

#include <stdatomic.h>

#include "ipc/bell.h"

#define REPLICA_TRAFFIC_CELLS_MAX 32768u

struct replica_traffic {
	_Atomic uint64_t bytes_in, bytes_out;
};

struct replica_traffic *bell_replica_traffic(struct bells *b, uint32_t slot);

static inline void replica_traffic_add_in(struct bells *b, uint32_t slot, uint64_t bytes)
{
	atomic_fetch_add_explicit(&bell_replica_traffic(b, slot)->bytes_in, bytes, memory_order_relaxed);
}

static inline void replica_traffic_add_out(struct bells *b, uint32_t slot, uint64_t bytes)
{
	atomic_fetch_add_explicit(&bell_replica_traffic(b, slot)->bytes_out, bytes, memory_order_relaxed);
}

#endif
