/* options.c - see options.h. */
#include "control/options.h"

#include <arpa/inet.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/conf.h"
#include "base/mem.h"
#include "base/str.h"
#include "control/advertised.h"
#include "control/backups/backups.h"
#include "control/control.h"
#include "control/published.h"
#include "control/region.h"
#include "os/disk/file_os.h"

#define ACCOUNT_DIGITS 12
#define DNS_LABEL_CHARS_MAX 63
#define HOST_CHARS_MAX 253
#define LOWER_CASE_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"

#define AT(member) offsetof(struct options, member)

/* options: moldau-control.8 */
static const struct setting {
	const char *name;
	size_t offset;
	const char *fallback, *help;
} settings[] = {
	{ "data-dir", AT(data_dir), NULL, "directory of the state and of the clusters' volumes" },
	{ "listen", AT(listen), "127.0.0.1:9080",
	  "HOST:PORT of the API; a non-loopback address needs TLS or allow-http" },
	{ "allow-http", AT(allow_http), "false", "allow plain HTTP on a non-loopback address; needs no value" },
	{ "tls-certificate", AT(tls_certificate), NULL, "PEM file of the API's certificate chain" },
	{ "tls-key", AT(tls_key), NULL, "PEM file of that certificate's key" },
	{ "env-file", AT(env_file), NULL, "file to write the access key to, for AWS clients (DATA-DIR/aws.env)" },
	{ "access-key-file", AT(access_key_file), NULL,
	  "file that contains the root key as ID:SECRET ($MOLDAU_ACCESS_KEY)" },
	{ "advertised-host", AT(advertised_host), NULL, "the name at which clients reach new local clusters" },
	{ "port-range", AT(port_range), NULL, "FIRST-LAST: client ports of local clusters, on all addresses" },
	{ "advertised-ports", AT(advertised_ports), NULL,
	  "PORT,...: the ports that clients use, if port-range is mapped" },
	{ "aws-only-options", AT(aws_only_options), "refuse", "store: accept AWS-only options, without effect" },
	{ "strict", AT(strict), "false", "refuse what Amazon MSK refuses; needs no value" },
	{ "region", AT(region), "us-east-1", "the region in ARNs" },
	{ "separate-regions", AT(separate_regions), "false", "each region has its own resources; needs no value" },
	{ "account-id", AT(account_id), "000000000000", "the account in ARNs" },
	{ "max-brokers", AT(max_brokers), "90", "maximum number of brokers in all clusters together" },
	{ "ca-file", AT(ca_file), NULL, "file to write the clusters' CA to, for clients (DATA-DIR/ca.pem)" },
	{ "certificate-lifetime-s", AT(certificate_lifetime_s), "31536000", "lifetime of the nodes' certificates" },
	{ "rebalance-after-s", AT(rebalance_after_s), "60", "how long an imbalance must last before leaders move" },
	{ "rebalance-day-s", AT(rebalance_day_s), "86400",
	  "length of the day over which load is measured to move replicas" },
	{ "change-timeout-s", AT(change_timeout_s), "600",
	  "roll a change back if a node is not ready within this time" },
	{ "change-trial-s", AT(change_trial_s), "180",
	  "how long the first node must run with a new template or image" },
	{ "replace-machine-after-s", AT(replace_machine_after_s), "900",
	  "how long to wait for a lost Kubernetes machine; 0: forever" },
	{ "drain-timeout-s", AT(drain_timeout_s), "3600", "how long a node pool's upgrade waits for a drain" },
	{ "stop-clusters-on-exit", AT(stop_clusters_on_exit), "false", "true: clusters stop when this daemon does" },
	{ "pid-file", AT(pid_file), NULL, "file to write the process id to, once the API is ready" },
	{ "log-output", AT(log_output), "stderr", "stderr, syslog or the path of a file" },
	{ "node-log-max-mib", AT(node_log_max_mib), "0", "the logs of local nodes are rotated at this size; 0: never" },
	{ "dev-brokers", AT(dev_brokers), NULL, "HOST:PORT,... of the brokers of moldau dev, for the console" },
	{ "dev-registry", AT(dev_registry), NULL, "the URL of the dev brokers' schema registry, if any" },
	{ "dev-metrics-port", AT(dev_metrics_port), "0", "the port of the dev brokers' /metrics; 0: none" },
	{ "console-cluster", AT(console_cluster), NULL, "the only cluster that the console shows; for moldau console" },
	{ "store", AT(store), NULL, "HOST:PORT,... of the state store that control plane replicas share" },
	{ "store-tls-certificate", AT(store_tls_certificate), NULL,
	  "PEM file of the client certificate for the state store" },
	{ "store-tls-key", AT(store_tls_key), NULL, "PEM file of that certificate's key" },
	{ "store-tls-ca", AT(store_tls_ca), NULL, "PEM file of the state store's CA" },
	{ "replica-ip", AT(replica_ip), NULL, "the IP address at which the other replicas reach this one" },
	{ "launcher", AT(launcher), "local", "where nodes run: local or kubernetes" },
	{ "cgroup", AT(cgroup), NULL, "local brokers get the limits of their type in cgroups below this one" },
	{ "tiered-storage", AT(tiered_storage), NULL,
	  "file that configures the tiered storage bucket (DATA-DIR/tier)" },
	{ "backup-interval-ms", AT(backup_interval_ms), "0", "default backup interval of new clusters; 0: no backups" },
	{ "backup-key-file", AT(backup_key_file), NULL,
	  "key that encrypts the users in backups (DATA-DIR/backup.key)" },
	{ "backup-key-is-generated", AT(backup_key_is_generated), "false",
	  "true: the root key can also decrypt the state's copies in the bucket" },
	{ "channel-defaults", AT(channel_defaults), NULL, "file with the S3 endpoint and the catalog of channels" },
	{ "kubeconfig", AT(kubernetes.kubeconfig), NULL,
	  "kubeconfig file for the API server (the pod's service account)" },
	{ "kubernetes-namespace", AT(kubernetes.namespace), NULL,
	  "namespace of all clusters (that of the credentials)" },
	{ "kubernetes-installation", AT(kubernetes.installation), "moldau", "the label of this daemon's objects" },
	{ "kubernetes-image", AT(kubernetes.image), NULL, "the container image of nodes" },
	{ "kubernetes-pod", AT(kubernetes.pod), NULL, "this daemon's pod, whose build the nodes should run" },
	{ "kubernetes-storage-class", AT(kubernetes.storage_class), NULL,
	  "storage class of volumes (the default class)" },
	{ "kubernetes-zone-label", AT(kubernetes.zone_label), "topology.kubernetes.io/zone",
	  "node label that subnets are matched to, or none" },
	{ "kubernetes-resources", AT(kubernetes.resources), "true", "false: pods request no CPU or memory" },
	{ "kubernetes-pod-spec", AT(kubernetes.pod_spec), "{}", "JSON that is merged into each pod's spec" },
	{ "kubernetes-templates", AT(kubernetes.templates), "{}", "JSON: labels, annotations and pod templates" },
	{ "kubernetes-key-classes", AT(kubernetes.key_classes), "{}", "JSON: storage classes by KMS key" },
	{ "kubernetes-public-service", AT(kubernetes.public_service), "LoadBalancer",
	  "Service type for public access: LoadBalancer or NodePort" },
	{ "kubernetes-public-host", AT(kubernetes.public_host), NULL, "host at which clients reach node ports" },
	{ "kubernetes-public-annotations", AT(kubernetes.public_access.annotations), "{}",
	  "JSON: annotations of public Services" },
	{ "kubernetes-public-hostname", AT(kubernetes.public_access.hostname), NULL,
	  "public host name, with {broker_id} and {cluster}" },
	{ "kubernetes-public-ranges", AT(kubernetes.public_access.source_ranges), "[]",
	  "JSON: source ranges for public access" },
	{ "kubernetes-private-ranges", AT(kubernetes.private_access.source_ranges), "[]",
	  "JSON: source ranges for private access" },
	{ "kubernetes-private-annotations", AT(kubernetes.private_access.annotations), "{}",
	  "JSON: annotations of private Services" },
	{ "kubernetes-private-hostname", AT(kubernetes.private_access.hostname), NULL,
	  "private host name, with {broker_id} and {cluster}" },
	{ "kubernetes-user", AT(kubernetes.user), "10001", "the user id of pods; none: the platform's choice" },
	{ "kubernetes-volume-expansion", AT(kubernetes.volume_expansion), "online",
	  "online, or offline to restart pods when volumes grow" },
	{ "kubernetes-force-delete", AT(kubernetes.force_delete), "true", "false: keep the pods of lost machines" },
	{ "kubernetes-tiered-volume", AT(kubernetes.tiered_volume), "{}",
	  "JSON: volume with the files that tiered-storage names" },
	{ "kubernetes-tiered-account", AT(kubernetes.tiered_account), NULL, "the service account of TIERED brokers" },
	{ "kubernetes-channel-secret", AT(kubernetes.channel_secret), NULL,
	  "Secret with the files that channel-defaults names" },
	{ "kubernetes-channel-account", AT(kubernetes.channel_account), NULL,
	  "the service account of channels that use channel-defaults" },
	{ "kubernetes-create-secrets", AT(kubernetes.create_secrets), NULL, "JSON: make these Secrets, and exit" },
	{ "kubernetes-reset-store", AT(kubernetes.reset_store), NULL,
	  "JSON: remove a state store that is stuck, and exit" },
	{ "backup", AT(backup), NULL, "write the state to this file, or - for stdout, and exit" },
	{ "restore", AT(restore), NULL, "fill a new state store from such a file, or - for stdin, and exit" },
	{ "restore-from-bucket", AT(restore_from_bucket), NULL,
	  "restore the state from the bucket: auto, or a state's id" },
	{ "start-afresh", AT(start_afresh), "false", "true: start with an empty state although clusters exist" },
	{ "stop-clusters", 0, NULL, "stop the nodes of all clusters and exit; the daemon must not be running" },
};

