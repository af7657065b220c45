/* listener_check.c - see listener_check.h. */
#include "listener_check.h"

#include <stdio.h>

#include "base/array.h"
#include "base/vector.h"
#include "os/loop_os.h"
#include "os/net/net_os.h"
#include "tools/client_config.h"

#define RECEIVE_BYTES_MAX (1u << 20)

static struct loop *loop;
static struct net *net;
static uint32_t outstanding;

void listener_checks_add(struct listener_checks *checks, int32_t broker, struct str name, struct str host, int port)
{
	bool is_ipv6 = host.len > 0 && host.p[0] != '[' && memchr(host.p, ':', (size_t)host.len);

	vector_resize(checks->v, checks->n + 1);
	struct listener_check *check = &checks->v[checks->n++];

	*check = (struct listener_check){ .broker = broker };
	snprintf(check->name, sizeof check->name, "%.*s", name.len, name.p);
	snprintf(check->address, sizeof check->address, is_ipv6 ? "[%.*s]:%d" : "%.*s:%d", host.len, host.p, port);
}

static void on_connect(void *user, struct net_conn *conn, int err)
{
	((struct listener_check *)user)->is_open = err == OK;
	if (err == OK)
		net->calls->abort(conn);
}

static void on_frame(void *user, struct net_conn *conn, uint8_t *frame, uint32_t len)
{
	(void)user, (void)conn, (void)len;
	net->calls->frame_free(net, frame);
}

static void on_close(void *user, struct net_conn *conn, int err)
{
	(void)conn, (void)err;
	((struct listener_check *)user)->conn = NULL;
	if (--outstanding == 0)
		loop->calls->stop(loop, 0);
}

static void on_timeout(struct loop_timer *timer)
{
	struct listener_checks *checks = timer->user;

	for (uint32_t i = 0; i < checks->n; i++)
		if (checks->v[i].conn)
			net->calls->abort(checks->v[i].conn);
}

void listener_checks_run(struct listener_checks *checks, uint32_t timeout_ms)
{
	static const struct net_events events = { .on_frame = on_frame, .on_close = on_close,
						  .on_connect = on_connect };
	static struct loop_os *os_loop;
	struct loop_timer timeout = { .fire = on_timeout, .user = checks };

	/* A proxy command does not tell whether it has connected. Only a request to the broker shows that. */
	if (cli_variable(PROXY_COMMAND)) {
		for (uint32_t i = 0; i < checks->n; i++)
			checks->v[i].is_open = true;
		return;
	}
	if (!os_loop) {
		os_loop = loop_os_new();
		loop = loop_os_port(os_loop);
		net = net_os_new(os_loop, RECEIVE_BYTES_MAX);
	}
	for (struct listener_check *check = checks->v; check && check < array_end(checks->v, checks->n); check++)
		if (net->calls->connect(net, check->address, &events, check, 0, &check->conn) == OK)
			outstanding++;
		else
			check->conn = NULL;
	loop->calls->timer_set(loop, &timeout, timeout_ms * UINT64_C(1000));
	while (outstanding > 0)
		loop_os_run(os_loop);
	loop->calls->timer_stop(loop, &timeout);
}
