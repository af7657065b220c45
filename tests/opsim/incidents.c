/*
 * incidents.c - the seeds from INCIDENT_SEEDS on: two or three faults that meet in a healthy cluster.
 *
 * Each incident is one that a rule of healing exists for, and that independent faults seldom produce. The nodes, the
 * timing, the machines and the control plane's crashes are left to chance, and the usual invariants judge the result.
 */
#include "control/operations/operation.h"
#include "world.h"

#define WAIT_MAX_MS (2 * MINUTE)

struct victims {
	struct machine *broker, *other_broker, *quorum_node, *other_quorum_node;
};

static void pass_time(uint64_t least_ms, uint64_t most_ms)
{
	world_run_until(w.now_ms + random_between(least_ms, most_ms));
}

static void wait_until(bool (*holds)(const struct machine *m), const struct machine *m)
{
	for (uint64_t end_ms = w.now_ms + WAIT_MAX_MS; w.now_ms < end_ms && !holds(m);)
		pass_time(100, 500);
}

static bool has_ending_pod(const struct machine *m)
{
	return m->pod.deleting;
}

static bool has_new_place(const struct machine *m)
{
	return m->volumes[2].host != 0;
}

static bool has_bad_change(const struct machine *m)
{
	return policies_find_bad_change(m->template) != NULL;
}

static void maintain_machine(const struct victims *v)
{
	int host = v->quorum_node->pod.host;

	hosts_cordon(host);
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		if (m->pod.host != host)
			continue;
		policies_begin_drain(m);
		wait_until(has_ending_pod, m);
	}
	if (v->broker->id == 1)		/* any third of the seeds would do */
		hosts_add_waiting_pods(host);
}

static void lose_machine_beside_lagging_broker(const struct victims *v)
{
	w.throttled_until_ms = w.now_ms + random_between(MINUTE, 4 * MINUTE);
	faults_inject_named("kill", v->other_broker);
	pass_time(0, 10 * SECOND);
	faults_inject_named("machine lost with its volume", v->broker);
}

static void drain_beside_lost_machine(const struct victims *v)
{
	faults_inject_named("machine lost with its volume", v->broker);
	pass_time(4 * SECOND, 12 * SECOND);
	policies_begin_drain(v->other_broker);
}

static void lose_two_machines(const struct victims *v)
{
	struct machine *first = v->quorum_node;

	if (cluster_count_brokers(w.cluster) > 3)	/* two brokers of one zone share no partition */
		first = machine_find(true, v->broker->id + 3);
	faults_inject_named("machine lost with its volume", first);
	pass_time(0, MINUTE);
	faults_inject_named("machine lost with its volume", v->broker);
}

/* With six brokers, two of one zone share no partition, so only their common cause speaks against moving them. */
static void fail_switch(const struct victims *v)
{
	struct machine *rack[] = { v->broker, machine_find(true, v->broker->id + 3) };
	uint64_t return_ms = w.now_ms + random_between(2, 3) * w.lost_machine_ms;

	if (cluster_count_brokers(w.cluster) <= 3) {
		lose_two_machines(v);
		return;
	}
	for (int i = 0; i < 2; i++) {
		faults_inject_named("machine lost with its volume", rack[i]);
		hosts_blame_switch(machine_volume(rack[i])->host, return_ms);
		machine_volume(rack[i])->repair_ms = 0;		/* the operator knows the cause, and deletes no claim */
	}
	world_run_until(return_ms);
}

static void disturb_move(const struct victims *v)
{
	static const char *const faults[] = { "machine lost with its volume", "crash of the control plane",
					      "outage of the launcher", "an older store", "full store" };

	faults_inject_named("machine lost with its volume", v->broker);
	wait_until(has_new_place, v->broker);
	pass_time(0, 8 * SECOND);
	faults_inject_named(faults[rng_below(&w.rng, sizeof faults / sizeof faults[0])], v->broker);
}

