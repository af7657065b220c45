/*
 * read.c - everything that looks at a partition without its lock: view, ranges, times, epochs.
 *
 * What a reader gets is immutable below the high watermark (T2), so a range found here stays right
 * although the partition moves on. Results found by walking headers are dropped and found again
 * when the set of files or the truncation generation changed meanwhile.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "log/inspect.h"
#include "log/txn_sum.h"
#include "part/recovery/damage.h"
#include "part/table.h"

#define FEW_HOPS 4		/* from batch to batch is as cheap as a look-up in the index */
#define TRIES 8			/* a reader that meets that many changes lets others go first */
#define SEGMENTS_ONCE 32	/* of a search by time: each takes some 20 us, and there may be thousands */
#define BATCHES_ONCE 1024	/* of the same: a segment may have millions */
#define VERIFIED_PER_SEARCH 480	/* entries of an aborted index that a search verifies on average: 16 KiB */

static bool here(struct part_record *r, const struct uuid *topic_id, int32_t partition)
{
	return part_online(r) && part_holds(r, topic_id, partition);
}

int part_view(struct part_table *t, uint32_t slot, const struct uuid *topic_id, int32_t partition,
	      struct part_view *ret)
{
	struct part_record *r = part_record(t, slot);
	struct part_pub p;
	uint64_t c, hw, synced, durable, log_start, local_start, role;

	if (!r || !here(r, topic_id, partition))
		return E_NOENT;
	do {
		/* Words of their own first: they never lie above what is published after them. */
		log_start = atomic_load(&r->log_start);		/* never above the high watermark that follows */
		hw = atomic_load(&r->high_watermark);
		synced = atomic_load(&r->synced);
		durable = atomic_load(&r->durable);
		local_start = atomic_load(&r->local_log_start);
		role = atomic_load(&r->role);
		part_peek(r, &p, &c);
		/*
		 * A former leader's role must not go with a log that was truncated or replaced since. And the log start
		 * is raised first: a higher local start must not pass for records in the store.
		 */
	} while ((!mutant(READER_NO_RECHECK) && atomic_load(&r->commit) != c) ||
		 (!mutant(VIEW_KEEPS_ROLE) && atomic_load(&r->role) != role) ||
		 (local_start > log_start && atomic_load(&r->log_start) != log_start));
	if (!here(r, topic_id, partition))
		return E_NOENT;
	if (p.w[W_END] > INT64_MAX || p.w[W_SEG] > p.w[W_END])
		return E_DAMAGED;
	if (hw > p.w[W_END])		/* a truncation lies between the two loads */
		hw = p.w[W_END];
	int64_t stable = part_stable(r, &p, hw);
	int64_t tier_end = atomic_load(&r->tier_end), tier_start = atomic_load(&r->tier_start);

	if (stable < (int64_t)log_start && log_start <= hw)	/* the first records of a transaction were deleted */
		stable = (int64_t)log_start;
	*ret = (struct part_view){
		.commit = c,
		.generation = p.w[W_GENERATION],
		.log_start = (int64_t)log_start,
		.local_log_start = (int64_t)local_start,
		.tier_start = tier_start < tier_end ? tier_start : tier_end,
		.tier_end = tier_end,
		.tier_bytes = atomic_load(&r->tier_bytes),
		.high_watermark = (int64_t)hw,
		.last_stable = stable,
		.end = (int64_t)p.w[W_END],
		.synced = (int64_t)(synced < p.w[W_END] ? synced : p.w[W_END]),
		.durable = (int64_t)(durable < p.w[W_END] ? durable : p.w[W_END]),
		.replay_start = (int64_t)part_replay_start(r, &p),
		.leader_epoch = part_leader_epoch(role, &p),
		.last_epoch = part_last_epoch(&p),
		.leads = part_role_kind(role) != PART_FOLLOWER,
		.max_timestamp = (int64_t)p.w[W_MAX_TS],
		.segment_base = p.w[W_SEG],
		.segment_bytes = p.w[W_POS],
	};
	return OK;
}

