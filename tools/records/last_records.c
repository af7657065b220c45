/* last_records.c - see last_records.h. Kafka reads only forwards, so growing windows step back from the end. */
#include "last_records.h"

#include "base/minmax.h"

#define EXCESS_MAX 20000		/* records of a window beyond the wanted number */
#define WINDOW_MAX (INT64_C(1) << 40)

static void keep_newest(struct kept_records *list, size_t n)
{
	size_t dropped = list->n > n ? list->n - n : 0;

	for (size_t i = 0; i < dropped; i++)
		mem_free(list->v[i].text);
	list->n -= dropped;
	if (dropped > 0)
		memmove(list->v, list->v + dropped, list->n * sizeof *list->v);
}

static void release_list(struct kept_records *list)
{
	keep_newest(list, 0);
	mem_free(list->v);
	*list = (struct kept_records){ 0 };
}

/* A window that has grown across a gap in the offsets may cover all of the log before it. */
static bool has_overshot(const struct last_records *last)
{
	return last->found > last->wanted + EXCESS_MAX;
}

static bool on_record(void *ctx, const struct fetched_record *fetched)
{
	struct last_records *last = ctx;
	struct bytes text;

	if (!printer_format(last->printer, fetched, &text))
		return true;
	if (!last->window.v)
		last->window.v = mem_alloc(2 * last->wanted * sizeof *last->window.v);
	if (last->window.n == 2 * last->wanted)
		keep_newest(&last->window, last->wanted);
	last->window.v[last->window.n++] = (struct kept_record){
		fetched->record.timestamp, mem_strdup(text.len > 0 ? (const char *)text.p : "", (size_t)text.len),
		(size_t)text.len };
	last->found++;
	if (!has_overshot(last))
		return true;
	last->range.stop = fetched->record.offset + 1;
	return false;
}

/* Takes over both lists, and keeps the order within each. Without by_time, all of `a` come first. */
static struct kept_records merge(struct kept_records a, struct kept_records b, bool by_time, size_t wanted)
{
	struct kept_records both = { mem_alloc((a.n + b.n + 1) * sizeof *both.v), 0 };

	for (size_t i = 0, j = 0; i < a.n || j < b.n;)
		both.v[both.n++] = j == b.n || (i < a.n && (!by_time || a.v[i].timestamp <= b.v[j].timestamp)) ?
				   a.v[i++] : b.v[j++];
	mem_free(a.v);
	mem_free(b.v);
	keep_newest(&both, wanted);
	return both;
}

int last_records_add(struct last_records *last, const struct cursor *cursor)
{
	struct kept_records own = { 0 };
	int64_t size = (int64_t)last->wanted, stop = cursor->stop;
	int64_t dense_at = -1;		/* where a window has found too many records */
	int status = CLI_OK;

	last->reader->on_record = on_record;
	last->reader->ctx = last;
	last->range = *cursor;
	while (status == CLI_OK && own.n < last->wanted && stop > cursor->next) {
		if (dense_at >= 0 && dense_at <= stop)
			size = max((stop - dense_at) / 2, (int64_t)last->wanted);
		int64_t start = stop - cursor->next > size ? stop - size : cursor->next;

		last->range.next = start;
		last->range.stop = stop;
		last->found = 0;
		status = reader_read_range(last->reader, &last->range);
		if (has_overshot(last)) {
			dense_at = last->range.stop;
			release_list(&last->window);
			continue;
		}
		own = merge(last->window, own, false, last->wanted);
		last->window = (struct kept_records){ 0 };
		stop = start;
		size = size < WINDOW_MAX ? 4 * size : size;
	}
	last->merged = merge(last->merged, own, true, last->wanted);
	return status;
}

void last_records_print(const struct last_records *last)
{
	for (size_t i = 0; i < last->merged.n; i++)
		(void)fwrite(last->merged.v[i].text, 1, last->merged.v[i].len, stdout);
}

void last_records_release(struct last_records *last)
{
	release_list(&last->merged);
}
