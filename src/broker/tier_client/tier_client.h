/*
 * tier_client.h - asks the tier process for tiered data, and remembers its responses for a few seconds.
 *
 * Nothing waits here. A lookup tells what is known now, and sends a request if one is due; on_response() says when to
 * look again. A request outlives whoever caused it. The client connects at its first lookup.
 */
#ifndef BROKER_TIER_CLIENT_H
#define BROKER_TIER_CLIENT_H

#include "broker/role.h"
#include "broker/tier_client/tier_protocol.h"

struct tier_client;

struct tier_query {
	struct tier_client *client;
	uint32_t slot;
	struct uuid topic_id;
	int32_t partition;
	const struct part_view *view;
	int64_t offset;			/* below the view's local_log_start */
};

/* on_response is called from the loop, with the slot of the query; it may be NULL. */
struct tier_client *tier_client_new(struct role_env *env, void (*on_response)(void *ctx, uint32_t slot), void *ctx);
/* After the loop has ended and has closed its connections. */
void tier_client_free(struct tier_client *c);
struct role_env *tier_client_env(const struct tier_client *c);

/*
 * timestamp: as in struct tier_request. OK: *ret is valid until the loop runs again; E_AGAIN: there is no response yet;
 * E_IO: the last attempt failed, and the next is on its way or follows a later lookup.
 */
int tier_client_lookup(const struct tier_query *q, int64_t timestamp, const struct tier_response **ret) MUST_CHECK;
/* Whether a lookup of the offset would find an earlier request, and so cause no download of its own. */
bool tier_client_has_asked(const struct tier_query *q);
/* The reader has finished the file that ends at the query's offset: asks for the next. */
void tier_client_continue(const struct tier_query *q);
/* The file of a response could not be read, and is asked for again. */
void tier_client_reject(const struct tier_query *q, const struct tier_response *response, int err);

#endif
