/*
 * route.h - the command's usual calls of a partition's leader, of a coordinator, or of all brokers.
 *
 * Results are those of kc_route().
 */
#ifndef TOOLS_ROUTE_H
#define TOOLS_ROUTE_H

#include "kclient.h"
#include "wire/offset_gaps.h"

#define ROUTE_LATEST (-1)		/* timestamps of ListOffsets */
#define ROUTE_EARLIEST (-2)

struct kafka_route route_to_group(const char *group);
struct kafka_route route_to_transaction(const char *transactional_id);
struct kafka_route route_to_partition(const char *topic, int32_t partition);

/* One lookup. For a partition, it renews the leaders of its whole topic. */
int route_refresh(struct kc *k, struct kafka_route *route, int16_t *ret_code) MUST_CHECK;
/* A request that may be sent twice. */
int route_call(struct kc *k, struct kafka_route *route, int16_t key, int version_max, const void *request,
	       void *response, int16_t *ret_code) MUST_CHECK;
/* To one broker, without a retry. */
int route_call_once(struct kc *k, int32_t broker, int16_t key, int version_max, const void *request, void *response,
		    int16_t *ret_code) MUST_CHECK;
/* Tells the partition's leader that it has sent a damaged batch (DMG-6). It ends the validity of the last response. */
void route_report_damage(struct kc *k, struct kafka_route *route, int64_t offset);
/* The offset of a timestamp, ROUTE_LATEST or ROUTE_EARLIEST. */
int route_list_offset(struct kc *k, struct kafka_route *route, int64_t timestamp, int16_t *ret_code,
		      int64_t *ret) MUST_CHECK;
/* The same for ROUTE_LATEST, with the gaps that a lag leaves out. */
int route_list_end(struct kc *k, struct kafka_route *route, int16_t *ret_code, int64_t *ret,
		   struct offset_gaps *ret_gaps) MUST_CHECK;

struct listed_offset {
	const char *topic;
	int32_t partition;
	int32_t leader;			/* KC_ANY: it is not asked for */
	int err;			/* these are the results, as of route_list_end() */
	int16_t code;
	int64_t offset;			/* -1 after an error */
	struct offset_gaps gaps;
};

/*
 * The offsets of many different partitions, with one request for each leader and page. Nothing is repeated, and a
 * leader that has failed is not asked again. The order of v is kept.
 */
void route_list_offsets(struct kc *k, struct listed_offset *v, size_t n, int64_t timestamp, bool with_gaps);

/* kc_metadata() of one topic, which may have just been created through another broker. Returns an exit code. */
int route_describe_topic(struct kc *k, const char *topic, struct metadata_response *ret);

/* *ret_code is Kafka's error for the topic. `creates` lets the broker create it, as for a Kafka client. */
int route_probe_topic(struct kc *k, const char *topic, bool creates, int16_t *ret_code) MUST_CHECK;
/* The same with `creates`, repeated for wait_ms while the topic is missing. */
int route_await_topic(struct kc *k, const char *topic, int64_t wait_ms, int16_t *ret_code) MUST_CHECK;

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
