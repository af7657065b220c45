/* remote.c - see remote.h. */
#include "remote.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/minmax.h"
#include "os/disk/fs_os.h"
#include "os/run_os.h"
#include "ssh_text.h"

#define SSH_DEFAULT "ssh root@%h"
#define SSH_FILE "ssh-command"		/* in the cluster's directory */
#define CONNECT_TIMEOUT_S 20
#define ALIVE_INTERVAL_MIN_S INT64_C(2)
#define ALIVE_INTERVAL_MAX_S INT64_C(15)
#define ALIVE_INTERVALS 4		/* after which ssh gives up, with its default of ServerAliveCountMax */
#define OUTPUT_BYTES_MAX (32 << 20)

static struct hosts_names reached_by_default;	/* the addresses at which the remembered command has failed */
static struct {
	const char *path, *text;
	pid_t writer;
} to_remember;

/* ---- the command ---- */

/* It is run on this machine, so one that another user could have written does not count. NULL: not valid. */
static const char *read_remembered(const struct cli *c)
{
	const char *path = hosts_path(c->args[1], SSH_FILE);
	struct stat status;

	if (stat(path, &status) != 0 || status.st_uid != geteuid() || (status.st_mode & (S_IWGRP | S_IWOTH)))
		return SSH_DEFAULT;
	return ssh_text_read_command(hosts_read(path));
}

static const char *choose_ssh(const struct cli *c)
{
	const char *ssh = cli_has(c, "ssh") ? cli_value(c, "ssh", "") : read_remembered(c);

	if (!ssh)
		hosts_fail(CLI_FAILED, "this file contains no command with %h for the host's address",
			   hosts_path(c->args[1], SSH_FILE), "Delete it, or give --ssh.");
	if (!strstr(ssh, "%h"))
		hosts_fail(CLI_USAGE, "--ssh needs %h for the host's address", ssh,
			   "For example: --ssh 'ssh me@%h sudo'");
	return ssh;
}

void remote_check_option(const struct cli *c)
{
	(void)choose_ssh(c);
}

static void write_remembered(void)
{
	if (getpid() != to_remember.writer)
		return;
	if (fs_replace_bytes(to_remember.path, to_remember.text, strlen(to_remember.text), 0600) != OK)
		hosts_warn("cannot write %s, so give --ssh again next time", to_remember.path);
}

/* Saves --ssh for later commands, but only at the exit: a command that was killed may have hung because of it. */
void remote_remember_option(const struct cli *c)
{
	if (!cli_has(c, "ssh") || cli_has(c, "dry-run") || to_remember.path)
		return;
	const char *remembered = read_remembered(c);

	if (remembered && strcmp(choose_ssh(c), remembered) == 0)
		return;
	to_remember.path = hosts_path(c->args[1], SSH_FILE);
	to_remember.text = hosts_format("%s\n", choose_ssh(c));
	to_remember.writer = getpid();
	(void)atexit(write_remembered);
	printable_line(stderr, "later commands for %s use this --ssh too", c->args[1]);
}

const char *remote_format_prefix(const struct cli *c, const char *address)
{
	const char *ssh = hosts_names_have(&reached_by_default, address) ? SSH_DEFAULT : choose_ssh(c);

	return hosts_replace_all(ssh, "%h", address);
}

/* Without these options, ssh waits for hours on a connection whose packets are dropped. */
static const char *wrap_in_ssh(const struct cli *c, const char *address, const char *command)
{
	int64_t interval_s = clamp(hosts_timeout_s(c) / ALIVE_INTERVALS, ALIVE_INTERVAL_MIN_S, ALIVE_INTERVAL_MAX_S);
	const char *ssh = ssh_text_add_option(remote_format_prefix(c, address), "ServerAliveInterval", interval_s);

	return hosts_format("%s %s", ssh_text_add_option(ssh, "ConnectTimeout", CONNECT_TIMEOUT_S), command);
}

/* ---- running it ---- */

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

/* A script may have given --ssh for one occasion, and a colleague's copy of the directory has that colleague's. */
bool remote_fall_back(const struct cli *c, const char *address)
{
	const char *errors;
	struct bytes output;

	if (cli_has(c, "ssh") || strcmp(choose_ssh(c), SSH_DEFAULT) == 0)
		return false;
	if (hosts_names_have(&reached_by_default, address))
		return false;
	hosts_names_add(&reached_by_default, address);
	if (!remote_capture(c, address, "true", NULL, &output, &errors)) {
		reached_by_default.n--;
		return false;
	}
	hosts_warn("the command in %s fails, so this one is used instead: %s", hosts_path(c->args[1], SSH_FILE),
		   remote_format_prefix(c, address));
	return true;
}

/* ---- its output ---- */

void remote_explain_failure(const char *errors)
{
	hosts_show_lines(errors);
	if (!strstr(errors, "sudo"))
		return;
	if (strstr(errors, "password") || strstr(errors, "tty") || strstr(errors, "terminal"))
		hosts_show_lines("sudo cannot ask for a password here, since there is no terminal.\n"
				 "Give this user NOPASSWD without requiretty in sudoers, or log in as root.");
}

struct bytes remote_find_archive(const char *address, struct bytes output)
{
	int32_t start = ssh_text_find_archive(output);

	if (start >= 0)
		return (struct bytes){ output.p + start, output.len - start };
	hosts_fail(CLI_FAILED, hosts_format("%s did not send an archive", address),
		   hosts_format("Its output was: %.200s", (const char *)output.p),
		   "Check that --ssh and the login shell there run the command that they are given.");
}
