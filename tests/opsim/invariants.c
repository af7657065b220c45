/* invariants.c - see docs/internals/simulator.md. They are judged on the true state, not on what was observed. */
#include <stdio.h>
#include <stdlib.h>

#include "control/operations/plan.h"
#include "control/operations/update.h"
#include "control/store/record.h"
#include "control/settings.h"
#include "control/store/lost_state.h"
#include "control/store/store.h"
#include "world.h"

#define ALLOWED_MAX 32
#define OUTAGE_MAX_MS (8 * SECOND)
#define SILENT_WAIT_MAX_MS (15 * SECOND)

static int64_t allowed[ALLOWED_MAX];	/* values of retention.ms: the old one, and those of changes since */
static int allowed_n;
static bool is_restored;		/* the stored spec is no wish of the operator's, until an update names one */
static int64_t kept_retention;		/* of a cluster of the old release, until its first new configuration */

/* Within this time of a fault, the control plane cannot know of it: sessions and probes have not run out. */
static bool is_excused(void)
{
	return w.deleting || w.now_ms - w.disturbed_ms < 6 * SECOND;
}

static bool stays(const struct machine *m)
{
	return machine_works(m) && (!m->process.stop_asked || m->process.awaits_budget) && !m->pod.deleting;
}

void check_published_port(struct machine *m)
{
	if (!m->is_broker || !w.published_ports)
		return;
	const char *advertised = json_string_value(json_object_get(m->process.settings, "advertised.listeners"));
	const char *own = advertised ? strstr(advertised, "://" PUBLISHED_HOST ":") : NULL;
	int port = own ? (int)strtol(own + strlen("://" PUBLISHED_HOST ":"), NULL, 10) : 0;

	if (port < FIRST_PUBLISHED_PORT || port >= FIRST_PUBLISHED_PORT + w.published_ports)
		violate("PORTS", "%s advertises %s", m->name, advertised ? advertised : "nothing");
	for (const struct machine *other = w.machines; other < w.machines + MACHINES; other++)
		if (other->published_port && (other == m) != (other->published_port == port))
			violate("PORTS", "%s starts at port %d, and %s had %d", m->name, port, other->name,
				other->published_port);
	m->published_port = port;
	count(C_PUBLISHED);
}

static void check_restart_for_links(struct machine *m)
{
	const struct node *node = w.cluster && m->is_broker ? cluster_find_node(w.cluster, NODE_BROKER, m->id) : NULL;
	const struct operation *op = node ? operation_find_for_node(node) : NULL;

	if (!op || strcmp(record_text(op->record, "cause.code"), "CUT_OFF") != 0 || !machine_works(m) ||
	    m->process.cut_off)
		return;
	if (m->links_restart_ms && w.now_ms - m->links_restart_ms < 24 * HOUR)
		violate("NO-LOOP", "%s is restarted again for being cut off", m->name);
	m->links_restart_ms = w.now_ms;
	count(C_LINKS_RESTART);
}

void check_releases(const struct machine *m)
{
	for (const struct machine *other = w.machines; other < w.machines + MACHINES; other++)
		if (other->process.state != PROCESS_NONE && other->process.old_release != m->process.old_release)
			violate("ONE-RELEASE", "%s starts beside %s, and one of them is too old for the other", m->name,
				other->name);
}

void check_forget_restarts(void)
{
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		m->links_restart_ms = 0;
}

void check_stop(struct machine *m)
{
	check_restart_for_links(m);
	backups_check_stop(m);
	if (!m->process.awaits_budget)
		check_planned_stop(m);
}

