/* clusters.c - `moldau clusters`: creates, lists, describes and deletes clusters through the control plane. */
#include <poll.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "clusters.h"
#include "control/store/records.h"
#include "tools/command.h"
#include "tools/suggest.h"

#define POLL_INTERVAL_MS 50
#define OPERATIONS_SHOWN 10
#define OPERATOR_VIEW "moldauView=operator"	/* with quorum nodes, and what serverless clusters consist of */
#define ALL_PAGES "?maxResults=100&" OPERATOR_VIEW

static int report_missing(const struct clusters_command *cmd)
{
	cli_error("there is no such cluster", cmd->name, "`moldau clusters list` shows the clusters.");
	return CLI_FAILED;
}

/* *ret is a new ClusterInfo, or NULL if the cluster does not exist. */
static int fetch_cluster(const struct clusters_command *cmd, const char *arn, json_t **ret)
{
	json_t *response = NULL;
	int status = msk_call(&cmd->client, "GET", msk_target("/v1/clusters/", arn, "?" OPERATOR_VIEW), NULL,
			      &response);

	*ret = json_incref(record_get(response, "clusterInfo"));
	json_decref(response);
	return status;
}

int clusters_list_by_name(const struct clusters_command *cmd, json_t **ret)
{
	return msk_list(&cmd->client, msk_target("/v1/clusters?clusterNameFilter=", cmd->name, "&" OPERATOR_VIEW),
			"clusterInfoList", ret);
}

int clusters_find(const struct clusters_command *cmd, json_t **ret)
{
	json_t *candidates = NULL;
	int status;

	*ret = NULL;
	if (strncmp(cmd->name, "arn:", 4) == 0)
		status = fetch_cluster(cmd, cmd->name, ret);
	else
		status = clusters_list_by_name(cmd, &candidates);
	for (size_t i = 0; status == CLI_OK && i < json_array_size(candidates); i++) {
		if (strcmp(record_text(json_array_get(candidates, i), "clusterName"), cmd->name) != 0)
			continue;
		if (*ret) {
			cli_error("clusters in several regions have this name", cmd->name,
				  "To choose one, give its ARN.");
			status = CLI_FAILED;
		}
		json_decref(*ret);
		*ret = status == CLI_OK ? json_incref(json_array_get(candidates, i)) : NULL;
	}
	json_decref(candidates);
	return status == CLI_OK && !*ret ? report_missing(cmd) : status;
}

/* ---- progress ---- */

/* The step of an operation that is in progress or has failed, or NULL. */
static const json_t *find_open_step(const json_t *operation)
{
	const json_t *steps = record_get(operation, "moldau.steps");

	for (size_t i = 0; i < json_array_size(steps); i++)
		if (strcmp(record_text(json_array_get(steps, i), "status"), "COMPLETED") != 0)
			return json_array_get(steps, i);
	return NULL;
}

int clusters_show_progress(const struct clusters_command *cmd, const char *arn, char *previous, size_t cap,
			   json_t **ret)
{
	static time_t shown;
	json_t *response = NULL;
	char line[256];

	if (!arn[0])
		return CLI_OK;
	int status = msk_call(&cmd->client, "GET", msk_target("/v1/operations/", arn, ""), NULL, &response);
	const json_t *step = find_open_step(record_get(response, "clusterOperationInfo"));

	snprintf(line, sizeof line, "%s%s%s", record_text(step, "name"), record_get(step, "detail") ? ": " : "",
		 record_text(step, "detail"));
	if (step && strcmp(line, previous) != 0) {
		suggest_line(stderr, "  %s", line);
		snprintf(previous, cap, "%s", line);
		shown = time(NULL);
	} else if (step && time(NULL) - shown >= CLI_STILL_WAITING_S) {
		suggest_line(stderr, "  still at %s", line);
		shown = time(NULL);
	}
	if (ret)
		*ret = json_incref(record_get(response, "clusterOperationInfo"));
	json_decref(response);
	return status;
}

