/*
 * server.h - the way of a request: signature, idempotency, route, and the response.
 *
 * The response to a mutation is held back until the mutation is durable.
 */
#ifndef CONTROL_API_SERVER_H
#define CONTROL_API_SERVER_H

#include "control/control.h"
#include "os/http/http_server_os.h"

struct api_server;

struct api_server *api_server_open(struct control *control);
/* An http_handler; ctx is the server. */
void api_server_handle(void *ctx, const struct http_request *request, struct http_exchange *exchange);
/* The same for a request of the console, whose session has proved the access key. It is not signed, and not retried. */
void api_server_handle_session(struct api_server *server, const char *access_key, const struct http_request *request,
			       struct http_exchange *exchange);
/*
 * For a signed request that is handled elsewhere, with the permissions of a console session. Returns the access key as
 * a new string, or NULL after responding with an error. As in the console, a role's temporary key is refused.
 */
json_t *api_server_authenticate_key(struct api_server *server, const struct http_request *request,
				    struct http_exchange *exchange);
/* Call this when the store has committed. */
void api_server_release_responses(struct api_server *server);

#endif
