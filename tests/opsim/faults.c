/* faults.c - what goes wrong. A seed has a random subset of the kinds. */
#include <string.h>

#include "base/assert.h"
#include "world.h"

static uint64_t choose_duration_ms(uint64_t usual_max_ms)
{
	return random_percent(12) ? 12 * HOUR : random_between(SECOND, usual_max_ms);
}

/* The quorum's data is the one thing that faults never destroy. */
static bool may_lose_volume(const struct machine *m)
{
	for (struct machine *other = w.machines; !m->is_broker && other < w.machines + QUORUM_NODES; other++) {
		const struct volume *volume = machine_volume(other);

		if (other != m && (!volume->formatted || volume->stranded || volume->terminating || volume->corrupt ||
				   !machine_works(other) || other->process.stop_asked))
			return false;
	}
	return true;
}

static void freeze_for(struct machine *m, uint64_t ms)
{
	if (m->process.state == PROCESS_NONE)
		return;
	m->process.silent_ms = m->process.frozen ? m->process.silent_ms : w.now_ms;
	m->process.frozen = true;
	m->process.recovery_ms = w.now_ms + ms;
}

static bool kill_process(struct machine *m)
{
	if (machine_is_down(m))
		return false;
	process_end(m, random_percent(30));
	return true;
}

static bool kill_repeatedly(struct machine *m)
{
	bool all = random_percent(40);

	for (int i = 0; i < MACHINES; i++)
		if (&w.machines[i] == m || (all && w.machines[i].is_broker && w.machines[i].volume))
			w.machines[i].kills_left = (int)random_between(4, 9);
	return true;
}

static bool freeze_process(struct machine *m)
{
	freeze_for(m, random_percent(30) ? random_between(0, 15 * SECOND) : 24 * HOUR);
	return true;
}

static bool cut_off(struct machine *m)
{
	if (!m->is_broker || m->process.frozen || m->process.state != PROCESS_RUNNING)
		return false;
	m->process.cut_off = true;
	m->process.recovery_ms = w.now_ms + random_between(SECOND, 40 * SECOND);
	return true;
}

static bool break_links(struct machine *m)
{
	if (!m->is_broker)
		return false;
	m->links_broken_until_ms = w.now_ms + (random_percent(60) ? 48 * HOUR : random_between(SECOND, 2 * MINUTE));
	m->restart_mends_links = random_percent(50);
	return true;
}

static bool reboot_everything(struct machine *unused)
{
	(void)unused;
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++)
		if (kill_process(m))
			m->table_volume = 0;
	control_crash(random_between(0, 3 * SECOND));
	return true;
}

static bool take_machine_down(struct machine *m)
{
	if (!w.is_kubernetes)
		return false;
	m->down_until_ms = w.now_ms + choose_duration_ms(MINUTE);
	freeze_for(m, 24 * HOUR);
	return true;
}

static bool lose_volume(struct machine *m)
{
	if (w.is_kubernetes || !may_lose_volume(m))
		return false;
	*machine_volume(m) = (struct volume){ 0 };
	process_end(m, false);
	return true;
}

static bool corrupt_volume(struct machine *m)
{
	struct volume *volume = machine_volume(m);

	if (!volume->formatted || !may_lose_volume(m) || !kill_process(m))
		return false;
	if (random_percent(15))		/* the fault is the machine's, and a new volume does not help */
		m->crashes_until_ms = w.now_ms + 3 * MINUTE;
	volume->corrupt = volume->was_corrupt = true;
	volume->repair_ms = w.now_ms + random_between(SECOND, 40 * SECOND);
	return true;
}

static bool spoil_disk(struct machine *m)
{
	if (!m->is_broker || !machine_volume(m)->formatted)
		return false;
	machine_volume(m)->disk = random_percent(50) ? META_DISK_STALLED : META_DISK_FAILING;
	return true;
}

static bool has_stranded_quorum_volume(void)
{
	return machine_volume(&w.machines[0])->stranded || machine_volume(&w.machines[1])->stranded ||
	       machine_volume(&w.machines[2])->stranded;
}

/* As `kubectl delete pvc`, of one claim or of all whose pods run. */
static bool delete_claims(struct machine *chosen)
{
	bool all = random_percent(50), quorum_too = random_percent(40);

	if (!w.is_kubernetes || w.now_ms < w.launcher_outage_until_ms)
		return false;
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		bool is_held = machine_works(m) && !m->process.stop_asked && !m->pod.deleting && quorum_works() &&
			       !has_stranded_quorum_volume();

		if ((m == chosen || (all && (m->is_broker || quorum_too))) && machine_volume(m)->serial &&
		    (m->is_broker || is_held))
			machine_volume(m)->terminating = true;
	}
	return true;
}

