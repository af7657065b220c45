/* launchers.c - models of the two launchers. They follow launcher/local*.c and the files of kubernetes/. */
#include <stdio.h>

#include "control/kubernetes/stop_plan.h"
#include "control/launcher/launcher.h"
#include "control/operations/revision.h"
#include "control/store/digest.h"
#include "control/store/record.h"
#include "control/settings.h"
#include "world.h"

#define CONFIRMATION_MS MINUTE

struct model_node {			/* Kubernetes only */
	int pod_uid, run;
	struct node_process process;
	bool stop, force, stops_terminating;
	uint64_t stop_ms, terminating_ms;
	bool is_planned, is_refused;
	int refusals;
	uint64_t retry_ms;
};

static struct machine *machine_of(const struct node *node)
{
	return machine_find(node->kind == NODE_BROKER, node->id);
}

static bool is_out(char *why)
{
	snprintf(why, CONTROL_WHY_BYTES, "the launcher has an outage");
	return w.now_ms < w.launcher_outage_until_ms;
}

static json_t *build_settings(const struct node *node)
{
	json_t *settings = settings_for_node(node, 1);

	if (node->kind == NODE_BROKER)
		json_object_set(settings, "instanceType",
				record_get(node->cluster->record, "spec.brokerNodeGroupInfo.instanceType"));
	if (!w.is_kubernetes)
		return settings;
	const char *present = record_text(machine_of(node)->template, "image");
	char digest[17];

	json_object_set_new(settings, "template", json_integer(record_int(node->start.revision, "template")));
	json_object_set_new(settings, "image", json_string(revision_choose_image(node, present, policies_image())));
	record_digest(settings, sizeof digest / 2, digest);
	json_object_set_new(settings, "digest", json_string(digest));
	return settings;
}

static const char *digest_of(const json_t *settings)
{
	return record_text(settings, "digest");
}

static void describe_exit(bool failed, struct node_process *ret)
{
	*ret = (struct node_process){ .failed = failed };
	snprintf(ret->exit, sizeof ret->exit, failed ? "exited with status 1" : "is not running");
}

static void make_volume(const struct node *node, int volume)
{
	int64_t gib = spec_get_volume_size(cluster_get_spec(node->cluster));
	struct machine *m = machine_of(node);

	if (volume == VOLUMES_MAX)
		violate("ENDS", "%s gets one new volume after another", m->name);
	note("%s gets volume %d", m->name, volume);
	m->volumes[volume] = (struct volume){ .serial = ++w.serials, .asked_gib = gib, .device_gib = gib,
					      .mounted_gib = gib };
	m->last_made = volume > m->last_made ? volume : m->last_made;
	control_crash_point();
}

/* ---- both ---- */

static int allocate_node(struct launcher *l, struct node *node, char *why)
{
	(void)l;
	why[0] = 0;
	json_object_set_new(node->record, "address", json_string(node->name));
	return OK;
}

static int allocate_cluster(struct launcher *l, struct cluster *cluster, char *why)
{
	for (struct node *node = cluster->nodes; node; node = node->next)
		allocate_node(l, node, why);
	json_object_set_new(cluster->record, "portOffset", json_integer(0));
	return OK;
}

static bool is_name_free(struct launcher *l, const struct control *control, const char *name, char *why)
{
	(void)l, (void)control, (void)name;
	snprintf(why, CONTROL_WHY_BYTES, "its data is on the machines");
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		if (machine_volume(m)->serial)
			return false;
	return true;
}

static bool has_clusters(struct launcher *l, char *why)
{
	return !is_name_free(l, NULL, NULL, why);
}

static int find_highest_broker(struct launcher *l, const struct cluster *cluster)
{
	int id = BROKERS_MAX;

	(void)cluster;
	while (id > 0 && !(l->is_remote ? machine_find(true, id)->view.claims : machine_find(true, id)->volume > 0))
		id--;
	return id;
}

static int destroy_node(struct launcher *l, struct node *node, char *why)
{
	struct machine *m = machine_of(node);

	if (is_out(why))
		return l->is_remote ? E_AGAIN : E_IO;
	if (l->is_remote) {
		l->calls->stop(l, node, true);
		m->replicas = 0;
		m->template = NULL;
		if (m->pod.uid)
			return E_AGAIN;
	}
	note("%s is destroyed", m->name);
	for (int i = 0; i < VOLUMES_MAX; i++) {
		check_give_up(m, i);
		m->volumes[i] = (struct volume){ 0 };
	}
	m->volume = 0;
	m->view = (struct kubernetes_view){ 0 };
	control_crash_point();
	return OK;
}

