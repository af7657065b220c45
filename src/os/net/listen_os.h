/* listen_os.h - addresses as sockets know them. (Listening and accepting: net_os.h.) */
#ifndef OS_LISTEN_OS_H
#define OS_LISTEN_OS_H

#include <stdbool.h>
#include <sys/socket.h>

#include "base/err.h"

enum resolve_how {
	RESOLVE_HERE,			/* to listen on; may wait for DNS */
	RESOLVE_NAME,			/* to connect to; may wait for DNS */
	RESOLVE_NUMBER,			/* to connect to; a name is E_NOENT. Never waits */
};

#define RESOLVED_MAX 16

struct resolved {
	struct sockaddr_storage address;
	socklen_t len;
};

/*
 * The addresses of "host:port" or "unix:/path" in ret[RESOLVED_MAX]. Returns their number, at least 1, or E_LIMIT,
 * E_BAD or E_NOENT. To listen, an empty host is [::], which covers IPv4 too, or 0.0.0.0 on a machine without IPv6.
 */
int net_os_resolve_all(const char *address, enum resolve_how how, struct resolved *ret) MUST_CHECK;
/* The first of them. OK, or the same errors. */
int net_os_resolve(const char *address, enum resolve_how how, struct sockaddr_storage *ret,
		   socklen_t *ret_len) MUST_CHECK;
/* Whether every address of "host:port" is a loopback address. A name that has none is not: it may get one. */
bool net_os_is_loopback(const char *address);
/* A socket that is bound to the address and does not listen yet. -1: errno says why. */
int net_os_bind(const struct sockaddr_storage *address, socklen_t len);
/*
 * OK if "host:port" is free, or the error of net_os_listen(). It does not listen: a client that waits for the port
 * would connect, and be reset.
 */
int net_os_check_free(const char *address, char *ret_why, size_t cap) MUST_CHECK;
/* Makes connect() give up soon, for a socket whose host has another address to try. */
void net_os_hurry_connect(int fd, bool hurry);
/* A descriptor that is given up when there are no others. */
int net_os_spare(void);
/* No descriptor is left: who waits is turned away, or the listening socket would be readable for ever. */
void net_os_turn_away(int *spare, int listen_fd);

#endif
