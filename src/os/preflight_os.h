/*
 * preflight_os.h - whether a daemon can use the paths and addresses of its settings on this machine. A daemon runs
 * the same checks for -n and at its start, so that the two agree. Nothing is created and no port is held.
 *
 * Two conditions are no error here, because -n often runs as another user and while the daemon is up: missing
 * permissions (a warning), and a port that another process holds.
 */
#ifndef OS_PREFLIGHT_OS_H
#define OS_PREFLIGHT_OS_H

#include <stdbool.h>
#include <sys/socket.h>

#define PREFLIGHT_ADDRESSES_MAX 24

/* Starts zeroed but for on_warning. After the first failure, further checks do nothing. */
struct preflight {
	void (*on_warning)(void *ctx, const char *msg);	/* may be NULL; ctx is NULL */
	bool failed;
	char why[512];
	struct {
		struct sockaddr_storage address;
		const char *setting;
	} bound[PREFLIGHT_ADDRESSES_MAX];
	unsigned bound_n;
};

/* A directory that is created with its parents if it is missing. what: "the log directory". */
void preflight_directory(struct preflight *p, const char *setting, const char *what, const char *path);
/* A file that is written. Its directory must exist. */
void preflight_file(struct preflight *p, const char *setting, const char *path);
/* An argument of log_os_open(). */
void preflight_log_output(struct preflight *p, const char *setting, const char *output);
/* An argument of net_os_listen(). It must not collide with one that was checked before. */
void preflight_listener(struct preflight *p, const char *setting, const char *address);
/* The arguments of tls_os_new_encrypted(). */
void preflight_tls(struct preflight *p, const char *setting, const char *cert, const char *key, const char *password,
		   const char *ca);
/* Warns if every user can read a file that holds a secret. what: "ssl.key.password". path may be NULL or empty. */
void preflight_secret(void (*on_warning)(void *ctx, const char *msg), const char *path, const char *what);
/* Records a failure that the caller found. */
void preflight_fail(struct preflight *p, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
