/* route.c - see route.h. */
#include "route.h"

#include <poll.h>

#include "wire/kafka_error.h"

#define NEW_TOPIC_ATTEMPTS 10		/* about a second, for a topic to reach all brokers */
#define AWAIT_PAUSE_MS 20
#define LIST_OFFSETS_VERSION_WITH_TIERS 11	/* it knows the timestamps down to -6 */
#define FETCH_VERSION_WITH_TAGS 12

struct kafka_route route_to_group(const char *group)
{
	return (struct kafka_route){ KAFKA_ROUTE_GROUP, KAFKA_NO_NODE, .key = group };
}

struct kafka_route route_to_transaction(const char *transactional_id)
{
	return (struct kafka_route){ KAFKA_ROUTE_TRANSACTION, KAFKA_NO_NODE, .key = transactional_id };
}

struct kafka_route route_to_partition(const char *topic, int32_t partition)
{
	return (struct kafka_route){ KAFKA_ROUTE_PARTITION, KAFKA_NO_NODE, topic, .partition = partition };
}

int route_refresh(struct kc *k, struct kafka_route *route, int16_t *ret_code)
{
	return kc_route(k, route, KC_NO_RETRY, 0, 0, NULL, NULL, ret_code);
}

int route_call(struct kc *k, struct kafka_route *route, int16_t key, int version_max, const void *request,
	       void *response, int16_t *ret_code)
{
	return kc_route(k, route, KC_RETRY, key, version_max, request, response, ret_code);
}

int route_call_once(struct kc *k, int32_t broker, int16_t key, int version_max, const void *request, void *response,
		    int16_t *ret_code)
{
	return kc_route(k, &(struct kafka_route){ KAFKA_ROUTE_BROKER, .node = broker }, KC_NO_RETRY, key, version_max,
			request, response, ret_code);
}

void route_report_damage(struct kc *k, struct kafka_route *route, int64_t offset)
{
	struct fetch_request_fetch_partition partition;
	struct fetch_request_fetch_topic topic = { .topic = str_of(route->key), .partitions = &partition,
						   .partitions_n = 1 };
	struct fetch_request request;
	struct fetch_response response;
	int16_t code;

	wire_init(&wire_fetch_request_fetch_partition, &partition);
	partition.partition = route->partition;
	partition.fetch_offset = offset;
	partition.damaged_offset = offset;
	wire_init(&wire_fetch_request, &request);
	request.topics = &topic;
	request.topics_n = 1;

	/* The caller fails because of the damage, whatever becomes of the report. */
	(void)!route_call(k, route, KAFKA_FETCH, FETCH_VERSION_WITH_TAGS, &request, &response, &code);
}

/* ret_gaps may be NULL. */
static int list_offset(struct kc *k, struct kafka_route *route, int64_t timestamp, int16_t *ret_code, int64_t *ret,
		       struct offset_gaps *ret_gaps)
{
	struct list_offsets_request_list_offsets_partition partition = {
		.partition_index = route->partition, .current_leader_epoch = -1, .timestamp = timestamp,
		.max_num_offsets = 1,
	};
	struct list_offsets_request_list_offsets_topic topic = { .name = str_of(route->key), .partitions = &partition,
								 .partitions_n = 1 };
	struct list_offsets_request request;
	struct list_offsets_response response;

	wire_init(&wire_list_offsets_request, &request);
	request.replica_id = -1;
	request.topics = &topic;
	request.topics_n = 1;
	request.with_gaps = ret_gaps != NULL;
	request.timeout_ms = kc_patience_ms(k);
	int version = timestamp < ROUTE_EARLIEST ? LIST_OFFSETS_VERSION_WITH_TIERS : 5;
	int err = route_call(k, route, KAFKA_LIST_OFFSETS, ret_gaps ? 6 : version, &request, &response, ret_code);

	if (err != OK || *ret_code != 0)
		return err;
	if (response.topics_n != 1 || response.topics[0].partitions_n != 1)
		return E_BAD;
	const struct list_offsets_response_list_offsets_partition_response *found = response.topics[0].partitions;

