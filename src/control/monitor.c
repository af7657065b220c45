/* monitor.c - see monitor.h. */
#include "control/monitor.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "client/freeze_detector.h"
#include "client/quorum_probe.h"
#include "client/meta_cache.h"
#include "control/security/credentials.h"
#include "control/autoscaling/usage.h"
#include "control/balancing/balancer.h"
#include "control/health.h"
#include "control/launcher/launcher.h"
#include "control/port_probe.h"
#include "control/store/record.h"
#include "meta/level.h"

#define PROBE_INTERVAL_MS 500		/* between status requests and volume checks while all is well */
#define SILENCE_MS 3000			/* ten election timeouts: the quorum has long gone on without the node */
#define STARTUP_SILENCE_MS 60000	/* a starting quorum node reads its log before it responds */
#define ISOLATION_MS 15000
#define SHUTDOWN_MS 60000
#define CACHE_LAG_MS 3000		/* by then a cache has caught up, or has lost its connection */
#define SESSION_WAIT_MAX_MS 60000	/* so that the step which waits does not time out */
#define CONNECT_INTERVAL_MS 1000	/* between attempts to connect to a broker */
#define CONNECT_FAILURES_MAX 4
/* For a broker that stays registered without a working worker. Its own supervisor has long had its chance by then. */
#define NOT_SERVING_MS 30000
#define STARTUP_NOT_SERVING_MS 600000
/* A longer gap between two updates is a stall of this process or the machine. It is not held against a node. */
#define ELAPSED_MAX_MS 250
#define OVERLOAD_GRACE_MS 30000		/* more, for a broker that has lost its session to register again */

struct quorum_watch {
	struct quorum_probe *probe;
	unsigned responses;		/* at the last update */
	bool has_responded;		/* since its process started */
	uint64_t silent_ms, leaderless_ms;
};

struct monitor {
	struct meta_cache *cache;
	struct freeze_detector *detector;
	struct quorum_watch quorum[CLUSTER_QUORUM_NODES];	/* by id - 1 */
	bool has_new_metadata;
	uint64_t updated_ms, probed_ms;
};

static void on_stall_timer(struct loop_timer *timer)
{
	struct control *control = timer->user;

	stalls_tick(&control->stalls, control_now_ms(), MONITOR_TICK_MS);
	control->loop->calls->timer_set(control->loop, timer, MONITOR_TICK_MS * UINT64_C(1000));
}

void monitor_watch_own_stalls(struct control *control)
{
	control->stall_timer = (struct loop_timer){ .fire = on_stall_timer, .user = control };
	on_stall_timer(&control->stall_timer);
}

static bool is_overloaded(const struct cluster *cluster)
{
	return stalls_show_overload(&cluster->control->stalls, control_now_ms());
}

static void update_grace(struct cluster *cluster)
{
	uint64_t ms = cluster->control->launcher->freeze_grace_ms + (is_overloaded(cluster) ? OVERLOAD_GRACE_MS : 0);

	freeze_detector_extend_grace(cluster->monitor->detector, ms * 1000);
}

static void on_metadata_change(void *user)
{
	struct cluster *cluster = user;

	cluster->monitor->has_new_metadata = true;
	update_grace(cluster);
	freeze_detector_update(cluster->monitor->detector);
}

static void on_broker_frozen(void *user, int32_t broker_id)
{
	struct cluster *cluster = user;
	struct control *control = cluster->control;

	cluster_find_node(cluster, NODE_BROKER, broker_id)->frozen = true;
	control->loop->calls->timer_set(control->loop, &control->reconcile_timer, 0);
}

void monitor_add_node(struct node *node)
{
	struct monitor *monitor = node->cluster->monitor;
	struct launcher *launcher = node->cluster->control->launcher;

	launcher->calls->open_node(launcher, node);
	launcher->calls->poll(launcher, node, &node->process);
	if (!node->process.running)
		return;
	node->started_ms = node->responded_ms = control_now_ms();
	/* A node on a volume that has served is not given the long allowance for a start: it may have frozen while
	 * nobody was watching. */
	bool established = node_get_volume_served(node);

	node->is_release_unknown = node->kind == NODE_QUORUM;
	if (node->kind == NODE_QUORUM)
		monitor->quorum[node->id - 1].has_responded = established;
	else if (established)
		freeze_detector_broker_adopted(monitor->detector, node->id);
	else
		freeze_detector_broker_started(monitor->detector, node->id);
}

