/* services.c - see services.h. */
#include "services.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "os/disk/file_os.h"
#include "os/disk/fs_os.h"
#include "os/identity_os.h"
#include "os/run_os.h"
#include "os/spawn_os.h"

#define OUTPUT_BYTES_MAX (1 << 20)
#define VERSION_BYTES ((ptrdiff_t)32)
#define LOG_LINES "5"
#define SCRIPT_STATUS_STARTING 4
#define FIELDS_FROM_NAME_TO_START 20	/* in proc_pid_stat(5) */
#define RUN(ret_output, ...) run((const char *const[]){ __VA_ARGS__, NULL }, ret_output)

const char *service_name(enum service service)
{
	return service == SERVICE_QUORUM ? "moldau-quorum" : "moldau-broker";
}

const char *service_settings_file(enum service service)
{
	return service == SERVICE_QUORUM ? HOSTS_QUORUM_CONF : HOSTS_BROKER_CONF;
}

static int run(const char *const *argv, const char **ret_output)
{
	struct buf output;

	buf_init(&output, OUTPUT_BYTES_MAX);
	int status = run_os_capture(argv, RUN_INHERIT, &output, &output);

	*ret_output = hosts_adopt_buffer(&output);
	return status;
}

static _Noreturn void fail_on(const char *action, const char *name, const char *output)
{
	cli_error(hosts_format("cannot %s %s", action, name), NULL, NULL);
	hosts_show_lines(output);
	hosts_exit(CLI_FAILED);
}

/* As sd_booted(3) tells. */
static bool has_systemd(void)
{
	return fs_exists("/run/systemd/system");
}

/* NULL: there is none. The RPM has its scripts in the second place. */
static const char *find_script(enum service service)
{
	static const char *const directories[] = { "/etc/init.d", "/usr/libexec/moldau" };

	for (size_t i = 0; i < sizeof directories / sizeof *directories; i++) {
		const char *path = hosts_path(directories[i], service_name(service));

		if (access(path, X_OK) == 0)
			return path;
	}
	return NULL;
}

/* The text of its unit or of its script; NULL: it is not installed. */
static const char *read_definition(enum service service)
{
	const char *text = NULL;

	if (has_systemd())
		return RUN(&text, "systemctl", "cat", service_name(service)) == 0 ? text : NULL;
	return find_script(service) ? hosts_read(find_script(service)) : NULL;
}

static void install_from_bundle(const struct cli *c)
{
	char program[PATH_MAX];
	const char *output;

	if (!spawn_find_program("../install-services", "/nonexistent", program, sizeof program))
		return;
	if (RUN(&output, program) != 0)
		fail_on("run", "the bundle's install-services", output);
	hosts_say(c, "Installed the services of the bundle.");
}

void services_prepare(const struct cli *c)
{
	const char *path = cli_variable("PATH");

	if (geteuid() != 0)
		hosts_fail(CLI_FAILED, "this command changes the host's services, and needs root", NULL,
			   "Run it with sudo.");
	/* After su without a dash, PATH lacks the administrator's programs. */
	(void)setenv("PATH", hosts_format("%s:/usr/sbin:/sbin", path ? path : "/usr/bin:/bin"), 1);
	(void)setenv("MOLDAU_START_WAITS", "no", 1);
	if (!read_definition(SERVICE_BROKER) && !cli_has(c, "dry-run"))
		install_from_bundle(c);
	for (enum service service = 0; service < SERVICE_N; service++) {
		const char *definition = read_definition(service);
		const char *settings = hosts_path(HOSTS_ETC, service_settings_file(service));

		if (!definition)
			hosts_fail(CLI_FAILED, hosts_format("this host has no service %s", service_name(service)), NULL,
				   "Install Moldau's package, or unpack its bundle and run the bundle's bin/moldau.");
		/* It would start with the example settings: without TLS, and as a cluster of its own. */
		if (!strstr(definition, hosts_format(" %s", settings)) &&
		    !strstr(definition, hosts_format("=%s", settings)))
			hosts_fail(CLI_FAILED,
				   hosts_format("the service %s does not read %s", service_name(service), settings),
				   NULL, "Build Moldau with --sysconfdir=/etc.");
	}
}