#define SETTINGS_N (sizeof settings / sizeof settings[0] - 1)	/* the last row takes no value */

static const char **value_of(struct options *options, const struct setting *setting)
{
	return (const char **)((char *)options + setting->offset);
}

void options_print_help(FILE *to)
{
	fputs("usage: moldau-control [-n] [-c FILE] [--NAME VALUE]...\n"
	      "  -n                              check the settings and exit\n"
	      "  -c FILE                         settings, one NAME=VALUE a line; options override them\n", to);
	for (size_t i = 0; i <= SETTINGS_N; i++) {
		fprintf(to, "  --%-29s %s", settings[i].name, settings[i].help);
		fprintf(to, settings[i].fallback ? " (%s)\n" : "\n", settings[i].fallback);
	}
	fputs("  --version                       print the version and exit\nSee moldau-control(8).\n", to);
}

/* "data.dir" and "data-dir" are the same setting. */
static const struct setting *find_setting(const char *name, char *why)
{
	const struct setting *nearest = NULL;
	int best = str_far(str_of(name));
	char dashed[64];

	snprintf(dashed, sizeof dashed, "%s", name);
	for (char *dot; (dot = strchr(dashed, '.')) != NULL;)
		*dot = '-';
	for (size_t i = 0; i < SETTINGS_N; i++) {
		int distance = str_distance(str_of(dashed), str_of(settings[i].name));

		if (distance == 0)
			return &settings[i];
		if (distance < best) {
			best = distance;
			nearest = &settings[i];
		}
	}
	snprintf(why, CONTROL_WHY_BYTES, "unknown setting %.100s%s%s%s", name, nearest ? "; did you mean " : "",
		 nearest ? nearest->name : "", nearest ? "?" : "");
	return NULL;
}

