/*
 * last_point.h - the first step of a cluster's deletion: a restore point with all that was acknowledged before it.
 *
 * It waits for as long as the brokers run and the store does not work. A cluster that cannot make a point any more, and
 * a forced deletion, wait only briefly.
 */
#ifndef CONTROL_OPERATIONS_LAST_POINT_H
#define CONTROL_OPERATIONS_LAST_POINT_H

#include "control/operations/operation.h"

enum step_result last_point_await(struct operation *op);

#endif
