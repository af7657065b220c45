/* routes.c - see routes.h. */
#include "control/api/routes.h"

#include <string.h>

struct route {
	const char *name, *method;
	const char *path;		/* a segment "*" is variable */
	void (*handle)(struct call *call);	/* NULL: the operation is refused by name */
	const char *cluster_parameter;	/* if set, the first variable segment is a cluster's ARN, by this name */
	const struct shape *input;	/* NULL: it has no body */
};

#define REFUSED NULL, NULL, NULL

static const struct route routes[] = {
	{ "CreateCluster", "POST", "/v1/clusters", handle_create_cluster, NULL, create_cluster_shape },
	{ "CreateClusterV2", "POST", "/api/v2/clusters", handle_create_cluster, NULL, create_cluster_v2_shape },
	{ "ListClusters", "GET", "/v1/clusters", handle_list_clusters, NULL, NULL },
	{ "ListClustersV2", "GET", "/api/v2/clusters", handle_list_clusters, NULL, NULL },
	{ "DescribeCluster", "GET", "/v1/clusters/*", handle_describe_cluster, "clusterArn", NULL },
	{ "DescribeClusterV2", "GET", "/api/v2/clusters/*", handle_describe_cluster, "clusterArn", NULL },
	{ "DeleteCluster", "DELETE", "/v1/clusters/*", handle_delete_cluster, "clusterArn", NULL },
	{ "GetBootstrapBrokers", "GET", "/v1/clusters/*/bootstrap-brokers", handle_get_bootstrap_brokers, "clusterArn",
	  NULL },
	{ "ListNodes", "GET", "/v1/clusters/*/nodes", handle_list_nodes, "clusterArn", NULL },
	{ "ListKafkaVersions", "GET", "/v1/kafka-versions", handle_list_kafka_versions, NULL, NULL },
	{ "ListClusterOperations", "GET", "/v1/clusters/*/operations", handle_list_operations, "clusterArn", NULL },
	{ "ListClusterOperationsV2", "GET", "/api/v2/clusters/*/operations", handle_list_operations, "clusterArn",
	  NULL },
	{ "DescribeClusterOperation", "GET", "/v1/operations/*", handle_describe_operation, NULL, NULL },
	{ "DescribeClusterOperationV2", "GET", "/api/v2/operations/*", handle_describe_operation, NULL, NULL },
	{ "ListTagsForResource", "GET", "/v1/tags/*", handle_list_tags, "resourceArn", NULL },
	{ "TagResource", "POST", "/v1/tags/*", handle_tag_resource, "resourceArn", tag_resource_shape },
	{ "UntagResource", "DELETE", "/v1/tags/*", handle_untag_resource, "resourceArn", NULL },

	{ "CreateConfiguration", "POST", "/v1/configurations", REFUSED },
	{ "DeleteConfiguration", "DELETE", "/v1/configurations/*", REFUSED },
	{ "DescribeConfiguration", "GET", "/v1/configurations/*", REFUSED },
	{ "DescribeConfigurationRevision", "GET", "/v1/configurations/*/revisions/*", REFUSED },
	{ "GetCompatibleKafkaVersions", "GET", "/v1/compatible-kafka-versions", REFUSED },
	{ "ListConfigurationRevisions", "GET", "/v1/configurations/*/revisions", REFUSED },
	{ "ListConfigurations", "GET", "/v1/configurations", REFUSED },
	{ "RebootBroker", "PUT", "/v1/clusters/*/reboot-broker", REFUSED },
	{ "UpdateBrokerCount", "PUT", "/v1/clusters/*/nodes/count", REFUSED },
	{ "UpdateBrokerType", "PUT", "/v1/clusters/*/nodes/type", REFUSED },
	{ "UpdateClusterConfiguration", "PUT", "/v1/clusters/*/configuration", REFUSED },
	{ "UpdateConfiguration", "PUT", "/v1/configurations/*", REFUSED },
	{ "BatchAssociateScramSecret", "POST", "/v1/clusters/*/scram-secrets", REFUSED },
	{ "BatchDisassociateScramSecret", "PATCH", "/v1/clusters/*/scram-secrets", REFUSED },
	{ "CreateTopic", "POST", "/v1/clusters/*/topics", REFUSED },
	{ "DeleteClusterPolicy", "DELETE", "/v1/clusters/*/policy", REFUSED },
	{ "DeleteTopic", "DELETE", "/v1/clusters/*/topics/*", REFUSED },
	{ "DescribeTopic", "GET", "/v1/clusters/*/topics/*", REFUSED },
	{ "DescribeTopicPartitions", "GET", "/v1/clusters/*/topics/*/partitions", REFUSED },
	{ "GetClusterPolicy", "GET", "/v1/clusters/*/policy", REFUSED },
	{ "ListScramSecrets", "GET", "/v1/clusters/*/scram-secrets", REFUSED },
	{ "ListTopics", "GET", "/v1/clusters/*/topics", REFUSED },
	{ "PutClusterPolicy", "PUT", "/v1/clusters/*/policy", REFUSED },
	{ "UpdateBrokerStorage", "PUT", "/v1/clusters/*/nodes/storage", REFUSED },
	{ "UpdateClusterKafkaVersion", "PUT", "/v1/clusters/*/version", REFUSED },
	{ "UpdateConnectivity", "PUT", "/v1/clusters/*/connectivity", REFUSED },
	{ "UpdateMonitoring", "PUT", "/v1/clusters/*/monitoring", REFUSED },
	{ "UpdateRebalancing", "PUT", "/v1/clusters/*/rebalancing", REFUSED },
	{ "UpdateSecurity", "PATCH", "/v1/clusters/*/security", REFUSED },
	{ "UpdateStorage", "PUT", "/v1/clusters/*/storage", REFUSED },
	{ "UpdateTopic", "PUT", "/v1/clusters/*/topics/*", REFUSED },
	{ "CreateReplicator", "POST", "/replication/v1/replicators", REFUSED },
	{ "CreateVpcConnection", "POST", "/v1/vpc-connection", REFUSED },
	{ "DeleteReplicator", "DELETE", "/replication/v1/replicators/*", REFUSED },
	{ "DeleteVpcConnection", "DELETE", "/v1/vpc-connection/*", REFUSED },
	{ "DescribeReplicator", "GET", "/replication/v1/replicators/*", REFUSED },
	{ "DescribeVpcConnection", "GET", "/v1/vpc-connection/*", REFUSED },
	{ "ListClientVpcConnections", "GET", "/v1/clusters/*/client-vpc-connections", REFUSED },
	{ "ListReplicators", "GET", "/replication/v1/replicators", REFUSED },
	{ "ListVpcConnections", "GET", "/v1/vpc-connections", REFUSED },
	{ "RejectClientVpcConnection", "PUT", "/v1/clusters/*/client-vpc-connection", REFUSED },
	{ "UpdateReplicationInfo", "PUT", "/replication/v1/replicators/*/replication-info", REFUSED },
	{ "CreateChannel", "POST", "/v1/clusters/*/channels", REFUSED },
	{ "DeleteChannel", "DELETE", "/v1/clusters/*/channels/*", REFUSED },
	{ "DescribeChannel", "GET", "/v1/clusters/*/channels/*", REFUSED },
	{ "ListChannels", "GET", "/v1/clusters/*/channels", REFUSED },
	{ "UpdateChannel", "PUT", "/v1/clusters/*/channels/*", REFUSED },
};

