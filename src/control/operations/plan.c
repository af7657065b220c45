/* plan.c - see plan.h. */
#include "control/operations/plan.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/minmax.h"
#include "base/mutant.h"

#define FAILURES_WITHOUT_DELAY 3
#define BACKOFF_MIN_MS UINT64_C(500)
#define BACKOFF_MAX_MS UINT64_C(30000)
#define BACKOFF_NEEDED_MAX_MS UINT64_C(3000)
#define NAMES_MAX 8
#define MACHINES_PER_LOSS 5

static bool has_live_leader(const struct meta *meta, const struct meta_part *part)
{
	const struct meta_broker *leader = part->leader >= 0 ? meta_broker(meta, part->leader) : NULL;

	return leader && meta_broker_alive(leader);
}

static bool is_left_behind(const struct meta_part *part, const struct meta_broker *broker)
{
	if (!broker || uuid_is_zero(&part->lost_directory))
		return false;
	return !uuid_eq(&part->lost_directory, &broker->state.storage.directory);
}

static void add_partition(struct replica_summary *summary, const struct meta *meta, const struct meta_part *part,
			  int32_t broker_id)
{
	bool has_leader = has_live_leader(meta, part), in_sync = meta_ids_has(&part->isr, broker_id);
	int others = part->replicas.n - 1, others_in_sync = part->isr.n - in_sync;

	summary->total++;
	if (has_leader && !in_sync)
		summary->lagging++;
	summary->offline += !has_leader;
	if (!has_leader && meta_replication_factor(part) == 1) {
		summary->offline_single++;
		summary->left_behind += is_left_behind(part, meta_broker(meta, broker_id));
	}
	if (!has_leader || part->leader == broker_id)
		summary->not_elsewhere++;
	if (in_sync && part->isr.n == 1 && part->replicas.n > 1)
		summary->sole_in_sync++;
	if (!has_leader || others_in_sync == 0 ||
	    others_in_sync < min(part->min_isr, others))
		summary->needed++;
}

struct replica_summary plan_summarize_replicas(const struct meta *meta, int32_t broker_id)
{
	struct replica_summary summary = { 0 };

	for (uint32_t t = 0; t < meta->topics_n; t++)
		for (int32_t p = 0; p < meta->topics[t]->parts_n; p++)
			if (meta_ids_has(&meta->topics[t]->parts[p].replicas, broker_id))
				add_partition(&summary, meta, &meta->topics[t]->parts[p], broker_id);
	return summary;
}

static bool has_replica_above(const struct meta_part *part, int32_t id)
{
	for (int32_t i = 0; i < part->replicas.n; i++)
		if (part->replicas.v[i] > id)
			return true;
	return false;
}

int plan_name_offline(const struct meta *meta, int32_t above_id, char ret[PLAN_NAMES_BYTES])
{
	int offline = 0, named = 0;
	size_t len = 0;

	ret[0] = 0;
	for (uint32_t t = 0; t < meta->topics_n; t++) {
		const struct meta_topic *topic = meta->topics[t];

		for (int32_t p = 0; p < topic->parts_n; p++) {
			if (has_live_leader(meta, &topic->parts[p]) || !has_replica_above(&topic->parts[p], above_id))
				continue;
			if (offline++ == named && named < NAMES_MAX &&
			    len + strlen(topic->name) + 48 < PLAN_NAMES_BYTES)
				len += (size_t)snprintf(ret + len, PLAN_NAMES_BYTES - len, "%s%s-%d",
							named++ > 0 ? ", " : "", topic->name, p);
		}
	}
	if (offline > named)
		snprintf(ret + len, PLAN_NAMES_BYTES - len, " and %d more", offline - named);
	return offline;
}

const char *plan_doubt_metadata(const struct meta *meta, const struct node *node, uint64_t now_ms)
{
	const struct meta_broker *broker = node->kind == NODE_BROKER ? meta_broker(meta, node->id) : NULL;

	/* Nothing counts on a broker that is shown as gone, so one that stays down holds nothing up. */
	if (!broker || !meta_broker_alive(broker) || mutant(TRUSTS_LATE_METADATA))
		return NULL;
	if (!node->process.running)
		return "has just stopped";
	if (node->stop_requested || broker->stopping)
		return "is stopping";
	if (node->process.is_evicted)
		return "is being evicted";
	/* The registration and the places in ISRs may be those of its previous process. */
	if (now_ms < node->trusted_from_ms)
		return "has just started";
	return NULL;
}

