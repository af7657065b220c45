/* dial.h - opens a connection, with TLS of its own if that is given. */
#ifndef CLIENT_DIAL_H
#define CLIENT_DIAL_H

#include "base/err.h"
#include "io/net.h"

/* As the net port's connect(). With tls NULL, the connection has whatever the net instance does by itself. */
static inline int dial(struct net *net, struct net_tls *tls, const char *address, const struct net_events *events,
		       void *user, uint32_t max_frame, struct net_conn **ret)
{
	int err = net->calls->connect(net, address, events, user, max_frame, ret);

	return err == OK && tls ? net->calls->start_tls(*ret, tls, address) : err;
}

#endif
