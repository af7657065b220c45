/*
 * time_lag.h - for how long the next record of a group has been in its partition, estimated from the ends of the
 * partition that successive scrapes saw. So it grows by a second each second while a group is stuck. Pure.
 */
#ifndef BROKER_AGENT_SERIES_TIME_LAG_H
#define BROKER_AGENT_SERIES_TIME_LAG_H

#include "broker/agent/group_lag.h"

struct time_lags {			/* zero is empty */
	struct lag_history *slots;
	size_t slots_n;
};

/* Sets `seconds` of each position, and forgets those that are gone. It is not known at the first sight of a lag. */
void time_lags_update(struct time_lags *lags, struct lag_survey *survey, double now_s);

#endif
