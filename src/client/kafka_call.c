/*
 * kafka_call.c - the lookups and repetitions of a call. See kafka_cluster.h.
 *
 *   start ──> Metadata ──> FindCoordinator ──> the request ──> on_done
 *     │          ^                               ^     │
 *     └──────────│───── the route is known ──────┘     │
 *                └──────── a pause, if it may pass ────┘
 */
#include "client/kafka_cluster_in.h"

#include "base/array.h"
#include "base/minmax.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define LOOKUP_TIMEOUT_MS 5000		/* so that a frozen broker leaves time to ask another */
#define RETRY_PAUSE_US 100000
#define METADATA_VERSION 9
#define FIND_COORDINATOR_VERSION 3	/* the last with a single key */

struct waiting_call {
	struct waiting_call *next;
	struct kafka_call call;
};

struct running_call {
	struct running_call *next, **link;	/* in cluster->calls */
	struct kafka_cluster *cluster;
	struct kafka_call call;
	struct kafka_attempt attempt;
	struct loop_timer timer;
	bool has_failed;
	uint64_t first_failure_us;
	bool has_timed_out;		/* and the lookup is to tell whether the route has moved since */
	bool was_misdirected;		/* to another broker, which may have taken over an address since the lookup */
	struct kafka_result timeout;
	struct kafka_failure timeout_failure;
	struct metadata_request metadata;
	struct metadata_request_metadata_request_topic topic;
	struct find_coordinator_request find_coordinator;
};

bool kafka_may_pass(int err, int16_t code)
{
	/* A topic that was deleted comes back under another id at best. */
	return err == E_CLOSED ||
	       (err == OK && code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION && kafka_error_retriable(code));
}

static int16_t first_error(const struct wire_type *type, const char *message)	/* NOLINT(misc-no-recursion) */
{
	int16_t code = 0;

	for (const struct wire_field *f = type->fields; code == 0 && f < array_end(type->fields, type->nfields); f++) {
		if (f->kind == WIRE_INT16 && strcmp(f->name, "error_code") == 0)
			memcpy(&code, message + f->at, sizeof code);
		if (f->kind != WIRE_STRUCT || !(f->flags & WIRE_ARRAY))
			continue;
		const char *elements;
		int32_t n;

		memcpy((void *)&elements, message + f->at, sizeof elements);
		memcpy(&n, message + f->n_at, sizeof n);
		for (int32_t i = 0; code == 0 && i < n; i++)
			code = first_error(f->sub, elements + (size_t)i * f->sub->size);
	}
	return code;
}

static void unlink_call(struct running_call *r)
{
	struct loop *loop = r->cluster->options.loop;

	loop->calls->timer_stop(loop, &r->timer);
	*r->link = r->next;
	if (r->next)
		r->next->link = r->link;
}

/* The last step, since the callback may free the client. */
static void finish_call(struct running_call *r, const struct kafka_result *result)
{
	unlink_call(r);
	r->call.on_done(r->call.ctx, result);
	mem_free(r);
}

static void repeat_or_finish(struct running_call *r, const struct kafka_result *result, bool may_pass)
{
	struct loop *loop = r->cluster->options.loop;
	uint64_t now = kafka_cluster_now_us(r->cluster);

	if (!r->has_failed)
		r->first_failure_us = now;
	uint64_t waited_ms = (now - r->first_failure_us) / 1000;

	r->has_failed = true;
	if (!may_pass || r->call.retry_ms == 0 || waited_ms > r->call.retry_ms) {
		finish_call(r, result);
		return;
	}
	loop->calls->timer_set(loop, &r->timer, RETRY_PAUSE_US);
	if (r->call.on_retry)
		r->call.on_retry(r->call.ctx, result, waited_ms);
}

static void start_attempt(struct running_call *r, int32_t node, const struct kafka_request *request,
			  int16_t version_min, void (*on_done)(void *ctx, struct kafka_result *result))
{
	r->attempt = (struct kafka_attempt){ .cluster = r->cluster, .request = *request, .version_min = version_min,
					     .node = node, .on_done = on_done, .ctx = r };
	kafka_attempt_start(&r->attempt);
}

