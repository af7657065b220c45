/* compact_txn.c - see compact_txn.h. */
#include "part/compaction/compact_txn.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/search.h"

#define MARKER_BYTES_MAX 256U	/* a transaction marker has 78 bytes, a few more with a delete horizon */
#define CRC_FROM 21		/* the checksum of a batch covers everything from the attributes on */
#define CONTROL_ABORT 0
#define NEW_PRODUCERS 1024U	/* may appear between sizing the copy and taking the lock */

struct compact_producer {
	int64_t id;
	int64_t oldest_base;		/* of the last data batches that are remembered; -1: none in this epoch */
	int16_t epoch;
};

void compact_txns_init(struct compact_txns *x)
{
	*x = (struct compact_txns){ .active = NULL };
	buf_init(&x->aborted, SIZE_MAX);
}

void compact_txns_release(struct compact_txns *x)
{
	part_set_release(&x->open);
	buf_release(&x->aborted);
	mem_free(x->active);
}

static int compare(int64_t a, int64_t b)
{
	return (a > b) - (a < b);
}

/* Returns the first of n sorted elements that is not less than the key, or NULL. */
static const void *find_from(const void *v, uint32_t n, size_t size, const void *key,
			     int (*order)(const void *a, const void *b))
{
	uint32_t at = lower_bound(i, n, order((const uint8_t *)v + i * size, key) < 0);

	return at < n ? (const uint8_t *)v + at * size : NULL;
}

/* ---- active producers ------------------------------------------------------------------------- */

static int by_producer_id(const void *a, const void *b)
{
	return compare(((const struct compact_producer *)a)->id, ((const struct compact_producer *)b)->id);
}

static int64_t oldest_remembered_base(const struct part_producer_version *v)
{
	return v->n == 0 ? -1 : v->last_base - (v->n > 1 ? v->older[v->n - 2].back : 0);
}

int compact_txns_copy_producers(struct compact_txns *x, struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);
	uint32_t cap = r->producers_n + NEW_PRODUCERS;
	struct part_producer *p;
	struct lock_held *held;
	struct part_pub pub;
	uint64_t wake = 0;

	x->active = mem_alloc(cap * sizeof *x->active);
	int err = part_hold(t, slot, r, &held, &pub, &wake);

	if (!err) {
		for (struct part_walk w = part_walk(t, r); !err && (p = part_walk_next(t, &w));) {
			const struct part_producer_version *v = part_version(p, atomic_load(&r->commit));

			if (v && x->active_n == cap)
				err = E_AGAIN;
			else if (v)
				x->active[x->active_n++] =
					(struct compact_producer){ p->id, oldest_remembered_base(v), v->epoch };
		}
		part_unlock(t, r, held, &wake);
	}
	part_tell(t, slot, wake);
	log_sort(x->active, x->active_n, sizeof *x->active, by_producer_id);
	return err;
}

bool compact_txns_is_last_of_producer(const struct compact_txns *x, const struct log_head *h)
{
	const struct compact_producer key = { .id = h->producer_id };
	const struct compact_producer *p = find_from(x->active, x->active_n, sizeof key, &key, by_producer_id);

	if (!p || p->id != h->producer_id)
		return false;
	if (p->oldest_base >= 0)
		return h->base_offset >= p->oldest_base && !(h->attributes & LOG_ATTR_CONTROL);
	return (h->attributes & LOG_ATTR_CONTROL) && h->producer_epoch == p->epoch;
}

/* ---- transactions ----------------------------------------------------------------------------- */

static bool is_transactional_data(const struct log_head *h)
{
	return (h->attributes & (LOG_ATTR_TRANSACTIONAL | LOG_ATTR_CONTROL)) == LOG_ATTR_TRANSACTIONAL;
}

static void open_transaction(struct compact_txns *x, const struct log_head *h)
{
	struct part_pending *p = part_set_get(&x->open, h->producer_id);

	if (p->v.txn_first < 0) {
		p->v.txn_first = h->base_offset;
		x->open_n++;
	}
}