void check_planned_stop(struct machine *m)
{
	if (!machine_works(m) || m->process.cut_off || m->pod.deleting || !machine_volume(m)->serial || is_excused())
		return;
	if (!m->is_broker && stays(&w.machines[0]) + stays(&w.machines[1]) + stays(&w.machines[2]) < QUORUM_NODES)
		violate("MIN-ISR", "%s is stopped, and the quorum needs it", m->name);
	for (int index = 0; index < PARTITIONS_MAX && m->is_broker; index++) {
		const struct meta_part *part = metadata_partition(index);
		int others = 0;

		if (!part || !meta_ids_has(&part->isr, m->id) || meta_replication_factor(part) <= part->min_isr)
			continue;
		for (int32_t i = 0; i < part->isr.n; i++)
			others += part->isr.v[i] != m->id && stays(machine_find(true, part->isr.v[i]));
		if (others < part->min_isr)
			violate("MIN-ISR", "%s is stopped, which leaves partition %d with %d in sync", m->name, index,
				others);
	}
}

static bool keeps_its_volume(struct machine *m)
{
	const struct volume *volume = machine_volume(m);

	return volume->formatted && !volume->stranded && !volume->is_erased &&
	       !(volume->terminating && m->pod.deleting && !volume->has_finalizer);
}

/* With keeps_claim, check_old_claim() guards the single replicas. */
static void check_other_copies(struct machine *m, int number, bool keeps_claim)
{
	const struct volume *volume = &m->volumes[number];
	int quorum_copies = 0;

	if (!volume->formatted || volume->stranded || volume->is_erased || w.deleting)
		return;
	count(C_VOLUME_GIVEN_UP);
	for (int i = 0; i < QUORUM_NODES; i++)
		quorum_copies += &w.machines[i] != m && keeps_its_volume(&w.machines[i]);
	if (!m->is_broker && quorum_copies < 2 && !is_excused())
		violate("LAST-COPY", "the volume of %s is given up, and the quorum needs it", m->name);
	for (int index = 0; index < PARTITIONS_MAX && m->is_broker; index++) {
		const struct meta_part *part = metadata_partition(index);
		int copies = 0;

		if (!part || w.committed[index] == 0 || volume->ends[index] < w.committed[index])
			continue;
		if (keeps_claim && meta_replication_factor(part) == 1)
			continue;
		for (int32_t i = 0; i < part->replicas.n; i++) {
			struct machine *other = machine_find(true, part->replicas.v[i]);

			copies += other != m && keeps_its_volume(other) &&
				  machine_volume(other)->ends[index] >= w.committed[index];
		}
		if (copies == 0 && meta_ids_has(&part->replicas, m->id) && (!is_excused() || part->replicas.n == 1))
			violate("LAST-COPY", "the volume of %s is given up with partition %d", m->name, index);
	}
}

void check_give_up(struct machine *m, int number)
{
	check_other_copies(m, number, false);
}

static bool has_single_replica(const struct machine *m)
{
	for (int index = 0; index < PARTITIONS_MAX && m->is_broker; index++) {
		const struct meta_part *part = metadata_partition(index);

		if (part && meta_ids_has(&part->replicas, m->id) && meta_replication_factor(part) == 1)
			return true;
	}
	return false;
}

static void check_copies_in_sync(const struct machine *m)
{
	for (int index = 0; index < PARTITIONS_MAX && m->is_broker && !is_excused(); index++) {
		const struct meta_part *part = metadata_partition(index);

		if (!part || !meta_ids_has(&part->replicas, m->id) || meta_replication_factor(part) == 1)
			continue;
		int others = part->isr.n - meta_ids_has(&part->isr, m->id);

		if (others < part->min_isr && others < part->replicas.n - 1)
			violate("MIN-ISR", "%s leaves its volume while partition %d has %d in sync", m->name,
				index, others);
	}
}

/* A machine that is gone may return, so its volume counts as a copy like any other. */
static void check_lost_machine(struct machine *m, int number)
{
	struct volume *volume = &m->volumes[number];
	bool is_stranded = volume->stranded;

	count(C_MACHINE_REPLACED);
	hosts_check_move(m, number);
	if (!hosts_is_known_as_deleted(volume->host))
		check_copies_in_sync(m);
	for (int i = 1; i <= number; i++)
		m->volumes[i].is_kept |= has_single_replica(m);
	volume->is_left = true;
	volume->stranded = false;
	check_other_copies(m, number, true);
	volume->stranded = is_stranded;
}

