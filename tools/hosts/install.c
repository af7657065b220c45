/*
 * install.c - `moldau hosts install`: puts a host's archive into effect, the first time and every later time.
 *
 * The archive is unpacked into STAGING and checked there, so a wrong one changes nothing. Then the files are moved into
 * place one by one, and the daemons are started, or told to read them. RECORD has the settings as the last archive had
 * them, which tells the edits that were made on this host from those that a new archive brings.
 */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/conf.h"
#include "base/properties_edit.h"
#include "base/strings.h"
#include "local_host.h"
#include "os/crypto/cert_os.h"
#include "os/disk/fs_os.h"
#include "os/net/probe_os.h"
#include "os/run_os.h"
#include "verbs.h"

#define STAGING HOSTS_ETC "/.staging"
#define RECORD HOSTS_ETC "/.installed"
#define DAEMON_USER "moldau"
#define OUTPUT_BYTES_MAX (1 << 20)

struct installation {
	struct local_host host;
	struct hosts_files files;
	const char *settings[SERVICE_N];	/* the archive's with this host's edits; NULL: it does not run here */
	gid_t group;
	bool is_first;
	const char *changed;			/* the names of the files, with commas between; NULL: none */
};

/* ---- unpacking ---- */

static void remove_staging(void)
{
	(void)fs_remove_tree(STAGING);
}

static int open_archive(const char *path)
{
	struct stat status;

	if (strcmp(path, "-") == 0 && isatty(STDIN_FILENO))
		hosts_fail(CLI_USAGE, "the standard input is a terminal, not an archive", NULL,
			   "Name the archive, or run ssh without -t.");
	if (strcmp(path, "-") == 0)
		return STDIN_FILENO;
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		hosts_fail(CLI_USAGE, hosts_format("cannot read %s", path), strerror(errno), NULL);
	if (fstat(fd, &status) == 0 && S_ISDIR(status.st_mode))
		hosts_fail(CLI_USAGE, "this is a directory, not an archive", path, "Name the host's file host-N.tar.");
	return fd;
}

/* tar gets it as its input, since it would take a name with a colon for a file on another machine. */
static void unpack(int archive)
{
	const char *directory = STAGING;
	const char *const argv[] = { "tar", "-xf", "-", "--no-same-owner", "-C", directory, NULL };
	struct buf output;

	if (mkdir(HOSTS_ETC, 0755) == 0)
		(void)chmod(HOSTS_ETC, 0755);
	remove_staging();
	hosts_make_directory(STAGING);
	(void)atexit(remove_staging);
	buf_init(&output, OUTPUT_BYTES_MAX);
	int status = run_os_capture(argv, archive, &output, &output);
	struct str messages = str_of(hosts_adopt_buffer(&output));
	struct str first = str_next_field(&messages, '\n');

	if (status < 0)
		hosts_fail(CLI_FAILED, "the program tar could not be run", NULL, "Install it.");
	if (status != 0)
		hosts_fail(CLI_FAILED, "cannot unpack the archive", hosts_format("%.*s", first.len, first.p),
			   "Copy it to this host again.");
}

static void require_file(const char *name)
{
	if (!fs_exists(hosts_path(STAGING, name)))
		hosts_fail(CLI_FAILED, "this is not the whole archive of a host", hosts_format("it has no %s", name),
			   "Use one of the files host-N.tar that \"moldau hosts\" has written.");
}

static void read_archive(const struct cli *c, struct installation *ret)
{
	ret->files = hosts_list_files(STAGING);
	require_file(HOSTS_MANIFEST);
	ret->host = local_host_read(c, STAGING);
	require_file(HOSTS_IDENTITY);
	require_file(HOSTS_CA);
	for (enum service service = 0; service < SERVICE_N; service++)
		if (local_host_runs(&ret->host, service))
			require_file(service_settings_file(service));
	/* An archive that was packed again by hand may have any modes. */
	(void)chmod(STAGING, 0700);
	for (int i = 0; i < ret->files.n; i++)
		(void)chmod(hosts_path(STAGING, ret->files.names[i]), 0600);
}

/* ---- whether it is meant for this host ---- */