static void set_bit(struct part_table *t, uint32_t slot, bool end, bool on)
{
	struct part_record *r = part_record(t, slot);
	uint64_t bit = UINT64_C(1) << t->self;

	if (!r)
		return;
	_Atomic uint64_t *mask = end ? &r->wait_end : &r->wait_hw;
	if (on)
		atomic_fetch_or(mask, bit);
	else if (atomic_load_explicit(mask, memory_order_relaxed) & bit)
		atomic_fetch_and(mask, ~bit);
}

void part_wait(struct part_table *t, uint32_t slot)
{
	set_bit(t, slot, false, true);
}

void part_unwait(struct part_table *t, uint32_t slot)
{
	set_bit(t, slot, false, false);
}

void part_wait_end(struct part_table *t, uint32_t slot)
{
	set_bit(t, slot, true, true);
}

void part_unwait_end(struct part_table *t, uint32_t slot)
{
	set_bit(t, slot, true, false);
}

/* ---- finding a place -------------------------------------------------------------------------- */

struct place {				/* one segment as a reader may see it */
	struct part_table *t;
	uint32_t slot;
	struct part_record *r;
	struct log_replica lr;
	struct part_pub pub;
	bool active;
	uint64_t base;
	uint64_t next_base;		/* of the segment behind, or the log's end */
	uint64_t bytes;			/* that exist */
	uint32_t index_n;
	int file;
	uint32_t handle;
	uint64_t hint[PART_HINTS];
	int hints;
	int64_t passed;			/* of a search by time: largest timestamp in front of where it is */
	uint64_t go_on;			/* the offset there, when the others should have their turn; else 0 */
};

/* Opens the segment at base; next_base is what follows it. */
static int enter(struct place *p, uint64_t base, uint64_t next_base)
{
	int err = log_files_get(&p->lr, base, LOG_SEGMENT, 0, &p->file, &p->handle);

	p->base = base;
	if (err)
		return err;
	p->next_base = next_base;
	p->active = base == p->pub.w[W_SEG];
	p->hints = 0;
	if (p->active) {
		p->bytes = p->pub.w[W_POS];
		p->index_n = (uint32_t)(p->pub.w[W_INDEX] >> 32);
		return OK;
	}
	p->index_n = log_index_count(&p->lr, base);
	err = p->t->disk->calls->size(p->t->disk, p->file, &p->bytes);
	if (err)
		log_files_put(p->t->files, p->handle);
	return err;
}

static void leave(struct place *p)
{
	log_files_put(p->t->files, p->handle);
}

/* Copies the hints; they count only if the state is still of the same segment after it. */
static void load_hints(struct place *p)
{
	struct part_pub now;
	uint64_t c;

	for (int i = 0; i < PART_HINTS; i++)
		p->hint[i] = atomic_load_explicit(&p->r->hints[i], memory_order_acquire);
	part_peek(p->r, &now, &c);
	if (now.w[W_SEG] == p->pub.w[W_SEG] && now.w[W_GENERATION] == p->pub.w[W_GENERATION])
		p->hints = PART_HINTS;
}

/* A batch boundary at or in front of rel and pos, as far back as need be; UINT64_MAX: no such limit. */
static uint64_t start_at(struct place *p, uint64_t rel, uint64_t pos)
{
	struct log_index_entry e = { .pos = rel == UINT64_MAX ? UINT32_MAX : 0 }, e2 = { .pos = 0 };
	uint64_t best = 0;

	if (p->active && p->hints == 0)
		load_hints(p);
	for (int i = 0; i < p->hints; i++) {
		uint64_t h_rel = p->hint[i] >> 32, h_pos = (uint32_t)p->hint[i];

		if (h_rel <= rel && h_pos <= pos && h_pos > best && h_pos < p->bytes) {
			best = h_pos;
			if (h_rel == rel)	/* a reader at the tail: no look-up at all */
				return best;
		}
	}
	if (best != 0 && pos - best < 4096)
		return best;
	if (rel <= UINT32_MAX)
		log_index_find(&p->lr, p->base, p->index_n, (uint32_t)rel, &e);
	if (pos < p->bytes) {		/* both limits count: take the smaller */
		log_index_find_pos(&p->lr, p->base, p->index_n, (uint32_t)pos, &e2);
		if (e2.pos < e.pos)
			e = e2;
	}
	return e.pos > best && e.pos < p->bytes ? e.pos : best;
}

