/* host_settings.h - the settings files of a host: their text as it is generated, and the addresses in an edited one. */
#ifndef TOOLS_HOSTS_HOST_SETTINGS_H
#define TOOLS_HOSTS_HOST_SETTINGS_H

#include "inventory.h"

#define PORT_CLIENTS 9092
#define PORT_QUORUM 9093
#define PORT_QUORUM_PEERS 9094
#define PORT_REPLICATION 9095
#define PORT_BROKER_METRICS 9404
#define PORT_QUORUM_METRICS 9405

#define LISTENER_CLIENTS "CLIENTS"
#define LISTENER_REPLICATION "REPLICATION"

struct endpoint {			/* host is NULL if there is none */
	const char *host, *port;	/* an IPv6 address has no brackets */
};

/* What follows from the inventory alone. So two such texts differ by just what a change of the inventory requires. */
const char *host_settings_broker(const struct inventory *inventory, const struct inventory_host *host);
const char *host_settings_quorum(const struct inventory *inventory, const struct inventory_host *host);
/* A broker's advertised listeners; NULL: its settings name none. */
const char *host_settings_advertised(const struct properties *settings);

/*
 * Where to reach the first "HOST:PORT" or "NAME://HOST:PORT" of a list, which may be NULL. With `listener` it is the
 * element of that name. `address` takes the place of a host that means all addresses.
 */
struct endpoint host_settings_find_endpoint(const char *list, const char *listener, const char *address);
/* "HOST:PORT" */
const char *endpoint_text(struct endpoint endpoint);

#endif
