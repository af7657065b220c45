/*
 * audit.h - the broker's audit trail: one line for each change that a client asks for, and for each refusal.
 *
 * Lines go to the log and, if a control plane collects them, to the agent (audit_queue.h). A change is always written,
 * also if its client has gone. Refusals are limited, and the next line counts those that were dropped.
 */
#ifndef BROKER_WORKER_AUDIT_H
#define BROKER_WORKER_AUDIT_H

#include <stdint.h>

#include "base/str.h"

struct conn;
struct reply;
struct req;

struct audit_state {			/* of a worker */
	uint64_t second;
	uint32_t refusals, last_refusal;	/* in that second; the checksum of the last one */
	uint32_t dropped, not_queued;	/* since the last line that was written; that was queued */
};

/* Before a request is authorized. Sets q->audit if the request changes something. */
void audit_begin(struct req *q);
/* For each request that the guard has let pass. It does nothing unless that is a StreamsGroupHeartbeat. */
void audit_streams_heartbeat(struct req *q);
/* For a request with q->audit set. reply NULL: it has no response. */
void audit_finish(struct req *q, const struct reply *reply);
/* One event that is no request of the above. principal null: the connection's. result: "OK", or Kafka's error. */
void audit_event(struct conn *c, struct str principal, const char *action, struct str resource, const char *result);
/* The agent was asked to create a topic that the client has named; the worker does not learn the result. */
void audit_automatic_creation(struct conn *c, struct str topic);

#endif
