/* port_probe.c - see port_probe.h. */
#include "control/port_probe.h"

#include <string.h>

#include "base/mem.h"

struct port_probe {
	struct net *net;
	char *address;
	struct net_conn *conn;		/* of the unfinished attempt, or NULL */
	int references;			/* the owner, and each connection whose on_close has not run */
	bool has_succeeded;
	int failures;			/* an attempt counts as one until it succeeds */
};

static void end_attempt(struct port_probe *probe)
{
	if (probe->conn)
		probe->net->calls->abort(probe->conn);
	probe->conn = NULL;
}

static void release_reference(struct port_probe *probe)
{
	if (--probe->references > 0)
		return;
	mem_free(probe->address);
	mem_free(probe);
}

static void on_connect(void *user, struct net_conn *conn, int err)
{
	struct port_probe *probe = user;

	if (err != OK || conn != probe->conn)
		return;
	probe->failures = 0;
	probe->has_succeeded = true;
	end_attempt(probe);
}

static void on_frame(void *user, struct net_conn *conn, uint8_t *frame, uint32_t len)
{
	struct port_probe *probe = user;

	(void)conn;
	(void)len;
	probe->net->calls->frame_free(probe->net, frame);
}

static void on_close(void *user, struct net_conn *conn, int err)
{
	struct port_probe *probe = user;

	(void)err;
	if (conn == probe->conn)
		probe->conn = NULL;
	release_reference(probe);
}

struct port_probe *port_probe_open(struct net *net, const char *address)
{
	struct port_probe *probe = mem_alloc(sizeof *probe);

	*probe = (struct port_probe){ .net = net, .address = mem_strdup(address, strlen(address)), .references = 1 };
	return probe;
}

void port_probe_close(struct port_probe *probe)
{
	if (!probe)
		return;
	end_attempt(probe);
	release_reference(probe);
}

int port_probe_attempt(struct port_probe *probe)
{
	static const struct net_events events = {
		.on_frame = on_frame, .on_close = on_close, .on_connect = on_connect,
	};
	int failures = probe->failures;

	end_attempt(probe);
	int err = probe->net->calls->connect(probe->net, probe->address, &events, probe, 0, &probe->conn);

	if (err == OK)
		probe->references++;
	else
		probe->conn = NULL;
	probe->failures += err != E_LIMIT;	/* a lack of descriptors here says nothing about the other side */
	return failures;
}

bool port_probe_has_succeeded(const struct port_probe *probe)
{
	return probe->has_succeeded;
}
