/* test_tier_inventory.c - which segments a rebuild chooses, against a model with seeds; and the keys of claims. */
#include <criterion/criterion.h>

#include "base/mem.h"
#include "base/rng.h"
#include "tier/envelope.h"
#include "tier/inventory.h"

#define SEEDS 3000
#define SEGMENTS_MAX 12
#define FOREIGN 0x100			/* in a random number: the segment is of an abandoned history */

struct model {				/* one history, and a second that has left it at `fork` */
	struct tier_entry own[SEGMENTS_MAX], foreign[SEGMENTS_MAX];
	bool stored[SEGMENTS_MAX];
	uint32_t n, fork, foreign_n;
};

static struct tier_entry make_segment(struct rng *r, uint64_t sequence, uint64_t random, int64_t start)
{
	return (struct tier_entry){ { sequence, random }, start, start + 1 + rng_below(r, 9), 100, 5, 5, 40, 7 };
}

/* The second history is the later one, as for a quorum that was restored to before both. */
static void make_model(struct rng *r, struct model *m)
{
	m->n = 1 + rng_below(r, SEGMENTS_MAX);
	m->fork = rng_below(r, m->n + 1);
	m->foreign_n = rng_below(r, 4);
	for (uint32_t i = 0; i < m->n; i++) {
		m->own[i] = make_segment(r, i, 1, i > 0 ? m->own[i - 1].end : 0);
		m->stored[i] = rng_below(r, 4) > 0;
	}
	for (uint32_t i = 0; i < m->foreign_n; i++) {
		int64_t start = i > 0 ? m->foreign[i - 1].end : m->fork > 0 ? m->own[m->fork - 1].end : 0;

		m->foreign[i] = make_segment(r, m->n + i, FOREIGN | 1, start);
	}
}

static void add_footer(struct tier_inventory *inv, uint32_t index, const struct tier_entry *e,
		       const struct tier_entry *previous)
{
	struct tier_run run = { e->start, e->end, 0, 100, 0, 5 };
	struct tier_footer f = { .start = e->start, .end = e->end, .runs = &run, .runs_n = 1 };

	if (previous)
		f.previous = *previous;
	if (inv->items[index].entry.end == 0)
		tier_inventory_add_footer(inv, index, &f, e->meta_bytes, e->footer_crc, 9);
}

static void take_inventory(const struct model *m, uint32_t in_manifest, struct tier_inventory *inv)
{
	struct tier_manifest manifest = { .name = { m->n - 1, 3 }, .stored_bytes = 1,
					  .segments = (struct tier_entry *)m->own, .segments_n = in_manifest };
	uint32_t index = 0;

	for (uint32_t i = 0; i < m->n; i++)
		if (m->stored[i])
			tier_inventory_add_listed(inv, m->own[i].name, 140);
	for (uint32_t i = 0; i < m->foreign_n; i++)
		tier_inventory_add_listed(inv, m->foreign[i].name, 140);
	if (in_manifest > 0)
		tier_inventory_add_manifest(inv, &manifest, m->n);
	for (uint32_t i = 0; i < m->n; i++)
		if (m->stored[i])
			add_footer(inv, index++, &m->own[i], i > 0 ? &m->own[i - 1] : NULL);
	for (uint32_t i = 0; i < m->foreign_n; i++)
		add_footer(inv, index++, &m->foreign[i], i > 0 ? &m->foreign[i - 1] : NULL);
}

static void check_choice(const struct model *m, const struct tier_item *chosen, uint32_t n, int seed)
{
	uint32_t stored = 0;

	cr_assert(chosen[0].entry.start == 0 && chosen[n - 1].entry.end == m->own[m->n - 1].end, "seed %d", seed);
	for (uint32_t i = 0; i < n; i++) {
		const struct tier_entry *e = &chosen[i].entry;

		cr_assert(e->start < e->end && (i == 0 || e->start == chosen[i - 1].entry.end), "seed %d", seed);
		cr_assert_eq(e->name.random & FOREIGN, 0, "seed %d", seed);
		cr_assert_geq(e->meta_bytes, TIER_TRAILER_BYTES);
		if (tier_is_placeholder(e))
			continue;
		const struct tier_entry *own = &m->own[e->name.version];

		cr_assert(e->start == own->start && e->end == own->end && e->bytes == own->bytes, "seed %d", seed);
		cr_assert_eq(chosen[i].stored_bytes > 0, m->stored[e->name.version]);
		stored += chosen[i].stored_bytes > 0;
	}
	for (uint32_t i = 0; i < m->n; i++)
		stored -= m->stored[i];
	cr_assert_eq(stored, 0, "seed %d: a stored segment is left out", seed);
}

Test(tier_inventory, every_stored_segment_is_chosen_and_none_that_was_set_aside)
{
	for (int seed = 1; seed <= SEEDS; seed++) {
		struct tier_inventory inv = { .n = 0 };
		struct model m;
		struct rng r;
		uint32_t n;

		rng_init(&r, (uint64_t)seed);
		make_model(&r, &m);
		take_inventory(&m, rng_below(&r, m.n + 1), &inv);
		const struct tier_entry *last = &m.own[m.n - 1];
		const struct tier_plan plan = { .end = last->end, .known = last->name, .sequence = m.n + m.foreign_n,
						.unverified_end = last->end, .aside_from = m.n,
						.aside_to = m.n + m.foreign_n, .now_ms = 9 };

		tier_inventory_add_link(&inv, *last, plan.now_ms);
		struct tier_item *chosen = tier_inventory_choose(&inv, &plan, &n);

		check_choice(&m, chosen, n, seed);
		cr_assert_not(tier_inventory_has_foreign(&inv, &plan, last->end));
		mem_free(chosen);
		tier_inventory_release(&inv);
	}
}

