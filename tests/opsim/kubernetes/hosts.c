/*
 * hosts.c - Kubernetes' machines with their local volumes, the scheduler, and the invariants of a replacement.
 *
 * A `struct machine` is one node of the cluster, wherever it runs. Hosts are numbered from 1.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "kubernetes.h"

#define HOSTS_MAX 256
#define KUBELET_RETRY_MAX_MS (122 * SECOND)

enum room {				/* for a node that has lost its host */
	ROOM_ON_SPARES,
	ROOM_BESIDE_OTHERS,
	ROOM_NOWHERE,			/* the volumes are static, and all are taken */
	ROOM_KINDS,
};

static struct host {
	uint64_t away_ms;		/* since when it has last been lost or cordoned */
	uint64_t lost_until_ms, cordoned_until_ms;
	uint64_t deletion_ms;		/* when an autoscaler deletes its Node; 0: never */
	uint64_t blocked_until_ms;	/* no new pod starts there */
	uint64_t switch_back_ms;	/* until then it is lost together with others, by one cause */
	bool is_full;
} hosts[HOSTS_MAX];

static struct {
	enum room room;
	bool may_be_read;
	bool has_new_wording;		/* the launcher knows none of the scheduler's messages */
	bool has_waiting_pods;		/* of others, which take the room that a placeholder leaves */
	int hosts_n;
	int homes[MACHINES];		/* the host that last had each node */
} site;

void hosts_open(void)
{
	bool are_shared = random_percent(50);

	site.room = random_percent(30) ? ROOM_ON_SPARES : (enum room)rng_below(&w.rng, ROOM_KINDS);
	site.may_be_read = random_percent(50);
	site.has_new_wording = site.may_be_read && random_percent(50);
	for (int i = 0; i < MACHINES; i++)
		site.hosts_n = site.homes[i] = are_shared ? w.machines[i].id : i + 1;
	if (!w.has_cloud)
		return;
	site.may_be_read = cloud.may_be_read;
	site.has_new_wording &= cloud.may_be_read;
	site.hosts_n = QUORUM_NODES;
}

int hosts_count(void)
{
	return site.hosts_n;
}

bool hosts_is_lost(int host)
{
	return w.now_ms < hosts[host].lost_until_ms;
}

static bool is_cordoned(int host)
{
	return w.now_ms < hosts[host].cordoned_until_ms;
}

bool hosts_is_deleted(int host)
{
	return hosts[host].deletion_ms > 0 && w.now_ms >= hosts[host].deletion_ms;
}

bool hosts_is_away(int host)
{
	return hosts_is_lost(host) || is_cordoned(host);
}

bool hosts_was_just_away(int host)
{
	const struct host *h = &hosts[host];

	return h->away_ms > 0 &&
	       (w.now_ms - 6 * SECOND < h->lost_until_ms || w.now_ms - 6 * SECOND < h->cordoned_until_ms);
}

void hosts_lose(int host, uint64_t return_ms)
{
	if (!hosts_was_just_away(host))
		hosts[host].away_ms = w.now_ms;
	hosts[host].lost_until_ms = return_ms ? return_ms : UINT64_MAX;
	if (!return_ms && random_percent(50))
		hosts[host].deletion_ms = w.now_ms + random_between(10 * SECOND, 2 * MINUTE);
}

void hosts_blame_switch(int host, uint64_t return_ms)
{
	hosts[host].lost_until_ms = hosts[host].switch_back_ms = return_ms;
	hosts[host].deletion_ms = 0;
}

void hosts_cordon(int host)
{
	if (hosts_was_just_away(host))
		return;
	note("host %d is cordoned", host);
	count(C_CORDON);
	hosts[host].away_ms = w.now_ms;
	hosts[host].cordoned_until_ms = w.now_ms + random_between(SECOND, 7 * w.lost_machine_ms);
}

void hosts_set_cordoned(int host, bool value)
{
	note("host %d is %s", host, value ? "cordoned" : "uncordoned");
	hosts[host].away_ms = w.now_ms;
	hosts[host].cordoned_until_ms = value ? UINT64_MAX : w.now_ms;
}

void hosts_delete(int host)
{
	note("host %d is deleted", host);
	hosts[host].lost_until_ms = UINT64_MAX;
	hosts[host].deletion_ms = w.now_ms;
}

void hosts_reimage(int host)
{
	note("host %d is reimaged", host);
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		for (int number = 1; number <= m->last_made; number++)
			m->volumes[number].is_erased |= m->volumes[number].host == host;
	state_store_erase(host);
}

