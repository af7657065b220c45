/*
 * load_meter.h - the traffic of partitions, from the counters in a series of surveys, and which skew has lasted.
 *
 * Pure. Time is divided into windows. A skew has lasted if the same broker had it in each of the last LOAD_WINDOWS,
 * and a plan then goes by each partition's median window. So neither a burst nor a pause moves anything.
 */
#ifndef CONTROLLER_LOAD_METER_H
#define CONTROLLER_LOAD_METER_H

#include "controller/balance.h"

#define LOAD_WINDOWS 3

struct load_meter {			/* begins zeroed */
	struct survey survey;		/* the latest; its rates are those since the one before */
	uint32_t surveys;
	bool has_rates;			/* all brokers reported their traffic in the last two */
	uint32_t windows;		/* that are complete */
	/* private */
	struct load_history *history;	/* for each partition of the survey */
	struct load_streak *streaks;	/* for each of its brokers */
};

void load_meter_release(struct load_meter *meter);
/* Takes over a complete survey that was made with_traffic. */
void load_meter_add(struct load_meter *meter, struct survey *s);
/* The current window ends with the latest survey. */
void load_meter_end_window(struct load_meter *meter);
/* Forgets all windows; the next one begins with the latest survey. */
void load_meter_restart(struct load_meter *meter);
/* The mask of the measures in which a broker was skewed in each of so many of the last windows. */
unsigned load_meter_skewed(const struct load_meter *meter, uint32_t windows);
/* Gives the survey the rates of the median windows, if there are enough. */
void load_meter_use_medians(struct load_meter *meter);

#endif
