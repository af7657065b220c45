/* pool.c - see pool.h. */
#include "broker/pool.h"

#include "base/assert.h"
#include "base/conf.h"
#include "broker/inter_broker.h"
#include "meta/image.h"

#define CONNECTIONS_MAX 8
#define IDLE_US UINT64_C(60000000)
#define MIB (UINT32_C(1) << 20)

static const struct {
	int connections;
	uint32_t response_bytes_max;
} limits[PURPOSES] = {
	[PURPOSE_TXN_PARTITIONS] = { POOL_TXN_CONNECTIONS, 128 * MIB },
	[PURPOSE_TXN_MARKERS] = { POOL_TXN_CONNECTIONS, 128 * MIB },
	[PURPOSE_SHARE_STATE] = { POOL_SHARE_STATE_CONNECTIONS, 256 * MIB },
	[PURPOSE_SHARE_LAG] = { 4, 64 * MIB },
	[PURPOSE_LETTERS] = { POOL_LETTER_CONNECTIONS, 1024 * MIB },
	[PURPOSE_LETTER_REMINDERS] = { 1, MIB },	/* a session must be opened before it is closed */
	[PURPOSE_OFFSETS] = { 1, 128 * MIB },
	[PURPOSE_GROUP_HEALTH] = { 1, 128 * MIB },
	[PURPOSE_COMPACTION] = { 1, MIB },
	[PURPOSE_GROUP_METRICS] = { 8, 100 * MIB },
	[PURPOSE_MIRROR_STATUS] = { 4, 100 * MIB },
	[PURPOSE_SCHEMA_READS] = { 1, 32 * MIB },
	[PURPOSE_SCHEMA_BARRIERS] = { 1, MIB },
	[PURPOSE_SCHEMA_WRITES] = { 1, MIB },
};

struct pool_link {
	struct pool_link *next;
	struct pool_route route;
	int64_t epoch;			/* of the broker's registration to which the connections lead */
	uint64_t used_us;
	struct kafka_client *clients[CONNECTIONS_MAX];
	int clients_n;
};

static uint64_t now_us(const struct broker_pool *pool)
{
	return pool->env->clock->mono_us(pool->env->clock);
}

static struct pool_link *find_link(const struct broker_pool *pool, struct pool_route route)
{
	for (struct pool_link *link = pool->links; link; link = link->next)
		if (link->route.broker == route.broker && link->route.purpose == route.purpose)
			return link;
	return NULL;
}

static uint32_t count_outstanding(const struct pool_link *link)
{
	uint32_t n = 0;

	for (int i = 0; i < link->clients_n; i++)
		n += kafka_client_outstanding(link->clients[i]);
	return n;
}

/* The epoch of the broker's registration. 0: it cannot be asked. */
static int64_t find_epoch(const struct broker_pool *pool, const struct image *image, int32_t id)
{
	struct image_broker broker;

	if (!image_broker_by_id(image, id, &broker))
		return 0;
	/* This broker runs, whatever the controller thinks, and its metrics are needed most when it is fenced. */
	if (broker.fenced && id != pool->env->node_id)
		return 0;
	return broker.epoch;
}

/* All are closed before any callback runs, which might otherwise send on one that is about to be closed. */
static void disconnect(struct pool_link *link)
{
	int n = link->clients_n;

	for (int i = 0; i < n; i++)
		kafka_client_fail(link->clients[i]);
	for (int i = 0; i < n; i++)
		kafka_client_report_failures(link->clients[i]);
}

static void free_link(struct pool_link *link)
{
	must(count_outstanding(link) == 0);	/* POOL-4 */
	for (int i = 0; i < link->clients_n; i++)
		kafka_client_free(link->clients[i]);
	mem_free(link);
}

/* ---- sending ---- */

static struct pool_link *add_link(struct broker_pool *pool, struct pool_route route, int64_t epoch)
{
	struct pool_link *link = mem_alloc(sizeof *link);

	must(limits[route.purpose].connections > 0 && limits[route.purpose].connections <= CONNECTIONS_MAX);
	*link = (struct pool_link){ .next = pool->links, .route = route, .epoch = epoch };
	pool->links = link;
	return link;
}

static struct kafka_client *choose_client(struct broker_pool *pool, struct pool_link *link)
{
	enum broker_purpose purpose = link->route.purpose;
	struct kafka_client *best = NULL;

	for (int i = 0; i < link->clients_n; i++)
		if (!best || kafka_client_outstanding(link->clients[i]) < kafka_client_outstanding(best))
			best = link->clients[i];
	if (best && kafka_client_outstanding(best) == 0)
		return best;
	if (link->clients_n == limits[purpose].connections)
		return best;
	struct kafka_client_options options =
		inter_broker_options(pool->env, purpose_client_id(purpose), limits[purpose].response_bytes_max);

