/*
 * registries.h - the schema registry of a managed cluster, of an attached one, or of the brokers of `moldau dev`.
 *
 * The record of one, by the cluster's name: clusterArn, url, username, password, token, trustedCertificates (PEM).
 */
#ifndef CONTROL_SCHEMAS_REGISTRIES_H
#define CONTROL_SCHEMAS_REGISTRIES_H

#include "control/control.h"
#include "schema/registry.h"

#define DEV_CLUSTER_NAME "_dev"		/* no managed cluster can have this name */

/* A new string, or NULL if no cluster has this name. */
json_t *registries_format_cluster_arn(const struct control *control, const char *name);
/* The record that was set, or NULL. */
json_t *registries_find(const struct control *control, const char *name);
/* That, or else the record of own_registry.h if the cluster is not attached and its brokers run a registry. */
json_t *registries_choose(const struct control *control, const char *name);
void registries_forget(struct control *control, const char *name);
/* As registry_open(), from a record that was set. */
struct registry *registries_open(const json_t *record, char *why);

#endif
