/* watchdog_os.c - see watchdog_os.h. */
#include "os/watchdog_os.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "base/conf.h"
#include "os/clock_os.h"
#include "os/log_os.h"
#include "os/proc_os.h"

#define VARIABLE "MOLDAU_WATCHDOG_SECONDS"
#define SECONDS_MAX 3600
#define TICK_MS 500
#define HEARTBEAT_US 500000
#define LOG_TIMEOUT_US 200000
#define SILENCE_FACTOR 6
#define RESUME_AFTER_S 1		/* more than a tick */
#define PIPE_FD STDIN_FILENO		/* in the watchdog */

struct watchdog {
	pid_t daemon, daemon_parent;
	unsigned stopped_ticks_max;
	unsigned stopped_ticks, silent_ticks;	/* since the last heartbeat */
	bool has_had_heartbeat;
};

/* In the daemon. */
static int heartbeat_fd = -1;
static uint64_t heartbeat_us;

/* ---- the watchdog's process ---- */

/* Otherwise the daemon's ports and locks would outlive it, and a rotated log file would never be freed. */
static void close_inherited_files(const char *log_output)
{
	DIR *files = opendir("/proc/self/fd");

	for (const struct dirent *entry; files && (entry = readdir(files)) != NULL;) {
		int fd = (int)strtol(entry->d_name, NULL, 10);

		if (fd > STDERR_FILENO && fd != dirfd(files))
			close(fd);
	}
	if (files)
		closedir(files);
	if (strcmp(log_output, "stderr") != 0)
		(void)log_os_open("/dev/null");
}

/* Reads the heartbeats that have come. Ends the process if the daemon has closed the pipe. */
static bool take_heartbeats(void)
{
	char heartbeats[4096];
	ssize_t n = read(PIPE_FD, heartbeats, sizeof heartbeats);

	if (n == 0)
		_exit(0);
	return n > 0;
}

static void count_tick(struct watchdog *w)
{
	if (take_heartbeats()) {
		w->has_had_heartbeat = true;
		w->stopped_ticks = w->silent_ticks = 0;
		return;
	}
	char state = proc_state(w->daemon);

	if (state == 'D' || state == 't' || proc_state(w->daemon_parent) == 'T') {
		w->stopped_ticks = w->silent_ticks = 0;
		return;
	}
	w->stopped_ticks = state == 'T' ? w->stopped_ticks + 1 : 0;
	if (w->has_had_heartbeat)
		w->silent_ticks++;
}

/* NULL: the daemon is not frozen. */
static const char *find_fault(const struct watchdog *w)
{
	if (w->stopped_ticks > w->stopped_ticks_max)
		return "is stopped by a signal";
	if (w->silent_ticks > SILENCE_FACTOR * w->stopped_ticks_max)
		return "sends no heartbeats";
	return NULL;
}

static void on_log_timeout(int signo)
{
	(void)signo;
}

/* A stalled reader of the log may be the very reason for the freeze, so a signal interrupts a write that blocks. */
static void log_without_waiting(const char *detail, const char *log_output)
{
	const struct itimerval repeated = { .it_value.tv_usec = LOG_TIMEOUT_US, .it_interval.tv_usec = LOG_TIMEOUT_US };
	sigset_t alarm;

	sigemptyset(&alarm);
	sigaddset(&alarm, SIGALRM);
	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_log_timeout }, NULL);
	sigprocmask(SIG_UNBLOCK, &alarm, NULL);
	setitimer(ITIMER_REAL, &repeated, NULL);
	(void)log_os_open(log_output);
	log_os("watchdog", LOG_OS_ERROR, "the server is frozen and is killed", detail,
	       "The init system starts it again. See " VARIABLE " in its manual page.");
	setitimer(ITIMER_REAL, &(struct itimerval){ 0 }, NULL);
}

/*
 * The log comes first, because systemd kills the rest of the service as soon as the daemon is dead. Returns false if
 * the daemon has recovered meanwhile.
 */
