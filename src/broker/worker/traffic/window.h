/*
 * window.h - counts of the last few seconds, without a timer: those of the current period and of the one before.
 *
 * Periods are aligned on the monotonic clock, so the windows of all workers cover the same stretch of time.
 */
#ifndef BROKER_WORKER_TRAFFIC_WINDOW_H
#define BROKER_WORKER_TRAFFIC_WINDOW_H

#include <stdint.h>

#define WINDOW_PERIOD_US UINT64_C(5000000)

enum traffic_count {			/* workers of different releases exchange these; only append */
	COUNTED_BYTES_IN,
	COUNTED_BYTES_OUT,
	COUNTED_RECORDS_IN,
	COUNTED_REQUESTS,
	COUNTED_ERRORS,
	COUNTED_THROTTLED,
	COUNTED_N
};

struct window {				/* zero is empty */
	uint64_t period;
	uint64_t current[COUNTED_N], previous[COUNTED_N];
};

/* The counts to add to. A time before the last one counts as that. */
static inline uint64_t *window_advance(struct window *w, uint64_t now_us)
{
	uint64_t period = now_us / WINDOW_PERIOD_US;

	if (period <= w->period)
		return w->current;
	for (int i = 0; i < COUNTED_N; i++) {
		w->previous[i] = period == w->period + 1 ? w->current[i] : 0;
		w->current[i] = 0;
	}
	w->period = period;
	return w->current;
}

static inline uint64_t window_sum(const struct window *w, enum traffic_count count, uint64_t now_us)
{
	uint64_t period = now_us / WINDOW_PERIOD_US;

	if (period <= w->period)
		return w->current[count] + w->previous[count];
	return period == w->period + 1 ? w->current[count] : 0;
}

/* The time that window_sum() covers. */
static inline uint64_t window_length_us(uint64_t now_us)
{
	return WINDOW_PERIOD_US + now_us % WINDOW_PERIOD_US;
}

#endif