bool service_is_running(enum service service)
{
	const char *output;

	if (has_systemd()) {
		(void)RUN(&output, "systemctl", "show", "--property=ActiveState,SubState,Job", service_name(service));
		const char *job = strstr(output, "Job=");

		/* systemd calls a daemon that fails at every start "activating", for as long as it tries again. */
		if (strstr(output, "SubState=auto-restart"))
			return false;
		/* A start that waits for the units before it is a job of a unit that is still inactive. */
		if (job && job[strlen("Job=")] >= '1' && job[strlen("Job=")] <= '9')
			return true;
		return strstr(output, "ActiveState=activ") || strstr(output, "ActiveState=reloading");
	}
	int status = RUN(&output, find_script(service), "status");

	return status == 0 || status == SCRIPT_STATUS_STARTING;
}

int64_t service_pid(enum service service)
{
	const char *text = NULL;
	int64_t pid = 0;

	if (!has_systemd())
		text = hosts_read_if_exists(hosts_format("/run/moldau/%s.pid", service_name(service)));
	else if (RUN(&text, "systemctl", "is-active", service_name(service)) == 0)
		(void)RUN(&text, "systemctl", "show", "--property=MainPID", "--value", service_name(service));
	if (!text || !conf_parse_int(conf_trim(str_of(text)), &pid))
		return 0;
	return pid;
}

bool service_has_new_program(enum service service)
{
	const char *link = hosts_format("/proc/%lld/exe", (long long)service_pid(service));
	char program[PATH_MAX], running[PATH_MAX] = "";
	struct stat old, new;

	if (stat(link, &old) != 0 || readlink(link, running, sizeof running - 1) < 0)
		return false;
	if (strstr(running, " (deleted)"))
		return true;
	/* The former release may have been moved aside. */
	if (!spawn_find_program(service_name(service), SBINDIR, program, sizeof program) || stat(program, &new) != 0)
		return false;
	return old.st_ino != new.st_ino;
}

/* What --version would print: the text that follows the program's name. NULL: the file has no such text. */
static const char *find_version_text(const char *file, size_t size, const char *name)
{
	const char *prefix = hosts_format("%s ", name), *end = file + size;
	size_t len = strlen(prefix);

	for (const char *p = file; (p = memmem(p, (size_t)(end - p), prefix, len)) != NULL;) {
		p += len;
		const char *version = hosts_format("%.*s", (int)min(end - p, VERSION_BYTES), p);

		if (strchr(version, '.') && version[strspn(version, "0123456789.")] == 0)
			return version;
	}
	return NULL;
}

/* The program is read and not run, because the daemon's user can write the file that names the process. */
const char *service_read_running_version(enum service service)
{
	int fd = open(hosts_format("/proc/%lld/exe", (long long)service_pid(service)), O_RDONLY | O_CLOEXEC);
	void *file = MAP_FAILED;
	struct stat status;

	if (fd < 0)
		return NULL;
	if (fstat(fd, &status) == 0)
		file = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	close(fd);
	if (file == MAP_FAILED)
		return NULL;
	const char *version = find_version_text(file, (size_t)status.st_size, service_name(service));

	munmap(file, (size_t)status.st_size);
	return version;
}

/* On the clock that counts from the boot; -1: there is no such process. */
static int64_t read_start_ms(int64_t pid)
{
	const char *status = hosts_adopt(file_read_text(hosts_format("/proc/%lld/stat", (long long)pid), NULL));
	const char *name_end = status ? strrchr(status, ')') : NULL;
	struct str fields = str_of(name_end);
	int64_t ticks;

	for (int i = 0; i < FIELDS_FROM_NAME_TO_START && fields.len > 0; i++)
		(void)str_next_field(&fields, ' ');
	if (fields.len <= 0 || !conf_parse_int(str_next_field(&fields, ' '), &ticks))
		return -1;
	return ticks * 1000 / sysconf(_SC_CLK_TCK);
}

