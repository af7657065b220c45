/* topic_requests.c - see topic_requests.h. */
#include "control/topic_requests.h"

#include <stdio.h>

#include "base/minmax.h"
#include "control/store/record.h"
#include "meta/admin/admin.h"
#include "wire/kafka_error.h"

#define RESOURCE_TOPIC 2
#define RESOURCE_BROKER 4
#define CONFIG_SET 0
#define CONFIG_DELETE 1
#define ARENA_CHUNK (64u << 10)
#define ARENA_MAX (1u << 30)

struct create_topics_request *build_create_topic_request(const char *topic, const json_t *input)
{
	json_t *configs = record_get(input, "configs"), *value;
	const char *name;
	struct {
		struct create_topics_request request;
		struct create_topics_request_creatable_topic topic;
		struct create_topics_request_creatable_topic_config configs[];
	} *all = mem_alloc(sizeof *all + json_object_size(configs) * sizeof all->configs[0]);

	all->request = (struct create_topics_request){ &all->topic, 1, BROKER_CALL_TIMEOUT_MS, false };
	all->topic.name = str_of(topic);
	all->topic.num_partitions = (int32_t)record_int(input, "partitionCount");
	all->topic.replication_factor = (int16_t)record_int(input, "replicationFactor");
	all->topic.configs = all->configs;
	json_object_foreach(configs, name, value)
		all->configs[all->topic.configs_n++] = (struct create_topics_request_creatable_topic_config){
			str_of(name), str_of(json_string_value(value)),
		};
	return &all->request;
}

struct create_partitions_request *build_create_partitions_request(const char *topic, const json_t *input)
{
	struct {
		struct create_partitions_request request;
		struct create_partitions_request_create_partitions_topic topic;
	} *all = mem_alloc(sizeof *all);

	all->request = (struct create_partitions_request){ &all->topic, 1, BROKER_CALL_TIMEOUT_MS, false };
	all->topic.name = str_of(topic);
	all->topic.count = (int32_t)record_int(input, "partitionCount");
	all->topic.assignments_n = -1;
	return &all->request;
}

struct incremental_alter_configs_request *build_alter_configs_request(const char *topic, json_t *changes)
{
	struct {
		struct incremental_alter_configs_request request;
		struct incremental_alter_configs_request_alter_configs_resource resource;
		struct incremental_alter_configs_request_alterable_config configs[];
	} *all = mem_alloc(sizeof *all + json_object_size(changes) * sizeof all->configs[0]);
	const char *name;
	json_t *value;

	all->request.resources = &all->resource;
	all->request.resources_n = 1;
	all->resource.resource_type = topic ? RESOURCE_TOPIC : RESOURCE_BROKER;
	all->resource.resource_name = str_of(topic ? topic : "");
	all->resource.configs = all->configs;
	json_object_foreach(changes, name, value)
		all->configs[all->resource.configs_n++] = (struct incremental_alter_configs_request_alterable_config){
			str_of(name), json_is_null(value) ? CONFIG_DELETE : CONFIG_SET,
				str_of(json_string_value(value)),
		};
	return &all->request;
}

static struct topic_verdict make_verdict(int16_t code, struct str message)
{
	struct topic_verdict verdict = { .code = code };

	snprintf(verdict.message, sizeof verdict.message, "%s: %.*s", kafka_error_name(code),
		 (int)max(message.len, 0), message.len > 0 ? message.p : "");
	return verdict;
}

static struct topic_verdict check_creation(struct control *x, const char *topic, const json_t *input)
{
	struct create_topics_request *request = build_create_topic_request(topic, input);
	struct create_topics_response response;

	request->validate_only = true;
	control_create_topics(x, request, &response);
	mem_free(request);
	return make_verdict(response.topics[0].error_code, response.topics[0].error_message);
}

static struct topic_verdict check_update(struct control *x, const char *topic, const json_t *input)
{
	struct incremental_alter_configs_request *alter = build_alter_configs_request(topic,
										      record_get(input, "configs"));
	struct create_partitions_request *grow = build_create_partitions_request(topic, input);
	struct incremental_alter_configs_response altered;
	struct create_partitions_response grown;
	int32_t count = grow->topics[0].count;

	alter->validate_only = grow->validate_only = true;
	control_incremental_alter_configs(x, alter, &altered);
	struct topic_verdict verdict = make_verdict(altered.responses[0].error_code,
						    altered.responses[0].error_message);

	if (verdict.code == KAFKA_NONE && count != 0 && count != meta_topic(x->m, str_of(topic))->parts_n) {
		control_create_partitions(x, grow, &grown);
		verdict = make_verdict(grown.results[0].error_code, grown.results[0].error_message);
	}
	mem_free(alter);
	mem_free(grow);
	return verdict;
}

struct topic_verdict check_topic_change(const struct meta *meta, json_t *settings, const char *topic,
					const json_t *input, bool create)
{
	struct conf *defaults = conf_open();
	struct arena arena;
	struct rng rng;
	struct control x = { .m = meta, .conf = defaults, .node = 1, .version = 7, .rng = &rng, .arena = &arena };
	char why[CONF_ERR_BYTES];
	const char *name;
	json_t *value;

	json_object_foreach(settings, name, value)
		if (conf_set(defaults, str_of(name), str_of(json_string_value(value)), why) < 0)
			break;
	arena_init(&arena, ARENA_CHUNK, ARENA_MAX);
	rng_init(&rng, 1);
	struct topic_verdict verdict = (create ? check_creation : check_update)(&x, topic, input);

	conf_free(defaults);
	arena_release(&arena);
	return verdict;
}