/* Shows the steps until the cluster has left `state`. *ret is its new ClusterInfo, or NULL if it is gone. */
static int wait_while_in_state(const struct clusters_command *cmd, const char *arn, const char *state,
			       bool is_patient, json_t **ret)
{
	time_t deadline = time(NULL) + cmd->client.timeout_s;
	char previous[256] = "";
	int status;

	while ((status = fetch_cluster(cmd, arn, ret)) == CLI_OK && strcmp(record_text(*ret, "state"), state) == 0) {
		status = clusters_show_progress(cmd, record_text(*ret, "activeOperationArn"), previous, sizeof previous,
						NULL);
		json_decref(*ret);
		*ret = NULL;
		if (status != CLI_OK)
			return status;
		if (time(NULL) > deadline && (!is_patient || cli_has(cmd->cli, "timeout"))) {
			char hint[CLUSTERS_HINT_BYTES];

			(void)snprintf(hint, sizeof hint,
				       "Follow it with `moldau clusters describe %.300s`.",
				       cmd->name);
			cli_error("the operation has not finished in time, and is still running", previous, hint);
			return CLI_FAILED;
		}
		poll(NULL, 0, POLL_INTERVAL_MS);
	}
	if (status == CLI_OK && strcmp(record_text(*ret, "state"), "FAILED") == 0 &&
	    !(is_patient && record_get(*ret, "moldauRestore.error"))) {
		char hint[CLUSTERS_HINT_BYTES];

		(void)snprintf(hint, sizeof hint,
			       "Remove the cause, and delete the cluster with `moldau clusters delete %.300s`.",
			       cmd->name);
		cli_error("the operation failed", record_text(*ret, "stateInfo.message"), hint);
		return CLI_FAILED;
	}
	return status;
}

/* ---- describe ---- */

static void print_nodes(const json_t *nodes)
{
	static const char *const heads[] = { "NODE", "ZONE", "ADDRESS", "STATE", ">PID" };
	struct cli_table *table = cli_table_new(5, heads);

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const json_t *node = json_array_get(nodes, i), *broker = record_get(node, "brokerNodeInfo");

		cli_table_cell(table, "%s", record_text(node, "moldau.name"));
		cli_table_cell(table, "%s", record_text(node, "moldau.zone"));
		cli_table_cell(table, "%s",
			       record_text(broker ? broker : record_get(node, "zookeeperNodeInfo"),
					   "clientVpcIpAddress"));
		cli_table_cell(table, "%s", record_text(node, "moldau.state"));
		if (record_get(node, "moldau.pid"))
			cli_table_cell(table, "%lld", (long long)record_int(node, "moldau.pid"));
		else
			cli_table_cell(table, "-");
	}
	putchar('\n');
	cli_table_print(table, stdout);
}

static void print_operations(const json_t *operations)
{
	static const char *const heads[] = { "STARTED", "OPERATION", "STATE", "STORAGE", "DETAIL" };
	struct cli_table *table = cli_table_new(5, heads);

	for (size_t i = 0; i < json_array_size(operations) && i < OPERATIONS_SHOWN; i++) {
		const json_t *operation = json_array_get(operations, i), *step = find_open_step(operation);
		const json_t *reused = record_get(operation, "moldau.storageReused");
		const char *cause = record_text(operation, "moldau.cause.message");
		const char *error = record_text(operation, "errorInfo.errorString");
		const char *detail = error[0] ? error : record_text(step, "detail");

		cli_table_cell(table, "%s", record_text(operation, "creationTime"));
		cli_table_cell(table, "%s", record_text(operation, "operationType"));
		cli_table_cell(table, "%s", record_text(operation, "operationState"));
		cli_table_cell(table, "%s", !reused ? "-" : json_is_true(reused) ? "reused" : "new");
		cli_table_cell(table, "%s%s%s%s%s", cause[0] || step ? cause : "-", cause[0] && step ? "; " : "",
			       record_text(step, "name"), detail[0] ? ": " : "", detail);
	}
	putchar('\n');
	cli_table_print(table, stdout);
}

