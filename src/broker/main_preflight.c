/* main_preflight.c - the broker's paths and addresses against this machine, for -n and the start. See host.h. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/text.h"
#include "broker/host.h"
#include "broker/main_registry.h"
#include "broker/main_security.h"
#include "os/identity_os.h"

#define SOCKET_NAME_BYTES sizeof "/worker-00.sock"	/* the longest in the run directory */

void host_listener_address(const struct host *h, int index, char *ret, size_t cap)
{
	const struct conf_listener *l = &h->listeners[index];
	struct str host = l->host;

	/* Two listeners may share a port if one is for IPv4 and the other for IPv6 [KIP-797]. */
	for (int i = 0; i < h->n_listeners && host.len == 0 && l->port != 0; i++) {
		const struct conf_listener *other = &h->listeners[i];

		if (other->port == l->port && memchr(other->host.p, ':', (size_t)other->host.len))
			host = STR("0.0.0.0");
	}
	snprintf(ret, cap, "%.*s:%u", (int)host.len, host.p, l->port);
}

static const char *configured_log_dir(const struct host *h, char ret[PATH_MAX])
{
	struct str dir;
	int32_t at = 0;

	conf_list_next(str_of(conf_log_dir(h->conf)), &at, &dir);
	snprintf(ret, PATH_MAX, "%.*s", (int)dir.len, dir.p);
	return ret;
}

void host_record_identity(const struct host *h)
{
	char path[PATH_MAX];

	identity_record(IDENTITY_BROKER, configured_log_dir(h, path));
}

bool host_is_superseded(const struct host *h, const struct uuid *accepted, char *ret_file, size_t cap)
{
	char path[PATH_MAX], record[PATH_MAX], id[UUID_TEXT + 1];

	if (!identity_find(IDENTITY_BROKER, configured_log_dir(h, path), record))
		return false;
	struct text file = text_open(ret_file, cap);

	text_add(&file, record);
	if (!accepted)
		return true;
	uuid_text(accepted, id);

	/* With a mistake in log.dirs, the accepted directory was on this machine too. */
	return !identity_was_used_here(IDENTITY_BROKER, id);
}

static void check_log_dir(const struct host *h, struct preflight *p)
{
	char path[PATH_MAX], cwd[PATH_MAX] = "";

	identity_check(p, IDENTITY_BROKER, configured_log_dir(h, path));
	preflight_directory(p, "log.dirs", "the log directory", path);
	if (path[0] != '/' && !getcwd(cwd, sizeof cwd))
		return;
	if (access(path, F_OK) != 0 && strlen(cwd) + (cwd[0] != 0) + strlen(path) >= sizeof h->log_dir)
		preflight_fail(p, "log.dirs: the path is longer than %zu bytes", sizeof h->log_dir - 1);
}

static void check_run_dir(const struct host *h, struct preflight *p)
{
	const char *path = conf_str(h->conf, "run.dir");
	struct sockaddr_un socket_address;
	size_t longest = sizeof socket_address.sun_path - SOCKET_NAME_BYTES + (conf_int(h->conf, "workers") <= 10);
	struct stat st;

	if (!path)
		return;
	preflight_directory(p, "run.dir", "the run directory", path);
	if (strlen(path) > longest)
		preflight_fail(p, "run.dir: the path leaves no room for socket names; the limit is %zu bytes",
			       longest);
	if (lstat(path, &st) == 0 && (!S_ISDIR(st.st_mode) || (st.st_mode & (S_IWGRP | S_IWOTH))))
		preflight_fail(p, "cannot use the run directory %.200s: it must be a directory, not a link, that "
			       "nobody else can write to; see run.dir", path);
}

int host_preflight(const struct host *h, host_warning *on_warning, char *err)
{
	struct preflight p = { .on_warning = on_warning };
	const char *certificate = conf_str(h->conf, "quorum.tls.certificate");
	struct registry_listener registries[HOST_REGISTRY_MAX];
	char address[600];
	struct str one;

	check_log_dir(h, &p);
	check_run_dir(h, &p);
	for (int i = 0; i < h->n_listeners; i++) {
		host_listener_address(h, i, address, sizeof address);
		preflight_listener(&p, "listeners", address);
	}
	for (int32_t at = 0; conf_list_next(str_of(conf_str(h->conf, "metrics.listeners")), &at, &one);) {
		snprintf(address, sizeof address, "%.*s", (int)one.len, one.p);
		preflight_listener(&p, "metrics.listeners", address);
	}
	for (int i = 0, n = registry_listeners(h->conf, registries, err); i < n; i++)
		preflight_listener(&p, "schema.registry.listeners", registries[i].address);
	preflight_log_output(&p, "log.output", conf_str(h->conf, "log.output"));
	if (certificate)
		preflight_tls(&p, "quorum.tls.*", certificate, conf_str(h->conf, "quorum.tls.key"),
			      conf_str(h->conf, "quorum.tls.key.password"), conf_str(h->conf, "quorum.tls.ca"));
	snprintf(err, CONF_ERR_BYTES, "%s", p.why);
	if (p.failed)
		return E_PERM;
	host_warning *warn = on_warning ? on_warning : host_log_warning;
	int rc = security_preflight(h->conf, warn, err);

	return rc == OK ? registry_preflight(h->conf, warn, err) : rc;
}
