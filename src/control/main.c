/* main.c - moldau-control: opens the data directory, the state store and the API, and runs the loop. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/mem.h"
#include "config.h"
#include "console/console.h"
#include "control/api/server.h"
#include "control/backups/command.h"
#include "control/channels/defaults.h"
#include "control/published.h"
#include "control/store/backup.h"
#include "control/security/certificates.h"
#include "control/store/election.h"
#include "control/security/keys.h"
#include "control/kubernetes/chart_secrets.h"
#include "control/kubernetes/chart_store.h"
#include "control/kubernetes/launcher.h"
#include "control/kubernetes/templates.h"
#include "control/launcher/local.h"
#include "control/log_rotation.h"
#include "control/monitor.h"
#include "control/operations/reconciler.h"
#include "control/options.h"
#include "control/store/copies.h"
#include "control/store/lost_state.h"
#include "control/store/records.h"
#include "control/store/store_server.h"
#include "control/tiered_storage.h"
#include "os/disk/file_os.h"
#include "os/net/forward_os.h"
#include "os/disk/fs_os.h"
#include "os/net/listen_os.h"
#include "os/log_os.h"
#include "os/net/net_os.h"
#include "os/preflight_os.h"
#include "os/proc_os.h"
#include "os/shm_os.h"
#include "os/spawn_os.h"
#include "os/crypto/tls_os.h"
#include "os/work_os.h"

#define ACCESS_KEY_VARIABLE "MOLDAU_ACCESS_KEY"
#define DEFAULT_KEY_FILE "backup.key"	/* in the data directory, as is the next */
#define AFRESH_FILE "start-afresh-used"
#define EXIT_USAGE 2
#define FRAMES_MAX (256u << 20)		/* bytes of frames from quorum nodes that are in memory at once */
#define LOCK_WAIT_MS 2000		/* for a predecessor that was just killed */
#define LOCK_POLL_MS 20
#define LAUNCHER_POLL_US 50000
#define RESERVE_CHECK_US 200000
#define MARK_REMOVAL_US 3000000		/* for a request to reach Kubernetes' API server */
#define RESIGN_US 100000		/* for the end of the session to reach the store */

struct daemon {
	struct options options;
	struct control control;
	struct loop_os *loop;
	struct api_server *api;
	struct console *console;
	struct tls_os *tls;
	int listen_fd;			/* with several replicas, -1 until requests can be served or forwarded */
	struct tls_os *store_tls;
	struct store_address store_address;
	struct store_server *store_server;	/* NULL: this process runs none */
	struct forwarder *forwarder;	/* to the leader, while this replica stands by */
	struct loop_timer start_timer, exit_timer, reserve_timer;
	char replica_address[64];
	struct chosen_key chosen_key;
	struct tiered_storage *tiered_storage;	/* NULL: there is no object store */
	char root_key[KEYS_ID_CHARS_MAX + 1];	/* its id, even if revoked; empty until the state is loaded */
	uint64_t startup_revision;	/* of the store; the API opens when the key is durable */
	bool serving;
	struct lost_state lost_state;
	json_t *published_rotation;	/* of the installation's CA, as ca.pem has it */
	char directory[PATH_MAX], broker_program[PATH_MAX], quorum_program[PATH_MAX];
	json_t *channel_defaults;	/* may be NULL */
	char channel_program[PATH_MAX], command_program[PATH_MAX], default_key_file[PATH_MAX + 16];
};

static void fail_startup(struct daemon *d, const char *message, const char *detail, const char *hint)
{
	log_os("control", LOG_OS_ERROR, message, detail, hint);
	d->control.loop->calls->stop(d->control.loop, EXIT_FAILURE);
}

static void format_endpoint(const struct daemon *d, char *ret, size_t cap)
{
	const char *listen = d->options.listen;
	char host[256];

	snprintf(host, sizeof host, "%.*s", (int)(strrchr(listen, ':') - listen), listen);
	bool is_wildcard = !host[0] || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "[::]") == 0;

	if (is_wildcard && d->tls)	/* the certificate has a name */
		net_os_host_name(host, sizeof host);
	else if (is_wildcard)
		snprintf(host, sizeof host, "127.0.0.1");
	snprintf(ret, cap, "%s://%s:%u", d->tls ? "https" : "http", host, net_os_port(d->listen_fd));
}

static bool ensure_listening(struct daemon *d)
{
	char why[CONTROL_WHY_BYTES];

	if (d->listen_fd < 0)
		d->listen_fd = net_os_listen(d->options.listen, why, sizeof why);
	if (d->listen_fd < 0)
		fail_startup(d, "cannot serve the API", why, NULL);
	return d->listen_fd >= 0;
}

