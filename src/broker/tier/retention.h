/* retention.h - what follows from a partition's node: for its total retention (TIER-4), and for missing records. */
#ifndef BROKER_TIER_RETENTION_H
#define BROKER_TIER_RETENTION_H

#include "broker/tier/tier.h"

/* Whether the oldest records are due. bytes_after: of all later ones, in both tiers, each offset counted once. */
static inline bool tier_is_expired(const struct image_conf *conf, int64_t timestamp, uint64_t bytes_after,
				   int64_t expiry_ms)
{
	return (conf->cleanup & CLEANUP_DELETE) != 0 &&
	       ((conf->retention_ms >= 0 && timestamp >= 0 && expiry_ms - timestamp > conf->retention_ms &&
		 (conf->retention_paused_until_ms == 0 || expiry_ms >= conf->retention_paused_until_ms)) ||
		(conf->retention_bytes >= 0 && bytes_after >= (uint64_t)conf->retention_bytes));
}

/* The replica lacks records that the catalog does not have in the store, and has not given up with the tiering. */
static inline bool tier_has_gap(const struct image_conf *conf, const struct meta_tier *node,
				const struct part_view *view)
{
	return view->local_log_start > view->log_start &&
	       view->local_log_start > (conf->tiered ? node->end : meta_tier_highest_end(node));
}

/* Such a gap was left by turning tiering off, and on again before this replica had raised its log start. */
static inline bool tier_gap_was_given_up(const struct meta_tier *node, const struct part_view *view)
{
	return !meta_tier_has_segments(node) && view->local_log_start <= node->emptied_end;
}

/* Whole segments, without an offset at which a read has failed. */
static inline struct meta_tier_unreadable tier_unreadable(int64_t start, int64_t end)
{
	return (struct meta_tier_unreadable){ .start = start, .end = end, .offset = -1 };
}

static inline void tier_unite_unreadable(struct meta_tier_unreadable *to, struct meta_tier_unreadable more)
{
	if (to->start >= to->end) {
		*to = more;
		return;
	}
	to->start = more.start < to->start ? more.start : to->start;
	to->end = more.end > to->end ? more.end : to->end;
	to->offset = more.offset >= 0 ? more.offset : to->offset;
}

/* The operator has accepted only the loss that was known then. */
static inline void tier_widen_unreadable(struct meta_tier *node, struct meta_tier_unreadable more)
{
	if (!meta_tier_has_unreadable(node))
		node->unreadable = (struct meta_tier_unreadable){ .end = 0 };
	if (node->unreadable.end == 0 || more.start < node->unreadable.start)
		node->accepted_end = 0;
	tier_unite_unreadable(&node->unreadable, more);
}

#endif
