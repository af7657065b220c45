/*
 * traffic.h - counts a worker's requests into its ledger. For a request, that is a few additions.
 *
 * A client is a principal with an address, a client id and its software. A connection belongs to the client that its
 * first request after the login names. The cluster's own connections belong to none.
 */
#ifndef BROKER_WORKER_TRAFFIC_TRAFFIC_H
#define BROKER_WORKER_TRAFFIC_TRAFFIC_H

#include "base/str.h"

struct conn;
struct ledger_client;
struct req;

struct conn_traffic {			/* zero: of a new connection */
	struct ledger_client *client;	/* NULL: none, or the ledger had no room */
	uint64_t since_us;
	bool is_identified, is_internal;
};

struct partition_outcome {		/* of one partition of a Produce or of a consumer's Fetch */
	uint32_t slot;			/* PART_SLOT_NONE: this broker has no replica */
	const struct uuid *topic_id;	/* zero: it is not known */
	uint64_t bytes;
	uint32_t records;
	int16_t error;
};

/* Finds the connection's client, unless that is done or the session is not established yet. */
void traffic_identify(struct req *q);
/* Before a request's handler. */
void traffic_begin_request(struct req *q);
/* When its response leaves, or would. */
void traffic_end_request(const struct req *q, uint64_t now_us);
void traffic_count_write(const struct req *q, const struct partition_outcome *outcome, uint64_t now_us);
void traffic_count_read(const struct req *q, const struct partition_outcome *outcome, uint64_t now_us);
void traffic_end_connection(struct conn *c);

#endif
