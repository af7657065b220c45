/* kafka_cluster_in.h - what the files behind kafka_cluster.h share. */
#ifndef CLIENT_KAFKA_CLUSTER_IN_H
#define CLIENT_KAFKA_CLUSTER_IN_H

#include "client/kafka_cluster.h"
#include "wire/kafka_gen.h"

#define KAFKA_KEYS_MAX 160
#define KAFKA_CLUSTER_ID_MAX 128

struct kafka_versions {
	int16_t min[KAFKA_KEYS_MAX], max[KAFKA_KEYS_MAX];	/* max -1: the API is not served */
};

struct kafka_leaders {
	struct topic_leaders *topics;	/* sorted by name */
	size_t n, capacity;
};

struct kafka_cluster {
	struct kafka_client_options options;
	struct kafka_endpoint *endpoints;	/* the bootstrap addresses, then the brokers */
	struct kafka_endpoint *any;	/* where KAFKA_ROUTE_ANY goes */
	int bootstrap_n, brokers_n;
	bool was_reached;
	bool checks_identities;
	char cluster_id[KAFKA_CLUSTER_ID_MAX];	/* as last reported; "": it is not known */
	struct kafka_failure wrong_broker;	/* of the last attempt that ended with E_FOREIGN */
	struct kafka_versions versions;	/* of `any`, once it was reached */
	struct kafka_leaders leaders;
	struct running_call *calls;
	struct waiting_call *oldest, *newest;	/* that have not started; `newest` counts only with `oldest` */
};

/* One attempt: it connects if necessary, negotiates, and sends the request once. */
struct kafka_attempt {
	struct kafka_cluster *cluster;
	struct kafka_request request;
	int16_t version_min;
	int32_t node;			/* KAFKA_NO_NODE: any */
	void (*on_done)(void *ctx, struct kafka_result *result);
	void *ctx;

	struct kafka_endpoint *endpoint;
	uint64_t deadline_us;
	int endpoints_tried;
};

/* kafka_cluster.c */
/* on_done() may run inside this call. */
void kafka_attempt_start(struct kafka_attempt *attempt);
bool kafka_cluster_knows_broker(const struct kafka_cluster *cluster, int32_t node);

/* kafka_call.c */
void kafka_calls_drop(struct kafka_cluster *cluster);

/* kafka_leaders.c */
void kafka_leaders_update(struct kafka_leaders *leaders, const struct metadata_response *metadata);
void kafka_leaders_release(struct kafka_leaders *leaders);

static inline uint64_t kafka_cluster_now_us(const struct kafka_cluster *cluster)
{
	return cluster->options.clock->mono_us(cluster->options.clock);
}

#endif
