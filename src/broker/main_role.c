/*
 * main_role.c - one child of the supervisor: makes the ports over the operating system, fills the
 * role's environment, accepts its connections, and runs its loop. What needs no system call is in runner/.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "auth/metrics_token.h"
#include "base/assert.h"
#include "base/mem.h"
#include "broker/storage/saturation.h"
#include "broker/host.h"
#include "broker/agent/agent_disk.h"
#include "broker/agent/machine.h"
#include "broker/agent/readiness.h"
#include "broker/agent/scrape.h"
#include "broker/counters.h"
#include "broker/main_registry.h"
#include "broker/main_security.h"
#include "broker/security.h"
#include "broker/runner/runner.h"
#include "broker/supervisor/super.h"
#include "ipc/volume_load.h"
#include "os/clock_os.h"
#include "os/crypto/crypto_os.h"
#include "os/disk/disk_bytes_os.h"
#include "os/disk/disk_os.h"
#include "os/disk/disk_probe_os.h"
#include "os/http/http_page_os.h"
#include "os/limit_os.h"
#include "os/lock_os.h"
#include "os/log_os.h"
#include "os/net/net_os.h"
#include "os/priv_os.h"
#include "os/proc_os.h"
#include "os/shm_os.h"
#include "os/stack_os.h"
#include "os/crypto/tls_os.h"
#include "os/store/store_pool_os.h"
#include "os/work_os.h"
#include "store/open.h"

#define WARM_THREADS 8
#define RECEIVE_REST_BYTES (UINT64_C(56) << 20)	/* beside two of the largest requests */
#define FRAME_MS 30000		/* in which a request that was begun must make some progress */

struct peer_worker {			/* a connection to another worker, to hand clients over */
	struct net_conn *conn;
	uint32_t handed;		/* since its connection count was last looked at */
	uint32_t seen;
};

struct child {
	struct runner run;		/* first member: callbacks get &run.env */
	struct scraper scraper;
	struct loop_timer disk_bytes_timer;
	struct disk_bytes disk_bytes;	/* as last counted */
	struct agent_disk disk_watch;
	struct host *h;
	struct loop_os *loop;
	struct bell_port bell_port;
	char name[32];
	struct tls_os *tls;		/* of its connections to the quorum; NULL: none, or plain ones */
	struct registry_host *registry;	/* NULL in other roles */
	struct role_listener listeners[CONF_LISTENERS_MAX];
	char names[CONF_LISTENERS_MAX][2][64];
	struct peer_worker peers[PROC_WORKERS_MAX];
};

static void ring(struct bell_port *b, unsigned proc)
{
	uint64_t one = 1;

	(void)b;
	if (write(FD_EVENT + (int)proc, &one, sizeof one) < 0)
		return;
}

static void env_log(struct role_env *env, int level, const char *msg, const char *detail, const char *hint)
{
	log_os(((struct child *)env)->name, (enum log_level)level, msg, detail, hint);
}

static void env_hold(struct role_env *env, int fd)
{
	(void)env;
	if (proc_hand(FD_HAND, fd >= 0 ? HAND_LIVE : HAND_WATCHED, fd) != OK)
		env_log(env, LOG_OS_WARN, "the supervisor does not take the liveness connection", NULL, NULL);
	if (fd >= 0)
		close(fd);
}

static bool is_superseded(struct role_env *env, const struct uuid *accepted, char *ret_file, size_t cap)
{
	return host_is_superseded(((struct child *)env)->h, accepted, ret_file, cap);
}

/* ---- accepting clients: the first workers accept, the least loaded one serves ---- */

/*
 * Few workers accept connections, because each new connection wakes all that do. With only one, no client could connect
 * while that worker is being replaced.
 */
#define ACCEPTING_WORKERS 2

static bool is_leaving(struct child *r, int worker);
static void accepted(struct child *r, int fd, int listener);

static void handed_frame(void *user, struct net_conn *c, uint8_t *frame, uint32_t len)
{
	struct child *r = user;
	int fd = r->run.env.net->calls->take_fd(c);

	if (fd >= 0 && len == 1 && frame[0] < r->h->n_listeners && is_leaving(r, r->run.env.idx))
		accepted(r, fd, frame[0]);	/* it was on its way when we began to end */
	else if (fd >= 0 && len == 1 && frame[0] < r->h->n_listeners)
		worker_adopt(&r->run.env, fd, frame[0]);
	else if (fd >= 0)
		close(fd);
	else if (len > 1)
		worker_report_traffic(&r->run.env, c, frame, len);
	r->run.env.net->calls->frame_free(r->run.env.net, frame);
}

