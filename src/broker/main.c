/*
 * main.c - moldau-broker: options and settings, then the supervisor or, in a child, one role.
 * man/moldau-broker.8
 */
#include <errno.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/vector.h"
#include "broker/host.h"
#include "broker/supervisor/super.h"
#include "config.h"
#include "os/log_os.h"
#include "os/proc_os.h"
#include "os/shm_os.h"
#include "store/check.h"

#define STORE_CHECK_MS 4000
#define FILES_MIN 512			/* its own descriptors have numbers below that */

/* Where sockets and the partition table live: on a tmpfs, so that they survive the processes. */
static void choose_run_dir(struct host *h)
{
	if (conf_is_set(h->conf, "run.dir") && conf_str(h->conf, "run.dir")) {
		snprintf(h->run_dir, sizeof h->run_dir, "%s", conf_str(h->conf, "run.dir"));
		return;
	}
	uint32_t id = crc32c(0, h->log_dir, strlen(h->log_dir));
	const char *base = shm_is_tmpfs("/run") && access("/run", W_OK) == 0 ? "/run" : "/dev/shm";

	snprintf(h->run_dir, sizeof h->run_dir, "%s/moldau-%u-%08x", base, (unsigned)getuid(), id);
}

/* E_NOENT: this is a child, and the log directory has gone. If it made a new one, replicas would be refilled there. */
static int find_dirs(struct host *h, bool is_child, char *err)
{
	struct str dir;
	int32_t at = 0;
	char rel[PATH_MAX], real[PATH_MAX];

	conf_list_next(str_of(conf_log_dir(h->conf)), &at, &dir);	/* conf_check() saw that there is one */
	snprintf(rel, sizeof rel, "%.*s", (int)dir.len, dir.p);
	if (is_child && access(rel, F_OK) != 0 && errno == ENOENT) {
		snprintf(err, CONF_ERR_BYTES, "the log directory was removed: %.200s", rel);
		return E_NOENT;
	}
	int made = is_child ? OK : shm_mkdir(rel);
	if (made != OK || !realpath(rel, real) || strlen(real) >= sizeof h->log_dir) {
		snprintf(err, CONF_ERR_BYTES, "cannot use the log directory %.200s: %s; see log.dirs", rel,
			 strerror(errno));
		return E_PERM;
	}
	memcpy(h->log_dir, real, strlen(real) + 1);
	choose_run_dir(h);
	snprintf(h->settings, sizeof h->settings, "%s/settings", h->run_dir);
	made = shm_mkdir_own(h->run_dir);
	if (made != OK) {
		snprintf(err, CONF_ERR_BYTES, "cannot use the run directory %s: %s; see run.dir", h->run_dir,
			 made == E_FOREIGN ? "it must be a directory that this user owns and nobody else can write to" :
			 strerror(errno));
		return E_PERM;
	}
	h->no_tmpfs = !shm_is_tmpfs(h->run_dir);
	if (h->no_tmpfs) {
		snprintf(h->table, sizeof h->table, "/proc/self/fd/%d", FD_TABLE);
		snprintf(h->pages, sizeof h->pages, "/proc/self/fd/%d", FD_PAGES);
	} else {
		snprintf(h->table, sizeof h->table, "%s/table", h->run_dir);
		snprintf(h->pages, sizeof h->pages, "%s/pages", h->run_dir);
	}
	return OK;
}

static int usage(FILE *to)
{
	fputs("usage: moldau-broker [-n] [-c FILE] [--set NAME=VALUE]...\n"
	      "  -n                check the settings and exit\n"
	      "  -c FILE           the settings: a Java properties file, as for Apache Kafka\n"
	      "  --set NAME=VALUE  override a setting of the file\n"
	      "  --version         print the version and exit\n"
	      "See moldau-broker(8).\n", to);
	return to == stdout ? 0 : 2;
}

static int wrong_option(const char *a)
{
	fprintf(stderr, "moldau-broker: %s: not an option, or its value is missing\n", a);
	return usage(stderr);
}

struct options {
	const char *role, *settings;	/* of a child: what it is; "check": the settings in force */
	const char *layout;		/* "check": of the release that runs */
	bool check;
};

