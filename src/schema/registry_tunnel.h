/*
 * registry_tunnel.h - reaches a cluster's own schema registry inside a Kafka connection (proto/registry.wire).
 *
 * The command, a channel and the control plane each implement it with the Kafka client that they have.
 */
#ifndef SCHEMA_REGISTRY_TUNNEL_H
#define SCHEMA_REGISTRY_TUNNEL_H

#include <stdio.h>

#include "base/buf.h"
#include "base/strings.h"
#include "schema/protocol.h"
#include "wire/health_gen.h"
#include "wire/kafka_error.h"

#define REGISTRY_TUNNEL_TIMEOUT_MS 30000

struct registry_tunnel {
	/*
	 * Blocks. Appends the response's body and returns its HTTP status, or returns E_CLOSED with the reason in why
	 * (SCHEMA_WHY_BYTES). The request may be sent more than once.
	 */
	int (*exchange)(struct registry_tunnel *tunnel, const struct call_registry_request *request,
			struct buf *ret_body, char *why);
	void (*free)(struct registry_tunnel *tunnel);	/* for registry_free(); may be NULL */
};

/* Whether another broker, or the same one a moment later, may do better. */
static inline bool registry_tunnel_should_retry(const struct call_registry_response *response)
{
	return response->error_code != KAFKA_NONE || response->status == 429 || response->status >= 500;
}

/* The result of exchange() for a broker's response. */
static inline int registry_tunnel_unwrap(const struct call_registry_response *response, struct buf *ret_body, char *why)
{
	if (response->error_code == KAFKA_NONE) {
		buf_put_str(ret_body, str_of_bytes(response->body));
		return response->status;
	}
	(void)snprintf(why, SCHEMA_WHY_BYTES, "%s", response->error_code == KAFKA_UNSUPPORTED_VERSION ?
		       "the broker runs no schema registry" : "the broker's registry is not running now");
	return E_CLOSED;
}

#endif
