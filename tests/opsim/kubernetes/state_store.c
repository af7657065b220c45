/* state_store.c - the pods and claims of the chart's state store, as the launcher sees them. */
#include <stdio.h>

#include "kubernetes.h"

#define NODES 3

enum store_pod {
	POD_READY,
	POD_UNREADY,
	POD_TERMINATING,		/* on a machine that is gone */
	POD_UNSCHEDULABLE,
	POD_STATES,
};

static enum store_pod pods[NODES];
static uint64_t changed_ms, next_change_ms;
static int wrong_ticks;

bool state_store_shares_host(void)
{
	return w.has_store_pods && w.fills_volumes;	/* any third of the seeds would do */
}

static void set_pod(int index, enum store_pod state)
{
	int host = state_store_shares_host() ? index / 2 : index;
	char name[32];

	snprintf(name, sizeof name, "data-sim-store-%d", index);
	pods[index] = state;
	changed_ms = w.now_ms;
	api_publish(STORE_CLAIMS, name, json_pack("{s:{}, s:{s:s}}", "metadata", "spec", "volumeName", name));
	api_publish(STORE_PODS, name + strlen("data-"),
		    json_pack("{s:{s:o}, s:{s:o, s:i, s:s*}, s:{s:[{s:s, s:s}]}}",
			      "spec", "nodeName", json_sprintf("system-%d", host),
			      "metadata", "uid", json_sprintf("%d", ++w.serials),
			      "deletionGracePeriodSeconds", 1,
			      "deletionTimestamp", state == POD_TERMINATING ? "now" : NULL,
			      "status", "conditions", "type", state == POD_UNSCHEDULABLE ? "PodScheduled" : "Ready",
			      "status", state == POD_READY ? "True" : "False"));
}

static int count_missing(void)
{
	return (pods[0] != POD_READY) + (pods[1] != POD_READY) + (pods[2] != POD_READY);
}

static bool is_last_copy_at_stake(void)
{
	return count_missing() > 1 && w.now_ms - changed_ms > 6 * SECOND;
}

void state_store_delete(int collection, const char *name)
{
	if (collection == STORE_CLAIMS)
		violate("NO-WORSE", "%s is deleted before its node has another place", name);
	if (is_last_copy_at_stake())
		violate("LAST-COPY", "%s is removed while another node of the store is down", name);
	count(C_STORE_POD_REMOVED);
	set_pod(name[strlen(name) - 1] - '0', POD_UNSCHEDULABLE);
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

void state_store_step(void)
{
	if (!w.has_store_pods)
		return;
	if (changed_ms == 0)
		for (int index = 0; index < NODES; index++)
			set_pod(index, POD_READY);
	if (w.faults_on && w.now_ms >= next_change_ms) {
		set_pod((int)rng_below(&w.rng, NODES), (enum store_pod)rng_below(&w.rng, POD_STATES));
		next_change_ms = w.now_ms + random_between(SECOND, 3 * MINUTE);
	}
	if (w.cluster && api_server_is_watched())
		check_report(w.cluster->control->store_failure);
	else
		wrong_ticks = 0;
}