/* Consumers read on where they stopped: no look-up for them. A wrong position is found out by the batch
 * header there, as with any hint. */
static struct part_last_read *last_slot(struct place *p, uint64_t offset)
{
	return &p->t->last_read[(p->slot * UINT32_C(2654435761) ^ (uint32_t)offset * UINT32_C(2246822519)) >> 16 &
				(PART_LAST_READS - 1)];
}

static bool last_read(struct place *p, uint64_t offset, uint64_t *ret_pos, struct log_head *ret_head)
{
	if (!p->t->last_read)
		return false;
	const struct part_last_read *l = last_slot(p, offset);

	if (l->slot != p->slot || l->offset != offset || l->base != p->base || l->seg_gen != p->lr.gen ||
	    l->generation != p->pub.w[W_GENERATION] || l->pos >= p->bytes)
		return false;
	*ret_pos = l->pos;
	*ret_head = l->head;
	return true;
}

static void remember_read(struct place *p, uint64_t next, uint64_t pos, const struct log_head *head)
{
	if (!p->t->last_read)
		p->t->last_read = mem_alloc(PART_LAST_READS * sizeof *p->t->last_read);
	*last_slot(p, next) = (struct part_last_read){ .slot = p->slot, .offset = next, .base = p->base,
		.seg_gen = p->lr.gen, .generation = p->pub.w[W_GENERATION], .pos = pos, .head = *head };
}

/* Where the segments are; *ret_i is the one that holds offset. */
static int segment_of(struct place *p, uint64_t offset, uint64_t *ret_base, uint64_t *ret_next)
{
	const uint64_t *v;
	uint32_t n;
	int err;

	if (offset >= p->pub.w[W_SEG]) {
		*ret_base = p->pub.w[W_SEG];
		*ret_next = p->pub.w[W_END];
		return OK;
	}
	err = log_segments(&p->lr, &v, &n);
	if (err)
		return err;
	uint32_t from = 0, to = n;	/* v[from - 1] <= offset < v[to] */

	while (from < to) {
		uint32_t i = from + (to - from) / 2;

		if (v[i] <= offset)
			from = i + 1;
		else
			to = i;
	}
	if (from == 0)
		return E_RANGE;
	*ret_base = v[from - 1];
	*ret_next = from < n && v[from] < p->pub.w[W_SEG] ? v[from] : p->pub.w[W_SEG];
	return OK;
}

static bool changed(struct place *p)
{
	struct part_pub now;
	uint64_t c;

	part_peek(p->r, &now, &c);
	return now.w[W_GENERATION] != p->pub.w[W_GENERATION] ||
	       (!p->active && (atomic_load(&p->r->seg_gen) != p->lr.gen || p->lr.gen & PART_FILES_SWAP)) ||
	       !part_online(p->r);
}

/* ---- ranges ----------------------------------------------------------------------------------- */

static int cold(struct place *p, uint64_t pos, struct part_range *ret)
{
	*ret = (struct part_range){ .file = p->file, .off = pos, .first_offset = -1,
		.next_offset = -1, .handle = p->handle,
		.len = p->bytes - pos < (1u << 20) ? p->bytes - pos : 1u << 20 };
	return E_AGAIN;
}

/* Compaction exchanges files, for a moment: the caller comes again, as if they were cold. */
static int come_again(struct place *p, struct part_range *ret)
{
	if (log_files_get(&p->lr, p->pub.w[W_SEG], LOG_SEGMENT, 0, &p->file, &p->handle))
		return E_FENCED;
	p->bytes = 1;
	return cold(p, 0, ret);
}

/* The walk has asked for the first part already. */
static bool warm(struct place *p, const struct log_walk *w, uint64_t from, uint64_t to)
{
	if (w->warm_from <= from && from < w->warm_to)
		from = w->warm_to;
	return from >= to || p->t->disk->calls->is_warm(p->t->disk, p->file, from, to - from);
}

/* The end of the range that starts with batch `first` at `from`: positions by index, then hops. ret_behind:
 * the header of the batch there, if it was read. */
static int range_end(struct place *p, struct log_walk *w, uint64_t from, const struct log_head *first,
		     uint64_t limit, uint64_t max_bytes, uint64_t *ret_pos, uint64_t *ret_next,
		     struct log_head *ret_behind)
{
	uint64_t stop = from + max_bytes, pos;
	struct log_head h = *first;
	int err;

