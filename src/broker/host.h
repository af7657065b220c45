/*
 * host.h - what the supervisor and the roles agree on: descriptors by number, files by name.
 * Used by main.c and the files it is split into (main_*.c); not by roles.
 */
#ifndef BROKER_HOST_H
#define BROKER_HOST_H

#include "base/conf.h"
#include "base/memory_budget.h"
#include "ipc/bell.h"
#include "part/part.h"

#define HOST_METRICS_MAX 4		/* metrics.listeners */
#define HOST_REGISTRY_MAX 4		/* schema.registry.listeners */
#define HOST_HELD_MAX 16		/* liveness connections held for the agents */

/* Descriptors that a child inherits or the supervisor holds, by number. */
#define FD_EVENT 64			/* + proc: doorbells */
#define FD_MIRROR 129
#define FD_LISTENER 130			/* + index of the listener */
#define FD_METRICS 146			/* + index */
#define FD_AGENT 150
#define FD_GROUPS 151
#define FD_REGISTRY 152			/* + index */
#define FD_REGISTRY_TUNNEL 156
#define FD_TIER 159
#define FD_WORKER 160			/* + index */
#define FD_HOLD (FD_WORKER + PROC_WORKERS_MAX)	/* supervisor's end of the pair, and the agent's */
#define FD_HAND (FD_HOLD + 1)
#define FD_LOCK (FD_HOLD + 2)		/* of the log directory */
#define FD_RUN_LOCK (FD_HOLD + 3)
#define FD_TABLE (FD_HOLD + 4)		/* partition table and shared pages, where there is no tmpfs */
#define FD_PAGES (FD_HOLD + 5)
#define FD_HELD (FD_HOLD + 6)
#define FD_LAST (FD_HELD + HOST_HELD_MAX - 1)
#define FD_ORDER (FD_LAST + 1)		/* a new process reads here which child it is */

/* Of descriptors, role names and messages between the processes: changed with any of them. */
#define HOST_LAYOUT 4
/* In the environment of a supervisor that takes over from the one before it: path of the list. */
#define HOST_HANDOVER "MOLDAU_HANDOVER"

/* Role of a process that was not told yet which child it is. The roles' names fit in its place. */
#define HOST_WAITING "waiting"

/* Letters on the pair. */
#define HAND_LIVE 'L'			/* a liveness connection: hold it */
#define HAND_WATCHED 'W'		/* the last one is at work: let go of the others */

struct host {
	struct conf *conf;
	char run_dir[256], log_dir[256];
	char name[256];			/* of this machine, if the broker that runs found it; else empty */
	char program[512];		/* the file that the supervisor was started from */
	char settings[300];		/* the settings in force, for children: <run_dir>/settings */
	char table[300], pages[300];	/* paths of the shared memory */
	bool no_tmpfs;			/* it is no file in run_dir, but descriptors of the supervisor */
	struct part_limits limits;
	struct memory_budget budget;
	int workers;
	struct conf_listener listeners[CONF_LISTENERS_MAX];
	int n_listeners;
	int n_metrics;
	int argc;
	char **argv;
	const char **files, **overrides;	/* the values of -c and of --set, which is always stronger */
	uint32_t n_files, n_overrides;
};

/* ---- main_conf.c ---- */

/* Told of each setting that has no effect; NULL: nobody. host_log_warning() logs it. */
typedef void host_warning(void *ctx, const char *msg);
void host_log_warning(void *ctx, const char *msg);
/* Settings of the command line and its file into h->conf, checked; OK, or < 0 with err[CONF_ERR_BYTES].
 * on_warning is NULL in a child, whose file is the settings in force: their values are final. */
int host_settings(struct host *h, host_warning *on_warning, char *err);
/* The settings in force that a handover list lies beside, instead of those of the command line. */
int host_settings_in_force(struct host *h, const char *handover, char *err);
/* "check": its words go where those of the broker do, and it knows what that found out. settings: in force. */
void host_follow(struct host *h, const char *settings);
/* What has to be the same for processes of two releases to work together: "1.2.3". */
void host_layout(char *ret, size_t cap);
int host_write_settings(const struct conf *c, const char *path);
/* h->conf against the settings in force at `settings`: writes <settings>.new, which may be put in their
 * place, and logs what changes and what needs a restart. */
int host_check_reload(struct host *h, const char *settings);
/* Takes over from h->settings what a reload may change. */
void host_reload(struct host *h);

/* ---- main_preflight.c ---- */

/* Whether this machine allows the paths and addresses of the settings. OK, or E_PERM with err[CONF_ERR_BYTES]. */
int host_preflight(const struct host *h, host_warning *on_warning, char *err);
/* See os/identity_os.h. */
void host_record_identity(const struct host *h);
/* See broker/agent/machine.h. */
bool host_is_superseded(const struct host *h, const struct uuid *accepted, char *ret_file, size_t cap);
/* The address of h->listeners[index], for net_os_listen(). */
void host_listener_address(const struct host *h, int index, char *ret, size_t cap);

/* The supervisor: runs until TERM; its exit status. */
int supervise(struct host *h);
/* In a process started for it: waits to be told which child it is (a letter on FD_ORDER: its proc of ipc/bell.h), and
 * runs that role; its exit status. The command line then names the role. */
int run_child(struct host *h);

#endif
