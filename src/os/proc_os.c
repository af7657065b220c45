/* proc_os.c - see proc_os.h. */
#include "os/proc_os.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#define NOTIFY_S 5		/* a change of state waits so long for room in the socket */

int proc_pair(int ret[2])
{
	return socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ret) == 0 ? OK : E_LIMIT;
}

int proc_hand(int sock, char letter, int fd)
{
	struct iovec v = { &letter, 1 };
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))] = { 0 };
	struct msghdr m = { .msg_iov = &v, .msg_iovlen = 1 };

	if (fd >= 0) {
		m.msg_control = control;
		m.msg_controllen = sizeof control;
		struct cmsghdr *h = CMSG_FIRSTHDR(&m);

		h->cmsg_level = SOL_SOCKET;
		h->cmsg_type = SCM_RIGHTS;
		h->cmsg_len = CMSG_LEN(sizeof(int));
		memcpy(CMSG_DATA(h), &fd, sizeof fd);
	}
	if (sendmsg(sock, &m, MSG_DONTWAIT | MSG_NOSIGNAL) == 1)
		return OK;
	return errno == EAGAIN ? E_AGAIN : E_CLOSED;
}

bool proc_take(int sock, char *ret_letter, int *ret_fd)
{
	struct iovec v = { ret_letter, 1 };
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
	struct msghdr m = { .msg_iov = &v, .msg_iovlen = 1, .msg_control = control,
			    .msg_controllen = sizeof control };

	*ret_fd = -1;
	if (recvmsg(sock, &m, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) != 1)
		return false;
	for (struct cmsghdr *h = CMSG_FIRSTHDR(&m); h; h = CMSG_NXTHDR(&m, h))
		if (h->cmsg_level == SOL_SOCKET && h->cmsg_type == SCM_RIGHTS && h->cmsg_len == CMSG_LEN(sizeof(int)))
			memcpy(ret_fd, CMSG_DATA(h), sizeof *ret_fd);
	return true;
}

int proc_place(int fd, int number)
{
	if (fd == number)
		return OK;
	if (dup3(fd, number, O_CLOEXEC) < 0)
		return E_LIMIT;
	close(fd);
	return OK;
}

void proc_keep_on_exec(int fd, bool keep)
{
	int flags = fcntl(fd, F_GETFD);

	if (flags >= 0)
		fcntl(fd, F_SETFD, keep ? flags & ~FD_CLOEXEC : flags | FD_CLOEXEC);
}

void proc_hold_signals(bool hold)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGUSR1);
	sigaddset(&set, SIGUSR2);
	sigprocmask(hold ? SIG_BLOCK : SIG_UNBLOCK, &set, NULL);
}

int proc_write_pid(const char *path)
{
	FILE *f = path ? fopen(path, "we") : NULL;

	if (!path)
		return OK;
	bool ok = f && fprintf(f, "%d\n", (int)getpid()) > 0;

	return f && fclose(f) == 0 && ok ? OK : E_IO;
}

static char thread_state(int pid, int thread)
{
	char path[48], text[400];
	FILE *f;

	snprintf(path, sizeof path, "/proc/%d/task/%d/stat", pid, thread);
	f = fopen(path, "re");
	if (!f)
		return 0;
	text[fread(text, 1, sizeof text - 1, f)] = 0;
	fclose(f);
	const char *name_end = strrchr(text, ')');	/* the name may hold anything */

	return (char)(name_end && name_end[1] == ' ' ? name_end[2] : 0);
}

char proc_state(int pid)
{
	return thread_state(pid, pid);
}

bool proc_waits(int pid)
{
	return proc_state(pid) == 'D';
}

bool proc_has_waiting_thread(int pid)
{
	char path[40];
	bool waits = false;

	snprintf(path, sizeof path, "/proc/%d/task", pid);
	DIR *threads = opendir(path);

	if (!threads)
		return false;
	for (struct dirent *e; !waits && (e = readdir(threads));)
		waits = e->d_name[0] != '.' && thread_state(pid, (int)strtol(e->d_name, NULL, 10)) == 'D';
	closedir(threads);
	return waits;
}

uint64_t proc_cpu_wait_us(int pid)
{
	char path[40] = "/proc/thread-self/schedstat", text[96] = "", *second = text;

	if (pid != 0)
		snprintf(path, sizeof path, "/proc/%d/schedstat", pid);
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return 0;
	if (read(fd, text, sizeof text - 1) > 0)
		(void)strtoull(text, &second, 10);
	close(fd);
	return strtoull(second, NULL, 10) / 1000;
}

void proc_notify(const char *state)
{
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un a = { .sun_family = AF_UNIX };

	if (!path || (path[0] != '/' && path[0] != '@') || strlen(path) >= sizeof a.sun_path)
		return;
	memcpy(a.sun_path, path, strlen(path));
	if (path[0] == '@')
		a.sun_path[0] = 0;
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	/* An init system that reads no more is not to hold who tells it: for a sign of life there is another one. */
	struct timeval patience = { .tv_sec = NOTIFY_S };
	int flags = strcmp(state, "WATCHDOG=1") == 0 ? MSG_DONTWAIT : 0;

	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
	(void)!sendto(fd, state, strlen(state), MSG_NOSIGNAL | flags, (struct sockaddr *)&a,
		      (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path)));
	close(fd);
}

unsigned proc_watchdog_ms(void)
{
	const char *usec = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");
	unsigned long long n = usec ? strtoull(usec, NULL, 10) : 0;

	if (pid && strtol(pid, NULL, 10) != getpid())
		return 0;
	return n / 1000 > 3600000 ? 3600000u : (unsigned)(n / 1000);
}
