/* shared.h - the partition table and the cluster images of a runner, in shared memory. Internal to broker/runner. */
#ifndef BROKER_RUNNER_SHARED_H
#define BROKER_RUNNER_SHARED_H

#include "broker/runner/runner.h"

/* Sets the table and image callbacks of r->env. */
void shared_init(struct runner *r);
/* Attaches the table that the agent has opened, and sets r->env.table. */
int shared_follow_table(struct runner *r) MUST_CHECK;

#endif