static void print_description(const json_t *cluster)
{
	static const struct {
		const char *label, *path;
	} lines[] = {
		{ "name", "clusterName" },
		{ "state", "state" },
		{ "reason", "stateInfo.message" },
		{ "arn", "clusterArn" },
		{ "kind", "clusterType" },
		{ "version", "currentBrokerSoftwareInfo.kafkaVersion" },
		{ "type", "brokerNodeGroupInfo.instanceType" },
		{ "storage", "storageMode" },
		{ "bootstrap", "bootstrapBrokerString" },
		{ "tls", "bootstrapBrokerStringTls" },
		{ "scram", "bootstrapBrokerStringSaslScram" },
		{ "iam", "bootstrapBrokerStringSaslIam" },
		{ "oauth", "moldauBootstrapBrokerStringSaslOAuth" },
		{ "zookeeper", "zookeeperConnectString" },
		{ "zk-tls", "zookeeperConnectStringTls" },
		{ "registry", "moldau.ownSchemaRegistryUrl" },
		{ "warning", "moldauWarning" },
	};

	for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++)
		if (record_get(cluster, lines[i].path))
			suggest_line(stdout, "%-10s %s", lines[i].label, record_text(cluster, lines[i].path));
	clusters_print_auto_scaling(record_get(cluster, "moldauAutoScaling"), spec_get_volume_size(cluster));
	clusters_print_rebalancing_rules(record_get(cluster, "moldauRebalancingRules"));
	clusters_print_backup(cluster);
	for (size_t i = 0; i < json_array_size(record_get(cluster, "moldauProblems")); i++) {
		const json_t *problem = json_array_get(record_get(cluster, "moldauProblems"), i);

		suggest_line(stdout, "%-10s %s (%s)", record_text(problem, "severity"),
			     record_text(problem, "message"), record_text(problem, "code"));
	}
	print_nodes(record_get(cluster, "nodeInfoList"));
	print_operations(record_get(cluster, "clusterOperationInfoList"));
}

static int add_list(const struct clusters_command *cmd, json_t *cluster, const char *suffix, const char *member)
{
	json_t *list = NULL;
	int status = msk_list(&cmd->client, msk_target("/v1/clusters/", record_text(cluster, "clusterArn"), suffix),
			      member, &list);

	json_object_set_new(cluster, member, list);
	return status;
}

static bool has_bootstrap_brokers(const json_t *cluster)
{
	const char *state = record_text(cluster, "state");

	return strcmp(state, "CREATING") != 0 && strcmp(state, "DELETING") != 0 && strcmp(state, "FAILED") != 0;
}

/* Adds the bootstrap strings, the nodes and the operations to the ClusterInfo, and prints it. */
static int show_cluster(const struct clusters_command *cmd, json_t *cluster)
{
	json_t *bootstrap = NULL;
	int status = CLI_OK;

	if (has_bootstrap_brokers(cluster))
		status = msk_call(&cmd->client, "GET", msk_target("/v1/clusters/", record_text(cluster, "clusterArn"),
								  "/bootstrap-brokers"), NULL, &bootstrap);
	json_object_update_new(cluster, bootstrap);
	if (status == CLI_OK)
		status = add_list(cmd, cluster, "/nodes" ALL_PAGES, "nodeInfoList");
	if (status == CLI_OK)
		status = add_list(cmd, cluster, "/operations" ALL_PAGES, "clusterOperationInfoList");
	if (status == CLI_OK && cli_json(cmd->cli))
		cli_print_json(json_incref(cluster), JSON_INDENT(2));
	else if (status == CLI_OK)
		print_description(cluster);
	return status;
}

static int describe_cluster(const struct clusters_command *cmd)
{
	json_t *cluster;
	int status = clusters_find(cmd, &cluster);

	if (status == CLI_OK)
		status = show_cluster(cmd, cluster);
	json_decref(cluster);
	return status;
}

/* ---- list, create, delete ---- */

