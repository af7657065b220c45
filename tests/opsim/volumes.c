/*
 * volumes.c - the brokers' volumes on Kubernetes, which grow late, rarely and only when mounted, and their invariants.
 *
 * As on EBS, a volume may have to wait six hours after one modification for the next. Its file system follows only
 * while a pod has it mounted.
 */
#include <stdio.h>
#include <stdlib.h>

#include "control/launcher/launcher.h"
#include "control/operations/update.h"
#include "control/store/record.h"
#include "world.h"

#define UNUSED_MAX_MS (5 * MINUTE)

static struct {
	uint64_t delay_max_ms, interval_ms;
	int refused_broker;		/* a quota keeps its claim from growing during the faults; 0: none */
	uint64_t unused_ms;
} driver;

void volumes_open(void)
{
	driver.delay_max_ms = random_percent(25) ? 20 * MINUTE : 5 * SECOND;
	driver.interval_ms = random_percent(40) ? 6 * HOUR : 0;
	driver.refused_broker = random_percent(20) ? (int)random_between(1, 3) : 0;
}

bool volumes_ask(const struct machine *m, struct volume *volume, int64_t gib)
{
	if (!volume->host || (w.faults_on && (m->id == driver.refused_broker || random_percent(3))))
		return false;
	note("the claim of %s asks for %lld GiB", m->name, (long long)gib);
	if (volume->asked_gib == volume->device_gib)
		volume->modification_due_ms = w.now_ms + random_between(0, driver.delay_max_ms);
	volume->asked_gib = gib;
	if (w.expands_offline)		/* the restarts of that update stand for the rest */
		volume->device_gib = volume->mounted_gib = gib;
	return true;
}

static void step_volume(struct machine *m)
{
	struct volume *volume = machine_volume(m);
	bool is_allowed = volume->modified_ms == 0 || w.now_ms - volume->modified_ms >= driver.interval_ms;

	if (volume->asked_gib > volume->device_gib && w.now_ms >= volume->modification_due_ms && is_allowed) {
		note("the volume of %s is modified to %lld GiB", m->name, (long long)volume->asked_gib);
		w.result->counters[C_VOLUME_RATIONED] += volume->modified_ms > 0 && driver.interval_ms > 0;
		w.result->counters[C_VOLUME_UNMOUNTED] += !m->pod.running || machine_is_down(m);
		volume->device_gib = volume->asked_gib;
		volume->modified_ms = w.now_ms;
	}
	if (volume->mounted_gib < volume->device_gib && m->pod.running && !machine_is_down(m)) {
		note("the file system of %s has %lld GiB", m->name, (long long)volume->device_gib);
		volume->mounted_gib = volume->device_gib;
	}
}

/* An update of the operator's may have to end or be rolled back first. */
static bool can_control_act(void)
{
	return w.cluster && !w.deleting && quorum_works() && w.now_ms >= w.launcher_outage_until_ms &&
	       w.now_ms >= w.store_full_until_ms && !update_find_running(w.cluster);
}

void volumes_step(uint64_t elapsed_ms)
{
	const struct machine *cramped = NULL;

	for (struct machine *m = machine_find(true, 1); m < w.machines + MACHINES; m++) {
		step_volume(m);
		if (w.fills_volumes && can_control_act() && machine_works(m) && !m->process.cut_off &&
		    !machine_volume(m)->terminating && storage_needs_more(m, machine_volume(m)->mounted_gib))
			cramped = m;
	}
	/* A growth takes several ticks, however long they are. */
	elapsed_ms = elapsed_ms > 10 * SECOND ? 10 * SECOND : elapsed_ms;
	driver.unused_ms = cramped ? driver.unused_ms + elapsed_ms : 0;
	if (driver.unused_ms > UNUSED_MAX_MS)
		violate("USES-GROWTH", "%s is at the target, and may not use the %lld GiB that it has", cramped->name,
			(long long)cramped->volumes[cramped->process.volume].mounted_gib);
}

const char *volumes_find_difference(void)
{
	int64_t gib = spec_get_volume_size(cluster_get_spec(w.cluster));

	for (int id = 1; id <= cluster_count_brokers(w.cluster); id++)
		if (machine_volume(machine_find(true, id))->mounted_gib < gib)
			return "a volume is smaller than described";
	if (meta_conf_get(w.truth, "brokers", STR(META_LAUNCHER), META_LAUNCHER_VOLUME_BEHIND))
		return "a volume is said to be behind, and none is";
	return NULL;
}
