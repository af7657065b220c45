/* cluster.c - see cluster.h. */
#include "cluster.h"

#include <signal.h>
#include <stdarg.h>
#include <unistd.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "base/text.h"
#include "os/clock_os.h"
#include "os/crypto/cert_os.h"
#include "os/crypto/crypto_os.h"
#include "os/crypto/tls_os.h"
#include "os/disk/file_os.h"
#include "os/net/net_os.h"
#include "os/shm_os.h"
#include "tools/cli.h"
#include "tools/socket_probe.h"
#include "volume.h"

/*
 * A quorum node has a port for brokers and one for its peers, but Kafka's variables name only one. The other is this
 * far from it, which no usual numbering of listeners reaches.
 */
#define SECOND_PORT_DISTANCE 1111
#define CONNECT_TIMEOUT_MS 3000
#define RETRY_US 250000
#define TOKEN_FILE "zookeeper-token"
#define REFUSAL_FILE "second-broker"
#define MIRROR_KEY_FILE "mirror-key"
#define MIRROR_KEY_BYTES 32
#define SECRET_SALT "moldau quorum authority 1"
#define SECRET_ITERATIONS 100000
#define CERTIFICATE_LIFETIME_S (INT64_C(3000) * 86400)
#define SECRET_HINT \
	"Set " SECRET_VARIABLE " to the same random text of at least 16 characters in all containers of the cluster, " \
	"including the controllers or the ZooKeeper service."

static int second_port(int port)
{
	return port + SECOND_PORT_DISTANCE <= 65535 ? port + SECOND_PORT_DISTANCE : port - SECOND_PORT_DISTANCE;
}

static bool fail(const char *what, const char *detail, const char *hint)
{
	cli_error(what, detail, hint);
	return false;
}

static bool lacks_secret(const struct membership *m)
{
	return m->needs_secret && !m->secret;
}

static void share_quorum(struct container_cluster *cluster)
{
	const struct membership *m = cluster->membership;
	struct text list = text_open(cluster->addresses, sizeof cluster->addresses);

	cluster->is_shared = true;
	cluster->runs_quorum = m->self >= 0;
	if (m->kind == MEMBERSHIP_ZOOKEEPER_SERVER) {
		snprintf(cluster->own_node, sizeof cluster->own_node, "127.0.0.1:%d",
			 second_port(m->zookeeper.client_port));
		text_add(&list, cluster->own_node);
		return;
	}
	if (cluster->runs_quorum)
		snprintf(cluster->own_node, sizeof cluster->own_node, "127.0.0.1:%d", m->nodes[m->self].port);
	/* The container's own name may not resolve in it, least of all that of a single node. */
	for (int i = 0; i < m->nodes_n; i++) {
		int port = m->kind == MEMBERSHIP_KRAFT ? m->nodes[i].port : second_port(m->nodes[i].port);

		text_printf(&list, "%s%s:%d", i > 0 ? "," : "", i == m->self ? "127.0.0.1" : m->nodes[i].host, port);
	}
}

static void path_in_directory(const struct container_cluster *cluster, const char *name, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%.*s/%s", PATH_MAX - 64, cluster->dir, name);
}

static bool write_text(const char *path, const char *text)
{
	int err = shm_write(path, text, strlen(text));

	return err == OK || fail("cannot write a file", path, err_text(err));
}

static void choose_token(struct container_cluster *cluster)
{
	char path[PATH_MAX];
	struct uuid token;

	path_in_directory(cluster, TOKEN_FILE, path);
	char *stored = file_read_text(path, NULL);

	if (!stored || !uuid_parse(str_of(stored), &token))
		crypto_os()->random(&token, sizeof token);
	uuid_text(&token, cluster->token);
	mem_free(stored);
}

/* ---- finding the facts ---- */

static enum stored_cluster find_stored_cluster(const char *dir)
{
	if (directory_has(dir, "quorum") || directory_has(dir, "quorum-1"))
		return STORED_OWN_QUORUM;
	return directory_has(dir, "broker/meta.properties") ? STORED_JOINED : STORED_NOTHING;
}

