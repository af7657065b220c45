/*
 * budget_rate.h - chooses the rate of background work (io/budget.h) from what producers notice of it. Pure.
 *
 *   BUDGET-1  background work may lengthen each wait by half of its undisturbed value, and by a fixed time;
 *   BUDGET-2  the undisturbed value is learned only while background work is at its least rate, so it never includes
 *             the delay that it is meant to limit;
 *   BUDGET-3  the rate never falls below the least rate, so that all work ends;
 *   BUDGET-4  there is no limit while no producer waits.
 */
#ifndef BROKER_STORAGE_BUDGET_RATE_H
#define BROKER_STORAGE_BUDGET_RATE_H

#include <stdbool.h>
#include <stdint.h>

#define BUDGET_PERIOD_US 250000
#define BUDGET_SAMPLES 15

enum budget_wait {
	BUDGET_COMMIT,			/* of producers, where this broker leads */
	BUDGET_FOLLOWER_SYNC,		/* of appends that other brokers' producers wait for */
	BUDGET_DISK_SYNC,		/* the duration of any sync for producers' records, a leader's too */
	BUDGET_WAITS,
};

struct budget_period {
	uint64_t us;
	uint64_t background_bytes, producer_bytes;
	uint64_t mean_wait_us[BUDGET_WAITS];	/* 0: no such wait has ended */
	bool is_owed;			/* somebody waits for the budget at its end */
};

struct budget_baseline {		/* a ring of undisturbed waits */
	uint64_t us[BUDGET_SAMPLES];
	uint32_t n, next;
	uint64_t percent;		/* the last such wait, of its limit */
	uint64_t silent_us;		/* since that wait ended */
};

struct budget_rate {			/* all zero but the first member: no limit */
	uint32_t request_bytes;		/* as in saturation.h; 0: there is never a limit */
	uint64_t bytes_per_s;		/* 0: no limit */
	uint64_t used_bytes_per_s, producer_bytes_per_s;	/* moving averages */
	uint64_t unawaited_us;		/* since the last period in which a wait ended */
	uint64_t harmful_bytes_per_s;	/* the rate at which waits last became too long; 0: none is known */
	uint64_t last_percent;		/* the worst of the last waits, in percent of its limit */
	uint32_t disturbed_periods;	/* in a row, with more background work than the least rate */
	uint32_t learning_periods;	/* that are left at the least rate, to learn the baselines again */
	uint32_t calm_periods;		/* in a row, in which waits were within their limits */
	struct budget_baseline baselines[BUDGET_WAITS];
};

void budget_rate_end_period(struct budget_rate *r, const struct budget_period *period);
/* 0: no limit. */
uint64_t budget_rate_piece_bytes(const struct budget_rate *r);

#endif
