/* soon.h - for tests of what may take no time, however much clients send: Test(suite, name, .init = soon). */
#ifndef UNIT_SOON_H
#define UNIT_SOON_H

#include <criterion/criterion.h>
#include <stdlib.h>
#include <sys/resource.h>

/* Ends the test with SIGXCPU after ten seconds of the processor. Not of the clock: a busy machine takes its time. */
static inline void soon(void)
{
	setrlimit(RLIMIT_CPU, &(struct rlimit){ .rlim_cur = 10, .rlim_max = 11 });
}

#endif