/* Fills in what the command line has left open. */
static bool apply_file(struct options *options, char *why)
{
	char problem[CONTROL_WHY_BYTES];

	properties_trim(&options->file);
	for (uint32_t i = options->file.n; i-- > 0;) {
		struct property *entry = &options->file.v[i];
		const struct setting *setting = find_setting(entry->name, problem);

		if (!setting) {
			property_message(entry, problem, why, CONTROL_WHY_BYTES);
			return false;
		}
		if (!*value_of(options, setting) && entry->value[0])
			*value_of(options, setting) = entry->value;
	}
	return true;
}

static bool consists_of(const char *text, const char *chars, size_t min, size_t max)
{
	size_t len = strspn(text, chars);

	return text[len] == 0 && len >= min && len <= max;
}

static bool is_printable(const char *text)
{
	for (const char *c = text; *c; c++)
		if (*c <= ' ' || *c > '~')
			return false;
	return text[0] != 0;
}

static bool is_either(const char *text, const char *first, const char *second)
{
	return strcmp(text, first) == 0 || strcmp(text, second) == 0;
}

static bool is_json_object(const char *text)
{
	json_t *value = json_loads(text, 0, NULL);
	bool valid = json_is_object(value);

	json_decref(value);
	return valid;
}

static bool is_object_of_names(const char *text)
{
	json_t *object = json_loads(text, 0, NULL), *value;
	bool valid = json_is_object(object);
	const char *key;

	json_object_foreach(object, key, value)
		valid &= key[0] && json_is_string(value) && is_printable(json_string_value(value));
	json_decref(object);
	return valid;
}