void hosts_block_pods(int host, uint64_t ms)
{
	note("no pod can start on host %d", host);
	hosts[host].blocked_until_ms = w.now_ms + ms;
}

bool hosts_set_up_pod(int host, uint64_t *due_ms)
{
	if (w.now_ms >= hosts[host].blocked_until_ms)
		return true;
	*due_ms = w.now_ms + random_between(SECOND, KUBELET_RETRY_MAX_MS);
	return false;
}

void hosts_add_waiting_pods(int host)
{
	hosts[host].cordoned_until_ms = w.now_ms + random_between(5, 10) * w.lost_machine_ms;
	site.has_waiting_pods = true;
	site.room = ROOM_ON_SPARES;
	site.hosts_n = MACHINES;
}

int hosts_get(enum kube_kind kind, const char *name, json_t **ret_body)
{
	int host = (int)strtol(strchr(name, '-') + 1, NULL, 10);

	if (!site.may_be_read)
		return 403;
	if (kind == KUBE_VOLUME && cloud.has_network_volumes)
		*ret_body = json_object();
	else if (kind == KUBE_VOLUME)
		*ret_body = json_pack("{s:{s:{s:{s:[{s:[{s:s, s:[o]}]}]}}}}", "spec", "nodeAffinity", "required",
				      "nodeSelectorTerms", "matchExpressions", "key",
				      strstr(name, "system") ? LABEL_HOSTNAME : "driver/node", "values",
				      json_sprintf("host-%d", host));
	else if (!hosts_is_deleted(host))
		*ret_body = json_pack("{s:{s:{s:o}}, s:{s:b}, s:{s:[{s:s, s:s}]}}",
				      "metadata", "labels", ZONE_LABEL, json_sprintf("zone-%d", host % ZONES),
				      "spec", "unschedulable", is_cordoned(host),
				      "status", "conditions", "type", "Ready", "status",
				      hosts_is_lost(host) ? "Unknown" : "True");
	json_object_set_new(*ret_body, "kind", json_string(kube_kinds[kind].name));
	return *ret_body ? 200 : 404;
}

/* ---- the scheduler ---- */

/* A template that selects other machines looks the same to the scheduler as a machine that is gone. */
const char *hosts_explain(const struct machine *m, const struct pod *pod)
{
	const struct volume *volume = &m->volumes[pod->volume];

	if (site.has_new_wording || !volume->host || volume->terminating)
		return "no machine fits";
	if (is_cordoned(volume->host) && !hosts_is_deleted(volume->host))
		return "1 node(s) were unschedulable, 2 node(s) had volume node affinity conflict";
	return "2 node(s) had volume node affinity conflict";
}

static bool has_value(const json_t *requirements, const char *text)
{
	const json_t *requirement, *value;
	size_t i, j;

	json_array_foreach(requirements, i, requirement)
		json_array_foreach(record_get(requirement, "values"), j, value)
			if (strcmp(json_string_value(value), text) == 0)
				return true;
	return false;
}

#define REQUIRED "requiredDuringSchedulingIgnoredDuringExecution"

static bool avoids(const struct pod *pod, const struct machine *other)
{
	const json_t *term = json_array_get(record_get(pod->manifest, "spec.affinity.podAntiAffinity." REQUIRED), 0);

	return has_value(record_get(term, "labelSelector.matchExpressions"), other->name);
}

static const json_t *get_required_fields(const json_t *template)
{
	const json_t *terms = record_get(template, "spec.affinity.nodeAffinity." REQUIRED ".nodeSelectorTerms");

	return record_get(json_array_get(terms, 0), "matchFields");
}

int hosts_find_pinned(const json_t *template)
{
	const json_t *field = json_array_get(get_required_fields(template), 0);

	if (strcmp(record_text(field, "operator"), "In") != 0)
		return 0;
	const char *name = json_string_value(json_array_get(record_get(field, "values"), 0));

	return (int)strtol(strchr(name, '-') + 1, NULL, 10);
}

