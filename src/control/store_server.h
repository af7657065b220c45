/*
 * store_server.h - the private moldau-quorum that holds the control plane's state.
 *
 * It listens only on a Unix socket in the directory "store" of the working directory, whose mode is 0700: no other user
 * and nobody on the network can reach it. It is restarted when it exits, and it dies with this process.
 */
#ifndef CONTROL_STORE_SERVER_H
#define CONTROL_STORE_SERVER_H

#include <stddef.h>

#include "base/err.h"
#include "io/loop.h"

/* Relative, because the path of a socket is limited to 107 bytes. */
#define STORE_SERVER_ADDRESS "unix:store/socket"

struct store_server;

/* Stops the loop with status 1 if the quorum keeps exiting. NULL: the directory is unusable, as why says. */
struct store_server *store_server_start(struct loop *loop, const char *program, char *why, size_t cap);
/* Shuts the quorum down cleanly, waits for it and frees the server. */
void store_server_stop(struct store_server *server);

#endif
