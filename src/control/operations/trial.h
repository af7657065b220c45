/*
 * trial.h - a rolling change is tried on one node at a time.
 *
 * The record of the operation names that node as `trial`. That of an upgrade has `imagesBefore`, by node.
 *
 * TRIAL-1  A stale node starts with the change only while it is the durable `trial`. Any other node, healed or
 *          restarted, starts as it last served, and stays stale.
 * TRIAL-2  The trial leaves a node that may have the change only when that node serves with it.
 * TRIAL-3  If it does not serve within control->trial_timeout_ms, the operation fails and is rolled back.
 * TRIAL-4  With a new template or image, the first node of each kind must also stay ready for
 *          control->trial_serving_ms. It fails if it does not become ready in time, or keeps ceasing to be.
 * TRIAL-5  That operation fails if a container ends in any pod that has the change.
 */
#ifndef CONTROL_OPERATIONS_TRIAL_H
#define CONTROL_OPERATIONS_TRIAL_H

#include "control/operations/operation.h"

/* Takes the place of monitor_start_node() for all operations. */
int trial_start_node(struct node *node, char *why) MUST_CHECK;

/* The node that may have been given the operation's change and has not proven it, or NULL. */
struct node *trial_find_unproven(const struct operation *op);
/* Whether that is this node, for the update that is running. */
bool trial_is_unproven(const struct node *node);
/* Whether the node may be restarted now. If not, the trial is elsewhere, or has only just moved to it. */
bool trial_admit(struct operation *op, struct node *node);
/* Whether the operation, which may be NULL, has given the node a new template or image. */
bool trial_has_changed_pod(const struct operation *op, const struct node *node);
/* Before each call of a step: STEP_DONE, or STEP_FAILED by TRIAL-5. */
enum step_result trial_observe(struct operation *op);
/* For a step that waits: STEP_WAIT, or STEP_FAILED by TRIAL-3. */
enum step_result trial_check_deadline(struct operation *op);

#endif
