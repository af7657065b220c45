/* remote.c - see remote.h. */
#include "remote.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "os/run_os.h"

#define SSH_DEFAULT "ssh -o ConnectTimeout=20 -o ServerAliveInterval=15 root@%h"
#define OUTPUT_BYTES_MAX (32 << 20)

static const char *wrap_in_ssh(const struct cli *c, const char *address, const char *command)
{
	const char *ssh = cli_value(c, "ssh", SSH_DEFAULT);

	if (!strstr(ssh, "%h"))
		hosts_fail(CLI_USAGE, "--ssh needs %h for the host's address", ssh,
			   "For example: --ssh 'ssh me@%h sudo'");
	return hosts_format("%s %s", hosts_replace_all(ssh, "%h", address), command);
}

static int open_input(const char *input)
{
	int fd = open(input ? input : "/dev/null", O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		hosts_fail(CLI_FAILED, "cannot read the host's archive", strerror(errno), NULL);
	return fd;
}

bool remote_run(const struct cli *c, const char *address, const char *arguments, const char *input)
{
	const char *command = hosts_format("moldau hosts %s", arguments);
	const char *const argv[] = { "sh", "-c", wrap_in_ssh(c, address, command), NULL };
	struct run_streams streams = { open_input(input), cli_json(c) ? STDERR_FILENO : RUN_INHERIT, RUN_INHERIT };
	int status = run_os("sh", argv, streams);

	close(streams.input);
	return status == 0;
}

bool remote_capture(const struct cli *c, const char *address, const char *command, const char *input,
		    struct bytes *ret_output, const char **ret_errors)
{
	const char *const argv[] = { "sh", "-c", wrap_in_ssh(c, address, command), NULL };
	struct buf output, errors;
	int fd = open_input(input);

	buf_init(&output, OUTPUT_BYTES_MAX);
	buf_init(&errors, OUTPUT_BYTES_MAX);
	bool has_succeeded = run_os_capture(argv, fd, &output, &errors) == 0 && !output.bad;

	close(fd);
	ret_output->len = (int32_t)output.len;
	ret_output->p = (const uint8_t *)hosts_adopt_buffer(&output);
	*ret_errors = hosts_adopt_buffer(&errors);
	return has_succeeded;
}
