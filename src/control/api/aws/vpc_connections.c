/*
 * vpc_connections.c - MSK's calls for VPC connections, which are only stored, and only with aws-only-options store.
 *
 * The record of the target cluster has `vpcConnections`, by ARN, each as DescribeVpcConnection shows it.
 */
#include <string.h>

#include "control/api/aws/strict.h"
#include "control/api/routes.h"
#include "control/store/records.h"
#include "os/log_os.h"

#define CONNECTIONS_BYTES_MAX (64u << 10)	/* of a cluster, with their tags */

const struct shape create_vpc_connection_shape[] = {
	{ "targetClusterArn", SHAPE_STRING, .required = true, .min = 1, .max = 2048 },
	{ "authentication", SHAPE_STRING, .required = true, .values = "SASL_IAM|SASL_SCRAM|TLS" },
	{ "vpcId", SHAPE_STRING, .required = true, .min = 1, .max = 128 },
	{ "clientSubnets", SHAPE_STRINGS, .required = true, .min = 1, .max = 16 },
	{ "securityGroups", SHAPE_STRINGS, .required = true, .max = 16 },
	{ "tags", SHAPE_TAGS, .required = false },
	{ 0 },
};

const struct shape reject_vpc_connection_shape[] = {
	{ "vpcConnectionArn", SHAPE_STRING, .required = true, .min = 1, .max = 2048 }, { 0 },
};

static json_t *get_connections(const struct cluster *cluster)
{
	return cluster_get_vpc_connections(cluster);
}

json_t *vpc_connections_find(const struct control *control, const char *arn, struct cluster **ret_cluster)
{
	for (*ret_cluster = control->clusters; *ret_cluster; *ret_cluster = (*ret_cluster)->next)
		if (json_object_get(get_connections(*ret_cluster), arn))
			return json_object_get(get_connections(*ret_cluster), arn);
	return NULL;
}

bool vpc_connections_check_room(struct call *call, const struct cluster *cluster)
{
	return json_dumpb(get_connections(cluster), NULL, 0, JSON_COMPACT) +
			       json_dumpb(call->input, NULL, 0, JSON_COMPACT) <=
		       CONNECTIONS_BYTES_MAX ||
	       call_fail(call, API_BAD_REQUEST, NULL,
			 "A cluster's VPC connections and their tags must not exceed 64 KiB.");
}

static bool check_stored(struct call *call)
{
	return call->control->stores_aws_only_options ||
	       call_fail(call, API_BAD_REQUEST, NULL, "%s is not supported by this installation. With "
			 "--aws-only-options store, VPC connections are stored without effect.",
			 strchr(call->action, ':') + 1);
}

static json_t *resolve_connection(struct call *call, const char *arn, struct cluster **ret_cluster)
{
	json_t *connection = vpc_connections_find(call->control, arn, ret_cluster);

	if (!connection)
		call_fail(call, API_NOT_FOUND, "arn", "The VPC connection %.300s does not exist.", arn);
	return connection;
}

static bool check_authentication(struct call *call, const struct cluster *cluster)
{
	const char *kind = record_text(call->input, "authentication");
	const json_t *logins = cluster_get_vpc_client_authentication(cluster);
	const char *path = strcmp(kind, "TLS") == 0 ? "tls.enabled" :
			   strcmp(kind, "SASL_IAM") == 0 ? "sasl.iam.enabled" : "sasl.scram.enabled";

	return json_is_true(record_get(logins, path)) ||
	       strict_tolerate(call, "authentication", "The cluster's VPC connectivity lacks this authentication.");
}

