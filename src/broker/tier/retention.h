/* retention.h - the total retention of a partition, as far as it concerns the store (TIER-4). */
#ifndef BROKER_TIER_RETENTION_H
#define BROKER_TIER_RETENTION_H

#include "broker/tier/tier.h"

/* Whether the oldest records are due. bytes_after: of all later ones, in both tiers, each offset counted once. */
static inline bool tier_is_expired(const struct image_conf *conf, int64_t timestamp, uint64_t bytes_after,
				   int64_t now_ms)
{
	return (conf->cleanup & CLEANUP_DELETE) != 0 &&
	       ((conf->retention_ms >= 0 && timestamp >= 0 && now_ms - timestamp > conf->retention_ms) ||
		(conf->retention_bytes >= 0 && bytes_after >= (uint64_t)conf->retention_bytes));
}

/* Of the local log after the tier's end; never more than there are. */
static inline uint64_t tier_tail_bytes(const struct tier_replica *r, const struct part_view *view)
{
	return r->tail_is_whole && r->tail_segment == view->segment_base ? r->tail.bytes + view->segment_bytes : 0;
}

/* The replica lacks records that the catalog does not have in the store, and has not given up with the tiering. */
static inline bool tier_has_gap(const struct image_conf *conf, const struct meta_tier *node,
				const struct part_view *view)
{
	return view->local_log_start > view->log_start &&
	       view->local_log_start > (conf->tiered ? node->end : meta_tier_highest_end(node));
}

/*
 * The node once all of its segments are deleted. An uncommitted manifest may still list them, and the higher sequence
 * keeps a check from adopting that.
 */
static inline struct meta_tier tier_emptied(const struct meta_tier *node, int64_t start)
{
	return (struct meta_tier){ .sequence = node->sequence + (node->start < node->end), .start = start, .end = start,
				   .last_epoch = -1, .emptied_end = meta_tier_highest_end(node) };
}

#endif