	*ret_behind = (struct log_head){ .bytes = 0 };
	*ret_pos = from + first->bytes;
	*ret_next = (uint64_t)first->last_offset + 1;
	if (p->next_base <= limit && p->bytes <= stop) {
		*ret_pos = p->bytes;
		*ret_next = p->next_base;
		return OK;
	}
	if (max_bytes - first->bytes < LOG_HEAD_BYTES)
		return OK;
	pos = *ret_pos;
	if (max_bytes / first->bytes > FEW_HOPS) {
		pos = start_at(p, limit < p->next_base ? limit - p->base : UINT64_MAX, stop);
		if (pos < *ret_pos)
			pos = *ret_pos;
	}
	while (!(err = log_walk_head(w, pos, &h)) && pos + h.bytes <= stop &&
	       (uint64_t)h.last_offset < limit) {
		pos += h.bytes;
		*ret_pos = pos;
		*ret_next = (uint64_t)h.last_offset + 1;
	}
	if (err == OK && pos > *ret_pos) {	/* the jump was right, the batch behind it too big */
		*ret_pos = pos;
		*ret_next = (uint64_t)h.base_offset;
	}
	if (err == OK)
		*ret_behind = h;
	if (err == E_BAD && !changed(p))	/* what is before it is served */
		part_suspect_damage(p->t, p->slot, (int64_t)*ret_next - 1);
	return err == E_AGAIN || err == E_RANGE || err == E_BAD ? OK : err;
}

static int read_once(struct place *p, uint64_t offset, uint64_t limit, uint32_t max_bytes,
		     bool min_one, struct part_range *ret)
{
	uint64_t base, next, pos, end_pos, end_next;
	struct log_walk w;
	struct log_head h = { .bytes = 0 }, behind;
	int err = segment_of(p, offset, &base, &next);

	if (!err)
		err = enter(p, base, next);
	if (err)
		return err;
	log_walk_init(&w, p->t->disk, p->file, p->bytes, true);
	if (!last_read(p, offset, &pos, &h))
		pos = start_at(p, offset - base, UINT64_MAX);
	if (h.bytes == 0)
		err = log_walk_offset(&w, &pos, (int64_t)offset, &h);
	if (err == E_BAD) {		/* hints are hints: the segment's start is always right */
		pos = 0;
		err = log_walk_offset(&w, &pos, (int64_t)offset, &h);
	}
	if (err == E_AGAIN)
		return cold(p, pos, ret);
	if (err == E_RANGE && !p->active) {	/* DMG-2 */
		int lost = mutant(GAP_SKIPPED) ? OK : log_check_gap(&p->lr, base, p->bytes, offset, next);

		err = lost ? lost : err;
	}
	if (err == E_RANGE && !p->active && next < limit) {
		/* Compaction may leave the end of a segment empty: the answer is in the next one. */
		leave(p);
		return read_once(p, next, limit, max_bytes, min_one, ret);
	}
	if (err == E_BAD || (!err && (uint64_t)h.last_offset >= next))
		err = E_IO;
	if (err || (uint64_t)h.last_offset >= limit || (h.bytes > max_bytes && !min_one))
		goto empty;
	err = range_end(p, &w, pos, &h, limit, max_bytes > h.bytes ? max_bytes : h.bytes, &end_pos,
			&end_next, &behind);
	if (err)
		goto empty;
	remember_read(p, end_next, end_pos, &behind);
	*ret = (struct part_range){ .file = p->file, .off = pos, .len = end_pos - pos,
		.first_offset = h.base_offset, .next_offset = (int64_t)end_next, .handle = p->handle,
		.warm = warm(p, &w, pos, end_pos) };
	return OK;
empty:
	leave(p);
	if (!err || err == E_RANGE) {
		*ret = (struct part_range){ .file = -1, .first_offset = (int64_t)offset,
			.next_offset = (int64_t)offset, .handle = NIL, .warm = true };
		err = OK;
	}
	return err;
}