/* A store that is behind takes a new volume for one that has served. The Kubernetes launcher has reset that by now. */
static bool is_known_as_new(const struct machine *m)
{
	if (w.is_kubernetes || !w.cluster)
		return false;
	return !node_get_volume_served(cluster_find_node(w.cluster, m->is_broker ? NODE_BROKER : NODE_QUORUM, m->id));
}

void check_replacement(struct machine *m, int number)
{
	const struct volume *volume = &m->volumes[number];
	bool is_faulty = volume->was_corrupt || volume->disk != META_DISK_OK;

	if (number > 0 && !m->is_broker && !quorum_works() && !is_excused())
		violate("LAST-COPY", "%s gets an empty volume while the quorum has no majority", m->name);
	if (!volume->serial || volume->terminating)
		return;
	if (volume->is_erased || (hosts_was_just_away(volume->host) && (!is_faulty || volume[1].is_reserved))) {
		check_lost_machine(m, number);
		/* The node may have returned with its machine, and then have left because of the fault. */
		if (is_faulty && !volume->is_erased)
			m->volumes[number].is_left = false;
		return;
	}
	if (!is_faulty && (volume->formatted || is_known_as_new(m)))
		violate("BLAME", "the good volume of %s is set aside", m->name);
	m->volumes[number].is_left = false;	/* the node had come back to it, and a faulty volume is kept */
	check_give_up(m, number);
}

void check_old_claim(struct machine *m, int number)
{
	const struct volume *old = &m->volumes[number], *present = machine_volume(m);

	note("the old claim of %s is deleted", m->name);
	count(C_OLD_CLAIM_DELETED);
	if (old == present || (!present->formatted && !is_excused()))
		violate("LAST-COPY", "the old claim of %s is deleted before a new one has served", m->name);
	for (int index = 0; index < PARTITIONS_MAX && m->is_broker; index++) {
		const struct meta_part *part = metadata_partition(index);
		int64_t end = old->ends[index] < w.committed[index] ? old->ends[index] : w.committed[index];

		if (!part || (is_excused() && part->replicas.n > 1))
			continue;
		if (meta_ids_has(&part->replicas, m->id) && present->ends[index] < end)
			violate("LAST-COPY", "the old claim of %s is deleted before partition %d is filled",
				m->name, index);
	}
}

void check_lost_state(const struct control *control)
{
	struct lost_state lost = { 0 };

	if (machine_volume(machine_find(true, 1))->serial && !lost_state_detect(control, NULL, NULL, &lost))
		violate("LAST-COPY", "an empty control plane would start afresh beside a cluster");
}

/* m has a bad change, or is NULL. The operation's own timeout would end that only after an hour. */
static void check_trial_ends(const struct machine *m)
{
	static const struct operation *watched;
	static uint64_t since_ms;
	static int late_ticks;
	const struct operation *op = m && w.cluster ? update_find_running(w.cluster) : NULL;

	if (!op || op != watched || op->blocked_ms || operation_is_rolling_back(op) ||
	    strcmp(operation_get_trial(op), m->name) != 0 || !(w.is_kubernetes && api_server_is_watched())) {
		watched = op;
		since_ms = w.now_ms;
		late_ticks = 0;
		return;
	}
	if (machine_works(m))
		since_ms = w.now_ms;
	bool has_restarted = m->pod.ran_out_of_memory && m->pod.run > 1 && !m->pod.deleting && !op->is_resumed &&
			     op->type == &operation_update_pod_template;

	if ((has_restarted || w.now_ms - since_ms > w.trial_timeout_ms + MINUTE) && ++late_ticks > 15)
		violate("PROMPT", "%s has failed with a change, and that is not undone", m->name);
}

/* What Kubernetes would start next counts too. */
static void check_cost_of_bad_changes(void)
{
	const struct machine *first = NULL;

	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		const json_t *settings = m->process.state != PROCESS_NONE ? m->process.settings : NULL;
		const char *fault = policies_find_bad_change(w.is_kubernetes ? m->template : settings);

		m->has_lost_change &= fault != NULL;
		if (!fault || m->has_lost_change)
			continue;
		if (first)
			violate("ONE-NODE", "%s has a change with which it %s, and %s has a bad one too", m->name,
				fault, first->name);
		first = m;
	}
	check_trial_ends(first);
}

