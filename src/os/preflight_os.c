/* preflight_os.c - see preflight_os.h. */
#include "os/preflight_os.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/un.h>
#include <unistd.h>

#include "os/disk/file_os.h"
#include "os/net/listen_os.h"
#include "os/crypto/tls_os.h"

void preflight_fail(struct preflight *p, const char *format, ...)
{
	va_list args;

	if (p->failed)
		return;
	p->failed = true;
	va_start(args, format);
	vsnprintf(p->why, sizeof p->why, format, args);
	va_end(args);
}

static void warn_permission(const struct preflight *p, const char *setting, const char *what)
{
	char text[512];

	snprintf(text, sizeof text, "%s: this user has no permission for %.300s; the daemon's user needs it", setting,
		 what);
	if (p->on_warning && !p->failed)
		p->on_warning(NULL, text);
}

/* ---- paths ---- */

/* Copies the longest existing prefix of path to ret[PATH_MAX]. 0, or the errno of a failure other than ENOENT. */
static int find_existing(const char *path, char *ret, struct stat *ret_stat)
{
	if (path[0] == 0 || snprintf(ret, PATH_MAX, "%s", path) >= PATH_MAX)
		return path[0] ? ENAMETOOLONG : ENOENT;
	while (stat(ret, ret_stat) != 0) {
		int error = errno;

		if (error != ENOENT || lstat(ret, ret_stat) == 0 || strcmp(ret, ".") == 0)
			return error;	/* a dangling link cannot be created either */
		const char *parent = dirname(ret);

		memmove(ret, parent, strlen(parent) + 1);
	}
	return 0;
}

/* 0, or the errno that creating a file in the directory would give. */
static int check_writable(const char *dir)
{
	struct statfs fs;

	if (statfs(dir, &fs) == 0 && (fs.f_flags & ST_RDONLY))
		return EROFS;
	if (statfs(dir, &fs) == 0 && (fs.f_type == PROC_SUPER_MAGIC || fs.f_type == SYSFS_MAGIC))
		return EPERM;
	return access(dir, W_OK | X_OK) == 0 ? 0 : errno;
}

/* Explains an error with the line of the unit that causes it, if the daemon is a systemd service. */
static void report_path(struct preflight *p, const char *setting, const char *what, const char *path, int error)
{
	bool service = getenv("INVOCATION_ID") != NULL;
	bool in_home = file_path_below(path, "/home") || file_path_below(path, "/root") ||
		       file_path_below(path, "/run/user");

	if (service && in_home && (error == EACCES || error == EROFS))
		preflight_fail(p, "cannot use %s %.200s: %s; change %s, or check its owner and set ProtectHome=no with "
			       "\"systemctl edit\"", what, path, strerror(error), setting);
	else if (service && error == EROFS)
		preflight_fail(p, "cannot use %s %.150s: %s; change %s, or add ReadWritePaths=%.150s with "
			       "\"systemctl edit\"", what, path, strerror(error), setting, path);
	else if (error == EACCES)
		warn_permission(p, setting, path);
	else if (error != 0)
		preflight_fail(p, "cannot use %s %.200s: %s; see %s", what, path, strerror(error), setting);
}

struct private_tmp_search {
	const char *path;
	bool found;
};

/* PrivateTmp= mounts .../systemd-private-BOOT-UNIT-RANDOM/tmp on /tmp and /var/tmp. A later mount may cover it. */
static void search_private_tmp(void *ctx, const struct file_mount *mount)
{
	struct private_tmp_search *search = ctx;
	const char *name = strstr(mount->root, "/systemd-private-");

	if (file_path_below(search->path, mount->point))
		search->found = name && strstr(name, "-moldau");
}

static bool is_in_private_tmp(const char *existing)
{
	char real[PATH_MAX];
	struct private_tmp_search search = { .path = realpath(existing, real) };

	if (search.path)
		file_each_mount("/proc/self/mountinfo", search_private_tmp, &search);
	return search.found;
}

void preflight_directory(struct preflight *p, const char *setting, const char *what, const char *path)
{
	char existing[PATH_MAX];
	struct stat st;
	int error = find_existing(path, existing, &st);

	if (error == 0)
		error = S_ISDIR(st.st_mode) ? check_writable(existing) : ENOTDIR;
	report_path(p, setting, what, path, error);
	if (error == 0 && is_in_private_tmp(existing))
		preflight_fail(p, "cannot use %s %.200s: systemd deletes it whenever the service stops; change %s, "
			       "or set PrivateTmp=no with \"systemctl edit\"", what, path, setting);
}

void preflight_file(struct preflight *p, const char *setting, const char *path)
{
	char copy[PATH_MAX];
	struct stat st;
	int error = stat(path, &st) == 0 ? 0 : errno;

	snprintf(copy, sizeof copy, "%s", path);
	if (error == 0)
		error = S_ISDIR(st.st_mode) ? EISDIR : access(path, W_OK) == 0 ? 0 : errno;
	else if (error == ENOENT && path[0])
		error = check_writable(dirname(copy));
	report_path(p, setting, "the file", path, error);
}

