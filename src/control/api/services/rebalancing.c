/* rebalancing.c - the load of a cluster's brokers, and the moves that have evened it out. */
#include "control/api/permissions.h"
#include "control/api/routes.h"
#include "control/balancing/balancer.h"

void handle_describe_rebalancing(struct call *call)
{
	json_t *out = balancer_describe(call->cluster), *moves = record_get(out, "moves");

	for (size_t i = json_array_size(moves); i-- > 0;)
		if (!permissions_allow_topic(call, "kafka-cluster:DescribeTopic",
					     record_text(json_array_get(moves, i), "topic")))
			json_array_remove(moves, i);
	call_respond(call, out);
}
