/* usage.c - see usage.h. */
#include "control/autoscaling/usage.h"

#include "base/mem.h"
#include "base/minmax.h"
#include "control/autoscaling/forecast.h"
#include "control/broker_client.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "wire/kafka_api.h"
#include "wire/kafka_gen.h"

#define LOG_DIRS_VERSION 4		/* the first with the size of the file system */
#define INTERVAL_MS 1000		/* and a millisecond for each replica */
#define INTERVAL_MAX_MS 30000
#define TIMEOUT_MS 20000
#define HORIZON_MIN_S 600		/* where a step is possible at any time */
#define OWN_FILE_SYSTEM_PERCENT 80	/* at least this much of a volume is left for files */
#define FREE_MARGIN_SHARE 20		/* of the free space: for indexes, journals and the quorums */
#define GIB_SHIFT 30

struct node_usage {
	struct kafka_client *client;
	struct forecast forecast;
	uint64_t bytes, due_ms;
	bool has_bytes, is_outstanding;
};

void usage_forget_node(struct node *node)
{
	if (!node->usage)
		return;
	kafka_client_free(node->usage->client);
	forecast_release(&node->usage->forecast);
	mem_free(node->usage);
	node->usage = NULL;
}

static int64_t volume_bytes(const struct cluster *cluster)
{
	return spec_get_volume_size(cluster_get_spec(cluster)) << GIB_SHIFT;
}

/* On a file system of its own, all files count. On a shared one, its figures say nothing about this broker. */
static uint64_t count_file_system(const struct node *node,
				  const struct describe_log_dirs_response_describe_log_dirs_result *directory)
{
	int64_t size = volume_bytes(node->cluster), total = directory->total_bytes;
	bool is_own = node->cluster->control->launcher->is_remote && total < size &&
		      total >= size / 100 * OWN_FILE_SYSTEM_PERCENT;

	return is_own && directory->usable_bytes >= 0 && directory->usable_bytes <= total ?
		       (uint64_t)(total - directory->usable_bytes) :
		       0;
}

static void on_response(void *ctx, int err, const void *response)
{
	const struct describe_log_dirs_response *r = response;
	struct node *node = ctx;
	const struct meta *meta = monitor_metadata(node->cluster);
	uint64_t bytes = 0, interval_ms = INTERVAL_MS;

	node->usage->is_outstanding = false;
	if (err == OK && r->results_n == 1 && r->results[0].error_code == 0) {
		const struct describe_log_dirs_response_describe_log_dirs_result *directory = r->results;
		uint64_t all_files = count_file_system(node, directory);

		for (int32_t t = 0; t < directory->topics_n; t++)
			for (int32_t p = 0; p < directory->topics[t].partitions_n; p++) {
				int64_t size = directory->topics[t].partitions[p].partition_size;

				bytes += (uint64_t)max(size, 0);
				interval_ms++;
			}
		node->usage->bytes = max(all_files, bytes);
		node->usage->has_bytes = true;
		if (meta)
			forecast_add(&node->usage->forecast, meta, directory, control_now_ms());
	}
	node->usage->due_ms = control_now_ms() + min(interval_ms, INTERVAL_MAX_MS);
}

static void measure_node(struct node *node)
{
	uint32_t interval_s = node->cluster->control->launcher->expansion_interval_s;

	if (!node->usage) {
		node->usage = mem_alloc(sizeof *node->usage);
		node->usage->client = broker_client_open(node);
		node->usage->forecast.broker = node->id;
		node->usage->forecast.horizon_s = max(interval_s, HORIZON_MIN_S);
	}
	if (node->usage->is_outstanding || control_now_ms() < node->usage->due_ms)
		return;
	node->usage->is_outstanding = true;
	kafka_client_send(node->usage->client, KAFKA_DESCRIBE_LOG_DIRS, LOG_DIRS_VERSION,
			  &(struct describe_log_dirs_request){ .topics_n = -1 }, TIMEOUT_MS, on_response, node);
}

void usage_update(struct cluster *cluster)
{
	bool is_wanted = cluster_get_auto_scaling(cluster) && cluster_is_in_state(cluster, "ACTIVE");

	for (struct node *node = cluster->nodes; node; node = node->next)
		if (is_wanted && node->kind == NODE_BROKER && node->serving && !node->stop_requested)
			measure_node(node);
		else
			usage_forget_node(node);
}

size_t usage_read(const struct cluster *cluster, struct volume_reading ret[CLUSTER_BROKERS_MAX])
{
	size_t n = 0;

	for (const struct node *node = cluster->nodes; node && n < CLUSTER_BROKERS_MAX; node = node->next) {
		if (!node->usage || !node->usage->has_bytes)
			continue;
		ret[n++] = (struct volume_reading){
			.broker = node->id,
			.used_bytes = node->usage->bytes,
			.forecast_bytes = node->usage->forecast.bytes,
		};
	}
	return n;
}

/* Also those that are about to be added. */
static int64_t count_volumes(const struct cluster *cluster)
{
	int64_t wanted = spec_get_number_of_broker_nodes(cluster_get_spec(cluster));

	return max(wanted, cluster_count_brokers(cluster));
}

/* A broker without a reading counts as empty, which leaves less room than there is. */
static int64_t sum_used_bytes(const struct cluster *cluster)
{
	int64_t bytes = 0;

	for (const struct node *node = cluster->nodes; node; node = node->next)
		bytes += node->usage ? (int64_t)node->usage->bytes : 0;
	return bytes;
}

int64_t usage_find_room_gib(const struct cluster *cluster)
{
	struct launcher *launcher = cluster->control->launcher;

	if (!launcher->calls->shared_free_bytes)
		return GROWTH_NO_LIMIT;
	int64_t bytes = launcher->calls->shared_free_bytes(launcher, cluster);

	bytes += sum_used_bytes(cluster) - bytes / FREE_MARGIN_SHARE;
	for (const struct cluster *other = cluster->control->clusters; other; other = other->next) {
		int64_t unused = volume_bytes(other) * count_volumes(other) - sum_used_bytes(other);

		if (other != cluster && unused > 0 && scaling_get_has_grown(cluster_get_auto_scaling(other)))
			bytes -= unused;
	}
	return bytes > 0 ? (bytes / count_volumes(cluster)) >> GIB_SHIFT : 0;
}
