/* dev_launcher.c - see dev_launcher.h. */
#include "dev_launcher.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "tools/cli.h"
#include "client/freeze_detector.h"
#include "os/clock_os.h"
#include "os/log_os.h"
#include "os/net/net_os.h"
#include "os/spawn_os.h"

#define PROCESSES_MAX 32
#define ARGS_MAX 160
#define EARLY_EXIT_MS 2000		/* a process that ends sooner than this has failed to start */
#define EARLY_EXITS_MAX 5		/* this many in a row before the cluster is ready end the command */
#define BACKOFF_STEP_MS 100
#define BACKOFF_STEPS_MAX 10
#define REFUSED_RETRY_MS 5000		/* for a broker that refuses to start while others serve */
#define POLL_US 5000			/* while the cluster is not ready or a process is not running */
#define FRAME_BYTES_MAX (64u << 20)	/* memory for frames from the quorum */
#define EXIT_EXEC_FAILED 127
#define EXIT_FOREIGN_DATA 3		/* moldau-broker(8): data of another broker, cluster or release */

static const struct {
	const char *program;
	const char *role;		/* in log lines */
	uint64_t stop_timeout_ms;	/* from SIGTERM to SIGKILL */
} kinds[DEV_KIND_N] = {
	[DEV_CONTROL] = { "moldau-control", "control", 40000 },
	[DEV_BROKER] = { "moldau-broker", "supervisor", 30000 },
	[DEV_QUORUM] = { "moldau-quorum", "quorum", 10000 },
};

struct dev_process {
	enum dev_kind kind;
	int id;
	char *argv[ARGS_MAX];
	int argc;
	pid_t pid;			/* 0: not running */
	uint64_t started_ms;		/* 0: never */
	uint64_t restart_at_ms;
	int early_exits;		/* in a row */
	int wait_status;		/* of its last run */
};

struct dev_launcher {
	struct dev_launcher_hooks hooks;
	struct dev_process processes[PROCESSES_MAX];
	int n_processes, n_brokers;
	struct loop_os *os_loop;
	struct loop *loop;
	struct loop_timer poll_timer;
	int signal_fd;
	struct meta_cache *cache;		/* NULL unless brokers are watched */
	struct freeze_detector *detector;	/* likewise */
	bool ready, stopping;
};

static uint64_t now_ms(void)
{
	struct clock *clock = clock_os();

	return clock->mono_us(clock) / 1000;
}

/* ---- starting ---- */

/* Runs in the child. Its output goes to standard error, because standard output belongs to the "ready" line. */
static void exec_child(const struct dev_process *process, pid_t parent)
{
	sigset_t none;
	int null = open("/dev/null", O_RDONLY);

	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	prctl(PR_SET_PDEATHSIG, SIGTERM);
	setpgid(0, 0);
	if (getppid() != parent)
		_exit(1);
	if (null >= 0)
		dup2(null, STDIN_FILENO);
	dup2(STDERR_FILENO, STDOUT_FILENO);
	if (null > STDERR_FILENO)
		close(null);
	if (process->kind != DEV_CONTROL)
		unsetenv("MOLDAU_ACCESS_KEY");
	execv(process->argv[0], process->argv);
	fprintf(stderr, "moldau dev: cannot run %s: %s\n", process->argv[0], strerror(errno));
	_exit(EXIT_EXEC_FAILED);
}

static void start_process(struct dev_launcher *launcher, struct dev_process *process)
{
	pid_t self = getpid();

	fflush(NULL);
	process->started_ms = now_ms();
	pid_t pid = fork();

	if (pid == 0)
		exec_child(process, self);
	if (pid < 0) {
		process->restart_at_ms = process->started_ms + (uint64_t)BACKOFF_STEPS_MAX * BACKOFF_STEP_MS;
		return;
	}
	process->pid = pid;
	setpgid(pid, pid);		/* the child does this too, because either may run first */
	if (process->kind == DEV_BROKER && launcher->detector)
		freeze_detector_broker_started(launcher->detector, process->id);
}

/* Whether its exit status says that a restart will not help: a wrong command line or setting, or foreign data. */
static bool refused_to_start(const struct dev_process *process)
{
	int code = WIFEXITED(process->wait_status) ? WEXITSTATUS(process->wait_status) : 0;

	return code == CLI_USAGE || code == EXIT_EXEC_FAILED ||
	       (code == EXIT_FOREIGN_DATA && process->kind == DEV_BROKER);
}

/* Whether the way in which this process ended must end the whole command. */
static bool is_fatal(const struct dev_launcher *launcher, const struct dev_process *process)
{
	bool broker = process->kind == DEV_BROKER;

	if (process->started_ms == 0)
		return false;
	if (launcher->ready)
		return refused_to_start(process) && !(broker && launcher->n_brokers > 1);
	return refused_to_start(process) || process->early_exits >= EARLY_EXITS_MAX ||
	       (process->kind != DEV_QUORUM && WIFEXITED(process->wait_status));
}

