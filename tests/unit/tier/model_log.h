/* model_log.h - a random log with transactions, epochs and holes, and what is known about each of its batches. */
#ifndef UNIT_TIER_MODEL_LOG_H
#define UNIT_TIER_MODEL_LOG_H

#include <criterion/criterion.h>

#include "../testbatch.h"
#include "base/mem.h"
#include "base/rng.h"
#include "tier/builder.h"

#define MODEL_PRODUCERS 4

struct model_batch {
	struct log_head head;
	size_t position;
	bool aborted;			/* a batch of records, not a marker */
};

struct model_log {
	struct uuid topic_id;
	int32_t partition;
	struct buf bytes;
	struct model_batch *v;
	uint32_t n;
	struct tier_aborted *aborted;
	uint32_t aborted_n;
};

static void model_end_transaction(struct model_log *m, int64_t producer, uint32_t first, int64_t marker)
{
	m->aborted[m->aborted_n++] = (struct tier_aborted){ producer, m->v[first].head.base_offset, marker };
	for (uint32_t i = first; i < m->n; i++)
		m->v[i].aborted |= m->v[i].head.producer_id == producer;
}

static void model_make(struct model_log *m, struct rng *r, int32_t partition, uint32_t n, uint32_t body_max)
{
	int64_t offset = 0;
	int32_t epoch = 0;
	int32_t sequence[MODEL_PRODUCERS] = { 0 };
	uint32_t open[MODEL_PRODUCERS] = { 0 };	/* its first batch + 1 */

	*m = (struct model_log){ .topic_id = { { 7 } }, .partition = partition, .v = mem_alloc(n * sizeof *m->v),
				 .aborted = mem_alloc(n * sizeof *m->aborted) };
	buf_init(&m->bytes, SIZE_MAX);
	for (; m->n < n; m->n++) {
		uint32_t who = rng_below(r, MODEL_PRODUCERS + 1);
		bool known = who < MODEL_PRODUCERS;
		struct testbatch b = { .pid = known ? (int64_t)who : -1, .seq = known ? sequence[who] : -1,
				       .records = 1 + rng_below(r, 5), .ts = 1000 + m->n + rng_below(r, 50),
				       .body = 17 + rng_below(r, body_max), .txn = known && who > 0 };

		offset += rng_below(r, 20) == 0 ? rng_below(r, 9) : 0;
		epoch += rng_below(r, 30) == 0;
		if (b.txn && open[who] > 0 && rng_below(r, 6) == 0) {
			b = (struct testbatch){ b.pid, 0, -1, 1, b.ts, 17, true, 1 + (int)rng_below(r, 2) };
			if (b.control == 1)
				model_end_transaction(m, b.pid, open[who] - 1, offset);
			open[who] = 0;
		} else if (known) {
			sequence[who] += (int32_t)b.records;
			open[who] = open[who] > 0 ? open[who] : m->n + 1;
		}
		m->v[m->n].position = m->bytes.len;
		uint8_t *p = buf_room(&m->bytes, LOG_HEAD_BYTES + b.body);

		testbatch_make(&b, p);
		be64_put(p, (uint64_t)offset);
		be32_put(p + 12, (uint32_t)epoch);
		cr_assert_eq(log_head_parse(p, &m->v[m->n].head), OK);
		offset += b.records;
	}
}

static void model_release(struct model_log *m)
{
	buf_release(&m->bytes);
	mem_free(m->v);
	mem_free(m->aborted);
}

/* The offset after the first i batches. */
static int64_t model_end(const struct model_log *m, uint32_t i)
{
	return i > 0 ? m->v[i - 1].head.last_offset + 1 : 0;
}

static size_t model_position(const struct model_log *m, uint32_t i)
{
	return i < m->n ? m->v[i].position : m->bytes.len;
}

/* Appends the object of the batches [from, to) to `out`. The builder gets them in random pieces. */
static struct tier_entry model_object(const struct model_log *m, struct rng *r, uint32_t from, uint32_t to,
				      struct tier_build build, struct buf *out)
{
	struct part_aborted *aborted = mem_alloc((m->aborted_n + 1) * sizeof *aborted);
	size_t at = model_position(m, from);
	size_t end = model_position(m, to);
	struct tier_entry entry;
	uint32_t n = 0;

	build.topic_id = m->topic_id;
	build.partition = m->partition;
	build.start = model_end(m, from);
	struct tier_builder *b = tier_builder_new(&build);

	buf_put(out, m->bytes.p + at, end - at);
	for (size_t piece; at < end; at += piece) {
		piece = 1 + rng_below(r, rng_below(r, 2) ? 100 : 100000);
		piece = piece < end - at ? piece : end - at;
		cr_assert_eq(tier_builder_feed(b, m->bytes.p + at, piece), OK);
	}
	cr_assert_eq(tier_builder_end(b), model_end(m, to));
	cr_assert_eq(tier_builder_last_epoch(b), m->v[to - 1].head.leader_epoch);
	for (uint32_t i = 0; i < m->aborted_n; i++)
		if (m->aborted[i].last_offset >= build.start && m->aborted[i].first_offset < model_end(m, to))
			aborted[n++] = (struct part_aborted){ m->aborted[i].producer_id, m->aborted[i].first_offset };
	cr_assert_eq(tier_builder_finish(b, aborted, n, out, &entry), OK);
	tier_builder_free(b);
	mem_free(aborted);
	entry.name = (struct tier_name){ from + 1, rng_next(r) };
	return entry;
}

#endif
