/*
 * backlog.c - counts what is written and not synced, and slows down those who cause it (broker/pacing.h).
 *
 * There are two limits. All unsynced bytes stay within a share of the memory, or the kernel would make writers wait in
 * the middle of a write. Those of bulk partitions, which have much each, stay near what the disk syncs in a tenth of a
 * second, because the journal's syncs wait for the device meanwhile. From half of either limit on, bulk writers pause
 * for a share of the time. The backlog falls only when a sync ends, so the second limit is soft: pauses grow with the
 * square of the backlog, and writers stop only at four times the limit. While no append waits for a sync, that limit is
 * twelve times as high and pauses are shorter, so that the page cache absorbs bursts and short stalls of the disk.
 *
 * Copies have a third limit, at which only they stop (COPY-1).
 */
#include <stdatomic.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "broker/limit.h"
#include "broker/storage/storage.h"
#include "ipc/fetchers.h"
#include "ipc/volume_load.h"

#define MEMORY_SHARE 16			/* of the machine's memory may be written and not synced ... */
#define UNSYNCED_MIN ((uint64_t)64 << 20)	/* ... within these bounds */
#define UNSYNCED_MAX ((uint64_t)1 << 30)
#define BULK_US 100000			/* of the disk's time */
#define BULK_MIN ((uint64_t)8 << 20)
#define COPIED_MIN ((uint64_t)2 << 20)
#define OPEN_US 4000			/* writers run for this long between two pauses */
#define PAUSE_MAX_US 100000
#define WATCH_US 500000			/* the backlog is counted that often for this long after a bulk writer */
#define BULK_STOP_FACTOR 4
#define UNAWAITED_FACTOR 12
#define UNAWAITED_PAUSE_BYTES ((uint64_t)10 << 20)
#define PEAK_DECAY 16			/* each measurement lowers bulk_peak by this fraction at most */
#define AWAITED_US 60000000		/* after an append that waits for a sync, more are expected for this long */

static uint64_t bulk_limit(const struct backlog *b)
{
	return b->is_awaited ? b->bulk_max : UNAWAITED_FACTOR * b->bulk_peak;
}

static bool must_stop(const struct backlog *b)
{
	return b->unsynced >= b->unsynced_max || b->bulk >= BULK_STOP_FACTOR * bulk_limit(b);
}

static bool is_near_a_limit(const struct backlog *b)
{
	return b->unsynced > b->unsynced_max / 4 || b->bulk > b->bulk_max / 4;
}

/* Unless an append waits for a sync, it is the time that the disk takes for UNAWAITED_PAUSE_BYTES. */
static uint64_t longest_pause_us(const struct backlog *b)
{
	uint64_t us = BULK_US * UNAWAITED_PAUSE_BYTES / b->bulk_peak;

	return b->is_awaited || us > PAUSE_MAX_US ? PAUSE_MAX_US : us;
}

/* That follows each OPEN_US; 0: none. */
static uint64_t pause_us(const struct backlog *b)
{
	if (must_stop(b))
		return OPEN_US;
	uint64_t half = b->unsynced_max / 2, bulk_half = bulk_limit(b) / 2;
	uint64_t for_all = b->unsynced > half ? OPEN_US * (b->unsynced - half) / (b->unsynced_max - b->unsynced) : 0;
	uint64_t for_bulk = b->bulk > bulk_half ? OPEN_US * (b->bulk - bulk_half) / bulk_half * b->bulk / bulk_half : 0;
	uint64_t us = max(for_all, for_bulk);

	return min(us, longest_pause_us(b));
}

static void report_backlog(struct storage *st)
{
	static const struct limit limit = {
		COUNT_LIMIT_DISK_BACKLOG, LOG_WARN,
		"the disk does not keep up, so the heaviest writers are throttled",
		"Spread the load over more brokers, or give log.dirs a faster disk."
	};
	char line[64];

	(void)snprintf(line, sizeof line, "unsynced_bytes=%llu", (unsigned long long)st->backlog.unsynced);
	limit_report(st->env, &limit, &st->backlog.log_us, line);
}

static void pause_writers(struct storage *st, bool pause)
{
	struct backlog *b = &st->backlog;
	enum pacing was = b->paused;

	b->paused = !pause ? PACING_NONE : b->unsynced > b->unsynced_max / 2 * 3 ? PACING_ALL : PACING_BULK;
	if (b->paused == was)
		return;
	atomic_store(bell_word(st->env->bells, BELL_BEHIND), b->paused);
	if (b->paused > was) {
		report_backlog(st);
		return;
	}
	for (int i = 0; i < st->env->workers; i++)
		bell_nudge(st->env->bells, (unsigned)i);
	fetchers_nudge(st->env->bells);
}

static void pace_after(struct storage *st, uint64_t us)
{
	st->backlog.pacing = true;
	st->env->loop->calls->timer_set(st->env->loop, &st->backlog.timer, us);
}

