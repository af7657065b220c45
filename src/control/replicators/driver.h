/* driver.h - creates, changes, watches and deletes the mirror of each replicator, through its target's brokers. */
#ifndef CONTROL_REPLICATORS_DRIVER_H
#define CONTROL_REPLICATORS_DRIVER_H

#include "control/control.h"

/* The reconciler calls this several times a second. */
void replicators_update(struct control *control);

#endif