static bool is_dns_label(const char *text)
{
	return consists_of(text, LOWER_CASE_AND_DIGITS "-", 1, DNS_LABEL_CHARS_MAX) && text[0] != '-' &&
	       text[strlen(text) - 1] != '-';
}

bool options_use_kubernetes(const struct options *options)
{
	return strcmp(options->launcher, "kubernetes") == 0;
}

bool options_copy_state(const struct options *options)
{
	return options->backup || options->restore || options->restore_from_bucket;
}

static bool is_range(const char *text)
{
	const char *slash = text ? strchr(text, '/') : NULL;
	char address[INET6_ADDRSTRLEN];
	struct in6_addr parsed;

	if (!slash || !consists_of(slash + 1, "0123456789", 1, 3) || slash - text >= (ptrdiff_t)sizeof address)
		return false;
	snprintf(address, sizeof address, "%.*s", (int)(slash - text), text);
	bool is_v6 = strchr(address, ':') != NULL;

	return inet_pton(is_v6 ? AF_INET6 : AF_INET, address, &parsed) == 1 &&
	       strtol(slash + 1, NULL, 10) <= (is_v6 ? 128 : 32);
}

static bool is_list_of_ranges(const char *text)
{
	json_t *ranges = json_loads(text, 0, NULL);
	bool valid = json_is_array(ranges);

	for (size_t i = 0; i < json_array_size(ranges); i++)
		valid &= is_range(json_string_value(json_array_get(ranges, i)));
	json_decref(ranges);
	return valid;
}

/* It is tried with the longest values. */
static bool is_hostname_pattern(const char *text)
{
	json_t *with_id = advertised_substitute(text, "{broker_id}", "60");
	json_t *name = advertised_substitute(json_string_value(with_id), "{cluster}",
					     "abcdefghijklmnopqrstuvwx-1a2b3c4d");
	bool valid = strstr(text, "{broker_id}") && strstr(text, "{cluster}") &&
		     advertised_is_host(json_string_value(name));

	json_decref(with_id);
	json_decref(name);
	return valid;
}

static const char *find_balancer_problem(const struct balancer_settings *balancer)
{
	if (!is_json_object(balancer->annotations))
		return "kubernetes-public-annotations and kubernetes-private-annotations must be JSON objects";
	if (!is_list_of_ranges(balancer->source_ranges))
		return "kubernetes-public-ranges and kubernetes-private-ranges must be lists like [\"10.0.0.0/8\"]";
	if (balancer->hostname && !is_hostname_pattern(balancer->hostname))
		return "kubernetes-public-hostname and kubernetes-private-hostname must be host names with {broker_id} "
		       "and {cluster}, such as b-{broker_id}.{cluster}.example.com";
	return NULL;
}

