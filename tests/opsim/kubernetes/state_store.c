/*
 * state_store.c - the pods and claims of the chart's state store, and its placeholder, as the launcher sees them.
 *
 * In a cloud's seeds they are on the pool's hosts. In others they have hosts of their own, and fail at random.
 */
#include <stdio.h>

#include "kubernetes.h"

#define PLACEHOLDER "sim-store" PLACEHOLDER_SUFFIX

enum store_pod {
	POD_READY,
	POD_UNREADY,
	POD_TERMINATING,		/* on a machine that is gone */
	POD_UNSCHEDULABLE,
	POD_CREATING,			/* it has a host, and its container has never run; only in a cloud's seeds */
};

static struct store_node {
	enum store_pod pod;
	int host;			/* of its volume; 0: it has none */
	uint64_t ready_ms;		/* when a pod that starts becomes ready; 0: none starts */
	uint64_t zone_back_ms;		/* until then, the zone of its volume has no host */
	uint64_t set_up_ms;		/* when the kubelet next tries to set up its pod */
	bool is_erased;			/* its volume does not mount */
} nodes[STORE_NODES];

static uint64_t changed_ms, next_change_ms, placeholder_due_ms;
static int wrong_ticks, wrong_zone_ticks;
static bool has_static_volumes, has_room;

bool state_store_shares_host(void)
{
	if (!w.has_store_pods || nodes[0].pod == POD_UNSCHEDULABLE || nodes[1].pod == POD_UNSCHEDULABLE)
		return false;
	return nodes[0].host == nodes[1].host;
}

int state_store_host(int index)
{
	return nodes[index].host;
}

bool state_store_is_ready(int index)
{
	return nodes[index].pod == POD_READY;
}

static void set_pod(int index, enum store_pod state)
{
	bool is_placed = state != POD_UNSCHEDULABLE;
	const char *reason = state == POD_CREATING ? "ContainerCreating" : "CrashLoopBackOff";
	char name[32], host[32];

	snprintf(name, sizeof name, "sim-store-%d", index);
	snprintf(host, sizeof host, "%s-%d", w.has_cloud ? "host" : "system", nodes[index].host);
	note("pod %s is %s; its volume is on %s", name, state == POD_READY ? "ready" : "down", host);
	nodes[index].pod = state;
	nodes[index].ready_ms = 0;
	changed_ms = w.now_ms;
	api_publish(STORE_PODS, name,
		    json_pack("{s:{s:s*}, s:{s:o, s:i, s:s*}, s:{s:[{s:s, s:s}], s:[{s:{s:{s:s}}}]}}",
			      "spec", "nodeName", is_placed ? host : NULL,
			      "metadata", "uid", json_sprintf("%d", ++w.serials),
			      "deletionGracePeriodSeconds", 1,
			      "deletionTimestamp", state == POD_TERMINATING ? "now" : NULL,
			      "status", "conditions", "type", is_placed ? "Ready" : "PodScheduled",
			      "status", state == POD_READY ? "True" : "False",
			      "containerStatuses", "state", "waiting", "reason", reason));
}

static void make_claim(int index, int host)
{
	char name[32];
	const char *driver = cloud.has_network_volumes ? "ebs.csi.aws.com" : "driver";

	snprintf(name, sizeof name, "data-sim-store-%d", index);
	nodes[index].host = host;
	nodes[index].is_erased = false;
	api_publish(STORE_CLAIMS, name,
		    json_pack("{s:{s:{s:s*}}, s:{s:s, s:o}}", "metadata", "annotations", PROVISIONER,
			      has_static_volumes ? NULL : driver,
			      "spec", "storageClassName", cloud.has_network_volumes ? "standard" : "local",
			      "volumeName", json_sprintf("%s-%d", w.has_cloud ? "disk" : "system", host)));
}

static void start_pod(int index)
{
	set_pod(index, POD_UNREADY);
	nodes[index].ready_ms = w.now_ms + random_between(SECOND, 40 * SECOND);
}

static int count_missing(void)
{
	return !state_store_is_ready(0) + !state_store_is_ready(1) + !state_store_is_ready(2);
}

