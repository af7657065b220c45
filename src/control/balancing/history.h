/*
 * history.h - keeps a cluster's load of the last week (controller/load_week.h) in the store, and remembers the load by
 * which its replicas were last found to be where they should be.
 *
 * That memory is what brings copying to rest: without it, noise would sooner or later take a broker that is just below
 * the planner's threshold across it, and so would the leaderships that follow the load of the minute.
 *
 * The records (proto/control/load.def) are in STORE_LOADS: "<cluster id>-0" to "-6" for whole days, and "-today", which
 * is written every few minutes. One that is damaged or has another length of day is ignored.
 */
#ifndef CONTROL_BALANCING_HISTORY_H
#define CONTROL_BALANCING_HISTORY_H

#include "control/cluster.h"
#include "controller/load_week.h"

#define HISTORY_DAY_DEFAULT_MS 86400000

struct history {
	struct load_week week;
	/* private */
	struct cluster *cluster;
	json_t *settled;		/* may be NULL */
	unsigned unsaved_days;
	uint64_t save_due_ms;
};

void history_open(struct history *history, struct cluster *cluster);
void history_close(struct history *history);
/* The survey began at began_ms, and its rates are those of elapsed_ms before that. True: a day has ended. */
bool history_add(struct history *history, const struct survey *s, uint64_t began_ms, uint64_t elapsed_ms);
/* For both, the survey has the week's means. */
void history_note_settled(struct history *history, const struct survey *s);
bool history_is_still_settled(struct history *history, const struct survey *s);
/* Deletes the records of clusters that are gone. */
void history_sweep(struct control *control);

#endif