static void check_address(const struct local_host *host)
{
	const char *address = host->self->address;
	enum probe_locality locality = probe_os_locate(address);

	if (locality == PROBE_UNRESOLVED)
		hosts_fail(CLI_FAILED, hosts_format("this host cannot resolve the name %s", address), NULL,
			   "Add it to the DNS, or to /etc/hosts on all hosts and clients.");
	if (locality == PROBE_ELSEWHERE)
		hosts_fail(CLI_FAILED,
			   hosts_format("this archive is for %s, which is not an address of this host", address), NULL,
			   "Install it there. If a NAT gives this host that name, add --force.");
}

/* Its data and its identity belong to the host that it is now. */
static void check_is_same_host(const struct local_host *host)
{
	struct local_host present = local_host_read(host->cli, HOSTS_ETC);
	bool is_same_cluster = strcmp(present.inventory->id, host->inventory->id) == 0;

	if (is_same_cluster && present.self->node == host->self->node)
		return;
	const char *archive = "a cluster that another \"moldau hosts init\" has made";

	if (is_same_cluster)
		archive = hosts_format("host %d", host->self->node);
	hosts_fail(CLI_FAILED, hosts_format("this is host %d of %s, but the archive is for %s", present.self->node,
					    present.inventory->name, archive), NULL,
		   "To give up this host's data, see \"Starting over\" in moldau-hosts(1).");
}

/* New certificates and listeners would cut such a node off from its cluster. */
static void check_is_unused(void)
{
	for (enum service service = 0; service < SERVICE_N; service++) {
		bool has_data = local_host_has_data(HOSTS_ETC, service) || local_host_has_data(STAGING, service);

		if (has_data || service_is_running(service))
			hosts_fail(CLI_FAILED,
				   hosts_format("%s runs on this host, or has data here", service_name(service)),
				   "\"moldau hosts\" has not set it up, so it may be a node of another cluster.",
				   "To give up this host's data, see \"Starting over\" in moldau-hosts(1).");
	}
}

/* It would bring back a shorter retention, a retired CA or an expiring certificate, without a word. */
static void check_is_not_older(const struct local_host *host)
{
	int installed = local_host_read(host->cli, HOSTS_ETC).inventory->revision;

	if (host->inventory->revision < installed)
		hosts_fail(CLI_FAILED, "this archive is older than the one that is installed",
			   hosts_format("it has the revision %d, and this host has %d", host->inventory->revision,
					installed),
			   "Use the newest copy of the cluster's directory. To go back on purpose, add --force.");
}

/* The daemons would show it at once, and every new connection between the hosts would fail. */
static void check_certificate_has_begun(void)
{
	if (cert_os_is_premature(hosts_read(hosts_path(STAGING, HOSTS_IDENTITY))))
		hosts_fail(CLI_FAILED, "by this host's clock, the archive's certificate is not valid yet", NULL,
			   "Correct this host's clock. If that of the machine with the cluster's directory was wrong, "
			   "correct it and run \"moldau hosts renew\" there.");
}

static void check_host(const struct installation *in)
{
	if (cli_has(in->host.cli, "force"))
		return;
	check_certificate_has_begun();
	if (in->is_first) {
		check_address(&in->host);
		check_is_unused();
		return;
	}
	check_is_same_host(&in->host);
	check_is_not_older(&in->host);
	/* A host that was only taken for lost must not get the archive of the one that has replaced it. */
	if (strcmp(local_host_read(in->host.cli, HOSTS_ETC).self->address, in->host.self->address) != 0)
		check_address(&in->host);
}

/* ---- settings ---- */

static void on_conflict(void *ctx, const char *name)
{
	const char **conflicts = ctx;

	*conflicts = hosts_enumerate(*conflicts, name);
}

static const char *merge_settings(const struct installation *in, enum service service)
{
	const char *name = service_settings_file(service);
	const char *path = hosts_path(HOSTS_ETC, name);
	const char *wanted = hosts_read(hosts_path(STAGING, name));
	const char *base = hosts_read_if_exists(hosts_path(RECORD, name));
	const char *edited = hosts_read_if_exists(path);
	const char *conflicts = NULL;

	if (in->is_first || !base || !edited)
		return wanted;
	const char *merged = hosts_adopt(properties_edit_merge(base, wanted, edited, on_conflict, &conflicts));

	if (!merged)
		hosts_fail(CLI_FAILED, hosts_format("%s, or that of the archive, is no text file of settings", path),
			   NULL, NULL);
	if (conflicts && !cli_has(in->host.cli, "force"))
		hosts_fail(
			CLI_FAILED, hosts_format("%s was edited here, and the archive changes the same settings", path),
			conflicts, "Give them the same values in both places, or add --force to take the archive's.");
	return merged;
}

