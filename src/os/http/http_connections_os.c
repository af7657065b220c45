/* http_connections_os.c - see http_connections_os.h. */
#include "os/http/http_connections_os.h"

#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/listener.h>
#include <stdbool.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/vector.h"
#include "os/clock_os.h"

#define IDLE_AT_BOUND_US 3000000	/* enough for a handshake and a request, also of a client that is starting */
#define REVIEW_US 250000
#define ACCEPTS_A_TURN 64		/* the handshakes of a full backlog would hold the loop for seconds */

struct http_connections {
	struct evconnlistener *listener;
	struct event *review;		/* pending while it is at the bound */
	uint32_t n, max;
	uint32_t accepted_n;		/* in this turn of the loop */
};

struct connection {
	struct http_connections *all;
	struct bufferevent *events;
	struct evhttp_connection *http;
	int fd;
	uint64_t idle_since_us;		/* 0: the handler has a request of it */
};

static struct connection **by_fd;	/* of all servers of the process */
static size_t by_fd_n;

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

static void update_listener(const struct http_connections *all)
{
	if (all->n < all->max && all->accepted_n < ACCEPTS_A_TURN)
		(void)evconnlistener_enable(all->listener);
	else
		(void)evconnlistener_disable(all->listener);
}

static void forget(struct connection *c)
{
	struct http_connections *all = c->all;

	mem_free(c);
	if (all->n-- != all->max)
		return;
	(void)event_del(all->review);
	update_listener(all);
}

static void on_closed(struct evhttp_connection *http, void *arg)
{
	struct connection *c = arg;

	evhttp_connection_set_closecb(http, NULL, NULL);
	by_fd[c->fd] = NULL;
	forget(c);
}

static void on_review(evutil_socket_t unused, short events, void *all)
{
	uint64_t now = now_us();

	(void)unused, (void)events;
	for (size_t fd = 0; fd < by_fd_n; fd++) {
		const struct connection *c = by_fd[fd];

		if (c && c->all == all && c->idle_since_us != 0 && now - c->idle_since_us > IDLE_AT_BOUND_US)
			evhttp_connection_free(c->http);
	}
}

/*
 * evhttp has no callback for a new connection. Once it has taken one, its own object is the argument of the
 * bufferevent's callbacks, which it clears when it closes the connection.
 */
static void on_taken(evutil_socket_t unused, short events, void *arg)
{
	struct connection *c = arg;
	bufferevent_event_cb on_event;
	void *http;

	(void)unused, (void)events;
	c->all->accepted_n--;
	update_listener(c->all);
	bufferevent_getcb(c->events, NULL, NULL, &on_event, &http);
	c->fd = bufferevent_getfd(c->events);
	bufferevent_decref(c->events);
	if (!on_event || c->fd < 0) {
		forget(c);
		return;
	}
	if ((size_t)c->fd >= by_fd_n)
		vector_extend(by_fd, by_fd_n, 2 * (size_t)c->fd + 1);
	by_fd[c->fd] = c;
	c->http = http;
	evhttp_connection_set_closecb(c->http, on_closed, c);
}

struct http_connections *http_connections_new(struct evconnlistener *listener, uint32_t max)
{
	struct http_connections *all = mem_alloc(sizeof *all);

	*all = (struct http_connections){ .listener = listener, .max = max };
	all->review = event_new(evconnlistener_get_base(listener), -1, EV_PERSIST, on_review, all);
	must(all->review != NULL);
	return all;
}

void http_connections_add(struct http_connections *all, struct bufferevent *connection)
{
	struct connection *c = mem_alloc(sizeof *c);

	*c = (struct connection){ .all = all, .events = connection, .idle_since_us = now_us() };
	bufferevent_incref(connection);
	/* Without a timeout it runs in this turn of the loop, and so before the connection is read. */
	must(event_base_once(bufferevent_get_base(connection), -1, EV_TIMEOUT, on_taken, c, NULL) == 0);
	all->n++;
	all->accepted_n++;
	update_listener(all);
	if (all->n == all->max)
		(void)event_add(all->review, &(struct timeval){ .tv_usec = REVIEW_US });
}

/* NULL: the client has left. */
static struct connection *find_connection(struct evhttp_request *request)
{
	struct evhttp_connection *http = evhttp_request_get_connection(request);
	int fd = http ? bufferevent_getfd(evhttp_connection_get_bufferevent(http)) : -1;

	return fd >= 0 && (size_t)fd < by_fd_n ? by_fd[fd] : NULL;
}

void http_connections_begin_request(struct evhttp_request *request)
{
	struct connection *c = find_connection(request);

	if (c)
		c->idle_since_us = 0;
}

void http_connections_end_request(struct evhttp_request *request)
{
	struct connection *c = find_connection(request);

	if (!c)
		return;
	c->idle_since_us = now_us();
	if (c->all->n >= c->all->max)
		(void)evhttp_add_header(evhttp_request_get_output_headers(request), "Connection", "close");
}