static bool is_volume_suspect(const struct volume_facts *facts)
{
	if (facts->is_stranded)
		return true;

	/* A node that has never served on this volume would fail on the next one too (HEAL-3). */
	if (!facts->has_served && !mutant(BLAMES_NEW_VOLUME))
		return false;
	if (facts->has_bad_disk)
		return true;

	/*
	 * The settings that an update is trying may be the cause, and the data would be given up for nothing (HEAL-5).
	 */
	if (facts->has_new_settings && !mutant(BLAMES_VOLUME_FOR_CHANGE))
		return false;
	return facts->failed_starts >= PLAN_FAILED_STARTS_MAX;
}

bool plan_risks_last_copy(const struct volume_facts *facts)
{
	/* The volume of a lost machine stays for its single replicas (LOST-4), unless somebody has deleted it. */
	if (facts->is_stranded && (facts->state == VOLUME_FORMATTED || facts->state == VOLUME_BLANK))
		return facts->partitions_not_elsewhere > facts->partitions_offline_single;
	return facts->partitions_not_elsewhere > 0;
}

enum volume_plan plan_volume(const struct volume_facts *facts)
{
	bool works = facts->state == VOLUME_FORMATTED || facts->state == VOLUME_TERMINATING ||
		     (facts->state == VOLUME_BLANK && !facts->has_served);

	/* The deleted volume still has its data, which may be the last copy of a partition (HEAL-7). */
	if (facts->state == VOLUME_RETAINED && facts->has_majority &&
	    (facts->another_is_filling || plan_risks_last_copy(facts)))
		return PLAN_WAIT_FOR_COPIES;

	/* A node gets an empty volume only while a majority of the quorum serves without it (HEAL-2). */
	if (!works)
		return facts->has_majority ? PLAN_NEW_VOLUME : PLAN_WAIT_FOR_MAJORITY;
	if (facts->state != VOLUME_TERMINATING && !is_volume_suspect(facts))
		return PLAN_KEEP_VOLUME;

	/*
	 * A volume that works is not given up while it may have the only copy of records or of metadata (HEAL-1,
	 * HEAL-2, HEAL-6).
	 */
	if (!facts->has_majority || facts->another_is_filling || plan_risks_last_copy(facts) || facts->is_back)
		return PLAN_KEEP_VOLUME;
	return PLAN_NEW_VOLUME;
}

static bool most_other_disks_are_well(const struct meta *meta, int32_t broker_id)
{
	int others = 0, well = 0;

	for (const struct meta_broker *b = meta->brokers; b < array_end(meta->brokers, meta->brokers_n); b++) {
		if (b->id != broker_id && b->state.present)
			others++;
		if (b->id != broker_id && meta_broker_eligible(b) && b->disk == META_DISK_OK)
			well++;
	}
	return 2 * well > others;
}

enum disk_plan plan_disk(const struct meta *meta, int32_t broker_id, bool replaced_lately)
{
	const struct meta_broker *broker = meta_broker(meta, broker_id);

	if (!broker || broker->disk < META_DISK_SLOW)
		return PLAN_DISK_WAIT;
	if (!most_other_disks_are_well(meta, broker_id))
		return PLAN_DISK_SHARED;
	if (broker->disk < META_DISK_STALLED)
		return PLAN_DISK_WAIT;
	struct replica_summary replicas = plan_summarize_replicas(meta, broker_id);

	if (replicas.needed + replicas.not_elsewhere > 0 && !mutant(REPLACES_NEEDED_DISK))
		return PLAN_DISK_NEEDED;
	return replaced_lately ? PLAN_DISK_REPLACED_BEFORE : PLAN_DISK_REPLACE;
}

bool plan_are_many_machines(size_t missing, size_t all)
{
	return missing > 1 && missing * MACHINES_PER_LOSS > all;
}

uint64_t plan_backoff_ms(int failures, bool is_needed)
{
	uint64_t ms = failures > FAILURES_WITHOUT_DELAY ? BACKOFF_MIN_MS : 0;
	uint64_t max_ms = is_needed ? BACKOFF_NEEDED_MAX_MS : BACKOFF_MAX_MS;

	for (int n = FAILURES_WITHOUT_DELAY + 1; n < failures && ms < max_ms; n++)
		ms *= 2;
	return min(ms, max_ms);
}