static void report_fatal_exit(const struct dev_launcher *launcher, const struct dev_process *process)
{
	int status = process->wait_status;
	char detail[64];

	snprintf(detail, sizeof detail, "%s %s %d", kinds[process->kind].program,
		 WIFEXITED(status) ? "exited with status" : "was killed by signal",
		 WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
	cli_error(launcher->ready ? "the cluster cannot continue" : "the cluster could not be started", detail,
		  "its messages are above");
}

/* Starts what is due and checks readiness. Rearms its timer for as long as there is something to wait for. */
static void on_poll(struct loop_timer *timer)
{
	struct dev_launcher *launcher = timer->user;
	bool all_were_running = true;

	for (int i = 0; i < launcher->n_processes; i++) {
		struct dev_process *process = &launcher->processes[i];

		if (process->pid != 0)
			continue;
		all_were_running = false;
		if (is_fatal(launcher, process)) {
			report_fatal_exit(launcher, process);
			launcher->loop->calls->stop(launcher->loop, CLI_FAILED);
			return;
		}
		if (now_ms() >= process->restart_at_ms)
			start_process(launcher, process);
	}
	if (!launcher->ready && all_were_running && launcher->hooks.is_ready(launcher->hooks.user)) {
		launcher->ready = true;
		launcher->hooks.on_ready(launcher->hooks.user);
	}
	if (!launcher->ready || !all_were_running)
		launcher->loop->calls->timer_set(launcher->loop, timer, POLL_US);
}

/* ---- exits and signals ---- */

/* The same message as a supervisor logs for its children, so that one pattern finds all restarts. */
static void log_restart(const struct dev_launcher *launcher, const struct dev_process *process)
{
	int status = process->wait_status;
	int number = process->kind == DEV_BROKER && launcher->n_brokers == 1 ? 0 : process->id;
	char detail[96];

	snprintf(detail, sizeof detail, "%s-%d pid %d %s %d", kinds[process->kind].role, number, (int)process->pid,
		 WIFSIGNALED(status) ? "signal" : "status",
		 WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
	log_os("dev", LOG_OS_WARN, "a process ended and is replaced", detail, NULL);
}

static void handle_exit(struct dev_launcher *launcher, struct dev_process *process, int wait_status)
{
	uint64_t now = now_ms();

	process->wait_status = wait_status;
	if (launcher->ready && !launcher->stopping && !is_fatal(launcher, process)) {
		log_restart(launcher, process);
		if (process->kind == DEV_QUORUM)
			launcher->hooks.on_quorum_restart(launcher->hooks.user);
	}
	if (process->kind == DEV_BROKER && launcher->detector)
		freeze_detector_broker_stopped(launcher->detector, process->id);
	kill(-process->pid, SIGKILL);	/* the children of a killed supervisor hold its ports and tables */
	process->pid = 0;
	process->early_exits = now - process->started_ms < EARLY_EXIT_MS ? process->early_exits + 1 : 0;
	int steps = min(process->early_exits, BACKOFF_STEPS_MAX);

	process->restart_at_ms = now + (steps > 1 ? (uint64_t)steps * BACKOFF_STEP_MS : 0);
	if (refused_to_start(process))
		process->restart_at_ms = now + REFUSED_RETRY_MS;
}

/* Reaps children, orphans of killed supervisors included. Returns whether a signal asked this process to stop. */
static bool consume_signals(struct dev_launcher *launcher)
{
	struct signalfd_siginfo info;
	bool stop = false;
	int wait_status;
	pid_t pid;

	while (read(launcher->signal_fd, &info, sizeof info) == (ssize_t)sizeof info)
		stop |= info.ssi_signo != SIGCHLD;
	while ((pid = waitpid(-1, &wait_status, WNOHANG)) > 0)
		for (int i = 0; i < launcher->n_processes; i++)
			if (launcher->processes[i].pid == pid)
				handle_exit(launcher, &launcher->processes[i], wait_status);
	return stop;
}

static void on_signal(void *ctx, int fd)
{
	struct dev_launcher *launcher = ctx;

	(void)fd;
	if (consume_signals(launcher))
		launcher->loop->calls->stop(launcher->loop, CLI_OK);
	else
		on_poll(&launcher->poll_timer);
}

static bool open_signal_fd(struct dev_launcher *launcher)
{
	struct sigaction hangup;
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGQUIT);
	/* Under nohup SIGHUP stays ignored. A signalfd would deliver it regardless. */
	if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN)
		sigaddset(&set, SIGHUP);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGPIPE, SIG_IGN);
	launcher->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	return launcher->signal_fd >= 0;
}

/* ---- stopping ---- */

/* Sends signo to each running process of a kind (SIGKILL: to its group; 0: nothing) and returns their number. */
static int signal_kind(const struct dev_launcher *launcher, enum dev_kind kind, int signo)
{
	int running = 0;

	for (int i = 0; i < launcher->n_processes; i++) {
		const struct dev_process *process = &launcher->processes[i];

		if (process->kind != kind || process->pid == 0)
			continue;
		kill(signo == SIGKILL ? -process->pid : process->pid, signo);
		running++;
	}
	return running;
}

