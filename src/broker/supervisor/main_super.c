/*
 * main_super.c - the supervisor's doing: children and signals. Its decisions are super.c, what it needs
 * before the first child is main_open.c. Reads nothing from the network and never touches partition
 * records. It holds a copy of the agent's liveness connection to the quorum, which it never reads: the
 * kernel closes it when the whole broker is gone, while a killed agent is only replaced.
 */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"
#include "broker/cluster_time.h"
#include "broker/supervisor/keeper.h"
#include "ipc/problem_board.h"
#include "os/clock_os.h"
#include "os/log_os.h"
#include "os/net/net_os.h"
#include "os/proc_os.h"
#include "os/watchdog_os.h"

#define TICK_MS 50
#define QUIET_TICKS 40			/* without an event, and with all children serving; then ticks are rarer: */
#define QUIET_TICKS_PER_HANG 20
#define QUIET_TICK_MS_MAX 200

static void ring(struct bell_port *b, unsigned proc)
{
	uint64_t one = 1;

	(void)b;
	if (write(FD_EVENT + (int)proc, &one, sizeof one) < 0)
		return;
}

static uint64_t now_ms(void)
{
	struct clock *c = clock_os();

	return c->mono_us(c) / 1000;
}

/* ---- children ---- */

/* What no child has to do with. */
static bool is_own(int fd)
{
	return fd == FD_HOLD || fd == FD_LOCK || fd == FD_RUN_LOCK || fd >= FD_HELD;
}

/* In the new process, after fork(). It becomes a child when it is told which (main_role.c, run_child()). */
static void become_spare(struct keeper *k, pid_t parent, int order)
{
	char *argv[] = { k->h->argv[0], (char[]){ "--role" }, (char[]){ HOST_WAITING }, (char[]){ "--index" },
			 (char[]){ "--" }, (char[]){ "-c" }, k->h->settings, NULL };
	sigset_t none;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent || proc_place(order, FD_ORDER) != OK)
		_exit(1);
	for (int fd = FD_EVENT; fd <= FD_LAST; fd++)
		if (!is_own(fd))
			proc_keep_on_exec(fd, true);
	proc_keep_on_exec(FD_ORDER, true);
	unsetenv("NOTIFY_SOCKET");
	unsetenv("WATCHDOG_USEC");
	unsetenv("WATCHDOG_PID");
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	/* Until the child has handlers; what it misses is told it when it is ready. */
	signal(SIGINT, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	signal(SIGUSR1, SIG_IGN);
	signal(SIGUSR2, SIG_IGN);
	execv("/proc/self/exe", argv);
	_exit(127);
}

static void start_spare(struct keeper *k)
{
	pid_t parent = getpid();
	int pair[2];

	if (k->spare > 0)
		return;
	if (proc_pair(pair) == OK) {
		k->spare = fork();
		if (k->spare == 0)
			become_spare(k, parent, pair[1]);
		close(pair[1]);
		k->order = pair[0];
		if (k->spare > 0)
			return;
		close(pair[0]);
	}
	k->spare = 0;
	super_spare_lost(&k->policy, now_ms());
	log_os("supervisor", LOG_OS_ERROR, "cannot start a process", strerror(errno), NULL);
}

static void spare_lost(struct keeper *k)
{
	close(k->order);
	k->spare = 0;
	super_spare_lost(&k->policy, now_ms());
}

void keeper_drop_spare(struct keeper *k)
{
	if (k->spare <= 0)
		return;
	kill(k->spare, SIGKILL);
	spare_lost(k);
}

/* Whoever has no role holds the ports as well: the next broker finds them free. Only ours are waited for: process 1
 * of a container has others' children too. */
static void end_others(struct keeper *k)
{
	pid_t others[] = { k->spare, k->checker };

	for (int i = 0; i < 2; i++)
		if (others[i] > 0 && kill(others[i], SIGKILL) == 0)
			waitpid(others[i], NULL, 0);
}

static void spawn(struct keeper *k, int i)
{
	unsigned proc = k->policy.child[i].proc;

	atomic_fetch_add(&bell_life(k->bells, proc)->generation, 1);
	k->pid[i] = 0;
	for (int tries = 0; tries < 2 && k->pid[i] == 0; tries++) {	/* the one that waited may just have died */
		start_spare(k);
		if (k->spare <= 0)
			break;
		if (proc_hand(k->order, (char)proc, -1) == OK)
			k->pid[i] = k->spare;
		close(k->order);
		k->spare = 0;
	}
	if (k->pid[i] == 0)
		super_exited(&k->policy, i, now_ms(), SUPER_FAILED);
}

