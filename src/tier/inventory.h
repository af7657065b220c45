/*
 * inventory.h - what a store has of one partition, and which of its segments make up the partition's tier.
 *
 * A listing gives names. Manifests and footers give the offsets of each segment, and the name of the one before it.
 * Such a link always names a committed segment of the same history, so links are followed wherever they exist.
 */
#ifndef TIER_INVENTORY_H
#define TIER_INVENTORY_H

#include "tier/footer.h"

struct tier_item {			/* a segment */
	struct tier_entry entry;	/* first member; end 0: only its name is known */
	struct tier_name previous;	/* zero: not known */
	struct tier_name manifest;	/* the newest that lists it, by itself or through an older one; zero: none */
	uint32_t manifest_bytes;
	uint64_t committed_version;	/* of the newest such manifest below the catalog's sequence */
	uint64_t stored_bytes;		/* 0: the store lacks it */
	bool chosen;
	bool guessed;			/* it was chosen by its offsets, without a link */
};

struct tier_inventory {			/* zero before first use */
	struct tier_item *items;	/* the listed ones, sorted by name; then those that are only named */
	uint32_t n, listed_n, capacity;
	struct tier_manifest newest;	/* the first that was added */
};

struct tier_plan {
	int64_t start, end;		/* the offsets to cover */
	struct tier_name last;		/* the segment that is known to end there; zero: none is */
	struct tier_name known;		/* the catalog's newest one */
	uint64_t sequence;		/* objects from this sequence on were not made by the catalog's history, */
	int64_t unverified_end;		/* and without a link they count only if they end here or earlier */
	uint64_t aside_from, aside_to;	/* objects of these sequences never count without a link */
	int64_t now_ms;
};

/* First all listed segments, in the order of their keys. */
void tier_inventory_add_listed(struct tier_inventory *inv, struct tier_name name, uint64_t stored_bytes);
/* Then the manifests, newest first. sequence: the catalog's. */
void tier_inventory_add_manifest(struct tier_inventory *inv, const struct tier_manifest *m, uint64_t sequence);
/* Then the footers of the listed segments that no manifest has described. */
void tier_inventory_add_footer(struct tier_inventory *inv, uint32_t index, const struct tier_footer *f,
			       uint32_t footer_bytes, uint32_t footer_crc, int64_t now_ms);
/* A segment of which only a link is known. It has no times. */
void tier_inventory_add_link(struct tier_inventory *inv, struct tier_entry link, int64_t now_ms);
void tier_inventory_release(struct tier_inventory *inv);

/*
 * Returns segments that cover the plan's offsets, oldest first, and marks them as chosen. Where the store has none, the
 * list has the name of the missing one, or a placeholder. The caller frees it.
 */
struct tier_item *tier_inventory_choose(struct tier_inventory *inv, const struct tier_plan *plan, uint32_t *ret_n);
/*
 * After the choice: whether a listed segment that was left out may hold records that exist nowhere else. known_end is
 * the end of the catalog's history, below which all its successors agree.
 */
bool tier_inventory_has_foreign(const struct tier_inventory *inv, const struct tier_plan *plan, int64_t known_end);

#endif
