/*
 * proc_os.h - what the processes of a daemon tell each other and the init system.
 */
#ifndef OS_PROC_OS_H
#define OS_PROC_OS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

/* A pair of sockets over which one process hands descriptors to another; closed on exec. OK, E_LIMIT. */
int proc_pair(int ret[2]);
/* One message: a letter and, when fd >= 0, a copy of the descriptor. Never waits. */
int proc_hand(int sock, char letter, int fd);
/* The next message; *ret_fd is the caller's, or -1. false: there is none. */
bool proc_take(int sock, char *ret_letter, int *ret_fd);

/* Moves fd to `number`, closed on exec. OK, E_LIMIT. */
int proc_place(int fd, int number);
void proc_keep_on_exec(int fd, bool keep);

/* The letter of proc(5) for its main thread, such as 'T' if a signal has stopped it; 0: unknown. */
char proc_state(int pid);
/* It stands in the kernel and waits for a disk (state D in proc(5)): no signal reaches it before that answers. */
bool proc_waits(int pid);
/* The same of any of its threads. */
bool proc_has_waiting_thread(int pid);
/* How long its first thread has waited for a CPU; with pid 0, the calling thread. 0: the kernel does not say. */
uint64_t proc_cpu_wait_us(int pid);

/* The process number into a file, for init scripts; NULL path: nothing. OK, or E_IO (errno says why). */
int proc_write_pid(const char *path);
/* One datagram to the init system (sd_notify's protocol): "READY=1" ... Nothing without NOTIFY_SOCKET. */
void proc_notify(const char *state);
/* The init system wants a sign of life so often, in milliseconds; 0: it does not. */
unsigned proc_watchdog_ms(void);

/* First thing in a daemon: who asks for a reload or new log files while it starts waits, and does not kill it. */
void proc_hold_signals(bool hold);

#endif
