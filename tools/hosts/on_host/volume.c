/* volume.c - see volume.h. */
#include "volume.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "os/disk/fs_os.h"
#include "os/identity_os.h"
#include "os/run_os.h"

/* NULL: there is no such settings file. */
static const char *read_data_setting(const char *path, enum service service)
{
	if (!fs_exists(path))
		return NULL;
	struct properties settings = hosts_read_settings(path);

	return hosts_setting(&settings, service == SERVICE_BROKER ? "log.dirs" : "data.dir");
}

static const char *find_data(const char *files, enum service service)
{
	return read_data_setting(hosts_path(files, service_settings_file(service)), service);
}

/* NULL: this machine has recorded none. */
static const char *find_identity_file(const char *data)
{
	char path[PATH_MAX];

	if (!data || !identity_locate(SERVICE_IDENTITIES, data, path) || !fs_exists(path))
		return NULL;
	return hosts_format("%s", path);
}

static const struct passwd *find_user(void)
{
	const struct passwd *user = getpwnam(SERVICE_USER);

	must(user != NULL);		/* host_files_check_user() */
	return user;
}

static void give_to_user(const char *path)
{
	const struct passwd *user = find_user();

	if (lchown(path, user->pw_uid, user->pw_gid) != 0)
		hosts_fail(CLI_FAILED, hosts_format("cannot change the owner of %s to " SERVICE_USER, path),
			   strerror(errno),
			   "Mount the volume read-write, and run this command again.");
}

/* ---- the old volume ---- */

bool volume_is_from_elsewhere(const char *files)
{
	bool has_data = false;

	for (enum service service = 0; service < SERVICE_N; service++) {
		if (find_identity_file(find_data(files, service)) || service_pid(service) > 0)
			return false;
		has_data |= local_host_has_data(files, service);
	}
	return has_data;
}

void volume_check_origin(const struct local_host *host, const char *files, const char *cluster_id)
{
	const char *hint = "Mount this host's own volume, or an empty one. Nothing was changed.";

	for (enum service service = 0; service < SERVICE_N; service++) {
		if (!local_host_has_data(files, service))
			continue;
		const char *data = find_data(files, service);
		struct properties meta =
			hosts_read_settings(hosts_path(data, service == SERVICE_BROKER ? "meta.properties" : "meta"));
		const char *node = hosts_setting(&meta, "node.id");

		if (cluster_id && !str_is(str_of(hosts_setting(&meta, "cluster.id")), cluster_id))
			hosts_fail(CLI_FAILED, hosts_format("%s contains data of another cluster", data), NULL, hint);
		if (!str_is(str_of(node), hosts_format("%d", host->self->node)))
			hosts_fail(CLI_FAILED,
				   hosts_format("%s contains data of host %s, but the archive is for host %d", data,
						node ? node : "(unknown)", host->self->node),
				   NULL, hint);
	}
	if (!cluster_id && !cli_has(host->cli, "old-volume"))
		hosts_fail(CLI_FAILED, "this machine contains data, and no quorum is available to confirm "
				       "that the data belongs to this cluster",
			   "Nothing was changed.",
			   "If it is this host's old volume, run `moldau hosts apply DIR --old-volume`.");
}

/* Only the former user's files change, and no link is followed. The directory is last, so a second run finishes. */
static void take_directory_over(const char *data)
{
	const char *parent = dirname((char *)hosts_format("%s", data));
	struct stat own, above;

	if (stat(data, &own) != 0 || own.st_uid == find_user()->pw_uid)
		return;
	const char *from = hosts_format("--from=%u", (unsigned)own.st_uid), *owner = SERVICE_USER ":";
	const char *const argv[] = { "chown", "-RPh", from, owner, "--", hosts_path(data, "."), NULL };

	if (own.st_uid != 0 && stat(parent, &above) == 0 && above.st_uid == own.st_uid)
		give_to_user(parent);
	if (run_os(argv[0], argv, (struct run_streams){ RUN_INHERIT, RUN_INHERIT, RUN_INHERIT }) != 0)
		hosts_fail(CLI_FAILED, hosts_format("cannot change the owner of %s to " SERVICE_USER, data), NULL,
			   "Do that with chown -R, and run this command again.");
}

void volume_take_over(const char *files)
{
	for (enum service service = 0; service < SERVICE_N; service++)
		if (local_host_has_data(files, service))
			take_directory_over(find_data(files, service));
}

/* ---- a new disk ---- */

bool volume_is_lost(enum service service, const char *file)
{
	return find_identity_file(read_data_setting(file, service)) && !local_host_settings_have_data(file, service);
}

void volume_accept_loss(const struct cli *c, enum service service)
{
	const char *data = find_data(HOSTS_ETC, service), *identity = find_identity_file(data);

	must(data != NULL && identity != NULL);
	service_stop(service);
	/* A new file system belongs to root. */
	hosts_make_directory(data);
	give_to_user(data);
	if (unlink(identity) != 0)
		hosts_fail(CLI_FAILED, hosts_format("cannot delete %s", identity), strerror(errno), NULL);
	hosts_say(c, "%s is empty, so %s copies its data from the other hosts.", data, service_name(service));
}
