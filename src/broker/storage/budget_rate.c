/* budget_rate.c - see budget_rate.h. */
#include "broker/storage/budget_rate.h"

#include "base/assert.h"
#include "io/budget.h"

#define LEAST_REQUESTS 16		/* a second: 512 KiB */
#define LEAST_SHARE 8			/* of the producers' bytes */
#define PIECE_REQUESTS_MIN 2		/* smaller pieces would use up the volume's requests before its bytes */
#define UNAWAITED_US 2000000		/* BUDGET-4 */
#define HEADROOM 3			/* the rate is at most so many times what is used of it */
#define STANDING_PERIODS 4		/* BUDGET-1 */
#define UNEVEN_PERCENTILE 90
#define CEILING_PERIODS 64		/* so many calm ones show that the volume's limit has moved */
#define IDLE_US 10000			/* a period without a longer wait counts ... */
#define IDLE_WEIGHT 32			/* ... as so many calm ones */
#define CREEP_SHARE 2048		/* the ceiling gains a quarter in 8 s */
#define FADE_SHARE 1024			/* what was harmless counts half after three minutes */
#define STATED_PERCENT 75		/* of a stated rate; the journal and the file system need the rest */

/*
 * BUDGET-1. A follower's sync is only a part of a commit, which its leader watches too. And a replaced broker learns
 * this wait while it has few in-sync replicas, so a tight limit would stop its copies each time that more have joined.
 */
static const uint64_t slack_us[BUDGET_WAITS] = {
	[BUDGET_COMMIT] = 10000,
	[BUDGET_FOLLOWER_SYNC] = 60000,
	[BUDGET_DISK_SYNC] = 25000,
};

/* ---- is there a queue? ---- */

static uint64_t percentile_us(const struct budget_waits *w, uint32_t percent)
{
	uint64_t sorted[BUDGET_SAMPLES] = { 0 };

	for (uint32_t n = 0; n < w->n; n++) {
		uint32_t at = n;

		for (; at > 0 && sorted[at - 1] > w->undisturbed_us[n]; at--)
			sorted[at] = sorted[at - 1];
		sorted[at] = w->undisturbed_us[n];
	}
	return sorted[w->n * percent / 100];
}

static void learn_wait(struct budget_waits *w, uint64_t wait_us)
{
	w->undisturbed_us[w->next] = wait_us;
	w->next = (w->next + 1) % BUDGET_SAMPLES;
	w->n = min(w->n + 1, (uint32_t)BUDGET_SAMPLES);
}

static void note_wait(struct budget_waits *w, uint64_t wait_us, bool is_undisturbed)
{
	bool is_far_shorter = wait_us + slack_us[BUDGET_COMMIT] < percentile_us(w, 50) / 4;

	/*
	 * A longer wait lowers the count by one, and does not reset it. With a burst of records in each second, enough
	 * short waits would never come in a row.
	 */
	if (is_far_shorter)
		w->far_shorter++;
	else if (w->far_shorter > 0)
		w->far_shorter--;
	/* BUDGET-2. A value from an overload must not outlast it: background work would keep the waits as long. */
	if (w->far_shorter == STANDING_PERIODS)
		w->n = w->next = w->far_shorter = 0;
	if (is_undisturbed)
		learn_wait(w, wait_us);
	w->last_us = wait_us;
	w->silent_us = 0;
}

/*
 * Whether the last measured wait still applies. While waits are long, none ends in most periods, so the last one counts
 * for as long again as it took. A longer silence is a pause between bursts, and not a queue.
 */
static bool is_waiting(const struct budget_waits *w)
{
	return w->silent_us <= w->last_us;
}

static bool is_idle(const struct budget_rate *r)
{
	for (const struct budget_waits *w = r->waits; w < r->waits + BUDGET_WAITS; w++)
		if (is_waiting(w) && w->last_us > IDLE_US)
			return false;
	return true;
}

static uint64_t percent_of_limit(const struct budget_waits *w, enum budget_wait kind)
{
	uint64_t usual_us = percentile_us(w, 50);

	if (!is_waiting(w))
		return 0;
	/* A period in which only quick requests have ended would make a full volume look idle. */
	uint64_t wait_us = max(w->last_us, usual_us);
	/*
	 * On a disk with uneven syncs, chance alone would often look like a standing queue. But more than a half would
	 * hide a real one: producers have few requests in flight, and the rest of their queue is in the client.
	 */
	uint64_t allowed_us = clamp(percentile_us(w, UNEVEN_PERCENTILE), usual_us * 5 / 4, usual_us * 3 / 2);

	return 100 * wait_us / (allowed_us + slack_us[kind]);
}

/* The worst of the waits, in percent of its limit. */
static uint64_t judge_waits(struct budget_rate *r, const struct budget_period *period, bool is_undisturbed)
{
	uint64_t worst = 0;

	for (enum budget_wait kind = 0; kind < BUDGET_WAITS; kind++) {
		struct budget_waits *w = &r->waits[kind];

		w->silent_us += period->us;
		if (period->mean_wait_us[kind] > 0)
			note_wait(w, period->mean_wait_us[kind], is_undisturbed);
		worst = max(worst, percent_of_limit(w, kind));
	}
	r->queued_periods = worst > 100 ? r->queued_periods + 1 : 0;
	r->unawaited_us += period->us;
	/* A round of the journal may be for copies alone, so a sync does not show that a producer waits. */
	if (period->mean_wait_us[BUDGET_COMMIT] > 0 || period->mean_wait_us[BUDGET_FOLLOWER_SYNC] > 0)
		r->unawaited_us = 0;
	return worst;
}

/* ---- the rate ---- */

static uint64_t left_by_producers(const struct budget_rate *r, uint64_t bytes_per_s)
{
	return bytes_per_s - min(bytes_per_s, r->producer_bytes_per_s);
}

