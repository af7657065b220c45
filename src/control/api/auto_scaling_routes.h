/* auto_scaling_routes.h - the handlers of services/auto_scaling.c. */
#ifndef CONTROL_API_AUTO_SCALING_ROUTES_H
#define CONTROL_API_AUTO_SCALING_ROUTES_H

#include "control/api/routes.h"

bool auto_scaling_is_mutation(const struct http_request *request);
void auto_scaling_dispatch(struct call *call, const struct http_request *request);

/* Moldau's own calls, for `moldau clusters` and the console: the target and its policy in one step. */
extern const struct shape put_auto_scaling_shape[];
void handle_put_auto_scaling(struct call *call);
void handle_delete_auto_scaling(struct call *call);

#endif
