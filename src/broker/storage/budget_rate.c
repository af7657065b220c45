/* budget_rate.c - see budget_rate.h. */
#include "broker/storage/budget_rate.h"

#include "base/assert.h"
#include "io/budget.h"

#define LEAST_REQUESTS 16		/* a second: 512 KiB */
#define LEAST_SHARE 8			/* of the producers' bytes */
#define PIECE_REQUESTS_MIN 2		/* smaller pieces would use up the volume's requests before its bytes */
#define UNAWAITED_US 2000000		/* BUDGET-4 */
#define HEADROOM 3			/* the rate is at most so many times what is used of it */
#define DISTURBED_PERIODS_MAX 480	/* two minutes */
#define LEARNING_PERIODS 14		/* for the queue to empty, and for more than half of a baseline's samples */
#define SEVERE_PERCENT 300		/* of a wait's limit */
#define CAUTIOUS_PERIODS 32		/* so many calm ones show that the limit has moved */

/*
 * BUDGET-1. A follower's sync is only a part of a commit, which its leader watches too. And a replaced broker learns
 * this wait while it has few in-sync replicas, so a tight limit would stop its copies each time that more have joined.
 */
static const uint64_t slack_us[BUDGET_WAITS] = {
	[BUDGET_COMMIT] = 10000,
	[BUDGET_FOLLOWER_SYNC] = 60000,
	[BUDGET_DISK_SYNC] = 60000,
};

static uint64_t median_us(const struct budget_baseline *b)
{
	uint64_t sorted[BUDGET_SAMPLES] = { 0 };

	for (uint32_t n = 0; n < b->n; n++) {
		uint32_t at = n;

		for (; at > 0 && sorted[at - 1] > b->us[n]; at--)
			sorted[at] = sorted[at - 1];
		sorted[at] = b->us[n];
	}
	return sorted[b->n / 2];
}

static void learn_wait(struct budget_baseline *b, uint64_t wait_us)
{
	b->us[b->next] = wait_us;
	b->next = (b->next + 1) % BUDGET_SAMPLES;
	b->n = min(b->n + 1, (uint32_t)BUDGET_SAMPLES);
}

static void judge_wait(struct budget_rate *r, enum budget_wait kind, uint64_t wait_us, bool is_undisturbed)
{
	struct budget_baseline *b = &r->baselines[kind];

	if (is_undisturbed)
		learn_wait(b, wait_us);
	uint64_t baseline_us = median_us(b), limit_us = baseline_us * 3 / 2 + slack_us[kind];

	/* A baseline from an overload must not outlast it: background work would keep the waits as long. */
	if (!is_undisturbed && wait_us + slack_us[kind] < baseline_us / 4)
		r->learning_periods = LEARNING_PERIODS;
	b->percent = 1 + 100 * wait_us / limit_us;
	b->silent_us = 0;
}

/* The worst of the waits, in percent of its limit. 0: no producer's wait has ended. */
static uint64_t judge_waits(struct budget_rate *r, const struct budget_period *period, bool is_undisturbed)
{
	uint64_t worst = 0;

	for (enum budget_wait kind = 0; kind < BUDGET_WAITS; kind++) {
		struct budget_baseline *b = &r->baselines[kind];

		b->silent_us += period->us;
		if (period->mean_wait_us[kind] > 0)
			judge_wait(r, kind, period->mean_wait_us[kind], is_undisturbed);
		/* Long waits end in few periods. The others must not look calm because of another, short wait. */
		if (b->silent_us < UNAWAITED_US)
			worst = max(worst, b->percent);
	}
	/* A round of the journal may be for copies alone, so a sync does not show that a producer waits. */
	if (period->mean_wait_us[BUDGET_COMMIT] == 0 && period->mean_wait_us[BUDGET_FOLLOWER_SYNC] == 0)
		return 0;
	return worst;
}

/* BUDGET-2. The producers' load may have fallen during a long copy, which has then taken its place. */
static bool must_learn_again(struct budget_rate *r, bool is_undisturbed)
{
	r->disturbed_periods = is_undisturbed ? 0 : r->disturbed_periods + 1;
	if (r->disturbed_periods % DISTURBED_PERIODS_MAX == DISTURBED_PERIODS_MAX - 1)
		r->learning_periods = LEARNING_PERIODS;
	if (r->learning_periods == 0)
		return false;
	r->learning_periods--;
	return true;
}

