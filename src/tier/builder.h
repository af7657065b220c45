/* builder.h - makes the footer of a tiered segment from its batches, and checks them on the way. */
#ifndef TIER_BUILDER_H
#define TIER_BUILDER_H

#include "tier/footer.h"
#include "tier/manifest.h"

#define TIER_RUN_BYTES (4U << 20)
#define TIER_PRODUCERS_MAX 50000	/* in a footer, apart from those with an open transaction; the newest stay */

struct tier_build {
	struct uuid topic_id;
	int32_t partition;
	int64_t start;			/* the tier's end; the first batch ends at or after it */
	int64_t log_start;		/* epochs that ended at or before it are left out */
	const struct tier_footer *previous;	/* ends at `start`, or NULL; read by tier_builder_new() only */
	struct tier_entry previous_segment;	/* the one that ends at `start`; zero: there is none */
	uint32_t run_bytes;		/* a run ends with the batch that reaches this size; 0: TIER_RUN_BYTES */
	int64_t now_ms;
	int64_t producer_expiration_ms;	/* 0: producers do not expire */
};

struct tier_builder;

/* NULL: the producers of the previous footer are malformed. */
struct tier_builder *tier_builder_new(const struct tier_build *build);
void tier_builder_free(struct tier_builder *b);
/*
 * The next bytes of the batches, divided anywhere. E_CRC; E_BAD: no batch, or offsets that go back. An error is final.
 */
int tier_builder_feed(struct tier_builder *b, const uint8_t *p, size_t n) MUST_CHECK;
/* The offset after the last whole batch, which becomes the segment's end; and that batch's leader epoch, or -1. */
int64_t tier_builder_end(const struct tier_builder *b);
int32_t tier_builder_last_epoch(const struct tier_builder *b);
/* Whether an offset up to that end has no record, as after a compaction. */
bool tier_builder_has_gaps(const struct tier_builder *b);
/*
 * Appends the footer to `out` and fills all of the entry but its name; once. aborted: what part_aborted() gives from
 * the start to tier_builder_end(). E_SHORT: there was no batch, or the last one is incomplete; E_LIMIT.
 */
int tier_builder_finish(struct tier_builder *b, const struct part_aborted *aborted, uint32_t aborted_n, struct buf *out,
			struct tier_entry *ret) MUST_CHECK;

#endif