void monitor_open(struct cluster *cluster)
{
	struct control *control = cluster->control;
	struct monitor *monitor = mem_alloc(sizeof *monitor);
	char storage[CLUSTER_QUORUM_NODES][CLUSTER_ADDRESS_BYTES];
	const char *addresses[CLUSTER_QUORUM_NODES];
	struct meta_cache_options options = { .addresses = addresses, .n_addresses = CLUSTER_QUORUM_NODES,
					       .name = "moldau-control", .on_change = on_metadata_change,
					       .user = cluster };

	cluster->monitor = monitor;
	credentials_open(cluster);
	options.tls = credentials_tls(cluster);
	for (int i = 0; i < CLUSTER_QUORUM_NODES; i++) {
		addresses[i] = node_address(cluster_find_node(cluster, NODE_QUORUM, i + 1), PORT_QUORUM, storage[i]);
		monitor->quorum[i].probe = quorum_probe_open(control->net, addresses[i]);
		quorum_probe_use_tls(monitor->quorum[i].probe, options.tls);
	}
	int err = meta_cache_open(control->net, control->loop, clock_os(), &options, &monitor->cache);

	must(err == OK);
	monitor->detector = freeze_detector_open(monitor->cache, control->loop, clock_os(), on_broker_frozen, cluster);
	update_grace(cluster);
	for (struct node *node = cluster->nodes; node; node = node->next)
		monitor_add_node(node);
}

void monitor_remove_node(struct node *node)
{
	struct launcher *launcher = node->cluster->control->launcher;

	port_probe_close(node->probe);
	health_forget_node(node);
	usage_forget_node(node);
	balancer_forget_node(node);
	launcher->calls->close_node(launcher, node);
}

void monitor_close(struct cluster *cluster)
{
	struct monitor *monitor = cluster->monitor;

	if (!monitor)
		return;
	for (struct node *node = cluster->nodes; node; node = node->next)
		monitor_remove_node(node);
	for (int i = 0; i < CLUSTER_QUORUM_NODES; i++)
		quorum_probe_close(monitor->quorum[i].probe);
	freeze_detector_close(monitor->detector);
	meta_cache_close(monitor->cache);
	balancer_close(cluster);
	credentials_close(cluster);
	mem_free(monitor);
	cluster->monitor = NULL;
}

/* A remote node gets longer: its Service follows a new pod with a delay, and a restart costs more. */
static uint32_t timeout_factor(const struct node *node)
{
	return node->cluster->control->launcher->timeout_factor;
}

static void update_quorum_node(struct monitor *monitor, struct node *node, uint64_t elapsed_ms, bool probe_due)
{
	struct quorum_watch *watch = &monitor->quorum[node->id - 1];
	const struct quorum_status *status = quorum_probe_status(watch->probe);
	bool responded = status->responses != watch->responses;

	watch->responses = status->responses;
	watch->has_responded |= responded;
	watch->silent_ms = responded ? 0 : watch->silent_ms + elapsed_ms;
	node->frozen = watch->silent_ms > (watch->has_responded ? SILENCE_MS * timeout_factor(node) :
								  STARTUP_SILENCE_MS);
	node->responded_ms = responded ? control_now_ms() : node->responded_ms;
	node->level = status->known ? status->level : 0;
	if (status->known) {
		node->is_too_old = status->level < META_LEVEL_FLOOR;
		node->is_release_unknown = false;
	}
	node->leaderless = status->known && !status->has_leader && !node->frozen;
	bool votes = status->known && status->role != QUORUM_LEARNER && status->role != QUORUM_NOT_MEMBER;

	node->serving = votes && status->has_leader && watch->silent_ms <= 3 * (uint64_t)PROBE_INTERVAL_MS &&
			(node->has_served || !status->changing);
	if (votes && !status->has_leader && monitor_has_majority(node->cluster, node))
		watch->leaderless_ms += elapsed_ms;
	else
		watch->leaderless_ms = 0;
	node->unreachable = watch->leaderless_ms > ISOLATION_MS;
	if (probe_due || !node->serving)
		quorum_probe_send(watch->probe);
}