static void name_child(const struct keeper *k, int child, char *ret, size_t cap)
{
	const struct super_child *c = &k->policy.child[child];

	snprintf(ret, cap, "%s-%d pid %d", super_role_name(c->role), c->idx, (int)k->pid[child]);
}

static void kill_child(struct keeper *k, int child)
{
	char what[64];

	name_child(k, child, what, sizeof what);
	if (!k->policy.resetting)
		log_os("supervisor", LOG_OS_WARN, "a process does not respond and is killed", what,
		       "See process.hang.timeout.ms.");
	atomic_store(bell_word(k->bells, BELL_HANGS), k->policy.hangs);
	if (k->pid[child] > 0)
		kill(k->pid[child], SIGKILL);
}

static void say_waits(struct keeper *k, int child)
{
	char what[64];

	name_child(k, child, what, sizeof what);
	log_os("supervisor", LOG_OS_WARN, "a process and its clients are blocked by a disk that does not respond",
	       what, "Look at the disk of log.dirs: the kernel's log may tell more.");
}

static void ring_all(struct keeper *k)
{
	for (int c = 0; c < k->policy.n; c++)
		bell_mark_all(k->bells, k->policy.child[c].proc);
	bell_flush(k->bells);
}

/* franz-go reports a connection that is accepted and then closed to its application, but retries a refused one. */
static void refuse_clients(const struct keeper *k)
{
	for (int i = 0; i < k->h->n_listeners; i++)
		net_os_stop_listening(FD_LISTENER + i);
}

static void act(struct keeper *k)
{
	/* A copy: a child that cannot be started changes the list. */
	struct super_fx fx[sizeof k->policy.fx / sizeof k->policy.fx[0]];
	int n = k->policy.n_fx;

	memcpy(fx, k->policy.fx, sizeof fx);
	for (int i = 0; i < n; i++)
		switch (fx[i].kind) {
		case SUPER_SPAWN:
			spawn(k, fx[i].child);
			break;
		case SUPER_SPARE:
			start_spare(k);
			break;
		case SUPER_TERM:
			if (k->pid[fx[i].child] > 0)
				kill(k->pid[fx[i].child], SIGTERM);
			break;
		case SUPER_KILL:
			kill_child(k, fx[i].child);
			break;
		case SUPER_WAITS:
			say_waits(k, fx[i].child);
			break;
		case SUPER_RING_ALL:
			ring_all(k);
			break;
		case SUPER_WIPE:
			keeper_wipe(k);
			break;
		case SUPER_ROLLED:
			log_os("supervisor", LOG_OS_INFO, "every process was replaced", NULL, NULL);
			proc_notify("READY=1");
			break;
		case SUPER_DRAIN:
			refuse_clients(k);
			atomic_store(bell_word(k->bells, BELL_DRAINING), 1);
			super_term(&k->policy, now_ms());
			act(k);
			break;
		case SUPER_EXIT:
			k->end = true;
			break;
		}
}

/* A child that finds no settings. WHY the broker ends: no other can start either, and shared memory and sockets are
 * gone with them; the next broker makes them anew. Logind does it to users who log out (RemoveIPC). */
static int how_ended(const struct keeper *k, int status)
{
	if (WIFSIGNALED(status))
		return -WTERMSIG(status);
	if (WEXITSTATUS(status) != SUPER_USAGE || access(k->h->settings, F_OK) == 0 || errno != ENOENT)
		return WEXITSTATUS(status);
	log_os("supervisor", LOG_OS_ERROR, "the run directory was removed: the broker has to be started again",
	       k->h->run_dir, "See RemoveIPC in logind.conf(5), or set run.dir to another directory.");
	return SUPER_LOST;
}

