/*
 * dev.c - `moldau dev`: a cluster on loopback in the foreground, kept up until a signal.
 *
 * This file is the command: options, the data directory, ports and the daemons' command lines. dev_launcher.c runs
 * the daemons. Broker i listens on 127.0.0.i. The command prints "ready" once each broker's Metadata response lists
 * all brokers (without brokers: once the quorum has a leader). It keeps no data of its own but DIR/quorum.port, the
 * quorum's ports, and the markers of tools/container; a file in the first broker's run directory tells its /metrics
 * how often quorum nodes were restarted.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

#include "auth/settings.h"
#include "base/conf.h"
#include "base/conf_registry.h"
#include "base/memory_budget.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "os/limit_os.h"
#include "tools/command.h"
#include "dev_auth.h"
#include "dev_control.h"
#include "dev_launcher.h"
#include "dev_probe.h"
#include "dev_registry.h"
#include "dev_startup.h"
#include "os/cpu_os.h"
#include "os/crypto/keystore_os.h"
#include "os/crypto/tls_os.h"
#include "os/net/listen_os.h"
#include "os/shm_os.h"
#include "tools/container/container.h"
#include "tools/container/properties_file.h"
#include "tools/local_broker.h"

#define TEXT_MAX (PATH_MAX + 64)
#define QUORUM_MAX 5
#define BROKERS_MAX 16
#define WORKERS_MAX 48
#define ZONES 3
#define KAFKA_PORT 9092
#define QUORUM_PORT 9093	/* where `moldau quorum` looks when it is not told */
#define LISTENERS "%sPLAINTEXT://127.0.0.%d:%d"
#define FIRST_HOST "127.0.0.1:"	/* in a setting, this stands for each broker's own address */

struct dev {
	struct dev_launcher *launcher;
	int nodes;			/* of the quorum */
	int brokers;			/* 0: --no-broker */
	bool brokers_given;		/* --brokers: they get zones, and frozen ones are restarted */
	char dir[PATH_MAX], run_dir[TEXT_MAX];	/* run_dir: of the first broker */
	int workers;			/* 0: one a core */
	int port, zookeeper_port;	/* zookeeper_port: of the first node; 0: none */
	int metrics_port;		/* of all brokers, for the console; 0: none */
	struct dev_control control;
	struct dev_registry registry;
	int ports[2 * QUORUM_MAX];	/* of the quorum: for clients, then for its nodes among each other */
	char quorum_addresses[CONTAINER_LIST_BYTES];	/* for clients */
	unsigned quorum_restarts;
	struct container variables;
	char variables_path[TEXT_MAX + 32];		/* the settings from Kafka's variables, for the broker */
	struct dev_startup_options startup_options;	/* broker_port 0: the probe on --port is enough */
	struct dev_startup *startup;
	bool is_in_container;				/* --container */
	bool has_auth;					/* --auth */
	struct properties offer;			/* for the commands in the container */
};

/* ---- folders, ports, command lines ---------------------------------------------------------- */

static bool die(const char *what, const char *detail, const char *hint)
{
	cli_error(what, detail, hint);
	return false;
}

/* Did the user give this port to something else? */
static bool named(const struct dev *d, const struct cli *c, int port)
{
	char text[16];
	const char *set;
	bool found = port == d->port || port == d->control.port || port == d->registry.port ||
		(d->zookeeper_port && port >= d->zookeeper_port && port < d->zookeeper_port + d->nodes);

	snprintf(text, sizeof text, ":%d", port);
	for (int i = 0; (set = cli_values(c, "set", i)) != NULL; i++)
		found |= strstr(set, text) != NULL;
	for (uint32_t i = 0; i < d->variables.kafka.settings.n; i++)
		found |= strstr(d->variables.kafka.settings.v[i].value, text) != NULL;
	return found;
}

/* The quorum's ports of the last run when they are free, else any free ones; remembered for the next. */
static bool choose_quorum_ports(struct dev *d, const struct cli *c)
{
	int old[2 * QUORUM_MAX] = { 0 }, n = 0, want = d->nodes == 1 ? 1 : 2 * d->nodes;
	char path[TEXT_MAX];
	FILE *f;

	snprintf(path, sizeof path, "%s/quorum.port", d->dir);
	f = fopen(path, "re");
	bool unreadable = f == NULL && errno != ENOENT;

	if (f != NULL) {
		while (n < 2 * QUORUM_MAX && fscanf(f, "%d", &old[n]) == 1)
			n++;
		unreadable = ferror(f) != 0;
		fclose(f);
	}
	if (unreadable)
		return die("cannot read a file", path, strerror(errno));
	if (n > 0 && n != want) {
		char text[64];

		snprintf(text, sizeof text, "its quorum has %d node%s", n == 1 ? 1 : n / 2, n == 1 ? "" : "s");
		return die("the directory's cluster has another quorum size", text,
			   "give that number with --quorum, or choose another --dir");
	}
	for (int i = 0; i < want; i++) {
		/* addresses of members are in their log: with several nodes they stay */
		if (old[i] > 0 && old[i] <= 65535 &&
		    (want > 1 || (!named(d, c, old[i]) && dev_probe_port_free(1, old[i], &d->ports[i])))) {
			d->ports[i] = old[i];
			continue;
		}
		/* A cluster at the port of Kafka has its quorum where our commands look for it. */
		if (i == 0 && d->port == KAFKA_PORT && d->brokers > 0 && !named(d, c, QUORUM_PORT) &&
		    dev_probe_port_free(1, QUORUM_PORT, &d->ports[0]))
			continue;
		bool taken;

		do {
			if (!dev_probe_port_free(1, 0, &d->ports[i]))
				return die("cannot find a free port for the quorum", strerror(errno), NULL);
			taken = named(d, c, d->ports[i]);
			for (int k = 0; k < i; k++)
				taken |= d->ports[k] == d->ports[i];
		} while (taken);
	}
	f = fopen(path, "we");
	if (f == NULL)
		return die("cannot write to the directory", path, strerror(errno));
	for (int i = 0; i < want; i++)
		fprintf(f, "%d\n", d->ports[i]);
	fclose(f);
	return true;
}

