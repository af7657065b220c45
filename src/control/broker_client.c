/* broker_client.c - see broker_client.h. */
#include "control/broker_client.h"

#include "control/record.h"

#define RESPONSE_BYTES_MAX (64u << 20)

struct kafka_client *broker_client_open(const struct node *node)
{
	const struct cluster *cluster = node->cluster;
	const struct kafka_client_options options = {
		.net = cluster->control->net, .loop = cluster->control->loop, .clock = clock_os(),
		.client_id = "moldau-control", .response_bytes_max = RESPONSE_BYTES_MAX,
	};

	return kafka_client_new(&options, str_of(record_text(node->record, "address")),
				(uint16_t)(PORT_KAFKA + record_int(cluster->record, "portOffset")));
}
