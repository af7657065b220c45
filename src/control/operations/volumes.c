/* volumes.c - see volumes.h. */
#include "control/operations/volumes.h"

#include <stdio.h>

#include "base/minmax.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/notices.h"

#define GRACE_MS 30000			/* for the other volumes to follow */
#define EXPANSION_TIMEOUT_MS 600000
#define ASK_INTERVAL_MS 2000

static int64_t get_wanted_gib(const struct cluster *cluster)
{
	return spec_get_volume_size(cluster_get_spec(cluster));
}

int64_t volumes_find_largest_gib(const struct cluster *cluster)
{
	struct launcher *launcher = cluster->control->launcher;
	int64_t largest = 0;

	for (const struct node *node = cluster->nodes; node && launcher->calls->volume_gib; node = node->next) {
		int64_t gib = node->kind == NODE_BROKER ? launcher->calls->volume_gib(launcher, node) : 0;

		largest = max(largest, gib);
	}
	return largest;
}

enum step_result volumes_expand(struct operation *op)
{
	struct launcher *launcher = op->cluster->control->launcher;
	bool is_pending = false, is_awaited = false;
	char why[CONTROL_WHY_BYTES], reason[CONTROL_WHY_BYTES + 40] = "";

	for (struct node *node = op->cluster->nodes; node && launcher->calls->expand_volume; node = node->next) {
		int err = node->kind == NODE_BROKER ? launcher->calls->expand_volume(launcher, node, why) : OK;

		if (err != OK && (err != E_AGAIN || !reason[0]))
			snprintf(reason, sizeof reason, "%s: %s", node->name, why);
		is_pending |= err == E_AGAIN;
		is_awaited |= err == E_AGAIN && node->serving;
	}
	step_set_detail(op, "%s", reason[0] ? reason : "the volumes are ready");
	if (!reason[0])
		return STEP_DONE;
	if (volumes_find_largest_gib(op->cluster) >= get_wanted_gib(op->cluster))
		return is_awaited && step_elapsed_ms(op) < GRACE_MS ? STEP_WAIT : STEP_DONE;
	if (is_pending && step_elapsed_ms(op) <= EXPANSION_TIMEOUT_MS)
		return STEP_WAIT;
	return step_fail(op, "PREPARATION_FAILED", "%s", reason);
}

/* Describes the first volume that is too small, if there is one. */
static bool expand_small_volumes(struct cluster *cluster, char ret[CONTROL_WHY_BYTES])
{
	struct launcher *launcher = cluster->control->launcher;
	bool is_behind = false;

	for (struct node *node = cluster->nodes; node; node = node->next) {
		int64_t gib = node->kind == NODE_BROKER ? launcher->calls->volume_gib(launcher, node) : 0;
		char why[CONTROL_WHY_BYTES];

		if (gib == 0 || gib >= get_wanted_gib(cluster) ||
		    launcher->calls->expand_volume(launcher, node, why) == OK || is_behind)
			continue;
		snprintf(ret, CONTROL_WHY_BYTES, "%s has %lld of %lld GiB: %.400s", node->name, (long long)gib,
			 (long long)get_wanted_gib(cluster), why);
		is_behind = true;
	}
	return is_behind;
}

void volumes_update(struct cluster *cluster)
{
	const struct meta *meta = monitor_metadata(cluster);
	struct growth_timers *timers = &cluster->growth;
	char detail[CONTROL_WHY_BYTES];

	if (!cluster->control->launcher->calls->volume_gib || !cluster_is_in_state(cluster, "ACTIVE") || !meta ||
	    control_now_ms() < timers->ask_ms)
		return;
	timers->ask_ms = control_now_ms() + ASK_INTERVAL_MS;
	if (!expand_small_volumes(cluster, detail)) {
		timers->behind_since_ms = 0;
		notices_set(cluster, meta, META_LAUNCHER, META_LAUNCHER_VOLUME_BEHIND, NULL);
		return;
	}
	if (timers->behind_since_ms == 0)
		timers->behind_since_ms = control_now_ms();
	if (control_now_ms() - timers->behind_since_ms >= GRACE_MS)
		notices_set(cluster, meta, META_LAUNCHER, META_LAUNCHER_VOLUME_BEHIND, detail);
}
