/* user.c - see user.h. */
#include "user.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <spawn.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/strings.h"
#include "os/shm_os.h"
#include "tools/cli.h"
#include "tools/image_user.h"
#include "volume.h"

#define PROTECT_SCRIPTS "/usr/bin/moldau-protect-scripts"

struct owner {
	uid_t user;
	gid_t group;
};

/* The image's own directories have the group 0, for platforms that choose the user. */
static struct owner choose_owner(const struct stat *directory)
{
	if (directory->st_uid == 0 || directory->st_uid == IMAGE_USER)
		return (struct owner){ IMAGE_USER, IMAGE_USER };
	return (struct owner){ directory->st_uid, directory->st_gid };
}

/* The nearest one that exists. */
static void find_parent(const char *dir, char path[PATH_MAX], struct stat *ret)
{
	snprintf(path, PATH_MAX, "%s%s", dir[0] == '/' ? "/" : "./", dir);
	for (char *slash; (slash = strrchr(path + 1, '/')) != NULL;) {
		*slash = 0;
		if (stat(path, ret) == 0)
			return;
	}
	*ret = (struct stat){ .st_mode = S_IXOTH };
}

/* The device does not tell: on an overlay, a file can have another one than its directory. */
static bool is_mount_point(const char *path)
{
	struct statx status;

	return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0, &status) == 0 &&
	       (status.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

/* A directory is given after its contents. What is mounted in it is not ours to give. */
static bool give_entry(FTS *walk, FTSENT *entry, struct owner owner)
{
	if (entry->fts_level > FTS_ROOTLEVEL && is_mount_point(entry->fts_path))
		return fts_set(walk, entry, FTS_SKIP) == 0;
	if (entry->fts_info == FTS_D || (entry->fts_info != FTS_NS && entry->fts_statp->st_uid == owner.user))
		return true;
	return lchown(entry->fts_path, owner.user, owner.group) == 0;
}

/* A directory that the user has named may contain other people's files. */
static bool is_only_ours(const char *dir)
{
	return str_has_prefix(str_of(basename(dir)), STR(DEFAULT_DATA_DIR));
}

static bool give_directory(const char *dir, struct owner owner)
{
	/* The broker's user may have replaced the directory by a link to one of root's. */
	if (!is_only_ours(dir))
		return lchown(dir, owner.user, (gid_t)-1) == 0;
	char *roots[] = { (char *)(uintptr_t)dir, NULL };
	FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
	FTSENT *entry;

	if (!walk)
		return false;
	do {
		errno = 0;
		entry = fts_read(walk);
	} while (entry && give_entry(walk, entry, owner));
	int error = errno;

	fts_close(walk);
	errno = error;
	return error == 0;
}

static bool fail_to_give(const char *path)
{
	char detail[PATH_MAX + 64];

	snprintf(detail, sizeof detail, "%s: %s", path, strerror(errno));
	cli_error("cannot write to the data volume", detail,
		  "Mount it writable. If its owner cannot be changed, set the container's user to that owner.");
	return false;
}

bool container_user_adopt(const char *dir)
{
	char parent[PATH_MAX];
	struct stat status;

	if (!image_is_root())
		return true;
	find_parent(dir, parent, &status);
	const struct owner owner = choose_owner(&status);
	bool is_closed = status.st_uid == 0 && !(status.st_mode & S_IXOTH);

	if (is_closed && chown(parent, owner.user, (gid_t)-1) != 0)
		return fail_to_give(parent);
	if (shm_mkdir(dir) != OK || !give_directory(dir, owner))
		return fail_to_give(dir);
	return true;
}

/* The engine gives its pipes to the container's first user. A setting may name /dev/stdout, which opens one again. */
static void give_output(struct owner owner)
{
	struct stat status;

	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
		if (fstat(fd, &status) == 0 && S_ISFIFO(status.st_mode))
			(void)!fchown(fd, owner.user, owner.group);
}

/* The script prints its own errors. Outside the image it is missing, and there is nothing to protect. */
static bool protect_scripts(void)
{
	char program[] = PROTECT_SCRIPTS;
	char *arguments[] = { program, NULL }, *environment[] = { NULL };
	pid_t pid;
	int status;

	if (access(program, F_OK) != 0)
		return true;
	int error = posix_spawn(&pid, program, NULL, NULL, arguments, environment);

	if (error != 0) {
		cli_error("cannot run " PROTECT_SCRIPTS, strerror(error), "Set the container's user to 10001:10001.");
		return false;
	}
	return waitpid(pid, &status, 0) == pid && status == 0;
}

static bool become(struct owner owner)
{
	if (!protect_scripts())
		return false;
	give_output(owner);
	if (setgid(owner.group) != 0 || setuid(owner.user) != 0) {
		cli_error("the container cannot give up root", strerror(errno),
			  "It needs the capabilities SETUID and SETGID for that. Without them, set its user to "
			  "10001:10001.");
		return false;
	}
	/* The change of user has closed /proc/PID, where the health check looks for the marker of readiness. */
	(void)prctl(PR_SET_DUMPABLE, 1);
	return true;
}

bool container_user_drop_root(const char *dir)
{
	char parent[PATH_MAX];
	struct stat data, volume;

	if (!image_is_root())
		return true;
	bool exists = stat(dir, &data) == 0;

	if (exists && data.st_uid != 0) {
		/* A run as root has left files of its own. Where root may change nothing, there are none. */
		(void)give_directory(dir, choose_owner(&data));
		return become(choose_owner(&data));
	}
	if (exists && !is_only_ours(dir) && directory_has_data(dir)) {
		cli_error("the cluster's data belongs to root", dir,
			  "Give its files to user 10001 with chown, or set the container's user to root.");
		return false;
	}
	find_parent(dir, parent, &volume);
	/* The owner creates the directory in its own volume, since a network file system may not let root do that. */
	if ((exists || volume.st_uid == 0) && !container_user_adopt(dir))
		return false;
	return become(choose_owner(&volume));
}
