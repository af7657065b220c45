/* meter.c - see meter.h. */
#include "broker/agent/series/meter.h"

#include "base/minmax.h"

#define KEPT_IN_A_TICK 0.9277		/* exp(-0.015 * 5), as in Kafka's reservoirs */
#define WEIGHT_MIN 0.01			/* that of one sample after five minutes */
#define NEGLIGIBLE 1e-9

void meter_tick(struct meter *meter, uint64_t count, uint64_t elapsed_us)
{
	static const double shares[METER_WINDOWS_N] = { 0.07996, 0.01653, 0.00554 };	/* 1 - exp(-5 s / window) */
	double added = count > meter->last ? (double)(count - meter->last) : 0;
	double rate = added * 1e6 / (double)(elapsed_us > 0 ? elapsed_us : 1);

	for (int i = 0; i < METER_WINDOWS_N; i++) {
		double next = meter->has_ticked ? meter->rates[i] + shares[i] * (rate - meter->rates[i]) : rate;

		meter->rates[i] = next < NEGLIGIBLE ? 0 : next;
	}
	meter->recent = (meter->recent < NEGLIGIBLE ? 0 : meter->recent * KEPT_IN_A_TICK) + added;
	meter->last = count;
	meter->has_ticked = true;
}

double meter_recent(const struct meter *meter, uint64_t count)
{
	return meter->recent + (count > meter->last ? (double)(count - meter->last) : 0);
}

double meter_quantile_ms(const double weights[LATENCY_WORDS], double quantile)
{
	double total = 0, below = 0, result_us = 0;

	if (weights[LATENCY_SUM] < WEIGHT_MIN)	/* all were 0, as throttle times are without a quota */
		return 0;
	for (int i = 0; i <= LATENCY_BOUNDS; i++)
		total += weights[i] < WEIGHT_MIN ? 0 : weights[i];
	for (int i = 0; i <= LATENCY_BOUNDS; i++) {
		double low = i > 0 ? latency_bound_us(i - 1) : 0, high = i < LATENCY_BOUNDS ? latency_bound_us(i) : low;

		if (weights[i] < WEIGHT_MIN)
			continue;
		double share = (quantile * total - below) / weights[i];

		result_us = low + (high - low) * min(share, 1);
		if (share <= 1)
			break;
		below += weights[i];
	}
	return result_us / 1000;
}

double meter_mean_ms(const double weights[LATENCY_WORDS])
{
	double total = 0;

	for (int i = 0; i <= LATENCY_BOUNDS; i++)
		total += weights[i];
	return total < WEIGHT_MIN || weights[LATENCY_SUM] < WEIGHT_MIN ? 0 : weights[LATENCY_SUM] / total / 1000;
}
