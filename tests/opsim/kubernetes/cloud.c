/*
 * cloud.c - the seeds from CLOUD_SEEDS on: a cloud replaces, reimages or reboots machines, and nobody intervenes.
 *
 * For each machine it adds a new one, drains the old one, and deletes it. When a drain times out, a real cloud deletes
 * the machine regardless or abandons the upgrade, so that is a violation. Only a partition that has lost its single
 * replica may hold a drain for so long. The machine is then deleted, and all other partitions must survive.
 */
#include "base/minmax.h"
#include "control/operations/update.h"
#include "kubernetes.h"

#define SLACK_MS (4 * MINUTE)		/* for pods to start, and for small nodes to be filled */

struct cloud cloud;

static struct {
	bool only_reboots, has_single_replicas, loses_two_brokers, loses_zone, gets_patch_release;
	bool expires, reimages, blocks_pods;
	int kept_hosts;			/* those up to this number are not deleted after their drain */
	int surge;			/* how many machines are drained at once */
	uint64_t timeout_ms;		/* of a drain */
	uint64_t wait_ms, copy_ms;	/* for a deleted machine, and then for a broker's data */
	uint64_t small_due_ms;		/* by when the quorum and the store must have left the deleted machines */
	int volumes[MACHINES];		/* the last one of each node for which a copy has begun */
} pool;

void cloud_open(uint64_t seed)
{
	w.is_kubernetes = w.has_cloud = w.has_store_pods = true;
	w.lost_machine_ms = 15 * MINUTE;
	cloud.has_network_volumes = seed % 4 >= 2;
	cloud.has_static_store = seed % 8 == 5;
	cloud.may_be_read = random_percent(50);
	pool.only_reboots = seed % 4 == 3;
	pool.has_single_replicas = seed % 16 == 12;
	pool.surge = seed % 16 == 9 ? 2 : 1;
	pool.loses_two_brokers = seed % 16 == 8;
	pool.loses_zone = seed % 8 == 6;
	pool.gets_patch_release = seed % 16 == 7;
	pool.expires = seed % 32 == 17 || seed % 32 == 18;
	pool.reimages = seed % 32 == 16;
	pool.blocks_pods = seed % 32 == 20;
	cloud.may_be_read |= pool.loses_two_brokers;
	pool.wait_ms = cloud.may_be_read || cloud.has_network_volumes ? 0 : w.lost_machine_ms;
	pool.timeout_ms = pool.wait_ms == 0 && random_percent(70) ? 15 * MINUTE : HOUR;
	if (pool.reimages)	/* AKS's timeout */
		pool.timeout_ms = 30 * MINUTE;
	else if (pool.expires)	/* the grace period of EKS Auto Mode */
		pool.timeout_ms = 24 * HOUR;
	else if (pool.surge > 1)	/* one that waits for the other drain is not deleted, and so is waited for */
		pool.timeout_ms = HOUR;
	else if (random_percent(70) && !pool.loses_two_brokers)
		pool.copy_ms = random_between(0, pool.timeout_ms - pool.wait_ms - SLACK_MS);
}

static bool is_listed(const char *notice)
{
	return meta_conf_get(w.truth, "brokers", STR(META_LAUNCHER), notice) != NULL;
}

static void check_small_nodes(void)
{
	for (int i = 0; i < QUORUM_NODES && w.now_ms > pool.small_due_ms; i++) {
		if (hosts_is_deleted(machine_volume(&w.machines[i])->host))
			violate("REDUNDANT", "%s is not replaced in time", w.machines[i].name);
		if (hosts_is_deleted(state_store_host(i)))
			violate("REDUNDANT", "node %d of the store is not replaced in time", i);
	}
}

static void pass_moment(void)
{
	bool is_busy = w.now_ms - w.changed_ms < 10 * SECOND;

	world_run_until(w.now_ms + random_between(100, is_busy ? SECOND : 20 * SECOND));
	for (int i = QUORUM_NODES; i < MACHINES; i++) {
		if (w.machines[i].volume <= 1 || w.machines[i].volume == pool.volumes[i])
			continue;
		pool.volumes[i] = w.machines[i].volume;
		w.throttled_until_ms = w.now_ms + pool.copy_ms;
	}
	check_small_nodes();
}

static void pass_time(uint64_t ms)
{
	for (uint64_t end_ms = w.now_ms + ms; w.now_ms < end_ms;)
		pass_moment();
}

