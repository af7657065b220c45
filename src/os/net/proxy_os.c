/* proxy_os.c - see proxy_os.h. */
#include "os/net/proxy_os.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "os/net/net_in_os.h"
#include "os/run_os.h"

#define ADDRESS_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:[]"
#define CHUNK_BYTES (64u << 10)
#define LINGER_S 10			/* for the server to close its side, once the input has ended */

/*
 * The command runs in the shell's background. It therefore leaves no zombie, and it outlives a Ctrl-C, after which a
 * consumer still commits its offsets.
 */
#define SCRIPT "exec 3<&0; { eval \"$1\"' \"$2\"'; } <&3 3<&- &"

/* Returns a socket that is the command's standard input and output, or an error. */
static int start_proxy(const char *command, const char *address)
{
	const char *const argv[] = { "sh", "-c", SCRIPT, "sh", command, address, NULL };
	int ends[2];

	/* Brokers choose their addresses, and a command such as ssh passes its arguments to another shell. */
	if (address[0] == '-' || address[strspn(address, ADDRESS_CHARACTERS)])
		return E_NOENT;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
		return E_LIMIT;
	int status = run_os("/bin/sh", argv, (struct run_streams){ ends[1], ends[1], RUN_INHERIT });

	close(ends[1]);
	if (status == 0)
		return ends[0];
	close(ends[0]);
	return E_CLOSED;
}

/* The function is passed as a pointer, so that the daemons contain no code that starts a shell. */
void proxy_os_use(struct net *net, const char *command)
{
	struct net_os *n = (struct net_os *)net;

	n->proxy_command = command;
	n->start_proxy = start_proxy;
}

/* Until the end of the input, or an error. */
static void copy_stream(int from, int to)
{
	char chunk[CHUNK_BYTES];

	for (;;) {
		ssize_t len = read(from, chunk, sizeof chunk);

		if (len == 0 || (len < 0 && errno != EINTR))
			return;
		for (ssize_t at = 0; at < len;) {
			ssize_t written = write(to, chunk + at, (size_t)(len - at));

			if (written < 0 && errno != EINTR)
				return;
			if (written > 0)
				at += written;
		}
	}
}

/* A frozen server would never close its side, and the relay would stay for ever. */
static void *send_input(void *ctx)
{
	int socket_fd = *(const int *)ctx;

	copy_stream(STDIN_FILENO, socket_fd);
	shutdown(socket_fd, SHUT_WR);
	sleep(LINGER_S);
	shutdown(socket_fd, SHUT_RD);
	return NULL;
}

int proxy_os_relay(int socket_fd)
{
	static int shared_fd;		/* the thread outlives this function */
	const int one = 1;
	pthread_t sender;

	shared_fd = socket_fd;
	(void)signal(SIGPIPE, SIG_IGN);
	setsockopt(socket_fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
	if (pthread_create(&sender, NULL, send_input, &shared_fd) != 0)
		return E_LIMIT;
	pthread_detach(sender);
	/* Either side may end the connection abruptly. The client at the other end judges that. */
	copy_stream(socket_fd, STDOUT_FILENO);
	return OK;
}
