/*
 * route.h - requests to a partition's leader or to a coordinator, which may be another broker from one moment to the
 * next. As in Kafka's clients, a retriable error or a lost connection refreshes the metadata and repeats the request,
 * until --timeout is over.
 *
 * Results are those of kc_call(). If the result is OK, *ret_code is Kafka's error, and otherwise 0.
 */
#ifndef TOOLS_ROUTE_H
#define TOOLS_ROUTE_H

#include "kclient.h"

enum route_kind { ROUTE_GROUP, ROUTE_TRANSACTION, ROUTE_PARTITION };

struct route {
	enum route_kind kind;
	const char *key;		/* the group, transactional id or topic; borrowed */
	int32_t partition;
	int32_t node;			/* where requests go; KC_ANY: not known */
	bool skip_offline;		/* a partition without a leader is not waited for */
};

struct route route_to_group(const char *group);
struct route route_to_transaction(const char *transactional_id);
/* leader: as Metadata last reported it, or KC_ANY. */
struct route route_to_partition(const char *topic, int32_t partition, int32_t leader);

/* One attempt to learn route->node. It keeps its value if no broker responds. */
int route_refresh(struct kc *k, struct route *route, int16_t *ret_code) MUST_CHECK;
/* Waits until route->node is known, for a request that must not be sent twice. */
int route_resolve(struct kc *k, struct route *route, int16_t *ret_code) MUST_CHECK;

/*
 * A request that may be sent twice, in the newest common version up to version_max. It must not point into an earlier
 * response. *ret_code is the first error anywhere in the response, or that of the lookup, which leaves the response
 * zeroed. response NULL: none is expected.
 */
int route_call(struct kc *k, struct route *route, int16_t key, int version_max, const void *request, void *response,
	       int16_t *ret_code) MUST_CHECK;
/* The same without a lookup or a retry. */
int route_call_once(struct kc *k, int32_t node, int16_t key, int version_max, const void *request, void *response,
		    int16_t *ret_code) MUST_CHECK;
/* The offset of a timestamp; -1 asks for the end and -2 for the start. */
int route_list_offset(struct kc *k, struct route *route, int64_t timestamp, int16_t *ret_code, int64_t *ret) MUST_CHECK;

/* kc_metadata() of one topic, which may have just been created through another broker. Returns an exit code. */
int route_describe_topic(struct kc *k, const char *topic, struct metadata_response *ret);

/* One request to every broker, for what each coordinates. */
struct route_broadcast {
	const char *subject;		/* for messages: "groups" */
	int16_t key;
	int version_max;
	const void *request;
	void *response;
	int (*take)(void *user, int32_t broker, const void *response);	/* returns an exit code */
	void (*reset)(void *user);	/* drops what was taken: coordinators have moved, and all are asked again */
	void *user;
};

/* Returns an exit code. After an error, the other brokers are still asked. */
int route_call_all(struct kc *k, const struct route_broadcast *broadcast);

#endif