static void place_init(struct place *p, struct part_table *t, uint32_t slot, struct part_record *r)
{
	uint64_t c;

	p->t = t;
	p->slot = slot;
	p->r = r;
	p->lr = part_files(t, slot, r);	/* the file generation first, then the state */
	p->active = false;
	p->base = 0;
	p->passed = -1;
	p->go_on = 0;
	part_peek(r, &p->pub, &c);
}

/* What a read at `offset` returns for the error of an attempt in which no file changed. DMG-2 */
static int read_error(struct place *p, int64_t offset, int err)
{
	if (err == OK || err == E_AGAIN || err == E_FENCED || err == E_LIMIT)
		return err;
	if (offset < (int64_t)atomic_load(&p->r->local_log_start))
		return E_RANGE;		/* retention was faster */
	part_suspect_damage(p->t, p->slot, offset);
	return E_IO;
}

int part_read(struct part_table *t, uint32_t slot, const struct part_view *view, int64_t offset,
	      int64_t limit_offset, uint32_t max_bytes, bool min_one, struct part_range *ret)
{
	struct part_record *r = part_record(t, slot);
	struct part_range found = { .handle = NIL };
	struct place p;
	int err = E_FENCED;

	if (!r)
		return E_NOENT;
	if (offset < view->local_log_start || offset > view->end)
		return E_RANGE;
	/* A range pins its file until it is sent. Without descriptors to spare, the next fetch gets this partition. */
	if (offset >= limit_offset || offset == view->end || log_files_short(t->files, min_one)) {
		*ret = (struct part_range){ .file = -1, .first_offset = offset,
			.next_offset = offset, .handle = NIL, .warm = true };
		return OK;
	}
	if (!part_avoid_damage(r, offset, &limit_offset))
		return E_IO;
	for (int i = 0; i < TRIES; i++) {
		place_init(&p, t, slot, r);
		if (p.pub.w[W_GENERATION] != view->generation || !part_online(r))
			return E_FENCED;
		if (limit_offset > (int64_t)p.pub.w[W_END])
			limit_offset = (int64_t)p.pub.w[W_END];
		if (offset >= limit_offset)
			return E_FENCED;
		err = read_once(&p, (uint64_t)offset, (uint64_t)limit_offset, max_bytes, min_one, &found);
		if (!changed(&p)) {
			if (err == OK || err == E_AGAIN)
				*ret = found;
			break;
		}
		if ((err == OK || err == E_AGAIN) && found.handle != NIL)
			part_range_release(t, &found);
		if (p.lr.gen & PART_FILES_SWAP)
			return come_again(&p, ret);
		err = E_FENCED;
	}
	return read_error(&p, offset, err);
}

uint64_t part_bytes_from(struct part_table *t, uint32_t slot, int64_t offset)
{
	struct place p;
	uint64_t base, next, bytes;

	place_init(&p, t, slot, part_record(t, slot));
	if ((uint64_t)offset >= p.pub.w[W_END] || segment_of(&p, (uint64_t)offset, &base, &next) != OK)
		return 0;
	if (enter(&p, base, next) != OK)
		return 0;
	uint64_t before = start_at(&p, (uint64_t)offset - base, UINT64_MAX);

	leave(&p);
	if (part_segment_bytes_from(t, slot, base, &bytes) != OK || bytes < before)
		return 0;
	return bytes - before;
}

void part_range_release(struct part_table *t, struct part_range *r)
{
	if (r->handle != NIL)
		log_files_put(t->files, r->handle);
	r->handle = NIL;
}

/* ---- time ------------------------------------------------------------------------------------- */

/* Largest timestamp of the segment entered; INT64_MAX when the index does not tell. */
static int64_t newest(struct place *p)
{
	struct log_index_entry e;

	if (p->active)
		return (int64_t)p->pub.w[W_SEG_MAX_TS];
	/* Only a closing entry speaks for the whole segment. */
	if (log_index_last(&p->lr, p->base, p->index_n, &e) && e.pos == p->bytes)
		return e.max_ts;
	return INT64_MAX;
}

static void pass(struct place *p, int64_t ts)
{
	if (ts > p->passed)
		p->passed = ts;
}

/* From the batch at *pos on to one that is as young and holds `from` or is behind it. E_RANGE: none, or p->go_on. */
static int walk_time(struct place *p, struct log_walk *w, int64_t ts, uint64_t from, uint64_t limit, uint64_t *pos,
		     struct log_head *ret)
{
	uint64_t next = 0;
	int n = 0, err;

