/* config_requests.h - the requests that `moldau configs` and kafka-configs share. They return an exit code. */
#ifndef TOOLS_ADMIN_CONFIG_REQUESTS_H
#define TOOLS_ADMIN_CONFIG_REQUESTS_H

#include "tools/kclient.h"

typedef struct incremental_alter_configs_request_alterable_config config_change;

struct config_resource {
	int8_t type;
	struct str name;
	int32_t node;			/* that must be asked, or KC_ANY */
};

/* names_n -1: all configs. Kafka's error is left in the result, which is valid until the next call. */
int config_requests_describe(struct kc *k, const struct config_resource *resource, struct str *names, int32_t names_n,
			     bool with_synonyms, struct describe_configs_response_describe_configs_result **ret);
int config_requests_alter(struct kc *k, const struct config_resource *resource, config_change *changes, int32_t n,
			  struct incremental_alter_configs_response_alter_configs_resource_response **ret);

#endif