static int destroy_cluster(struct launcher *l, struct cluster *cluster, char *why)
{
	int err = OK;

	for (struct node *node = cluster->nodes; node && err == OK; node = node->next)
		err = destroy_node(l, node, why);
	return err;
}

static void open_node(struct launcher *l, struct node *node)
{
	struct model_node *state = node->launcher_data = mem_alloc(sizeof *state);
	struct machine *m = machine_of(node);

	describe_exit(false, &state->process);
	if (!l->is_remote)
		return;
	if (m->replicas > 0 && !m->pod.deleting)	/* a request to stop has died with the control plane */
		m->process.stop_asked = m->process.kill_asked = false;
	int64_t recorded = record_int(node->record, "volume"), planned = m->template ? m->volume : 0;
	int64_t volume = m->view.pod.uid && !m->view.pod.deleting ? m->view.pod.volume :
			 planned > recorded ? planned : recorded;

	if (volume != recorded) {
		json_object_set_new(node->record, "volume", json_integer(volume));
		if (recorded > 0)
			node_drop_volume_served(node);
		cluster_save(node->cluster);
	}
	if (m->view.pod.run > 0)
		*state = (struct model_node){ m->view.pod.uid, m->view.pod.run, .process.running = true };
}

static void close_node(struct launcher *l, struct node *node)
{
	(void)l;
	mem_free(node->launcher_data);
}

static void describe_log(struct launcher *l, const struct node *node, char *ret)
{
	(void)l;
	snprintf(ret, CONTROL_WHY_BYTES, "the log of %s", node->name);
}

static uint64_t volume_used_bytes(struct launcher *l, struct node *node)
{
	(void)l, (void)node;
	return 0;
}

static void note_stop(struct machine *m, bool force)
{
	if (m->process.state != PROCESS_NONE && !m->process.stop_asked)
		check_stop(m);
	m->process.stop_asked = true;
	m->process.kill_asked |= force;
}

/* ---- local ---- */

static int local_start(struct launcher *l, struct node *node, char *why)
{
	struct machine *m = machine_of(node);

	(void)l;
	if (m->process.state != PROCESS_NONE)
		return OK;
	if (is_out(why))
		return E_IO;
	process_start(m, build_settings(node), m->volume);
	control_crash_point();
	return OK;
}

static void local_stop(struct launcher *l, struct node *node, bool force)
{
	struct machine *m = machine_of(node);

	(void)l;
	note_stop(m, force);
	if (force)
		process_end(m, false);
	else
		process_terminate(m);
	control_crash_point();
}

static void local_poll(struct launcher *l, struct node *node, struct node_process *ret)
{
	const struct process *p = &machine_of(node)->process;

	(void)l;
	*ret = (struct node_process){ .running = true };
	if (p->state == PROCESS_NONE)
		describe_exit(p->failed, ret);
}

static enum volume_state local_volume_state(struct launcher *l, struct node *node)
{
	const struct volume *volume = machine_volume(machine_of(node));

	(void)l;
	return !volume->serial ? VOLUME_MISSING : volume->formatted ? VOLUME_FORMATTED : VOLUME_BLANK;
}

static int local_create_volume(struct launcher *l, struct node *node, char *why)
{
	struct machine *m = machine_of(node);

	(void)l;
	if (is_out(why))
		return E_IO;
	why[0] = 0;
	check_replacement(m, m->volume);
	make_volume(node, ++m->volume);
	return OK;
}

/* ---- Kubernetes ---- */

static enum volume_state kubernetes_volume_state(struct launcher *l, struct node *node)
{
	const struct kubernetes_view *view = &machine_of(node)->view;
	int64_t volume = record_int(node->record, "volume");

	(void)l;
	if (!(view->claims >> volume & 1))
		return VOLUME_MISSING;
	if (view->terminating_claims >> volume & 1)
		return view->pod.run > 0 && !view->pod.deleting && view->pod.volume == volume ? VOLUME_TERMINATING :
		       view->finalizers >> volume & 1 ? VOLUME_RETAINED : VOLUME_MISSING;
	return node->serving || node_get_volume_served(node) ? VOLUME_FORMATTED : VOLUME_BLANK;
}

