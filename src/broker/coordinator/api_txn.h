/* api_txn.h - the transaction APIs of the coordinator process. */
#ifndef BROKER_COORDINATOR_API_TXN_H
#define BROKER_COORDINATOR_API_TXN_H

#include "broker/coordinator/groups.h"

/* How long a request waits for the previous transaction to complete before the client is told to retry. */
#define TXN_CLIENT_WAIT_US UINT64_C(500000)

/* Serves a decoded request, now or later. False: it is not one of the transaction APIs. */
bool api_txn_begin(struct greq *q);

/* api_txn_admin.c */
void api_describe_transactions(struct greq *q);
void api_list_transactions(struct greq *q);
/* api_topic_users.c */
void api_describe_topic_users(struct greq *q);

/* api_txn_offsets.c: TxnOffsetCommit, which runs on the group's shard after the transaction coordinator agreed. */
void api_txn_commit_begin(struct greq *q);
void api_txn_commit_run(struct greq *q, struct gshard *sh);
/* error applies to the partitions that have none of their own. */
void api_txn_commit_reply(struct greq *q, int16_t error);
/* Counts the markers that the shard has seen of this producer, and of others that share the counter. */
uint32_t *api_txn_marker_count(struct gshard *sh, int64_t producer_id);

#endif