static void open_peer(struct child *r, int worker);

static void handed_close(void *user, struct net_conn *c, int err)
{
	struct child *r = user;

	(void)err;
	for (int i = 0; i < r->run.env.workers; i++)
		if (r->peers[i].conn == c)
			open_peer(r, i);
}

static const struct net_events handed_events = { .on_frame = handed_frame, .on_close = handed_close };

/* Before anybody is to be handed over: a burst of clients comes within one turn. The supervisor holds the
 * other end's listener, so a peer that is not up yet, or again, takes them when it is. */
static void open_peer(struct child *r, int worker)
{
	struct peer_worker *p = &r->peers[worker];
	char at[600];

	snprintf(at, sizeof at, "unix:%s/worker-%d.sock", r->h->run_dir, worker);
	if (r->run.env.net->calls->connect(r->run.env.net, at, &handed_events, r, 16, &p->conn) != OK)
		p->conn = NULL;
}

static void on_handed(void *ctx, int fd)
{
	struct child *r = ctx;
	struct net_conn *c;

	must(r->run.env.net->calls->adopt(r->run.env.net, fd, &handed_events, r, WORKER_PEER_FRAME_MAX, &c) == OK);
}

static uint32_t conns_of(struct child *r, int worker)
{
	struct peer_worker *p = &r->peers[worker];
	uint32_t n = atomic_load_explicit(&bell_load(r->run.env.bells, (unsigned)worker)->conns, memory_order_relaxed);

	if (n != p->seen) {
		p->seen = n;
		p->handed = 0;
	}
	return n + p->handed;
}

static bool hand_over(struct child *r, int worker, int fd, int listener)
{
	struct peer_worker *p = &r->peers[worker];
	uint8_t frame[1] = { (uint8_t)listener };

	if (!p->conn) {
		open_peer(r, worker);
		return false;	/* this one stays here; the next goes over */
	}
	if (r->run.env.net->calls->send_fd(p->conn, fd, frame, 1) != OK)
		return false;
	p->handed++;
	close(fd);
	return true;
}

/* It is ending, or dead, and takes no clients until the next one serves. */
static bool is_leaving(struct child *r, int worker)
{
	return atomic_load_explicit(bell_word(r->run.env.bells, BELL_LEAVING), memory_order_relaxed) >> worker & 1;
}

static void accepted(struct child *r, int fd, int listener)
{
	int best = r->run.env.idx;

	for (int i = 0; i < r->run.env.workers; i++)
		if (!is_leaving(r, i) && (is_leaving(r, best) || conns_of(r, i) < conns_of(r, best)))
			best = i;
	if (best == r->run.env.idx || !hand_over(r, best, fd, listener))
		worker_adopt(&r->run.env, fd, listener);
}

struct door {
	struct child *r;
	int listener;
};

static void on_accept(void *ctx, int fd)
{
	struct door *d = ctx;

	accepted(d->r, fd, d->listener);
}

static void on_peer(void *ctx, int fd)
{
	struct child *r = ctx;

	r->run.calls->peer(&r->run.env, fd);
}

static void open_doors(struct runner *run)
{
	struct child *r = (struct child *)run;

	if (strcmp(r->run.calls->name, "agent") == 0)
		net_os_accept(r->loop, FD_AGENT, on_peer, r);
	else if (strcmp(r->run.calls->name, "groups") == 0)
		net_os_accept(r->loop, FD_GROUPS, on_peer, r);
	else if (r->run.env.proc == PROC_TIER)
		net_os_accept(r->loop, FD_TIER, on_peer, r);
	else if (r->run.env.proc == PROC_MIRROR)
		net_os_accept(r->loop, FD_MIRROR, on_peer, r);
	else if (r->run.env.proc == PROC_REGISTRY)
		net_os_accept(r->loop, FD_REGISTRY_TUNNEL, on_peer, r);
	if (r->registry)
		registry_host_listen(r->registry);
	if (strcmp(r->run.calls->name, "worker") != 0)
		return;
	atomic_fetch_and(bell_word(r->run.env.bells, BELL_LEAVING), ~(UINT64_C(1) << r->run.env.idx));
	net_os_accept(r->loop, FD_WORKER + r->run.env.idx, on_handed, r);
	for (int i = 0; i < r->run.env.workers; i++)
		if (i != r->run.env.idx)
			open_peer(r, i);
	if (r->run.env.idx >= ACCEPTING_WORKERS)
		return;
	for (int i = 0; i < r->h->n_listeners; i++) {
		struct door *d = mem_alloc(sizeof *d);

		d->r = r;
		d->listener = i;
		net_os_accept(r->loop, FD_LISTENER + i, on_accept, d);
	}
}