/* Anti-affinity works in both directions. */
static bool fits(const struct machine *m, const struct pod *pod, int host)
{
	int pinned = hosts_find_pinned(pod->manifest);
	char name[32];

	snprintf(name, sizeof name, "host-%d", host);
	if (hosts_is_away(host) || hosts[host].is_full)
		return false;
	if (pinned && host != pinned)
		return false;
	if (!pinned && has_value(get_required_fields(pod->manifest), name))
		return false;
	for (const struct machine *other = w.machines; other < w.machines + MACHINES; other++) {
		if (other->pod.host == host && avoids(pod, other))
			return false;
		if (other->placeholder.host == host && pod == &m->pod && avoids(&other->placeholder, m))
			return false;
	}
	return true;
}

int hosts_add(void)
{
	must(site.hosts_n + 1 < HOSTS_MAX);
	return ++site.hosts_n;
}

static int count_neighbours(const struct machine *m, int host)
{
	int neighbours = 0;

	for (const struct machine *other = w.machines; other < w.machines + MACHINES; other++)
		neighbours += other != m && other->is_broker == m->is_broker && other->pod.host == host;
	return neighbours;
}

/* A cloud's pool begins with a host for each broker, and then has only those that the cloud adds. */
static int choose_host_of_pool(const struct machine *m, const struct pod *pod)
{
	int last = m->volumes[pod->volume].host, best = 0;

	while (site.hosts_n < m->id)
		hosts_add();
	if (pod->volume == 1 && !last)
		return m->id;
	if (cloud.ignores_preferences && fits(m, pod, last))
		return last;
	for (int host = site.hosts_n; host > 0; host--)
		if (fits(m, pod, host) && (!best || count_neighbours(m, host) < count_neighbours(m, best)))
			best = host;
	return best;
}

/* The operator provides for a node whose volume was faulty or was given up, but not for one that moves. */
static int choose_host(const struct machine *m, const struct pod *pod)
{
	const struct volume *previous = &m->volumes[pod->volume - 1];
	bool moves = pod == &m->placeholder || (previous->is_left && !previous->terminating);
	int home = site.homes[m - w.machines], pinned = hosts_find_pinned(pod->manifest);

	if (pinned)
		return fits(m, pod, pinned) ? pinned : 0;
	if (w.has_cloud)
		return choose_host_of_pool(m, pod);
	if (fits(m, pod, home) && !(moves && site.room == ROOM_NOWHERE))
		return home;
	if (site.room == ROOM_ON_SPARES)
		return hosts_add();
	for (int i = 0; i < 2 * QUORUM_NODES && site.room == ROOM_BESIDE_OTHERS; i++)
		if (fits(m, pod, site.homes[i]))
			return site.homes[i];
	return !moves && hosts[home].lost_until_ms == UINT64_MAX ? hosts_add() : 0;
}

static void schedule_pod(struct machine *m, struct pod *pod)
{
	struct volume *volume = &m->volumes[pod->volume];

	if (!pod->uid || pod->host || pod->deleting || !volume->serial || volume->terminating ||
	    policies_is_unschedulable(pod->settings))
		return;
	if (cloud.has_network_volumes && pod == &m->placeholder) {
		pod->host = choose_host(m, pod);
		return;
	}
	if (!volume->host || cloud.has_network_volumes)
		volume->host = choose_host(m, pod);
	if (!volume->host || !fits(m, pod, volume->host))
		return;
	pod->host = volume->host;
	note("the %s of %s gets host %d", pod == &m->pod ? "pod" : "placeholder", m->name, pod->host);
	if (pod == &m->pod)
		site.homes[m - w.machines] = pod->host;
}

static bool can_start_placeholder(struct machine *m)
{
	struct pod *pod = &m->placeholder;

	if (!pod->host || hosts_is_lost(pod->host) || w.now_ms < pod->due_ms)
		return false;
	if (pod->host == m->pod.host && machine_is_down(m))
		return false;
	if (policies_never_starts(pod->settings) || m->volumes[pod->volume].is_erased)
		return false;
	return hosts_set_up_pod(pod->host, &pod->due_ms);
}

static void step_placeholder(struct machine *m)
{
	struct pod *pod = &m->placeholder;

	if (!m->placeholder_manifest || hosts_is_deleted(pod->host)) {
		*pod = (struct pod){ 0 };
		return;
	}
	if (!pod->uid && policies_admit_pod()) {
		note("%s gets a placeholder", m->name);
		*pod = (struct pod){ .uid = ++w.serials, .manifest = m->placeholder_manifest, .settings = m->template,
				     .volume = objects_mounted_volume(m->placeholder_manifest),
				     .due_ms = w.now_ms + random_between(100, 5 * SECOND) };
	}
	schedule_pod(m, pod);
	if (!pod->running && can_start_placeholder(m)) {
		pod->running = true;
		pod->run = 1;
	}
}

