/* remote.c - see remote.h. */
#include "remote.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "os/run_os.h"

#define SSH_DEFAULT "ssh -o ConnectTimeout=20 root@%h"
#define OUTPUT_BYTES_MAX (32 << 20)

static int capture(const char *const *argv, int input, struct bytes *ret_output)
{
	struct buf output, errors;

	buf_init(&output, OUTPUT_BYTES_MAX);
	buf_init(&errors, OUTPUT_BYTES_MAX);
	int status = run_os_capture(argv, input, &output, &errors);

	if (output.bad)
		status = -1;
	ret_output->len = (int32_t)output.len;
	ret_output->p = (const uint8_t *)hosts_adopt_buffer(&output);
	hosts_show_lines(hosts_adopt_buffer(&errors));
	return status;
}

bool remote_run(const struct cli *c, const char *address, const char *arguments, const char *input,
		struct bytes *ret_output)
{
	const char *ssh = cli_value(c, "ssh", SSH_DEFAULT);

	if (!strstr(ssh, "%h"))
		hosts_fail(CLI_USAGE, "--ssh needs %h for the host's address", ssh,
			   "For example: --ssh 'ssh me@%h sudo'");
	const char *command = hosts_format("%s moldau hosts %s", hosts_replace_all(ssh, "%h", address), arguments);
	const char *const argv[] = { "sh", "-c", command, NULL };
	int fd = open(input ? input : "/dev/null", O_RDONLY | O_CLOEXEC);
	int status;

	if (fd < 0)
		hosts_fail(CLI_FAILED, "cannot read the host's archive", strerror(errno), NULL);
	if (ret_output)
		status = capture(argv, fd, ret_output);
	else
		status = run_os("sh", argv,
				(struct run_streams){ fd, cli_json(c) ? STDERR_FILENO : RUN_INHERIT, RUN_INHERIT });
	close(fd);
	return status == 0;
}