/* The claim is deleted when the broker is next asked to stop. */
static bool lose_claim_at_stop(struct machine *m)
{
	m->loses_claim_at_stop = w.is_kubernetes && m->is_broker;
	return m->loses_claim_at_stop;
}

static bool may_lose_host(int host)
{
	int quorum_nodes = 0;

	for (struct machine *m = w.machines; m < w.machines + QUORUM_NODES; m++)
		if (machine_volume(m)->host == host && (!may_lose_volume(m) || ++quorum_nodes > 1))
			return false;
	return host > 0 && !hosts_is_lost(host);
}

static bool lose_host(struct machine *chosen)
{
	int host = machine_volume(chosen)->host;

	if (!may_lose_host(host))
		return false;
	uint64_t return_ms = w.now_ms + random_between(10 * SECOND, 2 * w.lost_machine_ms + 3 * MINUTE);
	uint64_t repair_ms = w.now_ms + (random_percent(25) ? random_between(10 * SECOND, 10 * MINUTE) : 2 * HOUR);

	hosts_lose(host, random_percent(50) ? return_ms : 0);
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		for (struct volume *volume = m->volumes; volume <= m->volumes + m->last_made; volume++) {
			if (volume->host != host)
				continue;
			volume->stranded = true;
			volume->repair_ms = repair_ms;
		}
		if (m->pod.host == host)
			freeze_for(m, 24 * HOUR);
	}
	return true;
}

static bool fail_launcher(struct machine *unused)
{
	(void)unused;
	w.launcher_outage_until_ms = w.now_ms + (w.is_kubernetes ? choose_duration_ms(30 * SECOND) :
								   random_between(0, 10 * SECOND));
	return true;
}

static bool fill_store(struct machine *unused)
{
	(void)unused;
	w.store_full_until_ms = w.now_ms + choose_duration_ms(40 * SECOND);
	return true;
}

static bool throttle_replication(struct machine *unused)
{
	(void)unused;
	w.throttled_until_ms = w.now_ms + choose_duration_ms(40 * SECOND);
	return true;
}

static bool step_clock(struct machine *unused)
{
	(void)unused;
	int64_t hours = (int64_t)random_between(0, 2000) - 1000;

	w.clock_offset_ms = hours * (int64_t)HOUR * (random_percent(50) ? 1 : 100);
	w.has_clock_stepped = true;
	if (random_percent(25))		/* as at a boot */
		control_crash(SECOND);
	return true;
}

/* A change of leader is a short absence, and a restart a longer one. */
static bool crash_control(struct machine *unused)
{
	(void)unused;
	if (random_percent(50))
		w.calls_until_crash = (int)random_between(1, 12);
	else
		control_crash(random_percent(50) ? 0 : random_between(0, 20 * SECOND));
	return true;
}

/* Brokers without a configuration layer take their retention from the store's spec at each start. */
static bool restore_store(struct machine *unused)
{
	(void)unused;
	if (w.result->counters[C_OLD_RELEASE] > 0)
		return false;
	control_crash(random_between(0, 20 * SECOND));
	check_note_restore();
	model_store_restore(false);
	w.store_is_lost = false;
	return true;
}

static bool lose_store(struct machine *unused)
{
	if (!restore_store(unused))
		return false;
	model_store_restore(true);
	w.store_is_lost = true;
	return true;
}

static const struct fault {
	const char *name;
	bool (*inject)(struct machine *m);	/* false: not possible now */
	enum counter counter;		/* C_N: it is counted elsewhere */
	bool disturbs;			/* it changes what is safe, and the control plane learns of it late */
} faults[] = {
	{ "kill", kill_process, C_KILL, true },
	{ "a burst of kills", kill_repeatedly, C_KILL_BURST, true },
	{ "freeze", freeze_process, C_FREEZE, true },
	{ "cut off", cut_off, C_CUT, true },
	{ "reboot of everything", reboot_everything, C_REBOOT, true },
	{ "machine down", take_machine_down, C_MACHINE_DOWN, true },
	{ "volume lost", lose_volume, C_VOLUME_LOST, true },
	{ "volume corrupted", corrupt_volume, C_VOLUME_CORRUPT, true },
	{ "bad disk", spoil_disk, C_BAD_DISK, false },
	{ "claims deleted", delete_claims, C_CLAIM_DELETED, false },
	{ "machine lost with its volume", lose_host, C_STRANDED, true },
	{ "outage of the launcher", fail_launcher, C_LAUNCHER_OUTAGE, false },
	{ "full store", fill_store, C_STORE_FULL, false },
	{ "replication stalls", throttle_replication, C_THROTTLE, false },
	{ "clock step", step_clock, C_CLOCK_STEP, false },
	{ "crash of the control plane", crash_control, C_N, false },
	{ "crash of the control plane", crash_control, C_N, false },
	{ "an older store", restore_store, C_STORE_OLDER, true },
	{ "a lost store", lose_store, C_STORE_LOST, true },
	{ "claim deleted at the next stop", lose_claim_at_stop, C_CLAIM_DELETED, false },
	{ "broken links", break_links, C_LINKS, true },
};

