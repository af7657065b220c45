/* replication.h - what request handlers need to know of a partition's followers. */
#ifndef BROKER_WORKER_API_REPLICATION_H
#define BROKER_WORKER_API_REPLICATION_H

#include "broker/worker/api/api.h"
#include "part/role.h"

/* Records what a follower's Fetch says; errors of part_record_progress(). *ret_first: PART_PROGRESS_FIRST. */
int replication_record_progress(struct worker *w, uint32_t slot, const struct part_progress *progress,
				bool *ret_first) MUST_CHECK;
/* leader.replication.throttled.* limit what this follower is sent of the partition. */
bool replication_is_throttled(const struct api_place *place, int32_t follower);
/* For such a follower: whether it may be sent records now, and what it was sent. */
bool replication_may_send(struct worker *w);
void replication_count_sent(struct worker *w, uint64_t bytes);
/* [KIP-392] An in-sync follower in `rack` that has `offset`, if this leader is in another rack; otherwise -1. */
int32_t replication_read_replica(struct req *q, uint32_t slot, struct str rack, int64_t offset);
/* The quorum and a member of the ISR have both been silent for so long that another broker may lead by now. */
bool replication_is_isolated(struct worker *w, uint32_t slot);
/* The partition has other replicas, and the quorum has been silent for so long that one of them may lead. */
bool replication_may_be_deposed(struct worker *w, uint32_t slot);
/* A new leader's high watermark has not reached the start of its epoch, so records above it may be acknowledged. */
bool replication_has_stale_high_watermark(struct worker *w, uint32_t slot, const struct part_view *v);
/* The smallest log start offset of this replica, which has `own`, and its in-sync followers. */
int64_t replication_low_watermark(struct worker *w, uint32_t slot, int64_t own);

#endif