static int64_t convert_to_ms(struct timespec time)
{
	return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

bool service_is_older_than(enum service service, const char *path)
{
	int64_t start_ms = read_start_ms(service_pid(service));
	struct timespec uptime, now;
	struct stat status;

	if (start_ms < 0 || stat(path, &status) != 0)
		return false;
	if (clock_gettime(CLOCK_BOOTTIME, &uptime) != 0 || clock_gettime(CLOCK_REALTIME, &now) != 0)
		return false;
	int64_t file_age_ms = convert_to_ms(now) - convert_to_ms(status.st_ctim);

	/* After the clock was set back, a file from the future would otherwise ask for one restart after another. */
	return file_age_ms >= 0 && file_age_ms < convert_to_ms(uptime) - start_ms;
}

void service_enable(enum service service)
{
	const char *name = service_name(service);
	const char *output;

	if (has_systemd()) {
		if (RUN(&output, "systemctl", "enable", name) != 0)
			fail_on("enable", name, output);
		return;
	}
	if (RUN(&output, "update-rc.d", name, "defaults") == 0 && RUN(&output, "update-rc.d", name, "enable") == 0)
		return;
	if (RUN(&output, "chkconfig", name, "on") != 0)
		hosts_warn("%s does not start at boot yet: make this host's init system run \"%s start\"", name,
			   find_script(service));
}

static void control(enum service service, const char *action)
{
	const char *output;
	int status;

	if (!has_systemd())
		status = RUN(&output, find_script(service), action);
	else if (strcmp(action, "start") == 0)
		status = RUN(&output, "systemctl", "start", "--no-block", service_name(service));
	else
		status = RUN(&output, "systemctl", action, service_name(service));
	if (status != 0)
		fail_on(action, service_name(service), output);
}

/* In a session of its own, or Ctrl-C or a broken SSH connection would leave the daemon stopped. */
void service_restart(enum service service)
{
	int status;

	(void)fflush(NULL);
	pid_t pid = fork();

	if (pid == 0) {
		hosts_on_failure(NULL);
		(void)setsid();
		control(service, "stop");
		control(service, "start");
		_exit(CLI_OK);
	}
	if (pid < 0 || waitpid(pid, &status, 0) != pid)
		fail_on("restart", service_name(service), strerror(errno));
	if (!WIFEXITED(status))
		fail_on("restart", service_name(service), "The process that was doing it was killed.");
	if (WEXITSTATUS(status) != CLI_OK)
		hosts_exit(CLI_FAILED);
}

void service_stop(enum service service)
{
	control(service, "stop");
}

void service_reload(enum service service)
{
	control(service, "reload");
}

void service_show_log(enum service service)
{
	const char *name = service_name(service);
	const char *file = hosts_format("/var/log/moldau/%s.log", name);
	const char *output;

	if (has_systemd()) {
		(void)RUN(&output, "journalctl", "--no-pager", "--output=cat", "--lines", LOG_LINES, "--unit", name);
		printable_line(stderr, "The end of `journalctl --unit %s`:", name);
	} else {
		(void)RUN(&output, "tail", "-n", LOG_LINES, file);
		printable_line(stderr, "The end of %s:", file);
	}
	hosts_show_lines(output);
}

void service_check_settings(enum service service, const char *file, const char *shown_as, bool has_new_disk)
{
	const char *name = service_name(service);
	char program[PATH_MAX];
	struct buf output, errors;

	if (!spawn_find_program(name, SBINDIR, program, sizeof program))
		hosts_fail(CLI_FAILED, hosts_format("the program %s is missing", name), NULL, "Install Moldau again.");
	buf_init(&output, OUTPUT_BYTES_MAX);
	buf_init(&errors, OUTPUT_BYTES_MAX);
	/* As under the init system. A volume that is not mounted is then noticed before anything has stopped. */
	(void)setenv(IDENTITY_VARIABLE, has_new_disk ? "" : SERVICE_IDENTITIES, 1);
	int status =
		run_os_capture((const char *const[]){ program, "-n", "-c", file, NULL }, RUN_INHERIT, &output, &errors);
	const char *messages = hosts_adopt_buffer(&errors);

	(void)unsetenv(IDENTITY_VARIABLE);
	buf_release(&output);
	if (shown_as)
		messages = hosts_replace_all(messages, file, shown_as);
	if (status != 0)
		cli_error(hosts_format("%s could not start with these settings, so nothing was changed", name), NULL,
			  NULL);
	hosts_show_lines(messages);
	if (status != 0)
		hosts_exit(CLI_FAILED);
}
