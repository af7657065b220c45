/*
 * log_sizes.h - the sizes of this broker's replicas, cheap enough to be asked for at every scrape.
 *
 * The active segment's size is in the partition table. Older segments cost system calls, so their sum is kept until the
 * log rolls, is truncated or loses its start, and for at most a minute, because compaction shrinks them unnoticed.
 */
#ifndef BROKER_AGENT_LOG_SIZES_H
#define BROKER_AGENT_LOG_SIZES_H

#include "broker/role.h"
#include "meta/image.h"

struct log_sizes {			/* zero is empty */
	struct closed_segments *by_slot;
	uint32_t slots;
};

/*
 * The size in bytes. After `deadline_us` (monotonic) it makes no system calls and uses the last sum. -1: there is no
 * such replica here, or no sum yet.
 */
int64_t log_sizes_get(struct log_sizes *sizes, struct role_env *env, const struct image_topic *topic, int32_t partition,
		      uint32_t slot, uint64_t deadline_us);

#endif
