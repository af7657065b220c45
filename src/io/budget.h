/*
 * budget.h - the rate that a broker's background work shares: all reads and writes for which no producer waits.
 * docs/internals/budget.md has the design.
 *
 * The storage process sets the rate. Any thread of any process moves a piece, pays for it, and waits until the time
 * that the payment returns. Later payments get later times, so all who work take turns. Zeroed memory has no limit.
 */
#ifndef IO_BUDGET_H
#define IO_BUDGET_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/minmax.h"

#define BUDGET_PIECE_US 50000		/* a piece is what the rate allows in this time */
#define BUDGET_DEBT_US_MAX 2000000	/* so that a higher rate takes effect soon after a low one */
#define BUDGET_READ_US_MAX 5000000	/* BUDGET-3; a consumer's request would time out, and never get its records */

struct budget {
	_Atomic uint64_t bytes_per_s;	/* 0: no limit */
	_Atomic uint64_t piece_bytes;	/* 0: no limit */
	_Atomic uint64_t paid_until_us;	/* monotonic */
	_Atomic uint64_t spent_bytes;	/* only rises */
	_Atomic uint64_t producer_bytes_per_s;
	_Atomic uint64_t keeping_up_until_us;	/* at the producers' rate */
};

/* How much to move at once, of at most `wanted` bytes. */
static inline uint64_t budget_piece(const struct budget *b, uint64_t wanted)
{
	uint64_t piece = atomic_load(&b->piece_bytes);

	return piece == 0 ? wanted : min(piece, wanted);
}

static inline uint64_t budget_charge(_Atomic uint64_t *paid_until_us, uint64_t rate, uint64_t bytes, uint64_t now_us)
{
	uint64_t was_us = atomic_load(paid_until_us), until_us;
	/* The piece has taken time itself. More of the past must not count, or a pause would allow a burst. */
	uint64_t earliest_us = now_us - min(now_us, (uint64_t)BUDGET_PIECE_US / 2);

	if (rate == 0 || bytes == 0)
		return 0;
	do {
		until_us = max(was_us, earliest_us) + bytes * 1000000 / rate;
		until_us = min(until_us, now_us + BUDGET_DEBT_US_MAX);
	} while (!atomic_compare_exchange_weak(paid_until_us, &was_us, until_us));
	return until_us - min(until_us, now_us);
}

/* Returns how many microseconds the caller has to wait before its next piece. */
static inline uint64_t budget_pay(struct budget *b, uint64_t bytes, uint64_t now_us)
{
	atomic_fetch_add(&b->spent_bytes, bytes);
	return budget_charge(&b->paid_until_us, atomic_load(&b->bytes_per_s), bytes, now_us);
}

/* Uploads and compaction get the producers' rate besides the budget. If they fell behind, the volume would fill. */
static inline uint64_t budget_pay_to_keep_up(struct budget *b, uint64_t bytes, uint64_t now_us)
{
	uint64_t rate = atomic_load(&b->bytes_per_s), producers = atomic_load(&b->producer_bytes_per_s);

	if (rate == 0 || producers == 0)
		return budget_pay(b, bytes, now_us);
	uint64_t by_budget_us = max(atomic_load(&b->paid_until_us), now_us) + bytes * 1000000 / rate;
	uint64_t by_producers_us = max(atomic_load(&b->keeping_up_until_us), now_us) + bytes * 1000000 / producers;

	if (by_budget_us < by_producers_us)
		return budget_pay(b, bytes, now_us);
	return budget_charge(&b->keeping_up_until_us, producers, bytes, now_us);
}

#endif
