/* stakes.c - see stakes.h. */
#include "broker/tier/owner/stakes.h"

#include "broker/tier/backup/backup.h"
#include "broker/tier/partition.h"

/* No broker has a tiered replica then, but one has to claim the store, so that the topics' nodes can be purged. */
static bool has_only_deleted_empty_tiers(const struct tier *t)
{
	struct image_topic topic;

	for (uint32_t i = 0; i < t->catalog->tiers_n; i++) {
		const struct meta_tier_topic *tiers = t->catalog->tiers[i];

		if (image_topic_by_id(t->image, &tiers->id, &topic))
			return false;
		for (int32_t p = 0; p < tiers->parts_n; p++)
			if (tiers->parts[p].sequence > 0)
				return false;
	}
	return t->catalog->tiers_n > 0;
}

/* A backup needs a claim too, but it is for those with tiered records to say where these are. */
static bool claims_without_replicas(const struct tier *t)
{
	bool has_tiered_records = false;

	for (uint32_t i = 0; i < t->catalog->tiers_n; i++)
		for (int32_t p = 0; p < t->catalog->tiers[i]->parts_n; p++)
			has_tiered_records |= meta_tier_has_segments(&t->catalog->tiers[i]->parts[p]);
	return has_only_deleted_empty_tiers(t) || (backup_uses_store(t) && !has_tiered_records);
}

bool tier_may_claim_first(const struct tier *t)
{
	struct part_view view;

	for (uint32_t i = 0; i < t->hosted.n; i++) {
		const struct tier_replica *r = t->hosted.v[i];
		const struct meta_tier *node = meta_tier(t->catalog, &r->topic_id, r->partition);

		if (part_view(t->env->table, r->slot, &r->topic_id, r->partition, &view) != OK ||
		    (view.local_log_start > view.log_start &&
		     view.local_log_start > (node ? meta_tier_highest_end(node) : 0)) ||
		    (node && meta_tier_has_segments(node) && !tier_hosted(t, i)->store.confirmed))
			return false;
	}
	return t->hosted.n > 0 || claims_without_replicas(t);
}

bool tier_can_refill_store(const struct tier *t, bool was_owner)
{
	uint32_t stored = 0;
	struct image_broker broker;
	struct part_view view;

	for (uint32_t i = 0; i < image_brokers(t->image); i++) {
		image_broker_at(t->image, i, &broker);
		if (broker.fenced)	/* it may be the one that has the right store */
			return false;
	}
	for (uint32_t i = 0; i < t->catalog->tiers_n; i++)
		for (int32_t p = 0; p < t->catalog->tiers[i]->parts_n; p++)
			stored += meta_tier_has_segments(&t->catalog->tiers[i]->parts[p]);
	if (stored > 0 && was_owner)
		return false;
	for (uint32_t i = 0; i < t->hosted.n; i++) {
		const struct tier_replica *r = t->hosted.v[i];
		const struct meta_tier *node = meta_tier(t->catalog, &r->topic_id, r->partition);

		if (part_view(t->env->table, r->slot, &r->topic_id, r->partition, &view) != OK ||
		    view.local_log_start > view.log_start)
			return false;
		if (node && meta_tier_has_segments(node) && view.high_watermark >= node->end)
			stored--;
	}
	return (t->hosted.n > 0 || claims_without_replicas(t)) && stored == 0;
}