/* Returns false if the marker ends no transaction that is open. Otherwise *ret is that transaction. */
static bool close_transaction(struct compact_txns *x, const struct log_head *marker, struct log_aborted *ret)
{
	struct part_pending *p = part_set_get(&x->open, marker->producer_id);

	if (p->v.txn_first < 0)
		return false;
	*ret = (struct log_aborted){ marker->producer_id, p->v.txn_first, marker->base_offset,
				     x->open_n == 1 ? p->v.txn_first : 0 };	/* a lower bound will do */
	p->v.txn_first = -1;
	x->open_n--;
	return true;
}

static bool is_abort(const struct log_head *marker, const uint8_t *batch)
{
	int32_t coordinator_epoch;

	return log_control_type(batch + LOG_HEAD_BYTES, marker->bytes - LOG_HEAD_BYTES, &coordinator_epoch) ==
	       CONTROL_ABORT;
}

static int scan_marker(struct compact_txns *x, struct log_walk *w, uint64_t pos, const struct log_head *h)
{
	uint8_t batch[MARKER_BYTES_MAX];
	struct log_aborted txn;
	size_t got = 0;

	if (!close_transaction(x, h, &txn))
		return OK;
	if (h->bytes > sizeof batch)
		return E_BAD;
	int err = w->disk->calls->pread(w->disk, w->file, batch, h->bytes, pos, &got);

	if (err)
		return err;
	if (got != h->bytes || crc32c(0, batch + CRC_FROM, got - CRC_FROM) != h->crc)
		return E_BAD;
	if (is_abort(h, batch))
		buf_put(&x->aborted, &txn, sizeof txn);
	return OK;
}

int compact_txns_scan(struct compact_txns *x, struct log_walk *segment, int64_t from, int64_t end)
{
	struct log_head h;
	int err;

	for (uint64_t pos = 0; (err = log_walk_head(segment, pos, &h)) == OK; pos += h.bytes) {
		if (h.base_offset >= end && x->open_n == 0)
			return OK;
		if (h.attributes & LOG_ATTR_CONTROL)
			err = scan_marker(x, segment, pos, &h);
		else if (is_transactional_data(&h) && h.last_offset >= from && h.base_offset < end)
			open_transaction(x, &h);
		if (err)
			return err;
	}
	return err == E_RANGE ? OK : err;
}

static int by_producer_and_marker(const void *a, const void *b)
{
	const struct log_aborted *x = a;
	const struct log_aborted *y = b;

	return x->producer_id != y->producer_id ? compare(x->producer_id, y->producer_id) :
						  compare(x->last_offset, y->last_offset);
}

static uint32_t aborted_count(const struct compact_txns *x)
{
	return (uint32_t)(x->aborted.len / sizeof(struct log_aborted));
}

void compact_txns_finish_scan(struct compact_txns *x)
{
	log_sort(x->aborted.p, aborted_count(x), sizeof(struct log_aborted), by_producer_and_marker);
	part_set_release(&x->open);
	x->open_n = 0;
}

bool compact_txns_is_aborted(const struct compact_txns *x, const struct log_head *h)
{
	const struct log_aborted key = { .producer_id = h->producer_id, .last_offset = h->base_offset };

	if (!is_transactional_data(h))
		return false;
	const struct log_aborted *a = find_from(x->aborted.p, aborted_count(x), sizeof key, &key,
						by_producer_and_marker);

	return a && a->producer_id == h->producer_id && a->first_offset <= h->base_offset;
}

bool compact_txns_track(struct compact_txns *x, const struct log_head *h, const uint8_t *batch, struct buf *index)
{
	uint8_t entry[LOG_TXN_ENTRY];
	struct log_aborted txn;

	if (is_transactional_data(h))
		open_transaction(x, h);
	if (!(h->attributes & LOG_ATTR_CONTROL) || !close_transaction(x, h, &txn))
		return false;
	if (is_abort(h, batch)) {
		log_txn_encode(&txn, entry);
		buf_put(index, entry, sizeof entry);
	}
	return true;
}