/* True: the cache shows it. A request that is based on an outdated claim fails. */
static bool set_finalizer(struct node *node, bool value)
{
	struct machine *m = machine_of(node);
	int number = (int)record_int(node->record, "volume");
	struct volume *volume = &m->volumes[number];
	bool is_terminating = m->view.terminating_claims >> number & 1, has = m->view.finalizers >> number & 1;

	if (!(m->view.claims >> number & 1) || (value && is_terminating))
		return true;
	if (has == value)
		return !value || volume->has_finalizer;
	if (w.now_ms >= w.launcher_outage_until_ms && volume->serial && volume->terminating == is_terminating &&
	    volume->has_finalizer != value) {
		note("%s: the finalizer is %s", m->name, value ? "added" : "removed");
		if (!value && is_terminating && !(m->pod.run > 0 && !m->pod.deleting)) {
			count(C_CLAIM_RETAINED);
			check_give_up(m, number);
		}
		volume->has_finalizer = value;
		volume->is_exposed = false;
		control_crash_point();
	}
	return false;
}

static bool protect_volume(struct node *node)
{
	return !cluster_is_in_state(node->cluster, "ACTIVE") || set_finalizer(node, true);
}

static bool ensure_budget(const struct cluster *cluster, enum node_kind kind)
{
	int nodes = kind == NODE_BROKER ? cluster_count_brokers(cluster) : QUORUM_NODES;
	enum budget_plan plan = plan_budget(cluster, kind);

	if (plan != BUDGET_KEEP)
		policies_set_budget(kind == NODE_BROKER, nodes - (plan == BUDGET_OPEN), quorum_works());
	return plan != BUDGET_KEEP;
}

static void kubernetes_maintain(struct launcher *l, struct cluster *cluster, node_predicate *is_in_sync)
{
	(void)l, (void)is_in_sync;
	ensure_budget(cluster, NODE_QUORUM);
	ensure_budget(cluster, NODE_BROKER);
	for (struct node *node = cluster->nodes; node; node = node->next) {
		const struct pod *pod = &machine_of(node)->view.pod;

		if (!((struct model_node *)node->launcher_data)->stop && node->process.running && pod->run > 0 &&
		    !pod->deleting && pod->volume == record_int(node->record, "volume"))
			set_finalizer(node, false);
		if (pod->uid && pod->settings == machine_of(node)->template)
			revision_note_process(node, record_text(pod->settings, "image"), digest_of(pod->settings));
		if (node->serving && !node_json_machine(node))
			node_put_machine(node, json_string(node->name));
	}
}

static json_t *kubernetes_build_revision(struct launcher *l, const struct cluster *cluster)
{
	(void)l, (void)cluster;
	return json_pack("{s:i, s:{}}", "template", policies_template(), "options");
}

static int kubernetes_delete_volume(struct launcher *l, const struct node *node, int64_t volume, char *why)
{
	struct machine *m = machine_of(node);

	(void)l;
	if (!(m->view.claims >> volume & 1))
		return OK;
	if (!is_out(why) && m->volumes[volume].serial) {
		check_old_claim(m, (int)volume);
		m->volumes[volume] = (struct volume){ 0 };
		control_crash_point();
	}
	return E_AGAIN;
}

static int kubernetes_reserve_place(struct launcher *l, struct node *node, uint64_t peers, char *why)
{
	(void)l, (void)node, (void)peers;
	return is_out(why) ? E_AGAIN : OK;
}

static int kubernetes_create_volume(struct launcher *l, struct node *node, char *why)
{
	struct machine *m = machine_of(node);
	int volume = (int)record_int(node->record, "volume");

	(void)l;
	if (!(m->view.claims >> (volume + 1) & 1)) {
		if (!is_out(why) && !m->volumes[volume + 1].serial)
			make_volume(node, volume + 1);
		snprintf(why, CONTROL_WHY_BYTES, "the claim is being created");
		return E_AGAIN;
	}
	snprintf(why, CONTROL_WHY_BYTES, "the old claim is being released");
	if (!set_finalizer(node, false))
		return E_AGAIN;
	why[0] = 0;
	m->volumes[volume].is_exposed = false;
	check_replacement(m, volume);
	json_object_set_new(node->record, "volume", json_integer(volume + 1));
	node_drop_volume_served(node);
	cluster_save(node->cluster);
	return OK;
}

/* A claim that is deleted later is judged when it goes. */
static void check_release(struct machine *m)
{
	struct volume *volume = &m->volumes[m->pod.volume];

	if (m->pod.run == 0 || m->pod.deleting)
		return;
	volume->is_exposed = !volume->terminating;
	if (volume->terminating && !volume->has_finalizer)
		check_give_up(m, m->pod.volume);
}

static void delete_pod(struct node *node, uint64_t grace_ms)
{
	struct model_node *state = node->launcher_data;
	struct machine *m = machine_of(node);

	if (m->pod.uid != m->view.pod.uid)	/* the precondition of the request fails */
		return;
	if (!m->pod.deleting) {
		check_release(m);
		m->process.stop_asked = true;
		state->terminating_ms = 0;
	}
	pod_delete(m, grace_ms);
	state->terminating_ms = state->terminating_ms ? state->terminating_ms : w.now_ms;
	if (!node->serving && w.now_ms - state->terminating_ms > grace_ms + CONFIRMATION_MS)
		pod_remove(m);
	control_crash_point();
}