static uint64_t lower_rate(struct budget_rate *r, uint64_t rate, uint64_t least)
{
	/*
	 * The reduction starts from what background work really uses. From a higher allowance, it would take seconds to
	 * have any effect.
	 */
	rate = min(rate, r->background_bytes_per_s);
	rate -= rate / 4;
	r->calm_periods = 0;
	/* A queue that stands beside so little work has another cause, and says nothing about the limit. */
	if (r->used_bytes_per_s <= 2 * least) {
		r->ceiling_bytes_per_s = 0;
		return rate;
	}
	/* The further steps only empty the queue. A ceiling from them would lie far below the volume's rate. */
	if (r->queued_periods > STANDING_PERIODS)
		return rate;
	/* The producers count too, or each long burst would lower the ceiling for the time after it. */
	r->ceiling_bytes_per_s = rate + r->producer_bytes_per_s;
	r->harmless_bytes_per_s = min(r->harmless_bytes_per_s, rate);
	return rate;
}

/* A volume hides an excess for a moment, so a quick approach would overshoot its limit again and again. */
static uint64_t creep_up(struct budget_rate *r)
{
	r->ceiling_bytes_per_s += r->ceiling_bytes_per_s * r->calm_periods / CREEP_SHARE;
	return left_by_producers(r, r->ceiling_bytes_per_s);
}

static uint64_t raise_rate(struct budget_rate *r, uint64_t rate, uint64_t percent)
{
	must(percent <= 100 && rate > 0);
	r->harmless_bytes_per_s = max(r->harmless_bytes_per_s, min(rate, r->background_bytes_per_s));
	/*
	 * An idle period counts as several calm ones, so that the ceiling is given up sooner. On a nearly idle volume,
	 * occasional queues with another cause would otherwise keep lowering it.
	 */
	r->calm_periods += is_idle(r) ? IDLE_WEIGHT : 1;
	if (r->ceiling_bytes_per_s != 0 && r->calm_periods <= CEILING_PERIODS)
		return creep_up(r);
	uint64_t room = rate * (100 - percent) / 100;
	/* The nearer the wait is to its limit, the less of the room is taken: an excess is found a second late. */
	uint64_t taken_percent = max(100 - percent, UINT64_C(50));

	/*
	 * With few produced bytes, the rate rises faster, since a second of excess builds up no backlog. Background
	 * work on a disk with slow syncs would otherwise start slowly.
	 */
	taken_percent = max(taken_percent, 200 * rate / (rate + 4 * r->producer_bytes_per_s));
	return rate + min(room * taken_percent / 100, rate);
}

static uint64_t find_highest_rate(const struct budget_rate *r, uint64_t least)
{
	/* A rate that nobody has used is not known to be harmless. */
	uint64_t most = max(HEADROOM * r->used_bytes_per_s, 2 * least);

	/*
	 * The harmless work may never have touched the volume, as a backup from the page cache. So only a trickle of
	 * records, which builds up no backlog, can risk a start from it. Busy producers would wait for seconds.
	 */
	if (r->producer_bytes_per_s < least)
		most = max(most, r->harmless_bytes_per_s / 2);
	if (r->stated_bytes_per_s != 0)
		most = min(most, left_by_producers(r, r->stated_bytes_per_s * STATED_PERCENT / 100));
	return max(most, least);
}

static void measure_rates(struct budget_rate *r, const struct budget_period *period)
{
	uint64_t background = period->background_bytes * 1000000 / period->us, used = background;

	/* A batch may be larger than a period's budget. The wait after it must not look like a lack of work. */
	if (period->is_owed && r->bytes_per_s != 0)
		used = r->bytes_per_s;
	r->used_bytes_per_s = (r->used_bytes_per_s + used) / 2;
	r->background_bytes_per_s = (2 * r->background_bytes_per_s + background) / 3;
	r->producer_bytes_per_s = (3 * r->producer_bytes_per_s + period->producer_bytes * 1000000 / period->us) / 4;
	r->harmless_bytes_per_s -= r->harmless_bytes_per_s / FADE_SHARE;
}

void budget_rate_end_period(struct budget_rate *r, const struct budget_period *period)
{
	must(period->us > 0);
	measure_rates(r, period);
	uint64_t least = max((uint64_t)LEAST_REQUESTS * r->request_bytes, r->producer_bytes_per_s / LEAST_SHARE);
	bool is_undisturbed = r->used_bytes_per_s <= least + least / 4;
	uint64_t percent = judge_waits(r, period, is_undisturbed);

	if (r->request_bytes == 0)
		return;
	bool has_no_producer_yet = r->bytes_per_s == 0 && r->unawaited_us > 0;

	if (has_no_producer_yet || r->unawaited_us >= UNAWAITED_US) {	/* BUDGET-4 */
		r->bytes_per_s = r->stated_bytes_per_s * STATED_PERCENT / 100;
		r->ceiling_bytes_per_s = 0;
		return;
	}
	uint64_t most = find_highest_rate(r, least);
	uint64_t rate = r->bytes_per_s != 0 ? r->bytes_per_s : most;

	if (r->queued_periods >= STANDING_PERIODS)
		rate = lower_rate(r, rate, least);
	else if (r->queued_periods == 0)
		rate = raise_rate(r, rate, percent);
	r->bytes_per_s = clamp(rate, least, most);
	must(r->bytes_per_s > 0);	/* BUDGET-3 */
}

uint64_t budget_rate_piece_bytes(const struct budget_rate *r)
{
	if (r->bytes_per_s == 0)
		return 0;
	return max(r->bytes_per_s * BUDGET_PIECE_US / 1000000, (uint64_t)PIECE_REQUESTS_MIN * r->request_bytes);
}
