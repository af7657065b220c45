/*
 * guard.h - authorization of requests, in the worker that holds the client's connection.
 *
 * guard_request() applies the API's rule (guard_rules.h) before the request is handled or forwarded, and
 * guard_response() completes the response. So the agent and the coordinators only ever receive what is allowed.
 */
#ifndef BROKER_WORKER_API_GUARD_H
#define BROKER_WORKER_API_GUARD_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/records.h"
#include "broker/worker/conn.h"

struct api_place;
struct image_topic;

/* False: the request was finished here. Otherwise its body may have lost the entries that are denied. */
bool guard_request(struct req *q);
/* For a request with q->guard set: the reply to send instead, or NULL if the connection must be closed. */
struct reply *guard_response(struct req *q, struct reply *r);

/* For handlers with GUARD_BY_HANDLER. A denial is logged, unless the entry is only being listed. */
bool guard_allows(struct req *q, enum acl_operation operation, enum acl_resource resource, struct str name);
bool guard_allows_listing(struct req *q, enum acl_operation operation, enum acl_resource resource, struct str name);
/* False: the client has every permission but ClusterAction. An Allow on "*" does not show that, since a Deny wins. */
bool guard_can_deny(const struct req *q);
/* The bits of a response's authorized_operations. */
int32_t guard_operations(struct req *q, enum acl_resource resource, struct str name);
/* Replaces the place of a Fetch partition with an error unless the client may read it. name: null for a topic id. */
void guard_fetch(struct req *q, bool as_replica, struct str name, struct api_place *place);

/* ---- guard_letters.c: a dead letter needs the rights of the group and the topic that it names ---- */

/* For what a producer sends to one partition of the topic. Returns Kafka's error code. */
int16_t guard_check_letters(struct req *q, const struct image_topic *topic, struct bytes records);

/* ---- guard_topology.c: every topic of a streams group's topology needs Describe ---- */

struct streams_group_describe_response;
struct streams_group_heartbeat_request;

/* Returns Kafka's error code. */
int16_t guard_check_topology(struct req *q, const struct streams_group_heartbeat_request *request);
void guard_hide_topologies(struct req *q, struct streams_group_describe_response *response);

#endif
