/*
 * own_registry.h - the schema registry in a cluster's brokers, as the console and the channels' driver use it.
 *
 * The registry's client blocks on a thread, and its requests become errands for the loop, which sends them as Kafka
 * requests. To a managed cluster they go with the control plane's identity, which may do everything.
 */
#ifndef CONTROL_SCHEMAS_OWN_REGISTRY_H
#define CONTROL_SCHEMAS_OWN_REGISTRY_H

#include "client/kafka.h"
#include "control/control.h"
#include "schema/registry.h"

struct own_registry_call;

/* Sends a request to an attached cluster, and then calls own_registry_end_call(). */
typedef void own_registry_remote_fn(void *ctx, json_t *attached, const struct kafka_request *request,
				    struct own_registry_call *call);

/*
 * What stands for the registry in place of a record of registries.h. It is the same object as long as the name means
 * the same cluster. The caller must know that this cluster has a registry.
 */
json_t *own_registry_get_record(const struct control *control, const char *name);
bool own_registry_is_record(const json_t *record);
/* In the loop, where it must also be freed. send_remote is needed only for an attached cluster. */
struct registry *own_registry_open(const struct control *control, json_t *record, own_registry_remote_fn *send_remote,
				   void *ctx);
/* With the broker's response, or with NULL and the reason. */
void own_registry_end_call(struct own_registry_call *call, const void *response, const char *why);

#endif