/* ---- settings ---- */

/* Kafka's rule, written apart from meta/settings.c. */
static int64_t configured_retention(const json_t *spec)
{
	static const struct {
		const char *name;
		int64_t factor;
	} units[] = { { "log.retention.ms", 1 }, { "log.retention.minutes", 60000 },
		      { "log.retention.hours", 3600000 } };

	for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
		const char *text = json_string_value(json_object_get(record_get(spec, "serverProperties"),
								     units[i].name));

		if (text)
			return strtoll(text, NULL, 10) * units[i].factor;
	}
	return 168 * (int64_t)HOUR;
}

static int64_t effective_retention(const struct machine *m)
{
	char value[META_VALUE_MAX];
	enum meta_source source;

	meta_topic_value(m->process.old_release ? w.old_view : w.truth, m->process.conf, m->id, STR_NULL, 3,
			 conf_topic_def(STR("retention.ms")), value, &source);
	return strtoll(value, NULL, 10);
}

static bool is_allowed(int64_t retention)
{
	for (int i = 0; i < allowed_n; i++)
		if (allowed[i] == retention)
			return true;
	return false;
}

static void allow(int64_t retention)
{
	if (!is_allowed(retention) && allowed_n < ALLOWED_MAX)
		allowed[allowed_n++] = retention;
}

void check_forget_settings(void)
{
	kept_retention = effective_retention(machine_find(true, 1));
	allowed_n = 0;
	allow(kept_retention);
}

void check_note_restore(void)
{
	is_restored = true;
	check_forget_restarts();
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		m->has_lost_change = true;
		m->earlier_settings[0] = m->process.settings;
		m->earlier_settings[1] = m->pod.settings;
		m->earlier_settings[2] = m->template;
	}
}

/* A change counts once it is in the store. One that the API never acknowledged must have no effect. */
static int64_t allow_stored_change(void)
{
	static json_t *configuration;
	json_t *spec = record_get(model_store_cluster(), "spec");

	if (configuration && !json_equal(configuration, record_get(spec, "configurationInfo")))
		kept_retention = 0;
	json_decref(configuration);
	configuration = json_incref(record_get(spec, "configurationInfo"));
	if (!is_restored)
		allow(kept_retention ? kept_retention : configured_retention(spec));
	json_t *planned = model_store_planned_spec();

	if (planned && (!is_restored || !json_equal(record_get(planned, "configurationInfo"), configuration)))
		allow(configured_retention(planned));
	return kept_retention ? kept_retention : configured_retention(spec);
}

static void check_settings(void)
{
	static uint64_t checked;
	uint64_t stamp = w.truth->conf_stamp + w.truth->broker_changes + model_store_commits();

	if (stamp == checked || !model_store_cluster())
		return;
	checked = stamp;
	int64_t described = allow_stored_change();
	bool all_agree = w.cluster && !operation_find_active(w.cluster) && model_store_is_settled();
	bool has_witness = false;	/* while no broker works, the earlier settings may still be the quorum's */

	for (struct machine *m = machine_find(true, 1); m < w.machines + MACHINES; m++) {
		if (!machine_works(m))
			continue;
		int64_t retention = effective_retention(m);

		if (operator_override() ? retention != operator_override() : !is_allowed(retention))
			violate("OLD-OR-NEW", "%s has retention.ms=%lld, and the configuration says %lld", m->name,
				(long long)retention, (long long)described);
		has_witness = true;
		all_agree &= retention == described && !m->process.old_release;
	}
	if (all_agree && has_witness) {
		is_restored &= !machine_works(machine_find(true, 1));
		allowed_n = 0;
		allow(described);
	}
}

/* ---- promptness ---- */

static bool has_offline_partition(const struct machine *m)
{
	for (int index = 0; index < PARTITIONS_MAX; index++) {
		const struct meta_part *part = metadata_partition(index);

		if (part && meta_ids_has(&part->replicas, m->id) && metadata_is_offline(part))
			return true;
	}
	return false;
}

