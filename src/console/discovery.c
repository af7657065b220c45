/* discovery.c - see discovery.h. */
#include "console/discovery.h"

#include <stdio.h>
#include <string.h>

#include "control/channels/channels.h"
#include "control/cluster.h"
#include "console/access.h"
#include "console/link.h"
#include "console/response.h"
#include "control/schemas/registries.h"
#include "control/settings.h"
#include "json/record.h"

#define SCHEME "Bearer "

static bool authenticate(const struct control *control, const struct http_request *request,
			 char ret_key[LINK_KEY_MAX + 1])
{
	const char *header = http_find_header(request, "Authorization");
	const char *colon = header && strncasecmp(header, SCHEME, strlen(SCHEME)) == 0 ? strchr(header, ':') : NULL;

	if (!colon)
		return false;
	header += strlen(SCHEME);
	snprintf(ret_key, LINK_KEY_MAX + 1, "%.*s", (int)(colon - header), header);
	return access_verify_secret(control, ret_key, colon + 1);
}

static json_t *render_target(const struct node *node)
{
	char address[CLUSTER_ADDRESS_BYTES];

	return json_pack("{s:[s], s:{s:s, s:o, s:O}}", "targets", node_address(node, PORT_OPEN_MONITORING, address),
			 "labels", "cluster", cluster_local_name(node->cluster),
			 "broker", json_sprintf("%d", node->id), "zone", node_get_zone(node));
}

/* They have a job of their own, because alerts and dashboards take each target of the configured job for a broker. */
static void add_channels(const struct control *control, const struct caller *caller, json_t *targets)
{
	for (const struct managed_channel *channel = control->channels.all; channel; channel = channel->next) {
		const struct caller_request request = { "kafka:DescribeChannel",
							.resource = channel_get_arn(channel->record) };
		const struct cluster *cluster = channels_find_cluster(channel);

		if (!channel->process.listener[0] || !caller_may(control, caller, &request))
			continue;
		const char *name = cluster ? cluster_local_name(cluster) : DEV_CLUSTER_NAME;

		json_array_append_new(targets, json_pack("{s:[s], s:{s:s, s:s}}", "targets", channel->process.listener,
							 "labels", "cluster", name, "job", "moldau-channel"));
	}
}

void discovery_handle(const struct control *control, const struct http_request *request,
		      struct http_exchange *exchange)
{
	char key[LINK_KEY_MAX + 1];

	if (!authenticate(control, request, key)) {
		response_fail(exchange, 403, "Send an access key as \"Authorization: Bearer KEY_ID:SECRET\".");
		return;
	}
	json_t *targets = json_array();

	for (const struct cluster *cluster = control->clusters; cluster; cluster = cluster->next) {
		const struct access access = { control, caller_of_request(request, key), .cluster_arn = cluster->arn };

		if (!cluster_is_in_state(cluster, "ACTIVE") || !settings_has_open_monitoring(cluster) ||
		    !access_allows(&access, "kafka:ListNodes"))
			continue;
		for (const struct node *node = cluster->nodes; node; node = node->next)
			if (node->kind == NODE_BROKER && node_json_address(node))
				json_array_append_new(targets, render_target(node));
	}
	const struct caller caller = caller_of_request(request, key);

	add_channels(control, &caller, targets);
	response_send_json(exchange, 200, targets, NULL);
}