Test(tier_inventory, newer_segments_past_the_end_are_foreign)
{
	struct model m = { .own = { { { 0, 1 }, 0, 10, 100, 5, 5, 40, 7 } }, .stored = { true }, .n = 1, .foreign_n = 1,
			   .foreign = { { { 1, FOREIGN | 1 }, 10, 20, 100, 5, 5, 40, 7 } } };
	struct tier_plan plan = { .end = 10, .known = m.own[0].name, .sequence = 1, .unverified_end = 10 };

	for (int64_t end = 10; end <= 20; end += 10) {
		struct tier_inventory inv = { .n = 0 };
		uint32_t n;

		plan.end = plan.unverified_end = end;	/* 20: those offsets have left the leader's disk */
		take_inventory(&m, 1, &inv);
		mem_free(tier_inventory_choose(&inv, &plan, &n));
		cr_assert_eq(n, end / 10);
		cr_assert_eq(tier_inventory_has_foreign(&inv, &plan, 10), end == 10);
		tier_inventory_release(&inv);
	}
}

Test(tier_inventory, a_history_that_parted_earlier_is_foreign_below_the_end_too)
{
	struct model m = { .own = { { { 0, 1 }, 0, 10, 100, 5, 5, 40, 7 } }, .stored = { true }, .n = 1, .foreign_n = 1,
			   .foreign = { { { 2, FOREIGN | 1 }, 0, 8, 100, 5, 5, 40, 7 } } };
	struct tier_plan plan = { .end = 10, .known = m.own[0].name, .sequence = 1, .unverified_end = 10 };

	for (int64_t end = 8; end <= 10; end += 2) {
		struct tier_inventory inv = { .n = 0 };
		uint32_t n;

		m.foreign[0].end = end;		/* 10: the same segment was uploaded again */
		take_inventory(&m, 1, &inv);
		mem_free(tier_inventory_choose(&inv, &plan, &n));
		cr_assert_eq(tier_inventory_has_foreign(&inv, &plan, 10), end == 8);
		tier_inventory_release(&inv);
	}
}

Test(tier_inventory, an_interrupted_rebuild_hides_no_segment_that_a_committed_manifest_lists)
{
	struct tier_entry own[] = { { { 0, 1 }, 0, 10, 100, 5, 5, 40, 7 }, { { 1, 1 }, 10, 20, 100, 5, 5, 40, 7 } };
	const struct tier_manifest uncommitted = { .name = { 4, 3 }, .stored_bytes = 1, .segments = own,
						   .segments_n = 1 };
	const struct tier_manifest committed = { .name = { 2, 3 }, .stored_bytes = 1, .segments = own,
						 .segments_n = 1 };
	const struct tier_plan plan = { .end = 20, .known = own[1].name, .sequence = 3, .unverified_end = 20,
					.aside_to = 2 };
	struct tier_inventory inv = { .n = 0 };
	uint32_t n;

	tier_inventory_add_listed(&inv, own[0].name, 140);
	tier_inventory_add_listed(&inv, own[1].name, 140);
	tier_inventory_add_manifest(&inv, &uncommitted, plan.sequence);
	tier_inventory_add_manifest(&inv, &committed, plan.sequence);
	add_footer(&inv, 1, &own[1], NULL);
	struct tier_item *chosen = tier_inventory_choose(&inv, &plan, &n);

	cr_assert(n == 2 && chosen[0].stored_bytes > 0 && tier_name_eq(chosen[0].entry.name, own[0].name));
	mem_free(chosen);
	tier_inventory_release(&inv);
}

Test(tier_key, claims_are_parsed_and_are_no_objects_of_a_topic)
{
	const struct uuid cluster = { { 0xab, 1 } };
	char text[TIER_KEY_MAX];
	struct tier_name parsed;
	struct tier_key key;
	struct rng r;

	rng_init(&r, 1);
	tier_claim_format(&cluster, (struct tier_name){ 26, 1 }, text);
	cr_assert_str_eq(text, "ab010000000000000000000000000000/owner/000000000000001a-0000000000000001.claim");
	for (int i = 0; i < 5000; i++) {
		struct tier_name claim = { 1 + (rng_next(&r) >> 3 >> rng_below(&r, 60)), rng_next(&r) };

		tier_claim_format(&cluster, claim, text);
		cr_assert(tier_claim_parse(&cluster, str_of(text), &parsed) && tier_name_eq(parsed, claim));
		cr_assert_not(tier_key_parse(&cluster, str_of(text), &key));
		cr_assert_not(tier_claim_parse(&cluster, (struct str){ text, rng_below(&r, strlen(text)) }, &parsed));
		text[rng_below(&r, strlen(text))] = "GAx _"[rng_below(&r, 5)];
		cr_assert_not(tier_claim_parse(&cluster, str_of(text), &parsed), "%s", text);
	}
}
