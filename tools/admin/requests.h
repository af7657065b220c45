/* requests.h - the requests for topics and configs that `moldau` shares with Kafka's tools. */
#ifndef TOOLS_ADMIN_REQUESTS_H
#define TOOLS_ADMIN_REQUESTS_H

#include "tools/kclient.h"

/* ---- topics; the results are those of kc_call() ---- */

int requests_create_topics(struct kc *k, struct create_topics_request_creatable_topic *topics, int32_t n,
			   struct create_topics_response *ret) MUST_CHECK;
int requests_add_partitions(struct kc *k, struct create_partitions_request_create_partitions_topic *topic,
			    struct create_partitions_response *ret) MUST_CHECK;
int requests_delete_topics(struct kc *k, struct str *names, int32_t n, struct delete_topics_response *ret) MUST_CHECK;

/* ---- configs; these return an exit code ---- */

typedef struct incremental_alter_configs_request_alterable_config config_change;

struct config_resource {
	int8_t type;
	struct str name;
	int32_t node;			/* that must be asked, or KC_ANY */
};

/* names_n -1: all configs. Kafka's error is left in the result, which is valid until the next call. */
int requests_describe_configs(struct kc *k, const struct config_resource *resource, struct str *names, int32_t names_n,
			      bool with_synonyms, struct describe_configs_response_describe_configs_result **ret);
int requests_alter_configs(struct kc *k, const struct config_resource *resource, config_change *changes, int32_t n,
			   struct incremental_alter_configs_response_alter_configs_resource_response **ret);

#endif
