/* listen_os.c - addresses, listening sockets, accepting. See listen_os.h and net_os.h. */
#include "os/net/listen_os.h"

#include <errno.h>
#include <event2/util.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/address.h"
#include "base/mem.h"
#include "os/limit_os.h"
#include "os/net/net_os.h"

#define HURRIED_CONNECT_MS 1500	/* enough for one lost SYN, which is sent again after a second */

static bool has_ipv6(void)
{
	int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

int net_os_resolve_all(const char *address, enum resolve_how how, struct resolved *ret)
{
	if (strncmp(address, "unix:", 5) == 0) {
		struct sockaddr_un *u = (struct sockaddr_un *)&ret->address;

		if (strlen(address + 5) >= sizeof u->sun_path)
			return E_LIMIT;
		memset(u, 0, sizeof *u);
		u->sun_family = AF_UNIX;
		memcpy(u->sun_path, address + 5, strlen(address + 5) + 1);
		ret->len = sizeof *u;
		return 1;
	}
	struct address_parts parts = address_split(str_of(address));
	char host[256];
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = how == RESOLVE_HERE ? AI_PASSIVE :
				  how == RESOLVE_NUMBER ? AI_NUMERICHOST | AI_NUMERICSERV : 0 }, *list;

	if (parts.port_number < 0 || parts.host.len >= (int32_t)sizeof host)
		return E_BAD;
	snprintf(host, sizeof host, "%.*s", (int)parts.host.len, parts.host.p);
	if (how == RESOLVE_HERE && !host[0])
		hints.ai_family = has_ipv6() ? AF_INET6 : AF_INET;
	if (getaddrinfo(host[0] ? host : NULL, parts.port.p, &hints, &list) != 0)
		return E_NOENT;
	int found = 0;

	for (const struct addrinfo *a = list; a && found < RESOLVED_MAX; a = a->ai_next) {
		ret[found] = (struct resolved){ .len = a->ai_addrlen };
		memcpy(&ret[found++].address, a->ai_addr, a->ai_addrlen);
	}
	freeaddrinfo(list);
	return found > 0 ? found : E_NOENT;
}

int net_os_resolve(const char *address, enum resolve_how how, struct sockaddr_storage *ret, socklen_t *ret_len)
{
	struct resolved all[RESOLVED_MAX];
	int n = net_os_resolve_all(address, how, all);

	if (n < 0)
		return n;
	*ret = all[0].address;
	*ret_len = all[0].len;
	return OK;
}

int net_os_bind(const struct sockaddr_storage *address, socklen_t len)
{
	int fd = socket(address->ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), one = 1, zero = 0;

	if (fd < 0)
		return -1;
	if (address->ss_family != AF_UNIX)
		setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
	if (address->ss_family == AF_INET6)	/* whatever net.ipv6.bindv6only says, as Java does */
		setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof zero);
	if (bind(fd, (const struct sockaddr *)address, len) == 0)
		return fd;
	int error = errno;

	close(fd);
	errno = error;
	return -1;
}

void net_os_hurry_connect(int fd, bool hurry)
{
	int ms = hurry ? HURRIED_CONNECT_MS : 0;

	setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

struct acceptor {
	void (*on_accept)(void *ctx, int fd);
	void *ctx;
	int spare;			/* a descriptor that is given up when there are no others */
};

int net_os_spare(void)
{
	return open("/dev/null", O_RDONLY | O_CLOEXEC);
}

void net_os_turn_away(int *spare, int listen_fd)
{
	limit_os_report_errno(errno);
	if (*spare >= 0)
		close(*spare);
	int fd = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (fd >= 0)
		close(fd);
	*spare = net_os_spare();
}

static void acceptable(void *ctx, int listen_fd)
{
	struct acceptor *a = ctx;

	for (int i = 0; i < 16; i++) {
		int fd = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

		if (fd < 0) {
			if (errno == EMFILE || errno == ENFILE)
				net_os_turn_away(&a->spare, listen_fd);
			return;
		}
		a->on_accept(a->ctx, fd);
	}
}

void net_os_accept(struct loop_os *loop, int listen_fd, void (*on_accept)(void *ctx, int fd), void *ctx)
{
	struct acceptor *a = mem_alloc(sizeof *a);

	a->on_accept = on_accept;
	a->spare = net_os_spare();
	a->ctx = ctx;
	evutil_make_socket_nonblocking(listen_fd);
	loop_os_watch(loop, listen_fd, acceptable, a);
}

void net_os_stop_listening(int listen_fd)
{
	shutdown(listen_fd, SHUT_RD);
}

static int open_socket(const char *address, bool listens, char *ret_why, size_t cap)
{
	struct sockaddr_storage a;
	socklen_t len = 0;
	int err = net_os_resolve(address, RESOLVE_HERE, &a, &len);

	if (err != OK) {
		snprintf(ret_why, cap, "cannot understand the address %s", address);
		return err;
	}
	if (a.ss_family == AF_UNIX)
		unlink(address + 5);
	int fd = net_os_bind(&a, len);
	if (fd >= 0 && (!listens || listen(fd, 4096) == 0))
		return fd;
	int e = errno;
	if (e == EADDRINUSE)
		snprintf(ret_why, cap, "%s is in use by another program", address);
	else
		snprintf(ret_why, cap, "cannot listen on %s: %s", address, strerror(e));
	if (fd >= 0)
		close(fd);
	return e == EADDRINUSE ? E_EXIST : e == EACCES ? E_PERM : E_IO;
}

int net_os_listen(const char *address, char *ret_why, size_t cap)
{
	return open_socket(address, true, ret_why, cap);
}

int net_os_check_free(const char *address, char *ret_why, size_t cap)
{
	int fd = open_socket(address, false, ret_why, cap);

	if (fd < 0)
		return fd;
	close(fd);
	return OK;
}

uint16_t net_os_port(int fd)
{
	struct sockaddr_storage a = { 0 };
	socklen_t len = sizeof a;

	if (getsockname(fd, (struct sockaddr *)&a, &len) != 0 || (a.ss_family != AF_INET && a.ss_family != AF_INET6))
		return 0;
	return ntohs(((struct sockaddr_in *)&a)->sin_port);	/* the same place in both kinds */
}

void net_os_host_name(char *ret, size_t cap)
{
	struct addrinfo hints = { .ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM }, *list;

	if (gethostname(ret, cap) != 0)
		snprintf(ret, cap, "localhost");
	ret[cap - 1] = 0;
	if (getaddrinfo(ret, NULL, &hints, &list) != 0)
		return;
	/* A hosts file may list this machine as another name of "localhost", which tells others nothing. */
	if (list->ai_canonname && strncmp(list->ai_canonname, "localhost", 9) != 0)
		snprintf(ret, cap, "%s", list->ai_canonname);
	freeaddrinfo(list);
}

static bool is_local(const struct sockaddr_storage *a)
{
	if (a->ss_family == AF_INET)
		return ntohl(((const struct sockaddr_in *)a)->sin_addr.s_addr) >> 24 == 127;
	return a->ss_family == AF_UNIX ||
	       (a->ss_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)a)->sin6_addr));
}

bool net_os_is_loopback(const char *address)
{
	struct resolved all[RESOLVED_MAX];
	int n = net_os_resolve_all(address, RESOLVE_HERE, all);

	for (int i = 0; i < n; i++)
		if (!is_local(&all[i].address))
			return false;
	return n > 0;
}
