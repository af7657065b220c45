/* bundle.c - moldau debug bundle. man/moldau-debug.1 */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <jansson.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"
#include "os/disk/fs_os.h"
#include "os/run_os.h"
#include "tools/command.h"
#include "tools/kclient.h"
#include "tools/printable.h"
#include "wire/health_gen.h"

#define LOG_BYTES_MAX (4 << 20)		/* the end of each file */
#define JOURNAL_LINES "20000"
#define WORDS_MAX 24
#define NAME_BYTES 300
#define TOP "moldau-debug"

/* options: moldau-debug.1 */
static const struct cli_option options[] = {
	{ "file", true, "FILE", "the archive to create (default moldau-debug-TIME.tar.gz)" },
	{ "log", true, "PATH", "a log, or a directory of *.log; repeatable (default /var/log/moldau and the journal)" },
	CLI_COMMON
};

struct bundle {
	const struct cli *cli;
	char directory[PATH_MAX];
	json_t *files, *missing;
	int logs;
};

static int create_member(struct bundle *b, const char *name)
{
	char path[2 * PATH_MAX];

	snprintf(path, sizeof path, "%s/" TOP "/%s", b->directory, name);
	if (!cli_json(b->cli))
		printable_line(stderr, "%s", name);
	return open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

static void close_member(struct bundle *b, const char *name, int fd, bool is_complete)
{
	json_t *text = json_string(name);

	if (fd >= 0 && close(fd) != 0)
		is_complete = false;
	json_array_append_new(fd >= 0 && is_complete ? b->files : b->missing, text ? text : json_string("?"));
}

/* Its exit status, or -1. What it prints goes to fd, and its errors too unless fd is the archive. */
static int run_program(const char *program, const char *const *words, int fd, bool with_errors)
{
	if (fd < 0)
		return -1;
	return run_os(program, words, (struct run_streams){ RUN_INHERIT, fd, with_errors ? fd : RUN_INHERIT });
}

/* `command` ends with NULL. A cluster that is not healthy is no failure here. */
static void add_command(struct bundle *b, const char *name, const char *const *command)
{
	static const char *const passed[] = {
		"--bootstrap", "--cluster", "--profile", "--property", "--command-config", "--timeout",
	};
	const char *words[WORDS_MAX + 2 * sizeof b->cli->set / sizeof *b->cli->set] = { "moldau" };
	int n = 1, fd = create_member(b, name);

	while (*command)
		words[n++] = *command++;
	for (size_t i = 0; i < sizeof passed / sizeof *passed && strcmp(words[1], "version") != 0; i++)
		for (int k = 0; cli_values(b->cli, passed[i] + 2, k); k++) {
			words[n++] = passed[i];
			words[n++] = cli_values(b->cli, passed[i] + 2, k);
		}
	words[n++] = "--output";
	words[n] = "json";
	int status = run_program("/proc/self/exe", words, fd, true);

	close_member(b, name, fd, status == CLI_OK || (status == CLI_FAILED && strcmp(words[1], "health") == 0));
}

#define ADD_COMMAND(b, name, ...) add_command(b, name, (const char *const[]){ __VA_ARGS__, NULL })

static void add_text(struct bundle *b, const char *name, const void *text, ssize_t len)
{
	int fd = len >= 0 ? create_member(b, name) : -1;

	close_member(b, name, fd, fd >= 0 && write(fd, text, (size_t)len) == len);
}

static void add_broker(struct bundle *b, struct kc *k, int32_t broker)
{
	struct describe_problems_request request = { .with_metrics = true };
	struct describe_problems_response response;
	char name[NAME_BYTES], id[16];
	bool has_metrics = kc_call(k, broker, KAFKA_DESCRIBE_PROBLEMS, 0, &request, &response) == OK &&
			   response.metrics.len > 0;

	snprintf(id, sizeof id, "%d", broker);
	snprintf(name, sizeof name, "broker-%d-metrics.txt", broker);
	add_text(b, name, has_metrics ? response.metrics.p : NULL, has_metrics ? response.metrics.len : -1);
	snprintf(name, sizeof name, "broker-%d-settings.json", broker);
	ADD_COMMAND(b, name, "configs", "describe", "--broker", id);
}

static void add_cluster(struct bundle *b)
{
	struct kc *k = kc_open_with_own_id(b->cli);
	int32_t *ids = NULL, n = 0;

	if (!k) {
		close_member(b, "the cluster", -1, false);
		return;
	}
	ADD_COMMAND(b, "health.json", "health");
	ADD_COMMAND(b, "releases.json", "upgrade", "status");
	ADD_COMMAND(b, "brokers.json", "brokers", "list");
	ADD_COMMAND(b, "topics.json", "topics", "describe");
	ADD_COMMAND(b, "groups.json", "groups", "list");
	ADD_COMMAND(b, "mirrors.json", "mirror", "list");
	if (kc_running_brokers(k, &ids, &n) != OK)
		close_member(b, "the brokers", -1, false);
	for (int32_t i = 0; i < n; i++)
		add_broker(b, k, ids[i]);
	kc_close(k);
}

static void add_log_file(struct bundle *b, const char *path)
{
	int from = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	const char *slash = strrchr(path, '/');
	char name[NAME_BYTES], *text = mem_alloc(LOG_BYTES_MAX);
	struct stat st;
	bool is_file = from >= 0 && fstat(from, &st) == 0 && S_ISREG(st.st_mode);
	off_t start = is_file && st.st_size > LOG_BYTES_MAX ? st.st_size - LOG_BYTES_MAX : 0;

	snprintf(name, sizeof name, "log-%d-%.200s", ++b->logs, slash ? slash + 1 : path);
	add_text(b, name, text, is_file ? pread(from, text, LOG_BYTES_MAX, start) : -1);
	if (from >= 0)
		close(from);
	mem_free(text);
}

static void add_log(struct bundle *b, const char *path)
{
	char pattern[2 * PATH_MAX + 8];
	struct text t = text_open(pattern, sizeof pattern);
	struct stat st;
	glob_t found;

	if (stat(path, &st) != 0 || !S_ISDIR(st.st_mode)) {
		add_log_file(b, path);
		return;
	}
	for (const char *c = path; *c; c++) {
		text_add(&t, strchr("*?[\\", *c) ? "\\" : "");
		text_put(&t, c, 1);
	}
	text_add(&t, "/*.log");
	if (glob(pattern, 0, NULL, &found) != 0)
		return;
	for (size_t i = 0; i < found.gl_pathc; i++)
		add_log_file(b, found.gl_pathv[i]);
	globfree(&found);
}

static void add_logs(struct bundle *b)
{
	static const char *const journal[] = { "journalctl", "--no-pager", "--lines", JOURNAL_LINES, "--unit",
					       "moldau*", NULL };

	for (int i = 0; cli_values(b->cli, "log", i); i++)
		add_log(b, cli_values(b->cli, "log", i));
	if (cli_has(b->cli, "log"))
		return;
	if (access("/var/log/moldau", R_OK) == 0)
		add_log(b, "/var/log/moldau");
	if (access("/run/systemd/system", F_OK) != 0)
		return;
	int fd = create_member(b, "journal.log");

	close_member(b, "journal.log", fd, run_program(journal[0], journal, fd, true) == 0);
}

static void collect(struct bundle *b)
{
	char text[sizeof(struct utsname) + 8];
	struct utsname system = { 0 };

	ADD_COMMAND(b, "version.json", "version");
	uname(&system);
	add_text(b, "system.txt", text, snprintf(text, sizeof text, "%s %s %s %s\n", system.sysname, system.release,
						 system.version, system.machine));
	add_cluster(b);
	add_logs(b);
}

static void print_result(const struct bundle *b, const char *file)
{
	if (cli_json(b->cli)) {
		cli_print_json(json_pack("{s:s?, s:O, s:O}", "file", file, "contents", b->files, "missing", b->missing),
			       JSON_INDENT(2));
		return;
	}
	for (size_t i = 0; i < json_array_size(b->missing); i++)
		printable_line(stdout, "missing or incomplete: %s", json_string_value(json_array_get(b->missing, i)));
	printable_line(stdout,
		       "wrote %s. It contains no records, keys or passwords, but it does contain names and addresses.",
		       file);
}

static int write_bundle(struct bundle *b, const char *file, int archive)
{
	const char *parent = getenv("TMPDIR");
	char top[PATH_MAX + sizeof TOP + 1];

	snprintf(b->directory, sizeof b->directory, "%s/moldau-debug.XXXXXX", parent && parent[0] ? parent : "/tmp");
	if (!mkdtemp(b->directory)) {
		cli_error("cannot create a temporary directory", strerror(errno), "Set TMPDIR.");
		return CLI_FAILED;
	}
	snprintf(top, sizeof top, "%s/" TOP, b->directory);
	if (mkdir(top, 0700) == 0)
		collect(b);
	int status = run_program("tar", (const char *const[]){ "tar", "-czf", "-", "-C", b->directory, TOP, NULL },
				 archive, false);

	fs_remove_tree(b->directory);
	if (status != 0) {
		cli_error("cannot write the archive", file,
			  "Check that tar and gzip are installed, and that there is enough free space.");
		return CLI_FAILED;
	}
	print_result(b, file);
	return CLI_OK;
}

static const struct cli_verb verbs[] = {
	{ "bundle", 0, 0, "", "write the cluster's state, settings and logs to an archive" },
};

static int run_debug_command(const struct cli *c)
{
	char name[64];
	time_t now = time(NULL);
	struct tm utc;

	strftime(name, sizeof name, TOP "-%Y%m%d-%H%M%S.tar.gz", gmtime_r(&now, &utc));
	const char *file = cli_value(c, "file", name);
	int archive = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (archive < 0) {
		cli_error("cannot create the archive", strerror(errno), "Name a new file with --file.");
		return CLI_FAILED;
	}
	struct bundle b = { .cli = c, .files = json_array(), .missing = json_array() };
	int status = write_bundle(&b, file, archive);

	close(archive);
	if (status != CLI_OK)
		unlink(file);
	json_decref(b.files);
	json_decref(b.missing);
	return status;
}

const struct cli_command cmd_debug = {
	.name = "debug",
	.summary = "collect diagnostics for a bug report",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples = "  moldau debug bundle --log data/control/clusters/demo/logs\n",
	.run = run_debug_command,
};