/* On the supervisor's own board, since that of a child is cleared when the child starts. */
static void report_dying(struct keeper *k, const struct super_child *c, int status)
{
	struct role_env env = { .bells = k->bells, .clock = clock_os() };
	char detail[PROBLEM_DETAIL_BYTES];

	snprintf(detail, sizeof detail, "%s-%d, last with %s %d", super_role_name(c->role), c->idx,
		 WIFSIGNALED(status) ? "signal" : "status",
		 WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
	const struct problem problem = {
		.code = PROBLEM_PROCESS_KEEPS_DYING,
		.name = STR_NULL,
		.number = conf_node_id(k->h->conf),
		.detail = detail,
		.hold_ms = c->keeps_dying_ms,
	};

	problem_board_report(bell_problems(k->bells, PROC_SUPERVISOR), &problem, now_ms() * 1000, cluster_now_ms(&env));
}

static void ended(struct keeper *k, int i, int status)
{
	const struct super_child *c = &k->policy.child[i];
	uint64_t before = k->policy.restarts[c->role];
	char what[128];

	snprintf(what, sizeof what, "%s-%d pid %d %s %d", super_role_name(c->role), c->idx, (int)k->pid[i],
		 WIFSIGNALED(status) ? "signal" : "status",
		 WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
	k->pid[i] = 0;
	if (WIFSIGNALED(status) && WTERMSIG(status) == SIGSYS)
		atomic_fetch_add(bell_word(k->bells, BELL_VIOLATIONS), 1);
	atomic_store(&bell_load(k->bells, c->proc)->conns, 0);
	if (c->role == SUPER_WORKER)	/* without clients it looks idle: it would get the next ones until it serves */
		atomic_fetch_or(bell_word(k->bells, BELL_LEAVING), UINT64_C(1) << c->proc);
	super_exited(&k->policy, i, now_ms(), how_ended(k, status));
	if (k->policy.draining)
		atomic_store(bell_word(k->bells, BELL_DRAINING), 1);
	if (k->policy.restarts[c->role] != before) {
		log_os("supervisor", LOG_OS_WARN, "a process ended and is replaced", what, NULL);
		atomic_fetch_add(bell_word(k->bells, BELL_RESTARTS), 1);
		atomic_fetch_add(super_restarts(k->bells, (int)c->role), 1);
		if (c->keeps_dying_ms > 0)
			report_dying(k, c, status);
	}
	act(k);
}

static void reap(struct keeper *k)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		if (pid == k->checker)
			keeper_checked(k, status);
		if (pid == k->spare) {
			log_os("supervisor", LOG_OS_WARN, "the spare process has exited", NULL, NULL);
			spare_lost(k);
		}
		for (int i = 0; i < k->policy.n; i++)
			if (k->pid[i] == pid) {
				ended(k, i, status);
				break;
			}
	}
}

/* ---- the agent's liveness connections ---- */

static void let_go(struct keeper *k, int keep)
{
	for (int i = 0; i < k->n_held - keep; i++)
		close(FD_HELD + i);
	if (keep > 0 && k->n_held > keep)
		(void)proc_place(FD_HELD + k->n_held - 1, FD_HELD);
	k->n_held = k->n_held < keep ? k->n_held : keep;
}

static void take_hands(struct keeper *k)
{
	char letter;
	int fd;

	while (proc_take(FD_HOLD, &letter, &fd)) {
		if (letter == HAND_WATCHED)
			let_go(k, 1);
		if (fd < 0)
			continue;
		/* So many agents in a row died before they were served: none of these is watched. */
		if (k->n_held == HOST_HELD_MAX)
			let_go(k, 1);
		if (proc_place(fd, FD_HELD + k->n_held) == OK)
			k->n_held++;
	}
}

/* ---- signals ---- */

static int watch_signals(struct keeper *k)
{
	static const int mine[] = { SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2 };
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < sizeof mine / sizeof mine[0]; i++)
		sigaddset(&set, mine[i]);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGPIPE, SIG_IGN);
	k->signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	return k->signals >= 0 ? OK : E_LIMIT;
}

static void take_signals(struct keeper *k)
{
	struct signalfd_siginfo si;

	while (read(k->signals, &si, sizeof si) == (ssize_t)sizeof si)
		switch (si.ssi_signo) {
		case SIGTERM:
		case SIGINT:
			if (super_is_stopping(&k->policy))
				break;
			proc_notify("STOPPING=1");
			atomic_store(bell_word(k->bells, BELL_STOPPING), 1);
			bell_nudge(k->bells, PROC_AGENT);
			bell_flush(k->bells);
			super_leave(&k->policy, now_ms());
			break;
		case SIGHUP:
			keeper_reload(k, now_ms(), false);
			break;
		case SIGUSR2:
			keeper_reload(k, now_ms(), true);
			break;
		case SIGUSR1:
			if (log_os_reopen() != OK)
				log_os("supervisor", LOG_OS_ERROR, "cannot open the log file again", NULL, NULL);
			keeper_owe(k, SIGUSR1);
			keeper_drop_spare(k);		/* it holds the old file */
			break;
		}
	reap(k);
}

/* ---- the loop ---- */