static void publish_credentials(struct daemon *d, json_t *authority)
{
	const char *secret = keys_find_secret(d->control.store, d->root_key);	/* NULL: it is revoked */

	kubernetes_launcher_publish(d->control.launcher,
				    json_pack("{s:s, s:s, s:s, s:s, s:O}", "AWS_ACCESS_KEY_ID", d->root_key,
					      "AWS_SECRET_ACCESS_KEY", secret ? secret : "",
					      "AWS_DEFAULT_REGION", d->options.region, "AWS_REGION", d->options.region,
					      "ca.pem", authority));
}

static bool serves_http_to_others(const struct daemon *d)
{
	return !d->tls && !net_os_is_loopback(d->options.listen);
}

static void warn_of_exposure(const struct daemon *d)
{
	if (serves_http_to_others(d))
		log_os("control", LOG_OS_WARN, "the API and the console are served to other machines without TLS",
		       d->options.listen, "Secrets and sessions can be read in transit. Use this only for tests.");
	if (d->options.port_range)
		log_os("control", LOG_OS_WARN, "new clusters listen on all addresses", d->options.port_range,
		       "A cluster without clientAuthentication is open to anyone who can reach these ports.");
}

/* NULL if the key of backups was generated, so that the operator may have no copy of it. */
static const char *find_operators_key(const struct daemon *d)
{
	return strcmp(d->options.backup_key_is_generated, "true") == 0 ? NULL : d->options.backup_key_file;
}

static bool asks_to_start_afresh(const struct daemon *d)
{
	return strcmp(d->options.start_afresh, "true") == 0;
}

/*
 * Whether an earlier state has already run with start-afresh. The setting is then left over from an earlier loss, and
 * is no consent to give that state up too.
 */
static bool is_afresh_used(const struct daemon *d)
{
	if (options_use_kubernetes(&d->options))
		return kubernetes_launcher_is_afresh_used(d->control.launcher);
	return access(AFRESH_FILE, F_OK) == 0;
}

static void set_afresh_used(struct daemon *d, bool value)
{
	if (options_use_kubernetes(&d->options))
		kubernetes_launcher_set_afresh_used(d->control.launcher, value);
	else if (!value)
		unlink(AFRESH_FILE);
	else if (fs_ensure_file(AFRESH_FILE, "true\n", 0600) != OK)
		log_os("control", LOG_OS_WARN, "cannot record that start-afresh was used", strerror(errno),
		       "Remove that setting.");
}

static void start_serving(struct daemon *d)
{
	const char *env_file = d->options.env_file ? d->options.env_file : "aws.env";
	const struct console_options console = {
		.control = &d->control,
		.loop = d->loop,
		.tls = d->tls != NULL,
		.port = net_os_port(d->listen_fd),
		.dev_brokers = d->options.dev_brokers,
		.dev_metrics_port = (uint16_t)strtol(d->options.dev_metrics_port, NULL, 10),
		.only_cluster = d->options.console_cluster,
		.serves_any_host = serves_http_to_others(d),
	};
	const char *ca_file = d->options.ca_file ? d->options.ca_file : "ca.pem";
	json_t *authority = certificates_server_authority(&d->control);
	char endpoint[300];

	d->serving = true;
	set_afresh_used(d, asks_to_start_afresh(d));
	if (d->forwarder)
		forwarder_close(d->forwarder);
	if (options_use_kubernetes(&d->options))
		publish_credentials(d, authority);
	d->console = console_open(&console, d->api);
	format_endpoint(d, endpoint, sizeof endpoint);
	if (fs_ensure_file(ca_file, json_string_value(authority), 0644) != OK) {
		fail_startup(d, "cannot write the CA certificate", ca_file, strerror(errno));
	} else if (keys_write_env_file(d->control.store, d->root_key, d->options.region, endpoint, env_file) != OK) {
		fail_startup(d, "cannot write the access key", env_file, strerror(errno));
	} else if (http_server_start(d->loop, d->listen_fd, d->tls, console_handle, d->console) != OK) {
		fail_startup(d, "cannot serve the API", endpoint, NULL);
	} else if (proc_write_pid(d->options.pid_file) != OK) {
		fail_startup(d, "cannot write pid-file", d->options.pid_file, strerror(errno));
	} else {
		warn_of_exposure(d);
		copies_start(&d->control, find_operators_key(d), d->root_key);
		log_os("control", LOG_OS_INFO, "serving the MSK API", endpoint, NULL);
		proc_notify("READY=1");
	}
	json_decref(authority);
}

