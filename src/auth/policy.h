/*
 * policy.h - IAM identity policies: Effect, Action or NotAction, Resource or NotResource, with * and ? as wildcards.
 *
 * A policy is compiled once, when it is stored, into the msgpack array
 *   [[allow, not_action, [action, ...], not_resource, [resource, ...]], ...]
 * and evaluated in that form. Access is denied by default, and a Deny overrides every Allow.
 */
#ifndef AUTH_POLICY_H
#define AUTH_POLICY_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

#define POLICY_JSON_MAX 20480		/* bytes; twice the largest inline policy of an AWS role */

/* Appends the compiled form. E_BAD with the reason in why[cap]: also for Condition, Principal and variables. */
int policy_compile(struct str json, struct buf *compiled, char *why, size_t cap) MUST_CHECK;
/* Actions are compared without case, resources with it. A malformed policy allows nothing. */
bool policy_allows(struct bytes compiled, struct str action, struct str resource);
/* Whether some Allow statement names the action, whatever its resources are. */
bool policy_names_action(struct bytes compiled, struct str action);

#endif