/* A quorum node opens its port for brokers before it responds to ZooKeeper's clients. ZooKeeper has no such port. */
static bool admits_brokers(const struct membership_node *server)
{
	int fd = socket_probe_connect(server->host, second_port(server->port), CONNECT_TIMEOUT_MS);

	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

static enum zookeeper_server probe_server(struct zookeeper_session *session)
{
	const struct membership *m = session->membership;

	if (zookeeper_connect(session)) {
		if (admits_brokers(&m->nodes[session->node]))
			return SERVER_QUORUM;
		return zookeeper_is_moldau(session) ? SERVER_PRIVATE : SERVER_FOREIGN;
	}
	for (int i = 0; i < m->nodes_n; i++)
		if (admits_brokers(&m->nodes[i]))
			return SERVER_FORMING;
	return SERVER_SILENT;
}

static int64_t now_ms(void)
{
	return (int64_t)(clock_os()->mono_us(clock_os()) / 1000);
}

static void wait_for_zookeeper(struct container_cluster *cluster, int64_t start_ms, int waits)
{
	const struct membership *m = cluster->membership;
	struct joining_facts *facts = &cluster->facts;
	bool was_late = facts->is_late;

	if (waits == 0)
		printable_line(stderr, "moldau: waiting up to %lld ms for ZooKeeper at %s:%d",
			       (long long)m->zookeeper.connect_timeout_ms, m->nodes[0].host, m->nodes[0].port);
	usleep(RETRY_US);
	facts->is_late = now_ms() - start_ms >= m->zookeeper.connect_timeout_ms;
	if (facts->is_late && !was_late && facts->server == SERVER_FORMING)
		printable_line(stderr, "moldau: still waiting for the quorum that replaces ZooKeeper. A new quorum "
				       "needs all its nodes.");
	facts->server = SERVER_UNASKED;
	facts->shared_claim = facts->own_claim = CLAIM_UNKNOWN;
}

static enum claim_result note_claim(struct joining_facts *facts, enum claim_result result)
{
	if (result == CLAIM_UNKNOWN)
		facts->server = facts->server == SERVER_QUORUM ? SERVER_FORMING : SERVER_SILENT;
	return result;
}

/* Takes steps until one of them starts or stops the container. */
static enum joining_step find_outcome(struct container_cluster *cluster, struct kafka_variables *kafka)
{
	struct zookeeper_session *session = &cluster->zookeeper;
	struct joining_facts *facts = &cluster->facts;
	int64_t start_ms = now_ms();

	for (int waits = 0;;) {
		enum joining_step step = joining_decide(facts);

		if (step == JOINING_PROBE)
			facts->server = probe_server(session);
		else if (step == JOINING_WAIT)
			wait_for_zookeeper(cluster, start_ms, waits++);
		else if (step == JOINING_CLAIM_SHARED)
			facts->shared_claim =
				note_claim(facts, zookeeper_claim_shared(session, cluster->token, &kafka->node_id));
		else if (step == JOINING_CLAIM_OWN)
			facts->own_claim = note_claim(facts, zookeeper_claim_alone(session, cluster->token));
		else
			return step;
	}
}

/* ---- acting on the outcome ---- */

static bool refuse_second_broker(const struct container_cluster *cluster)
{
	const struct joining_facts *facts = &cluster->facts;
	bool runs_image = facts->server == SERVER_QUORUM || facts->server == SERVER_PRIVATE;
	char path[PATH_MAX];

	cli_error("another broker uses the same ZooKeeper, and this one cannot join it",
		  "they would be separate clusters, each with a part of the records", NULL);
	if (!runs_image)
		printable_line(stderr, "  Run Moldau's image for the ZooKeeper service too.");
	if (facts->server == SERVER_PRIVATE)
		printable_line(stderr, "  With a JAAS file, the ZooKeeper service admits only brokers with a secret.");
	if (facts->server == SERVER_PRIVATE || facts->lacks_secret)
		printable_line(stderr, "  " SECRET_HINT);
	printable_line(stderr, "  Start the brokers and ZooKeeper with empty volumes.");
	if (facts->stored == STORED_OWN_QUORUM)
		printable_line(stderr, "  To read this broker's data, start it without KAFKA_ZOOKEEPER_CONNECT.");
	path_in_directory(cluster, REFUSAL_FILE, path);
	printable_line(stderr, "  If the other broker is gone for good, delete %s", path);
	if (shm_mkdir(cluster->dir) == OK)
		write_text(path, "");
	return false;
}

static void on_claim_taken(void *ctx)
{
	struct container_cluster *cluster = ctx;

	cluster->facts.stored = STORED_OWN_QUORUM;
	refuse_second_broker(cluster);
	cluster->has_lost_claim = true;
	kill(getpid(), SIGTERM);
}

static bool refuse_to_start(const struct container_cluster *cluster, enum joining_step outcome)
{
	switch (outcome) {
	case JOINING_EXIT_NO_SECRET:
		return fail("a cluster of several containers with security settings needs a shared secret",
			    "without it, anyone who can reach the quorum could read the brokers' key and change users "
			    "and ACLs",
			    SECRET_HINT);
	case JOINING_EXIT_QUORUM_ELSEWHERE:
		return fail("this broker's data belongs to a cluster whose quorum runs in other containers",
			    cluster->dir,
			    "Restore the variables that name its controllers or its ZooKeeper service, and run that "
			    "service with Moldau's image. For a new cluster, use an empty volume.");
	case JOINING_EXIT_QUORUM_HERE:
		return fail("this broker's data belongs to a cluster with a quorum in this container", cluster->dir,
			    "To join the controllers, use an empty volume. To read the data, restore the earlier "
			    "variables.");
	case JOINING_EXIT_NO_ZOOKEEPER:
		return fail("ZooKeeper does not respond", "without it, several brokers would be separate clusters",
			    "Start the ZooKeeper service, with Moldau's image. A single broker needs none: remove "
			    "KAFKA_ZOOKEEPER_CONNECT.");
	case JOINING_EXIT_CLAIM_REFUSED:
		return fail("ZooKeeper requires authentication, which this broker does not support",
			    "without ZooKeeper, several brokers would be separate clusters",
			    "Run Moldau's image for the ZooKeeper service. A single broker needs none: remove "
			    "KAFKA_ZOOKEEPER_CONNECT.");
	default:
		must(outcome == JOINING_EXIT_SECOND_BROKER);
		return refuse_second_broker(cluster);
	}
}

/* The registry's service may know only ZooKeeper's address. Wrong settings are reported later. */
static void list_endpoints(struct buf *ret, const struct properties *settings)
{
	struct conf *conf = conf_open();
	struct conf_listener listeners[CONF_LISTENERS_MAX];
	char unused[CONF_ERR_BYTES], own_name[MEMBERSHIP_HOST_BYTES] = "";
	int n = conf_apply(conf, settings, unused, NULL, NULL) == OK ? conf_listeners(conf, listeners, unused) : 0;

	(void)gethostname(own_name, sizeof own_name - 1);
	buf_init(ret, SIZE_MAX / 2);
	for (int i = 0; i < n; i++)
		zookeeper_put_endpoint(ret, listeners[i].protocol,
				       listeners[i].adv_host.len > 0 ? listeners[i].adv_host : str_of(own_name),
				       listeners[i].adv_port);
	buf_u8(ret, 0);
	conf_free(conf);
}

static bool act_on_outcome(struct container_cluster *cluster, const struct kafka_variables *kafka,
			   enum joining_step outcome)
{
	char path[PATH_MAX];

	if (outcome == JOINING_SHARE) {
		zookeeper_disconnect(&cluster->zookeeper);
		path_in_directory(cluster, REFUSAL_FILE, path);
		unlink(path);
		share_quorum(cluster);
	} else if (outcome == JOINING_ALONE_APART) {
		printable_line(stderr, "moldau: this broker is a cluster of its own, because its data was created "
				       "with its own quorum. To join the controller, use an empty volume.");
	} else if (outcome == JOINING_ALONE_CLAIMED || outcome == JOINING_ALONE_UNCLAIMED) {
		cluster->keeps_claim = true;
		list_endpoints(&cluster->endpoints, &kafka->settings);
	} else if (outcome != JOINING_ALONE) {
		return refuse_to_start(cluster, outcome);
	}
	if (outcome == JOINING_ALONE_UNCLAIMED)
		printable_line(stderr, "moldau: this broker starts without ZooKeeper, because its data is that of a "
				       "cluster of its own. If it is the only broker, remove KAFKA_ZOOKEEPER_CONNECT.");
	if (cluster->facts.kind == MEMBERSHIP_ZOOKEEPER_SERVER && cluster->facts.lacks_secret)
		printable_line(stderr, "moldau: with a JAAS file, only one broker can use this service. For several, "
				       "set " SECRET_VARIABLE " in all containers.");
	return true;
}

static void exit_on_signal(int signo)
{
	(void)signo;
	_exit(CLI_OK);
}

bool container_cluster_decide(struct container_cluster *cluster, struct kafka_variables *kafka, const char *dir)
{
	const struct membership *m = &kafka->membership;

	cluster->membership = m;
	cluster->dir = dir;
	cluster->zookeeper = (struct zookeeper_session){ .membership = m, .fd = -1 };
	cluster->facts = (struct joining_facts){
		.kind = m->kind,
		.nodes_n = m->nodes_n,
		.runs_node = m->self >= 0,
		.lacks_secret = lacks_secret(m),
		.stored = find_stored_cluster(dir),
		.has_given_way = directory_has(dir, REFUSAL_FILE),
	};
	if (m->kind == MEMBERSHIP_ZOOKEEPER_CLIENT)
		choose_token(cluster);
	/* As a container's first process, this one would ignore SIGTERM without a handler. */
	void (*before)(int) = signal(SIGTERM, exit_on_signal);
	enum joining_step outcome = find_outcome(cluster, kafka);

	signal(SIGTERM, before);
	return act_on_outcome(cluster, kafka, outcome);
}

/* The only controller is usually the only broker too. Segments that are there already must stay readable. */
bool container_cluster_may_tier_locally(const struct container_cluster *cluster)
{
	if (!cluster->is_shared || directory_has(cluster->dir, "tier"))
		return true;
	return cluster->runs_quorum && cluster->membership->nodes_n == 1;
}

/* ---- TLS from the shared secret ---- */

/* A single ZooKeeper's variables do not say by which name the brokers know it, so it gets the usual name too. */
static char *sign_identity(const struct membership *m, const char *authority)
{
	const char *hosts[] = { "127.0.0.1", "zookeeper", NULL };
	struct cert_wish wish = { .name = "container", .unit = "moldau-system", .hosts = hosts };
	char own_host[MEMBERSHIP_HOST_BYTES];

	if (m->self >= 0) {
		const char *host = m->nodes[m->self].host;

		snprintf(own_host, sizeof own_host, "%.*s", (int)strcspn(host + (host[0] == '['), "]"),
			 host + (host[0] == '['));
		hosts[2] = own_host;
		wish.nhosts = 3;
		wish.unit = "moldau-quorum";
	}
	return cert_os_sign(authority, &wish, CERTIFICATE_LIFETIME_S);
}

/* Each container derives the same CA key from the secret, and signs its own certificate. */
static bool write_certificates(struct container_cluster *cluster, const char *run_dir)
{
	const struct membership *m = cluster->membership;
	uint8_t key[CERT_KEY_BYTES];

	crypto_os()->pbkdf2(DIGEST_SHA256, bytes_of_str(str_of(m->secret)), bytes_of_str(STR(SECRET_SALT)),
			    SECRET_ITERATIONS, key);
	char *authority = cert_os_derive_authority("containers", key);
	char *identity = authority ? sign_identity(m, authority) : NULL;
	char *ca = authority ? cert_os_extract_authority(authority) : NULL;
	bool ok = (identity && ca) || fail("cannot create the quorum's certificate", NULL,
					   "A host's name may contain only letters, digits, periods and hyphens.");

	snprintf(cluster->identity, sizeof cluster->identity, "%.*s/quorum.pem", PATH_MAX - 64, run_dir);
	snprintf(cluster->ca, sizeof cluster->ca, "%.*s/quorum-ca.pem", PATH_MAX - 64, run_dir);
	ok = ok && write_text(cluster->identity, identity) && write_text(cluster->ca, ca);
	mem_free(authority);
	mem_free(identity);
	mem_free(ca);
	return ok;
}

/*
 * The only controller opens its quorum, since brokers may join it. Usually none does, so a key in its own volume is
 * enough to keep the credentials of mirrors from the quorum's other clients.
 */
static bool provide_mirror_key(struct container_cluster *cluster)
{
	const struct membership *m = cluster->membership;
	char text[2 * MIRROR_KEY_BYTES + 1];
	uint8_t key[MIRROR_KEY_BYTES];
	size_t len = 0;

	if (!cluster->runs_quorum || !m->has_broker || m->nodes_n > 1)
		return true;
	path_in_directory(cluster, MIRROR_KEY_FILE, cluster->mirror_key);
	mem_free(file_read_text(cluster->mirror_key, &len));
	if (len > 0)
		return true;
	crypto_os()->random(key, sizeof key);
	hex_encode((struct bytes){ key, sizeof key }, text);
	return write_text(cluster->mirror_key, text);
}

bool container_cluster_prepare(struct container_cluster *cluster, const char *run_dir)
{
	char path[PATH_MAX];

	if (cluster->token[0]) {
		path_in_directory(cluster, TOKEN_FILE, path);
		if (!directory_has(cluster->dir, TOKEN_FILE) && !write_text(path, cluster->token))
			return false;
	}
	if (!provide_mirror_key(cluster))
		return false;
	if (cluster->keeps_claim)
		zookeeper_keep_claim(&cluster->zookeeper, cluster->token, (const char *)cluster->endpoints.p,
				     on_claim_taken, cluster);
	if (cluster->is_shared && cluster->membership->secret)
		return write_certificates(cluster, run_dir);
	return true;
}

bool container_cluster_load_tls(const struct container_cluster *cluster, struct net_tls **ret)
{
	char why[CONF_ERR_BYTES];
	struct tls_os *tls;

	*ret = NULL;
	if (!cluster->identity[0])
		return true;
	if (tls_os_new(cluster->identity, cluster->identity, cluster->ca, TLS_CLIENT_NEED, &tls, why, sizeof why) != OK)
		return fail("the quorum's certificate cannot be used", why, NULL);
	*ret = tls_os_port(tls);
	return true;
}

void container_cluster_remove_files(const struct container_cluster *cluster)
{
	if (!cluster->identity[0])
		return;
	unlink(cluster->identity);
	unlink(cluster->ca);
}

/* ---- the quorum node's command line ---- */

static int32_t stored_node_id(const char *dir, const char *name, int32_t fresh)
{
	struct properties meta = { 0 };
	char path[PATH_MAX + 32], unused[CONF_ERR_BYTES];
	int64_t id = fresh;

	snprintf(path, sizeof path, "%s/%s/meta", dir, name);
	(void)file_read_properties(&meta, path, unused, sizeof unused);
	const struct property *stored = properties_find(&meta, "node.id");

	if (stored && !conf_parse_int(str_of(stored->value), &id))
		id = fresh;
	properties_release(&meta);
	return (int32_t)id;
}

int32_t container_cluster_single_node_id(const char *dir, int32_t fresh)
{
	return stored_node_id(dir, "quorum", fresh);
}

__attribute__((format(printf, 3, 4)))
static void add_option(struct properties *options, const char *name, const char *format, ...)
{
	char value[PATH_MAX + CONTAINER_LIST_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(value, sizeof value, format, args);
	va_end(args);
	properties_set(options, name, strlen(name), value);
}

static bool is_port_free(int port)
{
	char address[16], unused[CONF_ERR_BYTES];

	snprintf(address, sizeof address, ":%d", port);
	int fd = net_os_listen(address, unused, sizeof unused);

	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

static bool is_on_loopback(const struct membership *m)
{
	for (int i = 0; i < m->nodes_n; i++)
		if (!address_is_loopback_host(str_of(m->nodes[i].host)))
			return false;
	return m->kind == MEMBERSHIP_KRAFT;
}

static void add_voters(const struct membership *m, struct properties *quorum, const char *host)
{
	char voters[CONTAINER_LIST_BYTES];
	struct text list = text_open(voters, sizeof voters);

	for (int i = 0; i < m->nodes_n; i++) {
		int port = m->kind == MEMBERSHIP_KRAFT ? second_port(m->nodes[i].port) : m->nodes[i].port;

		text_printf(&list, "%s%d@%s:%d", i > 0 ? "," : "", (int)m->nodes[i].id, m->nodes[i].host, port);
		if (i == m->self)
			add_option(quorum, "--peer-listen", "%s:%d", host, port);
	}
	add_option(quorum, "--voters", "%s", voters);
}

static void add_zookeeper(const struct membership *m, struct properties *quorum)
{
	add_option(quorum, "--zookeeper-listen", ":%d", m->zookeeper.client_port);
	add_option(quorum, "--zookeeper-words", "ruok,srvr,stat,mntr,conf,isro");	/* for health checks */
	if (m->zookeeper.tick_ms > 0)
		add_option(quorum, "--zookeeper-tick-ms", "%lld", (long long)m->zookeeper.tick_ms);
	if (m->zookeeper.jaas_file)
		add_option(quorum, "--zookeeper-users", "%s", m->zookeeper.jaas_file);
	if (m->zookeeper.admin_port > 0 && is_port_free(m->zookeeper.admin_port))
		add_option(quorum, "--zookeeper-admin", ":%d", m->zookeeper.admin_port);
}

int32_t container_cluster_describe_node(const struct container_cluster *cluster, const char *cluster_id,
					struct properties *quorum)
{
	const struct membership *m = cluster->membership;
	bool is_zookeeper = m->kind == MEMBERSHIP_ZOOKEEPER_SERVER;
	/* A volume that this container has used as a broker with its own quorum must not become the shared one. */
	const char *name = is_zookeeper ? "zookeeper" : "quorum";
	int32_t id = m->nodes_n > 1 ? m->nodes[m->self].id : stored_node_id(cluster->dir, name, m->nodes[0].id);
	bool is_private = is_on_loopback(m) || lacks_secret(m);		/* CLUSTER-3 */
	const char *host = is_private ? "127.0.0.1" : "";

	add_option(quorum, "--node-id", "%d", (int)id);
	add_option(quorum, "--data-dir", "%s/%s", cluster->dir, name);
	add_option(quorum, "--listen", "%s:%d", host,
		   is_zookeeper ? second_port(m->zookeeper.client_port) : m->nodes[m->self].port);
	if (m->nodes_n > 1)
		add_voters(m, quorum, host);
	if (cluster_id[0])
		add_option(quorum, "--cluster-id", "%s", cluster_id);
	if (is_zookeeper)
		add_zookeeper(m, quorum);
	if (m->secret) {
		add_option(quorum, "--tls-certificate", "%s", cluster->identity);
		add_option(quorum, "--tls-key", "%s", cluster->identity);
		add_option(quorum, "--tls-ca", "%s", cluster->ca);
	} else if (!is_private) {
		add_option(quorum, "--allow-plaintext", "true");
	}
	return id;
}