/* Stops all processes of a kind at the same time. A second signal from the user kills them at once. */
static void stop_kind(struct dev_launcher *launcher, enum dev_kind kind)
{
	uint64_t deadline_ms = now_ms() + kinds[kind].stop_timeout_ms;
	struct pollfd signals = { .fd = launcher->signal_fd, .events = POLLIN };
	bool force = false;

	signal_kind(launcher, kind, SIGTERM);
	while (signal_kind(launcher, kind, force ? SIGKILL : 0) > 0) {
		poll(&signals, 1, 100);
		force |= consume_signals(launcher) || now_ms() >= deadline_ms;
	}
}

/* A control plane that did not exit cleanly has left its clusters running. */
static void stop_orphaned_clusters(struct dev_launcher *launcher)
{
	for (int i = 0; i < launcher->n_processes; i++) {
		struct dev_process *process = &launcher->processes[i];

		if (process->kind != DEV_CONTROL || process->wait_status == 0 || refused_to_start(process))
			continue;
		dev_process_arg(process, "--stop-clusters");
		start_process(launcher, process);
		if (process->pid != 0)
			waitpid(process->pid, NULL, 0);
	}
}

/* ---- frozen brokers ---- */

static void on_metadata_change(void *user)
{
	struct dev_launcher *launcher = user;

	freeze_detector_update(launcher->detector);
}

static void on_broker_frozen(void *user, int32_t broker_id)
{
	struct dev_launcher *launcher = user;
	char detail[64];

	for (int i = 0; i < launcher->n_processes; i++) {
		const struct dev_process *process = &launcher->processes[i];

		if (process->kind != DEV_BROKER || process->id != broker_id || process->pid == 0)
			continue;
		kill(-process->pid, SIGKILL);
		snprintf(detail, sizeof detail, "broker %d pid %d", process->id, (int)process->pid);
		log_os("dev", LOG_OS_WARN, "a broker stopped sending heartbeats and is killed", detail,
		       "See broker.session.timeout.ms.");
	}
}

/* ---- interface ---- */

struct dev_launcher *dev_launcher_new(const struct dev_launcher_hooks *hooks)
{
	struct dev_launcher *launcher = mem_alloc(sizeof *launcher);

	launcher->hooks = *hooks;
	launcher->os_loop = loop_os_new();
	launcher->loop = loop_os_port(launcher->os_loop);
	launcher->poll_timer = (struct loop_timer){ .fire = on_poll, .user = launcher };
	return launcher;
}

struct loop_os *dev_launcher_loop(const struct dev_launcher *launcher)
{
	return launcher->os_loop;
}

struct dev_process *dev_launcher_add(struct dev_launcher *launcher, enum dev_kind kind, int id)
{
	char path[PATH_MAX];

	must(launcher->n_processes < PROCESSES_MAX);
	if (!spawn_find_program(kinds[kind].program, SBINDIR, path, sizeof path)) {
		cli_error("a program is missing", kinds[kind].program,
			  "build or install it in the same directory as the moldau command");
		return NULL;
	}
	struct dev_process *process = &launcher->processes[launcher->n_processes++];

	process->kind = kind;
	process->id = id;
	launcher->n_brokers += kind == DEV_BROKER;
	dev_process_arg(process, "%s", path);
	return process;
}

void dev_process_arg(struct dev_process *process, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	bool ok = process->argc < ARGS_MAX - 1 && vasprintf(&process->argv[process->argc], format, args) >= 0;

	va_end(args);
	if (!ok) {
		cli_error("too many settings", NULL, NULL);
		exit(CLI_USAGE);
	}
	process->argc++;
}

void dev_launcher_watch_brokers(struct dev_launcher *launcher, const char *const *quorum_addresses, int n)
{
	const struct meta_cache_options options = {
		.addresses = quorum_addresses,
		.n_addresses = n,
		.name = "moldau dev",
		.brokers_only = true,
		.on_change = on_metadata_change,
		.user = launcher,
	};
	struct net *net = net_os_new(launcher->os_loop, FRAME_BYTES_MAX);
	int err = meta_cache_open(net, launcher->loop, clock_os(), &options, &launcher->cache);

	must(err == OK);
	launcher->detector = freeze_detector_open(launcher->cache, launcher->loop, clock_os(), on_broker_frozen,
						  launcher);
}

int dev_launcher_run(struct dev_launcher *launcher)
{
	if (!open_signal_fd(launcher)) {
		cli_error("cannot create a signalfd", strerror(errno), NULL);
		return CLI_FAILED;
	}
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	loop_os_watch(launcher->os_loop, launcher->signal_fd, on_signal, launcher);
	launcher->loop->calls->timer_set(launcher->loop, &launcher->poll_timer, 0);
	int status = loop_os_run(launcher->os_loop);

	launcher->stopping = true;
	freeze_detector_close(launcher->detector);
	launcher->detector = NULL;
	meta_cache_close(launcher->cache);
	for (int kind = 0; kind < DEV_KIND_N; kind++)
		stop_kind(launcher, (enum dev_kind)kind);
	stop_orphaned_clusters(launcher);
	return status;
}