/*
 * A broker that an operation has started and not yet seen serving gets the minute that a start may take. So does one
 * of which the store does not know that it has served, because the store was restored or full.
 */
static bool is_awaited(const struct machine *m)
{
	const struct node *node = cluster_find_node(w.cluster, NODE_BROKER, m->id);

	if (!node || node->has_served)
		return false;
	return !node_get_volume_served(node) || (operation_find_for_node(node) && !node->stop_requested);
}

static void check_promptness(struct machine *m, uint64_t elapsed_ms)
{
	const struct process *p = &m->process;
	bool can_act = w.cluster && !w.deleting && quorum_works() && w.now_ms >= w.launcher_outage_until_ms;
	bool stalls_clients = p->frozen && !p->kill_asked && p->silent_ms - p->started_ms > 10 * SECOND &&
			      m->registered_start_ms == p->started_ms && !machine_volume(m)->terminating;
	/* Beside nodes that are too old, the installed programs must not start (ONE-RELEASE). */
	bool may_start = !w.is_kubernetes && !w.old_image;
	bool is_needed =
		may_start && p->state == PROCESS_NONE && machine_volume(m)->formatted && has_offline_partition(m);

	elapsed_ms = elapsed_ms > SECOND ? SECOND : elapsed_ms;
	m->unattended_ms = can_act && stalls_clients && !is_awaited(m) ? m->unattended_ms + elapsed_ms : 0;
	m->needed_ms = can_act && is_needed ? m->needed_ms + elapsed_ms : 0;
	if (m->unattended_ms > (w.is_kubernetes ? 30 : 15) * SECOND)
		violate("PROMPT", "%s is frozen, and is not killed", m->name);
	if (m->needed_ms > OUTAGE_MAX_MS)
		violate("PROMPT", "%s is not started while its partitions are offline", m->name);
}

static void check_cut_off_broker(struct machine *m, uint64_t elapsed_ms)
{
	const struct meta_broker *broker = meta_broker(w.truth, m->id);
	const struct node *node = w.cluster ? cluster_find_node(w.cluster, NODE_BROKER, m->id) : NULL;
	bool is_due = node && broker && broker->cut_off && machine_works(m) && quorum_works() && !is_excused() &&
		      !record_get(node->record, "cutOffRestartedMs") && !operation_find_active(w.cluster) &&
		      !machine_volume(m)->terminating && plan_summarize_replicas(w.truth, m->id).needed == 0;

	m->cut_off_ms = is_due ? m->cut_off_ms + (elapsed_ms > SECOND ? SECOND : elapsed_ms) : 0;
	if (m->cut_off_ms > 90 * SECOND)
		violate("PROMPT", "%s stays cut off, and is not restarted", m->name);
}

static void check_details(void)
{
	for (const struct operation *op = w.cluster->operations; op; op = op->next) {
		const json_t *steps = op->running && op->step_started_ms ? record_get(op->record, "steps") : NULL;

		for (size_t i = 0; i < json_array_size(steps) && step_elapsed_ms(op) > SILENT_WAIT_MAX_MS; i++) {
			const json_t *step = json_array_get(steps, i);

			if (strcmp(record_text(step, "status"), "IN_PROGRESS") == 0 && !record_text(step, "detail")[0])
				violate("SAYS-WHY", "%s waits at %s without a word", op->type->name,
					record_text(step, "name"));
		}
	}
}

void check_after_tick(uint64_t elapsed_ms)
{
	if (w.deleting)
		return;
	check_settings();
	check_cost_of_bad_changes();
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		hosts_check_return(m, elapsed_ms);
	for (struct machine *m = machine_find(true, 1); m < w.machines + MACHINES; m++) {
		check_promptness(m, elapsed_ms);
		check_cut_off_broker(m, elapsed_ms);
	}
	if (w.cluster)
		check_details();
}

/* ---- the end ---- */

static const char *describe_difference(const struct machine *m, const char *what)
{
	static char text[256];

	snprintf(text, sizeof text, "%s %s", m->name, what);
	return text;
}

