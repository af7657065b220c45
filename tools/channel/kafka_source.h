/* kafka_source.h - the source of channel/source.h on a real cluster, Moldau's or any Kafka's. */
#ifndef TOOLS_CHANNEL_KAFKA_SOURCE_H
#define TOOLS_CHANNEL_KAFKA_SOURCE_H

#include "channel/source.h"
#include "tools/client_config.h"

/* It borrows all three, connects with its first call, and lives as long as the process. */
struct source *kafka_source_new(struct client_config *config, const char *topic, const char *group);
/* The same for the tunnel to the cluster's own schema registry, which has connections of its own. */
struct registry_tunnel *kafka_source_open_registry(struct client_config *config);

#endif