/* Short (a socket's path has 107 bytes) and on tmpfs where there is one: named after the folder. */
static void choose_run_dir(struct dev *d)
{
	uint64_t h = UINT64_C(1469598103934665603);

	for (const char *p = d->dir; *p; p++)
		h = (h ^ (uint8_t)*p) * UINT64_C(1099511628211);
	if (access("/dev/shm", W_OK) == 0)
		snprintf(d->run_dir, sizeof d->run_dir, "/dev/shm/moldau-%u-%08x", (unsigned)getuid(),
			 (unsigned)(h ^ h >> 32));
	else
		snprintf(d->run_dir, sizeof d->run_dir, "%s/run", d->dir);
}

static const char *broker_run_dir(const struct dev *d, int id, char *ret, size_t cap)
{
	if (id == 1)
		return d->run_dir;
	snprintf(ret, cap, "%s-%d", d->run_dir, id);
	return ret;
}

static bool make_run_dirs(const struct dev *d)
{
	char storage[TEXT_MAX + 16];

	for (int id = 1; id == 1 || id <= d->brokers; id++) {
		const char *path = broker_run_dir(d, id, storage, sizeof storage);
		int err = shm_mkdir_own(path);

		if (err == E_FOREIGN)
			return die("the run directory is not safe", path,
				   "it must be a directory that you own and that nobody else can write to; "
				   "remove it, or choose another --dir");
		if (err != OK)
			return die("cannot create the run directory", path, strerror(errno));
	}
	return true;
}

/* A directory that still holds the partition table of a killed broker stays for the next start. */
static void remove_run_dirs(const struct dev *d)
{
	char storage[TEXT_MAX + 32];

	snprintf(storage, sizeof storage, "%s/quorum.restarts", d->run_dir);
	unlink(storage);
	unlink(d->variables_path);
	container_cluster_remove_files(&d->variables.cluster);
	for (int id = 1; id == 1 || id <= d->brokers; id++) {
		const char *path = broker_run_dir(d, id, storage, sizeof storage);

		if (rmdir(path) != 0 && errno != ENOTEMPTY && errno != ENOENT)
			cli_error("cannot remove the run directory", path, strerror(errno));
	}
}

/* DIR/broker-ID, except that a cluster which began with one broker keeps that one in DIR/broker. */
static const char *broker_log_dir(const struct dev *d, int id, char *ret, size_t cap)
{
	snprintf(ret, cap, "%s/broker", d->dir);
	if (id != 1 || (d->brokers > 1 && access(ret, F_OK) != 0))
		snprintf(ret, cap, "%s/broker-%d", d->dir, id);
	return ret;
}

/* Brokers may be added to a directory, but leaving one out would take its replicas offline. */
static bool check_no_broker_left_out(const struct dev *d)
{
	char path[TEXT_MAX], hint[96];

	for (int id = BROKERS_MAX; d->brokers > 0 && id > d->brokers; id--) {
		if (access(broker_log_dir(d, id, path, sizeof path), F_OK) != 0)
			continue;
		snprintf(hint, sizeof hint, "give --brokers %d or more, or another --dir", id);
		return die("the directory holds the data of more brokers", path, hint);
	}
	return true;
}

static bool prepare_dir(struct dev *d, const char *dir)
{
	char path[TEXT_MAX];
	int lock;

	if (shm_mkdir(dir) != OK || realpath(dir, d->dir) == NULL)
		return die("cannot create the directory", dir, strerror(errno));
	snprintf(path, sizeof path, "%s/lock", d->dir);
	lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
	if (lock < 0)
		return die("cannot write to the directory", path, strerror(errno));
	if (flock(lock, LOCK_EX | LOCK_NB) != 0)
		return die("the directory is in use by another moldau dev", d->dir,
			   "choose another --dir");
	choose_run_dir(d);
	snprintf(d->variables_path, sizeof d->variables_path, "%s/variables.properties", d->run_dir);
	return check_no_broker_left_out(d) && make_run_dirs(d) &&
	       container_save(&d->variables, d->dir, d->variables_path) &&
	       container_cluster_prepare(&d->variables.cluster, d->run_dir);
}

static bool quorum_lines(struct dev *d)
{
	char voters[QUORUM_MAX * 32] = "";

	for (int i = 0, at = 0; i < d->nodes; i++)
		at += snprintf(voters + at, sizeof voters - (size_t)at, "%s%d@127.0.0.1:%d", i ? "," : "", i + 1,
			       d->ports[d->nodes + i]);
	for (int i = 0; i < d->nodes; i++) {
		struct dev_process *q = dev_launcher_add(d->launcher, DEV_QUORUM, i + 1);

		if (!q)
			return false;
		dev_process_arg(q, "--node-id");
		dev_process_arg(q, "%d", d->nodes == 1 ? (int)container_cluster_single_node_id(d->dir, 1) : i + 1);
		dev_process_arg(q, "--data-dir");
		if (d->nodes == 1)
			dev_process_arg(q, "%s/quorum", d->dir);
		else
			dev_process_arg(q, "%s/quorum-%d", d->dir, i + 1);
		dev_process_arg(q, "--listen");
		dev_process_arg(q, "127.0.0.1:%d", d->ports[i]);
		if (d->variables.kafka.cluster_id[0]) {
			dev_process_arg(q, "--cluster-id");
			dev_process_arg(q, "%s", d->variables.kafka.cluster_id);
		}
		if (d->nodes > 1) {
			dev_process_arg(q, "--voters");
			dev_process_arg(q, "%s", voters);
		}
		if (d->zookeeper_port) {
			dev_process_arg(q, "--zookeeper-listen");
			dev_process_arg(q, "127.0.0.1:%d", d->zookeeper_port + i);
			dev_process_arg(q, "--zookeeper-words");
			dev_process_arg(q, "*");
		}
	}
	return true;
}

