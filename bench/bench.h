/*
 * bench.h - what bench/coord/gen measures with: time, latencies, and the servers' CPU and memory.
 *
 * Everything dies with a message (die()) when it cannot go on: a measurement that is half done is none.
 */
#ifndef BENCH_BENCH_H
#define BENCH_BENCH_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* ---- time and latencies --------------------------------------------------------------------- */

#define HIST_SUB 32
#define HIST_N (44 * HIST_SUB)

struct hist {				/* of nanoseconds, to about 3 % */
	uint64_t n;
	uint64_t at[HIST_N];
};

uint64_t now_ns(void);
void die(const char *fmt, ...) __attribute__((noreturn, format(printf, 1, 2)));
void hist_add(struct hist *h, uint64_t ns);
/* Microseconds below which the share q of all lies; 0 when there are none. */
double hist_us(const struct hist *h, double q);

/* ---- servers under test (server.c) ---------------------------------------------------------- */

/* CPU seconds (user and system) that the process and all its descendants have used. */
double tree_cpu(pid_t pid);
/* Proportional set size in KiB. */
uint64_t pid_pss(pid_t pid);

#endif
