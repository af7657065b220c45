/* kafka_registry.c - the tunnel to the cluster's own schema registry; see kafka_source.h. */
#include "tools/channel/kafka_source_in.h"

#include "schema/registry_tunnel.h"

struct tunnel {
	struct registry_tunnel port;	/* first member */
	struct kafka_source *source;
};

/* One attempt, since the channel repeats what has failed. The next one goes to another broker. */
static int exchange(struct registry_tunnel *port, const struct call_registry_request *request, struct buf *ret_body,
		    char *why)
{
	struct kafka_source *source = ((struct tunnel *)port)->source;
	char reason[CHANNEL_WHY_BYTES];
	struct call call;
	int status = E_CLOSED;

	kafka_source_start_call(source, &call, (struct kafka_route){ KAFKA_ROUTE_ANY, .node = KAFKA_NO_NODE },
				(struct kafka_request){ KAFKA_CALL_REGISTRY, 0, request,
							.timeout_ms = CALL_TIMEOUT_MS });
	if (kafka_source_wait(&call, reason) == OK)
		status = registry_tunnel_unwrap(call.response, ret_body, why);
	else if (call.is_unsupported)
		(void)snprintf(why, SCHEMA_WHY_BYTES,
			       "the cluster runs no schema registry, and schema.registry.url is not set");
	else
		(void)snprintf(why, SCHEMA_WHY_BYTES, "%.400s", reason);
	if (!call.response || registry_tunnel_should_retry(call.response))
		kafka_cluster_try_next_broker(source->cluster);
	kafka_source_end_call(&call);
	return status;
}

struct registry_tunnel *kafka_source_open_registry(struct client_config *config)
{
	struct tunnel *tunnel = mem_alloc(sizeof *tunnel);

	*tunnel = (struct tunnel){ { .exchange = exchange }, (struct kafka_source *)kafka_source_new(config, "", "") };
	return &tunnel->port;
}
