/*
 * meter.h - rates and percentiles from counters that are read now and then, as Kafka's meters and histograms have them.
 * Pure arithmetic.
 */
#ifndef BROKER_AGENT_SERIES_METER_H
#define BROKER_AGENT_SERIES_METER_H

#include "broker/latency.h"

#define METER_TICK_US 5000000

enum meter_window {
	METER_1_MINUTE,
	METER_5_MINUTES,
	METER_15_MINUTES,
	METER_WINDOWS_N,
};

struct meter {				/* zero: of a counter that was 0 at the last tick */
	uint64_t first, last;		/* the counter when the meter began, and at the last tick */
	double rates[METER_WINDOWS_N];	/* a second; exponentially weighted */
	double recent;			/* the counter's increments, each with a weight that halves in 46 s */
	bool has_ticked;
};

/* About every METER_TICK_US, with the time since the last tick. */
void meter_tick(struct meter *meter, uint64_t count, uint64_t elapsed_us);
/* `recent` with what has come since the last tick. */
double meter_recent(const struct meter *meter, uint64_t count);

/*
 * In ms, from the recent weights of a histogram's words (broker/latency.h); 0 after five minutes without a sample.
 * A quantile is interpolated within its bucket, so 0 and 1 give the bounds of the outermost buckets.
 */
double meter_quantile_ms(const double weights[LATENCY_WORDS], double quantile);
double meter_mean_ms(const double weights[LATENCY_WORDS]);

#endif
