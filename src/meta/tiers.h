/*
 * tiers.h - the catalog of tiered storage, as part of the mirror (docs/internals/tiered-storage.md).
 *
 *   META_TIERS_PATH/<topic id> [1, topic name]; it outlives the topic until the store has none of its objects
 *   .../<topic id>/<p>         [1, the fields of struct meta_tier in their order]
 *   META_TIERING_PATH          [2]: made when the first topic is tiered. That format number stops the brokers of
 *                              releases without tiered storage, which would take the local log for the whole.
 */
#ifndef META_TIERS_H
#define META_TIERS_H

#include "meta/state.h"

#define META_TIERS_PATH "/cluster/tiers"
#define META_TIERING_PATH "/config/features/tiered-storage"

struct meta_tier_segment {		/* enough to load its footer; it ends where the tier does */
	uint64_t sequence, random;
	int64_t start;
	uint64_t bytes;
	uint32_t footer_bytes, footer_crc;
};

struct meta_tier {			/* of one partition */
	/* Objects are named by the sequence that they were made for. It rises at least with each manifest. */
	uint64_t sequence;
	int64_t start, end;		/* equal: there is no manifest. The manifest may start earlier. */
	int32_t last_epoch;		/* of the batch before the end; -1: not known */
	uint64_t bytes;			/* of the batches in the manifest */
	int64_t max_timestamp;		/* by which retention goes, like first_timestamp */
	uint64_t manifest_sequence, manifest_random;	/* its struct tier_name */
	uint32_t manifest_bytes;
	int64_t first_end, first_timestamp;	/* of the manifest's oldest segment, */
	uint64_t first_bytes;		/* so that retention needs no download to see that nothing is due */
	int64_t emptied_end;		/* the highest end at which the tier was emptied */
	struct meta_tier_segment last;	/* the newest segment */
	int32_t version;		/* of the node; -1: there is none, and the rest is zero */
};

struct meta_tier_topic {
	struct uuid id;
	char *name;			/* NULL: its node has not been seen */
	struct meta_tier *parts;
	int32_t parts_n;
};

/* No replica has removed a record from this offset on because the store had it. */
static inline int64_t meta_tier_highest_end(const struct meta_tier *node)
{
	return node->end > node->emptied_end ? node->end : node->emptied_end;
}

/* Both NULL if there is no such node; valid until the next meta_apply(). */
const struct meta_tier_topic *meta_tier_topic(const struct meta *m, const struct uuid *topic_id);
const struct meta_tier *meta_tier(const struct meta *m, const struct uuid *topic_id, int32_t partition);

/* partition -1: the topic's node. The result is in `room`. */
struct str meta_tier_path(const struct uuid *topic_id, int32_t partition, char room[META_PATH_MAX]);
void meta_put_tier_topic(struct buf *b, struct str name);
void meta_put_tier(struct buf *b, const struct meta_tier *tier);
void meta_put_tiering(struct buf *b);

/* Whether the path is at or below META_TIERS_PATH. */
bool meta_tiers_in_catalog(struct str path);

/* For state.c. */
bool meta_tiers_cover(struct str path);
int meta_tiers_apply(struct meta *m, const struct meta_change *c) MUST_CHECK;
void meta_tiers_release(struct meta *m);

#endif