static int list_clusters(const struct clusters_command *cmd)
{
	static const char *const heads[] = { "NAME", "STATE", ">BROKERS", "TYPE", "VERSION", "CREATED", "REASON" };
	json_t *clusters = NULL;
	int status = msk_list(&cmd->client, json_string("/v1/clusters" ALL_PAGES), "clusterInfoList", &clusters);

	if (status != CLI_OK)
		return status;
	if (cli_json(cmd->cli)) {
		cli_print_json(clusters, JSON_INDENT(2));
		return CLI_OK;
	}
	bool has_reason = false;

	for (size_t i = 0; i < json_array_size(clusters); i++)
		has_reason |= record_get(json_array_get(clusters, i), "stateInfo") != NULL;
	struct cli_table *table = cli_table_new(has_reason ? 7 : 6, heads);

	for (size_t i = 0; i < json_array_size(clusters); i++) {
		const json_t *cluster = json_array_get(clusters, i);

		cli_table_cell(table, "%s", record_text(cluster, "clusterName"));
		cli_table_cell(table, "%s", record_text(cluster, "state"));
		cli_table_cell(table, "%lld", (long long)record_int(cluster, "numberOfBrokerNodes"));
		cli_table_cell(table, "%s", record_text(cluster, "brokerNodeGroupInfo.instanceType"));
		cli_table_cell(table, "%s", record_text(cluster, "currentBrokerSoftwareInfo.kafkaVersion"));
		cli_table_cell(table, "%s", record_text(cluster, "creationTime"));
		if (has_reason)
			cli_table_cell(table, "%s", record_text(cluster, "stateInfo.message"));
	}
	cli_table_print(table, stdout);
	for (size_t i = 0; i < json_array_size(clusters); i++) {
		const json_t *cluster = json_array_get(clusters, i);

		if (record_get(cluster, "moldauWarning"))
			suggest_line(stderr, "warning: %s: %s", record_text(cluster, "clusterName"),
				     record_text(cluster, "moldauWarning"));
	}
	json_decref(clusters);
	return CLI_OK;
}

json_t *clusters_build_create_request(const struct clusters_command *cmd, bool with_defaults)
{
	const struct cli *c = cmd->cli;
	const char *zones = cli_value(c, "zones", with_defaults ? "zone-a,zone-b,zone-c" : NULL);
	json_t *subnets = zones ? json_array() : NULL;

	for (const char *zone = zones; zone && *zone;) {
		size_t len = strcspn(zone, ",");

		json_array_append_new(subnets, json_stringn(zone, len));
		zone += len + (zone[len] != 0);
	}
	json_int_t brokers = cli_number(c, "brokers", (int64_t)json_array_size(subnets), 1, 1000);
	const char *version = cli_value(c, "kafka-version", with_defaults ? "4.1.x.kraft" : NULL);
	const char *type = cli_value(c, "instance-type", with_defaults ? "kafka.m5.large" : NULL);
	json_t *request = json_pack("{s:s, s:s*, s:o*, s:{s:o*}}", "clusterName", cmd->name, "storageMode",
				    cli_has(c, "tiered") ? "TIERED" : NULL, "numberOfBrokerNodes",
				    zones || brokers > 0 ? json_integer(brokers) : NULL, "brokerNodeGroupInfo",
				    "clientSubnets", subnets);

	if (!request || (version && json_object_set_new(request, "kafkaVersion", json_string(version)) != 0) ||
	    (type && json_object_set_new(record_get(request, "brokerNodeGroupInfo"), "instanceType",
					 json_string(type)) != 0))
		cli_error("an argument is not valid UTF-8", NULL, NULL);
	else if (clusters_add_security(c, with_defaults, request) && clusters_add_backup(c, request))
		return request;
	json_decref(request);
	return NULL;
}

int clusters_follow_creation(const struct clusters_command *cmd, const char *arn, bool is_restore)
{
	json_t *cluster = NULL;
	int status = cli_has(cmd->cli, "no-wait") ? fetch_cluster(cmd, arn, &cluster) :
						    wait_while_in_state(cmd, arn, "CREATING", is_restore, &cluster);

	if (status == CLI_OK && record_get(cluster, "moldauRestore.error")) {
		cli_error("the restore is unfinished", record_text(cluster, "moldauRestore.error"),
			  "Fix the cause and repeat the restore to resume it, or delete the cluster. The backup is "
			  "kept in either case.");
		status = CLI_FAILED;
	}
	if (status == CLI_OK)
		status = cluster ? show_cluster(cmd, cluster) : report_missing(cmd);
	json_decref(cluster);
	return status;
}

