/*
 * stale_client.h - keeps a client that runs through a take-back from mixing up the two topics (BACKUP-21).
 *
 * Such a client still has the id and the positions of what is now the kept topic. A connection remembers the image's
 * last_exchange_ms from when it began. Any later exchange has a higher one, so this broker's clock plays no part.
 */
#ifndef BROKER_WORKER_STALE_CLIENT_H
#define BROKER_WORKER_STALE_CLIENT_H

#include "base/str.h"

#define STALE_CLIENT_HIDDEN_IDS 16

struct conn;
struct image_topic;
struct req;

struct stale_client {			/* zero: of a new connection */
	bool has_begun;
	bool was_member;		/* of a group */
	bool has_positions;		/* it has fetched the offsets of named partitions, as consumers do */
	int64_t began_stamp;		/* last_exchange_ms at its first request */
	int64_t positions_stamp;	/* last_exchange_ms at its last OffsetFetch, or else began_stamp */
	struct uuid refused_topic;	/* the kept topic that has refused it, */
	uint64_t refused_since_us;	/* for the first time then */
	uint32_t hidden_ids[STALE_CLIENT_HIDDEN_IDS], hidden_ids_n;	/* a ring of checksums of names with ids */
};

/* Before a request's handler. True: it was a commit of outdated positions, and has got its response. */
bool stale_client_intercept(struct req *q);
/* For a request that names the topic by id: whether the client may know that id under the topic's former name. */
bool stale_client_predates_exchange(const struct req *q, const struct image_topic *topic);
/* Whether this Metadata response has to leave the topic's id out. Ask once for each response. */
bool stale_client_hide_id(const struct req *q, const struct image_topic *topic);
/* The request gets UNKNOWN_TOPIC_ID. Health names a client that does not recover from that in a kept topic. */
void stale_client_note_refusal(const struct req *q, const struct uuid *topic_id);
void stale_client_conn_gone(struct conn *c);

#endif
