/* inspect.c - see inspect.h. */
#include "log/inspect.h"

#include "base/mem.h"

#define SEARCH_WINDOW (64U << 10)	/* bytes read at once while looking for the next good batch */

struct inspector {
	const struct log_inspection *in;
	struct log_scan scan;
	uint8_t *window;
	int64_t holes;			/* below it, compaction may have removed offsets */
	bool done;
};

static int read_holes(const struct log_replica *r, int64_t *ret)
{
	struct log_compacted mark;
	struct log_path directory;

	log_path_folder(&directory, r->log_dir, r->topic, r->partition);
	int err = log_compacted_read(log_files_disk(r->files), directory.s, &mark);

	*ret = err == OK ? mark.holes : 0;
	if (err == E_BAD)
		*ret = INT64_MAX - 1;
	return err == E_NOENT || err == E_BAD ? OK : err;
}

int log_check_gap(const struct log_replica *r, uint64_t base, uint64_t bytes, uint64_t end, uint64_t next_base)
{
	struct log_index_entry last;
	bool indexed = log_index_last(r, base, log_index_count(r, base), &last);
	bool closed = indexed && last.pos == bytes;
	uint32_t handle;
	int64_t holes;
	int file;

	/* The closing index entry says where the next segment started when this one was written. */
	if (closed)
		end = base + last.rel;
	if (end >= next_base)
		return OK;
	int err = read_holes(r, &holes);

	if (err)
		return err;
	if (next_base > (uint64_t)holes)
		return E_DAMAGED;
	/* In a compacted range, only an index that has lost its segment tells a missing file from a hole. */
	if (!closed || end == base)
		return OK;
	err = log_files_get(r, end, LOG_INDEX, 0, &file, &handle);
	if (err)
		return err == E_NOENT ? OK : err;
	log_files_put(r->files, handle);
	return E_DAMAGED;
}

static void count_batch(void *ctx, const struct log_head *h, uint64_t pos, const uint8_t *body, uint32_t body_len)
{
	const struct log_inspection *in = ((struct inspector *)ctx)->in;

	(void)pos;
	(void)body;
	(void)body_len;
	if (in->on_batch)
		in->on_batch(in->ctx, h->bytes);
}

/* Sets *ret_good if the header at pos belongs to an intact batch that can continue the log. */
static int try_batch(const struct log_scan *at, uint64_t pos, const struct log_head *h, bool *ret_good)
{
	struct log_scan one = *at;

	if (h->bytes > at->end - pos)
		return OK;
	one.pos = pos;
	one.end = pos + h->bytes;
	one.next_offset++;		/* the damaged bytes held at least one offset */
	one.dense = false;
	one.on_batch = NULL;
	int err = log_scan(&one);

	*ret_good = !err && one.pos == one.end;
	return err;
}

/* Finds the first good batch after the scan's position. *ret_pos is the end of the file if there is none. */
static int find_good_batch(struct inspector *x, uint64_t *ret_pos, struct log_head *ret)
{
	const struct log_scan *s = &x->scan;
	bool good = false;

	*ret_pos = s->end;
	for (uint64_t pos = s->pos + 1; pos + LOG_HEAD_BYTES <= s->end;) {
		size_t got = 0;
		int err = s->disk->calls->pread(s->disk, s->file, x->window, SEARCH_WINDOW, pos, &got);

		if (err || got < LOG_HEAD_BYTES)
			return err;
		for (size_t i = 0; i + LOG_HEAD_BYTES <= got && pos < s->end; i++, pos++) {
			if (log_head_parse(x->window + i, ret) != OK)
				continue;
			err = try_batch(s, pos, ret, &good);
			if (err || good) {
				*ret_pos = pos;
				return err;
			}
		}
		if (x->in->on_batch)
			x->in->on_batch(x->in->ctx, (uint32_t)got);
	}
	return OK;
}

