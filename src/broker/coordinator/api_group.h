/* api_group.h - what the two files of group APIs share. */
#ifndef BROKER_API_GROUP_H
#define BROKER_API_GROUP_H

#include "broker/coordinator/groups.h"

#define GROUP_OPERATIONS 3400	/* READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS as bits */

/* Room for n (at least one) elements in the request's arena; NULL: it is full, and api_answer() will close. */
void *api_room(struct greq *q, int32_t n, size_t size);
/* The array, moved to a larger place when it is full; NULL: the arena is. */
void *api_grown(struct greq *q, void *old, int32_t n, int32_t *cap, size_t size);
/* Moves each name to the front once; how many there are. */
int32_t api_distinct(struct greq *q, struct str *name, int32_t n);
/* Completes a topic's name or id from the cluster image. Returns Kafka's error code for the partition. */
int16_t api_resolve_topic(struct greq *q, struct str *name, struct uuid *id, int32_t partition);
/* Applies group/commit_epoch.h to a commit whose topics api_resolve_topic() has just resolved. */
void api_check_positions(const struct greq *q, struct gshard *sh, struct offset_commit_op *op);
/* Encodes the response for a later groups_answer(). */
void api_encode(struct greq *q, const void *response);
/* Encodes the response and hands it to groups_answer(); closes the connection when parts of it had no room. */
void api_answer(struct greq *q, const void *response);

void api_commit_run(struct greq *q, struct gshard *sh);
/* op: each partition with its own error; NULL: all with one. */
void api_commit_reply(struct greq *q, const struct offset_commit_op *op, int16_t error);
void api_offset_fetch(struct greq *q);
void api_delete_offsets_run(struct greq *q, struct gshard *sh);
void api_delete_offsets_reply(struct greq *q, const struct offset_delete_op *op, int16_t error);

/* api_consumer.c */
void api_consumer_init(struct gproc *p);
void api_consumer_heartbeat_run(struct greq *q, struct gshard *sh);
void api_consumer_heartbeat_fail(struct greq *q, int16_t error);
void api_consumer_describe(struct greq *q);

/* api_streams.c */
void api_streams_init(struct gproc *p);
void api_streams_heartbeat_run(struct greq *q, struct gshard *sh);
void api_streams_heartbeat_fail(struct greq *q, int16_t error);
void api_streams_describe(struct greq *q);

#endif