static void probe_listener(struct node *node)
{
	char address[CLUSTER_ADDRESS_BYTES];

	if (node->probe && control_now_ms() - node->probed_ms < CONNECT_INTERVAL_MS)
		return;
	if (!node->probe)
		node->probe = port_probe_open(node->cluster->control->net,
					      node_address(node, PORT_REPLICATION, address));
	node->probed_ms = control_now_ms();
	int patience = (int)timeout_factor(node) * (is_overloaded(node->cluster) ? OVERLOAD_PATIENCE : 1);

	node->unreachable = port_probe_attempt(node->probe) >= CONNECT_FAILURES_MAX * patience;
}

/*
 * The time by which the cached metadata no longer has the session of a process that ends now. Only a configured session
 * timeout is added, because CACHE_LAG_MS covers the default one.
 */
static uint64_t session_end_ms(const struct cluster *cluster)
{
	json_t *properties = spec_get_server_properties(cluster_get_spec(cluster));
	const char *text = json_string_value(json_object_get(properties, "broker.session.timeout.ms"));
	int64_t timeout_ms;

	if (!text || !conf_parse_int(str_of(text), &timeout_ms))
		timeout_ms = 0;
	return control_now_ms() + CACHE_LAG_MS + (uint64_t)clamp(timeout_ms, 0, SESSION_WAIT_MAX_MS);
}

/* Once the first registration has ended, any other one is that of the present process. */
static void update_doubt(struct node *node, const struct meta_broker *broker)
{
	int64_t epoch = broker && broker->registered ? broker->epoch : 0;

	if (node->doubted_epoch == 0)
		node->doubted_epoch = epoch;
	if (epoch == 0 || epoch != node->doubted_epoch)
		node->doubted_until_ms = 0;
}

bool monitor_surely_serves(const struct node *node)
{
	return node->serving && control_now_ms() >= node->doubted_until_ms;
}

static void update_broker(struct node *node, uint64_t elapsed_ms)
{
	const struct meta *meta = meta_cache_get(node->cluster->monitor->cache);

	/* A quorum that returns still has the registrations and ISRs of the processes from before. */
	if (!meta && !node->has_served && node_get_volume_served(node)) {
		node->trusted_from_ms = control_now_ms() + CACHE_LAG_MS;
		node->doubted_until_ms = session_end_ms(node->cluster);
		node->doubted_epoch = 0;
	}
	if (!meta)			/* without a quorum, brokers go on as they were */
		return;
	const struct meta_broker *broker = meta_broker(meta, node->id);
	bool alive = broker && meta_broker_alive(broker) && broker->epoch != node->previous_epoch;

	node->is_too_old = alive && meta_broker_level(broker) < META_LEVEL_FLOOR;
	update_doubt(node, broker);
	if (alive && !broker->stopping)
		probe_listener(node);
	node->serving = alive && node->probe && port_probe_has_succeeded(node->probe);
	/* It has registered, perhaps before the launcher reported its start; or it is back before it was killed. */
	if (node->serving && (node->frozen || !node->has_served) && !node->stop_requested) {
		node->frozen = false;
		freeze_detector_broker_adopted(node->cluster->monitor->detector, node->id);
	}
	if (!node->serving || !broker->cut_off)
		node->cut_off_since_ms = 0;
	else if (node->cut_off_since_ms == 0)
		node->cut_off_since_ms = control_now_ms();
	if (node->serving || node->stop_requested || !monitor_has_majority(node->cluster, NULL))
		node->not_serving_ms = 0;
	else
		node->not_serving_ms += elapsed_ms;
	node->frozen |= node->not_serving_ms > (node->has_served ? NOT_SERVING_MS : STARTUP_NOT_SERVING_MS);
}