/* Only the loss of a local volume takes redundancy away for long. */
static void check_eviction(const struct machine *evicted)
{
	for (int index = 0; index < STORE_NODES; index++)
		if (hosts_is_deleted(state_store_host(index)))
			violate("REDUNDANT", "%s is evicted before the store is whole again", evicted->name);
	for (struct machine *m = w.machines; m < w.machines + MACHINES && !cloud.has_network_volumes; m++)
		if (m->replicas > 0 && !m->pod.ready && machine_volume(m)->host != evicted->pod.host)
			violate("REDUNDANT", "%s is evicted before %s is back", evicted->name, m->name);
}

static bool is_any_partition_offline(void)
{
	for (int index = 0; index < PARTITIONS_MAX; index++)
		if (metadata_partition(index) && metadata_is_offline(metadata_partition(index)))
			return true;
	return false;
}

/* True: the host has no pod left. A drain does not ask for all of them at the same moment. */
static bool evict_pods(int host)
{
	bool is_empty = random_percent(60) && state_store_drain(host);

	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		if (m->placeholder.host == host)
			m->placeholder = (struct pod){ 0 };
		if (m->pod.host != host)
			continue;
		is_empty = false;
		if (m->pod.deleting || random_percent(60) || !policies_allow_eviction(m))
			continue;
		note("the cloud evicts the pod of %s", m->name);
		count(C_DRAIN);
		if (m->is_broker && is_any_partition_offline())
			violate("LAST-COPY", "%s is evicted although the last drain has cost a partition", m->name);
		if (pool.surge == 1)
			check_eviction(m);
		check_planned_stop(m);
		pod_delete(m, MINUTE);
	}
	return is_empty;
}

