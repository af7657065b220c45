/* A partition's rules for transactional batches, and its index of aborted transactions. */
#include <criterion/criterion.h>

#include "base/rng.h"
#include "tests/unit/partworld.h"

enum { DATA, ABORT, COMMIT };

static void write_batch(struct world *w, int64_t producer, int32_t sequence, int kind)
{
	struct part_batch result;
	struct testbatch batch = { producer, 0, kind == DATA ? sequence : -1, 1, 1, 50, true, kind };

	cr_assert_eq(append(w, &batch, 1, &result), OK);
	cr_assert_eq(result.err, OK);
}

/* A client's first batch. marker_count: from the attempt before its verification; -1: this is that one. */
static struct part_batch begin_transaction(struct world *w, int marker_count)
{
	static uint8_t bytes[200];
	struct part_batch b = testbatch_make(&(struct testbatch){ 1, 0, 0, 1, 1, 50, true, DATA }, bytes);

	b.needs_open_txn = true;
	b.verified = marker_count >= 0;
	b.marker_count = (uint8_t)marker_count;
	cr_assert_eq(part_append(w->t, w->slot, &topic, 0, -1, &w->conf, &b, 1, 1000, &w->out), OK);
	return b;
}

Test(part_txn, a_marker_during_the_verification_voids_it)
{
	struct world w = { 0 };

	up(&w);
	struct part_batch first = begin_transaction(&w, -1);

	cr_assert_eq(first.err, E_CONFLICT);
	write_batch(&w, 1, 0, ABORT);
	struct part_batch second = begin_transaction(&w, first.marker_count);

	cr_assert_eq(second.err, E_CONFLICT);
	cr_assert_eq(view(&w).last_stable, 1);
	write_batch(&w, 2, 0, ABORT);
	cr_assert_eq(begin_transaction(&w, second.marker_count).err, OK, "other producers' markers do not matter");
	cr_assert(begin_transaction(&w, -1).duplicate);
	down(&w);
}

/* A new leader's high watermark can be below a marker that the coordinator saw committed. */
Test(part_txn, an_abort_does_not_reach_into_the_previous_transaction)
{
	struct world w = { 0 };
	struct part_aborted aborted[2];
	uint32_t n;

	up(&w);
	w.conf.durability = PART_QUORUM;
	write_batch(&w, 1, 0, DATA);
	write_batch(&w, 1, 0, COMMIT);
	write_batch(&w, 1, 1, DATA);
	write_batch(&w, 1, 0, ABORT);
	struct part_view v = view(&w);

	cr_assert_eq(v.high_watermark, 0);
	cr_assert_eq(part_aborted(w.t, w.slot, &v, 0, 4, aborted, 2, &n), OK);
	cr_assert(n == 1 && aborted[0].first_offset == 2);
	down(&w);
}

enum { PRODUCERS = 4, STEPS = 400 };

struct model {
	struct { int64_t producer, first, marker; } aborted[STEPS];
	uint32_t n;
};

static void check_range(struct world *w, const struct model *m, int64_t from, int64_t to)
{
	struct part_aborted found[STEPS];
	struct part_view v = view(w);
	uint32_t n, matched = 0;

	cr_assert_eq(part_aborted(w->t, w->slot, &v, from, to, found, STEPS, &n), OK);
	for (uint32_t i = 0; i < m->n; i++) {
		if (m->aborted[i].marker < from || m->aborted[i].first >= to)
			continue;
		cr_assert(matched < n && found[matched].producer_id == m->aborted[i].producer &&
			  found[matched].first_offset == m->aborted[i].first, "from %d to %d", (int)from, (int)to);
		matched++;
	}
	cr_assert_eq(matched, n);
}

static void run_history(uint64_t seed)
{
	int64_t first[PRODUCERS] = { -1, -1, -1, -1 };
	int32_t sequence[PRODUCERS] = { 0 };
	struct model m = { .n = 0 };
	struct world w = { 0 };
	struct rng rng;

	rng_init(&rng, seed);
	up(&w);
	w.conf.segment_bytes = 2000;
	for (int64_t offset = 0; offset < STEPS; offset++) {
		/* The last producer is rarely heard, so its transactions span many segments. */
		uint32_t p = rng_below(&rng, 30) == 0 ? PRODUCERS - 1 : rng_below(&rng, PRODUCERS - 1);
		int kind = rng_below(&rng, 2) ? DATA : rng_below(&rng, 1 + seed % 20) == 0 ? ABORT : COMMIT;

		write_batch(&w, p, kind == DATA ? sequence[p]++ : 0, kind);
		if (kind == ABORT && first[p] >= 0) {
			m.aborted[m.n].producer = p;
			m.aborted[m.n].first = first[p];
			m.aborted[m.n++].marker = offset;
		}
		first[p] = kind != DATA ? -1 : first[p] >= 0 ? first[p] : offset;
		if (rng_below(&rng, 150) == 0)
			restart(&w);
		int64_t from = rng_below(&rng, offset + 1), length = 1 + rng_below(&rng, 20);

		for (; from + length <= offset + 1 && rng_below(&rng, 3); from += length)
			check_range(&w, &m, from, from + length);
	}
	down(&w);
}

Test(part_txn, aborted_ranges_agree_with_a_model)
{
	for (uint64_t seed = 0; seed < 100; seed++)
		run_history(seed);
}
