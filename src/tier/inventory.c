/* inventory.c - see inventory.h. */
#include "tier/inventory.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/vector.h"

enum rank {				/* of a segment that holds the next offset; the highest is chosen */
	RANK_NONE,
	RANK_MISSING,
	RANK_MISSING_LINKED,
	RANK_STORED,
	RANK_STORED_LINKED,
	RANK_REPLACEMENT,		/* it was uploaded again, after the link was made */
};

struct choice {				/* goes from the end of the plan to its start */
	const struct tier_plan *plan;
	struct tier_item **by_end;	/* descending */
	uint32_t n, passed;		/* the first `passed` end at or after `end` */
	uint32_t open;			/* of those, the first `open` also start below it */
	int64_t end;
	struct tier_name link, manifest;	/* of the segment that was chosen last */
};

static struct tier_item *add_item(struct tier_inventory *inv, struct tier_name name)
{
	vector_make_room(inv->items, inv->n, inv->capacity);
	inv->items[inv->n] = (struct tier_item){ .entry.name = name };
	return &inv->items[inv->n++];
}

static struct tier_item *find_listed(const struct tier_inventory *inv, struct tier_name name)
{
	return tier_name_find(inv->items, inv->listed_n, sizeof *inv->items, name);
}

void tier_inventory_add_listed(struct tier_inventory *inv, struct tier_name name, uint64_t stored_bytes)
{
	add_item(inv, name)->stored_bytes = stored_bytes > 0 ? stored_bytes : 1;
	inv->listed_n++;
}

static bool includes_older(const struct tier_manifest *m, struct tier_name name)
{
	for (uint32_t i = 0; i < m->older_n; i++)
		if (tier_name_eq(m->older[i].name, name))
			return true;
	return false;
}

void tier_inventory_add_manifest(struct tier_inventory *inv, const struct tier_manifest *m, uint64_t sequence)
{
	if (inv->newest.stored_bytes == 0)
		tier_manifest_copy(&inv->newest, m);
	const struct tier_manifest *top = includes_older(&inv->newest, m->name) ? &inv->newest : m;
	uint64_t version = top->name.version < sequence ? top->name.version : m->name.version;
	uint64_t committed_version = version < sequence ? version : 0;

	for (uint32_t i = 0; i < m->segments_n; i++) {
		struct tier_item *item = find_listed(inv, m->segments[i].name);

		if (tier_is_placeholder(&m->segments[i]))
			continue;
		item = item ? item : add_item(inv, m->segments[i].name);
		if (committed_version > item->committed_version)
			item->committed_version = committed_version;
		if (item->entry.end > 0)
			continue;
		item->entry = m->segments[i];
		item->manifest = top->name;
		item->manifest_bytes = top->stored_bytes;
		if (i > 0)
			item->previous = m->segments[i - 1].name;
	}
}

void tier_inventory_add_link(struct tier_inventory *inv, struct tier_entry link, int64_t now_ms)
{
	if (link.meta_bytes == 0 || link.start >= link.end || tier_is_placeholder(&link))
		return;
	const struct tier_item *listed = find_listed(inv, link.name);

	link.max_timestamp = link.uploaded_ms = now_ms;
	if (!listed || listed->entry.end == 0)
		add_item(inv, link.name)->entry = link;
}

void tier_inventory_add_footer(struct tier_inventory *inv, uint32_t index, const struct tier_footer *f,
			       uint32_t footer_bytes, uint32_t footer_crc, int64_t now_ms)
{
	struct tier_item *item = &inv->items[index];

	item->entry = (struct tier_entry){
		.name = item->entry.name,
		.start = f->start,
		.end = f->end,
		.bytes = item->stored_bytes - footer_bytes,
		.max_timestamp = tier_footer_max_timestamp(f),
		.uploaded_ms = now_ms,
		.meta_bytes = footer_bytes,
		.footer_crc = footer_crc,
	};
	item->previous = f->previous.name;
	tier_inventory_add_link(inv, f->previous, now_ms);
}

void tier_inventory_release(struct tier_inventory *inv)
{
	mem_free(inv->items);
	tier_manifest_release(&inv->newest);
	*inv = (struct tier_inventory){ .n = 0 };
}

/* ---- the choice ---- */

static int by_end_descending(const void *a, const void *b)
{
	const struct tier_item *x = *(struct tier_item *const *)a, *y = *(struct tier_item *const *)b;

	if (x->entry.end != y->entry.end)
		return x->entry.end < y->entry.end ? 1 : -1;
	return (x > y) - (x < y);	/* what a manifest says comes before what a link does */
}

static bool is_linked(const struct choice *c, const struct tier_item *item)
{
	return tier_name_eq(item->entry.name, c->link) || tier_name_eq(item->entry.name, c->plan->known) ||
	       (c->manifest.random != 0 && tier_name_eq(item->manifest, c->manifest));
}

/* A manifest that this history made after objects were set aside lists none of them. */
static bool counts(const struct choice *c, const struct tier_item *item)
{
	const struct tier_plan *plan = c->plan;
	uint64_t sequence = item->entry.name.version;
	bool is_aside = sequence >= plan->aside_from && sequence < plan->aside_to &&
			item->committed_version < plan->aside_to;

	return is_linked(c, item) ||
	       (!is_aside && (sequence < plan->sequence || item->entry.end <= plan->unverified_end));
}

static enum rank rank_item(const struct choice *c, const struct tier_item *item)
{
	uint64_t sequence = item->entry.name.version;

