/* share_window.c - see share_window.h. */
#include "group/share_window.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "wire/kafka_error.h"

#define FIRST_CAPACITY 64
#define STATE_MASK 7u			/* of share_record.state */
#define BATCH_MAX 4095			/* fits share_record.batch */

static bool is_finished(const struct share_record *r)
{
	return r->state == SHARE_ACKNOWLEDGED || r->state == SHARE_ARCHIVED;
}

static int64_t end_of(const struct share_window *w)
{
	return w->start + w->n;
}

/* The entry of an offset at or after the start; the window grows to include it. */
static struct share_record *reach(struct share_window *w, int64_t offset)
{
	must(offset >= w->start && offset - w->start < SHARE_WINDOW_MAX);	/* SHARE-3 */
	int32_t idx = (int32_t)(offset - w->start);

	if (idx >= w->cap) {
		while (idx >= w->cap)
			w->cap = w->cap > 0 ? 2 * w->cap : FIRST_CAPACITY;
		w->v = mem_resize(w->v, (size_t)w->cap * sizeof *w->v);
	}
	while (w->n <= idx)
		w->v[w->n++] = (struct share_record){ .state = SHARE_AVAILABLE };
	return &w->v[idx];
}

/* Drops the first `count` entries, and the finished ones that follow. */
static void trim(struct share_window *w, int32_t count)
{
	for (int32_t i = 0; i < count; i++)
		w->archiving -= w->v[i].state == SHARE_ARCHIVING;
	while (count < w->n && is_finished(&w->v[count]))
		count++;
	w->start += count;
	w->n -= count;
	if (w->n == 0) {
		mem_free(w->v);
		w->v = NULL;
		w->cap = 0;
	} else if (count > 0) {
		memmove(w->v, w->v + count, (size_t)w->n * sizeof *w->v);
	}
}

void share_window_release(struct share_window *w)
{
	mem_free(w->v);
	*w = SHARE_WINDOW_EMPTY;
}

/* ---- durable state ---- */

void share_window_advance(struct share_window *w, int64_t offset)
{
	if (offset <= w->start)
		return;
	trim(w, offset < end_of(w) ? (int32_t)(offset - w->start) : w->n);
	if (w->start < offset)
		w->start = offset;
	w->version++;
}

/* The order in which durable states replace each other (SHARE-2). -1: it is no durable state. */
static int rank_of(int state)
{
	static const int ranks[] = { [SHARE_AVAILABLE] = 0, [SHARE_ACQUIRED] = -1, [SHARE_ARCHIVING] = 1,
				     [SHARE_ACKNOWLEDGED] = 2, [SHARE_ARCHIVED] = 3 };

	return state >= SHARE_AVAILABLE && state <= SHARE_ARCHIVED ? ranks[state] : -1;
}

bool share_window_merge(struct share_window *w, struct share_run run)
{
	if (w->start < 0 || run.first < 0 || run.first > run.last || run.last > SHARE_OFFSET_MAX ||
	    run.last - w->start >= SHARE_WINDOW_MAX || run.deliveries < 0 || rank_of(run.state) < 0)
		return false;
	for (int64_t offset = run.first > w->start ? run.first : w->start; offset <= run.last; offset++) {
		struct share_record *r = reach(w, offset);

		if (rank_of(run.state) > rank_of(r->state)) {
			w->archiving += (run.state == SHARE_ARCHIVING) - (r->state == SHARE_ARCHIVING);
			r->state = (unsigned)run.state & STATE_MASK;
		}
		if (run.deliveries > r->deliveries)
			r->deliveries = run.deliveries;
	}
	trim(w, 0);
	return true;
}

static struct share_run durable_entry(const struct share_window *w, int32_t idx)
{
	const struct share_record *r = &w->v[idx];
	struct share_run run = { .first = w->start + idx, .last = w->start + idx, .state = (int8_t)r->state,
				 .deliveries = r->deliveries };

	if (r->state == SHARE_ACQUIRED) {
		run.state = SHARE_AVAILABLE;
		run.deliveries--;
	}
	return run;
}

bool share_window_next_run(const struct share_window *w, int32_t *at, struct share_run *ret)
{
	do {
		if (*at >= w->n)
			return false;
		*ret = durable_entry(w, (*at)++);
	} while (ret->state == SHARE_AVAILABLE && ret->deliveries == 0);
	for (; *at < w->n; ++*at, ret->last++) {
		struct share_run next = durable_entry(w, *at);

		if (next.state != ret->state || next.deliveries != ret->deliveries)
			break;
	}
	return true;
}