static void check_volume(struct node *node)
{
	struct launcher *launcher = node->cluster->control->launcher;
	enum volume_state state = launcher->calls->volume_state(launcher, node);
	bool has_served = node_get_volume_served(node);

	node->volume_lost = state == VOLUME_MISSING || state == VOLUME_EXCHANGED ||
		(state == VOLUME_BLANK && has_served);
	node->volume_terminating = state == VOLUME_TERMINATING;
	if (state == VOLUME_FORMATTED && node->serving && !has_served)
		node_mark_volume_served(node, true);
}

static void forget_stop(struct node *node)
{
	node->stop_requested = false;
	node->previous_epoch = 0;
	if (node->kind == NODE_BROKER && node->process.running)
		freeze_detector_broker_adopted(node->cluster->monitor->detector, node->id);
}

/* A bit for each broker. */
static uint64_t find_lagging_replicas(const struct meta_part *part)
{
	uint64_t brokers = 0;

	if (part->leader < 0 || part->isr.n == part->replicas.n)
		return 0;
	for (int32_t i = 0; i < part->replicas.n; i++) {
		int32_t id = part->replicas.v[i];

		if (id >= 0 && id <= CLUSTER_BROKERS_MAX && !(part->adding >> i & 1) && !meta_ids_has(&part->isr, id))
			brokers |= UINT64_C(1) << id;
	}
	return brokers;
}

static void find_brokers_out_of_sync(struct cluster *cluster)
{
	const struct meta *meta = meta_cache_get(cluster->monitor->cache);
	uint64_t brokers = 0;

	for (uint32_t t = 0; meta && t < meta->topics_n; t++)
		for (int32_t p = 0; p < meta->topics[t]->parts_n; p++)
			brokers |= find_lagging_replicas(&meta->topics[t]->parts[p]);
	for (struct node *node = cluster->nodes; node; node = node->next) {
		bool is_out_of_sync = node->kind == NODE_BROKER && (brokers >> node->id & 1);

		if (is_out_of_sync != node->is_out_of_sync)	/* its disruption budget must follow in this pass */
			cluster->maintained_ms = 0;
		node->is_out_of_sync = is_out_of_sync;
	}
}

void monitor_update(struct cluster *cluster)
{
	struct launcher *launcher = cluster->control->launcher;
	struct monitor *monitor = cluster->monitor;
	uint64_t now = control_now_ms(), elapsed_ms = now - monitor->updated_ms;
	bool probe_due = now - monitor->probed_ms >= PROBE_INTERVAL_MS;

	if (elapsed_ms > ELAPSED_MAX_MS)
		elapsed_ms = ELAPSED_MAX_MS;
	if (is_overloaded(cluster))
		elapsed_ms /= OVERLOAD_PATIENCE;
	update_grace(cluster);
	monitor->updated_ms = now;
	if (probe_due)
		monitor->probed_ms = now;
	if (monitor->has_new_metadata)
		find_brokers_out_of_sync(cluster);
	monitor->has_new_metadata = false;
	credentials_update(cluster, meta_cache_client(monitor->cache));
	for (struct node *node = cluster->nodes; node; node = node->next) {
		bool was_starting = node->kind == NODE_BROKER && node->process.running && !node->has_served;

		node->obstacle[0] = 0;
		launcher->calls->poll(launcher, node, &node->process);
		/* Its registration may still be on the way, and would pass for that of the next process. */
		if (was_starting && !node->process.running)
			node->trusted_from_ms = now + CACHE_LAG_MS;
		if (node->process.is_stop_withdrawn)
			forget_stop(node);
		if (!node->process.running) {
			node->serving = node->leaderless = node->is_too_old = node->is_release_unknown = false;
			if (node->kind == NODE_BROKER)
				freeze_detector_broker_stopped(monitor->detector, node->id);
			continue;
		}
		node->is_exit_counted = false;
		if (node->kind == NODE_BROKER)
			update_broker(node, elapsed_ms);
		else
			update_quorum_node(monitor, node, elapsed_ms, probe_due);
		node->frozen |= node->stop_requested && now - node->stop_requested_ms > SHUTDOWN_MS;
		if (probe_due || (node->serving && !node->has_served) || node->process.is_stop_withdrawn)
			check_volume(node);
		node->has_served |= node->serving;
		if (node->serving)
			node_mark_awaits_upgrade(node, false);
	}
}

