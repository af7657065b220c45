/* cgroup_os.h - creates cgroups with limits, in version 1 or 2 of the interface; see cgroups(7). */
#ifndef OS_CGROUP_OS_H
#define OS_CGROUP_OS_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

enum cgroup_resource { CGROUP_CPUS, CGROUP_MEMORY_BYTES, CGROUP_RESOURCES_N };

struct cgroup {
	const char *cgroup_file, *mountinfo_file;	/* as for cpu_quota() */
	/* From the root of each hierarchy if it begins with a slash, else from the cgroup of this process. It is
	 * created if it is missing. Nothing above it is changed. */
	const char *parent;
	const char *name;
};

/*
 * Creates the cgroup in the hierarchy of the resource and sets its limit. ret receives the file through which processes
 * join it. On an error, ret is the file that failed and errno says why.
 */
int cgroup_limit(const struct cgroup *cgroup, enum cgroup_resource resource, uint64_t limit,
		 char ret[PATH_MAX]) MUST_CHECK;
/* False: it still has processes. */
bool cgroup_remove(const struct cgroup *cgroup);

#endif