/* As kubernetes_end_pod(). False: the budget refuses. */
static bool end_pod(struct node *node)
{
	struct machine *m = machine_of(node);
	const struct pod *seen = &m->view.pod;

	if (m->pod.uid != seen->uid || m->pod.deleting || (!seen->ready && m->pod.ready))
		return true;		/* the precondition of the request fails */
	if (seen->ready && !policies_allow_eviction(m))
		return false;
	w.result->counters[C_EVICTION] += seen->ready;
	check_planned_stop(m);
	m->process.awaits_budget = false;
	delete_pod(node, MINUTE);
	return true;
}

static void observe_pod(struct node *node, const struct pod *pod)
{
	struct model_node *state = node->launcher_data;
	const struct machine *m = machine_of(node);
	struct node_process *process = &state->process;
	bool is_held_up = w.now_ms < w.launcher_outage_until_ms || w.now_ms < state->retry_ms;

	process->is_evicted = process->running && pod->deleting;
	process->awaits_eviction = state->stop && state->is_planned;
	process->is_unready = process->running && !pod->ready;
	process->is_outdated = (m->template && record_int(m->template, "template") != policies_template()) ||
			       (process->running && record_int(pod->settings, "template") != policies_template());
	process->is_template_accepted = true;
	process->has_other_image = node_json_served_image(node) &&
				   !json_equal(node_json_served_image(node), record_get(m->template, "image"));
	process->is_unplaced = pod->unplaced && !pod->deleting && pod->volume == node_get_volume(node) &&
			       m->volumes[pod->volume].formatted;
	/* A template that selects other machines looks the same to the scheduler as a machine that is gone. */
	process->is_stranded = process->is_unplaced && w.now_ms >= w.launcher_outage_until_ms;
	process->stop_obstacle = process->running && is_held_up ? "cannot be stopped now" : NULL;
}

static void kubernetes_stop(struct launcher *l, struct node *node, bool force)
{
	struct model_node *state = node->launcher_data;

	if (!state->stop) {
		state->stop_ms = w.now_ms;
		state->stops_terminating = kubernetes_volume_state(l, node) == VOLUME_TERMINATING;
		state->is_refused = false;
		state->is_planned = true;
	}
	state->is_planned &= plan_needs_budget(node);
	machine_of(node)->process.awaits_budget = state->is_planned && !machine_of(node)->pod.deleting;
	note_stop(machine_of(node), force);
	state->stop = true;
	state->force |= force;
}

static void kubernetes_poll(struct launcher *l, struct node *node, struct node_process *ret)
{
	struct model_node *state = node->launcher_data;
	struct machine *m = machine_of(node);
	const struct pod *pod = &m->view.pod;

	if (state->process.running && !(pod->uid == state->pod_uid && pod->run == state->run && pod->running))
		describe_exit(pod->uid == state->pod_uid && pod->failed && !pod->deleting, &state->process);
	observe_pod(node, pod);
	*ret = state->process;
	bool ends_pod_first = state->is_planned && pod->run > 0 && !pod->deleting;

	if (!state->stop)
		return;
	enum stop_plan plan = plan_stop(&(struct stop_facts){
		.is_under_way = m->replicas == 0, .keeps_data = cluster_is_in_state(node->cluster, "ACTIVE"),
		.is_terminating = kubernetes_volume_state(l, node) == VOLUME_TERMINATING,
		.was_terminating = state->stops_terminating, .age_ms = w.now_ms - state->stop_ms,
		.ends_pod_first = ends_pod_first, .was_refused = state->is_refused });

	if (w.now_ms < w.launcher_outage_until_ms && !(plan == STOP_PLAN_WITHDRAW && ends_pod_first))
		return;
	if (plan == STOP_PLAN_WITHDRAW) {
		note("the stop of %s is withdrawn", m->name);
		count(C_STOP_WITHDRAWN);
		ret->is_stop_withdrawn = true;
		state->stop = state->force = m->process.stop_asked = m->process.kill_asked = false;
	} else if (plan != STOP_PLAN_GO && !protect_volume(node)) {
		return;
	} else if (ends_pod_first) {
		state->is_refused = !end_pod(node);
		if (state->is_refused)
			state->retry_ms = w.now_ms + plan_stop_retry_ms(++state->refusals);
	} else {
		if (m->replicas > 0 && m->pod.uid != pod->uid)
			check_release(m);
		m->replicas = 0;
		if (pod->uid)
			delete_pod(node, state->force ? SECOND : MINUTE);
	}
}

