/* dev_probe.h - blocking probes by which `moldau dev` finds free ports and learns that its cluster is ready. */
#ifndef TOOLS_DEV_PROBE_H
#define TOOLS_DEV_PROBE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A connected socket on which no call blocks for longer than the timeout, or -1. An IPv6 host has its brackets. */
int dev_probe_connect(const char *host, int port, int timeout_s);
/* Sends one request. Stores at most cap bytes of the response, without its length word, and returns their number. */
uint32_t dev_probe_exchange(int fd, const uint8_t *request, size_t len, uint8_t *ret, uint32_t cap);

/* In all of the following, `host` is the last byte of the loopback address 127.0.0.host. */

/* Whether a listener can be opened there. With port 0 the kernel chooses one, which is stored in *ret_port. */
bool dev_probe_port_free(int host, int port, int *ret_port);
/* The number of running brokers that this one knows of; 0 if it does not respond within half a second. */
int dev_probe_broker_count(int host, int port);
/* Whether the quorum node at 127.0.0.1:port is a follower or the leader of a quorum that has a leader. */
bool dev_probe_quorum_has_leader(int port);

#endif