int32_t share_window_count_runs(const struct share_window *w)
{
	struct share_run run;
	int32_t n = 0;

	for (int32_t at = 0; share_window_next_run(w, &at, &run);)
		n++;
	return n;
}

int32_t share_window_finished(const struct share_window *w)
{
	int32_t n = 0;

	for (int32_t i = 0; i < w->n; i++)
		n += is_finished(&w->v[i]);
	return n;
}

/* ---- delivery ---- */

/* A window that a lower limit finds larger keeps its entries. */
static int64_t last_reachable(const struct share_window *w, const struct share_rules *rules)
{
	return w->start + (rules->window > w->n ? rules->window : w->n) - 1;
}

static int64_t next_available(const struct share_window *w, int64_t from)
{
	if (from < w->start)
		from = w->start;
	while (from < end_of(w) && w->v[from - w->start].state != SHARE_AVAILABLE)
		from++;
	return from;
}

int64_t share_window_next(const struct share_window *w, const struct share_rules *rules)
{
	int64_t next = next_available(w, w->start);

	return next <= last_reachable(w, rules) ? next : -1;
}

void share_window_skip(struct share_window *w, const struct share_rules *rules, int64_t first, int64_t last)
{
	for (int64_t offset = first; (offset = next_available(w, offset)) <= last;) {
		if (w->n == 0 && offset == w->start) {
			share_window_advance(w, last + 1);
			return;
		}
		if (offset > last_reachable(w, rules))
			return;
		for (int64_t end = last_reachable(w, rules); offset <= last && offset <= end; offset++) {
			struct share_record *r = reach(w, offset);

			if (r->state == SHARE_AVAILABLE)
				r->state = SHARE_ARCHIVED;
		}
		w->version++;
		trim(w, 0);
	}
}

/* A record that is acquired may yet be rejected, and that acknowledgement would be confirmed without a letter. */
void share_window_expire(struct share_window *w, const struct share_rules *rules, int64_t log_start)
{
	if (rules->dead_letters || w->archiving > 0)
		share_window_skip(w, rules, w->start, log_start - 1);
	else
		share_window_advance(w, log_start);
}

/* With a limit of 2, every released record would be delivered alone. */
bool share_is_last_attempt(const struct share_rules *rules, int32_t deliveries)
{
	return rules->delivery_limit > 2 && deliveries >= rules->delivery_limit;
}

void share_window_note_batch(struct share_window *w, int64_t first, int64_t last)
{
	unsigned size = (unsigned)min(last - first + 1, BATCH_MAX);

	for (int64_t offset = max(first, w->start); offset <= last && offset < end_of(w); offset++)
		w->v[offset - w->start].batch = size & BATCH_MAX;
}

/* After a failover, the records that have failed equally often stand for the batch, as in Kafka. */
static void guess_batch(struct share_window *w, int32_t first)
{
	int32_t end = first + 1;

	while (end < w->n && w->v[end].state == SHARE_AVAILABLE && w->v[end].deliveries == w->v[first].deliveries)
		end++;
	share_window_note_batch(w, w->start + first, w->start + end - 1);
}

int32_t share_window_retry_size(struct share_window *w, const struct share_rules *rules, int64_t offset)
{
	if (offset < w->start || offset >= end_of(w))
		return 0;
	const struct share_record *r = &w->v[offset - w->start];
	int32_t whole_attempts = max(2, (rules->delivery_limit + 1) / 2);
	int32_t halvings = r->deliveries - whole_attempts + 1;

	if (r->state != SHARE_AVAILABLE || halvings <= 0)
		return 0;
	if (r->batch == 0)
		guess_batch(w, (int32_t)(offset - w->start));
	return max((int32_t)r->batch >> min(halvings, 30), 1);
}

static int16_t next_delivery(const struct share_record *r)
{
	return (int16_t)(r->deliveries < INT16_MAX ? r->deliveries + 1 : INT16_MAX);
}

bool share_window_acquire(struct share_window *w, const struct share_rules *rules, uint32_t owner, int64_t first,
			  int64_t last, bool alone, struct share_run *ret)
{
	first = next_available(w, first);
	if (last > last_reachable(w, rules))
		last = last_reachable(w, rules);
	if (first > last)
		return false;
	*ret = (struct share_run){ .first = first, .last = first - 1, .state = SHARE_ACQUIRED,
				   .deliveries = next_delivery(reach(w, first)) };
	if (share_is_last_attempt(rules, ret->deliveries)) {
		if (!alone)
			return false;
		last = first;
	}
	for (; ret->last < last; ret->last++) {
		struct share_record *r = reach(w, ret->last + 1);

		if (r->state != SHARE_AVAILABLE || next_delivery(r) != ret->deliveries)
			break;
		*r = (struct share_record){ .deadline_ms = rules->deadline_ms, .owner = owner,
					    .deliveries = ret->deliveries, .state = SHARE_ACQUIRED, .batch = r->batch };
	}
	if (rules->deadline_ms < w->next_expiry_ms)
		w->next_expiry_ms = rules->deadline_ms;
	return true;
}