/* While the installation's CA is being replaced, clients must trust two. */
static void republish_authority(struct daemon *d)
{
	const char *ca_file = d->options.ca_file ? d->options.ca_file : "ca.pem";
	json_t *rotation = authority_get_rotation(certificates_server_record(&d->control));

	if (!d->serving || !rotation || json_equal(rotation, d->published_rotation))
		return;
	json_t *authority = certificates_server_authority(&d->control);

	json_decref(d->published_rotation);
	d->published_rotation = json_deep_copy(rotation);
	if (options_use_kubernetes(&d->options))
		publish_credentials(d, authority);
	if (fs_ensure_file(ca_file, json_string_value(authority), 0644) != OK)
		log_os("control", LOG_OS_ERROR, "cannot write the CA certificates", strerror(errno), NULL);
	json_decref(authority);
}

static void on_committed(void *ctx)
{
	struct daemon *d = ctx;

	if (!d->serving && store_is_durable(d->control.store, d->startup_revision) && ensure_listening(d))
		start_serving(d);
	republish_authority(d);
	api_server_release_responses(d->api);
	reconciler_wake(&d->control);
}

/* Another launcher would find none of a cluster's nodes, and heal them all on new volumes. */
static bool check_launcher(struct daemon *d)
{
	const char *id;
	json_t *record;

	json_object_foreach(store_records(d->control.store, STORE_CLUSTERS), id, record) {
		const char *identity = cluster_record_get_launcher(record);

		if (!cluster_record_json_port_offset(record) || strcmp(identity, d->control.launcher->identity) == 0)
			continue;
		fail_startup(d, "the state contains clusters of another launcher", identity[0] ? identity : "local",
			     "Restore launcher, kubernetes-namespace and kubernetes-installation.");
		return false;
	}
	return true;
}

/* Brokers that were started with another store would not find their objects. */
static bool check_tiered_storage(struct daemon *d)
{
	const char *id;
	json_t *record;

	json_object_foreach(store_records(d->control.store, STORE_CLUSTERS), id, record) {
		if (tiered_storage_fits(d->tiered_storage, record))
			continue;
		fail_startup(d, "a cluster keeps its tiered storage elsewhere",
			     cluster_record_get_tiered_storage(record),
			     "Restore tiered-storage: its bucket and prefix cannot change while a cluster uses them.");
		return false;
	}
	return true;
}

static void exit_for_lost_state(struct loop_timer *timer)
{
	struct daemon *d = timer->user;

	fail_startup(d, LOST_STATE_MESSAGE, d->lost_state.evidence, d->lost_state.advice);
}

/* A replica stays up: the restore runs in its pod, and ends it. */
static bool check_state_is_not_lost(struct daemon *d)
{
	const struct options *o = &d->options;
	const char *namespace = o->store ? kubernetes_launcher_namespace(d->control.launcher) : NULL;
	struct lost_state *lost = &d->lost_state;

	if (!asks_to_start_afresh(d))
		set_afresh_used(d, false);
	else if (!is_afresh_used(d))
		return true;
	lost->is_afresh_used = asks_to_start_afresh(d);
	if (!lost_state_detect(&d->control, namespace, o->store ? o->kubernetes.installation : NULL, lost))
		return true;
	if (!o->store) {
		bool is_removing_mark = !asks_to_start_afresh(d) && is_afresh_used(d);

		d->start_timer.fire = exit_for_lost_state;
		if (is_removing_mark)
			d->control.loop->calls->timer_set(d->control.loop, &d->start_timer, MARK_REMOVAL_US);
		else
			exit_for_lost_state(&d->start_timer);
		return false;
	}
	log_os("control", LOG_OS_ERROR, LOST_STATE_MESSAGE, lost->evidence, lost->advice);
	if (d->forwarder)
		forwarder_close(d->forwarder);
	if (ensure_listening(d) && http_server_start(d->loop, d->listen_fd, d->tls, lost_state_respond, lost) != OK)
		fail_startup(d, "cannot serve the API", o->listen, NULL);
	return false;
}

static void on_loaded(void *ctx, int err, const char *path)
{
	struct daemon *d = ctx;

	if (err == OK && (!check_launcher(d) || !check_tiered_storage(d) || !check_state_is_not_lost(d)))
		return;
	if (err == OK) {
		const char *root_key = keys_ensure_root(&d->control, &d->chosen_key);

		snprintf(d->root_key, sizeof d->root_key, "%s", root_key ? root_key : "");
		if (!root_key) {
			fail_startup(d, "the id of the root key belongs to another key or a role", d->chosen_key.id,
				     "Choose another id.");
			return;
		}
		certificates_ensure_server_authority(&d->control);
		tiered_storage_resume_sweeps(&d->control);
		d->startup_revision = store_revision(d->control.store);
		monitor_watch_own_stalls(&d->control);
		err = reconciler_start(&d->control);
	}
	if (err != OK) {
		fail_startup(d, err == E_VERSION ? "a newer release wrote the state" : "the state is damaged", path,
			     err == E_VERSION ? "Run that release." : "Restore a backup; see --restore.");
		return;
	}
	on_committed(d);
}

static const struct store_events store_events = { .on_loaded = on_loaded, .on_committed = on_committed };