/*
 * Stops accepting connections. If only this worker ends, new ones go to the other workers, or wait for its successor.
 * When the whole broker ends, the supervisor has them refused instead.
 */
static void close_doors(struct child *r)
{
	if (strcmp(r->run.calls->name, "worker") != 0)
		return;
	bool ends_alone = atomic_load(bell_word(r->run.env.bells, BELL_DRAINING)) == 0;

	if (ends_alone)
		atomic_fetch_or(bell_word(r->run.env.bells, BELL_LEAVING), UINT64_C(1) << r->run.env.idx);
	for (int i = 0; i < r->h->n_listeners; i++)
		loop_os_unwatch(r->loop, FD_LISTENER + i);
}

/* ---- /metrics ---- */

static void serve_metrics(struct scraper *scraper, const char *query, bool is_first_address,
			  struct http_page_request *request)
{
	unsigned sets = scrape_choose_sets(scraper, query, is_first_address);

	if (sets != 0)
		scrape_start(scraper, sets, query, http_page_respond, request);
	else
		http_page_refuse(request, "names must be moldau, msk or strimzi. Repeat it for several.\n");
}

static void on_metrics(void *ctx, const char *query, struct http_page_request *request)
{
	serve_metrics(ctx, query, true, request);
}

static void on_further_metrics(void *ctx, const char *query, struct http_page_request *request)
{
	serve_metrics(ctx, query, false, request);
}

static void on_restricted_metrics(void *ctx, const char *query, struct http_page_request *request)
{
	const struct security *security = ((struct scraper *)ctx)->env->security;

	if (metrics_token_is_in(security->crypto, security->state->broker_key, str_of(query)))
		on_metrics(ctx, query, request);
	else
		http_page_forbid(request);
}

static bool is_ready(void *ctx)
{
	return readiness_is_in_sync(ctx);
}

/* By the agent: it lives as long as the broker does and serves no clients. */
static void open_metrics(struct child *r)
{
	bool restricted = conf_bool(r->run.env.conf, "metrics.restricted");
	void (*on_first)(void *, const char *, struct http_page_request *) =
		restricted ? on_restricted_metrics : on_metrics;

	r->scraper.env = &r->run.env;
	if (fcntl(FD_METRICS, F_GETFD) >= 0)
		r->scraper.rates = rates_start(&r->run.env);
	http_page_offer_readiness(is_ready, &r->run.env);
	for (int fd = FD_METRICS; fd < FD_METRICS + HOST_METRICS_MAX && fcntl(fd, F_GETFD) >= 0; fd++)
		if (http_page_serve_fd(r->loop, fd, "/metrics", "text/plain; version=0.0.4",
				       fd == FD_METRICS ? on_first : on_further_metrics,
				       &r->scraper) != OK)
			env_log(&r->run.env, LOG_OS_ERROR, "the metrics page cannot be served", NULL, NULL);
}

static void count_disk_bytes(struct loop_timer *timer)
{
	struct child *r = timer->user;
	struct role_env *env = &r->run.env;
	_Atomic uint64_t *counters = bell_counters(env->bells, env->proc);
	struct disk_bytes now = process_disk_bytes();

	tally_add(counters, TALLY_DISK_READ_BYTES, now.read - r->disk_bytes.read);
	tally_add(counters, TALLY_DISK_WRITE_BYTES, now.written - r->disk_bytes.written);
	r->disk_bytes = now;
	env->loop->calls->timer_set(env->loop, timer, METER_TICK_US);
}

/* ---- start ---- */

static void on_wake(void *ctx)
{
	runner_wake(ctx);
}