/* ---- the request ---- */

static void look_up_route(struct running_call *r);

/* A request that timed out has had all its time. It is repeated only if another broker has taken over meanwhile. */
static void check_for_move(struct running_call *r, const struct kafka_result *timeout)
{
	r->has_timed_out = true;
	r->timeout = *timeout;
	r->timeout_failure = *timeout->failure;
	r->timeout.failure = &r->timeout_failure;
	look_up_route(r);
}

static void on_response(void *ctx, struct kafka_result *result)
{
	struct running_call *r = ctx;
	enum kafka_route_kind kind = r->call.route->kind;
	bool may_repeat = !r->call.at_most_once && r->call.retry_ms > 0;

	if (result->response)
		result->code = first_error(kafka_api(r->call.request.key)->response, result->response);
	/* The next lookup tells a deleted topic from one that its leader does not know yet. */
	bool leader_lags = kind == KAFKA_ROUTE_PARTITION && result->code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
	bool is_skipped = r->call.route->skip_offline && result->code == KAFKA_LEADER_NOT_AVAILABLE;

	if (result->err == E_FOREIGN && kind != KAFKA_ROUTE_ANY && !r->was_misdirected) {
		r->was_misdirected = true;
		look_up_route(r);
		return;
	}
	if (result->err == E_TIMEOUT && may_repeat && kind != KAFKA_ROUTE_ANY && kind != KAFKA_ROUTE_BROKER)
		check_for_move(r, result);
	else
		repeat_or_finish(r, result, may_repeat && !is_skipped &&
				 (leader_lags || kafka_may_pass(result->err, result->code)));
}

static void send_request(struct running_call *r)
{
	const struct kafka_route *route = r->call.route;

	start_attempt(r, route->kind == KAFKA_ROUTE_ANY ? KAFKA_NO_NODE : route->node, &r->call.request,
		      r->call.version_min, on_response);
}

/* ---- lookups ---- */

static bool is_route_known(const struct running_call *r)
{
	return kafka_cluster_knows_broker(r->cluster, r->call.route->node);
}

/* If no broker has responded, the route is as it was, and is tried once more. */
static void end_lookup(struct running_call *r, struct kafka_result *result)
{
	struct kafka_route *route = r->call.route;

	result->response = NULL;
	if (!is_route_known(r) && route->kind != KAFKA_ROUTE_BROKER)
		route->node = KAFKA_NO_NODE;
	if (result->err == OK && result->code == 0 && !is_route_known(r))
		result->code = route->kind == KAFKA_ROUTE_PARTITION ? KAFKA_LEADER_NOT_AVAILABLE :
			       route->kind == KAFKA_ROUTE_GROUP || route->kind == KAFKA_ROUTE_TRANSACTION ?
			       KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_BROKER_NOT_AVAILABLE;
	if (r->has_timed_out && (result->err != OK || result->code != 0 || route->node == r->timeout.node)) {
		finish_call(r, &r->timeout);
	} else if (r->call.request.message && is_route_known(r)) {
		r->has_failed &= !r->has_timed_out;	/* the new broker gets the whole time */
		r->has_timed_out = false;
		send_request(r);
	} else {
		bool is_skipped = route->skip_offline && result->code == KAFKA_LEADER_NOT_AVAILABLE;
		bool may_pass = result->err == E_TIMEOUT || kafka_may_pass(result->err, result->code);

		repeat_or_finish(r, result, may_pass && !is_skipped);
	}
}

static void start_lookup(struct running_call *r, int16_t key, int16_t version, const void *message,
			 void (*on_done)(void *ctx, struct kafka_result *result))
{
	uint32_t timeout_ms = r->call.request.timeout_ms;
	const struct kafka_request request = {
		key, version, message, .timeout_ms = min(timeout_ms, LOOKUP_TIMEOUT_MS)
	};

	start_attempt(r, KAFKA_NO_NODE, &request, 0, on_done);
}

static void on_coordinator(void *ctx, struct kafka_result *result)
{
	struct running_call *r = ctx;
	const struct find_coordinator_response *response = result->response;

	if (response) {
		result->code = response->error_code;
		r->call.route->node = response->error_code ? KAFKA_NO_NODE : response->node_id;
	}
	end_lookup(r, result);
}

