/* volume_move.c - see volume_move.h. */
#include "volume_move.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/disk/fs_os.h"
#include "tools/cli.h"
#include "user.h"
#include "volume.h"

#define ORIGINAL DEFAULT_DATA_DIR ".moved"
#define POLL_US 20000
#define POLLS_PER_REPORT 250

struct copy_names {
	char partial[PATH_MAX + 16], copied[PATH_MAX + 16];
};

static struct copy_names name_copies(const char *target)
{
	struct copy_names names;

	snprintf(names.partial, sizeof names.partial, "%s.partial", target);
	snprintf(names.copied, sizeof names.copied, "%s.copied", target);
	return names;
}

static bool fail(const char *why)
{
	cli_error("cannot move the data to the volume", why,
		  "The data is unchanged. Make the volume writable and large enough, or start without it.");
	return false;
}

/* Renames a directory, after its contents and before anything else is durable. */
static bool rename_durably(const char *from, const char *to)
{
	int fd = open(from, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool ok = fd >= 0 && syncfs(fd) == 0 && rename(from, to) == 0 && syncfs(fd) == 0;

	if (!ok)
		fail(strerror(errno));
	if (fd >= 0)
		close(fd);
	return ok;
}

/* The copy keeps the times of modification and the modes. */
static bool copy_data(char *partial)
{
	char program[] = "cp", option[] = "-a", source[] = DEFAULT_DATA_DIR;
	char *const argv[] = { program, option, source, partial, NULL };
	pid_t pid, ended;
	int status, err = posix_spawnp(&pid, program, NULL, NULL, argv, environ);

	if (err != 0)
		return fail(strerror(err));
	for (unsigned polls = 1; (ended = waitpid(pid, &status, WNOHANG)) == 0; polls++) {
		if (polls % POLLS_PER_REPORT == 0)
			printable_line(stderr, "moldau: copied %llu MiB",
				       (unsigned long long)(fs_tree_bytes(partial) >> 20));
		usleep(POLL_US);
	}
	return (ended == pid && status == 0) || fail("cp has failed");
}

static bool move_locked(const char *target)
{
	struct copy_names names = name_copies(target);

	if (readlink(DEFAULT_DATA_DIR, &(char){ 0 }, 1) >= 0)
		return fail(DEFAULT_DATA_DIR " is a symbolic link; name its target with --dir");
	printable_line(stderr, "moldau: moving %llu MiB of data to the new volume, into %s",
		       (unsigned long long)(fs_tree_bytes(DEFAULT_DATA_DIR) >> 20), target);
	if (rmdir(target) != 0 && errno != ENOENT)
		return fail("its directory " DEFAULT_DATA_DIR " contains other files");
	/* The cluster may have run without the volume since an earlier attempt. */
	if (fs_remove_tree(names.partial) != OK || fs_remove_tree(names.copied) != OK)
		return fail(strerror(errno));
	if (!copy_data(names.partial) || !container_user_adopt(names.partial) ||
	    !rename_durably(names.partial, names.copied)) {
		fs_remove_tree(names.partial);
		return false;
	}
	if (!rename_durably(DEFAULT_DATA_DIR, ORIGINAL) || !rename_durably(names.copied, target))
		return false;
	printable_line(stderr, "moldau: the data was moved. Its earlier copy in ./" ORIGINAL " can be deleted.");
	return true;
}

bool volume_move(const char *target)
{
	int lock = open(DEFAULT_DATA_DIR "/lock", O_RDONLY | O_CREAT | O_CLOEXEC, 0640);

	if (lock < 0)
		return fail(strerror(errno));
	bool ok = flock(lock, LOCK_EX | LOCK_NB) == 0 ? move_locked(target) : fail("another moldau dev is using it");

	close(lock);
	return ok;
}

bool volume_move_resume(const char *target)
{
	const struct copy_names names = name_copies(target ? target : "");

	if (target && fs_exists(names.copied))
		return rename_durably(names.copied, target);
	if (target && fs_exists(names.partial)) {
		cli_error("a move of the data to this volume was interrupted, and the original is gone", names.partial,
			  "Mount the earlier volume of /var/lib/moldau again. For a new cluster, delete this copy.");
		return false;
	}
	if (fs_exists(ORIGINAL)) {
		cli_error("the data was moved to a volume that is now empty or not mounted", NULL,
			  "Mount that volume again. For a new cluster, remove the container, or delete " ORIGINAL
			  " in its working directory.");
		return false;
	}
	return true;
}