/* True: all children serve. */
static bool tick(struct keeper *k)
{
	struct super_seen seen[SUPER_CHILDREN_MAX];
	uint64_t now = now_ms();
	bool all = true;

	for (int i = 0; i < k->policy.n; i++) {
		struct bell_life *l = bell_life(k->bells, k->policy.child[i].proc);

		seen[i].beat_ms = bell_last_beat(k->bells, k->policy.child[i].proc);
		seen[i].ready = k->policy.child[i].running && atomic_load(&l->ready) == atomic_load(&l->generation);
		seen[i].waits = k->pid[i] > 0 && now > seen[i].beat_ms + k->policy.hang_ms / 2 &&
				(k->policy.child[i].proc == PROC_STORAGE ? proc_has_waiting_thread(k->pid[i]) :
									   proc_waits(k->pid[i]));
		seen[i].cpu_wait_ms = 0;
		if (k->pid[i] > 0 && now > seen[i].beat_ms + k->policy.hang_ms / 2)
			seen[i].cpu_wait_ms = proc_cpu_wait_us(k->pid[i]) / 1000;
		all &= seen[i].ready;
	}
	stalls_tick(&k->stalls, now, QUIET_TICK_MS_MAX);
	k->policy.overloaded = stalls_show_overload(&k->stalls, now);
	k->policy.handover = atomic_load(bell_word(k->bells, BELL_HANDOVER)) != 0;
	super_tick(&k->policy, now, seen);
	act(k);
	if (atomic_exchange(bell_word(k->bells, BELL_RESET), 0) != 0) {
		super_reset(&k->policy, now);
		act(k);
	}
	keeper_tick_reload(k, now);
	if (all && !k->served) {
		k->served = true;
		host_record_identity(k->h);
		if (proc_write_pid(conf_str(k->h->conf, "pid.file")) != OK)
			log_os("supervisor", LOG_OS_ERROR, "cannot write pid.file", strerror(errno), NULL);
		log_os("supervisor", LOG_OS_INFO, "serving", NULL, NULL);
		proc_notify("READY=1");
	}
	watchdog_os_heartbeat();
	if (k->watchdog_ms > 0 && now - k->watched_ms >= k->watchdog_ms / 3) {
		k->watched_ms = now;
		proc_notify("WATCHDOG=1");
	}
	return all;
}

static int tick_interval_ms(const struct keeper *k, uint64_t quiet_ticks)
{
	uint64_t ms = k->policy.hang_ms / QUIET_TICKS_PER_HANG;

	if (quiet_ticks < QUIET_TICKS || ms < TICK_MS || super_is_stopping(&k->policy) ||
	    (k->watchdog_ms > 0 && k->watchdog_ms < k->policy.hang_ms))
		return TICK_MS;
	return ms < QUIET_TICK_MS_MAX ? (int)ms : QUIET_TICK_MS_MAX;
}

int supervise(struct host *h)
{
	struct keeper k = { .h = h, .port = { ring }, .watchdog_ms = proc_watchdog_ms() };

	const char *list = getenv(HOST_HANDOVER);
	ssize_t n = readlink("/proc/self/exe", h->program, sizeof h->program - 1);

	h->program[n > 0 ? n : 0] = 0;
	super_init(&k.policy, h->workers, (uint64_t)conf_int(h->conf, "process.hang.timeout.ms"));
	super_add_mirror(&k.policy);
	if (conf_has_store(h->conf))
		super_add_tier(&k.policy);
	if (conf_has_registry(h->conf))
		super_add_registry(&k.policy);
	int err = list ? keeper_take_over(&k, list, now_ms()) : keeper_open(&k);
	unsetenv(HOST_HANDOVER);
	if (err != OK || watch_signals(&k) != OK)
		return SUPER_FAILED;
	watchdog_os_start(conf_str(h->conf, "log.output"));
	k.policy.hangs = atomic_load(bell_word(k.bells, BELL_HANGS));
	for (uint64_t quiet_ticks = 0; !k.end;) {
		struct pollfd p[] = { { .fd = k.signals, .events = POLLIN }, { .fd = FD_HOLD, .events = POLLIN } };

		quiet_ticks = tick(&k) ? quiet_ticks + 1 : 0;
		if (k.end)
			break;
		if (poll(p, 2, tick_interval_ms(&k, quiet_ticks)) != 0)
			quiet_ticks = 0;
		take_hands(&k);
		take_signals(&k);
	}
	watchdog_os_stop();
	end_others(&k);
	keeper_remove_tier_cache(&k);
	if (conf_str(h->conf, "pid.file"))
		unlink(conf_str(h->conf, "pid.file"));
	bool clean = atomic_load(bell_word(k.bells, BELL_CLEAN)) != 0;
	bool is_synced = atomic_load(bell_word(k.bells, BELL_CLEAN)) == BELL_ALL_SYNCED;
	/* A table that was not written back is for the next start. */
	bool table = k.killed || atomic_load(bell_word(k.bells, BELL_TABLE_GEN)) != 0;

	if (clean || !table || (k.policy.status != SUPER_DONE && !k.killed))
		keeper_leave(&k);
	log_os("supervisor", LOG_OS_INFO, is_synced ? "stopped; everything is on the disk" : "stopped", NULL, NULL);
	mem_free(k.bells);
	return k.policy.status;
}
