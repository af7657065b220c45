/* topic_requests.c - see topic_requests.h. */
#include "topic_requests.h"

#include "wire/kafka_api.h"

#define RESOURCE_TOPIC 2

int topic_requests_create(struct kc *k, struct create_topics_request_creatable_topic *topics, int32_t n,
			  struct create_topics_response *ret)
{
	const struct create_topics_request request = { .topics = topics, .topics_n = n, .timeout_ms = kc_patience_ms(k) };

	return kc_call(k, KC_ANY, KAFKA_CREATE_TOPICS, kc_version(k, KAFKA_CREATE_TOPICS, 7), &request, ret);
}

int topic_requests_add_partitions(struct kc *k, struct create_partitions_request_create_partitions_topic *topic,
				  struct create_partitions_response *ret)
{
	const struct create_partitions_request request = { .topics = topic, .topics_n = 1, .timeout_ms = kc_patience_ms(k) };

	return kc_call(k, KC_ANY, KAFKA_CREATE_PARTITIONS, 3, &request, ret);
}

int topic_requests_delete(struct kc *k, struct str *names, int32_t n, struct delete_topics_response *ret)
{
	const struct delete_topics_request request = { .topic_names = names, .topic_names_n = n, .timeout_ms = kc_patience_ms(k) };

	return kc_call(k, KC_ANY, KAFKA_DELETE_TOPICS, 5, &request, ret);
}

int topic_requests_describe_configs(struct kc *k, const char *topic, struct describe_configs_response *ret)
{
	struct describe_configs_request_describe_configs_resource resource = {
		.resource_type = RESOURCE_TOPIC,
		.resource_name = str_of(topic),
		.configuration_keys_n = -1,
	};
	const struct describe_configs_request request = { .resources = &resource, .resources_n = 1 };
	int err = kc_query(k, KAFKA_DESCRIBE_CONFIGS, 4, &request, ret);

	return err == OK && ret->results_n != 1 ? E_BAD : err;
}
