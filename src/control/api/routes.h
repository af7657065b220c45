/* routes.h - the table of MSK's operations, and their handlers. A handler that fails has changed nothing. */
#ifndef CONTROL_API_ROUTES_H
#define CONTROL_API_ROUTES_H

#include "control/api/call.h"
#include "control/api/shape.h"
#include "io/http.h"

/* Finds the request's route, validates its input and runs its handler. The call has a response afterwards. */
void routes_dispatch(struct call *call, const struct http_request *request);

/* create.c */
extern const struct shape create_cluster_shape[], create_cluster_v2_shape[];
void handle_create_cluster(struct call *call);

/* clusters.c */
void handle_describe_cluster(struct call *call);
void handle_list_clusters(struct call *call);
void handle_delete_cluster(struct call *call);
void handle_get_bootstrap_brokers(struct call *call);
void handle_list_nodes(struct call *call);
void handle_list_kafka_versions(struct call *call);

/* operations.c */
struct operation;
/* A new string. */
json_t *format_operation_arn(const struct operation *op);
void handle_describe_operation(struct call *call);
void handle_list_operations(struct call *call);

/* tags.c */
extern const struct shape tag_resource_shape[];
void handle_list_tags(struct call *call);
void handle_tag_resource(struct call *call);
void handle_untag_resource(struct call *call);

#endif