static void on_signal(void *ctx, int signo)
{
	struct child *r = ctx;

	if (signo == SIGHUP) {
		host_reload(r->h);
		if (r->tls)
			tls_os_reload(r->tls, r->name);
		if (r->run.started && r->run.calls->reload)
			r->run.calls->reload(&r->run.env);
		return;
	}
	if (signo == SIGUSR1) {
		(void)log_os_reopen();		/* the supervisor says it, once */
		return;
	}
	if (r->run.started)
		close_doors(r);
	runner_drain(&r->run);
}

/* False: the files cannot be used; it said so. */
static bool open_tls(struct child *r)
{
	const struct conf *conf = r->h->conf;
	const char *cert = conf_str(conf, "quorum.tls.certificate"), *key = conf_str(conf, "quorum.tls.key");
	const char *ca = conf_str(conf, "quorum.tls.ca"), *password = conf_str(conf, "quorum.tls.key.password");
	char why[400];

	if (!cert)			/* then there is neither: the settings were checked */
		return true;
	if (tls_os_new_encrypted(cert, key, password, ca, TLS_CLIENT_NEED, &r->tls, why, sizeof why) != OK) {
		log_os(r->name, LOG_OS_ERROR, "cannot set up TLS for the quorum connection", why,
		       "Correct quorum.tls.* or the files that it names.");
		return false;
	}
	net_os_tls(r->run.env.net, r->tls, r->name);
	return true;
}

static uint64_t choose_receive_bytes(const struct child *r, unsigned proc)
{
	const struct memory_budget *budget = &r->h->budget;
	uint64_t request_bytes = (uint64_t)conf_int(r->h->conf, "socket.request.max.bytes");

	/* Large frames get half of the receive budget, so the operator who allows larger requests also raises that. */
	if (request_bytes > memory_bound(NULL, MEMORY_REQUEST))
		return 2 * request_bytes + RECEIVE_REST_BYTES;
	if (strcmp(r->run.calls->name, "fetcher") == 0)
		return memory_bound(budget, MEMORY_FETCHER);
	if (proc == PROC_MIRROR)
		return memory_bound(budget, MEMORY_MIRROR);
	return memory_bound(budget, MEMORY_RECEIVE);
}

/* prefix NULL: rsm.config.key.prefix. */
static struct store *open_store(struct child *r, const char *prefix)
{
	struct store_settings settings;
	char err[CONF_ERR_BYTES];

	must(store_settings_read(r->h->conf, &settings, err) == OK);	/* host_settings() has checked them */
	must(!prefix || store_prefix_parse(prefix, settings.prefix));
	return object_store_open(r->loop, &settings);
}

static void fill_env(struct child *r, unsigned proc)
{
	struct host *h = r->h;
	struct role_env *env = &r->run.env;
	const char *role = r->run.calls->name;
	uint64_t seed;

	os_random(&seed, sizeof seed);
	rng_init(&env->rng, seed);
	env->proc = proc;
	env->conf = h->conf;
	env->loop = loop_os_port(r->loop);
	int64_t idle_ms = conf_int(h->conf, "connections.max.idle.ms");
	env->budget = &h->budget;
	env->receive_bytes = choose_receive_bytes(r, proc);
	env->net = net_os_new(r->loop, env->receive_bytes);
	net_os_log_as(env->net, r->name);
	net_os_unread_max(env->net, memory_bound(env->budget, MEMORY_UNREAD));
	if (idle_ms > 0)
		net_os_patience(env->net, FRAME_MS, (uint64_t)idle_ms);
	env->disk = disk_os_new(r->loop, proc == PROC_STORAGE ? saturation_sync_threads(h->workers) : WARM_THREADS);
	if (strcmp(role, "worker") == 0 || env->proc == PROC_TIER)
		env->work = work_os_new(r->loop);
	for (int i = 0; i <= CLEANER_THREADS_MAX && env->proc == PROC_STORAGE; i++)
		env->cleaners[i] = work_os_new(r->loop);
	if (env->proc == PROC_STORAGE)
		env->housekeeping = work_os_new_urgent(r->loop);
	env->store = env->proc == PROC_TIER ? open_store(r, NULL) : NULL;
	if (env->store && conf_str(h->conf, "backup.source.key.prefix"))
		env->source_store = open_store(r, conf_str(h->conf, "backup.source.key.prefix"));
	env->lock = lock_os();
	env->clock = clock_os();
	env->memory_bytes = h->budget.memory_bytes;
	env->request_bytes = SATURATION_REQUEST_BYTES;
	env->loaded_bytes_per_s = SATURATION_LOADED_BYTES_PER_S;
	env->workers = h->workers;
	env->node_id = conf_node_id(h->conf);
	env->log_dir = h->log_dir;
	env->run_dir = h->run_dir;
	for (int i = 0; i < h->n_listeners; i++) {
		struct conf_listener *l = &h->listeners[i];

		snprintf(r->names[i][0], sizeof r->names[i][0], "%.*s", (int)l->name.len, l->name.p);
		snprintf(r->names[i][1], sizeof r->names[i][1], "%.*s", (int)l->protocol.len, l->protocol.p);
		r->listeners[i] = (struct role_listener){ r->names[i][0], r->names[i][1], i };
	}
	env->listeners = r->listeners;
	env->n_listeners = h->n_listeners;
	env->hold = env_hold;
	env->log = env_log;
	env->stacks = &stack_os;
	r->run.shm = shm_os();
	r->run.table_path = h->table;
	r->run.limits = h->limits;
	r->run.on_started = open_doors;
}