static bool is_last_copy_at_stake(void)
{
	return count_missing() > 1 && w.now_ms - changed_ms > 6 * SECOND;
}

/* 0: there is none. */
static int find_free_host(void)
{
	for (int host = w.has_cloud ? hosts_count() : STORE_NODES + 1; host > 0 && has_room; host--) {
		if (w.has_cloud && hosts_is_away(host))
			continue;
		if (nodes[0].host != host && nodes[1].host != host && nodes[2].host != host)
			return host;
	}
	return 0;
}

void state_store_delete(int collection, const char *name)
{
	int index = name[strlen(name) - 1] - '0';

	if (is_last_copy_at_stake())
		violate("LAST-COPY", "%s is removed while another node of the store is down", name);
	if (collection == STORE_CLAIMS) {
		if (cloud.has_network_volumes)
			violate("NO-WORSE", "%s is deleted although its network volume is intact", name);
		if (w.has_cloud && !nodes[index].is_erased && !hosts_was_just_away(nodes[index].host))
			violate("BLAME", "%s is deleted although its machine and its volume are intact", name);
		if (!find_free_host() && nodes[index].pod != POD_CREATING)
			violate("NO-WORSE", "%s is deleted before its node has another place", name);
		api_publish(STORE_CLAIMS, name, NULL);
		nodes[index].host = 0;
		set_pod(index, POD_UNSCHEDULABLE);
	} else if (w.has_cloud && index == 0 && !api_find(STORE_CLAIMS, "data-sim-store-0")) {
		/* The scheduler refuses the next pod, and does not try again. */
		api_publish(STORE_CLAIMS, "data-sim-store-0", json_pack("{s:{}}", "metadata"));
		set_pod(index, POD_UNSCHEDULABLE);
	} else if (!nodes[index].host) {
		make_claim(index, find_free_host());
		start_pod(index);
	} else {
		count(C_STORE_POD_REMOVED);
		set_pod(index, POD_UNSCHEDULABLE);
	}
}

bool state_store_drain(int host)
{
	for (int index = 0; index < STORE_NODES; index++) {
		if (nodes[index].host != host || nodes[index].pod == POD_UNSCHEDULABLE)
			continue;
		if (count_missing() > 0)
			return false;
		set_pod(index, POD_UNSCHEDULABLE);
	}
	return true;
}

void state_store_lose_zone(int index, uint64_t ms)
{
	nodes[index].zone_back_ms = w.now_ms + ms;
	set_pod(index, POD_UNSCHEDULABLE);
}

void state_store_erase(int host)
{
	for (int index = 0; index < STORE_NODES; index++)
		nodes[index].is_erased |= nodes[index].host == host;
}

void state_store_delete_pod_on(int host)
{
	for (int index = 0; index < STORE_NODES; index++)
		if (nodes[index].host == host)
			set_pod(index, POD_CREATING);
}

static bool can_start_placeholder(const json_t *set)
{
	int host = hosts_find_pinned(record_get(set, "spec.template"));

	if (!host)
		return find_free_host() != 0;
	return !hosts_is_away(host) && w.now_ms >= placeholder_due_ms && hosts_set_up_pod(host, &placeholder_due_ms);
}

static void refuse_dry_run(const json_t *set)
{
	const char *message = find_free_host() ? "1 node(s) didn't match pod affinity rules" :
						 "1 node(s) didn't find available persistent volumes to bind";

	api_publish(KUBE_POD, PLACEHOLDER "-0",
		    json_pack("{s:o, s:{s:[{s:s, s:s, s:s}]}}",
			      "metadata", json_deep_copy(record_get(set, "spec.template.metadata")),
			      "status", "conditions", "type", "PodScheduled", "status", "False", "message", message));
}

