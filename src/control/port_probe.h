/*
 * port_probe.h - finds out whether connections to an address can be opened. The kernel accepts them for a busy or
 * stalled process too, so failures point to the network.
 */
#ifndef CONTROL_PORT_PROBE_H
#define CONTROL_PORT_PROBE_H

#include <stdbool.h>

#include "io/net.h"

struct port_probe;

struct port_probe *port_probe_open(struct net *net, const char *address);
/* Accepts NULL. */
void port_probe_close(struct port_probe *probe);
/* Starts an attempt. Returns how many in a row have failed, or were still unfinished when the next one started. */
int port_probe_attempt(struct port_probe *probe);
bool port_probe_has_succeeded(const struct port_probe *probe);

#endif