/* The addresses "127.0.0.1:P,..." of n ports, the first at `first`, or of v when it is given. */
static const char *addresses(const int *v, int first, int n, char *ret, size_t cap)
{
	for (int i = 0, at = 0; i < n; i++)
		at += snprintf(ret + at, cap - (size_t)at, "%s127.0.0.1:%d", i ? "," : "", v ? v[i] : first + i);
	return ret;
}

static bool add_shared_node(struct dev *d)
{
	struct properties options = { 0 };
	int32_t id = container_cluster_describe_node(&d->variables.cluster, d->variables.kafka.cluster_id, &options);
	struct dev_process *node = dev_launcher_add(d->launcher, DEV_QUORUM, id);

	for (uint32_t i = 0; node && i < options.n; i++) {
		dev_process_arg(node, "%s", options.v[i].name);
		dev_process_arg(node, "%s", options.v[i].value);
	}
	properties_release(&options);
	return node != NULL;
}

static bool add_quorum(struct dev *d)
{
	const struct container_cluster *cluster = &d->variables.cluster;

	if (!cluster->is_shared) {
		addresses(d->ports, 0, d->nodes, d->quorum_addresses, sizeof d->quorum_addresses);
		return quorum_lines(d);
	}
	memcpy(d->quorum_addresses, cluster->addresses, sizeof d->quorum_addresses);
	return !cluster->runs_quorum || add_shared_node(d);
}

/* Does a socket that is bound there take what comes to 127.0.0.1? */
static bool covers_loopback(struct str host)
{
	char at[300];
	struct sockaddr_storage a;
	socklen_t len;

	snprintf(at, sizeof at, "%.*s:0", (int)host.len, host.p);
	if (net_os_resolve(at, RESOLVE_HERE, &a, &len) != OK)
		return false;
	if (a.ss_family == AF_INET6)
		return IN6_IS_ADDR_UNSPECIFIED(&((struct sockaddr_in6 *)&a)->sin6_addr);
	uint32_t ip = ntohl(((struct sockaddr_in *)&a)->sin_addr.s_addr);

	return ip == INADDR_ANY || ip == INADDR_LOOPBACK;
}

/* Where we ask whether the broker answers, and what we tell the user, must be one of its listeners. */
static bool check_listeners(const struct conf *conf, int port)
{
	struct conf_listener v[CONF_LISTENERS_MAX];
	char why[CONF_ERR_BYTES];
	int n = conf_listeners(conf, v, why);

	for (int i = 0; i < n; i++)
		if (v[i].port == port && covers_loopback(v[i].host))
			return true;
	snprintf(why, sizeof why, "one listener must be 127.0.0.1:%d, or all addresses at that port", port);
	return die("the listeners do not match --port", why, "set --port to the port in the listeners setting");
}

/* The listeners of Kafka's variables replace --port. The last one, which is ours, always serves 127.0.0.1. */
static int choose_port(const struct conf *conf)
{
	struct conf_listener v[CONF_LISTENERS_MAX];
	char why[CONF_ERR_BYTES];
	int n = conf_listeners(conf, v, why), port = 0;

	for (int i = 0; i < n; i++)
		if ((port == 0 || v[i].port == KAFKA_PORT) && covers_loopback(v[i].host))
			port = v[i].port;
	return port;
}

/* The other brokers must reach the inter-broker listener, so it is the user's own, and may have any address and TLS. */
static bool plan_shared_startup(struct dev *d, const struct conf *conf, const struct security_settings *security)
{
	struct dev_startup_options *startup = &d->startup_options;
	struct tls_settings tls_settings = security->listeners[security->inter_broker].tls_settings;
	struct conf_listener v[CONF_LISTENERS_MAX];
	char why[CONF_ERR_BYTES];
	struct tls_os *tls = NULL;

	conf_listeners(conf, v, why);
	const struct conf_listener *listener = &v[security->inter_broker];

	if (listener->port == 0)
		return die("the inter-broker listener has no port", NULL, "Give it one in KAFKA_LISTENERS.");
	startup->broker_id = conf_node_id(conf);
	startup->broker_port = listener->port;
	if (!covers_loopback(listener->host))
		snprintf(startup->broker_host, sizeof startup->broker_host, "%.*s", (int)listener->host.len,
			 listener->host.p);
	d->port = choose_port(conf);
	if (!security->listeners[security->inter_broker].tls)
		return true;
	tls_settings.verify_host = false;	/* the connection does not leave this container */
	if (keystore_os_load(&tls_settings, false, &tls, why, sizeof why) != OK)
		return die("the key stores of the inter-broker listener cannot be used", why, NULL);
	startup->broker_tls = tls_os_port(tls);
	return true;
}