static void on_metadata(void *ctx, struct kafka_result *result)
{
	struct running_call *r = ctx;
	struct kafka_route *route = r->call.route;
	const struct metadata_response *metadata = result->response;

	if (metadata && (route->kind == KAFKA_ROUTE_GROUP || route->kind == KAFKA_ROUTE_TRANSACTION)) {
		r->find_coordinator = (struct find_coordinator_request){
			.key = str_of(route->key), .key_type = (int8_t)(route->kind == KAFKA_ROUTE_TRANSACTION) };
		start_lookup(r, KAFKA_FIND_COORDINATOR, FIND_COORDINATOR_VERSION, &r->find_coordinator, on_coordinator);
		return;
	}
	if (metadata && route->kind == KAFKA_ROUTE_CONTROLLER)
		route->node = metadata->controller_id;
	if (metadata && route->kind == KAFKA_ROUTE_PARTITION) {
		result->code = (int16_t)(metadata->topics_n == 1 ? metadata->topics[0].error_code :
								   KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
		route->node = result->code ? KAFKA_NO_NODE :
					     kafka_cluster_leader(r->cluster, str_of(route->key), route->partition);
	}
	end_lookup(r, result);
}

/* Every lookup begins with Metadata, which has the brokers' addresses. */
static void look_up_route(struct running_call *r)
{
	wire_init(&wire_metadata_request, &r->metadata);
	r->topic.name = str_of(r->call.route->key);
	r->metadata.topics = &r->topic;
	r->metadata.topics_n = r->call.route->kind == KAFKA_ROUTE_PARTITION;
	r->metadata.allow_auto_topic_creation = false;
	start_lookup(r, KAFKA_METADATA, METADATA_VERSION, &r->metadata, on_metadata);
}

static void on_timer(struct loop_timer *timer)
{
	struct running_call *r = timer->user;
	struct kafka_route *route = r->call.route;

	if (route->kind == KAFKA_ROUTE_PARTITION)
		route->node = kafka_cluster_leader(r->cluster, str_of(route->key), route->partition);
	if (route->kind == KAFKA_ROUTE_ANY || (r->call.request.message && !r->has_failed && is_route_known(r)))
		send_request(r);
	else
		look_up_route(r);
}

static struct kafka_call take_oldest_call(struct kafka_cluster *cluster)
{
	struct waiting_call *oldest = cluster->oldest;
	const struct kafka_call call = oldest->call;

	cluster->oldest = oldest->next;
	mem_free(oldest);
	return call;
}

/*
 * Timers that are due at the same time fire in any order, but pipelined requests must keep theirs: a broker refuses a
 * producer's batch that overtakes another. So each timer starts the oldest waiting call, whichever call has set it.
 */
static void start_oldest_call(struct loop_timer *timer)
{
	struct running_call *r = timer->user;

	r->call = take_oldest_call(r->cluster);
	timer->fire = on_timer;
	on_timer(timer);
}

void kafka_cluster_call(struct kafka_cluster *cluster, const struct kafka_call *call)
{
	struct waiting_call *waiting = mem_alloc(sizeof *waiting);
	struct running_call *r = mem_alloc(sizeof *r);

	waiting->call = *call;
	if (cluster->oldest)
		cluster->newest->next = waiting;
	else
		cluster->oldest = waiting;
	cluster->newest = waiting;
	*r = (struct running_call){ .next = cluster->calls, .link = &cluster->calls, .cluster = cluster,
				    .timer = { .fire = start_oldest_call, .user = r } };
	if (r->next)
		r->next->link = &r->next;
	cluster->calls = r;
	cluster->options.loop->calls->timer_set(cluster->options.loop, &r->timer, 0);
}

void kafka_calls_drop(struct kafka_cluster *cluster)
{
	for (struct running_call *r = cluster->calls, *next; r; r = next) {
		next = r->next;
		unlink_call(r);
		mem_free(r);
	}
	while (cluster->oldest)
		(void)take_oldest_call(cluster);
}