static bool inject_fault(const struct fault *fault, struct machine *m)
{
	if (m->volume == 0 || !fault->inject(m))
		return false;
	note("FAULT: %s (%s)", fault->name, m->name);
	if (fault->counter != C_N)
		count(fault->counter);
	if (fault->disturbs)
		w.disturbed_ms = w.now_ms;
	return true;
}

void faults_inject(void)
{
	for (int attempt = 0; attempt < 20; attempt++) {
		uint32_t kind = rng_below(&w.rng, sizeof faults / sizeof faults[0]);
		struct machine *m = &w.machines[rng_below(&w.rng, MACHINES)];

		if ((w.fault_mask >> kind & 1) && inject_fault(&faults[kind], m))
			return;
	}
}

void faults_inject_named(const char *name, struct machine *m)
{
	size_t kind = 0;

	while (strcmp(faults[kind].name, name) != 0)
		must(++kind < sizeof faults / sizeof faults[0]);
	inject_fault(&faults[kind], m);
}

static void step_volume(const struct machine *m, struct volume *volume)
{
	if (!volume->repair_ms || w.now_ms < volume->repair_ms)
		return;
	note("operator: %s a volume of %s", volume->stranded ? "deletes the claim of" : "repairs", m->name);
	volume->terminating |= volume->stranded;
	volume->has_finalizer &= !volume->stranded;
	volume->is_exposed &= !volume->stranded;	/* its loss is now the choice of the operator */
	volume->corrupt = false;
	volume->repair_ms = 0;
}

/* Its pod may be gone, and its node may have another volume by now. */
static void bring_back_machine(struct machine *m, struct volume *volume)
{
	if (!volume->stranded || hosts_is_lost(volume->host))
		return;
	note("the lost machine of %s returns", m->name);
	count(C_MACHINE_RETURNS);
	volume->stranded = false;
	volume->repair_ms = volume->corrupt ? w.now_ms : 0;
	if (volume != machine_volume(m))
		return;
	w.disturbed_ms = w.now_ms;
	if (random_percent(30)) {	/* only its network was down */
		m->process.recovery_ms = w.now_ms;
		return;
	}
	m->table_volume = 0;
	kill_process(m);
}

void faults_step(void)
{
	if (w.now_ms < w.launcher_outage_until_ms && w.is_kubernetes)
		w.disturbed_ms = w.now_ms;
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		struct process *p = &m->process;

		if (m->kills_left > 0 && machine_works(m)) {
			m->kills_left--;
			w.disturbed_ms = w.now_ms;
			process_end(m, false);
		}
		if (m->down_until_ms && w.now_ms >= m->down_until_ms) {
			m->down_until_ms = 0;
			m->table_volume = 0;
			note("the machine of %s is back", m->name);
			kill_process(m);
			w.disturbed_ms = w.now_ms;
		}
		if ((p->frozen || p->cut_off) && w.now_ms >= p->recovery_ms && !machine_is_down(m)) {
			note("%s recovers by itself", m->name);
			p->frozen = p->cut_off = false;
			w.disturbed_ms = w.now_ms;
		}
		if (m->loses_claim_at_stop && p->stop_asked && p->state != PROCESS_NONE &&
		    w.now_ms >= w.launcher_outage_until_ms && random_percent(60)) {
			note("the claim of %s is deleted", m->name);
			machine_volume(m)->terminating = true;
			m->loses_claim_at_stop = false;
		}
		for (int i = 1; i <= m->last_made; i++)
			bring_back_machine(m, &m->volumes[i]);
		step_volume(m, machine_volume(m));
	}
}

void faults_end(void)
{
	note("the faults end");
	if (w.store_is_lost)
		restore_store(NULL);
	w.launcher_outage_until_ms = w.store_full_until_ms = w.throttled_until_ms = 0;
	w.calls_until_crash = 0;
	w.calm_ms = w.now_ms;
	for (struct machine *m = w.machines; m < w.machines + MACHINES; m++) {
		m->kills_left = 0;
		m->loses_claim_at_stop = false;
		m->links_broken_until_ms = 0;
		m->down_until_ms = m->down_until_ms ? w.now_ms : 0;
	}
}