static void check_timeout(int host)
{
	if (!pool.has_single_replicas || !is_any_partition_offline())
		violate("REDUNDANT", "the drain of host %d times out", host);
	for (const struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		if (m->pod.host == host)
			check_eviction(m);
}

static void delete_host(int host)
{
	hosts_delete(host);
	pool.small_due_ms = w.now_ms + pool.wait_ms + SLACK_MS;
}

/* True: the drain is over. */
static bool continue_drain(int host, uint64_t end_ms)
{
	if (hosts_is_deleted(host))
		return true;
	if (!evict_pods(host)) {
		if (w.now_ms < end_ms)
			return false;
		check_timeout(host);
	}
	if (host > pool.kept_hosts)
		delete_host(host);
	return true;
}

/* Of pool.surge hosts. */
static void drain(int first)
{
	uint64_t end_ms = w.now_ms + pool.timeout_ms;

	for (int host = first; host < first + pool.surge; host++)
		hosts_set_cordoned(host, true);
	if (random_percent(40))		/* its leading replica was there */
		control_crash(random_between(0, 15 * SECOND));
	for (;; pass_moment()) {
		bool is_over = true;

		for (int host = first; host < first + pool.surge; host++)
			is_over &= continue_drain(host, end_ms);
		if (is_over)
			return;
	}
}

/* Two drains have timed out on their brokers, after the small nodes have left. */
static void delete_hosts_of_two_brokers(void)
{
	for (int host = 1; host <= 2; host++) {
		hosts_add();
		hosts_set_cordoned(host, true);
		state_store_drain(host);
		pod_delete(machine_find(false, host), MINUTE);
		pass_time(w.lost_machine_ms + SLACK_MS);
	}
	delete_host(1);
	delete_host(2);
	pass_time(2 * SLACK_MS);
	if (!machine_find(true, 1)->pod.ready || !machine_find(true, 2)->pod.ready)
		violate("REDUNDANT", "two brokers whose machines are deleted are not replaced");
}

static void replace_all_hosts_twice(void)
{
	for (int host = 1, last = 2 * hosts_count(); host <= last; host += pool.surge) {
		for (int i = 0; i < pool.surge; i++)
			hosts_add();
		drain(host);
		pass_time(random_between(20 * SECOND, MINUTE));
	}
	pass_time(min(pool.timeout_ms, HOUR));
}

/* Karpenter drains all machines that were created together at once, and deletes each one when it is empty. */
static void expire_all_hosts_twice(void)
{
	pool.surge = hosts_count();
	replace_all_hosts_twice();
}

/* AKS adds a spare machine for the time of the upgrade. Each other one comes back under its name, with blank disks. */
static void reimage_all_hosts(void)
{
	pool.kept_hosts = hosts_count();
	int spare = hosts_add();

	for (int host = 1; host <= pool.kept_hosts; host++) {
		drain(host);
		pass_time(random_between(MINUTE, 6 * MINUTE));
		hosts_reimage(host);
		hosts_set_cordoned(host, false);
	}
	drain(spare);
	pass_time(pool.timeout_ms);
}

/* The pods of one machine are deleted, and cannot start again for long. BLAME guards their volumes. */
static void block_pods(void)
{
	uint64_t duration_ms = random_between(w.lost_machine_ms, 4 * w.lost_machine_ms);
	int victim = (int)random_between(1, QUORUM_NODES);
	bool is_everywhere = random_percent(50);

	hosts_add();
	for (int host = 1; host <= hosts_count(); host++)
		if (host == victim || is_everywhere)
			hosts_block_pods(host, duration_ms);
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		if (m->pod.host == victim)
			pod_delete(m, MINUTE);
	state_store_delete_pod_on(victim);
	pass_time(duration_ms + SLACK_MS);
}

/* Returns how many new processes the nodes get. */
static int count_restarts(uint64_t ms)
{
	int restarts = 0;

	for (uint64_t end_ms = w.now_ms + ms; w.now_ms < end_ms;) {
		uint64_t from_ms = w.now_ms;

		world_run_until(w.now_ms + MINUTE);
		for (const struct machine *m = w.machines; m < w.machines + MACHINES; m++)
			restarts += m->process.started_ms > from_ms;
	}
	return restarts;
}

static void reboot_host(int host)
{
	pool.kept_hosts = hosts_count();
	drain(host);
	pass_time(2 * MINUTE);
	if (count_restarts(random_between(0, 20 * MINUTE)) > 0 && hosts_count() == QUORUM_NODES)
		violate("NO-LOOP", "a node is restarted although no machine has room for it");
	cloud.ignores_preferences = random_percent(30);
	hosts_set_cordoned(host, false);
	/* A node is tried at once, after 15 minutes and after another hour. The limits leave some room. */
	if (count_restarts(2 * HOUR) > (cloud.ignores_preferences ? 16 : 4))
		violate("NO-LOOP", "nodes are restarted again and again for sharing a machine");
	if (is_listed(META_LAUNCHER_ONE_MACHINE) && !cloud.ignores_preferences)
		violate("REDUNDANT", "two nodes stay on one machine although another has room");
}

/* Another zone has room for the node of the store meanwhile. */
static void lose_zone_of_store_node(void)
{
	hosts_add();
	state_store_lose_zone((int)rng_below(&w.rng, STORE_NODES), 2 * w.lost_machine_ms);
	pass_time(2 * w.lost_machine_ms + SLACK_MS);
}

/* The earlier control plane begins the upgrade, and has restarted some nodes with its own image when it is replaced. */
static void upgrade_during_helm_upgrade(void)
{
	const struct machine *last = &w.machines[rng_below(&w.rng, QUORUM_NODES)];
	uint64_t begin_ms = w.now_ms;

	operator_upgrade();
	while (last->process.started_ms <= begin_ms && w.now_ms < begin_ms + HOUR)
		pass_moment();
	policies_install_patch_release();
	pass_time(HOUR);
	if (!w.cluster || update_find_running(w.cluster))
		violate("PROMPT", "the upgrade does not end");
	for (const struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		if (m->pod.uid && strcmp(record_text(m->pod.settings, "image"), policies_image()) != 0)
			violate("AS-DESCRIBED", "the upgrade has ended, and %s runs the earlier image", m->name);
}

void cloud_run(void)
{
	if (pool.has_single_replicas)
		metadata_create_topic("cache", 1);
	pass_time(20 * SECOND);
	if (is_listed(META_LAUNCHER_POOL_UPGRADE) != (pool.wait_ms > 0 || pool.has_single_replicas))
		violate("SAYS-WHY", "health is wrong about whether nodes.readMachines is needed");
	if (pool.gets_patch_release)
		upgrade_during_helm_upgrade();
	w.faults_on = true;
	if (pool.loses_zone)
		lose_zone_of_store_node();
	if (pool.only_reboots)
		reboot_host((int)random_between(1, QUORUM_NODES));
	else if (pool.loses_two_brokers && w.truth->topics_n == 1)	/* each partition has three replicas */
		delete_hosts_of_two_brokers();
	else if (pool.expires)
		expire_all_hosts_twice();
	else if (pool.reimages)
		reimage_all_hosts();
	else if (pool.blocks_pods)
		block_pods();
	else
		replace_all_hosts_twice();
	for (int index = 0; index < STORE_NODES; index++)
		if (!state_store_is_ready(index))
			violate("REDUNDANT", "node %d of the store stays down", index);
	if (api_find(KUBE_CLAIM, "sim-store" PLACEHOLDER_SUFFIX))
		violate("AS-DESCRIBED", "the claim of the store's placeholder is left over");
	w.faults_on = false;
	faults_end();
}