/* That is what a node leaves behind if it is given two claims in a row, and then returns to its first. */
static void leave_unused_claims(const struct victims *v)
{
	struct machine *m = v->quorum_node;

	for (int number = 2; number <= 3; number++) {
		machine_make_volume(m, number, m->volumes[1].asked_gib);
		m->volumes[number].is_reserved = true;
	}
}

static void delete_claim_without_majority(const struct victims *v)
{
	faults_inject_named("machine down", v->other_quorum_node);
	pass_time(0, 15 * SECOND);
	note("operator: deletes the claim and the pod of %s", v->quorum_node->name);
	machine_volume(v->quorum_node)->terminating = true;
	pod_delete(v->quorum_node, MINUTE);
}

static void delete_last_copy_at_stop(const struct victims *v)
{
	metadata_create_topic("cache", 1);
	pass_time(5 * SECOND, 10 * SECOND);
	faults_inject_named("freeze", v->broker);
	wait_until(has_ending_pod, v->broker);
	faults_inject_named("claims deleted", v->broker);
}

static void forget_bad_image(const struct victims *v)
{
	(void)v;
	policies_break_image();
	operator_upgrade();
	wait_until(has_bad_change, &w.machines[0]);
	faults_inject_named("an older store", &w.machines[0]);
}

static void corrupt_last_copy(const struct victims *v)
{
	metadata_create_topic("cache", 1);
	pass_time(5 * SECOND, 10 * SECOND);
	faults_inject_named("volume corrupted", v->broker);
}

static void crash_on_any_volume(const struct victims *v)
{
	faults_inject_named("volume corrupted", v->broker);
	v->broker->crashes_until_ms = w.now_ms + 2 * MINUTE;
}

/* The local launcher sees an exit at once, and the metadata shows it later. So this kill excuses nothing. */
static void kill_beside_bad_disk(const struct victims *v)
{
	faults_inject_named("bad disk", v->broker);
	for (int ticks = 0; ticks < 20 && !operation_find_active(w.cluster); ticks++)
		pass_time(100, 100);
	process_end(v->other_broker, false);
}

struct incident {
	void (*begin)(const struct victims *v);
	bool is_on_kubernetes;
};

static const struct incident incidents[] = {
	{ maintain_machine, true },
	{ lose_machine_beside_lagging_broker, true },
	{ drain_beside_lost_machine, true },
	{ lose_two_machines, true },
	{ disturb_move, true },
	{ delete_claim_without_majority, true },
	{ delete_last_copy_at_stop, true },
	{ forget_bad_image, true },
	{ corrupt_last_copy, false },
	{ crash_on_any_volume, false },
	{ kill_beside_bad_disk, false },
	{ leave_unused_claims, true },
	{ fail_switch, true },
};
static const struct incident *incident;

void incidents_open(uint64_t seed)
{
	incident = &incidents[(seed - INCIDENT_SEEDS) % (sizeof incidents / sizeof incidents[0])];
	w.is_kubernetes = incident->is_on_kubernetes;
	w.old_image = w.has_backup = w.balances = w.has_pattern = w.fills_volumes = false;
	w.published_ports = 0;
	/* The pods of two machines are removed up to a minute apart, and the wait must be longer than that. */
	w.lost_machine_ms = incident->begin == fail_switch ? 3 * MINUTE : 20 * SECOND;
}

void incidents_run(void)
{
	int broker = (int)random_between(1, 3), quorum_node = (int)random_between(1, QUORUM_NODES);

	pass_time(10 * SECOND, 15 * SECOND);
	model_store_back_up();
	w.faults_on = true;
	incident->begin(&(struct victims){
		.broker = machine_find(true, broker),
		.other_broker = machine_find(true, broker % 3 + 1),
		.quorum_node = machine_find(false, quorum_node),
		.other_quorum_node = machine_find(false, quorum_node % QUORUM_NODES + 1),
	});
	pass_time(0, 2 * MINUTE);
	if (random_percent(30))
		faults_inject_named("crash of the control plane", &w.machines[0]);
	pass_time(MINUTE, 3 * MINUTE);
	w.faults_on = false;
	faults_end();
}
