/* group.c - see group.h. All brokers are asked at once, and all but the coordinator refuse. */
#include "control/channels/group.h"

#include <string.h>

#include "base/conf.h"
#include "base/mem.h"
#include "base/strings.h"
#include "control/broker_client.h"
#include "os/log_os.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define ATTEMPTS 5
#define RETRY_MS 200
#define TIMEOUT_MS 3000
#define RESPONSE_BYTES_MAX (1u << 20)

struct group_deletion {
	struct kafka_client *clients[CLUSTER_BROKERS_MAX];
	int clients_n, outstanding, attempts;
	uint64_t retry_ms;
	bool is_done;
};

static void add_dev_clients(struct group_deletion *deletion, const struct control *control)
{
	const struct kafka_client_options options = { .net = control->net, .loop = control->loop, .clock = clock_os(),
						      .client_id = "moldau-control",
						      .response_bytes_max = RESPONSE_BYTES_MAX };
	struct str address;
	int64_t port;

	for (int32_t at = 0; conf_list_next(str_of(control->channels.dev_brokers), &at, &address);) {
		struct str host = str_next_field(&address, ':');

		if (deletion->clients_n < CLUSTER_BROKERS_MAX && conf_parse_int(address, &port))
			deletion->clients[deletion->clients_n++] = kafka_client_new(&options, host, (uint16_t)port);
	}
}

static struct group_deletion *open_deletion(const struct managed_channel *channel)
{
	struct group_deletion *deletion = mem_alloc(sizeof *deletion);
	const struct cluster *cluster = channels_find_cluster(channel);

	if (channel->control->channels.dev_brokers &&
	    channels_is_dev_cluster(channel->control, channel_get_cluster_arn(channel->record)))
		add_dev_clients(deletion, channel->control);
	deletion->is_done = cluster && cluster_is_in_state(cluster, "DELETING");
	if (!cluster || deletion->is_done)
		return deletion;
	for (const struct node *node = cluster->nodes; node; node = node->next)
		if (node->kind == NODE_BROKER && node->serving)
			deletion->clients[deletion->clients_n++] = broker_client_open(node);
	return deletion;
}

static void on_response(void *ctx, int err, const void *response)
{
	const struct delete_groups_response *r = response;
	struct group_deletion *deletion = ctx;

	deletion->outstanding--;
	deletion->retry_ms = control_now_ms() + RETRY_MS;
	if (err != OK || r->results_n != 1)
		return;
	if (r->results[0].error_code == KAFKA_NONE || r->results[0].error_code == KAFKA_GROUP_ID_NOT_FOUND)
		deletion->is_done = true;
}

bool channel_group_delete(struct managed_channel *channel)
{
	if (!channel->deletion)
		channel->deletion = open_deletion(channel);
	struct group_deletion *deletion = channel->deletion;

	if (deletion->is_done)
		return true;
	if (deletion->outstanding > 0 || control_now_ms() < deletion->retry_ms)
		return false;
	json_t *group = json_sprintf(CHANNEL_GROUP_PREFIX "%s", channel->name);
	struct str name = str_of(json_string_value(group));
	const struct delete_groups_request request = { .groups_names = &name, .groups_names_n = 1 };

	deletion->is_done = deletion->attempts++ == ATTEMPTS;
	if (deletion->is_done)
		log_os("control", LOG_OS_INFO, "no broker has deleted the group of a deleted channel", name.p,
		       "If it exists, delete it with `moldau groups delete`.");
	for (int i = 0; i < deletion->clients_n && !deletion->is_done; i++) {
		deletion->outstanding++;
		kafka_client_send(deletion->clients[i], KAFKA_DELETE_GROUPS, 2, &request, TIMEOUT_MS, on_response,
				  deletion);
	}
	json_decref(group);
	return deletion->is_done;
}

void channel_group_forget(struct managed_channel *channel)
{
	for (int i = 0; channel->deletion && i < channel->deletion->clients_n; i++)
		kafka_client_free(channel->deletion->clients[i]);
	mem_free(channel->deletion);
	channel->deletion = NULL;
}
