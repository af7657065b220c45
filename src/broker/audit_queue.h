/*
 * audit_queue.h - audit lines on their way from the workers to the agent, in the file `audit` of the run directory.
 *
 * Each worker has a ring that only it appends to, and only the agent consumes. Both may die at any point.
 */
#ifndef BROKER_AUDIT_QUEUE_H
#define BROKER_AUDIT_QUEUE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "broker/role.h"

/* The schema registry has the ring after the workers'. */
int audit_queue_rings(const struct role_env *env);
/* For a worker or the registry; adds a line break. False: there is no room, of which lines that are not `important`
 * get only half. */
bool audit_queue_append(struct role_env *env, struct str line, bool important);
/* For the agent: appends a worker's oldest whole lines, at most max_bytes of them, and leaves them in the queue. */
void audit_queue_peek(struct role_env *env, int worker, size_t max_bytes, struct buf *lines);
void audit_queue_consume(struct role_env *env, int worker, size_t bytes);

#endif