static void on_standby(void *ctx, const char *leader_address)
{
	struct daemon *d = ctx;

	if (!ensure_listening(d))
		return;
	if (!d->forwarder) {
		log_os("control", LOG_OS_INFO, "standing by, and forwarding to the leader", leader_address, NULL);
		d->forwarder = forwarder_open(d->loop, d->listen_fd);
	}
	/* A predecessor at this address leads until its session expires. */
	forwarder_set_target(d->forwarder, strcmp(leader_address, d->replica_address) == 0 ? "" : leader_address);
}

static void on_elected(void *ctx, struct qclient *client, const char *path)
{
	struct daemon *d = ctx;

	log_os("control", LOG_OS_INFO, "elected as the leader", d->replica_address, NULL);
	if (d->forwarder)		/* the previous leader's successor at its address may forward to this one */
		forwarder_set_target(d->forwarder, "");
	d->control.store = store_open_elected(&d->store_address, client, path, &store_events, d);
	d->api = api_server_open(&d->control);
}

static void on_deposed(void *ctx)
{
	fail_startup(ctx, "no longer the leader", "the state store has not confirmed this replica in time",
		     "Restart this process; it then stands by.");
}

static void check_reserve(struct loop_timer *timer)
{
	struct control *control = &((struct daemon *)timer->user)->control;

	if (store_needs_reserve(control->store) && !store_is_durable(control->store, store_revision(control->store)))
		store_server_make_room();
	control->loop->calls->timer_set(control->loop, timer, RESERVE_CHECK_US);
}

/* Waits until the launcher knows which nodes run. */
static void open_store(struct loop_timer *timer)
{
	struct daemon *d = timer->user;
	struct control *control = &d->control;
	const char *ip = d->options.replica_ip;

	if (options_use_kubernetes(&d->options) && !kubernetes_launcher_is_ready(control->launcher)) {
		control->loop->calls->timer_set(control->loop, timer, LAUNCHER_POLL_US);
	} else if (d->options.store) {
		snprintf(d->replica_address, sizeof d->replica_address, strchr(ip, ':') ? "[%s]%s" : "%s%s", ip,
			 strrchr(d->options.listen, ':'));
		control->election = election_open(&(struct election_options){
			d->store_address, d->replica_address, { on_standby, on_elected, on_deposed }, d });
	} else {
		control->store = store_open(&d->store_address, &store_events, d);
		d->api = api_server_open(control);
		d->reserve_timer = (struct loop_timer){ .fire = check_reserve, .user = d };
		check_reserve(&d->reserve_timer);
	}
}

static void stop_loop(struct loop_timer *timer)
{
	struct loop *loop = timer->user;

	loop->calls->stop(loop, EXIT_SUCCESS);
}

static void shut_down(struct daemon *d)
{
	d->exit_timer.fire = stop_loop;
	d->exit_timer.user = d->control.loop;
	if (!d->control.election) {
		stop_loop(&d->exit_timer);
		return;
	}
	if (d->control.store)
		store_stop(d->control.store);
	election_close(d->control.election);
	d->control.loop->calls->timer_set(d->control.loop, &d->exit_timer, RESIGN_US);
}

static void on_signal(void *ctx, int signo)
{
	struct daemon *d = ctx;

	if (signo == SIGHUP && d->store_tls)
		tls_os_reload(d->store_tls, "control");
	if (signo == SIGTERM || signo == SIGINT)
		shut_down(d);
	else if (signo == SIGCHLD && d->root_key[0])
		reconciler_wake(&d->control);
	else if (signo == SIGHUP && d->tls)
		tls_os_reload(d->tls, "control");
	else if (signo == SIGUSR1 && log_os_reopen() != OK)
		log_os("control", LOG_OS_ERROR, "cannot reopen the log file", d->options.log_output, NULL);
}

static bool is_stdio(const char *path)
{
	return path && strcmp(path, BACKUP_STDIO) == 0;
}

/* The daemon changes to its data directory, and uses these paths afterwards. The copies live as long as it does. */
static void make_paths_absolute(struct options *options)
{
	bool logs_to_file = strcmp(options->log_output, "stderr") != 0 && strcmp(options->log_output, "syslog") != 0 &&
			    strncmp(options->log_output, "syslog:", 7) != 0;
	const char **paths[] = { &options->env_file, &options->tls_certificate, &options->tls_key, &options->pid_file,
				 &options->ca_file, &options->store_tls_certificate, &options->store_tls_key,
				 &options->store_tls_ca, &options->kubernetes.kubeconfig, &options->backup_key_file,
				 is_stdio(options->backup) ? NULL : &options->backup,
				 is_stdio(options->restore) ? NULL : &options->restore,
				 logs_to_file ? &options->log_output : NULL };
	char cwd[PATH_MAX], absolute[2 * PATH_MAX];

	for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
		if (!paths[i] || !*paths[i] || **paths[i] == '/' || !getcwd(cwd, sizeof cwd))
			continue;
		snprintf(absolute, sizeof absolute, "%s/%s", cwd, *paths[i]);
		*paths[i] = mem_strdup(absolute, strlen(absolute));
	}
}

