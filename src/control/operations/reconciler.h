/* reconciler.h - the loop that observes every cluster, advances its operations and heals it. */
#ifndef CONTROL_OPERATIONS_RECONCILER_H
#define CONTROL_OPERATIONS_RECONCILER_H

#include "base/err.h"
#include "control/control.h"

/* Loads clusters and operations from the store and continues them. E_VERSION: a newer release wrote one. */
int reconciler_start(struct control *control) MUST_CHECK;
/* Runs the next pass without delay. */
void reconciler_wake(struct control *control);

#endif