static json_t *add_connection(const struct call *call, struct cluster *cluster)
{
	const struct control *control = call->control;
	json_t *connection = json_deep_copy(call->input);
	char id[RECORD_UUID_BYTES];

	record_uuid(id);
	vpc_connection_put_subnets(connection, json_incref(vpc_connection_get_client_subnets(connection)));
	vpc_connection_drop_client_subnets(connection);
	json_object_update_missing_new(connection, json_pack(
		"{s:o, s:s, s:o, s:{}}", "vpcConnectionArn",
		json_sprintf("arn:aws:kafka:%s:%s:vpc-connection/%s/%s/%s-1", call_region(call), control->account_id,
			     control->account_id, cluster->name, id),
		"state", "AVAILABLE", "creationTime", record_now(), "tags"));
	if (!get_connections(cluster))
		cluster_put_vpc_connections(cluster, json_object());
	json_object_set_new(get_connections(cluster), vpc_connection_get_vpc_connection_arn(connection), connection);
	cluster_save(cluster);
	return connection;
}

/* A new object with these members. The list ends with NULL. */
static json_t *select_members(const json_t *connection, const char *const *names)
{
	json_t *out = json_object();

	for (; *names; names++)
		json_object_set(out, *names, record_get(connection, *names));
	return out;
}

#define COMMON "vpcConnectionArn", "state", "authentication", "creationTime"

void handle_create_vpc_connection(struct call *call)
{
	const char *target = record_text(call->input, "targetClusterArn");
	struct cluster *cluster = cluster_find(call->control, cluster_record_get_arn, target);

	if (!check_stored(call) || !call_authorize(call, "kafka:CreateVpcConnection", target))
		return;
	if (!cluster || !call_sees(call, target) || !cluster_is_in_state(cluster, "ACTIVE")) {
		call_fail(call, API_BAD_REQUEST, "targetClusterArn", "There is no active cluster %.300s.", target);
		return;
	}
	if (!vpc_connections_check_room(call, cluster) || !check_authentication(call, cluster))
		return;
	const json_t *connection = add_connection(call, cluster);

	log_os("control", LOG_OS_WARN, "a VPC connection is stored, and has no effect", cluster->name, NULL);
	call_respond(call, select_members(connection,
					  (const char *const[]){ COMMON, "vpcId", "securityGroups", "tags", NULL }));
	json_object_set(call->output, "clientSubnets", vpc_connection_get_subnets(connection));
}

void handle_describe_vpc_connection(struct call *call)
{
	struct cluster *cluster;
	json_t *connection = resolve_connection(call, call->resource, &cluster);

	if (connection)
		call_respond(call, json_copy(connection));
}

void handle_delete_vpc_connection(struct call *call)
{
	struct cluster *cluster;

	if (!resolve_connection(call, call->resource, &cluster))
		return;
	json_object_del(get_connections(cluster), call->resource);
	cluster_save(cluster);
	call_respond(call, json_pack("{s:s, s:s}", "vpcConnectionArn", call->resource, "state", "DELETING"));
}

void handle_list_vpc_connections(struct call *call)
{
	if (!check_stored(call))
		return;
	json_t *items = json_object(), *connection;
	const char *arn;

	for (const struct cluster *cluster = call->control->clusters; cluster; cluster = cluster->next)
		json_object_foreach(get_connections(cluster), arn, connection)
			call_add_item(call, items, arn, arn, select_members(
				connection, (const char *const[]){ COMMON, "vpcId", "targetClusterArn", NULL }));
	call_respond_with_page(call, "vpcConnections", items);
}

void handle_list_client_vpc_connections(struct call *call)
{
	if (!check_stored(call))
		return;
	json_t *items = json_object(), *connection;
	const char *arn;

	json_object_foreach(get_connections(call->cluster), arn, connection) {
		json_t *item = select_members(connection, (const char *const[]){ COMMON, NULL });

		json_object_set_new(item, "owner", json_string(call->control->account_id));
		json_object_set_new(items, arn, item);
	}
	call_respond_with_page(call, "clientVpcConnections", items);
}

void handle_reject_vpc_connection(struct call *call)
{
	json_t *connection = json_object_get(get_connections(call->cluster),
					     record_text(call->input, "vpcConnectionArn"));

	if (!connection) {
		call_fail(call, API_BAD_REQUEST, "vpcConnectionArn", "The cluster has no such VPC connection.");
		return;
	}
	vpc_connection_put_state(connection, json_string("REJECTED"));
	cluster_save(call->cluster);
	call_respond(call, json_object());
}
