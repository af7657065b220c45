/*
 * run_seed.h - runs a seed in a forked process, so that a crash or an endless loop is reported with its seed like any
 * other violation. For the run.c of a simulator, after the world.h that has its `struct result` and world_run().
 */
#ifndef TESTS_CSIM_RUN_SEED_H
#define TESTS_CSIM_RUN_SEED_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define SEED_CPU_SECONDS 120		/* a seed takes well under one */

static void fail_result(struct result *r, const char *invariant, const char *detail)
{
	snprintf(r->invariant, sizeof r->invariant, "%s", invariant);
	snprintf(r->detail, sizeof r->detail, "%s", detail);
}

static void run_seed(uint64_t seed, struct result *r)
{
	int status = 0;

	memset(r, 0, sizeof *r);
	(void)fflush(stdout);
	pid_t pid = fork();

	if (pid == 0) {
		(void)setrlimit(RLIMIT_CPU, &(struct rlimit){ SEED_CPU_SECONDS, SEED_CPU_SECONDS + 1 });
		world_run(seed, r);
	}
	if (pid < 0 || waitpid(pid, &status, 0) != pid) {
		perror("run: fork");
		exit(2);
	}
	if (status != 0)
		fail_result(r, "NO-CRASH", WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "a sanitizer's report");
}

#endif