static int create_cluster(const struct clusters_command *cmd)
{
	json_t *request = clusters_build_create_request(cmd, true), *response = NULL;
	int status = request ? CLI_OK : CLI_USAGE;

	if (status == CLI_OK && cli_has(cmd->cli, "schema-registry"))
		status = clusters_add_registry(cmd, request);
	if (status == CLI_OK)
		status = msk_call(&cmd->client, "POST", json_string("/v1/clusters"), json_incref(request), &response);
	json_decref(request);
	if (status == CLI_OK)
		status = clusters_follow_creation(cmd, record_text(response, "clusterArn"), false);
	json_decref(response);
	return status;
}

/* It never asks: a script that uses exec or job control cannot be told from a person, and would wait for ever. */
static int delete_cluster(const struct clusters_command *cmd)
{
	json_t *cluster = NULL, *response = NULL, *remaining = NULL;
	bool wait = !cli_has(cmd->cli, "no-wait");
	int status = clusters_find_deletable(cmd, &cluster);
	const char *arn = record_text(cluster, "clusterArn");

	if (status == CLI_OK)
		status = msk_call(&cmd->client, "DELETE",
				  msk_target("/v1/clusters/", arn, cli_has(cmd->cli, "force") ? "?force=true" : ""),
				  NULL, &response);
	if (status == CLI_OK && wait)
		status = wait_while_in_state(cmd, arn, "DELETING", false, &remaining);
	if (status == CLI_OK && cli_json(cmd->cli))
		cli_print_json(json_pack("{s:s, s:s}", "clusterArn", arn, "state", wait ? "DELETED" : "DELETING"),
			       JSON_INDENT(2));
	else if (status == CLI_OK)
		printf("%s cluster %s\n", wait ? "deleted" : "deleting", record_text(cluster, "clusterName"));
	if (status == CLI_OK && !cli_json(cmd->cli))
		clusters_print_kept_backup(cluster);
	json_decref(remaining);
	json_decref(response);
	json_decref(cluster);
	return status;
}

