/* broker_client.h - the control plane's Kafka connections to the brokers of its clusters. */
#ifndef CONTROL_BROKER_CLIENT_H
#define CONTROL_BROKER_CLIENT_H

#include "client/kafka.h"
#include "control/cluster.h"

/* A client that may administer the cluster. It must be freed before the node is. */
struct kafka_client *broker_client_open(const struct node *node);

#endif