static bool kill_daemon(const struct watchdog *w, const char *fault, const char *log_output)
{
	char detail[80];

	(void)snprintf(detail, sizeof detail, "process %d %s", (int)w->daemon, fault);
	log_without_waiting(detail, log_output);
	if (take_heartbeats()) {
		close_inherited_files(log_output);
		return false;
	}
	if (getppid() == w->daemon)		/* else it has ended, and its pid may be another process's */
		kill(w->daemon, SIGKILL);
	return true;
}

static void __attribute__((noreturn)) run_watchdog(struct watchdog *w, const char *log_output)
{
	struct sigevent resume = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCONT };
	const struct itimerspec delay = { .it_value.tv_sec = RESUME_AFTER_S };
	sigset_t signals;
	timer_t timer;

	sigfillset(&signals);
	sigprocmask(SIG_SETMASK, &signals, NULL);
	prctl(PR_SET_NAME, "moldau-watchdog");
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	close_inherited_files(log_output);
	/* SIGSTOP to the whole service stops this process too. The kernel then resumes it with this timer's SIGCONT. */
	bool has_timer = timer_create(CLOCK_MONOTONIC, &resume, &timer) == 0;

	for (;;) {
		if (has_timer)
			timer_settime(timer, 0, &delay, NULL);
		/* Only the closing of the pipe ends a tick early. */
		(void)poll(&(struct pollfd){ .fd = PIPE_FD }, 1, TICK_MS);
		count_tick(w);
		const char *fault = find_fault(w);

		if (!fault)
			continue;
		if (kill_daemon(w, fault, log_output))
			_exit(0);
		w->stopped_ticks = w->silent_ticks = 0;
	}
}

/* ---- the daemon's side ---- */

static void report_absence(const char *reason)
{
	log_os("watchdog", LOG_OS_WARN, "there is no watchdog, so this server will not be restarted if it freezes",
	       reason, "Correct the cause, and restart the server.");
}

/* 0: there is to be no watchdog. */
static unsigned read_seconds(void)
{
	const char *text = getenv(VARIABLE);
	int64_t seconds = 0;

	if (!text || !*text)
		return 0;
	if (conf_parse_int(str_of(text), &seconds) && seconds >= 0 && seconds <= SECONDS_MAX)
		return (unsigned)seconds;
	report_absence(VARIABLE " must be a number from 0 to 3600");
	return 0;
}

void watchdog_os_start(const char *log_output)
{
	struct watchdog watchdog = {
		.daemon = getpid(),
		.daemon_parent = getppid(),
		.stopped_ticks_max = read_seconds() * 1000 / TICK_MS,
	};
	int ends[2];

	if (watchdog.stopped_ticks_max == 0)
		return;
	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
		report_absence(strerror(errno));
		return;
	}
	pid_t pid = fork();

	if (pid == 0) {
		close(ends[1]);
		if (proc_place(ends[0], PIPE_FD) != OK)
			_exit(1);
		run_watchdog(&watchdog, log_output && *log_output ? log_output : "stderr");
	}
	heartbeat_fd = ends[1];
	if (pid < 0) {
		report_absence(strerror(errno));
		watchdog_os_stop();
	}
	close(ends[0]);
}

static void send_heartbeat(void)
{
	if (write(heartbeat_fd, "", 1) == 1 || errno != EPIPE)
		return;
	report_absence("its process was killed");
	watchdog_os_stop();
}

void watchdog_os_heartbeat(void)
{
	uint64_t now_us = clock_os()->mono_us(clock_os());

	if (heartbeat_fd < 0 || now_us - heartbeat_us < HEARTBEAT_US)
		return;
	heartbeat_us = now_us;
	send_heartbeat();
}

static void on_heartbeat_timer(struct loop_timer *timer)
{
	struct loop *loop = timer->user;

	send_heartbeat();
	if (heartbeat_fd >= 0)
		loop->calls->timer_set(loop, timer, HEARTBEAT_US);
}

void watchdog_os_watch_loop(struct loop *loop, const char *log_output)
{
	static struct loop_timer timer = { .fire = on_heartbeat_timer };

	watchdog_os_start(log_output);
	timer.user = loop;
	if (heartbeat_fd >= 0)
		loop->calls->timer_set(loop, &timer, HEARTBEAT_US);
}

void watchdog_os_stop(void)
{
	if (heartbeat_fd >= 0)
		close(heartbeat_fd);
	heartbeat_fd = -1;
}
