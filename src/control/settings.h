/* settings.h - the settings of a cluster's daemons, as far as they do not depend on where a launcher runs them. */
#ifndef CONTROL_SETTINGS_H
#define CONTROL_SETTINGS_H

#include "control/cluster.h"

/* A new object of strings, by the names of moldau-broker.conf(5) or moldau-quorum.conf(5). A broker gets one worker
 * for two virtual CPUs of its instance type, and at most workers_max. */
json_t *settings_for_node(const struct node *node, int workers_max);
/* Whether brokers serve /metrics at MSK's port too. They always do at PORT_METRICS, for the console. */
bool settings_has_open_monitoring(const struct cluster *cluster);
/* A new array: the settings as arguments of the node's program. */
json_t *settings_to_arguments(const struct node *node, json_t *settings);

#endif
