/* usage.c - the bytes on a broker's volume. They cannot be seen from here, so the broker is asked now and then. */
#include "control/kubernetes/launcher_in.h"

#include "control/broker_client.h"
#include "wire/kafka_api.h"
#include "wire/kafka_gen.h"

#define INTERVAL_MS 30000
#define TIMEOUT_MS 20000

static void on_response(void *ctx, int err, const void *response)
{
	const struct describe_log_dirs_response *r = response;
	struct kubernetes_node *state = ctx;

	if (err != OK || r->results_n != 1)
		return;
	state->used_bytes = 0;
	for (int32_t t = 0; t < r->results[0].topics_n; t++)
		for (int32_t p = 0; p < r->results[0].topics[t].partitions_n; p++)
			state->used_bytes += (uint64_t)r->results[0].topics[t].partitions[p].partition_size;
}

void kubernetes_measure_volume(struct node *node)
{
	struct kubernetes_node *state = node->launcher_data;

	if (node->kind != NODE_BROKER || !node->serving || control_now_ms() < state->measure_due_ms)
		return;
	state->measure_due_ms = control_now_ms() + INTERVAL_MS;
	if (!state->client)
		state->client = broker_client_open(node);
	kafka_client_send(state->client, KAFKA_DESCRIBE_LOG_DIRS, 2,
			  &(struct describe_log_dirs_request){ .topics_n = -1 }, TIMEOUT_MS, on_response, state);
}

uint64_t kubernetes_volume_used_bytes(struct launcher *l, struct node *node)
{
	(void)l;
	return ((const struct kubernetes_node *)node->launcher_data)->used_bytes;
}