static bool runs_with_described_settings(const struct machine *m, const struct node *node)
{
	json_t *settings = settings_for_node(node, 1), *value;
	const char *name;
	bool same = true;

	if (w.is_kubernetes) {		/* a pod listens on any address */
		json_object_del(settings, m->is_broker ? "listeners" : "listen");
		json_object_del(settings, m->is_broker ? "metrics.listeners" : "zookeeper-listen");
		json_object_del(settings, "zookeeper-tls-listen");
	}
	json_object_foreach(settings, name, value) {
		const struct conf_def *def = conf_def(str_of(name));

		same &= (def && meta_setting_is_live(def)) || machine_has_setting(m, name, json_string_value(value));
	}
	same &= !json_object_get(settings, "num.partitions") == !json_object_get(m->process.settings, "num.partitions");
	for (int i = 0; i < 3; i++)
		same |= m->process.settings == m->earlier_settings[i];
	json_decref(settings);
	return same;
}

/* A volume that was set aside for a fault stays, and so does that of a lost machine while it may be needed. */
static bool has_orphan(const struct machine *m)
{
	for (int i = 1; i <= m->last_made && w.is_kubernetes; i++) {
		const struct volume *volume = &m->volumes[i];

		if (i > m->volume && volume->serial && (!m->template || volume->is_reserved || !volume->host))
			return true;
		if (i < m->volume && volume->is_left && !volume->is_kept && !(m->is_broker && has_offline_partition(m)))
			return true;
	}
	return m->placeholder.uid != 0;
}

static const char *find_machine_difference(struct machine *m)
{
	const struct node *node = w.cluster ? cluster_find_node(w.cluster, m->is_broker ? NODE_BROKER : NODE_QUORUM,
								m->id) : NULL;

	if (has_orphan(m))
		return "has a claim or a placeholder that nothing needs";
	if (!node)
		return m->process.state != PROCESS_NONE || machine_volume(m)->serial ? "is left behind" : NULL;
	if (!machine_works(m))
		return "does not work";
	if (m->process.has_too_little_memory)
		return "will run out of memory";
	if (machine_volume(m)->terminating)
		return "stays on a deleted claim";
	if (w.is_kubernetes && record_int(node->record, "volume") != m->process.volume)
		return "runs on another volume than its record names";
	if (!runs_with_described_settings(m, node))
		return "runs with other settings";
	if (m->is_broker &&
	    effective_retention(m) != (operator_override() ? operator_override() : allow_stored_change()))
		return "has another retention";
	return NULL;
}

static const char *find_state_difference(void)
{
	const char *message = record_text(w.cluster->record, "stateInfo.message");
	const char *offline_topic = NULL;

	if (!cluster_is_in_state(w.cluster, "ACTIVE"))
		return "the cluster is not ACTIVE";
	if (cluster_count_brokers(w.cluster) != record_int(w.cluster->record, "spec.numberOfBrokerNodes"))
		return "the cluster has another number of brokers";
	for (uint32_t t = w.truth->topics_n; t-- > 0;)
		for (int32_t p = 0; p < TOPIC_PARTITIONS; p++)
			if (metadata_is_offline(&w.truth->topics[t]->parts[p]))
				offline_topic = w.truth->topics[t]->name;
	if (offline_topic && !strstr(message, offline_topic))
		return "partitions are offline, and stateInfo does not name them";
	if (!offline_topic && message[0] && !strstr(message, "disk"))
		return message;
	if (w.is_kubernetes && volumes_find_difference())
		return volumes_find_difference();
	if (w.is_kubernetes && hosts_find_difference())
		return hosts_find_difference();
	return w.fills_volumes ? storage_find_difference() : NULL;
}

const char *check_difference(void)
{
	if (w.deleting && w.cluster)
		return "the cluster is not deleted";
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		if (find_machine_difference(m))
			return describe_difference(m, find_machine_difference(m));
	if (w.cluster && policies_find_difference())
		return policies_find_difference();
	return w.cluster ? find_state_difference() : NULL;
}