/* Where Kafka's variables have topics or listeners, dev_startup.c takes the place of the probe. */
static bool plan_startup(struct dev *d, const struct conf *conf, const struct security_settings *security)
{
	const struct kafka_variables *kafka = &d->variables.kafka;
	struct conf_listener v[CONF_LISTENERS_MAX];
	char why[CONF_ERR_BYTES];
	bool is_needed = kafka->has_listeners || kafka->topics_n > 0;

	d->startup_options = (struct dev_startup_options){
		.quorum_addresses = d->quorum_addresses,
		.broker_host = "127.0.0.1",
		.broker_id = -1,
		.is_secured = security->secured,
		.topics = kafka->topics,
		.topics_n = kafka->topics_n,
	};
	if (d->variables.cluster.is_shared)
		return d->brokers == 0 || plan_shared_startup(d, conf, security);
	if (d->has_auth) {		/* the probe cannot log in */
		d->startup_options.broker_port = d->port;
		d->startup_options.brokers_n = d->brokers;
		return true;
	}
	if (!is_needed && !(d->is_in_container && d->brokers == 1))
		return true;
	conf_listeners(conf, v, why);
	const struct conf_listener *listener = &v[security->inter_broker];
	bool is_usable = !security->listeners[security->inter_broker].tls && listener->port != 0 &&
			 covers_loopback(listener->host);

	if (!is_usable && !is_needed)
		return true;
	if (!is_usable)
		return die("the topics of KAFKA_CREATE_TOPICS cannot be created",
			   "that needs an inter-broker listener without TLS on 127.0.0.1",
			   "Change inter.broker.listener.name, or create the topics with moldau topics create.");
	d->startup_options.broker_port = listener->port;
	if (kafka->has_listeners)
		d->port = choose_port(conf);
	return true;
}

/* With TLS, the command connects as the other brokers do, at the name that is in the certificate. */
static void plan_offer(struct dev *d, const struct conf *conf, const struct security_settings *security)
{
	const struct dev_startup_options *startup = &d->startup_options;
	struct conf_listener v[CONF_LISTENERS_MAX];
	char why[CONF_ERR_BYTES], own_name[HOST_NAME_MAX + 1] = "";

	if (!d->is_in_container || startup->broker_port == 0)
		return;
	if (!startup->broker_tls) {
		local_broker_set_listener(&d->offer, str_of(startup->broker_host), startup->broker_port, NULL);
		return;
	}
	conf_listeners(conf, v, why);
	const struct conf_listener *listener = &v[security->inter_broker];

	(void)gethostname(own_name, sizeof own_name - 1);
	local_broker_set_listener(&d->offer, listener->adv_host.len > 0 ? listener->adv_host : str_of(own_name),
				  listener->adv_port, &security->listeners[security->inter_broker].tls_settings);
}

/* Whether NAME=VALUE sets this name. */
static bool sets(const char *setting, const char *name)
{
	return strncmp(setting, name, strlen(name)) == 0 && setting[strlen(name)] == '=';
}

static bool sets_addresses(const char *setting)
{
	return sets(setting, "listeners") || sets(setting, "advertised.listeners") ||
	       sets(setting, "metrics.listeners") || sets(setting, DEV_REGISTRY_SETTING);
}

/* A --set applies to all brokers, so it must not give them the same identity, directory or address. */
static bool check_shared_setting(const char *setting)
{
	static const char *const unique[] = { "node.id", "broker.id", "log.dirs", "log.dir", "run.dir", "pid.file" };
	const char *value = strchr(setting, '=') + 1;

	for (size_t i = 0; i < sizeof unique / sizeof *unique; i++)
		if (sets(setting, unique[i]))
			return die("this setting cannot be the same for several brokers", setting,
				   "leave it out; moldau dev chooses it for each broker");
	for (const char *p = value; sets_addresses(setting) && *p; p += strspn(p, ",")) {
		size_t len = strcspn(p, ",");

		if (!memmem(p, len, FIRST_HOST, strlen(FIRST_HOST)))
			return die("several brokers cannot share this address", setting,
				   "write the host as 127.0.0.1; broker i then uses 127.0.0.i");
		p += len;
	}
	return true;
}

/* Before anything is made: names and values of --set, as the broker would judge them. */
static bool check_settings(const struct cli *c, struct dev *d)
{
	struct conf *conf = conf_open();
	const char *set;
	char why[CONF_ERR_BYTES] = "", listeners[64];
	bool ok = conf_set(conf, STR("node.id"), STR("1"), why) == OK;

	snprintf(listeners, sizeof listeners, LISTENERS, d->has_auth ? "SASL_" : "", 1, d->port);
	ok = ok && conf_set(conf, STR("listeners"), str_of(listeners), why) == OK;
	for (int i = 0; ok && d->has_auth && dev_auth_settings[i]; i++) {
		struct str value = str_of(dev_auth_settings[i]), name = str_next_field(&value, '=');

		ok = conf_set(conf, name, value, why) == OK;
	}

	if (ok && conf_apply(conf, &d->variables.kafka.settings, why, NULL, NULL) != OK)
		ok = die("a broker setting is invalid", why, NULL);
	for (int i = 0; ok && (set = container_option(&d->variables, c, i)) != NULL; i++) {
		const char *eq = strchr(set, '=');

		if (!eq)
			ok = die("--set takes NAME=VALUE", set, NULL);
		else if (conf_set(conf, (struct str){ set, (int32_t)(eq - set) }, str_of(eq + 1), why) < 0)
			ok = die("a broker setting is invalid", why, "`man moldau-broker.conf` lists the settings.");
		else if (d->brokers > 1)
			ok = check_shared_setting(set);
	}
	struct security_settings security = { 0 };

	if (ok && (conf_check(conf, why) != OK || security_settings_read(conf, &security, why) != OK))
		ok = die("the broker settings are inconsistent", why, NULL);
	ok = ok && plan_startup(d, conf, &security);
	if (ok)
		plan_offer(d, conf, &security);
	security_settings_release(&security);
	ok = ok && (d->brokers == 0 || d->variables.cluster.is_shared || check_listeners(conf, d->port));
	conf_free(conf);
	return ok;
}

