/* builder.c - see builder.h. */
#include "tier/builder.h"

#include <stdlib.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/vector.h"
#include "tier/splitter.h"
#include "wire/batch.h"

struct abort_marker {
	int64_t producer_id, offset;
};

struct tier_builder {
	struct tier_build build;
	struct tier_footer footer;	/* without the open run */
	struct tier_run run;		/* open; its bytes and CRC include those of an incomplete batch */
	struct tier_splitter splitter;
	struct part_set producers;
	struct part_forgotten forgotten;	/* those that found no room. EVICT-2 */
	struct abort_marker *markers;
	uint32_t markers_n, markers_capacity;
	int32_t last_epoch;
	bool has_gaps;
	int err;
};

/* ---- epochs --------------------------------------------------------------------------------- */

static void inherit_epochs(struct tier_footer *f, const struct tier_footer *previous, int64_t log_start)
{
	uint32_t first = 0;

	while (first + 1 < previous->epochs_n && previous->epochs[first + 1].start <= log_start)
		first++;
	f->epochs_n = previous->epochs_n - first;
	if (f->epochs_n > 0)
		f->epochs = memcpy(mem_alloc(f->epochs_n * sizeof *f->epochs), previous->epochs + first,
				   f->epochs_n * sizeof *f->epochs);
}

static void add_epoch(struct tier_footer *f, const struct log_head *h)
{
	if (h->leader_epoch < 0 || (f->epochs_n > 0 && f->epochs[f->epochs_n - 1].epoch >= h->leader_epoch))
		return;
	if (f->epochs_n == LOG_EPOCHS_MAX)
		memmove(f->epochs, f->epochs + 1, --f->epochs_n * sizeof *f->epochs);
	vector_append(f->epochs, f->epochs_n, (struct log_epoch){ .epoch = h->leader_epoch, .start = h->base_offset });
}

/* ---- producers ------------------------------------------------------------------------------ */

static bool has_open_transaction(const struct part_producer_version *v)
{
	return v->txn_first >= 0 && v->txn_len == 0;
}

static int by_importance(const void *a, const void *b)
{
	const struct part_pending *x = a;
	const struct part_pending *y = b;

	if (has_open_transaction(&x->v) != has_open_transaction(&y->v))
		return has_open_transaction(&x->v) ? -1 : 1;
	if (x->v.last_base != y->v.last_base)
		return x->v.last_base > y->v.last_base ? -1 : 1;
	return (x->id > y->id) - (x->id < y->id);
}

static bool is_expired(const struct tier_builder *b, const struct part_producer_version *v)
{
	int64_t before = b->build.now_ms - b->build.producer_expiration_ms;

	return b->build.producer_expiration_ms > 0 && (int64_t)v->seen * 1000 < before && v->last_ts < before;
}

static void prune_producers(struct tier_builder *b)
{
	struct part_set all = b->producers;

	b->producers = (struct part_set){ .n = 0 };
	if (all.n > TIER_PRODUCERS_MAX)
		qsort(all.v, all.n, sizeof *all.v, by_importance);
	for (uint32_t i = 0; i < all.n; i++) {
		const struct part_pending *p = &all.v[i];
		bool is_open = has_open_transaction(&p->v);

		if (!is_open && is_expired(b, &p->v))
			continue;
		if (is_open || (b->producers.n < TIER_PRODUCERS_MAX && p->id != PART_FORGOTTEN_ID))
			part_set_get(&b->producers, p->id)->v = p->v;
		else
			part_forget_producer(&b->forgotten, p->id, &p->v);
	}
	part_set_release(&all);
}

static void set_producers(struct tier_builder *b)
{
	struct part_pending bounds;

	prune_producers(b);
	if (part_forgotten_as_producer(&b->forgotten, &bounds))
		part_set_get(&b->producers, bounds.id)->v = bounds.v;
	tier_footer_set_producers(&b->footer, b->producers.v, b->producers.n);
}

static void add_abort_marker(struct tier_builder *b, const struct log_head *h)
{
	vector_push(b->markers, b->markers_n, b->markers_capacity,
		    (struct abort_marker){ h->producer_id, h->base_offset });
}

static void advance_producer(struct tier_builder *b, const struct log_head *h)
{
	struct part_event e = {
		.base_offset = h->base_offset, .timestamp = h->max_timestamp, .now_ms = b->build.now_ms,
		.seq = h->base_sequence, .count = (uint32_t)(h->last_offset - h->base_offset) + 1,
		.epoch = h->producer_epoch, .transactional = (h->attributes & LOG_ATTR_TRANSACTIONAL) != 0,
		.control = (h->attributes & LOG_ATTR_CONTROL) != 0, .coordinator_epoch = -1,
	};
	uint32_t kept = min(h->bytes, TIER_SPLITTER_KEEPS);
	const uint8_t *body = b->splitter.first + LOG_HEAD_BYTES;
	uint64_t open_transactions = 0;

	if (h->producer_id < 0 || (!e.control && h->base_sequence < 0))
		return;
	if (e.control && log_control_type(body, kept - LOG_HEAD_BYTES, &e.coordinator_epoch) == BATCH_ABORT)
		add_abort_marker(b, h);
	if (b->producers.n == b->producers.cap && b->producers.n > TIER_PRODUCERS_MAX)
		prune_producers(b);
	part_version_apply(&part_set_get(&b->producers, h->producer_id)->v, &e, &open_transactions);
}