	for (; !(err = log_walk_head(w, *pos, ret)) && n < BATCHES_ONCE; *pos += ret->bytes) {
		if ((uint64_t)ret->last_offset < from)
			continue;
		if (ret->max_timestamp >= ts)
			return (uint64_t)ret->base_offset < limit ? OK : E_RANGE;
		if ((uint64_t)ret->last_offset >= limit)
			return E_RANGE;
		pass(p, ret->max_timestamp);
		next = (uint64_t)ret->last_offset + 1;
		n++;
	}
	if (n == 0 || (err && err != E_AGAIN))
		return err;
	remember_read(p, next, *pos, &(struct log_head){ .bytes = 0 });
	p->go_on = next;
	return E_RANGE;
}

/* In the segment entered, from the batch that holds offset `from` on. E_RANGE: no batch of it is that young. */
static int find_time_in(struct place *p, int64_t ts, uint64_t from, uint64_t limit, struct part_range *ret)
{
	struct log_index_entry e, at = { .pos = 0 };
	uint64_t pos = 0;
	struct log_walk w;
	struct log_head h;
	int64_t max_ts = newest(p);

	if (max_ts < ts) {
		pass(p, max_ts);
		return E_RANGE;
	}
	log_index_find_time(&p->lr, p->base, p->index_n, ts, &e);
	if (from > p->base && !last_read(p, from, &pos, &h)) {	/* most of the segment may lie in front of it */
		log_index_find(&p->lr, p->base, p->index_n, (uint32_t)(from - p->base), &at);
		pos = at.pos;
	}
	if (e.pos > pos) {
		pass(p, e.max_ts);
		pos = e.pos;
	}
	if (pos >= p->bytes)
		pos = 0;
	log_walk_init(&w, p->t->disk, p->file, p->bytes, true);
	int err = walk_time(p, &w, ts, from, limit, &pos, &h);
	if (err == E_AGAIN)
		return cold(p, pos, ret);
	if (err)
		return err == E_BAD ? E_IO : err;
	*ret = (struct part_range){ .file = p->file, .off = pos, .len = h.bytes,
		.first_offset = h.base_offset, .next_offset = h.last_offset + 1, .handle = p->handle,
		.warm = p->t->disk->calls->is_warm(p->t->disk, p->file, pos, h.bytes), .passed = p->passed };
	return OK;
}

static int find_time_once(struct place *p, int64_t ts, uint64_t from, uint64_t limit,
			  struct part_range *ret)
{
	uint64_t base, next, at = from;
	int err;

	for (int n = 0; at < limit && at < p->pub.w[W_END]; at = next, n++) {
		if (n == SEGMENTS_ONCE) {
			p->go_on = at;
			break;
		}
		err = segment_of(p, at, &base, &next);
		if (!err)
			err = enter(p, base, next);
		if (err)
			return err;
		err = find_time_in(p, ts, from, limit, ret);
		if (err != E_RANGE) {
			if (err && err != E_AGAIN)
				leave(p);
			return err;
		}
		leave(p);
		if (next <= at || p->go_on != 0)
			break;
	}
	*ret = (struct part_range){ .file = -1, .first_offset = -1, .handle = NIL, .warm = true,
		.next_offset = p->go_on != 0 ? (int64_t)p->go_on : -1, .passed = p->passed };
	return OK;
}

int part_find_time(struct part_table *t, uint32_t slot, const struct part_view *view, int64_t ts, int64_t offset,
		   int64_t limit_offset, struct part_range *ret_batch)
{
	struct part_record *r = part_record(t, slot);
	struct part_range found;
	struct place p;
	int err = E_FENCED;

	if (!r)
		return E_NOENT;
	if (offset < view->local_log_start)
		return E_RANGE;
	for (int i = 0; i < TRIES; i++) {
		place_init(&p, t, slot, r);
		if (p.pub.w[W_GENERATION] != view->generation || !part_online(r))
			return E_FENCED;
		found.handle = NIL;
		err = find_time_once(&p, ts, (uint64_t)offset, (uint64_t)limit_offset, &found);
		if (!changed(&p)) {
			if (err == OK || err == E_AGAIN)
				*ret_batch = found;
			err = read_error(&p, (int64_t)p.base > offset ? (int64_t)p.base : offset, err);
			return err == E_RANGE ? E_FENCED : err;
		}
		if ((err == OK || err == E_AGAIN) && found.handle != NIL)
			part_range_release(t, &found);
		if (p.lr.gen & PART_FILES_SWAP)
			return come_again(&p, ret_batch);
		err = E_FENCED;
	}
	return err;
}

