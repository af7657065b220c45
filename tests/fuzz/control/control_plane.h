/*
 * control_plane.h - the API of moldau-control in memory, for fuzz_control.c.
 *
 * The server, the routes and the handlers are the production objects. There is no network, no disk and no reconciler,
 * so operations begin and never advance. It starts with the active clusters "one" and "two", which have the topic "t".
 */
#ifndef FUZZ_CONTROL_PLANE_H
#define FUZZ_CONTROL_PLANE_H

#include <stdbool.h>

#include "control/control.h"
#include "io/http.h"

struct api_response {
	int status;
	json_t *body;			/* the caller's; NULL unless it is JSON */
};

/* In the same state each time. */
struct control *control_plane_open(void);
/* Frees everything, so that LeakSanitizer sees what a handler has lost. */
void control_plane_close(void);
/* Signs the request with the root key if it has the header X-Service, whose value is then the signature's service. */
struct api_response control_plane_call(const struct http_request *request);

#endif
