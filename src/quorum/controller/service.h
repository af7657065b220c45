/*
 * service.h - runs the cluster controller (controller/controller.h) in the quorum node that leads.
 *
 * It caches the cluster's metadata from the tree, plans after each change, and has one batch in flight at a time. A
 * quorum without brokers has an empty cache and proposes nothing.
 */
#ifndef QUORUM_CONTROLLER_SERVICE_H
#define QUORUM_CONTROLLER_SERVICE_H

#include "quorum/node/node.h"

struct controller_service;

typedef void controller_log_fn(void *user, const char *msg, const char *detail);

/* Before node_start(). on_log may be NULL. */
struct controller_service *controller_service_new(struct node *node, struct loop *loop, struct clock *clock,
						  controller_log_fn *on_log, void *user);

#endif