/* options: moldau-clusters.1 */
static const struct cli_option options[] = {
	{ "brokers", true, "N",
	  "create, restore: broker count, a multiple of the number of zones (default: one per zone)" },
	{ "zones", true, "A,B,C", "create, restore: one to three zones (default zone-a,zone-b,zone-c)" },
	{ "instance-type", true, "TYPE", "create, restore: an MSK instance type (default kafka.m5.large)" },
	{ "kafka-version", true, "VERSION", "create, restore: an MSK Kafka version (default 4.1.x.kraft)" },
	{ "tiered", false, NULL, "create, restore: allow topics to use tiered storage" },
	{ "schema-registry", false, NULL, "create: turn the cluster's schema registry on" },
	{ "backup", true, "INTERVAL", "create, restore: the backup interval, such as 1m, or off" },
	{ "backup-retention", true, "TIME", "create, restore, set-backup: how far back a restore can go (default 7d)" },
	{ "target", true, "PERCENT", "set-autoscaling: grow all volumes when one is this full, 10 to 80 (default 60)" },
	{ "exclude", true, "A,B", "set-rebalancing-rules: topics not to move, such as logs-*; '' for none" },
	{ "copy-hours", true, "FROM-TO",
	  "set-rebalancing-rules: UTC hours in which replica moves may start, such as 22-6; 0-24: always" },
	{ "from", true, "BACKUP", "restore: a backup's id, or its cluster's name (default NAME)" },
	{ "at", true, "TIME", "restore, verify-backup: the last restore point before this time, such as 2h (ago)" },
	{ "max-age", true, "TIME", "verify-backup: fail if the backup is older than this, such as 10m" },
	{ "set", true, "NAME=VALUE", "configure: change this setting and keep the others; may be repeated" },
	{ "unset", true, "NAME", "configure: remove this setting and keep the others; may be repeated" },
	{ "allow-data-loss", true, "NAME", "configure: with '*', allow that a removed setting deletes data" },
	{ "allow-open-access", false, NULL, "configure: allow that a removed setting grants access" },
	{ "allow-lockout", false, NULL, "configure: allow that a removed setting locks clients out" },
	{ "dry-run", false, NULL,
	  "configure, restore: only show the changes (configure), or list and read the entire backup (restore)" },
	{ "clone", false, NULL, "restore: restore as a second cluster, which never modifies the original's objects" },
	{ "restore-revoked-access", false, NULL, "restore: also restore users and ACLs that were revoked later" },
	{ "accept-loss", false, NULL, "restore: skip the records in missing or damaged backup objects" },
	{ "bump-offsets", true, "N",
	  "restore: offsets to skip before new records (default 1000000000, and 0 for a clone)" },
	{ "without-users", false, NULL, "restore: do not restore users, so that no backup key is needed" },
	{ "force", false, NULL,
	  "restore, delete, delete-backup: continue even if the backup is out of date or may be in use" },
	{ "encryption", true, "MODE",
	  "create, restore, set-security: plaintext, tls or both (default tls with --auth)" },
	{ "auth", true, "A,B", "create, restore, set-security: any of scram, iam, oauth, tls and none" },
	{ "oauth-issuer", true, "URL", "create, restore, set-security: the identity provider, for --auth oauth" },
	{ "oauth-audience", true, "TEXT", "create, restore, set-security: the aud claim that tokens must have" },
	{ "oauth-subject-claim", true, "NAME",
	  "create, restore, set-security: the claim with the user's name (default sub)" },
	{ "oauth-groups-claim", true, "NAME",
	  "create, restore, set-security: the claim with the groups (default groups)" },
	{ "oauth-ca", true, "FILE", "create, restore, set-security: the CAs of the provider (default the system's)" },
	{ "client-ca", true, "ARN",
	  "create, restore, set-security: a CA from import-ca, for --auth tls; may be repeated" },
	{ "command-config", true, "FILE",
	  "attach, set-registry: a Kafka client's properties (default for attach: $MOLDAU_COMMAND_CONFIG)" },
	{ "property", true, "NAME=VALUE",
	  "set-registry: a client property, such as basic.auth.user.info=USER:PASSWORD" },
	{ "bootstrap", true, "HOST:PORT", "attach: the brokers, instead of bootstrap.servers from --command-config" },
	{ "profile", true, "NAME", "attach: use this saved profile instead of --command-config" },
	{ "stop-all", false, NULL, "upgrade: stop all nodes at once, as required when an upgrade skips a release" },
	{ "yes", false, NULL, "do not ask for confirmation of a change that does harm" },
	{ "no-wait", false, NULL, "return once the request is accepted" },
	{ "endpoint-url", true, "URL", "the control plane (default $AWS_ENDPOINT_URL, or http://127.0.0.1:9080)" },
	{ "ca-bundle", true, "FILE", "the CA of an https endpoint (default $AWS_CA_BUNDLE, or the system's)" },
	{ "output", true, "FORMAT", "table (default) or json" },
	{ "timeout", true, "SECONDS", "how long to wait for an operation (default 120 for create and delete)" },
	{ "help", false, NULL, "this text" },
	{ NULL, false, NULL, NULL },
};