/* Left to chance, a machine would seldom return in the seconds in which its node moves. */
static void hasten_return(const struct machine *m)
{
	int host = m->volumes[m->placeholder.volume - 1].host;

	if (hosts_is_away(host) && hosts[host].lost_until_ms != UINT64_MAX &&
	    random_percent(m->placeholder.running ? 12 : 1))
		hosts[host].lost_until_ms = hosts[host].cordoned_until_ms = w.now_ms;
}

void hosts_step(struct machine *m)
{
	if (hosts_is_deleted(m->pod.host)) {
		count(C_NODE_DELETED);
		pod_remove(m);
	}
	if (site.has_waiting_pods && m->pod.volume == 2 && m->volumes[2].host > MACHINES && !m->pod.host)
		hosts[m->volumes[2].host].is_full = true;
	if (m->placeholder.host && !site.has_waiting_pods && !w.has_cloud)
		hasten_return(m);
	schedule_pod(m, &m->pod);
	step_placeholder(m);
}

/* ---- invariants ---- */

static bool are_peers(const struct machine *a, const struct machine *b)
{
	if (a == b || a->is_broker != b->is_broker)
		return false;
	for (int index = 0; index < PARTITIONS_MAX; index++) {
		const struct meta_part *part = metadata_partition(index);

		if (part && meta_ids_has(&part->replicas, a->id) && meta_ids_has(&part->replicas, b->id))
			return true;
	}
	return !a->is_broker;
}

bool hosts_is_known_as_deleted(int host)
{
	return site.may_be_read && hosts_is_deleted(host);
}

void hosts_check_move(struct machine *m, int number)
{
	int from = m->volumes[number].host, to = m->volumes[number + 1].host;
	uint64_t away_for_ms = w.now_ms - hosts[from].away_ms;
	bool is_intact = !m->volumes[number].is_erased && !hosts_is_known_as_deleted(from);

	if (is_intact && away_for_ms < w.lost_machine_ms)
		violate("BLAME", "the machine of %s is replaced while it may be about to return", m->name);
	if (m->is_broker && w.now_ms < hosts[from].switch_back_ms)
		violate("BLAME", "the machine of %s is replaced although only its rack's switch has failed", m->name);
	for (struct machine *other = w.machines; other < w.machines + MACHINES && to && to != from; other++)
		if (are_peers(m, other) && machine_volume(other)->host == to)
			violate("NO-WORSE", "%s is moved to the machine of %s", m->name, other->name);
}

void hosts_check_return(struct machine *m, uint64_t elapsed_ms)
{
	const struct volume *old = &m->volumes[m->volume > 0 ? m->volume - 1 : 0];
	bool is_shut_out = old->is_left && !hosts_is_away(old->host) && m->pod.uid && !m->pod.host &&
			   !m->volumes[m->pod.volume].formatted &&
			   !policies_is_unschedulable(m->pod.settings) && !w.faults_on;

	m->shut_out_ms = is_shut_out ? m->shut_out_ms + elapsed_ms : 0;
	if (m->shut_out_ms > 4 * HOUR)
		violate("NO-WORSE", "the machine of %s is back with its data, and the node stays down", m->name);
}

const char *hosts_find_difference(void)
{
	bool is_listed = meta_conf_get(w.truth, "brokers", STR(META_LAUNCHER), META_LAUNCHER_ONE_MACHINE) != NULL;
	bool is_fatal = state_store_shares_host();

	for (int i = 0; i < QUORUM_NODES; i++)
		is_fatal |= w.machines[i].pod.host == w.machines[(i + 1) % QUORUM_NODES].pod.host;
	for (int index = 0; index < PARTITIONS_MAX; index++) {
		const struct meta_part *part = metadata_partition(index);

		for (int32_t i = 0; part && i < part->isr.n; i++) {
			int host = machine_find(true, part->isr.v[i])->pod.host, lost = 0;

			for (int32_t j = 0; j < part->isr.n; j++)
				lost += machine_find(true, part->isr.v[j])->pod.host == host;
			is_fatal |= lost > 1 && (lost == part->isr.n || part->isr.n - lost < part->min_isr);
		}
	}
	w.result->counters[C_ONE_MACHINE] |= is_fatal;
	return is_fatal == is_listed ? NULL : "health is wrong about whether the cluster depends on one machine";
}
