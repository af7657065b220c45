/* local_volume.c - the volumes and directories of the local launcher; see local.h. */
#include "control/launcher/local_in.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "os/disk/fs_os.h"
#include "os/log_os.h"
#include "os/shm_os.h"

struct removal {
	struct work work;		/* first member */
	char path[LOCAL_PATH_BYTES];
	int error;			/* errno */
};

static const struct local_options *options_of(const struct launcher *l)
{
	return &((const struct local_launcher *)l)->options;
}

static int move_directory(const char *from, const char *to, char *why)
{
	char parent[LOCAL_PATH_BYTES];

	snprintf(parent, sizeof parent, "%s", to);
	if (shm_mkdir(dirname(parent)) != OK)
		return local_fail(why, "move", from);
	return rename(from, to) == 0 ? OK : local_fail(why, "move", from);
}

static bool path_exists(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

/* What else is left in a directory with the name of a new cluster, such as logs, is kept. */
int local_reserve_directory(struct launcher *l, const struct cluster *cluster, char *why)
{
	char path[LOCAL_PATH_BYTES], aside[LOCAL_PATH_BYTES + 64], where[CONTROL_WHY_BYTES];

	if (!local_is_name_free(l, cluster->control, cluster_local_name(cluster), where)) {
		snprintf(why, CONTROL_WHY_BYTES, "another cluster has this name: %.450s", where);
		return E_EXIST;
	}
	snprintf(aside, sizeof aside, "%s.before-%s", local_cluster_directory(l, cluster, path), cluster->id);
	if (path_exists(path) && rename(path, aside) != 0)
		return local_fail(why, "set aside", path);
	return OK;
}

void local_remember_volume(struct launcher *l, struct node *node)
{
	struct local_node *local = node->launcher_data;
	char path[LOCAL_PATH_BYTES];
	struct stat st = { 0 };

	(void)stat(local_node_path(l, node, "volumes", "", path), &st);
	local->volume_device = st.st_dev;
	local->volume_inode = st.st_ino;
}

enum volume_state local_volume_state(struct launcher *l, struct node *node)
{
	struct local_node *local = node->launcher_data;
	char path[LOCAL_PATH_BYTES];
	struct stat st;

	if (stat(local_node_path(l, node, "volumes", "", path), &st) != 0)
		return errno == ENOENT ? VOLUME_MISSING : VOLUME_UNUSABLE;
	if (local->process.pid != 0 && (st.st_dev != local->volume_device || st.st_ino != local->volume_inode))
		return VOLUME_EXCHANGED;
	if (!S_ISDIR(st.st_mode) || access(path, R_OK | W_OK | X_OK) != 0)
		return VOLUME_UNUSABLE;
	local_node_path(l, node, "volumes", node->kind == NODE_BROKER ? "/meta.properties" : "/meta", path);
	return path_exists(path) ? VOLUME_FORMATTED : VOLUME_BLANK;
}

int local_create_volume(struct launcher *l, struct node *node, char *why)
{
	char volume[LOCAL_PATH_BYTES], aside[LOCAL_PATH_BYTES], suffix[32];

	why[0] = 0;
	local_node_path(l, node, "volumes", "", volume);
	if (rmdir(volume) != 0 && path_exists(volume)) {	/* an empty directory is not worth keeping */
		snprintf(suffix, sizeof suffix, ".%lld", (long long)clock_os()->wall_ms(clock_os()));
		if (move_directory(volume, local_node_path(l, node, "set-aside", suffix, aside), why) != OK)
			return E_IO;
		snprintf(why, CONTROL_WHY_BYTES, "the old one is kept in %s", aside);
	}
	if (node->kind == NODE_BROKER)	/* the partition table describes the old volume */
		fs_remove_tree(local_run_directory(node, aside));
	return shm_mkdir(volume) == OK ? OK : local_fail(why, "create", volume);
}

static void run_removal(struct work *work)
{
	struct removal *removal = (struct removal *)work;

	removal->error = fs_remove_tree(removal->path) == OK ? 0 : errno;
}

static void finish_removal(struct work *work)
{
	struct removal *removal = (struct removal *)work;

	if (removal->error != 0 && removal->error != ENOTEMPTY)	/* another cluster has arrived; its turn follows */
		log_os("control", LOG_OS_WARN, "cannot remove the files of a deleted cluster", strerror(removal->error),
		       "Remove the directory \"trash\" in the data directory.");
	mem_free(removal);
}

void local_empty_trash(struct launcher *l)
{
	struct removal *removal = mem_alloc(sizeof *removal);

	removal->work = (struct work){ .run = run_removal, .done = finish_removal };
	snprintf(removal->path, sizeof removal->path, "%s/trash", options_of(l)->directory);
	options_of(l)->work->submit(options_of(l)->work, &removal->work);
}

/* After a rehearsed restore on the same machine, it belongs to the running broker of another data directory. */
static void remove_own_run_directory(struct launcher *l, const struct node *node)
{
	char path[LOCAL_PATH_BYTES], lock[LOCAL_PATH_BYTES + 8];
	bool has_run_here = path_exists(local_node_path(l, node, "run", ".pid", path));

	snprintf(lock, sizeof lock, "%s/lock", local_run_directory(node, path));
	if (has_run_here || !fs_is_locked(lock))
		fs_remove_tree(path);
}

int local_destroy(struct launcher *l, struct cluster *cluster, char *why)
{
	char path[LOCAL_PATH_BYTES], trash[LOCAL_PATH_BYTES];
	int err = local_vacate_directory(l, cluster, why);

	if (err != OK)
		return err;
	for (const struct node *node = cluster->nodes; node; node = node->next) {
		if (node->kind == NODE_BROKER)
			remove_own_run_directory(l, node);
		if (!local_remove_cgroups(l, node))
			return E_AGAIN;
	}
	local_cluster_directory(l, cluster, path);
	snprintf(trash, sizeof trash, "%s/trash/%s", options_of(l)->directory, cluster->id);
	if (path_exists(path) && move_directory(path, trash, why) != OK)
		return errno == ENOENT ? E_AGAIN : E_IO;	/* a removal has just taken the trash away */
	local_empty_trash(l);
	return OK;
}

int local_destroy_node(struct launcher *l, struct node *node, char *why)
{
	char path[LOCAL_PATH_BYTES], trash[LOCAL_PATH_BYTES];
	int err = local_check_volume_is_own(node->cluster, local_node_path(l, node, "volumes", "", path), why);

	if (err != OK)
		return err;
	why[0] = 0;
	remove_own_run_directory(l, node);
	if (!local_remove_cgroups(l, node))
		return E_AGAIN;
	unlink(local_node_path(l, node, "run", ".pid", path));
	snprintf(trash, sizeof trash, "%s/trash/%s-%s-%lld", options_of(l)->directory, node->cluster->id, node->name,
		 (long long)clock_os()->wall_ms(clock_os()));
	if (path_exists(local_node_path(l, node, "volumes", "", path)) && move_directory(path, trash, why) != OK)
		return errno == ENOENT ? E_AGAIN : E_IO;
	local_empty_trash(l);
	return OK;
}

uint64_t local_volume_used_bytes(struct launcher *l, struct node *node)
{
	char path[LOCAL_PATH_BYTES];

	return fs_tree_bytes(local_node_path(l, node, "volumes", "", path));
}

/* Volumes that are mounts of their own count as sharing the one with the least room. */
int64_t local_shared_free_bytes(struct launcher *l, const struct cluster *cluster)
{
	char path[LOCAL_PATH_BYTES];
	uint64_t least = UINT64_MAX;

	for (const struct node *node = cluster->nodes; node; node = node->next) {
		uint64_t bytes = node->kind == NODE_BROKER ?
					 fs_free_bytes(local_node_path(l, node, "volumes", "", path)) :
					 UINT64_MAX;

		least = min(least, bytes);
	}
	return least == UINT64_MAX ? 0 : (int64_t)least;
}