/* ---- batches -------------------------------------------------------------------------------- */

struct tier_builder *tier_builder_new(const struct tier_build *build)
{
	struct tier_builder *b = mem_alloc(sizeof *b);

	b->build = *build;
	b->build.previous = NULL;
	if (build->run_bytes == 0)
		b->build.run_bytes = TIER_RUN_BYTES;
	b->footer = (struct tier_footer){ .topic_id = build->topic_id, .partition = build->partition,
					  .start = build->start, .previous = build->previous_segment };
	b->run = (struct tier_run){ .start = build->start, .end = build->start, .max_timestamp = -1 };
	b->last_epoch = -1;
	if (!build->previous)
		return b;
	inherit_epochs(&b->footer, build->previous, build->log_start);
	if (tier_footer_producers(build->previous, &b->producers) == OK)
		return b;
	tier_builder_free(b);
	return NULL;
}

void tier_builder_free(struct tier_builder *b)
{
	if (!b)
		return;
	tier_footer_release(&b->footer);
	part_set_release(&b->producers);
	mem_free(b->markers);
	mem_free(b);
}

static void close_run(struct tier_builder *b)
{
	struct tier_footer *f = &b->footer;

	vector_append(f->runs, f->runs_n, b->run);
	b->run = (struct tier_run){ .start = b->run.end, .end = b->run.end, .position = b->run.position + b->run.bytes,
				    .max_timestamp = -1 };
}

static int add_batch(struct tier_builder *b, const struct log_head *h)
{
	bool first = b->run.end == b->build.start;

	if ((first ? h->last_offset : h->base_offset) < b->run.end || h->last_offset >= INT64_MAX - 1)
		return E_BAD;
	b->has_gaps |= h->base_offset > b->run.end || h->records <= h->last_offset - h->base_offset;
	b->run.end = h->last_offset + 1;
	if (h->max_timestamp > b->run.max_timestamp)
		b->run.max_timestamp = h->max_timestamp;
	b->last_epoch = h->leader_epoch;
	add_epoch(&b->footer, h);
	advance_producer(b, h);
	if (b->run.bytes >= b->build.run_bytes)
		close_run(b);
	return OK;
}

int tier_builder_feed(struct tier_builder *b, const uint8_t *p, size_t n)
{
	while (b->err == OK && n > 0) {
		const uint8_t *from = p;
		int err = tier_splitter_next(&b->splitter, &p, &n);

		b->run.crc = crc32c(b->run.crc, from, (size_t)(p - from));
		b->run.bytes += (uint32_t)(p - from);
		if (err != E_SHORT)
			b->err = err == OK ? add_batch(b, &b->splitter.head) : err;
	}
	return b->err;
}

int64_t tier_builder_end(const struct tier_builder *b)
{
	return b->run.end;
}

int32_t tier_builder_last_epoch(const struct tier_builder *b)
{
	return b->last_epoch;
}

bool tier_builder_has_gaps(const struct tier_builder *b)
{
	return b->has_gaps;
}

/* ---- the footer ----------------------------------------------------------------------------- */

static int by_producer_and_offset(const void *a, const void *b)
{
	const struct abort_marker *x = a;
	const struct abort_marker *y = b;

	if (x->producer_id != y->producer_id)
		return x->producer_id < y->producer_id ? -1 : 1;
	return (x->offset > y->offset) - (x->offset < y->offset);
}

/* A producer has one transaction at a time, so this is its first abort marker after the transaction began. */
static int64_t find_marker(const struct tier_builder *b, const struct part_aborted *txn)
{
	const struct abort_marker begin = { txn->producer_id, txn->first_offset };
	uint32_t at = lower_bound(i, b->markers_n, by_producer_and_offset(&b->markers[i], &begin) < 0);

	if (at < b->markers_n && b->markers[at].producer_id == txn->producer_id)
		return b->markers[at].offset;
	return b->run.end;
}

static void set_aborted(struct tier_builder *b, const struct part_aborted *v, uint32_t n)
{
	struct tier_footer *f = &b->footer;

	if (b->markers_n > 0)
		qsort(b->markers, b->markers_n, sizeof *b->markers, by_producer_and_offset);
	f->aborted = n > 0 ? mem_alloc(n * sizeof *f->aborted) : NULL;
	for (uint32_t i = 0; i < n; i++)
		if (v[i].first_offset < f->end)
			f->aborted[f->aborted_n++] = (struct tier_aborted){
				.producer_id = v[i].producer_id,
				.first_offset = v[i].first_offset,
				.last_offset = find_marker(b, &v[i]),
			};
}

int tier_builder_finish(struct tier_builder *b, const struct part_aborted *aborted, uint32_t aborted_n, struct buf *out,
			struct tier_entry *ret)
{
	struct tier_footer *f = &b->footer;
	size_t from = out->len;

	if (b->err != OK)
		return b->err;
	if (b->splitter.seen > 0 || b->run.end == f->start)
		return E_SHORT;
	if (b->run.bytes > 0)
		close_run(b);
	f->end = b->run.end;
	set_aborted(b, aborted, aborted_n);
	set_producers(b);
	*ret = (struct tier_entry){ .start = f->start, .end = f->end, .bytes = b->run.position,
				    .max_timestamp = tier_footer_max_timestamp(f), .uploaded_ms = b->build.now_ms };
	int err = tier_footer_encode(f, out, &ret->footer_crc);

	ret->meta_bytes = (uint32_t)(out->len - from);
	return err;
}
