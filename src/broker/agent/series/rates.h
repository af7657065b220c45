/* rates.h - a meter for each of the broker's counters, kept by a timer of the agent. They begin anew with the agent. */
#ifndef BROKER_AGENT_SERIES_RATES_H
#define BROKER_AGENT_SERIES_RATES_H

#include "broker/agent/series/meter.h"
#include "broker/role.h"
#include "broker/tallies.h"
#include "ipc/topic_traffic.h"

#define RATES_IDLE_UNIT 1000000		/* `idle` counts a microsecond for each one in which all workers were idle */

struct cell_meters {
	uint64_t key;
	struct meter meters[TRAFFIC_KINDS_N];
};

struct rates {
	struct role_env *env;
	struct loop_timer timer;
	uint64_t began_us, ticked_us;
	struct meter words[TALLY_END], idle;
	struct cell_meters **cells;	/* by the index in the traffic table; NULL until a topic has that cell */
};

/* They live as long as the process. */
struct rates *rates_start(struct role_env *env);
/* Adds up each counter over the broker's processes. */
void rates_read_words(struct role_env *env, uint64_t ret[TALLY_END]);
/* From 0 to 1, over the last moments: of one worker, and the mean of all. */
double rates_read_worker_idle_share(struct role_env *env, int worker);
double rates_read_idle_share(struct role_env *env);

#endif
