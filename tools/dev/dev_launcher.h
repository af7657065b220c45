/*
 * dev_launcher.h - starts the processes of `moldau dev`, restarts them when they die or freeze, and stops them.
 *
 * Children die with this process however it ends (PR_SET_PDEATHSIG). Each leads a process group, so that what a
 * killed supervisor leaves behind is killed before its successor starts.
 */
#ifndef TOOLS_DEV_LAUNCHER_H
#define TOOLS_DEV_LAUNCHER_H

#include <stdbool.h>

/* In the order in which they are stopped. */
enum dev_kind { DEV_CONTROL, DEV_BROKER, DEV_QUORUM, DEV_KIND_N };

struct dev_launcher;
struct dev_process;
struct loop_os;

struct dev_launcher_hooks {
	bool (*is_ready)(void *user);		/* polled until it is true; may block briefly */
	void (*on_ready)(void *user);		/* called once, after that */
	void (*on_quorum_restart)(void *user);
	void *user;
};

/* There is one launcher in a process, and it lives until the process exits. */
struct dev_launcher *dev_launcher_new(const struct dev_launcher_hooks *hooks);
struct loop_os *dev_launcher_loop(const struct dev_launcher *launcher);
/* Adds a process; id is its node id. Returns NULL, having printed an error, if its program is not installed. */
struct dev_process *dev_launcher_add(struct dev_launcher *launcher, enum dev_kind kind, int id);
/* Appends one argument to the process's command line. */
void dev_process_arg(struct dev_process *process, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Follows the quorum at these addresses, and restarts brokers that freeze (client/freeze_detector.h). */
void dev_launcher_watch_brokers(struct dev_launcher *launcher, const char *const *quorum_addresses, int n);
/* Runs until a signal arrives or a process cannot be started, stops everything and returns the exit status. */
int dev_launcher_run(struct dev_launcher *launcher);

#endif
