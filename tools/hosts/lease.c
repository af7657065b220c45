/* lease.c - see lease.h. The child sends MESSAGE_WAITING until it sends MESSAGE_HELD, or ends without a quorum. */
#include "lease.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/err.h"
#include "host_probe.h"

#define MESSAGE_HELD "H"
#define MESSAGE_WAITING "W"		/* followed by the holder */
#define MESSAGE_BYTES 256
#define QUORUM_TIMEOUT_MS 10000
#define POLL_MS 100
#define PROGRESS_MS 5000
#define DESCRIPTORS_MAX 1024

static pid_t child;
static int child_socket = -1;

/* ---- the child, whose standard input is the socket ---- */

static bool is_wanted(void)
{
	struct pollfd parent = { .fd = STDIN_FILENO, .events = POLLIN };

	return poll(&parent, 1, 0) <= 0;
}

static void tell_parent(const char *message)
{
	(void)send(STDIN_FILENO, message, strlen(message), MSG_NOSIGNAL);
}

/* The child must outlive Ctrl-C to end the session, and must keep neither the command's locks nor its SSH open. */
static void detach(int parent_socket)
{
	int null = open("/dev/null", O_WRONLY | O_CLOEXEC);

	hosts_on_failure(NULL);
	(void)setsid();
	(void)dup2(parent_socket, STDIN_FILENO);
	(void)dup2(null, STDOUT_FILENO);
	(void)dup2(null, STDERR_FILENO);
	for (int fd = STDERR_FILENO + 1; fd < DESCRIPTORS_MAX; fd++)
		close(fd);
	quorum_link_forget_loop();
}

static bool claim(struct quorum_link *link, const char *path, const char *holder)
{
	for (int64_t heard_ms = hosts_now_ms(); is_wanted() && hosts_now_ms() - heard_ms < QUORUM_TIMEOUT_MS;) {
		const char *other = "";
		int err = quorum_link_claim(link, path, holder, &other);

		if (err == OK)
			return true;
		if (err == E_EXIST) {
			heard_ms = hosts_now_ms();
			tell_parent(hosts_format(MESSAGE_WAITING "%s", other));
		}
		quorum_link_idle(link, POLL_MS);
	}
	return false;
}

static void hold(const struct quorum_access *access, const char *path, const char *holder)
{
	struct quorum_link *link = quorum_link_open(access, QUORUM_TIMEOUT_MS);

	if (!link)
		return;
	if (claim(link, path, holder)) {
		tell_parent(MESSAGE_HELD);
		while (is_wanted())
			quorum_link_idle(link, POLL_MS);
	}
	quorum_link_close(link);
}

/* ---- the command ---- */

static bool await_child(const struct cli *c)
{
	int64_t deadline_ms = hosts_deadline_ms(c, INT32_MAX);
	int64_t progress_ms = hosts_now_ms() + 1000;

	for (;;) {
		char message[MESSAGE_BYTES] = "";

		if (recv(child_socket, message, sizeof message - 1, 0) <= 0)
			return false;
		if (strcmp(message, MESSAGE_HELD) == 0)
			return true;
		if (hosts_now_ms() >= deadline_ms)
			hosts_fail(CLI_FAILED, "another command is still working on the cluster", message + 1,
				   "Run this command again when the other command has finished.");
		if (hosts_now_ms() >= progress_ms) {
			printable_line(stderr, "waiting for %s", message + 1);
			progress_ms = hosts_now_ms() + PROGRESS_MS;
		}
	}
}

bool lease_take(const struct cli *c, const struct quorum_access *access, const char *path, const char *holder)
{
	int sockets[2];

	must(child_socket < 0);
	if (!access->nodes || host_probe_count_listening(access->nodes) == 0)
		return false;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) != 0)
		hosts_fail(CLI_FAILED, "cannot create a socket", strerror(errno), NULL);
	(void)fflush(NULL);
	child = fork();
	if (child < 0)
		hosts_fail(CLI_FAILED, "cannot start a process", strerror(errno), NULL);
	if (child == 0) {
		close(sockets[0]);
		detach(sockets[1]);
		hold(access, path, holder);
		_exit(CLI_OK);
	}
	close(sockets[1]);
	child_socket = sockets[0];
	if (await_child(c))
		return true;
	lease_release();
	return false;
}

void lease_release(void)
{
	if (child_socket < 0)
		return;
	close(child_socket);
	child_socket = -1;
	(void)waitpid(child, NULL, 0);
}
