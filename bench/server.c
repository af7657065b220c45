/* server.c - what /proc says about the servers under test. See bench.h. */
#include <dirent.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench.h"

#define PROCS_MAX 4096

struct proc {
	pid_t pid, parent;
	uint64_t ticks;			/* own, and of children that were waited for */
	bool in;
};

static bool stat_read(pid_t pid, struct proc *ret)
{
	char path[64], line[1024];
	unsigned long long ut, st;
	long long cut, cst;
	int parent;

	snprintf(path, sizeof path, "/proc/%d/stat", pid);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	ssize_t n = read(fd, line, sizeof line - 1);
	close(fd);
	if (n <= 0)
		return false;
	line[n] = 0;
	const char *p = strrchr(line, ')');
	if (!p || sscanf(p + 2, "%*c %d %*d %*d %*d %*d %*u %*u %*u %*u %*u %llu %llu %lld %lld", &parent, &ut, &st,
			 &cut, &cst) != 5)
		return false;
	*ret = (struct proc){ .pid = pid, .parent = parent, .ticks = ut + st + (uint64_t)(cut + cst) };
	return true;
}

/* The process and its descendants at the front of v. */
static int tree(pid_t pid, struct proc *v)
{
	int n = 0, found = 0;
	DIR *d = opendir("/proc");
	bool more = true;

	if (!d)
		die("no /proc");
	for (struct dirent *e; (e = readdir(d)) != NULL && n < PROCS_MAX;) {
		char *end;
		long id = strtol(e->d_name, &end, 10);

		if (*end == 0 && stat_read((pid_t)id, &v[n]))
			n++;
	}
	closedir(d);
	for (int i = 0; i < n; i++)
		v[i].in = v[i].pid == pid;
	while (more) {
		more = false;
		for (int i = 0; i < n; i++)
			for (int k = 0; k < n && !v[i].in; k++)
				if (v[k].in && v[k].pid == v[i].parent)
					v[i].in = more = true;
	}
	for (int i = 0; i < n; i++)
		if (v[i].in)
			v[found++] = v[i];
	return found;
}

double tree_cpu(pid_t pid)
{
	static struct proc v[PROCS_MAX];
	int n = tree(pid, v);
	uint64_t ticks = 0;

	for (int i = 0; i < n; i++)
		ticks += v[i].ticks;
	return (double)ticks / (double)sysconf(_SC_CLK_TCK);
}

uint64_t pid_pss(pid_t pid)
{
	char path[64], line[256];
	unsigned long long kb = 0;

	snprintf(path, sizeof path, "/proc/%d/smaps_rollup", pid);
	FILE *f = fopen(path, "re");
	if (!f)
		return 0;
	while (fgets(line, sizeof line, f))
		if (sscanf(line, "Pss: %llu kB", &kb) == 1)
			break;
	fclose(f);
	return kb;
}