static uint64_t lower_rate(struct budget_rate *r, uint64_t rate, uint64_t percent)
{
	bool is_draining = percent < r->last_percent * 9 / 10;

	/* Steps from a rate that is not used up would take seconds to have any effect. */
	rate = min(rate, r->used_bytes_per_s * 9 / 8);
	if (r->calm_periods > 0)
		r->harmful_bytes_per_s = rate;
	r->calm_periods = 0;
	/* Small steps would leave the volume overloaded for so long that it counted as slow. */
	if (percent >= SEVERE_PERCENT)
		return rate / 2;
	/* The queue takes some periods to empty. Further steps would end far below what the volume has left. */
	if (is_draining)
		return rate;
	/* By a fifth at most, since one stall of the disk may have nothing to do with background work. */
	return max(rate * 100 / percent, rate * 4 / 5);
}

static uint64_t raise_rate(struct budget_rate *r, uint64_t rate, uint64_t percent)
{
	uint64_t room = rate * (100 - percent) / 100;
	bool is_near_limit = r->harmful_bytes_per_s != 0 && rate > r->harmful_bytes_per_s * 2 / 3;

	r->calm_periods++;
	/* A volume hides an excess for a moment, so a quick approach would overshoot its limit again and again. */
	if (is_near_limit && r->calm_periods < CAUTIOUS_PERIODS)
		return rate + room / 16;
	/* The nearer the wait is to its limit, the less of the room is taken. */
	return rate + min(room * (100 - percent) / 100, rate / 3);
}

static uint64_t next_rate(struct budget_rate *r, uint64_t rate, uint64_t percent)
{
	/* No wait may have ended because all of them have become long. */
	if (percent == 0 && r->calm_periods == 0)
		return rate;
	if (percent == 0)
		percent = r->last_percent;
	rate = percent > 100 ? lower_rate(r, rate, percent) : raise_rate(r, rate, percent);
	r->last_percent = percent;
	return rate;
}

void budget_rate_end_period(struct budget_rate *r, const struct budget_period *period)
{
	must(period->us > 0);
	uint64_t used = period->background_bytes * 1000000 / period->us;

	/* A batch may be larger than a period's budget. The wait after it must not look like a lack of work. */
	if (period->is_owed && r->bytes_per_s != 0)
		used = r->bytes_per_s;
	r->used_bytes_per_s = (r->used_bytes_per_s + used) / 2;
	r->producer_bytes_per_s = (3 * r->producer_bytes_per_s + period->producer_bytes * 1000000 / period->us) / 4;
	uint64_t least = max((uint64_t)LEAST_REQUESTS * r->request_bytes, r->producer_bytes_per_s / LEAST_SHARE);
	bool is_undisturbed = r->used_bytes_per_s <= least * 5 / 4;
	uint64_t percent = judge_waits(r, period, is_undisturbed);

	r->unawaited_us = percent > 0 ? 0 : r->unawaited_us + period->us;
	if (r->request_bytes == 0 || r->unawaited_us >= UNAWAITED_US) {
		r->bytes_per_s = 0;
		return;
	}
	if (r->bytes_per_s == 0 && percent == 0)
		return;
	/* A rate that nobody has used is not known to be harmless, and new work would begin with all of it. */
	uint64_t most = max(HEADROOM * r->used_bytes_per_s, 2 * least);
	uint64_t rate = next_rate(r, r->bytes_per_s != 0 ? r->bytes_per_s : r->used_bytes_per_s, percent);

	/* A long wait that background work cannot have caused says nothing about its limit. */
	if (is_undisturbed && percent > 100)
		r->harmful_bytes_per_s = 0;
	if (must_learn_again(r, is_undisturbed))
		rate = least;
	r->bytes_per_s = clamp(rate, least, most);
	must(r->bytes_per_s > 0);	/* BUDGET-3 */
}

uint64_t budget_rate_piece_bytes(const struct budget_rate *r)
{
	if (r->bytes_per_s == 0)
		return 0;
	return max(r->bytes_per_s * BUDGET_PIECE_US / 1000000, (uint64_t)PIECE_REQUESTS_MIN * r->request_bytes);
}