/* ---- aborted transactions --------------------------------------------------------------------- */

struct abort_search {
	int64_t from, to;
	struct part_aborted *v;
	uint32_t max, n;
	uint64_t first_marker;		/* the lowest one from `from` on; PART_NO_OFFSET: none was seen */
	bool complete;
};

/* The first entry whose marker is at or after `from`. */
static int find_aborted(struct place *p, uint64_t base, uint32_t count, int64_t from, uint32_t *ret)
{
	struct log_aborted a;
	uint32_t low = 0;

	for (uint32_t high = count; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		int err = log_txn_get(&p->lr, base, middle, &a);

		if (err)
			return err;
		if (a.last_offset < from)
			low = middle + 1;
		else
			high = middle;
	}
	*ret = low;
	return OK;
}

static int compare_with_checksum(const struct place *p, uint64_t base)
{
	struct log_txn_sum active = log_txn_sum_unpack(p->pub.w[W_ABORTED]);
	struct log_path directory;

	if ((base == p->pub.w[W_SEG] && active.entries == 0) || mutant(READS_UNVERIFIED_INDEX))
		return OK;
	log_path_folder(&directory, p->t->log_dir, p->lr.topic, p->lr.partition);
	if (base == p->pub.w[W_SEG])
		return log_txn_sum_compare(p->t->disk, directory.s, base, active);
	return log_txn_sum_check(p->t->disk, directory.s, base);
}

/*
 * Nothing in a response would show that an entry is wrong or missing: the consumer would take aborted records for
 * committed ones, and an upload would store them so. The checksum covers the whole index, so a long one is verified at
 * its first search, and then as often as keeps the cost of a search constant.
 */
static int verify_index(const struct place *p, uint64_t base, uint32_t entries)
{
	if (entries < VERIFIED_PER_SEARCH)
		return compare_with_checksum(p, base);
	if (!p->t->verified_indexes)
		p->t->verified_indexes = mem_alloc(PART_VERIFIED_INDEXES * sizeof *p->t->verified_indexes);
	uint64_t hash = (base + ((uint64_t)p->slot << 40)) * UINT64_C(0x9e3779b97f4a7c15) >> 40;
	struct part_verified_index *last = &p->t->verified_indexes[hash % PART_VERIFIED_INDEXES];

	if (last->searches_left > 0 && last->slot == p->slot && last->base == base && last->seg_gen == p->lr.gen) {
		last->searches_left--;
		return OK;
	}
	int err = compare_with_checksum(p, base);

	if (!err)
		*last = (struct part_verified_index){ base, p->lr.gen, p->slot, entries / VERIFIED_PER_SEARCH };
	return err;
}

/* E_DAMAGED: the index does not match its checksum. */
static int aborted_in(struct place *p, uint64_t base, struct abort_search *s)
{
	uint32_t count = (uint32_t)p->pub.w[W_ABORTED], i = 0;
	struct log_aborted a;
	int err = base == p->pub.w[W_SEG] ? OK : log_txn_count(&p->lr, base, &count);

	if (!err)
		err = verify_index(p, base, count);
	if (!err && (int64_t)base < s->from)
		err = find_aborted(p, base, count, s->from, &i);
	for (; !err && !s->complete && i < count && (err = log_txn_get(&p->lr, base, i, &a)) == OK; i++) {
		if (s->first_marker == PART_NO_OFFSET)
			s->first_marker = (uint64_t)a.last_offset;
		s->complete = a.last_stable >= s->to;
		if (a.first_offset >= s->to)
			continue;
		if (s->n == s->max)
			return E_LIMIT;
		s->v[s->n++] = (struct part_aborted){ a.producer_id, a.first_offset };
	}
	return err == E_RANGE ? E_FENCED : err;	/* the index was truncated or replaced meanwhile */
}

