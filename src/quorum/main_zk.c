/* main_zk.c - see main_zk.h. */
#include "quorum/main_zk.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/mem.h"
#include "os/clock_os.h"
#include "os/disk/file_os.h"
#include "os/crypto/hash_os.h"
#include "os/http/http_page_os.h"
#include "os/log_os.h"
#include "os/net/net_os.h"
#include "os/preflight_os.h"
#include "os/crypto/tls_os.h"
#include "quorum/node/node_in.h"

#define FRAMES_MAX (128u << 20)		/* bytes of requests in memory at once, apart from the brokers' */
#define UNREAD_MAX (256u << 20)		/* bytes of answers that clients have not read yet, for each port */
#define TELL_US 60000000u		/* between two lines of the log about connections that are refused */

struct zk_main {
	struct zk_conf conf;
	struct zk *zk;
	struct node *node;
	struct net *net, *secure_net;
	struct tls_os *tls;
	int fd, secure_fd;
	uint64_t refused_told_us;
	char data_dir[400];
};

struct zk_main *zk_main_new(void)
{
	struct zk_main *m = mem_alloc(sizeof *m);

	zk_conf_init(&m->conf);
	m->fd = m->secure_fd = -1;
	return m;
}

struct zk_conf *zk_main_conf(struct zk_main *m)
{
	return &m->conf;
}

/* The whole of a small text file, 0-terminated; NULL: why says what is wrong. */
static char *slurp(const char *path, char *why)
{
	char *text = file_read_text(path, NULL);

	if (!text)
		snprintf(why, ZK_CONF_WHY, "cannot read %.300s: %s", path, strerror(errno));
	return text;
}

static char *trim(char *p)
{
	char *end = p + strlen(p);

	while (end > p && isspace((unsigned char)end[-1]))
		*--end = 0;
	while (isspace((unsigned char)*p))
		p++;
	return p;
}

static int apply_setting(struct zk_main *m, struct property *p, char *why)
{
	char text[ZK_CONF_WHY] = "";

	if (property_suspicion(p))
		property_message(p, property_suspicion(p), text, sizeof text);
	if (zk_conf_is_path(p->name))
		(void)file_keep_literal_path(p, p->literal_line, text, sizeof text);
	if (text[0])
		fprintf(stderr, "moldau-quorum: %s\n", text);
	int err = zk_conf_zoo(&m->conf, trim(p->name), trim(p->value), text);

	if (err)
		property_message(p, text, why, ZK_CONF_WHY);
	return err;
}

static int read_settings(struct zk_main *m, const char *path, char *why)
{
	struct properties settings = { 0 };
	int err = file_read_properties(&settings, path, why, ZK_CONF_WHY);

	/* The type of a key store comes first, because it decides whether its location is accepted. */
	for (int pass = 0; pass < 2; pass++)
		for (uint32_t i = 0; i < settings.n && err == OK; i++)
			if ((strstr(settings.v[i].name, "Store.type") != NULL) == (pass == 0))
				err = apply_setting(m, &settings.v[i], why);
	properties_release(&settings);
	return err;
}

int zk_main_read(struct zk_main *m, const char *path, char *why)
{
	char dynamic[ZK_CONF_TEXT];
	int err = read_settings(m, path, why);

	if (err || !m->conf.dynamic_file[0])
		return err;
	memcpy(dynamic, m->conf.dynamic_file, sizeof dynamic);
	m->conf.dynamic_file[0] = 0;
	err = read_settings(m, dynamic, why);
	if (err || !m->conf.dynamic_file[0])
		return err;
	snprintf(why, ZK_CONF_WHY, "%.300s is a dynamicConfigFile and names one itself: remove that line", dynamic);
	return E_BAD;
}

/* As in ZooKeeper, the file is stronger than ssl.keyStore.password, and one line break at its end is dropped. */
static int read_key_password(struct zk_conf *c, char *why)
{
	char *text = slurp(c->key_password_file, why);
	size_t len = text ? strlen(text) : 0;

	if (!text)
		return E_NOENT;
	len -= len > 0 && text[len - 1] == '\n';
	len -= len > 0 && text[len - 1] == '\r';
	snprintf(c->key_password, sizeof c->key_password, "%.*s", (int)len, text);
	mem_free(text);
	return OK;
}