void preflight_log_output(struct preflight *p, const char *setting, const char *output)
{
	struct sockaddr_un socket_address;

	if (strncmp(output, "syslog:", 7) == 0) {
		if (strlen(output + 7) >= sizeof socket_address.sun_path)
			report_path(p, setting, "the socket", output + 7, ENAMETOOLONG);
	} else if (strcmp(output, "stderr") != 0 && strcmp(output, "syslog") != 0) {
		preflight_file(p, setting, output);
	}
}

void preflight_tls(struct preflight *p, const char *setting, const char *cert, const char *key, const char *password,
		   const char *ca)
{
	const char *files[] = { cert, key, ca };
	struct tls_os *tls;
	char why[400];

	for (size_t i = 0; i < sizeof files / sizeof *files; i++)
		if (files[i] && access(files[i], R_OK) != 0 && errno == EACCES) {
			warn_permission(p, setting, files[i]);
			return;
		}
	if (tls_os_new_encrypted(cert, key, password, ca, TLS_CLIENT_NONE, &tls, why, sizeof why) == OK)
		tls_os_free(tls);
	else
		preflight_fail(p, "%s; see %s", why, setting);
}

void preflight_secret(void (*on_warning)(void *ctx, const char *msg), const char *path, const char *what)
{
	char text[600];
	struct stat st;

	if (!path || stat(path, &st) != 0 || !S_ISREG(st.st_mode) || !(st.st_mode & S_IROTH))
		return;
	snprintf(text, sizeof text, "every user can read %.300s, which holds %.200s; run chmod o-r on it", path, what);
	on_warning(NULL, text);
}

/* ---- addresses ---- */

/* An IP address in the IPv6 form, where IPv4 addresses are mapped. */
static struct sockaddr_in6 as_ipv6(const struct sockaddr_storage *address)
{
	struct sockaddr_in6 v6;
	struct sockaddr_in v4;

	memcpy(&v6, address, sizeof v6);
	memcpy(&v4, address, sizeof v4);
	if (address->ss_family == AF_INET) {
		v6.sin6_addr = (struct in6_addr){ .s6_addr = { [10] = 0xff, [11] = 0xff } };
		memcpy(&v6.sin6_addr.s6_addr[12], &v4.sin_addr, sizeof v4.sin_addr);
	}
	return v6;
}

static bool covers(const struct in6_addr *a, const struct in6_addr *b)
{
	bool any_ipv4 = IN6_IS_ADDR_V4MAPPED(a) && memcmp(&a->s6_addr[12], "\0\0\0", 4) == 0;

	return IN6_IS_ADDR_UNSPECIFIED(a) || IN6_ARE_ADDR_EQUAL(a, b) || (any_ipv4 && IN6_IS_ADDR_V4MAPPED(b));
}

static bool collide(const struct sockaddr_storage *first, const struct sockaddr_storage *second)
{
	struct sockaddr_in6 a = as_ipv6(first), b = as_ipv6(second);

	return a.sin6_port != 0 && a.sin6_port == b.sin6_port &&
	       (covers(&a.sin6_addr, &b.sin6_addr) || covers(&b.sin6_addr, &a.sin6_addr));
}

void preflight_listener(struct preflight *p, const char *setting, const char *address)
{
	struct sockaddr_storage resolved = { 0 };
	socklen_t len;

	if (p->failed)
		return;
	if (net_os_resolve(address, RESOLVE_HERE, &resolved, &len) != OK) {
		preflight_fail(p, "cannot understand the address %.300s. Change %s to an address of this machine.",
			       address, setting);
		return;
	}
	if (resolved.ss_family == AF_UNIX) {
		preflight_file(p, setting, address + strlen("unix:"));
		return;
	}
	for (unsigned i = 0; i < p->bound_n; i++)
		if (collide(&p->bound[i].address, &resolved))
			preflight_fail(p, "%s: the port of %.300s is also used by %s; choose another one", setting,
				       address, p->bound[i].setting);
	if (p->bound_n < PREFLIGHT_ADDRESSES_MAX) {
		p->bound[p->bound_n].address = resolved;
		p->bound[p->bound_n++].setting = setting;
	}
	/* With SO_REUSEADDR and without listen(), this socket keeps nobody from binding the port. */
	int fd = net_os_bind(&resolved, len);

	if (fd >= 0)
		close(fd);
	else if (errno == EACCES)
		warn_permission(p, setting, address);
	else if (errno != EADDRINUSE)
		preflight_fail(p, "cannot listen on %.300s: %s. Change %s to an address of this machine.", address,
			       strerror(errno), setting);
}
