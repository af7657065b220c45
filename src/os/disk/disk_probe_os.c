/*
 * disk_probe_os.c - see disk_probe_os.h.
 *
 * The thread also opens and writes the file, since those calls wait for a stalled file system too.
 */
#include "os/disk/disk_probe_os.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "os/clock_os.h"
#include "os/disk/disk_os.h"
#include "os/proc_os.h"

#define BLOCK_BYTES 4096
#define FULL_SHARE 50			/* a file system with less than this part free is nearly full */

struct disk_probe_os {
	struct disk_probe port;		/* first member */
	char path[PATH_MAX];
	bool has_thread;
	pthread_mutex_t mutex;		/* guards what follows */
	pthread_cond_t wakeup;
	bool requested;			/* until the result is there */
	uint64_t started_us;		/* 0: the thread has not begun the write */
	struct disk_probe_result result;
};

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

static struct disk_probe_result write_block(const char *path)
{
	static const char block[BLOCK_BYTES];
	struct disk_probe_result result = { 0 };
	uint64_t cpu_wait_us = proc_cpu_wait_us(0), started_us = now_us();
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	struct statvfs space;

	if (fd < 0 || pwrite(fd, block, sizeof block, 0) < 0 || fdatasync(fd) != 0)
		result.err = os_err(errno);
	uint64_t elapsed_us = now_us() - started_us, later_cpu_wait_us = proc_cpu_wait_us(0);

	cpu_wait_us = later_cpu_wait_us > cpu_wait_us ? later_cpu_wait_us - cpu_wait_us : 0;
	result.waited_us = elapsed_us > cpu_wait_us ? elapsed_us - cpu_wait_us : 0;
	result.nearly_full = result.err == E_NOSPC ||
			     (fd >= 0 && fstatvfs(fd, &space) == 0 && space.f_bavail < space.f_blocks / FULL_SHARE);
	if (fd >= 0)
		close(fd);
	return result;
}

static _Noreturn void *run_thread(void *user)
{
	struct disk_probe_os *probe = user;

	pthread_mutex_lock(&probe->mutex);
	for (;;) {
		while (!probe->requested)
			pthread_cond_wait(&probe->wakeup, &probe->mutex);
		probe->started_us = now_us();
		pthread_mutex_unlock(&probe->mutex);
		struct disk_probe_result result = write_block(probe->path);

		pthread_mutex_lock(&probe->mutex);
		probe->result = result;
		probe->requested = false;
		probe->started_us = 0;
	}
}

static bool start_thread(struct disk_probe_os *probe)
{
	sigset_t all, saved;
	pthread_t thread;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &saved);
	bool started = pthread_create(&thread, NULL, run_thread, probe) == 0;

	pthread_sigmask(SIG_SETMASK, &saved, NULL);
	if (started)
		pthread_detach(thread);
	return started;
}

static struct disk_probe_result poll_probe(struct disk_probe *port)
{
	struct disk_probe_os *probe = (struct disk_probe_os *)port;

	probe->has_thread = probe->has_thread || start_thread(probe);
	pthread_mutex_lock(&probe->mutex);
	struct disk_probe_result result = probe->result;

	if (probe->requested)
		result = (struct disk_probe_result){ 0 };
	if (probe->started_us != 0)
		result.waited_us = now_us() - probe->started_us;
	probe->requested = true;
	pthread_mutex_unlock(&probe->mutex);
	pthread_cond_signal(&probe->wakeup);
	return result;
}

struct disk_probe *disk_probe_os_new(const char *directory)
{
	struct disk_probe_os *probe = mem_alloc(sizeof *probe);

	probe->port.poll = poll_probe;
	snprintf(probe->path, sizeof probe->path, "%s/moldau-probe", directory);
	pthread_mutex_init(&probe->mutex, NULL);
	pthread_cond_init(&probe->wakeup, NULL);
	return &probe->port;
}
