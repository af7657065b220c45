/* serverless.c - see serverless.h. */
#include "control/api/serverless.h"

#include <string.h>

#include "control/catalog.h"
#include "control/store/record.h"

#define VPCS_MAX 5			/* MSK's quota */
#define BROKERS 3

static const struct shape vpc_shape[] = {
	{ "subnetIds", SHAPE_STRINGS, .required = true, .min = 1, .max = 16 },
	{ "securityGroupIds", SHAPE_STRINGS, .max = 16 },
	{ 0 },
};
static const struct shape iam_shape[] = { { "enabled", SHAPE_BOOLEAN, .required = false }, { 0 } };
static const struct shape sasl_shape[] = { { "iam", SHAPE_OBJECT, .members = iam_shape }, { 0 } };
static const struct shape login_shape[] = { { "sasl", SHAPE_OBJECT, .members = sasl_shape }, { 0 } };

const struct shape serverless_shape[] = {
	{ "vpcConfigs", SHAPE_OBJECTS, .required = true, .min = 1, .max = VPCS_MAX, .members = vpc_shape },
	{ "clientAuthentication", SHAPE_OBJECT, .members = login_shape },
	{ 0 },
};

static json_t *build_authentication(void)
{
	return json_pack("{s:{s:{s:b}}}", "sasl", "iam", "enabled", 1);
}

json_t *serverless_translate(struct call *call, const json_t *request)
{
	const json_t *subnets = record_get(json_array_get(record_get(request, "vpcConfigs"), 0), "subnetIds");

	if (json_is_false(record_get(request, "clientAuthentication.sasl.iam.enabled"))) {
		call_fail(call, API_BAD_REQUEST, "clientAuthentication",
			  "A serverless cluster supports only IAM authentication. Set "
			  "clientAuthentication.sasl.iam.enabled to true.");
		return NULL;
	}
	json_t *zones = json_array();

	/* On Kubernetes a subnet names a zone. With fewer subnets than brokers, some share one. */
	for (size_t i = 0; i < BROKERS; i++)
		json_array_append(zones, json_array_get(subnets, i % json_array_size(subnets)));
	return json_pack("{s:s, s:i, s:{s:s, s:o}, s:o}", "kafkaVersion", catalog_newest_version(),
			 "numberOfBrokerNodes", BROKERS, "brokerNodeGroupInfo", "instanceType", "kafka.m5.large",
			 "clientSubnets", zones, "clientAuthentication", build_authentication());
}

json_t *serverless_describe(const json_t *request)
{
	return json_pack("{s:O, s:o}", "vpcConfigs", record_get(request, "vpcConfigs"),
			 "clientAuthentication", build_authentication());
}

bool cluster_is_serverless(const struct cluster *cluster)
{
	return cluster_get_serverless(cluster) != NULL;
}

const char *cluster_type(const struct cluster *cluster)
{
	return cluster_is_serverless(cluster) ? "SERVERLESS" : "PROVISIONED";
}

bool serverless_hides_size(const struct call *call, const struct cluster *cluster)
{
	return cluster_is_serverless(cluster) && !call_has_operator_view(call);
}

bool serverless_check_operation(struct call *call, const struct cluster *cluster, const char *operation)
{
	bool shows_size = strcmp(operation, "DescribeCluster") == 0 || strcmp(operation, "ListNodes") == 0 ||
			  strcmp(operation, "ListClusterOperations") == 0 ||
			  strcmp(operation, "GetCompatibleKafkaVersions") == 0;
	bool is_update = strncmp(operation, "Update", strlen("Update")) == 0 &&
			 strcmp(operation, "UpdateTopic") != 0 && strcmp(operation, "UpdateChannel") != 0;
	bool needs_brokers = is_update || strcmp(operation, "RebootBroker") == 0 || strstr(operation, "ScramSecret") ||
			     strstr(operation, "TopicReassignment");

	if (shows_size ? !serverless_hides_size(call, cluster) : !needs_brokers || !cluster_is_serverless(cluster))
		return true;
	/* Tools recognize MSK's text. */
	return call_fail(call, API_BAD_REQUEST, NULL, "This operation cannot be performed on serverless clusters.");
}
