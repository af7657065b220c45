/* proxy_os.h - connections through another program's standard input and output. For commands, not for servers. */
#ifndef OS_PROXY_OS_H
#define OS_PROXY_OS_H

#include "io/net.h"

/*
 * For each connection that this instance of net_os.h makes from now on, it starts the shell command with the address as
 * one more argument. The command must end when its input does. The text is not copied; NULL: connections are direct.
 */
void proxy_os_use(struct net *net, const char *command);
/* The other end: copies the standard input to the socket and the socket to the standard output, until it closes. */
int proxy_os_relay(int socket_fd) MUST_CHECK;

#endif
