/* console_server.h - `moldau console --profile`: serves the console of one cluster, with nothing else running. */
#ifndef TOOLS_CONSOLE_SERVER_H
#define TOOLS_CONSOLE_SERVER_H

#include "msk_client.h"

/* Runs until a signal arrives, and returns the exit status. */
int console_serve(const struct cli *c);
/* console.c: prints a link to this path that signs in with the client's key. Returns the exit status. */
int console_print_link(const struct cli *c, const struct msk_client *client, const char *path);

#endif
