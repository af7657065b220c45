/* clock_estimate.h - another machine's clock, as an offset to our monotonic clock, from a request and its response. */
#ifndef BASE_CLOCK_ESTIMATE_H
#define BASE_CLOCK_ESTIMATE_H

#include <stdbool.h>
#include <stdint.h>

struct clock_exchange {
	int64_t sent_ms, heard_ms;	/* monotonic */
	int64_t told_ms;		/* what the other clock read at some moment between the two */
};

/*
 * The middle of the round trip is wrong by half of any delay in one direction. So an earlier estimate stays while the
 * new reading does not contradict it. Otherwise one slow request would move the time ahead by up to two seconds, and a
 * broker that goes by that time would delete records early.
 */
static inline int64_t clock_estimate_offset_ms(struct clock_exchange x, bool has_earlier, int64_t earlier_offset_ms)
{
	int64_t least_ms = x.told_ms - x.heard_ms;
	int64_t most_ms = x.told_ms - x.sent_ms;

	/* Each of the readings is rounded to a millisecond. */
	if (has_earlier && earlier_offset_ms >= least_ms - 2 && earlier_offset_ms <= most_ms + 2)
		return earlier_offset_ms;
	return least_ms + (most_ms - least_ms) / 2;
}

#endif
