/* cpu_os.h - how many CPUs this process can keep busy, and the other limits of its cgroup. */
#ifndef OS_CPU_OS_H
#define OS_CPU_OS_H

#include <stdbool.h>

/* The CPUs of the affinity mask, or the cgroup's quota if that is less. At least 1. */
unsigned cpu_available(void);
/*
 * The smallest CPU quota of a cgroup and its ancestors (version 1 or 2), in CPUs rounded up; 0: there is none.
 * The arguments are the paths of files in the formats of /proc/self/cgroup and /proc/self/mountinfo.
 */
unsigned cpu_quota(const char *cgroup_file, const char *mountinfo_file);
/* The same for the memory limit, in MiB. */
unsigned cgroup_memory_mib(const char *cgroup_file, const char *mountinfo_file);

struct cgroup_place {
	char directory[1024];
	bool version2;
};

/*
 * Where a cgroup is in the hierarchy that has the controller, whether or not it exists. A path without a leading slash
 * starts at the cgroup of this process. False: no mount shows it.
 */
bool cgroup_locate(const char *cgroup_file, const char *mountinfo_file, const char *controller, const char *path,
		   struct cgroup_place *ret);

#endif