/* Reports the bytes from the scan's position to end_pos, and moves the scan past them. */
static void report(struct inspector *x, uint64_t end_pos, int64_t end_offset)
{
	struct log_scan *s = &x->scan;
	const struct log_damage damage = { .segment = s->segment_base, .pos = s->pos, .bytes = end_pos - s->pos,
		.first_offset = s->next_offset, .end_offset = end_offset, .epoch = s->epoch };

	if (s->next_offset >= x->in->durable_end)
		x->done = true;
	else if (end_offset > s->next_offset && end_offset > x->in->log_start)
		x->done = !x->in->on_damage(x->in->ctx, &damage);
	s->pos = end_pos;
	s->next_offset = end_offset;
}

/* next_base is UINT64_MAX for the last segment. */
static int inspect_batches(struct inspector *x, uint64_t next_base)
{
	struct log_scan *s = &x->scan;
	int64_t end = next_base == UINT64_MAX ? x->in->durable_end : (int64_t)next_base;
	int err = log_scan(s);

	while (!err && !x->done && s->pos < s->end) {
		struct log_head next;
		uint64_t pos = s->end;

		/* After an interrupted compaction, the file goes on with what the next segments hold as well. */
		struct log_scan rest = *s;

		rest.offset_end = 0;
		rest.next_offset = end;
		rest.on_batch = NULL;
		err = s->dense ? OK : log_scan(&rest);
		if (err || rest.pos > s->pos)
			return err;
		if (s->next_offset < x->in->durable_end)
			err = find_good_batch(x, &pos, &next);
		if (err)
			return err;
		report(x, pos, pos < s->end ? next.base_offset : end);
		err = x->done ? OK : log_scan(s);
	}
	if (err || x->done || s->next_offset >= end)
		return err;
	err = next_base == UINT64_MAX ? E_DAMAGED :
		log_check_gap(x->in->replica, s->segment_base, s->end, (uint64_t)s->next_offset, next_base);
	if (err == E_DAMAGED)
		report(x, s->end, end);
	return err == E_DAMAGED ? OK : err;
}

static int inspect_segment(struct inspector *x, uint64_t base, uint64_t next_base)
{
	const struct log_replica *r = x->in->replica;
	struct log_index_entry start = { .pos = 0 };
	struct log_scan *s = &x->scan;
	uint64_t from = (uint64_t)x->in->from;
	uint32_t handle;
	int err = log_files_get(r, base, LOG_SEGMENT, 0, &s->file, &handle);

	if (err)
		return err;
	err = s->disk->calls->size(s->disk, s->file, &s->end);
	if (from > base + 1 && from - base <= UINT32_MAX)
		log_index_find(r, base, log_index_count(r, base), (uint32_t)(from - base - 1), &start);
	if (start.pos >= s->end)
		start = (struct log_index_entry){ .pos = 0 };
	s->segment_base = base;
	s->pos = start.pos;
	s->next_offset = (int64_t)(base + start.rel);
	s->offset_end = next_base;
	s->dense = next_base > (uint64_t)x->holes;
	if (!err)
		err = inspect_batches(x, next_base);
	log_files_put(r->files, handle);
	return err;
}

int log_inspect(const struct log_inspection *in)
{
	struct inspector x = { .in = in };
	const uint64_t *listed;
	uint32_t n = 0;
	int err = read_holes(in->replica, &x.holes);

	if (!err)
		err = log_segments(in->replica, &listed, &n);
	if (err)
		return err;
	uint64_t *bases = mem_alloc((n + 1) * sizeof *bases);

	for (uint32_t i = 0; i < n; i++)
		bases[i] = listed[i];
	bases[n] = UINT64_MAX;
	x.window = mem_alloc(SEARCH_WINDOW);
	x.scan = (struct log_scan){ .disk = log_files_disk(in->replica->files), .buf = mem_alloc(LOG_SCAN_BUFFER),
		.segment_base = (uint64_t)in->log_start, .next_offset = in->log_start, .epoch = -1,
		.on_batch = count_batch, .ctx = &x };
	if (bases[0] > (uint64_t)in->from)
		report(&x, 0, n > 0 ? (int64_t)bases[0] : in->durable_end);
	for (uint32_t i = 0; i < n && !err && !x.done; i++) {
		if (bases[i + 1] <= (uint64_t)in->from)
			continue;
		err = inspect_segment(&x, bases[i], bases[i + 1]);
		x.done |= in->one_segment;
	}
	mem_free(x.scan.buf);
	mem_free(x.window);
	mem_free(bases);
	return err;
}