/* Passes a --set on to broker `id`, with its own address in place of 127.0.0.1. */
static void add_user_setting(struct dev_process *broker, int id, const char *setting)
{
	char text[TEXT_MAX];
	const char *host;
	size_t at = 0;

	for (bool rewrite = id > 1 && sets_addresses(setting);
	     rewrite && (host = strstr(setting, FIRST_HOST)) != NULL && at + strlen(setting) + 2 < sizeof text;
	     setting = host + strlen(FIRST_HOST))
		at += (size_t)snprintf(text + at, sizeof text - at, "%.*s127.0.0.%d:", (int)(host - setting), setting,
				       id);
	dev_process_arg(broker, "--set");
	dev_process_arg(broker, "%.*s%s", (int)at, text, setting);
}

/* For the console's charts: the port of the user's metrics.listeners, or else a free one. 0: none. */
static int choose_metrics_port(const struct cli *c)
{
	const char *set, *listeners = NULL;
	int port = 0;

	for (int i = 0; (set = cli_values(c, "set", i)) != NULL; i++)
		if (sets(set, "metrics.listeners"))
			listeners = set;
	if (!listeners)
		return dev_probe_port_free(1, 0, &port) ? port : 0;
	return strrchr(listeners, ':') ? (int)strtol(strrchr(listeners, ':') + 1, NULL, 10) : 0;
}