static bool check_listener(struct daemon *d, char *why)
{
	if (d->options.tls_certificate)
		return tls_os_new(d->options.tls_certificate, d->options.tls_key, NULL, TLS_CLIENT_NONE, &d->tls, why,
				  CONTROL_WHY_BYTES) == OK;
	if (net_os_is_loopback(d->options.listen) || strcmp(d->options.allow_http, "true") == 0)
		return true;
	snprintf(why, CONTROL_WHY_BYTES,
		 "listen %.200s is not a loopback address, which needs TLS: set tls-certificate "
		 "and tls-key, or for tests allow-http", d->options.listen);
	return false;
}

/* The variable is removed, so that nodes do not inherit it. */
static bool read_chosen_key(struct daemon *d, char *why)
{
	const char *file = d->options.access_key_file, *variable = getenv(ACCESS_KEY_VARIABLE);
	char *text = file ? file_read_text(file, NULL) : NULL;
	const char *problem = text ? keys_parse_chosen(text, &d->chosen_key) : file ? strerror(errno) :
			      variable && variable[0] ? keys_parse_chosen(variable, &d->chosen_key) : NULL;

	if (problem)
		snprintf(why, CONTROL_WHY_BYTES, "%s%.200s: %s", file ? "access-key-file " : ACCESS_KEY_VARIABLE,
			 file ? file : "", problem);
	mem_free(text);
	unsetenv(ACCESS_KEY_VARIABLE);
	return !problem;
}

static bool load_tiered_storage(struct daemon *d, char *why)
{
	if (d->options.backup_key_file && !backups_check_key_file(d->options.backup_key_file, why))
		return false;
	if (d->options.tiered_storage)
		d->tiered_storage = tiered_storage_load(d->options.tiered_storage, why);
	return !d->options.tiered_storage || d->tiered_storage;
}

static bool load_channel_defaults(struct daemon *d, char *why)
{
	if (d->options.channel_defaults)
		d->channel_defaults = channel_defaults_load(d->options.channel_defaults, why);
	return !d->options.channel_defaults || d->channel_defaults;
}

/* For -n. A store that does not work is no reason not to start. */
static int report_valid_settings(const struct daemon *d)
{
	char why[CONTROL_WHY_BYTES];

	if (!d->tiered_storage || tiered_storage_check(d->tiered_storage, why))
		return puts("moldau-control: the settings are valid") < 0;
	fprintf(stderr, "moldau-control: the tiered storage bucket does not work: %s\n", why);
	return puts("moldau-control: the settings are valid, but the tiered storage bucket failed its check") < 0;
}

/* For -n: what would make the start fail on this machine. */
static bool check_machine(const struct options *options, char *why)
{
	struct preflight checks = { 0 };

	preflight_directory(&checks, "data-dir", "the data directory", options->data_dir);
	preflight_listener(&checks, "listen", options->listen);
	preflight_log_output(&checks, "log-output", options->log_output);
	if (options->pid_file)
		preflight_file(&checks, "pid-file", options->pid_file);
	snprintf(why, CONTROL_WHY_BYTES, "%s", checks.why);
	return !checks.failed;
}

