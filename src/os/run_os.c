/* run_os.c - see run_os.h. */
#include "os/run_os.h"

#include <errno.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

static void redirect(posix_spawn_file_actions_t *actions, int from, int to)
{
	if (from != RUN_INHERIT)
		posix_spawn_file_actions_adddup2(actions, from, to);
}

int run_os(const char *program, const char *const *argv, struct run_streams streams)
{
	posix_spawn_file_actions_t actions;
	int status;
	pid_t pid;

	posix_spawn_file_actions_init(&actions);
	redirect(&actions, streams.input, STDIN_FILENO);
	redirect(&actions, streams.output, STDOUT_FILENO);
	redirect(&actions, streams.errors, STDERR_FILENO);
	int failure = posix_spawnp(&pid, program, &actions, NULL, (char *const *)argv, environ);

	posix_spawn_file_actions_destroy(&actions);
	if (failure != 0)
		return -1;
	while (waitpid(pid, &status, 0) != pid)
		if (errno != EINTR)
			return -1;
	return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void read_and_close(int fd, struct buf *out)
{
	char chunk[8192];
	ssize_t n;

	if (fd < 0)
		return;
	for (off_t at = 0; (n = pread(fd, chunk, sizeof chunk, at)) > 0; at += n)
		buf_put(out, chunk, (size_t)n);
	close(fd);
}

int run_os_capture(const char *const *argv, int input, struct buf *ret_output, struct buf *ret_errors)
{
	/* Files, not pipes: a daemon that the program starts could inherit a pipe, and its end would never come. */
	int output = memfd_create("output", MFD_CLOEXEC);
	int errors = memfd_create("errors", MFD_CLOEXEC);
	int status = -1;

	if (output >= 0 && errors >= 0)
		status = run_os(argv[0], argv, (struct run_streams){ input, output, errors });
	read_and_close(output, ret_output);
	read_and_close(errors, ret_errors);
	return status;
}
