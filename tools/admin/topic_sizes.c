/* topic_sizes.c - see topic_sizes.h. */
#include "tools/admin/topic_sizes.h"

#include "tools/route.h"

#define FOLLOWER_TIMEOUT_MS 2000

static int32_t get_number(const json_t *partition, const char *name)
{
	return (int32_t)json_integer_value(json_object_get(partition, name));
}

static void set_number(json_t *partition, const char *name, int64_t value)
{
	json_object_set_new(partition, name, value < 0 ? json_null() : json_integer(value));
}

static void set_sizes(json_t *partition, int64_t local_bytes, int64_t tier_bytes, int64_t local_log_start)
{
	set_number(partition, "local_bytes", local_bytes);
	set_number(partition, "tier_bytes", tier_bytes);
	set_number(partition, "local_log_start", local_log_start);
}

static void ask_leader(struct kc *k, const char *topic, int32_t leader, json_t *partitions)
{
	struct describe_log_dirs_request_describable_log_dir_topic wanted = { .topic = str_of(topic) };
	struct describe_log_dirs_request request = { .topics = &wanted, .topics_n = 1 };
	struct describe_log_dirs_response response;
	json_t **by_index = mem_alloc(json_array_size(partitions) * sizeof(json_t *)), *partition;
	size_t i;

	wanted.partitions = mem_alloc(json_array_size(partitions) * sizeof *wanted.partitions);
	json_array_foreach(partitions, i, partition) {
		int32_t index = get_number(partition, "partition");

		if (get_number(partition, "leader") != leader)
			continue;
		set_sizes(partition, -1, -1, -1);
		wanted.partitions[wanted.partitions_n++] = index;
		if ((size_t)index < json_array_size(partitions))
			by_index[index] = partition;
	}
	if (leader >= 0 && kc_call(k, leader, KAFKA_DESCRIBE_LOG_DIRS, 4, &request, &response) == OK &&
	    response.results_n > 0 && response.results->topics_n > 0) {
		const struct describe_log_dirs_response_describe_log_dirs_topic *found = response.results->topics;

		for (int32_t p = 0; p < found->partitions_n; p++) {
			const struct describe_log_dirs_response_describe_log_dirs_partition *r = &found->partitions[p];
			size_t index = (size_t)r->partition_index;

			if (index < json_array_size(partitions) && by_index[index])
				set_sizes(by_index[index], r->partition_size, r->tier_bytes, r->local_log_start);
		}
	}
	mem_free(wanted.partitions);
	mem_free(by_index);
}

void topic_sizes_add(struct kc *k, const char *topic, json_t *partitions)
{
	json_t *partition;
	size_t i;

	json_array_foreach(partitions, i, partition)
		if (!json_object_get(partition, "local_bytes"))
			ask_leader(k, topic, get_number(partition, "leader"), partitions);
}

static bool has_broker(const json_t *partition, const char *list, int32_t broker)
{
	const json_t *ids = json_object_get(partition, list);

	for (size_t i = 0; i < json_array_size(ids); i++)
		if (json_integer_value(json_array_get(ids, i)) == broker)
			return true;
	return false;
}

static void add_copy(json_t *partitions, int32_t broker,
		     const struct describe_log_dirs_response_describe_log_dirs_partition *replica)
{
	/* Only Moldau tells of copies, and it lists partitions in their order. */
	json_t *partition = json_array_get(partitions, (size_t)replica->partition_index);

	if (replica->copy_bytes_left < 0 || !partition)
		return;
	json_t *copy = json_pack("{si}", "broker", (int)broker);

	set_number(copy, "bytes_left", replica->copy_bytes_left);
	set_number(copy, "seconds_left", replica->copy_seconds_left);
	if (!json_object_get(partition, "copies"))
		json_object_set_new(partition, "copies", json_array());
	json_array_append_new(json_object_get(partition, "copies"), copy);
}

/* False: the broker has not responded. */
static bool ask_follower(struct kc *k, const char *topic, int32_t broker, json_t *partitions)
{
	struct describe_log_dirs_request_describable_log_dir_topic wanted = { .topic = str_of(topic) };
	struct describe_log_dirs_request request = { .topics = &wanted, .topics_n = 1 };
	struct describe_log_dirs_response response = { 0 };
	json_t *partition;
	size_t i;
	int err = OK;

	wanted.partitions = mem_alloc((json_array_size(partitions) + 1) * sizeof *wanted.partitions);
	json_array_foreach(partitions, i, partition)
		if (has_broker(partition, "replicas", broker) && !has_broker(partition, "isr", broker))
			wanted.partitions[wanted.partitions_n++] = get_number(partition, "partition");
	if (wanted.partitions_n > 0)
		err = kc_call(k, broker, KAFKA_DESCRIBE_LOG_DIRS, 4, &request, &response);
	if (err == OK && response.results_n > 0 && response.results->topics_n > 0)
		for (int32_t p = 0; p < response.results->topics->partitions_n; p++)
			add_copy(partitions, broker, &response.results->topics->partitions[p]);
	mem_free(wanted.partitions);
	return err == OK;
}

void topic_sizes_add_copies(struct kc *k, const char *topic, json_t *partitions, const json_t *brokers, json_t *silent)
{
	kc_limit_wait(k, FOLLOWER_TIMEOUT_MS);
	for (size_t i = 0; i < json_array_size(brokers); i++) {
		int32_t broker = (int32_t)json_integer_value(json_array_get(brokers, i));
		char key[32];

		snprintf(key, sizeof key, "follower %d", (int)broker);
		if (!json_object_get(silent, key) && !ask_follower(k, topic, broker, partitions))
			json_object_set_new(silent, key, json_true());
	}
	kc_limit_wait(k, 0);
}

static int add_directories(void *sums, int32_t broker, const void *response)
{
	const struct describe_log_dirs_response *directories = response;

	(void)broker;
	for (int32_t d = 0; d < directories->results_n; d++)
		for (int32_t t = 0; t < directories->results[d].topics_n; t++) {
			const struct describe_log_dirs_response_describe_log_dirs_topic *topic =
				&directories->results[d].topics[t];
			size_t len = (size_t)topic->name.len;
			json_int_t bytes = json_integer_value(json_object_getn(sums, topic->name.p, len));

			for (int32_t i = 0; i < topic->partitions_n; i++)
				bytes += topic->partitions[i].partition_size;
			json_object_setn_new(sums, topic->name.p, len, json_integer(bytes));
		}
	return CLI_OK;
}

static void clear_sums(void *sums)
{
	json_object_clear(sums);
}

int topic_sizes_sum_disks(struct kc *k, json_t *bytes_by_topic)
{
	struct describe_log_dirs_request request = { .topics_n = -1 };
	struct describe_log_dirs_response response;

	return route_call_all(k, &(struct route_broadcast){ "sizes", KAFKA_DESCRIBE_LOG_DIRS, 4, &request, &response,
							    add_directories, clear_sums, bytes_by_topic });
}