/* Changes to the data directory and locks it for the life of the process. E_AGAIN: another process has the lock. */
static int enter_data_directory(struct daemon *d, int wait_ms, char *why)
{
	const char *path = d->options.data_dir;
	int fd = shm_mkdir(path) == OK && realpath(path, d->directory) && chdir(d->directory) == 0 ?
		 open("lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;

	if (fd < 0) {
		snprintf(why, CONTROL_WHY_BYTES, "cannot use data-dir %.300s: %s", path, strerror(errno));
		return E_IO;
	}
	if (strlen(d->directory) > LOCAL_DIRECTORY_MAX || strchr(d->directory, ',')) {
		snprintf(why, CONTROL_WHY_BYTES, "the path of data-dir must have at most %d bytes and no comma: %.300s",
			 LOCAL_DIRECTORY_MAX, d->directory);
		return E_BAD;
	}
	for (int waited_ms = 0; flock(fd, LOCK_EX | LOCK_NB) != 0; waited_ms += LOCK_POLL_MS) {
		if (waited_ms >= wait_ms) {
			snprintf(why, CONTROL_WHY_BYTES, "another moldau-control uses %.300s; stop it first",
				 d->directory);
			return E_AGAIN;
		}
		poll(NULL, 0, LOCK_POLL_MS);
	}
	return OK;
}

static bool find_programs(struct daemon *d, char *why)
{
	snprintf(why, CONTROL_WHY_BYTES,
		 "moldau-broker and moldau-quorum must be in the same directory as moldau-control or in " SBINDIR);
	return spawn_find_program("moldau-broker", SBINDIR, d->broker_program, sizeof d->broker_program) &&
	       spawn_find_program("moldau-quorum", SBINDIR, d->quorum_program, sizeof d->quorum_program);
}

static struct balancer_options parse_balancer(const struct balancer_settings *settings)
{
	return (struct balancer_options){ settings->hostname, json_loads(settings->annotations, 0, NULL),
					  json_loads(settings->source_ranges, 0, NULL) };
}

static struct launcher *open_launcher(struct daemon *d, char *why)
{
	const struct options *o = &d->options;
	bool has_channels = spawn_find_program("moldau-channel", SBINDIR, d->channel_program,
					       sizeof d->channel_program);

	if (!options_use_kubernetes(o))
		return local_launcher_open(&(struct local_options){
			.directory = d->directory,
			.broker_program = d->broker_program,
			.quorum_program = d->quorum_program,
			.channel_program = has_channels ? d->channel_program : NULL,
			.work = work_os_new(d->loop),
			.cgroup = o->cgroup,
		});
	return kubernetes_launcher_open(d->loop, &(struct kubernetes_options){
		.kubeconfig = o->kubernetes.kubeconfig, .namespace = o->kubernetes.namespace,
		.installation = o->kubernetes.installation, .image = o->kubernetes.image,
		.own_pod = o->kubernetes.pod,
		.storage_class = o->kubernetes.storage_class,
		.zone_label = strcmp(o->kubernetes.zone_label, "none") == 0 ? NULL : o->kubernetes.zone_label,
		.request_resources = strcmp(o->kubernetes.resources, "true") == 0,
		.pod_spec = json_loads(o->kubernetes.pod_spec, 0, NULL),
		.templates = json_loads(o->kubernetes.templates, 0, NULL),
		.key_classes = json_loads(o->kubernetes.key_classes, 0, NULL),
		.tiered_volume = json_loads(o->kubernetes.tiered_volume, 0, NULL),
		.tiered_account = o->kubernetes.tiered_account,
		.channel_secret = o->kubernetes.channel_secret, .channel_account = o->kubernetes.channel_account,
		.public_service = o->kubernetes.public_service, .public_host = o->kubernetes.public_host,
		.has_chart_store = o->store != NULL,
		.user_id = (int)strtol(o->kubernetes.user, NULL, 10),
		.expands_offline = strcmp(o->kubernetes.volume_expansion, "offline") == 0,
		.keeps_unconfirmed_pods = strcmp(o->kubernetes.force_delete, "false") == 0,
		.public_access = parse_balancer(&o->kubernetes.public_access),
		.private_access = parse_balancer(&o->kubernetes.private_access) }, why);
}

/* Opens the loop, and finds out where the store is. */
static bool open_loop(struct daemon *d, char *why)
{
	const struct options *o = &d->options;

	if (o->store && tls_os_new(o->store_tls_certificate, o->store_tls_key, o->store_tls_ca, TLS_CLIENT_NONE,
				   &d->store_tls, why, CONTROL_WHY_BYTES) != OK)
		return false;
	d->loop = loop_os_new();
	d->store_address = (struct store_address){ net_os_new(d->loop, FRAMES_MAX), loop_os_port(d->loop),
						   o->store ? tls_os_port(d->store_tls) : NULL,
						   o->store ? o->store : STORE_SERVER_ADDRESS };
	net_os_log_as(d->store_address.net, "control");
	return true;
}

static bool start_store_server(struct daemon *d, char *why)
{
	d->store_server = store_server_start(d->store_address.loop, d->quorum_program, why, CONTROL_WHY_BYTES);
	return d->store_server != NULL;
}

/* The data directory of a pod is neither durable nor shared with brokers, so no key is created there. */
static void configure_backups(struct daemon *d)
{
	bool creates_key = !d->options.backup_key_file && !options_use_kubernetes(&d->options);
	bool has_program = spawn_find_program("moldau", BINDIR, d->command_program, sizeof d->command_program);

	snprintf(d->default_key_file, sizeof d->default_key_file, "%s/" DEFAULT_KEY_FILE, d->directory);
	d->control.backup = (struct control_backup){
		.key_file = creates_key ? d->default_key_file : d->options.backup_key_file,
		.creates_key = creates_key,
		.default_interval_ms = strtoll(d->options.backup_interval_ms, NULL, 10),
		.program = has_program ? d->command_program : NULL,
	};
	commands_remove_files();
}

/* These return the exit status, or -1 with a message. */
static int run_daemon(struct daemon *d, char *why)
{
	static const int signals[] = { SIGTERM, SIGINT, SIGCHLD, SIGHUP, SIGUSR1 };
	struct control *control = &d->control;

	if (!find_programs(d, why) || enter_data_directory(d, LOCK_WAIT_MS, why) != OK)
		return -1;
	d->listen_fd = d->options.store ? -1 : net_os_listen(d->options.listen, why, CONTROL_WHY_BYTES);
	if ((!d->options.store && d->listen_fd < 0) || !open_loop(d, why))
		return -1;
	for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
		loop_os_signal(d->loop, signals[i], on_signal, d);
	proc_hold_signals(false);
	*control = (struct control){ .loop = d->store_address.loop, .net = d->store_address.net,
				     .region = d->options.region, .account_id = d->options.account_id,
				     .compiled_policies = json_object(), .publication.host = d->options.advertised_host,
				     .stores_aws_only_options = strcmp(d->options.aws_only_options, "store") == 0,
				     .separates_regions = strcmp(d->options.separate_regions, "true") == 0,
				     .is_strict = strcmp(d->options.strict, "true") == 0,
				     .certificate_lifetime_s = strtol(d->options.certificate_lifetime_s, NULL, 10) };
	control->brokers_max = (int)strtol(d->options.max_brokers, NULL, 10);
	control->trial_timeout_ms = 1000 * strtoull(d->options.change_timeout_s, NULL, 10);
	control->trial_serving_ms = 1000 * strtoull(d->options.change_trial_s, NULL, 10);
	control->lost_machine_ms = 1000 * strtoull(d->options.replace_machine_after_s, NULL, 10);
	control->drain_timeout_ms = 1000 * strtoull(d->options.drain_timeout_s, NULL, 10);
	control->balancing_lasting_ms = 1000 * strtoull(d->options.rebalance_after_s, NULL, 10);
	control->balancing_day_ms = 1000 * strtoull(d->options.rebalance_day_s, NULL, 10);
	if (d->options.port_range)
		published_configure(&control->publication, d->options.port_range, d->options.advertised_ports);
	if (!d->tiered_storage && !options_use_kubernetes(&d->options))
		d->tiered_storage = tiered_storage_embedded(d->directory);
	if (d->tiered_storage)
		tiered_storage_start(d->tiered_storage, d->loop);
	control->tiered_storage = d->tiered_storage;
	control->channels = (struct control_channels){ d->loop, d->channel_defaults,
						       .dev_brokers = d->options.dev_brokers,
						       .dev_registry = d->options.dev_registry };
	configure_backups(d);
	control->launcher = open_launcher(d, why);
	if (!control->launcher || (!d->options.store && !start_store_server(d, why)))
		return -1;
	log_rotation_start(d->loop, strtoull(d->options.node_log_max_mib, NULL, 10) << 20);
	d->start_timer = (struct loop_timer){ .fire = open_store, .user = d };
	open_store(&d->start_timer);
	int status = loop_os_run(d->loop);

	proc_notify("STOPPING=1");
	if (strcmp(d->options.stop_clusters_on_exit, "true") == 0)
		local_stop_all(d->directory);
	if (d->store_server)
		store_server_stop(d->store_server);
	if (d->options.pid_file)
		unlink(d->options.pid_file);
	log_os("control", LOG_OS_INFO, "stopped", NULL, NULL);
	return status;
}

static int stop_clusters(struct daemon *d, char *why)
{
	if (enter_data_directory(d, LOCK_WAIT_MS, why) != OK)
		return -1;
	local_stop_all(d->directory);
	return EXIT_SUCCESS;
}

/* A service that names no key would otherwise write copies which the key that the operator has kept does not open. */
static void keep_key_as_default(const char *key_file)
{
	char *key = access(DEFAULT_KEY_FILE, F_OK) != 0 ? file_read_text(key_file, NULL) : NULL;

	if (key && fs_ensure_file(DEFAULT_KEY_FILE, key, 0600) != OK)
		log_os("control", LOG_OS_WARN, "cannot write " DEFAULT_KEY_FILE, strerror(errno),
		       "Set backup-key-file for the service too.");
	mem_free(key);
}

/* A file may be older than the revocation of a key. A bucket that fails must not keep the file from being restored. */
static json_t *fetch_newest_copy(struct daemon *d, const json_t *backup, struct copy_request request)
{
	char why[CONTROL_WHY_BYTES];

	request.state_id = backup_find_state_id(backup);
	if (!d->tiered_storage || !request.state_id)
		return NULL;
	json_t *copy = copies_fetch(d->loop, d->tiered_storage, &request, why);

	if (!copy)
		fprintf(stderr, "The bucket does not tell what was revoked after this backup: %s\n", why);
	return copy;
}

static bool restore_state(struct daemon *d, char *why)
{
	const struct options *o = &d->options;
	const char *key_file = o->backup_key_file ? o->backup_key_file : DEFAULT_KEY_FILE;
	const struct copy_request request = { o->restore_from_bucket, key_file, d->chosen_key.secret };
	json_t *backup = o->restore ? backup_load(o->restore, why) :
				      copies_fetch(d->loop, d->tiered_storage, &request, why);
	json_t *newest = backup && o->restore ? fetch_newest_copy(d, backup, request) : NULL;
	bool succeeded = backup && backup_restore(d->loop, &d->store_address, backup, newest, why);

	if (succeeded && o->backup_key_file && !o->store)
		keep_key_as_default(o->backup_key_file);
	json_decref(newest);
	json_decref(backup);
	return succeeded;
}

/* A backup uses the store of a daemon that runs. Otherwise the private store is started for the purpose. */
static int back_up_or_restore(struct daemon *d, char *why)
{
	const struct options *o = &d->options;
	int err = o->store ? E_AGAIN : enter_data_directory(d, o->backup ? 0 : LOCK_WAIT_MS, why);
	bool store_runs = err == E_AGAIN && (o->store || o->backup);

	proc_hold_signals(false);
	if (err != OK && !store_runs)
		return -1;
	if (!open_loop(d, why))
		return -1;
	if (!store_runs && !find_programs(d, why))
		return -1;
	if (!store_runs && !start_store_server(d, why))
		return -1;
	bool succeeded = o->backup ? backup_create(d->loop, &d->store_address, o->backup, why) : restore_state(d, why);

	if (d->store_server)
		store_server_stop(d->store_server);
	return succeeded ? EXIT_SUCCESS : -1;
}

static bool check_templates(const char *text, char *why)
{
	json_t *templates = json_loads(text, 0, NULL);
	bool valid = templates_check(templates, why);

	json_decref(templates);
	return valid;
}

static int run_chart_job(const struct options *o)
{
	const char *secrets = o->kubernetes.create_secrets, *kubeconfig = o->kubernetes.kubeconfig;
	char why[CONTROL_WHY_BYTES];

	proc_hold_signals(false);
	signal(SIGPIPE, SIG_IGN);
	bool is_done = secrets ? chart_secrets_create(kubeconfig, secrets, why) :
				 chart_store_reset(kubeconfig, o->kubernetes.reset_store, why);

	if (is_done)
		return EXIT_SUCCESS;
	fprintf(stderr, "moldau-control: cannot %s: %s\n", secrets ? "create the Secrets" : "reset the state store",
		why);
	return EXIT_FAILURE;
}

static int run_command(struct daemon *d)
{
	const struct options *o = &d->options;
	char why[CONTROL_WHY_BYTES] = "";
	int status = o->stop_clusters	   ? stop_clusters(d, why) :
		     options_copy_state(o) ? back_up_or_restore(d, why) :
					     run_daemon(d, why);

	if (status >= 0)
		return status;
	if (options_copy_state(o))
		fprintf(stderr, "moldau-control: cannot %s: %s\n", o->backup ? "back up" : "restore", why);
	else
		log_os("control", LOG_OS_ERROR, o->stop_clusters ? "cannot stop the clusters" : "cannot start", why,
		       NULL);
	return EXIT_FAILURE;
}

int main(int argc, char **argv)
{
	static struct daemon d;
	char why[CONTROL_WHY_BYTES] = "";
	struct rlimit files;

	proc_hold_signals(true);
	if (argc == 2 && strcmp(argv[1], "--help") == 0) {
		options_print_help(stdout);
		return EXIT_SUCCESS;
	}
	if (argc == 2 && strcmp(argv[1], "--version") == 0)
		return puts("moldau-control " PACKAGE_VERSION) < 0;
	bool valid = options_parse(&d.options, argc, argv, why);

	if (valid)
		make_paths_absolute(&d.options);
	if (valid && (d.options.kubernetes.create_secrets || d.options.kubernetes.reset_store) && !d.options.check_only)
		return run_chart_job(&d.options);
	if (!valid || !check_listener(&d, why) || !read_chosen_key(&d, why) || !load_tiered_storage(&d, why) ||
	    !load_channel_defaults(&d, why) || !check_templates(d.options.kubernetes.templates, why) ||
	    (d.options.check_only && !check_machine(&d.options, why))) {
		fprintf(stderr, "moldau-control: %s\nSee moldau-control --help.\n", why);
		return EXIT_USAGE;
	}
	if (d.options.check_only)
		return report_valid_settings(&d);
	if (log_os_open(d.options.log_output) != OK) {
		fprintf(stderr, "moldau-control: log-output: cannot write to %s\n", d.options.log_output);
		return EXIT_FAILURE;
	}
	signal(SIGPIPE, SIG_IGN);
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
	return run_command(&d);
}