static struct part_abort_gap *abort_gap(struct place *p, uint64_t from)
{
	if (!p->t->abort_gaps)
		p->t->abort_gaps = mem_alloc(PART_ABORT_GAPS * sizeof *p->t->abort_gaps);
	struct part_abort_gap *gap = &p->t->abort_gaps[p->slot % PART_ABORT_GAPS];
	struct part_key key;

	part_slot_key(p->t, p->slot, &key);
	if (!uuid_eq(&gap->topic_id, &key.topic_id) || gap->partition != key.partition ||
	    gap->generation != p->pub.w[W_GENERATION] || from < gap->from || from > gap->until)
		*gap = (struct part_abort_gap){ key.topic_id, key.partition, p->pub.w[W_GENERATION], from, from };
	return gap;
}

static int search_aborted(struct place *p, struct abort_search *s)
{
	struct part_abort_gap *gap = (uint64_t)s->from < p->pub.w[W_SEG] ? abort_gap(p, (uint64_t)s->from) : NULL;
	uint64_t base, next = 0;
	int err = OK;

	for (uint64_t at = gap ? gap->until : (uint64_t)s->from; !err && !s->complete && at < p->pub.w[W_END];
	     at = next) {
		err = segment_of(p, at, &base, &next);
		if (!err)
			err = aborted_in(p, base, s);
	}
	if (changed(p))
		return E_FENCED;
	if (err == E_DAMAGED || err == E_BAD)
		return read_error(p, (int64_t)next - 1, err);
	if (!err && gap)
		gap->until = s->first_marker < p->pub.w[W_END] ? s->first_marker : p->pub.w[W_END];
	return err;
}

/* A marker lies after the records that it aborts, perhaps in a later segment. */
int part_aborted(struct part_table *t, uint32_t slot, const struct part_view *view, int64_t from,
		 int64_t to, struct part_aborted *v, uint32_t max, uint32_t *ret_n)
{
	struct part_record *r = part_record(t, slot);
	struct place p;
	int err = E_FENCED;

	if (!r)
		return E_NOENT;
	for (int i = 0; i < TRIES && err == E_FENCED; i++) {
		struct abort_search s = { .from = from, .to = to, .v = v, .max = max, .first_marker = PART_NO_OFFSET };

		place_init(&p, t, slot, r);
		if (p.pub.w[W_GENERATION] != view->generation || !part_online(r))
			return E_FENCED;
		err = search_aborted(&p, &s);
		if (!err)
			*ret_n = s.n;
	}
	return err;
}

/* ---- leader epochs ---------------------------------------------------------------------------- */

/* v: ascending, without the epoch of a leader that has appended nothing yet, which begins at the log end. */
static struct part_epoch_end find_epoch_end(const struct log_epoch *v, uint32_t n, int32_t current, int64_t log_end,
					    int32_t epoch)
{
	uint32_t i = n;

	if (epoch == -1 || epoch > current)
		return (struct part_epoch_end){ -1, -1 };
	if (epoch == current)
		return (struct part_epoch_end){ epoch, log_end };
	while (i > 0 && v[i - 1].epoch > epoch)
		i--;
	return (struct part_epoch_end){ i > 0 ? v[i - 1].epoch : epoch, i < n ? v[i].start : log_end };
}

int part_epoch_end(struct part_table *t, uint32_t slot, int32_t epoch, struct part_epoch_end *ret)
{
	struct part_record *r = part_record(t, slot);
	struct log_epoch recent[PART_EPOCHS], *all;
	struct part_pub pub;

	if (!r || !part_online(r))
		return E_NOENT;
	uint32_t n = part_recent_epochs(r, &pub, recent);
	int32_t current = part_leader_epoch(atomic_load(&r->role), &pub);

	if ((uint32_t)pub.w[W_EPOCH] <= n || epoch >= recent[0].epoch || epoch == -1) {
		*ret = find_epoch_end(recent, n, current, (int64_t)pub.w[W_END], epoch);
		return OK;
	}
	int err = part_epochs(t, slot, r, &all, &n);

	if (err)
		return err;
	*ret = find_epoch_end(all, n, current, (int64_t)pub.w[W_END], epoch);
	mem_free(all);
	return OK;
}