	*ret = found->offset;
	if (ret_gaps)
		*ret_gaps = offset_gaps_read(found->gaps, found->gaps_n);
	return OK;
}

int route_list_offset(struct kc *k, struct kafka_route *route, int64_t timestamp, int16_t *ret_code, int64_t *ret)
{
	return list_offset(k, route, timestamp, ret_code, ret, NULL);
}

int route_list_end(struct kc *k, struct kafka_route *route, int16_t *ret_code, int64_t *ret,
		   struct offset_gaps *ret_gaps)
{
	return list_offset(k, route, ROUTE_LATEST, ret_code, ret, ret_gaps);
}

static int16_t topic_error(const struct metadata_response *metadata)
{
	return (int16_t)(metadata->topics_n == 1 ? metadata->topics[0].error_code : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

int route_describe_topic(struct kc *k, const char *topic, struct metadata_response *ret)
{
	int err, attempts = 0;
	int16_t code;
	bool may_be_new;

	do {
		err = kc_metadata(k, topic, ret);
		code = (int16_t)(err == OK ? topic_error(ret) : 0);
		may_be_new = code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && ret->brokers_n > 1 &&
			     ++attempts < NEW_TOPIC_ATTEMPTS;
	} while (kc_again(k, OK, (int16_t)(may_be_new ? KAFKA_LEADER_NOT_AVAILABLE : code)));
	if (err != OK)
		return kc_fail(k, "cannot find the topic", err);
	return code ? kc_refused(topic, code, STR_NULL) : CLI_OK;
}

int route_probe_topic(struct kc *k, const char *topic, bool creates, int16_t *ret_code)
{
	struct metadata_response metadata;
	int err = creates ? kc_metadata_creating(k, topic, &metadata) : kc_metadata(k, topic, &metadata);

	*ret_code = (int16_t)(err == OK ? topic_error(&metadata) : 0);
	return err;
}

int route_await_topic(struct kc *k, const char *topic, int64_t wait_ms, int16_t *ret_code)
{
	for (int64_t waited_ms = 0;; waited_ms += AWAIT_PAUSE_MS) {
		arena_reset(kc_arena(k));
		int err = route_probe_topic(k, topic, true, ret_code);

		if (err != OK || !kafka_error_retriable(*ret_code) || waited_ms >= wait_ms)
			return err;
		(void)poll(NULL, 0, AWAIT_PAUSE_MS);
	}
}

/* ---- all brokers ---- */

/* *ret_again: a broker failed in a way that may pass, and nothing was printed. */
static int call_listed_brokers(struct kc *k, const struct route_broadcast *broadcast, bool *ret_again)
{
	int32_t *brokers, brokers_n;
	int err = kc_running_brokers(k, &brokers, &brokers_n), status = CLI_OK;
	char what[96];

	snprintf(what, sizeof what, "cannot list %s", broadcast->subject);
	*ret_again = false;
	if (err != OK)
		return kc_fail(k, what, err);
	for (int32_t i = 0; i < brokers_n && status != CLI_USAGE; i++) {
		int32_t broker = brokers[i];
		int16_t code;

		err = route_call_once(k, broker, broadcast->key, broadcast->version_max, broadcast->request,
				      broadcast->response, &code);
		*ret_again = (err != OK || code != 0) && status == CLI_OK && kc_again(k, err, code);
		if (*ret_again)
			break;
		snprintf(what, sizeof what, "cannot list the %s of broker %d", broadcast->subject, broker);
		int one = err != OK ? kc_fail(k, what, err) : code ? kc_refused(what, code, STR_NULL) :
			  broadcast->take(broadcast->user, broker, broadcast->response);

		status = one != CLI_OK ? one : status;
	}
	return status;
}

int route_call_all(struct kc *k, const struct route_broadcast *broadcast)
{
	bool again;
	int status;

	do {
		broadcast->reset(broadcast->user);
		status = call_listed_brokers(k, broadcast, &again);
	} while (again);
	(void)kc_again(k, OK, 0);
	return status;
}
