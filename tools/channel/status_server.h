/*
 * status_server.h - a thread that publishes the channel's last status in a file and over HTTP.
 *
 * It goes on while the channel waits for a slow store, and lives as long as the process.
 */
#ifndef TOOLS_CHANNEL_STATUS_SERVER_H
#define TOOLS_CHANNEL_STATUS_SERVER_H

#include "channel/ports.h"

/* It borrows both, and each may be NULL. False: why (CHANNEL_WHY_BYTES) says what cannot be used. */
bool status_server_start(const char *listener, const char *file, char *why);
/* Takes over the status. */
void status_server_put(json_t *status);

#endif