/* A --set would override the file that Kafka's variables are in, so a default that they replace is left out. */
__attribute__((format(printf, 3, 4)))
static void add_default(const struct dev *d, struct dev_process *broker, const char *format, ...)
{
	char setting[2 * TEXT_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(setting, sizeof setting, format, args);
	va_end(args);
	if (container_overrides(&d->variables, setting))
		return;
	dev_process_arg(broker, "--set");
	dev_process_arg(broker, "%s", setting);
}

/* The store of tiered storage is DIR/tier, unless the user names one. */
static void add_store(const struct dev *d, const struct cli *c, struct dev_process *broker)
{
	char root[TEXT_MAX];
	const char *set;
	bool named = container_overrides(&d->variables, "rsm.config.storage.s3.bucket.name=");

	for (int i = 0; (set = cli_values(c, "set", i)) != NULL; i++)
		named |= sets(set, "rsm.config.storage.root") || sets(set, "rsm.config.storage.s3.bucket.name");
	snprintf(root, sizeof root, "%s/tier", d->dir);
	if (!named && !container_cluster_may_tier_locally(&d->variables.cluster))
		return;
	add_default(d, broker, "remote.log.storage.system.enable=true");
	if (named)
		return;
	(void)shm_mkdir(root);		/* the tier process reports it if it is missing */
	add_default(d, broker, "rsm.config.storage.root=%s", root);
}

/* Several brokers on one machine divide its memory among them. */
static uint64_t memory_of_broker(int brokers)
{
	return max(limit_os_memory() / (uint64_t)brokers, MEMORY_BUDGET_MIN);
}

static bool add_broker(struct dev *d, const struct cli *c, int id)
{
	struct dev_process *broker = dev_launcher_add(d->launcher, DEV_BROKER, id);
	const struct container_cluster *cluster = &d->variables.cluster;
	char text[TEXT_MAX + 16];
	const char *set;

	if (!broker)
		return false;
	add_default(d, broker, "node.id=%d", id);
	add_default(d, broker, "group.initial.rebalance.delay.ms=0");	/* as in Kafka's own quickstart */
	/* It is stopped for hours, and expires data as Kafka does. */
	add_default(d, broker, "clock.step.wait.ms=0");
	add_default(d, broker, "listeners=" LISTENERS, d->has_auth ? "SASL_" : "", id, d->port);
	for (int i = 0; d->has_auth && dev_auth_settings[i]; i++)
		add_default(d, broker, "%s", dev_auth_settings[i]);
	add_default(d, broker, "log.dirs=%s", broker_log_dir(d, id, text, sizeof text));
	add_default(d, broker, "run.dir=%s", broker_run_dir(d, id, text, sizeof text));
	add_default(d, broker, "quorum.bootstrap=%s", d->quorum_addresses);
	if (cluster->is_shared)
		add_default(d, broker, "join.new.quorum.enable=false");
	if (cluster->identity[0]) {
		add_default(d, broker, "quorum.tls.certificate=%s", cluster->identity);
		add_default(d, broker, "quorum.tls.key=%s", cluster->identity);
		add_default(d, broker, "quorum.tls.ca=%s", cluster->ca);
	}
	if (cluster->mirror_key[0] && !container_overrides(&d->variables, "mirror.secrets.key="))
		add_default(d, broker, "mirror.secrets.key.file=%s", cluster->mirror_key);
	if (d->workers)
		add_default(d, broker, "workers=%d", d->workers);
	if (d->brokers > 1)
		add_default(d, broker, "memory.bytes=%llu", (unsigned long long)memory_of_broker(d->brokers));
	if (d->brokers_given)
		add_default(d, broker, "broker.rack=zone-%d", id % ZONES);
	if (d->brokers > 1)
		add_default(d, broker, "default.replication.factor=%d", d->brokers < ZONES ? d->brokers : ZONES);
	if (d->metrics_port)
		add_default(d, broker, "metrics.listeners=127.0.0.%d:%d", id, d->metrics_port);
	if (d->registry.port)
		add_default(d, broker, DEV_REGISTRY_SETTING "=http://127.0.0.%d:%d", id, d->registry.port);
	if (d->registry.is_for_gateway)
		add_default(d, broker, DEV_REGISTRY_SETTING "=" CONF_REGISTRY_GATEWAY);
	add_store(d, c, broker);
	if (d->variables.kafka.settings.n > 0) {
		dev_process_arg(broker, "-c");
		dev_process_arg(broker, "%s", d->variables_path);
	}
	for (int i = 0; (set = container_option(&d->variables, c, i)) != NULL; i++)
		add_user_setting(broker, id, set);
	return true;
}

static bool add_brokers(struct dev *d, const struct cli *c)
{
	char storage[QUORUM_MAX][24];
	const char *quorum[QUORUM_MAX];

	for (int id = 1; id <= d->brokers; id++)
		if (!add_broker(d, c, id))
			return false;
	for (int i = 0; i < d->nodes; i++)
		quorum[i] = addresses(&d->ports[i], 0, 1, storage[i], sizeof storage[i]);
	if (d->brokers_given)
		dev_launcher_watch_brokers(d->launcher, quorum, d->nodes);
	return true;
}

/* Several brokers on one machine divide its cores among them. */
static int default_workers(int brokers)
{
	if (brokers <= 1)
		return 0;
	unsigned cpus = (cpu_available() + (unsigned)brokers - 1) / (unsigned)brokers;
	int workers = (int)memory_budget_workers(memory_of_broker(brokers), cpus);

	return workers < WORKERS_MAX ? workers : WORKERS_MAX;
}

/* ---- running ------------------------------------------------------------------------------ */

static void write_quorum_restarts(const struct dev *d)
{
	char path[TEXT_MAX + 32];
	FILE *f;

	snprintf(path, sizeof path, "%s/quorum.restarts", d->run_dir);
	f = fopen(path, "we");
	if (f != NULL) {
		fprintf(f, "%u\n", d->quorum_restarts);
		fclose(f);
	}
}

static void on_quorum_restart(void *user)
{
	struct dev *d = user;

	d->quorum_restarts++;
	write_quorum_restarts(d);
}

static bool is_ready(void *user)
{
	const struct dev *d = user;

	for (int i = 0; !d->startup && d->brokers == 0 && i < d->nodes; i++)
		if (!dev_probe_quorum_has_leader(d->ports[i]))
			return false;
	if (d->startup && !dev_startup_poll(d->startup))
		return false;
	for (int id = 1; !d->startup && id <= d->brokers; id++)
		if (dev_probe_broker_count(id, d->port) < d->brokers)
			return false;
	return d->control.port == 0 || dev_control_is_ready(&d->control);
}

/* For who looks at the screen; by the name that this program was called by. */
static void say_first_steps(const struct dev *d, bool is_offered)
{
	const char *us = program_invocation_name;
	char at[40] = "";

	if (d->port == 0 && !is_offered)
		return;
	if (d->port != KAFKA_PORT && !is_offered && !d->has_auth)
		snprintf(at, sizeof at, " --bootstrap 127.0.0.1:%d", d->port);
	fprintf(stderr, "\n  In another terminal, try:\n");
	if (d->has_auth)
		fprintf(stderr, "    export MOLDAU_COMMAND_CONFIG='%s/" DEV_AUTH_FILE "'\n", d->dir);
	fprintf(stderr, "    %s topics create hello --partitions 3 --if-not-exists%s\n"
		"    echo \"hello, world\" | %s produce hello%s\n"
		"    %s consume hello --from-beginning --count 1%s\n\n", us, at, us, at, us, at);
}

static bool offer_to_local_commands(struct dev *d)
{
	const struct container_cluster *cluster = &d->variables.cluster;

	if (d->offer.n == 0)
		return false;
	if (dev_startup_broker_key(d->startup))
		local_broker_set_login(&d->offer, dev_startup_broker_key(d->startup));
	local_broker_set_quorum(&d->offer, d->quorum_addresses, cluster->identity, cluster->ca);
	return local_broker_offer(dev_launcher_loop(d->launcher), &d->offer);
}

/* Testcontainers, Quarkus and many scripts wait for one of these phrases in a container's log. */
static void say_kafkas_start_messages(const struct dev *d, FILE *stream)
{
	fprintf(stream,
		"moldau: ready, in the words of Kafka's log: Transitioning from RECOVERY to RUNNING; "
		"Kafka Server started; Kafka broker started; [KafkaServer id=%d] started (kafka.server.KafkaServer)\n",
		d->variables.kafka.node_id >= 0 && d->variables.kafka.settings.n > 0 ? d->variables.kafka.node_id : 1);
}

static void print_ready_line(const struct dev *d)
{
	const struct membership *membership = &d->variables.kafka.membership;
	const char *host = "127.0.0.1";
	int port = d->zookeeper_port ? d->zookeeper_port : d->ports[0];

	if (d->brokers > 0 && d->port == 0) {
		host = d->startup_options.broker_host;
		port = d->startup_options.broker_port;
	} else if (d->brokers > 0) {
		port = d->port;
	} else if (membership->kind == MEMBERSHIP_ZOOKEEPER_SERVER) {
		port = membership->zookeeper.client_port;
	} else if (membership->kind == MEMBERSHIP_KRAFT) {
		port = membership->nodes[membership->self].port;
	}
	printf("ready %s:%d\n", host, port);
}

static void say_ready(void *user)
{
	struct dev *d = user;
	char text[QUORUM_MAX * 24];

	if (d->has_auth && !dev_auth_write_file(d->dir, d->port, dev_startup_broker_key(d->startup))) {
		struct loop *loop = loop_os_port(dev_launcher_loop(d->launcher));

		loop->calls->stop(loop, CLI_FAILED);
		return;
	}
	if (d->brokers > 0)
		say_first_steps(d, offer_to_local_commands(d));
	/* The image's health check looks for this descriptor. Unlike a file, it cannot outlive this process. */
	(void)memfd_create("moldau-ready", MFD_CLOEXEC);
	if (d->brokers > 0 && d->is_in_container)
		say_kafkas_start_messages(d, stderr);
	if (d->control.port)
		dev_control_print_next_steps(&d->control, d->dir);

	print_ready_line(d);
	printf("quorum %s\n", d->quorum_addresses);
	if (d->zookeeper_port)
		printf("zookeeper %s\n", addresses(NULL, d->zookeeper_port, d->nodes, text, sizeof text));
	for (int id = 1; d->brokers_given && id <= d->brokers; id++)
		printf("%s127.0.0.%d:%d%s", id == 1 ? "brokers " : ",", id, d->port, id == d->brokers ? "\n" : "");
	if (d->control.port)
		printf("control %s\n", d->control.url);
	if (d->registry.url[0])
		printf("registry %s\n", d->registry.url);
	if (d->brokers > 0 && d->is_in_container)
		say_kafkas_start_messages(d, stdout);	/* Testcontainers for Rust reads only this stream */
	fflush(stdout);
}

static bool check_port_free(int host, int port, const char *hint)
{
	char text[32];
	int bound;

	if (dev_probe_port_free(host, port, &bound))
		return true;
	if (host == 1)
		snprintf(text, sizeof text, "%d", port);
	else
		snprintf(text, sizeof text, "127.0.0.%d:%d", host, port);
	return die("the port is in use", text, hint);
}

/* The ports that users named. */
static bool ports_free(const struct dev *d)
{
	for (int i = 0; d->zookeeper_port && i < d->nodes; i++)
		if (!check_port_free(1, d->zookeeper_port + i, "choose another --zookeeper-port"))
			return false;
	for (int id = 1; d->port > 0 && id <= d->brokers; id++)
		if (!check_port_free(id, d->port, "choose another --port"))
			return false;
	for (int id = 1; d->registry.port && id <= d->brokers; id++)
		if (!check_port_free(id, d->registry.port, "choose another --registry-port"))
			return false;
	return d->control.port == 0 || check_port_free(1, d->control.port, "choose another --control-port");
}

/*
 * Like the quorum, the registry takes its well-known port only beside Kafka's, so that clusters which start together
 * do not race for it. A container opens a port only by a variable, since its loopback is of no use to others.
 */
static int choose_registry(struct dev *d, const struct cli *c)
{
	const struct property *variable = properties_find(&d->variables.kafka.settings, DEV_REGISTRY_SETTING);
	const char *set, *listeners = variable ? variable->value : NULL;
	bool is_default_on = d->port == KAFKA_PORT && !cli_has(c, "kafka-variables") && !named(d, c, DEV_REGISTRY_PORT);

	for (int i = 0; (set = container_option(&d->variables, c, i)) != NULL; i++)
		if (sets(set, DEV_REGISTRY_SETTING))
			listeners = strchr(set, '=') + 1;
	return dev_registry_choose(&d->registry, c, listeners, d->brokers, is_default_on);
}

static bool begin_startup(struct dev *d)
{
	const struct container_cluster *cluster = &d->variables.cluster;

	if (!container_cluster_load_tls(cluster, &d->startup_options.quorum_tls))
		return false;
	if (cluster->runs_quorum) {
		d->startup_options.own_quorum_node = cluster->own_node;
		d->startup_options.is_only_node = cluster->membership->nodes_n == 1;
	} else if (!cluster->is_shared && d->nodes == 1) {
		d->startup_options.own_quorum_node = d->quorum_addresses;
		d->startup_options.is_only_node = true;
	}
	if (d->startup_options.broker_port || cluster->is_shared)
		d->startup = dev_startup_new(d->launcher, &d->startup_options);
	return true;
}

/* options: moldau-dev.1 */
static const struct cli_option options[] = {
	{ "dir", true, "DIR", "where data is kept (default ./moldau-data)" },
	{ "port", true, "PORT", "Kafka port on 127.0.0.1 (default 9092)" },
	{ "brokers", true, "N", "brokers, 1 (default) to 16; broker i listens on 127.0.0.i" },
	{ "workers", true, "N", "worker processes of each broker (default: cores / brokers)" },
	{ "set", true, "NAME=VALUE", "a setting of all brokers; may be given several times" },
	{ "auth", true, "scram", "require logins and enforce ACLs; commands log in with DIR/" DEV_AUTH_FILE },
	{ "kafka-variables", false, NULL,
	  "read the environment variables of Kafka's images; a later --set overrides them" },
	{ "kafka-properties", true, "FILE",
	  "Kafka's server.properties, which overrides the variables; may be repeated" },
	{ "container", false, NULL,
	  "make local commands use this broker by default, and log Kafka's startup messages" },
	{ "quorum", true, "N", "nodes of the quorum: 1 (default), 3 or 5" },
	{ "no-broker", false, NULL, "run only the quorum" },
	{ "zookeeper-port", true, "PORT", "port for ZooKeeper clients; each further node uses the next port" },
	{ "registry-port", true, "PORT",
	  "schema registry port (default 8081 if --port is 9092); 0: any free port; none: no registry" },
	{ "control-port", true, "PORT", "also run the control plane, with Amazon MSK's API; 0: any free port" },
	{ "control-listen", true, "HOST", "listen address of the control plane's API and console (default 127.0.0.1)" },
	{ "control-tls-certificate", true, "FILE", "certificate chain for the API and console, in PEM" },
	{ "control-tls-key", true, "FILE", "private key of that certificate, in PEM" },
	{ "allow-http", false, NULL, "allow the API and console on a non-loopback address without TLS" },
	{ "advertised-host", true, "NAME", "the host name that managed clusters advertise to clients" },
	{ "port-range", true, "FIRST-LAST", "client ports for managed clusters, opened on all addresses" },
	{ "advertised-ports", true, "PORT,...", "the ports to advertise for that range, behind a port mapping" },
	{ "access-key-file", true, "FILE",
	  "file with the root access key as ID:SECRET (default $MOLDAU_ACCESS_KEY, or random)" },
	{ "region", true, "NAME", "the region in ARNs (default us-east-1)" },
	{ "separate-regions", false, NULL, "each region has its own clusters, configurations and secrets" },
	{ "account-id", true, "DIGITS", "the account in ARNs (default 000000000000)" },
	{ "aws-only-options", true, "refuse|store",
	  "what to do with AWS-only options, such as KMS keys and log delivery (default refuse)" },
	{ "strict", false, NULL, "refuse what Amazon MSK refuses" },
	{ "channel-defaults", true, "FILE", "the default S3 endpoint and catalog for channels" },
	{ "tiered-storage", true, "FILE",
	  "object store settings for managed TIERED clusters (default: a local directory)" },
	{ "help", false, NULL, "this text" },
	{ NULL, false, NULL, NULL },
};

static int run_dev_command(const struct cli *c)
{
	static struct dev d;		/* the launcher lives until the process exits */
	const struct dev_launcher_hooks hooks = {
		.is_ready = is_ready, .on_ready = say_ready, .on_quorum_restart = on_quorum_restart, .user = &d,
	};
	int status = CLI_FAILED;

	if (c->n_args > 0) {
		cli_error("moldau dev takes no arguments", c->args[0], "See moldau dev --help.");
		return CLI_USAGE;
	}
	if (!dev_auth_check_options(c) || !container_properties_export(c))
		return CLI_USAGE;
	const char *dir = d.variables.dir;

	d.is_in_container = cli_has(c, "container");
	d.has_auth = cli_has(c, "auth");
	d.port = (int)cli_number(c, "port", KAFKA_PORT, 1, 65535);
	d.nodes = (int)cli_number(c, "quorum", 1, 1, QUORUM_MAX);
	d.brokers_given = cli_has(c, "brokers");
	d.brokers = cli_has(c, "no-broker") ? 0 : (int)cli_number(c, "brokers", 1, 1, BROKERS_MAX);
	d.zookeeper_port = (int)cli_number(c, "zookeeper-port", 0, 1, 65535 - QUORUM_MAX);
	int control_status = dev_control_configure(&d.control, c);

	if (control_status != CLI_OK)
		return control_status;
	if (d.nodes % 2 == 0) {
		cli_error("--quorum must be 1, 3 or 5",
			  "an even number survives no more failures than the odd one below it", NULL);
		return CLI_USAGE;
	}
	if (d.brokers_given && d.brokers == 0) {
		cli_error("--brokers and --no-broker contradict each other", NULL, "Give only one of them.");
		return CLI_USAGE;
	}
	d.workers = (int)cli_number(c, "workers", default_workers(d.brokers), 1, WORKERS_MAX);
	if (!container_load(&d.variables, c, d.brokers))
		return CLI_USAGE;
	if (d.variables.cluster.is_shared && !d.variables.kafka.membership.has_broker)
		d.brokers = 0;
	if (!check_settings(c, &d))
		return CLI_USAGE;
	int registry_status = choose_registry(&d, c);

	if (registry_status != CLI_OK)
		return registry_status;
	d.metrics_port = d.control.port ? choose_metrics_port(c) : 0;
	/* No folder is made for a port that is in use; of one that is there prepare_dir() tells who has it. */
	if ((access(dir, F_OK) != 0 && !ports_free(&d)) || !prepare_dir(&d, dir))
		return CLI_FAILED;
	const struct dev_brokers brokers = { d.brokers, d.port, d.metrics_port, d.registry.url };

	d.launcher = dev_launcher_new(&hooks);
	if (ports_free(&d) && choose_quorum_ports(&d, c) && add_quorum(&d) && add_brokers(&d, c) &&
	    (d.control.port == 0 || dev_control_add(&d.control, d.launcher, d.dir,
						    &brokers))) {
		write_quorum_restarts(&d);
		if (begin_startup(&d))
			status = dev_launcher_run(d.launcher);
	}
	remove_run_dirs(&d);
	return d.variables.cluster.has_lost_claim ? CLI_USAGE : status;
}

const struct cli_command cmd_dev = {
	.name = "dev",
	.summary = "run a local cluster (quorum and brokers) in the foreground",
	.args = "",
	.options = options,
	.examples = "  moldau dev --brokers 3 --quorum 3\n"
		    "  moldau dev --dir data --port 9092 --set metrics.listeners=127.0.0.1:9100\n",
	.run = run_dev_command,
};
