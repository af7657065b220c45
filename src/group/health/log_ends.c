/* log_ends.c - see log_ends.h. */
#include "group/health/log_ends.h"

#include "base/mem.h"

static void forget_transaction(struct log_ends *ends, int64_t now_ms)
{
	mem_free(ends->transaction.id);
	ends->transaction = (struct log_transaction){ .producer_id = -1, .began_ms = now_ms };
}

void log_ends_init(struct log_ends *ends, const struct log_key *key)
{
	*ends = (struct log_ends){ .key = *key, .end = -1, .previous_end = -1, .bytes = -1, .retention_ms = -1,
				   .retention_bytes = -1, .transaction.producer_id = -1 };
}

void log_ends_release(struct log_ends *ends)
{
	forget_transaction(ends, 0);
	mem_free(ends->readers);
}

struct log_reader *log_ends_replace_readers(struct log_ends *ends, int32_t n)
{
	mem_free(ends->readers);
	ends->has_readers = n >= 0;
	ends->readers_n = n > 0 ? n : 0;
	ends->readers = n > 0 ? mem_alloc((size_t)n * sizeof *ends->readers) : NULL;
	return ends->readers;
}

/* When the log reached `end`, if records came evenly between the two arrivals. */
static int64_t interpolate_ms(struct log_arrival before, struct log_arrival after, int64_t end)
{
	double share = (double)(end - before.end) / (double)(after.end - before.end);

	return before.ms + (int64_t)(share * (double)(after.ms - before.ms));
}

/* By how much of its age the time of an arrival would be wrong without it. */
static double loss_without(const struct log_arrival *arrival, int64_t now_ms)
{
	if (arrival[-1].end == arrival[1].end)
		return 0;
	int64_t error_ms = interpolate_ms(arrival[-1], arrival[1], arrival->end) - arrival->ms;

	return (double)(error_ms < 0 ? -error_ms : error_ms) / (double)(now_ms - arrival->ms + 1);
}

static void add_arrival(struct log_ends *ends, int64_t end, int64_t now_ms)
{
	struct log_arrival *v = ends->arrivals;

	if (ends->arrivals_n == LOG_ARRIVALS_MAX) {
		int32_t least = 1;

		for (int32_t i = 2; i < LOG_ARRIVALS_MAX - 1; i++)
			if (loss_without(&v[i], now_ms) < loss_without(&v[least], now_ms))
				least = i;
		memmove(v + least, v + least + 1, (size_t)(--ends->arrivals_n - least) * sizeof *v);
	}
	v[ends->arrivals_n++] = (struct log_arrival){ end, now_ms };
}

void log_ends_update(struct log_ends *ends, const struct log_sample *sample, int64_t now_ms)
{
	ends->is_known = sample->end >= 0;
	if (!ends->is_known)
		return;
	if (sample->end < ends->end) {	/* after an unclean election, the offsets are those of other records */
		ends->end = -1;
		ends->start = ends->arrivals_n = 0;
	}
	int64_t stable = sample->stable >= 0 && sample->stable < sample->end ? sample->stable : sample->end;

	if (stable != ends->stable || ends->stable >= ends->end)
		forget_transaction(ends, now_ms);
	if (sample->start >= 0)
		ends->start = sample->start < sample->end ? sample->start : sample->end;
	ends->earlier_end = ends->previous_end;
	ends->previous_end = ends->end;
	ends->end = sample->end;
	ends->stable = stable;
	ends->bytes = sample->bytes;
	add_arrival(ends, sample->end, now_ms);
}

int64_t log_ends_age_ms(const struct log_ends *ends, int64_t offset, int64_t now_ms, bool *ret_is_bound)
{
	const struct log_arrival *v = ends->arrivals;
	int32_t i = 0;

	while (i < ends->arrivals_n && v[i].end <= offset)
		i++;
	*ret_is_bound = i == 0;
	if (i == ends->arrivals_n)
		return 0;
	return now_ms - (i == 0 ? v[0].ms : interpolate_ms(v[i - 1], v[i], offset + 1));
}