int monitor_start_node(struct node *node, char *why)
{
	struct launcher *launcher = node->cluster->control->launcher;
	struct monitor *monitor = node->cluster->monitor;
	int err = launcher->calls->start(launcher, node, why);

	node->serving = node->has_served = node->frozen = node->unreachable = node->volume_lost = false;
	node->volume_terminating = node->leaderless = node->stop_requested = false;
	node->started_ms = node->responded_ms = control_now_ms();
	node->not_serving_ms = node->cut_off_since_ms = 0;
	snprintf(node->obstacle, sizeof node->obstacle, "%s", err == E_AGAIN ? why : "");
	port_probe_close(node->probe);
	node->probe = NULL;
	launcher->calls->poll(launcher, node, &node->process);
	if (err != OK)
		return err;
	node->is_exit_counted = false;
	if (node->start.takes_change && !node->process.has_old_settings &&
	    launcher->calls->volume_state(launcher, node) != VOLUME_TERMINATING)
		node_mark_stale(node, false);
	if (node->kind == NODE_BROKER) {
		const struct meta *meta = meta_cache_get(monitor->cache);
		const struct meta_broker *previous = meta ? meta_broker(meta, node->id) : NULL;

		if (!launcher->is_remote)	/* a remote one may have registered already */
			node->previous_epoch = previous && previous->registered ? previous->epoch : 0;
		freeze_detector_broker_started(monitor->detector, node->id);
	} else {
		struct quorum_watch *watch = &monitor->quorum[node->id - 1];

		quorum_probe_reset(watch->probe);
		*watch = (struct quorum_watch){ watch->probe,
						.responses = quorum_probe_status(watch->probe)->responses };
	}
	return OK;
}

bool monitor_take_failed_exit(struct node *node)
{
	bool is_new = node->process.failed && !node->is_exit_counted;

	node->is_exit_counted |= is_new;
	return is_new;
}

/* A cache that is behind would otherwise show the next process as serving and in sync before it is. */
static void note_previous_epoch(struct node *node)
{
	const struct meta *meta = meta_cache_get(node->cluster->monitor->cache);
	const struct meta_broker *broker = meta ? meta_broker(meta, node->id) : NULL;

	if (!node->stop_requested && !node->serving)	/* its registration may still be on the way */
		node->trusted_from_ms = control_now_ms() + CACHE_LAG_MS;
	if (broker && broker->registered)
		node->previous_epoch = broker->epoch;
}

void monitor_stop_node(struct node *node, bool force)
{
	struct launcher *launcher = node->cluster->control->launcher;

	if (!node->stop_requested)
		node->stop_requested_ms = control_now_ms();
	if (node->kind == NODE_BROKER && node->process.running)
		note_previous_epoch(node);
	node->stop_requested = true;
	/* In a controlled shutdown the registration goes last, so a broker that outlives it is frozen. */
	if (node->kind == NODE_BROKER && force)
		freeze_detector_broker_stopped(node->cluster->monitor->detector, node->id);
	launcher->calls->stop(launcher, node, force);
}

void monitor_shut_down_node(struct node *node)
{
	monitor_stop_node(node, node->frozen);
}

struct qclient *monitor_quorum_client(const struct cluster *cluster)
{
	return meta_cache_client(cluster->monitor->cache);
}

bool monitor_has_majority(const struct cluster *cluster, const struct node *except)
{
	int serving = 0;

	for (const struct node *node = cluster->nodes; node; node = node->next)
		if (node->kind == NODE_QUORUM && node != except && node->serving)
			serving++;
	return serving > CLUSTER_QUORUM_NODES / 2;
}

const struct meta *monitor_metadata(const struct cluster *cluster)
{
	return monitor_has_majority(cluster, NULL) ? meta_cache_get(cluster->monitor->cache) : NULL;
}