static void step_placeholder(void)
{
	const json_t *set = api_find(KUBE_STATEFUL_SET, PLACEHOLDER);

	if (!set || api_find(KUBE_POD, PLACEHOLDER "-0") || !api_find(KUBE_CLAIM, PLACEHOLDER))
		return;
	if (record_get(set, "spec.template.spec.affinity.podAffinity")) {
		refuse_dry_run(set);
		return;
	}
	if (!can_start_placeholder(set))
		return;
	if (has_static_volumes)
		violate("NO-WORSE", "the store's placeholder uses up a static volume");
	note("the store's placeholder runs");
	api_publish(KUBE_POD, PLACEHOLDER "-0",
		    json_pack("{s:o, s:{s:s}, s:{s:[{s:s, s:s, s:{s:{}}}]}}",
			      "metadata", json_deep_copy(record_get(set, "spec.template.metadata")),
			      "spec", "nodeName", "spare", "status", "containerStatuses", "name", CONTAINER_NAME,
			      "containerID", "1", "state", "running"));
}

static void step_node(int index)
{
	struct store_node *node = &nodes[index];

	if (node->ready_ms && w.now_ms >= node->ready_ms)
		set_pod(index, POD_READY);
	if (node->pod == POD_CREATING && !node->is_erased && w.now_ms >= node->set_up_ms &&
	    hosts_set_up_pod(node->host, &node->set_up_ms))
		start_pod(index);
	if (!w.has_cloud || node->pod != POD_UNSCHEDULABLE || !node->host)
		return;
	if (w.now_ms < node->zone_back_ms)
		return;
	if (cloud.has_network_volumes && find_free_host())
		node->host = find_free_host();
	if (!hosts_is_away(node->host))
		set_pod(index, POD_CREATING);
}

static void fail_at_random(void)
{
	int index = (int)rng_below(&w.rng, STORE_NODES);
	enum store_pod state = (enum store_pod)rng_below(&w.rng, POD_CREATING);

	next_change_ms = w.now_ms + random_between(SECOND, 3 * MINUTE);
	if (nodes[index].host)
		set_pod(index, state);
}

static void check_report(const char *report)
{
	bool is_wrong = count_missing() > 0 ? !report[0] : report[0] != 0;

	if (is_last_copy_at_stake() && strstr(report, "delete pvc"))
		violate("LAST-COPY", "health advises to delete a claim while another node of the store is down");
	wrong_ticks = is_wrong && w.now_ms > changed_ms + MINUTE ? wrong_ticks + 1 : 0;
	if (wrong_ticks > 500)
		violate("SAYS-WHY", "health is wrong about the state store");
}

static bool is_majority_in_one_zone(void)
{
	int pods[ZONES] = { 0 };

	for (int index = 0; index < STORE_NODES; index++)
		if (nodes[index].pod != POD_UNSCHEDULABLE && ++pods[nodes[index].host % ZONES] > 1)
			return true;
	return false;
}

static void check_zone_report(const char *report)
{
	bool is_expected = cloud.may_be_read && is_majority_in_one_zone();
	bool is_wrong = is_expected != (report[0] != 0);

	wrong_zone_ticks = is_wrong && w.now_ms > changed_ms + MINUTE ? wrong_zone_ticks + 1 : 0;
	if (wrong_zone_ticks > 500)
		violate("SAYS-WHY", "health is wrong about the zones of the state store");
}

static void install(void)
{
	has_static_volumes = w.has_cloud ? cloud.has_static_store : random_percent(30);
	has_room = w.has_cloud || random_percent(60);
	api_publish(STORE_SETS, "sim-store",
		    json_pack("{s:{}, s:{s:[{s:{}}], s:{s:{s:{}}, s:{s:[{}], s:[]}}}}", "metadata", "spec",
			      "volumeClaimTemplates", "spec", "template", "metadata", "labels", "spec", "containers",
			      "volumes"));
	for (int index = 0; index < STORE_NODES; index++) {
		make_claim(index, 1 + (w.fills_volumes ? index / 2 : index));	/* any third of the seeds would do */
		set_pod(index, POD_READY);
	}
}

void state_store_step(void)
{
	if (!w.has_store_pods)
		return;
	if (changed_ms == 0)
		install();
	if (w.faults_on && !w.has_cloud && w.now_ms >= next_change_ms)
		fail_at_random();
	for (int index = 0; index < STORE_NODES; index++)
		step_node(index);
	step_placeholder();
	if (!w.cluster || !api_server_is_watched()) {
		wrong_ticks = wrong_zone_ticks = 0;
		return;
	}
	check_report(w.cluster->control->store_failure);
	check_zone_report(w.cluster->control->store_zone);
}