static const char *find_access_problem(const struct options *options)
{
	const char *host = options->kubernetes.public_host;
	const char *problem = find_balancer_problem(&options->kubernetes.public_access);

	if (!is_either(options->kubernetes.public_service, "LoadBalancer", "NodePort"))
		return "kubernetes-public-service must be LoadBalancer or NodePort";
	bool uses_node_ports = strcmp(options->kubernetes.public_service, "NodePort") == 0;

	if (uses_node_ports && (!host || !consists_of(host, LOWER_CASE_AND_DIGITS "-.:", 1, HOST_CHARS_MAX)))
		return "with NodePort, kubernetes-public-host must be the name or address at which clients reach nodes";
	if (uses_node_ports && strchr(options->kubernetes.public_access.source_ranges, '/'))
		return "kubernetes-public-ranges needs LoadBalancer: node ports are open to all who reach a machine";
	return problem ? problem : find_balancer_problem(&options->kubernetes.private_access);
}

static const char *find_kubernetes_problem(const struct options *options)
{
	const char *user = options->kubernetes.user;

	if (!options->kubernetes.image || !is_printable(options->kubernetes.image))
		return "kubernetes-image must name the container image of nodes";
	if (!is_dns_label(options->kubernetes.installation) ||
	    (options->kubernetes.namespace && !is_dns_label(options->kubernetes.namespace)))
		return "kubernetes-installation and kubernetes-namespace take at most 63 of a-z, 0-9 and inner '-'";
	if (!is_printable(options->kubernetes.zone_label) ||
	    (options->kubernetes.storage_class && !is_printable(options->kubernetes.storage_class)))
		return "kubernetes-zone-label and kubernetes-storage-class must be names";
	if (!is_either(options->kubernetes.resources, "true", "false") ||
	    !is_either(options->kubernetes.force_delete, "true", "false"))
		return "kubernetes-resources and kubernetes-force-delete must be true or false";
	if (!is_either(options->kubernetes.volume_expansion, "online", "offline"))
		return "kubernetes-volume-expansion must be online or offline";
	if (strcmp(user, "none") != 0 && (!consists_of(user, "0123456789", 1, 10) || user[0] == '0' ||
					  strtoll(user, NULL, 10) > INT32_MAX))
		return "kubernetes-user must be none, or a user id other than root's";
	if (!is_json_object(options->kubernetes.pod_spec))
		return "kubernetes-pod-spec and the annotations must be JSON objects";
	if (!is_object_of_names(options->kubernetes.key_classes))
		return "kubernetes-key-classes must be a JSON object whose values are names of storage classes";
	if (!is_json_object(options->kubernetes.tiered_volume))
		return "kubernetes-tiered-volume must be a JSON object, such as {\"secret\": {\"secretName\": \"s3\"}}";
	if (options->kubernetes.tiered_account && !is_printable(options->kubernetes.tiered_account))
		return "kubernetes-tiered-account must be a name";
	if (options->kubernetes.channel_secret && !is_printable(options->kubernetes.channel_secret))
		return "kubernetes-channel-secret must be a name";
	if (options->kubernetes.channel_account && !is_printable(options->kubernetes.channel_account))
		return "kubernetes-channel-account must be a name";
	if (options->stop_clusters || strcmp(options->stop_clusters_on_exit, "true") == 0)
		return "clusters on Kubernetes cannot be stopped by stop-clusters or stop-clusters-on-exit";
	return find_access_problem(options);
}

static const char *find_launcher_problem(const struct options *options)
{
	if (!is_either(options->launcher, "local", "kubernetes"))
		return "launcher must be local or kubernetes";
	if (options->cgroup && (options_use_kubernetes(options) || !is_printable(options->cgroup) ||
				strstr(options->cgroup, "..")))
		return "cgroup must be a path as in /proc/self/cgroup, without \"..\", and needs launcher local";
	if (options->store && !options_use_kubernetes(options))
		return "store needs launcher kubernetes: control plane replicas cannot share local processes";
	if (options->store && (!options->store_tls_certificate || !options->store_tls_key || !options->store_tls_ca))
		return "store needs store-tls-certificate, store-tls-key and store-tls-ca";
	if (!options_use_kubernetes(options) || options_copy_state(options))
		return NULL;
	if (options->store && (!options->replica_ip || !consists_of(options->replica_ip, "0123456789abcdef.:", 2, 45)))
		return "with store, replica-ip must be the IP address of this replica";
	return find_kubernetes_problem(options);
}