int16_t share_window_check_ack(const struct share_window *w, uint32_t owner, int64_t first, int64_t last)
{
	if (last < w->start)
		return KAFKA_NONE;
	if (last >= end_of(w))
		return w->n > 0 ? KAFKA_INVALID_REQUEST : KAFKA_INVALID_RECORD_STATE;
	for (int64_t offset = first > w->start ? first : w->start; offset <= last; offset++) {
		const struct share_record *r = &w->v[offset - w->start];

		if (r->state != SHARE_ACQUIRED || r->owner != owner)	/* SHARE-1 */
			return KAFKA_INVALID_RECORD_STATE;
	}
	return KAFKA_NONE;
}

static void give_up(struct share_window *w, struct share_record *r, const struct share_rules *rules, bool rejected)
{
	r->state = rules->dead_letters ? SHARE_ARCHIVING : SHARE_ARCHIVED;
	r->version = w->version;
	r->rejected = rejected;
	w->archiving += rules->dead_letters;
	w->has_dropped |= !rejected && !rules->dead_letters;
}

static void release_record(struct share_window *w, struct share_record *r, const struct share_rules *rules)
{
	if (r->deliveries >= rules->delivery_limit)
		give_up(w, r, rules, false);
	else
		r->state = SHARE_AVAILABLE;
}

void share_window_ack(struct share_window *w, const struct share_rules *rules, int64_t first, int64_t last,
		      const int8_t *types, int32_t types_n)
{
	for (int64_t offset = first > w->start ? first : w->start; offset <= last; offset++) {
		struct share_record *r = &w->v[offset - w->start];
		int8_t type = types[types_n > 1 ? offset - first : 0];

		must(r->state == SHARE_ACQUIRED);
		if (type == SHARE_ACK_RENEW) {
			r->deadline_ms = rules->deadline_ms;
			if (rules->deadline_ms < w->next_expiry_ms)
				w->next_expiry_ms = rules->deadline_ms;
			continue;
		}
		w->version++;
		if (type == SHARE_ACK_RELEASE)
			release_record(w, r, rules);
		else if (type == SHARE_ACK_REJECT)
			give_up(w, r, rules, true);
		else
			r->state = type == SHARE_ACK_ACCEPT ? SHARE_ACKNOWLEDGED : SHARE_ARCHIVED;
	}
	trim(w, 0);
}

void share_window_unlock(struct share_window *w, const struct share_rules *rules, uint32_t owner, int64_t now_ms)
{
	w->next_expiry_ms = INT64_MAX;
	for (int32_t i = 0; i < w->n; i++) {
		struct share_record *r = &w->v[i];

		if (r->state != SHARE_ACQUIRED)
			continue;
		if (r->owner == owner || r->deadline_ms <= now_ms) {
			w->version++;
			release_record(w, r, rules);
		} else if (r->deadline_ms < w->next_expiry_ms) {
			w->next_expiry_ms = r->deadline_ms;
		}
	}
	trim(w, 0);
}

/* ---- dead letters ---- */

/* After a failover, as in Kafka, only the delivery count tells why a record failed. */
int32_t share_window_failures(const struct share_window *w, int32_t delivery_limit, uint64_t version,
			      struct share_failure *ret, int32_t max)
{
	int32_t n = 0;

	for (int32_t i = 0; i < w->n && n < max && n < w->archiving; i++) {
		const struct share_record *r = &w->v[i];
		bool was_merged = r->version == 0;

		if (r->state == SHARE_ARCHIVING && r->version <= version)
			ret[n++] = (struct share_failure){ w->start + i, r->deliveries,
							   was_merged ? r->deliveries < delivery_limit : r->rejected };
	}
	return n;
}

void share_window_archive(struct share_window *w, const struct share_failure *failures, int32_t n)
{
	for (int32_t i = 0; i < n; i++) {
		must(failures[i].offset >= w->start && failures[i].offset < end_of(w));
		struct share_record *r = &w->v[failures[i].offset - w->start];

		must(r->state == SHARE_ARCHIVING);
		r->state = SHARE_ARCHIVED;
		w->archiving--;
	}
	w->version++;
	trim(w, 0);
}
