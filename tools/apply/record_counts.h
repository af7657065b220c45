/* record_counts.h - finds out how many records a plan would delete. */
#ifndef TOOLS_APPLY_RECORD_COUNTS_H
#define TOOLS_APPLY_RECORD_COUNTS_H

#include "tools/apply/plan.h"
#include "tools/kclient.h"

/* Sets the counts of each hazard to a topic's data. They stay unknown if a leader does not tell its offsets. */
void record_counts_add(struct kc *k, struct plan *plan);

#endif