/* A value names a file as a whole, or in a placeholder such as ${file:PATH:KEY}. */
static const char *redirect_to_staging(const char *value, const char *name)
{
	const char *installed = hosts_path(HOSTS_ETC, name);
	const char *staged = hosts_path(STAGING, name);

	if (str_is(conf_trim(str_of(value)), installed))
		return staged;
	return hosts_replace_all(value, hosts_format(":%s:", installed), hosts_format(":%s:", staged));
}

/* After the next power loss, all hosts would start on their empty directories together. */
static void check_data_is_kept(const struct installation *in, enum service service, const char *file)
{
	if (cli_has(in->host.cli, "force") || !local_host_has_data(HOSTS_ETC, service))
		return;
	if (!local_host_settings_have_data(file, service))
		hosts_fail(CLI_FAILED,
			   hosts_format("the new settings of %s name a directory that lacks its data",
					service_name(service)),
			   NULL, "Stop that daemon, move its data there, and run this command again.");
}

/* The daemon checks the settings against the archive's files, which are not yet where the settings name them. */
static void check_settings(const struct installation *in, enum service service)
{
	const char *text = in->settings[service];
	const char *file = hosts_format(STAGING "/.%s", service_settings_file(service));

	hosts_write(file, text);
	check_data_is_kept(in, service, file);
	struct properties settings = hosts_read_settings(file);

	for (uint32_t i = 0; i < settings.n; i++) {
		const char *value = settings.v[i].value;

		for (int k = 0; k < in->files.n; k++)
			value = redirect_to_staging(value, in->files.names[k]);
		if (strcmp(value, settings.v[i].value) != 0)
			text = hosts_adopt(properties_edit_set(text, settings.v[i].name, value));
	}
	hosts_write(file, text);
	service_check_settings(service, file, service_settings_file(service));
}

/* ---- moving the files into place ---- */

static bool is_installed(const char *path, struct bytes contents, gid_t group, unsigned mode)
{
	struct stat status;

	if (stat(path, &status) != 0 || status.st_size != contents.len)
		return false;
	if (status.st_uid != 0 || status.st_gid != group || (status.st_mode & 07777) != mode)
		return false;
	return str_eq(str_of_bytes(hosts_read_bytes(path)), str_of_bytes(contents));
}

/* The daemons can read the file and cannot change it. It has its owner before a running broker sees it. */
static void install_file(struct installation *in, const char *name, struct bytes contents)
{
	const char *path = hosts_path(HOSTS_ETC, name);
	const char *ready = STAGING "/.ready";
	bool is_public = strcmp(name, HOSTS_CA) == 0 || strcmp(name, HOSTS_MANIFEST) == 0;
	unsigned mode = is_public ? 0644 : 0640;

	if (is_installed(path, contents, in->group, mode))
		return;
	hosts_write_bytes(ready, contents);
	if (chown(ready, 0, in->group) != 0 || chmod(ready, mode) != 0 || rename(ready, path) != 0)
		hosts_fail(CLI_FAILED, hosts_format("cannot write %s", path), strerror(errno), NULL);
	in->changed = hosts_enumerate(in->changed, name);
}

static bool is_settings_file(const char *name)
{
	return strcmp(name, HOSTS_BROKER_CONF) == 0 || strcmp(name, HOSTS_QUORUM_CONF) == 0;
}

static void install_settings(struct installation *in, enum service service)
{
	const char *name = service_settings_file(service);
	const char *before = hosts_read_if_exists(hosts_path(HOSTS_ETC, name));

	if (before && strcmp(before, in->settings[service]) != 0)
		hosts_write(hosts_format(RECORD "/%s.before", name), before);
	local_host_remember_settings(service);
	install_file(in, name, bytes_of_str(str_of(in->settings[service])));
	/* Last: were it first, a run after an interruption would take the old settings for edits, and keep them. */
	hosts_write(hosts_path(RECORD, name), hosts_read(hosts_path(STAGING, name)));
}