static int kubernetes_start(struct launcher *l, struct node *node, char *why)
{
	struct model_node *state = node->launcher_data;
	struct machine *m = machine_of(node);
	const struct pod *pod = &m->view.pod;

	if (state->process.running)
		return OK;
	snprintf(why, CONTROL_WHY_BYTES, "its pod is yet to be stopped");
	if (state->stop && m->replicas > 0)
		return E_AGAIN;
	state->stop = state->force = false;
	describe_exit(false, &state->process);
	if (is_out(why))
		return E_AGAIN;
	if (!m->template && !ensure_budget(node->cluster, node->kind))
		return E_AGAIN;
	if (pod->uid && !pod->unplaced && !pod->deleting && pod->volume == node_get_stranded_volume(node) &&
	    pod->volume != node_get_volume(node)) {
		node_put_volume(node, json_integer(pod->volume));
		node_mark_volume_served(node, true);
	}
	bool is_kept = m->template && revision_may_repeat_start(node, digest_of(m->template));
	json_t *settings = is_kept ? json_incref(m->template) : build_settings(node);

	if (json_equal(settings, m->template))
		json_decref(settings);
	else
		m->template = settings;
	m->volume = (int)record_int(node->record, "volume");
	m->replicas = 1;
	control_crash_point();
	snprintf(why, CONTROL_WHY_BYTES, "its pod does not run yet");
	bool is_current = json_equal(pod->settings, m->template) && pod->volume == m->volume;
	bool may_stay = kubernetes_volume_state(l, node) == VOLUME_TERMINATING ||
			(pod->ready && pod->volume == m->volume);

	if (pod->uid && (pod->deleting || (!is_current && !may_stay))) {
		if ((pod->deleting || protect_volume(node)) && pod->ready == m->pod.ready &&
		    pod->unplaced == m->pod.unplaced)	/* the precondition */
			delete_pod(node, MINUTE);
	} else if (pod->run > (pod->uid == state->pod_uid ? state->run : 0)) {
		*state = (struct model_node){ pod->uid, pod->run, .process.running = true };
		state->process.has_old_settings = !is_current;
		return OK;
	}
	return E_AGAIN;
}

static int kubernetes_prepare_node(struct launcher *l, struct node *node, char *why)
{
	if (is_out(why))
		return random_percent(2) ? E_IO : E_AGAIN;
	return volumes_ask(l, node, why);
}

struct launcher *model_launcher_open(void)
{
#define COMMON_CALLS \
	.allocate = allocate_cluster, .destroy = destroy_cluster, .allocate_node = allocate_node, \
	.destroy_node = destroy_node, .open_node = open_node, .close_node = close_node, .describe_log = describe_log, \
	.volume_used_bytes = volume_used_bytes, .is_name_free = is_name_free, \
	.has_clusters = has_clusters, .find_highest_broker = find_highest_broker
	static const struct launcher_calls local_calls = {
		COMMON_CALLS,
		.start = local_start,
		.stop = local_stop,
		.poll = local_poll,
		.volume_state = local_volume_state,
		.create_volume = local_create_volume,
		.shared_free_bytes = storage_free_bytes,
	};
	static const struct launcher_calls kubernetes_calls = {
		COMMON_CALLS,
		.start = kubernetes_start,
		.stop = kubernetes_stop,
		.poll = kubernetes_poll,
		.volume_state = kubernetes_volume_state,
		.create_volume = kubernetes_create_volume,
		.volume_gib = volumes_get_gib,
		.expand_volume = volumes_ask,
		.prepare_node = kubernetes_prepare_node,
		.maintain = kubernetes_maintain,
		.find_refusal = policies_find_refusal,
		.build_revision = kubernetes_build_revision,
		.find_revision = kubernetes_build_revision,
		.reserve_place = kubernetes_reserve_place,
		.delete_volume = kubernetes_delete_volume,
	};
	static struct launcher local = { &local_calls, .identity = "", .timeout_factor = 1 };
	static struct launcher kubernetes = { &kubernetes_calls, .identity = "", .is_remote = true, .timeout_factor = 5,
					      .freeze_grace_ms = 10000 };
	static char digest[16];

	snprintf(digest, sizeof digest, "%d", policies_template());
	kubernetes.values_digest = digest;
	kubernetes.expansion_interval_s = 6 * HOUR / SECOND;
	kubernetes.expands_offline = w.expands_offline;
	return w.is_kubernetes ? &kubernetes : &local;
}