/* Returns -1 to go on, or the status with which the program ends. The supervisor passes argv on, so its order stays. */
static int read_options(int argc, char **argv, struct options *o, struct host *h)
{
	static const struct option long_options[] = {
		{ .name = "set", required_argument, .val = 's' },
		{ .name = "help", no_argument, .val = 'h' },
		{ .name = "version", no_argument, .val = 'V' },
		/* The supervisor gives these to its children. */
		{ .name = "role", required_argument, .val = 'r' },
		{ .name = "index", required_argument, .val = 'i' },
		{ .name = "in-force", required_argument, .val = 'f' },
		{ .name = "layout", required_argument, .val = 'l' },
		{ 0 },
	};

	while (optind < argc) {
		const char *word = argv[optind];

		switch (getopt_long(argc, argv, "+:nc:", long_options, NULL)) {
		case 'n':
			o->check = true;
			break;
		case 'c':
			vector_append(h->files, h->n_files, optarg);
			break;
		case 's':
			vector_append(h->overrides, h->n_overrides, optarg);
			break;
		case 'h':
			return usage(stdout);
		case 'V':
			return puts("moldau-broker " PACKAGE_VERSION) < 0;
		case 'r':
			o->role = optarg;
			break;
		case 'i':		/* only for lists of processes */
			break;
		case 'f':
			o->settings = optarg;
			break;
		case 'l':
			o->layout = optarg;
			break;
		default:
			return wrong_option(word);
		}
	}
	return -1;
}

static void say_warning(void *ctx, const char *msg)
{
	(void)ctx;
	fprintf(stderr, "moldau-broker: %s\n", msg);
}

/* Its failure is no error, because init scripts run -n before a start, and a broker must start without its store. */
static bool check_store(const struct conf *conf)
{
	struct store_settings settings;
	struct store_check check;
	char err[CONF_ERR_BYTES];

	if (!conf_has_store(conf) || store_settings_read(conf, &settings, err) != OK)
		return true;
	store_check_run(&settings, STORE_CHECK_MS, &check);
	if (check.failed)
		fprintf(stderr, "moldau-broker: the tiered storage bucket does not work: %s. %s\n", check.message,
			check.hint ? check.hint : "");
	return !check.failed;
}

static void count_processes(struct host *h)
{
	h->workers = (int)conf_int(h->conf, "workers");
	h->limits.parts = (uint32_t)conf_int(h->conf, "partitions.max");
	h->limits.producers = (uint32_t)conf_int(h->conf, "producers.max");
}

int main(int argc, char **argv)
{
	static struct host h;		/* its settings last until the process ends */
	struct options o = { 0 };
	char err[CONF_ERR_BYTES] = "";
	struct rlimit lim;
	const char *over = getenv(HOST_HANDOVER);
	int st = read_options(argc, argv, &o, &h);

	if (st >= 0)
		return st;
	h.conf = conf_open();
	h.argc = argc;
	h.argv = argv;
	if (!o.role && !o.check)
		proc_hold_signals(true);
	host_layout(err, sizeof err);
	if (o.layout && strcmp(o.layout, err) != 0)
		return SUPER_OTHER_LAYOUT;
	if (o.settings)
		host_follow(&h, o.settings);
	host_warning *on_warning = o.role && !o.settings ? NULL : o.check ? say_warning : host_log_warning;
	st = over ? host_settings_in_force(&h, over, err) : host_settings(&h, on_warning, err);
	if (st == OK && o.settings)
		return host_check_reload(&h, o.settings) == OK ? SUPER_DONE : SUPER_USAGE;
	if (st == OK && !o.role && !over)
		st = host_preflight(&h, o.check ? say_warning : NULL, err);
	if (st == OK && !o.check) {
		st = find_dirs(&h, o.role != NULL, err);
		if (st == E_NOENT) {
			log_os("supervisor", LOG_OS_ERROR, err, NULL, NULL);
			return SUPER_LOST;
		}
	}
	if (st < OK) {
		if (o.role)
			log_os("supervisor", LOG_OS_ERROR, err, NULL, NULL);
		else
			fprintf(stderr, "moldau-broker: %s\n", err);
		return st == E_PERM ? SUPER_FAILED : SUPER_USAGE;
	}
	if (o.check)
		return puts(check_store(h.conf) ? "the settings are valid" :
			    "the settings are valid, but the bucket failed its check") < 0;
	count_processes(&h);
	if (getrlimit(RLIMIT_NOFILE, &lim) == 0) {
		lim.rlim_cur = lim.rlim_max;
		setrlimit(RLIMIT_NOFILE, &lim);
		if (lim.rlim_max < FILES_MIN) {
			fprintf(stderr, "moldau-broker: only %llu files may be open (ulimit -n): a broker needs %d\n",
				(unsigned long long)lim.rlim_max, FILES_MIN);
			return SUPER_FAILED;
		}
	}
	return o.role ? run_child(&h) : supervise(&h);
}
