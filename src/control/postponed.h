/*
 * postponed.h - API requests that wait for the effect of another request.
 *
 * Each is copied and handled again from the start, five times a second for up to 10 seconds. At most 64 wait at once.
 */
#ifndef CONTROL_POSTPONED_H
#define CONTROL_POSTPONED_H

#include "io/loop.h"
#include "os/http/http_server_os.h"

/* Like an http_handler. retries counts this one. */
typedef void postponed_handler(void *ctx, const struct http_request *request, struct http_exchange *exchange,
			       int retries);

/* The owner sets the first three members. */
struct postponed_queue {
	struct loop *loop;
	postponed_handler *on_retry;
	void *ctx;
	struct postponed_request *head;	/* oldest first */
	int n;
	struct loop_timer timer;
};

/* Whether a request that has had so many retries may be added. */
bool postponed_can_add(const struct postponed_queue *queue, int retries);
void postponed_add(struct postponed_queue *queue, const struct http_request *request, struct http_exchange *exchange,
		   int retries);

#endif
