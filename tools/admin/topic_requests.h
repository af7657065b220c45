/* topic_requests.h - the requests that `moldau topics` and kafka-topics share. Results are those of kc_call(). */
#ifndef TOOLS_ADMIN_TOPIC_REQUESTS_H
#define TOOLS_ADMIN_TOPIC_REQUESTS_H

#include "tools/kclient.h"

int topic_requests_create(struct kc *k, struct create_topics_request_creatable_topic *topics, int32_t n,
			  struct create_topics_response *ret) MUST_CHECK;
int topic_requests_add_partitions(struct kc *k, struct create_partitions_request_create_partitions_topic *topic,
				  struct create_partitions_response *ret) MUST_CHECK;
int topic_requests_delete(struct kc *k, struct str *names, int32_t n, struct delete_topics_response *ret) MUST_CHECK;
/* All configs, also those that the topic takes from the broker. After OK, the response has exactly one result. */
int topic_requests_describe_configs(struct kc *k, const char *topic, struct describe_configs_response *ret) MUST_CHECK;

#endif
