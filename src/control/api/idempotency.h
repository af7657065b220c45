/*
 * idempotency.h - remembers the responses of successful mutations for ten minutes, so that a retry is not executed
 * again. A response is stored in the same batch as its mutation, and so survives a restart with it.
 */
#ifndef CONTROL_API_IDEMPOTENCY_H
#define CONTROL_API_IDEMPOTENCY_H

#include "control/api/call.h"
#include "control/api/sigv4.h"

/* What all attempts of one call have in common: the SDK's invocation id, or without one the signature, bound to the
 * access key, the method, the target and the body. */
void idempotency_key(const struct http_request *request, const struct sigv4 *auth, char ret[SIGV4_HEX_BYTES]);
/* Gives the call the remembered response, if there is one. */
bool idempotency_replay(struct call *call, const char *key);
void idempotency_remember(const struct call *call, const char *key);

#endif