int zk_main_check(struct zk_main *m, char *why)
{
	if (m->conf.key_password_file[0] && read_key_password(&m->conf, why) != OK)
		return E_NOENT;
	if (m->conf.users_file[0]) {
		char *text = slurp(m->conf.users_file, why);
		int err = text ? zk_conf_users(&m->conf, text, strlen(text), why) : E_NOENT;

		mem_free(text);
		if (err)
			return err;
	}
	return zk_conf_check(&m->conf, why);
}

/* The port for clients may stand behind the server's own line only. */
static void take_client_port(struct zk_conf *c, const struct zk_conf_server *s)
{
	if (!c->listen[0] && s->client[0])
		snprintf(c->listen, sizeof c->listen, strchr(s->client, ':') ? "%s" : ":%s", s->client);
}

int zk_main_member(struct zk_main *m, bool observes, char *node_id, size_t id_cap, char *voters, size_t voters_cap,
		   uint16_t *ret_port, char *why)
{
	struct zk_conf *c = &m->conf;
	char path[ZK_CONF_TEXT + 8], *text;
	size_t at = 0;
	bool self = false, observer = false;

	*ret_port = 0;
	if (c->nservers == 1)
		take_client_port(c, &c->servers[0]);
	if (c->nservers < 2)
		return OK;
	snprintf(path, sizeof path, "%s/myid", c->data_dir);
	text = slurp(path, why);
	if (!text)
		return E_NOENT;
	const char *id = trim(text);

	while (id[0] == '0' && id[1] != 0)
		id++;
	snprintf(node_id, id_cap, "%.10s", id);
	mem_free(text);
	for (uint32_t i = 0; i < c->nservers; i++) {
		const struct zk_conf_server *s = &c->servers[i];
		char mine[16];

		snprintf(mine, sizeof mine, "%u", s->id);
		if (strcmp(mine, node_id) == 0) {
			if (s->observer && !observes) {
				snprintf(why, ZK_CONF_WHY, "server.%u (this node) is an observer: start it with --join "
					 "HOST:PORT and --observer true", s->id);
				return E_BAD;
			}
			self = true;
			observer = s->observer;
			*ret_port = c->listen_all ? s->peer_port : 0;
			take_client_port(c, s);
		}
		if (s->observer)
			continue;
		int n = snprintf(voters + at, voters_cap - at, strchr(s->host, ':') ? "%s%u@[%s]:%u" : "%s%u@%s:%u",
				 at > 0 ? "," : "", s->id, s->host, s->peer_port);

		if (n < 0 || (size_t)n >= voters_cap - at) {
			snprintf(why, ZK_CONF_WHY, "the ensemble is too large");
			return E_BAD;
		}
		at += (size_t)n;
	}
	if (observer)
		voters[0] = 0;			/* it joins them */
	if (!self)
		snprintf(why, ZK_CONF_WHY, "%.300s contains the id %.10s, but there is no such server", path, node_id);
	return self ? OK : E_BAD;
}

void zk_main_preflight(const struct zk_main *m, struct preflight *p)
{
	const struct zk_conf *c = &m->conf;

	if (c->listen[0])
		preflight_listener(p, c->from_zoo ? "clientPort[Address]" : "zookeeper-listen", c->listen);
	if (c->admin[0])
		preflight_listener(p, c->from_zoo ? "admin.server{Port,Address}" : "zookeeper-admin", c->admin);
	if (!c->secure[0])
		return;
	preflight_listener(p, c->from_zoo ? "secureClientPort[Address]" : "zookeeper-tls-listen", c->secure);
	preflight_tls(p, c->from_zoo ? "ssl.keyStore.* and ssl.trustStore.*" : "zookeeper-tls-*", c->cert, c->key,
		      c->key_password, c->ca[0] ? c->ca : NULL);
}

void zk_main_warn(const struct zk_main *m, void (*on_warning)(void *ctx, const char *msg))
{
	preflight_secret(on_warning, m->conf.key, "the private key of the ZooKeeper port");
	preflight_secret(on_warning, m->conf.key_password_file, "a password");
	preflight_secret(on_warning, m->conf.users_file, "the passwords of ZooKeeper's users");
}

