/* cgroup_os.c - see cgroup_os.h. */
#include "os/cgroup_os.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/cpu_os.h"

#define PERIOD_US 100000		/* the kernel's default */
#define DIRECTORY_BYTES (PATH_MAX / 2)

static const char *const controllers[CGROUP_RESOURCES_N] = { "cpu", "memory" };

static bool write_value(const char *directory, const char *name, const char *value, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s/%s", directory, name);
	int fd = open(ret_path, O_WRONLY | O_TRUNC | O_CLOEXEC);
	bool written = fd >= 0 && write(fd, value, strlen(value)) > 0;
	int saved = errno;

	if (fd >= 0)
		close(fd);
	errno = saved;
	return written;
}

static bool create_directory(const char *directory, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s", directory);
	return mkdir(directory, 0755) == 0 || errno == EEXIST;
}

static bool write_limit(const char *directory, bool version2, enum cgroup_resource resource, uint64_t limit,
			char ret_path[PATH_MAX])
{
	char value[48];

	if (resource == CGROUP_MEMORY_BYTES) {
		snprintf(value, sizeof value, "%" PRIu64, limit);
		return write_value(directory, version2 ? "memory.max" : "memory.limit_in_bytes", value, ret_path);
	}
	int len = snprintf(value, sizeof value, "%" PRIu64, limit * PERIOD_US);

	if (version2)
		snprintf(value + len, sizeof value - (size_t)len, " %d", PERIOD_US);
	return write_value(directory, version2 ? "cpu.max" : "cpu.cfs_quota_us", value, ret_path);
}

static bool find_parent(const struct cgroup *cgroup, enum cgroup_resource resource, struct cgroup_place *ret)
{
	return cgroup_locate(cgroup->cgroup_file, cgroup->mountinfo_file, controllers[resource], cgroup->parent, ret);
}

int cgroup_limit(const struct cgroup *cgroup, enum cgroup_resource resource, uint64_t limit, char ret[PATH_MAX])
{
	char directory[DIRECTORY_BYTES], enable[16];
	struct cgroup_place parent;

	snprintf(ret, PATH_MAX, "the %s controller", controllers[resource]);
	if (!find_parent(cgroup, resource, &parent) ||
	    snprintf(directory, sizeof directory, "%s/%s", parent.directory, cgroup->name) >= (int)sizeof directory) {
		errno = ENOENT;
		return E_NOENT;
	}
	snprintf(enable, sizeof enable, "+%s", controllers[resource]);
	if (!create_directory(parent.directory, ret) ||
	    (parent.version2 && !write_value(parent.directory, "cgroup.subtree_control", enable, ret)) ||
	    !create_directory(directory, ret) || !write_limit(directory, parent.version2, resource, limit, ret))
		return E_IO;
	snprintf(ret, PATH_MAX, "%s/cgroup.procs", directory);
	return OK;
}

bool cgroup_remove(const struct cgroup *cgroup)
{
	char directory[PATH_MAX];
	struct cgroup_place parent;
	bool busy = false;

	for (int resource = 0; resource < CGROUP_RESOURCES_N; resource++) {
		if (!find_parent(cgroup, (enum cgroup_resource)resource, &parent))
			continue;
		snprintf(directory, sizeof directory, "%s/%s", parent.directory, cgroup->name);
		busy |= rmdir(directory) != 0 && errno == EBUSY;
	}
	return !busy;
}
