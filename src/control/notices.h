/*
 * notices.h - problems that only the control plane can see. It writes them to the cluster's quorum, as settings of a
 * resource of kind "brokers" (meta/state.h), so that brokers list them for `moldau health`.
 */
#ifndef CONTROL_NOTICES_H
#define CONTROL_NOTICES_H

#include "control/cluster.h"
#include "meta/state.h"

/*
 * Makes the key hold the detail, or removes it if that is NULL. Call it again and again: writes are spaced out, and one
 * that fails is repeated because the metadata still differs. True: a write was sent.
 */
bool notices_set(struct cluster *cluster, const struct meta *meta, const char *resource, const char *key,
		 const char *detail);
/* For a driver's or a webhook's text, which must not break a line of the log, or JSON when it is truncated. */
void notices_copy_printable(char *to, size_t cap, const char *text);

#endif
