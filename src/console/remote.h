/*
 * remote.h - the console's calls to attached clusters (control/attached.h).
 *
 * A cluster is connected to only while a page or the sampler asks for its data.
 * Reads share its connections. A write may take long,
 * and has connections of its own. Each cluster has its own limit of calls, and none shares memory for responses with
 * the managed clusters, so one that is absent or slow delays only its own pages.
 */
#ifndef CONSOLE_REMOTE_H
#define CONSOLE_REMOTE_H

#include "client/kafka_cluster.h"
#include "console/environment.h"

struct remote_request {
	int64_t broker;			/* KAFKA_NO_NODE: any for a read, and the controller for a write */
	bool writes;
	struct kafka_request request;	/* as in struct kafka_call */
	int16_t version_min;
	void (*on_done)(void *ctx, const struct kafka_result *result);
	void *ctx;
};

/* The options must outlive it. */
struct remotes *remotes_open(const struct console_options *options);
/* One attempt. Returns false, with the reason in why (CONTROL_WHY_BYTES), if on_done() will not be called. */
bool remotes_call(struct remotes *remotes, json_t *record, const struct remote_request *request, char *why);
/* Whether the broker that was reached last has this API. Nothing is known before a read has had its response. */
bool remotes_advertises(const struct remotes *remotes, const json_t *record, int16_t key);

#endif
