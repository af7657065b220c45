/* problems.c - what the tier process tells `moldau health`. See partition.h. */
#include "broker/problems.h"

#include "base/minmax.h"
#include "base/text.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/partition.h"

#define UPLOADS_BEHIND_MS 900000
#define DISABLING_SLOW_US 5000000
#define UNTIERED_US 2000000
#define UNTIERED_US_EACH 500		/* for each slot, so that the search costs an idle broker nothing */

static void report(const struct tier *t, enum problem_code code, struct str name, int32_t number, const char *detail)
{
	hold_problem(t->env, &(struct problem){ code, name, number, detail,
						PROBLEM_HOLD_MS + (uint32_t)(tier_scan_interval_us(t) / 1000) });
}

static void report_offsets(const struct tier_look *l, enum problem_code code, int64_t start, int64_t end)
{
	char detail[64];
	struct text t = text_open(detail, sizeof detail);

	text_printf(&t, "%lld to %lld", (long long)max(start, l->view.log_start), (long long)(end - 1));
	report(l->t, code, l->topic.name, l->r->partition, detail);
}

void tier_report_store_problems(struct tier *t)
{
	static const enum problem_code codes[] = {
		[TIER_FOREIGN] = PROBLEM_TIER_STORE_FOREIGN, [TIER_UNCLAIMED] = PROBLEM_TIER_STORE_UNCLAIMED,
		[TIER_MOVED] = PROBLEM_TIER_CLUSTER_MOVED,
	};
	bool purge_waits = t->deleted_n > 0 && t->owner.standing == TIER_UNCLAIMED;

	/* Such a broker cannot make the first claim, and has nothing at stake. */
	if (t->hosted.n == 0 && !backup_uses_store(t) && !purge_waits)
		return;
	if (t->owner.failures >= TIER_UNREACHABLE_AFTER)
		report(t, PROBLEM_TIER_STORE_UNREACHABLE, STR_NULL, t->env->node_id, t->owner.message);
	else if (tier_owner_lacks_listing(t))
		report(t, PROBLEM_TIER_LISTING_LAGS, STR_NULL, t->env->node_id, NULL);
	else if (tier_is_barred(&t->owner))
		report(t, codes[t->owner.standing], STR_NULL, t->env->node_id,
		       tier_owner_has_rival(t) ? "the other copy is still running" : NULL);
}

/* Turning tiering off passes through the same state, so it takes two searches. */
void tier_report_untiered_replicas(struct tier *t)
{
	struct part_table *table = t->env->table;
	uint32_t slots = part_slots_end(table);
	uint64_t pause_us = UNTIERED_US + (uint64_t)slots * UNTIERED_US_EACH;
	bool found_before = t->found_untiered;
	struct part_view view;
	struct part_key key;

	if (tier_now_us(t) < t->untiered_us)
		return;
	t->untiered_us = tier_now_us(t) + pause_us;
	t->found_untiered = false;
	for (uint32_t slot = 0; slot < slots; slot++) {
		if (part_slot_state(table, slot) != PART_ONLINE || part_tier_stamp(table, slot) != 0)
			continue;
		part_slot_key(table, slot, &key);
		if (part_view(table, slot, &key.topic_id, key.partition, &view) != OK ||
		    view.local_log_start <= view.log_start)
			continue;
		struct str topic = image_topic_name(t->image, &key.topic_id, key.topic);

		t->found_untiered = true;
		if (found_before)
			hold_problem(t->env, &(struct problem){
						     PROBLEM_TIER_NOT_ENABLED, topic, key.partition, NULL,
						     PROBLEM_HOLD_MS + (uint32_t)(pause_us / 1000) });
	}
}

static void report_disabling(const struct tier_look *l)
{
	struct tier_partition *p = l->p;
	const struct meta_tier_starts *starts = &l->node.starts;

	if (l->topic.conf.tiered || !meta_tier_has_segments(&l->node)) {
		p->disabled_us = 0;
		return;
	}
	p->disabled_us = p->disabled_us != 0 ? p->disabled_us : l->now_us;
	if (l->now_us < p->disabled_us + DISABLING_SLOW_US)
		return;
	if (starts->reported == (1U << l->part.replicas_n) - 1 && starts->highest > l->node.start)
		report_offsets(l, PROBLEM_TIER_KEPT_FOR_REPLICA, l->node.start, starts->highest);
	else
		report(l->t, PROBLEM_TIER_DISABLING_WAITS, l->topic.name, l->r->partition, NULL);
}

void tier_report_replica_problems(const struct tier_look *l)
{
	const struct tier_replica *r = l->r;
	const struct meta_tier *node = &l->node;
	struct meta_tier_unreadable differs = tier_differing_offsets(l->p);

	if (differs.end > l->view.local_log_start && differs.end > node->start)
		report_offsets(l, PROBLEM_TIER_RECORDS_DIFFER, differs.start, differs.end);
	if (!r->leads)
		return;
	if (meta_tier_has_unreadable(node))
		report_offsets(l, PROBLEM_TIER_RECORDS_UNREADABLE, node->unreadable.start, node->unreadable.end);
	if (meta_tier_keeps_aside(node))
		report(l->t, PROBLEM_TIER_RECORDS_SET_ASIDE, l->topic.name, r->partition, NULL);
	if (l->p->store.has_unknown_objects && !l->topic.conf.tiered)
		report(l->t, PROBLEM_TIER_NOT_ENABLED, l->topic.name, r->partition, NULL);
	if (tier_tail_wait_ms(l) > UPLOADS_BEHIND_MS)
		report(l->t, PROBLEM_TIER_UPLOADS_BEHIND, l->topic.name, r->partition, NULL);
	report_disabling(l);
}
