/*
 * share.h - share groups (KIP-932) in their coordinator: the operations that the process calls. shard.h has the rules
 * for all of them.
 *
 * The coordinator keeps the members, and the durable delivery state of each partition (share_window.h), which that
 * partition's leader reads and writes. Both are records of __consumer_offsets, so resetting or deleting a group is one
 * write.
 *
 * Invariants:
 *   SHARE-4 A partition's state is written only by a leader that read it with the highest leader epoch so far.
 *   SHARE-5 Resetting or deleting a partition's state changes its state epoch, which fences what leaders have cached.
 *   SHARE-9 share.auto.offset.reset applies to the partitions that a topic had when the group first got state for it.
 *           Those added later start at offset 0, because producers may find them before the members do.
 *
 * The operations with a group_call take the request and give port->reply the response, both as generated structs.
 * The request lives as long as the call, and may be reordered.
 */
#ifndef GROUP_SHARE_H
#define GROUP_SHARE_H

#include "group/shard.h"
#include "wire/kafka_gen.h"

typedef struct describe_share_group_offsets_request_describe_share_group_offsets_request_group share_offsets_query;
typedef struct describe_share_group_offsets_response_describe_share_group_offsets_response_group share_offsets_group;
typedef struct describe_share_group_offsets_response_describe_share_group_offsets_response_topic share_offsets_topic;
typedef struct describe_share_group_offsets_response_describe_share_group_offsets_response_partition
	share_offsets_partition;

void shard_share_heartbeat(struct shard *s, struct group_call *c, struct share_group_heartbeat_request *request);
/* Views into the state and the port's topics; arrays from the arena. E_LIMIT: the arena is full. */
int shard_share_describe(struct shard *s, struct str group, struct arena *arena,
			 struct share_group_describe_response_described_group *ret) MUST_CHECK;

/* Creates the state of a partition that has none, if a member subscribes to its topic. */
void shard_share_read_state(struct shard *s, struct group_call *c,
			    const struct read_share_group_state_request *request);
void shard_share_write_state(struct shard *s, struct group_call *c,
			     const struct write_share_group_state_request *request);

bool shard_share_has_members(struct shard *s, struct str group);
/*
 * To be called every few seconds. Visits the partitions whose records wait for dead letters and whose state has not
 * changed since the previous call, and visits them again at every fifth call.
 */
void shard_share_visit_waiting(struct shard *s, struct str group,
			       void (*visit)(void *ctx, const struct uuid *topic, int32_t partition), void *ctx);

/* As shard_share_describe(). Each lag is the number of finished records after the start offset, or -1: the caller knows
 * where the logs end. */
int shard_share_describe_offsets(struct shard *s, const share_offsets_query *query, struct arena *arena,
				 share_offsets_group *ret) MUST_CHECK;
void shard_share_alter_offsets(struct shard *s, struct group_call *c,
			       const struct alter_share_group_offsets_request *request);
void shard_share_delete_offsets(struct shard *s, struct group_call *c,
				const struct delete_share_group_offsets_request *request);

#endif
