/* fetch_fillers.c - see fetch_fillers.h. */
#include "broker/worker/api/fetch_fillers.h"

#include "base/minmax.h"
#include "broker/worker/worker.h"
#include "wire/batch.h"

#define WINDOW_BYTES 8192
#define WARMINGS_MAX 2			/* then the range is read, whatever the page cache says */

struct header_reader {
	struct disk *disk;
	const struct part_range *range;
	uint64_t at;			/* of the window, in the range */
	size_t len;
	uint8_t window[WINDOW_BYTES];
};

static int read_header(struct header_reader *r, uint64_t at, struct batch_head *ret)
{
	if (at + BATCH_HEAD > r->at + r->len) {
		uint64_t left = r->range->len - at;
		int err = r->disk->calls->pread(r->disk, r->range->file, r->window,
						min(left, WINDOW_BYTES), r->range->off + at, &r->len);

		r->at = at;
		if (err != OK)
			return err;
	}
	return batch_parse(r->window + (at - r->at), r->len - (at - r->at), ret) == OK &&
	       ret->bytes <= r->range->len - at ? OK : E_IO;
}

/* Moves the whole batches that are no fillers to the front. Without any, the last filler stays. */
static bool squeeze(uint8_t *bytes, size_t len, struct part_range *range)
{
	const uint8_t *next = bytes, *batch, *filler = NULL;
	struct batch_head head;
	size_t kept = 0;

	while (len > 0 && batch_next(&next, &len, &head, &batch) == OK) {
		range->next_offset = batch_last_offset(&head) + 1;
		if (batch_is_filler(&head)) {
			filler = batch;
			continue;
		}
		memmove(bytes + kept, batch, head.bytes);
		kept += head.bytes;
	}
	if (kept == 0 && filler)
		memmove(bytes, filler, BATCH_HEAD);
	range->len = kept == 0 && filler ? BATCH_HEAD : kept;
	return kept == 0 && filler;
}

/* With many fillers, one run between two of them would be a small response. */
static int copy_without_fillers(struct fetch *f, struct fetch_got *g)
{
	struct role_env *env = f->q->w->env;
	uint8_t *to = fetch_cache_copy_buffer(f->q->w->sessions) + f->copied;
	size_t room = f->copy_max - f->copied, got;
	int err = env->disk->calls->pread(env->disk, g->range.file, to, min(room, g->range.len),
					  g->range.off, &got);

	if (err != OK)
		return err;
	part_range_release(env->table, &g->range);
	g->range.file = -1;
	(void)squeeze(to, got, &g->range);
	g->copy = to;
	f->copied += (uint32_t)g->range.len;
	return OK;
}

int fetch_drop_fillers(struct fetch *f, struct fetch_got *g, bool *ret_only_fillers)
{
	struct part_range *range = &g->range;
	struct header_reader reader;
	struct batch_head head;
	uint64_t from = 0, to = 0;	/* the first run of other batches */

	*ret_only_fillers = false;
	if (g->copy) {
		*ret_only_fillers = squeeze(fetch_cache_copy_buffer(f->q->w->sessions) + f->copied - range->len,
					    range->len, range);
		return OK;
	}
	if (!range->warm && f->tries < WARMINGS_MAX)
		return E_AGAIN;
	reader.disk = f->q->w->env->disk;
	reader.range = range;
	reader.at = reader.len = 0;
	for (; to < range->len; to += head.bytes) {
		int err = read_header(&reader, to, &head);

		if (err != OK)		/* the client or the next read finds the damage */
			return OK;
		if (batch_is_filler(&head) && to > from)
			break;
		if (batch_is_filler(&head))
			from = to + head.bytes;
	}
	*ret_only_fillers = from == range->len;
	from -= *ret_only_fillers ? BATCH_HEAD : 0;
	bool has_more = to < range->len;

	range->off += from;
	range->len -= from;
	if (!has_more)
		return OK;
	if (2 * (to - from) < f->copy_max - f->copied)
		return copy_without_fillers(f, g);
	range->len = to - from;
	range->next_offset = head.base_offset;
	return OK;
}