/* Before anything of the role runs, and before it has threads. */
static void confine(struct child *r)
{
	const char *role = r->run.calls->name;
	unsigned rights = strcmp(role, "worker") == 0 ? PRIV_ACCEPT : strcmp(role, "storage") == 0 ? 0 :
			  PRIV_INET | (r->run.calls->peer ? PRIV_ACCEPT : 0);

	if (!conf_bool(r->h->conf, "sandbox"))
		return;
	int err = priv_confine(r->name, rights);
	if (err == E_VERSION)
		log_os(r->name, LOG_OS_DEBUG, "no seccomp filter in this kernel or build", NULL, NULL);
	else if (err != OK)
		log_os(r->name, LOG_OS_WARN, "privileges could not be dropped", err_text(err),
		"See the setting sandbox.");
}

/* Does this child have to do with a descriptor that all inherit? */
static bool needs(unsigned proc, int fd)
{
	if ((fd >= FD_EVENT && fd < FD_EVENT + PROC_N) || fd == FD_TABLE || fd == FD_PAGES)
		return true;
	if (proc == PROC_AGENT)
		return fd == FD_AGENT || fd == FD_HAND || (fd >= FD_METRICS && fd < FD_METRICS + HOST_METRICS_MAX);
	if (proc == PROC_TIER)
		return fd == FD_TIER;
	if (proc == PROC_MIRROR)
		return fd == FD_MIRROR;
	if (proc == PROC_REGISTRY)
		return fd == FD_REGISTRY_TUNNEL || (fd >= FD_REGISTRY && fd < FD_REGISTRY + HOST_REGISTRY_MAX);
	if (proc == PROC_GROUPS)
		return fd == FD_GROUPS;
	return proc < PROC_WORKERS_MAX &&
	       (fd == FD_WORKER + (int)proc || (fd >= FD_LISTENER && fd < FD_LISTENER + CONF_LISTENERS_MAX));
}

/* PROC_N: nothing more will come. */
static unsigned wait_for_order(void)
{
	struct pollfd p = { .fd = FD_ORDER, .events = POLLIN };
	char proc;
	int fd;

	while (poll(&p, 1, -1) < 0 && errno == EINTR)
		continue;
	return proc_take(FD_ORDER, &proc, &fd) ? (unsigned char)proc : PROC_N;
}

/* We end with the supervisor. It asked for that before it executed us, and the kernel forgets it when the file has
 * capabilities. False: it is gone already, and so is the other end of what only it holds. */
static bool tie_to_supervisor(void)
{
	struct pollfd p = { .fd = FD_HAND };

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	return poll(&p, 1, 0) == 0;
}

/* Its name in lists of processes: of the thread, and in the arguments it was started with. */
static void take_name(struct child *r, unsigned proc)
{
	unsigned idx = runner_index(proc);
	char comm[sizeof r->name + 3], *from = r->h->argv[2];
	size_t room = (size_t)(r->h->argv[4] + sizeof "--" - from);	/* arguments lie one behind the other */

	snprintf(r->name, sizeof r->name, "%s-%u", r->run.calls->name, idx);
	snprintf(comm, sizeof comm, "mb:%s", r->name);
	prctl(PR_SET_NAME, comm);
	must(room == sizeof HOST_WAITING + sizeof "--index" + sizeof "--");
	memset(from, 0, room);
	snprintf(from, room, "%s%c--index%c%u", r->run.calls->name, 0, 0, idx);
}