int zk_main_listen(struct zk_main *m, char *why)
{
	if (m->conf.listen[0]) {
		m->fd = net_os_listen(m->conf.listen, why, ZK_CONF_WHY);
		if (m->fd < 0)
			return m->fd;
	}
	if (m->conf.secure[0]) {
		enum tls_client_auth auth = strcmp(m->conf.client_auth, "need") == 0 ? TLS_CLIENT_NEED
			: strcmp(m->conf.client_auth, "want") == 0 ? TLS_CLIENT_WANT : TLS_CLIENT_NONE;
		int err = tls_os_new_encrypted(m->conf.cert, m->conf.key, m->conf.key_password,
					       m->conf.ca[0] ? m->conf.ca : NULL, auth, &m->tls, why, ZK_CONF_WHY);

		if (err)
			return err;
		m->secure_fd = net_os_listen(m->conf.secure, why, ZK_CONF_WHY);
		if (m->secure_fd < 0)
			return m->secure_fd;
	}
	return OK;
}

static uint64_t folder_bytes(const char *path)
{
	DIR *d = opendir(path);
	uint64_t sum = 0;
	struct dirent *e;
	struct stat st;

	while (d && (e = readdir(d)))
		if (fstatat(dirfd(d), e->d_name, &st, 0) == 0 && S_ISREG(st.st_mode))
			sum += (uint64_t)st.st_size;
	if (d)
		closedir(d);
	return sum;
}

/* Of the newest snapshot, if there is one: its zxid in hex, or when it was written. */
static void snapshot_info(struct zk_main *m, bool time, char *ret, size_t cap)
{
	struct rlog *l = &m->node->log;
	struct rlog_image what;
	struct stat st;
	int file;

	if (rlog_snapshot_file(l, &file, &what) != OK)
		return;
	if (!time)
		snprintf(ret, cap, "%llx", (unsigned long long)what.zxid);
	else if (fstat(file, &st) == 0)
		snprintf(ret, cap, "%lld", (long long)st.st_mtime);
	l->disk->calls->close(l->disk, file);
}

static uint64_t open_files(void)
{
	DIR *d = opendir("/proc/self/fd");
	uint64_t n = 0;

	while (d && readdir(d))
		n++;
	if (d)
		closedir(d);
	return n > 3 ? n - 3 : 0;		/* ".", "..", and the folder itself */
}

/* What is asked for by a name of ZooKeeper's; an unknown one leaves ret as it is. */
static void system_info(void *user, const char *what, char *ret, size_t cap)
{
	struct zk_main *m = user;
	struct utsname u = { 0 };
	struct rlimit rl = { 0 };
	const char *home = getenv("HOME"), *name = getenv("USER");

	uname(&u);
	if (strcmp(what, "data.bytes") == 0) {
		snprintf(ret, cap, "%llu", (unsigned long long)folder_bytes(m->data_dir));
	} else if (strncmp(what, "snapshot.", 9) == 0) {
		snapshot_info(m, strcmp(what, "snapshot.time") == 0, ret, cap);
	} else if (strcmp(what, "host.name") == 0) {
		snprintf(ret, cap, "%s", u.nodename);
	} else if (strcmp(what, "os.name") == 0) {
		snprintf(ret, cap, "%s", u.sysname);
	} else if (strcmp(what, "os.arch") == 0) {
		snprintf(ret, cap, "%s", strcmp(u.machine, "x86_64") == 0 ? "amd64" : u.machine);
	} else if (strcmp(what, "os.version") == 0) {
		snprintf(ret, cap, "%s", u.release);
	} else if (strcmp(what, "user.name") == 0) {
		snprintf(ret, cap, "%s", name ? name : "?");
	} else if (strcmp(what, "user.home") == 0) {
		snprintf(ret, cap, "%s", home ? home : "?");
	} else if (strcmp(what, "user.dir") == 0) {
		if (!getcwd(ret, cap))
			snprintf(ret, cap, "?");
	} else if (strncmp(what, "os.memory.", 10) == 0) {
		uint64_t pages = (uint64_t)sysconf(strcmp(what, "os.memory.free") == 0 ?
						   _SC_AVPHYS_PAGES : _SC_PHYS_PAGES);

		snprintf(ret, cap, "%lluMB", (unsigned long long)(pages * (uint64_t)sysconf(_SC_PAGESIZE) >> 20));
	} else if (strcmp(what, "max_file_descriptor_count") == 0) {
		getrlimit(RLIMIT_NOFILE, &rl);
		snprintf(ret, cap, "%llu", (unsigned long long)rl.rlim_cur);
	} else if (strcmp(what, "open_file_descriptor_count") == 0) {
		snprintf(ret, cap, "%llu", (unsigned long long)open_files());
	}
}