static const struct cli_verb verbs[] = {
	{ "create", 1, 1, "NAME", "create a cluster" },
	{ "list", 0, 0, "", "list clusters" },
	{ "describe", 1, 1, "NAME", "show a cluster's state, brokers and problems" },
	{ "delete", 1, 1, "NAME", "delete a cluster and its data" },
	{ "scale", 2, 2, "NAME BROKERS", "change the number of brokers" },
	{ "set-type", 2, 2, "NAME TYPE", "change the brokers' instance type" },
	{ "set-version", 2, 2, "NAME VERSION", "change the Kafka version that the cluster reports" },
	{ "set-storage", 2, 2, "NAME GIB", "resize the brokers' volumes" },
	{ "set-autoscaling", 2, 2, "NAME MAX_GIB|off", "let volumes grow automatically, up to a limit" },
	{ "set-monitoring", 2, 2, "NAME on|off", "turn Prometheus metrics (open monitoring) on or off" },
	{ "set-rebalancing", 2, 2, "NAME on|off", "turn automatic rebalancing on or off" },
	{ "configure", 1, 2, "NAME [FILE]", "change the brokers' settings" },
	{ "reboot", 2, 2, "NAME BROKER", "restart a broker" },
	{ "upgrade", 1, 1, "NAME", "move a cluster to the control plane's release" },
	{ "set-security", 1, 1, "NAME", "change encryption and authentication" },
	{ "import-ca", 1, 1, "FILE", "import a CA for client certificates" },
	{ "cancel", 1, 1, "NAME", "cancel a change that is in progress" },
	{ "attach", 1, 1, "NAME", "show an unmanaged Kafka cluster in the console" },
	{ "detach", 1, 1, "NAME", "remove an attached cluster from the console" },
	{ "list-attached", 0, 0, "", "list attached clusters" },
	{ "set-tiered", 1, 1, "NAME", "turn tiered storage on" },
	{ "set-registry", 2, 2, "NAME URL|none", "set the schema registry that a cluster uses" },
	{ "set-backup", 2, 2, "NAME INTERVAL|off", "turn backups on or off" },
	{ "list-backups", 0, 0, "", "list backups, including those of deleted clusters" },
	{ "restore", 1, 1, "NAME", "create a cluster from a backup" },
	{ "verify-backup", 1, 1, "BACKUP", "read a backup, and check that it is intact" },
	{ "delete-backup", 1, 1, "BACKUP", "delete a backup" },
	{ "set-rebalancing-rules", 1, 1, "NAME", "limit which topics are rebalanced, and in which hours" },
};

static int run_clusters_command(const struct cli *c)
{
	static int (*const run[])(const struct clusters_command *cmd) = {
		create_cluster,
		list_clusters,
		describe_cluster,
		delete_cluster,
		clusters_scale,
		clusters_set_type,
		clusters_set_version,
		clusters_set_storage,
		clusters_set_auto_scaling,
		clusters_set_monitoring,
		clusters_set_rebalancing,
		clusters_configure,
		clusters_reboot,
		clusters_upgrade,
		clusters_set_security,
		clusters_import_ca,
		clusters_cancel,
		clusters_attach,
		clusters_detach,
		clusters_list_attached,
		clusters_set_tiered,
		clusters_set_registry,
		clusters_set_backup,
		clusters_list_backups,
		clusters_restore,
		clusters_verify_backup,
		clusters_delete_backup,
		clusters_set_rebalancing_rules,
	};

	struct clusters_command cmd = { .cli = c, .name = c->n_args > 1 ? c->args[1] : "" };

	int status = msk_client_init(&cmd.client, c);

	return status == CLI_OK ? run[c->verb](&cmd) : status;
}

const struct cli_command cmd_clusters = {
	.name = "clusters",
	.summary = "manage the control plane's clusters",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples = "  . data/aws.env\n"
		    "  moldau clusters create demo --brokers 3\n"
		    "  moldau clusters describe demo\n"
		    "  moldau clusters scale demo 6\n"
		    "  moldau clusters configure demo --set num.partitions=6\n"
		    "  moldau clusters set-type demo kafka.m5.xlarge\n"
		    "  moldau clusters set-version demo 4.1.x.kraft\n"
		    "  moldau clusters set-storage demo 200\n"
		    "  moldau clusters set-autoscaling demo 500 --target 70\n"
		    "  moldau clusters set-monitoring demo on\n"
		    "  moldau clusters set-rebalancing demo on\n"
		    "  moldau clusters set-rebalancing-rules demo --copy-hours 22-6\n"
		    "  moldau clusters reboot demo 2\n"
		    "  moldau clusters upgrade demo\n"
		    "  moldau clusters set-security demo --auth scram,iam\n"
		    "  moldau clusters set-registry demo https://registry.example.com\n"
		    "  moldau clusters set-backup demo 1m --backup-retention 14d\n"
		    "  moldau clusters verify-backup demo --max-age 10m\n"
		    "  moldau clusters restore demo-copy --from demo --clone\n"
		    "  moldau clusters delete demo\n"
		    "  moldau clusters delete-backup demo\n"
		    "  moldau clusters attach legacy --command-config client.properties\n",
	.run = run_clusters_command,
};