/* The files come before the settings that name them, so a daemon that starts in between finds all that it needs. */
static void install_files(struct installation *in)
{
	hosts_make_directory(RECORD);
	for (int i = 0; i < in->files.n; i++)
		if (!is_settings_file(in->files.names[i]))
			install_file(in, in->files.names[i], hosts_read_bytes(hosts_path(STAGING, in->files.names[i])));
	for (enum service service = 0; service < SERVICE_N; service++)
		if (in->settings[service])
			install_settings(in, service);
	remove_staging();
	int directory = open(HOSTS_ETC, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (directory < 0 || fsync(directory) != 0)
		hosts_fail(CLI_FAILED, "cannot sync " HOSTS_ETC, strerror(errno), NULL);
	close(directory);
}

/* ---- the daemons ---- */

/* Returns whether it was started. It reloads even if no file has changed: an earlier run may have ended before. */
static bool start_or_reload(const struct installation *in, enum service service)
{
	service_enable(service);
	if (service_is_running(service) && service_pid(service) > 0) {
		service_reload(service);
		return false;
	}
	/* A daemon that does not serve yet takes no reload, and may be waiting just because of its old files. */
	if (service_is_running(service) && !in->changed)
		return false;
	service_restart(service);
	hosts_say(in->host.cli, "Started %s.", service_name(service));
	return true;
}

/* Returns whether it has restarted any. */
static bool restart_if_pending(const struct local_host *host)
{
	bool has_restarted = false;

	for (enum service service = 0; service < SERVICE_N; service++) {
		if (!local_host_runs(host, service) || !local_host_pending_settings(service))
			continue;
		if (!has_restarted)
			local_host_check_restart_is_safe(host);
		local_host_restart(host, service);
		has_restarted = true;
	}
	return has_restarted;
}

static bool report_pending(const struct local_host *host)
{
	bool is_any_pending = false;

	for (enum service service = 0; service < SERVICE_N; service++) {
		const char *pending = local_host_runs(host, service) ? local_host_pending_settings(service) : NULL;

		if (!pending)
			continue;
		hosts_say(host->cli, "These settings of %s wait for \"moldau hosts restart\": %s",
			  service_name(service), pending);
		is_any_pending = true;
	}
	return is_any_pending;
}

static void report(const struct local_host *host, const char *absent, bool has_changed)
{
	const struct cli *c = host->cli;
	bool needs_restart = report_pending(host);

	if (absent) {
		hosts_say(c, "Host %d of %s waits for %s.", host->self->node, host->inventory->name, absent);
		hosts_say(c, "Install those hosts next. If they are installed, check their logs and the firewall.");
	} else {
		/* A port that shows the old certificate until the restart would be waited for in vain. */
		if (!needs_restart)
			local_host_await_certificates(host);
		hosts_say(c, "Host %d of %s serves, and its replicas are in sync.", host->self->node,
			  host->inventory->name);
	}
	if (cli_json(c))
		cli_print_json(json_pack("{s:s, s:i, s:s, s:b, s:b}", "name", host->inventory->name, "node",
					 host->self->node, "state", absent ? "waiting" : "serving", "changed",
					 has_changed, "needs_restart", needs_restart),
			       JSON_INDENT(2));
}

static gid_t find_daemon_group(void)
{
	const struct passwd *user = getpwnam(DAEMON_USER);

	if (!user)
		hosts_fail(CLI_FAILED, "this host has no user " DAEMON_USER, NULL,
			   "Create it: useradd --system --user-group " DAEMON_USER);
	return user->pw_gid;
}

int hosts_install(const struct cli *c)
{
	int archive = open_archive(c->args[1]);
	struct installation in = { .changed = NULL };

	(void)cli_number(c, "timeout", 1, 1, 86400);
	services_prepare(c);
	local_host_lock();
	in.group = find_daemon_group();
	in.is_first = !fs_exists(HOSTS_ETC "/" HOSTS_MANIFEST);
	unpack(archive);
	read_archive(c, &in);
	check_host(&in);
	for (enum service service = 0; service < SERVICE_N; service++)
		if (local_host_runs(&in.host, service)) {
			in.settings[service] = merge_settings(&in, service);
			check_settings(&in, service);
		}
	install_files(&in);
	bool has_changed = in.changed != NULL;

	if (has_changed)
		hosts_say(c, "Installed in " HOSTS_ETC ": %s.", in.changed);
	else
		hosts_say(c, "The files in " HOSTS_ETC " are up to date.");
	for (enum service service = 0; service < SERVICE_N; service++)
		if (local_host_runs(&in.host, service))
			has_changed |= start_or_reload(&in, service);
	if (cli_has(c, "restart"))
		has_changed |= restart_if_pending(&in.host);
	report(&in.host, local_host_await_serving(&in.host, in.is_first), has_changed);
	return CLI_OK;
}