static bool match_path(const char *pattern, const json_t *segments, const char **ret_resource)
{
	const char *resource = "";
	size_t i = 0;

	for (; *pattern && i < json_array_size(segments); i++) {
		const char *segment = json_string_value(json_array_get(segments, i));
		size_t len = strcspn(++pattern, "/");

		if (*pattern != '*' && (strlen(segment) != len || strncmp(pattern, segment, len) != 0))
			return false;
		if (*pattern == '*' && !resource[0])
			resource = segment;
		pattern += len;
	}
	*ret_resource = resource;
	return !*pattern && i == json_array_size(segments);
}

static bool resolve_cluster(struct call *call, const char *parameter)
{
	call->cluster = cluster_find(call->control, "arn", call->resource);
	if (call->cluster)
		return true;
	if (strncmp(call->resource, "arn:", 4) != 0)
		return call_fail(call, API_BAD_REQUEST, parameter, "%s must be an ARN, as ListClusters returns it.",
				 parameter);
	return call_fail(call, API_NOT_FOUND, parameter, "The cluster %.300s does not exist.", call->resource);
}

static void run_route(const struct route *route, struct call *call, const struct http_request *request)
{
	struct shape_error error;

	call->v2 = strncmp(route->path, "/api/v2/", 8) == 0;
	if (!route->handle) {
		call_fail(call, API_BAD_REQUEST, NULL, "%s is not supported by this installation.", route->name);
		return;
	}
	if (route->cluster_parameter && !resolve_cluster(call, route->cluster_parameter))
		return;
	if (route->input)
		call->input = shape_parse(route->input, request->body, request->body_len, &error);
	if (route->input && !call->input)
		call_fail(call, API_BAD_REQUEST, error.parameter, "%s", error.message);
	else
		route->handle(call);
}

void routes_dispatch(struct call *call, const struct http_request *request)
{
	for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++)
		if (strcmp(routes[i].method, request->method) == 0 &&
		    match_path(routes[i].path, call->target.segments, &call->resource)) {
			run_route(&routes[i], call, request);
			return;
		}
	call_fail(call, API_UNKNOWN_OPERATION, NULL, "Amazon MSK has no operation %s %.200s.", request->method,
		  request->target);
}
