/* eviction.c - planned stops, which share a cluster's disruption budgets with node drains. See KUBE-5. */
#include "control/kubernetes/launcher_in.h"

#include <stdio.h>
#include <string.h>

#include "base/mutant.h"
#include "control/kubernetes/pod_status.h"
#include "control/store/record.h"
#include "os/log_os.h"

/* In the message of RBAC. A Role of the operator's own may not allow evictions. */
#define NOT_PERMITTED "cannot create resource \"pods/eviction\""
#define RETRY_WINDOW_MS 10000		/* in which a refused stop is tried again, if it is still wanted */

static bool has_refused_stop(const struct cluster *cluster, enum node_kind kind)
{
	for (const struct node *node = cluster->nodes; node; node = node->next) {
		const struct kubernetes_node *state = node->launcher_data;

		if (node->kind != kind || !state || state->refused_stops == 0)
			continue;
		if (control_now_ms() < state->stop_retry_ms + RETRY_WINDOW_MS)
			return true;
	}
	return false;
}

/* KUBE-7 */
static enum budget_plan plan_budget_for_others(struct launcher *l, const struct cluster *cluster, enum node_kind kind)
{
	/*
	 * The budget opens for a planned stop that it has refused. Unlike a drain, a restart removes no machine, and
	 * other nodes that wait must not block a change of this cluster.
	 */
	if (has_refused_stop(cluster, kind) || mutant(ALLOWS_NEXT_DRAIN))
		return BUDGET_OPEN;
	for (const struct node *node = cluster->nodes; node; node = node->next)
		if (plan_holds_budget(node, kind))
			return BUDGET_CLOSE;
	return kubernetes_plan_budget_for_store(l, cluster, kind);
}

int kubernetes_ensure_budget(struct launcher *l, const struct cluster *cluster, enum node_kind kind, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	enum budget_plan plan = mutant(LEAVES_BUDGET_OPEN) ? BUDGET_OPEN : plan_budget(cluster, kind);

	if (plan == BUDGET_OPEN)
		plan = plan_budget_for_others(l, cluster, kind);
	if (plan != BUDGET_KEEP)
		return kube_ensure(&k->objects, KUBE_BUDGET,
				   manifest_budget(&k->options, cluster, kind, plan == BUDGET_CLOSE), why);
	snprintf(why, CONTROL_WHY_BYTES, "waiting to see whether the other nodes are ready");
	return E_AGAIN;
}

int kubernetes_end_pod(struct launcher *l, const json_t *pod, char *why)
{
	struct kubernetes_launcher *k = kubernetes_of(l);
	const char *name = record_text(pod, "metadata.name");

	/* The request fails if the pod has become ready since. */
	if (!pod_has_condition(pod, "Ready") || k->may_not_evict || mutant(BYPASSES_BUDGET))
		return kube_delete(&k->objects, KUBE_POD, name, KUBE_DEFAULT_GRACE, why);
	int err = kube_evict(&k->objects, name, why);

	if (err != E_IO || !strstr(why, NOT_PERMITTED))
		return err;
	k->may_not_evict = true;
	log_os("control", LOG_OS_WARN, "pods are deleted without asking their disruption budget", why,
	       "Allow creating pods/eviction, and restart the control plane.");
	return E_AGAIN;
}

void kubernetes_note_refused_stop(struct node *node, const char *why)
{
	struct kubernetes_node *state = node->launcher_data;

	state->is_stop_refused = true;
	state->stop_retry_ms = control_now_ms() + plan_stop_retry_ms(++state->refused_stops);
	snprintf(state->stop_refusal, sizeof state->stop_refusal, "%s", why);
}

static const char *find_stop_obstacle(struct launcher *l, const struct node *node)
{
	const struct kubernetes_node *state = node->launcher_data;
	const char *outage = kubernetes_of(l)->objects.caches[KUBE_POD].error;

	if (outage[0])
		return outage;
	return control_now_ms() < state->stop_retry_ms ? state->stop_refusal : NULL;
}

void kubernetes_observe_pod(struct launcher *l, struct node *node, const json_t *pod)
{
	struct kubernetes_node *state = node->launcher_data;
	struct node_process *process = &state->process;

	pod_inspect_containers(pod, process);
	process->is_evicted = process->running && kube_is_terminating(pod);
	process->awaits_eviction = state->stop != STOP_NONE && state->is_stop_planned;
	process->is_unready = process->running && !pod_has_condition(pod, "Ready");
	process->is_outdated = kubernetes_is_outdated(l, node, pod);
	process->is_template_accepted = kubernetes_template_is_accepted(node);
	process->has_other_image = kubernetes_has_other_image(l, node);
	process->has_outdated_image = process->running && kubernetes_has_outdated_image(l, node, pod);
	process->blocks_drain = pod_blocks_drain(pod);
	kubernetes_observe_machine(l, node, pod);
	const char *obstacle = process->running ? find_stop_obstacle(l, node) : NULL;

	if (obstacle)
		snprintf(state->stop_obstacle, sizeof state->stop_obstacle, "cannot be stopped now: %.480s", obstacle);
	process->stop_obstacle = obstacle ? state->stop_obstacle : NULL;
	if (!process->running)
		state->refused_stops = 0;
}