static const char *find_publication_problem(const struct options *options)
{
	int first, last;

	if (!options->advertised_host != !options->port_range)
		return "advertised-host and port-range must be set together";
	if (!options->advertised_host)
		return options->advertised_ports ? "advertised-ports needs advertised-host and port-range" : NULL;
	if (!advertised_is_host(options->advertised_host) || strcmp(options->advertised_host, "0.0.0.0") == 0)
		return "advertised-host must be the DNS name or IPv4 address at which clients reach this machine";
	if (!published_parse_range(options->port_range, &first, &last))
		return "port-range must be FIRST-LAST, such as 9100-9129";
	int *ports = options->advertised_ports ? published_parse_ports(options->advertised_ports, last - first + 1) :
						 NULL;
	bool has_invalid_ports = options->advertised_ports && !ports;

	mem_free(ports);
	if (has_invalid_ports)
		return "advertised-ports must have a different port for each of port-range, such as 32768,32770";
	if (options_use_kubernetes(options))
		return "advertised-host and port-range need launcher local; see kubernetes-private-hostname";
	return NULL;
}

static const char *find_backup_problem(const struct options *options)
{
	long long ms = strtoll(options->backup_interval_ms, NULL, 10);

	if (!consists_of(options->backup_interval_ms, "0123456789", 1, 11) || ms > BACKUP_INTERVAL_MS_MAX ||
	    (ms > 0 && ms < BACKUP_INTERVAL_MS_MIN))
		return "backup-interval-ms must be 0, or a number from 200 to 31536000000";
	if (ms > 0 && options_use_kubernetes(options) && !options->tiered_storage)
		return "backup-interval-ms needs tiered-storage, which names the bucket";
	if (options->restore_from_bucket && !options->tiered_storage)
		return "restore-from-bucket needs tiered-storage, which names the bucket";
	if (!is_either(options->backup_key_is_generated, "true", "false"))
		return "backup-key-is-generated must be true or false";
	if (!is_either(options->start_afresh, "true", "false"))
		return "start-afresh must be true or false";
	return NULL;
}

static bool is_number(const char *text, long min, long max)
{
	return consists_of(text, "0123456789", 1, 9) && strtol(text, NULL, 10) >= min && strtol(text, NULL, 10) <= max;
}

static const char *find_limit_problem(const struct options *options)
{
	if (!is_number(options->max_brokers, 1, 9999))
		return "max-brokers must be a number from 1 to 9999";
	if (!is_number(options->change_timeout_s, 10, 3000))
		return "change-timeout-s must be a number from 10 to 3000";
	if (!is_number(options->change_trial_s, 0, 1800))
		return "change-trial-s must be a number from 0 to 1800";
	if (!is_number(options->replace_machine_after_s, 0, 9999999))
		return "replace-machine-after-s must be a number from 0 to 9999999";
	if (!is_number(options->drain_timeout_s, 0, 9999999))
		return "drain-timeout-s must be a number from 0 to 9999999";
	return NULL;
}

