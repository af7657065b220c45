/*
 * watchdog_os.h - kills a daemon that is frozen, so that its connections close and the init system starts it again.
 *
 * The watchdog is a child process, to which the daemon sends heartbeats through a pipe. It exists only if
 * MOLDAU_WATCHDOG_SECONDS is set, as the units and init scripts do. It kills the daemon after it has been stopped by a
 * signal for that long, or has sent no heartbeat for six times as long. It spares:
 *
 * - A machine that was paused. The watchdog counts its own ticks and reads no clock, so a pause of any length is one
 *   tick. systemd's WatchdogSec= reads a clock, which some hypervisors advance during a pause.
 * - A daemon whose parent is stopped too. Nothing would start it again.
 * - A slow recovery. Heartbeats are expected only after the first one.
 * - A daemon that waits for a disk. It would die only when the disk responds again, which is when it has recovered.
 * - A daemon that a debugger holds.
 */
#ifndef OS_WATCHDOG_OS_H
#define OS_WATCHDOG_OS_H

#include "io/loop.h"

/* Forks, so it must come before the first thread. log_output is as for log_os_open(); NULL or "": the standard error.
 * The watchdog ends with the daemon, when the daemon executes another program, or by watchdog_os_stop(). */
void watchdog_os_start(const char *log_output);
/* Must be called at least once a second, and never blocks. */
void watchdog_os_heartbeat(void);
/* watchdog_os_start(), with a timer of the loop for the heartbeats. */
void watchdog_os_watch_loop(struct loop *loop, const char *log_output);
void watchdog_os_stop(void);

#endif