	if (is_linked(c, item))
		return item->stored_bytes > 0 ? RANK_STORED_LINKED : RANK_MISSING_LINKED;
	if (!counts(c, item))
		return RANK_NONE;
	if (item->stored_bytes == 0)
		return RANK_MISSING;
	return c->link.random != 0 && sequence > c->link.version && sequence < c->plan->sequence ? RANK_REPLACEMENT :
												   RANK_STORED;
}

/* Of the segments that hold the offset before c->end; NULL: none counts. */
static struct tier_item *find_best(struct choice *c)
{
	struct tier_item *best = NULL;
	enum rank best_rank = RANK_NONE;
	uint32_t kept = 0;

	for (; c->passed < c->n && c->by_end[c->passed]->entry.end >= c->end; c->passed++)
		c->by_end[c->open++] = c->by_end[c->passed];
	for (uint32_t i = 0; i < c->open; i++) {
		struct tier_item *item = c->by_end[i];

		if (item->entry.start >= c->end)
			continue;
		enum rank rank = rank_item(c, item);

		c->by_end[kept++] = item;
		if (rank > best_rank ||
		    (best && rank == best_rank && item->entry.name.version > best->entry.name.version)) {
			best = item;
			best_rank = rank;
		}
	}
	c->open = kept;
	return best;
}

/* Where the next segment that counts ends, or else `lowest`. */
static int64_t find_next_end(const struct choice *c, int64_t lowest, bool only_stored)
{
	for (uint32_t i = c->passed; i < c->n && c->by_end[i]->entry.end > lowest; i++)
		if (counts(c, c->by_end[i]) && (c->by_end[i]->stored_bytes > 0 || !only_stored))
			return c->by_end[i]->entry.end;
	return lowest;
}

static struct tier_item choose_next(struct choice *c)
{
	struct tier_item *best = find_best(c);

	if (!best)
		return (struct tier_item){ .entry = tier_placeholder(find_next_end(c, c->plan->start, false), c->end,
								     c->plan->now_ms) };
	struct tier_item item = *best;

	best->chosen = true;
	best->guessed = best->stored_bytes > 0 && !is_linked(c, best);
	item.entry.end = c->end;
	if (item.stored_bytes == 0)
		item.entry.start = find_next_end(c, item.entry.start, true);
	if (item.entry.start != best->entry.start)
		item.previous = (struct tier_name){ 0, 0 };
	return item;
}

struct tier_item *tier_inventory_choose(struct tier_inventory *inv, const struct tier_plan *plan, uint32_t *ret_n)
{
	struct choice c = { .plan = plan, .n = inv->n, .end = plan->end, .link = plan->last };
	struct tier_item *chosen = mem_alloc((2 * (size_t)inv->n + 1) * sizeof *chosen);
	uint32_t n = 0;

	c.by_end = (struct tier_item **)mem_alloc(((size_t)inv->n + 1) * sizeof(struct tier_item *));
	for (uint32_t i = 0; i < inv->n; i++) {
		c.by_end[i] = &inv->items[i];
		inv->items[i].chosen = inv->items[i].guessed = false;
	}
	log_sort((void *)c.by_end, c.n, sizeof(struct tier_item *), by_end_descending);
	for (; c.end > plan->start; n++) {	/* each step passes the start or the end of an item */
		chosen[n] = choose_next(&c);
		c.end = chosen[n].entry.start;
		c.link = chosen[n].previous;
		c.manifest = chosen[n].manifest.random != 0 ? chosen[n].manifest : c.manifest;
	}
	for (uint32_t i = 0; i < n / 2; i++) {
		struct tier_item first = chosen[i];

		chosen[i] = chosen[n - 1 - i];
		chosen[n - 1 - i] = first;
	}
	mem_free((void *)c.by_end);
	*ret_n = n;
	return chosen;
}

/* Two uploads of one sequence are attempts at the same step, of which at most one was committed. */
static bool has_chosen_sibling(const struct tier_inventory *inv, uint32_t index)
{
	uint64_t sequence = inv->items[index].entry.name.version;

	while (index > 0 && inv->items[index - 1].entry.name.version == sequence)
		index--;
	for (; index < inv->listed_n && inv->items[index].entry.name.version == sequence; index++)
		if (inv->items[index].chosen)
			return true;
	return false;
}

static bool has_chosen_duplicate(const struct tier_inventory *inv, const struct tier_entry *e)
{
	for (const struct tier_item *item = inv->items; item < array_end(inv->items, inv->listed_n); item++)
		if (item->chosen && item->entry.start == e->start && item->entry.end == e->end &&
		    item->entry.bytes == e->bytes && item->entry.max_timestamp == e->max_timestamp)
			return true;
	return false;
}

bool tier_inventory_has_foreign(const struct tier_inventory *inv, const struct tier_plan *plan, int64_t known_end)
{
	for (uint32_t i = 0; i < inv->listed_n; i++) {
		const struct tier_entry *e = &inv->items[i].entry;

		if (inv->items[i].chosen || e->name.version < plan->sequence)
			continue;
		/* A history that parted from this one earlier has other records at the same offsets. */
		if (e->name.version > plan->sequence && !has_chosen_sibling(inv, i) && !has_chosen_duplicate(inv, e))
			return true;
		if (e->end == 0 || (e->end > known_end && (e->end > plan->end || !has_chosen_sibling(inv, i))))
			return true;
	}
	return false;
}