static const char *find_problem(const struct options *options)
{
	const char *colon = strrchr(options->listen, ':');

	if (!options->data_dir || !options->data_dir[0])
		return "data-dir is not set: it must name the directory for the state and the clusters' volumes";
	if (!colon || !consists_of(colon + 1, "0123456789", 1, 5))
		return "listen must be HOST:PORT";
	if (!consists_of(options->dev_metrics_port, "0123456789", 1, 5) ||
	    strtol(options->dev_metrics_port, NULL, 10) > UINT16_MAX)
		return "dev-metrics-port must be a number from 0 to 65535";
	if (!consists_of(options->certificate_lifetime_s, "0123456789", 1, 8) ||
	    strtol(options->certificate_lifetime_s, NULL, 10) < 10)
		return "certificate-lifetime-s must be a number from 10 to 99999999";
	if (!consists_of(options->rebalance_after_s, "0123456789", 1, 5) ||
	    strtol(options->rebalance_after_s, NULL, 10) < 3)
		return "rebalance-after-s must be a number from 3 to 99999";
	if (!consists_of(options->rebalance_day_s, "0123456789", 1, 6) ||
	    strtol(options->rebalance_day_s, NULL, 10) < 3)
		return "rebalance-day-s must be a number from 3 to 999999";
	if (!consists_of(options->node_log_max_mib, "0123456789", 1, 6))
		return "node-log-max-mib must be a number from 0 to 999999";
	if (!!options->backup + !!options->restore + !!options->restore_from_bucket + options->stop_clusters > 1)
		return "backup, restore, restore-from-bucket and stop-clusters cannot be combined";
	if (!options->tls_certificate != !options->tls_key)
		return "tls-certificate and tls-key must be set together";
	if (!region_is_name(options->region))
		return "region must consist of lower-case letters, digits and '-', such as us-east-1";
	if (!consists_of(options->account_id, "0123456789", ACCOUNT_DIGITS, ACCOUNT_DIGITS))
		return "account-id must have 12 digits";
	if (strcmp(options->stop_clusters_on_exit, "true") != 0 && strcmp(options->stop_clusters_on_exit, "false") != 0)
		return "stop-clusters-on-exit must be true or false";
	if (!is_either(options->allow_http, "true", "false"))
		return "allow-http must be true or false";
	if (!is_either(options->strict, "true", "false") || !is_either(options->separate_regions, "true", "false"))
		return "strict and separate-regions must be true or false";
	if (!is_either(options->aws_only_options, "refuse", "store"))
		return "aws-only-options must be refuse or store";
	const char *problem = find_publication_problem(options);

	problem = problem ? problem : find_limit_problem(options);
	problem = problem ? problem : find_backup_problem(options);
	return problem ? problem : find_launcher_problem(options);
}

/* An option that needs no value. */
static bool is_switch(const char *argument)
{
	return is_either(argument, "--allow-http", "--strict") || strcmp(argument, "--separate-regions") == 0;
}

static bool read_arguments(struct options *options, int argc, char **argv, const char **ret_file, char *why)
{
	for (int i = 1; i < argc; i++) {
		const char *arg = argv[i];
		const struct setting *setting;

		if (strcmp(arg, "-n") == 0) {
			options->check_only = true;
		} else if (strcmp(arg, "--stop-clusters") == 0) {
			options->stop_clusters = true;
		} else if (is_switch(arg) && (i + 1 == argc || argv[i + 1][0] == '-')) {
			*value_of(options, find_setting(arg + 2, why)) = "true";
		} else if (i + 1 == argc || (strcmp(arg, "-c") != 0 && strncmp(arg, "--", 2) != 0)) {
			snprintf(why, CONTROL_WHY_BYTES, "%.100s: not an option, or its value is missing", arg);
			return false;
		} else if (strcmp(arg, "-c") == 0) {
			*ret_file = argv[++i];
		} else {
			setting = find_setting(arg + 2, why);
			if (!setting)
				return false;
			*value_of(options, setting) = argv[++i];
		}
	}
	return true;
}

/* Applies the default, and writes True or FALSE in lower case. */
static void complete_setting(struct options *options, const struct setting *setting)
{
	const char **value = value_of(options, setting);
	bool is_boolean = setting->fallback && is_either(setting->fallback, "true", "false"), flag;

	if (!*value)
		*value = setting->fallback;
	else if (is_boolean && conf_parse_bool(str_of(*value), &flag))
		*value = flag ? "true" : "false";
}

bool options_parse(struct options *options, int argc, char **argv, char *why)
{
	const char *file = NULL;

	if (!read_arguments(options, argc, argv, &file, why))
		return false;
	if (file && (file_read_properties(&options->file, file, why, CONTROL_WHY_BYTES) != OK ||
		     !apply_file(options, why)))
		return false;
	for (size_t i = 0; i < SETTINGS_N; i++)
		complete_setting(options, &settings[i]);
	if (options->kubernetes.create_secrets || options->kubernetes.reset_store)	/* they need no other setting */
		return true;
	const char *problem = find_problem(options);

	if (problem)
		snprintf(why, CONTROL_WHY_BYTES, "%s", problem);
	return !problem;
}
