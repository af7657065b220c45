/* errand_os.c - see errand_os.h. A pipe carries the errands' addresses; writes of this size are atomic. */
#include "os/errand_os.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"

struct errands {
	int pipe[2];
};

static void on_readable(void *ctx, int fd)
{
	void *address;

	(void)ctx;
	while (read(fd, &address, sizeof address) == sizeof address) {
		struct errand *errand = address;

		errand->start(errand);
	}
}

struct errands *errands_new(struct loop_os *loop)
{
	struct errands *errands = mem_alloc(sizeof *errands);

	must(pipe2(errands->pipe, O_CLOEXEC) == 0);
	must(fcntl(errands->pipe[0], F_SETFL, O_NONBLOCK) == 0);
	loop_os_watch(loop, errands->pipe[0], on_readable, errands);
	return errands;
}

void errand_run(struct errands *errands, struct errand *errand)
{
	void *address = errand;

	must(sem_init(&errand->finished, 0, 0) == 0);
	while (write(errands->pipe[1], &address, sizeof address) < 0)
		must(errno == EINTR);
	while (sem_wait(&errand->finished) != 0)
		must(errno == EINTR);
	sem_destroy(&errand->finished);
}

void errand_finish(struct errand *errand)
{
	must(sem_post(&errand->finished) == 0);
}