int run_child(struct host *h)
{
	struct child *r = mem_alloc(sizeof *r);
	void *mem;
	int fd;

	r->h = h;
	r->bell_port.ring = ring;
	if (fcntl(FD_ORDER, F_GETFD) < 0 || h->argc < 5 || strcmp(h->argv[2], HOST_WAITING) != 0) {
		log_os(HOST_WAITING, LOG_OS_ERROR, "this process is started by the supervisor, not by hand", NULL,
		       "Start moldau-broker without --role.");
		return SUPER_USAGE;
	}
	if (!tie_to_supervisor())
		return SUPER_DONE;
	prctl(PR_SET_NAME, "mb:" HOST_WAITING);
	unsigned proc = wait_for_order();
	r->run.calls = runner_role(proc);
	if (!r->run.calls)
		return SUPER_DONE;
	take_name(r, proc);
	limit_os_log_as(r->name);
	(void)log_os_open(conf_str(h->conf, "log.output"));	/* the supervisor could; else its stderr is ours */
	signal(SIGPIPE, SIG_IGN);
	signal(SIGINT, SIG_IGN);
	signal(SIGUSR2, SIG_IGN);
	close(FD_ORDER);
	for (int i = FD_EVENT; i <= FD_LAST; i++)
		if (!needs(proc, i))
			close(i);
		else if (fcntl(i, F_GETFD) >= 0)
			fcntl(i, F_SETFD, FD_CLOEXEC);
	if (proc == PROC_REGISTRY && !(r->registry = registry_host_new())) {
		log_os(r->name, LOG_OS_ERROR, "cannot start a process for moldau-schema", strerror(errno), NULL);
		return SUPER_FAILED;
	}
	crypto_os_skip_cleanup();
	confine(r);
	r->loop = loop_os_new();
	fill_env(r, proc);
	int err = shm_map(h->pages, bell_bytes(h->limits.parts), false, &mem, &fd);
	if (err != OK) {
		log_os(r->name, LOG_OS_ERROR, "cannot map the shared pages", h->pages,
		       "This process is started by the supervisor, not by hand.");
		return 1;
	}
	r->run.env.bells = bell_attach(mem, bell_bytes(h->limits.parts), r->run.env.proc, &r->bell_port);
	disk_os_set_background(r->run.env.disk, bell_background(r->run.env.bells));
	store_pool_set_pacing(r->run.env.disk, bell_background(r->run.env.bells));
	net_os_count_waits(r->run.env.net, &bell_counters(r->run.env.bells, r->run.env.proc)[COUNT_RECEIVE_WAITS]);
	_Static_assert(COUNT_LIMIT_HANDSHAKES - COUNT_LIMIT_DESCRIPTORS == LIMIT_OS_KINDS - 1, "one for each kind");
	limit_os_count_in(&bell_counters(r->run.env.bells, r->run.env.proc)[COUNT_LIMIT_DESCRIPTORS]);
	loop_os_bell(r->loop, r->run.env.bells, FD_EVENT + (int)r->run.env.proc, on_wake, &r->run);
	loop_os_signal(r->loop, SIGTERM, on_signal, r);
	loop_os_signal(r->loop, SIGHUP, on_signal, r);
	loop_os_signal(r->loop, SIGUSR1, on_signal, r);
	if ((proc == PROC_AGENT || proc == PROC_TIER) && !open_tls(r))
		return SUPER_DENIED;
	if (r->run.env.proc == PROC_AGENT) {
		open_metrics(r);
		agent_disk_start(&r->disk_watch, &r->run.env, disk_probe_os_new(h->log_dir));
	}
	security_open(&r->run.env, r->loop, r->name, proc == PROC_AGENT ? r->tls : NULL);
	if (r->registry && !registry_host_open(r->registry, &r->run.env, r->loop))
		return SUPER_DENIED;
	r->disk_bytes_timer = (struct loop_timer){ .fire = count_disk_bytes, .user = r };
	count_disk_bytes(&r->disk_bytes_timer);
	runner_start(&r->run);
	if (proc == PROC_AGENT)
		agent_use_identity_files(&r->run.env, is_superseded);
	return loop_os_run(r->loop);
}
