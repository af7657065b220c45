/* requests.c - a broker's responses to the control plane. The decisions are the production code's. */
#include "base/array.h"
#include "controller/admin.h"
#include "metadata.h"
#include "wire/kafka_api.h"
#include "world.h"

static void describe_cluster(struct control *x, struct describe_cluster_response *ret)
{
	ret->brokers = control_alloc(x, x->m->brokers_n, sizeof *ret->brokers);
	for (const struct meta_broker *b = x->m->brokers; b < array_end(x->m->brokers, x->m->brokers_n); b++)
		if (b->registered || b->state.present)
			ret->brokers[ret->brokers_n++] = (struct describe_cluster_response_describe_cluster_broker){
				.broker_id = b->id, .host = STR(""), .rack = control_text(x, "", str_of(b->rack), ""),
				.is_fenced = !meta_broker_alive(b),
			};
}

static void describe_partitions(struct control *x, struct describe_topic_partitions_response *ret)
{
	ret->topics = control_alloc(x, x->m->topics_n, sizeof *ret->topics);
	ret->topics_n = (int32_t)x->m->topics_n;
	for (int32_t t = 0; t < ret->topics_n; t++) {
		const struct meta_topic *topic = x->m->topics[t];

		ret->topics[t].name = str_of(topic->name);
		ret->topics[t].partitions = control_alloc(x, TOPIC_PARTITIONS, sizeof *ret->topics[t].partitions);
		ret->topics[t].partitions_n = TOPIC_PARTITIONS;
		for (int32_t p = 0; p < TOPIC_PARTITIONS; p++) {
			struct meta_part *copy = control_alloc(x, 1, sizeof *copy);

			*copy = topic->parts[p];
			ret->topics[t].partitions[p].partition_index = p;
			ret->topics[t].partitions[p].leader_id = metadata_is_offline(copy) ? -1 : copy->leader;
			ret->topics[t].partitions[p].replica_nodes = copy->replicas.v;
			ret->topics[t].partitions[p].replica_nodes_n = copy->replicas.n;
			ret->topics[t].partitions[p].isr_nodes = copy->isr.v;
			ret->topics[t].partitions[p].isr_nodes_n = copy->isr.n;
		}
	}
}

const void *requests_serve(int16_t key, int16_t version, const void *request, struct arena *arena)
{
	struct control x = metadata_begin(arena, version);
	void *response = control_alloc(&x, 1, 256);	/* zeroed, and more than any of these needs */

	if (key == KAFKA_DESCRIBE_CLUSTER)
		describe_cluster(&x, response);
	else if (key == KAFKA_DESCRIBE_TOPIC_PARTITIONS)
		describe_partitions(&x, response);
	else if (key == KAFKA_LIST_PARTITION_REASSIGNMENTS)
		admin_list_reassignments(&x, request, response);
	else if (key == KAFKA_ALTER_PARTITION_REASSIGNMENTS)
		admin_alter_reassignments(&x, request, NULL, response);
	else if (key == KAFKA_ELECT_LEADERS)
		admin_elect_leaders(&x, request, response);
	else if (key == KAFKA_UNREGISTER_BROKER)
		admin_unregister_broker(&x, request, response);
	else if (key == KAFKA_INCREMENTAL_ALTER_CONFIGS)
		control_incremental_alter_configs(&x, request, response);
	else if (key != KAFKA_DESCRIBE_LOG_DIRS)
		violate("NO-CRASH", "the model does not serve API %d", key);
	if (x.ops_n > 0)
		note("a request of API %d writes %u nodes", key, x.ops_n);
	metadata_commit(&x);
	return response;
}

void requests_set_default(const char *name, const char *value)
{
	struct incremental_alter_configs_request_alterable_config config = {
		.name = str_of(name), .config_operation = value ? 0 : 1, .value = str_of(value),
	};
	struct incremental_alter_configs_request_alter_configs_resource resource = {
		.resource_type = RESOURCE_BROKER, .resource_name = STR(""), .configs = &config, .configs_n = 1,
	};
	struct arena arena;

	arena_init(&arena, 4096, 1u << 24);
	requests_serve(KAFKA_INCREMENTAL_ALTER_CONFIGS, 1,
		       &(struct incremental_alter_configs_request){ .resources = &resource, .resources_n = 1 }, &arena);
	arena_release(&arena);
}