	best = kafka_client_new(&options, STR(""), 0);
	link->clients[link->clients_n++] = best;
	return best;
}

/*
 * A container's advertised address is often a mapped port, which cannot be reached from inside. The schema registry
 * must work with a single broker there. A certificate is valid only for the advertised name.
 */
static void prefer_bound_address(const struct role_env *env, struct image_endpoint *endpoint)
{
	struct conf_listener listeners[CONF_LISTENERS_MAX];
	char unused[CONF_ERR_BYTES];
	int n = conf_listeners(env->conf, listeners, unused);
	const struct conf_listener *own = &listeners[conf_inter_broker_listener(env->conf, listeners, n)];

	if (!str_is(own->protocol, "PLAINTEXT") && !str_is(own->protocol, "SASL_PLAINTEXT"))
		return;
	endpoint->port = own->port;
	if (own->host.len <= 0 || str_is(own->host, "0.0.0.0"))
		endpoint->host = STR("127.0.0.1");
	else
		endpoint->host = str_is(own->host, "::") ? STR("::1") : own->host;
}

/* POOL-1 */
static bool set_address(const struct broker_pool *pool, const struct image *image, int32_t broker,
			struct kafka_client *client)
{
	struct image_endpoint endpoint;

	if (!inter_broker_endpoint(pool->env, image, broker, &endpoint))
		return false;
	if (broker == pool->env->node_id && pool->env->proc == PROC_REGISTRY)
		prefer_bound_address(pool->env, &endpoint);
	kafka_client_set_address(client, endpoint.host, endpoint.port);
	return true;
}

bool broker_pool_send(struct broker_pool *pool, const struct image *image, struct pool_route route,
		      const struct kafka_request *request, kafka_response_fn *on_response, void *ctx)
{
	if (pool->is_stopped)
		return false;
	int64_t epoch = find_epoch(pool, image, route.broker);

	if (epoch == 0)
		return false;
	struct pool_link *link = find_link(pool, route);

	if (!link)
		link = add_link(pool, route, epoch);
	if (link->epoch != epoch) {	/* POOL-2; the callbacks follow from the loop */
		link->epoch = epoch;
		for (int i = 0; i < link->clients_n; i++)
			kafka_client_fail(link->clients[i]);
	}
	struct kafka_client *client = choose_client(pool, link);

	if (!kafka_client_check_connection(client) && !set_address(pool, image, route.broker, client))
		return false;
	link->used_us = now_us(pool);
	kafka_client_submit(client, request, on_response, ctx);
	return true;
}

uint32_t broker_pool_outstanding(const struct broker_pool *pool, struct pool_route route)
{
	const struct pool_link *link = find_link(pool, route);

	return link ? count_outstanding(link) : 0;
}

void broker_pool_extend_timeouts(struct broker_pool *pool, struct pool_route route, uint32_t timeout_ms)
{
	struct pool_link *link = find_link(pool, route);

	for (int i = 0; link && i < link->clients_n; i++)
		kafka_client_extend_timeouts(link->clients[i], timeout_ms);
}

/* ---- closing ---- */

void broker_pool_disconnect(struct broker_pool *pool, struct pool_route route)
{
	struct pool_link *link = find_link(pool, route);

	if (link)
		disconnect(link);
}

static bool is_idle(const struct broker_pool *pool, const struct pool_link *link)
{
	return now_us(pool) - link->used_us > IDLE_US && count_outstanding(link) == 0;
}

void broker_pool_review(struct broker_pool *pool, const struct image *image)
{
	/* Callbacks may add links, so none is removed before they have all run. */
	for (struct pool_link *link = pool->links; link; link = link->next) {
		int64_t epoch = find_epoch(pool, image, link->route.broker);

		if (epoch == link->epoch)
			continue;
		link->epoch = epoch;
		disconnect(link);
	}
	for (struct pool_link **at = &pool->links; *at;) {
		struct pool_link *link = *at;

		if (is_idle(pool, link)) {
			*at = link->next;
			free_link(link);
		} else {
			at = &link->next;
		}
	}
}

void broker_pool_stop(struct broker_pool *pool)
{
	pool->is_stopped = true;
	for (struct pool_link *link = pool->links; link; link = link->next)
		disconnect(link);
	for (struct pool_link *link; (link = pool->links) != NULL;) {
		pool->links = link->next;
		free_link(link);
	}
}
