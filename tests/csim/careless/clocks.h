/*
 * clocks.h - wall clocks that lie. Broker i shares its host's clock with quorum node i - 1. Clients' clocks are right.
 *
 * The other invariants stay as they are, so a record, an offset or a producer that a wrong clock deletes violates one.
 */
#ifndef CSIM_CLOCKS_H
#define CSIM_CLOCKS_H

#include "../world.h"

/* Before the brokers exist. Returns their settings. */
const char *clocks_choose(uint64_t seed);
/* After them. */
void clocks_start(void);
/* CLOCK-4, at the end of the recovery: NULL, or what is not so yet. Then the clocks are corrected, for health. */
const char *clocks_unfinished(void);
/* At some time since then, no majority of the clocks was right. */
bool clocks_were_disputed_since(uint64_t us);
/* When a timestamp was really taken, if it has the error of the cluster's last step forward. Others are unchanged. */
int64_t clocks_true_time_ms(int64_t timestamp_ms);
/* For the whole run, all clocks are too early to lift a leader epoch. */
void clocks_lose_batteries(void);

#endif
