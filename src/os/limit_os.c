/* limit_os.c - see limit_os.h. */
#include "os/limit_os.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "os/cpu_os.h"
#include "os/log_os.h"

#define REPORT_INTERVAL_S 60
#define RAISE_DESCRIPTORS "Raise LimitNOFILE in the systemd unit, or `ulimit -n` where the program is started."

static const struct {
	const char *message, *hint;
} reports[LIMIT_OS_KINDS] = {
	[LIMIT_OS_DESCRIPTORS] = { "the limit of open files is reached: new connections are closed",
				   RAISE_DESCRIPTORS },
	[LIMIT_OS_SYSTEM_FILES] = { "the system-wide limit of open files is reached", "Raise the sysctl fs.file-max." },
	[LIMIT_OS_FILE_BUDGET] = { "the limit of open files is too low to serve all partitions at once: some wait",
				   RAISE_DESCRIPTORS },
	[LIMIT_OS_MEMORY] = { "a system call failed for lack of memory",
			      "Raise MemoryMax in the systemd unit or the container's memory limit." },
	[LIMIT_OS_THREADS] = { "no further thread can be started",
			       "Raise TasksMax in the systemd unit, the container's pids limit, or `ulimit -u`." },
	[LIMIT_OS_DISK_THREADS] = { "requests to the disk wait for a thread", "They are served in turn." },
	[LIMIT_OS_HANDSHAKES] = { "TLS handshakes wait while established connections are served",
				  "They are served in turn. If this persists, make clients reuse their connections." },
};

static const char *log_role;
static _Atomic uint64_t *counters;
static _Atomic int64_t next_report_s[LIMIT_OS_KINDS];

uint64_t limit_os_descriptors(void)
{
	struct rlimit limit;

	return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : UINT64_MAX;
}

uint64_t limit_os_memory(void)
{
	uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
	uint64_t cgroup = (uint64_t)cgroup_memory_mib("/proc/self/cgroup", "/proc/self/mountinfo") << 20;

	return cgroup > 0 && cgroup < machine ? cgroup : machine;
}

void limit_os_log_as(const char *role)
{
	log_role = role;
}

void limit_os_count_in(_Atomic uint64_t *words)
{
	counters = words;
}

static enum log_level level_of(enum limit_os_kind kind)
{
	if (kind == LIMIT_OS_DISK_THREADS || kind == LIMIT_OS_HANDSHAKES)
		return LOG_OS_INFO;
	return kind == LIMIT_OS_FILE_BUDGET ? LOG_OS_WARN : LOG_OS_ERROR;
}

void limit_os_report(enum limit_os_kind kind)
{
	int64_t due = atomic_load(&next_report_s[kind]);
	struct timespec now;
	char detail[64];

	if (counters)
		atomic_fetch_add_explicit(&counters[kind], 1, memory_order_relaxed);
	if (!log_role || clock_gettime(CLOCK_MONOTONIC, &now) != 0 || now.tv_sec < due ||
	    !atomic_compare_exchange_strong(&next_report_s[kind], &due, now.tv_sec + REPORT_INTERVAL_S))
		return;
	(void)snprintf(detail, sizeof detail, "limit=%llu", (unsigned long long)limit_os_descriptors());
	log_os(log_role, level_of(kind), reports[kind].message,
	       kind == LIMIT_OS_DESCRIPTORS || kind == LIMIT_OS_FILE_BUDGET ? detail : NULL, reports[kind].hint);
}

void limit_os_report_errno(int error)
{
	int saved = errno;

	if (error == EMFILE)
		limit_os_report(LIMIT_OS_DESCRIPTORS);
	else if (error == ENFILE)
		limit_os_report(LIMIT_OS_SYSTEM_FILES);
	else if (error == ENOMEM)
		limit_os_report(LIMIT_OS_MEMORY);
	errno = saved;
}