static void pace_writers(struct loop_timer *timer)
{
	struct storage *st = timer->user;
	struct backlog *b = &st->backlog;
	uint64_t now_us = st->env->clock->mono_us(st->env->clock);

	b->is_awaited = now_us < b->awaited_until_us;
	sync_take_notes(st);
	if (must_stop(b) || (!b->paused && pause_us(b) > 0)) {
		pause_writers(st, true);
		pace_after(st, pause_us(b));
		return;
	}
	pause_writers(st, false);
	b->pacing = false;
	/* Appends that nobody waits for are otherwise noticed only ten times a second, and then all at once. */
	if (is_near_a_limit(b) || b->syncs > 0)
		b->watched_until_us = now_us + WATCH_US;
	if (is_near_a_limit(b) || now_us < b->watched_until_us)
		pace_after(st, OPEN_US);
}

static void publish_copy_limit(struct storage *st)
{
	const struct backlog *b = &st->backlog;

	atomic_store(&bell_volume_load(st->env->bells)->holds_copies, b->copied >= b->copied_max);
}

/* The limit grows while the disk syncs that much in less than half a period, and shrinks otherwise. */
void backlog_adjust_copies(struct storage *st)
{
	struct backlog *b = &st->backlog;

	b->copied_max = clamp((b->copied_max + b->copied_synced / 2) / 2, COPIED_MIN, b->unsynced_max / 2);
	b->copied_synced = 0;
	publish_copy_limit(st);
}

static void set_unsynced(struct storage *st, struct slot *s, uint64_t bytes)
{
	struct backlog *b = &st->backlog;

	if (s->is_copy) {
		b->copied += bytes - s->unsynced;
		s->unsynced = bytes;
		publish_copy_limit(st);
		return;
	}
	b->bulk -= s->unsynced >= BULK_BYTES ? s->unsynced : 0;
	b->bulk += bytes >= BULK_BYTES ? bytes : 0;
	b->unsynced += bytes - s->unsynced;
	s->unsynced = bytes;
}

void backlog_set_copy(struct storage *st, struct slot *s, bool is_copy)
{
	uint64_t bytes = s->unsynced;

	if (s->is_copy == is_copy)
		return;
	set_unsynced(st, s, 0);
	s->is_copy = is_copy;
	set_unsynced(st, s, bytes);
}

void backlog_add(struct storage *st, struct slot *s, uint64_t bytes)
{
	struct backlog *b = &st->backlog;

	set_unsynced(st, s, s->unsynced + bytes);
	if (must_stop(b))
		pause_writers(st, true);
	if (is_near_a_limit(b) && !b->pacing)
		pace_after(st, 0);
}

void backlog_note_awaited_append(struct storage *st)
{
	st->backlog.is_awaited = true;
	st->backlog.awaited_until_us = st->env->clock->mono_us(st->env->clock) + AWAITED_US;
}

void backlog_remove(struct storage *st, struct slot *s, uint64_t bytes)
{
	struct backlog *b = &st->backlog;

	must(bytes <= s->unsynced && bytes <= (s->is_copy ? b->copied : b->unsynced));
	if (s->is_copy)
		b->copied_synced += bytes;
	set_unsynced(st, s, s->unsynced - bytes);
	if (pause_us(b) == 0)
		pause_writers(st, false);
}

bool backlog_needs_sync(const struct storage *st, const struct slot *s)
{
	const struct backlog *b = &st->backlog;

	/* The journal makes small pieces durable, but only a sync in place takes them out of the backlog. */
	if (s->is_copy)
		return b->copied >= b->copied_max;
	return b->unsynced > b->unsynced_max / 4 || (s->unsynced >= BULK_BYTES && b->bulk > b->bulk_max / 4);
}

void backlog_begin_bulk_sync(struct storage *st)
{
	if (st->backlog.syncs++ == 0)
		st->backlog.counted_us = st->env->clock->mono_us(st->env->clock);
}

void backlog_end_bulk_sync(struct storage *st, uint64_t bytes)
{
	struct backlog *b = &st->backlog;
	uint64_t now_us = st->env->clock->mono_us(st->env->clock);

	b->syncs--;
	b->busy_us += now_us - b->counted_us;
	b->counted_us = now_us;
	b->synced += bytes;
	if (b->busy_us < BULK_US)
		return;
	uint64_t limit = (b->bulk_max + b->synced * BULK_US / b->busy_us) / 2;

	b->bulk_max = limit < BULK_MIN ? BULK_MIN : min(limit, b->unsynced_max);
	b->bulk_peak -= b->bulk_peak / PEAK_DECAY;
	b->bulk_peak = max(b->bulk_peak, b->bulk_max);
	b->busy_us = b->synced = 0;
}

void backlog_init(struct storage *st)
{
	uint64_t share = st->env->memory_bytes / MEMORY_SHARE;

	st->backlog = (struct backlog){
		.unsynced_max = clamp(share, UNSYNCED_MIN, UNSYNCED_MAX),
		.bulk_max = 4 * BULK_MIN,
		.bulk_peak = 4 * BULK_MIN,
		.timer = { .fire = pace_writers, .user = st },
	};
	atomic_store(bell_word(st->env->bells, BELL_BEHIND), PACING_NONE);
}