static void on_log(void *user, const char *msg, const char *detail)
{
	(void)user;
	log_os("zookeeper", LOG_OS_INFO, msg, detail, NULL);
}

/* WHY: brokers and the other nodes would find no descriptor left. A new one is the smallest that is free. */
static void take(struct zk_main *m, struct net *net, bool secure, int fd)
{
	uint64_t now = clock_os()->mono_us(clock_os());
	struct rlimit rl = { 0 };

	getrlimit(RLIMIT_NOFILE, &rl);
	if ((rlim_t)fd < rl.rlim_cur - rl.rlim_cur / 8) {
		zk_accept(m->zk, net, secure, fd);
		return;
	}
	close(fd);
	if (m->refused_told_us != 0 && now - m->refused_told_us < TELL_US)
		return;
	m->refused_told_us = now;
	on_log(m, "clients are refused: the remaining file descriptors are reserved for brokers and nodes", NULL);
}

static void on_accept(void *ctx, int fd)
{
	struct zk_main *m = ctx;

	take(m, m->net, false, fd);
}

static void on_accept_secure(void *ctx, int fd)
{
	struct zk_main *m = ctx;

	take(m, m->secure_net, true, fd);
}

static const char *on_admin(void *ctx, const char *name, struct buf *page)
{
	return zk_admin(((struct zk_main *)ctx)->zk, name, page);
}

int zk_main_serve(struct zk_main *m, struct loop_os *loop, struct node *node, const char *data_dir,
		  uint32_t server_id, char *why)
{
	struct zk_config conf;

	if (m->fd < 0 && m->secure_fd < 0)
		return OK;
	zk_conf_fill(&m->conf, &conf);
	snprintf(m->data_dir, sizeof m->data_dir, "%s", data_dir);
	conf.data_dir = m->data_dir;
	conf.server_id = server_id;
	conf.hash = hash_os;
	conf.random = os_random;
	os_random(&conf.hash_key, sizeof conf.hash_key);
	conf.on_log = on_log;
	conf.system_info = system_info;
	conf.user = m;
	m->node = node;
	m->net = net_os_new(loop, FRAMES_MAX);
	net_os_unread_max(m->net, UNREAD_MAX);
	m->zk = zk_new(node, loop_os_port(loop), clock_os(), &conf);
	if (m->fd >= 0)
		net_os_accept(loop, m->fd, on_accept, m);
	if (m->conf.admin[0] &&
	    http_page_serve_under(loop, m->conf.admin, "/commands", on_admin, m, why, ZK_CONF_WHY) < 0)
		return E_BAD;
	if (m->secure_fd >= 0) {
		m->secure_net = net_os_new(loop, FRAMES_MAX);
		net_os_unread_max(m->secure_net, UNREAD_MAX);
		net_os_tls(m->secure_net, m->tls, "zookeeper");
		net_os_accept(loop, m->secure_fd, on_accept_secure, m);
	}
	return OK;
}

void zk_main_reload(struct zk_main *m)
{
	if (m->tls)
		tls_os_reload(m->tls, "zookeeper");
}

void zk_main_drain(struct zk_main *m)
{
	if (m->zk)
		zk_drain(m->zk);
}

const struct zk *zk_main_front(const struct zk_main *m)
{
	return m->zk;
}

void zk_main_choose_directory(const struct zk_conf *z, char *ret, size_t cap)
{
	snprintf(ret, cap, "%.380s/moldau", z->data_dir);
	if (z->data_log_dir[0] && access(ret, F_OK) != 0 && errno == ENOENT)
		snprintf(ret, cap, "%.380s/moldau", z->data_log_dir);
}
